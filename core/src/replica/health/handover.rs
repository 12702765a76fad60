//! Leadership transfer: on request, to a voter with a higher priority, and from a leader that
//! cannot serve or is about to pause for a snapshot.
//!
//! One rule picks the leader. A member that is unfit, saving, stopping or drained gives way. Among
//! the others, the target of a requested transfer comes first, for its term, and then the highest
//! `priority`. Both rank by [`Diagnosis::priority`]. Among equals, the event loop evens out the
//! nodes' shares.
//!
//! Heartbeats need neither the disk nor the state machine. Without a transfer, a leader whose disk
//! hangs would lead forever and stall its group. If no other voter is healthy, the leader stays: an
//! election would not help.
//!
//! A group accepts no proposals during a transfer, so leadership is offered only to a member that
//! reports that it can lead. If that member still does not take over, the others get their turn,
//! and the pause before the next offer to it doubles.
//!
//! Some impairments show only while a member leads, since only a leader sends snapshots and old
//! entries. Members that share one would pass the leadership back and forth, and none would finish.
//! So the pause before an offer also grows each time that such an impairment returns.
//!
//! A leader that removes or demotes itself cannot transfer anything: raft-rs ignores the request
//! until the change is applied, and afterwards it comes from no voter. So it names a voter in its
//! heartbeats, which campaigns when it applies the change.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::diagnosis::Diagnosis;
use super::links;
use super::turns::{Successor, Turns};
use super::HealthHandler;
use crate::deliberate::{is_on, Bug};
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::membership::{ConfiguredRole, Member};
use crate::replica::members::Roster;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, NodeId, RaftId, Term};
use crate::types::message::Completion;
use crate::types::report::Impairment;

/// The longest pause between two offers to a member, in election timeouts: for a leader that cannot
/// serve, and for one that can.
const URGENT_PAUSE_ELECTIONS_MAX: u64 = 4;
const PAUSE_ELECTIONS_MAX: u64 = 256;
/// The same after a relapse. One that is twice as old is forgotten.
const RELAPSE_PAUSE_ELECTIONS_MAX: u64 = 64;

/// The priority of a member whose node is drained, and that of a leader which a caller has chosen.
const DRAINED: i64 = i64::MIN;
const CHOSEN: i64 = i64::MAX;

pub struct Handover<C> {
    /// The group is about to stop on this node.
    is_stopping: bool,
    is_drained: bool,
    /// The term in which this replica leads because a caller has asked for that.
    chosen_in: Option<Term>,
    requested: Option<Requested<C>>,
    /// The members to which leadership was offered, and which were not seen to lead since.
    offers: BTreeMap<RaftId, Offers>,
    relapses: BTreeMap<RaftId, Relapses>,
    /// The member that got the last offer.
    offered_to: Option<RaftId>,
    /// The transfer that raft-rs is carrying out: when it began, and its description.
    running: Option<(Tick, String)>,
    /// The term in which this leader has told the members that it gives up its vote.
    leaving_in: Term,
    /// A term without a leader. This replica campaigns as soon as it may, unless that term is over.
    leaderless_term: Option<Term>,
    /// The term and the time of an offer that has arrived during a short pause for a snapshot.
    deferred_offer: Option<(Term, Tick)>,
}

/// A transfer that a caller has asked for.
struct Requested<C> {
    to: NodeId,
    call: C,
    deadline: Tick,
    /// The target, until it is ready to take over. The group accepts proposals meanwhile.
    waits_for: Option<RaftId>,
    /// How many reports this leader had at the request. Only a later one can cause a refusal, since
    /// the target may have just been undrained.
    report_count: u64,
}

#[derive(Clone, Copy, Default)]
struct Offers {
    count: u32,
    last_at: Tick,
}

/// How often a member has had an impairment that [`may_recur`], counted once for each term in which
/// this replica led.
#[derive(Clone, Copy, Default)]
struct Relapses {
    count: u32,
    last_term: Term,
    /// The member has not reported good health since.
    is_lasting: bool,
    last_at: Tick,
}

