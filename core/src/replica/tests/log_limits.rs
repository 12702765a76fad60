//! The limits of the log hold across restarts, failed snapshots and dead members.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::eraftpb::Entry;

use super::leader_transfer::{live, machine_fails};
use super::world::{Reader, World, options_with, space};
use crate::log::{EntryReader, LogAdmission, Record};
use crate::machine::MachineKind;
use crate::options::GroupOptions;
use crate::replica::{HeldLog, LogPart, MachineWork, Replica, ReplicaEvent, ReplicaOptions};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NodeId};

const KINDS: [MachineKind; 3] =
    [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk];

fn alone(machine_kind: MachineKind, change: impl FnOnce(&mut GroupOptions)) -> World {
    let mut world = World::default();
    world.add(ReplicaOptions { machine_kind, ..options_with(1, &[1], change) }).unwrap();
    world.quiesce();
    world
}

/// Node 1 leads.
fn three(change: fn(&mut GroupOptions)) -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        world.add(options_with(node_id, &[1, 2, 3], change)).unwrap();
    }
    world.settle();
    world.elect(1);
    world
}

fn write(world: &mut World, count: usize, bytes: usize) {
    for _ in 0..count {
        world.propose(1, &"x".repeat(bytes));
        world.quiesce();
        world.sync_machine(1);
        world.quiesce();
    }
}

fn restart(world: &mut World, node_id: NodeId) {
    world.crash(node_id);
    world.restart(node_id).unwrap();
    world.quiesce();
}

fn log_bytes(world: &World, node_id: NodeId) -> usize {
    world.node(node_id).durable.entries.iter().map(|entry| entry.data.len()).sum()
}

#[test]
fn the_log_stays_within_its_limits_however_often_the_replica_restarts() {
    // Each limit allows 20 entries after the snapshot, and at most as many before it.
    let limits: [fn(&mut GroupOptions); 3] = [
        |group| group.snapshot_log_bytes = 20_000,
        |group| {
            group.snapshot_log_bytes = 20_000;
            group.retained_entries = 1_000_000;
        },
        |group| {
            group.snapshot_entries = 20;
            group.retained_entries = 20;
        },
    ];
    for (kind, (number, limit)) in KINDS
        .into_iter()
        .flat_map(|kind| limits.into_iter().enumerate().map(move |numbered| (kind, numbered)))
    {
        for entries_per_run in [1, 7, 15] {
            let mut world = alone(kind, limit);
            for run in 0..120 / entries_per_run {
                write(&mut world, entries_per_run, 1_000);
                restart(&mut world, 1);
                let bytes = log_bytes(&world, 1);
                assert!(bytes <= 42_000, "{kind:?}, limit {number}, run {run}: {bytes} bytes");
            }
            assert_eq!(world.applied(1).len(), 120 / entries_per_run * entries_per_run);
        }
    }
}

#[test]
fn a_full_disk_frees_the_retained_entries_of_an_idle_group() {
    for kind in KINDS {
        let mut world = alone(kind, |group| group.retained_entries = 1_000);
        write(&mut world, 10, 1_000);
        let completion = world.call(1);
        world.step(1, ReplicaEvent::TakeSnapshot { completion });
        world.quiesce();
        world.sync_machine(1);
        world.quiesce();
        assert!(log_bytes(&world, 1) >= 10_000);
        world.step(1, space(LogAdmission::Full));
        world.quiesce();
        assert_eq!(world.node(1).durable.entries.len(), 0, "{kind:?}");
    }
}

#[test]
fn a_restart_does_not_cause_a_snapshot_that_is_not_due() {
    let mut world = alone(MachineKind::InMemory, |group| {
        group.snapshot_log_bytes = 20_000;
        group.retained_entries = 1_000_000;
        group.snapshot_interval_ms = 60_000;
    });
    write(&mut world, 45, 1_000);
    let taken = world.node(1).store.len();
    assert_eq!(taken, 2);
    for _ in 0..10 {
        restart(&mut world, 1);
    }
    assert_eq!(world.node(1).store.len(), taken);
}

#[test]
fn the_age_of_a_snapshot_includes_earlier_runs_and_the_time_between_them() {
    for kind in KINDS {
        let mut world = alone(kind, |group| group.snapshot_interval_ms = 60_000);
        for minute in 0..2 {
            write(&mut world, 1, 10);
            let written = world.status(1).applied_index;
            // The node runs for 10 s, and is down for 15 s.
            for _ in 0..2 {
                live(&mut world, 100, &[], &[]);
                world.node_mut(1).options.unix_seconds += 25;
                restart(&mut world, 1);
            }
            live(&mut world, 99, &[], &[]);
            assert!(world.status(1).snapshot_index < written, "{kind:?}, minute {minute}");
            live(&mut world, 1, &[], &[]);
            assert!(world.status(1).snapshot_index >= written, "{kind:?}, minute {minute}");
            world.sync_machine(1);
            world.quiesce();
            world.node_mut(1).options.unix_seconds += 10;
            restart(&mut world, 1);
        }
    }
}

