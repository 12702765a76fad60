//! Whether a replica serves and is fit to lead, and what it reports to the other members.

use super::HealthTracker;
use super::quorum::Quorum;
use crate::deliberate::{Bug, is_on};
use crate::replica::calls::Calls;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::replica::machine::{MachineTracker, released_log};
use crate::replica::members::removal::Removal;
use crate::replica::members::{
    Members, MembershipChanges, ReplicaPhase, Reports, Roster, standby, witness,
};
use crate::replica::snapshots::Snapshots;
use crate::types::error::{Code, Error, Leader, Outcome, Result};
use crate::types::ids::{Index, RaftId};
use crate::types::report::{LeaderReport, MemberReport, WitnessReport};

/// An unhealthy replica campaigns only after this many election timeouts without a leader. No other
/// member has won by then, and this one may have the only complete log.
const LAST_RESORT_ELECTIONS: u64 = 3;

/// A read-only view of all parts.
pub struct Diagnosis<'a, C> {
    pub cx: &'a Context<C>,
    pub phase: &'a ReplicaPhase,
    pub members: &'a Members,
    pub changes: &'a MembershipChanges<C>,
    pub machine: &'a MachineTracker,
    pub snapshots: &'a Snapshots<C>,
    pub calls: &'a Calls<C>,
    pub health: &'a HealthTracker<C>,
}

