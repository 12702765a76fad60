//! Delivers completions to an event loop, many with one wake-up.
//!
//! The library's threads add completions, and write to a file descriptor that the loop watches.
//! They do not need the interpreter's lock for that, so a busy program never delays a heartbeat.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use libraft_shared::{EventFd, Queue};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyList, PyTuple, PyWeakrefMethods, PyWeakrefReference};

use crate::call::{Call, Listener};
use crate::interpreter::{self, Process};

/// The completions for one event loop. The limits on pending calls also limit their number.
pub struct Mailbox(Queue<(Listener, Arc<Call>), EventFd>, Process);

thread_local! {
    /// The mailbox that this thread used last. The next call nearly always needs the same one.
    static LAST: RefCell<Option<(Py<PyWeakrefReference>, Arc<Mailbox>)>> =
        const { RefCell::new(None) };
}

impl Mailbox {
    /// The mailbox of this event loop, which must be the running one.
    pub fn of(event_loop: &Bound<'_, PyAny>) -> PyResult<Arc<Mailbox>> {
        let py = event_loop.py();
        let last = LAST.with_borrow(|last| {
            let (known, mailbox) = last.as_ref()?;
            let known = known.bind(py).upgrade()?;
            (known.is(event_loop) && mailbox.1.is_current()).then(|| mailbox.clone())
        });
        if let Some(mailbox) = last {
            return Ok(mailbox);
        }
        let mailbox = Mailbox::find_or_make(event_loop)?;
        let known = PyWeakrefReference::new(event_loop)?.unbind();
        let replaced = LAST.replace(Some((known, mailbox.clone())));
        // Drop the old entry only now, when `LAST` is not borrowed any more.
        drop(replaced);
        Ok(mailbox)
    }

    fn find_or_make(event_loop: &Bound<'_, PyAny>) -> PyResult<Arc<Mailbox>> {
        static MAILBOXES: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let py = event_loop.py();
        let mailboxes = MAILBOXES.get_or_try_init(py, || {
            // The keys are weak references to event loops, so a mailbox is dropped with its loop.
            py.import("weakref")?.call_method0("WeakKeyDictionary").map(Bound::unbind)
        })?;
        let mailboxes = mailboxes.bind(py);
        let found = mailboxes.call_method1("get", (event_loop,))?;
        let found = found.cast::<Reader>().ok().map(|reader| &reader.get().mailbox);
        if let Some(mailbox) = found.filter(|mailbox| mailbox.1.is_current()) {
            return Ok(mailbox.clone());
        }
        forget_closed(mailboxes)?;
        let mailbox = Mailbox::new()?;
        let reader = Bound::new(py, Reader { mailbox: mailbox.clone() })?;
        let add_reader = py.import("libraft.readiness")?.getattr("add_reader")?;
        add_reader.call1((event_loop, mailbox.descriptor(), &reader))?;
        mailboxes.set_item(event_loop, reader)?;
        Ok(mailbox)
    }

    fn new() -> io::Result<Arc<Mailbox>> {
        Ok(Arc::new(Mailbox(Queue::new(EventFd::new()?), Process::default())))
    }

    /// Adds a completion, or drops it if the event loop was closed.
    pub fn push(&self, listener: Listener, call: Arc<Call>) {
        let _ = self.0.push((listener, call));
    }

    /// Readable while completions are waiting.
    fn descriptor(&self) -> i32 {
        self.0.waker().number()
    }
}

/// Drops completions that wait for closed event loops. Such a completion may refer to its event
/// loop, which would then stay in memory forever.
fn forget_closed(mailboxes: &Bound<'_, PyAny>) -> PyResult<()> {
    // Copy the items to a list, because the dictionary may change meanwhile.
    let known = PyList::empty(mailboxes.py());
    known.call_method1("extend", (mailboxes.call_method0("items")?,))?;
    for item in known {
        let (event_loop, reader): (Bound<'_, PyAny>, Bound<'_, Reader>) = item.extract()?;
        let mailbox = &reader.get().mailbox;
        if mailbox.1.is_current() && event_loop.call_method0("is_closed")?.is_truthy()? {
            mailbox.0.close();
            drop(mailbox.0.take_all());
        }
    }
    Ok(())
}

/// The event loop calls this when the eventfd becomes readable.
#[pyclass(frozen)]
struct Reader {
    mailbox: Arc<Mailbox>,
}

#[pymethods]
impl Reader {
    fn __call__(&self, py: Python<'_>) {
        for (listener, call) in self.mailbox.0.take_all() {
            let (result, listener) = match &listener {
                Listener::Awaiting(future) => (complete_future(future.bind(py), &call), future),
                Listener::Callback(callback) => {
                    let called = interpreter::call(callback.bind(py), &PyTuple::empty(py));
                    (called.map(|_| ()), callback)
                }
            };
            if let Err(error) = result {
                error.write_unraisable(py, Some(listener.bind(py)));
            }
        }
    }
}

/// Delivers completions to a Python thread, which polls `fileno` until it is readable. So the
/// thread has none of the library's frames on its stack while it waits, and the interpreter can end
/// it there.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct CompletionQueue(pub Arc<Mailbox>);

#[pymethods]
impl CompletionQueue {
    #[new]
    fn new() -> io::Result<CompletionQueue> {
        Mailbox::new().map(CompletionQueue)
    }

    /// The file descriptor, which is readable while there is something to take.
    fn fileno(&self) -> i32 {
        self.0.descriptor()
    }

    /// The callbacks of the calls that have completed.
    fn take(&self) -> Vec<Py<PyAny>> {
        let arrived = self.0 .0.take_all().into_iter();
        arrived
            .map(|(listener, _)| match listener {
                Listener::Awaiting(listener) | Listener::Callback(listener) => listener,
            })
            .collect()
    }
}

/// Completes an asyncio future, unless it was cancelled.
fn complete_future(future: &Bound<'_, PyAny>, call: &Call) -> PyResult<()> {
    let py = future.py();
    let completed = match call.result(py) {
        Ok(value) => future.call_method1(pyo3::intern!(py, "set_result"), (value,)),
        Err(error) => {
            future.call_method1(pyo3::intern!(py, "set_exception"), (error.into_value(py),))
        }
    };
    match completed {
        Err(error) if !future.call_method0("done")?.is_truthy()? => Err(error),
        _ => Ok(()),
    }
}
