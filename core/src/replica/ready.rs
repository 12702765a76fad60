//! Turns each `Ready` of raft-rs into effects: records for the log, and messages. Keeps the readies that are not
//! durable yet, in order, with the messages that must not leave before they are.
//!
//! Only the asynchronous interface of raft-rs is used, so the replica never waits for the disk.

use std::collections::VecDeque;

use raft::eraftpb::{Entry, EntryType, HardState, Message, MessageType};
use raft::{Ready, StateRole};

use super::core::{Replica, ReplicaOptions};
use super::entry::entry_bytes;
use crate::deliberate::{is_on, Bug};
use crate::log::{self, Record};
use crate::types::error::Result;
use crate::types::ids::{Index, Term};
use crate::types::message::PeerMessage;

/// The membership is recorded again after this many entries. A start reads all entries after the last such
/// record, in search of newer configurations, so this bounds the time that it takes.
const MEMBERSHIP_REFRESH_ENTRIES: u64 = 65_536;

/// Messages in flight to one peer when no entry is large: enough to keep a link busy that is slower
/// than the disk.
const MESSAGES_MAX: u64 = 64;
const MESSAGE_BYTES_MIN: u64 = 64 << 10;
const MESSAGE_BYTES_MAX: u64 = 1 << 20;

impl<C> Replica<C> {
    /// Does everything that follows from the events since the last drain.
    pub(super) fn work(&mut self) {
        self.form();
        self.take_back_unsent();
        loop {
            self.begin_comparison();
            self.propose_all();
            self.ask_reads();
            self.handle_readies();
            self.campaign_if_due();
            self.name_successor_if_due();
            self.start_transfer_if_ready();
            let changes = self.drive_change();
            let has_ready = self.raft.as_ref().is_some_and(|raft| raft.has_ready());
            if !changes && !has_ready && !self.can_propose() {
                break;
            }
        }
        self.complete_confirmed_changes();
        if !self.is_removed() && !self.only_votes {
            self.begin_with_snapshot();
            self.take_offered_state();
            self.feed_machine();
            self.drive_snapshots();
            self.complete_room_waiters();
        }
        self.refresh_membership();
        self.fit_inflight(0);
        if let Some(raft) = self.raft.as_mut() {
            let applying = self.apply.applying();
            raft.mut_store().evict(applying);
            self.out.reads.extend(raft.mut_store().take_reads());
        }
        self.assert_apply_order();
    }

    /// The machine applies what it was handed, it is handed what raft-rs has handed out, and that is committed.
    /// Between two drains this may be false for a moment.
    fn assert_apply_order(&self) {
        let apply = &self.apply;
        let Some(raft) = self.raft.as_ref().filter(|_| !apply.waits_for_restore) else { return };
        let committed = raft.raft.raft_log.committed;
        let order = [apply.applied(), apply.submitted(), apply.applying(), committed];
        debug_assert!(order.is_sorted(), "applied, submitted, applying, committed: {order:?}");
    }

    fn handle_readies(&mut self) {
        while let Some(raft) = self.raft.as_mut().filter(|raft| raft.has_ready()) {
            let ready = raft.ready();
            if let Err(error) = self.handle_ready(ready) {
                return self.fail(error);
            }
            self.release();
        }
    }

