//! Encodes and decodes records. The layout is in `docs/internals/formats.md`.

use bytes::{Buf, Bytes};
use raft::eraftpb::{Entry, EntryType};

use super::record::{HardState, LogId, Lsn, Record};
use crate::types::chain::{ByteChain, SHARED_BYTES_MIN};
use crate::types::ids::{GroupId, Index, NUMBER_LIMIT, RaftId, Term, Uuid};

/// The header of every frame: checksum, length of the payload, position, log id, kind and part.
pub(super) const FRAME_HEADER_BYTES: usize = 26;
/// The header of a payload that holds entries: first index, term and count.
pub(super) const ENTRIES_HEADER_BYTES: usize = 20;
/// Entries are split into frames of about this size, so that a reader never reads much more
/// than it needs.
const ENTRIES_FRAME_BYTES: usize = 256 << 10;

/// The kind of record in a frame. The numbers are written to disk, so they must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RecordKind {
    Entries = 1,
    HardState = 2,
    Membership = 3,
    Meta = 4,
    Compact = 5,
    Reset = 6,
    Restored = 7,
    Created = 8,
    Removed = 9,
    /// An empty record, written when the node is idle and when it closes. Damage to an earlier
    /// batch can then not be mistaken for a torn write.
    Seal = 10,
    Restoring = 11,
}

/// Which part of its record a frame holds. The numbers are written to disk, so they must
/// never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum FramePart {
    Whole = 0,
    First = 1,
    Middle = 2,
    Last = 3,
}

/// A frame in a buffer.
#[derive(Clone, Copy, Debug)]
pub(super) struct JournalFrame<'a> {
    pub lsn: Lsn,
    pub log_id: LogId,
    pub kind: RecordKind,
    pub part: FramePart,
    pub payload: &'a [u8],
}

/// A decoded record. If it holds entries, only their header is decoded.
#[derive(Clone, Debug)]
pub(super) enum DecodedRecord {
    Entries(EntriesHeader),
    HardState(HardState),
    Membership { index: Index, membership: Bytes },
    Meta(Bytes),
    Compact { index: Index, term: Term },
    Reset { index: Index, term: Term, membership: Bytes, snapshot: Uuid, hard_state: HardState },
    Restored { snapshot: Uuid },
    Restoring { snapshot: Uuid, index: Index },
    Created { group_id: GroupId },
    Removed,
    Seal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EntriesHeader {
    pub first: Index,
    pub term: Term,
    pub count: u32,
}

impl EntriesHeader {
    pub fn last(&self) -> Index {
        self.first + u64::from(self.count) - 1
    }
}

/// The fields of a frame header, except for checksum and length.
pub(super) type FrameOf = (Lsn, LogId, RecordKind, FramePart);

/// Appends a frame to `buffer`; `payload` writes its content. Returns the frame's checksum.
pub(super) fn put_frame(
    buffer: &mut ByteChain,
    of: FrameOf,
    payload: impl FnOnce(&mut ByteChain),
) -> u32 {
    let start = buffer.end();
    let before = buffer.len();
    buffer.copied().extend_from_slice(&[0; FRAME_HEADER_BYTES]);
    payload(buffer);
    buffer.overwrite(start, &frame_header(of, buffer.len() - before - FRAME_HEADER_BYTES));
    let crc = buffer.slices_from(start, 4).fold(0, crc32c::crc32c_append);
    buffer.overwrite(start, &crc.to_le_bytes());
    crc
}

/// The header of a frame, with zeros for its checksum.
pub(super) fn frame_header(of: FrameOf, payload_bytes: usize) -> [u8; FRAME_HEADER_BYTES] {
    let (lsn, log_id, kind, part) = of;
    let mut header = [0; FRAME_HEADER_BYTES];
    header[4..8].copy_from_slice(&(payload_bytes as u32).to_le_bytes());
    header[8..16].copy_from_slice(&lsn.to_le_bytes());
    header[16..24].copy_from_slice(&log_id.to_le_bytes());
    header[24] = kind as u8;
    header[25] = part as u8;
    header
}

/// The length in bytes, header included, of the frame at the start of `bytes`. `None` if `bytes`
/// end before the frame does.
pub(super) fn frame_length(bytes: &[u8]) -> Option<usize> {
    let length = bytes.get(4..8)?.try_into().ok()?;
    let length = (u32::from_le_bytes(length) as usize).checked_add(FRAME_HEADER_BYTES)?;
    (length <= bytes.len()).then_some(length)
}

/// Parses `bytes` as one frame, without checking the checksum.
pub(super) fn parse_frame(bytes: &[u8]) -> Option<JournalFrame<'_>> {
    if frame_length(bytes)? != bytes.len() {
        return None;
    }
    let mut fields = FieldReader(&bytes[8..]);
    Some(JournalFrame {
        lsn: fields.u64()?,
        log_id: fields.u64()?,
        kind: RecordKind::from_number(fields.u8()?)?,
        part: FramePart::from_number(fields.u8()?)?,
        payload: fields.0,
    })
}

