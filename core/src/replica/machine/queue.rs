//! Tracks committed entries from raft-rs to the state machine, until their results return.
//!
//! `applying` is the last entry that raft-rs has handed out, `submitted` the last one passed to the
//! state machine, and `applied` the last one that it has applied. The queue keeps only indexes:
//! payloads are read again from the entry cache or the disk.

use std::collections::VecDeque;
use std::sync::Arc;

use raft::eraftpb::Entry;

use super::keys::IdempotencyKeys;
use super::reading::{CallEnd, EntryReading, Skips};
use super::results::ResultComparison;
use crate::replica::data::clock::Tick;
use crate::replica::data::effect::ApplyWork;
use crate::replica::data::entry::{EntryContent, ProposalId, entry_bytes};
use crate::replica::data::memory::{MemoryShares, OversizedEntry};
use crate::replica::data::stored_keys::{KeyedResults, SnapshotKeys, StoredKeys};
use crate::types::ids::{Index, RaftId, Term};

/// Limit on batches outstanding at the state machine.
const OUTSTANDING_MAX: usize = 4;
/// A batch ends before it exceeds this, but has at least one entry.
const BATCH_BYTES_MAX: u64 = 1 << 20;

/// An entry that was submitted to the state machine.
#[derive(Clone, Copy, Debug)]
pub struct SubmittedEntry {
    pub index: Index,
    pub term: Term,
    /// The sequence number of its proposal, if this replica made it in this boot; otherwise 0.
    pub sequence: u64,
    /// It is a command of feature level 3, whose result the members compare.
    pub is_compared: bool,
}

/// What [`ApplyQueue::submit`] has taken.
pub struct Submission {
    /// How many entries; at least one.
    pub count: usize,
    pub work: Option<ApplyWork>,
    /// Whether the last one asks for a comparison.
    pub compares: bool,
}

/// Entries that were submitted together. `entries` is empty if the state machine sees none of them:
/// it never sees configuration changes or the empty entries of new leaders.
#[derive(Debug, Default)]
pub struct ApplyBatch {
    pub entries: Vec<SubmittedEntry>,
    /// This replica's proposals that get no result from `apply`, by their sequence numbers.
    pub ended: Vec<(u64, CallEnd)>,
    pub keyed: Option<Arc<KeyedResults>>,
    /// Whether the driver answers it.
    pub has_work: bool,
    /// Everything up to here is applied once the batch is.
    pub through: Index,
    pub through_term: Term,
    /// What it has of `unapplied_bytes`.
    pub bytes: u64,
    /// The size of all its entries.
    held_bytes: u64,
}

#[derive(Debug, Default)]
pub struct ApplyQueue {
    /// The state machine has applied everything up to here.
    applied: Index,
    /// The applied entries after this one were internal.
    changed_index: Index,
    /// Everything up to here was submitted to the state machine.
    submitted: Index,
    /// The last entry that the state machine has seen. Later ones up to `submitted` are internal.
    last_user_index: Index,
    /// raft-rs has handed out all committed entries up to here.
    applying: Index,
    outstanding: VecDeque<ApplyBatch>,
    /// Bytes that raft-rs has handed out and the state machine has not applied. Entries up to
    /// `counted_from` do not count.
    unapplied_bytes: u64,
    counted_from: Index,
    /// The first index of the disk read that the state machine is waiting for, if any, and its
    /// limit in bytes.
    reading: Option<(Index, u64)>,
    /// The index and size of the last entry that had no room, so that it is read only once it has.
    deferred: Option<(Index, u64)>,
    oversized: Option<OversizedEntry>,
    keys: IdempotencyKeys,
    pub results: ResultComparison,
}

impl ApplyQueue {
    /// For a state machine that has applied at least everything up to `applied`.
    pub fn new(applied: Index, applying: Index) -> ApplyQueue {
        let submitted = applied;
        let counted_from = applying;
        let keys = IdempotencyKeys::new(None, applied, 0);
        let results = ResultComparison::new(applied);
        let empty = ApplyQueue::default();
        ApplyQueue { applied, submitted, applying, counted_from, keys, results, ..empty }
    }

    /// The state machine is open, and continues after `applied`.
    pub fn begin(&mut self, applied: Index, last_user_index: Index, keys: IdempotencyKeys) {
        self.keys = keys;
        self.results = ResultComparison::new(applied);
        self.applied = applied;
        self.changed_index = applied;
        self.submitted = applied;
        self.last_user_index = last_user_index;
        if applied > self.counted_from {
            self.counted_from = self.applying.max(applied);
            self.unapplied_bytes = 0;
        }
    }

    pub fn applied(&self) -> Index {
        self.applied
    }

    pub fn changed_index(&self) -> Index {
        self.changed_index
    }

    pub fn submitted(&self) -> Index {
        self.submitted
    }

