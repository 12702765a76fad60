//! Decides which nodes have the replicas. It spreads each group over the zones, and then evens
//! out the numbers of replicas. It knows no sizes or loads.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::group::CatalogGroup;
use crate::{GroupId, NodeId};

/// Whether a node takes replicas. The best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Availability {
    Available,
    /// It cannot be reached, or its log is full. It keeps what it has.
    Away,
    /// It is to give up all of its replicas.
    Retiring,
}

/// The zone of each node. One that is missing has a zone of its own.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Zones(pub BTreeMap<NodeId, String>);

impl Zones {
    /// How many of `members` are in the zone of `node`.
    pub fn count_with(&self, members: &[NodeId], node: NodeId) -> usize {
        let zone = self.0.get(&node);
        members.iter().filter(|it| **it == node || zone.is_some() && self.0.get(it) == zone).count()
    }

    /// A zone with a majority of `members`, if the `available` nodes allow a layout without one.
    pub fn with_avoidable_majority(
        &self,
        members: &[NodeId],
        available: &[NodeId],
    ) -> Option<&str> {
        let minority = members.len() / 2;
        let crowded = members.iter().find(|it| self.count_with(members, **it) > minority)?;
        let mut nodes = Vec::new();
        for &node in members.iter().chain(available) {
            if !nodes.contains(&node) && self.count_with(&nodes, node) < minority {
                nodes.push(node);
            }
        }
        (nodes.len() >= members.len()).then(|| self.0.get(crowded)).flatten().map(String::as_str)
    }
}

/// The nodes of a catalog, and how many replicas each has or is to get.
pub struct PlacementPlanner {
    availabilities: BTreeMap<NodeId, Availability>,
    zones: Zones,
    counts: BTreeMap<NodeId, usize>,
}

/// The replicas that each node may pass on, as positions in a list of groups.
type MovableReplicas = BTreeMap<NodeId, BTreeSet<usize>>;

impl PlacementPlanner {
    /// `replicas` has the node of each replica.
    pub fn new(
        availabilities: BTreeMap<NodeId, Availability>,
        zones: Zones,
        replicas: impl IntoIterator<Item = NodeId>,
    ) -> PlacementPlanner {
        let mut counts = BTreeMap::from_iter(availabilities.keys().map(|node| (*node, 0)));
        for node in replicas {
            *counts.entry(node).or_default() += 1;
        }
        PlacementPlanner { availabilities, zones, counts }
    }

