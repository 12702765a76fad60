//! The second half of a world: all faults end, and then every group must make progress.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use libraft::snapshot::Manifest;
use libraft::{Completion, Role};

use crate::event::{LifeId, Time, SECOND};
use crate::illness::Patient;
use crate::machine::lock;
use crate::network::Weather;
use crate::node::Node;
use crate::observation::{Judge, Violation};
use crate::world::World;

/// How long a healed world may take until every group has made progress.
pub const PROGRESS_WITHIN: Time = 300 * SECOND;
/// How many swaps one healthy member proposes beside an ill one, and how large they are: more than an ill
/// leader has room for.
const SWAPS_BESIDE: u64 = 24;
const PADDING_BESIDE: usize = 12_000;
/// How many calls of one probe may be pending.
const UNDERWAY_MAX: u64 = 2;
/// This long after a membership change, its end is durable everywhere.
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
    /// The life of the node in which these calls were made. Calls of an earlier life ended with it.
    life: Option<LifeId>,
}

impl Probe {
    pub fn new(swaps: u64) -> Probe {
        Probe(Arc::new(Mutex::new(Probed { swaps, reads: 1, underway: 0, life: None })))
    }
}

/// A condition that a healed world must reach. Returns what is still missing, if anything is.
pub type Demand<'a> = dyn Fn(&mut World) -> Option<String> + 'a;

