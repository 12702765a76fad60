//! State Machine Safety: all state machines apply the same entries, in order and without gaps, and
//! reach the same states.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::{GroupId, Index, Term};
use libraft::machine::AppliedEntry;

use super::commits::Commits;
use super::entries::EntryKind;
use super::histories::History;
use super::logs::Logs;
use super::state::Position;
use super::{Verdict, broken};
use crate::effect::Effect;
use crate::observation::{Place, Violation};
use crate::registers::Registers;

/// See the module.
#[derive(Default)]
pub struct Machines {
    groups: BTreeMap<History, Reference>,
    running: BTreeMap<(Place, History), RunningMachine>,
    /// The highest index that any state machine of a place has reached.
    reached: BTreeMap<(Place, History), Index>,
    /// The content hashes of the states saved at each index.
    saves: BTreeMap<(History, Index), BTreeSet<String>>,
    /// The index to which a history was restored from a backup.
    points: BTreeMap<History, Index>,
}

/// The reference state machine, which keeps up with the most advanced replica.
#[derive(Default)]
struct Reference {
    registers: Registers,
    /// By index; `None` for entries that are not passed to state machines.
    steps: Vec<Option<Step>>,
    /// The entries that it has applied.
    entries: Vec<AppliedEntry>,
}

/// The effect of an entry on a state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Step {
    term: Term,
    version: u64,
    result: u64,
    hash: u64,
}

/// A running state machine.
#[derive(Default)]
struct RunningMachine {
    applied: Index,
    /// Whether it has applied an entry, or was restored, since it was opened.
    is_used: bool,
}

impl Reference {
    fn step(&self, index: Index) -> Option<Step> {
        *self.steps.get(index as usize)?
    }

    /// The hash of the state after an entry; `None` if no state machine can be at that index.
    fn hash(&self, applied: Index) -> Option<u64> {
        match applied {
            0 => Some(0),
            _ => self.step(applied).map(|step| step.hash),
        }
    }

    fn apply(&mut self, entry: &AppliedEntry) {
        let result = self.registers.apply(entry.index, entry.term, &entry.data);
        let step = Step {
            term: entry.term,
            version: entry.machine_version,
            result,
            hash: self.registers.hash,
        };
        self.steps.resize(entry.index as usize, None);
        self.steps.push(Some(step));
        self.entries.push(entry.clone());
    }
}

impl Machines {
    /// The highest index that any state machine of a place has reached.
    pub fn reached(&self, place: Place, history: History) -> Index {
        self.reached.get(&(place, history)).copied().unwrap_or(0)
    }

    /// The token of the effect at an index, if an effect was applied there.
    pub fn token(&self, history: History, index: Index) -> Option<u64> {
        let entries = &self.groups.get(&history)?.entries;
        let position = entries.binary_search_by_key(&index, |entry| entry.index).ok()?;
        Effect::decode(&entries[position].data).map(|effect| effect.token)
    }

    pub fn all_ended(&mut self, place: Place) {
        self.running.retain(|(of, _), _| *of != place);
    }

    /// The state machine of a group is gone, or its state is about to be replaced.
    pub fn ended(&mut self, place: Place, group_id: GroupId) {
        self.running.retain(|(of, history), _| (*of, history.group_id) != (place, group_id));
    }

    /// Starts a history with the state that `parent` had at `kept`.
    pub fn branch(&mut self, parent: History, history: History, kept: Index) {
        let mut reference = Reference::default();
        let entries = self.groups.entry(parent).or_default().entries.iter();
        for entry in entries.filter(|entry| entry.index <= kept) {
            reference.apply(entry);
        }
        self.groups.insert(history, reference);
        let saves = self.saves.range((parent, 0)..=(parent, kept));
        let saves: Vec<_> = saves.map(|((_, at), saved)| ((history, *at), saved.clone())).collect();
        self.saves.extend(saves);
    }

    /// Records that a history begins with a backup at this index.
    pub fn begins_at(&mut self, history: History, point: Index) {
        self.points.insert(history, point);
    }

