//! Functions that cause defects, so that a test can see how the library reports them. They are in
//! no header and no released build: `ffi/tests/injected/defects.c` declares them.

use crate::base::{libraft_error, libraft_group};
use crate::{boundary, handle};

/// Panics inside a call, while it holds the handle of a group.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_inject_panic(
    group: *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let _group = handle::get(group)?;
            panic!("injected, as the test asked for")
        })
    }
}

/// Makes the next entry of a group leave a gap in the log.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_inject_gap(
    group: *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(group)?.core().inject_gap()) }
}
