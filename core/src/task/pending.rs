//! Calls that take time, and the ways to get their results.

use std::fmt;
use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use super::canceller::{CallLimits, Canceller, TimeoutReason};
use crate::os::lock::{Condvar, Mutex};
use crate::runtime::{Callback, Cancel, NodeHandle, Timers, is_library_thread};
use crate::types::error::{Code, Error, Outcome, Result};

/// A call that takes time. Choose how to get its result:
///
/// | method | the result goes to |
/// |---|---|
/// | `.await` | the task, on any runtime |
/// | [`wait`](Pending::wait) | this thread, which blocks |
/// | [`on_complete`](Pending::on_complete) | a callback |
/// | [`submit`](Pending::submit) | a handle, so that many calls can be in flight |
///
/// Like a future, a `Pending` does nothing until then. It borrows the arguments of the call, and
/// they are copied when the call is submitted. A submitted call completes exactly once: with its
/// result, at its [`timeout`](Pending::timeout), or when it is [cancelled](Pending::cancellable).
/// If its future is dropped, only the result is lost.
#[must_use = "the call is not made until it is awaited, waited for, submitted or given a callback"]
pub struct Pending<'a, T> {
    start: StartCall<'a, T>,
    blocking: WaitMode<'a>,
    limits: CallLimits,
    /// `None` if the call enforces its timeout itself. Otherwise an alarm does.
    reason: Option<TimeoutReason>,
    /// The outcome if the call is ended before it has a result.
    outcome_if_ended: Outcome,
}

/// Submits a call. If it returns an error, it has dropped the callback without calling it.
enum StartCall<'a, T> {
    /// Proposals and reads are frequent, so they are held without an allocation.
    Inline {
        target: &'a dyn CallTarget<T>,
        data: Option<&'a [u8]>,
        offsets: &'a [usize],
    },
    Boxed(Box<dyn FnOnce(CallLimits, Callback<T>) -> Result<()> + Send + 'a>),
}

/// Submits a proposal, a batch of them with `offsets`, or without `data` a read.
pub(crate) trait CallTarget<T>: Sync {
    fn start(
        &self,
        data: Option<&[u8]>,
        offsets: &[usize],
        limits: CallLimits,
        callback: Callback<T>,
    ) -> Result<()>;
}

impl<T> StartCall<'_, T> {
    fn run(self, limits: CallLimits, callback: Callback<T>) -> Result<()> {
        match self {
            StartCall::Inline { target, data, offsets } => {
                target.start(data, offsets, limits, callback)
            }
            StartCall::Boxed(start) => start(limits, callback),
        }
    }
}

