//! The health of a node: its own problems, and those of its replicas
//! (`replica/health/problems.rs`).

use std::sync::Arc;
use std::time::Duration;

use super::super::calls::group_handle::GroupHandle;
use super::super::handlers::HealthReport;
use super::super::supervisor::Job;
use crate::options::NodeOptions;
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::{GroupStatus, Health, MemberRole, NodeStatus};

/// How long a rollback claim affects this node's health. The claiming node repeats it at every
/// dial.
pub(super) const DOUBT_LASTS: Duration = Duration::from_secs(10);

pub(super) fn describe_rollback_claim(by: NodeId) -> String {
    format!(
        "node {by} has seen more of this data directory than it holds, so the directory is an older copy. Node {by} may run its groups \
         without this node: stop the clients and this node, and see \"When a directory is marked\" in docs/operations.md"
    )
}

/// The state of the parts of a node at one moment.
pub(super) struct NodeFacts<'a> {
    pub status: NodeStatus,
    pub options: &'a NodeOptions,
    pub is_closing: bool,
    /// Unix time in seconds.
    pub now_seconds: u64,
    /// Time since the replicas' last tick, which is also the age of their published state.
    pub since_tick: Duration,
    /// The last node that claimed, without causing a mark, that the data directory was rolled back,
    /// and how long ago.
    pub rollback_claim: Option<(NodeId, Duration)>,
    /// Work that has failed temporarily and is being retried.
    pub shortages: Vec<String>,
    /// Why the snapshot store is not open.
    pub storage_problem: Option<String>,
    /// Why the snapshot directory cannot be listed.
    pub audit_failure: Option<String>,
    /// The call of the program's checkpoint store that hangs.
    pub checkpoint_hang: Option<String>,
    /// The call of the snapshot storage that hangs, labelled with its method.
    pub storage_hang: Option<Job>,
    pub of_catalog: HealthReport,
    /// The groups in which this node is a voter, and which the program has not started since it
    /// opened the node.
    pub awaited_groups: Vec<GroupId>,
    /// The same for the groups of a catalog, which the program does not start itself.
    pub awaited_from_catalog: Vec<GroupId>,
    /// Other groups that are not running, each with the leader that considers this node a member.
    pub missed_groups: Vec<(GroupId, NodeId)>,
    /// The groups with an on-disk state machine that has outlasted its stop.
    pub lingering_groups: Vec<GroupId>,
    /// The nodes that are heard, each with its present directory.
    pub peers: Vec<PeerIdentity>,
}

/// To a replica, a member whose directory was replaced is only silent.
fn emptied_members(group: &GroupHandle, peers: &[PeerIdentity]) -> Vec<String> {
    let members = group.members();
    let is_emptied = |peer: &&PeerIdentity| {
        let of_node = || members.iter().filter(|member| member.node_id == peer.node_id);
        of_node().any(|it| it.role != MemberRole::Learner && it.incarnation != Uuid::default())
            && of_node().all(|member| member.incarnation != peer.incarnation)
    };
    let describe = |peer: &PeerIdentity| {
        format!(
            "node {} cannot answer for its member: it runs with another data directory",
            peer.node_id
        )
    };
    peers.iter().filter(is_emptied).map(describe).collect()
}

pub(super) fn of_node(facts: &NodeFacts<'_>, groups: &[Arc<GroupHandle>]) -> Health {
    let mut problems = facts.problems();
    let mut can_stop = !facts.is_stuck();
    let counts = |group_id: GroupId| !facts.of_catalog.in_transit.contains(&group_id);
    for group in groups {
        let (group_id, (mut of_group, group_can_stop)) = (group.options.group_id, group.health());
        can_stop &= group_can_stop;
        if of_group.is_empty() || !counts(group_id) {
            continue;
        }
        let lacks_leader = |it: GroupStatus| it.leader.is_none() && it.failure.is_none();
        if lacks_leader(group.status()) {
            of_group.extend(emptied_members(group, &facts.peers));
        }
        if facts.lingering_groups.contains(&group_id) {
            of_group.push(String::from(
                "a callback of its previous state machine still runs, or has abandoned work: if this \
                 lasts, restart the process",
            ));
        }
        problems.extend(of_group.iter().map(|problem| format!("group {group_id}: {problem}")));
    }
    problems.extend(facts.awaited_groups.iter().map(|group_id| {
        format!(
            "group {group_id}: this node is a voter, but the program has not started the group (if the node was removed from it, \
             `raftctl forget-group --force` deletes it)"
        )
    }));
    problems.extend(facts.awaited_from_catalog.iter().map(|group_id| {
        format!("group {group_id}: this node was a voter when it last ran, but the catalog has not started the group")
    }));
    let missed = facts.missed_groups.iter().filter(|(group_id, _)| counts(*group_id));
    problems.extend(missed.map(|(group_id, leader)| {
        format!(
            "group {group_id}: its leader, node {leader}, has this node as a member, but the group does not run here: \
             start it, unless a catalog does that, or remove the node from it"
        )
    }));
    if groups.is_empty() && !facts.is_closing {
        problems.push("no group runs on this node".to_string());
    }
    // Some bindings pass the problems as lines, and a message from the program may contain
    // newlines.
    let problems: Vec<String> = problems.iter().map(|problem| problem.replace('\n', " ")).collect();
    Health { healthy: problems.is_empty(), can_stop, problems }
}

