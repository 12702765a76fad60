//! The members of a group: list them, change them, and transfer leadership.

use std::ffi::{c_char, c_void, CString};

use libraft::ids::Uuid;
use libraft::{Change, ChangeKind, Member, Result};

use crate::boundary::{self, Out};
use crate::completion::{libraft_completer, Destination};
use crate::error::libraft_error;
use crate::group::libraft_group;
use crate::handle::{self, Handle, Table, Tables};
use crate::wait;

/// Adds a node as a learner: it receives all entries but does not vote.
pub const LIBRAFT_CHANGE_ADD_LEARNER: i32 = 1;
/// Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
pub const LIBRAFT_CHANGE_ADD_VOTER: i32 = 2;
/// Makes a learner a voter, once it has caught up.
pub const LIBRAFT_CHANGE_PROMOTE: i32 = 3;
/// Makes a voter a learner.
pub const LIBRAFT_CHANGE_DEMOTE: i32 = 4;
/// Removes a member.
pub const LIBRAFT_CHANGE_REMOVE: i32 = 5;
/// Changes a member's address.
pub const LIBRAFT_CHANGE_SET_ADDRESS: i32 = 6;

/// A member of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_member {
    /// The replica's number within the group, which is never reused.
    pub raft_id: u64,
    /// The node's id.
    pub node_id: u64,
    /// Identifies the node's data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: [u8; 16],
    /// The address that the node advertises. Ends with a NUL.
    pub address: *const c_char,
    /// One of LIBRAFT_MEMBER_...
    pub role: i32,
    /// Zero.
    pub reserved0: i32,
    /// The index of the last entry that is known to be in the member's log. Only the leader knows
    /// it; on other members it is 0.
    pub match_index: u64,
    /// The index up to which the member's state machine has applied the log, as the member last
    /// reported. Only the leader knows it; on other members it is 0.
    pub applied_index: u64,
    /// How long ago the leader last heard from the member, in milliseconds. Only the leader knows
    /// it; on other members it is 0.
    pub last_contact_ms: u64,
    /// How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is in
    /// progress.
    pub sent_snapshot_bytes: u64,
    /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub sent_snapshot_total_bytes: u64,
    /// The index at which the member's state was last found to differ from that of other members. 0
    /// if there is none.
    pub different_at_index: u64,
    /// The application-defined text of the member: its `member_text`. Ends with a NUL.
    pub text: *const c_char,
    /// The newest version of the state machine that the member supports, as it last reported: its
    /// `machine_version`.
    pub machine_version: u64,
    /// The highest feature level that the member's libraft supports, as the member last reported.
    /// Only the leader knows it; on other members it is 0.
    pub feature_level: u64,
    /// The member's problem, as a human-readable phrase that follows its name: "is behind".
    /// Empty if there is none. Only the leader knows it; on other members it is empty. Ends with a
    /// NUL.
    pub problem: *const c_char,
}

/// One step of a membership change. See libraft_group_change_membership for an example.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_change {
    /// One of LIBRAFT_CHANGE_...
    pub kind: i32,
    /// 1 to make the change even if fewer than a majority of the new voters respond and have caught
    /// up. Such a change can stop the group: force it only if the missing members are permanently
    /// lost. Otherwise 0.
    pub force: i32,
    /// The node that is added, changed or removed.
    pub node_id: u64,
    /// The address that the node advertises, for steps that add a node or set its address;
    /// otherwise NULL. Ends with a NUL.
    pub address: *const c_char,
    /// Selects the incarnation (data directory) of the node, as in libraft_member; zeros if only
    /// one is a member. A node whose directory was emptied appears as two members until the old one
    /// is removed. A removal or demotion must then name one of the two.
    pub incarnation: [u8; 16],
    /// Zero.
    pub reserved: u64,
}

/// A list of the members of a group at one moment.
pub struct libraft_members {
    _opaque: [u8; 0],
}

pub struct MembersObject {
    members: Vec<libraft_member>,
    /// Owns the strings that the members point to.
    _strings: Vec<[CString; 3]>,
}

// SAFETY: the pointers lead into `_strings`, which is never changed and whose texts do not move.
unsafe impl Send for MembersObject {}
// SAFETY: as above.
unsafe impl Sync for MembersObject {}

