//! Catalog worlds with an archive: the operator clones groups, and restores a cluster that has lost
//! all its disks.
//!
//! A group that begins from a backup gets an alias of its own, whose history branches off that of
//! the backup. So the usual rules show that it has exactly that state.

use std::collections::BTreeSet;
use std::sync::Arc;

use libraft::catalog::{BackupSelection, CatalogGroup, CatalogRequest, GroupSpec, RestoreAction};
use libraft::internals::ids::GroupId;
use libraft::{Backup, Code, GroupOptions, ProblemKind, Storage};

use super::operator::Desk;
use super::{CATALOG, Deletion, IDS, alias_in, alias_of};
use crate::event::{MS, SECOND};
use crate::hub::NodeRun;
use crate::object_store::CalledStore;
use crate::observation::{Judge, Observation, Violation};
use crate::world::World;

impl World {
    pub fn has_archive(&self) -> bool {
        self.ledger.as_ref().is_some_and(|ledger| ledger.open().has_archive)
    }

    /// The catalog's options for backups, in one run of a node.
    pub(super) fn with_archive(&self, options: GroupOptions, run: &NodeRun) -> GroupOptions {
        let archive = CalledStore { store: self.archive.clone(), run: run.clone() };
        let backup_to = self.has_archive().then(|| Arc::new(archive) as Arc<dyn Storage>);
        GroupOptions { backup_to, retained_backups: 3, ..options }
    }

    /// Creates a group from any point, also one of a deleted group or one that is about to go.
    pub(super) fn clone_group(&mut self, desk: &Desk, id: GroupId) {
        let of = IDS[self.random.below(IDS.len() as u64) as usize];
        let Some(backup) = self.any_point(of) else { return };
        let members = self.drawn_members().into_iter().map(|node| node as u64 + 1);
        let spec = self.enlist(desk, GroupSpec::new(id, members), Some(&backup));
        desk.settle("catalog: groups cloned", desk.catalog.create_group(spec), |_| true);
    }

    /// Whether the retention has removed the backup of a clone before enough founders had it, and
    /// one of them says so.
    pub(super) fn has_lost_its_backup(&self, group: &CatalogGroup) -> bool {
        let alias = alias_of(group);
        let Some(Some(name)) = &self.groups[alias as usize - 1].beginning else { return false };
        let mut problems =
            (0..self.nodes.len()).filter_map(|node| self.status_on(node, alias)?.warning?.problem);
        problems.any(|problem| problem.kind == ProblemKind::BackupUnavailable)
            && self.led(alias as usize - 1).is_none()
            && self.read_archive(|archive| archive.describe(name)).is_err()
    }

    /// Like `raftctl restore --all`, but it may break off, and its plan may be long out of date.
    pub(super) fn restore_groups(&mut self, desk: &Desk) {
        let plan = desk.ledger.open().restore_plan.take();
        for (_, action) in plan.into_iter().flatten() {
            match action {
                RestoreAction::Restore(spec, backup) if !self.random.once_in(3) => {
                    self.restore_group(desk, spec, &backup);
                }
                _ => {}
            }
        }
        let all = BackupSelection::Newest { group_id: None, before_seconds: None };
        let planning = desk.catalog.serve(&CatalogRequest::PlanRestore(all));
        desk.submit("catalog: restores planned", planning, |ledger, answer| {
            ledger.open().restore_plan =
                answer.and_then(|it| CatalogRequest::decode_plan(&it)).ok();
        });
    }

    fn restore_group(&mut self, desk: &Desk, spec: GroupSpec, backup: &Backup) {
        let source = alias_in(&backup.data);
        let is_deleted = desk.ledger.open().generations[&source].is_deleted;
        let stays_deleted = is_deleted && !self.was_recovered();
        let spec = self.enlist(desk, spec, Some(backup));
        let alias = alias_in(&spec.data);
        let hub = self.hub.clone();
        let restoring = desk.catalog.serve(&CatalogRequest::Restore(spec));
        desk.submit("catalog: groups restored", restoring, move |_, answer| {
            let groups =
                answer.and_then(|it| CatalogRequest::decode_answer(&it)).unwrap_or_default();
            if stays_deleted && groups.iter().any(|group| alias_of(group) == alias) {
                let what = format!("the deleted group {source} returns as {alias}");
                hub.break_rule(Violation { rule: "restore", what });
            }
        });
    }

    /// A catalog that was recovered may have lost a deletion before its note.
    pub(super) fn was_recovered(&self) -> bool {
        !self.groups[0].recovered.is_empty()
    }

    /// Whether the archive refuses the backups of a group that a recovery has brought back.
    pub(super) fn is_noted_as_deleted(&self, group: &CatalogGroup) -> bool {
        let note = format!("backups/{}/deleted-{}", group.group_id, group.generation);
        self.was_recovered() && self.archive.get(&note, &mut Vec::new()).unwrap_or(false)
    }

