//! The replica itself: its state, and how it opens, handles events and stops.

use std::collections::VecDeque;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;

use bytes::Bytes;
use raft::{RawNode, StateRole};

use super::apply::ApplyQueue;
use super::change::{ChangeCall, TransferCall};
use super::comparison::Comparisons;
use super::effect::Effects;
use super::event::{Event, InitialState, SnapshotMeta};
use super::formation::Forming;
use super::handover::Trouble;
use super::health::{PastCommit, PeerHealths};
use super::logging::ReportedLeadership;
use super::membership::Membership;
use super::meta::Meta;
use super::observe::Observed;
use super::pending::Proposals;
use super::propose::{Forwarded, Received, RoomWaiters};
use super::reads::Reads;
use super::ready::PersistQueue;
use super::removal::Removal;
use super::snapshots::Snapshots;
use super::start;
use super::storage::ReplicaStorage;
use crate::deliberate::{is_on, Bug};
use crate::log::{Admission, EntryReader, RecoveredGroup};
use crate::machine::MachineKind;
use crate::options::{GroupOptions, NodeOptions};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, NodeId, RaftId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::GroupStatus;

/// The status of a replica.
pub type ReplicaStatus = GroupStatus;

/// The options of a replica.
#[derive(Clone, Debug)]
pub struct ReplicaOptions {
    pub group: GroupOptions,
    /// `advertised_address` is the one that other nodes connect to, even if the program left it empty.
    pub node: NodeOptions,
    /// Identifies the data directory. A directory that was emptied gets a new incarnation.
    pub incarnation: Uuid,
    /// How often the data directory was opened.
    pub boot_counter: u64,
    /// The feature level of this version: see [`crate::types::ids::FEATURE_LEVEL`].
    pub feature_level: u32,
    pub machine_kind: MachineKind,
    /// The newest snapshot of the group in this node's store, if it holds a state.
    pub stored_snapshot: Option<SnapshotMeta>,
    /// What a new group begins with, if it restores a backup. The snapshot store has it. See [`Replica::awaits_backup`].
    pub initial_state: Option<InitialState>,
    /// The first sequence number for ids. It must be above every number that this replica used earlier in
    /// this boot (see [`Replica::next_sequence`]); 1 if there was none.
    pub first_sequence: u64,
    /// A random number, from which the first election timeout is drawn.
    pub jitter: u64,
}

/// The stages in the life of a replica.
pub(super) enum Phase {
    /// Has no data and forms no group: it waits to be added.
    Waiting,
    /// An initial member that waits for the backup with which the group is to begin. Has the error if that could not be fetched.
    Fetching(Option<Error>),
    /// An initial member of a group that is still forming.
    Forming(Forming),
    Active,
    /// Was removed from the group. See [`super::removal`].
    Removed(Removal),
    Stopped,
}

/// One member of a Raft group, without I/O. The [module](super) says what its driver must do.
///
/// **Threads**: none of its own. The owner calls [`step`](Replica::step) for everything that happens, and
/// then [`drain`](Replica::drain) for everything that follows.
pub struct Replica<C> {
    pub(super) options: ReplicaOptions,
    pub(super) phase: Phase,
    pub(super) meta: Meta,
    pub(super) membership: Membership,
    /// Each membership since the last entry that was handed to the machine, with the index from which it
    /// holds. A snapshot must contain the membership at its own index.
    pub(super) history: VecDeque<(Index, Bytes)>,
    /// Members that are newer than this replica's membership, known from their messages only.
    pub(super) contacts: Vec<(RaftId, PeerIdentity)>,
    /// `None` while the group forms, and after a failure.
    pub(super) raft: Option<RawNode<ReplicaStorage>>,
    /// Reads entries that are no longer in memory.
    pub(super) reader: Arc<dyn EntryReader>,
    pub(super) persist: PersistQueue,
    pub(super) proposals: Proposals<C>,
    pub(super) forwarded: VecDeque<Forwarded>,
    pub(super) forwarded_bytes: u64,
    /// The last proposals that followers have sent to this leader.
    pub(super) received: Received,
    /// Some proposals could not be sent to the leader, and must go back into the queue.
    pub(super) has_unsent: bool,
    /// The connection to the leader was lost, perhaps with proposals: send it those again that it may not have.
    pub(super) must_send_again: bool,
    /// No proposals are sent to the leader before this tick.
    pub(super) forward_at: u64,
    pub(super) reads: Reads<C>,
    pub(super) room: RoomWaiters<C>,
    pub(super) apply: ApplyQueue,
    /// Where the log ended when the replica was opened. An on-disk state machine cannot have applied more.
    pub(super) last_index_at_start: Index,
    pub(super) snapshots: Snapshots<C>,
    pub(super) comparisons: Comparisons,
    pub(super) changes: Vec<ChangeCall<C>>,
    pub(super) transfer: Option<TransferCall<C>>,
    /// Since which tick this replica leads without a break.
    pub(super) leads_since: Option<u64>,
    /// The last tick at which this replica led, or had recently heard from its leader.
    pub(super) leader_seen_at: Option<u64>,
    pub(super) out: Effects<C>,
    /// Ticks since the start.
    pub(super) now: u64,
    /// Whether the log admits entries.
    pub(super) admission: Admission,
    /// How many messages raft-rs may currently have in flight to one peer.
    pub(super) inflight_messages_max: usize,
    /// The number of the effects that contain the record of the newest configuration.
    pub(super) configuration_number: u64,
    pub(super) refused_messages: u64,
    /// How often a peer was told that the group does not accept it.
    pub(super) refusals_sent: u64,
    pub(super) jitter: u64,
    pub(super) election_timeout: usize,
    pub(super) observed: Observed,
    /// The same as raft-rs says it, also if this replica serves nobody.
    pub(super) in_raft: Observed,
    pub(super) peer_health: PeerHealths,
    pub(super) past_commit: PastCommit,
    pub(super) trouble: Trouble,
    pub(super) reported_leadership: ReportedLeadership,
    pub(super) failure: Option<Error>,
    /// The number of the effects that must be durable before the state machine gets more entries.
    pub(super) meta_recorded_with: u64,
    /// The state machine has failed, and gets nothing more. The replica only votes and acknowledges.
    pub(super) only_votes: bool,
}

