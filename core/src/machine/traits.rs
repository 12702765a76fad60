//! One trait for each kind of state machine, and [`Machine`], which holds any of them.

use std::fmt;

use bytes::Bytes;

use super::adapters::{Concurrent, InMemory, OnDisk, Saver};
use super::{
    Alarm, AppliedEntry, Batch, Evaluation, IntoEntryResult, MachineError, MachineResult,
    QueryHandler, RequestHandler, SnapshotReader, SnapshotSaver, SnapshotWriter,
};
use crate::types::ids::Index;

/// A state machine in memory. No entries are applied while it is saved.
///
/// **It must be empty at each start of its group**: the library restores the newest snapshot, if
/// there is one, and applies the entries after it. A state that is shared through an `Arc`, and
/// reused for the next start, would have them applied twice.
///
/// **Threads**: the library's apply threads call the methods, one call at a time.
///
/// **Panics**: a panic counts as an error of the method, and, except in `query` and `evaluate`, of
/// every later call.
///
/// **Refusals**: one that refuses entries implements `StateMachine<EntryResult>`, and starts as
/// [`Machine::in_memory`]. The other two traits have the same parameter.
///
/// ```
/// # use libraft::machine::*;
/// # use libraft::Bytes;
/// struct Seats(u8);
///
/// impl StateMachine<EntryResult> for Seats {
///     fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<EntryResult>> {
///         let book = |_| {
///             self.0 = self.0.checked_sub(1).ok_or_else(|| Refusal::new("sold out"))?;
///             Ok(Bytes::new())
///         };
///         Ok(entries.iter().map(book).collect())
///     }
/// #   fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> { Ok(()) }
/// #   fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> { Ok(()) }
///     // ...
/// }
///
/// let machine = Machine::in_memory(Seats(100));
/// ```
#[diagnostic::on_unimplemented(
    note = "pass one that refuses entries as `Machine::in_memory(..)`, and the other kinds as \
            `Machine::concurrent(..)`, `Machine::on_disk(..)` or `Machine::deferred(..)`"
)]
pub trait StateMachine<R: IntoEntryResult = Bytes>: Send + 'static {
    /// Applies committed entries in order, and returns one result for each. `entries` is never
    /// empty. Their indexes ascend, with gaps where the log has entries of the library.
    ///
    /// It must be deterministic: time and random numbers must come from the entry. An error stops
    /// the group on this node, and eventually on all others, since they apply the same entries. So
    /// give a bad command a [`Refusal`](super::Refusal) as its result.
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<R>>;

    /// Writes the state to `writer`. An error fails only this snapshot.
    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()>;

    /// Replaces the state with the saved one that `reader` yields. An error stops the group on
    /// this node, unless the snapshot storage caused it: the restore is then repeated.
    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()>;

    /// Answers a [`query`](crate::Group::query), also that of a client. The state includes every
    /// entry that was committed before that call.
    ///
    /// It must change nothing, since it runs on one member only. Entries wait until it returns. An
    /// error or a panic fails only this query.
    fn query(&self, _data: &[u8]) -> MachineResult<Bytes> {
        Err(MachineError::no_query())
    }

    /// Experimental: turns on [`evaluate`](StateMachine::evaluate), from this `machine_version` of
    /// the group on. A new program returns `Some(0)`. One whose group has had commands returns a
    /// higher version than theirs, and its `apply` tells the two kinds of entry apart by
    /// [`AppliedEntry::is_effect`]. Asked once, when the group starts.
    fn evaluates_from(&self) -> Option<u64> {
        None
    }

    /// Experimental: turns proposals, which are then *requests*, into results and one *effect*.
    /// `apply` gets the effect on every member, on the very state that it was computed from. Its
    /// result there is ignored, and a refusal counts as an error. The callers get their results
    /// once the effect is committed and applied.
    ///
    /// It runs on the leader alone, for one batch at a time. It must change nothing, and may use
    /// clocks, chance and any library. A request must see the changes of those before it in the
    /// batch: if that is hard, answer only the first. A request may be evaluated again, but at
    /// most one evaluation takes effect.
    ///
    /// After an error or a panic, or if the effect and the results exceed `proposal_bytes_max`,
    /// the library tries fewer requests. It rejects a single one, with `EvaluateFailed` or
    /// `TooLarge`. See also [`MachineError::host_fault`] and `evaluate_timeout_ms`.
    fn evaluate(&self, _batch: &Batch) -> MachineResult<Evaluation> {
        Err(MachineError::no_evaluate())
    }

    /// Experimental: the alarm with which it asks to be woken. Asked once, when the group starts.
    fn alarm(&self) -> Option<Alarm> {
        None
    }

    /// Whether `apply` and `evaluate` take microseconds and never block. An event loop then calls
    /// them directly, which saves a thread switch. Other groups may apply at the same time. Asked
    /// once, when the group starts.
    fn quick(&self) -> bool {
        false
    }
}

