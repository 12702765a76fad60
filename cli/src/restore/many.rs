//! `raftctl restore --all`, and the groups of a catalog. What is due follows from the catalog, the
//! archive and the groups that wait, so a command that is repeated does what is left.

use std::collections::BTreeMap;

use libraft::catalog::{BackupSelection, CatalogRequest, GroupSpec, RestoreAction};
use libraft::{Backup, Code};
use serde_json::json;

use super::begin::{begin, check_old_group_is_silent, confirm_old_cluster_is_gone, waiting};
use super::{RestoreArguments, find, newest, passed_over};
use crate::ask::each_group;
use crate::batch;
use crate::catalog::client::CatalogClient;
use crate::catalog::short_data;
use crate::failure::CheckResult;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{age_of, explain, listed, shown, size, some_of, table, utc};

/// How many groups are restored at a time.
const CONCURRENCY: usize = 64;

/// What a restore does, and what it leaves.
#[derive(Default)]
struct RestorePlan {
    due: Vec<DueRestore>,
    /// Those of `due` that the program has started, and whose backup an earlier restore has chosen.
    chosen: Vec<u64>,
    existing: Vec<u64>,
    /// Those of `existing` that the program has started, and that began without a backup.
    begun_empty: Vec<u64>,
    only_later: Vec<u64>,
    deleted: Vec<u64>,
    /// Their backups precede a later group with the id, which was deleted.
    leftover: Vec<u64>,
    /// No catalog has created these, and they do not run on this node.
    elsewhere: Vec<u64>,
    failures: BTreeMap<u64, String>,
}

/// A group that is to be restored.
struct DueRestore {
    group_id: u64,
    /// `None` if an earlier restore has chosen it.
    backup: Option<Backup>,
    /// `None` for a group that the program has started itself.
    request: Option<CatalogRequest>,
    members: Vec<u64>,
    data: String,
}

/// Restores all groups of the catalog, if there is one, and those of this node that have not
/// formed.
pub fn all(restore: &RestoreArguments) -> CliResult<()> {
    let target = &restore.group.target;
    let catalog = CatalogClient::find(&target.via)?;
    let mut plan = match &catalog {
        Some(catalog) => RestorePlan::of(catalog, newest(None, restore.before))?,
        None => RestorePlan::default(),
    };
    let catalog_id =
        catalog.as_ref().map(CatalogClient::id_and_evictions).transpose()?.map(|it| it.0);
    for running in each_group(&target.via)? {
        let running = running?;
        let group_id = running.status.group_id;
        if running.generation != 0 || Some(group_id) == catalog_id {
            continue;
        }
        plan.elsewhere.retain(|other| *other != group_id);
        plan.only_later.retain(|other| *other != group_id);
        if running.status.term != 0 {
            plan.existing.push(group_id);
            if !running.status.has_predecessor {
                plan.begun_empty.push(group_id);
            }
            continue;
        }
        let (chosen, _) = waiting(target, group_id)?;
        if chosen.is_some() {
            plan.chosen.push(group_id);
        }
        match find(&target.via, group_id, chosen, restore.before) {
            Ok(backup) => plan.due.push(DueRestore::of_program(group_id, backup)),
            Err(error) => {
                plan.failures.insert(group_id, error.to_string());
            }
        }
    }
    plan.run(restore, catalog.as_ref())
}

/// The catalog and the id, unless the target is a group that the program has started itself.
pub fn in_catalog(group: &GroupTarget) -> CliResult<Option<(CatalogClient, u64)>> {
    let via = &group.target.via;
    let Some(catalog) = CatalogClient::find(via)? else { return Ok(None) };
    let group_id = group
        .group
        .ok_or("this node has a catalog: name a group with --group, or restore --all")?;
    for running in each_group(via)? {
        let running = running?;
        if running.status.group_id == group_id && running.generation == 0 {
            return Ok(None);
        }
    }
    Ok(Some((catalog, group_id)))
}

/// Restores the group that `selection` names.
pub fn one(
    restore: &RestoreArguments,
    catalog: &CatalogClient,
    selection: BackupSelection,
) -> CliResult<()> {
    let plan = RestorePlan::of(catalog, selection)?;
    let why = if !plan.due.is_empty() || !plan.failures.is_empty() {
        return plan.run(restore, Some(catalog));
    } else if !plan.existing.is_empty() {
        "the group exists, and is left as it is"
    } else if !plan.only_later.is_empty() {
        "all backups of the group are later than that"
    } else if !plan.elsewhere.is_empty() {
        "it is not of the catalog: use one of its initial members"
    } else {
        "the group has no backup, or was deleted: --backup takes any of `backups list`"
    };
    Err(why.into())
}

