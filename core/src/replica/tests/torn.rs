//! A barrier that crosses the end of a segment is written in pieces, and a crash may keep any
//! prefix of its records.

use super::world::{World, learner, options};
use crate::log::Record;
use crate::replica::{PeerIdentity, ReplicaEvent};
use crate::types::change::Change;
use crate::types::ids::{NodeId, RaftId};

/// The records of a node that are not durable yet.
fn unsynced(world: &World, node_id: NodeId) -> Vec<Record> {
    world.node(node_id).unsynced.iter().flat_map(|(_, records)| records.clone()).collect()
}

/// Restarts a node with these records, after those that are durable.
fn restart_with(world: &mut World, node_id: NodeId, records: &[Record]) {
    for record in records {
        world.node_mut(node_id).durable.apply(record);
    }
    world.crash(node_id);
    world.restart(node_id).unwrap();
}

/// Lets the leader reach a node until that has entries to write. Returns its records up to the
/// first with entries.
fn catch_up_until_entries(world: &mut World, leader: NodeId, node_id: NodeId) -> Vec<Record> {
    for _ in 0..10 {
        world.tick(leader);
        while let Some(packet) = world.network.pop_front() {
            world.deliver(packet);
        }
        let records = unsynced(world, node_id);
        if let Some(end) = records.iter().position(|record| matches!(record, Record::Entries(_))) {
            return records[..=end].to_vec();
        }
        world.sync(node_id);
    }
    panic!("node {node_id} gets no entries");
}

#[test]
fn entries_without_their_commit_index_elect_no_second_leader() {
    let mut world = World::formed(3);
    world.add(options(4, &[])).unwrap();
    world.change(1, vec![learner(4)]);
    world.run(&[&[1, 2, 3, 4]], 5);
    let replaced = world.change(1, vec![Change::promote(4), Change::remove(3)]);
    world.run(&[&[1, 3, 4]], 2);
    assert!(world.has_succeeded(replaced));
    let records = catch_up_until_entries(&mut world, 1, 2);
    restart_with(&mut world, 2, &records);

    // Node 2 and the removed node 3 were a majority two configurations ago.
    let left = world.propose(1, "left");
    let right = world.propose(2, "right");
    world.run(&[&[1, 4], &[2, 3]], 40);
    assert!(world.has_succeeded(left));
    assert!(!world.has_succeeded(right), "both sides acknowledge writes");
    assert_eq!(world.status(2).leader, None);
    world.run(&[&[1, 2, 3, 4]], 60);
    assert_eq!(world.applied(2), world.applied(1));
}

#[test]
fn a_replica_is_never_in_an_earlier_term_than_its_last_entry() {
    let mut world = World::formed(3);
    world.crash(3);
    let completion = world.call(1);
    world.step(1, ReplicaEvent::TransferLeadership { to: 2, completion, timeout_ticks: 50 });
    let held = world.run(&[&[1, 2]], 0);
    world.restart(3).unwrap();
    let has_entries = |record: &Record| matches!(record, Record::Entries(_));
    let appends = held.into_iter().filter(|packet| match &packet.envelope.body {
        crate::replica::PeerMessage::Raft(message) => !message.entries.is_empty(),
        _ => false,
    });
    for packet in appends {
        world.deliver(packet);
    }
    let records = unsynced(&world, 3);
    let end = records.iter().position(has_entries).unwrap();
    restart_with(&mut world, 3, &records[..=end]);
    assert_eq!(world.status(3).term, world.status(2).term);
}

#[test]
fn a_replica_starts_after_any_prefix_of_a_snapshot_and_the_entries_that_came_with_it() {
    for kept in 1.. {
        let mut world = World::formed(3);
        world.propose(1, "a");
        world.run(&[&[1, 2]], 1);
        let completion = world.call(1);
        world.step(1, ReplicaEvent::TakeSnapshot { completion });
        world.run(&[&[1, 2]], 1);
        world.propose(1, "b");
        let held = world.run(&[&[1, 2]], 0);

        // The snapshot and the append after it reach node 3 in one turn of its event loop.
        let stored = world.node(1).store.values().next().unwrap().clone();
        let term = world.status(1).term;
        let commit = world.status(1).commit_index;
        let peer = PeerIdentity { node_id: 1, incarnation: world.node(1).options.incarnation };
        let mut envelope = held.into_iter().find(|packet| packet.to == 3).unwrap().envelope;
        let crate::replica::PeerMessage::Raft(append) = &mut envelope.body else { panic!() };
        append.commit = commit;
        let node = world.node_mut(3);
        node.store.insert(stored.received.snapshot, stored.clone());
        let snapshot = stored.received;
        let received =
            ReplicaEvent::SnapshotReceived { from: RaftId::new(1), peer, term, snapshot };
        node.replica.as_mut().unwrap().step(received);
        world.step(3, ReplicaEvent::Message { peer, envelope });

        let records = unsynced(&world, 3);
        assert!(matches!(records[..], [Record::Reset { .. }, Record::Entries(_), ..]));
        let Some(records) = records.get(..kept) else { return };
        restart_with(&mut world, 3, records);
        world.run(&[&[1, 2, 3]], 20);
        assert_eq!(world.applied(3), ["a", "b"]);
    }
}
