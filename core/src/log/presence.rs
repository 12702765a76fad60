//! Detects that files of the log were deleted, moved, replaced or truncated while it is open.
//! Writes to them succeed, so the node would keep acknowledging entries that a restart cannot find.

use std::sync::Arc;

use super::Log;
use super::checkpoint::KeyValueStore;
use super::newest::NewestFile;
use super::segment::{FoundHeader, SegmentFile, SegmentFiles, SegmentHeader};
use crate::disk::is_replaced;
use crate::types::error::{Error, Result};

/// The files that a log has open at one moment.
pub struct OpenFiles {
    files: Arc<SegmentFiles>,
    /// With its header, if the segment is in use.
    segments: Vec<(SegmentFile, Option<SegmentHeader>)>,
    newest: NewestFile,
    checkpoint: Arc<dyn KeyValueStore>,
}

impl Log {
    /// Call this after `begin_maintenance`, and check the files before that job runs. Only jobs
    /// delete and recycle files, so the log itself changes none of them meanwhile.
    pub fn open_files(&self) -> OpenFiles {
        let live = self.live.iter().map(|it| (it.segment.file.clone(), Some(it.segment.header)));
        OpenFiles {
            files: Arc::clone(&self.files),
            segments: live.chain(self.ready.iter().map(|file| (file.clone(), None))).collect(),
            newest: self.newest_file.clone(),
            checkpoint: Arc::clone(&self.checkpoint),
        }
    }
}

impl OpenFiles {
    /// **Threads**: may block on disk I/O. **Errors**: `Corrupted`, which names a file that has
    /// changed. A failed system call proves nothing, and is ignored.
    pub fn check(&self) -> Result<()> {
        let disk = self.files.disk();
        for (file, header) in &self.segments {
            // A write after a truncation restores the length, but not the header.
            let has_other_header = |header| match file.identify() {
                Ok(found) => !matches!(found, FoundHeader::Used(found) if found == header),
                Err(error) => !error.is_temporary(),
            };
            if is_replaced(disk, &file.path, &*file.file)
                || file.file.len().is_ok_and(|bytes| bytes < file.bytes)
                || header.is_some_and(has_other_header)
            {
                return Err(Error::file_replaced(&file.display));
            }
        }
        self.newest.check(disk)?;
        self.checkpoint.check_files()
    }
}
