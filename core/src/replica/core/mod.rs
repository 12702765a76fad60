//! [`Replica`], which owns the parts and routes results between them.
//!
//! This file has its public interface and life cycle, `step.rs` its event handling, and `drain.rs`
//! the order in which the parts then run.

mod bootstrap;
mod drain;
mod step;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::calls::{CallHandler, Calls, evaluates};
use super::consensus::{Consensus, ReplicaStorage};
use super::context::Context;
use super::data::applied_log::AppliedLog;
use super::data::clock::mix;
use super::data::committed_log::CommittedLog;
use super::data::effect::Effects;
use super::data::event::ReplicaEvent;
use super::data::held_log::HeldLog;
use super::data::membership::{MemberRecord, Membership};
use super::data::memory::{MemoryShares, MemoryUsage};
use super::data::options::ReplicaOptions;
use super::data::sleep::{Liveness, SleepTerms};
use super::data::snapshot::SnapshotMeta;
use super::data::stored_keys::SnapshotKeys;
use super::health::{
    ConditionKey, Diagnosis, HealthCondition, HealthHandler, HealthTracker, StatusIndexes,
    StatusSummary,
};
use super::machine::MachineTracker;
use super::members::formation::{self, Unformed};
use super::members::removal::{self, Removal};
use super::members::{ChangeHandler, Members, MembershipChanges, ReplicaPhase, Reports, Roster};
use super::snapshots::{SnapshotHandler, Snapshots};
use super::start::{self, LoggedGroup, Starter};
use crate::deliberate::{Bug, is_on};
use crate::log::{EntryReader, RecoveredGroup};
use crate::machine::alarm::NEVER;
use crate::machine::standing::{ClassFit, Standing};
use crate::types::charter::Site;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::{BootstrapChoice, Envelope, PeerIdentity};
use crate::types::problem::ProblemKind;
use crate::types::query::QueryPosition;
use crate::types::status::{self, GroupStatus};

/// One member of a Raft group, without I/O. The [module](super) says what its driver must do.
///
/// **Threads**: none of its own. The owner calls [`step`](Replica::step) for each event, and then
/// [`drain`](Replica::drain) to collect the effects.
pub struct Replica<C> {
    cx: Context<C>,
    /// Reads entries that are no longer in memory.
    reader: Arc<dyn EntryReader>,
    phase: ReplicaPhase,
    members: Members,
    changes: MembershipChanges<C>,
    machine: MachineTracker,
    snapshots: Snapshots<C>,
    calls: Calls<C>,
    health: HealthTracker<C>,
    /// The call of an operator who has chosen how the group begins.
    chosen: Option<(BootstrapChoice, C)>,
}

impl<C> Replica<C> {
    /// Opens a replica. `recovered` is what the log has of the group, or `None` if the group is new
    /// on this node. `reader` reads entries that are no longer in memory. The state machine may
    /// still be opening: report it later with [`ReplicaEvent::MachineOpened`].
    ///
    /// **Errors**: `InitialMembersConflict` if the group cannot form with the list of initial
    /// members; `WrongIdentity` if the log belongs to another data directory; `Corrupted`.
    pub fn open(
        options: ReplicaOptions,
        recovered: Option<&RecoveredGroup>,
        reader: Arc<dyn EntryReader>,
    ) -> Result<Replica<C>> {
        let mut replica = Replica {
            reader,
            phase: ReplicaPhase::Waiting,
            members: Members::default(),
            changes: MembershipChanges::new(mix(options.jitter ^ options.boot_counter)),
            machine: MachineTracker::new(options.group.witness),
            snapshots: Snapshots::new(options.first_sequence),
            calls: Calls::new(&options),
            health: HealthTracker::new(),
            chosen: None,
            cx: Context::new(options),
        };
        match start::examine(&mut replica.cx, recovered)? {
            LoggedGroup::Unformed(unformed) => replica.enter_unformed(unformed)?,
            LoggedGroup::Formed(group) => {
                replica.start(|starter| starter.resume(group))?;
                // It was the leader, or about to be.
                if group.hard_state.vote == replica.cx.raft_id() {
                    replica.health_handler().campaign_early();
                }
            }
        }
        if replica.members.membership().is_dead(replica.cx.raft_id()) {
            replica.on_removed(Removal::default());
        }
        replica.settle();
        Ok(replica)
    }

