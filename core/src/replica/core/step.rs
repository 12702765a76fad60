//! Event handling: routes each event to its part, and the results to the other parts.

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

use super::Replica;
use crate::deliberate::{Bug, is_on};
use crate::log::LogAdmission;
use crate::replica::calls::{lack_of_level, overload};
use crate::replica::consensus::Consensus;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::entry::ProposalId;
use crate::replica::data::event::ReplicaEvent;
use crate::replica::data::membership::Membership;
use crate::replica::data::snapshot::SnapshotMeta;
use crate::replica::data::stored_keys::StoredKeys;
use crate::replica::machine::{OpenedState, skipping};
use crate::replica::members::removal::{self, Removal};
use crate::replica::members::{ReplicaPhase, Roster, SenderKind, formation, founding, succession};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NUMBER_LIMIT, NodeId, RaftId, Term, Uuid};
use crate::types::message::{Completion, Envelope, PeerIdentity, PeerMessage, PeerRefusal};
use crate::types::refusal::EntryResult;
use crate::types::report::{Impairment, LeaderReport, MemberReport};

/// How much of the text in a peer's refusal is kept.
const REFUSAL_CHARS_MAX: usize = 512;

const OTHER_GROUPS: &str = "the pending calls of this node's other groups leave too little of \
    `memory_bytes_max` for the call that was refused: look for stalled groups in `health`, or \
    raise the limit";

