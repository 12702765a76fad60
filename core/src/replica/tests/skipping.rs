//! Tests of entries that no state machine can apply.

use super::world::{Reader, World};
use crate::machine::MachineKind;
use crate::replica::{Effects, ReplicaEvent, may_keep_skipped};
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, NodeId};
use crate::types::status::Role;

/// Makes a node's state machine fail at its pending entries.
fn machine_fails(world: &mut World, node_id: NodeId) {
    let error = Error::unknown(Code::ApplyFailed, "a defect of the program");
    world.step(node_id, ReplicaEvent::MachineFailed { error });
    // It receives no more work.
    world.node_mut(node_id).work.clear();
}

fn skip(world: &mut World, node_id: NodeId, index: Index) -> u64 {
    let completion = world.call(node_id);
    world.step(node_id, ReplicaEvent::SkipEntry { index, completion });
    completion
}

/// Three members, of which those in `applying` apply the entry "poison", and the others fail at it.
/// Returns its index.
fn with_poison(world: &mut World, applying: &[NodeId]) -> Index {
    world.propose(1, "before");
    world.settle();
    world.propose(1, "poison");
    world.settle_without_machines();
    let index = world.status(1).last_index;
    for node_id in 1..=3 {
        if applying.contains(&node_id) {
            world.work(node_id);
        } else {
            machine_fails(world, node_id);
        }
    }
    index
}

#[test]
fn a_group_whose_machines_all_fail_at_an_entry_skips_it_and_continues_after_a_restart() {
    let mut world = World::formed(3);
    let index = with_poison(&mut world, &[]);
    for _ in 0..10 {
        world.settle();
    }
    let failure = world.status(2).failure.expect("it has failed");
    assert!(
        failure.message.starts_with(&format!("entry {index} could not be applied: ")),
        "{failure}"
    );
    let leader = world.status(3).leader.expect("the replicas go on").node_id;
    let refused = skip(&mut world, leader, index + 5);
    let skipped = skip(&mut world, leader, index);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.code(refused).0, Code::InvalidArgument);
    assert!(world.outcome(skipped).is_ok(), "{:?}", world.outcome(skipped));
    for node_id in 1..=3 {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world.await_leader();
    let call = world.propose(1, "after");
    for _ in 0..20 {
        world.settle();
    }
    assert!(world.outcome(call).is_ok());
    for node_id in 1..=3 {
        assert_eq!(world.applied(node_id), ["before", "after"], "node {node_id}");
    }
    // It is skipped at every later start, too.
    world.crash(2);
    world.restart(2).unwrap();
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(2), ["before", "after"]);
}

#[test]
fn a_member_that_has_applied_a_skipped_entry_gets_the_state_of_another() {
    for restarts in [false, true] {
        let mut world = World::formed(3);
        let index = with_poison(&mut world, &[3]);
        assert_eq!(world.applied(3), ["before", "poison"]);
        for _ in 0..10 {
            world.settle();
        }
        let leader = world.status(2).leader.expect("the replicas go on").node_id;
        let skipped = skip(&mut world, leader, index);
        for _ in 0..5 {
            world.settle();
        }
        assert!(world.outcome(skipped).is_ok());
        for node_id in if restarts { 1..=3 } else { 1..=2 } {
            world.crash(node_id);
            world.restart(node_id).unwrap();
        }
        world.await_leader();
        let call = world.propose(1, "after");
        for _ in 0..60 {
            world.settle();
        }
        assert!(world.outcome(call).is_ok());
        for node_id in 1..=3 {
            assert_eq!(world.applied(node_id), ["before", "after"], "node {node_id}, {restarts}");
        }
        assert_ne!(world.status(3).role, Role::Stopped);
        assert!(world.status(3).warning.is_none(), "{:?}", world.status(3).warning);
    }
}

#[test]
fn a_repeated_skip_does_not_succeed_after_a_recovery_that_kept_the_effect_of_the_entry() {
    let mut world = World::formed(3);
    let index = with_saved_poison(&mut world, 3);
    skip_at_leader(&mut world, index);
    let repeated = skip(&mut world, 3, index);
    assert!(world.outcome(repeated).is_ok());
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    world.recover(3);
    world.restart(3).unwrap();
    for _ in 0..30 {
        world.settle();
    }
    assert_eq!(world.applied(3), ["before", "poison"]);

    let repeated = skip(&mut world, 3, index);
    let refusal = world.outcome(repeated).clone().unwrap_err();
    assert!(refusal.message.contains("may have its effect"), "{refusal}");
}

