//! The calls for archives of backups, and for the storage in a directory.

use std::path::PathBuf;
use std::sync::Arc;

use libraft::backup::{self, Archive};
use libraft::{Backup, BackupKey, Bytes, DirectoryStorage, GroupId, Pending, Result};

use crate::thread::on_thread;

/// Which backup to find.
#[derive(Default)]
pub struct FindOptions {
    /// Considers only backups that were made no later than this, in seconds since the Unix epoch.
    /// 0 means no limit.
    pub before_seconds: u64,
    /// Also reads the whole backup, and verifies the hash of each block.
    pub verify: bool,
    /// Finds the state after this entry instead, in the newest formation, even of a deleted
    /// group. Fails with [`Code::NotFound`] if that lacks it. 0 means no such entry.
    pub index: u64,
    /// The group's option of this name.
    pub backup_key: String,
}

/// What an archive holds.
pub struct BackupList {
    /// The backups of all formations, by group and oldest first.
    pub backups: Vec<Backup>,
    /// One sentence for each manifest that cannot be read.
    pub problems: Vec<String>,
}

/// Finds the newest backup of a group, if there is one. Those of a group that a catalog has deleted
/// do not count. Fails with [`Code::Corrupted`], or as the archive does. By default the call has no
/// timeout.
pub fn find_backup(
    archive: Storage,
    group_id: GroupId,
    options: FindOptions,
) -> Pending<'static, Option<Backup>> {
    let FindOptions { before_seconds, verify, index, backup_key } = options;
    let find = move |storage: &dyn libraft::Storage| {
        let keys = BackupKey::parse_list(&backup_key)?;
        let archive = Archive::new(storage).with_keys(&keys);
        let found = match index {
            0 => archive.newest(group_id, Some(before_seconds).filter(|it| *it > 0))?,
            _ => Some(archive.describe(&format!("{group_id}@{index}"))?),
        };
        if verify && let Some(backup) = &found {
            archive.verify_backup(&backup.name)?;
        }
        Ok(found)
    };
    archive.run(find).without_effect()
}

/// Lists all backups in an archive. By default the call has no timeout.
pub fn list_backups(archive: Storage) -> Pending<'static, BackupList> {
    archive.run(backup::list).without_effect().map(|listed| {
        let mut list = BackupList { backups: Vec::new(), problems: Vec::new() };
        for backup in listed? {
            match backup {
                Ok(backup) => list.backups.push(backup),
                Err(error) => list.problems.push(error.message),
            }
        }
        Ok(list)
    })
}

/// Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id for all
/// of its chains. Fails with [`Code::NotFound`] if there are none. By default the call has no
/// timeout.
pub fn remove_backups(archive: Storage, folder: String) -> Pending<'static, ()> {
    archive.run(move |storage| Archive::new(storage).remove(&folder))
}

/// A storage for snapshots or backups: the program's own, or a directory.
#[derive(Clone)]
pub struct Storage {
    pub inner: Arc<dyn libraft::Storage>,
}

impl Storage {
    /// A storage in a directory, which is created when it is first used.
    #[doc(hidden)]
    pub fn open_directory(directory: PathBuf) -> Result<Storage> {
        Ok(Storage { inner: Arc::new(DirectoryStorage::at(directory)?) })
    }

    /// Stores an object atomically.
    #[doc(hidden)]
    pub fn put(self, name: String, content: Bytes) -> Pending<'static, ()> {
        self.run(move |storage| storage.put(&name, &content))
    }

    /// The content of an object, if it exists.
    #[doc(hidden)]
    pub fn get(self, name: String) -> Pending<'static, Option<Bytes>> {
        let mut content = Vec::new();
        self.run(move |storage| Ok(storage.get(&name, &mut content)?.then(|| content.into())))
    }

    /// Removes an object, if it exists.
    #[doc(hidden)]
    pub fn remove(self, name: String) -> Pending<'static, ()> {
        self.run(move |storage| storage.remove(&name))
    }

    /// All names that begin with `prefix`.
    #[doc(hidden)]
    pub fn list(self, prefix: String) -> Pending<'static, Vec<String>> {
        self.run(move |storage| storage.list(&prefix))
    }

    /// Makes all earlier puts and removals durable.
    #[doc(hidden)]
    pub fn sync(self) -> Pending<'static, ()> {
        self.run(|storage| storage.sync())
    }

    fn run<T: Send + 'static>(
        self,
        work: impl FnOnce(&dyn libraft::Storage) -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        on_thread("the storage is still working", move || work(&*self.inner))
    }
}
