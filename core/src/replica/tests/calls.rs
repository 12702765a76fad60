//! The results of calls: each call completes exactly once, with a correct result.

use bytes::Bytes;

use super::world::{World, options_with, space};
use crate::log::LogAdmission;
use crate::replica::{MemoryShares, PeerMessage, ReplicaEvent, WantedRoom};
use crate::types::error::{Code, Error, Outcome};
use crate::types::status::Role;

#[test]
fn three_nodes_form_elect_replicate_and_read() {
    let mut world = World::formed(3);
    let own = world.propose(1, "own");
    let forwarded = world.propose(2, "forwarded");
    let read = world.read_index(3);
    world.settle();
    assert_eq!(world.outcome(own).as_ref().unwrap().result, "own");
    assert_eq!(world.outcome(forwarded).as_ref().unwrap().result, "forwarded");
    assert!(world.outcome(read).is_ok());
    for node_id in 1..=3 {
        assert_eq!(world.applied(node_id), ["own", "forwarded"]);
    }
}

#[test]
fn a_group_of_one_serves_without_a_tick() {
    let mut world = World::of(1);
    world.quiesce();
    let call = world.propose(1, "x");
    world.quiesce();
    assert_eq!(world.outcome(call).as_ref().unwrap().index, 3);
}

#[test]
fn a_proposal_that_never_left_is_rejected_when_its_time_is_over() {
    let mut world = World::of(3);
    let call = world.propose(1, "x");
    let read = world.read_index(1);
    for _ in 0..60 {
        world.tick(1);
    }
    assert_eq!(world.code(call), (Code::Timeout, Outcome::Rejected));
    assert_eq!(world.code(read), (Code::Timeout, Outcome::Rejected));
}

#[test]
fn a_proposal_that_left_is_unknown_when_its_time_is_over() {
    let mut world = World::formed(3);
    let own = world.propose(1, "own");
    let forwarded = world.propose(2, "forwarded");
    world.network.clear();
    for _ in 0..60 {
        world.tick(1);
        world.tick(2);
        world.network.clear();
    }
    assert_eq!(world.code(own), (Code::Timeout, Outcome::Unknown));
    assert_eq!(world.code(forwarded), (Code::Timeout, Outcome::Unknown));
    let message = &world.outcome(forwarded).as_ref().unwrap_err().message;
    assert!(message.contains("has no leader") && message.contains("node 1 at"), "{message}");
}

#[test]
fn a_forward_to_a_leader_that_is_none_any_more_reaches_the_next_one() {
    let mut world = World::formed(3);
    let call = world.propose(3, "late");
    let forward = world.network.pop_back().unwrap();
    world.elect_by_transfer(2);
    world.deliver(forward);
    world.settle();
    assert!(world.outcome(call).is_ok());
    assert_eq!(world.applied(1), ["late"]);
}

#[test]
fn a_forward_that_could_not_be_sent_is_sent_again_at_the_next_tick() {
    let mut world = World::formed(3);
    let forwarded = world.propose(2, "first");
    let envelope = world.network.pop_back().unwrap().envelope;
    world.step(2, ReplicaEvent::NotSent { envelope });
    world.propose(2, "second");
    assert!(
        !world.network.iter().any(|packet| packet.from == 2),
        "a leader that is gone is left alone"
    );
    world.settle();
    assert!(world.outcome(forwarded).is_ok());
    assert_eq!(world.applied(1), ["first", "second"]);
}

#[test]
fn what_was_on_its_way_when_a_connection_was_lost_is_sent_again_and_applied_once() {
    for arrives in ["never", "at once", "late"] {
        let mut world = World::formed(3);
        let first = world.propose(2, "first");
        let packet = world.network.pop_back().unwrap();
        if arrives == "at once" {
            world.deliver(packet.clone());
        }
        world.step(2, ReplicaEvent::ConnectionLost { node_id: 1 });
        let second = world.propose(2, "second");
        world.settle();
        if arrives == "late" {
            world.deliver(packet);
        }
        world.settle();
        assert!(world.outcome(first).is_ok() && world.outcome(second).is_ok());
        assert_eq!(world.applied(1), ["first", "second"]);
    }
}

