//! A handler that runs before `pthread_exit` unwinds a thread.
//!
//! With glibc, `pthread_exit` unwinds the stack, which must reach no Rust frame: an optimised one
//! aborts the process, and in a build with an unwinder of its own, any may crash it. glibc runs a
//! cleanup handler whose record is not on the stack before it unwinds a frame (`nptl/unwind.c`).

/// Has this thread run `handler` if it calls `pthread_exit`. Only a thread's first call counts.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn before_unwinding(handler: extern "C" fn(*mut ())) {
    /// Has the size of `struct _pthread_cleanup_buffer`.
    type Record = [usize; 4];
    extern "C" {
        fn _pthread_cleanup_push(record: *mut Record, run: extern "C" fn(*mut ()), data: *mut ());
        fn _pthread_cleanup_pop(record: *mut Record, execute: std::ffi::c_int);
    }
    struct Pushed(*mut Record);
    impl Drop for Pushed {
        fn drop(&mut self) {
            // SAFETY: this thread has pushed the record, which is from `Box::into_raw`.
            unsafe {
                _pthread_cleanup_pop(self.0, 0);
                drop(Box::from_raw(self.0));
            }
        }
    }
    use std::cell::OnceCell;
    thread_local!(static PUSHED: OnceCell<Pushed> = const { OnceCell::new() });
    let push = || {
        let record = Box::into_raw(Box::default());
        // SAFETY: the record lives until this thread ends, and pops it.
        unsafe { _pthread_cleanup_push(record, handler, std::ptr::null_mut()) };
        Pushed(record)
    };
    // A thread that is ending needs no handler.
    let _ = PUSHED.try_with(|pushed| _ = pushed.get_or_init(push));
}

/// Other systems end a thread without unwinding its stack.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn before_unwinding(_handler: extern "C" fn(*mut ())) {}