/// What [`Pending::wait`] does besides waiting for the result.
#[derive(Clone, Copy)]
pub(crate) enum WaitMode<'a> {
    Plain,
    /// Submits the call even on a thread that must not wait, so that a callback can stop a group.
    Stop,
    /// As `Stop`, and then joins the threads of the node.
    Close(&'a NodeHandle),
    /// As `Stop`, and then joins the threads of a scheduler without a node.
    Join(&'a Timers),
}

impl<'a, T: Send + 'static> Pending<'a, T> {
    /// Replaces the default timeout of the call; `Duration::MAX` means no limit. The time includes
    /// retries and clean-up, and is rounded up to whole ticks. The call then fails with `Timeout`,
    /// or with the error of its last attempt. The message says what it has waited for.
    ///
    /// Snapshots, backups and the calls of a catalog also fail earlier, if they stop making
    /// progress. They continue after this timeout, and so do a stop and a close.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.limits.timeout = Some(timeout);
        self
    }

    /// The same call, and what cancels it.
    pub fn cancellable(mut self) -> (Self, Canceller) {
        let canceller = self.limits.canceller.get_or_insert_with(Canceller::new).clone();
        (self, canceller)
    }

    /// The same call, with its result converted. `convert` must be quick, and never block.
    pub fn map<U: Send + 'static>(
        self,
        convert: impl FnOnce(Result<T>) -> Result<U> + Send + 'static,
    ) -> Pending<'a, U> {
        let Pending { start, blocking, limits, reason, outcome_if_ended } = self;
        let start = StartCall::Boxed(Box::new(move |limits, Callback { deliver, quick }| {
            let deliver = Box::new(move |result| deliver(convert(result)));
            start.run(limits, Callback { deliver, quick })
        }));
        Pending { start, blocking, limits, reason, outcome_if_ended }
    }

    /// Submits the call, and blocks until it has completed. In a task, use `.await` instead:
    /// this would block the runtime's thread, and any state machine that runs on it.
    ///
    /// **Errors**: those of the call; `WouldDeadlock` in a callback or on another thread of the
    /// library. The call is then not made, except that a stop or a close begins.
    pub fn wait(self) -> Result<T> {
        let blocking = self.blocking;
        if is_library_thread() {
            if let WaitMode::Stop | WaitMode::Close(_) | WaitMode::Join(_) = blocking {
                self.on_complete_quick(drop)?;
                let message = "the stop or close has begun, but a thread of the library cannot \
                               wait for it: use `on_complete`";
                return Err(Error::rejected(Code::WouldDeadlock, message));
            }
            return Err(Error::rejected(Code::WouldDeadlock, WOULD_DEADLOCK));
        }
        let result = self.submit()?.wait();
        match blocking {
            _ if result.as_ref().is_err_and(is_early_end) => result,
            WaitMode::Plain | WaitMode::Stop => result,
            WaitMode::Close(node) => {
                node.closing().join_if_done();
                result
            }
            WaitMode::Join(timers) => {
                timers.system.join();
                result
            }
        }
    }

    /// Submits the call, and returns a handle to its result. The handle borrows nothing, so it can
    /// be stored or moved to another task. Proposals are sent in the order of their submission.
    ///
    /// **Errors**: the call was refused at once, for example with `Busy`.
    pub fn submit(self) -> Result<InFlight<T>> {
        let slot = ResultSlot::new();
        let sender = ResultSender(Some(slot.clone()));
        self.on_complete_quick(move |result| sender.send(result))?;
        Ok(InFlight(slot))
    }

    /// Submits the call, and returns at once. `callback` is called exactly once, on a
    /// completion thread of the node. Other callbacks may run at the same time, or wait for it. It
    /// may run before this method returns. If a group is already stopped or a node closed, `stop`
    /// and `close` call it at once, on this thread. That of a `close` which ends early runs on the
    /// thread that has ended it.
    ///
    /// **Errors**: the call was refused at once, for example with `Busy`. `callback` is then
    /// dropped without being called.
    pub fn on_complete(self, callback: impl FnOnce(Result<T>) + Send + 'static) -> Result<()> {
        self.start(Callback::new(callback))
    }

    /// Like [`on_complete`](Pending::on_complete), but `callback` may run on an event loop of the
    /// node, which saves a thread switch. It must take only microseconds, and never block.
    pub fn on_complete_quick(
        self,
        callback: impl FnOnce(Result<T>) + Send + 'static,
    ) -> Result<()> {
        self.start(Callback::quick(callback))
    }
}

