//! When an idle replica needs no ticks.
//!
//! Members report in their heartbeat responses whether they are idle. Once all that are reachable
//! are, the leader sends a last heartbeat that says so, and sleeps. A follower sleeps after that
//! heartbeat. From then on, the heartbeats between their *nodes* stand in for those of the group.
//!
//! A leader that wakes sends heartbeats again, which wakes the followers. A follower that wakes by
//! itself, or cannot sleep, sends `WakeUp` until it gets an ordinary heartbeat.
//!
//! To Raft, a sleeping replica is one whose clock is slow. So only liveness depends on any of this.

use super::HealthHandler;
use super::diagnosis::Diagnosis;
use crate::deliberate::{Bug, is_on};
use crate::machine::alarm::NEVER;
use crate::replica::data::clock::{Tick, mix};
use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::replica::data::sleep::{Liveness, NodeState, SleepTerms};
use crate::replica::members::standby::is_joiner;
use crate::replica::members::{Reports, Roster, needs_introduction};
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, Index, NodeId, RaftId, Term};
use crate::types::message::PeerMessage;

/// A leader sleeps when its log has not grown for this many heartbeats. Sleeping and waking cost
/// about one heartbeat each.
const QUIET_HEARTBEATS: u64 = 2;

#[derive(Default)]
pub struct SleepTracker {
    state: SleepState,
    /// The last term in which this replica has told its followers to sleep.
    announced_in: Term,
}

#[derive(Clone, Copy, Default)]
enum SleepState {
    #[default]
    Busy,
    /// This leader's log has ended at `last_index` since a tick, by which it had `report_count`
    /// heartbeat responses.
    Quiet { since: Tick, last_index: Index, report_count: u64 },
    /// This leader sleeps, and says so in its last heartbeats.
    Announced,
    /// The leader has said that it sleeps, and nothing has happened since.
    Invited,
    /// The leader has said that it sleeps, and this follower needs it awake.
    WakingLeader,
}

impl SleepTracker {
    /// Whether this leader's heartbeats say that it sleeps.
    pub fn is_announced(&self) -> bool {
        matches!(self.state, SleepState::Announced)
    }

    /// Something has happened that the leader may have to know.
    pub fn on_event(&mut self) {
        if let SleepState::Invited = self.state {
            self.state = SleepState::WakingLeader;
        }
    }

    /// The leader of the current term, or of a later one, has sent a heartbeat.
    pub fn on_heartbeat(&mut self, is_asleep: bool) {
        self.state = if is_asleep { SleepState::Invited } else { SleepState::Busy };
    }

    /// Whether the leader may be asleep, although this follower is not.
    pub fn must_wake_leader(&self) -> bool {
        matches!(self.state, SleepState::Invited | SleepState::WakingLeader)
            && !is_on(Bug::LetTheLeaderSleep)
    }

    /// Whether this replica has told its followers to sleep in a term.
    pub fn has_announced_in(&self, term: Term) -> bool {
        self.announced_in == term && term > 0
    }
}

