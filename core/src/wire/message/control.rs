//! Encodes and decodes the small messages, which are all but entries and proposals. Each is its
//! fields in order, as postcard. Only the messages of raft-rs are Protobuf.

use bytes::Bytes;
use prost::Message as _;
use raft::eraftpb::{Message, MessageType};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::options::{MEMBER_TEXT_BYTES_MAX, ZONE_BYTES_MAX};
use crate::types::error::Code;
use crate::types::ids::{ADDRESS_BYTES_MAX, RaftId, Uuid};
use crate::types::message::{
    BACKUP_NAME_BYTES_MAX, BootstrapChoice, ChangeMessage, DIGEST_BUCKETS, NodeHeartbeat,
    PeerMessage, ResultHashes,
};
use crate::types::report::{LeaderReport, MemberReport};
use crate::wire::bytes::in_range;
use crate::wire::{WireError, sentence};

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
const BODY_WAKE_UP: u8 = 17;
const BODY_TIMEOUT_NOW: u8 = 18;
const BODY_CHANGE: u8 = 19;
const BODY_LOG_START: u8 = 20;
const BODY_RESULT_HASHES: u8 = 21;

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

/// The byte that identifies the type of a small message.
pub fn kind(body: &PeerMessage) -> u8 {
    match body {
        PeerMessage::Raft(_) => BODY_RAFT,
        PeerMessage::Heartbeat { .. } => BODY_HEARTBEAT,
        PeerMessage::HeartbeatResponse { .. } => BODY_HEARTBEAT_RESPONSE,
        PeerMessage::WakeUp { .. } => BODY_WAKE_UP,
        PeerMessage::TimeoutNow { .. } => BODY_TIMEOUT_NOW,
        PeerMessage::ProposeRefused { .. } => BODY_PROPOSE_REFUSED,
        PeerMessage::Read { .. } => BODY_READ,
        PeerMessage::ReadIndex { .. } => BODY_READ_INDEX,
        PeerMessage::ReadRefused { .. } => BODY_READ_REFUSED,
        PeerMessage::Formation { .. } => BODY_FORMATION,
        PeerMessage::Refused { .. } => BODY_REFUSED,
        PeerMessage::StateWanted { .. } => BODY_STATE_WANTED,
        PeerMessage::LogStart { .. } => BODY_LOG_START,
        PeerMessage::NoState => BODY_NO_STATE,
        PeerMessage::StateHash { .. } => BODY_STATE_HASH,
        PeerMessage::ResultHashes(_) => BODY_RESULT_HASHES,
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
            (15 + report.unreachable.len()) * FIELD + read_context.len()
        }
        PeerMessage::WakeUp { report, .. } => (15 + report.unreachable.len()) * FIELD,
        PeerMessage::Formation { stored, choice, .. } => {
            9 * FIELD + 32 + choice.backup.len() + stored.len() * (3 * FIELD + 16)
        }
        PeerMessage::Refused { .. } => 2 * FIELD + REFUSED_BYTES_MAX,
        PeerMessage::Introduction { text, .. } => 2 * FIELD + text.len(),
        PeerMessage::Change(message) => postcard::to_vec(message).map_or(0, |it| it.len()),
        PeerMessage::LogStart { membership, .. } => 4 * FIELD + membership.len(),
        PeerMessage::NodeHeartbeat(it) => 7 * FIELD + 5 * DIGEST_BUCKETS + it.zone.len(),
        PeerMessage::ResultHashes(it) => 4 * FIELD + 5 * it.hashes.len(),
        _ => 5 * FIELD,
    }
}

