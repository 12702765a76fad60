//! The groups that run on this node, and the way of an event to its replica.
//!
//! [`Groups::step`] takes any event for any group at any time. It wakes a group that sleeps, keeps
//! a call until the replica is open, and completes a call that no replica will see.

mod balancer;
mod deliveries;
mod hosted;
mod identify;
mod liveness;
mod sleep;
mod starts;
mod ticks;
mod waiting_calls;
mod withheld_commits;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use self::balancer::LeaderBalancer;
pub use self::deliveries::Deliveries;
pub use self::hosted::{GroupStage, HostedGroup, PeerList};
use self::identify::Identifications;
use self::sleep::Sleepers;
use self::starts::StartQueue;
pub use self::ticks::Ticks;
use self::waiting_calls::{carries_call, not_running};
use crate::deliberate::{Bug, is_on};
use crate::log::RecoveredGroup;
use crate::replica::{DialFailures, Effects, NodeState, Replica, ReplicaEvent, SilentNodes};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::{Call, Invocation};
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{MachineAnswer, NewMachine};
use crate::runtime::group_access::{GroupAccess, GroupRef};
use crate::runtime::machine::queue::QueuedWork;
use crate::runtime::node::NodeHandle;
use crate::runtime::system::random::Random;
use crate::snapshot::StatePoint;
use crate::types::error::{Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, NodeId};
use crate::types::message::{Completion, Envelope, PeerIdentity};
use crate::types::status::NodeStatus;

pub struct Groups {
    node: Arc<NodeHandle>,
    hosted: BTreeMap<GroupKey, Box<HostedGroup>>,
    keys: BTreeMap<GroupId, GroupKey>,
    /// Groups whose replicas may have effects.
    dirty: Vec<GroupKey>,
    /// In order, each `announce_at` of a group, also if it was cancelled since.
    announcements: VecDeque<(Instant, GroupKey)>,
    ticks: Ticks,
    sleepers: Sleepers,
    starts: StartQueue,
    balancer: LeaderBalancer,
    identifications: Identifications,
    /// As the replicas were last told.
    dial_failures: (DialFailures, SilentNodes),
    deliveries: Deliveries,
    random: Random,
}

impl Groups {
    pub fn new(node: Arc<NodeHandle>, random: Random) -> Groups {
        Groups {
            hosted: BTreeMap::new(),
            keys: BTreeMap::new(),
            dirty: Vec::new(),
            announcements: VecDeque::new(),
            ticks: Ticks::new(node.system().now()),
            sleepers: Sleepers::new(node.options()),
            starts: StartQueue::default(),
            balancer: LeaderBalancer::default(),
            identifications: Identifications::new(node.clone()),
            dial_failures: Default::default(),
            deliveries: Deliveries::new(node.completions().clone()),
            random,
            node,
        }
    }

    /// Passes an event to a group's replica. Calls are held until the replica is open.
    pub fn step(&mut self, key: GroupKey, event: ReplicaEvent<Call>) {
        let Some(mut hosted) = self.hosted.get_mut(&key) else {
            return self.refuse(key, event, not_running(None));
        };
        if hosted.asleep.is_some() {
            if !self.wake_for(key, &event) {
                return;
            }
            let Some(woken) = self.hosted.get_mut(&key) else { return };
            hosted = woken;
        }
        match &mut hosted.stage {
            GroupStage::Running(replica) => {
                if let ReplicaEvent::SnapshotReceived { snapshot, .. } = &event {
                    // A snapshot that was received twice may have been found useless and deleted
                    // the first time.
                    if !self.node.snapshots().holds(hosted.queue.group_id, snapshot.snapshot) {
                        return;
                    }
                    hosted.offered_snapshot = Some(snapshot.snapshot);
                }
                if !event.is_routine() {
                    hosted.status_summary = None;
                }
                replica.step(event);
                hosted.mark_dirty(&mut self.dirty);
            }
            GroupStage::Queued | GroupStage::WaitingForDisk | GroupStage::Opening => {
                self.keep_waiting(key, event)
            }
            GroupStage::Failed => {
                let error = not_running(Some(hosted));
                self.refuse(key, event, error);
            }
        }
    }

