//! `raftctl recover` gives a group a second formation, without the catalog. That one may be
//! outdated, beside a majority that still serves. So it replaces the first only by an *adoption*,
//! which the operator orders on its node, and which no call of a program implies.

use super::agent::{Agent, Standing};
use super::state::{Command, Record, State};
use crate::{Code, Error, GroupId, NodeId, Outcome, Result, Role, Uuid};

/// Makes this node the only member of the group, and evicts all others. `record` is up to date.
pub async fn adopt(agent: &Agent, group_id: GroupId, record: &Record) -> Result<()> {
    let (generation, member) = (record.charter.generation, agent.own_site());
    let refuse = |code, why: &str| {
        let node_id = member.node_id;
        Error::rejected(code, format!("group {group_id} is not adopted on node {node_id}: {why}"))
    };
    let Some(group) = agent.replica(group_id, |running| running == generation) else {
        let why = "the catalog runs no replica here. If it was recovered here, the health says why";
        return Err(refuse(Code::GroupNotFound, why));
    };
    let not_recovered = || {
        let why = "this replica does not await an adoption. Run this after `raftctl recover`, on \
                   the same node";
        refuse(Code::InvalidArgument, why)
    };
    let formation = match agent.standing(&group)? {
        Standing::Unadopted(Uuid(formation)) => formation,
        // The call is repeated.
        Standing::Current if !record.adopted.is_empty() && record.nodes().eq([member.node_id]) => {
            return Ok(())
        }
        Standing::Current | Standing::Superseded => return Err(not_recovered()),
    };
    if let Some(node_id) = serving_node(agent, group_id, record).await? {
        let why = format!(
            "it still has a majority, with node {node_id}, whose writes would be lost. The \
             recovery was a mistake: back this replica up, stop this node, and run `raftctl \
             forget-group {group_id} --force` here"
        );
        return Err(refuse(Code::GroupExists, &why));
    }
    // All other copies are about to go, so this one must have its state.
    group.read_index().await.map_err(|error| {
        refuse(error.code, &format!("the recovered replica does not serve: {}", error.message))
    })?;
    if group.status()?.role != Role::Leader {
        return Err(not_recovered());
    }
    let command = Command::Adopt { group_id, generation, member: member.clone(), formation };
    match agent.propose(command).await {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(refuse(Code::Overwritten, "the catalog has evicted this replica")),
        Err(error) if error.outcome == Outcome::Unknown => {
            let message = format!(
                "the adoption of group {group_id} may still take effect, so keep this replica and \
                 repeat the command: {}",
                error.message
            );
            Err(Error { message, ..error })
        }
        Err(error) => Err(error),
    }
}

/// Another node on which the group answers a probe. That none does is no proof of a lost majority:
/// this only guards against a mistake.
async fn serving_node(agent: &Agent, group_id: GroupId, record: &Record) -> Result<Option<NodeId>> {
    let mut probed = Vec::new();
    for node_id in record.nodes().filter(|node_id| *node_id != agent.node_id()) {
        probed.extend(agent.propose(Command::Probe { group_id, node_id }).await?.map(|_| node_id));
    }
    if probed.is_empty() {
        return Ok(None);
    }
    let answering = |state: &State| {
        // An eviction ends a probe too, and a node may return after that of another adoption.
        let now = state.record_of(group_id, record.charter.generation);
        let now = now.filter(|now| now.adopted == record.adopted)?;
        probed.iter().copied().find(|id| now.is_on(*id) && state.probe(group_id, *id).is_none())
    };
    agent.wait_for(group_id, agent.deadline(), answering).await?;
    agent.read().await?;
    Ok(answering(&agent.applied.state()))
}
