//! A call of a store that the program may abandon, by Ctrl-C or by cancelling its task.

use std::sync::Arc;

use libraft::lock::Mutex;
use libraft::store::Canceller;
use libraft::{Pending, Store};
use pyo3::prelude::*;

use crate::call::{Call, Value};
use crate::error::{invalid, OrRaise};
use crate::future::Future;
use crate::lifecycle::OpenStore;

/// Hands a result over to the program. If it is dropped instead, so is the result, which releases a
/// lock.
type Handover = Box<dyn FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send>;

enum State {
    Waiting(#[allow(dead_code)] Canceller),
    Arrived(Handover),
    Ended,
}

/// A call whose result belongs to the program only once it has called `take`.
#[pyclass(frozen, generic, module = "libraft._libraft")]
pub struct NativeWait {
    call: Arc<Call>,
    state: Arc<Mutex<State>>,
}

impl NativeWait {
    pub fn start<T: Send + 'static>(
        py: Python<'_>,
        open: &Arc<OpenStore>,
        begin: impl FnOnce(&Store) -> Pending<'static, T>,
        hand_over: fn(Python<'_>, Arc<OpenStore>, T) -> PyResult<Py<PyAny>>,
    ) -> PyResult<NativeWait> {
        let (store, canceller) = open.store().or_raise(py)?.cancellable();
        let state = Arc::new(Mutex::new(State::Waiting(canceller)));
        let wait = NativeWait { call: Arc::default(), state: state.clone() };
        let (call, open) = (wait.call.clone(), open.clone());
        let arrive = move |result: T| {
            let mut other = State::Arrived(Box::new(move |py| hand_over(py, open, result)));
            let mut state = state.lock();
            if let State::Waiting(_) = *state {
                std::mem::swap(&mut *state, &mut other);
            }
            // Dropping either may run tasks of the store.
            drop(state);
            drop(other);
            Value::Nothing
        };
        begin(&store).on_complete_quick(move |it| call.complete(it.map(arrive))).or_raise(py)?;
        Ok(wait)
    }

    fn end(&self) -> State {
        // In a forked child the call is the parent's, and the lock may be held forever.
        if !self.call.process.is_current() {
            return State::Ended;
        }
        std::mem::replace(&mut *self.state.lock(), State::Ended)
    }
}

#[pymethods]
impl NativeWait {
    /// Completes when the result can be taken, or fails with the error of the call.
    fn arrived(&self) -> Future {
        Future(self.call.clone())
    }

    /// The result, once.
    fn take(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        self.call.process.check().or_raise(py)?;
        match self.end() {
            State::Arrived(hand_over) => hand_over(py),
            State::Waiting(_) | State::Ended => Err(invalid(py, "the call has no result to take")),
        }
    }

    /// Ends the wait, and drops a result that was not taken.
    fn cancel(&self) {
        drop(self.end());
    }
}

impl Drop for NativeWait {
    fn drop(&mut self) {
        self.cancel();
    }
}
