//! Operator actions on a node's data directory: empty it, leave it unmounted, restore an old copy,
//! and repair it as `raftctl` does.

use std::collections::BTreeMap;
use std::sync::Arc;

use libraft::internals::directory::Mark;
use libraft::internals::disk::MemoryDisk;
use libraft::internals::error::{Code, Error, Result};
use libraft::internals::ids::{GroupId, Uuid};
use libraft::internals::log::{CheckpointPlace, Log, LogOptions, RecoveredGroup};
use libraft::internals::replica::{HeldGroup, tombstone};

use crate::disk::Folder;
use crate::event::{Event, FaultEnd, MS, RunId, SECOND};
use crate::hub::NodeRun;
use crate::machine::Store;
use crate::observation::{Held, Observation, Violation};
use crate::storages::LostState;
use crate::truth::View;
use crate::world::World;

/// The volume of a node that has started without it.
pub struct DetachedVolume {
    incarnation: Uuid,
    disk: MemoryDisk,
    stores: BTreeMap<GroupId, Store>,
    views: BTreeMap<GroupId, View>,
    lost_state: Option<LostState>,
}

impl World {
    /// Ends the process of a node, if it runs, for at most a few seconds.
    pub fn halt(&mut self, node: usize) {
        let power = self.random.once_in(4);
        let lasts = self.random.skewed(100, 4_000) * MS;
        self.crash(node, power, lasts);
    }

    /// Empties the directory of a node. It starts again with the same options.
    pub fn empty(&mut self, node: usize) {
        self.halt(node);
        self.wipe(node);
    }

    /// Deletes the directory of a node that is down.
    pub fn wipe(&mut self, node: usize) {
        self.hub.count("wiped");
        self.hub.note(|| format!("node {} is wiped", node + 1));
        self.lose(node);
        let was_written_off = self.nodes[node].is_written_off;
        self.give_new_directory(node);
        if was_written_off {
            self.release(node);
        }
    }

    fn give_new_directory(&mut self, node: usize) {
        self.leave_groups(node);
        self.directories += 1;
        self.hub.core().net.witnesses.remove(&node);
        self.hub.core().net.shunned.retain(|(one, other)| *one != node && *other != node);
        let known = &mut self.nodes[node];
        // Later incarnations sort after earlier ones, as real ones do.
        known.incarnation.0[..3].copy_from_slice(&self.directories.to_be_bytes()[1..]);
        known.disk = MemoryDisk::new();
        known.stores.clear();
        known.views.clear();
        known.image = None;
        known.image_of = None;
        known.lost_state = None;
        known.damaged = false;
        known.is_rolled_back = false;
        known.disk_fails = false;
        known.is_written_off = false;
    }

    /// Called before a node loses its data. If no other initial member holds a group, nothing could
    /// prevent them from forming it again. The manual says to start such a node without
    /// `initial_members`.
    pub(super) fn leave_groups(&mut self, node: usize) {
        for group in 0..self.groups.len() {
            let plan = &self.groups[group];
            let own = self.nodes[node].views.get(&plan.options.group_id).map(|view| view.formation);
            let mut others = self.holders(plan.options.group_id);
            let is_held = others.any(|(other, view)| {
                // A founder that has added other members must have dropped its list to do so.
                let counts = match plan.initial.len() {
                    1 => Some(view.formation) == own,
                    _ => plan.initial.contains(&other.index),
                };
                other.index != node && view.has_voters() && counts
            });
            drop(others);
            let is_created = plan.created_at <= self.now();
            let plan = &mut self.groups[group];
            if plan.initial.contains(&node) && is_created {
                plan.has_lost_founder = true;
                if !plan.may_form && !is_held {
                    plan.without_list.insert(node);
                }
            }
        }
    }

    /// Empties all initial members of a group that has grown beyond them, and starts them with the
    /// list. The manual names this as the one way to form a second group. The second group has its
    /// own history, and must stop when the first one reaches it.
    pub(super) fn redeploy_with_old_list(&mut self) {
        let [plan] = &self.groups[..] else { return };
        let group_id = plan.options.group_id;
        let initial = plan.initial.clone();
        let has_grown = self.voters(0).iter().any(|voter| !initial.contains(voter));
        if !has_grown || plan.may_form || plan.beginning.is_some() {
            return;
        }
        self.hub.count("redeployments with an old list");
        self.hub.observe(move |see| see(&Observation::FormsAnew { group_id, backup: None }));
        let plan = &mut self.groups[0];
        plan.may_form = true;
        plan.forms_by_mistake = true;
        plan.without_list.clear();
        for node in initial {
            self.empty(node);
        }
        // A repair would hide whether the second group stops by itself.
        self.are_repairs_paused = true;
    }

