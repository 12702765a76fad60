//! The state of the nodes, and the history that an observer records.

use std::sync::Arc;

use crate::catalog::{self, Catalog};
use crate::membership::{Change, Membership, Place, RaftId};
use crate::{NodeId, Scenario, Set, formation, raft, set_of};

pub const NODES_MAX: usize = 4;

/// A position in [`State::formations`].
pub type FormationId = usize;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    pub(crate) nodes: Vec<Node>,
    pub(crate) formations: Arc<Vec<Formation>>,
    pub(crate) catalog: Catalog,
    pub(crate) operations: u8,
    pub(crate) elections: u8,
    /// A leader lacked an entry that its formation had acknowledged.
    pub(crate) has_lost_an_entry: bool,
    /// A formation acknowledged writes after a recovery, with the help of a member that
    /// had forgotten it.
    pub(crate) has_revived_a_formation: bool,
    /// A catalog has deleted a replica that voted in a group which still existed.
    pub(crate) has_deleted_a_voter: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    /// Its `initial_members`.
    pub list: Set,
    pub directory: Directory,
    /// The node's previous directory, if it can be remounted.
    pub unmounted: Option<Arc<Directory>>,
    pub incarnations: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Directory {
    pub incarnation: u8,
    /// The generation that a catalog has started here, and has not evicted yet; or 0.
    pub generation: u8,
    pub phase: Phase,
    /// The highest raft id that the node had in each formation that it has forgotten or left.
    pub tombstone: Vec<(FormationId, RaftId)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Phase {
    #[default]
    Waiting,
    Forming(Forming),
    Member(Replica),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Forming {
    pub list: Set,
    /// The incarnations of the initial members, by node.
    pub stored: [Option<u8>; NODES_MAX],
    /// The nodes that have stored the same, complete set of incarnations.
    pub complete: Set,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    pub formation: FormationId,
    pub raft_id: RaftId,
    /// The replica formed the group, rather than joining or recovering it.
    pub is_founder: bool,
    /// The formation for which this replica is fenced.
    pub successor: Option<FormationId>,
    /// A replica has voted in every term that it knows, since elections are single steps.
    pub term: u8,
    pub leads: bool,
    /// Empty until a replica that was added has its first snapshot.
    pub log: Log,
    /// The number of entries known to be committed. Their changes are in effect.
    pub committed: usize,
    pub stop: Option<Stop>,
}

/// Why a replica has stopped permanently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Stop {
    /// A leader of this formation listed its node under an earlier incarnation.
    FormedTwice(FormationId),
}

pub type Log = Arc<Vec<Entry>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    pub term: u8,
    /// Distinguishes the entries of two leaders, should they ever have the same term.
    pub author: NodeId,
    pub change: Change,
}

/// The first entry of every log, which stands for the snapshot that has the initial members.
pub const FIRST_ENTRY: Entry = Entry { term: 0, author: 0, change: Change::Nothing };

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Formation {
    /// The formation id is a hash of the initial members and, after a recovery, of
    /// [`Formation::recovered`].
    pub founders: Vec<Place>,
    /// Also part of the id. 0 without a catalog.
    pub generation: u8,
    pub recovered: Option<Origin>,
    /// This field and the following ones are known only to the observer.
    pub acknowledged: Log,
    /// The raft ids whose replica was forgotten, or is counted on by a recovery to be gone.
    pub forgotten: Set,
}

/// The plan of a recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    pub former: FormationId,
    pub source: Place,
    pub survivor: Option<Place>,
    /// Tells two plans apart.
    pub operation: u8,
}

