//! Tracks which blocks the storage has, with a reference count for each. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::block::{Block, BlockHash};
use super::invariants::Invariants;
use crate::deliberate::{Bug, is_on};
use crate::types::error::Error;

pub(super) struct BlockTable {
    invariants: Invariants,
    blocks: BTreeMap<BlockHash, BlockEntry>,
    /// Unreferenced blocks that the storage may still have.
    unused: BTreeSet<BlockHash>,
    /// Blocks that were stored since the last sync.
    unsynced: Vec<BlockHash>,
    /// How many syncs have failed.
    failed_syncs: u64,
    /// Why the last of them has failed.
    sync_failure: Option<Error>,
    /// How many blocks were found with a wrong content.
    damage_count: u64,
}

#[derive(Clone, Copy)]
struct BlockEntry {
    uses: u64,
    state: BlockState,
    /// The length of the block; 0 if it is not known yet.
    bytes: u32,
    /// The length that compression leaves of it; 0 if it is not known.
    compressed_bytes: u32,
    /// The table's `damage_count` when the block was last stored or verified.
    trusted_at: u64,
}

/// The known state of a block in the storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockState {
    /// It was never stored.
    Missing,
    /// Storing, syncing or reading it failed: store it again.
    Failed,
    /// It was found at startup, or another block was found damaged since: verify it before
    /// relying on it.
    Found,
    Stored,
}

impl BlockEntry {
    fn new(state: BlockState) -> BlockEntry {
        BlockEntry { uses: 0, state, bytes: 0, compressed_bytes: 0, trusted_at: 0 }
    }

    fn state_at(&self, damage_count: u64) -> BlockState {
        match self.state {
            BlockState::Stored if self.trusted_at < damage_count => BlockState::Found,
            state => state,
        }
    }
}

