//! `raftctl drain` and `undrain`, and `members` and `set-address` for all groups of a node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use libraft::internals::control::{ControlRequest, GroupDetails};
use libraft::{Change, Member, MemberRole, Role};
use serde_json::{Value, json};

use crate::ask::{ask, each_group, submit};
use crate::catalog::client::{CatalogClient, is_on};
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{print_table, shown};

/// How long `drain` waits without `--timeout`.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

pub fn drain(target: &NodeTarget, timeout: Option<Duration>) -> CliResult<()> {
    let progress = Progress::waiting("draining");
    ask(&target.via, ControlRequest::Drain(timeout.unwrap_or(DRAIN_TIMEOUT)))?;
    drop(progress);
    if target.json {
        println!("{{}}");
    } else {
        println!("the node is drained: it leads no group that has another voter");
    }
    Ok(())
}

pub fn undrain(target: &NodeTarget) -> CliResult<()> {
    ask(&target.via, ControlRequest::Undrain)?;
    if target.json {
        println!("{{}}");
    } else {
        println!("the node may lead again");
    }
    Ok(())
}

/// Changes the groups that have another address for the node. Returns the former members of the
/// first group that has the node.
pub fn set_address(target: &NodeTarget, node: u64, address: &str) -> CliResult<Vec<Member>> {
    let mut first = None;
    let mut count = 0;
    let mut outdated = Vec::new();
    let mut seen = BTreeSet::new();
    let mut unseen = BTreeSet::new();
    for group in each_group(&target.via)? {
        let GroupDetails { status, members, .. } = group?;
        let ids = if members.is_empty() { &mut unseen } else { &mut seen };
        ids.insert(status.group_id);
        let of_node = || members.iter().filter(|member| member.node_id == node);
        // Without a leader, this node's copy of the members may be old.
        if of_node().any(|member| member.address != address || status.leader.is_none()) {
            // Those without a leader come last, because the first failure ends the command.
            outdated.push((status.leader.is_none(), status.group_id));
        }
        if of_node().next().is_some() {
            count += 1;
            first.get_or_insert(members);
        }
    }
    let first = first.ok_or_else(|| format!("node {node} is in none of this node's groups"))?;
    let steps = [Change::set_address(node, address)];
    outdated.sort_unstable();
    for (done, (_, group_id)) in outdated.iter().enumerate() {
        submit(&target.via, *group_id, &steps).inspect_err(|_| {
            let all = outdated.len();
            eprintln!("{done} of {all} groups were changed before group {group_id} failed: repeat the command");
        })?;
    }
    let of_catalog = CatalogClient::find(&target.via)?.map(|it| it.list()).transpose()?;
    let on_node = of_catalog.iter().flatten().filter(|group| is_on(group, node));
    unseen.extend(on_node.map(|group| group.group_id).filter(|id| !seen.contains(id)));
    if let Some(group_id) = unseen.first() {
        let message = format!(
            "the address is set in {count} groups, but {} more do not run here, such as group \
             {group_id}: repeat the command on node {node} when it runs all of its groups",
            unseen.len()
        );
        return Err(message.into());
    }
    if target.json {
        println!("{}", json!({ "groups": count, "changed_groups": outdated.len() }));
    } else {
        println!("node {node} has the address {address} in {count} groups of this node");
    }
    Ok(first)
}

/// What one node is in the groups of the node that is asked.
#[derive(Default)]
struct NodeRoles {
    voter_in: u64,
    learner_in: u64,
    leads: u64,
    /// Several, if `set-address` has reached only some groups.
    addresses: BTreeSet<String>,
    /// The number of groups in which it has a problem, and the first of them with that problem.
    troubled_in: u64,
    first_problem: Option<(u64, String)>,
}

/// Prints one row for each node. The groups are read one by one, so their number does not matter.
pub fn members(target: &NodeTarget) -> CliResult<()> {
    let mut shares = BTreeMap::<u64, NodeRoles>::new();
    let mut groups = 0;
    let mut led = 0;
    for group in each_group(&target.via)? {
        let group = group?;
        groups += 1;
        led += u64::from(group.status.role == Role::Leader);
        add(&mut shares, &group);
    }
    if target.json {
        let nodes: Vec<Value> = shares.iter().map(|(id, share)| json_of(*id, share)).collect();
        println!("{}", json!({ "groups": groups, "led_groups": led, "nodes": nodes }));
        return Ok(());
    }
    println!(
        "the members of this node's {groups} groups; their health is known for the {led} it leads"
    );
    let names = ["NODE", "VOTER IN", "LEARNER IN", "LEADS", "ADDRESS"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    for (node_id, NodeRoles { voter_in, learner_in, leads, addresses, .. }) in &shares {
        let mut row = [node_id, voter_in, learner_in, leads].map(u64::to_string).to_vec();
        row.push(Vec::from_iter(addresses.iter().cloned()).join(", "));
        rows.push(row);
    }
    print_table(&rows);
    for (node_id, share) in &shares {
        let Some((group_id, problem)) = &share.first_problem else { continue };
        match share.troubled_in - 1 {
            0 => println!("* group {group_id}: node {node_id} {problem}"),
            more => println!(
                "* group {group_id}: node {node_id} {problem}; it has a problem in {more} more"
            ),
        }
    }
    Ok(())
}

fn add(shares: &mut BTreeMap<u64, NodeRoles>, group: &GroupDetails) {
    if let Some(leader) = &group.status.leader {
        shares.entry(leader.node_id).or_default().leads += 1;
    }
    for member in &group.members {
        let share = shares.entry(member.node_id).or_default();
        if member.role == MemberRole::Learner {
            share.learner_in += 1;
        } else {
            share.voter_in += 1;
        }
        share.addresses.insert(shown(&member.address));
        if !member.problem.is_empty() {
            share.troubled_in += 1;
            share.first_problem.get_or_insert((group.status.group_id, shown(&member.problem)));
        }
    }
}

fn json_of(node_id: u64, share: &NodeRoles) -> Value {
    let problem = |(id, problem): &(u64, String)| json!({ "group_id": id, "problem": problem });
    json!({
        "node_id": node_id,
        "voter_in": share.voter_in,
        "learner_in": share.learner_in,
        "leads": share.leads,
        "addresses": share.addresses,
        "troubled_in": share.troubled_in,
        "first_problem": share.first_problem.as_ref().map(problem),
    })
}
