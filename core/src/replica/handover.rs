//! A leader that cannot serve transfers leadership to another voter. So does a leader if another
//! voter has a higher priority.
//!
//! Heartbeats need neither the disk nor the state machine. Without a transfer, a leader whose disk hangs
//! would lead for ever, and its group would stop with it. If no other voter is healthy, the leader stays:
//! an election would not help.
//!
//! A group takes no proposals during a transfer. So leadership is offered only to a member that reports that it can lead. If it
//! does not take over all the same, the others get their turn, and the pause before the next offer to it doubles.
//!
//! A leader that removes or demotes itself cannot transfer anything: raft-rs ignores the request until the change is
//! applied, and afterwards it comes from no voter. So it names a voter in its heartbeats, which campaigns when it applies the change.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};
use raft::StateRole;

use super::core::Replica;
use super::membership::{ConfiguredRole, Member};
use super::report::Ailment;
use crate::deliberate::{is_on, Bug};
use crate::log::Admission;
use crate::types::error::{Code, Error};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId, Term};

/// A replica in trouble, or without its state, campaigns only after this many election timeouts without a
/// leader. No other member has won by then, and this one may have the only complete log.
const LAST_RESORT_ELECTIONS: u64 = 3;
/// The longest pause between two offers to a member, in election timeouts: of a leader that cannot serve, and of one that can.
const URGENT_PAUSE_ELECTIONS_MAX: u64 = 4;
const PAUSE_ELECTIONS_MAX: u64 = 256;

/// What keeps this replica from serving, and since which tick.
#[derive(Debug, Default)]
pub struct Trouble {
    /// The tick at which the log began to refuse entries.
    full_since: Option<u64>,
    /// Why the log refuses entries, if it does.
    admission: Admission,
    /// The index of the last snapshot that had no space here, and the warning about it.
    refused_snapshot: Option<(Index, Error)>,
    /// The tick at which the state machine got stuck: it has had entries to apply
    /// since, and has applied none.
    machine_since: Option<u64>,
    applied: Index,
    /// The warning that the group runs twice, and until which tick it lasts: see `rivals.rs`.
    pub second_group: Option<(u64, Error)>,
    /// The tick at which a leader was last known.
    led_at: u64,
    /// Since which tick this leader has lacked a majority, or has committed none of its entries; and its commit index.
    stalled_since: Option<u64>,
    committed: Index,
    /// The group is about to stop on this node.
    pub is_stopping: bool,
    /// The members to which leadership was offered, and which were not seen to lead since.
    offers: BTreeMap<RaftId, Offers>,
    /// The member to which the last transfer went.
    successor: RaftId,
    /// The term in which this leader has told the members that it gives up its vote.
    leaving_in: Term,
    /// A term that has no leader. This replica campaigns as soon as it may, unless that term is over.
    pub leaderless_term: Option<Term>,
    /// The code of the last warning that the listener was sent.
    reported: Option<Code>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Offers {
    count: u32,
    /// The tick of the last one.
    last_at: u64,
}

impl Trouble {
    pub fn admission(&self) -> Admission {
        self.admission
    }

    pub fn refuses_entries(&self) -> bool {
        self.full_since.is_some()
    }

    pub fn space(&mut self, admission: Admission, now: u64) {
        self.admission = admission;
        self.full_since = match admission {
            Admission::Admitted => None,
            _ => self.full_since.or(Some(now)),
        };
    }

    pub fn snapshot_does_not_fit(&mut self, index: Index, error: &Error) {
        let message = format!(
            "the replica cannot catch up while the storage of its snapshots is full: {}",
            error.message
        );
        self.refused_snapshot = Some((index, Error::rejected(error.code, message)));
    }

    fn look_at_machine(&mut self, applied: Index, has_work: bool, now: u64) {
        if applied != self.applied || !has_work {
            self.machine_since = None;
        }
        self.applied = applied;
        if has_work && self.machine_since.is_none() {
            self.machine_since = Some(now);
        }
    }
}

/// Why a leader transfers leadership.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// The disk has not answered since this tick.
    Disk(u64),
    Full,
    /// The machine does not apply.
    Machine,
    /// Members that lag, or are new, would get no snapshot, or one of a state that differs from theirs.
    Snapshots,
    /// The leader stops, or gives up its vote.
    Leaving,
    /// Another voter has a higher priority.
    Preferred,
}

