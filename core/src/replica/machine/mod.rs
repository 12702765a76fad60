//! The program's state machine, as the replica sees it: whether it works, which entries it has, and
//! how it gets a state that it lacks.
//!
//! Two enums describe it, [`MachineStatus`] and [`RestoreState`], because a snapshot may arrive
//! while the state machine opens, or after it has failed.

mod comparison;
mod keys;
mod queue;
mod reading;
pub mod released_log;
mod replay;
mod restore;
mod results;
mod search;
pub mod skipping;
mod state;

use raft::eraftpb::Entry;

pub use self::comparison::Comparisons;
pub use self::keys::IdempotencyKeys;
pub use self::queue::ApplyBatch;
use self::queue::ApplyQueue;
use self::reading::{EntryReading, Skips};
pub(crate) use self::replay::Replay;
use self::restore::RestoreState;
use self::results::ResultComparison;
use self::search::StateSearch;
pub use self::state::OpenedState;
use super::consensus::Consensus;
use super::context::Context;
use super::data::effect::{BATCH_ENTRIES_MAX, MachineWork};
use super::data::entry::{EntryContent, KeyTick, entry_bytes};
use super::data::membership::Membership;
use super::data::memory::OversizedEntry;
use super::data::stored_keys::SnapshotKeys;
use super::outbox::{Outbox, Ticket};
use crate::machine::MachineKind;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Uuid};
use crate::types::refusal::EntryResult;

#[derive(Default)]
pub struct MachineTracker {
    status: MachineStatus,
    restore: RestoreState,
    /// Why the snapshot being restored is temporarily unreadable.
    restore_delay: Option<Error>,
    /// The record of the last restore.
    restored_with: Ticket,
    search: StateSearch,
    queue: ApplyQueue,
    /// An entry that was read, and is larger than the room that was counted for the read. The next
    /// drain submits it or drops it.
    unadmitted: Option<Box<Entry>>,
    /// No entry is applied until this record is durable.
    gated_by: Ticket,
    /// Its own state is durable up to here.
    synced_index: Index,
    comparisons: Comparisons,
}

enum MachineStatus {
    /// It has not reported its applied index yet. On disk, that cannot be above `index_max`.
    Opening {
        index_max: Index,
    },
    Open,
    /// A witness has none. It counts as open, but never has a state, and an entry counts as applied
    /// once it is committed.
    Absent,
    /// It receives no more work, but the replica still votes and acknowledges. With `is_given_up`,
    /// the log may be compacted without a snapshot: see `released_log.rs`.
    Failed {
        error: Error,
        is_given_up: bool,
    },
}

impl Default for MachineStatus {
    fn default() -> MachineStatus {
        MachineStatus::Opening { index_max: 0 }
    }
}

impl MachineStatus {
    /// All transitions go through here.
    fn enter(&mut self, next: MachineStatus) {
        use MachineStatus::*;
        let is_legal = matches!((&*self, &next), (Opening { .. }, _) | (_, Failed { .. }));
        assert!(is_legal, "a state machine opens once, and its failure is final");
        *self = next;
    }
}

impl MachineTracker {
    pub fn new(is_witness: bool) -> MachineTracker {
        let status = if is_witness { MachineStatus::Absent } else { MachineStatus::default() };
        MachineTracker { status, ..MachineTracker::default() }
    }

    /// Lets an absent state machine pass over the log up to `index`. Returns whether it is absent.
    fn pass_over(&mut self, index: Index) -> bool {
        if self.is_absent() {
            self.queue = ApplyQueue::new(index, index);
        }
        self.is_absent()
    }

    /// The replica starts from a log that is committed up to `commit` and ends at `last_index`.
    /// `interrupted` is a snapshot that was being restored when the node stopped.
    pub fn resume<C>(
        &mut self,
        cx: &Context<C>,
        (commit, last_index): (Index, Index),
        interrupted: Option<(Uuid, Index)>,
    ) {
        if self.pass_over(commit) {
            return;
        }
        // A state machine that the log has never seen was given no entries. At most it was
        // restored, and that is repeated.
        let restored_to = interrupted.map_or(0, |(_, index)| index);
        let index_max = if cx.meta.expects_empty_machine { restored_to } else { last_index };
        self.status.enter(MachineStatus::Opening { index_max });
        self.queue = ApplyQueue::new(0, commit);
        self.comparisons.start(commit);
        if let Some((snapshot, index)) = interrupted {
            self.restore.enter(RestoreState::Interrupted { snapshot, index });
        }
    }

