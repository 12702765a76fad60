//! Reads entries from the journal or the checkpoint while the log is being written.

use std::sync::Arc;

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::checkpoint::{KeyValueStore, chunk_at, damaged};
use super::codec::{FRAME_HEADER_BYTES, RecordKind, check_frame, take_entries};
use super::index::{EntryLocation, EntryRun, FrameAt, GroupIndex, RecordLocation};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;

/// Per-entry overhead that counts towards `max_bytes`, in addition to data and context.
const ENTRY_OVERHEAD_BYTES: u64 = 16;
/// How many times a failed read is retried. A segment may be recycled during a read. By then the
/// index has the new location of its entries, and another segment is not recycled so soon.
const ATTEMPTS_MAX: usize = 4;
/// An entry is a slice of its record, and keeps all of it in memory. So entries are copied if their
/// record is more than this many times as large.
const HELD_BYTES_RATIO: u64 = 4;

/// Reads the entries of one group from disk, on any thread and concurrently with appends.
pub trait EntryReader: Send + Sync {
    /// Returns the entries in `low..high`: as many as fit into `max_bytes`, but at least one.
    /// Fails with `Internal` if the log does not hold `low`, because it was compacted or is
    /// not written yet.
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>>;
}

pub(super) struct GroupReader {
    pub group: Arc<GroupIndex>,
    pub checkpoint: Arc<dyn KeyValueStore>,
}

/// The entries that were read so far.
pub(super) struct CollectedEntries {
    entries: Vec<Entry>,
    bytes: u64,
    bytes_max: u64,
    is_full: bool,
}

impl CollectedEntries {
    pub(super) fn up_to(bytes_max: u64) -> CollectedEntries {
        CollectedEntries { entries: Vec::new(), bytes: 0, bytes_max, is_full: false }
    }

    /// Adds those of the entries `first` to `last` of a record or a chunk that fit. `None` if it is
    /// damaged, or lacks `first`.
    fn take_from(&mut self, payload: &Bytes, first: Index, last: Index) -> Option<()> {
        let before = self.entries.len();
        take_entries(payload, first, last, |entry| self.take(entry))?;
        if self.entries.get(before).is_some_and(|entry| entry.index != first) {
            self.entries.truncate(before);
            return None;
        }
        let taken = &mut self.entries[before..];
        if taken.iter().map(counted_bytes).sum::<u64>() * HELD_BYTES_RATIO < payload.len() as u64 {
            for entry in taken.iter_mut() {
                entry.data = Bytes::copy_from_slice(&entry.data);
                entry.context = Bytes::copy_from_slice(&entry.context);
            }
        }
        (!taken.is_empty() || self.is_full).then_some(())
    }

    /// Adds an entry if it fits. Returns `false` when the limit is reached.
    fn take(&mut self, entry: Entry) -> bool {
        self.bytes += counted_bytes(&entry);
        if self.bytes > self.bytes_max && !self.entries.is_empty() {
            self.is_full = true;
            return false;
        }
        self.entries.push(entry);
        true
    }
}

fn counted_bytes(entry: &Entry) -> u64 {
    (entry.data.len() + entry.context.len()) as u64 + ENTRY_OVERHEAD_BYTES
}

impl EntryReader for GroupReader {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        let mut collected = CollectedEntries::up_to(max_bytes);
        let mut next = low;
        let mut attempts = 0;
        while next < high && !collected.is_full {
            match self.read_from(next, high - 1, &mut collected) {
                Ok(()) => attempts = 0,
                Err(_) if attempts < ATTEMPTS_MAX => attempts += 1,
                Err(_) if !collected.entries.is_empty() => break,
                // sled repeats the error of a failed write until it is renewed.
                Err(error) if error.code == Code::NoSpace => {
                    return Err(Error { code: Code::Io, ..error });
                }
                Err(error) => return Err(error),
            }
            next = low + collected.entries.len() as u64;
        }
        Ok(collected.entries)
    }
}

impl GroupReader {
    /// Collects the entries from `next` to `last` that are in the same record or chunk as `next`.
    /// Collects at least one, unless `collected` is full.
    fn read_from(&self, next: Index, last: Index, collected: &mut CollectedEntries) -> Result<()> {
        let place = self.group.lock().find(next);
        match place {
            EntryLocation::Nowhere { first, last } => Err(self.not_held(next, first, last)),
            EntryLocation::Checkpoint { last: held } => {
                self.read_checkpoint(next, last.min(held), collected)
            }
            EntryLocation::Run(run) => self.read_run(&run, next, last.min(run.last), collected),
        }
    }

    fn read_checkpoint(
        &self,
        next: Index,
        last: Index,
        collected: &mut CollectedEntries,
    ) -> Result<()> {
        let store = &*self.checkpoint;
        let missing =
            || damaged(store, &format!("entry {next} of log {} is missing", self.group.log_id));
        let (_, payload) = chunk_at(store, self.group.log_id, next)?.ok_or_else(missing)?;
        collected.take_from(&payload, next, last).ok_or_else(missing)
    }

    pub(super) fn read_run(
        &self,
        run: &EntryRun,
        next: Index,
        last: Index,
        collected: &mut CollectedEntries,
    ) -> Result<()> {
        let payload = match &run.location {
            RecordLocation::Pending => return Err(self.not_written(next)),
            RecordLocation::Frame(at) => self.read_frame(run, at)?,
            RecordLocation::Parts(parts) => {
                let mut payload = Vec::new();
                for at in parts.iter() {
                    payload.extend_from_slice(&self.read_frame(run, at)?);
                }
                Bytes::from(payload)
            }
        };
        collected.take_from(&payload, next, last).ok_or_else(|| self.not_written(next))
    }

    /// Reads the payload of a frame, and checks that the frame still belongs to the run: the
    /// segment may have been recycled.
    fn read_frame(&self, run: &EntryRun, at: &FrameAt) -> Result<Bytes> {
        let mut bytes = vec![0; at.length as usize];
        let count = at.segment.file.read(&mut bytes, u64::from(at.offset))?;
        let frame = check_frame(&bytes[..count]).filter(|frame| {
            (frame.lsn, frame.log_id, frame.kind)
                == (run.lsn, self.group.log_id, RecordKind::Entries)
        });
        if frame.is_none() {
            let what = format!("entry {} of log {} was not found", run.first, self.group.log_id);
            return Err(at.segment.file.corrupted(u64::from(at.offset), &what));
        }
        Ok(Bytes::from(bytes).slice(FRAME_HEADER_BYTES..))
    }

    fn not_held(&self, index: Index, first: Index, last: Index) -> Error {
        let log_id = self.group.log_id;
        let message =
            format!("log {log_id} does not hold entry {index}, only entries {first} to {last}");
        Error::rejected(Code::Internal, message)
    }

    fn not_written(&self, index: Index) -> Error {
        let message = format!("entry {index} of log {} is not written yet", self.group.log_id);
        Error::rejected(Code::Internal, message)
    }
}
