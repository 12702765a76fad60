//! `raftctl recover` gives a group a second formation, without the catalog. That one may be
//! outdated, beside a majority that still serves. So it replaces the first only by an *adoption*,
//! which the operator orders on its node, and which no call of a program implies. Until then it
//! runs, but holds back all proposals and reads, and its members ignore each other unless their
//! challenge stands.
//!
//! The node first records a *challenge*. The replicas of any other formation that is not superseded
//! *object* to it, even if they do not run, or if a repaired catalog does not list their nodes. The
//! challenge falls if one of them has a leader, or if they are a majority of the voters. The
//! adoption takes effect only if it still stands. That only guards against a mistake: a majority
//! may also be down, or cut off.
//!
//! A catalog that is recovered or restored may lose an adoption, which the operator then repeats.
//! The formation may have several voters by then.

use std::cmp::Reverse;
use std::sync::Arc;

use super::agent::{Agent, Duty, Standing};
use super::state::{Challenge, Command, Objection, Record};
use crate::types::charter::{Lineage, Position, Site};
use crate::{
    Code, Error, Group, GroupId, Index, Member, MemberRole, NodeId, Outcome, Result, Uuid,
};

const NOT_RECOVERED: &str = "this replica does not await an adoption: run this on the node where \
    the group was recovered. If that is this node, it has deleted that replica, which was outdated. \
    Compare the logs again before another recovery: see \"A group of the catalog has lost its \
    majority\" in docs/operations.md";
const EVICTED: &str = "the catalog has evicted this replica";
const NOT_LOST: &str = "its other replicas may be a majority, or have just had a leader, and \
    their writes would be lost. Compare both sides before you delete anything: see \"A group of \
    the catalog has lost its majority\" in docs/operations.md";

/// Makes sure that a task objects to the group's challenge, for as long as one stands.
pub fn begin_objecting(agent: &Arc<Agent>, group_id: GroupId) {
    agent.attend(Duty::Object, group_id, |agent, group_id| {
        let state = agent.applied.state();
        let record = state.record(group_id)?;
        let challenge = record.challenge_index()?;
        (!state.is_evicted(agent.node_id(), group_id, record.charter.generation)).then_some(())?;
        let record = record.clone();
        drop(state);
        let node = &agent.node;
        (node.group(group_id).is_some() || node.inventory().stopped_lineage(group_id).is_some())
            .then_some(())?;
        Some(async move {
            let Some(objection) = objection(&agent, group_id, &record) else { return Ok(false) };
            agent.propose(Command::Object { group_id, challenge, objection }).await.map(|_| true)
        })
    });
}

/// `None` if this node has nothing to say, or nothing new.
fn objection(agent: &Agent, group_id: GroupId, record: &Record) -> Option<Objection> {
    let (node_id, generation) = (agent.node_id(), record.charter.generation);
    let group = agent.member(group_id, generation);
    let open = group.as_ref().and_then(|group| {
        let status = group.status().ok()?;
        Some(Lineage::new(generation, status.formation, status.raft_id, &group.members().ok()?))
    });
    let held = open.or_else(|| agent.node.inventory().stopped_lineage(group_id))?;
    let Challenge { formation, objectors, .. } = record.challenge.as_deref()?;
    let is_rival = held.generation == generation && held.formation.0 != *formation;
    if !is_rival || record.has_superseded(group_id, held.formation) {
        return None;
    }
    if group.is_some_and(|it| it.hears_leader()) {
        return Some(Objection::HasLeader);
    }
    let is_new = objectors.iter().all(|(id, _)| *id != node_id);
    (is_new && held.voters > 0).then_some(Objection::Votes { node_id, voters: held.voters })
}

/// One call of `raftctl adopt`.
pub struct Adoption<'a> {
    pub agent: &'a Agent,
    pub group_id: GroupId,
    /// As of a linearizable read.
    pub record: &'a Record,
}

