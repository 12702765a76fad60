//! What the event loop publishes for other threads: the status, and the facts behind health and
//! metrics.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::health;
use crate::diagnostics::counters::{Counters, Histogram};
use crate::diagnostics::metrics::NodeMetrics;
use crate::os::lock::Mutex;
use crate::types::ids::{GroupId, NodeId};
use crate::types::message::PeerIdentity;
use crate::types::problem::Problem;
use crate::types::status::NodeStatus;

pub(crate) struct Monitor {
    status: Mutex<NodeStatus>,
    observations: Mutex<Observations>,
    /// A caller has asked for the free space, so the next tick measures it.
    wants_free_space: AtomicBool,
    /// Time to write and sync the log.
    sync_times: Histogram,
    /// Round-trip time to each peer.
    round_trips: Mutex<BTreeMap<NodeId, Histogram>>,
    listed_nodes: Mutex<BTreeMap<NodeId, String>>,
    unlisted_nodes: Mutex<BTreeMap<NodeId, String>>,
    /// What the listed nodes have last said, even if they are away by now.
    zones: Mutex<BTreeMap<NodeId, String>>,
}

/// As of the last tick.
#[derive(Clone)]
pub(super) struct Observations {
    /// When the event loop last gave the replicas a tick.
    pub ticked_at: Instant,
    /// Groups that are not running here, each with the leader that considers this node a member.
    pub missed_groups: Vec<(GroupId, NodeId)>,
    /// The nodes that are connected and were heard recently, and whether their logs have space.
    pub reachable_nodes: Vec<(PeerIdentity, bool)>,
    /// The members' nodes that have not shown for an election timeout that they hear this one.
    pub silent_nodes: Vec<NodeId>,
    /// The last node that dialed an earlier data directory of this one, and when.
    pub caller_of_earlier_directory: Option<(PeerIdentity, Instant)>,
    /// Work that has failed temporarily and is being retried.
    pub shortages: Vec<String>,
    /// The last node that claimed, without causing a mark, that the data directory was rolled back,
    /// and when.
    pub rollback_claim: Option<(NodeId, Instant)>,
    /// Why the last audit of the snapshot directory has failed.
    pub audit_failure: Option<String>,
    /// See `Transport::loopback_problem`.
    pub loopback: Option<Problem>,
}

impl Monitor {
    pub(super) fn new(status: NodeStatus, now: Instant) -> Monitor {
        Monitor {
            status: Mutex::new(status),
            observations: Mutex::new(Observations {
                ticked_at: now,
                missed_groups: Vec::new(),
                reachable_nodes: Vec::new(),
                silent_nodes: Vec::new(),
                caller_of_earlier_directory: None,
                shortages: Vec::new(),
                rollback_claim: None,
                audit_failure: None,
                loopback: None,
            }),
            wants_free_space: AtomicBool::new(false),
            sync_times: Histogram::default(),
            round_trips: Mutex::default(),
            listed_nodes: Mutex::default(),
            unlisted_nodes: Mutex::default(),
            zones: Mutex::default(),
        }
    }

    pub(super) fn status(&self) -> NodeStatus {
        self.status.lock().clone()
    }

    pub(super) fn is_log_full(&self) -> bool {
        self.status.lock().full
    }

    pub(super) fn observations(&self) -> Observations {
        self.observations.lock().clone()
    }

    /// A node that can be reached, and whether its log has space.
    pub(super) fn reachable(&self, node_id: NodeId) -> Option<(PeerIdentity, bool)> {
        self.observations.lock().reachable_nodes.iter().copied().find(|it| it.0.node_id == node_id)
    }

    pub(super) fn zone(&self, node_id: NodeId) -> String {
        self.zones.lock().get(&node_id).cloned().unwrap_or_default()
    }

    pub(super) fn is_silent(&self, node_id: NodeId) -> bool {
        self.observations.lock().silent_nodes.contains(&node_id)
    }

