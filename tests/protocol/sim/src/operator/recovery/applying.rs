//! Applies a plan on a stopped node, and judges what that does to its logs.

use std::sync::Arc;

use libraft::internals::error::{Code, Error, Result};
use libraft::internals::ids::RaftId;
use libraft::internals::replica::{HeldGroup, Succession};
use libraft::stopped::{Plan, RecoveryAction, StoppedNode};

use super::{Planned, place_of};
use crate::observation::{Held, Observation};
use crate::settings::Fault;
use crate::truth::View;
use crate::world::World;

/// More calls of the disk than an application of a plan usually makes.
const APPLY_OPERATIONS_MAX: u64 = 40;

impl World {
    /// Stops a node, and applies a plan there. Returns `false` if the node refuses.
    pub(super) fn apply(&mut self, node: usize, position: usize) -> bool {
        let place = self.nodes[node].place();
        let planned = self.recoveries.plans[position].clone();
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
        let place = self.nodes[node].place();
        let before = self.observe_logs(node)?;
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
                let what = if last.is_some_and(|last| last > position) {
                    "recovery: old plans refused"
                } else {
                    "recovery: changed directories refused"
                };
                self.hub.count(what);
                Ok(false)
            }
        }
    }

    /// The command dies at any call of the disk. Then the directory is unchanged, or recovered, or
    /// its node does not start.
    fn interrupt_apply(&mut self, node: usize, plan: &Plan, before: &[Held]) -> Result<()> {
        let disk = self.nodes[node].disk.clone();
        let allowed = self.random.below(APPLY_OPERATIONS_MAX);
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
                let what = if is_unfinished {
                    "recovery: crashes within apply"
                } else {
                    "recovery: crashes before or after apply"
                };
                self.hub.count(what);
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
        let place = self.nodes[node].place();
        let run = self.run_of_stopped(node);
        let unchanged = |held: &Held| before.iter().any(|it| is_equal(it, held));
        for held in after.into_iter().filter(|held| !unchanged(held)) {
            let group_id = held.group.group_id;
            let former = self.nodes[node].views.remove(&group_id);
            self.forgotten.extend(former.map(|view| (view.formation, view.raft_id)));
            let succession = plan.groups.iter().find_map(|decision| match &decision.action {
                RecoveryAction::Recovered { source, succession, .. }
                    if *source == place.node_id =>
                {
                    (run.alias(decision.group_id) == group_id).then_some(succession)
                }
                _ => None,
            });
            match (succession, HeldGroup::of(&held.group)?.successor) {
                (Some(succession), _) => self.note_source(node, succession, held)?,
                (None, Some(formation)) => {
                    self.hub.count("recovery: replicas fenced");
                    self.nodes[node].views.insert(group_id, View::new(formation, RaftId::NONE));
                    self.keep(group_id, formation);
                    self.hub.observe(move |see| see(&Observation::Fenced { place, held }));
                }
                (None, None) => self.break_recovery(format!("{place} changes group {group_id}")),
            }
        }
        // An older image would undo the plan, and no peer could tell.
        self.nodes[node].image = None;
        self.nodes[node].image_of = None;
        let lost = plan.lost.iter().map(place_of).map(|it| (it, it.node_id as usize - 1));
        let lost = lost.filter(|(lost, other)| self.nodes[*other].place() == *lost);
        self.hub.core().net.shunned.extend(lost.map(|(_, other)| (node, other)));
        // The other logs must be as they were.
        self.observe_logs(node).map(drop)
    }

    fn note_source(&mut self, node: usize, succession: &Succession, held: Held) -> Result<()> {
        self.hub.count("groups recovered");
        let place = self.nodes[node].place();
        let group_id = held.group.group_id;
        let formation = succession.formation;
        let raft_id = HeldGroup::of(&held.group)?.raft_id;
        let mut view = View::new(formation, raft_id);
        view.commit = held.group.last_index;
        view.has_applied = true;
        view.voters[0] = vec![(raft_id, place)];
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
            let count = voters.clone().count();
            group.returning.extend(voters.map(|member| (formation, member.site.node_id, count)));
        }
        let is_rebuilt = self.is_catalog(group_id);
        self.hub.observe(move |see| see(&Observation::Recovered { place, held, is_rebuilt }));
        Ok(())
    }

    pub fn with_stopped<T>(
        &self,
        node: usize,
        call: impl FnOnce(&mut StoppedNode) -> Result<T>,
    ) -> Result<T> {
        let [data, log, snapshots] = ["", "log", "snapshots"].map(|it| self.folder(node, it));
        let data = Arc::new(data?);
        let log = Arc::new(log?);
        let snapshots = Arc::new(snapshots?);
        let mut stopped = StoppedNode::on_disks(data, log, snapshots, self.log_options(node))?;
        let result = call(&mut stopped);
        let closed = stopped.close();
        result.and_then(|result| closed.map(|()| result))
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
