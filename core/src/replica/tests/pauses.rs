//! Snapshots that pause a state machine for long do not stop the group.

use std::collections::BTreeMap;

use super::leader_transfer::leader;
use super::world::{World, learner, options_with, space};
use crate::log::LogAdmission;
use crate::machine::MachineKind;
use crate::replica::{MachineWork, ReplicaEvent, ReplicaOptions};
use crate::types::ids::NodeId;

/// A snapshot is due after this many entries. The client writes one in each tick.
const ENTRIES: u64 = 400;
/// Three election timeouts.
const LONG_TICKS: u64 = 30;
const FOREVER: u64 = u64::MAX / 2;

/// A cluster in which saving takes time, with a client that writes at the leader.
#[derive(Default)]
struct Cluster {
    world: World,
    now: u64,
    /// How long each node takes to save.
    save_ticks: BTreeMap<NodeId, u64>,
    /// When the saves in progress end.
    saving: BTreeMap<NodeId, u64>,
    /// The calls of the client that are pending, and when one last succeeded.
    calls: Vec<u64>,
    written_at: u64,
    seen: Seen,
}

#[derive(Debug, Default)]
struct Seen {
    gap_ticks_max: u64,
    saving_max: usize,
    /// The most entries that a node has applied beyond its snapshot when it began the next.
    entries_max: u64,
    saves: BTreeMap<NodeId, u64>,
    saves_as_leader: u64,
}

impl Cluster {
    fn new(voters: u64, save_ticks: u64, change: impl Fn(&mut ReplicaOptions)) -> Cluster {
        let mut cluster = Cluster::default();
        let initial = Vec::from_iter(1..=voters);
        for node_id in 1..=voters {
            let mut options = options_with(node_id, &initial, |it| it.snapshot_entries = ENTRIES);
            options.group_mut().retained_entries = ENTRIES;
            change(&mut options);
            cluster.world.add(options).unwrap();
            cluster.save_ticks.insert(node_id, save_ticks);
        }
        cluster.world.settle();
        cluster.world.elect(1);
        cluster
    }

    /// Three voters that have all saved once, and so know that it takes long.
    fn measured() -> Cluster {
        let mut cluster = Cluster::new(3, LONG_TICKS, |_| {});
        cluster.write(ENTRIES + 5 * LONG_TICKS);
        assert!(cluster.saving.is_empty() && cluster.seen.saves.len() == 3, "{:?}", cluster.seen);
        cluster.seen = Seen::default();
        cluster
    }

    fn leader(&self) -> NodeId {
        leader(&self.world).expect("the group has a leader")
    }

    fn follower(&self) -> NodeId {
        self.leader() % 3 + 1
    }

    fn term(&self) -> u64 {
        self.world.status(self.leader()).term
    }

    fn request_snapshot(&mut self, node_id: NodeId) -> u64 {
        let completion = self.world.call(node_id);
        self.world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
        completion
    }

    fn transfer(&mut self, to: NodeId, timeout_ticks: u64) -> u64 {
        let from = self.leader();
        let world = &mut self.world;
        let completion = world.call(from);
        world.step(from, ReplicaEvent::TransferLeadership { to, completion, timeout_ticks });
        completion
    }

    fn write(&mut self, ticks: u64) {
        for _ in 0..ticks {
            if let Some(leader) = leader(&self.world) {
                self.calls.push(self.world.propose(leader, "x"));
            }
            self.tick();
            if self.calls.iter().any(|call| self.world.has_succeeded(*call)) {
                self.written_at = self.now;
            }
            let (done, pending): (Vec<u64>, Vec<u64>) =
                self.calls.iter().partition(|call| self.world.is_done(**call));
            self.calls = pending;
            // Every lookup searches the completed calls.
            for node in self.world.nodes.values_mut() {
                node.done.retain(|(call, _)| !done.contains(call));
            }
            self.seen.gap_ticks_max = self.seen.gap_ticks_max.max(self.now - self.written_at);
        }
    }

