//! A point to which a group can be restored: a state, and the increments that lead from it to an
//! index.

use raft::eraftpb::Entry;

use super::increment::read_entries;
use super::listing::ArchiveListing;
use super::names::{BackupChain, BackupPath};
use super::objects::{ChainObjects, read_ahead};
use super::{Archive, Backup, BackupManifest, Proceed};
use crate::deliberate::{Bug, is_on};
use crate::diagnostics::printable::{NAME_BYTES_MAX, printable};
use crate::replica::{EntryContent, Membership};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index};

/// How many increments are read at a time.
const INCREMENTS_AHEAD: usize = 32;

pub(crate) struct RestorePoint<'a> {
    objects: ChainObjects<'a>,
    state: BackupManifest,
    increments: Vec<BackupPath>,
    backup: Backup,
}

impl<'a> RestorePoint<'a> {
    /// The point that the name of a backup means, or `FOLDER@INDEX`.
    ///
    /// **Errors**: `NotFound`; `Corrupted`; `InvalidArgument` if its key is missing.
    pub(crate) fn named(archive: Archive<'a>, name: &str) -> Result<RestorePoint<'a>> {
        let Some((folder, index)) = name.split_once('@') else {
            let path = BackupPath::parse(name).ok_or_else(|| not_found(name))?;
            return RestorePoint::of(archive, &archive.listing(path.chain.group_id)?, path);
        };
        let group_id = folder.split('/').next().and_then(|id| id.parse::<GroupId>().ok());
        let (group_id, index) = group_id.zip(index.parse().ok()).ok_or_else(|| not_found(name))?;
        let listing = archive.listing(group_id)?;
        let chain = chain_with(&listing, folder, index).ok_or_else(|| {
            let folder = printable(folder, NAME_BYTES_MAX);
            let message = format!(
                "the newest formation in '{folder}' has no backup with entry {index}: `raftctl \
                 backups list` shows the spans, and their names choose another formation"
            );
            Error::rejected(Code::NotFound, message)
        })?;
        if !folder.starts_with(&chain.to_string()) {
            archive.check_authentic(chain)?;
        }
        RestorePoint::along(archive, &listing, chain, listing.steps(chain, index), index)
    }

    pub(super) fn of(
        archive: Archive<'a>,
        listing: &ArchiveListing,
        path: BackupPath,
    ) -> Result<RestorePoint<'a>> {
        if listing.manifests(path.chain).all(|listed| listed != path) {
            return Err(not_found(&path.to_string()));
        }
        let steps =
            if path.is_increment() { listing.steps(path.chain, path.index) } else { vec![path] };
        RestorePoint::along(archive, listing, path.chain, steps, path.index)
    }

    pub(super) fn along(
        archive: Archive<'a>,
        listing: &ArchiveListing,
        chain: BackupChain,
        steps: Vec<BackupPath>,
        index: Index,
    ) -> Result<RestorePoint<'a>> {
        let Some(&last) = steps.last().filter(|last| last.index >= index) else {
            return Err(gap(chain, steps.last().map(|last| last.index), index));
        };
        let objects = archive.objects(chain)?;
        let state = objects.manifest(steps[0])?;
        let mut backup = state.backup();
        if let [.., before, _] = steps[..] {
            let describe = || describe(objects, last, index);
            let increment = describe().map_err(|error| ending_at(error, chain, before.index))?;
            backup = Backup { bytes: backup.bytes, ..increment };
        }
        backup.is_deleted = listing.is_deleted(chain.generation());
        Ok(RestorePoint { objects, state, increments: steps[1..].to_vec(), backup })
    }

    /// Its name is complete, and so always means the same point.
    pub(crate) fn backup(&self) -> &Backup {
        &self.backup
    }

    pub(crate) fn state(&self) -> &BackupManifest {
        &self.state
    }

    pub(crate) fn objects(&self) -> ChainObjects<'a> {
        self.objects
    }

    /// The blocks of the state, and the increments.
    pub(crate) fn object_count(&self) -> usize {
        self.state.snapshot.blocks.len() + self.increments.len()
    }

    pub(crate) fn has_entries(&self) -> bool {
        !self.increments.is_empty()
    }

    /// Passes the entries after the state to `visit`, those of one increment at a time, with a
    /// membership that is not older than them. `may_repeat` gets each failed read, and how many
    /// have failed in a row.
    pub(crate) fn read_entries(
        &self,
        may_repeat: &dyn Fn(&Error, u32) -> bool,
        mut visit: impl FnMut(&[Entry], &Membership) -> Result<()>,
    ) -> Result<()> {
        let mut reached = self.state.path.index;
        let begun = self.increments.iter().map(|it| (it, Some(self.objects.begin_manifest(*it))));
        for (path, mut begun) in read_ahead(begun, INCREMENTS_AHEAD) {
            let is_greedy = path.index > self.backup.index && is_on(Bug::RestoreBeyondThePoint);
            let wanted = reached + 1..=if is_greedy { path.index } else { self.backup.index };
            let mut entries = Vec::new();
            let mut read = || {
                entries.clear();
                let manifest = self.objects.read_manifest(*path, begun.take())?;
                read_entries(self.objects, &manifest, |entry| {
                    if wanted.contains(&entry.index) {
                        entries.push(entry);
                    }
                })?;
                Ok(manifest.membership())
            };
            let mut failures = 1;
            let membership = loop {
                match read() {
                    Err(error) if may_repeat(&error, failures) => failures += 1,
                    read => break read.map_err(|error| ending_at(error, path.chain, reached))?,
                }
            };
            visit(&entries, &membership)?;
            reached = path.index;
        }
        Ok(())
    }

    /// Reads all that a restore reads.
    pub(crate) fn verify(&self, proceed: Proceed) -> Result<()> {
        self.objects.verify(self.state.path, &mut 0, proceed)?;
        self.read_entries(&|_, _| false, |_, _| proceed())
    }
}