// For code that implements a call, such as the store.
impl<'a, T: Send + 'static> Pending<'a, T> {
    internal! {
        /// A call that enforces its timeout itself. `make` runs when the call is submitted.
        fn with_limits(make: impl FnOnce(CallLimits) -> Pending<'a, T> + Send + 'a) -> Self {
            Pending::timed(move |limits, callback| {
                let canceller = limits.canceller.clone();
                make(limits).start.run(CallLimits { timeout: None, canceller }, callback)
            })
        }
    }

    internal! {
        /// Has the library enforce the timeout of a call, such as one from a
        /// [`Scheduler`](crate::Scheduler). `reason` says what the call is waiting for.
        fn waiting_for(self, reason: impl FnOnce() -> String + Send + 'static) -> Self {
            Pending { reason: Some(Box::new(reason)), ..self }
        }
    }

    internal! {
        /// Declares that the call changes nothing, so that it counts as rejected if it is ended
        /// early.
        fn without_effect(self) -> Self {
            Pending { outcome_if_ended: Outcome::Rejected, ..self }
        }
    }

    /// For bindings: `inspect` sees the error with which the call is refused, or completes.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn inspect_error(self, inspect: impl Fn(&Error) + Clone + Send + 'static) -> Self {
        let on_refusal = inspect.clone();
        let call = self.map(move |result| result.inspect_err(inspect));
        let start =
            move |limits, callback| call.start.run(limits, callback).inspect_err(on_refusal);
        Pending { start: StartCall::Boxed(Box::new(start)), ..call }
    }

    /// For bindings: a task without a scheduler, which is dropped if the call is ended early. Its
    /// callback runs on the thread that wakes it.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn of_future(future: impl Future<Output = Result<T>> + Send + 'static) -> Self {
        let spawn = |limits: CallLimits, callback: Callback<T>| {
            let task = limits.unless_ended(future);
            super::scheduler::start(Box::pin(async { (callback.deliver)(task.await) }));
            Ok(())
        };
        Pending::timed(spawn).waiting_for(|| STILL_RUNNING.to_string())
    }

    pub(crate) fn start(self, callback: Callback<T>) -> Result<()> {
        let needs_alarm = self.limits.timeout.is_some() && self.reason.is_some();
        if needs_alarm || self.limits.canceller.is_some() {
            return self.start_cancellable(callback);
        }
        self.start.run(self.limits, callback)
    }

    /// Calls that follow each other may share a canceller.
    pub(crate) fn cancelled_by(mut self, canceller: Canceller) -> Self {
        self.limits.canceller = Some(canceller);
        self
    }

    pub(crate) fn start_with_cancel(self, callback: Callback<T>) -> Result<Cancel> {
        let (call, canceller) = self.cancellable();
        call.start(callback)?;
        Ok(Box::new(move || canceller.cancel()))
    }

    /// The result, the alarm and the canceller race for the callback.
    fn start_cancellable(self, Callback { deliver, quick }: Callback<T>) -> Result<()> {
        let (Pending { start, limits, reason, outcome_if_ended, .. }, canceller) =
            self.cancellable();
        canceller.check()?;
        let alarm = match limits.timeout.zip(reason) {
            Some((timeout, reason)) => canceller.expire_after(timeout, reason)?,
            None => None,
        };
        let waiting = Mutex::new(Some((deliver, alarm)));
        let complete = Arc::new(move |mut result: Result<T>| {
            let Some((deliver, alarm)) = waiting.lock().take() else { return };
            drop(alarm);
            if let (Err(error), Outcome::Rejected) = (&mut result, outcome_if_ended) {
                error.outcome = Outcome::Rejected;
            }
            deliver(result);
        });
        let unless_done = Arc::downgrade(&complete);
        start.run(limits, Callback { deliver: Box::new(move |result| complete(result)), quick })?;
        let delivery_timers = if quick { None } else { canceller.delivery_timers() };
        // Only now, because the callback of a refused call must not run.
        canceller.on_end(Box::new(move |error| {
            let fail = move || {
                if let Some(complete) = unless_done.upgrade() {
                    complete(Err(error));
                }
            };
            // A close waits for the callbacks on its completion thread, and completes all calls.
            match delivery_timers.map(|delivery_timers| delivery_timers.upgrade()) {
                Some(Some(delivery_timers)) => delivery_timers.run_unless_closed(fail),
                Some(None) => {}
                None => fail(),
            }
        }));
        Ok(())
    }

    /// A call that knows nothing of its timeout.
    pub(crate) fn new(start: impl FnOnce(Callback<T>) -> Result<()> + Send + 'a) -> Self {
        Pending::timed(|_, callback| start(callback)).waiting_for(|| STILL_RUNNING.to_string())
    }

    /// A call that enforces its timeout itself.
    pub(crate) fn timed(
        start: impl FnOnce(CallLimits, Callback<T>) -> Result<()> + Send + 'a,
    ) -> Self {
        Pending::of(StartCall::Boxed(Box::new(start)))
    }

    /// Names the completion thread of the call, for the case that it ends early.
    pub(crate) fn completing_on(self, delivery_timers: &'a Arc<Timers>) -> Self {
        let start = move |limits: CallLimits, callback| {
            limits.set_delivery_timers(delivery_timers);
            self.start.run(limits, callback)
        };
        Pending { start: StartCall::Boxed(Box::new(start)), ..self }
    }

    fn of(start: StartCall<'a, T>) -> Self {
        let blocking = WaitMode::Plain;
        Pending {
            start,
            blocking,
            limits: CallLimits::default(),
            reason: None,
            outcome_if_ended: Outcome::Unknown,
        }
    }

    pub(crate) fn inline(
        target: &'a dyn CallTarget<T>,
        data: Option<&'a [u8]>,
        offsets: &'a [usize],
    ) -> Self {
        Pending::of(StartCall::Inline { target, data, offsets })
    }

    pub(crate) fn blocking<'b>(self, blocking: WaitMode<'b>) -> Pending<'b, T>
    where
        'a: 'b,
    {
        Pending { blocking, ..self }
    }
}

