//! When a snapshot that is due may begin, so that the group keeps serving.
//!
//! A proposal completes only when it is applied, and all members reach the limits of their logs at
//! the same entry. So if snapshots pause the state machines for long:
//!
//! - A voter asks its leader for a *turn*, in its heartbeat responses. A minority of the voters has
//!   one at a time. A member that saves still votes and acknowledges entries.
//! - The leader first transfers its leadership, to a voter that has recently saved. That one can
//!   lead until its own next snapshot.
//!
//! Short pauses are not coordinated, and no member waits beyond [`Need::Pressing`]. Turns are only
//! advice: safety never depends on them.

use std::collections::BTreeMap;

use super::diagnosis::Diagnosis;
use super::HealthHandler;
use crate::deliberate::{is_on, Bug};
use crate::replica::data::clock::Tick;
use crate::replica::members::Roster;
use crate::replica::snapshots::Need;
use crate::types::ids::{Index, RaftId};
use crate::types::report::{Impairment, MemberReport, PauseLength, SnapshotOutlook};

/// How long a replica waits for a leader, or a leader for a good successor, in election timeouts.
const PATIENCE_ELECTIONS: u64 = 10;
/// A member that saves for longer than this, and than twice the leader's own last pause, no longer
/// keeps others from their turn.
const TURN_ELECTIONS_MIN: u64 = 30;
/// How long a leader whose log does not grow waits for members that save.
const SAVING_ELECTIONS_MAX: u64 = 600;
/// A good successor is at most this far on the way to its next snapshot.
const RECENT_PERCENT_MAX: u8 = 50;

#[derive(Default)]
pub struct Turns {
    waiting: Option<Waiting>,
    /// On a leader, the voters that save or may begin to, and since when.
    holders: BTreeMap<RaftId, Tick>,
    /// When this leader last saw a voter with a turn.
    held_at: Tick,
}

/// The snapshot of this replica that is due, and has not begun.
#[derive(Clone, Copy)]
struct Waiting {
    need: Need,
    /// When that need arose, and the last entry that the state machine had been given then.
    since: Tick,
    index: Index,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Plan {
    Save,
    Wait,
    HandOver(Successor),
}

/// What a leader that is about to pause requires of its successor.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Successor {
    applied_min: Index,
    due_percent_max: u8,
}

impl Successor {
    pub fn accepts(&self, report: &MemberReport) -> bool {
        !report.outlook.wants_turn
            && report.outlook.due_percent <= self.due_percent_max
            && report.applied_index >= self.applied_min
    }
}

impl Turns {
    pub fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    pub fn is_idle(&self) -> bool {
        self.waiting.is_none() && self.holders.is_empty()
    }

    pub fn has_turn(&self, member: RaftId) -> bool {
        self.holders.contains_key(&member)
    }

    /// Whether a member may have begun to save since its last report.
    pub fn is_about_to_save(&self, roster: &Roster<'_>, member: RaftId) -> bool {
        self.holders.get(&member).is_some_and(|since| roster.clock.is_recent(*since))
    }
}

fn is_saving(report: &MemberReport) -> bool {
    report.impairment == Some(Impairment::Saving)
}

/// The other voters that answer, each with its report if it has sent one to this leader.
fn other_voters<'a>(
    roster: &'a Roster<'_>,
) -> impl Iterator<Item = (RaftId, Option<&'a MemberReport>)> + 'a {
    let voters = roster.membership().voters().map(|voter| voter.raft_id());
    voters
        .filter(|id| {
            *id != roster.own_id && roster.peers().is_connected(*id) && roster.answers(*id)
        })
        .map(|id| (id, roster.report_of_peer(id)))
}

impl<C> HealthHandler<'_, C> {
    /// Whether the snapshot that is needed, if any, may begin now. Called in every drain.
    pub fn admit_snapshot(&mut self, need: Option<Need>) -> bool {
        let before = self.health.turns.waiting.take();
        let Some(need) = need else { return false };
        let new = Waiting { need, since: self.cx.now(), index: self.machine.submitted() };
        let waiting = before.filter(|before| before.need == need).unwrap_or(new);
        if self.diagnosis().plan(waiting) == Plan::Save || is_on(Bug::SaveOutOfTurn) {
            return true;
        }
        self.health.turns.waiting = Some(waiting);
        false
    }

    /// Ends the turns that are over, and gives the next ones. Called at every tick.
    pub(super) fn give_turns(&mut self) {
        let (turns, clock) = (&mut self.health.turns, self.cx.clock);
        let Some(consensus) = self.phase.consensus().filter(|raft| raft.leads()) else {
            return turns.holders.clear();
        };
        let roster = Roster::new(self.cx, consensus, self.members);
        let reports = || other_voters(&roster).filter_map(|(id, report)| Some((id, report?)));
        let is_busy = |report: &MemberReport| report.outlook.wants_turn || is_saving(report);
        turns.holders.retain(|holder, _| reports().any(|(id, it)| id == *holder && is_busy(it)));
        // A member also saves without a turn: on request, or when its log is at its limit.
        for (id, _) in reports().filter(|(_, report)| is_saving(report)) {
            turns.holders.entry(id).or_insert(clock.now());
        }
        let turn_ticks = clock.elections(TURN_ELECTIONS_MIN).max(2 * self.snapshots.pause_ticks());
        let held = turns.holders.values().filter(|since| clock.since(**since) < turn_ticks).count();
        let turns_max = (roster.membership().voters().count().saturating_sub(1) / 2).max(1);
        // A new leader must first learn which members are saving.
        let has_reports = other_voters(&roster).all(|(_, report)| report.is_some());
        if held < turns_max && has_reports {
            let is_next = |(id, report): &(RaftId, &MemberReport)| {
                report.outlook.wants_turn
                    && !turns.has_turn(*id)
                    && consensus.transferee() != Some(*id)
            };
            if let Some((next, _)) = reports().find(is_next) {
                turns.holders.insert(next, clock.now());
            }
        }
        if !turns.holders.is_empty() {
            turns.held_at = clock.now();
        }
    }
}

