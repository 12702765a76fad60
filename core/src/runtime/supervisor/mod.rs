//! All work that may block is a job in one table, and hangs when it has made no progress for its
//! limit.
//!
//! A job runs in a [`Lane`]: a channel, and a quota of threads that start on demand and exit when
//! the channel is empty. Only those that read keys first wait a moment for another job, and not in
//! a simulator, which so runs all as its own tasks.
//! A call that blocks its caller's thread is only *watched*. Health and `close` read the table.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use crossbeam::channel::{Receiver, Sender, unbounded};

use super::system::System;
use crate::os::lock::Mutex;
pub(super) use crate::types::cancellation::POLL_INTERVAL;
use crate::types::error::{Code, Error, Result};
pub(super) use job::HANGS_AFTER;
use job::LastProgress;
pub(crate) use job::{Job, LatestJob};
pub(crate) use lane::Lane;
pub(super) use lane::{SCHEDULED_JOBS_MAX, STORAGE_CALLS_MAX};

mod job;
mod lane;

/// A lane whose jobs peers can request is full if this many wait.
const WAITING_MAX: usize = 16;

pub(crate) struct Supervisor {
    /// It starts only the threads of lanes, since `join` skips all of them if one hangs.
    system: Arc<dyn System>,
    transfers_max: usize,
    state: Mutex<SupervisorState>,
    /// The first panic that a job has not turned into its result.
    panic: OnceLock<Error>,
}

#[derive(Default)]
struct SupervisorState {
    /// The jobs that wait or run, oldest first.
    table: BTreeMap<u64, JobRow>,
    last_number: u64,
    lanes: BTreeMap<Lane, LaneQueue>,
    closing_since: Option<Instant>,
    is_stopped: bool,
}

struct JobRow {
    job: Job,
    /// It runs on its caller's thread.
    is_watched: bool,
}

struct LaneQueue {
    sender: Sender<QueuedJob>,
    receiver: Receiver<QueuedJob>,
    thread_count: usize,
    /// How many of those wait for a job.
    idle_count: usize,
    progress: Arc<LastProgress>,
}

struct QueuedJob {
    job: Job,
    body: Box<dyn FnOnce(&Job) + Send>,
}

/// Keeps a job in the table until it is dropped.
pub(crate) struct JobGuard {
    supervisor: Arc<Supervisor>,
    pub(crate) job: Job,
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        self.supervisor.remove(&self.job);
    }
}

impl Supervisor {
    pub(super) fn new(system: Arc<dyn System>, transfers_max: usize) -> Arc<Supervisor> {
        Arc::new(Supervisor {
            system,
            transfers_max,
            state: Mutex::default(),
            panic: OnceLock::new(),
        })
    }

    pub(crate) fn system(&self) -> &Arc<dyn System> {
        &self.system
    }

    /// Runs `body` as soon as its lane has a thread. After [`Supervisor::stop`], it is dropped.
    pub(crate) fn run(
        self: &Arc<Self>,
        lane: Lane,
        label: impl Into<Cow<'static, str>>,
        body: impl FnOnce(&Job) + Send + 'static,
    ) -> Job {
        let job = self.enqueue(lane, label.into(), Box::new(body));
        // The next tick tries again, and reports the failure.
        let _ = self.start_thread(lane);
        job
    }

    /// Like `run`, but drops `body` if its lane has no thread and none can be started.
    pub(crate) fn try_run(
        self: &Arc<Self>,
        lane: Lane,
        label: impl Into<Cow<'static, str>>,
        body: impl FnOnce(&Job) + Send + 'static,
    ) -> Result<Job> {
        let job = self.enqueue(lane, label.into(), Box::new(body));
        let Err(error) = self.start_thread(lane) else { return Ok(job) };
        let withdrawn = self.state.lock().lanes.get(&lane).and_then(|it| it.withdraw(&job));
        let Some(work) = withdrawn else { return Ok(job) };
        work.job.cancel();
        self.perform(work);
        Err(error)
    }

    /// Enters work in the table that needs no thread of its lane.
    pub(crate) fn watch(
        self: &Arc<Self>,
        lane: Lane,
        label: impl Into<Cow<'static, str>>,
    ) -> JobGuard {
        let job = self.state.lock().add(lane, label.into(), true, &self.system);
        job.begin();
        JobGuard { supervisor: self.clone(), job }
    }

    /// The jobs of a lane that have begun and are not over, oldest first.
    pub(crate) fn running(&self, lane: Lane) -> Vec<Job> {
        let state = self.state.lock();
        state.jobs_of(lane).filter(|job| !job.is_queued()).cloned().collect()
    }

    /// The jobs of a lane that hang, oldest first. One that was cancelled delays nothing.
    pub(crate) fn hanging(&self, lane: Lane) -> impl Iterator<Item = Job> {
        self.running(lane).into_iter().filter(|job| !job.is_cancelled() && job.hangs())
    }

    pub(crate) fn hang(&self, lane: Lane) -> Option<Job> {
        self.hanging(lane).next()
    }

