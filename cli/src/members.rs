//! `raftctl members`, and the commands that change the membership.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use libraft::internals::control::{ControlAnswer, GroupCommand, GroupDetails};
use libraft::{Change, Code, GroupStatus, Member, MemberRole, Role, Uuid};
use serde_json::json;

use crate::all_groups;
use crate::ask::{ask_leader, group_id, print_entry, runs_several_groups, submit, view};
use crate::catalog::client::CatalogClient;
use crate::failure::{NodeError, unexpected};
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{confirm, explain, print_json, print_table, shown, size};
use crate::via::Via;

/// How long `set-address` tries to connect to the new address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub fn show(group: &GroupTarget) -> CliResult<()> {
    if group.group.is_none() && runs_several_groups(&group.target.via)? {
        return all_groups::members(&group.target);
    }
    let found = of_group(group)?;
    if group.target.json {
        print_json(json!(found));
    } else {
        print(&found);
    }
    Ok(())
}

pub fn of_group(group: &GroupTarget) -> CliResult<GroupDetails> {
    view(&group.target.via, group_id(group)?)
}

pub fn print(group: &GroupDetails) {
    let GroupDetails { status, members, .. } = group;
    let group_id = status.group_id;
    let why_unknown = |why| println!("group {group_id}, without each member's progress: {why}");
    match &status.leader {
        None => why_unknown("this node knows no leader"),
        Some(leader) if status.role == Role::Leader => println!(
            "group {group_id}, led by node {}; voters that may still fail: {}",
            leader.node_id, status.failures_tolerated
        ),
        Some(_) if status.failure.is_some() => why_unknown("it is out of service on this node"),
        Some(_) => why_unknown("the node that it knew as the leader has not answered"),
    }
    let have_texts = members.iter().any(|member| !member.text.is_empty());
    let names =
        ["NODE", "ROLE", "NOT RECEIVED", "NOT APPLIED", "LAST HEARD", "SNAPSHOT", "ADDRESS"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    if have_texts {
        rows[0].push("SAYS".to_string());
    }
    for member in members {
        let mut row = row(status, member);
        if have_texts {
            row.push(member.text.clone());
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

fn row(status: &GroupStatus, member: &Member) -> Vec<String> {
    let leads = status.role == Role::Leader;
    let is_leader = status.leader.as_ref().is_some_and(|it| it.node_id == member.node_id);
    let behind = |index| {
        if leads { status.last_index.saturating_sub(index).to_string() } else { "-".to_string() }
    };
    let is_unknown = member.feature_level == 0 && member.match_index == 0;
    let mark = if member.problem.is_empty() { "" } else { "*" };
    vec![
        member.node_id.to_string(),
        format!("{}{mark}", role_of(member)),
        behind(member.match_index),
        behind(member.applied_index),
        match (leads, is_leader) {
            (true, false) if is_unknown => "not yet".to_string(),
            (true, false) => format!("{} ms ago", member.last_contact_ms),
            _ => "-".to_string(),
        },
        match (member.sent_snapshot_bytes, member.sent_snapshot_total_bytes) {
            (0, 0) => "-".to_string(),
            (sent, 0) => size(sent),
            (sent, total) => format!("{} of {}", size(sent), size(total)),
        },
        member.address.clone(),
    ]
}

fn role_of(member: &Member) -> &'static str {
    match member.role {
        _ if member.awaits_vote => "returning",
        MemberRole::Voter => "voter",
        MemberRole::Learner => "learner",
        MemberRole::Outgoing => "outgoing",
        MemberRole::Witness => "witness",
    }
}

/// The problem of each unhealthy member.
pub fn member_problems(group: &GroupDetails) -> Vec<String> {
    let mut problems = Vec::new();
    for member in group.members.iter().filter(|member| !member.problem.is_empty()) {
        let problem = format!("node {} {}", member.node_id, shown(&member.problem));
        // A node may have two members.
        if !problems.contains(&problem) {
            problems.push(problem);
        }
    }
    problems
}

/// The unhealthy members and the pending changes.
pub fn remarks(group: &GroupDetails) -> Vec<String> {
    let mut remarks = member_problems(group);
    if !group.status.pending_change.is_empty() {
        remarks.push(format!("pending: {}", shown(&group.status.pending_change)));
    }
    remarks
}

/// The feature level of the group, and that of each member. Only the leader knows them.
pub fn feature_levels(GroupDetails { status, members, .. }: &GroupDetails) -> Option<String> {
    if status.role != Role::Leader {
        return None;
    }
    let of_member = |member: &Member| match member.feature_level {
        0 => format!("node {} has not reported", member.node_id),
        level => format!("node {} has {level}", member.node_id),
    };
    let levels: Vec<String> = members.iter().map(of_member).collect();
    Some(format!("uses feature level {}; {}", status.feature_level, levels.join(", ")))
}

/// What the newest members support but the group does not use yet, and which members it is waiting
/// for. Only the leader knows the feature levels.
pub fn pending_upgrades(GroupDetails { status, members, .. }: &GroupDetails) -> Vec<String> {
    let mut lines = Vec::new();
    let versions = Vec::from_iter(members.iter().map(|it| (it.node_id, it.machine_version)));
    if let Some((version, older)) = upgrade(status.machine_version, &versions) {
        lines.push(format!("version {version} of the state machine waits for {older}"));
    }
    // Feature levels begin at 1: 0 means that the member has not reported one.
    let reported = members.iter().filter(|member| member.feature_level > 0);
    let levels = Vec::from_iter(reported.map(|it| (it.node_id, it.feature_level)));
    if let Some((level, older)) = upgrade(status.feature_level, &levels) {
        lines.push(format!("feature level {level} of libraft waits for {older}"));
    }
    lines
}

/// The newest version of any node, if it is above the active one, and the nodes that lack it.
fn upgrade(active: u64, versions: &[(u64, u64)]) -> Option<(u64, String)> {
    let newest = versions.iter().map(|(_, version)| *version).max()?;
    let older = versions.iter().filter(|(_, version)| *version < newest);
    let older = Vec::from_iter(older.map(|(node, version)| format!("node {node} (has {version})")));
    // If all members have it, the next entry activates it.
    (newest > active && !older.is_empty()).then(|| (newest, older.join(", ")))
}

fn change(group: &GroupTarget, steps: &[Change], done: &str) -> CliResult<()> {
    let changed = submit(&group.target.via, group_id(group)?, steps)?;
    print_entry(&group.target, changed, |index| format!("{done}, since index {index}"))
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
pub fn has_voters_place(member: &Member) -> bool {
    member.role != MemberRole::Learner || member.awaits_vote
}

/// A node has two members for a while, after it has returned with an empty directory.
pub fn members_of(group: &GroupDetails, node_id: u64) -> Vec<&Member> {
    group.members.iter().filter(|member| member.node_id == node_id).collect()
}

/// The change that replaces a voter of the group that was `found`.
pub fn replacement(
    found: &GroupDetails,
    old: u64,
    new: u64,
    address: &str,
) -> CliResult<[Change; 2]> {
    let of_node = members_of(found, old);
    if let [earlier, later] = of_node[..]
        && old == new
        && later.role != MemberRole::Learner
    {
        let regain = if earlier.role == MemberRole::Learner {
            format!(", and then `raftctl promote {old}`")
        } else {
            String::new()
        };
        let [earlier, later] = [earlier, later].map(|member| member.incarnation.to_string());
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
        if found.status.leader.is_none() {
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
    let incarnation = if old == new { leaving.incarnation } else { Uuid::NIL };
    Ok([Change::add_voter(new, address), Change::remove(old).of(incarnation)])
}

pub fn set_address(group: &GroupTarget, node: u64, address: &str) -> CliResult<()> {
    let via = &group.target.via;
    let is_for_all =
        group.group.is_none() && (runs_several_groups(via)? || CatalogClient::find(via)?.is_some());
    let members = if is_for_all {
        all_groups::set_address(&group.target, node, address)?
    } else {
        let steps = [Change::set_address(node, address)];
        change(group, &steps, &format!("node {node} has the address {address}"))?;
        of_group(group).map(|found| found.members).unwrap_or_default()
    };
    // Neither is an error: an address may be set before the node moves, and two nodes
    // may swap theirs.
    let other = members.iter().find(|member| member.node_id != node && member.address == address);
    match (other, connect(address)) {
        (Some(other), _) => eprintln!("warning: node {} has this address too", other.node_id),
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
        Err(error) => Err(error),
        Ok(ControlAnswer::Effects { count }) => Ok(count),
        Ok(_) => Err(unexpected().into()),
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
    let sentence = |_| format!("group {group_id} skips entry {index}: start the programs again");
    print_entry(&group.target, skipped, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node_id: u64, machine_version: u64, feature_level: u64) -> Member {
        Member {
            raft_id: node_id,
            node_id,
            incarnation: Uuid::NIL,
            address: String::new(),
            role: MemberRole::Voter,
            match_index: 0,
            applied_index: 0,
            last_contact_ms: 0,
            sent_snapshot_bytes: 0,
            sent_snapshot_total_bytes: 0,
            different_at_index: 0,
            text: String::new(),
            machine_version,
            feature_level,
            problem: String::new(),
            awaits_vote: false,
        }
    }

    fn group(members: [Member; 3]) -> GroupDetails {
        let status = GroupStatus { machine_version: 2, feature_level: 1, ..GroupStatus::default() };
        GroupDetails { status, members: members.into(), generation: 0, backup_interval_ms: 0 }
    }

    #[test]
    fn what_another_member_supplies_is_escaped() {
        let troubled = Member { problem: "a\u{1b}[2J".to_string(), ..member(2, 2, 1) };
        let mut group = group([member(1, 2, 1), troubled.clone(), troubled]);
        group.status.pending_change = "b\nc".to_string();
        assert_eq!(remarks(&group), ["node 2 a\\u{1b}[2J", "pending: b\\nc"]);
    }

    #[test]
    fn members_that_are_too_old_for_something_new_are_named() {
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
