//! A node restarts at another address, and the operator sets that address some time later. All
//! other faults and actions continue in between.

use libraft::{Change, Member};

use crate::world::World;

impl World {
    /// The address that a node advertises.
    pub fn address(&self, node: usize) -> String {
        self.hub.core().net.address(node)
    }

    /// The manual demands that a node's address is set before the next one moves.
    pub(super) fn move_node(&mut self, node: usize) {
        let lists_all = |(group, node): (usize, usize)| {
            let asked = self.ask(node, self.groups[group].options.group_id);
            self.led(group).is_some()
                && asked.is_some_and(|asked| self.moved_member(&asked.members).is_none())
        };
        let nodes = self.nodes.len();
        if !(0..self.groups.len() * nodes).map(|at| (at / nodes, at % nodes)).all(lists_all) {
            return;
        }
        self.hub.count("nodes that move");
        self.halt(node);
        self.hub.core().net.rename(node);
        let address = self.address(node);
        self.hub.note(|| format!("node {} moves to {address}", node + 1));
    }

    /// A member that is listed with an address that its node has left.
    pub(super) fn moved_member<'a>(&self, members: &'a [Member]) -> Option<&'a Member> {
        members.iter().find(|member| member.address != self.address(member.node_id as usize - 1))
    }

    pub(super) fn set_address(&self, group: usize) {
        let Some(led) = self.led(group) else { return };
        let Some(&Member { node_id, .. }) = self.moved_member(&led.members) else { return };
        let step = Change::set_address(node_id, self.address(node_id as usize - 1));
        self.change(group, &led, "addresses of moved nodes set", vec![step]);
    }
}
