//! The log that a replica could free, as the node's budget counts it.

/// A part of the log that a replica can be told to free: see
/// [`ReplicaEvent::FreeLog`](crate::replica::ReplicaEvent::FreeLog).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogPart {
    /// Entries that a snapshot covers, and that no live member lacks.
    Retained,
    /// Entries that a snapshot covers, and that a live member lacks. It will need a snapshot.
    Needed,
    /// Entries that no snapshot covers. A snapshot turns them into one of the other parts.
    Unsaved,
    /// The entries that `backup_to` lacks.
    Unarchived,
}

/// The estimated size of each [`LogPart`]. Entries that the replica cannot free, or is already
/// freeing, are in none: other groups would otherwise take snapshots in vain to make up for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldLog {
    pub retained_bytes: u64,
    /// 0 unless disk space is scarce.
    pub needed_bytes: u64,
    pub unsaved_bytes: u64,
    /// What only `backup_to` needs. It has a budget of its own.
    pub unarchived_bytes: u64,
    /// If a snapshot is being taken and makes progress: the log that it will cover.
    pub saving_bytes: Option<u64>,
}

impl HeldLog {
    pub fn bytes(&self) -> u64 {
        self.retained_bytes + self.needed_bytes + self.unsaved_bytes
    }

    /// The part to free first. Retained entries cost the least to free, so they go
    /// first unless they are few.
    pub fn first_to_free(&self) -> LogPart {
        if self.retained_bytes >= self.bytes().div_ceil(4) {
            LogPart::Retained
        } else if self.needed_bytes > self.unsaved_bytes {
            LogPart::Needed
        } else {
            LogPart::Unsaved
        }
    }
}
