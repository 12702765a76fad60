//! Asks the nodes of the catalog what they hold. The catalog's own state cannot tell: programs
//! start groups themselves, directories are emptied, and a catalog may have formed again beside the
//! groups of an earlier one.
//!
//! A node that is away is left out, so that a minority stops no creation. When it returns, it
//! reports what it holds in its own health.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::agent::{Agent, TaskKind};
use super::state::{CatalogCommand, GroupRecord};
use crate::control::messages::HeldId;
use crate::deliberate::{Bug, is_on};
use crate::os::lock::Mutex;
use crate::store::waiting::{join_all, unless};
use crate::transport::BACKOFF_MAX_MS;
use crate::types::message::PeerIdentity;
use crate::{Code, Error, GroupId, NodeId, ProblemKind, Result};

/// Within this time, every running node that lists this one has dialed it.
const REDIAL_INTERVAL: Duration = Duration::from_millis(BACKOFF_MAX_MS + BACKOFF_MAX_MS / 4);

/// For how many election timeouts an emptied member waits to be added before it asks the others.
const SURVEY_ELECTIONS: u32 = 3;

type SurveyAnswers = BTreeMap<NodeId, HeldId>;

impl Agent {
    /// Checks that a new group may take an id. Call it after a read of the catalog.
    ///
    /// **Errors**: `GroupExists` if a node holds another group with the id, which the catalog does
    /// not evict; those of [`Agent::check_only_catalog`].
    pub async fn check_unused(&self, group_id: GroupId) -> Result<()> {
        // A node may answer first and finish its eviction then, so these are noted beforehand.
        let nodes = self.node_ids()?;
        let leaving = self.applied.state().replicas_that_give_way(group_id, &nodes);
        let answers = self.survey_for_creation(group_id, &nodes).await?;
        for (node_id, held) in answers {
            let Some(generation) = held.generation else { continue };
            if leaving.contains(&(node_id, generation)) || is_on(Bug::CreateAnIdThatIsHeld) {
                continue;
            }
            let why = match generation {
                0 => "outside the catalog: choose another id".to_string(),
                _ => format!(
                    "as generation {generation}, which the catalog does not list: choose another \
                     id, or see {}",
                    ProblemKind::NotGiven.link()
                ),
            };
            let message = format!("group {group_id} is on node {node_id}, {why}");
            return Err(Error::rejected(Code::GroupExists, message));
        }
        Ok(())
    }

    /// **Errors**: `WrongIdentity` while a node sees a second catalog, which may have any id;
    /// `Unreachable` if a node that runs does not answer.
    pub async fn check_only_catalog(&self) -> Result<()> {
        self.survey_for_creation(self.group.group_id(), &self.node_ids()?).await.map(drop)
    }

    /// **Errors**: `GroupExists` if no node that answers has a replica of a group that has formed.
    pub async fn check_has_replica(&self, group_id: GroupId, record: &GroupRecord) -> Result<()> {
        let Some(away) = self.find_no_replica(group_id, record).await? else { return Ok(()) };
        let what = if away.is_empty() {
            "its members were emptied, and have no replica".to_string()
        } else {
            format!("the nodes {away:?} do not answer, and no other has a replica")
        };
        let link = ProblemKind::NoReplica.link();
        let message = format!("the catalog lists group {group_id}, but {what} ({link})");
        Err(Error::rejected(Code::GroupExists, message))
    }

    /// `None` if the group may have a replica. Otherwise those of its nodes that are away.
    async fn find_no_replica(
        &self,
        id: GroupId,
        record: &GroupRecord,
    ) -> Result<Option<Vec<NodeId>>> {
        let generation = record.charter.generation;
        if record.is_forming() || self.member(id, generation).is_some() {
            return Ok(None);
        }
        let mut nodes = Vec::from_iter(record.nodes());
        let answers = self.survey(id, &nodes).await?;
        let is_replica = |held: &HeldId| held.has_joined && held.generation == Some(generation);
        if answers.values().any(is_replica) {
            return Ok(None);
        }
        nodes.retain(|node_id| !answers.contains_key(node_id));
        Ok(Some(nodes))
    }

    fn node_ids(&self) -> Result<Vec<NodeId>> {
        let mut nodes = Vec::from_iter(self.group.members()?.iter().map(|member| member.node_id));
        nodes.sort_unstable();
        nodes.dedup();
        Ok(nodes)
    }

