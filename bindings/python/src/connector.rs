//! Connections that the program supplies.

use std::io;
use std::sync::Arc;

use libraft::{Connector, NodeId, OwnedSocket};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::arguments::type_name;
use crate::error::{invalid, wrong_type};
use crate::interpreter::{call, try_attach};

/// Reads an option that takes a connector: a function that is not a coroutine.
pub fn optional_connector(
    value: &Bound<'_, PyAny>,
    what: &str,
) -> PyResult<Option<Arc<dyn Connector>>> {
    let py = value.py();
    if value.is_none() {
        return Ok(None);
    }
    if !value.is_callable() {
        return Err(wrong_type(py, &format!("{what} must be callable, not {}", type_name(value))));
    }
    if py.import("inspect")?.call_method1("iscoroutinefunction", (value,))?.is_truthy()? {
        let message = format!(
            "{what} is asynchronous, but it runs on a thread of its own and may block; write `def`"
        );
        return Err(invalid(py, message));
    }
    Ok(Some(Arc::new(PythonConnector(Some(value.clone().unbind())))))
}

/// Takes the descriptor out of a `socket.socket`, which is closed for the program afterwards.
pub fn detach_socket(value: &Bound<'_, PyAny>, what: &str) -> PyResult<OwnedSocket> {
    let py = value.py();
    let class = py.import("socket")?.getattr("socket")?;
    if !value.is_instance(&class)? {
        let message = format!("{what} must be a socket.socket, not {}", type_name(value));
        return Err(wrong_type(py, &message));
    }
    // This finds an `ssl.SSLSocket` without importing `ssl`, which an interpreter may lack.
    if value.hasattr("do_handshake")? {
        let message = format!("{what} has a TLS session, which cannot be handed over with it");
        return Err(invalid(py, message));
    }
    let descriptor: i32 = class.call_method1("detach", (value,))?.extract()?;
    // SAFETY: the socket object owned the descriptor, and `detach` has made it forget it.
    let socket = unsafe { libraft::os::socket::from_number(descriptor) };
    socket.ok_or_else(|| invalid(py, format!("{what} is closed")))
}

/// The program's function; `None` once it is dropped.
struct PythonConnector(Option<Py<PyAny>>);

impl PythonConnector {
    fn call(&self, py: Python<'_>, node_id: NodeId, address: &str) -> PyResult<OwnedSocket> {
        let arguments: Bound<'_, PyTuple> = (node_id, address).into_pyobject(py)?;
        let function = self.0.as_ref().map(|function| function.bind(py));
        let returned = call(function.unwrap_or(py.None().bind(py)), &arguments)?;
        detach_socket(&returned, "what it returns")
    }
}

impl Connector for PythonConnector {
    fn connect(&self, node_id: NodeId, address: &str) -> io::Result<OwnedSocket> {
        // Without the traceback: a peer that is down is no defect of the program.
        let answer =
            try_attach(|py| self.call(py, node_id, address).map_err(|error| error.to_string()));
        answer.unwrap_or_else(|| Err("the interpreter has ended".into())).map_err(io::Error::other)
    }
}

impl Drop for PythonConnector {
    fn drop(&mut self) {
        let function = self.0.take();
        // If the interpreter has ended, nothing is left to be freed.
        try_attach(|_| drop(function));
    }
}
