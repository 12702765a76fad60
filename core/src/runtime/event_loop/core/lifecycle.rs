//! Starts and stops groups, and closes the node.

use std::sync::Arc;
use std::thread::JoinHandle;

use super::EventLoop;
use crate::directory::Directory;
use crate::log::RecoveredGroup;
use crate::replica::{Fetched, Replica, ReplicaEvent, is_tombstone};
use crate::runtime::calls::completions::{Call, Invocation};
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{
    InboxContents, LoopCommand, NewMachine, ProposalBatch, stopped,
};
use crate::runtime::calls::{GroupKey, closed};
use crate::runtime::event_loop::groups::GroupStage;
use crate::runtime::event_loop::openings::open;
use crate::runtime::event_loop::shutdown::CountdownLatch;
use crate::runtime::event_loop::snapshots;
use crate::runtime::machine::lingering;
use crate::types::charter::Site;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;

/// The start of a group.
impl EventLoop {
    /// A group that a catalog has just created goes first, since `create_group` waits for it.
    pub(super) fn start_group(&mut self, group: Arc<GroupHandle>, machine: NewMachine) {
        let key = group.key;
        let group_id = group.options.group_id;
        let is_own = |site: &Site| site.incarnation == self.node.identity().incarnation.0;
        let is_founder = group.charter.iter().any(|it| it.founders.iter().any(is_own));
        let is_urgent = is_founder && self.stopped.held(group_id).is_none_or(is_tombstone);
        self.peers.forget_missed(group_id);
        if group.options.witness {
            self.space.add_witness(key);
        }
        if self.groups.add(group, machine, is_urgent) {
            self.open_queued(key);
        }
        self.open_due_groups();
        self.publish_node();
    }

    pub(super) fn open_due_groups(&mut self) {
        while let Some(key) = self.groups.next_to_open() {
            self.open_queued(key);
        }
    }

    pub(super) fn open_queued(&mut self, key: GroupKey) {
        if self.groups.dequeue(key) {
            self.open_replica(key);
        }
    }

    pub(super) fn open_waiting_groups(&mut self) {
        for key in self.openings.take_waiting() {
            self.open_replica(key);
        }
    }

    /// Opens the replica, once its records are durable. It votes and acknowledges while its state
    /// machine is still opening.
    pub(super) fn open_replica(&mut self, key: GroupKey) {
        if let Some(failure) = self.disk.failure() {
            return self.fail_group(key, failure.clone());
        }
        let jitter = self.groups.next_random();
        let Some(hosted) = self.groups.get_mut(key) else { return };
        if !matches!(hosted.stage(), GroupStage::WaitingForDisk) {
            return;
        }
        let group_id = hosted.id();
        let log = self.disk.log_mut();
        match self.stopped.may_open(group_id, log.status().durable_lsn) {
            Ok(true) => {}
            Ok(false) => return self.openings.wait(key),
            Err(error) => return self.fail_group(key, error),
        }
        match self.node.may_form(&hosted.handle().options) {
            Ok(true) => {}
            Ok(false) => {
                let why = "it is new, and waits until the catalog of this node runs and has caught \
                           up, since that may have its id";
                return self.openings.delay(key, group_id, Error::rejected(Code::Busy, why));
            }
            Err(error) => return self.fail_group(key, error),
        }
        let options = self.openings.options(hosted, log.compact_after_bytes(), jitter);
        let Some(held) = self.stopped.held(group_id) else {
            let log_id = log.create_group(group_id);
            return match open(options, None, log.reader(log_id)) {
                Ok(replica) => {
                    self.run_replica(key, replica, RecoveredGroup::new(log_id, group_id))
                }
                Err(error) => self.fail_group(key, error),
            };
        };
        hosted.begin_opening();
        let reader = log.reader(held.log_id);
        if !log.is_checkpointed(held.log_id, held.compacted_index + 1) {
            let replica = open(options, Some(held), reader);
            return self.replica_opened(key, replica);
        }
        // The store may be slow or hang, and its part of the log has no bound.
        self.openings.in_background(hosted, options, held.clone(), reader);
        self.stopped.set_being_read(group_id, true);
    }

