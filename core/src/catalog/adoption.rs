//! `raftctl recover` gives a group a second formation, without the catalog. That one may be
//! outdated, beside a majority that still serves. So it replaces the first only by an *adoption*,
//! which the operator orders on its node, and which no call of a program implies.
//!
//! The node first records a *challenge*. The replicas of the current formation *object* to it, even
//! if they do not run, or if a repaired catalog does not list their nodes. The challenge falls if
//! one of them has a leader, or if they are a majority of the voters. The adoption takes effect
//! only if it still stands. That only guards against a mistake: a majority may also be down, or cut
//! off.
//!
//! A catalog that is recovered or restored may lose an adoption, which the operator then repeats.
//! The formation may have several voters by then. Until then it objects like the current one.

use std::cmp::Reverse;
use std::sync::Arc;

use super::agent::{Agent, Duty, Standing};
use super::state::{Challenge, Command, Objection, Record};
use crate::types::charter::{Lineage, Position, Site};
use crate::types::order::Order;
use crate::{Code, Error, Group, GroupId, Index, Member, MemberRole, Outcome, Result, Uuid};

const NOT_RECOVERED: &str =
    "this replica does not await an adoption: it is adopted already, or was \
    not recovered. Run this after `raftctl recover`, on the same node";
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
    let held = open.or_else(|| agent.node.stopped_lineage(group_id))?;
    let Challenge { formation, objectors, .. } = record.challenge.as_ref()?;
    let was_adopted = held.voters > 1 && !record.knows(group_id, held.formation);
    let is_opposed = record.is_current(group_id, held.formation) || was_adopted;
    if held.generation != generation || held.formation.0 == *formation || !is_opposed {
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
            // The call is repeated.
            Standing::Current if !record.adopted.is_empty() && self.is_alone() => return Ok(()),
            _ => return Err(self.refusal(Code::InvalidArgument, NOT_RECOVERED)),
        };
        let challenge = self.challenge(formation).await.map_err(|error| {
            self.refusal(error.code, &format!("the catalog does not serve: {}", error.message))
        })?;
        self.check_fitness(&group).await?;
        let position =
            group.status().map(|it| Position { term: it.term, index: it.commit_index })?;
        let members = self.voters(&group)?;
        let command = Command::Adopt { group_id, challenge, members, formation, position };
        match agent.propose(command).await {
            Ok(Some(_)) => Ok(()),
            Ok(None) if self.is_hosted() => Err(self.refusal(Code::GroupExists, NOT_LOST)),
            Ok(None) => {
                Err(self.refusal(Code::Overwritten, "the catalog has evicted this replica"))
            }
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
        while self.is_hosted() && !end.has_passed() {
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
        let standing = || {
            let state = agent.applied.state();
            let challenge = state.record_of(group_id, generation)?.challenge.as_ref()?;
            (challenge.formation == formation).then_some(challenge.index)
        };
        let Some(challenge) = standing() else { return Ok(0) };
        let has_ended = || (standing() != Some(challenge)).then_some(());
        agent.wait_for(group_id, agent.deadline(), has_ended).await?;
        agent.read().await?;
        Ok(challenge)
    }

    /// All other copies are about to go, so this one must have its state.
    async fn check_fitness(&self, group: &Group) -> Result<()> {
        group.read_index().await.map_err(|error| {
            let why = format!("the recovered replica does not serve: {}", error.message);
            self.refusal(error.code, &why)
        })?;
        // A leader that cannot reach the catalog may still reach this replica.
        match group.status()?.warning.filter(|warning| warning.code == Code::WrongIdentity) {
            Some(_) => Err(self.refusal(Code::GroupExists, NOT_LOST)),
            None => Ok(()),
        }
    }

    /// The voters of the recovered formation that the catalog runs, sorted by node id.
    fn voters(&self, group: &Group) -> Result<Vec<Site>> {
        let (mut members, state) = (group.members()?, self.agent.applied.state());
        let generation = self.record.charter.generation;
        members.retain(|it| it.role != MemberRole::Learner);
        members.retain(|it| state.is_hosted(it.node_id, self.group_id, generation));
        // Of two members on one node, the newer one is about to replace the other.
        members.order_by_key(|it| (it.node_id, Reverse(it.raft_id)));
        members.dedup_by_key(|it| it.node_id);
        if members.iter().all(|it| it.node_id != self.agent.node_id()) {
            let why = "this node is not one of its voters, or the catalog has evicted its replica";
            return Err(self.refusal(Code::InvalidArgument, why));
        }
        let site = |Member { node_id, incarnation, address, .. }| Site {
            node_id,
            incarnation: incarnation.0,
            address,
        };
        Ok(members.into_iter().map(site).collect())
    }

    fn is_alone(&self) -> bool {
        self.record.nodes().eq([self.agent.node_id()])
    }

    fn is_hosted(&self) -> bool {
        let (node_id, generation) = (self.agent.node_id(), self.record.charter.generation);
        self.agent.applied.state().is_hosted(node_id, self.group_id, generation)
    }

    fn refusal(&self, code: Code, why: &str) -> Error {
        let (group_id, node_id) = (self.group_id, self.agent.node_id());
        Error::rejected(code, format!("group {group_id} is not adopted on node {node_id}: {why}"))
    }
}
