//! The state that a group's handles share with the event loop: the replica's published status,
//! and the parts that count its calls and pass on its events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::generated_keys::GeneratedKeys;
use super::group_events::GroupEvents;
use super::pending_calls::PendingCalls;
use super::remote_writes::RemoteWrites;
use super::saving_state::OldStateSave;
use super::shared_calls::WatchCalls;
use super::waiting_queries::{WaiterKey, WaitingQueries};
use super::{DoneCallback, GroupKey};
use crate::diagnostics::counters::GroupMetrics;
use crate::diagnostics::overview::GroupOverview;
use crate::machine::standing::ClassFit;
use crate::machine::{Alarm, CallIdentity, MachineKind, ThreadPool};
use crate::options::GroupOptions;
use crate::os::lock::{Mutex, MutexGuard};
use crate::replica::{FORMATION_INDEX, HealthCondition, StatusIndexes};
use crate::runtime::memory::{MemoryBudget, PendingBytes};
use crate::runtime::system::System;
use crate::security::BackupKey;
use crate::types::charter::{Charter, Generation, generation_of};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, NodeId, Term, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::{ObservedProblems, Problem, ProblemKind};
use crate::types::query::QueryPosition;
use crate::types::status::{GroupStatus, Member, Role};

/// A query that takes longer is a problem of its replica, so that clients leave it.
const QUERY_TIME_MAX: Duration = Duration::from_secs(2);

pub(crate) struct GroupHandle {
    pub(crate) key: GroupKey,
    pub(crate) options: Arc<GroupOptions>,
    /// `None` unless a catalog has started the group.
    pub(crate) charter: Option<Arc<Charter>>,
    pub(crate) proposal_timeout_ticks: u64,
    /// See [`Machine::private`](crate::Machine::private).
    pub(crate) is_private: bool,
    pub(crate) machine_kind: MachineKind,
    pub(crate) alarm: Alarm,
    pub(crate) call_identity: Option<CallIdentity>,
    backup_keys: Mutex<Arc<[BackupKey]>>,
    /// If set, calls are refused with the failure in `published`.
    out_of_service: AtomicBool,
    /// The node asks to be added, and has not been a member since the group started on it.
    pub(crate) is_joining: AtomicBool,
    pub(crate) pending: PendingCalls,
    pub(crate) remote_writes: RemoteWrites,
    pub(crate) generated_keys: Arc<GeneratedKeys>,
    pub(crate) watch_calls: WatchCalls,
    /// Since when the state machine has had as many unanswered queries as it may have.
    query_begun_at: Mutex<Option<Instant>>,
    published: Mutex<PublishedState>,
    /// Dates the problems. `None` until the group is on a node.
    system: Option<Arc<dyn System>>,
    pub(crate) events: GroupEvents,
    end: Mutex<GroupEnd>,
    moved_at: Mutex<Option<Instant>>,
    pub(crate) metrics: Arc<GroupMetrics>,
    pub(crate) old_state_save: OldStateSave,
}

/// Whether the state machine has been dropped, and the callbacks waiting for that.
#[derive(Default)]
struct GroupEnd {
    gone: bool,
    waiting: Vec<DoneCallback>,
}

/// The replica's state as last published by the event loop.
#[derive(Default)]
struct PublishedState {
    status: GroupStatus,
    members: Vec<Member>,
    /// `None` until the replica is open.
    condition: Option<HealthCondition>,
    /// The nodes that a snapshot is being sent to.
    sending: Vec<(NodeId, TransferredBytes)>,
    /// The snapshot that is being received.
    receiving: Option<TransferredBytes>,
    backups: BackupReport,
    problems: ObservedProblems,
    waiting_queries: WaitingQueries,
}

/// Frees the room of a waiting query that is cancelled, or times out.
struct WaiterGuard<'a>(&'a GroupHandle, WaiterKey);

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        let waiter = self.0.published().waiting_queries.remove(self.1);
        drop(waiter);
    }
}

/// What a member knows of its group's backups.
#[derive(Debug, Default)]
pub(crate) struct BackupReport {
    pub(crate) index: Index,
    pub(crate) age_ms: u64,
    pub(crate) failure: Option<Error>,
    pub(crate) problems: Vec<(ProblemKind, String)>,
}

/// What the backup schedule needs of a replica's status.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BackupProgress {
    /// 0 unless it leads, and has applied the entries of all earlier terms.
    pub(crate) leading_term: Term,
    pub(crate) applied_index: Index,
    pub(crate) snapshot_index: Index,
}

