//! Messages that would make raft-rs panic, or worse. The replica must refuse each of
//! them, and continue to serve.

use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::world::{GROUP, World};
use crate::replica::{Envelope, PeerIdentity, PeerMessage, ReplicaEvent, SnapshotMeta};
use crate::types::ids::{NUMBER_LIMIT, NodeId, RaftId, TERM_STEP_MAX, Uuid};
use crate::types::message::PeerRefusal;
use crate::types::status::Role;

fn message(kind: MessageType, from: u64, term: u64) -> Message {
    let mut message = Message { from, to: 2, term, ..Message::default() };
    message.set_msg_type(kind);
    message
}

fn entry(index: u64, term: u64) -> Entry {
    Entry { index, term, ..Entry::default() }
}

fn append(index: u64, log_term: u64, entries: Vec<Entry>) -> Message {
    let mut message = message(MessageType::MsgAppend, 1, 2);
    message.index = index;
    message.log_term = log_term;
    message.set_entries(entries.into());
    message
}

fn identity(node_id: NodeId) -> PeerIdentity {
    PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) }
}

fn envelope(world: &World, message: Message) -> Envelope {
    Envelope {
        group_id: GROUP,
        formation: world.status(2).formation,
        from: RaftId::new(message.from),
        to: RaftId::new(message.to),
        to_incarnation: Uuid([2; 16]),
        body: body_of(message),
    }
}

/// The message as a replica would send it, with an empty report.
fn body_of(message: Message) -> PeerMessage {
    let term = message.term;
    let commit = message.commit;
    let read_context = message.context.clone();
    match message.msg_type {
        MessageType::MsgHeartbeat => {
            PeerMessage::Heartbeat { term, commit, read_context, report: Box::default() }
        }
        MessageType::MsgHeartbeatResponse => {
            PeerMessage::HeartbeatResponse { term, read_context, report: Box::default() }
        }
        MessageType::MsgTimeoutNow => PeerMessage::TimeoutNow { term, is_requested: false },
        _ => PeerMessage::Raft(message),
    }
}

/// A group whose leader is replica 1, in term 2, with entries up to index 4.
fn group() -> World {
    let mut world = World::formed(3);
    world.propose(1, "one");
    world.propose(1, "two");
    world.settle();
    let status = world.status(2);
    assert_eq!((status.term, status.last_index, status.commit_index), (2, 4, 4));
    world
}

/// Sends a message to replica 2, and expects that it is refused and that the group continues to
/// serve.
#[track_caller]
fn is_refused(mut world: World, message: Message) {
    let dropped = |world: &World| world.node(2).replica.as_ref().unwrap().dropped_messages();
    let envelope = envelope(&world, message);
    let before = dropped(&world);
    let peer = identity(envelope.from.raw());
    world.step(2, ReplicaEvent::Message { peer, envelope });
    assert!(world.network.is_empty(), "it is not answered");
    assert_eq!(dropped(&world), before + 1, "it is counted");
    serves(world);
}

#[track_caller]
fn serves(mut world: World) {
    let call = world.propose(2, "after");
    world.settle();
    assert!(world.outcome(call).is_ok(), "{:?}", world.outcome(call));
    assert!(world.status(2).failure.is_none());
}

#[test]
fn a_heartbeat_that_commits_beyond_the_log_is_refused() {
    let mut heartbeat = message(MessageType::MsgHeartbeat, 1, 2);
    heartbeat.commit = 5;
    is_refused(group(), heartbeat);
}

#[test]
fn votes_and_timeout_now_without_a_term_are_refused() {
    for kind in
        [MessageType::MsgRequestVote, MessageType::MsgRequestPreVote, MessageType::MsgTimeoutNow]
    {
        is_refused(group(), message(kind, 1, 0));
    }
}

#[test]
fn calls_that_are_made_locally_are_refused_from_a_peer() {
    for kind in [
        MessageType::MsgPropose,
        MessageType::MsgReadIndex,
        MessageType::MsgTransferLeader,
        MessageType::MsgReadIndexResp,
        MessageType::MsgSnapshot,
        MessageType::MsgHup,
        MessageType::MsgBeat,
        MessageType::MsgUnreachable,
        MessageType::MsgSnapStatus,
        MessageType::MsgCheckQuorum,
    ] {
        is_refused(group(), message(kind, 1, 2));
        is_refused(group(), message(kind, 1, 0));
    }
}

