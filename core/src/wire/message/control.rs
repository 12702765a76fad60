//! Encodes and decodes the small messages, which are all but entries and proposals.

use bytes::Bytes;
use prost::Message as _;
use raft::eraftpb::{Message, MessageType};
use serde::de::DeserializeOwned;
use serde::Serialize;

use super::in_range;
use crate::options::MEMBER_TEXT_BYTES_MAX;
use crate::types::error::Code;
use crate::types::ids::{RaftId, Uuid, ADDRESS_BYTES_MAX};
use crate::types::message::{ChangeMessage, NodeHeartbeat, PeerMessage, DIGEST_BUCKETS};
use crate::types::report::{LeaderReport, MemberReport};
use crate::wire::{sentence, WireError};

/// The largest encoding of a small message in bytes.
pub const CONTROL_BYTES_MAX: usize = 48 << 10;
/// The longest text of a refusal in bytes.
const REFUSED_BYTES_MAX: usize = 512;
/// Maximum number of members in a formation message or a report.
const MEMBERS_MAX: usize = 512;

const BODY_RAFT: u8 = 3;
const BODY_PROPOSE_REFUSED: u8 = 4;
const BODY_READ: u8 = 5;
const BODY_READ_INDEX: u8 = 6;
const BODY_READ_REFUSED: u8 = 7;
const BODY_FORMATION: u8 = 8;
const BODY_REFUSED: u8 = 9;
const BODY_STATE_WANTED: u8 = 10;
const BODY_NO_STATE: u8 = 11;
const BODY_STATE_HASH: u8 = 12;
const BODY_INTRODUCTION: u8 = 13;
const BODY_NODE_HEARTBEAT: u8 = 14;
const BODY_HEARTBEAT: u8 = 15;
const BODY_HEARTBEAT_RESPONSE: u8 = 16;
const BODY_PROMPT: u8 = 17;
const BODY_OFFER: u8 = 18;
const BODY_CHANGE: u8 = 19;

#[derive(Clone, PartialEq, prost::Message)]
struct WireRaft {
    #[prost(uint32, tag = "1")]
    message_type: u32,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    log_term: u64,
    #[prost(uint64, tag = "4")]
    index: u64,
    #[prost(uint64, tag = "5")]
    commit: u64,
    #[prost(uint64, tag = "6")]
    commit_term: u64,
    #[prost(bool, tag = "7")]
    reject: bool,
    #[prost(uint64, tag = "8")]
    reject_hint: u64,
    #[prost(bytes = "bytes", tag = "9")]
    context: Bytes,
}

