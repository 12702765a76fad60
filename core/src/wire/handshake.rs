//! The handshake: two nodes exchange their identities and check that they may talk to each other.
//!
//! The dialing end sends [`Hello`]. The accepting end answers with [`Welcome`], or with [`Refuse`]
//! and a reason, which both ends log. Before the answer, it may ask once for a new hello, with a
//! ping: see `transport/rollback.rs`. Neither end may send anything else until then.
//!
//! With TLS, each end's certificate must match its claimed node id ([`check_proof`]).

use bytes::Bytes;
use prost::Message as _;

use super::frame::{self, FrameKind, WireFrame};
use super::{PROTOCOL_MAX, PROTOCOL_MIN, WireError, sentence};
use crate::deliberate::{Bug, is_on};
use crate::diagnostics::printable::is_unprintable;
use crate::directory::{DirectoryOpening, OPENINGS_MAX, Receipt};
use crate::log::Lsn;
use crate::types::error::{Code, Error};
use crate::types::ids::{ADDRESS_BYTES_MAX, NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::ProblemKind;

/// The largest body of a handshake frame in bytes.
pub const HANDSHAKE_BYTES_MAX: usize = 4096;
/// The longest cluster name in bytes.
pub const CLUSTER_BYTES_MAX: usize = 128;
/// How many recovery plans a handshake names.
pub const PLANS_MAX: usize = 32;
/// The lowest feature level that a peer must support. A group may still be at a lower one.
const PEER_LEVEL_MIN: u32 = 2;
/// Maximum length of a refusal's reason, in bytes.
const SENTENCE_BYTES_MAX: usize = 1000;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum ConnectionIntent {
    /// To send envelopes from the dialing end.
    Messages = 1,
    /// To send a snapshot. `snapshot/exchange/` describes what follows the handshake.
    Snapshot = 2,
    /// To learn the identity of the accepting end. The connection is closed after the answer.
    Identity = 3,
    /// To forward a `raftctl` request: see [`crate::control`].
    Control = 4,
}

/// A node's description of itself, sent in every handshake.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    pub cluster: String,
    pub identity: PeerIdentity,
    /// The newest openings of its data directory, the current one last.
    pub openings: Vec<DirectoryOpening>,
    /// Its journal was durable up to this position when it wrote this.
    pub position: Lsn,
    /// Attests the current durable position of its data directory. Sent only in a welcome to a
    /// member.
    pub receipt: Option<Receipt>,
    /// The last [`PLANS_MAX`] recovery plans that its data directory has applied.
    pub plans: Vec<Uuid>,
    /// The highest feature level that it supports: see [`crate::types::ids::FEATURE_LEVEL`].
    pub feature_level: u32,
    /// The address at which other nodes reach this one. A node that does not have it listed sends
    /// its answers there.
    pub advertised_address: String,
    /// The longest frame body in bytes that this node reads.
    pub frame_bytes_max: usize,
}

/// The first frame of a connection.
#[derive(Clone, Debug)]
pub struct Hello {
    pub protocol_min: u32,
    pub protocol_max: u32,
    pub peer_info: PeerInfo,
    pub intent: ConnectionIntent,
    /// The node that the dialing end expects; 0 if it wants to find out.
    pub expected_node_id: NodeId,
    /// The incarnation that the dialing end expects; nil accepts any.
    pub expected_incarnation: Uuid,
    /// The dialing end does not list the other, and only answers its connection.
    pub dials_back: bool,
}

/// The answer of a node that accepts the connection.
#[derive(Clone, Debug)]
pub struct Welcome {
    /// The protocol version that both nodes use from now on.
    pub protocol: u32,
    pub peer_info: PeerInfo,
}

/// The answer of a node that refuses the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refuse {
    pub code: Code,
    /// The human-readable reason. It may come from the network, so it is truncated and control
    /// characters are removed.
    pub sentence: String,
    /// The refusing node's incarnation if the peer expected an earlier one; otherwise nil.
    pub incarnation: Uuid,
    /// The refusing node's incarnation, in an answer to a hello; otherwise nil.
    pub by: Uuid,
    /// The peer's latest receipt, if the peer is refused as rolled back.
    pub receipt: Option<Receipt>,
}

