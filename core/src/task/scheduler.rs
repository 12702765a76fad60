//! The clock, the timers and the tasks of a node, for code that is built on the library.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use async_task::Runnable;

use super::pending::{Pending, STILL_RUNNING, WaitMode};
use crate::os::lock::Mutex;
use crate::runtime::{Callback, Lane, TimerId, Timers, is_library_thread};
use crate::types::error::{Code, Error, Result};

/// Long enough to mean forever, and short enough that a deadline never overflows the clock.
pub(crate) const FOREVER: Duration = Duration::from_secs(100 * 365 * 86_400);

/// A clock, timers and an executor for short tasks: see
/// [`Node::scheduler`](crate::Node::scheduler). Code that takes its time and its threads only from
/// here runs unchanged in the library's simulator. The [store](crate::store) is built on it.
///
/// ```
/// # use std::time::Duration;
/// let scheduler = libraft::internals::Scheduler::new()?;
/// let nap = scheduler.sleep(Duration::from_millis(5));
/// let task = async move { nap.await.map(|()| "awake") };
/// assert_eq!(scheduler.close_after(task).wait()?, "awake");
/// # Ok::<(), libraft::Error>(())
/// ```
///
/// **Threads**: every method may be called from any thread, and none blocks. All clones refer to
/// the same scheduler.
#[derive(Clone)]
pub struct Scheduler(pub(crate) Arc<Timers>, Arc<CallCounter>);

/// The calls that were made through a scheduler or its clones, until their callbacks have returned.
#[derive(Default)]
struct CallCounter {
    count: AtomicUsize,
    is_closing: AtomicBool,
    /// What [`Scheduler::close_after`] does once there are none.
    last: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
}

/// Counts as one of the calls, until it is dropped.
struct CountedCall(Arc<CallCounter>);

impl CallCounter {
    /// A close waits for the calls that callbacks make meanwhile, but not for those of the
    /// program's other threads, which might never stop.
    fn count(self: Arc<CallCounter>) -> Option<CountedCall> {
        (!self.is_closing.load(Ordering::Relaxed) || is_library_thread()).then(|| self.add())
    }

    fn add(self: Arc<CallCounter>) -> CountedCall {
        self.count.fetch_add(1, Ordering::Relaxed);
        CountedCall(self)
    }
}

impl Drop for CountedCall {
    fn drop(&mut self) {
        if self.0.count.fetch_sub(1, Ordering::AcqRel) == 1 {
            let last = std::mem::take(&mut *self.0.last.lock());
            for complete in last {
                complete();
            }
        }
    }
}

impl Scheduler {
    /// A scheduler for a process without a node. Its two threads run until
    /// [`close_after`](Scheduler::close_after).
    ///
    /// **Errors**: `ResourceExhausted`.
    pub fn new() -> Result<Scheduler> {
        Timers::standalone().map(Scheduler::of)
    }

    pub(crate) fn of(timers: Arc<Timers>) -> Scheduler {
        Scheduler(timers, Arc::default())
    }

    /// The monotonic time that timers use. It may stand still while the host is suspended.
    pub fn now(&self) -> Instant {
        self.0.system.now()
    }

    /// A monotonic time that also advances while the host is suspended. Use it to decide whether
    /// something that another host has granted has expired.
    pub fn uptime(&self) -> Duration {
        self.0.system.uptime()
    }

    /// The time since the Unix epoch. It may jump in either direction.
    pub fn unix_time(&self) -> Duration {
        self.0.system.unix_time()
    }

    /// Whether this process is a forked child, which has none of the scheduler's threads. Its tasks
    /// then fail with `Forked`.
    pub fn is_forked(&self) -> bool {
        self.0.is_forked()
    }

    /// A timer that fires `length` from now. Dropping it cancels it.
    ///
    /// A task that has awaited it continues on the thread `libraft-clock`, even if `length` is
    /// zero. No callback of the program runs there, except quick ones.
    ///
    /// **Errors**: `Closed`, as soon as the node or the scheduler closes; `Forked`.
    pub fn sleep(&self, length: Duration) -> SleepFuture {
        SleepFuture { timers: self.0.clone(), deadline: self.now() + length.min(FOREVER), id: None }
    }

