//! Finds, reads and removes the backups in an archive.

use std::collections::BTreeMap;
use std::fmt::Display;

use super::listing::ArchiveListing;
use super::names::{ArchiveObject, BackupChain, BackupPath, ROOT, admission_id};
use super::objects::ChainObjects;
use super::point::gap;
use super::time::last_before;
use super::{Backup, Proceed, RestorePoint};
use crate::deliberate::{Bug, is_on};
use crate::diagnostics::printable::{NAME_BYTES_MAX, printable};
use crate::security::BackupKey;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Term, Uuid};
use crate::types::storage::Storage;

/// A removal gives up if the folder is not empty after this many passes.
const REMOVAL_PASSES_MAX: usize = 8;

/// The backups in a storage. No node is needed.
///
/// **Threads**: every method blocks while it calls the storage. **Errors**: `Corrupted`, which
/// names the damaged object; `NewerFormat`; `InvalidArgument` if a key is missing; any error of the
/// storage.
#[derive(Clone, Copy, Debug)]
pub struct Archive<'a> {
    storage: &'a dyn Storage,
    keys: &'a [BackupKey],
}

/// A full backup and the increments that follow it. The group can be restored to each index from
/// the first to the last.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BackupSpan {
    /// The full backup.
    pub first: Backup,
    /// The last increment, or else the full backup.
    pub last: Backup,
}

