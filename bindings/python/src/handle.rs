//! The base class of all objects that calls return.

use libraft_shared::calls::{Catalog, Client, Group, Node};
use libraft_shared::{FromArgument, Language, Value};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple, PyType};

use crate::error::{OrRaise, wrong_type};

/// Refers to an object of the library. Calling a subclass with one gives the object that class.
#[pyclass(frozen, subclass, module = "libraft._libraft")]
pub struct Handle(pub Value);

impl Handle {
    pub fn of(object: impl Into<Value>) -> Handle {
        Handle(object.into())
    }

    pub fn read<T: FromArgument>(&self, py: Python<'_>) -> PyResult<T> {
        Language::Python.read("self", self.0.clone()).or_raise(py)
    }
}

#[pymethods]
impl Handle {
    #[new]
    #[classmethod]
    #[pyo3(signature = (*arguments, **options), text_signature = "(other, /)")]
    pub fn new(
        class: &Bound<'_, PyType>,
        arguments: &Bound<'_, PyTuple>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Handle> {
        if let (Ok((other,)), None) = (arguments.extract::<(Bound<'_, Handle>,)>(), options) {
            return Ok(Handle(other.get().0.clone()));
        }
        let name = class.name()?;
        let advice = if class.hasattr("open")? {
            format!("call `{name}.open(cluster=..., node_id=..., directory=...)`")
        } else {
            "other calls return one".to_string()
        };
        Err(wrong_type(class.py(), format!("`{name}(...)` makes no {name}: {advice}")))
    }

    #[getter]
    fn _node_number(&self) -> Option<u64> {
        node_number(&self.0)
    }
}

/// Identifies the node whose callbacks a call of this object may wait for.
pub fn node_number(value: &Value) -> Option<u64> {
    let Value::Object(object) = value else { return None };
    let of_catalog = object.get().map(|catalog: &Catalog| catalog.group().node_number());
    let of_group = object.get().map(Group::node_number).or(of_catalog);
    object.get().map(Node::number).or(of_group).or(object.get().and_then(Client::node_number))
}
