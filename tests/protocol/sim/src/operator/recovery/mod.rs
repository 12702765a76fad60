//! The operator recovers the cluster: stops the survivors, collects their inventories, makes a
//! plan, applies it and starts them. That may happen halfway, twice, or with an old plan, and a
//! node that was named as lost may return.

mod applying;
mod planning;
mod written_off;

use std::collections::BTreeMap;
use std::rc::Rc;

use libraft::internals::ids::GroupId;
use libraft::internals::replica::PeerIdentity;
use libraft::stopped::Plan;

use crate::event::{Event, MS};
use crate::node::Node;
use crate::observation::{Held, Place, Violation};
use crate::world::World;

/// What the operator keeps of the recoveries.
#[derive(Default)]
pub struct Recoveries {
    /// Oldest first.
    plans: Vec<Rc<Planned>>,
    /// The survivors that have yet to apply the newest plan.
    pending: Vec<Place>,
    /// For each directory, the position of the last plan that it has applied.
    applied: BTreeMap<Place, usize>,
}

struct Planned {
    plan: Plan,
    survivors: BTreeMap<Place, Survivor>,
}

/// A directory at the time of its inventory.
struct Survivor {
    logs: Vec<Held>,
    /// The last run of any node until then.
    last_run: u64,
}

impl Recoveries {
    pub fn is_halfway(&self) -> bool {
        !self.pending.is_empty()
    }
}

fn place_of(directory: &PeerIdentity) -> Place {
    Place { node_id: directory.node_id, incarnation: directory.incarnation }
}

impl World {
    /// Recovers without some nodes, whether or not any group loses its majority with them.
    pub fn recover_without_some(&mut self) {
        if let Some(lost) = self.holders_of_a_whole_group() {
            return drop(self.recover(&lost));
        }
        let nodes = self.nodes.len();
        let lost = match self.random.below(8) {
            0 => 0,
            1 | 2 => nodes - 1,
            _ => self.random.between(nodes as u64 / 2, nodes as u64 - 1) as usize,
        };
        let lost = self.random.sample((0..nodes).collect(), lost);
        self.recover(&lost);
    }

    /// Every other time, all nodes of a group that the catalog can outlive. Nodes that are chosen
    /// at random rarely take a whole group with them.
    fn holders_of_a_whole_group(&mut self) -> Option<Vec<usize>> {
        if self.ledger.is_none() || self.random.once_in(2) {
            return None;
        }
        let holders = |group_id| self.holders(group_id).map(|(node, _)| node.index).collect();
        let mut choices: Vec<Vec<usize>> = (1..=self.groups.len() as u64).map(holders).collect();
        choices.retain(|lost| !lost.is_empty() && self.catalog_survives(lost));
        self.random.pick(&choices).cloned()
    }

    /// Gives up these nodes, makes a plan for all others, and begins to apply it. Returns the
    /// groups that can continue, or `None` if there is no plan.
    pub fn recover(&mut self, lost: &[usize]) -> Option<Vec<GroupId>> {
        // A cluster without any copy of its catalog is restored instead.
        let lost = if self.ledger.is_none() || self.catalog_survives(lost) { lost } else { &[] };
        self.hub.note(|| format!("operator: recovers without the nodes at {lost:?}"));
        for node in 0..self.nodes.len() {
            self.mount_volume(node);
            self.stop_survivor(node);
        }
        for node in 0..self.nodes.len() {
            let known = &self.nodes[node];
            let is_unusable = known.is_rolled_back || known.damaged;
            if is_unusable || lost.contains(&node) && self.random.once_in(2) {
                self.wipe(node);
            } else if lost.contains(&node) {
                self.write_off(node);
            } else if known.lost_state.is_some() && self.caller.uses_keys() {
                // Its state on disk would continue without its keys, as the limits say.
                self.nodes[node].stores.clear();
            }
        }
        let planned = self.make_plan();
        let Some(planned) = planned.inspect(|it| self.hub.note(|| format!("{:#}", it.plan))) else {
            self.abandon_recovery();
            return None;
        };
        self.hub.count("recovery: plans");
        for group in self.groups.iter_mut() {
            group.stuck_since = None;
        }
        let continuing = self.judge_plan(&planned);
        self.recoveries.pending = planned.survivors.keys().copied().collect();
        let is_halfway = !self.is_healed() && self.random.once_in(3);
        let pending = self.recoveries.pending.clone();
        self.recoveries.plans.push(Rc::new(planned));
        for place in pending {
            if !is_halfway || self.random.once_in(2) {
                self.apply_newest(place);
            }
        }
        for node in 0..self.nodes.len() {
            let is_pending = self.recoveries.pending.contains(&self.nodes[node].place());
            // A supervisor may start a node too early.
            if !self.nodes[node].is_written_off && (!is_pending || self.random.once_in(3)) {
                self.release(node);
            }
        }
        if self.recoveries.is_halfway() {
            self.hub.count("recovery: plans applied halfway");
        }
        Some(continuing)
    }

