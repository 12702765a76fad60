//! Watches.

use libraft::{Code, Error};

use super::{libraft_store, libraft_store_event, libraft_store_key_range};
use super::{libraft_store_watch_options, registry};
use crate::arena::Arena;
use crate::base::{Answer, call, libraft_call, libraft_call_options, libraft_error, submit};
use crate::boundary::{self, Out};
use crate::handle;

/// The changes of a range, in order, each exactly once: see WATCHES.
pub struct libraft_watch;

/// Watches the changes of a range. With 0 as `after` it begins now, and with 1 at the first change.
/// The timeout is that of its start. Result: libraft_call_take_watch.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_watch(
    store: *mut libraft_store,
    range: *const libraft_store_key_range,
    options: *const libraft_store_watch_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let starting = store.watch(boundary::read(range)?, boundary::read_or_default(options)?);
            submit::call(starting.map(|watch| watch.map(Some)), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and takes its watch, which the caller then owns. That works once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_take_watch(
    call: *mut libraft_call,
    watch: *mut *mut libraft_watch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            Out::required(watch, "watch")?.set(call::take(call)?);
            Ok(())
        })
    }
}

/// Takes the next event; NULL if none has arrived. Free `*event` with libraft_free.
///
/// After a retriable error, such as LIBRAFT_ERR_NO_LEADER, the watch continues without a gap. After
/// any other it has ended, and fails with LIBRAFT_ERR_CLOSED from then on. LIBRAFT_ERR_COMPACTED
/// means that it fell too far behind: read the range, and watch after the revision of that read.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_watch_take(
    watch: *mut libraft_watch,
    event: *mut *const libraft_store_event,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(event, "event")?;
            let watch = handle::get(watch)?;
            match watch.take()? {
                Some(event) => out.set(Arena::give(|arena| arena.record(&event))),
                None if !watch.has_ended() => out.set(std::ptr::null()),
                None => return Err(Error::rejected(Code::Closed, "the watch has ended")),
            }
            Ok(())
        })
    }
}

/// Closes a watch, and frees its handle.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_watch_free(watch: *mut libraft_watch) {
    handle::free(watch, |watch| watch.close());
}
