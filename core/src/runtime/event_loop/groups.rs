//! The groups of this node: how one starts, runs and stops.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use raft::eraftpb::Entry;

use super::super::background::catch_panic;
use super::super::calls::completions::{Call, Delivered};
use super::super::calls::group_handle::GroupHandle;
use super::super::calls::inbox::{stopped, Command, MachineAnswer, NewMachine};
use super::super::calls::GroupKey;
use super::super::machine::queue::{describe, MachineQueue, Work};
use super::super::memory::Account;
use super::super::node::NodeHandle;
use super::super::snapshots::fetch::fetch_backup;
use super::super::snapshots::restore::Restore;
use super::assembly::live_lineage;
use super::messages::{CommitUpdates, Listing};
use super::restores::{EndedRestores, RestoreWatch};
use super::sleep::Asleep;
use super::waiting_calls::WaitingCalls;
use super::EventLoop;
use crate::log::{EntryReader, Lsn, RecoveredGroup};
use crate::machine::{MachineKind, MachineResult, Opened};
use crate::replica::{ConditionKey, Event, InitialState, Replica, ReplicaOptions, SnapshotMeta};
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, Index, NodeId, Uuid, FEATURE_LEVEL};
use crate::types::storage::Storage;

/// A group that runs on this node, from its start until its state machine is dropped.
pub(super) struct HostedGroup {
    pub(super) group: Arc<GroupHandle>,
    pub(super) queue: Arc<MachineQueue>,
    pub(super) stage: Stage,
    /// What the log holds of the group, once its replica is open.
    pub(super) held: Option<RecoveredGroup>,
    /// The journal must be durable up to here before the group may start again.
    pub(super) must_be_durable: Lsn,
    /// Whether it is in `EventLoop::dirty`.
    pub(super) dirty: bool,
    /// Whether `EventLoop::shares` counts it as led by this node.
    pub(super) leads: bool,
    /// `None` while it gets ticks.
    pub(super) asleep: Option<Asleep>,
    /// The tick at which the replica's health and the members' progress were last published, and
    /// the key of that health.
    pub(super) published: Option<(u64, ConditionKey)>,
    /// Bytes of proposals that the replica has not appended yet.
    pub(super) queued_bytes: u64,
    pub(super) memory: Account,
    pub(super) waiting_calls: WaitingCalls,
    pub(super) commit_updates: CommitUpdates,
    /// The other members, as last reported by the replica.
    pub(super) peers: Listing,
    restore: Option<Box<RestoreWatch>>,
    /// A received snapshot that the replica has neither installed nor refused yet.
    pub(super) offered_snapshot: Option<Uuid>,
}

/// A group that is in the log but not running.
pub(super) struct StoppedGroup {
    pub(super) held: RecoveredGroup,
    must_be_durable: Lsn,
    /// A background job opens a replica of it, perhaps for a start that was stopped since. The next
    /// start waits for that job, so that one group cannot occupy all threads.
    pub(super) is_being_read: bool,
    /// Its replica was removed, and the remaining members no longer need it.
    pub(super) is_released: bool,
}

pub(super) enum Stage {
    /// Waits for its turn: see `starts.rs`. Calls wait.
    Queued,
    /// The group was stopped a moment ago and its last records are not durable yet, or its log is
    /// still being read for an earlier start, or cannot be read at present. Calls wait.
    WaitingForDisk,
    /// A background job opens the replica. Calls wait.
    Opening,
    Running(Box<Replica<Call>>),
    /// The group could not start, or is stopping. Every call fails with the reason.
    Failed,
}

/// Ends the opening of a group that has stopped at its next read.
struct ReaderUntilStopped {
    group: Weak<GroupHandle>,
    reader: Arc<dyn EntryReader>,
}

impl EntryReader for ReaderUntilStopped {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        match self.group.upgrade().ok_or_else(stopped)?.check_in_service() {
            Err(error) if matches!(error.code, Code::Stopped | Code::Closed) => Err(error),
            // A replica that has failed in another way may still vote.
            _ => self.reader.read(low, high, max_bytes),
        }
    }
}

