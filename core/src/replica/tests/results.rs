//! The comparison of results. The tests' `apply` returns the data of each entry.

use bytes::Bytes;

use super::world::World;
use crate::replica::{MachineWork, ReplicaEvent};
use crate::types::ids::NodeId;
use crate::types::message::PeerMessage;
use crate::types::problem::{ProblemKind, Severity};
use crate::types::status::Role;

const ALL: &[NodeId] = &[1, 2, 3];

fn formed() -> World {
    let mut world = World::formed(3);
    world.node_mut(1).time_ms = 7;
    world.run(&[ALL], 20);
    world
}

fn write(world: &mut World, nodes: &[NodeId], count: usize) {
    for _ in 0..count {
        world.propose(1, "a");
    }
    world.run(&[nodes], 3);
}

/// Node 3 gets another result for the next entry.
fn deviate(world: &mut World) {
    world.propose(1, "a");
    world.settle_without_machines();
    world.step(1, ReplicaEvent::AnnounceCommit);
    world.settle_without_machines();
    let Some(MachineWork::Apply(work)) = world.node_mut(3).work.front_mut() else {
        panic!("the entry is committed");
    };
    work.entries[0].data = Bytes::from_static(b"b");
}

/// For each member, with whom it differs.
fn differences(world: &World) -> Vec<String> {
    let of_node = |node_id: &NodeId| {
        let problems = world.node(*node_id).replica.as_ref().unwrap().condition().problems;
        let found = problems.into_iter().find(|it| it.kind == ProblemKind::ResultsDiffer);
        found.map(|it| it.detail).unwrap_or_default()
    };
    ALL.iter().map(of_node).collect()
}

#[test]
fn one_result_that_differs_is_named_on_all_members_and_moves_no_leader() {
    let mut world = formed();
    deviate(&mut world);
    world.run(&[ALL], 100);
    let index = world.status(1).last_index;
    let within = format!("within the entries 2 to {index}");
    let third = format!("node 3, {within}");
    assert_eq!(
        differences(&world),
        [&*third, &third, &format!("node 1, {within}; node 2, {within}")]
    );
    assert!(world.status(3).warning.is_some());
    assert_eq!(ProblemKind::ResultsDiffer.severity(), Severity::Warning);
    assert_eq!(world.status(1).role, Role::Leader);
}

#[test]
fn a_member_that_is_always_behind_is_compared_in_whole_ranges_and_learns_of_it() {
    let mut world = formed();
    write(&mut world, ALL, 600);
    deviate(&mut world);
    write(&mut world, ALL, 300);
    for _ in 0..12 {
        write(&mut world, &[1, 2], 1);
        // Only the hashes reach node 3.
        for packet in world.run(&[&[1, 2], &[3]], 3) {
            if matches!(packet.envelope.body, PeerMessage::ResultHashes(_)) {
                world.deliver(packet);
            }
        }
    }
    let found = differences(&world);
    assert_eq!(found[0], "node 3, within the entries 512 to 767");
    assert!(found[2].starts_with("node 1, within the entries 512 to 767"), "{found:?}");
}

#[test]
fn equal_results_never_differ_wherever_members_begin_or_stand() {
    let mut world = formed();
    for round in 0..12 {
        write(&mut world, ALL, 100);
        write(&mut world, &[1, 2], 37 * round);
        if round % 3 == 1 {
            world.snapshot_all();
        }
        if round % 4 == 2 {
            world.crash(2);
            world.restart(2).unwrap();
        }
        world.run(&[ALL], 12);
        assert_eq!(differences(&world), ["", "", ""], "round {round}");
    }
    deviate(&mut world);
    write(&mut world, ALL, 256);
    deviate(&mut world);
    write(&mut world, ALL, 256);
    world.run(&[ALL], 20);
    assert!(differences(&world)[1].starts_with("node 3"));
}

#[test]
fn a_difference_outlasts_equal_results_and_ends_when_the_member_starts_again() {
    let mut world = formed();
    deviate(&mut world);
    world.run(&[ALL], 20);
    write(&mut world, ALL, 1_000);
    world.run(&[ALL], 20);
    assert!(differences(&world).iter().all(|it| !it.is_empty()));
    world.snapshot_all();
    world.crash(3);
    world.restart(3).unwrap();
    world.run(&[ALL], 30);
    assert_eq!(differences(&world), ["", "", ""]);
}