/// The frame at the start of `bytes`, of any kind, if it is complete and its checksum matches.
pub(super) fn intact_frame(bytes: &[u8]) -> Option<&[u8]> {
    let frame = &bytes[..frame_length(bytes)?];
    (frame[..4] == crc32c::crc32c(&frame[4..]).to_le_bytes()).then_some(frame)
}

/// Whether `bytes` begin with an intact frame of a kind that this version does not know.
pub(super) fn begins_with_newer(bytes: &[u8]) -> bool {
    intact_frame(bytes).is_some_and(|frame| RecordKind::from_number(frame[24]).is_none())
}

/// Parses `bytes` as one frame. `None` if the checksum is wrong.
pub(super) fn check_frame(bytes: &[u8]) -> Option<JournalFrame<'_>> {
    intact_frame(bytes).and_then(|_| parse_frame(bytes))
}

/// Iterates over the frames of a batch. Yields `None` for a frame that cannot be parsed.
pub(super) fn frames(mut bytes: &[u8]) -> impl Iterator<Item = Option<(&[u8], JournalFrame<'_>)>> {
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let Some(length) = frame_length(bytes) else {
            bytes = &[];
            return Some(None);
        };
        let (frame, rest) = bytes.split_at(length);
        bytes = rest;
        Some(parse_frame(frame).map(|parsed| (frame, parsed)))
    })
}

/// A buffer grows by doubling up to this size.
const GROWN_BYTES: usize = 1 << 20;

/// How many of `entries` go into one frame. They must have the same term and consecutive indexes,
/// and stay within the size limit.
pub(super) fn frame_of_entries(entries: &[Entry]) -> usize {
    let Some(first) = entries.first() else { return 0 };
    let mut bytes = 0;
    for (count, entry) in entries.iter().enumerate() {
        bytes += entry.data.len() + entry.context.len() + 8;
        let follows = entry.term == first.term && entry.index == first.index + count as u64;
        if !follows || (count > 0 && bytes > ENTRIES_FRAME_BYTES) {
            return count;
        }
    }
    entries.len()
}

/// Makes room for `bytes` more. A large buffer grows by a quarter instead of doubling, because
/// above `BUFFER_BYTES_MAX` it is freed after each barrier instead of being reused.
fn reserve(buffer: &mut Vec<u8>, bytes: usize) {
    let capacity = buffer.capacity();
    let needed = buffer.len() + bytes;
    if needed > capacity && capacity > GROWN_BYTES {
        buffer.reserve_exact(needed.max(capacity + capacity / 4) - buffer.len());
    } else {
        buffer.reserve(bytes);
    }
}

