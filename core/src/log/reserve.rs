//! The reserve: an allocated file without content, which keeps disk space for the log's own work.
//!
//! When space runs out, the log refuses entries and releases the part for checkpoints and
//! snapshots. It resumes when it can reserve that again. The part for a start is lent only to work
//! that has failed without it.

use std::io;
use std::path::Path;

use super::Log;
use super::checkpoint::space_for;
use crate::disk::{Disk, File, OpenMode, is_missing};
use crate::types::error::{Code, Error, Result};

const FILE: &str = "reserve";
/// Bytes allocated at a time. btrfs frees an allocation only as a whole.
const PIECE_BYTES: u64 = 1 << 20;

/// What the log knows about its disk.
#[derive(Clone, Copy)]
pub(super) struct DiskSpace {
    /// The free bytes and the size of the reserve, as last measured.
    pub available_bytes: u64,
    pub reserved_bytes: u64,
    /// See [`KeyValueStore::start_bytes`](super::checkpoint::KeyValueStore::start_bytes).
    pub start_bytes: u64,
    /// Space has run out, and the whole reserve has not been allocated since.
    pub has_run_out: bool,
}

impl DiskSpace {
    /// What would be free without the reserve.
    pub fn total_bytes(&self) -> u64 {
        self.available_bytes.saturating_add(self.reserved_bytes)
    }
}

impl Log {
    /// The part of the reserve for a start. It is rounded, so that it seldom changes.
    fn start_reserve_bytes(&self) -> u64 {
        self.space.start_bytes.next_multiple_of(self.options.first_bytes() / 8)
    }

    /// The part that is released when space runs out: room for a checkpoint and a small segment.
    pub(super) fn work_reserve_bytes(&self) -> u64 {
        self.checkpoint.spare_bytes() + self.options.first_bytes()
    }

    pub(super) fn whole_reserve_bytes(&self) -> u64 {
        self.start_reserve_bytes() + self.work_reserve_bytes()
    }

    /// The size that the next job gives the reserve.
    pub(super) fn reserve_bytes_wanted(&self) -> u64 {
        if !self.space.has_run_out {
            return self.whole_reserve_bytes();
        }
        // After a start on a full disk, it must leave room to delete entries.
        let growth_bytes = self.space.available_bytes.saturating_sub(self.space_for(0));
        self.start_reserve_bytes().min(self.space.reserved_bytes + growth_bytes)
    }

    /// What the disk reports as free, beyond the whole reserve and `free_bytes_min`.
    pub(super) fn usable_bytes(&self) -> u64 {
        let kept_bytes = self.whole_reserve_bytes().saturating_add(self.options.free_bytes_min);
        self.space.total_bytes().saturating_sub(kept_bytes)
    }

    /// What the journal may still allocate. Up to its smallest size, it only has to leave room for
    /// a checkpoint, so that a short disk keeps serving groups that compact their logs.
    pub(super) fn growth_bytes(&self) -> u64 {
        let kept_bytes = self.whole_reserve_bytes() + self.space_for(0);
        let missing_bytes = self.options.journal_bytes_min().saturating_sub(self.journal_bytes());
        let spare_bytes = self.space.total_bytes().saturating_sub(kept_bytes);
        self.usable_bytes().max(missing_bytes.min(spare_bytes))
    }

    /// Whether that is enough for a segment. A quota may still refuse it.
    pub(super) fn disk_reports_space(&self) -> bool {
        self.growth_bytes() >= self.options.first_bytes()
    }

    /// The free space that a checkpoint needs for this many bytes of entries.
    pub(super) fn space_for(&self, bytes: u64) -> u64 {
        space_for(bytes, self.checkpoint.spare_bytes())
    }

    /// Refuses entries from now on. The next job releases the reserve.
    pub(super) fn run_out_of_space(&mut self) {
        if !std::mem::replace(&mut self.space.has_run_out, true) {
            self.measure_free_space();
        }
    }
}

/// Runs `work`, and once more with the whole reserve released if it fails with `NoSpace`. `disk` is
/// the log's, and the caller has locked its directory. Maintenance allocates the reserve again.
pub(crate) fn with_reserve<T>(disk: &dyn Disk, mut work: impl FnMut() -> Result<T>) -> Result<T> {
    let release = || bytes(disk).is_ok_and(|bytes| bytes > 0) && resize(disk, 0).is_ok();
    match work() {
        Err(error) if error.code == Code::NoSpace && release() => work(),
        result => result,
    }
}

/// The size of the reserve.
pub(super) fn bytes(disk: &dyn Disk) -> Result<u64> {
    let path = Path::new(FILE);
    match disk.open(path, OpenMode::Read).and_then(|file| file.len()) {
        Err(error) if is_missing(&error) => Ok(0),
        bytes => bytes.map_err(|error| Error::from_io("measure", disk.display(path), &error)),
    }
}

/// Gives the reserve this size. If the disk has no room for all of it, it keeps the old one.
pub(super) fn resize(disk: &dyn Disk, bytes: u64) -> Result<()> {
    let path = Path::new(FILE);
    let resize = || {
        // A reserve from before its folder stopped copy on write may be a single allocation.
        if disk.still_copies_on_write(path) {
            disk.delete(path)?;
            disk.sync_dir(Path::new(""))?;
        }
        let file = match disk.open(path, OpenMode::ReadWrite) {
            Err(error) if is_missing(&error) => disk.open(path, OpenMode::CreateNew)?,
            opened => opened?,
        };
        let old_bytes = file.len()?;
        if bytes > old_bytes {
            grow(&*file, old_bytes, bytes).inspect_err(|_| {
                let _ = file.set_len(old_bytes);
            })
        } else {
            // Some file systems count the space as free only once that is durable.
            file.set_len(bytes).and_then(|()| file.sync())
        }
    };
    resize().map_err(|error| Error::from_io("resize", disk.display(path), &error))
}

fn grow(file: &dyn File, old_bytes: u64, bytes: u64) -> io::Result<()> {
    let mut has_written = false;
    for offset in (old_bytes..bytes).step_by(PIECE_BYTES as usize) {
        let length = PIECE_BYTES.min(bytes - offset);
        match file.allocate(offset, length) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                file.write_at(&vec![0; length as usize], offset)?;
                has_written = true;
            }
            allocated => allocated?,
        }
    }
    if has_written { file.sync() } else { Ok(()) }
}
