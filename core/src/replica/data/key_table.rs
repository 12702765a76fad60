//! The idempotency keys of a group. The table is a function of the log: of the keys of its entries,
//! and of the leaders' ticks, which carry all limits and all time.
//!
//! A key stands for its latest call. One that the program has given has only the sequence number 0.
//! A generated one is used for one call after the other, each of which bars those before it.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf, BufMut};

use super::entry::{KeyLimits, KeyTick};
use crate::deliberate::{Bug, is_on};
use crate::types::ids::Index;
use crate::types::proposal::EntryKey;

/// Ages are kept to this fraction of the window.
pub const WINDOW_PARTS: u64 = 16;
/// About what a key takes in memory.
const KEY_MEMORY_BYTES: u64 = 128;
/// How many expired keys a new key and a tick free, so that neither takes long.
const FREED_PER_KEY: usize = 2;
const FREED_PER_TICK: usize = 8_192;
/// How many of the last withheld commands are remembered.
const WITHHELD_MAX: usize = 1_024;

/// Begins the format of feature level 3. That of level 2 begins with the window, which is smaller.
const LEVEL_3_MARK: u64 = u64::MAX;
const RECORD_BYTES_MAX: usize = 44;

#[derive(Clone, Debug, Default)]
pub struct KeyTable {
    /// By the place of the call that has reached the state machine. Some may have expired.
    records: BTreeMap<KeyPlace, LatestCall>,
    /// The place of each key in `records`.
    places: BTreeMap<u128, KeyPlace>,
    limits: KeyLimits,
    /// The last tick that has counted; 0 before the first.
    tick_index: Index,
    /// The keys of the entries up to here are forgotten.
    expired_index: Index,
    /// Oldest first.
    ages: Vec<KeyAge>,
    /// The commands after `withheld_since` that their keys have kept from `apply`, in order.
    withheld: VecDeque<Index>,
    withheld_since: Index,
}

/// Where a call stands in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyPlace {
    pub index: Index,
    /// That of a request in its batch, from 1. It is 0 for a command.
    pub position: u32,
}

#[derive(Clone, Copy, Debug)]
struct LatestCall {
    id: u128,
    sequence: u64,
    digest: u64,
}

/// The entries up to `index` were committed at least `age_ms` before the last tick was appended.
#[derive(Clone, Copy, Debug)]
struct KeyAge {
    index: Index,
    age_ms: u64,
}

/// What becomes of a call that has a key. Only a new one reaches the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyVerdict {
    New,
    /// The call at `first` had the same key.
    Repeated {
        first: KeyPlace,
    },
    /// A call with other bytes had the same key.
    Conflict,
    /// The table may have forgotten another attempt of the same call.
    Barred,
    /// The table has no room for another key.
    Full,
}

impl KeyPlace {
    pub fn of_command(index: Index) -> KeyPlace {
        KeyPlace { index, position: 0 }
    }

    pub(super) fn encode(self, bytes: &mut Vec<u8>) {
        bytes.put_u64_le(self.index);
        bytes.put_u32_le(self.position);
    }

    pub(super) fn decode(bytes: &mut &[u8]) -> Option<KeyPlace> {
        Some(KeyPlace { index: number(bytes)?, position: bytes.try_get_u32_le().ok()? })
    }
}

impl KeyTable {
    /// Takes the place of a table that is lost. It refuses no key until a tick sets the limits.
    pub fn without_limits() -> KeyTable {
        let limits = KeyLimits { window_ms: 0, keys_max: u64::MAX };
        KeyTable { limits, ..KeyTable::default() }
    }

    /// Whether the log has had no tick and no key.
    pub fn is_unused(&self) -> bool {
        self.tick_index == 0 && self.records.is_empty()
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
        self.records.last_key_value().map_or(0, |(place, _)| place.index)
    }

    /// The least age of the oldest keys at the last tick, unless all are newer than that tick.
    pub fn oldest_age_ms(&self) -> Option<u64> {
        self.ages.first().map(|age| age.age_ms)
    }

    pub fn memory_bytes(&self) -> u64 {
        self.records.len() as u64 * KEY_MEMORY_BYTES
    }

