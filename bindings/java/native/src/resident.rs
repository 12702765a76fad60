//! Keeps this library loaded until the process ends.
//!
//! The JVM unloads a library with its class loader, but threads of the log's store keep running.

/// On Linux, a linker option has the same effect: see `build.rs`.
#[cfg(not(any(windows, target_os = "macos")))]
pub fn stay_loaded() -> bool {
    true
}

/// Returns whether the system has agreed.
#[cfg(windows)]
pub fn stay_loaded() -> bool {
    use std::ffi::c_void;

    const PIN: u32 = 1;
    const FROM_ADDRESS: u32 = 4;
    #[link(name = "kernel32")]
    extern "system" {
        fn GetModuleHandleExW(flags: u32, name: *const c_void, module: *mut *mut c_void) -> i32;
    }
    let mut module = std::ptr::null_mut();
    // SAFETY: with `FROM_ADDRESS` the name is an address in the library, and is not read.
    unsafe {
        GetModuleHandleExW(PIN | FROM_ADDRESS, stay_loaded as *const c_void, &mut module) != 0
    }
}

/// Opens the library once more, and never closes it. Returns whether that has succeeded.
#[cfg(target_os = "macos")]
pub fn stay_loaded() -> bool {
    use std::ffi::{c_char, c_int, c_void};

    const RTLD_LAZY: c_int = 0x1;
    const RTLD_NOLOAD: c_int = 0x10;
    #[repr(C)]
    struct DlInfo {
        file_name: *const c_char,
        _rest: [usize; 3],
    }
    extern "C" {
        fn dladdr(address: *const c_void, info: *mut DlInfo) -> c_int;
        fn dlopen(path: *const c_char, mode: c_int) -> *mut c_void;
    }
    let mut info = DlInfo { file_name: std::ptr::null(), _rest: [0; 3] };
    // SAFETY: `info` has the layout of `Dl_info`, and its name is valid if `dladdr` succeeds.
    unsafe {
        dladdr(stay_loaded as *const c_void, &mut info) != 0
            && !dlopen(info.file_name, RTLD_LAZY | RTLD_NOLOAD).is_null()
    }
}
