//! Inspects, verifies and repairs the directory of a stopped node, as the commands of `raftctl`
//! with the same names do. A program with a [`CheckpointStore`](crate::CheckpointStore) must offer
//! these calls to its operators, because `raftctl` cannot open that store.
//!
//! Each function takes the options with which the node is opened. It uses the directories and the
//! `checkpoint_store`, and never calls a `snapshot_storage`. If `cluster` or `node_id` is set, it
//! must match the directory. See `docs/operations.md` for when to use which repair.
//!
//! **Threads**: any thread. The functions block, and no node can open the directory meanwhile.
//!
//! **Errors** of all functions: `NotFound` if the directory holds no node; `DirectoryInUse` if the
//! node is running; those of [`Node::open`](crate::Node::open) about the directory; `Forked`. The
//! repairs fail with `PermissionDenied` if this process is root and the node ran as another user.

use crate::options::NodeOptions;
use crate::types::error::Result;
use crate::types::ids::{GroupId, NodeId, Uuid};

mod node;
mod read_only;

pub use node::StoppedGroup;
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
    /// Why the node does not start, if a member has reported its directory as rolled back or
    /// copied.
    pub mark: Option<String>,
    /// The groups that the node holds, by ascending id.
    pub groups: Vec<StoppedGroup>,
}

/// Describes the node and its groups. Writes neither to the directories nor to the store.
///
/// **Errors**: `NoSpace` if the node uses sled, and a copy of it does not fit into `TMPDIR`.
pub fn inspect(options: &NodeOptions) -> Result<Inspection> {
    let node = read_only::ReadOnlyNode::open(options)?;
    let identity = node.identity().clone();
    Ok(Inspection {
        cluster: identity.cluster,
        node_id: identity.node_id,
        incarnation: identity.incarnation,
        mark: node.mark()?.map(|mark| mark.to_string()),
        groups: node.groups()?,
    })
}

/// Reads and checks every entry, and every snapshot in the snapshot directory. Like [`inspect`], it
/// writes nothing.
///
/// **Errors**: `Corrupted`, whose message has a line for each damaged part; as [`inspect`].
pub fn verify(options: &NodeOptions) -> Result<()> {
    let node = read_only::ReadOnlyNode::open(options)?;
    let damage = node.verify(&mut |_| {}).into_iter().chain(node.groups().err());
    let all = damage.reduce(|mut all, error| {
        all.message = format!("{all}\n{error}");
        all
    });
    all.map_or(Ok(()), Err)
}

/// Makes this node the only member of a group that has permanently lost its majority. Durable on
/// return.
///
/// **This can lose acknowledged writes**: those that only other members have. It asks no question,
/// so show the operator the result of [`inspect`] first. Recover one node only: the one with the
/// highest `last_term`, and among those the highest `last_index`. The others are refused until they
/// have forgotten the group and were added again. A mark is lifted once every group of the
/// directory is recovered or forgotten.
///
/// **Errors**: `GroupNotFound`; `MembershipInvalid` if the node is not a member.
pub fn recover(options: &NodeOptions, group_id: GroupId) -> Result<()> {
    repair(options, |node| node.recover(group_id))
}

/// Deletes this node's data of a group. If the group has formed, the node never forms it again, and
/// can only join as a new member. Durable on return.
///
/// **With `force`, this can lose acknowledged writes.** Use it only if the node was removed from
/// the group, or the group was recovered without it.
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

fn repair(
    options: &NodeOptions,
    change: impl FnOnce(&mut node::StoppedNode) -> Result<()>,
) -> Result<()> {
    let mut node = node::StoppedNode::open(options)?;
    let changed = change(&mut node);
    changed.and(node.close())
}
