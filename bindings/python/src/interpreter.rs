//! How the library's threads use the interpreter. It may be busy, about to end, or a copy in a
//! forked child.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use libraft::fork::fork_generation;
use libraft::{Code, Error};
use pyo3::ffi;
use pyo3::prelude::*;
use pyo3::types::PyTuple;

/// Set when the interpreter is about to end: no library thread may enter it any more.
static ENDED: AtomicBool = AtomicBool::new(false);

/// Runs `body` attached to the interpreter, on a library thread. If the interpreter is already
/// ending, the thread sleeps here until the process ends, which is soon.
pub fn attach<R>(body: impl FnOnce(Python<'_>) -> R) -> R {
    try_attach(body).unwrap_or_else(|| freeze())
}

/// Runs `body` attached to the interpreter, on any thread. None if the interpreter is already
/// ending.
pub fn try_attach<R>(body: impl FnOnce(Python<'_>) -> R) -> Option<R> {
    if ENDED.load(Ordering::Acquire) {
        return None;
    }
    Python::try_attach(body)
}

/// Drops a value without the interpreter's lock. Its end may have to wait for a thread that calls
/// the program, and so needs the lock.
pub fn drop_detached<T: Send>(value: T) {
    let mut value = Some(value);
    try_attach(|py| py.detach(|| drop(value.take())));
    // If the interpreter is already ending, that thread sleeps forever.
    std::mem::forget(value);
}

/// Keeps all library threads out of the interpreter from now on.
pub fn keep_out() {
    ENDED.store(true, Ordering::Release);
}

/// Calls the program's code. Every callback goes through here.
///
/// Up to version 3.13, an interpreter that is ending stops threads that return to it, for example
/// from `time.sleep`. It calls `pthread_exit`, which unwinds the stack. Rust cannot unwind its
/// frames this way and would abort the process. The unwinding reaches the guard first, which stops
/// the thread there permanently.
pub fn call<'py>(
    callable: &Bound<'py, PyAny>,
    arguments: &Bound<'py, PyTuple>,
) -> PyResult<Bound<'py, PyAny>> {
    extern "C-unwind" {
        fn PyObject_Call(
            callable: *mut ffi::PyObject,
            arguments: *mut ffi::PyObject,
            keywords: *mut ffi::PyObject,
        ) -> *mut ffi::PyObject;
    }
    struct Guard;
    impl Drop for Guard {
        fn drop(&mut self) {
            freeze();
        }
    }
    let guard = Guard;
    // SAFETY: this thread is attached, as the `Bound`s prove, and both are objects; the result is a
    //     new reference, or NULL with an exception set.
    let result = unsafe {
        let result = PyObject_Call(callable.as_ptr(), arguments.as_ptr(), std::ptr::null_mut());
        Bound::from_owned_ptr_or_err(callable.py(), result)
    };
    std::mem::forget(guard);
    result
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
