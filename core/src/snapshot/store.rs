//! The snapshots of a node in its storage: blocks, manifests, and marks for incoming snapshots.
//!
//! A snapshot is complete once its manifest is stored. Blocks are stored and synced before a
//! manifest references them, and removed after it. For each group, only the newest snapshot and
//! pinned ones are kept.
//!
//! A snapshot received from a peer is not used until the log has durably recorded that it replaced
//! this replica's state. After a crash before that point, the log still continues from the older
//! snapshot, so that one must not be deleted earlier.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::block::{BLOCK_BYTES_MAX, Block, BlockHash, BlockSizes};
use super::block_reader::BlockReader;
use super::block_table::BlockState;
use super::builder::SnapshotBuilder;
use super::compression::{compress, unpack};
use super::files::FileSetDisk;
use super::invariants::Invariants;
use super::manifest::{Manifest, SnapshotPoint};
use super::opening::PendingScan;
use super::registry::SnapshotRegistry;
use super::running_calls::StorageCall;
use super::writer::StoreWriter;
use crate::deliberate::{Bug, is_on};
use crate::os::lock::{Mutex, MutexGuard, Signal};
use crate::os::memory::Buffer;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_COMPRESSION, GroupId, Index, Uuid};
use crate::types::storage::Storage;

pub(super) const BLOCKS: &str = "blocks/";
pub(crate) const MANIFESTS: &str = "manifests/";
pub(super) const PARTIAL: &str = "partial/";
/// The prefixes of all object names, without the `/`.
pub(super) const FOLDERS: [&str; 3] = ["blocks", "manifests", "partial"];

/// The snapshots of all groups of a node. Clones share one store.
///
/// **Threads**: every method may be called from any thread. `newest`, `list`, `pin`, `holds`,
/// `forget` and `installed` never access the storage. The others do unless documented otherwise, so
/// call them only on threads that may block.
#[derive(Clone)]
pub struct SnapshotStore {
    pub(super) shared: Arc<SharedStore>,
}

pub(super) struct SharedStore {
    storage: Arc<dyn Storage>,
    pub(super) file_set_disk: Option<FileSetDisk>,
    block_sizes: BlockSizes,
    registry: Mutex<SnapshotRegistry>,
    pub(super) invariants: Invariants,
    /// `None` once the storage has been scanned.
    pending_scan: Mutex<Option<PendingScan>>,
    /// A read has found a block missing or damaged since [`SnapshotStore::take_new_damage`].
    has_new_damage: AtomicBool,
    has_compression: AtomicBool,
    pub(super) collector: OnceLock<Collector>,
    /// The least that the last received snapshot of a group needed, if it did not fit.
    pub(super) needs: Mutex<BTreeMap<GroupId, u64>>,
    wait_fn: OnceLock<WaitFn>,
}

type Collector = Box<dyn Fn(SnapshotStore) + Send + Sync>;
type WaitFn = Box<dyn Fn(&Signal) + Send + Sync>;

impl SnapshotStore {
    pub(super) fn new(
        storage: Arc<dyn Storage>,
        file_set_disk: Option<FileSetDisk>,
        pending_scan: PendingScan,
        block_sizes: BlockSizes,
    ) -> SnapshotStore {
        let invariants = Invariants::default();
        let registry = Mutex::new(SnapshotRegistry::new(&invariants));
        let pending_scan = Mutex::new(Some(pending_scan));
        let shared = SharedStore {
            storage,
            file_set_disk,
            block_sizes,
            registry,
            invariants,
            pending_scan,
            has_new_damage: Default::default(),
            has_compression: Default::default(),
            collector: Default::default(),
            needs: Default::default(),
            wait_fn: Default::default(),
        };
        SnapshotStore { shared: Arc::new(shared) }
    }

    /// Sets the node's `snapshot_compression`, for the snapshots that begin from now on.
    pub fn set_compression(&self, has_compression: bool) {
        self.shared.has_compression.store(has_compression, Ordering::Relaxed);
    }

    pub(crate) fn has_compression(&self) -> bool {
        self.shared.has_compression.load(Ordering::Relaxed)
    }

    /// Whether this node compresses the blocks that it stores for a group of this level.
    pub(crate) fn compresses_at(&self, feature_level: u32) -> bool {
        self.has_compression() && feature_level >= FEATURE_LEVEL_COMPRESSION
    }

