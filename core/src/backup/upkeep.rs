//! Lists and verifies an archive.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Place};
use super::{Backup, BackupManifest};
use crate::os::memory::Buffer;
use crate::snapshot::block::BlockHash;
use crate::snapshot::Block;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// A backup and its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct ArchivedBackup {
    /// The name of the cluster.
    pub cluster: String,
    /// The formation of the group: see [`GroupStatus`](crate::GroupStatus).
    pub formation: Uuid,
    /// When it was created, in seconds since the Unix epoch; 0 if unknown.
    pub made_at_seconds: u64,
    /// Its group, index and size.
    pub backup: Backup,
}

/// Lists all backups in an archive, by group and oldest first. A damaged or renamed manifest
/// appears as an error in the list. Overlapping backups of the same state appear once, since
/// [`remove`](super::remove) removes them together.
pub fn list(archive: &dyn Storage) -> Result<Vec<Result<ArchivedBackup>>> {
    let archive = Archive::new(archive);
    let details = |place: &Place| {
        let manifest = archive.read_manifest(place)?;
        let backup = manifest.backup();
        let BackupManifest { origin, .. } = manifest;
        Ok(ArchivedBackup {
            cluster: origin.cluster,
            formation: origin.formation,
            made_at_seconds: origin.made_at_seconds,
            backup,
        })
    };
    let (mut backups, mut states) = (Vec::new(), BTreeSet::new());
    for place in archive.all_places()?.iter().rev() {
        let backup = details(place);
        if backup.is_err() && archive.has_lost(place)? {
            continue;
        }
        if backup.is_err() || states.insert(place.state()) {
            backups.push(backup);
        }
    }
    backups.reverse();
    backups.extend(archive.strays()?.into_iter().map(Err));
    Ok(backups)
}

/// Reads each block that a backup references once, and verifies its hash. Returns an error for each
/// damaged, renamed or missing object, and one if there is no backup: an empty list means that
/// there are backups, and that each can be restored. Calls `progress` with the bytes read and the
/// total. Backups that are made or removed meanwhile are left out.
pub fn verify(archive: &dyn Storage, progress: &mut dyn FnMut(u64, u64)) -> Result<Vec<Error>> {
    let archive = Archive::new(archive);
    let (mut damage, mut blocks) = (archive.strays()?, BTreeSet::new());
    let mut places = Vec::new();
    for place in archive.all_places()? {
        match archive.read_manifest(&place) {
            Ok(manifest) => blocks.extend(blocks_of(&manifest)),
            Err(_) if archive.has_lost(&place).unwrap_or(false) => continue,
            Err(error) => damage.push(error),
        }
        places.push(place);
    }
    let all: u64 = blocks.iter().map(|(_, bytes)| u64::from(*bytes)).sum();
    let (mut content, mut read, mut bad_blocks) = (Buffer::default(), 0, BTreeMap::new());
    for (hash, bytes) in blocks {
        if let Err(error) = archive.read_block(&Block { hash, bytes }, &mut content) {
            bad_blocks.insert((hash, bytes), error);
        }
        read += u64::from(bytes);
        progress(read, all);
    }
    if !bad_blocks.is_empty() {
        // A prune may have taken the blocks of backups that were removed meanwhile.
        if let Some(needed) = blocks_still_needed(archive, &places) {
            bad_blocks.retain(|block, _| needed.contains(block));
        }
    }
    damage.extend(bad_blocks.into_values());
    if archive.all_places()?.is_empty() {
        damage.push(Error::rejected(Code::Corrupted, "the archive has no backup"));
    }
    Ok(damage)
}

fn blocks_of(manifest: &BackupManifest) -> impl Iterator<Item = (BlockHash, u32)> + '_ {
    manifest.snapshot.blocks.iter().map(|block| (block.hash, block.bytes))
}

/// The blocks of those `places` that still exist; `None` if that is not known.
fn blocks_still_needed(archive: Archive, places: &[Place]) -> Option<BTreeSet<(BlockHash, u32)>> {
    let mut needed = BTreeSet::new();
    for place in places {
        match archive.read_manifest(place) {
            Ok(manifest) => needed.extend(blocks_of(&manifest)),
            Err(_) if archive.has_lost(place).ok()? => {}
            Err(_) => return None,
        }
    }
    Some(needed)
}
