//! A leader that cannot serve transfers leadership to another voter. So does a leader if another
//! voter has a higher priority.
//!
//! Heartbeats need neither the disk nor the state machine. Without a transfer, a leader whose disk hangs
//! would lead for ever, and its group would stop with it. If no other voter is healthy, the leader stays:
//! an election would not help.
//!
//! A leader that removes or demotes itself cannot transfer anything: raft-rs ignores the request until the change is
//! applied, and afterwards it comes from no voter. So the first voter campaigns unasked when it applies the change.

use raft::eraftpb::{Message, MessageType};
use raft::StateRole;

use super::core::Replica;
use super::health::PeerHealth;
use super::membership::ConfiguredRole;
use crate::deliberate::{is_on, Bug};
use crate::error::{Code, Error};
use crate::event::GroupEvent;
use crate::ids::{Index, RaftId, Term};
use crate::log::Admission;

/// A replica in trouble, or without its state, campaigns only after this many election timeouts without a
/// leader. No other member has won by then, and this one may have the only complete log.
const LAST_RESORT_ELECTIONS: u64 = 3;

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
    /// The warning that the group runs twice, and until which tick it lasts: see `recovery.rs`.
    pub second_group: Option<(u64, Error)>,
    /// The tick at which a leader was last known.
    led_at: u64,
    /// No transfer starts before this tick.
    not_before: u64,
    /// The member to which the last transfer went.
    successor: RaftId,
    /// A term that has no leader. This replica campaigns as soon as it may, unless that term is over.
    pub leaderless_term: Option<Term>,
    /// The code of the last warning that the listener was sent.
    reported: Option<Code>,
}

impl Trouble {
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