impl PublishedState {
    fn leader_term(&self) -> Option<Term> {
        (self.status.role == Role::Leader).then_some(self.status.term)
    }

    fn find_problems(&self) -> Vec<Problem> {
        let mut problems = match (&self.status.failure, &self.condition) {
            (Some(failure), _) => return vec![failure.to_problem(ProblemKind::GroupFailed)],
            (None, Some(condition)) => condition.problems.clone(),
            (None, None) => vec![ProblemKind::Starting.with("")],
        };
        problems.extend(self.receiving.map(|TransferredBytes { bytes, total_bytes }| {
            ProblemKind::Receiving.with(match total_bytes {
                0 => format!("{bytes} bytes so far"),
                _ => format!("{bytes} of {total_bytes} bytes"),
            })
        }));
        problems.extend(self.backups.problems.iter().map(|(kind, detail)| kind.with(&**detail)));
        problems
    }

    /// A replica that is not open yet may be a voter that the group is about to need.
    fn can_stop(&self) -> bool {
        self.condition
            .as_ref()
            .map_or(self.status.failure.is_some(), |condition| condition.can_stop)
    }
}

/// How well a replica can serve a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClientFitness {
    /// It has no leader or no state, or is out of service.
    Unfit,
    /// It has a problem that may delay calls, such as a lag.
    Impaired,
    Ready,
}

/// The progress of a snapshot transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TransferredBytes {
    pub(crate) bytes: u64,
    /// 0 if it is not known.
    pub(crate) total_bytes: u64,
}

impl GroupHandle {
    pub(crate) fn new(key: GroupKey, options: GroupOptions, tick_ms: u64) -> GroupHandle {
        let status = GroupStatus { group_id: options.group_id, ..GroupStatus::default() };
        let published = PublishedState { status, ..PublishedState::default() };
        let unlimited = Arc::new(MemoryBudget::new(u64::MAX, Arc::new(drop)));
        let pending_bytes = PendingBytes::new(key, ThreadPool::Common, unlimited);
        GroupHandle {
            key,
            proposal_timeout_ticks: ticks(options.proposal_timeout_ms, tick_ms),
            // The options have been checked.
            backup_keys: Mutex::new(
                BackupKey::parse_list(&options.backup_key).unwrap_or_default().into(),
            ),
            events: GroupEvents::new(options.group_id),
            pending: PendingCalls::new(&options, pending_bytes),
            is_joining: AtomicBool::new(!options.join.is_empty()),
            options: Arc::new(options),
            charter: None,
            is_private: false,
            machine_kind: MachineKind::InMemory,
            alarm: Alarm::new(),
            call_identity: None,
            out_of_service: AtomicBool::new(false),
            remote_writes: RemoteWrites::default(),
            generated_keys: Arc::default(),
            watch_calls: WatchCalls::default(),
            query_begun_at: Mutex::default(),
            published: Mutex::new(published),
            system: None,
            end: Mutex::default(),
            moved_at: Mutex::default(),
            metrics: Arc::default(),
            old_state_save: OldStateSave::default(),
        }
    }

    pub(crate) fn on_node(
        self,
        system: Arc<dyn System>,
        budget: Arc<MemoryBudget>,
        threads: ThreadPool,
        charter: Option<Arc<Charter>>,
    ) -> GroupHandle {
        let pending =
            PendingCalls::new(&self.options, PendingBytes::new(self.key, threads, budget));
        let group = GroupHandle { pending, charter, system: Some(system), ..self };
        group.note_problems(&mut group.published());
        group
    }

    /// Returns the error that put the group out of service on this node, if there is one.
    pub(crate) fn check_in_service(&self) -> Result<()> {
        if !self.out_of_service.load(Ordering::Acquire) {
            return Ok(());
        }
        let failure = self.published().status.failure.clone();
        let failure =
            failure.unwrap_or_else(|| Error::rejected(Code::Stopped, "the group is stopped"));
        // Calls that were pending may have taken effect, but this one has not begun.
        Err(Error { outcome: Outcome::Rejected, ..failure })
    }

