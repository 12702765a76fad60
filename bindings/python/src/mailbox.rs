//! Delivers completions to an event loop or a thread, many with one wake-up.
//!
//! The library's threads add completions, and write to a file descriptor that the loop watches.
//! They do not need the interpreter's lock for that, so a busy program never delays a heartbeat.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use libraft_shared::{EventFd, Queue};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyWeakrefMethods, PyWeakrefReference};

use crate::call::Call;
use crate::interpreter::Process;

/// The completions for one consumer. The limits on pending calls also limit their number.
#[pyclass(frozen, module = "libraft._libraft")]
#[derive(Clone)]
pub struct Mailbox {
    queue: Arc<Queue<(Listener, Arc<Call>), EventFd>>,
    process: Process,
}

/// What receives a completion.
pub enum Listener {
    /// An asyncio future, which gets the call's result.
    Awaiting(Py<PyAny>),
    /// A function without arguments, and what `remove_done_callback` knows it by.
    Callback { function: Py<PyAny>, key: Py<PyAny> },
}

impl Listener {
    pub fn is_cancelled(&self, py: Python<'_>) -> bool {
        matches!(self, Listener::Awaiting(future) if is_done(future.bind(py)))
    }
}

thread_local! {
    /// The mailbox that this thread used last. The next call nearly always needs the same one.
    static LAST: RefCell<Option<(Py<PyWeakrefReference>, Mailbox)>> = const { RefCell::new(None) };
}

impl Mailbox {
    /// The mailbox of this event loop, which must be the running one.
    pub fn of(event_loop: &Bound<'_, PyAny>) -> PyResult<Mailbox> {
        let py = event_loop.py();
        let last = LAST.with_borrow(|last| {
            let (known, mailbox) = last.as_ref()?;
            let known = known.bind(py).upgrade()?;
            (known.is(event_loop) && mailbox.process.is_current()).then(|| mailbox.clone())
        });
        if let Some(mailbox) = last {
            return Ok(mailbox);
        }
        let found = imported!(py, "libraft._wakeup", "mailbox_of")?.call1((event_loop,))?;
        let mailbox = found.cast::<Mailbox>()?.get().clone();
        LAST.replace(Some((PyWeakrefReference::new(event_loop)?.unbind(), mailbox.clone())));
        Ok(mailbox)
    }

    /// Adds a completion, or drops it if the mailbox is closed.
    pub fn push(&self, listener: Listener, call: Arc<Call>) {
        let _ = self.queue.push((listener, call));
    }
}

#[pymethods]
impl Mailbox {
    #[new]
    fn new() -> io::Result<Mailbox> {
        Ok(Mailbox { queue: Arc::new(Queue::new(EventFd::new()?)), process: Process::default() })
    }

    /// Readable while completions are waiting.
    fn fileno(&self) -> i32 {
        self.queue.waker().number()
    }

    /// Completes the futures that tasks await, and returns the callbacks that are due.
    fn deliver(&self, py: Python<'_>) -> Vec<Py<PyAny>> {
        let mut callbacks = Vec::new();
        for (listener, call) in self.queue.take_all() {
            match listener {
                Listener::Awaiting(future) => complete(future.bind(py), &call),
                Listener::Callback { function, .. } => callbacks.push(function),
            }
        }
        callbacks
    }

    /// Adds a callback that is due at once.
    fn post(&self, py: Python<'_>, function: Py<PyAny>) {
        self.push(Listener::Callback { function, key: py.None() }, Arc::default());
    }

    /// Drops all completions, also later ones.
    fn close(&self) {
        self.queue.close();
        drop(self.queue.take_all());
    }
}

/// Completes an asyncio future, unless it was cancelled.
fn complete(future: &Bound<'_, PyAny>, call: &Call) {
    let py = future.py();
    let completed = match call.result(py) {
        Ok(value) => future.call_method1(intern!(py, "set_result"), (value,)),
        Err(error) => future.call_method1(intern!(py, "set_exception"), (error.into_value(py),)),
    };
    match completed {
        Err(error) if !is_done(future) => error.write_unraisable(py, Some(future)),
        _ => {}
    }
}

fn is_done(future: &Bound<'_, PyAny>) -> bool {
    future.call_method0("done").and_then(|done| done.is_truthy()).unwrap_or(false)
}
