//! Sends requests to a running node.

use libraft::internals::control::{ControlAnswer, ControlRequest, ControlSession, GroupCommand};
use libraft::{Change, Store};
use serde_json::{Value, json};

use crate::failure::NodeError;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{listed, number, shown};
use crate::via::{Via, session};

/// Makes one request, and returns the content of its answer as JSON.
pub fn ask(via: &Via, request: ControlRequest) -> CliResult<Value> {
    ask_in(&*session(via)?, request)
}

pub fn ask_in(session: &ControlSession, request: ControlRequest) -> CliResult<Value> {
    let wants_metrics = matches!(request, ControlRequest::Metrics);
    let answer = session.ask(request).map_err(NodeError)?;
    // The metrics are one multi-line string, and contain nothing that a peer supplies.
    if wants_metrics && let ControlAnswer::Metrics(metrics) = &answer {
        return Ok(metrics.as_str().into());
    }
    let (_, mut content) = variant(serde_json::to_value(answer)?);
    escape(&mut content);
    Ok(content)
}

/// Has the leader of a group execute a command.
pub fn ask_leader(via: &Via, group_id: u64, command: GroupCommand) -> CliResult<Value> {
    ask(via, ControlRequest::ToLeader(group_id, command))
}

/// Makes a membership change, and waits until it is in effect.
pub fn submit(via: &Via, group_id: u64, steps: &[Change]) -> CliResult<Value> {
    ask(via, ControlRequest::Change { group_id, steps: steps.to_vec() })
}

/// The name and the content of a value of an enum.
pub fn variant(value: Value) -> (Value, Value) {
    let Value::Object(fields) = value else { return (value, json!({})) };
    fields.into_iter().next().map(|(name, content)| (name.into(), content)).unwrap_or_default()
}

/// The node and its health, with all of its groups.
pub fn whole_status(via: &Via) -> CliResult<Value> {
    let mut status = ask(via, ControlRequest::Node)?;
    status["groups"] = each_group(via)?.collect::<CliResult<_>>()?;
    Ok(status)
}

/// The same, with at most 16 groups.
pub fn summary(via: &Via) -> CliResult<Value> {
    ask(via, ControlRequest::Summary)
}

/// All groups of the node. Only one page of them is held at a time.
pub fn each_group(via: &Via) -> CliResult<impl Iterator<Item = CliResult<Value>>> {
    let session = session(via)?;
    let mut after = None;
    let mut page = Vec::new().into_iter();
    Ok(std::iter::from_fn(move || {
        if page.len() == 0 {
            page = match ask_in(&session, ControlRequest::Groups { after }) {
                Ok(Value::Array(groups)) => groups.into_iter(),
                other => return other.err().map(Err),
            };
        }
        let group = page.next()?;
        after = Some(number(&group["status"]["group_id"]));
        Some(Ok(group))
    }))
}

pub fn groups(status: &Value) -> &[Value] {
    status["groups"].as_array().map_or(&[], |groups| groups)
}

pub fn members_of(group: &Value) -> &[Value] {
    group["members"].as_array().map_or(&[], |members| members)
}

/// How many groups a node runs, of which its summary may list only some.
pub fn group_count(status: &Value) -> u64 {
    status["counts"]["groups"].as_u64().unwrap_or(groups(status).len() as u64)
}

pub fn runs_several_groups(via: &Via) -> CliResult<bool> {
    Ok(group_count(&summary(via)?) > 1)
}

/// Escapes every string of an answer for the terminal. Other members supply some of them, or
/// the whole answer.
fn escape(value: &mut Value) {
    match value {
        Value::String(text) if !is_plain(text) => *text = shown(text),
        Value::Array(values) => {
            for value in values.iter_mut() {
                escape(value);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                escape(field);
            }
        }
        _ => {}
    }
}

/// True of nearly all strings, of which the status of a large node has a million.
fn is_plain(text: &str) -> bool {
    text.len() <= 64 && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// The target group: the only one, if none is named.
pub fn group_id(target: &GroupTarget) -> CliResult<u64> {
    if let Some(group_id) = target.group {
        return Ok(group_id);
    }
    let status = summary(&target.target.via)?;
    let ids: Vec<u64> =
        groups(&status).iter().map(|group| number(&group["status"]["group_id"])).collect();
    let several = match (group_count(&status), &ids[..]) {
        (0, _) => return Err("no group runs on this node".into()),
        (1, [only]) => return Ok(*only),
        (count, _) if count == ids.len() as u64 => format!("the groups {}", listed(&ids)),
        (count, _) => format!("{count} groups"),
    };
    Err(format!("the node runs {several}: choose one with --group").into())
}

pub fn attach(group: &GroupTarget) -> CliResult<Store> {
    Ok(group.target.via.store(group_id(group)?)?)
}
