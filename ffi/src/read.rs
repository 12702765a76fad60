//! Linearizable reads.

use std::ffi::c_void;

use crate::boundary::{self, Out};
use crate::completion::{libraft_completer, Destination};
use crate::error::libraft_error;
use crate::group::libraft_group;
use crate::handle;
use crate::wait;

/// Makes a read of the application's own state linearizable. The call completes once this node's
/// state machine has applied every entry that was committed before the call, on any member. Read
/// the state after that.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred. The call completes once, possibly before this function returns.
/// **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
/// LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
/// LIBRAFT_ERR_FORKED. The completion may carry any code from 201 on. A read has no effect, so it
/// can always be retried.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_read_index(
    group: *mut libraft_group,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let destination = Destination::read(completer, user_data, 1)?;
            destination.submit(group.group.read_index())
        })
    }
}

/// Like libraft_group_read_index, but waits until the read is linearizable. Waits no longer than
/// the group's `proposal_timeout_ms`. The state machine has then applied the log at least up to
/// `*index`; `index` may be NULL.
///
/// ```c
/// if (libraft_group_read_index_wait(group, NULL, &error) == LIBRAFT_OK)
///   value = look_up(my_state, key);
/// ```
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_group_read_index and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_read_index_wait(
    group: *mut libraft_group,
    index: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let index = Out::optional(index, "index")?;
            let done = wait::until_done("libraft_group_read_index_wait", group.group.read_index())?;
            index.set(done.index);
            Ok(())
        })
    }
}
