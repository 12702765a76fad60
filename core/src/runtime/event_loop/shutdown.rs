//! Closes a node, in this order: leadership is handed over, calls complete, state machines are
//! dropped, threads exit, the log is sealed, and the directory is released.

use std::sync::Arc;
use std::thread::JoinHandle;

use super::super::calls::inbox::{Command, Taken};
use super::super::calls::{closed, GroupKey};
use super::super::machine::lingering;
use super::groups::Stage;
use super::EventLoop;
use crate::directory::Directory;
use crate::os::lock::{Condvar, Mutex};
use crate::replica::Event;
use crate::types::error::{Code, Error, Result};

#[derive(Default)]
pub(super) struct Shutdown {
    /// Groups whose leadership is being handed over before they stop, and the tick at which they
    /// stop in any case.
    handing_over: Vec<(GroupKey, u64)>,
    /// The node is to be closed.
    begun: bool,
    /// Opens once all state machines are dropped. Set when every group has stopped.
    machines: Option<Arc<Latch>>,
}

impl Shutdown {
    pub(super) fn has_begun(&self) -> bool {
        self.begun
    }
}

/// A countdown latch: opens once all added tasks have finished.
#[derive(Default)]
pub(in crate::runtime) struct Latch {
    missing: Mutex<usize>,
    changed: Condvar,
}

impl Latch {
    /// Adds a task. Calling the returned function marks it as finished.
    fn add(self: &Arc<Latch>) -> Box<dyn FnOnce() + Send> {
        *self.missing.lock() += 1;
        let latch = self.clone();
        Box::new(move || {
            *latch.missing.lock() -= 1;
            latch.changed.notify_all();
        })
    }

    pub(super) fn is_open(&self) -> bool {
        *self.missing.lock() == 0
    }

    fn wait(&self) {
        let mut missing = self.missing.lock();
        while *missing > 0 {
            missing = self.changed.wait(missing);
        }
    }
}

impl EventLoop {
    /// Closes the node, on the worker thread. Waits for the program's running callbacks. If the
    /// loop ended with an error, nothing more is written: the records of its last turn may be
    /// incomplete.
    pub(in crate::runtime) fn close(
        mut self,
        loop_result: Result<()>,
        directory: Directory,
        completion_thread: JoinHandle<()>,
    ) -> Result<()> {
        if let Err(error) = loop_result {
            tracing::error!(%error, "the node closes itself");
            self.failure = Some(error);
            self.publish_node();
        }
        let machines = self.end_groups();
        machines.wait();
        self.node.timers.close();
        self.node.control.close();
        self.close_checkpoint_store();
        if let Some(calls) = &self.connector_calls {
            calls.close();
        }
        self.node.background.stop();
        // The threads that would have deleted old snapshots have ended.
        self.node.snapshots.collect_quietly();
        self.node.program_storages.close();
        self.node.system.join();
        self.node.machine_threads.stop();
        // State machines and background threads produce completions, so this thread stops last.
        self.node.completions.stop();
        // Panics in the program's code are caught and logged where they happen.
        let _ = completion_thread.join();
        for state in lingering::on_disk(self.node.state_owner) {
            let group = state.group_id;
            let end = if lingering::is_barred(state) { "process" } else { "last callback" };
            tracing::info!(group, "the directory stays locked until the {end} has ended");
            lingering::keep(state, directory.keep_locked());
        }
        self.close_log().and(directory.release())
    }

    /// Waits for the calls to the program's checkpoint store. If one hangs, `close` completes with
    /// an error, and this thread keeps the directory locked until the call returns.
    fn close_checkpoint_store(&self) {
        let Some(store) = &self.node.checkpoint_store else { return };
        let jobs = &self.node.background;
        store.close(&[&jobs.log_maintenance, &jobs.log_reads, &jobs.replica_openings], |hang| {
            let message = format!(
                "{hang}: the node is closed, but its directory and its store stay in use until the \
                 call returns or this process ends"
            );
            self.node.set_closed_early(Error::unknown(Code::StorageFailed, message));
        });
    }