    /// Runs `future` as a task, once the call is submitted.
    ///
    /// The task runs on whichever thread submits or wakes it, often the node's event loop. So it
    /// must never block, and take only microseconds between two awaits. After a
    /// [`sleep`](Scheduler::sleep), it may take milliseconds.
    ///
    /// **Errors**: those of `future`; `Panicked`; `Forked`.
    pub fn spawn<T: Send + 'static>(
        &self,
        future: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Pending<'static, T> {
        // Otherwise the future would be copied into the closure, and twice into the task.
        self.spawn_boxed(Box::pin(future))
    }

    /// Like [`spawn`](Scheduler::spawn), for a task that only waits. It is dropped if the call
    /// times out, which then fails with `reason`, or is cancelled.
    pub fn spawn_wait(
        &self,
        reason: &'static str,
        wait: impl Future<Output = ()> + Send + 'static,
    ) -> Pending<'static, ()> {
        let scheduler = self.clone();
        let wait = async {
            wait.await;
            Ok(())
        };
        let call = Pending::with_limits(move |limits| scheduler.spawn(limits.unless_ended(wait)));
        call.without_effect().waiting_for(|| reason.to_string())
    }

    fn spawn_boxed<T: Send + 'static>(&self, future: Boxed<Result<T>>) -> Pending<'static, T> {
        self.call(|completer| start(Box::pin(async { completer.complete(future.await) })))
    }

    /// A call that needs no task, because a callback completes it. `start` runs on the thread that
    /// submits the call, and must not block.
    ///
    /// **Errors**: that which the [`Completer`] is given; `Closed` if it is dropped; `Forked`.
    pub fn call<T: Send + 'static>(
        &self,
        start: impl FnOnce(Completer<T>) + Send + 'static,
    ) -> Pending<'static, T> {
        let Scheduler(timers, calls) = self.clone();
        Pending::timed(move |limits, callback| {
            timers.check_process()?;
            limits.set_delivery_timers(&timers);
            start(Completer { timers, callback: Some(callback), counted: calls.count() });
            Ok(())
        })
        .waiting_for(|| STILL_RUNNING.to_string())
    }

    /// Runs `work`, which may block, on a thread of its own. Closing waits for it.
    ///
    /// **Errors**: those of `work`; `ResourceExhausted`; `Panicked`; `Forked`.
    pub fn spawn_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        self.spawn_in(Lane::Task, work)
    }

    /// Like [`spawn_blocking`](Scheduler::spawn_blocking), on one of the threads that read the
    /// files of stores.
    pub fn spawn_key_read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        self.spawn_in(Lane::KeyRead, work)
    }

    /// Like [`spawn_blocking`](Scheduler::spawn_blocking), on one of the threads of a lane.
    pub(crate) fn spawn_in<T: Send + 'static>(
        &self,
        lane: Lane,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        let Scheduler(timers, calls) = self.clone();
        Pending::timed(move |limits, callback| {
            timers.check_process()?;
            limits.set_delivery_timers(&timers);
            // If no thread starts, the callback must be dropped without being called.
            let supervisor = timers.supervisor.clone();
            let counted = calls.count();
            supervisor
                .try_run(lane, "a blocking task", move |_| {
                    let completer = Completer { timers, callback: Some(callback), counted };
                    let _ = catch_unwind(AssertUnwindSafe(move || completer.complete(work())));
                })
                .map(drop)
        })
        .waiting_for(|| STILL_RUNNING.to_string())
    }

    /// Like [`spawn`](Scheduler::spawn), but completes last: after the callbacks of the calls that
    /// were made through this scheduler or a clone until `future` was done, and of the calls that
    /// those callbacks make. So all of these must end.
    ///
    /// Once `future` is done, a scheduler from [`Scheduler::new`] closes: its timers fail, and its
    /// threads exit. `wait` also joins them, so first drop the scheduler's
    /// [`ControlClient`](crate::ControlClient)s. That of a node closes only with the node.
    pub fn close_after<T: Send + 'static>(
        &self,
        future: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Pending<'_, T> {
        let task = self.spawn(future);
        let Scheduler(timers, calls) = self.clone();
        let closing = Pending::new(move |callback| {
            task.on_complete_quick(move |result| {
                let _own = calls.clone().add();
                let closed = timers.clone();
                calls.is_closing.store(true, Ordering::Relaxed);
                calls.last.lock().push(Box::new(move || closed.complete_last(callback, result)));
                if timers.is_standalone {
                    timers.close();
                }
            })
        });
        closing.blocking(if self.0.is_standalone {
            WaitMode::Join(&self.0)
        } else {
            WaitMode::Stop
        })
    }
}

