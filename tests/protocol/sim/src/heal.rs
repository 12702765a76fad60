//! The second half of a world: all faults end, and then every group must make progress.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use libraft::internals::snapshot::Manifest;
use libraft::{Completion, Role};

use crate::behaviour::Behaviour;
use crate::event::{RunId, SECOND, Time};
use crate::machine::lock;
use crate::moments::Aim;
use crate::network::FaultRates;
use crate::node::Node;
use crate::observation::{Judge, Place, Violation};
use crate::persistent_faults::FaultSet;
use crate::settings::Fault;
use crate::truth::place_of;
use crate::world::World;

/// How long a healed world may take until every group has made progress.
pub const PROGRESS_WITHIN: Time = 300 * SECOND;
/// The size of the swaps proposed while a node is faulty.
const PADDING_BESIDE: usize = 12_000;
/// How many calls of one probe may be pending.
const UNDERWAY_MAX: u64 = 2;
/// This long after a membership change, its completion is durable on all nodes.
pub const SETTLED_AFTER: Time = 3 * SECOND;
/// How many events happen between two checks.
const LOOK_EVERY: u64 = 100;

/// What a group must do on a node: a number of swaps, and one read.
#[derive(Clone)]
pub struct Probe(Arc<Mutex<Probed>>);

struct Probed {
    swaps: u64,
    reads: u64,
    underway: u64,
    /// The run of the node in which these calls were made. Calls from an earlier run ended with it.
    run: Option<RunId>,
    /// The calls go through the node's client.
    is_routed: bool,
}

impl Probe {
    pub fn new(swaps: u64) -> Probe {
        let probed = Probed { swaps, reads: 1, underway: 0, run: None, is_routed: false };
        Probe(Arc::new(Mutex::new(probed)))
    }

    pub fn awaits_swap(&self) -> bool {
        let probed = lock(&self.0);
        probed.underway > 0 && probed.swaps > 0
    }
}

/// A condition that a healed world must reach. Returns what is still unmet, if anything.
pub type Condition<'a> = dyn Fn(&mut World) -> Option<String> + 'a;

impl World {
    /// Ends all faults, and then requires progress.
    pub fn heal(&mut self, judge: &mut dyn Judge) {
        self.hub.note(|| "the world is healed".to_string());
        self.end_faults();
        self.settle_recovery(judge);
        if self.ledger.is_some() {
            self.heal_catalog(judge);
        } else {
            self.heal_groups(judge);
        }
        self.close_all(judge);
    }

    fn heal_groups(&mut self, judge: &mut dyn Judge) {
        if self.is_crowded() {
            self.operate_crowd();
        }
        self.let_formations_meet(judge);
        let last_run = self.last_run;
        self.restart_all();
        self.wait_for(&|world| world.not_restarted(last_run), judge);
        self.wait_for(&|world| world.not_joined(), judge);
        self.wait_until_all_serve(judge);
        self.restore_healed_groups(judge);
        self.abandon_leases(judge);
        if self.is_crowded() {
            return self.fill_logs(judge);
        }
        // The clients of a store have stopped, so it has little to do with what follows.
        if self.stores.is_none() || self.random.once_in(4) {
            self.disturb_quiet_world(judge);
        } else {
            self.wait_for(&|world| world.not_deleted(), judge);
        }
    }

    fn close_all(&mut self, judge: &mut dyn Judge) {
        let checked: Vec<usize> =
            self.nodes.iter().filter(|node| !keeps_blocks(node)).map(|node| node.index).collect();
        self.wait_for(&|world| world.not_closed(), judge);
        let unnamed = checked.into_iter().find_map(|node| unnamed_block(&self.nodes[node]));
        if let Some(what) = unnamed
            && !self.is_broken()
        {
            self.hub.break_rule(Violation { rule: "space", what });
        }
    }

    /// Persistent faults, and the requirements for idle groups.
    fn disturb_quiet_world(&mut self, judge: &mut dyn Judge) {
        self.wait_for(&|world| world.not_compacted(), judge);
        if self.random.once_in(2) && !self.is_broken() {
            self.serve_with_faulty_nodes(judge);
            self.wait_until_all_serve(judge);
        }
        self.wait_for(&|world| world.not_compared(), judge);
        self.wait_for(&|world| world.not_upgraded(), judge);
        self.wait_for(&|world| world.not_healthy(), judge);
        self.wait_for(&|world| world.not_deleted(), judge);
        let node = self.any_node();
        if self.random.once_in(4) && !self.is_broken() {
            self.join_and_lose_state(node, judge);
        }
        if self.random.once_in(4) && !self.is_broken() {
            self.disturb_receiver(node, judge);
        }
        if self.random.once_in(4) && !self.is_broken() {
            self.delete_snapshots(judge);
        }
        if !self.is_broken() {
            self.delete_later(judge);
        }
        if self.random.once_in(2) && self.stores.is_none() && !self.is_broken() {
            self.disturb_sleepers(judge);
        }
        if self.random.once_in(2) && !self.is_broken() {
            self.cut_off_calls(judge);
        }
        if self.random.once_in(4) && !self.is_broken() {
            self.run_beside(node, judge);
        }
    }

