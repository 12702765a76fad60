//! Works out what a restore of the catalog's groups has to do. That changes nothing: `raftctl`
//! shows it, and then creates each group from its backup.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::agent::Agent;
use super::archive::of_cluster;
use super::group::{GroupSpec, MEMBERS_MAX};
use super::state::GroupRecord;
use crate::backup::Backup;
use crate::os::lock::Mutex;
use crate::store::waiting::join_all;
use crate::{Code, Error, GroupId, Result};

/// How many groups are looked up in the archive at a time.
const LOOKUPS_MAX: usize = 8;

/// Which backups a restore is to use.
#[derive(Debug, Serialize, Deserialize)]
pub enum BackupSelection {
    /// The newest of one group or of all, optionally before a Unix time.
    Newest { group_id: Option<GroupId>, before_seconds: Option<u64> },
    /// This one, also if the group was deleted.
    Named { group_id: GroupId, backup: String },
    /// Like `Newest`, with the time in milliseconds.
    Before { group_id: Option<GroupId>, before_ms: u64 },
}

impl BackupSelection {
    /// `None` for all groups.
    fn group_id(&self) -> Option<GroupId> {
        match *self {
            BackupSelection::Named { group_id, .. } => Some(group_id),
            BackupSelection::Newest { group_id, .. } | BackupSelection::Before { group_id, .. } => {
                group_id
            }
        }
    }

    fn before_ms(&self) -> Option<u64> {
        match *self {
            BackupSelection::Named { .. } => None,
            BackupSelection::Newest { before_seconds, .. } => {
                Some(before_seconds?.saturating_mul(1000))
            }
            BackupSelection::Before { before_ms, .. } => Some(before_ms),
        }
    }
}

/// What a restore does about a group id.
#[derive(Debug, Serialize, Deserialize)]
pub enum RestoreAction {
    /// It creates the group from this backup.
    Restore(GroupSpec, Box<Backup>),
    /// It waits for the group, which an earlier restore has created.
    Begun(GroupSpec),
    /// Nothing: the group exists.
    Exists,
    /// Nothing: there is no backup, or the group was deleted.
    NoBackup,
    /// Nothing: all backups are later than the time that was selected.
    OnlyLater,
    /// Nothing: no catalog has created the group.
    Ordinary,
    /// The group should be restored, but cannot be.
    Fails(Error),
    /// Nothing, unless the group is named: its backups precede a later group, which was deleted.
    Leftover,
}

impl Agent {
    /// Sorted by id.
    pub async fn plan_restore(
        &self,
        selection: BackupSelection,
    ) -> Result<Vec<(GroupId, RestoreAction)>> {
        self.read().await?;
        self.check_only_catalog().await?;
        let mut ids = BTreeSet::new();
        match selection.group_id() {
            Some(group_id) => ids.extend([group_id]),
            None => {
                ids.extend(self.with_archive(|archive| archive.groups()).await?);
                ids.extend(self.applied.state().records().map(|(group_id, _)| group_id));
            }
        }
        let ids = Mutex::new(ids);
        let actions = Mutex::new(BTreeMap::new());
        let next = || ids.lock().pop_first();
        let look_up = |_| async {
            while let Some(group_id) = next() {
                let action = self
                    .action_for(group_id, &selection)
                    .await
                    .unwrap_or_else(RestoreAction::Fails);
                actions.lock().insert(group_id, action);
            }
        };
        join_all((0..LOOKUPS_MAX).map(look_up)).await;
        let mut actions = Vec::from_iter(std::mem::take(&mut *actions.lock()));
        let availabilities = self.availabilities()?;
        let mut planner = self.planner(availabilities, &self.work.lock());
        for (_, action) in &mut actions {
            if let RestoreAction::Restore(spec, backup) = action {
                spec.members = planner.choose((backup.voters as usize).clamp(1, MEMBERS_MAX));
            }
        }
        Ok(actions)
    }

    async fn action_for(
        &self,
        group_id: GroupId,
        selection: &BackupSelection,
    ) -> Result<RestoreAction> {
        let record = self.applied.state().record(group_id).cloned();
        if let Some(record) = record.as_ref().filter(|it| !it.is_lost()) {
            return self.action_for_record(group_id, record, selection).await;
        }
        let backup = match *selection {
            BackupSelection::Named { ref backup, .. } => {
                let name = backup.clone();
                let backup = self.with_archive(move |archive| archive.describe(&name)).await?;
                if backup.group_id != group_id {
                    let message = format!(
                        "that backup is of group {}. To clone it, use `raftctl create --backup`",
                        backup.group_id
                    );
                    return Err(Error::rejected(Code::InvalidArgument, message));
                }
                backup
            }
            _ => {
                let archived = self.archived_group(group_id).await?;
                match self.newest(group_id, selection.before_ms()).await? {
                    Some(backup) if backup.generation == 0 => return Ok(RestoreAction::Ordinary),
                    Some(_) if archived.are_leftovers && selection.group_id().is_none() => {
                        return Ok(RestoreAction::Leftover);
                    }
                    Some(backup) if archived.has_backups => backup,
                    _ if archived.has_backups => return Ok(RestoreAction::OnlyLater),
                    _ if record.is_none() => return Ok(RestoreAction::NoBackup),
                    _ => {
                        let message = "it is lost, and has no backup: `raftctl delete-group` \
                                       frees its id";
                        return Err(Error::rejected(Code::NotFound, message));
                    }
                }
            }
        };
        let backup = of_cluster(backup, &self.node.identity().cluster)?;
        self.check_unused(group_id).await?;
        let spec = GroupSpec::new(group_id, []).with_backup(&backup.name);
        Ok(RestoreAction::Restore(spec, Box::new(backup)))
    }

    async fn newest(&self, group_id: GroupId, before_ms: Option<u64>) -> Result<Option<Backup>> {
        let now_ms = self.scheduler.unix_time().as_millis() as u64;
        let find = self.with_archive(move |archive| match before_ms {
            Some(before_ms) => archive.before(group_id, before_ms, now_ms),
            None => archive.newest(group_id, None),
        });
        find.await
    }

    /// A restore that has begun counts as this one, unless another backup is asked for.
    async fn action_for_record(
        &self,
        group_id: GroupId,
        record: &GroupRecord,
        selection: &BackupSelection,
    ) -> Result<RestoreAction> {
        let begun = &record.charter.backup;
        if !record.is_forming() || begun.is_empty() {
            self.check_has_replica(group_id, record).await?;
            return Ok(RestoreAction::Exists);
        }
        let is_selected = match *selection {
            BackupSelection::Named { ref backup, .. } => backup == begun,
            _ if selection.before_ms().is_none() => true,
            _ => {
                let newest = self.newest(group_id, selection.before_ms());
                newest.await?.is_some_and(|backup| backup.name == *begun)
            }
        };
        if is_selected {
            return Ok(RestoreAction::Begun(
                GroupSpec::new(group_id, record.member_ids()).with_backup(begun),
            ));
        }
        let message = format!(
            "it is being restored from {begun}. To use another backup, run `raftctl delete-group \
             {group_id}`, and then `raftctl restore --group {group_id}` with --backup or --index"
        );
        Err(Error::rejected(Code::GroupExists, message))
    }
}
