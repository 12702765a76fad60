//! Passes the core's requests to the program's state machine.

use std::sync::{Arc, OnceLock, Weak};

use libraft::cancellation::Cancellation;
use libraft::ids::GroupId;
use libraft::machine::{
    Argument, MachineKind, Opened, Reply, Request, RequestHandler, RequestKind, Saved,
    SnapshotSaver, SnapshotWriter, StateGuard,
};
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyTuple;

use crate::arguments::{object_name, type_name};
use crate::awaited::AwaitedCalls;
use crate::entry;
use crate::error::{invalid, wrong_type};
use crate::interpreter::{attach, call, try_attach};
use crate::lifecycle::OpenNode;
use crate::log;
use crate::request::{await_on, check_done, end_orphaned_tasks, is_awaitable, Unanswered};
use crate::snapshot::{NativeReader, NativeWriter};

/// The program's state machine, and the event loop that its asynchronous callbacks run on. Prepared
/// snapshots refer to it too, so that `destroy` is called after the last use.
pub struct Program {
    /// None once it is destroyed.
    machine: Option<Py<PyAny>>,
    event_loop: Option<Py<PyAny>>,
    kind: MachineKind,
    /// Makes the next `open` and a deletion wait for `destroy`.
    guard: OnceLock<StateGuard>,
    /// See [`Program::retire`].
    retired_by: OnceLock<RequestKind>,
    /// Weak, because the node owns the state machine.
    open: Weak<OpenNode>,
    group_id: GroupId,
}

/// The state machine that the core owns.
pub struct PythonMachine(Arc<Program>);

/// A state machine that was checked, but not passed to the core yet.
pub struct Checked {
    machine: Py<PyAny>,
    event_loop: Option<Py<PyAny>>,
    kind: MachineKind,
    asynchronous: bool,
}

impl Checked {
    /// `event_loop` is the one on which the program has called the method `caller`.
    pub fn new(
        machine: &Bound<'_, PyAny>,
        event_loop: Option<Py<PyAny>>,
        caller: &str,
    ) -> PyResult<Checked> {
        let py = machine.py();
        let kind = kind_of(machine)?;
        end_orphaned_tasks(py)?;
        for name in ["destroy", "release_snapshot"] {
            if machine.hasattr(name)? && has_coroutines(machine, &[name])? {
                let message = format!(
                    "`{name}` of {} cannot be a coroutine, because it may be called after the \
                     event loop has ended: make it a plain `def`",
                    type_name(machine)
                );
                return Err(invalid(py, message));
            }
        }
        let asynchronous = has_coroutines(machine, callbacks(kind))?;
        if asynchronous && event_loop.is_none() {
            return Err(invalid(
                py,
                format!(
                    "{} has callbacks that are coroutines: call {caller} from a coroutine, \
                     on whose event loop they can run",
                    type_name(machine)
                ),
            ));
        }
        Ok(Checked { machine: machine.clone().unbind(), event_loop, kind, asynchronous })
    }

    /// The address of the event loop that callbacks run on, or 0.
    pub fn callback_loop(&self) -> usize {
        let event_loop = self.event_loop.as_ref().filter(|_| self.asynchronous);
        event_loop.map_or(0, |event_loop| event_loop.as_ptr() as usize)
    }

    pub fn into_machine(self, open: Weak<OpenNode>, group_id: GroupId) -> libraft::Machine {
        let program = Program {
            machine: Some(self.machine),
            event_loop: self.event_loop,
            kind: self.kind,
            guard: OnceLock::new(),
            retired_by: OnceLock::new(),
            open,
            group_id,
        };
        libraft::Machine::deferred(PythonMachine(Arc::new(program)))
    }
}

/// The event loop that runs on this thread.
pub fn running_loop(py: Python<'_>) -> PyResult<Option<Py<PyAny>>> {
    let event_loop = py.import("asyncio")?.call_method0("_get_running_loop")?;
    Ok(Some(event_loop).filter(|found| !found.is_none()).map(Bound::unbind))
}