    /// A group counts as stopped until its replica runs. An opening has no effect before then, so
    /// its result can be discarded.
    pub(super) fn replica_opened(&mut self, key: GroupKey, replica: Result<Box<Replica<Call>>>) {
        let hosted = self.groups.get_mut(key);
        let Some(hosted) = hosted.filter(|it| matches!(it.stage(), GroupStage::Opening)) else {
            // Its options may own the program's objects.
            return self.groups.deliveries().push(Invocation::Run(Box::new(move || drop(replica))));
        };
        match replica {
            Ok(replica) => {
                let held = self.stopped.take(hosted.id()).expect("a hosted group is not forgotten");
                self.run_replica(key, replica, held);
            }
            Err(error) if error.is_temporary() => {
                hosted.postpone_opening();
                self.openings.delay(key, hosted.id(), error);
            }
            Err(error) => self.fail_group(key, error),
        }
    }

    fn run_replica(&mut self, key: GroupKey, replica: Box<Replica<Call>>, held: RecoveredGroup) {
        self.openings.finish(key);
        // Later changes reach every running replica.
        let log_limit = ReplicaEvent::LogLimit { bytes: self.disk.log().compact_after_bytes() };
        let conditions =
            [self.space.event(key), log_limit].into_iter().chain(self.shortages.events());
        self.groups.run(key, replica, held, conditions);
    }

    pub(super) fn fetched_backup(&mut self, key: GroupKey, fetched: Result<Fetched>) {
        // Otherwise the group is stopping, which may be why the archive failed.
        if !self.shutdown.has_begun() {
            snapshots::on_fetched(&self.node, &mut self.groups, key, fetched);
        }
    }
}

/// The end of a group.
impl EventLoop {
    /// Marks a group that cannot start. All pending and future calls fail with the reason.
    fn fail_group(&mut self, key: GroupKey, error: Error) {
        tracing::error!(%error, "a group could not be started");
        self.withdraw(key, error);
        self.groups.group_event(key, GroupEvent::Failed);
    }

    fn withdraw(&mut self, key: GroupKey, error: Error) {
        self.space.count_queued(key, 0);
        self.space.forget(key);
        self.openings.finish(key);
        if let Some(replica) = self.groups.withdraw(key, error) {
            self.openings.retire(&replica);
        }
    }

    /// Stops a group, after transferring its leadership.
    pub(super) fn leave_group(&mut self, key: GroupKey) {
        if !self.shutdown.transfer_leadership(
            &mut self.groups,
            key,
            self.node.options().election_ticks,
        ) {
            self.stop_group(key);
        }
    }

    /// Stops a group on this node: its calls complete and its state machine is dropped. Its data
    /// stays on the disk.
    pub(super) fn stop_group(&mut self, key: GroupKey) {
        let error = match self.groups.get(key).and_then(|it| it.handle().charter.as_ref()) {
            Some(_) => Error::rejected(
                Code::Stopped,
                "the group has moved away, was deleted, or is stopped on this node: the catalog \
                 lists its members",
            ),
            None => stopped(),
        };
        if self.groups.replica(key).is_some_and(Replica::withholds_commit) {
            self.groups.step(key, ReplicaEvent::AnnounceCommit);
            self.execute_effects();
        }
        let is_released = self.groups.replica(key).is_some_and(Replica::is_released);
        self.groups.step(key, ReplicaEvent::Stop { error: error.clone() });
        self.execute_effects();
        self.withdraw(key, error);
        let Some(hosted) = self.groups.remove(key) else { return };
        self.peers.replace_listing(hosted.peers(), &[]);
        // Update the node's status first, so that it no longer counts the group when `stop`
        // returns.
        self.publish_node();
        self.node.inventory().note_stopped(hosted.handle(), hosted.held());
        self.groups.close_machine(&hosted, || {});
        self.stopped.add(&hosted, is_released);
    }

    pub(super) fn deliver_deletions(&mut self) {
        for (done, result) in self.stopped.take_ended() {
            self.groups.deliveries().push_done(done, result);
        }
    }
}

/// The end of the node.
impl EventLoop {
    /// Handles a disk failure, which is permanent: no replica of this node may vote or acknowledge
    /// any more.
    pub(super) fn storage_failed(&mut self, error: Error) {
        if self.disk.failure().is_none() {
            tracing::error!(%error, "the node is out of service");
        }
        self.disk.fail(error.clone());
        self.stopped.fail_deletions(&error);
        self.deliver_deletions();
        for key in self
            .groups
            .keys_where(|it| matches!(it.stage(), GroupStage::WaitingForDisk | GroupStage::Opening))
        {
            self.fail_group(key, error.clone());
        }
        self.groups.step_all(|_| ReplicaEvent::StorageFailed { error: error.clone() });
        self.publish_node();
    }

    /// Stops the groups that have nothing left to wait for. Returns whether the node may close.
    pub(super) fn may_close(&mut self) -> bool {
        let has_failed = self.disk.failure().is_some();
        let election_ticks = self.node.options().election_ticks;
        for key in self.shutdown.take_transferred(&self.groups, has_failed, election_ticks) {
            self.stop_group(key);
        }
        self.shutdown.may_close()
    }