    /// Handles an event. Its effects come out of the next [`drain`](Replica::drain).
    ///
    /// Never panics. If raft-rs or the replica itself does, the replica goes out of service.
    pub fn step(&mut self, event: ReplicaEvent<C>) {
        self.guarded(|replica| replica.handle(event));
    }

    /// Moves the effects of all events since the last call into `effects`.
    pub fn drain(&mut self, effects: &mut Effects<C>) {
        self.guarded(Replica::advance);
        if self.diagnosis().is_out_of_service() {
            self.machine.stop_feeding();
        }
        // Only now, since a panic discards the events of its step, and these must stay paired.
        self.health_handler().announce_leading_term();
        self.cx.outbox.drain(effects);
    }

    pub fn status(&self) -> GroupStatus {
        self.status_and_key().0
    }

    /// Cheaper than [`Replica::status`] and [`Replica::condition_key`] apart.
    pub(crate) fn status_and_key(&self) -> (GroupStatus, ConditionKey) {
        let key = self.condition_key();
        (self.diagnosis().status(key), key)
    }

    /// See [`StatusSummary`].
    pub(crate) fn status_summary(&self) -> StatusSummary {
        self.diagnosis().status_summary()
    }

    pub(crate) fn indexes(&self) -> StatusIndexes {
        self.diagnosis().indexes()
    }

    pub fn condition(&self) -> HealthCondition {
        self.condition_of(self.condition_key())
    }

    /// Cheaper than [`Replica::condition`], if the current key is known.
    pub(crate) fn condition_of(&self, key: ConditionKey) -> HealthCondition {
        self.diagnosis().condition(key)
    }

    pub fn condition_key(&self) -> ConditionKey {
        self.diagnosis().condition_key()
    }

    pub fn members(&self) -> Vec<status::Member> {
        self.members.membership().to_public()
    }

    /// Fills in each member's progress, and whether its state differs. Only a leader knows the
    /// progress; otherwise those numbers are 0.
    pub fn fill_in_progress(&self, members: &mut [status::Member]) {
        self.diagnosis().fill_in_progress(members);
    }

    /// The raft ids that vote: in the configuration, and in the old half of a joint one.
    pub fn voters(&self) -> [Vec<RaftId>; 2] {
        let mut configuration = self.members.membership().conf_state();
        let halves = [configuration.take_voters(), configuration.take_voters_outgoing()];
        halves.map(|half| half.into_iter().map(RaftId::new).collect())
    }