    /// The members of a new group: available nodes in as many zones as there are, and of those the
    /// ones with the fewest replicas. Nodes that are away only fill the places that would stay
    /// empty. With too few nodes, it returns fewer.
    pub fn choose(&mut self, voters: usize) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        while nodes.len() < voters {
            let available = self.target(&nodes, Availability::Available);
            let Some(next) = available.or_else(|| self.target(&nodes, Availability::Away)) else {
                break;
            };
            nodes.push(next);
        }
        for node in nodes.iter() {
            *self.counts.entry(*node).or_default() += 1;
        }
        nodes.sort_unstable();
        nodes
    }

    /// The moves, each from a node and to one, that empty the retiring nodes, spread each group
    /// over the zones, and bring the available nodes as close to the same number of replicas as
    /// that allows. A replica stays on a retiring node if all available ones have its group.
    #[cfg_attr(not(feature = "internals"), allow(dead_code))] // Only `raftctl` calls it.
    pub fn moves(
        availabilities: BTreeMap<NodeId, Availability>,
        zones: Zones,
        groups: &[CatalogGroup],
    ) -> BTreeMap<GroupId, Vec<(NodeId, NodeId)>> {
        let mut members = Vec::from_iter(groups.iter().map(|group| group.members.clone()));
        let mut planner = PlacementPlanner::new(availabilities, zones, members.concat());
        // These replicas move anyway, so another target costs nothing.
        let mut offers = planner.evacuate(&mut members);
        let movable = Vec::from_iter((0..groups.len()).filter(|it| planner.can_move(&groups[*it])));
        for &position in &movable {
            while let Some(to) = planner.spread(&mut members[position]) {
                offers.entry(to).or_default().insert(position);
            }
        }
        while planner.shift(&mut members, &mut offers) {}
        for position in movable {
            for node in &members[position] {
                offers.entry(*node).or_default().insert(position);
            }
        }
        while planner.shift(&mut members, &mut offers) {}

        let moves = groups.iter().zip(members).map(|(group, new)| {
            let sources = group.members.iter().copied().filter(|node| !new.contains(node));
            let targets = new.iter().copied().filter(|node| !group.members.contains(node));
            (group.group_id, Vec::from_iter(sources.zip(targets)))
        });
        moves.filter(|(_, moves)| !moves.is_empty()).collect()
    }

    /// Gives each replica of a retiring node to the best node that lacks its group.
    fn evacuate(&mut self, groups: &mut [Vec<NodeId>]) -> MovableReplicas {
        let mut moved = MovableReplicas::new();
        for from in self.ranked(Availability::Retiring) {
            for (position, members) in groups.iter_mut().enumerate() {
                let staying = Vec::from_iter(members.iter().copied().filter(|it| *it != from));
                if staying.len() == members.len() {
                    continue;
                }
                if let Some(to) = self.target(&staying, Availability::Available) {
                    self.pass(members, from, to);
                    moved.entry(to).or_default().insert(position);
                }
            }
        }
        moved
    }

    /// Passes a replica to a zone that has at least two fewer of its group. Returns the taker.
    fn spread(&mut self, members: &mut Vec<NodeId>) -> Option<NodeId> {
        let to = self.target(members, Availability::Available)?;
        let givers = self.ranked(Availability::Available).into_iter();
        let crowd = |node: NodeId| self.zones.count_with(members, node);
        let from = givers.filter(|it| members.contains(it)).max_by_key(|it| crowd(*it))?;
        if crowd(from) < crowd(to) + 2 {
            return None;
        }
        self.pass(members, from, to);
        Some(to)
    }

    /// The emptiest node beside `members`, in a zone that has the fewest of them.
    fn target(&self, members: &[NodeId], availability: Availability) -> Option<NodeId> {
        let others = self.ranked(availability).into_iter().filter(|it| !members.contains(it));
        others.min_by_key(|it| self.zones.count_with(members, *it))
    }

    /// Whether a replica can pass between two nodes, and leave its group as well spread.
    fn may_pass(&self, members: &[NodeId], from: NodeId, to: NodeId) -> bool {
        let staying = Vec::from_iter(members.iter().copied().filter(|it| *it != from));
        !members.contains(&to)
            && self.zones.count_with(&staying, to) <= self.zones.count_with(&staying, from)
    }

    /// Passes a replica from the fullest node that can give one to the emptiest that can take it,
    /// if that has at least two fewer. Where the taker has all groups that the giver offers, others
    /// take one replica and give another: this is an augmenting path, as in a bipartite matching.
    fn shift(&mut self, groups: &mut [Vec<NodeId>], offers: &mut MovableReplicas) -> bool {
        let nodes = self.ranked(Availability::Available);
        for &giver in nodes.iter().rev() {
            // Breadth first: each node that is reached, with the steps that lead to it.
            let mut paths = vec![(giver, Vec::<(usize, NodeId, NodeId)>::new())];
            let mut next = 0;
            while let Some((from, path)) = paths.get(next).cloned() {
                for &to in &nodes {
                    if paths.iter().any(|(reached, _)| *reached == to) {
                        continue;
                    }
                    let mut offered = offers.get(&from).into_iter().flatten();
                    let is_unused = |position| path.iter().all(|(used, _, _)| *used != position);
                    let suits =
                        |it: &&usize| is_unused(**it) && self.may_pass(&groups[**it], from, to);
                    if let Some(&position) = offered.find(suits) {
                        paths.push((to, [&path[..], &[(position, from, to)]].concat()));
                    }
                }
                next += 1;
            }
            paths.retain(|(taker, _)| self.counts[taker] + 2 <= self.counts[&giver]);
            let Some((_, path)) = paths.into_iter().min_by_key(|(taker, _)| self.counts[taker])
            else {
                continue;
            };
            for (position, from, to) in path {
                self.pass(&mut groups[position], from, to);
                offers.entry(from).or_default().remove(&position);
                offers.entry(to).or_default().insert(position);
            }
            return true;
        }
        false
    }

    fn pass(&mut self, members: &mut Vec<NodeId>, from: NodeId, to: NodeId) {
        members.retain(|node| *node != from);
        members.push(to);
        self.counts.entry(from).and_modify(|count| *count -= 1);
        self.counts.entry(to).and_modify(|count| *count += 1);
    }

    /// A move of any other group would only wait.
    fn can_move(&self, group: &CatalogGroup) -> bool {
        let runs = |node: &&NodeId| {
            self.availabilities.get(node).is_some_and(|it| *it != Availability::Away)
        };
        group.settled && 2 * group.members.iter().filter(runs).count() > group.members.len()
    }

    /// The nodes with this availability, the emptiest first.
    fn ranked(&self, availability: Availability) -> Vec<NodeId> {
        let nodes = self.availabilities.iter().filter(|(_, it)| **it == availability);
        let mut nodes = Vec::from_iter(nodes.map(|(node, _)| *node));
        nodes.sort_by_key(|node| self.counts[node]);
        nodes
    }
}

