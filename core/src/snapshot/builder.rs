//! Adds a new snapshot to the store, block by block.

use std::sync::Arc;

use super::block::{Block, BlockHash};
use super::files::FileSetWriter;
use super::manifest::{BLOCKS_MAX, Manifest, SnapshotPoint};
use super::room::SnapshotSize;
use super::store::{SnapshotStore, block_name};
use super::writer::BlockSink;
use crate::deliberate::{Bug, is_on};
use crate::os::memory::Buffer;
use crate::types::error::{Code, Error, Result};

/// A snapshot that is being written or received. It keeps the hashes of all blocks in memory.
///
/// If it is dropped unfinished, the blocks of a received snapshot are kept, so that the next
/// transfer sends only the rest. The blocks of a local snapshot are removed.
pub struct SnapshotBuilder {
    store: SnapshotStore,
    point: SnapshotPoint,
    is_received: bool,
    compresses: bool,
    /// Whether to keep the blocks if it is not finished.
    keeps_blocks: bool,
    blocks: Vec<Block>,
    stream_bytes: u64,
    entries_bytes: u64,
    /// Present if the large files of the stream are stored as files.
    files: Option<FileSetWriter>,
    /// For each block that `files` has taken, whether it is placed, and so is no object.
    is_placed: Vec<bool>,
    /// The least room that it needs: what it has stored or tried to, and what was announced.
    needed_bytes: u64,
    /// The number of failed syncs when the snapshot began.
    failed_syncs: u64,
    is_finished: bool,
}

impl SnapshotBuilder {
    pub(super) fn begin(
        store: SnapshotStore,
        point: SnapshotPoint,
        is_received: bool,
    ) -> Result<SnapshotBuilder> {
        point.check()?;
        store.check_open()?;
        let begin = || store.registry().begin(point.group_id, point.snapshot);
        // An earlier attempt with this id may have left a manifest that could not be deleted then.
        begin().or_else(|_| store.collect().and_then(|()| begin()))?;
        let failed_syncs = store.registry().blocks.failed_syncs();
        let builder = SnapshotBuilder {
            compresses: store.compresses_at(point.feature_level()),
            store,
            point,
            is_received,
            keeps_blocks: is_received && !is_on(Bug::DeleteWhatHasArrived),
            blocks: Vec::new(),
            stream_bytes: 0,
            entries_bytes: 0,
            files: None,
            is_placed: Vec::new(),
            needed_bytes: 0,
            failed_syncs,
            is_finished: false,
        };
        if is_received {
            let SnapshotPoint { group_id, index, .. } = builder.point;
            builder.store.put_mark(group_id, index).map_err(not_stored)?;
        }
        Ok(builder)
    }

    /// Stores the large files of the stream as files, if it may have any. That is only for a state
    /// machine on disk: any other needs the snapshot again, at each start and to send it.
    pub(super) fn keep_files(&mut self) {
        let SnapshotPoint { group_id, snapshot, .. } = self.point;
        let disk = self.store.shared.file_set_disk.clone();
        if let (Some(disk), true) = (disk, self.point.may_have_files()) {
            let set = self.store.registry().begin_files(group_id, snapshot);
            self.files = set.map(|set| FileSetWriter::new(disk, group_id, set));
        }
    }

    /// For a snapshot that has no membership to tell the level of its group.
    pub(crate) fn set_feature_level(&mut self, feature_level: u32) {
        self.compresses = self.store.compresses_at(feature_level);
    }

    /// Adds the next part of the entries, after the state machine's part.
    pub(crate) fn add_entries(&mut self, encoded: &[u8]) -> Result<()> {
        self.entries_bytes += encoded.len() as u64;
        self.add_blocks(encoded)
    }

    /// Ends the stream with these idempotency keys.
    pub(crate) fn add_keys(&mut self, keys: &[u8]) -> Result<()> {
        self.point.keys_bytes = keys.len() as u64;
        self.add_blocks(keys)
    }

    fn add_blocks(&mut self, bytes: &[u8]) -> Result<()> {
        let block_bytes = self.store.block_sizes().bytes_max as usize;
        bytes.chunks(block_bytes).try_for_each(|block| self.take(block))
    }