    /// The next entry to take from the log: for the state machine, or for the keys alone.
    pub fn next_index(&self) -> Index {
        self.keys.index().min(self.submitted) + 1
    }

    pub fn keys(&self) -> &IdempotencyKeys {
        &self.keys
    }

    pub fn keys_mut(&mut self) -> &mut IdempotencyKeys {
        &mut self.keys
    }

    pub fn last_user_index(&self) -> Index {
        self.last_user_index
    }

    pub fn applying(&self) -> Index {
        self.applying
    }

    pub fn unapplied_bytes(&self) -> u64 {
        self.unapplied_bytes
    }

    /// The memory of the outstanding batches and of the one that is being read, unless that is an
    /// oversized entry.
    pub fn held_bytes(&self) -> u64 {
        if self.oversized.is_some() {
            return 0;
        }
        let reading = self.reading.map_or(0, |(_, bytes_max)| bytes_max);
        self.outstanding.iter().map(|batch| batch.held_bytes).sum::<u64>() + reading
    }

    pub fn oversized(&self) -> Option<OversizedEntry> {
        self.oversized
    }

    /// Gives up the oversized entry, unless the state machine has it or it is being read.
    pub fn release_oversized(&mut self) {
        if self.is_idle() {
            self.oversized = None;
        }
    }

    pub fn forget_oversized(&mut self) {
        self.oversized = None;
    }

    fn is_idle(&self) -> bool {
        self.outstanding.is_empty() && self.reading.is_none()
    }

    /// The limit in bytes of the next batch, or `None` if there is no room for its first entry.
    /// `first_bytes` is the size of that entry, if it is in memory. A state machine that is paused
    /// would hold an oversized entry for long, and so gets none.
    pub fn admit(
        &mut self,
        first_bytes: Option<u64>,
        shares: &MemoryShares,
        is_paused: bool,
    ) -> Option<u64> {
        if self.oversized.is_some() {
            return None;
        }
        let index = self.next_index();
        let known_bytes = first_bytes.or(self.deferred.filter(|it| it.0 == index).map(|it| it.1));
        // An entry that is read ahead in vain is read twice. It probably resembles the last ones.
        let bytes = known_bytes.unwrap_or_else(|| {
            let last = self.outstanding.back();
            last.map_or(0, |batch| batch.held_bytes / batch.entries.len().max(1) as u64)
        });
        let room_bytes = shares.batch_bytes.saturating_sub(self.held_bytes());
        if bytes <= room_bytes {
            return Some(room_bytes.min(BATCH_BYTES_MAX).max(bytes));
        }
        self.deferred = known_bytes.map(|bytes| (index, bytes));
        if !self.is_idle() || is_paused {
            return None;
        }
        if shares.admits_oversized_entry {
            self.oversized = Some(OversizedEntry::Held { index, bytes });
            Some(bytes)
        } else {
            self.oversized = Some(OversizedEntry::Wanted { bytes });
            None
        }
    }

    /// Records committed entries that raft-rs has handed out.
    pub fn accept_committed(&mut self, entries: &[Entry]) {
        if let Some(last) = entries.last() {
            self.applying = last.index;
            let counted = entries.iter().filter(|entry| entry.index > self.submitted);
            self.unapplied_bytes += counted.map(entry_bytes).sum::<u64>();
        }
    }

    /// The entries that the state machine can take next, as `[low, high)`, if any.
    pub fn wanted(&self) -> Option<(Index, Index)> {
        let wants = self.outstanding.len() < OUTSTANDING_MAX && self.reading.is_none();
        let low = self.next_index();
        (wants && low <= self.applying).then_some((low, self.applying + 1))
    }

    /// The entries from `low` on are being read from the disk.
    pub fn on_read_begun(&mut self, low: Index, bytes_max: u64) {
        self.reading = Some((low, bytes_max));
    }

    /// A disk read has completed. Returns its limit in bytes, if it was for the state machine.
    pub fn on_read_ended(&mut self, low: Index) -> Option<u64> {
        self.reading.take_if(|(first, _)| *first == low).map(|(_, bytes_max)| bytes_max)
    }

