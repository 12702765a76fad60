//! The entries that a replica has applied, as backups read them on other threads.

use std::sync::Arc;

use raft::eraftpb::{Entry, EntryType};

use super::entry::is_internal;
use super::membership::Membership;
use crate::log::EntryReader;
use crate::types::error::{Code, Result};
use crate::types::ids::{Index, Term, Uuid};

/// Limit on the bytes of one read that only looks for a change.
const SEARCH_BYTES_MAX: u64 = 64 << 10;

/// A replica's log at one moment. Its entries are committed and durable, but a compaction may drop
/// them at any time. Reading blocks.
pub(crate) struct AppliedLog {
    pub formation: Uuid,
    /// The index and the term of the entry before the first.
    pub compacted: (Index, Term),
    pub applied_index: Index,
    /// The last entry of the log, which need not be committed.
    pub last_index: Index,
    /// The last entry that the state machine is known to have got.
    pub last_user_index: Index,
    /// The one in force, which may be later than `applied_index`.
    pub membership: Membership,
    /// A state before this index may have the effect of a skipped entry.
    pub trusted_index_min: Index,
    /// A comparison has found that the states of some members differ.
    pub have_states_differed: bool,
    pub reader: Arc<dyn EntryReader>,
}

impl AppliedLog {
    /// Returns the next entries after `after`, up to `through` and `bytes_max`, but at least one.
    /// `None` if the log no longer has them.
    pub fn read(&self, after: Index, through: Index, bytes_max: u64) -> Result<Option<Vec<Entry>>> {
        assert!(after < through && through <= self.applied_index, "only applied entries are read");
        if after < self.compacted.0 {
            return Ok(None);
        }
        match self.reader.read(after + 1, through + 1, bytes_max) {
            Err(error) if error.code == Code::Internal => Ok(None),
            read => read.map(Some),
        }
    }

    /// The term of an applied entry and the CRC of its data, if the log has it. They tell two
    /// histories apart, since a term is used again if all disks are set back to older copies.
    pub fn fingerprint(&self, index: Index) -> Result<Option<(Term, u32)>> {
        if index <= self.compacted.0 || index > self.applied_index {
            return Ok(None);
        }
        let entries = self.read(index - 1, index, 0)?.unwrap_or_default();
        Ok(entries.first().map(|entry| (entry.term, crc32c::crc32c(&entry.data))))
    }

    /// Whether an entry after this index is known to be a [change](AppliedLog::is_change).
    pub fn has_changed_after(&self, index: Index) -> Result<bool> {
        let mut after = index.max(self.compacted.0);
        if after > index && self.last_user_index > index {
            return Ok(true);
        }
        while after < self.applied_index {
            let Some(entries) = self.read(after, self.applied_index, SEARCH_BYTES_MAX)? else {
                return Ok(true);
            };
            if entries.iter().any(AppliedLog::is_change) {
                return Ok(true);
            }
            after += entries.len() as u64;
        }
        Ok(false)
    }

    /// Whether an entry changes what a restore begins with: the state, its version or the number of
    /// voters. The first entry of a leader does not.
    pub fn is_change(entry: &Entry) -> bool {
        entry.entry_type != EntryType::EntryNormal || !is_internal(entry)
    }
}
