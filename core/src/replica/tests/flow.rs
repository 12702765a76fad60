//! How many entries a leader sends to its disk and to its followers at a time.

use raft::eraftpb::MessageType;

use super::world::{Packet, World, space};
use crate::log::{LogAdmission, Record};
use crate::replica::{PeerMessage, ReplicaEvent};
use crate::types::error::{Code, Outcome};

const ENTRY_BYTES: usize = 1 << 20;
/// The limit is 8 MiB. One more proposal may exceed it, and the ids of proposals count too.
const ON_ITS_WAY_MAX: usize = 9 * ENTRY_BYTES;

fn entry_bytes_on_their_way(world: &World, node_id: u64) -> usize {
    let records = world.node(node_id).unsynced.iter().flat_map(|(_, records)| records);
    let bytes = |record: &Record| match record {
        Record::Entries(entries) => entries.iter().map(|entry| entry.data.len()).sum(),
        _ => 0,
    };
    records.map(bytes).sum()
}

#[test]
fn a_burst_waits_for_the_disk_in_the_queue_and_is_made_in_order() {
    let mut world = World::formed(3);
    let text = |number: u64| format!("{number} {}", "x".repeat(ENTRY_BYTES - 8));
    let calls: Vec<u64> = (0..20).map(|number| world.propose(1, &text(number))).collect();
    assert!(entry_bytes_on_their_way(&world, 1) >= 7 * ENTRY_BYTES, "the disk has work");
    assert!(entry_bytes_on_their_way(&world, 1) <= ON_ITS_WAY_MAX);
    while calls.iter().any(|call| !world.is_done(*call)) {
        world.settle();
        assert!(entry_bytes_on_their_way(&world, 1) <= ON_ITS_WAY_MAX);
    }
    for (number, call) in (0..).zip(calls) {
        assert_eq!(world.outcome(call).as_ref().unwrap().result, text(number));
    }
    assert_eq!(world.applied(3), world.applied(1));
}

#[test]
fn what_followers_hand_over_waits_for_the_disk_too() {
    let mut world = World::formed(3);
    let text = "x".repeat(ENTRY_BYTES - 8);
    let calls: Vec<u64> = (0..20).map(|number| world.propose(2 + number % 2, &text)).collect();
    while let Some(packet) = world.network.pop_front() {
        world.deliver(packet);
        assert!(entry_bytes_on_their_way(&world, 1) <= ON_ITS_WAY_MAX);
    }
    assert!(entry_bytes_on_their_way(&world, 1) >= 7 * ENTRY_BYTES, "the disk has work");
    while calls.iter().any(|call| !world.is_done(*call)) {
        world.settle();
    }
    assert!(calls.iter().all(|call| world.outcome(*call).is_ok()));
}

#[test]
fn a_proposal_that_the_disk_kept_waiting_was_never_made() {
    let mut world = World::formed(3);
    let text = "x".repeat(ENTRY_BYTES - 8);
    let calls: Vec<u64> = (0..12).map(|_| world.propose(1, &text)).collect();
    while !world.is_done(calls[11]) {
        world.tick(1);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
    }
    assert_eq!(world.code(calls[11]), (Code::Timeout, Outcome::Rejected));
    let late = world.outcome(calls[11]).as_ref().unwrap_err();
    assert!(late.message.contains("the disk of this node does not answer"), "{late}");
    assert_eq!(world.code(calls[0]), (Code::Timeout, Outcome::Unknown), "it is on its way");
}

#[test]
fn a_member_that_was_stopped_answers_all_it_missed_and_is_sent_the_log_about_once() {
    let mut world = World::formed(3);
    let mut missed = Vec::new();
    let count = 300;
    // The leader now has to find out what node 3 has, as after an election.
    world.step(1, ReplicaEvent::Unreachable { node_id: 3 });
    // For each read, the leader sends heartbeats to all members.
    for number in 0..count {
        let call = world.propose(1, &format!("entry {number}"));
        let read = world.read_index(1);
        while !(world.is_done(call) && world.is_done(read)) {
            for node in [1, 2] {
                world.sync(node);
                world.work(node);
            }
            while let Some(packet) = world.network.pop_front() {
                match packet.to {
                    3 => missed.push(packet),
                    _ => world.deliver(packet),
                }
            }
        }
    }
    // The heartbeats arrive when node 3 resumes. Everything else was dropped, because its queue was
    // full.
    let heartbeat =
        |packet: &Packet| packet.envelope.raft_type() == Some(MessageType::MsgHeartbeat);
    missed.retain(heartbeat);
    assert!(missed.len() >= count, "it missed too little to show anything");
    for packet in missed {
        world.deliver(packet);
    }
    world.tick(1);
    let mut sent = 0;
    while let Some(packet) = world.network.pop_front() {
        if let (3, PeerMessage::Raft(message)) = (packet.to, &packet.envelope.body) {
            sent += message.entries.len();
        }
        world.deliver(packet);
        world.sync(3);
    }
    assert!(sent >= count, "it was not brought up to date: {sent} entries");
    assert!(sent <= 4 * count, "{sent} entries were sent for {count}");
}

#[test]
fn a_large_entry_is_sent_once_to_a_member_whose_heartbeats_overtake_it() {
    let mut world = World::formed(3);
    world.step(1, ReplicaEvent::Unreachable { node_id: 3 });
    world.propose(1, &"x".repeat(ENTRY_BYTES / 4));
    // The appends that are on the slow link, with the number of entries in each.
    let mut on_the_link = Vec::new();
    for _ in 0..8 {
        world.tick(1);
        while let Some(packet) = world.network.pop_front() {
            match (packet.to, &packet.envelope.body) {
                (3, PeerMessage::Raft(append)) if append.entries.len() + on_the_link.len() > 0 => {
                    on_the_link.push(append.entries.len());
                }
                (to, _) => {
                    world.deliver(packet);
                    world.sync(to);
                }
            }
        }
    }
    assert_eq!(on_the_link.iter().sum::<usize>(), 1);
}

#[test]
fn a_member_with_a_full_log_and_a_large_backlog_gets_only_empty_probes() {
    let mut world = World::formed(3);
    world.step(3, space(LogAdmission::Full));
    for _ in 0..100 {
        world.propose(1, &"x".repeat(1000));
    }
    world.settle();
    for _ in 0..3 {
        world.propose(1, "next");
        world.tick(1);
        while [1, 2].map(|it| world.sync(it)).contains(&true) || !world.network.is_empty() {
            let Some(packet) = world.network.pop_front() else { continue };
            if let (3, PeerMessage::Raft(message)) = (packet.to, &packet.envelope.body) {
                assert!(message.entries.is_empty());
            }
            world.deliver(packet);
        }
    }
    world.step(3, space(LogAdmission::Admitted));
    world.settle();
    assert_eq!(world.applied(3).len(), 103);
}