    pub fn is_healed(&self) -> bool {
        self.healed_at.is_some()
    }

    /// One swap and one read for each node and group.
    pub fn probes(&self) -> Vec<Vec<Probe>> {
        self.nodes.iter().map(|_| self.groups.iter().map(|_| Probe::new(1)).collect()).collect()
    }

    /// Returns the condition that every member has completed a swap and a read, and then every
    /// client that may reach the group.
    pub fn all_serve(&self) -> impl Fn(&mut World) -> Option<String> + use<> {
        let direct = self.probes();
        let routed = self.probes();
        for probe in routed.iter().flatten() {
            lock(&probe.0).is_routed = true;
        }
        let has_clients = self.has(Fault::Client) && self.stores.is_none();
        move |world| {
            let missing = world.not_probed(&direct, None);
            missing.or_else(|| has_clients.then(|| world.not_probed(&routed, None))?)
        }
    }

    /// Every member must complete a swap and a read. Then the clients stop, and all
    /// states must be equal.
    pub fn wait_until_all_serve(&mut self, judge: &mut dyn Judge) {
        let not_probed = self.all_serve();
        let not_served = |world: &mut World| {
            let missing = world.not_repaired().or_else(|| world.not_recovered());
            missing.or_else(|| not_probed(world))
        };
        self.wait_for(&not_served, judge);
        self.quiet = true;
        self.wait_until_equal(judge);
    }

    pub fn wait_until_equal(&mut self, judge: &mut dyn Judge) {
        self.wait_for(&|world| world.not_repaired().or_else(|| world.not_equal()), judge);
        self.keep_common_poison();
    }

    pub fn wait_for(&mut self, run_until_met: &Condition<'_>, judge: &mut dyn Judge) {
        self.run_until_met(&[run_until_met], self.now() + PROGRESS_WITHIN, judge);
    }

