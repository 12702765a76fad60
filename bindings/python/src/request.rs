//! Answers a request to the state machine with what the callback returns, either at once or after
//! it was awaited on an event loop.

use std::sync::Arc;
use std::thread;

use libraft::lock::Mutex;
use libraft::machine::{AnyReply, MachineResult, Opened, Reply, RequestKind};
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyCFunction, PyInt, PyList, PyTuple};

use crate::arguments::{number, type_name};
use crate::awaited::AwaitedCalls;
use crate::entry;
use crate::error::{of_callback, wrong_type};
use crate::interpreter::{call, try_attach, Detached};
use crate::machine::{Prepared, Program};

/// A request that the program has not answered yet.
pub struct Unanswered {
    pub kind: RequestKind,
    pub reply: AnyReply,
    /// How many results `apply` must return.
    pub entries_count: usize,
    /// The calls on the request's writer or reader, if it has one.
    pub calls: Option<AwaitedCalls>,
}

/// An answer that is ready to be sent. It is better sent without the interpreter's lock.
pub struct Answer(Box<dyn FnOnce() + Send>);

impl Answer {
    pub fn send(self) {
        (self.0)();
    }

    fn of<T: Send + 'static>(reply: Reply<T>, result: MachineResult<T>) -> Answer {
        Answer(Box::new(move || reply.send(result)))
    }

    /// Makes `send` return at once.
    fn on_own_thread(self) -> Answer {
        Answer(Box::new(move || {
            // Without a thread the reply is dropped, which answers the request with an error too.
            let _ = thread::Builder::new().name("libraft-answer".into()).spawn(|| self.send());
        }))
    }
}

impl Unanswered {
    /// Whether the callback only reads the state, so that the group continues after its failure.
    fn takes_snapshot(&self) -> bool {
        matches!(self.kind, RequestKind::PrepareSnapshot | RequestKind::SaveSnapshot)
    }

    /// Converts what the callback returned or raised to an answer.
    pub fn answer(
        self,
        py: Python<'_>,
        program: &Arc<Program>,
        returned: PyResult<Bound<'_, PyAny>>,
    ) -> Answer {
        let flush = self.calls.as_ref().and_then(AwaitedCalls::take_flush);
        let returned = returned.and_then(|value| {
            flush.map(|flush| flush.call0(py)).transpose()?;
            self.check_returns_no_state(&value).map(|()| value)
        });
        match self.calls.as_ref().map_or(Ok(()), |calls| calls.finish(py)) {
            Ok(()) => self.convert(py, program, returned),
            // The answer waits for a read or write that still runs, and an event loop must not.
            Err(error) => self.convert(py, program, returned.and(Err(error))).on_own_thread(),
        }
    }

    /// The answer when the event loop will not finish the callback, because it has cancelled the
    /// task or was closed. That is how programs shut down, so it must not fail the group.
    fn interrupted(self, py: Python<'_>, program: &Arc<Program>, error: PyErr) -> Answer {
        if self.takes_snapshot() {
            // This fails only the snapshot.
            return self.answer(py, program, Err(error));
        }
        if let Some(calls) = &self.calls {
            // Ends a read that still runs.
            let _ = calls.finish(py);
        }
        let program = program.clone();
        Answer(Box::new(move || program.stop_group(self)))
    }

    /// Returns an error if a save or a restore may have returned the state, which would be lost.
    /// Besides `None`, a save may return the count of a write, and a restore a database cursor.
    fn check_returns_no_state(&self, value: &Bound<'_, PyAny>) -> PyResult<()> {
        let has_written = || self.calls.as_ref().is_some_and(|calls| !calls.is_unused());
        let advice = match self.kind {
            _ if value.is_none() => return Ok(()),
            RequestKind::SaveSnapshot if !(value.is_instance_of::<PyInt>() && has_written()) => {
                "pass it to writer.write()"
            }
            RequestKind::RestoreSnapshot if !value.hasattr("fetchone")? => {
                "store it in the machine"
            }
            _ => return Ok(()),
        };
        check_done(self.kind.name(), value)?;
        let (name, returned) = (self.kind.name(), type_name(value));
        let message = format!(
            "{name} returned {returned}, which would be discarded: if that is the state, {advice}. \
             Return None"
        );
        Err(wrong_type(value.py(), &message))
    }

