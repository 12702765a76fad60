//! A batch: frames that are written and synced together. Its checksum covers those of the frames,
//! so recovery finds the whole batch or none of it, and the writer reads each byte only once.

use super::codec::{FRAME_HEADER_BYTES, FieldReader, FrameOf, intact_frame, put_frame};
use super::record::Lsn;
use super::summary::SegmentSummary;
use crate::types::chain::{ByteChain, ChainPosition};

/// Batches start at multiples of this, and are padded to whole blocks. So a write never touches a
/// block that is already durable.
pub(super) const BLOCK_BYTES: usize = crate::disk::BLOCK_BYTES;
pub(super) const BATCH_HEADER_BYTES: usize = 48;
const MAGIC: u32 = u32::from_le_bytes(*b"RBAT");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchHeader {
    /// The salt of the segment's current use. Stale batches from an earlier use have a different
    /// salt, and are ignored.
    pub salt: u64,
    /// The batch's sequence number in the journal. There are no gaps.
    pub sequence: u64,
    /// The position of the first frame.
    pub first_lsn: Lsn,
    /// The position up to which the journal was durable when the batch was written.
    pub durable_lsn: Lsn,
    /// The size of all frames in bytes.
    pub length: u32,
    pub frames: u32,
}

/// A batch that is being built.
pub(super) struct JournalBatch {
    /// Room for the header, followed by the frames.
    pub bytes: ByteChain,
    pub frames: u32,
    /// The checksum of the frames' checksums.
    crc: u32,
    pub first_lsn: Lsn,
    pub last_lsn: Lsn,
    pub summary: SegmentSummary,
}

impl JournalBatch {
    pub fn new() -> JournalBatch {
        let bytes = ByteChain::from(vec![0; BATCH_HEADER_BYTES]);
        JournalBatch {
            bytes,
            frames: 0,
            crc: 0,
            first_lsn: 0,
            last_lsn: 0,
            summary: SegmentSummary::of_batch(),
        }
    }

    /// Empties the batch, keeping its allocation.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.bytes.copied().resize(BATCH_HEADER_BYTES, 0);
        self.frames = 0;
        self.crc = 0;
        self.summary.clear();
    }

    /// Adds a frame; `payload` writes its content. It must copy everything except the data of
    /// entries, because the summary is made from the first piece of the payload alone.
    pub fn put(&mut self, of: FrameOf, payload: impl FnOnce(&mut ByteChain)) {
        let start = self.bytes.end();
        let before = self.bytes.len();
        let crc = put_frame(&mut self.bytes, of, payload);
        self.crc = crc32c::crc32c_append(self.crc, &crc.to_le_bytes());
        let mut payload = self.bytes.slices_from(start, FRAME_HEADER_BYTES);
        let payload_bytes = self.bytes.len() - before - FRAME_HEADER_BYTES;
        self.summary.note(of, payload.next().unwrap_or_default(), payload_bytes, self.bytes.len());
        let (lsn, ..) = of;
        if self.frames == 0 {
            self.first_lsn = lsn;
        } else {
            assert_eq!(lsn, self.last_lsn + 1, "the frames of a batch have consecutive positions");
        }
        self.frames += 1;
        self.last_lsn = lsn;
    }

    /// Appends the frames of a later batch.
    pub fn extend(&mut self, later: &JournalBatch) {
        let follows = later.frames == 0 || later.first_lsn == self.last_lsn + 1;
        assert!(follows, "records that wait for a segment keep their order");
        self.bytes.append(&later.bytes, BATCH_HEADER_BYTES);
        self.summary.add(&later.summary);
        self.frames += later.frames;
        self.crc = crc32c::crc32c_combine(self.crc, later.crc, 4 * later.frames as usize);
        self.last_lsn = self.last_lsn.max(later.last_lsn);
    }
}

impl BatchHeader {
    /// Completes a batch: writes the header into the space reserved at its start.
    pub fn seal(&self, batch: &mut JournalBatch) {
        assert!(self.frames > 0, "no batch is empty");
        assert_eq!(batch.bytes.len(), self.total_bytes(), "a header covers its whole batch");
        let mut header = [0; BATCH_HEADER_BYTES];
        header[..4].copy_from_slice(&MAGIC.to_le_bytes());
        header[8..16].copy_from_slice(&self.salt.to_le_bytes());
        header[16..24].copy_from_slice(&self.sequence.to_le_bytes());
        header[24..32].copy_from_slice(&self.first_lsn.to_le_bytes());
        header[32..40].copy_from_slice(&self.durable_lsn.to_le_bytes());
        header[40..44].copy_from_slice(&self.length.to_le_bytes());
        header[44..48].copy_from_slice(&self.frames.to_le_bytes());
        let crc = crc32c::crc32c_append(batch.crc, &header[8..]);
        header[4..8].copy_from_slice(&crc.to_le_bytes());
        batch.bytes.overwrite(ChainPosition::default(), &header);
    }

    /// Parses the header at the start of `bytes`, if it has the magic number. The batch may still
    /// be damaged: see [`is_intact`].
    pub fn parse(bytes: &[u8]) -> Option<BatchHeader> {
        let mut fields = FieldReader(bytes);
        if fields.u32()? != MAGIC {
            return None;
        }
        fields.u32()?;
        Some(BatchHeader {
            salt: fields.u64()?,
            sequence: fields.u64()?,
            first_lsn: fields.u64()?,
            durable_lsn: fields.u64()?,
            length: fields.u32()?,
            frames: fields.u32()?,
        })
    }

    /// The size of header and frames, without the padding.
    pub fn total_bytes(&self) -> usize {
        BATCH_HEADER_BYTES + self.length as usize
    }

    /// The size of the batch in its segment, including the padding.
    pub fn block_bytes(&self) -> u64 {
        (self.total_bytes() as u64).next_multiple_of(BLOCK_BYTES as u64)
    }
}

/// Whether all checksums in `bytes` (header and frames, without the padding) match.
pub(super) fn is_intact(bytes: &[u8]) -> bool {
    let Some((header, mut rest)) = bytes.split_at_checked(BATCH_HEADER_BYTES) else { return false };
    let mut crc = 0;
    while let Some(frame) = intact_frame(rest) {
        crc = crc32c::crc32c_append(crc, &frame[..4]);
        rest = &rest[frame.len()..];
    }
    rest.is_empty() && crc32c::crc32c_append(crc, &header[8..]).to_le_bytes() == header[4..8]
}