/// Skips the entry at `index`, and recovers the group on node 3 before that gets another state.
fn skip_and_recover(world: &mut World, index: Index) {
    skip_at_leader(world, index);
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    world.recover(3);
}

fn restart_third(world: &mut World) {
    world.crash(3);
    world.restart(3).unwrap();
    for _ in 0..30 {
        world.settle();
    }
}

#[test]
fn a_recovered_state_with_a_skipped_entry_is_not_rebuilt_from_the_log_without_it() {
    let mut world = World::formed_on_disk(3);
    let index = with_poison(&mut world, &[3]);
    world.sync_machine(3);
    skip_and_recover(&mut world, index);
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before", "poison"]);

    world.crash(3);
    world.node_mut(3).machine = Default::default();
    world.sync_machine(3);
    restart_third(&mut world);
    assert!(world.applied(3).is_empty(), "{:?}", world.applied(3));
    let warning = world.status(3).warning.expect("it has no state");
    assert!(warning.message.contains("was recovered with"), "{warning}");

    // Another recovery accepts what the log gives.
    world.crash(3);
    world.recover(3);
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before"]);
}

#[test]
fn a_recovery_prefers_the_whole_log_to_a_snapshot_with_a_skipped_entry() {
    let (mut world, index) = with_saved_poison_and_whole_log();
    let stale = world.node(3).store.clone();
    skip_and_recover(&mut world, index);
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before"]);

    world.node_mut(3).store = stale;
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before"]);
}

#[test]
fn a_recovered_state_without_a_skipped_entry_is_rebuilt_from_the_log() {
    let (mut world, index) = with_saved_poison_and_whole_log();
    skip_at_leader(&mut world, index);
    assert_all_skip_after_restart_of(&mut world, [1, 2]);
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    world.recover(3);
    restart_third(&mut world);

    world.node_mut(3).store.clear();
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before"]);
}

#[test]
fn a_recovery_that_commits_a_skip_does_not_keep_the_effect_if_the_log_is_whole() {
    let (mut world, index) = with_saved_poison_and_whole_log();
    for _ in 0..60 {
        world.settle();
    }
    world.elect_by_transfer(3);
    for _ in 0..5 {
        world.settle();
    }
    skip(&mut world, 3, index);
    world.sync(3);
    for node_id in 1..=3 {
        world.crash(node_id);
    }
    let node = world.node(3);
    assert!(may_keep_skipped(&node.durable.recovered(), &Reader(node.log.clone())).unwrap());
    world.recover(3);
    restart_third(&mut world);
    assert_eq!(world.applied(3), ["before"]);
}

#[test]
fn a_replaced_snapshot_with_a_skipped_entry_does_not_serve_when_its_successor_is_lost() {
    let (mut world, index) = with_saved_poison_and_whole_log();
    let stale = world.node(3).store.clone();
    skip_at_leader(&mut world, index);
    assert_all_skip_after_restart_of(&mut world, [1, 2]);
    assert!(world.node(3).store.keys().any(|snapshot| !stale.contains_key(snapshot)));

    world.node_mut(3).store = stale;
    restart_third(&mut world);
    assert_eq!(world.applied(3), world.applied(1));
}

/// Only node 3 applies the entry, and saves that state. It retains its log.
fn with_saved_poison_and_whole_log() -> (World, Index) {
    let mut world = World::formed(3);
    world.node_mut(3).options.group_mut().retained_entries = 1000;
    restart_third(&mut world);
    let index = apply_and_save_poison(&mut world, 3);
    (world, index)
}

/// Only this node applies the entry, and saves that state.
fn apply_and_save_poison(world: &mut World, node_id: NodeId) -> Index {
    let index = with_poison(world, &[node_id]);
    let completion = world.call(node_id);
    world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
    for _ in 0..10 {
        world.settle();
    }
    index
}

/// Like `apply_and_save_poison`, on a node that then compacts its log.
fn with_saved_poison(world: &mut World, node_id: NodeId) -> Index {
    let index = apply_and_save_poison(world, node_id);
    assert!(world.status(node_id).first_index > index);
    index
}

fn skip_at_leader(world: &mut World, index: Index) {
    for _ in 0..60 {
        world.settle();
    }
    let leader = world.status(2).leader.expect("the replicas go on").node_id;
    let skipped = skip(world, leader, index);
    for _ in 0..5 {
        world.settle();
    }
    assert!(world.outcome(skipped).is_ok(), "{:?}", world.outcome(skipped));
}