/// A state machine in memory that continues to apply entries while a snapshot is saved. Like a
/// [`StateMachine`], it must be empty at each start of its group.
///
/// **Threads** and panics: as [`StateMachine`]. Only [`PreparedSnapshot::save`] and a
/// [`QueryHandler`] run concurrently with other calls.
pub trait ConcurrentStateMachine<R: IntoEntryResult = Bytes>: Send + 'static {
    /// An immutable view of the state.
    type Snapshot: PreparedSnapshot;

    /// See [`StateMachine::apply`].
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<R>>;

    /// Returns a view of the current state. It must be fast, since no entries are applied until it
    /// returns. An error fails only this snapshot.
    fn prepare_snapshot(&mut self) -> MachineResult<Self::Snapshot>;

    /// See [`StateMachine::restore_snapshot`].
    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()>;

    /// See [`StateMachine::query`].
    fn query(&self, _data: &[u8]) -> MachineResult<Bytes> {
        Err(MachineError::no_query())
    }

    /// Lets queries run beside `apply`: the handler then gets them in place of `query`. Asked once,
    /// when the group starts.
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        None
    }

    /// See [`StateMachine::evaluates_from`].
    fn evaluates_from(&self) -> Option<u64> {
        None
    }

    /// See [`StateMachine::evaluate`].
    fn evaluate(&self, _batch: &Batch) -> MachineResult<Evaluation> {
        Err(MachineError::no_evaluate())
    }

    /// See [`StateMachine::alarm`].
    fn alarm(&self) -> Option<Alarm> {
        None
    }

    /// See [`StateMachine::quick`].
    fn quick(&self) -> bool {
        false
    }
}

