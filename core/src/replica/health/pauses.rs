//! A leader lets another voter lead before a snapshot pauses its state machine for long.
//!
//! It counts as degraded while that snapshot is due, and saves anyway if no successor appears.
//! Followers do not wait for each other: their limits are staggered (`snapshots/schedule.rs`).

use super::diagnosis::Diagnosis;
use super::leader_transfer::COOLDOWN_ELECTIONS_MAX;
use super::{HealthHandler, rank};
use crate::deliberate::{Bug, is_on};
use crate::replica::data::clock::Tick;
use crate::replica::members::Roster;
use crate::replica::snapshots::SnapshotNeed;
use crate::types::report::{Impairment, LeaderFitness, MemberReport, PauseLength};

#[derive(Default)]
pub struct SnapshotPauses {
    waiting: Option<DeferredSnapshot>,
}

/// The snapshot that is due, and has not begun.
#[derive(Clone, Copy)]
struct DeferredSnapshot {
    need: SnapshotNeed,
    leads: bool,
    /// Since when the replica has had this need in this role.
    since: Tick,
    plan: PausePlan,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PausePlan {
    Save,
    Wait,
    /// Wait, and count as degraded meanwhile.
    GiveWay,
}

impl SnapshotPauses {
    pub fn is_idle(&self) -> bool {
        self.waiting.is_none()
    }

    pub fn is_long_one_due(&self) -> bool {
        self.waiting.is_some_and(|waiting| waiting.plan == PausePlan::GiveWay)
    }
}

impl<C> HealthHandler<'_, C> {
    /// Whether the snapshot that is needed, if any, may begin now. Called in every drain.
    pub fn admit_snapshot(&mut self, need: Option<SnapshotNeed>) -> bool {
        let before = self.health.pauses.waiting.take();
        let Some(need) = need else { return false };
        let leads = self.phase.leads();
        let since = match before {
            Some(before) if (before.need, before.leads) == (need, leads) => before.since,
            _ => self.cx.now(),
        };
        if before.is_some_and(|before| before.leads && before.plan == PausePlan::GiveWay) && !leads
        {
            // That transfer was routine, and must not delay the one before the next snapshot.
            self.health.leader_transfer.end_cooldown();
        }
        let plan = self.diagnosis().plan(need, since);
        if plan == PausePlan::Save || is_on(Bug::SaveOutOfTurn) {
            return true;
        }
        self.health.pauses.waiting = Some(DeferredSnapshot { need, leads, since, plan });
        false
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

    fn plan(&self, need: SnapshotNeed, since: Tick) -> PausePlan {
        let Some(roster) = self.roster() else { return PausePlan::Save };
        let consensus = roster.consensus;
        let pause = self.snapshots.pause_length(self.cx);
        // It may have been offered the leadership because it was not saving.
        if consensus.is_candidate() {
            return PausePlan::Wait;
        }
        if pause == PauseLength::Short
            || need == SnapshotNeed::Immediate
            || !consensus.is_one_of_several_voters()
        {
            return PausePlan::Save;
        }
        if roster.leads() {
            return self.plan_of_leader(&roster, need, since, pause);
        }
        // Until an entry of the new term is applied, no further proposal could be forwarded.
        let is_settled =
            roster.hears_leader() && !self.calls.has_proposals_before(consensus.term());
        if is_settled || roster.clock.has_lasted(since) {
            PausePlan::Save
        } else {
            PausePlan::GiveWay
        }
    }

    fn plan_of_leader(
        &self,
        roster: &Roster<'_>,
        need: SnapshotNeed,
        since: Tick,
        own: PauseLength,
    ) -> PausePlan {
        let clock = roster.clock;
        let reports =
            || roster.membership().voters().filter_map(|it| roster.report_of_peer(it.raft_id()));
        // All members have the same state, so one that has saved it knows what to expect.
        let pause = reports().map(|report| report.pause).fold(own, PauseLength::max);
        if pause == PauseLength::Short {
            return PausePlan::Save;
        }
        // A transfer of leadership would interrupt that of the state.
        if need == SnapshotNeed::Routine && self.snapshots.is_sending() {
            return PausePlan::Wait;
        }
        let is_long = pause == PauseLength::Long;
        let has_successor =
            is_long && rank::successors(roster).any(|(_, it)| it.fitness == LeaderFitness::Fit);
        let is_busy = |report: &MemberReport| {
            use Impairment::{Lags, MachineStuck, Saving};
            matches!(report.impairment, Some(Saving | MachineStuck | Lags))
        };
        // The reports take a moment to show that the others have begun to save.
        let is_early = !clock.has_lasted(since);
        let may_get_successor = match need {
            SnapshotNeed::Routine
                if clock.since(since) < clock.elections(COOLDOWN_ELECTIONS_MAX) =>
            {
                is_early || has_successor || reports().any(is_busy)
            }
            _ => is_early && has_successor,
        };
        if !may_get_successor && roster.consensus.transferee().is_none() {
            PausePlan::Save
        } else if is_long {
            PausePlan::GiveWay
        } else {
            PausePlan::Wait
        }
    }
}