impl<C> Replica<C> {
    /// Opens a replica. `recovered` is what the log has of the group, or `None` if the group is new on this
    /// node. `reader` reads entries that are no longer in memory. The state machine may still be opening:
    /// report it later with [`Event::MachineOpened`].
    ///
    /// **Errors**: `InitialMembersConflict` if the group cannot form with the list of initial members;
    /// `WrongIdentity` if the log belongs to another incarnation of the data directory; `Corrupted`.
    pub fn open(
        options: ReplicaOptions,
        recovered: Option<&RecoveredGroup>,
        reader: Arc<dyn EntryReader>,
    ) -> Result<Replica<C>> {
        let mut replica = Replica::empty(options, reader);
        start::recover(&mut replica, recovered)?;
        replica.settle();
        Ok(replica)
    }

    fn empty(options: ReplicaOptions, reader: Arc<dyn EntryReader>) -> Replica<C> {
        Replica {
            phase: Phase::Waiting,
            meta: Meta::new(options.incarnation),
            membership: Membership::default(),
            history: VecDeque::new(),
            contacts: Vec::new(),
            raft: None,
            reader,
            persist: PersistQueue::default(),
            proposals: Proposals::new(options.first_sequence),
            forwarded: VecDeque::new(),
            forwarded_bytes: 0,
            received: Received::default(),
            must_send_again: false,
            has_unsent: false,
            forward_at: 0,
            reads: Reads::new(options.first_sequence),
            room: RoomWaiters::new(),
            apply: ApplyQueue::new(0, 0),
            last_index_at_start: 0,
            snapshots: Snapshots::new(options.first_sequence),
            comparisons: Comparisons::default(),
            changes: Vec::new(),
            transfer: None,
            leads_since: None,
            leader_seen_at: None,
            out: Effects::new(),
            now: 0,
            admission: Admission::Admitted,
            inflight_messages_max: 0,
            configuration_number: 0,
            refused_messages: 0,
            refusals_sent: 0,
            jitter: options.jitter,
            election_timeout: 0,
            observed: Observed::default(),
            in_raft: Observed::default(),
            peer_health: PeerHealths::default(),
            past_commit: PastCommit::default(),
            trouble: Trouble::default(),
            reported_leadership: ReportedLeadership::default(),
            failure: None,
            meta_recorded_with: 0,
            only_votes: false,
            options,
        }
    }

    /// Handles an event. Its effects come out of the next [`drain`](Replica::drain).
    ///
    /// Never panics. If raft-rs or the replica itself panics, the replica is out of service from then on.
    pub fn step(&mut self, event: Event<C>) {
        self.guarded(|replica| {
            replica.take_in(event);
            replica.settle();
        });
    }

    /// Moves the effects of all events since the last call into `effects`.
    pub fn drain(&mut self, effects: &mut Effects<C>) {
        self.guarded(|replica| {
            replica.work();
            replica.settle();
            let has_records = !replica.out.records.is_empty();
            debug_assert!(
                has_records || !replica.out.must_sync,
                "the sync would never be reported"
            );
        });
        if !self.out.records.is_empty() {
            self.out.number = self.persist.issue();
        }
        effects.take_from(&mut self.out);
    }

