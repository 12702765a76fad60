//! `raftctl inspect`, `verify`, `forget-group` and `lift-mark`: work on the directory of a stopped
//! node.

use libraft::NodeOptions;
use libraft::stopped::{ReadOnlyNode, StoppedGroup, StoppedNode};
use serde_json::{Value, json};

use crate::failure::CheckResult;
use crate::os::become_owner_of;
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::StoppedTarget;
use crate::text::{explain, print_table, shown, size};

pub fn open(target: &StoppedTarget) -> CliResult<StoppedNode> {
    become_owner_of(&target.directory.join("identity"))?;
    Ok(StoppedNode::open(&options(target))?)
}

pub fn open_for_reading(target: &StoppedTarget) -> CliResult<ReadOnlyNode> {
    Ok(ReadOnlyNode::open(&options(target))?)
}

fn options(target: &StoppedTarget) -> NodeOptions {
    NodeOptions {
        directory: target.directory.clone(),
        log_directory: target.log_directory.clone(),
        snapshot_directory: target.snapshot_directory.clone(),
        ..NodeOptions::default()
    }
}

pub fn inspect(target: &StoppedTarget) -> CliResult<()> {
    let node = open_for_reading(target)?;
    let identity = node.identity().clone();
    let groups = node.groups()?;
    let mark = node.mark()?.map(|mark| mark.to_string());
    let undeleted = node.undeleted_states();
    // Drop it before printing: a closed pipe kills this process, which would leave the
    // temporary files behind.
    drop(node);
    if target.json {
        let groups: Vec<Value> = groups.iter().map(json_of).collect();
        let incarnation = identity.incarnation.to_string();
        let cluster = &identity.cluster;
        let node_id = identity.node_id;
        println!(
            "{}",
            json!({ "cluster": cluster, "node_id": node_id, "incarnation": incarnation, "mark": mark, "groups": groups, "undeleted_states": undeleted })
        );
    } else {
        println!("node {} of cluster '{}', stopped", identity.node_id, shown(&identity.cluster));
        print(&groups);
        for group_id in undeleted {
            println!(
                "! group {group_id} is deleted here, but the program has yet to delete its state"
            );
        }
        if let Some(mark) = mark {
            println!("! the directory is marked, and the node does not start: {mark}");
        }
    }
    Ok(())
}