/// The reason for an automatic leadership transfer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// It stops, or gives up its vote.
    Leaving,
    DiskHangs {
        since: Tick,
    },
    LogFull,
    /// Its state machine is stuck at `applied`, or has no state.
    Machine {
        applied: Index,
        has_state: bool,
    },
    /// Members that lag, or are new, would get no snapshot, or one of a state that differs.
    Snapshots,
    /// Its state is outvoted. That of this voter differs from others too, but may be right.
    Outvoted(RaftId),
    /// Members that lag would get no entries.
    LogUnreadable,
    /// Nothing commits, and it fails to supply the members that lag. A transfer wastes no work.
    Stalled,
    /// Members that lag, or reconnect, may get nothing.
    Shortage,
    /// It is about to pause for a snapshot: see `turns.rs`.
    Pause(Successor),
    /// Another voter has a priority above this one.
    Outranked {
        priority: i64,
    },
    /// The node of this voter leads fewer groups.
    Balance(RaftId),
}

impl<C> Handover<C> {
    pub fn new() -> Handover<C> {
        Handover {
            is_stopping: false,
            is_drained: false,
            chosen_in: None,
            requested: None,
            offers: BTreeMap::new(),
            relapses: BTreeMap::new(),
            offered_to: None,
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

    /// The transfer for which this replica has just stepped down, if any. raft-rs gives one up
    /// after an election timeout.
    pub fn describe_transfer(&self, clock: &Clock) -> Option<&str> {
        self.running.as_ref().filter(|(at, _)| !clock.has_lasted(*at)).map(|(_, text)| &text[..])
    }

    /// Whether the last offer is open. It is until this replica knows the new leader, or loses the
    /// connection to the successor.
    pub fn is_under_way(&self, roster: &Roster<'_>) -> bool {
        let is_open = |to| self.offers.contains_key(&to) && roster.peers().is_connected(to);
        self.offered_to.is_some_and(is_open)
            && match roster.leads() {
                true => roster.consensus.transferee().is_some(),
                false => roster.consensus.leader() == RaftId::NONE,
            }
    }

    /// The voter that is to follow this leader, if the change in progress takes its vote.
    pub fn successor_of_leaving_leader(
        &self,
        roster: &Roster<'_>,
        turns: &Turns,
    ) -> Option<RaftId> {
        roster.own_member().filter(|own| own.role() != ConfiguredRole::Voter)?;
        self.successor(roster, turns, Reason::Leaving)
    }

    /// Whether a voter could take over before this leader pauses.
    pub fn has_successor(&self, roster: &Roster<'_>, turns: &Turns, wanted: Successor) -> bool {
        self.successor(roster, turns, Reason::Pause(wanted)).is_some()
    }

    fn note_relapses(&mut self, roster: &Roster<'_>) {
        let (clock, term) = (roster.clock, roster.consensus.term());
        let memory_ticks = clock.elections(2 * RELAPSE_PAUSE_ELECTIONS_MAX);
        self.relapses.retain(|_, relapses| clock.since(relapses.last_at) < memory_ticks);
        for id in roster.membership().voters().map(Member::raft_id) {
            let Some(impairment) = roster.report_of_peer(id).map(|it| it.impairment) else {
                continue;
            };
            if impairment.is_some_and(may_recur) {
                let relapses = self.relapses.entry(id).or_default();
                let is_new = relapses.last_term != term && !relapses.is_lasting;
                let count = relapses.count.saturating_add(is_new.into());
                *relapses =
                    Relapses { count, last_term: term, is_lasting: true, last_at: clock.now() };
            } else if let (None, Some(relapses)) = (impairment, self.relapses.get_mut(&id)) {
                relapses.is_lasting = false;
            }
        }
    }

    /// The best voter that can take over and is not affected by the same `reason`. Voters are
    /// ranked by fewest ignored offers, then known good health, links to all voters and no snapshot
    /// due, then highest priority, before a pause the most recent snapshot, and then longest log.
    fn successor(&self, roster: &Roster<'_>, turns: &Turns, reason: Reason) -> Option<RaftId> {
        let rank = |member: &Member| {
            let id = member.raft_id();
            let peer = roster.peers().get(id).filter(|_| can_take_over(roster, turns, id))?;
            let is_blind = || is_on(Bug::OfferLeadershipBlindly);
            let report = roster.report_of_peer(id);
            let is_well = report.is_some_and(|report| report.impairment.is_none() || is_blind());
            let is_idle = is_well && !peer.reported.outlook.wants_turn;
            let has_recovered =
                self.relapses.get(&id).is_none_or(|relapses| relapses.are_over(&roster.clock));
            // A voter that it cannot reach would no longer serve its clients.
            let is_linked = links::reaches_all(roster, id);
            let suits = match reason {
                Reason::Leaving | Reason::LogFull => true,
                Reason::DiskHangs { since } => peer.acknowledged_at >= Some(since),
                Reason::Machine { applied, has_state } => {
                    !has_state && is_well || peer.reported.applied_index > applied
                }
                Reason::Snapshots | Reason::LogUnreadable => is_well && has_recovered,
                Reason::Outvoted(tied) => id == tied,
                Reason::Stalled | Reason::Shortage => is_well,
                Reason::Pause(wanted) => is_well && wanted.accepts(&peer.reported),
                // A preferred member that has handed over for its snapshot must take that first.
                Reason::Outranked { priority } => {
                    // A drained node takes nothing back, so it need not wait out a relapse.
                    let is_worthwhile = is_linked && has_recovered || priority == DRAINED;
                    is_idle && is_worthwhile && peer.reported.priority > priority
                }
                Reason::Balance(equal) => id == equal && is_idle && has_recovered && is_linked,
            };
            let is_before_pause = matches!(reason, Reason::Pause(_));
            let recency = Reverse(is_before_pause.then_some(peer.reported.outlook.due_percent));
            let offers = self.offers.get(&id).filter(|_| !is_blind());
            let is_due = offers.is_none_or(|offers| {
                roster.clock.since(offers.last_at)
                    >= roster.clock.elections(offers.pause_elections(reason))
            });
            let ignored = Reverse(offers.map_or(0, |offers| offers.count));
            let matched = roster.consensus.matched(id)?;
            (suits && is_due).then_some((
                ignored,
                is_well,
                is_linked && peer.reported.priority != DRAINED,
                is_idle,
                peer.reported.priority,
                recency,
                matched,
                id,
            ))
        };
        let others = roster.membership().voters().filter(|voter| voter.raft_id() != roster.own_id);
        others.filter_map(rank).max().map(|(.., raft_id)| raft_id)
    }
}

/// Whether an impairment makes a leader give way, and may vanish only because the member is idle or
/// no longer leads.
fn may_recur(impairment: Impairment) -> bool {
    use Impairment::{DiskHangs, LogUnreadable, MachineStuck, SnapshotLost, SnapshotsFail};
    matches!(impairment, DiskHangs | LogUnreadable | MachineStuck | SnapshotLost | SnapshotsFail)
}

fn can_take_over(roster: &Roster<'_>, turns: &Turns, voter: RaftId) -> bool {
    roster.can_take_over(voter)
        && links::reaches_majority(roster, voter)
        && !turns.is_about_to_save(roster, voter)
}

/// Whether a voter is known not to be drained. A new leader has no report of it yet.
fn is_willing(roster: &Roster<'_>, voter: RaftId) -> bool {
    roster.report_of_peer(voter).is_some_and(|report| report.priority != DRAINED)
}

fn drained_target(node_id: NodeId) -> Error {
    let message = format!("node {node_id} is drained: run `raftctl undrain` there first");
    Error::rejected(Code::MembershipInvalid, message)
}

/// The text may be read on another node. `why` is `None` for a requested transfer.
fn describe_transfer(from: NodeId, to: Option<NodeId>, why: Option<&str>) -> String {
    let why = why.map_or(" on request".to_string(), |why| format!(", and says: \"{why}\""));
    format!("node {from} is transferring the leadership to node {}{why}", to.unwrap_or_default())
}

impl<C> Requested<C> {
    /// Whether the target has reported since the request that it is drained.
    fn is_refused(&self, roster: &Roster<'_>) -> bool {
        let heard =
            self.waits_for.filter(|to| roster.peers().has_reported_after(*to, self.report_count));
        heard.and_then(|to| roster.report_of_peer(to)).is_some_and(|it| it.priority == DRAINED)
    }
}

impl Offers {
    fn pause_elections(&self, reason: Reason) -> u64 {
        2u64.saturating_pow(self.count).min(match reason {
            Reason::Leaving => 0,
            Reason::Outranked { .. } | Reason::Balance(_) | Reason::Pause(_) => PAUSE_ELECTIONS_MAX,
            _ => URGENT_PAUSE_ELECTIONS_MAX,
        })
    }
}

impl Relapses {
    fn are_over(&self, clock: &Clock) -> bool {
        let pause_elections = 4u64.saturating_pow(self.count).min(RELAPSE_PAUSE_ELECTIONS_MAX);
        self.count < 2 || clock.since(self.last_at) >= clock.elections(pause_elections)
    }
}

impl<C> Diagnosis<'_, C> {
    /// The rank of this replica among those that are fit to lead.
    pub(super) fn priority(&self) -> i64 {
        let handover = &self.health.handover;
        match self.phase.consensus() {
            _ if handover.is_drained => DRAINED,
            Some(raft) if raft.leads() && handover.chosen_in == Some(raft.term()) => CHOSEN,
            _ => self.cx.options.group.priority.clamp(DRAINED + 1, CHOSEN - 1),
        }
    }

    /// The voter on a node, if it is as good a leader as this one, and a transfer disturbs nothing.
    pub fn equal_on(&self, node_id: NodeId) -> Option<RaftId> {
        let (roster, handover) = (self.roster().filter(Roster::leads)?, &self.health.handover);
        let voter = roster.membership().voters().find(|it| it.node_id == node_id)?.raft_id();
        let is_calm = self.changes.is_empty()
            && !roster.membership().is_joint()
            && handover.is_idle()
            && roster.consensus.transferee().is_none()
            && self.snapshots.recipients().next().is_none();
        let is_equal = roster.report_of_peer(voter)?.priority == self.priority();
        (is_calm && is_equal).then_some(())?;
        let successor = |reason| handover.successor(&roster, &self.health.turns, reason);
        // A preferred member that cannot take over does not count.
        let is_moot = |it| matches!(it, Reason::Outranked { .. }) && successor(it).is_none();
        successor(Reason::Balance(voter)).filter(|_| self.reason().is_none_or(is_moot))
    }

    fn reason(&self) -> Option<Reason> {
        let machine = self.machine;
        let has_state = !machine.has_failed() && machine.loss().is_none();
        // A disk that has just become full makes snapshots fail too. It gets time to recover.
        let cannot_save =
            self.snapshots.warning().is_some() && !self.cx.outbox.space().refuses_entries();
        let priority = self.priority();
        let is_stuck = self.machine_stuck_since().is_some_and(|since| !self.is_patient(since));
        if self.health.handover.is_stopping || self.phase.is_removed() {
            Some(Reason::Leaving)
        } else if let Some(since) = self.disk_hangs_since() {
            Some(Reason::DiskHangs { since })
        } else if self.log_refuses_since().is_some() {
            Some(Reason::LogFull)
        } else if !has_state || is_stuck {
            Some(Reason::Machine { applied: machine.applied(), has_state })
        } else if self.leads_without_commits()
            && (self.do_reads_keep_failing() || cannot_save && !self.snapshots.waits_to_send())
        {
            Some(Reason::Stalled)
        } else if self.is_log_unreadable() {
            Some(Reason::LogUnreadable)
        } else if machine.comparisons().is_outvoted(self.cx.raft_id()) {
            let (roster, comparisons) = (self.roster()?, machine.comparisons());
            let is_tied = |id| comparisons.different_at(id) > 0 && !comparisons.is_outvoted(id);
            let mut voters = roster.membership().voters().map(Member::raft_id);
            let can_lead = |id| roster.can_take_over(id) && links::reaches_majority(&roster, id);
            let tied = voters.find(|id| is_tied(*id) && can_lead(*id));
            Some(tied.map_or(Reason::Snapshots, Reason::Outvoted))
        } else if cannot_save {
            Some(Reason::Snapshots)
        } else if self.lacks_resources() {
            Some(Reason::Shortage)
        } else if let Some(successor) = self.successor_for_pause() {
            Some(Reason::Pause(successor))
        } else {
            let is_outranked =
                self.members.peers().any_reports(|report| report.priority > priority);
            // The preferred member may have handed over because it could not send this snapshot.
            let answers = |to| self.roster().is_some_and(|roster| roster.answers(to));
            (is_outranked && !self.snapshots.recipients().any(answers))
                .then_some(Reason::Outranked { priority })
        }
    }

    /// Whether a transfer that a member can use is worth waiting for a state machine that is stuck:
    /// see `snapshots/preparation.rs`.
    fn is_patient(&self, stuck_since: Tick) -> bool {
        let Some(roster) = self.roster() else { return false };
        let can_store = |to| {
            let report = roster.report_of_peer(to);
            report.is_some_and(|it| it.impairment != Some(Impairment::SnapshotNotStored))
        };
        self.snapshots.recipients().any(can_store)
            && self.snapshots.preparation().is_patient(&self.cx.clock, stuck_since)
    }

    /// Whether a caller has asked for this successor.
    pub fn is_requested(&self, successor: RaftId) -> bool {
        let to = self.members.node_of(successor);
        self.health.handover.requested.as_ref().is_some_and(|it| Some(it.to) == to)
    }
}

/// Automatic transfers.
impl<C> HealthHandler<'_, C> {
    pub fn on_drain(&mut self, is_drained: bool) {
        (self.health.handover.is_drained, self.health.handover.chosen_in) = (is_drained, None);
        self.hand_over_if_needed();
    }

