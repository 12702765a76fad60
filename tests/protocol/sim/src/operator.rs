//! The operator, who makes every public call and follows every procedure in the manual: at any
//! time, on any node, twice, or halfway.
//!
//! To add an action, give it a name in `settings.rs`, and a line in [`World::act`]. If it
//! leaves something to clean up, do that in `repairs.rs`, which is all that the operator does
//! in a healed world.

mod calls;
mod directories;
mod moves;
mod programs;
mod recovery;
mod repairs;

use std::sync::{Arc, Mutex, MutexGuard};

use libraft::internals::ids::{GroupId, Term, Uuid};
use libraft::{Group, GroupStatus, Member, Role};

pub use directories::DetachedVolume;
pub use programs::is_poison;
pub use recovery::Recoveries;

use crate::event::{Event, MS};
use crate::hub::NodeRun;
use crate::machine::lock;
use crate::settings::{Family, Fault};
use crate::world::World;

/// What the operator has learned from the completions of calls to a group. Clones share it.
#[derive(Clone, Default)]
pub struct SharedNotes(Arc<Mutex<Notes>>);

#[derive(Default)]
pub struct Notes {
    /// The node runs with pending change requests.
    changing: Vec<NodeRun>,
    /// A change was refused because the founder runs with a list of only itself.
    founder_refuses: bool,
    has_poison: bool,
    /// The formations that skip the poisoned entry.
    skipping: Vec<Uuid>,
}

impl SharedNotes {
    fn open(&self) -> MutexGuard<'_, Notes> {
        lock(&self.0)
    }

    pub fn skips(&self, formation: Uuid) -> bool {
        self.open().skipping.contains(&formation)
    }
}

/// A replica and its reported status.
pub struct ReplicaStatus {
    run: NodeRun,
    pub status: GroupStatus,
    pub members: Vec<Member>,
}

impl World {
    /// Performs the next operator action for a group.
    pub fn operate(&mut self, group: usize) {
        let idle_max = if self.is_healed() { 1_000 * MS } else { self.swarm.idle_max };
        let delay = self.random.between(100 * MS, idle_max);
        self.hub.core().after(delay, Event::Operator { group });
        self.require_timeouts();
        if group == 0 && !self.are_repairs_paused {
            self.continue_recovery();
        }
        if group == 0
            && self.is_healed()
            && (self.has_archive() || self.groups[0].beginning.is_some())
        {
            self.repair_archive();
        }
        if self.ledger.is_some() {
            return self.operate_catalog();
        }
        // Once a node has recovered its state, another one may lose its own.
        self.not_recovered();
        if self.now() < self.groups[group].created_at || self.are_repairs_paused {
            return;
        }
        self.give_up_list(group);
        let is_alone = self.led(group).is_some_and(|led| led.members.len() == 1);
        let is_due =
            self.is_healed() || is_alone || self.random.once_in(self.swarm.repairs_once_in);
        if is_due && !self.recoveries.is_halfway() {
            self.repair(group);
        }
        let node = self.any_node();
        self.require_honest_health(node);
        if self.swarm.has(Fault::Move) && !self.is_healed() && self.random.once_in(3) {
            self.move_node(node);
        }
        let action = self.swarm.pick(Family::Action, &mut self.random);
        if let Some(action) = action
            && !self.is_healed()
        {
            self.act(action, group, node);
            if self.random.once_in(8) {
                let node = if self.random.once_in(2) { node } else { self.any_node() };
                self.act(action, group, node);
            }
        }
    }

    /// Performs an action, whether or not it makes sense now.
    pub fn act(&mut self, action: Fault, group: usize, node: usize) {
        self.hub.note(|| format!("operator: {action} at node {}, group {}", node + 1, group + 1));
        // Actions that end a history are rarer, so that the next history can make progress.
        let is_due = self.random.once_in(3);
        let is_recovering =
            self.recoveries.is_halfway() || self.nodes.iter().any(|node| node.is_written_off);
        match action {
            // The world could no longer tell which directories count.
            Fault::MissingVolume | Fault::OldImage | Fault::OldList | Fault::Restore
                if is_recovering => {}
            Fault::Membership => self.change_members(group, node, false),
            Fault::ForcedChange => self.change_members(group, node, true),
            Fault::Transfer => self.transfer(group, node),
            Fault::Snapshot => self.take_snapshot(group, node),
            Fault::Query => self.query(group, node),
            Fault::StopGroup => self.stop_and_forget(group, node),
            Fault::Wipe if self.can_lose(node) => self.empty(node),
            Fault::LostMajority if is_due => self.empty(node),
            Fault::MissingVolume => self.start_without_volume(node),
            Fault::OldImage => self.roll_back(node),
            Fault::OldList => self.redeploy_with_old_list(),
            Fault::LostState => self.lose_state(node),
            Fault::Forget if is_due || self.can_lose(node) => self.forget(group, node),
            Fault::Recover if is_due => self.recover_without_some(),
            Fault::Restore if is_due && self.has_backup(group) => {
                let overlooks_once_in = self.random.below(4);
                self.restore(overlooks_once_in);
            }
            Fault::Backup if self.groups[group].beginning.is_some() && !is_due => {
                self.fail_archive()
            }
            Fault::Backup | Fault::Restore => self.back_up(group, node),
            Fault::Upgrade => self.install_other_program(node),
            Fault::Skip => self.poison(group, node),
            _ => {}
        }
    }

    pub fn group_on(&self, node: usize, group_id: GroupId) -> Option<Group> {
        Some(self.caller.running(self.nodes[node].run()?.id, group_id)?.group)
    }

    pub fn status_on(&self, node: usize, group_id: GroupId) -> Option<GroupStatus> {
        let mut status = self.group_on(node, group_id)?.status().ok()?;
        // In a catalog world, this is an alias.
        status.group_id = group_id;
        Some(status)
    }

    fn ask(&self, node: usize, group_id: GroupId) -> Option<ReplicaStatus> {
        let run = self.nodes[node].run()?.clone();
        if !self.nodes[node].serves() {
            return None;
        }
        let group = self.group_on(node, group_id)?;
        let status = self.status_on(node, group_id)?;
        Some(ReplicaStatus { run, status, members: group.members().ok()? })
    }

    /// The leader of the formation that the operator keeps. If several nodes claim leadership, the
    /// one with the highest term counts.
    pub fn led(&self, group: usize) -> Option<ReplicaStatus> {
        let group_id = self.groups[group].options.group_id;
        let kept = self.kept_formation(group);
        let term = |node: usize| -> Option<Term> {
            let counts = self.nodes[node].serves() && !self.nodes[node].is_written_off;
            let status = self.status_on(node, group_id)?;
            if !counts {
                return None;
            }
            (status.role == Role::Leader && Some(status.formation) == kept).then_some(status.term)
        };
        let leaders = (0..self.nodes.len()).filter_map(|node| Some((term(node)?, node)));
        self.ask(leaders.max()?.1, group_id)
    }
}
