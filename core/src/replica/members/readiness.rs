//! A change of the voters begins only when every new voter, and a majority of the future voters, is
//! *ready*.
//!
//! Raft makes any change safe for the log. But a group stops for good if most of its new voters are
//! away, and a program loses its data if it deletes a removed replica while the new ones only have
//! the log. A member is ready if it has answered a heartbeat since the change was requested, its
//! log has caught up, and its state machine has applied everything that was committed then.

use super::roster::{Reports, Roster};
use crate::deliberate::{Bug, is_on};
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// What the members must have reached for one change.
#[derive(Clone, Copy)]
pub struct Readiness {
    /// The commit index when the change was requested.
    pub index: Index,
    /// How many heartbeat responses this leader had got when it first heard of the change.
    pub report_count: u64,
}

impl Readiness {
    /// A change that keeps the voters needs none of them to be ready. `failing` has the members to
    /// which the transfers of a snapshot keep failing.
    ///
    /// **Errors**: why the change to `next` may not begin yet: `MembershipBusy` if a new voter is
    /// catching up, and otherwise `Busy`.
    pub fn check(
        &self,
        reports: &Reports<'_>,
        next: &Membership,
        failing: &[RaftId],
    ) -> Result<()> {
        let now = reports.membership();
        let id = |voter: &MemberRecord| voter.raft_id();
        let keeps_voters = next.voters().map(id).eq(now.voters().map(id));
        if !keeps_voters && !is_on(Bug::CountVotersThatAreAway) {
            self.check_voters(reports, next, failing)?;
        }
        self.risk_to_state(reports, next)
            .map_or(Ok(()), |why| Err(Error::rejected(Code::Busy, why)))
    }

    fn check_voters(
        &self,
        reports: &Reports<'_>,
        next: &Membership,
        failing: &[RaftId],
    ) -> Result<()> {
        // A member that restores refuses further snapshots.
        let gets_no_state =
            |id| failing.contains(&id) && reports.impairment_of(id) != Some(Impairment::Restoring);
        let advances = |id| is_catching_up(reports, id) && !gets_no_state(id);
        let why_not = |it: &MemberRecord| {
            let id = it.raft_id();
            let mut why = self.unready_reason(reports, it)?;
            if gets_no_state(id) {
                why += ", and the transfers of a snapshot to it keep failing";
            }
            Some((id, why))
        };
        let unready: Vec<(RaftId, String)> = next.voters().filter_map(why_not).collect();
        let new = unready.iter().filter(|(id, _)| !reports.membership().is_voter(*id));
        if let Some((id, why)) = new.min_by_key(|(id, _)| advances(*id)) {
            let code = if advances(*id) { Code::MembershipBusy } else { Code::Busy };
            return Err(Error::rejected(code, why));
        }
        let voters = next.voters().count();
        let needed = voters / 2 + 1;
        if voters - unready.len() >= needed {
            return Ok(());
        }
        let causes = Vec::from_iter(unready.into_iter().map(|(_, why)| why)).join(", and ");
        let message = format!(
            "{needed} of the {voters} voters that the group would have must be ready, but {causes}"
        );
        Err(Error::rejected(Code::Busy, message))
    }

    /// Why the members that leave may have the last durable copy of the state.
    fn risk_to_state(&self, reports: &Reports<'_>, next: &Membership) -> Option<String> {
        let is_lost = |voter: &MemberRecord| reports.has_lost_snapshot(voter.raft_id());
        let has_snapshot = |voter: &MemberRecord| {
            self.has_reported(reports, voter.raft_id())
                && reports.has_durable_state(voter.raft_id())
        };
        let lacking = next.voters().find(|voter| is_lost(voter))?;
        if next.voters().any(has_snapshot) {
            return None;
        }
        let may_have_it = |member: &&MemberRecord| {
            let id = member.raft_id();
            let is_demoted = reports.membership().is_voter(id) && !next.is_voter(id);
            (is_demoted || next.get(id).is_none()) && !is_lost(member)
        };
        let leaving = reports.membership().full_members().find(may_have_it)?;
        Some(format!(
            "node {} may have the last usable snapshot: node {} has none, and no other voter that \
             the group would have is known to have one",
            leaving.node_id, lacking.node_id
        ))
    }

    fn unready_reason(&self, reports: &Reports<'_>, member: &MemberRecord) -> Option<String> {
        let raft_id = member.raft_id();
        let node_id = member.node_id;
        if !self.has_reported(reports, raft_id) {
            // A new address is not dialed before the change is complete.
            let listed = reports.membership().get(raft_id).unwrap_or(member);
            return Some(reports.describe_silence(listed));
        }
        let is_unready = |impairment: &Impairment| {
            use Impairment::{DiskHangs, LogFull, SnapshotNotStored, Stopping};
            matches!(impairment, Stopping | LogFull | DiskHangs | SnapshotNotStored)
                || impairment.lacks_state() && !is_on(Bug::PromoteAVoterWithoutState)
        };
        if let Some(impairment) = reports.impairment_of(raft_id).filter(is_unready) {
            return Some(format!("node {node_id} {}", impairment.description()));
        }
        if !reports.is_up_to_date(raft_id) {
            let matched = reports.consensus.matched(raft_id).unwrap_or(0);
            let last = reports.consensus.last_index();
            let cause = match trouble_of_sender(reports, raft_id) {
                Some(own) => {
                    format!(", and the leader, which must send its state, {}", own.description())
                }
                None => String::new(),
            };
            return Some(format!(
                "node {node_id} has the log up to index {matched} of {last} only{cause}"
            ));
        }
        let applied = reports.last_report_of(raft_id).applied_index;
        let index = self.index;
        (applied < index && !is_on(Bug::PromoteAVoterWithoutState)).then(|| {
            let is_saving = reports.impairment_of(raft_id) == Some(Impairment::Saving);
            let cause = if is_saving { "is saving a snapshot, and " } else { "" };
            format!(
                "the state machine of node {node_id} {cause}has applied index {applied} of {index} \
                 only"
            )
        })
    }

    /// Whether a member has answered a heartbeat since the change was requested, and still answers.
    fn has_reported(&self, roster: &Roster<'_>, raft_id: RaftId) -> bool {
        let is_new = roster.peers().has_reported_after(raft_id, self.report_count);
        raft_id == roster.own_id || is_new && roster.report_of_peer(raft_id).is_some()
    }
}

/// Whether a member answers, and neither it nor the leader reports anything that keeps it from
/// getting the state.
fn is_catching_up(reports: &Reports<'_>, member: RaftId) -> bool {
    use Impairment::{Lags, LogBehind, Restoring, Saving};
    let is_well = |it| matches!(it, Lags | LogBehind | Restoring | Saving);
    reports.report_of(member).is_some_and(|report| report.impairment.is_none_or(is_well))
        && trouble_of_sender(reports, member).is_none()
}

/// Why the leader cannot send the snapshot that a member needs.
fn trouble_of_sender(reports: &Reports<'_>, member: RaftId) -> Option<Impairment> {
    use Impairment::{Shortage, SnapshotsFail};
    let consensus = reports.consensus;
    let own = reports.own.impairment?;
    let needs_snapshot =
        consensus.matched(member).unwrap_or(0) < consensus.log().compacted_index().max(1);
    let cannot_send = own.lacks_state() || matches!(own, SnapshotsFail | Shortage);
    (needs_snapshot && cannot_send).then_some(own)
}
