//! The replicated state of the catalog, and the commands that change it.
//!
//! A node deletes a replica only because of an *eviction*, never because a record is missing. So a
//! catalog that has lost its state deletes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::group::CatalogGroup;
use crate::deliberate::{is_on, Bug};
use crate::replica::chartered_formation_id;
use crate::types::charter::{
    Charter, Formations, Generation, Mandate, Position, Site, GENERATION_MAX,
};
use crate::{Bytes, GroupId, Index, NodeId, Uuid};

#[derive(Default, Serialize, Deserialize)]
pub struct State {
    groups: BTreeMap<GroupId, Record>,
    /// By node, group, and the index of the command that made them.
    evictions: BTreeMap<(NodeId, GroupId, Index), Eviction>,
    /// The unanswered probes, of nodes that run those groups.
    probes: BTreeMap<(GroupId, NodeId), Probe>,
    last_generation: Generation,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Record {
    pub charter: Arc<Charter>,
    pub data: Bytes,
    /// The voters that the group is to have, sorted by node id.
    pub members: Vec<Site>,
    /// The former members, until the group has settled.
    pub leaving: Vec<NodeId>,
    /// The founders that have been evicted. One that had never started has no tombstone.
    former_founders: Vec<NodeId>,
    /// The index of the command that has last set `members`.
    pub revision: Index,
    pub progress: Progress,
    /// The recovered formations that have taken the group's place, oldest first.
    pub adopted: Vec<[u8; 16]>,
    pub challenge: Option<Box<Challenge>>,
}

/// The announcement of an adoption, while it stands: see `adoption.rs`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Challenge {
    /// Of the command that has made it.
    pub index: Index,
    /// The one that is to be adopted.
    pub formation: [u8; 16],
    /// The nodes of the voters that have objected, each with the number of voters that it counts.
    /// They are no majority of any of these.
    pub objectors: Vec<(NodeId, usize)>,
}

/// Why a replica of another formation doubts that its group is lost.
#[derive(Serialize, Deserialize)]
pub enum Objection {
    HasLeader,
    /// It is one of so many `voters`, by its own log. The record may name nodes that never joined.
    Votes {
        node_id: NodeId,
        voters: usize,
    },
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Progress {
    /// The leader was still at work at this index, or has not begun.
    Working(Index),
    /// The leader's attempt has failed at this index. It tries again.
    Stalled(Index, String),
    /// Exactly the members vote, and a majority of them has that on disk.
    Settled,
}

/// A replica that its node is to delete.
#[derive(Clone, Serialize, Deserialize)]
pub struct Eviction {
    pub generation: Generation,
    pub data: Bytes,
    /// Where the group's log had no member on the node; the maximum if the group is deleted.
    pub removed_by: Position,
    /// A copy of [`Record::adopted`], since the record may be gone when the node returns.
    pub adopted: Vec<[u8; 16]>,
}

#[derive(Default, Serialize, Deserialize)]
struct Probe {
    /// Of the command that has last made it.
    index: Index,
    /// A move has returned to the node, and is not complete without the answer.
    is_for_move: bool,
}

/// A command that names a revision or a generation has no effect on another one.
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// The generation of the charter is a lower bound.
    Create {
        group_id: GroupId,
        charter: Charter,
        data: Bytes,
    },
    Place {
        group_id: GroupId,
        revision: Index,
        members: Vec<Site>,
    },
    Delete {
        group_id: GroupId,
        generation: Generation,
    },
    /// A node has a new data directory, which takes its place in all of its groups.
    Rejoin(Site),
    /// From a group's leader. An empty problem says that it is still at work.
    Report {
        group_id: GroupId,
        revision: Index,
        problem: String,
    },
    /// The group has exactly its members at this position of its log.
    Settle {
        group_id: GroupId,
        revision: Index,
        position: Position,
    },
    /// A node has carried out the eviction that was made at `index`.
    Evicted {
        node_id: NodeId,
        group_id: GroupId,
        index: Index,
    },
    /// Asks a node to prove that it serves a group.
    Probe {
        group_id: GroupId,
        node_id: NodeId,
    },
    /// The answer to the probe that was made at `index`.
    Serves {
        group_id: GroupId,
        node_id: NodeId,
        index: Index,
    },
    /// From a recovered formation, whose voters become the members. All other nodes are evicted.
    Adopt {
        group_id: GroupId,
        challenge: Index,
        members: Vec<Site>,
        /// Its predecessors, oldest first, and then the formation itself.
        formations: Vec<[u8; 16]>,
        position: Position,
    },
    /// Announces an adoption. A challenge that stands for the same formation keeps its index.
    Challenge {
        group_id: GroupId,
        generation: Generation,
        formation: [u8; 16],
    },
    /// A leader, or a majority of the voters, ends the challenge.
    Object {
        group_id: GroupId,
        challenge: Index,
        objection: Objection,
    },
}

