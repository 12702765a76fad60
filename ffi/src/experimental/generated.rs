//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use std::ffi::*;

use super::*;
use crate::arena::{Arena, Record};
use crate::base::*;
use crate::boundary::{self, Input, Out};

/// Experimental: votes and keeps the log, but has no state machine. See `witness`.
pub const LIBRAFT_MEMBER_WITNESS: i32 = 3;

/// A group that is to be created.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_spec {
    pub struct_size: usize,
    /// Its id, which no other group of the cluster has, in the catalog or outside.
    pub group_id: u64,
    /// The nodes of its voters. Each is a member of the catalog, and a majority must run. Without
    /// any, the catalog chooses the nodes that run and have the fewest replicas.
    pub members: *const u64,
    pub members_count: usize,
    /// Application-defined bytes that every node can read, such as the kind of the group or its
    /// range of keys. At most 4 KiB. They never change.
    pub data: *const c_void,
    pub data_len: usize,
    /// The version of its state machine from the first entry on. It rises later, as that of any
    /// group: see `machine_version` in `GroupOptions`.
    pub machine_version: u64,
    /// The name of a backup in the catalog's `backup_to`, with whose state the group begins. It may
    /// be of another group id. The group has at least the backup's `machine_version`, and the
    /// backup's `data` if it is given none. Without a name, the group begins empty.
    pub backup: *const c_char,
    /// How many nodes the catalog chooses if `members` names none, at most 15.
    pub voters: u64,
}

impl Input for libraft_group_spec {
    type Read = libraft::catalog::GroupSpec;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            if self.group_id != 0 {
                read.group_id = self.group_id;
            }
            read.members = boundary::copy_array(self.members, self.members_count, "members")?;
            read.data = boundary::copy(self.data, self.data_len, "data")?;
            if self.machine_version != 0 {
                read.machine_version = self.machine_version;
            }
            if !self.backup.is_null() {
                read.backup = boundary::text(self.backup, "backup")?;
            }
            if self.voters != 0 {
                read.voters = self.voters;
            }
        }
        Ok(read)
    }
}

/// What the catalog records of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_catalog_group {
    pub struct_size: usize,
    /// The group's id.
    pub group_id: u64,
    /// Higher than that of any earlier group of the catalog, and less than 2^48.
    pub generation: u64,
    /// The nodes that have its voters, or are to get them, in ascending order. Empty in `delete`.
    pub members: *const u64,
    pub members_count: usize,
    /// The nodes that keep their replicas until a move is complete.
    pub leaving: *const u64,
    pub leaving_count: usize,
    /// Why the last attempt to settle has failed; empty if none has. It is repeated.
    pub problem: *const c_char,
    /// The `data` with which it was created.
    pub data: *const c_char,
    pub data_len: usize,
    /// Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
    /// back.
    pub settled: i32,
    /// Whether a recovery has found no replica with its state. It then has no members, until it is
    /// created again from a backup, or deleted.
    pub lost: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::catalog::CatalogGroup {
    type Raw = libraft_catalog_group;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.group_id = self.group_id;
        raw.generation = self.generation;
        raw.members = arena.array(&self.members);
        raw.members_count = self.members.len();
        raw.leaving = arena.array(&self.leaving);
        raw.leaving_count = self.leaving.len();
        raw.problem = arena.text(&self.problem);
        raw.data = arena.text(&self.data);
        raw.data_len = self.data.len();
        raw.settled = i32::from(self.settled);
        raw.lost = i32::from(self.lost);
    }
}

/// The catalog's own group. Change its members to add a node to the cluster, or to remove one
/// that has no replicas.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_get_group(
    catalog: *mut libraft_catalog,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            Out::required(group, "group")?.set(crate::handle::insert(catalog.group())?);
            Ok(())
        })
    }
}

