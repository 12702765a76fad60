//! What is wrong with a replica. The status, the metrics, `health` in every language and the errors
//! of calls that time out all come from here.

use super::diagnosis::Diagnosis;
use super::links;
use crate::log::Admission;
use crate::replica::calls::{overload, WAIT_SAMPLES};
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::{ConfiguredRole, Member};
use crate::replica::data::memory::OversizedEntry;
use crate::replica::data::snapshot::FORMATION_INDEX;
use crate::replica::members::{Phase, Roster};
use crate::types::error::{Code, Error};
use crate::types::ids::NodeId;
use crate::types::report::{Impairment, PauseLength};

/// One thing that keeps a replica from serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Problem {
    OutOfService,
    Refused,
    BackupUnavailable,
    LostState,
    SecondGroup,
    RestoreDelayed,
    LogUnreadable,
    LogFull,
    DiskHangs,
    LogBehind,
    MachineStuck,
    StateDiffers,
    SnapshotNotStored,
    SnapshotLost,
    SnapshotsFail,
    Unadopted,
    Stopping,
    NotAdded,
    Fetching,
    Forming,
    NoLeader,
    Stalled,
    Unheard,
    Unlinked,
    Restoring,
    Opening,
    Lags,
    Returning,
    ProposalsWait,
}

/// Persistent problems of the replica itself, causes before their effects. The first one present is
/// the `warning` of its status.
const WARNINGS: [Problem; 15] = [
    Problem::Refused,
    Problem::BackupUnavailable,
    Problem::LostState,
    Problem::SecondGroup,
    Problem::RestoreDelayed,
    Problem::LogUnreadable,
    Problem::LogFull,
    Problem::DiskHangs,
    Problem::LogBehind,
    Problem::MachineStuck,
    Problem::StateDiffers,
    Problem::SnapshotNotStored,
    Problem::SnapshotLost,
    Problem::SnapshotsFail,
    Problem::Unadopted,
];

/// Transient states of a healthy replica, and problems caused by other members.
const NOT_READY: [Problem; 13] = [
    Problem::Stopping,
    Problem::NotAdded,
    Problem::Fetching,
    Problem::Forming,
    Problem::NoLeader,
    Problem::Stalled,
    Problem::Unheard,
    Problem::Unlinked,
    Problem::Restoring,
    Problem::Opening,
    Problem::Lags,
    Problem::Returning,
    Problem::ProposalsWait,
];

/// While a replica has one of these, no proposal of its own completes soon.
const BLOCKING: [Problem; 11] = [
    Problem::OutOfService,
    Problem::Unadopted,
    Problem::LostState,
    Problem::RestoreDelayed,
    Problem::MachineStuck,
    Problem::NoLeader,
    Problem::Stalled,
    Problem::Unheard,
    Problem::Restoring,
    Problem::Opening,
    Problem::Lags,
];

impl Problem {
    fn all() -> impl Iterator<Item = Problem> {
        [Problem::OutOfService].into_iter().chain(WARNINGS).chain(NOT_READY)
    }
}

/// The health of a replica, and that of its group as far as the replica knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// Human-readable descriptions; empty if the replica is healthy.
    pub problems: Vec<String>,
    pub can_stop: bool,
    pub failures_tolerated: u64,
    pub pending_change: String,
    /// The state machine waits for the state of another member, which is of use in any term.
    pub has_lost_state: bool,
    /// It would drop another snapshot, because a working state machine has one to restore.
    pub is_restoring: bool,
    /// It has learned of its removal, now or before a restart, and has served no read since.
    pub was_removed: bool,
    /// It leads, or has heard its leader within an election timeout.
    pub hears_leader: bool,
    /// See [`Diagnosis::can_progress`].
    pub can_progress: bool,
}

/// Changes when the [`Condition`] does, ignoring the numbers in its descriptions. Computing it does
/// not allocate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConditionKey {
    /// One bit for each problem.
    problems: u32,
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

    fn has(self, problem: Problem) -> bool {
        self.problems >> problem as u32 & 1 != 0
    }
}