pub fn encode(body: &PeerMessage, out: &mut Vec<u8>) -> Result<(), WireError> {
    match body {
        PeerMessage::Raft(message) => encode_raft(message, out),
        PeerMessage::Heartbeat { term, commit, read_context, report } => {
            put(&(term, commit, read_context, report), out)?;
            put_added(&report.misses_node, out)
        }
        PeerMessage::HeartbeatResponse { term, read_context, report } => {
            put(&(term, read_context, report), out)?;
            put_added_to_report(report, out)
        }
        PeerMessage::WakeUp { term, report } => {
            put(&(term, report), out)?;
            put_added_to_report(report, out)
        }
        PeerMessage::TimeoutNow { term, is_requested } => put(&(term, is_requested), out),
        PeerMessage::ProposeRefused { boot, sequences, code } => {
            put(&(boot, sequences.start(), sequences.end(), code.number()), out)
        }
        PeerMessage::Read { boot, sequence } => put(&(boot, sequence), out),
        PeerMessage::ReadIndex { boot, sequence, index } => put(&(boot, sequence, index), out),
        PeerMessage::ReadRefused { boot, sequence, code } => {
            put(&(boot, sequence, code.number()), out)
        }
        PeerMessage::StateWanted { index } => put(index, out),
        PeerMessage::LogStart { .. } if bytes_max(body) > CONTROL_BYTES_MAX => {
            Err(WireError::new("a membership that is too large for a witness"))
        }
        PeerMessage::LogStart { term, index, log_term, membership } => {
            put(&(term, index, log_term, membership), out)
        }
        PeerMessage::NoState => Ok(()),
        PeerMessage::ResultHashes(hashes) => put(hashes, out),
        PeerMessage::Change(_) if bytes_max(body) > CONTROL_BYTES_MAX => {
            Err(WireError::new("a change with too many steps"))
        }
        PeerMessage::Change(message) => put(message, out),
        PeerMessage::NodeHeartbeat(heartbeat) => {
            put(heartbeat, out)?;
            put_added(&heartbeat.zone, out)
        }
        PeerMessage::Introduction { text, machine_version } => put(&(text, machine_version), out),
        PeerMessage::StateHash { index, hash, answer_wanted } => {
            put(&(index, hash, answer_wanted), out)
        }
        PeerMessage::Formation {
            members,
            choice,
            incarnation,
            stored,
            answer_wanted,
            machine_version,
            feature_level,
            kind,
        } => {
            check_formation(stored, choice)?;
            put(&(members, choice, incarnation, stored, answer_wanted, machine_version), out)?;
            put(feature_level, out)?;
            put_added(kind, out)
        }
        PeerMessage::Refused { refusal, message } => {
            put(&(refusal, sentence(message, REFUSED_BYTES_MAX)), out)
        }
        PeerMessage::Propose { .. } => Err(WireError::new("proposals are not a small message")),
    }
}

fn put(fields: &impl Serialize, out: &mut Vec<u8>) -> Result<(), WireError> {
    let encoded = postcard::to_vec(fields).map_err(|error| error.to_string())?;
    out.extend_from_slice(&encoded);
    Ok(())
}

/// Writes the last field of a message, which a later version has added, unless it is the default.
fn put_added<T>(field: &T, out: &mut Vec<u8>) -> Result<(), WireError>
where
    T: Serialize + Default + PartialEq,
{
    if *field == T::default() {
        return Ok(());
    }
    put(field, out)
}

fn put_added_to_report(report: &MemberReport, out: &mut Vec<u8>) -> Result<(), WireError> {
    if report.wants_vote {
        return put(&(report.witness, true), out);
    }
    put_added(&report.witness, out)
}

pub fn decode(kind: u8, bytes: Bytes) -> Result<PeerMessage, WireError> {
    if bytes.len() > CONTROL_BYTES_MAX {
        return Err(WireError::new("a message is too long for its type"));
    }
    match kind {
        BODY_RAFT => decode_raft(bytes).map(PeerMessage::Raft),
        BODY_HEARTBEAT => {
            let ((term, commit, read_context, report), added) = split(&bytes)?;
            let term = in_range(term)?;
            let commit = in_range(commit)?;
            let report = of_leader(report, added)?;
            Ok(PeerMessage::Heartbeat { term, commit, read_context, report })
        }
        BODY_HEARTBEAT_RESPONSE => {
            let ((term, read_context, report), added) = split(&bytes)?;
            let term = in_range(term)?;
            let report = of_member(report, added)?;
            Ok(PeerMessage::HeartbeatResponse { term, read_context, report })
        }
        BODY_WAKE_UP => {
            let ((term, report), added) = split(&bytes)?;
            Ok(PeerMessage::WakeUp { term: in_range(term)?, report: of_member(report, added)? })
        }
        BODY_TIMEOUT_NOW => {
            let (term, is_requested) = parse(&bytes)?;
            Ok(PeerMessage::TimeoutNow { term: in_range(term)?, is_requested })
        }
        BODY_PROPOSE_REFUSED => {
            let (boot, first, last, number) = parse(&bytes)?;
            Ok(PeerMessage::ProposeRefused { boot, sequences: first..=last, code: code(number)? })
        }
        BODY_READ => parse(&bytes).map(|(boot, sequence)| PeerMessage::Read { boot, sequence }),
        BODY_READ_INDEX => {
            let (boot, sequence, index) = parse(&bytes)?;
            Ok(PeerMessage::ReadIndex { boot, sequence, index: in_range(index)? })
        }
        BODY_READ_REFUSED => {
            let (boot, sequence, number) = parse(&bytes)?;
            Ok(PeerMessage::ReadRefused { boot, sequence, code: code(number)? })
        }
        BODY_STATE_WANTED => Ok(PeerMessage::StateWanted { index: in_range(parse(&bytes)?)? }),
        BODY_LOG_START => {
            let (term, index, log_term, membership) = parse(&bytes)?;
            Ok(PeerMessage::LogStart {
                term: in_range(term)?,
                index: in_range(index)?,
                log_term: in_range(log_term)?,
                membership,
            })
        }
        BODY_NO_STATE => Ok(PeerMessage::NoState),
        BODY_INTRODUCTION => {
            let (text, machine_version): (String, _) = parse(&bytes)?;
            if text.len() > MEMBER_TEXT_BYTES_MAX {
                return Err(WireError::new("the text of a member is too long"));
            }
            Ok(PeerMessage::Introduction { text, machine_version })
        }
        BODY_STATE_HASH => {
            let (index, hash, answer_wanted) = parse(&bytes)?;
            Ok(PeerMessage::StateHash { index: in_range(index)?, hash, answer_wanted })
        }
        BODY_RESULT_HASHES => {
            let hashes: Box<ResultHashes> = parse(&bytes)?;
            in_range(hashes.since.max(hashes.through))?;
            Ok(PeerMessage::ResultHashes(hashes))
        }
        BODY_NODE_HEARTBEAT => {
            let (heartbeat, added) = split(&bytes)?;
            let zone = sentence(&parse_added::<String>(added)?, ZONE_BYTES_MAX);
            Ok(PeerMessage::NodeHeartbeat(Box::new(NodeHeartbeat { zone, ..heartbeat })))
        }
        BODY_CHANGE => Ok(PeerMessage::Change(printable_change(parse(&bytes)?))),
        BODY_FORMATION => {
            let (fields, added) = split::<(_, _, _, Vec<_>, _, _)>(&bytes)?;
            let (members, choice, incarnation, stored, answer_wanted, machine_version) = fields;
            let (feature_level, added) = if added.is_empty() { (0, added) } else { split(added)? };
            check_formation(&stored, &choice)?;
            Ok(PeerMessage::Formation {
                members,
                choice,
                incarnation,
                stored,
                answer_wanted,
                machine_version,
                feature_level,
                kind: parse_added(added)?,
            })
        }
        BODY_REFUSED => {
            let (refusal, message): (_, String) = parse(&bytes)?;
            Ok(PeerMessage::Refused { refusal, message: sentence(&message, REFUSED_BYTES_MAX) })
        }
        other => Err(format!("a message of unknown type {other}").into()),
    }
}