impl<'a, T: Send + 'static> IntoFuture for Pending<'a, T> {
    type Output = Result<T>;
    type IntoFuture = PendingFuture<'a, T>;

    fn into_future(self) -> PendingFuture<'a, T> {
        PendingFuture { unsubmitted: Some(self), in_flight: None }
    }
}

/// The future of a [`Pending`]. It submits the call when it is first polled, so a disabled branch
/// of a `select!` makes no call.
#[derive(Debug)]
#[must_use = "the call is not made until the future is polled"]
pub struct PendingFuture<'a, T> {
    unsubmitted: Option<Pending<'a, T>>,
    in_flight: Option<InFlight<T>>,
}

impl<T: Send + 'static> Future for PendingFuture<'_, T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        if let Some(call) = self.unsubmitted.take() {
            self.in_flight = Some(call.submit()?);
        }
        match &mut self.in_flight {
            Some(in_flight) => Pin::new(in_flight).poll(context),
            None => Poll::Ready(Err(already_returned())),
        }
    }
}

impl<T> fmt::Debug for Pending<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pending").finish_non_exhaustive()
    }
}

/// A call that was submitted: see [`Pending::submit`]. Await it, or wait for it. Dropping it does
/// not cancel the call.
#[must_use = "dropping it discards the result, even an error"]
pub struct InFlight<T>(Arc<ResultSlot<T>>);

impl<T> InFlight<T> {
    /// Blocks until the call has completed.
    ///
    /// **Errors**: those of the call; `WouldDeadlock`, with an unknown outcome, if this is a thread
    /// of the library and the call has not completed.
    pub fn wait(mut self) -> Result<T> {
        loop {
            if let Some(result) = self.wait_timeout(Duration::MAX) {
                return result;
            }
        }
    }

    /// Like [`wait`](InFlight::wait), but returns `None` if the call has not completed within
    /// `timeout`. The call continues, and can be waited for again. Its result is returned only
    /// once: after that, this handle fails with `InvalidHandle`.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Option<Result<T>> {
        let deadline = Instant::now().checked_add(timeout);
        let mut state = self.0.state.lock();
        loop {
            if let Some(result) = state.take() {
                return Some(result);
            }
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            if left.is_some_and(|left| left.is_zero()) {
                return None;
            }
            if is_library_thread() {
                return Some(Err(Error::unknown(Code::WouldDeadlock, WOULD_DEADLOCK)));
            }
            *state = ResultState::Blocked;
            state = match left {
                Some(left) => self.0.completed.wait_timeout(state, left),
                None => self.0.completed.wait(state),
            };
        }
    }
}

impl<T> Future for InFlight<T> {
    type Output = Result<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        let mut state = self.0.state.lock();
        if let Some(result) = state.take() {
            return Poll::Ready(result);
        }
        *state = ResultState::Waiting(Some(context.waker().clone()));
        Poll::Pending
    }
}

impl<T> fmt::Debug for InFlight<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InFlight").finish_non_exhaustive()
    }
}

const WOULD_DEADLOCK: &str = "this is a thread of the library, which would wait for itself: use \
                              `on_complete`, or wait on a thread of your own";

pub(crate) const STILL_RUNNING: &str = "it is still running";

fn is_early_end(error: &Error) -> bool {
    matches!(error.code, Code::Timeout | Code::Cancelled)
}

fn already_returned() -> Error {
    Error::unknown(Code::InvalidHandle, "the result was already returned")
}

