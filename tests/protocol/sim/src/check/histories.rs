//! Which history of a group each replica belongs to.
//!
//! A group has one history until an operator recovers or restores it. Then a second one branches
//! off, and the first may continue among the members that are unaware of it. All rules hold within
//! each history. Nothing else may start one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use libraft::internals::ids::{GroupId, Index, RaftId, Uuid};
use libraft::internals::log::RecoveredGroup;
use libraft::internals::replica::HeldGroup;
use libraft::{GroupStatus, Role};

use super::configuration::Electorate;
use super::state::Position;
use super::{Verdict, broken};
use crate::observation::{Held, Place, Violation, log_with_only};

/// The histories of a group are numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct History {
    pub group_id: GroupId,
    number: u32,
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number {
            0 => write!(f, "{}", self.group_id),
            number => write!(f, "{} (history {number})", self.group_id),
        }
    }
}

/// See the module.
#[derive(Default)]
pub struct Histories {
    counts: BTreeMap<GroupId, u32>,
    of_formations: BTreeMap<(GroupId, Uuid), History>,
    /// Excludes replicas that are forming or waiting to be added.
    of_replicas: BTreeMap<(Place, GroupId), History>,
    /// The first record of each history that initial members have formed.
    beginnings: Vec<(History, Position, Option<Electorate>)>,
    /// The operator wants these groups to form anew: from a backup of a history, or empty.
    restores: BTreeMap<GroupId, Option<(History, Index)>>,
    /// The fenced replicas: the history of their log, and the formation that they
    /// wait for. A crash may bring that log back after they have joined.
    aside: BTreeMap<(Place, GroupId), (Option<History>, Uuid)>,
    /// Those of them that have not joined.
    waiting: BTreeSet<(Place, GroupId)>,
    /// Members whose votes and entries were deleted.
    forgotten: BTreeSet<(History, RaftId)>,
    /// Directories whose node knows that they were rolled back and lack votes and entries.
    rolled_back: BTreeSet<Place>,
}

/// What the first record of an initial member means.
pub enum Formed {
    /// It begins a history, which is empty or continues a backup.
    First(History, Option<(History, Index)>),
    /// Another initial member has written the same one.
    Again,
}

impl Histories {
    /// The history of a replica, if it has one yet.
    pub fn find(&self, place: Place, group_id: GroupId) -> Option<History> {
        self.of_replicas.get(&(place, group_id)).copied()
    }

    /// A replica without a history has no entries, so any history can be returned.
    pub fn of(&self, place: Place, group_id: GroupId) -> History {
        self.find(place, group_id).unwrap_or(History { group_id, number: 0 })
    }

    /// The last history that a group has begun.
    pub fn newest(&self, group_id: GroupId) -> History {
        History { group_id, number: self.counts.get(&group_id).map_or(0, |count| count - 1) }
    }

    /// The histories of a group, oldest first.
    pub fn all(&self, group_id: GroupId) -> impl Iterator<Item = History> {
        (0..=self.newest(group_id).number).map(move |number| History { group_id, number })
    }

    /// The histories of all groups.
    pub fn every(&self) -> impl Iterator<Item = History> {
        self.counts.keys().flat_map(|group_id| self.all(*group_id))
    }