    /// A node starts once without its volume, and later with it.
    pub(super) fn start_without_volume(&mut self, node: usize) {
        let known = &self.nodes[node];
        if known.detached_volume.is_some()
            || known.is_to_be_emptied()
            || known.damaged
            || known.running.is_none()
        {
            return;
        }
        self.hub.count("starts without the volume");
        self.halt(node);
        let known = &mut self.nodes[node];
        known.detached_volume = Some(DetachedVolume {
            incarnation: known.incarnation,
            disk: known.disk.clone(),
            stores: known.stores.clone(),
            views: known.views.clone(),
            lost_state: known.lost_state.take(),
        });
        self.give_new_directory(node);
        let lasts = SECOND + self.swarm.lasts(&mut self.random);
        self.hub.core().after(lasts, Event::FaultEnd(FaultEnd::Volume { node }));
    }

    pub fn mount_volume(&mut self, node: usize) {
        let Some(detached_volume) = self.nodes[node].detached_volume.take() else { return };
        self.hub.note(|| format!("node {} gets its volume back", node + 1));
        self.halt(node);
        self.lose(node);
        self.give_new_directory(node);
        let known = &mut self.nodes[node];
        DetachedVolume {
            incarnation: known.incarnation,
            disk: known.disk,
            stores: known.stores,
            views: known.views,
            lost_state: known.lost_state,
        } = detached_volume;
        known.disk.set_capacity(None);
    }

    /// Restores an older image of a node's directory. A rollback that no peer can detect may lose
    /// data, so the node reaches only the peers that remember a later state of it, until one of
    /// them has reported the rollback.
    pub fn roll_back(&mut self, node: usize) {
        let Some(run) = self.nodes[node].run().map(|run| run.id) else { return };
        let known = &self.nodes[node];
        if known.image.is_none() {
            return self.copy_while_running(node, run);
        }
        let position = known.image_of.filter(|(of, _)| *of == run).map(|(_, position)| position);
        let witnesses = self.hub.core().witnesses_of(node, position);
        // An old copy of a single voter elects itself before it connects to any peer.
        if !self.can_lose(node) || witnesses.is_empty() || known.has_voted_alone {
            return;
        }
        self.hub.count("older images put back");
        self.halt(node);
        self.leave_groups(node);
        self.lose(node);
        let known = &mut self.nodes[node];
        let Some(image) = known.image.take() else { return };
        (known.disk, known.stores) = image;
        known.image_of = None;
        known.is_rolled_back = true;
        known.views.clear();
        known.witnesses = witnesses;
        self.may_lose_blocks(node, false);
        self.face_witnesses(node);
    }

    /// The operator deals with a directory that was rolled back: empties it, or does what `raftctl
    /// lift-mark --force` does, whether or not it is marked. Its witnesses must mark it again.
    pub fn end_rollback(&mut self, node: usize) {
        if self.is_healed() || self.random.once_in(2) {
            return self.empty(node);
        }
        self.halt(node);
        let place = self.nodes[node].place();
        let data = Folder::new(&self.hub, &self.nodes[node].disk, "");
        if data.is_ok_and(|data| Mark::lift(&data).is_ok()) {
            self.hub.count("marks lifted");
        }
        // Even a failed command may have deleted the file.
        self.hub.observe(move |see| see(&Observation::MarkLifted { place }));
        self.face_witnesses(node);
    }

    fn face_witnesses(&mut self, node: usize) {
        let lasts = 3 * SECOND + 2 * self.swarm.lasts(&mut self.random);
        let mut core = self.hub.core();
        core.net.witnesses.insert(node, self.nodes[node].witnesses.clone());
        core.after(lasts, Event::FaultEnd(FaultEnd::OldImage { node }));
    }

    /// Copies the directory of a running node, like a careless backup.
    fn copy_while_running(&mut self, node: usize, run: RunId) {
        let known = &mut self.nodes[node];
        let Some(running) = &known.running else { return };
        let position = running.stepped.log_status().appended_lsn;
        let stores = known.stores.iter().map(|(id, store)| (*id, store.after_crash(None)));
        known.image = Some((known.disk.image(), stores.collect()));
        known.image_of = Some((run, position));
        let after = self.random.between(1_000, 6_000) * MS;
        self.hub.core().after(after, Event::FaultEnd(FaultEnd::Backup { node }));
    }

