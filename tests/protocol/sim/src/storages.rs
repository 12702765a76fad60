//! Nodes that keep their snapshots in an application storage, and the faults of such storages.
//!
//! A storage fault may destroy snapshots, but never the group's state. So, as with all other
//! persistent data, at most a minority loses objects until those nodes have received their state
//! from another member.

use std::collections::BTreeMap;

use libraft::internals::ids::{GroupId, Index};

use crate::event::{Event, MS, RunId, SECOND};
use crate::machine::lock;
use crate::node::Node;
use crate::object_store::ObjectStore;
use crate::observation::Place;
use crate::persistent_faults::Damage;
use crate::random::Random;
use crate::settings::{Family, Fault};
use crate::world::World;

/// A node whose snapshots or on-disk states are lost or damaged. It detects this when it restarts.
pub struct LostState {
    /// The run in which they were lost.
    run: RunId,
    /// Its commit indexes at that time.
    committed: BTreeMap<GroupId, Index>,
}

/// Gives some nodes a storage, either shared or one each. Returns whether any node has one.
pub fn give_storages(nodes: &mut [Node], random: &mut Random) -> bool {
    let are_used = random.once_in(4);
    let is_shared = random.once_in(2);
    let shared = ObjectStore::new(Random::new(random.next()));
    for node in nodes {
        let own = ObjectStore::new(Random::new(random.next()));
        let keeps_disk = random.once_in(4);
        if are_used && !keeps_disk {
            node.storage = Some(if is_shared { shared.clone() } else { own });
        }
    }
    are_used
}

impl World {
    /// Begins the next fault of a storage.
    pub fn next_storage_fault(&mut self) {
        if self.is_healed() {
            return;
        }
        let now = self.now();
        let random = &mut self.random;
        let calm = random.between(500, 8_000) * MS;
        self.hub.core().after(calm, Event::NextStorageFault);
        let fault = self.swarm.pick(Family::Storage, random);
        let node = random.below(self.nodes.len() as u64) as usize;
        let until = now + random.skewed(100, 60_000) * MS;
        let (Some(fault), Some(storage)) = (fault, self.nodes[node].storage.clone()) else {
            return;
        };
        self.hub.note(|| format!("trouble: {fault} at the storage of node {}", node + 1));
        match fault {
            Fault::FailingStorage => {
                self.hub.count("storages that fail");
                storage.fail_until(until);
            }
            Fault::SlowStorage => {
                self.hub.count("storages that are slow");
                storage.slow_down_until(until);
            }
            _ => return self.lose_objects(node, fault),
        }
        // Other nodes may use it too. What arrives there may be lost until the world is healed.
        for node in 0..self.nodes.len() {
            self.may_lose_blocks(node, true);
        }
    }

    /// Loses or corrupts snapshot objects in a node's storage. The node stops soon, and gets its
    /// state from other members.
    fn lose_objects(&mut self, node: usize, fault: Fault) {
        if self.begin_loss(node) {
            let damage = if fault == Fault::LostObject { Damage::Lost } else { Damage::Flipped };
            self.damage_snapshots(node, &[Damage::None, damage]);
            let after = self.random.between(10, 3_000) * MS;
            self.schedule_kill(node, after);
        }
    }

    /// The operator deletes the states of a node's state machines, and some files of its snapshots,
    /// but not its log. Or only those files, while the node runs.
    pub fn lose_state(&mut self, node: usize) {
        if self.random.once_in(4) {
            return self.lose_objects(node, Fault::LostObject);
        }
        if self.begin_loss(node) {
            self.hub.count("states deleted");
            self.crash(node, false, SECOND);
            self.nodes[node].stores.clear();
            self.damage_snapshots(node, &[Damage::None, Damage::Lost]);
        }
    }

    /// Returns whether a node may lose its state now, and records the loss if so.
    fn begin_loss(&mut self, node: usize) -> bool {
        let known = &self.nodes[node];
        let Some(run) = known.run().map(|run| run.id) else { return false };
        let may = known.lost_state.is_none() && !known.is_witness && self.can_lose(node);
        if may {
            let committed = known.views.iter().map(|(id, view)| (*id, view.commit)).collect();
            self.nodes[node].lost_state = Some(LostState { run, committed });
            self.destroys_states = true;
        }
        may
    }

    /// The applied indexes of a node's state machines.
    fn applied_by(&self, node: usize) -> BTreeMap<GroupId, Index> {
        let Some(run) = self.nodes[node].run().map(|run| run.id) else {
            return BTreeMap::new();
        };
        let groups = self.groups.iter().map(|plan| plan.options.group_id);
        let applied = groups.filter_map(|group_id| {
            let running = self.caller.running(run, group_id)?;
            let applied = lock(&running.shared).applied;
            Some((group_id, applied))
        });
        applied.collect()
    }

    /// Reports a node that has not recovered its lost state.
    pub fn not_recovered(&mut self) -> Option<String> {
        for node in 0..self.nodes.len() {
            let Some(lost) = &self.nodes[node].lost_state else { continue };
            let run = self.nodes[node].run();
            let applied = self.applied_by(node);
            let place = self.nodes[node].place();
            let has_state = |(group_id, before): (&GroupId, &Index)| {
                // A member that was removed earlier receives no state.
                let is_removed = |members: Vec<Place>| !members.contains(&place);
                self.members(*group_id).is_some_and(is_removed)
                    || applied.get(group_id).is_some_and(|applied| applied >= before)
            };
            if run.is_none_or(|run| run.id == lost.run) || !lost.committed.iter().all(has_state) {
                return Some(format!("node {} has not got its state again", node + 1));
            }
            self.hub.count("lost states got back");
            self.nodes[node].lost_state = None;
        }
        None
    }
}
