//! The journal writer, which appends batches to segments.
//!
//! A barrier is one write and one sync for everything appended before it.

use std::collections::VecDeque;
use std::sync::Arc;

use super::batch::{BATCH_HEADER_BYTES, BLOCK_BYTES, BatchHeader, JournalBatch};
use super::codec::{FRAME_HEADER_BYTES, FramePart, frame_length, parse_frame};
use super::index::{FrameAt, GroupIndex, RecordLocation};
use super::newest::{NewestFile, NewestSegment};
use super::record::Lsn;
use super::segment::{CheckpointMark, Segment, SegmentFile, SegmentFiles, SegmentHeader};
use super::summary::SegmentSummary;
use crate::deliberate::{Bug, is_on};
use crate::disk::DirectWriter;
use crate::types::error::{Code, Error, Result};

/// The records that wait for the next barrier.
pub(super) struct PendingRecords {
    pub batch: JournalBatch,
    /// Whether one of the records must be synced now.
    pub must_sync: bool,
    /// The pending records that hold entries, in ascending order.
    pub runs: Vec<PendingRun>,
}

pub(super) struct PendingRun {
    pub group: Arc<GroupIndex>,
    pub lsn: Lsn,
    /// The offset of the frame in the batch.
    pub start: usize,
    pub length: usize,
}

impl PendingRecords {
    pub fn new() -> Box<PendingRecords> {
        Box::new(PendingRecords { batch: JournalBatch::new(), must_sync: false, runs: Vec::new() })
    }

    /// Clears the records, keeping the allocation for the next barrier.
    pub fn clear(&mut self) {
        self.batch.clear();
        self.must_sync = false;
        self.runs.clear();
    }

    /// Adds records that were appended later, and empties `later`.
    pub fn extend(&mut self, later: &mut PendingRecords) {
        let shift = self.batch.bytes.len() - BATCH_HEADER_BYTES;
        self.batch.extend(&later.batch);
        self.must_sync |= later.must_sync;
        self.runs
            .extend(later.runs.drain(..).map(|run| PendingRun { start: run.start + shift, ..run }));
        later.clear();
    }

    pub fn is_empty(&self) -> bool {
        self.batch.frames == 0
    }

    pub fn bytes(&self) -> u64 {
        if self.is_empty() { 0 } else { self.batch.bytes.len() as u64 }
    }
}

/// A segment that holds records which the checkpoint does not.
#[derive(Clone)]
pub(super) struct LiveSegment {
    pub segment: Arc<Segment>,
    /// The offset just past its last batch.
    pub end: u64,
    /// The last record that has a frame in this segment.
    pub last_lsn: Lsn,
    /// The size of its batches without their padding.
    pub filled_bytes: u64,
}

impl LiveSegment {
    /// The segment is *sparse* if the entries that are still needed take no more than this: a
    /// sixteenth of the file, or half of its padding. It is then recycled in place of a new file.
    pub fn sparse_bytes(&self) -> u64 {
        let bytes = self.segment.file.bytes;
        (bytes / 16).max((bytes - self.filled_bytes) / 2)
    }
}

/// Writes to the end of the journal. A barrier owns it while it runs, so there is only one
/// writer at a time.
pub(super) struct JournalWriter {
    pub files: Arc<SegmentFiles>,
    /// The active segment. `None` after the log is opened, unless it is resumed.
    pub active: Option<LiveSegment>,
    pub next_sequence: u64,
    pub next_batch: u64,
    pub salt_seed: u64,
    /// The size of the smallest segment.
    pub segment_bytes: u64,
    /// Prepared files, in the order in which they will be used.
    pub ready: VecDeque<SegmentFile>,
    pub checkpoint: CheckpointMark,
    /// The file from which recovery learns the newest segment.
    pub newest_file: NewestFile,
    pub newest: NewestSegment,
    pub durable_lsn: Lsn,
    /// A buffer for barriers that need several batches.
    pub scratch: JournalBatch,
    /// Attached to the active segment.
    pub direct: DirectWriter,
}

