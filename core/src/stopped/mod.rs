//! Experimental: inspects, verifies and repairs the directory of a stopped node, as the commands of
//! `raftctl` with the same names do. A program with a [`CheckpointStore`](crate::CheckpointStore)
//! must offer these calls to its operators, because `raftctl` cannot open that store.
//!
//! Each function takes the options with which the node is opened. It uses the directories, the
//! `checkpoint_store` and the `log_file_system`, and never calls a `snapshot_storage`. If `cluster`
//! or `node_id` is set, it must match the directory. `docs/runbooks/majority-is-lost.md` describes
//! the procedure of [`inventory()`], [`plan()`] and [`apply()`], and `docs/runbooks` has the other
//! repairs.
//!
//! **Threads**: any thread. The functions block, and no node can open the directory meanwhile.
//!
//! **Errors** of all functions: `NotFound` if the directory holds no node; `DirectoryInUse` if the
//! node is running; those of [`Node::open`](crate::Node::open) about the directory; `Forked`. The
//! repairs fail with `PermissionDenied` if this process is root and the node ran as another user.

use crate::options::NodeOptions;
use crate::runtime::catch_panic;
use crate::types::error::Result;
use crate::types::ids::{GroupId, NodeId, Uuid};

mod apply;
mod holders;
mod inventory;
mod node;
mod plan;
mod planner;
mod read_only;
mod report;
mod survivors;
#[cfg(test)]
mod tests;
mod text_file;

pub use inventory::Inventory;
pub use node::StoppedGroup;
pub use plan::Plan;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use plan::{Decision, RecoveryAction};
pub use planner::plan;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub use {node::StoppedNode, read_only::ReadOnlyNode};

/// What a stopped node would find at its next start.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Inspection {
    /// The name of the cluster.
    pub cluster: String,
    /// The node's id.
    pub node_id: NodeId,
    /// Identifies the data directory.
    pub incarnation: Uuid,
    /// Why the node does not start, if a member has reported its directory as rolled back,
    /// copied or lost.
    pub mark: Option<String>,
    /// The groups that the node holds, by ascending id.
    pub groups: Vec<StoppedGroup>,
}

/// Describes the node and its groups. Writes neither to the directories nor to the store.
///
/// **Errors**: `NoSpace` if the node uses sled, and a copy of it does not fit into `TMPDIR`.
pub fn inspect(options: &NodeOptions) -> Result<Inspection> {
    read(options, |node| {
        let identity = node.identity().clone();
        Ok(Inspection {
            cluster: identity.cluster,
            node_id: identity.node_id,
            incarnation: identity.incarnation,
            mark: node.mark()?.map(|mark| mark.to_string()),
            groups: node.groups()?,
        })
    })
}

/// Reads and checks every entry, and every snapshot in the snapshot directory. Like [`inspect`], it
/// writes nothing.
///
/// **Errors**: `Corrupted`, whose message has a line for each damaged part; as [`inspect`].
pub fn verify(options: &NodeOptions) -> Result<()> {
    read(options, |node| {
        let damage = node.verify(&mut |_| {}).into_iter().chain(node.groups().err());
        let all = damage.reduce(|mut all, error| {
            all.message = format!("{all}\n{error}");
            all
        });
        all.map_or(Ok(()), Err)
    })
}

/// Describes the directory for [`plan()`]. Like [`inspect`], it writes nothing.
///
/// **Errors**: `InvalidArgument` if an [`apply()`] was interrupted; `Corrupted`; as [`inspect`].
pub fn inventory(options: &NodeOptions) -> Result<Inventory> {
    read(options, |node| node.inventory())
}

/// Applies this node's part of a plan, and lifts its [mark](Inspection::mark). Durable on return.
/// It is safe to repeat. If it is interrupted, the node does not start until it was repeated.
///
/// **This can lose acknowledged writes**: those that only the lost nodes have. It asks no question,
/// so show the plan to the operator first, and have them confirm that no lost node can start.
///
/// **Errors**: `InvalidArgument`, which changes nothing, if the plan was not made from this
/// directory as it is now.
pub fn apply(options: &NodeOptions, plan: &Plan) -> Result<()> {
    repair(options, |node| node.apply(plan).map(drop))
}

/// Deletes this node's data of a group. If the group has formed, the node never forms it again, and
/// can only join as a new member. Durable on return.
///
/// **With `force`, this can lose acknowledged writes.** Use it only if the node was removed from
/// the group.
///
/// If a catalog has deleted the replica, and its callback `delete` has yet to succeed, this records
/// that the caller has deleted the program's state instead. That needs `force` too.
///
/// **Errors**: `GroupNotFound`; `MembershipInvalid` if the group has formed and `force` is not set.
pub fn forget_group(options: &NodeOptions, group_id: GroupId, force: bool) -> Result<()> {
    repair(options, |node| node.forget_group(group_id, force))
}

/// Lets a node start although its directory has a [mark](Inspection::mark). Durable on return.
///
/// **This can lose acknowledged writes**, unless the member that caused the mark was wrong.
pub fn lift_mark(options: &NodeOptions) -> Result<()> {
    repair(options, node::StoppedNode::lift_mark)
}

fn read<T>(
    options: &NodeOptions,
    query: impl FnOnce(&read_only::ReadOnlyNode) -> Result<T>,
) -> Result<T> {
    catch_panic("reading the directory", || query(&read_only::ReadOnlyNode::open(options)?))
}

fn repair(
    options: &NodeOptions,
    change: impl FnOnce(&mut node::StoppedNode) -> Result<()>,
) -> Result<()> {
    catch_panic("the repair", || {
        let mut node = node::StoppedNode::open(options)?;
        let changed = change(&mut node);
        changed.and(node.close())
    })
}