#[test]
fn an_empty_proposal_and_a_read_without_context_are_refused_by_the_leader() {
    for kind in [MessageType::MsgPropose, MessageType::MsgReadIndex] {
        for term in [0, 2, 3] {
            let mut world = group();
            world.elect_by_transfer(2);
            is_refused(world, message(kind, 1, term));
        }
    }
}

#[test]
fn an_append_that_leaves_a_gap_is_refused() {
    is_refused(group(), append(4, 2, vec![entry(6, 2)]));
    is_refused(group(), append(4, 2, vec![entry(5, 2), entry(7, 2)]));
}

#[test]
fn an_append_whose_indexes_do_not_match_is_refused() {
    is_refused(group(), append(4, 2, vec![entry(2, 2)]));
    is_refused(group(), append(4, 2, vec![entry(0, 2)]));
}

#[test]
fn an_append_that_conflicts_below_the_commit_index_changes_nothing() {
    is_refused(group(), append(4, 2, vec![entry(3, 1), entry(4, 1)]));
    // With correct indexes, the append is answered with the commit index, and the entries stay as
    // they are.
    let mut world = group();
    let envelope = envelope(&world, append(2, 2, vec![entry(3, 2), entry(4, 2)]));
    world.step(2, ReplicaEvent::Message { peer: identity(1), envelope });
    assert_eq!(world.applied(2), ["one", "two"]);
    serves(world);
}

#[test]
fn an_append_with_impossible_terms_is_refused() {
    is_refused(group(), append(4, 2, vec![entry(5, 1)]));
    is_refused(group(), append(4, 2, vec![entry(5, 3)]));
    is_refused(group(), append(4, 3, vec![]));
    is_refused(group(), append(0, 0, vec![entry(1, 2)]));
}

#[test]
fn numbers_out_of_range_are_refused() {
    let mut heartbeat = message(MessageType::MsgHeartbeat, 1, 2);
    heartbeat.commit = u64::MAX;
    is_refused(group(), heartbeat);
    is_refused(group(), message(MessageType::MsgRequestVote, 3, NUMBER_LIMIT));
    is_refused(group(), append(u64::MAX, 2, vec![]));
}

#[test]
fn entries_that_are_not_of_this_library_are_refused() {
    let with = |change: fn(&mut Entry)| {
        let mut entry = entry(5, 2);
        change(&mut entry);
        append(4, 2, vec![entry])
    };
    is_refused(group(), with(|entry| entry.data = vec![0, 0, 0].into()));
    is_refused(group(), with(|entry| entry.context = vec![1].into()));
    is_refused(group(), with(|entry| entry.set_entry_type(EntryType::EntryConfChange)));
    is_refused(group(), with(|entry| entry.set_entry_type(EntryType::EntryConfChangeV2)));
}

#[test]
fn an_acknowledgement_of_what_the_leader_does_not_have_is_refused() {
    let mut world = group();
    world.elect_by_transfer(2);
    let mut response = message(MessageType::MsgAppendResponse, 1, 3);
    response.index = 100;
    is_refused(world, response);
}

/// With such a term, the group would have no terms left for elections.
#[test]
fn a_term_that_elections_cannot_have_brought_is_refused() {
    for term in [NUMBER_LIMIT - 1, 2 + TERM_STEP_MAX + 1] {
        for kind in [MessageType::MsgRequestVote, MessageType::MsgHeartbeatResponse] {
            is_refused(group(), message(kind, 3, term));
        }
        let mut world = group();
        let membership = world.node(2).durable.membership.1.to_vec();
        let ReplicaEvent::SnapshotReceived { from, peer, snapshot, .. } =
            snapshot(&world, 9, 2, membership)
        else {
            unreachable!()
        };
        world.step(2, ReplicaEvent::SnapshotReceived { from, peer, term, snapshot });
        assert_eq!(world.status(2).term, 2);
        serves(world);
    }
}

