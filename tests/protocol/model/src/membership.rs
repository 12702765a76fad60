//! Members, and the entries that change them: `data/membership.rs` and `data/conf_change.rs`.

use crate::{NodeId, Set, items, set_of};

/// Counted from 0.
pub type RaftId = u8;

/// A data directory. Later incarnations of a node have higher numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Place {
    pub node: NodeId,
    pub incarnation: u8,
}

/// The incarnation of a member whose node has forgotten the group. No directory has it, and it
/// counts as earlier than all.
pub const LOST: u8 = u8::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The entry of a new leader.
    Nothing,
    /// Changes of learners leave all quorums as they are, so their joint configuration is left out.
    AddLearner(Place),
    /// Marks a member as lost, and adds its directory as a learner unless the node has two
    /// members already.
    MarkLost(RaftId),
    /// Enters a joint configuration.
    Enter {
        promoted: Set,
        removed: Set,
    },
    Leave,
    /// The source of a recovery becomes the only voter. The others keep their raft ids here, since
    /// a set has room for few.
    Recover(RaftId, Place),
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Membership {
    /// By raft id.
    places: [Place; 8],
    next_raft_id: RaftId,
    pub voters: Set,
    /// The old half of a joint configuration.
    pub outgoing: Set,
    pub learners: Set,
}

impl Membership {
    pub fn initial(places: &[Place]) -> Membership {
        let mut membership = Membership::default();
        for place in places {
            membership.apply(Change::AddLearner(*place));
        }
        Membership { voters: membership.learners, learners: 0, ..membership }
    }

    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Nothing => {}
            Change::AddLearner(place) => {
                self.places[usize::from(self.next_raft_id)] = place;
                self.learners |= 1 << self.next_raft_id;
                self.next_raft_id += 1;
            }
            Change::MarkLost(raft_id) => {
                let place = self.place(raft_id);
                if self.of_node(place.node).count() == 1 {
                    self.apply(Change::AddLearner(place));
                }
                self.places[usize::from(raft_id)].incarnation = LOST;
            }
            Change::Enter { promoted, removed } => {
                let voters = (self.voters | promoted) & !removed;
                self.outgoing = if voters == self.voters { 0 } else { self.voters };
                self.voters = voters;
                self.learners &= !(promoted | removed);
            }
            Change::Leave => self.outgoing = 0,
            Change::Recover(raft_id, place) => {
                let others = (self.voters | self.learners) & !set_of(self.of_node(place.node));
                self.voters = 1 << raft_id;
                self.outgoing = 0;
                self.learners = others;
                self.places[usize::from(raft_id)] = place;
                self.next_raft_id = self.next_raft_id.max(raft_id + 1);
            }
        }
    }

    pub fn place(&self, raft_id: RaftId) -> Place {
        self.places[usize::from(raft_id)]
    }

    pub fn members(&self) -> Set {
        self.voters | self.outgoing | self.learners
    }

    pub fn votes(&self, raft_id: RaftId) -> bool {
        (self.voters | self.outgoing) & 1 << raft_id != 0
    }

    /// Oldest first.
    pub fn of_node(&self, node: NodeId) -> impl Iterator<Item = RaftId> + '_ {
        items(self.members()).filter(move |raft_id| self.place(*raft_id).node == node)
    }

    /// Whether the id belonged to a member that was removed.
    pub fn is_dead(&self, raft_id: RaftId) -> bool {
        raft_id < self.next_raft_id && self.members() & 1 << raft_id == 0
    }

    pub fn is_quorum(&self, set: Set) -> bool {
        let has_majority = |half: Set| (half & set).count_ones() > half.count_ones() / 2;
        has_majority(self.voters) && (self.outgoing == 0 || has_majority(self.outgoing))
    }
}
