//! Tests of recovering a group that has lost its majority.

use super::world::{learner, Reader, World};
use crate::replica::{recover_alone, Event};
use crate::types::charter::Formations;
use crate::types::error::{Code, Outcome};
use crate::types::ids::Uuid;
use crate::types::status::Role;

#[test]
fn one_member_continues_alone_with_its_whole_log_and_takes_in_others() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    (1..=3).for_each(|node_id| world.crash(node_id));
    world.recover(2);
    world.restart(2).unwrap();
    world.settle();
    assert_eq!(world.status(2).role, Role::Leader);
    let call = world.propose(2, "goes on");
    world.settle();
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.applied(2), ["kept", "goes on"]);
    assert_eq!(world.node(2).replica.as_ref().unwrap().members().len(), 1);

    // This survives another restart.
    world.crash(2);
    world.restart(2).unwrap();
    world.settle();
    world.add(super::world::options(4, &[])).unwrap();
    let added = world.change(2, vec![learner(4)]);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(added).is_ok(), "{:?}", world.outcome(added));
    assert_eq!(world.applied(4), ["kept", "goes on"]);
}

#[test]
fn calls_on_any_member_wait_until_the_catalog_has_adopted_its_formation() {
    let mut world = World::formed(3);
    let own = world.status(1).formation;
    let name = |world: &mut World, current| {
        let formations = Formations { current, challenger: own };
        (1..=3).for_each(|node_id| world.step(node_id, Event::Formations(formations)));
    };
    let call = |world: &mut World, text| {
        let both = |node_id| [world.propose(node_id, text), world.read_index(node_id)];
        (1..=3).flat_map(both).collect::<Vec<u64>>()
    };
    name(&mut world, Uuid([7; 16]));
    let (early, check) = (call(&mut world, "early"), world.call(2));
    world.step(2, Event::CheckFitness { completion: check, timeout_ticks: 50 });
    world.run(&[&[1, 2, 3]], 60);
    assert!(world.has_succeeded(check));
    for call in early {
        assert_eq!(world.code(call), (Code::Timeout, Outcome::Rejected));
    }
    assert!(world
        .status(2)
        .warning
        .is_some_and(|it| it.problem.unwrap().kind == crate::ProblemKind::Unadopted));

    let late = call(&mut world, "late");
    world.settle();
    name(&mut world, own);
    world.settle();
    assert!(late.into_iter().all(|call| world.has_succeeded(call)));
    assert_eq!(world.applied(2), ["late"; 3]);
}

#[test]
fn a_replica_that_awaits_its_adoption_completes_no_quorum_for_another_member() {
    let mut world = World::formed(2);
    let (own, current) = (world.status(1).formation, Uuid([7; 16]));
    world.step(2, Event::Formations(Formations { current, challenger: Uuid::NIL }));
    let calls = [world.propose(1, "split"), world.read_index(1)];
    world.run(&[&[1, 2]], 60);
    assert!(calls.into_iter().all(|call| world.outcome(call).is_err()));

    world.step(2, Event::Formations(Formations { current: own, challenger: Uuid::NIL }));
    assert!(world.serves(&[1, 2]));
}

#[test]
fn a_new_member_joins_although_the_newest_snapshot_names_the_lost_members() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    let completion = world.call(2);
    world.step(2, Event::TakeSnapshot { completion });
    world.settle();
    (1..=3).for_each(|node_id| world.crash(node_id));
    world.recover(2);
    world.restart(2).unwrap();
    world.settle();
    world.add(super::world::options(4, &[])).unwrap();
    world.change(2, vec![learner(4)]);
    world.propose(2, "goes on");
    (0..10).for_each(|_| world.settle());
    assert_eq!(world.status(4).failure.map(|failure| failure.message), None);
    assert_eq!(world.applied(4), ["kept", "goes on"]);
}

