//! Stopped nodes: inspect, verify and repair their directories.

use std::ffi::c_char;

use libraft::stopped::{self, Inspection, Inventory, Plan, StoppedGroup};
use libraft::{NodeOptions, Result};

use crate::arena::{Arena, Record};
use crate::base::error::libraft_error;
use crate::base::libraft_member;
use crate::base::libraft_node_options;
use crate::boundary::{self, Out};
use crate::callback;

/// What a stopped node would find at its next start.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_stopped_node {
    pub struct_size: usize,
    /// The name of the cluster.
    pub cluster: *const c_char,
    /// The node's id.
    pub node_id: u64,
    /// Identifies the data directory.
    pub incarnation: *const c_char,
    /// Why the node does not start, if a member has reported its directory as rolled back,
    /// copied or lost; otherwise empty.
    pub mark: *const c_char,
    /// The groups that the node holds, by ascending id.
    pub groups: *const *const libraft_stopped_group,
    pub groups_count: usize,
}

/// A group in the directory of a stopped node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_stopped_group {
    pub struct_size: usize,
    /// The group's id.
    pub group_id: u64,
    /// The members, as far as this node knows them. Their progress is not known.
    pub members: *const *const libraft_member,
    pub members_count: usize,
    /// Identifies the formation of the group.
    pub formation: *const c_char,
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
    /// 1 if the node waits to be added to the group.
    pub waits_to_be_added: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for StoppedGroup {
    type Raw = libraft_stopped_group;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.group_id = self.group_id;
        raw.members = arena.records(&self.members);
        raw.members_count = self.members.len();
        raw.formation = arena.text(self.formation.to_string());
        raw.recoveries = self.former_formations.len() as u64;
        raw.term = self.term;
        raw.commit_index = self.commit_index;
        raw.first_index = self.first_index;
        raw.last_index = self.last_index;
        raw.last_term = self.last_term;
        raw.snapshot_index = self.snapshots.last().map_or(0, |(index, _)| *index);
        raw.lacks_snapshot = self.lacks_snapshot.into();
        raw.waits_to_be_added = (self.raft_id == 0).into();
    }
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for Inspection {
    type Raw = libraft_stopped_node;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.cluster = arena.text(&self.cluster);
        raw.node_id = self.node_id;
        raw.incarnation = arena.text(self.incarnation.to_string());
        raw.mark = arena.text(self.mark.as_deref().unwrap_or_default());
        raw.groups = arena.records(&self.groups);
        raw.groups_count = self.groups.len();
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
    let options = unsafe { boundary::read(options) }?;
    callback::refuse_to_block(function).map(|()| options)
}

/// Describes a stopped node and its groups, as `raftctl inspect` does. It writes neither to the
/// directories nor to the checkpoint store. Free `*node` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_inspect(
    options: *const libraft_node_options,
    node: *mut *const libraft_stopped_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(node, "node")?;
            let found = stopped::inspect(&read_options("libraft_stopped_inspect", options)?)?;
            out.set(Arena::give(|arena| arena.record(&found)));
            Ok(())
        })
    }
}

/// Reads and checks every entry of a stopped node, and every snapshot in its snapshot directory, as
/// `raftctl verify` does. It writes nothing. Fails with LIBRAFT_ERR_CORRUPTED, whose message has a
/// line for each damaged part.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_verify(
    options: *const libraft_node_options,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || stopped::verify(&read_options("libraft_stopped_verify", options)?))
    }
}

/// Describes a stopped node for libraft_stopped_plan, as `raftctl recover inventory` does. It
/// writes nothing. `*inventory` is the text of a file; free it with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_inventory(
    options: *const libraft_node_options,
    inventory: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(inventory, "inventory")?;
            let found = stopped::inventory(&read_options("libraft_stopped_inventory", options)?)?;
            out.set(Arena::give(|arena| arena.text(found.encode())));
            Ok(())
        })
    }
}

/// Plans the recovery from a lost majority, as `raftctl recover plan` does. It takes the
/// inventories of all surviving nodes and the ids of the `lost` ones, and touches no directory.
/// `*plan` is the text of a file; free it with libraft_free.
///
/// Fails with LIBRAFT_ERR_UNKNOWN_MEMBER if a member has no inventory and is not named as lost.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_plan(
    inventories: *const *const c_char,
    inventories_count: usize,
    lost: *const u64,
    lost_count: usize,
    plan: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(plan, "plan")?;
            let mut decoded = Vec::new();
            for text in boundary::array(inventories, inventories_count, "inventories")? {
                decoded.push(Inventory::decode(boundary::borrowed_text(*text, "an inventory")?)?);
            }
            let made = stopped::plan(&decoded, boundary::array(lost, lost_count, "lost")?)?;
            out.set(Arena::give(|arena| arena.text(made.encode())));
            Ok(())
        })
    }
}

/// Says what a plan keeps, what may be lost, and what needs a backup, in text for the operator.
/// Free `*description` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_describe_plan(
    plan: *const c_char,
    description: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(description, "description")?;
            let plan = Plan::decode(boundary::borrowed_text(plan, "plan")?)?;
            out.set(Arena::give(|arena| arena.text(plan.to_string())));
            Ok(())
        })
    }
}

/// Applies a plan to a stopped node and lifts its `mark`, as `raftctl recover apply` does. The
/// change is durable when this returns. It is safe to repeat. If it is interrupted, the node does
/// not start until it was repeated.
///
/// This can lose acknowledged writes: those that only the lost nodes have. It asks no question, so
/// show the operator the result of libraft_stopped_describe_plan first, and have them confirm that
/// no lost node can start. Fails with LIBRAFT_ERR_INVALID_ARGUMENT, and changes nothing, if the
/// plan was not made from this directory as it is now.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_stopped_apply(
    options: *const libraft_node_options,
    plan: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let options = read_options("libraft_stopped_apply", options)?;
            stopped::apply(&options, &Plan::decode(boundary::borrowed_text(plan, "plan")?)?)
        })
    }
}

/// Deletes a stopped node's data of a group, as `raftctl forget-group` does. If the group has
/// formed, the node never forms it again, and can only join as a new member. The deletion is
/// durable when this returns.
///
/// A group that has formed requires 1 as `force`; otherwise pass 0. That can lose acknowledged
/// writes: use it only if the node was removed from the group.
#[unsafe(no_mangle)]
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
#[unsafe(no_mangle)]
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