impl MembersObject {
    pub fn new(members: &[Member]) -> MembersObject {
        // None of them can have a NUL.
        let string = |text: &String| CString::new(text.as_str()).unwrap_or_default();
        let texts = |member: &Member| [&member.address, &member.text, &member.problem].map(string);
        let strings: Vec<[CString; 3]> = members.iter().map(texts).collect();
        let members = members
            .iter()
            .zip(&strings)
            .map(|(member, [address, text, problem])| libraft_member {
                raft_id: member.raft_id,
                node_id: member.node_id,
                incarnation: member.incarnation.0,
                address: address.as_ptr(),
                role: member.role as i32,
                reserved0: 0,
                match_index: member.match_index,
                applied_index: member.applied_index,
                last_contact_ms: member.last_contact_ms,
                sent_snapshot_bytes: member.sent_snapshot_bytes,
                sent_snapshot_total_bytes: member.sent_snapshot_total_bytes,
                different_at_index: member.different_at_index,
                text: text.as_ptr(),
                machine_version: member.machine_version,
                feature_level: member.feature_level,
                problem: problem.as_ptr(),
            })
            .collect();
        MembersObject { members, _strings: strings }
    }
}

impl Handle for libraft_members {
    type Object = MembersObject;
    const NOUN: &'static str = "list of members";
    const KIND: u8 = 6;

    fn table(tables: &Tables) -> &Table<MembersObject> {
        &tables.members
    }
}

/// Gets the current members of the group, as far as this node knows them.
///
/// **Threads**: any thread; never blocks for long.
/// **Ownership**: the caller owns `*members`, and frees it with libraft_members_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_members(
    group: *const libraft_group,
    members: *mut *mut libraft_members,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let out = Out::required(members, "members")?;
            let members = handle::get(group)?.group.members()?;
            out.set(handle::insert(MembersObject::new(&members))?);
            Ok(())
        })
    }
}

/// The number of members in the list; 0 if `members` is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_members_count(members: *const libraft_members) -> usize {
    boundary::value(0, || handle::get(members).map_or(0, |members| members.members.len()))
}

/// The member at `position`, which counts from 0. NULL if there is no such member, or if `members`
/// is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the member belongs to the list, and is valid until libraft_members_free.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_members_at(
    members: *const libraft_members,
    position: usize,
) -> *const libraft_member {
    boundary::value(std::ptr::null(), || {
        let members = handle::get(members).ok();
        let member = members.as_ref().and_then(|members| members.members.get(position));
        member.map_or(std::ptr::null(), |member| &raw const *member)
    })
}

/// Frees a list of members. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle. The members in it become invalid.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_members_free(members: *mut libraft_members) {
    boundary::value((), || drop(handle::take(members)));
}

/// Changes the membership: all `count` steps take effect together, or none. The call completes when
/// the new membership has taken effect. Any member may make the call: a follower forwards it to the
/// leader, up to 16 at a time on each node.
///
/// Before a node can be added, it must be running, and the group must be started on it with an
/// empty list of `initial_members`. For example, this replaces node 3 by node 4:
///
/// ```c
/// libraft_change steps[2] = {
///     {.kind = LIBRAFT_CHANGE_ADD_VOTER, .node_id = 4, .address = "10.0.0.4:4001"},
///     {.kind = LIBRAFT_CHANGE_REMOVE, .node_id = 3},
/// };
/// libraft_group_change_membership(group, steps, 2, &completer, NULL, &error);
/// ```
///
/// The leader makes the change only when it is safe: the new voters must have caught up, and a
/// majority of the future voters must respond. The timeout is paused while a new voter makes
/// progress, and while a snapshot is on its way to it, unless that stalls for
/// `snapshot_transfer_timeout_ms`, or repeated attempts get no further. After the group's
/// `proposal_timeout_ms`, the call completes with LIBRAFT_ERR_TIMEOUT, and the message says what is
/// missing. Then, or if the leadership moves meanwhile, nodes that were to become voters may be
/// learners.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the changes are copied. The call completes once, possibly before this function
/// returns.
/// **Errors**: if this function fails, the call does not complete. It fails with
/// LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_BUSY, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the
/// error that stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE,
/// LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may
/// carry LIBRAFT_ERR_NO_LEADER, LIBRAFT_ERR_NOT_LEADER if the leadership moves meanwhile,
/// LIBRAFT_ERR_FORMING, LIBRAFT_ERR_MEMBERSHIP_BUSY, LIBRAFT_ERR_MEMBERSHIP_INVALID (also for any
/// change of a group that a catalog has created), LIBRAFT_ERR_UNKNOWN_MEMBER,
/// LIBRAFT_ERR_OVERWRITTEN, LIBRAFT_ERR_UNREACHABLE if the connection to the leader fails or a node
/// to be added does not respond, LIBRAFT_ERR_HANDSHAKE_REFUSED if that is not the expected node,
/// LIBRAFT_ERR_TIMEOUT, and the error that stopped the group.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_change_membership(
    group: *mut libraft_group,
    changes: *const libraft_change,
    count: usize,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let changes = read_changes(changes, count)?;
            let destination = Destination::read(completer, user_data, 1)?;
            destination.submit(group.group.change_membership(changes))
        })
    }
}