/// Carries one result to a thread or a task.
struct ResultSlot<T> {
    state: Mutex<ResultState<T>>,
    completed: Condvar,
}

enum ResultState<T> {
    Waiting(Option<Waker>),
    /// A thread may be waiting on the condition variable. Notifying one is a system call.
    Blocked,
    Completed(Result<T>),
    Taken,
}

impl<T> ResultSlot<T> {
    fn new() -> Arc<ResultSlot<T>> {
        Arc::new(ResultSlot {
            state: Mutex::new(ResultState::Waiting(None)),
            completed: Condvar::new(),
        })
    }

    fn complete(&self, result: Result<T>) {
        let before = std::mem::replace(&mut *self.state.lock(), ResultState::Completed(result));
        match before {
            ResultState::Blocked => self.completed.notify_one(),
            ResultState::Waiting(Some(waker)) => waker.wake(),
            _ => {}
        }
    }
}

impl<T> ResultState<T> {
    fn take(&mut self) -> Option<Result<T>> {
        if let ResultState::Waiting(_) | ResultState::Blocked = self {
            return None;
        }
        Some(match std::mem::replace(self, ResultState::Taken) {
            ResultState::Completed(result) => result,
            _ => Err(already_returned()),
        })
    }
}

/// Completes the slot even if the callback is lost, so that no caller waits forever.
struct ResultSender<T>(Option<Arc<ResultSlot<T>>>);

impl<T> ResultSender<T> {
    fn send(mut self, result: Result<T>) {
        if let Some(slot) = self.0.take() {
            slot.complete(result);
        }
    }
}

impl<T> Drop for ResultSender<T> {
    fn drop(&mut self) {
        if let Some(slot) = self.0.take() {
            let lost = "the completion of the call was lost, which is a defect; please report it";
            slot.complete(Err(Error::unknown(Code::Internal, lost)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_completion_ends_the_wait_with_an_unknown_outcome() {
        let lost = Pending::<()>::new(|_| Ok(())).wait().unwrap_err();
        assert_eq!((lost.code, lost.outcome), (Code::Internal, Outcome::Unknown));
    }

    #[test]
    fn a_refusal_is_returned_although_it_drops_the_callback() {
        let refused = || Pending::<()>::new(|_| Err(Error::rejected(Code::Busy, "full")));
        assert_eq!(refused().wait().unwrap_err().code, Code::Busy);
        let polled =
            Pin::new(&mut refused().into_future()).poll(&mut Context::from_waker(Waker::noop()));
        assert!(matches!(polled, Poll::Ready(Err(Error { code: Code::Busy, .. }))));
    }

    #[test]
    fn a_wait_that_times_out_can_be_repeated_and_the_result_is_returned_once() {
        let mut kept = None;
        let keep = |callback| {
            kept = Some(callback);
            Ok(())
        };
        let mut call = Pending::<u8>::new(keep).submit().unwrap();
        assert!(call.wait_timeout(Duration::from_millis(1)).is_none());
        (kept.unwrap().deliver)(Ok(7));
        assert_eq!(call.wait_timeout(Duration::ZERO).unwrap().unwrap(), 7);
        assert_eq!(call.wait().unwrap_err().code, Code::InvalidHandle);
    }

    #[test]
    fn a_call_ends_once_at_its_timeout_and_its_late_result_is_dropped() {
        let mut kept = None;
        let keep = |callback| {
            kept = Some(callback);
            Ok(())
        };
        let call = Pending::new(keep).waiting_for(|| "a reason".into()).timeout(Duration::ZERO);
        let error = call.wait().unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::Timeout, Outcome::Unknown));
        assert!(error.message.ends_with("a reason"), "{error}");
        let late = Arc::new(());
        (kept.unwrap().deliver)(Ok(late.clone()));
        assert_eq!(Arc::strong_count(&late), 1);
    }

    #[test]
    fn a_call_that_is_cancelled_before_its_submission_is_not_made() {
        let (call, canceller) = Pending::<()>::new(|_| unreachable!()).cancellable();
        canceller.cancel();
        let error = call.wait().unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::Cancelled, Outcome::Rejected));
    }
}
