//! Frees the checkpoint's space as soon as a compaction, a reset or a removal is durable.
//!
//! The checkpointer would delete the same entries, but only when it reaches that record, which may
//! be never on a node that writes no more. Deleting them earlier is safe: recovery replays the
//! record before it looks for entries in the checkpoint.

use std::collections::{BTreeMap, VecDeque};

use super::Log;
use super::checkpoint::{
    CheckpointState, KeyValueStore, WriteBatch, compact_chunks, damaged, group_key, space_for,
};
use super::maintenance_job::{Checkpointed, MaintenanceWork};
use super::record::{EntryDeletion, LogId, Lsn, RecoveredGroup};
use super::segment::SegmentFiles;
use crate::types::error::Result;
use crate::types::ids::Index;

/// The space that can be reclaimed.
pub(super) struct Reclaim {
    /// The records that the checkpoint does not reflect yet, in ascending order of position.
    deletions: VecDeque<EntryDeletion>,
    /// See [`KeyValueStore::garbage_collection_bytes`].
    garbage_collection_bytes: Option<u64>,
    turn: ReclaimTurn,
}

/// Reclaiming and the other jobs take turns, so that neither starves on a busy node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReclaimTurn {
    Others,
    Reclaim,
    /// Reclaiming failed. It waits until the store has been written to, or for [`Log::retry`].
    Suspended,
}

impl Reclaim {
    pub fn new(deletions: Vec<EntryDeletion>, checkpointed: &Checkpointed) -> Reclaim {
        let garbage_collection_bytes = checkpointed.garbage_collection_bytes;
        Reclaim { deletions: deletions.into(), garbage_collection_bytes, turn: ReclaimTurn::Others }
    }

    pub fn add(&mut self, deletion: EntryDeletion) {
        let ascends = self.deletions.back().is_none_or(|last| last.lsn < deletion.lsn);
        assert!(ascends, "deletions ascend by position");
        self.deletions.push_back(deletion);
    }

    /// Call this after every job that wrote to the store, which is durable up to `lsn`.
    pub fn on_written(&mut self, lsn: Lsn, checkpointed: &Checkpointed) {
        self.forget_up_to(lsn);
        self.garbage_collection_bytes = checkpointed.garbage_collection_bytes;
        self.resume();
    }

    pub fn resume(&mut self) {
        if self.turn == ReclaimTurn::Suspended {
            self.turn = ReclaimTurn::Others;
        }
    }

    pub fn forget_up_to(&mut self, lsn: Lsn) {
        let count = self.deletions.partition_point(|deletion| deletion.lsn <= lsn);
        self.deletions.drain(..count);
    }

    pub fn suspend(&mut self) {
        self.turn = ReclaimTurn::Suspended;
    }
}

impl Log {
    /// Chooses between reclaiming and the job that `other` returns.
    pub(super) fn reclaim_or(
        &mut self,
        other: impl FnOnce(&mut Log) -> Option<MaintenanceWork>,
    ) -> Option<MaintenanceWork> {
        if self.maintenance.has_store_failed() || !self.is_reclaim_due() {
            return other(self);
        }
        // The others go first, because a checkpoint that is already planned may add entries that
        // are to be deleted.
        if self.maintenance.reclaim.turn == ReclaimTurn::Others
            && let Some(work) = other(self)
        {
            self.maintenance.reclaim.turn = ReclaimTurn::Reclaim;
            return Some(work);
        }
        self.maintenance.reclaim.turn = ReclaimTurn::Others;
        Some(MaintenanceWork::Reclaim(self.due_deletions().collect()))
    }

    fn is_reclaim_due(&self) -> bool {
        let reclaim = &self.maintenance.reclaim;
        let available = self.space.available_bytes;
        let can_collect = reclaim.garbage_collection_bytes.is_some_and(|bytes| bytes <= available);
        reclaim.turn != ReclaimTurn::Suspended
            && (can_collect || self.due_deletions().next().is_some())
    }

    /// The durable deletions, unless the checkpoint is still empty or cannot be written to.
    fn due_deletions(&self) -> impl Iterator<Item = EntryDeletion> + '_ {
        let maintenance = &self.maintenance;
        let is_possible = maintenance.state.checkpointed_lsn > 0
            && self.space.available_bytes >= space_for(0, self.checkpoint.spare_bytes());
        let deletions = maintenance.reclaim.deletions.iter().copied();
        deletions.take_while(move |deletion| is_possible && deletion.lsn <= self.durable_lsn)
    }
}

/// Deletes the entries, and collects garbage. Returns the position up to which `deletions` are
/// done, which is 0 if the disk has no room for that.
pub(super) fn run(
    store: &dyn KeyValueStore,
    files: &SegmentFiles,
    deletions: &[EntryDeletion],
) -> Result<(Lsn, CheckpointState)> {
    let state = CheckpointState::read(store)?
        .ok_or_else(|| damaged(store, "its progress row is missing"))?;
    let mut done = 0;
    if let Some(last) = deletions.last()
        && files.available_bytes()? >= space_for(0, store.spare_bytes())
    {
        delete(store, state.checkpointed_lsn, deletions)?;
        done = last.lsn;
    }
    store.collect_garbage(files.available_bytes()?)?;
    Ok((done, state))
}

fn delete(store: &dyn KeyValueStore, checkpointed_lsn: Lsn, all: &[EntryDeletion]) -> Result<()> {
    let mut indexes: BTreeMap<LogId, Index> = BTreeMap::new();
    // A checkpoint that failed halfway may have passed a record, and stored entries that follow it.
    for deletion in all.iter().filter(|deletion| deletion.lsn > checkpointed_lsn) {
        let index = indexes.entry(deletion.log_id).or_default();
        *index = deletion.index.max(*index);
    }
    let mut changes = WriteBatch::default();
    for (log_id, index) in indexes {
        let Some(row) = store.get(&group_key(log_id))? else { continue };
        let group = RecoveredGroup::decode(log_id, &row)
            .ok_or_else(|| damaged(store, &format!("the row of log {log_id}")))?;
        compact_chunks(store, &mut changes, log_id, index, group.last_index)?;
    }
    if changes.deleted_ranges.is_empty() {
        return Ok(());
    }
    store.discard(changes.deleted_ranges)?;
    store.sync()
}
