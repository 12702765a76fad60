//! Finds the objects that have disappeared from the storage while the node runs.
//!
//! The store would otherwise rely on them until the next start, when the log no longer has the
//! entries and the state machine no longer has the state. A listing may be outdated, so only a read
//! proves a loss.

use std::collections::BTreeSet;

use super::block::Block;
use super::manifest::{Manifest, SnapshotPoint};
use super::store::{block_name, manifest_name, SnapshotStore, BLOCKS, MANIFESTS};
use crate::types::error::{Code, Result};
use crate::types::ids::{GroupId, Uuid};

/// The names of objects.
type Listing = BTreeSet<String>;

impl SnapshotStore {
    /// Returns the snapshots in use whose manifest, or one of whose blocks, is missing. Does not
    /// verify the content of the others.
    ///
    /// **Errors**: any error from the storage.
    pub fn audit(&self) -> Result<Vec<(GroupId, Uuid)>> {
        let ready = self.catalog().ready();
        let mut listed = Listing::from_iter(self.storage().list(MANIFESTS)?);
        if ready.iter().any(|manifest| !manifest.blocks.is_empty()) {
            listed.extend(self.storage().list(BLOCKS)?);
        }
        let mut lost = Vec::new();
        for manifest in ready {
            if self.is_lost(&manifest, &listed)? {
                lost.push((manifest.point.group_id, manifest.point.snapshot));
            }
        }
        Ok(lost)
    }

    /// Records which of these blocks the storage has lost, for example to the expiry rule of a
    /// bucket.
    pub(super) fn find_lost_blocks(&self, blocks: &[Block]) -> Result<()> {
        let listed = Listing::from_iter(self.storage().list(BLOCKS)?);
        self.has_lost_any(unlisted(blocks, &listed)).map(drop)
    }

    fn is_lost(&self, manifest: &Manifest, listed: &Listing) -> Result<bool> {
        let SnapshotPoint { group_id, snapshot, .. } = manifest.point;
        let name = manifest_name(group_id, snapshot);
        if listed.contains(&name) && unlisted(&manifest.blocks, listed).next().is_none() {
            return Ok(false);
        }
        // A newer snapshot may have replaced it meanwhile.
        let Ok(_pin) = self.pin(group_id, snapshot) else { return Ok(false) };
        Ok(self.has_lost_any(unlisted(&manifest.blocks, listed))?
            || !listed.contains(&name) && !self.storage().get(&name, &mut Vec::new())?)
    }

    /// Checks all of the blocks, so that the next snapshot stores each lost one again.
    fn has_lost_any<'a>(&self, blocks: impl Iterator<Item = &'a Block>) -> Result<bool> {
        let (mut has_lost, mut content) = (false, Vec::new());
        for block in blocks {
            // A snapshot may be storing it again, which a read must not undo.
            let is_known = self.catalog().blocks.has_failed(&block.hash);
            has_lost |= is_known
                || match self.read_block(block, &mut content) {
                    Err(error) if error.code != Code::Corrupted => return Err(error),
                    read => read.is_err(),
                };
        }
        Ok(has_lost)
    }
}

fn unlisted<'a>(blocks: &'a [Block], listed: &'a Listing) -> impl Iterator<Item = &'a Block> {
    blocks.iter().filter(|block| !listed.contains(&block_name(&block.hash)))
}
