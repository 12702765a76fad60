//! The history of a store.

use std::ffi::c_void;

use bytes::Bytes;
use libraft::store::{Changes, Event, EventKind};

use super::range::{describe_item, libraft_item, libraft_range, read_range};
use super::{libraft_store, registry};
use crate::boundary::{self, Out};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::group::timeout;
use crate::reply::{self, Block, BlockOut};
use crate::wait;

/// The key of a libraft_store_event was created or modified.
pub const LIBRAFT_STORE_EVENT_PUT: i32 = 1;
/// It was deleted, by a transaction or by the end of its lease.
pub const LIBRAFT_STORE_EVENT_DELETE: i32 = 2;

/// One change of one key.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_event {
    /// One of LIBRAFT_STORE_EVENT_...
    pub kind: i32,
    /// Zero.
    pub reserved0: i32,
    /// The key after the change. Its `mod_revision` is the revision of the change. After a
    /// deletion, the value is empty and the other numbers are 0.
    pub item: libraft_item,
    /// The key before the change; NULL if it did not exist.
    pub previous: *const libraft_item,
    /// Zero.
    pub reserved: [u64; 2],
}

/// A part of the history of a range.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_changes {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// In the order in which they were applied. A revision is never split between two results.
    pub events: *const libraft_store_event,
    /// How many `events` there are.
    pub events_count: usize,
    /// The revision through which the events are complete. Continue after it.
    pub revision: u64,
}

/// Reads the current revision linearizably. The `result` of the completion is a uint64_t.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_revision(
    store: *mut libraft_store,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(
                registry::get(store)?.store.revision(),
                completer,
                user_data,
                reply::number,
            )
        })
    }
}

/// Like libraft_store_revision, but waits for the result. `revision` may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_revision; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_revision_wait(
    store: *mut libraft_store,
    revision: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(revision, "revision")?;
            let call = registry::get(store)?.store.revision();
            out.set(wait::until_done("libraft_store_revision_wait", call)?);
            Ok(())
        })
    }
}

/// Gets the next changes of `range` after the revision `after`. If there are none, it waits for up
/// to `timeout_ms` milliseconds, or without limit if that is LIBRAFT_WAIT_FOREVER, and then
/// completes without events. The `result` of the completion is a libraft_changes.
///
/// A result may have no events even before the timeout: every 15 seconds, after a takeover, and
/// before an error, it reports how far other keys have advanced.
///
/// To watch a range, start with the revision of libraft_store_revision or of a libraft_page, and
/// repeat the call with the revision of each result. That yields every change once and in order,
/// also after an error and on another member.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_COMPACTED if the history after `after` is gone: read the range, and
/// continue after the revision of that read. LIBRAFT_ERR_NO_LEADER if this member has lost contact
/// with its group: repeat the call after a pause. LIBRAFT_ERR_STOPPED after libraft_store_cancel;
/// those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_changes(
    store: *mut libraft_store,
    range: *const libraft_range,
    after: u64,
    timeout_ms: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call =
                registry::get(store)?.store.changes(read_range(range)?, after, timeout(timeout_ms));
            reply::submit(call, completer, user_data, changes_block)
        })
    }
}

/// Like libraft_store_changes, but waits for the result.
///
/// ```c
/// const libraft_changes *changes;
/// libraft_bytes *memory;
/// while (libraft_store_changes_wait(store, &flags, after, LIBRAFT_WAIT_FOREVER, &changes, &memory,
///                                   &error) == LIBRAFT_OK) {
///   for (size_t i = 0; i < changes->events_count; i++)
///     printf("%s is %s\n", changes->events[i].item.key, changes->events[i].item.value);
///   after = changes->revision;
///   libraft_bytes_free(memory);
/// }
/// ```
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*changes` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_changes; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_changes_wait(
    store: *mut libraft_store,
    range: *const libraft_range,
    after: u64,
    timeout_ms: u64,
    changes: *mut *const libraft_changes,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(changes, "changes", memory)?;
            let range = read_range(range)?;
            let call = registry::get(store)?.store.changes(range, after, timeout(timeout_ms));
            out.set(changes_block(wait::until_done("libraft_store_changes_wait", call)?))
        })
    }
}

/// Drops the history before `revision`. This also happens automatically: see libraft_store_limits.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_COMPACTED if that has already happened, LIBRAFT_ERR_FUTURE_REVISION;
/// those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_compact(
    store: *mut libraft_store,
    revision: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.compact(revision);
            reply::submit(call, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_store_compact, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_compact; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_compact_wait(
    store: *mut libraft_store,
    revision: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.compact(revision);
            wait::until_done("libraft_store_compact_wait", call)
        })
    }
}

fn changes_block(changes: Changes) -> Bytes {
    reply::block(|block| {
        let events: Vec<_> = changes.events.iter().map(|event| describe(block, event)).collect();
        libraft_changes {
            size: size_of::<libraft_changes>(),
            events: block.array(&events),
            events_count: events.len(),
            revision: changes.revision,
        }
    })
}

fn describe(block: &mut Block, event: &Event) -> libraft_store_event {
    let previous = event.previous.as_ref().map(|item| describe_item(block, item));
    libraft_store_event {
        kind: match event.kind {
            EventKind::Put => LIBRAFT_STORE_EVENT_PUT,
            EventKind::Delete => LIBRAFT_STORE_EVENT_DELETE,
        },
        reserved0: 0,
        item: describe_item(block, &event.item),
        previous: block.array(previous.as_slice()),
        reserved: [0; 2],
    }
}
