//! Marks keep a prune from removing blocks that a running backup depends on.
//!
//! Each operation writes its own mark first and then checks for marks of the other kind. So if a
//! backup and a prune start concurrently, at least one of them sees the other and aborts. A mark is
//! renewed every minute. One whose time is off by more than an hour, in either direction, is
//! *stale*, and the operation that finds it removes it. A process that was only suspended, or whose
//! clock is wrong, notices that its mark is gone, and aborts too.

use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

const MARKS: &str = "backup-marks/";
const RENEWED_AFTER_SECONDS: u64 = 60;
const DEAD_AFTER_SECONDS: u64 = 3600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    Backup,
    Prune,
}

impl Work {
    fn name(self) -> &'static str {
        match self {
            Work::Backup => "backup",
            Work::Prune => "prune",
        }
    }

    fn other(self) -> Work {
        match self {
            Work::Backup => Work::Prune,
            Work::Prune => Work::Backup,
        }
    }
}

/// The mark of a backup or prune in progress.
pub(super) struct Mark {
    work: Work,
    id: Uuid,
    /// When it was written, in seconds since the Unix epoch; 0 if unknown.
    put_at: u64,
    has_displaced_another: bool,
}

impl Mark {
    /// **Errors**: `Busy` if an operation of the other kind is in progress; any error
    /// from the archive.
    pub(super) fn put(archive: &dyn Storage, work: Work, id: Uuid, now: u64) -> Result<Mark> {
        let mut mark = Mark { work, id, put_at: now, has_displaced_another: false };
        let name = mark.name();
        archive.put(&name, name.as_bytes())?;
        let begun = mark.check_others(archive, now);
        if begun.is_err() {
            mark.remove(archive);
        }
        begun.map(|()| mark)
    }

    /// Whether a stale mark was removed for this one. Its process may still have been running.
    pub(super) fn has_displaced_another(&self) -> bool {
        self.has_displaced_another
    }

    fn name(&self) -> String {
        let id = u128::from_be_bytes(self.id.0);
        format!("{MARKS}{}-{id:032x}-{}", self.work.name(), self.put_at)
    }

    fn check_others(&mut self, archive: &dyn Storage, now: u64) -> Result<()> {
        let prefix = format!("{MARKS}{}-", self.work.other().name());
        for name in archive.list(MARKS)?.iter().filter(|name| name.starts_with(&prefix)) {
            let put_at = name.rsplit('-').next().and_then(|seconds| seconds.parse::<u64>().ok());
            if now > 0 && put_at.is_some_and(|put_at| put_at.abs_diff(now) > DEAD_AFTER_SECONDS) {
                archive.remove(name)?;
                self.has_displaced_another = true;
                continue;
            }
            let (other, own) = (self.work.other().name(), self.work.name());
            let message = format!(
                "a {other} is under way in the archive, as {} says: try the {own} again when it \
                 has ended. If its process died, delete that file, or wait an hour",
                archive.display(&printable(name, NAME_BYTES_MAX))
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(())
    }

    /// Renews the mark if renewal is due. Call it frequently.
    pub(super) fn renew(&mut self, archive: &dyn Storage, now: u64) -> Result<()> {
        if now.abs_diff(self.put_at) < RENEWED_AFTER_SECONDS {
            return Ok(());
        }
        self.check(archive)?;
        let old = self.name();
        self.put_at = now;
        let name = self.name();
        archive.put(&name, name.as_bytes())?;
        archive.remove(&old)
    }

    /// Fails if another operation has removed the mark as stale.
    pub(super) fn check(&self, archive: &dyn Storage) -> Result<()> {
        self.expiry(archive)?.map_or(Ok(()), Err)
    }

    /// The error to report if the mark is known to be gone.
    pub(super) fn expiry(&self, archive: &dyn Storage) -> Result<Option<Error>> {
        if archive.list(MARKS)?.contains(&self.name()) {
            return Ok(None);
        }
        let message = format!(
            "the {} was presumed dead, because it stalled for more than an hour or the clocks of \
             two hosts differ by as much: start it again",
            self.work.name()
        );
        Ok(Some(Error::rejected(Code::Timeout, message)))
    }

    /// Best effort: a mark that cannot be removed expires after an hour.
    pub(super) fn remove(&self, archive: &dyn Storage) {
        let _ = archive.remove(&self.name());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::disk::MemoryDisk;
    use crate::snapshot::DirectoryStorage;

    #[test]
    fn the_mark_of_a_process_that_died_counts_for_an_hour_and_one_that_only_slept_is_notified() {
        let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
        let put = |work, id, now| Mark::put(&archive, work, Uuid([id; 16]), now);
        let mut slept = put(Work::Backup, 1, 10_000).unwrap();
        slept.renew(&archive, 10_100).unwrap();
        put(Work::Backup, 2, 10_100).expect("two backups do not exclude each other");
        let Err(busy) = put(Work::Prune, 3, 10_100 + 3600) else { panic!("it is not an hour old") };
        assert_eq!(busy.code, Code::Busy);
        assert!(busy.message.contains("backup-marks/backup-"), "{busy}");

        let prune = put(Work::Prune, 4, 10_101 + 3600).unwrap();
        assert_eq!(slept.check(&archive).unwrap_err().code, Code::Timeout);
        assert_eq!(slept.renew(&archive, 20_000).unwrap_err().code, Code::Timeout);
        assert!(put(Work::Backup, 5, 10_102 + 3600).is_err());
        prune.remove(&archive);
        put(Work::Backup, 6, 10_102 + 3600).unwrap();
    }
}
