//! A list of one initial member, which would form a second group if its node lost its disk.

use super::world::{World, learner, options};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Outcome, Result};
use crate::types::ids::NodeId;

fn restart_with(world: &mut World, node_id: NodeId, list: &[NodeId]) -> Result<()> {
    world.crash(node_id);
    world.node_mut(node_id).options.group_mut().initial_members =
        options(node_id, list).group.initial_members.clone();
    world.restart(node_id)
}

fn assert_refused_alone(world: &mut World, node_id: NodeId) {
    let error = restart_with(world, node_id, &[node_id]).unwrap_err();
    assert_eq!(error.code, Code::InitialMembersConflict);
    assert!(error.message.contains("has other members"), "{error}");
}

#[test]
fn a_group_that_was_started_with_a_list_of_one_grows_only_once_it_is_started_without() {
    let mut world = World::of(1);
    world.add(options(2, &[])).unwrap();
    world.propose(1, "kept");
    world.settle();
    let voter = Change { kind: ChangeKind::AddVoter, ..learner(2) };
    for step in [learner(2), voter.clone(), Change { force: true, ..voter.clone() }] {
        let call = world.change_as_started(1, vec![step]);
        world.settle();
        assert_eq!(world.code(call), (Code::InitialMembersConflict, Outcome::Rejected));
        let error = world.outcome(call).as_ref().unwrap_err();
        assert!(error.message.contains("start it without `initial_members`"), "{error}");
    }
    let moved = world.change_as_started(1, vec![Change::set_address(1, "elsewhere:1")]);
    world.settle();
    assert!(world.outcome(moved).is_ok(), "other changes are made");

    restart_with(&mut world, 1, &[]).unwrap();
    world.settle();
    let call = world.change_as_started(1, vec![voter]);
    for _ in 0..10 {
        world.settle();
    }
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.applied(2), ["kept"]);
}

#[test]
fn no_member_of_a_larger_group_starts_with_a_list_of_one() {
    let mut world = World::formed(1);
    world.add(options(2, &[])).unwrap();
    world.change(1, vec![learner(2)]);
    for _ in 0..5 {
        world.settle();
    }
    for node_id in [1, 2] {
        assert_refused_alone(&mut world, node_id);
        restart_with(&mut world, node_id, &[1, 2]).unwrap();
    }
}

#[test]
fn a_list_of_one_is_refused_although_a_power_cut_lost_the_commit_of_the_new_member() {
    let mut world = World::formed(1);
    world.change(1, vec![learner(2)]);
    // The entry is durable. The commit index and the membership that follow from that are not.
    world.sync(1);
    assert_refused_alone(&mut world, 1);
}

#[test]
fn a_list_of_one_is_refused_on_a_node_that_was_added_and_has_no_snapshot_yet() {
    let mut world = World::formed(1);
    world.add(options(2, &[])).unwrap();
    world.change(1, vec![learner(2)]);
    world.settle_without_machines();
    world.tick(1);
    world.settle_without_machines();
    let status = world.status(2);
    assert_eq!((status.raft_id, status.last_index), (2, 0));
    assert_refused_alone(&mut world, 2);
}

#[test]
fn the_last_member_of_a_group_that_shrank_may_have_a_list_of_one_and_a_removed_one_may_not() {
    let mut world = World::formed(2);
    world.change(1, vec![Change::remove(2)]);
    for _ in 0..10 {
        world.settle();
    }
    assert_refused_alone(&mut world, 2);
    restart_with(&mut world, 1, &[1]).unwrap();
    world.settle();
    let write = world.propose(1, "alone");
    let add = world.change_as_started(1, vec![learner(3)]);
    world.settle();
    assert!(world.outcome(write).is_ok());
    assert_eq!(world.code(add).0, Code::InitialMembersConflict);
}
