//! Changes of the voters whose commit only the leader knows of.

use super::leader_transfer::live;
use super::world::{World, learner, options};
use crate::replica::ReplicaEvent;
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, RaftId};
use crate::types::status::Role;

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn can_stop(world: &World, node_id: NodeId) -> bool {
    world.node(node_id).replica.as_ref().unwrap().condition().can_stop
}

/// Starts a change on node 1, and runs until that node has left the joint configuration with these
/// voters. The others do not know yet.
fn change_until_left(world: &mut World, steps: Vec<Change>, voters: &[NodeId]) -> u64 {
    let call = world.change(1, steps);
    world.run_until(|world| {
        let [current, outgoing] = world.node(1).replica.as_ref().unwrap().voters();
        // In these groups, raft ids and node ids are the same.
        outgoing.is_empty() && current.into_iter().map(RaftId::raw).eq(voters.iter().copied())
    });
    call
}

#[test]
fn a_demoted_leader_neither_succeeds_nor_may_stop_while_the_remaining_voter_needs_it() {
    let mut world = World::formed(2);
    let demoted = change_until_left(&mut world, vec![Change::demote(1)], &[2]);
    world.run(&[&[1], &[2]], 15);
    assert!(!world.is_done(demoted) && !can_stop(&world, 1));
    world.run(&[&[1, 2]], 30);
    assert!(world.has_succeeded(demoted) && can_stop(&world, 1));
}

#[test]
fn a_change_that_is_committed_late_still_ends_by_its_timeout() {
    let mut world = World::formed(2);
    world.add(options(3, &[])).unwrap();
    world.crash(3);
    let added = world.change(1, vec![voter(3)]);
    live(&mut world, 30, &[2], &[]);
    assert!(!world.is_done(added));
    live(&mut world, 22, &[], &[]);
    assert_eq!(world.code(added).0, Code::Timeout, "its learner was added late");

    let mut world = World::formed(2);
    let demoted = world.change(1, vec![Change::demote(1)]);
    live(&mut world, 30, &[2], &[]);
    world.run_until(|world| world.status(1).role == Role::Learner);
    world.run(&[&[1], &[2]], 22);
    assert_eq!(world.code(demoted).0, Code::Timeout, "its confirmation is missing");
}

#[test]
fn a_removed_voter_that_has_missed_the_change_helps_those_who_still_need_it() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    world.propose(1, "meanwhile");
    world.quiesce();
    let completion = world.call(2);
    world.step(2, ReplicaEvent::TakeSnapshot { completion });
    change_until_left(&mut world, vec![voter(4), Change::remove(3)], &[1, 2, 4]);
    world.restart(3).unwrap();
    world.run(&[&[1, 3]], 60);
    assert_eq!(world.status(3).failure.map(|failure| failure.code), Some(Code::Removed));
    assert!(!can_stop(&world, 3));

    // The next leader is still in the joint configuration, and node 3 needs a snapshot to
    // acknowledge its entries.
    world.crash(1);
    assert!(world.serves(&[3, 2, 4]));
    world.run(&[&[2, 3, 4]], 20);
    assert!(can_stop(&world, 3));
}

#[test]
fn a_learner_does_not_take_the_questions_of_a_demoted_leader_for_heartbeats() {
    let mut world = World::formed(2);
    world.add(options(3, &[])).unwrap();
    world.change(1, vec![learner(3)]);
    world.run(&[&[1, 2, 3]], 30);
    change_until_left(&mut world, vec![Change::demote(1)], &[2]);
    world.crash(2);
    world.run(&[&[1, 3]], 50);
    let problems = world.node(3).replica.as_ref().unwrap().condition().problems;
    assert!(problems[0].kind == crate::ProblemKind::NoLeader, "{problems:?}");
}

/// Delivers the messages in flight from `from` to `to`, and syncs `to`.
fn pass(world: &mut World, from: NodeId, to: NodeId) {
    let all = std::mem::take(&mut world.network).into_iter();
    let (these, others): (Vec<_>, Vec<_>) = all.partition(|p| (p.from, p.to) == (from, to));
    world.network = others.into();
    for packet in these {
        world.deliver(packet);
    }
    world.sync(to);
}

fn with_learner() -> World {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 30);
    world
}

