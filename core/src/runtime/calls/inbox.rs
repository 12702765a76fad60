//! The inbox of the event loop: proposals and commands from other threads.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use raft::eraftpb::Entry;

use super::backup_call::BackupCall;
use super::completions::{Call, Callback};
use super::group_handle::GroupHandle;
use super::saving_state::SavingState;
use super::{DoneCallback, GroupKey, closed};
use crate::machine::{
    Alarm, Dispatch, Evaluation, IsBrief, Machine, MachineKind, MachineResult, Opened,
    QueryHandler, RequestHandler, ThreadPool,
};
use crate::os::lock::Mutex;
use crate::replica::{
    AppliedLog, BLOCK_BYTES, ChangeRequest, Fetched, Payload, Replica, ReplicaEvent, SnapshotTaken,
    StateHash, StoredKeys,
};
use crate::runtime::system::Wake;
use crate::snapshot::Audit;
use crate::transport::{CallId, DialRequest, SuppliedSocket};
use crate::types::charter::{Evicted, Generation};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term, Uuid};
use crate::types::proposal::EntryKey;
use crate::types::refusal::EntryResult;

/// Anything for the event loop that is not a proposal.
pub(crate) enum LoopCommand {
    StartGroup {
        group: Arc<GroupHandle>,
        machine: NewMachine,
    },
    /// A background job has opened the replica of a group that is starting, or failed to.
    ReplicaOpened {
        key: GroupKey,
        group_id: GroupId,
        replica: Result<Box<Replica<Call>>>,
    },
    StopGroup {
        key: GroupKey,
    },
    Drain {
        is_drained: bool,
    },
    /// Stop a group without a transfer of its leadership.
    AbandonGroup {
        key: GroupKey,
    },
    /// Delete the data of a group that is not running, and call `done` when that is durable.
    ForgetGroup {
        group_id: GroupId,
        evicted: Option<Evicted>,
        done: DoneCallback,
    },
    /// Record that the program has deleted its state of an evicted replica, and call `done` when
    /// that is durable.
    StateDeleted {
        group_id: GroupId,
        generation: Generation,
        done: DoneCallback,
    },
    /// A background job has deleted the snapshots of a forgotten group.
    SnapshotsDeleted {
        group_id: GroupId,
        result: Result<()>,
    },
    ChangeMembership {
        key: GroupKey,
        request: ChangeRequest,
        call: Call,
    },
    /// The nodes that a membership change adds have been identified, or one of them could not be
    /// queried.
    Identified {
        targets: Vec<(NodeId, String)>,
        found: Result<Vec<Uuid>>,
    },
    /// An event for a replica.
    Event {
        key: GroupKey,
        event: ReplicaEvent<Call>,
    },
    /// A state machine has answered its current request.
    Answered {
        key: GroupKey,
        answer: MachineAnswer,
    },
    /// A background job for a state machine has finished.
    Machine {
        key: GroupKey,
        answer: MachineAnswer,
    },
    /// A background job has read the archives of a group that has not formed.
    FetchedBackup {
        key: GroupKey,
        fetched: Result<Fetched>,
    },
    /// Continue a backup with the state machine's current state.
    BackUp(Box<BackupCall>),
    /// A job of the backup schedule asks what a replica has applied, without waking it.
    ReadAppliedLog {
        key: GroupKey,
        done: Box<dyn FnOnce(Option<AppliedLog>) + Send>,
    },
    /// Count the effects after an entry.
    CountEffects {
        key: GroupKey,
        index: Index,
        done: Callback<u64>,
    },
    /// A snapshot is about to arrive; saving the old state can avoid much of the transfer.
    SaveState {
        key: GroupKey,
        saving: SavingState,
    },
    EntriesRead {
        key: GroupKey,
        low: Index,
        entries: Result<Vec<Entry>>,
    },
    /// A read has not begun, because the results of others wait in this inbox.
    ReadPostponed {
        key: GroupKey,
        low: Index,
        high: Index,
        bytes_max: u64,
    },
    /// The node's budget may have room for what the group waits for.
    RoomFreed {
        key: GroupKey,
    },
    /// The state machine's alarm was set to an earlier time.
    AlarmSet {
        key: GroupKey,
    },
    /// A background thread needs a connection to another node.
    Dial(Arc<DialRequest>),
    /// A call to the program's connector has returned.
    Connected {
        call: CallId,
        socket: Result<SuppliedSocket>,
    },
    /// The program has accepted a connection from another node.
    Accept(SuppliedSocket),
    /// See [`crate::Group::inject_gap`].
    #[cfg(feature = "injected-faults")]
    InjectGap {
        key: GroupKey,
        done: std::sync::mpsc::Sender<()>,
    },
    /// Damages the log in memory, as a defect would.
    #[cfg(test)]
    DamageLog(fn(&mut crate::log::Log)),
    /// An audit of the snapshot directory has ended.
    Audited(Result<Audit>),
    /// Wake all groups, and call this when they have fresh answers from their members. It is
    /// dropped if the node closes first.
    RefreshGroups(DoneCallback),
    /// Close the node.
    Close,
}

