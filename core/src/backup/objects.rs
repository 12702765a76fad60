//! Stores and reads the manifests and the blocks of chains, which may be encrypted.

use std::collections::{BTreeSet, VecDeque};

use super::listing::ArchiveListing;
use super::names::{ArchiveObject, BackupChain, BackupPath, ROOT};
use super::{Archive, BackupManifest, Proceed};
use crate::os::memory::Buffer;
use crate::security::BackupKey;
use crate::snapshot::Block;
use crate::snapshot::block::BlockHash;
use crate::snapshot::compression::unpack;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::{BegunGet, Storage};

/// How often a `get` is tried that the storage fails at once.
const GET_ATTEMPTS: usize = 3;

/// The objects of one chain. It exists only if the chain's key was given.
#[derive(Clone, Copy)]
pub(crate) struct ChainObjects<'a> {
    archive: Archive<'a>,
    storage: &'a dyn Storage,
    chain: BackupChain,
    key: Option<&'a BackupKey>,
}

impl<'a> ChainObjects<'a> {
    /// **Errors**: `InvalidArgument` if the chain needs a key that is not among `keys`.
    pub(super) fn new(
        archive: Archive<'a>,
        storage: &'a dyn Storage,
        keys: &'a [BackupKey],
        chain: BackupChain,
    ) -> Result<ChainObjects<'a>> {
        let key = keys.iter().find(|key| Some(key.id()) == chain.key_id);
        let (Some(key_id), None) = (chain.key_id, key) else {
            return Ok(ChainObjects { archive, storage, chain, key });
        };
        let given = Vec::from_iter(keys.iter().map(|key| format!("{:08x}", key.id())));
        let given = if given.is_empty() { "no key".to_string() } else { given.join(", ") };
        let message = format!(
            "the chain {chain} is encrypted with the key {key_id:08x}, but `backup_key` has {given}"
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// What stands for a block's hash in its name.
    pub(super) fn block_name(&self, hash: &BlockHash) -> BlockHash {
        self.key.map_or(*hash, |key| BlockHash(key.keyed_name(&hash.0)))
    }

    /// What stands for a block in [`BackupManifest::chain_blocks`].
    pub(super) fn block_id(&self, hash: &BlockHash) -> u32 {
        crc32c::crc32c(&self.block_name(hash).0)
    }

    /// Whether the blocks of a backup are listed, and those of the increments before it.
    pub(super) fn has_blocks(&self, listing: &ArchiveListing, manifest: &BackupManifest) -> bool {
        let ids = BTreeSet::from_iter(listing.blocks(self.chain).map(|it| crc32c::crc32c(&it.0)));
        let mut names = manifest.stored_blocks().iter().map(|it| self.block_name(&it.hash));
        names.all(|name| listing.has_block(self.chain, &name))
            && manifest.chain_blocks.iter().all(|id| ids.contains(id))
    }

    /// `object` is the block, or its compressed form.
    pub(super) fn put_block(&self, hash: &BlockHash, object: &[u8]) -> Result<()> {
        self.put(ArchiveObject::Block(self.chain, self.block_name(hash)), object)
    }

    pub(super) fn put_manifest(&self, manifest: &BackupManifest) -> Result<()> {
        self.put(ArchiveObject::Manifest(manifest.path), &manifest.encode())
    }

    pub(super) fn remove_manifest(&self, path: BackupPath) -> Result<()> {
        self.storage.remove(&ArchiveObject::Manifest(path).name())?;
        self.sync()
    }

    fn put(&self, object: ArchiveObject, content: &[u8]) -> Result<()> {
        let name = object.name();
        let mut sealed = Buffer::default();
        if let Some(key) = self.key {
            sealed.grow_to(content.len() + BackupKey::OVERHEAD_BYTES);
            key.seal(&name, content, &mut sealed)?;
        }
        let put = self.storage.put(&name, if self.key.is_some() { &sealed } else { content });
        put.map_err(|error| not_written(&self.storage.display(&name), error))
    }

    pub(super) fn sync(&self) -> Result<()> {
        self.storage.sync().map_err(|error| not_written("the archive was not synced", error))
    }

    /// **Errors**: `NotFound`; `Corrupted`; `NewerFormat`.
    pub(crate) fn manifest(&self, path: BackupPath) -> Result<BackupManifest> {
        self.read_manifest(path, None)
    }

    pub(super) fn begin_manifest(&self, path: BackupPath) -> BegunGet<'a> {
        self.storage.begin_get(ArchiveObject::Manifest(path).name())
    }