fn malformed(error: impl std::error::Error) -> WireError {
    // Only the source of an error of postcard says what was wrong.
    format!("a malformed message: {}", error.source().unwrap_or(&error)).into()
}

/// Ignores what follows the fields: a higher feature level may add some.
fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    postcard::from_bytes(bytes).map_err(malformed)
}

/// Also returns what follows the fields.
fn split<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, &[u8]), WireError> {
    postcard::take_from_bytes(bytes).map_err(malformed)
}

/// The inverse of [`put_added`].
fn parse_added<T: DeserializeOwned + Default>(bytes: &[u8]) -> Result<T, WireError> {
    if bytes.is_empty() {
        return Ok(T::default());
    }
    parse(bytes)
}

/// Its texts appear in errors and in the status.
fn printable_change(mut change: Box<ChangeMessage>) -> Box<ChangeMessage> {
    match &mut *change {
        ChangeMessage::Refused { message, .. } => *message = sentence(message, REFUSED_BYTES_MAX),
        ChangeMessage::Step { steps, .. } => {
            for it in steps.iter_mut() {
                it.address = sentence(&it.address, ADDRESS_BYTES_MAX);
            }
        }
        _ => {}
    }
    change
}

fn of_leader(mut report: Box<LeaderReport>, added: &[u8]) -> Result<Box<LeaderReport>, WireError> {
    report.misses_node = parse_added(added)?;
    check_report(&[report.commit_index, report.released_index], &report.unlinked)?;
    Ok(report)
}

fn of_member(mut report: Box<MemberReport>, added: &[u8]) -> Result<Box<MemberReport>, WireError> {
    let (witness, added) = if added.is_empty() { (None, added) } else { split(added)? };
    report.witness = witness;
    report.wants_vote = parse_added(added)?;
    in_range(report.witness.unwrap_or_default().compacted_index)?;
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

fn check_formation(stored: &[(RaftId, Uuid)], choice: &BootstrapChoice) -> Result<(), WireError> {
    let BootstrapChoice { number, backup } = choice;
    let is_name = backup.len() <= BACKUP_NAME_BYTES_MAX && !backup.contains(char::is_control);
    if !is_name || in_range(*number)? == 0 && !backup.is_empty() {
        return Err(WireError::new("a formation with an invalid backup"));
    }
    if stored.len() > MEMBERS_MAX {
        return Err(WireError::new("a formation with too many members"));
    }
    Ok(())
}

/// `Code`'s own `Deserialize` would take an unknown number for `Internal`.
fn code(number: i32) -> Result<Code, WireError> {
    Code::from_number(number).ok_or_else(|| format!("an unknown error code {number}").into())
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
    wire.encode_raw(out);
    Ok(())
}

fn decode_raft(bytes: Bytes) -> Result<Message, WireError> {
    let wire = WireRaft::decode(bytes).map_err(malformed)?;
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
