//! The event loop's locks, which decide which thread runs the loop.
//!
//! The *driver* sleeps in the poll, and runs the turns. That is the worker thread, except while it
//! writes and syncs a barrier. With a fast disk no other thread wakes up. If a barrier takes long,
//! the standby thread drives meanwhile, so heartbeats and elections never wait for a disk. During a
//! large barrier it does so at once, so that the network and the disk work at the same time.
//!
//! The state is locked only for a turn. In between, a thread that has left something in the inbox
//! may *assist*: it passes that to the replicas itself, instead of waking the driver.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::thread::Thread;
use std::time::{Duration, Instant};

use super::shutdown::CountdownLatch;
use super::{EventLoop, TurnOutcome};
use crate::os::lock::Mutex;
use crate::runtime::calls::inbox::Inbox;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{HANGS_AFTER, catch_panic};
use crate::transport::SocketPoll;
use crate::types::error::{Code, Error, Result};

/// A barrier of this size takes so long that waking the standby thread costs little in comparison.
const LARGE_BARRIER_BYTES: u64 = 256 << 10;

pub(in crate::runtime) struct LoopLock {
    /// `None` once the loop has ended. After a panic, the state may be inconsistent.
    event_loop: Mutex<Option<EventLoop>>,
    /// Taken before the state.
    driver: Mutex<Arc<SocketPoll>>,
    inbox: Arc<Inbox>,
    /// Incremented when a barrier begins and when it ends, so it is odd while one runs.
    barriers: AtomicU64,
    /// The value of `barriers` during the last large barrier.
    large_barrier: AtomicU64,
    /// The worker has finished its barrier and waits to drive again.
    wanted: AtomicBool,
    standby: OnceLock<Thread>,
    standby_parked: AtomicBool,
    stopped: AtomicBool,
    /// The standby thread runs the loop when a barrier takes longer than this. It notices within
    /// twice the time.
    standby_after: Duration,
}

impl LoopLock {
    pub(in crate::runtime) fn new(
        event_loop: EventLoop,
        poll: Arc<SocketPoll>,
        standby_after: Duration,
    ) -> Arc<LoopLock> {
        let loop_lock = Arc::new(LoopLock {
            inbox: event_loop.node().inbox().clone(),
            event_loop: Mutex::new(Some(event_loop)),
            driver: Mutex::new(poll),
            barriers: AtomicU64::new(0),
            large_barrier: AtomicU64::new(0),
            wanted: AtomicBool::new(false),
            standby: OnceLock::new(),
            standby_parked: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            standby_after,
        });
        let weak = Arc::downgrade(&loop_lock);
        loop_lock.inbox.set_assistance(move || weak.upgrade().is_some_and(|it| it.assist()));
        loop_lock
    }

    /// The body of the worker thread: runs the loop until the node closes. Then `take_loop` returns
    /// the state.
    ///
    /// **Errors**: `Panicked` if a barrier panicked, or another thread while it ran the loop. The
    /// state must not be used then.
    pub(in crate::runtime) fn work(&self) -> Result<()> {
        let mut poll = self.driver.lock();
        loop {
            match self.sleep_and_turn(&poll)? {
                TurnOutcome::Again => {}
                TurnOutcome::Barrier(barrier) => {
                    let number = self.barriers.fetch_add(1, Ordering::SeqCst) + 1;
                    drop(poll);
                    self.alert_standby(number, barrier.bytes());
                    // The standby thread runs the loop until the barrier ends, even by a panic.
                    let finished = catch_panic("a write of the log", || Ok(barrier.run()));
                    poll = self.drive_after_barrier();
                    let finished = finished?;
                    self.with_loop(|event_loop| event_loop.barrier_done(finished))?;
                }
                TurnOutcome::Closing => return Ok(()),
            }
        }
    }

    fn sleep_and_turn(&self, poll: &SocketPoll) -> Result<TurnOutcome> {
        let (timeout, due) =
            self.with_loop(|it| (it.prepare_to_sleep(), it.wakeups().take_all()))?;
        due.wake();
        poll.wait(timeout);
        let (outcome, due) = self.with_loop(|event_loop| {
            let outcome = event_loop.turn();
            let is_barrier = matches!(outcome, TurnOutcome::Barrier(_));
            (outcome, is_barrier.then(|| event_loop.wakeups().take_before_barrier()))
        })?;
        if let Some(due) = due {
            due.wake();
        }
        Ok(outcome)
    }

    /// See [`Inbox::assist`]. The driver notices a panic, and closes the node.
    fn assist(&self) -> bool {
        let assisted = catch_panic("the event loop", || {
            let Some(mut state) = self.event_loop.try_lock() else { return Ok(false) };
            let event_loop = self.usable(&mut state)?;
            event_loop.assist();
            let due = event_loop.wakeups().take_all();
            drop(state);
            due.wake();
            Ok(true)
        });
        assisted.unwrap_or_else(|_| {
            self.inbox.wake_always();
            true
        })
    }

