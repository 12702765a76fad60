//! Fuzz targets for the code that parses network input. Each must accept any bytes without
//! panicking or allocating much memory.
//!
//! `core/tests/fuzz_corpus.rs` runs the same functions on the saved corpus.

use std::sync::OnceLock;

use libraft::internals::chain::ByteChain;
use libraft::internals::ids::{RaftId, Uuid};
use libraft::internals::message::{Envelope, PeerIdentity, PeerMessage};
use libraft::internals::security::{Security, TlsSession};
use libraft::internals::snapshot::{Manifest, compression, exchange};
use libraft::internals::wire::frame::{self, HEADER_BYTES};
use libraft::internals::wire::handshake::{HANDSHAKE_BYTES_MAX, decode_answer};
use libraft::internals::wire::{
    ConnectionIntent, FrameKind, FrameReader, Hello, PROTOCOL_MAX, PartReader, PeerInfo, Welcome,
    message,
};
use libraft::{Code, Credentials, generate_cluster_key};
use raft::eraftpb::{Entry, Message, MessageType};

#[path = "clients.rs"]
mod clients;
#[path = "raw_client.rs"]
mod raw_client;

/// The maximum frame length that a target may read.
const FRAME_BYTES_MAX: usize = 1 << 20;

pub struct Target {
    pub name: &'static str,
    pub run: fn(&[u8]),
    /// Seed inputs, written by the production code.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

pub const TARGETS: &[Target] = &[
    // Read before a peer is authenticated:
    Target {
        name: "tls-accepted",
        run: |bytes| tls(security().accepted(), bytes),
        seeds: tls_seeds,
    },
    Target { name: "tls-dialed", run: |bytes| tls(security().dialed(), bytes), seeds: tls_seeds },
    Target { name: "certificate", run: certificate, seeds: certificate_seeds },
    // Before and without TLS, also read from unauthenticated peers:
    Target { name: "handshake", run: handshake, seeds: handshake_seeds },
    // Read from peers:
    Target { name: "messages", run: messages, seeds: message_seeds },
    Target { name: "parts", run: parts, seeds: message_seeds },
    Target { name: "snapshot", run: snapshot, seeds: snapshot_seeds },
    // Read from clients:
    Target { name: "client-name", run: clients::name, seeds: clients::name_seeds },
    Target { name: "client-frames", run: clients::connection, seeds: clients::connection_seeds },
    Target { name: "control", run: clients::control_request, seeds: clients::control_seeds },
    Target { name: "store", run: clients::store_request, seeds: clients::store_seeds },
    Target { name: "store-command", run: clients::command, seeds: clients::command_seeds },
    Target { name: "catalog", run: clients::catalog_request, seeds: clients::catalog_seeds },
    // Read by clients:
    Target { name: "client-key", run: clients::key, seeds: clients::key_seeds },
];

fn security() -> &'static Security {
    static SECURITY: OnceLock<Security> = OnceLock::new();
    SECURITY.get_or_init(|| {
        let key = generate_cluster_key().expect("the system has random numbers");
        Security::new(&Credentials::ClusterKey(key), "", "c", 1).expect("the key is good")
    })
}

fn tls<E: std::fmt::Debug>(session: Result<TlsSession, E>, mut bytes: &[u8]) {
    let mut session = session.expect("a session can begin");
    let mut read = Vec::new();
    while let Ok(room) = session.room() {
        let count = room.len().min(bytes.len());
        room[..count].copy_from_slice(&bytes[..count]);
        bytes = &bytes[count..];
        session.received(count);
        let result = session.read(&mut read);
        assert!(read.is_empty(), "somebody without a key was believed");
        session.sent(session.to_send().len());
        if result.is_err() || count == 0 {
            return;
        }
    }
}

fn tls_seeds() -> Vec<Vec<u8>> {
    let dialed = security().dialed().expect("a session can begin");
    vec![dialed.to_send().to_vec()]
}

fn certificate(bytes: &[u8]) {
    let named = security().node_named_in(&[bytes.to_vec()]);
    assert!(named.is_err() || security().own_chain()[0] == bytes, "nobody has signed that");
}

fn certificate_seeds() -> Vec<Vec<u8>> {
    security().own_chain()
}

fn handshake(bytes: &[u8]) {
    let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
    for chunk in bytes.chunks(1000) {
        reader.buffer_with_room().extend_from_slice(chunk);
        while let Ok(Some(frame)) = reader.next_frame() {
            if let Ok(hello) = Hello::decode(&frame) {
                let _ = hello.answer(&peer_info(2));
            }
            let _ = decode_answer(&frame).map(|answer| {
                answer.map(|welcome| welcome.check(&peer_info(2), peer_info(1).identity))
            });
        }
    }
    // The same bytes as the body of a frame with a valid checksum.
    for kind in [FrameKind::Hello, FrameKind::Welcome, FrameKind::Refuse] {
        if let Some(frame) = framed(kind, bytes) {
            let _ = Hello::decode(&frame).map(|hello| hello.answer(&peer_info(2)));
            let _ = decode_answer(&frame);
        }
    }
}

