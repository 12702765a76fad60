//! Proposals on their way to the leader's log: those of this replica, and those that followers send. Also the
//! calls that wait until there is room for more.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};
use raft::StateRole;

use super::core::Replica;
use super::entry::{entry_bytes, entry_of, Payload, ProposalId, PROPOSAL_ID_BYTES_MAX};
use super::pending::Done;
use crate::deliberate::{is_on, Bug};
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, RaftId, Term};
use crate::types::message::{Completion, Envelope, PeerMessage};

/// Bytes of proposals that go into raft-rs, or to the leader, in one message.
const LEAVING_BYTES_MAX: u64 = 1 << 20;
/// Proposals wait while this many bytes of entries are on their way to the leader's disk. That is enough to
/// keep the disk busy while the next entries are prepared, and little enough to keep each barrier short.
const UNPERSISTED_BYTES_MAX: u64 = 8 << 20;
/// Proposals wait while this many bytes of entries are uncommitted. A leader whose disk is faster than its
/// followers would otherwise append more than its entry cache holds, and would have to read entries from the
/// disk to send them. This is three quarters of the default cache.
const UNCOMMITTED_BYTES_MAX: u64 = 24 << 20;

/// A proposal of a follower that the leader has not appended yet.
pub struct Forwarded {
    id: ProposalId,
    data: Bytes,
}

/// Which proposals of followers a leader has received in its term. A follower that lost its connection sends those
/// again that may not have arrived, and none must be appended twice.
#[derive(Default)]
pub struct Received {
    term: Term,
    /// The boot counter and the sequence of the last proposal of each follower. They arrive in order.
    last: BTreeMap<RaftId, (u64, u64)>,
}

impl Received {
    /// Notes a proposal. Returns `false` if it, or a later one of the same follower, has arrived before.
    fn is_new(&mut self, term: Term, id: &ProposalId) -> bool {
        if self.term != term {
            *self = Received { term, last: BTreeMap::new() };
        }
        let last = self.last.entry(id.raft_id).or_default();
        let is_new = (id.boot, id.sequence) > *last;
        *last = (id.boot, id.sequence).max(*last);
        is_new || is_on(Bug::AppendWhatWasSentAgain)
    }
}

impl<C> Replica<C> {
    pub(super) fn propose(&mut self, proposals: Vec<(Payload, C)>, timeout_ticks: u64) {
        let deadline = self.now.saturating_add(timeout_ticks.max(1));
        let ended = self.ended();
        for (payload, completion) in proposals {
            // `Group` refuses others.
            debug_assert!(!payload.is_empty());
            debug_assert!(payload.len() as u64 <= self.options.group.proposal_bytes_max);
            match &ended {
                None => self.proposals.enqueue(payload, completion, deadline),
                Some(error) => self.out.completions.push((completion, Err(error.clone()))),
            }
        }
    }

    /// The boot counter in the ids of this replica's proposals.
    pub(super) fn proposal_boot(&self) -> u64 {
        if is_on(Bug::ReuseProposalIds) {
            return 0;
        }
        self.options.boot_counter
    }

