//! What is wrong with a replica. The status, the metrics, `health` in every language and the errors of calls that time out all
//! come from here, and are derived from the state of the parts whenever they are asked for. So no problem hides another, and
//! none outlasts its cause.

use super::core::{Phase, Replica};
use super::membership::{ConfiguredRole, Member};
use super::pending::WAIT_SAMPLES;
use super::report::Ailment;
use crate::log::Admission;
use crate::types::error::{Code, Error};

/// One thing that keeps a replica from serving. Causes come before their effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Problem {
    OutOfService,
    Refused,
    BackupUnavailable,
    LostState,
    SecondGroup,
    RestoreDelayed,
    LogFull,
    DiskHangs,
    LogBehind,
    MachineStuck,
    StateDiffers,
    SnapshotDoesNotFit,
    SnapshotsFail,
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

/// Lasting trouble of the replica itself. The first one is the `warning` of its status.
const WARNINGS: [Problem; 12] = [
    Problem::Refused,
    Problem::BackupUnavailable,
    Problem::LostState,
    Problem::SecondGroup,
    Problem::RestoreDelayed,
    Problem::LogFull,
    Problem::DiskHangs,
    Problem::LogBehind,
    Problem::MachineStuck,
    Problem::StateDiffers,
    Problem::SnapshotDoesNotFit,
    Problem::SnapshotsFail,
];

/// What a healthy replica goes through, and what other members cause.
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

/// The health of a replica, and that of its group as far as the replica knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// Sentences for people; none if the replica is healthy.
    pub problems: Vec<String>,
    pub can_stop: bool,
    pub failures_tolerated: u64,
    pub pending_change: String,
}

/// Changes when the [`Condition`] does in more than the numbers in its sentences. It costs no allocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConditionKey {
    /// One bit for each problem.
    problems: u32,
    is_released: bool,
    connections_lost: u64,
    changes: usize,
}

impl ConditionKey {
    pub fn has_problems(self) -> bool {
        self.problems != 0
    }
}

impl<C> Replica<C> {
    pub fn condition(&self) -> Condition {
        Condition {
            problems: self.problems().map(|problem| self.describe(problem).message).collect(),
            can_stop: self.can_stop(),
            failures_tolerated: self.failures_tolerated(),
            pending_change: self.pending_changes(),
        }
    }

    pub fn condition_key(&self) -> ConditionKey {
        ConditionKey {
            problems: self.problems().fold(0, |bits, problem| bits | 1 << problem as u32),
            is_released: self.leader_report().is_some_and(|report| report.can_stop),
            connections_lost: self.peer_health.connections_lost(),
            changes: self.changes_count(),
        }
    }

    /// The first lasting problem of this replica, for people.
    pub(super) fn present_warning(&self) -> Option<Error> {
        let found = WARNINGS.into_iter().find(|problem| self.has(*problem));
        found.map(|problem| self.describe(problem))
    }

    /// What this replica reports to its leader.
    pub(super) fn ailment(&self) -> Option<Ailment> {
        let ailments = [
            (self.only_votes, Ailment::MachineFailed),
            (self.snapshots.needs_state, Ailment::LostState),
            (self.has(Problem::RestoreDelayed), Ailment::RestoreDelayed),
            (self.is_restoring(), Ailment::Restoring),
            (!self.apply.is_open, Ailment::Opening),
            (self.trouble.is_stopping, Ailment::Stopping),
            (self.has(Problem::LogFull), Ailment::LogFull),
            (self.has(Problem::DiskHangs), Ailment::DiskHangs),
            (self.has(Problem::LogBehind), Ailment::LogBehind),
            (self.has(Problem::MachineStuck), Ailment::MachineStuck),
            (self.has(Problem::StateDiffers), Ailment::StateDiffers),
            (self.lags(), Ailment::Lags),
            (self.has(Problem::SnapshotsFail), Ailment::SnapshotsFail),
        ];
        ailments.into_iter().find_map(|(has, ailment)| has.then_some(ailment))
    }

