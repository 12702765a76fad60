//! Notices that a directory was emptied under its running node. Writes to files that were deleted succeed, so the node would go on
//! acknowledging entries that no start can find.

use std::path::Path;
use std::sync::Arc;

use super::identity::{Identity, FILE};
use crate::disk::Disk;
use crate::error::{Code, Error, Result};
use crate::ids::Uuid;

/// The directories without which a node must not acknowledge, each at the root of a disk.
#[derive(Clone)]
pub(crate) struct Presence {
    disks: Arc<[(Arc<dyn Disk>, Start)]>,
}

/// The incarnation and the boot counter. Another process that starts on an emptied directory, or an older copy, has others.
type Start = (Uuid, u64);

impl Presence {
    /// Watches those of the disks that have an identity now.
    pub(crate) fn of(disks: [&Arc<dyn Disk>; 2]) -> Presence {
        let watched = |disk: &Arc<dyn Disk>| Some((disk.clone(), start_of(&**disk).ok()??));
        Presence { disks: disks.into_iter().filter_map(watched).collect() }
    }

    /// **Threads**: may block for as long as a disk does. **Errors**: `Corrupted` if an identity is gone, or is another one.
    pub(crate) fn check(&self) -> Result<()> {
        // An error proves nothing, and may pass.
        let is_replaced = |(disk, start): &&(Arc<dyn Disk>, Start)| {
            start_of(&**disk).is_ok_and(|found| found != Some(*start))
        };
        let Some((disk, _)) = self.disks.iter().find(is_replaced) else { return Ok(()) };
        let message = format!(
            "{} was deleted, moved or replaced while the node was running, so what it writes may be lost. If the directory was moved, \
             stop the program and move it back. {}",
            disk.display(Path::new(FILE)),
            Error::REPLACE_NODE
        );
        Err(Error::rejected(Code::Corrupted, message))
    }
}

fn start_of(disk: &dyn Disk) -> Result<Option<Start>> {
    Ok(Identity::find(disk)?.map(|identity| (identity.incarnation, identity.boot_counter)))
}
