//! The store's record of which snapshots exist, which are in use and which may be deleted.
//! It does no I/O.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::block::BlockHash;
use super::block_table::BlockTable;
use super::files::{FileSetTable, FileSetUse};
use super::invariants::Invariants;
use super::manifest::{Manifest, SnapshotPoint};
use super::running_calls::RunningCalls;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};

/// The snapshots of all groups, and their blocks.
pub(super) struct SnapshotRegistry {
    invariants: Invariants,
    groups: BTreeMap<GroupId, BTreeMap<Uuid, SnapshotSlot>>,
    partial: BTreeMap<GroupId, PartialSnapshot>,
    /// Groups for which the storage has a mark: a snapshot is being received, or was
    /// partly received.
    marks: BTreeSet<GroupId>,
    obsolete_marks: BTreeSet<GroupId>,
    pub(super) blocks: BlockTable,
    pub(super) file_sets: FileSetTable,
    pub(super) running_calls: RunningCalls,
}

/// The condition of a snapshot that is in the storage at startup.
pub(super) enum StoredCondition {
    /// `is_consistent` is whether it is consistent with the log.
    Intact { manifest: Manifest, is_consistent: bool },
    /// Some of its blocks are missing. `blocks` are the others.
    Incomplete { blocks: Arc<[BlockHash]>, error: Error },
    /// Its manifest cannot be read, so it is not known which blocks it has.
    Unreadable(Error),
}

struct SnapshotSlot {
    state: SnapshotState,
    /// The blocks that it references. A writer has its own list.
    blocks: Arc<[BlockHash]>,
    /// How many readers, writers and pins use it.
    pins: usize,
    /// Whether the storage may have its manifest.
    has_manifest: bool,
}

enum SnapshotState {
    /// A writer is writing it.
    Writing,
    /// Complete, but the log does not record that it replaced this replica's state: it came from a
    /// peer and has not been installed. No state machine starts from it.
    Unconfirmed(Arc<Manifest>),
    /// Complete, and consistent with the log.
    Ready(Arc<Manifest>),
    /// In the storage, but unreadable.
    Damaged(Error),
    /// Stands for a snapshot whose manifest is missing, and keeps its blocks in case it returns.
    Unlisted,
    /// No longer needed; it is deleted as soon as nothing pins it.
    Obsolete,
    /// Being deleted.
    Deleting,
}

/// The blocks left by interrupted transfers to a group. A later transfer may be interrupted sooner,
/// so both the latest and the furthest attempt are kept.
struct PartialSnapshot {
    /// The index of the newest snapshot among them.
    index: Index,
    furthest: Arc<[BlockHash]>,
    latest: Arc<[BlockHash]>,
}

impl SnapshotSlot {
    fn is_ready(&self) -> bool {
        matches!(self.state, SnapshotState::Ready(_))
    }

    /// The group may be removed while it is written.
    fn has_writer(&self) -> bool {
        let is_incomplete = matches!(self.state, SnapshotState::Writing | SnapshotState::Obsolete);
        is_incomplete && self.pins > 0 && self.blocks.is_empty()
    }

    fn is_damaged_and_unused(&self) -> bool {
        matches!(self.state, SnapshotState::Damaged(_)) && self.pins == 0
    }
}

impl SnapshotState {
    fn manifest(&self) -> Option<&Arc<Manifest>> {
        match self {
            SnapshotState::Unconfirmed(manifest) | SnapshotState::Ready(manifest) => Some(manifest),
            _ => None,
        }
    }
}

impl SnapshotRegistry {
    pub(super) fn new(invariants: &Invariants) -> SnapshotRegistry {
        SnapshotRegistry {
            invariants: invariants.clone(),
            groups: BTreeMap::new(),
            partial: BTreeMap::new(),
            marks: BTreeSet::new(),
            obsolete_marks: BTreeSet::new(),
            blocks: BlockTable::new(invariants),
            file_sets: FileSetTable::default(),
            running_calls: RunningCalls::default(),
        }
    }