    fn tick(&mut self) {
        self.now += 1;
        let nodes: Vec<NodeId> = self.world.nodes.keys().copied().collect();
        for node_id in &nodes {
            self.world.tick(*node_id);
        }
        let mut is_busy = true;
        while std::mem::take(&mut is_busy) {
            for &id in &nodes {
                is_busy |= self.world.sync(id) | self.world.read(id) | self.world.transfer(id);
                is_busy |= self.work(id);
            }
            while let Some(packet) = self.world.network.pop_front() {
                self.world.deliver(packet);
                is_busy = true;
            }
        }
    }

    fn work(&mut self, node_id: NodeId) -> bool {
        if let Some(&MachineWork::TakeSnapshot { index, .. }) =
            self.world.node(node_id).work.front()
        {
            if !self.saving.contains_key(&node_id) {
                self.saving.insert(node_id, self.now + self.save_ticks[&node_id]);
                let seen = &mut self.seen;
                let before = self.world.status(node_id).snapshot_index;
                *seen.saves.entry(node_id).or_default() += 1;
                seen.saves_as_leader += u64::from(leader(&self.world) == Some(node_id));
                seen.saving_max = seen.saving_max.max(self.saving.len());
                seen.entries_max = seen.entries_max.max(index - before);
            }
            if self.now < self.saving[&node_id] {
                return false;
            }
            self.saving.remove(&node_id);
        }
        self.world.work(node_id)
    }

    #[track_caller]
    fn assert_kept_serving(&self) {
        let seen = &self.seen;
        assert!(seen.gap_ticks_max <= 1 && seen.saves_as_leader == 0, "{seen:?}");
    }
}

#[test]
fn long_snapshots_are_staggered_and_never_stop_the_writes() {
    for (voters, saving_max) in [(2, 1), (3, 2), (5, 3)] {
        let mut cluster = Cluster::new(voters, LONG_TICKS, |_| {});
        // The first pause shows that they are long.
        cluster.write(ENTRIES + 3 * LONG_TICKS);
        cluster.seen.saving_max = 0;
        cluster.write(3 * ENTRIES);
        cluster.assert_kept_serving();
        let seen = &cluster.seen;
        assert!(seen.saving_max <= saving_max, "{seen:?}");
        assert!(
            seen.saves.len() as u64 == voters && seen.saves.values().all(|it| *it >= 3),
            "{seen:?}"
        );
    }
}

#[test]
fn a_state_machine_of_another_kind_transfers_leadership_once_it_has_paused_for_long() {
    for kind in [MachineKind::Concurrent, MachineKind::OnDisk] {
        let mut cluster = Cluster::new(3, LONG_TICKS, |options| options.machine_kind = kind);
        cluster.write(ENTRIES + 2 * LONG_TICKS);
        cluster.seen = Seen::default();
        cluster.write(ENTRIES + 3 * LONG_TICKS);
        cluster.assert_kept_serving();
        assert_eq!(cluster.seen.saves.len(), 3);
    }
}

#[test]
fn quick_snapshots_cause_neither_a_transfer_nor_a_delay() {
    let mut cluster = Cluster::new(3, 0, |options| options.group_mut().snapshot_entries = 10);
    let term = cluster.term();
    cluster.write(25);
    cluster.seen = Seen::default();
    cluster.write(100);
    let seen = &cluster.seen;
    assert_eq!((cluster.term(), seen.gap_ticks_max, seen.entries_max), (term, 0, 10), "{seen:?}");
    assert!(seen.saves.values().all(|saves| *saves == 10), "{seen:?}");
}

#[test]
fn a_snapshot_that_is_stored_slowly_after_a_short_pause_counts_as_quick() {
    let mut cluster = Cluster::new(3, 0, |options| options.machine_kind = MachineKind::Concurrent);
    let term = cluster.term();
    for _ in 0..2 {
        let call = cluster.request_snapshot(1);
        let storing = cluster.world.node_mut(1).work.pop_front().expect("it begins at once");
        cluster.world.step(1, ReplicaEvent::SnapshotPauseEnded);
        cluster.write(LONG_TICKS);
        cluster.world.node_mut(1).work.push_front(storing);
        cluster.write(1);
        assert!(cluster.world.has_succeeded(call));
    }
    assert_eq!((cluster.term(), cluster.seen.gap_ticks_max), (term, 0));
}