    /// Checks that a received snapshot fits, before its blocks arrive.
    ///
    /// **Errors**: `NoSpace`, with the bytes needed and free; any error from the storage.
    pub(crate) fn check_room(&mut self, size: &SnapshotSize) -> Result<()> {
        let SnapshotPoint { group_id, index, .. } = self.point;
        let missing_bytes = || match &self.files {
            Some(files) => size.file_bytes.saturating_sub(files.held_bytes()),
            None => self.store.missing_bytes(size, self.compresses),
        };
        if let Err(error) = self.store.with_room(|| self.store.check_room(missing_bytes())) {
            self.needed_bytes = self.needed_bytes.saturating_add(missing_bytes());
            self.on_no_space();
            return Err(error);
        }
        // The mark may have been discarded with the interrupted transfers.
        if !self.store.registry().is_marked(group_id) {
            self.store.put_mark(group_id, index)?;
        }
        Ok(())
    }

    fn on_no_space(&mut self) {
        // The log may need the space too.
        self.keeps_blocks = false;
        if self.is_received {
            self.store.shared.needs.lock().insert(self.point.group_id, self.needed_bytes);
        }
    }

    /// The length of the stream so far in bytes.
    pub(super) fn stream_bytes(&self) -> u64 {
        self.stream_bytes
    }

