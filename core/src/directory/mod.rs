//! A node's data directory. It records which node owns it, locks out other nodes, and has a folder
//! for each component's files.
//!
//! ```text
//! <directory>/           identity  lock  control  tmp/  log/  snapshots/
//! <log directory>/       identity  ...
//! <snapshot directory>/  identity  lock  ...
//! ```
//!
//! The log directory is `<directory>/log` and the snapshot directory `<directory>/snapshots`,
//! unless the program chose another location, such as another disk. Each then has its own lock, so
//! that two nodes never share one.
//!
//! A log on the program's file system has no lock. The file `log-file-system` then names its root.
//!
//! Both hold a copy of the identity. A missing copy means that a disk is not mounted or a folder
//! was lost. The node must not start then: with an empty log it would forget its votes. Losing the
//! snapshots loses no votes, but only an operator can distinguish that from a missing mount.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, FileSystem, LogFileSystem, Overlay, sync_name};
use crate::log::with_reserve;
use crate::options::NodeOptions;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};

pub(crate) mod control_socket;
mod identity;
mod layout;
pub(crate) mod lock;
mod log_place;
mod mark;
mod presence;
mod receipt;
mod recoveries;
mod store_place;
mod user;

pub use identity::{
    CLUSTER_BYTES_MAX, DirectoryIdentity, DirectoryOpening, FORMAT_VERSION, OPENINGS_MAX,
};
pub use layout::{DirectoryClaim, check_snapshot_owner, claim};
pub use mark::Mark;
pub(crate) use presence::Presence;
pub use receipt::{Receipt, Secret};
pub use recoveries::Recoveries;
pub(crate) use recoveries::UnfinishedPlan;
pub(crate) use store_place::StorePlace;
pub(crate) use user::check_user;

use lock::{DirectoryLock, KeptLock};

/// An open data directory. No other node, in this process or another, can open it until it is
/// released or dropped. The kernel releases it when the process exits for any reason.
pub struct Directory {
    identity: DirectoryIdentity,
    path: PathBuf,
    log_path: PathBuf,
    log_disk: Arc<dyn Disk>,
    snapshot_path: PathBuf,
    access: Access,
    /// The data directory's lock comes first. A log inside the data directory has no separate lock.
    locks: Vec<DirectoryLock>,
}

/// Where a node keeps its files.
#[derive(Clone, Copy)]
pub(crate) struct Places<'a> {
    path: &'a Path,
    log_directory: Option<&'a Path>,
    log_file_system: Option<&'a LogFileSystem>,
    snapshot_directory: Option<&'a Path>,
}

impl Places<'_> {
    pub(crate) fn of(options: &NodeOptions) -> Places<'_> {
        Places {
            path: &options.directory,
            log_directory: options.log_directory.as_deref(),
            log_file_system: options.log_file_system.as_ref(),
            snapshot_directory: options.snapshot_directory.as_deref(),
        }
    }
}

/// The mode in which a directory is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Write,
    /// Writes are kept in memory and never reach the disk.
    Read,
}

impl Access {
    fn disk(self, path: &Path) -> Arc<dyn Disk> {
        self.to(Arc::new(FileSystem::new(path.to_path_buf())))
    }

    fn to(self, disk: Arc<dyn Disk>) -> Arc<dyn Disk> {
        match self {
            Access::Write => disk,
            Access::Read => Arc::new(Overlay::new(disk)),
        }
    }

    /// Opens a folder as a disk, and adds its lock to `locks`.
    fn open(self, path: &Path, locks: &mut Vec<DirectoryLock>) -> Result<Arc<dyn Disk>> {
        match self {
            Access::Write => {
                create_folder(path)?;
                locks.push(DirectoryLock::acquire(path)?);
            }
            Access::Read => locks.extend(DirectoryLock::share(path)?),
        }
        Ok(self.disk(path))
    }
}

