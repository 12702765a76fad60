//! Decides whether there is room for more entries.

use super::batch::BLOCK_BYTES;
use super::maintenance::READY_SEGMENTS_MAX;
use super::Log;
use crate::types::error::{Code, Error};

/// The maximum size of an entry with its header. The journal may always grow by this much, however
/// small its segments are. Otherwise such an entry might never be admitted.
const APPEND_BYTES_MAX: u64 = 40 << 20;

/// Whether a log currently accepts entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Admission {
    #[default]
    Admitted,
    /// Refused until maintenance has caught up, which does not take long.
    Behind,
    /// Refused until there is more space on the disk.
    Full,
}

impl Admission {
    /// The error for a proposal that is not admitted.
    pub fn refusal(self) -> Option<Error> {
        match self {
            Admission::Admitted => None,
            Admission::Behind => Some(Error::rejected(
                Code::Busy,
                "the log cannot be moved out of the journal as quickly as it grows: wait for completions and try again",
            )),
            Admission::Full => Some(Error::rejected(
                Code::NoSpace,
                "the disk of the log is full (`free_bytes_min` bytes stay free): proposals are accepted again when space \
                 is freed",
            )),
        }
    }
}

impl Log {
    /// Whether there is room for another `bytes` bytes of entries. Call this *before* raft-rs sees
    /// a proposal or an append, because that cannot be undone. Hard states and compactions are
    /// never refused: a spare segment is reserved for them.
    ///
    /// This ignores [`Log::failure`], so that a failed disk is not reported as full.
    pub fn admission(&self, bytes: u64) -> Admission {
        // Every batch is padded to whole blocks, and every entry has a header of a few bytes.
        let wanted = bytes.saturating_add(bytes / 8).saturating_add(2 * BLOCK_BYTES as u64);
        let spare = self.segment_bytes;
        let promised = self.pending.bytes() + self.barrier_bytes + spare;
        let needed = promised.saturating_add(wanted).saturating_sub(self.room + self.ready_bytes);
        if needed <= self.growth_bytes() {
            Admission::Admitted
        } else if needed <= self.allocatable_bytes() {
            Admission::Behind
        } else {
            Admission::Full
        }
    }

    /// Whether [`Log::admission`] would admit `bytes` more.
    pub fn admits(&self, bytes: u64) -> bool {
        self.admission(bytes) == Admission::Admitted
    }

    /// Whether disk space is too low to retain entries that a snapshot covers. There must be enough
    /// to move the whole journal into sled, and to renew sled, which copies it.
    pub fn is_space_scarce(&self) -> bool {
        let journal_bytes = self.segment_bytes * self.options.segments_max as u64;
        self.allocatable_bytes() < journal_bytes + self.maintenance.disk_bytes
    }

    /// Bytes that the journal may still allocate, limited by free disk space and by the maximum
    /// number of segments.
    pub(super) fn growth_bytes(&self) -> u64 {
        let segment_bytes = self.segment_bytes;
        let for_largest = APPEND_BYTES_MAX.div_ceil(segment_bytes) as usize;
        let segments_max = 2 * self.options.segments_max + READY_SEGMENTS_MAX + for_largest;
        let segments = self.live.len() + self.ready_segments();
        let more = segments_max.saturating_sub(segments) as u64 * segment_bytes;
        more.min(self.allocatable_bytes())
    }

    /// Bytes that the disk has room for, in whole segments.
    fn allocatable_bytes(&self) -> u64 {
        if self.maintenance.starved_at.is_some() {
            return 0;
        }
        let segment_bytes = self.segment_bytes;
        let free = self.maintenance.available_bytes.saturating_sub(self.options.free_bytes_min);
        free / segment_bytes * segment_bytes
    }

    pub(super) fn ready_segments(&self) -> usize {
        (self.ready_bytes / self.segment_bytes) as usize
    }
}
