//! Limits the bytes in flight to each peer.
//!
//! raft-rs limits only the number of messages in flight. So that number is the limit in bytes,
//! divided by the size of the largest message that can be sent now.

use crate::replica::data::options::ReplicaOptions;

/// Messages in flight when no entry is large: enough to fill a link that is slower than the disk.
const MESSAGES_MAX: u64 = 64;
const MESSAGE_BYTES_MIN: u64 = 64 << 10;
const MESSAGE_BYTES_MAX: u64 = 1 << 20;

pub struct Flow {
    inflight_bytes_max: u64,
    messages_max: usize,
}

impl Flow {
    pub fn new(options: &ReplicaOptions) -> Flow {
        let inflight_bytes_max = options.group.inflight_bytes_max;
        let mut flow = Flow { inflight_bytes_max, messages_max: 0 };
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
