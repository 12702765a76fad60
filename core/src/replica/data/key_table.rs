//! The idempotency keys of a group. The table is a function of the log: of the keys of its entries,
//! and of the leaders' ticks, which carry all limits and all time.
//!
//! A key stands for its latest call. One that the program has given has only the sequence number 0.
//! A generated one is used for one call after the other, each of which bars those before it.

use std::cmp::Ordering;
use std::collections::btree_map::{BTreeMap, Entry};

use bytes::{Buf, BufMut, Bytes};

use super::entry::{KeyLimits, KeyTick};
use super::membership::Membership;
use crate::deliberate::{Bug, is_on};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;
use crate::types::proposal::EntryKey;

/// Ages are kept to this fraction of the window.
pub const WINDOW_PARTS: u64 = 16;
/// About what a key takes in memory.
const KEY_MEMORY_BYTES: u64 = 128;
/// How many expired keys an entry and a tick free, so that neither takes long.
const FREED_PER_ENTRY: usize = 2;
const FREED_PER_TICK: usize = 8_192;

const HEAD_BYTES: usize = 40;
const AGE_BYTES: usize = 16;
const RECORD_BYTES: usize = 32;

#[derive(Clone, Debug, Default)]
pub struct KeyTable {
    /// By the index of the entry that has reached `apply`. It may still hold expired keys.
    records: BTreeMap<Index, LatestCall>,
    /// The index of each key in `records`.
    indexes: BTreeMap<u128, Index>,
    limits: KeyLimits,
    /// The last tick that has counted; 0 before the first.
    tick_index: Index,
    /// The keys of the entries up to here are forgotten.
    expired_index: Index,
    /// Oldest first.
    ages: Vec<KeyAge>,
}

#[derive(Clone, Copy, Debug)]
struct LatestCall {
    id: u128,
    sequence: u64,
}

/// The entries up to `index` were committed at least `age_ms` before the last tick was appended.
#[derive(Clone, Copy, Debug)]
struct KeyAge {
    index: Index,
    age_ms: u64,
}

/// What becomes of an entry that has a key. Only a new one reaches `apply`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyVerdict {
    /// `replaces` is the entry of the key's previous call.
    New { replaces: Option<Index> },
    /// The entry at `first_index` had the same key.
    Repeated { first_index: Index },
    /// The table may have forgotten another attempt of the same call.
    Barred,
    /// The table has no room for another key.
    Full,
}

/// The table in a stored snapshot.
#[derive(Debug)]
pub struct StoredKeys {
    pub table: KeyTable,
    /// That of the snapshot.
    pub index: Index,
    /// See [`Membership::last_user_index`].
    pub last_user_index: Option<Index>,
}

impl KeyTable {
    /// Whether the log has had no tick, and so no key.
    pub fn is_unused(&self) -> bool {
        self.tick_index == 0
    }

    pub fn limits(&self) -> KeyLimits {
        self.limits
    }

    pub fn tick_index(&self) -> Index {
        self.tick_index
    }

    pub fn expired_index(&self) -> Index {
        self.expired_index
    }

    /// The last entry whose key was new.
    pub fn last_index(&self) -> Index {
        self.records.last_key_value().map_or(0, |(index, _)| *index)
    }

    pub fn memory_bytes(&self) -> u64 {
        self.records.len() as u64 * KEY_MEMORY_BYTES
    }

    /// Decides on the entry at `index`, and records its key if that is new.
    pub fn admit(&mut self, index: Index, key: &EntryKey) -> KeyVerdict {
        assert!(index > self.last_index(), "the table gets each entry once, in order");
        let record = LatestCall { id: key.id, sequence: key.sequence };
        if let Some(known) = self.indexes.get_mut(&key.id).filter(|it| **it > self.expired_index) {
            let Entry::Occupied(previous) = self.records.entry(*known) else {
                unreachable!("every key has its record");
            };
            match key.sequence.cmp(&previous.get().sequence) {
                Ordering::Less => return KeyVerdict::Barred,
                Ordering::Equal => return KeyVerdict::Repeated { first_index: *known },
                Ordering::Greater => previous.remove(),
            };
            self.records.insert(index, record);
            return KeyVerdict::New { replaces: Some(std::mem::replace(known, index)) };
        }
        let may_be_forgotten = (1..self.expired_index).contains(&key.begun_after);
        if may_be_forgotten && !is_on(Bug::ApplyARetryWhoseKeyHasExpired) {
            return KeyVerdict::Barred;
        }
        if !self.make_room() {
            return KeyVerdict::Full;
        }
        let replaces = self.indexes.insert(key.id, index);
        if let Some(expired) = replaces {
            self.records.remove(&expired);
        }
        self.records.insert(index, record);
        KeyVerdict::New { replaces }
    }

    /// Whether the keys that have not expired are fewer than the limit. The result does not depend
    /// on how many of the others were freed before, which differs between members.
    fn make_room(&mut self) -> bool {
        let excess = self.records.len().saturating_sub(self.limits.keys_max as usize);
        self.free_expired(excess + FREED_PER_ENTRY);
        (self.records.len() as u64) < self.limits.keys_max
    }

