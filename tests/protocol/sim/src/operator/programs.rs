//! Operator actions on the applications: install other versions, restore a backup, and skip a
//! command that they cannot apply.

use libraft::internals::error::Code;
use libraft::internals::ids::Index;
use libraft::{Backup, Group};

use crate::client::Call;
use crate::event::MS;
use crate::heal::PROGRESS_WITHIN;
use crate::machine::POISONED;
use crate::observation::{Observation, Violation};
use crate::registers::Payload;
use crate::settings::Fault;
use crate::world::World;

/// The newest `machine_version` of a program. Groups begin with 0 or 1.
const VERSION_MAX: u64 = 3;

impl World {
    /// Restarts some nodes with the newest program, which may be a new one, or this node
    /// with the first one.
    pub(super) fn install_other_program(&mut self, node: usize) {
        self.hub.count("other programs installed");
        if self.random.once_in(4) {
            self.nodes[node].machine_version = 0;
            return self.halt(node);
        }
        let newest = self.newest_program;
        let all_have_it = self.nodes.iter().all(|node| node.machine_version == newest);
        let version = (newest + u64::from(all_have_it)).clamp(2, VERSION_MAX);
        self.newest_program = version;
        for other in 0..self.nodes.len() {
            if self.nodes[other].machine_version < version
                && (other == node || self.random.once_in(2))
            {
                self.nodes[other].machine_version = version;
                self.close(other, 100 * MS);
            }
        }
    }

    /// Restores each group to any point that the archive has.
    pub(super) fn restore(&mut self, overlooks_once_in: u64) {
        // A node that still runs could remove the chosen chain.
        for node in 0..self.nodes.len() {
            self.halt(node);
        }
        let removes_chains = self.groups[0].options.backup_retention_ms > 0;
        let points = (1..=self.groups.len() as u64).map(|id| self.any_point(id)).collect();
        self.restore_to(points, if removes_chains { 0 } else { overlooks_once_in });
    }

    /// Empties the nodes, and starts them with `backup_to`, which stays configured. A group without
    /// a point begins empty. Once in `overlooks_once_in` times the operator overlooks a node, which
    /// keeps running the old groups.
    pub fn restore_to(&mut self, points: Vec<Option<Backup>>, overlooks_once_in: u64) {
        self.hub.count("clusters restored");
        self.abandon_recovery();
        let now = self.now();
        let plans = self.groups.iter_mut().zip(points);
        for (plan, backup) in plans.filter(|(plan, _)| plan.created_at <= now) {
            plan.shape.restored_index = backup.as_ref().map_or(0, |it| it.index);
            plan.beginning = Some(backup.as_ref().map(|it| it.name.clone()));
            let backup = backup.map(|it| (it.formation, it.index));
            plan.may_form = true;
            plan.stuck_since = None;
            plan.forms_by_mistake = false;
            let group_id = plan.options.group_id;
            self.hub.observe(move |see| see(&Observation::FormsAnew { group_id, backup }));
        }
        for node in 0..self.nodes.len() {
            self.halt(node);
            let known = &self.nodes[node];
            let has_formed = known.views.values().filter(|view| view.commit > 1).count();
            if has_formed < self.groups.len() || !self.random.once_in(overlooks_once_in) {
                self.mount_volume(node);
                self.wipe(node);
                for plan in self.groups.iter_mut() {
                    plan.without_list.retain(|of| *of != node);
                }
            }
        }
        for plan in &mut self.groups {
            let is_overlooked = |node: &usize| !self.nodes[*node].views.is_empty();
            plan.has_lost_founder = plan.initial.iter().any(is_overlooked);
        }
    }

    /// Proposes a command that makes `apply` fail, once. Later it asks to skip entries that no
    /// state machine has failed at.
    pub(super) fn poison(&mut self, group: usize, node: usize) {
        let group_id = self.groups[group].options.group_id;
        let Some(handle) = self.group_on(node, group_id) else { return };
        if !self.groups[group].notes.open().has_poison {
            let proposed = handle.propose(&Payload::POISON.encode(0)).on_complete_quick(drop);
            self.groups[group].notes.open().has_poison = proposed.is_ok();
            self.destroys_states = true;
        } else if self.random.once_in(2) {
            self.skip_poison(group);
        } else if !self.has(Fault::FailingCallback) {
            let last_index = handle.status().map_or(0, |status| status.last_index);
            let index = last_index.saturating_sub(self.random.skewed(0, 64));
            self.skip(group, index);
        }
    }

    /// Skips the entry named in a member's error, and restarts the members whose state
    /// machines failed on it.
    pub(super) fn skip_poison(&mut self, group: usize) {
        let group_id = self.groups[group].options.group_id;
        for node in 0..self.nodes.len() {
            let Some(status) = self.status_on(node, group_id) else { continue };
            let Some(failure) = status.failure.filter(is_poison) else { continue };
            let named = failure.message.strip_prefix("entry ");
            let index = named.and_then(|rest| rest.split(' ').next()?.parse().ok());
            let is_skipped = self.groups[group].notes.skips(status.formation);
            // Restarts help only once the others have compacted the entry, and the log is long. The
            // manual has a quicker way.
            let is_passed =
                self.led(group).is_some_and(|led| led.status.applied_index > status.applied_index);
            let is_overdue = self.healed_at.is_some_and(|at| self.now() > at + PROGRESS_WITHIN / 2);
            if is_passed
                && !is_skipped
                && (self.random.once_in(100) || is_overdue)
                && (self.can_lose_replica(group, node) || !self.voters(group).contains(&node))
            {
                self.forget(group, node);
                continue;
            }
            match index {
                Some(index) if !is_skipped && !self.random.once_in(8) => self.skip(group, index),
                _ if self.random.once_in(2) => {}
                _ if self.random.once_in(2) => self.halt(node),
                _ => drop(self.close(node, 100 * MS)),
            }
        }
    }

    /// Asks all nodes, since a leader whose state machine has failed does not report
    /// itself as leader.
    fn skip(&self, group: usize, index: Index) {
        let group_id = self.groups[group].options.group_id;
        if self.hub.core().keeps_poison(group_id) {
            return;
        }
        for asked in (0..self.nodes.len()).filter_map(|node| self.ask(node, group_id)) {
            let hub = self.hub.clone();
            let formation = asked.status.formation;
            let notes = self.groups[group].notes.clone();
            let done = Box::new(move |result: &libraft::Result<_>| match result {
                Ok(_) if hub.core().poisoned.contains(&(group_id, index)) => {
                    hub.count("entries skipped");
                    notes.open().skipping.push(formation);
                }
                Ok(_) => {
                    let what = format!("entry {index} is skipped, and no machine has failed at it");
                    hub.break_rule(Violation { rule: "skip", what });
                }
                Err(_) => {}
            });
            let call = Call { what: "skip", timeout: Some(10 * self.election_timeout()), done };
            let make = |group: &Group, finish| self.caller.submit(group.skip_entry(index), finish);
            self.caller.other(&asked.run, group_id, call, make);
        }
    }
}

pub fn is_poison(failure: &libraft::Error) -> bool {
    failure.code == Code::ApplyFailed && failure.message.contains(POISONED)
}
