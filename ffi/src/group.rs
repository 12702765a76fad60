//! Groups: start, stop and inspect them.

use std::ffi::{c_char, c_void};
use std::time::Duration;

use libraft::{Code, Error, Group, InitialMember, Result};

use crate::boundary::{self, Out};
use crate::callback;
use crate::done::{begin, libraft_done_callback};
use crate::error::{libraft_error, own_error};
use crate::handle::{self, Handle, Table, Tables};
use crate::interface::{libraft_group_options, libraft_group_status};
use crate::machine::{self, libraft_state_machine, AdoptedTable};
use crate::node::libraft_node;
use crate::sanitizer;
use crate::wait;

/// One Raft group on one node.
pub struct libraft_group {
    _opaque: [u8; 0],
}

pub struct GroupObject {
    pub group: Group,
}

impl Handle for libraft_group {
    type Object = GroupObject;
    const NOUN: &'static str = "group";
    const KIND: u8 = 2;

    fn table(tables: &Tables) -> &Table<GroupObject> {
        &tables.groups
    }
}

/// One of the members that form a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_initial_member {
    /// The node's id.
    pub node_id: u64,
    /// The address that the node advertises. Ends with a NUL.
    pub address: *const c_char,
    /// Zero.
    pub reserved: [u64; 2],
}

/// Fills group options with their defaults. Do not call this function directly:
/// libraft_group_options_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_options_init_sized(
    options: *mut libraft_group_options,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(options, size) }
}

/// Starts a group on a node, or resumes the group stored in the data directory. Returns at once;
/// libraft_group_wait_ready waits until the group can serve calls.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*group`, and frees it with libraft_group_free. The options and
/// the table of callbacks are copied. The library uses the state machine's `user_data` until it
/// calls `destroy`, which it does exactly once. If this function fails, it does so before the
/// function returns.
/// **Errors**: LIBRAFT_ERR_GROUP_EXISTS, LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT if the only initial
/// member is another node, LIBRAFT_ERR_BUSY while a catalog has yet to delete the state of an
/// earlier group with this id, LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_CLOSED,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. If something goes wrong later, for example in
/// the `open` callback, libraft_group_wait_ready returns that error.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    machine: *const libraft_state_machine,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // Before anything that can fail: `destroy` runs exactly once from here on.
            let machine = machine::adopt(machine)?;
            start(node, options, machine, group)
        })
    }
}

/// # Safety
/// The pointers are as the crate's contract says.
unsafe fn start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    machine: AdoptedTable,
    group: *mut *mut libraft_group,
) -> Result<()> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let out = Out::required(group, "group")?;
        let options = boundary::read_sized(options)?.read()?;
        let machine = machine.into_machine(options.group_id)?;
        let group =
            handle::get(node)?.node.start_group(options, libraft::Machine::deferred(machine))?;
        match handle::insert(GroupObject { group: group.clone() }) {
            Ok(handle) => out.set(handle),
            Err(error) => {
                // The caller gets no handle with which it could stop the group.
                group.stop().on_complete(drop)?;
                return Err(error);
            }
        }
        Ok(())
    }
}

/// # Safety
/// The array has `count` members, whose addresses are NULL or end with a NUL.
pub unsafe fn read_initial_members(
    members: *const libraft_initial_member,
    count: usize,
) -> Result<Vec<InitialMember>> {
    // SAFETY: the caller guarantees it.
    let members = unsafe { boundary::array(members, count, "`initial_members`") }?;
    let read = |member: &libraft_initial_member| {
        if member.reserved != [0; 2] {
            return Err(boundary::invalid("the reserved fields of an initial member must be 0"));
        }
        // SAFETY: the caller guarantees it.
        let address = unsafe { boundary::text(member.address, "the address of an initial member") };
        Ok(InitialMember { node_id: member.node_id, address: address? })
    };
    members.iter().map(read).collect()
}

/// Waits until the group has a leader, and this replica has applied every entry that was committed
/// before the call. Waits for up to `timeout_ms` milliseconds, or without limit if that is
/// LIBRAFT_WAIT_FOREVER.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_BUSY; the error that
/// stopped the group, such as LIBRAFT_ERR_OPEN_FAILED, LIBRAFT_ERR_MACHINE_AHEAD,
/// LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT, LIBRAFT_ERR_REMOVED, LIBRAFT_ERR_APPLY_FAILED,
/// LIBRAFT_ERR_RESTORE_FAILED, LIBRAFT_ERR_STOPPED or LIBRAFT_ERR_CLOSED;
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_wait_ready(
    group: *mut libraft_group,
    timeout_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            let ready = object.group.wait_ready(timeout(timeout_ms));
            wait::until_done("libraft_group_wait_ready", ready)
        })
    }
}