/// Whether one of these methods is an `async def`.
pub fn has_coroutines(object: &Bound<'_, PyAny>, methods: &[&str]) -> PyResult<bool> {
    let py = object.py();
    let is_coroutine = py.import("inspect")?.getattr("iscoroutinefunction")?;
    let mut found = false;
    for name in methods {
        found |= call(&is_coroutine, &PyTuple::new(py, [object.getattr(*name)?])?)?.is_truthy()?;
    }
    Ok(found)
}

fn callbacks(kind: MachineKind) -> &'static [&'static str] {
    const OF_ALL: &[&str] =
        &["apply", "save_snapshot", "restore_snapshot", "prepare_snapshot", "open", "sync"];
    match kind {
        MachineKind::InMemory => &OF_ALL[..3],
        MachineKind::Concurrent => &OF_ALL[..4],
        MachineKind::OnDisk => OF_ALL,
    }
}

fn kind_of(machine: &Bound<'_, PyAny>) -> PyResult<MachineKind> {
    static CLASSES: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let py = machine.py();
    let classes = CLASSES.import(py, "libraft.machine", "KINDS")?.cast::<PyTuple>()?;
    let kinds = [MachineKind::OnDisk, MachineKind::Concurrent, MachineKind::InMemory];
    for (class, kind) in classes.iter().zip(kinds) {
        if machine.is_instance(&class)? {
            return Ok(kind);
        }
    }
    let message = format!(
        "the state machine must be an object of a subclass of libraft.StateMachine, \
         ConcurrentStateMachine or OnDiskStateMachine, not {}",
        object_name(machine)
    );
    Err(wrong_type(py, &message))
}

impl Program {
    pub fn is_on_disk(&self) -> bool {
        self.kind == MachineKind::OnDisk
    }

    /// Refuses all further requests, and keeps every other state machine from this one's files.
    /// Work that a callback has left behind may still change the state, and nothing tells when it
    /// has ended.
    pub fn retire(&self, callback: RequestKind) {
        if self.retired_by.set(callback).is_ok() && self.is_on_disk() {
            log::warn(&format!(
                "group {} runs on this node again only after a restart of the process: its `{}` \
                 was interrupted, or has failed while a task or a thread may still change its files",
                self.group_id,
                callback.name()
            ));
        }
    }

    fn check_not_retired(&self) -> PyResult<()> {
        let Some(callback) = self.retired_by.get() else { return Ok(()) };
        Err(PyRuntimeError::new_err(format!(
            "an earlier `{}` has failed, and a task or a thread of it may still change the state: \
             restart the process. To avoid this, let a callback await all of its work before it \
             raises, and cancel none of it",
            callback.name()
        )))
    }

    /// Stops the group instead of answering a request, whose callback the event loop will not
    /// finish. The state may hold a part of the callback's work, so the group cannot continue; but
    /// the state machine has not failed. Must not be attached to the interpreter.
    pub fn stop_group(&self, request: Unanswered) {
        let open = self.open.upgrade().filter(|open| open.process.is_current());
        let group = open.and_then(|open| open.node.group(self.group_id));
        // After the lookup: once the request is cancelled, the id may belong to a later start.
        let Some(group) = group.filter(|_| !request.reply.cancellation().is_cancelled()) else {
            return;
        };
        log::warn(&format!(
            "group {} stops on this node: the task of its `{}` was cancelled, or its event loop \
             was closed",
            self.group_id,
            request.kind.name()
        ));
        // Dropping the request answers it with an error, which a stopped group ignores.
        let _ = group.stop().on_complete(move |_| drop(request));
    }

    /// Calls the callback for a request. What it returns or raises answers the request: at once, or
    /// later if the callback returned an awaitable. `snapshot` is the prepared snapshot to save.
    fn ask(self: &Arc<Program>, request: Request, snapshot: Option<&Py<PyAny>>) {
        let (kind, argument, reply) = request.into_parts();
        let entries_count = match &argument {
            Argument::Entries(entries) => entries.len(),
            _ => 0,
        };
        let cancellation = reply.cancellation().clone();
        let mut request = Unanswered { kind, reply, entries_count, calls: None };
        let answer = attach(|py| {
            let arguments = arguments(py, argument, snapshot, cancellation, &mut request.calls);
            let returned = arguments.and_then(|arguments| {
                self.check_not_retired()?;
                let machine = self.machine.as_ref().map(|machine| machine.bind(py));
                let callback = machine.unwrap_or(py.None().bind(py)).getattr(kind.name())?;
                call(&callback, &arguments)
            });
            match returned {
                Ok(awaitable) if is_awaitable(&awaitable) => {
                    await_on(self, self.event_loop.as_ref(), awaitable, request)
                }
                returned => Some(request.answer(py, self, returned)),
            }
        });
        if let Some(answer) = answer {
            answer.send();
        }
    }
}

