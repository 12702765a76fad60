//! Detects that a directory was emptied or replaced while its node is running. Writes to deleted
//! files succeed, so the node would keep acknowledging entries that a restart cannot recover.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::identity::{Identity, FILE};
use super::lock::FILE as LOCK_FILE;
use crate::disk::{Disk, File, OpenMode};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// The directories that must still exist for a node to acknowledge entries, each at the
/// root of a disk.
#[derive(Clone)]
pub(crate) struct Presence {
    data: Arc<dyn Disk>,
    /// The incarnation and the boot counter. A process that starts in the emptied directory writes
    /// different values.
    start: Option<(Uuid, u64)>,
    /// The lock file, which unlike the identity is not replaced at every opening.
    lock: Option<Arc<dyn File>>,
    log: Arc<dyn Disk>,
    /// The log's identity file, which is never rewritten. A copy of it has a different inode.
    log_identity: Option<Arc<dyn File>>,
}

impl Presence {
    /// Watches the directories that currently have an identity.
    pub(crate) fn of(data: &Arc<dyn Disk>, log: &Arc<dyn Disk>) -> Result<Presence> {
        Ok(Presence {
            data: data.clone(),
            start: start_of(&**data)?,
            lock: open(&**data, LOCK_FILE)?,
            log: log.clone(),
            log_identity: open(&**log, FILE)?,
        })
    }

    /// The disk whose directory was replaced, if any. I/O errors are ignored: they prove nothing,
    /// and may be transient.
    fn replaced(&self) -> Option<&dyn Disk> {
        let is_other_start = |start| start_of(&*self.data).is_ok_and(|found| found != Some(start));
        let lock = open(&*self.data, LOCK_FILE).ok().flatten();
        let is_other_lock =
            self.lock.as_ref().zip(lock).is_some_and(|(held, found)| differ(held, &found));
        if self.start.is_some_and(is_other_start) || is_other_lock {
            return Some(&*self.data);
        }
        let (held, found) = (self.log_identity.as_ref()?, open(&*self.log, FILE).ok()?);
        found.is_none_or(|found| differ(held, &found)).then_some(&*self.log)
    }

    /// **Threads**: may block on disk I/O. **Errors**: `Corrupted` if an identity is missing or
    /// was replaced.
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

fn differ(held: &Arc<dyn File>, found: &Arc<dyn File>) -> bool {
    matches!((held.inode(), found.inode()), (Ok(held), Ok(found)) if held != found)
}

fn open(disk: &dyn Disk, name: &str) -> Result<Option<Arc<dyn File>>> {
    match disk.open(Path::new(name), OpenMode::Read) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::from_io("read", disk.display(Path::new(name)), &error)),
    }
}

fn start_of(disk: &dyn Disk) -> Result<Option<(Uuid, u64)>> {
    Ok(Identity::find(disk)?.map(|identity| (identity.incarnation, identity.boot_counter)))
}
