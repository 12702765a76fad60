//! Processes the consequences of the events since the last drain, running the parts in order.

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::Replica;
use crate::deliberate::{Bug, is_on};
use crate::log::{HardState, Record};
use crate::replica::calls::overload;
use crate::replica::consensus::{Consensus, ImmediateOutput, InitialRaftState, Proposer};
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::entry::COMPARE_STATES;
use crate::replica::data::snapshot::SnapshotMeta;
use crate::replica::members::removal::Removal;
use crate::replica::members::{ReplicaPhase, Roster};
use crate::replica::outbox::Ticket;
use crate::types::error::Result;
use crate::types::ids::{RaftId, Term};
use crate::types::message::PeerMessage;

impl<C> Replica<C> {
    /// An error puts the replica out of service.
    pub(super) fn advance(&mut self) -> Result<()> {
        if let ReplicaPhase::Forming(forming) = &mut self.phase {
            forming.repeat(&mut self.cx);
            self.finish_forming()?;
        } else if let ReplicaPhase::Fetching(bootstrap) = &mut self.phase {
            bootstrap.advance(&mut self.cx);
        }
        self.complete_choice();
        while self.advance_consensus()? {}
        if !self.changes.is_empty() {
            self.with_reports(|cx, changes, reports, own| changes.complete(cx, reports, own));
        }
        if !self.diagnosis().is_out_of_service() {
            self.begin_with_first_snapshot()?;
            self.accept_offered_state();
            self.feed_machine();
            // The library's own entries are applied at once, and a batch may have waited for them.
            while self.cx.options.evaluates_from.is_some() && self.can_propose() {
                while self.advance_consensus()? {}
                self.feed_machine();
            }
            self.with_snapshots(|snapshots| snapshots.compact_if_deferred());
            self.with_calls(|calls| calls.complete_waiters());
        }
        self.take_snapshot_if_due();
        if let Some(consensus) = self.phase.consensus_mut() {
            self.members.refresh(&mut self.cx.outbox, consensus, self.machine.applying());
            consensus.finish_drain(&mut self.cx, self.machine.applying());
            self.machine.assert_order(consensus.commit_index());
        }
        self.cx.outbox.assert_sync_has_records();
        Ok(())
    }

    fn take_snapshot_if_due(&mut self) {
        let is_in_service = !self.diagnosis().is_out_of_service();
        let need = match self.snapshot_handler() {
            Some(mut handler) if is_in_service => handler.need(),
            _ => None,
        };
        if self.health_handler().admit_snapshot(need) {
            self.with_snapshots(|snapshots| snapshots.begin());
        }
    }

    /// Passes pending work to raft-rs and handles its readies. Returns whether there is more to do.
    fn advance_consensus(&mut self) -> Result<bool> {
        self.begin_comparison();
        if self.members.membership().feature_level < self.cx.options.feature_level
            && self.phase.leads()
            && !self.phase.is_removed()
        {
            self.with_changes(|changes| changes.raise_feature_level());
        }
        self.with_calls(|calls| {
            calls.propose_all();
            calls.request_reads();
        });
        while self.has_ready() {
            self.handle_ready()?;
            self.release_readies();
        }
        self.health_handler().drive_leader_transfer();
        if !self.changes.is_empty() || self.members.membership().is_joint() {
            self.with_changes(|changes| changes.advance());
        }
        Ok(self.has_ready() || self.can_propose())
    }

    fn can_propose(&mut self) -> bool {
        self.call_handler().is_some_and(|calls| calls.can_propose())
    }

    fn has_ready(&self) -> bool {
        self.phase.consensus().is_some_and(Consensus::has_ready)
    }

    /// Starts the group once all initial members are ready.
    pub(super) fn finish_forming(&mut self) -> Result<()> {
        let ReplicaPhase::Forming(forming) = &self.phase else { return Ok(()) };
        let Some(membership) = forming.finish(&mut self.cx)? else { return Ok(()) };
        self.begin_group(membership)
    }

    fn begin_comparison(&mut self) {
        let is_due = self.phase.leads() && self.machine.comparisons().may_begin(&self.cx);
        if !is_due
            || self.calls.evaluator().has_batch()
            || overload(&self.cx, &self.machine).is_some()
        {
            return;
        }
        let own_report = self.diagnosis().own_report();
        let last_user_index = self.machine.last_user_index();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let reports = Roster::new(&self.cx, consensus, &self.members).with_own_report(own_report);
        if self.machine.comparisons_mut().begin(&self.cx, &reports, last_user_index) {
            consensus.append(vec![Bytes::from_static(COMPARE_STATES)], Proposer::Own);
        }
    }