    /// The members from which this leader has heard nothing for an election timeout.
    pub(crate) fn silent_members(&self) -> impl Iterator<Item = PeerIdentity> + '_ {
        let leading = self.diagnosis().roster().filter(|roster| roster.leads());
        leading.into_iter().flat_map(|roster| {
            let members = roster.membership().members.iter();
            members
                .filter(move |member| !roster.answers(member.raft_id()))
                .map(MemberRecord::identity)
        })
    }

    /// All members, if this replica is in service and hears no leader.
    pub(crate) fn members_without_leader(&self) -> impl Iterator<Item = PeerIdentity> + '_ {
        let roster = if self.phase.is_running() { self.diagnosis().roster() } else { None };
        let leaderless = roster.filter(|roster| !roster.hears_leader());
        leaderless
            .into_iter()
            .flat_map(|it| it.membership().members.iter().map(MemberRecord::identity))
    }

    /// Whether this replica leads a group that lacks a quorum of up-to-date voters, and `member` is
    /// a voter.
    pub(crate) fn is_needed_for_quorum(&self, member: RaftId) -> bool {
        self.diagnosis().roster().filter(|roster| roster.leads()).is_some_and(|roster| {
            let voters = || roster.membership().voters().map(MemberRecord::raft_id);
            let up_to_date = voters().filter(|voter| roster.is_up_to_date(*voter)).count();
            2 * up_to_date <= voters().count() && voters().any(|voter| voter == member)
        })
    }

    /// Whether this raft id has left the group. Its node may have joined again under another.
    pub(crate) fn has_removed(&self, member: RaftId) -> bool {
        self.members.membership().is_dead(member)
    }

    /// What it holds of the node's memory.
    pub(crate) fn memory(&self) -> MemoryUsage {
        let unapplied_bytes = if self.leads() { self.machine.unapplied_bytes() } else { 0 };
        // The batches of a replica that has failed are dropped, and never finish.
        let has_batches = !self.diagnosis().is_out_of_service();
        MemoryUsage {
            cache_bytes: self.phase.consensus().map_or(0, |raft| raft.log().cached_bytes()),
            pending_bytes: self.calls.pending().1,
            backlog_bytes: self.calls.forwarded_bytes() + unapplied_bytes,
            keys_bytes: self.machine.keys().memory_bytes(),
            batch_bytes: if has_batches { self.machine.batch_bytes() } else { 0 },
            oversized_entry: self.machine.oversized_entry(),
        }
    }

    /// What it could free of the node's log.
    pub(crate) fn held_log(&self) -> HeldLog {
        match self.diagnosis().roster() {
            Some(roster) if self.phase.is_running() => {
                self.snapshots.held_log(&self.cx, &roster, &self.machine)
            }
            _ => HeldLog::default(),
        }
    }

    /// The size of an oversized call for which a caller waits, unless the group cannot progress.
    pub(crate) fn oversized_call_bytes(&self) -> Option<u64> {
        let bytes = self.calls.oversized_bytes(&self.cx)?;
        self.diagnosis().can_progress().then_some(bytes)
    }

    /// Limits that from the next drain on. There is no limit at first.
    pub(crate) fn set_shares(&mut self, shares: MemoryShares) {
        self.cx.shares = shares;
    }

    /// Gives the next drain the Unix time, and the time of the state machine's alarm, if that is
    /// set. Both are in milliseconds.
    pub fn set_time(&mut self, time_ms: u64, wake_at_ms: Option<u64>) {
        self.cx.time_ms = time_ms;
        self.cx.wake_at_ms = wake_at_ms.unwrap_or(NEVER);
    }

    /// Gives the size of the snapshot from which the state machine was restored.
    pub fn set_snapshot_bytes(&mut self, bytes: u64) {
        self.snapshots.set_last_bytes(bytes);
    }

    /// Gives the next drain the standing of one of the library's own state machines.
    pub(crate) fn set_standing(&mut self, standing: Standing) {
        let Standing { fit, timer_refusal, snapshot_index } = standing;
        self.cx.timer_refusal = timer_refusal;
        let is_effective = evaluates(&self.cx, self.members.membership());
        self.cx.class_fit = Some(if is_effective { fit } else { ClassFit::Fits });
        let mut commands_end = self.cx.commands_end.max(snapshot_index);
        if !is_effective && self.cx.has_on_disk_machine() {
            commands_end = self.phase.consensus().map_or(0, Consensus::last_index);
        }
        self.cx.commands_end = commands_end;
        if is_effective && commands_end > self.snapshots.last_index() {
            self.snapshots.want(Some(commands_end));
        }
    }

    pub(crate) fn leads(&self) -> bool {
        self.phase.leads()
    }

    /// Whether [`ReplicaEvent::Balance`] would begin a transfer. Asking does not wake the replica.
    pub(crate) fn may_balance(&self, to: NodeId) -> bool {
        self.diagnosis().equal_on(to).is_some()
    }

    /// Whether this replica was removed, and the remaining members no longer need it.
    pub(crate) fn is_released(&self) -> bool {
        self.phase.removal() == Some(&Removal::Confirmed)
    }

    pub(crate) fn is_taking_snapshot(&self) -> bool {
        self.snapshots.is_taking()
    }

    /// A number above every sequence number that this replica has used in ids. Ids also contain the
    /// boot counter, so a replica that is opened again in the same boot must continue from here.
    pub fn next_sequence(&self) -> u64 {
        self.calls.next_sequence().max(self.snapshots.next_sequence())
    }

    /// Whether a recovery has made the state of this replica obsolete. The driver need not restore
    /// its state machine from a stored snapshot.
    pub fn awaits_successor(&self) -> bool {
        self.cx.meta.awaits_successor()
    }

    /// The directories of which the driver must report a connection, by
    /// [`ReplicaEvent::Connected`].
    pub fn awaited_nodes(&self) -> impl Iterator<Item = PeerIdentity> + '_ {
        self.cx.meta.awaited.iter().map(Site::identity)
    }

    /// Takes the messages of the next drain that are ready, such as the acknowledgement of entries
    /// that have just become durable. The drain must still follow.
    pub(crate) fn take_messages(&mut self, messages: &mut Vec<(NodeId, Envelope)>) {
        self.cx.outbox.take_messages(messages);
    }

    /// Whether this leader keeps its commit index for its next append: see
    /// [`ReplicaEvent::AnnounceCommit`].
    pub fn withholds_commit(&self) -> bool {
        self.phase.consensus().is_some_and(Consensus::withholds_commit)
    }

    /// Whether a call is pending.
    pub(crate) fn has_calls(&self) -> bool {
        !self.calls.is_idle()
    }

    /// The bytes of the proposals that are yet to be appended to a log.
    pub(crate) fn queued_bytes(&self) -> u64 {
        self.calls.queued_bytes()
    }

    /// Whether a leadership transfer by this replica is in progress.
    pub(crate) fn is_transferring_leadership(&self) -> bool {
        self.diagnosis().is_transferring_leadership()
    }

    /// Whether the stop of this replica should wait until a standby has its vote.
    pub(crate) fn is_handing_over_vote(&self) -> bool {
        self.diagnosis().is_handing_over_vote()
    }

    /// Whether the state machine has reported its state, and has not failed since.
    pub fn has_open_machine(&self) -> bool {
        self.machine.is_open()
    }

    /// Whether the state machine has applied the log through `index`, and no restore is pending.
    pub fn has_state_through(&self, index: Index) -> bool {
        self.machine.has_state() && self.machine.applied() >= index
    }

    /// The state is the same at all applied indexes from this one on.
    pub fn last_change(&self) -> QueryPosition {
        QueryPosition { formation: self.cx.meta.formation, index: self.machine.changed_index() }
    }

    /// The term of an entry; `None` if the log does not have it.
    pub fn term_of(&self, index: Index) -> Option<Term> {
        self.phase.consensus()?.log().term_of(index)
    }

    /// Identifies a snapshot of the state that the state machine has once it has done all drained
    /// work. Also returns the idempotency keys of that state. `None` if it has no state yet.
    pub fn next_snapshot(&mut self) -> Option<(SnapshotMeta, SnapshotKeys)> {
        self.snapshot_handler()?.identify_state()
    }

    /// Whether its state machine is on disk, and may have got entries with idempotency keys.
    pub fn has_keys_on_disk(&self) -> bool {
        self.cx.meta.keyless_index.is_some()
    }

    pub(crate) fn has_offered_state(&self) -> bool {
        self.machine.offered_snapshot().is_some()
    }

    /// Whether a received snapshot may be of use later, and must be kept.
    pub(crate) fn keeps_snapshot(&self, snapshot: Uuid) -> bool {
        let backup = self.cx.options.initial_state.as_ref().map(|backup| backup.snapshot);
        let backup = if self.cx.meta.formation.is_nil() { backup } else { None };
        [self.machine.offered_snapshot(), self.snapshots.first(), backup].contains(&Some(snapshot))
    }

    /// Fails if this replica's state differs from the majority's.
    pub(crate) fn check_not_diverged(&self) -> Result<()> {
        let comparisons = self.machine.comparisons();
        let own = self.cx.raft_id();
        match comparisons.describe(own) {
            Some(detail) if comparisons.is_outvoted(own) => {
                Err(Error::of_problem(Code::Corrupted, ProblemKind::StateDiffers.with(detail)))
            }
            _ => Ok(()),
        }
    }

    /// `None` unless the state machine has a state.
    pub(crate) fn applied_log(&self) -> Option<AppliedLog> {
        let log = self.phase.consensus()?.log();
        if !self.machine.has_state() || self.machine.applied() == 0 {
            return None;
        }
        let membership = self.members.membership().clone();
        let has_skips = !membership.skipped.is_empty();
        Some(AppliedLog {
            formation: self.cx.meta.formation,
            compacted: (log.compacted_index(), log.term_of(log.compacted_index())?),
            applied_index: self.machine.applied(),
            last_index: log.last_log_index(),
            last_user_index: self.machine.last_user_index(),
            membership,
            trusted_index_min: if has_skips { self.cx.meta.repaired_index } else { 0 },
            have_states_differed: self.machine.comparisons().has_found_difference(),
            reader: self.reader.clone(),
        })
    }

    /// `None` unless the replica takes part in consensus.
    pub(crate) fn committed_log(&self) -> Option<CommittedLog> {
        let consensus = self.phase.consensus()?;
        Some(CommittedLog {
            compacted_index: consensus.log().compacted_index(),
            last_index: consensus.commit_index().min(consensus.persisted_index()),
            reader: self.reader.clone(),
        })
    }

    #[cfg(test)]
    pub(super) fn dropped_messages(&self) -> u64 {
        self.cx.dropped_messages()
    }

    #[cfg(test)]
    pub(super) fn context_mut(&mut self) -> &mut Context<C> {
        &mut self.cx
    }

    #[cfg(test)]
    pub(super) fn consensus_mut(&mut self) -> Option<&mut Consensus> {
        self.phase.consensus_mut()
    }
}

