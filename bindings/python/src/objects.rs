//! The state of a replicated object. `libraft_shared::objects` documents these methods.

use std::io::Write as _;

use libraft::Bytes;
use libraft::internals::lock::{Mutex, MutexGuard};
use libraft::machine::{Batch, MachineError};
use libraft_shared::objects::{
    self, Class, Draft, ObjectMachine, Outcome, QueryStep, Record, SharedObject, Snapshot,
    SnapshotLoader, Step,
};
use pyo3::IntoPyObjectExt as _;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::PyBytes;

use crate::error::invalid;
use crate::machine::NativeAlarm;
use crate::snapshot::{NativeReader, NativeWriter};

const READ_BYTES: usize = 1 << 20;

/// The position, the identity and the key of a record.
type PyPlace<'py> = (u64, Bound<'py, PyBytes>, Bound<'py, PyBytes>);
/// The identity, the key and the value.
type PyRecord<'py> = (Bound<'py, PyBytes>, Bound<'py, PyBytes>, Bound<'py, PyBytes>);

#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeObject(pub SharedObject);

impl NativeObject {
    fn machine(&self) -> MutexGuard<'_, ObjectMachine> {
        self.0.0.lock()
    }

    fn on_draft<T>(&self, py: Python<'_>, call: impl FnOnce(&mut Draft) -> T) -> PyResult<T> {
        let done = self.machine().draft().map(call);
        done.ok_or_else(|| invalid(py, "the state is used outside of a command or a query"))
    }
}

#[pymethods]
impl NativeObject {
    #[new]
    fn new(
        alarm: &NativeAlarm,
        versions: (u64, u64),
        attributes: Vec<String>,
        defaults: Vec<String>,
    ) -> NativeObject {
        let class = Class {
            language: "Python".into(),
            version_min: versions.0,
            version: versions.1,
            attributes: attributes.into_iter().collect(),
            defaults: defaults.into_iter().collect(),
        };
        NativeObject(SharedObject(Mutex::new(ObjectMachine::new(class, alarm.0.clone())).into()))
    }

    fn has_begun(&self) -> bool {
        self.machine().has_begun()
    }

    fn is_unconverted(&self) -> bool {
        self.machine().is_unconverted()
    }

    fn has_parts(&self) -> bool {
        self.machine().has_parts()
    }

    fn set_unconverted(&self, attributes: Vec<String>) {
        self.machine().set_unconverted(attributes);
    }

    fn apply(&self, py: Python<'_>, effects: Vec<(u64, PyBackedBytes)>) -> PyResult<()> {
        let effects = effects.iter().map(|(index, effect)| (*index, &effect[..]));
        py.detach(|| self.machine().apply(effects)).map_err(raised)
    }

    fn snapshot(&self) -> NativeObjectSnapshot {
        NativeObjectSnapshot(Mutex::new(Some(self.machine().snapshot())))
    }

    /// Reads the rest of a snapshot, behind its magic.
    fn restore(&self, py: Python<'_>, reader: &NativeReader) -> PyResult<()> {
        let mut loader = SnapshotLoader::default();
        loop {
            let chunk = reader.read(py, READ_BYTES)?;
            let chunk = chunk.as_bytes();
            if chunk.is_empty() {
                return py.detach(|| self.machine().restore(loader)).map_err(raised);
            }
            py.detach(|| loader.push(chunk)).map_err(raised)?;
        }
    }

