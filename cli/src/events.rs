//! `raftctl events`.

use libraft::GroupEvent;
use libraft::internals::control::{ControlAnswer, ControlRequest};
use serde_json::{Value, json};

use crate::failure::{NodeError, unexpected};
use crate::result::CliResult;
use crate::status::role_name;
use crate::target::NodeTarget;
use crate::text::{size, utc};
use crate::via::session;

pub fn show(target: &NodeTarget, follow: bool) -> CliResult<()> {
    let session = session(&target.via)?;
    let mut after = 0;
    loop {
        let request = ControlRequest::Events { after, wait: follow };
        let ControlAnswer::Events(events) = session.ask(request).map_err(NodeError)? else {
            return Err(unexpected().into());
        };
        for past in events {
            after = past.number;
            if target.json {
                let mut object = json!(past);
                object["what"] = json_of(&past.event);
                println!("{object}");
            } else {
                let at = utc(past.at_seconds);
                println!("{at}  group {}: {}", past.group_id, describe(&past.event));
            }
        }
        if !follow {
            return Ok(());
        }
    }
}

/// One object with the name of the event and its fields, which serde would nest.
fn json_of(event: &GroupEvent) -> Value {
    let (name, fields) = match json!(event) {
        Value::Object(variant) => variant.into_iter().next().unwrap_or_default(),
        name => return json!({ "event": name }),
    };
    let mut object = json!({ "event": name });
    for (field, value) in fields.as_object().into_iter().flatten() {
        object[field] = value.clone();
    }
    object
}

fn describe(event: &GroupEvent) -> String {
    match *event {
        GroupEvent::Role { role, term } => {
            format!("this node is a {} in term {term}", role_name(role))
        }
        GroupEvent::Leader { node_id: None, term } => format!("there is no leader in term {term}"),
        GroupEvent::Leader { node_id: Some(node), term } => {
            format!("node {node} leads in term {term}")
        }
        GroupEvent::Membership { index } => format!("the membership changed at index {index}"),
        GroupEvent::SnapshotTaken { index, bytes } => format!("took {}", snapshot(index, bytes, 0)),
        GroupEvent::SnapshotInstalled { index } => {
            format!("restored the state from a snapshot at index {index}")
        }
        GroupEvent::Failed => "out of service on this node; `raftctl status` says why".to_string(),
        GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => {
            format!("sends node {node_id} {}", snapshot(index, bytes, total_bytes))
        }
        GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => {
            format!("receives from node {node_id} {}", snapshot(index, bytes, total_bytes))
        }
        GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => {
            let snapshot = snapshot(index, bytes, total_bytes);
            format!("no progress with node {node_id} in the transfer of {snapshot}")
        }
        GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
            let snapshot = snapshot(index, bytes, total_bytes);
            format!("the connection to node {node_id} was lost during {snapshot}: {code}")
        }
        GroupEvent::Warning => {
            "a warning was raised, changed or cleared; see `raftctl status`".to_string()
        }
        GroupEvent::StateDiffers { node_id, index } => {
            format!("node {node_id} has a different state from the others at index {index}")
        }
        GroupEvent::LeaderStart { .. } | GroupEvent::LeaderStop { .. } => {
            json_of(event).to_string()
        }
    }
}

/// `total_bytes` is 0 if it is unknown.
fn snapshot(index: u64, bytes: u64, total_bytes: u64) -> String {
    let of = if total_bytes == 0 { String::new() } else { format!(" of {}", size(total_bytes)) };
    format!("the snapshot at index {index} ({}{of})", size(bytes))
}