    fn convert(
        self,
        py: Python<'_>,
        program: &Arc<Program>,
        returned: PyResult<Bound<'_, PyAny>>,
    ) -> Answer {
        match self.reply {
            AnyReply::Opened(reply) => {
                let opened = returned.and_then(|value| opened(&value));
                Answer::of(reply, in_words(py, opened))
            }
            AnyReply::Applied(reply) => {
                let results = returned.and_then(|value| entry::results(&value, self.entries_count));
                Answer::of(reply, in_words(py, results))
            }
            AnyReply::Prepared(reply) => {
                let prepared = in_words(py, returned).map(|value| {
                    let snapshot = Some(value.unbind());
                    Box::new(Prepared { program: program.clone(), snapshot }) as _
                });
                Answer::of(reply, prepared)
            }
            AnyReply::Done(reply) => {
                let done = returned.and_then(|value| check_done(self.kind.name(), &value));
                Answer::of(reply, in_words(py, done))
            }
        }
    }
}

fn in_words<T>(py: Python<'_>, result: PyResult<T>) -> MachineResult<T> {
    result.map_err(|error| of_callback(py, &error))
}

fn opened(value: &Bound<'_, PyAny>) -> PyResult<Opened> {
    if value.is_none() {
        return Ok(Opened::default());
    }
    let applied_index = number(value, "what open returns, the index of the last applied entry,")?;
    Ok(Opened { applied_index })
}

/// Returns an error if a callback returned its work instead of doing it: a generator, a
/// `map`, a future or an awaitable. Other iterators, such as a database cursor, may have run.
pub fn check_done(name: &str, value: &Bound<'_, PyAny>) -> PyResult<()> {
    let has = |name| value.hasattr(name).unwrap_or(false);
    let advice = match () {
        () if value.is_none() => return Ok(()),
        () if is_awaitable(value) => "await it",
        () if has("add_done_callback") => "wait for its result",
        () if has("gi_frame") || has("ag_frame") || type_name(value) == "map" => {
            "the callback must not yield, or be lazy"
        }
        () => return Ok(()),
    };
    let returned = type_name(value);
    Err(wrong_type(value.py(), &format!("{name} returned {returned}, which has not run: {advice}")))
}

/// Whether a callback returned an awaitable. For the usual return values, checking the type is
/// enough.
pub fn is_awaitable(value: &Bound<'_, PyAny>) -> bool {
    let usual = value.is_none() || value.is_exact_instance_of::<PyList>();
    !usual && value.hasattr(pyo3::intern!(value.py(), "__await__")).unwrap_or(false)
}

/// Awaits `awaitable` on the event loop. Returns an answer if that is impossible.
pub fn await_on(
    program: &Arc<Program>,
    event_loop: Option<&Py<PyAny>>,
    awaitable: Bound<'_, PyAny>,
    request: Unanswered,
) -> Option<Answer> {
    static START: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let py = awaitable.py();
    let Some(event_loop) = event_loop else {
        // Close the coroutine, or Python warns that it was never awaited.
        let _ = awaitable.call_method0("close");
        let error = PyRuntimeError::new_err(
            "a callback returned an awaitable, but start_group or start_catalog was not called \
             from a coroutine: there is no event loop to await it on",
        );
        return Some(request.answer(py, program, Err(error)));
    };
    let pending = Pending(Mutex::new(Some((request, program.clone()))));
    let started = Bound::new(py, pending).and_then(|pending| {
        let start = START.import(py, "libraft._tasks", "start_task")?;
        let arguments = (start, &awaitable, &pending);
        match event_loop.bind(py).call_method1("call_soon_threadsafe", arguments) {
            Ok(_) => Ok(None),
            Err(error) => {
                let _ = awaitable.call_method0("close");
                Ok(pending.get().take().map(|(request, _)| request.interrupted(py, program, error)))
            }
        }
    });
    // Without memory for `pending` the request was dropped, which answers it with an error.
    started.unwrap_or(None)
}

