//! The summary of a segment: what its records change, without the content of large records of
//! entries.
//!
//! Most entries are compacted before their segment is recycled, and a segment of tiny batches holds
//! little but padding. In both cases the checkpoint needs nothing but the summary. Without it,
//! maintenance would read every byte of the journal back from the disk.

use super::codec::{ENTRIES_HEADER_BYTES, FrameOf, FramePart, RecordKind, frame_header};
use super::record::Lsn;
use crate::disk::BLOCK_BYTES;

/// Limit on the size of a segment's summary, unless half of the segment is less.
const SEGMENT_BYTES_MAX: u64 = 8 << 20;
/// A record of entries up to this size is kept whole.
const WHOLE_BYTES_MAX: usize = 256;
/// So is every record of a batch up to this size. Segments of such batches are recycled while their
/// entries are still needed: see `LiveSegment::sparse_bytes`.
const TINY_BATCH_BYTES: usize = BLOCK_BYTES / 3;
/// Limit on the size of a batch's summary.
const BATCH_BYTES_MAX: usize = 64 << 10;

/// Built in memory while its segment is written. A segment has none if it was found during
/// recovery, if it is full of small records, or if its last record continues in the next segment.
/// The file itself must then be read.
#[derive(Default)]
pub(super) struct SegmentSummary {
    /// The records as frames without checksums; a large record of entries is truncated after its
    /// header. `None` if there is no summary.
    frames: Option<Vec<u8>>,
    /// The positions of the first and the last record that are truncated.
    truncated: Option<(Lsn, Lsn)>,
    bytes_max: usize,
}

impl SegmentSummary {
    /// The summary of an empty segment of this size.
    pub fn of_segment(segment_bytes: u64) -> SegmentSummary {
        let bytes_max = SEGMENT_BYTES_MAX.min(segment_bytes / 2) as usize;
        SegmentSummary { frames: Some(Vec::new()), truncated: None, bytes_max }
    }

    /// The summary of an empty batch.
    pub fn of_batch() -> SegmentSummary {
        SegmentSummary { frames: Some(Vec::new()), truncated: None, bytes_max: BATCH_BYTES_MAX }
    }

    /// Resets it to the summary of an empty batch.
    pub fn clear(&mut self) {
        self.frames.get_or_insert_default().clear();
        self.truncated = None;
    }

    /// Adds a frame whose payload has `bytes`, and with which its batch has `batch_bytes`. If it is
    /// a large record of entries, `payload` may end after their header.
    pub fn note(&mut self, of: FrameOf, payload: &[u8], bytes: usize, batch_bytes: usize) {
        let (lsn, _, kind, part) = of;
        let payload = match (part, kind) {
            // The next segment holds the rest of this record, so the files must be read.
            (FramePart::First, _) => return self.frames = None,
            // The record began in an earlier segment, and is moved together with that one.
            (FramePart::Middle | FramePart::Last, _) => return,
            (FramePart::Whole, RecordKind::Entries)
                if bytes > WHOLE_BYTES_MAX && batch_bytes > TINY_BATCH_BYTES =>
            {
                self.note_truncated((lsn, lsn));
                payload.get(..ENTRIES_HEADER_BYTES)
            }
            (FramePart::Whole, _) => payload.get(..bytes),
        };
        let Some(payload) = payload else { return self.frames = None };
        if let Some(frames) = &mut self.frames {
            frames.extend_from_slice(&frame_header(of, payload.len()));
            frames.extend_from_slice(payload);
            self.limit();
        }
    }

    /// Adds the summary of a batch.
    pub fn add(&mut self, batch: &SegmentSummary) {
        if let Some(truncated) = batch.truncated {
            self.note_truncated(truncated);
        }
        match (&mut self.frames, &batch.frames) {
            (Some(frames), Some(later)) => {
                frames.extend_from_slice(later);
                self.limit();
            }
            _ => self.frames = None,
        }
    }

    fn note_truncated(&mut self, (first, last): (Lsn, Lsn)) {
        assert!(self.truncated.is_none_or(|(_, end)| end < first), "a summary is made in order");
        self.truncated = Some((self.truncated.map_or(first, |(first, _)| first), last));
    }

    /// Whether the record of entries at `lsn` is certain to be whole in the frames.
    pub fn has_entries_of(&self, lsn: Lsn) -> bool {
        self.truncated.is_none_or(|(first, last)| !(first..=last).contains(&lsn))
    }

    fn limit(&mut self) {
        self.frames.take_if(|frames| frames.len() > self.bytes_max);
    }

    /// The frames, or `None` if there is no summary.
    pub fn frames(&self) -> Option<&[u8]> {
        self.frames.as_deref()
    }
}
