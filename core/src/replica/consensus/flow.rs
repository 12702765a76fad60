//! Limits the bytes in flight to each peer.
//!
//! raft-rs limits only the number of messages in flight. So that number is the limit in bytes,
//! divided by the size of the largest message that can be sent now.
//!
//! While it *probes* a member, it counts nothing, and repeats its append for each heartbeat that is
//! answered. On a slow link, those copies would pile up. So a large probe leaves without entries.

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

use super::Consensus;
use crate::replica::data::entry::entry_bytes;
use crate::replica::data::options::ReplicaOptions;

/// Messages in flight when no entry is large: enough to fill a link that is slower than the disk.
const MESSAGES_MAX: u64 = 64;
const MESSAGE_BYTES_MIN: u64 = 64 << 10;
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
const PROBE_BYTES_MAX: u64 = 32 << 10;

pub struct FlowControl {
    inflight_bytes_max: u64,
    messages_max: usize,
}

impl FlowControl {
    pub fn new(options: &ReplicaOptions) -> FlowControl {
        let inflight_bytes_max = options.group.inflight_bytes_max;
        let mut flow = FlowControl { inflight_bytes_max, messages_max: 0 };
        flow.fit(0);
        flow
    }

    /// The bytes of entries in one message, unless a single entry is larger.
    pub fn message_bytes_max(&self) -> u64 {
        (self.inflight_bytes_max / MESSAGES_MAX).clamp(MESSAGE_BYTES_MIN, MESSAGE_BYTES_MAX)
    }

    pub fn messages_max(&self) -> usize {
        self.messages_max
    }

    /// Adjusts the number of messages to the largest entry, and returns it if it has changed. One
    /// message is always allowed, even if it exceeds the limit in bytes.
    pub fn fit(&mut self, largest_bytes: u64) -> Option<usize> {
        let message_bytes = self.message_bytes_max().max(largest_bytes);
        let messages_max =
            (self.inflight_bytes_max / message_bytes).clamp(1, MESSAGES_MAX) as usize;
        (std::mem::replace(&mut self.messages_max, messages_max) != messages_max)
            .then_some(messages_max)
    }
}

impl Consensus {
    pub(super) fn empty_large_probes(&self, messages: &mut [Message]) {
        for message in messages {
            let progress = || self.node.raft.prs().get(message.to);
            if message.entries.iter().map(entry_bytes).sum::<u64>() > PROBE_BYTES_MAX
                && progress().is_some_and(|it| it.state == ProgressState::Probe)
            {
                message.clear_entries();
            }
        }
    }

    /// raft-rs ends a probe only for an answer with new entries, which an empty one may not get.
    /// Call this before it steps the message.
    pub fn end_empty_probe(&mut self, message: &Message) {
        if message.get_msg_type() != MessageType::MsgAppendResponse
            || message.index >= self.last_index()
            || message.reject
            || message.term != self.term()
            || !self.leads()
        {
            return;
        }
        let Some(progress) = self.node.raft.mut_prs().get_mut(message.from) else { return };
        if progress.state == ProgressState::Probe
            && (progress.matched, progress.next_idx) == (message.index, message.index + 1)
        {
            progress.become_replicate();
            self.node.raft.send_append(message.from);
        }
    }
}
