//! The operator recovers the cluster: stops the survivors, collects their inventories, makes a
//! plan, applies it and starts them. That may happen halfway, twice, or with an old plan, and a
//! node that was named as lost may return.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use libraft::directory::Mark;
use libraft::error::{Code, Error, Result};
use libraft::ids::{GroupId, NodeId, RaftId, Uuid};
use libraft::replica::{HeldGroup, PeerIdentity, Succession};
use libraft::stopped::{self, Fate, Inventory, Plan, StoppedNode};

use crate::catalog::CATALOG;
use crate::event::{Event, MS, SECOND};
use crate::node::Node;
use crate::observation::{Held, Judge, Observation, Place, Violation};
use crate::settings::Fault;
use crate::truth::View;
use crate::world::World;

/// More calls of the disk than an application of a plan usually makes.
const APPLY_OPERATIONS_MAX: u64 = 40;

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
        let nodes = self.nodes.len();
        let lost = match self.random.below(8) {
            0 => 0,
            1 | 2 => nodes - 1,
            _ => self.random.between(nodes as u64 / 2, nodes as u64 - 1) as usize,
        };
        let lost = self.random.sample((0..nodes).collect(), lost);
        self.recover(&lost);
    }

    /// Gives up these nodes, makes a plan for all others, and begins to apply it. Returns the
    /// groups that can continue, or `None` if there is no plan.
    pub fn recover(&mut self, lost: &[usize]) -> Option<Vec<GroupId>> {
        self.hub.note(|| format!("operator: recovers without the nodes at {lost:?}"));
        for node in 0..self.nodes.len() {
            self.mount_volume(node);
            self.stop_survivor(node);
        }
        for node in 0..self.nodes.len() {
            let known = &self.nodes[node];
            let is_unusable = known.set_back || known.damaged;
            if is_unusable || lost.contains(&node) && self.random.once_in(2) {
                self.wipe(node);
            } else if lost.contains(&node) {
                self.write_off(node);
            }
        }
        let planned = self.make_plan();
        let Some(planned) = planned.inspect(|it| self.hub.note(|| format!("{:#}", it.plan))) else {
            self.abandon_recovery();
            return None;
        };
        self.hub.count("recovery: plans");
        self.groups.iter_mut().for_each(|group| group.stuck_since = None);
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
        let (node, is_healed) = (self.any_node(), self.is_healed());
        if self.recoveries.is_halfway() {
            match if is_healed { 0 } else { self.random.below(8) } {
                0..=3 => self.finish_recovery(),
                4 => drop(self.recover(&[])),
                5 => drop(self.recover(&[node])),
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
        let (node, newest) = (place.node_id as usize - 1, self.recoveries.plans.len() - 1);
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

/// Inventories and plans.
impl World {
    fn make_plan(&mut self) -> Option<Planned> {
        let (mut inventories, mut survivors, mut lost) = (Vec::new(), BTreeMap::new(), Vec::new());
        for node in 0..self.nodes.len() {
            let place = self.nodes[node].place();
            let inventory = (!self.nodes[node].is_written_off).then(|| self.inventory(node));
            match inventory {
                Some(Ok((inventory, logs))) => {
                    inventories.push(inventory);
                    survivors.insert(place, Survivor { logs, last_run: self.last_run });
                }
                Some(Err(error)) if error.code != Code::NotFound => {
                    self.break_recovery(format!("{place} gives no inventory: {error}"));
                }
                _ => lost.push(place.node_id),
            }
        }
        if inventories.is_empty() {
            return None;
        }
        let plan = self.plan_for(&inventories, lost).and_then(|plan| Plan::decode(&plan.encode()));
        let has_formed_twice = self.groups.iter().any(|group| {
            group.formations.iter().filter(|it| !group.recovered.contains(it)).count() > 1
        });
        match plan {
            Ok(plan) => return Some(Planned { plan, survivors }),
            Err(error) if error.code == Code::GroupExists && has_formed_twice => {
                self.hub.count("recovery: plans refused for two formations");
            }
            Err(error) => self.break_recovery(format!("there is no plan: {error}")),
        }
        None
    }

    fn inventory(&self, node: usize) -> Result<(Inventory, Vec<Held>)> {
        let inventory = self.with_stopped(node, |stopped| stopped.inventory())?;
        Ok((Inventory::decode(&inventory.encode())?, self.observe_logs(node)?))
    }

    /// A node that runs on a new directory is named as lost only if the plan asks for its old one.
    fn plan_for(&self, inventories: &[Inventory], mut lost: Vec<NodeId>) -> Result<Plan> {
        match stopped::plan(inventories, &lost) {
            Err(error) if error.code == Code::UnknownMember => {
                let advice = error.message.split("--lost ").nth(1).unwrap_or_default();
                let end = advice.find(|c: char| !c.is_ascii_digit() && c != ',');
                let named = advice[..end.unwrap_or(advice.len())].split(',').flat_map(str::parse);
                let has_lost_one = |id: &NodeId| {
                    let now = self.nodes[*id as usize - 1].place();
                    now != Place::first(*id) || self.lost.iter().any(|it| it.node_id == *id)
                };
                lost.extend(named.filter(has_lost_one));
                lost.sort_unstable();
                lost.dedup();
                stopped::plan(inventories, &lost)
            }
            result => result,
        }
    }

    /// Shows the decisions of a plan to the checks. Returns the groups that can continue.
    fn judge_plan(&mut self, planned: &Planned) -> Vec<GroupId> {
        let logs = planned.survivors.iter().map(|(place, it)| (*place, &it.logs[..]));
        self.note_what_survives(&logs.collect::<Vec<_>>());
        let mut continuing = Vec::new();
        for decision in &planned.plan.groups {
            let alias = self.alias_of_generation(decision.group_id, decision.generation);
            let Some(group_id) = alias else { continue };
            let source = match &decision.fate {
                Fate::Kept { formation } => {
                    self.hub.count("recovery: groups kept");
                    self.keep(group_id, *formation);
                    continuing.push(group_id);
                    continue;
                }
                Fate::Deleted => {
                    self.hub.count("recovery: deletions kept");
                    continue;
                }
                Fate::Lost => {
                    self.hub.count("recovery: groups lost");
                    None
                }
                Fate::Recovered { succession, .. } => {
                    self.groups[group_id as usize - 1].recovered.insert(succession.formation);
                    continuing.push(group_id);
                    Some(place_of(&succession.source.identity()))
                }
            };
            let survivors: Vec<Place> = planned.survivors.keys().copied().collect();
            // The checks do not know which states are lost. A catalog is rebuilt in any case.
            if !self.destroys_states && !self.is_catalog(group_id) {
                let planned = Observation::Planned { group_id, survivors, source };
                self.hub.observe(move |see| see(&planned));
            }
        }
        continuing
    }

    fn is_catalog(&self, group_id: GroupId) -> bool {
        self.ledger.is_some() && group_id == CATALOG
    }

    /// Makes this the formation that the operator keeps.
    fn keep(&mut self, group_id: GroupId, formation: Uuid) {
        let formations = &mut self.groups[group_id as usize - 1].formations;
        formations.retain(|other| *other != formation);
        formations.push(formation);
    }
}

/// Applying a plan.
impl World {
    /// Stops a node, and applies a plan there. Returns `false` if the node refuses.
    fn apply(&mut self, node: usize, position: usize) -> bool {
        let (place, planned) = (self.nodes[node].place(), self.recoveries.plans[position].clone());
        self.hub.note(|| format!("operator: applies plan {position} at {place}"));
        self.stop_survivor(node);
        match self.apply_and_judge(node, position, &planned) {
            Ok(is_applied) => is_applied,
            Err(error) => {
                self.break_recovery(format!("{place} cannot apply plan {position}: {error}"));
                true
            }
        }
    }

    fn apply_and_judge(&mut self, node: usize, position: usize, planned: &Planned) -> Result<bool> {
        let (place, before) = (self.nodes[node].place(), self.observe_logs(node)?);
        let last = self.recoveries.applied.get(&place).copied();
        let inventory = planned.survivors.get(&place);
        let is_due = last.is_none_or(|last| last < position)
            && inventory.is_some_and(|it| have_same_entries(&it.logs, &before));
        let has_not_run = inventory.is_some_and(|it| self.nodes[node].last_run <= it.last_run);
        let is_interrupted = !self.is_healed() && is_due && has_not_run && self.random.once_in(3);
        if is_interrupted {
            self.interrupt_apply(node, &planned.plan, &before)?;
        }
        let result = self.with_stopped(node, |stopped| stopped.apply(&planned.plan));
        let after = self.logs_of(node)?;
        let mistake = |what: &str| Err(Error::rejected(Code::Internal, what));
        match result {
            Ok(true) if !is_due => mistake("it accepts it, although the directory has changed"),
            Ok(is_new) if is_new || is_interrupted => {
                self.recoveries.applied.insert(place, position);
                self.note_applied(node, &planned.plan, &before, after)?;
                Ok(true)
            }
            _ if !are_equal(&before, &after) => mistake("it does not apply it, but changes a log"),
            // Two plans from the same inventories are the same plan.
            Ok(_)
                if last.is_some_and(|it| self.recoveries.plans[it].plan.id == planned.plan.id) =>
            {
                self.hub.count("recovery: plans applied twice");
                Ok(true)
            }
            Ok(_) => mistake("it claims to have applied it"),
            Err(error) if error.code != Code::InvalidArgument || is_due && has_not_run => {
                Err(error)
            }
            Err(_) => {
                self.hub.count(match last.is_some_and(|last| last > position) {
                    true => "recovery: old plans refused",
                    false => "recovery: changed directories refused",
                });
                Ok(false)
            }
        }
    }

    /// The command dies at any call of the disk. Then the directory is unchanged, or recovered, or
    /// its node does not start.
    fn interrupt_apply(&mut self, node: usize, plan: &Plan, before: &[Held]) -> Result<()> {
        let (disk, allowed) =
            (self.nodes[node].disk.clone(), self.random.below(APPLY_OPERATIONS_MAX));
        let result = self.with_stopped(node, |stopped| {
            disk.stop_after(allowed);
            stopped.apply(plan)
        });
        self.hub.note(|| format!("the command dies after {allowed} calls: {result:?}"));
        let has_power = self.random.once_in(2);
        self.nodes[node].disk =
            if has_power { disk.image() } else { disk.crash(self.random.next()) };
        let is_unfinished = self.with_stopped(node, |it| it.unfinished_plan())?.is_some();
        let is_needed = self.with_stopped(node, |it| it.needs(plan))?;
        let mistake = match (is_unfinished, is_needed) {
            (_, true) if result.is_ok() => "the power cut has undone it",
            (false, true) if !are_equal(before, &self.logs_of(node)?) => "half of it is unrecorded",
            (true, _) if !self.refuses_to_open(node, Code::InvalidArgument) => {
                "the node starts with half of it"
            }
            _ => {
                self.hub.count(match is_unfinished {
                    true => "recovery: crashes within apply",
                    false => "recovery: crashes before or after apply",
                });
                return Ok(());
            }
        };
        Err(Error::rejected(Code::Internal, mistake))
    }

    /// Tells the checks and the truth what has become of the replicas of a node.
    fn note_applied(
        &mut self,
        node: usize,
        plan: &Plan,
        before: &[Held],
        after: Vec<Held>,
    ) -> Result<()> {
        let (place, run) = (self.nodes[node].place(), self.run_of_stopped(node));
        let unchanged = |held: &Held| before.iter().any(|it| is_equal(it, held));
        for held in after.into_iter().filter(|held| !unchanged(held)) {
            let group_id = held.group.group_id;
            let former = self.nodes[node].views.remove(&group_id);
            self.forgotten.extend(former.map(|view| (view.formation, view.raft_id)));
            let succession = plan.groups.iter().find_map(|decision| match &decision.fate {
                Fate::Recovered { source, succession, .. } if *source == place.node_id => {
                    (run.alias(decision.group_id) == group_id).then_some(succession)
                }
                _ => None,
            });
            match (succession, HeldGroup::of(&held.group)?.successor) {
                (Some(succession), _) => self.note_source(node, succession, held)?,
                (None, Some(formation)) => {
                    self.hub.count("recovery: replicas that step aside");
                    self.nodes[node].views.insert(group_id, View::new(formation, RaftId::NONE));
                    self.keep(group_id, formation);
                    self.hub.observe(move |see| see(&Observation::SteppedAside { place, held }));
                }
                (None, None) => self.break_recovery(format!("{place} changes group {group_id}")),
            }
        }
        // An older image would undo the plan, and no peer could tell.
        (self.nodes[node].image, self.nodes[node].image_of) = (None, None);
        let lost = plan.lost.iter().map(place_of).map(|it| (it, it.node_id as usize - 1));
        let lost = lost.filter(|(lost, other)| self.nodes[*other].place() == *lost);
        self.hub.core().net.shunned.extend(lost.map(|(_, other)| (node, other)));
        // The other logs must be as they were.
        self.observe_logs(node).map(drop)
    }

    fn note_source(&mut self, node: usize, succession: &Succession, held: Held) -> Result<()> {
        self.hub.count("groups recovered");
        let (place, group_id) = (self.nodes[node].place(), held.group.group_id);
        let (formation, raft_id) = (succession.formation, HeldGroup::of(&held.group)?.raft_id);
        let mut view = View::new(formation, raft_id);
        (view.commit, view.voters[0]) = (held.group.last_index, vec![(raft_id, place)]);
        view.awaited = succession.awaited.iter().map(|it| place_of(&it.identity())).collect();
        self.nodes[node].views.insert(group_id, view);
        self.nodes[node].has_voted_alone = true;
        self.keep(group_id, formation);
        let may_change =
            !self.is_healed() && (self.has(Fault::Membership) || self.has(Fault::ForcedChange));
        let group = &mut self.groups[group_id as usize - 1];
        if !may_change && !group.options.refuse_emptied_nodes && group.options.standby_after_ms == 0
        {
            let voters = succession.members.iter().filter(|member| member.is_voter);
            group.returning.extend(voters.map(|member| (formation, member.site.node_id)));
        }
        let is_rebuilt = self.is_catalog(group_id);
        self.hub.observe(move |see| see(&Observation::Recovered { place, held, is_rebuilt }));
        Ok(())
    }

    fn with_stopped<T>(
        &self,
        node: usize,
        call: impl FnOnce(&mut StoppedNode) -> Result<T>,
    ) -> Result<T> {
        let [data, log, snapshots] = ["", "log", "snapshots"].map(|it| self.folder(node, it));
        let (data, log, snapshots) = (Arc::new(data?), Arc::new(log?), Arc::new(snapshots?));
        let mut stopped = StoppedNode::on_disks(data, log, snapshots, self.log_options(node))?;
        let result = call(&mut stopped);
        let closed = stopped.close();
        result.and_then(|result| closed.map(|()| result))
    }
}

/// Nodes that were named as lost, although they still have their directories.
impl World {
    fn write_off(&mut self, node: usize) {
        self.leave_groups(node);
        // Its log must still keep what is durable, so the checks are not told.
        self.lost.insert(self.nodes[node].place());
        self.nodes[node].is_written_off = true;
    }

    /// Starts such a node. It must not disturb the recovered ones.
    fn let_return(&mut self, node: usize) {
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
    fn empty_written_off(&mut self, node: usize) {
        self.stop_survivor(node);
        if !self.nodes[node].damaged {
            if let Err(error) = self.observe_logs(node) {
                self.break_recovery(format!("node {} has not kept its data: {error}", node + 1));
            }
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
        nodes.iter().for_each(|node| self.let_return(*node));
        self.run_for(4 * SECOND, judge);
        let not_marked = |world: &mut World| nodes.iter().find_map(|node| world.not_marked(*node));
        self.run_until_met(&[&not_marked], self.now() + 60 * SECOND, judge);
        self.are_repairs_paused = false;
        nodes.into_iter().for_each(|node| self.empty_written_off(node));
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

/// Whether the logs end with the same entries. A group that has no entries does not count.
fn have_same_entries(one: &[Held], other: &[Held]) -> bool {
    let ends = |logs: &[Held]| -> Vec<_> {
        let groups = logs.iter().map(|held| &held.group).filter(|group| group.last_index > 0);
        groups.map(|group| (group.group_id, group.last_index, group.last_term())).collect()
    };
    ends(one) == ends(other)
}

fn are_equal(one: &[Held], other: &[Held]) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_equal(one, other))
}

fn is_equal(one: &Held, other: &Held) -> bool {
    let records = |Held { group, .. }: &Held| {
        (group.group_id, group.hard_state, group.meta.clone(), group.membership.clone())
    };
    records(one) == records(other) && one.entries == other.entries
}
