//! Requests: the calls of a state machine as values.
//!
//! A state machine that answers later implements [`RequestHandler`], as all bindings do.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use super::cancellable::Cancellable;
use super::{
    Alarm, AppliedEntry, Apply, Batch, Caller, EntryResult, Evaluation, MachineError, MachineKind,
    Opened, QueryHandler, Reply, Saved, SnapshotReader, SnapshotWriter,
};
use crate::types::cancellation::Cancellation;

/// A call of a state machine as a value. It owns its arguments, so it can move to another thread.
///
/// Answer it exactly once, from any thread. A request that is dropped without an answer has failed.
/// The methods of the same names in the three traits say what each request must do.
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Request {
    /// The first request to every kind. Only an on-disk state machine reports an index.
    Open(Reply<Opened>),
    /// For every kind.
    Apply(Apply),
    /// For on-disk state machines.
    Sync(Reply<()>),
    /// For concurrent and on-disk state machines.
    PrepareSnapshot(Reply<Box<dyn SnapshotSaver>>),
    /// For in-memory state machines. Write the state, and answer with `writer.finish()`.
    SaveSnapshot(Box<dyn SnapshotWriter>, Reply<Saved>),
    /// For every kind. The reader fails once the request is answered.
    RestoreSnapshot(SnapshotReader, Reply<()>),
    /// For every kind that has no [`QueryHandler`]. See [`MachineError::no_query`].
    Query(Bytes, Reply<Bytes>),
    /// Experimental: for every kind, if [`RequestHandler::evaluates_from`] says so.
    Evaluate(Batch, Reply<Evaluation>),
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Open(_) => f.write_str("Open"),
            Request::Apply(apply) => apply.fmt(f),
            Request::Sync(_) => f.write_str("Sync"),
            Request::PrepareSnapshot(_) => f.write_str("PrepareSnapshot"),
            Request::SaveSnapshot(..) => f.write_str("SaveSnapshot"),
            Request::RestoreSnapshot(reader, _) => {
                write!(f, "RestoreSnapshot({:?})", reader.info())
            }
            Request::Query(..) => f.write_str("Query"),
            Request::Evaluate(batch, _) => write!(f, "Evaluate({batch:?})"),
        }
    }
}

/// A state machine of any kind that may answer later: see [`Machine::deferred`](super::Machine).
///
/// **Shutdown**: close the node before the runtime or the threads that answer its requests end.
/// Otherwise the next request is dropped, which is an asynchronous failure: see
/// [the contract](super#the-contract).
pub trait RequestHandler: Send + 'static {
    /// The kind, which decides what requests are sent. Asked once, when the group starts.
    fn kind(&self) -> MachineKind;

    /// Whether `handle` takes only microseconds for [`Request::Apply`] and [`Request::Evaluate`],
    /// and never blocks. An event loop of the node then calls it directly.
    fn quick(&self) -> bool {
        false
    }

    /// Whether [`Request::RestoreSnapshot`] may be answered after `handle` has returned. Such a
    /// restore cannot be repeated if it fails. So the library verifies the whole snapshot first,
    /// and the reader waits through outages of the storage. Asked once, when the group starts.
    fn restores_asynchronously(&self) -> bool {
        true
    }

    /// See [`ConcurrentStateMachine::concurrent_queries`](super::ConcurrentStateMachine). The kind
    /// [`MachineKind::InMemory`] must have none.
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        None
    }

    /// See [`StateMachine::evaluates_from`](super::StateMachine::evaluates_from).
    fn evaluates_from(&self) -> Option<u64> {
        None
    }

    /// See [`StateMachine::alarm`](super::StateMachine::alarm).
    fn alarm(&self) -> Option<Alarm> {
        None
    }

    /// Takes a request. The next one is sent only after this one was answered. A group stops
    /// without waiting for the answer, but if it starts again in this process, an on-disk state
    /// machine is opened only after that answer. The other kinds start at once, so give each start
    /// a new, empty state: an old request must not be able to change it. A group of any kind is
    /// deleted only after that answer.
    fn handle(&mut self, request: Request);

    /// Called once when the group has stopped, just before this handler is dropped. If the state's
    /// files are closed later, by a task or by the last of several owners, keep `guard` until then.
    fn on_stop(&mut self, guard: StateGuard) {
        drop(guard);
    }
}

/// While it exists, this process neither deletes a stopped group nor opens another on-disk state
/// machine for it: see [`RequestHandler::on_stop`]. That of an on-disk state machine also keeps
/// other processes out of the directory after `close`, as an unanswered request does. Any thread
/// may drop it.
pub struct StateGuard {
    _held: Box<dyn Send + Sync>,
}

impl StateGuard {
    pub(crate) fn new(held: impl Send + Sync + 'static) -> StateGuard {
        StateGuard { _held: Box::new(held) }
    }
}

