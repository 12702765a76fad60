//! Stopped nodes: inspect, verify and repair their directories.

use std::ffi::{c_char, CString};

use libraft::stopped::{self, Inspection, StoppedGroup};
use libraft::{Member, NodeOptions, Result};

use crate::boundary::{self, Out};
use crate::callback;
use crate::error::libraft_error;
use crate::handle::{self, Handle, Table, Tables};
use crate::interface::libraft_node_options;
use crate::membership::{libraft_members, MembersObject};

/// What a stopped node would find at its next start: the result of libraft_stopped_inspect.
pub struct libraft_inspection {
    _opaque: [u8; 0],
}

/// A stopped node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_stopped_node {
    /// The name of the cluster. Ends with a NUL.
    pub cluster: *const c_char,
    /// The node's id.
    pub node_id: u64,
    /// Identifies the data directory.
    pub incarnation: [u8; 16],
    /// Why the node does not start, if a member has reported its directory as rolled back or
    /// copied; otherwise empty. Ends with a NUL.
    pub mark: *const c_char,
    /// How many groups the node holds.
    pub groups_count: usize,
}

/// A group in the directory of a stopped node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_stopped_group {
    /// The group's id.
    pub group_id: u64,
    /// The number of this node's replica within the group; 0 if it waits to be added.
    pub raft_id: u64,
    /// Identifies the formation of the group.
    pub formation: [u8; 16],
    /// How often the group was recovered from the loss of its majority.
    pub recoveries: u64,
    /// The replica's current term.
    pub term: u64,
    /// The last entry known to be committed. Later entries may be committed too.
    pub commit_index: u64,
    /// The first entry in the log; `last_index` + 1 if the log is empty.
    pub first_index: u64,
    /// The last entry in the log, or in the snapshot before it.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// The index of the newest snapshot in the snapshot directory; 0 if there is none.
    pub snapshot_index: u64,
    /// 1 if the state machine needs a snapshot to start, and the directory has none that the log
    /// continues. The state is then lost, unless the program has a `snapshot_storage`. Otherwise 0.
    pub lacks_snapshot: i32,
    /// Zero.
    pub reserved0: i32,
}

impl From<&StoppedGroup> for libraft_stopped_group {
    fn from(group: &StoppedGroup) -> libraft_stopped_group {
        libraft_stopped_group {
            group_id: group.group_id,
            raft_id: group.raft_id,
            formation: group.formation.0,
            recoveries: group.former_formations.len() as u64,
            term: group.term,
            commit_index: group.commit_index,
            first_index: group.first_index,
            last_index: group.last_index,
            last_term: group.last_term,
            snapshot_index: group.snapshots.last().map_or(0, |(index, _)| *index),
            lacks_snapshot: group.lacks_snapshot.into(),
            reserved0: 0,
        }
    }
}

pub struct InspectionObject {
    node: libraft_stopped_node,
    groups: Vec<(libraft_stopped_group, Vec<Member>)>,
    /// Owns the strings that `node` points to.
    _strings: [CString; 2],
}

// SAFETY: the pointers lead into `_strings`, which is never changed and whose texts do not move.
unsafe impl Send for InspectionObject {}
// SAFETY: as above.
unsafe impl Sync for InspectionObject {}

impl InspectionObject {
    fn new(inspection: Inspection) -> InspectionObject {
        let texts = [inspection.cluster, inspection.mark.unwrap_or_default()];
        let strings = texts.map(|text| CString::new(text).unwrap_or_default());
        let node = libraft_stopped_node {
            cluster: strings[0].as_ptr(),
            node_id: inspection.node_id,
            incarnation: inspection.incarnation.0,
            mark: strings[1].as_ptr(),
            groups_count: inspection.groups.len(),
        };
        let groups = inspection.groups.into_iter().map(|group| ((&group).into(), group.members));
        InspectionObject { node, groups: groups.collect(), _strings: strings }
    }
}

impl Handle for libraft_inspection {
    type Object = InspectionObject;
    const NOUN: &'static str = "inspection";
    const KIND: u8 = 16;

    fn table(tables: &Tables) -> &Table<InspectionObject> {
        &tables.inspections
    }
}

/// Reads the options of `function`, which blocks.
///
/// # Safety
/// `options` is as the crate's contract says.
unsafe fn read_options(
    function: &str,
    options: *const libraft_node_options,
) -> Result<NodeOptions> {
    // SAFETY: the caller guarantees it.
    let options = unsafe { boundary::read_sized(options)?.read() }?;
    callback::refuse_to_block(function).map(|()| options)
}

/// Describes a stopped node and its groups, as `raftctl inspect` does. It writes neither to the
/// directories nor to the checkpoint store.
///
/// This function and the other libraft_stopped_... take the options with which the node is opened.
/// They use the directories and the `checkpoint_store`, and never call a `snapshot_storage`. If
/// `cluster` is not empty or `node_id` is not 0, it must match the directory.
///
/// **Threads**: any thread, but not in a callback. Blocks while the log is read. No node can open
/// the directory meanwhile.
/// **Ownership**: the caller owns `*inspection`, and frees it with libraft_inspection_free.
/// **Errors**: LIBRAFT_ERR_NOT_FOUND if the directory holds no node; LIBRAFT_ERR_DIRECTORY_IN_USE
/// if the node is running; those of libraft_node_open, except the ones for the address.
#[no_mangle]
pub unsafe extern "C" fn libraft_stopped_inspect(
    options: *const libraft_node_options,
    inspection: *mut *mut libraft_inspection,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(inspection, "inspection")?;
            let found = stopped::inspect(&read_options("libraft_stopped_inspect", options)?)?;
            out.set(handle::insert(InspectionObject::new(found))?);
            Ok(())
        })
    }
}

