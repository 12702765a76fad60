//! Generated from core/src/types/status.rs by `make generate`: edit that file.

use std::ffi::c_char;

use libraft::{GroupStatus, NodeStatus};

use crate::boundary::{self, SizeFirst};
use crate::error::LIBRAFT_OK;

/// The group is forming or starting, or this node waits to be added.
pub const LIBRAFT_ROLE_FORMING: i32 = 0;
/// Follows a leader.
pub const LIBRAFT_ROLE_FOLLOWER: i32 = 1;
/// Asks the other voters whether they would vote for it.
pub const LIBRAFT_ROLE_PRE_CANDIDATE: i32 = 2;
/// Asks the other voters for their votes.
pub const LIBRAFT_ROLE_CANDIDATE: i32 = 3;
/// Leads the group.
pub const LIBRAFT_ROLE_LEADER: i32 = 4;
/// Receives all entries but does not vote.
pub const LIBRAFT_ROLE_LEARNER: i32 = 5;
/// Stopped: by the program, by a failure, or because it was removed from the group.
pub const LIBRAFT_ROLE_STOPPED: i32 = 6;

/// Votes.
pub const LIBRAFT_MEMBER_VOTER: i32 = 0;
/// Receives all entries but does not vote.
pub const LIBRAFT_MEMBER_LEARNER: i32 = 1;
/// Still votes. The membership change in progress demotes or removes it.
pub const LIBRAFT_MEMBER_OUTGOING: i32 = 2;

/// The status of a node. Begin with libraft_node_status_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_node_status {
    /// The size of this struct in bytes; set by libraft_node_status_init.
    pub size: usize,
    /// The cluster's name. Ends with a NUL.
    pub cluster: [c_char; 264],
    /// This node's id.
    pub node_id: u64,
    /// Identifies this data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: [u8; 16],
    /// How many times the data directory has been opened.
    pub boot_counter: u64,
    /// The address that other nodes connect to, with the actual port. Ends with a NUL.
    pub address: [c_char; 264],
    /// How many groups run on this node.
    pub groups: u64,
    /// How many other nodes are connected now.
    pub connected_peers: u64,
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
    /// Whether new entries are refused because the disk is full. 1 for yes, 0 for no.
    pub full: i32,
    /// The error that put the whole node out of service, if there is one. One of LIBRAFT_ERR_...,
    /// or LIBRAFT_OK. libraft_node_failure has it in full.
    pub failure_code: i32,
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
    /// Whether the node keeps leadership away from itself: see `drain`. 1 for yes, 0 for no.
    pub drained: i32,
    /// Zero.
    pub reserved0: i32,
}

// SAFETY: integers only, the size first.
unsafe impl SizeFirst for libraft_node_status {
    const NAME: &'static str = "libraft_node_status";
    const FIRST_SIZE: usize = std::mem::offset_of!(libraft_node_status, node_id);
}

impl From<&NodeStatus> for libraft_node_status {
    fn from(status: &NodeStatus) -> libraft_node_status {
        libraft_node_status {
            size: 0,
            cluster: boundary::fixed_text(&status.cluster),
            node_id: status.node_id,
            incarnation: status.incarnation.0,
            boot_counter: status.boot_counter,
            address: boundary::fixed_text(&status.address),
            groups: status.groups,
            connected_peers: status.connected_peers,
            refused_frames: status.refused_frames,
            refused_connections: status.refused_connections,
            journal_bytes: status.journal_bytes,
            checkpoint_bytes: status.checkpoint_bytes,
            segments: status.segments,
            full: i32::from(status.full),
            failure_code: status.failure.as_ref().map_or(LIBRAFT_OK, |error| error.code.number()),
            free_bytes: status.free_bytes,
            free_bytes_min: status.free_bytes_min,
            snapshot_bytes: status.snapshot_bytes,
            disk_wait_ms: status.disk_wait_ms,
            certificate_expires_seconds: status.certificate_expires_seconds,
            sending_snapshots: status.sending_snapshots,
            waiting_snapshots: status.waiting_snapshots,
            sleeping_groups: status.sleeping_groups,
            led_groups: status.led_groups,
            drained: i32::from(status.drained),
            reserved0: 0,
        }
    }
}

