//! The calls of a catalog.

use libraft::catalog::{CatalogGroup, GroupSpec};
use libraft::{GroupId, NodeId, Pending};

use super::{Group, WAIT_TIMEOUT};

/// Experimental: this may change in any release. The catalog of a cluster, which creates, moves and
/// deletes groups while the cluster runs. See `docs/guides/groups.md`.
///
/// Any node can make any call, if a majority of the catalog's voters runs. A call fails if it makes
/// no progress for `proposal_timeout_ms`; by default it has no other timeout. After an error with
/// an unknown outcome, the decision may be recorded, and the nodes then carry it out.
#[derive(Clone)]
pub struct Catalog {
    group: Group,
    inner: libraft::Catalog,
}

impl Catalog {
    /// The catalog's own group. Change its members to add a node to the cluster, or to remove one
    /// that has no replicas.
    #[doc(alias = "property")]
    pub fn group(&self) -> Group {
        self.group.clone()
    }

    /// Completes when the catalog has caught up on this node, and has started the node's groups.
    /// Fails with [`Code::OpenFailed`] if the factory has. The default timeout is 30 seconds.
    pub fn wait_ready(&self) -> Pending<'_, ()> {
        self.inner.wait_ready(WAIT_TIMEOUT)
    }

    /// Creates a group, which begins empty or from a backup. Completes when it has a leader, and
    /// runs on this node if that is a member. Members that are down start it when they return.
    ///
    /// Fails with [`Code::BackupsExist`] if its id has backups but `backup` is not the newest; with
    /// the error of the catalog's `backup_to` if that, or the backup, cannot be read;
    /// [`Code::GroupExists`]; [`Code::UnknownMember`] for a node outside the catalog;
    /// [`Code::Unreachable`] if no majority of the members runs; [`Code::NoSpace`].
    pub fn create_group(&self, spec: GroupSpec) -> Pending<'_, CatalogGroup> {
        self.inner.create_group(spec)
    }

    /// Moves a group's replica. Completes when the new member has the state and votes, and the old
    /// one is removed. To abandon a move that cannot complete, move the replica back.
    ///
    /// Fails with [`Code::GroupNotFound`], [`Code::UnknownMember`] or [`Code::MembershipInvalid`];
    /// [`Code::Overwritten`] if another call has undone the move.
    pub fn move_replica(
        &self,
        group_id: GroupId,
        from_node: NodeId,
        to_node: NodeId,
    ) -> Pending<'_, CatalogGroup> {
        self.inner.move_replica(group_id, from_node, to_node)
    }

    /// Like `move_replica`, for any new set of members, also a larger or a smaller one.
    pub fn set_members(
        &self,
        group_id: GroupId,
        members: Vec<NodeId>,
    ) -> Pending<'_, CatalogGroup> {
        self.inner.set_members(group_id, members)
    }

    /// Deletes a group and its data for good. Completes when every member that this node can reach
    /// has deleted its replica. Backups stay. Fails with [`Code::GroupNotFound`].
    pub fn delete_group(&self, group_id: GroupId) -> Pending<'_, ()> {
        self.inner.delete_group(group_id)
    }

    /// All groups of the catalog, sorted by id. The read is linearizable.
    pub fn list_groups(&self) -> Pending<'_, Vec<CatalogGroup>> {
        self.inner.list_groups()
    }
}

#[doc(hidden)]
impl Catalog {
    pub(super) fn new(group: Group, inner: libraft::Catalog) -> Catalog {
        Catalog { group, inner }
    }
}
