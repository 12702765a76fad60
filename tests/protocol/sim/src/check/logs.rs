//! Tracks the contents of every log, and checks them when the log is reopened.

use std::collections::{BTreeMap, VecDeque};

use libraft::internals::ids::{GroupId, Index, Term};
use libraft::internals::log::{HardState, Lsn, Record};
use raft::eraftpb::Entry;

use super::entries::Entries;
use super::histories::{Histories, History};
use super::state::{Change, LogState, Position};
use super::{Verdict, broken};
use crate::observation::{Held, Place};

/// See the module.
#[derive(Default)]
pub struct Logs {
    journals: BTreeMap<Place, Journal>,
    entries: BTreeMap<History, Entries>,
}

/// The log of one place.
#[derive(Default)]
struct Journal {
    groups: BTreeMap<GroupId, GroupLog>,
    /// Records that were appended but are not known to be durable yet.
    tail: VecDeque<(Lsn, GroupId, Change)>,
    is_lost: bool,
}

#[derive(Clone, Default)]
struct GroupLog {
    /// The state after all records that were appended.
    current: LogState,
    /// The state after all records that are durable.
    durable: LogState,
    /// The states that were durable when the place was lost, or the operator changed the log. Votes
    /// and acknowledgements that relied on them still count.
    remembered: Vec<LogState>,
    /// `durable` is of the formation that the replica has left in a recovery.
    is_replaced: bool,
}

impl Logs {
    fn log(&self, place: Place, history: History) -> Option<&GroupLog> {
        self.journals.get(&place)?.groups.get(&history.group_id)
    }

    /// The state of a group's log at a place, after all records that were appended.
    pub fn current(&self, place: Place, history: History) -> Option<&LogState> {
        Some(&self.log(place, history)?.current)
    }

    pub fn durable_hard_state(&self, place: Place, history: History) -> HardState {
        let log = self.log(place, history).filter(|log| !log.is_replaced);
        log.map_or(HardState::default(), |log| log.durable.hard_state)
    }

    /// Whether an entry is durable at a place, or was durable before the place was lost.
    pub fn had_durable(&self, place: Place, history: History, at: Position) -> bool {
        self.log(place, history).is_some_and(|log| {
            log.durable.holds(at) || log.remembered.iter().any(|state| state.holds(at))
        })
    }

    /// A member that has forgotten its group names a directory that never existed.
    pub fn has_seen(&self, place: Place) -> bool {
        self.journals.contains_key(&place)
    }

    pub fn entries(&self, history: History) -> Option<&Entries> {
        self.entries.get(&history)
    }

    pub fn appended(
        &mut self,
        place: Place,
        history: History,
        lsn: Lsn,
        record: &Record,
    ) -> Verdict {
        let journal = self.journals.entry(place).or_default();
        let group_id = history.group_id;
        let log = journal.groups.entry(group_id).or_default();
        if let Record::Entries(entries) = record {
            let known = self.entries.entry(history).or_default();
            if entries.first().is_some_and(|entry| entry.index > log.current.last + 1) {
                return broken("log matching", || {
                    format!(
                        "{place:?} leaves a gap in group {group_id} behind {}",
                        log.current.last
                    )
                });
            }
            let before = entries
                .first()
                .and_then(|entry| log.current.term_at(entry.index.saturating_sub(1)));
            note_all(known, place, history, entries, before, log.durable.hard_state.term)?;
        }
        let change = Change::of(record);
        log.current.fold(&change);
        journal.tail.push_back((lsn, group_id, change));
        Ok(())
    }

    /// Called when a running node deletes the log of a group, with the records up to `lsn`.
    pub fn deleted(&mut self, place: Place, group_id: GroupId, lsn: Lsn) {
        let journal = self.journals.entry(place).or_default();
        let log = journal.groups.entry(group_id).or_default();
        log.remembered.push(std::mem::take(&mut log.current));
        journal.tail.push_back((lsn, group_id, Change::Deleted));
    }

    /// Called before a replica replaces its log by a snapshot of another history.
    pub fn replaced(&mut self, place: Place, group_id: GroupId) {
        let log = self.journals.entry(place).or_default().groups.entry(group_id).or_default();
        log.remembered.push(log.durable.clone());
        log.current.hard_state = HardState::default();
        log.is_replaced = true;
    }

    /// Whether a place would find any of a group's log after a crash.
    pub fn is_durable(&self, place: Place, group_id: GroupId) -> bool {
        let log = self.journals.get(&place).and_then(|journal| journal.groups.get(&group_id));
        log.is_some_and(|log| log.durable != LogState::default())
    }

    /// Marks everything up to a position as durable. Calls `promised` for every hard state
    /// that became durable.
    pub fn durable(
        &mut self,
        place: Place,
        lsn: Lsn,
        promised: &mut dyn FnMut(GroupId, HardState),
    ) {
        let journal = self.journals.entry(place).or_default();
        let count = journal.tail.partition_point(|(at, ..)| *at <= lsn);
        for (_, group_id, change) in journal.tail.drain(..count) {
            if let Some(log) = journal.groups.get_mut(&group_id) {
                log.durable.fold(&change);
                log.is_replaced &= !matches!(change, Change::Reset { .. });
            }
            if let Some(hard_state) = change.hard_state() {
                promised(group_id, hard_state);
            }
        }
    }

    pub fn lost(&mut self, place: Place) {
        let journal = self.journals.entry(place).or_default();
        journal.is_lost = true;
        for log in journal.groups.values_mut() {
            log.remembered.push(log.durable.clone());
        }
    }

    /// Starts a history with the entries of `parent` up to `last`.
    pub fn branch(&mut self, parent: History, history: History, last: Index) {
        let entries = self.entries.entry(parent).or_default().until(last);
        self.entries.insert(history, entries);
    }