/// The request that creates a group as its newest backup describes it, but without the state.
pub fn empty_group(catalog: &CatalogClient, group_id: u64) -> CliResult<CatalogRequest> {
    let newest = BackupSelection::Newest { group_id: Some(group_id), before_seconds: None };
    let spec = match catalog.plan_restore(newest)?.pop() {
        Some((_, RestoreAction::Restore(spec, backup))) => GroupSpec {
            backup: String::new(),
            data: backup.data,
            machine_version: backup.machine_version,
            ..spec
        },
        Some((_, RestoreAction::Exists | RestoreAction::Begun(_))) => {
            return Err(format!("group {group_id} exists, and is left as it is").into());
        }
        Some((_, RestoreAction::Fails(error))) if error.code == Code::GroupExists => {
            return Err(error.into());
        }
        _ => {
            let why = format!("no usable backup describes group {group_id}");
            return Err(format!("{why}: use `raftctl create --empty`").into());
        }
    };
    Ok(CatalogRequest::Override(spec))
}

impl DueRestore {
    fn of_program(group_id: u64, backup: Backup) -> DueRestore {
        let backup = Some(backup);
        DueRestore { group_id, backup, request: None, members: Vec::new(), data: String::new() }
    }

    fn of_catalog(
        spec: GroupSpec,
        backup: Option<Backup>,
        request: fn(GroupSpec) -> CatalogRequest,
    ) -> DueRestore {
        DueRestore {
            group_id: spec.group_id,
            members: spec.members.clone(),
            data: backup.as_ref().map(|it| short_data(&it.data)).unwrap_or_default(),
            backup,
            request: Some(request(spec)),
        }
    }

    fn row(&self) -> Vec<String> {
        let [made, age, index, size] = match self.backup {
            None => ["already begun", "-", "-", "-"].map(str::to_string),
            Some(Backup { made_at_seconds, index, bytes, .. }) => {
                [utc(made_at_seconds), age_of(made_at_seconds), index.to_string(), size(bytes)]
            }
        };
        let voters = listed(&self.members);
        vec![self.group_id.to_string(), made, age, index, size, voters, self.data.clone()]
    }

    fn gets_fewer_voters(&self) -> bool {
        let voters = self.members.len() as u64;
        self.request.is_some() && self.backup.as_ref().is_some_and(|it| voters < it.voters)
    }

    /// Returns when the group serves.
    fn restore(
        &self,
        restore: &RestoreArguments,
        catalog: Option<&CatalogClient>,
    ) -> CliResult<()> {
        let target = &restore.group.target;
        if !restore.force && self.backup.is_some() {
            check_old_group_is_silent(target, self.group_id)?;
        }
        if let Some((request, catalog)) = self.request.as_ref().zip(catalog) {
            return catalog.call(request).map(drop);
        }
        // Without a name, the group would begin empty.
        let backup = self.backup.as_ref().ok_or("no backup is chosen")?;
        begin(target, self.group_id, Some(backup.name.clone()))
    }
}

impl RestorePlan {
    fn of(catalog: &CatalogClient, selection: BackupSelection) -> CliResult<RestorePlan> {
        let request = match selection {
            BackupSelection::Named { .. } => CatalogRequest::Override,
            _ => CatalogRequest::Restore,
        };
        let mut plan = RestorePlan::default();
        for (group_id, action) in catalog.plan_restore(selection)? {
            match action {
                RestoreAction::Restore(spec, backup) => {
                    plan.due.push(DueRestore::of_catalog(spec, Some(*backup), request));
                }
                RestoreAction::Begun(spec) => {
                    plan.due.push(DueRestore::of_catalog(spec, None, CatalogRequest::Restore));
                }
                RestoreAction::Exists => plan.existing.push(group_id),
                RestoreAction::NoBackup => plan.deleted.push(group_id),
                RestoreAction::Leftover => plan.leftover.push(group_id),
                RestoreAction::OnlyLater => plan.only_later.push(group_id),
                RestoreAction::Ordinary => plan.elsewhere.push(group_id),
                RestoreAction::Fails(error) => {
                    plan.failures.insert(group_id, shown(&error.message));
                }
            }
        }
        Ok(plan)
    }

