//! The calls of a catalog, from the program and from `raftctl`. Each records its decision in one
//! entry, and then only waits: the nodes carry it out whether or not the caller lives.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::agent::{Agent, WaitCondition};
use super::creation::CreationIntent;
use super::group::{CatalogGroup, GroupSpec, checked};
use super::placement::is_loading;
use super::planner::{Availability, Zones};
use super::restore::{BackupSelection, RestoreAction};
use super::state::{CatalogCommand, GroupRecord, PlacementProgress};
use crate::store::command::{decode, encode};
use crate::types::charter::Generation;
use crate::{Bytes, ClientRole, Code, Error, GroupId, NodeId, Outcome, ProblemKind, Result};

/// The name of the catalog's control handler.
pub const HANDLER_NAME: &str = "libraft-catalog";
/// No request that only reads is longer.
const READ_BYTES_MAX: usize = 1 << 10;

/// A call. Its answer is a list of groups: the one that it concerns, or all.
#[derive(Debug, Serialize, Deserialize)]
pub enum CatalogRequest {
    Create(GroupSpec),
    /// See [`CreationIntent`] for these two.
    Override(GroupSpec),
    Restore(GroupSpec),
    /// It has another answer: see [`CatalogRequest::decode_plan`].
    PlanRestore(BackupSelection),
    Move {
        group_id: GroupId,
        from: NodeId,
        to: NodeId,
    },
    SetMembers {
        group_id: GroupId,
        members: Vec<NodeId>,
    },
    /// Deletes only this generation. With 0, it only waits for an earlier deletion.
    Delete(GroupId, Generation),
    List,
    /// Waits until the node votes in the group and has its state, or has left it.
    Probe {
        group_id: GroupId,
        node_id: NodeId,
    },
    /// The replicas that nodes are yet to delete. Each has its node in `leaving`.
    ListEvicted,
    /// It has another answer: see [`CatalogRequest::decode_own`].
    Own,
    /// It has another answer: see [`CatalogRequest::decode_availabilities`].
    Availabilities,
    /// Records whether a node is to give up its replicas. It moves none.
    Retire {
        node_id: NodeId,
        is_retiring: bool,
    },
    /// It has another answer: see [`CatalogRequest::decode_zones`].
    Zones,
}

impl CatalogRequest {
    /// For the control handler.
    pub fn encode(&self) -> Bytes {
        encode(self)
    }

    /// The answer of the control handler.
    pub fn decode_answer(answer: &[u8]) -> Result<Vec<CatalogGroup>> {
        decode(answer).ok_or_else(other_version)
    }

    /// What a restore would do about each group id.
    pub fn decode_plan(answer: &[u8]) -> Result<Vec<(GroupId, RestoreAction)>> {
        decode(answer).ok_or_else(other_version)
    }

    /// The members of the catalog, and whether each takes replicas.
    pub fn decode_availabilities(answer: &[u8]) -> Result<BTreeMap<NodeId, Availability>> {
        decode(answer).ok_or_else(other_version)
    }

    /// The id of the catalog's own group, and how many replicas its members have yet to delete.
    pub fn decode_own(answer: &[u8]) -> Result<(GroupId, usize)> {
        decode(answer).ok_or_else(other_version)
    }

    pub fn decode_zones(answer: &[u8]) -> Result<Zones> {
        decode(answer).ok_or_else(other_version)
    }
}

fn other_version() -> Error {
    Error::rejected(Code::NewerFormat, "raftctl and the node have different versions of libraft")
}