/// The state machine of a group that is about to start.
pub(crate) struct NewMachine {
    pub(crate) handler: Box<dyn RequestHandler>,
    pub(crate) query_handler: Option<QueryHandler>,
    pub(crate) kind: MachineKind,
    /// Whether `apply` and `evaluate` may run on the event loop.
    pub(crate) quick: bool,
    pub(crate) evaluates_from: Option<u64>,
    pub(crate) alarm: Alarm,
    pub(crate) restores_asynchronously: bool,
    pub(crate) pool: ThreadPool,
    pub(crate) dispatch: Dispatch,
    pub(crate) is_brief: Option<IsBrief>,
}

impl NewMachine {
    /// Calls the program's code, so it must not run on the event loop.
    pub(crate) fn new(Machine { handler, pool, dispatch, is_brief, .. }: Machine) -> NewMachine {
        NewMachine {
            dispatch,
            is_brief,
            query_handler: handler.concurrent_queries(),
            kind: handler.kind(),
            quick: handler.quick(),
            evaluates_from: handler.evaluates_from(),
            alarm: handler.alarm().unwrap_or_default(),
            restores_asynchronously: handler.restores_asynchronously(),
            pool,
            handler,
        }
    }
}

/// The result of a request to a state machine, or of background work for it.
pub(crate) enum MachineAnswer {
    Opened(MachineResult<Opened>),
    Applied(MachineResult<Vec<EntryResult>>),
    Evaluated(MachineResult<Evaluation>),
    /// It has evaluated a batch, but the disk has no room for the effect.
    EffectNotAdmitted,
    /// An on-disk state machine is durable up to this index.
    Synced(Index),
    SyncFailed(Error),
    /// The state machine has done its part of a snapshot.
    SnapshotPauseEnded,
    SnapshotTaken(Result<SnapshotTaken>),
    StateHashed(Result<StateHash>),
    Restored {
        snapshot: Uuid,
        result: Result<Option<Box<StoredKeys>>>,
    },
    /// The state machine has taken what it needs of this node's newest snapshot, if there is one:
    /// its applied index, and the idempotency keys.
    RestoredNewest(Result<(Index, Option<Box<StoredKeys>>)>),
    /// The snapshot that the state machine needs is damaged or lost. `is_begun` is set if it has
    /// read part of it.
    StateLost {
        error: Error,
        is_begun: bool,
    },
    /// The snapshot that the state machine needs is temporarily unreadable. The restore is retried.
    RestoreDelayed(Error),
    /// A stored snapshot could not be sent, because a block of it is damaged.
    SnapshotDamaged {
        snapshot: Uuid,
    },
    /// A stored snapshot could not be sent, because it names no members.
    SnapshotUnsendable {
        snapshot: Uuid,
    },
    /// The state could not be sent to a peer, for a cause on this node.
    StreamFailed(Error),
    /// A member has no room for the snapshot.
    SnapshotRefused {
        to: RaftId,
        error: Error,
    },
    StreamPreparing,
    StreamPrepared,
    SnapshotSent {
        to: RaftId,
        succeeded: bool,
    },
}

impl MachineAnswer {
    /// Whether the state machine has failed, which takes its group out of service on this node.
    pub(crate) fn is_failure(&self) -> bool {
        match self {
            MachineAnswer::Opened(result) => result.is_err(),
            MachineAnswer::Applied(result) => result.is_err(),
            MachineAnswer::Evaluated(result) => result.as_ref().is_err_and(|it| it.is_host_fault),
            MachineAnswer::Restored { result, .. } => result.is_err(),
            MachineAnswer::RestoredNewest(result) => result.is_err(),
            MachineAnswer::SyncFailed(_) => true,
            MachineAnswer::Synced(_)
            | MachineAnswer::EffectNotAdmitted
            | MachineAnswer::SnapshotPauseEnded
            | MachineAnswer::SnapshotTaken(_)
            | MachineAnswer::StateHashed(_)
            | MachineAnswer::StateLost { .. }
            | MachineAnswer::RestoreDelayed(_)
            | MachineAnswer::SnapshotDamaged { .. }
            | MachineAnswer::SnapshotUnsendable { .. }
            | MachineAnswer::StreamFailed(_)
            | MachineAnswer::SnapshotRefused { .. }
            | MachineAnswer::StreamPreparing
            | MachineAnswer::StreamPrepared
            | MachineAnswer::SnapshotSent { .. } => false,
        }
    }
}

