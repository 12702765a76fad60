//! The blocks that a scheduled prune may remove, and the pins with which backups keep them.
//!
//! The mark of such a prune lists its *candidates*. A backup that needs one writes a *pin*, and
//! then looks for the record of its removal. The prune writes that record, and then looks for the
//! pin. So at least one of them sees the other.
//!
//! A pin covers all blocks whose hashes begin with the same byte. That keeps the listing of the
//! marks short, however many candidates a backup needs.

use std::collections::BTreeSet;

use super::mark::{list_marks, MARKS};
use crate::snapshot::block::BlockHash;
use crate::types::error::Result;
use crate::types::storage::{Storage, OBJECT_BYTES_MAX};

const HASH_BYTES: usize = size_of::<BlockHash>();
/// How many fit into a mark.
pub(super) const CANDIDATES_MAX: usize = OBJECT_BYTES_MAX / HASH_BYTES - 1;

/// The content of a mark: the hashes, and then the hash of those.
pub(super) fn encode(candidates: &BTreeSet<BlockHash>) -> Vec<u8> {
    let mut content = Vec::new();
    candidates.iter().for_each(|hash| content.extend_from_slice(&hash.0));
    let checksum = BlockHash::of(&content);
    content.extend_from_slice(&checksum.0);
    content
}

pub(super) fn pin_name(prune_id: &str, hash: &BlockHash) -> String {
    format!("{MARKS}pin-{prune_id}-{:02x}", hash.0[0])
}

/// The candidates of one prune, as a backup knows them.
pub(super) struct Candidates {
    prune_id: String,
    hashes: BTreeSet<BlockHash>,
    is_pinned: [bool; 256],
}

impl Candidates {
    /// `None` if the mark is empty, unreadable or damaged: its prune may then remove any block.
    pub(super) fn decode(prune_id: &str, content: &[u8]) -> Option<Candidates> {
        let (listed, checksum) = content.split_last_chunk()?;
        let mut hashes = BTreeSet::new();
        for hash in listed.chunks(HASH_BYTES) {
            hashes.insert(BlockHash(hash.try_into().ok()?));
        }
        let (prune_id, is_pinned) = (prune_id.to_string(), [false; 256]);
        (BlockHash::of(listed).0 == *checksum).then_some(Candidates { prune_id, hashes, is_pinned })
    }

    /// Pins the block if it is a candidate, and returns whether it was one. If so, its removal may
    /// be complete or under way, but no longer begins.
    pub(super) fn pin(&mut self, archive: &dyn Storage, hash: &BlockHash) -> Result<bool> {
        let is_pinned = &mut self.is_pinned[usize::from(hash.0[0])];
        if self.hashes.contains(hash) && !*is_pinned {
            archive.put(&pin_name(&self.prune_id, hash), &[])?;
            *is_pinned = true;
        }
        Ok(self.hashes.remove(hash))
    }
}

/// Removes the pins of the prunes that have ended.
pub(super) fn remove_obsolete_pins(archive: &dyn Storage) -> Result<()> {
    fn prune_of(name: &str) -> Option<&str> {
        name.strip_prefix(MARKS)?.strip_prefix("pin-")?.split('-').next()
    }
    let names = archive.list(MARKS)?;
    if !names.iter().any(|name| prune_of(name).is_some()) {
        return Ok(());
    }
    // A listing is not atomic: it may have a pin, and lack a mark that was written before that.
    let later = list_marks(archive)?;
    for name in &names {
        let Some(mark) = prune_of(name).map(|id| format!("{MARKS}prune-{id}-")) else { continue };
        if !later.iter().any(|other| other.starts_with(&mark)) {
            archive.remove(name)?;
        }
    }
    Ok(())
}