#[test]
fn entries_keep_their_version_although_the_survivor_did_not_know_of_its_commit() {
    let mut world = World::formed(3);
    let before = world.node(2).durable.clone();
    for node_id in 1..=3 {
        world.crash(node_id);
        world.node_mut(node_id).options.group_mut().machine_version = 5;
        world.restart(node_id).unwrap();
    }
    (0..80).for_each(|_| world.settle());
    world.propose(2, "x");
    world.settle();
    assert_eq!(world.node(2).machine.versions, [5]);
    // The entries are synced, but not the records that say what is committed.
    let durable = &mut world.node_mut(2).durable;
    (durable.membership, durable.hard_state.commit) = (before.membership, before.hard_state.commit);
    (1..=3).for_each(|node_id| world.crash(node_id));
    world.recover(2);
    world.restart(2).unwrap();
    world.settle();
    assert_eq!(world.node(2).machine.versions, [5]);
}

#[test]
fn the_former_members_stop_instead_of_continuing_without_it() {
    let mut world = World::formed(3);
    (1..=3).for_each(|node_id| world.crash(node_id));
    world.recover(1);
    (1..=3).for_each(|node_id| world.restart(node_id).unwrap());
    for _ in 0..60 {
        world.settle();
    }
    assert_eq!(world.status(1).role, Role::Leader);
    for node_id in [2, 3] {
        let failure = world.status(node_id).failure.expect("it has stopped");
        assert_eq!(failure.code, Code::WrongIdentity);
        assert!(failure.message.contains("recovered without this member"), "{failure}");
    }
}

#[test]
fn a_node_that_was_recovered_by_mistake_stops_no_other_member() {
    let mut world = World::formed(3);
    for _ in 0..40 {
        world.settle();
    }
    world.crash(3);
    world.recover(3);
    world.restart(3).unwrap();
    for _ in 0..40 {
        world.settle();
    }
    let call = world.propose(2, "goes on");
    world.settle();
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.applied(1), ["goes on"]);
    for node_id in 1..=3 {
        let warning = world.status(node_id).warning.expect("all members of both sides warn");
        assert_eq!(warning.problem.unwrap().kind, crate::ProblemKind::SecondGroup);
    }
    world.crash(3);
    (0..110).for_each(|_| world.settle());
    assert!(world.status(1).warning.is_none() && world.status(2).warning.is_none());
}

#[test]
fn a_group_that_never_formed_cannot_be_recovered() {
    let mut world = World::of(3);
    world.settle_without(3);
    world.crash(1);
    let refused =
        recover_alone(&world.node(1).durable.recovered(), &Reader(world.node(1).log.clone()), 1, 0)
            .unwrap_err();
    assert_eq!(refused.code, Code::MembershipInvalid);
}

#[test]
fn a_member_that_ran_without_a_leader_stops_for_good_when_it_meets_the_recovered_node() {
    let mut world = World::formed(3);
    world.run(&[&[1, 2, 3]], 5);
    world.crash(2);
    world.run(&[&[1], &[3]], 200);
    world.crash(1);
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1, 3]], 30);
    let failure = world.status(3).failure.expect("it has stopped");
    assert!(failure.message.contains("recovered without this member, on node 1"), "{failure}");
    // Otherwise it could elect a leader with node 2, while node 1 is out of reach.
    world.crash(3);
    assert_eq!(world.restart(3).unwrap_err().message, failure.message);
}

#[test]
fn a_restart_does_not_stop_a_group_that_has_gone_on_after_a_mistaken_recovery() {
    let mut world = World::formed(3);
    world.run(&[&[1, 2, 3]], 20);
    world.crash(3);
    world.recover(3);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 40);
    for node_id in [1, 2] {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    assert!(world.serves(&[3, 1, 2]));

    // Once the mistake is cleaned up, a real recovery stops them as before.
    world.run(&[&[1, 2]], 150);
    world.crash(1);
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1, 2]], 150);
    assert_eq!(world.status(2).failure.map(|failure| failure.code), Some(Code::WrongIdentity));
}

#[test]
fn the_log_of_a_recovered_group_ends_after_those_of_the_lost_members() {
    let mut world = World::formed(3);
    world.crash(1);
    for _ in 0..3 {
        world.crash(2);
        world.restart(2).unwrap();
        world.run(&[&[2, 3]], 40);
    }
    world.recover(1);
    world.restart(1).unwrap();
    world.run(&[&[1]], 2);
    let last_term = |node_id| world.node(node_id).durable.recovered().last_term();
    assert!(last_term(1) > last_term(3), "{} and {}", last_term(1), last_term(3));
}