    /// Refuses all further calls with `error`. An earlier error takes precedence.
    pub(crate) fn put_out_of_service(&self, error: Error) {
        let mut published = self.published();
        if published.status.failure.is_none() {
            published.status.failure = Some(error);
        }
        published.status.role = Role::Stopped;
        published.status.leading_term = 0;
        self.note_problems(&mut published);
        let ended = published.waiting_queries.update(None);
        drop(published);
        self.out_of_service.store(true, Ordering::Release);
        drop(ended);
    }

    /// The generation that a catalog has given the group; 0 if none has started it.
    pub(crate) fn generation(&self) -> Generation {
        self.charter.as_ref().map_or(0, |charter| charter.generation)
    }

    /// Whether the replica has applied an entry, or was removed and has no need to.
    ///
    /// **Errors**: why the group has failed, or that it was stopped before that entry.
    pub(crate) fn has_started(&self) -> Result<bool> {
        let GroupStatus { applied_index, failure, .. } = self.status();
        let has_applied = applied_index > FORMATION_INDEX;
        match failure {
            None => Ok(has_applied),
            Some(Error { code: Code::Removed, .. }) => Ok(true),
            Some(Error { code: Code::Stopped, .. }) if has_applied => Ok(true),
            Some(error) => Err(error),
        }
    }

    /// See [`PendingCalls::reserve`].
    pub(crate) fn reserve(&self, count: usize, bytes: usize) -> Result<()> {
        self.pending.reserve(count, bytes, || self.can_progress())
    }

    /// See [`PendingCalls::reserve_query`].
    pub(crate) fn reserve_query(&self, bytes: usize) -> Result<()> {
        self.pending.reserve_query(bytes, || self.can_progress())
    }

    fn can_progress(&self) -> bool {
        self.published().condition.as_ref().is_some_and(|it| it.can_progress)
    }

    /// Completes when a query of `bytes` need no longer wait: see [`WaitingQueries`]. A single one
    /// may exceed the share of queries. **Errors**: `Busy`.
    pub(crate) async fn wait_for_change(&self, after: QueryPosition, bytes: usize) -> Result<()> {
        let (key, ended) = {
            let waiting = &mut self.published().waiting_queries;
            if !waiting.must_wait(after) {
                return Ok(());
            }
            let others = waiting.count();
            if !self.pending.has_room_for_query(others, waiting.bytes() + bytes as u64) {
                let message = format!(
                    "{others} queries wait for a change of group {}: end some, or raise \
                     `pending_count_max` and `pending_bytes_max`",
                    self.options.group_id
                );
                return Err(Error::rejected(Code::Busy, message));
            }
            waiting.add(after, bytes as u64)
        };
        let _guard = WaiterGuard(self, key);
        // The sender is only ever dropped.
        let _ = ended.await;
        Ok(())
    }

    pub(crate) fn status(&self) -> GroupStatus {
        let published = self.published();
        let mut status = published.status.clone();
        let received = published.receiving.unwrap_or_default();
        let problems = published.problems.problems();
        let is_stuck = self.stuck_query().is_some();
        status.healthy = problems.is_empty() && !is_stuck;
        status.ready = problems.iter().all(Problem::is_warning) && !is_stuck;
        status.can_stop = published.can_stop();
        if let Some(condition) = &published.condition {
            status.failures_tolerated = condition.failures_tolerated;
            status.pending_change.clone_from(&condition.pending_change);
        }
        status.backup_index = published.backups.index;
        status.backup_age_ms = published.backups.age_ms;
        status.backup_failure.clone_from(&published.backups.failure);
        drop(published);
        status.received_snapshot_bytes = received.bytes;
        status.received_snapshot_total_bytes = received.total_bytes;
        status.pending_proposals = self.pending.count();
        status.pending_bytes = self.pending.bytes();
        status
    }

    /// Also returns the generation of the group, even if the program has started this replica.
    pub(crate) fn fitness(&self) -> (Generation, ClientFitness) {
        let PublishedState { status, condition, problems, .. } = &*self.published();
        let has_state = condition.as_ref().is_some_and(|it| !it.is_restoring && !it.has_lost_state);
        let serves =
            status.leader.is_some() && status.failure.is_none() && status.applied_index > 0;
        // It could only pass a query on, which a reader may not do.
        let awaits_migration =
            || self.alarm.standing().is_some_and(|it| it.fit == ClassFit::Migrates);
        let fitness =
            if !has_state || !serves || self.options.witness || self.remote_writes.are_refused() {
                ClientFitness::Unfit
            } else if self.stuck_query().is_some() || awaits_migration() {
                ClientFitness::Impaired
            } else if problems.problems().iter().all(Problem::is_warning) {
                ClientFitness::Ready
            } else {
                ClientFitness::Impaired
            };
        (self.generation().max(generation_of(status.formation)), fitness)
    }