    /// The answer, None to use the object itself, or the attributes that the draft lacks.
    fn begin_query<'py>(&self, py: Python<'py>, data: &[u8]) -> PyResult<Bound<'py, PyAny>> {
        let step = self.machine().begin_query(data);
        match step {
            QueryStep::Answer(answer) => answer[..].into_bound_py_any(py),
            QueryStep::OnObject => Ok(py.None().into_bound(py)),
            QueryStep::OnDraft(lacks) => lacks.into_bound_py_any(py),
        }
    }

    fn pass_query_on(&self, why: &str) -> Vec<u8> {
        self.machine().pass_query_on(why)
    }

    fn end_query(&self, result: &[u8]) -> Vec<u8> {
        self.machine().end_query(result)
    }

    fn begin_batch(&self, requests: Vec<PyBackedBytes>, time_ms: u64, index: u64, term: u64) {
        let requests = requests.iter().map(|request| Bytes::copy_from_slice(request)).collect();
        self.machine().begin_batch(Batch { requests, time_ms, index, term, machine_version: 0 });
    }

    /// The index, the time, and either a call and whether it is a timer's, or the attributes that
    /// the state lacks and its version.
    fn next_step<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        let step = self.machine().next_step();
        let convert = |step| match step {
            Step::Prepare { index, time_ms, lacks, version } => {
                (index, time_ms, lacks, version).into_bound_py_any(py)
            }
            Step::Call { index, time_ms, data, is_timer } => {
                (index, time_ms, &data[..], is_timer).into_bound_py_any(py)
            }
        };
        step.map(convert).transpose()
    }

    fn end_step(&self, py: Python<'_>, outcome: &str, data: &[u8]) -> PyResult<()> {
        let result = || Bytes::copy_from_slice(data);
        let outcome = match outcome {
            "returned" => Outcome::Returned(result()),
            "raised" => Outcome::Raised(result()),
            "queried" => Outcome::Queried(result()),
            "refused" => Outcome::Refused(String::from_utf8_lossy(data).into()),
            "not yet" => Outcome::NotYet,
            _ => return Err(invalid(py, format!("{outcome} is no outcome"))),
        };
        self.machine().end_step(outcome);
        Ok(())
    }

    /// The results, with the text of each refusal, and the effect.
    fn end_batch<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Vec<Bound<'py, PyAny>>, Bound<'py, PyBytes>)> {
        let evaluation = self.machine().end_batch();
        let results = evaluation.results.iter().map(|result| match result {
            Ok(result) => result[..].into_bound_py_any(py),
            Err(refusal) => refusal.message().into_bound_py_any(py),
        });
        Ok((results.collect::<PyResult<_>>()?, PyBytes::new(py, &evaluation.effect)))
    }

    /// The value of a record.
    fn get<'py>(
        &self,
        py: Python<'py>,
        table: &[u8],
        identity: &[u8],
    ) -> PyResult<Option<Bound<'py, PyBytes>>> {
        let value = self.on_draft(py, |it| Some(it.get(table, identity)?.value.clone()))?;
        Ok(value.map(|value| PyBytes::new(py, &value)))
    }

    fn contains(&self, py: Python<'_>, table: &[u8], identity: &[u8]) -> PyResult<bool> {
        self.on_draft(py, |draft| draft.get(table, identity).is_some())
    }

    fn count(&self, py: Python<'_>, table: &[u8]) -> PyResult<usize> {
        self.on_draft(py, |draft| draft.count(table))
    }

    fn next<'py>(
        &self,
        py: Python<'py>,
        table: &[u8],
        after: Option<u64>,
        reverse: bool,
    ) -> PyResult<Option<PyPlace<'py>>> {
        let next = self.on_draft(py, |draft| {
            draft.next(table, after, reverse).map(|(position, record)| (position, record.clone()))
        })?;
        Ok(next.map(|(at, it)| (at, PyBytes::new(py, &it.identity), PyBytes::new(py, &it.key))))
    }

    fn put(&self, py: Python<'_>, table: &[u8], record: PyRecord<'_>) -> PyResult<bool> {
        self.on_draft(py, |draft| draft.put(table, to_record(&record)))
    }

    fn remove(&self, py: Python<'_>, table: &[u8], identity: &[u8]) -> PyResult<bool> {
        self.on_draft(py, |draft| draft.remove(table, identity))
    }

    fn replace(&self, py: Python<'_>, table: &[u8], records: Vec<PyRecord<'_>>) -> PyResult<()> {
        self.on_draft(py, |draft| draft.replace(table, records.iter().map(to_record).collect()))
    }

    fn schedule(&self, py: Python<'_>, time_ms: u64, call: &[u8]) -> PyResult<u64> {
        self.on_draft(py, |draft| draft.schedule(time_ms, Bytes::copy_from_slice(call)))
    }

    fn cancel(&self, py: Python<'_>, number: u64) -> PyResult<bool> {
        self.on_draft(py, |draft| draft.cancel(number))
    }
}

/// A view of the state, which is saved without the interpreter.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeObjectSnapshot(Mutex<Option<Snapshot>>);

#[pymethods]
impl NativeObjectSnapshot {
    fn save(&self, py: Python<'_>, writer: &NativeWriter) -> PyResult<()> {
        py.detach(|| {
            let mut chunks = self.0.lock().take().into_iter().flatten();
            chunks.try_for_each(|chunk| writer.writer.lock().write_all(&chunk))
        })
        .map_err(crate::snapshot::raised)
    }
}

fn to_record((identity, key, value): &PyRecord<'_>) -> Record {
    let copy = |bytes: &Bound<'_, PyBytes>| Bytes::copy_from_slice(bytes.as_bytes());
    Record { identity: copy(identity), key: copy(key), value: copy(value) }
}

fn raised(error: MachineError) -> PyErr {
    PyValueError::new_err(error.message)
}

#[pyfunction]
pub fn allow_test_clock() {
    objects::allow_test_clock();
}