impl State {
    pub(crate) fn first(scenario: &Scenario) -> State {
        let node = |list: &&[NodeId]| Node {
            list: set_of(list.iter().copied()),
            directory: Directory::default(),
            unmounted: None,
            incarnations: 1,
        };
        let mut state = State {
            nodes: scenario.lists.iter().map(node).collect(),
            formations: Arc::default(),
            catalog: Catalog::default(),
            operations: 0,
            elections: 0,
            has_lost_an_entry: false,
            has_revived_a_formation: false,
            has_deleted_a_voter: false,
        };
        if !scenario.created_on.is_empty() {
            catalog::create(&mut state, scenario.created_on);
        }
        let founders = scenario.formed_by;
        let places: Vec<Place> = founders.iter().map(|node| state.place(*node)).collect();
        for node in state.node_ids() {
            if founders.contains(&node) {
                formation::begin_group(&mut state, node, &places);
            } else {
                formation::start(&mut state, node);
            }
        }
        if let [leader, _, ..] = *founders {
            let all = 0..founders.len() as u8;
            raft::elect(&mut state, leader, set_of(all.clone()));
            for _ in 0..2 {
                for to in all.clone().skip(1) {
                    raft::send(scenario.rules, &mut state, leader, to);
                }
                raft::commit(scenario.rules, &mut state, leader);
            }
            state.elections = 0;
        }
        state
    }

    pub(crate) fn node_ids(&self) -> std::ops::Range<NodeId> {
        0..self.nodes.len() as NodeId
    }

    pub(crate) fn node(&self, node: NodeId) -> &Node {
        &self.nodes[usize::from(node)]
    }

    pub(crate) fn node_mut(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::from(node)]
    }

    pub(crate) fn place(&self, node: NodeId) -> Place {
        Place { node, incarnation: self.node(node).directory.incarnation }
    }

    /// The replica of a node, even if it has stopped.
    pub(crate) fn held(&self, node: NodeId) -> Option<&Replica> {
        match &self.node(node).directory.phase {
            Phase::Member(replica) => Some(replica),
            _ => None,
        }
    }

    pub(crate) fn running(&self, node: NodeId) -> Option<&Replica> {
        self.held(node).filter(|replica| replica.stop.is_none() && replica.successor.is_none())
    }

    pub(crate) fn replica_mut(&mut self, node: NodeId) -> Option<&mut Replica> {
        match &mut self.node_mut(node).directory.phase {
            Phase::Member(replica) => Some(replica),
            _ => None,
        }
    }

    pub(crate) fn formation_mut(&mut self, id: FormationId) -> &mut Formation {
        &mut Arc::make_mut(&mut self.formations)[id]
    }

    /// The same origin gives the same id, as a hash does.
    pub(crate) fn formation_id(
        &mut self,
        founders: &[Place],
        generation: u8,
        recovered: Option<Origin>,
    ) -> FormationId {
        let is_it = |known: &Formation| {
            known.founders == founders
                && (known.generation, known.recovered) == (generation, recovered)
        };
        self.formations.iter().position(is_it).unwrap_or_else(|| {
            let founders = founders.to_vec();
            let acknowledged = Log::default();
            let formation =
                Formation { founders, generation, recovered, acknowledged, forgotten: 0 };
            Arc::make_mut(&mut self.formations).push(formation);
            self.formations.len() - 1
        })
    }

    /// The membership after these entries of a formation.
    pub(crate) fn membership_after(&self, formation: FormationId, log: &[Entry]) -> Membership {
        if log.is_empty() {
            return Membership::default();
        }
        let mut membership = Membership::initial(&self.formations[formation].founders);
        for entry in log {
            membership.apply(entry.change);
        }
        membership
    }

    /// The membership that is in force on a replica. As in raft-rs, a change takes effect
    /// when it is applied.
    pub(crate) fn membership(&self, replica: &Replica) -> Membership {
        self.membership_after(replica.formation, &replica.log[..replica.committed])
    }
}

impl Replica {
    /// A replica without a log.
    pub fn new(formation: FormationId, raft_id: RaftId) -> Replica {
        Replica {
            formation,
            raft_id,
            is_founder: false,
            successor: None,
            term: 0,
            leads: false,
            log: Log::default(),
            committed: 0,
            stop: None,
        }
    }

    /// The term and the index of its last entry.
    pub fn end(&self) -> (u8, usize) {
        (self.log.last().map_or(0, |entry| entry.term), self.log.len())
    }
}
