//! Generated from core/src/types/event.rs by `make generate`: edit that file.

use libraft::ids::GroupId;
use libraft::GroupEvent;

/// This replica's role changed. See `role` and `term`.
pub const LIBRAFT_EVENT_ROLE: i32 = 1;
/// The group has a new leader, or none that this replica knows of. See `node_id` and `term`.
pub const LIBRAFT_EVENT_LEADER: i32 = 2;
/// A new membership has taken effect. See `index`.
pub const LIBRAFT_EVENT_MEMBERSHIP: i32 = 3;
/// This node took a snapshot of its state machine. See `index` and `bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_TAKEN: i32 = 4;
/// This node restored its state machine from a snapshot that another member sent. See `index`.
pub const LIBRAFT_EVENT_SNAPSHOT_INSTALLED: i32 = 5;
/// The group is out of service on this node. The group's status says why.
pub const LIBRAFT_EVENT_FAILED: i32 = 6;
/// This node is sending a snapshot to another node. The event is emitted at the start of the
/// transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
/// `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_SENDING: i32 = 7;
/// This node is receiving a snapshot from another node. The event is emitted at the start of the
/// transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
/// `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_RECEIVING: i32 = 8;
/// The warning in the group's status appeared, changed or disappeared. A warning is a problem that
/// keeps this replica from working normally.
pub const LIBRAFT_EVENT_WARNING: i32 = 9;
/// A snapshot transfer to or from this node has made no progress for 10 seconds. It continues if
/// the other node responds within `snapshot_transfer_timeout_ms`. See `node_id`, `index`, `bytes`
/// and `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_STALLED: i32 = 10;
/// A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
/// from the data already received. See `node_id`, `index`, `bytes`, `total_bytes` and `code`.
pub const LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED: i32 = 11;
/// This member's state differs from that of other members after applying the same entries. If no
/// majority has equal states, the event is emitted for each member. See
/// `state_comparison_interval_ms`. See `node_id` and `index`.
pub const LIBRAFT_EVENT_STATE_DIFFERS: i32 = 12;

/// Something that happened to a group on this node. Fields that do not belong to this kind of event
/// are zero.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_event {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// The group's id.
    pub group_id: u64,
    /// One of LIBRAFT_EVENT_... A newer library may send others: ignore them.
    pub kind: i32,
    /// The replica's new role. One of LIBRAFT_ROLE_...
    pub role: i32,
    /// The current term.
    pub term: u64,
    /// The index that the event is about: the snapshot's, the one since which the membership is in
    /// force, or the one at which states were compared.
    pub index: u64,
    /// The leader; the node that sends or receives the snapshot; or the one whose state differs. 0
    /// if there is none.
    pub node_id: u64,
    /// The size of the snapshot; during a transfer, the bytes sent or received so far.
    pub bytes: u64,
    /// The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub total_bytes: u64,
    /// The cause. The log of the process has the message. One of LIBRAFT_ERR_...
    pub code: i32,
    /// Zero.
    pub reserved0: i32,
}

impl libraft_event {
    pub fn new(group_id: GroupId, event: &GroupEvent) -> libraft_event {
        let mut raw = libraft_event {
            size: size_of::<libraft_event>(),
            group_id,
            kind: 0,
            role: 0,
            term: 0,
            index: 0,
            node_id: 0,
            bytes: 0,
            total_bytes: 0,
            code: 0,
            reserved0: 0,
        };
        match *event {
            GroupEvent::Role { role, term } => {
                raw.kind = LIBRAFT_EVENT_ROLE;
                raw.role = role as i32;
                raw.term = term;
            }
            GroupEvent::Leader { node_id, term } => {
                raw.kind = LIBRAFT_EVENT_LEADER;
                raw.node_id = node_id.unwrap_or(0);
                raw.term = term;
            }
            GroupEvent::Membership { index } => {
                raw.kind = LIBRAFT_EVENT_MEMBERSHIP;
                raw.index = index;
            }
            GroupEvent::SnapshotTaken { index, bytes } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_TAKEN;
                raw.index = index;
                raw.bytes = bytes;
            }
            GroupEvent::SnapshotInstalled { index } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_INSTALLED;
                raw.index = index;
            }
            GroupEvent::Failed => {
                raw.kind = LIBRAFT_EVENT_FAILED;
            }
            GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_SENDING;
                raw.node_id = node_id;
                raw.index = index;
                raw.bytes = bytes;
                raw.total_bytes = total_bytes;
            }
            GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_RECEIVING;
                raw.node_id = node_id;
                raw.index = index;
                raw.bytes = bytes;
                raw.total_bytes = total_bytes;
            }
            GroupEvent::Warning => {
                raw.kind = LIBRAFT_EVENT_WARNING;
            }
            GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_STALLED;
                raw.node_id = node_id;
                raw.index = index;
                raw.bytes = bytes;
                raw.total_bytes = total_bytes;
            }
            GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED;
                raw.node_id = node_id;
                raw.index = index;
                raw.bytes = bytes;
                raw.total_bytes = total_bytes;
                raw.code = code.number();
            }
            GroupEvent::StateDiffers { node_id, index } => {
                raw.kind = LIBRAFT_EVENT_STATE_DIFFERS;
                raw.node_id = node_id;
                raw.index = index;
            }
        }
        raw
    }
}
