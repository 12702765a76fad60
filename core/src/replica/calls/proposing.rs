//! Dispatches proposals and reads: to raft-rs if this replica leads, otherwise to the leader.

use std::ops::RangeInclusive;

use bytes::Bytes;

use super::forwarded::{ForwardOrder, ForwardedProposals};
use super::pending::LOST_LEADERS_MAX;
use super::room::fits;
use super::waking::{WAKE_ID, Waking};
use super::{Calls, evaluates, lack_of_level, lags, overload};
use crate::deliberate::{Bug, is_on};
use crate::log::LogAdmission;
use crate::replica::consensus::{Consensus, Proposer};
use crate::replica::context::Context;
use crate::replica::data::entry::{
    PROPOSAL_ID_BYTES_MAX, ProposalForm, ProposalId, WAKE, add_time, has_key, has_time, key_bytes,
};
use crate::replica::data::event::WantedRoom;
use crate::replica::data::memory::GROUP_BYTES_MIN;
use crate::replica::machine::MachineTracker;
use crate::replica::members::{Members, Roster, witness};
use crate::types::error::{Code, Error};
use crate::types::ids::{
    FEATURE_LEVEL_DIGESTS, FEATURE_LEVEL_EFFECTS, FEATURE_LEVEL_KEYS, Index, NUMBER_LIMIT, RaftId,
    Term,
};
use crate::types::message::PeerMessage;
use crate::types::report::{Impairment, LeaderFitness, MemberReport};

/// Limit on the bytes of proposals in one message to raft-rs or to the leader.
const DISPATCH_BYTES_MAX: u64 = 1 << 20;
/// Proposals wait while this many bytes of entries are not yet durable on the leader: enough to
/// keep the disk busy while the next entries are prepared, and few enough to keep barriers short.
const UNPERSISTED_BYTES_MAX: u64 = 8 << 20;
/// Proposals wait while this many bytes of entries are uncommitted, which is three quarters of the
/// default entry cache. A leader whose disk is faster than its followers would otherwise have to
/// read entries from the disk to send them.
const UNCOMMITTED_BYTES_MAX: u64 = 24 << 20;
/// Limit on concurrent ReadIndex requests on a leader.
const READS_MAX: usize = 1_024;

/// What a leader does with a message of forwarded proposals.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ForwardDecision {
    Queued,
    /// It is too large to wait in memory, and small proposals may keep the backlog beyond the
    /// group's share for good. So it is appended all the same, and waits in the log.
    Exempt,
    Refused,
}

/// Borrows the parts that handling calls needs, for one step.
pub struct CallHandler<'a, C> {
    pub cx: &'a mut Context<C>,
    pub consensus: &'a mut Consensus,
    pub members: &'a Members,
    pub machine: &'a MachineTracker,
    pub calls: &'a mut Calls<C>,
    /// This member is about to be removed: see `members/pause.rs`.
    pub is_paused: bool,
}