    /// Tells every open replica of something that concerns the whole node.
    pub fn step_all(&mut self, event: impl Fn(GroupKey) -> ReplicaEvent<Call>) {
        for key in self.keys_where(|hosted| hosted.replica().is_some()) {
            self.step(key, event(key));
        }
    }

    pub fn on_machine_answer(&mut self, key: GroupKey, answer: MachineAnswer) {
        if let Some(hosted) = self.hosted.get_mut(&key)
            && let Some(event) = hosted.event_of(&self.node, answer)
        {
            self.step(key, event);
        }
    }

    /// Takes the effects of a replica that was stepped. `None` if none is left.
    pub fn drain_next(&mut self, effects: &mut Effects<Call>) -> Option<GroupKey> {
        loop {
            let key = self.dirty.pop()?;
            let Some(hosted) = self.hosted.get_mut(&key) else { continue };
            hosted.dirty = false;
            if hosted.drain(effects, self.node.system().unix_ms()) {
                return Some(key);
            }
        }
    }

    /// Whether the event loop must not sleep.
    pub fn has_work(&self) -> bool {
        self.has_stepped() || self.starts.is_due(&self.ticks) || !self.deliveries.is_empty()
    }

    /// Whether a replica may have effects.
    pub fn has_stepped(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// A group's records are durable. Adds the messages that have waited for them to `messages`.
    pub fn on_persisted(
        &mut self,
        key: GroupKey,
        number: u64,
        messages: &mut Vec<(NodeId, Envelope)>,
    ) {
        self.step(key, ReplicaEvent::Persisted { number });
        if let Some(GroupStage::Running(replica)) =
            self.hosted.get_mut(&key).map(|it| &mut it.stage)
        {
            replica.take_messages(messages);
        }
    }

    /// The node's budget may have room for what the group waits for.
    pub fn on_room_freed(&mut self, key: GroupKey) {
        if let Some(hosted) = self.hosted.get_mut(&key).filter(|it| it.asleep.is_none()) {
            hosted.mark_dirty(&mut self.dirty);
        }
    }

    pub fn get(&self, key: GroupKey) -> Option<&HostedGroup> {
        self.hosted.get(&key).map(|hosted| &**hosted)
    }

    pub fn get_mut(&mut self, key: GroupKey) -> Option<&mut HostedGroup> {
        self.hosted.get_mut(&key).map(|hosted| &mut **hosted)
    }

    /// `None` unless it is open.
    pub fn replica(&self, key: GroupKey) -> Option<&Replica<Call>> {
        self.get(key)?.replica()
    }

    pub fn key_of(&self, group_id: GroupId) -> Option<GroupKey> {
        self.keys.get(&group_id).copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = (GroupKey, &HostedGroup)> {
        self.hosted.iter().map(|(key, hosted)| (*key, &**hosted))
    }

    /// The open replicas that get ticks.
    pub fn awake_replicas(&self) -> impl Iterator<Item = (GroupKey, &Replica<Call>)> {
        self.sleepers.awake().iter().filter_map(|key| Some((*key, self.replica(*key)?)))
    }

    pub fn keys_where(&self, is_meant: impl Fn(&HostedGroup) -> bool) -> Vec<GroupKey> {
        self.iter().filter(|(_, hosted)| is_meant(hosted)).map(|(key, _)| key).collect()
    }

    /// The groups that have a member on this node, or that know no other member yet.
    pub fn keys_with(&self, node_id: NodeId) -> Vec<GroupKey> {
        self.keys_where(|hosted| hosted.has_peer(node_id) || hosted.peers.is_empty())
    }

    pub fn ticks(&self) -> &Ticks {
        &self.ticks
    }

    pub fn deliveries(&mut self) -> &mut Deliveries {
        &mut self.deliveries
    }

    pub fn next_random(&mut self) -> u64 {
        self.random.next()
    }
}

/// From the start of a group to its stop.
impl Groups {
    /// Queues a group that has been started. One that `is_urgent` goes first. Returns whether it is
    /// to open at once.
    pub fn add(&mut self, group: Arc<GroupHandle>, machine: NewMachine, is_urgent: bool) -> bool {
        let key = group.key;
        self.keys.insert(group.options.group_id, key);
        self.hosted.insert(key, Box::new(HostedGroup::new(&self.node, group, machine)));
        if !is_urgent {
            self.starts.push(key);
        } else if self.starts.has_reserve() {
            return true;
        } else {
            self.starts.prefer(key);
        }
        false
    }

    /// Whether a queued group is to open out of turn for this event.
    pub fn opens_for(&self, key: GroupKey, event: &ReplicaEvent<Call>) -> bool {
        self.starts.has_queue()
            && self.get(key).is_some_and(|hosted| matches!(hosted.stage, GroupStage::Queued))
            && (matches!(event, ReplicaEvent::Message { .. })
                || carries_call(event) && self.starts.has_reserve())
    }

    /// The next group whose turn to open has come.
    pub fn next_to_open(&mut self) -> Option<GroupKey> {
        self.starts.next(&self.ticks)
    }

    /// Takes a group out of the queue. Returns whether it was there.
    pub fn dequeue(&mut self, key: GroupKey) -> bool {
        let Some(hosted) = self.hosted.get_mut(&key) else { return false };
        let is_queued = matches!(hosted.stage, GroupStage::Queued);
        if is_queued {
            hosted.enter(GroupStage::WaitingForDisk);
            self.sleepers.keep_awake(key);
            self.starts.begin(key, &self.ticks);
        }
        is_queued
    }

    /// Puts a replica that has just opened into service. It gets the `conditions` of the node
    /// before the calls that have waited for it.
    pub fn run(
        &mut self,
        key: GroupKey,
        replica: Box<Replica<Call>>,
        held: RecoveredGroup,
        conditions: impl IntoIterator<Item = ReplicaEvent<Call>>,
    ) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        hosted.held = Some(held);
        hosted.enter(GroupStage::Running(replica));
        if !hosted.group.options.witness {
            hosted.queue.push(QueuedWork::Open);
        }
        hosted.mark_dirty(&mut self.dirty);
        if self.balancer.is_drained() {
            self.step(key, ReplicaEvent::Drain { is_drained: true });
        }
        for event in conditions {
            self.step(key, event);
        }
        self.report_dial_failures(key);
        self.resume_waiting(key);
    }

    /// Takes the replica away, and refuses the calls that wait for it and every later one.
    pub fn withdraw(&mut self, key: GroupKey, error: Error) -> Option<Box<Replica<Call>>> {
        self.wake(key);
        let hosted = self.hosted.get_mut(&key)?;
        hosted.group.put_out_of_service(error.clone());
        let before = hosted.enter(GroupStage::Failed);
        self.starts.finish(key);
        self.balancer.count(&mut hosted.leads, false);
        hosted.memory.close();
        self.refuse_waiting(key, &error);
        match before {
            GroupStage::Running(replica) => Some(replica),
            _ => None,
        }
    }

    /// Removes a group that was withdrawn.
    pub fn remove(&mut self, key: GroupKey) -> Option<Box<HostedGroup>> {
        let hosted = self.hosted.remove(&key)?;
        self.keys.remove(&hosted.queue.group_id);
        self.sleepers.remove(key);
        Some(hosted)
    }

    /// Drops the state machine and the listener on other threads, since their destructors are the
    /// program's code. Then calls `dropped`, and notifies the callers of `stop`.
    pub fn close_machine(&mut self, hosted: &HostedGroup, dropped: impl FnOnce() + Send + 'static) {
        let group = hosted.group.clone();
        let end_listening = Box::new(move || group.events.end());
        self.deliveries.push(Invocation::Run(end_listening));
        // Completions must precede the end of `stop`, so queue them before the state machine can be
        // dropped.
        self.deliveries.deliver();
        let node = self.node.clone();
        let group = hosted.group.clone();
        hosted.queue.close(Box::new(move || {
            node.group_ended(&group);
            dropped();
        }));
    }
}

/// The passing of time.
impl Groups {
    /// Counts a tick if one is due, and returns whether it is.
    pub fn begin_tick(&mut self, now: Instant, has_backlog: bool) -> bool {
        self.ticks.begin(&self.node, now, has_backlog, self.sleepers.awake().len())
    }

