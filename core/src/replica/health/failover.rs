//! Elects a successor at once when the leader's process is gone.
//!
//! When a process dies, its host closes its connections and refuses new ones. A follower that sees
//! both forgets its leader, and asks for pre-votes. Members that still trust the leader ignore
//! that, so an election needs a majority that has seen the refusal, or has timed out.
//!
//! The followers all begin within milliseconds, and would split the vote. So they are ranked, by
//! their logs and then pseudo-randomly. A contender withdraws for a better one, and repeats its
//! request to a worse one, which may have ignored the first. Only liveness depends on the ranking.

use raft::eraftpb::{Message, MessageType};

use super::HealthHandler;
use crate::deliberate::{is_on, Bug};
use crate::replica::data::clock::{mix, Tick};
use crate::types::ids::{Index, NodeId, RaftId, Term};

/// The term and the index of a voter's last entry, and a tiebreaker. The highest should win.
type Rank = (Term, Index, u64);

/// The contest for the place of a leader that is gone. It lasts for at most an election timeout.
pub struct Contest {
    /// The term of that leader.
    term: Term,
    since: Tick,
    /// The best contender so far.
    best: Rank,
    /// The worse contenders to which this replica has repeated its request.
    answered: Vec<RaftId>,
}

impl<C> HealthHandler<'_, C> {
    /// The connections to a node have ended, and its host refuses a new one.
    pub fn on_connection_refused(&mut self, node_id: NodeId) {
        let may_campaign = self.diagnosis().may_campaign() && self.phase.is_running();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let is_leaders = self.members.node_of(consensus.leader()) == Some(node_id);
        if !is_leaders || is_on(Bug::TrustALeaderThatIsGone) {
            return;
        }
        consensus.forget_leader();
        if !may_campaign || !consensus.is_voter() {
            return;
        }
        let (term, end) = (consensus.term(), (consensus.last_term(), consensus.last_index()));
        consensus.campaign();
        let (since, best) = (self.cx.now(), self.rank(term, self.cx.raft_id(), end));
        self.health.contest = Some(Box::new(Contest { term, since, best, answered: Vec::new() }));
    }

    /// Whether raft-rs may see a message. A request for a pre-vote is withheld if a better
    /// contender is known.
    pub fn admit_pre_vote(&mut self, message: &Message) -> bool {
        let (Some(consensus), MessageType::MsgRequestPreVote) =
            (self.phase.consensus(), message.get_msg_type())
        else {
            return true;
        };
        let (term, clock, from) = (consensus.term(), self.cx.clock, RaftId::new(message.from));
        let is_over = |contest: &mut Box<Contest>| {
            contest.term != term
                || consensus.leader() != RaftId::NONE
                || clock.has_lasted(contest.since)
        };
        self.health.contest.take_if(is_over);
        let rank = self.rank(term, from, (message.log_term, message.index));
        let contest = self.health.contest.as_mut().filter(|_| message.term == term + 1);
        let (Some(contest), Some(consensus)) = (contest, self.phase.consensus_mut()) else {
            return true;
        };
        if rank >= contest.best {
            contest.best = rank;
            consensus.step_down();
            return true;
        }
        if !contest.answered.contains(&from) {
            contest.answered.push(from);
            consensus.repeat_pre_vote();
        }
        false
    }

    /// The tiebreaker differs between groups, so that the survivors share the leadership.
    fn rank(&self, term: Term, voter: RaftId, (last_term, last_index): (Term, Index)) -> Rank {
        (last_term, last_index, mix(mix(mix(self.cx.group_id()) ^ term) ^ voter.raw()))
    }
}