impl State {
    /// Returns the groups that it has changed: none if it is refused.
    pub fn apply(&mut self, index: Index, command: Command) -> Vec<GroupId> {
        let changed = match command {
            Command::Create { group_id, charter, data } => {
                self.create(index, group_id, charter, data).map(|()| group_id)
            }
            Command::Place { group_id, revision, members } => {
                self.place(index, group_id, revision, members).map(|()| group_id)
            }
            Command::Adopt { group_id, challenge, members, formations, position } => self
                .adopt(index, group_id, challenge, members, formations, position)
                .map(|()| group_id),
            Command::Challenge { group_id, generation, formation } => {
                let record = self.groups.get_mut(&group_id);
                let record = record.filter(|it| it.charter.generation == generation);
                record.map(|Record { challenge, .. }| {
                    challenge.take_if(|it| it.formation != formation);
                    let new = Challenge { index, formation, objectors: Vec::new() };
                    challenge.get_or_insert(Box::new(new));
                    group_id
                })
            }
            Command::Object { group_id, challenge, objection } => {
                let record = self.groups.get_mut(&group_id);
                record.and_then(|it| it.object(challenge, objection)).map(|()| group_id)
            }
            Command::Delete { group_id, generation } => {
                self.delete(index, group_id, generation).map(|()| group_id)
            }
            Command::Rejoin(site) => return self.rejoin(index, &site),
            Command::Report { group_id, revision, problem } => {
                self.unsettled(group_id, revision).map(|record| {
                    record.progress = match problem.is_empty() {
                        true => Progress::Working(index),
                        false => Progress::Stalled(index, problem),
                    };
                    group_id
                })
            }
            Command::Settle { group_id, revision, position } => {
                self.settle(index, group_id, revision, position).map(|()| group_id)
            }
            Command::Evicted { node_id, group_id, index } => {
                self.evictions.remove(&(node_id, group_id, index)).map(|_| group_id)
            }
            Command::Probe { group_id, node_id } => {
                self.record(group_id).is_some_and(|record| record.is_on(node_id)).then(|| {
                    self.probes.entry((group_id, node_id)).or_default().index = index;
                    group_id
                })
            }
            Command::Serves { group_id, node_id, index } => {
                (self.probe(group_id, node_id) == Some(index)).then(|| {
                    self.probes.remove(&(group_id, node_id));
                    group_id
                })
            }
        };
        changed.into_iter().collect()
    }

    pub fn record(&self, group_id: GroupId) -> Option<&Record> {
        self.groups.get(&group_id)
    }

    /// `None` also if the id belongs to another generation now.
    pub fn record_of(&self, group_id: GroupId, generation: Generation) -> Option<&Record> {
        self.record(group_id).filter(|record| record.charter.generation == generation)
    }

    pub fn records(&self) -> impl Iterator<Item = (GroupId, &Record)> {
        self.groups.iter().map(|(group_id, record)| (*group_id, record))
    }

    /// The index of the probe that a node has yet to answer.
    pub fn probe(&self, group_id: GroupId, node_id: NodeId) -> Option<Index> {
        self.probes.get(&(group_id, node_id)).map(|probe| probe.index)
    }

    /// Whether a move has returned to a node that has not shown since that it serves the group.
    pub fn is_unproven(&self, group_id: GroupId, node_id: NodeId) -> bool {
        self.probes.get(&(group_id, node_id)).is_some_and(|probe| probe.is_for_move)
    }

