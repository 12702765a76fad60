//! Opens the store: finds out which snapshots the storage has, and which of them are of use.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::block::{BlockHash, BlockSizes};
use super::catalog::Catalog;
use super::manifest::{Manifest, SnapshotPoint};
use super::store::{
    block_name, mark_name, parse_group_id, parse_manifest_name, SnapshotStore, BLOCKS, MANIFESTS,
    PARTIAL,
};
use crate::log::RecoveredGroup;
use crate::replica::{has_forgotten, is_tombstone, may_hold_skipped};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, Uuid};
use crate::types::storage::Storage;

/// After so many attempts, a manifest that cannot be read counts as damaged.
const FAILED_READS_MAX: u32 = 10;

/// What a store has to know until it has read its storage.
#[derive(Clone)]
pub(super) struct Unread {
    /// What the log held when the node was opened.
    recovered: Arc<[RecoveredGroup]>,
    /// How often in a row a manifest could not be read, although the storage did say which ones it has.
    failed_reads: u32,
    /// Why the last attempt has failed.
    failure: Option<Error>,
}

impl SnapshotStore {
    /// Opens the store. Deletes what is incomplete or outdated, and the snapshots of groups that the log does not know.
    ///
    /// `recovered` is what the log contains: only a snapshot that is consistent with it is used. A damaged snapshot is an
    /// error only for its own group, from [`SnapshotStore::newest`]. New snapshots have blocks of `block_sizes`.
    ///
    /// **Errors**: `NewerFormat`; those of the storage.
    pub fn open(
        storage: Arc<dyn Storage>,
        recovered: &[RecoveredGroup],
        block_sizes: BlockSizes,
    ) -> Result<SnapshotStore> {
        let unread =
            Unread { recovered: recovered.into(), failed_reads: FAILED_READS_MAX, failure: None };
        let store = SnapshotStore::new(storage, unread, block_sizes);
        store.read_storage()?;
        store.collect()?;
        Ok(store)
    }

    /// As `open`, but does not use the storage yet, which may not answer. There are no snapshots, and none can be begun, until
    /// [`SnapshotStore::read_storage`] has succeeded.
    pub fn open_later(
        storage: Arc<dyn Storage>,
        recovered: &[RecoveredGroup],
        block_sizes: BlockSizes,
    ) -> SnapshotStore {
        let unread = Unread { recovered: recovered.into(), failed_reads: 0, failure: None };
        SnapshotStore::new(storage, unread, block_sizes)
    }

    /// Whether the storage has said which snapshots it has.
    pub fn is_open(&self) -> bool {
        self.unread().is_none()
    }

    /// Finds out which snapshots the storage has. If this fails, call it again later. One thread at a time may do so.
    ///
    /// **Errors**: `NewerFormat`; those of the storage.
    pub fn read_storage(&self) -> Result<()> {
        let read = self.read_all();
        if let (Err(error), Some(unread)) = (&read, self.unread().as_mut()) {
            unread.failure = Some(error.clone());
        }
        read
    }

    fn read_all(&self) -> Result<()> {
        let Some(Unread { recovered, .. }) = self.unread().clone() else { return Ok(()) };
        // An earlier attempt may have found a part.
        *self.catalog() = Catalog::default();
        for name in self.storage().list(BLOCKS)? {
            if let Some(hash) = name.strip_prefix(BLOCKS).and_then(BlockHash::parse) {
                self.catalog().blocks.found(hash);
            }
        }
        self.find_manifests(&recovered)?;
        self.find_marks(&recovered)?;
        *self.unread() = None;
        Ok(())
    }

    /// **Errors**: `Busy` until the storage has said which snapshots it has.
    pub(crate) fn check_open(&self) -> Result<()> {
        let Some(Unread { failure, .. }) = &*self.unread() else { return Ok(()) };
        let message = "the snapshot storage has not said yet which snapshots it has";
        let message = match failure {
            Some(error) => format!("{message}: {}", error.message),
            None => message.to_string(),
        };
        Err(Error::rejected(Code::Busy, message))
    }

    /// Whether the group can start without a snapshot, since the log had all its entries when the node was opened.
    /// Ask only while the store is not open.
    pub fn has_whole_log(&self, group_id: GroupId) -> bool {
        let unread = self.unread();
        let recovered = unread.iter().flat_map(|unread| unread.recovered.iter());
        let mut of_group = recovered.filter(|held| held.group_id == group_id);
        of_group.all(RecoveredGroup::has_whole_log)
    }

