//! Committed entries on their way from raft-rs to the state machine, and their results on the way back.
//!
//! `applying` is the last entry that raft-rs has handed out, `submitted` the last one that was handed to the
//! machine, and `applied` the last one that the machine has applied. The queue keeps indexes only: payloads
//! are read again, from the entry cache or the disk.

use std::collections::VecDeque;

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType};

use super::comparison::asks_for_comparison;
use super::core::Replica;
use super::effect::MachineWork;
use super::entry::{entry_bytes, ProposalId};
use super::membership::Membership;
use crate::deliberate::{is_on, Bug};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId, Term};
use crate::types::message::{AppliedEntry, Completion};

/// A batch for the machine ends before it exceeds one of these, but it has at least one entry.
const BATCH_BYTES_MAX: u64 = 1 << 20;
const BATCH_ENTRIES_MAX: u64 = 4_096;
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

#[derive(Debug)]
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
    /// Own proposals whose entries the group skips. Their calls must end.
    skipped_calls: Vec<u64>,
    /// The first entry of the read from the disk that the machine is waiting for, if there is one.
    reading: Option<Index>,
    /// The machine must be restored from a snapshot before it gets more entries.
    pub waits_for_restore: bool,
    /// The machine is open, and has reported its applied index. It gets no entries before.
    pub is_open: bool,
}

impl ApplyQueue {
    /// For a machine that is not open yet, and has applied at least everything up to `applied`.
    pub fn new(applied: Index, applying: Index) -> ApplyQueue {
        ApplyQueue {
            applied,
            submitted: applied,
            last_user_index: 0,
            applying,
            outstanding: VecDeque::new(),
            unapplied_bytes: 0,
            counted_from: applying,
            skipped_calls: Vec::new(),
            reading: None,
            waits_for_restore: false,
            is_open: false,
        }
    }

    /// The machine is open, and continues after `applied`.
    pub fn begin(&mut self, applied: Index) {
        self.applied = applied;
        self.submitted = applied;
        if applied > self.counted_from {
            self.counted_from = self.applying.max(applied);
            self.unapplied_bytes = 0;
        }
    }