    /// Reports progress of a lane whose job cannot do so itself, such as a deletion of snapshots.
    pub(super) fn report_progress(&self, lane: Lane) {
        if let Some(queue) = self.state.lock().lanes.get(&lane) {
            queue.progress.report();
        }
    }

    /// Whether a lane should get no more jobs that a peer or a client has requested.
    pub(crate) fn is_full(&self, lane: Lane) -> bool {
        self.state.lock().lanes.get(&lane).is_some_and(|it| it.sender.len() >= WAITING_MAX)
    }

    /// Notes the progress of all jobs, and starts the threads that a shortage has prevented.
    /// Returns an error for each lane that still has none. Called at every tick.
    pub(super) fn tick(self: &Arc<Self>) -> Vec<Error> {
        let now = self.system.now();
        let mut state = self.state.lock();
        for row in state.table.values() {
            row.job.idle_at(now);
        }
        // Each job refers to the progress of its lane.
        state.lanes.retain(|_, it| it.thread_count > 0 || Arc::strong_count(&it.progress) > 1);
        let waiting = state.lanes.iter().filter(|(_, queue)| !queue.sender.is_empty());
        let waiting: Vec<Lane> = waiting.map(|(lane, _)| *lane).collect();
        drop(state);
        waiting.into_iter().filter_map(|lane| self.start_thread(lane).err()).collect()
    }

    /// Fails once the library's own code has panicked in a job. The job's result never arrives, so
    /// the node must not continue.
    pub(super) fn check_no_panic(&self) -> Result<()> {
        self.panic.get().cloned().map_or(Ok(()), Err)
    }

    /// The node has begun to close.
    pub(super) fn begin_close(&self) {
        self.state.lock().closing_since.get_or_insert(self.system.now());
    }

    /// Whether the node has been closing for so long that a slow storage must not delay it further.
    pub(super) fn is_close_overdue(&self) -> bool {
        let closing_since = self.state.lock().closing_since;
        closing_since.is_some_and(|since| self.system.now() >= since + HANGS_AFTER)
    }

    /// Cancels all jobs, now and later, apart from those of the lanes that outlast the stop.
    pub(super) fn stop(&self) {
        let mut state = self.state.lock();
        state.is_stopped = true;
        for job in state.jobs_with_threads().filter(|job| !job.lane().outlasts_stop()) {
            job.cancel();
        }
        let stopped = state.lanes.iter().filter(|(lane, _)| !lane.outlasts_stop());
        let dropped: Vec<QueuedJob> = stopped.flat_map(|(_, it)| it.receiver.try_iter()).collect();
        drop(state);
        for work in dropped {
            self.perform(work);
        }
    }

    /// The oldest job that `close` must wait for.
    pub(super) fn awaited(&self) -> Option<Job> {
        let state = self.state.lock();
        let awaited = state.jobs_with_threads().find(|job| !is_abandoned(job));
        awaited.cloned()
    }

    /// Blocks until each job is over or may be abandoned, and logs one that takes long. Meanwhile
    /// it calls `check`, until that returns true.
    pub(super) fn wait(&self, mut check: impl FnMut() -> bool) {
        let mut is_checked = false;
        let mut is_logged = false;
        while let Some(job) = self.awaited() {
            is_checked = is_checked || check();
            if !is_logged && self.is_close_overdue() {
                tracing::warn!(job = job.label(), "closing the node waits for a job");
                is_logged = true;
            }
            job.wait(POLL_INTERVAL);
        }
    }

    /// Like `wait`, and joins the threads unless one was abandoned.
    pub(super) fn join(&self) {
        self.wait(|| true);
        let state = self.state.lock();
        let abandoned = state.jobs_with_threads().filter(|job| is_abandoned(job));
        let abandoned: Vec<Job> = abandoned.cloned().collect();
        drop(state);
        if abandoned.is_empty() {
            return self.system.join();
        }
        for job in abandoned {
            let lane = job.lane();
            let job = job.label();
            tracing::warn!(?lane, job, "the node closes without a job that hangs");
        }
    }

    /// The oldest call of the program's storages or connector that has not returned. Those of the
    /// last backup come last.
    pub(super) fn running_callback(&self) -> Option<Job> {
        let state = self.state.lock();
        let calls = state.jobs_with_threads().filter(|job| job.lane().calls_program());
        calls.min_by_key(|job| job.lane() == Lane::LastBackup).cloned()
    }

    fn enqueue(
        &self,
        lane: Lane,
        label: Cow<'static, str>,
        body: Box<dyn FnOnce(&Job) + Send>,
    ) -> Job {
        let mut state = self.state.lock();
        let job = state.add(lane, label, false, &self.system);
        let work = QueuedJob { job: job.clone(), body };
        if state.is_stopped && !lane.outlasts_stop() {
            drop(state);
            job.cancel();
            self.perform(work);
        } else {
            state.lanes[&lane].push(work);
        }
        job
    }

