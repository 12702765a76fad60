//! A call in progress, with its waiters and its result.

use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant};

use libraft::internals::lock::{Condvar, Mutex};
use libraft::{Error, GroupId};
use libraft_shared::{Failures, Output, Value};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;

use crate::error::{OrRaise, new_exception, raised, wait_timeout};
use crate::group::Completion;
use crate::interpreter::Process;
use crate::mailbox::{Listener, Mailbox};
use crate::value::to_python;

/// How often a waiting thread checks for signals, such as Ctrl-C.
const BETWEEN_SIGNAL_CHECKS: Duration = Duration::from_millis(100);

/// The result of a successful call.
pub enum Success {
    Completion(libraft::Completion),
    Batch(Vec<Result<libraft::Completion, Error>>),
    Index(u64),
    Value(LazyLock<Value, Output>),
    Nothing,
}

/// A call in progress. A library thread completes it, without waiting for the interpreter.
#[derive(Default)]
pub struct Call {
    pub process: Process,
    outcome: OnceLock<Result<Success, Error>>,
    waiters: Mutex<Vec<(Mailbox, Listener)>>,
    completed: Condvar,
    /// For a proposal or a read. `close` raises the group's failure unless the program has got it.
    group: Option<(Failures, GroupId)>,
}

impl Call {
    pub fn of_group(failures: Failures, group_id: GroupId) -> Arc<Call> {
        Arc::new(Call { group: Some((failures, group_id)), ..Call::default() })
    }

    /// Only the first completion counts.
    pub fn complete(&self, outcome: Result<Success, Error>) {
        let _ = self.outcome.set(outcome);
        // Take the lock before notifying: a thread checks the outcome under this lock before it
        // waits, so it cannot miss the notification.
        let waiters = std::mem::take(&mut *self.waiters.lock());
        self.completed.notify_all();
        for (mailbox, listener) in waiters {
            mailbox.push(listener);
        }
    }

    pub fn is_done(&self) -> bool {
        self.outcome.get().is_some()
    }

    pub fn error(&self) -> Option<&Error> {
        self.outcome.get()?.as_ref().err()
    }

    /// Blocks until the call is done. Other Python threads continue.
    pub fn wait(&self, py: Python<'_>, deadline: Option<Instant>) -> PyResult<()> {
        while !self.is_done() {
            py.check_signals()?;
            // A signal handler may have forked.
            self.process.check().or_raise(py)?;
            let left =
                deadline.map_or(Duration::MAX, |it| it.saturating_duration_since(Instant::now()));
            if left.is_zero() {
                return Err(wait_timeout(py));
            }
            py.detach(|| {
                let waiters = self.waiters.lock();
                if !self.is_done() {
                    drop(self.completed.wait_timeout(waiters, left.min(BETWEEN_SIGNAL_CHECKS)));
                }
            });
        }
        Ok(())
    }

    /// Notifies `listener` through `mailbox` when the call is done.
    pub fn notify(&self, mailbox: Mailbox, listener: Listener) {
        let mut waiters = self.waiters.lock();
        if !self.is_done() {
            return waiters.push((mailbox, listener));
        }
        drop(waiters);
        mailbox.push(listener);
    }

    /// `is_unwanted` may call Python, so it runs without the lock.
    pub fn remove_waiters(&self, is_unwanted: impl Fn(&Listener) -> bool) -> Vec<Listener> {
        let waiters = std::mem::take(&mut *self.waiters.lock());
        let (removed, kept): (Vec<_>, _) = waiters.into_iter().partition(|it| is_unwanted(&it.1));
        for (mailbox, listener) in kept {
            self.notify(mailbox, listener);
        }
        removed.into_iter().map(|(_, listener)| listener).collect()
    }

    /// Creates the result anew for each caller. If a future kept its exception, the frames of the
    /// exception might keep the future alive.
    pub fn result<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self.outcome.get().ok_or_else(|| wait_timeout(py))? {
            Ok(Success::Completion(done)) => Completion(done.clone()).into_bound_py_any(py),
            Ok(Success::Batch(results)) => {
                let results = results.iter().map(|result| match result {
                    Ok(done) => Completion(done.clone()).into_bound_py_any(py),
                    Err(error) => self.report(py, error),
                });
                results.collect::<PyResult<Vec<_>>>()?.into_bound_py_any(py)
            }
            Ok(Success::Index(index)) => index.into_bound_py_any(py),
            Ok(Success::Value(value)) => to_python(py, value),
            Ok(Success::Nothing) => Ok(py.None().into_bound(py)),
            Err(error) => Err(raised(self.report(py, error))),
        }
    }

    /// The exception for an error that the program gets.
    pub fn report<'py>(&self, py: Python<'py>, error: &Error) -> PyResult<Bound<'py, PyAny>> {
        if let Some((failures, group_id)) = &self.group {
            failures.report(*group_id, error);
        }
        new_exception(py, error)
    }
}