    pub(in crate::runtime) fn note_query(&self, begun_at: Option<Instant>) {
        *self.query_begun_at.lock() = begun_at;
    }

    /// The replica does not learn of it, so that a reader cannot move the leadership.
    fn stuck_query(&self) -> Option<Problem> {
        let begun_at = (*self.query_begun_at.lock())?;
        let system = self.system.as_ref()?;
        let length = system.now().saturating_duration_since(begun_at);
        (length > QUERY_TIME_MAX).then(|| {
            let detail = format!("`query` has run for {:.1} s", length.as_secs_f64());
            let since_seconds = system.unix_time().saturating_sub(length).as_secs();
            Problem::new(ProblemKind::MachineStuck, self.options.group_id, detail, since_seconds)
        })
    }

    pub(crate) fn formation(&self) -> Uuid {
        self.published().status.formation
    }

    pub(crate) fn applied_index(&self) -> Index {
        self.published().status.applied_index
    }

    pub(crate) fn has_member(&self, peer: PeerIdentity) -> bool {
        let is_peer =
            |it: &Member| (it.node_id, it.incarnation) == (peer.node_id, peer.incarnation);
        self.published().members.iter().any(is_peer)
    }

    /// `None` unless the replica is in service, and has a state.
    pub(crate) fn backup_progress(&self) -> Option<BackupProgress> {
        let PublishedState { status, .. } = &*self.published();
        (status.failure.is_none() && status.applied_index > 0).then_some(BackupProgress {
            leading_term: status.leading_term,
            applied_index: status.applied_index,
            snapshot_index: status.snapshot_index,
        })
    }

    /// Whether this replica has a state, and no leader on another node than `own`.
    pub(crate) fn is_last_to_back_up(&self, own: NodeId) -> bool {
        let follows = self.published().status.leader.as_ref().is_some_and(|it| it.node_id != own);
        !follows && self.backup_progress().is_some()
    }

    pub(crate) fn publish_backups(&self, backups: BackupReport) {
        let mut published = self.published();
        let has_other_problems = published.backups.problems != backups.problems;
        published.backups = backups;
        if has_other_problems {
            self.note_problems(&mut published);
        }
    }

    pub(crate) fn backup_keys(&self) -> Arc<[BackupKey]> {
        self.backup_keys.lock().clone()
    }

    pub(in crate::runtime) fn set_backup_keys(&self, keys: Vec<BackupKey>) {
        *self.backup_keys.lock() = keys.into();
    }

    /// Whether the state machine has been dropped.
    pub(crate) fn has_ended(&self) -> bool {
        self.end.lock().gone
    }

    /// Whether its replica has yet to open.
    pub(crate) fn is_starting(&self) -> bool {
        let published = self.published();
        published.condition.is_none() && published.status.failure.is_none()
    }

    pub(crate) fn was_removed(&self) -> bool {
        self.published().condition.as_ref().is_some_and(|condition| condition.was_removed)
    }

    pub(crate) fn was_removed_unheard(&self) -> bool {
        self.published().condition.as_ref().is_some_and(|it| it.was_removed_unheard)
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.published().condition.as_ref().is_some_and(|condition| condition.is_restoring)
    }

    pub(crate) fn has_lost_state(&self) -> bool {
        self.published().condition.as_ref().is_some_and(|condition| condition.has_lost_state)
    }

    /// The replica's problems, and whether the group stays available without it.
    pub(crate) fn health(&self) -> (Vec<Problem>, bool) {
        let saves_old_state = self.old_state_save.is_awaited();
        let published = self.published();
        if self.is_moved(&published.status) {
            return (Vec::new(), published.can_stop());
        }
        let mut problems = published.problems.problems().to_vec();
        if problems.iter().all(|it| it.kind != ProblemKind::MachineStuck) {
            problems.extend(self.stuck_query());
        }
        if saves_old_state && !problems.is_empty() {
            let why = "it waits until this node has saved its old state (`snapshot_reuse_state`)";
            problems.push(ProblemKind::Receiving.with(why));
        }
        (problems, published.can_stop())
    }