    pub fn end_tick(&mut self, begun: Instant) {
        self.ticks.end(&self.node, begun, self.sleepers.awake().len());
    }

    /// Ticks every replica that is awake, or lets it fall asleep. Returns the effects of those that
    /// have some, or something new to publish.
    pub fn tick(&mut self) -> Vec<(GroupKey, Effects<Call>)> {
        let ticks = self.ticks.count();
        let election_ticks = self.node.options().election_ticks;
        if ticks % election_ticks == 0 {
            self.balance_leaders();
        }
        let is_down = |node_id| self.sleepers.liveness(node_id).state == NodeState::Absent;
        self.starts.tick(&self.ticks, election_ticks, |key| {
            let peers = self.hosted.get(&key).map_or(&[][..], |hosted| &hosted.peers[..]);
            peers.is_empty() || peers.iter().any(|(peer, _)| is_down(peer.node_id))
        });
        let time_ms = self.node.system().unix_ms();
        let mut effects = Effects::new();
        let mut with_effects = Vec::new();
        let mut stalled = Vec::new();
        let mut late = Vec::new();
        let mut falling_asleep = Vec::new();
        for &key in self.sleepers.awake() {
            let Some(hosted) = self.hosted.get_mut(&key) else { continue };
            if hosted.waiting_calls.is_late(ticks) {
                late.push(key);
            }
            if let Some(terms) = hosted.try_sleep(&|node_id| self.sleepers.liveness(node_id)) {
                falling_asleep.push((key, terms));
                continue;
            }
            stalled.extend(hosted.check_restore().err().map(|it| (key, it)));
            hosted.tick(self.random.next());
            if !hosted.dirty
                && hosted.drain(&mut effects, time_ms)
                && (!effects.is_empty() || !hosted.is_published(ticks, election_ticks))
            {
                with_effects.push((key, std::mem::take(&mut effects)));
            }
        }
        for (key, terms) in falling_asleep {
            self.fall_asleep(key, terms);
        }
        for (key, error) in stalled {
            self.step(key, ReplicaEvent::MachineFailed { error });
        }
        for key in late {
            self.expire_waiting(key);
        }
        with_effects
    }

