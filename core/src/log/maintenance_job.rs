//! Maintenance jobs: all blocking work except barriers.

use std::sync::Arc;

use super::checkpoint::{CheckpointState, KeyValueStore, damaged, space_for};
use super::checkpointer::CheckpointPlan;
use super::reclaim;
use super::record::{EntryDeletion, Lsn};
use super::reserve::{self, with_reserve};
use super::segment::{SegmentFile, SegmentFiles};
use crate::types::error::{Code, Error, Result};

/// A piece of maintenance that may block: preparing a segment, moving entries into sled,
/// recycling.
pub struct MaintenanceJob {
    pub(super) work: MaintenanceWork,
    /// The size that the reserve gets before the work, unless it has that.
    pub(super) reserve_bytes: Option<u64>,
    pub(super) files: Arc<SegmentFiles>,
    pub(super) checkpoint: Arc<dyn KeyValueStore>,
    /// Large buffers. They are freed here, because freeing can be slow.
    pub(super) garbage: Vec<Vec<u8>>,
}

/// A job that has run.
pub struct FinishedMaintenance {
    pub(super) done: MaintenanceResult,
    /// The outcome of resizing the reserve.
    pub(super) resized: Result<()>,
    /// The free bytes and the size of the reserve afterwards. `None` if they could not be measured.
    pub(super) available_bytes: Option<u64>,
    pub(super) reserved_bytes: Option<u64>,
    /// See [`KeyValueStore::needs_reopening`].
    pub(super) has_store_failed: bool,
}

pub(super) enum MaintenanceWork {
    /// Create a segment file, and fill its first `zeroed_bytes`.
    Prepare { bytes: u64, zeroed_bytes: u64 },
    /// Move the oldest segment into the checkpoint, where its entries may need this many bytes.
    Checkpoint(CheckpointPlan, u64),
    /// Delete entries from the checkpoint, and free their space.
    Reclaim(Vec<EntryDeletion>),
    /// Rebuild the checkpoint store.
    Renew,
    /// Delete files that are not needed.
    Delete(Vec<SegmentFile>),
    /// Allocate the whole reserve again, if the disk grants `margin_bytes` more. Only an allocation
    /// shows that: a quota does not lower the free space.
    Resume { bytes: u64, margin_bytes: u64 },
    /// Only measure the free space.
    Measure,
}

pub(super) enum MaintenanceResult {
    Prepared(Result<SegmentFile>),
    Checkpointed(CheckpointPlan, Result<Checkpointed>),
    /// The deletions are done up to this position.
    Reclaimed(Result<(Lsn, Checkpointed)>),
    Renewed(Result<Checkpointed>),
    /// The disk has no room for the job, so it was not started.
    NoRoom(Error),
    /// The files that are left, and why.
    Deleted(Vec<SegmentFile>, Result<()>),
    Resumed(Result<()>),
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
    /// See [`KeyValueStore::start_bytes`].
    pub start_bytes: u64,
    pub generation: u64,
}

impl Checkpointed {
    pub fn of(store: &dyn KeyValueStore, state: CheckpointState) -> Result<Checkpointed> {
        Ok(Checkpointed {
            state,
            disk_bytes: store.disk_bytes()?,
            excess_bytes: store.excess_bytes()?,
            garbage_collection_bytes: store.garbage_collection_bytes(),
            start_bytes: store.start_bytes()?,
            generation: store.generation(),
        })
    }
}

impl MaintenanceJob {
    pub fn run(self) -> FinishedMaintenance {
        let MaintenanceJob { work, reserve_bytes, files, checkpoint, garbage } = self;
        drop(garbage);
        let disk = files.disk();
        let store = &*checkpoint;
        let resized = reserve_bytes.map_or(Ok(()), |bytes| reserve::resize(disk, bytes));
        let done = match work {
            MaintenanceWork::Prepare { bytes, zeroed_bytes } => {
                MaintenanceResult::Prepared(files.create(bytes, zeroed_bytes))
            }
            MaintenanceWork::Checkpoint(plan, bytes) => match check_room(store, &files, bytes) {
                Ok(()) => {
                    let state = plan.run(Arc::clone(&checkpoint));
                    MaintenanceResult::Checkpointed(
                        plan,
                        state.and_then(|state| Checkpointed::of(store, state)),
                    )
                }
                Err(error) => MaintenanceResult::NoRoom(error),
            },
            MaintenanceWork::Reclaim(deletions) => MaintenanceResult::Reclaimed(
                reclaim::run(store, &files, &deletions)
                    .and_then(|(lsn, state)| Ok((lsn, Checkpointed::of(store, state)?))),
            ),
            MaintenanceWork::Renew => {
                MaintenanceResult::Renewed(with_reserve(disk, || renew(store, &files)))
            }
            MaintenanceWork::Delete(mut surplus) => {
                let mut result = Ok(());
                surplus.retain(|file| files.delete(file).map_err(|it| result = Err(it)).is_err());
                MaintenanceResult::Deleted(surplus, result)
            }
            MaintenanceWork::Resume { bytes, margin_bytes } => {
                let granted = reserve::resize(disk, bytes + margin_bytes);
                MaintenanceResult::Resumed(granted.and_then(|()| reserve::resize(disk, bytes)))
            }
            MaintenanceWork::Measure => {
                store.retry_deletions();
                MaintenanceResult::Measured
            }
        };
        FinishedMaintenance {
            done,
            resized,
            available_bytes: files.available_bytes().ok(),
            reserved_bytes: reserve::bytes(disk).ok(),
            has_store_failed: store.needs_reopening(),
        }
    }
}

/// Fails unless there is room to write `bytes` into the checkpoint. Check before sled writes,
/// because sled can hang forever on a full disk.
fn check_room(store: &dyn KeyValueStore, files: &SegmentFiles, bytes: u64) -> Result<()> {
    if space_for(bytes, store.spare_bytes()) <= files.available_bytes()? {
        Ok(())
    } else {
        Err(no_room("move a segment into", store, files))
    }
}

fn renew(store: &dyn KeyValueStore, files: &SegmentFiles) -> Result<Checkpointed> {
    if !store.renew(files.available_bytes()?)? {
        return Err(no_room("renew", store, files));
    }
    let missing = || damaged(store, "its progress row is missing");
    Checkpointed::of(store, CheckpointState::read(store)?.ok_or_else(missing)?)
}

fn no_room(action: &str, store: &dyn KeyValueStore, files: &SegmentFiles) -> Error {
    let folder = files.display();
    let store = store.display();
    Error::rejected(Code::NoSpace, format!("{folder} has no room to {action} {store}: free space"))
}