    /// The group has just formed, and its log begins after `index`.
    pub fn begin_group(&mut self, index: Index) {
        *self = ApplyQueue { is_open: self.is_open, ..ApplyQueue::new(index, index) };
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

    /// Sets the last entry that the machine has seen.
    pub fn set_last_user_index(&mut self, index: Index) {
        self.last_user_index = index;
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
        let room = self.outstanding.len() < OUTSTANDING_MAX;
        let can_take = self.is_open && !self.waits_for_restore;
        let wants = room && can_take && self.reading.is_none();
        (wants && self.submitted < self.applying).then_some((self.submitted + 1, self.applying + 1))
    }

    /// The entries from `low` on are being read from the disk.
    pub fn reads(&mut self, low: Index) {
        self.reading = Some(low);
    }

    /// A read from the disk has ended. Returns whether it was for the machine.
    pub fn read_ended(&mut self, low: Index) -> bool {
        let own = self.reading == Some(low);
        if own {
            self.reading = None;
        }
        own
    }

    /// Takes note of entries that go to the machine, and returns those that the machine sees, without the ids
    /// of their proposals. `entries` must continue what the machine was handed before.
    pub fn submit(
        &mut self,
        entries: &[Entry],
        raft_id: RaftId,
        boot: u64,
        membership: &Membership,
    ) -> Vec<AppliedEntry> {
        let first = entries.first().map(|entry| entry.index);
        debug_assert_eq!(first, Some(self.submitted + 1), "the machine must miss no entry");
        let mut visible = Vec::with_capacity(entries.len());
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
                self.skipped_calls.extend(own.map(|id| id.sequence));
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
        visible
    }

    /// The first and the last entry of the batch that the machine has now.
    pub fn current(&self) -> Option<(Index, Index)> {
        let entries = &self.outstanding.front()?.entries;
        Some((entries.first()?.index, entries.last()?.index))
    }

    /// Removes and returns the oldest batch, if it is done. `results` are the machine's results
    /// for it; with `None`, only a batch that needs no results is done. `Err` says how many
    /// results there should have been.
    pub fn take_done(
        &mut self,
        results: Option<&[Bytes]>,
    ) -> std::result::Result<Option<Batch>, usize> {
        let Some(front) = self.outstanding.front() else {
            return if results.is_some() { Err(0) } else { Ok(None) };
        };
        match results {
            Some(results) if results.len() != front.entries.len() => {
                return Err(front.entries.len())
            }
            None if !front.entries.is_empty() => return Ok(None),
            _ => {}
        }
        let batch = self.outstanding.pop_front();
        if let Some(batch) = &batch {
            debug_assert!(
                batch.bytes <= self.unapplied_bytes,
                "bytes are counted before the apply"
            );
            self.applied = self.applied.max(batch.through);
            self.unapplied_bytes = self.unapplied_bytes.saturating_sub(batch.bytes);
        }
        Ok(batch)
    }

    /// A snapshot has replaced the log. The machine gets no more entries until it is restored from it.
    pub fn jump(&mut self, index: Index) {
        debug_assert!(index >= self.applying, "a snapshot must not take committed entries back");
        self.submitted = index;
        self.applying = index;
        self.counted_from = index;
        self.unapplied_bytes = 0;
        self.reading = None;
        self.waits_for_restore = true;
        self.outstanding.iter_mut().for_each(|batch| batch.bytes = 0);
    }

    /// The machine will be restored from a snapshot at `index`, and then continues with the log after it.
    pub fn go_on_from(&mut self, index: Index) {
        self.submitted = index;
        self.counted_from = self.applying;
        self.unapplied_bytes = 0;
        self.reading = None;
        self.waits_for_restore = true;
        self.outstanding.iter_mut().for_each(|batch| batch.bytes = 0);
    }

    /// The machine was restored from the snapshot.
    pub fn restored(&mut self) {
        self.applied = self.submitted;
        self.waits_for_restore = false;
    }
}

impl<C> Replica<C> {
    /// Hands committed entries to the state machine, as many as it can take.
    pub(super) fn feed_machine(&mut self) {
        while let Some((low, high)) = self.wanted_by_machine() {
            let Some(raft) = self.raft.as_ref() else { return };
            let entries_max = if low <= self.meta.failed_through { 1 } else { BATCH_ENTRIES_MAX };
            let high = high.min(low + entries_max);
            let Some(entries) = raft.store().cache.range(low, high, BATCH_BYTES_MAX) else {
                let first = raft.store().cache.first_index();
                let high = first.map_or(high, |first| high.min(first));
                self.apply.reads(low);
                self.out.reads.push((low, high, BATCH_BYTES_MAX));
                return;
            };
            self.submit(&entries);
        }
    }

    fn wanted_by_machine(&self) -> Option<(Index, Index)> {
        self.apply.wanted().filter(|_| self.persist.is_durable(self.meta_recorded_with))
    }

    fn submit(&mut self, entries: &[Entry]) {
        // The state is compared as it is right after the entry that asks for it.
        for entries in entries.split_inclusive(asks_for_comparison) {
            self.submit_together(entries);
            if let Some(last) = entries.last().filter(|last| asks_for_comparison(last)) {
                self.compare_state(last.index);
            }
        }
    }

    fn submit_together(&mut self, entries: &[Entry]) {
        let (raft_id, boot) = (self.meta.raft_id, self.proposal_boot());
        let visible = self.apply.submit(entries, raft_id, boot, &self.membership);
        if !visible.is_empty() {
            self.out.work.push(MachineWork::Apply { entries: visible });
        }
        for sequence in std::mem::take(&mut self.apply.skipped_calls) {
            let message =
                "an operator had the group skip this entry, since no state machine could apply it";
            let error = Err(Error::rejected(Code::ApplyFailed, message));
            self.proposals.complete(sequence, &mut self.out.completions, error);
        }
        self.skip_unshown();
        let submitted = self.apply.submitted();
        while self.history.get(1).is_some_and(|(index, _)| *index <= submitted) {
            self.history.pop_front();
        }
    }

