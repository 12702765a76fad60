//! The store that the journal is checkpointed into: an ordered key-value store with atomic batches.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::codec::{FieldReader, put_entries, take_entries};
use super::record::{LogId, Lsn};
use crate::types::chain::ByteChain;
use crate::types::error::{Error, Result};
use crate::types::ids::Index;
use raft::eraftpb::Entry;

/// Limit on the size of a value of a chunk. Key-value stores are made for small values.
const VALUE_BYTES_MAX: usize = 64 << 10;

/// An ordered key-value store. The required methods are those of any such store; the provided
/// ones have defaults that suit a store that manages its own space.
///
/// **Threads**: all methods from any thread; those that write from one at a time.
pub(super) trait KeyValueStore: Send + Sync {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>>;
    /// Calls `visit` with the keys from `low` to `high` inclusive, in ascending order, until it
    /// returns `false` or fails. `visit` does not call this store.
    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()>;
    /// Applies the changes atomically, and later reads see them. A power cut before `sync` may
    /// lose the latest batches, but each only as a whole.
    fn apply(&self, changes: WriteBatch) -> Result<()>;
    /// Makes everything applied durable.
    fn sync(&self) -> Result<()>;
    /// The size of the store on disk in bytes.
    fn disk_bytes(&self) -> Result<u64>;
    /// Closes the store and releases its files. It can be opened again when this returns.
    /// Later calls fail.
    fn close(&self) -> Result<()>;
    /// For messages.
    fn display(&self) -> String;

    /// The first key from `low` to `high` inclusive.
    fn first_key(&self, low: &[u8], high: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut first = None;
        self.scan(low, high, &mut |key, _| {
            first = Some(key.to_vec());
            Ok(false)
        })?;
        Ok(first)
    }

    /// Deletes ranges of chunks. Unlike `apply` it need not be atomic, except for each chunk.
    fn discard(&self, ranges: Vec<KeyBounds>) -> Result<()> {
        self.apply(WriteBatch { deleted_ranges: ranges, ..WriteBatch::default() })
    }

    /// Bytes that must be free on the log's disk, in addition to the data, before anything is
    /// written to the store.
    fn spare_bytes(&self) -> u64 {
        0
    }

    /// Bytes that must be free on the log's disk to open the store again.
    fn start_bytes(&self) -> Result<u64> {
        Ok(self.spare_bytes() / 2)
    }

    /// Fails with `Corrupted` if a file of the store is no longer the one that it has opened.
    fn check_files(&self) -> Result<()> {
        Ok(())
    }

    /// Recovery has accepted what the store holds. Until then it is only read, and closing it
    /// undoes what opening it has changed.
    fn confirm(&self) -> Result<()> {
        Ok(())
    }

    /// Whether an error has left the store unusable, even for reading, until it is opened again.
    fn needs_reopening(&self) -> bool {
        false
    }

    /// Counts the renewals. The journal records it, for messages.
    fn generation(&self) -> u64 {
        0
    }

    /// Bytes on disk that only a renewal frees, beyond those that are normal for this store.
    fn excess_bytes(&self) -> Result<u64> {
        Ok(0)
    }

    /// Rebuilds the store, after an error or to free `excess_bytes`. Returns `false`, without
    /// starting, if that needs more than `available_bytes` on the log's disk. One that
    /// `needs_reopening` is only reopened if there is room for no more than that.
    fn renew(&self, _available_bytes: u64) -> Result<bool> {
        Ok(true)
    }

    /// Deletes the unused files whose deletion has failed. A log that they keep full never writes
    /// to the store again, so that cannot wait for the next `sync`.
    fn retry_deletions(&self) {}

    /// The free bytes that `collect_garbage` needs on the log's disk. `None` if it is not due.
    fn garbage_collection_bytes(&self) -> Option<u64> {
        None
    }

    /// Frees some of the space of deleted values, and uses at most `available_bytes` for that.
    fn collect_garbage(&self, _available_bytes: u64) -> Result<()> {
        Ok(())
    }
}

/// The lowest and the highest key of a range, both inclusive.
pub(super) type KeyBounds = (Vec<u8>, Vec<u8>);

pub(super) type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Result<bool> + 'a;

/// A batch of changes to a store, which applies `deleted_ranges` first and then `values`.
#[derive(Default)]
pub(super) struct WriteBatch {
    /// Ranges may overlap.
    pub deleted_ranges: Vec<KeyBounds>,
    /// A value to put, or `None` to delete.
    pub values: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    pub bytes: usize,
}

