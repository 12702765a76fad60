//! The statuses of nodes and groups: the source of these statuses in every language.
//!
//! `make generate` reads this file and writes the structs, enums and texts of C, C++, Python,
//! Node.js and Java from it. Add new fields at the end of their struct. Numbers may be added but
//! never changed: C programs are compiled with them.

use serde::{Deserialize, Serialize};

use crate::types::error::{Error, Leader};
use crate::types::ids::{GroupId, Index, NodeId, RawRaftId, Term, Uuid};
use crate::types::problem::Problem;

/// Whether a node can serve, and whether it needs attention. `raftctl health` reports the same.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Health {
    /// Whether the node can serve in all of its groups: its problems are at most warnings. If so,
    /// it can take traffic, and a rolling restart can proceed to the next node.
    pub ready: bool,
    /// Whether the node has no problem at all.
    pub healthy: bool,
    /// Whether every group of the node remains available if the node stops now.
    pub can_stop: bool,
    /// What the node has observed, beginning with the problems that keep it from being ready.
    pub problems: Vec<Problem>,
}

/// The status of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct NodeStatus {
    /// The cluster's name.
    pub cluster: String,
    /// This node's id.
    pub node_id: NodeId,
    /// Identifies this data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: Uuid,
    /// How many times the data directory has been opened.
    pub boot_counter: u64,
    /// The address that other nodes connect to, with the actual port.
    pub address: String,
    /// How many groups run on this node.
    pub groups: u64,
    /// How many other nodes are connected now.
    pub connected_peers: u64,
    /// How many connections count towards `clients_max` now.
    pub connected_clients: u64,
    /// How many frames (messages between nodes) were refused since the node was opened.
    pub refused_frames: u64,
    /// How many connections were refused since the node was opened.
    pub refused_connections: u64,
    /// The size of the journal's files in bytes.
    pub journal_bytes: u64,
    /// The size of the checkpoint store in bytes. It holds the entries that were moved out of the
    /// journal. 0 if the program has supplied a store of its own.
    pub checkpoint_bytes: u64,
    /// How many journal segments are in use.
    pub segments: u64,
    /// Whether new entries are refused because the disk is full.
    pub full: bool,
    /// The error that put the whole node out of service, if there is one.
    pub failure: Option<Error>,
    /// Free space on the disk of the log in bytes, as last measured.
    pub free_bytes: u64,
    /// The free space that the log leaves on its disk, in bytes. New entries are refused if they
    /// would use it.
    pub free_bytes_min: u64,
    /// The size of the snapshots in bytes.
    pub snapshot_bytes: u64,
    /// How long the current write to the disk has taken so far, in milliseconds. 0 if there is
    /// none.
    pub disk_wait_ms: u64,
    /// When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
    /// does, as with `cluster_key`.
    pub certificate_expires_seconds: u64,
    /// How many snapshots this node is sending.
    pub sending_snapshots: u64,
    /// How many more wait for their turn: see `snapshot_transfers_max`.
    pub waiting_snapshots: u64,
    /// How many of its groups sleep, because they are idle.
    pub sleeping_groups: u64,
    /// How many of its groups this node leads.
    pub led_groups: u64,
    /// Whether the node keeps leadership away from itself: see `drain`.
    pub drained: bool,
}