    /// Starts a thread if a job waits and the quota allows it. Fails if the lane then has none.
    fn start_thread(self: &Arc<Self>, lane: Lane) -> Result<()> {
        let (name, quota) = lane.threads(self.transfers_max);
        let mut state = self.state.lock();
        let Some(queue) = state.lanes.get_mut(&lane) else { return Ok(()) };
        if queue.sender.len() <= queue.idle_count || queue.thread_count == quota {
            return Ok(());
        }
        queue.thread_count += 1;
        let supervisor = self.clone();
        let receiver = queue.receiver.clone();
        drop(state);
        let work = Box::new(move || supervisor.work(lane, &receiver));
        let Err(error) = self.system.spawn(name, work) else { return Ok(()) };
        match self.state.lock().release_thread(lane) {
            0 => Err(error),
            _ => Ok(()),
        }
    }

    /// The body of a lane's thread.
    fn work(self: &Arc<Self>, lane: Lane, receiver: &Receiver<QueuedJob>) {
        loop {
            for work in receiver.try_iter() {
                self.perform(work);
            }
            if let Some(work) = self.await_job(lane, receiver) {
                // The next job may have counted on this thread. The next tick tries again.
                let _ = self.start_thread(lane);
                self.perform(work);
                continue;
            }
            // Jobs are sent under this lock, so none is left without a thread.
            let mut state = self.state.lock();
            if receiver.is_empty() {
                state.release_thread(lane);
                return;
            }
        }
    }

    /// A read of a key takes less time than the start of a thread.
    fn await_job(&self, lane: Lane, receiver: &Receiver<QueuedJob>) -> Option<QueuedJob> {
        let idle_time = self.system.idle_time();
        if lane != Lane::KeyRead || idle_time.is_zero() {
            return None;
        }
        self.state.lock().lane_with_thread(lane).idle_count += 1;
        let work = receiver.recv_timeout(idle_time).ok();
        self.state.lock().lane_with_thread(lane).idle_count -= 1;
        work
    }

    /// Runs a job, or drops it if it was cancelled. Either may run the program's code.
    fn perform(&self, QueuedJob { job, body }: QueuedJob) {
        job.begin();
        let run = || if job.is_cancelled() { drop(body) } else { body(&job) };
        if catch_unwind(AssertUnwindSafe(run)).is_err() {
            tracing::error!(job = job.label(), "a background job panicked");
            // A call of the program has a caller that notices the missing result.
            if !job.lane().calls_program() {
                self.panic.get_or_init(|| panicked(job.label()));
            }
        }
        self.remove(&job);
    }

    fn remove(&self, job: &Job) {
        self.state.lock().table.remove(&job.number());
        job.end();
    }
}

impl SupervisorState {
    fn add(
        &mut self,
        lane: Lane,
        label: Cow<'static, str>,
        is_watched: bool,
        system: &Arc<dyn System>,
    ) -> Job {
        let queue = self.lanes.entry(lane).or_insert_with(|| LaneQueue::new(system.now()));
        self.last_number += 1;
        let job = Job::new(self.last_number, lane, label, queue.progress.clone(), system.clone());
        self.table.insert(self.last_number, JobRow { job: job.clone(), is_watched });
        job
    }

    fn jobs_of(&self, lane: Lane) -> impl Iterator<Item = &Job> {
        self.table.values().map(|row| &row.job).filter(move |job| job.lane() == lane)
    }

    /// The jobs that have a thread of their lane, or wait for one.
    fn jobs_with_threads(&self) -> impl Iterator<Item = &Job> {
        self.table.values().filter(|row| !row.is_watched).map(|row| &row.job)
    }

    /// Returns how many threads the lane has left.
    fn release_thread(&mut self, lane: Lane) -> usize {
        let queue = self.lane_with_thread(lane);
        queue.thread_count -= 1;
        queue.thread_count
    }

    fn lane_with_thread(&mut self, lane: Lane) -> &mut LaneQueue {
        self.lanes.get_mut(&lane).expect("a lane with a thread is kept")
    }
}

impl LaneQueue {
    fn new(now: Instant) -> LaneQueue {
        let (sender, receiver) = unbounded();
        LaneQueue {
            sender,
            receiver,
            thread_count: 0,
            idle_count: 0,
            progress: Arc::new(LastProgress::new(now)),
        }
    }

    fn push(&self, work: QueuedJob) {
        assert!(self.sender.send(work).is_ok(), "a queue holds its own receiver");
    }

    /// Takes a job out of the channel, unless a thread has taken it.
    fn withdraw(&self, job: &Job) -> Option<QueuedJob> {
        let (mut own, others): (Vec<QueuedJob>, Vec<QueuedJob>) =
            self.receiver.try_iter().partition(|work| work.job.number() == job.number());
        for work in others {
            self.push(work);
        }
        own.pop()
    }
}

fn is_abandoned(job: &Job) -> bool {
    job.lane().may_abandon() && job.hangs() || job.lane() == Lane::LastBackup && job.is_cancelled()
}

/// Runs `work`, and turns a panic into an error, so that the caller always gets a result.
pub(crate) fn catch_panic<T>(what: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err(panicked(what)))
}

fn panicked(what: &str) -> Error {
    Error::unknown(Code::Panicked, format!("{what} panicked; what it did is not known"))
}

#[cfg(test)]
pub(super) mod tests;