    /// Completes every call, schedules every state machine to be dropped, and shuts down the
    /// blocking connections. Returns a latch that opens when the last state machine is dropped. A
    /// second call only returns the latch.
    pub(super) fn end_groups(&mut self) -> Arc<Latch> {
        if let Some(machines) = &self.shutdown.machines {
            return machines.clone();
        }
        self.stop_groups();
        let machines = Arc::new(Latch::default());
        self.shutdown.machines = Some(machines.clone());
        for (_, hosted) in std::mem::take(&mut self.groups) {
            self.close_machine(&hosted, machines.add());
        }
        self.node.events.history().end();
        self.node.connections.cut();
        self.abort_receptions();
        self.node.program_storages.begin_close();
        machines
    }

    /// Begins to close the node. Leadership of its groups is handed over first, so that they need
    /// not wait for an election timeout.
    pub(super) fn begin_closing(&mut self) {
        self.shutdown.begun = true;
        for key in self.keys_of_running_groups() {
            self.hand_over(key);
        }
    }

    /// Transfers the leadership of a group, if this node has it and another member is ready.
    /// Returns whether a transfer has begun.
    fn hand_over(&mut self, key: GroupKey) -> bool {
        self.step(key, Event::HandOver);
        let begun = self.is_handing_over(key);
        if begun {
            let until = self.ticks.count() + self.node.options.election_ticks;
            self.shutdown.handing_over.push((key, until));
        }
        begun
    }

    fn is_handing_over(&self, key: GroupKey) -> bool {
        match self.groups.get(&key).map(|hosted| &hosted.stage) {
            Some(Stage::Running(replica)) => replica.is_handing_over(),
            _ => false,
        }
    }

    /// Stops a group, after handing over its leadership.
    pub(super) fn leave_group(&mut self, key: GroupKey) {
        if !self.hand_over(key) {
            self.stop_group(key);
        }
    }

    /// Stops the groups whose leadership transfer has finished or timed out. Returns whether the
    /// node may close.
    pub(super) fn may_close(&mut self) -> bool {
        let (ticks, has_failed) = (self.ticks.count(), self.failure.is_some());
        for (key, until) in std::mem::take(&mut self.shutdown.handing_over) {
            if self.is_handing_over(key) && ticks < until && !has_failed {
                self.shutdown.handing_over.push((key, until));
            } else if !self.shutdown.begun {
                self.stop_group(key);
            }
        }
        self.shutdown.begun && self.shutdown.handing_over.is_empty()
    }

    /// Completes every pending call. The inbox accepts nothing new.
    fn stop_groups(&mut self) {
        self.node.inbox.close();
        let mut last = Taken::default();
        self.node.inbox.take(&mut last);
        for command in last.commands.drain(..) {
            self.last_command(command);
        }
        for (key, timeout_ticks, proposals) in last.proposals.drain(..) {
            self.step(key, Event::Propose { proposals, timeout_ticks });
        }
        let keys: Vec<_> = self.groups.keys().copied().collect();
        for key in keys {
            self.step(key, Event::Stop { error: closed() });
            self.execute_effects();
            self.withdraw(key, closed());
        }
        self.fail_forgetting(&closed());
        self.drop_refreshes();
        self.deliver();
    }

    /// Handles a command that arrived while the node was closing.
    fn last_command(&mut self, command: Command) {
        match command {
            Command::StartGroup { group, machine } => {
                group.put_out_of_service(closed());
                self.start_group(group, machine);
            }
            // All groups stop now.
            Command::StopGroup { .. } => {}
            command => self.command(command),
        }
    }

    /// Makes the last records durable and closes the log.
    pub(super) fn close_log(mut self) -> Result<()> {
        if let Some(finished) = self.node.take_finished_maintenance() {
            self.log.finish_maintenance(finished?)?;
        }
        if let Some(failure) = self.failure.take() {
            // Records in memory cannot become durable any more. Dropping the log closes its files.
            return Err(failure);
        }
        self.remember_peers();
        if let Some(barrier) = self.log.begin_barrier() {
            let finished = barrier.run();
            self.log.finish_barrier(finished)?;
        }
        self.log.close()
    }
}