fn snapshot(world: &World, index: u64, term: u64, membership: Vec<u8>) -> ReplicaEvent<u64> {
    let snapshot =
        SnapshotMeta { snapshot: Uuid([9; 16]), index, term, membership: membership.into() };
    let term = world.status(2).term;
    ReplicaEvent::SnapshotReceived { from: RaftId::new(1), peer: identity(1), term, snapshot }
}

#[test]
fn a_snapshot_of_an_impossible_index_or_membership_is_refused() {
    let membership = |world: &World| world.node(2).durable.membership.1.to_vec();
    let overlapping = |world: &World| {
        // Every member is listed twice.
        let bytes = membership(world);
        [&bytes[..], &bytes[..]].concat()
    };
    let world = group();
    let events = [
        snapshot(&world, u64::MAX, 2, membership(&world)),
        snapshot(&world, 0, 2, membership(&world)),
        snapshot(&world, 9, 3, membership(&world)),
        snapshot(&world, 9, 2, overlapping(&world)),
        snapshot(&world, 9, 2, vec![0xff, 1, 2]),
        snapshot(&world, 9, 2, vec![]),
    ];
    for event in events {
        let mut world = group();
        world.step(2, event);
        assert_eq!(world.status(2).last_index, 4);
        assert_eq!(world.node(2).replica.as_ref().unwrap().dropped_messages(), 1);
        serves(world);
    }
}

#[test]
fn a_message_for_another_incarnation_group_formation_or_replica_is_refused() {
    type Change = fn(&mut Envelope);
    let changes: [Change; 5] = [
        |envelope| envelope.group_id = 8,
        |envelope| envelope.formation = Uuid([1; 16]),
        |envelope| envelope.to_incarnation = Uuid([1; 16]),
        |envelope| envelope.to = RaftId::new(3),
        |envelope| envelope.from = RaftId::new(3),
    ];
    for change in changes {
        let mut world = group();
        let mut envelope = envelope(&world, message(MessageType::MsgRequestVote, 1, 9));
        change(&mut envelope);
        world.step(2, ReplicaEvent::Message { peer: identity(1), envelope });
        assert_eq!(world.status(2).term, 2, "the term of a refused message is not taken over");
        serves(world);
    }
}

#[test]
fn a_member_cannot_speak_for_another() {
    let mut world = group();
    let envelope = envelope(&world, message(MessageType::MsgRequestVote, 1, 9));
    world.step(2, ReplicaEvent::Message { peer: identity(3), envelope });
    assert_eq!(world.status(2).term, 2);
    serves(world);
}

#[test]
fn a_panic_puts_one_replica_out_of_service_and_answers_its_calls() {
    let mut world = World::formed(3);
    let call = world.propose(2, "x");
    let replica = world.node_mut(2).replica.as_mut().unwrap();
    // Set the commit index beyond the end of the log. No message can do this any more.
    replica.consensus_mut().unwrap().corrupt();
    world.tick(2);
    for _ in 0..40 {
        world.tick(2);
    }
    assert_eq!(world.status(2).role, Role::Stopped);
    assert_eq!(
        world.code(call),
        (crate::types::error::Code::Panicked, crate::types::error::Outcome::Unknown)
    );
    let late = world.propose(2, "y");
    assert_eq!(
        world.code(late),
        (crate::types::error::Code::Panicked, crate::types::error::Outcome::Rejected)
    );
    world.step(2, ReplicaEvent::Persisted { number: 99 });
    world.step(2, ReplicaEvent::Applied { results: vec![] });
}