/// A state machine that stores its own state, with the index of the last entry that it applied.
/// The library saves its state only when another member or a backup needs it.
///
/// **Threads** and panics: as [`StateMachine`]. Only [`PreparedSnapshot::save`] and a
/// [`QueryHandler`] run concurrently with other calls.
///
/// The library deletes log entries once `sync` has returned, so `sync` has no default:
///
/// ```compile_fail,E0046
/// # use libraft::machine::*;
/// # use libraft::{Bytes, Index};
/// # struct Forgetful;
/// impl OnDiskStateMachine for Forgetful {
///     type Snapshot = Vec<u8>;
///     fn open(&mut self) -> MachineResult<Index> { Ok(0) }
///     fn apply(&mut self, _: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> { Ok(vec![]) }
///     fn prepare_snapshot(&mut self) -> MachineResult<Vec<u8>> { Ok(vec![]) }
///     fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> { Ok(()) }
/// }
/// ```
pub trait OnDiskStateMachine<R: IntoEntryResult = Bytes>: Send + 'static {
    /// An immutable view of the state, including its applied index.
    type Snapshot: PreparedSnapshot;

    /// Returns the index of the last entry that was applied to the durable state, or 0 for a new
    /// state machine. Called once at each start of the group, before any other call.
    ///
    /// If the state has a volume of its own, fail while that is not mounted, instead of starting
    /// empty. The library identifies a state only by this index.
    fn open(&mut self) -> MachineResult<Index>;

    /// See [`StateMachine::apply`]. Store the index of every entry in the same transaction as its
    /// effect, also if the entry is refused or changes nothing. It need not be durable yet: after a
    /// power failure, the library applies it again.
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<R>>;

    /// Makes everything applied so far durable. The library calls this before it deletes applied
    /// entries from the log, but not when the group stops. An error stops the group on this node.
    fn sync(&mut self) -> MachineResult<()>;

    /// See [`ConcurrentStateMachine::prepare_snapshot`].
    fn prepare_snapshot(&mut self) -> MachineResult<Self::Snapshot>;

    /// Replaces the state and its applied index with those that `reader` yields. They must be
    /// durable on return, because the library may then delete its own copy. After a crash, the
    /// library may restore the same snapshot again. An error stops the group on this node.
    ///
    /// A crash, or a stop of the group, can interrupt it at any point. `open` must succeed
    /// afterwards, and the restore is then repeated. So build the new state beside the old one,
    /// and switch with a rename or a transaction.
    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()>;

    /// See [`StateMachine::query`].
    fn query(&self, _data: &[u8]) -> MachineResult<Bytes> {
        Err(MachineError::no_query())
    }

    /// See [`ConcurrentStateMachine::concurrent_queries`]. It is asked before `open`.
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        None
    }

    /// See [`StateMachine::evaluates_from`].
    fn evaluates_from(&self) -> Option<u64> {
        None
    }

    /// See [`StateMachine::evaluate`].
    fn evaluate(&self, _batch: &Batch) -> MachineResult<Evaluation> {
        Err(MachineError::no_evaluate())
    }

    /// See [`StateMachine::alarm`].
    fn alarm(&self) -> Option<Alarm> {
        None
    }

    /// See [`StateMachine::quick`].
    fn quick(&self) -> bool {
        false
    }
}

/// A view of the state that does not change while more entries are applied.
pub trait PreparedSnapshot: Sized + Send + 'static {
    /// Writes the view to `writer`. Called on a snapshot thread, while `apply` may run on another.
    ///
    /// A restore makes the writes fail, and begins when the view has been dropped.
    ///
    /// It may still be running after the group has stopped, so the view must own what it reads.
    /// [`Node::close`](crate::Node::close) waits for it.
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()>;

    /// This view as an answer to [`PrepareSnapshot`](super::Request::PrepareSnapshot).
    fn into_saver(self) -> Box<dyn SnapshotSaver> {
        Box::new(Saver(Some(self)))
    }
}

/// A state that is already serialized.
impl PreparedSnapshot for Vec<u8> {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self)?)
    }
}

/// A state machine of any kind, for [`Node::start_group`](crate::Node::start_group). A
/// [`StateMachine`] that refuses no entries converts to it implicitly.
pub struct Machine {
    pub(crate) handler: Box<dyn RequestHandler>,
    pub(crate) pool: ThreadPool,
    pub(crate) is_private: bool,
    pub(crate) call_identity: Option<CallIdentity>,
    pub(crate) dispatch: Dispatch,
    pub(crate) is_brief: Option<IsBrief>,
}

/// See `Machine::with_call_identity`.
pub(crate) type CallIdentity = fn(&[u8]) -> Option<Vec<u8>>;

/// See `Machine::quick_if`.
pub(crate) type IsBrief = Box<dyn Fn(&[AppliedEntry]) -> bool + Send + Sync>;

/// How a request that waits reaches a state machine.
#[derive(Clone, Copy)]
pub(crate) enum Dispatch {
    /// A thread of the pool makes each call.
    Single,
    /// See `Machine::with_query_scope`.
    Scoped(fn(&mut dyn FnMut())),
    /// See `Machine::relayed`.
    Relayed,
}

/// The threads that call a state machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ThreadPool {
    Common,
    Reserved,
}