    pub fn on_balance(&mut self, to: NodeId) {
        if let Some(equal) = self.diagnosis().equal_on(to) {
            self.offer(equal, Reason::Balance(equal));
        }
    }

    /// The group is about to stop on this node.
    pub fn on_stopping(&mut self) {
        self.health.handover.is_stopping = true;
        self.hand_over_if_needed();
    }

    /// Begins a transfer if there is a reason for one, and ends one that cannot succeed.
    pub fn hand_over_if_needed(&mut self) {
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let is_open = |to| to != consensus.leader() && self.members.membership().get(to).is_some();
        self.health.handover.offers.retain(|to, _| is_open(*to));
        if !consensus.leads() {
            return;
        }
        let roster = Roster::new(self.cx, consensus, self.members);
        self.health.handover.note_relapses(&roster);
        if let Some(to) = consensus.transferee() {
            if roster.can_take_over(to) {
                return;
            }
            consensus.abort_transfer();
        }
        self.health.handover.running = None;
        let diagnosis = self.diagnosis();
        let Some((reason, roster)) = diagnosis.reason().zip(diagnosis.roster()) else { return };
        let Some(successor) = self.health.handover.successor(&roster, &self.health.turns, reason)
        else {
            return;
        };
        if reason != Reason::Leaving && is_on(Bug::KeepASickLeader) {
            return;
        }
        self.offer(successor, reason);
    }