    fn free_expired(&mut self, count_max: usize) {
        for _ in 0..count_max {
            let oldest = self.records.first_entry();
            let Some(expired) = oldest.filter(|it| *it.key() <= self.expired_index) else { return };
            self.indexes.remove(&expired.remove().id);
        }
    }

    /// Applies the tick at `index`. Its time counts only if it was measured from the last tick, so
    /// none counts twice.
    pub fn tick(&mut self, index: Index, tick: &KeyTick) {
        self.limits = tick.limits;
        if tick.previous_index != self.tick_index && !self.is_unused() {
            return;
        }
        self.tick_index = index;
        for age in &mut self.ages {
            age.age_ms = age.age_ms.saturating_add(tick.elapsed_ms);
        }
        let window_ms = self.limits.window_ms;
        let newest = self.ages.last();
        let has_new_keys = tick.key_index > newest.map_or(self.expired_index, |age| age.index);
        if has_new_keys && newest.is_none_or(|age| age.age_ms >= window_ms / WINDOW_PARTS) {
            self.ages.push(KeyAge { index: tick.key_index.min(index), age_ms: tick.key_age_ms });
        }
        if let Some(last) = self.ages.iter().rposition(|age| age.age_ms >= window_ms) {
            self.expired_index = self.ages[last].index;
            self.ages.drain(..=last);
        }
        self.free_expired(FREED_PER_TICK);
    }

    /// The same on all members at one index. Empty if the table is unused.
    pub fn encode(&self) -> Bytes {
        if self.is_unused() {
            return Bytes::new();
        }
        let bytes_max =
            HEAD_BYTES + self.ages.len() * AGE_BYTES + self.records.len() * RECORD_BYTES;
        let mut bytes = Vec::with_capacity(bytes_max);
        bytes.put_u64_le(self.limits.window_ms);
        bytes.put_u64_le(self.limits.keys_max);
        bytes.put_u64_le(self.tick_index);
        bytes.put_u64_le(self.expired_index);
        bytes.put_u64_le(self.ages.len() as u64);
        for age in &self.ages {
            bytes.put_u64_le(age.index);
            bytes.put_u64_le(age.age_ms);
        }
        for (index, record) in self.records.range(self.expired_index + 1..) {
            bytes.put_u64_le(*index);
            bytes.put_u128_le(record.id);
            bytes.put_u64_le(record.sequence);
        }
        bytes.into()
    }

    /// `None` unless the bytes are a table that the log up to `index_max` can have made.
    fn decode(bytes: &[u8], index_max: Index) -> Option<KeyTable> {
        let (mut head, rest) = bytes.split_at_checked(HEAD_BYTES)?;
        let mut table = KeyTable {
            limits: KeyLimits { window_ms: head.get_u64_le(), keys_max: head.get_u64_le() },
            tick_index: head.get_u64_le(),
            expired_index: head.get_u64_le(),
            ..KeyTable::default()
        };
        let ages_bytes = usize::try_from(head.get_u64_le()).ok()?.checked_mul(AGE_BYTES)?;
        let (ages, records) = rest.split_at_checked(ages_bytes)?;
        for age in ages.as_chunks::<AGE_BYTES>().0 {
            let mut age = &age[..];
            table.ages.push(KeyAge { index: age.get_u64_le(), age_ms: age.get_u64_le() });
        }
        let read = |record: &[u8; RECORD_BYTES]| {
            let mut record = &record[..];
            let index = record.get_u64_le();
            (index, LatestCall { id: record.get_u128_le(), sequence: record.get_u64_le() })
        };
        table.records = records.as_chunks().0.iter().map(read).collect();
        table.indexes = table.records.iter().map(|(index, record)| (record.id, *index)).collect();
        let indexes = [table.tick_index, table.expired_index, table.last_index()];
        let mut indexes = indexes.into_iter().chain(table.ages.iter().map(|age| age.index));
        let is_possible = table.indexes.len() * RECORD_BYTES == records.len()
            && !table.is_unused()
            && indexes.all(|index| index <= index_max);
        is_possible.then_some(table)
    }
}

impl StoredKeys {
    /// Decodes the keys of the snapshot at `index`. `None` if it has none.
    ///
    /// **Errors**: `Corrupted`.
    pub fn decode(keys: &[u8], index: Index, membership: &[u8]) -> Result<Option<Box<StoredKeys>>> {
        if keys.is_empty() {
            return Ok(None);
        }
        let Some(table) = KeyTable::decode(keys, index) else {
            let message = format!("the idempotency keys of the snapshot at {index} are damaged");
            return Err(Error::rejected(Code::Corrupted, message));
        };
        let last_user_index =
            Membership::from_bytes(membership).unwrap_or_default().last_user_index;
        Ok(Some(Box::new(StoredKeys { table, index, last_user_index })))
    }
}