    /// Whether there are proposals that can leave now.
    pub(super) fn can_propose(&self) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        let leads = raft.raft.state == StateRole::Leader;
        match leads {
            true if raft.raft.lead_transferee.is_some() || self.append_room() == 0 => false,
            true => !self.forwarded.is_empty() || self.own_may_leave(),
            false => {
                let has_any = self.own_may_leave() || self.must_send_again;
                !self.forwarded.is_empty() || has_any && self.may_forward()
            }
        }
    }

    /// Whether this node has queued proposals, and none that left under an earlier term is still unsettled.
    fn own_may_leave(&self) -> bool {
        let term = self.raft.as_ref().map_or(0, |raft| raft.raft.term);
        self.proposals.has_queued() && !self.proposals.has_terms_below(term)
    }

    /// Whether there is a leader to send proposals to. After a message that could not be sent, the replica
    /// tries again at the next tick.
    fn may_forward(&self) -> bool {
        self.now >= self.forward_at && self.route(self.leader_id()).is_some()
    }

    /// Bytes of proposals that are yet to be appended to a log.
    pub(crate) fn queued_bytes(&self) -> u64 {
        self.proposals.queue_bytes() + self.forwarded_bytes
    }

    /// Sends off the proposals that can leave: into raft-rs if this replica leads, otherwise in messages to
    /// the leader. They wait while there is no leader, or while leadership is being transferred.
    pub(super) fn propose_all(&mut self) {
        if !self.can_propose() {
            return;
        }
        let Some(raft) = self.raft.as_ref() else { return };
        let raft = &raft.raft;
        let (term, leader, own) = (raft.term, raft.leader_id, raft.id);
        if raft.state != StateRole::Leader {
            self.refuse_forwarded(Code::NotLeader);
            if self.may_forward() {
                // These must come first: the leader takes none that is older than one that it has.
                if std::mem::take(&mut self.must_send_again) {
                    for proposals in self.proposals.sent(term, leader, LEAVING_BYTES_MAX) {
                        self.post(leader, PeerMessage::Propose { term, proposals });
                    }
                }
                if self.own_may_leave() {
                    self.forward_all(term, leader);
                }
            }
            return;
        }
        if let Some(error) = self.overload() {
            self.refuse_forwarded(error.code);
            self.proposals.reject_queued(&mut self.out.completions, || error.clone());
            return;
        }
        let mut append_room = self.append_room();
        self.append_forwarded(&mut append_room);
        while self.own_may_leave() && append_room > 0 {
            let next_bytes = self.proposals.next_bytes();
            let Some(room) = self.uncommitted_room().filter(|room| next_bytes <= *room) else {
                let busy = || {
                    let message = "the bytes of uncommitted entries reached their limit; try later";
                    Error::rejected(Code::Busy, message)
                };
                return self.proposals.reject_queued(&mut self.out.completions, busy);
            };
            let boot = self.proposal_boot();
            let room = room.min(LEAVING_BYTES_MAX);
            let first = self.proposals.next_sequence();
            let data = self.proposals.leave(own, boot, term, own, room);
            let bytes: usize = data.iter().map(Bytes::len).sum();
            append_room = append_room.saturating_sub(bytes as u64);
            if !self.append(data) {
                for sequence in first..self.proposals.next_sequence() {
                    let error = Error::rejected(Code::Busy, "the leader did not take the proposal");
                    self.proposals.complete(sequence, &mut self.out.completions, Err(error));
                }
            }
        }
    }

    /// Why this replica, as the leader, takes no proposals now. `None` if it takes them.
    pub(super) fn overload(&self) -> Option<Error> {
        if let Some(refusal) = self.admission.refusal() {
            return Some(refusal);
        }
        if self.apply.unapplied_bytes() > self.options.group.unapplied_bytes_max {
            let message = "the leader's state machine is too far behind; try later";
            return Some(Error::rejected(Code::Busy, message));
        }
        None
    }

    /// How many more bytes of entries the leader takes before some are committed. If nothing is uncommitted,
    /// it takes an entry of any size.
    pub(super) fn uncommitted_room(&self) -> Option<u64> {
        match self.raft.as_ref()?.raft.uncommitted_size() as u64 {
            0 => Some(u64::MAX),
            _ if is_on(Bug::AdmitAnyBytes) => Some(u64::MAX),
            used => Some(self.options.group.pending_bytes_max.saturating_sub(used)),
        }
    }

    /// How many more bytes of entries the leader may append now, given what is not on its disk yet and
    /// what is not committed yet.
    fn append_room(&self) -> u64 {
        let uncommitted = self.raft.as_ref().map_or(0, |raft| raft.raft.uncommitted_size() as u64);
        let unpersisted_room = UNPERSISTED_BYTES_MAX.saturating_sub(self.persist.entry_bytes());
        unpersisted_room.min(UNCOMMITTED_BYTES_MAX.saturating_sub(uncommitted))
    }

    /// Appends the proposals of followers, as long as there is `append_room`.
    fn append_forwarded(&mut self, append_room: &mut u64) {
        while !self.forwarded.is_empty() && *append_room > 0 {
            let Some(room) = self.uncommitted_room() else { return };
            let (mut bytes, mut count) = (0, 0);
            for forwarded in &self.forwarded {
                let more = bytes + forwarded.data.len() as u64;
                if more > room || count > 0 && more > LEAVING_BYTES_MAX {
                    break;
                }
                (bytes, count) = (more, count + 1);
            }
            if count == 0 {
                return self.refuse_forwarded(Code::Busy);
            }
            self.forwarded_bytes -= bytes;
            *append_room = append_room.saturating_sub(bytes);
            let chunk: Vec<Forwarded> = self.forwarded.drain(..count).collect();
            debug_assert!(!self.forwarded.is_empty() || self.forwarded_bytes == 0);
            if !self.append(chunk.iter().map(|forwarded| forwarded.data.clone()).collect()) {
                let ids = chunk.iter().map(|forwarded| forwarded.id).collect();
                self.refuse_ids(ids, Code::Busy);
            }
        }
    }

    /// Appends entries to the leader's log, all or none.
    pub(super) fn append(&mut self, data: Vec<Bytes>) -> bool {
        let entries: Vec<Entry> = data.into_iter().map(entry_of).collect();
        self.fit_inflight(entries.iter().map(entry_bytes).max().unwrap_or(0));
        let Some(raft) = self.raft.as_mut() else { return false };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = raft.raft.id;
        message.set_entries(entries.into());
        raft.step(message).is_ok()
    }

    fn forward_all(&mut self, term: Term, leader: RaftId) {
        let (own, boot) = (self.meta.raft_id, self.proposal_boot());
        while self.proposals.has_queued() {
            let proposals = self.proposals.leave(own, boot, term, leader, LEAVING_BYTES_MAX);
            self.post(leader, PeerMessage::Propose { term, proposals });
        }
    }

    /// Takes proposals from a follower. They are appended in the term that they were sent for, or refused.
    pub(super) fn on_forward(&mut self, from: RaftId, term: Term, proposals: Vec<Bytes>) {
        let mut ids = Vec::with_capacity(proposals.len());
        let max = self.options.group.proposal_bytes_max as usize + PROPOSAL_ID_BYTES_MAX;
        for data in &proposals {
            match ProposalId::read(data) {
                Some((id, id_bytes))
                    if id.raft_id == from && data.len() > id_bytes && data.len() <= max =>
                {
                    ids.push(id);
                }
                _ => return self.drop_message("a forwarded proposal is not the sender's own"),
            }
        }
        let leads = self.leads() && self.raft.as_ref().is_some_and(|raft| raft.raft.term == term);
        if !leads {
            return self.refuse_ids(ids, Code::NotLeader);
        }
        // A proposal that is refused counts as received: the refusal is final.
        let mut arrived: Vec<(ProposalId, Bytes)> = ids.into_iter().zip(proposals).collect();
        arrived.retain(|(id, _)| self.received.is_new(term, id));
        if self.forwarded_bytes > self.options.group.pending_bytes_max {
            return self.refuse_ids(arrived.into_iter().map(|(id, _)| id).collect(), Code::Busy);
        }
        for forwarded in arrived.into_iter().map(|(id, data)| Forwarded { id, data }) {
            self.forwarded_bytes += forwarded.data.len() as u64;
            self.forwarded.push_back(forwarded);
        }
    }

    fn refuse_forwarded(&mut self, code: Code) {
        let ids = self.forwarded.drain(..).map(|forwarded| forwarded.id).collect();
        self.forwarded_bytes = 0;
        self.refuse_ids(ids, code);
    }

    fn refuse_ids(&mut self, ids: Vec<ProposalId>, code: Code) {
        let mut ids = ids.into_iter().peekable();
        while let Some(first) = ids.next() {
            let mut sequences = vec![first.sequence];
            let same = |id: &ProposalId| id.raft_id == first.raft_id && id.boot == first.boot;
            while let Some(id) = ids.next_if(same) {
                sequences.push(id.sequence);
            }
            let refusal = PeerMessage::ProposeRefused { boot: first.boot, sequences, code };
            self.post(first.raft_id, refusal);
        }
    }

    /// The leader refused proposals: they were not appended and never will be.
    pub(super) fn on_propose_refused(
        &mut self,
        from: RaftId,
        boot: u64,
        sequences: &[u64],
        code: Code,
    ) {
        if boot != self.proposal_boot() {
            return;
        }
        if matches!(code, Code::Busy | Code::NoSpace) {
            self.leader_has_no_room();
        }
        let leader = self.leader();
        for sequence in sequences {
            if code == Code::NotLeader && self.proposals.went_to(*sequence, from) {
                // It leaves again once the next leader has settled the proposals before it.
                self.proposals.is_dead(*sequence);
            } else if self.proposals.went_to(*sequence, from) {
                let message = "the leader refused the proposal; it was not made";
                let error = Error::rejected(code, message).with_leader(leader.clone());
                self.proposals.complete(*sequence, &mut self.out.completions, Err(error));
            }
        }
    }

    /// A message was never sent, so nobody has the proposals in it.
    pub(super) fn not_sent(&mut self, envelope: Envelope) {
        let PeerMessage::Propose { proposals, .. } = &envelope.body else { return };
        for (id, _) in proposals.iter().filter_map(|data| ProposalId::read(data)) {
            if self.proposals.went_to(id.sequence, envelope.to) {
                match self.proposals.is_dead(id.sequence) {
                    true => self.has_unsent = true,
                    false => {
                        self.must_send_again = true;
                        self.forward_at = self.now + 1;
                    }
                }
            }
        }
    }

    /// The connection to a node was lost. If that is the leader, it may lack proposals that have left.
    pub(super) fn proposals_may_be_lost(&mut self, node_id: NodeId) {
        let Some(raft) = self.raft.as_ref() else { return };
        let (term, leader) = (raft.raft.term, raft.raft.leader_id);
        let leads = self.membership.of_node(node_id).any(|member| member.raft_id == leader);
        if leads && leader != raft.raft.id && self.proposals.has_sent(term, leader) {
            self.must_send_again = true;
        }
    }

    /// Puts proposals that could not be sent back into the queue.
    pub(super) fn take_back_unsent(&mut self) {
        if !std::mem::take(&mut self.has_unsent) {
            return;
        }
        self.forward_at = self.now + 1;
        let leader = self.leader();
        let error = || {
            let message = "the proposal could not be sent to the leader, and later ones were; it was not made";
            Error::rejected(Code::Unreachable, message).with_leader(leader.clone())
        };
        self.proposals.take_back_dead(&mut self.out.completions, error);
    }
}