#[test]
fn the_only_voter_and_a_learner_save_without_waiting() {
    let mut cluster = Cluster::new(1, LONG_TICKS, |_| {});
    let options = options_with(2, &[], |group| group.snapshot_entries = ENTRIES);
    cluster.world.add(options).unwrap();
    cluster.world.change(1, vec![learner(2)]);
    cluster.world.settle();
    cluster.save_ticks.insert(2, LONG_TICKS);
    cluster.write(2 * ENTRIES + 2 * LONG_TICKS);
    let seen = &cluster.seen;
    assert!(seen.saves == BTreeMap::from([(1, 2), (2, 2)]), "{seen:?}");
    assert!(seen.entries_max <= ENTRIES + 1, "{seen:?}");
}

#[test]
fn a_member_that_is_down_delays_no_snapshot() {
    let mut cluster = Cluster::new(3, LONG_TICKS, |_| {});
    cluster.write(ENTRIES + 5);
    let saver = *cluster.saving.keys().next().expect("a follower saves");
    cluster.world.crash(saver);
    cluster.saving.clear();
    cluster.write(2 * ENTRIES);
    cluster.assert_kept_serving();
    assert!(cluster.seen.entries_max < ENTRIES + 3 * LONG_TICKS, "{:?}", cluster.seen);
}

#[test]
fn a_member_that_saves_for_ever_never_leads_and_the_others_keep_saving() {
    let mut cluster = Cluster::new(3, LONG_TICKS, |_| {});
    cluster.save_ticks.insert(2, FOREVER);
    cluster.write(4 * ENTRIES);
    cluster.assert_kept_serving();
    let seen = &cluster.seen;
    assert!(seen.saves[&1] >= 2 && seen.saves[&3] >= 2, "{seen:?}");
    let warning = cluster.world.status(2).warning.expect("it applies nothing");
    assert!(warning.message.contains("has been saving a snapshot for"), "{warning}");
}

#[test]
fn no_member_waits_until_its_log_is_more_than_twice_its_limit() {
    let limits: [fn(&mut ReplicaOptions); 2] = [
        |options| options.group_mut().snapshot_entries = 50,
        |options| {
            options.group_mut().snapshot_entries = 0;
            options.group_mut().snapshot_log_bytes = 2_200;
        },
    ];
    for limit in limits {
        let mut cluster = Cluster::new(3, FOREVER, limit);
        cluster.write(120);
        let seen = &cluster.seen;
        assert!(seen.saves.len() == 3 && (90..=105).contains(&seen.entries_max), "{seen:?}");
    }
}

#[test]
fn a_preferred_leader_transfers_leadership_and_returns_only_after_its_snapshot() {
    let mut cluster = Cluster::new(3, LONG_TICKS, |options| {
        options.group_mut().priority = i64::from(options.node.node_id == 1);
    });
    let term = cluster.term();
    cluster.write(3 * ENTRIES);
    cluster.assert_kept_serving();
    assert_eq!((cluster.leader(), cluster.seen.saves[&1], cluster.term() - term), (1, 2, 4));
}

#[test]
fn a_leader_transfers_leadership_before_a_requested_snapshot_also_after_a_restart() {
    let mut cluster = Cluster::measured();
    for node_id in 1..=3 {
        cluster.world.crash(node_id);
        cluster.world.restart(node_id).unwrap();
    }
    cluster.write(50);
    cluster.seen = Seen::default();
    let call = cluster.request_snapshot(cluster.leader());
    cluster.write(LONG_TICKS + 3);
    assert!(cluster.world.has_succeeded(call));
    cluster.assert_kept_serving();
}

#[test]
fn a_requested_snapshot_waits_for_no_other_member() {
    let mut cluster = Cluster::measured();
    let first = cluster.leader();
    let followers = (1..=3).filter(|node_id| *node_id != first);
    let mut calls: Vec<u64> = followers.map(|node_id| cluster.request_snapshot(node_id)).collect();
    cluster.write(2);
    calls.push(cluster.request_snapshot(first));
    cluster.write(LONG_TICKS + 1);
    assert!(calls.iter().all(|call| cluster.world.has_succeeded(*call)));
}

