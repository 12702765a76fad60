//! The calls of a catalog: create, move, delete and list groups.

use std::ffi::c_void;

use libraft::catalog::CatalogGroup;
use libraft::{Pending, Result};

use super::group::{
    group_block, groups_block, libraft_catalog_group, libraft_catalog_groups, libraft_group_spec,
    read_spec,
};
use super::libraft_catalog;
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::reply::{self, BlockOut};
use crate::{boundary, handle, wait};

/// Creates a group, which begins empty. The call completes when the group has a leader, and runs on
/// this node if that is a member. Members that are down start it when they return. The `result` of
/// the completion is a libraft_catalog_group.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the specification is copied.
/// **Errors**: LIBRAFT_ERR_GROUP_EXISTS; LIBRAFT_ERR_UNKNOWN_MEMBER for a node that is not in the
/// catalog; LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_TOO_LARGE; LIBRAFT_ERR_UNREACHABLE if no
/// majority of the members runs; LIBRAFT_ERR_NO_SPACE if no majority of them, or of the catalog's
/// voters, has space; those of every call of a catalog. With an unknown outcome:
/// LIBRAFT_ERR_TIMEOUT if no majority has started the group in time; LIBRAFT_ERR_OPEN_FAILED if its
/// state machine has failed to open on this node.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_create_group(
    catalog: *mut libraft_catalog,
    spec: *const libraft_group_spec,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.create_group(read_spec(spec)?);
            submit(call, completer, user_data)
        })
    }
}

/// Like libraft_catalog_create_group, but waits for the result. `group` and `memory` may both
/// be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_catalog_create_group; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_create_group_wait(
    catalog: *mut libraft_catalog,
    spec: *const libraft_group_spec,
    group: *mut *const libraft_catalog_group,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.create_group(read_spec(spec)?);
            wait_for_group("libraft_catalog_create_group_wait", call, group, memory)
        })
    }
}

/// Moves a group's replica from one node to another. The call completes when the new member has the
/// state and votes, and the old one is removed. That node deletes its replica next, or when it
/// returns. The timeout is paused while the state is transferred. The `result` of the completion is
/// a libraft_catalog_group.
///
/// The call may be repeated. To abandon a move that cannot complete, move the replica back, or on
/// to a third node.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_UNKNOWN_MEMBER if the first node is not a
/// member, or the second is not in the catalog; LIBRAFT_ERR_MEMBERSHIP_INVALID if both are members;
/// LIBRAFT_ERR_TIMEOUT with an unknown outcome, which says what is missing; LIBRAFT_ERR_OVERWRITTEN
/// if another call has undone the move; those of every call of a catalog.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_move_replica(
    catalog: *mut libraft_catalog,
    group_id: u64,
    from_node_id: u64,
    to_node_id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.move_replica(group_id, from_node_id, to_node_id);
            submit(call, completer, user_data)
        })
    }
}

/// Like libraft_catalog_move_replica, but waits for the result. `group` and `memory` may both
/// be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_catalog_move_replica; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_move_replica_wait(
    catalog: *mut libraft_catalog,
    group_id: u64,
    from_node_id: u64,
    to_node_id: u64,
    group: *mut *const libraft_catalog_group,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.move_replica(group_id, from_node_id, to_node_id);
            wait_for_group("libraft_catalog_move_replica_wait", call, group, memory)
        })
    }
}

/// Like libraft_catalog_move_replica, for any new set of members, also a larger or a smaller one.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the node ids are copied.
/// **Errors**: as libraft_catalog_move_replica; LIBRAFT_ERR_INVALID_ARGUMENT unless there are 1 to
/// 15 different nodes.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_set_members(
    catalog: *mut libraft_catalog,
    group_id: u64,
    members: *const u64,
    members_count: usize,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let members = boundary::array(members, members_count, "members")?.to_vec();
            let call = handle::get(catalog)?.set_members(group_id, members);
            submit(call, completer, user_data)
        })
    }
}

/// Like libraft_catalog_set_members, but waits for the result. `group` and `memory` may both
/// be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_catalog_set_members; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_set_members_wait(
    catalog: *mut libraft_catalog,
    group_id: u64,
    members: *const u64,
    members_count: usize,
    group: *mut *const libraft_catalog_group,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let members = boundary::array(members, members_count, "members")?.to_vec();
            let call = handle::get(catalog)?.set_members(group_id, members);
            wait_for_group("libraft_catalog_set_members_wait", call, group, memory)
        })
    }
}

/// Deletes a group and its data for good. The call completes when every member that this node can
/// reach has deleted its replica. The others do so when they return. Backups stay.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_TIMEOUT with an unknown outcome if a member
/// is late; those of every call of a catalog.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_delete_group(
    catalog: *mut libraft_catalog,
    group_id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.delete_group(group_id);
            reply::submit(call, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_catalog_delete_group, but waits until the call completes.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_catalog_delete_group; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_delete_group_wait(
    catalog: *mut libraft_catalog,
    group_id: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.delete_group(group_id);
            wait::until_done("libraft_catalog_delete_group_wait", call)
        })
    }
}

/// Reads all groups of the cluster's catalog linearizably. The `result` of the completion is a
/// libraft_catalog_groups.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a catalog.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_list_groups(
    catalog: *mut libraft_catalog,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(catalog)?.list_groups();
            reply::submit(call, completer, user_data, |groups| groups_block(&groups))
        })
    }
}

/// Like libraft_catalog_list_groups, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*groups` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_catalog_list_groups; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_catalog_list_groups_wait(
    catalog: *mut libraft_catalog,
    groups: *mut *const libraft_catalog_groups,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(groups, "groups", memory)?;
            let call = handle::get(catalog)?.list_groups();
            out.set(groups_block(&wait::until_done("libraft_catalog_list_groups_wait", call)?))
        })
    }
}

/// # Safety
/// `completer` is as the crate's contract says.
#[inline(never)]
unsafe fn submit(
    call: Pending<'static, CatalogGroup>,
    completer: *const libraft_completer,
    user_data: *mut c_void,
) -> Result<()> {
    // SAFETY: the caller guarantees it.
    unsafe { reply::submit(call, completer, user_data, |group| group_block(&group)) }
}

/// # Safety
/// The outputs are as the crate's contract says.
#[inline(never)]
unsafe fn wait_for_group(
    what: &str,
    call: Pending<'static, CatalogGroup>,
    group: *mut *const libraft_catalog_group,
    memory: *mut *mut libraft_bytes,
) -> Result<()> {
    if group.is_null() && memory.is_null() {
        return wait::until_done(what, call).map(drop);
    }
    // SAFETY: the caller guarantees it.
    let out = unsafe { BlockOut::new(group, "group", memory) }?;
    out.set(group_block(&wait::until_done(what, call)?))
}