#[test]
fn the_answer_to_a_read_of_an_earlier_boot_answers_none_of_this_one() {
    let mut world = World::formed(3);
    world.settle();
    world.read_index(2);
    let asked = world.network.pop_front().expect("the leader is asked");
    world.deliver(asked);
    world.crash(2);
    world.restart(2).unwrap();
    // The others continue without node 2, and the leader finds the read index that node 2 had asked
    // for.
    let newer = world.propose(1, "newer");
    let mut answer = None;
    for _ in 0..10 {
        for node_id in [1, 3] {
            world.sync(node_id);
            world.work(node_id);
        }
        while let Some(packet) = world.network.pop_front() {
            match &packet.envelope.body {
                PeerMessage::ReadIndex { .. } => answer = Some(packet),
                _ if packet.to != 2 => world.deliver(packet),
                _ => {}
            }
        }
    }
    let newer = world.outcome(newer).as_ref().unwrap().index;
    world.tick(1);
    let heartbeat = world.network.iter().position(|packet| packet.to == 2).unwrap();
    let heartbeat = world.network.remove(heartbeat).unwrap();
    world.deliver(heartbeat);
    let read = world.read_index(2);
    world.deliver(answer.expect("the leader answered the earlier boot"));
    assert!(!world.is_done(read));
    for _ in 0..3 {
        world.settle();
    }
    assert!(world.outcome(read).as_ref().unwrap().index >= newer);
}

/// A message from node 9, which is not a member and claims a raft id that the group has not
/// assigned.
fn from_stranger(world: &mut World, to: NodeId, body: PeerMessage) {
    let formation = world.status(to).formation;
    let to_incarnation = identity(to).incarnation;
    let envelope = Envelope {
        group_id: GROUP,
        formation,
        from: RaftId::new(9),
        to: RaftId::new(to),
        to_incarnation,
        body,
    };
    world.step(to, ReplicaEvent::Message { peer: identity(9), envelope });
}

#[test]
fn a_node_that_is_no_member_cannot_displace_a_leader_that_is_alive() {
    let mut world = group();
    for to in 1..=3 {
        let heartbeat = Message { to, ..message(MessageType::MsgHeartbeat, 9, 3) };
        from_stranger(&mut world, to, body_of(heartbeat));
        assert_eq!(world.status(to).term, 2, "node {to} follows it");
    }
    serves(world);
}

#[test]
fn a_node_that_is_no_member_gets_no_answer_and_no_state_from_a_replica_without_a_leader() {
    let mut world = group();
    world.crash(2);
    world.restart(2).unwrap();
    world.network.clear();
    let requests =
        [PeerMessage::StateWanted { index: 0 }, PeerMessage::Read { boot: 1, sequence: 1 }];
    for (request, count) in requests.into_iter().zip(1..) {
        from_stranger(&mut world, 2, request);
        assert!(world.network.is_empty(), "it is answered");
        assert_eq!(world.node(2).replica.as_ref().unwrap().dropped_messages(), count);
    }
}

#[test]
fn a_node_that_is_no_member_cannot_make_a_replica_consider_itself_removed() {
    for refusal in [PeerRefusal::Removed, PeerRefusal::Divergence] {
        let mut world = group();
        from_stranger(&mut world, 2, PeerMessage::Refused { refusal, message: "go".to_string() });
        serves(world);
    }
}

#[test]
fn a_leader_that_contradicts_a_committed_entry_makes_health_fail_on_both() {
    for (index, log_term, entries) in [(4, 3, vec![]), (3, 2, vec![entry(4, 3)])] {
        let mut world = group();
        let envelope = envelope(&world, Message { term: 3, ..append(index, log_term, entries) });
        world.step(2, ReplicaEvent::Message { peer: identity(1), envelope });
        world.settle();
        for node_id in [2, 1] {
            let warning = world.status(node_id).warning.expect("a warning").message;
            assert!(warning.contains("node 2 has committed another entry at index 4"), "{warning}");
        }
    }
}

#[test]
fn an_append_that_arrives_twice_before_a_drain_contradicts_nothing() {
    let mut world = group();
    let uncommitted = envelope(&world, append(4, 2, vec![entry(5, 2)]));
    world.step(2, ReplicaEvent::Message { peer: identity(1), envelope: uncommitted });
    let replacing = Message { from: 3, term: 3, commit: 5, ..append(4, 2, vec![entry(5, 3)]) };
    for _ in 0..2 {
        let event = ReplicaEvent::Message {
            peer: identity(3),
            envelope: envelope(&world, replacing.clone()),
        };
        world.node_mut(2).replica.as_mut().unwrap().step(event);
    }
    world.drain(2);
    assert_eq!(world.status(2).commit_index, 5);
    assert!(world.status(2).warning.is_none(), "{:?}", world.status(2).warning);
}