impl Hello {
    pub fn new(peer_info: PeerInfo, intent: ConnectionIntent, expected: PeerIdentity) -> Hello {
        Hello {
            protocol_min: PROTOCOL_MIN,
            protocol_max: PROTOCOL_MAX,
            peer_info,
            intent,
            expected_node_id: expected.node_id,
            expected_incarnation: expected.incarnation,
            dials_back: false,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        let body = WireHello {
            protocol_min: self.protocol_min,
            protocol_max: self.protocol_max,
            peer_info: Some(WirePeerInfo::from(&self.peer_info)),
            intent: self.intent as u32,
            expected_node_id: self.expected_node_id,
            expected_incarnation: uuid_bytes(self.expected_incarnation),
            dials_back: self.dials_back,
        };
        frame::encode(FrameKind::Hello, &body.encode_to_vec())
    }

    pub fn decode(frame: &WireFrame) -> Result<Hello, WireError> {
        let hello: WireHello = decode_body(frame, FrameKind::Hello)?;
        let intent = match hello.intent {
            1 => ConnectionIntent::Messages,
            2 => ConnectionIntent::Snapshot,
            3 => ConnectionIntent::Identity,
            4 => ConnectionIntent::Control,
            other => return Err(format!("a handshake of unknown intent {other}").into()),
        };
        Ok(Hello {
            protocol_min: hello.protocol_min,
            protocol_max: hello.protocol_max,
            peer_info: peer_info(hello.peer_info)?,
            intent,
            expected_node_id: hello.expected_node_id,
            expected_incarnation: optional_uuid(&hello.expected_incarnation)?,
            dials_back: hello.dials_back,
        })
    }

    /// The answer of node `own` to this hello. It checks the protocol version, the cluster, the
    /// feature level, and that the dialing end has reached the node it wanted.
    pub fn answer(&self, own: &PeerInfo) -> Result<Welcome, Refuse> {
        let peer = &self.peer_info;
        let refuse = |sentence: String| Err(Refuse::new(Code::HandshakeRefused, sentence));
        if self.protocol_min > PROTOCOL_MAX || self.protocol_max < PROTOCOL_MIN {
            return refuse(format!(
                "node {} speaks the protocol versions {} to {}, node {} speaks {PROTOCOL_MIN} to \
                 {PROTOCOL_MAX}: upgrade the older one",
                peer.identity.node_id, self.protocol_min, self.protocol_max, own.identity.node_id,
            ));
        }
        check_cluster(peer, own)?;
        check_level(peer, own)?;
        if self.expected_node_id != 0 && self.expected_node_id != own.identity.node_id {
            return refuse(format!(
                "node {} looks for node {} at this address, but this is node {}: correct the \
                 address of one of them",
                peer.identity.node_id, self.expected_node_id, own.identity.node_id,
            ));
        }
        if !self.expected_incarnation.is_nil()
            && self.expected_incarnation != own.identity.incarnation
        {
            return Err(wrong_incarnation(own.identity, self.expected_incarnation));
        }
        if peer.identity.node_id == own.identity.node_id
            && self.intent != ConnectionIntent::Identity
        {
            let node_id = own.identity.node_id;
            let why = if peer.identity == own.identity && peer.openings == own.openings {
                format!(
                    "node {node_id} has dialed itself: it was given its own address as that of \
                     another node"
                )
            } else {
                format!("two nodes have the id {node_id}: every node needs an id of its own")
            };
            return refuse(why);
        }
        let protocol = self.protocol_max.min(PROTOCOL_MAX);
        Ok(Welcome { protocol, peer_info: own.clone() })
    }
}

impl Welcome {
    pub fn encode(&self) -> Vec<u8> {
        let body = WireWelcome {
            protocol: self.protocol,
            peer_info: Some(WirePeerInfo::from(&self.peer_info)),
        };
        frame::encode(FrameKind::Welcome, &body.encode_to_vec())
    }

    fn decode(frame: &WireFrame) -> Result<Welcome, WireError> {
        let welcome: WireWelcome = decode_body(frame, FrameKind::Welcome)?;
        Ok(Welcome { protocol: welcome.protocol, peer_info: peer_info(welcome.peer_info)? })
    }