    fn balance_leaders(&mut self) {
        let offers = self.balancer.offers(
            |to| matches!(self.sleepers.liveness(to).state, NodeState::Live(_)),
            |to| {
                let led = self.hosted.iter().filter(|(_, hosted)| hosted.leads);
                let movable =
                    led.filter(move |(_, it)| it.replica().is_some_and(|it| it.may_balance(to)));
                movable.map(|(key, _)| *key)
            },
        );
        for (key, to) in offers {
            self.step(key, ReplicaEvent::Balance { to });
        }
    }

    pub fn set_drained(&mut self, is_drained: bool) {
        if self.balancer.set_drained(is_drained) {
            tracing::info!(is_drained, "the node was drained of its leaders, or undrained");
            self.step_all(|_| ReplicaEvent::Drain { is_drained });
        }
    }

    /// Tells the replicas why nodes cannot be reached, so that their health and their errors name
    /// the cause.
    pub fn set_dial_failures(
        &mut self,
        failures: Vec<(NodeId, String)>,
        silent: Vec<PeerIdentity>,
    ) {
        let (old_failures, old_silent) = &self.dial_failures;
        if failures[..] == old_failures[..] && silent[..] == old_silent[..] {
            return;
        }
        let failed = |all: &[(NodeId, String)]| BTreeSet::from_iter(all.iter().map(|(id, _)| *id));
        let nodes = |all: &[PeerIdentity]| BTreeSet::from_iter(all.iter().map(|it| it.node_id));
        let of_failures = &failed(&failures) ^ &failed(old_failures);
        let of_silence = &nodes(&silent) ^ &nodes(old_silent);
        let of_silence = if is_on(Bug::SleepThroughSilence) { BTreeSet::new() } else { of_silence };
        for node_id in &of_failures | &of_silence {
            self.wake_for_dial_failure(node_id);
        }
        self.dial_failures = (failures.into(), silent.into());
        for key in self.keys_where(|hosted| hosted.replica().is_some()) {
            self.report_dial_failures(key);
        }
    }

