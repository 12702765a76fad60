//! What ends a call before its result: its timeout, or its cancellation.

use std::fmt;
use std::future::{Future, poll_fn};
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};

use crate::os::fork::fork_generation;
use crate::os::lock::Mutex;
use crate::runtime::{Alarm, Timers};
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error, Outcome, Result};

/// Cancels one call: see [`Pending::cancellable`](crate::Pending::cancellable). Dropping it does
/// nothing.
#[derive(Clone)]
pub struct Canceller {
    state: Arc<Mutex<CancelState>>,
    fork_generation: u64,
}

#[derive(Default)]
struct CancelState {
    error: Option<Error>,
    /// Tells the implementation of the call.
    cancellation: Cancellation,
    /// Completes the call. Set once the call has been accepted.
    fail: Option<Box<dyn FnOnce(Error) + Send>>,
    task: Option<Waker>,
    /// Its completion thread runs the callback. A `close` has none: it outlasts that thread.
    delivery_timers: Option<Weak<Timers>>,
}

/// The timeout and the cancellation of a call, as its implementation sees them: see
/// [`Pending::with_limits`](crate::Pending::with_limits).
#[derive(Debug, Default)]
pub struct CallLimits {
    pub(crate) timeout: Option<Duration>,
    pub(crate) canceller: Option<Canceller>,
}

/// Says what a call was waiting for when it timed out.
pub(crate) type TimeoutReason = Box<dyn FnOnce() -> String + Send>;

impl Canceller {
    pub(crate) fn new() -> Canceller {
        Canceller { state: Arc::default(), fork_generation: fork_generation() }
    }

    /// Fails the call with `Cancelled`, unless it has completed. A quick callback runs in here.
    /// A write may still take effect, so its outcome is unknown. A lock that it acquires is
    /// released. In a forked child, this does nothing.
    pub fn cancel(&self) {
        if self.fork_generation == fork_generation() {
            self.end(Error::unknown(Code::Cancelled, "the call was cancelled"));
        }
    }

    /// Fails the call after `timeout`, unless the result is dropped first.
    pub(crate) fn expire_after(
        &self,
        timeout: Duration,
        reason: TimeoutReason,
    ) -> Result<Option<Alarm>> {
        let Some(at) = Instant::now().checked_add(timeout) else { return Ok(None) };
        let canceller = self.clone();
        let expire = move || {
            let ms = timeout.as_millis();
            let reason = reason();
            let message = format!("the call has not completed within {ms} ms: {reason}");
            canceller.end(Error::unknown(Code::Timeout, message));
        };
        Alarm::set(at, Box::new(expire)).map(Some)
    }

    /// Refuses a call that was cancelled before it was submitted.
    pub(crate) fn check(&self) -> Result<()> {
        match self.state.lock().error.clone() {
            Some(error) => Err(Error { outcome: Outcome::Rejected, ..error }),
            None => Ok(()),
        }
    }

    pub(crate) fn delivery_timers(&self) -> Option<Weak<Timers>> {
        self.state.lock().delivery_timers.clone()
    }

    /// Calls `fail` when the call is ended, or at once if that has happened.
    pub(crate) fn on_end(&self, fail: Box<dyn FnOnce(Error) + Send>) {
        let mut state = self.state.lock();
        let Some(error) = state.error.clone() else { return state.fail = Some(fail) };
        drop(state);
        fail(error);
    }

    fn end(&self, error: Error) {
        let mut state = self.state.lock();
        let error = state.error.get_or_insert(error).clone();
        state.cancellation.cancel();
        let fail = state.fail.take();
        let task = state.task.take();
        drop(state);
        // First the task, so that it has begun its clean-up when the caller continues.
        if let Some(task) = task {
            task.wake();
        }
        if let Some(fail) = fail {
            fail(error);
        }
    }
}

impl CallLimits {
    /// `None` if the call has its default timeout.
    pub fn timeout(&self) -> Option<Duration> {
        self.timeout
    }

    /// Runs `work` until the call is ended early, and then drops it.
    pub fn unless_ended<T>(
        self,
        work: impl Future<Output = Result<T>>,
    ) -> impl Future<Output = Result<T>> {
        let mut work = Box::pin(work);
        poll_fn(move |context| {
            let polled = work.as_mut().poll(context);
            let (Poll::Pending, Some(canceller)) = (&polled, &self.canceller) else {
                return polled;
            };
            let mut state = canceller.state.lock();
            if let Some(error) = &state.error {
                return Poll::Ready(Err(error.clone()));
            }
            state.task = Some(context.waker().clone());
            Poll::Pending
        })
    }

    /// Is set when the call is ended early.
    pub(crate) fn cancellation(&self) -> Cancellation {
        self.canceller.as_ref().map(|it| it.state.lock().cancellation.clone()).unwrap_or_default()
    }

    pub(crate) fn set_delivery_timers(&self, delivery_timers: &Arc<Timers>) {
        if let Some(canceller) = &self.canceller {
            canceller.state.lock().delivery_timers = Some(Arc::downgrade(delivery_timers));
        }
    }
}

impl From<Duration> for CallLimits {
    fn from(timeout: Duration) -> CallLimits {
        CallLimits { timeout: Some(timeout), canceller: None }
    }
}

impl fmt::Debug for Canceller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Canceller").finish_non_exhaustive()
    }
}
