//! Finds the objects that have disappeared from the storage while the node runs.
//!
//! The store would otherwise rely on them until the next start, when the log no longer has the
//! entries and the state machine no longer has the state. A listing may be outdated, so only a read
//! proves a loss.

use std::collections::BTreeSet;

use super::block::Block;
use super::manifest::{Manifest, SnapshotPoint};
use super::store::{BLOCKS, MANIFESTS, SnapshotStore, block_name, manifest_name};
use crate::os::memory::Buffer;
use crate::types::error::{Code, Result};
use crate::types::ids::{GroupId, Uuid};

/// The names of objects.
type ObjectNames = BTreeSet<String>;

/// Listing a name costs about as much as reading this many bytes, and opening an object as much as
/// listing this many names.
const BYTES_PER_NAME: u64 = 1024;
const NAMES_PER_OBJECT: u64 = 16;

/// The result of an audit.
pub struct Audit {
    /// The snapshots in use whose manifest, or one of whose blocks, is missing.
    pub lost: Vec<(GroupId, Uuid)>,
    /// How many objects were listed.
    pub object_count: usize,
}

impl SnapshotStore {
    /// Checks that the snapshots in use still exist. Does not verify their content, and ignores
    /// their files, which may belong to the state machine.
    ///
    /// **Errors**: any error from the storage.
    pub fn audit(&self) -> Result<Audit> {
        let ready = self.registry().ready();
        let mut listed = ObjectNames::from_iter(self.storage().list(MANIFESTS)?);
        if ready.iter().any(|manifest| !manifest.blocks.is_empty()) {
            listed.extend(self.storage().list(BLOCKS)?);
        }
        let mut lost = Vec::new();
        for manifest in ready {
            if self.is_lost(&manifest, &listed)? {
                lost.push((manifest.point.group_id, manifest.point.snapshot));
            }
        }
        Ok(Audit { lost, object_count: listed.len() })
    }

    /// Records which of these blocks the storage has lost, for example to the expiry rule of a
    /// bucket.
    pub(super) fn find_lost_blocks(&self, blocks: &[Block]) -> Result<()> {
        let cost = |block: &Block| NAMES_PER_OBJECT + u64::from(block.bytes) / BYTES_PER_NAME;
        // Thousands of small groups must not each list the blocks of all.
        let is_small = blocks.iter().map(cost).sum::<u64>() < self.registry().blocks.len() as u64;
        let listed = if is_small { Vec::new() } else { self.storage().list(BLOCKS)? };
        self.has_lost_any(unlisted(blocks.iter(), &ObjectNames::from_iter(listed))).map(drop)
    }

    fn is_lost(&self, manifest: &Manifest, listed: &ObjectNames) -> Result<bool> {
        let SnapshotPoint { group_id, snapshot, .. } = manifest.point;
        let name = manifest_name(group_id, snapshot);
        if listed.contains(&name) && unlisted(manifest.stored_blocks(), listed).next().is_none() {
            return Ok(false);
        }
        // A newer snapshot may have replaced it meanwhile.
        let Ok(_pin) = self.pin(group_id, snapshot) else { return Ok(false) };
        Ok(self.has_lost_any(unlisted(manifest.stored_blocks(), listed))?
            || !listed.contains(&name) && !self.storage().get(&name, &mut Vec::new())?)
    }

    /// Checks all of the blocks, so that the next snapshot stores each lost one again.
    fn has_lost_any<'a>(&self, blocks: impl Iterator<Item = &'a Block>) -> Result<bool> {
        let mut has_lost = false;
        let mut content = Buffer::default();
        for block in blocks {
            // A snapshot may be storing it again, which a read must not undo.
            let is_known = self.registry().blocks.has_failed(&block.hash);
            has_lost |= is_known
                || match self.read_block(block, &mut content) {
                    Err(error) if error.code != Code::Corrupted => return Err(error),
                    read => read.is_err(),
                };
        }
        Ok(has_lost)
    }
}

fn unlisted<'a>(
    blocks: impl Iterator<Item = &'a Block>,
    listed: &'a ObjectNames,
) -> impl Iterator<Item = &'a Block> {
    blocks.filter(|block| !listed.contains(&block_name(&block.hash)))
}