    fn handle_ready(&mut self, mut ready: Ready) -> Result<()> {
        let number = ready.number();
        let messages = ready.take_messages();
        let mut held = ready.take_persisted_messages();
        let answers = self.persist.take_heartbeat_answers(&mut held);
        let committed = ready.take_committed_entries();
        let read_states = ready.take_read_states();
        let entries = ready.take_entries();
        let hard_state = ready.hs().cloned();
        let snapshot_index = self.reset_to(&mut ready)?;
        if ready.must_sync() {
            self.persist.requires_sync();
            self.out.must_sync = true;
        }
        let bytes = entries.iter().map(entry_bytes).sum();
        let last_index = entries.last().map_or(0, |entry| entry.index);
        let Some(raft) = self.raft.as_mut() else { return Ok(()) };
        let truncates = raft.mut_store().append(&entries) || snapshot_index > 0;
        raft.advance_append_async(ready);
        if !entries.is_empty() {
            self.out.records.push(Record::Entries(entries));
        }
        let term = hard_state.as_ref().map_or(0, |hard_state| hard_state.term);
        // The `Reset` record of a snapshot already contains the hard state, as far as the snapshot reaches.
        let is_news = |state: &HardState| snapshot_index == 0 || state.commit > snapshot_index;
        if let Some(hard_state) = hard_state.filter(is_news) {
            self.out.records.push(Record::HardState(hard_state_of(&hard_state)));
        }
        let pending = PendingReady {
            ready: number,
            messages: held,
            last_index,
            snapshot_index,
            entry_bytes: bytes,
            term,
            ..PendingReady::default()
        };
        self.persist.push(pending, truncates, self.now);
        for state in read_states {
            self.read_index_known(&state.request_ctx, state.index);
        }
        let messages = self.persist.hold_for_term(messages);
        self.send_raft(messages);
        self.send_raft(answers);
        self.commit(committed)
    }

    /// Takes committed entries from raft-rs. For raft-rs they are applied from now on, although the state
    /// machine may apply them much later.
    fn commit(&mut self, entries: Vec<Entry>) -> Result<()> {
        let Some(last) = entries.last().map(|entry| entry.index) else { return Ok(()) };
        self.apply.accept_committed(&entries);
        self.snapshots.log_grew(&entries);
        for entry in &entries {
            if entry.entry_type != EntryType::EntryNormal {
                self.apply_configuration(entry)?;
            }
            if !self.changes.is_empty() {
                self.settle_change(entry.term);
            }
        }
        if let Some(raft) = self.raft.as_mut() {
            raft.advance_apply_to(last);
        }
        Ok(())
    }

    /// Records up to `number` are durable.
    pub(super) fn persisted(&mut self, number: u64) {
        self.persist.persisted(number);
        self.forming_persisted(number);
        self.install_state();
        self.release();
    }

    /// Tells raft-rs which readies are durable, in order, and sends the messages that waited for them.
    fn release(&mut self) {
        while self.raft.is_some() {
            let Some(pending) = self.persist.pop() else { return };
            let Some(raft) = self.raft.as_mut() else { return };
            raft.on_persist_ready(pending.ready);
            let leads = raft.raft.state == StateRole::Leader;
            if leads && pending.last_index > 0 && is_on(Bug::CommitWithoutAQuorum) {
                raft.raft.raft_log.commit_to(pending.last_index);
            }
            if pending.last_index > 0 {
                raft.mut_store().persisted(pending.last_index);
            }
            if pending.snapshot_index > 0 {
                raft.advance_apply_to(pending.snapshot_index);
                self.install(pending.snapshot_index);
            }
            self.send_raft(pending.messages);
        }
    }

    /// Sends messages of raft-rs to their recipients.
    pub(super) fn send_raft(&mut self, mut messages: Vec<Message>) {
        join_appends(&mut messages);
        for mut message in messages {
            match message.get_msg_type() {
                MessageType::MsgSnapshot => {
                    self.send_snapshot(message);
                    continue;
                }
                MessageType::MsgHeartbeat => self.report_for(message.to).write(&mut message),
                MessageType::MsgHeartbeatResponse => self.own_report().write(&mut message),
                _ => {}
            }
            self.post(message.to, PeerMessage::Raft(message));
        }
    }

    /// Adjusts the limit of raft-rs to the largest entry that may be sent now. That is one in memory, or a
    /// new one of `upcoming` bytes.
    pub(super) fn fit_inflight(&mut self, upcoming: u64) {
        let Some(raft) = self.raft.as_mut() else { return };
        let upcoming = if upcoming > message_bytes_max(&self.options) { upcoming } else { 0 };
        let largest = raft.store().cache.largest_bytes().max(upcoming);
        let messages_max_now = messages_max(&self.options, largest);
        if messages_max_now == self.inflight_messages_max {
            return;
        }
        self.inflight_messages_max = messages_max_now;
        let peers: Vec<u64> = raft.raft.prs().iter().map(|(id, _)| *id).collect();
        for peer in peers {
            raft.raft.adjust_max_inflight_msgs(peer, messages_max_now);
        }
    }