    /// Fails once an invariant of the store was violated. Never blocks.
    pub(crate) fn check_invariants(&self) -> Result<()> {
        let is_intact = !self.shared.registry.has_seen_panic();
        self.shared.invariants.assert(is_intact, "no panic interrupts a change of the registry");
        self.shared.invariants.check()
    }

    /// Delegates the deletion of old snapshots to `collector`, so that it does not run on the
    /// thread of a finishing reader or writer. The collector receives this store, and must
    /// call [`SnapshotStore::collect_quietly`] on a thread that may block. Only the first call
    /// has an effect.
    pub fn collect_with(&self, collector: impl Fn(SnapshotStore) + Send + Sync + 'static) {
        let _ = self.shared.collector.set(Box::new(collector));
    }

    /// Sets the function with which threads wait for each other. `wait_fn` may return before the
    /// signal is given. Only the first call has an effect.
    pub(crate) fn wait_with(&self, wait_fn: impl Fn(&Signal) + Send + Sync + 'static) {
        let _ = self.shared.wait_fn.set(Box::new(wait_fn));
    }

    pub(super) fn wait(&self, signal: &Signal) {
        match self.shared.wait_fn.get() {
            Some(wait_fn) => wait_fn(signal),
            None => signal.wait(Duration::MAX),
        }
    }

    /// Begins a snapshot of this node's own state. If the writer is dropped unfinished,
    /// nothing is kept.
    ///
    /// **Errors**: `InvalidArgument` if the point is not valid; `Busy` if the snapshot exists or is
    /// being written; any error from the storage.
    pub fn begin(&self, point: SnapshotPoint) -> Result<StoreWriter> {
        let builder = SnapshotBuilder::begin(self.clone(), point, false)?;
        Ok(StoreWriter::new(builder, self.shared.block_sizes))
    }

    /// Begins a snapshot from an external source. If it is dropped unfinished, its blocks are kept
    /// for the next attempt. It is used only after [`SnapshotStore::installed`] is called.
    pub(crate) fn begin_received(&self, point: SnapshotPoint) -> Result<SnapshotBuilder> {
        SnapshotBuilder::begin(self.clone(), point, true)
    }

    /// Records that an on-disk state machine has the state up to `index` durably. The received
    /// snapshots are then no longer needed, and the next `collect` deletes them. Never
    /// accesses the storage.
    pub fn outdated(&self, group_id: GroupId, index: Index) {
        self.registry().mark_outdated(group_id, index);
    }

    /// The block sizes for new snapshots.
    pub fn block_sizes(&self) -> BlockSizes {
        self.shared.block_sizes
    }

    /// The newest snapshot from which this replica's state machine can start.
    ///
    /// **Errors**: `Corrupted` if a snapshot of the group is damaged and no newer one was completed
    /// since; `Busy` if the storage has not been scanned yet, and the log does not have all entries
    /// of the group.
    pub fn newest(&self, group_id: GroupId) -> Result<Option<Arc<Manifest>>> {
        if let Err(error) = self.check_open() {
            return if self.has_whole_log(group_id) { Ok(None) } else { Err(error) };
        }
        self.registry().newest(group_id)
    }

    /// Every complete snapshot of a group, oldest first, received ones included.
    pub fn list(&self, group_id: GroupId) -> Vec<Arc<Manifest>> {
        self.registry().list(group_id)
    }

    /// The total state size of all complete snapshots in bytes. They use less space if they
    /// share blocks.
    pub fn total_bytes(&self) -> u64 {
        self.registry().sizes().sum()
    }

    /// The state size of the largest complete snapshot in bytes. Never accesses the storage.
    pub(crate) fn largest_bytes(&self) -> u64 {
        self.registry().sizes().max().unwrap_or(0)
    }

    /// Activates a received snapshot. Call it once the log's reset record that names the snapshot
    /// is durable. The next `collect` deletes the older ones.
    pub fn installed(&self, group_id: GroupId, snapshot: Uuid) {
        self.registry().confirm(group_id, snapshot);
    }

