//! Garbage collection: deletes obsolete manifests first, then the blocks that only they referenced.

use super::registry::SnapshotRegistry;
use super::running_calls::StorageCall;
use super::store::{SnapshotStore, block_name, manifest_name, mark_name};
use crate::types::error::Result;
use crate::types::ids::{GroupId, Uuid};

impl SnapshotStore {
    /// Deletes snapshots that are neither needed nor pinned, and unreferenced blocks. This also
    /// happens whenever a snapshot is finished, removed or unpinned. If a deletion fails, the next
    /// call retries it.
    pub fn collect(&self) -> Result<()> {
        if !self.is_open() {
            // It is not known yet which blocks are in use.
            return Ok(());
        }
        let mut result = Ok(());
        let obsolete = self.registry().take_obsolete();
        self.check_invariants()?;
        if !obsolete.is_empty() {
            let remove = |(group_id, snapshot): &(GroupId, Uuid)| {
                self.storage().remove(&manifest_name(*group_id, *snapshot))
            };
            let removed: Vec<Result<()>> = obsolete.iter().map(remove).collect();
            // A manifest must never outlive its blocks.
            let synced = self.sync();
            for ((group_id, snapshot), removed) in obsolete.into_iter().zip(removed) {
                let is_deleted = removed.is_ok() && synced.is_ok();
                self.registry().deleted(group_id, snapshot, is_deleted);
                result = result.and(removed);
            }
            result = result.and(synced);
        }
        result = result.and(self.remove_obsolete_marks());
        result.and(self.remove_unused_file_sets()).and(self.remove_unused_blocks())
    }

    fn remove_unused_file_sets(&self) -> Result<()> {
        let Some(disk) = &self.shared.file_set_disk else { return Ok(()) };
        let unused = self.registry().take_unused_file_sets();
        let mut result = Ok(());
        for (group_id, id) in unused {
            let deleted = self.check_invariants().and_then(|()| disk.delete(group_id, id));
            self.registry().file_sets.deleted(group_id, id, deleted.is_ok());
            result = result.and(deleted);
        }
        result
    }

    fn remove_obsolete_marks(&self) -> Result<()> {
        let take = SnapshotRegistry::take_obsolete_mark;
        let (left, result) = self.remove_all(take, |group_id| mark_name(*group_id));
        let mut registry = self.registry();
        for group_id in left {
            registry.retry_mark_removal(group_id);
        }
        result
    }

    fn remove_unused_blocks(&self) -> Result<()> {
        let (left, result) = self.remove_all(|registry| registry.blocks.take_unused(), block_name);
        let mut registry = self.registry();
        for hash in left {
            registry.blocks.found(hash);
        }
        result
    }

    /// Removes each object that `take` returns. Returns those that could not be removed, and
    /// the first error.
    fn remove_all<T>(
        &self,
        take: impl Fn(&mut SnapshotRegistry) -> Option<T>,
        name_of: impl Fn(&T) -> String,
    ) -> (Vec<T>, Result<()>) {
        let mut left = Vec::new();
        let mut result = Ok(());
        loop {
            let mut registry = self.registry();
            let Some(object) = take(&mut registry) else { return (left, result) };
            if let Err(error) = self.check_invariants() {
                return (left, Err(error));
            }
            let name = name_of(&object);
            let removal = self.begin_call(&mut registry, StorageCall::Remove(name.clone()));
            drop(registry);
            let removed = self.storage().remove(&name);
            drop(removal);
            if removed.is_err() {
                left.push(object);
            }
            result = result.and(removed);
        }
    }

    /// Discards the blocks of interrupted transfers to free space.
    pub fn free_partial(&self) {
        if self.registry().forget_all_partial() {
            self.collect_quietly();
        }
    }

    /// Releases a writer's or reader's pin on a snapshot. Garbage is then deleted, by the collector
    /// if there is one.
    pub(super) fn unpin(&self, group_id: GroupId, snapshot: Uuid) {
        let mut registry = self.registry();
        registry.unpin(group_id, snapshot);
        let is_clean = registry.is_clean();
        drop(registry);
        match self.shared.collector.get() {
            _ if is_clean => {}
            Some(collector) => collector(self.clone()),
            None => self.collect_quietly(),
        }
    }

    /// Whether there is nothing to delete. Never accesses the storage.
    pub(crate) fn is_clean(&self) -> bool {
        self.registry().is_clean()
    }

    /// Like `collect`, but only logs an error. The next call retries.
    pub fn collect_quietly(&self) {
        if let Err(error) = self.collect() {
            tracing::warn!(%error, "an old snapshot could not be deleted; this will be retried");
        }
    }
}
