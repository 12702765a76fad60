//! What a replica holds of its node's memory, or may hold.

use serde::{Deserialize, Serialize};

/// In bytes, by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memory {
    pub cache_bytes: u64,
    /// This node's proposals, until they complete.
    pub pending_bytes: u64,
    /// On the leader: the proposals of followers that wait, and the committed entries that are not
    /// applied yet.
    pub backlog_bytes: u64,
    /// The entries that the state machine has been given, or that are being read for it.
    pub batch_bytes: u64,
}

impl Memory {
    pub const UNLIMITED: Memory = Memory {
        cache_bytes: u64::MAX,
        pending_bytes: u64::MAX,
        backlog_bytes: u64::MAX,
        batch_bytes: u64::MAX,
    };
}