#[test]
fn calls_that_a_partition_has_lost_succeed_soon_after_it() {
    // After 25 ticks, the follower no longer knows its leader.
    for (ticks, is_reset) in [(25, true), (25, false), (2, true), (2, false)] {
        for later in [&[][..], &["second"]] {
            let mut world = World::formed(3);
            let mut calls = vec![world.propose(2, "first"), world.read_index(2)];
            world.run(&[&[1, 3], &[2]], ticks);
            if is_reset {
                world.step(2, ReplicaEvent::ConnectionLost { node_id: 1 });
            }
            calls.extend(later.iter().map(|data| world.propose(2, data)));
            world.run(&[&[1, 2, 3]], 10);
            assert!(calls.iter().all(|call| world.has_succeeded(*call)), "{ticks} {is_reset}");
            assert_eq!(world.applied(1), [&["first"], later].concat());
        }
    }
}

#[test]
fn a_proposal_whose_refusal_was_lost_is_proposed_again() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Full));
    let first = world.propose(2, "first");
    let packet = world.network.pop_back().unwrap();
    world.deliver(packet);
    let refusal = world.network.pop_back().unwrap().envelope.body;
    assert!(matches!(refusal, PeerMessage::ProposeRefused { .. }));
    world.step(1, space(LogAdmission::Admitted));
    let second = world.propose(2, "second");
    world.settle();
    assert!(world.has_succeeded(first) && world.has_succeeded(second));
    assert_eq!(world.applied(1), ["first", "second"]);
}

#[test]
fn a_refusal_rejects_the_later_proposals_in_flight_and_none_of_them_is_applied() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Full));
    let calls = [world.propose(2, "first"), world.propose(2, "second")];
    let delayed = world.network.pop_back().unwrap();
    world.quiesce();
    assert_eq!(calls.map(|call| world.code(call)), [(Code::NoSpace, Outcome::Rejected); 2]);
    world.step(1, space(LogAdmission::Admitted));
    world.deliver(delayed);
    world.propose(2, "third");
    world.settle();
    assert_eq!(world.applied(1), ["third"]);
}

#[test]
fn a_proposal_is_never_overtaken_by_a_later_one() {
    let mut world = World::formed(3);
    let lost = world.propose(2, "first");
    let envelope = world.network.pop_back().unwrap().envelope;
    let sent = world.propose(2, "second");
    world.step(2, ReplicaEvent::NotSent { envelope });
    world.settle();
    assert!(world.outcome(lost).is_ok() && world.outcome(sent).is_ok());
    assert_eq!(world.applied(1), ["first", "second"]);
}

#[test]
fn what_a_later_leader_overwrote_is_proposed_again_before_all_that_came_after_it() {
    let mut world = World::formed(3);
    let call = world.propose(1, "overwritten");
    let forwarded = world.propose(3, "lost on its way");
    world.network.clear();
    world.sync(1);
    // Node 1 is cut off and keeps its entry, while another node is elected.
    for _ in 0..30 {
        for node_id in [2, 3] {
            world.tick(node_id);
            world.sync(node_id);
        }
        world.network.retain(|packet| packet.to != 1 && packet.from != 1);
        while let Some(packet) = world.network.pop_front() {
            if packet.to != 1 {
                world.deliver(packet);
            }
            for node_id in [2, 3] {
                world.sync(node_id);
            }
        }
    }
    assert!([2, 3].iter().any(|id| world.status(*id).role == Role::Leader));
    let after = world.propose(1, "after");
    for _ in 0..5 {
        world.settle();
    }
    assert!([call, forwarded, after].iter().all(|call| world.outcome(*call).is_ok()));
    let applied = world.applied(1);
    assert_eq!(applied.len(), 3);
    let of_node_1: Vec<&String> =
        applied.iter().filter(|data| *data != "lost on its way").collect();
    assert_eq!(of_node_1, ["overwritten", "after"]);
}