/// The arguments of the callback for a request. Sets `calls` if one of them is a stream.
fn arguments<'py>(
    py: Python<'py>,
    argument: Argument,
    snapshot: Option<&Py<PyAny>>,
    cancellation: Cancellation,
    calls: &mut Option<AwaitedCalls>,
) -> PyResult<Bound<'py, PyTuple>> {
    let argument = match argument {
        Argument::None => return Ok(PyTuple::empty(py)),
        Argument::Entries(entries) => entry::to_list(py, &entries)?.into_any(),
        Argument::Writer(writer) => {
            let calls = calls.insert(AwaitedCalls::default());
            writer_file(py, NativeWriter::new(writer, cancellation, calls), calls.clone())?
        }
        Argument::Reader(reader) => {
            let calls = calls.insert(AwaitedCalls::default());
            reader_file(py, NativeReader::new(reader, cancellation, calls), calls.clone())?
        }
    };
    match snapshot {
        Some(snapshot) => PyTuple::new(py, [snapshot.bind(py), &argument]),
        None => PyTuple::new(py, [argument]),
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if self.retired_by.get().is_some() && self.is_on_disk() {
            std::mem::forget(self.guard.take());
        }
        let machine = self.machine.take();
        let event_loop = self.event_loop.take();
        // The interpreter's own thread may get here while it ends, and must not sleep forever.
        try_attach(|py| {
            if let Some(machine) = machine {
                let machine = machine.into_bound(py);
                let destroyed = machine
                    .getattr("destroy")
                    .and_then(|destroy| call(&destroy, &PyTuple::empty(py)))
                    .and_then(|returned| check_done("destroy", &returned));
                if let Err(error) = destroyed {
                    error.write_unraisable(py, Some(&machine));
                }
            }
            drop(event_loop);
        });
    }
}

impl RequestHandler for PythonMachine {
    fn kind(&self) -> MachineKind {
        self.0.kind
    }

    fn quick(&self) -> bool {
        false
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.0.guard.get_or_init(|| guard);
    }

    fn handle(&mut self, request: Request) {
        match request {
            // Only on-disk state machines have this callback.
            Request::Open(reply) if self.0.kind != MachineKind::OnDisk => {
                reply.send(Ok(Opened::default()));
            }
            request => self.0.ask(request, None),
        }
    }
}

/// A view of the state that `prepare_snapshot` returned. Dropping it calls `release_snapshot`.
pub struct Prepared {
    pub program: Arc<Program>,
    pub snapshot: Option<Py<PyAny>>,
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.program.ask(Request::SaveSnapshot(writer, reply), self.snapshot.as_ref());
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        let Some(snapshot) = self.snapshot.take() else { return };
        try_attach(|py| {
            let Some(machine) = &self.program.machine else { return };
            let machine = machine.bind(py);
            let released = machine
                .getattr("release_snapshot")
                .and_then(|release| call(&release, &PyTuple::new(py, [snapshot.into_bound(py)])?));
            if let Err(error) = released {
                error.write_unraisable(py, Some(machine));
            }
        });
    }
}

fn writer_file(
    py: Python<'_>,
    native: NativeWriter,
    calls: AwaitedCalls,
) -> PyResult<Bound<'_, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    CLASS.import(py, "libraft.snapshot", "SnapshotWriter")?.call1((native, calls))
}

fn reader_file(
    py: Python<'_>,
    native: NativeReader,
    calls: AwaitedCalls,
) -> PyResult<Bound<'_, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    CLASS.import(py, "libraft.snapshot", "SnapshotReader")?.call1((native, calls))
}
