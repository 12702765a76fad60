//! When the members of a group compare their states.

use super::world::{World, options_with};
use crate::machine::MachineKind;
use crate::replica::data::entry::COMPARE_STATES;
use crate::replica::{MachineWork, PeerMessage, ReplicaOptions};

const INTERVAL_TICKS: u64 = 10;

fn comparing() -> World {
    comparing_as(MachineKind::InMemory)
}

fn comparing_as(machine_kind: MachineKind) -> World {
    let mut world = World::default();
    for node_id in 1..=3 {
        let options = options_with(node_id, &[1, 2, 3], |group| {
            group.state_comparison_interval_ms = INTERVAL_TICKS * 100;
        });
        assert_eq!(options.node.tick_ms, 100);
        world.add(ReplicaOptions { machine_kind, ..options }).unwrap();
    }
    world.settle();
    world.elect(1);
    world.propose(1, "first");
    world.settle();
    world
}

/// Runs for `ticks` while the state machine of node 3 either never or always returns its hash.
/// Returns how many comparisons began, and how often node 3 was asked for its hash.
fn pass(world: &mut World, ticks: u64, third_answers: bool) -> (usize, usize) {
    let comparisons = |world: &World| {
        let log = world.node(1).log.lock().unwrap();
        log.entries.iter().filter(|entry| entry.data == COMPARE_STATES).count()
    };
    let before = comparisons(world);
    let mut requests = 0;
    for _ in 0..ticks {
        for node_id in 1..=3 {
            world.tick(node_id);
        }
        loop {
            if !third_answers {
                let hashes = |work: &MachineWork| matches!(work, MachineWork::HashState { .. });
                world.node_mut(3).work.retain(|work| !hashes(work));
            }
            let mut is_busy =
                (1..=3).fold(false, |busy, id| world.sync(id) | world.work(id) | busy);
            while let Some(packet) = world.network.pop_front() {
                let asks = |message: &PeerMessage| {
                    matches!(message, PeerMessage::StateHash { answer_wanted: true, .. })
                };
                requests += usize::from(packet.to == 3 && asks(&packet.envelope.body));
                world.deliver(packet);
                is_busy = true;
            }
            if !is_busy {
                break;
            }
        }
    }
    (comparisons(world) - before, requests)
}

#[test]
fn a_member_that_never_reports_its_state_is_asked_ever_less_often() {
    let mut world = comparing();
    let (comparisons, requests) = pass(&mut world, 200 * INTERVAL_TICKS, false);
    assert!((4..=10).contains(&comparisons), "{comparisons} comparisons");
    assert!((4..=100).contains(&requests), "{requests} requests");

    // A new write is compared without any backoff.
    world.propose(1, "second");
    assert_eq!(pass(&mut world, INTERVAL_TICKS / 2, false).0, 1);
}

#[test]
fn a_quiet_group_whose_members_all_answer_compares_once() {
    let mut world = comparing();
    pass(&mut world, 2 * INTERVAL_TICKS, true);
    assert!(world.status(1).compared_index > 0);
    assert_eq!(pass(&mut world, 100 * INTERVAL_TICKS, true), (0, 0));
}

#[test]
fn a_leader_whose_state_differs_transfers_leadership_and_gives_that_state_to_no_new_member() {
    let mut world = comparing();
    world.node_mut(1).machine.entries[0].1 = "wrong".into();
    world.propose(1, "next");
    world.run(&[&[1, 2, 3]], 50);
    world.add(options_with(4, &[], |_| {})).unwrap();
    let leader = world.status(2).leader.unwrap().node_id;
    world.change(leader, vec![super::world::learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 10);
    assert_eq!(world.applied(4), ["first", "next"]);
}

#[test]
fn a_member_whose_state_differs_is_found_again_after_its_restart() {
    let mut world = comparing_as(MachineKind::OnDisk);
    world.node_mut(3).machine.entries[0].1 = "wrong".into();
    world.propose(1, "second");
    let differs = |world: &World| {
        world.status(3).warning.is_some_and(|w| w.message.contains("a different state"))
    };
    world.run(&[&[1, 2, 3]], 3 * INTERVAL_TICKS);
    assert!(differs(&world));
    world.sync_machine(3);
    world.crash(3);
    world.restart(3).unwrap();
    world.run(&[&[1, 2, 3]], 3 * INTERVAL_TICKS);
    assert!(differs(&world));
}

#[test]
fn a_comparison_completes_when_the_member_without_a_hash_is_removed() {
    let mut world = comparing();
    let before = world.status(1).compared_index;
    world.propose(1, "second");
    pass(&mut world, 3 * INTERVAL_TICKS, false);
    assert_eq!(world.status(1).compared_index, before);
    world.change(1, vec![crate::Change::remove(3)]);
    pass(&mut world, 3 * INTERVAL_TICKS, false);
    assert!(world.status(1).compared_index > before);
}

#[test]
fn a_comparison_succeeds_when_the_member_that_differs_is_removed() {
    let mut world = comparing();
    world.node_mut(3).machine.entries[0].1 = "wrong".into();
    world.propose(1, "second");
    let index = world.status(1).last_index;
    pass(&mut world, 3 * INTERVAL_TICKS, true);
    assert!(world.status(1).compared_index < index);
    world.change(1, vec![crate::Change::remove(3)]);
    pass(&mut world, 3 * INTERVAL_TICKS, true);
    assert!(world.status(1).compared_index > index);
}

#[test]
fn the_member_that_differs_stays_the_only_one_when_another_is_removed() {
    let mut world = comparing();
    world.node_mut(3).machine.entries[0].1 = "wrong".into();
    world.propose(1, "second");
    world.run(&[&[1, 2, 3]], 3 * INTERVAL_TICKS);
    world.change(1, vec![crate::Change::remove(2)]);
    for _ in 0..2 {
        world.run(&[&[1, 2, 3]], 3 * INTERVAL_TICKS);
        assert!(world.status(1).warning.is_none(), "{:?}", world.status(1).warning);
        assert!(world.node(3).replica.as_ref().unwrap().check_not_diverged().is_err());
        world.propose(1, "more");
    }
}

#[test]
fn an_outvoted_member_is_not_made_the_leader_although_the_others_differ_too() {
    let mut world = comparing();
    for node_id in [3, 2] {
        world.node_mut(node_id).machine.entries[0].1 = format!("wrong {node_id}").into();
        world.propose(1, "next");
        world.run(&[&[1, 2, 3]], 3 * INTERVAL_TICKS);
    }
    let term = world.status(1).term;
    let completion = world.call(1);
    world.step(
        1,
        crate::replica::ReplicaEvent::TransferLeadership { to: 3, completion, timeout_ticks: 50 },
    );
    world.run(&[&[1, 2, 3]], 5 * INTERVAL_TICKS);
    assert_eq!(world.status(1).term, term);
    assert_eq!(world.code(completion), (crate::Code::Timeout, crate::Outcome::Rejected));
}
