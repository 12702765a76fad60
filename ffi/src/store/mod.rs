//! The store: open and close it. Its calls are in the other files of this folder.

pub mod range;

pub mod txn;

pub mod keys;

pub mod changes;

pub mod lease;

pub mod leases;

pub mod lock;

pub mod status;

pub mod held;
mod registry;

use std::ffi::{c_char, c_void};

use libraft::{Code, Error, Store};

use self::registry::{Origin, StoreObject};
use crate::boundary::{self, Out};
use crate::done::{begin, libraft_done_callback};
use crate::error::libraft_error;
use crate::group::{libraft_group, timeout, GroupObject};
use crate::interface::{libraft_group_options, libraft_node_options};
use crate::node::libraft_node;
use crate::{callback, handle, sanitizer, wait};

/// A replicated key-value store: see THE STORE at the top of this file.
pub struct libraft_store {
    _opaque: [u8; 0],
}

const OPENED: Origin = Origin { survives_fork: true, is_owner: true };
const STARTED: Origin = Origin { survives_fork: false, is_owner: true };

/// Opens a node that runs a store and nothing else. `group_options` are those of the store's group;
/// a `group_id` of 0 means 1. Unless `listen_address` or `advertised_address` is set, the node
/// listens on its address in `initial_members`. A single member may have port 0 there.
///
/// Several processes of one host may open the same directory, with the same options. The first runs
/// the node, and the others reach it through its socket. When it ends, another takes over.
///
/// **Threads**: any thread, but not in a callback. Blocks until the node is open, not until the
/// group has a leader.
/// **Ownership**: the caller owns `*store`, and frees it with libraft_store_free. The options are
/// copied.
/// **Errors**: those of libraft_node_open and libraft_group_start.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_open(
    node_options: *const libraft_node_options,
    group_options: *const libraft_group_options,
    store: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(store, "store")?;
            let node_options = boundary::read_sized(node_options)?.read()?;
            let group_options = read_group_options(group_options)?;
            callback::refuse_to_block("libraft_store_open")?;
            let store = Store::open(node_options, group_options)?;
            out.set(registry::insert(StoreObject::new(store, OPENED))?);
            Ok(())
        })
    }
}

/// Uses the store that another process of this host runs in `directory` as the group `group_id`,
/// and never runs its node. If that process ends, calls wait for its successor.
///
/// **Threads**: any thread, but not in a callback. Blocks until it is connected.
/// **Ownership**: the caller owns `*store`, and frees it with libraft_store_free.
/// **Errors**: LIBRAFT_ERR_UNREACHABLE, LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_PERMISSION_DENIED,
/// LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_attach(
    directory: *const c_char,
    group_id: u64,
    store: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(store, "store")?;
            let directory = boundary::path(directory);
            let directory = directory.ok_or_else(|| boundary::invalid("directory is NULL"))?;
            callback::refuse_to_block("libraft_store_attach")?;
            let store = Store::attach(directory, group_id)?;
            out.set(registry::insert(StoreObject::new(store, OPENED))?);
            Ok(())
        })
    }
}

/// Starts a store as a group of the program's own node, beside any other groups. A `group_id` of 0
/// means 1. Other processes can attach to it. Like its node, it cannot be used in a forked child.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*store`, and frees it with libraft_store_free. The options are
/// copied.
/// **Errors**: those of libraft_group_start.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    store: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(store, "store")?;
            let store = Store::start(&handle::get(node)?.node, read_group_options(options)?)?;
            out.set(registry::insert(StoreObject::new(store, STARTED))?);
            Ok(())
        })
    }
}

/// # Safety
/// `options` is as the crate's contract says.
unsafe fn read_group_options(
    options: *const libraft_group_options,
) -> libraft::Result<libraft::GroupOptions> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let mut options = boundary::read_sized(options)?;
        options.group_id = options.group_id.max(1);
        options.read()
    }
}

/// Waits until this member has caught up with the leader, for up to `timeout_ms` milliseconds, or
/// without limit if that is LIBRAFT_WAIT_FOREVER.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_wait_ready(
    store: *mut libraft_store,
    timeout_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let ready = registry::get(store)?.store.wait_ready(timeout(timeout_ms));
            wait::until_done("libraft_store_wait_ready", ready)
        })
    }
}

/// Gets a new handle to the store's group, for its members, status, snapshots and backups. Do not
/// propose to it.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
/// **Errors**: LIBRAFT_ERR_NOT_FOUND if another process runs the node, LIBRAFT_ERR_CLOSED,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_group(
    store: *mut libraft_store,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(group, "group")?;
            let group = registry::get(store)?.store.group()?;
            out.set(handle::insert(GroupObject { group })?);
            Ok(())
        })
    }
}

/// Gets another handle to the same store, so that some waits can be cancelled and others continue:
/// see libraft_store_cancel.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*other`, and frees it with libraft_store_free, which cancels its
/// waits and leaves the store open.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_cancellable(
    store: *mut libraft_store,
    other: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(other, "other")?;
            out.set(registry::insert(registry::get(store)?.sibling())?);
            Ok(())
        })
    }
}

/// Cancels the calls of libraft_store_changes and libraft_store_lock that were made with this
/// handle, and all later ones. They fail with LIBRAFT_ERR_STOPPED. Other calls, other handles of
/// the store, and locks that were already acquired are not affected.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_cancel(
    store: *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            registry::get(store)?.canceller.cancel();
            Ok(())
        })
    }
}

/// Closes the store in this process: closes the node that libraft_store_open has opened, or stops
/// the group that libraft_store_start has started. Waits end with LIBRAFT_ERR_CLOSED. Leases and
/// locks that are still held count as lost, and expire: they are not revoked, since another thread
/// may still rely on them. Closing a closed store is not an error. The handle stays valid.
///
/// It waits for the callbacks of pending calls, and of the calls that those callbacks make. So a
/// callback that gets LIBRAFT_ERR_CLOSED must not call again, or the close never ends.
///
/// **Threads**: any thread. Blocks until the store is closed. In a callback it begins to close the
/// store and returns LIBRAFT_ERR_WOULD_DEADLOCK.
/// **Ownership**: not transferred; the handle must still be freed with libraft_store_free.
/// **Errors**: those of libraft_node_close.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_close(
    store: *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = registry::get(store)?;
            let refused = callback::refuse_to_block("libraft_store_close");
            if refused.is_err() {
                object.store.close().on_complete(drop)?;
                return refused;
            }
            let closed = object.store.close().wait();
            sanitizer::acquire();
            closed
        })
    }
}

/// Begins to close a store, as libraft_store_close does, and returns at once. `done` is called when
/// it is closed; it may be NULL.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred; the handle must still be freed with libraft_store_free.
/// **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_CLOSED if the store is closed when
/// this function returns, so that there is nothing to wait for; LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_close_async(
    store: *mut libraft_store,
    done: libraft_done_callback,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = registry::get(store)?;
            let closed = || Error::rejected(Code::Closed, "the store is already closed");
            begin(done, user_data, |done| object.store.close().on_complete(done), closed)
        })
    }
}

/// Frees a handle of a store. If the store is still open, this begins to close it, unless the
/// handle is from libraft_store_cancellable. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_free(store: *mut libraft_store) {
    sanitizer::release();
    boundary::value((), || match registry::take(store) {
        // Only a forked child without threads is refused, and the store does not run there.
        Ok(object) if object.origin.is_owner => drop(object.store.close().on_complete(drop)),
        Ok(object) => object.canceller.cancel(),
        Err(_) => {}
    });
}