    async fn survey_for_creation(
        &self,
        group_id: GroupId,
        nodes: &[NodeId],
    ) -> Result<SurveyAnswers> {
        // A list of one never forms beside other members.
        let is_first = self.applied.state().last_generation() == 0 && nodes.len() > 1;
        let caller = if is_first { self.listen_for_earlier_catalog().await? } else { None };
        let answers = self.survey(group_id, nodes).await?;
        let mut seen = answers.values().filter_map(|held| held.second_catalog.clone());
        let Some(evidence) = seen.next().or(caller) else { return Ok(answers) };
        if is_on(Bug::CreateBesideASecondCatalog) {
            return Ok(answers);
        }
        let message = format!(
            "no group is created or restored while there is a second catalog, whose groups may \
             still serve: {evidence} ({})",
            ProblemKind::InactiveSecondGroup.link()
        );
        Err(Error::rejected(Code::WrongIdentity, message))
    }

    /// A catalog that has never created a group may have just formed again. The nodes of the
    /// earlier one then still dial the earlier directory of this node. Describes such a node.
    async fn listen_for_earlier_catalog(&self) -> Result<Option<String>> {
        let age = self.scheduler.now().saturating_duration_since(self.started_at);
        self.scheduler.sleep(REDIAL_INTERVAL.saturating_sub(age)).await?;
        let Some(PeerIdentity { node_id, incarnation }) = self.node.caller_of_earlier_directory()
        else {
            return Ok(None);
        };
        if self.group.members()?.iter().any(|member| member.incarnation == incarnation) {
            return Ok(None);
        }
        let own = self.node_id();
        Ok(Some(format!("node {node_id} lists an earlier data directory of node {own}")))
    }

    async fn survey(&self, group_id: GroupId, nodes: &[NodeId]) -> Result<SurveyAnswers> {
        let results = Mutex::new(Vec::new());
        let ask = |&node_id: &NodeId| {
            let results = &results;
            async move {
                let answer = self.ask(node_id, group_id).await;
                results.lock().push(answer.map(|answer| Some((node_id, answer?))).transpose());
            }
        };
        join_all(nodes.iter().map(ask)).await;
        let results = std::mem::take(&mut *results.lock());
        results.into_iter().flatten().collect()
    }

    /// `None` if the node is away. Any other must answer.
    async fn ask(&self, node_id: NodeId, group_id: GroupId) -> Result<Option<HeldId>> {
        let end = self.deadline();
        let mut backoff = self.backoff();
        while !self.node.is_silent(node_id) {
            match self.surveyor.ask(node_id, group_id).await {
                Ok(held) => return Ok(Some(held)),
                Err(_) if self.node.reach(node_id).is_none() => break,
                Err(error) if end.has_passed() => {
                    let message = format!(
                        "node {node_id} runs, but does not say whether it holds group {group_id}: \
                         {}",
                        error.message
                    );
                    return Err(Error::rejected(Code::Unreachable, message));
                }
                Err(_) => backoff.pause().await?,
            }
        }
        Ok(None)
    }
}

/// Makes sure that an emptied member of a group finds out if no other member can take it back.
pub fn begin(agent: &Arc<Agent>, group_id: GroupId) {
    agent.ensure_task(TaskKind::FindReplica, group_id, |agent, group_id| {
        agent.awaited_record(group_id)?;
        Some(async move { report_if_lost(&agent, group_id).await.map(|()| true) })
    });
}

async fn report_if_lost(agent: &Agent, group_id: GroupId) -> Result<()> {
    let pause = agent.scheduler.sleep(SURVEY_ELECTIONS * agent.node.options().election_timeout());
    unless(agent.applied.ended.wait(), pause).await.unwrap_or(Ok(()))?;
    let Some(record) = agent.awaited_record(group_id) else {
        agent.work.lock().without_replica.remove(&group_id);
        return Ok(());
    };
    let away = agent.find_no_replica(group_id, &record).await?;
    if away.is_none_or(|away| !away.is_empty()) {
        agent.work.lock().without_replica.remove(&group_id);
        return Ok(());
    }
    agent.work.lock().without_replica.insert(group_id);
    let problem = "its members were emptied, and have no replica".to_string();
    if record.problem().is_empty() {
        agent
            .propose(CatalogCommand::Report { group_id, revision: record.revision, problem })
            .await?;
    }
    Ok(())
}
