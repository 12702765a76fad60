//! A group that runs on this node, from its start until its state machine is dropped.

use std::sync::Arc;
use std::time::Instant;

use super::sleep::Asleep;
use super::waiting_calls::WaitingCalls;
use crate::log::{Lsn, Record, RecoveredGroup};
use crate::machine::{MachineKind, MachineResult, Opened};
use crate::replica::{
    ConditionKey, Effects, Liveness, Replica, ReplicaEvent, SleepTerms, StatusSummary,
};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{MachineAnswer, NewMachine};
use crate::runtime::calls::query::PendingQuery;
use crate::runtime::machine::queue::{MachineQueue, QueuedWork, describe};
use crate::runtime::memory::MemoryAccount;
use crate::runtime::node::NodeHandle;
use crate::runtime::snapshots::restore::RestoreSource;
use crate::snapshot::StatePoint;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::query::QueryPosition;

/// The other members of a group, with their addresses.
pub type PeerList = Arc<[(PeerIdentity, String)]>;

pub struct HostedGroup {
    pub(super) group: Arc<GroupHandle>,
    pub(super) queue: Arc<MachineQueue>,
    pub(super) stage: GroupStage,
    /// What the log holds of the group, once its replica is open.
    pub(super) held: Option<RecoveredGroup>,
    /// The journal must be durable up to here before the group may start again.
    must_be_durable: Lsn,
    /// Whether it is in `Groups::dirty`.
    pub(super) dirty: bool,
    /// Whether `Groups::balancer` counts it as led by this node.
    pub(super) leads: bool,
    /// `None` while it gets ticks.
    pub(super) asleep: Option<Asleep>,
    /// The tick at which the replica's health and the members' progress were last published, and
    /// the key of that health.
    pub(super) published: Option<(u64, ConditionKey)>,
    /// That of the published status, while the replica was healthy and has had only routine events.
    pub(super) status_summary: Option<StatusSummary>,
    /// When the replica is to send the commit index that it withholds.
    pub(super) announce_at: Option<Instant>,
    pub(super) memory: MemoryAccount,
    pub(super) waiting_calls: WaitingCalls,
    /// The other members, as last reported by the replica.
    pub(super) peers: PeerList,
    /// A restore is queued or running, and has not stalled.
    is_restoring: bool,
    /// A received snapshot that the replica has neither installed nor refused yet.
    pub(super) offered_snapshot: Option<Uuid>,
}

pub enum GroupStage {
    /// Waits for its turn: see `starts.rs`. Calls wait.
    Queued,
    /// The group was stopped a moment ago and its last records are not durable yet, or its log is
    /// still being read for an earlier start, or cannot be read at present. Calls wait.
    WaitingForDisk,
    /// A background job opens the replica. Calls wait.
    Opening,
    Running(Box<Replica<Call>>),
    /// The group could not start, or is stopping. Every call fails with the reason.
    Failed,
}

impl HostedGroup {
    pub(super) fn new(node: &NodeHandle, group: Arc<GroupHandle>, machine: NewMachine) -> Self {
        let inbox = node.inbox().clone();
        let threads = node.machine_threads().clone();
        let owner = node.program_files().owner();
        let system = node.system().clone();
        HostedGroup {
            queue: Arc::new(MachineQueue::new(&group, owner, machine, inbox, threads, system)),
            memory: group.pending.memory_account(),
            group,
            stage: GroupStage::Queued,
            held: None,
            must_be_durable: 0,
            dirty: false,
            leads: false,
            asleep: None,
            published: None,
            status_summary: None,
            announce_at: None,
            waiting_calls: WaitingCalls::default(),
            peers: PeerList::default(),
            is_restoring: false,
            offered_snapshot: None,
        }
    }

    pub fn id(&self) -> GroupId {
        self.queue.group_id
    }

    pub fn handle(&self) -> &Arc<GroupHandle> {
        &self.group
    }

    pub fn queue(&self) -> &Arc<MachineQueue> {
        &self.queue
    }

    pub fn stage(&self) -> &GroupStage {
        &self.stage
    }