    pub(crate) fn begin_block(&self, block: &Block) -> BegunGet<'a> {
        self.storage
            .begin_get(ArchiveObject::Block(self.chain, self.block_name(&block.hash)).name())
    }

    pub(super) fn read_manifest(
        &self,
        path: BackupPath,
        begun: Option<BegunGet>,
    ) -> Result<BackupManifest> {
        let name = ArchiveObject::Manifest(path).name();
        let mut content = Vec::new();
        if !self.get(&name, begun, &mut content)? {
            return Err(super::point::not_found(&path.to_string()));
        }
        BackupManifest::decode(&content, path, &self.archive.display(&name))
    }

    /// Reads a block of a backup into `content`, and verifies its hash.
    pub(crate) fn read_block(
        &self,
        manifest: &BackupManifest,
        block: &Block,
        content: &mut Buffer,
    ) -> Result<()> {
        if manifest.inline_block.is_empty() {
            return self.read_stored_block(block, None, content);
        }
        content.reset(manifest.inline_block.len());
        content.extend_from_slice(&manifest.inline_block);
        self.unpack(&ArchiveObject::Manifest(manifest.path).name(), block, content)
    }

    pub(crate) fn read_stored_block(
        &self,
        block: &Block,
        begun: Option<BegunGet>,
        content: &mut Buffer,
    ) -> Result<()> {
        let name = ArchiveObject::Block(self.chain, self.block_name(&block.hash)).name();
        content.reset(block.bytes as usize + BackupKey::OVERHEAD_BYTES);
        if !self.get(&name, begun, content)? {
            return Err(self.lost(&name, "is missing"));
        }
        self.unpack(&name, block, content)
    }

    fn unpack(&self, name: &str, block: &Block, content: &mut Buffer) -> Result<()> {
        if !unpack(content, &block.hash, block.bytes) {
            return Err(self.lost(name, "is damaged: its content does not match its hash"));
        }
        if content.len() != block.bytes as usize {
            return Err(self.lost(name, "is intact, but the manifest gives it another length"));
        }
        Ok(())
    }

    fn get(&self, name: &str, begun: Option<BegunGet>, content: &mut Vec<u8>) -> Result<bool> {
        let mut found = match begun {
            Some(begun) => begun(content),
            None => self.storage.get(name, content),
        };
        for _ in 1..GET_ATTEMPTS {
            if found.as_ref().is_err_and(Error::is_temporary) {
                found = self.storage.get(name, content);
            }
        }
        if !found? {
            return Ok(false);
        }
        if self.key.is_some_and(|key| !key.open(name, content)) {
            return Err(self.lost(name, "is damaged, changed or swapped: it is not authentic"));
        }
        Ok(true)
    }

    /// Reads a manifest and its blocks. A read that indicates damage is repeated once, since the
    /// read itself may have been at fault.
    ///
    /// It begins after the first `read_count` blocks, and counts on.
    pub(super) fn verify(
        &self,
        path: BackupPath,
        read_count: &mut usize,
        proceed: Proceed,
    ) -> Result<()> {
        let manifest = twice(|| self.manifest(path))?;
        let mut content = Buffer::default();
        for block in manifest.snapshot.blocks.iter().skip(*read_count) {
            proceed()?;
            twice(|| self.read_block(&manifest, block, &mut content))?;
            *read_count += 1;
        }
        Ok(())
    }

    /// Whether a read has failed because of its object, which is damaged, cold or on a bad sector.
    /// A storage that is away or refuses this node would not answer for any other name either.
    /// The outage may have ended since the read, so the read must also fail `again`.
    pub(crate) fn is_unusable<T>(&self, error: &Error, again: impl FnOnce() -> Result<T>) -> bool {
        let answers = || self.storage.get(&format!("{ROOT}{}/probe", self.chain), &mut Vec::new());
        error.code == Code::Corrupted
            || matches!(error.code, Code::Io | Code::PermissionDenied)
                && answers().is_ok()
                && again().is_err()
    }

    pub(super) fn lost(&self, name: &str, what: &str) -> Error {
        let name = self.archive.display(name);
        Error::rejected(
            Code::Corrupted,
            format!("{name} {what}. The backups that need it are lost"),
        )
    }
}

/// Takes `count` items more than its caller has, so that the reads which they begin overlap.
pub(crate) fn read_ahead<T>(
    items: impl Iterator<Item = T>,
    count: usize,
) -> impl Iterator<Item = T> {
    let mut items = items.fuse();
    let mut taken = VecDeque::new();
    std::iter::from_fn(move || {
        taken.extend(items.by_ref().take(count - taken.len()));
        taken.pop_front()
    })
}

fn twice<T>(mut read: impl FnMut() -> Result<T>) -> Result<T> {
    read().or_else(|error| if error.code == Code::Corrupted { read() } else { Err(error) })
}

/// Adds the consequence and the remedy to an error from the archive.
fn not_written(what: &str, error: Error) -> Error {
    let message = format!(
        "{what}: {}. There is no new backup; the next one resumes from what the archive has now",
        error.message
    );
    Error { message, ..error }
}
