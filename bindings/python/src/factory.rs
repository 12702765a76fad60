//! Passes the catalog's callbacks to the program's `GroupFactory`.

use std::sync::{Arc, Weak};

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::lock::Mutex;
use libraft::machine::{MachineResult, StateGuard};
use libraft::{GroupOptions, Machine};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyCFunction, PyDict, PyMapping, PyTuple};

use crate::arguments::{object_name, type_name};
use crate::catalog;
use crate::error::{invalid, of_callback, wrong_type};
use crate::interface::group_options;
use crate::interpreter::{attach, call, exclusively};
use crate::lifecycle::OpenNode;
use crate::machine::{has_coroutines, running_loop, Checked};
use crate::request::{check_done, end_orphaned_tasks, is_awaitable};
use crate::started::{GroupState, Started};

pub struct Factory {
    factory: Py<PyAny>,
    /// Where coroutines run: those of the factory, and those of its state machines.
    event_loop: Option<Py<PyAny>>,
    /// The address of the event loop if the factory has coroutines, or 0.
    pub callback_loop: usize,
    /// Weak, because the node owns the factory.
    open: Weak<OpenNode>,
    started: Arc<Started>,
}

/// Python's share in the guard of a `delete`.
#[pyclass(frozen)]
struct SharedGuard(Mutex<Option<Arc<StateGuard>>>);

#[pymethods]
impl SharedGuard {
    fn fence(&self) {
        let guard = self.0.lock().clone();
        guard.inspect(|guard| guard.fence());
    }

    fn release(&self) {
        let _guard = self.0.lock().take();
    }
}

impl Factory {
    pub fn new(open: &Arc<OpenNode>, factory: &Bound<'_, PyAny>) -> PyResult<Factory> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let py = factory.py();
        if !factory.is_instance(CLASS.import(py, "libraft.catalog", "GroupFactory")?)? {
            let message = format!(
                "`factory` must be an object of a subclass of libraft.GroupFactory, not {}",
                object_name(factory)
            );
            return Err(wrong_type(py, &message));
        }
        end_orphaned_tasks(py)?;
        let event_loop = running_loop(py)?;
        let callback_loop = match (has_coroutines(factory, &["start", "delete"])?, &event_loop) {
            (false, _) => 0,
            (true, Some(event_loop)) => event_loop.as_ptr() as usize,
            (true, None) => {
                let message = format!(
                    "{} has callbacks that are coroutines: call start_catalog from a coroutine, \
                     on whose event loop they can run",
                    type_name(factory)
                );
                return Err(invalid(py, message));
            }
        };
        let (factory, started) = (factory.clone().unbind(), open.started.clone());
        Ok(Factory { factory, event_loop, callback_loop, open: Arc::downgrade(open), started })
    }

    /// Calls a method of the factory, and waits for its result.
    fn ask<'py>(
        &self,
        py: Python<'py>,
        name: &str,
        group: &CatalogGroup,
        guard: Option<Weak<StateGuard>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        static SETTLE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let arguments = PyTuple::new(py, [catalog::to_python(py, group)?])?;
        let returned = call(&self.factory.bind(py).getattr(name)?, &arguments)?;
        if let Some(event_loop) = self.event_loop.as_ref().filter(|_| is_awaitable(&returned)) {
            self.started.add_callback_loop(event_loop.as_ptr() as usize);
        }
        let started = self.started.clone();
        let is_closing =
            PyCFunction::new_closure(py, None, None, move |_, _| started.is_closing())?;
        // Weak, because a traceback may keep the function.
        let share_guard = guard
            .map(|guard| {
                PyCFunction::new_closure(py, None, None, move |_, _| {
                    SharedGuard(Mutex::new(guard.upgrade()))
                })
            })
            .transpose()?;
        let arguments = (returned, &self.event_loop, is_closing, share_guard).into_pyobject(py)?;
        call(SETTLE.import(py, "libraft.catalog", "settle")?, &arguments)
    }

    fn prepare(&self, py: Python<'_>, group: &CatalogGroup) -> PyResult<(GroupOptions, Machine)> {
        let returned = self.ask(py, "start", group, None)?;
        let (machine, options) = match returned.cast::<PyTuple>() {
            Ok(pair) if pair.len() == 2 => (pair.get_item(0)?, Some(pair.get_item(1)?)),
            _ => (returned, None),
        };
        let event_loop = self.event_loop.as_ref().map(|it| it.clone_ref(py));
        let checked = Checked::new(&machine, event_loop, "start_catalog")?;
        let state = GroupState::with_machine(checked.callback_loop(), &machine);
        let group_id = group.group_id;
        // From here on a failure destroys the state machine, because each attempt makes a new one.
        let machine = checked.into_machine(self.open.clone(), group_id);
        let options = options.map(|options| keywords(&options)).transpose()?;
        let options = GroupOptions { group_id, ..group_options(py, options.as_ref())? };
        // If the program has started this id meanwhile, the catalog's start fails.
        exclusively(py, || {
            if self.open.upgrade().is_some_and(|open| open.node.group(group_id).is_none()) {
                self.started.announce(group_id, state);
            }
        });
        Ok((options, machine))
    }

    fn remove(&self, group: &CatalogGroup, guard: Weak<StateGuard>) -> MachineResult<()> {
        self.started.release(group.group_id);
        attach(|py| {
            let returned = self.ask(py, "delete", group, Some(guard));
            let done = returned.and_then(|it| check_done("delete", &it));
            done.map_err(|error| of_callback(py, &error))
        })
    }
}

impl GroupFactory for Factory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        attach(|py| self.prepare(py, group).map_err(|error| of_callback(py, &error)))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        self.remove(group, Weak::new())
    }

    fn delete_guarded(&self, group: &CatalogGroup, guard: StateGuard) -> MachineResult<()> {
        let guard = Arc::new(guard);
        self.remove(group, Arc::downgrade(&guard))
    }
}

fn keywords<'py>(options: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
    let Ok(mapping) = options.cast::<PyMapping>() else {
        let given = type_name(options);
        let message = format!("the options that start returns must be a dict, not {given}");
        return Err(wrong_type(options.py(), &message));
    };
    let keywords = PyDict::new(options.py());
    keywords.update(mapping)?;
    Ok(keywords)
}