#[test]
fn a_clock_that_was_set_back_does_not_postpone_a_snapshot() {
    let mut world = alone(MachineKind::InMemory, |group| group.snapshot_interval_ms = 60_000);
    write(&mut world, 1, 10);
    world.node_mut(1).options.unix_seconds -= 86_400;
    restart(&mut world, 1);
    assert_eq!(world.node(1).store.len(), 1);
}

#[test]
fn the_default_limit_waits_for_a_log_as_large_as_the_snapshot_unless_the_disk_is_short() {
    let mut world = World::default();
    let snapshot_log_bytes = GroupOptions::default().snapshot_log_bytes;
    let options = options_with(1, &[1], |group| group.snapshot_log_bytes = snapshot_log_bytes);
    world.add(ReplicaOptions { log_bytes_max: 10_000, ..options }).unwrap();
    world.quiesce();
    let set_snapshot_bytes = |world: &mut World, bytes| {
        world.node_mut(1).replica.as_mut().unwrap().set_snapshot_bytes(bytes);
    };
    // The second is limited by the node's budget.
    for (snapshot_bytes, entries) in [(16_000, 16), (40_000, 30)] {
        set_snapshot_bytes(&mut world, snapshot_bytes);
        let before = world.node(1).store.len();
        write(&mut world, entries - 2, 1_000);
        assert_eq!(world.node(1).store.len(), before);
        write(&mut world, 2, 1_000);
        assert_eq!(world.node(1).store.len(), before + 1);
    }
    set_snapshot_bytes(&mut world, 40_000);
    write(&mut world, 12, 1_000);
    let before = world.node(1).store.len();
    let admission = LogAdmission::Admitted;
    world.step(1, ReplicaEvent::Space { admission, of_refused: admission, is_low: true });
    world.quiesce();
    assert_eq!(world.node(1).store.len(), before + 1);
}

fn fail_snapshot(world: &mut World) {
    let work = world.node_mut(1).work.pop_front();
    assert!(matches!(work, Some(MachineWork::TakeSnapshot { .. })));
    let result = Err(Error::rejected(Code::SaveFailed, "no memory"));
    world.step(1, ReplicaEvent::SnapshotTaken { result });
}

#[test]
fn a_requested_snapshot_that_fails_does_not_postpone_the_next_automatic_one() {
    let mut world = alone(MachineKind::InMemory, |group| group.snapshot_interval_ms = 20_000);
    write(&mut world, 1, 10);
    live(&mut world, 100, &[], &[]);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    fail_snapshot(&mut world);
    live(&mut world, 100, &[], &[]);
    assert_eq!(world.node(1).store.len(), 1);
}

#[test]
fn a_snapshot_that_failed_before_a_restart_is_repeated_without_further_writes() {
    for kind in KINDS {
        let mut world = alone(kind, |group| group.snapshot_log_bytes = 1_000);
        world.propose(1, &"x".repeat(1_000));
        world.sync(1);
        world.work(1);
        fail_snapshot(&mut world);
        restart(&mut world, 1);
        world.sync_machine(1);
        world.quiesce();
        assert_eq!(log_bytes(&world, 1), 0, "{kind:?}");
    }
}

#[test]
fn a_compaction_that_a_power_cut_has_undone_is_repeated() {
    let mut world = alone(MachineKind::InMemory, |group| group.snapshot_log_bytes = 1_000);
    world.propose(1, &"x".repeat(1_000));
    world.sync(1);
    while world.work(1) {}
    let mut unsynced = world.node(1).unsynced.iter().flat_map(|(_, records)| records);
    assert!(unsynced.any(|record| matches!(record, Record::Compact { .. })));
    restart(&mut world, 1);
    assert_eq!((log_bytes(&world, 1), world.node(1).store.len()), (0, 1));
}

#[test]
fn a_state_machine_that_fails_after_every_restart_does_not_make_the_log_grow() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let options = options_with(node_id, &[1, 2, 3], |group| group.snapshot_log_bytes = 10_000);
        world.add(options).unwrap();
    }
    live(&mut world, 5, &[], &[]);
    for _ in 0..10 {
        machine_fails(&mut world, 3);
        for _ in 0..8 {
            world.propose(1, &"x".repeat(1_000));
            live(&mut world, 2, &[], &[3]);
        }
        assert!(log_bytes(&world, 3) <= 30_000, "{} bytes", log_bytes(&world, 3));
        world.crash(3);
        world.restart(3).unwrap();
    }
}

struct CountingReader(Reader, AtomicU64);

impl EntryReader for CountingReader {
    fn read(&self, low: Index, high: Index, bytes_max: u64) -> Result<Vec<Entry>> {
        let entries = self.0.read(low, high, bytes_max)?;
        self.1.fetch_add(entries.len() as u64, Ordering::Relaxed);
        Ok(entries)
    }
}