    /// Whether the next [`drain`](Replica::drain) has a message to send, such as a follower's acknowledgement
    /// of entries that have just become durable.
    pub(crate) fn has_messages(&self) -> bool {
        !self.out.messages.is_empty()
    }

    fn guarded(&mut self, work: impl FnOnce(&mut Replica<C>)) {
        // After a panic, `fail` drops the raft-rs node, so nothing can use its half-changed state.
        if catch_unwind(AssertUnwindSafe(|| work(self))).is_ok() {
            return;
        }
        // Drop the effects of the interrupted step, which nobody has seen yet. Completions stay:
        // every call must complete once.
        self.out.records.clear();
        self.out.must_sync = false;
        self.out.messages.clear();
        self.out.work.clear();
        self.out.reads.clear();
        self.out.send_snapshots.clear();
        let cause = self.raft.as_mut().and_then(|raft| raft.mut_store().take_read_error());
        let error = match cause {
            Some(error) => Error::unknown(
                error.code,
                format!("the group is out of service on this node: {}", error.message),
            ),
            None => Error::unknown(
                Code::Panicked,
                "the replica is out of service after a panic; close the group and report this",
            ),
        };
        self.fail(error);
    }

    fn take_in(&mut self, event: Event<C>) {
        match event {
            Event::Tick { jitter } => self.tick(jitter),
            Event::Message { peer, envelope } => self.on_message(peer, envelope),
            Event::Propose { proposals, timeout_ticks } => self.propose(proposals, timeout_ticks),
            Event::ReadIndex { completion, timeout_ticks } => self.read(completion, timeout_ticks),
            Event::WaitForRoom { completion, timeout_ticks, wanted } => {
                self.wait_for_room(completion, timeout_ticks, wanted);
            }
            Event::ChangeMembership { change, completion, timeout_ticks } => {
                self.change_membership(change, completion, timeout_ticks);
            }
            Event::BackupFetched { result } => self.backup_fetched(result),
            Event::CancelChanges { is_cancelled } => self.cancel_changes(is_cancelled),
            Event::SkipEntry { index, completion } => self.skip_entry(index, completion),
            Event::NodeReturned { peer, address } => self.node_returned(peer, address),
            Event::TransferLeadership { to, completion, timeout_ticks } => {
                self.transfer_leadership(to, completion, timeout_ticks);
            }
            Event::Persisted { number } => self.persisted(number),
            Event::EntriesRead { low, entries } => self.entries_read(low, entries),
            Event::MachineOpened { applied_index } => {
                if let Err(error) = start::machine_opened(self, applied_index) {
                    self.fail(error);
                }
            }
            Event::StateLost { error, is_begun } => self.state_lost(error, is_begun),
            Event::SnapshotDoesNotFit { index, error } => {
                self.trouble.snapshot_does_not_fit(index, &error)
            }
            Event::RestoreDelayed { error } => self.restore_delayed(&error),
            Event::Applied { results } => self.applied(results),
            Event::MachineFailed { error } => self.machine_failed(error),
            Event::StorageFailed { error } => self.fail(error),
            Event::SnapshotTaken { result } => self.snapshot_taken(result),
            Event::TakeSnapshot { completion } => self.take_snapshot(completion),
            Event::StateHashed { result } => self.state_hashed(result),
            Event::Restored { snapshot } => self.restored(snapshot),
            Event::MachineSynced { index } => self.machine_synced(index),
            Event::SnapshotReceived { from, peer, term, snapshot } => {
                self.snapshot_received(from, peer, term, snapshot);
            }
            Event::SnapshotDamaged { snapshot } => self.snapshot_damaged(snapshot),
            Event::StreamFailed { error } => self.stream_failed(&error),
            Event::SnapshotSent { to, succeeded } => self.snapshot_sent(to, succeeded),
            Event::Unreachable { node_id } => self.unreachable(node_id),
            Event::ConnectionLost { node_id } => {
                for member in self.membership.of_node(node_id) {
                    self.peer_health.disconnected(member.raft_id, self.now);
                }
                self.unreachable(node_id);
                self.proposals_may_be_lost(node_id);
                self.hand_over_if_needed();
            }
            Event::DialFailures { failures } => self.peer_health.set_dial_failures(failures),
            Event::NotSent { envelope } => self.not_sent(envelope),
            Event::HandOver => self.hand_over(),
            Event::Space { admission, of_refused, is_scarce } => {
                self.snapshots.space_is_scarce = is_scarce;
                self.admission = admission;
                self.trouble.space(of_refused, self.now);
            }
            Event::Stop { error } => self.stop(error),
        }
    }

