//! The calls for archives of backups, and for the storage in a directory.

use std::path::PathBuf;
use std::sync::Arc;

use libraft::backup::{self, ArchivedBackup};
use libraft::{Backup, Bytes, DirectoryStorage, GroupId, Index, Pending, Result};

use crate::thread::on_thread;

/// Which backup to find.
#[derive(Default)]
pub struct FindOptions {
    /// Considers only backups whose index is below this. 0 means no limit.
    pub before_index: Index,
    /// Also reads the whole backup, and verifies the hash of each block.
    pub verify: bool,
}

/// What an archive holds.
pub struct BackupList {
    /// The backups of all formations, by group and oldest first.
    pub backups: Vec<ArchivedBackup>,
    /// One sentence for each manifest that cannot be read.
    pub problems: Vec<String>,
}

/// Finds the newest backup of a group, if there is one. If the group was formed several times, only
/// the formation that was backed up last counts. Fails with [`Code::Corrupted`], or as the archive
/// does. By default the call has no timeout.
pub fn find_backup(
    archive: Storage,
    group_id: GroupId,
    options: FindOptions,
) -> Pending<'static, Option<Backup>> {
    let FindOptions { before_index, verify } = options;
    archive.run(move |it| backup::find(it, group_id, before_index, verify)).without_effect()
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

/// Removes the backup of a group at `index`, if it exists. Its blocks stay until `prune_backups`.
/// By default the call has no timeout.
pub fn remove_backup(archive: Storage, group_id: GroupId, index: Index) -> Pending<'static, ()> {
    archive.run(move |archive| backup::remove(archive, group_id, index))
}

/// Removes the blocks that no backup needs, and returns their number. Fails with [`Code::Busy`]
/// while a backup is in progress. By default the call has no timeout.
pub fn prune_backups(archive: Storage) -> Pending<'static, u64> {
    archive.run(|archive| backup::prune(archive, &mut |_, _| ()))
}

/// A storage for snapshots or backups: the program's own, or a directory.
#[derive(Clone)]
pub struct Storage {
    pub inner: Arc<dyn libraft::Storage>,
}

impl Storage {
    /// A storage in a directory, which is created if it does not exist.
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
