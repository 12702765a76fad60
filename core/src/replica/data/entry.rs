//! An entry's data: the leader's time, the id of its proposal, then the payload.
//!
//! The id is three varints (LEB128): the raft id of the replica that the proposal came from, that
//! replica's boot counter, and a sequence number within the boot. An entry without data is the
//! empty one that a new leader appends. No id begins with 0, so that byte marks all else: the time,
//! an idempotency key ahead of the id, a batch, a wake-up, a tick, and a comparison of states.

use std::ops::Deref;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use raft::eraftpb::{Entry, EntryType};

use super::batch_entry::BatchEntry;
use crate::types::chain::SHARED_BYTES_MIN;
use crate::types::ids::{Index, NUMBER_LIMIT, RaftId};
use crate::types::proposal::EntryKey;

/// Identifies a proposal. No other proposal of the group ever has the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalId {
    pub raft_id: RaftId,
    pub boot: u64,
    pub sequence: u64,
}

/// Three varints of at most nine bytes each, as all three numbers are below 2^62.
pub const PROPOSAL_ID_BYTES_MAX: usize = 27;

const KEY_MARK: &[u8] = &[0, 2];
/// A given key has no sequence number, and the digest of its call takes that place.
const DIGEST_KEY_MARK: &[u8] = &[0, 5];
/// An idempotency key with its mark.
const KEY_BYTES: usize = 34;
const TIME_MARK: &[u8] = &[0, 4];
/// The time with its mark. Its six bytes last until the year 10889.
pub const TIME_BYTES: usize = 8;
/// The most that precedes a payload.
const HEAD_BYTES_MAX: usize = TIME_BYTES + KEY_BYTES + PROPOSAL_ID_BYTES_MAX;

/// The proposal that `wake_at` asks for. It has neither an id nor a payload.
pub const WAKE: &[u8] = &[0, 6];

const TICK_MARK: &[u8] = &[0, 3];
const TICK_BYTES: usize = 50;

/// What an entry holds.
pub enum EntryContent<'a> {
    /// A configuration, or the first entry of a leader.
    Nothing,
    Comparison,
    Tick(KeyTick),
    Command(Command),
    Batch(BatchEntry<'a>),
    /// No replica accepts such an entry.
    Unknown,
}

/// A proposal that the state machine gets as it is.
pub struct Command {
    /// `None` for the one that `wake_at` has asked for.
    pub id: Option<ProposalId>,
    pub key: Option<EntryKey>,
    /// 0 below feature level 3.
    pub time_ms: u64,
    /// Where the payload begins.
    pub head_bytes: usize,
}

impl EntryContent<'_> {
    #[inline]
    pub fn of(entry: &Entry) -> EntryContent<'_> {
        let data = &entry.data[..];
        if entry.entry_type != EntryType::EntryNormal || data.is_empty() {
            return EntryContent::Nothing;
        }
        let (time_ms, proposal) = split_time(data);
        if let Some((id, head_bytes)) = ProposalId::read(data) {
            let key = read_key(proposal);
            return EntryContent::Command(Command { id: Some(id), key, time_ms, head_bytes });
        }
        if proposal == WAKE {
            return EntryContent::Command(Command {
                id: None,
                key: None,
                time_ms,
                head_bytes: data.len(),
            });
        }
        if data == COMPARE_STATES {
            return EntryContent::Comparison;
        }
        let batch = BatchEntry::of(data).map(EntryContent::Batch);
        batch.or(KeyTick::of(entry).map(EntryContent::Tick)).unwrap_or(EntryContent::Unknown)
    }

    /// The time of a command or a batch, which is 0 below feature level 3.
    pub fn time_ms(&self) -> Option<u64> {
        match *self {
            EntryContent::Command(Command { time_ms, .. })
            | EntryContent::Batch(BatchEntry { time_ms, .. }) => Some(time_ms),
            _ => None,
        }
    }

    /// Its time, if it serves the state machine's alarm.
    pub fn woken_at_ms(&self) -> Option<u64> {
        match *self {
            EntryContent::Command(Command { id: None, time_ms, .. })
            | EntryContent::Batch(BatchEntry { has_woken: true, time_ms, .. }) => Some(time_ms),
            _ => None,
        }
    }
}

/// What the data of a proposal has besides its id, by the group's feature level.
#[derive(Clone, Copy, Default)]
pub struct ProposalForm {
    /// Only a leader adds the time.
    pub time_ms: Option<u64>,
    pub has_digests: bool,
}

