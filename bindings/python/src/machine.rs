//! Passes the core's requests to the `MachineAdapter` of a state machine.

use std::sync::{Arc, OnceLock};

use libraft::machine::{Alarm, Batch, ClassFit, Standing};
use libraft::machine::{AnyReply, Argument, MachineKind, Opened, Reply, Request, RequestHandler};
use libraft::machine::{
    MachineError, QueryHandler, RequestKind, Saved, SnapshotSaver, SnapshotWriter, StateGuard,
};
use libraft::{Bytes, Cancellation, GroupId, Machine};
use libraft_shared::Failures;
use libraft_shared::objects::{SharedObject, call_identity};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};

use crate::callback::{Describe, ask, of_evaluate, with_trace};
use crate::interpreter::{stay_attached, try_attach};
use crate::objects::NativeObject;
use crate::snapshot::{NativeReader, NativeWriter};
use crate::{entry, value};

/// From here on the state machine gets its `destroy`, even if its group never starts.
pub fn adopt(adapter: &Bound<'_, PyAny>, group: (Failures, GroupId)) -> PyResult<Machine> {
    let holds = |name| adapter.getattr(name)?.is_truthy();
    let is_on_disk = holds("is_on_disk")?;
    let is_concurrent = holds("is_concurrent")?;
    let kind = if is_on_disk {
        MachineKind::OnDisk
    } else if is_concurrent {
        MachineKind::Concurrent
    } else {
        MachineKind::InMemory
    };
    let restores_asynchronously = holds("restores_asynchronously")?;
    let has_query = holds("has_query")?;
    let has_concurrent_queries = holds("has_concurrent_queries")?;
    let program = Program { adapter: adapter.clone().unbind(), group, guard: OnceLock::new() };
    let program = Arc::new(program);
    let records = adapter.getattr("records")?;
    let object = records.cast::<NativeObject>().ok().map(|it| it.get().0.clone());
    let mut machine = Machine::deferred(Handler {
        object: object.clone(),
        program,
        kind,
        restores_asynchronously,
        has_query,
        has_concurrent_queries,
        evaluates_from: value::read(&adapter.getattr("evaluates_from")?, "evaluates_from")?,
        alarm: adapter.getattr("alarm")?.cast::<NativeAlarm>()?.get().0.clone(),
    })
    // Otherwise each query would wait for the interpreter's lock anew.
    .with_query_scope(stay_attached);
    if let Some(object) = object {
        machine = machine.quick_if(move |entries| object.is_brief(entries));
    }
    Ok(if holds("is_object")? { machine.with_call_identity(call_identity) } else { machine })
}

/// The time at which a state machine wants to be woken.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeAlarm(pub Alarm);

#[pymethods]
impl NativeAlarm {
    #[new]
    fn new() -> NativeAlarm {
        NativeAlarm(Alarm::new())
    }

    fn wake_at(&self, time_ms: &Bound<'_, PyAny>) -> PyResult<()> {
        self.0.wake_at(value::read::<Option<u64>>(time_ms, "time_ms")?);
        Ok(())
    }

    /// Gives the state machine a standing. While it converts, `evaluate` has no timeout.
    fn set_converting(&self, is_converting: bool) {
        let fit = if is_converting { ClassFit::Converts } else { ClassFit::Fits };
        self.0.set_standing(Standing { fit, ..Standing::default() });
    }

    fn time_ms(&self) -> Option<u64> {
        self.0.time_ms()
    }
}

struct Handler {
    object: Option<SharedObject>,
    program: Arc<Program>,
    kind: MachineKind,
    restores_asynchronously: bool,
    has_query: bool,
    has_concurrent_queries: bool,
    evaluates_from: Option<u64>,
    alarm: Alarm,
}

impl RequestHandler for Handler {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn restores_asynchronously(&self) -> bool {
        self.restores_asynchronously
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.evaluates_from
    }

    fn alarm(&self) -> Option<Alarm> {
        Some(self.alarm.clone())
    }

    fn concurrent_queries(&self) -> Option<QueryHandler> {
        let program = self.program.clone();
        let query = move |data, reply| program.ask(Request::Query(data, reply), None);
        (self.has_query && self.has_concurrent_queries).then(|| QueryHandler::deferred(query))
    }

    fn handle(&mut self, request: Request) {
        let request = match &self.object {
            Some(object) => object.apply_if_brief(request),
            None => Some(request),
        };
        let Some(request) = request else { return };
        match request {
            Request::Open(reply) if self.kind != MachineKind::OnDisk => {
                reply.send(Ok(Opened::default()));
            }
            Request::Query(_, reply) if !self.has_query => {
                reply.send(Err(MachineError::no_query()))
            }
            request => self.program.ask(request, None),
        }
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.program.guard.get_or_init(|| guard);
    }
}

