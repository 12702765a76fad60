//! `raftctl call`: calls a method of a replicated object. docs/internals/formats.md has the format.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io::IsTerminal;
use std::time::{Duration, Instant, SystemTime};

use clap::Args;
use libraft::internals::printable::is_unprintable;
use libraft::{Code, Error, ProposeOptions};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::ask::group_id;
use crate::failure::NodeError;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::shown;
use crate::via::OF_QUESTIONS;

/// Experimental: call a command or a query of a replicated object, and print its result as JSON
///
/// A command is applied once, also through a failover. The exit code is 1 if the method raises an
/// exception, or if the call is refused or takes longer than --timeout, by default 10 s.
#[derive(Args)]
#[command(after_help = "Example:\n  raftctl call deposit ada 100 --keyword memo=rent")]
pub struct CallArguments {
    #[command(flatten)]
    group: GroupTarget,
    /// The name of the method
    method: String,
    /// Its arguments. Each is JSON, or else a string
    #[arg(allow_negative_numbers = true)]
    arguments: Vec<String>,
    /// An argument by its name
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = keyword)]
    keyword: Vec<String>,
    /// Makes it safe to repeat the command: a repetition prints the first result
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
}

/// The fields of a result. They stay text, which keeps large integers exact.
type Fields = HashMap<String, Box<RawValue>>;

pub fn run(call: &CallArguments, timeout: Option<Duration>) -> CliResult<()> {
    let started = Instant::now();
    let time_left = || timeout.unwrap_or(OF_QUESTIONS).saturating_sub(started.elapsed());
    let group_id = group_id(&call.group)?;
    let client = call.group.target.via.client()?;
    let data = encode(call)?;
    // The answer says whether the method is a command. So nothing is proposed to a state machine
    // of another kind, which an entry that it does not understand might stop.
    let answer = client.query(group_id, &data).timeout(time_left()).wait().map_err(NodeError)?;
    let mut fields = decode(&answer.result)?;
    let is_for_leader = fields.contains_key("ask_leader") && fields.contains_key("refused");
    if is_for_leader || field(&fields, "is_command") == true {
        let options = match &call.idempotency_key {
            Some(key) => ProposeOptions::new().with_idempotency_key(key),
            None => ProposeOptions::new().with_idempotent(true),
        };
        let proposal = client.propose_with(group_id, &data, options).timeout(time_left());
        fields = decode(&proposal.wait().map_err(NodeError)?.result)?;
    }
    if let Value::String(message) = field(&fields, "refused") {
        return Err(NodeError(Error::rejected(Code::EntryRefused, message)).into());
    }
    if fields.contains_key("error") {
        let error = field(&fields, "error");
        let [kind, message] = ["type", "message"].map(|name| error[name].as_str().unwrap_or(""));
        return Err(shown(&format!("{kind}: {message}")).into());
    }
    let value = fields.get("value").map_or("null", |value| value.get());
    if std::io::stdout().is_terminal() {
        println!("{}", value.replace(is_unprintable, "\u{fffd}"));
    } else {
        println!("{value}");
    }
    Ok(())
}

fn encode(call: &CallArguments) -> CliResult<String> {
    let method = json!(call.method);
    let args = Vec::from_iter(call.arguments.iter().map(|word| argument(word))).join(",");
    let kwargs = call.keyword.join(",");
    let time_ms = SystemTime::UNIX_EPOCH.elapsed()?.as_millis();
    let seed = RandomState::new().hash_one(time_ms) >> 11;
    let fields = format!(r#""method":{method},"args":[{args}],"kwargs":{{{kwargs}}}"#);
    Ok(format!(r#"{{{fields},"time_ms":{time_ms},"seed":{seed}}}"#))
}

fn argument(word: &str) -> String {
    match serde_json::from_str::<&RawValue>(word) {
        Ok(_) => word.to_string(),
        Err(_) => json!(word).to_string(),
    }
}

/// Returns a field of a JSON object.
fn keyword(word: &str) -> Result<String, &'static str> {
    let (name, value) = word.split_once('=').ok_or("must be NAME=VALUE")?;
    Ok(format!("{}:{}", json!(name), argument(value)))
}

fn decode(result: &[u8]) -> CliResult<Fields> {
    let known = ["value", "error", "refused"];
    match serde_json::from_slice::<Fields>(result) {
        Ok(fields) if fields.is_empty() || known.iter().any(|it| fields.contains_key(*it)) => {
            Ok(fields)
        }
        _ => Err("the group's state machine is not a replicated object".into()),
    }
}

fn field(fields: &Fields, name: &str) -> Value {
    fields.get(name).and_then(|value| serde_json::from_str(value.get()).ok()).unwrap_or_default()
}
