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
//!
//! # The contract
//!
//! **A callback is finished when it answers.** The library does not look for work that a successful
//! one has left running. One that fails *asynchronously*, that is, outside the library's call, may
//! have left some.
//!
//! - After a failed `open`, `apply`, `sync` or `restore_snapshot`, the state machine gets no
//!   further work. Its replica keeps voting.
//! - If that failure was asynchronous and the state is on disk, the group's id is *barred*: this
//!   process neither starts nor deletes it, and the directory stays locked until the process ends.
//!   So it is after a factory's `delete` has failed asynchronously.
//! - A failed save is repeated. So is a synchronous restore that could not read its snapshot.
//! - A failed `query` fails only its call, and a failed `evaluate` only a request, unless the error
//!   is a [fault of the host](MachineError::host_fault).

use std::cell::Cell;
use std::fmt;
use std::io::{self, Write};
use std::sync::Arc;

pub use crate::types::message::AppliedEntry;
pub use crate::types::refusal::{EntryResult, IntoEntryResult, Refusal};

use crate::deliberate::{Bug, is_on};
use crate::types::cancellation::Cancellation;
use crate::types::ids::Index;

mod adapters;
pub(crate) mod alarm;
pub(crate) mod cancellable;
pub(crate) mod evaluation;
pub mod folder;
pub(crate) mod lent;
mod query_handler;
mod request;
mod snapshot_reader;
pub(crate) mod standing;
mod traits;

pub use alarm::Alarm;
pub use evaluation::{Batch, Evaluation};
pub use query_handler::QueryHandler;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use request::{AnyReply, Argument, RequestKind};
pub use request::{Request, RequestHandler, SnapshotSaver, StateGuard};
pub use snapshot_reader::{SnapshotInfo, SnapshotReader};
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use standing::{ClassFit, EVALUATES_FROM_LEVEL, Standing};
pub(crate) use traits::{CallIdentity, Dispatch, IsBrief, ThreadPool};
pub use traits::{
    ConcurrentStateMachine, Machine, OnDiskStateMachine, PreparedSnapshot, StateMachine,
};

const CANCELLED: &str =
    "the request was cancelled, because the group has stopped, or a snapshot replaces its state";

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
/// a snapshot could not be prepared or saved, a query answered, or a request evaluated, only that
/// fails.
#[derive(Clone, Debug)]
pub struct MachineError {
    /// What went wrong, for the error of the group and the log.
    pub message: String,
    is_synchronous: bool,
    pub(crate) is_host_fault: bool,
    pub(crate) is_cancelled: bool,
}

impl MachineError {
    /// An error with this text. Use `.map_err(MachineError::new)?` where `?` alone does not
    /// compile: for strings, boxed errors and `anyhow::Error`.
    pub fn new(message: impl fmt::Display) -> MachineError {
        MachineError {
            message: message.to_string(),
            is_synchronous: false,
            is_host_fault: false,
            is_cancelled: false,
        }
    }

    pub(crate) fn cancelled() -> MachineError {
        MachineError { is_cancelled: true, ..MachineError::new(CANCELLED) }
    }

    /// Experimental: an error of `evaluate` for which this host is to blame, and not the request,
    /// such as a full disk. The group stops on this node as if `apply` had failed, and the next
    /// leader evaluates the requests.
    pub fn host_fault(message: impl fmt::Display) -> MachineError {
        MachineError { is_host_fault: true, ..MachineError::new(message) }
    }

    /// The answer of a state machine that has turned on `evaluate`, and lacks it.
    pub fn no_evaluate() -> MachineError {
        MachineError::new("the state machine has no `evaluate`")
    }

    /// The answer of a state machine that takes no queries.
    pub fn no_query() -> MachineError {
        MachineError::new("the state machine has no `query`")
    }

    /// Declares that a request which is answered later has left no work running: it never began, or
    /// it ran from start to end on one thread. See [the contract](self#the-contract).
    pub fn synchronous(self) -> MachineError {
        MachineError { is_synchronous: true, ..self }
    }
}

impl fmt::Display for MachineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Lets a state machine use `?` on any type that implements `Error`. For this reason this type does
/// not implement it. The message includes the error's sources.
impl<E: std::error::Error> From<E> for MachineError {
    fn from(error: E) -> MachineError {
        let mut message = error.to_string();
        for source in std::iter::successors(error.source(), |source| source.source()) {
            let text = source.to_string();
            if !message.contains(&text) {
                message = format!("{message}: {text}");
            }
        }
        MachineError::new(message)
    }
}

/// What the methods of a state machine return.
pub type MachineResult<T> = std::result::Result<T, MachineError>;

/// Answers one request. Call [`Reply::send`] once, from any thread.
pub struct Reply<T> {
    deliver: Option<Box<dyn FnOnce(MachineResult<T>) + Send>>,
    cancellation: Cancellation,
    /// `None` for a request that changes no state.
    caller: Option<Arc<dyn Caller>>,
}

/// Makes requests that change the program's state.
pub(crate) trait Caller: Send + Sync {
    /// Called before the failure is delivered.
    fn on_asynchronous_failure(&self);
}

thread_local! {
    /// The address of the caller whose request this thread is passing to the program.
    static CALLING: Cell<usize> = const { Cell::new(0) };
}

/// Passes a request to the program. An answer from within `call`, on this thread, is synchronous.
/// Returns false if the program has panicked.
pub(crate) fn call_program(caller: &Arc<impl Caller>, call: impl FnOnce()) -> bool {
    let outer = CALLING.replace(Arc::as_ptr(caller).addr());
    let returned = std::panic::catch_unwind(std::panic::AssertUnwindSafe(call));
    CALLING.set(outer);
    returned.is_ok()
}