impl<C> Diagnosis<'_, C> {
    /// Whether ticks would change nothing in this replica, until its next timer.
    pub(super) fn is_idle(&self) -> bool {
        if !self.phase.is_running() {
            return false;
        }
        let Some(roster) = self.roster() else { return false };
        let consensus = roster.consensus;
        let health = self.health;
        let outbox = &self.cx.outbox;
        // A follower's `can_stop` and its links depend on heartbeats that are yet to come.
        let is_informed = || {
            roster.leader_report().is_some_and(|report| report.unlinked.is_empty())
                && roster.peers().has_heartbeat_after_loss()
        };
        let may_raise_level =
            || roster.common_feature_level(&self.cx.options) > roster.membership().feature_level;
        self.machine.applied() == consensus.last_index()
            && !self.machine.is_replaying_keys()
            && !self.machine.keys().table().has_expired()
            && !(self.cx.is_witness() && consensus.log().compacted_index() < self.released_index())
            && self.calls.is_idle()
            && consensus.is_idle(outbox)
            && self.changes.is_empty()
            && !roster.membership().is_joint()
            && self.members.is_durable(outbox)
            && self.snapshots.is_idle(self.cx.now())
            && !self.machine.comparisons().is_hashing()
            && self.machine.results().is_idle(self.cx)
            && health.leader_transfer.is_idle()
            && health.pauses.is_idle()
            && health.sample.short_since.is_none()
            && !outbox.space().refuses_entries()
            && (roster.leads() || is_informed())
            && !needs_introduction(self.cx, &roster)
            && !(roster.leads() && may_raise_level())
            && self.impairment().is_none()
            && !self.condition_key().has_problems()
    }

    /// Whether a message only answers this sleeping leader's last heartbeats, and has no news.
    pub fn is_echo(&self, from: RaftId, message: &PeerMessage) -> bool {
        let (Some(roster), PeerMessage::HeartbeatResponse { term, read_context, report }) =
            (self.roster(), message)
        else {
            return false;
        };
        self.health.sleep_tracker.is_announced()
            && *term == roster.consensus.term()
            && read_context.is_empty()
            && roster.report_of_peer(from) == Some(report)
    }

    /// The nodes of the members that sleep with this leader, unless one of them keeps it awake.
    /// Only the reports after the first `report_count` count.
    fn sleeping_followers(
        &self,
        report_count: u64,
        nodes: &dyn Fn(NodeId) -> Liveness,
    ) -> Option<Box<[NodeId]>> {
        let (reports, quorum) = self.reports().zip(self.quorum())?;
        let mut partners = Vec::new();
        let mut absent = Vec::new();
        let mut has_learner = false;
        for member in &reports.membership().members {
            let id = member.raft_id();
            let is_voter = member.role() == ConfiguredRole::Voter;
            if id == reports.own_id {
                continue;
            }
            match nodes(member.node_id).state {
                // Its mark is yet to be cleared.
                _ if member.is_promoting || member.is_standby && !is_joiner(&reports, id) => {
                    return None;
                }
                // This node's earlier incarnation is yet to be removed.
                _ if member.node_id == self.cx.node_id() => return None,
                NodeState::Live(incarnation) if incarnation == member.incarnation() => {
                    let is_new = reports.peers().has_reported_after(id, report_count);
                    let is_linked = quorum.unlinked_from(id).is_empty();
                    (is_new && is_linked && may_sleep(&reports, member)).then_some(())?;
                    partners.push(member.node_id);
                    has_learner |= !is_voter;
                }
                NodeState::Absent if !reports.answers(id) => absent.push(member),
                // The node was emptied. Without a catalog, only heartbeats tell it of the group.
                NodeState::Live(_) if self.cx.options.charter.is_some() && !reports.answers(id) => {
                    absent.push(member)
                }
                _ => return None,
            }
        }
        let replaces_any = has_learner && self.cx.options.group.standby_after_ms > 0;
        let awaits_standby = absent.iter().any(|member| {
            member.role() == ConfiguredRole::Voter
                && (replaces_any || reports.membership().has_standby_for(member))
        });
        let is_settled =
            quorum.spare_voters(None).is_some() && reports.is_membership_confirmed(None);
        (is_settled && !awaits_standby).then(|| partners.into())
    }

    /// The ticks until a snapshot, a comparison or the expiry of keys may be due.
    fn alarm_ticks(&self, roster: &Roster<'_>) -> Option<u64> {
        let cx = self.cx;
        let machine = self.machine;
        let timers = [
            self.snapshots.next_timer(cx, machine.submitted()),
            machine.comparisons().next_timer(cx, roster, machine.last_user_index()),
            if roster.leads() { self.calls.key_expiry_at(cx, machine) } else { None },
        ];
        let next = timers.into_iter().flatten().min()?;
        if is_on(Bug::SleepThroughTimers) {
            return None;
        }
        Some(next.saturating_sub(cx.now()))
    }
}