impl WriteBatch {
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.bytes += key.len() + value.len();
        self.values.insert(key, Some(value));
    }

    pub fn delete(&mut self, key: Vec<u8>) {
        self.bytes += key.len();
        self.values.insert(key, None);
    }

    /// Deletes the keys from `low` to `high` inclusive, also those put earlier in this batch.
    pub fn delete_range(&mut self, low: Vec<u8>, high: Vec<u8>) {
        let earlier = self.values.range::<Vec<u8>, _>(&low..=&high);
        for key in earlier.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.values.remove(&key);
        }
        self.bytes += low.len() + high.len();
        self.deleted_ranges.push((low, high));
    }
}

/// A batch that can be split ends after about this many rows. sled copies a node of its tree for
/// each row, some 10 KiB, and frees none of them before the batch has ended.
pub(super) const BATCH_ROWS: usize = 256;
/// A few short rows take up to this multiple of their size in sled. 8 was measured.
pub(super) const ROW_AMPLIFICATION_MAX: u64 = 10;

/// The free space needed to write `bytes` into a store. If that is little, half of the spare space
/// is enough. Requiring all of it could keep a small disk full forever: its segments would hold
/// hardly any live entries, and still could not be recycled.
pub(super) fn space_for(bytes: u64, spare_bytes: u64) -> u64 {
    (2 * bytes + spare_bytes).min(ROW_AMPLIFICATION_MAX * bytes + spare_bytes / 2)
}

/// The key of [`CheckpointState`].
pub(super) const STATE_KEY: &[u8] = &[0];

const STATE_BYTES: usize = 32;
const GROUP_TAG: u8 = 1;
const ENTRIES_TAG: u8 = 2;

/// How far the journal has been checkpointed into the store, and checksums that detect lost rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CheckpointState {
    /// The store holds all live data from the records up to this position.
    pub checkpointed_lsn: Lsn,
    pub next_log_id: LogId,
    /// The number of group rows, and the XOR of their checksums. They detect a lost or stale row.
    pub rows: u64,
    pub rows_crc: u64,
}

impl CheckpointState {
    pub fn encode(&self) -> Vec<u8> {
        let mut row = Vec::with_capacity(STATE_BYTES + 4);
        let numbers = [self.checkpointed_lsn, self.next_log_id, self.rows, self.rows_crc];
        for number in numbers {
            row.extend_from_slice(&number.to_le_bytes());
        }
        let crc = crc32c::crc32c(&row);
        row.extend_from_slice(&crc.to_le_bytes());
        row
    }

    pub fn decode(row: &[u8]) -> Option<CheckpointState> {
        let (numbers, crc) = row.split_at_checked(STATE_BYTES)?;
        let mut fields = FieldReader(numbers);
        let checkpointed_lsn = fields.u64()?;
        let next_log_id = fields.u64()?;
        let rows = fields.u64()?;
        let rows_crc = fields.u64()?;
        let state = CheckpointState { checkpointed_lsn, next_log_id, rows, rows_crc };
        (crc == crc32c::crc32c(numbers).to_le_bytes()).then_some(state)
    }

    /// `None` for a store that was never completed.
    pub fn read(store: &dyn KeyValueStore) -> Result<Option<CheckpointState>> {
        let Some(row) = store.get(STATE_KEY)? else { return Ok(None) };
        let damaged = || damaged(store, "its progress row");
        CheckpointState::decode(&row).ok_or_else(damaged).map(Some)
    }
}

pub(super) fn group_key(log_id: LogId) -> Vec<u8> {
    let mut key = vec![GROUP_TAG];
    key.extend_from_slice(&log_id.to_be_bytes());
    key
}

/// A group row's contribution to [`CheckpointState::rows_crc`].
pub(super) fn row_crc(log_id: LogId, row: &[u8]) -> u64 {
    let crc = crc32c::crc32c(&log_id.to_le_bytes());
    u64::from(crc32c::crc32c_append(crc, row))
}

/// The log id in a key made by [`group_key`].
pub(super) fn log_id_in(key: &[u8]) -> Option<LogId> {
    let (tag, rest) = key.split_first()?;
    let bytes = rest.try_into().ok()?;
    (*tag == GROUP_TAG).then(|| LogId::from_be_bytes(bytes))
}

/// Keys sort by descending first index, so a forward scan from an index first finds the chunk that
/// contains it. (A backward scan would avoid the inverted keys, but sled's code for it adds a 1 MiB
/// constant to the library.)
fn chunk_key(log_id: LogId, first: Index, part: u32) -> Vec<u8> {
    let mut key = Vec::with_capacity(21);
    key.push(ENTRIES_TAG);
    key.extend_from_slice(&log_id.to_be_bytes());
    key.extend_from_slice(&(!first).to_be_bytes());
    key.extend_from_slice(&part.to_be_bytes());
    key
}

pub(super) fn is_chunk_key(key: &[u8]) -> bool {
    key.first() == Some(&ENTRIES_TAG)
}

/// Whether a chunk's key belongs to the same chunk as the key before it.
pub(super) fn is_later_part(key: &[u8]) -> bool {
    !key.ends_with(&[0; 4])
}