/// What the caller wants to propose: usually what was refused last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    pub count: u64,
    pub bytes: u64,
}

struct Waiter<C> {
    completion: C,
    deadline: u64,
    wanted: Wanted,
}

pub struct RoomWaiters<C> {
    waiting: Vec<Waiter<C>>,
    /// Waiting calls do not complete before this tick. A follower does not know when its leader has room
    /// again, so it pauses after each refusal.
    pause_until: u64,
    /// The length of the last pause. Each pause is twice as long as the one before, until
    /// the leader takes a proposal.
    pause_ticks: u64,
}

impl<C> RoomWaiters<C> {
    pub fn new() -> RoomWaiters<C> {
        RoomWaiters { waiting: Vec::new(), pause_until: 0, pause_ticks: 0 }
    }

    /// Completes all waiters with an error.
    pub fn reject_all(&mut self, done: &mut Done<C>, error: impl Fn() -> Error) {
        done.extend(self.waiting.drain(..).map(|waiter| (waiter.completion, Err(error()))));
    }
}

impl<C> Replica<C> {
    pub(super) fn wait_for_room(&mut self, completion: C, timeout_ticks: u64, wanted: Wanted) {
        match self.ended() {
            Some(error) => self.out.completions.push((completion, Err(error))),
            None => {
                let deadline = self.now.saturating_add(timeout_ticks.max(1));
                self.room.waiting.push(Waiter { completion, deadline, wanted });
            }
        }
    }

