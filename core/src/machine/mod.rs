//! The application's state machine: the interface that a program implements.
//!
//! | implement | if the state is | start it as |
//! |---|---|---|
//! | [`StateMachine`] | in memory, and `apply` may pause for a snapshot | itself |
//! | [`ConcurrentStateMachine`] | in memory, saved while `apply` runs | [`Machine::concurrent`] |
//! | [`OnDiskStateMachine`] | in files or a database of its own | [`Machine::on_disk`] |
//!
//! Their methods answer by returning. A state machine of any kind that answers later, for example
//! from an asynchronous task, implements [`RequestHandler`] and starts as [`Machine::deferred`].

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
mod traits;

#[cfg(feature = "internals")]
#[doc(hidden)]
pub use request::{AnyReply, Argument, RequestKind};
pub use request::{Request, RequestHandler, SnapshotSaver};
pub use snapshot_reader::{SnapshotInfo, SnapshotReader};
pub use traits::{
    ConcurrentStateMachine, Machine, OnDiskStateMachine, PreparedSnapshot, StateMachine,
};

/// The kind of a state machine. See the module's documentation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i32)]
pub enum MachineKind {
    /// The state is in memory. No entries are applied while it is saved.
    #[default]
    InMemory = 0,
    /// The state is in memory. Entries are applied while a prepared snapshot of it is saved.
    Concurrent = 1,
    /// The state is on disk: see [`OnDiskStateMachine`].
    OnDisk = 2,
}

/// Why a callback failed. The group then stops on this node, and its error contains the message. If
/// a snapshot could not be prepared or saved, only the snapshot fails.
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

/// Lets a state machine use `?` on any type that implements `Error`. For this reason this type does
/// not implement it. Convert a boxed error with `MachineError::new(error.to_string())`.
impl<E: std::error::Error> From<E> for MachineError {
    fn from(error: E) -> MachineError {
        MachineError::new(error.to_string())
    }
}

/// What the methods of a state machine return.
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

    /// Whether the request was cancelled, because the group has stopped or the node is closing.
    /// Long-running work should then return early.
    pub fn is_cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    pub(crate) fn cancelled_by(self, cancellation: &Cancellation) -> Reply<T> {
        // A field cannot be moved out of a type that implements `Drop`.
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

/// How far an on-disk state machine had applied the log when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Opened {
    /// The index of the last entry whose effect is in the state machine's durable state; 0 for a
    /// new state machine. After a restore, it is the index that was saved with the restored state:
    /// a state machine only knows the indexes of entries that it was given.
    pub applied_index: Index,
}

impl Opened {
    pub fn new(applied_index: Index) -> Opened {
        Opened { applied_index }
    }
}

/// Entries to apply, in order, and the reply that takes their results.
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Apply {
    /// Never empty. Indexes ascend but may have gaps: the library does not pass on its own entries.
    pub entries: Vec<AppliedEntry>,
    /// Takes one result for each entry, in the same order.
    pub reply: Reply<Vec<Bytes>>,
}

/// The stream to which a state machine writes its state.
pub trait SnapshotWriter: Write + Send {
    /// Whether the state is not kept, but only compared with those of other members. A state
    /// machine that always has a hash of its state may then write that in place of the state.
    /// Members whose states are equal must write the same.
    fn is_comparison(&self) -> bool {
        false
    }
}

/// For tests of a state machine.
impl SnapshotWriter for Vec<u8> {}
