//! The application's state machine: the interface that a program implements.
//!
//! There are three kinds, behind one trait:
//!
//! - An *in-memory* machine loses its state when the process ends. At each start, the library rebuilds it
//!   from a snapshot and the log. No entries are applied while it is saved or restored.
//! - A *concurrent* machine is also rebuilt at each start. It prepares a snapshot quickly, between two calls
//!   of `apply`, and is then saved while `apply` goes on.
//! - An *on-disk* machine keeps its own state. At `open`, it tells the library up to which entry it has
//!   applied the log. Its state is sent to another member only if that member needs it.
//!
//! Every method is given a *request*, which owns what the method needs. Answer each request exactly once:
//! inside the method, or later from any thread. A request that is dropped without an answer counts as failed.
//! Calls to one machine never overlap, and the next call comes only after the last request was answered. The
//! only exception is the saving of a prepared snapshot, which runs beside other calls.

use std::fmt;
use std::io::Write;

use bytes::Bytes;

pub use crate::types::message::AppliedEntry;

use crate::types::cancellation::Cancellation;
use crate::types::ids::Index;

pub mod folder;
pub(crate) mod lent;
mod request;
mod snapshot_reader;

pub use request::{AnyReply, Argument, Request, RequestHandler, RequestKind, SnapshotSaver};
pub use snapshot_reader::{SnapshotInfo, SnapshotReader};

/// The kind of a state machine. See the module's documentation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i32)]
pub enum MachineKind {
    /// The state is in memory. No entries are applied while it is saved.
    #[default]
    InMemory = 0,
    /// The state is in memory. Entries are applied while a prepared snapshot of it is saved.
    Concurrent = 1,
    /// The machine keeps its own state on disk, with the index of the last entry in it.
    ///
    /// - Store the index in the same transaction as the effect of the entry. Save it with each snapshot, too:
    ///   after a restore, `open` must answer with the index of the restored state.
    /// - Automatic snapshots hold no state. They only let the log be compacted. The state is saved when
    ///   another member needs it.
    /// - A power cut may take what was applied since the last `sync`. The library then applies it again.
    OnDisk = 2,
}

/// Why a callback failed. The group then stops on this node, and its error contains the message. If a
/// snapshot could not be prepared or saved, only the snapshot fails.
#[derive(Clone, Debug)]
pub struct MachineError {
    pub message: String,
}

impl MachineError {
    pub fn new(message: impl Into<String>) -> MachineError {
        MachineError { message: message.into() }
    }
}

impl fmt::Display for MachineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for MachineError {}

impl From<std::io::Error> for MachineError {
    fn from(error: std::io::Error) -> MachineError {
        MachineError::new(error.to_string())
    }
}

pub type MachineResult<T> = std::result::Result<T, MachineError>;

/// Answers one request. Call [`Reply::send`] once, from any thread.
pub struct Reply<T> {
    deliver: Option<Box<dyn FnOnce(MachineResult<T>) + Send>>,
    cancellation: Cancellation,
}

impl<T> Reply<T> {
    pub fn new(deliver: impl FnOnce(MachineResult<T>) + Send + 'static) -> Reply<T> {
        Reply { deliver: Some(Box::new(deliver)), cancellation: Cancellation::default() }
    }

    /// Whether nobody wants the answer any more, because the group has stopped or the node closes. Long work should end
    /// then.
    pub fn is_cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    pub(crate) fn cancelled_by(self, cancellation: &Cancellation) -> Reply<T> {
        // A field cannot be moved out of what has a drop.
        let mut reply = self;
        reply.cancellation = cancellation.clone();
        reply
    }

    pub fn cancellation(&self) -> &Cancellation {
        &self.cancellation
    }

    pub fn send(mut self, result: MachineResult<T>) {
        if let Some(deliver) = self.deliver.take() {
            deliver(result);
        }
    }
}

impl<T> Drop for Reply<T> {
    fn drop(&mut self) {
        if let Some(deliver) = self.deliver.take() {
            deliver(Err(MachineError::new("the request was dropped without an answer")));
        }
    }
}

/// How far an on-disk machine had applied the log when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// The index of the last entry whose effect is in the machine's durable state; 0 for a new machine. After
    /// a restore, it is the index that was saved with the restored state: a machine only knows the indexes of
    /// entries that it was given.
    pub applied_index: Index,
}

/// Entries to apply, in order, and the reply that takes their results.
pub struct Apply {
    /// Never empty. Indexes ascend but may have gaps: the library does not pass on its own entries.
    pub entries: Vec<AppliedEntry>,
    /// Takes one result for each entry, in the same order.
    pub reply: Reply<Vec<Bytes>>,
}

/// Takes the state of a state machine, in one stream.
pub trait SnapshotWriter: Write + Send {
    /// Whether the state is not kept, but only compared with those of other members. A state machine that always has
    /// a hash of its state may then write that in place of the state. Members whose states are equal must write the
    /// same.
    fn is_comparison(&self) -> bool {
        false
    }
}

/// For tests of a state machine.
impl SnapshotWriter for Vec<u8> {}

/// A view of the state that does not change while more entries are applied. Concurrent and on-disk machines
/// return one from `prepare_snapshot`.
pub trait PreparedSnapshot: Send {
    /// Writes the view to `writer`. Called at most once, on a snapshot thread, while `apply` may run on
    /// another. During this call, other threads may use the writer too.
    fn save(self: Box<Self>, writer: &mut dyn SnapshotWriter) -> MachineResult<()>;
}

/// The state machine of one group on one node.
///
/// **Threads**: the library's apply threads call the methods: any of these threads, but one at a time. If the
/// machine is [`quick`](StateMachine::quick), the node's event loop calls `apply`, which must then never
/// block.
pub trait StateMachine: Send + 'static {
    /// The kind of the machine. It must not change.
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    /// Whether `apply` takes microseconds and never blocks. The event loop then calls it directly, which
    /// saves two thread switches.
    fn quick(&self) -> bool {
        false
    }

    /// Called once at each start of the group, before any other call. Only an on-disk machine needs to
    /// implement this: it answers with the index up to which it has applied the log.
    fn open(&mut self, reply: Reply<Opened>) {
        reply.send(Ok(Opened::default()));
    }

    /// Applies entries, and answers with one result for each. It must do the same on every member: the time,
    /// random numbers and the like must come from the entry. A failure stops the group on this node, and
    /// sooner or later on all others, since they apply the same entries. If a command may fail, return the
    /// error as its result.
    fn apply(&mut self, request: Apply);

    /// Makes everything applied so far durable. The library calls this only for on-disk machines, before it
    /// deletes log entries that the machine has applied: when a snapshot is due or was asked for. It does not
    /// call this when the group stops.
    fn sync(&mut self, reply: Reply<()>) {
        reply.send(Ok(()));
    }

    /// Prepares a snapshot of the current state. Called only for concurrent and on-disk machines. It must be
    /// quick, since no entries are applied until it is answered.
    fn prepare_snapshot(&mut self, reply: Reply<Box<dyn PreparedSnapshot>>) {
        reply.send(Err(MachineError::new("this state machine does not prepare snapshots")));
    }

    /// Writes the state of an in-memory machine to `writer`. No entries are applied until it is answered.
    fn save_snapshot(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<()>);

    /// Replaces the state by the saved one that `reader` yields. After a crash, the library may call this
    /// again with the same snapshot. An on-disk machine must make the new state durable before it answers,
    /// because the library may then delete its own copy.
    fn restore_snapshot(&mut self, reader: SnapshotReader, reply: Reply<()>);
}