/// Sleep: see `health/sleep.rs`. `nodes` tells what the driver knows of the other nodes.
impl<C> Replica<C> {
    /// Falls asleep in place of the next tick, if the group is idle. The driver then drains the
    /// replica, and keeps to the terms until it calls [`Replica::wake`].
    pub fn try_sleep(&mut self, nodes: &dyn Fn(NodeId) -> Liveness) -> Option<SleepTerms> {
        let mut sleep = None;
        self.guarded(|replica| {
            sleep = replica.health_handler().try_sleep(nodes);
            Ok(())
        });
        sleep
    }

    /// Frees the buffers and the cache of consensus, for a sleep. Call it after a drain.
    pub fn shrink(&mut self) {
        if let Some(consensus) = self.phase.consensus_mut() {
            consensus.shrink(self.machine.applying());
        }
    }

    /// Whether a message to a sleeping replica may be dropped, because it has no news.
    pub fn sleeps_through(&self, envelope: &Envelope) -> bool {
        envelope.formation == self.cx.meta.formation
            && self.diagnosis().is_echo(envelope.from, &envelope.body)
    }

    /// Ends a sleep in which the replica has missed `slept_ticks`. Each partner counts as heard for
    /// as long as its node was.
    pub fn wake(
        &mut self,
        sleep: &SleepTerms,
        slept_ticks: u64,
        nodes: &dyn Fn(NodeId) -> Liveness,
    ) {
        self.guarded(|replica| {
            replica.resume(&sleep.partners, slept_ticks, nodes);
            Ok(())
        });
    }

