//! Which entries an idempotency key keeps from the state machines. This is the rule of
//! `docs/internals/protocol.md` in its plainest form, applied to the whole committed log: it knows
//! no snapshot, restart or restore.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::Index;
use libraft::internals::replica::{EntryContent, EntryKey, KeyTick, RequestAnswer};
use raft::eraftpb::Entry;

use super::{Verdict, broken};

/// What an entry means to the keys.
#[derive(Clone, Copy, Debug)]
pub enum KeyUse {
    Key(EntryKey),
    Tick(KeyTick),
    /// The leader has let `evaluate` answer a request with this key.
    Evaluated(EntryKey),
    /// It has taken a request for a repetition of one in the entry at this index.
    Repeated(EntryKey, Index),
}

impl KeyUse {
    pub fn all_of(entry: &Entry) -> Vec<KeyUse> {
        match EntryContent::of(entry) {
            EntryContent::Command(command) => Vec::from_iter(command.key.map(KeyUse::Key)),
            EntryContent::Tick(tick) => vec![KeyUse::Tick(tick)],
            EntryContent::Batch(batch) => {
                batch.requests().filter_map(|it| KeyUse::of_request(it.key?, it.answer)).collect()
            }
            _ => Vec::new(),
        }
    }

    fn of_request(key: EntryKey, answer: RequestAnswer<'_>) -> Option<KeyUse> {
        match answer {
            RequestAnswer::Result(_) | RequestAnswer::Refusal(_) => Some(KeyUse::Evaluated(key)),
            RequestAnswer::Repetition(first) => Some(KeyUse::Repeated(key, first.index)),
            RequestAnswer::Rejection(..) => None,
        }
    }
}

/// The keys of one history.
#[derive(Default)]
pub struct ReferenceKeys {
    uses: Vec<(Index, KeyUse)>,
    pub withheld: BTreeSet<Index>,
    /// The sequence number and the entry of each key.
    keys: BTreeMap<u128, (u64, Index)>,
    keys_max: u64,
    tick_index: Index,
    expired_index: Index,
    /// The age in milliseconds of the entries up to an index.
    ages: BTreeMap<Index, u64>,
}

impl ReferenceKeys {
    /// Takes the next committed entry that means anything to it.
    pub fn follow(&mut self, index: Index, key_use: KeyUse) {
        self.uses.push((index, key_use));
        match key_use {
            KeyUse::Key(key) if !self.is_new(key) => {
                self.withheld.insert(index);
            }
            KeyUse::Key(key) | KeyUse::Evaluated(key) => {
                self.keys.insert(key.id, (key.sequence, index));
            }
            KeyUse::Repeated(..) => {}
            KeyUse::Tick(tick) => self.tick(index, tick),
        }
    }

    /// A leader decides on the keys of its requests as every member does on those of commands.
    pub fn require_decided(&self, index: Index, key_use: KeyUse) -> Verdict {
        let is_right = match key_use {
            KeyUse::Evaluated(key) => self.is_new(key),
            KeyUse::Repeated(key, first) => self.keys.get(&key.id) == Some(&(key.sequence, first)),
            KeyUse::Key(_) | KeyUse::Tick(_) => true,
        };
        if is_right {
            return Ok(());
        }
        broken("idempotency key", || format!("the keys before entry {index} rule out {key_use:?}"))
    }

    /// The keys as they were at an index.
    pub fn until(&self, last: Index) -> ReferenceKeys {
        let mut keys = ReferenceKeys::default();
        for (index, key_use) in self.uses.iter().filter(|(index, _)| *index <= last) {
            keys.follow(*index, *key_use);
        }
        keys
    }

    fn is_new(&self, key: EntryKey) -> bool {
        if let Some((sequence, _)) = self.keys.get(&key.id) {
            return key.sequence > *sequence;
        }
        let is_recent = key.begun_after == 0 || key.begun_after >= self.expired_index;
        is_recent && (self.keys.len() as u64) < self.keys_max
    }

    fn tick(&mut self, index: Index, tick: KeyTick) {
        self.keys_max = tick.limits.keys_max;
        if self.tick_index != 0 && self.tick_index != tick.previous_index {
            return;
        }
        self.tick_index = index;
        for age_ms in self.ages.values_mut() {
            *age_ms += tick.elapsed_ms;
        }
        let window_ms = tick.limits.window_ms;
        let (index, age_ms) =
            self.ages.last_key_value().unwrap_or((&self.expired_index, &u64::MAX));
        if tick.key_index > *index && *age_ms >= window_ms / 16 {
            self.ages.insert(tick.key_index, tick.key_age_ms);
        }
        for (index, age_ms) in &self.ages {
            if *age_ms >= window_ms {
                self.expired_index = *index;
            }
        }
        self.ages.retain(|index, _| *index > self.expired_index);
        self.keys.retain(|_, (_, index)| *index > self.expired_index);
    }
}
