//! Tests of recovering a group that has lost its majority.

use bytes::Bytes;

use super::world::{LogModel, Reader, World, learner, on_disk, options};
use crate::log::Record;
use crate::replica::{HeldGroup, PeerIdentity, ReplicaEvent, ReplicaOptions, Succession};
use crate::replica::{begin_with, continue_from, fence, memberships};
use crate::types::change::Change;
use crate::types::error::Code;
use crate::types::ids::{NodeId, Uuid};
use crate::types::status::{MemberRole, Role};

/// Five voters that have applied "kept", and have stopped.
fn stopped(mut world: World) -> World {
    world.propose(1, "kept");
    world.settle();
    for node_id in 1..=5 {
        world.sync_machine(node_id);
    }
    for node_id in 1..=5 {
        world.crash(node_id);
    }
    world
}

/// Node 2 has a longer log than node 1, with a snapshot of a state that node 1 never had. A plan
/// that continues from node 1 is applied on both, and they have started.
fn with_divergent_holder(mut world: World) -> (World, Succession) {
    world.propose(1, "kept");
    world.settle();
    world.elect_by_transfer(2);
    world.settle();
    world.sync_machine(1);
    world.crash(1);
    for _ in 0..20 {
        world.propose(2, "lost");
    }
    world.settle();
    world.sync_machine(2);
    let completion = world.call(2);
    world.step(2, ReplicaEvent::TakeSnapshot { completion });
    world.settle();
    for node_id in 2..=5 {
        world.crash(node_id);
    }
    let plan = world.plan(1, &[2]);
    start(&mut world, &plan);
    (world, plan)
}

/// Applies the plan on all survivors, starts them, and connects them.
fn start(world: &mut World, plan: &Succession) {
    for site in plan.awaited.iter().chain([&plan.source]) {
        world.apply(site.node_id, plan);
        world.restart(site.node_id).unwrap();
    }
    for site in &plan.awaited {
        world.step(plan.source.node_id, ReplicaEvent::Connected { peer: site.identity() });
    }
}

fn held(world: &World, node_id: NodeId) -> HeldGroup {
    HeldGroup::of(&world.node(node_id).durable.recovered()).unwrap()
}

/// The nodes that vote, and those that are yet to.
fn voters(world: &World, node_id: NodeId) -> [Vec<NodeId>; 2] {
    let members = world.node(node_id).replica.as_ref().unwrap().members();
    let voting = members.iter().filter(|it| it.role == MemberRole::Voter).map(|it| it.node_id);
    let waiting = members.iter().filter(|it| it.awaits_vote).map(|it| it.node_id);
    [voting.collect(), waiting.collect()]
}

fn problems(world: &World, node_id: NodeId) -> String {
    let condition = world.node(node_id).replica.as_ref().unwrap().condition();
    condition.problems.into_iter().map(|problem| problem.message).collect()
}

#[test]
fn the_survivors_get_the_state_of_the_source_and_their_votes_back() {
    for world in [World::formed(5), World::formed_on_disk(5)] {
        let (mut world, plan) = with_divergent_holder(world);
        assert!(world.serves(&[1, 2]));
        assert_eq!(world.applied(2), ["kept", "probe"]);
        assert_eq!(voters(&world, 2), [vec![1, 2], vec![3, 4, 5]]);
        assert_eq!([problems(&world, 1), problems(&world, 2)], ["", ""]);

        // Applying the plan again changes nothing.
        for node_id in [1, 2] {
            world.crash(node_id);
            assert!(world.records_of(node_id, &plan).is_empty());
            world.node_mut(node_id).store.retain(|_, it| it.machine.entries.len() < 20);
            world.restart(node_id).unwrap();
        }
        assert!(world.serves(&[1, 2]));
        assert_eq!(world.applied(2), ["kept", "probe", "probe"]);
        assert_eq!(held(&world, 2).predecessors.len(), 1);
    }
}

#[test]
fn a_power_cut_at_any_point_of_the_return_leaves_the_old_log_or_none_and_never_the_old_state() {
    for kept in 0.. {
        let (mut world, plan) = with_divergent_holder(World::formed_on_disk(5));
        let last_index = world.node(2).durable.last_index();
        world.run_until(|world| !world.node(2).unsynced.is_empty());
        let unsynced = world.node(2).unsynced.iter().flat_map(|(_, records)| records.clone());
        let records: Vec<Record> = unsynced.collect();
        assert!(records.iter().any(|record| matches!(record, Record::Reset { .. })));
        let Some(records) = records.get(..kept) else { return };
        world.write(2, records);
        let held = held(&world, 2);
        let is_old = held.formation != plan.formation && held.has_log();
        assert!(!is_old || world.node(2).durable.last_index() == last_index, "{kept} records");

        world.restart(2).unwrap();
        assert!(world.serves(&[1, 2]), "{kept} records");
        assert_eq!(world.applied(2), ["kept", "probe"], "{kept} records");
    }
}