/// The outcome of a barrier.
#[derive(Default)]
pub(super) struct BarrierResult {
    /// The new locations of the entries, in the order of [`PendingRecords::runs`].
    pub locations: Vec<RecordLocation>,
    /// The updated state of the segments that were written to.
    pub segments: Vec<LiveSegment>,
    /// Nothing was written, because a segment could not be created.
    pub deferred_by: Option<Error>,
    /// Free bytes on the disk. Measured only when a new segment was needed.
    pub available_bytes: Option<u64>,
}

/// Everything appended since the last barrier, ready to be written. At most one exists at a time.
pub struct Barrier {
    pub(super) writer: Box<JournalWriter>,
    pub(super) pending: Box<PendingRecords>,
    /// Its last record is a seal.
    pub(super) is_sealed: bool,
}

/// A barrier that has run.
pub struct FinishedBarrier {
    pub(super) writer: Box<JournalWriter>,
    pub(super) pending: Box<PendingRecords>,
    pub(super) result: Result<BarrierResult>,
}

impl Barrier {
    /// The size of its records.
    pub fn bytes(&self) -> u64 {
        self.pending.bytes()
    }

    /// Writes and syncs the records. If that fails, `Log::finish_barrier` returns the error.
    pub fn run(mut self) -> FinishedBarrier {
        let result = self.writer.write(&mut self.pending);
        let mut finished = FinishedBarrier { writer: self.writer, pending: self.pending, result };
        if self.is_sealed
            && let Some(lsn) = finished.durable_lsn()
        {
            assert!(lsn > finished.writer.newest.sealed_lsn, "a seal follows the last one");
            // The loss of the seal itself is harmless.
            finished.writer.newest.sealed_lsn = lsn - 1;
            finished.writer.newest_file.note_seal(finished.writer.newest);
        }
        finished
    }
}

impl FinishedBarrier {
    /// The position up to which everything is durable now. `None` if the barrier failed, or wrote
    /// nothing because it lacked a segment.
    pub fn durable_lsn(&self) -> Option<Lsn> {
        let written = self.result.as_ref().ok()?;
        written.deferred_by.is_none().then_some(self.pending.batch.last_lsn)
    }
}

impl JournalWriter {
    /// Bytes left in the active segment.
    pub fn room(&self) -> u64 {
        self.active.as_ref().map_or(0, |active| active.segment.file.bytes - active.end)
    }

    /// Continues the last segment of the previous opening.
    pub fn resume(&mut self, last: LiveSegment) -> Result<()> {
        let file = &last.segment.file;
        if last.end < file.bytes {
            file.erase_torn_batch(last.end)?;
        }
        self.files.attach(&mut self.direct, file);
        self.active = Some(last);
        Ok(())
    }

    /// Writes and syncs the pending records: as one batch if they fit into the segment, in
    /// pieces otherwise.
    pub fn write(&mut self, pending: &mut PendingRecords) -> Result<BarrierResult> {
        assert_eq!(pending.batch.first_lsn, self.durable_lsn + 1, "the journal has no gap");
        let bytes = (pending.batch.bytes.len() as u64).next_multiple_of(BLOCK_BYTES as u64);
        let mut written = BarrierResult::default();
        if self.room() < bytes {
            // A new file is not part of the log yet, so no failure to create it is final.
            if let Err(error) = self.provide(bytes) {
                written.deferred_by = Some(error);
                written.available_bytes = self.files.available_bytes().ok();
                return Ok(written);
            }
            let fits_alone = bytes <= self.segment_bytes - BLOCK_BYTES as u64;
            if self.active.is_some() || !fits_alone {
                return self.write_in_pieces(pending, written);
            }
            self.activate(&mut written)?;
            if self.room() < bytes {
                return self.write_in_pieces(pending, written);
            }
        }
        let Some(active) = &self.active else { return Err(no_segment()) };
        let segment = Arc::clone(&active.segment);
        let base = active.end;
        self.write_batch(&mut pending.batch, &mut written)?;
        let frame_at = |run: &PendingRun| FrameAt {
            segment: Arc::clone(&segment),
            offset: (base + run.start as u64) as u32,
            length: run.length as u32,
        };
        written.locations =
            pending.runs.iter().map(|run| RecordLocation::Frame(frame_at(run))).collect();
        Ok(written)
    }

