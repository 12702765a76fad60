//! The process: its signals, user, clock and symbols.

use std::ffi::{c_void, CStr};
use std::mem::MaybeUninit;
use std::time::Duration;

use rustix::time::{clock_gettime, ClockId};

/// Runs `body` with all signals blocked. Threads that start meanwhile inherit that, including those
/// of other libraries.
pub fn with_signals_blocked<R>(body: impl FnOnce() -> R) -> R {
    let mut all = MaybeUninit::<libc::sigset_t>::uninit();
    let mut previous = MaybeUninit::<libc::sigset_t>::uninit();
    // SAFETY: both sets are valid for writing; `sigfillset` initialises the first, and
    // `pthread_sigmask`, which cannot fail with SIG_SETMASK, the second.
    unsafe {
        libc::sigfillset(all.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, all.as_ptr(), previous.as_mut_ptr());
    }
    let result = body();
    // SAFETY: `previous` was filled in above.
    unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, previous.as_ptr(), std::ptr::null_mut()) };
    result
}

/// A monotonic time that also advances while the host is suspended.
pub fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    let time = clock_gettime(ClockId::Boottime);
    #[cfg(not(target_os = "linux"))]
    let time = clock_gettime(ClockId::Monotonic);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// The address of a symbol of the program or of any of its libraries; null if there is none.
pub fn find_symbol(name: &CStr) -> *mut c_void {
    // SAFETY: the name ends with a NUL.
    unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) }
}

/// Keeps the shared library that has this code from being unloaded, since its threads may outlive
/// the host's use of it. Linux has a linker flag for that, and macOS never unloads a library that
/// has thread-local variables.
pub fn keep_loaded() {}
