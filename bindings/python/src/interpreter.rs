//! How the library's threads use the interpreter. It may be busy, about to end, or a copy in a
//! forked child.
//!
//! "The interpreter's lock" stands for being attached. A free-threaded build lets many threads be
//! attached at once, so that protects no state. It still waits for all of them before a fork or a
//! garbage collection, so the rules about blocking while attached are the same.

use std::cell::{Cell, OnceCell};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use libraft::internals::fork::fork_generation;
use libraft::internals::thread_exit;
use libraft::{Code, Error};
use pyo3::ffi;
use pyo3::prelude::*;

/// Set when the interpreter is about to end: no library thread may enter it any more.
static ENDED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// This thread is in [`stay_attached`], where it must not sleep with the interpreter's lock.
    static IS_STAYING: Cell<bool> = const { Cell::new(false) };
}

/// Like [`attach`], around several callbacks.
pub fn stay_attached(callbacks: &mut dyn FnMut()) {
    attach(|_| {
        IS_STAYING.set(true);
        callbacks();
        IS_STAYING.set(false);
    });
}

/// Runs `body` attached to the interpreter, on a library thread. If the interpreter is already
/// ending, the thread sleeps here until the process ends, which is soon.
pub fn attach<R>(body: impl FnOnce(Python<'_>) -> R) -> R {
    try_attach(body).unwrap_or_else(|| freeze())
}

/// Runs `body` attached to the interpreter, on any thread. None if the interpreter is already
/// ending.
pub fn try_attach<R>(body: impl FnOnce(Python<'_>) -> R) -> Option<R> {
    if has_ended() && !IS_STAYING.get() {
        return None;
    }
    // SAFETY: this only reads a thread-local value, and needs no attached thread.
    let is_new = unsafe { ffi::PyGILState_GetThisThreadState() }.is_null();
    Python::try_attach(|py| {
        if is_new && thread_exit::DROPS_LOCALS_FIRST {
            thread_local!(static KEPT: OnceCell<ThreadState> = const { OnceCell::new() });
            // A thread that is ending keeps none.
            let _ = KEPT.try_with(|kept| {
                kept.get_or_init(|| ThreadState::keep(py));
            });
        }
        body(py)
    })
}

/// Keeps the interpreter's state of a library thread until the thread ends. To create and delete it
/// for each callback costs a fifth of the rate with one call in flight.
struct ThreadState {
    lock: ffi::PyGILState_STATE,
    process: Process,
}

impl ThreadState {
    fn keep(_attached: Python<'_>) -> ThreadState {
        // SAFETY: the thread is attached, so this only counts one more use of its state.
        let lock = unsafe { ffi::PyGILState_Ensure() };
        ThreadState { lock, process: Process::default() }
    }
}

impl Drop for ThreadState {
    fn drop(&mut self) {
        // An interpreter that ends deletes all thread states.
        if self.process.is_current() {
            // SAFETY: this is the thread of `keep`, and it is attached as it was then. The state is
            // deleted when it detaches.
            try_attach(|_| unsafe { ffi::PyGILState_Release(self.lock) });
        }
    }
}

/// Keeps all library threads out of the interpreter from now on.
pub fn keep_out() {
    ENDED.store(true, Ordering::Release);
}

pub fn has_ended() -> bool {
    ENDED.load(Ordering::Acquire)
}

fn freeze() -> ! {
    loop {
        std::thread::sleep(Duration::from_secs(3600));
    }
}

/// The process that created an object; by default the current one. In a forked child an inherited
/// object has none of its threads, and its locks may be held forever.
#[derive(Clone, Copy)]
pub struct Process(u64);

impl Default for Process {
    fn default() -> Process {
        Process(fork_generation())
    }
}

impl Process {
    pub fn is_current(self) -> bool {
        self.0 == fork_generation()
    }

    /// Fails with `Forked` in any other process.
    pub fn check(self) -> Result<(), Error> {
        if self.is_current() {
            return Ok(());
        }
        Err(Error::rejected(
            Code::Forked,
            "this object belongs to the process that this one was forked from: fork before you \
             open a node, or use multiprocessing's 'spawn'",
        ))
    }
}