#[test]
fn a_restarted_node_does_not_complete_calls_of_its_previous_run() {
    let mut world = World::formed(3);
    let before = world.propose(1, "before");
    world.sync(1);
    world.quiesce();
    assert!(world.outcome(before).is_ok());
    world.crash(1);
    world.restart(1).unwrap();
    for _ in 0..30 {
        world.settle();
    }
    // The first proposal after the restart has the same sequence number as the first one before it.
    let after = world.propose(1, "after");
    for _ in 0..3 {
        world.settle();
    }
    assert_eq!(world.outcome(after).as_ref().unwrap().result, "after");
    assert_eq!(world.applied(1), ["before", "after"]);
}

#[test]
fn stopping_answers_all_calls() {
    let mut world = World::formed(3);
    let left = world.propose(1, "left");
    let read = world.read_index(1);
    let replica = world.node_mut(1).replica.as_mut().unwrap();
    replica.step(ReplicaEvent::Propose {
        expected_term: None,
        proposals: vec![(Bytes::from("queued").into(), 900)],
        timeout_ticks: 9,
    });
    world.calls.insert(900, 1);
    world.step(
        1,
        ReplicaEvent::Stop { error: Error::unknown(Code::Stopped, "the group was stopped") },
    );
    assert_eq!(world.code(left), (Code::Stopped, Outcome::Unknown));
    assert_eq!(world.code(read), (Code::Stopped, Outcome::Rejected));
    assert_eq!(world.code(900), (Code::Stopped, Outcome::Rejected));
    assert_eq!(world.status(1).role, Role::Stopped);
    let late = world.propose(1, "late");
    assert_eq!(world.code(late), (Code::Stopped, Outcome::Rejected));
}

#[test]
fn a_failed_machine_or_disk_ends_the_calls_with_its_code_and_only_a_disk_ends_the_votes() {
    for code in [Code::ApplyFailed, Code::StorageFailed] {
        let mut world = World::formed(3);
        let call = world.propose(1, "x");
        let error = Error::unknown(code, "it failed");
        let event = match code {
            Code::ApplyFailed => ReplicaEvent::MachineFailed { error },
            _ => ReplicaEvent::StorageFailed { error },
        };
        world.step(1, event);
        assert_eq!(world.code(call), (code, Outcome::Unknown));
        assert_eq!(world.status(1).failure.unwrap().code, code);
        world.network.clear();
        for _ in 0..30 {
            world.tick(1);
        }
        let is_silent = world.network.is_empty();
        assert_eq!(is_silent, code == Code::StorageFailed, "without a disk it may say nothing");
    }
}

#[test]
fn a_wrong_number_of_results_stops_the_replica() {
    let mut world = World::of(1);
    world.quiesce();
    let call = world.propose(1, "x");
    world.sync(1);
    world.step(1, ReplicaEvent::Applied { results: vec![] });
    assert_eq!(world.code(call), (Code::ApplyFailed, Outcome::Unknown));
}

#[test]
fn proposals_wait_while_the_machine_of_the_leader_lags() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.unapplied_bytes_max = 300)).unwrap();
    world.quiesce();
    let slow = world.propose(1, &"x".repeat(400));
    world.sync(1);
    let last_index = world.status(1).last_index;
    let waiting = world.propose(1, "y");
    assert!(!world.is_done(waiting) && world.status(1).last_index == last_index);
    world.quiesce();
    assert!(world.outcome(slow).is_ok() && world.outcome(waiting).is_ok());
}