impl fmt::Debug for Scheduler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scheduler").finish_non_exhaustive()
    }
}

/// A timer: see [`Scheduler::sleep`].
#[must_use = "a timer does nothing until it is awaited"]
pub struct SleepFuture {
    timers: Arc<Timers>,
    deadline: Instant,
    id: Option<TimerId>,
}

impl Future for SleepFuture {
    type Output = Result<()>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.timers.check_process()?;
        match self.id {
            None => self.id = Some(self.timers.set(self.deadline, context.waker().clone())?),
            Some(id) if self.timers.has_fired(id, context.waker())? => return Poll::Ready(Ok(())),
            Some(_) => {}
        }
        Poll::Pending
    }
}

impl Drop for SleepFuture {
    fn drop(&mut self) {
        if let Some(id) = self.id
            && !self.timers.is_forked()
        {
            self.timers.cancel(id);
        }
    }
}

impl fmt::Debug for SleepFuture {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sleep").field("deadline", &self.deadline).finish_non_exhaustive()
    }
}

/// Completes one call: see [`Scheduler::call`]. Dropping it makes the outcome unknown.
pub struct Completer<T: Send + 'static> {
    timers: Arc<Timers>,
    callback: Option<Callback<T>>,
    counted: Option<CountedCall>,
}

impl<T: Send + 'static> Completer<T> {
    /// **Threads**: any. It does not block, but a quick callback of the call runs inside it.
    pub fn complete(mut self, result: Result<T>) {
        self.deliver(result);
    }

    fn deliver(&mut self, result: Result<T>) {
        if let Some(callback) = self.callback.take() {
            self.timers.complete_holding(callback, result, self.counted.take());
        }
    }
}

impl<T: Send + 'static> fmt::Debug for Completer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Completer").finish_non_exhaustive()
    }
}

impl<T: Send + 'static> Drop for Completer<T> {
    fn drop(&mut self) {
        if self.callback.is_some() {
            let error = if std::thread::panicking() {
                Error::unknown(Code::Panicked, "the task panicked")
            } else {
                Error::unknown(Code::Closed, "what the task waited for was dropped")
            };
            self.deliver(Err(error));
        }
    }
}

/// Hides the type of a future, so that the code which runs it exists only once.
type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

pub(crate) fn start(task: Boxed<()>) {
    let (runnable, handle) = async_task::spawn(task, run);
    handle.detach();
    run(runnable);
}

thread_local! {
    /// The tasks that the running task has woken; `None` while none runs. It has no destructor,
    /// which would keep the library from being unloaded.
    static WOKEN: RefCell<ManuallyDrop<Option<VecDeque<Runnable>>>> =
        const { RefCell::new(ManuallyDrop::new(None)) };
}

/// Runs a task on this thread, after the one that is running. So tasks never nest: the stack stays
/// flat, and a task may wake another while it holds a lock.
fn run(runnable: Runnable) {
    let mut next = WOKEN.with_borrow_mut(|woken| match &mut **woken {
        Some(queue) => {
            queue.push_back(runnable);
            None
        }
        idle => {
            *idle = Some(VecDeque::new());
            Some(runnable)
        }
    });
    while let Some(runnable) = next {
        if catch_unwind(|| runnable.run()).is_err() {
            tracing::error!("a task panicked");
        }
        next = WOKEN.with_borrow_mut(|woken| {
            let next = woken.as_mut().and_then(VecDeque::pop_front);
            woken.take_if(|_| next.is_none());
            next
        });
    }
}
