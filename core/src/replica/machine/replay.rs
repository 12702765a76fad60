//! Decides what a state machine gets of the entries in a backup, as its group once did.

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::keys::IdempotencyKeys;
use super::reading::{EntryReading, Skips};
use crate::replica::data::distrust::IndexRange;
use crate::replica::data::entry::{EntryContent, has_time};
use crate::replica::data::membership::Membership;
use crate::replica::data::stored_keys::StoredKeys;
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, FEATURE_LEVEL_INCREMENTS, Index};
use crate::types::message::AppliedEntry;

/// None of the entries is skipped or a configuration: a chain ends at a skip, and has an empty
/// entry in place of each configuration.
pub(crate) struct Replay {
    keys: IdempotencyKeys,
    feature_level: u32,
}

impl Replay {
    /// Begins after the state at `index`, which has these idempotency keys and this feature level.
    pub fn new(keys: Option<Box<StoredKeys>>, index: Index, feature_level: u32) -> Replay {
        let feature_level = feature_level.max(FEATURE_LEVEL_INCREMENTS);
        Replay { keys: IdempotencyKeys::new(keys, index, 0), feature_level }
    }

    /// Takes the next entry. `membership` is not older than it.
    pub fn follow(&mut self, entry: &Entry, membership: &Membership) -> Option<AppliedEntry> {
        assert_eq!(entry.index, self.keys.index() + 1, "a replay must not miss an entry");
        if has_time(&entry.data) {
            self.feature_level = self.feature_level.max(FEATURE_LEVEL_EFFECTS);
        }
        let skips = Skips { membership, voided: IndexRange::default() };
        let mut reading = EntryReading { keys: &mut self.keys, skips, now: 0 };
        reading.follow(entry, &EntryContent::of(entry)).0
    }

    /// The level that the state and the entries so far need. It is the same on all founders, which
    /// may have read the entries from increments with different memberships.
    pub fn feature_level(&self) -> u32 {
        self.feature_level
    }

    /// The idempotency keys after the last entry, as a snapshot has them.
    pub fn keys(&self) -> Bytes {
        self.keys.for_snapshot(Vec::new(), self.feature_level).encode()
    }
}