#[test]
fn proposals_wait_while_the_log_of_the_leader_is_behind() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Behind));
    let last_index = world.status(1).last_index;
    let calls = [world.propose(1, "own"), world.propose(2, "forwarded")];
    world.settle();
    assert!(!calls.iter().any(|call| world.is_done(*call)));
    assert_eq!(world.status(1).last_index, last_index);
    world.step(1, space(LogAdmission::Admitted));
    world.settle();
    assert!(calls.iter().all(|call| world.outcome(*call).is_ok()));
}

#[test]
fn a_caller_waiting_for_room_is_notified_when_proposals_are_accepted_again() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let small = options_with(node_id, &[1, 2, 3], |group| group.unapplied_bytes_max = 300);
        world.add(small).unwrap();
    }
    world.settle();
    world.elect(1);
    let at_once = world.wait_for_room(1, WantedRoom::default());
    assert!(world.outcome(at_once).is_ok(), "there is room");

    world.propose(1, &"x".repeat(400));
    world.settle_without_machines();
    let at_leader = world.propose(1, "own");
    let at_follower = world.propose(2, "forwarded");
    world.settle_without_machines();
    assert!(!world.is_done(at_leader) && !world.is_done(at_follower));
    let waiting = world.wait_for_room(1, WantedRoom::default());
    assert!(!world.is_done(waiting));
    world.settle();
    assert!([waiting, at_leader, at_follower].iter().all(|call| world.outcome(*call).is_ok()));
}

#[test]
fn a_failed_wait_for_room_reports_the_reason() {
    let mut world = World::formed(3);
    fill_all_disks(&mut world);
    let late = world.wait_for_room(1, WantedRoom::default());
    for _ in 0..50 {
        assert!(!world.is_done(late));
        world.tick(1);
        world.quiesce();
    }
    assert_eq!(world.code(late), (Code::Timeout, Outcome::Rejected));
    let message = &world.outcome(late).as_ref().unwrap_err().message;
    assert!(message.contains("the log has no space left"), "{message}");
    let stopped = world.wait_for_room(1, WantedRoom::default());
    world.step(1, ReplicaEvent::Stop { error: Error::rejected(Code::Stopped, "stopped") });
    assert_eq!(world.code(stopped), (Code::Stopped, Outcome::Rejected));
}

#[test]
fn a_leader_appends_a_forwarded_proposal_beyond_its_share_but_does_not_let_it_wait() {
    let mut world = World::formed(3);
    let shares = MemoryShares { backlog_bytes: 100, ..MemoryShares::UNLIMITED };
    world.node_mut(1).replica.as_mut().unwrap().set_shares(shares);
    let appended = world.propose(2, &"x".repeat(200));
    world.quiesce();
    assert!(world.outcome(appended).is_ok());

    world.step(1, space(LogAdmission::Behind));
    let [refused, waiting] = [200, 10].map(|bytes| {
        let call = world.propose(2, &"x".repeat(bytes));
        world.quiesce();
        call
    });
    assert!(world.is_done(refused) && !world.is_done(waiting));
    assert_eq!(world.code(refused), (Code::Busy, Outcome::Rejected));
}

#[test]
fn a_leader_that_lags_appends_one_forwarded_proposal_that_is_too_large_to_wait() {
    let mut world = World::formed(3);
    let shares = MemoryShares { backlog_bytes: 100, ..MemoryShares::UNLIMITED };
    world.node_mut(1).replica.as_mut().unwrap().set_shares(shares);
    for _ in 0..2 {
        let [backlog, large, second, own] = [1, 2, 3, 1].map(|node_id| {
            let call = world.propose(node_id, &"x".repeat(200));
            world.settle_without_machines();
            (call, world.status(1).last_index)
        });
        assert_eq!([large.1, second.1, own.1], [backlog.1 + 1; 3]);
        assert_eq!(world.code(second.0), (Code::Busy, Outcome::Rejected));
        world.settle();
        assert!([backlog, large, own].iter().all(|(call, _)| world.outcome(*call).is_ok()));
    }
}

