//! `raftctl rebalance` and `raftctl retire`. Both plan from what the catalog has recorded, so a
//! command that is repeated does what is left.

use std::collections::BTreeMap;

use libraft::Change;
use libraft::catalog::{Availability, CatalogGroup, CatalogRequest, PlacementPlanner};
use serde_json::json;

use super::arguments::MoveArguments;
use super::client::{CatalogClient, is_on};
use crate::ask::{submit, view};
use crate::batch;
use crate::replace::{call, member, votes, wait_for_deletions};
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{explain, print_table, some_of};

pub fn rebalance(MoveArguments { target, concurrency }: &MoveArguments) -> CliResult<()> {
    let catalog = CatalogClient::connect(&target.via)?;
    let moved = carry_out(&catalog, catalog.availabilities()?, *concurrency)?;
    let groups = catalog.list()?;
    let mut rows = vec![["NODE", "REPLICAS", "STATE", "ZONE"].map(str::to_string).to_vec()];
    let mut nodes = Vec::new();
    let mut zones = catalog.zones()?.0;
    for (node_id, availability) in catalog.availabilities()? {
        let replicas = groups.iter().filter(|group| is_on(group, node_id)).count();
        let state = match availability {
            Availability::Available => "available",
            Availability::Away => "away",
            Availability::Retiring => "retiring",
        };
        let zone = zones.remove(&node_id).unwrap_or_default();
        rows.push(vec![node_id.to_string(), replicas.to_string(), state.to_string(), zone.clone()]);
        nodes.push(
            json!({ "node_id": node_id, "replicas": replicas, "state": state, "zone": zone }),
        );
    }
    if target.json {
        println!("{}", json!({ "moved": moved, "nodes": nodes }));
    } else {
        print_table(&rows);
    }
    Ok(())
}

pub fn retire(
    MoveArguments { target, concurrency }: &MoveArguments,
    node_id: u64,
) -> CliResult<()> {
    let catalog = CatalogClient::connect(&target.via)?;
    let is_member = catalog.availabilities()?.contains_key(&node_id);
    if is_member {
        catalog.call(&CatalogRequest::Retire { node_id, is_retiring: true })?;
    }
    let mut moved = 0;
    // A creation that was under way, or one that names the node, may give it another group.
    while catalog.list()?.iter().any(|group| is_on(group, node_id)) {
        let mut availabilities = catalog.availabilities()?;
        availabilities.insert(node_id, Availability::Retiring);
        moved += carry_out(&catalog, availabilities, *concurrency)?;
    }
    if is_member {
        leave(target, &catalog, node_id).map_err(|error| {
            format!("node {node_id} has no replica, but is still in the catalog: {error}")
        })?;
    }
    if target.json {
        println!("{}", json!({ "moved": moved }));
    } else {
        println!("node {node_id} has no replica, and is not in the catalog");
    }
    Ok(())
}

pub fn cancel_retirement(target: &NodeTarget, node_id: u64) -> CliResult<()> {
    CatalogClient::connect(&target.via)?
        .call(&CatalogRequest::Retire { node_id, is_retiring: false })?;
    if target.json {
        println!("{}", json!({ "moved": 0 }));
    } else {
        println!("node {node_id} takes replicas again");
    }
    Ok(())
}

/// Makes the planner's moves, and waits for those that have begun earlier. Returns their number.
fn carry_out(
    catalog: &CatalogClient,
    availabilities: BTreeMap<u64, Availability>,
    concurrency: u8,
) -> CliResult<usize> {
    let mut groups = catalog.list()?;
    let plan = PlacementPlanner::moves(availabilities.clone(), catalog.zones()?, &groups);
    let moves_of = |group: &CatalogGroup| plan.get(&group.group_id).map_or(&[][..], Vec::as_slice);
    let stranded = |group: &CatalogGroup| {
        let is_retiring = |node: &u64| availabilities.get(node) == Some(&Availability::Retiring);
        let stays = |node: &u64| moves_of(group).iter().all(|(from, _)| from != node);
        group.members.iter().copied().filter(is_retiring).find(stays)
    };
    groups
        .retain(|it| !moves_of(it).is_empty() || !it.leaving.is_empty() || stranded(it).is_some());
    // Those that an earlier run could not move must not hold up the others again.
    groups.sort_by_key(|group| !group.settled);

    let work = |group: &CatalogGroup| {
        let group_id = group.group_id;
        let mut done = Vec::new();
        for &(from, to) in moves_of(group) {
            // The catalog would record the move, and keep the group waiting for that node.
            let availabilities = catalog.availabilities().map_err(|error| error.to_string())?;
            if availabilities.get(&to) != Some(&Availability::Available) {
                return Err(format!("node {to} is no longer available"));
            }
            call(catalog, group_id, &CatalogRequest::Move { group_id, from, to })?;
            done.push(format!("moved from node {from} to node {to}"));
        }
        if let Some(node) = stranded(group) {
            return Err(format!(
                "no available node can take its replica from node {node}. Add or start a node, or \
                 give the group fewer voters with `raftctl set-members`"
            ));
        }
        // A move that names a member only waits for the one that has begun.
        if let ([], [from, ..], [to, ..]) = (&done[..], &group.leaving[..], &group.members[..]) {
            call(catalog, group_id, &CatalogRequest::Move { group_id, from: *from, to: *to })?;
            done.push(format!("moved from node {from}"));
        }
        Ok(done.join(", and "))
    };
    let failures = batch::with_progress(&groups, concurrency.into(), |it| it.group_id, work)?;
    if failures.is_empty() {
        return Ok(groups.iter().map(|group| moves_of(group).len().max(1)).sum());
    }
    let failed = some_of(&Vec::from_iter(failures.into_keys()));
    Err(format!("the groups {failed} have not moved. Repair the cause, and repeat the command")
        .into())
}

/// Removes a node from the catalog's own group. An available learner gets its vote, if any.
fn leave(target: &NodeTarget, catalog: &CatalogClient, node_id: u64) -> CliResult<()> {
    let (catalog_id, _) = catalog.id_and_evictions()?;
    let own = view(&target.via, catalog_id)?;
    wait_for_deletions(catalog, &own, node_id)?;
    let mut nodes = catalog.availabilities()?;
    nodes.retain(|node, it| {
        *it == Availability::Available && member(&own, *node).is_some() && !votes(&own, *node)
    });
    let zones = catalog.zones()?;
    let voters = zones.0.keys().copied().filter(|node| *node != node_id && votes(&own, *node));
    let voters = Vec::from_iter(voters);
    let best = nodes.into_keys().min_by_key(|node| zones.count_with(&voters, *node));
    let successor = if votes(&own, node_id) { best } else { None };
    let steps = successor.map(Change::promote).into_iter().chain([Change::remove(node_id)]);
    submit(&target.via, catalog_id, &Vec::from_iter(steps))?;
    match successor {
        Some(successor) => {
            explain(target.json, &format!("node {successor} votes in the catalog now"))
        }
        None if votes(&own, node_id) => explain(
            target.json,
            "the catalog has one voter fewer, since it has no available learner",
        ),
        None => {}
    }
    Ok(())
}
