//! Whether the replica can serve, what it reports about that, and what it does if it cannot.
//!
//! [`Diagnosis`] derives every problem, report and status from the other parts whenever it is
//! asked, so no problem hides another or outlasts its cause. [`HealthTracker`] keeps only what
//! needs a history: since when a symptom has lasted, and what was announced last.

mod conflicts;
mod diagnosis;
mod failover;
mod leader_transfer;
mod links;
mod pauses;
mod problems;
mod quorum;
mod rank;
mod sleep;
mod status;

use self::conflicts::FormationConflicts;
pub use self::diagnosis::Diagnosis;
use self::failover::FailoverElection;
use self::leader_transfer::LeaderTransfer;
use self::pauses::SnapshotPauses;
pub use self::problems::{ConditionKey, HealthCondition};
use self::sleep::SleepTracker;
pub use self::status::{StatusIndexes, StatusSummary};
use super::calls::{Calls, overload};
use super::consensus::Leadership;
use super::context::Context;
use super::data::clock::Tick;
use super::machine::MachineTracker;
use super::members::{Members, MembershipChanges, ReplicaPhase};
use super::snapshots::Snapshots;
use crate::types::error::Code;
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, NodeId, RaftId, Term};
use crate::types::status::Role;

pub struct HealthTracker<C> {
    sample: HealthSample,
    announced: ReportedHealth,
    leader_transfer: LeaderTransfer<C>,
    failover: Option<Box<FailoverElection>>,
    /// The term in which this replica began to campaign early, and when: see `failover.rs`.
    early_campaign: Option<(Term, Tick)>,
    pauses: SnapshotPauses,
    conflicts: FormationConflicts,
    sleep_tracker: SleepTracker,
    /// The replica stops, and a standby was there to take its vote.
    pub hands_over_vote: bool,
    /// The last removal came without a request to pause, which a member gets if it answers.
    pub was_removed_unheard: bool,
}

/// What was observed at the last tick.
#[derive(Default)]
struct HealthSample {
    applied: Index,
    /// Since when the state machine has had work, and has applied nothing.
    machine_stuck_since: Option<Tick>,
    commit_index: Index,
    /// Since when this leader has lacked a majority, or has committed none of its entries.
    stalled_since: Option<Tick>,
    /// When a leader was last heard, or else when this replica became a member of a formed group.
    led_at: Tick,
    /// Since when the node has lacked descriptors, threads or memory.
    short_since: Option<Tick>,
    does_read_hang: bool,
    does_audit_fail: bool,
    /// The first index of a read for which a follower waits, and since when.
    running_read: Option<(Index, Tick)>,
    /// When a read that had stalled the group was last seen running.
    stalling_read_at: Option<Tick>,
}

/// What was last reported to the listener and the log.
#[derive(Default)]
struct ReportedHealth {
    leadership: Leadership,
    /// See [`GroupStatus::leading_term`](crate::GroupStatus::leading_term).
    leading_term: Term,
    warning: Option<Code>,
    /// The last leader that was logged, even if it has since been lost.
    leader: Option<NodeId>,
    /// Its term. A node that is elected again is logged again.
    leader_term: Term,
    /// When a leader was last heard, if its loss was logged.
    leaderless_since: Option<Tick>,
}

impl<C> HealthTracker<C> {
    pub fn new() -> HealthTracker<C> {
        HealthTracker {
            sample: HealthSample::default(),
            announced: ReportedHealth::default(),
            leader_transfer: LeaderTransfer::new(),
            hands_over_vote: false,
            was_removed_unheard: false,
            failover: None,
            early_campaign: None,
            pauses: SnapshotPauses::default(),
            conflicts: FormationConflicts::default(),
            sleep_tracker: SleepTracker::default(),
        }
    }

    pub fn sleep_tracker(&self) -> &SleepTracker {
        &self.sleep_tracker
    }

    pub fn sleep_tracker_mut(&mut self) -> &mut SleepTracker {
        &mut self.sleep_tracker
    }

