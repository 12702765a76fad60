//! Sends requests to a running node.

use std::path::Path;

use libraft::control::{self, Answer};
use serde_json::Value;

use crate::arguments::GroupTarget;
use crate::bench::Outcome;
use crate::text::shown;

/// Sends a request with a single answer. [`libraft::control`] defines the requests and answers.
pub fn ask(directory: &Path, words: &[&str]) -> Outcome<Value> {
    let first = lines(directory, words)?.next();
    first.ok_or("the node has closed the connection without an answer, so the outcome is unknown; its log may say why")?
}

/// Sends a request whose answer has several lines.
pub fn lines(directory: &Path, words: &[&str]) -> Outcome<Lines> {
    Ok(Lines { is_metrics: words == ["metrics"], answer: control::ask(directory, words)? })
}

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
            match value["error"]["message"].as_str() {
                Some(message) => Err(message.to_string().into()),
                None => Ok(value),
            }
        }))
    }
}

/// Escapes every string of an answer for the terminal. Other members supply some of them, or
/// the whole answer.
fn escape(value: &mut Value) {
    match value {
        Value::String(text) => *text = shown(text),
        Value::Array(values) => values.iter_mut().for_each(escape),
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

/// The target group: the only one, if none is named.
pub fn group_id(target: &GroupTarget) -> Outcome<String> {
    if let Some(group_id) = target.group {
        return Ok(group_id.to_string());
    }
    let status = ask(&target.target.directory, &["status"])?;
    let groups = status["groups"].as_array().cloned().unwrap_or_default();
    let ids: Vec<String> =
        groups.iter().map(|group| group["status"]["group_id"].to_string()).collect();
    match &ids[..] {
        [only] => Ok(only.clone()),
        [] => Err("no group runs on this node".into()),
        several => {
            let message =
                format!("the node runs the groups {}: choose one with --group", several.join(", "));
            Err(message.into())
        }
    }
}
