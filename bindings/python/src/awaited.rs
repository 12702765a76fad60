//! Tracks the awaitable calls on the stream of a snapshot, such as `awrite`. A call that is
//! forgotten or interrupted leaves a gap in the stream, so its callback must not succeed.

use std::io::{self, Read, Write};
use std::sync::Arc;

use libraft::lock::Mutex;
use pyo3::prelude::*;

use crate::error::invalid;

/// How much an abandoned call still reads or writes.
const PIECE_BYTES: usize = 1 << 20;

#[derive(Default)]
enum State {
    /// No call was made yet.
    #[default]
    Unused,
    Idle,
    /// The name of the call that has not been awaited to its end.
    Pending(String),
    /// Why the stream is incomplete. This state is final.
    Failed(String),
}

/// The awaitable calls on one stream. At most one is pending at a time.
#[pyclass(frozen, module = "libraft._libraft")]
#[derive(Clone, Default)]
pub struct AwaitedCalls {
    state: Arc<Mutex<State>>,
    /// Makes the last writes, if a buffer may still hold some.
    flush: Arc<Mutex<Option<Py<PyAny>>>>,
}

#[pymethods]
impl AwaitedCalls {
    /// Admits the blocking call `name`. If another call is pending, the stream fails.
    fn admit(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        self.enter(name, State::Idle).map_err(|message| invalid(py, message))
    }

    /// Admits the awaitable call `name`, which is pending until `end`.
    fn begin(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        self.enter(name, State::Pending(name.to_string())).map_err(|message| invalid(py, message))
    }

    /// Has `flush` called when the callback has succeeded.
    fn flush_with(&self, flush: Py<PyAny>) {
        let replaced = self.flush.lock().replace(flush);
        drop(replaced);
    }

    /// Ends the pending call. If it has raised `error`, the stream fails.
    fn end(&self, error: Option<&str>) {
        let mut state = self.state.lock();
        let State::Pending(name) = &*state else { return };
        *state = error.map_or(State::Idle, |error| {
            State::Failed(format!(
                "{name}() ended with {error}, so a part of the snapshot may be missing: \
                 let the callback fail after such an error"
            ))
        });
    }
}

impl AwaitedCalls {
    /// Returns an error unless every call was awaited and has succeeded. Called when the callback
    /// has ended; a call that still runs then stops.
    pub fn finish(&self, py: Python<'_>) -> PyResult<()> {
        self.require_idle(State::Idle, |pending| {
            format!(
                "the callback returned before {pending}() had finished, so a part of the \
                 snapshot may be missing: await every call before you return"
            )
        })
        .map_err(|message| invalid(py, message))
    }

    /// Fails all further calls, which ends a thread that a failed callback has left behind.
    pub fn close(&self) {
        *self.state.lock() = State::Failed("the callback of this snapshot has failed".to_string());
    }

    /// What writes the rest of the callback's buffers. It refers to the stream, which refers to
    /// this, so take it however the callback has ended.
    pub fn take_flush(&self) -> Option<Py<PyAny>> {
        self.flush.lock().take()
    }

    /// Whether the callback has made no call on the stream. Ask before [`AwaitedCalls::finish`].
    pub fn is_unused(&self) -> bool {
        matches!(*self.state.lock(), State::Unused)
    }

    /// Wraps a stream, so that a long call stops when the stream fails.
    pub fn guard<S>(&self, stream: S) -> Guarded<S> {
        Guarded { stream, calls: self.clone() }
    }

    fn enter(&self, name: &str, next: State) -> Result<(), String> {
        self.require_idle(next, |pending| {
            format!(
                "{name}() was called before {pending}() had finished, so the order of the \
                 snapshot's bytes is unknown: await each call before you make the next"
            )
        })
    }

    /// Returns text, because creating an exception runs Python code, which must not hold the lock.
    fn require_idle(&self, next: State, why: impl FnOnce(&str) -> String) -> Result<(), String> {
        let mut state = self.state.lock();
        let message = match &*state {
            State::Unused | State::Idle => {
                *state = next;
                return Ok(());
            }
            State::Pending(pending) => why(pending),
            State::Failed(message) => message.clone(),
        };
        *state = State::Failed(message.clone());
        Err(message)
    }
}

/// A reader or writer that fails once its [`AwaitedCalls`] have failed.
pub struct Guarded<S> {
    stream: S,
    calls: AwaitedCalls,
}

impl<S> Guarded<S> {
    fn stream(&mut self) -> io::Result<&mut S> {
        match &*self.calls.state.lock() {
            State::Failed(message) => Err(io::Error::other(message.clone())),
            State::Unused | State::Idle | State::Pending(_) => Ok(&mut self.stream),
        }
    }
}

impl<W: Write> Write for Guarded<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream()?.write(&bytes[..bytes.len().min(PIECE_BYTES)])
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream()?.flush()
    }
}

impl<R: Read> Read for Guarded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = buffer.len().min(PIECE_BYTES);
        self.stream()?.read(&mut buffer[..length])
    }
}