/// Whether a member has everything, and is not waiting for the leadership.
fn may_sleep(reports: &Reports<'_>, member: &MemberRecord) -> bool {
    let id = member.raft_id();
    let last_index = reports.consensus.last_index();
    let is_voter = member.role() == ConfiguredRole::Voter;
    reports.consensus.matched(id) == Some(last_index)
        && reports.report_of_peer(id).is_some_and(|report| {
            report.is_idle
                && report.applied_index == last_index
                && !(is_voter && report.rank > reports.own.rank)
        })
}

impl<C> HealthHandler<'_, C> {
    /// See [`Replica::try_sleep`](crate::replica::Replica::try_sleep).
    pub fn try_sleep(&mut self, nodes: &dyn Fn(NodeId) -> Liveness) -> Option<SleepTerms> {
        let partners = if self.phase.leads() {
            self.check_followers(nodes)?
        } else {
            self.check_leader(nodes)?
        };
        let roster = self.diagnosis().roster()?;
        let alarm_ticks = self.diagnosis().alarm_ticks(&roster);
        if alarm_ticks.is_some_and(|ticks| ticks <= roster.clock.heartbeat_ticks()) {
            return None;
        }
        let can_wake = roster.leads() && roster.membership().feature_level >= FEATURE_LEVEL_EFFECTS;
        let wake_at_ms = (can_wake && self.cx.wake_at_ms != NEVER).then_some(self.cx.wake_at_ms);
        if wake_at_ms.is_some_and(|at| at <= self.cx.time_ms) {
            return None;
        }
        let term = roster.consensus.term();
        let last_index = roster.consensus.last_index();
        let formation = u128::from_be_bytes(self.cx.meta.formation.0) as u64;
        let fingerprint = mix(mix(mix(formation) ^ term) ^ last_index);
        if let Some(consensus) = self.phase.consensus_mut().filter(|raft| raft.leads()) {
            self.health.sleep_tracker =
                SleepTracker { state: SleepState::Announced, announced_in: term };
            consensus.ping();
        }
        Some(SleepTerms { partners, fingerprint, alarm_ticks, wake_at_ms })
    }

    fn check_followers(&mut self, nodes: &dyn Fn(NodeId) -> Liveness) -> Option<Box<[NodeId]>> {
        let clock = self.cx.clock;
        let index = self.phase.consensus()?.last_index();
        match self.health.sleep_tracker.state {
            SleepState::Quiet { since, last_index, report_count } if last_index == index => {
                let is_due = clock.since(since) >= QUIET_HEARTBEATS * clock.heartbeat_ticks();
                (is_due && self.diagnosis().is_idle()).then_some(())?;
                self.diagnosis().sleeping_followers(report_count, nodes)
            }
            _ => {
                self.restart_quiet_period();
                None
            }
        }
    }

    fn check_leader(&self, nodes: &dyn Fn(NodeId) -> Liveness) -> Option<Box<[NodeId]>> {
        matches!(self.health.sleep_tracker.state, SleepState::Invited).then_some(())?;
        let roster = self.diagnosis().roster()?;
        let leader = roster.membership().get(roster.consensus.leader())?;
        let may_sleep = nodes(leader.node_id).state == NodeState::Live(leader.incarnation())
            && roster.leader_report()?.commit_index == roster.consensus.last_index()
            && self.diagnosis().is_idle();
        may_sleep.then(|| [leader.node_id].into())
    }

    /// A leader stays awake while it serves reads, too.
    pub fn restart_quiet_period(&mut self) {
        if let Some(consensus) = self.phase.consensus().filter(|raft| raft.leads()) {
            let since = self.cx.now();
            let report_count = self.members.peers().report_count();
            let last_index = consensus.last_index();
            self.health.sleep_tracker.state = SleepState::Quiet { since, last_index, report_count };
        }
    }

    /// The replica has woken, and its clock is up to date. The leader, which may be this replica,
    /// counts as heard for `credit_ticks` longer than it was.
    pub fn on_woken(&mut self, credit_ticks: u64) {
        self.health.sample.led_at += credit_ticks;
        self.health.sleep_tracker.on_event();
        self.restart_quiet_period();
    }
}