impl<C> Replica<C> {
    /// An error puts the replica out of service.
    pub(super) fn handle(&mut self, event: ReplicaEvent<C>) -> Result<()> {
        // A commit index becomes durable long after the group has fallen asleep.
        if !matches!(event, ReplicaEvent::Persisted { .. }) {
            self.health.sleep_tracker_mut().on_event();
        }
        match event {
            ReplicaEvent::Tick { jitter } => {
                self.tick(jitter);
                self.repeat_failed_reads();
            }
            ReplicaEvent::Message { peer, envelope } => self.on_message(peer, envelope)?,

            // Calls.
            ReplicaEvent::Propose { proposals, timeout_ticks, expected_term } => {
                match self.diagnosis().check_in_service() {
                    Ok(()) => {
                        let deadline = self.cx.clock.deadline(timeout_ticks);
                        let group = (self.phase.consensus(), self.members.membership());
                        self.calls.propose(&self.cx, group, proposals, deadline, expected_term);
                    }
                    Err(error) => {
                        for (_, call) in proposals {
                            self.cx.outbox.fail(call, error.clone());
                        }
                    }
                }
            }
            ReplicaEvent::ReadIndex { completion, timeout_ticks } => {
                if let Some(call) = self.admit(completion, self.diagnosis().check_in_service()) {
                    self.health_handler().restart_quiet_period();
                    self.calls.read(call, self.cx.clock.deadline(timeout_ticks));
                }
            }
            ReplicaEvent::WaitForRoom { completion, timeout_ticks, wanted } => {
                if let Some(call) = self.admit(completion, self.diagnosis().check_in_service()) {
                    self.calls.wait_for_room(call, self.cx.clock.deadline(timeout_ticks), wanted);
                }
            }
            ReplicaEvent::ChangeMembership { request, completion } => {
                if let Some(call) = self.admit(completion, self.check_running()) {
                    self.with_changes(|changes| changes.request(request, call));
                }
            }
            ReplicaEvent::Begin { backup, completion } => self.begin_with(backup, completion),
            ReplicaEvent::SkipEntry { index, completion } => self.skip_entry(index, completion),
            ReplicaEvent::TransferLeadership { to, completion, timeout_ticks } => {
                self.health_handler().request_transfer(to, completion, timeout_ticks);
            }
            ReplicaEvent::TakeSnapshot { completion } => self.request_snapshot(completion),
            ReplicaEvent::AnnounceCommit => {
                if let Some(consensus) = self.phase.consensus_mut() {
                    consensus.announce_commit();
                }
            }
            ReplicaEvent::PrepareToStop => self.health_handler().on_stopping(),
            ReplicaEvent::Drain { is_drained } => self.health_handler().on_drain(is_drained),
            ReplicaEvent::Balance { to } => self.health_handler().on_balance(to),
            ReplicaEvent::Stop { error } => {
                let failure = self.phase.is_removed().then(|| Removal::error(&self.cx));
                self.announce_stop();
                self.stop(&error, failure.unwrap_or(error.clone()));
            }

            // The log.
            ReplicaEvent::Persisted { number } => self.on_persisted(number),
            ReplicaEvent::EntriesRead { low, entries } => self.on_entries_read(low, entries)?,
            ReplicaEvent::Space { admission, of_refused, is_low } => {
                self.cx.outbox.on_space(admission, of_refused, is_low, self.cx.clock.now());
                if self.cx.outbox.space().is_full() {
                    self.with_snapshots(|snapshots| snapshots.compact_again());
                }
            }
            ReplicaEvent::LogLimit { bytes } => self.cx.options.log_bytes_max = bytes,
            ReplicaEvent::FreeLog { part } => {
                self.with_snapshots(|snapshots| snapshots.free_log(part))
            }
            ReplicaEvent::Archived { index } => {
                self.snapshots.on_archived(index);
                self.with_snapshots(|snapshots| snapshots.compact_again());
            }
            ReplicaEvent::Shortage { is_short } => self.health.on_shortage(is_short, self.cx.now()),
            ReplicaEvent::ReadHangs { does_hang } => self.health.on_read_hangs(does_hang),
            ReplicaEvent::AuditFails { does_fail } => self.health.on_audit_fails(does_fail),
            ReplicaEvent::StorageFailed { error } => return Err(error),

            // The state machine.
            ReplicaEvent::MachineOpened { applied_index, keys } => {
                self.on_machine_opened(applied_index, keys)?;
                self.health_handler().tick_early_campaign();
            }
            ReplicaEvent::Applied { results } => self.on_applied(results)?,
            ReplicaEvent::Evaluated { result } => self.with_calls(|it| it.on_evaluated(result)),
            ReplicaEvent::EvaluationObserved => self.with_calls(|it| it.on_evaluation_observed()),
            ReplicaEvent::MachineSynced { index } => {
                self.machine.on_synced(index);
                self.with_snapshots(|snapshots| snapshots.compact());
            }
            ReplicaEvent::MachineFailed { error } => self.on_machine_failed(error)?,
            ReplicaEvent::Restored { snapshot, keys } => self.on_restored(snapshot, keys)?,
            ReplicaEvent::RestoreDelayed { error } => self.machine.on_restore_delayed(&error),
            ReplicaEvent::StateLost { error, is_begun } => self.on_state_lost(error, is_begun)?,
            ReplicaEvent::StateHashed { result } => {
                self.machine.comparisons_mut().on_hashed(&mut self.cx, &self.members, result);
            }

            // Snapshots.
            ReplicaEvent::SnapshotPauseEnded => self.snapshots.on_pause_ended(&self.cx),
            ReplicaEvent::SnapshotTaken { result } => {
                if let Some(taken) = self.snapshots.on_taken(&mut self.cx, result) {
                    self.with_snapshots(|snapshots| snapshots.on_taken(taken));
                }
            }
            ReplicaEvent::SnapshotReceived { from, peer, term, snapshot } => {
                self.on_snapshot_received(peer, from, term, snapshot)?;
            }
            ReplicaEvent::SnapshotSent { to, succeeded } => {
                self.with_snapshots(|snapshots| snapshots.on_sent(to, succeeded));
            }
            ReplicaEvent::SnapshotUnsendable { snapshot } => {
                self.with_snapshots(|snapshots| snapshots.on_unsendable(snapshot));
            }
            ReplicaEvent::SnapshotDamaged { snapshot } => {
                self.with_snapshots(|snapshots| snapshots.on_damaged(snapshot));
            }
            ReplicaEvent::SnapshotNotStored { index, error } => {
                self.snapshots.on_not_stored(index, &error)
            }
            ReplicaEvent::SaveObserved { idle_ms } => {
                self.snapshots.on_save_observed(&self.cx, idle_ms)
            }
            ReplicaEvent::StreamPreparing => self.snapshots.preparation_mut().begin(self.cx.now()),
            ReplicaEvent::StreamPrepared => self.snapshots.preparation_mut().end(&self.cx.clock),
            ReplicaEvent::StreamFailed { error } => {
                self.snapshots.on_stream_failed(&self.cx, &error)
            }
            ReplicaEvent::SnapshotRefused { to, error } => {
                self.snapshots.on_refused(&self.cx, to, error)
            }
            ReplicaEvent::Fetched { result } => self.on_fetched(result)?,

            // Connections.
            ReplicaEvent::Connected { peer } => {
                if succession::on_connected(&mut self.cx, &self.members, peer) {
                    self.campaign();
                }
            }
            ReplicaEvent::Unreachable { node_id } => self.on_unreachable(node_id),
            ReplicaEvent::ConnectionLost { node_id } => self.on_connection_lost(node_id),
            ReplicaEvent::ConnectionRefused { node_id } => {
                self.health_handler().on_connection_refused(node_id)
            }
            ReplicaEvent::DialFailures { failures, silent } => {
                self.members.peers_mut().on_dial_failures(failures, silent)
            }
            ReplicaEvent::NotSent { envelope } => self.calls.on_not_sent(self.cx.now(), &envelope),
            ReplicaEvent::NodeReturned { peer, address } => {
                self.with_changes(|changes| changes.on_node_returned(peer, address));
            }
        }
        Ok(())
    }