/// The status of a group's replica on this node. The term and the indexes are 0 until the group has
/// read its log, shortly after its start. Begin with libraft_group_status_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_status {
    /// The size of this struct in bytes; set by libraft_group_status_init.
    pub size: usize,
    /// The group's id.
    pub group_id: u64,
    /// This replica's number within the group, which is never reused. 0 while the node waits to be
    /// added.
    pub raft_id: u64,
    /// Identifies this formation of the group. A group that is formed again gets a new one. Zero
    /// while the group forms.
    pub formation: [u8; 16],
    /// The current term.
    pub term: u64,
    /// The index of the first entry in the log.
    pub first_index: u64,
    /// The index of the last entry in the log.
    pub last_index: u64,
    /// The index of the last committed entry, as far as this replica knows.
    pub commit_index: u64,
    /// The index up to which the state machine has applied the log.
    pub applied_index: u64,
    /// The index of the newest snapshot; 0 if there is none.
    pub snapshot_index: u64,
    /// How many calls of this node to the group are pending: proposals, reads and others.
    pub pending_proposals: u64,
    /// Bytes of the pending proposals.
    pub pending_bytes: u64,
    /// The leader's node id; 0 if it is not known.
    pub leader_node_id: u64,
    /// The address that the leader advertises to its peers; empty if it is not known.
    pub leader_address: [c_char; 264],
    /// The role of this replica in the group. One of LIBRAFT_ROLE_...
    pub role: i32,
    /// The error that stopped the group on this node, if there is one. One of LIBRAFT_ERR_..., or
    /// LIBRAFT_OK. libraft_group_failure has it in full.
    pub failure_code: i32,
    /// A problem that keeps this replica from working normally, if there is one. The replica keeps
    /// running, and the warning clears when the problem is resolved. One of LIBRAFT_ERR_..., or
    /// LIBRAFT_OK. libraft_group_warning has it in full.
    pub warning_code: i32,
    /// Zero.
    pub reserved0: i32,
    /// How many bytes of a snapshot this node has received from another member so far. 0 if no
    /// transfer is in progress.
    pub received_snapshot_bytes: u64,
    /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub received_snapshot_total_bytes: u64,
    /// The last index at which the states of all members were compared and found equal. 0 if there
    /// is none.
    pub compared_index: u64,
    /// The active version of the state machine: see `machine_version`.
    pub machine_version: u64,
    /// The feature level of the group: which extensions of the log and message formats it uses. It
    /// rises when the group first needs a newer one, and every member's libraft supports it.
    pub feature_level: u64,
    /// How many more voters may fail before the group becomes unavailable, as last reported by the
    /// leader. 0 if there is no leader.
    pub failures_tolerated: u64,
    /// Whether this replica is in service: it is a member, has a working leader, has caught up, and
    /// has no warning. If not, the node's health gives the reason. 1 for yes, 0 for no.
    pub healthy: i32,
    /// Whether the group remains available if this replica stops now. False for a voter that knows
    /// no leader. 1 for yes, 0 for no.
    pub can_stop: i32,
    /// A human-readable description of the membership changes that were requested on this node or
    /// initiated by it, and of what they are waiting for. Empty if there are none. Only a leader
    /// has any. Ends with a NUL.
    pub pending_change: [c_char; 264],
    /// The index of the newest backup in `backup_to` that was verified. Only the leader knows it;
    /// on other members it is 0.
    pub backup_index: u64,
    /// How long ago a verified backup in `backup_to` was last known to hold the current state, in
    /// milliseconds. It stays low while the group is idle. If no backup is known, this is the time
    /// since the member became the leader. Only the leader knows it; on other members it is 0.
    pub backup_age_ms: u64,
    /// Why the last scheduled backup or prune failed, if it did. It is retried. Only the leader
    /// knows it. One of LIBRAFT_ERR_..., or LIBRAFT_OK. libraft_group_backup_failure has it in
    /// full.
    pub backup_failure_code: i32,
    /// Whether this formation began with a restore or a recovery. An earlier formation may then
    /// have acknowledged entries that this one lacks. False until the replica knows its members. 1
    /// for yes, 0 for no.
    pub has_predecessor: i32,
}

// SAFETY: integers only, the size first.
unsafe impl SizeFirst for libraft_group_status {
    const NAME: &'static str = "libraft_group_status";
    const FIRST_SIZE: usize = std::mem::offset_of!(libraft_group_status, raft_id);
}

impl From<&GroupStatus> for libraft_group_status {
    fn from(status: &GroupStatus) -> libraft_group_status {
        libraft_group_status {
            size: 0,
            group_id: status.group_id,
            raft_id: status.raft_id,
            formation: status.formation.0,
            term: status.term,
            first_index: status.first_index,
            last_index: status.last_index,
            commit_index: status.commit_index,
            applied_index: status.applied_index,
            snapshot_index: status.snapshot_index,
            pending_proposals: status.pending_proposals,
            pending_bytes: status.pending_bytes,
            leader_node_id: status.leader.as_ref().map_or(0, |leader| leader.node_id),
            leader_address: boundary::fixed_text(
                status.leader.as_ref().map_or("", |leader| &leader.address),
            ),
            role: status.role as i32,
            failure_code: status.failure.as_ref().map_or(LIBRAFT_OK, |error| error.code.number()),
            warning_code: status.warning.as_ref().map_or(LIBRAFT_OK, |error| error.code.number()),
            reserved0: 0,
            received_snapshot_bytes: status.received_snapshot_bytes,
            received_snapshot_total_bytes: status.received_snapshot_total_bytes,
            compared_index: status.compared_index,
            machine_version: status.machine_version,
            feature_level: status.feature_level,
            failures_tolerated: status.failures_tolerated,
            healthy: i32::from(status.healthy),
            can_stop: i32::from(status.can_stop),
            pending_change: boundary::fixed_text(&status.pending_change),
            backup_index: status.backup_index,
            backup_age_ms: status.backup_age_ms,
            backup_failure_code: status
                .backup_failure
                .as_ref()
                .map_or(LIBRAFT_OK, |error| error.code.number()),
            has_predecessor: i32::from(status.has_predecessor),
        }
    }
}