    /// Checks the answer at the dialing end: the node that answered must be the expected one.
    pub fn check(&self, own: &PeerInfo, expected: PeerIdentity) -> Result<(), Refuse> {
        let peer = &self.peer_info;
        let refuse = |sentence: String| Err(Refuse::new(Code::HandshakeRefused, sentence));
        if !(PROTOCOL_MIN..=PROTOCOL_MAX).contains(&self.protocol) {
            return refuse(format!(
                "node {} chose protocol version {}, which this build does not speak",
                peer.identity.node_id, self.protocol
            ));
        }
        check_cluster(peer, own)?;
        check_level(peer, own)?;
        if expected.node_id != 0 && expected.node_id != peer.identity.node_id {
            return refuse(format!(
                "node {} answers at the address of node {}: correct the address of one of them",
                peer.identity.node_id, expected.node_id,
            ));
        }
        if !expected.incarnation.is_nil() && expected.incarnation != peer.identity.incarnation {
            return Err(wrong_incarnation(peer.identity, expected.incarnation));
        }
        Ok(())
    }
}

impl Refuse {
    pub fn new(code: Code, sentence: String) -> Refuse {
        Refuse { code, sentence, incarnation: Uuid::NIL, by: Uuid::NIL, receipt: None }
    }

    pub fn encode(&self) -> Vec<u8> {
        let sentence = sentence(&self.sentence, SENTENCE_BYTES_MAX);
        let incarnation = uuid_bytes(self.incarnation);
        let receipt = receipt_bytes(self.receipt);
        let by = uuid_bytes(self.by);
        let body = WireRefuse { code: self.code.number(), sentence, incarnation, receipt, by };
        frame::encode(FrameKind::Refuse, &body.encode_to_vec())
    }

