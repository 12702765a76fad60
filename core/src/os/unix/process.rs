//! The process: its signals, user, clock, memory and symbols.

use std::cell::Cell;
use std::ffi::{CStr, c_int, c_void};
use std::mem::MaybeUninit;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// If one of these is blocked, a fault ends the process without running its crash handler.
const FAULT_SIGNALS: [c_int; 7] = [
    libc::SIGABRT,
    libc::SIGBUS,
    libc::SIGFPE,
    libc::SIGILL,
    libc::SIGSEGV,
    libc::SIGSYS,
    libc::SIGTRAP,
];

/// A failed write raises these, and by default they end the process.
const WRITE_SIGNALS: [c_int; 2] = [libc::SIGPIPE, libc::SIGXFSZ];

thread_local! {
    /// The thread blocks `WRITE_SIGNALS` for as long as it runs.
    static HAS_ADOPTED: Cell<bool> = const { Cell::new(false) };
}

/// The signals that a thread blocks.
#[derive(Clone, Copy)]
pub struct SignalMask(libc::sigset_t);

impl SignalMask {
    /// The mask of the calling thread.
    pub fn current() -> SignalMask {
        SignalMask::empty().apply(libc::SIG_BLOCK)
    }

    /// Gives the calling thread, which is the library's, this mask for good, except that it blocks
    /// SIGPIPE and SIGXFSZ, and no fault signal.
    pub fn adopt(self) {
        self.install();
        HAS_ADOPTED.set(true);
    }

    /// Returns the previous mask.
    fn install(self) -> SignalMask {
        self.with(&WRITE_SIGNALS).without(&FAULT_SIGNALS).apply(libc::SIG_SETMASK)
    }

    fn empty() -> SignalMask {
        let mut set = MaybeUninit::zeroed();
        // SAFETY: the set is valid for writing, and consists of integers.
        unsafe {
            libc::sigemptyset(set.as_mut_ptr());
            SignalMask(set.assume_init())
        }
    }

    fn full() -> SignalMask {
        let mut mask = SignalMask::empty();
        // SAFETY: the set is valid for writing.
        unsafe { libc::sigfillset(&mut mask.0) };
        mask
    }

    fn with(mut self, signals: &[c_int]) -> SignalMask {
        for signal in signals {
            // SAFETY: the set is initialised.
            unsafe { libc::sigaddset(&mut self.0, *signal) };
        }
        self
    }

    fn without(mut self, signals: &[c_int]) -> SignalMask {
        for signal in signals {
            // SAFETY: the set is initialised.
            unsafe { libc::sigdelset(&mut self.0, *signal) };
        }
        self
    }

    /// Changes the mask of the calling thread, and returns the previous one.
    fn apply(self, how: c_int) -> SignalMask {
        let mut previous = SignalMask::empty();
        // SAFETY: both sets are initialised. The call fails only for an unknown `how`.
        unsafe { libc::pthread_sigmask(how, &self.0, &mut previous.0) };
        previous
    }
}

/// Runs `body` with all signals but faults blocked, and discards a SIGXFSZ that it raises. Threads
/// that start meanwhile inherit the mask, including those of other libraries.
pub fn with_signals_blocked<R>(body: impl FnOnce() -> R) -> R {
    let _restore = RestoreMask(SignalMask::full().install());
    body()
}

/// Runs `write` so that a SIGXFSZ cannot end the process. Every write to a file needs that, because
/// the calling thread may be the program's. On the library's threads it costs no system call.
pub(super) fn with_write_signals_blocked<R>(write: impl FnOnce() -> R) -> R {
    if HAS_ADOPTED.get() { write() } else { with_signals_blocked(write) }
}

struct RestoreMask(SignalMask);

impl Drop for RestoreMask {
    fn drop(&mut self) {
        let RestoreMask(previous) = self;
        // macOS has no `sigtimedwait`, and sends the signal to the process instead of the thread.
        #[cfg(target_os = "linux")]
        // SAFETY: the sets are initialised, a `timespec` of zeros is valid, and the pointer for the
        // signal's details may be null.
        unsafe {
            if libc::sigismember(&previous.0, libc::SIGXFSZ) == 0 {
                let raised = SignalMask::empty().with(&[libc::SIGXFSZ]);
                libc::sigtimedwait(&raised.0, std::ptr::null_mut(), &std::mem::zeroed());
            }
        }
        previous.apply(libc::SIG_SETMASK);
    }
}

/// A monotonic time that also advances while the host is suspended.
pub fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    let time = clock_gettime(ClockId::Boottime);
    #[cfg(not(target_os = "linux"))]
    let time = clock_gettime(ClockId::Monotonic);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Returns the whole pages within `memory` to the system. They stay valid, but lose their content.
pub fn discard_pages(memory: &mut [MaybeUninit<u8>]) {
    // SAFETY: takes no pointer.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize;
    let start = memory.as_ptr().align_offset(page_bytes).min(memory.len());
    let pages = &mut memory[start..];
    let bytes = pages.len() - pages.len() % page_bytes;
    // SAFETY: the range is borrowed exclusively, and any content is valid for it. If the call
    // fails, as it does for locked memory, the pages stay resident.
    unsafe { libc::madvise(pages.as_mut_ptr().cast(), bytes, libc::MADV_DONTNEED) };
}

/// The limit on the main thread's stack, which glibc gives to other threads too. `None` if there is
/// none.
pub fn stack_limit_bytes() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::Stack).current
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
