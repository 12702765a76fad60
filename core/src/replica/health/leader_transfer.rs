//! A leader offers its place to the best voter that outranks it (`rank.rs`), or to the one that a
//! caller names.
//!
//! A group accepts no proposals during a transfer, and members that share a fault could pass the
//! leadership back and forth. So each automatic offer doubles a cooldown before the next.
//!
//! A leader that removes or demotes itself cannot transfer anything: raft-rs ignores the request
//! until the change is applied, and afterwards it comes from no voter. So it names a voter in its
//! heartbeats, which campaigns when it applies the change.

use std::cmp::Reverse;

use super::diagnosis::Diagnosis;
use super::{HealthHandler, rank};
use crate::deliberate::{Bug, is_on};
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::replica::members::Roster;
use crate::replica::members::removal::Removal;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{NodeId, RaftId, Term};
use crate::types::message::Completion;
use crate::types::report::{LeaderFitness, LeaderRank};

/// The longest cooldown, in election timeouts. It starts again at one after twice that time.
pub const COOLDOWN_ELECTIONS_MAX: u64 = 64;
/// The same for a leader that is unfit, stopping or drained.
const URGENT_COOLDOWN_ELECTIONS_MAX: u64 = 4;

pub struct LeaderTransfer<C> {
    /// The group is about to stop on this node.
    is_stopping: bool,
    is_drained: bool,
    /// The term in which this replica leads because a caller has asked for that.
    chosen_in: Option<Term>,
    requested: Option<RequestedLeaderTransfer<C>>,
    cooldown: Cooldown,
    /// The voters that have had an offer since another member last led, the most recent one last.
    offered: Vec<RaftId>,
    /// Since when another voter has reached more voters than this leader.
    reaches_fewer_since: Option<Tick>,
    running: Option<RunningLeaderTransfer>,
    /// The term in which this leader has told the members that it gives up its vote.
    leaving_in: Term,
    /// A term without a leader. This replica campaigns as soon as it may, unless that term is over.
    leaderless_term: Option<Term>,
    /// The term and the time of an offer that has arrived during a short pause for a snapshot.
    deferred_offer: Option<(Term, Tick)>,
}

#[derive(Default)]
struct Cooldown {
    since: Tick,
    elections: u64,
}

/// The transfer that raft-rs is carrying out. It gives one up after an election timeout.
struct RunningLeaderTransfer {
    to: RaftId,
    since: Tick,
}

/// A transfer that a caller has asked for.
struct RequestedLeaderTransfer<C> {
    to: NodeId,
    call: C,
    deadline: Tick,
    /// The target, until it is ready to take over. The group accepts proposals meanwhile.
    waits_for: Option<RaftId>,
    /// How many reports this leader had at the request. Only a later one can cause a refusal, since
    /// the target may have just been undrained.
    report_count: u64,
}

impl Cooldown {
    fn begin(&mut self, clock: &Clock) {
        let is_forgotten = clock.since(self.since) > 2 * clock.elections(COOLDOWN_ELECTIONS_MAX);
        let doubled = if is_forgotten { 1 } else { 2 * self.elections };
        *self =
            Cooldown { since: clock.now(), elections: doubled.clamp(1, COOLDOWN_ELECTIONS_MAX) };
    }

    fn is_over(&self, clock: &Clock, fitness: LeaderFitness) -> bool {
        let elections = match fitness {
            LeaderFitness::Unfit | LeaderFitness::Drained => {
                self.elections.min(URGENT_COOLDOWN_ELECTIONS_MAX)
            }
            LeaderFitness::Degraded | LeaderFitness::Fit => self.elections,
        };
        clock.since(self.since) >= clock.elections(elections)
    }
}

