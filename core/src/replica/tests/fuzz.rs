//! Random messages from members. The replica may refuse or accept them, but it must never panic.

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::random::Chance;
use super::world::{GROUP, World, options_with};
use crate::replica::{Envelope, PeerIdentity, PeerMessage, ReplicaEvent, SnapshotMeta};
use crate::types::ids::{RaftId, Uuid};
use crate::types::report::LeaderReport;

const KINDS: [MessageType; 19] = [
    MessageType::MsgHup,
    MessageType::MsgBeat,
    MessageType::MsgPropose,
    MessageType::MsgAppend,
    MessageType::MsgAppendResponse,
    MessageType::MsgRequestVote,
    MessageType::MsgRequestVoteResponse,
    MessageType::MsgSnapshot,
    MessageType::MsgHeartbeat,
    MessageType::MsgHeartbeatResponse,
    MessageType::MsgUnreachable,
    MessageType::MsgSnapStatus,
    MessageType::MsgCheckQuorum,
    MessageType::MsgTransferLeader,
    MessageType::MsgTimeoutNow,
    MessageType::MsgReadIndex,
    MessageType::MsgReadIndexResp,
    MessageType::MsgRequestPreVote,
    MessageType::MsgRequestPreVoteResponse,
];

/// A random number, in most cases close to `near`.
fn number(chance: &mut Chance, near: u64) -> u64 {
    match chance.below(12) {
        0 => 0,
        1 => u64::MAX,
        2 => 1 << 62,
        3 => chance.below(1_000),
        4..=8 => near,
        _ => near.saturating_add(chance.below(5)).saturating_sub(2),
    }
}

fn entry(chance: &mut Chance, index: u64, term: u64) -> Entry {
    let data: Bytes = match chance.below(6) {
        0 => Bytes::new(),
        1 => vec![0xff; chance.below(20) as usize].into(),
        _ => vec![1, 1, 1, 7].into(),
    };
    let mut entry = Entry { index, term, data, ..Entry::default() };
    if chance.one_in(15) {
        entry.set_entry_type(EntryType::EntryConfChangeV2);
    }
    entry
}

fn message(chance: &mut Chance, to: u64, term: u64, last: u64) -> Message {
    let index = number(chance, last);
    let term = if chance.one_in(5) { number(chance, term) } else { term };
    let mut message = Message {
        from: 1 + chance.below(4),
        to,
        term,
        index,
        log_term: number(chance, term),
        commit: number(chance, last),
        commit_term: number(chance, term),
        reject: chance.one_in(3),
        reject_hint: number(chance, last),
        request_snapshot: if chance.one_in(6) { number(chance, last) } else { 0 },
        ..Message::default()
    };
    message.set_msg_type(KINDS[chance.below(KINDS.len() as u64) as usize]);
    if chance.one_in(2) {
        let entries: Vec<Entry> = (1..=chance.below(4))
            .map(|at| {
                let index =
                    if chance.one_in(8) { number(chance, last) } else { index.wrapping_add(at) };
                let term = if chance.one_in(6) { number(chance, term) } else { term };
                entry(chance, index, term)
            })
            .collect();
        message.set_entries(entries.into());
    }
    if chance.one_in(10) {
        message.context = Bytes::from_static(b"CampaignTransfer");
    }
    message
}

fn body(chance: &mut Chance, message: Message, last: u64) -> PeerMessage {
    let term = message.term;
    let boot = 1;
    let sequence = number(chance, 3);
    match chance.below(30) {
        0 => PeerMessage::Propose {
            term,
            boot,
            previous: sequence,
            proposals: vec![vec![1, 1, 1, 7].into(), Bytes::new()],
        },
        1 => PeerMessage::Propose {
            term,
            boot,
            previous: sequence,
            proposals: vec![vec![message.from as u8, 1, 9, 7].into()],
        },
        2 => PeerMessage::ProposeRefused {
            boot,
            sequences: sequence..=u64::MAX,
            code: crate::types::error::Code::Busy,
        },
        3 => PeerMessage::Read { boot, sequence },
        4 => PeerMessage::ReadIndex { boot, sequence, index: number(chance, last) },
        5 => PeerMessage::ReadRefused { boot, sequence, code: crate::types::error::Code::Busy },
        6 => PeerMessage::Formation {
            kind: Default::default(),
            members: Uuid::NIL,
            choice: Default::default(),
            incarnation: Uuid([message.from as u8; 16]),
            stored: vec![(RaftId::new(sequence), Uuid::NIL)],
            machine_version: sequence,
            feature_level: sequence as u32,
            answer_wanted: true,
        },
        7..=9 => {
            let commit = message.commit;
            let read_context = message.context;
            let commit_index = chance.below(2 * last + 1);
            let released_index = chance.below(last + 1);
            let report =
                Box::new(LeaderReport { commit_index, released_index, ..Default::default() });
            PeerMessage::Heartbeat { term, commit, read_context, report }
        }
        10 => PeerMessage::HeartbeatResponse {
            term,
            read_context: message.context,
            report: Box::default(),
        },
        11 => PeerMessage::WakeUp { term, report: Box::default() },
        12 => PeerMessage::TimeoutNow { term, is_requested: message.reject },
        _ => PeerMessage::Raft(message),
    }
}

fn run(seed: u64) {
    let mut chance = Chance::new(seed);
    let mut world = World::default();
    for node_id in 1..=3 {
        let options = options_with(node_id, &[1, 2, 3], |group| group.entry_cache_bytes = 200);
        world.add(options).expect("the options are right");
    }
    world.settle();
    world.elect(1);
    for _ in 0..3_000 {
        let to = 1 + chance.below(3);
        let status = world.status(to);
        let message = message(&mut chance, status.raft_id, status.term, status.last_index);
        let from = message.from;
        let peer = PeerIdentity { node_id: from, incarnation: Uuid([from as u8; 16]) };
        let event = if chance.one_in(60) {
            let snapshot = SnapshotMeta {
                snapshot: Uuid([7; 16]),
                index: message.index,
                term: message.log_term,
                membership: world.node(to).durable.membership.1.clone(),
            };
            // A snapshot is reported only when it is in the store.
            let machine = world.node(to).machine.clone();
            let stored = super::world::StoredSnapshot {
                keys: Default::default(),
                received: snapshot.clone(),
                machine,
            };
            world.node_mut(to).store.insert(snapshot.snapshot, stored);
            ReplicaEvent::SnapshotReceived {
                from: RaftId::new(from),
                peer,
                term: message.term,
                snapshot,
            }
        } else {
            let envelope = Envelope {
                group_id: GROUP,
                formation: status.formation,
                from: RaftId::new(from),
                to: RaftId::new(message.to),
                to_incarnation: Uuid([to as u8; 16]),
                body: body(&mut chance, message, status.last_index),
            };
            ReplicaEvent::Message { peer, envelope }
        };
        world.step(to, event);
        match chance.below(8) {
            0 => {
                world.sync(to);
            }
            1 => world.tick(to),
            2 => {
                world.propose(to, "x");
            }
            3 => {
                world.read(to);
            }
            _ => {}
        }
        world.node_mut(to).work.clear();
        world.network.clear();
        let failure = world.status(to).failure;
        assert!(failure.is_none(), "seed {seed}: {failure:?}");
    }
}

#[test]
fn no_message_makes_a_replica_panic() {
    let seeds = std::env::var("REPLICA_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    for seed in 1..=seeds.unwrap_or(20) {
        println!("seed {seed}");
        run(seed);
    }
}