#[test]
fn a_plan_that_is_applied_halfway_never_makes_two_groups_that_serve() {
    let mut world = stopped(World::formed(5));
    let plan = world.plan(1, &[2, 3]);
    for node_id in [1, 2] {
        world.apply(node_id, &plan);
        world.restart(node_id).unwrap();
    }
    world.step(1, ReplicaEvent::Connected { peer: plan.awaited[0].identity() });
    // Nor does it count that node 3 runs with another directory.
    let emptied = PeerIdentity { node_id: 3, incarnation: Uuid([33; 16]) };
    world.step(1, ReplicaEvent::Connected { peer: emptied });
    assert!(!world.serves(&[2, 1]));
    assert!(
        problems(&world, 1).contains("started on node 3 at host3:1 ("),
        "{}",
        problems(&world, 1)
    );

    // The source still counts as a replica of the old formation, which another plan continues.
    let source = held(&world, 1);
    let other = held(&world, 3);
    assert_eq!((source.formation, source.successor), (other.formation, Some(plan.formation)));
    assert_eq!((source.predecessors, other.successor), (Vec::new(), None));
    let second = world.plan(3, &[1, 2]);
    start(&mut world, &second);
    assert!(world.serves(&[3, 2, 1]));
    assert_eq!(voters(&world, 1), [vec![3, 1, 2], vec![4, 5]]);
}

#[test]
fn a_fenced_replica_completes_no_quorum_of_its_old_formation() {
    let mut world = stopped(World::formed(5));
    let plan = world.plan(1, &[2]);
    for node_id in [1, 2] {
        world.apply(node_id, &plan);
    }
    for node_id in 1..=4 {
        world.restart(node_id).unwrap();
    }
    assert!(!world.serves(&[1, 2, 3, 4]));
    assert!(problems(&world, 2).contains("recovered on another node"));
}

#[test]
fn a_replica_returns_as_a_new_member_if_a_later_plan_keeps_its_formation() {
    let mut world = stopped(World::formed(5));
    let plan = world.plan(1, &[2]);
    let formation = held(&world, 1).formation;
    for node_id in [1, 2] {
        world.apply(node_id, &plan);
    }
    for node_id in 1..=5 {
        let records = fence(&world.node(node_id).durable.recovered(), formation).unwrap();
        assert_eq!(records.is_empty(), node_id > 2);
        world.write(node_id, &records);
        world.restart(node_id).unwrap();
    }
    world.run(&[&[1, 2, 3, 4, 5]], 100);
    assert!(world.serves(&[2, 3, 1]));
    assert_eq!(world.applied(1), ["kept", "probe"]);
    assert!(world.status(1).raft_id > 5 && world.status(2).raft_id > 5);
}

#[test]
fn a_source_without_a_state_costs_no_other_copy() {
    let mut world = World::formed_on_disk(3);
    world.propose(1, "kept");
    world.settle();
    for node_id in 1..=3 {
        world.sync_machine(node_id);
    }
    world.snapshot_all();
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    world.node_mut(1).machine_durable = Default::default();
    let plan = world.plan(1, &[2]);
    start(&mut world, &plan);
    assert!(!world.serves(&[2, 1]));
    assert_eq!(world.status(1).role, Role::Leader);

    world.crash(2);
    let second = world.plan(2, &[1]);
    start(&mut world, &second);
    assert!(world.serves(&[2, 1]));
    assert_eq!(world.applied(1), ["kept", "probe"]);
}

#[test]
fn a_survivor_keeps_its_log_until_the_state_has_arrived() {
    let (mut world, _) = with_divergent_holder(World::formed(5));
    world.run_until(|world| !world.node(1).sends.is_empty());
    world.sync(2);
    world.crash(1);
    world.crash(2);
    world.recover(2);
    world.restart(2).unwrap();
    assert!(world.serves(&[2]));
    assert_eq!(world.applied(2).len(), 22);
}

