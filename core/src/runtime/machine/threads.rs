//! The threads that call state machines.
//!
//! A callback may block indefinitely, because of an hour-long restore or a bug. Only its own group
//! is delayed, because more threads start when a queue has waited for a whole tick.
//! Hundreds of slow callbacks still make a long line, so a store, whose leases depend on prompt
//! applies, has a pool of its own. So do concurrent queries, which would otherwise take the threads
//! that apply.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use super::queue::MachineQueue;
use crate::deliberate::{Bug, is_on};
use crate::machine::ThreadPool;
use crate::os::lock::{Condvar, Mutex};
use crate::os::process::SignalMask;
use crate::runtime::calls::completions::Completions;
use crate::runtime::calls::inbox::Inbox;
use crate::runtime::system::spawn::spawn;
use crate::types::error::Result;

/// Limit on the threads of a pool. If this many callbacks block at the same time, other groups are
/// delayed too.
const THREADS_MAX: usize = 256;
/// The same for the concurrent queries of all groups.
const QUERY_THREADS_MAX: usize = 64;

const APPLY_THREAD: &str = "libraft-apply";
const QUERY_THREAD: &str = "libraft-query";

/// What a thread does for a state machine.
pub(in crate::runtime) enum MachineJob {
    Requests(Arc<MachineQueue>),
    ConcurrentQuery(Arc<MachineQueue>),
}

impl MachineJob {
    /// Returns the inbox if the event loop has yet to learn of an answer in it.
    #[must_use]
    pub(in crate::runtime) fn run(self) -> Option<Arc<Inbox>> {
        match self {
            MachineJob::Requests(queue) => return queue.work(),
            MachineJob::ConcurrentQuery(queue) => queue.run_concurrent_query(),
        }
        None
    }

    fn is_reserved(&self) -> bool {
        matches!(self, MachineJob::Requests(queue) if queue.pool == ThreadPool::Reserved)
    }
}

pub(in crate::runtime) struct MachineThreads {
    common: Arc<RunQueue>,
    /// The common pool does its work until it has a thread. In a simulator it never has.
    reserved: Arc<RunQueue>,
    queries: Arc<RunQueue>,
    /// A queue of the reserved pool may be waiting in the common one.
    has_misplaced: AtomicBool,
}

/// The jobs that need a thread. A group has only a few, so the number of groups bounds them.
struct RunQueue {
    state: Mutex<PoolState>,
    arrived: Condvar,
    completions: Arc<Completions>,
    stack_bytes: u64,
}

#[derive(Default)]
struct PoolState {
    waiting: VecDeque<MachineJob>,
    /// Counts the jobs that threads have taken.
    taken: u64,
    /// What `taken` was at the last tick, if a queue waited then.
    taken_at_tick: Option<u64>,
    threads: Vec<JoinHandle<()>>,
    /// How many of them are in no callback.
    idle: usize,
    stopped: bool,
}

impl MachineThreads {
    pub(in crate::runtime) fn new(
        completions: &Arc<Completions>,
        stack_bytes: u64,
    ) -> MachineThreads {
        let pool = || {
            Arc::new(RunQueue {
                state: Mutex::default(),
                arrived: Condvar::default(),
                completions: completions.clone(),
                stack_bytes,
            })
        };
        let has_misplaced = AtomicBool::new(false);
        MachineThreads { common: pool(), reserved: pool(), queries: pool(), has_misplaced }
    }

    pub(super) fn schedule(&self, queue: Arc<MachineQueue>) {
        let job = MachineJob::Requests(queue);
        if !job.is_reserved() {
            self.common.schedule(job);
        } else if self.reserved.is_running() {
            self.reserved.schedule(job);
        } else {
            self.common.schedule(job);
            self.has_misplaced.store(true, Ordering::Release);
        }
    }

    pub(super) fn schedule_query(&self, queue: Arc<MachineQueue>) {
        // A simulator has no threads, and takes its jobs from the common pool.
        let pool = if self.common.is_running() { &self.queries } else { &self.common };
        pool.schedule(MachineJob::ConcurrentQuery(queue));
    }

    /// Starts a thread for each query that has none. Call it on the event loop.
    pub(super) fn start_query_threads(&self) -> Result<()> {
        loop {
            let state = self.queries.state.lock();
            let is_full = state.threads.len() == QUERY_THREADS_MAX;
            if state.waiting.len() <= state.idle || is_full || state.stopped {
                return Ok(());
            }
            drop(state);
            self.queries.add_thread(QUERY_THREAD)?;
        }
    }

    /// Returns the job that has waited longest, without blocking.
    pub(in crate::runtime) fn try_next(&self) -> Option<MachineJob> {
        self.common.state.lock().waiting.pop_front()
    }

