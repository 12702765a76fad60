//! One rank picks the leader: fitness first, then the voters that a member reaches, then priority.
//!
//! Each member computes its own rank, and reports it to the leader. A follower admits trouble
//! earlier than a leader acts on it. So trouble that hits all members at once moves nothing.

use super::diagnosis::Diagnosis;
use crate::deliberate::{Bug, is_on};
use crate::machine::standing::ClassFit;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::MemberRecord;
use crate::replica::members::Roster;
use crate::types::ids::RaftId;
use crate::types::report::{Impairment, LeaderFitness, LeaderRank};

impl<C> Diagnosis<'_, C> {
    /// `impairment` is the current one.
    pub(super) fn rank(&self, impairment: Option<Impairment>) -> LeaderRank {
        let peers = self.members.peers();
        let is_reached = |voter: &&MemberRecord| !peers.is_silent(voter.identity());
        let reached_voters = self.members.membership().voters().filter(is_reached).count() as u32;
        LeaderRank { fitness: self.fitness(impairment), reached_voters, priority: self.priority() }
    }

    fn fitness(&self, impairment: Option<Impairment>) -> LeaderFitness {
        let leads = self.phase.leads();
        let clock = self.cx.clock;
        let grace_ticks = if leads { clock.elections(1) } else { clock.elections(1) / 2 };
        let lasts = |since: Tick| clock.since(since) >= grace_ticks;
        let is_unfit = self.health.leader_transfer.is_stopping()
            || self.machine.is_absent()
            || self.is_out_of_service()
            || self.class_difference().is_some()
            // A transfer would keep the rejection of its batch out of the log.
            || self.calls.evaluator().hangs(self.cx) && !self.calls.evaluator().has_batch()
            || self.machine.loss().is_some()
            || self.machine.comparisons().is_outvoted(self.cx.raft_id())
            || self.cx.outbox.space().refuses_since.is_some_and(lasts)
            || self.disk_waits_since().is_some_and(lasts)
            || self.machine_waits_since().is_some_and(|it| lasts(it) && !self.is_within_grace(it))
            || !leads && impairment.is_some_and(|it| !it.is_mild());
        // A leader is degraded only if it fails others. Under a heavy load, all members lag.
        let is_degraded = self.health.pauses.is_long_one_due()
            || self.snapshots.warning().is_some()
            || self.is_log_unreadable()
            || self.lacks_resources()
            || !leads && impairment.is_some();
        if is_unfit {
            LeaderFitness::Unfit
        } else if self.health.leader_transfer.is_drained()
            || self.cx.class_fit == Some(ClassFit::Migrates)
        {
            LeaderFitness::Drained
        } else if is_degraded {
            LeaderFitness::Degraded
        } else {
            LeaderFitness::Fit
        }
    }

    /// Why the class of a replicated object cannot run commands on its state.
    pub(super) fn class_difference(&self) -> Option<&str> {
        match &self.cx.class_fit {
            Some(ClassFit::Differs(why)) => Some(why),
            _ => None,
        }
    }

    /// A leader comes first if a caller has chosen it, and while it sends a snapshot, which a
    /// preferred member may have failed to do.
    fn priority(&self) -> i64 {
        let leader_transfer = &self.health.leader_transfer;
        let comes_first = |roster: Roster<'_>| {
            roster.leads()
                && (leader_transfer.is_chosen_in(roster.consensus.term())
                    || self.snapshots.recipients().any(|to| roster.answers(to)))
        };
        if leader_transfer.is_drained() {
            i64::MIN
        } else if self.roster().is_some_and(comes_first) {
            i64::MAX
        } else {
            self.cx.options.group.priority
        }
    }

    /// Whether a transfer that a member can use is worth waiting for a state machine that is stuck:
    /// see `snapshots/preparation.rs`.
    fn is_within_grace(&self, stuck_since: Tick) -> bool {
        let Some(roster) = self.roster() else { return false };
        let can_store = |to| {
            let report = roster.report_of_peer(to);
            report.is_some_and(|it| it.impairment != Some(Impairment::SnapshotNotStored))
        };
        self.snapshots.recipients().any(can_store)
            && self.snapshots.preparation().is_within_grace(&self.cx.clock, stuck_since)
    }
}

/// The rank of another voter, if it could take over now: it has caught up, is not unfit, and
/// reaches a majority.
pub fn of_successor(roster: &Roster<'_>, voter: RaftId) -> Option<LeaderRank> {
    let majority = roster.membership().voters().count() as u32 / 2 + 1;
    // One that has not reported to this leader yet is better only than an unfit leader.
    let unknown = LeaderRank {
        fitness: LeaderFitness::Drained,
        reached_voters: majority,
        priority: i64::MIN,
    };
    let mut rank = roster.report_of_peer(voter).map_or(unknown, |report| report.rank);
    if is_on(Bug::OfferLeadershipBlindly) {
        rank.fitness = LeaderFitness::Fit;
    }
    let is_able = rank.fitness > LeaderFitness::Unfit && rank.reached_voters >= majority;
    (is_able && !roster.membership().is_witness(voter) && roster.can_take_over(voter))
        .then_some(rank)
}

/// All voters that could take over now.
pub fn successors<'a>(roster: &'a Roster<'_>) -> impl Iterator<Item = (RaftId, LeaderRank)> + 'a {
    let others =
        roster.membership().voters().map(MemberRecord::raft_id).filter(|id| *id != roster.own_id);
    others.filter_map(|id| Some((id, of_successor(roster, id)?)))
}