#[test]
fn a_requested_transfer_waits_until_its_target_has_saved_and_delays_no_proposal() {
    let mut cluster = Cluster::measured();
    let first = cluster.leader();
    let target = cluster.follower();
    cluster.request_snapshot(target);
    cluster.write(1);
    let call = cluster.transfer(target, 5);
    cluster.write(6);
    let error = cluster.world.outcome(call).as_ref().unwrap_err();
    assert!(error.message.ends_with("cannot lead now: it is saving a snapshot"), "{error}");
    let call = cluster.transfer(target, 100);
    cluster.write(LONG_TICKS - 10);
    assert_eq!(cluster.leader(), first);
    cluster.write(10);
    assert!(cluster.world.has_succeeded(call));
    cluster.assert_kept_serving();
}

#[test]
fn a_member_that_has_just_begun_to_save_does_not_take_over() {
    let mut cluster = Cluster::measured();
    let term = cluster.term();
    let target = cluster.follower();
    cluster.request_snapshot(target);
    cluster.transfer(target, 100);
    cluster.write(2 * LONG_TICKS);
    assert_eq!(cluster.term(), term);
    cluster.assert_kept_serving();
}

#[test]
fn an_offer_during_a_short_pause_is_taken_when_that_ends_and_dropped_if_it_lasts() {
    for (pause_ticks, leader) in [(2, 2), (LONG_TICKS, 1)] {
        let mut cluster = Cluster::new(3, 0, |_| {});
        cluster.request_snapshot(2);
        cluster.write(2);
        cluster.save_ticks.insert(2, pause_ticks);
        cluster.request_snapshot(2);
        cluster.transfer(2, 100);
        cluster.write(pause_ticks);
        assert_eq!(cluster.leader(), 1);
        cluster.write(3);
        assert_eq!(cluster.leader(), leader);
        assert!(cluster.seen.gap_ticks_max <= 5, "{:?}", cluster.seen);
    }
}

#[test]
fn a_former_leader_forwards_proposals_while_it_saves() {
    let mut cluster = Cluster::measured();
    let first = cluster.leader();
    let snapshot = cluster.request_snapshot(first);
    // This one is still uncommitted when the leadership moves.
    let earlier = cluster.world.propose(first, "earlier");
    cluster.tick();
    cluster.tick();
    assert!(cluster.saving.contains_key(&first) && cluster.world.has_succeeded(earlier));
    let call = cluster.world.propose(first, "forwarded");
    cluster.tick();
    assert_eq!(cluster.world.applied(cluster.leader()).last().unwrap(), "forwarded");
    assert!(!cluster.world.is_done(call), "its result comes from the local state machine");
    for _ in 0..LONG_TICKS {
        cluster.tick();
    }
    assert!(cluster.world.has_succeeded(call) && cluster.world.has_succeeded(snapshot));
}

#[test]
fn a_journal_that_is_behind_for_two_ticks_does_not_stop_the_group() {
    let mut cluster = Cluster::measured();
    cluster.write(10);
    for node_id in 1..=3 {
        cluster.world.step(node_id, space(LogAdmission::Behind));
    }
    cluster.write(2);
    for node_id in 1..=3 {
        cluster.world.step(node_id, space(LogAdmission::Admitted));
    }
    cluster.write(2 * LONG_TICKS);
    assert!(cluster.seen.gap_ticks_max < 10, "{:?}", cluster.seen);
}

#[test]
fn members_that_have_saved_together_once_save_apart_afterwards() {
    // The log reaches its limit in 120 ticks, and three voters need 90 to save one after the other.
    let mut cluster = Cluster::new(3, 0, |options| {
        options.group_mut().snapshot_entries = 0;
        options.group_mut().snapshot_log_bytes = 38 * 120;
    });
    cluster.write(360);
    for ticks in cluster.save_ticks.values_mut() {
        *ticks = LONG_TICKS;
    }
    // The first long pause stops the group.
    cluster.write(120 + 2 * LONG_TICKS);
    cluster.seen = Seen::default();
    cluster.write(1000);
    assert!(cluster.seen.gap_ticks_max <= 5, "{:?}", cluster.seen);
}