impl Agent {
    pub async fn serve(&self, request: &[u8], role: ClientRole) -> Result<Bytes> {
        // A list takes many times its bytes once it is decoded.
        if request.len() > READ_BYTES_MAX {
            role.check(ClientRole::Admin)?;
        }
        let request = decode(request).ok_or_else(other_version)?;
        if !matches!(
            request,
            CatalogRequest::Own
                | CatalogRequest::List
                | CatalogRequest::ListEvicted
                | CatalogRequest::Availabilities
                | CatalogRequest::Zones
        ) {
            role.check(ClientRole::Admin)?;
        }
        let groups = match request {
            CatalogRequest::Create(spec) => vec![self.create(spec, CreationIntent::Create).await?],
            CatalogRequest::Override(spec) => {
                vec![self.create(spec, CreationIntent::Override).await?]
            }
            CatalogRequest::Restore(spec) => {
                vec![self.create(spec, CreationIntent::Restore).await?]
            }
            CatalogRequest::PlanRestore(selection) => {
                return Ok(encode(&self.plan_restore(selection).await?));
            }
            CatalogRequest::Move { group_id, from, to } => {
                vec![self.replace(group_id, from, to).await?]
            }
            CatalogRequest::SetMembers { group_id, members } => {
                vec![self.set_members(group_id, members).await?]
            }
            CatalogRequest::Delete(id, generation) => {
                self.delete(id, Some(generation)).await.map(|()| Vec::new())?
            }
            CatalogRequest::Probe { group_id, node_id } => {
                vec![self.probe(group_id, node_id).await?]
            }
            CatalogRequest::Own => return Ok(encode(&(self.group.group_id(), self.counts().2))),
            CatalogRequest::Zones => return Ok(encode(&self.zones())),
            CatalogRequest::Availabilities => {
                self.read().await?;
                return Ok(encode(&self.availabilities()?));
            }
            CatalogRequest::Retire { node_id, is_retiring } => {
                self.propose(CatalogCommand::Retire { site: self.site_of(node_id)?, is_retiring })
                    .await?;
                Vec::new()
            }
            CatalogRequest::List => self.list().await?,
            CatalogRequest::ListEvicted => {
                self.read().await?;
                self.scheduler.sleep(std::time::Duration::ZERO).await?;
                self.applied.state().evicted_replicas().collect()
            }
        };
        Ok(encode(&groups))
    }

    pub async fn list(&self) -> Result<Vec<CatalogGroup>> {
        self.read().await?;
        // This may take milliseconds, so it leaves the event loop.
        self.scheduler.sleep(std::time::Duration::ZERO).await?;
        Ok(self.applied.state().records().map(|(id, record)| record.to_public(id)).collect())
    }

    pub async fn replace(&self, id: GroupId, from: NodeId, to: NodeId) -> Result<CatalogGroup> {
        let place = |record: &GroupRecord| {
            let mut members = record.member_ids();
            match (members.iter().position(|id| *id == from), members.contains(&to)) {
                (Some(position), false) => members[position] = to,
                // The call is repeated.
                (None, true) if record.is_on(from) || self.site_of(from).is_ok() => {
                    return Ok(None);
                }
                (Some(_), true) => {
                    let message = format!("node {to} is a member of group {id} already");
                    return Err(Error::rejected(Code::MembershipInvalid, message));
                }
                (None, _) => {
                    let message =
                        format!("group {id} has the members {members:?}, not node {from}");
                    return Err(Error::rejected(Code::UnknownMember, message));
                }
            }
            Ok(Some(members))
        };
        let is_done = |members: &[NodeId]| members.contains(&to) && !members.contains(&from);
        self.place(id, place, is_done).await
    }

    pub async fn set_members(&self, id: GroupId, mut members: Vec<NodeId>) -> Result<CatalogGroup> {
        members.sort_unstable();
        self.place(id, |_| Ok(Some(members.clone())), |settled| settled == members).await
    }

