//! Notices that a directory was emptied under its running node. Writes to files that were deleted succeed, so the node would go on
//! acknowledging entries that no start can find.

use std::path::Path;
use std::sync::Arc;

use super::identity::FILE;
use crate::disk::Disk;
use crate::error::{Code, Error, Result};

/// The directories without which a node must not acknowledge, each at the root of a disk.
#[derive(Clone)]
pub(crate) struct Presence {
    disks: Arc<[Arc<dyn Disk>]>,
}

impl Presence {
    /// Watches those of the disks that have an identity now.
    pub(crate) fn of(disks: [&Arc<dyn Disk>; 2]) -> Presence {
        Presence {
            disks: disks.into_iter().filter(|disk| !is_emptied(&***disk)).cloned().collect(),
        }
    }

    /// **Threads**: may block for as long as a disk does. **Errors**: `Corrupted` if an identity is gone.
    pub(crate) fn check(&self) -> Result<()> {
        let Some(disk) = self.disks.iter().find(|disk| is_emptied(&***disk)) else { return Ok(()) };
        let message = format!(
            "{} was deleted or moved while the node was running, so what it writes may be lost. If the directory was moved, \
             stop the program and move it back. {}",
            disk.display(Path::new(FILE)),
            Error::REPLACE_NODE
        );
        Err(Error::rejected(Code::Corrupted, message))
    }
}

/// An error proves nothing, and may pass.
fn is_emptied(disk: &dyn Disk) -> bool {
    matches!(disk.exists(Path::new(FILE)), Ok(false))
}