/// See [`Machine::absent`].
struct AbsentMachine;

impl StateMachine for AbsentMachine {
    fn apply(&mut self, _: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        unreachable!("a witness applies nothing")
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        unreachable!("a witness takes no snapshots")
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        unreachable!("a witness gets no snapshots")
    }
}

impl Machine {
    /// Fills the place of a state machine on a witness, which never calls it.
    pub(crate) fn absent() -> Machine {
        Machine::in_memory(AbsentMachine)
    }

    /// A state machine in memory.
    pub fn in_memory<R: IntoEntryResult>(machine: impl StateMachine<R>) -> Machine {
        Machine::deferred(InMemory::new(machine))
    }

    /// A state machine in memory that applies entries while it is saved.
    pub fn concurrent<R: IntoEntryResult>(machine: impl ConcurrentStateMachine<R>) -> Machine {
        Machine::deferred(Concurrent::new(machine))
    }

    /// A state machine that stores its own state.
    pub fn on_disk<R: IntoEntryResult>(machine: impl OnDiskStateMachine<R>) -> Machine {
        Machine::deferred(OnDisk::new(machine))
    }

    /// A state machine of any kind that may answer later, from another thread or a task.
    pub fn deferred(handler: impl RequestHandler) -> Machine {
        let handler = Box::new(handler);
        Machine {
            handler,
            pool: ThreadPool::Common,
            is_private: false,
            call_identity: None,
            dispatch: Dispatch::Single,
            is_brief: None,
        }
    }

    /// Has its callbacks run on threads that only such state machines share, so that slow or
    /// blocked callbacks of other groups cannot delay them. Stores and the catalog use those
    /// threads, so its callbacks must be short.
    pub fn on_reserved_threads(self) -> Machine {
        Machine { pool: ThreadPool::Reserved, ..self }
    }

    internal! {
        /// Refuses the proposals and queries of [`Client`](crate::Client)s, as stores and the
        /// catalog do. Clients then reach it only through `Node::add_client_handler`.
        fn private(self) -> Machine {
            Machine { is_private: true, ..self }
        }
    }

    internal! {
        /// Two proposals with one idempotency key are the same call if `identity` gives the same
        /// bytes for both. With `None`, all bytes of a proposal count. The log keeps a digest of
        /// the result, so it must be the same in every release and language. It runs on any thread.
        fn with_call_identity(self, identity: fn(&[u8]) -> Option<Vec<u8>>) -> Machine {
            Machine { call_identity: Some(identity), ..self }
        }
    }

    internal! {
        /// Queries that follow each other run within one call of `scope`, which may hold the lock
        /// of an interpreter meanwhile. It must call its argument once.
        fn with_query_scope(self, scope: fn(&mut dyn FnMut())) -> Machine {
            Machine { dispatch: Dispatch::Scoped(scope), ..self }
        }
    }

    internal! {
        /// Lets the event loop apply the entries for which `is_brief` holds, as for a quick state
        /// machine. That thread asks it while the state machine is idle, so it must never block.
        fn quick_if(
            self,
            is_brief: impl Fn(&[AppliedEntry]) -> bool + Send + Sync + 'static,
        ) -> Machine {
            Machine { is_brief: Some(Box::new(is_brief)), ..self }
        }
    }

    internal! {
        /// Declares that the handler only passes queries, entries and batches on to another thread.
        /// So the thread that answers one request passes on the next.
        fn relayed(self) -> Machine {
            Machine { dispatch: Dispatch::Relayed, ..self }
        }
    }

    internal! {
        /// Whether it keeps its state on disk.
        fn is_on_disk(&self) -> bool {
            self.handler.kind() == super::MachineKind::OnDisk
        }
    }
}

impl<M: StateMachine> From<M> for Machine {
    fn from(machine: M) -> Machine {
        Machine::in_memory(machine)
    }
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Machine").field(&self.handler.kind()).finish()
    }
}