impl<C> Diagnosis<'_, C> {
    /// Whether a snapshot keeps the state machine from applying entries, however briefly.
    pub(super) fn is_paused(&self) -> bool {
        self.snapshots.is_pausing() && !self.machine.has_failed()
    }

    /// Whether it is in a pause that is not known to be short.
    pub(super) fn is_saving(&self) -> bool {
        self.is_paused()
            && self.snapshots.pause_length(self.cx) != PauseLength::Short
            // The snapshot may be queued behind an `apply` that hangs.
            && (self.snapshots.has_reached(self.machine.applied())
                || self.machine_stuck_since().is_none())
    }

    pub(super) fn outlook(&self) -> SnapshotOutlook {
        SnapshotOutlook {
            wants_turn: self.health.turns.is_waiting(),
            pause: self.snapshots.pause_length(self.cx),
            due_percent: self.snapshots.due_percent(self.cx, self.machine.submitted()),
        }
    }

    /// Set if this leader has a successor, and waits with its snapshot until that has taken over.
    pub(super) fn successor_for_pause(&self) -> Option<Successor> {
        match self.plan(self.health.turns.waiting?) {
            Plan::HandOver(successor) => Some(successor),
            Plan::Save | Plan::Wait => None,
        }
    }

    fn plan(&self, waiting: Waiting) -> Plan {
        let Some(roster) = self.roster() else { return Plan::Save };
        let (consensus, pause) = (roster.consensus, self.snapshots.pause_length(self.cx));
        // It may have been offered the leadership because it was not saving.
        if consensus.is_candidate() {
            return Plan::Wait;
        }
        let is_coordinated = pause != PauseLength::Short
            && waiting.need != Need::Immediate
            && roster.membership().is_voter(roster.own_id)
            && !consensus.has_single_voter();
        match is_coordinated {
            false => Plan::Save,
            true if roster.leads() => self.plan_of_leader(&roster, waiting, pause),
            true if self.may_follower_save(&roster, waiting, pause) => Plan::Save,
            true => Plan::Wait,
        }
    }

    fn may_follower_save(&self, roster: &Roster<'_>, waiting: Waiting, pause: PauseLength) -> bool {
        let clock = roster.clock;
        // Until an entry of the new term is applied, no further proposal could be forwarded.
        let is_settled =
            roster.hears_leader() && !self.calls.has_proposals_before(roster.consensus.term());
        if waiting.need == Need::Pressing {
            return is_settled || pause == PauseLength::Unknown || clock.has_lasted(waiting.since);
        }
        match roster.leader_report() {
            Some(report) => report.has_turn && is_settled || report.is_unheard,
            None => clock.since(self.health.symptoms.led_at) >= clock.elections(PATIENCE_ELECTIONS),
        }
    }

    fn plan_of_leader(&self, roster: &Roster<'_>, waiting: Waiting, own: PauseLength) -> Plan {
        let reports = || other_voters(roster).filter_map(|(_, report)| report);
        // All members have the same state, so one that has saved it knows what to expect.
        let pause = reports().map(|report| report.outlook.pause).fold(own, PauseLength::max);
        if pause == PauseLength::Short {
            return Plan::Save;
        }
        if roster.consensus.transferee().is_some() {
            return Plan::Wait;
        }
        let (clock, turns) = (roster.clock, &self.health.turns);
        let is_within = |since: Tick, elections| clock.since(since) < clock.elections(elections);
        let hand_over = |applied_min, due_percent_max| {
            let successor = Successor { applied_min, due_percent_max };
            let is_possible = pause == PauseLength::Long
                && self.health.handover.has_successor(roster, turns, successor);
            is_possible.then_some(Plan::HandOver(successor))
        };
        if waiting.need == Need::Pressing {
            let plan = hand_over(0, u8::MAX).filter(|_| is_within(waiting.since, 1));
            return plan.unwrap_or(Plan::Save);
        }
        // A transfer of leadership would interrupt these.
        if !self.changes.is_empty() || self.snapshots.is_sending() {
            return Plan::Wait;
        }
        let is_patient = is_within(waiting.since, PATIENCE_ELECTIONS);
        let due_percent_max = if is_patient { RECENT_PERCENT_MAX } else { u8::MAX };
        if let Some(plan) = hand_over(waiting.index, due_percent_max) {
            return plan;
        }
        let good = Successor { applied_min: waiting.index, due_percent_max: RECENT_PERCENT_MAX };
        let may_become_good = |report: &MemberReport| {
            use Impairment::{Lags, MachineStuck, Saving};
            let is_passing = |impairment| matches!(impairment, Saving | MachineStuck | Lags);
            report.impairment.map_or(!good.accepts(report), is_passing)
        };
        let waits = is_within(waiting.since.max(turns.held_at), PATIENCE_ELECTIONS)
            && is_within(waiting.since, SAVING_ELECTIONS_MAX)
            && other_voters(roster).any(|(_, report)| report.is_none_or(may_become_good));
        if waits {
            Plan::Wait
        } else {
            Plan::Save
        }
    }
}
