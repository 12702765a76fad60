//! The program's calls, from acceptance to completion, and the thread that invokes completions and
//! listeners.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::group_handle::GroupHandle;
use super::inbox::Inbox;
use super::query::PendingQuery;
use crate::diagnostics::counters::GroupMetrics;
use crate::os::lock::{Condvar, Mutex, MutexGuard};
use crate::types::error::Result;
use crate::types::event::GroupEvent;
use crate::types::message::Completion;

/// Receives the result of a call, once.
pub(crate) struct Callback<T = Completion> {
    pub(crate) deliver: Box<dyn FnOnce(Result<T>) + Send>,
    /// Whether to call it on the event loop, which saves a thread switch. It must then never block.
    pub(crate) quick: bool,
}

/// Receives the results of a batch, in the order of its entries.
type BatchCallback = Callback<Vec<Result<Completion>>>;

impl<T: 'static> Callback<T> {
    pub(crate) fn new(deliver: impl FnOnce(Result<T>) + Send + 'static) -> Callback<T> {
        Callback { deliver: Box::new(deliver), quick: false }
    }

    pub(crate) fn quick(deliver: impl FnOnce(Result<T>) + Send + 'static) -> Callback<T> {
        Callback { deliver: Box::new(deliver), quick: true }
    }

    /// Calls `first` before the result is delivered.
    pub(crate) fn after(self, first: impl FnOnce() + Send + 'static) -> Callback<T> {
        let Callback { deliver, quick } = self;
        let deliver = Box::new(move |result| {
            first();
            deliver(result);
        });
        Callback { deliver, quick }
    }
}

/// A call in flight. The replica returns it with the result.
pub(crate) enum Call {
    One {
        callback: Callback,
        /// Its size, counted against the group's limit on pending bytes.
        bytes: usize,
    },
    /// A call that waits for room. It does not count against the limits that it waits for.
    Waiting {
        callback: Callback,
    },
    InBatch {
        batch: Arc<BatchCompletion>,
        position: usize,
    },
    /// A read, after which the query goes to the state machine.
    Query {
        callback: Callback,
        query: Box<PendingQuery>,
    },
}

/// The results of a batch, collected until all have arrived.
pub(crate) struct BatchCompletion {
    /// The total size of its entries.
    bytes: usize,
    results: Mutex<Results>,
}

struct Results {
    results: Vec<Option<Result<Completion>>>,
    missing: usize,
    callback: Option<BatchCallback>,
}

/// A completion that is ready to be called. Until then its call counts against the group's limits.
pub(crate) enum Delivery {
    One { callback: Callback, result: Result<Completion>, bytes: usize },
    Waiting { callback: Callback, result: Result<Completion> },
    Batch { callback: BatchCallback, results: Vec<Result<Completion>>, bytes: usize },
}

impl Call {
    /// Returns the completion to call now, or `None` while other results of the batch are missing.
    pub(crate) fn finish(self, result: Result<Completion>) -> Option<Delivery> {
        match self {
            Call::One { callback, bytes } => Some(Delivery::One { callback, result, bytes }),
            Call::Waiting { callback } => Some(Delivery::Waiting { callback, result }),
            Call::InBatch { batch, position } => batch.put(position, result),
            Call::Query { callback, .. } => Some(Delivery::One { callback, result, bytes: 0 }),
        }
    }
}

impl BatchCompletion {
    pub(crate) fn new(count: usize, bytes: usize, callback: BatchCallback) -> Arc<BatchCompletion> {
        let results = (0..count).map(|_| None).collect();
        let results = Results { results, missing: count, callback: Some(callback) };
        Arc::new(BatchCompletion { bytes, results: Mutex::new(results) })
    }

    fn put(&self, position: usize, result: Result<Completion>) -> Option<Delivery> {
        let mut results = self.results.lock();
        assert!(results.results[position].is_none(), "a call completes once");
        results.results[position] = Some(result);
        results.missing -= 1;
        if results.missing > 0 {
            return None;
        }
        let callback = results.callback.take()?;
        let results = results.results.drain(..).flatten().collect();
        Some(Delivery::Batch { callback, results, bytes: self.bytes })
    }
}

impl Delivery {
    /// Whether it may be called on the event loop.
    pub(crate) fn is_quick(&self) -> bool {
        match self {
            Delivery::One { callback, .. } | Delivery::Waiting { callback, .. } => callback.quick,
            Delivery::Batch { callback, .. } => callback.quick,
        }
    }

    /// The calls, and their bytes, that count against the group's limits until this is called.
    fn pending(&self) -> (usize, usize) {
        match self {
            Delivery::One { bytes, .. } => (1, *bytes),
            Delivery::Waiting { .. } => (0, 0),
            Delivery::Batch { results, bytes, .. } => (results.len(), *bytes),
        }
    }

    fn count(&self, metrics: &GroupMetrics) {
        match self {
            Delivery::One { result, .. } => metrics.count(std::iter::once(result)),
            Delivery::Waiting { .. } => {}
            Delivery::Batch { results, .. } => metrics.count(results.iter()),
        }
    }

