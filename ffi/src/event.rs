//! Events: what happens to a group.

use std::ffi::c_void;

use crate::boundary;
use crate::callback::{self, libraft_destroy_callback, OwnedUserData};
use crate::error::libraft_error;
use crate::group::libraft_group;
use crate::handle;
use crate::interface::libraft_event;

/// Called for each event of a group: in order, and one at a time. `event` is valid only during the
/// call.
pub type libraft_event_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, event: *const libraft_event)>;

/// Sets the callback for a group's events, in place of the previous one. NULL removes it.
///
/// **Threads**: any thread; never blocks. Events are delivered on the node's completion thread.
/// While the callback blocks, up to 1,024 events are queued; later ones are dropped.
/// **Ownership**: the library uses `user_data` until it calls `destroy`, which may be NULL. It
/// calls `destroy` exactly once: when the callback is replaced, or when the group has stopped. If
/// this function fails, if `callback` is NULL, or if the group has already stopped, it does so
/// before this function returns. After a replacement, the old callback may still be called for one
/// more event; `destroy` comes after that.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_set_event_callback(
    group: *mut libraft_group,
    callback: libraft_event_callback,
    user_data: *mut c_void,
    destroy: libraft_destroy_callback,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let user_data = OwnedUserData::new(user_data, destroy);
            let group = handle::get(group)?;
            let Some(callback) = callback else {
                return group.group.set_listener(None);
            };
            let group_id = group.group.group_id();
            group.group.set_listener(Some(Box::new(move |event| {
                let event = libraft_event::new(group_id, &event);
                let pointer = user_data.pointer().get();
                // The program declared the function for this; the event outlives the call.
                callback::run(|| callback(pointer, &event));
            })))
        })
    }
}
