//! `libraft_store.h`: the key-value store.

mod generated;
mod lease;
mod registry;
mod txn;
mod watch;

use std::ffi::c_char;

use libraft::store::LimitChanges;
use libraft::{GroupOptions, Store};
use libraft_shared::calls::Runtime;

pub use self::{generated::*, lease::*, txn::*, watch::*};
use crate::base::limits_of;
use crate::base::{
    Answer, libraft_connect_options, libraft_node, libraft_node_options, submit, tune,
};
use crate::base::{libraft_call, libraft_call_options, libraft_error, libraft_group_options};
use crate::boundary::{self, Out};
use crate::{callback, handle, sanitizer};

/// A replicated key-value store.
pub struct libraft_store;

/// Opens a node that runs a store and nothing else. Blocks until the node is open, not until the
/// group has a leader. Unless `listen_address` or `advertised_address` is set, the node listens on
/// its address in `initial_members`. A single member may have port 0 there.
///
/// Several processes of one host may open the same directory, with the same options. The first runs
/// the node, and the others reach it through its socket. When it ends, another takes over.
#[unsafe(no_mangle)]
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
            let node = boundary::read(node_options)?;
            let group = boundary::read(group_options)?;
            callback::refuse_to_block("libraft_store_open")?;
            let store = Runtime::create().adopt(Store::open(node, with_default_id(group))?)?;
            out.set(registry::insert(store, true)?);
            Ok(())
        })
    }
}

/// How a process reaches a store of this host. Set `directory`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_attach_options {
    pub struct_size: usize,
    /// The data directory of the store's node.
    pub directory: *const c_char,
    /// How long to wait for a process to run the store. 0 means two seconds.
    pub timeout_ms: u64,
}

/// Uses the store that another process of this host runs, and never runs its node. If that process
/// ends, calls wait for its successor. Blocks until it is connected. Fails with
/// LIBRAFT_ERR_UNREACHABLE, LIBRAFT_ERR_GROUP_NOT_FOUND or LIBRAFT_ERR_PERMISSION_DENIED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_attach(
    options: *const libraft_store_attach_options,
    group_id: u64,
    store: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(store, "store")?;
            let options = boundary::read_sized(options)?;
            let directory = boundary::required_path(options.directory, "`directory`")?;
            callback::refuse_to_block("libraft_store_attach")?;
            let limits = limits_of(options.timeout_ms);
            let store = Store::attach_within(directory, group_id.max(1), limits)?;
            let store = Runtime::create().adopt(store)?;
            out.set(registry::insert(store, true)?);
            Ok(())
        })
    }
}

/// Uses a store of other hosts, as a client: without a directory, and without a vote. The client
/// learns the other members, and goes to another one when its own dies, hangs or has no leader.
/// Watches, leases and locks continue there.
///
/// Blocks until a member has answered, and fails with LIBRAFT_ERR_UNREACHABLE or
/// LIBRAFT_ERR_TIMEOUT at the timeout. Also fails with LIBRAFT_ERR_GROUP_NOT_FOUND,
/// LIBRAFT_ERR_PERMISSION_DENIED, LIBRAFT_ERR_HANDSHAKE_REFUSED or LIBRAFT_ERR_BUSY.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_connect(
    options: *const libraft_connect_options,
    group_id: u64,
    store: *mut *mut libraft_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(store, "store")?;
            let (endpoints, limits) = boundary::read(options)?;
            callback::refuse_to_block("libraft_store_connect")?;
            let store = Store::connect_within(endpoints, group_id.max(1), limits)?;
            out.set(registry::insert(Runtime::create().adopt(store)?, true)?);
            Ok(())
        })
    }
}

/// Starts a store as a group of the program's own node, beside any other groups. Returns at once.
/// Other processes can attach to it.
#[unsafe(no_mangle)]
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
            let options = boundary::read(options)?;
            let store = handle::get(node)?.start_store(with_default_id(options))?;
            out.set(registry::insert(store, false)?);
            Ok(())
        })
    }
}

fn with_default_id(options: GroupOptions) -> GroupOptions {
    GroupOptions { group_id: options.group_id.max(1), ..options }
}

/// Changes limits on all members, atomically. `limits` names fields of libraft_store_limits, as in
/// "quota_bytes=4000000000 history_ms=0". Keys, leases and locks that exceed them stay.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_set_limits(
    store: *mut libraft_store,
    limits: *const c_char,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let limits = tune(LimitChanges::default(), limits)?;
            submit::call(store.set_limits(limits), Answer::Code, how, call)
        })
    }
}

/// Closes a store, if it is still open, and frees its handle. Blocks until no callback of its
/// calls, or of a node that it has opened, runs or will run. In a callback it only begins to close
/// the store. See CLOSING.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_free(store: *mut libraft_store) {
    sanitizer::release();
    boundary::value((), || {
        if let Ok(store) = registry::take(store) {
            submit::close_and_join(store.close(), || store.core().join());
        }
    });
}