    /// The index at which a history begins, if it begins with a backup.
    pub fn point_of(&self, history: History) -> Option<Index> {
        self.points.get(&history).copied()
    }

    /// A replica that says that it has reached the point of its restore has replayed all entries up
    /// to there. The other rules have compared its state after each of them.
    pub fn require_replayed(
        &self,
        place: Place,
        history: History,
        applied_index: Index,
        known: (&Logs, &Commits),
    ) -> Verdict {
        let Some(&point) = self.points.get(&history).filter(|point| **point <= applied_index)
        else {
            return Ok(());
        };
        let applied = self.running.get(&(place, history)).map_or(0, |machine| machine.applied);
        lacking(history, applied, point, known).map_or(Ok(()), |at| {
            broken("restore", || {
                format!("{place:?} has restored group {history} to {point}, and lacks {at:?}")
            })
        })
    }

    /// Records that this place already has the initial state of a history.
    pub fn begins_with_state(&mut self, place: Place, history: History) {
        self.reached.entry((place, history)).or_default();
    }

    /// Whether a state machine of this place ever had a state of this history.
    pub fn had_state(&self, place: Place, history: History) -> bool {
        self.reached.contains_key(&(place, history))
    }

    pub fn opened(&mut self, place: Place, history: History, applied: Index) -> Verdict {
        let hash = self.groups.entry(history).or_default().hash(applied);
        if hash.is_none() {
            return broken("applied prefix", || {
                format!(
                    "the machine of group {history} at {place:?} opens with {applied}, which it was never shown"
                )
            });
        }
        self.running.insert((place, history), RunningMachine { applied, is_used: false });
        Ok(())
    }

    /// Called when a state machine has applied an entry that is known to be committed. Returns
    /// whether it was the first to apply it.
    pub fn applied(
        &mut self,
        place: Place,
        history: History,
        entry: &AppliedEntry,
        (result, hash): (u64, u64),
        (logs, commits): (&Logs, &Commits),
    ) -> Result<bool, Violation> {
        let machine = self.running.entry((place, history)).or_default();
        require_next(place, history, machine.applied, entry, (logs, commits))?;
        machine.applied = entry.index;
        machine.is_used = true;
        let reached = self.reached.entry((place, history)).or_default();
        *reached = entry.index.max(*reached);
        let reference = self.groups.entry(history).or_default();
        let is_first = entry.index > reference.registers.applied;
        if is_first {
            require_next(place, history, reference.registers.applied, entry, (logs, commits))?;
            let before = reference.step(reference.registers.applied);
            if before.is_some_and(|before| before.version > entry.machine_version) {
                broken("version", || format!("{place:?} is given {entry:?} after {before:?}"))?;
            }
            reference.apply(entry);
        }
        let step = Step { term: entry.term, version: entry.machine_version, result, hash };
        let expected = reference.step(entry.index);
        if expected != Some(step) {
            let index = entry.index;
            broken("state", || {
                format!(
                    "{place:?} applies {index} of group {history} and comes to {step:?}, not to {expected:?}"
                )
            })?;
        }
        Ok(is_first)
    }

    /// Called when a state machine is saved.
    pub fn saved(
        &mut self,
        place: Place,
        history: History,
        (applied, hash): (Index, u64),
        content: &str,
    ) -> Verdict {
        self.saves.entry((history, applied)).or_default().insert(content.to_string());
        let actual = self.running.get(&(place, history)).map_or(0, |machine| machine.applied);
        let expected = self.groups.entry(history).or_default().hash(applied);
        if actual == applied && expected == Some(hash) {
            return Ok(());
        }
        broken("snapshot", || {
            format!(
                "{place:?} saves group {history} at {applied} with {hash}; it is at {actual}, and {expected:?} is right"
            )
        })
    }

    /// The restored data must equal, byte for byte, what some state machine of the group
    /// saved at that index.
    pub fn was_saved(
        &self,
        place: Place,
        history: History,
        applied: Index,
        content: &str,
    ) -> Verdict {
        let saves = self.saves.get(&(history, applied));
        if saves.is_some_and(|saves| saves.contains(content)) {
            return Ok(());
        }
        broken("saved bytes", || {
            format!(
                "{place:?} restores group {history} at {applied} from bytes that no machine has saved there"
            )
        })
    }

