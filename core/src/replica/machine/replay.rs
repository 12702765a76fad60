//! Decides what a state machine gets of the entries in a backup, as its group once did.

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::keys::IdempotencyKeys;
use crate::replica::data::entry::{ProposalId, is_internal};
use crate::replica::data::key_table::{KeyVerdict, StoredKeys};
use crate::replica::data::membership::Membership;
use crate::types::ids::Index;
use crate::types::message::AppliedEntry;

/// None of the entries is skipped or a configuration: a chain ends at a skip, and has an empty
/// entry in place of each configuration.
pub(crate) struct Replay(IdempotencyKeys);

impl Replay {
    /// Begins after the state at `index`, which has these idempotency keys.
    pub fn new(keys: Option<Box<StoredKeys>>, index: Index) -> Replay {
        Replay(IdempotencyKeys::new(keys.map(|it| it.table).unwrap_or_default(), index, 0))
    }

    /// Takes the next entry. `membership` is not older than it.
    pub fn follow(&mut self, entry: &Entry, membership: &Membership) -> Option<AppliedEntry> {
        assert_eq!(entry.index, self.0.index() + 1, "a replay must not miss an entry");
        let verdict = self.0.follow(entry, 0);
        if is_internal(entry) || verdict.is_some_and(|it| !matches!(it, KeyVerdict::New { .. })) {
            return None;
        }
        let id_bytes = ProposalId::read(&entry.data).map_or(0, |(_, id_bytes)| id_bytes);
        Some(AppliedEntry {
            index: entry.index,
            term: entry.term,
            machine_version: membership.machine_version_at(entry.index),
            data: entry.data.slice(id_bytes..),
        })
    }

    /// The idempotency keys after the last entry, as a snapshot has them.
    pub fn keys(&self) -> Bytes {
        self.0.table().encode()
    }
}