    fn find_manifests(&self, recovered: &[RecoveredGroup]) -> Result<()> {
        let mut groups = BTreeSet::new();
        for name in self.storage().list(MANIFESTS).inspect_err(|_| self.set_failed_reads(0))? {
            let Some((group_id, snapshot)) = parse_manifest_name(&name) else { continue };
            if is_orphaned(group_id, recovered) {
                self.storage().remove(&name)?;
                continue;
            }
            let held = recovered.iter().find(|held| held.group_id == group_id);
            if held.is_some_and(has_forgotten) {
                // It may be of the forgotten history, or the first one of the new. The mark keeps its blocks for the next transfer.
                // Without space for the mark, the blocks are sent again.
                let _ = self.storage().put(&mark_name(group_id), &Index::MIN.to_le_bytes());
                self.storage().remove(&name)?;
                continue;
            }
            let found = match self.load(&name, group_id, snapshot) {
                Ok(manifest) => {
                    let fits = held.is_some_and(|held| fits(held, &manifest));
                    Ok((manifest, fits))
                }
                Err(error) if self.is_damage(&error) => {
                    tracing::error!(%error, "a snapshot cannot be read");
                    Err(error)
                }
                Err(error) => return Err(error),
            };
            self.catalog().found(group_id, snapshot, found);
            groups.insert(group_id);
        }
        groups.iter().for_each(|group_id| self.catalog().mark_older_obsolete(*group_id, None));
        // Blocks are removed next.
        self.sync()
    }

    /// Whether an error means that the manifest is lost. The storage may only be out of order for the moment.
    fn is_damage(&self, error: &Error) -> bool {
        let failed_reads = self.unread().as_ref().map_or(0, |unread| unread.failed_reads);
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
        if let Some(unread) = self.unread().as_mut() {
            unread.failed_reads = count;
        }
    }

    fn find_marks(&self, recovered: &[RecoveredGroup]) -> Result<()> {
        let (mut marks, mut content) = (Vec::new(), Vec::new());
        for name in self.storage().list(PARTIAL)? {
            let Some(group_id) = name.strip_prefix(PARTIAL).and_then(parse_group_id) else {
                continue;
            };
            if is_orphaned(group_id, recovered) {
                self.storage().remove(&name)?;
            } else {
                // Without a readable index, the next snapshot of the group ends it.
                let is_read = self.storage().get(&name, &mut content).is_ok_and(|found| found);
                let index = content.first_chunk().filter(|_| is_read).copied();
                marks.push((group_id, index.map_or(0, Index::from_le_bytes)));
            }
        }
        self.catalog().found_marks(marks);
        Ok(())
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
        let catalog = self.catalog();
        let missing = manifest.blocks.iter().find(|block| !catalog.blocks.contains(&block.hash));
        let missing = missing.copied();
        drop(catalog);
        match missing {
            None => Ok(manifest),
            Some(block) => {
                let block = self.storage().display(&block_name(&block.hash));
                let message = format!("{block} is missing, which {place} names");
                Err(Error::rejected(Code::Corrupted, message))
            }
        }
    }
}

/// Whether the log does not know the group, or has forgotten it: a later formation may have an entry with the same index and term as
/// a snapshot of the old one. If it knows no group at all, it was probably lost: the snapshots may be all that is
/// left.
fn is_orphaned(group_id: GroupId, recovered: &[RecoveredGroup]) -> bool {
    !recovered.is_empty()
        && recovered.iter().all(|held| held.group_id != group_id || is_tombstone(held))
}

/// Whether a state machine restored from the snapshot can continue with this log. It can if the log contains
/// the snapshot's last entry, was compacted exactly there, or was reset to this snapshot. A snapshot that was received and
/// never installed may come to fit later, so it must not have the effect of an entry that the group has skipped since.
fn fits(held: &RecoveredGroup, manifest: &Manifest) -> bool {
    let SnapshotPoint { index, term, snapshot, .. } = manifest.point;
    if let Some((unrestored, _)) = held.unrestored {
        return snapshot == unrestored;
    }
    if may_hold_skipped(held, index) {
        return false;
    }
    if index == held.compacted_index {
        return term == held.compacted_term;
    }
    // A backup names no members. If the log does not begin with it, it may be of another history with the same numbers.
    let is_backup = manifest.point.membership.is_empty();
    let inside = index > held.compacted_index && index <= held.last_index && !is_backup;
    let run = held.terms.iter().rev().find(|(_, first)| *first <= index);
    inside && run.is_some_and(|(of_run, _)| *of_run == term)
}