fn print(groups: &[StoppedGroup]) {
    let names = ["GROUP", "TERM", "ENTRIES", "COMMITTED", "LAST ENTRY", "SNAPSHOT", "VOTERS"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    let have_generations = groups.iter().any(|group| group.generation != 0);
    if have_generations {
        rows[0].extend(["GENERATION", "FORMATION"].map(str::to_string));
    }
    for group in groups {
        let first = group.first_index;
        let last = group.last_index;
        let snapshot =
            group.snapshots.last().map(|(index, bytes)| format!("{index} ({})", size(*bytes)));
        let mut row = vec![
            group.group_id.to_string(),
            group.term.to_string(),
            if last < first { "-".to_string() } else { format!("{first} to {last}") },
            group.commit_index.to_string(),
            position(group),
            snapshot.unwrap_or_else(|| "-".to_string()),
            voters(group),
        ];
        match group.generation {
            _ if !have_generations => {}
            0 => row.extend(["-", "-"].map(str::to_string)),
            generation => row.extend([generation.to_string(), group.formation.to_string()]),
        }
        rows.push(row);
    }
    match groups.len() {
        0 => println!("it holds no group"),
        _ => print_table(&rows),
    }
    for warning in groups.iter().filter_map(missing_snapshot) {
        println!("{warning}");
    }
    for group in groups.iter().filter(|group| !group.former_formations.is_empty()) {
        let times = group.former_formations.len();
        println!(
            "group {} was recovered from the loss of its majority, {times} times",
            group.group_id
        );
    }
}

/// A warning, if the directory lacks the snapshot from which the group would start.
fn missing_snapshot(group: &StoppedGroup) -> Option<String> {
    group.lacks_snapshot.then(|| {
        format!(
            "! the log of group {} begins at index {}, and no snapshot here covers the entries \
             before it: this node has lost its state, unless its program has a `snapshot_storage`",
            group.group_id, group.first_index
        )
    })
}

/// The position to compare across nodes: the highest term wins, and then the highest index.
fn position(group: &StoppedGroup) -> String {
    format!("{}.{}", group.last_term, group.last_index)
}

fn voters(group: &StoppedGroup) -> String {
    let voters = group
        .members
        .iter()
        .filter(|m| matches!(m.role, libraft::MemberRole::Voter | libraft::MemberRole::Witness));
    let ids: Vec<String> = voters.map(|member| member.node_id.to_string()).collect();
    if ids.is_empty() { "-".to_string() } else { ids.join(", ") }
}

fn json_of(group: &StoppedGroup) -> Value {
    let member = |member: &libraft::Member| {
        let address = &member.address;
        let incarnation = member.incarnation.to_string();
        let role = format!("{:?}", member.role).to_lowercase();
        json!({ "node_id": member.node_id, "role": role, "address": address, "incarnation": incarnation })
    };
    let snapshot = |(index, bytes): &(u64, u64)| json!({ "index": index, "bytes": bytes });
    let former: Vec<String> = group.former_formations.iter().map(ToString::to_string).collect();
    json!({
        "group_id": group.group_id,
        "generation": group.generation,
        "raft_id": group.raft_id,
        "formation": group.formation.to_string(),
        "former_formations": former,
        "term": group.term,
        "commit_index": group.commit_index,
        "first_index": group.first_index,
        "last_index": group.last_index,
        "last_term": group.last_term,
        "members": group.members.iter().map(member).collect::<Vec<Value>>(),
        "snapshots": group.snapshots.iter().map(snapshot).collect::<Vec<Value>>(),
        "lacks_snapshot": group.lacks_snapshot,
    })
}

pub fn verify(target: &StoppedTarget) -> CliResult<()> {
    let node = open_for_reading(target)?;
    let progress = Progress::reading();
    let mut damage = node.verify(&mut |read| progress.set_position(read));
    let bytes = progress.position();
    drop(progress);
    // Metadata that cannot be read is damage too, and must not hide the rest of the report.
    let groups = node.groups().unwrap_or_else(|error| {
        damage.push(error);
        Vec::new()
    });
    let warnings: Vec<String> = groups.iter().filter_map(missing_snapshot).collect();
    drop(node);
    if target.json {
        let damage: Vec<&str> = damage.iter().map(|error| error.message.as_str()).collect();
        println!("{}", json!({ "verified_bytes": bytes, "damage": damage, "warnings": warnings }));
    } else {
        for error in damage.iter() {
            println!("{}", shown(&error.message));
        }
        for warning in &warnings {
            println!("{warning}");
        }
    }
    match damage.len() {
        0 if target.json => Ok(()),
        0 => {
            let what = if warnings.is_empty() { "nothing" } else { "none of that" };
            println!("{} of entries and snapshots were read, and {what} is damaged", size(bytes));
            Ok(())
        }
        1 => Err(CheckResult("one part is damaged".into()).into()),
        count => Err(CheckResult(format!("{count} parts are damaged")).into()),
    }
}

pub fn forget(target: &StoppedTarget, group_id: u64, force: bool) -> CliResult<()> {
    let mut node = open(target)?;
    node.forget_group(group_id, force)?;
    node.close()?;
    if target.json {
        println!("{}", json!({ "group_id": group_id }));
    } else {
        println!("the node holds nothing of group {group_id} any more");
    }
    Ok(())
}

pub fn lift_mark(target: &StoppedTarget, force: bool) -> CliResult<()> {
    let mut node = open(target)?;
    let mark = node.mark()?;
    if let Some(mark) = mark {
        let risk = "If that is true, the node lacks what its groups rely on, and they can lose acknowledged writes";
        explain(target.json, &format!("the directory is marked: {mark}. {risk}."));
        if !force {
            node.close()?;
            return Err("nothing was changed. If its groups have a leader without this node, see \
                        docs/runbooks/node-is-refused.md. Repeat this with --force only if the member was wrong"
                .into());
        }
        node.lift_mark()?;
    }
    node.close()?;
    if target.json {
        println!("{}", json!({ "lifted": mark.is_some() }));
    } else if mark.is_some() {
        println!("the mark is lifted; a member that remembers more of this node marks it again");
    } else {
        println!("the directory is not marked");
    }
    Ok(())
}