    pub(super) fn entries_read(&mut self, low: Index, entries: Result<Vec<Entry>>) {
        let compacted = self.raft.as_ref().map_or(0, |raft| raft.store().compacted_index());
        let is_applied = self.apply.read_ended(low) && self.apply.submitted() + 1 == low;
        let entries = match entries {
            Ok(entries) => entries,
            // The entries were compacted during the read, or replaced by entries that are not on the disk
            // yet. If raft-rs still wants them, it asks again, and then sees the current log.
            Err(error) if low <= compacted || error.code == Code::Internal && !is_applied => {
                Vec::new()
            }
            Err(error) => return self.fail(error),
        };
        // If the machine must wait by now, the entries are read again later.
        if is_applied && self.wanted_by_machine().is_some() {
            let continues = |(at, entry): (usize, &Entry)| entry.index == low + at as u64;
            if entries.is_empty() || !entries.iter().enumerate().all(continues) {
                let message = format!("the log did not return entry {low}, which is to be applied");
                return self.fail(Error::unknown(Code::Internal, message));
            }
            let applying = self.apply.applying();
            let count = entries.iter().take_while(|entry| entry.index <= applying).count();
            self.submit(&entries[..count]);
        }
        let largest = entries.iter().map(entry_bytes).max().unwrap_or(0);
        self.fit_inflight(largest);
        let Some(raft) = self.raft.as_mut() else { return };
        for context in raft.mut_store().begin_fetched(low, entries) {
            raft.on_entries_fetched(context);
        }
        raft.mut_store().end_fetched();
    }

    /// The machine has applied its oldest batch.
    pub(super) fn applied(&mut self, results: Vec<Bytes>) {
        match self.apply.take_done(Some(&results)) {
            Ok(Some(batch)) => {
                self.complete_applied(&batch.entries, results, batch.through_term);
                self.skip_unshown();
            }
            Ok(None) => {}
            Err(wanted) => {
                let message = format!(
                    "apply returned {} results for {wanted} entries; it must return one for each",
                    results.len()
                );
                self.fail(Error::unknown(Code::ApplyFailed, message));
            }
        }
    }

    /// Finishes batches without an entry for the machine, once everything before them is applied.
    fn skip_unshown(&mut self) {
        while let Ok(Some(batch)) = self.apply.take_done(None) {
            self.complete_applied(&[], Vec::new(), batch.through_term);
        }
    }

    /// The machine has applied entries, the last one from `through_term`. Completes
    /// the calls that this settles.
    fn complete_applied(
        &mut self,
        entries: &[SubmittedEntry],
        results: Vec<Bytes>,
        through_term: Term,
    ) {
        for (entry, result) in entries.iter().zip(results) {
            if entry.sequence != 0 {
                self.leader_has_room();
                let completion = Completion { index: entry.index, term: entry.term, result };
                self.proposals.complete(entry.sequence, &mut self.out.completions, Ok(completion));
            }
        }
        self.reads.applied(self.apply.applied(), &mut self.out.completions);
        let through_term = match self.proposals.has_terms_below(through_term + 1) {
            true if is_on(Bug::ProposeAgainWhatMayBeApplied) => through_term + 1,
            _ => through_term,
        };
        if !self.proposals.has_terms_below(through_term) {
            return;
        }
        if is_on(Bug::LoseWhatWasOverwritten) {
            let lost = || Error::rejected(Code::Overwritten, "");
            return self.proposals.complete_terms(
                |term| term < through_term,
                &mut Vec::new(),
                lost,
            );
        }
        // A new leader replaced these proposals before they were committed, so they leave again.
        self.proposals.take_back_terms(through_term);
    }
}