#[cfg(test)]
mod tests {
    use super::Availability::{Available, Away, Retiring};
    use super::*;

    fn nodes(availabilities: &[Availability]) -> BTreeMap<NodeId, Availability> {
        (1..).zip(availabilities.iter().copied()).collect()
    }

    fn groups(members: &[&[NodeId]]) -> Vec<CatalogGroup> {
        let group = |(group_id, members): (GroupId, &&[NodeId])| CatalogGroup {
            group_id,
            members: members.to_vec(),
            settled: true,
            ..CatalogGroup::default()
        };
        (0..).zip(members).map(group).collect()
    }

    #[test]
    fn a_new_group_gets_the_emptiest_nodes_and_one_that_is_away_only_for_lack_of_others() {
        let availabilities = nodes(&[Available, Away, Available, Retiring, Available]);
        let mut planner = PlacementPlanner::new(availabilities, Zones::default(), [1, 1, 3]);
        assert_eq!(planner.choose(2), [3, 5]);
        assert_eq!(planner.choose(1), [5]);
        assert_eq!(planner.choose(3), [1, 3, 5]);
        assert_eq!(planner.choose(5), [1, 2, 3, 5]);
    }

    #[test]
    fn nodes_that_are_away_and_groups_that_would_wait_are_left_alone() {
        let mut all = groups(&[&[1, 2], &[1], &[2], &[2], &[1]]);
        all[1].settled = false;
        let moves = PlacementPlanner::moves(
            nodes(&[Available, Away, Available, Away]),
            Zones::default(),
            &all,
        );
        assert_eq!(moves, BTreeMap::from([(4, vec![(1, 3)])]));
    }

    #[test]
    fn a_replica_that_no_node_can_take_stays() {
        let moves = PlacementPlanner::moves(
            nodes(&[Retiring, Available, Away]),
            Zones::default(),
            &groups(&[&[1, 2], &[1]]),
        );
        assert_eq!(moves, BTreeMap::from([(1, vec![(1, 2)])]));
    }

    /// One letter for each node.
    fn zones(letters: &str) -> Zones {
        Zones((1..).zip(letters.chars().map(String::from)).collect())
    }

    #[test]
    fn new_groups_get_one_voter_in_each_zone_and_fill_the_nodes_of_a_zone_evenly() {
        let mut planner = PlacementPlanner::new(nodes(&[Available; 6]), zones("aaabbc"), []);
        let chosen = [(); 3].map(|()| planner.choose(3));
        assert_eq!(chosen, [[1, 4, 6], [2, 5, 6], [3, 4, 6]]);
        assert_eq!(planner.choose(5), [1, 2, 4, 5, 6]);
    }

