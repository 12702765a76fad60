//! Turns each `Ready` of raft-rs into records and messages, and holds back the messages that must
//! not be sent before those records are durable.
//!
//! Only the asynchronous interface of raft-rs is used, so the replica never waits for the disk.

use std::collections::VecDeque;

use raft::ReadState;
use raft::eraftpb::{Entry, Message, MessageType};

use super::Consensus;
use crate::deliberate::{Bug, is_on};
use crate::log::{HardState, Record};
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::entry::entry_bytes;
use crate::replica::data::snapshot::SnapshotMeta;
use crate::replica::outbox::{Outbox, Ticket};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId, Term};

/// A ready that must be passed to [`Consensus::persist`] before raft-rs is used again.
pub struct TakenReady {
    ready: raft::Ready,
    /// A snapshot that replaces the log, and the hard state that belongs in its record. The caller
    /// writes that record first.
    pub reset: Option<Box<(SnapshotMeta, HardState)>>,
}

/// The output of a ready that need not wait for the disk.
pub struct ImmediateOutput {
    pub read_states: Vec<ReadState>,
    pub messages: Vec<Message>,
    pub committed: Vec<Entry>,
}

/// The output of a ready that is released once its records are durable.
pub struct DurableOutput {
    pub messages: Vec<Message>,
    /// The index of its snapshot.
    pub snapshot_index: Option<Index>,
}

impl Consensus {
    pub fn has_ready(&self) -> bool {
        self.node.has_ready()
    }

    /// Whether all readies so far are durable.
    pub fn is_durable(&self) -> bool {
        self.readies.is_empty()
    }

    /// Whether all raft-rs state is durable, so that the node can be restarted.
    pub fn is_fully_persisted(&self) -> bool {
        self.is_durable() && !self.has_ready()
    }

    /// The total size of the entries that are not durable yet.
    pub fn unpersisted_bytes(&self) -> u64 {
        self.readies.entry_bytes
    }

    /// The tick since which a ready has been waiting for the disk.
    pub fn waits_since<C>(&self, outbox: &Outbox<C>) -> Option<Tick> {
        let first = self.readies.queue.front()?;
        (!outbox.is_durable(first.durable_with)).then_some(first.since)
    }

    /// Takes the next ready. There must be one.
    pub fn take_ready(&mut self) -> Result<TakenReady> {
        let ready = self.node.ready();
        if ready.snapshot().is_empty() {
            return Ok(TakenReady { ready, reset: None });
        }
        let damaged = || Error::unknown(Code::Internal, "a snapshot in raft is damaged");
        let snapshot = SnapshotMeta::from_raft(ready.snapshot()).ok_or_else(damaged)?;
        // Entries of the same ready may be committed too, but their record follows this one.
        let hard_state = HardState { commit: snapshot.index, ..self.hard_state() };
        self.log_mut().reset(snapshot.index, snapshot.term);
        Ok(TakenReady { ready, reset: Some(Box::new((snapshot, hard_state))) })
    }

    /// Records the entries and the hard state of a ready.
    pub fn persist<C>(
        &mut self,
        cx: &mut Context<C>,
        TakenReady { mut ready, .. }: TakenReady,
    ) -> ImmediateOutput {
        let snapshot_index = Some(ready.snapshot().get_metadata().index).filter(|index| *index > 0);
        let messages = ready.take_messages();
        let mut held = ready.take_persisted_messages();
        let responses = self.readies.take_heartbeat_responses(&mut held);
        let committed = ready.take_committed_entries();
        let read_states = ready.take_read_states();
        let entries = ready.take_entries();
        let hard_state = ready.hs().map(|hs| HardState {
            term: hs.term,
            vote: RaftId::new(hs.vote),
            commit: hs.commit,
        });
        assert!(entries.is_empty() || ready.must_sync(), "entries are acknowledged after a sync");
        if ready.must_sync() {
            cx.outbox.request_sync();
        }
        let pending = PendingReady {
            number: ready.number(),
            messages: held,
            last_index: entries.last().map(|entry| entry.index),
            snapshot_index,
            entry_bytes: entries.iter().map(entry_bytes).sum(),
            term: hard_state.map_or(0, |hard_state| hard_state.term),
            durable_with: cx.outbox.last_sync(),
            since: cx.now(),
        };
        let truncates = self.log_mut().append(&entries) || snapshot_index.is_some();
        self.readies.push(pending, truncates);
        self.node.advance_append_async(ready);
        if !entries.is_empty() {
            cx.outbox.record(Record::Entries(entries));
        }
        // The snapshot's record already contains the hard state, committed up to the snapshot's
        // index.
        let is_new = |state: &HardState| snapshot_index.is_none_or(|index| state.commit > index);
        if let Some(hard_state) = hard_state.filter(is_new) {
            let has_entry = hard_state.commit <= self.log().last_log_index();
            assert!(has_entry, "a commit index is recorded after its entry");
            cx.outbox.record(Record::HardState(hard_state));
        }
        let mut messages = join_appends(self.readies.hold_for_term(messages));
        self.empty_large_probes(&mut messages);
        messages.extend(responses);
        ImmediateOutput { read_states, messages, committed }
    }

