//! Voters that reach the leader, but not each other.
//!
//! The group does not need those connections until it loses its leader, so nothing else would show that they are missing. Members
//! report whom they cannot dial. Only the leader can tell a broken link from a member that is down.

use super::core::Replica;
use super::membership::Member;
use super::report::MemberSet;
use crate::types::ids::RaftId;

const ADVICE: &str = "if a node has moved, `raftctl set-address` tells the others";

impl<C> Replica<C> {
    /// Whether two members can connect to each other, as far as they have told this leader.
    pub(super) fn are_linked(&self, one: RaftId, other: RaftId) -> bool {
        one == other || !self.cannot_dial(one, other) && !self.cannot_dial(other, one)
    }

    fn cannot_dial(&self, from: RaftId, to: RaftId) -> bool {
        let peer = self.peer_health.get(from).filter(|_| to != self.meta.raft_id && to != from);
        peer.is_some_and(|peer| peer.reported.unreachable.contains(to))
    }

    /// The voters besides this leader that store entries.
    fn working_followers(&self) -> impl Iterator<Item = &Member> {
        let works = |voter: &&Member| {
            voter.raft_id != self.meta.raft_id && self.stores_entries(voter.raft_id)
        };
        self.membership.voters().filter(works)
    }

    fn has_vote(&self, raft_id: RaftId) -> bool {
        self.membership.voters().any(|voter| voter.raft_id == raft_id)
    }

    /// The working voters with which a voter has no link.
    pub(super) fn unlinked_from(&self, voter: RaftId) -> MemberSet {
        if !self.peer_health.has_dial_reports() || !self.has_vote(voter) {
            return MemberSet::default();
        }
        let others = self.working_followers().map(|other| other.raft_id);
        MemberSet::of(others.filter(|other| !self.are_linked(voter, *other)))
    }

    /// Of `spare` failures, how many leave a voter that can be elected, if this leader is among them.
    pub(super) fn failures_with_election(&self, spare: u64) -> u64 {
        if !self.peer_health.has_dial_reports() {
            return spare;
        }
        let followers: Vec<RaftId> = self.working_followers().map(|voter| voter.raft_id).collect();
        let votes_for = |candidate: &RaftId| {
            followers.iter().filter(|voter| self.are_linked(**voter, *candidate)).count() as u64
        };
        let votes: Vec<u64> = followers.iter().map(votes_for).collect();
        let majority = self.membership.voters().count() as u64 / 2 + 1;
        // Each failure besides the leader's may take a candidate, and a vote from each of the others.
        let is_tolerated = |failures: &u64| {
            let candidates = votes.iter().filter(|votes| **votes >= majority + failures - 1);
            candidates.count() as u64 >= *failures
        };
        (1..=spare).take_while(is_tolerated).count() as u64
    }

    /// The working voters that a voter cannot dial, as the words that follow "node 3".
    pub(super) fn link_problem_of(&self, voter: RaftId) -> Option<String> {
        let missed = self.working_followers().filter(|to| self.cannot_dial(voter, to.raft_id));
        let missed: Vec<String> =
            missed.map(|to| format!("node {} at {}", to.node_id, to.address)).collect();
        (!missed.is_empty() && self.has_vote(voter))
            .then(|| format!("cannot connect to {} ({ADVICE})", missed.join(" and ")))
    }

    /// Whether the leader has named missing links of this replica since it started, or for an election timeout. The link to a voter
    /// that has just restarted takes a moment.
    pub(super) fn lacks_links(&self) -> bool {
        self.leader_report().is_some_and(|report| !report.unlinked.is_empty())
            && self.peer_health.linked_at().is_none_or(|at| self.is_long(at))
    }

    pub(super) fn describe_missing_links(&self) -> String {
        let unlinked = self.leader_report().map(|report| report.unlinked).unwrap_or_default();
        let listed = self.membership.get(self.meta.raft_id).map_or("", |own| &own.address);
        let describe = |Member { node_id, address, .. }: &Member| match self
            .peer_health
            .dial_failure(*node_id)
        {
            Some(why) => format!("this node cannot connect to node {node_id} at {address} ({why})"),
            None => format!("node {node_id} cannot connect to this node at {listed}"),
        };
        let voters = self.membership.voters().filter(|voter| unlinked.contains(voter.raft_id));
        let mut causes: Vec<String> = voters.map(describe).collect();
        let actual = &self.options.node.advertised_address;
        if !actual.is_empty() && actual != listed {
            causes.push(format!("this node is at {actual}, but listed at {listed}"));
        }
        causes.push(ADVICE.to_string());
        format!("an election may fail: {}", causes.join("; "))
    }
}