    /// A restore may replay this entry long after all logs have dropped it.
    pub fn applied(&mut self, history: History, at: Position) {
        self.entries.entry(history).or_default().keep(at);
    }

    /// Called when the operator has edited the log of a stopped node. `held` is the
    /// group's log afterwards.
    pub fn rewritten(&mut self, place: Place, group_id: GroupId, held: Option<&Held>) {
        let log = self.journals.entry(place).or_default().groups.entry(group_id).or_default();
        log.current = held.map(|held| LogState::of(&held.group)).unwrap_or_default();
        log.remembered.push(std::mem::replace(&mut log.durable, log.current.clone()));
    }

    /// Called when a log is opened. All its contents count as durable from now on.
    pub fn opened(&mut self, place: Place, held: &[Held], histories: &Histories) -> Verdict {
        for held in held {
            self.note_held(place, histories.of(place, held.group.group_id), held)?;
        }
        for known in self.entries.values_mut() {
            known.forget_loose(place);
        }
        let found: BTreeMap<GroupId, LogState> =
            held.iter().map(|held| (held.group.group_id, LogState::of(&held.group))).collect();
        let journal = self.journals.entry(place).or_default();
        if !journal.is_lost {
            journal.require(place, &found)?;
        }
        journal.tail.clear();
        let mut before = std::mem::take(&mut journal.groups);
        for (group_id, state) in found {
            let remembered = before.remove(&group_id).unwrap_or_default().remembered;
            let current = state.clone();
            let durable = state;
            journal
                .groups
                .insert(group_id, GroupLog { current, durable, remembered, is_replaced: false });
        }
        for (group_id, GroupLog { remembered, .. }) in before {
            journal.groups.insert(group_id, GroupLog { remembered, ..GroupLog::default() });
        }
        Ok(())
    }

    /// Checks that the entries in a log agree with the log's summary, and with the same
    /// entries in other logs.
    fn note_held(&mut self, place: Place, history: History, held: &Held) -> Verdict {
        let group = &held.group;
        let state = LogState::of(&held.group);
        let indexes = held.entries.iter().map(|entry| entry.index);
        let is_complete = indexes.eq(group.compacted_index + 1..=group.last_index);
        let fits = |entry: &Entry| state.term_at(entry.index) == Some(entry.term);
        if !is_complete || !held.entries.iter().all(fits) {
            return broken("durable log", || {
                format!(
                    "the entries of group {} at {place:?} are not those of {state:?}",
                    group.group_id
                )
            });
        }
        let known = self.entries.entry(history).or_default();
        note_all(known, place, history, &held.entries, Some(group.compacted_term), Term::MAX)
    }
}

/// Records consecutive entries of a log. `before` is the term of the entry before them, if it is
/// known. `durable_term` is the term that is certainly durable in the log.
fn note_all(
    known: &mut Entries,
    place: Place,
    history: History,
    entries: &[Entry],
    mut before: Option<Term>,
    durable_term: Term,
) -> Verdict {
    let first = entries.first().map_or(0, |entry| entry.index);
    for (index, entry) in (first..).zip(entries) {
        if index != entry.index {
            return broken("log matching", || {
                format!("{place:?} appends entry {} of group {history} at {index}", entry.index)
            });
        }
        // Nothing is known about the entry before a compacted one.
        if let Some(term) = before {
            let loose_at = (entry.term > durable_term).then_some(place);
            known.note(history, entry, term, loose_at)?;
        }
        before = Some(entry.term);
    }
    Ok(())
}

impl Journal {
    /// Checks that the recovered log results from a prefix of the records, and that this prefix
    /// includes all durable ones.
    fn require(&self, place: Place, found: &BTreeMap<GroupId, LogState>) -> Verdict {
        let durable = |(group_id, log): (&GroupId, &GroupLog)| (*group_id, log.durable.clone());
        let mut expected: BTreeMap<GroupId, LogState> = self.groups.iter().map(durable).collect();
        for group_id in found.keys() {
            expected.entry(*group_id).or_default();
        }
        let nothing = LogState::default();
        let found_of = |group_id: &GroupId| found.get(group_id).unwrap_or(&nothing);
        let differs = |group_id: &GroupId, state: &LogState| state != found_of(group_id);
        let mut different = expected.iter().filter(|(id, state)| differs(id, state)).count();
        let at_first = expected.clone();
        for (_, group_id, change) in &self.tail {
            if different == 0 {
                return Ok(());
            }
            let state = expected.entry(*group_id).or_default();
            let differed = differs(group_id, state);
            if different == usize::from(differed)
                && is_cut_within(state, change, found_of(group_id))
            {
                return Ok(());
            }
            state.fold(change);
            different = different - usize::from(differed) + usize::from(differs(group_id, state));
        }
        if different == 0 {
            return Ok(());
        }
        broken("durable log", || {
            let of_group = |(group_id, state): (&GroupId, &LogState)| {
                let what = state.difference(found_of(group_id))?;
                Some(format!("group {group_id}: {what}"))
            };
            let what: Vec<String> = at_first.iter().filter_map(of_group).collect();
            let durable = what.join("; ");
            let tail = self.tail.len();
            format!(
                "{place:?} opens with what it never held; what was durable (+ {tail} records): {durable}"
            )
        })
    }
}

/// Whether a log holds only a prefix of the entries of a change.
fn is_cut_within(state: &LogState, change: &Change, found: &LogState) -> bool {
    let Change::Entries { runs, last } = change else { return false };
    let first = runs.first().map_or(0, |run| run.index);
    if found.last < first || found.last >= *last {
        return false;
    }
    let mut cut = state.clone();
    cut.fold_until(change, found.last);
    cut == *found
}
