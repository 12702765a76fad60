//! Opens the store: scans the storage for snapshots, and determines which of them are usable.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::block::{BlockHash, BlockSizes};
use super::files::FileSetDisk;
use super::manifest::{Manifest, SnapshotPoint};
use super::registry::{SnapshotRegistry, StoredCondition};
use super::store::{
    BLOCKS, MANIFESTS, PARTIAL, SnapshotStore, block_name, mark_name, parse_group_id,
    parse_manifest_name,
};
use crate::log::RecoveredGroup;
use crate::os::memory::Buffer;
use crate::replica::{HeldGroup, SnapshotTrust, has_forgotten, has_released_log, is_tombstone};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};
use crate::types::storage::Storage;

/// After this many failed attempts, an unreadable manifest is treated as damaged.
const FAILED_READS_MAX: u32 = 10;

/// The state that a store needs until it has scanned its storage.
#[derive(Clone)]
pub(super) struct PendingScan {
    /// The content of the log when the node was opened.
    recovered: Arc<[RecoveredGroup]>,
    /// Consecutive attempts in which the manifests could be listed, but one could not be read.
    failed_reads: u32,
    /// Why the last attempt failed.
    failure: Option<Error>,
}

impl PendingScan {
    fn new(recovered: &[RecoveredGroup]) -> PendingScan {
        PendingScan { recovered: recovered.into(), failed_reads: 0, failure: None }
    }
}

impl SnapshotStore {
    /// Opens the store. Deletes incomplete and outdated snapshots, and those of groups that are
    /// not in the log.
    ///
    /// `recovered` is the content of the log: only a snapshot that is consistent with it is used. A
    /// damaged snapshot fails only its own group, through [`SnapshotStore::newest`]. New snapshots
    /// are split according to `block_sizes`. If the read of a manifest fails, the store is returned
    /// as by `open_later`, since one failure is no proof of damage.
    ///
    /// **Errors**: `NewerFormat`; any error from the storage.
    pub fn open(
        storage: Arc<dyn Storage>,
        recovered: &[RecoveredGroup],
        block_sizes: BlockSizes,
    ) -> Result<SnapshotStore> {
        SnapshotStore::open_with_files(storage, None, recovered, block_sizes)
    }

    /// Like `open`. If `storage` is the directory on `file_set_disk`, the large files of an on-disk
    /// state are received as files.
    pub fn open_with_files(
        storage: Arc<dyn Storage>,
        file_set_disk: Option<FileSetDisk>,
        recovered: &[RecoveredGroup],
        block_sizes: BlockSizes,
    ) -> Result<SnapshotStore> {
        let pending_scan = PendingScan::new(recovered);
        let store = SnapshotStore::new(storage, file_set_disk, pending_scan, block_sizes);
        match store.read_storage() {
            Err(_)
                if store
                    .pending_scan()
                    .as_ref()
                    .is_some_and(|pending_scan| pending_scan.failed_reads > 0) => {}
            read => read.and_then(|()| store.collect())?,
        }
        Ok(store)
    }

    /// Like `open`, but does not access the storage yet, which may be unresponsive. There are no
    /// snapshots, and none can be started, until [`SnapshotStore::read_storage`] has succeeded.
    pub fn open_later(
        storage: Arc<dyn Storage>,
        recovered: &[RecoveredGroup],
        block_sizes: BlockSizes,
    ) -> SnapshotStore {
        SnapshotStore::new(storage, None, PendingScan::new(recovered), block_sizes)
    }

    /// Whether the storage has been scanned successfully.
    pub fn is_open(&self) -> bool {
        self.pending_scan().is_none()
    }

    /// Scans the storage for snapshots. If this fails, retry later. Only one thread may call
    /// it at a time.
    ///
    /// **Errors**: `NewerFormat`; any error from the storage.
    pub fn read_storage(&self) -> Result<()> {
        let read = self.read_all();
        if let (Err(error), Some(pending_scan)) = (&read, self.pending_scan().as_mut()) {
            pending_scan.failure = Some(error.clone());
        }
        read
    }

    fn read_all(&self) -> Result<()> {
        let Some(PendingScan { recovered, .. }) = self.pending_scan().clone() else {
            return Ok(());
        };
        // Discard partial results from an earlier attempt.
        *self.registry() = SnapshotRegistry::new(&self.shared.invariants);
        for name in self.storage().list(BLOCKS)? {
            if let Some(hash) = name.strip_prefix(BLOCKS).and_then(BlockHash::parse) {
                self.registry().blocks.found(hash);
            }
        }
        if let Some(disk) = &self.shared.file_set_disk {
            for (group_id, id) in disk.list()? {
                self.registry().file_sets.found(group_id, id);
            }
        }
        let unreadable = self.find_manifests(&recovered)?;
        let marks = self.find_marks(&recovered)?;
        let needing = recovered.iter().filter(|held| needs_snapshot(held));
        let needing: Vec<GroupId> = needing.map(|held| held.group_id).collect();
        self.registry().keep_unidentified_blocks(&unreadable, &needing, marks);
        *self.pending_scan() = None;
        Ok(())
    }

