//! The snapshots that a replica takes and sends, and the log compaction that they allow.
//!
//! [`SnapshotSchedule`] says when to take one, [`Compaction`] how much log to keep, and
//! [`TransferTracker`] which members are being sent one. The first two rely on [`LogSize`].
//! [`ApplyPause`] measures how long one blocks the state machine. A received snapshot is restored
//! by `machine/`.

mod compaction;
mod handler;
mod log_size;
mod pause;
mod preparation;
mod retry;
mod schedule;
mod transfers;

use raft::eraftpb::Entry;

use self::compaction::{Compaction, covered_index};
pub use self::handler::SnapshotHandler;
use self::log_size::LogSize;
use self::pause::ApplyPause;
use self::preparation::Preparation;
use self::schedule::SnapshotSchedule;
pub use self::schedule::{SnapshotNeed, SnapshotOutcome};
use self::transfers::TransferTracker;
use super::consensus::ReplicaStorage;
use super::context::Context;
use super::data::clock::Tick;
use super::data::held_log::HeldLog;
use super::data::snapshot::{SnapshotMeta, SnapshotTaken};
use super::machine::MachineTracker;
use super::members::Roster;
use crate::types::error::{Error, Result};
use crate::types::ids::{Index, RaftId, Uuid};
use crate::types::report::PauseLength;

pub struct Snapshots<C> {
    schedule: SnapshotSchedule<C>,
    pause: ApplyPause,
    preparation: Preparation,
    log_size: LogSize,
    compaction: Compaction,
    transfers: TransferTracker,
    /// The snapshot with which a new member begins, until raft-rs can be restarted with it.
    first: Option<SnapshotMeta>,
    /// The index of the last snapshot that did not fit into the store, and the warning about it.
    refused: Option<(Index, Error)>,
    /// Since when this witness has had committed entries, and could drop none.
    held_back_since: Option<Tick>,
}

impl<C> Snapshots<C> {
    /// `first_sequence` is the number of the first snapshot.
    pub fn new(first_sequence: u64) -> Snapshots<C> {
        Snapshots {
            schedule: SnapshotSchedule::new(first_sequence),
            pause: ApplyPause::default(),
            preparation: Preparation::default(),
            log_size: LogSize::default(),
            compaction: Compaction::default(),
            transfers: TransferTracker::default(),
            first: None,
            refused: None,
            held_back_since: None,
        }
    }

    /// The replica starts with `log`, which is committed up to `commit_index`. `stored` is the
    /// newest snapshot in the store, if it has a state that is not about to be replaced.
    ///
    /// **Errors**: those of reading the log.
    pub fn start(
        &mut self,
        cx: &Context<C>,
        log: &mut ReplicaStorage,
        commit_index: Index,
        stored: Option<SnapshotMeta>,
    ) -> Result<()> {
        self.log_size = LogSize::recover(cx, log, commit_index)?;
        if cx.is_witness() {
            return Ok(());
        }
        self.schedule.start(cx, log.compacted_index());
        let Some(stored) = stored else { return Ok(()) };
        if cx.has_on_disk_machine() {
            // The node may have stopped before the copy of the state could be replaced.
            self.schedule.replace_stored_state();
        } else if log.term_of(stored.index) == Some(stored.term) {
            self.schedule.set_last_index(stored.index);
            log.set_snapshot(&stored);
        }
        Ok(())
    }

    /// The index of the last snapshot, taken or installed.
    pub fn last_index(&self) -> Index {
        self.schedule.last_index()
    }

    pub fn set_last_bytes(&mut self, bytes: u64) {
        self.schedule.set_last_bytes(bytes);
    }

    pub fn held_back_since(&self) -> Option<Tick> {
        self.held_back_since
    }

    /// About how large the committed log after `index` is.
    pub fn log_bytes_after(&self, index: Index) -> u64 {
        self.log_size.estimate_between(index, Index::MAX)
    }

    pub fn next_sequence(&self) -> u64 {
        self.schedule.next_sequence()
    }

    /// Why this replica cannot be relied on to send a snapshot.
    pub fn warning(&self) -> Option<&Error> {
        self.schedule.failure().or(self.transfers.warning())
    }

    /// Whether the last snapshot is damaged or gone, and no other has replaced it.
    pub fn is_lost(&self) -> bool {
        self.schedule.is_lost()
    }

    /// The warning about a snapshot that was not stored, until `applied` has reached its index.
    pub fn refusal(&self, applied: Index) -> Option<&Error> {
        self.refused.as_ref().filter(|(index, _)| applied < *index).map(|(_, warning)| warning)
    }

    pub fn recipients(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.transfers.recipients()
    }

    pub fn failing_recipients(&self, cx: &Context<C>) -> Vec<RaftId> {
        self.transfers.failing_recipients(&cx.clock)
    }

    pub fn is_taking(&self) -> bool {
        self.schedule.is_taking()
    }

    /// Whether no snapshot is being taken, sent or waited for, and no compaction is held back.
    pub fn is_idle(&self, now: Tick) -> bool {
        self.schedule.is_idle(now)
            && self.transfers.is_idle()
            && self.first.is_none()
            && !self.compaction.is_held_back()
    }