    /// The oldest eviction of a group from a node, with its index.
    pub fn eviction(&self, node_id: NodeId, group_id: GroupId) -> Option<(Index, &Eviction)> {
        self.evictions_from(node_id, group_id).next()
    }

    /// All replicas that nodes are yet to delete, by node. Each is a group that is `leaving` it.
    pub fn evicted_replicas(&self) -> impl Iterator<Item = CatalogGroup> + '_ {
        self.evictions.iter().map(|(&(node_id, group_id, _), eviction)| CatalogGroup {
            group_id,
            generation: eviction.generation,
            leaving: vec![node_id],
            data: eviction.data.clone(),
            ..CatalogGroup::default()
        })
    }

    /// Whether a node is yet to delete a replica of this generation of a group.
    pub fn is_evicted(&self, node_id: NodeId, group_id: GroupId, generation: Generation) -> bool {
        self.evictions_from(node_id, group_id).any(|(_, it)| it.generation == generation)
    }

    /// The replicas that a node is yet to delete.
    pub fn evictions_of(&self, node: NodeId) -> impl Iterator<Item = (GroupId, Generation)> + '_ {
        let all = self.evictions.range((node, 0, 0)..=(node, GroupId::MAX, Index::MAX));
        all.map(|((_, group_id, _), eviction)| (*group_id, eviction.generation))
    }

    /// Whether a node is to run this generation of a group, and has no replica of it to delete.
    pub fn is_hosted(&self, node_id: NodeId, group_id: GroupId, generation: Generation) -> bool {
        self.record_of(group_id, generation).is_some_and(|record| record.is_on(node_id))
            && !self.is_evicted(node_id, group_id, generation)
    }

    fn evictions_from(
        &self,
        node: NodeId,
        id: GroupId,
    ) -> impl Iterator<Item = (Index, &Eviction)> {
        let all = self.evictions.range((node, id, 0)..=(node, id, Index::MAX));
        all.map(|((.., index), eviction)| (*index, eviction))
    }

    /// The groups that a node is to run or to delete.
    pub fn groups_of(&self, node_id: NodeId) -> impl Iterator<Item = GroupId> + '_ {
        let hosted = self.records().filter(move |(_, record)| record.is_on(node_id));
        let evicted = self.evictions.range((node_id, 0, 0)..=(node_id, GroupId::MAX, Index::MAX));
        hosted.map(|(group_id, _)| group_id).chain(evicted.map(|((_, group_id, _), _)| *group_id))
    }

    /// How many groups there are, how many have not settled, and how many evictions `nodes` have.
    pub fn counts(&self, nodes: &[NodeId]) -> (usize, usize, usize) {
        let unsettled = self.groups.values().filter(|record| !record.is_settled()).count();
        let evictions = self.evictions.keys().filter(|(node_id, ..)| nodes.contains(node_id));
        (self.groups.len(), unsettled, evictions.count())
    }

    fn create(
        &mut self,
        index: Index,
        id: GroupId,
        mut charter: Charter,
        data: Bytes,
    ) -> Option<()> {
        // A proposer's clock cannot use up the generations.
        charter.generation =
            charter.generation.min(GENERATION_MAX / 2).max(self.last_generation + 1);
        (!self.groups.contains_key(&id)).then_some(())?;
        self.last_generation = charter.generation;
        let (members, progress) = (charter.founders.clone(), Progress::Working(index));
        let (charter, leaving) = (Arc::new(charter), Vec::new());
        let (former_founders, revision) = (Vec::new(), index);
        let record = Record {
            charter,
            data,
            members,
            leaving,
            former_founders,
            revision,
            progress,
            adopted: Vec::new(),
            challenge: None,
        };
        self.groups.insert(id, record);
        Some(())
    }

    fn place(&mut self, index: Index, id: GroupId, revision: Index, new: Vec<Site>) -> Option<()> {
        let record = self.groups.get_mut(&id).filter(|record| record.revision == revision)?;
        let is_left = |node_id: &NodeId| new.iter().all(|site| site.node_id != *node_id);
        // A node that stays after all may still have its vote, and then no change checks its state.
        let staying = record.leaving.iter().filter(|node_id| !is_left(node_id));
        self.probes
            .extend(staying.map(|node_id| ((id, *node_id), Probe { index, is_for_move: true })));
        record.leaving = record.nodes().filter(is_left).collect();
        (record.members, record.revision) = (new, index);
        record.progress = Progress::Working(index);
        if is_on(Bug::EvictBeforeTheRemoval) {
            self.evict_leaving(index, id, Position::MAX);
        }
        Some(())
    }

    /// Evicts in the same step, so that no later move can keep a replica of the old formation.
    fn adopt(
        &mut self,
        index: Index,
        id: GroupId,
        challenge: Index,
        members: Vec<Site>,
        mut formations: Vec<[u8; 16]>,
        position: Position,
    ) -> Option<()> {
        let (record, formation) = (self.record(id)?, *formations.last()?);
        if record.adopted.contains(&formation) {
            return (record.adopted.last() == Some(&formation)).then_some(());
        }
        let is_hosted = |site: &Site| self.is_hosted(site.node_id, id, record.charter.generation);
        if record.challenge_index() != Some(challenge) || !members.iter().all(is_hosted) {
            return None;
        }
        self.place(index, id, record.revision, members)?;
        let record = self.groups.get_mut(&id)?;
        // A repaired catalog may have lost their adoptions.
        formations.retain(|formation| !record.knows(id, Uuid(*formation)));
        record.adopted.extend(formations);
        record.challenge = None;
        self.evict_leaving(index, id, position);
        Some(())
    }

    fn delete(&mut self, index: Index, id: GroupId, generation: Generation) -> Option<()> {
        let record = self.groups.get_mut(&id).filter(|it| it.charter.generation == generation)?;
        record.leaving = record.nodes().collect();
        self.evict_leaving(index, id, Position::MAX);
        self.groups.remove(&id).map(drop)
    }

    fn rejoin(&mut self, index: Index, site: &Site) -> Vec<GroupId> {
        let is_replaced =
            |old: &&mut Site| old.node_id == site.node_id && old.incarnation != site.incarnation;
        let rejoin = |(group_id, record): (&GroupId, &mut Record)| {
            record.members.iter_mut().find(is_replaced)?.clone_from(site);
            (record.revision, record.progress) = (index, Progress::Working(index));
            Some(*group_id)
        };
        self.groups.iter_mut().filter_map(rejoin).collect()
    }

    fn settle(&mut self, index: Index, id: GroupId, revision: Index, at: Position) -> Option<()> {
        self.unsettled(id, revision)?.progress = Progress::Settled;
        self.evict_leaving(index, id, at);
        Some(())
    }

    fn unsettled(&mut self, id: GroupId, revision: Index) -> Option<&mut Record> {
        self.groups.get_mut(&id).filter(|it| it.revision == revision && !it.is_settled())
    }

    fn evict_leaving(&mut self, index: Index, id: GroupId, removed_by: Position) {
        let Some(Record { charter, data, leaving, former_founders, adopted, .. }) =
            self.groups.get_mut(&id)
        else {
            return;
        };
        for node_id in std::mem::take(leaving) {
            let is_founder = charter.founders.iter().any(|site| site.node_id == node_id);
            if is_founder && !former_founders.contains(&node_id) {
                former_founders.push(node_id);
            }
            let (generation, data, adopted) = (charter.generation, data.clone(), adopted.clone());
            let eviction = Eviction { generation, data, removed_by, adopted };
            self.evictions.insert((node_id, id, index), eviction);
            self.probes.remove(&(id, node_id));
        }
    }
}