    pub fn all_of(&self, place: Place) -> impl Iterator<Item = History> + '_ {
        self.of_replicas.range((place, 0)..=(place, GroupId::MAX)).map(|(_, history)| *history)
    }

    fn add(&mut self, group_id: GroupId) -> History {
        let count = self.counts.entry(group_id).or_default();
        *count += 1;
        History { group_id, number: *count - 1 }
    }

    /// Called when an initial member writes the first record of its log.
    pub fn form(
        &mut self,
        place: Place,
        group_id: GroupId,
        at: Position,
        voters: Option<Electorate>,
    ) -> Result<Formed, Violation> {
        let same = self.beginnings.iter().find(|(history, first, formed_by)| {
            (history.group_id, *first, formed_by) == (group_id, at, &voters)
        });
        if let Some((history, ..)) = same {
            self.of_replicas.insert((place, group_id), *history);
            return Ok(Formed::Again);
        }
        let restore = self.restores.remove(&group_id);
        if restore.is_none() && self.counts.contains_key(&group_id) {
            let what = format!("{place} forms group {group_id} a second time, with {voters:?}");
            return Err(Violation { rule: "one group", what });
        }
        let history = self.add(group_id);
        self.beginnings.push((history, at, voters));
        self.of_replicas.insert((place, group_id), history);
        Ok(Formed::First(history, restore.flatten()))
    }

    /// Called when a replica records its identity. This is where an initial member first
    /// names its formation.
    pub fn named(&mut self, place: Place, group_id: GroupId, meta: &Bytes) {
        let Some(HeldGroup { formation, successor, .. }) = identity_in(meta) else { return };
        let key = (place, group_id);
        self.waiting.remove(&key);
        if let Some(successor) = successor {
            // The source of a recovery belongs to the successor at once.
            let Some((former, awaited)) = self.aside.get_mut(&key) else { return };
            *awaited = successor;
            self.waiting.insert(key);
            self.of_replicas.remove(&key);
            self.of_replicas.extend(former.map(|former| (key, former)));
        } else if formation.is_nil() {
            self.of_replicas.remove(&key);
        } else if let Some(history) = self.of_formations.get(&(group_id, formation)) {
            self.of_replicas.insert(key, *history);
        } else if let Some(history) = self.find(place, group_id) {
            self.of_formations.insert((group_id, formation), history);
        }
    }

    /// Called when a log is opened. A replica that lost its last records may have no history again.
    pub fn all_named(&mut self, place: Place, held: &[Held]) {
        let is_held = |group_id: GroupId| held.iter().any(|held| held.group.group_id == group_id);
        self.of_replicas.retain(|(of, group_id), _| *of != place || is_held(*group_id));
        for held in held {
            self.named(place, held.group.group_id, &held.group.meta);
        }
    }

    /// Called when a plan makes a replica the source of a group. Returns its new history.
    pub fn branch(&mut self, place: Place, group_id: GroupId, meta: &Bytes) -> History {
        let history = self.add(group_id);
        let key = (place, group_id);
        self.of_replicas.insert(key, history);
        self.aside.remove(&key);
        self.waiting.remove(&key);
        let formation = identity_in(meta).map(|held| held.successor.unwrap_or(held.formation));
        self.of_formations.extend(formation.map(|formation| ((group_id, formation), history)));
        history
    }

    /// Called when a plan takes a replica, whose identity was `meta`, out of its formation.
    pub fn leave(&mut self, place: Place, history: History, meta: &Bytes) {
        let former = self.find(place, history.group_id);
        let held = identity_in(meta).filter(|held| held.raft_id != RaftId::NONE);
        self.forgotten.extend(former.zip(held.map(|held| held.raft_id)));
        self.aside.insert((place, history.group_id), (former, Uuid::NIL));
    }

    /// Called when a replica resets its log. Returns whether it was fenced.
    pub fn join_successor(&mut self, place: Place, group_id: GroupId) -> bool {
        let key = (place, group_id);
        let Some((_, successor)) = self.aside.get(&key) else { return false };
        if !self.waiting.remove(&key) {
            return false;
        }
        let Some(history) = self.of_formations.get(&(group_id, *successor)) else { return false };
        self.of_replicas.insert(key, *history);
        true
    }

    /// `backup` is the formation and the index that the new group begins with.
    pub fn may_form_anew(&mut self, group_id: GroupId, backup: Option<(Uuid, Index)>) {
        let backup = backup.and_then(|(formation, index)| {
            // The backup may be one of another group.
            let (_, history) = self.of_formations.iter().find(|((_, it), _)| *it == formation)?;
            Some((*history, index))
        });
        self.restores.insert(group_id, backup);
    }

    /// Called when the operator deletes the log of a replica whose identity was `meta`.
    pub fn forget(&mut self, place: Place, group_id: GroupId, meta: &Bytes) {
        let history = self.of_replicas.remove(&(place, group_id));
        self.waiting.remove(&(place, group_id));
        self.forgotten.extend(history.zip(identity_in(meta).map(|held| held.raft_id)));
    }

    pub fn rolled_back(&mut self, place: Place) {
        self.rolled_back.insert(place);
    }

    pub fn mark_lifted(&mut self, place: Place) {
        self.rolled_back.remove(&place);
    }

    /// A member that has forgotten its votes never participates again under the same raft id.
    pub fn require_votes_retained(
        &self,
        place: Place,
        history: History,
        status: &GroupStatus,
    ) -> Verdict {
        let takes_part = !matches!(status.role, Role::Forming | Role::Stopped);
        let has_forgotten = self.forgotten.contains(&(history, RaftId::new(status.raft_id)))
            || self.rolled_back.contains(&place);
        if !takes_part || !has_forgotten {
            return Ok(());
        }
        broken("identity", || {
            let raft_id = status.raft_id;
            format!("{place} takes part in group {history} as member {raft_id}, without its votes")
        })
    }
}

/// Whether a crash has interrupted a replica that replaced its log by that of the successor. What
/// is left counts for neither formation.
pub fn is_between_logs(group: &RecoveredGroup) -> bool {
    HeldGroup::of(group).is_ok_and(|held| held.successor.is_some() && !held.has_log())
}

pub fn identity_in(meta: &Bytes) -> Option<HeldGroup> {
    HeldGroup::of(&log_with_only(meta)).ok()
}
