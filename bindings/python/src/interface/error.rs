//! Generated from core/src/types/error.rs by `make generate`: edit that file.

use libraft::{Leader, Outcome};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

pub fn outcome<'py>(py: Python<'py>, value: Outcome) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let value = match value {
        Outcome::Applied => "applied",
        Outcome::Rejected => "rejected",
        Outcome::Unknown => "unknown",
    };
    CLASS.import(py, "libraft.codes", "Outcome")?.call1((value,))
}

pub fn leader<'py>(py: Python<'py>, value: &Leader) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let fields = PyDict::new(py);
    fields.set_item("node_id", value.node_id)?;
    fields.set_item("address", &value.address)?;
    CLASS.import(py, "libraft.codes", "Leader")?.call((), Some(&fields))
}
