//! Calls into the program.

use std::cell::Cell;
use std::ffi::c_void;

use libraft::{Code, Error, Result};

use crate::base::libraft_destroy_callback;
use crate::sanitizer;

thread_local! {
    /// How many callbacks of the program this thread is inside of.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// Runs a callback of the program. Calls that block are refused inside it.
pub fn run<R>(foreign: impl FnOnce() -> R) -> R {
    struct Leave;
    impl Drop for Leave {
        fn drop(&mut self) {
            DEPTH.with(|depth| depth.set(depth.get() - 1));
            sanitizer::release();
        }
    }
    DEPTH.with(|depth| depth.set(depth.get() + 1));
    let _leave = Leave;
    sanitizer::acquire();
    foreign()
}

pub fn is_running() -> bool {
    DEPTH.with(|depth| depth.get() > 0)
}

/// Returns an error inside a callback: a call that blocks could wait for the thread that it runs
/// on.
#[inline(never)]
pub fn refuse_to_block(what: &str) -> Result<()> {
    if is_running() {
        return Err(Error::rejected(
            Code::WouldDeadlock,
            format!("{what} blocks, and this is a callback of libraft; do not wait here"),
        ));
    }
    Ok(())
}

/// Checks a table. Each required callback is given as whether it is set, and its name.
pub fn check_required(table: &str, callbacks: &[(bool, &str)]) -> Result<()> {
    let Some((_, name)) = callbacks.iter().find(|(is_set, _)| !is_set) else { return Ok(()) };
    Err(Error::rejected(Code::InvalidArgument, format!("{table} needs the callback {name}")))
}

/// A pointer that belongs to the program. The library never dereferences it.
#[derive(Clone, Copy)]
pub struct UserPointer(pub *mut c_void);

// SAFETY: the library does not use what it points to. The header says that callbacks, and so what
// `user_data` points to, are used from any thread.
unsafe impl Send for UserPointer {}
// SAFETY: as above.
unsafe impl Sync for UserPointer {}

impl UserPointer {
    /// A method, so that closures capture the whole struct, which is `Send`, and not its field.
    pub fn get(self) -> *mut c_void {
        self.0
    }
}

/// A program's `user_data` with its `destroy`. Dropping this calls `destroy`, so it runs exactly
/// once in every case.
pub struct OwnedUserData {
    pointer: UserPointer,
    destroy: libraft_destroy_callback,
}

impl OwnedUserData {
    pub fn new(pointer: *mut c_void, destroy: libraft_destroy_callback) -> OwnedUserData {
        OwnedUserData { pointer: UserPointer(pointer), destroy }
    }

    /// A method, so that closures capture the whole struct: it must be dropped together with them.
    pub fn pointer(&self) -> UserPointer {
        self.pointer
    }
}

impl Drop for OwnedUserData {
    fn drop(&mut self) {
        if let Some(destroy) = self.destroy.take() {
            // SAFETY: the program declared the function for this pointer; it is called once.
            run(|| unsafe { destroy(self.pointer.get()) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocking_is_refused_inside_a_callback_only() {
        assert!(refuse_to_block("x").is_ok());
        run(|| {
            run(|| assert_eq!(refuse_to_block("x").unwrap_err().code, Code::WouldDeadlock));
            assert_eq!(refuse_to_block("x").unwrap_err().code, Code::WouldDeadlock);
        });
        assert!(refuse_to_block("x").is_ok());
        let caught = std::panic::catch_unwind(|| run(|| panic!("injected")));
        assert!(caught.is_err());
        assert!(refuse_to_block("x").is_ok(), "a panic leaves the callback, too");
    }
}