    fn resume(
        &mut self,
        partners: &[NodeId],
        slept_ticks: u64,
        nodes: &dyn Fn(NodeId) -> Liveness,
    ) {
        let Replica { cx, phase, members, .. } = self;
        let Some(consensus) = phase.consensus_mut() else { return };
        cx.clock.skip(slept_ticks);
        let mut leader_ticks = slept_ticks;
        for node_id in partners {
            let is_forgiven = is_on(Bug::ForgetTheSilenceOnWaking);
            let silent_ticks = if is_forgiven { 0 } else { nodes(*node_id).silent_ticks };
            let heard_ticks = slept_ticks.saturating_sub(silent_ticks);
            let partner = members.membership().of_node(*node_id).next().map(MemberRecord::raft_id);
            if let Some(id) = partner {
                members.peers_mut().credit(id, heard_ticks);
            }
            if !consensus.leads() {
                leader_ticks = heard_ticks;
                consensus.count_silence(silent_ticks);
            }
        }
        members.peers_mut().credit_leader(leader_ticks);
        if consensus.leads() {
            let is_heard = |id| !cx.clock.has_lasted(members.peers().heard_at(id));
            consensus.resume_leading(|id| id == cx.raft_id() || is_heard(id));
        }
        self.health_handler().on_woken(leader_ticks);
    }

    /// Keeps the members awake that would rely on this replica in their sleep. It is about to stop.
    /// The report in such a message never says that it is idle.
    fn announce_stop(&mut self) {
        let Some(consensus) = self.phase.consensus() else { return };
        let leader = consensus.leader();
        if self.health.sleep_tracker().has_announced_in(consensus.term()) {
            self.with_reports(|cx, _, reports, _| removal::ask_all(cx, reports));
        } else if !consensus.leads() && leader != RaftId::NONE {
            self.with_reports(|cx, _, reports, _| removal::ask(cx, reports, leader));
        }
    }
}