    /// Makes sure, before anything is written, that the prepared segments have room for `bytes`.
    fn provide(&mut self, bytes: u64) -> Result<()> {
        let head = (BLOCK_BYTES + BATCH_HEADER_BYTES) as u64;
        let one_is_enough = bytes + head <= self.segment_bytes;
        // A frame that does not fit into the rest of a segment goes into the next one, so up to
        // half of the space may stay empty.
        let needed = if one_is_enough { bytes } else { 2 * bytes + self.segment_bytes };
        while self.ready.iter().map(|file| file.bytes).sum::<u64>() < needed {
            // Maintenance has not prepared enough segments in time.
            let file = self.files.create(self.segment_bytes, 0)?;
            self.ready.push_back(file);
        }
        Ok(())
    }

    /// Writes one batch to the active segment, which has room for it, and syncs it.
    fn write_batch(&mut self, batch: &mut JournalBatch, written: &mut BarrierResult) -> Result<()> {
        let Some(active) = &mut self.active else { return Err(no_segment()) };
        // A batch may begin with the rest of the last record.
        let follows = (self.durable_lsn..=self.durable_lsn + 1).contains(&batch.first_lsn);
        assert!(follows, "a batch is written only when the one before is durable");
        assert!(active.end >= BLOCK_BYTES as u64, "a batch never overwrites its segment's header");
        let header = BatchHeader {
            salt: active.segment.header.salt,
            sequence: self.next_batch,
            first_lsn: batch.first_lsn,
            durable_lsn: self.durable_lsn,
            length: (batch.bytes.len() - BATCH_HEADER_BYTES) as u32,
            frames: batch.frames,
        };
        header.seal(batch);
        let file = &active.segment.file;
        file.write_blocks(&mut self.direct, batch.bytes.slices(), batch.bytes.len(), active.end)?;
        let synced = if is_on(Bug::SkipTheSync) { Ok(()) } else { file.sync() };
        if synced.is_err() && !is_on(Bug::PassOverAFailedSync) {
            return synced;
        }
        active.segment.summary().add(&batch.summary);
        active.end += header.block_bytes();
        active.filled_bytes += batch.bytes.len() as u64;
        active.last_lsn = batch.last_lsn;
        self.next_batch += 1;
        self.durable_lsn = batch.last_lsn;
        written.segments.retain(|live| !Arc::ptr_eq(&live.segment, &active.segment));
        written.segments.push(active.clone());
        Ok(())
    }

    /// Starts the next segment. It is first recorded durably in the file `newest`, so that recovery
    /// detects if it is missing. The segment's header is synced together with its first batch.
    fn activate(&mut self, written: &mut BarrierResult) -> Result<()> {
        let file = self.ready.pop_front().ok_or_else(no_segment)?;
        written.available_bytes = self.files.available_bytes().ok();
        let is_active = self.active.as_ref().is_some_and(|it| it.segment.file.path == file.path);
        assert!(!is_active, "the last segment is never recycled");
        assert!(file.bytes >= self.segment_bytes, "a prepared file has the smallest size at least");
        let sequence = self.next_sequence;
        self.next_sequence += 1;
        let salt = salt(self.salt_seed, sequence);
        let checkpoint = self.checkpoint;
        let bytes = file.bytes;
        let previous = self.newest.number;
        let header = SegmentHeader { sequence, salt, checkpoint, bytes, previous };
        self.newest = NewestSegment { sequence, number: file.number, previous, ..self.newest };
        self.newest_file.write(self.newest)?;
        self.files.attach(&mut self.direct, &file);
        file.write_blocks(&mut self.direct, [&header.encode()[..]].into_iter(), BLOCK_BYTES, 0)?;
        let segment = Arc::new(Segment::new(header, file, SegmentSummary::of_segment(bytes)));
        self.active =
            Some(LiveSegment { segment, end: BLOCK_BYTES as u64, last_lsn: 0, filled_bytes: 0 });
        Ok(())
    }