    /// The body of the standby thread.
    pub(in crate::runtime) fn stand_by(&self, node: &NodeHandle) {
        let _ = self.standby.set(std::thread::current());
        let mut seen_last = u64::MAX;
        while !self.stopped.load(Ordering::Acquire) {
            let seen = self.barriers.load(Ordering::SeqCst);
            let is_large = seen == self.large_barrier.load(Ordering::SeqCst);
            if is_running(seen) && (seen == seen_last || is_large) {
                if self.run_during_barrier(seen, node).is_err() {
                    return;
                }
                seen_last = u64::MAX;
                continue;
            }
            if !is_running(seen) && seen == seen_last {
                self.park_until_a_barrier_begins(seen);
            } else {
                std::thread::park_timeout(self.standby_after);
            }
            seen_last = seen;
        }
    }

    /// Stops the standby thread.
    pub(in crate::runtime) fn stop_standby(&self) {
        self.stopped.store(true, Ordering::Release);
        if let Some(standby) = self.standby.get() {
            standby.unpark();
        }
    }

    /// No thread runs the loop after this.
    pub(in crate::runtime) fn take_loop(&self) -> Option<EventLoop> {
        self.event_loop.lock().take()
    }

    /// Sleeps without a timeout while the node writes nothing.
    fn park_until_a_barrier_begins(&self, seen: u64) {
        self.standby_parked.store(true, Ordering::SeqCst);
        if self.barriers.load(Ordering::SeqCst) == seen && !self.stopped.load(Ordering::Acquire) {
            std::thread::park();
        }
        self.standby_parked.store(false, Ordering::SeqCst);
    }

    /// Runs the loop while the worker is in the barrier `seen`.
    fn run_during_barrier(&self, seen: u64, node: &NodeHandle) -> Result<()> {
        let poll = self.driver.lock();
        while self.barriers.load(Ordering::SeqCst) == seen && !self.wanted.load(Ordering::SeqCst) {
            if let TurnOutcome::Closing = self.sleep_and_turn(&poll)? {
                let machines = self.with_loop(EventLoop::end_groups)?;
                drop(poll);
                return self.close_without_disk(seen, &machines, node);
            }
        }
        Ok(())
    }

    /// Closes the node while the worker is in a barrier. Everything but the log and the directory
    /// has been shut down. If the disk does not respond in time, `close` returns an error that says
    /// so, and the worker finishes the rest once it does.
    fn close_without_disk(
        &self,
        seen: u64,
        machines: &CountdownLatch,
        node: &NodeHandle,
    ) -> Result<()> {
        let begun = Instant::now();
        while self.barriers.load(Ordering::SeqCst) == seen {
            if begun.elapsed() >= HANGS_AFTER && machines.is_open() {
                let description = self.with_loop(|event_loop| event_loop.describe_disk())?;
                let message = format!(
                    "{description}: the node is closed, but its directory stays in use until the disk answers or this \
                     process ends"
                );
                node.set_closed_early(Error::unknown(Code::StorageFailed, message));
                break;
            }
            std::thread::park_timeout(self.standby_after);
        }
        // Only the worker has work left. It stops this thread.
        while !self.stopped.load(Ordering::Acquire) {
            std::thread::park();
        }
        Ok(())
    }

    /// Wakes the standby thread if it has to time the barrier `number`, or to run the loop at once.
    fn alert_standby(&self, number: u64, bytes: u64) {
        let is_large = bytes >= LARGE_BARRIER_BYTES;
        if is_large {
            self.large_barrier.store(number, Ordering::SeqCst);
        }
        if (is_large || self.standby_parked.load(Ordering::SeqCst))
            && let Some(standby) = self.standby.get()
        {
            standby.unpark();
        }
    }

    fn drive_after_barrier(&self) -> MutexGuard<'_, Arc<SocketPoll>> {
        self.barriers.fetch_add(1, Ordering::SeqCst);
        if let Some(poll) = self.driver.try_lock() {
            return poll;
        }
        // The standby thread drives, and may be sleeping in the poll.
        self.wanted.store(true, Ordering::SeqCst);
        self.inbox.wake_always();
        let poll = self.driver.lock();
        self.wanted.store(false, Ordering::SeqCst);
        poll
    }

    fn with_loop<T>(&self, step: impl FnOnce(&mut EventLoop) -> T) -> Result<T> {
        self.usable(&mut self.event_loop.lock()).map(step)
    }

    fn usable<'a>(&self, state: &'a mut Option<EventLoop>) -> Result<&'a mut EventLoop> {
        match state {
            Some(event_loop) if !self.event_loop.has_seen_panic() => Ok(event_loop),
            _ => Err(Error::unknown(Code::Panicked, "the event loop panicked")),
        }
    }
}

fn is_running(barriers: u64) -> bool {
    barriers % 2 == 1
}