/// The chain that comes closest to `index` in the newest formation of a folder, if its backups span
/// that. An older formation has other entries at the same indexes, so it must be named.
fn chain_with(listing: &ArchiveListing, folder: &str, index: Index) -> Option<BackupChain> {
    let folder = BackupPath::parse(folder).map_or(folder.to_string(), |it| it.chain.to_string());
    let folder = format!("{}/", folder.trim_end_matches('/'));
    let mut chains = Vec::from_iter(listing.chains());
    chains.retain(|chain| format!("{chain}/").starts_with(&folder));
    let formation = listing.paths().rfind(|path| chains.contains(&path.chain))?.chain.formation;
    chains.retain(|chain| chain.formation == formation);
    let is_later = |path: BackupPath| path.index >= index && chains.contains(&path.chain);
    let end = |chain: &BackupChain| Some(listing.steps(*chain, index).last()?.index.min(index));
    let (_, chain) = chains.iter().filter_map(|chain| Some((end(chain)?, *chain))).max()?;
    listing.paths().rev().any(is_later).then_some(chain)
}

/// The backup that an increment would be if it ended at `index`.
fn describe(objects: ChainObjects, path: BackupPath, index: Index) -> Result<Backup> {
    let manifest = objects.manifest(path)?;
    let mut backup = manifest.backup();
    if index < path.index {
        read_entries(objects, &manifest, |entry| {
            if entry.index == index {
                backup.term = entry.term;
                let time_ms = EntryContent::of(&entry).time_ms().filter(|time_ms| *time_ms > 0);
                backup.made_at_seconds = time_ms.map_or(backup.made_at_seconds, |it| it / 1000);
            }
        })?;
        backup.index = index;
        backup.name = format!("{}@{index}", path.chain);
        backup.machine_version = manifest.membership().machine_version_at(index + 1);
    }
    Ok(backup)
}

/// The error for a chain that lacks what leads from `reached` to `index`.
pub(super) fn gap(chain: BackupChain, reached: Option<Index>, index: Index) -> Error {
    let Some(reached) = reached else {
        let message = format!("the chain {chain} has lost its full backup: use an older chain");
        return Error::rejected(Code::Corrupted, message);
    };
    let message = format!("the archive lacks entry {}, on the way to {index}", reached + 1);
    ending_at(Error::rejected(Code::Corrupted, message), chain, reached)
}

/// Adds the last point before the damage to its error.
pub(super) fn ending_at(error: Error, chain: BackupChain, index: Index) -> Error {
    if !matches!(error.code, Code::Corrupted | Code::NotFound) {
        return error;
    }
    let message = format!(
        "{}. The last point before that which can be restored is the backup {chain}@{index}",
        error.message
    );
    Error { message, ..error }
}

pub(super) fn not_found(name: &str) -> Error {
    let name = printable(name, NAME_BYTES_MAX);
    let message = format!("the archive has no backup '{name}': see `raftctl backups list`");
    Error::rejected(Code::NotFound, message)
}
