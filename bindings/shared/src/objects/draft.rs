//! A state as a command or a query sees it: with the changes of its batch, which are tentative.

use std::collections::{BTreeMap, HashSet};

use libraft::Bytes;

use super::delta::Delta;
use super::state::{Change, Counters, Record, State};

/// A copy of the state, and the effect that would make the state equal to it.
///
/// The table with the empty name has a record for each attribute, whose identity is the attribute's
/// name in UTF-8. The language names all other tables.
#[derive(Default)]
pub struct Draft {
    pub(super) state: State,
    pub(super) effect: Vec<u8>,
    pub(super) has_changed_records: bool,
    /// The state after the first `base_bytes` of the effect, from which a rollback replays the
    /// rest. A copy for each step would make each change copy a path of the trees.
    base: State,
    base_bytes: usize,
    /// The records whose values the step has changed, by table and identity, each with the value
    /// that the effect gives it. So a step has one update of a record, however often it assigns.
    updated: BTreeMap<(Bytes, Bytes), Bytes>,
}

pub(super) struct Savepoint {
    counters: Counters,
    effect_bytes: usize,
    has_changed_records: bool,
}

impl Draft {
    pub(super) fn of(state: &State) -> Draft {
        Draft { state: state.clone(), base: state.clone(), ..Draft::default() }
    }

    /// The record with this identity.
    pub fn get(&self, table: &[u8], identity: &[u8]) -> Option<&Record> {
        self.state.get(table, identity).map(|(_, record)| record)
    }

    /// How many records a table has.
    pub fn count(&self, table: &[u8]) -> usize {
        self.state.tables.get(table).map_or(0, |table| table.records.size())
    }

    /// The record that follows a position, or the first one, and its own position. A position stays
    /// valid whatever is added or removed.
    pub fn next(&self, table: &[u8], after: Option<u64>, reverse: bool) -> Option<(u64, &Record)> {
        self.state.next(table, after, reverse)
    }

    /// Adds a record at the end. If its identity is there already, only the value changes. Returns
    /// whether it is new.
    pub fn put(&mut self, table: &[u8], record: Record) -> bool {
        let name = || Bytes::copy_from_slice(table);
        let Some(old) = self.get(table, &record.identity) else {
            self.change_record(Change::Add { table: name(), record });
            return true;
        };
        if old.value != record.value {
            let old = old.value.clone();
            let Record { identity, value, .. } = record;
            self.state.set_value(table, &identity, value).expect("the record is there");
            self.updated.entry((name(), identity)).or_insert(old);
        }
        false
    }

    /// Returns whether there was such a record.
    pub fn remove(&mut self, table: &[u8], identity: &[u8]) -> bool {
        let Some(record) = self.get(table, identity) else { return false };
        let identity = record.identity.clone();
        let table = Bytes::copy_from_slice(table);
        self.updated.remove(&(table.clone(), identity.clone()));
        self.change_record(Change::Remove { table, identity });
        true
    }

    /// Makes these the records of a table. The effect has nothing of those that keep their order.
    pub fn replace(&mut self, table: &[u8], records: Vec<Record>) {
        let mut kept = HashSet::new();
        let mut last_position = 0;
        for record in &records {
            match self.state.get(table, &record.identity) {
                Some((position, old)) if position > last_position && old.key == record.key => {
                    last_position = position;
                    kept.insert(position);
                }
                _ => break,
            }
        }
        if kept.is_empty() && self.count(table) > 0 {
            self.updated.retain(|(of, _), _| of != table);
            self.change_record(Change::Clear { table: Bytes::copy_from_slice(table) });
        }
        let old = self.state.tables.get(table).cloned().unwrap_or_default();
        for (_, record) in old.records.iter().filter(|(position, _)| !kept.contains(*position)) {
            self.remove(table, &record.identity);
        }
        for record in records {
            self.put(table, record);
        }
    }

    /// Adds a timer that makes `call` at a time of the commands' clock. Returns its number.
    pub fn schedule(&mut self, time_ms: u64, call: Bytes) -> u64 {
        let number = self.take_number(0);
        self.change(Change::Schedule { number, time_ms, call });
        number
    }

    /// Removes a timer. Returns whether there was one with this number.
    pub fn cancel(&mut self, number: u64) -> bool {
        let has_timer = self.state.has_timer(number);
        if has_timer {
            self.change(Change::Cancel { number });
        }
        has_timer
    }

    /// A number above all earlier ones. It is stored with the counters, at the end of the batch.
    pub(super) fn take_number(&mut self, least: u64) -> u64 {
        let counters = &mut self.state.counters;
        counters.number = least.max(counters.number + 1);
        counters.number
    }

    pub(super) fn change(&mut self, change: Change) {
        change.encode(&mut self.effect);
        self.state.apply(change).expect("a draft makes only changes that fit it");
    }

    fn change_record(&mut self, change: Change) {
        self.has_changed_records = true;
        self.change(change);
    }

    pub(super) fn savepoint(&self) -> Savepoint {
        Savepoint {
            counters: self.state.counters,
            effect_bytes: self.effect.len(),
            has_changed_records: self.has_changed_records,
        }
    }

    /// Ends a step whose changes stay.
    pub(super) fn keep(&mut self) {
        for ((table, identity), old) in std::mem::take(&mut self.updated) {
            let new = &self.get(&table, &identity).expect("a removal ends its update").value;
            if *new != old {
                let delta = Delta::between(&old, new);
                Change::Update { table, identity, delta }.encode(&mut self.effect);
                self.has_changed_records = true;
            }
        }
    }

    pub(super) fn roll_back(&mut self, to: Savepoint) {
        if self.effect.len() > to.effect_bytes || !self.updated.is_empty() {
            self.updated.clear();
            self.effect.truncate(to.effect_bytes);
            let mut kept = &self.effect[self.base_bytes..];
            while !kept.is_empty() {
                let change = Change::decode(&mut kept);
                change.and_then(|it| self.base.apply(it)).expect("the effect fits its base");
            }
            self.base_bytes = to.effect_bytes;
            self.state = self.base.clone();
        }
        self.state.counters = to.counters;
        self.has_changed_records = to.has_changed_records;
    }
}
