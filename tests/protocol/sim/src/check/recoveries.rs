//! A recovery loses no more than it must, and the formation that it ends stays ended.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::{GroupId, Index, RaftId};
use libraft::internals::log::Record;

use super::histories::{History, identity_in};
use super::state::LogState;
use super::{Checks, Verdict, broken};
use crate::observation::{Held, Observation, Place};

/// See the module.
#[derive(Default)]
pub struct Lineages {
    /// For each recovered history, the one that initial members had formed.
    roots: BTreeMap<History, History>,
    /// By root: the newest history that has committed an entry.
    newest: BTreeMap<History, History>,
    /// A directory that was named as lost has run with these histories since.
    revived: BTreeSet<History>,
}

impl Lineages {
    fn root(&self, history: History) -> History {
        self.roots.get(&history).copied().unwrap_or(history)
    }

    pub fn branch(&mut self, parent: History, history: History) {
        self.roots.insert(history, self.root(parent));
    }

    /// No history commits an entry once a later one has, as long as the lost nodes stay down.
    pub fn commits(&mut self, place: Place, history: History) -> Verdict {
        let root = self.root(history);
        let newest = self.newest.entry(root).or_insert(history);
        *newest = history.max(*newest);
        if *newest == history || self.revived.contains(&history) {
            return Ok(());
        }
        broken("one group", || format!("{place} commits in group {history}, and so has {newest}"))
    }
}

impl Checks {
    pub(super) fn of_recovery(&mut self, observation: &Observation<'_>) -> Verdict {
        match observation {
            Observation::Planned { group_id, survivors, source } => {
                self.require_best_source(*group_id, survivors, *source)
            }
            Observation::Recovered { place, held, is_rebuilt } => {
                self.recovered(*place, held, *is_rebuilt)
            }
            Observation::Fenced { place, held } => {
                let history = self.histories.of(*place, held.group.group_id);
                self.require_same_entries(*place, history, held)?;
                self.leave(*place, history);
                self.histories.named(*place, history.group_id, &held.group.meta);
                self.logs.rewritten(*place, history.group_id, Some(held));
                Ok(())
            }
            Observation::Returns { place } => {
                self.commits.lineages.revived.extend(self.histories.all_of(*place));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// A group that has its quorum keeps its formation. Any other continues from the longest log of
    /// its history. It is lost only if there is none.
    fn require_best_source(
        &self,
        group_id: GroupId,
        survivors: &[Place],
        source: Option<Place>,
    ) -> Verdict {
        let held = survivors.iter().filter_map(|place| {
            let history = self.histories.find(*place, group_id)?;
            let log = self.logs.current(*place, history)?;
            let identity = identity_in(&log.meta).filter(|it| !it.is_stopped)?;
            Some((*place, history, log, identity))
        });
        let held: Vec<_> = held.collect();
        if let Some(witness) = source.filter(|source| self.witnesses.contains(source)) {
            return broken("recovery", || format!("group {group_id} continues from {witness}"));
        }
        let history = source.map(|source| self.histories.of(source, group_id));
        let end = |log: &LogState| (log.term_at(log.last), log.last);
        let own = held.iter().find(|it| Some(it.0) == source).map(|it| end(it.2));
        let longer = held.iter().find(|(place, of, log, identity)| {
            let is_usable =
                log.last > 0 && log.unrestored.is_none() && identity.successor.is_none();
            is_usable
                && !self.witnesses.contains(place)
                && history.is_none_or(|it| it == *of)
                && Some(end(log)) > own
        });
        if let Some((longer, ..)) = longer {
            return broken("recovery", || {
                format!("group {group_id} continues from {source:?}, and {longer} has more")
            });
        }
        let Some(history) = history else { return Ok(()) };
        let members = held.iter().filter(|it| it.1 == history && it.3.successor.is_none());
        let members: Vec<(RaftId, Place)> = members.map(|it| (it.3.raft_id, it.0)).collect();
        let committed = self.commits.last(history);
        let may_change =
            held.iter().any(|it| it.1 == history && self.has_change(it.2, history, committed));
        let mut electorates = self.commits.electorates_of(history, u64::MAX).peekable();
        let is_known = electorates.peek().is_some() && !may_change;
        if !is_known || !electorates.all(|it| it.has_quorum_among(&members)) {
            return Ok(());
        }
        broken("recovery", || {
            format!("group {history} is recovered, and has a quorum in {members:?}")
        })
    }

    /// Whether a log has a configuration entry that is not known to be committed.
    fn has_change(&self, log: &LogState, history: History, committed: Index) -> bool {
        let Some(entries) = self.logs.entries(history) else { return false };
        (log.compacted.index + 1..=log.last).filter_map(|index| log.position(index)).any(|at| {
            let is_committed =
                at.index <= committed && self.commits.position(history, at.index) == Some(at);
            !is_committed && entries.is_configuration(at)
        })
    }

    /// Starts a history that has exactly the entries in the log of this place.
    fn recovered(&mut self, place: Place, held: &Held, is_rebuilt: bool) -> Verdict {
        let group_id = held.group.group_id;
        let parent = self.histories.of(place, group_id);
        if !is_rebuilt {
            self.require_same_entries(place, parent, held)?;
        }
        self.leave(place, parent);
        let history = self.histories.branch(place, group_id, &held.group.meta);
        let kept = self.commits.recovered(place, (parent, history), held)?;
        self.logs.branch(parent, history, if is_rebuilt { 0 } else { held.group.last_index });
        self.logs.rewritten(place, group_id, Some(held));
        self.branch(parent, history, kept);
        self.machines.begins_with_state(place, history);
        if self.foreign_states.get(&(place, group_id)) == Some(&parent) {
            self.foreign_states.remove(&(place, group_id));
        }
        Ok(())
    }

    fn require_same_entries(&self, place: Place, history: History, held: &Held) -> Verdict {
        let before = self.logs.current(place, history);
        let after = LogState::of(&held.group);
        if before.is_some_and(|before| before.has_entries_of(&after)) {
            return Ok(());
        }
        broken("recovery", || format!("{place} had {before:?} of group {history}, not {after:?}"))
    }

    /// The replica never takes part in this history again under its raft id.
    fn leave(&mut self, place: Place, history: History) {
        if let Some(log) = self.logs.current(place, history) {
            self.histories.leave(place, history, &log.meta);
        }
    }

    /// A fenced replica gives up its log only for a snapshot of the successor. Its
    /// state machine keeps the old state until it has restored that.
    pub(super) fn on_reset(&mut self, place: Place, group_id: GroupId, record: &Record) {
        let former = self.histories.of(place, group_id);
        if matches!(record, Record::Reset { .. }) && self.histories.join_successor(place, group_id)
        {
            self.foreign_states.entry((place, group_id)).or_insert(former);
            self.logs.replaced(place, group_id);
            self.machines.ended(place, group_id);
            self.ended(place, group_id);
        }
    }
}
