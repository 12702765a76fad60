//! Tracks committed entries and voters. An entry that any node proves committed
//! must stay committed.

use std::collections::BTreeMap;
use std::rc::Rc;

use libraft::GroupStatus;
use libraft::internals::ids::{Index, RaftId, Term};
use libraft::internals::log::{HardState, Record};

use super::configuration::{Configurations, Electorate};
use super::entries::{Entries, EntryKind, electorate_in};
use super::histories::History;
use super::keys::{KeyUse, ReferenceKeys};
use super::logs::Logs;
use super::recoveries::Lineages;
use super::state::{LogState, Position};
use super::{Verdict, broken};
use crate::observation::{Held, Place, Violation};

/// A new group's log begins as if it had been compacted at this position.
pub const FORMATION: Position = Position { index: 1, term: 1 };

/// See the module.
#[derive(Default)]
pub struct Commits {
    groups: BTreeMap<History, Committed>,
    /// The highest commit index that a running group has reported.
    running: BTreeMap<(Place, History), Index>,
    pub lineages: Lineages,
}

struct Committed {
    /// By index.
    terms: Vec<Term>,
    /// By term: the commit index that a node in this term reported last.
    by_term: BTreeMap<Term, Index>,
    configurations: Configurations,
    keys: ReferenceKeys,
}

impl Default for Committed {
    fn default() -> Committed {
        let terms = vec![0, FORMATION.term];
        let by_term = BTreeMap::new();
        Committed {
            terms,
            by_term,
            configurations: Configurations::default(),
            keys: ReferenceKeys::default(),
        }
    }
}

impl Committed {
    fn last(&self) -> Index {
        self.terms.len() as Index - 1
    }

    fn position(&self, index: Index) -> Option<Position> {
        self.terms.get(index as usize).map(|term| Position { index, term: *term })
    }
}

impl Commits {
    /// The last index that is known to be committed.
    pub fn last(&self, history: History) -> Index {
        self.groups.get(&history).map_or(0, Committed::last)
    }

    /// The entry that is committed at an index.
    pub fn position(&self, history: History, index: Index) -> Option<Position> {
        self.groups.get(&history)?.position(index)
    }

    /// Whether its idempotency key keeps a committed entry from the state machines.
    pub fn is_withheld(&self, history: History, index: Index) -> bool {
        self.groups.get(&history).is_some_and(|group| group.keys.withheld.contains(&index))
    }

    /// Whether an entry of a later term is committed.
    pub fn has_passed(&self, history: History, term: Term) -> bool {
        self.position(history, self.last(history)).is_some_and(|newest| newest.term > term)
    }

    /// The electorates that may have elected a leader of `term`, with all entries that were
    /// committed before it. A paused candidate may count its votes when the group is long past it.
    pub fn electorates_of(
        &self,
        history: History,
        term: Term,
    ) -> impl Iterator<Item = &Electorate> {
        self.groups.get(&history).into_iter().flat_map(move |group| {
            let last = group.terms.partition_point(|of| *of <= term).max(1) as Index - 1;
            group.configurations.of_leader(last, last)
        })
    }

    /// Called when a group at this place restarts or stops.
    pub fn ended(&mut self, place: Place, history: History) {
        self.running.remove(&(place, history));
    }

    pub fn all_ended(&mut self, place: Place) {
        self.running.retain(|(of, _), _| *of != place);
    }

    /// Handles an appended record, which may prove a commit. `before` is the previous hard state.
    pub fn appended(
        &mut self,
        place: Place,
        history: History,
        record: &Record,
        before: HardState,
        logs: &Logs,
    ) -> Verdict {
        match record {
            Record::HardState(next) => {
                if next.commit < before.commit {
                    return broken("commit index", || {
                        format!(
                            "{place:?} takes back in group {history}: from {before:?} to {next:?}"
                        )
                    });
                }
                self.prove(place, history, next.commit, logs)
            }
            Record::Entries(entries) => {
                let first = entries.first().map_or(Index::MAX, |entry| entry.index);
                let known =
                    self.running.get(&(place, history)).copied().unwrap_or(0).max(before.commit);
                if first <= known {
                    return broken("committed log", || {
                        format!(
                            "{place:?} replaces entry {first} of group {history}; {known} is committed"
                        )
                    });
                }
                Ok(())
            }
            Record::Compact { index, term } => {
                self.prove(place, history, *index, logs)?;
                self.require(place, history, Position { index: *index, term: *term })
            }
            Record::Membership { index, membership } => {
                self.prove(place, history, *index, logs)?;
                self.require_electorate(place, history, *index, membership)
            }
            Record::Reset { index, term, membership, hard_state, .. } => {
                let at = Position { index: *index, term: *term };
                self.require(place, history, at)?;
                self.require_electorate(place, history, *index, membership)?;
                if hard_state.commit < before.commit {
                    return broken("commit index", || {
                        format!(
                            "{place:?} takes back in group {history}: from {before:?} to {hard_state:?}"
                        )
                    });
                }
                self.prove(place, history, hard_state.commit, logs)
            }
            // The entry that it names is committed, because the state machine resumes from there.
            Record::Restoring { index, .. } => self.prove(place, history, *index, logs),
            Record::Meta(_) | Record::Restored { .. } => Ok(()),
        }
    }

