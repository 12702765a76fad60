//! The node's log: records go in, and barriers make them durable. A failure is final.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Observer;
use super::groups::HostedGroup;
use super::maintenance::MaintenanceRunner;
use crate::directory::{Mark, Presence};
use crate::log::{Barrier, FinishedBarrier, Log, LogId, Lsn, Record};
use crate::replica::Effects;
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::node::NodeHandle;
use crate::transport::Transport;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::status::NodeStatus;

pub struct LogDisk {
    node: Arc<NodeHandle>,
    /// The root of the data directory.
    data: Arc<dyn crate::disk::Disk>,
    log: Log,
    /// The id under which the log keeps the node's own records.
    own_records: LogId,
    /// Why the node is out of service, if it is.
    failure: Option<Error>,
    /// The event loop has panicked, so the log may be inconsistent, and could panic again.
    is_abandoned: bool,
    observer: Option<Observer>,
    /// The tick at which the positions of the peers were last appended to the log.
    remembered_at: Option<u64>,
    /// When the running barrier began.
    barrier_since: Option<Instant>,
    /// The hanging disk has already been logged.
    hang_is_reported: bool,
    /// Effects whose records are not durable yet, in ascending order: their end position in the
    /// journal, their group, and their number.
    effects: VecDeque<(Lsn, GroupKey, u64)>,
    maintenance: MaintenanceRunner,
}