impl BlockTable {
    pub(super) fn new(invariants: &Invariants) -> BlockTable {
        BlockTable {
            invariants: invariants.clone(),
            blocks: BTreeMap::new(),
            unused: BTreeSet::new(),
            unsynced: Vec::new(),
            failed_syncs: 0,
            sync_failure: None,
            damage_count: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.blocks.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Adds a block that exists in the storage but was not stored since startup.
    pub(super) fn found(&mut self, hash: BlockHash) {
        let is_trusted = is_on(Bug::TrustBlocksFoundAtTheStart);
        let state = if is_trusted { BlockState::Stored } else { BlockState::Found };
        let new = BlockEntry::new(state);
        if self.blocks.entry(hash).or_insert(new).uses == 0 {
            self.unused.insert(hash);
        }
    }

    pub(super) fn all(&self) -> Arc<[BlockHash]> {
        self.blocks.keys().copied().collect()
    }

    /// Whether the storage had the block at startup, or has received it since.
    pub(super) fn contains(&self, hash: &BlockHash) -> bool {
        self.blocks.contains_key(hash)
    }

    pub(super) fn is_used(&self, hash: &BlockHash) -> bool {
        self.blocks.get(hash).is_some_and(|entry| entry.uses > 0)
    }

    /// Whether a block was stored or found, and is not known to be damaged.
    pub(super) fn may_be_intact(&self, hash: &BlockHash) -> bool {
        let state = self.blocks.get(hash).map(|entry| entry.state);
        matches!(state, Some(BlockState::Found | BlockState::Stored))
    }

    /// Adds a reference to a block. The block is kept until every reference is released.
    pub(super) fn add_use(&mut self, hash: BlockHash) {
        let new = BlockEntry::new(BlockState::Missing);
        self.blocks.entry(hash).or_insert(new).uses += 1;
        self.unused.remove(&hash);
    }

    /// The state of a block that is in use. `None` if it is known to have a different length, in
    /// which case one of the two descriptions is wrong.
    pub(super) fn state(&mut self, block: &Block) -> Option<BlockState> {
        let entry = self.blocks.get_mut(&block.hash)?;
        if entry.bytes == 0 {
            entry.bytes = block.bytes;
        }
        (entry.bytes == block.bytes).then_some(entry.state_at(self.damage_count))
    }

    pub(super) fn compressed_bytes(&self, hash: &BlockHash) -> u32 {
        self.blocks.get(hash).map_or(0, |entry| entry.compressed_bytes)
    }

    pub(super) fn set_compressed_bytes(&mut self, hash: &BlockHash, bytes: usize) {
        if let Some(entry) = self.blocks.get_mut(hash) {
            entry.compressed_bytes = bytes as u32;
        }
    }

    pub(super) fn release(&mut self, hashes: &[BlockHash]) {
        for hash in hashes {
            self.invariants.assert(self.is_used(hash), "each use of a block is released once");
            let Some(entry) = self.blocks.get_mut(hash) else { continue };
            let forgets_others = entry.uses > 1 && is_on(Bug::DeleteASharedBlock);
            entry.uses = if forgets_others { 0 } else { entry.uses.saturating_sub(1) };
            match (entry.uses, entry.state) {
                (0, BlockState::Missing) => {
                    self.blocks.remove(hash);
                }
                (0, _) => {
                    self.unused.insert(*hash);
                }
                _ => {}
            }
        }
    }

    /// Records that the storage has the whole block. `failed_syncs` is the counter's value from
    /// before the block was stored or read.
    pub(super) fn stored(&mut self, hash: BlockHash, failed_syncs: u64) {
        self.invariants.assert(self.is_used(&hash), "a block is in use until it is stored");
        if failed_syncs == self.failed_syncs {
            self.set_state(hash, BlockState::Stored);
            self.unsynced.push(hash);
        }
    }

    pub(super) fn failed_syncs(&self) -> u64 {
        self.failed_syncs
    }

    /// The error of the last sync that has failed since the counter was `failed_syncs`.
    pub(super) fn sync_failure_since(&self, failed_syncs: u64) -> Option<&Error> {
        if self.failed_syncs == failed_syncs {
            return None;
        }
        self.sync_failure.as_ref()
    }

    /// Records that the sync for `blocks` failed. The kernel may report success for the next sync
    /// even though they are lost, along with any that were stored in the meantime.
    pub(super) fn sync_failed(&mut self, blocks: Vec<BlockHash>, error: Error) {
        self.failed_syncs += 1;
        self.sync_failure = Some(error);
        let meanwhile = self.take_unsynced();
        for hash in blocks.into_iter().chain(meanwhile) {
            self.failed(hash);
        }
    }

    /// Records that a block was read and is intact.
    pub(super) fn verified(&mut self, hash: BlockHash) {
        if self.may_be_intact(&hash) {
            self.set_state(hash, BlockState::Stored);
        }
    }

    /// Records that a block has a wrong content. Its cause may have damaged any other block.
    pub(super) fn damaged(&mut self, hash: BlockHash) {
        self.damage_count += 1;
        self.failed(hash);
    }

    pub(super) fn failed(&mut self, hash: BlockHash) {
        self.set_state(hash, BlockState::Failed);
    }

    pub(super) fn has_failed(&self, hash: &BlockHash) -> bool {
        self.blocks.get(hash).is_some_and(|entry| entry.state == BlockState::Failed)
    }

    pub(super) fn is_stored(&self, hash: &BlockHash) -> bool {
        self.blocks.get(hash).is_some_and(|entry| entry.state == BlockState::Stored)
    }

    /// Whether a block was stored or verified since any other was found damaged.
    pub(super) fn is_trusted(&self, hash: &BlockHash) -> bool {
        self.blocks.get(hash).is_some_and(|it| it.state_at(self.damage_count) == BlockState::Stored)
    }

    fn set_state(&mut self, hash: BlockHash, state: BlockState) {
        if let Some(entry) = self.blocks.get_mut(&hash) {
            entry.state = state;
            entry.trusted_at = self.damage_count;
        }
    }

    pub(super) fn has_unused(&self) -> bool {
        !self.unused.is_empty()
    }

    /// The blocks that no snapshot uses.
    pub(super) fn unused(&self) -> Arc<[BlockHash]> {
        self.unused.iter().copied().collect()
    }

    /// Takes the list of blocks that the next sync makes durable.
    pub(super) fn take_unsynced(&mut self) -> Vec<BlockHash> {
        std::mem::take(&mut self.unsynced)
    }

    /// Takes an unreferenced block, for the caller to remove from the storage.
    pub(super) fn take_unused(&mut self) -> Option<BlockHash> {
        let hash = self.unused.pop_first()?;
        let is_unused = self.blocks.remove(&hash).is_some_and(|entry| entry.uses == 0);
        self.invariants.assert(is_unused, "a block is deleted only when nothing uses it");
        Some(hash)
    }
}
