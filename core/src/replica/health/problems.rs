//! A replica's problems are derived from its parts whenever they are asked for, and state only what
//! it has observed. The status, the metrics, `health` and the errors of calls all come from here.

use super::diagnosis::Diagnosis;
use super::links;
use crate::log::LogAdmission;
use crate::replica::calls::overload;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::replica::data::memory::OversizedEntry;
use crate::replica::data::snapshot::FORMATION_INDEX;
use crate::replica::members::{ReplicaPhase, Roster, standby, succession, witness};
use crate::types::error::{Code, Error};
use crate::types::ids::NodeId;
use crate::types::problem::{Problem, ProblemKind, Severity};
use crate::types::report::{Impairment, LeaderReport, PauseLength};

/// Persistent problems of the replica itself, causes before their effects. The first one present is
/// the `warning` of its status, with this code unless its cause has one.
const WARNINGS: [(ProblemKind, Code); 17] = [
    (ProblemKind::FormationRefused, Code::InitialMembersConflict),
    (ProblemKind::NotJoined, Code::InitialMembersConflict),
    (ProblemKind::AwaitsRestore, Code::Forming),
    (ProblemKind::BackupUnavailable, Code::NotFound),
    (ProblemKind::LostState, Code::RestoreFailed),
    (ProblemKind::SecondGroup, Code::WrongIdentity),
    (ProblemKind::RestoreDelayed, Code::Io),
    (ProblemKind::LogUnreadable, Code::Timeout),
    (ProblemKind::LogFull, Code::NoSpace),
    (ProblemKind::DiskHangs, Code::Timeout),
    (ProblemKind::LogBehind, Code::Busy),
    (ProblemKind::MachineStuck, Code::Busy),
    (ProblemKind::StateDiffers, Code::Corrupted),
    (ProblemKind::SnapshotNotStored, Code::Io),
    (ProblemKind::SnapshotLost, Code::Corrupted),
    (ProblemKind::SnapshotsFail, Code::SaveFailed),
    (ProblemKind::ResultsDiffer, Code::Corrupted),
];

/// Transient states of a sound replica, and problems caused by other members.
const OTHERS: [ProblemKind; 19] = [
    ProblemKind::Stopping,
    ProblemKind::NotAdded,
    ProblemKind::Fetching,
    ProblemKind::Forming,
    ProblemKind::NoLeader,
    ProblemKind::Stalled,
    ProblemKind::Unheard,
    ProblemKind::Unlinked,
    ProblemKind::Restoring,
    ProblemKind::Opening,
    ProblemKind::Lags,
    ProblemKind::ClassDiffers,
    ProblemKind::TimerWaits,
    ProblemKind::Returning,
    ProblemKind::Joining,
    ProblemKind::ProposalsWait,
    ProblemKind::InactiveSecondGroup,
    ProblemKind::SnapshotRefused,
    ProblemKind::WitnessLogGrows,
];

/// A member that is up has stored an entry, and has said so, within this many election timeouts.
const RELEASE_ELECTIONS: u64 = 3;

/// While a replica has one of these, no proposal of its own completes soon.
const BLOCKING: [ProblemKind; 10] = [
    ProblemKind::GroupFailed,
    ProblemKind::LostState,
    ProblemKind::RestoreDelayed,
    ProblemKind::MachineStuck,
    ProblemKind::NoLeader,
    ProblemKind::Stalled,
    ProblemKind::Unheard,
    ProblemKind::Restoring,
    ProblemKind::Opening,
    ProblemKind::Lags,
];

// Each kind has a bit in the key.
const _: () = assert!(WARNINGS.len() + OTHERS.len() < u64::BITS as usize);

/// The kinds that a replica can have, in the order in which it reports them.
fn kinds() -> impl Iterator<Item = ProblemKind> {
    [ProblemKind::GroupFailed].into_iter().chain(WARNINGS.map(|(kind, _)| kind)).chain(OTHERS)
}

/// The health of a replica, and that of its group as far as the replica knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthCondition {
    /// Empty if the replica is healthy.
    pub problems: Vec<Problem>,
    pub can_stop: bool,
    pub failures_tolerated: u64,
    pub pending_change: String,
    /// The state machine waits for the state of another member, which is of use in any term.
    pub has_lost_state: bool,
    /// It would drop another snapshot, because a working state machine has one to restore.
    pub is_restoring: bool,
    /// It has learned of its removal, now or before a restart, and has served no read since.
    pub was_removed: bool,
    /// It was removed by a leader that did not hear it.
    pub was_removed_unheard: bool,
    /// See [`Diagnosis::can_progress`].
    pub can_progress: bool,
}

