//! Sends requests to a running node. Other members supply some strings of an answer, so print each
//! with `shown`, in a table, or with `print_json`.

use libraft::internals::control::{
    ControlAnswer, ControlRequest, GroupCommand, GroupDetails, NodeSummary,
};
use libraft::{Change, Health, NodeStatus, Store};
use serde_json::json;

use crate::failure::{NodeError, unexpected};
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::{GroupTarget, NodeTarget};
use crate::text::listed;
use crate::via::{Via, session};

pub fn ask(via: &Via, request: ControlRequest) -> CliResult<ControlAnswer> {
    Ok(session(via)?.ask(request).map_err(NodeError)?)
}

/// Has the leader of a group execute a command.
pub fn ask_leader(via: &Via, group_id: u64, command: GroupCommand) -> CliResult<ControlAnswer> {
    ask(via, ControlRequest::ToLeader(group_id, command))
}

/// Makes a membership change, and waits until it is in effect.
pub fn submit(via: &Via, group_id: u64, steps: &[Change]) -> CliResult<ControlAnswer> {
    let _progress = Progress::waiting("changing the members");
    ask(via, ControlRequest::Change { group_id, steps: steps.to_vec() })
}

/// Prints an answer that names an entry: as JSON, or as the `sentence` about its index.
pub fn print_entry(
    target: &NodeTarget,
    answer: ControlAnswer,
    sentence: impl FnOnce(u64) -> String,
) -> CliResult<()> {
    let ControlAnswer::Entry { index, term } = answer else { return Err(unexpected().into()) };
    if target.json {
        println!("{}", json!({ "index": index, "term": term }));
    } else {
        println!("{}", sentence(index));
    }
    Ok(())
}

/// A group as its leader sees it.
pub fn view(via: &Via, group_id: u64) -> CliResult<GroupDetails> {
    match ask_leader(via, group_id, GroupCommand::View)? {
        ControlAnswer::Group(group) => Ok(*group),
        _ => Err(unexpected().into()),
    }
}

pub fn node_and_health(via: &Via) -> CliResult<(NodeStatus, Health)> {
    match ask(via, ControlRequest::Node)? {
        ControlAnswer::Node { node, health } => Ok((*node, health)),
        _ => Err(unexpected().into()),
    }
}

/// The node and its health, with at most 16 groups.
pub fn summary(via: &Via) -> CliResult<NodeSummary> {
    match ask(via, ControlRequest::Summary)? {
        ControlAnswer::Summary(summary) => Ok(*summary),
        _ => Err(unexpected().into()),
    }
}

/// The same with all groups and problems. `needing` is empty, and `counts` has only `groups`.
pub fn whole_status(via: &Via) -> CliResult<NodeSummary> {
    let (node, health) = node_and_health(via)?;
    let mut status = NodeSummary {
        node,
        problem_count: health.problems.len() as u64,
        health,
        counts: Default::default(),
        groups: each_group(via)?.collect::<CliResult<_>>()?,
        needing: Vec::new(),
        needing_count: 0,
    };
    status.counts.groups = status.groups.len() as u64;
    Ok(status)
}

/// All groups of the node. Only one page of them is held at a time.
pub fn each_group(via: &Via) -> CliResult<impl Iterator<Item = CliResult<GroupDetails>>> {
    let session = session(via)?;
    let mut after = None;
    let mut page = Vec::new().into_iter();
    Ok(std::iter::from_fn(move || {
        if page.len() == 0 {
            page = match session.ask(ControlRequest::Groups { after }) {
                Ok(ControlAnswer::Groups(groups)) => groups.into_iter(),
                Ok(_) => return Some(Err(unexpected().into())),
                Err(error) => return Some(Err(NodeError(error).into())),
            };
        }
        let group = page.next()?;
        after = Some(group.status.group_id);
        Some(Ok(group))
    }))
}

/// The node's metrics in the Prometheus format. They contain nothing that a peer supplies.
pub fn metrics_text(via: &Via) -> CliResult<String> {
    match ask(via, ControlRequest::Metrics)? {
        ControlAnswer::Metrics(text) => Ok(text),
        _ => Err(unexpected().into()),
    }
}

pub fn runs_several_groups(via: &Via) -> CliResult<bool> {
    Ok(summary(via)?.counts.groups > 1)
}

/// The target group: the only one, if none is named.
pub fn group_id(target: &GroupTarget) -> CliResult<u64> {
    if let Some(group_id) = target.group {
        return Ok(group_id);
    }
    let status = summary(&target.target.via)?;
    let ids: Vec<u64> = status.groups.iter().map(|group| group.status.group_id).collect();
    let several = match (status.counts.groups, &ids[..]) {
        (0, _) => return Err("no group runs on this node".into()),
        (1, [only]) => return Ok(*only),
        (count, _) if count == ids.len() as u64 => format!("the groups {}", listed(&ids)),
        (count, _) => format!("{count} groups"),
    };
    Err(format!("the node runs {several}: choose one with --group").into())
}

pub fn attach(group: &GroupTarget) -> CliResult<Store> {
    Ok(group.target.via.store(group_id(group)?)?)
}
