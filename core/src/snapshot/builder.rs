//! Adds a new snapshot to the store, block by block.

use std::sync::Arc;

use super::block::{Block, BlockHash};
use super::manifest::{Manifest, SnapshotPoint, BLOCKS_MAX};
use super::store::SnapshotStore;
use super::writer::BlockSink;
use crate::deliberate::{is_on, Bug};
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
            failed_syncs,
            is_finished: false,
        };
        if is_received {
            let SnapshotPoint { group_id, index, .. } = builder.point;
            builder.store.put_mark(group_id, index).map_err(not_stored)?;
        }
        Ok(builder)
    }

    /// For a snapshot that has no membership to tell the level of its group.
    pub(crate) fn set_feature_level(&mut self, feature_level: u32) {
        self.compresses = self.store.compresses_at(feature_level);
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
        self.store.use_block(&block)
    }

    /// Stores the content of a block that was added.
    pub(crate) fn put(&mut self, hash: &BlockHash, content: &[u8]) -> Result<()> {
        let put = self.store.put_block(hash, content, self.compresses);
        if put.as_ref().is_err_and(|error| error.code == Code::NoSpace) {
            // The log may need the space too.
            self.keeps_blocks = false;
        } else if put.as_ref().is_err_and(|error| error.code == Code::Io) {
            // A storage may report the failure again at its next sync, which is not to be that of a
            // later snapshot.
            let _ = self.store.sync();
        }
        put
    }

    /// Completes the snapshot. It is durable on return. A local snapshot replaces the older ones. A
    /// received one is not used before [`SnapshotStore::installed`].
    ///
    /// **Errors**: any error from the storage; `Stopped` if the snapshot was removed in
    /// the meantime.
    pub(crate) fn finish(mut self) -> Result<Arc<Manifest>> {
        self.sync()?;
        // The log is about to be compacted, so this is the last moment at which a loss is harmless.
        self.store.find_lost_blocks(&self.blocks)?;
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
        if !self.blocks.iter().all(|block| registry.blocks.is_stored(&block.hash)) {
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
        if !self.add(block)? {
            self.put(&block.hash, content)?;
        }
        Ok(())
    }
}

impl Drop for SnapshotBuilder {
    fn drop(&mut self) {
        let SnapshotPoint { group_id, snapshot, index, .. } = self.point;
        if !self.is_finished {
            let hashes: Arc<[BlockHash]> = self.blocks.iter().map(|block| block.hash).collect();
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
