//! How many voters help a leader to commit, and how many of them the group can lose.

use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::replica::members::{Reports, Roster};
use crate::types::ids::RaftId;
use crate::types::report::Impairment;

pub struct Quorum<'a> {
    pub roster: Roster<'a>,
    /// This replica's log accepts entries, and its disk responds.
    pub is_own_log_usable: bool,
}

impl Quorum<'_> {
    /// Whether a member helps to commit. One that answers may still have a disk that is full or
    /// hangs, or wait for a snapshot.
    pub fn stores_entries(&self, member: RaftId) -> bool {
        let roster = &self.roster;
        let peers = self.roster.peers();
        let takes_entries = if member == roster.own_id {
            self.is_own_log_usable
        } else {
            peers.get(member).is_some_and(|peer| {
                !peer.is_disconnected
                    && !peer.reported.refuses_entries
                    && !peer.reported.is_unavailable
            })
        };
        let keeps_up =
            roster.consensus.matched(member) >= Some(peers.sampled_commit_index().max(1));
        roster.answers(member) && !self.ignores_leader(member) && takes_entries && keeps_up
    }

    /// Whether a member answers neither heartbeats nor entries. One that this leader cannot reach
    /// may still be heard, since it asks for votes or for a leader.
    fn ignores_leader(&self, member: RaftId) -> bool {
        let peers = self.roster.peers();
        let clock = self.roster.clock;
        let answered_at = peers.get(member).and_then(|it| it.answered_at.max(it.acknowledged_at));
        member != self.roster.own_id
            && peers.leads_since().is_some_and(|since| clock.has_lasted(since))
            && !answered_at.is_some_and(|at| clock.is_recent(at))
    }

    /// How many voters other than `without` store entries, beyond the majority that is needed.
    /// `None` if they are no majority.
    pub fn spare_voters(&self, without: Option<RaftId>) -> Option<u64> {
        let membership = self.roster.membership();
        let spare_among = |votes: fn(&MemberRecord) -> bool| {
            let voters = membership.members.iter().filter(|member| votes(member));
            let stores = |voter: &&MemberRecord| {
                Some(voter.raft_id()) != without && self.stores_entries(voter.raft_id())
            };
            voters.clone().filter(stores).count().checked_sub(voters.count() / 2 + 1)
        };
        let mut spare = spare_among(|member| member.role() == ConfiguredRole::Voter)?;
        if membership.is_joint() {
            spare = spare.min(spare_among(|member| member.outgoing)?);
        }
        Some(spare as u64)
    }

    /// How many more voters may fail before the group stops committing. 0 if there is no leader.
    pub fn failures_tolerated(&self) -> u64 {
        if self.roster.leads() {
            self.failures_with_election(self.spare_voters(None).unwrap_or(0))
        } else {
            self.roster.leader_report().map_or(0, |report| report.failures_tolerated)
        }
    }

    /// Whether the other voters are a majority that stores entries, and one of them can lead and be
    /// elected. For that, it and its electors must be linked, and it must have its state durably.
    pub fn survives_without(&self, reports: &Reports<'_>, member: RaftId) -> bool {
        let membership = reports.membership();
        let remains = |voter| voter != member && self.stores_entries(voter);
        let can_lead = |candidate| {
            remains(candidate)
                && reports.impairment_of(candidate).is_none_or(Impairment::is_mild)
                && !reports.has_lost_snapshot(candidate)
                && membership
                    .is_majority(|voter| remains(voter) && self.are_linked(voter, candidate))
        };
        if !membership.is_voter(member) {
            let voters = || membership.voters().map(MemberRecord::raft_id);
            return !voters().any(|voter| reports.has_lost_snapshot(voter))
                || voters().any(|voter| reports.has_durable_state(voter));
        }
        self.spare_voters(Some(member)).is_some()
            && membership.full_voters().any(|voter| can_lead(voter.raft_id()))
    }

    /// This leader's diagnosis of a member, worded to follow "node 3".
    pub fn problem_of(&self, reports: &Reports<'_>, member: RaftId) -> Option<String> {
        let listed = reports.membership().get(member)?;
        let peers = reports.peers();
        if !reports.answers(member) || peers.get(member).is_some_and(|peer| peer.is_disconnected) {
            return Some(reports.silence_of(listed));
        }
        if peers.get(member).is_some_and(|peer| peer.answered_at.is_none()) && listed.awaits_vote {
            return Some("waits for the state of the recovered group".to_string());
        }
        if self.ignores_leader(member) {
            let cause = peers.describe_dial_failure(listed.node_id);
            return Some(format!("sends messages, but does not answer those of the leader{cause}"));
        }
        let refuses = || reports.report_of(member).is_some_and(|report| report.refuses_entries);
        let description = match reports.impairment_of(member) {
            Some(impairment) => impairment.description(),
            None if refuses() => "accepts no entries",
            None if !self.stores_entries(member) => Impairment::Lags.description(),
            None => return None,
        };
        let is_returning =
            reports.membership().of_node(listed.node_id).any(|old| old.raft_id() < member);
        Some(format!("{}{description}", if is_returning { "was emptied, and " } else { "" }))
    }
}