    #[test]
    fn a_majority_is_reported_only_if_it_can_be_avoided() {
        let all = [1, 2, 3, 4];
        assert_eq!(zones("aabc").with_avoidable_majority(&[1, 2, 3], &all), Some("a"));
        assert_eq!(zones("aabc").with_avoidable_majority(&[1, 2, 3], &[1, 2, 3]), None);
        assert_eq!(zones("aabb").with_avoidable_majority(&[1, 2, 3], &all), None);
        assert_eq!(zones("aabc").with_avoidable_majority(&[1, 3, 4], &all), None);
        assert_eq!(zones("aabc").with_avoidable_majority(&[1], &all), None);
    }

    #[test]
    fn moves_leave_every_small_layout_spread_and_a_second_run_has_nothing_to_do() {
        let sets = (0..64_u32).filter(|set| set.count_ones() == 3);
        let sets =
            sets.map(|set| Vec::from_iter((1..=6).filter(|node| set >> (node - 1) & 1 == 1)));
        let sets: Vec<Vec<NodeId>> = sets.collect();
        for (letters, sixth) in [("aabbcc", Available), ("aaaabc", Available), ("aabbcc", Retiring)]
        {
            let mut availabilities = nodes(&[Available; 6]);
            availabilities.insert(6, sixth);
            let plan =
                |all: &_| PlacementPlanner::moves(availabilities.clone(), zones(letters), all);
            for layout in 0..sets.len().pow(3) {
                let set = |place: u32| &sets[layout / sets.len().pow(place) % sets.len()][..];
                let mut all = groups(&[set(0), set(1), set(2)]);
                for (group, moves) in plan(&all[..]) {
                    let members = &mut all[group as usize].members;
                    members.retain(|node| moves.iter().all(|(from, _)| from != node));
                    members.extend(moves.iter().map(|(_, to)| to));
                }
                for CatalogGroup { members, .. } in &all {
                    let is_alone = |node: &NodeId| zones(letters).count_with(members, *node) == 1;
                    let is_spread = members.len() == 3 && members.iter().all(is_alone);
                    let has_left = sixth == Available || !members.contains(&6);
                    assert!(is_spread && has_left, "{letters}, {layout}: {members:?}");
                }
                assert_eq!(plan(&all[..]), BTreeMap::new(), "{letters}, {layout}");
            }
        }
    }

    /// A set of the nodes 1 to 4 is four bits, and a layout is four such groups.
    #[test]
    fn every_small_layout_is_evened_out_with_as_few_moves_as_a_full_search_finds() {
        let sets = |layout: u16| [0, 4, 8, 12].map(|shift| layout >> shift & 15);
        let sizes = |layout| sets(layout).map(u16::count_ones);
        for (fourth, available) in [(Available, 4), (Retiring, 3)] {
            let is_even = |layout: &u16| {
                let counts = [0, 1, 2, 3].map(|node| (layout & 0x1111 << node).count_ones());
                let (used, rest) = counts.split_at(available);
                used.iter().all(|a| used.iter().all(|b| *a <= b + 1))
                    && rest.iter().all(|n| *n == 0)
            };
            let mut even: BTreeMap<_, Vec<u16>> = BTreeMap::new();
            for it in (0..=u16::MAX).filter(is_even) {
                even.entry(sizes(it)).or_default().push(it);
            }
            for layout in (0..=u16::MAX).filter(|it| even.contains_key(&sizes(*it))) {
                let members = sets(layout)
                    .map(|set| Vec::from_iter((1..=4).filter(|node| set >> (node - 1) & 1 == 1)));
                let all = groups(&members.each_ref().map(Vec::as_slice));
                let moves = PlacementPlanner::moves(
                    nodes(&[Available, Available, Available, fourth]),
                    Zones::default(),
                    &all,
                );
                let mut after = layout;
                let mut count = 0;
                for (group, moves) in &moves {
                    for (from, to) in moves {
                        after ^= (1 << (from - 1) | 1 << (to - 1)) << (4 * group);
                        count += 1;
                    }
                }
                let fewest =
                    even[&sizes(layout)].iter().map(|it| (it & !layout).count_ones()).min();
                assert!(is_even(&after) && sizes(after) == sizes(layout), "{members:?}: {moves:?}");
                assert_eq!(Some(count), fewest, "{members:?}: {moves:?}");
            }
        }
    }
}