    /// Records the first of the next entries as submitted. They end with a comparison, since the
    /// state is hashed right after that. They end before a wake-up, since the alarm is cleared
    /// right before that.
    pub fn submit(
        &mut self,
        entries: &[Entry],
        (raft_id, boot): (RaftId, u64),
        skips: Skips<'_>,
        now: Tick,
    ) -> Submission {
        let first = entries.first().map(|entry| entry.index);
        assert_eq!(first, Some(self.submitted + 1), "the state machine must not miss an entry");
        assert_eq!(first, Some(self.next_index()), "the keys must not miss an entry");
        let own_sequence = |id: Option<ProposalId>| {
            id.filter(|id| id.raft_id == raft_id && id.boot == boot).map(|id| id.sequence)
        };
        let mut reading = EntryReading { keys: &mut self.keys, skips, now };
        let mut visible = Vec::with_capacity(entries.len());
        let mut keyed = Vec::new();
        let mut woken_at_ms = None;
        let mut compares = false;
        let mut batch =
            ApplyBatch { entries: Vec::with_capacity(entries.len()), ..ApplyBatch::default() };
        for entry in entries {
            let Entry { index, term, .. } = *entry;
            let content = EntryContent::of(entry);
            if let Some(time_ms) = skips.woken_at_ms(index, &content) {
                if Some(index) != first {
                    break;
                }
                woken_at_ms = Some(time_ms);
            }
            batch.through = index;
            batch.through_term = term;
            batch.held_bytes += entry_bytes(entry);
            if index > self.counted_from {
                batch.bytes += entry_bytes(entry);
            }
            let (applied, end) = reading.follow(entry, &content);
            let mut sequence = None;
            match content {
                EntryContent::Command(command) => {
                    sequence = own_sequence(command.id);
                    match end {
                        Some(end) => batch.ended.extend(sequence.map(|sequence| (sequence, end))),
                        None if command.key.is_some() => keyed.push((visible.len(), index, term)),
                        None => {}
                    }
                }
                EntryContent::Batch(requests) => {
                    batch.ended.extend(requests.requests().filter_map(|request| {
                        Some((
                            own_sequence(request.id)?,
                            reading.end_request(entry, request.answer),
                        ))
                    }));
                }
                EntryContent::Comparison => {
                    compares = true;
                    break;
                }
                _ => {}
            }
            if let Some(applied) = applied {
                let sequence = sequence.unwrap_or(0);
                let is_compared = !applied.is_effect && applied.time_ms != 0;
                batch.entries.push(SubmittedEntry { index, term, sequence, is_compared });
                visible.push(applied);
            }
        }
        assert!(batch.through <= self.applying, "only committed entries are applied");
        let count = (batch.through - self.submitted) as usize;
        self.submitted = batch.through;
        self.last_user_index = visible.last().map_or(self.last_user_index, |entry| entry.index);
        batch.keyed = (!keyed.is_empty()).then(|| Arc::new(KeyedResults::new(keyed)));
        batch.has_work = !visible.is_empty() || woken_at_ms.is_some();
        let work = ApplyWork { entries: visible, woken_at_ms, keyed: batch.keyed.clone() };
        let work = batch.has_work.then_some(work);
        self.outstanding.push_back(batch);
        Submission { count, work, compares }
    }

    /// The idempotency keys as of the last submitted entry.
    pub fn keys_for_snapshot(&self, feature_level: u32) -> SnapshotKeys {
        let awaited = self.outstanding.iter().filter_map(|batch| batch.keyed.clone());
        self.keys.for_snapshot(awaited.collect(), feature_level)
    }

    /// The first and last index of the batch that the state machine is applying.
    pub fn current(&self) -> Option<(Index, Index)> {
        let entries = &self.outstanding.front()?.entries;
        Some((entries.first()?.index, entries.last()?.index))
    }

    pub fn oldest(&self) -> Option<&ApplyBatch> {
        self.outstanding.front()
    }

    /// The oldest batch is applied.
    pub fn finish_oldest(&mut self) -> Option<ApplyBatch> {
        let batch = self.outstanding.pop_front()?;
        assert!(batch.bytes <= self.unapplied_bytes, "bytes are counted before the apply");
        self.applied = self.applied.max(batch.through);
        self.changed_index = batch.entries.last().map_or(self.changed_index, |last| last.index);
        self.unapplied_bytes = self.unapplied_bytes.saturating_sub(batch.bytes);
        Some(batch)
    }

    /// A snapshot at `index` has replaced the log.
    pub fn jump(&mut self, index: Index) {
        assert!(index >= self.applying, "a snapshot must not take committed entries back");
        self.applying = index;
        self.resume_from(index);
    }

    /// The state machine will be restored from a snapshot at `index`, and continues after it.
    pub fn resume_from(&mut self, index: Index) {
        self.submitted = index;
        self.counted_from = self.applying;
        self.unapplied_bytes = 0;
        self.reading = None;
        for batch in self.outstanding.iter_mut() {
            batch.bytes = 0;
        }
    }

    pub fn on_restored(
        &mut self,
        last_user_index: Index,
        keys: Option<Box<StoredKeys>>,
        now: Tick,
    ) {
        self.keys = IdempotencyKeys::new(keys, self.submitted, now);
        self.results = ResultComparison::new(self.submitted);
        self.applied = self.submitted;
        self.changed_index = self.submitted;
        self.last_user_index = last_user_index;
    }
}