/// Converts a timeout of the caller. LIBRAFT_WAIT_FOREVER becomes a very long one.
pub fn timeout(timeout_ms: u64) -> Duration {
    Duration::from_millis(timeout_ms.min(FOREVER_MS))
}

/// A hundred years: short enough that a deadline never overflows the clock.
const FOREVER_MS: u64 = 100 * 365 * 24 * 3_600 * 1_000;

/// Stops a group on this node, and completes its pending calls with LIBRAFT_ERR_STOPPED. If this
/// node leads the group, it first transfers leadership to another member, if one is ready. When
/// this returns, the state machine gets no more requests. The group's data stays, so the group can
/// be started again. Stopping a stopped group is not an error. The handle stays valid.
///
/// **Threads**: any thread. Blocks until the group is stopped. In a callback it begins to stop the
/// group and returns LIBRAFT_ERR_WOULD_DEADLOCK. It waits for callbacks that are running, but not
/// for pending requests: if there are any, the library destroys the state machine after the program
/// has answered the last of them.
/// **Ownership**: not transferred; the handle must still be freed with libraft_group_free.
/// **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_stop(
    group: *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            let refused = callback::refuse_to_block("libraft_group_stop");
            if refused.is_err() {
                object.group.stop().on_complete(drop)?;
                return refused;
            }
            let stopped = object.group.stop().wait();
            sanitizer::acquire();
            stopped
        })
    }
}

/// Begins to stop a group, as libraft_group_stop does, and returns at once. `done` is called when
/// the group is stopped; it may be NULL.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred; the handle must still be freed with libraft_group_free.
/// **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_STOPPED if the group is already
/// stopped or its node closed, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
/// LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_stop_async(
    group: *mut libraft_group,
    done: libraft_done_callback,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            let stopped = || Error::rejected(Code::Stopped, "the group is already stopped");
            begin(done, user_data, |done| object.group.stop().on_complete(done), stopped)
        })
    }
}

/// Frees a handle of a group. The group itself keeps running until libraft_group_stop or until its
/// node is closed; libraft_node_group gives a new handle to it. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_free(group: *mut libraft_group) {
    sanitizer::release();
    boundary::value((), || drop(handle::take(group)));
}

/// Fills a group's status with zeros. Do not call this function directly: libraft_group_status_init
/// calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_status_init_sized(
    status: *mut libraft_group_status,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(status, size) }
}

/// Gets the current status of the group's replica on this node. Also works after the group was
/// stopped.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns the struct, which contains no pointers.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
/// LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_get_status(
    group: *const libraft_group,
    status: *mut libraft_group_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let now = handle::get(group)?.group.status()?;
            boundary::write_sized(status, &libraft_group_status::from(&now))
        })
    }
}

/// Gets the error that stopped the group on this node. `*failure` is NULL if there is none.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_failure(
    group: *const libraft_group,
    failure: *mut *mut libraft_error,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let failure = Out::required(failure, "failure")?;
            failure.set(own_error(handle::get(group)?.group.status()?.failure)?);
            Ok(())
        })
    }
}

/// Gets the problem that keeps the group's replica on this node from working normally. `*warning`
/// is NULL if there is none. The replica keeps running, and the warning clears when the problem is
/// resolved.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns `*warning`, and frees it with libraft_error_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_warning(
    group: *const libraft_group,
    warning: *mut *mut libraft_error,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let warning = Out::required(warning, "warning")?;
            warning.set(own_error(handle::get(group)?.group.status()?.warning)?);
            Ok(())
        })
    }
}

/// Gets the error of the last scheduled backup or prune: see `backup_to`. `*failure` is NULL if
/// there is none, or if this node does not lead the group.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_backup_failure(
    group: *const libraft_group,
    failure: *mut *mut libraft_error,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let failure = Out::required(failure, "failure")?;
            failure.set(own_error(handle::get(group)?.group.status()?.backup_failure)?);
            Ok(())
        })
    }
}
