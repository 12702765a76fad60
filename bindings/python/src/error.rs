//! Converts errors of the core to exceptions, and exceptions of callbacks to text.

use libraft::machine::MachineError;
use libraft::{Code, Error, Outcome};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{IntoPyDict, PyDict};

use crate::interface;

/// The exception for an error of the core.
pub fn to_exception(py: Python<'_>, error: &Error) -> PyErr {
    match new_exception(py, error) {
        Ok(exception) => PyErr::from_value(exception),
        Err(failure) => failure,
    }
}

/// The exception object for an error of the core, not raised yet.
pub fn new_exception<'py>(py: Python<'py>, error: &Error) -> PyResult<Bound<'py, PyAny>> {
    // The class is named after the kind: NotLeaderError.
    let class = py.import("libraft.exceptions")?.getattr(format!("{:?}Error", error.kind()))?;
    let leader = error.leader.as_ref().map(|leader| interface::leader(py, leader)).transpose()?;
    let details = PyDict::new(py);
    details.set_item("code", code(py, error.code)?)?;
    details.set_item("outcome", interface::outcome(py, error.outcome)?)?;
    details.set_item("retriable", error.retriable())?;
    details.set_item("leader", leader)?;
    class.call((&error.message,), Some(&details))
}

/// A code as Python's `Code`.
pub fn code(py: Python<'_>, code: Code) -> PyResult<Bound<'_, PyAny>> {
    static CODE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    CODE.import(py, "libraft.codes", "Code")?.call1((code.number(),))
}

/// The error for an argument of the wrong type. Its code is `INVALID_ARGUMENT`, and it is also a
/// `TypeError`.
pub fn wrong_type(py: Python<'_>, message: &str) -> PyErr {
    static NEW: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let new = NEW.import(py, "libraft.exceptions", "ArgumentTypeError");
    let exception = new.and_then(|new| {
        let details = [("code", code(py, Code::InvalidArgument)?)].into_py_dict(py)?;
        new.call((message,), Some(&details))
    });
    match exception {
        Ok(exception) => PyErr::from_value(exception),
        Err(failure) => failure,
    }
}

/// The error for a wait that has reached its timeout. It is also a `TimeoutError`.
pub fn wait_timeout(py: Python<'_>) -> PyErr {
    static NEW: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let exception = NEW.import(py, "libraft.exceptions", "WaitTimeoutError").and_then(|new| {
        let outcome = interface::outcome(py, Outcome::Unknown)?;
        let details = [("code", code(py, Code::Timeout)?), ("outcome", outcome)];
        let message = "the call is not done yet; it is still in progress";
        new.call((message,), Some(&details.into_py_dict(py)?))
    });
    exception.map_or_else(|failure| failure, PyErr::from_value)
}

pub fn invalid(py: Python<'_>, message: impl Into<String>) -> PyErr {
    to_exception(py, &Error::rejected(Code::InvalidArgument, message))
}

/// Converts a `Result` of the core to a `PyResult`.
pub trait OrRaise<T> {
    fn or_raise(self, py: Python<'_>) -> PyResult<T>;
}

impl<T> OrRaise<T> for Result<T, Error> {
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        self.map_err(|error| to_exception(py, &error))
    }
}

pub fn of_callback(py: Python<'_>, error: &PyErr) -> MachineError {
    MachineError::new(describe(py, error))
}

/// Describes what a callback raised: first the exception, then the stack trace.
pub fn describe(py: Python<'_>, error: &PyErr) -> String {
    static DESCRIBE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let text = DESCRIBE
        .import(py, "libraft.errors", "describe")
        // `into_value` sets the traceback of the exception; `value` would not.
        .and_then(|describe| describe.call1((error.clone_ref(py).into_value(py),)))
        .and_then(|text| text.extract::<String>());
    text.unwrap_or_else(|_| error.to_string())
}
