//! The log of a member whose state machine has failed.

use super::leader_transfer::{live, machine_fails};
use super::world::{World, options_with};
use crate::machine::MachineKind;
use crate::replica::{ReplicaEvent, ReplicaOptions, has_released_log};
use crate::types::ids::NodeId;

/// The state machines of the `failed` nodes fail at the first of 200 entries. Returns its index.
fn group_with_failed(failed: &[NodeId], machine_kind: MachineKind) -> (World, u64) {
    let mut world = World::default();
    for node_id in 1..=3 {
        let options = options_with(node_id, &[1, 2, 3], |group| group.snapshot_entries = 20);
        world.add(ReplicaOptions { machine_kind, ..options }).unwrap();
    }
    live(&mut world, 5, &[], &[]);
    write(&mut world, 30, &[1, 2, 3]);
    world.propose(1, "fails");
    world.settle_without_machines();
    let index = world.status(1).last_index;
    for node_id in failed {
        machine_fails(&mut world, *node_id);
    }
    let working: Vec<NodeId> = (1..=3).filter(|node_id| !failed.contains(node_id)).collect();
    write(&mut world, 200, &working);
    (world, index)
}

fn write(world: &mut World, count: u64, working: &[NodeId]) {
    for _ in 0..count {
        world.propose(1, "a");
        live(world, 1, &[], &[]);
        for node_id in working {
            world.sync_machine(*node_id);
        }
    }
}

#[test]
fn a_member_whose_machine_has_failed_compacts_its_log_and_gets_the_state_at_its_next_start() {
    for kind in [MachineKind::InMemory, MachineKind::OnDisk] {
        let (mut world, _) = group_with_failed(&[3], kind);
        let kept = world.node(3).durable.entries.len();
        assert!(kept <= 40, "{kept} entries are kept");
        // Otherwise the node would keep all blocks for a manifest that never existed.
        assert!(has_released_log(&world.node(3).durable.recovered()));
        assert!(!has_released_log(&world.node(1).durable.recovered()));
        world.crash(3);
        world.restart(3).unwrap();
        live(&mut world, 40, &[], &[]);
        assert_eq!(world.applied(3), world.applied(1), "{kind:?}");
    }
}

#[test]
fn entries_that_only_a_minority_has_applied_stay_in_the_logs_and_can_be_skipped() {
    let (mut world, index) = group_with_failed(&[2, 3], MachineKind::InMemory);
    assert!(world.status(1).first_index > index);
    assert!(world.status(2).first_index <= index && world.status(3).first_index <= index);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    live(&mut world, 3, &[], &[]);
    assert!(world.outcome(completion).is_ok(), "{:?}", world.outcome(completion));
}

#[test]
fn an_entry_is_not_skipped_once_no_member_could_build_the_state_without_it() {
    let (mut world, index) = group_with_failed(&[3], MachineKind::InMemory);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::SkipEntry { index, completion });
    let error = world.outcome(completion).as_ref().unwrap_err();
    assert!(error.message.contains("Start the program again on node 3"), "{error}");
}
