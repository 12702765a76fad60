//! The voters and quorums of a group.

use libraft::internals::ids::{Index, RaftId};
use libraft::internals::replica::{ConfiguredRole, Membership};

use crate::observation::Place;

/// The voters of a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Electorate {
    /// The incoming half and the outgoing half. The outgoing one is empty if the
    /// configuration is not joint.
    halves: [Vec<(RaftId, Place)>; 2],
}

impl Electorate {
    pub fn of(membership: &Membership) -> Electorate {
        let half = |is_outgoing: bool| {
            let members = membership.members.iter().filter(move |member| {
                if is_outgoing { member.outgoing } else { member.role() == ConfiguredRole::Voter }
            });
            members.map(|member| {
                let place = Place { node_id: member.node_id, incarnation: member.incarnation() };
                (member.raft_id(), place)
            })
        };
        Electorate { halves: [half(false).collect(), half(true).collect()] }
    }

    /// Whether a majority of each half is `counted`.
    pub fn is_quorum(&self, counted: impl Fn(Place) -> bool) -> bool {
        self.halves.iter().filter(|half| !half.is_empty()).all(|half| {
            let count = half.iter().filter(|(_, place)| counted(*place)).count();
            count * 2 > half.len()
        })
    }

    /// Whether these members are a majority of each half.
    pub fn has_quorum_among(&self, members: &[(RaftId, Place)]) -> bool {
        self.halves.iter().filter(|half| !half.is_empty()).all(|half| {
            half.iter().filter(|voter| members.contains(voter)).count() * 2 > half.len()
        })
    }

    pub fn incoming(&self) -> impl Iterator<Item = Place> + '_ {
        self.halves[0].iter().map(|(_, place)| *place)
    }

    pub fn has_voter(&self, place: Place) -> bool {
        self.halves.iter().flatten().any(|(_, voter)| *voter == place)
    }

    /// The places that vote in this configuration but not in `before`.
    pub fn new_voters<'a>(&'a self, before: &'a Electorate) -> impl Iterator<Item = Place> + 'a {
        let is_new = |(raft_id, _): &&(RaftId, Place)| {
            before.halves.iter().flatten().all(|(id, _)| id != raft_id)
        };
        self.halves[0].iter().filter(is_new).map(|(_, place)| *place)
    }

    /// Whether the two halves have exactly these raft ids, in any order.
    pub fn has_voters(&self, voters: &[Vec<RaftId>; 2]) -> bool {
        self.halves.iter().zip(voters).all(|(half, voters)| {
            let has = |raft_id: &RaftId| half.iter().any(|(known, _)| known == raft_id);
            half.len() == voters.len() && voters.iter().all(has)
        })
    }
}

/// All committed configurations of a group, each with the index from which it is in force.
#[derive(Debug, Default)]
pub struct Configurations {
    known: Vec<(Index, std::rc::Rc<Electorate>)>,
}

impl Configurations {
    pub fn push(&mut self, index: Index, electorate: std::rc::Rc<Electorate>) {
        self.known.push((index, electorate));
    }

    fn position(&self, index: Index) -> usize {
        self.known.partition_point(|(since, _)| *since <= index)
    }

    /// The newest configuration up to an index.
    pub fn at(&self, index: Index) -> Option<&Electorate> {
        let (_, electorate) = self.known.get(self.position(index).checked_sub(1)?)?;
        Some(electorate)
    }

    /// All configurations that may be in effect at a node which knows only that the commit index is
    /// between `low` and `high`.
    pub fn between(&self, low: Index, high: Index) -> impl Iterator<Item = &Electorate> {
        let first = self.position(low).saturating_sub(1);
        let known = self.known[first..self.position(high).max(first)].iter();
        known.map(|(_, electorate)| &**electorate)
    }

    /// The configurations that may be in effect on a leader whose log is complete up to `index`:
    /// the newest and its predecessor. A leader proposes a change only after the previous one has
    /// taken effect locally, and no node can hold a change's entry without knowing that the
    /// previous change is committed.
    pub fn of_leader(&self, index: Index, high: Index) -> impl Iterator<Item = &Electorate> {
        let first = self.position(index).saturating_sub(2);
        let known = self.known[first..self.position(high).max(first)].iter();
        known.map(|(_, electorate)| &**electorate)
    }
}
