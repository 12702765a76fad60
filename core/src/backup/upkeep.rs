//! Lists, verifies and prunes an archive.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Place};
use super::mark::{Mark, Work};
use super::pending::{drafted_blocks, Removal};
use super::{Backup, BackupContext, BackupManifest};
use crate::snapshot::block::BlockHash;
use crate::snapshot::Block;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::order::tree_of;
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
    let (mut content, mut read, mut bad_blocks) = (Vec::new(), 0, BTreeMap::new());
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

/// Removes unreferenced blocks, left over from removed or failed backups, and returns their number.
/// Calls `progress` with the blocks removed and the total to remove. It is safe to interrupt.
///
/// **Errors**: `Busy` if a backup or a scheduled prune of this archive is in progress; `Corrupted`
/// or `NewerFormat` if a manifest cannot be read, because its blocks are then unknown; any error
/// from the archive.
pub fn prune(archive: &dyn Storage, progress: &mut dyn FnMut(u64, u64)) -> Result<u64> {
    let mut mark = Mark::put(archive, Work::Prune, random_id()?, unix_seconds())?;
    let pruned = remove_unused(archive, &mut mark, &ByHand, progress);
    mark.remove(archive);
    pruned
}

/// The work of a prune whose mark has no rival.
pub(crate) fn remove_unused(
    storage: &dyn Storage,
    mark: &mut Mark,
    context: &dyn BackupContext,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<u64> {
    let archive = Archive::new(storage);
    if let Some(error) = archive.strays()?.pop() {
        return Err(Error { message: format!("{}. Nothing was pruned", error.message), ..error });
    }
    let mut proceed = || {
        context.check_not_cancelled()?;
        mark.renew(storage, context.unix_seconds())
    };
    // If a backup is removed after its manifest was read, the next prune removes its blocks.
    let mut needed: BTreeSet<BlockHash> = tree_of(drafted_blocks(storage, context.unix_seconds())?);
    // One listing that is incomplete must not cost the blocks of the backups that it leaves out.
    let listings = archive.all_places()?.into_iter().chain(archive.all_places()?);
    let places: BTreeMap<String, Place> = tree_of(listings.map(|place| (place.name(), place)));
    if places.is_empty() && context.has_schedule() {
        // The retention never removes the last backup, so the archive is not to be trusted.
        return Ok(0);
    }
    for place in places.into_values() {
        match archive.read_manifest(&place) {
            Ok(manifest) => needed.extend(manifest.snapshot.blocks.iter().map(|block| block.hash)),
            // The retention of another group has just removed it.
            Err(_) if archive.has_lost(&place)? => {}
            Err(error) if error.code != Code::Corrupted && error.code != Code::NewerFormat => {
                return Err(error)
            }
            Err(error) => {
                let message = format!(
                    "{}. Nothing was pruned, because it is not known which blocks this backup \
                     needs: if you can do without it, delete {}",
                    error.message,
                    storage.display(&place.name())
                );
                return Err(Error { message, ..error });
            }
        }
        proceed()?;
    }
    // A power cut must not bring back a manifest whose blocks are gone.
    storage.sync()?;
    let mut unused = archive.blocks()?;
    unused.retain(|hash| !needed.contains(hash));
    let (all, mut removed) = (unused.len() as u64, 0);
    for (hash, done) in unused.into_iter().zip(1..) {
        context.check_not_cancelled()?;
        let now = context.unix_seconds();
        mark.renew(storage, now)?;
        // A process whose clock differs by an hour takes even a new mark for stale.
        let marks = || mark.list_checked(storage);
        removed += u64::from(Removal::new(hash, mark.id(), now).run(storage, context, marks)?);
        progress(done, all);
    }
    storage.sync()?;
    Ok(removed)
}

/// The context of a prune that runs without a node.
struct ByHand;

impl BackupContext for ByHand {
    fn check_not_cancelled(&self) -> Result<()> {
        Ok(())
    }

    fn unix_seconds(&self) -> u64 {
        unix_seconds()
    }
}

#[allow(clippy::disallowed_methods)] // A node prunes with its own clock.
fn unix_seconds() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::SystemTime::UNIX_EPOCH);
    now.map_or(0, |since| since.as_secs())
}

#[allow(clippy::disallowed_methods)]
fn random_id() -> Result<Uuid> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|error| {
        Error::rejected(Code::Io, format!("the system gave no random numbers: {error}"))
    })?;
    Ok(Uuid(id))
}
