//! Generated from core/src/types/status.rs by `make generate`: edit that file.

use libraft::{GroupStatus, Leader, Member, NodeStatus};

use crate::error;
use crate::flat::Writer;

pub fn node_status(writer: &mut Writer, status: &NodeStatus) {
    writer.text(&status.cluster);
    writer.long(status.node_id);
    writer.text(&status.incarnation.to_string());
    writer.long(status.boot_counter);
    writer.text(&status.address);
    writer.long(status.groups);
    writer.long(status.connected_peers);
    writer.long(status.refused_frames);
    writer.long(status.refused_connections);
    writer.long(status.journal_bytes);
    writer.long(status.checkpoint_bytes);
    writer.long(status.segments);
    writer.byte(u8::from(status.full));
    writer.optional(status.failure.as_ref(), error::write);
    writer.long(status.free_bytes);
    writer.long(status.free_bytes_min);
    writer.long(status.snapshot_bytes);
    writer.long(status.disk_wait_ms);
    writer.long(status.certificate_expires_seconds);
    writer.long(status.sending_snapshots);
    writer.long(status.waiting_snapshots);
    writer.long(status.sleeping_groups);
    writer.long(status.led_groups);
    writer.byte(u8::from(status.drained));
}

pub fn group_status(writer: &mut Writer, status: &GroupStatus) {
    writer.long(status.group_id);
    writer.long(status.raft_id);
    writer.text(&status.formation.to_string());
    writer.long(status.term);
    writer.long(status.first_index);
    writer.long(status.last_index);
    writer.long(status.commit_index);
    writer.long(status.applied_index);
    writer.long(status.snapshot_index);
    writer.long(status.pending_proposals);
    writer.long(status.pending_bytes);
    writer.optional(status.leader.as_ref(), leader);
    writer.int(status.role as i32);
    writer.optional(status.failure.as_ref(), error::write);
    writer.optional(status.warning.as_ref(), error::write);
    writer.long(status.received_snapshot_bytes);
    writer.long(status.received_snapshot_total_bytes);
    writer.long(status.compared_index);
    writer.long(status.machine_version);
    writer.long(status.feature_level);
    writer.long(status.failures_tolerated);
    writer.byte(u8::from(status.healthy));
    writer.byte(u8::from(status.can_stop));
    writer.text(&status.pending_change);
    writer.long(status.backup_index);
    writer.long(status.backup_age_ms);
    writer.optional(status.backup_failure.as_ref(), error::write);
    writer.byte(u8::from(status.has_predecessor));
}

pub fn leader(writer: &mut Writer, leader: &Leader) {
    writer.long(leader.node_id);
    writer.text(&leader.address);
}

pub fn member(writer: &mut Writer, member: &Member) {
    writer.long(member.raft_id);
    writer.long(member.node_id);
    writer.text(&member.incarnation.to_string());
    writer.text(&member.address);
    writer.int(member.role as i32);
    writer.long(member.match_index);
    writer.long(member.applied_index);
    writer.long(member.last_contact_ms);
    writer.long(member.sent_snapshot_bytes);
    writer.long(member.sent_snapshot_total_bytes);
    writer.long(member.different_at_index);
    writer.text(&member.text);
    writer.long(member.machine_version);
    writer.long(member.feature_level);
    writer.text(&member.problem);
}
