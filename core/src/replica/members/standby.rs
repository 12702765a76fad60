//! Learners that take the vote of a voter that has gone.
//!
//! A *joiner* is a learner that runs with `join`. It takes the vote of a voter of its own kind that
//! stops or stays silent, and that voter is removed. Any other learner takes a vote only after
//! `standby_after_ms`, and the voter becomes a learner.
//!
//! The membership marks a joiner as a *standby* while it keeps up. So a voter knows when to wait
//! before it stops. A catalog has no standbys, since its groups would not follow its votes.

use super::changes::ChangeHandler;
use super::roster::Reports;
use super::witness;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::types::change::Change;
use crate::types::ids::{FEATURE_LEVEL_STANDBYS, RaftId};
use crate::types::report::Impairment;

/// A voter has gone after this many election timeouts of silence, or after one if its connection
/// has ended.
const SILENT_ELECTIONS: u64 = 5;

/// Whether this replica is a joiner.
pub fn wants_vote<C>(cx: &Context<C>, membership: &Membership) -> bool {
    cx.options.is_joiner
        && !cx.options.is_catalog
        && membership.feature_level >= FEATURE_LEVEL_STANDBYS
        && membership.get(cx.raft_id()).is_some_and(|own| !own.is_or_becomes_voter())
}

pub fn is_joiner(reports: &Reports<'_>, member: RaftId) -> bool {
    reports.report_of(member).is_some_and(|report| report.wants_vote)
}

/// A joiner with a mild impairment is ready, so it must be able to take a vote.
fn can_take_vote(reports: &Reports<'_>, member: &MemberRecord) -> bool {
    let id = member.raft_id();
    !member.is_or_becomes_voter()
        && reports.report_of(id).is_some_and(|it| it.impairment != Some(Impairment::StateDiffers))
        && reports.can_take_over(id)
        && reports.membership().of_node(member.node_id).count() == 1
}

/// For how many ticks this leader has not heard from a member.
fn silent_ticks(reports: &Reports<'_>, member: RaftId, leads_since: Tick) -> u64 {
    if member == reports.own_id {
        return 0;
    }
    reports.clock.since(reports.peers().heard_at(member).max(leads_since))
}

fn has_gone(reports: &Reports<'_>, voter: RaftId, leads_since: Tick) -> bool {
    let has_ended = reports.peers().get(voter).is_some_and(|peer| peer.is_disconnected);
    let elections = if has_ended { 1 } else { SILENT_ELECTIONS };
    reports.impairment_of(voter) == Some(Impairment::Stopping)
        || silent_ticks(reports, voter, leads_since) >= reports.clock.elections(elections)
}

pub fn is_present(reports: &Reports<'_>, member: RaftId) -> bool {
    member == reports.own_id || reports.answers(member) && reports.peers().is_connected(member)
}

fn keeps_up(reports: &Reports<'_>, member: RaftId) -> bool {
    is_present(reports, member)
        && reports.consensus.matched(member) >= Some(reports.peers().sampled_commit_index())
}

/// A joiner is ready once it is a standby. That waits while a voter is missing, or whoever replaces
/// the servers would stop a second one.
fn is_standby(reports: &Reports<'_>, member: &MemberRecord, leads_since: Tick) -> bool {
    let id = member.raft_id();
    if member.is_standby {
        return !reports.clock.has_lasted(leads_since)
            || is_joiner(reports, id) && keeps_up(reports, id);
    }
    let mut alike = reports.membership().voters().filter(|it| it.is_witness == member.is_witness);
    is_joiner(reports, id)
        && can_take_vote(reports, member)
        && alike.all(|voter| is_present(reports, voter.raft_id()))
}

impl<C> ChangeHandler<'_, C> {
    /// Lets joiners take votes, and keeps the marks of the learners true. Called at every tick of a
    /// leader.
    pub fn serve_joiners(&mut self) {
        let membership = self.members.membership();
        let Some(since) = self.members.peers().leads_since() else { return };
        if membership.members.iter().all(MemberRecord::is_or_becomes_voter) {
            return;
        }
        let steps = self.joiners_change(since);
        if !steps.is_empty() && !self.cx.is_witness() {
            self.decide(steps);
        }
        let reports = self.reports();
        let mut members = membership.members.clone();
        for member in &mut members {
            member.is_standby = is_standby(&reports, member, since);
            // Automatic changes are decided anew at each election tick.
            member.is_promoting &= !reports.clock.has_lasted(since)
                || keeps_up(&reports, member.raft_id())
                    && !(reports.clock.is_election_tick() && self.changes.is_empty());
        }
        if members != membership.members && self.check_idle().is_ok() {
            self.consensus.propose_configuration(&ConfChange::mark(membership, &members));
        }
    }

    /// All voters that have gone are replaced at once, since none of them counts as ready.
    fn joiners_change(&self, leads_since: Tick) -> Vec<Change> {
        let reports = self.reports();
        let membership = reports.membership();
        let is_ready =
            |it: &&MemberRecord| is_joiner(&reports, it.raft_id()) && can_take_vote(&reports, it);
        let mut joiners = Vec::from_iter(membership.members.iter().filter(is_ready));
        let mut steps = Vec::new();
        for gone in membership.voters().filter(|it| has_gone(&reports, it.raft_id(), leads_since)) {
            let is_alike =
                |it: &&MemberRecord| witness::is_witness(&reports, it.raft_id()) == gone.is_witness;
            if let Some(position) = joiners.iter().position(is_alike) {
                let joiner = joiners.remove(position);
                steps.push(Change::promote(joiner.node_id).of(joiner.incarnation()));
                steps.push(Change::remove(gone.node_id).of(gone.incarnation()));
            }
        }
        steps
    }

    /// The change with which a learner takes the vote of a member that has been away for
    /// `standby_after_ms`.
    pub(super) fn standby_change(&self, leads_since: Tick) -> Option<Vec<Change>> {
        let after_ms = Some(self.cx.options.group.standby_after_ms).filter(|ms| *ms > 0)?;
        let reports = self.reports();
        let membership = reports.membership();
        let grace_ticks = reports.clock.ticks(after_ms).max(reports.clock.elections(1));
        let away = membership
            .voters()
            .find(|voter| silent_ticks(&reports, voter.raft_id(), leads_since) >= grace_ticks)?;
        let next = membership.members.iter().find(|member| {
            can_take_vote(&reports, member)
                && reports.impairment_of(member.raft_id()).is_none()
                && !is_joiner(&reports, member.raft_id())
                && (away.is_witness || !witness::is_witness(&reports, member.raft_id()))
        })?;
        tracing::info!(
            group = self.cx.group_id(),
            member = next.node_id,
            "node {}, a learner, takes over the vote of node {}, which is unreachable",
            next.node_id,
            away.node_id
        );
        let demote = Change::demote(away.node_id).of(away.incarnation());
        Some(vec![Change::promote(next.node_id).of(next.incarnation()), demote])
    }
}