    fn offer(&mut self, successor: RaftId, reason: Reason) {
        let (node, why) = (self.members.node_of(successor), self.log_transfer(successor, reason));
        let handover = &mut self.health.handover;
        handover.running = Some((
            self.cx.now(),
            describe_transfer(self.cx.options.node.node_id, node, Some(&why)),
        ));
        let offers = handover.offers.entry(successor).or_default();
        *offers = Offers { count: offers.count.saturating_add(1), last_at: self.cx.now() };
        handover.offered_to = Some(successor);
        self.phase.consensus_mut().into_iter().for_each(|raft| raft.transfer_to(successor));
    }

    /// Returns the reason in words.
    fn log_transfer(&self, successor: RaftId, reason: Reason) -> String {
        let problem = self.diagnosis().failure().or_else(|| self.diagnosis().warning());
        let (why, is_trouble) = match (reason, problem) {
            (Reason::Leaving, _) => return "this node stops, or leaves the group".to_string(),
            (Reason::Pause(_), _) => ("this node is about to save a snapshot".to_string(), false),
            (Reason::Shortage, _) => {
                (format!("this node {}", Impairment::Shortage.description()), true)
            }
            (Reason::Balance(_), _) => ("that node leads fewer groups".to_string(), false),
            (Reason::Outranked { priority: DRAINED }, _) => ("this node is drained".into(), false),
            (Reason::Outranked { .. }, _) | (_, None) => {
                ("that node has a higher priority".to_string(), false)
            }
            (_, Some(problem)) => (problem.to_string(), true),
        };
        let (group, node) = (self.cx.group_id(), self.members.node_of(successor));
        let what = "leadership is being transferred to another node";
        match is_trouble {
            true => tracing::warn!(group, peer = node, "{what}: {why}"),
            false => tracing::info!(group, peer = node, "{what}: {why}"),
        }
        why
    }