impl std::fmt::Debug for StateGuard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StateGuard")
    }
}

/// A [`PreparedSnapshot`](super::PreparedSnapshot) that may answer later, from any thread. It is
/// dropped after it has answered. Neither `stop` nor `close` waits for an answer that comes later.
/// [`Reply::send`] then drops the saver, so do not hold a lock that its destructor takes.
pub trait SnapshotSaver: Send {
    /// Writes the snapshot, and answers with `writer.finish()`. Called at most once.
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>);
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
    Query = 7,
    Evaluate = 8,
}

impl RequestKind {
    /// The name of the method that the request stands for.
    pub fn name(self) -> &'static str {
        match self {
            RequestKind::Open => "open",
            RequestKind::Apply => "apply",
            RequestKind::Sync => "sync",
            RequestKind::PrepareSnapshot => "prepare_snapshot",
            RequestKind::SaveSnapshot => "save_snapshot",
            RequestKind::RestoreSnapshot => "restore_snapshot",
            RequestKind::Query => "query",
            RequestKind::Evaluate => "evaluate",
        }
    }
}

/// What a request gives to the program.
#[allow(missing_debug_implementations)] // Not public without the feature `internals`.
pub enum Argument {
    None,
    Entries(Vec<AppliedEntry>),
    Writer(Box<dyn SnapshotWriter>),
    Reader(SnapshotReader),
    Data(Bytes),
    Batch(Batch),
}

/// The reply of a request of any kind. A binding keeps it until the program has answered.
#[derive(Debug)]
pub enum AnyReply {
    Opened(Reply<Opened>),
    Applied(Reply<Vec<EntryResult>>),
    Prepared(Reply<Box<dyn SnapshotSaver>>),
    Queried(Reply<Bytes>),
    Evaluated(Reply<Evaluation>),
    /// The answer has no value.
    Done(Reply<()>),
}

impl Request {
    /// Lets the program see when the request is cancelled, and makes its stream fail then. `caller`
    /// learns of the asynchronous failure of a request that changes the state.
    pub(crate) fn issued_by(self, caller: Arc<dyn Caller>, by: &Cancellation) -> Request {
        match self {
            Request::Open(reply) => Request::Open(reply.cancelled_by(by).of_caller(caller)),
            Request::Apply(Apply { entries, reply }) => {
                Request::Apply(Apply { entries, reply: reply.cancelled_by(by).of_caller(caller) })
            }
            Request::Sync(reply) => Request::Sync(reply.cancelled_by(by).of_caller(caller)),
            Request::PrepareSnapshot(reply) => Request::PrepareSnapshot(reply.cancelled_by(by)),
            Request::SaveSnapshot(writer, reply) => {
                let writer = Box::new(Cancellable::new(writer, by));
                Request::SaveSnapshot(writer, reply.cancelled_by(by))
            }
            Request::RestoreSnapshot(reader, reply) => {
                let reader = reader.cancelled_by(by);
                Request::RestoreSnapshot(reader, reply.cancelled_by(by).of_caller(caller))
            }
            Request::Query(data, reply) => Request::Query(data, reply.cancelled_by(by)),
            Request::Evaluate(batch, reply) => Request::Evaluate(batch, reply.cancelled_by(by)),
        }
    }

    /// Takes the request apart, so that a binding can treat all kinds alike.
    #[doc(hidden)]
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
            Request::SaveSnapshot(writer, reply) => (
                RequestKind::SaveSnapshot,
                Argument::Writer(writer),
                AnyReply::Done(reply.without_proof()),
            ),
            Request::RestoreSnapshot(reader, reply) => {
                (RequestKind::RestoreSnapshot, Argument::Reader(reader), AnyReply::Done(reply))
            }
            Request::Query(data, reply) => {
                (RequestKind::Query, Argument::Data(data), AnyReply::Queried(reply))
            }
            Request::Evaluate(batch, reply) => {
                (RequestKind::Evaluate, Argument::Batch(batch), AnyReply::Evaluated(reply))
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
            AnyReply::Queried(reply) => reply.cancellation(),
            AnyReply::Evaluated(reply) => reply.cancellation(),
            AnyReply::Done(reply) => reply.cancellation(),
        }
    }

    pub fn fail(self, error: MachineError) {
        match self {
            AnyReply::Opened(reply) => reply.send(Err(error)),
            AnyReply::Applied(reply) => reply.send(Err(error)),
            AnyReply::Prepared(reply) => reply.send(Err(error)),
            AnyReply::Queried(reply) => reply.send(Err(error)),
            AnyReply::Evaluated(reply) => reply.send(Err(error)),
            AnyReply::Done(reply) => reply.send(Err(error)),
        }
    }
}