impl<'a, C> Diagnosis<'a, C> {
    /// `None` unless the replica takes part in consensus. The same holds for the next two.
    pub fn roster(&self) -> Option<Roster<'a>> {
        Some(Roster::new(self.cx, self.phase.consensus()?, self.members))
    }

    pub fn reports(&self) -> Option<Reports<'a>> {
        Some(self.roster()?.with_own_report(self.own_report()))
    }

    pub(super) fn quorum(&self) -> Option<Quorum<'a>> {
        let is_own_log_usable =
            !self.cx.outbox.space().refuses_entries() && self.disk_hangs_since().is_none();
        Some(Quorum { roster: self.roster()?, is_own_log_usable })
    }

    pub fn is_out_of_service(&self) -> bool {
        self.phase.is_stopped() || self.phase.is_removed() || self.machine.has_failed()
    }

    /// Why the replica is out of service, if it is.
    pub fn failure(&self) -> Option<Error> {
        match self.phase {
            ReplicaPhase::Stopped(error) => Some(error.clone()),
            ReplicaPhase::Removed(..) => Some(Removal::error(self.cx)),
            _ => self.machine.failure().cloned(),
        }
    }

    /// Fails with the error for new calls, if the replica is out of service.
    pub fn check_in_service(&self) -> Result<()> {
        self.failure().map_or(Ok(()), |error| Err(Error { outcome: Outcome::Rejected, ..error }))
    }

    /// Fails with the error for calls that require a leader in service.
    pub fn check_leading(&self) -> Result<()> {
        self.check_in_service()?;
        let leader = self.roster().and_then(|roster| roster.leader());
        let why = match (self.roster(), &leader) {
            (Some(roster), _) if roster.leads() => return Ok(()),
            (Some(_), Some(Leader { node_id, .. })) => {
                Error::rejected(Code::NotLeader, format!("node {node_id} leads it"))
            }
            (Some(roster), None) => Error::of_problem(Code::NoLeader, self.missing_leader(&roster)),
            (None, _) => self.delay(Code::Forming),
        };
        Err(why.prefixed("only the leader of the group can do this").with_leader(leader))
    }

    /// The error for leader-only work that is pending when this replica loses leadership.
    pub fn lost_leadership_error(&self) -> Error {
        let error = self.check_leading().err();
        error.unwrap_or(Error::rejected(Code::NotLeader, "leadership moved"))
    }

    pub(super) fn machine_has_work(&self) -> bool {
        !self.machine.is_open()
            || self.machine.applied() < self.machine.applying()
            || self.calls.evaluator().is_delayed(self.cx)
    }

    /// Since when the state machine has applied nothing although it has work.
    pub(super) fn machine_waits_since(&self) -> Option<Tick> {
        let sample = &self.health.sample;
        let is_stuck = self.machine_has_work() && self.machine.applied() == sample.applied;
        if is_stuck { sample.machine_stuck_since } else { None }
    }

    /// Since when records have waited for the disk.
    pub(super) fn disk_waits_since(&self) -> Option<Tick> {
        self.phase.consensus()?.waits_since(&self.cx.outbox)
    }

    /// This and the next two are `None` until the trouble has lasted for an election timeout.
    pub fn machine_stuck_since(&self) -> Option<Tick> {
        self.lasting(self.machine_waits_since())
    }

    pub(super) fn log_refuses_since(&self) -> Option<Tick> {
        self.lasting(self.cx.outbox.space().refuses_since)
    }

    pub(super) fn disk_hangs_since(&self) -> Option<Tick> {
        self.lasting(self.disk_waits_since())
    }

    /// Whether a read of the log hangs, stalls the group, or has kept failing for an election
    /// timeout.
    pub(super) fn is_log_unreadable(&self) -> bool {
        let sample = &self.health.sample;
        sample.does_read_hang || sample.stalling_read_at.is_some() || self.do_reads_keep_failing()
    }

    fn do_reads_keep_failing(&self) -> bool {
        let failing = self.phase.consensus().and_then(|raft| raft.read_failures().oldest());
        self.lasting(failing.map(|it| it.1)).is_some()
    }

    pub(super) fn lacks_resources(&self) -> bool {
        self.lasting(self.health.sample.short_since).is_some()
    }

    fn lasting(&self, since: Option<Tick>) -> Option<Tick> {
        since.filter(|since| self.cx.clock.has_lasted(*since))
    }

    /// Whether this leader has been unable to commit for an election timeout.
    pub(super) fn is_stalled(&self, roster: &Roster<'_>) -> bool {
        let sample = &self.health.sample;
        roster.consensus.commit_index() == sample.commit_index
            && self.lasting(sample.stalled_since).is_some()
    }

    pub fn leads_without_commits(&self) -> bool {
        self.roster().is_some_and(|roster| self.is_stalled(&roster))
    }

    /// Whether the state machine lacks entries that a healthy member has by now.
    pub(super) fn lags(&self, roster: &Roster<'_>) -> bool {
        let consensus = roster.consensus;
        let expected = roster.peers().past_commit_index().unwrap_or(consensus.commit_index());
        self.machine.applied() < expected
            || roster.own_member().is_none()
            || consensus.leads() && !consensus.has_committed_in_term()
    }

    /// Whether this replica may start an election.
    pub fn may_campaign(&self) -> bool {
        let Some(consensus) = self.phase.consensus() else { return false };
        let has_left =
            |removal: &Removal| removal.is_certain(self.members.membership(), self.cx.raft_id());
        // A single voter wins at once, so its log must be durable. While the disk hangs, a replica
        // could not even vote for itself.
        let is_able = !self.phase.removal().is_some_and(has_left)
            && (!self.cx.meta.is_fenced() || is_on(Bug::LeadBeforeAllAreFenced))
            && !self.machine.is_recording_snapshot()
            && (!consensus.has_single_voter() || consensus.is_durable())
            && self.disk_hangs_since().is_none();
        let is_impaired = self.is_out_of_service()
            || self.health.leader_transfer.is_stopping()
            || self.log_refuses_since().is_some()
            || self.machine_stuck_since().is_some()
            || self.is_saving() && !is_on(Bug::LeadWhileSaving)
            || self.machine.loss().is_some();
        let clock = self.cx.clock;
        let led_at = self.health.sample.led_at;
        is_able && (!is_impaired || clock.since(led_at) >= clock.elections(LAST_RESORT_ELECTIONS))
    }

    /// The entry that this replica offers to skip: see [`MachineTracker::failed_entry`].
    pub fn failed_entry(&self) -> Option<Index> {
        if !self.phase.is_running() {
            return None;
        }
        self.machine.failed_entry(self.cx, self.snapshots.last_index())
    }

    /// What this replica reports about itself, apart from whether it is idle.
    pub fn own_report(&self) -> MemberReport {
        let options = &self.cx.options;
        let outbox = &self.cx.outbox;
        let is_cut_off =
            |voter: &&MemberRecord| self.members.peers().dial_failure(voter.node_id).is_some();
        let unreachable = self.members.membership().voters().filter(is_cut_off);
        let impairment = self.impairment();
        MemberReport {
            applied_index: self.machine.applied(),
            refuses_entries: outbox.space().refuses_entries(),
            rank: self.rank(impairment),
            feature_level: options.feature_level,
            failed_index: self.failed_entry().unwrap_or(0),
            impairment,
            is_unavailable: self.health.leader_transfer.is_stopping()
                || self.disk_hangs_since().is_some(),
            unreachable: unreachable.map(MemberRecord::raft_id).collect(),
            configured_index: if self.members.is_durable(outbox) {
                self.machine.applying()
            } else {
                0
            },
            machine_version: options.group.machine_version,
            is_idle: false,
            has_lost_snapshot: self.lacks_snapshot(),
            pause: self.snapshots.pause_length(self.cx),
            wants_vote: standby::wants_vote(self.cx, self.members.membership()),
            witness: self.cx.is_witness().then(|| WitnessReport {
                compacted_index: self.phase.consensus().map_or(0, |it| it.log().compacted_index()),
                is_full: outbox.space().is_full(),
            }),
        }
    }

    /// What this replica tells its leader in a heartbeat response.
    pub fn report_to_leader(&self) -> MemberReport {
        MemberReport { is_idle: self.is_idle(), ..self.own_report() }
    }

    /// What this leader tells a member in its heartbeats.
    pub fn report_for(&self, member: RaftId) -> LeaderReport {
        let Some((reports, quorum)) = self.reports().zip(self.quorum()) else {
            return LeaderReport::default();
        };
        let is_confirmed = reports.is_membership_confirmed(self.phase.removal());
        let has_led_for_long = self.lasting(reports.peers().leads_since()).is_some();
        LeaderReport {
            commit_index: reports.known_commit_index(),
            failures_tolerated: quorum.failures_tolerated(),
            can_stop: is_confirmed && quorum.survives_without(&reports, member),
            is_unheard: has_led_for_long && !reports.answers(member),
            is_stalled: self.is_stalled(&reports),
            is_confirmed,
            is_asleep: self.health.sleep_tracker.is_announced(),
            is_left_behind: released_log::is_left_behind(&self.cx.meta, &reports, member),
            successor: self
                .health
                .leader_transfer
                .successor_of_leaving_leader(&reports)
                .unwrap_or(RaftId::NONE),
            released_index: if reports.membership().is_witness(member) {
                witness::released_index(&reports)
            } else {
                released_log::released_index(&self.cx.meta, &reports, member)
            },
            unlinked: quorum.unlinked_from(member),
            misses_node: self.cx.options.is_catalog
                && !reports.membership().raft_ids().all(|id| standby::is_present(&reports, id)),
        }
    }

    /// Up to where this witness may drop its log.
    pub fn released_index(&self) -> Index {
        match self.reports() {
            Some(reports) if reports.leads() => witness::released_index(&reports),
            Some(reports) => reports.leader_report().map_or(0, |report| report.released_index),
            None => 0,
        }
    }

    /// Whether the group keeps working if this replica stops.
    pub(super) fn can_stop(&self) -> bool {
        let Some((reports, quorum)) = self.reports().zip(self.quorum()) else { return true };
        if let Some(removal) = self.phase.removal() {
            return *removal == Removal::Confirmed;
        }
        // The other members may have lost their snapshots for the same cause.
        if self.has_state_only_in_memory() && !self.is_out_of_service() {
            return false;
        }
        if reports.leads() {
            // Until a change is confirmed, members count the voters differently.
            return reports.is_membership_confirmed(None)
                && quorum.survives_without(&reports, reports.own_id);
        }
        // Any other learner may be a voter in a joint configuration that others are still in.
        let Some(own) = reports.own_member() else { return true };
        let is_learner = own.role() == ConfiguredRole::Learner && !own.outgoing;
        reports.leader_report().is_some_and(|report| report.can_stop)
            && (is_learner || reports.peers().has_heartbeat_after_loss())
    }

    /// This leader's diagnosis of a member, worded to follow "node 3".
    pub(super) fn problem_of(&self, member: RaftId) -> Option<String> {
        self.quorum()?.problem_of(&self.reports()?, member)
    }
}
