//! Background jobs: potentially slow work, on dedicated threads.
//!
//! Each kind of job has a thread limit. Threads start on demand and exit when idle.

use std::collections::VecDeque;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::request_slots;
use super::system::System;
use crate::os::lock::{Condvar, Mutex, MutexGuard};
use crate::types::error::{Code, Error, Result};

/// Limit on queued jobs of one kind that peers can request.
const WAITING_MAX: usize = 16;
/// Limit on scheduled backups and prunes in progress, including those whose archive hangs.
pub(in crate::runtime) const SCHEDULED_JOBS_MAX: usize = 64;
/// How long a node that closes waits for an audit of its snapshots.
const AUDIT_WAIT_MAX: Duration = Duration::from_secs(3);

/// The background jobs of a node, by kind. Kinds that could wait for each other have separate
/// threads.
pub(in crate::runtime) struct Background {
    /// Reads the log for lagging followers and state machines.
    pub(in crate::runtime) log_reads: Arc<Jobs>,
    /// Opens replicas, which read their entries from the checkpoint store for that.
    pub(in crate::runtime) replica_openings: Arc<Jobs>,
    /// Prepares and recycles journal segments, and moves entries into sled.
    pub(in crate::runtime) log_maintenance: Arc<Jobs>,
    /// Saves snapshots, and deletes old ones. This must not wait for a peer, or the log could not
    /// be compacted.
    pub(in crate::runtime) snapshots_saved: Arc<Jobs>,
    /// Checks that the stored snapshots still exist. This must not wait for a save. Its thread
    /// has a system of its own, so that the node can close without it.
    pub(in crate::runtime) snapshot_audit: Arc<Jobs>,
    /// Sends snapshots.
    pub(in crate::runtime) snapshots_out: Arc<Jobs>,
    /// Receives snapshots. With a shared pool, two nodes that send to each other could deadlock.
    pub(in crate::runtime) snapshots_in: Arc<Jobs>,
    /// Writes backups. An archive may be slow or hang, and must not hold up the snapshots.
    pub(in crate::runtime) backups: Arc<Jobs>,
    /// Starts the scheduled backups and prunes that are due.
    pub(in crate::runtime) backup_timer: Arc<Jobs>,
    /// Runs them.
    pub(in crate::runtime) backup_schedule: Arc<Jobs>,
    /// Writes the states that those wait for.
    pub(in crate::runtime) scheduled_backups: Arc<Jobs>,
    /// Queries the identity of nodes that are to be added. This must not wait for a snapshot, which
    /// may take hours.
    pub(in crate::runtime) identify: Arc<Jobs>,
    /// Serves `raftctl` requests, which may block indefinitely.
    pub(in crate::runtime) control: Arc<Jobs>,
    /// Serves requests forwarded by other nodes. They must not exhaust the threads that serve this
    /// node's health checks.
    pub(in crate::runtime) control_of_peers: Arc<Jobs>,
}

impl Background {
    pub(in crate::runtime) fn new(
        system: &Arc<dyn System>,
        audit_system: &Arc<dyn System>,
        transfers_max: usize,
    ) -> Background {
        Background {
            log_reads: Jobs::new(system, "libraft-reader", 1),
            replica_openings: Jobs::new(system, "libraft-opener", 2),
            log_maintenance: Jobs::new(system, "libraft-journal", 1),
            snapshots_saved: Jobs::new(system, "libraft-save", 4),
            snapshot_audit: Jobs::new(audit_system, "libraft-audit", 1),
            snapshots_out: Jobs::new(system, "libraft-snap-tx", transfers_max),
            snapshots_in: Jobs::new(system, "libraft-snap-rx", transfers_max),
            backups: Jobs::new(system, "libraft-backup", 2),
            backup_timer: Jobs::new(system, "libraft-timer", 1),
            backup_schedule: Jobs::new(system, "libraft-archive", SCHEDULED_JOBS_MAX),
            scheduled_backups: Jobs::new(system, "libraft-backup", SCHEDULED_JOBS_MAX),
            identify: Jobs::new(system, "libraft-peer-id", 16),
            control: Jobs::new(system, "libraft-control", request_slots::THREADS_MAX),
            control_of_peers: Jobs::new(
                system,
                "libraft-remote",
                request_slots::THREADS_OF_PEERS_MAX,
            ),
        }
    }