fn peer_info(node_id: u64) -> PeerInfo {
    PeerInfo {
        cluster: "c".to_string(),
        identity: PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) },
        openings: Vec::new(),
        position: 0,
        receipt: None,
        plans: Vec::new(),
        feature_level: 1,
        advertised_address: "127.0.0.1:7001".to_string(),
        frame_bytes_max: FRAME_BYTES_MAX,
    }
}

/// The seeds of feature level 1 have the frozen bytes, and are refused.
fn handshake_seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for feature_level in [1, 2] {
        let own = PeerInfo { feature_level, ..peer_info(1) };
        let hello = Hello::new(own.clone(), ConnectionIntent::Messages, peer_info(2).identity);
        let welcome = Welcome { protocol: PROTOCOL_MAX, peer_info: own };
        for frame in [hello.encode(), welcome.encode()] {
            seeds.push(frame[HEADER_BYTES..].to_vec());
            seeds.push(frame);
        }
    }
    seeds
}

fn framed(kind: FrameKind, body: &[u8]) -> Option<frame::WireFrame> {
    let mut reader = FrameReader::new(FRAME_BYTES_MAX);
    let bytes = frame::encode(kind, body);
    reader.buffer_with_room().extend_from_slice(&bytes);
    reader.next_frame().ok().flatten()
}

fn messages(bytes: &[u8]) {
    if let Some(frame) = framed(FrameKind::Messages, bytes) {
        let _ = message::decode_frame(&frame, drop);
    }
}

fn message_seeds() -> Vec<Vec<u8>> {
    let bodies = [
        PeerMessage::Propose {
            term: 3,
            boot: 1,
            previous: 0,
            proposals: vec![vec![7; 100].into(), vec![8; 5000].into()],
        },
        PeerMessage::Raft(raft_message(MessageType::MsgAppend)),
        PeerMessage::Raft(raft_message(MessageType::MsgAppendResponse)),
        PeerMessage::Raft(raft_message(MessageType::MsgRequestVote)),
        PeerMessage::Read { boot: 1, sequence: 2 },
        PeerMessage::ReadIndex { boot: 1, sequence: 2, index: 3 },
        PeerMessage::ReadRefused { boot: 1, sequence: 2, code: Code::NoLeader },
        PeerMessage::ProposeRefused { boot: 1, sequences: 2..=3, code: Code::Busy },
        PeerMessage::HeartbeatResponse {
            term: 3,
            read_context: "r".into(),
            report: Box::default(),
        },
        PeerMessage::TimeoutNow { term: 3, is_requested: true },
        PeerMessage::StateWanted { index: 9 },
        PeerMessage::NoState,
        PeerMessage::Introduction { text: "text".to_string(), machine_version: 4 },
        PeerMessage::Heartbeat {
            term: 3,
            commit: 9,
            read_context: "r".into(),
            report: Box::default(),
        },
        PeerMessage::WakeUp { term: 3, report: Box::default() },
        PeerMessage::StateHash { index: 9, hash: [1; 32], answer_wanted: true },
        PeerMessage::Refused {
            refusal: libraft::internals::message::PeerRefusal::Removed,
            message: "gone".to_string(),
        },
    ];
    let encoded = bodies.into_iter().map(|body| {
        let envelope = Envelope {
            group_id: 7,
            formation: Uuid([1; 16]),
            from: RaftId::new(1),
            to: RaftId::new(2),
            to_incarnation: Uuid([2; 16]),
            body,
        };
        let mut frame = ByteChain::default();
        let piece = message::next_piece(&envelope, 0, FRAME_BYTES_MAX).expect("it fits");
        message::encode(&envelope, piece, &mut frame).expect("it can be encoded");
        frame.flat().into_owned()
    });
    encoded.collect()
}

fn raft_message(kind: MessageType) -> Message {
    let mut message = Message { term: 3, log_term: 2, index: 9, commit: 8, ..Message::default() };
    message.from = 1;
    message.to = 2;
    message.set_msg_type(kind);
    if kind == MessageType::MsgAppend {
        let entry = Entry { term: 3, index: 10, data: "data".into(), ..Entry::default() };
        message.set_entries(vec![entry].into());
    }
    message
}

fn parts(bytes: &[u8]) {
    let mut reader = PartReader::default();
    let whole = frame::encode(FrameKind::Messages, bytes);
    let size = bytes.first().map_or(1, |byte| HEADER_BYTES + usize::from(*byte));
    for part in whole.chunks(size).chain(bytes.chunks(size)) {
        match reader.add(part, FRAME_BYTES_MAX) {
            Ok(Some(frame)) => drop(message::decode_frame(&frame, drop)),
            Ok(None) => {}
            Err(_) => return,
        }
    }
}

fn snapshot(bytes: &[u8]) {
    let _ = exchange::watch(bytes);
    let _ = Manifest::decode(bytes, "the network");
    assert!(compression::decompressed_bytes(bytes, 1 << 16).is_none_or(|bytes| bytes <= 1 << 16));
}

fn snapshot_seeds() -> Vec<Vec<u8>> {
    // A frame of Zstandard: 200 times the letter x.
    let frame = b"\x28\xb5\x2f\xfd\x20\xc8\x43\x06\x00x".to_vec();
    assert_eq!(compression::decompressed_bytes(&frame, 200), Some(200));
    (0..13).map(|kind| vec![kind; 64]).chain([frame]).collect()
}
