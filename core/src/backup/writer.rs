//! Writes a backup in this order: blocks, sync, manifest, sync. So a manifest never references a
//! block that could be lost in a power cut.
//!
//! The backup succeeds only if its chain is still the newest after that. A retention removes only
//! chains that are older than a backup it has seen, so it counts this one before it removes it.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::names::{ArchiveObject, BackupPath};
use super::{Archive, Backup, BackupBaseline, BackupManifest, BackupOrigin};
use crate::deliberate::{is_on, Bug};
use crate::snapshot::block::BlockHash;
use crate::snapshot::compression::compress;
use crate::snapshot::manifest::BLOCKS_MAX;
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{Block, Manifest, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// A backup in progress. It keeps the hashes of all blocks in memory. If it is dropped unfinished,
/// its blocks stay in its chain, and the next backup reuses them.
pub(crate) struct BackupWriter {
    storage: Arc<dyn Storage>,
    /// Fails if the backup has been cancelled.
    proceed: Box<dyn Fn() -> Result<()> + Send>,
    origin: BackupOrigin,
    point: SnapshotPoint,
    path: BackupPath,
    /// The newest backup when this one began.
    newest: Option<BackupPath>,
    /// The backup of which this one is an increment.
    base: Option<BackupManifest>,
    /// The blocks that the chain has.
    present: BTreeSet<BlockHash>,
    blocks: Vec<Block>,
    stream_bytes: u64,
    compresses: bool,
    /// The blocks that it has put: their plain length, and that in the archive.
    added_bytes: u64,
    written_bytes: u64,
}

impl BackupWriter {
    /// `id` identifies this call, because two backups of the same snapshot may run concurrently.
    pub(crate) fn begin(
        storage: Arc<dyn Storage>,
        baseline: &BackupBaseline,
        id: Uuid,
        origin: BackupOrigin,
        point: SnapshotPoint,
        proceed: Box<dyn Fn() -> Result<()> + Send>,
    ) -> Result<BackupWriter> {
        let id = crc32c::crc32c(&id.0);
        let chain = baseline.next_chain(origin.formation, id);
        let base = baseline.previous(origin.formation).filter(|it| it.path.chain == chain).cloned();
        let number = base.as_ref().map_or(1, |base| base.path.number.saturating_add(1));
        let made_at_seconds = origin.made_at_seconds;
        let path = BackupPath { chain, index: point.index, number, made_at_seconds, id };
        let present = Archive::new(&*storage).listing(chain)?.blocks(chain).collect();
        Ok(BackupWriter {
            storage,
            proceed,
            origin,
            point,
            path,
            newest: baseline.newest(),
            base,
            present,
            blocks: Vec::new(),
            stream_bytes: 0,
            compresses: false,
            added_bytes: 0,
            written_bytes: 0,
        })
    }

    pub(crate) fn with_compression(self, compresses: bool) -> BackupWriter {
        BackupWriter { compresses, ..self }
    }

    /// Adds the next block of the state. Returns whether the chain has it. If not, `put` must
    /// follow.
    pub(crate) fn add(&mut self, block: Block) -> Result<bool> {
        (self.proceed)()?;
        if self.blocks.len() == BLOCKS_MAX {
            let message =
                format!("a backup has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.blocks.push(block);
        self.stream_bytes += u64::from(block.bytes);
        Ok(self.present.contains(&block.hash))
    }

    /// Stores the content of a block that was added.
    pub(crate) fn put(&mut self, hash: BlockHash, content: &[u8]) -> Result<()> {
        let frame = if self.compresses { compress(content) } else { None };
        let object = frame.as_deref().map_or(content, Vec::as_slice);
        self.put_object(ArchiveObject::Block(self.path.chain, hash), object)?;
        self.present.insert(hash);
        self.added_bytes += content.len() as u64;
        self.written_bytes += object.len() as u64;
        Ok(())
    }

    /// The blocks that were added.
    pub(crate) fn blocks(&self) -> &[Block] {
        &self.blocks
    }

    /// Completes the backup, which is durable on return. `None` if another backup or a removal has
    /// come in between, so that it must begin again.
    pub(crate) fn finish(mut self) -> Result<Option<Backup>> {
        let blocks = Arc::new(std::mem::take(&mut self.blocks));
        if !is_on(Bug::NameBlocksBeforeTheyAreDurable) {
            self.sync()?;
        }
        let archive = Archive::new(&*self.storage);
        let chain = self.path.chain;
        // A new chain displaces all others, which may have got a newer state meanwhile.
        if self.base.is_none() {
            let newest = archive.listing(chain.group_id)?.newest();
            if newest != self.newest && newest.is_some_and(|newest| newest.chain != chain) {
                return Ok(None);
            }
        }
        let snapshot = Manifest {
            point: self.point.clone(),
            stream_bytes: self.stream_bytes,
            blocks,
            files: None,
        };
        let origin = self.origin.clone();
        let base = self.base.as_ref();
        let mut manifest = BackupManifest::new(self.path, origin, snapshot, self.added_bytes, base);
        manifest.written_bytes = self.written_bytes;
        self.put_object(ArchiveObject::Manifest(self.path), &manifest.encode())?;
        self.sync()?;

        let listing = archive.listing(chain.group_id)?;
        if !listing.has_blocks(chain, &manifest.snapshot.blocks) {
            // The chain was removed meanwhile, perhaps too early to take the manifest with it.
            self.storage.remove(&ArchiveObject::Manifest(self.path).name())?;
            return self.sync().map(|()| None);
        }
        if listing.newest().is_none_or(|newest| newest.chain != chain) {
            return Ok(None);
        }
        let backup = manifest.backup();
        let Backup { group_id: group, index, bytes, written_bytes, name, .. } = &backup;
        tracing::info!(group, index, bytes, written_bytes, name, "a backup is stored");
        Ok(Some(backup))
    }

    fn put_object(&self, object: ArchiveObject, content: &[u8]) -> Result<()> {
        let name = object.name();
        let path = || format!("{}: ", self.storage.display(&name));
        self.storage.put(&name, content).map_err(|error| not_written(&path(), error))
    }

    fn sync(&self) -> Result<()> {
        self.storage.sync().map_err(|error| not_written("the archive was not synced: ", error))
    }
}

/// Adds the consequence and the remedy to an error from the archive.
fn not_written(path: &str, error: Error) -> Error {
    let message = format!(
        "{path}{}. There is no new backup; the next one resumes from what the archive has now",
        error.message
    );
    Error { message, ..error }
}

/// Adds the blocks that a state machine writes directly into the archive.
impl BlockSink for BackupWriter {
    fn take(&mut self, content: &[u8]) -> Result<()> {
        let block = Block::of(content);
        if !self.add(block)? {
            self.put(block.hash, content)?;
        }
        Ok(())
    }
}