    fn tick(&mut self, jitter: u64) {
        self.cx.clock.tick(jitter);
        self.expire_calls();
        let removal = self.phase.removal();
        let has_calls = !self.changes.is_empty() || self.health.hands_over_vote;
        if self.diagnosis().roster().is_some_and(|r| removal::is_query_due(&r, removal, has_calls))
        {
            self.with_reports(|cx, _, reports, _| removal::ask_all(cx, reports));
        }
        if self.health.sleep_tracker().must_wake_leader() {
            self.with_reports(|cx, _, reports, _| {
                removal::ask(cx, reports, reports.consensus.leader())
            });
        }
        self.machine.comparisons_mut().ask_for_hashes(&mut self.cx, &self.members);
        // A replica that has just started may have no connections yet.
        if self.diagnosis().roster().is_some_and(|roster| roster.hears_leader()) {
            self.machine.results_mut().tick(&mut self.cx, &self.members);
        }
        self.machine.free_expired_keys();
        self.with_calls(|calls| calls.expire_keys());
        self.with_snapshots(|snapshots| snapshots.tick());
        if self.cx.is_witness() {
            let released_index = self.diagnosis().released_index();
            self.with_snapshots(|snapshots| snapshots.compact_witness(released_index));
        }
        self.health_handler().check();
        self.health_handler().tick_failover();
        self.health_handler().tick_early_campaign();
        self.members.peers_mut().note_leadership(self.cx.now(), self.phase.leads());
        if self.cx.now() % self.cx.clock.heartbeat_ticks() == 0 {
            self.with_calls(|calls| calls.probe_leader());
        }
        if self.cx.clock.is_election_tick() {
            if !self.phase.is_removed() {
                self.with_changes(|changes| changes.introduce_self());
            }
            self.with_changes(|changes| changes.replace_absent_members());
            self.calls.sample();
        }
        if self.phase.leads() && !self.phase.is_removed() {
            self.with_changes(|changes| changes.serve_witnesses());
            self.with_changes(|changes| changes.serve_joiners());
        }
        let may_campaign = self.diagnosis().may_campaign();
        let is_removed = self.phase.is_removed();
        let Some(consensus) = self.phase.consensus_mut() else { return };
        self.members.peers_mut().sample_commit_index(&self.cx.clock, consensus);
        if !is_removed {
            let roster = Roster::new(&self.cx, consensus, &self.members);
            self.machine.ask_for_state(&mut self.cx, &roster);
        }
        consensus.tick(may_campaign);
    }

    fn expire_calls(&mut self) {
        if self.calls.are_late(self.cx.now()) {
            let delay = match lack_of_level(&self.cx, self.members.membership()) {
                Some(why) => Error::rejected(Code::Timeout, why),
                None => self.diagnosis().delay(Code::Timeout),
            };
            self.calls.expire(&mut self.cx, &delay);
        }
        if self.calls.are_waiters_late(self.cx.now()) {
            let overload =
                if self.phase.leads() { overload(&self.cx, &self.machine) } else { None };
            let waits_for_others =
                self.calls.waits_for_other_groups(&self.cx) && self.diagnosis().can_progress();
            let why = match overload {
                Some(overload) => overload.message,
                None if waits_for_others => OTHER_GROUPS.to_string(),
                None => self.diagnosis().delay(Code::Timeout).message,
            };
            self.calls.expire_waiters(&mut self.cx, &why);
        }
        if self.changes.are_late(self.cx.now()) {
            let why = self.diagnosis().delay(Code::Timeout);
            self.with_reports(|cx, changes, reports, _| changes.expire(cx, reports, &why));
        }
        self.health_handler().expire_transfer();
        for call in self.snapshots.take_expired_calls(&self.cx, self.machine.is_restoring()) {
            let delay = self.diagnosis().delay(Code::Timeout);
            self.cx.outbox.fail(call, delay.prefixed("no snapshot could be started in time"));
        }
    }

    /// Returns the call if it has passed the check, and else fails it.
    pub(super) fn admit(&mut self, call: C, checked: Result<()>) -> Option<C> {
        let Err(error) = checked else { return Some(call) };
        self.cx.outbox.fail(call, error);
        None
    }

    /// Fails unless the replica is a member that takes part in consensus, even if its state machine
    /// has failed.
    fn check_running(&self) -> Result<()> {
        if self.phase.is_running() {
            return Ok(());
        }
        self.diagnosis().check_in_service()?;
        Err(self.diagnosis().delay(Code::Forming))
    }

    fn request_snapshot(&mut self, call: C) {
        let checked = self.diagnosis().check_in_service().and_then(|()| self.check_running());
        if let Some(call) = self.admit(call, checked) {
            self.snapshots.request(call);
        }
    }