impl ProposalId {
    pub fn write(&self, buffer: &mut impl BufMut) {
        debug_assert!(self.raft_id.raw().max(self.boot).max(self.sequence) < NUMBER_LIMIT);
        write_varint(buffer, self.raft_id.raw());
        write_varint(buffer, self.boot);
        write_varint(buffer, self.sequence);
    }

    /// The id in an entry's data, and where the payload begins. `None` if the data has none.
    #[inline]
    pub fn read(data: &[u8]) -> Option<(ProposalId, usize)> {
        let (_, proposal) = split_time(data);
        let mut at = data.len() - proposal.len() + key_bytes(proposal);
        let raft_id = read_varint(data, &mut at)?;
        let boot = read_varint(data, &mut at)?;
        let sequence = read_varint(data, &mut at)?;
        if raft_id == 0 || sequence == 0 {
            return None;
        }
        Some((ProposalId { raft_id: RaftId::new(raft_id), boot, sequence }, at))
    }
}

/// The time at the start of an entry's data, or 0, and what follows it.
#[inline]
pub(super) fn split_time(data: &[u8]) -> (u64, &[u8]) {
    match data.split_first_chunk::<TIME_BYTES>() {
        Some((time, rest)) if time.starts_with(TIME_MARK) => {
            (u64::from_le_bytes(*time) >> 16, rest)
        }
        _ => (0, data),
    }
}

pub fn has_time(data: &[u8]) -> bool {
    data.starts_with(TIME_MARK)
}

pub(super) fn write_time(buffer: &mut impl BufMut, time_ms: u64) {
    let mut time = (time_ms << 16).to_le_bytes();
    time[..TIME_MARK.len()].copy_from_slice(TIME_MARK);
    buffer.put_slice(&time);
}

/// Copies forwarded proposals, each behind the leader's time. Short ones share allocations.
pub fn add_time(proposals: &mut [Bytes], time_ms: u64) {
    let mut left_bytes: usize = proposals.iter().map(|data| TIME_BYTES + data.len()).sum();
    let mut shared = BytesMut::new();
    for data in proposals {
        let bytes = TIME_BYTES + data.len();
        if shared.capacity() < bytes {
            let is_long = Payload::is_long(data.len());
            shared =
                BytesMut::with_capacity(if is_long { bytes } else { left_bytes.min(BLOCK_BYTES) });
        }
        left_bytes -= bytes;
        write_time(&mut shared, time_ms);
        shared.extend_from_slice(data);
        *data = shared.split().freeze();
    }
}

/// How many bytes at the start of a proposal's data, after any time, are its idempotency key.
#[inline]
pub fn key_bytes(data: &[u8]) -> usize {
    if data.starts_with(KEY_MARK) || data.starts_with(DIGEST_KEY_MARK) { KEY_BYTES } else { 0 }
}

pub fn has_key(data: &[u8]) -> bool {
    key_bytes(split_time(data).1) > 0
}

/// The idempotency key of a command, if it has one.
pub fn key_of(entry: &Entry) -> Option<EntryKey> {
    if entry.entry_type != EntryType::EntryNormal {
        return None;
    }
    read_key(split_time(&entry.data).1)
}

/// The idempotency key at the start of a proposal's data, after any time.
#[inline]
pub fn read_key(data: &[u8]) -> Option<EntryKey> {
    let mut fields = data.get(KEY_MARK.len()..key_bytes(data))?;
    let id = fields.get_u128_le();
    let number = fields.get_u64_le();
    let (sequence, digest) = if data.starts_with(KEY_MARK) { (number, 0) } else { (0, number) };
    Some(EntryKey { sequence, digest, begun_after: fields.get_u64_le(), ..EntryKey::given(id) })
}

fn write_head(
    buffer: &mut impl BufMut,
    form: ProposalForm,
    key: Option<&EntryKey>,
    id: ProposalId,
) {
    if let Some(time_ms) = form.time_ms {
        write_time(buffer, time_ms);
    }
    if let Some(key) = key {
        let has_digest = form.has_digests && key.digest != 0;
        buffer.put_slice(if has_digest { DIGEST_KEY_MARK } else { KEY_MARK });
        buffer.put_u128_le(key.id);
        buffer.put_u64_le(if has_digest { key.digest } else { key.sequence });
        buffer.put_u64_le(key.begun_after);
    }
    id.write(buffer);
}

/// A leader's `idempotency_window_ms` and `idempotency_keys_max`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyLimits {
    pub window_ms: u64,
    pub keys_max: u64,
}

