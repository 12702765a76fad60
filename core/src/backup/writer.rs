//! Writes a state in this order: blocks, sync, manifest, sync. So a manifest never references a
//! block that could be lost in a power cut.
//!
//! The backup succeeds only if its chain is still the newest after that. A retention removes only
//! chains that are older than a backup it has seen, so it counts this one before it removes it.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::compression::{self, CompressionQueue, Helper};
use super::names::BackupPath;
use super::{Archive, Backup, BackupBaseline, BackupManifest, BackupOrigin, ChainTip};
use crate::deliberate::{Bug, is_on};
use crate::security::BackupKey;
use crate::snapshot::block::BlockHash;
use crate::snapshot::compression::compress;
use crate::snapshot::manifest::BLOCKS_MAX;
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{Block, Manifest, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_COMPRESSION, Uuid};
use crate::types::storage::{OBJECT_BYTES_MAX, Storage};

/// A longer block is split, because it may not fit into an object once it is encrypted.
const BLOCK_BYTES_MAX: usize = OBJECT_BYTES_MAX - BackupKey::OVERHEAD_BYTES;

/// A backup in progress. It keeps the hashes of all blocks in memory. If it is dropped unfinished,
/// its blocks stay in its chain, and the next backup reuses them.
pub(crate) struct BackupWriter {
    storage: Arc<dyn Storage>,
    keys: Arc<[BackupKey]>,
    /// Fails if the backup has been cancelled.
    proceed: Box<dyn Fn() -> Result<()> + Send>,
    origin: BackupOrigin,
    point: SnapshotPoint,
    last_entry_crc: Option<u32>,
    path: BackupPath,
    /// The newest state when this one began.
    newest: Option<BackupPath>,
    listed_count: usize,
    /// The names of the blocks that the chain has.
    present: BTreeSet<BlockHash>,
    blocks: Vec<Block>,
    stream_bytes: u64,
    compresses: bool,
    /// Blocks that count as present, and are not put yet.
    queue: CompressionQueue,
    /// The size in the archive of the blocks that it has put.
    written_bytes: u64,
}

impl BackupWriter {
    /// `id` identifies this call, because two backups of the same snapshot may run concurrently.
    pub(crate) fn begin(
        storage: Arc<dyn Storage>,
        keys: Arc<[BackupKey]>,
        baseline: &BackupBaseline,
        id: Uuid,
        origin: BackupOrigin,
        point: SnapshotPoint,
        proceed: Box<dyn Fn() -> Result<()> + Send>,
    ) -> Result<BackupWriter> {
        let id = crc32c::crc32c(&id.0);
        let chain = baseline.next_chain(origin.formation, id);
        let compresses = point.feature_level() >= FEATURE_LEVEL_COMPRESSION;
        let made_at_seconds = origin.made_at_seconds;
        let index = point.index;
        let path = BackupPath { chain, index, after: None, number: 1, made_at_seconds, id };
        Ok(BackupWriter {
            present: Archive::new(&*storage).listing(chain)?.blocks(chain).collect(),
            storage,
            keys,
            proceed,
            origin,
            point,
            last_entry_crc: None,
            path,
            newest: baseline.listing().newest_state(),
            listed_count: baseline.listing().object_count(),
            blocks: Vec::new(),
            stream_bytes: 0,
            compresses,
            queue: CompressionQueue::new(Box::new(drop)),
            written_bytes: 0,
        })
    }

    /// Notes the CRC of the state's last entry, without which another leader begins a new chain.
    pub(crate) fn set_last_entry_crc(&mut self, crc: u32) {
        self.last_entry_crc = Some(crc);
    }

    /// Lets other threads compress. Call it before the first block.
    pub(crate) fn helped_by(self, helper: Helper) -> BackupWriter {
        BackupWriter { queue: CompressionQueue::new(helper), ..self }
    }

    /// Where the increments that follow this state go.
    pub(crate) fn tip(&self) -> ChainTip {
        ChainTip::begin(self.path, self.origin.clone(), &self.point, self.listed_count)
    }

    /// Adds the next block of the state if the chain has it. Otherwise `take` must follow.
    pub(crate) fn reuse(&mut self, block: Block) -> Result<bool> {
        let name = self.archive().objects(self.path.chain)?.block_name(&block.hash);
        let is_present = self.present.contains(&name);
        if is_present {
            self.add(block)?;
        }
        Ok(is_present)
    }