    /// The warning about a snapshot that had no space. It lasts until the replica has caught up with it.
    fn snapshot_warning(&self, applied: Index) -> Option<Error> {
        let (index, warning) = self.refused_snapshot.as_ref()?;
        (applied < *index).then(|| warning.clone())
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
enum Reason {
    /// The disk has not answered since this tick.
    Disk(u64),
    Full,
    /// The machine does not apply.
    Machine,
    /// Another voter has a higher priority.
    Preferred,
}

impl<C> Replica<C> {
    /// Called at every tick.
    pub(super) fn look_at_trouble(&mut self) {
        self.trouble.look_at_machine(self.apply.applied(), self.machine_has_work(), self.now);
        if self.leader_id() != 0 {
            self.trouble.led_at = self.now;
        }
        self.tell_leadership(self.trouble.led_at);
        self.tell_warning();
        if self.leads() && self.now >= self.trouble.not_before {
            self.hand_over_if_needed();
        }
    }

    fn machine_has_work(&self) -> bool {
        !self.apply.is_open || self.apply.applied() < self.apply.applying()
    }

    /// The tick at which the machine got stuck with work to do, if that was at least an election timeout ago.
    fn machine_stuck_since(&self) -> Option<u64> {
        let is_stuck = self.machine_has_work() && self.apply.applied() == self.trouble.applied;
        self.trouble.machine_since.filter(|since| is_stuck && self.is_long(*since))
    }

    /// The tick at which the log began to refuse entries, if that was at least an election timeout ago.
    fn full_since(&self) -> Option<u64> {
        self.trouble.full_since.filter(|since| self.is_long(*since))
    }

    /// The tick at which the replica began to wait for the disk, if that was at
    /// least an election timeout ago.
    fn disk_hangs_since(&self) -> Option<u64> {
        let since = self.persist.waits_since()?;
        self.is_long(since).then_some(since)
    }

    /// What keeps this replica from serving, as a warning for people.
    pub(super) fn present_warning(&self) -> Option<Error> {
        if self.warning.is_some() || self.raft.is_none() {
            return self.warning.clone();
        }
        if let Some((_, warning)) =
            self.trouble.second_group.as_ref().filter(|(until, _)| self.now < *until)
        {
            return Some(warning.clone());
        }
        if self.snapshots.restore_delay.is_some() {
            return self.snapshots.restore_delay.clone();
        }
        // Entries also wait for a disk that is full. That needs another repair than one that hangs.
        if self.trouble.admission == Admission::Full && self.full_since().is_some() {
            return self.trouble.admission.refusal();
        }
        let (code, message) = if let Some(since) = self.disk_hangs_since() {
            let message = format!(
                "the disk of this node has not answered for {:.1} s",
                self.seconds_since(since)
            );
            (Code::Timeout, message)
        } else if self.full_since().is_some() {
            return self.trouble.admission.refusal();
        } else if let Some(since) = self.machine_stuck_since() {
            let what = if self.apply.is_open { "has applied nothing" } else { "has been opening" };
            (
                Code::Busy,
                format!(
                    "the state machine of this node {what} for {:.1} s",
                    self.seconds_since(since)
                ),
            )
        } else {
            return self
                .state_warning()
                .or_else(|| self.trouble.snapshot_warning(self.apply.applied()));
        };
        Some(Error::rejected(code, message))
    }

    /// Tells the listener when a warning comes or goes.
    fn tell_warning(&mut self) {
        let present = self.present_warning().map(|warning| warning.code);
        if std::mem::replace(&mut self.trouble.reported, present) != present {
            self.out.group_events.push(GroupEvent::Warning);
        }
    }

    fn is_long(&self, since: u64) -> bool {
        self.now - since >= self.options.node.election_ticks
    }

    /// Whether this replica is healthy enough to campaign. While its disk hangs, it could
    /// not even vote for itself.
    pub(super) fn is_fit_to_campaign(&self) -> bool {
        if self.disk_hangs_since().is_some() {
            return false;
        }
        let is_unwell = self.full_since().is_some() || self.machine_stuck_since().is_some();
        let patience = LAST_RESORT_ELECTIONS * self.options.node.election_ticks;
        !(is_unwell || self.snapshots.needs_state) || self.now - self.trouble.led_at >= patience
    }

    fn hand_over_if_needed(&mut self) {
        let reason = if let Some(since) = self.disk_hangs_since() {
            Reason::Disk(since)
        } else if self.full_since().is_some() {
            Reason::Full
        } else if self.machine_stuck_since().is_some() {
            Reason::Machine
        } else if self.peer_health.has_above(self.options.group.priority) {
            Reason::Preferred
        } else {
            return;
        };
        let Some(successor) = self.successor(&reason) else { return };
        if is_on(Bug::KeepASickLeader) {
            return;
        }
        let (group, node) = (self.options.group.group_id, self.node_of(successor));
        match self.present_warning().filter(|_| !matches!(reason, Reason::Preferred)) {
            Some(why) => {
                tracing::warn!(group, node, "another node takes the leadership over: {why}")
            }
            None => tracing::info!(
                group,
                node,
                "another node takes the leadership over: it has a higher priority"
            ),
        }
        self.transfer_to(successor);
    }

    /// Transfers leadership to another member, if one is ready.
    pub(super) fn hand_over(&mut self) {
        if let Some(successor) = self.successor(&Reason::Full).filter(|_| self.leads()) {
            self.transfer_to(successor);
        }
    }

    fn transfer_to(&mut self, successor: RaftId) {
        self.trouble.not_before = self.now + 2 * self.options.node.election_ticks;
        self.trouble.successor = successor;
        if let Some(raft) = self.raft.as_mut() {
            raft.transfer_leader(successor);
        }
    }

    /// The leader of `term` has changed the membership. Notes whether this replica has to take its place.
    pub(super) fn notice_leader_without_vote(&mut self, term: Term) {
        let leader = self.leader_id();
        let voters = || self.membership.voters().map(|member| member.raft_id);
        let has_no_vote = leader != 0 && voters().all(|voter| voter != leader);
        if has_no_vote && voters().min() == Some(self.meta.raft_id) {
            self.trouble.leaderless_term = Some(term);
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
        self.now < self.trouble.not_before
            && successor.is_some_and(|peer| !peer.is_disconnected)
            && self.raft.as_ref().is_some_and(|raft| match raft.raft.state {
                StateRole::Leader => raft.raft.lead_transferee.is_some(),
                _ => raft.raft.leader_id == 0,
            })
    }

    /// The voter that can take over. It must be connected, must have caught up, and must not have the trouble
    /// that is the `reason`. The highest priority wins, and then the longest log.
    fn successor(&self, reason: &Reason) -> Option<RaftId> {
        let raft = self.raft.as_ref()?;
        let applied = self.apply.applied();
        let suits = |peer: &PeerHealth| {
            !peer.is_disconnected
                && !peer.reported.refuses_entries
                && match reason {
                    Reason::Disk(since) => peer.acknowledged_at.is_some_and(|at| at >= *since),
                    Reason::Full => true,
                    Reason::Machine => peer.reported.applied_index > applied,
                    Reason::Preferred => peer.reported.priority > self.options.group.priority,
                }
        };
        let voters = self.membership.members.iter().filter(|member| {
            member.role() == ConfiguredRole::Voter
                && member.raft_id != self.meta.raft_id
                && self.is_in_step(member.raft_id)
        });
        let known = voters.filter_map(|member| {
            let peer = self.peer_health.get(member.raft_id).filter(|peer| suits(peer))?;
            let matched = raft.raft.prs().get(member.raft_id)?.matched;
            Some(((peer.reported.priority, matched), member.raft_id))
        });
        known.max().map(|(_, raft_id)| raft_id)
    }
}