    /// Stops all jobs, and blocks until they have ended. An audit that hangs is abandoned, since it
    /// only reads.
    pub(in crate::runtime) fn stop(&self) {
        let audit = &self.snapshot_audit;
        self.all()
            .into_iter()
            .filter(|jobs| !Arc::ptr_eq(jobs, audit))
            .for_each(|jobs| jobs.stop());
        match audit.stop_within(AUDIT_WAIT_MAX) {
            true => audit.system.join(),
            false => tracing::warn!("the snapshot directory hangs; the node closes without it"),
        }
    }

    pub(in crate::runtime) fn all(&self) -> [&Arc<Jobs>; 14] {
        [
            &self.log_reads,
            &self.replica_openings,
            &self.log_maintenance,
            &self.snapshots_saved,
            &self.snapshot_audit,
            &self.snapshots_out,
            &self.snapshots_in,
            &self.backups,
            &self.backup_timer,
            &self.backup_schedule,
            &self.scheduled_backups,
            &self.identify,
            &self.control,
            &self.control_of_peers,
        ]
    }
}

type Job = Box<dyn FnOnce() + Send>;

/// Jobs of one kind.
pub(in crate::runtime) struct Jobs {
    system: Arc<dyn System>,
    thread_name: &'static str,
    threads_max: usize,
    state: Mutex<State>,
    thread_ended: Condvar,
}

#[derive(Default)]
struct State {
    /// Each with its number.
    waiting: VecDeque<(u64, Job)>,
    next_number: u64,
    /// Why the last thread could not be started, if it could not.
    spawn_failure: Option<Error>,
    threads: usize,
    /// When the last job began, until a thread finds none.
    begun_at: Option<Instant>,
    stopped: bool,
}

impl State {
    fn shortage(&self) -> Option<Error> {
        self.spawn_failure.clone().filter(|_| self.threads == 0 && !self.waiting.is_empty())
    }
}

impl Jobs {
    pub(in crate::runtime) fn new(
        system: &Arc<dyn System>,
        thread_name: &'static str,
        threads_max: usize,
    ) -> Arc<Jobs> {
        Arc::new(Jobs {
            system: system.clone(),
            thread_name,
            threads_max,
            state: Mutex::default(),
            thread_ended: Condvar::new(),
        })
    }

    /// Runs `job` as soon as a thread is free. After `stop` the job is dropped.
    pub(in crate::runtime) fn run(self: &Arc<Jobs>, job: impl FnOnce() + Send + 'static) {
        self.push(Box::new(job));
    }

    /// Like `run`, but drops the job if no thread is running and none can be started.
    pub(in crate::runtime) fn try_run(
        self: &Arc<Jobs>,
        job: impl FnOnce() + Send + 'static,
    ) -> Result<()> {
        let number = self.push(Box::new(job));
        let mut state = self.state.lock();
        let Some(error) = state.shortage() else { return Ok(()) };
        let position = state.waiting.iter().position(|(waiting, _)| *waiting == number);
        let dropped = position.and_then(|position| state.waiting.remove(position));
        drop(state);
        dropped.map_or(Ok(()), |_| Err(error))
    }

    /// Returns the number of the job.
    fn push(self: &Arc<Jobs>, job: Job) -> u64 {
        let mut state = self.state.lock();
        state.next_number += 1;
        let number = state.next_number;
        if !state.stopped {
            state.waiting.push_back((number, job));
            self.start_thread(state);
        }
        number
    }

    /// Why the queued jobs have no thread, if that is so.
    pub(in crate::runtime) fn shortage(&self) -> Option<Error> {
        self.state.lock().shortage()
    }

    /// Like `run`, but drops the job and returns false if the queue is full.
    pub(in crate::runtime) fn run_unless_full(
        self: &Arc<Jobs>,
        job: impl FnOnce() + Send + 'static,
    ) -> bool {
        if self.is_full() {
            return false;
        }
        self.run(job);
        true
    }

    pub(in crate::runtime) fn is_full(&self) -> bool {
        self.state.lock().waiting.len() >= WAITING_MAX
    }

    /// Whether a job waits until another one ends, since no further thread may or can be started.
    pub(in crate::runtime) fn is_crowded(&self) -> bool {
        let state = self.state.lock();
        (state.threads == self.threads_max || state.spawn_failure.is_some())
            && !state.waiting.is_empty()
    }

