//! Nodes 1 to 3 are the first voters, and the others have joined as learners.

use super::world::{World, learner, options};
use crate::replica::{Replica, ReplicaEvent, ReplicaOptions};
use crate::types::change::Change;
use crate::types::event::GroupEvent;
use crate::types::ids::NodeId;
use crate::types::problem::ProblemKind;
use crate::types::status::MemberRole;

fn replica(world: &World, node_id: NodeId) -> &Replica<u64> {
    world.node(node_id).replica.as_ref().unwrap()
}

fn with_role(world: &World, node_id: NodeId, role: MemberRole) -> Vec<NodeId> {
    let members = replica(world, node_id).members();
    members.iter().filter(|it| it.role == role).map(|it| it.node_id).collect()
}

/// The voters and the learners, as a node knows them.
fn members(world: &World, node_id: NodeId) -> [Vec<NodeId>; 2] {
    [MemberRole::Voter, MemberRole::Learner].map(|role| with_role(world, node_id, role))
}

fn problems(world: &World, node_id: NodeId) -> Vec<ProblemKind> {
    replica(world, node_id).condition().problems.iter().map(|it| it.kind).collect()
}

/// The last of `nodes` is added through the first.
fn add(world: &mut World, nodes: &[NodeId], is_joiner: bool) {
    let node_id = nodes[nodes.len() - 1];
    world.add(ReplicaOptions { is_joiner, ..options(node_id, &[]) }).unwrap();
    let call = world.change(nodes[0], vec![learner(node_id)]);
    world.run(&[nodes], 8);
    assert!(world.has_succeeded(call));
}

fn with_joiners(count: usize) -> World {
    let mut world = World::formed(3);
    world.run(&[&[1, 2, 3]], 20);
    for joined in 1..=count {
        add(&mut world, &[1, 2, 3, 4, 5, 6][..3 + joined], true);
    }
    world
}

/// Stops nodes as the event loop does: each runs on until it has handed over its vote.
fn stop(world: &mut World, stopping: &[NodeId], all: &[NodeId]) {
    for node_id in stopping {
        world.step(*node_id, ReplicaEvent::PrepareToStop);
    }
    let mut running = all.to_vec();
    for _ in 0..30 {
        running.retain(|id| !stopping.contains(id) || replica(world, *id).is_handing_over_vote());
        world.run(&[&running], 1);
    }
    for node_id in stopping {
        assert!(!running.contains(node_id), "node {node_id} still waits");
        world.crash(*node_id);
    }
}

#[test]
fn a_voter_that_stops_leaves_its_vote_to_a_joiner_and_is_removed() {
    for (stopping, remaining) in [(1, [2, 3, 4]), (2, [1, 3, 4])] {
        let mut world = with_joiners(1);
        assert_eq!(problems(&world, 4), []);
        stop(&mut world, &[stopping], &[1, 2, 3, 4]);
        assert_eq!(members(&world, 4), [remaining.to_vec(), vec![]]);
        assert!(!world.node(stopping).group_events.contains(&GroupEvent::Failed));
        assert!(world.serves(&[3, 4]));
    }
}

#[test]
fn voters_that_all_stop_at_once_leave_the_group_to_as_many_joiners() {
    let mut world = with_joiners(3);
    stop(&mut world, &[1, 2, 3], &[1, 2, 3, 4, 5, 6]);
    assert!(world.serves(&[4, 5, 6]));
    assert_eq!(members(&world, 4), [vec![4, 5, 6], vec![]]);
}

#[test]
fn a_silent_voter_keeps_its_vote_for_longer_while_its_connection_is_open() {
    for is_connected in [false, true] {
        let mut world = with_joiners(1);
        if !is_connected {
            world.step(1, ReplicaEvent::ConnectionLost { node_id: 2 });
        }
        world.run(&[&[1, 3, 4]], 20);
        assert_eq!(members(&world, 1)[0].contains(&2), is_connected);
        world.run(&[&[1, 3, 4]], 40);
        assert_eq!(members(&world, 1), [vec![1, 3, 4], vec![]]);
    }
}

#[test]
fn a_joiner_is_not_ready_until_the_missing_voter_is_replaced() {
    let mut world = with_joiners(0);
    world.run(&[&[1, 3]], 12);
    add(&mut world, &[1, 3, 4], true);
    assert_eq!(problems(&world, 4), [ProblemKind::Joining]);
    world.run(&[&[1, 3, 4]], 40);
    assert_eq!((members(&world, 4), problems(&world, 4)), ([vec![1, 3, 4], vec![]], vec![]));
}