    /// This replica may lead, and so propose a skip, although its own state machine has failed.
    fn skip_entry(&mut self, index: Index, call: C) {
        let diagnosis = self.diagnosis();
        if let Some(result) = skipping::answer_repetition(self.members.membership(), index) {
            // A replica that has stopped, or was removed, does not know what the group skips.
            let result = if self.phase.is_running() {
                result
            } else {
                diagnosis.check_in_service().and(result)
            };
            let completion = result.map(|()| Completion { index, ..Completion::default() });
            return self.cx.outbox.complete(call, completion);
        }
        let checked = match diagnosis.reports() {
            Some(reports) if reports.leads() && reports.membership().is_joint() => {
                let message = "a change of the membership is in progress; wait for it to finish";
                Err(Error::rejected(Code::MembershipBusy, message))
            }
            Some(reports) if reports.leads() => {
                skipping::check_skippable(&self.cx.meta, &reports, index)
            }
            reports => {
                let leader = reports.as_ref().and_then(|reports| reports.leader());
                let message = match (&leader, reports) {
                    _ if self.phase.is_removed() => Removal::error(&self.cx).message,
                    (Some(_), _) => "only the leader of the group can do this".to_string(),
                    (None, Some(reports)) => diagnosis.missing_leader(&reports).message,
                    (None, None) => "this node knows of no leader".to_string(),
                };
                Err(Error::rejected(Code::NotLeader, message).with_leader(leader))
            }
        };
        let Some(call) = self.admit(call, checked) else { return };
        self.with_changes(|changes| {
            // A leader without a state machine may be offering its place to another member.
            changes.consensus.abort_transfer();
            let own_index = changes.consensus.last_index() + 1;
            let entry = ConfChange::skip(changes.members.membership(), index, own_index);
            changes.propose_entry(&entry, call);
        });
    }

    fn on_persisted(&mut self, number: u64) {
        self.cx.outbox.on_persisted(number);
        if let ReplicaPhase::Forming(forming) = &mut self.phase {
            forming.on_persisted(&self.cx.outbox);
        }
        self.machine.on_persisted(&mut self.cx.outbox);
        self.release_readies();
    }

    fn on_entries_read(&mut self, low: Index, entries: Result<Vec<Entry>>) -> Result<()> {
        let compacted = self.phase.consensus().map_or(0, |raft| raft.log().compacted_index());
        if let Some(failures) = self.phase.consensus_mut().map(Consensus::read_failures_mut) {
            match &entries {
                Err(error) if error.is_temporary() => {
                    tracing::warn!(group = self.cx.group_id(), %error, "a read of the log failed");
                    failures.on_failed(&self.cx.clock, low, error.clone());
                    return Ok(());
                }
                _ => failures.on_succeeded(low),
            }
        }
        let (entries, count) =
            self.machine.on_entries_read(&self.cx.outbox, compacted, low, entries)?;
        self.submit(&entries[..count]);
        if let Some(consensus) = self.phase.consensus_mut() {
            consensus.on_entries_read(low, entries);
        }
        Ok(())
    }

    /// Ends failed reads without entries. Whatever still needs them asks again.
    fn repeat_failed_reads(&mut self) {
        let Some(consensus) = self.phase.consensus_mut() else { return };
        for low in consensus.read_failures_mut().due(&self.cx.clock) {
            self.machine.on_read_abandoned(low);
            consensus.on_entries_read(low, Vec::new());
        }
    }

    fn on_machine_opened(&mut self, applied: Index, keys: Option<Box<StoredKeys>>) -> Result<()> {
        let consensus = self.phase.consensus_mut();
        match self.machine.on_opened(&mut self.cx, consensus, &self.members, applied, keys)? {
            OpenedState::Waiting => {}
            OpenedState::Restoring { index } => self.snapshots.on_restoring(index),
            OpenedState::Resumed { snapshot_wanted } => {
                self.with_snapshots(|snapshots| snapshots.compact_again());
                self.on_state_ready(snapshot_wanted);
            }
        }
        Ok(())
    }

    fn on_state_ready(&mut self, snapshot_wanted: Option<Index>) {
        self.snapshots.want(snapshot_wanted);
        // In an idle group, no later entry would complete a waiting read.
        self.calls.complete_reads(&mut self.cx, self.machine.applied());
    }

    fn on_applied(&mut self, results: Vec<EntryResult>) -> Result<()> {
        if let Some(batch) = self.machine.on_applied(&results)? {
            self.machine.results_mut().add(&self.cx, &batch.entries, &results);
            self.snapshots.on_applied(&self.cx);
            let state = (&self.machine, self.members.membership());
            self.calls.on_applied(&mut self.cx, batch, results, state);
            self.finish_internal_batches();
        }
        Ok(())
    }

    fn on_restored(&mut self, snapshot: Uuid, keys: Option<Box<StoredKeys>>) -> Result<()> {
        match self.machine.on_restored(&mut self.cx, snapshot, keys) {
            Ok(None) => {}
            Ok(Some((meta, snapshot_wanted))) => {
                self.with_snapshots(|snapshots| snapshots.on_restored(&meta));
                self.on_state_ready(snapshot_wanted);
            }
            Err(error) => self.lose_state(error)?,
        }
        Ok(())
    }

    fn on_state_lost(&mut self, error: Error, is_begun: bool) -> Result<()> {
        let is_untouched = !self.machine.is_open() && !is_begun;
        self.on_machine_opened(0, None)?;
        if !is_untouched || self.machine.loss().is_some() {
            return self.lose_state(error);
        }
        let what = "the state is rebuilt from the log, since its snapshot is lost";
        tracing::warn!(group = self.cx.group_id(), "{what}: {error}");
        Ok(())
    }

