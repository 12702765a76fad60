//! Takes snapshots, sends them, and compacts the log.

use raft::eraftpb::Message;

use super::Snapshots;
use super::compaction::covered_index;
use super::schedule::{SnapshotNeed, SnapshotOutcome};
use crate::deliberate::{Bug, is_on};
use crate::log::Record;
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::effect::{MachineWork, SendSnapshot};
use crate::replica::data::held_log::LogPart;
use crate::replica::data::membership::Membership;
use crate::replica::data::snapshot::SnapshotMeta;
use crate::replica::data::stored_keys::SnapshotKeys;
use crate::replica::machine::MachineTracker;
use crate::replica::members::{Members, Roster, witness};
use crate::types::ids::{Index, RaftId, Term, Uuid};
use crate::types::message::PeerMessage;

/// Borrows the parts that handling snapshots needs, for one step.
pub struct SnapshotHandler<'a, C> {
    pub cx: &'a mut Context<C>,
    pub consensus: &'a mut Consensus,
    pub members: &'a mut Members,
    pub machine: &'a mut MachineTracker,
    pub snapshots: &'a mut Snapshots<C>,
}

impl<C> SnapshotHandler<'_, C> {
    /// The need for a snapshot that is due or requested, if one could begin.
    pub fn need(&mut self) -> Option<SnapshotNeed> {
        self.serve_new_member();
        if let Some(index) = self.consensus.log_mut().take_snapshot_wanted() {
            self.want_for_member(index);
        }
        let stagger_percent = self.stagger_percent();
        let Snapshots { schedule, log_size, .. } = &mut *self.snapshots;
        // raft-rs may have asked again while a suitable snapshot was being written.
        schedule.satisfy(self.consensus.log().snapshot_index());
        if self.machine.is_restoring() {
            schedule.on_overtaken();
        }
        let is_ready = self.machine.has_state() && self.machine.is_restore_durable(&self.cx.outbox);
        if schedule.is_taking() || !is_ready {
            return None;
        }
        let automatic = schedule.need(self.cx, log_size, self.machine.submitted(), stagger_percent);
        automatic.max(schedule.is_requested().then_some(SnapshotNeed::Pressing))
    }

    /// See [`SnapshotSchedule::need`](super::schedule::SnapshotSchedule::need).
    fn stagger_percent(&self) -> Option<u64> {
        if !self.cx.meta.has_long_pauses || !self.consensus.is_one_of_several_voters() {
            return None;
        }
        let voters = || self.members.membership().voters();
        let place = voters().position(|voter| voter.raft_id() == self.cx.raft_id())?;
        Some((50 * place / voters().count()) as u64)
    }

    /// Begins the snapshot that is needed, unless the state cannot be identified yet.
    pub fn begin(&mut self) {
        let Some((meta, keys)) = self.identify_state() else { return };
        let stagger_percent = self.stagger_percent();
        let Snapshots { schedule, log_size, pause, .. } = &mut *self.snapshots;
        let is_due =
            schedule.need(self.cx, log_size, self.machine.submitted(), stagger_percent).is_some();
        log_size.mark_end();
        pause.begin(self.cx.now());
        schedule.begin(self.cx, meta, keys, is_due);
    }

    /// The snapshot for a member must contain the newest membership: raft-rs refuses one that does
    /// not name the recipient.
    fn want_for_member(&mut self, index: Index) {
        if !self.machine.is_absent() {
            self.snapshots.want(Some(index.max(self.members.changed_at())));
        }
    }

    /// Gives a new id to the state that the state machine reaches with the work that it has now.
    /// Also returns the idempotency keys of that state. `None` if it has no usable state, or the
    /// membership at that index is not known yet.
    pub fn identify_state(&mut self) -> Option<(SnapshotMeta, SnapshotKeys)> {
        let machine = &*self.machine;
        let mut index = machine.submitted();
        if machine.is_replaying_keys() {
            return None;
        }
        // The next start would not trust a snapshot that may have a skipped entry.
        if !machine.has_state() || index == 0 || self.cx.meta.distrusted.contains(index) {
            return None;
        }
        if index < machine.applying() && is_on(Bug::DateASnapshotAhead) {
            index = machine.applying();
        }
        let mut membership = self.members.membership_at(index)?;
        let term = self.consensus.log().term_of(index)?;
        // The bytes may be those of an earlier snapshot, of a member whose state is on disk.
        let mut decoded = Membership::from_bytes(&membership).ok()?;
        let last_user_index = self.cx.has_on_disk_machine().then(|| machine.last_user_index());
        if decoded.last_user_index != last_user_index {
            decoded.last_user_index = last_user_index;
            membership = decoded.to_bytes();
        }
        let snapshot = self.snapshots.schedule.next_id(self.cx);
        let keys = machine.keys_for_snapshot(decoded.feature_level);
        Some((SnapshotMeta { snapshot, index, term, membership }, keys))
    }

    pub fn on_taken(&mut self, taken: SnapshotOutcome) {
        // After a failure, the log that is kept for other members may take the space that it needs.
        let SnapshotOutcome::Saved(meta) = taken else { return self.compact() };
        // A received snapshot may have overtaken this one.
        let index_min = self.consensus.log().compacted_index().max(self.snapshots.last_index());
        if meta.index < index_min || self.machine.is_restoring() {
            return;
        }
        let Ok(membership) = Membership::from_bytes(&meta.membership) else { return };
        self.consensus.log_mut().set_snapshot(&meta);
        self.snapshots.schedule.on_adopted(self.cx, meta.index);
        self.cx.record_last_user_index(membership.last_user_index, meta.index);
        self.compact();
    }

    /// Compacts the log without a new snapshot. A node may have stopped between its last snapshot
    /// and the compaction, and a full disk retains no entries that a snapshot covers.
    pub fn compact_again(&mut self) {
        let snapshot_index = self.consensus.log().snapshot_index();
        if self.machine.has_state() && self.machine.applied() >= snapshot_index {
            self.snapshots.compaction.defer();
        }
    }

    /// Called in every drain, once raft-rs has handed out the entries that the snapshot covers.
    pub fn compact_if_deferred(&mut self) {
        let is_handed_out = self.machine.applying() >= self.machine.submitted();
        if is_handed_out && self.snapshots.compaction.take_deferred() {
            self.compact();
        }
    }

    /// The state machine was restored from a received snapshot.
    pub fn on_restored(&mut self, meta: &SnapshotMeta) {
        let index = meta.index.max(self.snapshots.last_index());
        self.snapshots.schedule.restart_from(self.cx, index);
        if std::mem::take(&mut self.cx.meta.released_index) != 0 {
            self.cx.record_meta();
        }
        if self.cx.has_on_disk_machine() {
            self.snapshots.schedule.replace_stored_state();
        } else {
            self.consensus.log_mut().set_snapshot(meta);
        }
    }

    /// A stored snapshot is damaged. If it is the newest, another is taken: a start and other
    /// members may need it.
    pub fn on_damaged(&mut self, snapshot: Uuid) {
        let is_in_memory = !self.cx.has_on_disk_machine();
        let is_newest = match self.consensus.log().snapshot() {
            Some(newest) => newest.snapshot == snapshot,
            // The log knows only those that can be sent, and not the backup that it begins with.
            None => {
                let relies_on_it = self.machine.has_state() || self.machine.is_restoring();
                let is_needed = is_in_memory || self.cx.meta.keyless_index.is_some();
                is_needed && relies_on_it && !self.snapshots.schedule.is_lost()
            }
        };
        if is_newest {
            self.replace();
        }
        if is_newest && is_in_memory && !self.machine.has_failed() {
            self.snapshots.schedule.on_lost(self.cx);
        }
    }

    pub fn on_unsendable(&mut self, snapshot: Uuid) {
        if self.consensus.log().snapshot().is_some_and(|newest| newest.snapshot == snapshot) {
            self.replace();
        }
    }

    fn replace(&mut self) {
        self.consensus.log_mut().drop_snapshot();
        self.snapshots.schedule.replace_damaged();
    }

    /// Compacts the log as far as the newest snapshot allows.
    pub fn compact(&mut self) {
        let Snapshots { schedule, log_size, compaction, transfers, .. } = &mut *self.snapshots;
        let may_grow = !self.cx.outbox.space().is_low && !schedule.is_backing_off(self.cx.now());
        let roster = Roster::new(self.cx, self.consensus, self.members);
        let mut index =
            compaction.target(self.cx, &roster, self.machine, log_size, transfers, may_grow);
        if (1..self.machine.applying()).contains(&index) && is_on(Bug::CompactBeyondTheApplied) {
            index = self.machine.applying();
        }
        let snapshot_index = self.consensus.log().snapshot_index();
        assert!(index <= snapshot_index, "a start needs the entries after the snapshot");
        assert!(index <= self.machine.submitted(), "the state machine needs the entries");
        self.compact_to(index);
    }

    /// Frees a part of the log for the node's budget.
    pub fn free_log(&mut self, part: LogPart) {
        let covered = covered_index(self.cx, self.consensus, self.machine);
        match part {
            LogPart::Retained => {
                let archived = self.snapshots.compaction.archived_index(self.cx);
                self.compact_to(covered.min(self.unneeded_index()).min(archived));
            }
            LogPart::Unarchived => self.compact_to(covered.min(self.unneeded_index())),
            LogPart::Needed => self.compact_to(covered),
            LogPart::Unsaved => self.snapshots.schedule.make_due(),
        }
    }

    /// Drops what was kept for members that have since caught up or died. An idle group has no
    /// next snapshot that would.
    fn resume_compaction(&mut self) {
        let covered = covered_index(self.cx, self.consensus, self.machine);
        let unneeded = self.unneeded_index();
        let index = self.snapshots.compaction.resume(covered, unneeded);
        self.compact_to(index);
    }

    fn unneeded_index(&self) -> Index {
        let Snapshots { compaction, log_size, transfers, .. } = &*self.snapshots;
        let roster = Roster::new(self.cx, self.consensus, self.members);
        compaction.unneeded_index(self.cx, &roster, log_size, transfers)
    }

    fn compact_to(&mut self, index: Index) {
        let Some(term) = self.consensus.log_mut().compact(index) else { return };
        assert!(index <= self.consensus.commit_index(), "only committed entries are compacted");
        self.snapshots.log_size.on_compacted(index);
        self.snapshots.compaction.on_compacted(self.consensus, index);
        // The membership is recorded first, since the entry that contains it may be compacted.
        self.members.record(&mut self.cx.outbox, self.machine.applying());
        self.cx.outbox.record(Record::Compact { index, term });
    }

    pub fn tick(&mut self) {
        self.snapshots.schedule.check_progress(self.cx, self.machine.applied());
        self.snapshots.transfers.expire_stream_failures(&self.cx.clock);
        if self.snapshots.compaction.is_held_back() && self.cx.clock.is_election_tick() {
            self.resume_compaction();
        }
        if self.machine.has_failed() && !self.machine.is_state_given_up() {
            self.check_log_of_failed_machine();
        }
    }

    /// A witness drops the entries that the leader has released. Called at every tick.
    pub fn compact_witness(&mut self, released_index: Index) {
        let compacted = self.consensus.log().compacted_index();
        let held = self.machine.applying().min(self.consensus.persisted_index());
        let index = released_index.min(held);
        let is_held_back = index <= compacted && compacted < held;
        let since = self.snapshots.held_back_since.unwrap_or(self.cx.now());
        self.snapshots.held_back_since = is_held_back.then_some(since);
        self.compact_to(index);
    }

    /// Gives up the state once the log is twice as long as the options allow or the node's budget
    /// needs it, or at once if the options set no length. See `machine/released_log.rs`.
    fn check_log_of_failed_machine(&mut self) {
        let group = &self.cx.options.group;
        let is_twice = |limit: u64, value: u64| limit > 0 && value / 2 >= limit;
        let entries = self.machine.applying().saturating_sub(self.machine.submitted());
        let size = &self.snapshots.log_size;
        let snapshot_index = self.snapshots.last_index();
        let bytes = size.bytes_between(snapshot_index, self.machine.applying());
        let is_long = is_twice(group.snapshot_entries, entries)
            || is_twice(self.snapshots.schedule.log_bytes_limit(self.cx), bytes)
            || self.snapshots.schedule.is_due_for_budget()
            || group.snapshot_entries == 0 && self.cx.snapshot_log_bytes() == 0;
        // Unless a majority has passed the entry, a skip is the only repair.
        let report = Roster::new(self.cx, self.consensus, self.members).leader_report();
        let is_left_behind = report.is_some_and(|report| report.is_left_behind);
        if is_long && is_left_behind && !is_on(Bug::KeepTheLogOfAFailedMachine) {
            self.machine.give_up_state();
        }
    }

    /// Drops the entries that the leader has released, if the state is given up.
    pub fn drop_released_log(&mut self, released_index: Index) {
        let index =
            released_index.min(self.machine.applying()).min(self.consensus.persisted_index());
        let log = self.consensus.log();
        let is_in_log = (log.compacted_index() + 1..=log.last_log_index()).contains(&index);
        if is_in_log && self.machine.release_log(index) {
            self.consensus.log_mut().drop_snapshot();
            // An on-disk state machine must no longer be assumed to be up to date.
            self.cx.meta.last_user_index = None;
            self.cx.meta.released_index = index;
            self.cx.record_meta();
            self.compact_to(index);
        }
    }

    /// A new member gets the newest snapshot, even if it was taken before the member was added, and
    /// then the log. This avoids blocking an in-memory state machine for another snapshot.
    fn serve_new_member(&mut self) {
        let Some((to, index_min)) = self.consensus.log_mut().take_unnamed() else { return };
        if self.is_witness(to) {
            return;
        }
        match self.consensus.send_older_snapshot(to) {
            Some(snapshot) => self.send(to, self.consensus.term(), &snapshot),
            None => self.want_for_member(index_min),
        }
    }

    /// A member has no log of this formation, and joins only with a snapshot that names it: see
    /// `members/succession.rs`. It asks at every heartbeat.
    pub fn on_first_state_wanted(&mut self, from: RaftId) {
        self.members.peers_mut().hear(from, self.cx.now());
        if !self.consensus.note_empty_log(from) {
            return;
        }
        let log = self.consensus.log();
        let index_min = log.compacted_index().max(self.members.changed_at());
        if log.snapshot_index() < index_min {
            self.want_for_member(index_min.max(self.cx.meta.repaired_index));
        } else if let Some(snapshot) = self.consensus.send_older_snapshot(from) {
            self.send(from, self.consensus.term(), &snapshot);
        }
    }

    /// Carries out a `MsgSnapshot` of raft-rs.
    pub fn on_raft_message(&mut self, message: &Message) {
        match SnapshotMeta::from_raft(message.get_snapshot()) {
            Some(snapshot) => self.send(RaftId::new(message.to), message.term, &snapshot),
            None => self.on_sent(RaftId::new(message.to), false),
        }
    }

    fn is_witness(&self, member: RaftId) -> bool {
        witness::is_witness(&Roster::new(self.cx, self.consensus, self.members), member)
    }

    fn send(&mut self, to: RaftId, term: Term, snapshot: &SnapshotMeta) {
        if self.snapshots.transfers.is_paused(to, self.cx.now()) || self.is_witness(to) {
            // raft-rs tries again after the next heartbeat.
            return self.consensus.report_snapshot(to, false);
        }
        let repaired_index = self.cx.meta.repaired_index;
        if snapshot.index < repaired_index && !is_on(Bug::SendASnapshotFromBeforeARepair) {
            self.want_for_member(repaired_index);
            return self.consensus.report_snapshot(to, false);
        }
        if !is_on(Bug::DropThePinOfASnapshot) {
            let Snapshots { compaction, log_size, .. } = &mut *self.snapshots;
            compaction.pin(to, snapshot.index, log_size, self.cx.now());
        }
        self.send_state(to, term, snapshot.snapshot);
    }

    /// Sends a stored snapshot. An on-disk state machine streams its current state instead.
    fn send_state(&mut self, to: RaftId, term: Term, snapshot: Uuid) {
        let Some(peer) = self.members.route(to) else { return self.on_sent(to, false) };
        self.snapshots.transfers.begin(to);
        let send = SendSnapshot { to, peer, snapshot, term };
        if !self.cx.has_on_disk_machine() {
            return self.cx.outbox.send_snapshot(send);
        }
        let Some((SnapshotMeta { snapshot, index, term, membership }, keys)) =
            self.identify_state()
        else {
            return self.on_sent(to, false);
        };
        let send = SendSnapshot { snapshot, ..send };
        self.cx.outbox.submit(MachineWork::Stream { send, index, term, membership, keys });
    }

    pub fn on_sent(&mut self, to: RaftId, succeeded: bool) {
        self.snapshots.transfers.end(self.cx, self.members.membership(), to, succeeded);
        if succeeded {
            self.snapshots.compaction.on_transferred(to, self.cx.now());
            self.snapshots.preparation.on_transferred();
        } else {
            self.snapshots.compaction.unpin(to);
        }
        self.consensus.report_snapshot(to, succeeded);
    }

    /// Another member has lost its state, and asks for one at `index` or later. This replica
    /// refers it to another unless it `has_state` that far, or if it `is_stuck` and has no such
    /// snapshot.
    pub fn on_state_wanted(&mut self, from: RaftId, index: Index, has_state: bool, is_stuck: bool) {
        if self.snapshots.transfers.is_sending_to(from) {
            return;
        }
        let is_outvoted = self.machine.comparisons().is_outvoted(self.cx.raft_id());
        // It may be cut off from the leader, and never get that far.
        let lags = self.machine.submitted() < index;
        if self.snapshots.transfers.take_failure(from) || !has_state || is_outvoted || lags {
            return self.members.send(self.cx, from, PeerMessage::NoState);
        }
        let suits = |held: &SnapshotMeta| held.index >= index || self.cx.has_on_disk_machine();
        if let Some(held) = self.consensus.log().snapshot().filter(suits) {
            return self.send_state(from, self.consensus.term(), held.snapshot);
        }
        // The new snapshot will be ready when the member asks again.
        self.snapshots.want(Some(index));
        if self.snapshots.schedule.failure().is_some() || is_stuck {
            self.members.send(self.cx, from, PeerMessage::NoState);
        }
    }
}
