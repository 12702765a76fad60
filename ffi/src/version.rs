//! The version of the library.

use std::ffi::{c_char, CStr};

/// The version of the ABI that this header describes. It changes only together with the library's
/// SONAME.
pub const LIBRAFT_ABI_VERSION: i32 = 1;

const VERSION: &CStr =
    match CStr::from_bytes_with_nul(concat!(env!("CARGO_PKG_VERSION"), "\0").as_bytes()) {
        Ok(version) => version,
        Err(_) => panic!("a version has no NUL"),
    };

/// The version of the loaded library, such as "1.2.3".
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the string belongs to the library and stays valid until the process ends.
/// **Errors**: none.
#[no_mangle]
pub extern "C" fn libraft_version() -> *const c_char {
    VERSION.as_ptr()
}

/// The ABI version of the loaded library. Compare it with LIBRAFT_ABI_VERSION, which the program
/// was compiled with.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none.
#[no_mangle]
pub extern "C" fn libraft_abi_version() -> i32 {
    LIBRAFT_ABI_VERSION
}