    /// Ends a healed world, whose groups have settled: they must outlast the loss of all disks.
    pub(super) fn lose_all_and_restore(&mut self, judge: &mut dyn Judge) {
        self.wait_for(&|world| world.not_archived(), judge);
        let listed = self.ledger.as_ref().and_then(|ledger| ledger.open().listed.clone());
        for listed in listed.unwrap_or_default() {
            let group = alias_of(&listed) as usize - 1;
            let state = self.registers_of(group);
            self.wait_for(&|world| world.lacks_backup(group, listed.group_id, &state), judge);
        }
        let wanted = self.listed_ids().unwrap_or_default();
        self.lose_all_disks();
        self.wait_for(&|world| world.listed_ids().is_none().then(|| "no catalog".into()), judge);
        for _ in 0..self.random.between(1, 4) {
            self.disturb_restore(&wanted, judge);
        }
        let not_restored = |world: &mut World| {
            let listed = world.listed_ids().unwrap_or_default();
            let missing = wanted.difference(&listed).next()?;
            let node = world.any_node();
            let has_plan = world.ledger.as_ref()?.open().restore_plan.is_some();
            if let Some(desk) = world.desk(node)
                && (has_plan || world.random.once_in(8))
            {
                world.restore_groups(&desk);
            }
            Some(format!("group id {missing} is not restored"))
        };
        self.wait_for(&not_restored, judge);
    }

    /// The operator begins a restore, the program creates one of its groups, and a node crashes.
    fn disturb_restore(&mut self, wanted: &BTreeSet<GroupId>, judge: &mut dyn Judge) {
        let node = self.any_node();
        if let Some((desk, id)) = self.desk(node).zip(wanted.first()) {
            let spec = self.enlist(&desk, GroupSpec::new(*id, [node as u64 + 1]), None);
            let hub = self.hub.clone();
            let creating = desk.catalog.create_group(spec);
            desk.submit("catalog: groups created", creating, move |_, created| match created {
                Err(error) if error.code == Code::BackupsExist => {
                    hub.count("catalog: creations refused beside backups");
                }
                Err(_) => {}
                Ok(group) => {
                    let what = format!("{group:?} begins empty beside its backups");
                    hub.break_rule(Violation { rule: "restore", what });
                }
            });
            self.restore_groups(&desk);
        }
        let length = self.random.skewed(1, 3_000) * MS;
        self.run_for(length, judge);
        match self.random.below(3) {
            0 => self.archive.fail_until(self.now() + 2 * SECOND),
            1 => {
                let node = self.any_node();
                let power = self.random.once_in(2);
                self.crash(node, power, SECOND);
            }
            _ => {}
        }
    }

    fn listed_ids(&self) -> Option<BTreeSet<GroupId>> {
        let books = self.ledger.as_ref()?.open();
        Some(books.listed.as_ref()?.iter().map(|group| group.group_id).collect())
    }

    /// Reports an id of which the archive would not restore what the catalog lists.
    fn not_archived(&self) -> Option<String> {
        let listed = self.ledger.as_ref()?.open().listed.clone().unwrap_or_default();
        IDS.into_iter().find_map(|id| {
            let wanted = listed.iter().find(|group| group.group_id == id).map(alias_of);
            let newest = self.read_archive(|archive| archive.newest(id, None));
            let newest = newest.map(|backup| backup.map(|it| alias_in(&it.data)));
            let is_right = newest.as_ref().is_ok_and(|newest| *newest == wanted)
                || wanted.is_none() && self.was_recovered();
            (!is_right).then(|| format!("the archive has {newest:?} for {id}, not {wanted:?}"))
        })
    }

    fn lose_all_disks(&mut self) {
        let Some(ledger) = self.ledger.clone() else { return };
        let Some(run) = self.nodes.iter().find_map(|node| node.run()).cloned() else { return };
        self.hub.count("catalog: all disks lost");
        for node in 0..self.nodes.len() {
            self.empty(node);
        }
        let plan = &mut self.groups[0];
        plan.may_form = true;
        plan.has_lost_founder = false;
        plan.stuck_since = None;
        plan.without_list.clear();
        self.hub.observe(|see| see(&Observation::FormsAnew { group_id: CATALOG, backup: None }));
        // To the new catalog, it is as if all groups had been deleted.
        let mut books = ledger.open();
        let last_alias = Some(books.last_alias());
        for id in IDS {
            books.calls += 1;
            let call = books.calls;
            books.deletions.insert(call, Deletion { id, run: run.clone(), last_alias });
        }
        books.listed = None;
    }
}
