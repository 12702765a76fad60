//! A catalog with one group id: `catalog/state.rs`, `catalog/replicas.rs`, `catalog/placement.rs`
//! and `members/founding.rs`.
//!
//! The catalog is a group like any other, so here it is one state that never goes back. A node may
//! act on it at any later time, and may still start a generation from which it is evicted.

use crate::membership::{Change, Membership, Place};
use crate::state::{Phase, Replica, State};
use crate::{NodeId, Rules, Set, Step, formation, items, raft, set_of};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Catalog {
    /// The founders of each generation. The first is generation 1.
    charters: Vec<Vec<Place>>,
    /// That of the last generation, unless it is deleted.
    record: Option<Record>,
    /// Each with its generation, oldest first.
    evictions: Vec<(NodeId, u8)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Record {
    members: Set,
    leaving: Set,
}

impl Catalog {
    fn last_generation(&self) -> u8 {
        self.charters.len() as u8
    }

    fn record_of(&self, generation: u8) -> Option<Record> {
        if generation == self.last_generation() { self.record } else { None }
    }

    fn eviction(&self, node: NodeId) -> Option<u8> {
        self.evictions.iter().find(|(from, _)| *from == node).map(|(_, generation)| *generation)
    }

    /// The generation that a node would start.
    fn given_to(&self, node: NodeId) -> Option<u8> {
        let is_on = |record: &Record| (record.members | record.leaving) & 1 << node != 0;
        self.eviction(node).or(self.record.filter(is_on).map(|_| self.last_generation()))
    }

    fn evict(&mut self, nodes: Set) {
        let generation = self.last_generation();
        self.evictions.extend(items(nodes).map(|node| (node, generation)));
        self.evictions.sort_unstable();
    }
}

pub fn steps(state: &State, node: NodeId, steps: &mut Vec<Step>) {
    let catalog = &state.catalog;
    if state.node(node).directory.generation == 0 && catalog.given_to(node).is_some() {
        steps.push(Step::Start(node));
    }
    steps.extend(catalog.eviction(node).map(|_| Step::Evict(node)));
    let is_ready = |own: &&Replica| own.leads && own.committed == own.log.len();
    let Some(own) = state.running(node).filter(is_ready) else { return };
    let generation = state.formations[own.formation].generation;
    let membership = state.membership(own);
    if membership.outgoing != 0 {
        return;
    }
    let Some(record) = catalog.record_of(generation) else {
        return;
    };
    // A replica that is yet to be deleted could join, and would be deleted then.
    if items(record.members).any(|member| catalog.evictions.contains(&(member, generation))) {
        return;
    }
    let is_wanted = |id: &u8| record.members & 1 << membership.place(*id).node != 0;
    let removed = set_of(items(membership.members()).filter(|id| !is_wanted(id)));
    let is_absent = |member: &NodeId| membership.of_node(*member).next().is_none();
    let change = match items(record.members).find(is_absent) {
        Some(member) => Change::AddLearner(state.place(member)),
        // The leader promotes learners and replaces emptied members by itself.
        None if !items(record.members).all(|member| votes(state, &membership, member)) => return,
        None if removed != 0 => Change::Enter { promoted: 0, removed },
        None => {
            return steps.extend((record.leaving != 0).then_some(Step::Settle { leader: node }));
        }
    };
    steps.push(Step::Propose { leader: node, change });
}

fn votes(state: &State, membership: &Membership, node: NodeId) -> bool {
    items(membership.voters).any(|id| membership.place(id) == state.place(node))
}

/// The charter names the directories that the nodes have now.
pub fn create(state: &mut State, nodes: &[NodeId]) -> Option<()> {
    let founders = nodes.iter().map(|node| state.place(*node)).collect();
    let record = Record { members: set_of(nodes.iter().copied()), leaving: 0 };
    state.catalog.charters.push(founders);
    state.catalog.record.replace(record).is_none().then_some(())
}

pub fn delete(state: &mut State) -> Option<()> {
    let record = state.catalog.record.take()?;
    state.catalog.evict(record.members | record.leaving);
    Some(())
}

/// Moves a replica to a node that has none, or away from one that has.
pub fn place(rules: Rules, state: &mut State, node: NodeId) -> Option<()> {
    let old = state.catalog.record?;
    let members = Some(old.members ^ 1 << node).filter(|members| *members != 0)?;
    let leaving = (old.members | old.leaving) & !members;
    state.catalog.record = Some(Record { members, leaving });
    if !rules.evictions_wait_for_the_removal {
        evict_leaving(state);
    }
    Some(())
}

/// A majority of the voters has the leader's membership on disk.
pub fn settle(rules: Rules, state: &mut State, leader: NodeId) -> Option<()> {
    let own = state.running(leader)?;
    let is_in_step = |other: &Replica| (other.term, other.committed) == (own.term, own.committed);
    let confirmed = raft::reached(rules, state, own, is_in_step);
    state.membership(own).is_quorum(confirmed).then(|| evict_leaving(state))
}

fn evict_leaving(state: &mut State) {
    let record = state.catalog.record.as_mut();
    let leaving = record.map_or(0, |record| std::mem::take(&mut record.leaving));
    state.catalog.evict(leaving);
}

/// Only the directories of the charter found a generation, and each only once.
pub fn start(rules: Rules, state: &mut State, node: NodeId) -> Option<()> {
    let generation = state.catalog.given_to(node)?;
    let mut founders = state.catalog.charters[usize::from(generation) - 1].clone();
    if !rules.founders_are_directories {
        for founder in founders.iter_mut() {
            *founder = state.place(founder.node);
        }
    }
    let place = state.place(node);
    let formations = state.formations.clone();
    let directory = &mut state.node_mut(node).directory;
    directory.generation = generation;
    directory.tombstone.retain(|(formation, _)| formations[*formation].generation == generation);
    if directory.tombstone.is_empty() && founders.contains(&place) {
        formation::begin_group(state, node, &founders);
    }
    Some(())
}

pub fn evict(rules: Rules, state: &mut State, node: NodeId) -> Option<()> {
    let position = state.catalog.evictions.iter().position(|(from, _)| *from == node)?;
    state.catalog.evictions.remove(position);
    let held = state.held(node).map(|replica| (replica.formation, replica.raft_id));
    if let Some((id, raft_id)) = held {
        let formation = &state.formations[id];
        let exists = state.catalog.record_of(formation.generation).is_some();
        let is_needed = state.membership_after(id, &formation.acknowledged).votes(raft_id);
        state.has_deleted_a_voter |= exists && is_needed;
    }
    let directory = &mut state.node_mut(node).directory;
    if rules.tombstones {
        directory.tombstone.extend(held);
    }
    directory.phase = Phase::Waiting;
    directory.generation = 0;
    Some(())
}