/// Like libraft_group_change_membership, but waits until the new membership has taken effect.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the changes are copied.
/// **Errors**: as libraft_group_change_membership and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_change_membership_wait(
    group: *mut libraft_group,
    changes: *const libraft_change,
    count: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let changes = read_changes(changes, count)?;
            wait::until_done(
                "libraft_group_change_membership_wait",
                group.group.change_membership(changes),
            )?;
            Ok(())
        })
    }
}

/// Transfers leadership to another voter. The call completes when another member leads the group.
/// That one keeps the leadership, whatever its `priority`, until it fails, stops or is drained.
/// Only the leader can make this call.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred. The call completes once, possibly before this function returns.
/// **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
/// LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
/// LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_NOT_LEADER, LIBRAFT_ERR_NO_LEADER,
/// LIBRAFT_ERR_FORMING, LIBRAFT_ERR_UNKNOWN_MEMBER, LIBRAFT_ERR_MEMBERSHIP_INVALID if the node does
/// not vote, LIBRAFT_ERR_BUSY if another transfer is in progress, LIBRAFT_ERR_TIMEOUT if the
/// transfer takes longer than an election timeout, and the error that stopped the group.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_transfer_leadership(
    group: *mut libraft_group,
    to_node_id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let destination = Destination::read(completer, user_data, 1)?;
            destination.submit(group.group.transfer_leadership(to_node_id))
        })
    }
}

/// Like libraft_group_transfer_leadership, but waits until another member leads the group.
///
/// **Threads**: any thread, but not in a callback. Blocks for an election timeout at most.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_group_transfer_leadership and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_transfer_leadership_wait(
    group: *mut libraft_group,
    to_node_id: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            wait::until_done(
                "libraft_group_transfer_leadership_wait",
                group.group.transfer_leadership(to_node_id),
            )?;
            Ok(())
        })
    }
}

/// # Safety
/// The array has `count` changes, whose addresses are NULL or end with a NUL.
unsafe fn read_changes(changes: *const libraft_change, count: usize) -> Result<Vec<Change>> {
    // SAFETY: the caller guarantees it.
    let changes = unsafe { boundary::array(changes, count, "changes") }?;
    if changes.is_empty() {
        return Err(boundary::invalid("a membership change needs at least one step"));
    }
    // SAFETY: the caller guarantees it.
    changes.iter().map(|change| unsafe { read_change(change) }).collect()
}

/// # Safety
/// The address is NULL or ends with a NUL.
unsafe fn read_change(change: &libraft_change) -> Result<Change> {
    if change.reserved != 0 {
        return Err(boundary::invalid("the reserved field of a change must be 0"));
    }
    let kind = ChangeKind::from_number(change.kind)
        .ok_or_else(|| boundary::invalid(format!("there is no kind of change {}", change.kind)))?;
    let address = if kind.has_address() {
        // SAFETY: the caller guarantees it.
        unsafe { boundary::text(change.address, "the address of a change") }?
    } else {
        String::new()
    };
    let (incarnation, force) = (Uuid(change.incarnation), change.force != 0);
    Ok(Change { address, incarnation, force, ..Change::new(kind, change.node_id) })
}
