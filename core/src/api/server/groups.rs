//! A node's answers to clients that look for a group, or call it. Another node is such a client of
//! the groups that it is a member of, and of those of its catalog.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::api::group::Group;
use crate::control::messages::{
    GroupCall, GroupHistory, GroupLocation, HistoryLocation, ProposalAnswer, ProposalRequest,
    encode, retired,
};
use crate::diagnostics::printable::printable;
use crate::replica::RECOVERY_TERMS;
use crate::runtime::{Callback, Cancel, ClientFitness, GroupHandle, NodeHandle, RequestOrigin};
use crate::task::pending::Pending;
use crate::task::scheduler::Scheduler;
use crate::types::change::Change;
use crate::types::charter::Lineage;
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::problem::{Problem, ProblemKind};
use crate::types::proposal::EntryKey;
use crate::types::status::{GroupStatus, MemberRole};

/// How much of a command is repeated in the log.
const SHOWN_BYTES_MAX: usize = 512;

/// **Errors**: `PermissionDenied` if `origin` is a node that has no rights in the group.
pub(super) fn check_rights(
    node: &NodeHandle,
    origin: &RequestOrigin,
    group: &GroupHandle,
) -> Result<()> {
    let RequestOrigin::Peer(peer) = *origin else { return Ok(()) };
    let catalog = || node.group(group.charter.as_ref()?.catalog);
    if group.has_member(peer) || catalog().is_some_and(|catalog| catalog.has_member(peer)) {
        return Ok(());
    }
    let group_id = group.options.group_id;
    let message = format!(
        "{origin} is a member neither of group {group_id} nor of its catalog: use a member, or a \
         client with a key"
    );
    Err(Error::rejected(Code::PermissionDenied, message))
}

/// A node that is neither in the group nor in the catalog learns nothing of the members.
pub(super) fn locate(
    node: &Arc<NodeHandle>,
    origin: &RequestOrigin,
    group_id: GroupId,
) -> HistoryLocation {
    let mut location = location(node, group_id);
    let mut history = history(node, group_id, &location);
    if let RequestOrigin::Peer(peer) = *origin {
        let groups = [Some(group_id), node.handlers().catalog()].into_iter().flatten();
        if !groups.filter_map(|id| node.group(id)).any(|group| group.has_member(peer)) {
            location = GroupLocation { members: Vec::new(), problem: None, ..location };
            history = None;
        }
    }
    HistoryLocation { location, node_id: node.identity().node_id, history }
}

fn history(node: &NodeHandle, group_id: GroupId, location: &GroupLocation) -> Option<GroupHistory> {
    let Some(group) = node.group(group_id).filter(|it| !it.formation().is_nil()) else {
        // A node that restarts still holds its history.
        let Lineage { generation, formation } = node.inventory().stopped_lineage(group_id)?;
        let history = GroupHistory { formation, generation, ..GroupHistory::default() };
        return (!formation.is_nil()).then_some(history);
    };
    let (generation, fitness) = location.replica?;
    let GroupStatus { formation, term, applied_index, last_index, failure, .. } = group.status();
    // Another formation has superseded it.
    if failure.is_some_and(|it| it.code == Code::WrongIdentity) {
        return None;
    }
    let members = group.members();
    let voters = members.iter().filter(|it| it.role != MemberRole::Learner);
    Some(GroupHistory {
        formation,
        generation,
        recoveries: term / RECOVERY_TERMS,
        // After a recovery, a replica that does not serve may still have the former state.
        applied_index: if fitness == ClientFitness::Unfit { 0 } else { applied_index },
        // So no client calls a witness, which still answers for its history.
        last_index: if group.options.witness { 0 } else { last_index },
        voters: voters.map(|it| (it.node_id, it.address.clone())).collect(),
        incarnations: members.iter().map(|it| it.incarnation).collect(),
    })
}

fn location(node: &Arc<NodeHandle>, group_id: GroupId) -> GroupLocation {
    let mut nodes = node.monitor().listed_nodes();
    if node.second_catalog().is_some() {
        // Its nodes may still serve the groups that this catalog knows nothing of.
        nodes = node.monitor().unlisted_nodes().into_iter().chain(nodes).collect();
    }
    nodes.insert(node.identity().node_id, node.advertised_address().to_string());
    let (recorded, members) = node.handlers().placement(group_id).unzip();
    // The program may be about to start it.
    let logged = node.inventory().stopped_lineage(group_id).filter(|it| !it.formation.is_nil());
    let mut location = GroupLocation {
        nodes,
        has_catalog: node.handlers().catalog().is_some(),
        generation: recorded.max(logged.map(|it| it.generation)),
        members: members.unwrap_or_default(),
        replica: None,
        problem: None,
    };
    let Some(group) = node.group(group_id) else {
        let starting = || Error::of_problem(Code::Unreachable, ProblemKind::NoGroups.with(""));
        return GroupLocation { problem: (!node.has_groups()).then(starting), ..location };
    };
    if group.is_starting() {
        // A group that a call waits for starts ahead of the others.
        let _ = Group::new(node.clone(), group.clone()).read_index().on_complete_quick(drop);
    }
    let (generation, fitness) = group.fitness();
    location.generation = location.generation.max(Some(generation));
    location.members.extend(group.members().iter().map(|member| member.node_id));
    if fitness != ClientFitness::Ready {
        let first = || group.health().0.into_iter().min_by_key(Problem::is_warning);
        let problem = || Some(Error::of_problem(Code::NoLeader, first()?));
        location.problem = group.check_in_service().err().or_else(problem);
    }
    if group.options.witness {
        location.problem = Some(Error::rejected(Code::Unreachable, "it is a witness"));
    }
    let is_removed = location.problem.as_ref().is_some_and(|it| it.code == Code::Removed);
    GroupLocation { replica: (!is_removed).then_some((generation, fitness)), ..location }
}