    /// Closes the node, on the worker thread: calls complete, state machines are dropped, threads
    /// exit, the log is sealed, and the directory is released. Waits for the program's running
    /// callbacks. If the loop ended with an error, nothing more is written: the records of its last
    /// turn may be incomplete.
    pub fn close(
        mut self,
        loop_result: Result<()>,
        directory: Directory,
        completion_thread: JoinHandle<()>,
    ) -> Result<()> {
        if let Err(error) = loop_result {
            tracing::error!(%error, "the node closes itself");
            self.disk.abandon(error);
            self.publish_node();
        }
        let machines = self.end_groups();
        machines.wait();
        self.node.timers().close();
        self.node.control().poller().close();
        self.stop_jobs();
        // The threads that would have deleted old snapshots have ended.
        self.node.snapshots().collect_quietly();
        self.node.supervisor().join();
        self.node.system().join();
        self.node.machine_threads().stop();
        // State machines and background threads produce completions, so this thread stops last.
        self.node.completions().stop();
        // Panics in the program's code are caught and logged where they happen.
        let _ = completion_thread.join();
        for state in lingering::on_disk(self.node.program_files().owner()) {
            let group = state.group_id;
            let end = if lingering::is_barred(state) { "process" } else { "last callback" };
            tracing::info!(group, "the directory stays locked until the {end} has ended");
            lingering::keep(state, directory.keep_locked());
        }
        self.close_log().and(directory.release())
    }

    /// Cancels the jobs, and waits for them. If the program's checkpoint store hangs, `close`
    /// completes with an error, and this thread keeps the directory locked until the call returns.
    fn stop_jobs(&self) {
        let supervisor = self.node.supervisor();
        let store = self.node.checkpoint_store().as_ref();
        if let Some(store) = store {
            store.close();
        }
        supervisor.stop();
        supervisor.wait(|| {
            let Some(hang) = store.and_then(|store| store.hang()) else { return false };
            let message = format!(
                "{hang}: the node is closed, but its directory and its store stay in use until the \
                 call returns or this process ends"
            );
            self.node.set_closed_early(Error::unknown(Code::StorageFailed, message));
            true
        });
    }

    /// Completes every call, schedules every state machine to be dropped, and cancels the
    /// transfers. Returns a latch that opens when the last state machine is dropped. A
    /// second call only returns the latch.
    pub fn end_groups(&mut self) -> Arc<CountdownLatch> {
        let (machines, is_new) = self.shutdown.machines();
        if !is_new {
            return machines;
        }
        self.stop_groups();
        for key in self.groups.keys_where(|_| true) {
            if let Some(hosted) = self.groups.remove(key) {
                self.groups.close_machine(&hosted, machines.add());
            }
        }
        self.node.transfers().cancel_all();
        self.node.supervisor().begin_close();
        machines
    }

    /// Completes every pending call. The inbox accepts nothing new.
    fn stop_groups(&mut self) {
        self.node.backups().schedule().log_missing(self.node.identity().node_id);
        self.node.inbox().close();
        let mut last = InboxContents::default();
        self.node.inbox().take(&mut last);
        for command in last.commands.drain(..) {
            self.last_command(command);
        }
        for batch in last.proposals.drain(..) {
            let ProposalBatch { key, timeout_ticks, expected_term, proposals } = batch;
            self.groups
                .step(key, ReplicaEvent::Propose { proposals, timeout_ticks, expected_term });
        }
        for key in self.groups.keys_where(|_| true) {
            self.groups.step(key, ReplicaEvent::Stop { error: closed() });
            self.execute_effects();
            self.withdraw(key, closed());
        }
        self.stopped.fail_deletions(&closed());
        self.deliver_deletions();
        self.groups.drop_refreshes();
        self.groups.deliveries().deliver();
    }

    /// Handles a command that arrived while the node was closing.
    fn last_command(&mut self, command: LoopCommand) {
        match command {
            LoopCommand::StartGroup { group, machine } => {
                group.put_out_of_service(closed());
                self.start_group(group, machine);
            }
            // All groups stop now.
            LoopCommand::StopGroup { .. } => {}
            command => self.command(command),
        }
    }

    /// Makes the last records durable and closes the log.
    pub fn close_log(mut self) -> Result<()> {
        self.disk.close(self.peers.network_mut())
    }

    pub fn describe_disk(&self) -> String {
        self.disk.describe_hang()
    }
}