    pub fn replica(&self) -> Option<&Replica<Call>> {
        match &self.stage {
            GroupStage::Running(replica) => Some(replica),
            _ => None,
        }
    }

    pub fn held(&self) -> Option<&RecoveredGroup> {
        self.held.as_ref()
    }

    pub fn must_be_durable(&self) -> Lsn {
        self.must_be_durable
    }

    pub fn leads(&self) -> bool {
        self.leads
    }

    pub fn is_asleep(&self) -> bool {
        self.asleep.is_some()
    }

    pub fn peers(&self) -> &PeerList {
        &self.peers
    }

    pub(super) fn has_peer(&self, node_id: NodeId) -> bool {
        self.peers.iter().any(|(peer, _)| peer.node_id == node_id)
    }

    /// The replica has reported other members.
    pub fn set_peers(&mut self, peers: PeerList) {
        self.peers = peers;
        if let Some(replica) = self.replica() {
            let mut members = replica.members();
            replica.fill_in_progress(&mut members);
            self.group.publish_members(members);
        }
    }

    /// Returns the stage before.
    pub(super) fn enter(&mut self, next: GroupStage) -> GroupStage {
        use GroupStage::*;
        let is_legal = matches!(
            (&self.stage, &next),
            (Queued | Opening, WaitingForDisk)
                | (WaitingForDisk, Opening)
                | (WaitingForDisk | Opening, Running(_))
                | (_, Failed)
        );
        assert!(is_legal, "a group opens its replica once, and its failure is final");
        std::mem::replace(&mut self.stage, next)
    }

    pub fn begin_opening(&mut self) {
        self.enter(GroupStage::Opening);
    }

    pub fn postpone_opening(&mut self) {
        self.enter(GroupStage::WaitingForDisk);
    }

    /// A record of the replica goes to the log.
    pub fn note_record(&mut self, record: &Record) {
        if let Record::Reset { snapshot, .. } | Record::Restoring { snapshot, .. } = record {
            self.offered_snapshot.take_if(|offered| offered == snapshot);
        }
        if let Some(held) = &mut self.held {
            held.note(record);
        }
    }

    /// The replica's records up to `position` must be durable before the group starts again.
    pub fn require_durable(&mut self, position: Lsn) {
        self.must_be_durable = position;
    }

    /// Its replica may have effects.
    pub(super) fn mark_dirty(&mut self, dirty: &mut Vec<GroupKey>) {
        if !std::mem::replace(&mut self.dirty, true) {
            dirty.push(self.group.key);
        }
    }

    /// Takes the effects of the replica, at a Unix time. Returns whether there is one.
    pub(super) fn drain(&mut self, effects: &mut Effects<Call>, time_ms: u64) -> bool {
        let GroupStage::Running(replica) = &mut self.stage else { return false };
        replica.set_time(time_ms, self.queue.alarm.time_ms());
        if let Some(standing) = self.queue.alarm.standing() {
            replica.set_standing(standing);
        }
        self.memory.prepare(replica);
        replica.drain(effects);
        if self.asleep.is_some() {
            replica.shrink();
        }
        self.memory.count(replica.memory());
        true
    }

    /// It stays awake while the event loop has a deadline for it.
    pub(super) fn try_sleep(
        &mut self,
        liveness: &dyn Fn(NodeId) -> Liveness,
    ) -> Option<SleepTerms> {
        let may_sleep = !self.dirty && !self.is_restoring && self.waiting_calls.is_empty();
        match &mut self.stage {
            GroupStage::Running(replica) if may_sleep => replica.try_sleep(liveness),
            _ => None,
        }
    }

    pub(super) fn tick(&mut self, jitter: u64) {
        let GroupStage::Running(replica) = &mut self.stage else { return };
        if replica.is_taking_snapshot()
            && let Some(job) = self.queue.save.get()
        {
            replica.step(ReplicaEvent::SaveObserved { idle_ms: job.idle().as_millis() as u64 });
        }
        if self.queue.is_evaluating() {
            replica.step(ReplicaEvent::EvaluationObserved);
        }
        replica.step(ReplicaEvent::Tick { jitter });
        self.status_summary = None;
    }

