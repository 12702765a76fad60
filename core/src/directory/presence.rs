//! Notices that a directory was emptied or replaced under its running node. Writes to files that were deleted succeed, so the node would go on
//! acknowledging entries that no start can find.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::identity::{Identity, FILE};
use crate::disk::{Disk, File, OpenMode};
use crate::error::{Code, Error, Result};
use crate::ids::Uuid;

/// The directories without which a node must not acknowledge, each at the root of a disk.
#[derive(Clone)]
pub(crate) struct Presence {
    data: Arc<dyn Disk>,
    /// The incarnation and the boot counter. A process that starts on the emptied directory
    /// writes others.
    start: Option<(Uuid, u64)>,
    log: Arc<dyn Disk>,
    /// The identity of the log, which is never rewritten. A copy of it has another inode.
    log_identity: Option<Arc<dyn File>>,
}

impl Presence {
    /// Watches those of the directories that have an identity now.
    pub(crate) fn of(data: &Arc<dyn Disk>, log: &Arc<dyn Disk>) -> Result<Presence> {
        let (start, log_identity) = (start_of(&**data)?, open_identity(&**log)?);
        Ok(Presence { data: data.clone(), start, log: log.clone(), log_identity })
    }

    /// An error of a disk proves nothing, and may pass.
    fn replaced(&self) -> Option<&dyn Disk> {
        let is_other_start = |start| start_of(&*self.data).is_ok_and(|found| found != Some(start));
        if self.start.is_some_and(is_other_start) {
            return Some(&*self.data);
        }
        let held = self.log_identity.as_ref()?;
        let is_same = match open_identity(&*self.log).ok()? {
            Some(found) => found.inode().ok()? == held.inode().ok()?,
            None => false,
        };
        (!is_same).then_some(&*self.log)
    }

    /// **Threads**: may block for as long as a disk does. **Errors**: `Corrupted` if an identity is gone, or is another one.
    pub(crate) fn check(&self) -> Result<()> {
        let Some(disk) = self.replaced() else { return Ok(()) };
        let message = format!(
            "{} was deleted, moved or replaced while the node was running, so what it writes may be lost. If the directory was moved, \
             stop the program and move it back. {}",
            disk.display(Path::new(FILE)),
            Error::REPLACE_NODE
        );
        Err(Error::rejected(Code::Corrupted, message))
    }
}

fn open_identity(disk: &dyn Disk) -> Result<Option<Arc<dyn File>>> {
    match disk.open(Path::new(FILE), OpenMode::Read) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::from_io("read", disk.display(Path::new(FILE)), &error)),
    }
}

fn start_of(disk: &dyn Disk) -> Result<Option<(Uuid, u64)>> {
    Ok(Identity::find(disk)?.map(|identity| (identity.incarnation, identity.boot_counter)))
}
