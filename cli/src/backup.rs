//! `raftctl snapshot` and `backup`: save the state of one group, or of all groups of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use libraft::internals::S3_SCHEME;
use libraft::internals::control::{
    ControlAnswer, ControlRequest, ControlSession, HostedReplica, NodeCommand,
};
use libraft::{Backup, Code, DirectoryStorage, Error};
use serde_json::{Value, json};

use crate::ask::{ask, group_id, node_and_health, print_entry};
use crate::backups::json_of;
use crate::batch;
use crate::catalog::client::CatalogClient;
use crate::failure::{CheckResult, NodeError, unexpected};
use crate::progress::Progress;
use crate::result::CliResult;
use crate::status::absolute;
use crate::target::{GroupTarget, NodeTarget};
use crate::text::{explain, shown, size, some_of};
use crate::via::{Via, session};

/// How many groups are backed up at a time.
const CONCURRENCY: usize = 4;

pub fn snapshot(group: &GroupTarget) -> CliResult<()> {
    let progress = Progress::waiting("taking a snapshot");
    let taken = ask(&group.target.via, ControlRequest::Snapshot(group_id(group)?))?;
    drop(progress);
    print_entry(&group.target, taken, |index| format!("the state at index {index} is saved"))
}

pub fn one(group: &GroupTarget, archive: Option<&Path>) -> CliResult<()> {
    let directory = archive.map(address_for_node).transpose()?;
    let request = ControlRequest::Backup { group_id: group_id(group)?, directory };
    let backup = back_up(&*session(&group.target.via)?, request).map_err(NodeError)?;
    if group.target.json {
        println!("{}", json_of(&backup));
    } else {
        println!("{}\nits name is {}", describe(&backup), shown(&backup.name));
    }
    Ok(())
}

/// One group that fails does not keep the others from their backups. A node that does not answer
/// fails the command too, since it may run groups that no other knows of.
pub fn all(target: &NodeTarget, archive: Option<&Path>) -> CliResult<()> {
    let session = session(&target.via)?;
    let directory = archive.map(address_for_node).transpose()?;
    let ReplicaSurvey { replicas, silent } = survey(&target.via, &session)?;
    let requests = Vec::from_iter(requests(target, replicas, directory)?);
    let mut results = BTreeMap::new();
    let work =
        |(_, request): &(u64, libraft::Result<ControlRequest>)| back_up(&session, request.clone()?);
    batch::run(&requests, CONCURRENCY, work, |(group_id, _), result| {
        match &result {
            Ok(backup) if !target.json => println!("{}", describe(backup)),
            Ok(_) => {}
            Err(error) => eprintln!("group {group_id} has failed: {}", shown(&error.message)),
        }
        results.insert(*group_id, result);
        ControlFlow::Continue(())
    })?;

    let failed = results.iter().filter_map(|(id, result)| Some((*id, result.as_ref().err()?)));
    if target.json {
        let failure =
            |(id, it): (u64, &Error)| json!({ "group_id": id, "error": shown(&it.message) });
        let backups: Value = results.values().flatten().map(json_of).collect();
        let failures: Value = failed.clone().map(failure).collect();
        println!("{}", json!({ "backups": backups, "failures": failures, "silent_nodes": silent }));
    }
    let failed: Vec<u64> = failed.map(|(id, _)| id).collect();
    let count = results.len();
    if failed.is_empty() && !silent.is_empty() {
        let nodes = some_of(&silent);
        let why = format!("{count} groups are backed up, but none that only the nodes {nodes} run");
        return Err(CheckResult(why).into());
    }
    if failed.is_empty() {
        explain(target.json, &format!("all {count} groups are backed up"));
        return Ok(());
    }
    let failed_count = failed.len();
    let ids = some_of(&failed);
    Err(CheckResult(format!("{failed_count} of {count} groups were not backed up: {ids}")).into())
}

/// The node opens the archive, with its own environment and from another current directory.
fn address_for_node(archive: &Path) -> CliResult<String> {
    match archive.to_str() {
        Some(address) if address.starts_with(S3_SCHEME) => Ok(address.to_string()),
        _ => absolute(&DirectoryStorage::absolute_path(archive)?),
    }
}