/// Fills all disks. The leader stays then, since no other member is better off.
fn fill_all_disks(world: &mut World) {
    for node_id in 1..=3 {
        world.step(node_id, space(LogAdmission::Full));
    }
    world.settle();
}

/// Makes a leader without room refuse a proposal of node 2. Returns for how many ticks the
/// node then waits for room.
fn refused_and_waits(world: &mut World) -> u64 {
    let refused = world.propose(2, "x");
    world.quiesce();
    assert_eq!(world.code(refused), (Code::NoSpace, Outcome::Rejected));
    let waiting = world.wait_for_room(2, WantedRoom::default());
    let mut ticks = 0;
    while !world.is_done(waiting) {
        ticks += 1;
        for node_id in 1..=3 {
            world.tick(node_id);
        }
        world.quiesce();
    }
    ticks
}

#[test]
fn a_follower_waits_longer_after_each_refusal_of_its_leader() {
    let mut world = World::formed(3);
    fill_all_disks(&mut world);
    let pauses: Vec<u64> = (0..6).map(|_| refused_and_waits(&mut world)).collect();
    assert_eq!(pauses, [1, 2, 4, 8, 10, 10], "up to an election timeout");
    for id in 1..=3 {
        world.step(id, space(LogAdmission::Admitted));
    }
    let accepted = world.propose(2, "y");
    world.quiesce();
    assert!(world.outcome(accepted).is_ok());
    world.step(1, space(LogAdmission::Full));
    assert_eq!(refused_and_waits(&mut world), 1);
}

#[test]
fn who_waits_for_room_has_room_for_what_was_refused() {
    let mut world = World::default();
    world.add(options_with(1, &[1], |group| group.pending_bytes_max = 100)).unwrap();
    world.quiesce();
    let first = world.propose(1, &"x".repeat(40));
    let small = world.wait_for_room(1, WantedRoom { count: 1, bytes: 40 });
    let large = world.wait_for_room(1, WantedRoom { count: 1, bytes: 61 });
    assert!(world.outcome(small).is_ok());
    assert!(!world.is_done(large));
    world.quiesce();
    assert!(world.outcome(first).is_ok() && world.outcome(large).is_ok());
}

#[test]
fn a_full_disk_refuses_proposals_and_service_resumes_with_space() {
    let mut world = World::formed(3);
    world.step(1, space(LogAdmission::Full));
    let own = world.propose(1, "own");
    assert_eq!(world.code(own), (Code::NoSpace, Outcome::Rejected));
    let forwarded = world.propose(2, "forwarded");
    world.quiesce();
    assert_eq!(world.code(forwarded), (Code::NoSpace, Outcome::Rejected));
    world.step(1, space(LogAdmission::Admitted));
    let call = world.propose(2, "again");
    world.settle();
    assert!(world.outcome(call).is_ok());
}

#[test]
fn a_follower_without_space_lets_appends_pass_until_it_has_some() {
    let mut world = World::formed(3);
    world.step(3, space(LogAdmission::Full));
    let call = world.propose(1, "x");
    world.settle();
    assert!(world.outcome(call).is_ok(), "two of three are enough");
    assert!(world.applied(3).is_empty());
    world.step(3, space(LogAdmission::Admitted));
    for _ in 0..5 {
        world.settle();
    }
    assert_eq!(world.applied(3), ["x"]);
}

#[test]
fn reads_wait_for_a_leader_that_has_committed_in_its_term() {
    let mut world = World::formed(3);
    world.crash(1);
    let read = world.read_index(2);
    for _ in 0..20 {
        world.settle();
    }
    assert!(world.outcome(read).is_ok(), "it was asked for again after the election");
    assert!(world.floors[&read] <= world.outcome(read).as_ref().unwrap().index);
}

