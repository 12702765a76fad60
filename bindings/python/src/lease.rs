//! The native halves of `libraft.store.Lease` and `libraft.store.Lock`.

use std::sync::Arc;

use libraft::store::{Lease, Lock};
use libraft::Pending;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::call::{Call, Value};
use crate::error::OrRaise;
use crate::future::Future;
use crate::lifecycle::OpenStore;
use crate::store::start;
use crate::txn::Compare;

/// A lease or a lock. It keeps its store open.
struct Held<T> {
    value: T,
    lost: Arc<Call>,
    _open: Arc<OpenStore>,
}

impl<T: Send + Sync + 'static> Held<T> {
    /// Keeps `value` until it is lost, so that the garbage collector never releases it.
    fn keep(
        open: Arc<OpenStore>,
        value: T,
        lost: fn(&T) -> Pending<'static, ()>,
    ) -> libraft::Result<Arc<Held<T>>> {
        let held = Arc::new(Held { value, lost: Arc::default(), _open: open });
        let (call, kept) = (held.lost.clone(), held.clone());
        lost(&held.value).on_complete_quick(move |_| call.complete(Ok(Value::Nothing)))?;
        // This is not quick, because it may drop the store and the program's storages.
        lost(&held.value).on_complete(move |_| drop(kept))?;
        Ok(held)
    }

    fn lost(&self) -> Future {
        if self.lost.process.is_current() {
            return Future(self.lost.clone());
        }
        // A forked child does not hold it.
        let call = Arc::new(Call::default());
        call.complete(Ok(Value::Nothing));
        Future(call)
    }
}

/// A lease that this process holds.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeLease(Arc<Held<Lease>>);

impl NativeLease {
    pub fn keep(py: Python<'_>, open: Arc<OpenStore>, lease: Lease) -> PyResult<Py<PyAny>> {
        let held = Held::keep(open, lease, Lease::lost).or_raise(py)?;
        Ok(Py::new(py, NativeLease(held))?.into_any())
    }
}

#[pymethods]
impl NativeLease {
    /// See `Lease.id`.
    fn lease_id(&self) -> u64 {
        self.0.value.id()
    }

    /// See `Lease.ttl`.
    fn ttl(&self) -> f64 {
        self.0.value.ttl().as_secs_f64()
    }

    /// See `Lease.valid_for`.
    fn valid_for(&self) -> f64 {
        self.0.value.valid_for().as_secs_f64()
    }

    /// See `Lease.lost`.
    fn lost(&self) -> Future {
        self.0.lost()
    }

    /// See `Lease.renew`.
    fn renew(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.0.value.renew(), Ok)
    }

    /// See `Lease.revoke`.
    fn release(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.0.value.revoke(), Ok)
    }
}

/// A lock that this process holds.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeLock(Arc<Held<Lock>>);

impl NativeLock {
    pub fn keep(py: Python<'_>, open: Arc<OpenStore>, lock: Lock) -> PyResult<Py<PyAny>> {
        let held = Held::keep(open, lock, Lock::lost).or_raise(py)?;
        Ok(Py::new(py, NativeLock(held))?.into_any())
    }
}

#[pymethods]
impl NativeLock {
    /// See `Lock.token`.
    fn token(&self) -> u64 {
        self.0.value.token()
    }

    /// See `Lock.key`.
    fn key<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        PyBytes::new(py, self.0.value.key())
    }

    /// See `Lock.lease_id`.
    fn lease_id(&self) -> u64 {
        self.0.value.lease_id()
    }

    /// See `Lock.guard`.
    fn guard(&self) -> Compare {
        Compare(self.0.value.guard())
    }

    /// See `Lock.valid_for`.
    fn valid_for(&self) -> f64 {
        self.0.value.valid_for().as_secs_f64()
    }

    /// See `Lock.lost`.
    fn lost(&self) -> Future {
        self.0.lost()
    }

    /// See `Lock.unlock`.
    fn release(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.0.value.unlock(), Ok)
    }
}
