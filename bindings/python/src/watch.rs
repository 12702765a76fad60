//! The native half of `libraft.store.Watch`.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures_core::Stream;
use libraft::lock::Mutex;
use libraft::store::{Revision, Watch};
use pyo3::prelude::*;

use crate::call::{Call, Value};
use crate::error::OrRaise;
use crate::future::Future;
use crate::item::ToPython;
use crate::lifecycle::OpenStore;

/// A cursor over the changes of a range. It never blocks.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeWatch {
    /// Locked only while attached and without calling Python, so never during a fork.
    state: Mutex<State>,
}

struct State {
    /// `None` once the watch is closed.
    open: Option<(Watch, Arc<OpenStore>)>,
    revision: Revision,
    /// All waiters share it, because most of them may give up.
    changed: Arc<Call>,
}

struct Changed(Arc<Call>);

impl Wake for Changed {
    fn wake(self: Arc<Changed>) {
        self.0.complete(Ok(Value::Nothing));
    }
}

impl NativeWatch {
    pub fn new(open: Arc<OpenStore>, watch: Watch) -> NativeWatch {
        let (revision, changed) = (watch.revision(), Arc::default());
        NativeWatch { state: Mutex::new(State { open: Some((watch, open)), revision, changed }) }
    }
}

#[pymethods]
impl NativeWatch {
    /// The next event; or a Future after which to call this again; or None at the end.
    fn poll<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let mut state = self.state.lock();
        if state.changed.is_done() || !state.changed.process.is_current() {
            state.changed = Arc::default();
        }
        let State { open, revision, changed } = &mut *state;
        let changed = changed.clone();
        let polled = open.as_mut().map_or(Poll::Ready(None), |(watch, open)| {
            open.store()?;
            let waker = Waker::from(Arc::new(Changed(changed.clone())));
            let polled = Pin::new(&mut *watch).poll_next(&mut Context::from_waker(&waker));
            *revision = watch.revision();
            polled
        });
        drop(state);
        match polled {
            Poll::Ready(event) => event.transpose().or_raise(py)?.to_python(py),
            Poll::Pending => Future(changed).into_pyobject(py),
        }
    }

    /// The revision through which all events have been returned.
    fn revision(&self) -> Revision {
        self.state.lock().revision
    }

    /// Ends the wait in the store, and wakes all waiters.
    fn close(&self) {
        let mut state = self.state.lock();
        let (open, changed) = (state.open.take(), state.changed.clone());
        drop(state);
        drop(open);
        if changed.process.is_current() {
            changed.complete(Ok(Value::Nothing));
        }
    }
}