impl Directory {
    /// Opens the data directory at `path`, or creates one if the folder is missing or empty.
    /// Everything created, and the incremented boot counter, is durable on return.
    ///
    /// `new_incarnation` becomes the incarnation of a new directory; an existing one keeps its own.
    ///
    /// **Errors**: `DirectoryInUse`; `WrongIdentity` if it belongs to another cluster or node, or
    /// the log or snapshot directory to another data directory; `InvalidArgument` for a folder that
    /// holds something else; `NewerFormat`; `Unsupported` for an older format; `Corrupted`;
    /// `PermissionDenied`; `NoSpace`; `Io`.
    pub fn open(
        path: &Path,
        log_directory: Option<&Path>,
        snapshot_directory: Option<&Path>,
        cluster: &str,
        node_id: NodeId,
        new_incarnation: Uuid,
    ) -> Result<Directory> {
        let claim_by = DirectoryClaim { cluster, node_id, new_incarnation };
        let places = Places { path, log_directory, log_file_system: None, snapshot_directory };
        Directory::open_for(Access::Write, places, &claim_by)
    }

    pub(crate) fn open_for(
        access: Access,
        Places { path, log_directory, log_file_system, snapshot_directory }: Places<'_>,
        claim_by: &DirectoryClaim<'_>,
    ) -> Result<Directory> {
        claim_by.check()?;
        let path = absolute(path)?;
        let mut locks = Vec::new();
        // Taking the locks writes, and a directory of another format must stay as it is.
        match DirectoryIdentity::find(&*access.disk(&path)) {
            Err(error) if matches!(error.code, Code::NewerFormat | Code::Unsupported) => {
                return Err(error);
            }
            _ => {}
        }
        let data = access.open(&path, &mut locks)?;
        let chosen = |directory: Option<&Path>, name: &str| match directory {
            Some(directory) => absolute(directory),
            None => Ok(path.join(name)),
        };
        let log_path = chosen(log_directory, "log")?;
        let snapshot_path = chosen(snapshot_directory, "snapshots")?;
        // Check before creating the folders: one left behind in the data directory would make the
        // next attempt fail too.
        check_apart([("data", &path), ("log", &log_path)], "log")?;
        check_apart([("data", &path), ("snapshot", &snapshot_path)], "snapshots")?;
        check_apart([("log", &log_path), ("snapshot", &snapshot_path)], "")?;
        check_apart([("snapshot", &snapshot_path), ("log", &log_path)], "")?;
        let snapshots = access.open(&snapshot_path, &mut locks)?;
        let is_apart = without_links(&log_path) != without_links(&path.join("log"));
        let mut log = is_apart.then(|| access.open(&log_path, &mut locks)).transpose()?;
        if let Some(file_system) = log_file_system {
            log = Some(access.to(file_system.open()?));
        }
        let log_disk = log.clone().unwrap_or_else(|| access.disk(&log_path));
        if log.is_some() {
            check_only_log(&path.join("log"), &*log_disk)?;
        }
        if log_file_system.is_none() && !has_identity(&log_path)? {
            log_place::check_unrecorded(&*data)?;
        }
        let claim = || claim(&*data, log.as_deref(), &*snapshots, claim_by);
        let identity = with_reserve(&*log_disk, claim)?;
        log_place::record(&*data, log_file_system.map(LogFileSystem::root))?;
        Ok(Directory { identity, path, log_path, log_disk, snapshot_path, access, locks })
    }

    /// The disk of the log, in the directory's access mode.
    pub(crate) fn log_disk(&self) -> Arc<dyn Disk> {
        self.log_disk.clone()
    }

    /// One of its folders as a disk, in the directory's access mode.
    pub(crate) fn disk(&self, folder: &Path) -> Arc<dyn Disk> {
        self.access.disk(folder)
    }

    pub fn identity(&self) -> &DirectoryIdentity {
        &self.identity
    }

    /// Durably records this opening. Call it before communicating with any peer. Otherwise a crash
    /// could lose an opening that peers remember, and they would reject the node.
    pub fn begin_opening(&mut self, opening: DirectoryOpening) -> Result<()> {
        self.identity.begin_opening(&FileSystem::new(self.path.clone()), opening)
    }