    pub(super) fn lose_state(&mut self, error: Error) -> Result<()> {
        let consensus = self.phase.consensus_mut();
        let membership = self.members.membership();
        self.machine.lose_state(&self.cx, consensus, membership, error)
    }

    fn on_unreachable(&mut self, node_id: NodeId) {
        let Some(consensus) = self.phase.consensus_mut() else { return };
        for member in self.members.membership().of_node(node_id) {
            consensus.report_unreachable(member.raft_id());
        }
    }

    fn on_connection_lost(&mut self, node_id: NodeId) {
        self.members.on_disconnected(&self.cx, node_id);
        self.on_unreachable(node_id);
        self.health_handler().transfer_if_needed();
    }
}

/// Messages from peers. A message is accepted only if its formation, both raft ids and both
/// incarnations match: see "Identity" in `docs/internals/protocol.md`.
impl<C> Replica<C> {
    fn on_message(&mut self, peer: PeerIdentity, envelope: Envelope) -> Result<()> {
        let Envelope { group_id, formation, from, to, to_incarnation, ref body } = envelope;
        let has_started = self.phase.consensus().is_some();
        let is_other_formation = has_started && formation != self.cx.meta.formation;
        let is_stale = to_incarnation != self.cx.options.incarnation;
        match body {
            _ if self.phase.is_stopped() => {}
            _ if group_id != self.cx.group_id() || peer.node_id == self.cx.node_id() => {
                self.cx.drop_message("it belongs to another group, or comes from this node itself");
            }
            _ if from.raw() >= NUMBER_LIMIT || to.raw() >= NUMBER_LIMIT => {
                self.cx.drop_message("its raft ids are out of range");
            }
            PeerMessage::Formation { .. } => self.on_formation(peer, &envelope),
            _ if founding::is_foreign(&self.cx, formation) => {
                self.cx.drop_message("it is of another generation of the group");
            }
            PeerMessage::LogStart { .. } if !self.cx.is_witness() => {
                self.cx.drop_message("it is for a witness");
            }
            &PeerMessage::LogStart { term, index, log_term, ref membership }
                if self.awaits_successor() && formation == self.cx.meta.successor && !is_stale =>
            {
                self.join_successor((peer, from), term, log_start(index, log_term, membership))?;
            }
            _ if self.cx.meta.is_fenced() && !is_stale => {
                let report = self.diagnosis().own_report();
                let can_restore = self.machine.is_open();
                succession::on_message(&mut self.cx, peer, &envelope, can_restore, report);
            }
            _ if is_other_formation && !matches!(body, PeerMessage::Refused { .. }) => {
                self.health_handler().on_other_formation(peer, &envelope)?;
            }
            _ if is_stale && !is_on(Bug::IgnoreTheIncarnation) => self.cx.drop_stale_message(),
            PeerMessage::Refused { refusal, message } => {
                self.on_refused(peer, &envelope, *refusal, message)?
            }
            _ if has_started || self.start_for(peer, &envelope)? => {
                self.on_member_message(peer, envelope)?
            }
            _ => {}
        }
        Ok(())
    }

    fn on_formation(&mut self, peer: PeerIdentity, envelope: &Envelope) {
        let PeerMessage::Formation { incarnation, answer_wanted, .. } = envelope.body else {
            return;
        };
        let cx = &mut self.cx;
        let from = envelope.from;
        if incarnation != peer.incarnation || from == RaftId::NONE || from == cx.raft_id() {
            return cx.drop_message("a formation message contradicts its connection");
        }
        match &mut self.phase {
            ReplicaPhase::Waiting => formation::answer_while_waiting(cx, peer, from),
            ReplicaPhase::Forming(forming) => forming.on_message(cx, peer, envelope),
            ReplicaPhase::Running(consensus) => {
                let roster = Roster::new(cx, consensus, &self.members);
                formation::answer_when_formed(cx, &roster, peer, from, answer_wanted);
            }
            ReplicaPhase::Fetching(_) | ReplicaPhase::Removed(..) | ReplicaPhase::Stopped(_) => {}
        }
    }

