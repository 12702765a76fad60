//! Whether an incoming snapshot fits into the built-in storage.
//!
//! A snapshot is refused in advance if what it is known to need exceeds the room. What is not known
//! counts as nothing, so one that would fit is never refused.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use super::block::Block;
use super::store::SnapshotStore;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

/// What is known of a snapshot before it arrives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SnapshotSize {
    /// Those of a stored snapshot.
    pub blocks: Arc<Vec<Block>>,
    /// For each block, the length that compression leaves. It is 0 or absent if it is not known.
    pub compressed_bytes: Vec<u32>,
    /// The large files that follow in the stream of an on-disk state machine.
    pub file_bytes: u64,
}

impl SnapshotStore {
    /// `None` if it is not known, as with a storage of the program.
    pub(super) fn room_bytes(&self) -> Option<u64> {
        let disk = self.shared.file_set_disk.as_ref()?;
        Some(disk.disk.available_bytes().ok()?.saturating_sub(disk.free_bytes_min))
    }

    /// **Errors**: `NoSpace`, with both numbers, if there is known to be less room.
    pub(crate) fn check_room(&self, needed_bytes: u64) -> Result<()> {
        let (Some(disk), Some(room_bytes)) = (&self.shared.file_set_disk, self.room_bytes()) else {
            return Ok(());
        };
        if needed_bytes <= room_bytes {
            return Ok(());
        }
        let message = format!(
            "the snapshot needs at least {needed_bytes} bytes in {}, and {room_bytes} are free, \
             apart from {} that must stay free",
            disk.disk.display(Path::new("")),
            disk.free_bytes_min
        );
        Err(Error::rejected(Code::NoSpace, message))
    }

    /// The size of a stored snapshot with these blocks. Never accesses the storage.
    pub(super) fn size_of(&self, blocks: &Arc<Vec<Block>>) -> SnapshotSize {
        let registry = self.registry();
        let compressed_bytes = blocks.iter().map(|it| registry.blocks.compressed_bytes(&it.hash));
        SnapshotSize {
            blocks: blocks.clone(),
            compressed_bytes: compressed_bytes.collect(),
            file_bytes: 0,
        }
    }

    /// The least that this store would write for the blocks that it lacks.
    pub(super) fn missing_bytes(&self, size: &SnapshotSize, compresses: bool) -> u64 {
        let registry = self.registry();
        let mut counted = BTreeSet::new();
        let mut bytes = 0;
        for (position, block) in size.blocks.iter().enumerate() {
            if !registry.blocks.may_be_intact(&block.hash) && counted.insert(&block.hash) {
                let compressed_bytes = size.compressed_bytes.get(position).copied().unwrap_or(0);
                bytes += u64::from(if compresses { compressed_bytes } else { block.bytes });
            }
        }
        bytes
    }

    /// The least that a received snapshot needed, if one has not fitted since the last call.
    pub(crate) fn take_need(&self, group_id: GroupId) -> Option<u64> {
        self.shared.needs.lock().remove(&group_id)
    }
}