    /// Whether the call at `place` is the latest of a key that has not expired.
    pub fn holds(&self, place: KeyPlace) -> bool {
        place.index > self.expired_index && self.records.contains_key(&place)
    }

    /// Decides on a call that follows `new_count` others, whose keys are new and not recorded yet.
    pub fn verdict(&self, key: &EntryKey, new_count: usize) -> KeyVerdict {
        if let Some(&first) = self.places.get(&key.id).filter(|it| it.index > self.expired_index) {
            let latest = &self.records[&first];
            let differs = key.digest != latest.digest && key.digest != 0 && latest.digest != 0;
            return match key.sequence.cmp(&latest.sequence) {
                Ordering::Less => KeyVerdict::Barred,
                Ordering::Equal if differs && !is_on(Bug::AnswerAnotherCallOfAKey) => {
                    KeyVerdict::Conflict
                }
                Ordering::Equal => KeyVerdict::Repeated { first },
                Ordering::Greater => KeyVerdict::New,
            };
        }
        let may_be_forgotten = (1..self.expired_index).contains(&key.begun_after);
        if may_be_forgotten && !is_on(Bug::ApplyARetryWhoseKeyHasExpired) {
            return KeyVerdict::Barred;
        }
        // Members free their expired keys at different times, so those must not count.
        let excess = ((self.records.len() + new_count) as u64).checked_sub(self.limits.keys_max);
        let mut expired = self.records.keys().take_while(|it| it.index <= self.expired_index);
        match excess {
            Some(excess) if expired.nth(excess as usize).is_none() => KeyVerdict::Full,
            _ => KeyVerdict::New,
        }
    }

    /// Records a call that has reached the state machine. Returns the previous call of its key.
    pub fn record(&mut self, place: KeyPlace, key: &EntryKey) -> Option<KeyPlace> {
        assert!(place.index >= self.last_index(), "the table gets the entries in order");
        self.free_expired(FREED_PER_KEY);
        let previous = self.places.insert(key.id, place);
        if let Some(previous) = previous {
            self.records.remove(&previous);
        }
        let EntryKey { id, sequence, digest, .. } = *key;
        self.records.insert(place, LatestCall { id, sequence, digest });
        previous
    }

    /// Records that the command at `index` has not reached `apply`.
    pub fn withhold(&mut self, index: Index) {
        if self.withheld.len() == WITHHELD_MAX {
            self.withheld_since = self.withheld.pop_front().unwrap_or(0);
        }
        self.withheld.push_back(index);
    }

    /// Whether [`KeyTable::has_withheld`] is exact for the commands after `index`.
    pub fn knows_withheld_after(&self, index: Index) -> bool {
        index >= self.withheld_since
    }

    /// Whether a command that the table has already got was kept from `apply`. Of an old command,
    /// it knows only whether an earlier one has the same key.
    pub fn has_withheld(&self, index: Index, key: &EntryKey) -> bool {
        self.withheld.binary_search(&index).is_ok()
            || self.places.get(&key.id).is_some_and(|place| place.index < index)
    }

    /// Whether some expired keys still take memory.
    pub fn has_expired(&self) -> bool {
        self.records.first_key_value().is_some_and(|(it, _)| it.index <= self.expired_index)
    }

    /// Frees as many expired keys as takes no noticeable time.
    pub fn free_some_expired(&mut self) {
        self.free_expired(FREED_PER_TICK);
    }

    fn free_expired(&mut self, count_max: usize) {
        for _ in 0..count_max {
            let oldest = self.records.first_entry();
            let Some(expired) = oldest.filter(|it| it.key().index <= self.expired_index) else {
                return;
            };
            self.places.remove(&expired.remove().id);
        }
    }

    /// Applies the tick at `index`. Its time counts only if it was measured from the last tick, so
    /// none counts twice.
    pub fn tick(&mut self, index: Index, tick: &KeyTick) {
        self.limits = tick.limits;
        if tick.previous_index != self.tick_index && self.tick_index != 0 {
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
        self.free_some_expired();
    }
}

/// The formats, which `docs/internals/formats.md` describes.
impl KeyTable {
    fn live_records(&self) -> impl Iterator<Item = (&KeyPlace, &LatestCall)> + Clone {
        self.records.range(KeyPlace::of_command(self.expired_index + 1)..)
    }

