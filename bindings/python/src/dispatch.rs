//! Makes a call of `libraft_shared` by its name. The first argument of a method is its object.

use std::sync::{Arc, LazyLock};

use libraft::internals::runtime::is_library_thread;
use libraft::{Code, Error};
use libraft_shared::{Language, Output, Value};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::call::{Call, Success};
use crate::error::OrRaise;
use crate::future::{Cancel, Future};
use crate::handle::{Handle, node_number};
use crate::{log, value};

/// Makes a call that returns at once.
#[pyfunction]
#[pyo3(signature = (name, /, *arguments))]
pub fn call<'py>(name: &str, arguments: &Bound<'py, PyTuple>) -> PyResult<Bound<'py, PyAny>> {
    let py = arguments.py();
    value::to_python(py, &Language::Python.call(name, values(arguments)?).or_raise(py)?)
}

/// Begins a call that takes time.
#[pyfunction]
#[pyo3(signature = (name, timeout, /, *arguments))]
pub fn submit(
    name: &str,
    timeout: &Bound<'_, PyAny>,
    arguments: &Bound<'_, PyTuple>,
) -> PyResult<Future> {
    let py = timeout.py();
    let arguments = values(arguments)?;
    let timeout = value::timeout(timeout)?;
    // Not only for `open`: an inherited store begins to log with its first call in a forked child.
    log::start();
    let node = arguments.first().and_then(node_number);
    let call = Arc::new(Call::default());
    let pending = call.clone();
    let done = move |result: libraft::Result<Output>| {
        pending.complete(result.map(|output| Success::Value(LazyLock::new(output))));
    };
    let canceller = Language::Python.submit(name, arguments, timeout, done).or_raise(py)?;
    Ok(Future { call, node, cancel: Cancel::Call(canceller) })
}

/// Makes a call and waits for it. In a callback it is refused before it has any effect.
#[pyfunction]
#[pyo3(signature = (name, timeout, /, *arguments))]
pub fn block<'py>(
    name: &str,
    timeout: &Bound<'py, PyAny>,
    arguments: &Bound<'py, PyTuple>,
) -> PyResult<Bound<'py, PyAny>> {
    let object = arguments.get_item(0)?.cast_into::<Handle>()?;
    check_may_block(timeout.py(), node_number(&object.get().0))?;
    run(name, timeout, arguments)
}

/// Like `block`, for a call with a thread of its own, which a callback may wait for.
#[pyfunction]
#[pyo3(signature = (name, timeout, /, *arguments))]
pub fn run<'py>(
    name: &str,
    timeout: &Bound<'py, PyAny>,
    arguments: &Bound<'py, PyTuple>,
) -> PyResult<Bound<'py, PyAny>> {
    let py = timeout.py();
    let future = submit(name, timeout, arguments)?;
    // After Ctrl-C, a lock that has just arrived is dropped with the future, and so released.
    future.call.wait(py, None).inspect_err(|_| _ = future.cancel())?;
    future.call.result(py)
}

/// Fails on a thread of the library, and on an event loop that runs callbacks of `node`.
#[pyfunction]
#[pyo3(signature = (node = None))]
pub fn check_may_block(py: Python<'_>, node: Option<u64>) -> PyResult<()> {
    let run_here = imported!(py, "libraft._callbacks", "run_here")?;
    if is_library_thread() || (node.is_some() && run_here.call1((node,))?.is_truthy()?) {
        let message = "this call would wait for the thread that it is called on, which runs \
                       callbacks: use `await`, `aclose`, an AsyncStore or an AsyncClient, or \
                       another thread";
        return Err(Error::rejected(Code::WouldDeadlock, message)).or_raise(py);
    }
    Ok(())
}

fn values(arguments: &Bound<'_, PyTuple>) -> PyResult<Vec<Value>> {
    arguments.iter().map(|argument| value::from_python(&argument)).collect()
}
