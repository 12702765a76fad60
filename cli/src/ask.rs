//! Sends requests to a running node.

use std::fmt;
use std::path::Path;

use libraft::control::{self, Answer};
use serde_json::Value;

use crate::arguments::GroupTarget;
use crate::status::groups;
use crate::text::{listed, number, shown, text};
use crate::Outcome;

/// Sends a request with a single answer. [`libraft::control`] defines the requests and answers.
pub fn ask(directory: &Path, words: &[&str]) -> Outcome<Value> {
    let first = lines(directory, words)?.next();
    first.ok_or("the node has closed the connection without an answer, so the outcome is unknown; its log may say why")?
}

/// The status of the node, with at most 16 of its groups. An older node sends all.
pub fn summary(directory: &Path) -> Outcome<Value> {
    match ask(directory, &["summary"]) {
        Err(error) if is_unknown_request(&*error) => ask(directory, &["status"]),
        answer => answer,
    }
}

pub fn is_unknown_request(error: &dyn std::error::Error) -> bool {
    error.to_string().contains("does not know the request")
}

/// How many groups a node runs, of which its `status` or `summary` may list only some.
pub fn group_count(status: &Value) -> u64 {
    status["counts"]["groups"].as_u64().unwrap_or(groups(status).len() as u64)
}

pub fn runs_several_groups(directory: &Path) -> Outcome<bool> {
    Ok(group_count(&summary(directory)?) > 1)
}

/// Sends a request whose answer has several lines.
pub fn lines(directory: &Path, words: &[&str]) -> Outcome<Lines> {
    Ok(Lines { is_metrics: words == ["metrics"], answer: control::ask(directory, words)? })
}

/// An error that a node has answered with: its `code`, `outcome` and `message`.
#[derive(Debug)]
pub struct NodeError(pub Value);

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(text(&self.0["message"]))
    }
}

impl std::error::Error for NodeError {}

pub struct Lines {
    is_metrics: bool,
    answer: Answer,
}

impl Iterator for Lines {
    type Item = Outcome<Value>;

    fn next(&mut self) -> Option<Outcome<Value>> {
        let line = self.answer.next()?;
        Some(line.map_err(Into::into).and_then(|line| {
            let mut value: Value = serde_json::from_str(&line)?;
            // The metrics are one multi-line string, and contain nothing that a peer supplies.
            if !self.is_metrics {
                escape(&mut value);
            }
            match value["error"]["message"].is_string() {
                true => Err(NodeError(value["error"].take()).into()),
                false => Ok(value),
            }
        }))
    }
}

/// Escapes every string of an answer for the terminal. Other members supply some of them, or
/// the whole answer.
fn escape(value: &mut Value) {
    match value {
        Value::String(text) if !is_plain(text) => *text = shown(text),
        Value::Array(values) => values.iter_mut().for_each(escape),
        Value::Object(fields) if fields.keys().all(|name| is_plain(name)) => {
            fields.values_mut().for_each(escape)
        }
        Value::Object(fields) => {
            *fields = std::mem::take(fields)
                .into_iter()
                .map(|(name, value)| (shown(&name), value))
                .collect();
            fields.values_mut().for_each(escape);
        }
        _ => {}
    }
}

/// True of nearly all strings, of which the status of a large node has a million.
fn is_plain(text: &str) -> bool {
    text.len() <= 64 && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// The target group: the only one, if none is named.
pub fn group_id(target: &GroupTarget) -> Outcome<String> {
    if let Some(group_id) = target.group {
        return Ok(group_id.to_string());
    }
    let status = summary(&target.target.directory)?;
    let ids: Vec<u64> =
        groups(&status).iter().map(|group| number(&group["status"]["group_id"])).collect();
    let several = match (group_count(&status), &ids[..]) {
        (0, _) => return Err("no group runs on this node".into()),
        (1, [only]) => return Ok(only.to_string()),
        (count, _) if count == ids.len() as u64 => format!("the groups {}", listed(&ids)),
        (count, _) => format!("{count} groups"),
    };
    Err(format!("the node runs {several}: choose one with --group").into())
}