    fn refresh_membership(&mut self) {
        let applying = self.apply.applying();
        let Some(raft) = self.raft.as_ref() else { return };
        if applying < self.snapshots.membership_written + MEMBERSHIP_REFRESH_ENTRIES {
            return;
        }
        // Only record an index that the log already has.
        if applying <= raft.store().last_log_index() && !self.membership.members.is_empty() {
            self.write_membership(applying);
        }
    }

    /// Records the membership at `index`, which is the last entry that raft-rs has handed out.
    pub(super) fn write_membership(&mut self, index: Index) {
        self.snapshots.membership_written = index;
        let membership = self.membership.to_bytes();
        self.out.records.push(Record::Membership { index, membership });
    }
}

pub fn hard_state_of(hard_state: &HardState) -> log::HardState {
    log::HardState { term: hard_state.term, vote: hard_state.vote, commit: hard_state.commit }
}

/// Bytes of entries in one message, unless a single one is larger.
pub fn message_bytes_max(options: &ReplicaOptions) -> u64 {
    (options.group.inflight_bytes_max / MESSAGES_MAX).clamp(MESSAGE_BYTES_MIN, MESSAGE_BYTES_MAX)
}

/// Messages that may be in flight to one peer while the largest entry to be sent has `largest`
/// bytes.
///
/// raft-rs limits the number of messages in flight, not their bytes. So this is the limit in bytes, divided by the
/// size of the largest message that can be sent now. One message may always be sent, even if it is larger than the
/// limit.
pub fn messages_max(options: &ReplicaOptions, largest: u64) -> usize {
    let message_bytes = message_bytes_max(options).max(largest);
    (options.group.inflight_bytes_max / message_bytes).clamp(1, MESSAGES_MAX) as usize
}

/// Merges appends to the same peer. raft-rs sends an append without entries whenever the commit index moves.
/// Right before or after an append with entries, such a message is superfluous.
fn join_appends(messages: &mut Vec<Message>) {
    if messages.len() < 2 {
        return;
    }
    let mut kept: Vec<Message> = Vec::with_capacity(messages.len());
    for message in messages.drain(..) {
        let is_append = |other: &Message| other.get_msg_type() == MessageType::MsgAppend;
        if is_append(&message) {
            let mut earlier = kept.iter_mut().rev();
            let previous = earlier.find(|other| other.to == message.to);
            if let Some(previous) = previous.filter(|p| is_append(p) && p.term == message.term) {
                let end = previous.index + previous.entries.len() as u64;
                if previous.entries.is_empty() && previous.index == message.index {
                    *previous = message;
                    continue;
                }
                if message.entries.is_empty() && message.index == end {
                    previous.commit = previous.commit.max(message.commit);
                    continue;
                }
            }
        }
        kept.push(message);
    }
    *messages = kept;
}

/// A ready of raft-rs that is on its way to the disk.
#[derive(Debug, Default)]
pub struct PendingReady {
    pub ready: u64,
    /// Messages to send once the ready is durable.
    pub messages: Vec<Message>,
    /// The last of its entries; 0 if it has none.
    pub last_index: Index,
    /// The index of its snapshot; 0 if it has none.
    pub snapshot_index: Index,
    /// The bytes of its entries.
    pub entry_bytes: u64,
    /// The term of its hard state; 0 if it has none.
    pub term: Term,
    /// The ready is durable when the effects with this number are; set by the queue.
    pub release_at: u64,
    /// The tick at which the ready was queued; set by the queue.
    pub since: u64,
}

#[derive(Debug, Default)]
pub struct PersistQueue {
    queue: VecDeque<PendingReady>,
    /// The number of the last effects with records.
    issued: u64,
    /// The number of the last effects with records that must be synced. These may be the effects that
    /// are still being gathered.
    must_sync: u64,
    durable: u64,
    /// The bytes of all entries in the queue.
    entry_bytes: u64,
    /// The newest term that was pushed.
    term: Term,
    /// The newest term that is durable. Lower than `term` while that is on its way to the disk.
    durable_term: Term,
}

