//! What this node knows of the others from their heartbeats: one for each pair of nodes, however
//! many groups they share. CockroachDB's store liveness is the model.
//!
//! A heartbeat also has a digest of the groups that sleep on both nodes. If a replica sleeps and
//! its partner does not, whatever the cause, the digests differ. They also do for a moment whenever
//! a group falls asleep or wakes. So they are divided into buckets. A bucket counts only if its
//! difference has not changed for a long time, or if it has not matched once for much longer.

use std::collections::BTreeMap;

use crate::deliberate::{Bug, is_on};
use crate::replica::{Liveness, NodeState, SleepTerms};
use crate::types::ids::NodeId;
use crate::types::message::{DIGEST_BUCKETS, NodeHeartbeat, PeerIdentity};

/// The groups of a bucket wake when it has had the same difference for this many election timeouts.
const MISMATCH_ELECTIONS: u64 = 3;
/// Or any difference for this many times as long. On a busy node, other groups keep changing it.
const CHANGING_MISMATCH_FACTOR: u32 = 20;

pub(super) struct LivenessTable {
    nodes: BTreeMap<NodeId, NodeLiveness>,
    election_ticks: u64,
    mismatches_max: u32,
    /// The ticks since the node was opened.
    now: u64,
    /// The log of this node has failed, or its disk hangs.
    has_disk_fault: bool,
}

#[derive(Default)]
struct NodeLiveness {
    /// The incarnation to which messages can be sent.
    connected: Option<PeerIdentity>,
    last: Option<ReceivedHeartbeat>,
    /// This node's side of the digest.
    digest: [u32; DIGEST_BUCKETS],
    sleepers: u64,
    mismatches: [Mismatch; DIGEST_BUCKETS],
}

/// How the two sides of a bucket differ.
#[derive(Clone, Copy, Default)]
struct Mismatch {
    difference: u32,
    /// How many heartbeats in a row have had this difference, and any.
    same: u32,
    any: u32,
}

#[derive(Clone, Copy)]
struct ReceivedHeartbeat {
    peer: PeerIdentity,
    boot_counter: u64,
    has_disk_fault: bool,
    is_full: bool,
    at: u64,
}

/// A set of buckets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Buckets(u32);

const _: () = assert!(DIGEST_BUCKETS <= u32::BITS as usize);

impl Buckets {
    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn contains(self, sleep: &SleepTerms) -> bool {
        self.0 >> bucket_of(sleep) & 1 != 0
    }
}

fn bucket_of(sleep: &SleepTerms) -> usize {
    (sleep.fingerprint >> u32::BITS) as usize % DIGEST_BUCKETS
}

impl LivenessTable {
    pub(super) fn new(election_ticks: u64, heartbeat_ticks: u64) -> LivenessTable {
        let mismatches_max = (MISMATCH_ELECTIONS * election_ticks / heartbeat_ticks) as u32;
        LivenessTable {
            nodes: BTreeMap::new(),
            election_ticks,
            mismatches_max,
            now: 0,
            has_disk_fault: false,
        }
    }

    pub(super) fn liveness(&self, node_id: NodeId) -> Liveness {
        let node = self.nodes.get(&node_id);
        let (connected, last) = node.map_or((None, None), |node| (node.connected, node.last));
        let silent_ticks = last.map_or(u64::MAX, |last| self.now - last.at);
        let recent = if silent_ticks < self.election_ticks { last } else { None };
        let state = match (connected, recent) {
            _ if self.has_disk_fault => NodeState::Uncertain,
            (None, None) => NodeState::Absent,
            (Some(peer), Some(last)) if last.peer == peer && !last.has_disk_fault => {
                NodeState::Live(peer.incarnation)
            }
            _ => NodeState::Uncertain,
        };
        Liveness { state, silent_ticks }
    }

    /// Whether the log of a node was full at its last heartbeat.
    pub(super) fn is_full(&self, node_id: NodeId) -> bool {
        self.nodes.get(&node_id).and_then(|node| node.last).is_some_and(|last| last.is_full)
    }

    /// Counts a tick. Returns the nodes that have just been silent for an election timeout.
    pub(super) fn tick(
        &mut self,
        has_disk_fault: bool,
        connected: impl Iterator<Item = PeerIdentity>,
    ) -> Vec<NodeId> {
        self.now += 1;
        self.has_disk_fault = has_disk_fault;
        for node in self.nodes.values_mut() {
            node.connected = None;
        }
        for peer in connected {
            self.nodes.entry(peer.node_id).or_default().connected = Some(peer);
        }
        let mut silent = Vec::new();
        let now = self.now;
        let election_ticks = self.election_ticks;
        self.nodes.retain(|node_id, node| {
            let silent_ticks = node.last.map_or(u64::MAX, |last| now - last.at);
            if silent_ticks == election_ticks && !is_on(Bug::SleepThroughSilence) {
                silent.push(*node_id);
            }
            node.connected.is_some() || node.sleepers > 0 || silent_ticks <= election_ticks
        });
        silent
    }

    /// Messages can be sent to this incarnation of a node, or to none.
    pub(super) fn set_connected(&mut self, node_id: NodeId, peer: Option<PeerIdentity>) {
        self.nodes.entry(node_id).or_default().connected = peer;
    }

    /// Whether a heartbeat shows that its node is back, has restarted or has a disk fault. Its
    /// groups must then wake before the heartbeat is recorded, which would vouch for the time in
    /// between.
    pub(super) fn must_wake_groups(&self, peer: PeerIdentity, heartbeat: &NodeHeartbeat) -> bool {
        let last = self.nodes.get(&peer.node_id).and_then(|node| node.last);
        let Some(last) = last.filter(|last| self.now - last.at < self.election_ticks) else {
            return true;
        };
        (last.peer, last.boot_counter) != (peer, heartbeat.boot_counter)
            || heartbeat.has_disk_fault && !last.has_disk_fault
    }