/// Changes when the [`HealthCondition`] does, ignoring the details of its problems. Computing it
/// does not allocate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConditionKey {
    /// One bit for each of [`kinds`].
    problems: u64,
    is_released: bool,
    was_removed: bool,
    can_progress: bool,
    connections_lost: u64,
    changes: usize,
}

impl ConditionKey {
    pub fn has_problems(self) -> bool {
        self.problems != 0
    }

    fn kinds(self) -> impl Iterator<Item = ProblemKind> {
        let present = kinds().enumerate().filter(move |(bit, _)| self.problems >> bit & 1 != 0);
        present.map(|(_, kind)| kind)
    }

    fn has(self, kind: ProblemKind) -> bool {
        self.has_problems() && self.kinds().any(|present| present == kind)
    }
}

impl<C> Diagnosis<'_, C> {
    /// `key` is the current one.
    pub fn condition(&self, key: ConditionKey) -> HealthCondition {
        HealthCondition {
            problems: key.kinds().map(|kind| self.describe(kind)).collect(),
            can_stop: self.can_stop(),
            failures_tolerated: self.quorum().map_or(0, |quorum| quorum.failures_tolerated()),
            pending_change: self.changes.describe(),
            has_lost_state: self.machine.loss().is_some(),
            is_restoring: self.machine.is_restoring() && !self.machine.has_failed(),
            was_removed: self.cx.meta.was_removed,
            was_removed_unheard: self.phase.is_removed() && self.health.was_removed_unheard,
            can_progress: key.can_progress,
        }
    }

    pub fn condition_key(&self) -> ConditionKey {
        let leader_report = self.roster().and_then(|roster| roster.leader_report());
        let present = kinds().enumerate().filter(|(_, kind)| self.has(*kind));
        let key = ConditionKey {
            problems: present.fold(0, |bits, (bit, _)| bits | 1 << bit),
            is_released: leader_report.is_some_and(|report| report.can_stop),
            was_removed: self.cx.meta.was_removed,
            can_progress: false,
            connections_lost: self.members.peers().connections_lost(),
            changes: self.changes.count(),
        };
        ConditionKey { can_progress: self.can_progress_with(|kind| key.has(kind)), ..key }
    }

    /// False if a new proposal is known to stay pending for long: the replica has a
    /// [blocking](BLOCKING) problem, is not a member yet, or is paused by a long snapshot.
    pub fn can_progress(&self) -> bool {
        self.can_progress_with(|kind| self.has(kind))
    }

    fn can_progress_with(&self, has: impl Fn(ProblemKind) -> bool) -> bool {
        let is_in_long_pause =
            self.is_paused() && self.snapshots.pause_length(self.cx) == PauseLength::Long;
        self.roster().is_some_and(|roster| roster.own_member().is_some())
            && !BLOCKING.into_iter().any(has)
            && !is_in_long_pause
    }

    /// The first lasting problem of this replica.
    pub(super) fn warning(&self) -> Option<Error> {
        self.first_warning(|kind| self.has(kind))
    }

    /// Like `warning`, given the current key.
    pub(super) fn warning_in(&self, key: ConditionKey) -> Option<Error> {
        self.first_warning(|kind| key.has(kind))
    }

    fn first_warning(&self, has: impl Fn(ProblemKind) -> bool) -> Option<Error> {
        let (kind, code) = WARNINGS.into_iter().find(|(kind, _)| has(*kind))?;
        let code = self.cause_of(kind).map_or(code, |cause| cause.code);
        Some(Error::of_problem(code, self.describe(kind)))
    }

    /// The first reason why this replica should not lead.
    pub fn impairment(&self) -> Option<Impairment> {
        // A new leader does not serve yet, but no member is ahead of it.
        let is_behind = |roster: Roster<'_>| {
            self.lags(&roster) && (!roster.leads() || roster.consensus.has_committed_in_term())
        };
        let impairments = [
            (self.machine.has_failed(), Impairment::MachineFailed),
            (self.machine.loss().is_some(), Impairment::LostState),
            (self.has(ProblemKind::RestoreDelayed), Impairment::RestoreDelayed),
            (!self.machine.is_open(), Impairment::Opening),
            (self.is_restoring(), Impairment::Restoring),
            (self.health.leader_transfer.is_stopping(), Impairment::Stopping),
            (self.has(ProblemKind::LogFull), Impairment::LogFull),
            (self.has(ProblemKind::DiskHangs), Impairment::DiskHangs),
            (self.has(ProblemKind::LogBehind), Impairment::LogBehind),
            (self.is_saving(), Impairment::Saving),
            (self.has(ProblemKind::MachineStuck), Impairment::MachineStuck),
            // The mild ones come last, so that they mask no other.
            (self.has(ProblemKind::StateDiffers), Impairment::StateDiffers),
            (self.has_state_only_in_memory(), Impairment::SnapshotLost),
            (self.is_log_unreadable(), Impairment::LogUnreadable),
            (self.has(ProblemKind::SnapshotsFail), Impairment::SnapshotsFail),
            (self.health.sample.does_audit_fail, Impairment::SnapshotsFail),
            (self.lacks_resources(), Impairment::Shortage),
            (self.has(ProblemKind::SnapshotNotStored), Impairment::SnapshotNotStored),
            (self.roster().is_some_and(is_behind), Impairment::Lags),
        ];
        impairments.into_iter().find_map(|(has, impairment)| has.then_some(impairment))
    }

    /// Why calls wait. The error has the first problem that delays them, and the messages of all.
    pub fn delay(&self, code: Code) -> Error {
        use ProblemKind::{Joining, ProposalsWait, Returning, SnapshotNotStored, StateDiffers};
        let delays = |kind: &ProblemKind| match kind {
            StateDiffers | ProblemKind::ClassDiffers | Returning | Joining | ProposalsWait => false,
            SnapshotNotStored | ProblemKind::LogUnreadable => true,
            _ => kind.severity() == Severity::Unready,
        };
        let causes = kinds().filter(|it| self.has(*it)).filter(delays);
        let mut causes = causes.map(|kind| self.describe(kind));
        let Some(first) = causes.next() else {
            let wait = self.roster().map(|roster| self.describe_wait(&roster));
            return Error::rejected(code, wait.unwrap_or_default());
        };
        let mut error = Error::of_problem(code, first);
        for cause in causes {
            error.message.extend(["; ", &cause.message]);
        }
        error
    }

    fn has(&self, kind: ProblemKind) -> bool {
        match (kind, self.phase) {
            (ProblemKind::GroupFailed, _) => self.is_out_of_service(),
            (_, ReplicaPhase::Running(consensus)) => {
                self.has_while_running(kind, &Roster::new(self.cx, consensus, self.members))
            }
            (ProblemKind::FormationRefused, ReplicaPhase::Forming(state)) => {
                state.refusal().is_some()
            }
            (ProblemKind::NotJoined, ReplicaPhase::Forming(state)) => state.is_left_out(),
            // A restore would be the wrong advice.
            (_, ReplicaPhase::Forming(state)) if state.is_left_out() => false,
            (_, ReplicaPhase::Forming(state)) => {
                kind == state.bootstrap().problem().unwrap_or(ProblemKind::Forming)
            }
            (_, ReplicaPhase::Fetching(bootstrap)) => bootstrap.problem() == Some(kind),
            (ProblemKind::NotAdded, ReplicaPhase::Waiting) => true,
            _ => false,
        }
    }

    #[inline]
    fn has_while_running(&self, kind: ProblemKind, roster: &Roster<'_>) -> bool {
        let machine = self.machine;
        let refuses = || self.log_refuses_since().is_some();
        let is_full = || self.cx.outbox.space().of_refused == LogAdmission::Full && refuses();
        let hangs = || self.disk_hangs_since().is_some();
        let is_stuck = || self.machine_stuck_since().is_some();
        match kind {
            ProblemKind::SecondGroup => self.health.conflicts.warning(self.cx.now()).is_some(),
            ProblemKind::InactiveSecondGroup => {
                self.health.conflicts.survivor(self.cx.now()).is_some()
            }
            ProblemKind::LogUnreadable => {
                roster.consensus.read_failures().oldest().is_some() || self.is_log_unreadable()
            }
            // Entries also wait when the disk is full, which needs a different remedy.
            ProblemKind::LogFull => is_full(),
            ProblemKind::DiskHangs => hangs() && !is_full(),
            ProblemKind::LogBehind => refuses() && !is_full() && !hangs(),
            // The failure explains the rest.
            _ if machine.has_failed() => false,
            ProblemKind::LostState => machine.loss().is_some(),
            ProblemKind::RestoreDelayed => machine.restore_delay().is_some(),
            ProblemKind::MachineStuck => {
                is_stuck() && machine.loss().is_none() && machine.restore_delay().is_none()
            }
            ProblemKind::StateDiffers => machine.comparisons().different_at(roster.own_id) > 0,
            ProblemKind::ResultsDiffer => machine.results().has_difference(),
            ProblemKind::ClassDiffers => self.class_difference().is_some(),
            ProblemKind::TimerWaits => self.cx.timer_refusal.is_some() && roster.leads(),
            ProblemKind::SnapshotNotStored => self.snapshots.refusal(machine.applied()).is_some(),
            ProblemKind::SnapshotsFail => self.snapshots.warning().is_some(),
            ProblemKind::SnapshotRefused => self.snapshots.full_recipients().next().is_some(),
            ProblemKind::SnapshotLost => self.snapshots.is_lost() && machine.has_state(),
            ProblemKind::Stopping => self.health.leader_transfer.is_stopping(),
            ProblemKind::NoLeader => !roster.hears_leader(),
            ProblemKind::Stalled if roster.leads() => self.is_stalled(roster),
            ProblemKind::Stalled => roster.leader_report().is_some_and(|report| report.is_stalled),
            ProblemKind::Unheard => roster.leader_report().is_some_and(|report| report.is_unheard),
            ProblemKind::Unlinked => links::are_missing(roster),
            ProblemKind::Restoring => machine.is_open() && self.is_restoring() && !is_stuck(),
            ProblemKind::Opening => !machine.is_open() && !is_stuck(),
            ProblemKind::Lags => {
                (machine.has_state() || self.cx.is_witness()) && self.lags(roster) && !is_stuck()
            }
            ProblemKind::WitnessLogGrows => self.snapshots.held_back_since().is_some_and(|since| {
                roster.clock.since(since) > roster.clock.elections(RELEASE_ELECTIONS)
                    && roster.hears_leader()
            }),
            ProblemKind::ProposalsWait => {
                self.calls.has_overdue_proposals()
                    && roster.hears_leader()
                    && !self.has(ProblemKind::Stalled)
            }
            ProblemKind::Joining => {
                self.cx.options.is_joiner
                    && self.is_joining(roster)
                    && !self.has(ProblemKind::Returning)
            }
            ProblemKind::Returning => {
                roster.own_member().is_some_and(|own| own.awaits_vote)
                    || member_to_succeed(roster, self.cx.node_id()).is_some()
            }
            _ => false,
        }
    }

    /// Whether the stop of an old server could now cost the majority. Where no vote moves by
    /// itself, a new node waits until it has once seen the group with all of its servers.
    pub(super) fn is_joining(&self, roster: &Roster<'_>) -> bool {
        let membership = roster.membership();
        let Some(own) = roster.own_member() else { return true };
        if standby::wants_vote(self.cx, membership) {
            return !own.is_standby;
        }
        let tolerable = (membership.voters().count() as u64).saturating_sub(1) / 2;
        let is_short =
            |report: &LeaderReport| report.failures_tolerated < tolerable || report.misses_node;
        !own.is_or_becomes_voter()
            && !self.cx.meta.has_joined
            && roster.leader_report().is_none_or(is_short)
    }

    /// Whether the snapshot from which it would start again is lost or unavailable.
    pub(super) fn lacks_snapshot(&self) -> bool {
        let needs_snapshot =
            !self.cx.has_on_disk_machine() && self.snapshots.last_index() > FORMATION_INDEX;
        self.snapshots.is_lost() || self.health.sample.does_audit_fail && needs_snapshot
    }

    pub(super) fn has_state_only_in_memory(&self) -> bool {
        self.lacks_snapshot() && self.machine.has_state() && !self.machine.has_failed()
    }

    fn is_restoring(&self) -> bool {
        self.machine.is_restoring() || self.snapshots.first().is_some()
    }

    /// The error behind a problem that the replica has, if there is one.
    fn cause_of(&self, kind: ProblemKind) -> Option<&Error> {
        let machine = self.machine;
        match (kind, self.phase) {
            (ProblemKind::FormationRefused, ReplicaPhase::Forming(state)) => state.refusal(),
            (ProblemKind::BackupUnavailable, phase) => phase.bootstrap()?.error(),
            (ProblemKind::LogUnreadable, ReplicaPhase::Running(consensus)) => {
                consensus.read_failures().oldest().map(|(error, _)| error)
            }
            (ProblemKind::LostState, _) => machine.loss(),
            (ProblemKind::RestoreDelayed, _) => machine.restore_delay(),
            (ProblemKind::SecondGroup, _) => self.health.conflicts.warning(self.cx.now()),
            (ProblemKind::InactiveSecondGroup, _) => self.health.conflicts.survivor(self.cx.now()),
            (ProblemKind::SnapshotNotStored, _) => self.snapshots.refusal(machine.applied()),
            (ProblemKind::SnapshotsFail, _) => self.snapshots.warning(),
            _ => None,
        }
    }

    /// Only for a problem that the replica has.
    fn describe(&self, kind: ProblemKind) -> Problem {
        if let (ProblemKind::GroupFailed, Some(failure)) = (kind, self.failure()) {
            return failure.to_problem(kind);
        }
        if let Some(bootstrap) = self.phase.bootstrap().filter(|it| it.problem() == Some(kind)) {
            return kind.with(bootstrap.describe(self.cx));
        }
        let cause = self.cause_of(kind).map(|cause| cause.message.clone());
        match (self.phase, self.roster()) {
            (_, Some(roster)) => self.describe_while_running(kind, cause, &roster),
            (ReplicaPhase::Forming(state), _) => {
                kind.with(cause.unwrap_or_else(|| state.describe(self.cx, self.members)))
            }
            (ReplicaPhase::Waiting, _) => kind.with(self.describe_waiting()),
            _ => kind.with(cause.unwrap_or_default()),
        }
    }

    fn describe_while_running(
        &self,
        kind: ProblemKind,
        cause: Option<String>,
        roster: &Roster<'_>,
    ) -> Problem {
        let leader = self.members.node_of(roster.consensus.leader());
        let detail = match kind {
            ProblemKind::NoLeader => return self.missing_leader(roster),
            ProblemKind::Stalled if !roster.leads() => {
                let detail = leader.map(|node_id| format!("node {node_id} reports that"));
                return kind.with(detail.unwrap_or_default()).of_node(leader);
            }
            ProblemKind::Unheard => {
                let cause = leader.and_then(|node_id| roster.peers().dial_failure(node_id));
                return kind.with(cause.unwrap_or_default()).of_node(leader);
            }
            ProblemKind::Unlinked => {
                return links::describe_missing(roster, &self.cx.options.node.advertised_address);
            }
            ProblemKind::SnapshotRefused => return self.describe_full_recipient(),
            ProblemKind::LogUnreadable if cause.is_none() => {
                let detail = if self.health.sample.does_read_hang {
                    "reads of the log hang or keep failing"
                } else {
                    "the log is read too slowly for the members that lag"
                };
                Some(String::from(detail))
            }
            ProblemKind::DiskHangs => self
                .disk_hangs_since()
                .map(|since| format!("a write has waited for {:.1} s", self.seconds_since(since))),
            ProblemKind::MachineStuck => self.describe_stuck_machine(),
            ProblemKind::StateDiffers => self.machine.comparisons().describe(roster.own_id),
            ProblemKind::ResultsDiffer => Some(self.machine.results().describe(self.members)),
            ProblemKind::ClassDiffers => self.class_difference().map(String::from),
            ProblemKind::TimerWaits => self.cx.timer_refusal.as_deref().map(String::from),
            ProblemKind::Stalled => Some(self.describe_stall(roster)),
            ProblemKind::Lags => Some(self.describe_lag(roster)),
            ProblemKind::ProposalsWait => Some(self.describe_wait(roster)),
            ProblemKind::Returning => self.describe_return(roster),
            ProblemKind::WitnessLogGrows => return self.describe_kept_log(roster),
            _ => cause,
        };
        kind.with(detail.unwrap_or_default())
    }

    fn describe_full_recipient(&self) -> Problem {
        let kind = ProblemKind::SnapshotRefused;
        let Some((member, error)) = self.snapshots.full_recipients().next() else {
            return kind.with("");
        };
        let node_id = self.members.node_of(member);
        let name = node_id.map_or(String::new(), |node_id| format!("node {node_id}: "));
        kind.with(format!("{name}{}", error.message)).of_node(node_id)
    }

    fn describe_kept_log(&self, roster: &Roster<'_>) -> Problem {
        let compacted = roster.consensus.log().compacted_index();
        let entries = roster.consensus.commit_index() - compacted;
        let mebibytes = self.snapshots.log_bytes_after(compacted).div_ceil(1 << 20);
        let mut served = witness::served_members(roster.membership());
        let away = served.find(|it| roster.peers().is_silent(it.identity()));
        let cause = away.map(|it| format!(", and node {} does not answer", it.node_id));
        let cause = cause.unwrap_or_default();
        let detail = format!("it has {entries} entries in up to {mebibytes} MiB{cause}");
        ProblemKind::WitnessLogGrows.with(detail).of_node(away.map(|it| it.node_id))
    }

    fn seconds_since(&self, then: Tick) -> f64 {
        self.cx.clock.seconds(self.cx.clock.since(then))
    }

    fn describe_waiting(&self) -> String {
        let meta = &self.cx.meta;
        let options = &self.cx.options;
        match (meta.is_tombstone(), meta.generation) {
            _ if meta.is_fenced() => {
                "the group was recovered on another node, and this replica keeps its data until it \
                 gets the state from there"
                    .to_string()
            }
            _ if options.charter.is_some() => String::new(),
            (true, 0) => "the group was forgotten here".to_string(),
            (true, generation) => {
                format!("a catalog has deleted its replica of generation {generation} here")
            }
            _ if options.group.initial_members.is_empty() => String::new(),
            _ => "`initial_members` does not name it".to_string(),
        }
    }

    fn describe_return(&self, roster: &Roster<'_>) -> Option<String> {
        let Some(other) = member_to_succeed(roster, self.cx.node_id()) else {
            return Some("it was a voter before the group was recovered".to_string());
        };
        let what = if other.raft_id() < roster.own_id {
            "this node was emptied, and its earlier member is"
        } else {
            "this node runs with an earlier data directory, and its vote is with"
        };
        Some(format!("{what} the incarnation {}", other.incarnation()))
    }

    fn describe_stuck_machine(&self) -> Option<String> {
        let seconds = self.seconds_since(self.machine_stuck_since()?);
        if let Some(OversizedEntry::Wanted { bytes }) = self.machine.oversized_entry() {
            return Some(format!(
                "it has applied nothing for {seconds:.1} s, because those of other groups hold the \
                 memory that its next entry of {bytes} bytes needs"
            ));
        }
        let what = if !self.machine.is_open() {
            "has been opening"
        } else if self.calls.evaluator().hangs(self.cx) {
            "has been in `evaluate`, beyond `evaluate_timeout_ms`,"
        } else if self.is_restoring() {
            "has had a snapshot to restore"
        } else if self.is_saving() {
            "has been saving a snapshot"
        } else if self.snapshots.preparation().is_running() {
            "has been in `prepare_snapshot`, for a member that needs its state,"
        } else {
            "has applied nothing"
        };
        Some(format!("it {what} for {seconds:.1} s"))
    }

    /// What calls are waiting for, if the delay does not count as a problem yet.
    fn describe_wait(&self, roster: &Roster<'_>) -> String {
        match roster.leader() {
            _ if self.machine.applied() < roster.known_commit_index() => self.describe_lag(roster),
            _ if self.changes.is_paused() => {
                "this replica is about to be removed from the group".to_string()
            }
            _ if roster.consensus.transferee().is_some() => {
                "leadership is being transferred".to_string()
            }
            Some(leader) if !roster.leads() => {
                format!("node {} leads the group, and has not answered yet", leader.node_id)
            }
            _ => self.describe_stall(roster),
        }
    }

    fn describe_lag(&self, roster: &Roster<'_>) -> String {
        let applied = self.machine.applied();
        let committed = roster.known_commit_index();
        match roster.own_member() {
            None if self.cx.is_witness() => {
                "this witness has no log yet. It gets one only at feature level 2, not in a \
                 catalog, and, if it has a vote, when all full members are up to date"
                    .to_string()
            }
            _ if self.cx.is_witness() && applied < committed => format!(
                "this witness has the log up to index {applied} of {committed}, and can skip \
                 entries only when all full members have them, learners too"
            ),
            _ if applied < committed => {
                format!("this node has applied the log up to index {applied} of {committed}")
            }
            None => "this node was added, and waits for the state of the group".to_string(),
            Some(_) => "the leader has committed nothing in its term yet".to_string(),
        }
    }

    /// Names the last leader, and the voters that cannot be dialed. Silence alone proves nothing:
    /// a voter that hears a leader ignores requests for its vote.
    pub fn missing_leader(&self, roster: &Roster<'_>) -> Problem {
        let last_leader = self.health.announced.leader.filter(|id| *id != self.cx.node_id());
        let observe = |MemberRecord { node_id, address, .. }: &MemberRecord| {
            let what = match roster.peers().dial_failure(*node_id) {
                Some(why) => format!("cannot be reached ({why})"),
                None if Some(*node_id) == last_leader => "has stopped sending heartbeats".into(),
                None => return None,
            };
            Some(format!("node {node_id} at {address} {what}"))
        };
        let mut causes: Vec<String> = roster.membership().voters().filter_map(observe).collect();
        causes.dedup();
        causes.extend(self.describe_move(roster));
        causes.extend(succession::describe_wait(self.cx, self.members));
        ProblemKind::NoLeader.with(causes.join("; ")).of_node(last_leader)
    }

    /// Why the other members may not find this node: it is not at its listed address.
    fn describe_move(&self, roster: &Roster<'_>) -> Option<String> {
        let listed = &roster.own_member()?.address;
        let actual = &self.cx.options.node.advertised_address;
        let is_alone =
            roster.membership().raft_ids().all(|id| id == roster.own_id || !roster.answers(id));
        (is_alone && listed != actual && !actual.is_empty())
            .then(|| format!("this node is listed at {listed}, but advertises {actual}"))
    }

    /// Why this leader commits nothing.
    fn describe_stall(&self, roster: &Roster<'_>) -> String {
        let Some(quorum) = self.quorum() else { return String::new() };
        let consensus = roster.consensus;
        let next = roster.consensus.commit_index() + 1;
        let cause = |member: &MemberRecord| {
            let raft_id = member.raft_id();
            let node_id = member.node_id;
            let lacks_next =
                next <= consensus.last_index() && consensus.matched(raft_id) < Some(next);
            if !lacks_next && quorum.stores_entries(raft_id) {
                return None;
            }
            let problem = self.problem_of(raft_id);
            let problem = problem.or(lacks_next.then(|| format!("has not stored entry {next}")))?;
            let is_served = self.snapshots.recipients().any(|recipient| recipient == raft_id);
            let waits = if is_served && roster.answers(raft_id) {
                ", and waits for a snapshot from this node"
            } else {
                ""
            };
            Some(format!("node {node_id} {problem}{waits}"))
        };
        let members = roster.membership().members.iter();
        let voters = members.filter(|member| votes(member) || member.outgoing);
        let mut causes: Vec<String> = voters.filter_map(cause).collect();
        causes.extend(overload(self.cx, self.machine).map(|overload| overload.message));
        if causes.is_empty() {
            "this node leads the group, and a majority has not answered yet".to_string()
        } else {
            format!("this node leads the group, but {}", causes.join("; "))
        }
    }
}

fn votes(member: &MemberRecord) -> bool {
    member.role() == ConfiguredRole::Voter
}

/// Another member of this node, whose place this replica has yet to take: the one that the node was
/// before it was emptied, or a later one that has its vote.
fn member_to_succeed<'a>(roster: &Roster<'a>, node_id: NodeId) -> Option<&'a MemberRecord> {
    let lacks_vote = !roster.own_member().is_some_and(votes);
    let is_in_place =
        |other: &&MemberRecord| other.raft_id() < roster.own_id || votes(other) && lacks_vote;
    roster.membership().of_node(node_id).find(is_in_place)
}