    /// The group has just formed without a backup, and its log begins after `index`. The state
    /// machine may be open already, and lacks nothing.
    pub fn begin_group(&mut self, index: Index) {
        self.queue = ApplyQueue::new(index, index);
        self.on_synced(index);
    }

    /// Whether the replica has no state machine.
    pub fn is_absent(&self) -> bool {
        matches!(self.status, MachineStatus::Absent)
    }

    pub fn is_open(&self) -> bool {
        matches!(self.status, MachineStatus::Open | MachineStatus::Absent)
    }

    pub fn failure(&self) -> Option<&Error> {
        match &self.status {
            MachineStatus::Failed { error, .. } => Some(error),
            _ => None,
        }
    }

    pub fn has_failed(&self) -> bool {
        self.failure().is_some()
    }

    /// Whether it is open, and has the state that the entries handed to it lead to.
    pub fn has_state(&self) -> bool {
        matches!(self.status, MachineStatus::Open) && !self.restore.is_pending()
    }

    /// The state machine has applied everything up to here.
    pub fn applied(&self) -> Index {
        self.queue.applied()
    }

    /// The applied entries after this one were internal.
    pub fn changed_index(&self) -> Index {
        self.queue.changed_index()
    }

    /// Everything up to here was handed to it.
    pub fn submitted(&self) -> Index {
        self.queue.submitted()
    }

    /// raft-rs has handed out all committed entries up to here.
    pub fn applying(&self) -> Index {
        self.queue.applying()
    }

    /// The last entry passed to it. Later ones up to `submitted` are internal.
    pub fn last_user_index(&self) -> Index {
        self.queue.last_user_index()
    }

    pub fn keys(&self) -> &IdempotencyKeys {
        self.queue.keys()
    }

    /// The idempotency keys of the state that it reaches with the work that it has now.
    pub fn keys_for_snapshot(&self, feature_level: u32) -> SnapshotKeys {
        self.queue.keys_for_snapshot(feature_level)
    }

    /// Called at every tick.
    pub fn free_expired_keys(&mut self) {
        self.queue.keys_mut().free_some_expired();
    }

    /// Whether its idempotency keys and its state are at different indexes, so that one of them
    /// catches up from the log.
    pub fn is_replaying_keys(&self) -> bool {
        self.has_state() && self.keys().index() != self.submitted()
    }

    pub fn unapplied_bytes(&self) -> u64 {
        self.queue.unapplied_bytes()
    }

    pub fn synced_index(&self) -> Index {
        self.synced_index
    }

    pub fn comparisons(&self) -> &Comparisons {
        &self.comparisons
    }

    pub fn comparisons_mut(&mut self) -> &mut Comparisons {
        &mut self.comparisons
    }

    pub fn results(&self) -> &ResultComparison {
        &self.queue.results
    }

    pub fn results_mut(&mut self) -> &mut ResultComparison {
        &mut self.queue.results
    }

    pub fn on_synced(&mut self, index: Index) {
        self.synced_index = self.synced_index.max(index);
    }

    pub fn on_committed(&mut self, entries: &[Entry]) {
        self.queue.accept_committed(entries);
        self.pass_over(self.applying());
    }

    /// Takes the state machine out of service. Returns `error`, with the entries at which it
    /// failed.
    pub fn fail<C>(&mut self, cx: &mut Context<C>, mut error: Error) -> Error {
        if error.code == Code::ApplyFailed
            && let Some((first, last)) = self.queue.current()
        {
            let what = if first == last {
                format!("entry {first} could not be applied")
            } else {
                format!(
                    "one of the entries {first} to {last} could not be applied, and the next \
                         start finds out which one"
                )
            };
            error.message = format!("{what}: {}", error.message);
            cx.meta.failed_through = last;
            // The program may exit at once, and no other record may follow.
            cx.sync_meta();
        }
        self.status.enter(MachineStatus::Failed { error: error.clone(), is_given_up: false });
        error
    }

