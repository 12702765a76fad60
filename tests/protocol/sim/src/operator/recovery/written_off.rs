//! Nodes that were named as lost, although they still have their directories.

use libraft::internals::directory::Mark;

use crate::event::SECOND;
use crate::observation::{Judge, Observation};
use crate::settings::Fault;
use crate::world::World;

impl World {
    pub(super) fn write_off(&mut self, node: usize) {
        self.leave_groups(node);
        // Its log must still keep what is durable, so the checks are not told.
        self.lost.insert(self.nodes[node].place());
        self.nodes[node].is_written_off = true;
    }

    /// Starts such a node. It must not disturb the recovered ones.
    pub(super) fn let_return(&mut self, node: usize) {
        self.hub.count("recovery: lost nodes that return");
        let place = self.nodes[node].place();
        self.hub.observe(move |see| see(&Observation::Returns { place }));
        // The old catalog would give orders to emptied nodes, which cannot know better.
        if self.ledger.is_some() {
            let mut core = self.hub.core();
            let others = core.net.shunned.iter().filter(|(_, lost)| *lost == node);
            let runs = others.map(|(other, _)| core.nodes[*other].run).collect();
            core.net.witnesses.insert(node, runs);
        }
        self.release(node);
    }

    /// Its log is examined first: a node that was stopped by a mark keeps its data.
    pub(super) fn empty_written_off(&mut self, node: usize) {
        self.stop_survivor(node);
        if !self.nodes[node].damaged
            && let Err(error) = self.observe_logs(node)
        {
            self.break_recovery(format!("node {} has not kept its data: {error}", node + 1));
        }
        self.wipe(node);
    }

    /// In a healed world, finishes the recovery. Then the lost nodes return, and those that list a
    /// recovered node must mark their directories.
    pub fn settle_recovery(&mut self, judge: &mut dyn Judge) {
        self.finish_recovery();
        let nodes = self.nodes.iter().filter(|node| node.is_written_off).map(|node| node.index);
        let nodes: Vec<usize> = nodes.collect();
        if nodes.is_empty() {
            return;
        }
        self.are_repairs_paused = true;
        for node in &nodes {
            self.let_return(*node);
        }
        self.run_for(4 * SECOND, judge);
        let not_marked = |world: &mut World| nodes.iter().find_map(|node| world.not_marked(*node));
        self.run_until_met(&[&not_marked], self.now() + 60 * SECOND, judge);
        self.are_repairs_paused = false;
        for node in nodes {
            self.empty_written_off(node);
        }
    }

    fn not_marked(&self, node: usize) -> Option<String> {
        let is_marked = self.folder(node, "").and_then(|data| Mark::find(&data)).ok()?.is_some();
        if is_marked {
            self.hub.count("recovery: lost directories marked");
        }
        // After a move, it may not know the addresses.
        let runs = self.nodes[node].serves() && !is_marked && !self.has(Fault::Move);
        let mut core = self.hub.core();
        let shunned = core.net.shunned.clone();
        let (other, _) = shunned.into_iter().find(|(other, lost)| {
            let is_listed = runs && *lost == node && core.net.hosts[node].lists(*other as u64 + 1);
            is_listed && self.nodes[*other].serves() && core.way(node, *other, 0).is_some()
        })?;
        Some(format!("the lost node {} reaches node {}, and goes on", node + 1, other + 1))
    }
}
