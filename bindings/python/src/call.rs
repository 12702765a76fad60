//! A call in progress, with its waiters and its result.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use libraft::catalog::CatalogGroup;
use libraft::lock::{Condvar, Mutex, MutexGuard};
use libraft::runtime::is_library_thread;
use libraft::{Code, Error};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyList;

use crate::backup;
use crate::catalog;
use crate::error::{invalid, new_exception, to_exception, wait_timeout, OrRaise};
use crate::future::Completion;
use crate::interpreter::{Detached, Process};
use crate::item::ToPython;
use crate::mailbox::Mailbox;
use crate::started::GroupState;

/// How often a waiting thread checks for signals, such as Ctrl-C.
const BETWEEN_SIGNAL_CHECKS: Duration = Duration::from_millis(100);

/// From this number of waiters on, a call looks for cancelled ones and removes them.
const FORGET_AFTER: usize = 32;

/// The result of a successful call.
pub enum Value {
    Completion(libraft::Completion),
    Batch(Vec<Result<libraft::Completion, Error>>),
    Index(u64),
    Backup(libraft::Backup),
    CatalogGroup(CatalogGroup),
    CatalogGroups(Vec<CatalogGroup>),
    Store(Box<dyn ToPython>),
    Nothing,
}

/// A call in progress. A library thread completes it once, without waiting for the interpreter.
#[derive(Default)]
pub struct Call {
    pub process: Process,
    outcome: OnceLock<Result<Value, Error>>,
    waiters: Mutex<Vec<Waiter>>,
    completed: Condvar,
    /// The group that the call belongs to, if the call can fail with the group's failure.
    group: Option<Arc<GroupState>>,
}

/// A listener, and the mailbox through which it learns of the completion.
struct Waiter {
    mailbox: Arc<Mailbox>,
    listener: Listener,
}

/// What receives the completion.
pub enum Listener {
    /// An asyncio future, which gets the call's result.
    Awaiting(Py<PyAny>),
    /// A callable without arguments.
    Callback(Py<PyAny>),
}

impl Listener {
    fn has_given_up(&self, py: Python<'_>) -> bool {
        let Listener::Awaiting(future) = self else { return false };
        let done = future.call_method0(py, pyo3::intern!(py, "done"));
        done.and_then(|done| done.is_truthy(py)).unwrap_or(false)
    }
}

impl Call {
    pub fn of_group(group: &Arc<GroupState>) -> Arc<Call> {
        Arc::new(Call { group: Some(group.clone()), ..Call::default() })
    }

    pub fn complete(self: &Arc<Call>, outcome: Result<Value, Error>) {
        // Only the first completion counts.
        let _ = self.outcome.set(outcome);
        // Take the lock before notifying: a thread checks the outcome under this lock before it
        // waits, so it cannot miss the notification.
        let waiters = std::mem::take(&mut *self.waiters());
        self.completed.notify_all();
        for waiter in waiters {
            waiter.mailbox.push(waiter.listener, self.clone());
        }
    }

    pub fn is_done(&self) -> bool {
        self.outcome.get().is_some()
    }

    /// None while the call is not done.
    pub fn outcome(&self) -> Option<&Result<Value, Error>> {
        self.outcome.get()
    }

    /// Blocks until the call is done. Other Python threads continue.
    pub fn wait(&self, py: Python<'_>, timeout: Option<Duration>) -> PyResult<()> {
        self.process.check().or_raise(py)?;
        if self.is_done() {
            return Ok(());
        }
        let callback_loop = self.group.as_ref().map_or(0, |group| group.callback_loop);
        if is_library_thread() || runs(py, callback_loop)? {
            return Err(to_exception(py, &would_deadlock("result")));
        }
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        loop {
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            let slice = left.unwrap_or(BETWEEN_SIGNAL_CHECKS).min(BETWEEN_SIGNAL_CHECKS);
            if py.detached(|| self.is_done_within(slice)) {
                return Ok(());
            }
            py.check_signals()?;
            if left.is_some_and(|left| left <= slice) {
                return Err(wait_timeout(py));
            }
        }
    }

    fn is_done_within(&self, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        let mut waiters = self.waiters();
        while !self.is_done() {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            waiters = self.completed.wait_timeout(waiters, left);
        }
        true
    }

