//! The state of a replicated object, and the changes that an effect makes to it.
//!
//! A clone shares all of its memory, so it serves as a snapshot or a draft.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use libraft::Bytes;
use rpds::{HashTrieMapSync, RedBlackTreeMapSync};
use serde::{Deserialize, Serialize};

use super::class::StoredClass;
use super::delta::Delta;

/// The table with a record for each attribute, whose identity is the attribute's name in UTF-8.
const ATTRIBUTES: &[u8] = b"";

/// An attribute, or an item of an attribute that is a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The same for all keys that are equal in the language.
    pub identity: Bytes,
    /// The key with which the record was added, unless that follows from the identity.
    pub key: Bytes,
    /// The value, in the language's encoding.
    pub value: Bytes,
}

/// Records in the order in which they were added. A table without records does not exist.
#[derive(Clone)]
pub struct Table {
    positions: HashTrieMapSync<Bytes, u64>,
    pub records: RedBlackTreeMapSync<u64, Record>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Rises with each effect that changes a record.
    pub revision: u64,
    /// The last number that a command or a timer has got.
    pub number: u64,
    /// How far tests have moved the clock.
    pub clock_offset_ms: u64,
}

#[derive(Clone, Default)]
pub struct State {
    /// `None` until the first effect.
    pub class: Option<Arc<StoredClass>>,
    pub counters: Counters,
    pub tables: RedBlackTreeMapSync<Bytes, Table>,
    /// The calls, by their time and their number.
    pub timers: RedBlackTreeMapSync<(u64, u64), Bytes>,
    timer_times: HashTrieMapSync<u64, u64>,
    /// Positions are not stored, and differ between members.
    last_position: u64,
}

/// An effect and a snapshot are sequences of these, as postcard.
#[derive(Debug, Serialize, Deserialize)]
pub enum Change {
    Class(StoredClass),
    Counters(Counters),
    Add { table: Bytes, record: Record },
    Update { table: Bytes, identity: Bytes, delta: Delta },
    Remove { table: Bytes, identity: Bytes },
    Clear { table: Bytes },
    Schedule { number: u64, time_ms: u64, call: Bytes },
    Cancel { number: u64 },
    Part(Part),
}

/// A piece of an effect that exceeds an entry. The effect is applied with its last piece.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Part {
    /// The index of the batch that has computed the effect.
    pub index: u64,
    /// Counts the pieces, from 0.
    pub number: usize,
    pub is_last: bool,
    pub bytes: Bytes,
}

impl Default for Table {
    fn default() -> Table {
        // The first change of a draft copies each node on its path, so narrow nodes cost less.
        let positions = HashTrieMapSync::new_sync_with_degree(8);
        Table { positions, records: RedBlackTreeMapSync::default() }
    }
}

impl Change {
    pub fn encode(&self, bytes: &mut Vec<u8>) {
        postcard::to_extend(self, bytes).expect("a vector takes all bytes");
    }

    /// Takes the next change from `bytes`. `None` if they do not begin with a whole one.
    pub fn decode(bytes: &mut &[u8]) -> Option<Change> {
        let (change, rest) = postcard::take_from_bytes(bytes).ok()?;
        *bytes = rest;
        Some(change)
    }
}

impl State {
    /// A record and its position.
    pub fn get(&self, table: &[u8], identity: &[u8]) -> Option<(u64, &Record)> {
        let table = self.tables.get(table)?;
        let position = *table.positions.get(identity)?;
        Some((position, table.records.get(&position)?))
    }

    pub fn has_attribute(&self, name: &str) -> bool {
        self.get(ATTRIBUTES, name.as_bytes()).is_some()
    }

    /// The record that follows a position, or the first one. Either may count from the end.
    pub fn next(&self, table: &[u8], after: Option<u64>, reverse: bool) -> Option<(u64, &Record)> {
        let records = &self.tables.get(table)?.records;
        let bound = after.map_or(Unbounded, Excluded);
        let next = if reverse {
            records.range((Unbounded, bound)).next_back()
        } else {
            records.range((bound, Unbounded)).next()
        };
        next.map(|(position, record)| (*position, record))
    }

    pub fn has_timer(&self, number: u64) -> bool {
        self.timer_times.contains_key(&number)
    }

    /// `None` if the change was made for another state.
    #[must_use]
    pub fn apply(&mut self, change: Change) -> Option<()> {
        match change {
            Change::Class(class) => self.class = Some(Arc::new(class)),
            Change::Counters(counters) => self.counters = counters,
            Change::Add { table, record } => {
                if !self.tables.contains_key(&table) {
                    self.tables.insert_mut(table.clone(), Table::default());
                }
                let table = self.tables.get_mut(&table)?;
                self.last_position += 1;
                table.positions.insert_mut(record.identity.clone(), self.last_position);
                table.records.insert_mut(self.last_position, record);
                return (table.positions.size() == table.records.size()).then_some(());
            }
            Change::Update { table, identity, delta } => {
                let value = delta.apply(&self.get(&table, &identity)?.1.value)?;
                self.set_value(&table, &identity, value)?;
            }
            Change::Remove { table: name, identity } => {
                let table = self.tables.get_mut(&name)?;
                table.records.remove_mut(table.positions.get(&identity)?);
                table.positions.remove_mut(&identity);
                if table.records.is_empty() {
                    self.tables.remove_mut(&name);
                }
            }
            Change::Clear { table } => return self.tables.remove_mut(&table).then_some(()),
            Change::Schedule { number, time_ms, call } => {
                self.timer_times.insert_mut(number, time_ms);
                self.timers.insert_mut((time_ms, number), call);
            }
            Change::Cancel { number } => {
                self.timers.remove_mut(&(*self.timer_times.get(&number)?, number));
                self.timer_times.remove_mut(&number);
            }
            Change::Part(_) => return None,
        }
        Some(())
    }

    /// `None` if there is no such record.
    pub fn set_value(&mut self, table: &[u8], identity: &[u8], value: Bytes) -> Option<()> {
        let table = self.tables.get_mut(table)?;
        table.records.get_mut(table.positions.get(identity)?)?.value = value;
        Some(())
    }
}
