//! The committed entries of a replica, as another thread reads them before a skip.

use std::sync::Arc;

use super::batch_entry::BatchEntry;
use crate::log::EntryReader;
use crate::types::error::Result;
use crate::types::ids::Index;

const READ_BYTES_MAX: u64 = 1 << 20;

/// Unlike an [`AppliedLog`](super::applied_log::AppliedLog), it needs no state machine that works.
pub(crate) struct CommittedLog {
    pub compacted_index: Index,
    /// The last entry that is committed, and durable on this node.
    pub last_index: Index,
    pub reader: Arc<dyn EntryReader>,
}

impl CommittedLog {
    /// How many of the entries after `index` hold an effect. It blocks.
    pub fn count_effects_after(&self, index: Index) -> Result<u64> {
        let mut count = 0;
        let mut read_index = index.max(self.compacted_index);
        while read_index < self.last_index {
            for entry in self.reader.read(read_index + 1, self.last_index + 1, READ_BYTES_MAX)? {
                let batch = BatchEntry::of(&entry.data);
                count += u64::from(batch.is_some_and(|batch| !batch.effect.is_empty()));
                read_index = entry.index;
            }
        }
        Ok(count)
    }
}