    /// Reports the oldest ready to raft-rs as persisted, if it is durable.
    pub fn release<C>(&mut self, outbox: &Outbox<C>) -> Option<DurableOutput> {
        let PendingReady { number, messages, last_index, snapshot_index, .. } =
            self.readies.pop(outbox)?;
        self.node.on_persist_ready(number);
        if let Some(index) = last_index {
            self.log_mut().persisted(index);
        }
        if let Some(index) = snapshot_index {
            self.advance_applied(index);
        }
        Some(DurableOutput { messages: join_appends(messages), snapshot_index })
    }
}

/// A ready that is not durable yet.
struct PendingReady {
    number: u64,
    /// Messages to send once it is durable.
    messages: Vec<Message>,
    /// The last of its entries, unless a later ready has replaced some.
    last_index: Option<Index>,
    snapshot_index: Option<Index>,
    entry_bytes: u64,
    /// The term of its hard state; 0 if it has none.
    term: Term,
    durable_with: Ticket,
    since: Tick,
}

#[derive(Default)]
pub(super) struct ReadyQueue {
    queue: VecDeque<PendingReady>,
    entry_bytes: u64,
    /// The newest term that was pushed, and the newest that is durable.
    term: Term,
    durable_term: Term,
}

impl ReadyQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn shrink(&mut self) {
        self.queue.shrink_to_fit();
    }

    /// With `truncates`, the ready replaces entries that may not be durable yet. The earlier
    /// readies then become durable only together with it: otherwise the replica would acknowledge
    /// entries that are about to be deleted.
    fn push(&mut self, ready: PendingReady, truncates: bool) {
        if truncates {
            for earlier in &mut self.queue {
                earlier.durable_with = ready.durable_with;
                earlier.last_index = None;
            }
        }
        let precedes = |last: &PendingReady| {
            last.number < ready.number && last.durable_with <= ready.durable_with
        };
        assert!(self.queue.back().is_none_or(precedes), "readies become durable in order");
        self.entry_bytes += ready.entry_bytes;
        self.term = self.term.max(ready.term);
        self.queue.push_back(ready);
    }

    fn pop<C>(&mut self, outbox: &Outbox<C>) -> Option<PendingReady> {
        let is_durable = outbox.is_durable(self.queue.front()?.durable_with);
        if !is_durable && !is_on(Bug::AcknowledgeBeforeTheBarrier) {
            return None;
        }
        let pending = self.queue.pop_front()?;
        self.entry_bytes -= pending.entry_bytes;
        self.durable_term = self.durable_term.max(pending.term);
        if self.queue.is_empty() {
            assert_eq!(self.durable_term, self.term, "a term is durable with the last ready");
            assert_eq!(self.entry_bytes, 0, "all entries are durable with the last ready");
        }
        Some(pending)
    }

    /// Holds back a leader's messages until its term is durable. Returns those that may be sent
    /// now.
    ///
    /// This matters only for a single voter, which elects itself; any other leader made its term
    /// durable before it requested votes. If learners saw the term too early, a power cut could
    /// make the voter reuse it for different entries.
    fn hold_for_term(&mut self, messages: Vec<Message>) -> Vec<Message> {
        let is_free = self.term == self.durable_term || messages.is_empty();
        if is_free || is_on(Bug::TellOfATermBeforeItIsDurable) {
            return messages;
        }
        let pending = self.queue.iter_mut().find(|pending| pending.term == self.term);
        assert!(pending.is_some(), "a term is durable, or on its way to the disk");
        let Some(pending) = pending else { return messages };
        pending.messages.extend(messages);
        Vec::new()
    }

    /// Takes the heartbeat responses out of the messages that a follower holds back. They promise
    /// nothing that must be durable, and the leader must see that the follower is alive, however
    /// slow its disk is. They still wait while an earlier ready makes a term durable.
    fn take_heartbeat_responses(&self, held: &mut Vec<Message>) -> Vec<Message> {
        let is_response =
            |message: &Message| message.get_msg_type() == MessageType::MsgHeartbeatResponse;
        if self.term != self.durable_term || !held.iter().any(is_response) {
            return Vec::new();
        }
        let (responses, others) = std::mem::take(held).into_iter().partition(is_response);
        *held = others;
        responses
    }
}

/// Merges appends to the same peer. A commit update is redundant right before or after an append
/// with entries.
fn join_appends(messages: Vec<Message>) -> Vec<Message> {
    let is_append = |message: &Message| message.get_msg_type() == MessageType::MsgAppend;
    if !messages.iter().any(|message| is_append(message) && message.entries.is_empty()) {
        return messages;
    }
    let mut kept: Vec<Message> = Vec::with_capacity(messages.len());
    for message in messages {
        if is_append(&message) {
            let previous = kept.iter_mut().rev().find(|other| other.to == message.to);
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
    kept
}