/// The entry with which a leader records its limits for idempotency keys, and how much time has
/// passed at least.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyTick {
    pub limits: KeyLimits,
    /// The last tick that the leader has seen count, and the time since then.
    pub previous_index: Index,
    pub elapsed_ms: u64,
    /// The last entry with a new key that it has seen, and the time since then.
    pub key_index: Index,
    pub key_age_ms: u64,
}

impl KeyTick {
    pub fn of(entry: &Entry) -> Option<KeyTick> {
        let mut fields = entry.data.strip_prefix(TICK_MARK)?;
        if entry.entry_type != EntryType::EntryNormal || entry.data.len() != TICK_BYTES {
            return None;
        }
        Some(KeyTick {
            limits: KeyLimits { window_ms: fields.get_u64_le(), keys_max: fields.get_u64_le() },
            previous_index: fields.get_u64_le(),
            elapsed_ms: fields.get_u64_le(),
            key_index: fields.get_u64_le(),
            key_age_ms: fields.get_u64_le(),
        })
    }

    pub fn encode(&self) -> Bytes {
        let mut data = Vec::from(TICK_MARK);
        data.put_u64_le(self.limits.window_ms);
        data.put_u64_le(self.limits.keys_max);
        data.put_u64_le(self.previous_index);
        data.put_u64_le(self.elapsed_ms);
        data.put_u64_le(self.key_index);
        data.put_u64_le(self.key_age_ms);
        data.into()
    }
}

/// The size of an entry as all limits count it: its data plus a fixed overhead.
pub fn entry_bytes(entry: &Entry) -> u64 {
    (entry.data.len() + entry.context.len()) as u64 + 32
}

/// The data of an entry at which the members compare their states.
pub const COMPARE_STATES: &[u8] = &[0, 1];

/// Whether a leader has appended this normal entry for the library itself.
pub fn is_internal(entry: &Entry) -> bool {
    entry.data.is_empty() || entry.data == COMPARE_STATES || KeyTick::of(entry).is_some()
}

/// The bytes that were proposed. `None` unless the entry is a caller's command.
pub fn payload_of(entry: &Entry) -> Option<&[u8]> {
    let (_, id_bytes) = ProposalId::read(&entry.data)?;
    (entry.entry_type == EntryType::EntryNormal).then(|| &entry.data[id_bytes..])
}

/// A normal entry. raft-rs gives it its index and term.
pub fn entry_of(data: Bytes) -> Entry {
    Entry { data, ..Entry::default() }
}

/// Short payloads share allocations of this size. Larger blocks would fragment the heap and keep
/// the allocator from returning memory to the OS.
pub const BLOCK_BYTES: usize = 64 << 10;

/// The bytes of a proposal. Its entry's data begins with an id, which is not known until the
/// proposal is dispatched. A short payload is copied at that point, into an allocation shared with
/// others. A long one is stored with headroom for its id, and never copied again.
#[derive(Debug)]
pub struct Payload {
    form: PayloadForm,
    key: Option<Box<EntryKey>>,
}

#[derive(Debug)]
enum PayloadForm {
    Short(Bytes),
    /// The payload follows `HEAD_BYTES_MAX` bytes of room for the time, the key and the id.
    Long(BytesMut),
}

impl Payload {
    /// Whether a payload of this size is a long one.
    pub fn is_long(bytes: usize) -> bool {
        bytes >= SHARED_BYTES_MIN
    }

    /// Makes a long payload. This is the only time that its bytes are copied.
    pub fn long(bytes: &[u8]) -> Payload {
        let mut buffer = BytesMut::with_capacity(HEAD_BYTES_MAX + bytes.len());
        buffer.extend_from_slice(&[0; HEAD_BYTES_MAX]);
        buffer.extend_from_slice(bytes);
        Payload { form: PayloadForm::Long(buffer), key: None }
    }

    /// The inverse of [`Payload::dispatch`], for a payload of `bytes`.
    pub fn take_back(data: &Bytes, bytes: usize) -> Payload {
        let key = read_key(split_time(data).1);
        Payload::from(data.slice(data.len() - bytes..)).with_key(key.map(Box::new))
    }

    pub fn with_key(self, key: Option<Box<EntryKey>>) -> Payload {
        Payload { key, ..self }
    }

    pub fn key(&self) -> Option<&EntryKey> {
        self.key.as_deref()
    }

    pub fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// The most that the data of its entry can take.
    pub fn data_bytes_max(&self) -> usize {
        self.len() + if self.has_key() { HEAD_BYTES_MAX } else { HEAD_BYTES_MAX - KEY_BYTES }
    }