    /// Writes the pending records across as many segments as needed. Each batch is synced
    /// before the next is written, so an intact batch after a bad one always means damage,
    /// never a torn write.
    fn write_in_pieces(
        &mut self,
        pending: &mut PendingRecords,
        mut written: BarrierResult,
    ) -> Result<BarrierResult> {
        let mut piece = std::mem::replace(&mut self.scratch, JournalBatch::new());
        piece.clear();
        let flat = pending.batch.bytes.flat();
        let mut rest = &flat[BATCH_HEADER_BYTES..];
        let mut position = BATCH_HEADER_BYTES;
        let mut runs = pending.runs.iter().peekable();
        while let Some(length) = frame_length(rest) {
            let parts = self.write_frame(&rest[..length], &mut piece, &mut written)?;
            if runs.next_if(|run| run.start == position).is_some() {
                let location = match <[FrameAt; 1]>::try_from(parts) {
                    Ok([part]) => RecordLocation::Frame(part),
                    Err(parts) => RecordLocation::Parts(parts.into()),
                };
                written.locations.push(location);
            }
            rest = &rest[length..];
            position += length;
        }
        assert!(rest.is_empty(), "a barrier writes all its frames");
        self.flush(&mut piece, &mut written)?;
        self.scratch = piece;
        Ok(written)
    }

    fn write_frame(
        &mut self,
        frame: &[u8],
        piece: &mut JournalBatch,
        written: &mut BarrierResult,
    ) -> Result<Vec<FrameAt>> {
        let parsed = parse_frame(frame).ok_or_else(|| internal("a pending frame is damaged"))?;
        let most = self.segment_bytes as usize - BLOCK_BYTES - BATCH_HEADER_BYTES;
        let mut at = Vec::with_capacity(1);
        let mut payload = parsed.payload;
        loop {
            let room = (self.room() as usize).saturating_sub(piece.bytes.len());
            let is_first = at.is_empty();
            let needed = payload.len() + FRAME_HEADER_BYTES;
            if room >= needed {
                let part = if is_first { FramePart::Whole } else { FramePart::Last };
                at.push(self.put_part(piece, &parsed, part, payload)?);
                return Ok(at);
            }
            if room > FRAME_HEADER_BYTES + BLOCK_BYTES && needed > most {
                let (now, later) = payload.split_at(room - FRAME_HEADER_BYTES);
                let part = if is_first { FramePart::First } else { FramePart::Middle };
                at.push(self.put_part(piece, &parsed, part, now)?);
                payload = later;
            }
            self.flush(piece, written)?;
            self.activate(written)?;
        }
    }

    fn put_part(
        &mut self,
        piece: &mut JournalBatch,
        frame: &super::codec::JournalFrame<'_>,
        part: FramePart,
        payload: &[u8],
    ) -> Result<FrameAt> {
        let Some(active) = &self.active else { return Err(no_segment()) };
        let start = piece.bytes.len();
        piece.put((frame.lsn, frame.log_id, frame.kind, part), |chain| {
            chain.copied().extend_from_slice(payload)
        });
        Ok(FrameAt {
            segment: Arc::clone(&active.segment),
            offset: (active.end + start as u64) as u32,
            length: (piece.bytes.len() - start) as u32,
        })
    }

    fn flush(&mut self, piece: &mut JournalBatch, written: &mut BarrierResult) -> Result<()> {
        if piece.frames > 0 {
            self.write_batch(piece, written)?;
            piece.clear();
        }
        Ok(())
    }
}

/// SplitMix64 of the seed, which changes each time the log is opened, and the sequence number,
/// which is never reused.
fn salt(seed: u64, sequence: u64) -> u64 {
    if is_on(Bug::SameSaltAfterRecycling) {
        return 0;
    }
    let mut z = seed ^ sequence.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

fn internal(message: &str) -> Error {
    Error::rejected(Code::Internal, format!("the journal: {message}; please report this"))
}

fn no_segment() -> Error {
    internal("there is no segment to write to")
}
