//! A group as the program sees it in the catalog.

use std::ffi::{c_char, c_void};

use bytes::Bytes;
use libraft::catalog::{CatalogGroup, GroupSpec};
use libraft::Result;

use crate::boundary::{self, SizeFirst};
use crate::reply::{self, Block};

/// A group that is to be created. Initialize it with libraft_group_spec_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_spec {
    /// The size of this struct in bytes; set by libraft_group_spec_init.
    pub size: usize,
    /// Its id, which no other group of the cluster has, in the catalog or outside.
    pub group_id: u64,
    /// The nodes of its voters. Each is a member of the catalog, and a majority must run.
    pub members: *const u64,
    /// How many `members` there are: 1 to 15.
    pub members_count: usize,
    /// Application-defined bytes that every node can read, such as the kind of the group or its
    /// range of keys. They never change.
    pub data: *const c_void,
    /// The length of `data` in bytes: at most 4 KiB.
    pub data_len: usize,
    /// The version of its state machine from the first entry on. It rises later, as that of any
    /// group: see `machine_version` in libraft_group_options.
    pub machine_version: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_group_spec {
    const NAME: &'static str = "libraft_group_spec";
    const FIRST_SIZE: usize = 56;
}

/// What the catalog records of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_catalog_group {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// The group's id.
    pub group_id: u64,
    /// Higher than that of any earlier group of the catalog, and less than 2^48.
    pub generation: u64,
    /// The nodes that have its voters, or are to get them, in ascending order. There are none in
    /// `delete_state`.
    pub members: *const u64,
    /// How many `members` there are.
    pub members_count: usize,
    /// The nodes that keep their replicas until a move is complete.
    pub leaving: *const u64,
    /// How many nodes are `leaving`.
    pub leaving_count: usize,
    /// 1 if exactly `members` vote. 0 while the group forms, moves, or takes an emptied node back.
    pub settled: i32,
    /// Zero.
    pub reserved: i32,
    /// Why the last attempt to settle has failed; empty if none has. It is repeated. Ends with a
    /// NUL.
    pub problem: *const c_char,
    /// The `data` with which it was created, followed by a NUL.
    pub data: *const c_void,
    /// The length of `data` in bytes, without that NUL.
    pub data_len: usize,
}

/// All groups of a catalog.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_catalog_groups {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// The groups, sorted by id. These are pointers, so that the struct of a group can grow.
    pub groups: *const *const libraft_catalog_group,
    /// How many `groups` there are.
    pub groups_count: usize,
}

/// Fills the specification of a group with zeros. Do not call this function directly:
/// libraft_group_spec_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_spec_init_sized(
    spec: *mut libraft_group_spec,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(spec, size) }
}

/// # Safety
/// The struct and its pointers are as the crate's contract says.
#[inline(never)]
pub unsafe fn read_spec(spec: *const libraft_group_spec) -> Result<GroupSpec> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let spec = boundary::read_sized(spec)?;
        Ok(GroupSpec {
            group_id: spec.group_id,
            members: boundary::array(spec.members, spec.members_count, "`members`")?.to_vec(),
            data: Bytes::copy_from_slice(boundary::bytes(spec.data, spec.data_len, "`data`")?),
            machine_version: spec.machine_version,
        })
    }
}

/// A block that begins with a `libraft_catalog_group`.
#[inline(never)]
pub fn group_block(group: &CatalogGroup) -> Bytes {
    reply::block(|block| describe(block, group))
}

/// A block that begins with a `libraft_catalog_groups`.
#[inline(never)]
pub fn groups_block(groups: &[CatalogGroup]) -> Bytes {
    reply::block(|block| {
        let add = |group| {
            let group = describe(block, group);
            block.array(&[group])
        };
        let groups: Vec<_> = groups.iter().map(add).collect();
        libraft_catalog_groups {
            size: size_of::<libraft_catalog_groups>(),
            groups: block.array(&groups),
            groups_count: groups.len(),
        }
    })
}

#[inline(never)]
fn describe(block: &mut Block, group: &CatalogGroup) -> libraft_catalog_group {
    libraft_catalog_group {
        size: size_of::<libraft_catalog_group>(),
        group_id: group.group_id,
        generation: group.generation,
        members: block.array(&group.members),
        members_count: group.members.len(),
        leaving: block.array(&group.leaving),
        leaving_count: group.leaving.len(),
        settled: group.settled.into(),
        reserved: 0,
        problem: block.text(group.problem.as_bytes()),
        data: block.text(&group.data).cast(),
        data_len: group.data.len(),
    }
}