    fn run(mut self, restore: &RestoreArguments, catalog: Option<&CatalogClient>) -> CliResult<()> {
        let target = &restore.group.target;
        self.describe(|line| explain(target.json, line));
        for warning in self.due.iter().filter_map(|due| passed_over(target, due.backup.as_ref()?)) {
            explain(target.json, &warning);
        }
        if !self.due.is_empty() {
            confirm_old_cluster_is_gone(target, restore.yes, "restore")?;
        }
        let restored = self.carry_out(restore, catalog)?;
        let verdict = self.verdict(restored.len());
        let RestorePlan { existing, only_later, deleted, leftover, elsewhere, failures, .. } = self;
        if target.json {
            let failed = failures.iter().map(|(id, why)| json!({ "group_id": id, "message": why }));
            let summary = json!({
                "restored": restored,
                "existing": existing,
                "only_later": only_later,
                "deleted": deleted,
                "leftover": leftover,
                "elsewhere": elsewhere,
                "failed": Vec::from_iter(failed),
            });
            println!("{summary}");
        } else if let Some(verdict) = verdict {
            println!("{verdict}");
        }
        if failures.is_empty() {
            return Ok(());
        }
        let failed = some_of(&Vec::from_iter(failures.into_keys()));
        let advice = "Repair the causes above, and repeat the command. If a backup is damaged, \
                      choose an older one with --group and --before";
        Err(CheckResult(format!("the groups {failed} are not restored. {advice}")).into())
    }

    /// What the command has achieved. `None` if its failures say all.
    fn verdict(&self, restored_count: usize) -> Option<String> {
        Some(match restored_count {
            1 => "1 group is restored, and serves".to_string(),
            2.. => format!("{restored_count} groups are restored, and serve"),
            _ if !self.failures.is_empty() => return None,
            _ if !self.begun_empty.is_empty() => format!(
                "nothing is left to restore, but the groups {} began without a backup. A group \
                 waits for its backups only if it starts on empty directories with `backup_to` \
                 set: see docs/operations/backups.md",
                some_of(&self.begun_empty)
            ),
            _ if !self.existing.is_empty() => "nothing is left to restore".to_string(),
            _ => "nothing was restored: `backup_to` has no backup that is due here".to_string(),
        })
    }

    fn describe(&self, say: impl Fn(&str)) {
        if !self.due.is_empty() {
            let header = ["GROUP", "BACKUP (UTC)", "AGE", "INDEX", "FULL SIZE", "VOTERS", "DATA"];
            let mut rows = vec![header.map(str::to_string).to_vec()];
            rows.extend(self.due.iter().map(DueRestore::row));
            say(&table(&rows));
            say("These groups begin with their backups. Whatever was written later is lost.");
        }
        let fewer = self.due.iter().filter(|due| due.gets_fewer_voters());
        let fewer: Vec<u64> = fewer.map(|due| due.group_id).collect();
        let remarks = [
            (&fewer, "Fewer voters than before, since the catalog has no more nodes"),
            (&self.chosen, "Already begun with the backup that is shown (--group chooses another)"),
            (&self.existing, "Left as they are, since they exist"),
            (&self.only_later, "Left out, since their backups are later, or of a deleted group"),
            (&self.deleted, "Left out, since they were deleted (--backup restores such a group)"),
            (&self.leftover, "Left out, since a later group was deleted (--group restores these)"),
            (&self.elsewhere, "Not of the catalog, so repeat this on their initial members"),
        ];
        for (ids, remark) in remarks.into_iter().filter(|(ids, _)| !ids.is_empty()) {
            say(&format!("{remark}: {}.", some_of(ids)));
        }
        for (group_id, why) in &self.failures {
            say(&format!("Group {group_id} cannot be restored: {why}."));
        }
    }

    /// Returns the groups that serve now. One that fails stops no other.
    fn carry_out(
        &mut self,
        restore: &RestoreArguments,
        catalog: Option<&CatalogClient>,
    ) -> CliResult<Vec<u64>> {
        let work = |due: &DueRestore| match due.restore(restore, catalog) {
            Ok(()) => Ok("restored".to_string()),
            Err(error) => Err(error.to_string()),
        };
        let failures = batch::with_progress(&self.due, CONCURRENCY, |due| due.group_id, work)?;
        let mut restored = Vec::from_iter(self.due.iter().map(|due| due.group_id));
        restored.retain(|group_id| !failures.contains_key(group_id));
        restored.sort_unstable();
        self.failures.extend(failures);
        Ok(restored)
    }
}