    /// Notifies `listener` through `mailbox` when the call is done.
    pub fn notify(self: &Arc<Call>, py: Python<'_>, mailbox: Arc<Mailbox>, listener: Listener) {
        let waiting = self.add_waiter(Waiter { mailbox, listener });
        if waiting < FORGET_AFTER || !waiting.is_power_of_two() {
            return;
        }
        // A program that awaits the call again and again with a timeout leaves a cancelled future
        // each time. Check the futures without the lock: a thread that holds the interpreter may
        // wait for it.
        let waiters = std::mem::take(&mut *self.waiters());
        for waiter in waiters.into_iter().filter(|waiter| !waiter.listener.has_given_up(py)) {
            self.add_waiter(waiter);
        }
    }

    /// Returns the number of waiters, or 0 if the call is done.
    fn add_waiter(self: &Arc<Call>, waiter: Waiter) -> usize {
        let mut waiters = self.waiters();
        if !self.is_done() {
            waiters.push(waiter);
            return waiters.len();
        }
        drop(waiters);
        waiter.mailbox.push(waiter.listener, self.clone());
        0
    }

    /// Creates the result anew for each caller. If a future kept its exception, the frames of the
    /// exception might keep the future alive.
    pub fn result<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self.outcome() {
            Some(Ok(value)) => value.to_python(py, Some(self)),
            Some(Err(error)) => {
                self.mark_raised(error);
                Err(to_exception(py, error))
            }
            None => Err(invalid(py, "the call is not done yet")),
        }
    }

    /// Records that the program gets this error, so that `close` does not raise it again.
    pub fn mark_raised(&self, error: &Error) {
        if let Some(group) = &self.group {
            group.mark_raised(error);
        }
    }

    fn waiters(&self) -> MutexGuard<'_, Vec<Waiter>> {
        self.waiters.lock()
    }
}

impl Value {
    /// Converts the value for the program. If `call` is given, it records the errors in a batch.
    pub fn to_python<'py>(
        &self,
        py: Python<'py>,
        call: Option<&Call>,
    ) -> PyResult<Bound<'py, PyAny>> {
        match self {
            Value::Completion(completion) => {
                Ok(Bound::new(py, Completion::new(completion))?.into_any())
            }
            Value::Batch(results) => {
                let list = PyList::empty(py);
                for result in results {
                    match result {
                        Ok(completion) => list.append(Completion::new(completion))?,
                        Err(error) => {
                            if let Some(call) = call {
                                call.mark_raised(error);
                            }
                            list.append(new_exception(py, error)?)?;
                        }
                    }
                }
                Ok(list.into_any())
            }
            Value::Index(index) => Ok(index.into_pyobject(py)?.into_any()),
            Value::Backup(backup) => backup::to_python(py, backup),
            Value::CatalogGroup(group) => catalog::to_python(py, group),
            Value::CatalogGroups(groups) => catalog::to_list(py, groups),
            Value::Store(value) => value.to_python(py),
            Value::Nothing => Ok(py.None().into_bound(py)),
        }
    }
}

/// Whether the event loop at this address is the one that runs on this thread.
pub fn runs(py: Python<'_>, event_loop: usize) -> PyResult<bool> {
    static RUNNING_LOOP: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    if event_loop == 0 {
        return Ok(false);
    }
    let running = RUNNING_LOOP.import(py, "asyncio", "_get_running_loop")?.call0()?;
    Ok(running.as_ptr() as usize == event_loop)
}

/// Fails with Code.WOULD_DEADLOCK on a thread of the library.
#[pyfunction]
pub fn check_may_block(py: Python<'_>) -> PyResult<()> {
    if !is_library_thread() {
        return Ok(());
    }
    let message = "a blocking call of a store would wait for the thread that it is called on: in \
                   a callback, use an AsyncStore, and do not wait for its futures";
    Err(to_exception(py, &Error::rejected(Code::WouldDeadlock, message)))
}

pub fn would_deadlock(what: &str) -> Error {
    Error::rejected(
        Code::WouldDeadlock,
        format!(
            "{what} would wait for the thread that it is called on: await it, or call it on \
             another thread"
        ),
    )
}
