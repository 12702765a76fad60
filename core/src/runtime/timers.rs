//! The program's timers, and the thread that fires them.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};

use super::calls::closed;
use super::calls::completions::{Callback, Completions};
use super::calls::inbox::Inbox;
use super::supervisor::Supervisor;
use super::system::{OperatingSystem, System};
use crate::os::fork::fork_generation;
use crate::os::lock::{Condvar, Mutex};
use crate::types::error::{Code, Error, Result};

/// A deadline, and a number that orders the timers which share it.
pub(crate) type TimerId = (Instant, u64);

/// See the module.
pub(crate) struct Timers {
    pub(crate) system: Arc<dyn System>,
    /// Runs the blocking work of tasks.
    pub(crate) supervisor: Arc<Supervisor>,
    completions: Arc<Completions>,
    /// Whether it has a completion thread of its own, and not that of a node.
    pub(crate) is_standalone: bool,
    fork_generation: u64,
    state: Mutex<TimerState>,
    changed: Condvar,
}

#[derive(Default)]
struct TimerState {
    wakers: BTreeMap<TimerId, Waker>,
    next_number: u64,
    driver: TimerDriver,
    /// When the driver looks at the timers next. `None` if it waits to be woken.
    next_check: Option<Instant>,
    is_closed: bool,
}

/// What fires the timers.
#[derive(Default)]
enum TimerDriver {
    /// Most programs have no timers, and so need no thread.
    #[default]
    None,
    Thread,
    /// A simulator does it before each turn of this event loop.
    Simulator(Arc<Inbox>),
}

impl Timers {
    pub(super) fn of_node(
        system: Arc<dyn System>,
        completions: Arc<Completions>,
        supervisor: Arc<Supervisor>,
    ) -> Timers {
        Timers {
            system,
            supervisor,
            completions,
            is_standalone: false,
            fork_generation: fork_generation(),
            state: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Their thread runs from [`Timers::start`] until [`Timers::close`].
    pub(super) fn without_node() -> Arc<Timers> {
        let system = Arc::new(OperatingSystem::default());
        let timers = Timers::of_node(system.clone(), Arc::default(), Supervisor::new(system, 0));
        Arc::new(Timers { is_standalone: true, ..timers })
    }

    /// Timers with a completion thread of their own. Their threads run until [`Timers::close`] and
    /// [`Timers::complete_last`].
    pub(crate) fn standalone() -> Result<Arc<Timers>> {
        let timers = Timers::without_node();
        let completions = timers.completions.clone();
        timers.system.spawn("libraft-notify", Box::new(move || completions.run(None)))?;
        timers.start().inspect_err(|_| timers.completions.stop())?;
        Ok(timers)
    }

    /// Starts the thread, unless it runs. **Errors**: `Closed`, `ResourceExhausted`.
    pub(crate) fn start(self: &Arc<Timers>) -> Result<()> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(closed());
        }
        if let TimerDriver::None = state.driver {
            let timers = self.clone();
            self.system.spawn("libraft-clock", Box::new(move || timers.run()))?;
            state.driver = TimerDriver::Thread;
        }
        Ok(())
    }

    pub(super) fn leave_to_simulator(&self, inbox: Arc<Inbox>) {
        self.state.lock().driver = TimerDriver::Simulator(inbox);
    }

    pub(crate) fn is_forked(&self) -> bool {
        fork_generation() != self.fork_generation
    }

    pub(crate) fn check_process(&self) -> Result<()> {
        let message = "this process was forked from the one that created this handle: create \
                       another one, after the fork";
        (!self.is_forked()).then_some(()).ok_or_else(|| Error::rejected(Code::Forked, message))
    }

    /// Sets a timer. **Errors**: `Closed`.
    pub(crate) fn set(&self, deadline: Instant, waker: Waker) -> Result<TimerId> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(closed());
        }
        state.next_number += 1;
        let id = (deadline, state.next_number);
        state.wakers.insert(id, waker);
        if state.next_check.is_none_or(|check| deadline < check) {
            state.next_check = Some(deadline);
            match &state.driver {
                TimerDriver::Simulator(inbox) => inbox.wake_always(),
                TimerDriver::None | TimerDriver::Thread => self.changed.notify_one(),
            }
        }
        Ok(id)
    }

    /// Whether a timer has fired. If not, it will wake `waker`. **Errors**: `Closed`.
    pub(crate) fn has_fired(&self, id: TimerId, waker: &Waker) -> Result<bool> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(closed());
        }
        let Some(known) = state.wakers.get_mut(&id) else { return Ok(true) };
        let replaced = (!known.will_wake(waker)).then(|| std::mem::replace(known, waker.clone()));
        // Dropping a waker may drop its task, and the timers of that.
        drop(state);
        drop(replaced);
        Ok(false)
    }

    pub(crate) fn cancel(&self, id: TimerId) {
        let waker = self.state.lock().wakers.remove(&id);
        drop(waker);
    }

    /// Fires the timers that were due and set before this call. Returns the time until the next.
    pub(super) fn fire(&self) -> Option<Duration> {
        let now = self.system.now();
        let mut state = self.state.lock();
        let mut due = Vec::new();
        while let Some(first) = state.wakers.first_entry().filter(|first| first.key().0 <= now) {
            due.push(first.remove());
        }
        drop(state);
        for waker in due {
            waker.wake();
        }
        self.until_next()
    }

    pub(super) fn until_next(&self) -> Option<Duration> {
        let mut state = self.state.lock();
        state.next_check = state.wakers.first_key_value().map(|((deadline, _), _)| *deadline);
        state.next_check.map(|deadline| deadline.saturating_duration_since(self.system.now()))
    }

    /// Delivers the result of a task.
    pub(crate) fn complete<T: Send + 'static>(&self, callback: Callback<T>, result: Result<T>) {
        self.complete_holding(callback, result, ());
    }

    /// Drops `held` once the callback has returned.
    pub(crate) fn complete_holding<T: Send + 'static>(
        &self,
        Callback { deliver, quick }: Callback<T>,
        result: Result<T>,
        held: impl Send + 'static,
    ) {
        let deliver = move || {
            let _held = held;
            deliver(result);
        };
        if !quick {
            self.completions.run_soon(deliver);
        } else if catch_unwind(AssertUnwindSafe(deliver)).is_err() {
            tracing::error!("a completion callback panicked");
        }
    }

    /// Runs `body` on the completion thread, unless that is about to exit.
    pub(crate) fn run_unless_closed(&self, body: impl FnOnce() + Send + 'static) {
        drop(self.completions.try_run(Box::new(body)));
    }

    /// Without a node, the completion thread then exits.
    pub(crate) fn complete_last<T: Send + 'static>(
        &self,
        callback: Callback<T>,
        result: Result<T>,
    ) {
        self.complete(callback, result);
        if self.is_standalone {
            self.completions.stop();
        }
    }

    /// Fails all timers, now and later, and lets their thread exit.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        let wakers = std::mem::take(&mut state.wakers);
        drop(state);
        self.changed.notify_one();
        for waker in wakers.into_values() {
            waker.wake();
        }
    }

    fn run(&self) {
        loop {
            self.fire();
            let state = self.state.lock();
            match state.next_check {
                _ if state.is_closed => return,
                None => drop(self.changed.wait(state)),
                Some(at) => {
                    let left = at.saturating_duration_since(self.system.now());
                    if !left.is_zero() {
                        drop(self.changed.wait_timeout(state, left));
                    }
                }
            }
        }
    }
}