fn assert_all_skip_after_restart_of(world: &mut World, failed: [NodeId; 2]) {
    for node_id in failed {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    for _ in 0..100 {
        world.settle();
    }
    for node_id in 1..=3 {
        assert_eq!(world.applied(node_id), ["before"], "node {node_id}");
    }
}

#[test]
fn a_machine_that_opens_after_the_decision_does_not_keep_a_skipped_entry() {
    let mut world = World::formed(3);
    let index = with_saved_poison(&mut world, 3);
    world.node_mut(3).options.machine_kind = MachineKind::OnDisk;
    world.sync_machine(3);
    world.crash(3);
    let applied_index = world.restart_without_machine(3).unwrap();
    skip_at_leader(&mut world, index);
    world.step(3, ReplicaEvent::MachineOpened { applied_index, keys: None });
    assert_all_skip_after_restart_of(&mut world, [1, 2]);
}

#[test]
fn a_leader_that_has_applied_and_compacted_an_entry_can_have_it_skipped() {
    let mut world = World::formed(3);
    let index = with_saved_poison(&mut world, 1);
    skip_at_leader(&mut world, index);
    assert_all_skip_after_restart_of(&mut world, [2, 3]);
}

#[test]
fn a_failed_machine_does_not_resume_from_a_snapshot_that_has_the_skipped_entry() {
    let mut world = World::formed(3);
    let index = with_poison(&mut world, &[1]);
    // Node 3 misses an entry, and then gets the snapshot of node 1.
    world.change(1, vec![crate::Change::set_address(1, "host1:2")]);
    world.settle_without(3);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle_without(3);
    skip_at_leader(&mut world, index);
    assert!(world.status(3).first_index > index);
    assert_all_skip_after_restart_of(&mut world, [2, 3]);
}

#[test]
fn a_member_that_missed_the_decision_gets_a_snapshot_for_its_next_start() {
    let mut world = World::formed(3);
    let index = with_poison(&mut world, &[]);
    world.crash(3);
    skip_at_leader(&mut world, index);
    for node_id in [1, 2] {
        world.crash(node_id);
        world.restart(node_id).unwrap();
        for _ in 0..40 {
            world.settle();
        }
        let completion = world.call(node_id);
        world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
        world.settle();
    }
    world.restart(3).unwrap();
    machine_fails(&mut world, 3);
    for _ in 0..60 {
        world.settle();
    }
    world.crash(3);
    world.restart(3).unwrap();
    while world.read(3) || world.work(3) {}
    assert_eq!(world.applied(3), ["before"]);
    assert!(world.status(3).applied_index > index);
}

#[test]
fn an_entry_that_no_member_has_failed_at_is_not_skipped_although_a_member_lacks_it() {
    let mut world = World::formed(3);
    world.settle();
    world.crash(3);
    world.propose(1, "fine");
    for _ in 0..20 {
        world.settle();
    }
    let index = world.status(1).last_index;
    let refused = skip(&mut world, 1, index);
    world.settle();
    assert_eq!(world.code(refused).0, Code::InvalidArgument);
}

#[test]
fn a_stored_snapshot_of_a_member_that_applied_the_skipped_entry_is_never_restored() {
    let mut world = World::formed(3);
    let index = with_saved_poison(&mut world, 3);
    // Node 2 has received that snapshot, and has lost its power before it could install or delete
    // it.
    world.node_mut(2).store = world.node(3).store.clone();
    skip_at_leader(&mut world, index);
    assert_all_skip_after_restart_of(&mut world, [1, 2]);
}

#[test]
fn an_entry_that_a_majority_has_applied_is_not_skipped() {
    let mut world = World::formed(3);
    let index = with_poison(&mut world, &[1, 2]);
    world.run(&[&[1, 2, 3]], 5);
    let skipped = skip(&mut world, 1, index);
    world.run(&[&[1, 2, 3]], 5);
    let message = &world.outcome(skipped).as_ref().unwrap_err().message;
    assert!(message.contains("a majority has applied it"), "{message}");
    world.crash(3);
    assert!(world.serves(&[1, 2]));
}

#[test]
fn an_entry_that_a_majority_has_applied_is_not_skipped_while_one_of_them_is_down() {
    let mut world = World::formed(3);
    let index = with_poison(&mut world, &[1, 2]);
    world.run(&[&[1, 2, 3]], 5);
    world.crash(2);
    world.run(&[&[1, 3]], 30);
    let skipped = skip(&mut world, 1, index);
    world.run(&[&[1, 3]], 5);
    let message = &world.outcome(skipped).as_ref().unwrap_err().message;
    assert!(message.contains("does not answer, and with it a majority"), "{message}");
    // It could not be replaced either, so it must not prevent the skip forever.
    world.run(&[&[1, 3]], 300);
    let skipped = skip(&mut world, 1, index);
    world.run(&[&[1, 3]], 5);
    assert!(world.has_succeeded(skipped));
}

#[test]
fn a_skip_does_not_rely_on_a_member_that_has_applied_an_earlier_skipped_entry() {
    let mut world = World::formed_on_disk(3);
    let first = with_poison(&mut world, &[1, 2]);
    // The effect of the first entry makes the second one fail.
    world.propose(1, "second");
    world.settle_without_machines();
    let second = world.status(1).last_index;
    for node_id in [1, 2] {
        world.sync_machine(node_id);
        machine_fails(&mut world, node_id);
    }
    world.run(&[&[1, 2, 3]], 30);
    skip_at_leader(&mut world, first);
    world.crash(3);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 60);
    // Node 3 has the only valid state. Nodes 1 and 2 still name the second entry.
    let leader = world.status(3).leader.unwrap().node_id;
    let skipped = skip(&mut world, leader, second);
    world.run(&[&[1, 2, 3]], 10);
    assert!(!world.has_succeeded(skipped));
    for node_id in [1, 2] {
        world.crash(node_id);
        world.restart(node_id).unwrap();
    }
    world.run(&[&[1, 2, 3]], 100);
    assert_eq!(world.applied(1), ["before", "second"]);
}

