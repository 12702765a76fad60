//! Backups: states of groups in an archive, which is any [`Storage`].
//!
//! [`Group::backup`](crate::Group::backup) makes one while the group runs. The functions here need no node. `docs/backups.md`
//! says how to use them.
//!
//! An archive keeps *blocks* and *manifests*, as the snapshots of a node do, but under names of its own. So the storage of a
//! node's snapshots can be an archive, too. Blocks belong to no backup: one that several backups have in common is stored once.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use crate::types::error::Result;
use crate::types::ids::{GroupId, Index, Term};
use crate::types::storage::Storage;

mod archive;
mod manifest;
mod mark;
#[cfg(test)]
mod tests;
mod upkeep;
mod writer;

pub(crate) use archive::Archive;
pub(crate) use manifest::{BackupManifest, Origin};
pub use upkeep::{list, prune, verify, ArchivedBackup};
pub(crate) use writer::{BackupWriter, Surroundings};

/// A backup of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// The group's id.
    pub group_id: GroupId,
    /// The index of the last entry that the state includes.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The length of the state in bytes.
    pub bytes: u64,
    /// How many bytes of the state were written to the archive, because it did not have them yet. 0 if nothing was applied
    /// since an earlier backup, which [`Group::backup`](crate::Group::backup) then returns.
    pub written_bytes: u64,
}

/// Finds the newest backup of a group whose index is below `before_index`; 0 means no limit. Returns `None` if there is none.
/// To see all backups, pass the index of the last one, until there is none.
///
/// If the archive has backups of several groups with this id, because the group was formed anew, the one counts that was
/// backed up last.
///
/// With `verify`, reads all of the backup, and checks each block against its name.
///
/// **Threads**: blocks while the archive is read. **Errors**: `InvalidArgument` if several clusters have backups of such a
/// group in the archive; `Corrupted`, which names the damaged object; `NewerFormat`; those of the archive.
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

/// Removes the backup of a group at `index`. It is no error if there is none. The blocks stay in the archive, since other
/// backups may use them, until [`prune`] removes those that nobody needs.
///
/// **Threads**: blocks until the removal is durable. **Errors**: as [`find`].
pub fn remove(archive: &dyn Storage, group_id: GroupId, index: Index) -> Result<()> {
    Archive::new(archive).remove(group_id, index)
}