impl PersistQueue {
    /// The number that the effects being gathered will have if they have records.
    pub fn next_number(&self) -> u64 {
        self.issued + 1
    }

    /// Notes that the effects being gathered have a record that must be synced.
    pub fn requires_sync(&mut self) {
        self.must_sync = self.next_number();
    }

    /// Gives the effects being gathered the next number. Only called if they have records.
    pub fn issue(&mut self) -> u64 {
        self.issued += 1;
        debug_assert!(self.must_sync <= self.issued);
        self.issued
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Appends a ready to the queue. `truncates` says that its entries replace earlier ones, which may still
    /// be on their way to the disk. The earlier readies then count as durable only together with this one:
    /// otherwise the replica would acknowledge entries that are about to be deleted.
    pub fn push(&mut self, ready: PendingReady, truncates: bool, now: u64) {
        let release_at = self.must_sync;
        if truncates {
            for pending in &mut self.queue {
                pending.release_at = release_at;
                pending.last_index = 0;
            }
        }
        let follows =
            |last: &PendingReady| last.ready < ready.ready && last.release_at <= release_at;
        debug_assert!(self.queue.back().is_none_or(follows), "readies become durable in order");
        self.entry_bytes += ready.entry_bytes;
        self.term = self.term.max(ready.term);
        self.queue.push_back(PendingReady { release_at, since: now, ..ready });
    }

    /// Holds back the messages of a leader whose term is not durable yet. Returns those that may leave now.
    ///
    /// This concerns a single voter, which elects itself. Any other leader had to make its term durable
    /// before it asked for votes. If learners heard of the term too early, a power cut could make the voter
    /// use the same term again, for entries that differ from those that the learners have.
    pub fn hold_for_term(&mut self, messages: Vec<Message>) -> Vec<Message> {
        if self.term == self.durable_term || messages.is_empty() {
            return messages;
        }
        let brings_it = |pending: &&mut PendingReady| pending.term == self.term;
        match self.queue.iter_mut().find(brings_it) {
            Some(pending) if !is_on(Bug::TellOfATermBeforeItIsDurable) => {
                pending.messages.extend(messages);
                Vec::new()
            }
            pending => {
                debug_assert!(pending.is_some(), "a term is durable, or on its way to the disk");
                messages
            }
        }
    }

    /// Takes the heartbeat responses out of the messages that a follower holds back. They promise
    /// nothing that must be durable, and the leader must see that the follower is alive, however slow
    /// its disk is. They still wait while the term is not durable, since no peer may hear of a term
    /// that this log does not hold.
    pub fn take_heartbeat_answers(&self, held: &mut Vec<Message>) -> Vec<Message> {
        let is_answer =
            |message: &Message| message.get_msg_type() == MessageType::MsgHeartbeatResponse;
        if self.term != self.durable_term || !held.iter().any(is_answer) {
            return Vec::new();
        }
        let (answers, others) = std::mem::take(held).into_iter().partition(is_answer);
        *held = others;
        answers
    }

    /// The tick at which the replica began to wait for the disk. `None` if it is not waiting.
    pub fn waits_since(&self) -> Option<u64> {
        let first = self.queue.front()?;
        (first.release_at > self.durable).then_some(first.since)
    }

    /// The bytes of entries that are on their way to the disk.
    pub fn entry_bytes(&self) -> u64 {
        self.entry_bytes
    }

    /// Whether the effects with this number are durable.
    pub fn is_durable(&self, number: u64) -> bool {
        number <= self.durable
    }

    pub fn persisted(&mut self, number: u64) {
        debug_assert!(number <= self.issued, "only what was handed out can be durable");
        self.durable = self.durable.max(number);
    }

    /// The next ready that is durable, if any.
    pub fn pop(&mut self) -> Option<PendingReady> {
        let release_at = self.queue.front()?.release_at;
        if release_at > self.durable && !is_on(Bug::AcknowledgeBeforeTheBarrier) {
            return None;
        }
        let pending = self.queue.pop_front()?;
        self.entry_bytes -= pending.entry_bytes;
        self.durable_term = self.durable_term.max(pending.term);
        Some(pending)
    }
}