    /// The other members of all groups, and their addresses.
    pub(crate) fn listed_nodes(&self) -> BTreeMap<NodeId, String> {
        self.listed_nodes.lock().clone()
    }

    /// The nodes that are connected to this one although they are in none of its groups.
    pub(crate) fn unlisted_nodes(&self) -> BTreeMap<NodeId, String> {
        self.unlisted_nodes.lock().clone()
    }

    pub(super) fn with_metrics<T>(
        &self,
        counters: &Counters,
        read: impl FnOnce(&NodeMetrics) -> T,
    ) -> T {
        let sync = &self.sync_times;
        let round_trips = &self.round_trips.lock();
        read(&NodeMetrics { counters, sync, round_trips })
    }

    /// Requests a measurement of the free space for the next status. Measuring may block, so this
    /// call does not wait for it.
    pub(crate) fn refresh_free_space(&self) {
        self.wants_free_space.store(true, Ordering::Relaxed);
    }

    pub(super) fn note_tick(&self, now: Instant) {
        self.observations.lock().ticked_at = now;
    }
}

/// For the event loop.
impl Monitor {
    pub fn publish(&self, update: impl FnOnce(&mut NodeStatus)) {
        update(&mut self.status.lock());
    }

    /// Whether the free space was asked for since the last call.
    pub fn wants_free_space(&self) -> bool {
        self.wants_free_space.swap(false, Ordering::Relaxed)
    }

    pub fn observe_sync(&self, length: Duration) {
        self.sync_times.observe(length);
    }

    pub fn observe_round_trip(&self, node_id: NodeId, length: Duration) {
        self.round_trips.lock().entry(node_id).or_default().observe(length);
    }

    pub fn set_missed_groups(&self, groups: Vec<(GroupId, NodeId)>) {
        self.observations.lock().missed_groups = groups;
    }

    pub fn set_reachable_nodes(&self, nodes: Vec<(PeerIdentity, bool)>) {
        self.observations.lock().reachable_nodes = nodes;
    }

    pub fn set_silent_nodes(&self, nodes: Vec<NodeId>) {
        self.observations.lock().silent_nodes = nodes;
    }

    pub fn record_caller_of_earlier_directory(&self, peer: PeerIdentity, now: Instant) {
        self.observations.lock().caller_of_earlier_directory = Some((peer, now));
    }

    pub fn set_listed_nodes(&self, nodes: BTreeMap<NodeId, String>) {
        self.zones.lock().retain(|node_id, _| nodes.contains_key(node_id));
        *self.listed_nodes.lock() = nodes;
    }

    pub fn set_zone(&self, node_id: NodeId, zone: &str) {
        if self.listed_nodes.lock().contains_key(&node_id) {
            zone.clone_into(self.zones.lock().entry(node_id).or_default());
        }
    }

    pub fn set_unlisted_nodes(&self, nodes: BTreeMap<NodeId, String>) {
        *self.unlisted_nodes.lock() = nodes;
    }

    pub fn replace_loopback(&self, problem: Option<Problem>) -> Option<Problem> {
        std::mem::replace(&mut self.observations.lock().loopback, problem)
    }

    pub fn replace_shortages(&self, shortages: Vec<String>) -> Vec<String> {
        std::mem::replace(&mut self.observations.lock().shortages, shortages)
    }

    pub fn replace_audit_failure(&self, failure: Option<String>) -> Option<String> {
        std::mem::replace(&mut self.observations.lock().audit_failure, failure)
    }

    pub fn does_audit_fail(&self) -> bool {
        self.observations.lock().audit_failure.is_some()
    }

    pub fn record_rollback_claim(&self, by: NodeId, now: Instant) {
        let before = self.observations.lock().rollback_claim.replace((by, now));
        if before.is_none_or(|(_, at)| now.saturating_duration_since(at) > health::CLAIM_LASTS) {
            tracing::error!("{}", health::rollback_claim(by));
        }
    }
}