    /// The stream length of each complete snapshot in bytes.
    pub(super) fn sizes(&self) -> impl Iterator<Item = u64> + '_ {
        let slots = self.groups.values().flat_map(|group| group.values());
        slots.filter_map(|slot| slot.state.manifest()).map(|manifest| manifest.stream_bytes)
    }

    /// The snapshots of all groups that are complete, and consistent with the log.
    pub(super) fn ready(&self) -> Vec<Arc<Manifest>> {
        let manifest = |slot: &SnapshotSlot| match &slot.state {
            SnapshotState::Ready(manifest) => Some(manifest.clone()),
            _ => None,
        };
        self.groups.values().flat_map(BTreeMap::values).filter_map(manifest).collect()
    }

    /// The ready snapshots with a block that could not be stored, synced or read.
    pub(super) fn with_failed_blocks(&self) -> Vec<(GroupId, Uuid)> {
        let slots = self.groups.values().flat_map(BTreeMap::values);
        let failed =
            |slot: &&SnapshotSlot| slot.blocks.iter().any(|hash| self.blocks.has_failed(hash));
        let point = |slot: &SnapshotSlot| match &slot.state {
            SnapshotState::Ready(manifest) => {
                Some((manifest.point.group_id, manifest.point.snapshot))
            }
            _ => None,
        };
        slots.filter(failed).filter_map(point).collect()
    }

    /// Registers a new snapshot. Its writer pins it until it is done.
    pub(super) fn begin(&mut self, group_id: GroupId, snapshot: Uuid) -> Result<()> {
        match self.groups.entry(group_id).or_default().entry(snapshot) {
            // A peer is resending a snapshot that was found damaged here. Its manifest will be
            // replaced, and its intact blocks need not be sent.
            Entry::Occupied(mut slot) if slot.get().is_damaged_and_unused() => {
                slot.get_mut().state = SnapshotState::Writing;
                slot.get_mut().pins = 1;
                let blocks = std::mem::replace(&mut slot.get_mut().blocks, Arc::from([]));
                self.keep_partial(group_id, 0, blocks);
                Ok(())
            }
            Entry::Occupied(_) => Err(Error::rejected(
                Code::Busy,
                format!(
                    "snapshot {snapshot} of group {group_id} already exists, or is being received"
                ),
            )),
            Entry::Vacant(slot) => {
                let state = SnapshotState::Writing;
                let blocks = Arc::from([]);
                slot.insert(SnapshotSlot { state, blocks, pins: 1, has_manifest: false });
                Ok(())
            }
        }
    }

    /// Chooses the file set of a snapshot that has begun.
    pub(super) fn begin_files(&mut self, group_id: GroupId, snapshot: Uuid) -> Option<FileSetUse> {
        let slots = self.groups.get(&group_id).into_iter().flatten();
        let damaged = slots.filter(|(_, slot)| slot.is_damaged_and_unused());
        let damaged = damaged.map(|(snapshot, _)| *snapshot).collect();
        self.file_sets.release(group_id, snapshot);
        self.file_sets.begin(group_id, snapshot, &damaged)
    }

    pub(super) fn take_unused_file_sets(&mut self) -> Vec<(GroupId, Uuid)> {
        self.file_sets.take_unused(&self.marks)
    }

    /// Records that the manifest of a snapshot is about to be stored.
    pub(super) fn begin_manifest(&mut self, group_id: GroupId, snapshot: Uuid) {
        self.assert_slot(
            group_id,
            snapshot,
            SnapshotSlot::has_writer,
            "only its writer stores a manifest",
        );
        if let Some(slot) = self.slot(group_id, snapshot) {
            slot.has_manifest = true;
        }
    }

    /// Records that a snapshot is complete in the storage, and takes over the writer's references
    /// to its blocks. Returns `false` if it was removed in the meantime.
    pub(super) fn complete(&mut self, manifest: Arc<Manifest>, confirmed: bool) -> bool {
        let group_id = manifest.point.group_id;
        let snapshot = manifest.point.snapshot;
        let is_stored = |slot: &SnapshotSlot| slot.has_writer() && slot.has_manifest;
        self.assert_slot(group_id, snapshot, is_stored, "a complete snapshot has its manifest");
        let has_blocks = manifest.stored_blocks().all(|block| self.blocks.is_used(&block.hash));
        self.invariants.assert(has_blocks, "a complete snapshot uses all its blocks");
        let Some(slot) = self.slot(group_id, snapshot) else { return false };
        if !matches!(slot.state, SnapshotState::Writing) {
            return false;
        }
        slot.blocks = manifest.block_hashes();
        let index = manifest.point.index;
        if confirmed {
            slot.state = SnapshotState::Ready(manifest);
            self.supersede(group_id, snapshot, index);
        } else {
            slot.state = SnapshotState::Unconfirmed(manifest);
        }
        true
    }

    /// Adds a snapshot found in the storage at startup.
    pub(super) fn found(&mut self, group_id: GroupId, snapshot: Uuid, found: StoredCondition) {
        match &found {
            StoredCondition::Intact { manifest: Manifest { files: None, .. }, .. } => {}
            StoredCondition::Intact {
                manifest: Manifest { files: Some(set), .. },
                is_consistent,
            } => {
                self.file_sets.add_user(group_id, Some(set.id), snapshot);
                if *is_consistent {
                    self.file_sets.installed(group_id, snapshot);
                }
            }
            _ => self.file_sets.add_user(group_id, None, snapshot),
        }
        let (state, blocks) = match found {
            StoredCondition::Intact { manifest, is_consistent } => {
                let blocks = manifest.block_hashes();
                let state =
                    if is_consistent { SnapshotState::Ready } else { SnapshotState::Unconfirmed };
                (state(Arc::new(manifest)), blocks)
            }
            StoredCondition::Incomplete { blocks, error } => {
                (SnapshotState::Damaged(error), blocks)
            }
            StoredCondition::Unreadable(error) => (SnapshotState::Damaged(error), Arc::from([])),
        };
        for hash in blocks.iter() {
            self.blocks.add_use(*hash);
        }
        let slot = SnapshotSlot { state, blocks, pins: 0, has_manifest: true };
        self.groups.entry(group_id).or_default().insert(snapshot, slot);
    }

    /// Called at startup, after all snapshots were found. `marks` are the groups that were
    /// receiving a snapshot: unreferenced blocks may belong to one of those transfers. Any block
    /// may belong to one of the `unreadable` snapshots, which may be readable at the next start.
    /// `needing` are the groups that can start only from a snapshot: if one has none, any block may
    /// belong to its missing manifest, because groups share blocks. All other blocks are garbage.
    pub(super) fn keep_unidentified_blocks(
        &mut self,
        unreadable: &[(GroupId, Uuid)],
        needing: &[GroupId],
        marks: Vec<(GroupId, Index)>,
    ) {
        let blocks = self.blocks.unused();
        let all = self.blocks.all();
        for (group_id, snapshot) in unreadable {
            for hash in all.iter() {
                self.blocks.add_use(*hash);
            }
            if let Some(slot) = self.slot(*group_id, *snapshot) {
                slot.blocks = all.clone();
            }
        }
        for group_id in needing {
            if self.newest_index(*group_id).is_none() {
                for hash in all.iter() {
                    self.blocks.add_use(*hash);
                }
                self.file_sets.add_user(*group_id, None, Uuid::NIL);
                let state = SnapshotState::Unlisted;
                let blocks = all.clone();
                let slot = SnapshotSlot { state, blocks, pins: 0, has_manifest: true };
                self.groups.entry(*group_id).or_default().insert(Uuid::NIL, slot);
            }
        }
        for (group_id, index) in marks {
            self.marks.insert(group_id);
            // A storage of the program may list a name twice.
            self.obsolete_marks.remove(&group_id);
            if self.newest_index(group_id).is_some_and(|newest| newest >= index) {
                self.forget_partial(group_id);
                continue;
            }
            let furthest = blocks.clone();
            let latest = Arc::from([]);
            self.partial.insert(group_id, PartialSnapshot { index, furthest, latest });
            for hash in blocks.iter() {
                self.blocks.add_use(*hash);
            }
        }
    }

    /// Called once the log has durably recorded that this snapshot replaced the replica's state.
    pub(super) fn confirm(&mut self, group_id: GroupId, snapshot: Uuid) {
        let Some(slot) = self.slot(group_id, snapshot) else { return };
        let SnapshotState::Unconfirmed(manifest) = &slot.state else { return };
        let index = manifest.point.index;
        slot.state = SnapshotState::Ready(manifest.clone());
        self.file_sets.installed(group_id, snapshot);
        // The state from before a recovery may have a higher index.
        for (other, slot) in self.groups.get_mut(&group_id).into_iter().flatten() {
            if *other != snapshot && matches!(slot.state, SnapshotState::Ready(_)) {
                slot.state = SnapshotState::Obsolete;
            }
        }
        self.supersede(group_id, snapshot, index);
        self.assert_slot(
            group_id,
            snapshot,
            SnapshotSlot::is_ready,
            "an installed snapshot is kept",
        );
    }

    /// The newest snapshot that is consistent with the log. If there is only a damaged one,
    /// returns its error.
    pub(super) fn newest(&self, group_id: GroupId) -> Result<Option<Arc<Manifest>>> {
        let mut newest: Option<&Arc<Manifest>> = None;
        let mut damage = None;
        for slot in self.groups.get(&group_id).into_iter().flat_map(BTreeMap::values) {
            match &slot.state {
                SnapshotState::Damaged(error) => damage = Some(error),
                SnapshotState::Ready(manifest)
                    if newest.is_none_or(|newest| newest.point.index < manifest.point.index) =>
                {
                    newest = Some(manifest);
                }
                _ => {}
            }
        }
        match (newest, damage) {
            (None, Some(error)) => Err(error.clone()),
            (newest, _) => Ok(newest.cloned()),
        }
    }

    fn newest_index(&self, group_id: GroupId) -> Option<Index> {
        Some(self.newest(group_id).ok()??.point.index)
    }

    /// Every complete snapshot of a group, oldest first.
    pub(super) fn list(&self, group_id: GroupId) -> Vec<Arc<Manifest>> {
        let slots = self.groups.get(&group_id).into_iter().flat_map(BTreeMap::values);
        let mut manifests: Vec<_> =
            slots.filter_map(|slot| slot.state.manifest().cloned()).collect();
        manifests.sort_by_key(|manifest| (manifest.point.index, manifest.point.snapshot));
        manifests
    }

    pub(super) fn pin(&mut self, group_id: GroupId, snapshot: Uuid) -> Option<Arc<Manifest>> {
        let slot = self.slot(group_id, snapshot)?;
        let manifest = slot.state.manifest()?.clone();
        slot.pins += 1;
        Some(manifest)
    }

    pub(super) fn unpin(&mut self, group_id: GroupId, snapshot: Uuid) {
        self.assert_slot(group_id, snapshot, |slot| slot.pins > 0, "each pin is released once");
        if let Some(slot) = self.slot(group_id, snapshot) {
            slot.pins = slot.pins.saturating_sub(1);
        }
    }

    /// Records that a block of a snapshot is missing or damaged, so no state machine can be
    /// restored from it.
    pub(super) fn mark_damaged(&mut self, group_id: GroupId, snapshot: Uuid, error: Error) {
        if let Some(slot) = self.slot(group_id, snapshot)
            && slot.state.manifest().is_some()
        {
            slot.state = SnapshotState::Damaged(error);
        }
    }

    pub(super) fn mark_obsolete(&mut self, group_id: GroupId, snapshot: Uuid) {
        if let Some(slot) = self.slot(group_id, snapshot) {
            slot.state = SnapshotState::Obsolete;
        }
    }

    /// Discards a received snapshot that the replica did not use. It may be sent again, for example
    /// if the leader changed during the transfer, so its blocks are kept as for an interrupted
    /// transfer, unless this node has a snapshot that is at least as new.
    pub(super) fn mark_unconfirmed_obsolete(&mut self, group_id: GroupId, snapshot: Uuid) {
        let Some(slot) = self.slot(group_id, snapshot) else { return };
        let SnapshotState::Unconfirmed(manifest) = &slot.state else { return };
        let index = manifest.point.index;
        let blocks = slot.blocks.clone();
        slot.state = SnapshotState::Obsolete;
        if self.newest_index(group_id).is_none_or(|newest| newest < index) {
            for hash in blocks.iter() {
                self.blocks.add_use(*hash);
            }
            self.keep_partial(group_id, index, blocks);
        }
    }

    /// Abandons an incomplete snapshot whose writer has used `blocks`.
    pub(super) fn give_up(&mut self, group_id: GroupId, snapshot: Uuid, blocks: &Arc<[BlockHash]>) {
        self.assert_slot(
            group_id,
            snapshot,
            SnapshotSlot::has_writer,
            "only its writer gives a snapshot up",
        );
        let Some(slot) = self.slot(group_id, snapshot) else { return };
        slot.state = SnapshotState::Obsolete;
        if slot.has_manifest {
            // The blocks must outlive the manifest.
            slot.blocks = blocks.clone();
            for hash in blocks.iter() {
                self.blocks.add_use(*hash);
            }
        } else {
            self.file_sets.release(group_id, snapshot);
        }
    }

    pub(super) fn mark_group_obsolete(&mut self, group_id: GroupId) {
        let slots = self.groups.get_mut(&group_id).into_iter().flat_map(BTreeMap::values_mut);
        for slot in slots.filter(|slot| !matches!(slot.state, SnapshotState::Deleting)) {
            slot.state = SnapshotState::Obsolete;
        }
        self.forget_partial(group_id);
    }

    /// Whether the storage may have a snapshot of a group, or a part of one.
    pub(super) fn has_group(&self, group_id: GroupId) -> bool {
        self.groups.contains_key(&group_id)
            || self.partial.contains_key(&group_id)
            || self.file_sets.has_group(group_id)
    }

    /// Marks as obsolete what a newly ready snapshot supersedes: older snapshots, damaged ones, and
    /// partial transfers of older ones.
    fn supersede(&mut self, group_id: GroupId, snapshot: Uuid, index: Index) {
        let is_durable = |slot: &SnapshotSlot| slot.is_ready() && slot.has_manifest;
        let invariant = "only a durable snapshot that fits the log replaces others";
        self.assert_slot(group_id, snapshot, is_durable, invariant);
        if self.partial.get(&group_id).is_none_or(|partial| partial.index <= index) {
            self.forget_partial(group_id);
        }
        for slot in self.groups.get_mut(&group_id).into_iter().flat_map(BTreeMap::values_mut) {
            if matches!(slot.state, SnapshotState::Damaged(_) | SnapshotState::Unlisted) {
                slot.state = SnapshotState::Obsolete;
            }
        }
        self.mark_older_obsolete(group_id, Some(snapshot));
        let is_replaced = self.newest_index(group_id).is_some_and(|newest| newest >= index);
        self.invariants.assert(is_replaced, "a snapshot is deleted only for a newer one");
    }

    /// Marks as obsolete the snapshots that an on-disk state machine no longer needs, because it
    /// has the state up to `index` itself.
    pub(super) fn mark_outdated(&mut self, group_id: GroupId, index: Index) {
        if self.partial.get(&group_id).is_none_or(|partial| partial.index <= index) {
            self.forget_partial(group_id);
        }
        for slot in self.groups.get_mut(&group_id).into_iter().flat_map(BTreeMap::values_mut) {
            let is_outdated = match &slot.state {
                SnapshotState::Damaged(_) | SnapshotState::Unlisted => true,
                SnapshotState::Ready(manifest) => manifest.point.index <= index,
                // A snapshot at the same index may be about to restore a state machine that
                // lost its state.
                SnapshotState::Unconfirmed(manifest) => manifest.point.index < index,
                _ => false,
            };
            if is_outdated {
                slot.state = SnapshotState::Obsolete;
            }
        }
    }

    /// Marks the snapshots older than the newest ready one as obsolete. Does nothing if
    /// none is ready.
    ///
    /// `latest` is a snapshot that has just become ready. It wins ties at the same index, because
    /// the replica continues from it.
    pub(super) fn mark_older_obsolete(&mut self, group_id: GroupId, latest: Option<Uuid>) {
        let Some(slots) = self.groups.get_mut(&group_id) else { return };
        let ready = slots.values().filter_map(|slot| match &slot.state {
            SnapshotState::Ready(manifest) => {
                let SnapshotPoint { index, snapshot, .. } = manifest.point;
                Some((index, Some(snapshot) == latest, snapshot))
            }
            _ => None,
        });
        let Some((index, _, newest)) = ready.max() else { return };
        for (snapshot, slot) in slots.iter_mut() {
            let superfluous = match &slot.state {
                SnapshotState::Ready(_) => *snapshot != newest,
                // A received snapshot at the same index may be about to restore a state machine
                // that lost its state.
                SnapshotState::Unconfirmed(manifest) if latest.is_some() => {
                    manifest.point.index < index
                }
                SnapshotState::Unconfirmed(manifest) => manifest.point.index <= index,
                _ => false,
            };
            if superfluous {
                slot.state = SnapshotState::Obsolete;
            }
        }
        let ready_count = slots.values().filter(|slot| slot.is_ready()).count();
        self.invariants.assert(ready_count == 1, "a group keeps one snapshot to start from");
    }

    /// Whether there is currently nothing to remove from the storage.
    pub(super) fn is_clean(&self) -> bool {
        let mut slots = self.groups.values().flat_map(BTreeMap::values);
        let is_removable =
            |slot: &SnapshotSlot| matches!(slot.state, SnapshotState::Obsolete) && slot.pins == 0;
        !slots.any(is_removable)
            && self.obsolete_marks.is_empty()
            && !self.blocks.has_unused()
            && self.file_sets.unused(&self.marks).is_empty()
    }

    /// Returns the snapshots whose manifests are to be removed now. Report the result of each
    /// with `deleted`.
    pub(super) fn take_obsolete(&mut self) -> Vec<(GroupId, Uuid)> {
        let mut obsolete = Vec::new();
        for (group_id, slots) in &mut self.groups {
            slots.retain(|snapshot, slot| {
                if !matches!(slot.state, SnapshotState::Obsolete) || slot.pins > 0 {
                    return true;
                }
                slot.state = SnapshotState::Deleting;
                if slot.has_manifest {
                    obsolete.push((*group_id, *snapshot));
                }
                // A writer that never reached the manifest has released its blocks itself.
                let has_no_leak = slot.has_manifest || slot.blocks.is_empty();
                self.invariants.assert(has_no_leak, "only a manifest keeps blocks");
                slot.has_manifest
            });
        }
        self.groups.retain(|_, slots| !slots.is_empty());
        obsolete
    }

    /// Records that a snapshot was deleted from the storage. If deleting failed, it becomes
    /// obsolete again, so the next `take_obsolete` returns it.
    pub(super) fn deleted(&mut self, group_id: GroupId, snapshot: Uuid, succeeded: bool) {
        let is_unpinned =
            |slot: &SnapshotSlot| matches!(slot.state, SnapshotState::Deleting) && slot.pins == 0;
        self.assert_slot(
            group_id,
            snapshot,
            is_unpinned,
            "nothing uses a snapshot that is deleted",
        );
        if !succeeded {
            return self.mark_obsolete(group_id, snapshot);
        }
        self.file_sets.release(group_id, snapshot);
        let Some(slots) = self.groups.get_mut(&group_id) else { return };
        if let Some(slot) = slots.remove(&snapshot) {
            self.blocks.release(&slot.blocks);
        }
        if slots.is_empty() {
            self.groups.remove(&group_id);
        }
    }

    /// Records that the storage has a mark for an incoming snapshot.
    pub(super) fn marked(&mut self, group_id: GroupId, index: Index) {
        self.marks.insert(group_id);
        self.obsolete_marks.remove(&group_id);
        // An older snapshot that this node takes meanwhile must not remove the mark.
        self.partial_of(group_id, index);
    }

    pub(super) fn is_marked(&self, group_id: GroupId) -> bool {
        self.marks.contains(&group_id)
    }

    /// Keeps the blocks of a partly received snapshot, so that they need not be sent again. Takes
    /// over the writer's references to them.
    pub(super) fn keep_partial(
        &mut self,
        group_id: GroupId,
        index: Index,
        blocks: Arc<[BlockHash]>,
    ) {
        if !self.marks.contains(&group_id) {
            // The replica advanced past that snapshot during the transfer.
            return self.blocks.release(&blocks);
        }
        let partial = self.partial_of(group_id, index);
        if blocks.is_empty() {
            return;
        }
        let latest = std::mem::replace(&mut partial.latest, Arc::from([]));
        let is_furthest = blocks.len() >= partial.furthest.len();
        let place = if is_furthest { &mut partial.furthest } else { &mut partial.latest };
        let replaced = std::mem::replace(place, blocks);
        self.blocks.release(&latest);
        self.blocks.release(&replaced);
    }

    /// The blocks that interrupted transfers to a group have stored, the latest transfer first.
    pub(super) fn partial_blocks(&self, group_id: GroupId) -> Vec<BlockHash> {
        let partial = self.partial.get(&group_id).into_iter();
        let offered = partial.flat_map(|it| it.latest.iter().chain(it.furthest.iter()));
        offered.filter(|hash| self.blocks.may_be_intact(hash)).copied().collect()
    }

    fn partial_of(&mut self, group_id: GroupId, index: Index) -> &mut PartialSnapshot {
        let partial = self.partial.entry(group_id).or_insert_with(|| PartialSnapshot {
            index,
            furthest: Arc::from([]),
            latest: Arc::from([]),
        });
        partial.index = partial.index.max(index);
        partial
    }

    /// Discards what is kept from interrupted transfers. Returns whether there was anything.
    pub(super) fn forget_all_partial(&mut self) -> bool {
        let has_blocks = |partial: &PartialSnapshot| !partial.furthest.is_empty();
        let had_blocks = self.partial.values().any(has_blocks);
        let groups: Vec<GroupId> = self.partial.keys().copied().collect();
        for group_id in &groups {
            self.forget_partial(*group_id);
        }
        had_blocks || !self.file_sets.unused(&self.marks).is_empty()
    }

    pub(super) fn forget_partial(&mut self, group_id: GroupId) {
        if let Some(PartialSnapshot { furthest, latest, .. }) = self.partial.remove(&group_id) {
            self.invariants.assert(self.marks.contains(&group_id), "a partial snapshot has a mark");
            self.blocks.release(&furthest);
            self.blocks.release(&latest);
        }
        if self.marks.remove(&group_id) {
            self.obsolete_marks.insert(group_id);
        }
    }

    /// Takes a group whose mark is to be removed from the storage.
    pub(super) fn take_obsolete_mark(&mut self) -> Option<GroupId> {
        let group_id = self.obsolete_marks.pop_first()?;
        self.invariants.assert(!self.marks.contains(&group_id), "a mark in use is not removed");
        Some(group_id)
    }

    /// Schedules a retry for a mark that could not be removed, unless another snapshot is now
    /// being received.
    pub(super) fn retry_mark_removal(&mut self, group_id: GroupId) {
        if !self.marks.contains(&group_id) {
            self.obsolete_marks.insert(group_id);
        }
    }

    /// Asserts that a snapshot is in the registry, and that `holds` is true of it.
    #[track_caller]
    fn assert_slot(
        &self,
        group_id: GroupId,
        snapshot: Uuid,
        holds: impl FnOnce(&SnapshotSlot) -> bool,
        invariant: &str,
    ) {
        let slot = self.groups.get(&group_id).and_then(|slots| slots.get(&snapshot));
        self.invariants.assert(slot.is_some_and(holds), invariant);
    }

    fn slot(&mut self, group_id: GroupId, snapshot: Uuid) -> Option<&mut SnapshotSlot> {
        self.groups.get_mut(&group_id)?.get_mut(&snapshot)
    }
}