#[test]
fn a_leader_that_is_cut_off_serves_no_reads() {
    let mut world = World::formed(3);
    let read = world.read_index(1);
    for _ in 0..60 {
        world.network.clear();
        world.tick(1);
    }
    assert_eq!(world.code(read), (Code::Timeout, Outcome::Rejected));
    assert_ne!(world.status(1).role, Role::Leader, "check-quorum made it step down");
}

#[test]
fn entries_that_are_no_longer_in_memory_are_read_and_sent() {
    let mut world = World::default();
    for node_id in 1..=3 {
        let small = options_with(node_id, &[1, 2, 3], |group| group.entry_cache_bytes = 1);
        world.add(small).unwrap();
    }
    world.settle();
    world.elect(1);
    world.crash(3);
    for number in 0..300 {
        world.propose(1, &format!("{number} {}", "x".repeat(4_000)));
        world.quiesce();
    }
    world.restart(3).unwrap();
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.applied(3).len(), 300);
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn bytes_in_flight_to_a_peer_that_does_not_answer_are_bounded() {
    for size in [100, 20_000, 900_000] {
        let mut world = World::default();
        let inflight_bytes_max = 4 << 20;
        for node_id in 1..=3 {
            world
                .add(options_with(node_id, &[1, 2, 3], |group| {
                    group.inflight_bytes_max = inflight_bytes_max;
                }))
                .unwrap();
        }
        world.settle();
        world.elect(1);
        for _ in 0..300 {
            world.propose(1, &"x".repeat(size));
            world.sync(1);
        }
        let entries = |packet: &super::world::Packet| match &packet.envelope.body {
            PeerMessage::Raft(message) if packet.to == 3 => {
                message.entries.iter().map(|entry| entry.data.len() as u64).sum()
            }
            _ => 0,
        };
        let bytes: u64 = world.network.iter().map(entries).sum();
        assert!(bytes > 0 && bytes <= inflight_bytes_max, "{bytes} bytes in entries of {size}");
        for _ in 0..20 {
            world.settle();
        }
        assert_eq!(world.applied(3), world.applied(1), "and all arrive in the end");
    }
}

#[test]
fn proposals_beyond_the_limit_of_uncommitted_bytes_wait() {
    let mut world = World::default();
    for node_id in 1..=3 {
        world
            .add(options_with(node_id, &[1, 2, 3], |group| group.pending_bytes_max = 1_000))
            .unwrap();
    }
    world.settle();
    world.elect(1);
    let last_index = world.status(1).last_index;
    let first = world.propose(2, &"x".repeat(1_000));
    let second = world.propose(3, &"x".repeat(1_000));
    while let Some(position) = world.network.iter().position(|packet| packet.to == 1) {
        let packet = world.network.remove(position).unwrap();
        world.deliver(packet);
    }
    let third = world.propose(1, "own");
    assert_eq!(world.status(1).last_index, last_index + 1);
    world.settle();
    assert!([first, second, third].iter().all(|call| world.outcome(*call).is_ok()));
}

#[test]
fn a_leader_does_not_append_more_than_it_can_send_from_memory() {
    let mut world = World::formed(3);
    let before = world.status(1).last_index;
    let calls: Vec<u64> = (0..40)
        .map(|_| {
            let call = world.propose(1, &"x".repeat(1_000_000));
            world.sync(1);
            call
        })
        .collect();
    let appended = world.status(1).last_index - before;
    assert!((24..=26).contains(&appended), "{appended} MB without an answer from anybody");
    for _ in 0..5 {
        world.settle();
    }
    assert!(calls.iter().all(|call| world.outcome(*call).is_ok()), "the others only waited");
}

