//! Committed entries on their way from raft-rs to the state machine, and their results on the way back.
//!
//! `applying` is the last entry that raft-rs has handed out, `submitted` the last one that was handed to the
//! machine, and `applied` the last one that the machine has applied. The queue keeps indexes only: payloads
//! are read again, from the entry cache or the disk.

use std::collections::VecDeque;

use raft::eraftpb::{Entry, EntryType};

use crate::replica::data::entry::{asks_for_comparison, entry_bytes, ProposalId};
use crate::replica::data::membership::Membership;
use crate::types::ids::{Index, RaftId, Term};
use crate::types::message::AppliedEntry;

/// How many batches the machine may have at the same time.
const OUTSTANDING_MAX: usize = 4;

/// An entry that was handed to the machine.
#[derive(Clone, Copy, Debug)]
pub struct SubmittedEntry {
    pub index: Index,
    pub term: Term,
    /// The sequence number of its proposal, if this replica made it in this boot; otherwise 0.
    pub sequence: u64,
}

/// Entries that were handed to the machine together. `entries` is empty if the machine sees none of them: it
/// never sees configuration changes and the empty entries of new leaders.
#[derive(Debug)]
pub struct Batch {
    pub entries: Vec<SubmittedEntry>,
    /// Everything up to here is applied once the batch is.
    pub through: Index,
    pub through_term: Term,
    pub bytes: u64,
}

#[derive(Debug, Default)]
pub struct ApplyQueue {
    /// The machine has applied everything up to here.
    applied: Index,
    /// Everything up to here was handed to the machine.
    submitted: Index,
    /// The last entry that the machine has seen. Later ones up to `submitted` are the library's own.
    last_user_index: Index,
    /// raft-rs has handed out all committed entries up to here.
    applying: Index,
    outstanding: VecDeque<Batch>,
    /// Bytes that raft-rs has handed out and the machine has not applied. Entries up to
    /// `counted_from` do not count.
    unapplied_bytes: u64,
    counted_from: Index,
    /// The first entry of the read from the disk that the machine is waiting for, if there is one.
    reading: Option<Index>,
}

impl ApplyQueue {
    /// For a state machine that has applied at least everything up to `applied`.
    pub fn new(applied: Index, applying: Index) -> ApplyQueue {
        let (submitted, counted_from) = (applied, applying);
        ApplyQueue { applied, submitted, applying, counted_from, ..ApplyQueue::default() }
    }

    /// The state machine is open, and continues after `applied`.
    pub fn begin(&mut self, applied: Index, last_user_index: Index) {
        (self.applied, self.submitted, self.last_user_index) = (applied, applied, last_user_index);
        if applied > self.counted_from {
            self.counted_from = self.applying.max(applied);
            self.unapplied_bytes = 0;
        }
    }

    pub fn applied(&self) -> Index {
        self.applied
    }

    pub fn submitted(&self) -> Index {
        self.submitted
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

    /// Takes note of committed entries that raft-rs has handed out.
    pub fn accept_committed(&mut self, entries: &[Entry]) {
        if let Some(last) = entries.last() {
            self.applying = last.index;
            let counted = entries.iter().filter(|entry| entry.index > self.submitted);
            self.unapplied_bytes += counted.map(entry_bytes).sum::<u64>();
        }
    }

    /// The entries that the machine can take next, as `[low, high)`, if it can take any.
    pub fn wanted(&self) -> Option<(Index, Index)> {
        let wants = self.outstanding.len() < OUTSTANDING_MAX && self.reading.is_none();
        (wants && self.submitted < self.applying).then_some((self.submitted + 1, self.applying + 1))
    }

    /// The entries from `low` on are being read from the disk.
    pub fn on_read_begun(&mut self, low: Index) {
        self.reading = Some(low);
    }

    /// A read from the disk has ended. Returns whether it was for the machine.
    pub fn on_read_ended(&mut self, low: Index) -> bool {
        let own = self.reading == Some(low);
        if own {
            self.reading = None;
        }
        own
    }

    /// Takes note of the next entries for the state machine. Returns those that it sees, without
    /// the ids of their proposals, and the sequences of own proposals that the group skips.
    pub fn submit(
        &mut self,
        entries: &[Entry],
        raft_id: RaftId,
        boot: u64,
        membership: &Membership,
    ) -> (Vec<AppliedEntry>, Vec<u64>) {
        let first = entries.first().map(|entry| entry.index);
        debug_assert_eq!(first, Some(self.submitted + 1), "the machine must miss no entry");
        let (mut visible, mut skipped) = (Vec::with_capacity(entries.len()), Vec::new());
        let mut batch = Batch { entries: Vec::new(), through: 0, through_term: 0, bytes: 0 };
        batch.entries.reserve(entries.len());
        for entry in entries {
            batch.through = entry.index;
            batch.through_term = entry.term;
            if entry.index > self.counted_from {
                batch.bytes += entry_bytes(entry);
            }
            let is_own = entry.data.is_empty() || asks_for_comparison(entry);
            if entry.entry_type != EntryType::EntryNormal || is_own {
                continue;
            }
            let (id, id_bytes) = match ProposalId::read(&entry.data) {
                Some((id, id_bytes)) => (Some(id), id_bytes),
                None => (None, 0),
            };
            let own = id.filter(|id| id.raft_id == raft_id && id.boot == boot);
            let sequence = own.map_or(0, |id| id.sequence);
            if membership.skipped.contains(&entry.index) {
                skipped.extend(own.map(|id| id.sequence));
                continue;
            }
            batch.entries.push(SubmittedEntry { index: entry.index, term: entry.term, sequence });
            let data = entry.data.slice(id_bytes..);
            visible.push(AppliedEntry {
                index: entry.index,
                term: entry.term,
                machine_version: membership.machine_version_at(entry.index),
                data,
            });
        }
        self.submitted = batch.through;
        self.last_user_index = visible.last().map_or(self.last_user_index, |entry| entry.index);
        self.outstanding.push_back(batch);
        (visible, skipped)
    }

    /// The first and the last entry of the batch that the machine has now.
    pub fn current(&self) -> Option<(Index, Index)> {
        let entries = &self.outstanding.front()?.entries;
        Some((entries.first()?.index, entries.last()?.index))
    }

    pub fn oldest(&self) -> Option<&Batch> {
        self.outstanding.front()
    }

    /// The oldest batch is applied.
    pub fn finish_oldest(&mut self) -> Option<Batch> {
        let batch = self.outstanding.pop_front()?;
        debug_assert!(batch.bytes <= self.unapplied_bytes, "bytes are counted before the apply");
        self.applied = self.applied.max(batch.through);
        self.unapplied_bytes = self.unapplied_bytes.saturating_sub(batch.bytes);
        Some(batch)
    }

    /// A snapshot at `index` has replaced the log.
    pub fn jump(&mut self, index: Index) {
        debug_assert!(index >= self.applying, "a snapshot must not take committed entries back");
        self.applying = index;
        self.resume_from(index);
    }

    /// The state machine will be restored from a snapshot at `index`, and continues after it.
    pub fn resume_from(&mut self, index: Index) {
        self.submitted = index;
        self.counted_from = self.applying;
        self.unapplied_bytes = 0;
        self.reading = None;
        self.outstanding.iter_mut().for_each(|batch| batch.bytes = 0);
    }

    pub fn on_restored(&mut self, last_user_index: Index) {
        (self.applied, self.last_user_index) = (self.submitted, last_user_index);
    }
}