    /// Adds the next block of the stream. Returns whether the storage has it. If not,
    /// `put` must follow.
    pub(crate) fn add(&mut self, block: Block) -> Result<bool> {
        if self.blocks.len() == BLOCKS_MAX {
            let message =
                format!("a snapshot has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.store.shared.invariants.assert(block.is_possible(), "a block fits into a manifest");
        self.blocks.push(block);
        self.stream_bytes += u64::from(block.bytes);
        let is_stored = self.store.use_block(&block)?;
        if self.may_vanish(&block) {
            let message = "a removal of one of its blocks has timed out, and may still arrive";
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(is_stored)
    }

    fn may_vanish(&self, block: &Block) -> bool {
        self.store.storage().may_vanish(&block_name(&block.hash))
    }

    /// Whether the stream may be stored as files. Each block must then be passed to `put` or
    /// `reuse`, in order, even if the storage has it.
    pub(super) fn has_files(&self) -> bool {
        self.files.is_some()
    }

    /// Whether an earlier transfer may have left files.
    pub(super) fn has_earlier_files(&self) -> bool {
        self.files.as_ref().is_some_and(FileSetWriter::is_resumed)
    }

    /// Takes the block that was added last from the storage if it `is_stored`, or else from its
    /// place in the files. If that returns false, `content` is what the place holds instead.
    pub(super) fn reuse(&mut self, is_stored: bool, content: &mut Buffer) -> Result<bool> {
        let (Some(files), Some(&block)) = (&self.files, self.blocks.last()) else {
            return Ok(is_stored);
        };
        let is_read = is_stored && self.store.read_block(&block, content).is_ok();
        if !is_read {
            files.read_in_place(&self.blocks, content);
            if content.len() != block.bytes as usize || Block::of(content) != block {
                return Ok(false);
            }
        }
        self.store_block(&block.hash, content, !is_read).map(|()| true)
    }

    /// Stores the content of a block that was added.
    pub(crate) fn put(&mut self, hash: &BlockHash, content: &[u8]) -> Result<()> {
        self.store_block(hash, content, false)
    }

    fn store_block(&mut self, hash: &BlockHash, content: &[u8], is_in_place: bool) -> Result<()> {
        let put = match self.place(hash, content, is_in_place) {
            Ok(false) => {
                self.store.put_block(hash, content, self.compresses, &mut self.needed_bytes)
            }
            placed => {
                // It may have taken the place of bytes that were there.
                if !self.has_earlier_files() {
                    self.needed_bytes += content.len() as u64;
                }
                placed.map(drop)
            }
        };
        if put.as_ref().is_err_and(|error| error.code == Code::NoSpace) {
            self.on_no_space();
        } else if put.as_ref().is_err_and(|error| error.code == Code::Io) {
            // A storage may report the failure again at its next sync, which is not to be that of a
            // later snapshot.
            let _ = self.store.sync();
        }
        put
    }

    /// Returns whether the block is now in the files.
    fn place(&mut self, hash: &BlockHash, content: &[u8], is_in_place: bool) -> Result<bool> {
        let Some(files) = &mut self.files else { return Ok(false) };
        let number = self.is_placed.len();
        assert_eq!(self.blocks[number].hash, *hash, "blocks are placed in the order of the stream");
        self.store.with_room(|| files.check_space(content.len()))?;
        let is_placed = files.place(&self.blocks[..=number], content, is_in_place)?;
        self.is_placed.push(is_placed);
        if is_placed {
            self.store.registry().blocks.release(&[*hash]);
        }
        Ok(is_placed)
    }

    /// The blocks to which this holds a reference in the store.
    fn stored_blocks(&self) -> impl Iterator<Item = &Block> {
        let blocks = self.blocks.iter().enumerate();
        blocks.filter(|(number, _)| self.is_placed.get(*number) != Some(&true)).map(|(_, it)| it)
    }

    /// Completes the snapshot. It is durable on return. A local snapshot replaces the older ones. A
    /// received one is not used before [`SnapshotStore::installed`].
    ///
    /// **Errors**: any error from the storage; `Stopped` if the snapshot was removed in
    /// the meantime.
    pub(crate) fn finish(mut self) -> Result<Arc<Manifest>> {
        let files = self.files.as_mut().map(FileSetWriter::finish).transpose()?.flatten();
        self.sync()?;
        // The log is about to be compacted, so this is the last moment at which a loss is harmless.
        self.store.find_lost_blocks(&Vec::from_iter(self.stored_blocks().copied()))?;
        self.check_blocks()?;
        let bytes: u64 = self.blocks.iter().map(|block| u64::from(block.bytes)).sum();
        self.store
            .shared
            .invariants
            .assert(bytes == self.stream_bytes, "the blocks are the stream");
        let manifest = Arc::new(Manifest {
            point: self.point.clone(),
            stream_bytes: self.stream_bytes,
            blocks: Arc::new(std::mem::take(&mut self.blocks)),
            files: files.map(Arc::new),
            entries_bytes: self.entries_bytes,
        });
        let stored = self.store.put_manifest(&manifest);
        if let Err(error) = stored.and_then(|()| self.sync()) {
            self.blocks = manifest.blocks.to_vec();
            return Err(error);
        }
        if !self.store.registry().complete(manifest.clone(), !self.is_received) {
            self.blocks = manifest.blocks.to_vec();
            let message =
                format!("snapshot {} was removed while it was written", self.point.snapshot);
            return Err(Error::rejected(Code::Stopped, message));
        }
        self.is_finished = true;
        self.store.check_invariants()?;
        Ok(manifest)
    }

    fn sync(&self) -> Result<()> {
        if !(self.is_received && is_on(Bug::AnnounceASnapshotBeforeItIsDurable)) {
            self.store.sync()?;
        }
        self.check_blocks()
    }

    fn check_blocks(&self) -> Result<()> {
        let registry = self.store.registry();
        if let Some(Error { code, message, .. }) =
            registry.blocks.sync_failure_since(self.failed_syncs)
        {
            let message =
                format!("a sync of the snapshots failed while this one was written: {message}");
            return Err(Error::rejected(*code, message));
        }
        if !self.stored_blocks().all(|block| registry.blocks.is_stored(&block.hash)) {
            let message =
                "a block of the snapshot is damaged or missing; the next snapshot writes it again";
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(())
    }
}

/// Marks an error as one of the receiver's storage. That of a program may return any code, but in a
/// transfer `Busy` would blame an earlier one, and `Timeout` the connection.
pub(super) fn not_stored(error: Error) -> Error {
    match error.code {
        Code::NoSpace | Code::PermissionDenied | Code::ResourceExhausted | Code::Stopped => error,
        _ => Error { code: Code::Io, ..error },
    }
}

impl BlockSink for SnapshotBuilder {
    fn take(&mut self, content: &[u8]) -> Result<()> {
        let block = Block::of(content);
        if content.len() > 1 && self.may_vanish(&block) {
            // Its halves have other names.
            return content.chunks(content.len().div_ceil(2)).try_for_each(|half| self.take(half));
        }
        if !self.add(block)? {
            self.put(&block.hash, content)?;
        }
        Ok(())
    }
}

impl Drop for SnapshotBuilder {
    fn drop(&mut self) {
        let SnapshotPoint { group_id, snapshot, index, .. } = self.point;
        // The next transfer may take the file set as soon as the registry has it back.
        self.files = None;
        if !self.is_finished {
            let hashes: Arc<[BlockHash]> = self.stored_blocks().map(|block| block.hash).collect();
            let mut registry = self.store.registry();
            registry.give_up(group_id, snapshot, &hashes);
            if self.keeps_blocks {
                registry.keep_partial(group_id, index, hashes);
            } else {
                registry.blocks.release(&hashes);
            }
            if self.is_received && !self.keeps_blocks {
                registry.forget_partial(group_id);
            }
        }
        self.store.unpin(group_id, snapshot);
    }
}