    /// The data of its entry. A short payload is written into `shared`, which must be empty and
    /// have room for it, and is then split off.
    pub fn dispatch(self, id: ProposalId, form: ProposalForm, shared: &mut BytesMut) -> Bytes {
        let key = self.key.as_deref();
        match self.form {
            PayloadForm::Short(payload) => {
                debug_assert!(shared.is_empty());
                debug_assert!(shared.capacity() >= PROPOSAL_ID_BYTES_MAX + payload.len());
                write_head(shared, form, key, id);
                shared.extend_from_slice(&payload);
                shared.split().freeze()
            }
            PayloadForm::Long(mut buffer) => {
                let mut written = [0; HEAD_BYTES_MAX];
                let mut rest = &mut written[..];
                write_head(&mut rest, form, key, id);
                let room = rest.len();
                buffer[room..HEAD_BYTES_MAX].copy_from_slice(&written[..HEAD_BYTES_MAX - room]);
                buffer.advance(room);
                buffer.freeze()
            }
        }
    }
}

/// Copies the bytes if the payload is long.
impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Payload {
        if Payload::is_long(bytes.len()) {
            Payload::long(&bytes)
        } else {
            Payload { form: PayloadForm::Short(bytes), key: None }
        }
    }
}

impl Deref for Payload {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match &self.form {
            PayloadForm::Short(bytes) => bytes,
            PayloadForm::Long(buffer) => &buffer[HEAD_BYTES_MAX..],
        }
    }
}

pub(super) fn write_varint(buffer: &mut impl BufMut, mut value: u64) {
    while value >= 0x80 {
        buffer.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    buffer.put_u8(value as u8);
}

pub(super) fn read_varint(data: &[u8], at: &mut usize) -> Option<u64> {
    let mut value = 0u64;
    for position in 0..9 {
        let byte = *data.get(*at)?;
        *at += 1;
        value |= u64::from(byte & 0x7f) << (7 * position);
        if byte & 0x80 == 0 {
            return (value < NUMBER_LIMIT).then_some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_back_as_it_was_written() {
        for (raft_id, boot, sequence) in
            [(1, 0, 1), (127, 128, 16_384), (NUMBER_LIMIT - 1, NUMBER_LIMIT - 1, NUMBER_LIMIT - 1)]
        {
            let id = ProposalId { raft_id: RaftId::new(raft_id), boot, sequence };
            let mut buffer = BytesMut::new();
            id.write(&mut buffer);
            let bytes = buffer.len();
            assert!(bytes <= PROPOSAL_ID_BYTES_MAX);
            buffer.extend_from_slice(b"payload");
            assert_eq!(ProposalId::read(&buffer), Some((id, bytes)));
        }
    }

    #[test]
    fn damaged_ids_are_refused() {
        let nothing: &[u8] = &[];
        let cut: &[u8] = &[1, 1, 0x80];
        let no_replica: &[u8] = &[0, 1, 1];
        let too_long: &[u8] =
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 1, 1];
        let too_large: &[u8] = &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f, 1, 1];
        for data in [nothing, cut, no_replica, too_long, too_large] {
            assert_eq!(ProposalId::read(data), None, "{data:?}");
        }
    }

    #[test]
    fn the_data_of_an_entry_is_the_id_and_the_payload_whatever_their_lengths() {
        let largest = NUMBER_LIMIT - 1;
        for number in [1, 127, 128, 1 << 40, largest] {
            for length in [0, 1, SHARED_BYTES_MIN - 1, SHARED_BYTES_MIN, 100_000] {
                let payload: Vec<u8> = (0..length).map(|position| position as u8).collect();
                let id =
                    ProposalId { raft_id: RaftId::new(number), boot: number, sequence: number };
                let mut shared = BytesMut::with_capacity(BLOCK_BYTES);
                let form = ProposalForm { time_ms: (number > 1).then_some(7), has_digests: true };
                let data =
                    Payload::from(Bytes::from(payload.clone())).dispatch(id, form, &mut shared);
                assert!(shared.is_empty());
                let (read, id_bytes) = ProposalId::read(&data).unwrap();
                assert_eq!(read, id);
                assert!(data[id_bytes..] == payload, "length {length}");
            }
        }
    }

    #[test]
    fn a_long_payload_is_not_copied_when_it_leaves() {
        let payload = Payload::long(&[7; SHARED_BYTES_MIN]);
        let address = payload.as_ptr();
        let id = ProposalId { raft_id: RaftId::new(1), boot: 2, sequence: 3 };
        let data = payload.dispatch(id, ProposalForm::default(), &mut BytesMut::new());
        let (_, id_bytes) = ProposalId::read(&data).unwrap();
        assert_eq!(data[id_bytes..].as_ptr(), address);
    }
}
