//! Requests: the calls of a state machine as values.
//!
//! A Rust program implements [`StateMachine`], which has a method for each request. A binding passes all requests
//! on to another language in the same way, so it implements [`RequestHandler`], which has one method for them.

use bytes::Bytes;

use super::{
    AppliedEntry, Apply, MachineError, MachineKind, MachineResult, Opened, PreparedSnapshot, Reply,
    SnapshotReader, SnapshotWriter, StateMachine,
};
use crate::types::cancellation::Cancellation;

/// A request to a state machine. [`StateMachine`] has a method for each, which says what must be done.
pub enum Request {
    Open(Reply<Opened>),
    Apply(Apply),
    Sync(Reply<()>),
    PrepareSnapshot(Reply<Box<dyn SnapshotSaver>>),
    /// The writer fails as soon as the request is answered.
    SaveSnapshot(Box<dyn SnapshotWriter>, Reply<()>),
    /// The reader fails as soon as the request is answered.
    RestoreSnapshot(SnapshotReader, Reply<()>),
}

/// A state machine that takes all requests through one method. Apart from that, it is like a [`StateMachine`].
pub trait RequestHandler: Send + 'static {
    fn kind(&self) -> MachineKind;

    fn quick(&self) -> bool;

    fn handle(&mut self, request: Request);
}

/// A [`PreparedSnapshot`] that may answer later, from any thread. It is dropped after it has answered.
pub trait SnapshotSaver: Send {
    /// Writes the snapshot to `writer`, which fails as soon as the request is answered. Called at most once.
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<()>);
}

/// The kinds of requests. Their numbers are those of `LIBRAFT_REQUEST_...` in C.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub enum RequestKind {
    Open = 1,
    Apply = 2,
    Sync = 3,
    PrepareSnapshot = 4,
    SaveSnapshot = 5,
    RestoreSnapshot = 6,
}

impl RequestKind {
    /// The name of the method of [`StateMachine`].
    pub fn name(self) -> &'static str {
        match self {
            RequestKind::Open => "open",
            RequestKind::Apply => "apply",
            RequestKind::Sync => "sync",
            RequestKind::PrepareSnapshot => "prepare_snapshot",
            RequestKind::SaveSnapshot => "save_snapshot",
            RequestKind::RestoreSnapshot => "restore_snapshot",
        }
    }
}

/// What a request gives to the program.
pub enum Argument {
    None,
    Entries(Vec<AppliedEntry>),
    Writer(Box<dyn SnapshotWriter>),
    Reader(SnapshotReader),
}

/// The reply of a request of any kind. A binding keeps it until the program has answered.
pub enum AnyReply {
    Opened(Reply<Opened>),
    Applied(Reply<Vec<Bytes>>),
    Prepared(Reply<Box<dyn SnapshotSaver>>),
    /// The answer has no value.
    Done(Reply<()>),
}

impl Request {
    /// Lets the program see when the answer is not wanted any more.
    pub(crate) fn cancelled_by(mut self, cancellation: &Cancellation) -> Request {
        let cancellation = cancellation.clone();
        match &mut self {
            Request::Open(reply) => reply.cancellation = cancellation,
            Request::Apply(Apply { reply, .. }) => reply.cancellation = cancellation,
            Request::PrepareSnapshot(reply) => reply.cancellation = cancellation,
            Request::Sync(reply)
            | Request::SaveSnapshot(_, reply)
            | Request::RestoreSnapshot(_, reply) => reply.cancellation = cancellation,
        }
        self
    }

    /// Takes the request apart, so that a binding can treat all kinds alike.
    pub fn into_parts(self) -> (RequestKind, Argument, AnyReply) {
        match self {
            Request::Open(reply) => (RequestKind::Open, Argument::None, AnyReply::Opened(reply)),
            Request::Apply(Apply { entries, reply }) => {
                (RequestKind::Apply, Argument::Entries(entries), AnyReply::Applied(reply))
            }
            Request::Sync(reply) => (RequestKind::Sync, Argument::None, AnyReply::Done(reply)),
            Request::PrepareSnapshot(reply) => {
                (RequestKind::PrepareSnapshot, Argument::None, AnyReply::Prepared(reply))
            }
            Request::SaveSnapshot(writer, reply) => {
                (RequestKind::SaveSnapshot, Argument::Writer(writer), AnyReply::Done(reply))
            }
            Request::RestoreSnapshot(reader, reply) => {
                (RequestKind::RestoreSnapshot, Argument::Reader(reader), AnyReply::Done(reply))
            }
        }
    }
}

impl AnyReply {
    pub fn cancellation(&self) -> &Cancellation {
        match self {
            AnyReply::Opened(reply) => reply.cancellation(),
            AnyReply::Applied(reply) => reply.cancellation(),
            AnyReply::Prepared(reply) => reply.cancellation(),
            AnyReply::Done(reply) => reply.cancellation(),
        }
    }

    pub fn fail(self, error: MachineError) {
        match self {
            AnyReply::Opened(reply) => reply.send(Err(error)),
            AnyReply::Applied(reply) => reply.send(Err(error)),
            AnyReply::Prepared(reply) => reply.send(Err(error)),
            AnyReply::Done(reply) => reply.send(Err(error)),
        }
    }
}

impl RequestHandler for Box<dyn StateMachine> {
    fn kind(&self) -> MachineKind {
        (**self).kind()
    }

    fn quick(&self) -> bool {
        (**self).quick()
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => self.open(reply),
            Request::Apply(request) => self.apply(request),
            Request::Sync(reply) => self.sync(reply),
            Request::PrepareSnapshot(reply) => self.prepare_snapshot(Reply::new(
                |prepared: MachineResult<Box<dyn PreparedSnapshot>>| {
                    reply.send(prepared.map(|prepared| Box::new(Some(prepared)) as _));
                },
            )),
            Request::SaveSnapshot(writer, reply) => self.save_snapshot(writer, reply),
            Request::RestoreSnapshot(reader, reply) => self.restore_snapshot(reader, reply),
        }
    }
}

/// None once it is saved.
impl SnapshotSaver for Option<Box<dyn PreparedSnapshot>> {
    fn save(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<()>) {
        if let Some(prepared) = self.take() {
            reply.send(prepared.save(&mut *writer));
        }
    }
}