impl<'a> Archive<'a> {
    /// The archive in a storage.
    pub fn new(storage: &'a dyn Storage) -> Archive<'a> {
        Archive { storage, keys: &[] }
    }

    /// Gives it the keys of the option `backup_key`. Backups can be listed and removed without.
    pub fn with_keys(self, keys: &'a [BackupKey]) -> Archive<'a> {
        Archive { keys, ..self }
    }

    /// The ids of the groups that have backups, deleted or not, in order.
    pub fn groups(&self) -> Result<Vec<GroupId>> {
        Ok(self.newest_names()?.into_keys().collect())
    }

    /// The same, each with the name of its newest backup, unless that was deleted.
    pub(crate) fn newest_names(&self) -> Result<BTreeMap<GroupId, Option<String>>> {
        let mut listings = self.listings()?;
        listings.retain(|_, it| it.paths().next().is_some() || it.misnamed().is_some());
        let name_in = |listing: ArchiveListing| listing.newest().map(|path| path.to_string());
        Ok(listings.into_iter().filter_map(|(id, it)| Some((id?, name_in(it)))).collect())
    }

    /// The name of a backup that the same undeleted formation has added after the one with `name`.
    pub(crate) fn added_after(&self, name: &str) -> Result<Option<String>> {
        let Some(path) = BackupPath::parse(name) else { return Ok(None) };
        let listing = self.listing(path.chain.group_id)?;
        let newest = listing.undeleted().rfind(|it| it.chain.formation == path.chain.formation);
        Ok(newest.filter(|newest| *newest > path).map(|newest| newest.to_string()))
    }

    /// The backups of a group id, oldest first. One that cannot be read is an error in the list.
    pub fn backups_of(&self, group_id: GroupId) -> Result<Vec<Result<Backup>>> {
        Ok(self.describe_all(&self.listing(group_id)?))
    }

    /// What can be restored of one group id or of all, oldest first. A gap, a damaged manifest and
    /// one that has lost its name are errors in the list.
    pub fn spans(&self, group_id: Option<GroupId>) -> Result<Vec<Result<BackupSpan>>> {
        let listings = match group_id {
            Some(group_id) => vec![self.listing(group_id)?],
            None => self.listings()?.into_values().collect(),
        };
        let mut found = Vec::new();
        for listing in &listings {
            for chain in listing.chains() {
                found.extend(listing.spans(chain).0.iter().map(|span| {
                    let first = self.describe_path(span.first, listing)?;
                    let last =
                        Backup { bytes: first.bytes, ..self.describe_path(span.last, listing)? };
                    Ok(BackupSpan { first, last })
                }));
                found.extend(first_gap(listing, chain).map(Err));
            }
            found.extend(listing.strays().iter().map(|name| Err(self.stray(name))));
        }
        // They were removed since the listing.
        found.retain(|it| !it.as_ref().is_err_and(|error| error.code == Code::NotFound));
        Ok(found)
    }

    /// The newest backup of a group id that is not of a deleted generation. With `before_seconds`,
    /// the newest one that was made no later than that. If it follows a gap, or its manifest is
    /// damaged, the call fails: it never returns an older backup instead. With keys, it also fails
    /// for a backup that is not encrypted. If a clock has gone back, so that the time is ambiguous,
    /// it fails with `InvalidArgument`.
    pub fn newest(&self, group_id: GroupId, before_seconds: Option<u64>) -> Result<Option<Backup>> {
        let listing = self.intact_listing(group_id)?;
        let newest = match before_seconds {
            None => listing.newest(),
            Some(seconds) => {
                let paths = Vec::from_iter(listing.undeleted());
                last_before(&paths, seconds.saturating_add(1), u64::MAX)?
            }
        };
        newest.map(|path| self.backup_at(&listing, path, path.index)).transpose()
    }

    /// Fails if a manifest has lost its name, since that may be the one to choose.
    pub(super) fn intact_listing(&self, group_id: GroupId) -> Result<ArchiveListing> {
        let listing = self.listing(group_id)?;
        match listing.misnamed() {
            Some(name) => Err(self.stray(name)),
            None => Ok(listing),
        }
    }

    /// The backup with this [name](Backup::name). Fails with `NotFound` if there is none.
    pub fn describe(&self, name: &str) -> Result<Backup> {
        Ok(RestorePoint::named(*self, name)?.backup().clone())
    }

    /// Reads all that a restore of the backup with this name reads, and verifies it.
    pub fn verify_backup(&self, name: &str) -> Result<()> {
        RestorePoint::named(*self, name)?.verify(&|| Ok(()))
    }

    /// The newest backup of a formation, if it has entries that a log lacks whose last entry has
    /// this term and index. A recovery from that log loses them.
    pub fn ahead_of(
        &self,
        group_id: GroupId,
        formation: Uuid,
        last_entry: (Term, Index),
    ) -> Result<Option<Backup>> {
        self.ahead_in(&self.listing(group_id)?, formation, last_entry)
    }

    pub(crate) fn ahead_in(
        &self,
        listing: &ArchiveListing,
        formation: Uuid,
        (term, index): (Term, Index),
    ) -> Result<Option<Backup>> {
        let (Some(path), false) =
            (listing.newest_of(formation), listing.is_acknowledged(formation))
        else {
            return Ok(None);
        };
        let backup = match self.describe_path(path, listing) {
            Err(error) if error.code == Code::Corrupted => Backup::named(path),
            backup => backup?,
        };
        Ok((backup.index > index || backup.term > term).then_some(backup))
    }

    /// The last backup of each formation of a group id, oldest first, as far as its name describes
    /// it. Each comes with the index of the formation's first backup.
    pub fn formations(&self, group_id: GroupId) -> Result<Vec<(Index, Backup)>> {
        let listing = self.listing(group_id)?;
        let paths = Vec::from_iter(listing.undeleted());
        let formations = paths.chunk_by(|a, b| a.chain.formation == b.chain.formation);
        Ok(formations
            .map(|paths| (paths[0].index, Backup::named(paths[paths.len() - 1])))
            .collect())
    }

    /// Notes durably that an operator knows that a formation has gone further than its recovery.
    /// The members then stop reporting that. Its backups stay.
    pub fn acknowledge(&self, group_id: GroupId, formation: Uuid) -> Result<()> {
        self.storage.put(&ArchiveObject::Acknowledgement(group_id, formation).name(), &[])?;
        self.storage.sync()
    }

    /// Notes durably that a formation may add its backups to those of an unrelated group with its
    /// id. They then are the newest, and the others stay.
    pub fn admit(&self, group_id: GroupId, formation: Uuid) -> Result<()> {
        self.acknowledge(group_id, admission_id(formation))
    }

    /// Whether a group id has a backup, intact or not, that is not of a deleted generation.
    pub fn has_backups(&self, group_id: GroupId) -> Result<bool> {
        let listing = self.listing(group_id)?;
        Ok(listing.newest().is_some() || listing.misnamed().is_some())
    }

    /// The highest generation of a group id that was backed up or deleted; 0 if there is none.
    pub fn generation_max(&self, group_id: GroupId) -> Result<u64> {
        Ok(self.listing(group_id)?.generation_max())
    }

    /// Whether the newest backup of a group id is left over from before a later group with that id,
    /// which has been deleted. That is so when a restored group is deleted.
    pub(crate) fn has_only_leftovers(&self, group_id: GroupId) -> Result<bool> {
        let listing = self.listing(group_id)?;
        let is_leftover = listing.newest().is_some_and(|it| listing.precedes_deleted_group(it));
        Ok(is_leftover && listing.misnamed().is_none())
    }

    /// Notes durably that one generation of a group id is deleted. Its backups stay, but none of
    /// them is the newest any more. Those of other generations are not affected.
    pub fn note_deletion(&self, group_id: GroupId, generation: u64) -> Result<()> {
        self.storage.put(&ArchiveObject::Deletion(group_id, generation).name(), &[])?;
        self.storage.sync()
    }

    /// Removes whole chains durably, oldest first. `folder` is a [chain](Backup::chain), or a
    /// folder above it: that of a formation, or a group id. A backup that is added to one of these
    /// chains meanwhile goes with it.
    ///
    /// **Errors**: `InvalidArgument` for the name of a single backup; `NotFound` if the folder has
    /// no chain.
    pub fn remove(&self, folder: &str) -> Result<()> {
        self.folder(folder)?.chains().try_for_each(|chain| self.remove_chain(chain, &|| Ok(())))
    }

    /// How many backups [`remove`](Archive::remove) would remove. It has the same errors.
    pub fn count(&self, folder: &str) -> Result<usize> {
        Ok(self.folder(folder)?.paths().count())
    }

    /// Whether [`remove`](Archive::remove) would take the newest chain of a group that is not
    /// deleted. It has the same errors.
    pub fn has_newest(&self, folder: &str) -> Result<bool> {
        let chains = Vec::from_iter(self.folder(folder)?.chains());
        let listing = self.listing(chains[0].group_id)?;
        let mut newest = listing.newest().into_iter().chain(listing.newest_state());
        Ok(newest.any(|path| chains.contains(&path.chain)))
    }

    fn folder(&self, folder: &str) -> Result<ArchiveListing> {
        if let Some(BackupPath { chain, .. }) = BackupPath::parse(folder) {
            let message =
                format!("a backup is removed only with all others of its chain, which is {chain}");
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let is_allowed = |it: char| it.is_ascii_hexdigit() || "-/".contains(it);
        let is_folder = group_of(folder).is_some() && folder.chars().all(is_allowed);
        let listing = if is_folder { self.listing(folder)? } else { ArchiveListing::default() };
        if listing.chains().next().is_none() {
            let folder = printable(folder, NAME_BYTES_MAX);
            let message = format!("the archive has no chain in '{folder}'");
            return Err(Error::rejected(Code::NotFound, message));
        }
        Ok(listing)
    }

    /// The increments go first and the blocks last, so that an interruption leaves no backup
    /// without what it needs. The next pass finds any manifest that was stored meanwhile.
    pub(super) fn remove_chain(&self, chain: BackupChain, proceed: Proceed) -> Result<()> {
        tracing::info!(group = chain.group_id, %chain, "a chain of backups is being removed");
        for _ in 0..REMOVAL_PASSES_MAX {
            let listing = self.listing(chain)?;
            if listing.chains().next().is_none() {
                return Ok(());
            }
            for are_increments in [true, false] {
                let paths = listing.manifests(chain).rev();
                let paths = paths.filter(|path| path.is_increment() == are_increments);
                self.remove_objects(paths.map(ArchiveObject::Manifest), proceed)?;
            }
            let blocks = listing.blocks(chain).map(|hash| ArchiveObject::Block(chain, hash));
            self.remove_objects(blocks, proceed)?;
        }
        let folder = self.display(&format!("{ROOT}{chain}"));
        let message = format!("{folder} is not empty although its objects were removed: try again");
        Err(Error::rejected(Code::Busy, message))
    }

    fn remove_objects(
        &self,
        objects: impl Iterator<Item = ArchiveObject>,
        proceed: Proceed,
    ) -> Result<()> {
        for object in objects {
            proceed()?;
            self.storage.remove(&object.name())?;
        }
        if is_on(Bug::RemoveABackupWithoutASync) {
            return Ok(());
        }
        self.storage.sync()
    }

    /// Lists the folder of a group id, or one below it.
    pub(crate) fn listing(&self, folder: impl Display) -> Result<ArchiveListing> {
        Ok(ArchiveListing::from_iter(self.storage.list(&format!("{ROOT}{folder}/"))?))
    }

    /// Lists the whole archive. `None` has the objects outside the folders of groups.
    pub(super) fn listings(&self) -> Result<BTreeMap<Option<GroupId>, ArchiveListing>> {
        let mut names = BTreeMap::<_, Vec<String>>::new();
        for name in self.storage.list(ROOT)? {
            names.entry(name.strip_prefix(ROOT).and_then(group_of)).or_default().push(name);
        }
        Ok(names.into_iter().map(|(id, names)| (id, ArchiveListing::from_iter(names))).collect())
    }

    /// Leaves out the backups that were removed since the listing.
    pub(super) fn describe_all(&self, listing: &ArchiveListing) -> Vec<Result<Backup>> {
        let backups = listing.paths().map(|path| self.describe_path(path, listing));
        let backups = backups.filter(|it| !it.as_ref().is_err_and(|it| it.code == Code::NotFound));
        backups.chain(listing.strays().iter().map(|name| Err(self.stray(name)))).collect()
    }

    fn describe_path(&self, path: BackupPath, listing: &ArchiveListing) -> Result<Backup> {
        let is_deleted = listing.is_deleted(path.chain.generation());
        let backup = match self.objects(path.chain) {
            Ok(objects) => objects.manifest(path)?.backup(),
            Err(_) => Backup::named(path),
        };
        Ok(Backup { is_deleted, ..backup })
    }

    pub(super) fn stray(&self, name: &str) -> Error {
        let message = format!(
            "{} has a name that no object of an archive has: give it its name back, or move it out \
             of the archive",
            self.display(name)
        );
        Error::rejected(Code::Corrupted, message)
    }

    /// **Errors**: `InvalidArgument` if the chain's key is missing.
    pub(crate) fn objects(&self, chain: BackupChain) -> Result<ChainObjects<'a>> {
        ChainObjects::new(*self, self.storage, self.keys, chain)
    }

    /// The key of new chains.
    pub(crate) fn key_id(&self) -> Option<u32> {
        self.keys.first().map(BackupKey::id)
    }

    /// Refuses to choose a plain chain where there is a key: whoever can write to the archive could
    /// have made it.
    pub(super) fn check_authentic(&self, chain: BackupChain) -> Result<()> {
        if chain.key_id.is_some() || self.keys.is_empty() {
            return Ok(());
        }
        let message = format!(
            "the chain {chain} is not encrypted, so `backup_key` cannot prove that it is yours: if \
             it is, name its backup"
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    pub(super) fn display(&self, name: &str) -> String {
        self.storage.display(&printable(name, NAME_BYTES_MAX))
    }
}

/// The error for the first increment of a chain that nothing leads to.
pub(super) fn first_gap(listing: &ArchiveListing, chain: BackupChain) -> Option<Error> {
    let path = listing.spans(chain).1.into_iter().find(|path| path.number > 0)?;
    let reached = listing.steps(chain, path.index).last().map(|last| last.index);
    Some(gap(chain, reached, path.index))
}

fn group_of(folder: &str) -> Option<GroupId> {
    folder.split('/').next()?.parse().ok()
}