impl EventLoop {
    pub(super) fn command(&mut self, command: Command) {
        match command {
            Command::StartGroup { group, machine } => self.start_group(group, machine),
            Command::ReplicaOpened { key, group_id, replica } => {
                self.opening_ended(key, group_id, replica);
            }
            Command::StopGroup { key } => self.leave_group(key),
            Command::AbandonGroup { key } => self.stop_group(key),
            Command::ForgetGroup { group_id, evicted, done } => {
                self.forget_group(group_id, evicted, done);
            }
            Command::StateDeleted { group_id, generation, done } => {
                self.state_deleted(group_id, generation, done);
            }
            Command::SnapshotsDeleted { group_id, result } => {
                self.snapshots_deleted(group_id, result);
            }
            Command::ChangeMembership { key, changes, timeout_ticks, call } => {
                self.change_membership(key, changes, timeout_ticks, call);
            }
            Command::Identified { targets, found } => self.on_identified(targets, found),
            Command::Event { key, event } => self.step(key, event),
            Command::Answered { key, answer } => {
                if let Some(hosted) = self.groups.get(&key) {
                    hosted.queue.answer_taken();
                }
                self.machine_answered(key, answer);
            }
            Command::Machine { key, answer } => self.machine_answered(key, answer),
            Command::FetchedBackup { key, fetched } => self.fetched_backup(key, fetched),
            Command::Audited(audit) => self.on_audited(audit),
            Command::BackUp { key, call } => self.back_up(key, call),
            Command::SaveState { key, saving } => self.save_state(key, saving),
            Command::EntriesRead { key, low, entries } => self.entries_read(key, low, entries),
            Command::ReadPostponed { key, low, high, bytes_max } => {
                self.read_entries(key, low, high, bytes_max);
            }
            Command::RoomFreed { key } => {
                if let Some(hosted) = self.groups.get_mut(&key).filter(|it| it.asleep.is_none()) {
                    hosted.mark_dirty(&mut self.dirty);
                }
            }
            #[cfg(feature = "injected-faults")]
            Command::InjectGap { key, done } => {
                if let Some(held) = self.groups.get(&key).and_then(|hosted| hosted.held.as_ref()) {
                    self.log.inject_gap(held.log_id);
                    let _ = done.send(());
                }
            }
            Command::Dial(request) => self.network.dial(&request),
            Command::Connected { call, socket } => self.network.connector_returned(call, socket),
            Command::Accept(socket) => self.network.accept_supplied(socket),
            Command::RefreshGroups(done) => self.refresh_groups(done),
            Command::Drain { is_drained } => self.set_drained(is_drained),
            Command::Close => self.begin_closing(),
        }
    }

    pub(super) fn start_group(&mut self, group: Arc<GroupHandle>, machine: NewMachine) {
        let (key, node) = (group.key, &self.node);
        let (inbox, threads) = (node.inbox.clone(), node.machine_threads.clone());
        let (owner, system) = (node.state_owner, node.system.clone());
        let queue = Arc::new(MachineQueue::new(&group, owner, machine, inbox, threads, system));
        self.keys.insert(group.options.group_id, key);
        self.missed_groups.started(group.options.group_id);
        let hosted = HostedGroup {
            memory: group.memory_account(),
            group,
            queue,
            stage: Stage::Queued,
            held: None,
            must_be_durable: 0,
            dirty: false,
            leads: false,
            asleep: None,
            published: None,
            queued_bytes: 0,
            waiting_calls: WaitingCalls::default(),
            commit_updates: CommitUpdates::default(),
            peers: Listing::default(),
            restore: None,
            offered_snapshot: None,
        };
        self.groups.insert(key, Box::new(hosted));
        self.queue_start(key);
        self.publish_node();
    }

    pub(super) fn machine_answered(&mut self, key: GroupKey, answer: MachineAnswer) {
        let may_have_found_damage = matches!(
            answer,
            MachineAnswer::SnapshotTaken(Err(_))
                | MachineAnswer::SnapshotDamaged { .. }
                | MachineAnswer::StateLost { .. }
        );
        self.pass_on_answer(key, answer);
        if may_have_found_damage {
            self.report_damaged_snapshots();
        }
    }

