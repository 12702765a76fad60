//! Generated from core/src/types/event.rs by `make generate`: edit that file.

use libraft::GroupEvent;

use crate::flat::Writer;

pub fn group_event(writer: &mut Writer, event: &GroupEvent) {
    match *event {
        GroupEvent::Role { role, term } => {
            writer.int(1);
            writer.int(role as i32);
            writer.long(term);
        }
        GroupEvent::Leader { node_id, term } => {
            writer.int(2);
            writer.long(node_id.unwrap_or(0));
            writer.long(term);
        }
        GroupEvent::Membership { index } => {
            writer.int(3);
            writer.long(index);
        }
        GroupEvent::SnapshotTaken { index, bytes } => {
            writer.int(4);
            writer.long(index);
            writer.long(bytes);
        }
        GroupEvent::SnapshotInstalled { index } => {
            writer.int(5);
            writer.long(index);
        }
        GroupEvent::Failed => {
            writer.int(6);
        }
        GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => {
            writer.int(7);
            writer.long(node_id);
            writer.long(index);
            writer.long(bytes);
            writer.long(total_bytes);
        }
        GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => {
            writer.int(8);
            writer.long(node_id);
            writer.long(index);
            writer.long(bytes);
            writer.long(total_bytes);
        }
        GroupEvent::Warning => {
            writer.int(9);
        }
        GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => {
            writer.int(10);
            writer.long(node_id);
            writer.long(index);
            writer.long(bytes);
            writer.long(total_bytes);
        }
        GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
            writer.int(11);
            writer.long(node_id);
            writer.long(index);
            writer.long(bytes);
            writer.long(total_bytes);
            writer.int(code.number());
        }
        GroupEvent::StateDiffers { node_id, index } => {
            writer.int(12);
            writer.long(node_id);
            writer.long(index);
        }
    }
}
