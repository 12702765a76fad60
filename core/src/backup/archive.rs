//! Finds, reads and removes the backups in an archive.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::listing::ArchiveListing;
use super::names::{ArchiveObject, BackupChain, BackupPath, ROOT};
use super::{Backup, BackupManifest, Proceed};
use crate::deliberate::{is_on, Bug};
use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::os::memory::Buffer;
use crate::snapshot::block::BlockHash;
use crate::snapshot::compression::unpack;
use crate::snapshot::Block;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::storage::Storage;

/// A removal gives up if the folder is not empty after this many passes.
const REMOVAL_PASSES_MAX: usize = 8;

/// The backups in a storage. No node is needed.
///
/// **Threads**: every method blocks while it calls the storage. **Errors**: `Corrupted`, which
/// names the damaged object; `NewerFormat`; any error of the storage.
#[derive(Clone, Copy, Debug)]
pub struct Archive<'a> {
    storage: &'a dyn Storage,
}

/// The blocks that have been read, and were intact.
pub(super) type IntactBlocks = BTreeSet<(BackupChain, BlockHash, u32)>;

impl<'a> Archive<'a> {
    /// The archive in a storage.
    pub fn new(storage: &'a dyn Storage) -> Archive<'a> {
        Archive { storage }
    }

    /// The ids of the groups that have backups, deleted or not, in order.
    pub fn groups(&self) -> Result<Vec<GroupId>> {
        let mut listings = self.listings()?;
        listings.retain(|_, it| it.paths().next().is_some() || it.misnamed().is_some());
        Ok(listings.into_keys().flatten().collect())
    }

    /// The backups of a group id, oldest first. One that cannot be read is an error in the list.
    pub fn backups_of(&self, group_id: GroupId) -> Result<Vec<Result<Backup>>> {
        Ok(self.describe_all(&self.listing(group_id)?))
    }

    /// The newest backup of a group id that is not of a deleted generation. With `before_seconds`,
    /// the newest one that was made no later than that. If its manifest is damaged, the call fails:
    /// it never returns an older backup instead.
    pub fn newest(&self, group_id: GroupId, before_seconds: Option<u64>) -> Result<Option<Backup>> {
        let listing = self.listing(group_id)?;
        if let Some(name) = listing.misnamed() {
            return Err(self.stray(name));
        }
        let is_early =
            |path: &BackupPath| before_seconds.is_none_or(|it| path.made_at_seconds <= it);
        let newest = listing.undeleted().rfind(is_early);
        newest.map(|path| self.describe_path(path, &listing)).transpose()
    }

    /// The backup with this [name](Backup::name). Fails with `NotFound` if there is none.
    pub fn describe(&self, name: &str) -> Result<Backup> {
        let path = parse(name)?;
        self.describe_path(path, &self.listing(path.chain.group_id)?)
    }

    /// Reads the whole backup with this name, and verifies the hash of each block.
    pub fn verify_backup(&self, name: &str) -> Result<()> {
        self.verify_path(parse(name)?, &mut IntactBlocks::new(), &|| Ok(()))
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

    /// The manifests go first, so that an interruption leaves no backup without its blocks. The
    /// next pass finds any manifest that was stored while its blocks were still there.
    pub(super) fn remove_chain(&self, chain: BackupChain, proceed: Proceed) -> Result<()> {
        for _ in 0..REMOVAL_PASSES_MAX {
            let listing = self.listing(chain)?;
            if listing.chains().next().is_none() {
                return Ok(());
            }
            self.remove_objects(listing.paths().map(ArchiveObject::Manifest), proceed)?;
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
        let mut listing = ArchiveListing::default();
        for name in self.storage.list(&format!("{ROOT}{folder}/"))? {
            listing.add(name);
        }
        Ok(listing)
    }

    /// Lists the whole archive. `None` has the objects outside the folders of groups.
    pub(super) fn listings(&self) -> Result<BTreeMap<Option<GroupId>, ArchiveListing>> {
        let mut listings = BTreeMap::<_, ArchiveListing>::new();
        for name in self.storage.list(ROOT)? {
            listings.entry(name.strip_prefix(ROOT).and_then(group_of)).or_default().add(name);
        }
        Ok(listings)
    }

    /// Leaves out the backups that were removed since the listing.
    pub(super) fn describe_all(&self, listing: &ArchiveListing) -> Vec<Result<Backup>> {
        let backups = listing.paths().map(|path| self.describe_path(path, listing));
        let backups = backups.filter(|it| !it.as_ref().is_err_and(|it| it.code == Code::NotFound));
        backups.chain(listing.strays().iter().map(|name| Err(self.stray(name)))).collect()
    }

    fn describe_path(&self, path: BackupPath, listing: &ArchiveListing) -> Result<Backup> {
        let is_deleted = listing.is_deleted(path.chain.generation());
        Ok(Backup { is_deleted, ..self.manifest_at(path)?.backup() })
    }

    pub(super) fn stray(&self, name: &str) -> Error {
        let message = format!(
            "{} has a name that no object of an archive has: give it its name back, or move it out \
             of the archive",
            self.display(name)
        );
        Error::rejected(Code::Corrupted, message)
    }

    /// **Errors**: `NotFound` if no backup has this name.
    pub(crate) fn read_manifest(&self, name: &str) -> Result<BackupManifest> {
        self.manifest_at(parse(name)?)
    }

    pub(super) fn manifest_at(&self, path: BackupPath) -> Result<BackupManifest> {
        let name = ArchiveObject::Manifest(path).name();
        let mut content = Vec::new();
        if !self.storage.get(&name, &mut content)? {
            return Err(not_found(&path.to_string()));
        }
        BackupManifest::decode(&content, path, &self.display(&name))
    }

    /// Reads the manifest, and those of its blocks that are not `intact` yet. A read that indicates
    /// damage is repeated once, since the read itself may have been at fault.
    pub(super) fn verify_path(
        &self,
        path: BackupPath,
        intact: &mut IntactBlocks,
        proceed: Proceed,
    ) -> Result<()> {
        let manifest = twice(|| self.manifest_at(path))?;
        let mut content = Buffer::default();
        for block in manifest.snapshot.blocks.iter() {
            let key = (path.chain, block.hash, block.bytes);
            if !intact.contains(&key) {
                proceed()?;
                twice(|| self.read_block(&manifest, block, &mut content))?;
                intact.insert(key);
            }
        }
        Ok(())
    }

    /// Reads a block of a backup into `content`, and verifies its hash.
    pub(crate) fn read_block(
        &self,
        manifest: &BackupManifest,
        block: &Block,
        content: &mut Buffer,
    ) -> Result<()> {
        self.block_in(manifest.path.chain, block, content)
    }

    pub(super) fn block_in(
        &self,
        chain: BackupChain,
        block: &Block,
        content: &mut Buffer,
    ) -> Result<()> {
        let name = ArchiveObject::Block(chain, block.hash).name();
        content.reset(block.bytes as usize);
        let what = if !self.storage.get(&name, content)? {
            "is missing"
        } else if !unpack(content, &block.hash, block.bytes) {
            "is damaged: its content does not match the hash in its name"
        } else if content.len() != block.bytes as usize {
            "is intact, but the manifest is damaged: it gives another length"
        } else {
            return Ok(());
        };
        let message = format!("{} {what}. The backups that need it are lost", self.display(&name));
        Err(Error::rejected(Code::Corrupted, message))
    }

    fn display(&self, name: &str) -> String {
        self.storage.display(&printable(name, NAME_BYTES_MAX))
    }
}

/// Whether a failed read may be the fault of that one object, such as a bad sector.
pub(super) fn is_damage(error: &Error) -> bool {
    matches!(error.code, Code::Corrupted | Code::Io)
}

fn twice<T>(mut read: impl FnMut() -> Result<T>) -> Result<T> {
    read().or_else(|error| if is_damage(&error) { read() } else { Err(error) })
}

fn group_of(folder: &str) -> Option<GroupId> {
    folder.split('/').next()?.parse().ok()
}

fn parse(name: &str) -> Result<BackupPath> {
    BackupPath::parse(name).ok_or_else(|| not_found(name))
}

fn not_found(name: &str) -> Error {
    let name = printable(name, NAME_BYTES_MAX);
    let message = format!("the archive has no backup '{name}': see `raftctl backups list`");
    Error::rejected(Code::NotFound, message)
}