    /// Starts one more thread.
    pub(in crate::runtime) fn add_thread(&self) -> Result<()> {
        self.common.add_thread(APPLY_THREAD)
    }

    /// Called at every tick: starts the threads that are missing.
    pub(in crate::runtime) fn start_missing(&self) -> Result<()> {
        if self.common.is_running() && self.has_misplaced.swap(false, Ordering::Acquire) {
            self.fill_reserved()
                .inspect_err(|_| self.has_misplaced.store(true, Ordering::Release))?;
        }
        self.common
            .start_missing()
            .and(self.reserved.start_missing())
            .and(self.start_query_threads())
    }

    fn fill_reserved(&self) -> Result<()> {
        if !self.reserved.is_running() {
            self.reserved.add_thread(APPLY_THREAD)?;
        }
        let mut common = self.common.state.lock();
        let (misplaced, others): (VecDeque<_>, _) =
            common.waiting.drain(..).partition(MachineJob::is_reserved);
        common.waiting = others;
        drop(common);
        for job in misplaced {
            self.reserved.schedule(job);
        }
        Ok(())
    }

    /// Lets the threads exit once no queue is waiting, and blocks until they have.
    pub(in crate::runtime) fn stop(&self) {
        // The end of a query may give the other pools a state machine to drop.
        self.queries.stop();
        self.reserved.stop();
        self.common.stop();
    }
}

impl RunQueue {
    fn is_running(&self) -> bool {
        let state = self.state.lock();
        !state.threads.is_empty() && !state.stopped
    }

    fn schedule(&self, job: MachineJob) {
        self.state.lock().waiting.push_back(job);
        self.arrived.notify_one();
    }

    /// The body of a pool thread.
    fn run(&self) {
        while let Some(job) = self.next() {
            if let Some(inbox) = job.run() {
                self.pass_on(&inbox);
            }
            self.state.lock().idle += 1;
        }
    }

    /// Does what follows from an answer, unless another job needs this thread. A completion may
    /// block, so the last idle thread calls none.
    fn pass_on(&self, inbox: &Inbox) {
        let state = self.state.lock();
        let spare_threads = state.idle.checked_sub(state.waiting.len());
        drop(state);
        match spare_threads {
            None => inbox.wake(),
            Some(0) => inbox.assist(),
            Some(_) => self.completions.assist(inbox),
        }
    }

    fn add_thread(self: &Arc<RunQueue>, name: &str) -> Result<()> {
        let threads = self.clone();
        // The caller runs the event loop, so it has the node's mask.
        let mut state = self.state.lock();
        let thread = spawn(name, self.stack_bytes, SignalMask::current(), move || threads.run())?;
        state.threads.push(thread);
        state.idle += 1;
        Ok(())
    }

    /// Starts more threads if a queue waits, and all have been in one callback since the last tick.
    /// One that only lacks a processor is not helped by another.
    fn start_missing(self: &Arc<RunQueue>) -> Result<()> {
        let mut state = self.state.lock();
        let now = (!state.waiting.is_empty() && state.idle == 0).then_some(state.taken);
        let is_stuck = now.is_some() && state.taken_at_tick == now;
        state.taken_at_tick = now;
        // A simulator has no threads at all, and does their work itself.
        let may_grow = (1..THREADS_MAX).contains(&state.threads.len()) && !state.stopped;
        let count = growth(state.threads.len(), state.waiting.len());
        drop(state);
        if !is_stuck || !may_grow || is_on(Bug::LetABlockedMachineStopTheOthers) {
            return Ok(());
        }
        (0..count).try_for_each(|_| self.add_thread(APPLY_THREAD))
    }

    fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        let threads = std::mem::take(&mut state.threads);
        drop(state);
        self.arrived.notify_all();
        for thread in threads {
            // Panics in the program's code are caught and logged where they happen.
            let _ = thread.join();
        }
    }

    fn next(&self) -> Option<MachineJob> {
        let mut state = self.state.lock();
        loop {
            if let Some(job) = state.waiting.pop_front() {
                state.taken += 1;
                state.idle -= 1;
                return Some(job);
            }
            if state.stopped {
                return None;
            }
            state = self.arrived.wait(state);
        }
    }
}

/// How many threads a stuck pool starts. It grows by half, because groups that share a database
/// block together, and the queue of a healthy group may be behind all of theirs.
fn growth(threads: usize, waiting: usize) -> usize {
    threads.div_ceil(2).min(waiting).min(THREADS_MAX.saturating_sub(threads))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dozen_rounds_give_each_blocked_group_a_thread_up_to_the_limit() {
        let threads_for = |blocked| (0..12).fold(2, |now, _| now + growth(now, blocked - now));
        assert_eq!([3, 64, 10_000].map(threads_for), [3, 64, THREADS_MAX]);
    }
}
