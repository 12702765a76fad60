//! Draining: a node gives up the leadership of all its groups.

use std::ffi::c_void;

use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::group::timeout;
use crate::node::libraft_node;
use crate::{boundary, handle, reply, wait};

/// Moves the leadership of all groups to other nodes, and keeps it away until libraft_node_undrain
/// or a restart. The node keeps its votes, and leads a group only if no other member can. The call
/// completes when the node leads no group that has another voter. `timeout_ms` may be
/// LIBRAFT_WAIT_FOREVER.
///
/// **Threads**: any thread; never blocks. A callback runs on the completion thread, even if the
/// completer is `quick`.
/// **Ownership**: not transferred. The call completes once, possibly before this function returns.
/// **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
/// LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_CLOSED, or LIBRAFT_ERR_TIMEOUT, which
/// names a group that the node still leads; the node then stays drained.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_drain(
    node: *mut libraft_node,
    timeout_ms: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(node)?.node.drain(timeout(timeout_ms));
            reply::submit(call, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_node_drain, but waits until the node leads no group that has another voter.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_node_drain and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_drain_wait(
    node: *mut libraft_node,
    timeout_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(node)?.node.drain(timeout(timeout_ms));
            wait::until_done("libraft_node_drain_wait", call)
        })
    }
}

/// Lets a drained node lead again. Returns at once. For any other node it has no effect.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_CLOSED, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
/// LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_node_undrain(
    node: *mut libraft_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(node)?.node.undrain()) }
}