/// Interrupts the callbacks whose event loops were closed, for which a new start would wait.
pub fn end_orphaned_tasks(py: Python<'_>) -> PyResult<()> {
    static END: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    call(END.import(py, "libraft._tasks", "end_orphans")?, &PyTuple::empty(py)).map(drop)
}

/// A request whose callback is being awaited. It is called with the task when the task is done. If
/// it is dropped before, for example with its event loop, the request counts as interrupted.
///
/// It keeps the state machine until the callback has ended, even if the group is closed meanwhile.
#[pyclass(frozen)]
pub struct Pending(Mutex<Option<(Unanswered, Arc<Program>)>>);

impl Pending {
    fn take(&self) -> Option<(Unanswered, Arc<Program>)> {
        self.0.lock().take()
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if self.0.lock().is_some() {
            try_attach(|py| self.abandon(py));
            // If the interpreter is already ending, the storage cannot be called.
            std::mem::forget(self.take());
        }
    }
}

#[pymethods]
impl Pending {
    /// Whether the group has stopped, so that the answer is ignored.
    fn is_cancelled(&self) -> bool {
        self.0.lock().as_ref().is_none_or(|(it, _)| it.reply.cancellation().is_cancelled())
    }

    /// Whether the callback may change files that the group's next state machine uses.
    fn changes_files(&self) -> bool {
        let held = self.0.lock();
        held.as_ref().is_some_and(|(it, program)| program.is_on_disk() && !it.takes_snapshot())
    }

    /// Answers for a callback whose event loop was closed.
    fn abandon(&self, py: Python<'_>) {
        let Some((request, program)) = self.take() else { return };
        let error = PyRuntimeError::new_err("the event loop was closed");
        let answer = request.interrupted(py, &program, error);
        // The answer may end the use of a snapshot, which is then removed from the storage.
        py.detached(|| answer.send());
    }

    fn __call__(&self, task: &Bound<'_, PyAny>) -> PyResult<()> {
        let py = task.py();
        let Some((request, program)) = self.take() else { return Ok(()) };
        // `result` raises what the callback raised, or that the task was cancelled.
        let answer = match task.call_method0(pyo3::intern!(py, "result")) {
            Err(error) => return fail(task, request, program, error),
            returned => request.answer(py, &program, returned),
        };
        py.detached(|| answer.send());
        Ok(())
    }
}

/// Answers for a callback that has raised or was interrupted. Its executor jobs may still use the
/// state machine, so no other callback may begin before they have ended.
fn fail(
    task: &Bound<'_, PyAny>,
    request: Unanswered,
    program: Arc<Program>,
    error: PyErr,
) -> PyResult<()> {
    let (py, takes_snapshot, calls) = (task.py(), request.takes_snapshot(), request.calls.clone());
    let holds = |method| task.call_method0(method).and_then(|it| it.is_truthy());
    if !takes_snapshot && holds("has_abandoned_work").unwrap_or(true) {
        program.retire(request.kind);
    }
    let answer = if holds("cancelled").unwrap_or(false) {
        request.interrupted(py, &program, error)
    } else {
        request.answer(py, &program, Err(error))
    };
    let delayed = if takes_snapshot {
        calls.inspect(AwaitedCalls::close);
        Some(answer)
    } else {
        // With a job left it is retired, so only `destroy` follows, which `program` delays.
        py.detached(|| answer.send());
        None
    };
    let held = Mutex::new(Some((delayed, program)));
    let release = PyCFunction::new_closure(py, None, None, move |arguments, _| {
        let Some((delayed, _program)) = held.lock().take() else { return };
        arguments.py().detached(|| delayed.map(Answer::send));
    })?;
    task.call_method1("call_after_jobs", (release,)).map(drop)
}