impl<C> Diagnosis<'_, C> {
    /// `key` is the current one.
    pub fn condition(&self, key: ConditionKey) -> Condition {
        let problems = Problem::all().filter(|problem| key.has(*problem));
        Condition {
            problems: problems.map(|problem| self.describe(problem).message).collect(),
            can_stop: self.can_stop(),
            failures_tolerated: self.quorum().map_or(0, |quorum| quorum.failures_tolerated()),
            pending_change: self
                .reports()
                .map(|all| self.changes.describe(&all))
                .unwrap_or_default(),
            has_lost_state: self.machine.loss().is_some(),
            is_restoring: self.machine.is_restoring() && !self.machine.has_failed(),
            hears_leader: self.roster().is_some_and(|roster| roster.hears_leader()),
            was_removed: self.cx.meta.was_removed,
            can_progress: key.can_progress,
        }
    }

    pub fn condition_key(&self) -> ConditionKey {
        let leader_report = self.roster().and_then(|roster| roster.leader_report());
        let key = ConditionKey {
            problems: self.problems().fold(0, |bits, problem| bits | 1 << problem as u32),
            is_released: leader_report.is_some_and(|report| report.can_stop),
            was_removed: self.cx.meta.was_removed,
            can_progress: false,
            connections_lost: self.members.peers().connections_lost(),
            changes: self.changes.count(),
        };
        ConditionKey { can_progress: self.can_progress_with(|problem| key.has(problem)), ..key }
    }

    /// False if a new proposal is known to stay pending for long: the replica has a
    /// [blocking](BLOCKING) problem, is not a member yet, or is paused by a long snapshot.
    pub fn can_progress(&self) -> bool {
        self.can_progress_with(|problem| self.has(problem))
    }

    fn can_progress_with(&self, has: impl Fn(Problem) -> bool) -> bool {
        let is_in_long_pause =
            self.is_paused() && self.snapshots.pause_length(self.cx) == PauseLength::Long;
        self.roster().is_some_and(|roster| roster.own_member().is_some())
            && !BLOCKING.into_iter().any(has)
            && !is_in_long_pause
    }

    /// The first lasting problem of this replica.
    pub(super) fn warning(&self) -> Option<Error> {
        WARNINGS.into_iter().find(|problem| self.has(*problem)).map(|found| self.describe(found))
    }

    /// Like `warning`, given the current key.
    pub(super) fn warning_in(&self, key: ConditionKey) -> Option<Error> {
        WARNINGS.into_iter().find(|problem| key.has(*problem)).map(|found| self.describe(found))
    }

    /// The first reason why this replica should not lead.
    pub fn impairment(&self) -> Option<Impairment> {
        // A new leader does not serve yet, but no member is ahead of it.
        let is_behind = |roster: Roster<'_>| {
            self.lags(&roster) && (!roster.leads() || roster.consensus.has_committed_in_term())
        };
        let ailments = [
            (self.machine.has_failed(), Impairment::MachineFailed),
            (self.machine.loss().is_some(), Impairment::LostState),
            (self.has(Problem::RestoreDelayed), Impairment::RestoreDelayed),
            (!self.machine.is_open(), Impairment::Opening),
            (self.is_restoring(), Impairment::Restoring),
            (self.health.handover.is_stopping(), Impairment::Stopping),
            (self.has(Problem::LogFull), Impairment::LogFull),
            (self.has(Problem::DiskHangs), Impairment::DiskHangs),
            (self.has(Problem::LogBehind), Impairment::LogBehind),
            (self.is_saving(), Impairment::Saving),
            (self.has(Problem::MachineStuck), Impairment::MachineStuck),
            // The mild ones come last, so that they mask no other.
            (self.has(Problem::StateDiffers), Impairment::StateDiffers),
            (self.has_state_only_in_memory(), Impairment::SnapshotLost),
            (self.is_log_unreadable(), Impairment::LogUnreadable),
            (self.has(Problem::SnapshotsFail), Impairment::SnapshotsFail),
            (self.health.symptoms.does_audit_fail, Impairment::SnapshotsFail),
            (self.lacks_resources(), Impairment::Shortage),
            (self.has(Problem::SnapshotNotStored), Impairment::SnapshotNotStored),
            (self.roster().is_some_and(is_behind), Impairment::Lags),
        ];
        ailments.into_iter().find_map(|(has, impairment)| has.then_some(impairment))
    }

    /// A human-readable description of what calls are waiting for.
    pub fn describe_delay(&self) -> String {
        use Problem::{
            ProposalsWait, Returning, SnapshotLost, SnapshotsFail, StateDiffers, Unlinked,
        };
        let harmless =
            [StateDiffers, SnapshotsFail, SnapshotLost, Unlinked, Returning, ProposalsWait];
        let mut causes: Vec<Problem> =
            self.problems().filter(|it| !harmless.contains(it)).collect();
        // The advice to adopt does not help while something else blocks the adoption's own read.
        if causes.iter().filter(|cause| BLOCKING.contains(cause)).count() > 1 {
            causes.retain(|problem| *problem != Problem::Unadopted);
        }
        let causes: Vec<String> = causes.into_iter().map(|it| self.describe(it).message).collect();
        match self.roster().filter(|_| causes.is_empty()) {
            Some(roster) => self.describe_wait(&roster),
            None => causes.join("; "),
        }
    }

    fn problems(&self) -> impl Iterator<Item = Problem> + '_ {
        Problem::all().filter(|problem| self.has(*problem))
    }

    fn has(&self, problem: Problem) -> bool {
        match (problem, self.phase) {
            (Problem::OutOfService, _) => self.is_out_of_service(),
            (_, Phase::Running(consensus)) => {
                self.has_while_running(problem, &Roster::new(self.cx, consensus, self.members))
            }
            (Problem::Refused, Phase::Forming(forming)) => forming.refusal().is_some(),
            (Problem::NotAdded, Phase::Waiting)
            | (Problem::BackupUnavailable, Phase::Fetching(Some(_)))
            | (Problem::Fetching, Phase::Fetching(None))
            | (Problem::Forming, Phase::Forming(_)) => true,
            _ => false,
        }
    }

    #[inline]
    fn has_while_running(&self, problem: Problem, roster: &Roster<'_>) -> bool {
        let machine = self.machine;
        let refuses = || self.log_refuses_since().is_some();
        let is_full = || self.cx.outbox.space().of_refused == Admission::Full && refuses();
        let hangs = || self.disk_hangs_since().is_some();
        let is_stuck = || self.machine_stuck_since().is_some();
        match problem {
            Problem::SecondGroup => self.health.rivals.warning(self.cx.now()).is_some(),
            Problem::LogUnreadable => {
                roster.consensus.read_failures().oldest().is_some() || self.is_log_unreadable()
            }
            // Entries also wait when the disk is full, which needs a different remedy.
            Problem::LogFull => is_full(),
            Problem::DiskHangs => hangs() && !is_full(),
            Problem::LogBehind => refuses() && !is_full() && !hangs(),
            // The failure explains the rest.
            _ if machine.has_failed() => false,
            Problem::LostState => machine.loss().is_some(),
            Problem::RestoreDelayed => machine.restore_delay().is_some(),
            Problem::MachineStuck => {
                is_stuck() && machine.loss().is_none() && machine.restore_delay().is_none()
            }
            Problem::StateDiffers => machine.comparisons().different_at(roster.own_id) > 0,
            Problem::SnapshotNotStored => self.snapshots.refusal(machine.applied()).is_some(),
            Problem::SnapshotsFail => self.snapshots.warning().is_some(),
            Problem::SnapshotLost => self.snapshots.loss().is_some() && machine.has_state(),
            Problem::Unadopted => !self.cx.is_current(),
            Problem::Stopping => self.health.handover.is_stopping(),
            Problem::NoLeader => {
                !roster.hears_leader() && self.cx.may_take_part_in(self.cx.meta.formation)
            }
            Problem::Stalled if roster.leads() => self.is_stalled(roster),
            Problem::Stalled => roster.leader_report().is_some_and(|report| report.is_stalled),
            Problem::Unheard => roster.leader_report().is_some_and(|report| report.is_unheard),
            Problem::Unlinked => links::are_missing(roster),
            Problem::Restoring => machine.is_open() && self.is_restoring() && !is_stuck(),
            Problem::Opening => !machine.is_open() && !is_stuck(),
            Problem::Lags => machine.has_state() && self.lags(roster) && !is_stuck(),
            Problem::ProposalsWait => {
                self.calls.has_overdue_proposals()
                    && roster.hears_leader()
                    && !self.has(Problem::Stalled)
                    && !self.has(Problem::Unadopted)
            }
            Problem::Returning => member_to_succeed(roster, self.cx.node_id()).is_some(),
            Problem::OutOfService
            | Problem::Refused
            | Problem::BackupUnavailable
            | Problem::NotAdded
            | Problem::Fetching
            | Problem::Forming => false,
        }
    }

    /// Whether the snapshot from which it would start again is lost or unavailable.
    pub(super) fn lacks_snapshot(&self) -> bool {
        let needs_snapshot =
            !self.cx.has_on_disk_machine() && self.snapshots.last_index() > FORMATION_INDEX;
        self.snapshots.loss().is_some() || self.health.symptoms.does_audit_fail && needs_snapshot
    }

    pub(super) fn has_state_only_in_memory(&self) -> bool {
        self.lacks_snapshot() && self.machine.has_state() && !self.machine.has_failed()
    }

    fn is_restoring(&self) -> bool {
        self.machine.is_restoring() || self.snapshots.first().is_some()
    }

    /// Only for a problem that the replica has.
    fn describe(&self, problem: Problem) -> Error {
        let forming = |message: String| Some(Error::rejected(Code::Forming, message));
        let described = match (problem, self.phase) {
            (Problem::OutOfService, _) => self.check_in_service().err(),
            (Problem::Refused, Phase::Forming(state)) => state.refusal().cloned(),
            (_, Phase::Forming(state)) => forming(state.describe(self.cx, self.members)),
            (_, Phase::Waiting) => forming(self.describe_waiting()),
            (_, Phase::Fetching(Some(error))) => Some(error.clone()),
            (_, Phase::Fetching(None)) => {
                forming("this node is copying the backup that `restore_from` names".to_string())
            }
            _ => self.roster().and_then(|roster| self.describe_while_running(problem, &roster)),
        };
        described.unwrap_or_else(|| {
            Error::rejected(
                Code::Internal,
                format!("a problem of the kind {problem:?}, whose cause is not known"),
            )
        })
    }

    fn describe_while_running(&self, problem: Problem, roster: &Roster<'_>) -> Option<Error> {
        let said = |code, message: &str| Some(Error::rejected(code, message));
        let (cx, machine) = (self.cx, self.machine);
        match problem {
            Problem::LostState => {
                let loss = machine.loss()?;
                let refuser = machine.state_refuser().and_then(|id| self.members.node_of(id));
                // A member also declines after a transfer that has failed on this side.
                let refuser = refuser.filter(|_| !self.has(Problem::SnapshotNotStored));
                let refusal = refuser.map_or(String::new(), |node_id| {
                    format!("; node {node_id} was asked, and has not delivered its state")
                });
                said(loss.code, &format!("{}{refusal}", loss.message))
            }
            Problem::SecondGroup => self.health.rivals.warning(cx.now()).cloned(),
            Problem::RestoreDelayed => machine.restore_delay().cloned(),
            Problem::LogUnreadable => match roster.consensus.read_failures().oldest() {
                Some((error, _)) => Some(error.clone()),
                None if self.health.symptoms.does_read_hang => {
                    said(Code::Timeout, "reads of the log hang or keep failing")
                }
                None => said(Code::Timeout, "the log is read too slowly for the members that lag"),
            },
            Problem::LogFull | Problem::LogBehind => cx.outbox.space().of_refused.cause(),
            Problem::DiskHangs => {
                let seconds = self.seconds_since(self.disk_hangs_since()?);
                let message = format!("the disk of this node has not answered for {seconds:.1} s");
                said(Code::Timeout, &message)
            }
            Problem::MachineStuck => said(Code::Busy, &self.describe_stuck_machine()?),
            Problem::StateDiffers => machine.comparisons().warning(roster.own_id),
            Problem::SnapshotNotStored => self.snapshots.refusal(machine.applied()).cloned(),
            Problem::SnapshotsFail => self.snapshots.warning().cloned(),
            Problem::SnapshotLost => said(Code::Corrupted, self.snapshots.loss()?),
            Problem::Unadopted => said(Code::Forming, &self.describe_unadopted()),
            Problem::Stopping => said(Code::Stopped, "the group is stopping on this node"),
            Problem::NoLeader => said(Code::NoLeader, &self.describe_missing_leader(roster)),
            Problem::Stalled => said(Code::Busy, &self.describe_stall(roster)),
            Problem::Unheard => {
                let cause =
                    roster.leader().map(|to| roster.peers().describe_dial_failure(to.node_id));
                let message = "the messages of this node do not reach the leader";
                said(Code::Unreachable, &format!("{message}{}", cause.unwrap_or_default()))
            }
            Problem::Unlinked => {
                let address = &cx.options.node.advertised_address;
                said(Code::Unreachable, &links::describe_missing(roster, address))
            }
            Problem::Restoring => {
                said(Code::Busy, "the state machine of this node is being restored from a snapshot")
            }
            Problem::Opening => said(Code::Busy, "the state machine of this node is still opening"),
            Problem::Lags => said(Code::Busy, &self.describe_lag(roster)),
            Problem::ProposalsWait => {
                let seconds = cx.clock.seconds(cx.clock.elections(WAIT_SAMPLES as u64));
                let cause = self.describe_wait(roster);
                let message =
                    format!("proposals have waited for more than {seconds:.1} s: {cause}");
                said(Code::Busy, &message)
            }
            Problem::Returning => said(Code::MembershipBusy, &self.describe_return(roster)?),
            _ => None,
        }
    }

    fn seconds_since(&self, then: Tick) -> f64 {
        self.cx.clock.seconds(self.cx.clock.since(then))
    }

    fn describe_unadopted(&self) -> String {
        format!(
            "it was recovered, and does not serve until the catalog has adopted it: if the old \
             majority is lost for good, run `raftctl adopt {}` on this node, which deletes all \
             replicas that have not followed the recovery. If the group serves elsewhere, see \"A \
             group of the catalog has lost its majority\" in docs/operations.md",
            self.cx.group_id()
        )
    }

    fn describe_waiting(&self) -> String {
        let why = if self.cx.options.charter.is_some() {
            ". If this lasts, `raftctl groups --unsettled` shows the obstacle that the leader has \
             reported. If there is none, run `raftctl health` on all nodes. If one holds a replica \
             that the catalog has not given it, the catalog has lost a move: `raftctl set-members` \
             repairs that. If the leader's node cannot use the catalog, `raftctl drain` it. If no \
             member has a leader, see \"A group of the catalog has lost its majority\" in \
             docs/operations.md, or the section after it if no node has a replica"
        } else if self.cx.meta.is_tombstone() && self.cx.meta.generation != 0 {
            &format!(
                ": a catalog has created the group, and its replica here was deleted. If the catalog \
                 has lost the group and the program runs it instead, use `raftctl add`, unless \
                 `raftctl inspect` on a member shows a generation below {}, which cannot run here. \
                 Otherwise use the catalog, or another id",
                self.cx.meta.generation
            )
        } else if self.cx.meta.is_tombstone() {
            ": the group was forgotten here (`raftctl forget-group`), so `initial_members` and \
             `restore_from` are ignored. If no member has the group any more, only new data \
             directories can restore it: back up the other groups first"
        } else if self.cx.options.group.initial_members.is_empty() {
            ""
        } else {
            ": `initial_members` does not name it. If it was a member before it was emptied, run \
             `raftctl replace` on another node, or `raftctl set-address` if it has moved too"
        };
        let is_manual = self.cx.meta.is_tombstone() && self.cx.options.group.refuse_emptied_nodes;
        let how = match is_manual {
            true => {
                ". If it is still listed as a voter, it must take its own place: `raftctl replace`"
            }
            false => "",
        };
        format!("this node waits to be added to the group by its leader{why}{how}")
    }

    fn describe_return(&self, roster: &Roster<'_>) -> Option<String> {
        const EMPTIED: &str =
            "this node was emptied, and has not taken the place of its earlier member yet";
        // A snapshot that it has restored may be older than its own addition.
        let Some(own) = roster.own_member() else { return Some(EMPTIED.to_string()) };
        let Member { node_id, address, .. } = own;
        let other = member_to_succeed(roster, *node_id)?;
        let remove = format!("`raftctl remove {node_id} --incarnation {}`", other.incarnation());
        let (cause, advice) = match other.raft_id() < own.raft_id() {
            true => (
                EMPTIED,
                match votes(other) && !votes(own) {
                    true => format!("`raftctl replace {node_id} {node_id} {address}`"),
                    false => remove,
                },
            ),
            false => (
                "this node runs with an earlier data directory, and a later one has its vote",
                format!("{remove} if the later one is gone, and then `raftctl promote {node_id}`"),
            ),
        };
        Some(match self.cx.options.group.refuse_emptied_nodes {
            true => format!("{cause}: run {advice}"),
            false => cause.to_string(),
        })
    }

    fn describe_stuck_machine(&self) -> Option<String> {
        let seconds = self.seconds_since(self.machine_stuck_since()?);
        if let Some(OversizedEntry::Wanted { bytes }) = self.machine.oversized_entry() {
            return Some(format!(
                "the state machine of this node has applied nothing for {seconds:.1} s, because \
                 those of other groups hold the memory that its next entry of {bytes} bytes needs: \
                 look for groups whose `apply` is slow or blocked, or raise `memory_bytes_max`"
            ));
        }
        let what = match () {
            () if !self.machine.is_open() => "has been opening",
            () if self.is_restoring() => "has had a snapshot to restore",
            () if self.is_saving() => "has been saving a snapshot",
            () if self.snapshots.preparation().is_running() => {
                "has been in `prepare_snapshot`, for a member that needs its state,"
            }
            () => "has applied nothing",
        };
        Some(format!("the state machine of this node {what} for {seconds:.1} s"))
    }

    /// What calls are waiting for, if the delay does not count as a problem yet.
    fn describe_wait(&self, roster: &Roster<'_>) -> String {
        match roster.leader() {
            _ if self.machine.applied() < roster.known_commit_index() => self.describe_lag(roster),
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
        let (applied, committed) = (self.machine.applied(), roster.known_commit_index());
        match roster.own_member() {
            _ if applied < committed => format!(
                "this node is behind: it has applied the log up to index {applied} of {committed}"
            ),
            None => "this node was added, and waits for the state of the group".to_string(),
            Some(_) => "the leader has committed nothing in its term yet".to_string(),
        }
    }

    pub fn describe_missing_leader(&self, roster: &Roster<'_>) -> String {
        // Only a replica that asks for votes expects to hear from every voter.
        let is_asking = roster.consensus.is_campaigning();
        let is_missed = |member: &&Member| {
            let (peers, raft_id) = (roster.peers(), member.raft_id());
            let has_led = Some(member.node_id) == self.health.announced.leader;
            let has_stepped_down = is_asking && roster.was_heard_after_leader(raft_id);
            let is_expected = is_asking && roster.is_missed(raft_id)
                || has_led && !has_stepped_down
                || peers.dial_failure(member.node_id).is_some();
            member.role() != ConfiguredRole::Learner && !roster.answers(raft_id) && is_expected
        };
        let missed = roster.membership().members.iter().filter(is_missed);
        // A leader that has stepped down sends nothing to a replica that does not ask.
        let describe = |member: &Member| {
            let (node_id, peers) = (member.node_id, roster.peers());
            let is_reachable = peers.dial_failure(node_id).is_none();
            let is_up = is_reachable && peers.is_connected(member.raft_id());
            match is_up && !is_asking {
                true => format!(
                    "node {node_id} at {} is connected, but sends no heartbeats",
                    member.address
                ),
                false
                    if is_reachable
                        && (is_up || peers.get(member.raft_id()).is_none())
                        && Some(node_id) != self.health.announced.leader =>
                {
                    format!(
                        "{}, and `raftctl health` on that node tells whether it has a leader",
                        roster.describe_silence(member)
                    )
                }
                false => roster.describe_silence(member),
            }
        };
        let mut causes: Vec<String> = missed.map(describe).collect();
        causes.extend(self.describe_move(roster));
        if self.cx.meta.is_contested {
            causes.push("the group has run twice, and the other formation may still serve".into());
        }
        match causes.is_empty() {
            true => "the group has no leader that this node knows".to_string(),
            false => format!("the group has no leader that this node knows: {}", causes.join("; ")),
        }
    }

    /// Why the other members may not find this node: it is not at its listed address.
    fn describe_move(&self, roster: &Roster<'_>) -> Option<String> {
        let (listed, actual) =
            (&roster.own_member()?.address, &self.cx.options.node.advertised_address);
        let is_alone =
            roster.membership().raft_ids().all(|id| id == roster.own_id || !roster.answers(id));
        let advice = match self.cx.options.charter {
            Some(_) => "run `raftctl set-address` for each of them in the catalog's own group",
            None => "give it their present addresses in `initial_members`",
        };
        (is_alone && listed != actual && !actual.is_empty()).then(|| {
            format!(
                "this node is listed at {listed}, but advertises {actual}: if it has moved, and \
                 the others have too, {advice}"
            )
        })
    }

    /// Why nothing is committed.
    fn describe_stall(&self, roster: &Roster<'_>) -> String {
        let consensus = roster.consensus;
        let Some(quorum) = self.quorum().filter(|_| roster.leads()) else {
            let node = self.members.node_of(consensus.leader()).unwrap_or(0);
            return format!(
                "node {node} leads the group, but commits no proposals: its health says why"
            );
        };
        let next = consensus.commit_index() + 1;
        let cause = |member: &Member| {
            let (raft_id, node_id) = (member.raft_id(), member.node_id);
            let lacks_next =
                next <= consensus.last_index() && consensus.matched(raft_id) < Some(next);
            let problem = self.problem_of(raft_id);
            let problem = problem.filter(|_| lacks_next || !quorum.stores_entries(raft_id));
            let problem = problem.or(lacks_next.then(|| format!("has not stored entry {next}")));
            let is_served = self.snapshots.recipients().any(|recipient| recipient == raft_id);
            let problem = problem?;
            let waits = match is_served && roster.answers(raft_id) {
                true if problem.ends_with(Impairment::LostState.description()) => " from this node",
                true => ", and waits for a snapshot from this node",
                false => "",
            };
            Some(format!("node {node_id} {problem}{waits}"))
        };
        let members = roster.membership().members.iter();
        let voters =
            members.filter(|member| member.role() == ConfiguredRole::Voter || member.outgoing);
        let mut causes: Vec<String> = voters.filter_map(cause).collect();
        let save = self.snapshots.describe_save_for_member().filter(|_| !causes.is_empty());
        causes.extend(save.map(str::to_string));
        let wait = self.snapshots.transfer_wait(self.cx).filter(|_| !causes.is_empty());
        causes.extend(wait.map(|wait| format!("this node is slow to send: {}", wait.message)));
        causes.extend(overload(self.cx, self.machine).map(|overload| overload.message));
        if causes.is_empty() {
            return "this node leads the group, and a majority has not answered yet".to_string();
        }
        let effect = if self.is_stalled(roster) { "commits nothing: " } else { "" };
        format!("this node leads the group, but {effect}{}", causes.join("; "))
    }
}

fn votes(member: &Member) -> bool {
    member.role() == ConfiguredRole::Voter
}

/// Another member of this node, whose place this replica has yet to take: the one that the node was
/// before it was emptied, or a later one that has its vote.
fn member_to_succeed<'a>(roster: &Roster<'a>, node_id: NodeId) -> Option<&'a Member> {
    let lacks_vote = !roster.own_member().is_some_and(votes);
    let is_in_place =
        |other: &&Member| other.raft_id() < roster.own_id || votes(other) && lacks_vote;
    roster.membership().of_node(node_id).find(is_in_place)
}
