//! Maintenance jobs: all blocking work except barriers.

use std::sync::Arc;

use super::checkpoint::{Checkpoint, CheckpointFolder, CheckpointState};
use super::checkpointer::{copy, CheckpointPlan};
use super::segment::{SegmentFile, SegmentFiles};
use crate::types::error::Result;

/// A piece of maintenance that may block: preparing a segment, moving entries into sled,
/// recycling.
pub struct MaintenanceJob {
    pub(super) work: Work,
    pub(super) files: Arc<SegmentFiles>,
    pub(super) checkpoint: Arc<Checkpoint>,
    pub(super) folder: Arc<dyn CheckpointFolder>,
    /// Large buffers. They are freed here, because freeing can be slow.
    pub(super) garbage: Vec<Vec<u8>>,
}

/// A job that has run.
pub struct FinishedMaintenance {
    pub(super) done: Done,
    pub(super) available_bytes: Result<u64>,
}

pub(super) enum Work {
    /// Create a segment file.
    Prepare { bytes: u64 },
    /// Move the oldest segment into the checkpoint, where its entries may need this many bytes.
    Checkpoint(CheckpointPlan, u64),
    /// Copy the checkpoint into a new generation, and switch to it.
    Renew { generation: u64 },
    /// Delete files that are not needed.
    Delete(Vec<SegmentFile>),
    /// Only measure the free space.
    Measure,
}

pub(super) enum Done {
    Prepared(Result<SegmentFile>),
    Checkpointed(CheckpointPlan, Result<Checkpointed>),
    Renewed(u64, Result<Checkpointed>),
    /// The disk has no room for the job, so it was not started.
    NoRoom,
    /// The files were deleted, on a best-effort basis.
    Deleted,
    Measured,
}

#[derive(Clone, Copy)]
pub(super) struct Checkpointed {
    pub state: CheckpointState,
    /// The size of the checkpoint on disk in bytes.
    pub disk_bytes: u64,
}

impl MaintenanceJob {
    pub fn run(self) -> FinishedMaintenance {
        let MaintenanceJob { work, files, checkpoint, folder, garbage } = self;
        drop(garbage);
        let done = match work {
            Work::Prepare { bytes } => Done::Prepared(files.create(bytes, bytes)),
            Work::Checkpoint(plan, bytes) => match has_space(&files, &*folder, bytes) {
                Ok(false) => Done::NoRoom,
                Ok(true) => {
                    let state = plan.run(checkpoint.store());
                    Done::Checkpointed(
                        plan,
                        state.and_then(|state| checkpointed(&checkpoint, state)),
                    )
                }
                Err(error) => Done::Checkpointed(plan, Err(error)),
            },
            Work::Renew { generation } => {
                match renew(&checkpoint, &files, &*folder, generation).transpose() {
                    None => Done::NoRoom,
                    Some(renewed) => Done::Renewed(generation, renewed),
                }
            }
            Work::Delete(surplus) => {
                // A file that cannot be deleted is found again when the log is next opened.
                let _ = surplus.iter().try_for_each(|file| files.delete(file));
                Done::Deleted
            }
            Work::Measure => Done::Measured,
        };
        FinishedMaintenance { done, available_bytes: files.available_bytes() }
    }
}

fn checkpointed(checkpoint: &Checkpoint, state: CheckpointState) -> Result<Checkpointed> {
    Ok(Checkpointed { state, disk_bytes: checkpoint.store().disk_bytes()? })
}

/// Whether there is room to write `bytes` into the checkpoint. Check before sled writes, because
/// sled can hang forever on a full disk.
fn has_space(files: &SegmentFiles, folder: &dyn CheckpointFolder, bytes: u64) -> Result<bool> {
    Ok(space_for(bytes, folder.spare_bytes()) <= files.available_bytes()?)
}

/// The free space needed to checkpoint `bytes` of entries. Without entries little is written, so
/// half of the spare space is enough. Requiring all of it could keep a small disk full forever: its
/// segments would hold no live entries, and still could not be recycled.
fn space_for(bytes: u64, spare_bytes: u64) -> u64 {
    match bytes {
        0 => spare_bytes / 2,
        _ => 2 * bytes + spare_bytes,
    }
}

/// Copies the checkpoint's keys and values into a new generation, and switches to it. `None` if
/// there is no room for it.
fn renew(
    checkpoint: &Checkpoint,
    files: &SegmentFiles,
    folder: &dyn CheckpointFolder,
    generation: u64,
) -> Result<Option<Checkpointed>> {
    let old = checkpoint.store();
    let live_bytes = CheckpointState::read(&*old)?.map_or(0, |state| state.live_bytes);
    if !has_space(files, folder, live_bytes)? {
        return Ok(None);
    }
    if folder.generations()?.contains(&generation) {
        // An earlier attempt left this behind.
        folder.delete(generation)?;
    }
    let new = folder.open(generation)?;
    let copied = copy(&*old, &*new)
        .and_then(|state| Ok(Checkpointed { state, disk_bytes: new.disk_bytes()? }));
    let checkpointed = match copied {
        Ok(checkpointed) => checkpointed,
        Err(error) => {
            // Free the space. If this fails too, the next attempt or the next recovery does it.
            let _ = new.close().and_then(|()| folder.delete(generation));
            return Err(error);
        }
    };
    // A reader that still uses the old generation gets an error, and its next attempt reads
    // from the new one.
    checkpoint.replace(new);
    // The new generation is complete and in use. If the old one cannot be closed or deleted now,
    // the next recovery deletes it.
    let _ = old.close().and_then(|()| folder.delete(generation - 1));
    Ok(Some(checkpointed))
}
