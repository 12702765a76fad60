//! Backups: copies of a group's state in an archive, which can be any [`Storage`].
//!
//! [`Group::backup`](crate::Group::backup) creates one while the group is running, and the option
//! `backup_to` does so on a schedule. The functions in this module work without a node.
//! See `docs/backups.md` for usage.
//!
//! Like a node's snapshot store, an archive holds *blocks* and *manifests*, but under different
//! names, so one storage can serve as both. A block that several backups share is stored once.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use serde::{Deserialize, Serialize};

use crate::types::error::Result;
use crate::types::ids::{GroupId, Index, Term, Uuid};
use crate::types::storage::Storage;

mod archive;
mod candidates;
mod claim;
mod manifest;
mod mark;
mod pending;
mod prune;
#[cfg(test)]
mod prune_tests;
mod retention;
#[cfg(test)]
mod tests;
mod upkeep;
mod writer;

pub(crate) use archive::{Archive, Place};
pub(crate) use manifest::{BackupManifest, Origin};
pub(crate) use mark::{Mark, Owner, Work};
pub use prune::prune;
pub(crate) use prune::{prune_beside_backups, PruneSchedule, Pruned};
pub(crate) use retention::{
    is_damage, read_with_retry, recheck_blocks, remove_expired, verify_blocks, Retention, Verdicts,
};
pub use upkeep::{list, verify, ArchivedBackup};
pub(crate) use writer::{BackupContext, BackupWriter, ScheduledBackup};

/// A backup of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Backup {
    /// The group's id.
    pub group_id: GroupId,
    /// The index of the last entry that the state includes.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The length of the state in bytes.
    pub bytes: u64,
    /// Bytes of the state that were written because the archive did not have them yet. 0 if
    /// nothing was applied since an earlier backup; [`Group::backup`](crate::Group::backup) then
    /// returns that backup.
    pub written_bytes: u64,
}

/// Finds the newest backup of a group whose index is below `before_index`; 0 means no limit.
/// Returns `None` if there is none. To go further back, pass the index of the previous result.
///
/// If the group was re-created, so that the archive has backups of several groups with this id,
/// only the most recently backed up group is considered. [`list`] has all of them.
///
/// With `verify`, also reads the whole backup and verifies the hash of each block.
///
/// **Threads**: blocks while the archive is read. **Errors**: `InvalidArgument` if the archive has
/// backups of this group from several clusters; `Corrupted`, which names the damaged object;
/// `NewerFormat`; any error from the archive.
pub fn find(
    archive: &dyn Storage,
    group_id: GroupId,
    before_index: Index,
    verify: bool,
) -> Result<Option<Backup>> {
    let archive = Archive::new(archive);
    let Some(place) = archive.newest_before(group_id, before_index)? else { return Ok(None) };
    let manifest = archive.read_manifest(&place)?;
    if verify {
        archive.verify(&manifest, &mut |_| ())?;
    }
    Ok(Some(manifest.backup()))
}

/// Removes the backup of a group at `index`, if it exists. Other backups may share its blocks, so
/// they stay in the archive until [`prune()`] removes the unreferenced ones.
///
/// **Threads**: blocks until the removal is durable. **Errors**: as [`find`]; `InvalidArgument` if
/// several formations have a backup at `index`, as they may after a restore.
pub fn remove(archive: &dyn Storage, group_id: GroupId, index: Index) -> Result<()> {
    Archive::new(archive).remove(group_id, None, index)
}

/// Like [`remove`], but only for one formation of the group, as [`list`] reports it.
pub fn remove_of_formation(
    archive: &dyn Storage,
    group_id: GroupId,
    formation: Uuid,
    index: Index,
) -> Result<()> {
    Archive::new(archive).remove(group_id, Some(formation), index)
}