impl World {
    /// Ends all faults, and then requires progress.
    pub fn heal(&mut self, judge: &mut dyn Judge) {
        self.hub.note(|| "the world is healed".to_string());
        let last_life = self.last_life;
        self.begin_healing();
        let until = self.now() + PROGRESS_WITHIN;
        let probes = self.probes();
        let begin: [&Demand<'_>; 3] =
            [&|world| world.not_restarted(last_life), &|world| world.not_replaced(), &|world| {
                world.not_recovered()
            }];
        self.demand(&begin, until, judge);
        if let Some(patient) = self.patient.filter(|_| !self.is_broken()) {
            self.serve_beside(patient, judge);
        }
        let until = self.now() + PROGRESS_WITHIN;
        let end: [&Demand<'_>; 5] = [
            &|world| world.not_replaced(),
            &|world| world.not_probed(&probes, None),
            &|world| world.not_equal(),
            &|world| world.not_compared(),
            &|world| world.not_deleted(),
        ];
        self.demand(&end, until, judge);
        if let Some(node) = self.joins_quietly.filter(|_| !self.is_broken()) {
            self.join_and_lose_state(node, judge);
        }
        if !self.is_broken() {
            self.delete_later(judge);
        }
        if let Some(original) = self.copied.filter(|_| !self.is_broken()) {
            self.run_beside(original, judge);
        } else if let Some(repair) = self.repair.filter(|_| !self.is_broken()) {
            self.repair(repair, judge);
        }
        let until = self.now() + PROGRESS_WITHIN;
        self.demand(&[&|world| world.not_closed()], until, judge);
        let unnamed = self.nodes.iter().find_map(unnamed_block);
        if let Some(what) = unnamed.filter(|_| !self.is_broken()) {
            self.hub.break_rule(Violation { rule: "space", what });
        }
    }

    /// One swap and one read for each node and group.
    pub fn probes(&self) -> Vec<Vec<Probe>> {
        self.nodes.iter().map(|_| self.groups.iter().map(|_| Probe::new(1)).collect()).collect()
    }

    /// One node is ill, and all others must serve.
    fn serve_beside(&mut self, patient: Patient, judge: &mut dyn Judge) {
        // A node that restarts must know the end of the last membership change. Otherwise it needs the
        // majority before it.
        let settled_at = self.now() + SETTLED_AFTER;
        let not_settled = |world: &mut World| {
            (world.now() < settled_at).then(|| "time does not pass".to_string())
        };
        self.demand(&[&not_settled], settled_at + SECOND, judge);
        self.fall_ill(patient);
        // One healthy node proposes more than an ill leader has room for, so a leader that does not hand over
        // gets stuck.
        let loaded = self.nodes.iter().position(|node| patient.spares(node.index));
        let probe = |node: &Node| match Some(node.index) == loaded {
            true => Probe::new(SWAPS_BESIDE),
            false => Probe::new(1),
        };
        let probes: Vec<Vec<Probe>> = self
            .nodes
            .iter()
            .map(|node| self.groups.iter().map(|_| probe(node)).collect())
            .collect();
        let until = self.now() + patient.served_within();
        self.demand(&[&|world| world.not_probed(&probes, Some(patient))], until, judge);
        self.recover(patient);
    }

    /// Runs the world until nothing is missing.
    pub fn demand(&mut self, demands: &[&Demand<'_>], until: Time, judge: &mut dyn Judge) {
        for missing in demands {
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

    fn begin_healing(&mut self) {
        self.healing = true;
        {
            let mut core = self.hub.core();
            core.net.heal();
            core.net.weather = Weather { delay_max: 1_000, ..Weather::default() };
            let now = core.now;
            core.nodes.iter_mut().for_each(|clock| clock.set_rate(now, 1_000_000));
        }
        for node in 0..self.nodes.len() {
            if let Some(storage) = &self.nodes[node].storage {
                storage.heal();
            }
            self.heal_disk(node);
            let known = &mut self.nodes[node];
            (known.paused_until, known.flip) = (0, false);
            known.behaviour = Default::default();
            // Every node is restarted, because that also ends the callbacks that misbehave.
            if known.set_back {
                self.crash(node, false, SECOND);
                self.wipe(node);
            } else if self.random.once_in(2) || !self.close(node, SECOND) {
                self.crash(node, false, SECOND);
            }
        }
    }

    /// Reports a node that has not begun a new life.
    fn not_restarted(&mut self, last_life: LifeId) -> Option<String> {
        let lives_on = |node: &&Node| node.life().is_none_or(|life| life.id <= last_life);
        let node = self.nodes.iter().find(lives_on)?;
        Some(format!("node {} does not restart", node.index + 1))
    }

    /// Reports a lost member that is not replaced yet, or a node that does not serve.
    pub fn not_replaced(&mut self) -> Option<String> {
        let down = self.nodes.iter().find(|node| !node.serves());
        if let Some(node) = down {
            return Some(format!("node {} does not serve", node.index + 1));
        }
        for plan in &self.groups {
            let group_id = plan.options.group_id;
            let Some(members) = self.members(group_id) else {
                return Some(format!("group {group_id} has no leader"));
            };
            let lost = members.iter().find(|place| self.lost.contains(place));
            if let Some(lost) = lost {
                return Some(format!("group {group_id} still has the member {lost:?}"));
            }
        }
        None
    }

    /// The members of a group, as its leader reports them.
    pub fn members(&self, group_id: u64) -> Option<Vec<crate::observation::Place>> {
        let led = self.nodes.iter().filter_map(|node| {
            let group = self.caller.running(node.life()?.id, group_id)?.group;
            let status = group.status().ok()?;
            let members = group.members().ok()?;
            (status.role == Role::Leader).then_some((status.term, members))
        });
        let (_, members) = led.max_by_key(|(term, _)| *term)?;
        let place = |member: &libraft::Member| crate::observation::Place {
            node_id: member.node_id,
            incarnation: member.incarnation,
        };
        Some(members.iter().map(place).collect())
    }

    /// The nodes that are members of a group, or what is missing.
    pub fn member_nodes(&self, group_id: u64) -> Result<Vec<&Node>, String> {
        let Some(members) = self.members(group_id) else {
            return Err(format!("group {group_id} has no leader"));
        };
        Ok(self.nodes.iter().filter(|node| members.contains(&node.place())).collect())
    }

    /// Reports a member on which a group has not completed its swaps and its read.
    pub fn not_probed(
        &mut self,
        probes: &[Vec<Probe>],
        patient: Option<Patient>,
    ) -> Option<String> {
        let mut missing = None;
        for (at, plan) in self.groups.iter().enumerate() {
            let group_id = plan.options.group_id;
            if patient.is_some_and(|patient| !self.has_majority(&patient, group_id)) {
                continue;
            }
            let members = match self.member_nodes(group_id) {
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            for node in members {
                if patient.is_some_and(|patient| !patient.spares(node.index)) {
                    continue;
                }
                // Without its storage, such a member cannot receive the snapshot that it needs.
                let lacks_storage = patient.is_some_and(|patient| patient.lacks_storage(node));
                if lacks_storage && self.needs_snapshot(node, group_id) {
                    continue;
                }
                let probe = &probes[node.index][at];
                let mut probed = lock(&probe.0);
                let life = node.life().map(|life| life.id);
                if std::mem::replace(&mut probed.life, life) != life {
                    probed.underway = 0;
                }
                let (left, underway) = (probed.swaps + probed.reads, probed.underway);
                drop(probed);
                if left == 0 {
                    continue;
                }
                missing.get_or_insert_with(|| {
                    format!("group {group_id} does not serve at node {}", node.index + 1)
                });
                let padding = patient.map(|_| PADDING_BESIDE);
                for _ in underway..UNDERWAY_MAX.min(left) {
                    self.probe(node, group_id, probe, padding);
                }
            }
        }
        self.quiet = missing.is_none() && patient.is_none();
        missing
    }

    /// Whether the leader's log begins behind the end of a member's.
    fn needs_snapshot(&self, node: &Node, group_id: u64) -> bool {
        let status =
            |node: &Node| self.caller.running(node.life()?.id, group_id)?.group.status().ok();
        let leaders = self.nodes.iter().filter_map(status);
        let leader = leaders.filter(|status| status.role == Role::Leader);
        let begins = leader.max_by_key(|status| status.term).map_or(0, |status| status.first_index);
        status(node).is_none_or(|status| status.last_index + 1 < begins)
    }

    fn probe(&self, node: &Node, group_id: u64, probe: &Probe, padding: Option<usize>) {
        let Some(life) = node.life() else { return };
        if self.caller.running(life.id, group_id).is_none() {
            return;
        }
        let (swaps, asked_in) = (lock(&probe.0).swaps > 0, life.id);
        let (probe, refused) = (probe.clone(), probe.clone());
        lock(&probe.0).underway += 1;
        let done = Box::new(move |result: &libraft::Result<Completion>| {
            let mut probed = lock(&probe.0);
            if probed.life == Some(asked_in) {
                probed.underway -= 1;
            }
            let left = if swaps { &mut probed.swaps } else { &mut probed.reads };
            *left = left.saturating_sub(u64::from(result.is_ok()));
        });
        let taken = match (swaps, padding) {
            (false, _) => self.caller.read(life, group_id, None, Some(done)),
            (true, None) => self.caller.swap(life, group_id, None, Some(done)),
            (true, Some(padding)) => {
                self.caller.swap_padded(life, group_id, None, Some(done), padding)
            }
        };
        if !taken {
            lock(&refused.0).underway -= 1;
        }
    }

    /// Reports two members whose machines hold different states, or calls that have not completed.
    pub fn not_equal(&mut self) -> Option<String> {
        let pending = self.caller.pending();
        if pending > 0 {
            return Some(format!("{pending} calls have not completed"));
        }
        for plan in &self.groups {
            let group_id = plan.options.group_id;
            let members = match self.member_nodes(group_id) {
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            let mut first = None;
            for node in members {
                let running = node.life().and_then(|life| self.caller.running(life.id, group_id));
                let Some(running) = running else { continue };
                let registers = lock(&running.shared).clone();
                let (known, at) = first.get_or_insert((registers.clone(), node.index + 1));
                if *known != registers {
                    let (here, there) = (registers.applied, known.applied);
                    let other = node.index + 1;
                    return Some(format!(
                        "group {group_id}: node {other} is at {here}, node {at} at {there}"
                    ));
                }
            }
        }
        None
    }

    /// Reports a leader that does not know that all members have the same state, although they compare them. Other members that were
    /// restarted since then learn it with the next comparison, after the next write.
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
                let running = node.life().and_then(|life| self.caller.running(life.id, group_id));
                let Some(running) = running else { continue };
                let applied = lock(&running.shared).applied;
                let Ok(status) = running.group.status() else { continue };
                if status.role == Role::Leader && status.compared_index < applied {
                    let (index, other) = (status.compared_index, node.index + 1);
                    return Some(format!(
                        "group {group_id}: node {other} knows of equal states at {index}, and is at {applied}"
                    ));
                }
            }
        }
        None
    }

    /// Reports a block that no snapshot needs any more, or a storage that may still get one.
    pub fn not_deleted(&mut self) -> Option<String> {
        let is_busy = |node: &&Node| node.storage.as_ref().is_some_and(|store| !store.is_idle());
        if let Some(node) = self.nodes.iter().find(is_busy) {
            return Some(format!(
                "the storage of node {} has not answered all calls",
                node.index + 1
            ));
        }
        self.nodes.iter().find_map(unnamed_block)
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

/// Reports a block that none of the node's snapshots names. After an interrupted transfer such blocks are kept, and the node has
/// a mark of it.
fn unnamed_block(node: &Node) -> Option<String> {
    let objects = node.snapshot_objects();
    let below = |folder| objects.iter().filter_map(move |(name, _)| name.strip_prefix(folder));
    if below("partial/").next().is_some() {
        return None;
    }
    let mut named = BTreeSet::new();
    for name in below("manifests/") {
        let content = node.snapshot_object(&format!("manifests/{name}"))?;
        let manifest = Manifest::decode(&content, name).ok()?;
        named.extend(manifest.blocks.iter().map(|block| block.hash.to_string()));
    }
    let unnamed = below("blocks/").find(|name| !named.contains(*name))?;
    Some(format!("node {} keeps block {unnamed}, which no snapshot has", node.index + 1))
}