    /// Called when a state machine is restored from a saved state.
    pub fn restored(
        &mut self,
        place: Place,
        history: History,
        (applied, hash): (Index, u64),
        (logs, commits): (&Logs, &Commits),
    ) -> Verdict {
        let expected = self.groups.entry(history).or_default().hash(applied);
        if expected != Some(hash) {
            return broken("snapshot", || {
                format!(
                    "{place:?} restores group {history} at {applied} with {hash}, where {expected:?} is right"
                )
            });
        }
        let machine = self.running.entry((place, history)).or_default();
        // A replay that has failed begins again with the full backup.
        let point = self.points.get(&history).copied();
        let unrestored = logs.current(place, history).and_then(|log| log.unrestored);
        let is_replayed = point.is_some() && unrestored.map(|(_, index)| index) == point;
        let may_go_back = is_replayed && Some(machine.applied) <= point;
        if machine.is_used && applied < machine.applied && !may_go_back {
            return broken("snapshot", || {
                format!(
                    "{place:?} goes back to {applied} of group {history}, and was at {}",
                    machine.applied
                )
            });
        }
        let is_first =
            !std::mem::replace(machine, RunningMachine { applied, is_used: true }).is_used;
        let reached = self.reached.entry((place, history)).or_default();
        *reached = applied.max(*reached);
        if is_first {
            // The state machine is opening. Meanwhile a snapshot of another member may have
            // arrived, which is restored next.
            return Ok(());
        }
        // `require_replayed` checks the entries that follow a full backup.
        let (Some((_, index)), false) = (unrestored, is_replayed) else { return Ok(()) };
        match lacking(history, applied, index, (logs, commits)) {
            None => Ok(()),
            Some(at) => broken("snapshot", || {
                format!(
                    "{place:?} restores group {history} at {applied} for {index}: it lacks {at:?}"
                )
            }),
        }
    }
}

/// Finds an entry between two indexes that state machines must apply.
fn lacking(
    history: History,
    after: Index,
    until: Index,
    (logs, commits): (&Logs, &Commits),
) -> Option<Position> {
    let entries = logs.entries(history)?;
    let positions = (after + 1..=until).filter_map(|index| commits.position(history, index));
    let mut shown =
        positions.filter(|at| entries.is_shown(*at) && !commits.is_withheld(history, at.index));
    shown.next()
}

/// Checks that an entry is the next one that a state machine must apply, and that it
/// matches the log.
fn require_next(
    place: Place,
    history: History,
    after: Index,
    entry: &AppliedEntry,
    (logs, commits): (&Logs, &Commits),
) -> Verdict {
    let index = entry.index;
    if index <= after {
        return broken("applied prefix", || {
            format!("{place:?} applies {index} of group {history} again: it is at {after}")
        });
    }
    if let Some(at) = lacking(history, after, index - 1, (logs, commits)) {
        return broken("applied prefix", || {
            format!(
                "{place:?} applies {index} of group {history} after {after}: it was not shown {at:?}"
            )
        });
    }
    if commits.is_withheld(history, index) {
        return broken("idempotency key", || {
            format!("{place:?} applies {index} of group {history}, although its key is not new")
        });
    }
    let committed = commits.position(history, index);
    let known = committed.and_then(|at| logs.entries(history)?.get(at));
    let is_that = |kind: &EntryKind| {
        matches!(kind, EntryKind::Payload { data, time_ms, is_effect }
            if (data, *time_ms, *is_effect) == (&entry.data, entry.time_ms, entry.is_effect))
    };
    if committed.is_some_and(|at| at.term == entry.term)
        && known.is_some_and(|known| is_that(&known.kind))
    {
        return Ok(());
    }
    broken("state", || {
        format!(
            "{place:?} is shown {entry:?} of group {history}, where {committed:?} is committed: {known:?}"
        )
    })
}
