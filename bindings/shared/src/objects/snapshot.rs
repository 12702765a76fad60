//! A snapshot is the changes that make its state from an empty one, in frames.

use libraft::Bytes;
use libraft::machine::{MachineError, MachineResult};

use super::state::{Change, Part, State};

/// Begins a snapshot. Any other is one that the object itself has written, below feature level 3.
pub const SNAPSHOT_MAGIC: &[u8] = b"libraft object records 1\n";
/// A frame ends when it has this size.
const FRAME_BYTES: usize = 256 << 10;
const LENGTH_BYTES: usize = size_of::<u64>();

/// An unchanging view of a state, which any thread may read. It yields the snapshot in chunks, each
/// of which takes about a millisecond.
pub struct Snapshot {
    changes: Box<dyn Iterator<Item = Change> + Send + Sync>,
    chunk: Option<Vec<u8>>,
}

impl Snapshot {
    pub(super) fn new(state: State, parts: Vec<Part>) -> Snapshot {
        let class = state.class.as_deref().cloned().map(Change::Class);
        let head = class.into_iter().chain([Change::Counters(state.counters)]);
        let mut timers = state.timers.clone();
        let timers = std::iter::from_fn(move || {
            let (&(time_ms, number), call) = timers.first()?;
            let change = Change::Schedule { number, time_ms, call: call.clone() };
            timers.remove_mut(&(time_ms, number));
            Some(change)
        });
        let tables: Vec<Bytes> = state.tables.keys().cloned().collect();
        let records = tables.into_iter().flat_map(move |table| {
            let state = state.clone();
            let mut after = None;
            std::iter::from_fn(move || {
                let (position, record) = state.next(&table, after, false)?;
                after = Some(position);
                Some(Change::Add { table: table.clone(), record: record.clone() })
            })
        });
        let changes = head.chain(timers).chain(records).chain(parts.into_iter().map(Change::Part));
        Snapshot { changes: Box::new(changes), chunk: Some(SNAPSHOT_MAGIC.to_vec()) }
    }
}

impl Iterator for Snapshot {
    type Item = Vec<u8>;

    /// The last frame is empty.
    fn next(&mut self) -> Option<Vec<u8>> {
        let mut chunk = self.chunk.take()?;
        let start = chunk.len() + LENGTH_BYTES;
        chunk.resize(start, 0);
        while chunk.len() < FRAME_BYTES
            && let Some(change) = self.changes.next()
        {
            change.encode(&mut chunk);
        }
        let length = (chunk.len() - start) as u64;
        chunk[start - LENGTH_BYTES..start].copy_from_slice(&length.to_le_bytes());
        self.chunk = (length > 0).then(Vec::new);
        Some(chunk)
    }
}

/// Reads a snapshot in chunks of any size, from behind its [`SNAPSHOT_MAGIC`].
#[derive(Default)]
pub struct SnapshotLoader {
    state: State,
    parts: Vec<Part>,
    /// The start of the next frame.
    unread: Vec<u8>,
    has_ended: bool,
}

impl SnapshotLoader {
    /// Takes the next bytes.
    ///
    /// **Errors**: they are no snapshot.
    pub fn push(&mut self, chunk: &[u8]) -> MachineResult<()> {
        self.unread.extend_from_slice(chunk);
        let mut rest = &self.unread[..];
        while let Some((length, frames)) = rest.split_first_chunk()
            && let Some((mut frame, next)) =
                frames.split_at_checked(u64::from_le_bytes(*length) as usize)
        {
            rest = next;
            self.has_ended = frame.is_empty();
            while !frame.is_empty() {
                match Change::decode(&mut frame).ok_or_else(damaged)? {
                    Change::Part(part) => self.parts.push(part),
                    change => self.state.apply(change).ok_or_else(damaged)?,
                }
            }
        }
        self.unread.drain(..self.unread.len() - rest.len());
        Ok(())
    }

    pub(super) fn finish(self) -> MachineResult<(State, Vec<Part>)> {
        if !self.has_ended || !self.unread.is_empty() {
            return Err(damaged());
        }
        Ok((self.state, self.parts))
    }
}

fn damaged() -> MachineError {
    MachineError::new("the snapshot does not hold the records of a replicated object")
}
