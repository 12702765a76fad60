//! Answers a request of the core with what a callback returns: at once, or after it was awaited.

use libraft::GroupId;
use libraft::internals::lock::Mutex;
use libraft::machine::{MachineError, MachineResult, Reply};
use libraft_shared::Failures;
use pyo3::prelude::*;

use crate::error::describe;
use crate::interpreter::{Process, attach, has_ended};

/// Sends an answer. That may wake other threads or use a storage, so it runs detached.
type Answer = Box<dyn FnOnce() + Send>;

/// Converts the result of a callback to its answer.
type Conversion = Box<dyn FnOnce(MachineResult<Bound<'_, PyAny>>) -> Answer + Send>;

/// Converts the exception of a callback to its failure.
pub type Describe = fn(Python<'_>, &PyErr) -> MachineError;

/// Runs `call`, which calls an adapter of `_callbacks.py`, and answers with its converted result.
/// `group` is the one that stops if the request fails.
pub fn ask<T: Send + 'static>(
    reply: Reply<T>,
    group: Option<&(Failures, GroupId)>,
    describe: Describe,
    call: impl FnOnce(Python<'_>) -> PyResult<Bound<'_, PyAny>>,
    convert: impl Fn(Bound<'_, PyAny>) -> PyResult<T> + Send + 'static,
) {
    let cancellation = reply.cancellation().clone();
    let conversion: Conversion = Box::new(move |returned| {
        let result = returned.and_then(|it| in_words(it.py(), describe, convert(it)));
        Box::new(move || {
            reply.send(result);
            // It may own the state machine, which is destroyed after its last answer.
            drop(convert);
        })
    });
    let answer = attach(|py| match call(py) {
        Ok(deferred) if is_deferred(&deferred) => {
            let conversion = Mutex::new(Some(conversion));
            let group = group.cloned();
            let reply = NativeReply {
                conversion,
                describe,
                process: Process::default(),
                cancellation,
                group,
            };
            if let Err(error) = deferred.call_method1("start", (reply,)) {
                error.write_unraisable(py, Some(&deferred));
            }
            None
        }
        returned => Some(conversion(in_words(py, describe, returned))),
    });
    if let Some(send) = answer {
        send();
    }
}

/// The exception and its stack trace.
pub fn with_trace(py: Python<'_>, error: &PyErr) -> MachineError {
    MachineError::new(describe(py, error))
}

/// Like that of a query, the failure of a request reaches clients, and so has no stack trace.
pub fn of_evaluate(py: Python<'_>, error: &PyErr) -> MachineError {
    let is_host_fault = imported!(py, "libraft._callbacks", "on_evaluate_failed")
        .and_then(|report| report.call1((error.clone_ref(py).into_value(py),))?.is_truthy());
    if is_host_fault.unwrap_or(false) {
        return MachineError::host_fault(describe(py, error));
    }
    MachineError::new(error)
}

fn is_deferred(returned: &Bound<'_, PyAny>) -> bool {
    let class = imported!(returned.py(), "libraft._callbacks", "Deferred");
    class.is_ok_and(|class| returned.is_exact_instance(class))
}

fn in_words<T>(py: Python<'_>, describe: Describe, result: PyResult<T>) -> MachineResult<T> {
    result.map_err(|error| describe(py, &error))
}

/// Answers a request whose callback is awaited. Only the first answer counts.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeReply {
    conversion: Mutex<Option<Conversion>>,
    describe: Describe,
    process: Process,
    cancellation: libraft::Cancellation,
    group: Option<(Failures, GroupId)>,
}

#[pymethods]
impl NativeReply {
    fn succeed(&self, py: Python<'_>, value: Bound<'_, PyAny>) {
        self.answer(py, || Ok(value));
    }

    fn fail(&self, py: Python<'_>, error: Bound<'_, PyAny>) {
        self.answer(py, || in_words(py, self.describe, Err(PyErr::from_value(error))));
    }

    /// A failure that `close` does not raise, since programs cancel all tasks at their exit.
    fn cancel(&self, py: Python<'_>, has_begun: bool) {
        self.answer(py, || {
            // After a stop, the id may belong to a later start.
            if let (Some((failures, id)), false) = (&self.group, self.cancellation.is_cancelled()) {
                failures.dismiss(*id);
            }
            let message = "its task was cancelled, or its event loop was closed";
            if has_begun {
                return Err(MachineError::new(message));
            }
            // A leader without an event loop would otherwise reject every request.
            Err(MachineError::host_fault(message).synchronous())
        });
    }
}

impl NativeReply {
    fn answer<'py>(&self, py: Python<'_>, get: impl FnOnce() -> MachineResult<Bound<'py, PyAny>>) {
        let Some(conversion) = self.conversion.lock().take() else { return };
        // The request is the parent's, or its answer would call a program that has ended.
        if !self.process.is_current() || has_ended() {
            return std::mem::forget(conversion);
        }
        py.detach(conversion(get()));
    }
}