    fn decode(frame: &WireFrame) -> Result<Refuse, WireError> {
        let refuse: WireRefuse = decode_body(frame, FrameKind::Refuse)?;
        Ok(Refuse {
            code: Code::from_number(refuse.code).unwrap_or(Code::HandshakeRefused),
            sentence: sentence(&refuse.sentence, SENTENCE_BYTES_MAX),
            incarnation: optional_uuid(&refuse.incarnation)?,
            by: optional_uuid(&refuse.by)?,
            receipt: Receipt::from_slice(&refuse.receipt),
        })
    }
}

impl From<Refuse> for Error {
    fn from(refuse: Refuse) -> Error {
        Error::rejected(refuse.code, refuse.sentence)
    }
}

/// Decodes the answer to a hello, whether it accepts or refuses.
pub fn decode_answer(frame: &WireFrame) -> Result<Result<Welcome, Refuse>, WireError> {
    match frame.kind {
        FrameKind::Refuse => Refuse::decode(frame).map(Err),
        _ => Welcome::decode(frame).map(Ok),
    }
}

fn check_cluster(peer: &PeerInfo, own: &PeerInfo) -> Result<(), Refuse> {
    if peer.cluster == own.cluster {
        return Ok(());
    }
    let sentence = format!(
        "node {} belongs to the cluster {:?}, node {} to {:?}: nodes of different clusters do not \
         talk to each other",
        peer.identity.node_id, peer.cluster, own.identity.node_id, own.cluster,
    );
    Err(Refuse::new(Code::HandshakeRefused, sentence))
}

fn check_level(peer: &PeerInfo, own: &PeerInfo) -> Result<(), Refuse> {
    if peer.feature_level >= PEER_LEVEL_MIN {
        return Ok(());
    }
    let sentence = format!(
        "the libraft of node {} has feature level {}, and node {} needs at least {PEER_LEVEL_MIN}: \
         upgrade the older one",
        peer.identity.node_id, peer.feature_level, own.identity.node_id,
    );
    Err(Refuse::new(Code::HandshakeRefused, sentence))
}

/// Checks that a node's claimed id matches `proven`, the id in its certificate.
pub fn check_proof(proven: Option<NodeId>, claimed: NodeId) -> Result<(), Refuse> {
    if proven == Some(claimed) || is_on(Bug::BelieveAnyClaim) {
        return Ok(());
    }
    let sentence = match proven {
        Some(proven) => {
            format!("a node claims to be node {claimed}, but has authenticated as node {proven}")
        }
        None => format!("a node claims to be node {claimed}, but has not authenticated"),
    };
    Err(Refuse::new(Code::HandshakeRefused, sentence))
}

/// Refuses a node whose incarnation is not the known one.
pub fn wrong_incarnation(actual: PeerIdentity, known: Uuid) -> Refuse {
    let cause = if known.stands_for(actual.incarnation) {
        "it has forgotten the group"
    } else {
        "its data directory was emptied or replaced"
    };
    let sentence = format!(
        "node {} has incarnation {}, but it is known with incarnation {known}: {cause} ({})",
        actual.node_id,
        actual.incarnation,
        ProblemKind::NotJoined.link(),
    );
    Refuse { incarnation: actual.incarnation, ..Refuse::new(Code::HandshakeRefused, sentence) }
}

/// Refuses a node while another incarnation of it is connected.
pub fn second_process(actual: PeerIdentity, connected: Uuid) -> Refuse {
    let PeerIdentity { node_id, incarnation } = actual;
    let sentence = format!(
        "two processes use node id {node_id}: this one has incarnation {incarnation}, and one with incarnation {connected} is \
         connected. Stop the one that was started by mistake, and delete nothing. If the other one has just ended, and this node \
         was emptied, see {}",
        ProblemKind::NotJoined.link(),
    );
    Refuse::new(Code::HandshakeRefused, sentence)
}

fn decode_body<M: prost::Message + Default>(
    frame: &WireFrame,
    kind: FrameKind,
) -> Result<M, WireError> {
    if frame.kind != kind {
        return Err(format!("a {:?} frame where {kind:?} was expected", frame.kind).into());
    }
    if frame.body.len() > HANDSHAKE_BYTES_MAX {
        return Err(WireError::new("a handshake frame is too long"));
    }
    M::decode(&frame.body[..]).map_err(|error| format!("a malformed {kind:?}: {error}").into())
}

fn peer_info(wire: Option<WirePeerInfo>) -> Result<PeerInfo, WireError> {
    let wire = wire.ok_or(WireError::new("a handshake that does not identify the peer"))?;
    let incarnation = optional_uuid(&wire.incarnation)?;
    if wire.node_id == 0 || incarnation.is_nil() {
        return Err(WireError::new("a handshake without a node id or an incarnation"));
    }
    if wire.cluster.is_empty() || wire.cluster.len() > CLUSTER_BYTES_MAX {
        return Err(WireError::new("a handshake with a cluster name that is empty or too long"));
    }
    if wire.advertised_address.len() > ADDRESS_BYTES_MAX {
        return Err(WireError::new("a handshake with an address that is too long"));
    }
    if wire.advertised_address.contains(is_unprintable) {
        return Err(WireError::new("a handshake with control characters in its address"));
    }
    Ok(PeerInfo {
        cluster: wire.cluster,
        identity: PeerIdentity { node_id: wire.node_id, incarnation },
        openings: openings(wire.openings)?,
        position: wire.position,
        receipt: Receipt::from_slice(&wire.receipt),
        plans: wire.plans.chunks(16).map(optional_uuid).collect::<Result<_, _>>()?,
        feature_level: wire.feature_level,
        advertised_address: wire.advertised_address,
        frame_bytes_max: wire.frame_bytes_max as usize,
    })
}

fn openings(numbers: Vec<u64>) -> Result<Vec<DirectoryOpening>, WireError> {
    if numbers.len() > 2 * OPENINGS_MAX || numbers.len() % 2 != 0 {
        return Err(WireError::new("a handshake with a damaged list of openings"));
    }
    Ok(numbers
        .as_chunks()
        .0
        .iter()
        .map(|&[number, position]| DirectoryOpening { number, position })
        .collect())
}

fn optional_uuid(bytes: &[u8]) -> Result<Uuid, WireError> {
    if bytes.is_empty() {
        return Ok(Uuid::NIL);
    }
    Uuid::from_slice(bytes).ok_or(WireError::new("an id that is not 16 bytes long"))
}

fn receipt_bytes(receipt: Option<Receipt>) -> Bytes {
    receipt.map_or(Bytes::new(), |receipt| Bytes::copy_from_slice(receipt.as_bytes()))
}

fn uuid_bytes(uuid: Uuid) -> Bytes {
    if uuid.is_nil() {
        return Bytes::new();
    }
    Bytes::copy_from_slice(&uuid.0)
}

#[derive(Clone, PartialEq, prost::Message)]
struct WirePeerInfo {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(uint64, tag = "2")]
    node_id: u64,
    #[prost(bytes = "bytes", tag = "3")]
    incarnation: Bytes,
    /// Pairs of number and position, one pair for each opening.
    #[prost(fixed64, repeated, tag = "4")]
    openings: Vec<u64>,
    #[prost(uint32, tag = "5")]
    feature_level: u32,
    #[prost(string, tag = "6")]
    advertised_address: String,
    #[prost(uint32, tag = "7")]
    frame_bytes_max: u32,
    #[prost(bytes = "bytes", tag = "8")]
    receipt: Bytes,
    #[prost(uint64, tag = "9")]
    position: u64,
    /// 16 bytes for each plan.
    #[prost(bytes = "bytes", tag = "10")]
    plans: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireHello {
    #[prost(uint32, tag = "1")]
    protocol_min: u32,
    #[prost(uint32, tag = "2")]
    protocol_max: u32,
    #[prost(message, optional, tag = "3")]
    peer_info: Option<WirePeerInfo>,
    #[prost(uint32, tag = "4")]
    intent: u32,
    #[prost(uint64, tag = "5")]
    expected_node_id: u64,
    #[prost(bytes = "bytes", tag = "6")]
    expected_incarnation: Bytes,
    #[prost(bool, tag = "7")]
    dials_back: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireWelcome {
    #[prost(uint32, tag = "1")]
    protocol: u32,
    #[prost(message, optional, tag = "2")]
    peer_info: Option<WirePeerInfo>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireRefuse {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    sentence: String,
    #[prost(bytes = "bytes", tag = "3")]
    incarnation: Bytes,
    #[prost(bytes = "bytes", tag = "4")]
    receipt: Bytes,
    #[prost(bytes = "bytes", tag = "5")]
    by: Bytes,
}

impl From<&PeerInfo> for WirePeerInfo {
    fn from(peer_info: &PeerInfo) -> WirePeerInfo {
        WirePeerInfo {
            cluster: peer_info.cluster.clone(),
            node_id: peer_info.identity.node_id,
            incarnation: uuid_bytes(peer_info.identity.incarnation),
            openings: peer_info
                .openings
                .iter()
                .flat_map(|one| [one.number, one.position])
                .collect(),
            feature_level: peer_info.feature_level,
            advertised_address: peer_info.advertised_address.clone(),
            frame_bytes_max: peer_info.frame_bytes_max.min(u32::MAX as usize) as u32,
            receipt: receipt_bytes(peer_info.receipt),
            position: peer_info.position,
            plans: peer_info.plans.iter().flat_map(|plan| plan.0).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::FEATURE_LEVEL;
    use crate::wire::FrameReader;

    pub fn peer_info(node_id: NodeId) -> PeerInfo {
        PeerInfo {
            cluster: "orchard".to_string(),
            identity: PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) },
            openings: vec![DirectoryOpening { number: 7, position: 1000 }],
            position: 0,
            receipt: None,
            plans: Vec::new(),
            feature_level: FEATURE_LEVEL,
            advertised_address: "127.0.0.1:7001".to_string(),
            frame_bytes_max: 1 << 20,
        }
    }

    fn arrived(bytes: &[u8]) -> WireFrame {
        let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
        reader.buffer_with_room().extend_from_slice(bytes);
        reader.next_frame().unwrap().unwrap()
    }

    fn any(node_id: NodeId) -> PeerIdentity {
        PeerIdentity { node_id, incarnation: Uuid::NIL }
    }

    #[test]
    fn two_nodes_of_a_cluster_get_to_know_each_other() {
        let hello = Hello::new(peer_info(1), ConnectionIntent::Messages, peer_info(2).identity);
        let hello = Hello::decode(&arrived(&hello.encode())).unwrap();
        assert_eq!(hello.peer_info.identity, peer_info(1).identity);
        assert_eq!(hello.peer_info.openings, [DirectoryOpening { number: 7, position: 1000 }]);
        assert_eq!(hello.peer_info.advertised_address, "127.0.0.1:7001");
        let welcome = hello.answer(&peer_info(2)).unwrap();
        let welcome = decode_answer(&arrived(&welcome.encode())).unwrap().unwrap();
        assert_eq!(welcome.protocol, PROTOCOL_MAX);
        assert_eq!(welcome.peer_info.identity, peer_info(2).identity);
        welcome.check(&peer_info(1), peer_info(2).identity).unwrap();
    }

    #[test]
    fn the_acceptor_says_why_it_refuses() {
        let refusal = |change: fn(&mut Hello)| {
            let mut hello =
                Hello::new(peer_info(1), ConnectionIntent::Messages, peer_info(2).identity);
            change(&mut hello);
            let hello = Hello::decode(&arrived(&hello.encode())).unwrap();
            let refuse = hello.answer(&peer_info(2)).unwrap_err();
            let told = decode_answer(&arrived(&refuse.encode())).unwrap().unwrap_err();
            assert_eq!(told, refuse);
            told.sentence
        };
        assert!(refusal(|h| h.protocol_min = 99).contains("versions 99"));
        assert!(refusal(|h| h.protocol_max = 0).contains("upgrade"));
        assert!(refusal(|h| h.peer_info.cluster = "other".into()).contains("\"other\""));
        assert!(refusal(|h| h.expected_node_id = 3).contains("looks for node 3"));
        assert!(refusal(|h| h.expected_incarnation = Uuid([9; 16])).contains("09090909"));
        assert!(refusal(|h| h.peer_info.identity.node_id = 2).contains("two nodes"));
    }

    #[test]
    fn the_dialing_end_checks_who_answers() {
        let mut welcome = Welcome { protocol: PROTOCOL_MAX, peer_info: peer_info(2) };
        assert!(welcome.check(&peer_info(1), any(0)).is_ok());
        assert!(welcome.check(&peer_info(1), any(2)).is_ok());
        assert!(welcome.check(&peer_info(1), any(3)).is_err());
        let other = PeerIdentity { node_id: 2, incarnation: Uuid([5; 16]) };
        assert!(welcome.check(&peer_info(1), other).unwrap_err().sentence.contains("0505"));
        welcome.protocol = PROTOCOL_MAX + 1;
        assert!(welcome.check(&peer_info(1), any(2)).is_err());
        welcome.protocol = 1;
        welcome.peer_info.cluster = "other".to_string();
        assert!(welcome.check(&peer_info(1), any(2)).is_err());
    }

    #[test]
    fn both_ends_refuse_a_peer_of_feature_level_1_and_accept_one_of_level_2() {
        let own = peer_info(1);
        let at_both_ends = |feature_level| {
            let peer_info = PeerInfo { feature_level, ..peer_info(2) };
            let hello = Hello::new(peer_info.clone(), ConnectionIntent::Messages, any(1));
            let hello = Hello::decode(&arrived(&hello.encode())).unwrap();
            let welcome = Welcome { protocol: PROTOCOL_MAX, peer_info };
            let welcome = decode_answer(&arrived(&welcome.encode())).unwrap().unwrap();
            [hello.answer(&own).map(drop), welcome.check(&own, any(2))]
        };
        for refuse in at_both_ends(1).map(Result::unwrap_err) {
            assert_eq!(refuse.code, Code::HandshakeRefused);
            assert!(refuse.sentence.contains("node 2 has feature level 1"), "{refuse:?}");
        }
        assert_eq!(at_both_ends(2), [Ok(()), Ok(())]);
    }

    #[test]
    fn a_handshake_cut_anywhere_or_without_an_identity_is_an_error() {
        let hello = Hello::new(peer_info(1), ConnectionIntent::Snapshot, any(2)).encode();
        let body = Bytes::copy_from_slice(&hello[frame::HEADER_BYTES..]);
        let decode = |body: Bytes| {
            Hello::decode(&WireFrame { kind: FrameKind::Hello, position: 0, body, held_bytes: 0 })
        };
        assert!(decode(body.clone()).is_ok());
        let mut accepted = 0;
        for end in 0..body.len() {
            // Truncation between two fields leaves a valid message with default values. Only the
            // last field, which is optional, may be missing.
            accepted += usize::from(decode(body.slice(..end)).is_ok());
        }
        assert!(accepted <= 1, "{accepted} cuts were accepted");
        for change in [
            (|i| i.identity.node_id = 0) as fn(&mut PeerInfo),
            |i| i.identity.incarnation = Uuid::NIL,
            |i| i.cluster = String::new(),
            |i| i.cluster = "x".repeat(129),
            |i| i.advertised_address = "x".repeat(ADDRESS_BYTES_MAX + 1),
            |i| i.advertised_address = "\u{1b}[2J\nERROR forged:1".to_string(),
        ] {
            let mut bad = peer_info(1);
            change(&mut bad);
            let bytes = Hello::new(bad, ConnectionIntent::Messages, any(2)).encode();
            assert!(Hello::decode(&arrived(&bytes)).is_err());
        }
    }

    #[test]
    fn a_long_or_unprintable_sentence_is_cut_and_cleaned() {
        let long = Refuse::new(Code::HandshakeRefused, "\u{e4}\n".repeat(2000));
        let told = decode_answer(&arrived(&long.encode())).unwrap().unwrap_err();
        assert!(told.sentence.len() <= SENTENCE_BYTES_MAX);
        assert!(told.sentence.starts_with("\u{e4} \u{e4} "));
    }
}
