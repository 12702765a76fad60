//! Worlds in which some nodes are witnesses, and the programs pass `join`.
//!
//! All other rules apply to them. So a group that loses one disk, at whatever moment, must go on
//! by itself, and with every committed entry.

use libraft::internals::Join;
use libraft::{Group, GroupOptions, Member, MemberRole};

use crate::node::Running;
use crate::settings::Fault;
use crate::world::World;

/// Whether a member is a voter of either kind.
pub fn votes(member: &Member) -> bool {
    matches!(member.role, MemberRole::Voter | MemberRole::Witness)
}

impl World {
    pub fn give_witnesses(&mut self) {
        let count = self.nodes.len();
        let has_witnesses = !self.random.once_in(4);
        let witnesses =
            if has_witnesses { self.random.between(1, (count as u64 - 1) / 2) } else { 0 };
        let order = self.random.sample((0..count).collect(), count);
        let (witnesses, full) = order.split_at(witnesses as usize);
        for node in witnesses {
            self.nodes[*node].is_witness = true;
            self.hub.count("witnesses");
        }
        let joins = !has_witnesses || self.random.once_in(3);
        for plan in &mut self.groups {
            let full = &full[..self.random.between(2, full.len() as u64) as usize];
            let most = witnesses.len().min(full.len());
            let listed = if self.random.once_in(4) {
                self.random.below(most as u64 + 1) as usize
            } else {
                most
            };
            plan.initial = [full, &witnesses[..listed]].concat();
            plan.one_voter = false;
            plan.join_voters = joins.then(|| self.random.between(2, 5));
        }
        if self.random.once_in(2) {
            self.swarm.add(Fault::Wipe);
            self.swarm.add(Fault::Wipe);
        }
    }

    /// Reports a node that has asked to join, and is no member.
    pub fn not_joined(&self) -> Option<String> {
        self.groups.iter().filter(|plan| plan.join_voters.is_some()).find_map(|plan| {
            let group_id = plan.options.group_id;
            let members = self.members(group_id).unwrap_or_default();
            let node = self.nodes.iter().find(|node| !members.contains(&node.place()))?;
            let health = node.running.as_ref().map(|running| running.node.health());
            Some(format!("{} does not join group {group_id}: {health:?}", node.place()))
        })
    }
}

/// Does what `start_group` does with the option `join`, over the network of the world.
pub fn join(running: &Running, group: &Group, join_voters: u64, nodes: usize) {
    let (join, network) = running.run.way_to_nodes(nodes);
    let options = GroupOptions { join, join_voters, ..GroupOptions::default() };
    if let Ok(join) = Join::new(&running.node, &options) {
        running.run.hub.count("starts with `join`");
        join.start(group, network);
    }
}