/// Completes when the catalog has caught up on this node, and has started the node's groups.
/// Fails with LIBRAFT_ERR_OPEN_FAILED if the factory has. The default timeout is 30 seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_wait_ready(
    catalog: *mut libraft_catalog,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            submit::call(catalog.wait_ready(), Answer::Code, how, call)
        })
    }
}

/// Creates a group, which begins empty or from a backup. Completes when it has a leader, and
/// runs on this node if that is a member. Members that are down start it when they return.
///
/// Fails with LIBRAFT_ERR_BACKUPS_EXIST if its id has backups but `backup` is not the newest;
/// with the error of the catalog's `backup_to` if that, or the backup, cannot be read;
/// LIBRAFT_ERR_GROUP_EXISTS; LIBRAFT_ERR_UNKNOWN_MEMBER for a node outside the catalog;
/// LIBRAFT_ERR_UNREACHABLE if no majority of the members runs; LIBRAFT_ERR_NO_SPACE. Optional
/// result: libraft_call_get_catalog_group.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_create_group(
    catalog: *mut libraft_catalog,
    spec: *const libraft_group_spec,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            let spec = boundary::read_or_default(spec)?;
            submit::call(catalog.create_group(spec).map(|it| it.map(Some)), Answer::Code, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_catalog_group(
    call: *mut libraft_call,
    catalog_group: *mut *const libraft_catalog_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog_group = Out::required(catalog_group, "catalog_group")?;
            let value =
                call::get(call, |result: &Option<libraft::catalog::CatalogGroup>, arena| {
                    result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
                })?;
            catalog_group.set(value);
            Ok(())
        })
    }
}

/// Moves a group's replica. Completes when the new member has the state and votes, and the old
/// one is removed. To abandon a move that cannot complete, move the replica back.
///
/// Fails with LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_UNKNOWN_MEMBER or
/// LIBRAFT_ERR_MEMBERSHIP_INVALID; LIBRAFT_ERR_OVERWRITTEN if another call has undone the move.
/// Optional result: libraft_call_get_catalog_group.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_move_replica(
    catalog: *mut libraft_catalog,
    group_id: u64,
    from_node: u64,
    to_node: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            submit::call(
                catalog.move_replica(group_id, from_node, to_node).map(|it| it.map(Some)),
                Answer::Code,
                how,
                call,
            )
        })
    }
}

/// Like libraft_catalog_move_replica, for any new set of members, also a larger or a smaller
/// one. Optional result: libraft_call_get_catalog_group.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_set_members(
    catalog: *mut libraft_catalog,
    group_id: u64,
    members: *const u64,
    members_count: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            let members = boundary::copy_array(members, members_count, "members")?;
            submit::call(
                catalog.set_members(group_id, members).map(|it| it.map(Some)),
                Answer::Code,
                how,
                call,
            )
        })
    }
}

/// Deletes a group and its data for good. Completes when every member that this node can reach
/// has deleted its replica. Backups stay. Fails with LIBRAFT_ERR_GROUP_NOT_FOUND.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_delete_group(
    catalog: *mut libraft_catalog,
    group_id: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            submit::call(catalog.delete_group(group_id), Answer::Code, how, call)
        })
    }
}

/// All groups of the catalog, sorted by id. The read is linearizable. Result:
/// libraft_call_get_catalog_groups.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_list_groups(
    catalog: *mut libraft_catalog,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog = crate::handle::get(catalog)?;
            submit::call(catalog.list_groups(), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_catalog_groups(
    call: *mut libraft_call,
    catalog_groups: *mut *const *const libraft_catalog_group,
    catalog_groups_count: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let catalog_groups = Out::required(catalog_groups, "catalog_groups")?;
            let catalog_groups_count = Out::required(catalog_groups_count, "catalog_groups_count")?;
            let (value, length) =
                call::get(call, |result: &Vec<libraft::catalog::CatalogGroup>, arena| {
                    (arena.records(result), result.len())
                })?;
            catalog_groups.set(value);
            catalog_groups_count.set(length);
            Ok(())
        })
    }
}