    fn handle_ready(&mut self) -> Result<()> {
        let Some(consensus) = self.phase.consensus_mut() else { return Ok(()) };
        let mut ready = consensus.take_ready()?;
        if let Some(reset) = ready.reset.take() {
            self.install_from_leader(reset.0, reset.1)?;
        }
        let Some(consensus) = self.phase.consensus_mut() else { return Ok(()) };
        let ImmediateOutput { read_states, messages, committed } =
            consensus.persist(&mut self.cx, ready);
        for state in read_states {
            self.with_calls(|calls| calls.on_read_confirmed(&state.request_ctx, state.index));
        }
        self.send(messages);
        self.commit(&committed)
    }

    /// Tells raft-rs which readies are durable, and sends the messages that have waited for them.
    pub(super) fn release_readies(&mut self) {
        while let Some(released) =
            self.phase.consensus_mut().and_then(|raft| raft.release(&self.cx.outbox))
        {
            if let Some(index) = released.snapshot_index {
                self.machine.on_snapshot_recorded(&mut self.cx.outbox, index);
            }
            self.send(released.messages);
        }
    }

    /// Sends the messages of raft-rs. Heartbeats and their responses carry health reports.
    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let to = RaftId::new(message.to);
            let term = message.term;
            let commit = message.commit;
            let body = match message.get_msg_type() {
                MessageType::MsgSnapshot => {
                    self.with_snapshots(|snapshots| snapshots.on_raft_message(&message));
                    continue;
                }
                MessageType::MsgHeartbeat => {
                    let report = Box::new(self.diagnosis().report_for(to));
                    PeerMessage::Heartbeat { term, commit, read_context: message.context, report }
                }
                MessageType::MsgHeartbeatResponse => {
                    let report = Box::new(self.diagnosis().report_to_leader());
                    PeerMessage::HeartbeatResponse { term, read_context: message.context, report }
                }
                MessageType::MsgTimeoutNow => PeerMessage::TimeoutNow {
                    term,
                    is_requested: self.diagnosis().is_requested(to),
                },
                _ => PeerMessage::Raft(message),
            };
            self.members.send(&mut self.cx, to, body);
        }
    }

    /// Takes committed entries from raft-rs. Configurations come into force at once; the state
    /// machine may apply the other entries much later.
    fn commit(&mut self, entries: &[Entry]) -> Result<()> {
        let Some(last) = entries.last() else { return Ok(()) };
        self.machine.on_committed(entries);
        self.snapshots.on_committed(&mut self.cx, entries);
        for entry in entries {
            if entry.entry_type != EntryType::EntryNormal {
                self.apply_configuration(entry)?;
            }
            if !self.changes.is_empty() {
                self.changes.on_committed(&mut self.cx, entry.term);
            }
        }
        if let Some(consensus) = self.phase.consensus_mut() {
            consensus.advance_applied(last.index);
            self.members.peers_mut().on_committed(&self.cx.clock, consensus, last.term);
        }
        Ok(())
    }

    fn apply_configuration(&mut self, &Entry { index, term, ref data, .. }: &Entry) -> Result<()> {
        let (change, next) = ConfChange::from_bytes(data)?;
        next.check_level(self.cx.options.feature_level)?;
        next.check_machine_version(self.cx.options.group.machine_version)?;
        let Some(consensus) = self.phase.consensus_mut() else { return Ok(()) };
        consensus.apply_configuration(index, &change, &next)?;
        let before = self.members.membership();
        let failed_entry = self.diagnosis().failed_entry();
        self.changes.on_configuration((index, term), before, &next);
        let noticed =
            self.machine.notice_skipped(&mut self.cx, (before, &next), index, failed_entry);
        noticed.or_else(|error| self.lose_state(error))?;
        self.members.advance(&mut self.cx, index, next, change.membership().clone());
        if !self.members.membership().is_joint() {
            self.take_new_role(term);
        }
        Ok(())
    }

    /// Leaves the group, steps down or takes over, as the new membership of `term` demands.
    fn take_new_role(&mut self, term: Term) {
        if self.members.membership().is_dead(self.cx.raft_id()) {
            return self.on_removed(Removal::default());
        }
        self.health_handler().on_membership_changed(term);
        if self.phase.leads()
            && !self.members.membership().is_voter(self.cx.raft_id())
            && let Some(consensus) = self.phase.consensus_mut()
        {
            consensus.step_down();
        }
    }

    /// raft-rs has replaced its log by a snapshot of the leader.
    fn install_from_leader(
        &mut self,
        mut snapshot: SnapshotMeta,
        hard_state: HardState,
    ) -> Result<()> {
        let membership = self.members.membership();
        if membership.get(self.cx.raft_id()).is_some() && is_on(Bug::LoseTheMembershipOfASnapshot) {
            snapshot.membership = membership.to_bytes();
        }
        let index = snapshot.index;
        let term = snapshot.term;
        self.replace_log(&snapshot, hard_state)?;
        self.machine.on_log_replaced(snapshot, None);
        self.changes.on_log_replaced(&mut self.cx, (index, term), self.members.membership());
        Ok(())
    }

    /// A new member begins with a snapshot from before it was added, which raft-rs would refuse. So
    /// raft-rs starts again, with a log that is compacted at the snapshot. The entries that the
    /// leader sends next name the member.
    fn begin_with_first_snapshot(&mut self) -> Result<()> {
        if self.snapshots.first().is_none() || !self.can_restart() {
            return Ok(());
        }
        let Some(consensus) = self.phase.consensus_mut() else {
            return Ok(());
        };
        let is_new = |first: &SnapshotMeta| {
            consensus.log().last_log_index() == 0 && first.term <= consensus.term()
        };
        let Some(first) = self.snapshots.take_first().filter(is_new) else { return Ok(()) };
        let applied = first.index;
        let hard_state = HardState { commit: first.index, ..consensus.hard_state() };
        consensus.log_mut().reset(first.index, first.term);
        let ticket = self.replace_log(&first, hard_state)?;
        self.cx.outbox.request_sync();
        self.machine.on_log_replaced(first, Some(ticket));
        let start = InitialRaftState { hard_state, applied, membership: self.members.membership() };
        self.phase.consensus_mut().map_or(Ok(()), |consensus| consensus.restart(&self.cx, start))
    }

    /// Whether no disk write or restore is pending that a new raft-rs node would not know of.
    pub(super) fn can_restart(&self) -> bool {
        self.phase.consensus().is_some_and(Consensus::is_fully_persisted)
            && !self.machine.is_restoring()
    }

    /// Writes the one record that replaces the log by a snapshot.
    fn replace_log(&mut self, meta: &SnapshotMeta, hard_state: HardState) -> Result<Ticket> {
        let SnapshotMeta { snapshot, index, term, membership } = meta.clone();
        let record = Record::Reset { index, term, membership, snapshot, hard_state };
        let ticket = self.members.reset(&mut self.cx, meta, record)?;
        self.snapshots.on_log_replaced(&mut self.cx, index);
        self.calls.on_snapshot(&mut self.cx.outbox, term);
        Ok(ticket)
    }

    pub(super) fn accept_offered_state(&mut self) {
        let Some(consensus) = self.phase.consensus() else { return };
        if let Some(term) = self.machine.accept_offer(&mut self.cx, consensus) {
            self.calls.on_snapshot(&mut self.cx.outbox, term);
        }
    }

    /// Hands committed entries to the state machine, as many as it can take.
    fn feed_machine(&mut self) {
        if self.machine.is_absent() {
            self.members.trim_history(self.machine.applied());
            return self.calls.complete_reads(&mut self.cx, self.machine.applied());
        }
        while let Some(consensus) = self.phase.consensus() {
            let is_paused = self.snapshots.is_pausing();
            let Some(batch) = self.machine.next_batch(&mut self.cx, consensus, is_paused) else {
                return;
            };
            self.submit(&batch);
        }
    }

    pub(super) fn submit(&mut self, entries: &[Entry]) {
        if !self.machine.prepare_for_keys(&mut self.cx, entries) {
            return;
        }
        let mut entries = self.machine.replay_keys(&self.cx, self.members.membership(), entries);
        while !entries.is_empty() {
            let membership = self.members.membership();
            entries = self.machine.submit(&mut self.cx, membership, self.calls.boot(), entries);
            self.finish_internal_batches();
            self.members.trim_history(self.machine.submitted());
        }
    }

    pub(super) fn finish_internal_batches(&mut self) {
        while let Some(batch) = self.machine.finish_internal_batch() {
            let state = (&self.machine, self.members.membership());
            self.calls.on_applied(&mut self.cx, batch, Vec::new(), state);
        }
    }
}