impl<C> LeaderTransfer<C> {
    pub fn new() -> LeaderTransfer<C> {
        LeaderTransfer {
            is_stopping: false,
            is_drained: false,
            chosen_in: None,
            requested: None,
            cooldown: Cooldown::default(),
            offered: Vec::new(),
            reaches_fewer_since: None,
            running: None,
            leaving_in: 0,
            leaderless_term: None,
            deferred_offer: None,
        }
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    pub fn is_drained(&self) -> bool {
        self.is_drained
    }

    /// Whether no transfer to or from this replica is pending.
    pub fn is_idle(&self) -> bool {
        self.requested.is_none() && self.leaderless_term.is_none() && self.deferred_offer.is_none()
    }

    pub fn is_chosen_in(&self, term: Term) -> bool {
        self.chosen_in == Some(term)
    }

    pub fn end_cooldown(&mut self) {
        self.cooldown = Cooldown::default();
    }

    /// Whether the last offer is open. It is until this replica knows the new leader, or loses the
    /// connection to the successor.
    pub fn is_under_way(&self, roster: &Roster<'_>) -> bool {
        self.running.as_ref().is_some_and(|transfer| {
            !roster.clock.has_lasted(transfer.since) && roster.peers().is_connected(transfer.to)
        })
    }

    /// The voter that is to follow this leader, if the change in progress takes its vote.
    pub fn successor_of_leaving_leader(&self, roster: &Roster<'_>) -> Option<RaftId> {
        roster.own_member().filter(|own| own.role() != ConfiguredRole::Voter)?;
        self.successor(roster, LeaderRank::default()).map(|(voter, _)| voter)
    }

    /// The best voter above a rank. Those that have ignored an offer come last.
    fn successor(&self, roster: &Roster<'_>, above: LeaderRank) -> Option<(RaftId, LeaderRank)> {
        let offered = if is_on(Bug::OfferLeadershipBlindly) { &[][..] } else { &self.offered };
        let order = |&(voter, rank): &(RaftId, LeaderRank)| {
            let last_offer = offered.iter().position(|it| *it == voter);
            (Reverse(last_offer), rank, roster.consensus.matched(voter), voter)
        };
        rank::successors(roster).filter(|(_, rank)| *rank > above).max_by_key(order)
    }

    /// The rank that a successor of this leader must exceed. A node that fails or returns does so
    /// for each member at a different moment, so missing links count after two election timeouts.
    fn rank_to_beat(&mut self, roster: &Roster<'_>, own: LeaderRank) -> LeaderRank {
        let clock = roster.clock;
        let ranks = rank::successors(roster);
        let most = ranks.map(|(_, rank)| rank.reached_voters).fold(own.reached_voters, u32::max);
        let since = self.reaches_fewer_since.unwrap_or(clock.now());
        self.reaches_fewer_since = (most > own.reached_voters).then_some(since);
        if clock.since(since) >= clock.elections(2) {
            own
        } else {
            LeaderRank { reached_voters: most, ..own }
        }
    }
}

fn drained_target(node_id: NodeId) -> Error {
    let message = format!("node {node_id} is drained: undrain it first");
    Error::rejected(Code::MembershipInvalid, message)
}

/// The fitness that a voter has reported to this leader.
fn fitness_of(roster: &Roster<'_>, voter: RaftId) -> Option<LeaderFitness> {
    roster.report_of_peer(voter).map(|report| report.rank.fitness)
}

/// Whether the target of a requested transfer is known to be able and willing to lead.
fn is_ready(roster: &Roster<'_>, target: RaftId) -> bool {
    rank::of_successor(roster, target).is_some_and(|rank| rank.fitness > LeaderFitness::Drained)
}

impl<C> RequestedLeaderTransfer<C> {
    /// Whether the target has reported since the request that it is drained.
    fn is_refused(&self, roster: &Roster<'_>) -> bool {
        self.waits_for.is_some_and(|to| {
            roster.peers().has_reported_after(to, self.report_count)
                && fitness_of(roster, to) == Some(LeaderFitness::Drained)
        })
    }
}

impl<C> Diagnosis<'_, C> {
    /// The voter on a node, if it has the rank of this leader, and a transfer disturbs nothing.
    pub fn equal_on(&self, node_id: NodeId) -> Option<RaftId> {
        let roster = self.roster().filter(Roster::leads)?;
        let leader_transfer = &self.health.leader_transfer;
        let voter = roster.membership().voters().find(|it| it.node_id == node_id)?.raft_id();
        let own = self.rank(self.impairment());
        let is_stable = own.fitness == LeaderFitness::Fit
            && self.changes.is_empty()
            && !roster.membership().is_joint()
            && leader_transfer.is_idle()
            && leader_transfer.cooldown.is_over(&roster.clock, own.fitness)
            && roster.consensus.transferee().is_none()
            && leader_transfer.successor(&roster, own).is_none();
        (is_stable && rank::of_successor(&roster, voter) == Some(own)).then_some(voter)
    }

