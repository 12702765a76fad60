//! Lets idle groups sleep, and wakes them: see `replica/health/sleep.rs`.
//!
//! A sleeping group gets no ticks, so it costs no time. It wakes before any event that concerns it,
//! at its own alarm, and when the liveness of one of its nodes changes.
//!
//! A lost connection wakes only the groups that the other node leads, so that thousands of others
//! do not delay their elections. The others are told when they next wake, before any other event.
//!
//! Groups that do not rely on a node wake for it a limited number at a time. Otherwise all of them
//! would send heartbeats for as long as a restarted node needs to open the last one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::Groups;
use super::hosted::GroupStage;
use super::liveness::LivenessTable;
use crate::options::NodeOptions;
use crate::replica::{Liveness, Replica, ReplicaEvent, SleepTerms};
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::{DoneCallback, GroupKey};
use crate::types::ids::NodeId;
use crate::types::message::{NodeHeartbeat, PeerIdentity};

/// How many groups of the queue wake at each tick, unless the node is overloaded.
const WAKES_PER_TICK: usize = 256;

pub(super) struct Sleepers {
    /// The groups that get ticks: all that neither sleep nor wait for their turn to start.
    awake: BTreeSet<GroupKey>,
    /// How many sleep.
    count: u64,
    nodes: LivenessTable,
    /// The sleeping groups that have a timer, with its tick.
    alarms: BTreeSet<(u64, GroupKey)>,
    /// The sleeping leaders whose state machine has set its alarm, with that Unix time in ms.
    machine_alarms: BTreeSet<(u64, GroupKey)>,
    /// The nodes whose lost connection some groups have slept through, each with the tick at which
    /// those wake.
    losses: BTreeMap<NodeId, u64>,
    /// The groups that wait for their turn to wake. Some may have woken since.
    queue: VecDeque<GroupKey>,
    wakes_per_tick: usize,
    refreshes: Vec<Refresh>,
    /// The last tick at which a group woke.
    woken_at: Option<u64>,
}

/// A group's sleep.
pub(super) struct Asleep {
    terms: SleepTerms,
    /// The first tick that it has missed.
    since: u64,
    /// The nodes whose connection was lost meanwhile, each with the tick of that.
    lost_nodes: Vec<(NodeId, u64)>,
    /// Whether it is in `Sleepers::queue`.
    is_queued: bool,
}

/// A call that has woken all groups, and waits until what they know of their members is fresh.
struct Refresh {
    /// Those that have not fallen asleep again, which needs an answer from each member.
    groups: Vec<GroupKey>,
    /// By this tick, what a group knew before it woke has expired.
    deadline: u64,
    done: DoneCallback,
}

impl Sleepers {
    pub(super) fn new(options: &NodeOptions) -> Sleepers {
        Sleepers {
            awake: BTreeSet::new(),
            count: 0,
            nodes: LivenessTable::new(options.election_ticks, options.heartbeat_ticks),
            alarms: BTreeSet::new(),
            machine_alarms: BTreeSet::new(),
            losses: BTreeMap::new(),
            queue: VecDeque::new(),
            wakes_per_tick: WAKES_PER_TICK,
            refreshes: Vec::new(),
            woken_at: None,
        }
    }

    pub(super) fn awake(&self) -> &BTreeSet<GroupKey> {
        &self.awake
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    pub(super) fn liveness(&self, node_id: NodeId) -> Liveness {
        self.nodes.liveness(node_id)
    }

    /// Gives ticks to a group that does not sleep.
    pub(super) fn keep_awake(&mut self, key: GroupKey) {
        self.awake.insert(key);
    }

    /// Forgets a group that does not sleep.
    pub(super) fn remove(&mut self, key: GroupKey) {
        self.awake.remove(&key);
    }
}

impl Asleep {
    fn lost_at(&self, node_id: NodeId) -> Option<u64> {
        self.lost_nodes.iter().find(|(lost, _)| *lost == node_id).map(|(_, at)| *at)
    }