#[test]
fn a_start_reads_little_of_a_long_log_to_measure_it() {
    let mut world = alone(MachineKind::InMemory, |group| {
        group.retained_entries = 1_000_000;
    });
    write(&mut world, 100, 100_000);
    // A start also looks for configuration entries, after the last recorded membership.
    let index = world.status(1).last_index;
    let node = world.node_mut(1);
    node.durable.membership.0 = index;
    let node = world.node(1);
    assert!(node.durable.entries.len() > 100);
    let reader = Arc::new(CountingReader(Reader(node.log.clone()), AtomicU64::new(0)));
    let recovered = node.durable.recovered();
    Replica::<u64>::open(node.options.clone(), Some(&recovered), reader.clone()).unwrap();
    assert!(reader.1.load(Ordering::Relaxed) <= 11, "{:?} entries were read", reader.1);
}

#[test]
fn a_leader_retains_a_bounded_log_for_a_member_that_cannot_accept_a_snapshot_yet() {
    for (entries, is_retained) in [(25, true), (60, false)] {
        let mut world = three(|group| group.snapshot_log_bytes = 10_000);
        world.crash(3);
        world.restart_without_machine(3).unwrap();
        world.run(&[&[1, 2, 3]], 3);
        let matched = world.status(3).last_index;
        world.run(&[&[1, 2]], 30);
        for _ in 0..entries {
            world.propose(1, &"x".repeat(1_000));
            world.run(&[&[1, 2]], 0);
        }
        assert!(world.status(1).snapshot_index > matched);
        assert_eq!(world.status(1).first_index <= matched + 1, is_retained, "{entries}");
    }
}

/// Writes 10 entries of 1,000 bytes without node 3, and takes a snapshot on node 1.
fn write_and_save_without_third(world: &mut World) {
    for _ in 0..10 {
        world.propose(1, &"x".repeat(1_000));
    }
    world.run(&[&[1, 2]], 0);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.run(&[&[1, 2]], 0);
}

/// Node 3 dies while the leader keeps log for it. No further write or snapshot follows.
fn assert_log_is_released(mut world: World) {
    world.crash(3);
    write_and_save_without_third(&mut world);
    assert!(world.status(1).first_index < world.status(1).snapshot_index);
    world.run(&[&[1, 2]], 7 * world.node(1).options.node.election_ticks);
    assert_eq!(world.status(1).first_index, world.status(1).snapshot_index + 1);
}

#[test]
fn a_member_that_dies_while_it_opens_or_restores_its_state_does_not_hold_the_log() {
    let mut world = three(|_| {});
    world.crash(3);
    world.restart_without_machine(3).unwrap();
    world.run(&[&[1, 2, 3]], 3);
    assert_log_is_released(world);
}

#[test]
fn a_member_that_dies_before_it_acknowledges_its_snapshot_does_not_hold_the_log() {
    let mut world = three(|_| {});
    world.crash(3);
    write_and_save_without_third(&mut world);
    world.restart(3).unwrap();
    world.run_until(|world| !world.node(1).sends.is_empty());
    world.transfer(1);
    assert_log_is_released(world);
}

fn held_log(world: &World, node_id: NodeId) -> HeldLog {
    world.node(node_id).replica.as_ref().unwrap().held_log()
}

#[test]
fn the_budget_takes_the_entries_that_a_live_member_lacks_only_when_space_is_scarce() {
    let mut world = three(|group| {
        group.snapshot_log_bytes = 1 << 20;
        group.retained_entries = 1_000;
    });
    world.settle();
    let matched = world.status(3).last_index;
    write_and_save_without_third(&mut world);
    world.step(1, ReplicaEvent::FreeLog { part: LogPart::Retained });
    assert_eq!((world.status(1).first_index, held_log(&world, 1).bytes()), (matched + 1, 0));

    let admission = LogAdmission::Admitted;
    world.step(1, ReplicaEvent::Space { admission, of_refused: admission, is_low: true });
    let held = held_log(&world, 1);
    assert!((9_000..11_000).contains(&held.bytes()), "{held:?}");
    world.step(1, ReplicaEvent::FreeLog { part: held.first_to_free() });
    assert_eq!(world.status(1).first_index, world.status(1).snapshot_index + 1);
}

#[test]
fn the_budget_frees_the_log_of_a_state_machine_that_has_failed() {
    let mut world = three(|group| group.snapshot_log_bytes = 1 << 20);
    machine_fails(&mut world, 3);
    for _ in 0..10 {
        world.propose(1, &"x".repeat(1_000));
    }
    for node_id in [3, 1] {
        live(&mut world, 5, &[], &[3]);
        let held = held_log(&world, node_id);
        assert!(held.bytes() >= 10_000 && log_bytes(&world, 3) >= 10_000);
        world.step(node_id, ReplicaEvent::FreeLog { part: held.first_to_free() });
    }
    live(&mut world, 40, &[], &[3]);
    world.propose(1, "makes the compaction durable");
    live(&mut world, 5, &[], &[3]);
    assert!(log_bytes(&world, 3) < 1_000, "{} bytes", log_bytes(&world, 3));
}