impl<T> Reply<T> {
    /// For tests of a [`RequestHandler`]: `deliver` receives the answer.
    pub fn new(deliver: impl FnOnce(MachineResult<T>) + Send + 'static) -> Reply<T> {
        Reply {
            deliver: Some(Box::new(deliver)),
            cancellation: Cancellation::default(),
            caller: None,
        }
    }

    /// Whether the request was cancelled, because the group has stopped, the node is closing, or a
    /// restore waits for the view that is being saved. Long-running work should then answer early.
    /// The result is ignored, but an error may still bar the group's id: see
    /// [the contract](self#the-contract).
    pub fn is_cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    pub(crate) fn cancelled_by(self, cancellation: &Cancellation) -> Reply<T> {
        // A field cannot be moved out of a type that implements `Drop`.
        let mut reply = self;
        reply.cancellation = cancellation.clone();
        reply
    }

    pub(crate) fn of_caller(mut self, caller: Arc<dyn Caller>) -> Reply<T> {
        self.caller = Some(caller);
        self
    }

    /// A handle that reports the same as [`Reply::is_cancelled`], for other threads.
    pub fn cancellation(&self) -> &Cancellation {
        &self.cancellation
    }

    /// Answers the request. The next request may begin before this returns. If `apply` is answered
    /// within the library's call, its proposals complete when that returns, or at the next tick.
    pub fn send(mut self, result: MachineResult<T>) {
        self.answer(result);
    }

    fn answer(&mut self, result: MachineResult<T>) {
        if let (Err(error), Some(caller)) = (&result, &self.caller)
            && !error.is_synchronous
            && CALLING.get() != Arc::as_ptr(caller).addr()
        {
            caller.on_asynchronous_failure();
        }
        // Work that was cut short may report success, and half a state must not become a snapshot.
        let is_void = self.is_cancelled() && !is_on(Bug::AcceptACancelledSave);
        let result = if is_void { Err(MachineError::cancelled()) } else { result };
        if let Some(deliver) = self.deliver.take() {
            deliver(result);
        }
    }
}

impl Reply<Saved> {
    /// For bindings, whose programs cannot hand the writer back.
    #[doc(hidden)]
    pub fn without_proof(self) -> Reply<()> {
        let cancellation = self.cancellation.clone();
        let send = move |saved: MachineResult<()>| self.send(saved.map(|()| Saved));
        Reply::new(send).cancelled_by(&cancellation)
    }
}

impl<T> fmt::Debug for Reply<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reply").field("is_cancelled", &self.is_cancelled()).finish_non_exhaustive()
    }
}

impl<T> Drop for Reply<T> {
    fn drop(&mut self) {
        if self.deliver.is_some() {
            let message = if std::thread::panicking() {
                "the request was dropped without an answer, by a thread that panicked"
            } else {
                "the request was dropped without an answer"
            };
            self.answer(Err(MachineError::new(message)));
        }
    }
}

/// How far an on-disk state machine had applied the log when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Opened {
    /// The index of the last entry that was applied to the state machine's durable state; 0 for a
    /// new state machine. After a restore, either the index that was saved with the state or
    /// [`SnapshotInfo::index`] is correct: only entries of the library lie between them.
    pub applied_index: Index,
}

impl Opened {
    /// The answer of an on-disk state machine. The other kinds answer `Opened::default()`.
    pub fn new(applied_index: Index) -> Opened {
        Opened { applied_index }
    }
}

/// Entries to apply, in order, and the reply that takes their results.
#[derive(Debug)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Apply {
    /// Never empty. Indexes ascend but may have gaps: the library does not pass on its own entries.
    pub entries: Vec<AppliedEntry>,
    /// Takes one result for each entry, in the same order.
    pub reply: Reply<Vec<EntryResult>>,
}

/// The stream to which a state machine writes its state.
pub trait SnapshotWriter: Write + Send {
    /// Whether the state is not kept, but only compared with those of other members. A state
    /// machine that always has a hash of its state may then write that in place of the state.
    /// Members whose states are equal must write the same.
    fn is_comparison(&self) -> bool {
        false
    }

    /// Says that a folder follows, whose files have these lengths in bytes. Fails if its receiver
    /// has no room for them.
    #[doc(hidden)]
    fn announce_files(&mut self, _lengths: &[u64]) -> io::Result<()> {
        Ok(())
    }
}

impl dyn SnapshotWriter {
    /// Ends the state, and returns the answer to the request to save it.
    pub fn finish(self: Box<Self>) -> Saved {
        Saved
    }
}

impl fmt::Debug for dyn SnapshotWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SnapshotWriter")
    }
}

/// The answer of a deferred save. It comes from `finish`, which consumes the writer, so a buffer
/// around the writer cannot hold back the end of the state.
///
/// ```
/// # use std::io::{BufWriter, Write};
/// # use libraft::machine::*;
/// fn save(rows: &[String], writer: Box<dyn SnapshotWriter>) -> MachineResult<Saved> {
///     let mut out = BufWriter::new(writer);
///     for row in rows {
///         writeln!(out, "{row}")?;
///     }
///     Ok(out.into_inner()?.finish())
/// }
/// ```
#[derive(Debug)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Saved;

/// For tests of a state machine.
impl SnapshotWriter for Vec<u8> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_of_an_error_names_its_source() {
        #[derive(Debug)]
        struct Commit(std::io::Error);
        impl fmt::Display for Commit {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("cannot commit")
            }
        }
        impl std::error::Error for Commit {
            fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
                Some(&self.0)
            }
        }
        let error = MachineError::from(Commit(std::io::Error::other("disk full")));
        assert_eq!(error.message, "cannot commit: disk full");
    }
}