fn propose(
    group: &Group,
    request: &ProposalRequest,
    timeout: Duration,
    callback: Callback<Bytes>,
) -> Result<Cancel> {
    let write = group.admit_remote_write()?;
    let proposal = group.propose_for_client(request).timeout(timeout).map(move |done| {
        drop(write);
        done.map(ProposalAnswer::encode)
    });
    proposal.start(callback).map(|()| Box::new(|| ()) as Cancel)
}

/// Begins a call whose role has been checked. If it returns an error, it has dropped the callback.
pub(super) fn call(
    node: &Arc<NodeHandle>,
    origin: &RequestOrigin,
    handle: Arc<GroupHandle>,
    call: GroupCall,
    callback: Callback<Bytes>,
) -> Result<Cancel> {
    check_rights(node, origin, &handle)?;
    let is_private = handle.is_private;
    let group = Group::new(node.clone(), handle);
    let refuse =
        |code, why: &str| Err(Error::rejected(code, format!("group {} {why}", group.group_id())));
    match (call, origin.role()) {
        (GroupCall::Propose(..) | GroupCall::Query(..), _) => Err(retired()),
        (call, _)
            if is_private
                && !matches!(
                    call,
                    GroupCall::Change(..) | GroupCall::PromoteUpTo(..) | GroupCall::Handler(..)
                ) =>
        {
            refuse(Code::Unsupported, "is a store or a catalog, which has calls of its own")
        }
        (GroupCall::ProposeWith(request, timeout), _) => {
            propose(&group, &request, timeout, callback)
        }
        (GroupCall::ProposeAgain(mut request, lost_members, timeout), _) => {
            request.key = request.key.map(|key| EntryKey { lost_members, ..key });
            propose(&group, &request, timeout, callback)
        }
        (GroupCall::IndexedQuery(data, timeout), _) => {
            let query = async move { Ok(encode(&group.serve_query(data, timeout).await?)) };
            start_task(node, query, callback)
        }
        (GroupCall::AwaitChange(after, length), _) => {
            let wait = async move { group.wait_for_change(after, 0, length).await };
            start_task(node, async { wait.await.map(|()| Bytes::new()) }, callback)
        }
        (_, None) => {
            refuse(Code::PermissionDenied, "takes only proposals and queries of this node")
        }
        (GroupCall::Change(steps, timeout), _) => {
            log_change(origin, group.group_id(), &steps);
            let change = group.change_membership(steps).timeout(timeout);
            change.map(|done| done.map(|_| Bytes::new())).start_with_cancel(callback)
        }
        (GroupCall::PromoteUpTo(learner, voters_max, timeout), _) => {
            let step = Change::promote(learner.node_id).of(learner.incarnation);
            log_change(origin, group.group_id(), &step);
            let change = group.promote_up_to(step, voters_max).timeout(timeout);
            change.map(|done| done.map(|_| Bytes::new())).start_with_cancel(callback)
        }
        (GroupCall::Handler(..), _) if !is_private => refuse(Code::GroupNotFound, "is not a store"),
        (GroupCall::Handler(name, request), Some(role)) => {
            call_handler(node, &name, request, role, callback)
        }
    }
}

/// The task is dropped if its request is cancelled.
fn start_task(
    node: &NodeHandle,
    task: impl Future<Output = Result<Bytes>> + Send + 'static,
    callback: Callback<Bytes>,
) -> Result<Cancel> {
    let scheduler = Scheduler::of(node.timers().clone());
    let call = Pending::with_limits(move |limits| scheduler.spawn(limits.unless_ended(task)));
    call.start_with_cancel(callback)
}

pub(super) fn call_handler(
    node: &NodeHandle,
    name: &str,
    request: Bytes,
    role: ClientRole,
    callback: Callback<Bytes>,
) -> Result<Cancel> {
    let removed = |error: Error| Error::rejected(Code::Stopped, error.message);
    node.handlers().control(name).map_err(removed)?(request, role, callback)
}

pub(super) fn log_change(asked_by: &RequestOrigin, group: GroupId, change: &dyn std::fmt::Debug) {
    tracing::info!(group, %asked_by, request = shown(change), "raftctl asks for a change");
}

pub(super) fn shown(command: &dyn std::fmt::Debug) -> String {
    printable(&format!("{command:?}"), SHOWN_BYTES_MAX)
}
