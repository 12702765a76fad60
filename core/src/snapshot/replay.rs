//! The entries in a snapshot that was made from a backup and its increments.
//!
//! Such a snapshot has an earlier state, and the entries that its state machine must apply after
//! that. To a replica it is a snapshot like any other, at the index of the last entry. It lists no
//! members, and so is never sent.

use std::io::Read;

use bytes::{Buf, BufMut};

use super::block_reader::BlockReader;
use crate::replica::BATCH_ENTRIES_MAX;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Term};
use crate::types::message::AppliedEntry;

/// The index and the term of the state.
const START_BYTES: usize = 16;
/// An entry's index, term, version and length.
const HEAD_BYTES: usize = 32;
/// Bits of the length. The entry's time follows the length; its data is an effect.
const HAS_TIME: u64 = 1 << 63;
const IS_EFFECT: u64 = 1 << 62;
/// Another one. This is no entry, but clears the alarm up to its time.
const IS_WAKE_UP: u64 = 1 << 61;
/// A batch ends when it has this size.
const BATCH_BYTES: usize = 1 << 20;

/// What precedes the first entry.
pub(crate) fn encode_start(index: Index, term: Term) -> Vec<u8> {
    [index.to_le_bytes(), term.to_le_bytes()].concat()
}

pub(crate) fn encode_entry(entry: &AppliedEntry, encoded: &mut Vec<u8>) {
    let has_time = entry.time_ms != 0;
    let bits = u64::from(has_time) * HAS_TIME + u64::from(entry.is_effect) * IS_EFFECT;
    for number in [entry.index, entry.term, entry.machine_version, entry.data.len() as u64 | bits] {
        encoded.put_u64_le(number);
    }
    if has_time {
        encoded.put_u64_le(entry.time_ms);
    }
    encoded.put_slice(&entry.data);
}

/// What precedes an entry that has served the alarm, even if `apply` does not get that entry.
pub(crate) fn encode_wake_up(time_ms: u64, encoded: &mut Vec<u8>) {
    for number in [0, 0, 0, HAS_TIME | IS_WAKE_UP, time_ms] {
        encoded.put_u64_le(number);
    }
}

/// Returns the index and the term of the state machine's part. Then rewinds.
///
/// **Errors**: as [`BlockReader::next_block`].
pub(crate) fn read_start(reader: &mut BlockReader) -> Result<(Index, Term)> {
    let manifest = reader.manifest().clone();
    if manifest.entries_bytes == 0 {
        return Ok((manifest.point.index, manifest.point.term));
    }
    reader.seek_to_offset(manifest.state_bytes());
    let mut start = [0; START_BYTES];
    fill(reader, &mut start)?;
    reader.seek_to_offset(0);
    let mut fields = &start[..];
    Ok((fields.get_u64_le(), fields.get_u64_le()))
}

/// Reads the entries of a snapshot that has some.
pub(crate) struct ReplayReader {
    reader: BlockReader,
    /// The time of the wake-up that has ended the last batch.
    woken_at_ms: Option<u64>,
}

impl ReplayReader {
    pub(crate) fn new(mut reader: BlockReader) -> Result<ReplayReader> {
        reader.seek_to_offset(reader.manifest().state_bytes());
        fill(&mut reader, &mut [0; START_BYTES])?;
        Ok(ReplayReader { reader, woken_at_ms: None })
    }

    /// The time up to which the alarm is cleared first, and the next entries; none at the end.
    ///
    /// **Errors**: as [`BlockReader::next_block`].
    pub(crate) fn next_batch(&mut self) -> Result<(Option<u64>, Vec<AppliedEntry>)> {
        let reader = &mut self.reader;
        let end = reader.manifest().keys_offset();
        let batch_end = end.min(reader.offset() + BATCH_BYTES as u64);
        let mut entries = Vec::new();
        let mut woken_at_ms = self.woken_at_ms.take();
        while reader.offset() < if entries.is_empty() { end } else { batch_end }
            && (entries.len() as u64) < BATCH_ENTRIES_MAX
            && self.woken_at_ms.is_none()
        {
            let mut head = [0; HEAD_BYTES];
            fill(reader, &mut head)?;
            let mut fields = &head[..];
            let [index, term, machine_version, length] = [(); 4].map(|()| fields.get_u64_le());
            let mut time = [0; 8];
            if length & HAS_TIME != 0 {
                fill(reader, &mut time)?;
            }
            let time_ms = u64::from_le_bytes(time);
            if length & IS_WAKE_UP != 0 {
                let woken =
                    if entries.is_empty() { &mut woken_at_ms } else { &mut self.woken_at_ms };
                *woken = Some(time_ms).max(*woken);
                continue;
            }
            let bytes = length & !(HAS_TIME | IS_EFFECT);
            if bytes > end.saturating_sub(reader.offset()) {
                return Err(cut_short(reader));
            }
            let mut data = vec![0; bytes as usize];
            fill(reader, &mut data)?;
            entries.push(AppliedEntry {
                index,
                term,
                machine_version,
                time_ms,
                is_effect: length & IS_EFFECT != 0,
                data: data.into(),
            });
        }
        Ok((woken_at_ms, entries))
    }
}

fn fill(reader: &mut BlockReader, buffer: &mut [u8]) -> Result<()> {
    let read = reader.read_exact(buffer);
    read.map_err(|_| reader.failure().cloned().unwrap_or_else(|| cut_short(reader)))
}

fn cut_short(reader: &BlockReader) -> Error {
    let snapshot = reader.manifest().point.snapshot;
    Error::rejected(Code::Corrupted, format!("the entries of snapshot {snapshot} end too early"))
}
