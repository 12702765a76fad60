//! The future that a call returns. A program can await it, or block until it is done.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use pyo3::exceptions::{PyStopIteration, PyTypeError};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyBytes;

use crate::arguments::type_name;
use crate::call::{Call, Listener};
use crate::error::{invalid, new_exception, wrong_type, OrRaise};
use crate::mailbox::{CompletionQueue, Mailbox};

/// A call whose result the program receives as a `libraft.Future`.
pub struct Future(pub Arc<Call>);

thread_local! {
    /// The call of the next `NativeFuture` that is created on this thread. It is not an argument of
    /// the constructor, so that programs cannot create futures.
    static NEXT: Cell<Option<Arc<Call>>> = const { Cell::new(None) };
}

impl<'py> IntoPyObject<'py> for Future {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let class = CLASS.import(py, "libraft.futures", "Future")?;
        NEXT.set(Some(self.0));
        class.call0()
    }
}

/// The native base class of `libraft.Future`, beside `concurrent.futures.Future`. It implements
/// everything that works without the attributes of the latter, which are costly.
#[pyclass(frozen, subclass, generic, module = "libraft._libraft")]
pub struct NativeFuture {
    call: Arc<Call>,
}

#[pymethods]
impl NativeFuture {
    #[new]
    fn new() -> PyResult<NativeFuture> {
        let call = NEXT.take();
        let call = call.ok_or_else(|| {
            PyTypeError::new_err("a libraft.Future is what calls return; programs cannot make one")
        })?;
        Ok(NativeFuture { call })
    }

    /// Replaces `concurrent.futures.Future.__init__`, which would create the costly attributes.
    fn __init__(&self) {}

    /// Whether the call has completed, successfully or not.
    fn done(&self) -> bool {
        self.call.is_done()
    }

    /// Returns the call's result, or raises its error. Blocks until the call is done; other threads
    /// continue.
    ///
    /// Raises WaitTimeoutError after `timeout` seconds; the call continues. Fails with
    /// Code.WOULD_DEADLOCK in a callback of a state machine, because the call may be waiting for
    /// that callback.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=None)")]
    pub fn result<'py>(
        &self,
        py: Python<'py>,
        timeout: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.call.wait(py, seconds(timeout)?)?;
        self.call.result(py)
    }

    /// Blocks as `result` does, but returns the error, or None if the call succeeded.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=None)")]
    fn exception<'py>(
        &self,
        py: Python<'py>,
        timeout: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Option<Bound<'py, PyAny>>> {
        self.call.wait(py, seconds(timeout)?)?;
        match self.call.outcome() {
            Some(Err(error)) => {
                self.call.mark_raised(error);
                new_exception(py, error).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Returns False: a call cannot be cancelled, and a proposal may still be applied.
    ///
    /// To stop waiting, cancel the task that awaits the future.
    fn cancel(&self) -> bool {
        false
    }

    /// Always False: see `cancel`.
    fn cancelled(&self) -> bool {
        false
    }

    /// Whether the call is still in progress.
    fn running(&self) -> bool {
        !self.call.is_done()
    }

    /// Calls `callback`, without arguments, on the running event loop when the call is done.
    fn _notify_loop(&self, event_loop: &Bound<'_, PyAny>, callback: Py<PyAny>) -> PyResult<()> {
        self.call.process.check().or_raise(event_loop.py())?;
        let mailbox = Mailbox::of(event_loop)?;
        self.call.notify(event_loop.py(), mailbox, Listener::Callback(callback));
        Ok(())
    }

    /// Puts `callback` into `queue` when the call is done.
    fn _notify_queue(&self, queue: &Bound<'_, CompletionQueue>, callback: Py<PyAny>) {
        self.call.notify(queue.py(), queue.get().0.clone(), Listener::Callback(callback));
    }

    /// The result and the error, one of which is None. Does not mark the error as raised.
    fn _outcome<'py>(&self, py: Python<'py>) -> PyResult<[Bound<'py, PyAny>; 2]> {
        let none = py.None().into_bound(py);
        match self.call.outcome() {
            Some(Ok(value)) => Ok([value.to_python(py, None)?, none]),
            Some(Err(error)) => Ok([none, new_exception(py, error)?]),
            None => Err(invalid(py, "the call is not done yet")),
        }
    }

    /// Fails with Code.FORKED in a forked child, where waiting for a lock might never end.
    fn _check_process(&self, py: Python<'_>) -> PyResult<()> {
        self.call.process.check().or_raise(py)
    }

    fn __await__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        static RUNNING_LOOP: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        self.call.process.check().or_raise(py)?;
        if self.call.is_done() {
            let value = self.call.result(py)?.unbind();
            return Ok(Bound::new(py, Ready { value })?.into_any());
        }
        let event_loop = RUNNING_LOOP.import(py, "asyncio", "get_running_loop")?.call0()?;
        let future = event_loop.call_method0(pyo3::intern!(py, "create_future"))?;
        let mailbox = Mailbox::of(&event_loop)?;
        self.call.notify(py, mailbox, Listener::Awaiting(future.clone().unbind()));
        future.call_method0(pyo3::intern!(py, "__await__"))
    }

    fn __repr__(&self) -> &'static str {
        match self.call.outcome() {
            None => "<libraft.Future pending>",
            Some(Ok(_)) => "<libraft.Future done>",
            Some(Err(_)) => "<libraft.Future failed>",
        }
    }
}

/// Converts a timeout in seconds. None, or more than a `Duration` can hold, means no limit.
pub fn seconds(timeout: Option<&Bound<'_, PyAny>>) -> PyResult<Option<Duration>> {
    timeout.map_or(Ok(None), |value| duration(value, "timeout"))
}

/// Converts a number of seconds. Returns None if a `Duration` cannot hold it.
pub fn duration(value: &Bound<'_, PyAny>, what: &str) -> PyResult<Option<Duration>> {
    let Ok(seconds) = value.extract::<f64>() else {
        let message = format!("{what} must be a number of seconds, not {}", type_name(value));
        return Err(wrong_type(value.py(), &message));
    };
    if seconds.is_nan() {
        return Err(invalid(value.py(), format!("{what} is not a number")));
    }
    Ok(Duration::try_from_secs_f64(seconds.max(0.0)).ok())
}

/// An awaitable that already has its value.
#[pyclass(frozen)]
pub struct Ready {
    pub value: Py<PyAny>,
}

#[pymethods]
impl Ready {
    fn __await__(this: Py<Ready>) -> Py<Ready> {
        this
    }

    fn __iter__(this: Py<Ready>) -> Py<Ready> {
        this
    }

    fn __next__(&self, py: Python<'_>) -> PyResult<()> {
        Err(PyStopIteration::new_err((self.value.clone_ref(py),)))
    }
}

/// The result of a proposal that was applied.
#[pyclass(frozen, module = "libraft")]
pub struct Completion(libraft::Completion);

impl Completion {
    pub fn new(completion: &libraft::Completion) -> Completion {
        Completion(completion.clone())
    }
}

#[pymethods]
impl Completion {
    /// The entry's index in the log.
    #[getter]
    fn index(&self) -> u64 {
        self.0.index
    }

    /// The entry's term.
    #[getter]
    fn term(&self) -> u64 {
        self.0.term
    }

    /// What this node's state machine returned for the entry.
    #[getter]
    fn result<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        PyBytes::new(py, &self.0.result)
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let result = self.result(py).repr()?.to_string();
        Ok(format!("Completion(index={}, term={}, result={result})", self.0.index, self.0.term))
    }
}