/// Writes entries of one term with consecutive indexes. Headers are copied into the chain, the data
/// of large entries is shared.
pub(super) fn put_entries(chain: &mut ByteChain, entries: &[Entry]) {
    let Some(first) = entries.first() else { return };
    let last = &entries[entries.len() - 1];
    // Only the first index and term are written.
    assert_eq!(last.term, first.term, "the entries of a frame have one term");
    assert_eq!(last.index + 1, first.index + entries.len() as u64, "a frame has no gap");
    let copied = |bytes: &Bytes| Some(bytes.len()).filter(|length| *length < SHARED_BYTES_MIN);
    let bytes = |entry: &Entry| copied(&entry.data).unwrap_or(0) + entry.context.len() + 8;
    let buffer = chain.copied();
    reserve(buffer, entries.iter().map(bytes).sum::<usize>() + ENTRIES_HEADER_BYTES);
    buffer.extend_from_slice(&first.index.to_le_bytes());
    buffer.extend_from_slice(&first.term.to_le_bytes());
    buffer.extend_from_slice(&(entries.len() as u32).to_le_bytes());
    for entry in entries {
        let buffer = chain.copied();
        let context = !entry.context.is_empty();
        let flags = entry.entry_type as u64 | u64::from(context) << 2;
        put_varint(buffer, (entry.data.len() as u64) << 3 | flags);
        if context {
            put_varint(buffer, entry.context.len() as u64);
            buffer.extend_from_slice(&entry.context);
        }
        chain.push(&entry.data);
    }
}

pub(super) fn entries_header(payload: &[u8]) -> Option<EntriesHeader> {
    let mut fields = FieldReader(payload);
    let header = EntriesHeader { first: fields.u64()?, term: fields.u64()?, count: fields.u32()? };
    let valid = header.count > 0 && header.first > 0 && header.first < NUMBER_LIMIT;
    valid.then_some(header)
}

/// Calls `take` with the entries of `payload` from `low` to `high` inclusive, until it
/// returns `false`. The data of an entry is a slice of `payload`, not a copy. `None` if the
/// payload is damaged.
pub(super) fn take_entries(
    payload: &Bytes,
    low: Index,
    high: Index,
    mut take: impl FnMut(Entry) -> bool,
) -> Option<()> {
    let header = entries_header(payload)?;
    let mut rest = payload.slice(ENTRIES_HEADER_BYTES..);
    for position in 0..u64::from(header.count) {
        let index = header.first + position;
        if index > high {
            return Some(());
        }
        let length_and_flags = take_varint(&mut rest)?;
        let context = match length_and_flags & 4 {
            0 => Bytes::new(),
            _ => take_varint(&mut rest).and_then(|length| take_bytes(&mut rest, length))?,
        };
        let length = length_and_flags >> 3;
        if index < low {
            skip_bytes(&mut rest, length)?;
            continue;
        }
        let entry_type = match length_and_flags & 3 {
            0 => EntryType::EntryNormal,
            1 => EntryType::EntryConfChange,
            2 => EntryType::EntryConfChangeV2,
            _ => return None,
        };
        let data = take_bytes(&mut rest, length)?;
        let term = header.term;
        let entry =
            Entry { entry_type, term, index, data, context, sync_log: false, ..Entry::default() };
        if !take(entry) {
            return Some(());
        }
    }
    Some(())
}

fn take_varint(rest: &mut Bytes) -> Option<u64> {
    let mut fields = FieldReader(rest);
    let value = fields.varint()?;
    let used = rest.len() - fields.0.len();
    rest.advance(used);
    Some(value)
}

fn take_bytes(rest: &mut Bytes, length: u64) -> Option<Bytes> {
    let length = usize::try_from(length).ok()?;
    (length <= rest.len()).then(|| rest.split_to(length))
}

fn skip_bytes(rest: &mut Bytes, length: u64) -> Option<()> {
    let length = usize::try_from(length).ok()?;
    (length <= rest.len()).then(|| rest.advance(length))
}

pub(super) fn kind_of(record: &Record) -> RecordKind {
    match record {
        Record::Entries(_) => RecordKind::Entries,
        Record::HardState(_) => RecordKind::HardState,
        Record::Membership { .. } => RecordKind::Membership,
        Record::Meta(_) => RecordKind::Meta,
        Record::Compact { .. } => RecordKind::Compact,
        Record::Reset { .. } => RecordKind::Reset,
        Record::Restored { .. } => RecordKind::Restored,
        Record::Restoring { .. } => RecordKind::Restoring,
    }
}

