//! How the library starts its threads: with a name, with all signals blocked, and marked as the
//! library's own.

use std::cell::Cell;
use std::mem::MaybeUninit;
use std::thread::{Builder, JoinHandle};

use crate::diagnostics::logging::{log_origin, with_log_origin};
use crate::types::error::{Error, Result};

thread_local! {
    static OURS: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread belongs to the library. A blocking call on it could deadlock.
pub fn is_library_thread() -> bool {
    OURS.with(Cell::get)
}

/// Starts a thread that receives no signals, so that the program's signal handlers run on the
/// program's threads.
pub(in crate::runtime) fn spawn(
    name: &str,
    body: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>> {
    let origin = log_origin();
    let with_mark = move || {
        OURS.with(|ours| ours.set(true));
        with_log_origin(origin, body);
    };
    let previous = block_signals();
    let spawned = Builder::new().name(name.to_string()).spawn(with_mark);
    restore_signals(&previous);
    spawned.map_err(|error| Error::of_system(format!("cannot start the thread {name}"), &error))
}

/// Runs `body` with all signals blocked. Threads that start meanwhile inherit that, including those
/// of other libraries.
pub fn with_signals_blocked<R>(body: impl FnOnce() -> R) -> R {
    let previous = block_signals();
    let result = body();
    restore_signals(&previous);
    result
}

/// Blocks every signal on this thread. Returns the previous mask.
fn block_signals() -> libc::sigset_t {
    let mut all = MaybeUninit::<libc::sigset_t>::uninit();
    let mut previous = MaybeUninit::<libc::sigset_t>::uninit();
    // SAFETY: both sets are valid for writing; `sigfillset` initialises the first, and
    // `pthread_sigmask`, which cannot fail with SIG_SETMASK, the second.
    unsafe {
        libc::sigfillset(all.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, all.as_ptr(), previous.as_mut_ptr());
        previous.assume_init()
    }
}

fn restore_signals(previous: &libc::sigset_t) {
    // SAFETY: `previous` was filled in by `pthread_sigmask`.
    unsafe {
        libc::pthread_sigmask(libc::SIG_SETMASK, previous, std::ptr::null_mut());
    }
}