impl Eviction {
    /// Whether a move or an adoption has made it, and not a deletion.
    pub fn is_move(&self) -> bool {
        self.removed_by != Position::MAX
    }
}

impl Record {
    pub fn is_settled(&self) -> bool {
        self.progress == Progress::Settled
    }

    /// Whether it has yet to settle with its founders.
    pub fn is_forming(&self) -> bool {
        !self.is_settled() && self.leaving.is_empty() && self.members == self.charter.founders
    }

    /// With which a node starts the group. A former founder is none any more.
    pub fn mandate_for(&self, node_id: NodeId, group_id: GroupId) -> Mandate {
        let charter = match self.former_founders.contains(&node_id) && !is_on(Bug::FoundAGroupAgain)
        {
            true => Arc::new(Charter { founders: Vec::new(), ..*self.charter }),
            false => self.charter.clone(),
        };
        Mandate { charter, formations: self.formations(group_id) }
    }

    pub fn challenge_index(&self) -> Option<Index> {
        self.challenge.as_ref().map(|challenge| challenge.index)
    }

    fn object(&mut self, index: Index, objection: Objection) -> Option<()> {
        let Challenge { objectors, .. } =
            self.challenge.as_deref_mut().filter(|it| it.index == index)?;
        let falls = match objection {
            Objection::HasLeader => true,
            Objection::Votes { node_id, voters } => {
                objectors.retain(|(objector, _)| *objector != node_id);
                objectors.push((node_id, voters));
                objectors.iter().any(|(_, voters)| 2 * objectors.len() > *voters)
            }
        };
        self.challenge.take_if(|_| falls);
        Some(())
    }