    /// The absolute path of the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The folder for the files of the log, unless they are on the program's file system.
    pub fn log_directory(&self) -> PathBuf {
        self.log_path.clone()
    }

    /// The folder for the files of the snapshot store. It exists.
    pub fn snapshot_directory(&self) -> PathBuf {
        self.snapshot_path.clone()
    }

    /// Keeps other processes out until the result is dropped, even after `release`.
    pub(crate) fn keep_locked(&self) -> Option<KeptLock> {
        self.locks.first().map(DirectoryLock::keep)
    }

    /// Releases the directory for other nodes. Dropping does the same, but cannot report an error.
    /// Call it after all writes under the directory have finished.
    pub fn release(self) -> Result<()> {
        self.locks.into_iter().rev().try_for_each(DirectoryLock::release)
    }
}

/// Makes the path absolute, because the host program may change the current directory.
fn absolute(path: &Path) -> Result<PathBuf> {
    std::path::absolute(path).map_err(|error| {
        Error::rejected(
            Code::InvalidArgument,
            format!("'{}' cannot be the path of a data directory: {error}", path.display()),
        )
    })
}

/// Rejects the second directory if it is inside the first, where the node writes and deletes files.
/// The only exception is the first directory's folder `own`.
fn check_apart([outer, inner]: [(&str, &Path); 2], own: &str) -> Result<()> {
    let (outer_name, outer) = outer;
    let (inner_name, inner) = inner;
    let outer_path = without_links(outer);
    let inner_path = without_links(inner);
    let is_own = !own.is_empty() && inner_path == outer_path.join(own);
    if !inner_path.starts_with(&outer_path) || is_own {
        return Ok(());
    }
    let hint = match own {
        "" => "choose one elsewhere".to_string(),
        own => format!("leave it out to have the folder '{own}' there, or choose one elsewhere"),
    };
    Err(Error::rejected(
        Code::InvalidArgument,
        format!(
            "the {inner_name} directory {} lies in the {outer_name} directory {}, among files that the node writes and \
             deletes: {hint}",
            inner.display(),
            outer.display()
        ),
    ))
}

/// Rejects an external log if the data directory also has one, which was probably copied instead
/// of moved. If the option were omitted later, the node would resume from the stale log and
/// forget its votes.
fn check_only_log(own: &Path, elsewhere: &dyn Disk) -> Result<()> {
    if !has_identity(own)? {
        return Ok(());
    }
    Err(Error::rejected(
        Code::InvalidArgument,
        format!(
            "there are two logs of this node: {}, and {} (`log_directory` or `log_file_system`). Keep the one that the node used last, and rename the \
             folder of the other; if you have just copied the log, rename the first",
            own.display(),
            elsewhere.display(Path::new(""))
        ),
    ))
}

fn has_identity(folder: &Path) -> Result<bool> {
    let path = folder.join(identity::FILE);
    path.try_exists().or_else(|error| {
        Error::of_shortage(format!("cannot read {}", path.display()), &error).map_or(Ok(false), Err)
    })
}

/// Resolves symbolic links and `..` in an absolute path whose folders need not exist.
fn without_links(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => {
                resolved.pop();
            }
            name => resolved.push(name),
        }
        // This fails for a missing folder, which cannot be a link.
        if let Ok(target) = resolved.canonicalize() {
            resolved = target;
        }
    }
    resolved
}

/// Creates a folder durably, if it is missing.
fn create_folder(path: &Path) -> Result<()> {
    let disk = FileSystem::new(path.to_path_buf());
    match disk.create_dir(Path::new("")) {
        Ok(()) => {}
        Err(error) => return Err(Error::from_io("create", path.display(), &error)),
    }
    if !has_identity(path)? {
        // The folder may become a data directory now, and another program may have created it
        // without a sync.
        sync_name(path)
            .map_err(|error| Error::from_io("sync the name of", path.display(), &error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
