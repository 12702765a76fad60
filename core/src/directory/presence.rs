//! Detects that a directory was emptied or replaced while its node is running. Writes to deleted
//! files succeed, so the node would keep acknowledging entries that a restart cannot recover.
//! `log/presence.rs` does the same for the files of the log.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::identity::{DirectoryIdentity, FILE};
use super::lock::FILE as LOCK_FILE;
use crate::disk::{Disk, File, OpenMode, is_replaced};
use crate::os::lock::Mutex;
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
    /// The shortage that the last check has met. Clones share it.
    shortage: Arc<Mutex<Option<Error>>>,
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
            shortage: Arc::default(),
        })
    }

    /// The file that was replaced, if any. I/O errors are ignored: they prove nothing, and may be
    /// transient.
    fn replaced(&self) -> Option<String> {
        let identity = Path::new(FILE);
        let lock = Path::new(LOCK_FILE);
        let found = start_of(&*self.data);
        let error = found.as_ref().err();
        *self.shortage.lock() = error.filter(|it| it.code == Code::ResourceExhausted).cloned();
        let is_other_start = |start| match &found {
            Ok(found) => *found != Some(start),
            Err(error) => error.code == Code::Corrupted,
        };
        if self.start.is_some_and(is_other_start) {
            return Some(self.data.display(identity));
        }
        // A lock file that was only deleted costs no data.
        let is_other_lock = self.lock.as_ref().is_some_and(|held| {
            is_replaced(&*self.data, lock, &**held) && self.data.exists(lock).unwrap_or(false)
        });
        if is_other_lock {
            return Some(self.data.display(lock));
        }
        let held = self.log_identity.as_ref()?;
        let is_lost =
            is_replaced(&*self.log, identity, &**held) || held.len().is_ok_and(|it| it == 0);
        is_lost.then(|| self.log.display(identity))
    }

    /// **Threads**: may block on disk I/O. **Errors**: `Corrupted` if an identity is missing,
    /// damaged or was replaced.
    pub(crate) fn check(&self) -> Result<()> {
        self.replaced().map_or(Ok(()), |path| Err(Error::file_replaced(path)))
    }

    /// The check opens a file, so it notices a lack of descriptors before other work does.
    pub(crate) fn shortage(&self) -> Option<Error> {
        self.shortage.lock().clone()
    }
}

fn open(disk: &dyn Disk, name: &str) -> Result<Option<Arc<dyn File>>> {
    match disk.open(Path::new(name), OpenMode::Read) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::from_io("read", disk.display(Path::new(name)), &error)),
    }
}

fn start_of(disk: &dyn Disk) -> Result<Option<(Uuid, u64)>> {
    Ok(DirectoryIdentity::find(disk)?.map(|identity| (identity.incarnation, identity.boot_counter)))
}