/// Unanswered requests and prepared snapshots share it, so that `destroy` follows the last use.
struct Program {
    adapter: Py<PyAny>,
    group: (Failures, GroupId),
    /// Makes the next `open` and a deletion wait for `destroy`.
    guard: OnceLock<StateGuard>,
}

impl Program {
    /// `view` is the prepared snapshot to save.
    fn ask(self: &Arc<Program>, request: Request, view: Option<&Py<PyAny>>) {
        let (kind, argument, reply) = request.into_parts();
        let count = match &argument {
            Argument::Entries(entries) => entries.len(),
            Argument::Batch(batch) => batch.requests.len(),
            _ => 0,
        };
        let callback = Callback { program: self, kind, argument, view };
        match reply {
            AnyReply::Opened(reply) => callback.answer(reply, |_, index| {
                let index: Option<u64> = value::read(&index, "open()")?;
                Ok(Opened::new(index.unwrap_or(0)))
            }),
            AnyReply::Applied(reply) => {
                callback.answer(reply, move |_, results| entry::results(&results, count));
            }
            AnyReply::Evaluated(reply) => {
                callback.answer(reply, move |_, answer| entry::evaluation(&answer, count));
            }
            AnyReply::Prepared(reply) => callback.answer(reply, |program, view| {
                Ok(Box::new(Prepared { program: program.clone(), view: Some(view.unbind()) }) as _)
            }),
            AnyReply::Queried(reply) => callback.answer(reply, |_, answer| {
                if answer.is_none() {
                    return Ok(Bytes::new());
                }
                Ok(Bytes::copy_from_slice(value::bytes(&answer, "what query returns")?.as_bytes()))
            }),
            AnyReply::Done(reply) => callback.answer(reply, |_, _| Ok(())),
        }
    }

    /// Calls a method without an answer. The interpreter's own thread may get here while it ends.
    fn release(&self, method: &str, argument: Option<Py<PyAny>>) {
        try_attach(|py| {
            let returned = match argument {
                Some(argument) => self.adapter.call_method1(py, method, (argument,)),
                None => self.adapter.call_method0(py, method),
            };
            if let Err(error) = returned {
                error.write_unraisable(py, None);
            }
        });
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.release("destroy", None);
    }
}

/// One call of the state machine.
struct Callback<'a> {
    program: &'a Arc<Program>,
    kind: RequestKind,
    argument: Argument,
    view: Option<&'a Py<PyAny>>,
}

impl Callback<'_> {
    fn answer<T: Send + 'static>(
        self,
        reply: Reply<T>,
        convert: impl Fn(&Arc<Program>, Bound<'_, PyAny>) -> PyResult<T> + Send + 'static,
    ) {
        let (group, describe): (_, Describe) = match self.kind {
            // A client must not see the stack trace, which quotes the program.
            RequestKind::Query => (None, |_, error| MachineError::new(error)),
            RequestKind::Evaluate => (Some(&self.program.group), of_evaluate),
            RequestKind::PrepareSnapshot | RequestKind::SaveSnapshot => (None, with_trace),
            _ => (Some(&self.program.group), with_trace),
        };
        let program = self.program.clone();
        let cancellation = reply.cancellation().clone();
        let convert = move |it: Bound<'_, PyAny>| convert(&program, it);
        ask(reply, group, describe, |py| self.call(py, cancellation), convert);
    }

    fn call(self, py: Python<'_>, cancellation: Cancellation) -> PyResult<Bound<'_, PyAny>> {
        let adapter = self.program.adapter.bind(py);
        let name = self.kind.name();
        match self.argument {
            Argument::None => adapter.call_method0(name),
            Argument::Entries(entries) => {
                adapter.call_method1(pyo3::intern!(py, "apply"), (entry::to_list(py, &entries)?,))
            }
            Argument::Batch(Batch { requests, index, term, machine_version, time_ms }) => {
                let requests = PyList::new(py, requests.iter().map(|it| PyBytes::new(py, it)))?;
                let fields = (requests, time_ms, index, term, machine_version);
                adapter.call_method1(pyo3::intern!(py, "evaluate"), fields)
            }
            Argument::Data(data) => {
                adapter.call_method1(pyo3::intern!(py, "query"), (PyBytes::new(py, &data),))
            }
            Argument::Writer(writer) => {
                adapter.call_method1(name, (self.view, NativeWriter::new(writer, cancellation)))
            }
            Argument::Reader(reader) => {
                adapter.call_method1(name, (NativeReader::new(reader, cancellation),))
            }
        }
    }
}

/// A view of the state that `prepare_snapshot` has returned.
struct Prepared {
    program: Arc<Program>,
    /// `None` once it is released.
    view: Option<Py<PyAny>>,
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.program.ask(Request::SaveSnapshot(writer, reply), self.view.as_ref());
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        self.program.release("release_snapshot", self.view.take());
    }
}