#[test]
fn without_a_joiner_that_runs_a_stop_neither_waits_nor_changes_a_member() {
    for has_dead_joiner in [false, true] {
        let mut world = with_joiners(0);
        add(&mut world, &[1, 2, 3, 4], has_dead_joiner);
        let others: &[NodeId] = if has_dead_joiner { &[1, 3] } else { &[1, 3, 4] };
        world.run(&[&[others, &[2]].concat()], 20);
        world.step(2, ReplicaEvent::PrepareToStop);
        assert!(!replica(&world, 2).is_handing_over_vote());
        world.run(&[&[others, &[2]].concat()], 5);
        world.run(&[others], 100);
        assert_eq!(members(&world, 1), [vec![1, 2, 3], vec![4]]);
    }
}

#[test]
fn where_no_vote_moves_a_new_joiner_is_not_ready_while_a_voter_is_missing() {
    for (feature_level, is_catalog) in [(2, false), (3, true)] {
        let mut world = World::default();
        for node_id in 1..=5 {
            let initial: &[NodeId] = if node_id <= 3 { &[1, 2, 3] } else { &[] };
            let options =
                ReplicaOptions { is_catalog, is_joiner: true, ..options(node_id, initial) };
            world.add(ReplicaOptions { feature_level, ..options }).unwrap();
        }
        world.settle();
        world.elect(1);
        world.change(1, vec![learner(4)]);
        world.run(&[&[1, 2, 3, 4]], 20);
        world.run(&[&[1, 3, 4]], 20);
        world.change(1, vec![learner(5)]);
        world.propose(1, "a");
        world.run(&[&[1, 3, 4, 5]], 100);
        assert_eq!(members(&world, 1), [vec![1, 2, 3], vec![4, 5]]);
        assert_eq!(
            (problems(&world, 4), problems(&world, 5)),
            (vec![], vec![ProblemKind::Joining])
        );
        for node_id in [4, 5] {
            world.crash(node_id);
            world.restart(node_id).unwrap();
        }
        world.run(&[&[1, 3, 4, 5]], 30);
        assert_eq!(
            (problems(&world, 4), problems(&world, 5)),
            (vec![], vec![ProblemKind::Joining])
        );
        world.run(&[&[1, 3, 5]], 20);
        world.run(&[&[1, 2, 3, 5]], 30);
        assert_eq!(problems(&world, 5).is_empty(), !is_catalog, "its learners are servers too");
        world.run(&[&[1, 2, 3, 4, 5]], 20);
        assert_eq!(problems(&world, 5), []);
    }
}

#[test]
fn a_joiner_with_a_warning_is_ready_and_so_takes_the_vote() {
    let mut world = with_joiners(1);
    world.step(4, ReplicaEvent::AuditFails { does_fail: true });
    world.run(&[&[1, 2, 3, 4]], 20);
    stop(&mut world, &[2], &[1, 2, 3, 4]);
    assert_eq!(members(&world, 1), [vec![1, 3, 4], vec![]]);
}

#[test]
fn a_joiner_that_is_removed_before_it_has_a_snapshot_was_not_unheard() {
    let mut world = with_joiners(0);
    world.add(ReplicaOptions { is_joiner: true, ..options(4, &[]) }).unwrap();
    for step in [learner(4), Change::remove(4)] {
        let call = world.change(1, vec![step]);
        for _ in 0..100 {
            for node_id in 1..=4 {
                world.tick(node_id);
            }
            // It sends no snapshots.
            world.settle_without(0);
        }
        assert!(world.has_succeeded(call));
    }
    let condition = replica(&world, 4).condition();
    assert!(condition.was_removed && !condition.was_removed_unheard);
}

#[test]
fn a_member_knows_whether_it_was_removed_unheard() {
    let mut world = with_joiners(1);
    world.run(&[&[1, 3, 4]], 60);
    world.run(&[&[1, 2, 3, 4]], 40);
    assert!(replica(&world, 2).condition().was_removed_unheard);
    world.change(1, vec![Change::remove(3)]);
    world.run(&[&[1, 3, 4]], 40);
    let condition = replica(&world, 3).condition();
    assert!(condition.was_removed && !condition.was_removed_unheard);
}