    /// What calls are waiting for, as text for people.
    pub(super) fn what_is_missing(&self) -> String {
        let delays = |problem: &Problem| {
            !matches!(
                problem,
                Problem::StateDiffers
                    | Problem::SnapshotsFail
                    | Problem::Unlinked
                    | Problem::Returning
                    | Problem::ProposalsWait
            )
        };
        let problems = self.problems().filter(delays).map(|problem| self.describe(problem).message);
        let problems: Vec<String> = problems.collect();
        match problems.is_empty() {
            true => self.describe_wait(),
            false => problems.join("; "),
        }
    }

    /// What calls are waiting for, if it is no problem of its own yet.
    fn describe_wait(&self) -> String {
        let (applied, committed) = (self.apply.applied(), self.known_commit_index());
        match self.leader() {
            _ if applied < committed => self.describe(Problem::Lags).message,
            _ if self.is_transferring() => "leadership is being transferred".to_string(),
            Some(leader) if !self.leads() => {
                format!("node {} leads the group, and has not answered yet", leader.node_id)
            }
            _ => self.describe_stall(),
        }
    }

    fn problems(&self) -> impl Iterator<Item = Problem> + '_ {
        let all = [Problem::OutOfService].into_iter().chain(WARNINGS).chain(NOT_READY);
        all.filter(|problem| self.has(*problem))
    }

    fn has(&self, problem: Problem) -> bool {
        let is_out_of_service =
            self.only_votes || matches!(self.phase, Phase::Stopped | Phase::Removed(_));
        let is_active = matches!(self.phase, Phase::Active);
        let is_full = || self.trouble.admission() == Admission::Full && self.full_since().is_some();
        let has_state = || self.apply.is_open && !self.apply.waits_for_restore;
        match problem {
            Problem::OutOfService => is_out_of_service,
            Problem::Refused => self.refusal().is_some(),
            Problem::NotAdded => matches!(self.phase, Phase::Waiting),
            Problem::BackupUnavailable => self.fetch_failure().is_some(),
            Problem::Fetching => self.awaits_backup(),
            Problem::Forming => matches!(self.phase, Phase::Forming(_)),
            _ if !is_active => false,
            Problem::SecondGroup => self.second_group().is_some(),
            // Entries also wait for a disk that is full. That needs another repair than one that hangs.
            Problem::LogFull => is_full(),
            Problem::DiskHangs => self.disk_hangs_since().is_some() && !is_full(),
            Problem::LogBehind => {
                self.full_since().is_some() && !is_full() && self.disk_hangs_since().is_none()
            }
            // The failure says it all.
            _ if is_out_of_service => false,
            Problem::LostState => self.snapshots.needs_state,
            Problem::RestoreDelayed => self.snapshots.restore_delay.is_some(),
            Problem::MachineStuck => {
                self.machine_stuck_since().is_some()
                    && !self.snapshots.needs_state
                    && self.snapshots.restore_delay.is_none()
            }
            Problem::StateDiffers => self.comparisons.different_at(self.meta.raft_id) > 0,
            Problem::SnapshotDoesNotFit => self.refused_snapshot().is_some(),
            Problem::SnapshotsFail => self.snapshots.warning().is_some(),
            Problem::Stopping => self.trouble.is_stopping,
            Problem::NoLeader => !self.hears_leader(),
            Problem::Stalled if self.leads() => self.is_stalled(),
            Problem::Stalled => self.leader_report().is_some_and(|report| report.is_stalled),
            Problem::Unheard => self.leader_report().is_some_and(|report| report.is_unheard),
            Problem::Unlinked => self.lacks_links(),
            Problem::Restoring => self.is_restoring() && self.machine_stuck_since().is_none(),
            Problem::Opening => !self.apply.is_open && self.machine_stuck_since().is_none(),
            Problem::Lags => has_state() && self.lags() && self.machine_stuck_since().is_none(),
            Problem::ProposalsWait => {
                self.proposals.has_waited_for_long()
                    && self.hears_leader()
                    && !self.has(Problem::Stalled)
            }
            Problem::Returning => self.earlier_member().is_some(),
        }
    }

    /// Only for a problem that the replica has.
    fn describe(&self, problem: Problem) -> Error {
        let said = |code, message: &str| Some(Error::rejected(code, message));
        let described = match problem {
            Problem::OutOfService => self.ended(),
            Problem::Refused => self.refusal().cloned(),
            Problem::LostState => self.snapshots.search.cause.clone(),
            Problem::SecondGroup => self.second_group().cloned(),
            Problem::RestoreDelayed => self.snapshots.restore_delay.clone(),
            Problem::LogFull | Problem::LogBehind => self.trouble.admission().refusal(),
            Problem::DiskHangs => {
                let seconds = self.seconds_since(self.disk_hangs_since().unwrap_or(self.now));
                let message = format!("the disk of this node has not answered for {seconds:.1} s");
                said(Code::Timeout, &message)
            }
            Problem::MachineStuck => said(Code::Busy, &self.describe_stuck_machine()),
            Problem::StateDiffers => self.state_warning(),
            Problem::SnapshotDoesNotFit => self.refused_snapshot().cloned(),
            Problem::SnapshotsFail => self.snapshots.warning().cloned(),
            Problem::Stopping => said(Code::Stopped, "the group is stopping on this node"),
            Problem::BackupUnavailable => self.fetch_failure().cloned(),
            Problem::NotAdded => said(Code::Forming, &self.describe_waiting()),
            Problem::Fetching => {
                said(Code::Forming, "this node is copying the backup that `restore_from` names")
            }
            Problem::Forming => said(Code::Forming, &self.describe_forming()),
            Problem::NoLeader => said(Code::NoLeader, &self.describe_missing_leader()),
            Problem::Stalled => said(Code::Busy, &self.describe_stall()),
            Problem::Unheard => {
                let leader = self.membership.get(self.leader_id());
                let cause = leader.map(|leader| self.dial_failure(leader.node_id));
                let message = "the messages of this node do not reach the leader";
                said(Code::Unreachable, &format!("{message}{}", cause.unwrap_or_default()))
            }
            Problem::Unlinked => said(Code::Unreachable, &self.describe_missing_links()),
            Problem::Restoring => {
                said(Code::Busy, "the state machine of this node is being restored from a snapshot")
            }
            Problem::Opening => said(Code::Busy, "the state machine of this node is still opening"),
            Problem::Lags => said(Code::Busy, &self.describe_own_lag()),
            Problem::ProposalsWait => {
                let node = &self.options.node;
                let seconds =
                    (WAIT_SAMPLES as u64 * node.election_ticks * node.tick_ms) as f64 / 1000.0;
                let cause = self.describe_wait();
                said(
                    Code::Busy,
                    &format!("proposals have waited for more than {seconds:.1} s: {cause}"),
                )
            }
            Problem::Returning => said(
                Code::MembershipBusy,
                "this node was emptied, and has not taken the place of its earlier member yet",
            ),
        };
        described.unwrap_or_else(|| Error::rejected(Code::Internal, format!("{problem:?}")))
    }

    fn is_restoring(&self) -> bool {
        self.snapshots.installing.is_some() || self.snapshots.first.is_some()
    }

    /// Why the other initial members do not form the group with this one.
    fn refusal(&self) -> Option<&Error> {
        match &self.phase {
            Phase::Forming(forming) => forming.refusal.as_ref(),
            _ => None,
        }
    }

    fn fetch_failure(&self) -> Option<&Error> {
        match &self.phase {
            Phase::Fetching(failure) => failure.as_ref(),
            _ => None,
        }
    }

    fn describe_waiting(&self) -> String {
        let why = match () {
            () if self.meta.is_tombstone() => {
                ": the group was forgotten here (`raftctl forget-group`), so `initial_members` and `restore_from` are ignored. If no \
                 member has the group any more, only new data directories can restore it: back up the other groups first"
            }
            () if self.options.group.initial_members.is_empty() => "",
            () => ": `initial_members` does not name it",
        };
        format!("this node waits to be added to the group by its leader{why}")
    }

    fn second_group(&self) -> Option<&Error> {
        let (until, warning) = self.trouble.second_group.as_ref()?;
        (self.now < *until).then_some(warning)
    }

    /// The member that this node was before its directory was emptied, until that is removed.
    fn earlier_member(&self) -> Option<&Member> {
        let mut of_node = self.membership.of_node(self.options.node.node_id);
        of_node.find(|member| member.raft_id < self.meta.raft_id)
    }

    fn describe_stuck_machine(&self) -> String {
        let what = match () {
            () if self.is_restoring() => "has been restoring a snapshot",
            () if self.apply.is_open => "has applied nothing",
            () => "has been opening",
        };
        let seconds = self.seconds_since(self.machine_stuck_since().unwrap_or(self.now));
        format!("the state machine of this node {what} for {seconds:.1} s")
    }

    fn describe_own_lag(&self) -> String {
        let (applied, committed) = (self.apply.applied(), self.known_commit_index());
        match self.membership.get(self.meta.raft_id) {
            _ if applied < committed => format!(
                "this node is behind: it has applied the log up to index {applied} of {committed}"
            ),
            None => "this node was added, and waits for the state of the group".to_string(),
            Some(_) => "the leader is new, and has committed nothing yet".to_string(),
        }
    }

    fn describe_forming(&self) -> String {
        let Phase::Forming(forming) = &self.phase else { return String::new() };
        let unmet = forming.unmet(&self.meta.stored).map(|member| {
            let cause = self.dial_failure(member.node_id);
            format!("node {} at {} has not been met{cause}", member.node_id, member.address)
        });
        let mut missing: Vec<String> = unmet.collect();
        if missing.is_empty() {
            let waiting = forming.missing(self.meta.raft_id).into_iter();
            missing.extend(waiting.map(|node| {
                format!("node {node} has not met all the others (its health says why)")
            }));
        }
        missing.extend(self.misplaced());
        match missing.is_empty() {
            true => "the group is still forming".to_string(),
            false => format!("the group is still forming: {}", missing.join("; ")),
        }
    }

    pub(super) fn describe_missing_leader(&self) -> String {
        let silent = |member: &&Member| !self.answers(member.raft_id);
        let members = self.membership.members.iter();
        let voters = members.filter(|member| member.role() != ConfiguredRole::Learner);
        // Only a replica that asks for votes expects to hear from every voter.
        let is_asking = self.raft.as_ref().is_some_and(|raft| raft.raft.promotable());
        let is_missed = |member: &&Member| {
            is_asking && self.leader_id() == 0
                || Some(member.node_id) == self.reported_leadership.leader()
                || self.peer_health.dial_failure(member.node_id).is_some()
        };
        let missed = voters.filter(silent).filter(is_missed);
        let mut causes: Vec<String> = missed.map(|member| self.describe_silence(member)).collect();
        causes.extend(self.moved());
        if self.meta.is_contested {
            causes.push("the group has run twice, and the other formation may still serve".into());
        }
        match causes.is_empty() {
            true => "the group has no leader that this node knows".to_string(),
            false => format!("the group has no leader: {}", causes.join("; ")),
        }
    }

    /// Why nothing is committed.
    fn describe_stall(&self) -> String {
        let Some(raft) = self.raft.as_ref().filter(|_| self.leads()).map(|raft| &raft.raft) else {
            let node = self.node_of(self.leader_id()).unwrap_or(0);
            return format!(
                "node {node} leads the group, but commits no proposals: its health says why"
            );
        };
        let next = raft.raft_log.committed + 1;
        let cause = |member: &Member| {
            let matched = raft.prs().get(member.raft_id).map_or(0, |progress| progress.matched);
            let lacks_next = next <= raft.raft_log.last_index() && matched < next;
            let problem = self.problem_of(member.raft_id);
            let problem = problem.filter(|_| lacks_next || !self.stores_entries(member.raft_id));
            let problem =
                problem.or_else(|| lacks_next.then(|| format!("has not stored entry {next}")));
            Some(format!("node {} {}", member.node_id, problem?))
        };
        let members = self.membership.members.iter();
        let voters =
            members.filter(|member| member.role() == ConfiguredRole::Voter || member.outgoing);
        let mut causes: Vec<String> = voters.filter_map(cause).collect();
        causes.extend(self.overload().map(|overload| overload.message));
        match causes.is_empty() {
            true => "this node leads the group, and a majority has not answered yet".to_string(),
            false if !self.is_stalled() => {
                format!("this node leads the group, but {}", causes.join("; "))
            }
            false => {
                format!("this node leads the group, but commits nothing: {}", causes.join("; "))
            }
        }
    }
}