    /// `choose` returns the new members, or `None` to keep them. `is_done` judges those with which
    /// the group settles.
    async fn place(
        &self,
        group_id: GroupId,
        choose: impl Fn(&GroupRecord) -> Result<Option<Vec<NodeId>>>,
        is_done: impl Fn(&[NodeId]) -> bool,
    ) -> Result<CatalogGroup> {
        let first = self.read_record(group_id).await?;
        if first.is_lost() {
            let message =
                format!("group {group_id} is lost: restore it from a backup, or delete it");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        let generation = first.charter.generation;
        let mut record = first;
        while let Some(members) = choose(&record)? {
            // A node that has left the catalog can stay in a group, until it is moved too.
            let site = |node_id| {
                let kept = record.members.iter().find(|site| site.node_id == node_id);
                kept.cloned().map_or_else(|| self.site_of(node_id), Ok)
            };
            let members = checked(members)?.into_iter().map(site).collect::<Result<_>>()?;
            let command = CatalogCommand::Place { group_id, revision: record.revision, members };
            if self.propose(command).await?.is_some() {
                break;
            }
            // Another call came first.
            record = self.read_record(group_id).await?;
            if record.charter.generation != generation {
                return Err(not_found(group_id));
            }
        }
        let group = self.wait_settled(group_id, generation, "is to move").await?;
        if !is_done(&group.members) {
            let message =
                format!("another call has given group {group_id} the members {:?}", group.members);
            return Err(Error::unknown(Code::Overwritten, message));
        }
        Ok(group)
    }

    async fn probe(&self, group_id: GroupId, node_id: NodeId) -> Result<CatalogGroup> {
        let Some(generation) = self.propose(CatalogCommand::Probe { group_id, node_id }).await?
        else {
            return Ok(self.read_record(group_id).await?.to_public(group_id));
        };
        let is_answered = || self.applied.state().probe(group_id, node_id).is_none().then_some(());
        let soon = self.deadline().at_most(self.node.options().election_timeout());
        let is_late = self.wait_for(group_id, soon, is_answered).await?.is_none();
        let record = self.applied.state().record(group_id).cloned();
        // If the node has forgotten the group, a new revision makes the leader take it back.
        if let Some(GroupRecord { revision, members, .. }) =
            record.filter(|it| is_late && it.is_settled())
        {
            self.propose(CatalogCommand::Place { group_id, revision, members }).await?;
        }
        self.wait_answered(group_id, generation, node_id).await
    }

    /// Waits until the node has no probe of the group left to answer.
    async fn wait_answered(
        &self,
        group_id: GroupId,
        generation: Generation,
        node_id: NodeId,
    ) -> Result<CatalogGroup> {
        let is_answered = || self.applied.state().probe(group_id, node_id).is_none();
        let record = || {
            let state = self.applied.state();
            let record = state.record_of(group_id, generation);
            record.cloned().ok_or_else(|| deleted_since(group_id, "has existed"))
        };
        let why = loop {
            // The node may be receiving the state, which has no time limit.
            let decided = "is changing its members";
            let ends = |record: &GroupRecord| is_answered() || self.has_settled(group_id, record);
            let settled = self.wait_record(group_id, generation, decided, &ends).await;
            let revision = record()?.revision;
            let answer = self.wait_for(group_id, self.deadline(), || is_answered().then_some(()));
            match (answer.await.map_err(unknown)?, settled, self.node.reach(node_id)) {
                (Some(()), ..) => return Ok(record()?.to_public(group_id)),
                (None, Err(error), _) => break error.message,
                _ if record()?.revision != revision => {}
                (.., Some(_)) => break "its health says why".to_string(),
                (.., None) => break "it cannot be reached".to_string(),
            }
        };
        let message = format!("node {node_id} does not serve group {group_id}: {why}");
        Err(Error::unknown(Code::Timeout, message))
    }

    pub async fn delete(&self, group_id: GroupId, only: Option<Generation>) -> Result<()> {
        self.read().await?;
        let Some(record) = self.applied.state().record(group_id).cloned() else {
            // The call may be a repetition, whose caller then relies on the free space.
            self.try_noting(group_id).await;
            self.wait_evicted(group_id, Vec::new(), Generation::MAX).await?;
            return Err(not_found(group_id));
        };
        let generation = record.charter.generation;
        if only.is_some_and(|only| only != generation) {
            let message =
                format!("nothing was deleted: another group has the id {group_id} by now");
            return Err(Error::rejected(Code::GroupExists, message));
        }
        let deleted = self.propose(CatalogCommand::Delete { group_id, generation }).await?;
        self.try_noting(group_id).await;
        self.wait_evicted(group_id, record.nodes().collect(), generation).await?;
        deleted.map(drop).ok_or_else(|| not_found(group_id))
    }

    /// Trouble with the archive fails no deletion: the catalog's leader repeats the note.
    async fn try_noting(&self, group_id: GroupId) {
        let _ = self.note_deletion(group_id).await;
    }

    /// Waits until no node that can be reached has a replica of a generation up to `last`.
    async fn wait_evicted(
        &self,
        group_id: GroupId,
        mut nodes: Vec<NodeId>,
        last: Generation,
    ) -> Result<()> {
        // The group may have moved since it was read.
        nodes.extend(self.group.members()?.iter().map(|it| it.node_id));
        let late = || {
            let state = self.applied.state();
            let is_late = |node: &NodeId| {
                state.eviction(*node, group_id).is_some_and(|(_, it)| it.generation <= last)
            };
            nodes.iter().copied().filter(is_late).find(|node| self.node.reach(*node).is_some())
        };
        let done = self.wait_for(group_id, self.deadline(), || late().is_none().then_some(()));
        let is_done = done.await.map_err(unknown)?.is_some();
        if is_done {
            return Ok(());
        }
        let Some(node) = late() else { return Ok(()) };
        let message = format!(
            "group {group_id} is deleted, but node {node} has not deleted its replica yet: it is \
             busy with other groups, or its health says why"
        );
        Err(Error::unknown(Code::Timeout, message))
    }

    async fn wait_settled(
        &self,
        group_id: GroupId,
        generation: Generation,
        decided: &str,
    ) -> Result<CatalogGroup> {
        self.wait_record(group_id, generation, decided, &|it| self.has_settled(group_id, it)).await
    }

    /// Whether a group has settled, and runs here if this node is a member.
    fn has_settled(&self, group_id: GroupId, record: &GroupRecord) -> bool {
        let runs = || self.replica(group_id, |it| it == record.charter.generation).is_some();
        record.is_settled() && (!record.is_on(self.node_id()) || runs())
    }

    /// Waits until the record of a group `ends` the wait. Each report of the group's members
    /// restarts the timeout.
    pub async fn wait_record(
        &self,
        group_id: GroupId,
        generation: Generation,
        decided: &str,
        ends: WaitCondition<'_>,
    ) -> Result<CatalogGroup> {
        let record = || self.applied.state().record_of(group_id, generation).cloned();
        let mut last = record().map(|record| record.progress);
        let why = loop {
            let look = || {
                let Some(record) = record() else { return Some(None) };
                let is_news = !record.is_settled() && Some(&record.progress) != last.as_ref();
                let ends = ends(&record);
                (ends || is_news).then_some(Some((record, ends)))
            };
            match self.wait_for(group_id, self.deadline(), look).await.map_err(unknown)? {
                Some(Some((record, true))) => return Ok(record.to_public(group_id)),
                Some(Some((
                    GroupRecord { progress: PlacementProgress::Stalled(_, why), .. },
                    _,
                ))) => break why,
                Some(Some((record, _))) => last = Some(record.progress),
                Some(None) => return Err(deleted_since(group_id, decided)),
                None if self.replica(group_id, |_| true).is_some_and(|it| is_loading(&it)) => {}
                None => break self.describe_delay(group_id),
            }
        };
        let message = format!(
            "group {group_id} {decided}, and the nodes keep trying, but it has not settled yet: {why}"
        );
        Err(Error::unknown(Code::Timeout, message))
    }

    fn describe_delay(&self, group_id: GroupId) -> String {
        if let Some(failure) = self.work.lock().failures.get(&group_id) {
            return format!("on this node, {}", failure.message);
        }
        if self.work.lock().awaits_predecessor {
            return "on this node, a callback of the previous catalog still runs".into();
        }
        if self.work.lock().busy.contains_key(&group_id) {
            return "on this node, its start or the deletion of its predecessor has not ended"
                .into();
        }
        let failure = self.replica(group_id, |_| true).and_then(|it| it.status().ok()?.failure);
        if let Some(failure) = failure.filter(|it| it.code != Code::Removed) {
            return format!("on this node, {}", failure.message);
        }
        if let Err(error) = self.check_space() {
            return format!("its progress is not recorded, because {}", error.message);
        }
        let state = self.applied.state();
        let replica = self.node.group(group_id).filter(|it| it.charter.is_some());
        let problems = replica.map(|replica| replica.health().0).unwrap_or_default();
        let lacks_backup = problems.iter().any(|it| it.kind == ProblemKind::BackupUnavailable);
        let is_settled = state.record(group_id).is_some_and(GroupRecord::is_settled);
        if lacks_backup || is_settled && !problems.is_empty() {
            let problems = problems.into_iter().map(|problem| problem.message);
            return format!("on this node, {}", Vec::from_iter(problems).join("; "));
        }
        if let Some(record) = state.record(group_id).filter(|it| !it.problem().is_empty()) {
            return record.problem().to_string();
        }
        let nodes: Vec<NodeId> =
            state.record(group_id).into_iter().flat_map(GroupRecord::nodes).collect();
        let describe = |node: &NodeId| {
            if self.node.reach(*node).is_none() {
                Some(format!("node {node} cannot be reached"))
            } else if state.eviction(*node, group_id).is_some() {
                Some(format!("node {node} has not deleted its earlier replica"))
            } else if state.is_unproven(group_id, *node) {
                Some(format!("node {node} does not serve group {group_id}"))
            } else {
                None
            }
        };
        let advice = format!(
            "it may fail to start on its members, wait for other moves to the same nodes, have no \
             leader or no disk space, or have a leader that is cut off from the catalog (`raftctl \
             drain`): the health of the nodes {nodes:?} says which"
        );
        nodes.iter().filter_map(describe).chain([advice]).collect::<Vec<String>>().join("; ")
    }

    async fn read_record(&self, group_id: GroupId) -> Result<GroupRecord> {
        self.read().await?;
        self.applied.state().record(group_id).cloned().ok_or_else(|| not_found(group_id))
    }
}

fn not_found(group_id: GroupId) -> Error {
    Error::rejected(Code::GroupNotFound, format!("the catalog has no group {group_id}"))
}

fn deleted_since(group_id: GroupId, decided: &str) -> Error {
    let message = format!("group {group_id} {decided}, but has been deleted since");
    Error::unknown(Code::GroupNotFound, message)
}

/// For an error after the decision was recorded.
fn unknown(error: Error) -> Error {
    Error { outcome: Outcome::Unknown, ..error }
}