    /// When the group removed this replica, if a catalog has started it and it is still removed.
    pub(crate) fn moved_at(&self) -> Option<Instant> {
        *self.moved_at.lock()
    }

    /// Precedes [`GroupHandle::publish`].
    pub(crate) fn note_move(&self, status: &GroupStatus, now: impl FnOnce() -> Instant) {
        if self.is_moved(status) {
            self.moved_at.lock().get_or_insert_with(now);
        }
    }

    /// The catalog is about to delete such a replica, so its failure is no problem.
    fn is_moved(&self, status: &GroupStatus) -> bool {
        self.charter.is_some() && status.failure.as_ref().is_some_and(|it| it.code == Code::Removed)
    }

    /// The replica as the metrics report it. `None` if it has moved away: that must raise no alert.
    pub(crate) fn reported(&self) -> Option<GroupOverview<'_>> {
        let status = self.status();
        let metrics = &*self.metrics;
        (!self.is_moved(&status)).then(|| GroupOverview {
            status,
            members: self.members(),
            metrics,
        })
    }

    pub(crate) fn members(&self) -> Vec<Member> {
        let published = self.published();
        let mut members = published.members.clone();
        for (node_id, sent) in &published.sending {
            let mut of_node = members.iter_mut().filter(|member| member.node_id == *node_id);
            if let Some(member) = of_node.next_back() {
                member.sent_snapshot_bytes = sent.bytes;
                member.sent_snapshot_total_bytes = sent.total_bytes;
            }
        }
        members
    }

    /// Updates the status. If the replica has stopped, all further calls are refused, until a
    /// removed replica is added again. A failure of a replica that keeps running is only reported.
    pub(crate) fn publish(&self, status: GroupStatus) {
        let stopped = status.role == Role::Stopped;
        if stopped && let Some(error) = status.failure.as_ref() {
            self.put_out_of_service(error.clone());
        }
        let mut published = self.published();
        let was_leading = published.leader_term();
        let first_failure = published.status.failure.take();
        let had_failed = first_failure.is_some();
        let was_removed = first_failure.as_ref().is_some_and(|error| error.code == Code::Removed);
        published.status = status;
        if self.out_of_service.load(Ordering::Acquire) {
            if was_removed && !stopped {
                self.out_of_service.store(false, Ordering::Release);
                *self.moved_at.lock() = None;
            } else {
                published.status.failure = first_failure;
                published.status.role = Role::Stopped;
                published.status.leading_term = 0;
            }
        }
        // Any other change of the problems comes with a condition.
        if had_failed != published.status.failure.is_some()
            || was_leading != published.leader_term()
        {
            self.note_problems(&mut published);
        }
    }

    /// Stands in for `publish` when nothing else has changed.
    pub(crate) fn publish_indexes(&self, StatusIndexes { last, commit, applied }: StatusIndexes) {
        let status = &mut self.published().status;
        status.last_index = last;
        status.commit_index = commit;
        status.applied_index = applied;
    }

    /// Follows `publish` or `publish_indexes`, and ends the waits of queries.
    pub(crate) fn publish_change(&self, last_change: QueryPosition) {
        let mut published = self.published();
        let serves = published.status.leader.is_some() && published.status.failure.is_none();
        let ended = published.waiting_queries.update(serves.then_some(last_change));
        drop(published);
        drop(ended);
    }

    /// Whether `publish` would change nothing that is shown, apart from a new problem.
    pub(crate) fn shows(&self, status: GroupStatus) -> bool {
        let shown = &self.published().status;
        let GroupStatus { pending_proposals, pending_bytes, .. } = *shown;
        let status = GroupStatus { pending_proposals, pending_bytes, warning: None, ..status };
        self.out_of_service.load(Ordering::Acquire)
            || postcard::to_vec(shown) == postcard::to_vec(&status)
    }

    pub(crate) fn publish_condition(&self, condition: HealthCondition) {
        let mut published = self.published();
        published.condition = Some(condition);
        self.note_problems(&mut published);
    }

    /// Lasts until the next `publish_condition`.
    pub(crate) fn withdraw_can_stop(&self) {
        if let Some(condition) = &mut self.published().condition {
            condition.can_stop = false;
        }
    }

    pub(crate) fn publish_members(&self, members: Vec<Member>) {
        self.published().members = members;
    }

    /// Updates the progress of the members, at most once per tick.
    pub(crate) fn publish_progress(&self, tell: impl FnOnce(&mut [Member])) {
        tell(&mut self.published().members);
    }

    /// Updates how much of a snapshot was sent to a node; `None` when the transfer has ended.
    pub(crate) fn publish_sending(&self, to: NodeId, sent: Option<TransferredBytes>) {
        let mut published = self.published();
        published.sending.retain(|(node_id, _)| *node_id != to);
        published.sending.extend(sent.map(|sent| (to, sent)));
    }

    /// Updates how much of a snapshot has arrived; `None` when the transfer has ended.
    pub(crate) fn publish_receiving(&self, received: Option<TransferredBytes>) {
        let mut published = self.published();
        published.receiving = received;
        self.note_problems(&mut published);
    }

    /// Calls `done` once the state machine has been dropped, which may be immediately.
    pub(crate) fn when_ended(&self, done: DoneCallback) {
        let mut end = self.end.lock();
        if !end.gone {
            return end.waiting.push(done);
        }
        drop(end);
        done(Ok(()));
    }

    /// Records that the state machine has been dropped. Returns the waiting callbacks.
    pub(crate) fn set_ended(&self) -> Vec<DoneCallback> {
        let mut end = self.end.lock();
        end.gone = true;
        std::mem::take(&mut end.waiting)
    }

    fn note_problems(&self, published: &mut PublishedState) {
        let problems = published.find_problems();
        published
            .problems
            .update(problems, || self.system.as_ref().map_or(0, |it| it.unix_seconds()));
    }

    fn published(&self) -> MutexGuard<'_, PublishedState> {
        self.published.lock()
    }
}