/// Reads and checks every entry of a stopped node, and every snapshot in its snapshot directory, as
/// `raftctl verify` does. It writes nothing.
///
/// **Threads**: as libraft_stopped_inspect.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_CORRUPTED, whose message has a line for each damaged part; as
/// libraft_stopped_inspect.
#[no_mangle]
pub unsafe extern "C" fn libraft_stopped_verify(
    options: *const libraft_node_options,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || stopped::verify(&read_options("libraft_stopped_verify", options)?))
    }
}

/// Makes a stopped node the only member of a group that has permanently lost its majority, as
/// `raftctl recover` does. The change is durable when this returns.
///
/// This can lose acknowledged writes: those that only other members have. It asks no question, so
/// show the operator the result of libraft_stopped_inspect first. Recover one node only: the one
/// with the highest `last_term`, and among those the highest `last_index`. The others are refused
/// until they have forgotten the group and were added again. A mark is lifted once every group of
/// the directory is recovered or forgotten.
///
/// **Threads**: as libraft_stopped_inspect.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_MEMBERSHIP_INVALID if the node is not a
/// member; LIBRAFT_ERR_PERMISSION_DENIED if this process is root and the node ran as another user;
/// as libraft_stopped_inspect.
#[no_mangle]
pub unsafe extern "C" fn libraft_stopped_recover(
    options: *const libraft_node_options,
    group_id: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            stopped::recover(&read_options("libraft_stopped_recover", options)?, group_id)
        })
    }
}

/// Deletes a stopped node's data of a group, as `raftctl forget-group` does. If the group has
/// formed, the node never forms it again, and can only join as a new member. The deletion is
/// durable when this returns.
///
/// A group that has formed requires 1 as `force`; otherwise pass 0. That can lose acknowledged
/// writes: use it only if the node was removed from the group, or the group was recovered without
/// it.
///
/// **Threads**: as libraft_stopped_inspect.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_MEMBERSHIP_INVALID if the group has formed and `force` is 0; otherwise
/// as libraft_stopped_recover.
#[no_mangle]
pub unsafe extern "C" fn libraft_stopped_forget_group(
    options: *const libraft_node_options,
    group_id: u64,
    force: i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let options = read_options("libraft_stopped_forget_group", options)?;
            stopped::forget_group(&options, group_id, boundary::flag(force, "force")?)
        })
    }
}

/// Lets a stopped node start although its directory has a `mark`, as `raftctl lift-mark --force`
/// does. This can lose acknowledged writes, unless the member that caused the mark was wrong.
///
/// **Threads**: as libraft_stopped_inspect.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_PERMISSION_DENIED if this process is root and the node ran as another
/// user; as libraft_stopped_inspect.
#[no_mangle]
pub unsafe extern "C" fn libraft_stopped_lift_mark(
    options: *const libraft_node_options,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            stopped::lift_mark(&read_options("libraft_stopped_lift_mark", options)?)
        })
    }
}

/// The node of an inspection; NULL if `inspection` is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the struct belongs to the inspection, and is valid until libraft_inspection_free.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_inspection_node(
    inspection: *const libraft_inspection,
) -> *const libraft_stopped_node {
    boundary::value(std::ptr::null(), || {
        handle::get(inspection).map_or(std::ptr::null(), |found| &raw const found.node)
    })
}

/// The group at `position`, which counts from 0, by ascending id. NULL if there is no such group,
/// or if `inspection` is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the struct belongs to the inspection, and is valid until libraft_inspection_free.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_inspection_group_at(
    inspection: *const libraft_inspection,
    position: usize,
) -> *const libraft_stopped_group {
    boundary::value(std::ptr::null(), || {
        let found = handle::get(inspection).ok();
        let group = found.as_ref().and_then(|found| found.groups.get(position));
        group.map_or(std::ptr::null(), |(group, _)| &raw const *group)
    })
}

/// Gets the members of the group at `position`, as far as the stopped node knows them. Their
/// progress is not known.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*members`, and frees it with libraft_members_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, also if there is no such group;
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_inspection_members(
    inspection: *const libraft_inspection,
    position: usize,
    members: *mut *mut libraft_members,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let out = Out::required(members, "members")?;
            let found = handle::get(inspection)?;
            let (_, members) = found.groups.get(position).ok_or_else(|| {
                let count = found.groups.len();
                boundary::invalid(format!(
                    "position is {position}, but the node has {count} groups"
                ))
            })?;
            out.set(handle::insert(MembersObject::new(members))?);
            Ok(())
        })
    }
}

/// Frees an inspection. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle. Its node and its groups become invalid.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_inspection_free(inspection: *mut libraft_inspection) {
    boundary::value((), || drop(handle::take(inspection)));
}
