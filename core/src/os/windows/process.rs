//! The process. It has no signals, and an administrator's files inherit their permissions.

use std::ffi::{CStr, c_void};
use std::mem::MaybeUninit;
use std::time::Duration;

use windows_sys::Win32::System::LibraryLoader::*;
use windows_sys::Win32::System::SystemInformation::GetTickCount64;

#[derive(Clone, Copy)]
pub struct SignalMask;

impl SignalMask {
    pub fn current() -> SignalMask {
        SignalMask
    }

    pub fn adopt(self) {}
}

pub fn with_signals_blocked<R>(body: impl FnOnce() -> R) -> R {
    body()
}

pub fn uptime() -> Duration {
    // SAFETY: takes no arguments.
    Duration::from_millis(unsafe { GetTickCount64() })
}

/// The heap returns large allocations by itself.
pub fn discard_pages(_memory: &mut [MaybeUninit<u8>]) {}

pub fn stack_limit_bytes() -> Option<u64> {
    None
}

pub fn is_root() -> bool {
    false
}

/// Symbols belong to one library here, so there is no place to search.
pub fn find_symbol(_name: &CStr) -> *mut c_void {
    std::ptr::null_mut()
}

pub fn keep_loaded() {
    let flags = GET_MODULE_HANDLE_EX_FLAG_PIN | GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS;
    let address = keep_loaded as fn() as *const u16;
    let mut module = std::ptr::null_mut();
    // SAFETY: with these flags the address is not read, and `module` is valid for writing.
    unsafe { GetModuleHandleExW(flags, address, &mut module) };
}