    fn report_dial_failures(&mut self, key: GroupKey) {
        let (failures, silent) = self.dial_failures.clone();
        self.step(key, ReplicaEvent::DialFailures { failures, silent });
    }
}

/// What the program sees.
impl Groups {
    pub fn complete_all(&mut self, key: GroupKey, effects: &mut Effects<Call>) {
        if effects.completions.is_empty() {
            return;
        }
        let hosted = self.hosted.get(&key);
        let group = hosted.map(|hosted| &hosted.group);
        let done = effects.completions.drain(..).filter_map(|done| match (done, hosted) {
            ((Call::Query { callback, query }, mut read), Some(hosted)) => {
                if read.is_err() && is_on(Bug::QueryWithoutAReadIndex) {
                    read = Ok(Completion::default());
                }
                if let Ok(read) = &read {
                    hosted.query(query, read.index);
                }
                Call::One { callback, bytes: 0 }.finish(read)
            }
            ((call, result), _) => call.finish(result),
        });
        self.deliveries.extend(done.map(|delivery| Invocation::Call(group.cloned(), delivery)));
    }

    /// Completes a call that never reached a replica.
    fn complete(&mut self, key: GroupKey, call: Call, result: Result<Completion>) {
        let group = self.hosted.get(&key).map(|hosted| hosted.group.clone());
        if let Some(delivery) = call.finish(result) {
            self.deliveries.push(Invocation::Call(group, delivery));
        }
    }

    pub fn group_event(&mut self, key: GroupKey, group_event: GroupEvent) {
        if let Some(hosted) = self.hosted.get(&key) {
            if let GroupEvent::Leader { .. } = group_event {
                hosted.group.metrics.count_leader_change();
            }
            self.deliveries.extend(self.node.events().record(&hosted.group, group_event));
        }
    }

    /// Updates the status that the group's handles show.
    pub fn publish(&mut self, key: GroupKey) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let GroupStage::Running(replica) = &hosted.stage else { return };
        let status_summary = replica.status_summary();
        if hosted.status_summary == Some(status_summary) && hosted.published.is_some() {
            hosted.group.publish_indexes(replica.indexes());
            hosted.group.publish_change(replica.last_change());
            return debug_assert!(hosted.group.shows(replica.status()), "the summary lacks a part");
        }
        let (status, condition_key) = replica.status_and_key();
        hosted.status_summary = (!condition_key.has_problems()).then_some(status_summary);
        self.balancer.count(&mut hosted.leads, replica.leads());
        if status.leader.is_some() {
            self.starts.finish(key);
        }
        hosted
            .group
            .metrics
            .note_snapshot(status.snapshot_index, || self.node.system().unix_seconds());
        let now = (self.ticks.count(), condition_key);
        if hosted.published.replace(now) != Some(now) {
            hosted.group.publish_progress(|members| replica.fill_in_progress(members));
            hosted.group.publish_condition(replica.condition_of(condition_key));
        }
        hosted.group.note_move(&status, || self.node.system().now());
        hosted.group.publish(status);
        hosted.group.publish_change(replica.last_change());
    }

    pub fn fill_in(&self, status: &mut NodeStatus) {
        status.groups = self.hosted.len() as u64;
        status.sleeping_groups = self.sleepers.count();
        status.led_groups = self.balancer.led();
        status.drained = self.balancer.is_drained();
    }
}

impl GroupAccess for Groups {
    fn group(&self, key: GroupKey) -> Option<GroupRef<'_>> {
        let hosted = self.get(key)?;
        Some(GroupRef {
            handle: &hosted.group,
            queue: &hosted.queue,
            replica: hosted.replica(),
            has_failed: matches!(hosted.stage, GroupStage::Failed),
            peers: &hosted.peers,
        })
    }

    fn current_point(&mut self, key: GroupKey) -> Option<StatePoint> {
        self.get_mut(key)?.current_point()
    }

    fn step(&mut self, key: GroupKey, event: ReplicaEvent<Call>) {
        Groups::step(self, key, event);
    }
}