    /// The leader offers its place. Returns whether this replica takes it now. After a
    /// short pause for a snapshot it does so later: the leader accepts no proposals meanwhile.
    pub fn accept_offer(&mut self, term: Term, is_requested: bool) -> bool {
        let may_campaign = self.diagnosis().may_campaign();
        if is_requested && may_campaign {
            self.health.handover.chosen_in = Some(term + 1);
        }
        if may_campaign && self.diagnosis().is_paused() && !is_on(Bug::LeadWhileSaving) {
            self.health.handover.deferred_offer = Some((term, self.cx.now()));
            return false;
        }
        may_campaign
    }

    /// The term in which this replica is to campaign now, if any.
    fn take_term_to_take_over(&mut self) -> Option<Term> {
        let Handover { leaderless_term, deferred_offer, .. } = self.health.handover;
        leaderless_term.or(deferred_offer.map(|(term, _)| term))?;
        let diagnosis = self.diagnosis();
        let (is_saving, is_free) =
            (diagnosis.is_saving(), diagnosis.may_campaign() && !diagnosis.is_paused());
        let handover = &mut self.health.handover;
        // By then the leader has withdrawn its offer.
        handover.deferred_offer.take_if(|(_, at)| is_saving || self.cx.clock.has_lasted(*at));
        let offered = handover.deferred_offer.take_if(|_| is_free).map(|(term, _)| term);
        offered.max(handover.leaderless_term.take_if(|_| is_free))
    }