/// A read, or the answer to a read or to proposals. Unused fields are 0.
#[derive(Clone, PartialEq, prost::Message)]
struct WireCall {
    #[prost(uint64, tag = "1")]
    boot: u64,
    #[prost(uint64, repeated, tag = "2")]
    sequences: Vec<u64>,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(int32, tag = "4")]
    code: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireFormation {
    #[prost(bytes = "bytes", tag = "1")]
    members: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    incarnation: Bytes,
    #[prost(message, repeated, tag = "3")]
    stored: Vec<WireStored>,
    #[prost(bool, tag = "4")]
    answer_wanted: bool,
    #[prost(uint64, tag = "5")]
    machine_version: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireStored {
    #[prost(uint64, tag = "1")]
    raft_id: u64,
    #[prost(bytes = "bytes", tag = "2")]
    incarnation: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireStateHash {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(bytes = "bytes", tag = "2")]
    hash: Bytes,
    #[prost(bool, tag = "3")]
    answer_wanted: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireIntroduction {
    #[prost(string, tag = "1")]
    text: String,
    #[prost(uint64, tag = "2")]
    machine_version: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireNodeHeartbeat {
    #[prost(uint64, tag = "1")]
    boot_counter: u64,
    #[prost(bool, tag = "2")]
    is_sick: bool,
    #[prost(fixed32, repeated, tag = "3")]
    digest: Vec<u32>,
    #[prost(uint64, optional, tag = "4")]
    led_groups: Option<u64>,
    #[prost(bool, tag = "5")]
    is_full: bool,
    #[prost(bool, tag = "6")]
    hears_receiver: bool,
}

/// The byte that identifies the type of a small message.
pub fn kind(body: &PeerMessage) -> u8 {
    match body {
        PeerMessage::Raft(_) => BODY_RAFT,
        PeerMessage::Heartbeat { .. } => BODY_HEARTBEAT,
        PeerMessage::HeartbeatResponse { .. } => BODY_HEARTBEAT_RESPONSE,
        PeerMessage::Prompt { .. } => BODY_PROMPT,
        PeerMessage::Offer { .. } => BODY_OFFER,
        PeerMessage::ProposeRefused { .. } => BODY_PROPOSE_REFUSED,
        PeerMessage::Read { .. } => BODY_READ,
        PeerMessage::ReadIndex { .. } => BODY_READ_INDEX,
        PeerMessage::ReadRefused { .. } => BODY_READ_REFUSED,
        PeerMessage::Formation { .. } => BODY_FORMATION,
        PeerMessage::Refused { .. } => BODY_REFUSED,
        PeerMessage::StateWanted { .. } => BODY_STATE_WANTED,
        PeerMessage::NoState => BODY_NO_STATE,
        PeerMessage::StateHash { .. } => BODY_STATE_HASH,
        PeerMessage::Introduction { .. } => BODY_INTRODUCTION,
        PeerMessage::Change(_) => BODY_CHANGE,
        PeerMessage::NodeHeartbeat(_) => BODY_NODE_HEARTBEAT,
        // Proposals are encoded in `message.rs`, which never asks for their kind here.
        PeerMessage::Propose { .. } => 0,
    }
}

/// An upper bound of the encoded size in bytes.
pub fn bytes_max(body: &PeerMessage) -> usize {
    const FIELD: usize = 12;
    match body {
        PeerMessage::Raft(message) => 12 * FIELD + message.context.len(),
        PeerMessage::Heartbeat { read_context, report, .. } => {
            (12 + report.unlinked.len()) * FIELD + read_context.len()
        }
        PeerMessage::HeartbeatResponse { read_context, report, .. } => {
            (14 + report.unreachable.len()) * FIELD + read_context.len()
        }
        PeerMessage::Prompt { report, .. } => (14 + report.unreachable.len()) * FIELD,
        PeerMessage::Formation { stored, .. } => 6 * FIELD + 32 + stored.len() * (3 * FIELD + 16),
        PeerMessage::Refused { .. } => 2 * FIELD + REFUSED_BYTES_MAX,
        PeerMessage::Introduction { text, .. } => 2 * FIELD + text.len(),
        PeerMessage::Change(message) => postcard::to_allocvec(message).map_or(0, |it| it.len()),
        PeerMessage::NodeHeartbeat(_) => 6 * FIELD + 4 * DIGEST_BUCKETS,
        _ => 5 * FIELD,
    }
}

pub fn encode(body: &PeerMessage, out: &mut Vec<u8>) -> Result<(), WireError> {
    match body {
        PeerMessage::Raft(message) => return encode_raft(message, out),
        PeerMessage::Heartbeat { term, commit, read_context, report } => {
            put_postcard(&(term, commit, read_context, report), out)?;
        }
        PeerMessage::HeartbeatResponse { term, read_context, report } => {
            put_postcard(&(term, read_context, report), out)?;
        }
        PeerMessage::Prompt { term, report } => put_postcard(&(term, report), out)?,
        PeerMessage::Offer { term, is_requested } => put_postcard(&(term, is_requested), out)?,
        PeerMessage::ProposeRefused { boot, sequences, code } => {
            let sequences = vec![*sequences.start(), *sequences.end()];
            put(&WireCall { boot: *boot, sequences, index: 0, code: code.number() }, out);
        }
        PeerMessage::Read { boot, sequence } => put(&call(*boot, *sequence), out),
        PeerMessage::ReadIndex { boot, sequence, index } => {
            put(&WireCall { index: *index, ..call(*boot, *sequence) }, out);
        }
        PeerMessage::ReadRefused { boot, sequence, code } => {
            put(&WireCall { code: code.number(), ..call(*boot, *sequence) }, out);
        }
        PeerMessage::StateWanted { index } => {
            put(&WireCall { index: *index, ..WireCall::default() }, out);
        }
        PeerMessage::NoState => {}
        PeerMessage::Change(_) if bytes_max(body) > CONTROL_BYTES_MAX => {
            return Err(WireError::new("a change with too many steps"));
        }
        PeerMessage::Change(message) => put_postcard(message, out)?,
        PeerMessage::NodeHeartbeat(heartbeat) => {
            let NodeHeartbeat {
                boot_counter,
                is_sick,
                is_full,
                digest,
                led_groups,
                hears_receiver,
            } = **heartbeat;
            put(
                &WireNodeHeartbeat {
                    boot_counter,
                    is_sick,
                    is_full,
                    digest: digest.to_vec(),
                    led_groups,
                    hears_receiver,
                },
                out,
            );
        }
        PeerMessage::Introduction { text, machine_version } => {
            let (text, machine_version) = (text.clone(), *machine_version);
            put(&WireIntroduction { text, machine_version }, out);
        }
        PeerMessage::StateHash { index, hash, answer_wanted } => {
            let (index, hash) = (*index, Bytes::copy_from_slice(hash));
            put(&WireStateHash { index, hash, answer_wanted: *answer_wanted }, out);
        }
        PeerMessage::Formation { members, incarnation, stored, answer_wanted, machine_version } => {
            if stored.len() > MEMBERS_MAX {
                return Err(WireError::new("a formation with too many members"));
            }
            let uuid = |uuid: &Uuid| Bytes::copy_from_slice(&uuid.0);
            let stored = stored.iter().map(|(raft_id, incarnation)| WireStored {
                raft_id: raft_id.raw(),
                incarnation: uuid(incarnation),
            });
            let message = WireFormation {
                members: uuid(members),
                incarnation: uuid(incarnation),
                stored: stored.collect(),
                answer_wanted: *answer_wanted,
                machine_version: *machine_version,
            };
            put(&message, out);
        }
        PeerMessage::Refused { refusal, message } => {
            put_postcard(&(refusal, sentence(message, REFUSED_BYTES_MAX)), out)?;
        }
        PeerMessage::Propose { .. } => {
            return Err(WireError::new("proposals are not a small message"));
        }
    }
    Ok(())
}

fn call(boot: u64, sequence: u64) -> WireCall {
    WireCall { boot, sequences: vec![sequence], index: 0, code: 0 }
}

fn put(message: &impl prost::Message, out: &mut Vec<u8>) {
    message.encode_raw(out);
}

fn put_postcard(fields: &impl Serialize, out: &mut Vec<u8>) -> Result<(), WireError> {
    let encoded = postcard::to_allocvec(fields).map_err(|error| error.to_string())?;
    out.extend_from_slice(&encoded);
    Ok(())
}

pub fn decode(kind: u8, bytes: Bytes) -> Result<PeerMessage, WireError> {
    if bytes.len() > CONTROL_BYTES_MAX {
        return Err(WireError::new("a message is too long for its type"));
    }
    match kind {
        BODY_RAFT => decode_raft(parse(bytes)?).map(PeerMessage::Raft),
        BODY_HEARTBEAT => {
            let (term, commit, read_context, report) = parse_postcard(&bytes)?;
            let (term, commit) = (in_range(term)?, in_range(commit)?);
            Ok(PeerMessage::Heartbeat { term, commit, read_context, report: of_leader(report)? })
        }
        BODY_HEARTBEAT_RESPONSE => {
            let (term, read_context, report) = parse_postcard(&bytes)?;
            let (term, report) = (in_range(term)?, of_member(report)?);
            Ok(PeerMessage::HeartbeatResponse { term, read_context, report })
        }
        BODY_PROMPT => {
            let (term, report) = parse_postcard(&bytes)?;
            Ok(PeerMessage::Prompt { term: in_range(term)?, report: of_member(report)? })
        }
        BODY_OFFER => {
            let (term, is_requested) = parse_postcard(&bytes)?;
            Ok(PeerMessage::Offer { term: in_range(term)?, is_requested })
        }
        BODY_PROPOSE_REFUSED => {
            let call: WireCall = parse(bytes)?;
            let [first, last] = call.sequences[..] else {
                return Err(WireError::new("a refusal with other than two sequences"));
            };
            let (boot, code) = (call.boot, code(call.code)?);
            Ok(PeerMessage::ProposeRefused { boot, sequences: first..=last, code })
        }
        BODY_READ => {
            let call: WireCall = parse(bytes)?;
            Ok(PeerMessage::Read { boot: call.boot, sequence: only(&call)? })
        }
        BODY_READ_INDEX => {
            let call: WireCall = parse(bytes)?;
            let (sequence, index) = (only(&call)?, in_range(call.index)?);
            Ok(PeerMessage::ReadIndex { boot: call.boot, sequence, index })
        }
        BODY_READ_REFUSED => {
            let call: WireCall = parse(bytes)?;
            let (sequence, code) = (only(&call)?, code(call.code)?);
            Ok(PeerMessage::ReadRefused { boot: call.boot, sequence, code })
        }
        BODY_STATE_WANTED => {
            let call: WireCall = parse(bytes)?;
            Ok(PeerMessage::StateWanted { index: in_range(call.index)? })
        }
        BODY_NO_STATE => Ok(PeerMessage::NoState),
        BODY_INTRODUCTION => {
            let WireIntroduction { text, machine_version } = parse(bytes)?;
            if text.len() > MEMBER_TEXT_BYTES_MAX {
                return Err(WireError::new("the text of a member is too long"));
            }
            Ok(PeerMessage::Introduction { text, machine_version })
        }
        BODY_STATE_HASH => {
            let told: WireStateHash = parse(bytes)?;
            let hash = told.hash[..]
                .try_into()
                .map_err(|_| WireError::new("a hash of the wrong length"))?;
            let (index, answer_wanted) = (in_range(told.index)?, told.answer_wanted);
            Ok(PeerMessage::StateHash { index, hash, answer_wanted })
        }
        BODY_NODE_HEARTBEAT => {
            let WireNodeHeartbeat {
                boot_counter,
                is_sick,
                is_full,
                digest,
                led_groups,
                hears_receiver,
            } = parse(bytes)?;
            let digest =
                digest.try_into().map_err(|_| WireError::new("a digest of the wrong length"))?;
            Ok(PeerMessage::NodeHeartbeat(Box::new(NodeHeartbeat {
                boot_counter,
                is_sick,
                is_full,
                digest,
                led_groups,
                hears_receiver,
            })))
        }
        BODY_CHANGE => Ok(PeerMessage::Change(printable_change(parse_postcard(&bytes)?))),
        BODY_FORMATION => decode_formation(parse(bytes)?),
        BODY_REFUSED => {
            let (refusal, message): (_, String) = parse_postcard(&bytes)?;
            Ok(PeerMessage::Refused { refusal, message: sentence(&message, REFUSED_BYTES_MAX) })
        }
        other => Err(format!("a message of unknown type {other}").into()),
    }
}

fn parse<M: prost::Message + Default>(bytes: Bytes) -> Result<M, WireError> {
    M::decode(bytes).map_err(|error| format!("a malformed message: {error}").into())
}

/// Ignores what follows the fields: a higher feature level may add some.
fn parse_postcard<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    postcard::from_bytes(bytes).map_err(|error| format!("a malformed message: {error}").into())
}

/// Its texts appear in errors and in the status.
fn printable_change(mut change: Box<ChangeMessage>) -> Box<ChangeMessage> {
    match &mut *change {
        ChangeMessage::Refused { message, .. } => *message = sentence(message, REFUSED_BYTES_MAX),
        ChangeMessage::Step { steps, .. } => {
            steps.iter_mut().for_each(|it| it.address = sentence(&it.address, ADDRESS_BYTES_MAX));
        }
        _ => {}
    }
    change
}

fn of_leader(report: Box<LeaderReport>) -> Result<Box<LeaderReport>, WireError> {
    check_report(&[report.commit_index, report.released_index], &report.unlinked)?;
    Ok(report)
}

fn of_member(report: Box<MemberReport>) -> Result<Box<MemberReport>, WireError> {
    let indexes = [report.applied_index, report.failed_index, report.configured_index];
    check_report(&indexes, &report.unreachable)?;
    Ok(report)
}

fn check_report(indexes: &[u64], members: &[RaftId]) -> Result<(), WireError> {
    if members.len() > MEMBERS_MAX {
        return Err(WireError::new("a report with too many members"));
    }
    indexes.iter().try_for_each(|index| in_range(*index).map(drop))
}

fn code(number: i32) -> Result<Code, WireError> {
    Code::from_number(number).ok_or_else(|| format!("an unknown error code {number}").into())
}

fn only(call: &WireCall) -> Result<u64, WireError> {
    match call.sequences[..] {
        [sequence] => Ok(sequence),
        _ => Err(WireError::new("a read with other than one sequence")),
    }
}

fn uuid(bytes: &[u8]) -> Result<Uuid, WireError> {
    Uuid::from_slice(bytes).ok_or(WireError::new("a UUID that is not 16 bytes long"))
}

fn decode_formation(wire: WireFormation) -> Result<PeerMessage, WireError> {
    if wire.stored.len() > MEMBERS_MAX {
        return Err(WireError::new("a formation with too many members"));
    }
    let mut stored = Vec::with_capacity(wire.stored.len());
    for member in &wire.stored {
        stored.push((RaftId::new(member.raft_id), uuid(&member.incarnation)?));
    }
    Ok(PeerMessage::Formation {
        members: uuid(&wire.members)?,
        incarnation: uuid(&wire.incarnation)?,
        stored,
        answer_wanted: wire.answer_wanted,
        machine_version: wire.machine_version,
    })
}

/// The Raft messages that are sent as small messages. Other types have no number here, so no node
/// can send or forge them: those that a replica only sends to itself, and those that have
/// a message of their own.
const RAFT_TYPES: &[(u32, MessageType)] = &[
    (4, MessageType::MsgAppendResponse),
    (5, MessageType::MsgRequestVote),
    (6, MessageType::MsgRequestVoteResponse),
    (17, MessageType::MsgRequestPreVote),
    (18, MessageType::MsgRequestPreVoteResponse),
];

fn encode_raft(message: &Message, out: &mut Vec<u8>) -> Result<(), WireError> {
    let known = RAFT_TYPES.iter().find(|(_, known)| *known == message.msg_type);
    let Some((message_type, _)) = known else {
        return Err(format!("a {:?} is not sent between nodes", message.msg_type).into());
    };
    if message.has_snapshot() || !message.entries.is_empty() {
        return Err(WireError::new("entries or a snapshot in a message that has none"));
    }
    let wire = WireRaft {
        message_type: *message_type,
        term: message.term,
        log_term: message.log_term,
        index: message.index,
        commit: message.commit,
        commit_term: message.commit_term,
        reject: message.reject,
        reject_hint: message.reject_hint,
        context: message.context.clone(),
    };
    if wire.encoded_len() > CONTROL_BYTES_MAX {
        return Err(WireError::new("a message with too long a context"));
    }
    put(&wire, out);
    Ok(())
}

fn decode_raft(wire: WireRaft) -> Result<Message, WireError> {
    let known = RAFT_TYPES.iter().find(|(number, _)| *number == wire.message_type);
    let Some((_, message_type)) = known else {
        return Err(format!("a Raft message of unknown type {}", wire.message_type).into());
    };
    let mut message = Message::default();
    message.set_msg_type(*message_type);
    message.term = in_range(wire.term)?;
    message.log_term = in_range(wire.log_term)?;
    message.index = in_range(wire.index)?;
    message.commit = in_range(wire.commit)?;
    message.commit_term = in_range(wire.commit_term)?;
    message.reject = wire.reject;
    message.reject_hint = in_range(wire.reject_hint)?;
    message.context = wire.context;
    Ok(message)
}
