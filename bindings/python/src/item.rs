//! Converts the results of a store to the classes of `libraft.store.results`.

use libraft::store::{Changes, Event, EventKind, Item, LeaseInfo, Limits, OperationResult, Page};
use libraft::store::{StoreStatus, TxnResult};
use libraft::{Bytes, Health};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBytes, PyDict, PyList};
use pyo3::IntoPyObjectExt;

/// A result that a library thread produces, and that a Python thread converts later.
pub trait ToPython: Send + Sync + 'static {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>>;
}

macro_rules! class {
    ($py:expr, $name:literal) => {{
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        CLASS.import($py, "libraft.store.results", $name)?
    }};
}

/// For a struct whose fields become keyword arguments of the class with the same name.
macro_rules! by_fields {
    ($type:ty, $name:literal: $($field:ident),+) => {
        impl ToPython for $type {
            fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
                let fields = PyDict::new(py);
                $(fields.set_item(pyo3::intern!(py, stringify!($field)), self.$field.to_python(py)?)?;)+
                class!(py, $name).call((), Some(&fields))
            }
        }
    };
}

by_fields!(Item, "Item": key, value, create_revision, mod_revision, version, lease);
by_fields!(Page, "Page": items, count, more, revision);
by_fields!(Event, "Event": kind, item, previous);
by_fields!(Changes, "Changes": events, revision);
by_fields!(TxnResult, "TxnResult": succeeded, results, revision);
by_fields!(LeaseInfo, "LeaseInfo": id, ttl, remaining, keys);
by_fields!(Limits, "Limits":
    quota_bytes, history_ms, idempotency_window_ms, idempotency_bytes_max, lock_ttl_ms_max);
by_fields!(StoreStatus, "StoreStatus":
    revision, compacted_revision, applied_index, keys, used_bytes, history_bytes, leases, watchers,
    idempotency_keys, idempotency_bytes, limits);

macro_rules! builtin {
    ($($type:ty: |$value:ident| $converted:expr),+ $(,)?) => {$(
        impl ToPython for $type {
            fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
                let $value = self;
                $converted.into_bound_py_any(py)
            }
        }
    )+};
}

builtin! {
    (): |_nothing| None::<bool>,
    bool: |flag| flag,
    u64: |number| number,
    i64: |number| number,
    String: |text| text,
    std::time::Duration: |duration| duration.as_secs_f64(),
}

impl ToPython for Bytes {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        Ok(PyBytes::new(py, self).into_any())
    }
}

impl<T: ToPython> ToPython for Option<T> {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.as_ref().map_or_else(|| ().to_python(py), |value| value.to_python(py))
    }
}

impl<T: ToPython> ToPython for Vec<T> {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let values: PyResult<Vec<_>> = self.iter().map(|value| value.to_python(py)).collect();
        Ok(PyList::new(py, values?)?.into_any())
    }
}

impl ToPython for EventKind {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        class!(py, "EventKind").getattr(match self {
            EventKind::Put => "PUT",
            EventKind::Delete => "DELETE",
        })
    }
}

impl ToPython for OperationResult {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self {
            OperationResult::Get(page) => page.to_python(py),
            OperationResult::Delete(count) => count.to_python(py),
            OperationResult::Increment(value) => value.to_python(py),
            _ => ().to_python(py),
        }
    }
}

impl ToPython for Health {
    fn to_python<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let fields = (self.healthy, self.can_stop, &self.problems);
        CLASS.import(py, "libraft.health", "Health")?.call1(fields)
    }
}
