//! The replicas that are arriving on this node or being deleted. Their problems do not fail its
//! health, or each creation would take all of the group's nodes out of service at once.
//!
//! A replica arrives only if the catalog gives it to a node that has caught up. Those that the node
//! had before, also in an earlier directory, count from the start.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::state::{CatalogState, GroupRecord};
use crate::runtime::{GroupHandle, NodeHandle};
use crate::types::charter::Generation;
use crate::{GroupId, NodeId, Role};

/// A start or a deletion that has taken this long fails the health of its node.
pub const TRANSIT_LENGTH_MAX: Duration = Duration::from_secs(5);

/// The replicas that the catalog has given this node.
#[derive(Default)]
pub struct ReplicasInTransit(BTreeMap<GroupId, AssignedReplica>);

#[derive(Clone, Copy)]
struct AssignedReplica {
    generation: Generation,
    arrival: Option<PendingArrival>,
}

#[derive(Clone, Copy)]
struct PendingArrival {
    since: Instant,
    /// It joins a group that exists, and that has not settled since.
    is_move: bool,
}

impl ReplicasInTransit {
    /// The records of `changed` may have changed. `now` is `None` unless the node had caught up
    /// before that.
    pub fn update(
        &mut self,
        state: &CatalogState,
        node_id: NodeId,
        changed: &BTreeSet<GroupId>,
        now: Option<Instant>,
    ) {
        for &group_id in changed {
            let Some(record) = state.record(group_id).filter(|it| it.is_on(node_id)) else {
                self.0.remove(&group_id);
                continue;
            };
            let generation = record.charter.generation;
            let arrival = now.map(|since| PendingArrival { since, is_move: !record.is_forming() });
            let given = self.0.entry(group_id).or_insert(AssignedReplica { generation, arrival });
            if given.generation != generation {
                *given = AssignedReplica { generation, arrival };
            }
            if let Some(arrival) = &mut given.arrival {
                arrival.is_move &= !record.is_settled();
            }
        }
    }

    /// Whether the group already listed this node when that caught up, perhaps with an earlier
    /// directory. Other members rely on such a replica.
    pub fn is_old(&self, group_id: GroupId, record: &GroupRecord) -> bool {
        let given = self.0.get(&group_id);
        given.is_some_and(|it| it.generation == record.charter.generation && it.arrival.is_none())
    }

    /// The groups whose replicas are in transit at `now`, and have not failed on their way.
    pub fn groups(
        &self,
        state: &CatalogState,
        node: &NodeHandle,
        now: Instant,
    ) -> BTreeSet<GroupId> {
        let node_id = node.identity().node_id;
        let is_arriving = |&(&group_id, given): &(&GroupId, &AssignedReplica)| {
            let Some(PendingArrival { since, is_move }) = given.arrival else { return false };
            let is_recent = now.saturating_duration_since(since) < TRANSIT_LENGTH_MAX;
            // A transfer takes as long as it must. The leader reports one that has stalled.
            let is_awaited = is_move
                && state.record_of(group_id, given.generation).is_some_and(|record| {
                    record.member_ids().contains(&node_id) && record.problem().is_empty()
                });
            let is_on_its_way = |replica: Arc<GroupHandle>| {
                let lacks_vote = matches!(replica.status().role, Role::Forming | Role::Learner);
                let has_started = replica.has_started();
                has_started.is_ok_and(|has| is_recent && !has || is_awaited && lacks_vote)
            };
            (is_recent || is_awaited) && node.group(group_id).is_none_or(is_on_its_way)
        };
        let is_deleted = |(group_id, generation): &(GroupId, Generation)| {
            node.group(*group_id).is_none_or(|replica| replica.generation() == *generation)
        };
        let arriving = self.0.iter().filter(is_arriving).map(|(group_id, _)| *group_id);
        let deleted = state.evictions_of(node_id).filter(is_deleted);
        arriving.chain(deleted.map(|(group_id, _)| group_id)).collect()
    }
}
