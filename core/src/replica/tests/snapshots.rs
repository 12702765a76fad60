//! Snapshots: when they are taken, what is compacted after them, and how they are installed, with
//! a power cut at every step.

use super::world::{
    Machine, Packet, StoredSnapshot, World, learner, on_disk, options, options_with,
};
use crate::log::Record;
use crate::machine::MachineKind;
use crate::replica::{
    MachineWork, PeerIdentity, PeerMessage, ReplicaEvent, ReplicaOptions, SnapshotMeta,
};
use crate::types::change::Change;
use crate::types::error::{Code, Error, Outcome};
use crate::types::event::GroupEvent;
use crate::types::ids::{RaftId, Uuid};
use crate::types::status::Role;

/// Three nodes, the third of which lags behind a compacted log.
fn lagging() -> World {
    let mut world = World::formed(3);
    world.propose(1, "first");
    world.settle();
    world.crash(3);
    for number in 0..20 {
        world.propose(1, &format!("entry {number}"));
    }
    world.settle();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle();
    let index = world.outcome(completion).as_ref().unwrap().index;
    assert_eq!(index, world.status(1).applied_index);
    assert_eq!(world.status(1).first_index, index + 1, "the log was compacted");
    world.restart(3).unwrap();
    world
}

#[test]
fn a_replica_that_lags_behind_the_log_gets_a_snapshot() {
    let mut world = lagging();
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
    assert_eq!(world.status(3).first_index, world.status(1).first_index);
    let call = world.propose(3, "after");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_snapshot_brings_the_members_that_were_added_meanwhile() {
    let mut world = World::formed(3);
    world.crash(3);
    world.add(options(4, &[])).unwrap();
    let added = world.change(1, vec![learner(4)]);
    for _ in 0..5 {
        world.settle();
    }
    let index = world.outcome(added).as_ref().unwrap().index;
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle();
    assert!(world.status(1).first_index > index, "the change is in the snapshot only");
    world.restart(3).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    let members = world.node(3).replica.as_ref().unwrap().members();
    assert_eq!(members.iter().map(|member| member.node_id).collect::<Vec<_>>(), [1, 2, 3, 4]);
}

#[test]
fn an_installation_survives_a_power_cut_at_every_step() {
    for crash_at in 0..60 {
        let mut world = lagging();
        for step in 0..60 {
            if step == crash_at {
                world.crash(3);
                world.restart(3).unwrap();
            }
            match step % 4 {
                0 => {
                    world.sync(3);
                }
                1 => {
                    world.work(3);
                }
                2 => {
                    world.transfer(1);
                }
                _ => world.tick(1),
            }
            if let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
        for _ in 0..10 {
            world.settle();
        }
        assert_eq!(world.applied(3), world.applied(1), "power cut at step {crash_at}");
        let call = world.propose(3, "after");
        world.settle();
        assert!(world.outcome(call).is_ok(), "power cut at step {crash_at}");
        assert!(world.node(3).durable.unrestored.is_none(), "the restore is recorded");
    }
}

#[test]
fn a_snapshot_that_was_installed_but_not_restored_is_restored_at_the_start() {
    let mut world = lagging();
    for _ in 0..20 {
        world.sync(3);
        world.transfer(1);
        if let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        } else {
            world.tick(1);
        }
    }
    assert!(world.node(3).durable.unrestored.is_some(), "durable, and not restored");
    world.crash(3);
    world.restart(3).unwrap();
    assert!(matches!(world.node(3).work[0], MachineWork::Restore { .. }));
    assert_eq!(world.status(3).applied_index, 0, "nothing is served before");
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn snapshots_are_taken_by_entries_and_keep_a_tail() {
    let mut world = World::default();
    let options = options_with(1, &[1], |group| {
        group.snapshot_entries = 10;
        group.retained_entries = 4;
    });
    world.add(options).unwrap();
    world.quiesce();
    for number in 0..35 {
        world.propose(1, &number.to_string());
        world.quiesce();
    }
    let status = world.status(1);
    assert!(status.snapshot_index + 10 > status.applied_index, "{status:?}");
    assert_eq!(status.first_index, status.snapshot_index - 4 + 1);
    world.crash(1);
    world.restart(1).unwrap();
    world.quiesce();
    assert_eq!(world.applied(1).len(), 35, "snapshot and tail together are everything");
}

#[test]
fn snapshots_are_taken_by_bytes_of_log() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.snapshot_log_bytes = 1_000)).unwrap();
    world.quiesce();
    world.propose(1, &"x".repeat(400));
    world.quiesce();
    assert_eq!(world.status(1).first_index, 2);
    world.propose(1, &"x".repeat(600));
    world.quiesce();
    world.quiesce();
    assert!(world.status(1).first_index > 2);
}