    /// The replica was removed, and has been added again.
    pub fn on_rejoined(&mut self) {
        if let MachineStatus::Failed { error, .. } = &mut self.status {
            let message = "the state machine failed before this node was removed and added again: \
                           start the group again";
            *error = Error::rejected(Code::ApplyFailed, message);
        }
    }

    /// The entries that the state machine can take next, as `[low, high)`.
    fn wanted<C>(&self, outbox: &Outbox<C>) -> Option<(Index, Index)> {
        if !self.has_state() || !outbox.is_durable(self.gated_by) {
            return None;
        }
        self.queue.wanted()
    }

    /// See [`MemoryUsage::batch_bytes`](crate::replica::MemoryUsage::batch_bytes).
    pub fn batch_bytes(&self) -> u64 {
        self.queue.held_bytes()
    }

    /// See [`MemoryUsage::oversized_entry`](crate::replica::MemoryUsage::oversized_entry).
    pub fn oversized_entry(&self) -> Option<OversizedEntry> {
        self.queue.oversized()
    }

    /// Ends a drain in which the replica is out of service, in place of
    /// [`MachineTracker::next_batch`].
    pub fn stop_feeding(&mut self) {
        self.unadmitted = None;
        self.queue.forget_oversized();
    }

    /// The next batch for [`MachineTracker::submit`], if there is one in memory. Otherwise it is
    /// read.
    pub fn next_batch<C>(
        &mut self,
        cx: &mut Context<C>,
        consensus: &Consensus,
        is_paused_by_snapshot: bool,
    ) -> Option<Vec<Entry>> {
        let unadmitted = self.unadmitted.take();
        self.queue.release_oversized();
        let (low, high) = self.wanted(&cx.outbox)?;
        let unadmitted = unadmitted.filter(|entry| entry.index == low);
        let first = unadmitted.as_deref().or_else(|| consensus.log().cached_entry(low));
        let is_paused = is_paused_by_snapshot
            || self.comparisons.is_hashing() && cx.options.machine_kind == MachineKind::InMemory;
        let bytes_max = self.queue.admit(first.map(entry_bytes), &cx.shares, is_paused)?;
        if let Some(entry) = unadmitted {
            return Some(vec![*entry]);
        }
        let entries_max = if low <= cx.meta.failed_through { 1 } else { BATCH_ENTRIES_MAX };
        let cached = consensus.log().cached(low, high.min(low + entries_max), bytes_max);
        if let Err(high) = cached {
            self.queue.on_read_begun(low, bytes_max);
            cx.outbox.read(low, high, bytes_max);
        }
        cached.ok()
    }

    /// A read of the log has failed. The next drain repeats it, if its entries are still needed.
    pub fn on_read_abandoned(&mut self, low: Index) {
        self.queue.on_read_ended(low);
    }

    /// A read of the log has ended. Returns its entries, and how many of them are the next batch.
    ///
    /// **Errors**: if entries that are needed cannot be read.
    pub fn on_entries_read<C>(
        &mut self,
        outbox: &Outbox<C>,
        compacted_index: Index,
        low: Index,
        entries: Result<Vec<Entry>>,
    ) -> Result<(Vec<Entry>, usize)> {
        let bytes_max = match self.queue.on_read_ended(low) {
            Some(bytes_max) if self.queue.next_index() == low => Some(bytes_max),
            _ => None,
        };
        let is_next = bytes_max.is_some();
        // The entries may have been compacted during the read, or replaced by entries that are not
        // on the disk yet. If raft-rs still wants them, it asks again and sees the current log.
        let is_stale =
            |error: &Error| low <= compacted_index || error.code == Code::Internal && !is_next;
        let entries = match entries {
            Err(error) if is_stale(&error) => Vec::new(),
            entries => entries?,
        };
        // If the state machine must wait by now, the entries are read again later.
        if !is_next || self.wanted(outbox).is_none() {
            return Ok((entries, 0));
        }
        if entries.is_empty() || !entries.iter().zip(low..).all(|(entry, at)| entry.index == at) {
            let message = format!("the log did not return entry {low}, which is to be applied");
            return Err(Error::unknown(Code::Internal, message));
        }
        if bytes_max < Some(entry_bytes(&entries[0])) {
            self.unadmitted = Some(Box::new(entries[0].clone()));
            return Ok((entries, 0));
        }
        let count = entries.iter().take_while(|entry| entry.index <= self.applying()).count();
        Ok((entries, count))
    }