    /// Keeps a snapshot from being deleted until the pin is dropped.
    ///
    /// **Errors**: `InvalidArgument` if there is no such complete snapshot.
    pub fn pin(&self, group_id: GroupId, snapshot: Uuid) -> Result<SnapshotPin> {
        // Until the store is open, the next scan replaces the registry, and would lose the pin.
        let manifest = if self.is_open() { self.registry().pin(group_id, snapshot) } else { None };
        match manifest {
            Some(manifest) => Ok(SnapshotPin { store: self.clone(), manifest }),
            None => Err(Error::rejected(
                Code::InvalidArgument,
                format!(
                    "there is no snapshot {snapshot} of group {group_id} on this node (any more)"
                ),
            )),
        }
    }

    /// Opens a snapshot for reading. It stays pinned until the reader is dropped. Never
    /// accesses the storage.
    ///
    /// **Errors**: as `pin`.
    pub fn open_reader(&self, group_id: GroupId, snapshot: Uuid) -> Result<BlockReader> {
        Ok(BlockReader::new(self.pin(group_id, snapshot)?))
    }

    /// Opens the newest snapshot of a group for reading.
    ///
    /// **Errors**: `InvalidArgument` if there is none, or the storage has not been scanned yet;
    /// otherwise as `newest`.
    pub fn open_newest(&self, group_id: GroupId) -> Result<BlockReader> {
        let is_open = self.is_open();
        let mut registry = self.registry();
        let newest = if is_open { registry.newest(group_id)? } else { None };
        let manifest = newest.and_then(|newest| registry.pin(group_id, newest.point.snapshot));
        drop(registry);
        match manifest {
            Some(manifest) => Ok(BlockReader::new(SnapshotPin { store: self.clone(), manifest })),
            None => {
                let message = format!("there is no snapshot of group {group_id} on this node");
                Err(Error::rejected(Code::InvalidArgument, message))
            }
        }
    }

    /// Deletes a received snapshot that the replica did not use, as soon as nothing pins it. A
    /// snapshot in use is kept, because a peer may have resent one that was installed long ago.
    pub fn remove(&self, group_id: GroupId, snapshot: Uuid) -> Result<()> {
        self.forget(group_id, snapshot);
        self.collect()
    }

    /// Like `remove`, but never blocks: the next [`SnapshotStore::collect`] deletes the snapshot.
    pub fn forget(&self, group_id: GroupId, snapshot: Uuid) {
        self.registry().mark_unconfirmed_obsolete(group_id, snapshot);
    }

    /// Records that a block of a snapshot could not be read. If a peer resends the snapshot, only
    /// the missing blocks are transferred. Never accesses the storage.
    pub fn damaged(&self, group_id: GroupId, snapshot: Uuid, error: Error) {
        self.registry().mark_damaged(group_id, snapshot, error);
    }

    /// Whether a block of a snapshot was found missing or damaged. Never accesses the storage.
    pub fn has_damaged_block(&self, group_id: GroupId, snapshot: Uuid) -> bool {
        let manifests = self.list(group_id);
        let Some(held) = manifests.iter().find(|held| held.point.snapshot == snapshot) else {
            return false;
        };
        let registry = self.registry();
        held.block_hashes().iter().any(|hash| registry.blocks.has_failed(hash))
    }

    /// The complete snapshots of all groups that have such a block.
    pub fn with_damaged_blocks(&self) -> Vec<(GroupId, Uuid)> {
        self.registry().with_failed_blocks()
    }

    /// Whether such a block was found since the last call. Never accesses the storage.
    pub fn take_new_damage(&self) -> bool {
        self.shared.has_new_damage.swap(false, Ordering::AcqRel)
    }

    /// Whether this node has the complete snapshot.
    pub fn holds(&self, group_id: GroupId, snapshot: Uuid) -> bool {
        self.list(group_id).iter().any(|held| held.point.snapshot == snapshot)
    }

    /// Deletes every snapshot of a group. Call it once the group's removal from the log is durable.
    /// In the opposite order, a crash would leave a compacted log without its snapshot.
    ///
    /// **Errors**: `Busy` if one is still in use, or the storage has not been scanned yet; any
    /// error from the storage.
    pub fn remove_group(&self, group_id: GroupId) -> Result<()> {
        self.check_open()?;
        self.registry().mark_group_obsolete(group_id);
        self.collect()?;
        if !self.registry().has_group(group_id) {
            return Ok(());
        }
        let message = format!("a snapshot of group {group_id} is still in use: try again");
        Err(Error::rejected(Code::Busy, message))
    }

