//! Delivers completions to an event loop or a thread, many with one wake-up.
//!
//! The library's threads add completions, and write to a file descriptor that the loop watches.
//! They do not need the interpreter's lock for that, so a busy program never delays a heartbeat.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use libraft_shared::{EventFd, Queue};
use pyo3::prelude::*;
use pyo3::types::{PyWeakrefMethods, PyWeakrefReference};

use crate::interpreter::Process;
use crate::waiter::SuspendedTask;

/// After this many completions, the event loop gets a turn.
const DELIVERIES_MAX: usize = 256;

/// The completions for one consumer. The limits on pending calls also limit their number.
#[pyclass(frozen, module = "libraft._libraft")]
#[derive(Clone)]
pub struct Mailbox {
    queue: Arc<Queue<Listener, EventFd>>,
    process: Process,
}

/// What receives a completion.
pub enum Listener {
    Task(SuspendedTask),
    /// A function without arguments, and what `remove_done_callback` knows it by.
    Callback {
        function: Py<PyAny>,
        key: Py<PyAny>,
    },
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
    pub fn push(&self, listener: Listener) {
        let _ = self.queue.push(listener);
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

    /// Resumes the tasks whose calls are done, and passes each callback that is due to `run`. The
    /// rest stay in the mailbox meanwhile, since a task may end the event loop, or run it.
    fn deliver(&self, run: &Bound<'_, PyAny>) -> PyResult<()> {
        for listener in std::iter::from_fn(|| self.queue.pop()).take(DELIVERIES_MAX) {
            match listener {
                Listener::Task(task) => task.resume(run.py())?,
                Listener::Callback { function, .. } => drop(run.call1((function,))?),
            }
        }
        Ok(())
    }

    /// Adds a callback that is due at once.
    fn post(&self, py: Python<'_>, function: Py<PyAny>) {
        self.push(Listener::Callback { function, key: py.None() });
    }

    /// Drops all completions, also later ones.
    fn close(&self) {
        self.queue.close();
        drop(self.queue.take_all());
    }
}
