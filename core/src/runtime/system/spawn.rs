//! How the library starts its threads: with a name, a stack and a signal mask, and marked as its
//! own.

use std::cell::Cell;
use std::thread::JoinHandle;

use crate::diagnostics::logging::{log_origin, with_log_origin};
use crate::os::process::{SignalMask, keep_loaded, with_signals_blocked};
use crate::os::thread::builder;
use crate::types::error::{Error, Result};

thread_local! {
    static OURS: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread belongs to the library. A blocking call on it could deadlock.
pub fn is_library_thread() -> bool {
    OURS.with(Cell::get)
}

/// Starts a thread that may run callbacks. `mask` is that of the thread that opened the node, which
/// need not be the caller.
pub(in crate::runtime) fn spawn(
    name: &str,
    stack_bytes: u64,
    mask: SignalMask,
    body: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>> {
    keep_loaded();
    let origin = log_origin();
    let with_mark = move || {
        mask.adopt();
        OURS.with(|ours| ours.set(true));
        with_log_origin(origin, body);
    };
    // The thread must receive no signal before it has its mask.
    let spawned = with_signals_blocked(|| builder(name, stack_bytes).spawn(with_mark));
    spawned.map_err(|error| Error::of_system(format!("cannot start the thread {name}"), &error))
}