/// The life cycle.
impl<C> Replica<C> {
    fn start(&mut self, start: impl FnOnce(Starter<'_, C>) -> Result<Consensus>) -> Result<()> {
        let Replica { cx, reader, members, machine, snapshots, .. } = self;
        let log = ReplicaStorage::new(&cx.options, reader.clone());
        let consensus = start(Starter { cx, members, machine, snapshots, log })?;
        self.phase.enter(ReplicaPhase::Running(consensus));
        self.campaign_if_alone();
        Ok(())
    }

    fn enter_unformed(&mut self, unformed: Unformed) -> Result<()> {
        self.phase.enter(match unformed {
            Unformed::Waiting => ReplicaPhase::Waiting,
            Unformed::Fetching(bootstrap) => ReplicaPhase::Fetching(bootstrap),
            Unformed::Forming(forming) => ReplicaPhase::Forming(forming),
            Unformed::Founding(membership) => return self.begin_group(membership),
        });
        Ok(())
    }

    fn begin_group(&mut self, membership: Membership) -> Result<()> {
        let first_candidate = formation::first_candidate(self.cx.group_id(), &membership);
        self.start(|starter| starter.begin_group(membership))?;
        match self.cx.options.initial_state.as_ref().map(|backup| backup.term) {
            _ if Some(self.cx.raft_id()) != first_candidate => {}
            // It may not campaign until the record of the backup is durable.
            Some(term) => self.health_handler().take_over_in(term),
            None => {
                self.campaign();
                self.health_handler().campaign_early();
            }
        }
        Ok(())
    }

    /// The only member of a group need not wait for an election timeout.
    fn campaign_if_alone(&mut self) {
        let is_alone = self.members.membership().members.len() == 1;
        if is_alone && self.phase.consensus().is_some_and(Consensus::has_single_voter) {
            self.campaign();
        }
    }

    fn campaign(&mut self) {
        if self.diagnosis().may_campaign()
            && let Some(consensus) = self.phase.consensus_mut()
        {
            consensus.campaign();
        }
    }

    /// Runs a step or a drain. An error or a panic puts the replica out of service.
    fn guarded(&mut self, work: impl FnOnce(&mut Replica<C>) -> Result<()>) {
        let run = || {
            if let Err(error) = work(self) {
                self.announce_stop();
                self.fail(error);
            }
            self.settle();
        };
        // `fail` drops the node of raft-rs, so nothing can use what a panic has left half changed.
        if catch_unwind(AssertUnwindSafe(run)).is_ok() {
            return;
        }
        self.cx.outbox.discard();
        let cause = self.phase.consensus_mut().and_then(|raft| raft.log_mut().take_read_error());
        self.fail(match cause {
            Some(Error { code, message, .. }) => {
                Error::unknown(code, format!("the group is out of service on this node: {message}"))
            }
            None => Error::unknown(
                Code::Panicked,
                "the replica is out of service after a panic; close the group and report this",
            ),
        });
    }

    /// Announces a leadership change, and notifies the calls that depend on it.
    fn settle(&mut self) {
        let Some(leadership) = self.health_handler().announce_leadership() else { return };
        self.calls.on_leader_changed(self.cx.now());
        if leadership.leader != self.cx.raft_id() && leadership.leader != RaftId::NONE {
            self.health_handler().on_other_leader(leadership.leader);
        }
    }

    /// Puts the replica out of service permanently.
    fn fail(&mut self, error: Error) {
        if !self.phase.is_stopped() {
            tracing::error!(group = self.cx.group_id(), "a replica is out of service: {error}");
            self.stop(&error, error.clone());
            self.cx.outbox.emit(GroupEvent::Failed);
        }
    }

    /// Ends the pending calls with `error`, and answers later ones with `failure`.
    fn stop(&mut self, error: &Error, failure: Error) {
        if !self.phase.is_stopped() {
            self.phase.enter(ReplicaPhase::Stopped(failure));
            self.fail_calls(error);
            self.settle();
        }
    }

    /// Voting and acknowledging need only the log, so the replica keeps doing both after its state
    /// machine fails.
    fn on_machine_failed(&mut self, error: Error) -> Result<()> {
        let can_vote = self.phase.consensus().is_some() && !self.machine.is_recording_snapshot();
        if !can_vote || is_on(Bug::StopVotingWithTheMachine) {
            return Err(error);
        }
        if self.machine.has_failed() {
            return Ok(());
        }
        let error = self.machine.fail(&mut self.cx, error);
        let group = self.cx.group_id();
        tracing::error!(group, "a replica is out of service, and only votes: {error}");
        if !self.phase.is_removed() {
            self.fail_calls(&error);
            self.cx.outbox.emit(GroupEvent::Failed);
        }
        Ok(())
    }

    fn on_removed(&mut self, removal: Removal) {
        if removal::remove(&mut self.cx, &mut self.phase, &self.members, removal) {
            // A replica that has yet to get a membership drops the request to pause.
            let membership = self.members.membership();
            let own = self.cx.raft_id();
            let was_listed = membership.get(own).is_some() || membership.is_dead(own);
            self.health.was_removed_unheard = was_listed && !self.changes.is_paused();
            let error = Removal::error(&self.cx);
            if self.cx.options.charter.is_some() || self.health.hands_over_vote {
                tracing::info!(group = self.cx.group_id(), "{error}");
            } else {
                tracing::warn!(group = self.cx.group_id(), "{error}");
            }
            self.fail_calls(&error);
            if !self.health.hands_over_vote {
                self.cx.outbox.emit(GroupEvent::Failed);
            }
        }
    }

    fn fail_calls(&mut self, error: &Error) {
        self.calls.fail_all(&mut self.cx.outbox, error);
        // A member that has removed itself still waits for the confirmation of that change.
        self.changes.fail_all(&mut self.cx, error, self.phase.is_removed());
        self.health_handler().fail_transfer(error);
        let chosen = self.chosen.take().map(|(_, call)| call);
        for call in self.snapshots.take_calls().into_iter().chain(chosen) {
            self.cx.outbox.fail(call, Error { outcome: Outcome::Unknown, ..error.clone() });
        }
    }
}

/// What each part may borrow of the others. Those that return `None` need consensus.
impl<C> Replica<C> {
    fn change_handler(&mut self) -> Option<ChangeHandler<'_, C>> {
        let own_report = self.diagnosis().own_report();
        let Replica { cx, phase, members, changes, machine, snapshots, calls, .. } = self;
        Some(ChangeHandler {
            failing_recipients: snapshots.failing_recipients(cx),
            cx,
            consensus: phase.consensus_mut()?,
            members,
            changes,
            own_report,
            configured_index: machine.applying(),
            has_dispatched: calls.has_dispatched(),
        })
    }