fn first_in(key: &[u8]) -> Option<Index> {
    let bytes = key.get(9..17)?.try_into().ok()?;
    Some(!Index::from_be_bytes(bytes))
}

/// Writes a chunk (consecutive entries of one term), split into as many values as needed.
pub(super) fn put_chunk(changes: &mut WriteBatch, log_id: LogId, entries: &[Entry]) {
    let Some(first) = entries.first() else { return };
    let mut chain = ByteChain::from(vec![0; 4]);
    put_entries(&mut chain, entries);
    let mut bytes = chain.flat().into_owned();
    let crc = crc32c::crc32c(&bytes[4..]);
    bytes[..4].copy_from_slice(&crc.to_le_bytes());
    for (part, value) in bytes.chunks(VALUE_BYTES_MAX).enumerate() {
        changes.put(chunk_key(log_id, first.index, part as u32), value.to_vec());
    }
}

/// Returns the last chunk that begins at or before `index`: its first index, and its entries as
/// encoded by [`put_entries`]. `None` if there is none.
pub(super) fn chunk_at(
    store: &dyn KeyValueStore,
    log_id: LogId,
    index: Index,
) -> Result<Option<(Index, Bytes)>> {
    let wrong = || damaged(store, &format!("the entries before index {index} of log {log_id}"));
    let mut found = None;
    let mut bytes = Vec::new();
    let low = chunk_key(log_id, index, 0);
    let high = chunk_key(log_id, 0, u32::MAX);
    store.scan(&low, &high, &mut |key, part| {
        let first = first_in(key).ok_or_else(wrong)?;
        let belongs = *found.get_or_insert(first) == first;
        if belongs {
            bytes.extend_from_slice(part);
        }
        // A short part is the last one. Stopping here saves reading the next chunk.
        Ok(belongs && part.len() == VALUE_BYTES_MAX)
    })?;
    let Some(first) = found else { return Ok(None) };
    let bytes = Bytes::from(bytes);
    let intact = bytes.len() > 4 && crc32c::crc32c(&bytes[4..]).to_le_bytes() == bytes[..4];
    if intact { Ok(Some((first, bytes.slice(4..)))) } else { Err(wrong()) }
}

/// Deletes the chunks of a group whose first index is in `low..high`, without reading them.
pub(super) fn delete_chunks(changes: &mut WriteBatch, log_id: LogId, low: Index, high: Index) {
    if low < high {
        changes.delete_range(chunk_key(log_id, high - 1, 0), chunk_key(log_id, low, u32::MAX));
    }
}

/// The first index of the last chunk that begins at or before `index`.
fn chunk_start(store: &dyn KeyValueStore, log_id: LogId, index: Index) -> Result<Option<Index>> {
    let key = store.first_key(&chunk_key(log_id, index, 0), &chunk_key(log_id, 0, u32::MAX))?;
    Ok(key.and_then(|key| first_in(&key)))
}

/// Deletes the chunks of a group whose entries are all compacted, if there are any. A chunk that
/// also holds later entries is kept. The store holds no entry after `last`.
pub(super) fn compact_chunks(
    store: &dyn KeyValueStore,
    changes: &mut WriteBatch,
    log_id: LogId,
    compacted: Index,
    last: Index,
) -> Result<()> {
    let mut newest = chunk_start(store, log_id, compacted.saturating_add(1))?;
    if compacted < last
        && let Some(kept) = newest
    {
        newest = chunk_start(store, log_id, kept.saturating_sub(1))?;
    }
    if let Some(newest) = newest {
        delete_chunks(changes, log_id, 0, newest.saturating_add(1));
    }
    Ok(())
}

/// Deletes the entries of a group starting at `from`, even in the middle of a chunk.
pub(super) fn truncate_chunks(
    store: &dyn KeyValueStore,
    changes: &mut WriteBatch,
    log_id: LogId,
    from: Index,
) -> Result<()> {
    if let Some((first, payload)) = chunk_at(store, log_id, from.saturating_sub(1))? {
        let mut kept = Vec::new();
        let mut is_cut = false;
        take_entries(&payload, first, Index::MAX, |entry| {
            is_cut |= entry.index >= from;
            if entry.index < from {
                kept.push(entry);
            }
            !is_cut
        })
        .ok_or_else(|| damaged(store, &format!("the entries at index {first} of log {log_id}")))?;
        if is_cut {
            delete_chunks(changes, log_id, first, first + 1);
            put_chunk(changes, log_id, &kept);
        }
    }
    delete_chunks(changes, log_id, from, Index::MAX);
    Ok(())
}

pub(super) fn damaged(store: &dyn KeyValueStore, what: &str) -> Error {
    Error::damaged(format!("{} is damaged: {what}", store.display()))
}