/// What to ask for each group of the cluster, apart from the catalog.
fn requests(
    target: &NodeTarget,
    mut replicas: Vec<SurveyedReplica>,
    directory: Option<String>,
) -> CliResult<BTreeMap<u64, libraft::Result<ControlRequest>>> {
    let catalog = CatalogClient::find(&target.via)?;
    let recorded = catalog.as_ref().map(CatalogClient::list).transpose()?.unwrap_or_default();
    let unreachable = || Err(Error::rejected(Code::Unreachable, "no node that answers runs it"));
    let mut requests: BTreeMap<_, _> =
        recorded.iter().map(|it| (it.group_id, unreachable())).collect();

    // The last one counts. A leader shows the backup in its status, but only this node has the
    // directory.
    replicas.sort_by_key(|it| (directory.is_some() && it.is_own, it.hosted.ready, it.hosted.leads));
    for SurveyedReplica { node_id, address, is_own, hosted } in replicas {
        let HostedReplica { group_id, generation, .. } = hosted;
        // A replica of a deleted group may still run for a moment.
        if generation != 0 && catalog.is_some() && !requests.contains_key(&group_id) {
            continue;
        }
        let request = match &directory {
            None => Ok(ControlRequest::ToNode {
                node_id,
                address,
                command: NodeCommand::Backup(group_id),
            }),
            Some(_) if is_own => {
                Ok(ControlRequest::Backup { group_id, directory: directory.clone() })
            }
            Some(_) => {
                let message = "it runs only on other nodes, which write only to their `backup_to`";
                Err(Error::rejected(Code::GroupNotFound, message))
            }
        };
        requests.insert(group_id, request);
    }
    if let Some(catalog) = catalog {
        requests.remove(&catalog.id_and_evictions()?.0);
    }
    Ok(requests)
}

struct SurveyedReplica {
    node_id: u64,
    address: String,
    is_own: bool,
    hosted: HostedReplica,
}

#[derive(Default)]
struct ReplicaSurvey {
    replicas: Vec<SurveyedReplica>,
    /// The nodes that are down, or share no group with this one, and so tell it nothing.
    silent: Vec<u64>,
}

/// Asks this node for its replicas, and then each member of a group that an answer names.
fn survey(via: &Via, session: &ControlSession) -> CliResult<ReplicaSurvey> {
    let (node, _) = node_and_health(via)?;
    let mut survey = ReplicaSurvey::default();
    let mut known = BTreeSet::from([node.node_id]);
    let mut waiting = vec![(node.node_id, node.address.clone())];
    while let Some((node_id, address)) = waiting.pop() {
        let command = NodeCommand::Hosted;
        let is_own = node_id == node.node_id;
        let request = ControlRequest::ToNode { node_id, address: address.clone(), command };
        let hosted = match session.ask(request) {
            Ok(ControlAnswer::Hosted(hosted)) => hosted,
            Ok(_) => return Err(unexpected().into()),
            Err(error) if is_own => return Err(NodeError(error).into()),
            Err(error) => {
                eprintln!("node {node_id} has not named its groups: {}", shown(&error.message));
                survey.silent.push(node_id);
                continue;
            }
        };
        waiting.extend(hosted.nodes.into_iter().filter(|(other, _)| known.insert(*other)));
        let replica =
            |hosted| SurveyedReplica { node_id, address: address.clone(), is_own, hosted };
        survey.replicas.extend(hosted.replicas.into_iter().map(replica));
    }
    Ok(survey)
}

fn back_up(session: &ControlSession, request: ControlRequest) -> libraft::Result<Backup> {
    let _progress = Progress::waiting("backing up");
    match session.ask(request)? {
        ControlAnswer::Backup(backup) => Ok(backup),
        _ => Err(unexpected()),
    }
}

fn describe(Backup { group_id, index, bytes, written_bytes, .. }: &Backup) -> String {
    let full = size(*bytes);
    let new = size(*written_bytes);
    let what = format!("the state of group {group_id} at index {index}");
    format!("{what} is backed up: {new} were written, and its full backup has {full}")
}