impl LogDisk {
    pub fn new(
        node: Arc<NodeHandle>,
        data: Arc<dyn crate::disk::Disk>,
        presence: Presence,
        log: Log,
        own_records: LogId,
    ) -> LogDisk {
        LogDisk {
            maintenance: MaintenanceRunner::new(node.clone(), presence),
            node,
            data,
            log,
            own_records,
            failure: None,
            is_abandoned: false,
            observer: None,
            remembered_at: None,
            barrier_since: None,
            hang_is_reported: false,
            effects: VecDeque::new(),
        }
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    pub fn log_mut(&mut self) -> &mut Log {
        &mut self.log
    }

    /// Appends a replica's records, in memory. The next barrier writes them.
    pub fn append(&mut self, hosted: &mut HostedGroup, effects: &mut Effects<Call>) {
        if self.is_abandoned {
            effects.records.clear();
        }
        if effects.records.is_empty() {
            return;
        }
        let Some(log_id) = hosted.held().map(|held| held.log_id) else { return };
        let mut position = 0;
        for record in effects.records.drain(..) {
            if let Some(observe) = &mut self.observer {
                observe(hosted.id(), self.log.status().appended_lsn + 1, &record);
            }
            hosted.note_record(&record);
            position = self.log.append(log_id, record, effects.must_sync);
        }
        if effects.must_sync {
            hosted.require_durable(position);
        }
        let ascends = self.effects.back().is_none_or(|(last, ..)| *last <= position);
        assert!(ascends, "effects become durable in the order in which they were made");
        self.effects.push_back((position, hosted.handle().key, effects.number));
    }

    /// `ticks` is the count of the node's ticks.
    pub fn begin_barrier(&mut self, network: &mut Transport, ticks: u64) -> Option<Barrier> {
        if self.failure.is_some() || !self.log.wants_barrier() {
            return None;
        }
        // Every acknowledgement changes a peer's position. Recording them only once per tick keeps
        // that off the proposal path.
        // Nothing may follow a seal: each node's seal would change its position, and so unseal the
        // others.
        if self.remembered_at != Some(ticks)
            && !self.log.is_sealed()
            && self.remember_peers(network)
        {
            self.remembered_at = Some(ticks);
        }
        let now = self.node.system().now();
        let barrier = self.log.begin_barrier();
        self.maintenance.note_busy(now);
        self.barrier_since = barrier.as_ref().map(|_| now);
        barrier
    }

    /// Appends the peers' positions to the log, and returns whether they have changed. They let
    /// this node detect a peer that was rolled back.
    fn remember_peers(&mut self, network: &mut Transport) -> bool {
        let Some(records) = network.take_peer_records() else { return false };
        self.log.append(self.own_records, Record::Meta(records.into()), false);
        true
    }

    /// Returns the position up to which the journal is durable.
    pub fn finish_barrier(&mut self, finished: FinishedBarrier) -> Result<Lsn> {
        self.maintenance.check_again();
        if let Some(length) = self.waited() {
            self.node.monitor().observe_sync(length);
            if std::mem::take(&mut self.hang_is_reported) {
                let seconds = length.as_secs_f64();
                tracing::info!("the disk of this node answers again, after {seconds:.1} s");
            }
        }
        self.barrier_since = None;
        self.log.finish_barrier(finished)
    }

    /// The group and the number of the next effects whose records end at or before `durable`.
    pub fn next_persisted(&mut self, durable: Lsn) -> Option<(GroupKey, u64)> {
        let &(position, key, number) = self.effects.front()?;
        assert!(durable <= self.log.durable_lsn(), "nothing is acknowledged before its barrier");
        if position > durable {
            return None;
        }
        self.effects.pop_front();
        Some((key, number))
    }

    /// Collects the result of maintenance, and starts the next job that is due.
    pub fn maintain(&mut self, network: &mut Transport) -> Result<()> {
        self.maintenance.finish(&mut self.log)?;
        if self.failure.is_none() && self.maintenance.may_be_due() {
            if self.maintenance.is_node_idle() && !self.log.is_sealed() {
                self.remember_peers(network);
            }
            self.maintenance.begin(&mut self.log);
        }
        Ok(())
    }

    pub fn tick(&mut self, now: Instant) {
        self.maintenance.tick(&mut self.log, now);
    }

    /// Why the files of the log could not be checked. A node that is out of service does not try.
    pub fn shortage(&self) -> Option<Error> {
        self.failure.is_none().then(|| self.maintenance.shortage())?
    }

    pub fn failure(&self) -> Option<&Error> {
        self.failure.as_ref()
    }

    /// Nothing is written from now on.
    pub fn fail(&mut self, error: Error) {
        self.failure = Some(error);
    }

    /// Like `fail`, after a panic of the event loop: the log is not even changed in memory.
    pub fn abandon(&mut self, error: Error) {
        self.is_abandoned = true;
        self.fail(error);
    }

    /// Marks the data directory after a member has reported that it must not vote, and returns the
    /// failure of the node, if that is new. This blocks the loop for one sync, so that the mark is
    /// durable before a program learns of the failure and restarts the node.
    pub fn mark_directory(&self, mark: Mark) -> Result<()> {
        let code = self.failure.as_ref().map(|failure| failure.code);
        if matches!(code, Some(Code::WrongIdentity | Code::DirectoryInUse)) {
            // Every member repeats the report at every dial.
            return Ok(());
        }
        let mut error = mark.refusal(&*self.data);
        if let Err(failure) = mark.store(&*self.data) {
            error.message +=
                &format!(". Do not start it again: the mark is not durable ({failure})");
        }
        Err(error)
    }

    /// How long the running barrier has taken so far.
    fn waited(&self) -> Option<Duration> {
        self.barrier_since.map(|since| self.node.system().now().saturating_duration_since(since))
    }

    /// Whether the disk has been unresponsive for an election timeout.
    fn hangs(&self) -> bool {
        self.waited() >= Some(self.node.options().election_timeout())
    }

    pub fn has_disk_fault(&self) -> bool {
        self.failure.is_some() || self.hangs()
    }

    /// Logs a hanging disk, once.
    pub fn report_hang(&mut self) {
        if self.hang_is_reported || !self.hangs() {
            return;
        }
        self.hang_is_reported = true;
        tracing::warn!(
            node = self.node.identity().node_id,
            "{}: other members take over the leadership of its groups, and it resumes when the \
             disk answers",
            self.describe_hang()
        );
    }

    pub fn describe_hang(&self) -> String {
        let seconds = self.waited().unwrap_or_default().as_secs_f64();
        format!("the disk of this node has not answered for {seconds:.1} s")
    }

    pub fn fill_in(&self, status: &mut NodeStatus) {
        let log = self.log.status();
        status.journal_bytes = log.journal_bytes;
        status.checkpoint_bytes = log.checkpoint_bytes;
        status.segments = log.segments as u64;
        status.full = log.full;
        status.free_bytes = log.free_bytes;
        status.free_bytes_min = self.log.free_bytes_min();
        status.failure = self.failure.clone();
        status.disk_wait_ms = self.waited().unwrap_or_default().as_millis() as u64;
    }

    pub fn set_observer(&mut self, observer: Observer) {
        self.observer = Some(observer);
    }

    /// Shows the observer the last record of the log, which no replica has made.
    pub fn observe(&mut self, group_id: GroupId, record: &Record) {
        if let Some(observe) = &mut self.observer {
            observe(group_id, self.log.status().appended_lsn, record);
        }
    }

    /// Makes the last records durable and closes the log.
    pub fn close(mut self, network: &mut Transport) -> Result<()> {
        if !self.is_abandoned {
            self.maintenance.finish(&mut self.log)?;
        }
        if let Some(failure) = self.failure.take() {
            // Records in memory cannot become durable any more. Dropping the log closes its files.
            return Err(failure);
        }
        self.remember_peers(network);
        if let Some(barrier) = self.log.begin_barrier() {
            let finished = barrier.run();
            self.log.finish_barrier(finished)?;
        }
        self.log.close()
    }
}