/// Writes the payload of a record. Everything is copied, except the data of large entries.
pub(super) fn put_record(chain: &mut ByteChain, record: &Record) {
    let mut put = |numbers: &[u64]| {
        for number in numbers {
            chain.copied().extend_from_slice(&number.to_le_bytes());
        }
    };
    match record {
        Record::Entries(entries) => put_entries(chain, entries),
        Record::HardState(state) => put(&[state.term, state.vote.raw(), state.commit]),
        Record::Membership { index, membership } => {
            put(&[*index]);
            chain.copied().extend_from_slice(membership);
        }
        Record::Meta(meta) => chain.copied().extend_from_slice(meta),
        Record::Compact { index, term } => put(&[*index, *term]),
        Record::Reset { index, term, membership, snapshot, hard_state } => {
            put(&[*index, *term, hard_state.term, hard_state.vote.raw(), hard_state.commit]);
            chain.copied().extend_from_slice(&snapshot.0);
            chain.copied().extend_from_slice(membership);
        }
        Record::Restored { snapshot } => chain.copied().extend_from_slice(&snapshot.0),
        Record::Restoring { snapshot, index } => {
            put(&[*index]);
            chain.copied().extend_from_slice(&snapshot.0);
        }
    }
}

/// The record with this kind and payload; `None` if the payload is damaged.
pub(super) fn decode_change(kind: RecordKind, payload: &[u8]) -> Option<DecodedRecord> {
    let mut fields = FieldReader(payload);
    let change = match kind {
        RecordKind::Entries => return entries_header(payload).map(DecodedRecord::Entries),
        RecordKind::HardState => DecodedRecord::HardState(fields.hard_state()?),
        RecordKind::Membership => {
            DecodedRecord::Membership { index: fields.u64()?, membership: fields.rest() }
        }
        RecordKind::Meta => DecodedRecord::Meta(fields.rest()),
        RecordKind::Compact => DecodedRecord::Compact { index: fields.u64()?, term: fields.u64()? },
        RecordKind::Reset => DecodedRecord::Reset {
            index: fields.u64()?,
            term: fields.u64()?,
            hard_state: fields.hard_state()?,
            snapshot: fields.uuid()?,
            membership: fields.rest(),
        },
        RecordKind::Restored => DecodedRecord::Restored { snapshot: fields.uuid()? },
        RecordKind::Restoring => {
            DecodedRecord::Restoring { index: fields.u64()?, snapshot: fields.uuid()? }
        }
        RecordKind::Created => DecodedRecord::Created { group_id: fields.u64()? },
        RecordKind::Removed => DecodedRecord::Removed,
        RecordKind::Seal => DecodedRecord::Seal,
    };
    fields.0.is_empty().then_some(change)
}

impl RecordKind {
    fn from_number(number: u8) -> Option<RecordKind> {
        use RecordKind::*;
        const ALL: [RecordKind; 11] = [
            Entries, HardState, Membership, Meta, Compact, Reset, Restored, Created, Removed, Seal,
            Restoring,
        ];
        ALL.into_iter().find(|kind| *kind as u8 == number)
    }
}

impl FramePart {
    fn from_number(number: u8) -> Option<FramePart> {
        [FramePart::Whole, FramePart::First, FramePart::Middle, FramePart::Last]
            .into_iter()
            .find(|part| *part as u8 == number)
    }
}

pub(super) fn put_varint(buffer: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        buffer.push(value as u8 | 0x80);
        value >>= 7;
    }
    buffer.push(value as u8);
}

/// Reads little-endian fields from the front of a slice.
pub(super) struct FieldReader<'a>(pub &'a [u8]);

impl<'a> FieldReader<'a> {
    pub fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub fn u8(&mut self) -> Option<u8> {
        self.bytes(1).map(|bytes| bytes[0])
    }

    pub fn u32(&mut self) -> Option<u32> {
        self.bytes(4)?.try_into().ok().map(u32::from_le_bytes)
    }

    pub fn u64(&mut self) -> Option<u64> {
        self.bytes(8)?.try_into().ok().map(u64::from_le_bytes)
    }

    pub fn uuid(&mut self) -> Option<Uuid> {
        Uuid::from_slice(self.bytes(16)?)
    }

    pub fn hard_state(&mut self) -> Option<HardState> {
        Some(HardState { term: self.u64()?, vote: RaftId::new(self.u64()?), commit: self.u64()? })
    }

    pub fn varint(&mut self) -> Option<u64> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.u8()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }

    pub fn rest(&mut self) -> Bytes {
        Bytes::copy_from_slice(std::mem::take(&mut self.0))
    }
}