/// Nodes 1 and 2 apply an entry at which node 3 fails. Then node 1 dies, and node 2 leads.
fn assert_new_leader_refuses_to_skip(mut world: World) {
    let index = with_poison(&mut world, &[1, 2]);
    world.run(&[&[1, 2, 3]], 5);
    world.crash(1);
    assert!(world.serves(&[3, 2]));
    world.run(&[&[2, 3]], 30);
    let skipped = skip(&mut world, 2, index);
    world.run(&[&[2, 3]], 5);
    let message = &world.outcome(skipped).as_ref().unwrap_err().message;
    assert!(message.contains("does not answer, and with it a majority"), "{message}");
}

#[test]
fn an_entry_that_a_majority_has_applied_is_not_skipped_after_the_leader_has_died() {
    assert_new_leader_refuses_to_skip(World::formed(3));
}

#[test]
fn a_report_from_an_earlier_leadership_does_not_allow_a_skip() {
    let mut world = World::formed(3);
    world.elect_by_transfer(2);
    world.run(&[&[1, 2, 3]], 5);
    world.elect_by_transfer(1);
    world.run(&[&[1, 2, 3]], 500);
    assert_new_leader_refuses_to_skip(world);
}

#[test]
fn a_report_from_an_earlier_leadership_does_not_allow_a_skip_before_the_first_tick() {
    let mut world = World::formed(3);
    world.elect_by_transfer(2);
    world.run(&[&[1, 2, 3]], 5);
    world.elect_by_transfer(1);
    world.run(&[&[1, 2, 3]], 500);
    let index = with_poison(&mut world, &[1, 2]);
    world.run(&[&[1, 2, 3]], 5);
    world.crash(1);
    for _ in 0..200 {
        if world.status(2).role != crate::Role::Leader {
            world.tick(3);
            world.tick(2);
            world.run(&[&[2, 3]], 0);
        }
    }
    // A read brings the report of node 3 without a tick.
    world.read_index(2);
    world.run(&[&[2, 3]], 0);
    let skipped = skip(&mut world, 2, index);
    world.run(&[&[2, 3]], 5);
    let message = &world.outcome(skipped).as_ref().unwrap_err().message;
    assert!(message.contains("does not answer, and with it a majority"), "{message}");
}

#[test]
fn a_failed_batch_is_synced_without_waiting_for_another_write() {
    let mut world = World::formed(1);
    world.propose(1, "poison");
    world.settle_without_machines();
    let replica = world.node_mut(1).replica.as_mut().unwrap();
    let mut effects = Effects::new();
    replica
        .step(ReplicaEvent::MachineFailed { error: Error::unknown(Code::ApplyFailed, "a defect") });
    replica.drain(&mut effects);
    assert!(effects.must_sync);
}
