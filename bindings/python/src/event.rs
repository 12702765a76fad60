//! Events of a group, for any number of listeners in the program.

use std::sync::{Arc, Weak};

use libraft::lock::Mutex;
use libraft::GroupEvent;
use libraft_shared::{Queue, Wake};
use pyo3::prelude::*;

use crate::call::{Call, Value};
use crate::error::OrRaise;
use crate::future::Future;
use crate::interface;
use crate::interpreter::Process;

/// How many events may wait for one listener. Further events are dropped, but the listener can
/// still read the group's status.
const EVENTS_MAX: usize = 1024;

/// Passes a group's events to all listeners in the program. The core has only this one listener.
#[derive(Default)]
pub struct EventHub {
    state: Mutex<HubState>,
}

#[derive(Default)]
struct HubState {
    listeners: Vec<Weak<Listener>>,
    ended: bool,
}

type Listener = Queue<GroupEvent, NextEvent>;

/// A call that completes with the next event. All waiters share it, because most of them may give
/// up.
#[derive(Default)]
struct NextEvent(Mutex<Arc<Call>>);

impl Wake for NextEvent {
    fn wake(&self) {
        let call = self.0.lock().clone();
        call.complete(Ok(Value::Nothing));
    }

    fn reset(&self) {
        *self.0.lock() = Arc::default();
    }
}

/// The listener that the core calls. Dropping it ends the events.
struct EventListener(Arc<EventHub>);

impl EventListener {
    fn on_event(&self, event: &GroupEvent) {
        let mut state = self.0.state.lock();
        state.listeners.retain(|listener| match listener.upgrade() {
            Some(listener) => {
                let _ = listener.push_bounded(event.clone(), EVENTS_MAX);
                true
            }
            None => false,
        });
    }
}

impl Drop for EventListener {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.ended = true;
        for listener in state.listeners.drain(..).filter_map(|listener| listener.upgrade()) {
            end(&listener);
        }
    }
}

impl EventHub {
    /// Replaces the group's listener.
    pub fn of(group: &libraft::Group) -> libraft::Result<Arc<EventHub>> {
        let hub = Arc::new(EventHub::default());
        let listener = EventListener(hub.clone());
        group.set_listener(Some(Box::new(move |event| listener.on_event(&event))))?;
        Ok(hub)
    }

    pub fn listen(&self) -> EventQueue {
        let listener = Arc::new(Listener::default());
        let mut state = self.state.lock();
        if state.ended {
            end(&listener);
        }
        // Remove unused listeners here too, because the next event may be a long time away.
        state.listeners.retain(|listener| listener.strong_count() > 0);
        state.listeners.push(Arc::downgrade(&listener));
        EventQueue(listener, Process::default())
    }
}

/// Ends the events of a listener, and wakes its waiters permanently.
fn end(listener: &Listener) {
    listener.close();
    listener.waker().wake();
}

/// The events of one listener; `libraft.Events` iterates over it.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct EventQueue(Arc<Listener>, Process);

#[pymethods]
impl EventQueue {
    /// The next event, or None if there is none yet.
    fn take<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        self.1.check().or_raise(py)?;
        let event = self.0.pop();
        event.map(|event| interface::event(py, &event)).transpose()
    }

    /// Whether no more events will come after those that can be taken now.
    fn ended(&self, py: Python<'_>) -> PyResult<bool> {
        self.1.check().or_raise(py)?;
        Ok(self.0.is_closed())
    }

    /// Completes when an event has arrived since `take` last returned None, or at their end.
    fn changed(&self, py: Python<'_>) -> PyResult<Future> {
        self.1.check().or_raise(py)?;
        Ok(Future(self.0.waker().0.lock().clone()))
    }
}