    /// Empties the nodes that were named as lost, and starts all that are stopped.
    pub(super) fn abandon_recovery(&mut self) {
        self.recoveries.pending.clear();
        for node in 0..self.nodes.len() {
            if self.nodes[node].is_written_off {
                self.empty(node);
            } else if self.nodes[node].is_held_down {
                self.release(node);
            }
        }
    }

    /// Takes the next step of a recovery that has begun.
    pub(super) fn continue_recovery(&mut self) {
        let node = self.any_node();
        let is_healed = self.is_healed();
        if self.recoveries.is_halfway() {
            match if is_healed { 0 } else { self.random.below(8) } {
                0..=3 => self.finish_recovery(),
                4 => {
                    self.recover(&[]);
                }
                5 => {
                    self.recover(&[node]);
                }
                _ => {}
            }
            return;
        }
        if !is_healed && !self.recoveries.plans.is_empty() && self.random.once_in(12) {
            self.apply_again(node);
        }
        for node in 0..self.nodes.len() {
            let Node { is_written_off, is_held_down, .. } = self.nodes[node];
            if is_written_off && (is_healed || self.random.once_in(6)) {
                self.empty_written_off(node);
            } else if is_written_off && is_held_down && self.random.once_in(2) {
                self.let_return(node);
            }
        }
    }

    /// Applies the newest plan on the remaining survivors. If one refuses, a new plan is needed.
    fn finish_recovery(&mut self) {
        for place in self.recoveries.pending.clone() {
            if !self.apply_newest(place) {
                self.hub.count("recovery: plans made again");
                self.recover(&[]);
                return;
            }
            self.release(place.node_id as usize - 1);
        }
    }

    /// Returns `false` if the node refuses, or has lost this directory.
    fn apply_newest(&mut self, place: Place) -> bool {
        let node = place.node_id as usize - 1;
        let newest = self.recoveries.plans.len() - 1;
        let is_usable = self.nodes[node].place() == place && !self.nodes[node].damaged;
        let is_applied = is_usable && self.apply(node, newest);
        self.recoveries.pending.retain(|pending| *pending != place || !is_applied);
        is_applied
    }

    /// Applies any plan on a node that may have run since.
    fn apply_again(&mut self, node: usize) {
        let known = &self.nodes[node];
        if known.serves() && !self.lost.contains(&known.place()) {
            let position = self.random.below(self.recoveries.plans.len() as u64) as usize;
            self.apply(node, position);
            self.release(node);
        }
    }

    fn stop_survivor(&mut self, node: usize) {
        self.halt(node);
        self.heal_disk(node);
        self.nodes[node].is_held_down = true;
    }

    pub(super) fn release(&mut self, node: usize) {
        self.nodes[node].is_held_down = false;
        let delay = self.random.skewed(1, 2_000) * MS;
        self.hub.core().after(delay, Event::Open { node });
    }

    fn break_recovery(&self, what: String) {
        self.hub.break_rule(Violation { rule: "recovery", what });
    }
}