impl NodeFacts<'_> {
    fn is_stuck(&self) -> bool {
        !self.is_closing && self.since_tick > 2 * self.options.election_timeout()
    }

    fn problems(&self) -> Vec<String> {
        let status = &self.status;
        let mut problems = Vec::new();
        if let Some(failure) = &status.failure {
            problems.push(format!("the node is out of service: {}", failure.message));
        }
        if self.is_closing {
            problems.push("the node was closed".to_string());
            return problems;
        }
        if self.is_stuck() {
            let seconds = self.since_tick.as_secs_f64();
            problems.push(format!("the event loop of the node has not run for {seconds:.1} s"));
        }
        let doubt =
            self.rollback_claim.filter(|(_, age)| *age <= DOUBT_LASTS && status.failure.is_none());
        problems.extend(doubt.map(|(by, _)| describe_rollback_claim(by)));
        problems.extend(self.shortages.iter().chain(&self.of_catalog.problems).cloned());
        if status.full && status.free_bytes < 2 * status.free_bytes_min {
            problems.push(format!(
                "the disk is full: new entries are refused, since the log cannot grow and leave \
                 {} MiB free",
                status.free_bytes_min.div_ceil(1 << 20)
            ));
        } else if status.full && self.shortages.is_empty() {
            // Usually the shortages name the write that has failed although the disk has space.
            problems.push("the log has no space left: new entries are refused".to_string());
        }
        if status.disk_wait_ms >= 1000 {
            problems.push(format!("the disk has not answered for {} ms", status.disk_wait_ms));
        }
        problems.extend(self.checkpoint_hang.clone());
        problems.extend(self.storage_problem.clone());
        problems.extend(self.audit_failure.clone());
        if let Some(call) = &self.storage_hang {
            let (method, seconds) = (call.label(), call.idle().as_secs());
            problems.push(format!(
                "the snapshot storage hangs: `{method}` has not returned for {seconds} s"
            ));
        }
        if (1..self.now_seconds).contains(&status.certificate_expires_seconds) {
            let message = "the certificate of this node has expired, so other nodes refuse new connections: replace it with \
                           `set_credentials`";
            problems.push(message.to_string());
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::GroupOptions;
    use crate::replica::Condition;

    fn health_with(change: impl FnOnce(&mut NodeFacts<'_>)) -> Health {
        let group = GroupHandle::new(1, GroupOptions::default(), 100);
        group.publish_condition(Condition { can_stop: true, ..Condition::default() });
        let mut facts = NodeFacts {
            status: NodeStatus { certificate_expires_seconds: 1_000, ..NodeStatus::default() },
            options: &NodeOptions::default(),
            is_closing: false,
            now_seconds: 1_000,
            since_tick: Duration::ZERO,
            rollback_claim: None,
            shortages: Vec::new(),
            storage_problem: None,
            audit_failure: None,
            checkpoint_hang: None,
            of_catalog: HealthReport::default(),
            awaited_groups: Vec::new(),
            awaited_from_catalog: Vec::new(),
            missed_groups: Vec::new(),
            lingering_groups: Vec::new(),
            peers: Vec::new(),
            storage_hang: None,
        };
        change(&mut facts);
        of_node(&facts, &[Arc::new(group)])
    }

    #[test]
    fn a_node_whose_certificate_has_expired_is_not_healthy() {
        assert!(health_with(|_| {}).healthy);
        let health = health_with(|facts| facts.now_seconds += 1);
        assert!(!health.healthy && health.problems[0].contains("has expired"), "{health:?}");
    }

    #[test]
    fn a_node_whose_event_loop_is_blocked_does_not_trust_what_it_last_knew() {
        let health = health_with(|facts| facts.since_tick = Duration::from_secs(3));
        assert!(!health.healthy && !health.can_stop, "{health:?}");
    }
}