    /// Health can change without any event, and its descriptions include durations.
    pub(super) fn is_published(&self, now: u64, election_ticks: u64) -> bool {
        self.published.zip(self.replica()).is_some_and(|((at, published), replica)| {
            let is_old = now - at >= election_ticks;
            published == replica.condition_key() && !(published.has_problems() && is_old)
        })
    }
}

/// Its snapshots.
impl HostedGroup {
    pub(super) fn current_point(&mut self) -> Option<StatePoint> {
        let GroupStage::Running(replica) = &mut self.stage else { return None };
        let (meta, keys) = replica.next_snapshot()?;
        Some(StatePoint::new(self.id(), meta, keys))
    }

    /// Keeps a snapshot until the replica has decided on it. False if another one is kept.
    pub fn offer(&mut self, snapshot: Uuid) -> bool {
        let is_free = self.offered_snapshot.is_none();
        self.offered_snapshot.get_or_insert(snapshot);
        is_free
    }

    /// The offered snapshot, once the replica has refused it.
    pub fn take_refused(&mut self) -> Option<Uuid> {
        let snapshot = self.offered_snapshot?;
        if self.replica().is_some_and(|replica| replica.keeps_snapshot(snapshot)) {
            return None;
        }
        self.offered_snapshot.take()
    }

    /// Whether a received snapshot is being installed, or may still be.
    pub fn uses(&self, snapshot: Uuid) -> bool {
        let installing = self.held.as_ref().and_then(|held| held.unrestored);
        installing.is_some_and(|(installing, _)| installing == snapshot)
            || self.replica().is_some_and(|replica| replica.keeps_snapshot(snapshot))
    }
}

/// Its state machine.
impl HostedGroup {
    /// What an answer means for the replica, if anything.
    pub(super) fn event_of(
        &mut self,
        node: &NodeHandle,
        answer: MachineAnswer,
    ) -> Option<ReplicaEvent<Call>> {
        if matches!(answer, MachineAnswer::RestoredNewest(_) | MachineAnswer::Restored { .. })
            && let Ok(Some(newest)) = node.snapshots().newest(self.id())
            && let GroupStage::Running(replica) = &mut self.stage
        {
            replica.set_snapshot_bytes(newest.stream_bytes);
        }
        let mut restored = |event: Result<ReplicaEvent<Call>>| {
            self.is_restoring = false;
            event.unwrap_or_else(|error| ReplicaEvent::MachineFailed { error })
        };
        Some(match answer {
            MachineAnswer::Opened(result) => return self.on_machine_opened(node, result),
            MachineAnswer::RestoredNewest(result) => {
                restored(result.map(|(applied_index, keys)| ReplicaEvent::MachineOpened {
                    applied_index,
                    keys,
                }))
            }
            MachineAnswer::Restored { snapshot, result } => {
                restored(result.map(|keys| ReplicaEvent::Restored { snapshot, keys }))
            }
            MachineAnswer::StateLost { error, is_begun } => {
                restored(Ok(ReplicaEvent::StateLost { error, is_begun }))
            }
            MachineAnswer::Applied(Ok(results)) => ReplicaEvent::Applied { results },
            MachineAnswer::Applied(Err(error)) => {
                let message = describe("apply", self.id(), &error);
                ReplicaEvent::MachineFailed { error: Error::unknown(Code::ApplyFailed, message) }
            }
            MachineAnswer::Evaluated(Err(error)) if error.is_host_fault => {
                let message = describe("evaluate", self.id(), &error);
                ReplicaEvent::MachineFailed { error: Error::unknown(Code::ApplyFailed, message) }
            }
            MachineAnswer::Evaluated(result) => {
                let failed = |error| {
                    Error::rejected(Code::EvaluateFailed, describe("evaluate", self.id(), &error))
                };
                ReplicaEvent::Evaluated { result: result.map_err(failed) }
            }
            MachineAnswer::EffectNotAdmitted => {
                let error = Error::rejected(Code::NoSpace, "the log has no room for the effect");
                ReplicaEvent::Evaluated { result: Err(error) }
            }
            MachineAnswer::SyncFailed(error) => ReplicaEvent::MachineFailed { error },
            MachineAnswer::Synced(index) => ReplicaEvent::MachineSynced { index },
            MachineAnswer::SnapshotPauseEnded => ReplicaEvent::SnapshotPauseEnded,
            MachineAnswer::SnapshotTaken(result) => ReplicaEvent::SnapshotTaken { result },
            MachineAnswer::StateHashed(result) => ReplicaEvent::StateHashed { result },
            MachineAnswer::RestoreDelayed(error) => ReplicaEvent::RestoreDelayed { error },
            MachineAnswer::SnapshotDamaged { snapshot } => {
                ReplicaEvent::SnapshotDamaged { snapshot }
            }
            MachineAnswer::SnapshotUnsendable { snapshot } => {
                ReplicaEvent::SnapshotUnsendable { snapshot }
            }
            MachineAnswer::StreamPreparing => ReplicaEvent::StreamPreparing,
            MachineAnswer::StreamPrepared => ReplicaEvent::StreamPrepared,
            MachineAnswer::StreamFailed(error) => ReplicaEvent::StreamFailed { error },
            MachineAnswer::SnapshotRefused { to, error } => {
                ReplicaEvent::SnapshotRefused { to, error }
            }
            MachineAnswer::SnapshotSent { to, succeeded } => {
                ReplicaEvent::SnapshotSent { to, succeeded }
            }
        })
    }

