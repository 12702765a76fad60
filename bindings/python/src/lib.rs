//! libraft for Python: the native half, `libraft._libraft`.
//!
//! Programs use `python/libraft/`. It re-exports the classes from here, and adds those that are
//! easier to write in Python: base classes, errors and statuses. `_libraft.pyi` describes this
//! module for editors and type checkers.

use std::ffi::OsString;
use std::path::PathBuf;

use pyo3::prelude::*;

use crate::error::OrRaise;

mod arguments;
mod awaited;
mod backup;
mod call;
mod catalog;
mod change;
mod connector;
mod entry;
mod error;
mod event;
mod factory;
mod future;
mod group;
mod interface;
mod interpreter;
mod item;
mod lease;
mod lifecycle;
mod log;
mod machine;
mod mailbox;
mod node;
mod request;
mod snapshot;
mod started;
mod storage;
mod store;
mod txn;
mod wait;
mod watch;

/// The version of the library.
#[pyfunction]
fn version() -> &'static str {
    env!("CARGO_PKG_VERSION")
}

/// Generates a new cluster key.
///
/// Give the same key to all nodes of a cluster, in the option `cluster_key`, and keep it secret.
#[pyfunction]
fn generate_cluster_key(py: Python<'_>) -> PyResult<String> {
    libraft::generate_cluster_key().or_raise(py)
}

/// Runs the command `raftctl`, and returns its exit code.
#[pyfunction]
fn run_raftctl(script: PathBuf, arguments: Vec<OsString>) -> u8 {
    raftctl::main_in_script(script, arguments)
}

#[pymodule(gil_used = false)]
fn _libraft(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(version, module)?)?;
    module.add_function(wrap_pyfunction!(generate_cluster_key, module)?)?;
    module.add_function(wrap_pyfunction!(run_raftctl, module)?)?;
    module.add_function(wrap_pyfunction!(lifecycle::close_all_at_exit, module)?)?;
    module.add_function(wrap_pyfunction!(backup::find_backup, module)?)?;
    module.add_function(wrap_pyfunction!(backup::remove_backup, module)?)?;
    module.add_function(wrap_pyfunction!(backup::list_backups, module)?)?;
    module.add_function(wrap_pyfunction!(backup::prune_backups, module)?)?;
    module.add_function(wrap_pyfunction!(call::check_may_block, module)?)?;
    module.add_class::<node::Node>()?;
    module.add_class::<group::Group>()?;
    module.add_class::<catalog::Catalog>()?;
    module.add_class::<future::NativeFuture>()?;
    module.add_class::<mailbox::CompletionQueue>()?;
    module.add_class::<entry::Entry>()?;
    module.add_class::<future::Completion>()?;
    module.add_class::<event::EventQueue>()?;
    module.add_class::<snapshot::NativeWriter>()?;
    module.add_class::<awaited::AwaitedCalls>()?;
    module.add_class::<snapshot::NativeReader>()?;
    module.add_class::<storage::NativeStorage>()?;
    module.add_class::<store::NativeStore>()?;
    module.add_class::<txn::KeyRange>()?;
    module.add_class::<txn::Compare>()?;
    module.add_class::<txn::Operation>()?;
    module.add_class::<wait::NativeWait>()?;
    module.add_class::<watch::NativeWatch>()?;
    module.add_class::<lease::NativeLease>()?;
    module.add_class::<lease::NativeLock>()?;
    Ok(())
}
