//! The data that passes between the layers: messages between the replicas of a group, entries for a
//! state machine, and results of calls. The layers that create, carry and use these types import
//! them from here, and not from each other.

use std::ops::RangeInclusive;

use bytes::Bytes;
use raft::eraftpb::{Message, MessageType};
use serde::{Deserialize, Serialize};

use crate::types::change::Change;
use crate::types::error::Code;
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term, Uuid};
use crate::types::report::{LeaderReport, MemberReport};

/// The longest name of a backup, in bytes.
pub const BACKUP_NAME_BYTES_MAX: usize = 512;

/// What an initial member runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberKind {
    #[default]
    Program,
    Witness,
    /// A store or a catalog.
    BuiltIn,
}

/// How an operator wants a group to begin. The greater of two is in force.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message, Serialize, Deserialize)]
pub struct BootstrapChoice {
    /// One more than that of the choice before it. 0 means that there is none.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// The name of a backup. If it is empty, so is the group.
    #[prost(string, tag = "2")]
    pub backup: String,
}

/// The node at the other end of a connection, as identified by the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PeerIdentity {
    pub node_id: NodeId,
    /// Identifies the node's data directory. A directory that was emptied gets a new incarnation.
    pub incarnation: Uuid,
}

/// A message between two replicas of one group.
#[derive(Clone, Debug)]
pub struct Envelope {
    pub group_id: GroupId,
    /// The group's formation; nil while it forms.
    pub formation: Uuid,
    pub from: RaftId,
    pub to: RaftId,
    /// The incarnation of `to` in the sender's membership; nil while the group forms. A replica
    /// refuses messages for another incarnation of its node. A replica that waits to be added
    /// recognizes its own incarnation here, and learns that `to` is its raft id.
    pub to_incarnation: Uuid,
    pub body: PeerMessage,
}

impl Envelope {
    /// A heartbeat to a node. It belongs to no group.
    pub fn to_node(peer: PeerIdentity, heartbeat: NodeHeartbeat) -> Envelope {
        Envelope {
            group_id: 0,
            formation: Uuid::NIL,
            from: RaftId::NONE,
            to: RaftId::NONE,
            to_incarnation: peer.incarnation,
            body: PeerMessage::NodeHeartbeat(Box::new(heartbeat)),
        }
    }

    /// The type under which raft-rs sees the message, if it does.
    pub fn raft_type(&self) -> Option<MessageType> {
        match &self.body {
            PeerMessage::Raft(message) => Some(message.get_msg_type()),
            PeerMessage::Heartbeat { .. } => Some(MessageType::MsgHeartbeat),
            PeerMessage::HeartbeatResponse { .. } | PeerMessage::WakeUp { .. } => {
                Some(MessageType::MsgHeartbeatResponse)
            }
            PeerMessage::TimeoutNow { .. } => Some(MessageType::MsgTimeoutNow),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub enum PeerMessage {
    /// An append, a request for a vote or pre-vote, or the response to one of these.
    Raft(Message),
    /// The heartbeat of the leader of `term`. Reports travel only with heartbeats, so a report has
    /// their term and their order, and costs no message.
    Heartbeat {
        term: Term,
        /// The commit index, capped at what the receiver has acknowledged.
        commit: Index,
        /// Identifies the reads that the response confirms; empty if there are none.
        read_context: Bytes,
        report: Box<LeaderReport>,
    },
    HeartbeatResponse {
        term: Term,
        read_context: Bytes,
        report: Box<MemberReport>,
    },
    /// A report that answers no heartbeat. It wakes the receiver, which refuses it if the sender
    /// was removed.
    WakeUp {
        term: Term,
        report: Box<MemberReport>,
    },
    /// The leader of `term` offers its place: the receiver may campaign at once.
    TimeoutNow {
        term: Term,
        /// A caller has asked for this leader.
        is_requested: bool,
    },
    /// A follower sends proposals to the leader of `term`. Each is the data of an entry, with its
    /// id (see `entry.rs`). They are appended in that term or never. So once an entry of a later
    /// term is applied, their outcome is known. Without proposals, it only asks whether the leader
    /// has accepted `previous`.
    Propose {
        term: Term,
        boot: u64,
        /// The sequence number of the follower's last pending proposal before these, or 0. The
        /// leader accepts these only if it has accepted that one.
        previous: u64,
        proposals: Vec<Bytes>,
    },
    /// The leader refused proposals of the follower: they were not appended and never will be.
    /// `Unreachable` means that they were lost, or follow one that was not accepted.
    ProposeRefused {
        boot: u64,
        sequences: RangeInclusive<u64>,
        code: Code,
    },
    /// A follower asks for the read index of a batch of reads.
    Read {
        boot: u64,
        sequence: u64,
    },
    ReadIndex {
        boot: u64,
        sequence: u64,
        index: Index,
    },
    ReadRefused {
        boot: u64,
        sequence: u64,
        code: Code,
    },
    /// A member whose state machine lost its state requests a snapshot at `index` or later. With 0,
    /// it has no log either, and answers a heartbeat.
    StateWanted {
        index: Index,
    },
    /// What a witness gets from the leader of `term` in place of a snapshot: the committed entry
    /// after which its log is to begin, and the membership there.
    LogStart {
        term: Term,
        index: Index,
        log_term: Term,
        membership: Bytes,
    },
    /// The member that was asked for a snapshot has none.
    NoState,
    /// The hash of the sender's state at an index at which all members compare theirs.
    StateHash {
        index: Index,
        hash: [u8; 32],
        /// The sender has not received the receiver's hash yet.
        answer_wanted: bool,
    },
    ResultHashes(Box<ResultHashes>),
    /// A member sends the leader its `member_text` and `machine_version`, until the membership
    /// records them.
    Introduction {
        text: String,
        machine_version: u64,
    },
    /// An initial member sends another one its incarnation, and the incarnations that it has stored
    /// durably: none until it knows how the group begins (see `members/formation.rs`).
    Formation {
        members: Uuid,
        choice: BootstrapChoice,
        incarnation: Uuid,
        stored: Vec<(RaftId, Uuid)>,
        answer_wanted: bool,
        /// The `machine_version` with which the sender began to form the group.
        machine_version: u64,
        /// Its feature level at that time. It is 0 if 1.0.0-rc.1 began it, which stored none.
        feature_level: u32,
        /// Unknown if the feature level is 0.
        kind: MemberKind,
    },
    /// The sender and the receiver disagree about each other's identity. The message is
    /// human-readable, at most 512 bytes.
    Refused {
        refusal: PeerRefusal,
        message: String,
    },
    Change(Box<ChangeMessage>),
    /// For the event loop of a node. No replica gets it.
    NodeHeartbeat(Box<NodeHeartbeat>),
}

/// What a [`PeerMessage::Refused`] says. The position of a variant is its number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerRefusal {
    /// The receiver was removed.
    Removed,
    /// Follows `Removed` if a majority of the voters has the removal on disk.
    NoLongerNeeded,
    /// The receiver cannot form the group with the sender.
    InitialMembersConflict,
    /// The group has formed without the receiver's data directory.
    FormedWithout,
    /// The sender has forgotten the group.
    Forgotten,
    /// Some replica has another history of the group.
    Divergence,
}

/// About a change of the members: see `replica/members/changes.rs`. An answer has the `id` of its
/// request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ChangeMessage {
    /// Asks the leader for a view.
    Read {
        id: u64,
    },
    View {
        id: u64,
        view: ConfigurationView,
    },
    /// Asks the leader of `view` to append the next entry for `steps`, if the membership has not
    /// changed after `planned_at`, and the voters have applied `ready_index`. Only a refusal is
    /// answered: the sender sees the entry in its log.
    Step {
        id: u64,
        view: ConfigurationView,
        planned_at: Index,
        ready_index: Index,
        steps: Vec<Change>,
    },
    Refused {
        id: u64,
        code: Code,
        message: String,
    },
    /// The leader is about to remove the receiver: see `replica/members/pause.rs`.
    Pause,
    /// No pending proposal of the sender is in a log, and it dispatches none.
    Paused,
}

/// A moment at which a leader had applied all configuration entries in its log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ConfigurationView {
    pub term: Term,
    pub commit_index: Index,
    /// How many heartbeat responses the leader had got.
    pub report_count: u64,
}