    /// **Errors**: `Busy` until the storage has been scanned.
    pub(crate) fn check_open(&self) -> Result<()> {
        let Some(PendingScan { failure, .. }) = &*self.pending_scan() else { return Ok(()) };
        let message = "the snapshot storage has not listed its snapshots yet";
        let message = match failure {
            Some(error) => format!("{message}: {}", error.message),
            None => message.to_string(),
        };
        Err(Error::rejected(Code::Busy, message))
    }

    /// Like `check_open`, but fails only if an attempt to scan the storage has.
    pub(super) fn check_not_failing(&self) -> Result<()> {
        let has_failed =
            self.pending_scan().as_ref().is_some_and(|pending_scan| pending_scan.failure.is_some());
        if has_failed { self.check_open() } else { Ok(()) }
    }

    /// Whether the group can start without a snapshot, because the log had all its entries when the
    /// node was opened. Call this only while the store is not open.
    pub fn has_whole_log(&self, group_id: GroupId) -> bool {
        let pending_scan = self.pending_scan();
        let recovered = pending_scan.iter().flat_map(|pending_scan| pending_scan.recovered.iter());
        let mut of_group = recovered.filter(|held| held.group_id == group_id);
        of_group.all(|held| {
            held.has_whole_log() && SnapshotTrust::in_state(held, 0) == SnapshotTrust::Full
        })
    }

    /// Adds the snapshots to the registry. Returns those whose manifests cannot be read.
    fn find_manifests(&self, recovered: &[RecoveredGroup]) -> Result<Vec<(GroupId, Uuid)>> {
        let mut groups = BTreeSet::new();
        let mut unreadable = Vec::new();
        let mut last_resorts = Vec::new();
        for name in self.storage().list(MANIFESTS).inspect_err(|_| self.set_failed_reads(0))? {
            let Some((group_id, snapshot)) = parse_manifest_name(&name) else { continue };
            if is_orphaned(group_id, recovered) {
                self.storage().remove(&name)?;
                continue;
            }
            let held = recovered.iter().find(|held| held.group_id == group_id);
            if held.is_some_and(has_forgotten) {
                // The snapshot may belong to the forgotten history, or be the first of the new one.
                // The mark keeps its blocks for the next transfer. If there is no space for the
                // mark, the blocks are sent again.
                let _ = self.storage().put(&mark_name(group_id), &Index::MIN.to_le_bytes());
                self.storage().remove(&name)?;
                continue;
            }
            let found = match self.load(&name, group_id, snapshot) {
                Ok(manifest) => self.examine(&name, manifest, held),
                Err(error) if self.is_damage(&error) => {
                    unreadable.push((group_id, snapshot));
                    StoredCondition::Unreadable(error)
                }
                Err(error) => return Err(error),
            };
            if let StoredCondition::Incomplete { error, .. } | StoredCondition::Unreadable(error) =
                &found
            {
                tracing::error!(%error, "a snapshot cannot be read");
            }
            groups.insert(group_id);
            match found {
                // The keys are the same whether or not an entry is skipped.
                StoredCondition::Intact { manifest, is_consistent } if manifest.has_only_keys() => {
                    self.add_intact(manifest, is_consistent)
                }
                StoredCondition::Intact { manifest, is_consistent: true } => {
                    let index = manifest.point.index;
                    match held.map_or(SnapshotTrust::Never, |held| trust_in(held, index)) {
                        SnapshotTrust::LastResort => last_resorts.push(manifest),
                        trust => self.add_intact(manifest, trust == SnapshotTrust::Full),
                    }
                }
                found => self.registry().found(group_id, snapshot, found),
            }
        }
        last_resorts.sort_by_key(|manifest| Reverse(manifest.point.index));
        for manifest in last_resorts {
            let has_other = self.has_intact_snapshot(manifest.point.group_id);
            self.add_intact(manifest, !has_other);
        }
        for group_id in &groups {
            self.registry().mark_older_obsolete(*group_id, None);
        }
        // Make the removal of manifests durable before their blocks are removed.
        self.sync()?;
        Ok(unreadable)
    }

    /// Reads the ready snapshots of a group, newest first, until one is not found damaged.
    fn has_intact_snapshot(&self, group_id: GroupId) -> bool {
        let mut content = Buffer::default();
        loop {
            let Ok(Some(newest)) = self.registry().newest(group_id) else { return false };
            let read = newest.stored_blocks().try_for_each(|it| self.read_block(it, &mut content));
            match read {
                Err(error) if error.code == Code::Corrupted => {
                    self.registry().mark_damaged(group_id, newest.point.snapshot, error);
                }
                // Any other fault may pass, and a last resort is final. The operator decides.
                _ => return true,
            }
        }
    }

    fn add_intact(&self, manifest: Manifest, is_consistent: bool) {
        let SnapshotPoint { group_id, snapshot, .. } = manifest.point;
        self.registry().found(
            group_id,
            snapshot,
            StoredCondition::Intact { manifest, is_consistent },
        );
    }

