//! Creates and opens a data directory. A crash at any step leaves a directory that can be opened.

use std::io;
use std::path::Path;

use super::identity::{CLUSTER_BYTES_MAX, DirectoryIdentity, FILE, FORMAT_VERSION, NEW_FILE};
use crate::deliberate::{Bug, is_on};
use crate::disk::Disk;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};

/// The node that wants to open a data directory.
#[derive(Clone, Copy, Debug)]
pub struct DirectoryClaim<'a> {
    pub cluster: &'a str,
    pub node_id: NodeId,
    /// The incarnation for a directory that has to be created.
    pub new_incarnation: Uuid,
}

/// Opens or creates the data directory at the root of `data`. The snapshot directory is the root of
/// `snapshots`. The log directory is the root of `log`, or else the folder `log` in the data
/// directory. Both may be inside the data directory, and the caller has locked all of them. Returns
/// the identity with the boot counter of this opening.
///
/// Nothing is written until every directory is known to belong to this node or to be unclaimed.
pub fn claim(
    data: &dyn Disk,
    log: Option<&dyn Disk>,
    snapshots: &dyn Disk,
    claim: &DirectoryClaim<'_>,
) -> Result<DirectoryIdentity> {
    claim.check()?;
    let root = Path::new("");
    let parts = [
        match log {
            Some(log) => SeparateFolder { name: "log", if_lost: LOG_LOST, disk: log, folder: root },
            None => SeparateFolder {
                name: "log",
                if_lost: LOG_LOST,
                disk: data,
                folder: Path::new("log"),
            },
        },
        SeparateFolder { name: "snapshot", if_lost: SNAPSHOTS_LOST, disk: snapshots, folder: root },
    ];
    let stored = DirectoryIdentity::load(data, root)?;
    match &stored {
        Some(identity) => claim.check_owns(identity, data)?,
        None => check_unclaimed(data, root, &["log", "snapshots", "tmp"])?,
    }
    let mut identity = stored.clone().unwrap_or_else(|| claim.new_identity());
    let mut unmarked = Vec::new();
    for part in &parts {
        if !part.is_marked(&identity, data)? {
            unmarked.push(part);
        }
    }

    create_folders(data, log.is_none())?;
    if stored.is_none() {
        identity.store(data, root)?;
    }
    for part in unmarked {
        identity.store(part.disk, part.folder)?;
    }
    if stored.is_none() || !is_on(Bug::KeepTheBootCounter) {
        identity.boot_counter += 1;
    }
    identity.store(data, root)?;
    Ok(identity)
}

/// Checks that the snapshot directory of a running node is still the one that it has claimed.
pub fn check_snapshot_owner(snapshots: &dyn Disk, identity: &DirectoryIdentity) -> Result<()> {
    const COPY: &str = "copy the file of that name from the data directory into it, as the user that runs the node";
    let what = match DirectoryIdentity::load(snapshots, Path::new("")) {
        Ok(Some(owner)) if is_same(&owner, identity) => return Ok(()),
        Ok(Some(DirectoryIdentity { node_id, cluster, incarnation, .. })) => format!(
            "belongs to node {node_id} of cluster '{}' (incarnation {incarnation}): mount the \
             right disk. If the directory is the right one, {COPY}",
            cluster.escape_debug()
        ),
        Ok(None) => format!(
            "has vanished from its directory: check that its disk is mounted. If the content of \
             that directory is lost, create it if need be, and {COPY}"
        ),
        Err(error) if error.code == Code::Corrupted => {
            format!("is damaged: if its directory is the right one, {COPY}")
        }
        Err(error) => return Err(error),
    };
    let file = snapshots.display(Path::new(FILE));
    let risk = "An in-memory state may have no other copy until the node is healthy again";
    Err(Error::rejected(Code::Io, format!("{file} {what}. {risk}")))
}

fn is_same(one: &DirectoryIdentity, other: &DirectoryIdentity) -> bool {
    (&one.cluster, one.node_id, one.incarnation)
        == (&other.cluster, other.node_id, other.incarnation)
}

const LOG_LOST: [&str; 2] =
    ["the node must not vote, because it has lost its votes and entries", Error::REPLACE_NODE];
/// This repair is not automatic. If the disk were merely unmounted, the node would write snapshots
/// that a later mount hides, and compact log entries that the older snapshots need.
const SNAPSHOTS_LOST: [&str; 2] = [
    "the log still has the node's votes and entries: copy the file 'identity' from the data directory into the snapshot directory, as the user that runs the node",
    "A group that needs a lost snapshot then gets the state from another member; if none has it, restore a backup",
];

