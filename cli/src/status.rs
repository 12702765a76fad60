//! `raftctl status`, `health`, `metrics` and `events`.

use std::path::Path;
use std::process::ExitCode;

use serde_json::{json, Value};

use crate::arguments::Target;
use crate::ask::{ask, lines};
use crate::bench::Outcome;
use crate::members;
use crate::text::{number, print_table, size, text, utc};

pub fn show(target: &Target) -> Outcome<()> {
    let status = ask(&target.directory, &["status"])?;
    match target.json {
        true => println!("{status}"),
        false => print(&status),
    }
    Ok(())
}

pub fn print(status: &Value) {
    let node = &status["node"];
    println!(
        "node {} of cluster '{}' at {}, {} other nodes connected",
        node["node_id"],
        text(&node["cluster"]),
        text(&node["address"]),
        node["connected_peers"]
    );
    println!(
        "disk: {} free, {} log, {} snapshots",
        size(number(&node["free_bytes"])),
        size(number(&node["journal_bytes"]) + number(&node["checkpoint_bytes"])),
        size(number(&node["snapshot_bytes"]))
    );
    let mut rows =
        vec![["GROUP", "ROLE", "LEADER", "TERM", "COMMITTED", "APPLIED", "SNAPSHOT", "MEMBERS"]
            .map(str::to_string)
            .to_vec()];
    for group in groups(status) {
        let (members, group) = (group["members"].as_array().map_or(0, Vec::len), &group["status"]);
        rows.push(vec![
            group["group_id"].to_string(),
            text(&group["role"]).to_string(),
            group["leader"]["node_id"].as_u64().map_or("-".to_string(), |node| node.to_string()),
            group["term"].to_string(),
            group["commit_index"].to_string(),
            group["applied_index"].to_string(),
            group["snapshot_index"].to_string(),
            members.to_string(),
        ]);
    }
    match rows.len() {
        1 => println!("no group runs on this node"),
        _ => print_table(&rows),
    }
    for group in groups(status) {
        for line in members::feature_levels(group).into_iter().chain(members::held_back(group)) {
            println!("group {}: {line}", group["status"]["group_id"]);
        }
    }
    for problem in problems(status) {
        println!("! {problem}");
    }
}

fn groups(status: &Value) -> &[Value] {
    status["groups"].as_array().map_or(&[], |groups| groups)
}

/// What keeps the node or a group from working, as sentences.
fn problems(status: &Value) -> Vec<String> {
    let node = &status["node"];
    let mut problems = Vec::new();
    if let Some(failure) = node["failure"]["message"].as_str() {
        problems.push(format!("the node is out of service: {failure}"));
    }
    if node["full"] == true {
        problems.push(format!(
            "the disk is full: new entries are refused until {} are free",
            size(number(&node["free_bytes_min"]))
        ));
    }
    if number(&node["disk_wait_ms"]) >= 1000 {
        problems.push(format!("the disk has not answered for {} ms", node["disk_wait_ms"]));
    }
    for group in groups(status) {
        let group = &group["status"];
        let id = &group["group_id"];
        if let Some(failure) = group["failure"]["message"].as_str() {
            problems.push(format!("group {id} is out of service here: {failure}"));
            continue;
        }
        if let Some(warning) = group["warning"]["message"].as_str() {
            problems.push(format!("group {id}: {warning}"));
        }
        if let Some(progress) = snapshot_progress(group) {
            problems.push(format!("group {id} is behind, and receives a snapshot: {progress}"));
        }
        if group["leader"].is_null() {
            problems
                .push(format!("group {id} has no leader that this node knows: nobody can write"));
        }
    }
    problems
}

/// How much of a snapshot has arrived, if the replica receives one.
fn snapshot_progress(group: &Value) -> Option<String> {
    let bytes = number(&group["received_snapshot_bytes"]);
    match number(&group["received_snapshot_total_bytes"]) {
        0 => (bytes > 0).then(|| format!("{} so far", size(bytes))),
        total_bytes => Some(format!("{} of {}", size(bytes), size(total_bytes))),
    }
}

/// Prints what is wrong. Nothing is wrong if the exit code is 0.
pub fn health(target: &Target) -> Outcome<ExitCode> {
    let problems = problems(&ask(&target.directory, &["status"])?);
    if target.json {
        println!("{}", json!({ "healthy": problems.is_empty(), "problems": problems }));
    } else if problems.is_empty() {
        println!("the node and its groups work");
    }
    if !target.json {
        problems.iter().for_each(|problem| println!("{problem}"));
    }
    Ok(if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

pub fn metrics(target: &Target) -> Outcome<()> {
    let metrics = ask(&target.directory, &["metrics"])?;
    match target.json {
        true => println!("{metrics}"),
        false => print!("{}", text(&metrics)),
    }
    Ok(())
}

pub fn events(target: &Target, follow: bool) -> Outcome<()> {
    let words: &[&str] = if follow { &["events", "0", "follow"] } else { &["events", "0"] };
    for event in lines(&target.directory, words)? {
        let event = event?;
        if target.json {
            println!("{event}");
            continue;
        }
        let (what, at) = (&event["what"], utc(number(&event["at_seconds"])));
        println!("{at}  group {}: {}", event["group_id"], sentence(what));
    }
    Ok(())
}

/// What happened, for people. An event that this version does not know is shown as it came.
fn sentence(what: &Value) -> String {
    let moved = || {
        let (bytes, total) = (number(&what["bytes"]), number(&what["total_bytes"]));
        let of = if total == 0 { String::new() } else { format!(" of {}", size(total)) };
        format!("the snapshot at index {} ({}{of})", what["index"], size(bytes))
    };
    let (node, index) = (&what["node_id"], &what["index"]);
    match text(&what["event"]) {
        "role" => format!("this node is a {} in term {}", text(&what["role"]), what["term"]),
        "leader" if node.is_null() => format!("there is no leader in term {}", what["term"]),
        "leader" => format!("node {node} leads in term {}", what["term"]),
        "membership" => format!("the membership changed at index {index}"),
        "snapshot_taken" => format!("took {}", moved()),
        "snapshot_installed" => format!("restored the state from a snapshot at index {index}"),
        "failed" => "out of service on this node; `raftctl status` says why".to_string(),
        "snapshot_sending" => format!("sends node {node} {}", moved()),
        "snapshot_receiving" => format!("receives from node {node} {}", moved()),
        "snapshot_stalled" => format!("nothing moves between here and node {node} of {}", moved()),
        "snapshot_interrupted" => {
            format!(
                "node {node} and this one lost each other during {}: {}",
                moved(),
                text(&what["code"])
            )
        }
        "warning" => "a warning came, changed or went; see `raftctl status`".to_string(),
        "state_differs" => {
            format!("node {node} has another state than the others at index {index}")
        }
        _ => what.to_string(),
    }
}

/// The directory in the form that another process understands.
pub fn absolute(path: &Path) -> Outcome<String> {
    let path = std::path::absolute(path)?;
    Ok(path.to_str().ok_or("the path must be UTF-8")?.to_string())
}