#[test]
fn a_snapshot_that_fails_is_reported_and_the_group_continues() {
    let mut world = World::of(1);
    world.quiesce();
    world.propose(1, "x");
    world.quiesce();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.node_mut(1).work.clear();
    let result = Err(Error::rejected(Code::SaveFailed, "the callback failed"));
    world.step(1, ReplicaEvent::SnapshotTaken { result });
    assert_eq!(world.code(completion), (Code::SaveFailed, Outcome::Rejected));
    let call = world.propose(1, "y");
    world.quiesce();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_log_is_never_compacted_beyond_what_an_on_disk_machine_has_synced() {
    let mut world = World::default();
    let kind = MachineKind::OnDisk;
    world.add(ReplicaOptions { machine_kind: kind, ..options(1, &[1]) }).unwrap();
    world.quiesce();
    for number in 0..10 {
        world.propose(1, &number.to_string());
    }
    world.quiesce();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.quiesce();
    assert_eq!(world.status(1).first_index, 2, "nothing is synced yet");
    world.step(1, ReplicaEvent::MachineSynced { index: 6 });
    assert_eq!(world.status(1).first_index, 7);
}

/// The group of [`lagging`], after node 3 has caught up and then lost its state.
fn without_state() -> World {
    let mut world = lagging();
    for _ in 0..5 {
        world.settle();
    }
    lose_state(&mut world, 3);
    world
}

fn compact(world: &mut World, nodes: &[u64]) {
    for node_id in nodes.iter().copied() {
        world.sync_machine(node_id);
        let completion = world.call(node_id);
        world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
    }
    world.run(&[nodes], 0);
}

/// Restarts a node that still has its log, but whose state machine has lost its state.
fn lose_state(world: &mut World, node_id: u64) {
    world.crash(node_id);
    let node = world.node_mut(node_id);
    node.options.machine_kind = MachineKind::OnDisk;
    node.machine_durable = Machine::default();
    node.machine = Machine::default();
    node.store.clear();
    world.restart(node_id).unwrap();
    assert_eq!(world.status(node_id).warning.unwrap().code, Code::RestoreFailed);
}

#[test]
fn a_machine_that_is_below_the_log_gets_its_state_from_another_member_and_the_log_stays() {
    let mut world = without_state();
    let last_index = world.status(3).last_index;
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1), "it got the state");
    assert!(world.status(3).warning.is_none());
    assert!(world.node(3).durable.last_index() >= last_index);
    let call = world.propose(3, "and goes on");
    world.settle();
    assert!(world.outcome(call).is_ok());
    // After a restart, the replica still knows that its state machine has the state.
    world.sync_machine(3);
    world.crash(3);
    world.restart(3).unwrap();
    assert!(world.status(3).warning.is_none());
}