    /// An on-disk state machine has reported its applied index. An in-memory one starts from the
    /// newest local snapshot.
    fn on_machine_opened(
        &mut self,
        node: &NodeHandle,
        result: MachineResult<Opened>,
    ) -> Option<ReplicaEvent<Call>> {
        let opened =
            |applied_index| Some(ReplicaEvent::MachineOpened { applied_index, keys: None });
        // The replica repeats a restore that a crash has interrupted.
        let is_replaced = self.replica().is_some_and(Replica::awaits_successor)
            || self.held().is_some_and(|held| held.unrestored.is_some());
        match result {
            Ok(Opened { applied_index, .. }) if self.queue.kind == MachineKind::OnDisk => {
                if is_replaced || !self.replica().is_some_and(Replica::has_keys_on_disk) {
                    return opened(applied_index);
                }
                self.restore(node, RestoreSource::Keys { applied_index });
                None
            }
            Ok(_) if is_replaced => opened(0),
            Ok(_) => {
                let has_whole_log = self.held().is_none_or(RecoveredGroup::has_whole_log);
                self.restore(node, RestoreSource::Newest { has_whole_log });
                None
            }
            Err(error) => {
                let message = describe("open", self.id(), &error);
                Some(ReplicaEvent::MachineFailed {
                    error: Error::rejected(Code::OpenFailed, message),
                })
            }
        }
    }

    /// Queues a query whose read has completed at `index`. A read may complete while a restore is
    /// under way, which could leave half a state.
    pub(super) fn query(&self, mut query: Box<PendingQuery>, index: Index) {
        let Some(replica) = self.replica() else { return };
        if replica.has_state_through(index) {
            query.follow_read(QueryPosition { index, ..replica.last_change() });
            self.queue.push(QueuedWork::Query(query));
        }
    }

    /// Queues a restore. It may take any time, but must not stall.
    pub fn restore(&mut self, node: &NodeHandle, restore: RestoreSource) {
        let work = node.machine_snapshots().restore(restore);
        self.is_restoring = true;
        self.queue.drop_queries();
        self.queue.push(work);
    }

    /// Fails once if a restore has stalled for longer than the group's options allow.
    pub(super) fn check_restore(&mut self) -> Result<()> {
        if !self.is_restoring || !self.queue.restore.get().is_some_and(|job| job.hangs()) {
            return Ok(());
        }
        self.is_restoring = false;
        let timeout_ms = self.queue.restore_timeout_ms;
        let message = format!(
            "`restore_snapshot` of group {} has neither ended nor read anything for {timeout_ms} ms \
             (`snapshot_restore_timeout_ms`)",
            self.id()
        );
        Err(Error::unknown(Code::RestoreFailed, message))
    }
}
