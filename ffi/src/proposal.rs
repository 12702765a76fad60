//! Proposals.

use std::ffi::c_void;

use crate::boundary::{self, Out};
use crate::bytes::libraft_bytes;
use crate::completion::{libraft_completer, Destination};
use crate::error::libraft_error;
use crate::group::{libraft_group, timeout};
use crate::handle;
use crate::wait;

/// Proposes one entry of `data_len` bytes. The call completes when the entry is committed and this
/// node's state machine has applied it. Any member may propose: a follower sends the proposal to
/// the leader. `completer` may be NULL if the program does not need the result.
///
/// An entry that makes `apply` fail stops the group on every member, and again after each restart,
/// since every member applies the same entries. So check a command before you propose it, and let
/// `apply` return errors as results.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the bytes are copied. The call completes once, possibly before this function
/// returns.
/// **Errors**: if this function fails, the call does not complete. It fails with
/// LIBRAFT_ERR_EMPTY_PROPOSAL, LIBRAFT_ERR_TOO_LARGE, LIBRAFT_ERR_BUSY, LIBRAFT_ERR_STOPPED,
/// LIBRAFT_ERR_CLOSED, the error that stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may
/// carry any code from 201 on, such as LIBRAFT_ERR_NO_SPACE. A change of leadership delays the
/// call, but is not an error. Nor is a lost connection.
///
/// After LIBRAFT_ERR_TIMEOUT and LIBRAFT_ERR_OUTCOME_LOST, check the outcome. If it is
/// LIBRAFT_OUTCOME_UNKNOWN, the entry may have been applied: check the state machine before you
/// propose it again. After LIBRAFT_ERR_BUSY, wait for completions, or call
/// libraft_group_wait_for_room.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_propose(
    group: *mut libraft_group,
    data: *const c_void,
    data_len: usize,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let data = boundary::bytes(data, data_len, "data")?;
            let destination = Destination::read(completer, user_data, 1)?;
            destination.submit(group.group.propose(data))
        })
    }
}

/// Proposes `count` entries at once. They are concatenated in `data`: entry i has the bytes from
/// `offsets[i]` up to, but not including, `offsets[i + 1]`. So there are `count + 1` offsets, and
/// they never decrease.
///
/// ```c
/// size_t offsets[] = {0, 3, 8};  // two entries: "one" and "three"
/// libraft_group_propose_batch(group, "onethree", offsets, 2, &completer, NULL, &error);
/// ```
///
/// Either all entries are accepted, or none. After that, each entry succeeds or fails
/// independently, so check every completion: when the leader is overloaded, some may carry
/// LIBRAFT_ERR_BUSY. The completer delivers all completions together, in order, when the last entry
/// is done.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the bytes and the offsets are copied. The batch completes once, possibly before
/// this function returns.
/// **Errors**: as libraft_group_propose; LIBRAFT_ERR_INVALID_ARGUMENT also if the offsets decrease
/// or there are no entries.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_propose_batch(
    group: *mut libraft_group,
    data: *const c_void,
    offsets: *const usize,
    count: usize,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let offsets = offsets_of(offsets, count)?;
            let data = boundary::bytes(data, offsets[count], "data")?;
            let destination = Destination::read(completer, user_data, count)?;
            destination.submit_batch(group.group.propose_packed(data, offsets), count)
        })
    }
}

/// Proposes one entry, and waits until this node's state machine has applied it. Waits no longer
/// than the group's `proposal_timeout_ms`. The outputs are the entry's index and term, and the
/// result that the state machine set for it. Each of them may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the bytes are copied. The caller owns `*result`, and frees it with
/// libraft_bytes_free.
/// **Errors**: as libraft_group_propose and its completion; LIBRAFT_ERR_WOULD_DEADLOCK. The outcome
/// of the error says whether the entry may still be applied.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_propose_wait(
    group: *mut libraft_group,
    data: *const c_void,
    data_len: usize,
    index: *mut u64,
    term: *mut u64,
    result: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let data = boundary::bytes(data, data_len, "data")?;
            let index = Out::optional(index, "index")?;
            let term = Out::optional(term, "term")?;
            let result = Out::optional(result, "result")?;
            let done = wait::until_done("libraft_group_propose_wait", group.group.propose(data))?;
            index.set(done.index);
            term.set(done.term);
            if result.is_wanted() {
                // The entry is applied, so the call must succeed even if no handle is free.
                result.set(handle::insert(done.result).unwrap_or(std::ptr::null_mut()));
            }
            Ok(())
        })
    }
}

/// Waits until it makes sense to propose again after LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE. When
/// this returns, there is room for the proposal that was refused last, and at least half of the
/// limits on pending calls is free. The room is shared: other threads may propose first. Waits for
/// up to `timeout_ms` milliseconds, or without limit if that is LIBRAFT_WAIT_FOREVER.
///
/// A follower does not know when a leader that refused its proposals accepts them again. So it
/// waits longer after each refusal, up to an election timeout.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_BUSY if too many calls already wait for room,
/// LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the
/// group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_wait_for_room(
    group: *mut libraft_group,
    timeout_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            wait::until_done(
                "libraft_group_wait_for_room",
                group.group.wait_for_room(timeout(timeout_ms)),
            )?;
            Ok(())
        })
    }
}

/// Like libraft_group_wait_for_room, but returns at once. The call completes when there is room.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred. The call completes once, possibly before this function returns.
/// **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY
/// if too many calls wait for room, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that
/// stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE,
/// LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_TIMEOUT,
/// and the error that stopped the group.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_wait_for_room_async(
    group: *mut libraft_group,
    timeout_ms: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let destination = Destination::read(completer, user_data, 1)?;
            destination.submit(group.group.wait_for_room(timeout(timeout_ms)))
        })
    }
}

/// # Safety
/// `offsets` is NULL or valid for reads of `count + 1` values for `'a`.
unsafe fn offsets_of<'a>(offsets: *const usize, count: usize) -> libraft::Result<&'a [usize]> {
    if count == 0 || count == usize::MAX {
        return Err(boundary::invalid("a batch needs entries"));
    }
    // SAFETY: the caller guarantees it.
    let offsets = unsafe { boundary::array(offsets, count + 1, "offsets") }?;
    if let Some(at) = offsets.windows(2).position(|pair| pair[0] > pair[1]) {
        return Err(boundary::invalid(format!(
            "offsets descend from {} to {} at entry {at}",
            offsets[at],
            offsets[at + 1]
        )));
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_must_not_descend() {
        // SAFETY: the arrays have as many values as their counts state.
        unsafe {
            assert!(offsets_of([0, 3, 3, 9].as_ptr(), 3).is_ok());
            let message = offsets_of([0, 3, 2].as_ptr(), 2).unwrap_err().message;
            assert_eq!(message, "offsets descend from 3 to 2 at entry 1");
            assert!(offsets_of([0].as_ptr(), 0).is_err());
            assert!(offsets_of([0].as_ptr(), usize::MAX).is_err());
            assert!(offsets_of(std::ptr::null(), 1).is_err());
        }
    }
}
