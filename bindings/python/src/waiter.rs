//! What a task of asyncio waits on while it awaits a call.
//!
//! It has as much of the interface of `asyncio.Future` as a task uses. The mailbox resumes the task
//! directly, which saves the event loop a future, a handle and a turn.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use pyo3::exceptions::PyStopIteration;
use pyo3::exceptions::asyncio::{CancelledError, InvalidStateError};
use pyo3::prelude::*;
use pyo3::types::IntoPyDict;
use pyo3::{PyTraverseError, PyVisit, intern};

use crate::call::Call;
use crate::future::{Cancel, Future};
use crate::mailbox::{Listener, Mailbox};

#[pyclass(frozen, module = "libraft._libraft")]
pub struct Waiter {
    future: Py<Future>,
    /// `None` if the call was done when it was awaited.
    home: Option<(Py<PyAny>, Mailbox)>,
    /// The protocol of asyncio: set from the `yield` until the task has taken the waiter.
    is_blocking: AtomicBool,
    /// The message with which its task was cancelled.
    cancellation: OnceLock<Option<Py<PyAny>>>,
}

/// A task that is suspended on a waiter.
pub struct SuspendedTask {
    waiter: Py<Waiter>,
    wake: Py<PyAny>,
    context: Py<PyAny>,
}

impl SuspendedTask {
    /// Runs the task's next step, in a callback of its event loop. It raises only what ends that.
    pub fn resume(self, py: Python<'_>) -> PyResult<()> {
        self.context.call_method1(py, intern!(py, "run"), (self.wake, self.waiter)).map(drop)
    }
}

impl Waiter {
    pub fn new(future: &Bound<'_, Future>) -> PyResult<Waiter> {
        let mut home = None;
        if !future.get().call.is_done() {
            let event_loop = imported!(future.py(), "asyncio", "get_running_loop")?.call0()?;
            let mailbox = Mailbox::of(&event_loop)?;
            home = Some((event_loop.unbind(), mailbox));
        }
        let future = future.clone().unbind();
        Ok(Waiter { future, home, is_blocking: false.into(), cancellation: OnceLock::new() })
    }

    fn home(&self) -> PyResult<&(Py<PyAny>, Mailbox)> {
        self.home.as_ref().ok_or_else(|| InvalidStateError::new_err("no task is suspended on it"))
    }

    fn call(&self) -> &Call {
        &self.future.get().call
    }
}

#[pymethods]
impl Waiter {
    fn __iter__(this: Py<Waiter>) -> Py<Waiter> {
        this
    }

    fn __next__<'py>(this: Bound<'py, Waiter>) -> PyResult<Bound<'py, Waiter>> {
        let call = this.get().call();
        if call.is_done() {
            return Err(PyStopIteration::new_err((call.result(this.py())?.unbind(),)));
        }
        this.get().is_blocking.store(true, Ordering::Relaxed);
        Ok(this)
    }

    #[getter(_asyncio_future_blocking)]
    fn is_blocking(&self) -> bool {
        self.is_blocking.load(Ordering::Relaxed)
    }

    #[setter(_asyncio_future_blocking)]
    fn set_blocking(&self, is_blocking: bool) {
        self.is_blocking.store(is_blocking, Ordering::Relaxed);
    }

    fn get_loop(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        Ok(self.home()?.0.clone_ref(py))
    }

    #[pyo3(signature = (wake, *, context))]
    fn add_done_callback(
        this: &Bound<'_, Waiter>,
        wake: Py<PyAny>,
        context: Py<PyAny>,
    ) -> PyResult<()> {
        let mailbox = this.get().home()?.1.clone();
        let task = SuspendedTask { waiter: this.clone().unbind(), wake, context };
        this.get().call().notify(mailbox, Listener::Task(task));
        Ok(())
    }

    fn done(&self) -> bool {
        self.call().is_done() || self.cancellation.get().is_some()
    }

    /// Raises if the task was cancelled. Otherwise the task takes the result from `__next__`.
    fn result(&self, py: Python<'_>) -> PyResult<()> {
        match self.cancellation.get() {
            Some(Some(message)) => Err(CancelledError::new_err((message.clone_ref(py),))),
            Some(None) => Err(CancelledError::new_err(())),
            None => Ok(()),
        }
    }

    /// False if the task is about to be resumed, which then cancels itself.
    #[pyo3(signature = (msg = None))]
    fn cancel(this: &Bound<'_, Waiter>, msg: Option<Py<PyAny>>) -> PyResult<bool> {
        let Waiter { future, cancellation, .. } = this.get();
        let py = this.py();
        let is_own = |it: &Listener| matches!(it, Listener::Task(task) if task.waiter.is(this));
        let Some(Listener::Task(task)) = this.get().call().remove_waiters(is_own).pop() else {
            return Ok(false);
        };
        let _ = cancellation.set(msg);
        if let Cancel::Call(_) = future.get().cancel {
            future.get().cancel();
        }
        let context = [("context", task.context)].into_py_dict(py)?;
        let (event_loop, _) = this.get().home()?;
        event_loop.call_method(py, "call_soon", (task.wake, task.waiter), Some(&context))?;
        Ok(true)
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        Ok(self.future.bind(py).repr()?.to_string())
    }

    fn __traverse__(&self, visit: PyVisit<'_>) -> Result<(), PyTraverseError> {
        visit.call(self.home.as_ref().map(|(event_loop, _)| event_loop))
    }
}
