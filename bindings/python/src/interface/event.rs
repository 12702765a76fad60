//! Generated from core/src/types/event.rs by `make generate`: edit that file.

use libraft::GroupEvent;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

use super::status;
use crate::error;

pub fn event<'py>(py: Python<'py>, value: &GroupEvent) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    static KIND: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let fields = PyDict::new(py);
    let kind = match *value {
        GroupEvent::Role { role, term } => {
            fields.set_item("role", status::role(py, role)?)?;
            fields.set_item("term", term)?;
            "role"
        }
        GroupEvent::Leader { node_id, term } => {
            fields.set_item("node_id", node_id.unwrap_or(0))?;
            fields.set_item("term", term)?;
            "leader"
        }
        GroupEvent::Membership { index } => {
            fields.set_item("index", index)?;
            "membership"
        }
        GroupEvent::SnapshotTaken { index, bytes } => {
            fields.set_item("index", index)?;
            fields.set_item("bytes", bytes)?;
            "snapshot_taken"
        }
        GroupEvent::SnapshotInstalled { index } => {
            fields.set_item("index", index)?;
            "snapshot_installed"
        }
        GroupEvent::Failed => "failed",
        GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => {
            fields.set_item("node_id", node_id)?;
            fields.set_item("index", index)?;
            fields.set_item("bytes", bytes)?;
            fields.set_item("total_bytes", total_bytes)?;
            "snapshot_sending"
        }
        GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => {
            fields.set_item("node_id", node_id)?;
            fields.set_item("index", index)?;
            fields.set_item("bytes", bytes)?;
            fields.set_item("total_bytes", total_bytes)?;
            "snapshot_receiving"
        }
        GroupEvent::Warning => "warning",
        GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => {
            fields.set_item("node_id", node_id)?;
            fields.set_item("index", index)?;
            fields.set_item("bytes", bytes)?;
            fields.set_item("total_bytes", total_bytes)?;
            "snapshot_stalled"
        }
        GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
            fields.set_item("node_id", node_id)?;
            fields.set_item("index", index)?;
            fields.set_item("bytes", bytes)?;
            fields.set_item("total_bytes", total_bytes)?;
            fields.set_item("code", error::code(py, code)?)?;
            "snapshot_interrupted"
        }
        GroupEvent::StateDiffers { node_id, index } => {
            fields.set_item("node_id", node_id)?;
            fields.set_item("index", index)?;
            "state_differs"
        }
    };
    let kind = KIND.import(py, "libraft.events", "EventKind")?.call1((kind,))?;
    fields.set_item("kind", kind)?;
    CLASS.import(py, "libraft.events", "Event")?.call((), Some(&fields))
}
