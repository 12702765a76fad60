//! The future that a call returns. A program can await it, or block until it is done.

use std::sync::Arc;
use std::time::{Duration, Instant};

use libraft::{Canceller, Code, Error};
use pyo3::prelude::*;

use crate::call::{Call, Success};
use crate::dispatch::check_may_block;
use crate::error::{OrRaise, invalid};
use crate::mailbox::{Listener, Mailbox};
use crate::waiter::Waiter;

/// The result of a call, which may still be in progress. Await it on any event loop, or call
/// `result` on a thread that may block.
///
/// Cancelling a task that awaits it cancels the call. Only a proposal and `read_index` continue,
/// and can be awaited again.
#[pyclass(frozen, generic, weakref, module = "libraft")]
pub struct Future {
    pub call: Arc<Call>,
    /// The node whose callbacks the call may wait for.
    pub node: Option<u64>,
    pub cancel: Cancel,
}

/// What `cancel` ends.
pub enum Cancel {
    Call(Canceller),
    /// A proposal cannot be withdrawn, so it does without the cost of a canceller.
    OnlyFuture,
    Nothing,
}

/// A number or a timedelta. It may be negative, as the time that is left until a deadline may.
struct Seconds(f64);

impl FromPyObject<'_, '_> for Seconds {
    type Error = PyErr;

    fn extract(given: Borrowed<'_, '_, PyAny>) -> PyResult<Seconds> {
        if given.is_instance(imported!(given.py(), "datetime", "timedelta")?)? {
            return given.call_method0("total_seconds")?.extract().map(Seconds);
        }
        given.extract().map(Seconds)
    }
}

#[pymethods]
impl Future {
    /// Blocks until the call is done, and returns its result or raises its error.
    ///
    /// Raises WaitTimeoutError after `timeout` seconds; the call continues. Fails with
    /// Code.WOULD_DEADLOCK on a thread or an event loop that runs callbacks of the node.
    #[pyo3(signature = (timeout = None))]
    fn result<'py>(
        &self,
        py: Python<'py>,
        timeout: Option<Seconds>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.wait(py, timeout)?;
        self.call.result(py)
    }

    /// Blocks as `result` does, but returns the error, or None if the call succeeded.
    #[pyo3(signature = (timeout = None))]
    fn exception(&self, py: Python<'_>, timeout: Option<Seconds>) -> PyResult<Option<Py<PyAny>>> {
        self.wait(py, timeout)?;
        self.call.error().map(|error| Ok(self.call.report(py, error)?.unbind())).transpose()
    }

    /// Whether the call has completed, successfully or not.
    fn done(&self) -> bool {
        self.call.is_done()
    }

    /// Fails the call with Code.CANCELLED unless it is done, and returns `cancelled()`. A write may
    /// still take effect.
    pub fn cancel(&self) -> bool {
        match &self.cancel {
            _ if !self.call.process.is_current() => return false,
            Cancel::Nothing => return false,
            Cancel::Call(canceller) => canceller.cancel(),
            Cancel::OnlyFuture => {}
        }
        // Also overtakes a result that is on its way, so the future is done in any case.
        self.call.complete(Err(Error::unknown(Code::Cancelled, "the call was cancelled")));
        self.cancelled()
    }

    /// Whether the call was cancelled.
    fn cancelled(&self) -> bool {
        self.call.error().is_some_and(|error| error.code == Code::Cancelled)
    }

    /// Calls `callback` with this future when it is done: on the running event loop, or without one
    /// on a thread that all futures share.
    fn add_done_callback(this: &Bound<'_, Future>, callback: Py<PyAny>) -> PyResult<()> {
        this.get().call.process.check().or_raise(this.py())?;
        let add = imported!(this.py(), "libraft._futures", "add_done_callback")?;
        add.call1((this, callback)).map(drop)
    }

    /// Removes a callback that is not due yet, and returns how often it had been added.
    fn remove_done_callback(&self, callback: &Bound<'_, PyAny>) -> PyResult<usize> {
        self.call.process.check().or_raise(callback.py())?;
        let removed = self.call.remove_waiters(|listener| match listener {
            Listener::Callback { key, .. } => callback.eq(key).unwrap_or(false),
            Listener::Task(_) => false,
        });
        Ok(removed.len())
    }

    /// A `concurrent.futures.Future` with the same result, for `wait` and `as_completed` there.
    fn as_concurrent<'py>(this: &Bound<'py, Future>) -> PyResult<Bound<'py, PyAny>> {
        this.get().call.process.check().or_raise(this.py())?;
        imported!(this.py(), "libraft._futures", "as_concurrent")?.call1((this,))
    }

    fn _notify(&self, mailbox: &Mailbox, function: Py<PyAny>, key: Py<PyAny>) {
        self.call.notify(mailbox.clone(), Listener::Callback { function, key });
    }

    #[staticmethod]
    fn _completed() -> Future {
        let call = Arc::new(Call::default());
        call.complete(Ok(Success::Nothing));
        Future { call, node: None, cancel: Cancel::Nothing }
    }

    /// The same call, in a future that does not cancel it.
    fn _shielded(&self) -> Future {
        Future { call: self.call.clone(), node: self.node, cancel: Cancel::Nothing }
    }

    fn __await__(this: &Bound<'_, Future>) -> PyResult<Waiter> {
        this.get().call.process.check().or_raise(this.py())?;
        Waiter::new(this)
    }

    fn __repr__(&self) -> &'static str {
        if !self.call.is_done() {
            "<libraft.Future pending>"
        } else if self.call.error().is_some() {
            "<libraft.Future failed>"
        } else {
            "<libraft.Future done>"
        }
    }
}

impl Future {
    fn wait(&self, py: Python<'_>, timeout: Option<Seconds>) -> PyResult<()> {
        let timeout = timeout.map(|Seconds(seconds)| seconds);
        self.call.process.check().or_raise(py)?;
        if timeout.is_some_and(f64::is_nan) {
            return Err(invalid(py, "`timeout` is not a number"));
        }
        if self.call.is_done() {
            return Ok(());
        }
        check_may_block(py, self.node)?;
        let timeout = timeout.and_then(|it| Duration::try_from_secs_f64(it.max(0.0)).ok());
        self.call.wait(py, timeout.and_then(|timeout| Instant::now().checked_add(timeout)))
    }
}
