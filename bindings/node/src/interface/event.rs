//! Generated from core/src/types/event.rs by `make generate`: edit that file.

use libraft::GroupEvent;
use napi_derive::napi;

use super::status::role_name;

/// What a kind of event does not have is None, and then the object lacks it.
#[napi(object, object_from_js = false)]
#[derive(Default)]
pub struct NativeEvent {
    pub kind: &'static str,
    pub role: Option<&'static str>,
    pub term: Option<u64>,
    pub index: Option<u64>,
    pub node_id: Option<u64>,
    pub bytes: Option<f64>,
    pub total_bytes: Option<f64>,
    pub code: Option<String>,
}

impl From<GroupEvent> for NativeEvent {
    fn from(event: GroupEvent) -> NativeEvent {
        let nothing = NativeEvent::default();
        match event {
            GroupEvent::Role { role, term } => NativeEvent {
                kind: "role",
                role: Some(role_name(role)),
                term: Some(term),
                ..nothing
            },
            GroupEvent::Leader { node_id, term } => {
                NativeEvent { kind: "leader", node_id, term: Some(term), ..nothing }
            }
            GroupEvent::Membership { index } => {
                NativeEvent { kind: "membership", index: Some(index), ..nothing }
            }
            GroupEvent::SnapshotTaken { index, bytes } => NativeEvent {
                kind: "snapshot-taken",
                index: Some(index),
                bytes: Some(bytes as f64),
                ..nothing
            },
            GroupEvent::SnapshotInstalled { index } => {
                NativeEvent { kind: "snapshot-installed", index: Some(index), ..nothing }
            }
            GroupEvent::Failed => NativeEvent { kind: "failed", ..nothing },
            GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => NativeEvent {
                kind: "snapshot-sending",
                node_id: Some(node_id),
                index: Some(index),
                bytes: Some(bytes as f64),
                total_bytes: Some(total_bytes as f64),
                ..nothing
            },
            GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => NativeEvent {
                kind: "snapshot-receiving",
                node_id: Some(node_id),
                index: Some(index),
                bytes: Some(bytes as f64),
                total_bytes: Some(total_bytes as f64),
                ..nothing
            },
            GroupEvent::Warning => NativeEvent { kind: "warning", ..nothing },
            GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => NativeEvent {
                kind: "snapshot-stalled",
                node_id: Some(node_id),
                index: Some(index),
                bytes: Some(bytes as f64),
                total_bytes: Some(total_bytes as f64),
                ..nothing
            },
            GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
                NativeEvent {
                    kind: "snapshot-interrupted",
                    node_id: Some(node_id),
                    index: Some(index),
                    bytes: Some(bytes as f64),
                    total_bytes: Some(total_bytes as f64),
                    code: Some(code.to_string()),
                    ..nothing
                }
            }
            GroupEvent::StateDiffers { node_id, index } => NativeEvent {
                kind: "state-differs",
                node_id: Some(node_id),
                index: Some(index),
                ..nothing
            },
        }
    }
}
