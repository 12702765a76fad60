//! The replicated state of the catalog, and the commands that change it.
//!
//! A node deletes a replica only because of an *eviction*, never because a record is missing. So a
//! catalog that has lost its state deletes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::group::CatalogGroup;
use crate::deliberate::{Bug, is_on};
use crate::types::charter::{Charter, Generation, Site};
use crate::{Bytes, GroupId, Index, NodeId};

#[derive(Default, Serialize, Deserialize)]
pub struct CatalogState {
    groups: BTreeMap<GroupId, GroupRecord>,
    /// By node, group, and the index of the command that made them.
    evictions: BTreeMap<(NodeId, GroupId, Index), Eviction>,
    /// The unanswered probes, of nodes that run those groups.
    probes: BTreeMap<(GroupId, NodeId), Probe>,
    /// The deletions that the archive has no note of yet. An id is not used again until it has.
    deletions: BTreeMap<GroupId, Generation>,
    last_generation: Generation,
    /// The nodes that are to give up their replicas. A new directory may use such an id again.
    retiring: BTreeSet<(NodeId, [u8; 16])>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct GroupRecord {
    pub charter: Arc<Charter>,
    /// The voters that the group is to have, sorted by node id. None if it is lost.
    pub members: Vec<Site>,
    /// The former members, until the group has settled. For a lost one, the nodes that hold a log
    /// without a state.
    pub leaving: Vec<NodeId>,
    /// The founders that have been evicted. One that had never started has no tombstone.
    former_founders: Vec<NodeId>,
    /// The index of the command that has last set `members`.
    pub revision: Index,
    pub progress: PlacementProgress,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum PlacementProgress {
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
}

/// What a recovery has found out about one id.
#[derive(Default, Serialize, Deserialize)]
pub struct RebuiltRecord {
    pub group_id: GroupId,
    /// `None` unless a group has the id. It has no founders.
    pub charter: Option<Charter>,
    pub members: Vec<Site>,
    pub leaving: Vec<NodeId>,
    pub evictions: Vec<(NodeId, Eviction)>,
    /// The generation whose deletion the archive may have no note of, or 0.
    pub deleted: Generation,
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
pub enum CatalogCommand {
    /// The generation of the charter is a lower bound.
    Create {
        group_id: GroupId,
        charter: Charter,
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
    /// The archive has a note of this deletion, or there is no archive.
    Noted {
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
    /// The group has exactly its members.
    Settle {
        group_id: GroupId,
        revision: Index,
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
    /// The first entry of a rebuilt catalog: the generations up to this one have been used.
    SkipGenerations(Generation),
    /// One of the following entries, which no node proposes either.
    Rebuild(Box<RebuiltRecord>),
    /// Begins or cancels the retirement of a node.
    Retire {
        site: Site,
        is_retiring: bool,
    },
}

impl CatalogState {
    /// Returns the groups that it has changed: none if it is refused.
    pub fn apply(&mut self, index: Index, command: CatalogCommand) -> Vec<GroupId> {
        let changed = match command {
            CatalogCommand::Create { group_id, charter } => {
                self.create(index, group_id, charter).map(|()| group_id)
            }
            CatalogCommand::Place { group_id, revision, members } => {
                self.place(index, group_id, revision, members).map(|()| group_id)
            }
            CatalogCommand::Delete { group_id, generation } => {
                self.delete(index, group_id, generation).map(|()| group_id)
            }
            CatalogCommand::Noted { group_id, generation } => {
                (self.deletion(group_id) == Some(generation)).then(|| {
                    self.deletions.remove(&group_id);
                    group_id
                })
            }
            CatalogCommand::Rejoin(site) => return self.rejoin(index, &site),
            CatalogCommand::Report { group_id, revision, problem } => {
                self.unsettled(group_id, revision).map(|record| {
                    record.progress = if problem.is_empty() {
                        PlacementProgress::Working(index)
                    } else {
                        PlacementProgress::Stalled(index, problem)
                    };
                    group_id
                })
            }
            CatalogCommand::Settle { group_id, revision } => {
                self.settle(index, group_id, revision).map(|()| group_id)
            }
            CatalogCommand::Evicted { node_id, group_id, index } => {
                self.evictions.remove(&(node_id, group_id, index)).map(|_| group_id)
            }
            CatalogCommand::Probe { group_id, node_id } => {
                self.record(group_id).is_some_and(|record| record.is_on(node_id)).then(|| {
                    self.probes.entry((group_id, node_id)).or_default().index = index;
                    group_id
                })
            }
            CatalogCommand::Serves { group_id, node_id, index } => {
                (self.probe(group_id, node_id) == Some(index)).then(|| {
                    self.probes.remove(&(group_id, node_id));
                    group_id
                })
            }
            CatalogCommand::SkipGenerations(last) => {
                self.last_generation = last.max(self.last_generation);
                None
            }
            CatalogCommand::Rebuild(group) => Some(self.rebuild(index, *group)),
            CatalogCommand::Retire { site, is_retiring } => {
                self.retiring.retain(|(node_id, _)| *node_id != site.node_id);
                self.retiring.extend(is_retiring.then_some((site.node_id, site.incarnation)));
                None
            }
        };
        changed.into_iter().collect()
    }

    pub fn last_generation(&self) -> Generation {
        self.last_generation
    }

    pub fn is_retiring(&self, site: &Site) -> bool {
        self.retiring.contains(&(site.node_id, site.incarnation))
    }

    pub fn record(&self, group_id: GroupId) -> Option<&GroupRecord> {
        self.groups.get(&group_id)
    }

    /// Whether a group that begins with this backup, or empty, may take an id.
    pub fn is_free(&self, group_id: GroupId, backup: &str) -> bool {
        self.record(group_id).is_none_or(|record| record.is_lost() && !backup.is_empty())
    }

    /// `None` also if the id belongs to another generation now.
    pub fn record_of(&self, group_id: GroupId, generation: Generation) -> Option<&GroupRecord> {
        self.record(group_id).filter(|record| record.charter.generation == generation)
    }

    pub fn records(&self) -> impl Iterator<Item = (GroupId, &GroupRecord)> {
        self.groups.iter().map(|(group_id, record)| (*group_id, record))
    }

    /// The generation of an id that was deleted, until the archive has a note of that.
    pub fn deletion(&self, group_id: GroupId) -> Option<Generation> {
        self.deletions.get(&group_id).copied()
    }

    /// The ids that have a [`CatalogState::deletion`].
    pub fn deletions(&self) -> impl Iterator<Item = GroupId> + '_ {
        self.deletions.keys().copied()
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

    /// The replicas on these nodes, by generation, that are deleted before a new group with the id
    /// starts there: those that are evicted, and the remains of a lost group.
    pub fn replicas_that_give_way(
        &self,
        group_id: GroupId,
        nodes: &[NodeId],
    ) -> BTreeSet<(NodeId, Generation)> {
        let mut replicas = BTreeSet::new();
        for &node_id in nodes {
            let evictions = self.evictions_from(node_id, group_id);
            replicas.extend(evictions.map(|(_, eviction)| (node_id, eviction.generation)));
        }
        if let Some(lost) = self.record(group_id).filter(|record| record.is_lost()) {
            replicas.extend(lost.nodes().map(|node_id| (node_id, lost.charter.generation)));
        }
        replicas
    }

    /// The replicas that a node is yet to delete.
    pub fn evictions_of(&self, node: NodeId) -> impl Iterator<Item = (GroupId, Generation)> + '_ {
        let all = self.evictions.range((node, 0, 0)..=(node, GroupId::MAX, Index::MAX));
        all.map(|((_, group_id, _), eviction)| (*group_id, eviction.generation))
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

    fn create(&mut self, index: Index, id: GroupId, mut charter: Charter) -> Option<()> {
        charter.generation = charter.generation.max(self.last_generation + 1);
        self.is_free(id, &charter.backup).then_some(())?;
        // What nodes still hold of a lost group goes. That is no deletion: its backups count.
        self.evict_leaving(index, id);
        self.last_generation = charter.generation;
        let members = charter.founders.clone();
        let progress = PlacementProgress::Working(index);
        let charter = Arc::new(charter);
        let revision = index;
        let record = GroupRecord {
            charter,
            members,
            leaving: Vec::new(),
            former_founders: Vec::new(),
            revision,
            progress,
        };
        self.groups.insert(id, record);
        Some(())
    }

    fn rebuild(&mut self, index: Index, group: RebuiltRecord) -> GroupId {
        let RebuiltRecord { group_id, charter, members, leaving, evictions, deleted } = group;
        // A lost group has no leader that could settle it.
        let progress = if members.is_empty() {
            PlacementProgress::Settled
        } else {
            PlacementProgress::Working(index)
        };
        if let Some(charter) = charter.map(Arc::new) {
            let revision = index;
            let record = GroupRecord {
                charter,
                members,
                leaving,
                former_founders: Vec::new(),
                revision,
                progress,
            };
            self.groups.insert(group_id, record);
        }
        let evictions = evictions.into_iter().map(|(node, it)| ((node, group_id, index), it));
        self.evictions.extend(evictions);
        self.deletions.extend((deleted != 0).then_some((group_id, deleted)));
        group_id
    }

    fn place(&mut self, index: Index, id: GroupId, revision: Index, new: Vec<Site>) -> Option<()> {
        let record =
            self.groups.get_mut(&id).filter(|it| it.revision == revision && !it.is_lost())?;
        let is_left = |node_id: &NodeId| new.iter().all(|site| site.node_id != *node_id);
        // A node that stays after all may still have its vote, and then no change checks its state.
        let staying = record.leaving.iter().filter(|node_id| !is_left(node_id));
        self.probes
            .extend(staying.map(|node_id| ((id, *node_id), Probe { index, is_for_move: true })));
        record.leaving = record.nodes().filter(is_left).collect();
        record.members = new;
        record.revision = index;
        record.progress = PlacementProgress::Working(index);
        if is_on(Bug::EvictBeforeTheRemoval) {
            self.evict_leaving(index, id);
        }
        Some(())
    }

    fn delete(&mut self, index: Index, id: GroupId, generation: Generation) -> Option<()> {
        let record = self.groups.get_mut(&id).filter(|it| it.charter.generation == generation)?;
        record.leaving = record.nodes().collect();
        self.evict_leaving(index, id);
        self.deletions.insert(id, generation);
        self.groups.remove(&id).map(drop)
    }

    fn rejoin(&mut self, index: Index, site: &Site) -> Vec<GroupId> {
        let is_replaced =
            |old: &&mut Site| old.node_id == site.node_id && old.incarnation != site.incarnation;
        let rejoin = |(group_id, record): (&GroupId, &mut GroupRecord)| {
            record.members.iter_mut().find(is_replaced)?.clone_from(site);
            record.revision = index;
            record.progress = PlacementProgress::Working(index);
            Some(*group_id)
        };
        self.groups.iter_mut().filter_map(rejoin).collect()
    }

    fn settle(&mut self, index: Index, id: GroupId, revision: Index) -> Option<()> {
        self.unsettled(id, revision)?.progress = PlacementProgress::Settled;
        self.evict_leaving(index, id);
        Some(())
    }

    fn unsettled(&mut self, id: GroupId, revision: Index) -> Option<&mut GroupRecord> {
        self.groups.get_mut(&id).filter(|it| it.revision == revision && !it.is_settled())
    }

    fn evict_leaving(&mut self, index: Index, id: GroupId) {
        let Some(GroupRecord { charter, leaving, former_founders, .. }) = self.groups.get_mut(&id)
        else {
            return;
        };
        for node_id in std::mem::take(leaving) {
            let is_founder = charter.founders.iter().any(|site| site.node_id == node_id);
            if is_founder && !former_founders.contains(&node_id) {
                former_founders.push(node_id);
            }
            let eviction = Eviction { generation: charter.generation, data: charter.data.clone() };
            self.evictions.insert((node_id, id, index), eviction);
            self.probes.remove(&(id, node_id));
        }
    }
}

impl GroupRecord {
    pub fn is_settled(&self) -> bool {
        self.progress == PlacementProgress::Settled
    }

    /// Whether no replica of it has survived a recovery.
    pub fn is_lost(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether it has yet to settle with its founders.
    pub fn is_forming(&self) -> bool {
        !self.is_settled() && self.leaving.is_empty() && self.members == self.charter.founders
    }

    /// With which a node starts the group. A former founder is none any more.
    pub fn charter_for(&self, node_id: NodeId) -> Arc<Charter> {
        if self.former_founders.contains(&node_id) && !is_on(Bug::FoundAGroupAgain) {
            Arc::new(Charter { founders: Vec::new(), ..(*self.charter).clone() })
        } else {
            self.charter.clone()
        }
    }

    /// Empty if there is none.
    pub fn problem(&self) -> &str {
        match &self.progress {
            PlacementProgress::Stalled(_, problem) => problem,
            PlacementProgress::Working(_) | PlacementProgress::Settled => "",
        }
    }

    pub fn member_ids(&self) -> Vec<NodeId> {
        self.members.iter().map(|site| site.node_id).collect()
    }

    /// The nodes that have a replica, or are to get one.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().map(|site| site.node_id).chain(self.leaving.iter().copied())
    }

    /// Whether the node is to run the group.
    pub fn is_on(&self, node_id: NodeId) -> bool {
        !self.is_lost() && self.nodes().any(|node| node == node_id)
    }

    pub fn to_public(&self, group_id: GroupId) -> CatalogGroup {
        CatalogGroup {
            group_id,
            generation: self.charter.generation,
            members: self.member_ids(),
            leaving: if self.is_lost() { Vec::new() } else { self.leaving.clone() },
            settled: self.is_settled() && !self.is_lost(),
            lost: self.is_lost(),
            problem: self.problem().to_string(),
            data: self.charter.data.clone(),
        }
    }
}