    /// Starts a history with the whole log of this place, which is its only voter. Returns the last
    /// index that it shares with `parent`.
    pub fn recovered(
        &mut self,
        place: Place,
        (parent, history): (History, History),
        Held { group: held, entries }: &Held,
    ) -> Result<Index, Violation> {
        let electorate = electorate_in(&held.membership);
        let log = LogState::of(held);
        let Some(alone) = electorate.filter(|it| it.is_quorum(|voter| voter == place)) else {
            let what = format!("{place:?} is not the only voter of group {history}");
            return Err(Violation { rule: "recovery", what });
        };
        self.lineages.branch(parent, history);
        let is_held = |index: &Index| self.position(parent, *index).is_some_and(|at| log.holds(at));
        let kept = (0..=log.last).rev().find(is_held).unwrap_or(0);
        self.branch(parent, history, kept);
        let group = self.groups.entry(history).or_default();
        group.terms.extend((kept + 1..=log.last).filter_map(|index| log.term_at(index)));
        for entry in entries.iter().filter(|entry| entry.index > kept) {
            for key_use in KeyUse::all_of(entry) {
                group.keys.follow(entry.index, key_use);
            }
        }
        group.by_term.insert(log.hard_state.term, log.last);
        group.configurations.push(held.membership_index, Rc::new(alone));
        Ok(kept)
    }

    /// Starts a history with the entries of `parent` up to `kept`, but without its voters.
    pub fn branch(&mut self, parent: History, history: History, kept: Index) {
        let Committed { terms, keys, .. } = self.groups.entry(parent).or_default();
        let keys = keys.until(kept);
        let terms = terms.iter().copied().take(kept as usize + 1).collect();
        self.groups.insert(history, Committed { terms, keys, ..Committed::default() });
    }

    /// The first voters of a history that initial members have formed.
    pub fn form(&mut self, history: History, index: Index, voters: Option<Electorate>) {
        let group = self.groups.entry(history).or_default();
        if let Some(voters) = voters {
            group.configurations.push(index, Rc::new(voters));
        }
    }

    /// The newest committed configuration.
    pub fn electorate(&self, history: History) -> Option<&Electorate> {
        self.groups.get(&history)?.configurations.at(Index::MAX)
    }

    /// Only the quorums of consecutive configurations overlap, so a replica must not run with a
    /// configuration two steps older than the one in its log.
    pub fn require_recent_configuration(
        &self,
        place: Place,
        history: History,
        status: &GroupStatus,
        logs: &Logs,
    ) -> Verdict {
        let Some(log) = logs.current(place, history) else { return Ok(()) };
        let is_configuration = |index: &Index| {
            let at = log.term_at(*index).map(|term| Position { index: *index, term });
            let kind = at.and_then(|at| kind(logs.entries(history), at));
            matches!(kind, Some(EntryKind::Configuration(_)))
        };
        let commit = status.commit_index;
        let ahead: Vec<Index> = (commit + 1..=log.last).filter(is_configuration).collect();
        if ahead.len() < 2 {
            return Ok(());
        }
        broken("configuration", || {
            format!(
                "{place:?} runs in group {history} with the voters of {commit}, and holds changes at {ahead:?}"
            )
        })
    }

    fn require(&self, place: Place, history: History, at: Position) -> Verdict {
        let committed = self.position(history, at.index);
        if committed == Some(at) {
            return Ok(());
        }
        broken("committed log", || {
            format!("{place:?} has {at:?} committed in group {history}, where {committed:?} is")
        })
    }

    fn require_electorate(
        &self,
        place: Place,
        history: History,
        index: Index,
        membership: &[u8],
    ) -> Verdict {
        let claimed = electorate_in(membership);
        let group = self.groups.get(&history);
        let known = group.and_then(|group| group.configurations.at(index));
        if claimed.as_ref() == known {
            return Ok(());
        }
        broken("configuration", || {
            format!(
                "{place:?} records for index {index} of group {history} {claimed:?}, where {known:?} is in force"
            )
        })
    }