    /// The snapshot at this point, if this node has all of it. A peer resends a snapshot if it did
    /// not learn that the transfer succeeded.
    pub(super) fn complete(&self, point: &SnapshotPoint) -> Option<Arc<Manifest>> {
        let manifests = self.list(point.group_id);
        manifests.into_iter().find(|held| held.point == *point && held.files.is_none())
    }

    /// Whether the storage has no blocks.
    pub(super) fn has_no_blocks(&self) -> bool {
        self.registry().blocks.is_empty()
    }

    /// Whether a snapshot with this block probably need not put it.
    pub(crate) fn may_have_block(&self, hash: &BlockHash) -> bool {
        self.registry().blocks.may_be_intact(hash)
    }

    /// Adds a reference to a block, and returns whether the storage has it. If not, the
    /// caller must put it.
    ///
    /// **Errors**: `Corrupted` if the storage has the block with a different length.
    pub(super) fn use_block(&self, block: &Block) -> Result<bool> {
        let mut registry = self.registry_without(&StorageCall::Remove(block_name(&block.hash)));
        registry.blocks.add_use(block.hash);
        let state = registry.blocks.state(block);
        drop(registry);
        match state {
            None => {
                let message = format!("block {} does not have {} bytes", block.hash, block.bytes);
                Err(Error::rejected(Code::Corrupted, message))
            }
            Some(BlockState::Missing | BlockState::Failed) => Ok(false),
            Some(BlockState::Stored) => Ok(true),
            Some(BlockState::Found) => Ok(self.read_block(block, &mut Buffer::default()).is_ok()),
        }
    }

    /// Stores a block that is in use. If there is no space, discards the blocks of
    /// interrupted transfers. Adds the length of the object to `put_bytes`, also if that fails.
    pub(super) fn put_block(
        &self,
        hash: &BlockHash,
        content: &[u8],
        compresses: bool,
        put_bytes: &mut u64,
    ) -> Result<()> {
        let mut registry = self.registry_without(&StorageCall::Put(*hash));
        self.shared.invariants.assert(registry.blocks.is_used(hash), "only a used block is put");
        if registry.blocks.is_trusted(hash) {
            return Ok(());
        }
        // Even if the put fails, the storage may have the block, so it must be removed eventually.
        registry.blocks.failed(*hash);
        let failed_syncs = registry.blocks.failed_syncs();
        let _running = self.begin_call(&mut registry, StorageCall::Put(*hash));
        drop(registry);
        let frame = if compresses { compress(content) } else { None };
        let object = frame.as_deref().map_or(content, Vec::as_slice);
        *put_bytes += object.len() as u64;
        self.put(&block_name(hash), object)?;
        if compresses {
            self.registry().blocks.set_compressed_bytes(hash, object.len());
        }
        self.registry().blocks.stored(*hash, failed_syncs);
        Ok(())
    }

    pub(super) fn put_manifest(&self, manifest: &Manifest) -> Result<()> {
        let SnapshotPoint { group_id, snapshot, .. } = manifest.point;
        self.registry().begin_manifest(group_id, snapshot);
        self.put(&manifest_name(group_id, snapshot), &manifest.encode())
    }