    /// Runs the world until all demands are met.
    pub fn run_until_met(
        &mut self,
        conditions: &[&Condition<'_>],
        until: Time,
        judge: &mut dyn Judge,
    ) {
        for missing in conditions {
            let mut last = None;
            while let Some(what) = missing(self) {
                if self.is_broken() {
                    return;
                }
                if last.replace(what).is_some() && self.now() > until {
                    let what = format!("in a healed world: {}", last.unwrap_or_default());
                    return self.hub.break_rule(Violation { rule: "progress", what });
                }
                self.drive(LOOK_EVERY, judge);
            }
        }
    }

    fn end_faults(&mut self) {
        self.healed_at = Some(self.now());
        self.are_repairs_paused = false;
        self.archive.heal();
        {
            let mut core = self.hub.core();
            core.net.heal(Time::MAX);
            core.aim = Aim::default();
            core.net.fault_rates = FaultRates { delay_max: 1_000, ..FaultRates::default() };
            let now = core.now;
            for clock in core.nodes.iter_mut() {
                clock.set_rate(now, 1_000_000);
            }
        }
        for node in 0..self.nodes.len() {
            if let Some(storage) = &self.nodes[node].storage {
                storage.heal();
            }
            self.heal_disk(node);
        }
    }

    /// Gives every node its own volume and the newest program.
    pub fn restart_all(&mut self) {
        for node in 0..self.nodes.len() {
            self.mount_volume(node);
            let known = &mut self.nodes[node];
            known.machine_version = self.newest_program;
            known.flip = false;
            let applies_poison = known.behaviour.applies_poison;
            known.behaviour = Behaviour { applies_poison, ..Behaviour::default() };
            // Every node is restarted, because that also ends the callbacks that misbehave.
            if known.is_rolled_back {
                self.empty(node);
            } else if self.random.once_in(2) || !self.close(node, SECOND) {
                self.crash(node, false, SECOND);
            }
        }
    }

    /// Reports a node that has not restarted.
    pub fn not_restarted(&mut self, last_run: RunId) -> Option<String> {
        let survives = |node: &&Node| node.run().is_none_or(|run| run.id <= last_run);
        let node = self.nodes.iter().find(survives)?;
        Some(format!("node {} does not restart", node.index + 1))
    }

    /// The members of a group, as its leader reports them.
    pub fn members(&self, group_id: u64) -> Option<Vec<Place>> {
        Some(self.led(group_id as usize - 1)?.members.iter().map(place_of).collect())
    }

    /// The nodes that are full members of a group, or what is missing.
    pub fn member_nodes(&self, group_id: u64) -> Result<Vec<&Node>, String> {
        let Some(members) = self.members(group_id) else {
            return Err(format!("group {group_id} has no leader"));
        };
        Ok(self
            .nodes
            .iter()
            .filter(|node| members.contains(&node.place()) && !node.is_witness)
            .collect())
    }

    /// Reports a member on which a group has not completed its swaps and its read.
    pub fn not_probed(
        &mut self,
        probes: &[Vec<Probe>],
        faults: Option<&FaultSet>,
    ) -> Option<String> {
        let mut missing = None;
        for (at, plan) in self.groups.iter().enumerate().filter(|(_, plan)| plan.is_served) {
            let group_id = plan.options.group_id;
            if faults
                .is_some_and(|faults| (0..self.nodes.len()).all(|n| !faults.expects(n, group_id)))
            {
                continue;
            }
            let is_routed = lock(&probes[0][at].0).is_routed;
            let members = match self.member_nodes(group_id) {
                // A catalog lets each of its nodes use all its groups.
                Ok(_) if is_routed && self.ledger.is_some() => self.nodes.iter().collect(),
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            for node in members {
                if faults.is_some_and(|faults| !faults.expects(node.index, group_id)) {
                    continue;
                }
                // Without its storage, such a member cannot receive the snapshot that it needs.
                let lacks_storage = faults.is_some_and(|faults| faults.has_silent_storages)
                    && node.storage.is_some();
                if lacks_storage && self.needs_snapshot(node, group_id) {
                    continue;
                }
                let probe = &probes[node.index][at];
                let mut probed = lock(&probe.0);
                let run = node.run().map(|run| run.id);
                if std::mem::replace(&mut probed.run, run) != run {
                    probed.underway = 0;
                }
                let left = probed.swaps + probed.reads;
                let underway = probed.underway;
                drop(probed);
                if left == 0 {
                    continue;
                }
                missing.get_or_insert_with(|| {
                    let whom = if is_routed { "the client " } else { "" };
                    format!("group {group_id} does not serve {whom}at node {}", node.index + 1)
                });
                let padding = faults.map(|_| PADDING_BESIDE);
                for _ in underway..UNDERWAY_MAX.min(left) {
                    self.probe(node, group_id, probe, padding);
                }
            }
        }
        missing
    }

    /// Whether the leader's log begins after the end of a member's log.
    fn needs_snapshot(&self, node: &Node, group_id: u64) -> bool {
        let status =
            |node: &Node| self.caller.running(node.run()?.id, group_id)?.group.status().ok();
        let leaders = self.nodes.iter().filter_map(status);
        let leader = leaders.filter(|status| status.role == Role::Leader);
        let begins = leader.max_by_key(|status| status.term).map_or(0, |status| status.first_index);
        status(node).is_none_or(|status| status.last_index + 1 < begins)
    }

    fn probe(&self, node: &Node, group_id: u64, probe: &Probe, padding: Option<usize>) {
        let Some(run) = node.run() else { return };
        let is_routed = lock(&probe.0).is_routed;
        if self.caller.running(run.id, group_id).is_none() && !is_routed {
            return;
        }
        let swaps = lock(&probe.0).swaps > 0;
        let asked_in = run.id;
        let refused = probe.clone();
        let probe = probe.clone();
        lock(&probe.0).underway += 1;
        let done = Box::new(move |result: &libraft::Result<Completion>| {
            let mut probed = lock(&probe.0);
            if probed.run == Some(asked_in) {
                probed.underway -= 1;
            }
            let left = if swaps { &mut probed.swaps } else { &mut probed.reads };
            *left = left.saturating_sub(u64::from(result.is_ok()));
        });
        let taken = match (swaps, padding) {
            _ if is_routed => self.caller.route(node, self.target(group_id), !swaps, Some(done)),
            (false, _) => self.caller.read(run, group_id, None, Some(done)),
            (true, None) => self.caller.swap(run, group_id, None, Some(done)),
            (true, Some(padding)) => {
                self.caller.swap_padded(run, group_id, None, Some(done), padding)
            }
        };
        if !taken {
            lock(&refused.0).underway -= 1;
        }
    }

    /// Reports two members whose state machines hold different states, calls that have not
    /// completed, or an alarm that is still set.
    pub fn not_equal(&mut self) -> Option<String> {
        let pending = self.caller.pending();
        if pending > 0 {
            return Some(format!("{pending} calls have not completed"));
        }
        for plan in self.groups.iter().filter(|plan| plan.is_served) {
            let group_id = plan.options.group_id;
            let members = match self.member_nodes(group_id) {
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            let mut first = None;
            for node in members {
                let running = node.run().and_then(|run| self.caller.running(run.id, group_id));
                let Some(running) = running else { continue };
                let registers = lock(&running.shared).clone();
                let skips = running.group.status().is_ok_and(|s| plan.notes.skips(s.formation));
                if skips && registers.is_poisoned() {
                    let node = node.index + 1;
                    return Some(format!("group {group_id}: node {node} keeps a skipped entry"));
                }
                if let Some(alarm_ms) = registers.alarm_ms() {
                    return Some(format!("group {group_id} is not woken for {alarm_ms}"));
                }
                let (known, at) = first.get_or_insert((registers.clone(), node.index + 1));
                if *known != registers {
                    let here = registers.applied;
                    let there = known.applied;
                    let other = node.index + 1;
                    return Some(format!(
                        "group {group_id}: node {other} is at {here}, node {at} at {there}"
                    ));
                }
            }
        }
        None
    }

    /// Reports a leader that has not confirmed that all members have the same state, although
    /// comparisons are enabled. Other members that have restarted since learn the result at the
    /// next comparison, after the next write.
    fn not_compared(&mut self) -> Option<String> {
        for plan in &self.groups {
            let group_id = plan.options.group_id;
            if plan.options.state_comparison_interval_ms == 0 {
                continue;
            }
            let members = match self.member_nodes(group_id) {
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            for node in members {
                let running = node.run().and_then(|run| self.caller.running(run.id, group_id));
                let Some(running) = running else { continue };
                let applied = lock(&running.shared).applied;
                let Ok(status) = running.group.status() else { continue };
                if status.role == Role::Leader && status.compared_index < applied {
                    let index = status.compared_index;
                    let other = node.index + 1;
                    return Some(format!(
                        "group {group_id}: node {other} knows of equal states at {index}, and is at {applied}"
                    ));
                }
            }
        }
        None
    }

    /// Reports a group that does not use the version that all its programs have.
    fn not_upgraded(&self) -> Option<String> {
        let version = self.newest_program;
        let is_old =
            |group: &usize| self.led(*group).is_none_or(|led| led.status.machine_version < version);
        let group = (0..self.groups.len()).find(is_old)?;
        Some(format!("group {} does not use version {version}", group + 1))
    }

    /// Reports a block that no snapshot needs any more, or a storage that may still receive one.
    pub fn not_deleted(&mut self) -> Option<String> {
        let is_busy = |node: &&Node| node.storage.as_ref().is_some_and(|store| !store.is_idle());
        if let Some(node) = self.nodes.iter().find(is_busy) {
            return Some(format!(
                "the storage of node {} has not answered all calls",
                node.index + 1
            ));
        }
        self.nodes.iter().filter(|node| !keeps_blocks(node)).find_map(unnamed_block)
    }

    /// Reports a node that has not closed.
    fn not_closed(&mut self) -> Option<String> {
        let mut missing = None;
        for node in 0..self.nodes.len() {
            self.close(node, Time::MAX / 2);
            if self.nodes[node].running.is_some() {
                missing = Some(format!("node {} does not close", node + 1));
            }
        }
        missing
    }
}

/// Reports a block that none of the node's snapshots references. After an interrupted transfer such
/// blocks are kept, and the node has a marker for that.
fn unnamed_block(node: &Node) -> Option<String> {
    let objects = node.snapshot_objects();
    let below = |folder| objects.iter().filter_map(move |(name, _)| name.strip_prefix(folder));
    if below("partial/").next().is_some() {
        return None;
    }
    let mut named = BTreeSet::new();
    let mut has_files = false;
    for name in below("manifests/") {
        let content = node.snapshot_object(&format!("manifests/{name}"))?;
        let manifest = Manifest::decode(&content, name).ok()?;
        named.extend(manifest.stored_blocks().map(|block| block.hash.to_string()));
        has_files |= manifest.files.is_some();
    }
    if let (Some(file), false) = (below("files/").next(), has_files) {
        return Some(format!("node {} keeps file {file}, which no snapshot has", node.index + 1));
    }
    let unnamed = below("blocks/").find(|name| !named.contains(*name))?;
    Some(format!("node {} keeps block {unnamed}, which no snapshot has", node.index + 1))
}

/// Whether a replica lacks its snapshot, so that the node keeps unreferenced blocks in case the
/// manifest returns. In a healed world, only a removed replica may.
fn keeps_blocks(node: &Node) -> bool {
    let Some(running) = &node.running else { return false };
    let mut statuses =
        running.groups.keys().filter_map(|id| running.node.group(*id)?.status().ok());
    statuses.any(|status| {
        status.failure.is_some_and(|failure| failure.code == libraft::Code::Removed)
            && status.applied_index + 1 < status.first_index
    })
}
