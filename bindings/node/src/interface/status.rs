//! Generated from core/src/types/status.rs by `make generate`: edit that file.

use libraft::{GroupStatus, Member, MemberRole, NodeStatus, Role};
use napi_derive::napi;

use super::error::NativeLeader;
use crate::error::NativeError;

#[napi(object, object_from_js = false)]
pub struct NativeNodeStatus {
    pub cluster: String,
    pub node_id: u64,
    pub incarnation: String,
    pub boot_counter: f64,
    pub address: String,
    pub groups: f64,
    pub connected_peers: f64,
    pub refused_frames: f64,
    pub refused_connections: f64,
    pub journal_bytes: f64,
    pub checkpoint_bytes: f64,
    pub segments: f64,
    pub full: bool,
    pub failure: Option<NativeError>,
    pub free_bytes: f64,
    pub free_bytes_min: f64,
    pub snapshot_bytes: f64,
    pub disk_wait_ms: f64,
    pub certificate_expires_seconds: f64,
    pub sending_snapshots: f64,
    pub waiting_snapshots: f64,
    pub sleeping_groups: f64,
    pub led_groups: f64,
    pub drained: bool,
}

impl From<NodeStatus> for NativeNodeStatus {
    fn from(value: NodeStatus) -> NativeNodeStatus {
        NativeNodeStatus {
            cluster: value.cluster,
            node_id: value.node_id,
            incarnation: value.incarnation.to_string(),
            boot_counter: value.boot_counter as f64,
            address: value.address,
            groups: value.groups as f64,
            connected_peers: value.connected_peers as f64,
            refused_frames: value.refused_frames as f64,
            refused_connections: value.refused_connections as f64,
            journal_bytes: value.journal_bytes as f64,
            checkpoint_bytes: value.checkpoint_bytes as f64,
            segments: value.segments as f64,
            full: value.full,
            failure: value.failure.map(NativeError::from),
            free_bytes: value.free_bytes as f64,
            free_bytes_min: value.free_bytes_min as f64,
            snapshot_bytes: value.snapshot_bytes as f64,
            disk_wait_ms: value.disk_wait_ms as f64,
            certificate_expires_seconds: value.certificate_expires_seconds as f64,
            sending_snapshots: value.sending_snapshots as f64,
            waiting_snapshots: value.waiting_snapshots as f64,
            sleeping_groups: value.sleeping_groups as f64,
            led_groups: value.led_groups as f64,
            drained: value.drained,
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeGroupStatus {
    pub group_id: u64,
    pub raft_id: u64,
    pub formation: String,
    pub term: u64,
    pub first_index: u64,
    pub last_index: u64,
    pub commit_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub pending_proposals: f64,
    pub pending_bytes: f64,
    pub leader: Option<NativeLeader>,
    pub role: &'static str,
    pub failure: Option<NativeError>,
    pub warning: Option<NativeError>,
    pub received_snapshot_bytes: f64,
    pub received_snapshot_total_bytes: f64,
    pub compared_index: u64,
    pub machine_version: f64,
    pub feature_level: f64,
    pub failures_tolerated: f64,
    pub healthy: bool,
    pub can_stop: bool,
    pub pending_change: String,
    pub backup_index: u64,
    pub backup_age_ms: f64,
    pub backup_failure: Option<NativeError>,
    pub has_predecessor: bool,
}

impl From<GroupStatus> for NativeGroupStatus {
    fn from(value: GroupStatus) -> NativeGroupStatus {
        NativeGroupStatus {
            group_id: value.group_id,
            raft_id: value.raft_id,
            formation: value.formation.to_string(),
            term: value.term,
            first_index: value.first_index,
            last_index: value.last_index,
            commit_index: value.commit_index,
            applied_index: value.applied_index,
            snapshot_index: value.snapshot_index,
            pending_proposals: value.pending_proposals as f64,
            pending_bytes: value.pending_bytes as f64,
            leader: value.leader.map(NativeLeader::from),
            role: role_name(value.role),
            failure: value.failure.map(NativeError::from),
            warning: value.warning.map(NativeError::from),
            received_snapshot_bytes: value.received_snapshot_bytes as f64,
            received_snapshot_total_bytes: value.received_snapshot_total_bytes as f64,
            compared_index: value.compared_index,
            machine_version: value.machine_version as f64,
            feature_level: value.feature_level as f64,
            failures_tolerated: value.failures_tolerated as f64,
            healthy: value.healthy,
            can_stop: value.can_stop,
            pending_change: value.pending_change,
            backup_index: value.backup_index,
            backup_age_ms: value.backup_age_ms as f64,
            backup_failure: value.backup_failure.map(NativeError::from),
            has_predecessor: value.has_predecessor,
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeMember {
    pub raft_id: u64,
    pub node_id: u64,
    pub incarnation: String,
    pub address: String,
    pub role: &'static str,
    pub match_index: u64,
    pub applied_index: u64,
    pub last_contact_ms: f64,
    pub sent_snapshot_bytes: f64,
    pub sent_snapshot_total_bytes: f64,
    pub different_at_index: u64,
    pub text: String,
    pub machine_version: f64,
    pub feature_level: f64,
    pub problem: String,
}

impl From<Member> for NativeMember {
    fn from(value: Member) -> NativeMember {
        NativeMember {
            raft_id: value.raft_id,
            node_id: value.node_id,
            incarnation: value.incarnation.to_string(),
            address: value.address,
            role: member_role_name(value.role),
            match_index: value.match_index,
            applied_index: value.applied_index,
            last_contact_ms: value.last_contact_ms as f64,
            sent_snapshot_bytes: value.sent_snapshot_bytes as f64,
            sent_snapshot_total_bytes: value.sent_snapshot_total_bytes as f64,
            different_at_index: value.different_at_index,
            text: value.text,
            machine_version: value.machine_version as f64,
            feature_level: value.feature_level as f64,
            problem: value.problem,
        }
    }
}

pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Forming => "forming",
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Learner => "learner",
        Role::Stopped => "stopped",
    }
}

pub fn member_role_name(member_role: MemberRole) -> &'static str {
    match member_role {
        MemberRole::Voter => "voter",
        MemberRole::Learner => "learner",
        MemberRole::Outgoing => "outgoing",
    }
}