impl<C> CallHandler<'_, C> {
    /// Whether any proposal can be dispatched now.
    pub fn can_propose(&self) -> bool {
        let has_forwarded = !self.calls.forwarded.is_empty();
        if self.consensus.leads() {
            return (has_forwarded || self.may_dispatch_own() || self.is_wake_due())
                && self.consensus.transferee().is_none()
                && (self.append_room() > 0 && self.is_ready() || self.lack_of_space().is_some());
        }
        has_forwarded || self.may_dispatch_own() && self.may_forward()
    }

    /// Whether proposals are queued, none from an earlier term is still unsettled, this member has
    /// not paused, and the group has the level for them.
    pub(super) fn may_dispatch_own(&self) -> bool {
        let proposals = &self.calls.proposals;
        proposals.has_queued()
            && !proposals.has_terms_below(self.consensus.term())
            && !self.is_paused
            && lack_of_level(self.cx, self.members.membership()).is_none()
    }

    /// Whether this leader can make an entry of the next proposals, given room in its log.
    fn is_ready(&self) -> bool {
        if !self.has_level(FEATURE_LEVEL_EFFECTS) && self.can_reach(FEATURE_LEVEL_EFFECTS) {
            // The entry would lack its time only because the level has yet to rise.
            false
        } else if self.cx.options.evaluates_from.is_none() {
            true
        } else if evaluates(self.cx, self.members.membership()) {
            self.has_level(FEATURE_LEVEL_EFFECTS) && self.can_evaluate()
        } else {
            // No command may follow the entry that turns on effects.
            !self.consensus.has_pending_configuration()
        }
    }

    fn is_wake_due(&self) -> bool {
        self.calls.waking.is_due(self.cx, self.consensus, self.machine)
            && self.has_level(FEATURE_LEVEL_EFFECTS)
            && !self.may_have_hung_leaders()
    }

    /// Whether the wake-up may hang in `evaluate` on as many members as a request can cost. It has
    /// no caller who would give up. A new leader waits for the reports.
    fn may_have_hung_leaders(&self) -> bool {
        let roster = Roster::new(self.cx, self.consensus, self.members);
        let is_new = roster.is_new_leader();
        // A member is unfit before it calls its state machine stuck.
        let hangs = |report: &MemberReport| {
            report.rank.fitness == LeaderFitness::Unfit
                && report.impairment.is_none_or(|it| it == Impairment::MachineStuck || it.is_mild())
        };
        let others = roster.membership().full_ids().filter(|id| *id != roster.own_id);
        let hung = others.filter(|id| roster.report_of_peer(*id).map_or(is_new, hangs));
        evaluates(self.cx, roster.membership()) && hung.count() >= LOST_LEADERS_MAX.into()
    }

    fn can_reach(&self, feature_level: u32) -> bool {
        let roster = Roster::new(self.cx, self.consensus, self.members);
        roster.common_feature_level(&self.cx.options) >= feature_level
    }

    fn has_level(&self, feature_level: u32) -> bool {
        self.members.membership().feature_level >= feature_level
    }

    /// The form of a proposal that waits in a leader's queue.
    pub(super) fn forwarded_form(&self) -> ProposalForm {
        ProposalForm { time_ms: None, has_digests: self.has_level(FEATURE_LEVEL_DIGESTS) }
    }

    /// The time for this leader's next commands.
    fn time_ms(&self) -> Option<u64> {
        self.has_level(FEATURE_LEVEL_EFFECTS).then_some(self.cx.time_ms)
    }

    /// Why this leader refuses proposals, if a disk is full.
    fn lack_of_space(&self) -> Option<Error> {
        let admission = self.cx.outbox.space().admission;
        if admission == LogAdmission::Full {
            return admission.cause();
        }
        let message = "the witness has no space left for the log that it keeps for an absent \
                       member: start or replace that member, or free space on the witness";
        let roster = Roster::new(self.cx, self.consensus, self.members);
        witness::is_quorum_full(&roster).then(|| Error::rejected(Code::NoSpace, message))
    }

    /// A new member waits for its first snapshot, which would hide what became of its proposals.
    /// raft-rs counts a snapshot as its log before the replica has installed it.
    fn may_forward(&self) -> bool {
        self.cx.now() >= self.calls.paused_until
            && self.consensus.log().last_log_index() > 0
            && self.members.route(self.consensus.leader()).is_some()
    }

    /// Dispatches the proposals that are ready. They wait while there is no leader, while
    /// leadership is being transferred, and while the leader is overloaded.
    pub fn propose_all(&mut self) {
        if !self.can_propose() {
            return;
        }
        self.reject_keys_below_level();
        if !self.consensus.leads() {
            self.refuse_forwarded(Vec::new(), Code::NotLeader);
            return self.forward_own();
        }
        if self.is_wake_due() {
            self.calls.waking = Waking::Queued;
            self.calls.forwarded.push(WAKE_ID, Bytes::from_static(WAKE));
        }
        if let Some(error) = self.lack_of_space() {
            self.refuse_forwarded(Vec::new(), error.code);
            let completions = self.cx.outbox.completions();
            return self.calls.proposals.reject_queued(completions, || error.clone());
        }
        if evaluates(self.cx, self.members.membership()) {
            self.advance_evaluation();
        } else {
            // Neither queue may take all the room, or the other would starve under overload.
            let room_bytes = self.append_room();
            let is_shared = self.may_dispatch_own() && !self.calls.forwarded.is_empty();
            let share_bytes = if is_shared { room_bytes.div_ceil(2) } else { room_bytes };
            self.append_forwarded(share_bytes);
            self.append_own(share_bytes);
        }
        self.calls.forwarded.end_exemption(self.consensus.last_index());
    }

    /// Their callers try again. In the queue they would hold up the proposals without a key.
    fn reject_keys_below_level(&mut self) {
        if !self.has_level(FEATURE_LEVEL_KEYS) {
            let error = || Error::rejected(Code::NewerFormat, "the group has a lower level");
            self.calls.proposals.reject_keyed(self.cx.outbox.completions(), error);
        }
    }

    /// Appends commands, after a tick if one of them has an idempotency key and a tick is due.
    fn append(&mut self, data: Vec<Bytes>, proposer: Proposer) -> bool {
        if data.iter().any(|data| has_key(data)) {
            self.append_due_tick();
        }
        self.consensus.append(data, proposer)
    }

    /// Appends a tick for the idempotency keys, if one is due. Returns whether it has.
    pub(super) fn append_due_tick(&mut self) -> bool {
        let term = self.consensus.term();
        let tick = self.calls.ticker.due(self.cx, term, self.machine.keys());
        let is_appended = tick.is_some_and(|tick| self.consensus.append(vec![tick], Proposer::Own));
        if is_appended {
            self.calls.ticker.on_appended(term, self.cx.now());
        }
        is_appended
    }

    /// Lets idempotency keys expire that no later key follows. Called at every tick.
    pub fn expire_keys(&mut self) {
        let is_due = |at| self.cx.now() >= at;
        if self.consensus.leads()
            && self.machine.has_state()
            && self.calls.key_expiry_at(self.cx, self.machine).is_some_and(is_due)
            && self.append_room() > 0
            && !self.calls.evaluator.has_batch()
        {
            self.append_due_tick();
        }
    }

    /// How many more bytes the leader may append before it waits for its log, its state machine or
    /// a commit. The last entry may exceed that.
    fn append_room(&self) -> u64 {
        if lags(self.cx, self.machine) && !self.calls.forwarded.is_exempt() {
            0
        } else {
            self.log_room()
        }
    }

    /// Like `append_room`, regardless of the state machine.
    fn log_room(&self) -> u64 {
        if self.cx.outbox.space().admission != LogAdmission::Admitted {
            return 0;
        }
        let uncommitted_max = if is_on(Bug::AdmitAnyBytes) {
            UNCOMMITTED_BYTES_MAX
        } else {
            UNCOMMITTED_BYTES_MAX.min(self.cx.options.group.pending_bytes_max)
        };
        let unpersisted = UNPERSISTED_BYTES_MAX.saturating_sub(self.consensus.unpersisted_bytes());
        unpersisted.min(uncommitted_max.saturating_sub(self.consensus.uncommitted_bytes()))
    }

    fn append_own(&mut self, mut room_bytes: u64) {
        let own = self.cx.raft_id();
        let term = self.consensus.term();
        let form = ProposalForm { time_ms: self.time_ms(), ..self.forwarded_form() };
        while self.may_dispatch_own() && room_bytes > 0 {
            let proposals = &mut self.calls.proposals;
            if proposals.reject_mismatch(term, self.cx.outbox.completions()) {
                continue;
            }
            let first = proposals.next_sequence();
            let bytes_max = room_bytes.min(DISPATCH_BYTES_MAX);
            let data = proposals.dispatch(own, self.calls.boot, (term, own), form, bytes_max);
            room_bytes = room_bytes.saturating_sub(total_bytes(&data));
            if !self.append(data, Proposer::Own) {
                let error = Error::rejected(Code::Busy, "the leader did not accept the proposal");
                self.calls.proposals.reject_from(first, self.cx.outbox.completions(), &error);
            }
        }
    }

    fn append_forwarded(&mut self, mut room_bytes: u64) {
        while !self.calls.forwarded.is_empty() && room_bytes > 0 {
            let (ids, mut data) = self.calls.forwarded.take(room_bytes.min(DISPATCH_BYTES_MAX));
            if let Some(time_ms) = self.time_ms() {
                add_time(&mut data, time_ms);
            }
            room_bytes = room_bytes.saturating_sub(total_bytes(&data));
            if self.append(data, Proposer::Other) {
                self.calls.waking.on_appended(&ids, self.consensus);
            } else {
                self.refuse_forwarded(ids, Code::Busy);
            }
        }
    }

    fn forward_own(&mut self) {
        if !self.may_forward() {
            return;
        }
        let own = self.cx.raft_id();
        let term = self.consensus.term();
        let leader = self.consensus.leader();
        let form = self.forwarded_form();
        while self.may_dispatch_own() {
            let boot = self.calls.boot;
            let proposals = &mut self.calls.proposals;
            if proposals.reject_mismatch(term, self.cx.outbox.completions()) {
                continue;
            }
            let previous = proposals.last_pending(term).unwrap_or(0);
            let proposals = proposals.dispatch(own, boot, (term, leader), form, DISPATCH_BYTES_MAX);
            let message = PeerMessage::Propose { term, boot, previous, proposals };
            self.members.send(self.cx, leader, message);
        }
    }

    /// Names the last pending proposal to the leader, since no later one may come to reveal that it
    /// or its refusal was lost. Called once per heartbeat.
    pub fn probe_leader(&mut self) {
        let term = self.consensus.term();
        let boot = self.calls.boot;
        let Some(previous) = self.calls.proposals.last_pending(term) else { return };
        if !self.consensus.leads() && self.may_forward() {
            let probe = PeerMessage::Propose { term, boot, previous, proposals: Vec::new() };
            self.members.send(self.cx, self.consensus.leader(), probe);
        }
    }

    /// Takes the proposals that a follower has sent after `previous`. They are appended in the
    /// `term` that they were sent for, or refused.
    pub fn on_forwarded(&mut self, term: Term, previous: ProposalId, proposals: Vec<Bytes>) {
        let ProposalId { raft_id: from, boot, .. } = previous;
        let bytes_max = self.cx.options.group.proposal_bytes_max as usize + PROPOSAL_ID_BYTES_MAX;
        let id_of = |data: &Bytes| {
            let (id, id_bytes) = ProposalId::read(data)?;
            let is_own = (id.raft_id, id.boot) == (from, boot) && !has_time(data);
            let sizes = id_bytes + 1..=bytes_max + key_bytes(data);
            (is_own && sizes.contains(&data.len())).then_some(id)
        };
        let Some(ids) = proposals.iter().map(id_of).collect::<Option<Vec<ProposalId>>>() else {
            return self.cx.drop_message("a forwarded proposal is not the sender's own");
        };
        // A witness does not know the program's limits, and is about to hand over.
        if !self.consensus.leads() || self.consensus.term() != term || self.cx.is_witness() {
            return self.refuse(&ids, Code::NotLeader);
        }
        match self.calls.forwarded.on_arrival(term, previous, &ids) {
            ForwardOrder::InOrder => {}
            ForwardOrder::Late => return,
            ForwardOrder::AfterGap(sequences) => {
                let code = Code::Unreachable;
                let refusal = PeerMessage::ProposeRefused { boot, sequences, code };
                return self.members.send(self.cx, from, refusal);
            }
        }
        let accept = match self.decide_forwarded(total_bytes(&proposals)) {
            ForwardDecision::Queued => ForwardedProposals::push,
            ForwardDecision::Exempt => ForwardedProposals::exempt,
            ForwardDecision::Refused => return self.refuse(&ids, Code::Busy),
        };
        for (id, data) in ids.into_iter().zip(proposals) {
            accept(&mut self.calls.forwarded, id, data);
        }
    }

    /// What becomes of a message with `bytes` of forwarded proposals.
    fn decide_forwarded(&self, bytes: u64) -> ForwardDecision {
        let group = &self.cx.options.group;
        let share_bytes = self.cx.shares.backlog_bytes;
        let followers = (self.members.membership().members.len() as u64).saturating_sub(1).max(1);
        let waiting_bytes = self.calls.forwarded.bytes();
        if waiting_bytes / followers > group.pending_bytes_max || waiting_bytes > share_bytes {
            return ForwardDecision::Refused;
        }
        let can_append = self.log_room() > 0 && self.consensus.transferee().is_none();
        // What the next drain appends may exceed the share, or a large proposal would never pass.
        if waiting_bytes + bytes <= share_bytes || can_append && self.append_room() > 0 {
            return ForwardDecision::Queued;
        }
        let is_exempt = can_append
            && bytes > share_bytes / 2
            && self.machine.unapplied_bytes() <= group.unapplied_bytes_max
            && self.calls.forwarded.may_exempt(self.machine.applied());
        if is_exempt { ForwardDecision::Exempt } else { ForwardDecision::Refused }
    }

    /// Refuses the proposals that were just `taken` from the queue, and all that wait in it.
    pub(super) fn refuse_forwarded(&mut self, taken: Vec<ProposalId>, code: Code) {
        self.calls.evaluator.give_up();
        let ids = self.calls.forwarded.revoke(taken);
        self.calls.waking.on_failed(&ids, self.cx);
        self.refuse(&ids, code);
    }

    fn refuse(&mut self, ids: &[ProposalId], code: Code) {
        for same in ids.chunk_by(|one, next| (one.raft_id, one.boot) == (next.raft_id, next.boot)) {
            let ProposalId { raft_id, boot, sequence } = same[0];
            let sequences = sequence..=same[same.len() - 1].sequence;
            if raft_id == self.cx.raft_id() {
                self.on_refused(raft_id, boot, &sequences, code);
            } else if raft_id != WAKE_ID.raft_id {
                let refusal = PeerMessage::ProposeRefused { boot, sequences, code };
                self.members.send(self.cx, raft_id, refusal);
            }
        }
    }

    /// The leader has refused proposals. Neither they nor the later ones that were sent meanwhile
    /// will ever be appended, so all are retried, or all fail.
    pub fn on_refused(
        &mut self,
        from: RaftId,
        boot: u64,
        sequences: &RangeInclusive<u64>,
        code: Code,
    ) {
        if boot != self.calls.boot {
            return;
        }
        let Some(first) = self.calls.proposals.first_pending(sequences, from) else { return };
        let message = match code {
            Code::NotLeader | Code::Unreachable => {
                if from == self.consensus.leader() {
                    self.calls.paused_until = self.cx.now() + 1;
                }
                return self.calls.proposals.take_back_from(first);
            }
            Code::NoSpace => "the leader refused the proposal, because a log has no space",
            Code::Busy => "the leader refused the proposal, because it is overloaded",
            _ => "the leader refused the proposal; it was not made",
        };
        self.calls.room.on_refused(&self.cx.clock);
        let leader = Roster::new(self.cx, self.consensus, self.members).leader();
        let error = Error::rejected(code, message).with_leader(leader);
        self.calls.proposals.reject_from(first, self.cx.outbox.completions(), &error);
    }

    /// Completes the waiting calls for which there is now room.
    pub fn complete_waiters(&mut self) {
        if self.calls.room.is_empty() || self.consensus.leader() == RaftId::NONE {
            return;
        }
        let is_overloaded =
            overload(self.cx, self.machine).is_some() || self.lack_of_space().is_some();
        let Calls { proposals, reads, room, .. } = &mut *self.calls;
        let group = &self.cx.options.group;
        let shares = &self.cx.shares;
        let has_room = |wanted: WantedRoom| {
            let has_turn = wanted.bytes > GROUP_BYTES_MIN && shares.admits_oversized_call;
            fits(proposals.count() + reads.count(), wanted.count, group.pending_count_max)
                && fits(proposals.bytes(), wanted.bytes, group.pending_bytes_max)
                && (has_turn || fits(proposals.bytes(), wanted.bytes, shares.pending_bytes))
                && !(self.consensus.leads() && is_overloaded)
        };
        room.complete(
            self.cx.now(),
            self.machine.applied(),
            has_room,
            self.cx.outbox.completions(),
        );
    }

    /// Requests the read indexes that are due, from raft-rs or from the leader.
    pub fn request_reads(&mut self) {
        let consensus = &mut *self.consensus;
        let reads = &mut self.calls.reads;
        let can_ask = || {
            consensus.leader() != RaftId::NONE
                && (!consensus.leads() || consensus.can_give_read_index())
        };
        if !reads.is_due(self.cx.now()) || !can_ask() {
            return;
        }
        let boot = reads.boot();
        for sequence in reads.ask(self.cx.now(), self.cx.clock.elections(1)) {
            if consensus.leader() == self.cx.raft_id() {
                consensus.request_read_index(reads.new_context(self.cx.raft_id(), boot, sequence));
            } else {
                self.members.send(
                    self.cx,
                    consensus.leader(),
                    PeerMessage::Read { boot, sequence },
                );
            }
        }
    }

    /// A follower asks for a read index.
    pub fn on_read(&mut self, from: RaftId, boot: u64, sequence: u64) {
        let code = if !self.consensus.leads() {
            Code::NotLeader
        } else if !self.consensus.can_give_read_index() {
            Code::NoLeader
        } else if self.consensus.pending_reads() >= READS_MAX {
            Code::Busy
        } else {
            // The follower waits until it has applied up to the commit index.
            self.consensus.announce_commit();
            let context = self.calls.reads.new_context(from, boot, sequence);
            return self.consensus.request_read_index(context);
        };
        self.members.send(self.cx, from, PeerMessage::ReadRefused { boot, sequence, code });
    }

    /// Passes a read index that raft-rs has confirmed to the replica that requested it.
    pub fn on_read_confirmed(&mut self, context: &[u8], index: Index) {
        let Some((asker, boot, sequence)) = super::reads::parse_context(context) else { return };
        if asker == self.cx.raft_id() {
            self.on_read_index(boot, sequence, index);
        } else {
            self.members.send(self.cx, asker, PeerMessage::ReadIndex { boot, sequence, index });
        }
    }

    pub fn on_read_index(&mut self, boot: u64, sequence: u64, index: Index) {
        if boot == self.calls.reads.boot() && index < NUMBER_LIMIT {
            self.calls.reads.on_known(sequence, index);
            self.calls.complete_reads(self.cx, self.machine.applied());
        }
    }

    pub fn on_read_refused(&mut self, boot: u64, sequence: u64) {
        if boot == self.calls.reads.boot() {
            self.calls.reads.on_refused(sequence, self.cx.now() + 1);
        }
    }
}

fn total_bytes(data: &[Bytes]) -> u64 {
    data.iter().map(|data| data.len() as u64).sum()
}