impl<C> Replica<C> {
    /// Called at every tick.
    pub(super) fn look_at_trouble(&mut self) {
        self.trouble.look_at_machine(self.apply.applied(), self.machine_has_work(), self.now);
        if self.hears_leader() {
            self.trouble.led_at = self.now;
        }
        self.check_commits();
        self.expire_stream_failures();
        self.check_log_of_failed_machine();
        self.tell_leadership(self.trouble.led_at);
        self.tell_warning();
        self.hand_over_if_needed();
    }

    fn check_commits(&mut self) {
        let Some(log) = self.raft.as_ref().map(|raft| &raft.raft.raft_log) else { return };
        let has_moved =
            std::mem::replace(&mut self.trouble.committed, log.committed) != log.committed;
        let is_stalled = self.leads()
            && !has_moved
            && (log.committed < log.last_index()
                || self.voters_beyond_majority(0).is_none()
                || self.overload().is_some());
        self.trouble.stalled_since =
            self.trouble.stalled_since.or(Some(self.now)).filter(|_| is_stalled);
    }

    /// Whether this leader has been unable to commit for an election timeout.
    pub(super) fn is_stalled(&self) -> bool {
        let committed = self.raft.as_ref().map_or(0, |raft| raft.raft.raft_log.committed);
        committed == self.trouble.committed
            && self.trouble.stalled_since.is_some_and(|since| self.is_long(since))
    }

    /// The warning about a snapshot that had no space. It lasts until the replica has caught up with it.
    pub(super) fn refused_snapshot(&self) -> Option<&Error> {
        let (index, warning) = self.trouble.refused_snapshot.as_ref()?;
        (self.apply.applied() < *index).then_some(warning)
    }

    fn machine_has_work(&self) -> bool {
        !self.apply.is_open || self.apply.applied() < self.apply.applying()
    }

    /// The tick at which the machine got stuck with work to do, if that was at least an election timeout ago.
    pub(super) fn machine_stuck_since(&self) -> Option<u64> {
        let is_stuck = self.machine_has_work() && self.apply.applied() == self.trouble.applied;
        self.trouble.machine_since.filter(|since| is_stuck && self.is_long(*since))
    }

    /// The tick at which the log began to refuse entries, if that was at least an election timeout ago.
    pub(super) fn full_since(&self) -> Option<u64> {
        self.trouble.full_since.filter(|since| self.is_long(*since))
    }

    /// The tick at which the replica began to wait for the disk, if that was at
    /// least an election timeout ago.
    pub(super) fn disk_hangs_since(&self) -> Option<u64> {
        let since = self.persist.waits_since()?;
        self.is_long(since).then_some(since)
    }

    /// Tells the listener when a warning comes or goes.
    fn tell_warning(&mut self) {
        let present = self.present_warning().map(|warning| warning.code);
        if std::mem::replace(&mut self.trouble.reported, present) != present {
            self.out.group_events.push(GroupEvent::Warning);
        }
    }

    pub(super) fn is_long(&self, since: u64) -> bool {
        self.now - since >= self.options.node.election_ticks
    }

    /// Whether this replica is healthy enough to campaign. While its disk hangs, it could
    /// not even vote for itself.
    pub(super) fn is_fit_to_campaign(&self) -> bool {
        if self.disk_hangs_since().is_some() {
            return false;
        }
        let is_unwell = self.full_since().is_some()
            || self.machine_stuck_since().is_some()
            || self.only_votes
            || self.is_removed()
            || self.trouble.is_stopping;
        let patience = LAST_RESORT_ELECTIONS * self.options.node.election_ticks;
        !(is_unwell || self.snapshots.needs_state) || self.now - self.trouble.led_at >= patience
    }