    pub(super) fn fits_level_2(&self) -> bool {
        self.live_records().all(|(place, call)| place.position == 0 && call.digest == 0)
    }

    pub(super) fn encode_for_level_2(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.records.len() * RECORD_BYTES_MAX);
        self.encode_head(&mut bytes);
        for (place, call) in self.live_records() {
            bytes.put_u64_le(place.index);
            bytes.put_u128_le(call.id);
            bytes.put_u64_le(call.sequence);
        }
        bytes
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.records.len() * RECORD_BYTES_MAX);
        bytes.put_u64_le(LEVEL_3_MARK);
        self.encode_head(&mut bytes);
        bytes.put_u64_le(self.withheld_since);
        bytes.put_u64_le(self.withheld.len() as u64);
        for index in &self.withheld {
            bytes.put_u64_le(*index);
        }
        bytes.put_u64_le(self.live_records().count() as u64);
        for (place, call) in self.live_records() {
            place.encode(&mut bytes);
            bytes.put_u128_le(call.id);
            bytes.put_u64_le(call.sequence);
            bytes.put_u64_le(call.digest);
        }
        bytes
    }

    fn encode_head(&self, bytes: &mut Vec<u8>) {
        bytes.put_u64_le(self.limits.window_ms);
        bytes.put_u64_le(self.limits.keys_max);
        bytes.put_u64_le(self.tick_index);
        bytes.put_u64_le(self.expired_index);
        bytes.put_u64_le(self.ages.len() as u64);
        for age in &self.ages {
            bytes.put_u64_le(age.index);
            bytes.put_u64_le(age.age_ms);
        }
    }

    /// Reads either format. `None` unless it is a table that the log up to `index_max` can have
    /// made.
    pub(super) fn decode(bytes: &mut &[u8], index_max: Index) -> Option<KeyTable> {
        let first = number(bytes)?;
        let window_ms = if first == LEVEL_3_MARK { number(bytes)? } else { first };
        let mut table = KeyTable {
            limits: KeyLimits { window_ms, keys_max: number(bytes)? },
            tick_index: number(bytes)?,
            expired_index: number(bytes)?,
            ages: list(bytes, |it| Some(KeyAge { index: number(it)?, age_ms: number(it)? }))?,
            withheld_since: index_max,
            ..KeyTable::default()
        };
        let mut records = Vec::new();
        if first == LEVEL_3_MARK {
            table.withheld_since = number(bytes)?;
            table.withheld = list(bytes, number)?.into();
            records = list(bytes, |it| {
                let place = KeyPlace::decode(it)?;
                let call = LatestCall::decode(it)?;
                Some((place, LatestCall { digest: number(it)?, ..call }))
            })?;
        } else {
            while !bytes.is_empty() {
                records.push((KeyPlace::of_command(number(bytes)?), LatestCall::decode(bytes)?));
            }
        }
        let count = records.len();
        table.records = records.into_iter().collect();
        table.places = table.records.iter().map(|(place, call)| (call.id, *place)).collect();
        let indexes = [table.tick_index, table.expired_index, table.last_index()];
        let mut indexes = indexes.into_iter().chain(table.ages.iter().map(|age| age.index));
        let is_possible = table.places.len() == count
            && table.withheld.len() <= WITHHELD_MAX
            && !table.is_unused()
            && indexes.all(|index| index <= index_max);
        is_possible.then_some(table)
    }
}

impl LatestCall {
    /// Reads what both formats have.
    fn decode(bytes: &mut &[u8]) -> Option<LatestCall> {
        Some(LatestCall { id: bytes.try_get_u128_le().ok()?, sequence: number(bytes)?, digest: 0 })
    }
}

fn number(bytes: &mut &[u8]) -> Option<u64> {
    bytes.try_get_u64_le().ok()
}

/// Reads a count, and as many items.
fn list<T>(bytes: &mut &[u8], item: impl Fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    (0..number(bytes)?).map(|_| item(bytes)).collect()
}