impl Adoption<'_> {
    /// Makes the voters of this node's formation the members of the group, and evicts all others.
    pub async fn run(&self) -> Result<()> {
        let Adoption { agent, group_id, record } = *self;
        let group = self.replica().await?;
        let formation = match agent.standing(&group)? {
            Standing::Unadopted(Uuid(formation)) => formation,
            Standing::Current if !record.adopted.is_empty() => return self.repeat(),
            _ => return Err(self.refusal(Code::InvalidArgument, NOT_RECOVERED)),
        };
        self.voters(&group)?;
        let challenge = self.challenge(formation).await.map_err(|error| {
            self.refusal(error.code, &format!("the catalog does not serve: {}", error.message))
        })?;
        // Once the challenge has fallen, the voters ignore each other. The catalog then refuses.
        let stands = || self.standing_challenge(formation) == Some(challenge);
        let fitness = if stands() { self.check_fitness(&group).await } else { Ok(()) };
        if stands() {
            fitness?;
        }
        let position =
            group.status().map(|it| Position { term: it.term, index: it.commit_index })?;
        let members = self.voters(&group)?;
        if members.iter().all(|site| site.node_id != agent.node_id()) {
            return Err(self.refusal(Code::InvalidArgument, "run this on one of its voters"));
        }
        let mut formations = agent.node.inventory().predecessors_of(Uuid(formation));
        formations.push(formation);
        let command = Command::Adopt { group_id, challenge, members, formations, position };
        match agent.propose(command).await {
            Ok(Some(_)) => Ok(()),
            Ok(None) if self.is_hosted(agent.node_id()) => {
                Err(self.refusal(Code::GroupExists, NOT_LOST))
            }
            Ok(None) => Err(self.refusal(Code::Overwritten, EVICTED)),
            Err(error) => {
                let message = format!(
                    "the adoption of group {group_id} may still take effect, so keep this replica \
                     and repeat the command. The catalog does not serve: {}",
                    error.message
                );
                Err(Error { message, outcome: Outcome::Unknown, ..error })
            }
        }
    }

    /// Waits for one that the node is still starting.
    async fn replica(&self) -> Result<Group> {
        let Adoption { agent, group_id, record } = *self;
        let (end, mut backoff) = (agent.deadline(), agent.backoff());
        let has_formed = |group: &Group| group.status().is_ok_and(|it| !it.formation.is_nil());
        while self.is_hosted(agent.node_id()) && !end.has_passed() {
            match agent.replica(group_id, |it| it == record.charter.generation).filter(has_formed) {
                Some(group) => return Ok(group),
                None => backoff.pause().await?,
            }
        }
        let why = "the catalog runs no replica here. If it was recovered here, the health says why";
        Err(self.refusal(Code::GroupNotFound, why))
    }

    /// Gives the other nodes time to object. Returns the challenge, or 0 if it has ended at once.
    async fn challenge(&self, formation: [u8; 16]) -> Result<Index> {
        let Adoption { agent, group_id, record } = *self;
        let generation = record.charter.generation;
        agent.propose(Command::Challenge { group_id, generation, formation }).await?;
        let standing = || self.standing_challenge(formation);
        let Some(challenge) = standing() else { return Ok(0) };
        let has_ended = || (standing() != Some(challenge)).then_some(());
        agent.wait_for(group_id, agent.deadline(), has_ended).await?;
        agent.read().await?;
        Ok(challenge)
    }

    fn standing_challenge(&self, formation: [u8; 16]) -> Option<Index> {
        let (state, generation) = (self.agent.applied.state(), self.record.charter.generation);
        let challenge = state.record_of(self.group_id, generation)?.challenge.as_ref()?;
        (challenge.formation == formation).then_some(challenge.index)
    }

    /// All other copies are about to go, so this one must have its state.
    async fn check_fitness(&self, group: &Group) -> Result<()> {
        group.check_fitness().await.map_err(|error| {
            let advice = match error.code == Code::Timeout && !group.hears_leader() {
                true => ". If it has lost its majority for good, recover it again",
                false => "",
            };
            let why =
                format!("the recovered replica is not fit to serve: {}{advice}", error.message);
            self.refusal(error.code, &why)
        })?;
        // A leader that cannot reach the catalog may still reach this replica.
        match group.status()?.warning.filter(|warning| warning.code == Code::WrongIdentity) {
            Some(_) => Err(self.refusal(Code::GroupExists, NOT_LOST)),
            None => Ok(()),
        }
    }

    /// The replica is adopted already. If it has other members, one of them may be meant.
    fn repeat(&self) -> Result<()> {
        let (group_id, node_id) = (self.group_id, self.agent.node_id());
        if self.record.nodes().eq([node_id]) {
            return Ok(());
        }
        let message = format!(
            "nothing was changed: the replica of group {group_id} on node {node_id} is adopted \
             already. If the group was recovered on another node since, run this there"
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// The voters of the recovered formation, sorted by node id.
    ///
    /// **Errors**: `UnknownMember` unless the catalog gives the group to all of them.
    fn voters(&self, group: &Group) -> Result<Vec<Site>> {
        let mut members = group.members()?;
        members.retain(|it| it.role != MemberRole::Learner);
        // Of two members on one node, the newer one is about to replace the other.
        members.sort_by_key(|it| (it.node_id, Reverse(it.raft_id)));
        members.dedup_by_key(|it| it.node_id);
        let mut unlisted: Vec<NodeId> = members.iter().map(|it| it.node_id).collect();
        unlisted.retain(|node_id| !self.is_hosted(*node_id));
        if unlisted.contains(&self.agent.node_id()) {
            return Err(self.refusal(Code::Overwritten, EVICTED));
        }
        if !unlisted.is_empty() {
            let why = format!(
                "the catalog does not list its voters {unlisted:?}, or has evicted their replicas. \
                 This node may be a former member: see \"What a repaired catalog lacks\" in \
                 docs/operations.md"
            );
            return Err(self.refusal(Code::UnknownMember, &why));
        }
        let site = |Member { node_id, incarnation, address, .. }| Site {
            node_id,
            incarnation: incarnation.0,
            address,
        };
        Ok(members.into_iter().map(site).collect())
    }

    fn is_hosted(&self, node_id: NodeId) -> bool {
        let generation = self.record.charter.generation;
        self.agent.applied.state().is_hosted(node_id, self.group_id, generation)
    }

    fn refusal(&self, code: Code, why: &str) -> Error {
        let (group_id, node_id) = (self.group_id, self.agent.node_id());
        Error::rejected(code, format!("group {group_id} is not adopted on node {node_id}: {why}"))
    }
}