    /// Begins a transfer if there is a reason for one, and ends one that cannot succeed.
    pub(super) fn hand_over_if_needed(&mut self) {
        let leader = self.leader_id();
        self.trouble.offers.retain(|to, _| *to != leader && self.membership.get(*to).is_some());
        if !self.leads() {
            return;
        }
        self.abort_hopeless_transfer();
        let reason = if self.is_transferring() {
            return;
        } else if self.trouble.is_stopping || self.is_removed() {
            Reason::Leaving
        } else if let Some(since) = self.disk_hangs_since() {
            Reason::Disk(since)
        } else if self.full_since().is_some() {
            Reason::Full
        } else if self.has_no_state() || self.machine_stuck_since().is_some() {
            Reason::Machine
        } else if self.cannot_send_state() {
            Reason::Snapshots
        } else if self.peer_health.has_above(self.options.group.priority) {
            Reason::Preferred
        } else {
            return;
        };
        let Some(successor) = self.successor(reason) else { return };
        if reason != Reason::Leaving && is_on(Bug::KeepASickLeader) {
            return;
        }
        self.log_transfer(successor, reason);
        let offers = self.trouble.offers.entry(successor).or_default();
        *offers = Offers { count: offers.count.saturating_add(1), last_at: self.now };
        self.trouble.successor = successor;
        if let Some(raft) = self.raft.as_mut() {
            raft.transfer_leader(successor);
        }
    }

    /// A disk that has just become full makes snapshots fail too. It gets an election timeout to recover.
    fn cannot_send_state(&self) -> bool {
        self.snapshots.warning().is_some() && !self.trouble.refuses_entries() || self.is_outvoted()
    }

    fn has_no_state(&self) -> bool {
        self.only_votes || self.snapshots.needs_state
    }

    fn log_transfer(&self, successor: RaftId, reason: Reason) {
        let (group, node) = (self.options.group.group_id, self.node_of(successor));
        match (reason, self.failure.clone().or_else(|| self.present_warning())) {
            (Reason::Leaving, _) => {}
            (Reason::Preferred, _) | (_, None) => tracing::info!(
                group,
                node,
                "another node takes the leadership over: it has a higher priority"
            ),
            (_, Some(why)) => {
                tracing::warn!(group, node, "another node takes the leadership over: {why}")
            }
        }
    }

    /// The group is about to stop on this node. Transfers leadership to another member, if one is ready.
    pub(super) fn hand_over(&mut self) {
        self.trouble.is_stopping = true;
        self.hand_over_if_needed();
    }