    fn on_refused(
        &mut self,
        peer: PeerIdentity,
        envelope: &Envelope,
        refusal: PeerRefusal,
        reason: &str,
    ) -> Result<()> {
        if !self.members.trusts_refusal(&self.cx, self.phase.consensus(), peer, envelope) {
            self.cx.drop_message("a refusal from a node that is not a member");
            return Ok(());
        }
        let from = envelope.from;
        let reason = reason.chars().take(REFUSAL_CHARS_MAX).collect::<String>();
        match (&mut self.phase, refusal) {
            (
                ReplicaPhase::Forming(forming),
                PeerRefusal::InitialMembersConflict | PeerRefusal::FormedWithout,
            ) => forming.on_refused(&mut self.cx, peer, refusal, &reason),
            (ReplicaPhase::Running(_), PeerRefusal::Divergence) => {
                self.health_handler().warn_of_other_formation(&reason, Some(from))
            }
            (ReplicaPhase::Running(_), PeerRefusal::Forgotten) => {
                self.with_changes(|changes| changes.on_member_forgotten(from))
            }
            (ReplicaPhase::Removed(_, Removal::Confirmed), PeerRefusal::Removed) => {}
            (ReplicaPhase::Running(_) | ReplicaPhase::Removed(..), PeerRefusal::Removed) => {
                let removal = self.phase.removal().cloned().unwrap_or_default();
                self.on_removed(removal.confirmed_by(
                    self.members.membership(),
                    self.cx.raft_id(),
                    from,
                ));
            }
            (ReplicaPhase::Removed(..), PeerRefusal::NoLongerNeeded) => {
                self.on_removed(Removal::Confirmed)
            }
            _ => self.cx.drop_message("an invalid refusal"),
        }
        Ok(())
    }

    /// Starts consensus if a message shows that the group has formed, or has added this node.
    /// Returns whether it does.
    fn start_for(&mut self, peer: PeerIdentity, envelope: &Envelope) -> Result<bool> {
        if let ReplicaPhase::Forming(forming) = &mut self.phase
            && forming.on_formed_peer(&self.cx, envelope.formation)
        {
            return self.finish_forming().map(|()| true);
        }
        // Only a leader shows that a majority has the backup. A candidate may be the only one.
        if matches!(self.phase, ReplicaPhase::Fetching(_)) && !formation::is_from_leader(envelope) {
            return Ok(false);
        }
        let is_added = formation::join(&mut self.cx, peer, envelope)?;
        if is_added {
            self.start(|starter| starter.join())?;
        }
        Ok(is_added)
    }

    fn on_member_message(&mut self, peer: PeerIdentity, envelope: Envelope) -> Result<()> {
        let Envelope { from, to, .. } = envelope;
        if to > self.cx.raft_id() && formation::names_a_member(&envelope) {
            self.on_message_for_newer_member(peer, from, to)?;
        }
        if to != self.cx.raft_id() {
            self.cx.drop_message("it is addressed to another member of the group");
        } else if self.knows_sender(peer, from) {
            self.on_body(from, envelope.body);
        }
        Ok(())
    }

    /// A leader or a candidate addresses this node under a newer raft id, so it was removed and
    /// added again. The message alone is no proof of the removal: a running replica asks first.
    fn on_message_for_newer_member(
        &mut self,
        peer: PeerIdentity,
        from: RaftId,
        to: RaftId,
    ) -> Result<()> {
        if self.phase.is_running() && self.knows_sender(peer, from) {
            self.with_reports(|cx, _, reports, _| removal::ask(cx, reports, from));
        } else if self.phase.is_removed() && self.can_restart() && self.knows_sender(peer, from) {
            self.machine.on_rejoined();
            let applied = self.machine.applying();
            removal::rejoin(&mut self.cx, &mut self.phase, &self.members, to, applied)?;
            self.campaign_if_alone();
        }
        Ok(())
    }

    fn knows_sender(&mut self, peer: PeerIdentity, from: RaftId) -> bool {
        let Some(consensus) = self.phase.consensus() else { return false };
        let sender = self.members.identify(&mut self.cx, consensus, peer, from);
        if sender == SenderKind::Removed {
            self.with_reports(|cx, _, reports, own| removal::confirm(cx, reports, own, peer, from));
        }
        sender == SenderKind::Known
    }