    /// The status that a running group reports.
    pub fn status(
        &mut self,
        place: Place,
        history: History,
        status: &GroupStatus,
        voters: &[Vec<RaftId>; 2],
        logs: &Logs,
    ) -> Verdict {
        // A group without a log (not yet, or no longer) reports nothing.
        if status.first_index == 0 {
            return Ok(());
        }
        let known = self.running.get(&(place, history)).copied().unwrap_or(0);
        let commit = status.commit_index;
        let applied = status.applied_index;
        if commit < known {
            return broken("commit index", || {
                format!("{place:?} takes back in group {history}: from {known} to {commit}")
            });
        }
        if applied > commit {
            return broken("commit index", || {
                format!(
                    "{place:?} has applied {applied} of group {history}, and {commit} is committed"
                )
            });
        }
        self.prove(place, history, commit, logs)?;
        if voters.iter().all(Vec::is_empty) {
            return Ok(());
        }
        let Some(group) = self.groups.get(&history) else { return Ok(()) };
        let least = applied.max(status.first_index - 1);
        let mut in_force = group.configurations.between(least, commit);
        if in_force.any(|electorate| electorate.has_voters(voters)) {
            return Ok(());
        }
        broken("configuration", || {
            let known: Vec<&Electorate> = group.configurations.between(least, commit).collect();
            format!(
                "{place:?} has the voters {voters:?} in group {history} between {least} and {commit}: {known:?}"
            )
        })
    }

    /// A place reports that everything in its log up to an index is committed.
    pub fn prove(&mut self, place: Place, history: History, index: Index, logs: &Logs) -> Verdict {
        let known = self.running.entry((place, history)).or_default();
        if index <= *known {
            return Ok(());
        }
        *known = index;
        let nothing = LogState::default();
        let log = logs.current(place, history).unwrap_or(&nothing);
        if index > log.last {
            return broken("commit index", || {
                format!(
                    "{place:?} has {index} committed in group {history}, and its log ends at {}",
                    log.last
                )
            });
        }
        let group = self.groups.entry(history).or_default();
        let common = index.min(group.last());
        if let (Some(term), Some(at)) = (log.term_at(common), group.position(common)) {
            // By the Log Matching property, all earlier entries are equal as well.
            if common > 0 && term != at.term {
                return broken("committed log", || {
                    format!(
                        "{place:?} has term {term} committed in group {history}, where {at:?} is"
                    )
                });
            }
        }
        if index <= group.last() {
            return Ok(());
        }
        self.lineages.commits(place, history)?;
        let before = group.last();
        for index in before + 1..=index {
            let Some(term) = log.term_at(index) else {
                return broken("committed log", || {
                    format!(
                        "{place:?} has {index} of group {history} committed, and nobody has ever shown what it is"
                    )
                });
            };
            let at = Position { index, term };
            group.terms.push(term);
            let known = logs.entries(history).and_then(|entries| entries.get(at));
            for &key_use in known.iter().flat_map(|known| &known.key_uses) {
                group.keys.require_decided(index, key_use)?;
                group.keys.follow(index, key_use);
            }
            if let Some(EntryKind::Configuration(electorate)) = kind(logs.entries(history), at) {
                group.configurations.push(index, electorate.clone());
            }
        }
        group.by_term.insert(log.hard_state.term, index);
        let at = Position { index, term: group.terms[index as usize] };
        let has = |voter: Place| logs.had_durable(voter, history, at);
        if group.configurations.of_leader(before, index).any(|electorate| electorate.is_quorum(has))
        {
            return Ok(());
        }
        broken("commit quorum", || {
            let electorates: Vec<&Electorate> =
                group.configurations.of_leader(before, index).collect();
            format!(
                "{place:?} has {at:?} of group {history} committed, which no quorum has durable: {electorates:?}"
            )
        })
    }

    /// Leader Completeness: a leader has every entry committed in earlier terms.
    pub fn require_complete(
        &self,
        place: Place,
        history: History,
        term: Term,
        logs: &Logs,
    ) -> Verdict {
        let Some(group) = self.groups.get(&history) else { return Ok(()) };
        let below = group.by_term.range(..term).map(|(_, index)| *index).max();
        let Some(at) = below.and_then(|index| group.position(index)) else { return Ok(()) };
        if logs.current(place, history).is_some_and(|log| log.holds(at)) {
            return Ok(());
        }
        broken("leader completeness", || {
            format!(
                "{place:?} leads group {history} in term {term} without {at:?}, which is committed"
            )
        })
    }
}

fn kind(entries: Option<&Entries>, at: Position) -> Option<&EntryKind> {
    Some(&entries?.get(at)?.kind)
}
