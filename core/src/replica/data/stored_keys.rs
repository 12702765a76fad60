//! The idempotency keys and their results, on their way into a snapshot and out of it.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use super::kept_results::{KeptResults, borrowed};
use super::key_table::{KeyPlace, KeyTable};
use super::membership::Membership;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_DIGESTS, Index, Term};
use crate::types::refusal::EntryResult;

/// The results of the keyed commands in one call of `apply`. A snapshot that is queued behind that
/// call needs them, and may begin before the replica has learned of them.
#[derive(Debug)]
pub struct KeyedResults {
    /// The position of each such command in the call, its index and its term.
    pub(in crate::replica) commands: Vec<(usize, Index, Term)>,
    results: OnceLock<Vec<EntryResult>>,
}

impl KeyedResults {
    pub(in crate::replica) fn new(commands: Vec<(usize, Index, Term)>) -> KeyedResults {
        KeyedResults { commands, results: OnceLock::new() }
    }

    /// The driver passes all results of the call, before the state machine gets its next work.
    pub fn set(&self, results: &[EntryResult]) {
        let of_commands = self.commands.iter().map_while(|(position, ..)| results.get(*position));
        self.results.get_or_init(|| of_commands.cloned().collect());
    }
}

/// The keys of the state that a state machine has once it has done its present work.
#[derive(Clone, Debug, Default)]
pub struct SnapshotKeys {
    table: Vec<u8>,
    /// `None` in the format of feature level 2.
    results: Option<Box<KeptResults>>,
    awaited: Vec<Arc<KeyedResults>>,
}

impl SnapshotKeys {
    pub(in crate::replica) fn new(
        table: &KeyTable,
        results: &KeptResults,
        awaited: Vec<Arc<KeyedResults>>,
        feature_level: u32,
    ) -> SnapshotKeys {
        if table.is_unused() {
            SnapshotKeys::default()
        } else if feature_level < FEATURE_LEVEL_DIGESTS && table.fits_level_2() {
            SnapshotKeys { table: table.encode_for_level_2(), ..SnapshotKeys::default() }
        } else {
            let results = Some(Box::new(results.clone()));
            SnapshotKeys { table: table.encode(), results, awaited }
        }
    }

    /// Whether the group has never had a key.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// The bytes for the snapshot. Call it when the state machine has done the work before that.
    pub fn encode(self) -> Bytes {
        let SnapshotKeys { table: mut bytes, results, awaited } = self;
        let Some(mut kept) = results else { return bytes.into() };
        for call in &awaited {
            let results = call.results.get().into_iter().flatten();
            for (&(_, index, term), result) in call.commands.iter().zip(results) {
                kept.keep(KeyPlace::of_command(index), term, borrowed(result));
            }
        }
        kept.encode(&mut bytes);
        bytes.into()
    }
}

/// The keys in a stored snapshot.
#[derive(Debug, Default)]
pub struct StoredKeys {
    pub table: KeyTable,
    pub results: KeptResults,
    /// That of the snapshot.
    pub index: Index,
    /// See [`Membership::last_user_index`].
    pub last_user_index: Option<Index>,
}

impl StoredKeys {
    /// Decodes the keys of the snapshot at `index`. `None` if it has none.
    ///
    /// **Errors**: `Corrupted`.
    pub fn decode(keys: &[u8], index: Index, membership: &[u8]) -> Result<Option<Box<StoredKeys>>> {
        if keys.is_empty() {
            return Ok(None);
        }
        let decode = |mut rest| {
            let table = KeyTable::decode(&mut rest, index)?;
            let results = KeptResults::decode(rest, |place| table.holds(place))?;
            Some((table, results))
        };
        let Some((table, results)) = decode(keys) else {
            let message = format!("the idempotency keys of the snapshot at {index} are damaged");
            return Err(Error::rejected(Code::Corrupted, message));
        };
        let last_user_index =
            Membership::from_bytes(membership).unwrap_or_default().last_user_index;
        Ok(Some(Box::new(StoredKeys { table, results, index, last_user_index })))
    }

    /// Keeps the result of one of the snapshot's own entries, if that is a command with a key.
    pub fn keep_result(&mut self, index: Index, term: Term, result: &EntryResult) {
        let place = KeyPlace::of_command(index);
        if self.table.holds(place) {
            self.results.keep(place, term, borrowed(result));
        }
    }
}