    /// Whether the next entries may be handed over now. A state on disk gets its first tick only
    /// when its next start is sure to look for idempotency keys.
    pub fn prepare_for_keys<C>(&mut self, cx: &mut Context<C>, entries: &[Entry]) -> bool {
        let is_unprepared = cx.has_on_disk_machine() && cx.meta.keyless_index.is_none();
        if !is_unprepared || entries.iter().all(|entry| KeyTick::of(entry).is_none()) {
            return true;
        }
        cx.meta.keyless_index = Some(self.submitted());
        self.gated_by = cx.sync_meta();
        false
    }

    /// Gives the idempotency keys those of the next entries that the state machine already has.
    /// Returns the others.
    pub fn replay_keys<'a, C>(
        &mut self,
        cx: &Context<C>,
        membership: &Membership,
        entries: &'a [Entry],
    ) -> &'a [Entry] {
        let count = entries.partition_point(|entry| entry.index <= self.submitted());
        let skips = Skips { membership, voided: cx.meta.voided };
        for entry in &entries[..count] {
            assert_eq!(entry.index, self.queue.next_index(), "the keys must not miss an entry");
            let mut reading = EntryReading { keys: self.queue.keys_mut(), skips, now: cx.now() };
            reading.follow(entry, &EntryContent::of(entry));
        }
        &entries[count..]
    }

    /// Hands over the first of the next entries as a batch, and returns the others. `boot` is the
    /// one in the ids of this replica's proposals.
    pub fn submit<'a, C>(
        &mut self,
        cx: &mut Context<C>,
        membership: &Membership,
        boot: u64,
        entries: &'a [Entry],
    ) -> &'a [Entry] {
        self.queue.keys_mut().set_share(cx.shares.backlog_bytes / 2);
        let skips = Skips { membership, voided: cx.meta.voided };
        let submission = self.queue.submit(entries, (cx.raft_id(), boot), skips, cx.now());
        if let Some(work) = submission.work {
            cx.outbox.submit(MachineWork::Apply(work));
        }
        if submission.compares {
            self.comparisons.on_submitted(cx, self.queue.submitted());
        }
        &entries[submission.count..]
    }

    /// The state machine has applied its oldest batch. Returns that batch.
    ///
    /// **Errors**: `ApplyFailed` unless there is one result for each entry.
    pub fn on_applied(&mut self, results: &[EntryResult]) -> Result<Option<ApplyBatch>> {
        let expected = self.queue.oldest().map(|batch| batch.entries.len());
        if expected != Some(results.len()) {
            let message = format!(
                "apply returned {} results for {} entries; it must return one for each",
                results.len(),
                expected.unwrap_or(0)
            );
            return Err(Error::unknown(Code::ApplyFailed, message));
        }
        let Some(batch) = self.queue.finish_oldest() else { return Ok(None) };
        for &(position, index, term) in batch.keyed.iter().flat_map(|keyed| &keyed.commands) {
            self.queue.keys_mut().keep_result(index, term, &results[position]);
        }
        Ok(Some(batch))
    }

    /// Finishes the oldest batch if it has only internal entries.
    pub fn finish_internal_batch(&mut self) -> Option<ApplyBatch> {
        self.queue.oldest().filter(|batch| !batch.has_work)?;
        self.queue.finish_oldest()
    }

    /// Asserts `applied <= submitted <= applying <= commit_index`. This may be temporarily false
    /// between two drains.
    pub fn assert_order(&self, commit_index: Index) {
        let order = [self.applied(), self.submitted(), self.applying(), commit_index];
        assert!(
            order.is_sorted() || self.restore.is_pending() || self.is_state_given_up(),
            "applied, submitted, applying, committed: {order:?}"
        );
    }
}