    /// Invokes the program's closure, and catches its panics.
    fn deliver(self) {
        let call = AssertUnwindSafe(|| match self {
            Delivery::One { callback, result, .. } | Delivery::Waiting { callback, result } => {
                (callback.deliver)(result);
            }
            Delivery::Batch { callback, results, .. } => (callback.deliver)(Ok(results)),
        });
        if catch_unwind(call).is_err() {
            tracing::error!("a completion callback panicked");
        }
    }
}

/// A pending invocation of the program's code.
pub(crate) enum Invocation {
    Call(Option<Arc<GroupHandle>>, Delivery),
    GroupEvent(Arc<GroupHandle>, GroupEvent),
    /// Anything else that must not run on the event loop.
    Run(Body),
}

type Body = Box<dyn FnOnce() + Send>;

impl Invocation {
    /// Invokes the program's code, and catches its panics, including one from dropping a replaced
    /// listener.
    pub(crate) fn call(self) {
        if catch_unwind(AssertUnwindSafe(|| self.invoke_callback())).is_err() {
            tracing::error!("a callback of the program panicked");
        }
    }

    fn invoke_callback(self) {
        match self {
            Invocation::Call(group, delivery) => {
                // Release first: the completion may make the next call, which needs the room.
                if let Some(group) = group {
                    delivery.count(&group.metrics);
                    let (count, bytes) = delivery.pending();
                    group.pending.release(count, bytes);
                }
                delivery.deliver();
            }
            Invocation::GroupEvent(group, group_event) => group.events.deliver(group_event),
            Invocation::Run(body) => body(),
        }
    }
}

/// The queue of the completion thread. The limits on pending calls bound it, because a call is
/// pending until its completion is called. One thread at a time calls them, in their order: the
/// completion thread, or an apply thread that finds it idle.
#[derive(Default)]
pub(crate) struct Completions {
    state: Mutex<CompletionQueue>,
    arrived: Condvar,
}

#[derive(Default)]
struct CompletionQueue {
    waiting: VecDeque<Invocation>,
    /// The completion thread sleeps, and has not been woken.
    sleeping: bool,
    /// An apply thread has taken its place.
    is_lent: bool,
    stopped: bool,
}

impl Completions {
    /// Moves all of `deliveries` into the queue, and wakes the thread at most once.
    pub(crate) fn push_all(&self, deliveries: &mut Vec<Invocation>) {
        if deliveries.is_empty() {
            return;
        }
        let mut state = self.state.lock();
        state.waiting.extend(deliveries.drain(..));
        self.wake(state);
    }

    /// Runs `body` on the completion thread, or on this one if that is about to exit.
    pub(crate) fn run_soon(&self, body: impl FnOnce() + Send + 'static) {
        if let Err(body) = self.try_run(Box::new(body)) {
            Invocation::Run(body).call();
        }
    }

    /// Returns `body` if the completion thread is about to exit.
    pub(crate) fn try_run(&self, body: Body) -> Result<(), Body> {
        let mut state = self.state.lock();
        if state.stopped {
            return Err(body);
        }
        state.waiting.push_back(Invocation::Run(body));
        self.wake(state);
        Ok(())
    }

    /// Lets the thread exit once the queue is empty. The apply threads have exited.
    pub(crate) fn stop(&self) {
        self.state.lock().stopped = true;
        self.arrived.notify_one();
    }

    /// The body of the completion thread. A client has no inbox.
    pub(crate) fn run(&self, inbox: Option<&Inbox>) {
        let mut batch = VecDeque::new();
        while self.take(&mut batch) {
            call_all(&mut batch, inbox);
        }
    }

    /// Like [`Inbox::assist`], and then calls the completions that follow from it on this thread,
    /// unless another thread is calling some.
    pub(crate) fn assist(&self, inbox: &Inbox) {
        let mut state = self.state.lock();
        if !state.sleeping || state.is_lent {
            drop(state);
            return inbox.assist();
        }
        state.is_lent = true;
        drop(state);
        inbox.assist();
        call_all(&mut self.try_take(), Some(inbox));
        let mut state = self.state.lock();
        state.is_lent = false;
        self.wake(state);
    }

    /// Takes the queued deliveries, without blocking.
    pub(crate) fn try_take(&self) -> VecDeque<Invocation> {
        std::mem::take(&mut self.state.lock().waiting)
    }

    fn wake(&self, mut state: MutexGuard<'_, CompletionQueue>) {
        if state.sleeping && !state.is_lent && !state.waiting.is_empty() {
            state.sleeping = false;
            drop(state);
            self.arrived.notify_one();
        }
    }

    fn take(&self, batch: &mut VecDeque<Invocation>) -> bool {
        let mut state = self.state.lock();
        while state.waiting.is_empty() || state.is_lent {
            if state.stopped {
                return false;
            }
            state.sleeping = true;
            state = self.arrived.wait(state);
        }
        state.sleeping = false;
        std::mem::swap(&mut state.waiting, batch);
        true
    }
}

fn call_all(batch: &mut VecDeque<Invocation>, inbox: Option<&Inbox>) {
    let is_empty = batch.is_empty();
    let mut call = || {
        for invocation in batch.drain(..) {
            invocation.call();
        }
    };
    match inbox {
        Some(inbox) if !is_empty => inbox.gather(call),
        _ => call(),
    }
}