    /// Whether an error means that the manifest is lost, as opposed to a transient storage failure.
    fn is_damage(&self, error: &Error) -> bool {
        let failed_reads =
            self.pending_scan().as_ref().map_or(0, |pending_scan| pending_scan.failed_reads);
        match error.code {
            Code::Corrupted => true,
            Code::Io if failed_reads >= FAILED_READS_MAX => true,
            Code::Io => {
                self.set_failed_reads(failed_reads + 1);
                false
            }
            _ => false,
        }
    }

    fn set_failed_reads(&self, count: u32) {
        if let Some(pending_scan) = self.pending_scan().as_mut() {
            pending_scan.failed_reads = count;
        }
    }

    fn find_marks(&self, recovered: &[RecoveredGroup]) -> Result<Vec<(GroupId, Index)>> {
        let mut marks = Vec::new();
        let mut content = Vec::new();
        for name in self.storage().list(PARTIAL)? {
            let Some(group_id) = name.strip_prefix(PARTIAL).and_then(parse_group_id) else {
                continue;
            };
            if is_orphaned(group_id, recovered) {
                self.storage().remove(&name)?;
            } else {
                // If the index is unreadable, use 0, so that the group's next snapshot
                // removes the mark.
                let is_read = self.storage().get(&name, &mut content).is_ok_and(|found| found);
                let index = if is_read { content.first_chunk().copied() } else { None };
                marks.push((group_id, index.map_or(0, Index::from_le_bytes)));
            }
        }
        Ok(marks)
    }

    fn load(&self, name: &str, group_id: GroupId, snapshot: Uuid) -> Result<Manifest> {
        let place = self.storage().display(name);
        let damaged = |what: &str| {
            Err(Error::rejected(Code::Corrupted, format!("{place} is damaged: {what}")))
        };
        let mut content = Vec::new();
        if !self.storage().get(name, &mut content)? {
            return damaged("it is missing now");
        }
        let manifest = Manifest::decode(&content, &place)?;
        if (manifest.point.group_id, manifest.point.snapshot) != (group_id, snapshot) {
            return damaged("it belongs to another snapshot");
        }
        Ok(manifest)
    }

    /// Checks the manifest `name` against the blocks in the storage, and against the log.
    fn examine(
        &self,
        name: &str,
        manifest: Manifest,
        held: Option<&RecoveredGroup>,
    ) -> StoredCondition {
        let registry = self.registry();
        let hashes = manifest.stored_blocks().map(|block| block.hash);
        let (present, missing): (Vec<_>, Vec<_>) =
            hashes.partition(|hash| registry.blocks.contains(hash));
        drop(registry);
        let Some(missing) = missing.first() else {
            let is_consistent = held.is_some_and(|held| fits(held, &manifest));
            return StoredCondition::Intact { manifest, is_consistent };
        };
        let storage = self.storage();
        let block = storage.display(&block_name(missing));
        let place = storage.display(name);
        let message = format!("{block} is missing, which {place} names");
        let error = Error::rejected(Code::Corrupted, message);
        StoredCondition::Incomplete { blocks: present.into(), error }
    }
}

/// Whether the group's state machine can only start from a snapshot that this node once had.
fn needs_snapshot(held: &RecoveredGroup) -> bool {
    held.unrestored.is_some_and(|(snapshot, _)| !snapshot.is_nil())
        || HeldGroup::of(held).is_ok_and(|held| held.snapshot_index_min.is_some())
            && !has_released_log(held)
}

/// Whether the group is absent from the log, or has only a tombstone: a later formation may have an
/// entry with the same index and term as a snapshot of the old one. A log without any groups was
/// probably lost, and the snapshots may be all that is left, so they are not orphaned.
fn is_orphaned(group_id: GroupId, recovered: &[RecoveredGroup]) -> bool {
    !recovered.is_empty()
        && recovered.iter().all(|held| held.group_id != group_id || is_tombstone(held))
}

/// A snapshot that fits the log may still have the effect of an entry that the group has skipped
/// since. The replica itself judges the one whose restore it repeats.
fn trust_in(held: &RecoveredGroup, index: Index) -> SnapshotTrust {
    match held.unrestored {
        Some(_) => SnapshotTrust::Full,
        None => SnapshotTrust::in_state(held, index),
    }
}

/// Whether a state machine restored from the snapshot can continue with this log. It can if the log
/// contains the snapshot's last entry, was compacted exactly there, or was reset to this snapshot.
fn fits(held: &RecoveredGroup, manifest: &Manifest) -> bool {
    let SnapshotPoint { index, term, snapshot, .. } = manifest.point;
    if let Some((unrestored, _)) = held.unrestored {
        return snapshot == unrestored;
    }
    if index == held.compacted_index {
        return term == held.compacted_term;
    }
    // A backup has no membership. Unless the log begins with it, it may belong to another history
    // with the same index and term.
    let is_backup = manifest.point.membership.is_empty();
    let inside = index > held.compacted_index && index <= held.last_index && !is_backup;
    let run = held.terms.iter().rev().find(|(_, first)| *first <= index);
    inside && run.is_some_and(|(of_run, _)| *of_run == term)
}
