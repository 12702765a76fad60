//! The commands for a catalog.

mod arguments;
mod balance;
pub mod client;

use libraft::catalog::{CatalogGroup, CatalogRequest, GroupSpec};
use serde_json::{Value, json};

pub use self::arguments::CatalogSubcommand;

use self::client::{CatalogClient, is_on};
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{confirm, escaped, explain, listed, print_table, shown};

/// How much of a group's `data` a table shows.
const DATA_CHARS_MAX: usize = 40;

pub fn run(command: CatalogSubcommand) -> CliResult<()> {
    match command {
        CatalogSubcommand::Groups { target, node, evicted: true, .. } => {
            list_evicted(&target, node)
        }
        CatalogSubcommand::Groups { target, node, unsettled, .. } => list(&target, node, unsettled),
        CatalogSubcommand::Create {
            target,
            group,
            nodes,
            voters,
            data,
            machine_version,
            backup,
            empty,
        } => {
            let spec = GroupSpec::new(group, nodes)
                .with_voters(voters)
                .with_data(data.unwrap_or_default().into_encoded_bytes());
            let spec = GroupSpec { machine_version, backup: backup.unwrap_or_default(), ..spec };
            place(
                &target,
                &if empty { CatalogRequest::Override(spec) } else { CatalogRequest::Create(spec) },
            )
        }
        CatalogSubcommand::Move { target, group, from, to } => {
            place(&target, &CatalogRequest::Move { group_id: group, from, to })
        }
        CatalogSubcommand::SetMembers { target, group, nodes } => {
            place(&target, &CatalogRequest::SetMembers { group_id: group, members: nodes })
        }
        CatalogSubcommand::Rebalance(moving) => balance::rebalance(&moving),
        CatalogSubcommand::Retire { moving, node, cancel: false } => balance::retire(&moving, node),
        CatalogSubcommand::Retire { moving, node, .. } => {
            balance::cancel_retirement(&moving.target, node)
        }
        CatalogSubcommand::DeleteGroup { target, group, yes } => delete(&target, group, yes),
    }
}

fn list(target: &NodeTarget, node: Option<u64>, unsettled: bool) -> CliResult<()> {
    let mut groups = CatalogClient::connect(&target.via)?.list()?;
    let total = groups.len();
    groups.retain(|group| node.is_none_or(|node| is_on(group, node)));
    groups.retain(|group| !(unsettled && group.settled));
    if target.json {
        println!("{}", json!({ "groups": groups.iter().map(json_of).collect::<Vec<Value>>() }));
        return Ok(());
    }
    let names = ["GROUP", "GENERATION", "STATE", "MEMBERS", "LEAVING", "DATA"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    rows.extend(groups.iter().map(|group| {
        vec![
            group.group_id.to_string(),
            group.generation.to_string(),
            state_of(group).to_string(),
            listed(&group.members),
            listed(&group.leaving),
            short_data(&group.data),
        ]
    }));
    match (groups.len(), total) {
        (0, 0) => println!("the catalog has no group"),
        (0, _) => println!("none of the catalog's {total} groups matches"),
        _ => print_table(&rows),
    }
    for group in groups.iter().filter(|group| !group.problem.is_empty()) {
        println!("* group {}: {}", group.group_id, shown(&group.problem));
    }
    Ok(())
}

fn list_evicted(target: &NodeTarget, node: Option<u64>) -> CliResult<()> {
    let mut replicas = CatalogClient::connect(&target.via)?.call(&CatalogRequest::ListEvicted)?;
    replicas.retain(|replica| node.is_none_or(|node| is_on(replica, node)));
    if target.json {
        let json_of = |CatalogGroup { group_id, generation, leaving, .. }: &CatalogGroup| {
            let node_id = leaving.first();
            json!({ "node_id": node_id, "group_id": group_id, "generation": generation })
        };
        println!("{}", json!({ "evicted": replicas.iter().map(json_of).collect::<Vec<Value>>() }));
        return Ok(());
    }
    let mut rows = vec![["NODE", "GROUP", "GENERATION", "DATA"].map(str::to_string).to_vec()];
    rows.extend(replicas.iter().map(|it| {
        vec![
            listed(&it.leaving),
            it.group_id.to_string(),
            it.generation.to_string(),
            short_data(&it.data),
        ]
    }));
    if replicas.is_empty() {
        println!("no replica waits to be deleted");
    } else {
        print_table(&rows);
    }
    Ok(())
}

/// Makes a call that ends when its group has settled.
fn place(target: &NodeTarget, request: &CatalogRequest) -> CliResult<()> {
    for group in CatalogClient::connect(&target.via)?.call(request)? {
        if target.json {
            println!("{}", json_of(&group));
        } else {
            println!("group {} has the voters {}", group.group_id, listed(&group.members));
        }
    }
    Ok(())
}

fn delete(target: &NodeTarget, group_id: u64, yes: bool) -> CliResult<()> {
    let catalog = CatalogClient::connect(&target.via)?;
    let Some(group) = catalog.list()?.into_iter().find(|it| it.group_id == group_id) else {
        // This fails, once an earlier deletion is complete.
        return catalog.call(&CatalogRequest::Delete(group_id, 0)).map(drop);
    };
    let say = |line: &str| explain(target.json, line);
    let data = if group.data.is_empty() {
        String::new()
    } else {
        format!(" ('{}')", short_data(&group.data))
    };
    if group.lost {
        say(&format!(
            "Group {group_id}{data} is lost. Once it is deleted, `restore --all` omits it."
        ));
    } else {
        say(&format!("Group {group_id}{data} has replicas on the nodes {}.", nodes_of(&group)));
        say(
            "Each of them deletes its log, its snapshots and its state for good. Only backups stay.",
        );
    }
    if !yes && !confirm(&group_id.to_string())? {
        return Err("nothing was deleted".into());
    }
    catalog.call(&CatalogRequest::Delete(group_id, group.generation))?;
    if target.json {
        println!("{}", json!({ "group_id": group_id, "generation": group.generation }));
    } else {
        println!("group {group_id} is deleted; a node that is down follows when it returns");
    }
    Ok(())
}

fn state_of(group: &CatalogGroup) -> &'static str {
    if group.lost {
        "lost"
    } else if group.settled {
        "settled"
    } else {
        "unsettled"
    }
}

fn nodes_of(group: &CatalogGroup) -> String {
    listed(&[&group.members[..], &group.leaving].concat())
}

pub fn short_data(data: &[u8]) -> String {
    let data = escaped(data);
    match data.char_indices().nth(DATA_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &data[..end]),
        None => data,
    }
}

/// `data` that is not UTF-8 is in hexadecimal, under another name.
fn json_of(group: &CatalogGroup) -> Value {
    let CatalogGroup { group_id, generation, members, leaving, settled, problem, data, lost } =
        group;
    let mut object = json!({
        "group_id": group_id,
        "generation": generation,
        "members": members,
        "leaving": leaving,
        "settled": settled,
        "lost": lost,
        "problem": problem,
    });
    match std::str::from_utf8(data) {
        Ok(text) => object["data"] = text.into(),
        Err(_) => object["data_hex"] = format!("{data:x}").into(),
    }
    object
}