    /// Does what `raftctl forget-group --force` does, and moves the state of an on-disk
    /// state machine away.
    pub(super) fn forget(&mut self, group: usize, node: usize) {
        let group_id = self.groups[group].options.group_id;
        let place = self.nodes[node].place();
        let mut was = None;
        let left = self.edit_log(node, group_id, |log, held| {
            was = Some(HeldGroup::of(held)?);
            log.forget_group(held, tombstone(held)?);
            Ok(())
        });
        let (Some(held), Some(was)) = (left, was) else { return };
        self.hub.count("groups forgotten");
        let formations = was.predecessors.into_iter().chain([was.formation]);
        self.forgotten.extend(formations.map(|formation| (formation, was.raft_id)));
        let plan = &mut self.groups[group];
        plan.has_lost_founder |= plan.initial.contains(&node);
        let known = &mut self.nodes[node];
        known.stores.remove(&group_id);
        known.views.remove(&group_id);
        known.image = None;
        known.image_of = None;

        self.hub.observe(move |see| see(&Observation::Forgot { place, group_id, held }));
    }

    /// Stops a node and edits its log of a group. Returns the group's log afterwards, or `None` if
    /// the node refuses.
    fn edit_log(
        &mut self,
        node: usize,
        group_id: GroupId,
        edit: impl FnOnce(&mut Log, &RecoveredGroup) -> Result<()>,
    ) -> Option<Option<Held>> {
        // The checks know the contents of a log only if they have observed it running.
        if self.nodes[node].running.is_none() || self.nodes[node].is_to_be_emptied() {
            return None;
        }
        self.halt(node);
        let place = self.nodes[node].place();
        let of_group = |held: &Held| held.group.group_id == group_id;
        let edited = || -> Result<Option<Held>> {
            let (mut log, held) = self.open_log(node)?;
            let missing = || Error::rejected(Code::GroupNotFound, "the node does not hold it");
            let group = held.iter().find(|held| of_group(held)).map(|held| held.group.clone());
            self.hub.observe(move |see| see(&Observation::Opened { place, held }));
            let result = group.ok_or_else(missing).and_then(|group| edit(&mut log, &group));
            log.close().and(result)?;
            let (log, held) = self.open_log(node)?;
            log.close().map(|()| held.into_iter().find(of_group))
        };
        let note = |error: &Error| {
            self.hub.note(|| format!("node {} refuses the repair: {error}", node + 1));
            if !matches!(error.code, Code::GroupNotFound | Code::MembershipInvalid) {
                let what = format!("the directory of {place} cannot be repaired: {error}");
                self.hub.break_rule(Violation { rule: "recovery", what });
            }
        };
        self.nodes[node].disk.set_capacity(None);
        edited().inspect_err(note).ok()
    }

    /// The logs of a stopped node, as the checks know them.
    pub(super) fn logs_of(&self, node: usize) -> Result<Vec<Held>> {
        let (log, held) = self.open_log(node)?;
        let run = self.run_of_stopped(node);
        log.close()?;
        let aliased = |held: Held| Some(Held { group: run.aliased(&held.group)?, ..held });
        let mut held: Vec<Held> = held.into_iter().filter_map(aliased).collect();
        held.sort_by_key(|held| held.group.group_id);
        Ok(held)
    }

    /// Also shows them to the checks.
    pub(super) fn observe_logs(&self, node: usize) -> Result<Vec<Held>> {
        let place = self.nodes[node].place();
        let logs = self.logs_of(node)?;
        let held = logs.clone();
        self.hub.observe(move |see| see(&Observation::Opened { place, held }));
        Ok(logs)
    }

    pub(super) fn run_of_stopped(&self, node: usize) -> NodeRun {
        NodeRun { hub: self.hub.clone(), node, id: 0, place: self.nodes[node].place() }
    }

    pub fn folder(&self, node: usize, root: &str) -> Result<Folder> {
        Folder::new(&self.hub, &self.nodes[node].disk, root)
            .map_err(|error| Error::from_io("create", root, &error))
    }

    pub(super) fn log_options(&self, node: usize) -> LogOptions {
        let options = &self.nodes[node].options;
        LogOptions {
            segment_bytes: options.segment_bytes,
            segments_max: options.segments_max as usize,
            free_bytes_min: options.free_bytes_min,
            salt_seed: self.hub.core().random.next(),
            checkpoint: CheckpointPlace::Files,
        }
    }

    fn open_log(&self, node: usize) -> Result<(Log, Vec<Held>)> {
        let (log, groups) = Log::open(Arc::new(self.folder(node, "log")?), self.log_options(node))?;
        // The node keeps its own records under the id 0.
        let held = groups.iter().filter(|group| group.group_id != 0).map(|group| {
            Held::read(group, |low, high| log.reader(group.log_id).read(low, high, u64::MAX))
        });
        let held = held.collect::<Result<Vec<Held>>>()?;
        Ok((log, held))
    }
}