    fn add(&mut self, block: Block) -> Result<()> {
        (self.proceed)()?;
        if self.blocks.len() == BLOCKS_MAX {
            let message =
                format!("a backup has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.blocks.push(block);
        self.stream_bytes += u64::from(block.bytes);
        Ok(())
    }

    fn put(&mut self, block: Block, content: &[u8]) -> Result<()> {
        self.add(block)?;
        let name = self.archive().objects(self.path.chain)?.block_name(&block.hash);
        self.present.insert(name);
        if self.compresses && content.len() >= compression::BLOCK_BYTES_MIN {
            self.queue.push(block.hash, content);
            return self.put_queued_while(CompressionQueue::is_full);
        }
        let frame = if self.compresses { compress(content) } else { None };
        self.put_object(&block.hash, frame.as_deref().map_or(content, Vec::as_slice))
    }

    fn put_queued_while(&mut self, is_due: fn(&CompressionQueue) -> bool) -> Result<()> {
        while is_due(&self.queue)
            && let Some(block) = self.queue.pop()
        {
            (self.proceed)()?;
            self.put_object(&block.hash, block.object())?;
        }
        Ok(())
    }

    fn put_object(&mut self, hash: &BlockHash, object: &[u8]) -> Result<()> {
        self.archive().objects(self.path.chain)?.put_block(hash, object)?;
        self.written_bytes += object.len() as u64;
        Ok(())
    }

    /// Completes the backup, which is durable on return. `None` if another backup or a removal has
    /// come in between, so that it must begin again.
    pub(crate) fn finish(mut self) -> Result<Option<Backup>> {
        self.put_queued_while(|_| true)?;
        let blocks = Arc::new(std::mem::take(&mut self.blocks));
        let archive = self.archive();
        let chain = self.path.chain;
        let objects = archive.objects(chain)?;
        if !is_on(Bug::NameBlocksBeforeTheyAreDurable) {
            objects.sync()?;
        }
        // A new chain displaces all others, which may have got a newer state meanwhile.
        let newest = archive.listing(chain.group_id)?.newest_state();
        if newest != self.newest && newest.is_some_and(|newest| newest.chain != chain) {
            return Ok(None);
        }
        let snapshot = Manifest {
            point: self.point.clone(),
            stream_bytes: self.stream_bytes,
            blocks,
            files: None,
            entries_bytes: 0,
        };
        let origin = self.origin.clone();
        let mut manifest = BackupManifest::full(self.path, origin, snapshot, self.written_bytes);
        manifest.last_entry_crc = self.last_entry_crc;
        objects.put_manifest(&manifest)?;
        objects.sync()?;
        confirm(archive, &[manifest])
    }

    fn archive(&self) -> Archive<'_> {
        Archive::new(&*self.storage).with_keys(&self.keys)
    }
}

/// Returns the last of the backups that were just added to a chain, if that chain is still whole
/// and the newest.
pub(crate) fn confirm(archive: Archive, added: &[BackupManifest]) -> Result<Option<Backup>> {
    let Some(last) = added.last() else { return Ok(None) };
    let chain = last.path.chain;
    let objects = archive.objects(chain)?;
    let listing = archive.listing(chain.group_id)?;
    let is_whole = if last.path.is_increment() {
        listing.reaches(chain, last.path.index)
    } else {
        objects.has_blocks(&listing, last)
    };
    if !is_whole {
        // The chain was removed meanwhile, perhaps too early to take these manifests with it.
        added.iter().rev().try_for_each(|manifest| objects.remove_manifest(manifest.path))?;
        return Ok(None);
    }
    if listing.newest_state().is_none_or(|newest| newest.chain != chain) {
        return Ok(None);
    }
    let written_bytes = added.iter().map(|manifest| manifest.written_bytes).sum();
    let backup = Backup { written_bytes, ..last.backup() };
    let Backup { group_id: group, index, bytes, name, .. } = &backup;
    tracing::info!(group, index, bytes, written_bytes, name, "a backup is stored");
    Ok(Some(backup))
}

/// Adds the blocks of a state.
impl BlockSink for BackupWriter {
    fn take(&mut self, content: &[u8]) -> Result<()> {
        for content in content.chunks(BLOCK_BYTES_MAX) {
            let block = Block::of(content);
            if !self.reuse(block)? {
                self.put(block, content)?;
            }
        }
        Ok(())
    }
}