/// A proposal in the inbox.
struct Submission {
    key: GroupKey,
    timeout_ticks: u64,
    expected_term: Option<Term>,
    payload: Submitted,
    idempotency_key: Option<Box<EntryKey>>,
    call: Call,
}

enum Submitted {
    /// A short payload, copied into a block.
    At {
        block: usize,
        start: usize,
        end: usize,
    },
    Long(Payload),
}

/// Everything queued for the event loop. It is bounded by the groups' limits on pending calls, and
/// by the work that the loop itself has started.
#[derive(Default)]
struct InboxQueue {
    /// Short payloads share blocks: one allocation for many proposals. The blocks are small enough
    /// for the allocator to reuse.
    block: BytesMut,
    full_blocks: Vec<Bytes>,
    submissions: Vec<Submission>,
    commands: Vec<LoopCommand>,
    /// The loop has ended and accepts nothing more.
    closed: bool,
}

impl InboxQueue {
    fn put(&mut self, payload: &[u8]) -> Submitted {
        if self.block.capacity() - self.block.len() < payload.len() {
            let full = std::mem::replace(&mut self.block, BytesMut::with_capacity(BLOCK_BYTES));
            self.full_blocks.push(full.freeze());
        }
        let start = self.block.len();
        self.block.extend_from_slice(payload);
        Submitted::At { block: self.full_blocks.len(), start, end: self.block.len() }
    }
}

/// Consecutive proposals of one group that share their limits.
pub(crate) struct ProposalBatch {
    pub(crate) key: GroupKey,
    pub(crate) timeout_ticks: u64,
    pub(crate) expected_term: Option<Term>,
    pub(crate) proposals: Vec<(Payload, Call)>,
}

/// What the event loop has taken: proposals in order, and commands.
#[derive(Default)]
pub(crate) struct InboxContents {
    pub(crate) proposals: Vec<ProposalBatch>,
    pub(crate) commands: Vec<LoopCommand>,
    submissions: Vec<Submission>,
}

pub(crate) struct Inbox {
    waiting: Mutex<InboxQueue>,
    /// Whether the inbox is non-empty. Reading this is cheaper than taking the lock.
    filled: AtomicBool,
    /// The loop sleeps, or is about to, and must be woken.
    sleeping: AtomicBool,
    /// That sleep ends by itself within a millisecond.
    is_due_soon: AtomicBool,
    waker: Box<dyn Wake>,
    assistance: OnceLock<Assistance>,
}

/// Does the loop's work on the calling thread. Returns false if another thread runs the loop.
type Assistance = Box<dyn Fn() -> bool + Send + Sync>;

thread_local! {
    /// The address of the inbox for which this thread is in [`Inbox::gather`].
    static GATHERING: Cell<usize> = const { Cell::new(0) };
}

impl Inbox {
    pub(crate) fn new(waker: Box<dyn Wake>) -> Inbox {
        Inbox {
            waiting: Mutex::default(),
            filled: AtomicBool::new(false),
            sleeping: AtomicBool::new(false),
            is_due_soon: AtomicBool::new(false),
            waker,
            assistance: OnceLock::new(),
        }
    }

