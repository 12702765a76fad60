//! Two formations of one group that meet.

use super::world::{World, learner, options};
use crate::replica::{PeerIdentity, ReplicaEvent, ReplicaOptions};
use crate::types::error::Code;
use crate::types::ids::Uuid;

/// Node 1 of three has another data directory, and has formed the group on it alone.
fn with_second_formation(incarnation: Uuid) -> World {
    let mut world = World::formed(3);
    world.propose(1, "first");
    world.settle();
    world.crash(1);
    world.add(ReplicaOptions { incarnation, ..options(1, &[1]) }).unwrap();
    world.propose(1, "second");
    world.run(&[&[1], &[2, 3]], 40);
    assert_eq!(world.applied(1), ["second"]);
    world
}

#[test]
fn an_emptied_founder_stops_for_good_when_the_leader_of_its_first_group_reaches_it() {
    let mut world = with_second_formation(Uuid([11; 16]));
    world.run(&[&[1, 2, 3]], 2);
    let failure = world.status(1).failure.expect("it has stopped");
    assert_eq!(failure.code, Code::WrongIdentity);
    assert!(failure.message.contains("formed the group a second time"), "{failure}");
    let call = world.propose(2, "goes on");
    world.run(&[&[1, 2, 3]], 2);
    assert!(world.has_succeeded(call));
    world.crash(1);
    assert_eq!(world.restart(1).unwrap_err().message, failure.message);

    // It has kept its data.
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 5);
    assert_eq!(world.applied(1), ["second"]);
}

#[test]
fn a_stopped_second_formation_is_forgotten_and_its_node_returns_to_the_first() {
    let incarnation = Uuid([11; 16]);
    let mut world = with_second_formation(incarnation);
    world.run(&[&[1, 2, 3]], 2);
    world.crash(1);
    world.forget(1);
    world.node_mut(1).options.group_mut().initial_members.clear();
    world.restart(1).unwrap();
    let leader = world.status(2).leader.unwrap().node_id;
    let peer = PeerIdentity { node_id: 1, incarnation };
    world.step(leader, ReplicaEvent::NodeReturned { peer, address: "host1:1".to_string() });
    world.run(&[&[1, 2, 3]], 40);
    assert_eq!(world.applied(1), ["first"]);
}

#[test]
fn without_proof_no_replica_stops_and_all_members_of_both_formations_warn() {
    // The directory of node 1 is older than the one that the others list.
    let mut incarnation = Uuid([1; 16]);
    incarnation.0[0] = 0;
    let mut world = with_second_formation(incarnation);
    let leader = world.status(2).leader.unwrap().node_id;
    let peer = PeerIdentity { node_id: 1, incarnation };
    world.step(leader, ReplicaEvent::NodeReturned { peer, address: "host1:1".to_string() });
    world.run(&[&[1, 2, 3]], 150);
    for node_id in 1..=3 {
        let status = world.status(node_id);
        assert!(status.failure.is_none());
        let warning = status.warning.expect("it warns");
        assert!(warning.message.contains("the group runs twice"), "{warning}");
    }
}

#[test]
fn a_second_formation_warns_of_a_survivor_of_the_first() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 10);
    for node_id in 1..=3 {
        world.crash(node_id);
        world.nodes.remove(&node_id);
    }
    for node_id in 1..=3 {
        let incarnation = Uuid([node_id as u8 * 11; 16]);
        world.add(ReplicaOptions { incarnation, ..options(node_id, &[1, 2, 3]) }).unwrap();
    }
    world.run(&[&[1, 2, 3, 4]], 100);
    for node_id in 1..=3 {
        let warning = world.status(node_id).warning.expect("it warns");
        assert!(warning.message.contains("node 4 still has a replica"), "{warning}");
    }
}

#[test]
fn the_first_formation_does_not_stop_for_a_member_that_the_second_has_marked_as_lost() {
    let mut world = World::formed(3);
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    let mut volumes = std::mem::take(&mut world.nodes);
    for node_id in 1..=3 {
        let incarnation = Uuid([node_id as u8 * 11; 16]);
        world.add(ReplicaOptions { incarnation, ..options(node_id, &[1, 2, 3]) }).unwrap();
    }
    world.run(&[&[1, 2, 3]], 10);
    world.crash(3);
    world.forget(3);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 3);
    world.crash(3);
    world.nodes.insert(3, volumes.remove(&3).unwrap());
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 10);
    assert_eq!(world.status(3).failure.map(|failure| failure.message), None);
}