    fn pass_on_answer(&mut self, key: GroupKey, answer: MachineAnswer) {
        let event = match answer {
            MachineAnswer::Opened(result) => return self.machine_opened(key, result),
            MachineAnswer::RestoredNewest(result) => {
                let opened = |applied_index| Event::MachineOpened { applied_index };
                return self.machine_restored(key, result.map(opened));
            }
            MachineAnswer::Restored { snapshot, result } => {
                return self.machine_restored(key, result.map(|()| Event::Restored { snapshot }));
            }
            MachineAnswer::StateLost { error, is_begun } => {
                return self.machine_restored(key, Ok(Event::StateLost { error, is_begun }));
            }
            MachineAnswer::Applied(Ok(results)) => Event::Applied { results },
            MachineAnswer::Applied(Err(error)) => {
                let group_id = self.groups.get(&key).map_or(0, |hosted| hosted.queue.group_id);
                let message = describe("apply", group_id, &error);
                Event::MachineFailed { error: Error::unknown(Code::ApplyFailed, message) }
            }
            MachineAnswer::SyncFailed(error) => Event::MachineFailed { error },
            MachineAnswer::Synced(index) => Event::MachineSynced { index },
            MachineAnswer::SnapshotPauseEnded => Event::SnapshotPauseEnded,
            MachineAnswer::SnapshotTaken(result) => Event::SnapshotTaken { result },
            MachineAnswer::StateHashed(result) => Event::StateHashed { result },
            MachineAnswer::RestoreDelayed(error) => Event::RestoreDelayed { error },
            MachineAnswer::SnapshotDamaged { snapshot } => Event::SnapshotDamaged { snapshot },
            MachineAnswer::SnapshotUnsendable { snapshot } => {
                Event::SnapshotUnsendable { snapshot }
            }
            MachineAnswer::StreamPreparing => Event::StreamPreparing,
            MachineAnswer::StreamPrepared => Event::StreamPrepared,
            MachineAnswer::StreamFailed(error) => Event::StreamFailed { error },
            MachineAnswer::SnapshotSent { to, succeeded } => {
                self.step(key, Event::SnapshotSent { to, succeeded });
                return self.begin_sendings();
            }
        };
        self.step(key, event);
    }

