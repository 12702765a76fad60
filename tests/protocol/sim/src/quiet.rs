//! Requirements for idle groups, where no new snapshot can hide a defect.

use libraft::internals::ids::{GroupId, Index};

use crate::event::{SECOND, Time};
use crate::node::Node;
use crate::observation::Judge;
use crate::persistent_faults::Damage;
use crate::world::{Plan, World};

/// What an entry counts toward `snapshot_log_bytes` in addition to its data.
const ENTRY_OVERHEAD_BYTES: u64 = 32;
/// The pause between two audits of a small snapshot directory, and a margin.
const AUDITED_WITHIN: Time = 3 * SECOND / 2;

impl World {
    /// Reports a member or a node whose log exceeds a limit. Every node has just been restarted, so
    /// this depends on what it knows about the log of its earlier runs.
    pub fn not_compacted(&self) -> Option<String> {
        let of_group = self.groups.iter().find_map(|plan| {
            let nodes = self.member_nodes(plan.options.group_id).ok()?;
            nodes.into_iter().find_map(|node| self.excess_of_log(node, plan))
        });
        of_group.or_else(|| self.over_budget())
    }

    fn excess_of_log(&self, node: &Node, Plan { options, .. }: &Plan) -> Option<String> {
        let status = self.status_on(node.index, options.group_id)?;
        let (count, bytes) =
            entries_between(node, options.group_id, status.snapshot_index, status.applied_index)?;
        (count >= options.snapshot_entries || bytes >= options.snapshot_log_bytes).then(|| {
            let place = node.place();
            let group_id = options.group_id;
            format!(
                "{place} has {count} entries of {bytes} bytes of group {group_id} in no snapshot"
            )
        })
    }

    /// Replaces a node by a new one, which then loses its snapshots. It gets a snapshot from before
    /// it joined, in several attempts, and later the same one again.
    pub fn join_and_lose_state(&mut self, node: usize, judge: &mut dyn Judge) {
        if !self.can_lose(node) {
            return;
        }
        self.hub.count("states lost by members that had joined a quiet group");
        self.crash(node, false, SECOND);
        self.wipe(node);
        let random = &mut self.random;
        let breaks = (0..3).map(|_| random.skewed(1_000, 50_000)).collect();
        self.hub.core().net.transfer_breaks = breaks;
        self.wait_until_equal(judge);
        self.hub.core().net.transfer_breaks.clear();
        if self.is_broken() {
            return;
        }
        self.crash(node, false, SECOND);
        self.damage_snapshots(node, &[Damage::Lost]);
        self.nodes[node].stores.clear();
        self.wait_until_equal(judge);
    }

    /// Deletes files of the snapshots of all running nodes. Once all say that they are healthy, the
    /// power fails, and the groups must still have their states.
    pub fn delete_snapshots(&mut self, judge: &mut dyn Judge) {
        self.hub.count("snapshots deleted under running nodes");
        let members = self.replicas();
        let groups = self.groups.len();
        // A removed replica takes no snapshots.
        let is_member = |node| (0..groups).all(|group| members.contains(&(group, node)));
        let audited = self.nodes.iter().filter(|it| it.storage.is_none() && is_member(it.index));
        for node in Vec::from_iter(audited.map(|node| node.index)) {
            self.damage_snapshots(node, &[Damage::None, Damage::Lost]);
        }
        self.run_for(AUDITED_WITHIN, judge);
        self.wait_for(&|world| world.not_healthy(), judge);
        if self.is_broken() {
            return;
        }
        let last_run = self.last_run;
        for node in 0..self.nodes.len() {
            self.crash(node, true, SECOND);
        }
        self.are_repairs_paused = true;
        self.wait_for(&|world| world.not_restarted(last_run), judge);
        let lacks_state = |world: &mut World| {
            let (group, node) = members.iter().find(|(group, node)| {
                let status = world.status_on(*node, world.groups[*group].options.group_id);
                !status.is_some_and(|status| status.healthy)
            })?;
            Some(format!("node {} does not get the state of group {} back", node + 1, group + 1))
        };
        self.wait_for(&lacks_state, judge);
        self.are_repairs_paused = false;
        self.wait_until_equal(judge);
    }

    /// Application storages refuse to delete blocks while new snapshots replace older ones. Soon
    /// after deletes work again, the blocks must be gone.
    pub fn delete_later(&mut self, judge: &mut dyn Judge) {
        if self.nodes.iter().all(|node| node.storage.is_none()) {
            return;
        }
        for (group, node) in self.replicas() {
            if let Some(run) = self.nodes[node].run() {
                self.caller.swap(run, self.groups[group].options.group_id, None, None);
            }
        }
        self.wait_until_equal(judge);
        self.set_keeping(true);
        for (group, node) in self.replicas() {
            self.take_snapshot(group, node);
        }
        self.wait_until_equal(judge);
        self.set_keeping(false);
        self.wait_for(&|world| world.not_deleted(), judge);
    }

    fn set_keeping(&self, keeps_blocks: bool) {
        let storages = self.nodes.iter().filter_map(|node| node.storage.as_ref());
        for storage in storages {
            storage.set_keeping(keeps_blocks);
        }
    }

    /// Each group with each of its members. Without a state, other nodes cannot answer.
    pub fn replicas(&self) -> Vec<(usize, usize)> {
        let members = |(group, plan): (usize, &Plan)| {
            let nodes = self.member_nodes(plan.options.group_id).unwrap_or_default();
            nodes.into_iter().map(move |node| (group, node.index))
        };
        self.groups.iter().enumerate().flat_map(members).collect()
    }
}

/// The number and the size of the entries in `(from, to]` that a node's log holds of a group.
pub fn entries_between(
    node: &Node,
    group_id: GroupId,
    from: Index,
    to: Index,
) -> Option<(u64, u64)> {
    let stepped = &node.running.as_ref()?.stepped;
    let held = stepped.held(group_id)?;
    let low = from.max(held.compacted_index) + 1;
    let high = to.min(held.last_index) + 1;
    let entries = if low < high { stepped.read_log(held, low, high).ok()? } else { Vec::new() };
    let sizes = entries.iter().map(|entry| entry.data.len() as u64 + ENTRY_OVERHEAD_BYTES);
    Some((entries.len() as u64, sizes.sum()))
}