    fn on_body(&mut self, from: RaftId, body: PeerMessage) {
        use PeerMessage::*;
        // These messages change or reveal the state. Their sender retries or asks another member,
        // so a lagging replica need not accept them from an unknown sender.
        let is_for_members = matches!(
            body,
            Propose { .. }
                | Read { .. }
                | StateWanted { .. }
                | StateHash { .. }
                | ResultHashes(_)
                | Introduction { .. }
                | Change(_)
        );
        if is_for_members
            && self.members.membership().get(from).is_none()
            && !is_on(Bug::ServeAnyRaftId)
        {
            return self
                .cx
                .drop_message("its sender is not a member, as far as this replica knows");
        }
        let to = self.cx.raft_id().raw();
        let raft = |msg_type, term, context| Message {
            msg_type,
            from: from.raw(),
            to,
            term,
            context,
            ..Message::default()
        };
        match body {
            Raft(message) => self.on_raft_message(from, message),
            Heartbeat { term, commit, read_context, report } => {
                let heartbeat = raft(MessageType::MsgHeartbeat, term, read_context);
                self.on_heartbeat(from, Message { commit, ..heartbeat }, *report);
            }
            HeartbeatResponse { term, read_context, report } => {
                let response = raft(MessageType::MsgHeartbeatResponse, term, read_context);
                self.on_report(from, response, *report, true);
            }
            WakeUp { term, report } => {
                let response = raft(MessageType::MsgHeartbeatResponse, term, Bytes::new());
                self.on_report(from, response, *report, false);
            }
            TimeoutNow { term, is_requested } => {
                let offer = raft(MessageType::MsgTimeoutNow, term, Bytes::new());
                if self.receive(from, &offer)
                    && self.health_handler().accept_offer(term, is_requested)
                {
                    self.step_consensus(offer);
                }
            }
            Propose { term, boot, previous, proposals } => {
                let previous = ProposalId { raft_id: from, boot, sequence: previous };
                self.with_calls(|calls| calls.on_forwarded(term, previous, proposals))
            }
            ProposeRefused { boot, sequences, code } => {
                self.with_calls(|calls| calls.on_refused(from, boot, &sequences, code));
            }
            Read { boot, sequence } => {
                self.health_handler().restart_quiet_period();
                self.with_calls(|calls| calls.on_read(from, boot, sequence));
            }
            ReadIndex { boot, sequence, index } => {
                self.with_calls(|calls| calls.on_read_index(boot, sequence, index));
            }
            ReadRefused { boot, sequence, .. } => {
                self.with_calls(|calls| calls.on_read_refused(boot, sequence))
            }
            StateWanted { index: succession::WITHOUT_LOG } => {
                self.with_snapshots(|snapshots| snapshots.on_first_state_wanted(from));
            }
            StateWanted { index } => {
                let lacks_state =
                    self.diagnosis().impairment().is_some_and(Impairment::lacks_state);
                let has_state = !lacks_state && !self.machine.is_absent();
                let is_stuck = self.diagnosis().machine_stuck_since().is_some();
                self.with_snapshots(|it| it.on_state_wanted(from, index, has_state, is_stuck));
            }
            LogStart { term, index, log_term, membership } => {
                self.take_snapshot(from, term, log_start(index, log_term, &membership))
                    .unwrap_or_else(|why| self.cx.drop_message(why));
            }
            NoState => self.machine.on_no_state(&self.cx, from),
            Introduction { text, machine_version } => {
                self.with_changes(|changes| changes.on_introduction(from, &text, machine_version));
            }
            Change(message) => self.with_changes(|changes| changes.on_message(from, *message)),
            StateHash { index, hash, answer_wanted } => {
                let comparisons = self.machine.comparisons_mut();
                comparisons.on_hash(&mut self.cx, &self.members, from, index, hash);
                if answer_wanted {
                    comparisons.send_hash(&mut self.cx, &self.members, from, index, false);
                }
            }
            ResultHashes(hashes) => {
                self.machine.results_mut().on_hashes(&self.cx, &self.members, from, &hashes);
            }
            Formation { .. } | Refused { .. } | NodeHeartbeat(_) => {}
        }
    }

    /// Validates a message for raft-rs, and notes that its sender was heard. Returns whether it is
    /// valid.
    fn receive(&mut self, from: RaftId, message: &Message) -> bool {
        let Some(consensus) = self.phase.consensus() else { return false };
        if let Err(reason) = consensus.validate(from, message) {
            self.cx.drop_message(reason);
            return false;
        }
        if let Some(index) = consensus.conflict_with_committed(message) {
            self.health_handler().on_conflict(from, index);
            self.cx.drop_message("it conflicts with a committed entry");
            return false;
        }
        self.members.peers_mut().on_message(&self.cx.clock, consensus.term(), message);
        true
    }

    fn step_consensus(&mut self, message: Message) {
        if let Some(consensus) = self.phase.consensus_mut() {
            consensus.step(message);
        }
    }

    fn on_raft_message(&mut self, from: RaftId, message: Message) {
        use MessageType::{MsgHeartbeat, MsgHeartbeatResponse, MsgTimeoutNow};
        if matches!(message.msg_type, MsgHeartbeat | MsgHeartbeatResponse | MsgTimeoutNow) {
            return self.cx.drop_message("its type has a message of its own");
        }
        // raft-rs cannot undo an append. The leader resends it until the log has room.
        let has_room = message.entries.is_empty()
            || self.cx.outbox.space().admission == LogAdmission::Admitted;
        // The leader would take the rejection for a request for its state, if it came before the
        // first report of this witness.
        let awaits_start = self.cx.is_witness()
            && message.msg_type == MessageType::MsgAppend
            && self.phase.consensus().is_some_and(|raft| raft.last_index() == 0);
        if self.receive(from, &message)
            && has_room
            && !awaits_start
            && self.health_handler().admit_pre_vote(&message)
        {
            // A member that refuses entries would drop its backlog, and be probed again at once.
            let report = self.diagnosis().roster().and_then(|roster| roster.report_of_peer(from));
            if !report.is_some_and(|report| report.refuses_entries)
                && let Some(consensus) = self.phase.consensus_mut()
            {
                consensus.end_empty_probe(&message);
            }
            self.step_consensus(message);
        }
    }