    /// Records a heartbeat. Returns the buckets on which the nodes have long disagreed.
    pub(super) fn on_heartbeat(
        &mut self,
        peer: PeerIdentity,
        heartbeat: &NodeHeartbeat,
    ) -> Buckets {
        let NodeHeartbeat { boot_counter, has_disk_fault, is_full, digest, .. } = *heartbeat;
        let node = self.nodes.entry(peer.node_id).or_default();
        let mut wrong = 0;
        node.last =
            Some(ReceivedHeartbeat { peer, boot_counter, has_disk_fault, is_full, at: self.now });
        for (bucket, known) in node.mismatches.iter_mut().enumerate() {
            let difference = node.digest[bucket] ^ digest[bucket];
            let same = if difference == known.difference { known.same + 1 } else { 1 };
            *known = Mismatch { difference, same, any: known.any + 1 };
            let has_lasted = same.max(known.any / CHANGING_MISMATCH_FACTOR) > self.mismatches_max;
            if difference == 0 || has_lasted {
                *known = Mismatch::default();
            }
            wrong |=
                u32::from(difference != 0 && has_lasted && !is_on(Bug::IgnoreTheDigest)) << bucket;
        }
        Buckets(wrong)
    }

    pub(super) fn heartbeat_for(&self, node_id: NodeId, boot_counter: u64) -> NodeHeartbeat {
        let digest = self.nodes.get(&node_id).map(|node| node.digest).unwrap_or_default();
        NodeHeartbeat {
            boot_counter,
            has_disk_fault: self.has_disk_fault,
            digest,
            ..NodeHeartbeat::default()
        }
    }

    pub(super) fn add_sleeper(&mut self, sleep: &SleepTerms) {
        self.toggle(sleep, |sleepers| sleepers + 1);
    }

    pub(super) fn remove_sleeper(&mut self, sleep: &SleepTerms) {
        self.toggle(sleep, |sleepers| sleepers - 1);
    }

    fn toggle(&mut self, sleep: &SleepTerms, count: fn(u64) -> u64) {
        for node_id in &sleep.partners {
            let node = self.nodes.entry(*node_id).or_default();
            node.digest[bucket_of(sleep)] ^= sleep.fingerprint as u32;
            node.sleepers = count(node.sleepers);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::Uuid;

    const ELECTION_TICKS: u64 = 10;

    fn peer(node_id: NodeId) -> PeerIdentity {
        PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) }
    }

    fn sleep(partner: NodeId, bucket: u64) -> SleepTerms {
        SleepTerms {
            partners: [partner].into(),
            fingerprint: bucket << 32 | 7,
            alarm_ticks: None,
            wake_at_ms: None,
        }
    }

    /// Nodes 1 and 2.
    fn pair() -> [LivenessTable; 2] {
        [(); 2].map(|()| LivenessTable::new(ELECTION_TICKS, 1))
    }

    /// A tick of node 1, and a heartbeat to it from node 2.
    fn beat([one, two]: &mut [LivenessTable; 2]) -> Buckets {
        assert!(one.tick(false, [peer(2)].into_iter()).is_empty());
        one.on_heartbeat(peer(2), &two.heartbeat_for(1, 1))
    }

    #[test]
    fn a_group_that_sleeps_on_only_one_of_two_nodes_is_woken() {
        let mut nodes = pair();
        nodes[0].add_sleeper(&sleep(2, 3));
        nodes[1].add_sleeper(&sleep(1, 3));
        nodes[0].add_sleeper(&sleep(2, 5));
        let wrong = (0..4 * ELECTION_TICKS).map(|_| beat(&mut nodes)).find(|it| !it.is_empty());
        assert!(wrong.is_some_and(|it| it.contains(&sleep(2, 5)) && !it.contains(&sleep(2, 3))));
    }

    #[test]
    fn groups_that_keep_waking_and_falling_asleep_wake_no_others() {
        let mut nodes = pair();
        for fingerprint in 1..10 * ELECTION_TICKS {
            let early = SleepTerms { fingerprint, ..sleep(1, 0) };
            nodes[1].add_sleeper(&early);
            assert!(beat(&mut nodes).is_empty());
            nodes[1].remove_sleeper(&early);
        }
    }

    #[test]
    fn a_node_is_silent_after_an_election_timeout_and_its_return_is_news() {
        let mut nodes = pair();
        beat(&mut nodes);
        let heartbeat = nodes[1].heartbeat_for(1, 1);
        let tick = |one: &mut LivenessTable| one.tick(false, [peer(2)].into_iter());
        for _ in 1..ELECTION_TICKS {
            assert!(tick(&mut nodes[0]).is_empty());
            assert_eq!(nodes[0].liveness(2).state, NodeState::Live(peer(2).incarnation));
            assert!(!nodes[0].must_wake_groups(peer(2), &heartbeat));
        }
        assert_eq!(tick(&mut nodes[0]), [2]);
        assert_eq!(nodes[0].liveness(2).state, NodeState::Uncertain);
        assert!(nodes[0].must_wake_groups(peer(2), &heartbeat));
    }

    #[test]
    fn a_restart_and_a_disk_fault_wake_the_groups() {
        let mut nodes = pair();
        beat(&mut nodes);
        assert!(nodes[0].must_wake_groups(peer(2), &nodes[1].heartbeat_for(1, 2)));
        nodes[1].tick(true, [peer(1)].into_iter());
        assert!(nodes[0].must_wake_groups(peer(2), &nodes[1].heartbeat_for(1, 1)));
        beat(&mut nodes);
        assert_eq!(nodes[0].liveness(2).state, NodeState::Uncertain);
    }
}