#[test]
fn a_read_waits_until_this_nodes_machine_has_applied_what_was_committed_before_it() {
    let mut world = World::formed(3);
    let write = world.propose(1, "x");
    // Run everything except the state machines of nodes 2 and 3.
    let advance = |world: &mut World| {
        for _ in 0..20 {
            for node_id in 1..=3 {
                world.sync(node_id);
            }
            world.work(1);
            while let Some(packet) = world.network.pop_front() {
                world.deliver(packet);
            }
        }
    };
    advance(&mut world);
    assert!(world.outcome(write).is_ok());
    let read = world.read_index(3);
    advance(&mut world);
    assert!(!world.is_done(read), "its machine has not applied the write");
    world.work(3);
    assert_eq!(world.outcome(read).as_ref().unwrap().index, 3);
}

#[test]
fn a_call_that_a_snapshot_may_contain_is_unknown_at_once() {
    let mut world = World::formed(3);
    let call = world.propose(3, "of node 3");
    // The leader applies the proposal. Node 3 gets no messages until its entry is compacted.
    world.settle_without(3);
    assert_eq!(world.applied(1), ["of node 3"]);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TakeSnapshot { completion });
    world.settle_without(3);
    for _ in 0..10 {
        world.settle();
    }
    assert_eq!(world.code(call), (Code::OutcomeLost, Outcome::Unknown));
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn a_replica_that_is_opened_again_in_the_same_boot_does_not_take_an_old_entry_for_a_new_call() {
    let mut world = World::formed(3);
    world.propose(2, "before the stop");
    // The leader appends the proposal, but node 2 stops before it is applied there.
    while let Some(packet) = world.network.pop_front() {
        world.deliver(packet);
    }
    let used = world.node(2).replica.as_ref().unwrap().next_sequence();
    world.crash(2);
    let options = &mut world.node_mut(2).options;
    options.boot_counter -= 1;
    options.first_sequence = used;
    world.restart(2).unwrap();
    world.settle();
    let call = world.propose(2, "after it");
    world.settle();
    assert_eq!(world.outcome(call).as_ref().unwrap().result, "after it");
    assert_eq!(world.applied(3), ["before the stop", "after it"]);
}

#[test]
fn a_read_that_waits_for_a_machine_to_open_completes_though_no_entry_follows() {
    let mut world = World::formed(3);
    world.propose(1, "last");
    world.settle();
    world.snapshot_all();
    world.crash(3);
    let applied_index = world.restart_without_machine(3).unwrap();
    world.settle();
    let read = world.read_index(3);
    world.settle();
    assert!(!world.is_done(read), "the machine has no state yet");
    world.step(3, ReplicaEvent::MachineOpened { applied_index, keys: None });
    world.settle();
    assert!(world.outcome(read).is_ok());
}

#[test]
fn a_read_is_not_confirmed_by_a_heartbeat_response_from_before_it_began() {
    let mut world = World::formed(3);
    world.read_index(2);
    // The request reaches the leader, and its heartbeats reach both followers. Then the leader
    // pauses.
    for _ in 0..3 {
        let packet = world.network.pop_front().unwrap();
        world.deliver(packet);
    }
    let held = world.run(&[&[2, 3]], 40);
    let write = world.propose(2, "new");
    world.run(&[&[2, 3]], 1);
    assert!(world.has_succeeded(write));

    // The old leader resumes, and each of its two links delivers its backlog in order.
    let link = |from| held.iter().filter(move |packet| (packet.from, packet.to) == (from, 1));
    let mut from_2 = link(2).cloned();
    let mut from_3 = link(3).cloned();
    world.deliver(from_2.next().unwrap());
    let read = world.read_index(1);
    let again = from_2.next().unwrap();
    assert!(matches!(again.envelope.body, PeerMessage::Read { .. }), "node 2 has asked again");
    world.deliver(again);
    world.deliver(from_3.next().unwrap());
    assert!(!world.is_done(read), "the read misses an acknowledged write");
    world.run(&[&[1, 2, 3]], 5);
    assert!(world.has_succeeded(read));
    assert_eq!(world.applied(1), ["new"]);
}