    /// Starts a thread if jobs are queued and an earlier spawn has failed. Called at every tick.
    pub(in crate::runtime) fn start_missing_thread(self: &Arc<Jobs>) {
        let state = self.state.lock();
        if (state.threads == 0 || state.spawn_failure.is_some()) && !state.waiting.is_empty() {
            self.start_thread(state);
        }
    }

    fn start_thread(self: &Arc<Jobs>, mut state: MutexGuard<'_, State>) {
        if state.threads == self.threads_max {
            return;
        }
        state.threads += 1;
        drop(state);
        let jobs = self.clone();
        if let Err(error) = self.system.spawn(self.thread_name, Box::new(move || jobs.work())) {
            let mut state = self.state.lock();
            state.threads -= 1;
            state.spawn_failure = Some(error);
            drop(state);
            self.thread_ended.notify_all();
        }
    }

    /// Drops the queued jobs, and blocks until the threads have exited. Running jobs must already
    /// have been told to stop.
    pub(in crate::runtime) fn stop(&self) {
        self.begin_stop();
        let mut state = self.state.lock();
        while state.threads > 0 {
            state = self.thread_ended.wait(state);
        }
    }

    /// Like `stop`, but blocks for at most `timeout`. Returns whether the threads have exited.
    pub(in crate::runtime) fn stop_within(&self, timeout: Duration) -> bool {
        self.begin_stop();
        let deadline = self.system.now() + timeout;
        let mut state = self.state.lock();
        while state.threads > 0 {
            let left = deadline.saturating_duration_since(self.system.now());
            if left.is_zero() {
                return false;
            }
            state = self.thread_ended.wait_timeout(state, left);
        }
        true
    }

    /// For how long the current job has been running, if there is only one thread.
    pub(in crate::runtime) fn running_for(&self) -> Duration {
        let begun_at = self.state.lock().begun_at;
        begun_at.map_or(Duration::ZERO, |at| self.system.now().saturating_duration_since(at))
    }

    /// How many jobs have left the queue.
    pub(in crate::runtime) fn begun_count(&self) -> u64 {
        let state = self.state.lock();
        state.next_number - state.waiting.len() as u64
    }

    pub(in crate::runtime) fn thread_count(&self) -> usize {
        self.state.lock().threads
    }

    /// Whether none of its threads is running.
    pub(in crate::runtime) fn is_idle(&self) -> bool {
        self.state.lock().threads == 0
    }

    /// Drops the queued jobs, and refuses new ones.
    pub(in crate::runtime) fn begin_stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        let dropped = std::mem::take(&mut state.waiting);
        drop(state);
        for job in dropped {
            // A job may own the program's objects, whose destructors may panic.
            let _ = catch_unwind(AssertUnwindSafe(|| drop(job)));
        }
    }

    fn work(&self) {
        loop {
            let mut state = self.state.lock();
            state.spawn_failure = None;
            let Some((_, job)) = state.waiting.pop_front() else {
                (state.threads, state.begun_at) = (state.threads - 1, None);
                self.thread_ended.notify_all();
                return;
            };
            state.begun_at = Some(self.system.now());
            drop(state);
            if catch_unwind(AssertUnwindSafe(job)).is_err() {
                tracing::error!(thread = self.thread_name, "a background job panicked");
            }
        }
    }
}

/// Runs `work`, and turns a panic into an error, so that the caller always gets a result.
pub(in crate::runtime) fn catch_panic<T>(
    what: &str,
    work: impl FnOnce() -> Result<T>,
) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| {
        Err(Error::unknown(Code::Panicked, format!("{what} panicked; what it did is not known")))
    })
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::super::system::OperatingSystem;
    use super::*;

    #[test]
    fn a_node_closes_without_an_audit_that_hangs() {
        let [system, of_audit]: [Arc<dyn System>; 2] =
            [(); 2].map(|()| Arc::new(OperatingSystem::default()) as _);
        let background = Background::new(&system, &of_audit, 1);
        let ((begun, has_begun), (_release, released)) = (mpsc::channel(), mpsc::channel::<()>());
        background.snapshot_audit.run(move || {
            begun.send(()).unwrap();
            let _ = released.recv_timeout(Duration::from_secs(60));
        });
        has_begun.recv().unwrap();
        background.stop();
        system.join();
        assert!(!background.snapshot_audit.is_idle());
    }
}