/// The status of a group's replica on this node. The term and the indexes are 0 until the group has
/// read its log, shortly after its start.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct GroupStatus {
    /// The group's id.
    pub group_id: GroupId,
    /// This replica's number within the group, which is never reused. 0 while the node waits to be
    /// added.
    pub raft_id: RawRaftId,
    /// Identifies this formation of the group. A group that is formed again gets a new one. Zero
    /// while the group forms.
    pub formation: Uuid,
    /// The current term.
    pub term: Term,
    /// The index of the first entry in the log.
    pub first_index: Index,
    /// The index of the last entry in the log.
    pub last_index: Index,
    /// The index of the last committed entry, as far as this replica knows.
    pub commit_index: Index,
    /// The index up to which the state machine has applied the log.
    pub applied_index: Index,
    /// The index of the newest snapshot; 0 if there is none.
    pub snapshot_index: Index,
    /// How many calls of this node to the group are pending: proposals, reads and others.
    pub pending_proposals: u64,
    /// Bytes of the pending proposals.
    pub pending_bytes: u64,
    /// The leader, if it is known.
    pub leader: Option<Leader>,
    /// The role of this replica in the group.
    pub role: Role,
    /// The error that stopped the group on this node, if there is one.
    pub failure: Option<Error>,
    /// A problem that keeps this replica from working normally, if there is one. The replica keeps
    /// running, and the warning clears when the problem is resolved.
    pub warning: Option<Error>,
    /// How many bytes of a snapshot this node has received from another member so far. 0 if no
    /// transfer is in progress.
    pub received_snapshot_bytes: u64,
    /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub received_snapshot_total_bytes: u64,
    /// The last index at which the states of all members were compared and found equal. 0 if there
    /// is none.
    pub compared_index: Index,
    /// The active version of the state machine: see `machine_version`.
    pub machine_version: u64,
    /// The feature level of the group: which extensions of the log and message formats it uses. It
    /// rises once every member's libraft supports a higher one.
    pub feature_level: u64,
    /// How many more voters may fail before the group becomes unavailable, as last reported by the
    /// leader. 0 if there is no leader.
    pub failures_tolerated: u64,
    /// Whether this replica can serve: it is a member, has a working leader, and has caught up. If
    /// not, the node's health gives the reason.
    pub ready: bool,
    /// Whether this replica has no problem at all.
    pub healthy: bool,
    /// Whether the group remains available if this replica stops now. False for a voter that knows
    /// no leader.
    pub can_stop: bool,
    /// A human-readable description of the membership changes that were requested on this node or
    /// initiated by it, and of what they are waiting for. Empty if there are none. Only a leader
    /// has any.
    pub pending_change: String,
    /// The index of the newest backup that this member has seen in its `backup_to`; 0 if there is
    /// none.
    pub backup_index: Index,
    /// For how long that backup has lacked a change of the state, in milliseconds. It is 0 while
    /// the group is idle. A member that does not lead reports this as of its last look.
    pub backup_age_ms: u64,
    /// Why the last scheduled backup or look at `backup_to` failed, if it did. It is retried.
    pub backup_failure: Option<Error>,
    /// Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside a
    /// catalog. An earlier formation may then have acknowledged entries that this one lacks. False
    /// until the replica knows its members.
    pub has_predecessor: bool,
    /// The term in which this member leads, once its state machine has applied the entries of all
    /// earlier terms. Otherwise 0. Events announce its start and its stop.
    // The status of 1.0.0-rc.2 lacks this field on the wire.
    #[serde(skip)]
    pub leading_term: Term,
}

/// The role of a replica in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(i32)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Role {
    /// The group is forming or starting, or this node waits to be added.
    #[default]
    Forming = 0,
    /// Follows a leader.
    Follower = 1,
    /// Asks the other voters whether they would vote for it.
    PreCandidate = 2,
    /// Asks the other voters for their votes.
    Candidate = 3,
    /// Leads the group.
    Leader = 4,
    /// Receives all entries but does not vote.
    Learner = 5,
    /// Stopped: by the program, by a failure, or because it was removed from the group.
    Stopped = 6,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Member {
    /// The replica's number within the group, which is never reused.
    pub raft_id: RawRaftId,
    /// The node's id.
    pub node_id: NodeId,
    /// Identifies the node's data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: Uuid,
    /// The address that the node advertises.
    pub address: String,
    /// Whether the member votes.
    pub role: MemberRole,
    /// The index of the last entry that is known to be in the member's log. Only the leader knows
    /// it; on other members it is 0.
    pub match_index: Index,
    /// The index up to which the member's state machine has applied the log, as the member last
    /// reported. Only the leader knows it; on other members it is 0.
    pub applied_index: Index,
    /// How long ago the leader last heard from the member, in milliseconds. Only the leader knows
    /// it; on other members it is 0.
    pub last_contact_ms: u64,
    /// How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is in
    /// progress.
    pub sent_snapshot_bytes: u64,
    /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub sent_snapshot_total_bytes: u64,
    /// The index at which the member's state was last found to differ from that of other members. 0
    /// if there is none.
    pub different_at_index: Index,
    /// The application-defined text of the member: its `member_text`.
    pub text: String,
    /// The newest version of the state machine that the member supports, as it last reported: its
    /// `machine_version`.
    pub machine_version: u64,
    /// The highest feature level that the member's libraft supports, as the member last reported.
    /// Only the leader knows it; on other members it is 0.
    pub feature_level: u64,
    /// The member's problem, as a human-readable phrase that follows its name: "is behind".
    /// Empty if there is none. Only the leader knows it; on other members it is empty.
    pub problem: String,
    /// It is a learner that was a voter until the group was recovered. It gets its vote back once
    /// it has the state, and so does its node if that returns with an empty data directory.
    pub awaits_vote: bool,
}

/// Whether a member votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(i32)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum MemberRole {
    /// Votes.
    Voter = 0,
    /// Receives all entries but does not vote.
    Learner = 1,
    /// Still votes. The membership change in progress demotes or removes it.
    Outgoing = 2,
    /// Experimental: votes and keeps the log, but has no state machine. See `witness`.
    Witness = 3,
}