#[test]
fn a_member_without_state_acknowledges_entries_so_that_the_group_continues() {
    let mut world = without_state();
    world.crash(2);
    // Node 3 asks for snapshots, but none arrives.
    for _ in 0..20 {
        for node_id in [1, 3] {
            world.tick(node_id);
            world.sync(node_id);
            world.work(node_id);
            world.node_mut(node_id).sends.clear();
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    let call = world.propose(1, "two of three");
    for _ in 0..10 {
        world.sync(1);
        world.sync(3);
        world.work(1);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_proposal_that_a_fetched_state_may_contain_is_never_made_again() {
    let mut world = without_state();
    let call = world.propose(3, "once");
    // The others apply the proposal. Node 3 gets no snapshot before there is one that contains it.
    while !world.applied(1).contains(&"once".to_string()) {
        for node_id in 1..=3 {
            world.tick(node_id);
            world.sync(node_id);
            world.work(node_id);
            for order in std::mem::take(&mut world.node_mut(node_id).sends) {
                world.step(node_id, ReplicaEvent::SnapshotSent { to: order.to, succeeded: false });
            }
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    assert!(!world.is_done(call));
    for node_id in [1, 2] {
        let completion = world.call(node_id);
        world.step(node_id, ReplicaEvent::TakeSnapshot { completion });
    }
    for _ in 0..60 {
        world.settle();
    }
    assert_eq!(world.code(call), (Code::OutcomeLost, Outcome::Unknown));
    let times = world.applied(1).iter().filter(|text| *text == "once").count();
    assert_eq!((times, world.applied(3)), (1, world.applied(1)));
}

#[test]
fn a_member_without_state_leads_only_if_no_other_member_does_and_transfers_leadership() {
    let mut world = without_state();
    for _ in 0..29 {
        world.tick(3);
    }
    assert_eq!(world.status(3).role, Role::Follower, "others come first");
    // Only node 2 and node 3, which has no state, are left.
    world.crash(1);
    let node = world.node_mut(2);
    let lost = node.durable.entries.len();
    assert!(lost > 0 || node.durable.last_index() == node.durable.compacted.0);
    for _ in 0..60 {
        world.settle();
    }
    let call = world.propose(2, "served");
    world.settle();
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.status(2).role, Role::Leader);
    assert_eq!(world.applied(3), world.applied(2));
}

#[test]
fn a_power_cut_while_a_state_is_restored_has_it_restored_again() {
    let mut world = without_state();
    while !world.node(3).work.iter().any(|work| matches!(work, MachineWork::Restore { .. })) {
        for node_id in 1..=3 {
            world.tick(node_id);
        }
        for node_id in 1..=3 {
            world.sync(node_id);
            world.transfer(node_id);
            if node_id != 3 {
                world.work(node_id);
            }
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    world.crash(3);
    // The restore was interrupted, so the index that the state machine reports is meaningless.
    world.node_mut(3).machine.applied_index = 3;
    world.restart(3).unwrap();
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn a_power_cut_right_after_the_record_of_a_fetched_state_takes_back_no_committed_entry() {
    let mut world = without_state();
    let last = world.status(1).last_index + 2;
    let commits_last = |packet: &Packet| match &packet.envelope.body {
        PeerMessage::Raft(message) => packet.to == 3 && message.commit >= last,
        PeerMessage::Heartbeat { commit, .. } => packet.to == 3 && *commit >= last,
        _ => false,
    };
    // Node 3 gets both entries of the change, but does not hear that the last one is committed.
    let changed = world.change(1, vec![Change::set_address(2, "elsewhere:1")]);
    while !world.is_done(changed) || world.status(3).last_index < last {
        for node_id in 1..=3 {
            world.sync(node_id);
        }
        while let Some(packet) = world.network.pop_front() {
            if !commits_last(&packet) {
                world.deliver(packet);
            }
        }
        world.tick(1);
    }
    world.network.clear();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    while world.node(1).sends.is_empty() {
        world.work(1);
        world.tick(3);
        world.sync(3);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    // Node 3 learns of the commit and gets the snapshot in the same turn of its event loop.
    world.tick(1);
    while let Some(Packet { to, peer, envelope, .. }) = world.network.pop_front() {
        if to == 3 {
            let replica = world.node_mut(3).replica.as_mut().unwrap();
            replica.step(ReplicaEvent::Message { peer, envelope });
        }
    }
    world.transfer(1);
    let node = world.node_mut(3);
    for record in node.unsynced.drain(..).flat_map(|(_, records)| records) {
        node.durable.apply(&record);
        if matches!(record, Record::Restoring { .. }) {
            break;
        }
    }
    assert!(node.durable.unrestored.is_some_and(|(_, index)| index == last));
    world.crash(3);
    world.restart(3).unwrap();
    world.work(3);
    let status = world.status(3);
    assert!(status.failure.is_none(), "{:?}", status.failure);
    assert_eq!((status.applied_index, status.commit_index), (last, last));
}

#[test]
fn a_state_that_ends_before_the_log_begins_is_of_no_use() {
    let mut world = without_state();
    let first = world.status(3).first_index;
    let snapshot = Uuid([77; 16]);
    let (_, membership) = world.node(1).durable.membership.clone();
    let received = SnapshotMeta { snapshot, index: first - 2, term: 2, membership };
    let machine = Machine { applied_index: first - 2, ..Machine::default() };
    world.node_mut(3).store.insert(
        snapshot,
        StoredSnapshot { keys: Default::default(), received: received.clone(), machine },
    );
    let peer = PeerIdentity { node_id: 1, incarnation: world.node(1).options.incarnation };
    world.step(
        3,
        ReplicaEvent::SnapshotReceived { from: RaftId::new(1), peer, term: 2, snapshot: received },
    );
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1), "it waited for one that is");
}

#[test]
fn a_machine_that_is_ahead_of_the_commit_index_raises_it() {
    let mut world = World::default();
    let kind = MachineKind::OnDisk;
    world.add(ReplicaOptions { machine_kind: kind, ..options(1, &[1]) }).unwrap();
    world.quiesce();
    world.propose(1, "applied");
    world.quiesce();
    let node = world.node_mut(1);
    node.machine_durable = node.machine.clone();
    // A commit index alone never triggers a sync, so a power cut may lose it.
    node.durable.hard_state.commit = 2;
    world.crash(1);
    world.restart(1).unwrap();
    world.quiesce();
    assert_eq!(world.applied(1), ["applied"], "and it is not applied again");
    let call = world.propose(1, "more");
    world.quiesce();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_machine_that_is_ahead_of_the_log_is_an_error() {
    let mut world = World::of(1);
    world.quiesce();
    world.crash(1);
    let node = world.node_mut(1);
    node.options.machine_kind = MachineKind::OnDisk;
    node.machine.applied_index = 99;
    world.restart(1).unwrap();
    assert_eq!(world.status(1).failure.unwrap().code, Code::MachineAhead);
}

#[test]
fn the_state_of_an_on_disk_machine_is_streamed_as_it_is_when_a_peer_needs_it() {
    let mut world = World::default();
    let kind = MachineKind::OnDisk;
    world.add(ReplicaOptions { machine_kind: kind, ..options(1, &[1]) }).unwrap();
    world.quiesce();
    world.propose(1, "in the snapshot");
    world.quiesce();
    world.sync_machine(1);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.quiesce();
    world.propose(1, "after it");
    world.quiesce();
    world.add(ReplicaOptions { machine_kind: kind, ..options(2, &[]) }).unwrap();
    world.change(1, vec![learner(2)]);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(2), ["in the snapshot", "after it"]);
    assert!(world.node(2).store.values().all(|stored| stored.received.index >= 4));
    assert!(world.node(1).sends.is_empty(), "nothing is sent from the store");
}

#[test]
fn an_older_state_on_disk_does_not_pass_for_the_one_that_a_member_in_memory_has_sent() {
    let mut world = World::default();
    for options in [on_disk(1, &[1, 2, 3]), options(2, &[1, 2, 3]), on_disk(3, &[1, 2, 3])] {
        world.add(options).unwrap();
    }
    world.settle();
    world.elect(1);
    let catch_up_by_snapshot = |world: &mut World, node_id, others: [u64; 2]| {
        world.crash(node_id);
        world.propose(others[0], "missed");
        world.settle();
        compact(world, &others);
        world.restart(node_id).unwrap();
        world.run_until(|world| world.applied(node_id) == world.applied(others[0]));
        world.settle();
    };
    catch_up_by_snapshot(&mut world, 2, [1, 3]);
    let older = world.node(3).machine.clone();
    world.elect_by_transfer(2);
    catch_up_by_snapshot(&mut world, 3, [2, 1]);

    world.crash(3);
    world.node_mut(3).machine = older.clone();
    world.node_mut(3).machine_durable = older;
    world.restart(3).unwrap();
    world.propose(2, "last");
    world.run_until(|world| world.applied(3).last().is_some_and(|entry| entry == "last"));
    assert_eq!(world.applied(3), ["missed", "missed", "last"]);
}

#[test]
fn an_on_disk_machine_applies_nothing_until_its_restore_is_recorded() {
    let mut world = World::formed_on_disk(1);
    world.propose(1, "in the snapshot");
    world.quiesce();
    world.sync_machine(1);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.quiesce();
    world.add(on_disk(2, &[])).unwrap();
    world.quiesce();
    world.change(1, vec![learner(2)]);
    let exchange = |world: &mut World| {
        for _ in 0..10 {
            world.tick(1);
            world.settle_without_machines();
            while world.work(1) || world.transfer(1) {}
        }
    };
    exchange(&mut world);
    world.propose(1, "after it");
    exchange(&mut world);
    while world.work(2) {}
    assert_eq!(world.applied(2), ["in the snapshot"]);
    while world.sync(2) || world.work(2) {}
    assert_eq!(world.applied(2), ["in the snapshot", "after it"]);
}

#[test]
fn a_member_that_cannot_take_a_snapshot_is_offered_one_ever_less_often() {
    let mut world = lagging();
    let mut sends = 0;
    let mut last = 0;
    for tick in 0..400 {
        world.tick(1);
        for send in std::mem::take(&mut world.node_mut(1).sends) {
            sends += 1;
            last = tick;
            world.step(1, ReplicaEvent::SnapshotSent { to: send.to, succeeded: false });
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
        world.sync(3);
    }
    assert!((5..20).contains(&sends), "it was offered {sends} times");
    assert!(last > 300, "it was offered last at tick {last}");
}

#[test]
fn a_transfer_that_failed_is_tried_again() {
    let mut world = lagging();
    let mut sends = 0;
    for _ in 0..40 {
        world.tick(1);
        for send in std::mem::take(&mut world.node_mut(1).sends) {
            sends += 1;
            world.step(1, ReplicaEvent::SnapshotSent { to: send.to, succeeded: false });
        }
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
        world.sync(3);
    }
    assert!(sends > 1, "it was tried {sends} times");
    for _ in 0..60 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
}

/// Node 1 has begun to send a snapshot to node 3.
fn sending() -> World {
    let mut world = lagging();
    while world.node(1).sends.is_empty() {
        world.tick(1);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
        world.sync(3);
    }
    world
}

#[test]
fn a_state_is_not_streamed_again_before_the_member_has_heard_of_its_arrival() {
    let mut world = sending();
    let leader = world.node_mut(1);
    leader.replica.as_mut().unwrap().context_mut().options.machine_kind = MachineKind::OnDisk;
    let to = leader.sends.remove(0).to;
    world.step(1, ReplicaEvent::SnapshotSent { to, succeeded: true });
    for _ in 0..3 {
        world.tick(1);
        world.quiesce();
    }
    assert_ne!(world.applied(3), world.applied(1), "nothing more was sent");
    // It is never notified of that snapshot, so it gets another.
    for _ in 0..20 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn a_preferred_member_interrupts_a_transfer_only_if_its_recipient_is_silent() {
    let mut world = sending();
    world.node_mut(2).replica.as_mut().unwrap().context_mut().options.group_mut().priority = 5;
    for _ in 0..30 {
        world.tick(1);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
        assert!(!world.node(1).replica.as_ref().unwrap().is_transferring_leadership());
        assert_eq!(world.status(1).leader.map(|leader| leader.node_id), Some(1));
    }
    // The transfer is still open, but its recipient no longer answers.
    let _open = std::mem::take(&mut world.node_mut(1).sends);
    world.run(&[&[1, 2]], 30);
    assert_eq!(world.status(1).leader.map(|leader| leader.node_id), Some(2));
}

#[test]
fn a_long_transfer_keeps_any_amount_of_log_until_space_is_scarce() {
    let mut world = sending();
    world.node_mut(1).sends.clear();
    world
        .node_mut(1)
        .replica
        .as_mut()
        .unwrap()
        .context_mut()
        .options
        .group_mut()
        .snapshot_log_bytes = 1_000;
    let write = |world: &mut World| {
        for _ in 0..30 {
            world.propose(1, &"x".repeat(1_000));
            world.settle();
        }
    };
    let first = world.status(1).first_index;
    write(&mut world);
    assert_eq!(world.status(1).first_index, first);
    let admission = crate::log::LogAdmission::Admitted;
    world.step(1, ReplicaEvent::Space { admission, of_refused: admission, is_low: true });
    write(&mut world);
    assert!(world.status(1).first_index > first + 30);
}

#[test]
fn the_log_that_a_peer_needs_after_its_snapshot_is_kept() {
    // The transfer takes a long time, and the leader takes more snapshots meanwhile.
    let mut world = sending();
    let first = world.status(1).first_index;
    let sends = std::mem::take(&mut world.node_mut(1).sends);
    for round in 0..5 {
        world.propose(1, &format!("meanwhile {round}"));
        world.settle();
        let completion = world.call(1);
        world.step(1, ReplicaEvent::TakeSnapshot { completion });
        world.settle();
        assert!(world.outcome(completion).is_ok());
    }
    assert_eq!(world.status(1).first_index, first, "pinned by the transfer");
    world.node_mut(1).sends = sends;
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(1));
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle();
    assert!(world.status(1).first_index > first, "and let go afterwards");
}

#[test]
fn the_tail_that_is_kept_behind_a_snapshot_is_bounded_in_bytes_too() {
    let options = options_with(1, &[1], |group| {
        group.snapshot_log_bytes = 1 << 20;
        group.retained_entries = 1_000_000;
    });
    let mut world = World::default();
    world.add(options).unwrap();
    world.quiesce();
    let entry = "x".repeat(100_000);
    for _ in 0..100 {
        world.propose(1, &entry);
        world.quiesce();
    }
    let status = world.status(1);
    assert!(status.snapshot_index > 80, "snapshots were taken: {}", status.snapshot_index);
    let kept = status.last_index - status.first_index;
    assert!((10..=25).contains(&kept), "{kept} entries of 100 KB are kept for a limit of 1 MiB");
}

#[test]
fn an_on_disk_machine_that_has_taken_over_a_stored_state_replaces_it_after_a_restart() {
    for has_stored_state in [false, true] {
        let mut world = World::default();
        let kind = MachineKind::OnDisk;
        world.add(ReplicaOptions { machine_kind: kind, ..options(1, &[1]) }).unwrap();
        world.quiesce();
        world.propose(1, "applied");
        world.quiesce();
        let node = world.node_mut(1);
        node.machine_durable = node.machine.clone();
        let snapshot = Uuid([1; 16]);
        let membership = node.durable.membership.1.clone();
        let stored = SnapshotMeta { snapshot, index: 1, term: 1, membership };
        node.options.stored_snapshot = has_stored_state.then(|| stored.into());
        world.crash(1);
        world.restart(1).unwrap();
        world.quiesce();
        world.sync_machine(1);
        world.quiesce();
        let status = world.status(1);
        assert_eq!(status.snapshot_index > 1, has_stored_state, "{status:?}");
    }
}

/// A single-member group with a snapshot and entries after it, and a node that waits to be added.
fn with_snapshot_and_newcomer() -> World {
    let mut world = World::formed(1);
    world.propose(1, "in the snapshot");
    world.settle();
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle();
    world.propose(1, "after it");
    world.settle();
    world.add(options(2, &[])).unwrap();
    world
}

fn snapshots_taken(world: &World, node_id: u64) -> usize {
    let events = world.node(node_id).group_events.iter();
    events.filter(|event| matches!(event, GroupEvent::SnapshotTaken { .. })).count()
}

#[test]
fn a_new_member_begins_with_the_newest_snapshot_there_is_and_no_state_is_saved_for_it() {
    let mut world = with_snapshot_and_newcomer();
    world.change(1, vec![learner(2)]);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(2), ["in the snapshot", "after it"]);
    assert_eq!(snapshots_taken(&world, 1), 1, "the one of before");
    // It is a full member: it votes, leads, and can bring in the next one with the snapshot that it
    // got.
    let voter = Change::add_voter(2, "host2:1").of(Uuid([2; 16]));
    let change = world.change(1, vec![voter]);
    for _ in 0..5 {
        world.settle();
    }
    world.outcome(change).as_ref().unwrap();
    world.elect_by_transfer(2);
    world.add(options(3, &[])).unwrap();
    world.change(2, vec![learner(3)]);
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(3), world.applied(2));
    assert_eq!(snapshots_taken(&world, 2), 0);
    // After a restart, too.
    world.crash(2);
    world.restart(2).unwrap();
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(2), ["in the snapshot", "after it"]);
}

#[test]
fn a_new_member_survives_a_power_cut_at_every_step_of_its_beginning() {
    for crash_at in 0..60 {
        let mut world = with_snapshot_and_newcomer();
        world.change(1, vec![learner(2)]);
        for step in 0..60 {
            if step == crash_at {
                world.crash(2);
                world.restart(2).unwrap();
            }
            match step % 4 {
                0 => {
                    world.sync(2);
                }
                1 => {
                    world.work(2);
                }
                2 => {
                    world.transfer(1);
                }
                _ => world.tick(1),
            }
            world.sync(1);
            if let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
        for _ in 0..10 {
            world.settle();
        }
        assert_eq!(world.applied(2), world.applied(1), "power cut at step {crash_at}");
        assert!(world.node(2).durable.unrestored.is_none(), "the restore is recorded");
    }
}

#[test]
fn a_snapshot_is_taken_when_the_last_one_is_old_and_something_was_applied_since() {
    let mut world = World::default();
    let options = options_with(1, &[1], |group| group.snapshot_interval_ms = 1_000);
    let ticks = 1_000 / options.node.tick_ms;
    world.add(options).unwrap();
    world.quiesce();
    world.propose(1, "new");
    world.quiesce();
    let taken_after = |world: &mut World, ticks| {
        let before = snapshots_taken(world, 1);
        for _ in 0..ticks {
            world.tick(1);
        }
        world.quiesce();
        snapshots_taken(world, 1) - before
    };
    assert_eq!(taken_after(&mut world, ticks - 1), 0);
    assert_eq!(taken_after(&mut world, 1), 1);
    assert_eq!(taken_after(&mut world, 10 * ticks), 0, "nothing was applied since");
}

#[test]
fn saving_a_machine_that_stands_still_meanwhile_takes_at_most_a_tenth_of_the_time() {
    let mut world = World::default();
    let options = options_with(1, &[1], |group| {
        group.snapshot_entries = 1;
        group.snapshot_log_bytes = 1 << 20;
    });
    world.add(options).unwrap();
    world.quiesce();
    world.propose(1, "first");
    while !matches!(world.node(1).work.front(), Some(MachineWork::TakeSnapshot { .. })) {
        world.sync(1);
        world.work(1);
    }
    let before = snapshots_taken(&world, 1);
    // Saving the state takes 20 ticks, while entries keep arriving.
    for _ in 0..20 {
        world.tick(1);
    }
    world.propose(1, "second");
    world.quiesce();
    assert_eq!(snapshots_taken(&world, 1), before + 1);
    for _ in 0..179 {
        world.tick(1);
    }
    world.quiesce();
    assert_eq!(snapshots_taken(&world, 1), before + 1, "the machine works");
    world.tick(1);
    world.quiesce();
    assert_eq!(snapshots_taken(&world, 1), before + 2);
}

#[test]
fn an_offered_state_is_dropped_when_a_newer_snapshot_replaces_the_log() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let machine_kind = MachineKind::OnDisk;
        world.add(ReplicaOptions { machine_kind, ..options(node_id, &[1, 2, 3]) }).unwrap();
    }
    world.settle();
    world.propose(1, "a");
    world.settle();
    compact(&mut world, &[1, 2, 3]);
    lose_state(&mut world, 3);

    // Node 3 gets an entry, and a state that contains it, but never hears that the entry is
    // committed.
    world.propose(1, "b");
    let append = world.network.iter().position(|packet| packet.to == 3).unwrap();
    let append = world.network.remove(append).unwrap();
    world.deliver(append);
    world.run(&[&[1, 2], &[3]], 0);
    world.tick(3);
    let wanted = world.network.pop_front().unwrap();
    assert!(matches!(wanted.envelope.body, PeerMessage::StateWanted { .. }));
    world.deliver(wanted);
    while world.work(1) {}
    assert!(world.transfer(1));

    // The others continue without it, and compact their logs.
    world.crash(1);
    world.restart(1).unwrap();
    world.run(&[&[1, 2], &[3]], 40);
    world.propose(1, "c");
    world.run(&[&[1, 2], &[3]], 2);
    compact(&mut world, &[1, 2]);
    world.run(&[&[1, 2, 3]], 40);
    assert_eq!(world.status(3).failure.map(|failure| failure.message), None);
    world.crash(3);
    world.restart(3).unwrap();
    world.propose(1, "d");
    world.run(&[&[1, 2, 3]], 40);
    assert_eq!(world.applied(3), ["a", "b", "c", "d"]);
}

#[test]
fn a_call_for_a_snapshot_times_out_while_the_replica_has_no_state() {
    let mut world = without_state();
    let completion = world.call(3);
    world.step(3, ReplicaEvent::TakeSnapshot { completion });
    world.run(&[&[3]], 100);
    assert_eq!(world.code(completion), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(completion).as_ref().unwrap_err().message;
    assert!(message.contains("waits for a snapshot of another member"), "{message}");
}

#[test]
fn a_state_of_another_history_is_refused_however_long_it_takes_to_open() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let machine_kind = MachineKind::OnDisk;
        world.add(ReplicaOptions { machine_kind, ..options(node_id, &[1, 2, 3]) }).unwrap();
    }
    world.crash(3);
    world.restart_without_machine(3).unwrap();
    for _ in 0..10 {
        world.propose(1, "new");
    }
    world.run(&[&[1, 2, 3]], 5);
    assert!(world.status(3).commit_index > 10);
    world.step(3, ReplicaEvent::MachineOpened { applied_index: 8, keys: None });
    let failure = world.status(3).failure.expect("it is refused");
    assert!(failure.message.contains("move the files of the state machine away"), "{failure}");
    // The log of the next start reaches beyond that index from the beginning.
    world.crash(3);
    world.restart_without_machine(3).unwrap();
    world.step(3, ReplicaEvent::MachineOpened { applied_index: 8, keys: None });
    assert_eq!(world.status(3).failure.map(|failure| failure.code), Some(Code::MachineAhead));
    world.crash(3);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 5);
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn a_foreign_state_commits_nothing_at_the_second_start_of_a_new_member() {
    let mut world = World::formed_on_disk(3);
    world.add(on_disk(4, &[])).unwrap();
    world.crash(4);
    world.restart_without_machine(4).unwrap();
    world.change(1, vec![learner(4)]);
    // Node 4 gets its snapshot and further entries while its state machine opens.
    for _ in 0..30 {
        for node_id in 1..=4 {
            world.tick(node_id);
        }
        for node_id in 1..=3 {
            world.work(node_id);
            world.transfer(node_id);
        }
        world.settle_without_machines();
    }
    let (_, snapshot_index) = world.node(4).durable.unrestored.unwrap();
    world.propose(1, "after");
    world.settle_without_machines();
    for _ in 0..2 {
        world
            .step(4, ReplicaEvent::MachineOpened { applied_index: snapshot_index + 1, keys: None });
        assert_eq!(world.status(4).failure.map(|failure| failure.code), Some(Code::MachineAhead));
        world.crash(4);
        world.restart_without_machine(4).unwrap();
    }
}

#[test]
fn the_only_member_says_that_no_other_one_can_send_the_state_that_it_has_lost() {
    let mut world = without_state();
    world.crash(3);
    world.recover(3);
    lose_state(&mut world, 3);
    let warning = world.status(3).warning.unwrap().message;
    assert!(warning.contains("no other member has the state"), "{warning}");
}

#[test]
fn a_member_that_lacks_the_wanted_state_does_not_keep_another_one_waiting() {
    let mut world = World::formed_on_disk(3);
    world.propose(1, "missed by node 2");
    world.run(&[&[1, 3]], 2);
    compact(&mut world, &[1, 3]);
    lose_state(&mut world, 3);
    world.network.clear();
    // Node 3 gives up on node 1, and asks node 2.
    world.run(&[&[2, 3]], 200);
    // Its campaigns are frequent enough for it never to seem silent.
    world.run(&[&[1, 3], &[2, 2, 2, 2, 2, 2, 3]], 30);
    assert_eq!(world.applied(3), ["missed by node 2"]);
}

#[test]
fn the_leader_learns_that_a_follower_has_supplied_the_state() {
    let mut world = World::formed_on_disk(3);
    world.propose(1, "a");
    world.settle();
    compact(&mut world, &[1, 2, 3]);
    world.propose(1, "b");
    world.run(&[&[1, 2]], 2);
    compact(&mut world, &[1, 2]);
    lose_state(&mut world, 3);
    // The leader's transfer never ends, and node 2 gets the requests for a state.
    let run = |world: &mut World, nodes: &[u64]| {
        for node_id in nodes.repeat(25) {
            world.tick(node_id);
            for _ in 0..8 {
                for it in nodes.iter() {
                    world.sync(*it);
                    world.work(*it);
                    world.read(*it);
                }
                world.transfer(2);
                while let Some(mut packet) = world.network.pop_front() {
                    if matches!(packet.envelope.body, PeerMessage::StateWanted { .. }) {
                        packet.to = 2;
                        packet.envelope.to = RaftId::new(2);
                        packet.envelope.to_incarnation = world.node(2).options.incarnation;
                    }
                    if nodes.contains(&packet.to) {
                        world.deliver(packet);
                    }
                }
            }
        }
    };
    run(&mut world, &[1, 2, 3]);
    assert_eq!(world.applied(3), ["a", "b"]);
    let call = world.propose(1, "c");
    run(&mut world, &[1, 3]);
    assert!(world.is_done(call) && world.has_succeeded(call));
}