    /// Handles an opened state machine. An on-disk one has reported its applied index; an in-memory
    /// one starts from the newest local snapshot.
    fn machine_opened(&mut self, key: GroupKey, result: MachineResult<Opened>) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        match result {
            Ok(opened) if hosted.queue.kind == MachineKind::OnDisk => {
                let applied_index = opened.applied_index;
                self.step(key, Event::MachineOpened { applied_index });
            }
            // A crash interrupted a restore. The replica repeats it.
            Ok(_) if hosted.held.as_ref().is_some_and(|held| held.unrestored.is_some()) => {
                self.step(key, Event::MachineOpened { applied_index: 0 });
            }
            Ok(_) => {
                let held = hosted.held.as_ref();
                let has_whole_log = held.is_none_or(RecoveredGroup::has_whole_log);
                let restore =
                    self.node.machine_snapshots.restore(Restore::Newest { has_whole_log });
                hosted.push_restore(self.node.system.now(), restore);
            }
            Err(error) => {
                let message = describe("open", hosted.queue.group_id, &error);
                let error = Error::rejected(Code::OpenFailed, message);
                self.step(key, Event::MachineFailed { error });
            }
        }
    }

    fn machine_restored(&mut self, key: GroupKey, event: Result<Event<Call>>) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if let Some(restore) = hosted.restore.take() {
            self.ended_restores.add(*restore);
        }
        self.step(key, event.unwrap_or_else(|error| Event::MachineFailed { error }));
    }

    /// Takes a group out of service if its `restore_snapshot` has stopped making progress.
    pub(super) fn check_restore(&mut self, key: GroupKey, now: Instant) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if !hosted.has_stalled_restore(now, EndedRestores::default()) {
            return;
        }
        hosted.restore = None;
        let options = &hosted.group.options;
        let error = Error::unknown(
            Code::RestoreFailed,
            format!(
                "`restore_snapshot` of group {} has neither ended nor read anything for {} ms (`snapshot_restore_timeout_ms`)",
                options.group_id, options.snapshot_restore_timeout_ms
            ),
        );
        self.step(key, Event::MachineFailed { error });
    }

    /// Opens the replica, once its records are durable. It votes and acknowledges while its state
    /// machine is still opening.
    pub(super) fn open_replica(&mut self, key: GroupKey) {
        if let Some(failure) = self.failure.clone() {
            return self.fail_group(key, failure);
        }
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let group_id = hosted.queue.group_id;
        let is_free = self.node.check_state_deleted(group_id);
        if let Err(error) = is_free.and_then(|()| self.deletions.check_none(group_id)) {
            return self.fail_group(key, error);
        }
        let stopped = self.stopped_groups.get_mut(&group_id);
        if stopped.as_ref().is_some_and(|stopped| stopped.is_being_read) {
            return;
        }
        let position = stopped.as_ref().map_or(0, |stopped| stopped.must_be_durable);
        if position > self.log.status().durable_lsn {
            return self.disk.await_start(position, key);
        }
        let (log_bytes_max, jitter) = (self.log.compact_after_bytes(), self.random.next());
        let options =
            replica_options(&self.node, hosted, log_bytes_max, self.next_sequence, jitter);
        let Some(StoppedGroup { held, is_being_read, .. }) = stopped else {
            let log_id = self.log.create_group(group_id);
            return match Replica::open(options, None, self.log.reader(log_id)) {
                Ok(replica) => {
                    self.run_replica(key, replica.into(), RecoveredGroup::new(log_id, group_id))
                }
                Err(error) => self.fail_group(key, error),
            };
        };
        hosted.stage = Stage::Opening;
        let reader = self.log.reader(held.log_id);
        if !self.log.is_checkpointed(held.log_id, held.compacted_index + 1) {
            let replica = Replica::open(options, Some(held), reader).map(Box::new);
            return self.replica_opened(key, replica);
        }
        // The store may be slow or hang, and its part of the log has no bound.
        let (held, inbox) = (held.clone(), self.node.inbox.clone());
        let reader = Arc::new(ReaderUntilStopped { group: Arc::downgrade(&hosted.group), reader });
        *is_being_read = true;
        self.node.background.replica_openings.run(move || {
            let open = || Replica::open(options, Some(&held), reader).map(Box::new);
            let replica = catch_panic("opening a replica", open);
            // This fails only after close, when the result is no longer needed.
            let _ = inbox.command(Command::ReplicaOpened { key, group_id, replica });
        });
    }

    fn opening_ended(
        &mut self,
        key: GroupKey,
        group_id: GroupId,
        replica: Result<Box<Replica<Call>>>,
    ) {
        if let Some(stopped) = self.stopped_groups.get_mut(&group_id) {
            stopped.is_being_read = false;
        }
        self.replica_opened(key, replica);
        let next = self.keys.get(&group_id).copied().filter(|next| *next != key);
        let waits = |hosted: &HostedGroup| matches!(hosted.stage, Stage::WaitingForDisk);
        if let Some(next) = next.filter(|next| self.groups.get(next).is_some_and(|it| waits(it))) {
            self.open_replica(next);
        }
    }

    /// A group stays in `stopped_groups` until its replica runs. An opening has no effect before
    /// then, so its result can be discarded.
    fn replica_opened(&mut self, key: GroupKey, replica: Result<Box<Replica<Call>>>) {
        let is_opening = |hosted: &&mut Box<HostedGroup>| matches!(hosted.stage, Stage::Opening);
        let Some(hosted) = self.groups.get_mut(&key).filter(is_opening) else {
            // Its options may own the program's objects.
            return self.deliveries.push(Delivered::Run(Box::new(move || drop(replica))));
        };
        let group_id = hosted.queue.group_id;
        match replica {
            Ok(replica) => {
                let stopped = self.stopped_groups.remove(&group_id);
                self.run_replica(
                    key,
                    replica,
                    stopped.expect("a hosted group is not forgotten").held,
                );
            }
            Err(error) if error.is_temporary() => {
                hosted.stage = Stage::WaitingForDisk;
                self.delay_start(key, group_id, error);
            }
            Err(error) => self.fail_group(key, error),
        }
    }

    /// Puts a replica that has just opened into service.
    fn run_replica(&mut self, key: GroupKey, replica: Box<Replica<Call>>, held: RecoveredGroup) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let awaits_backup = replica.awaits_backup();
        (hosted.held, hosted.stage) = (Some(held), Stage::Running(replica));
        hosted.queue.push(Work::Open);
        hosted.mark_dirty(&mut self.dirty);
        // They may have changed while the replica was being opened.
        if let Some(formations) = hosted.group.formations() {
            self.step(key, Event::Formations(formations));
        }
        // Send the current admission state; later changes reach every running replica.
        self.step(key, self.space_event(key));
        if self.shares.is_drained() {
            self.step(key, Event::Drain { is_drained: true });
        }
        self.step(key, Event::LogLimit { bytes: self.log.compact_after_bytes() });
        self.tell_of_shortages(key);
        self.tell_of_dial_failures(key);
        self.resume_waiting(key);
        if awaits_backup {
            self.fetch_initial_state(key);
        }
    }

    /// Copies the backup that a new group begins with to this node, on a background thread.
    fn fetch_initial_state(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get(&key) else { return };
        let (node, group, kind) = (self.node.clone(), hosted.group.clone(), hosted.queue.kind);
        let Some(archive) = group.options.restore_from.clone() else { return };
        let archive: Arc<dyn Storage> = node.program_storages.add(archive, String::new());
        self.node.background.backups.run(move || {
            let fetched = fetch_backup(&node.backups, &group, &archive, kind);
            // This fails only after close, when the result is no longer needed.
            let _ = node.command(Command::FetchedBackup { key, fetched });
        });
    }

    pub(super) fn fetched_backup(&mut self, key: GroupKey, fetched: Result<InitialState>) {
        if self.shutdown.has_begun() {
            // The group is stopping, which may be why the archive failed.
            return;
        }
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if let Ok(InitialState { snapshot, .. }) = fetched {
            // The snapshot is deleted unless the group begins with it.
            if hosted.offered_snapshot.is_some() {
                return self.drop_snapshot_if_unused(key, snapshot);
            }
            hosted.offered_snapshot = Some(snapshot);
        }
        self.step(key, Event::BackupFetched { result: fetched });
    }

    /// Marks a group that cannot start. All pending and future calls fail with the reason.
    pub(super) fn fail_group(&mut self, key: GroupKey, error: Error) {
        tracing::error!(%error, "a group could not be started");
        self.withdraw(key, error);
        self.group_event(key, GroupEvent::Failed);
    }

    /// Drops the replica, and refuses the calls that wait for it and every later one.
    pub(super) fn withdraw(&mut self, key: GroupKey, error: Error) {
        self.wake(key);
        self.forget_queued(key);
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if let Stage::Running(replica) = &hosted.stage {
            self.next_sequence = self.next_sequence.max(replica.next_sequence());
        }
        hosted.group.put_out_of_service(error.clone());
        hosted.stage = Stage::Failed;
        self.starts.finish(key);
        self.shares.count(&mut hosted.leads, false);
        hosted.memory.close();
        self.refuse_waiting(key, &error);
    }

    /// Stops a group on this node: its calls complete and its state machine is dropped. Its data
    /// stays on the disk.
    pub(super) fn stop_group(&mut self, key: GroupKey) {
        let error = match self.groups.get(&key).and_then(|it| it.group.charter.as_ref()) {
            Some(_) => Error::rejected(
                Code::Stopped,
                "the group has moved away, was deleted, or is stopped on this node: the catalog \
                 lists its members",
            ),
            None => stopped(),
        };
        let stage = self.groups.get(&key).map(|hosted| &hosted.stage);
        let is_released = matches!(stage, Some(Stage::Running(replica)) if replica.is_released());
        self.step(key, Event::Stop { error: error.clone() });
        self.execute_effects();
        self.send_commit_updates();
        self.withdraw(key, error);
        let Some(mut hosted) = self.groups.remove(&key) else { return };
        let group_id = hosted.queue.group_id;
        self.keys.remove(&group_id);
        self.sleepers.awake.remove(&key);
        self.peers.replace_listing(&mut hosted.peers, &[]);
        // Update the node's status first, so that it no longer counts the group when `stop`
        // returns.
        self.publish_node();
        self.node.note_stopped(&hosted.group, hosted.held.as_ref().map(live_lineage));
        self.close_machine(&hosted, || {});
        if let Some(held) = hosted.held {
            let must_be_durable = hosted.must_be_durable;
            let stopped = StoppedGroup { held, must_be_durable, is_being_read: false, is_released };
            self.stopped_groups.insert(group_id, stopped);
        }
    }

    /// Drops the state machine and the listener on other threads, since their destructors are the
    /// program's code. Then calls `dropped`, and notifies the callers of `stop`.
    pub(super) fn close_machine(
        &mut self,
        hosted: &HostedGroup,
        dropped: impl FnOnce() + Send + 'static,
    ) {
        let group = hosted.group.clone();
        let end_listening = Box::new(move || group.end_listening());
        self.deliveries.push(Delivered::Run(end_listening));
        // Completions must precede the end of `stop`, so queue them before the state machine can be
        // dropped.
        self.deliver();
        let (node, group) = (self.node.clone(), hosted.group.clone());
        hosted.queue.close(Box::new(move || {
            node.group_ended(&group);
            dropped();
        }));
    }

    /// The groups that have a member on this node, or that know no other member yet.
    pub(super) fn keys_of_groups_with(&self, node_id: NodeId) -> Vec<GroupKey> {
        let may_have = |hosted: &HostedGroup| {
            hosted.peers.iter().any(|(peer, _)| peer.node_id == node_id) || hosted.peers.is_empty()
        };
        self.groups.iter().filter(|(_, hosted)| may_have(hosted)).map(|(key, _)| *key).collect()
    }

    pub(super) fn keys_of_running_groups(&self) -> Vec<GroupKey> {
        let running = self.groups.values().filter(|it| matches!(it.stage, Stage::Running(_)));
        let mut keys: Vec<GroupKey> = running.map(|hosted| hosted.group.key).collect();
        keys.sort_unstable();
        keys
    }
}

