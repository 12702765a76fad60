//! Decides whether there is room for more entries.

use super::Log;
use super::batch::BLOCK_BYTES;
use crate::types::error::{Code, Error};

/// Whether a log currently accepts entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogAdmission {
    #[default]
    Admitted,
    /// The journal has reached its size, or cannot create a file. Entries wait for a free segment.
    Behind,
    /// Refused until there is more space on the disk.
    Full,
}

impl LogAdmission {
    /// Why entries are not admitted. Only `Full` makes a proposal fail.
    pub fn cause(self) -> Option<Error> {
        match self {
            LogAdmission::Admitted => None,
            LogAdmission::Behind => Some(Error::rejected(
                Code::Busy,
                "the journal is full, and entries wait until its oldest segment has been moved into \
                 the checkpoint store",
            )),
            LogAdmission::Full => Some(Error::rejected(
                Code::NoSpace,
                "the log has no space left: proposals are accepted again when space is freed",
            )),
        }
    }
}

impl Log {
    /// Whether there is room for another `bytes` bytes of entries. Call this *before* raft-rs sees
    /// a proposal or an append, because that cannot be undone. Hard states and compactions are
    /// never refused: space is reserved for them.
    ///
    /// This ignores [`Log::failure`], so that a failed disk is not reported as full.
    pub fn admission(&self, bytes: u64) -> LogAdmission {
        let needed = self.missing_bytes(bytes, self.spare_bytes());
        if self.space.has_run_out || needed > 0 && needed > self.allocatable_bytes() {
            LogAdmission::Full
        } else if needed > 0 && self.lacks_resources() {
            // The spare space must last until a segment can be created.
            LogAdmission::Behind
        } else if self.headroom_bytes() < self.options.segment_bytes / 4 {
            // This does not depend on `bytes`, so an entry larger than the journal has its turn.
            LogAdmission::Behind
        } else {
            LogAdmission::Admitted
        }
    }

    /// Whether a full log has room for entries that lead to free space. They may take half of the
    /// spare space.
    pub fn has_spare_for(&self, bytes: u64) -> bool {
        self.missing_bytes(bytes, self.spare_bytes() / 2) == 0
    }

    /// Whether entries have used up the segments, or nearly, and the disk has no room for another.
    pub(super) fn is_used_up(&self) -> bool {
        let spare_bytes = self.spare_bytes();
        self.missing_bytes(spare_bytes / 4, spare_bytes) > 0 && self.allocatable_bytes() == 0
    }

    /// What must be allocated so that `left_bytes` remain after `bytes` of entries.
    fn missing_bytes(&self, bytes: u64, left_bytes: u64) -> u64 {
        // Every batch is padded to whole blocks, and every entry has a header of a few bytes.
        let wanted = bytes.saturating_add(bytes / 8).saturating_add(2 * BLOCK_BYTES as u64);
        let promised = self.unwritten_bytes() + left_bytes;
        promised.saturating_add(wanted).saturating_sub(self.room + self.ready_bytes)
    }

    /// Whether [`Log::admission`] would admit `bytes` more.
    pub fn admits(&self, bytes: u64) -> bool {
        self.admission(bytes) == LogAdmission::Admitted
    }

    /// Whether disk space is too low to retain entries that a snapshot covers. There must be enough
    /// to move the whole journal into sled, and to renew sled, which copies it.
    pub fn is_space_low(&self) -> bool {
        let journal_bytes = self.segment_bytes * self.options.segments_max as u64;
        self.allocatable_bytes() < journal_bytes + self.maintenance.disk_bytes
    }

    /// Allocated space that entries leave to hard states and compactions when the disk is full.
    pub(super) fn spare_bytes(&self) -> u64 {
        self.options.first_bytes()
    }

    /// How much more can be appended before the journal has reached its size.
    pub(super) fn headroom_bytes(&self) -> u64 {
        // The last segment cannot be checkpointed, so it must not use up the headroom alone.
        let last = self.live.back().map(|last| (last.segment.file.bytes, last.end));
        let (last_bytes, last_end) = last.unwrap_or_default();
        let used = self.live_bytes() - last_bytes + last_end.min(self.options.segment_bytes);
        self.options.journal_bytes_max().saturating_sub(used + self.unwritten_bytes())
    }

    fn unwritten_bytes(&self) -> u64 {
        self.pending.bytes() + self.barrier_bytes
    }

    /// Bytes that the disk has room for, in multiples of the smallest segment.
    pub(super) fn allocatable_bytes(&self) -> u64 {
        let bytes = if self.space.has_run_out { 0 } else { self.growth_bytes() };
        bytes - bytes % self.options.first_bytes()
    }
}