#[test]
fn emptied_nodes_and_replacements_take_the_places_of_the_lost_voters() {
    let mut world = World::formed_on_disk(3);
    world.add(on_disk(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.propose(1, "kept");
    world.run(&[&[1, 2, 3, 4]], 20);
    for node_id in 1..=4 {
        world.crash(node_id);
    }
    let plan = world.plan(1, &[4]);
    start(&mut world, &plan);
    assert!(world.serves(&[1, 4]));
    assert_eq!(voters(&world, 1), [vec![1], vec![2, 3]], "a learner stays one");

    let incarnation = Uuid([22; 16]);
    world.add(ReplicaOptions { incarnation, ..on_disk(2, &[1, 2, 3]) }).unwrap();
    let peer = PeerIdentity { node_id: 2, incarnation };
    world.step(1, ReplicaEvent::NodeReturned { peer, address: "host2:1".to_string() });
    assert!(world.serves(&[1, 4, 2]));
    assert_eq!(voters(&world, 1), [vec![1, 2], vec![3]]);

    world.change(1, vec![Change::promote(4), Change::remove(3)]);
    assert!(world.serves(&[1, 2, 4]));
    assert_eq!(voters(&world, 1), [vec![1, 4, 2], vec![]]);
}

#[test]
fn a_second_recovery_keeps_the_places_that_the_first_has_not_filled() {
    let (mut world, first) = with_divergent_holder(World::formed(5));
    assert!(world.serves(&[1, 2]));
    for node_id in [1, 2] {
        world.crash(node_id);
    }
    world.recover(2);
    world.restart(2).unwrap();
    assert!(world.serves(&[2]));
    assert_eq!(voters(&world, 2), [vec![2], vec![1, 3, 4, 5]]);
    assert_eq!(held(&world, 2).predecessors[1..], [first.formation]);
}

#[test]
fn an_interrupted_plan_can_be_applied_again() {
    for kept in 0.. {
        let mut world = stopped(World::formed(5));
        let plan = world.plan(1, &[2]);
        let before = held(&world, 1);
        let records = world.records_of(1, &plan);
        let Some(records) = records.get(..kept) else { return };
        world.write(1, records);
        let torn = held(&world, 1);
        assert_eq!((torn.formation, torn.successor.is_some()), (before.formation, kept > 0));
        start(&mut world, &plan);
        assert!(world.serves(&[1, 2]), "{kept} records");
        assert_eq!(world.applied(2), ["kept", "probe"]);
        assert_eq!(held(&world, 2).predecessors, [before.formation]);
    }
}

#[test]
fn a_group_begins_with_given_commands_in_place_of_a_log_or_without_one() {
    let commands = [Bytes::from("one"), Bytes::from("two")];
    for (has_log, kept) in (0..=7).flat_map(|kept| [(true, kept), (false, kept)]) {
        let mut world = stopped(World::formed(5));
        let plan = world.plan(1, &[2]);
        if !has_log {
            world.node_mut(1).durable = LogModel::default();
        }
        let records = |world: &World| {
            begin_with(&world.node(1).durable.recovered(), &commands, 0, &plan).unwrap()
        };
        world.write(1, &records(&world)[..kept]);
        assert_eq!(held(&world, 1).has_log(), kept == 7 || kept == 0 && has_log);
        world.write(1, &records(&world));
        start(&mut world, &plan);
        assert!(world.serves(&[1, 2]), "{kept} records");
        assert_eq!(world.applied(2), ["one", "two", "probe"]);
    }
}

#[test]
fn a_replica_that_was_restoring_a_snapshot_can_be_the_source() {
    let mut world = World::formed(3);
    world.crash(3);
    world.propose(1, "kept");
    world.settle();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.run(&[&[1, 2]], 80);
    world.restart(3).unwrap();
    world.run_until(|world| world.node(3).durable.unrestored.is_some());
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    let plan = world.plan(3, &[2]);
    start(&mut world, &plan);
    assert!(world.serves(&[3, 2]));
    assert_eq!(world.applied(2), ["kept", "probe"]);
}

#[test]
fn a_new_member_joins_although_the_newest_snapshot_names_the_lost_members() {
    let mut world = World::formed(3);
    world.propose(1, "kept");
    world.settle();
    world.snapshot_all();
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    world.recover(2);
    world.restart(2).unwrap();
    world.settle();
    world.add(options(4, &[])).unwrap();
    world.change(2, vec![learner(4)]);
    world.propose(2, "goes on");
    for _ in 0..10 {
        world.settle();
    }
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
    for _ in 0..80 {
        world.settle();
    }
    world.propose(2, "x");
    world.settle();
    assert_eq!(world.node(2).machine.versions, [5]);
    // The entries are synced, but not the records that say what is committed.
    let durable = &mut world.node_mut(2).durable;
    durable.membership = before.membership;
    durable.hard_state.commit = before.hard_state.commit;
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    let found = memberships(&world.node(2).durable.recovered(), &Reader(world.node(2).log.clone()));
    assert_eq!(found.unwrap().unwrap().map(|it| it.is_joint()), [true, false]);
    world.recover(2);
    world.restart(2).unwrap();
    world.settle();
    assert_eq!(world.node(2).machine.versions, [5]);
}

#[test]
fn a_group_that_never_formed_cannot_be_recovered() {
    let plan = stopped(World::formed(5)).plan(1, &[]);
    let mut world = World::of(3);
    world.settle_without(3);
    world.crash(1);
    let group = world.node(1).durable.recovered();
    let reader = Reader(world.node(1).log.clone());
    assert_eq!(continue_from(&group, &reader, &plan).unwrap_err().code, Code::MembershipInvalid);
}

#[test]
fn the_terms_of_a_recovered_group_follow_those_of_the_lost_members() {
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