impl Stage {
    /// Whether the replica may still use a received snapshot.
    pub(super) fn keeps_snapshot(&self, snapshot: Uuid) -> bool {
        matches!(self, Stage::Running(replica) if replica.keeps_snapshot(snapshot))
    }
}

impl StoppedGroup {
    /// A group recovered from the log, keyed by its id.
    pub(super) fn of_log(held: RecoveredGroup) -> (GroupId, StoppedGroup) {
        let (is_being_read, is_released) = (false, false);
        (held.group_id, StoppedGroup { held, must_be_durable: 0, is_being_read, is_released })
    }
}

impl HostedGroup {
    /// Its replica may have effects.
    pub(super) fn mark_dirty(&mut self, dirty: &mut Vec<GroupKey>) {
        if !std::mem::replace(&mut self.dirty, true) {
            dirty.push(self.group.key);
        }
    }

    /// Whether the event loop has a deadline for it, which needs ticks.
    pub(super) fn has_deadline(&self) -> bool {
        self.restore.is_some() || !self.waiting_calls.is_empty()
    }

    /// Whether a restore has stalled for longer than the group's options allow. Call it at every
    /// tick.
    pub(super) fn has_stalled_restore(&mut self, now: Instant, ended: EndedRestores) -> bool {
        self.restore.as_mut().is_some_and(|restore| {
            let stall = restore.stall(now, self.queue.restore_activity.steps(), ended);
            stall >= Duration::from_millis(self.group.options.snapshot_restore_timeout_ms)
        })
    }

