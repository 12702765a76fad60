//! `raftctl restore` and `start-empty`: tell a group that waits beside its backups how to begin.

mod begin;
mod many;

use clap::Args;
use libraft::Backup;
use libraft::backup::Archive;
use libraft::catalog::BackupSelection;
use libraft::internals::control::{ControlAnswer, ControlRequest};
use serde_json::json;

use crate::ask::{ask, group_id, view};
use crate::backups::NodeArchive;
use crate::failure::unexpected;
use crate::result::CliResult;
use crate::target::{GroupTarget, NodeTarget};
use crate::text::{age_of, explain, parse_time, print_json, shown, size, utc};
use crate::via::Via;
use begin::{begin, check_old_group_is_silent, confirm_old_cluster_is_gone};

#[derive(Args)]
pub struct RestoreArguments {
    #[command(flatten)]
    pub group: GroupTarget,
    /// All groups of the catalog that were not deleted, and all that wait on this node
    #[arg(long, conflicts_with_all = ["group", "backup", "index"])]
    pub all: bool,
    /// The name of the backup; by default the newest
    #[arg(long, value_name = "NAME")]
    pub backup: Option<String>,
    /// Stop just before this time: "2027-01-31 23:59:59" in UTC, or 2027-01-31T23:59:59.5+01:00
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "backup")]
    pub before: Option<u64>,
    /// Stop after the entry with this index
    ///
    /// It is of the newest formation, which may be of a deleted group, or of the chain of --backup.
    #[arg(long, value_name = "INDEX", conflicts_with = "before")]
    pub index: Option<u64>,
    /// Restore although the old group has added a backup since this one began to wait
    #[arg(long)]
    pub force: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
}

pub fn restore(restore: &RestoreArguments) -> CliResult<()> {
    let RestoreArguments { group, all, backup, before, index, force, yes } = restore;
    let name_in = |group_id: u64| match (backup, index) {
        (_, None) => backup.clone(),
        (Some(backup), Some(index)) => Some(format!("{backup}@{index}")),
        (None, Some(index)) => Some(format!("{group_id}@{index}")),
    };
    if *all {
        return many::all(restore);
    }
    if let Some((catalog, group_id)) = many::in_catalog(group)? {
        let selection = match name_in(group_id) {
            Some(backup) => BackupSelection::Named { group_id, backup },
            None => newest(Some(group_id), *before),
        };
        return many::one(restore, &catalog, selection);
    }
    let target = &group.target;
    let group_id = unformed_group(group)?;
    let backup = find(&target.via, group_id, name_in(group_id), *before)?;
    let name = shown(&backup.name);
    explain(target.json, &format!("Group {group_id} will begin with {name}."));
    explain(
        target.json,
        &format!("It has {}. Whatever was written later is lost.", describe(&backup)),
    );
    if let Some(warning) = passed_over(target, &backup) {
        explain(target.json, &warning);
    }
    confirm_old_cluster_is_gone(target, *yes, "restore")?;
    if !force {
        check_old_group_is_silent(target, group_id)?;
    }
    begin(target, group_id, Some(backup.name.clone()))?;
    if target.json {
        print_json(json!(backup));
    } else {
        println!("group {group_id} is restored, and serves");
    }
    Ok(())
}

/// Asks for the backup with a name, or else for the last point before a time, or the newest.
fn find(
    via: &Via,
    group_id: u64,
    backup: Option<String>,
    before_ms: Option<u64>,
) -> CliResult<Backup> {
    let request = match (backup, before_ms) {
        (None, Some(before_ms)) => ControlRequest::RestorableBefore { group_id, before_ms },
        (backup, _) => ControlRequest::Restorable { group_id, backup, before_seconds: None },
    };
    match ask(via, request)? {
        ControlAnswer::Backup(backup) => Ok(backup),
        _ => Err(unexpected().into()),
    }
}

fn newest(group_id: Option<u64>, before_ms: Option<u64>) -> BackupSelection {
    match before_ms {
        Some(before_ms) => BackupSelection::Before { group_id, before_ms },
        None => BackupSelection::Newest { group_id, before_seconds: None },
    }
}

pub fn start_empty(group: &GroupTarget, force: bool, yes: bool) -> CliResult<()> {
    let target = &group.target;
    let in_catalog = many::in_catalog(group)?;
    let (group_id, creation) = match in_catalog {
        Some((catalog, id)) => (id, Some((many::empty_group(&catalog, id)?, catalog))),
        None => (unformed_group(group)?, None),
    };
    let consequence = "Its backups stay in the archive, but will no longer be the newest";
    explain(target.json, &format!("Group {group_id} will begin without any data. {consequence}."));
    confirm_old_cluster_is_gone(target, yes, "empty")?;
    if !force {
        check_old_group_is_silent(target, group_id)?;
    }
    match creation {
        Some((request, catalog)) => {
            catalog.call(&request)?;
        }
        None => begin(target, group_id, None)?,
    }
    if target.json {
        println!("{}", json!({ "group_id": group_id }));
    } else {
        println!("group {group_id} has begun empty, and serves");
    }
    Ok(())
}

/// Spares the operator a confirmation. The node refuses a group that exists in any case.
fn unformed_group(group: &GroupTarget) -> CliResult<u64> {
    let group_id = group_id(group)?;
    match view(&group.target.via, group_id)?.status.term {
        0 => Ok(group_id),
        _ => Err(format!("group {group_id} exists, and is left as it is").into()),
    }
}

/// Says so if an older formation had gone beyond the beginning of that of `backup`. The restore
/// does not depend on this look at `backup_to`.
fn passed_over(target: &NodeTarget, backup: &Backup) -> Option<String> {
    let group_id = backup.group_id;
    let storage = NodeArchive::of_group(&target.via, group_id).ok()?;
    let formations = Archive::new(&storage).formations(group_id).ok()?;
    let chosen = formations.iter().position(|(_, it)| it.formation == backup.formation)?;
    let (first_index, _) = formations[chosen];
    let (_, older) = formations[..chosen].iter().rfind(|(_, older)| older.index > first_index)?;
    Some(format!(
        "! An older formation of group {group_id} had reached index {} at {} UTC. The chosen one \
         went on from index {first_index} or earlier, and lacks the entries in between. To restore \
         the older one, add: --group {group_id} --backup {}",
        older.index,
        utc(older.made_at_seconds),
        older.name
    ))
}

/// The size and the age of a backup.
fn describe(backup: &Backup) -> String {
    let made_at = backup.made_at_seconds;
    let age = age_of(made_at);
    let size = size(backup.bytes);
    let index = backup.index;
    format!("index {index}, made {} UTC, {age} ago, on a full backup of {size}", utc(made_at))
}