    pub fn formations(&self, group_id: GroupId) -> Formations {
        let of_founders = || chartered_formation_id(group_id, &self.charter);
        Formations {
            current: self.adopted.last().map_or_else(of_founders, |last| Uuid(*last)),
            challenger: self.challenge.as_ref().map_or(Uuid::NIL, |it| Uuid(it.formation)),
        }
    }

    /// Whether this formation is that of the founders, or one that was adopted.
    pub fn knows(&self, group_id: GroupId, formation: Uuid) -> bool {
        self.adopted.contains(&formation.0)
            || formation == chartered_formation_id(group_id, &self.charter)
    }

    /// Whether another formation was adopted in the place of this one.
    pub fn has_superseded(&self, group_id: GroupId, formation: Uuid) -> bool {
        self.adopted.last().is_some_and(|last| *last != formation.0)
            && self.knows(group_id, formation)
    }

    /// Empty if there is none.
    pub fn problem(&self) -> &str {
        match &self.progress {
            Progress::Stalled(_, problem) => problem,
            Progress::Working(_) | Progress::Settled => "",
        }
    }

    pub fn member_ids(&self) -> Vec<NodeId> {
        self.members.iter().map(|site| site.node_id).collect()
    }

    /// The nodes that run the group.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().map(|site| site.node_id).chain(self.leaving.iter().copied())
    }

    pub fn is_on(&self, node_id: NodeId) -> bool {
        self.nodes().any(|node| node == node_id)
    }

    pub fn to_public(&self, group_id: GroupId) -> CatalogGroup {
        CatalogGroup {
            group_id,
            generation: self.charter.generation,
            members: self.member_ids(),
            leaving: self.leaving.clone(),
            settled: self.is_settled(),
            problem: self.problem().to_string(),
            data: self.data.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_objection_defeats_its_adoption_whatever_challenge_follows() {
        let site = |node_id| Site { node_id, incarnation: [1; 16], address: String::new() };
        let (group_id, generation, formation) = (7, 1, [9; 16]);
        let charter = Charter { generation, founders: vec![site(1), site(2)], machine_version: 0 };
        let position = Position { term: 1, index: 1 };
        let adopt = |challenge| Command::Adopt {
            group_id,
            challenge,
            members: vec![site(2)],
            formations: vec![formation],
            position,
        };
        let mut state = State::default();
        state.apply(1, Command::Create { group_id, charter, data: Bytes::new() });
        state.apply(2, Command::Challenge { group_id, generation, formation });
        state.apply(3, Command::Challenge { group_id, generation, formation });
        state.apply(4, Command::Object { group_id, challenge: 2, objection: Objection::HasLeader });
        state.apply(5, Command::Challenge { group_id, generation, formation });
        state.apply(6, adopt(2));
        state.apply(7, adopt(3));
        assert!(state.is_hosted(1, group_id, generation));
        // The second voter has missed the change to three.
        for (index, node_id, voters) in [(8, 1, 3), (9, 3, 5)] {
            let objection = Objection::Votes { node_id, voters };
            state.apply(index, Command::Object { group_id, challenge: 5, objection });
        }
        state.apply(10, adopt(5));
        assert!(state.is_hosted(1, group_id, generation));
        state.apply(11, Command::Challenge { group_id, generation, formation });
        state.apply(12, adopt(11));
        assert!(state.is_evicted(1, group_id, generation));
    }
}