    /// Queues a restore. It may take any time, but must not stall.
    pub(super) fn push_restore(&mut self, now: Instant, work: Work) {
        self.restore = Some(Box::new(RestoreWatch::new(now)));
        self.queue.push(work);
    }
}

fn replica_options(
    node: &NodeHandle,
    hosted: &HostedGroup,
    log_bytes_max: u64,
    first_sequence: u64,
    jitter: u64,
) -> ReplicaOptions {
    let mut group = hosted.group.options.clone();
    if group.initial_members.len() == 1 {
        // No other node has a list that must agree with this one, and a listen address with port 0
        // would be useless to nodes that join later.
        Arc::make_mut(&mut group).initial_members[0].address = node.advertised_address.clone();
    }
    let newest = node.snapshots.newest(group.group_id).ok().flatten();
    ReplicaOptions {
        group,
        log_bytes_max,
        charter: hosted.group.charter.clone(),
        formations: hosted.group.formations(),
        node: node.options_of_replicas.clone(),
        incarnation: node.identity.incarnation,
        boot_counter: node.identity.boot_counter,
        feature_level: FEATURE_LEVEL,
        machine_kind: hosted.queue.kind,
        stored_snapshot: newest.map(|newest| {
            let SnapshotPoint { snapshot, index, term, membership, .. } = newest.point.clone();
            Box::new(SnapshotMeta { snapshot, index, term, membership })
        }),
        initial_state: None,
        first_sequence,
        unix_seconds: node.system.unix_seconds(),
        jitter,
    }
}