    /// Whether this replica votes, and a standby is there to take that vote.
    fn can_hand_over(&self) -> bool {
        let membership = self.members.membership();
        let own = membership.get(self.cx.raft_id()).filter(|it| it.role() == ConfiguredRole::Voter);
        own.is_some_and(|own| membership.has_standby_for(own))
    }

    /// Whether this replica stops, and the group still needs it to give its vote to a standby.
    pub fn is_handing_over_vote(&self) -> bool {
        self.health.hands_over_vote
            && match self.phase.removal() {
                Some(removal) => *removal != Removal::Confirmed,
                None => self.members.membership().is_joint() || self.can_hand_over(),
            }
    }

    /// Whether a caller has asked for this successor.
    pub fn is_requested(&self, successor: RaftId) -> bool {
        let to = self.members.node_of(successor);
        self.health.leader_transfer.requested.as_ref().is_some_and(|it| Some(it.to) == to)
    }
}

/// Automatic transfers.
impl<C> HealthHandler<'_, C> {
    pub fn on_drain(&mut self, is_drained: bool) {
        self.health.leader_transfer.is_drained = is_drained;
        self.health.leader_transfer.chosen_in = None;
        self.health.leader_transfer.end_cooldown();
        self.transfer_if_needed();
    }

    pub fn on_balance(&mut self, to: NodeId) {
        if let Some(equal) = self.diagnosis().equal_on(to) {
            let group = self.cx.group_id();
            tracing::info!(
                group,
                peer = to,
                "leadership is offered to a node that leads fewer groups"
            );
            self.offer(equal);
        }
    }

    /// The group is about to stop on this node.
    pub fn on_stopping(&mut self) {
        self.health.hands_over_vote |= self.phase.is_running() && self.diagnosis().can_hand_over();
        self.health.leader_transfer.is_stopping = true;
        self.health.leader_transfer.end_cooldown();
        self.transfer_if_needed();
    }

    /// Begins a transfer if this leader is outranked, and ends one that cannot succeed.
    pub fn transfer_if_needed(&mut self) {
        if !self.phase.leads() {
            self.health.leader_transfer.reaches_fewer_since = None;
            return;
        }
        let own = self.diagnosis().rank(self.diagnosis().impairment());
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let leader_transfer = &mut self.health.leader_transfer;
        if let Some(to) = consensus.transferee() {
            if rank::of_successor(&Roster::new(self.cx, consensus, self.members), to).is_some() {
                return;
            }
            consensus.abort_transfer();
            // A member whose fitness flaps would otherwise block proposals again and again.
            if leader_transfer.is_stopping {
                leader_transfer.end_cooldown();
            }
        }
        leader_transfer.running = None;
        let roster = Roster::new(self.cx, consensus, self.members);
        let to_beat = leader_transfer.rank_to_beat(&roster, own);
        let may_offer = leader_transfer.cooldown.is_over(&roster.clock, own.fitness)
            && (leader_transfer.is_stopping || !is_on(Bug::KeepASickLeader));
        let Some((successor, rank)) = leader_transfer.successor(&roster, to_beat) else { return };
        if may_offer {
            // A node that closes would say it for each of its groups.
            if !leader_transfer.is_stopping {
                let group = self.cx.group_id();
                let peer = self.members.node_of(successor);
                tracing::info!(group, peer, ?own, ?rank, "leadership is offered to a higher rank");
            }
            self.offer(successor);
        }
    }

    fn offer(&mut self, successor: RaftId) {
        let LeaderTransfer { cooldown, offered, .. } = &mut self.health.leader_transfer;
        cooldown.begin(&self.cx.clock);
        offered.retain(|voter| *voter != successor && self.members.membership().is_voter(*voter));
        offered.push(successor);
        self.transfer(successor);
    }

    fn transfer(&mut self, to: RaftId) {
        self.health.leader_transfer.running =
            Some(RunningLeaderTransfer { to, since: self.cx.now() });
        if let Some(consensus) = self.phase.consensus_mut() {
            consensus.transfer_to(to);
        }
    }

    /// The leader offers its place. Returns whether this replica takes it now. After a
    /// short pause for a snapshot it does so later: the leader accepts no proposals meanwhile.
    pub fn accept_offer(&mut self, term: Term, is_requested: bool) -> bool {
        let may_campaign = self.diagnosis().may_campaign();
        if is_requested && may_campaign {
            self.health.leader_transfer.chosen_in = Some(term + 1);
        }
        if may_campaign && self.diagnosis().is_paused() && !is_on(Bug::LeadWhileSaving) {
            self.health.leader_transfer.deferred_offer = Some((term, self.cx.now()));
            return false;
        }
        may_campaign
    }

    /// The term in which this replica is to campaign now, if any.
    fn take_term_to_take_over(&mut self) -> Option<Term> {
        let LeaderTransfer { leaderless_term, deferred_offer, .. } = self.health.leader_transfer;
        leaderless_term.or(deferred_offer.map(|(term, _)| term))?;
        let diagnosis = self.diagnosis();
        let is_saving = diagnosis.is_saving();
        let is_free = diagnosis.may_campaign() && !diagnosis.is_paused();
        let leader_transfer = &mut self.health.leader_transfer;
        // By then the leader has withdrawn its offer.
        leader_transfer
            .deferred_offer
            .take_if(|(_, at)| is_saving || self.cx.clock.has_lasted(*at));
        let offered = leader_transfer.deferred_offer.take_if(|_| is_free).map(|(term, _)| term);
        offered.max(leader_transfer.leaderless_term.take_if(|_| is_free))
    }

    /// Campaigns as soon as this replica may, unless `term` is over by then.
    pub fn take_over_in(&mut self, term: Term) {
        self.health.leader_transfer.leaderless_term = Some(term);
    }

    /// The leader of `term` has changed the membership. If that took its own vote, the voter that
    /// it has named takes its place.
    pub fn on_membership_changed(&mut self, term: Term) {
        let Some(roster) = self.diagnosis().roster() else { return };
        let membership = roster.membership();
        let leader = roster.consensus.leader();
        let named = roster.peers().leader_report_in(term).map(|report| report.successor);
        let lowest = membership.full_voters().map(|voter| voter.raft_id()).min();
        let successor = named.filter(|named| membership.is_voter(*named)).or(lowest);
        if leader != RaftId::NONE
            && !membership.is_voter(leader)
            && successor == Some(roster.own_id)
        {
            self.take_over_in(term);
        }
    }

    /// Takes the next step of each kind of transfer that is due. Called in every drain.
    pub fn drive_leader_transfer(&mut self) {
        // Proposals wait for as long as a witness leads.
        if self.cx.is_witness() {
            self.transfer_if_needed();
        }
        let takes_over_in = self.take_term_to_take_over();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let leader_transfer = &mut self.health.leader_transfer;
        if let Some(term) = takes_over_in {
            consensus.take_over(term);
        }
        if !consensus.leads() {
            return;
        }
        let roster = Roster::new(self.cx, consensus, self.members);
        let is_leaving = roster.membership().is_joint()
            && leader_transfer.successor_of_leaving_leader(&roster).is_some();
        let refused = leader_transfer.requested.take_if(|it| it.is_refused(&roster));
        let waits_for =
            leader_transfer.requested.as_mut().map(|requested| &mut requested.waits_for);
        let target = waits_for.and_then(|target| target.take_if(|to| is_ready(&roster, *to)));
        // The next regular heartbeats would name the successor too late.
        let term = consensus.term();
        if is_leaving && std::mem::replace(&mut leader_transfer.leaving_in, term) != term {
            consensus.ping();
        }
        if let Some(target) = target {
            self.transfer(target);
        }
        if let Some(RequestedLeaderTransfer { to, call, .. }) = refused {
            self.cx.outbox.fail(call, drained_target(to));
        }
    }
}

