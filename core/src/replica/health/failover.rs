//! Elects a successor at once when the leader's process is gone.
//!
//! When a process dies, its host closes its connections and refuses new ones. A follower that sees
//! both forgets its leader, and asks for pre-votes. Members that still trust the leader ignore
//! that, so an election needs a majority that has seen the refusal, or has timed out.
//!
//! The followers all begin within milliseconds, and would split the vote. So they are ranked, by
//! their logs and then pseudo-randomly. A candidate withdraws for a better one, and repeats its
//! request to a worse one, which may have ignored the first. Only liveness depends on the ranking.
//!
//! A group that has just started has no leader to wait for either. One campaigns early: the
//! first candidate of a new group, or the leader from before a restart. It asks for pre-votes at
//! every tick, since the others may start a little later.

use raft::eraftpb::{Message, MessageType};

use super::HealthHandler;
use crate::deliberate::{Bug, is_on};
use crate::replica::data::clock::{Tick, mix};
use crate::types::ids::{Index, NodeId, RaftId, Term};

/// The term and the index of a voter's last entry, whether it is a full member, and a tiebreaker.
/// The highest should win.
type CandidateRank = (Term, Index, bool, u64);

/// For this many ticks, the best candidate repeats its request. A voter that saw the refusal later
/// has ignored the first, and may not campaign itself.
const REPEATED_TICKS: u64 = 3;

/// The election of a successor to a leader that is gone. It lasts for at most an election timeout.
pub struct FailoverElection {
    /// The term of that leader.
    term: Term,
    since: Tick,
    /// The best candidate so far.
    best: CandidateRank,
    /// That is this replica.
    is_best: bool,
    /// The worse candidates to which this replica has repeated its request.
    answered: Vec<RaftId>,
}

impl<C> HealthHandler<'_, C> {
    /// The connections to a node have ended, and its host refuses a new one.
    pub fn on_connection_refused(&mut self, node_id: NodeId) {
        let may_request_votes = self.may_request_votes();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let is_leaders = self.members.node_of(consensus.leader()) == Some(node_id);
        if !is_leaders || is_on(Bug::TrustALeaderThatIsGone) {
            return;
        }
        consensus.forget_leader();
        if !may_request_votes {
            return;
        }
        let term = consensus.term();
        let end = (consensus.last_term(), consensus.last_index());
        consensus.campaign();
        let since = self.cx.now();
        let best = self.rank(term, self.cx.raft_id(), end);
        self.health.failover = Some(Box::new(FailoverElection {
            term,
            since,
            best,
            is_best: true,
            answered: Vec::new(),
        }));
    }

    /// Called at every tick.
    pub fn tick_failover(&mut self) {
        self.end_failover_if_over();
        let is_early =
            |failover: &FailoverElection| self.cx.clock.since(failover.since) <= REPEATED_TICKS;
        if self.health.failover.as_deref().is_some_and(|it| it.is_best && is_early(it)) {
            self.request_pre_votes();
        }
    }

    /// Asks for pre-votes from now on, for an election timeout.
    pub fn campaign_early(&mut self) {
        let term = self.phase.consensus().map(|raft| raft.term());
        self.health.early_campaign = term.map(|term| (term, self.cx.now()));
    }

    /// Called at every tick, and when the state machine has opened.
    pub fn tick_early_campaign(&mut self) {
        let consensus = self.phase.consensus();
        let clock = self.cx.clock;
        self.health.early_campaign.take_if(|(term, since)| {
            consensus.is_none_or(|raft| raft.term() != *term || raft.leader() != RaftId::NONE)
                || clock.has_lasted(*since)
        });
        let is_due = self.health.early_campaign.is_some() && self.health.failover.is_none();
        if is_due && self.machine.has_state() && self.may_request_votes() {
            self.request_pre_votes();
        }
    }

    /// Whether raft-rs may see a message. A request for a pre-vote is withheld if a better
    /// candidate is known.
    pub fn admit_pre_vote(&mut self, message: &Message) -> bool {
        if message.get_msg_type() != MessageType::MsgRequestPreVote {
            return true;
        }
        self.end_failover_if_over();
        let Some(term) = self.phase.consensus().map(|raft| raft.term()) else { return true };
        let from = RaftId::new(message.from);
        let rank = self.rank(term, from, (message.log_term, message.index));
        if message.term != term + 1 {
            return true;
        }
        let Some(failover) = self.health.failover.as_mut() else {
            return true;
        };
        if rank >= failover.best {
            failover.best = rank;
            failover.is_best = false;
            if let Some(consensus) = self.phase.consensus_mut() {
                consensus.step_down();
            }
        } else if failover.is_best && !failover.answered.contains(&from) {
            failover.answered.push(from);
            self.request_pre_votes();
        }
        self.health.failover.as_ref().is_none_or(|failover| rank >= failover.best)
    }

    fn may_request_votes(&self) -> bool {
        let diagnosis = self.diagnosis();
        let is_voter = self.phase.consensus().is_some_and(|raft| raft.is_voter());
        let is_willing = !diagnosis.is_paused() && !self.health.leader_transfer.is_drained();
        is_voter && self.phase.is_running() && diagnosis.may_campaign() && is_willing
    }

    /// Repeats the request for pre-votes. A replica that cannot must not stand in the others' way.
    fn request_pre_votes(&mut self) {
        let may_request_votes = self.may_request_votes();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        consensus.step_down();
        if may_request_votes {
            consensus.campaign();
        }
        if !consensus.is_campaigning() {
            self.health.failover = None;
        }
    }

    fn end_failover_if_over(&mut self) {
        let consensus = self.phase.consensus();
        let clock = self.cx.clock;
        self.health.failover.take_if(|failover| {
            consensus
                .is_none_or(|raft| raft.term() != failover.term || raft.leader() != RaftId::NONE)
                || clock.has_lasted(failover.since)
        });
    }

    /// The tiebreaker differs between groups, so that the survivors share the leadership.
    fn rank(
        &self,
        term: Term,
        voter: RaftId,
        (last_term, last_index): (Term, Index),
    ) -> CandidateRank {
        let tiebreaker = mix(mix(mix(self.cx.group_id()) ^ term) ^ voter.raw());
        let is_witness = self.members.membership().is_witness(voter);
        (last_term, last_index, !is_witness, tiebreaker)
    }
}