    fn on_heartbeat(&mut self, from: RaftId, heartbeat: Message, report: LeaderReport) {
        if !self.receive(from, &heartbeat) {
            return;
        }
        if self.phase.consensus().is_some_and(|raft| heartbeat.term >= raft.term()) {
            let is_asleep = report.is_asleep;
            let released_index = report.released_index;
            self.members.peers_mut().on_heartbeat(&self.cx.clock, heartbeat.term, report);
            self.health.sleep_tracker_mut().on_heartbeat(is_asleep);
            self.with_snapshots(|snapshots| snapshots.drop_released_log(released_index));
        }
        self.step_consensus(heartbeat);
    }

    /// `is_answer` is false for a `WakeUp`, which does not show that its sender hears this replica.
    fn on_report(
        &mut self,
        from: RaftId,
        response: Message,
        report: MemberReport,
        is_answer: bool,
    ) {
        if !self.receive(from, &response) {
            return;
        }
        let Some(consensus) = self.phase.consensus_mut() else { return };
        let peers = self.members.peers_mut();
        let clock = &self.cx.clock;
        let is_redundant = peers.is_redundant(clock, consensus, &response);
        peers.on_report(from, response.term, report);
        if is_answer {
            peers.on_answer(clock, from);
        }
        if !is_redundant || is_on(Bug::HeedEveryAnswer) {
            consensus.step(response);
        }
    }

    /// A snapshot is complete in the store. A removed replica takes it too: a leader that is still
    /// in the joint configuration may need its acknowledgements.
    fn on_snapshot_received(
        &mut self,
        peer: PeerIdentity,
        from: RaftId,
        term: Term,
        snapshot: SnapshotMeta,
    ) -> Result<()> {
        if self.machine.is_absent() {
            return Ok(());
        }
        if self.awaits_successor() {
            return self.join_successor((peer, from), term, snapshot);
        }
        if self.machine.is_restoring() {
            // If the earlier snapshot cannot be restored until the next start, the leader would
            // resend this one forever.
            return match self.diagnosis().failure() {
                Some(failure) if self.machine.has_failed() => Err(failure),
                _ => Ok(()),
            };
        }
        if self.knows_sender(peer, from) {
            self.take_snapshot(from, term, snapshot)
                .unwrap_or_else(|why| self.cx.drop_message(why));
        }
        Ok(())
    }

    /// The driver has checked that the snapshot is of the formation in the status.
    fn join_successor(
        &mut self,
        sender: (PeerIdentity, RaftId),
        term: Term,
        snapshot: SnapshotMeta,
    ) -> Result<()> {
        let is_usable = matches!(self.phase, ReplicaPhase::Waiting)
            && self.machine.is_open()
            && snapshot.is_in_range(term);
        match succession::raft_id_in(&self.cx, &snapshot, sender)? {
            Some(raft_id) if is_usable => {
                self.start(|starter| starter.join_successor(raft_id, term, snapshot))?
            }
            _ => self.cx.drop_message("a snapshot is not one with which this replica can join"),
        }
        Ok(())
    }

    /// The error is the reason why the snapshot is dropped.
    fn take_snapshot(
        &mut self,
        from: RaftId,
        term: Term,
        snapshot: SnapshotMeta,
    ) -> std::result::Result<(), &'static str> {
        let Some(consensus) = self.phase.consensus_mut() else { return Ok(()) };
        consensus.validate_snapshot(term, &snapshot)?;
        let membership = Membership::from_bytes(&snapshot.membership);
        let membership = membership.map_err(|_| "a snapshot's membership is damaged")?;
        let is_named = membership.get(self.cx.raft_id()).is_some();
        // A state for the state machine alone may be from before this replica was added.
        let is_offer = self.machine.can_resume_from(consensus, &snapshot);
        if is_offer && (is_named || !is_on(Bug::RefuseStateFromBeforeItJoined)) {
            self.machine.on_offer(snapshot);
            self.accept_offered_state();
        } else if is_named {
            // A follower may have sent it to replace a lost state. The leader needs the answer, or
            // it would send its own: see "lost its state" in `docs/internals/protocol.md`.
            let is_stored = membership.last_user_index.is_none();
            let leader_has_it = term == consensus.term() && (is_stored || snapshot.term == term);
            let leader = Some(consensus.leader()).filter(|it| leader_has_it && *it != RaftId::NONE);
            consensus.offer_snapshot(leader.unwrap_or(from), term, &snapshot);
        } else if membership.next_raft_id() > self.cx.raft_id() {
            return Err("a snapshot's membership is not this replica's");
        } else if consensus.log().last_log_index() == 0 {
            // It is from before this replica was added. A leader that has missed the end of the
            // transfer sends it again, which is then ignored.
            self.snapshots.set_first(snapshot);
        }
        Ok(())
    }
}

/// The snapshot that a [`PeerMessage::LogStart`] stands for. No store has it.
fn log_start(index: Index, term: Term, membership: &Bytes) -> SnapshotMeta {
    SnapshotMeta { snapshot: Uuid::NIL, index, term, membership: membership.clone() }
}
