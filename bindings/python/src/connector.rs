//! Connections that the program supplies.

use std::io;
use std::sync::Arc;

use libraft::internals::os::socket;
use libraft::{Connector, NodeId, OwnedSocket};
use libraft_shared::calls::Node;
use pyo3::prelude::*;

use crate::error::{OrRaise, invalid, wrong_type};
use crate::handle::Handle;
use crate::interpreter::try_attach;
use crate::value::{bytes, type_name};

#[pyfunction]
pub fn accept(
    node: &Handle,
    connection: &Bound<'_, PyAny>,
    already_read: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let py = connection.py();
    let already_read = bytes(already_read, "`already_read`")?;
    let socket = detach_socket(connection, "`connection`")?;
    node.read::<Node>(py)?.core().accept(socket, already_read.as_bytes()).or_raise(py)
}

#[pyfunction]
pub fn wrap_connector(function: Py<PyAny>) -> Handle {
    Handle::of(Arc::new(PythonConnector(function)) as Arc<dyn Connector>)
}

struct PythonConnector(Py<PyAny>);

impl Connector for PythonConnector {
    fn connect(&self, node_id: NodeId, address: &str) -> io::Result<OwnedSocket> {
        let answer = try_attach(|py| {
            let returned = self.0.bind(py).call1((node_id, address));
            let socket = returned.and_then(|it| detach_socket(&it, "what it returns"));
            // Without the traceback: a peer that is down is no defect of the program.
            socket.map_err(|error| error.to_string())
        });
        answer.unwrap_or_else(|| Err("the interpreter has ended".into())).map_err(io::Error::other)
    }
}

/// Takes the descriptor out of a `socket.socket`, which is closed for the program afterwards.
fn detach_socket(value: &Bound<'_, PyAny>, what: &str) -> PyResult<OwnedSocket> {
    let py = value.py();
    let class = py.import("socket")?.getattr("socket")?;
    if !value.is_instance(&class)? {
        let message = format!("{what} must be a socket.socket, not {}", type_name(value));
        return Err(wrong_type(py, message));
    }
    // This finds an `ssl.SSLSocket` without importing `ssl`, which an interpreter may lack.
    if value.hasattr("do_handshake")? {
        let message = format!("{what} has a TLS session, which cannot be handed over with it");
        return Err(invalid(py, message));
    }
    let descriptor: i32 = class.call_method1("detach", (value,))?.extract()?;
    // SAFETY: the socket object owned the descriptor, and `detach` has made it forget it.
    let socket = unsafe { socket::from_number(descriptor) };
    socket.ok_or_else(|| invalid(py, format!("{what} is closed")))
}