    /// Whether the heartbeats of a node stand in for those of a member.
    fn relies_on(&self, node_id: NodeId) -> bool {
        self.terms.partners.contains(&node_id) && self.lost_at(node_id).is_none()
    }

    /// Whether it has slept through a change of a connection.
    fn is_outdated(&self) -> bool {
        self.is_queued || !self.lost_nodes.is_empty()
    }

    fn alarm(&self) -> Option<u64> {
        // It wakes at the end of a tick, and must not miss the one at which its timer is due.
        self.terms.alarm_ticks.map(|ticks| self.since + ticks.saturating_sub(2))
    }
}

impl Groups {
    /// Records that a replica has fallen asleep in place of the current tick.
    pub(super) fn fall_asleep(&mut self, key: GroupKey, terms: SleepTerms) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let asleep =
            Asleep { terms, since: self.ticks.count(), lost_nodes: Vec::new(), is_queued: false };
        self.sleepers.awake.remove(&key);
        self.sleepers.count += 1;
        self.sleepers.nodes.add_sleeper(&asleep.terms);
        self.sleepers.alarms.extend(asleep.alarm().map(|at| (at, key)));
        self.sleepers.machine_alarms.extend(asleep.terms.wake_at_ms.map(|at| (at, key)));
        hosted.asleep = Some(asleep);
        // Its status stays as it is published now.
        hosted.published = None;
        hosted.mark_dirty(&mut self.dirty);
    }

