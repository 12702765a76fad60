//! `raftctl members`, and the commands that change the membership.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use libraft::internals::control::GroupCommand;
use libraft::{Change, Code, Uuid};
use serde_json::Value;

use crate::all_groups;
use crate::ask::{ask_leader, group_id, members_of, runs_several_groups, submit};
use crate::catalog::client::CatalogClient;
use crate::failure::NodeError;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{confirm, explain, number, print_table, size, text};
use crate::via::Via;

/// How long `set-address` tries to connect to the new address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub fn show(group: &GroupTarget) -> CliResult<()> {
    if group.group.is_none() && runs_several_groups(&group.target.via)? {
        return all_groups::members(&group.target);
    }
    let found = of_group(group)?;
    if group.target.json {
        println!("{found}");
    } else {
        print(&found);
    }
    Ok(())
}

pub fn of_group(group: &GroupTarget) -> CliResult<Value> {
    ask_leader(&group.target.via, group_id(group)?, GroupCommand::View)
}

pub fn print(group: &Value) {
    let status = &group["status"];
    let members = members_of(group);
    let leads = status["role"] == "leader";
    if leads {
        let leader = &status["leader"]["node_id"];
        let tolerated = failures_tolerated(status);
        println!(
            "group {}, led by node {leader}; voters that may still fail: {tolerated}",
            status["group_id"]
        );
    } else {
        let why = match &status["leader"]["node_id"] {
            Value::Null => "this node knows no leader".to_string(),
            _ if !status["failure"].is_null() => "it is out of service on this node".to_string(),
            _ => "the node that it knew as the leader has not answered".to_string(),
        };
        println!("group {}, without each member's progress: {why}", status["group_id"]);
    }
    let last_index = number(&status["last_index"]);
    let have_texts = members.iter().any(|member| !text(&member["text"]).is_empty());
    let names =
        ["NODE", "ROLE", "NOT RECEIVED", "NOT APPLIED", "LAST HEARD", "SNAPSHOT", "ADDRESS"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    if have_texts {
        rows[0].push("SAYS".to_string());
    }
    for member in members {
        let is_leader = leads && member["node_id"] == status["leader"]["node_id"];
        let behind = |index: &Value| {
            if leads {
                last_index.saturating_sub(number(index)).to_string()
            } else {
                "-".to_string()
            }
        };
        let sent = number(&member["sent_snapshot_bytes"]);
        let total = number(&member["sent_snapshot_total_bytes"]);
        let is_unknown = member["feature_level"] == 0 && member["match_index"] == 0;
        let mut row = vec![
            member["node_id"].to_string(),
            match text(&member["problem"]) {
                "" => role_of(member).to_string(),
                _ => format!("{}*", role_of(member)),
            },
            behind(&member["match_index"]),
            behind(&member["applied_index"]),
            match (leads, is_leader) {
                (true, false) if is_unknown => "not yet".to_string(),
                (true, false) => format!("{} ms ago", member["last_contact_ms"]),
                _ => "-".to_string(),
            },
            match (sent, total) {
                (0, 0) => "-".to_string(),
                (sent, 0) => size(sent),
                (sent, total) => format!("{} of {}", size(sent), size(total)),
            },
            text(&member["address"]).to_string(),
        ];
        if have_texts {
            row.push(text(&member["text"]).to_string());
        }
        rows.push(row);
    }
    print_table(&rows);
    for line in pending_upgrades(group).iter() {
        println!("{line}");
    }
    for line in remarks(group).iter() {
        println!("* {line}");
    }
}

/// How many more voters may fail, if a leader has reported it.
pub fn failures_tolerated(status: &Value) -> String {
    match status["failures_tolerated"].as_u64() {
        Some(count) if !status["leader"].is_null() => count.to_string(),
        _ => "-".to_string(),
    }
}

/// The problem of each unhealthy member.
pub fn member_problems(group: &Value) -> Vec<String> {
    let members = group["members"].as_array().into_iter().flatten();
    let member_problems = members.filter(|member| !text(&member["problem"]).is_empty());
    let describe =
        |member: &Value| format!("node {} {}", member["node_id"], text(&member["problem"]));
    let mut problems: Vec<String> = member_problems.map(describe).collect();
    // A node may have two members.
    let mut seen = std::collections::BTreeSet::new();
    problems.retain(|problem| seen.insert(problem.clone()));
    problems
}

/// The unhealthy members and the pending changes.
pub fn remarks(group: &Value) -> Vec<String> {
    let pending = Some(text(&group["status"]["pending_change"])).filter(|text| !text.is_empty());
    member_problems(group)
        .into_iter()
        .chain(pending.map(|change| format!("pending: {change}")))
        .collect()
}

/// The feature level of the group, and that of each member. Only the leader knows them.
pub fn feature_levels(group: &Value) -> Option<String> {
    let status = &group["status"];
    if status["role"] != "leader" {
        return None;
    }
    let members = group["members"].as_array()?;
    let of_member = |member: &Value| match number(&member["feature_level"]) {
        0 => format!("node {} has not reported", member["node_id"]),
        level => format!("node {} has {level}", member["node_id"]),
    };
    let levels: Vec<String> = members.iter().map(of_member).collect();
    Some(format!("uses feature level {}; {}", status["feature_level"], levels.join(", ")))
}

/// What the newest members support but the group does not use yet, and which members it is waiting
/// for. Only the leader knows the feature levels.
pub fn pending_upgrades(group: &Value) -> Vec<String> {
    let status = &group["status"];
    let members = members_of(group);
    let mut lines = Vec::new();
    for (field, what) in [
        ("machine_version", "version {} of the state machine"),
        ("feature_level", "feature level {} of libraft"),
    ] {
        let newest = members.iter().map(|member| number(&member[field])).max().unwrap_or(0);
        if newest <= number(&status[field]) {
            continue;
        }
        // Feature levels begin at 1: 0 means that the member has not reported one.
        let has_said = |member: &&Value| field != "feature_level" || number(&member[field]) > 0;
        let older =
            members.iter().filter(has_said).filter(|member| number(&member[field]) < newest);
        let older: Vec<String> = older
            .map(|member| format!("node {} (has {})", member["node_id"], member[field]))
            .collect();
        // If all members have it, the next entry activates it.
        if !older.is_empty() {
            let what = what.replace("{}", &newest.to_string());
            lines.push(format!("{what} waits for {}", older.join(", ")));
        }
    }
    lines
}

/// The incarnation of a member in an answer.
pub fn incarnation_of(member: &Value) -> Uuid {
    text(&member["incarnation"]).parse().unwrap_or_default()
}

fn change(group: &GroupTarget, steps: &[Change], done: &str) -> CliResult<()> {
    let changed = submit(&group.target.via, group_id(group)?, steps)?;
    if group.target.json {
        println!("{changed}");
    } else {
        println!("{done}, since index {}", changed["index"]);
    }
    Ok(())
}

pub fn add(group: &GroupTarget, node: u64, address: &str, learner: bool) -> CliResult<()> {
    let (step, role) = if learner {
        (Change::add_learner(node, address), "learner")
    } else {
        (Change::add_voter(node, address), "voter")
    };
    change(group, &[step], &format!("node {node} is a {role}"))
}

pub fn promote(group: &GroupTarget, node: u64) -> CliResult<()> {
    change(group, &[Change::promote(node)], &format!("node {node} is a voter"))
}

pub fn remove(
    group: &GroupTarget,
    node: u64,
    incarnation: Option<&str>,
    force: bool,
) -> CliResult<()> {
    let named = incarnation.filter(|it| !it.is_empty()).map(str::parse).transpose()?;
    let steps = [Change { force, ..Change::remove(node).of(named.unwrap_or(Uuid::NIL)) }];
    let done = match incarnation {
        Some(incarnation) => format!("incarnation {incarnation} of node {node} is not a member"),
        None => format!("node {node} is not a member"),
    };
    change(group, &steps, &done)
}

pub fn replace(group: &GroupTarget, old: u64, new: u64, address: &str) -> CliResult<()> {
    let steps = replacement(&of_group(group)?, old, new, address)?;
    change(group, &steps, &format!("node {new} has taken the place of node {old}"))
}

/// Whether a member votes, or is to get its vote back after a recovery.
pub fn has_voters_place(member: &Value) -> bool {
    member["role"] != "learner" || member["awaits_vote"] == true
}

fn role_of(member: &Value) -> &str {
    if member["awaits_vote"] == true { "returning" } else { text(&member["role"]) }
}

/// The change that replaces a voter of the group that was `found`.
pub fn replacement(found: &Value, old: u64, new: u64, address: &str) -> CliResult<[Change; 2]> {
    let of_node: Vec<_> =
        members_of(found).iter().filter(|member| member["node_id"] == old).collect();
    if let [earlier, later] = of_node[..]
        && old == new
        && later["role"] != "learner"
    {
        let regain = if earlier["role"] == "learner" {
            format!(", and then `raftctl promote {old}`")
        } else {
            String::new()
        };
        let [earlier, later] = [earlier, later].map(|member| text(&member["incarnation"]));
        // The member of a forgotten group never comes back.
        let otherwise = if earlier.starts_with("00000000-0000-0000") {
            String::new()
        } else {
            format!(", or, if the earlier directory is back, `--incarnation {later}`{regain}")
        };
        return Err(format!("node {old} has two members, and the later one votes already. Remove the member that does not run: `raftctl remove {old} --incarnation {earlier}`{otherwise}. If the node was emptied again, run the first command, and then repeat this one").into());
    }
    let leaving = of_node.iter().find(|member| has_voters_place(member)).or(of_node.first());
    let Some(leaving) = leaving else {
        if found["status"]["leader"].is_null() {
            let message = "this node knows no leader of the group: `raftctl health` says why. Run \
                           the command on a healthy member";
            return Err(message.into());
        }
        return Err(format!("node {old} is not a member of the group").into());
    };
    if !has_voters_place(leaving) {
        let add = format!("`raftctl add {new} {address} --learner`");
        let steps = if old == new {
            format!(
                "`raftctl remove {old}`, and then {add}, if its directory was emptied or has \
                 forgotten the group. Otherwise `raftctl promote {old}` gives it a vote"
            )
        } else {
            format!(
                "{add}, and wait until `raftctl health` passes on node {new}. Then run \
                 `raftctl remove {old}` if `raftctl members` still lists it as a learner, or this \
                 command again if it has become a voter"
            )
        };
        return Err(
            format!("node {old} is a learner, and has no vote to hand over: run {steps}").into()
        );
    }
    // The id of a node that replaces itself is ambiguous. Any other leaves with all its members.
    let incarnation = if old == new { incarnation_of(leaving) } else { Uuid::NIL };
    Ok([Change::add_voter(new, address), Change::remove(old).of(incarnation)])
}

pub fn set_address(group: &GroupTarget, node: u64, address: &str) -> CliResult<()> {
    let via = &group.target.via;
    let is_for_all =
        group.group.is_none() && (runs_several_groups(via)? || CatalogClient::find(via)?.is_some());
    let found = if is_for_all {
        all_groups::set_address(&group.target, node, address)?
    } else {
        let steps = [Change::set_address(node, address)];
        change(group, &steps, &format!("node {node} has the address {address}"))?;
        of_group(group).unwrap_or_default()
    };
    // Neither is an error: an address may be set before the node moves, and two nodes
    // may swap theirs.
    let mut members = found["members"].as_array().into_iter().flatten();
    let other = members.find(|member| member["node_id"] != node && member["address"] == address);
    match (other, connect(address)) {
        (Some(other), _) => eprintln!("warning: node {} has this address too", other["node_id"]),
        (None, Err(error)) => eprintln!("warning: no node can be reached there now: {error}"),
        (None, Ok(())) => {}
    }
    Ok(())
}

fn connect(address: &str) -> io::Result<()> {
    let mut outcome = Err(io::ErrorKind::NotFound.into());
    for candidate in address.to_socket_addrs()? {
        outcome =
            outcome.or_else(|_| TcpStream::connect_timeout(&candidate, CONNECT_TIMEOUT).map(drop));
    }
    outcome
}

pub fn transfer(group: &GroupTarget, node: u64) -> CliResult<()> {
    let group_id = group_id(group)?;
    ask_leader(&group.target.via, group_id, GroupCommand::Transfer(node))?;
    if group.target.json {
        println!("{{}}");
    } else {
        println!("node {node} leads group {group_id}");
    }
    Ok(())
}

/// A leader of 1.0.0-rc.2 does not know the question, and its group has no effects.
fn count_effects(via: &Via, group_id: u64, index: u64) -> CliResult<u64> {
    match ask_leader(via, group_id, GroupCommand::CountEffects(index)) {
        Err(error) if matches!(error.downcast_ref(), Some(NodeError(it)) if it.code == Code::NewerFormat) => {
            Ok(0)
        }
        answer => Ok(number(&answer?["count"])),
    }
}

pub fn skip(group: &GroupTarget, index: u64, yes: bool) -> CliResult<()> {
    let group_id = group_id(group)?;
    let say = |line: &str| explain(group.target.json, line);
    let voided = count_effects(&group.target.via, group_id, index)?;
    if voided > 0 {
        say(&format!(
            "Later effects that were computed from entry {index}, and are lost with it: {voided}."
        ));
    }
    if !yes {
        say(&format!(
            "No member of group {group_id} will ever apply entry {index}: the write that it holds is lost."
        ));
        say("If a new version of the program can apply it, install that instead.");
        if !confirm(&index.to_string())? || !confirm("skip")? {
            return Err("nothing was changed".into());
        }
    }
    let skipped = ask_leader(&group.target.via, group_id, GroupCommand::Skip(index))?;
    if group.target.json {
        println!("{skipped}");
    } else {
        println!("group {group_id} skips entry {index}: start the programs again");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn members_that_are_too_old_for_something_new_are_named() {
        let member = |node_id: u64, machine_version: u64, feature_level: u64| json!({ "node_id": node_id, "machine_version": machine_version, "feature_level": feature_level });
        let group = |members: [Value; 3]| json!({ "status": { "machine_version": 2, "feature_level": 1 }, "members": members });
        let mixed = group([member(1, 3, 2), member(2, 2, 2), member(3, 3, 1)]);
        assert_eq!(
            pending_upgrades(&mixed),
            [
                "version 3 of the state machine waits for node 2 (has 2)",
                "feature level 2 of libraft waits for node 3 (has 1)"
            ]
        );
        let with_dead_node = group([member(1, 2, 2), member(2, 2, 2), member(3, 2, 0)]);
        assert!(pending_upgrades(&with_dead_node).is_empty());
        assert!(
            pending_upgrades(&group([member(1, 2, 1), member(2, 2, 1), member(3, 2, 1)]))
                .is_empty()
        );
    }
}
