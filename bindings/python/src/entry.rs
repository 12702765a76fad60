//! Converts entries for `apply`, and what it and `evaluate` return.

use libraft::Bytes;
use libraft::machine::{AppliedEntry, EntryResult, Evaluation, Refusal};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyFrozenSet, PyList, PySet, PyString};

use crate::error::wrong_type;
use crate::value::{bytes, type_name};

/// A log entry that the state machine must apply.
///
/// A unit test constructs entries to call `apply` directly: `Entry(b"+1", index=7)`.
/// `libraft.testing.entries` makes a list of them.
#[pyclass(frozen, module = "libraft")]
pub struct Entry {
    /// The entry's index in the log. Indexes ascend, but may leave gaps.
    #[pyo3(get)]
    index: u64,
    /// The entry's term.
    #[pyo3(get)]
    term: u64,
    /// The bytes that were proposed, or the effect. Empty in the entry of `wake_at`.
    #[pyo3(get)]
    data: Py<PyBytes>,
    /// The active version of the state machine: see `machine_version` of a group.
    #[pyo3(get)]
    machine_version: u64,
    /// The leader's clock since the Unix epoch. It may go back, and is 0 below feature level 3.
    #[pyo3(get)]
    time_ms: u64,
    /// Experimental: whether `data` is an effect of `evaluate`, and not a command.
    #[pyo3(get)]
    is_effect: bool,
}

#[pymethods]
impl Entry {
    #[new]
    #[pyo3(signature = (
        data, *, index = 1, term = 1, machine_version = 0, time_ms = 0, is_effect = false
    ))]
    fn new(
        data: &Bound<'_, PyAny>,
        index: u64,
        term: u64,
        machine_version: u64,
        time_ms: u64,
        is_effect: bool,
    ) -> PyResult<Self> {
        let data = bytes(data, "the data of an entry")?.unbind();
        Ok(Entry { index, term, data, machine_version, time_ms, is_effect })
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let data = self.data.bind(py).repr()?.to_string();
        Ok(format!("Entry(index={}, term={}, data={data})", self.index, self.term))
    }
}

/// The entries of one request as a Python list.
pub fn to_list<'py>(py: Python<'py>, entries: &[AppliedEntry]) -> PyResult<Bound<'py, PyList>> {
    let entries = entries.iter().map(|entry| {
        let data = PyBytes::new(py, &entry.data).unbind();
        let AppliedEntry { index, term, machine_version, time_ms, is_effect, .. } = *entry;
        Bound::new(py, Entry { index, term, data, machine_version, time_ms, is_effect })
    });
    PyList::new(py, entries.collect::<PyResult<Vec<_>>>()?)
}

/// Converts what `apply` returned: an iterable with one result for each entry, or None.
pub fn results(value: &Bound<'_, PyAny>, count: usize) -> PyResult<Vec<EntryResult>> {
    if value.is_none() {
        return Ok(vec![Ok(Bytes::new()); count]);
    }
    let results = collect(value, "apply", count)?;
    if results.len() != count {
        let more = if results.len() > count { "more than " } else { "" };
        let message = format!(
            "apply returned {more}{} for {}: return a list with one, bytes or None, for each",
            counted(results.len().min(count), "result", "results"),
            counted(count, "entry", "entries"),
        );
        return Err(crate::error::invalid(value.py(), message));
    }
    Ok(results)
}

/// Converts the `Evaluation` of `count` requests. The core checks the number of its results.
pub fn evaluation(value: &Bound<'_, PyAny>, count: usize) -> PyResult<Evaluation> {
    let py = value.py();
    if !value.is_instance(imported!(py, "libraft.machine", "Evaluation")?)? {
        let message = format!("evaluate returned {} instead of an Evaluation", type_name(value));
        return Err(wrong_type(py, message));
    }
    let results = collect(&value.getattr(pyo3::intern!(py, "results"))?, "evaluate", count)?;
    let effect = bytes(&value.getattr(pyo3::intern!(py, "effect"))?, "the effect")?;
    Ok(Evaluation::new(results, Bytes::copy_from_slice(effect.as_bytes())))
}

fn collect(value: &Bound<'_, PyAny>, callback: &str, count: usize) -> PyResult<Vec<EntryResult>> {
    let py = value.py();
    let mut flat = Vec::new();
    let mut ends = Vec::with_capacity(count);
    let mut refusals = Vec::new();
    let mut push = |result: &Bound<'_, PyAny>| -> PyResult<()> {
        if let Ok(bytes) = result.cast::<PyBytes>() {
            flat.extend_from_slice(bytes.as_bytes());
        } else if result.is_none() {
            // An empty result.
        } else if result.is_instance(imported!(py, "libraft.machine", "Refusal")?)? {
            let message = result.getattr("message")?.str()?;
            refusals.push((ends.len(), Refusal::new(message.to_string_lossy())));
        } else {
            let what = format!("result {} of {count} that {callback} returned", ends.len() + 1);
            flat.extend_from_slice(bytes(result, &what)?.as_bytes());
        }
        ends.push(flat.len());
        Ok(())
    };
    if let Ok(list) = value.cast::<PyList>() {
        for result in list.iter() {
            push(&result)?;
        }
    } else {
        let results = match value.try_iter() {
            Ok(results) if !is_one_value(value) => results,
            _ => return Err(wrong_type(py, not_a_list(value, callback))),
        };
        // Stop after one result too many, because a generator may be endless.
        for result in results.into_iter().take(count + 1) {
            push(&result?)?;
        }
    }
    let flat = Bytes::from(flat);
    let mut start = 0;
    let cut = |end| {
        let result = flat.slice(start..end);
        start = end;
        Ok(result)
    };
    let mut results = Vec::from_iter(ends.into_iter().map(cut));
    for (position, refusal) in refusals {
        results[position] = Err(refusal);
    }
    Ok(results)
}

/// Whether the value can be iterated over but is not a list of results. Bytes are one result, and a
/// set does not have the order of the entries.
fn is_one_value(value: &Bound<'_, PyAny>) -> bool {
    value.is_instance_of::<PyString>()
        || value.is_instance_of::<PyDict>()
        || value.is_instance_of::<PySet>()
        || value.is_instance_of::<PyFrozenSet>()
        || bytes(value, "").is_ok()
}

fn not_a_list(value: &Bound<'_, PyAny>, callback: &str) -> String {
    let returned = type_name(value);
    let hint = match returned.as_str() {
        "async_generator" => " (it has a 'yield' in an 'async def')",
        _ => "",
    };
    format!(
        "{callback} returned {returned}{hint} instead of a list: return [result], with one result, \
         bytes or None, for each entry"
    )
}

fn counted(count: usize, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}