/// A folder that may be on another disk than the data directory, and carries a copy of
/// its identity.
struct SeparateFolder<'a> {
    name: &'a str,
    /// The consequence of losing its content, and the remedy.
    if_lost: [&'a str; 2],
    disk: &'a dyn Disk,
    folder: &'a Path,
}

impl SeparateFolder<'_> {
    /// Whether the folder holds its copy of the identity. Fails if a copy that should exist is
    /// missing, or if the folder holds another identity.
    fn is_marked(&self, identity: &DirectoryIdentity, data: &dyn Disk) -> Result<bool> {
        match DirectoryIdentity::load(self.disk, self.folder)? {
            Some(owner) => self.check_owner(&owner, identity, data).map(|()| true),
            // The boot counter exceeds 0 only after every part got its copy, so this one was lost.
            None if identity.boot_counter > 0 => Err(self.missing()),
            None => check_unclaimed(self.disk, self.folder, &[]).map(|()| false),
        }
    }

    fn check_owner(
        &self,
        owner: &DirectoryIdentity,
        identity: &DirectoryIdentity,
        data: &dyn Disk,
    ) -> Result<()> {
        if is_same(identity, owner) {
            return Ok(());
        }
        Err(Error::rejected(
            Code::WrongIdentity,
            format!(
                "the {} directory {} belongs to node {} of cluster '{}' (incarnation {}), and the \
                 data directory {} to node {} of cluster '{}' (incarnation {}): give each data \
                 directory its own. If the data directory was wiped on purpose, and its groups have a leader without \
                 this node, empty the {} directory too; else delete nothing",
                self.name,
                self.disk.display(self.folder),
                owner.node_id,
                owner.cluster.escape_debug(),
                owner.incarnation,
                data.display(Path::new("")),
                identity.node_id,
                identity.cluster.escape_debug(),
                identity.incarnation,
                self.name
            ),
        ))
    }

    fn missing(&self) -> Error {
        Error::rejected(
            Code::WrongIdentity,
            format!(
                "the {} directory {} does not hold what this node wrote there: check that its disk \
                 is mounted; if the directory was changed, move its content along; give `raftctl` \
                 the `--{}-directory` that the node has. If the content is lost, {}. {}",
                self.name,
                self.disk.display(self.folder),
                self.name,
                self.if_lost[0],
                self.if_lost[1]
            ),
        )
    }
}

impl DirectoryClaim<'_> {
    pub(super) fn check(&self) -> Result<()> {
        let wrong = |what| Err(Error::rejected(Code::InvalidArgument, what));
        if self.cluster.is_empty() || self.cluster.len() > CLUSTER_BYTES_MAX {
            return wrong(format!(
                "the name of a cluster has 1 to {CLUSTER_BYTES_MAX} bytes, and this one {}",
                self.cluster.len()
            ));
        }
        if self.node_id == 0 {
            return wrong("the node id is 0: choose a number from 1 on, and keep it".to_string());
        }
        if self.new_incarnation.is_nil() {
            return wrong("the new incarnation is all zeroes: pass a random one".to_string());
        }
        Ok(())
    }

    fn new_identity(&self) -> DirectoryIdentity {
        DirectoryIdentity {
            cluster: self.cluster.to_string(),
            node_id: self.node_id,
            incarnation: self.new_incarnation,
            boot_counter: 0,
            format_version: FORMAT_VERSION,
            openings: Vec::new(),
        }
    }

    fn check_owns(&self, identity: &DirectoryIdentity, data: &dyn Disk) -> Result<()> {
        if identity.cluster == self.cluster && identity.node_id == self.node_id {
            return Ok(());
        }
        Err(Error::rejected(
            Code::WrongIdentity,
            format!(
                "the data directory {} belongs to node {} of cluster '{}', and was opened as \
                 node {} of cluster '{}': open it as what it is, or choose another directory",
                data.display(Path::new("")),
                identity.node_id,
                identity.cluster.escape_debug(),
                self.node_id,
                self.cluster.escape_debug()
            ),
        ))
    }
}