/// What a member's `apply` has returned: see `replica/machine/results.rs`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultHashes {
    /// A number that differs at each start of the replica.
    pub start: u64,
    /// The member has applied the entries after this one itself.
    pub since: Index,
    /// The last entry that was hashed.
    pub through: Index,
    /// Of consecutive ranges, up to the one with `through`.
    pub hashes: Vec<u32>,
}

/// Into how many buckets a [`NodeHeartbeat`] divides the sleeping groups.
pub const DIGEST_BUCKETS: usize = 32;

/// What a node tells each of its peers once per heartbeat, in place of the heartbeats of the groups
/// that sleep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeHeartbeat {
    pub boot_counter: u64,
    /// Its log has failed, or its disk hangs.
    pub has_disk_fault: bool,
    /// Its log has no space for entries.
    pub is_full: bool,
    /// For each bucket, the XOR of the fingerprints of the groups that sleep with their leader on
    /// one of the two nodes and a follower on the other.
    pub digest: [u32; DIGEST_BUCKETS],
    /// How many groups it leads; `None` if it wants no more.
    pub led_groups: Option<u64>,
    /// It has had a heartbeat of the receiver within an election timeout.
    pub hears_receiver: bool,
    /// Its option `zone`. On the wire it follows the other fields, unless it is empty.
    #[serde(skip)]
    pub zone: String,
}

/// The result of a successful call.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Completion {
    /// The index of the entry. For a read, an index up to which the state machine has applied the
    /// log.
    pub index: Index,
    /// The entry's term; 0 for a read.
    pub term: Term,
    /// The state machine's result for the entry.
    pub result: Bytes,
}

/// An entry as the state machine sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct AppliedEntry {
    /// Its position in the group's log.
    pub index: Index,
    /// The term of the leader that appended it.
    pub term: Term,
    /// The active version of the state machine, the same on all members: see `machine_version` in
    /// [`GroupOptions`](crate::GroupOptions).
    pub machine_version: u64,
    /// The leader's clock when it made the entry, in milliseconds since the Unix epoch: the same on
    /// all members, and at each replay. It goes back if that clock does, or if the next leader's is
    /// behind. It is 0 below feature level 3.
    pub time_ms: u64,
    /// Experimental: whether `data` is an effect of `evaluate`, and not a command.
    pub is_effect: bool,
    /// The bytes that were proposed, or the effect. It is empty only in the entry that `wake_at`
    /// has asked for.
    pub data: Bytes,
}

impl AppliedEntry {
    /// For tests of a state machine: a command of term 1, version 0 and time 0.
    pub fn new(index: Index, data: impl Into<Bytes>) -> AppliedEntry {
        let data = data.into();
        AppliedEntry { index, term: 1, machine_version: 0, time_ms: 0, is_effect: false, data }
    }
}
