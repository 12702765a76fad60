//! libraft for Python: the native half, `libraft._libraft`.
//!
//! It converts values, delivers results, and calls the program. The public classes are generated
//! Python, in `python/libraft/calls.py`. `_libraft.pyi` describes this module for type checkers.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use libraft_shared::calls::Runtime;
use pyo3::exceptions::PyImportError;
use pyo3::ffi;
use pyo3::prelude::*;

use crate::handle::Handle;

/// An attribute of a Python module, which is looked up once.
macro_rules! imported {
    ($py:expr, $module:literal, $name:literal) => {{
        static FOUND: pyo3::sync::PyOnceLock<Py<PyAny>> = pyo3::sync::PyOnceLock::new();
        FOUND.import($py, $module, $name)
    }};
}

mod attempts;
mod call;
mod callback;
mod connector;
mod dispatch;
mod entry;
mod error;
mod future;
mod group;
mod handle;
mod interpreter;
mod log;
mod machine;
mod mailbox;
mod node;
mod objects;
mod plain;
mod snapshot;
mod storage;
mod value;
mod waiter;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(Runtime::create);

/// Closes all nodes and stores, and keeps the library's threads out of the interpreter afterwards.
#[pyfunction]
fn close_all(py: Python<'_>, log_timeout_s: u64) {
    let deadline = Instant::now() + Duration::from_secs(log_timeout_s);
    // Running callbacks need the interpreter to finish.
    py.detach(|| {
        RUNTIME.begin_exit();
        RUNTIME.wait_for_exit();
        log::finish(deadline);
        interpreter::keep_out();
    });
}

/// Runs the command `raftctl`, and returns its exit code.
#[pyfunction]
fn run_raftctl(script: PathBuf, arguments: Vec<OsString>) -> u8 {
    raftctl::main_in_script(script, arguments)
}

#[pymodule(gil_used = false)]
fn _libraft(module: &Bound<'_, PyModule>) -> PyResult<()> {
    // SAFETY: this thread is attached, so it has an interpreter.
    if unsafe { ffi::PyInterpreterState_GetID(ffi::PyInterpreterState_Get()) } != 0 {
        let message = "libraft does not support loading in subinterpreters: use the main one";
        return Err(PyImportError::new_err(message));
    }
    module.add("RUNTIME", Handle::of(*RUNTIME))?;
    module.add("DEFAULT", module.py().Ellipsis())?;
    module.add_function(wrap_pyfunction!(close_all, module)?)?;
    module.add_function(wrap_pyfunction!(run_raftctl, module)?)?;
    module.add_function(wrap_pyfunction!(dispatch::call, module)?)?;
    module.add_function(wrap_pyfunction!(dispatch::submit, module)?)?;
    module.add_function(wrap_pyfunction!(dispatch::block, module)?)?;
    module.add_function(wrap_pyfunction!(dispatch::run, module)?)?;
    module.add_function(wrap_pyfunction!(dispatch::check_may_block, module)?)?;
    module.add_function(wrap_pyfunction!(node::start_group, module)?)?;
    module.add_function(wrap_pyfunction!(node::start_catalog, module)?)?;
    module.add_function(wrap_pyfunction!(connector::accept, module)?)?;
    module.add_function(wrap_pyfunction!(connector::wrap_connector, module)?)?;
    module.add_function(wrap_pyfunction!(storage::wrap_storage, module)?)?;
    module.add_function(wrap_pyfunction!(storage::is_storage_call_cancelled, module)?)?;
    module.add_function(wrap_pyfunction!(objects::allow_test_clock, module)?)?;
    module.add_function(wrap_pyfunction!(plain::plain_json, module)?)?;
    module.add_function(wrap_pyfunction!(plain::parse_plain, module)?)?;
    module.add_function(wrap_pyfunction!(plain::unpickle_plain, module)?)?;
    module.add("EVALUATES_FROM_LEVEL", libraft::machine::EVALUATES_FROM_LEVEL)?;
    module.add("OBJECT_SNAPSHOT_MAGIC", libraft_shared::objects::SNAPSHOT_MAGIC)?;
    module.add_class::<objects::NativeObject>()?;
    module.add_class::<objects::NativeObjectSnapshot>()?;
    module.add_class::<attempts::NativeAttempts>()?;
    module.add_class::<Handle>()?;
    module.add_class::<group::NativeGroup>()?;
    module.add_class::<group::Completion>()?;
    module.add_class::<entry::Entry>()?;
    module.add_class::<future::Future>()?;
    module.add_class::<mailbox::Mailbox>()?;
    module.add_class::<machine::NativeAlarm>()?;
    module.add_class::<callback::NativeReply>()?;
    module.add_class::<snapshot::NativeWriter>()?;
    module.add_class::<snapshot::NativeReader>()?;
    // Nothing imports `*` from here, and the stub would have to repeat the list.
    module.delattr("__all__")
}