/// Converts milliseconds to ticks, rounded up; at least 1.
pub(crate) fn ticks(milliseconds: u64, tick_ms: u64) -> u64 {
    milliseconds.div_ceil(tick_ms).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_out_of_service_shows_that_it_is_stopped_and_rejects_what_comes_then() {
        let group = GroupHandle::new(1, GroupOptions::default(), 100);
        group.check_in_service().expect("it has not failed");
        group.put_out_of_service(Error::unknown(Code::ApplyFailed, "no"));
        group.publish(GroupStatus::default());
        let status = group.status();
        assert_eq!(status.role, Role::Stopped);
        let failure = status.failure.expect("it has failed");
        assert_eq!(failure.outcome, Outcome::Unknown, "as for the calls that met it");
        let refused = group.check_in_service().expect_err("it is out of service");
        assert_eq!((refused.code, refused.outcome), (Code::ApplyFailed, Outcome::Rejected));
    }

    #[test]
    fn calls_beyond_the_limits_of_count_or_bytes_are_busy_until_others_complete() {
        let options =
            GroupOptions { pending_count_max: 2, pending_bytes_max: 10, ..GroupOptions::default() };
        let group = GroupHandle::new(1, options, 100);
        group.reserve(1, 6).expect("there is room");
        for (count, bytes) in [(1, 5), (2, 1)] {
            assert_eq!(group.reserve(count, bytes).expect_err("too much").code, Code::Busy);
        }
        for (count, bytes) in [(1, 11), (3, 3)] {
            assert_eq!(
                group.reserve(count, bytes).expect_err("it never fits").code,
                Code::TooLarge
            );
        }
        group.reserve(1, 4).expect("a refused call takes no room");
        group.pending.release(1, 6);
        group.reserve(1, 6).expect("a completed call gives its room back");
    }

    #[test]
    fn as_many_calls_may_wait_for_room_as_may_be_pending() {
        let options = GroupOptions { pending_count_max: 3000, ..GroupOptions::default() };
        let group = GroupHandle::new(1, options, 100);
        let reserved = std::iter::repeat_with(|| group.pending.reserve_waiter().is_ok()).take(4000);
        assert_eq!(reserved.filter(|is_reserved| *is_reserved).count(), 3000);
    }

    #[test]
    fn a_group_that_was_removed_serves_again_once_its_replica_is_back() {
        let group = GroupHandle::new(1, GroupOptions::default(), 100);
        let failure = Some(Error::rejected(Code::Removed, "removed"));
        group.publish(GroupStatus { role: Role::Stopped, failure, ..GroupStatus::default() });
        assert_eq!(group.check_in_service().expect_err("it was removed").code, Code::Removed);
        group.publish(GroupStatus { role: Role::Learner, ..GroupStatus::default() });
        group.check_in_service().expect("it is back");
        assert!(group.status().failure.is_none());
    }
}