/// Rejects a folder that has no identity but holds more than an interrupted creation leaves behind.
/// Otherwise its `tmp` would be emptied, and a log that lost its identity would be treated as the
/// log of a new node, which forgets its votes. The folders in `made` may exist: the log and the
/// snapshots are checked separately.
fn check_unclaimed(disk: &dyn Disk, folder: &Path, made: &[&str]) -> Result<()> {
    let list = |path: &Path| match disk.list(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(Error::from_io("list", disk.display(path), &error)),
        Ok(names) => Ok(names),
    };
    let mut foreign = None;
    for name in list(folder)? {
        if name == "tmp" && made.contains(&"tmp") {
            foreign = list(&folder.join(&name))?.first().map(|inner| format!("tmp/{inner}"));
        } else if !["lock", "lost+found", NEW_FILE].contains(&name.as_str())
            && !made.contains(&name.as_str())
            && !name.starts_with('.')
        {
            foreign = Some(name);
        }
        if foreign.is_some() {
            break;
        }
    }
    let Some(name) = foreign else { return Ok(()) };
    Err(Error::rejected(
        Code::InvalidArgument,
        format!(
            "{} has no identity but is not empty, it holds '{name}': choose an empty directory. If \
             this is the data of a node whose file 'identity' was lost, it must not vote. {}",
            disk.display(folder),
            Error::REPLACE_NODE
        ),
    ))
}

/// Creates the folders of a data directory, durably, and empties `tmp`.
fn create_folders(data: &dyn Disk, has_log: bool) -> Result<()> {
    let tmp = Path::new("tmp");
    if data.exists(tmp).map_err(|error| Error::from_io("read", data.display(tmp), &error))? {
        data.delete_dir(tmp).map_err(|error| Error::from_io("empty", data.display(tmp), &error))?;
    }
    for folder in [tmp, Path::new("log")].into_iter().take(1 + usize::from(has_log)) {
        data.create_dir(folder)
            .map_err(|error| Error::from_io("create", data.display(folder), &error))?;
    }
    let root = Path::new("");
    data.sync_dir(root).map_err(|error| Error::from_io("sync", data.display(root), &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::memory::MemoryDisk;

    fn claim_as(
        data: &MemoryDisk,
        snapshots: &MemoryDisk,
        incarnation: u8,
    ) -> Result<DirectoryIdentity> {
        let new_incarnation = Uuid([incarnation; 16]);
        claim(
            data,
            None,
            snapshots,
            &DirectoryClaim { cluster: "orders", node_id: 7, new_incarnation },
        )
    }

    #[test]
    fn a_power_cut_at_any_step_of_the_making_leaves_a_directory_that_opens() {
        for seed in 0..16 {
            for step in 0.. {
                let data = MemoryDisk::new();
                let snapshots = MemoryDisk::new();
                // Even steps stop the data disk, and odd steps the snapshot disk.
                let disk = if step % 2 == 0 { &data } else { &snapshots };
                disk.stop_after(step / 2);
                let made = claim_as(&data, &snapshots, 1);
                let data = data.crash(seed);
                let snapshots = snapshots.crash(seed + 1);
                let opened = claim_as(&data, &snapshots, 2)
                    .unwrap_or_else(|error| panic!("seed {seed}, step {step}: {error}"));
                if let Ok(made) = &made {
                    assert_eq!(opened.incarnation, made.incarnation, "seed {seed}, step {step}");
                    assert_eq!(opened.boot_counter, 2, "seed {seed}, step {step}");
                    if step > 40 {
                        break;
                    }
                }
            }
        }
    }

    #[test]
    fn a_boot_counter_is_never_given_out_twice_whenever_the_power_is_cut() {
        for seed in 0..16 {
            for step in 0.. {
                let data = MemoryDisk::new();
                let snapshots = MemoryDisk::new();
                claim_as(&data, &snapshots, 1).unwrap();
                data.stop_after(step);
                let second = claim_as(&data, &snapshots, 2);
                let third = claim_as(&data.crash(seed), &snapshots.crash(seed), 3).unwrap();
                assert_eq!(third.incarnation, Uuid([1; 16]));
                match second {
                    Ok(second) => {
                        assert_eq!((second.boot_counter, third.boot_counter), (2, 3));
                        break;
                    }
                    Err(_) => assert!((2..=3).contains(&third.boot_counter)),
                }
            }
        }
    }

    #[test]
    fn a_full_disk_says_so_and_the_directory_opens_when_there_is_space() {
        let data = MemoryDisk::new();
        let snapshots = MemoryDisk::new();
        data.set_capacity(Some(10));
        assert_eq!(claim_as(&data, &snapshots, 1).unwrap_err().code, Code::NoSpace);
        data.set_capacity(None);
        assert_eq!(claim_as(&data, &snapshots, 2).unwrap().boot_counter, 1);
    }
}
