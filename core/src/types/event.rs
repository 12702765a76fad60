//! Events of a group: the source of these events in every language.
//!
//! `make generate` reads this file and writes the events of C, C++, Python, Node.js and Java from
//! it.

use serde::{Deserialize, Serialize};

use crate::types::error::Code;
use crate::types::ids::{Index, NodeId, Term};
use crate::types::status::Role;

/// Something that happened to a group on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(i32)]
#[allow(missing_docs)] // The fields are documented once, in `EVENT_FIELDS`.
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum GroupEvent {
    /// This replica's role changed.
    Role { role: Role, term: Term } = 1,
    /// The group has a new leader, or none that this replica knows of.
    Leader { node_id: Option<NodeId>, term: Term } = 2,
    /// A new membership has taken effect.
    Membership { index: Index } = 3,
    /// This node took a snapshot of its state machine.
    SnapshotTaken { index: Index, bytes: u64 } = 4,
    /// This node restored its state machine from a snapshot that another member sent.
    SnapshotInstalled { index: Index } = 5,
    /// The group is out of service on this node. The group's status says why.
    Failed = 6,
    /// This node is sending a snapshot to another node. The event is emitted at the start of the
    /// transfer, then after every 16 MiB, and at the end.
    SnapshotSending { node_id: NodeId, index: Index, bytes: u64, total_bytes: u64 } = 7,
    /// This node is receiving a snapshot from another node. The event is emitted at the start of
    /// the transfer, then after every 16 MiB, and at the end.
    SnapshotReceiving { node_id: NodeId, index: Index, bytes: u64, total_bytes: u64 } = 8,
    /// The warning in the group's status appeared, changed or disappeared. A warning is a problem
    /// that keeps this replica from working normally.
    Warning = 9,
    /// A snapshot transfer to or from this node has made no progress for 10 seconds.
    SnapshotStalled { node_id: NodeId, index: Index, bytes: u64, total_bytes: u64 } = 10,
    /// A snapshot transfer to or from this node failed. The leader retries, and the transfer
    /// resumes from the data already received.
    SnapshotInterrupted { node_id: NodeId, index: Index, bytes: u64, total_bytes: u64, code: Code } =
        11,
    /// This member's state differs from that of other members after applying the same entries. If
    /// no majority has equal states, the event is emitted for each member. See
    /// `state_comparison_interval_ms`.
    StateDiffers { node_id: NodeId, index: Index } = 12,
    /// This member leads, and its state machine has applied the entries of all earlier terms. Begin
    /// a leader's work here, and propose with this term as `expected_term`. A subscriber that comes
    /// later gets this event first.
    LeaderStart { term: Term } = 13,
    /// This member no longer leads, is out of service, or has to restore its state. For each
    /// subscriber, exactly one such event follows each start, with the term of that start.
    LeaderStop { term: Term } = 14,
}

impl GroupEvent {
    /// Whether it may be dropped only together with its counterpart.
    pub(crate) fn is_paired(&self) -> bool {
        matches!(self, GroupEvent::LeaderStart { .. } | GroupEvent::LeaderStop { .. })
    }
}

/// The fields of events, with their documentation.
#[allow(dead_code)] // Only the generator reads it.
const EVENT_FIELDS: &[(&str, &str)] = &[
    ("role", "The replica's new role."),
    ("term", "The current term; at the end of a leadership, the term of its start."),
    (
        "index",
        "The index that the event is about: the snapshot's, the one since which the membership is in force, or the one at which states were compared.",
    ),
    (
        "node_id",
        "The leader; the node that sends or receives the snapshot; or the one whose state differs.",
    ),
    ("bytes", "The size of the snapshot; during a transfer, the bytes sent or received so far."),
    (
        "total_bytes",
        "The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine writes it \
         while it is sent.",
    ),
    ("code", "The cause. The log of the process has the message."),
];
