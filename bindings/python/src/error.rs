//! Converts errors of the core to exceptions, and exceptions of callbacks to text.

use libraft::{Code, Error};
use libraft_shared::{Refusal, Value};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::value::to_python;

/// Converts a `Result` of the library to a `PyResult`.
pub trait OrRaise<T> {
    fn or_raise(self, py: Python<'_>) -> PyResult<T>;
}

impl<T, E: Into<Refusal>> OrRaise<T> for Result<T, E> {
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        self.map_err(|refusal| match refusal.into() {
            Refusal { error, is_type_error: true } => wrong_type(py, error.message),
            Refusal { error, .. } => raised(new_exception(py, &error)),
        })
    }
}

/// The exception object for an error. Its class is named after the kind: `NotLeaderError`.
pub fn new_exception<'py>(py: Python<'py>, error: &Error) -> PyResult<Bound<'py, PyAny>> {
    of_class(py, &format!("{:?}Error", error.kind()), error)
}

pub fn invalid(py: Python<'_>, message: impl Into<String>) -> PyErr {
    raised(new_exception(py, &Error::rejected(Code::InvalidArgument, message)))
}

pub fn wrong_type(py: Python<'_>, message: impl Into<String>) -> PyErr {
    raised(of_class(py, "ArgumentTypeError", &Error::rejected(Code::InvalidArgument, message)))
}

pub fn wait_timeout(py: Python<'_>) -> PyErr {
    let error = Error::unknown(Code::Timeout, "the call is not done yet; it is still in progress");
    raised(of_class(py, "WaitTimeoutError", &error))
}

pub fn raised(exception: PyResult<Bound<'_, PyAny>>) -> PyErr {
    exception.map_or_else(|failure| failure, PyErr::from_value)
}

fn of_class<'py>(py: Python<'py>, class: &str, error: &Error) -> PyResult<Bound<'py, PyAny>> {
    let leader = error.leader.clone().map_or(Value::Nothing, Value::from);
    let problem = error.problem.clone().map_or(Value::Nothing, |problem| Value::from(*problem));
    let details = PyDict::new(py);
    details.set_item("code", to_python(py, &error.code.into())?)?;
    details.set_item("outcome", to_python(py, &error.outcome.into())?)?;
    details.set_item("retriable", error.retriable())?;
    details.set_item("leader", to_python(py, &leader)?)?;
    details.set_item("problem", to_python(py, &problem)?)?;
    imported!(py, "libraft", "exceptions")?.call_method(class, (&error.message,), Some(&details))
}

/// Describes what a callback raised: first the exception, then the stack trace.
pub fn describe(py: Python<'_>, error: &PyErr) -> String {
    let text = imported!(py, "libraft.errors", "describe")
        // `into_value` sets the traceback of the exception; `value` would not.
        .and_then(|describe| describe.call1((error.clone_ref(py).into_value(py),)))
        .and_then(|text| text.extract::<String>());
    text.unwrap_or_else(|_| error.to_string())
}