    /// Campaigns as soon as this replica may, unless `term` is over by then.
    pub fn take_over_in(&mut self, term: Term) {
        self.health.handover.leaderless_term = Some(term);
    }

    /// The leader of `term` has changed the membership. If that took its own vote, the voter that
    /// it has named takes its place.
    pub fn on_membership_changed(&mut self, term: Term) {
        let Some(roster) = self.diagnosis().roster() else { return };
        let (membership, leader) = (roster.membership(), roster.consensus.leader());
        let named = roster.peers().leader_report_in(term).map(|report| report.successor);
        let lowest = membership.voters().map(|voter| voter.raft_id()).min();
        let successor = named.filter(|named| membership.is_voter(*named)).or(lowest);
        if leader != RaftId::NONE
            && !membership.is_voter(leader)
            && successor == Some(roster.own_id)
        {
            self.take_over_in(term);
        }
    }

    /// Takes the next step of each kind of transfer that is due. Called in every drain.
    pub fn drive_transfers(&mut self) {
        let takes_over_in = self.take_term_to_take_over();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let (handover, turns) = (&mut self.health.handover, &self.health.turns);
        if let Some(term) = takes_over_in {
            consensus.take_over(term);
        }
        if !consensus.leads() {
            return;
        }
        let roster = Roster::new(self.cx, consensus, self.members);
        let is_leaving = roster.membership().is_joint()
            && handover.successor_of_leaving_leader(&roster, turns).is_some();
        let refused = handover.requested.take_if(|it| it.is_refused(&roster));
        let is_ready =
            |to: &mut RaftId| is_willing(&roster, *to) && can_take_over(&roster, turns, *to);
        let target = handover.requested.as_mut().and_then(|it| it.waits_for.take_if(is_ready));
        // The next regular heartbeats would name the successor too late.
        let term = consensus.term();
        if is_leaving && std::mem::replace(&mut handover.leaving_in, term) != term {
            consensus.ping();
        }
        if let Some(target) = target {
            let (from, to) = (self.cx.options.node.node_id, self.members.node_of(target));
            let text = describe_transfer(from, to, None);
            handover.running = Some((self.cx.now(), text));
            consensus.transfer_to(target);
        }
        if let Some(Requested { to, call, .. }) = refused {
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
                self.health.handover.chosen_in = self.phase.consensus().map(|raft| raft.term());
                self.cx.outbox.complete(call, Ok(Completion::default()));
            }
            Ok(target) => {
                let (deadline, waits_for) = (self.cx.clock.deadline(timeout_ticks), Some(target));
                let report_count = self.members.peers().report_count();
                self.health.handover.requested =
                    Some(Requested { to, call, deadline, waits_for, report_count });
                // Waiting for the next regular heartbeat would delay the transfer.
                if self.diagnosis().roster().is_some_and(|roster| !is_willing(&roster, target)) {
                    self.phase.consensus_mut().into_iter().for_each(|raft| raft.ping());
                }
            }
        }
    }

    fn transfer_target(&self, to: NodeId) -> Result<RaftId> {
        if self.health.handover.requested.is_some() {
            let message = "another transfer of leadership is in progress; wait for it to finish";
            return Err(Error::rejected(Code::Busy, message));
        }
        // A node that is being taken back has two members.
        let answers = |id| self.diagnosis().roster().is_some_and(|roster| roster.answers(id));
        let rank = |m: &&Member| (m.role() == ConfiguredRole::Voter, answers(m.raft_id()));
        let member = self.members.membership().of_node(to).max_by_key(rank).ok_or_else(|| {
            Error::rejected(Code::UnknownMember, format!("node {to} is not a member of the group"))
        })?;
        if member.role() != ConfiguredRole::Voter {
            let message = format!("node {to} is not a voter and cannot lead");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        if member.raft_id() == self.cx.raft_id() && self.health.handover.is_drained {
            return Err(drained_target(to));
        }
        Ok(member.raft_id())
    }

    /// Another member has become the leader.
    pub fn on_other_leader(&mut self, leader: RaftId) {
        let Some(Requested { to, call, waits_for, .. }) = self.health.handover.requested.take()
        else {
            return;
        };
        let result = if self.members.node_of(leader) == Some(to) {
            Ok(Completion::default())
        } else if waits_for.is_some() {
            Err(self.diagnosis().deposed())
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
        let is_over = |requested: &mut Requested<C>| {
            requested.deadline <= self.cx.now() || is_given_up && requested.waits_for.is_none()
        };
        let Some(Requested { to, call, waits_for, .. }) =
            self.health.handover.requested.take_if(is_over)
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
        if let Some(Requested { call, .. }) = self.health.handover.requested.take() {
            self.cx.outbox.fail(call, Error { outcome: Outcome::Unknown, ..error.clone() });
        }
    }
}
