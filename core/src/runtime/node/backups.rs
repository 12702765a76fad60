//! The backups of one node: its calls, its schedule, and the keys that its groups use.

use std::sync::Arc;

use crate::address::without_dots;
use crate::options::NodeOptions;
use crate::os::lock::Mutex;
use crate::runtime::backup::{Archives, BackupSchedule, Backups, RestoreWaits};
use crate::runtime::calls::backup_call::{BackupCall, BackupDone};
use crate::runtime::calls::completions::Completions;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::running_groups::RunningGroups;
use crate::runtime::group_access::GroupAccess;
use crate::runtime::snapshots::program_storage::ProgramStorage;
use crate::runtime::supervisor::Lane;
use crate::security::BackupKey;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::Storage;

pub(crate) struct NodeBackups {
    backups: Arc<Backups>,
    schedule: Arc<BackupSchedule>,
    completions: Arc<Completions>,
    groups: Arc<RunningGroups>,
    options: Arc<NodeOptions>,
    /// Once they are set, they replace those in the options of every group.
    keys: Mutex<Option<Vec<BackupKey>>>,
}

impl NodeBackups {
    pub(super) fn new(
        backups: Arc<Backups>,
        completions: &Arc<Completions>,
        groups: &Arc<RunningGroups>,
        options: &Arc<NodeOptions>,
    ) -> NodeBackups {
        NodeBackups {
            schedule: BackupSchedule::new(&backups, completions),
            backups,
            completions: completions.clone(),
            groups: groups.clone(),
            options: options.clone(),
            keys: Mutex::default(),
        }
    }

    /// Continues a backup after a first linearizable `read`, which spares the archive the calls of
    /// a member that is cut off.
    pub(crate) fn back_up(
        &self,
        group: Arc<GroupHandle>,
        archive: Arc<dyn Storage>,
        reads_back: bool,
        read: Result<()>,
        done: BackupDone,
    ) {
        let read = read.and_then(|()| self.check_archive(&*archive));
        group.pending.reserve_continuation();
        let done = self.schedule.watch_manual(&group, &archive, done);
        let archive = self.archive(archive);
        let mut call = Box::new(BackupCall::new(group, self.completions.clone(), archive, done));
        call.reads_back = reads_back;
        match read {
            Ok(()) => self.backups.begin(call),
            Err(error) => call.finish(Err(error)),
        }
    }

    /// See [`Backups::on_read`].
    pub(in crate::runtime) fn on_read(&self, groups: &mut dyn GroupAccess, call: Box<BackupCall>) {
        self.backups.clone().on_read(groups, call);
    }

    /// Refuses an archive that would be lost with the data directory, or be moved away with it.
    pub(crate) fn check_archive(&self, archive: &dyn Storage) -> Result<()> {
        let directory = without_dots(&self.options.directory);
        if archive.folder().is_none_or(|folder| !without_dots(folder).starts_with(&directory)) {
            return Ok(());
        }
        let message = format!(
            "the archive is inside the data directory {}, and would be lost with it: choose a \
             folder on another host, or a bucket",
            directory.display()
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    pub(crate) fn set_keys(&self, keys: Vec<BackupKey>) {
        let mut replaced = self.keys.lock();
        for group in self.groups.all() {
            self.schedule.set_keys(&group, keys.clone());
        }
        *replaced = Some(keys);
    }

    /// Call it once the group is among the running ones, so that it misses no later keys.
    pub(super) fn give_keys(&self, group: &GroupHandle) {
        if let Some(keys) = &*self.keys.lock() {
            group.set_backup_keys(keys.clone());
        }
    }

    pub(crate) fn archives_of<'a>(&'a self, group: &'a GroupHandle) -> Archives<'a> {
        Archives::new(&self.backups, group, |archive| self.archive(archive))
    }

    /// Wraps an archive of the program, so that its calls block only for a bounded time.
    pub(crate) fn archive(&self, archive: Arc<dyn Storage>) -> Arc<dyn Storage> {
        Arc::new(ProgramStorage::new(
            archive,
            &self.backups.supervisor,
            Lane::Archive,
            &self.options,
        ))
    }

    pub(in crate::runtime) fn schedule(&self) -> &Arc<BackupSchedule> {
        &self.schedule
    }

    pub(crate) fn waits(&self) -> &RestoreWaits {
        &self.backups.waits
    }
}
