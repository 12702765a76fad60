//! The hot path: proposals and reads.

use libraft::{Pending, ProposeOptions};
use libraft_shared::calls::Group;
use libraft_shared::{Language, Value};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};

use crate::call::{Call, Success};
use crate::error::{OrRaise, wrong_type};
use crate::future::{Cancel, Future};
use crate::handle::Handle;
use crate::value::{self, bytes, read, type_name};

/// The methods of `libraft.Group` that are not generated.
#[pyclass(frozen, subclass, extends = Handle, module = "libraft._libraft")]
pub struct NativeGroup(Group);

#[pymethods]
impl NativeGroup {
    #[new]
    #[pyo3(signature = (other, /))]
    fn new(py: Python<'_>, other: &Handle) -> PyResult<PyClassInitializer<NativeGroup>> {
        let base = PyClassInitializer::from(Handle(other.0.clone()));
        Ok(base.add_subclass(NativeGroup(other.read(py)?)))
    }

    /// Proposes an entry, on any member. The Future is done once it is committed and applied on
    /// this node. A change of leadership delays it, but does not make it fail.
    ///
    /// After UnavailableError it had no effect: propose it again, after Code.BUSY once
    /// `wait_for_room` is done. After OutcomeUnknownError it may have been applied.
    /// RefusedError has the message of a Refusal. `Client.propose` describes the options.
    #[pyo3(signature = (
        data, *, idempotency_key = None, idempotent = false, expected_term = None,
        timeout = Value::Nothing
    ))]
    fn propose(
        &self,
        py: Python<'_>,
        data: &Bound<'_, PyAny>,
        idempotency_key: Option<&Bound<'_, PyAny>>,
        #[pyo3(from_py_with = idempotent)] idempotent: bool,
        expected_term: Option<&Bound<'_, PyAny>>,
        #[pyo3(from_py_with = value::timeout)] timeout: Value,
    ) -> PyResult<Future> {
        let data = bytes(data, "a proposal")?;
        let options = ProposeOptions {
            idempotency_key: idempotency_key.map(|it| read(it, "idempotency_key")).transpose()?,
            idempotent,
            expected_term: expected_term.map(|it| read(it, "expected_term")).transpose()?,
        };
        let is_repeated = options.idempotent || options.idempotency_key.is_some();
        let proposal = self.0.core().propose_with(data.as_bytes(), options);
        if !is_repeated {
            return self.start(py, proposal, timeout, Success::Completion);
        }
        let (proposal, canceller) = proposal.cancellable();
        let future = self.start(py, proposal, timeout, Success::Completion)?;
        Ok(Future { cancel: Cancel::Call(canceller), ..future })
    }

    /// Proposes many entries at once, which is faster than one by one.
    ///
    /// Either all are accepted or none. The result has a Completion or an Error for each entry.
    /// Check each one: entries of an accepted batch may still fail, for example with Code.BUSY.
    #[pyo3(signature = (entries, *, timeout = Value::Nothing))]
    fn propose_batch(
        &self,
        py: Python<'_>,
        entries: &Bound<'_, PyAny>,
        #[pyo3(from_py_with = value::timeout)] timeout: Value,
    ) -> PyResult<Future> {
        let (data, offsets) = flatten(entries)?;
        self.start(py, self.0.core().propose_packed(&data, &offsets), timeout, Success::Batch)
    }

    /// Makes a read linearizable: await this, then read your state.
    ///
    /// The Future is done once this node has applied all that was committed before the call. Its
    /// result is the index up to which it has.
    #[pyo3(signature = (timeout = Value::Nothing))]
    fn read_index(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = value::timeout)] timeout: Value,
    ) -> PyResult<Future> {
        self.start(py, self.0.core().read_index(), timeout, |done| Success::Index(done.index))
    }
}

impl NativeGroup {
    fn start<T: Send + 'static>(
        &self,
        py: Python<'_>,
        mut pending: Pending<'_, T>,
        timeout: Value,
        success: fn(T) -> Success,
    ) -> PyResult<Future> {
        if !matches!(timeout, Value::Nothing) {
            pending = pending.timeout(Language::Python.read("timeout", timeout).or_raise(py)?);
        }
        let call = Call::of_group(self.0.failures(), self.0.group_id());
        let waiting = call.clone();
        let begun = pending.on_complete_quick(move |result| waiting.complete(result.map(success)));
        begun.inspect_err(|error| self.0.report(error)).or_raise(py)?;
        Ok(Future { call, node: Some(self.0.node_number()), cancel: Cancel::OnlyFuture })
    }
}

fn idempotent(flag: &Bound<'_, PyAny>) -> PyResult<bool> {
    read(flag, "idempotent")
}

/// Concatenates the entries. Also returns the offset of each entry, and the end of the last.
fn flatten(entries: &Bound<'_, PyAny>) -> PyResult<(Vec<u8>, Vec<usize>)> {
    let mut data = Vec::new();
    let mut offsets = vec![0];
    let mut push = |entry: &Bound<'_, PyAny>| -> PyResult<()> {
        match entry.cast::<PyBytes>() {
            Ok(entry) => data.extend_from_slice(entry.as_bytes()),
            Err(_) => data.extend_from_slice(bytes(entry, "an entry of the batch")?.as_bytes()),
        }
        offsets.push(data.len());
        Ok(())
    };
    if let Ok(list) = entries.cast::<PyList>() {
        for entry in list.iter() {
            push(&entry)?;
        }
        return Ok((data, offsets));
    }
    // Text and bytes can be iterated over too, but are not a batch.
    let iterator = match entries.try_iter() {
        Ok(iterator) if bytes(entries, "").is_err() => iterator,
        _ => {
            let message = format!("a batch must be a list of bytes, not {}", type_name(entries));
            return Err(wrong_type(entries.py(), message));
        }
    };
    for entry in iterator {
        push(&entry?)?;
    }
    Ok((data, offsets))
}

/// The result of a proposal that was applied.
#[pyclass(frozen, module = "libraft")]
pub struct Completion(pub libraft::Completion);

#[pymethods]
impl Completion {
    /// The entry's index in the log.
    #[getter]
    fn index(&self) -> u64 {
        self.0.index
    }

    /// The entry's term.
    #[getter]
    fn term(&self) -> u64 {
        self.0.term
    }

    /// What `apply` has returned for the entry.
    #[getter]
    fn value<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        PyBytes::new(py, &self.0.result)
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let value = self.value(py).repr()?.to_string();
        Ok(format!("Completion(index={}, term={}, value={value})", self.0.index, self.0.term))
    }
}