    pub(super) fn is_transferring(&self) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.raft.lead_transferee.is_some())
    }

    /// Takes proposals again at once if the successor has gone, or has become unable to lead.
    fn abort_hopeless_transfer(&mut self) {
        let Some(to) = self.raft.as_ref().and_then(|raft| raft.raft.lead_transferee) else {
            return;
        };
        if !self.can_take_over(to) {
            self.raft.iter_mut().for_each(|raft| raft.raft.abort_leader_transfer());
        }
    }

    /// Whether a voter is connected, has caught up, and has reported nothing that keeps it from leading.
    pub(super) fn can_take_over(&self, voter: RaftId) -> bool {
        let is_connected = self.peer_health.get(voter).is_some_and(|peer| !peer.is_disconnected);
        let is_fit = self.report_of(voter).is_none_or(|report| {
            !report.refuses_entries
                && (report.ailment.is_none_or(Ailment::is_mild)
                    || is_on(Bug::OfferLeadershipBlindly))
        });
        is_connected && is_fit && self.is_in_step(voter)
    }

    /// The voter that is to follow this leader, if the change in progress takes its vote.
    pub(super) fn successor_of_leaving_leader(&self) -> Option<RaftId> {
        let own = self.membership.get(self.meta.raft_id)?;
        (own.role() != ConfiguredRole::Voter).then(|| self.successor(Reason::Leaving))?
    }

    /// The leader of `term` has changed the membership. Notes whether this replica has to take its place.
    pub(super) fn notice_leader_without_vote(&mut self, term: Term) {
        let leader = self.leader_id();
        let voters = || self.membership.voters().map(|member| member.raft_id);
        let has_no_vote = leader != 0 && voters().all(|voter| voter != leader);
        let named = self.peer_health.successor_named_in(term);
        let successor = voters().find(|voter| *voter == named).or_else(|| voters().min());
        if has_no_vote && successor == Some(self.meta.raft_id) {
            self.trouble.leaderless_term = Some(term);
        }
    }

    /// Sends heartbeats at once if this leader is about to lose its vote. The next regular ones would come too late.
    pub(super) fn name_successor_if_due(&mut self) {
        if !self.membership.is_joint()
            || !self.leads()
            || self.successor_of_leaving_leader().is_none()
        {
            return;
        }
        let Some(raft) = self.raft.as_mut() else { return };
        if std::mem::replace(&mut self.trouble.leaving_in, raft.raft.term) != raft.raft.term {
            raft.ping();
        }
    }

    /// Campaigns as after a transfer, so that members vote although they have just heard from the old leader.
    pub(super) fn campaign_if_due(&mut self) {
        let Some(term) = self.trouble.leaderless_term.filter(|_| self.may_campaign()) else {
            return;
        };
        self.trouble.leaderless_term = None;
        // raft-rs ignores this if the term is over, as when a member catches up with old changes.
        let mut message = Message { to: self.meta.raft_id, term, ..Message::default() };
        message.set_msg_type(MessageType::MsgTimeoutNow);
        self.step_raft(message);
    }

    /// Whether a transfer that this replica has begun by itself is under way. It is until this replica knows the
    /// new leader, or loses the connection to the successor.
    pub(crate) fn is_handing_over(&self) -> bool {
        let successor = self.peer_health.get(self.trouble.successor);
        self.trouble.offers.contains_key(&self.trouble.successor)
            && successor.is_some_and(|peer| !peer.is_disconnected)
            && self.raft.as_ref().is_some_and(|raft| match raft.raft.state {
                StateRole::Leader => raft.raft.lead_transferee.is_some(),
                _ => raft.raft.leader_id == 0,
            })
    }

    /// The best voter that can take over, and does not have the trouble that is the `reason`. One that has ignored fewer offers comes
    /// first, then one that is known to be well, then the highest priority, and then the longest log.
    fn successor(&self, reason: Reason) -> Option<RaftId> {
        let raft = self.raft.as_ref()?;
        let rank = |voter: &Member| {
            let id = voter.raft_id;
            let peer = self.peer_health.get(id).filter(|_| self.can_take_over(id))?;
            let is_blind = || is_on(Bug::OfferLeadershipBlindly);
            let is_well =
                self.report_of(id).is_some_and(|report| report.ailment.is_none() || is_blind());
            let suits = match reason {
                Reason::Disk(since) => peer.acknowledged_at.is_some_and(|at| at >= since),
                Reason::Full | Reason::Leaving => true,
                Reason::Snapshots => is_well,
                Reason::Machine if self.has_no_state() && is_well => true,
                Reason::Machine => peer.reported.applied_index > self.apply.applied(),
                Reason::Preferred => {
                    is_well && peer.reported.priority > self.options.group.priority
                }
            };
            let offers = self.trouble.offers.get(&id).filter(|_| !is_blind()).copied();
            let is_due = offers.is_none_or(|offers| self.now >= self.next_offer_at(offers, reason));
            let ignored = offers.map_or(0, |offers| offers.count);
            let matched = raft.raft.prs().get(id)?.matched;
            (suits && is_due).then_some((
                Reverse(ignored),
                is_well,
                peer.reported.priority,
                matched,
                id,
            ))
        };
        let others = self.membership.voters().filter(|voter| voter.raft_id != self.meta.raft_id);
        others.filter_map(rank).max().map(|(.., raft_id)| raft_id)
    }

    fn next_offer_at(&self, offers: Offers, reason: Reason) -> u64 {
        let elections_max = match reason {
            Reason::Leaving => 0,
            Reason::Preferred => PAUSE_ELECTIONS_MAX,
            _ => URGENT_PAUSE_ELECTIONS_MAX,
        };
        let elections = 2u64.saturating_pow(offers.count).min(elections_max);
        offers.last_at + elections * self.options.node.election_ticks
    }
}
