//! Tracks which file sets exist, and which snapshots use them. It does no I/O.
//!
//! A set is kept while a snapshot uses it. Unless it was installed, it is also kept while its group
//! has a mark, so that the next transfer continues in it.

use std::collections::{BTreeMap, BTreeSet};

use crate::types::ids::{GroupId, Uuid};

#[derive(Default)]
pub(in crate::snapshot) struct FileSetTable(BTreeMap<(GroupId, Uuid), FileSetEntry>);

#[derive(Default)]
struct FileSetEntry {
    /// The snapshots that are being written into it, or whose manifests may name it.
    users: BTreeSet<Uuid>,
    /// The state machine may have linked its files, or its deletion has begun.
    is_spent: bool,
    is_deleting: bool,
}

/// The set into which a snapshot is received.
pub(in crate::snapshot) struct FileSetUse {
    pub id: Uuid,
    /// An earlier transfer may have left files in it.
    pub is_resumed: bool,
}

impl FileSetTable {
    /// Adds a set that was found at startup.
    pub fn found(&mut self, group_id: GroupId, id: Uuid) {
        self.0.entry((group_id, id)).or_default();
    }

    /// Records that a manifest names the set `id`. `None` stands for all sets of the group.
    pub fn add_user(&mut self, group_id: GroupId, id: Option<Uuid>, snapshot: Uuid) {
        for (own_id, entry) in self.of_group(group_id) {
            if id.is_none_or(|id| id == own_id) {
                entry.users.insert(snapshot);
            }
        }
    }

    /// Chooses a set for a new snapshot: that of an interrupted transfer or of `damaged` snapshots,
    /// or else a new one. `None` if an earlier attempt with this id still has that.
    pub fn begin(
        &mut self,
        group_id: GroupId,
        snapshot: Uuid,
        damaged: &BTreeSet<Uuid>,
    ) -> Option<FileSetUse> {
        for (id, entry) in self.of_group(group_id) {
            let is_garbage = entry.is_spent && entry.users.is_empty();
            if !is_garbage && entry.users.is_subset(damaged) {
                entry.users.insert(snapshot);
                entry.is_spent = false;
                return Some(FileSetUse { id, is_resumed: true });
            }
        }
        if self.0.contains_key(&(group_id, snapshot)) {
            return None;
        }
        self.0.entry((group_id, snapshot)).or_default().users.insert(snapshot);
        Some(FileSetUse { id: snapshot, is_resumed: false })
    }

    pub fn installed(&mut self, group_id: GroupId, snapshot: Uuid) {
        for (_, entry) in self.of_group(group_id) {
            entry.is_spent |= entry.users.contains(&snapshot);
        }
    }

    pub fn release(&mut self, group_id: GroupId, snapshot: Uuid) {
        for (_, entry) in self.of_group(group_id) {
            entry.users.remove(&snapshot);
        }
    }

    pub fn has_group(&self, group_id: GroupId) -> bool {
        self.0.keys().any(|(of_set, _)| *of_set == group_id)
    }

    /// The sets to delete. `marks` are the groups that are receiving a snapshot.
    pub fn unused(&self, marks: &BTreeSet<GroupId>) -> Vec<(GroupId, Uuid)> {
        let mut unused = Vec::new();
        for (&(group_id, id), entry) in &self.0 {
            let is_partial = !entry.is_spent && marks.contains(&group_id);
            if entry.users.is_empty() && !is_partial && !entry.is_deleting {
                unused.push((group_id, id));
            }
        }
        unused
    }

    /// Like `unused`, for a caller that deletes them, and reports each with `deleted`.
    pub fn take_unused(&mut self, marks: &BTreeSet<GroupId>) -> Vec<(GroupId, Uuid)> {
        let unused = self.unused(marks);
        for key in &unused {
            let entry = FileSetEntry { users: BTreeSet::new(), is_spent: true, is_deleting: true };
            self.0.insert(*key, entry);
        }
        unused
    }

    pub fn deleted(&mut self, group_id: GroupId, id: Uuid, succeeded: bool) {
        if succeeded {
            self.0.remove(&(group_id, id));
        } else if let Some(entry) = self.0.get_mut(&(group_id, id)) {
            entry.is_deleting = false;
        }
    }

    fn of_group(&mut self, group_id: GroupId) -> impl Iterator<Item = (Uuid, &mut FileSetEntry)> {
        let sets = self.0.range_mut((group_id, Uuid::NIL)..=(group_id, Uuid([u8::MAX; 16])));
        sets.map(|((_, id), entry)| (*id, entry))
    }
}