    /// The leader refused a proposal of this replica because it had no room.
    pub(super) fn leader_has_no_room(&mut self) {
        // Several refusals at about the same time count as one.
        if self.now >= self.room.pause_until {
            let pause_ticks = self.room.pause_ticks * 2;
            self.room.pause_ticks = pause_ticks.clamp(1, self.options.node.election_ticks);
            self.room.pause_until = self.now + self.room.pause_ticks;
        }
    }

    /// A proposal of this replica was applied.
    pub(super) fn leader_has_room(&mut self) {
        self.room.pause_ticks = 0;
    }

    pub(super) fn complete_room_waiters(&mut self) {
        if self.room.waiting.is_empty() {
            return;
        }
        let index = self.apply.applied();
        for waiter in std::mem::take(&mut self.room.waiting) {
            if self.has_room(waiter.wanted) {
                let completion = Completion { index, ..Completion::default() };
                self.out.completions.push((waiter.completion, Ok(completion)));
            } else {
                self.room.waiting.push(waiter);
            }
        }
    }

    pub(super) fn expire_room_waiters(&mut self) {
        let now = self.now;
        if self.room.waiting.iter().all(|waiter| waiter.deadline > now) {
            return;
        }
        let why = match self.overload().filter(|_| self.leads()) {
            Some(overload) => overload.message,
            None => self.what_is_missing(),
        };
        for waiter in std::mem::take(&mut self.room.waiting) {
            if waiter.deadline > now {
                self.room.waiting.push(waiter);
                continue;
            }
            let message = format!("there was no room for proposals in time: {why}");
            let error = Error::rejected(Code::Timeout, message);
            self.out.completions.push((waiter.completion, Err(error)));
        }
    }

    fn has_room(&self, wanted: Wanted) -> bool {
        let options = &self.options;
        if self.leader_id() == 0 || self.now < self.room.pause_until {
            return false;
        }
        let count = self.proposals.count() + self.reads.count();
        let fits = |used: u64, wanted: u64, max: u64| {
            used == 0 || used <= max / 2 && used.saturating_add(wanted) <= max
        };
        fits(count, wanted.count, options.group.pending_count_max)
            && fits(self.proposals.bytes(), wanted.bytes, options.group.pending_bytes_max)
            && (!self.leads() || self.leads_with_room(wanted))
    }

    fn leads_with_room(&self, wanted: Wanted) -> bool {
        let least = wanted.bytes.max(self.options.group.pending_bytes_max / 2);
        self.overload().is_none() && self.uncommitted_room().is_some_and(|room| room >= least)
    }
}