/// Node 4 replaces node 3, which has the longest log, and is told of its removal by node 1. Then
/// node 1 dies.
fn leave_longest_log_on_the_removed(world: &mut World) {
    world.change(1, vec![Change::promote(4), Change::remove(3)]);
    world.run_until(|world| !world.node(1).replica.as_ref().unwrap().voters()[1].is_empty());
    world.sync(1);
    let running: Vec<NodeId> = (2..=4).filter(|id| world.node(*id).replica.is_some()).collect();
    for node_id in &running {
        pass(world, 1, *node_id);
    }
    // A write follows the last entry of the change, and reaches only node 3. Only node 1 learns of
    // the commit.
    world.propose(1, "write");
    world.sync(1);
    pass(world, 1, 3);
    world.network.retain(|packet| packet.to == 1);
    for node_id in running.iter().rev() {
        pass(world, *node_id, 1);
    }
    world.sync(1);
    world.network.clear();
    while world.network.is_empty() {
        world.tick(3);
        world.sync(3);
    }
    pass(world, 3, 1);
    pass(world, 1, 3);
    assert_eq!(world.status(3).failure.map(|failure| failure.code), Some(Code::Removed));
    world.network.clear();
    world.crash(1);
}

#[test]
fn a_removed_voter_that_leads_transfers_leadership_since_it_takes_no_snapshots() {
    let mut world = with_learner();
    world.crash(2);
    world.propose(1, "missed");
    world.run(&[&[1, 3, 4]], 5);
    for node_id in [3, 4] {
        let completion = world.call(node_id);
        world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
    }
    world.run(&[&[1, 3, 4]], 5);
    leave_longest_log_on_the_removed(&mut world);
    let snapshot = *world.node(3).store.keys().next().unwrap();
    world.step(3, ReplicaEvent::SnapshotDamaged { snapshot });
    world.restart(2).unwrap();
    world.run(&[&[2, 3, 4]], 200);
    assert!(world.serves(&[3, 2, 4]));
}

#[test]
fn a_removed_voter_with_the_longest_log_does_not_block_the_election() {
    let mut world = with_learner();
    leave_longest_log_on_the_removed(&mut world);
    world.run(&[&[2, 3, 4]], 100);
    assert!(world.serves(&[3, 2, 4]) && can_stop(&world, 3));
    world.crash(3);
    assert!(world.serves(&[2, 4]));
}

#[test]
fn a_removed_voter_that_is_still_needed_votes_without_its_state_machine() {
    let mut world = World::formed(2);
    change_until_left(&mut world, vec![Change::remove(1)], &[2]);
    world.sync(1);
    world.crash(1);
    world.restart_without_machine(1).unwrap();
    let error = Error::rejected(Code::OpenFailed, "its files were deleted");
    world.step(1, ReplicaEvent::MachineFailed { error });
    world.node_mut(1).work.clear();
    assert!(!can_stop(&world, 1));
    world.run(&[&[1, 2]], 100);
    assert!(world.serves(&[1, 2]));
}

#[test]
fn a_leader_may_not_stop_while_only_it_knows_that_a_dead_voter_is_replaced() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    change_until_left(&mut world, vec![voter(4), Change::remove(3)], &[1, 2, 4]);
    assert!(!can_stop(&world, 1));
    world.run(&[&[1, 2, 4]], 30);
    assert!(can_stop(&world, 1));
}

#[test]
fn a_voter_may_not_stop_while_a_change_in_the_log_needs_it() {
    let mut world = World::formed(3);
    world.run(&[&[1, 2, 3]], 30);
    let last_index = world.status(1).last_index;
    world.change(1, vec![Change::remove(3)]);
    world.run_until(|world| world.status(1).last_index > last_index);
    // The followers' disks are slow, while heartbeats continue.
    for _ in 0..5 {
        for node_id in 1..=3 {
            world.tick(node_id);
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    assert!(!can_stop(&world, 2));
}

#[test]
fn a_learner_that_is_removed_before_its_first_snapshot_may_stop() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run_until(|world| world.status(4).raft_id != 0);
    world.run(&[&[1, 2, 3], &[4]], 5);
    let removed = world.change(1, vec![Change::remove(4)]);
    world.run(&[&[1, 2, 3], &[4]], 30);
    assert!(world.has_succeeded(removed) && world.status(4).last_index == 0);
    world.run(&[&[1, 2, 3, 4]], 30);
    assert_eq!(world.status(4).failure.map(|failure| failure.code), Some(Code::Removed));
    assert!(can_stop(&world, 4));
}