    fn tick(&mut self, jitter: u64) {
        self.now += 1;
        self.jitter = self.jitter.rotate_left(17) ^ jitter;
        if self.proposals.is_late(self.now) || self.reads.is_late(self.now) {
            let why = self.what_is_missing();
            self.proposals.expire(self.now, &why, &mut self.out.completions);
            self.reads.expire(self.now, &why, &mut self.out.completions);
        }
        self.expire_room_waiters();
        self.expire_calls();
        self.expire_snapshot_calls();
        self.note_leader();
        self.ask_whether_removed();
        self.ask_for_hashes();
        self.look_at_trouble();
        self.look_at_members();
        self.sample_commit_index();
        let may_campaign = self.may_campaign();
        self.ask_for_state();
        if let Some(raft) = self.raft.as_mut() {
            if raft.raft.state == StateRole::Leader || may_campaign {
                raft.tick();
            } else {
                // Count the tick all the same. raft-rs gives no vote to others until an election timeout has
                // passed since it last heard from its leader, and that leader may be gone.
                raft.raft.election_elapsed += 1;
            }
            // raft-rs forgets a silent leader only when it campaigns. Any voter that may campaign has done so by now.
            if raft.raft.state == StateRole::Follower
                && raft.raft.election_elapsed >= 2 * raft.raft.election_timeout()
            {
                raft.raft.leader_id = raft::INVALID_ID;
            }
        }
    }

    /// Whether this replica may start an election. It must not once its removal is certain, or while the record of
    /// a snapshot is on its way to the disk. A single voter must also wait until its log is durable. See
    /// also [`super::handover`].
    pub(super) fn may_campaign(&self) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        if self.has_left() {
            return false;
        }
        let alone = raft.raft.prs().is_singleton();
        !self.snapshots.is_installing()
            && (!alone || self.persist.is_empty())
            && self.is_fit_to_campaign()
    }

    fn unreachable(&mut self, node_id: NodeId) {
        let Some(raft) = self.raft.as_mut() else { return };
        for member in self.membership.of_node(node_id) {
            raft.report_unreachable(member.raft_id);
        }
    }

    /// Puts the replica out of service for good.
    pub(super) fn fail(&mut self, error: Error) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        tracing::error!(
            group = self.options.group.group_id,
            "a replica is out of service: {error}"
        );
        self.end(&error);
        self.failure = Some(error);
        self.out.group_events.push(GroupEvent::Failed);
    }

    /// The state machine has failed. Its calls end with the error, but the replica goes on voting and acknowledging entries, which
    /// needs only the log. So the machine of one member costs the group no vote.
    fn machine_failed(&mut self, error: Error) {
        let can_vote =
            matches!(self.phase, Phase::Active | Phase::Removed(_)) && self.raft.is_some();
        if !can_vote || self.snapshots.is_installing() || is_on(Bug::StopVotingWithTheMachine) {
            return self.fail(error);
        }
        if std::mem::replace(&mut self.only_votes, true) {
            return;
        }
        let error = self.name_failed_entries(error);
        let group = self.options.group.group_id;
        tracing::error!(group, "a replica is out of service, and only votes: {error}");
        self.apply.is_open = false;
        if self.is_removed() {
            return;
        }
        self.complete_all(&error);
        self.failure = Some(error);
        self.out.group_events.push(GroupEvent::Failed);
    }

    fn stop(&mut self, error: Error) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        let was_removed = self.is_removed();
        self.end(&error);
        if !was_removed {
            self.failure = Some(error);
        }
    }

    fn end(&mut self, error: &Error) {
        self.phase = Phase::Stopped;
        self.raft = None;
        self.complete_all(error);
        self.tell_changes(Observed::stopped(self));
    }

    /// Completes every call with `error`. Calls that never left are rejected; the outcome
    /// of the others is unknown.
    pub(super) fn complete_all(&mut self, error: &Error) {
        self.forwarded.clear();
        self.forwarded_bytes = 0;
        let rejected = || Error { outcome: Outcome::Rejected, ..error.clone() };
        let unknown = || Error { outcome: Outcome::Unknown, ..error.clone() };
        let done = &mut self.out.completions;
        self.proposals.reject_queued(done, rejected);
        self.proposals.complete_terms(|_| true, done, unknown);
        self.reads.reject_all(done, rejected);
        self.room.reject_all(done, rejected);
        self.end_calls(error);
    }

    /// The error for new calls, if the replica has stopped or was removed.
    pub(super) fn ended(&self) -> Option<Error> {
        if !matches!(self.phase, Phase::Stopped | Phase::Removed(_)) && !self.only_votes {
            return None;
        }
        let error = self.failure.clone();
        let error = error.unwrap_or_else(|| Error::rejected(Code::Stopped, "the group is stopped"));
        Some(Error { outcome: Outcome::Rejected, ..error })
    }
}