/// Requested transfers.
impl<C> HealthHandler<'_, C> {
    pub fn request_transfer(&mut self, to: NodeId, call: C, timeout_ticks: u64) {
        match self.diagnosis().check_leading().and_then(|()| self.transfer_target(to)) {
            Err(error) => self.cx.outbox.fail(call, error),
            Ok(target) if target == self.cx.raft_id() => {
                self.health.leader_transfer.chosen_in =
                    self.phase.consensus().map(|raft| raft.term());
                self.cx.outbox.complete(call, Ok(Completion::default()));
            }
            Ok(target) => {
                let deadline = self.cx.clock.deadline(timeout_ticks);
                let waits_for = Some(target);
                let report_count = self.members.peers().report_count();
                self.health.leader_transfer.requested =
                    Some(RequestedLeaderTransfer { to, call, deadline, waits_for, report_count });
                // Waiting for the next regular heartbeat would delay the transfer.
                if self.diagnosis().roster().is_some_and(|roster| !is_ready(&roster, target))
                    && let Some(consensus) = self.phase.consensus_mut()
                {
                    consensus.ping();
                }
            }
        }
    }

    fn transfer_target(&self, to: NodeId) -> Result<RaftId> {
        if self.health.leader_transfer.requested.is_some() {
            let message = "another transfer of leadership is in progress; wait for it to finish";
            return Err(Error::rejected(Code::Busy, message));
        }
        // A node that is being taken back has two members.
        let answers = |id| self.diagnosis().roster().is_some_and(|roster| roster.answers(id));
        let rank = |m: &&MemberRecord| (m.role() == ConfiguredRole::Voter, answers(m.raft_id()));
        let member = self.members.membership().of_node(to).max_by_key(rank).ok_or_else(|| {
            Error::rejected(Code::UnknownMember, format!("node {to} is not a member of the group"))
        })?;
        if member.role() != ConfiguredRole::Voter {
            let message = format!("node {to} is not a voter and cannot lead");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        if member.is_witness {
            let message = format!("node {to} is a witness, and leads only if it must");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        if member.raft_id() == self.cx.raft_id() && self.health.leader_transfer.is_drained {
            return Err(drained_target(to));
        }
        Ok(member.raft_id())
    }

    /// Another member has become the leader.
    pub fn on_other_leader(&mut self, leader: RaftId) {
        self.health.leader_transfer.running = None;
        self.health.leader_transfer.offered = Vec::new();
        let Some(RequestedLeaderTransfer { to, call, waits_for, .. }) =
            self.health.leader_transfer.requested.take()
        else {
            return;
        };
        let result = if self.members.node_of(leader) == Some(to) {
            Ok(Completion::default())
        } else if waits_for.is_some() {
            Err(self.diagnosis().lost_leadership_error())
        } else {
            let message = format!("a node other than {to} took over");
            let leader = self.diagnosis().roster().and_then(|roster| roster.leader());
            Err(Error::unknown(Code::NotLeader, message).with_leader(leader))
        };
        self.cx.outbox.complete(call, result);
    }

    /// Called at every tick.
    pub fn expire_transfer(&mut self) {
        // raft-rs gives up a transfer after an election timeout.
        let is_given_up =
            self.phase.consensus().is_some_and(|raft| raft.leads() && raft.transferee().is_none());
        let is_over = |requested: &mut RequestedLeaderTransfer<C>| {
            requested.deadline <= self.cx.now() || is_given_up && requested.waits_for.is_none()
        };
        let Some(RequestedLeaderTransfer { to, call, waits_for, .. }) =
            self.health.leader_transfer.requested.take_if(is_over)
        else {
            return;
        };
        let error = match waits_for {
            Some(target) => {
                let problem =
                    self.diagnosis().problem_of(target).unwrap_or("is behind".to_string());
                Error::rejected(Code::Timeout, format!("node {to} cannot lead now: it {problem}"))
            }
            None => {
                let message = format!("node {to} did not take over in time; it still may");
                Error::unknown(Code::Timeout, message)
            }
        };
        self.cx.outbox.fail(call, error);
    }

    pub fn fail_transfer(&mut self, error: &Error) {
        if let Some(RequestedLeaderTransfer { call, .. }) =
            self.health.leader_transfer.requested.take()
        {
            self.cx.outbox.fail(call, Error { outcome: Outcome::Unknown, ..error.clone() });
        }
    }
}