    pub fn on_read_hangs(&mut self, does_hang: bool) {
        self.sample.does_read_hang = does_hang;
    }

    pub fn on_audit_fails(&mut self, does_fail: bool) {
        self.sample.does_audit_fail = does_fail;
    }

    pub fn on_shortage(&mut self, is_short: bool, now: Tick) {
        self.sample.short_since = is_short.then_some(self.sample.short_since.unwrap_or(now));
    }
}

/// Borrows the parts that health checks need, for one step.
pub struct HealthHandler<'a, C> {
    pub cx: &'a mut Context<C>,
    pub phase: &'a mut ReplicaPhase,
    pub members: &'a Members,
    pub changes: &'a MembershipChanges<C>,
    pub machine: &'a MachineTracker,
    pub snapshots: &'a Snapshots<C>,
    pub calls: &'a Calls<C>,
    pub health: &'a mut HealthTracker<C>,
}

impl<C> HealthHandler<'_, C> {
    fn diagnosis(&self) -> Diagnosis<'_, C> {
        let HealthHandler { cx, phase, members, changes, machine, snapshots, calls, health } = self;
        Diagnosis { cx, phase, members, changes, machine, snapshots, calls, health }
    }

    fn hears_leader(&self) -> bool {
        self.diagnosis().roster().is_some_and(|roster| roster.hears_leader())
    }

    /// Called at every tick.
    pub fn check(&mut self) {
        self.check_machine();
        // No leader is missing while the replica waits for its group to form, or to be added.
        if self.hears_leader() || self.phase.consensus().is_none() {
            self.health.sample.led_at = self.cx.now();
        }
        self.check_joining();
        self.check_commits();
        self.check_reads();
        self.log_leadership();
        let warning = self.diagnosis().warning().map(|warning| warning.code);
        if std::mem::replace(&mut self.health.announced.warning, warning) != warning {
            self.cx.outbox.emit(GroupEvent::Warning);
        }
        self.transfer_if_needed();
    }

    fn check_machine(&mut self) {
        let applied = self.machine.applied();
        let has_work = self.diagnosis().machine_has_work();
        let sample = &mut self.health.sample;
        let has_moved = std::mem::replace(&mut sample.applied, applied) != applied;
        let since = match sample.machine_stuck_since {
            Some(since) if !has_moved => since,
            _ => self.cx.now(),
        };
        sample.machine_stuck_since = has_work.then_some(since);
    }

    fn check_joining(&mut self) {
        let diagnosis = self.diagnosis();
        if self.cx.options.is_joiner
            && !self.cx.meta.has_joined
            && diagnosis.roster().is_some_and(|roster| !diagnosis.is_joining(&roster))
            && diagnosis.can_progress()
        {
            self.cx.meta.has_joined = true;
            self.cx.record_meta();
        }
    }

    fn check_commits(&mut self) {
        let Some(quorum) = self.diagnosis().quorum() else { return };
        let consensus = quorum.roster.consensus;
        let sample = &self.health.sample;
        let commit_index = consensus.commit_index();
        let is_stalled = consensus.leads()
            && commit_index == sample.commit_index
            && (commit_index < consensus.last_index()
                || quorum.spare_voters(None).is_none()
                || overload(self.cx, self.machine).is_some());
        let stalled_since = is_stalled.then_some(sample.stalled_since.unwrap_or(self.cx.now()));
        let sample = &mut self.health.sample;
        sample.commit_index = commit_index;
        sample.stalled_since = stalled_since;
    }

    /// A read that is merely slow is a problem only if nothing commits meanwhile. It stays one
    /// until an election timeout after its end, so that the next leader hears of it.
    fn check_reads(&mut self) {
        let Some(roster) = self.diagnosis().roster() else { return };
        let is_stalled = self.diagnosis().leads_without_commits();
        let reads = roster.consensus.log().running_reads();
        let clock = self.cx.clock;
        let HealthSample { running_read, stalling_read_at, .. } = &mut self.health.sample;
        let next = reads.first().map(|low| (*low, clock.now()));
        *running_read = running_read.filter(|(low, _)| reads.contains(low)).or(next);
        stalling_read_at.take_if(|at| clock.has_lasted(*at));
        let is_slow = running_read.is_some_and(|(_, since)| clock.has_lasted(since));
        if is_slow && (is_stalled || stalling_read_at.is_some()) {
            *stalling_read_at = Some(clock.now());
        }
    }

    fn log_leadership(&mut self) {
        let Some(roster) = self.diagnosis().roster() else { return };
        let group = self.cx.group_id();
        let clock = self.cx.clock;
        let Some(node) = roster.leader().map(|leader| leader.node_id) else {
            // An election takes up to two election timeouts.
            let led_at = self.health.sample.led_at;
            let is_logged = self.health.announced.leaderless_since.is_some();
            let is_removed = self.diagnosis().failure().is_some_and(|it| it.code == Code::Removed);
            // By then it is known which voters do not answer.
            let is_repeated = clock.since(led_at) == clock.elections(6);
            let is_due = clock.since(led_at) > clock.elections(2) && !is_logged || is_repeated;
            if is_due && !is_removed {
                tracing::warn!(group, "{}", self.diagnosis().missing_leader(&roster));
                self.health.announced.leaderless_since = Some(led_at);
            }
            return;
        };
        let term = roster.consensus.term();
        let announced = &mut self.health.announced;
        let is_new = (announced.leader, announced.leader_term) != (Some(node), term);
        announced.leader = Some(node);
        announced.leader_term = term;
        if let Some(since) = announced.leaderless_since.take() {
            let seconds = clock.seconds(clock.since(since));
            tracing::info!(
                group,
                leader = node,
                term,
                "the group has a leader again, after {seconds:.1} s"
            );
        } else if is_new && node == self.cx.node_id() {
            tracing::info!(group, leader = node, term, "this node leads the group");
        } else if is_new {
            tracing::info!(group, leader = node, term, "the group has a new leader");
        }
    }

    /// Notifies the listener of a new role, leader or term. Returns the leadership if the leader or
    /// the term changed. Called after every step and drain.
    pub fn announce_leadership(&mut self) -> Option<Leadership> {
        let before = self.health.announced.leadership;
        let actual = self.phase.consensus_mut().map(|raft| raft.settle(&mut self.cx.clock));
        // A replica may have learned of a newer term just before it went out of service.
        let term = actual.map_or(before.term, |actual| actual.term);
        let now = match actual {
            _ if self.diagnosis().is_out_of_service() => {
                Leadership { role: Role::Stopped, term, leader: RaftId::NONE }
            }
            Some(actual) => actual,
            None => Leadership { role: Role::Forming, term, leader: RaftId::NONE },
        };
        self.health.announced.leadership = now;
        let has_new_leader = (now.leader, now.term) != (before.leader, before.term);
        if has_new_leader {
            let node_id = self.members.node_of(now.leader);
            self.cx.outbox.emit(GroupEvent::Leader { node_id, term });
        }
        if now.role != before.role {
            self.cx.outbox.emit(GroupEvent::Role { role: now.role, term });
        }
        has_new_leader.then_some(now)
    }

    /// Notifies the listener when this replica begins or ceases to lead with the state of all
    /// earlier terms. Terms ascend along the log, so an applied entry of its own term proves that.
    pub fn announce_leading_term(&mut self) {
        let Leadership { role, term, .. } = self.health.announced.leadership;
        let applied_term = || self.phase.consensus()?.log().term_of(self.machine.applied());
        let leads =
            role == Role::Leader && self.machine.has_state() && applied_term() == Some(term);
        let now = if leads { term } else { 0 };
        let before = std::mem::replace(&mut self.health.announced.leading_term, now);
        if now != before && before != 0 {
            self.cx.outbox.emit(GroupEvent::LeaderStop { term: before });
        }
        if now != before && now != 0 {
            self.cx.outbox.emit(GroupEvent::LeaderStart { term: now });
        }
    }
}