    /// What [`SnapshotHandler::free_log`] could free. A log without a limit on its size is outside
    /// the node's budget, until the disk is full.
    pub fn held_log(
        &self,
        cx: &Context<C>,
        roster: &Roster<'_>,
        machine: &MachineTracker,
    ) -> HeldLog {
        let size = &self.log_size;
        let compacted = roster.consensus.log().compacted_index();
        let saved = self.schedule.last_index().max(compacted);
        let saving_bytes =
            self.schedule.progressing_index(cx).map(|index| size.estimate_between(saved, index));
        let covered = covered_index(cx, roster.consensus, machine).max(compacted);
        let unneeded = self.compaction.unneeded_index(cx, roster, size, &self.transfers);
        let unneeded = unneeded.clamp(compacted, covered);
        let archived = self.compaction.archived_index(cx).clamp(compacted, unneeded);
        let unarchived_bytes = size.estimate_between(archived, unneeded);
        if cx.snapshot_log_bytes() == 0 && !cx.outbox.space().is_full() {
            return HeldLog { saving_bytes, unarchived_bytes, ..HeldLog::default() };
        }
        let needed = if cx.outbox.space().is_low { covered } else { unneeded };
        let savable = if !machine.has_failed() && machine.has_state() {
            machine.submitted()
        } else if machine.has_failed() && !machine.is_state_given_up() {
            // It gives up its state instead.
            machine.applying()
        } else {
            saved
        };
        let unsaved_bytes = size.estimate_between(saved, savable);
        let may_save = self.schedule.may_be_made_due(cx, unsaved_bytes);
        HeldLog {
            retained_bytes: size.estimate_between(compacted, archived),
            unarchived_bytes,
            needed_bytes: size.estimate_between(unneeded, needed),
            unsaved_bytes: if may_save { unsaved_bytes } else { 0 },
            saving_bytes,
        }
    }

    /// When a snapshot at `index` may become due without another entry.
    pub fn next_timer(&self, cx: &Context<C>, index: Index) -> Option<Tick> {
        self.schedule.next_timer(cx, index)
    }

    pub fn on_save_observed(&mut self, cx: &Context<C>, idle_ms: u64) {
        self.schedule.on_observed(&cx.clock, idle_ms);
    }

    pub fn preparation(&self) -> &Preparation {
        &self.preparation
    }

    pub fn preparation_mut(&mut self) -> &mut Preparation {
        &mut self.preparation
    }

    pub fn is_sending(&self) -> bool {
        self.transfers.recipients().next().is_some()
    }

    /// Whether the state machine applies no further entries until it has done its part of a
    /// snapshot.
    pub fn is_pausing(&self) -> bool {
        self.pause.is_active()
    }

    /// Whether a state machine at `applied` has reached the snapshot that is being taken.
    pub fn has_reached(&self, applied: Index) -> bool {
        self.schedule.taking_index().is_some_and(|index| applied >= index)
    }

    pub fn pause_length(&self, cx: &Context<C>) -> PauseLength {
        self.pause.length(cx)
    }

    /// The snapshot with which this new member is about to begin.
    pub fn first(&self) -> Option<Uuid> {
        self.first.as_ref().map(|first| first.snapshot)
    }

    pub fn set_first(&mut self, snapshot: SnapshotMeta) {
        self.first = Some(snapshot);
    }

    pub fn take_first(&mut self) -> Option<SnapshotMeta> {
        self.first.take()
    }

    /// `call` completes with the next snapshot.
    pub fn request(&mut self, call: C) {
        self.schedule.request(call);
    }

    /// A snapshot at `index` or later is needed.
    pub fn want(&mut self, index: Option<Index>) {
        self.schedule.want(index);
    }

    /// Takes the calls that have waited too long for their snapshot to begin. Called at every tick.
    pub fn take_expired_calls(&mut self, cx: &Context<C>, is_restoring: bool) -> Vec<C> {
        self.schedule.take_expired_calls(cx, is_restoring)
    }

    pub fn take_calls(&mut self) -> Vec<C> {
        self.schedule.take_calls()
    }

    pub fn on_committed(&mut self, cx: &mut Context<C>, entries: &[Entry]) {
        self.log_size.on_committed(cx, entries);
    }

    pub fn on_applied(&mut self, cx: &Context<C>) {
        self.pause.on_applied(cx.now());
    }

    pub fn on_pause_ended(&mut self, cx: &Context<C>) {
        self.pause.end(&cx.clock);
    }

    /// Completes the calls for the snapshot that was being taken.
    pub fn on_taken(
        &mut self,
        cx: &mut Context<C>,
        result: Result<SnapshotTaken>,
    ) -> Option<SnapshotOutcome> {
        self.pause.on_taken(cx, result.is_ok());
        self.schedule.finish(cx, result)
    }

    pub fn on_archived(&mut self, index: Index) {
        self.compaction.on_archived(index);
    }

    /// The state machine is being restored from the snapshot at `index`, which the log continues.
    pub fn on_restoring(&mut self, index: Index) {
        self.schedule.set_last_index(index);
    }

    pub fn on_log_replaced(&mut self, cx: &mut Context<C>, index: Index) {
        self.log_size.reset(index);
        if !cx.is_witness() {
            self.schedule.restart_from(cx, index);
        }
    }

    pub fn on_not_stored(&mut self, index: Index, error: &Error) {
        self.refused = Some((index, error.clone()));
    }

    pub fn on_refused(&mut self, cx: &Context<C>, to: RaftId, error: Error) {
        self.transfers.on_refused(to, error, cx.now());
    }

    /// The members that have lately had no room for this replica's snapshot, and what they said.
    pub fn full_recipients(&self) -> impl Iterator<Item = (RaftId, &Error)> {
        self.transfers.full_recipients()
    }

    pub fn on_stream_failed(&mut self, cx: &Context<C>, error: &Error) {
        self.transfers.on_stream_failed(&cx.clock, error);
    }
}