    /// Adds proposals: one payload for each call. The idempotency key is for the first.
    pub(crate) fn propose<'a>(
        &self,
        key: GroupKey,
        timeout_ticks: u64,
        expected_term: Option<Term>,
        mut idempotency_key: Option<Box<EntryKey>>,
        pieces: impl Iterator<Item = &'a [u8]> + Clone,
        calls: impl Iterator<Item = Call>,
    ) -> Result<()> {
        let long = pieces.clone().filter(|piece| Payload::is_long(piece.len()));
        // Long payloads are copied before the lock is taken, because the event loop needs the lock.
        let mut long = long.map(Payload::long).collect::<Vec<_>>().into_iter();
        let mut waiting = self.waiting.lock();
        if waiting.closed {
            return Err(closed());
        }
        for (piece, call) in pieces.zip(calls) {
            let next_long = if Payload::is_long(piece.len()) { long.next() } else { None };
            let payload = next_long.map_or_else(|| waiting.put(piece), Submitted::Long);
            let idempotency_key = idempotency_key.take();
            waiting.submissions.push(Submission {
                key,
                timeout_ticks,
                expected_term,
                payload,
                idempotency_key,
                call,
            });
        }
        self.filled.store(true, Ordering::Release);
        drop(waiting);
        self.wake();
        Ok(())
    }

    /// Adds a command. Returns it if the loop has ended.
    pub(crate) fn command(
        &self,
        command: LoopCommand,
    ) -> std::result::Result<(), Box<LoopCommand>> {
        self.leave(command)?;
        self.wake();
        Ok(())
    }

    /// Like `command`, but [`Inbox::wake`] or [`Inbox::assist`] must follow.
    pub(crate) fn leave(&self, command: LoopCommand) -> std::result::Result<(), Box<LoopCommand>> {
        let mut waiting = self.waiting.lock();
        if waiting.closed {
            return Err(Box::new(command));
        }
        waiting.commands.push(command);
        self.filled.store(true, Ordering::Release);
        Ok(())
    }

    /// Wakes the loop if it sleeps.
    pub(crate) fn wake(&self) {
        let may_wait = self.is_due_soon.load(Ordering::SeqCst) && GATHERING.get() == self.address();
        if !may_wait && self.awake() {
            self.wake_always();
        }
    }

    /// Runs completions, and then passes on the calls that they have made, together: the first of
    /// them would otherwise get a barrier of its own. One that blocks delays them by a millisecond.
    pub(crate) fn gather(&self, completions: impl FnOnce()) {
        GATHERING.set(self.address());
        completions();
        GATHERING.set(0);
        self.assist();
    }

    /// Has the loop take what has arrived: on this thread, if no other runs it. Call it on a thread
    /// of the node that is in no callback, and holds no lock.
    pub(crate) fn assist(&self) {
        if self.has_pending() && !self.assistance.get().is_some_and(|assist| assist()) {
            self.wake();
        }
    }

    /// Only the first call has an effect.
    pub(crate) fn set_assistance(&self, assist: impl Fn() -> bool + Send + Sync + 'static) {
        let _ = self.assistance.set(Box::new(assist));
    }

    fn address(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }

    /// Wakes the loop, or makes its next sleep return immediately.
    pub(crate) fn wake_always(&self) {
        self.waker.wake();
    }

    /// Whether the inbox is non-empty.
    pub(crate) fn has_pending(&self) -> bool {
        self.filled.load(Ordering::Acquire)
    }

    /// Takes the whole content of the inbox. Reuses the vectors of `taken`.
    pub(crate) fn take(&self, taken: &mut InboxContents) {
        let mut waiting = self.waiting.lock();
        self.filled.store(false, Ordering::Release);
        std::mem::swap(&mut waiting.submissions, &mut taken.submissions);
        std::mem::swap(&mut waiting.commands, &mut taken.commands);
        if taken.submissions.is_empty() {
            return;
        }
        let full_blocks = std::mem::take(&mut waiting.full_blocks);
        let last = waiting.block.split();
        drop(waiting);
        let last = last.freeze();
        for submission in taken.submissions.drain(..) {
            let Submission { key, timeout_ticks, expected_term, payload, idempotency_key, call } =
                submission;
            let payload = match payload {
                Submitted::At { block, start, end } => {
                    full_blocks.get(block).unwrap_or(&last).slice(start..end).into()
                }
                Submitted::Long(payload) => payload,
            };
            let payload = Payload::with_key(payload, idempotency_key);
            let is_alike = |batch: &&mut ProposalBatch| {
                batch.key == key
                    && batch.timeout_ticks == timeout_ticks
                    && batch.expected_term == expected_term
            };
            if let Some(batch) = taken.proposals.last_mut().filter(is_alike) {
                batch.proposals.push((payload, call));
            } else {
                let proposals = vec![(payload, call)];
                taken.proposals.push(ProposalBatch {
                    key,
                    timeout_ticks,
                    expected_term,
                    proposals,
                });
            }
        }
    }

    /// Announces that the loop is about to sleep. Returns false if something has arrived meanwhile.
    pub(crate) fn may_sleep(&self) -> bool {
        self.sleeping.store(true, Ordering::SeqCst);
        let waiting = self.waiting.lock();
        if waiting.submissions.is_empty() && waiting.commands.is_empty() {
            return true;
        }
        self.sleeping.store(false, Ordering::SeqCst);
        false
    }

    /// Call it before each sleep.
    pub(crate) fn set_due_soon(&self, is_due_soon: bool) {
        self.is_due_soon.store(is_due_soon, Ordering::SeqCst);
    }

    /// Nothing wakes the loop until the next `may_sleep`. Returns whether something would have.
    pub(crate) fn awake(&self) -> bool {
        self.sleeping.swap(false, Ordering::SeqCst)
    }

    /// Accepts nothing from now on.
    pub(crate) fn close(&self) {
        self.waiting.lock().closed = true;
    }
}

/// The error for calls on a stopped group.
pub(crate) fn stopped() -> Error {
    Error::rejected(Code::Stopped, "the group is stopped on this node: start it again to continue")
}