    /// Does nothing if the group is awake.
    pub(super) fn wake(&mut self, key: GroupKey) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let Some(asleep) = hosted.asleep.take() else { return };
        let Sleepers { awake, count, nodes, alarms, machine_alarms, woken_at, .. } =
            &mut self.sleepers;
        *count -= 1;
        *woken_at = Some(self.ticks.count());
        awake.insert(key);
        hosted.status_summary = None;
        if let Some(at) = asleep.alarm() {
            alarms.remove(&(at, key));
        }
        if let Some(at) = asleep.terms.wake_at_ms {
            machine_alarms.remove(&(at, key));
        }
        if let GroupStage::Running(replica) = &mut hosted.stage {
            let now = self.ticks.count();
            // The heartbeats of a node that has returned say nothing of its replica.
            let liveness = |node_id| {
                let Liveness { state, silent_ticks } = nodes.liveness(node_id);
                let lost_ticks = asleep.lost_at(node_id).map_or(0, |at| now - at);
                Liveness { state, silent_ticks: silent_ticks.max(lost_ticks) }
            };
            replica.wake(&asleep.terms, now + 1 - asleep.since, &liveness);
        }
        nodes.remove_sleeper(&asleep.terms);
        hosted.mark_dirty(&mut self.dirty);
        for &(node_id, _) in &asleep.lost_nodes {
            self.step(key, ReplicaEvent::ConnectionLost { node_id });
        }
        if asleep.is_outdated() {
            self.report_dial_failures(key);
        }
    }

    /// A state machine wants to be woken earlier than its replica knows. Only a leader acts on it.
    pub fn on_alarm_set(&mut self, key: GroupKey) {
        if self.replica(key).is_some_and(Replica::leads) {
            self.wake(key);
            if let Some(hosted) = self.hosted.get_mut(&key) {
                hosted.mark_dirty(&mut self.dirty);
            }
        }
    }

    /// Prepares a sleeping group for an event. Returns whether the event is still to be stepped.
    pub(super) fn wake_for(&mut self, key: GroupKey, event: &ReplicaEvent<Call>) -> bool {
        let Some(hosted) = self.hosted.get(&key) else { return true };
        let (GroupStage::Running(replica), Some(asleep)) = (&hosted.stage, &hosted.asleep) else {
            return true;
        };
        match event {
            ReplicaEvent::Message { envelope, .. } if replica.sleeps_through(envelope) => {
                return false;
            }
            // The last heartbeat could not be sent to a member that is known to be absent.
            ReplicaEvent::Unreachable { node_id } if !asleep.terms.partners.contains(node_id) => {
                return false;
            }
            // It is told of them when it wakes.
            ReplicaEvent::DialFailures { .. } if asleep.is_outdated() => return false,
            // `wake_for_dial_failure` wakes the groups for which more than a text has changed.
            ReplicaEvent::Persisted { .. } | ReplicaEvent::DialFailures { .. }
                if asleep.lost_nodes.is_empty() => {}
            // A follower that sleeps has no reason to doubt its leader.
            ReplicaEvent::ConnectionRefused { .. } => return false,
            _ => self.wake(key),
        }
        true
    }

    pub fn on_connection_lost(&mut self, node_id: NodeId) {
        self.sleepers.nodes.set_connected(node_id, None);
        let due = self.ticks.count() + self.node.options().election_ticks;
        for key in self.keys_with(node_id) {
            let Some(hosted) = self.hosted.get_mut(&key) else { continue };
            let has_other_leader =
                |it: &&mut Asleep| hosted.leads || !it.terms.partners.contains(&node_id);
            match hosted.asleep.as_mut().filter(|it| !hosted.dirty && has_other_leader(it)) {
                Some(asleep) if asleep.lost_at(node_id).is_some() => {}
                Some(asleep) => {
                    asleep.lost_nodes.push((node_id, self.ticks.count()));
                    self.sleepers.losses.entry(node_id).or_insert(due);
                    // The group may need this node now. It finds out when it wakes.
                    hosted.group.withdraw_can_stop();
                    hosted.published = None;
                }
                None => self.step(key, ReplicaEvent::ConnectionLost { node_id }),
            }
        }
    }

    /// A node has become unreachable or silent, or no longer is.
    pub(super) fn wake_for_dial_failure(&mut self, node_id: NodeId) {
        if !self.sleepers.losses.contains_key(&node_id) {
            self.wake_groups_with(node_id);
        }
    }

    fn wake_groups_with(&mut self, node_id: NodeId) {
        self.sleepers.losses.remove(&node_id);
        let mut relying = Vec::new();
        for (key, hosted) in &mut self.hosted {
            if !hosted.has_peer(node_id) {
                continue;
            }
            let Some(asleep) = &mut hosted.asleep else { continue };
            if asleep.relies_on(node_id) {
                relying.push(*key);
            } else if !asleep.is_queued {
                asleep.is_queued = true;
                self.sleepers.queue.push_back(*key);
            }
        }
        for key in relying {
            self.wake(key);
        }
    }

    fn wake_queued(&mut self) {
        let mut count = 0;
        while count < self.ticks.pace(self.sleepers.wakes_per_tick) {
            let Some(key) = self.sleepers.queue.pop_front() else {
                return self.sleepers.queue.shrink_to_fit();
            };
            let asleep = self.hosted.get(&key).and_then(|hosted| hosted.asleep.as_ref());
            if asleep.is_some_and(|asleep| asleep.is_queued) {
                self.wake(key);
                count += 1;
            }
        }
    }

    /// Returns how many groups it has woken.
    fn wake_where(&mut self, is_meant: impl Fn(&SleepTerms) -> bool) -> usize {
        let meant = (self.hosted.iter())
            .filter(|(_, hosted)| hosted.asleep.as_ref().is_some_and(|it| is_meant(&it.terms)));
        let keys: Vec<GroupKey> = meant.map(|(key, _)| *key).collect();
        for key in &keys {
            self.wake(*key);
        }
        keys.len()
    }

    /// Messages can be sent to a node again.
    pub fn on_connected(&mut self, peer: PeerIdentity) {
        self.sleepers.nodes.set_connected(peer.node_id, Some(peer));
        self.wake_groups_with(peer.node_id);
    }

    pub fn on_node_heartbeat(&mut self, peer: PeerIdentity, heartbeat: &NodeHeartbeat) {
        self.node.monitor().set_zone(peer.node_id, &heartbeat.zone);
        if self.sleepers.nodes.must_wake_groups(peer, heartbeat) {
            self.wake_groups_with(peer.node_id);
        }
        self.balancer.on_heartbeat(peer.node_id, heartbeat.led_groups);
        let wrong = self.sleepers.nodes.on_heartbeat(peer, heartbeat);
        if !wrong.is_empty() {
            let is_meant =
                |it: &SleepTerms| it.partners.contains(&peer.node_id) && wrong.contains(it);
            let groups = self.wake_where(is_meant);
            tracing::debug!(
                peer = peer.node_id,
                groups,
                "the nodes disagree on which groups sleep"
            );
        }
    }

    /// Called at every tick, after the groups have had theirs.
    pub fn tick_sleepers(
        &mut self,
        has_disk_fault: bool,
        connected: impl Iterator<Item = PeerIdentity>,
    ) {
        let now = self.ticks.count();
        for node_id in self.sleepers.nodes.tick(has_disk_fault, connected) {
            self.wake_groups_with(node_id);
        }
        while let Some((&node_id, _)) = self.sleepers.losses.iter().find(|(_, due)| **due <= now) {
            self.wake_groups_with(node_id);
        }
        while let Some((_, key)) = self.sleepers.alarms.first().filter(|(at, _)| *at <= now) {
            self.wake(*key);
        }
        let time_ms = self.node.system().unix_ms();
        while let Some((_, key)) = self.sleepers.machine_alarms.first().filter(|it| it.0 <= time_ms)
        {
            self.wake(*key);
        }
        self.wake_queued();
        self.finish_refreshes();
    }

    pub fn node_heartbeat(&self, to: NodeId, is_full: bool) -> NodeHeartbeat {
        let heartbeat = self.sleepers.nodes.heartbeat_for(to, self.node.identity().boot_counter);
        // Transfers would only delay the groups that are yet to start.
        let led_groups = if self.starts.has_queue() { None } else { self.balancer.offered() };
        let hears_receiver =
            self.sleepers.nodes.liveness(to).silent_ticks < self.node.options().election_ticks;
        let zone = self.node.options().zone.clone();
        NodeHeartbeat { led_groups, is_full, hears_receiver, zone, ..heartbeat }
    }

    /// Whether the log of a node has space, if its heartbeats arrive.
    pub fn has_space(&self, node_id: NodeId) -> Option<bool> {
        let nodes = &self.sleepers.nodes;
        let is_heard = nodes.liveness(node_id).silent_ticks < self.node.options().election_ticks;
        is_heard.then(|| !nodes.is_full(node_id))
    }

    /// Whether a group gets ticks.
    pub fn is_awake(&self, key: GroupKey) -> bool {
        self.sleepers.awake.contains(&key)
    }

    pub fn are_all_asleep(&self) -> bool {
        self.sleepers.awake.is_empty()
    }

    /// For the simulator, so that a few groups wait for their turns as thousands do.
    pub fn wake_one_per_tick(&mut self) {
        self.sleepers.wakes_per_tick = 1;
    }

    /// Wakes all groups, and calls `done` when their statuses rest only on answers from after that.
    pub fn refresh_groups(&mut self, done: DoneCallback) {
        let NodeOptions { election_ticks, heartbeat_ticks, .. } = *self.node.options();
        self.wake_where(|_| true);
        // A group that has just woken for another reason has no fresh answers either.
        let deadline =
            self.sleepers.woken_at.map_or(0, |at| at + election_ticks + 2 * heartbeat_ticks + 2);
        let groups = self.sleepers.awake.iter().copied().collect();
        self.sleepers.refreshes.push(Refresh { groups, deadline, done });
    }

    fn finish_refreshes(&mut self) {
        for mut refresh in std::mem::take(&mut self.sleepers.refreshes) {
            refresh.groups.retain(|key| self.sleepers.awake.contains(key));
            if refresh.groups.is_empty() || refresh.deadline <= self.ticks.count() {
                self.deliveries.push_done(refresh.done, Ok(()));
            } else {
                self.sleepers.refreshes.push(refresh);
            }
        }
    }

    /// Ends them without an answer, because the node closes.
    pub fn drop_refreshes(&mut self) {
        self.sleepers.refreshes.clear();
    }
}
