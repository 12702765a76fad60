//! A handler that runs before `pthread_exit` unwinds a thread.
//!
//! With glibc, `pthread_exit` unwinds the stack, which must reach no Rust frame: an optimised one
//! aborts the process, and in a build with an unwinder of its own, any may crash it. glibc runs a
//! cleanup handler whose record is not on the stack before it unwinds a frame (`nptl/unwind.c`).

/// Whether a thread drops its thread-local values without a lock, in the reverse order of their
/// first use, and before it clears the keys of other libraries. A destructor can then call into an
/// interpreter, under the handler of an earlier [`before_unwinding`].
pub const DROPS_LOCALS_FIRST: bool = cfg!(all(target_os = "linux", target_env = "gnu"));

/// Has this thread run `handler` if it calls `pthread_exit`. A `longjmp` removes the handler, so
/// call this again before each piece of work.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn before_unwinding(handler: extern "C" fn(*mut ())) {
    /// `struct _pthread_cleanup_buffer`, whose last field is the previous record.
    type Record = [usize; 4];
    extern "C" {
        fn _pthread_cleanup_push(record: *mut Record, run: extern "C" fn(*mut ()), data: *mut ());
        fn _pthread_cleanup_pop(record: *mut Record, execute: std::ffi::c_int);
    }
    struct Own(*mut Record);
    impl Drop for Own {
        fn drop(&mut self) {
            // SAFETY: the record is from `Box::into_raw`. It has no previous one, so popping it
            // empties the list of this thread, which is ending.
            unsafe {
                _pthread_cleanup_pop(self.0, 0);
                drop(Box::from_raw(self.0));
            }
        }
    }
    thread_local!(static OWN: Own = Own(Box::into_raw(Box::default())));
    let mut probe = Record::default();
    // SAFETY: the record is popped before anything else runs.
    unsafe {
        _pthread_cleanup_push(&raw mut probe, handler, std::ptr::null_mut());
        _pthread_cleanup_pop(&raw mut probe, 0);
    }
    if let [.., 0] = probe {
        // A thread that is ending needs no handler.
        let _ = OWN.try_with(|own| {
            // SAFETY: the list is empty, and the record lives until this thread ends, and pops it.
            unsafe { _pthread_cleanup_push(own.0, handler, std::ptr::null_mut()) }
        });
    }
}

/// Other systems end a thread without unwinding its stack.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn before_unwinding(_handler: extern "C" fn(*mut ())) {}