    /// Stores a mark for an incoming snapshot, so that its blocks are kept after a restart.
    pub(super) fn put_mark(&self, group_id: GroupId, index: Index) -> Result<()> {
        let name = mark_name(group_id);
        self.registry_without(&StorageCall::Remove(name.clone())).marked(group_id, index);
        self.put(&name, &index.to_le_bytes())
    }

    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.with_room(|| self.storage().put(name, content))
    }

    /// If `attempt` finds no space, discards what interrupted transfers have left, and repeats it.
    pub(super) fn with_room(&self, attempt: impl Fn() -> Result<()>) -> Result<()> {
        self.check_invariants()?;
        let put = attempt();
        let is_full = put.as_ref().is_err_and(|error| error.code == Code::NoSpace);
        if !is_full || !self.registry().forget_all_partial() {
            return put;
        }
        self.collect_quietly();
        // A file system may not free the space of deleted files until a sync.
        self.sync()?;
        attempt()
    }

    /// Reads a block into `content` and verifies its hash. If that fails, a new snapshot with the
    /// same block stores it again.
    pub(super) fn read_block(&self, block: &Block, content: &mut Buffer) -> Result<()> {
        let is_used = self.registry().blocks.is_used(&block.hash);
        self.shared.invariants.assert(is_used, "a block is in use while it is read");
        content.grow_to(block.bytes as usize);
        let name = block_name(&block.hash);
        let is_found = self.storage().get(&name, content)?;
        let object_bytes = content.len();
        let what = if !is_found {
            self.registry().blocks.failed(block.hash);
            "is missing"
        } else if unpack(content, &block.hash, block.bytes) && content.len() == block.bytes as usize
            || is_on(Bug::ReadDamagedBlocks)
        {
            self.registry().blocks.verified(block.hash);
            if object_bytes < content.len() {
                self.registry().blocks.set_compressed_bytes(&block.hash, object_bytes);
            }
            return Ok(());
        } else {
            self.registry().blocks.damaged(block.hash);
            "is damaged: its content does not match the hash in its name"
        };
        self.shared.has_new_damage.store(true, Ordering::Release);
        let message = format!("{} {what}", self.storage().display(&name));
        Err(Error::rejected(Code::Corrupted, message))
    }

    /// Reads a block that nothing relies on. Returns whether it is there and intact.
    pub(super) fn read_if_intact(&self, hash: &BlockHash, content: &mut Buffer) -> bool {
        content.grow_to(self.block_sizes().bytes_max as usize);
        let is_read = self.storage().get(&block_name(hash), content).is_ok_and(|found| found);
        is_read && unpack(content, hash, BLOCK_BYTES_MAX)
    }

    /// Makes earlier puts and removals durable.
    pub(super) fn sync(&self) -> Result<()> {
        let mut registry = self.registry_without(&StorageCall::Sync);
        let blocks = registry.blocks.take_unsynced();
        let _running = self.begin_call(&mut registry, StorageCall::Sync);
        drop(registry);
        let synced = self.storage().sync();
        if let Err(error) = &synced {
            self.registry().blocks.sync_failed(blocks, error.clone());
        }
        synced
    }

    pub(super) fn registry(&self) -> MutexGuard<'_, SnapshotRegistry> {
        self.shared.registry.lock()
    }

    pub(super) fn pending_scan(&self) -> MutexGuard<'_, Option<PendingScan>> {
        self.shared.pending_scan.lock()
    }

    pub(super) fn storage(&self) -> &dyn Storage {
        &*self.shared.storage
    }
}

/// Keeps a snapshot in the storage.
///
/// **Threads**: dropping the last pin of an outdated snapshot triggers its deletion: see
/// [`SnapshotStore::collect_with`].
pub struct SnapshotPin {
    store: SnapshotStore,
    manifest: Arc<Manifest>,
}

impl SnapshotPin {
    pub fn manifest(&self) -> &Arc<Manifest> {
        &self.manifest
    }

    pub(super) fn store(&self) -> &SnapshotStore {
        &self.store
    }
}

impl Drop for SnapshotPin {
    fn drop(&mut self) {
        self.store.unpin(self.manifest.point.group_id, self.manifest.point.snapshot);
    }
}

pub(super) fn block_name(hash: &BlockHash) -> String {
    format!("{BLOCKS}{hash}")
}

pub(super) fn manifest_name(group_id: GroupId, snapshot: Uuid) -> String {
    format!("{MANIFESTS}{group_id}-{snapshot}")
}

pub(super) fn mark_name(group_id: GroupId) -> String {
    format!("{PARTIAL}{group_id}")
}

pub(super) fn parse_manifest_name(name: &str) -> Option<(GroupId, Uuid)> {
    let (group_id, snapshot) = name.strip_prefix(MANIFESTS)?.split_once('-')?;
    let group_id = parse_group_id(group_id)?;
    let snapshot = snapshot.parse().ok()?;
    (manifest_name(group_id, snapshot) == name).then_some((group_id, snapshot))
}

pub(super) fn parse_group_id(text: &str) -> Option<GroupId> {
    let group_id: GroupId = text.parse().ok()?;
    (group_id != 0 && group_id.to_string() == text).then_some(group_id)
}

#[cfg(test)]
mod tests;
