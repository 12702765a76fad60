//! Maintenance jobs: all blocking work except barriers.

use std::sync::Arc;

use super::checkpoint::{damaged, space_for, CheckpointState, KeyValueStore};
use super::checkpointer::CheckpointPlan;
use super::reclaim::{self, Deletion};
use super::segment::{SegmentFile, SegmentFiles};
use super::Lsn;
use crate::types::error::Result;

/// A piece of maintenance that may block: preparing a segment, moving entries into sled,
/// recycling.
pub struct MaintenanceJob {
    pub(super) work: Work,
    pub(super) files: Arc<SegmentFiles>,
    pub(super) checkpoint: Arc<dyn KeyValueStore>,
    /// Large buffers. They are freed here, because freeing can be slow.
    pub(super) garbage: Vec<Vec<u8>>,
}

/// A job that has run.
pub struct FinishedMaintenance {
    pub(super) done: Done,
    pub(super) available_bytes: Result<u64>,
    /// See [`KeyValueStore::needs_reopening`].
    pub(super) has_store_failed: bool,
}

pub(super) enum Work {
    /// Create a segment file, and fill its first `zeroed_bytes`.
    Prepare { bytes: u64, zeroed_bytes: u64 },
    /// Move the oldest segment into the checkpoint, where its entries may need this many bytes.
    Checkpoint(CheckpointPlan, u64),
    /// Delete entries from the checkpoint, and free their space.
    Reclaim(Vec<Deletion>),
    /// Rebuild the checkpoint store.
    Renew,
    /// Delete files that are not needed.
    Delete(Vec<SegmentFile>),
    /// Create and delete a file, to find out whether the disk accepts that again.
    Probe { bytes: u64 },
    /// Only measure the free space.
    Measure,
}

pub(super) enum Done {
    Prepared(Result<SegmentFile>),
    Checkpointed(CheckpointPlan, Result<Checkpointed>),
    /// The deletions are done up to this position.
    Reclaimed(Result<(Lsn, Checkpointed)>),
    Renewed(Result<Checkpointed>),
    /// The disk has no room for the job, so it was not started.
    NoRoom,
    NoRoomToRenew,
    /// The files that are left, and why.
    Deleted(Vec<SegmentFile>, Result<()>),
    Probed(Result<()>),
    Measured,
}

#[derive(Clone, Copy)]
pub(super) struct Checkpointed {
    pub state: CheckpointState,
    /// The size of the checkpoint on disk in bytes.
    pub disk_bytes: u64,
    /// See [`KeyValueStore::excess_bytes`].
    pub excess_bytes: u64,
    /// See [`KeyValueStore::garbage_collection_bytes`].
    pub garbage_collection_bytes: Option<u64>,
    pub generation: u64,
}

impl MaintenanceJob {
    pub fn run(self) -> FinishedMaintenance {
        let MaintenanceJob { work, files, checkpoint, garbage } = self;
        drop(garbage);
        let done = match work {
            Work::Prepare { bytes, zeroed_bytes } => {
                Done::Prepared(files.create(bytes, zeroed_bytes))
            }
            Work::Checkpoint(plan, bytes) => match has_space(&files, &*checkpoint, bytes) {
                Ok(false) => Done::NoRoom,
                Ok(true) => {
                    let state = plan.run(Arc::clone(&checkpoint));
                    Done::Checkpointed(
                        plan,
                        state.and_then(|state| checkpointed(&*checkpoint, state)),
                    )
                }
                Err(error) => Done::Checkpointed(plan, Err(error)),
            },
            Work::Reclaim(deletions) => Done::Reclaimed(
                reclaim::run(&*checkpoint, &files, &deletions)
                    .and_then(|(lsn, state)| Ok((lsn, checkpointed(&*checkpoint, state)?))),
            ),
            Work::Renew => match renew(&*checkpoint, &files).transpose() {
                None => Done::NoRoomToRenew,
                Some(renewed) => Done::Renewed(renewed),
            },
            Work::Delete(mut surplus) => {
                let mut result = Ok(());
                surplus.retain(|file| files.delete(file).map_err(|it| result = Err(it)).is_err());
                Done::Deleted(surplus, result)
            }
            Work::Probe { bytes } => {
                Done::Probed(files.create(bytes, 0).and_then(|file| files.delete(&file)))
            }
            Work::Measure => {
                checkpoint.retry_deletions();
                Done::Measured
            }
        };
        let has_store_failed = checkpoint.needs_reopening();
        FinishedMaintenance { done, available_bytes: files.available_bytes(), has_store_failed }
    }
}

fn checkpointed(store: &dyn KeyValueStore, state: CheckpointState) -> Result<Checkpointed> {
    let (disk_bytes, excess_bytes) = (store.disk_bytes()?, store.excess_bytes()?);
    let (garbage_collection_bytes, generation) =
        (store.garbage_collection_bytes(), store.generation());
    Ok(Checkpointed { state, disk_bytes, excess_bytes, garbage_collection_bytes, generation })
}

/// Whether there is room to write `bytes` into the checkpoint. Check before sled writes, because
/// sled can hang forever on a full disk.
fn has_space(files: &SegmentFiles, store: &dyn KeyValueStore, bytes: u64) -> Result<bool> {
    Ok(space_for(bytes, store.spare_bytes()) <= files.available_bytes()?)
}

/// `None` if there is no room for the renewal.
fn renew(store: &dyn KeyValueStore, files: &SegmentFiles) -> Result<Option<Checkpointed>> {
    if !store.renew(files.available_bytes()?)? {
        return Ok(None);
    }
    let missing = || damaged(store, "its progress row is missing");
    checkpointed(store, CheckpointState::read(store)?.ok_or_else(missing)?).map(Some)
}