    fn snapshot_handler(&mut self) -> Option<SnapshotHandler<'_, C>> {
        let Replica { cx, phase, members, machine, snapshots, .. } = self;
        Some(SnapshotHandler { cx, consensus: phase.consensus_mut()?, members, machine, snapshots })
    }

    fn call_handler(&mut self) -> Option<CallHandler<'_, C>> {
        let Replica { cx, phase, members, changes, machine, calls, .. } = self;
        let consensus = phase.consensus_mut()?;
        Some(CallHandler { cx, consensus, members, machine, calls, is_paused: changes.is_paused() })
    }

    fn health_handler(&mut self) -> HealthHandler<'_, C> {
        let Replica { cx, phase, members, changes, machine, snapshots, calls, health, .. } = self;
        HealthHandler { cx, phase, members, changes, machine, snapshots, calls, health }
    }

    fn diagnosis(&self) -> Diagnosis<'_, C> {
        let Replica { cx, phase, members, changes, machine, snapshots, calls, health, .. } = self;
        Diagnosis { cx, phase, members, changes, machine, snapshots, calls, health }
    }

    fn with_changes(&mut self, work: impl FnOnce(&mut ChangeHandler<'_, C>)) {
        if let Some(mut handler) = self.change_handler() {
            work(&mut handler);
        }
    }

    fn with_snapshots(&mut self, work: impl FnOnce(&mut SnapshotHandler<'_, C>)) {
        if let Some(mut handler) = self.snapshot_handler() {
            work(&mut handler);
        }
    }

    fn with_calls(&mut self, work: impl FnOnce(&mut CallHandler<'_, C>)) {
        if let Some(mut handler) = self.call_handler() {
            work(&mut handler);
        }
    }

    /// For work that sends or completes something, based on the reports of all members.
    fn with_reports(
        &mut self,
        work: impl FnOnce(&mut Context<C>, &mut MembershipChanges<C>, &Reports<'_>, Option<&Removal>),
    ) {
        let own_report = self.diagnosis().own_report();
        let Some(consensus) = self.phase.consensus() else { return };
        let reports = Roster::new(&self.cx, consensus, &self.members).with_own_report(own_report);
        work(&mut self.cx, &mut self.changes, &reports, self.phase.removal());
    }
}
