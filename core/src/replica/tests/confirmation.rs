//! Changes of the voters whose commit only the leader knows of.

use super::world::{learner, options, World};
use crate::change::{Change, ChangeKind};
use crate::error::Code;
use crate::ids::NodeId;
use crate::replica::Event;

fn voter(node_id: NodeId) -> Change {
    Change { kind: ChangeKind::AddVoter, ..learner(node_id) }
}

fn can_stop(world: &World, node_id: NodeId) -> bool {
    world.node(node_id).replica.as_ref().unwrap().condition().can_stop
}

/// Has node 1 make a change, and runs until it has left the joint configuration with these voters. The others do not know yet.
fn change_until_left(world: &mut World, steps: Vec<Change>, voters: &[NodeId]) -> u64 {
    let call = world.change(1, steps);
    world.run_until(|world| {
        let membership = &world.node(1).replica.as_ref().unwrap().membership;
        !membership.is_joint() && membership.voters().map(|m| m.node_id).eq(voters.iter().copied())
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
fn a_removed_voter_that_has_missed_the_change_helps_those_who_still_need_it() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    world.propose(1, "meanwhile");
    world.quiesce();
    let completion = world.call(2);
    world.step(2, Event::TakeSnapshot { completion });
    change_until_left(&mut world, vec![voter(4), Change::remove(3)], &[1, 2, 4]);
    world.restart(3).unwrap();
    world.run(&[&[1, 3]], 60);
    assert_eq!(world.status(3).failure.map(|failure| failure.code), Some(Code::Removed));
    assert!(!can_stop(&world, 3));

    // The next leader is still in the joint configuration, and node 3 needs a snapshot to acknowledge its entries.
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
    assert!(problems[0].contains("no leader"), "{problems:?}");
}
