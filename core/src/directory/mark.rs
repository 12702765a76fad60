//! The file `marked`, which records a member's report that this data directory must not vote. See
//! `docs/format.md`.
//!
//! Only some members may know that a directory has lost votes and entries. Without the mark, the
//! node could restart while they are unreachable, and help elect a leader that lacks
//! acknowledged entries.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::Path;

use super::identity::delete_file;
use crate::disk::{Disk, OpenMode};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};

const FILE: &str = "marked";
/// How much of the file is read. It suffices for the lines of 25,000 recovered groups.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a data directory must not vote, and which member reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The member has seen this node with data that the directory lacks.
    RolledBack { told_by: NodeId },
    /// The member was connected to another process with a copy of this directory.
    Copied { told_by: NodeId },
    /// The file exists but gives no reason: the disk was full, or the power failed
    /// during the write.
    Unreadable,
}

impl Mark {
    /// Reads the mark of the data directory at the root of `data`; `None` if it has none.
    pub fn find(data: &dyn Disk) -> Result<Option<Mark>> {
        Ok(read(data)?.map(|text| Mark::decode(&text).unwrap_or(Mark::Unreadable)))
    }

    /// The groups that were recovered since the directory was marked.
    pub fn recovered_groups(data: &dyn Disk) -> Result<BTreeSet<GroupId>> {
        let group =
            |line: &str| line.strip_prefix("group ")?.strip_suffix(" recovered")?.parse().ok();
        Ok(read(data)?.unwrap_or_default().lines().filter_map(group).collect())
    }

    /// Durably adds a group to the recovered ones. The directory is marked, and the caller has
    /// locked it.
    pub fn record_recovery(data: &dyn Disk, group_id: GroupId) -> Result<()> {
        let path = Path::new(FILE);
        let append = || {
            let file = data.open(path, OpenMode::ReadWrite)?;
            // The preceding line may be torn.
            file.write_at(format!("\ngroup {group_id} recovered\n").as_bytes(), file.len()?)?;
            file.sync()
        };
        append().map_err(|error| Error::from_io("write", data.display(path), &error))
    }

    /// Marks the directory durably. An existing mark is left unchanged.
    pub fn store(self, data: &dyn Disk) -> Result<()> {
        let path = Path::new(FILE);
        let failed = |error| Error::from_io("write", data.display(path), &error);
        if !data.exists(path).map_err(failed)? {
            let file = data.open(path, OpenMode::CreateNew).map_err(failed)?;
            // The file's existence is the mark, so a directory on a full disk can be marked too.
            let _ = file.write_at(self.encode().as_bytes(), 0).and_then(|()| file.sync());
        }
        data.sync_dir(Path::new("")).map_err(failed)
    }

    /// Removes the mark durably, if there is one. The caller has locked the directory.
    pub fn lift(data: &dyn Disk) -> Result<()> {
        delete_file(data, FILE)
    }

    /// The error that stops the node and fails every later start.
    pub fn refusal(self, data: &dyn Disk) -> Error {
        let (code, advice) = match self {
            Mark::Copied { .. } => {
                (Code::DirectoryInUse, "Leave the other process running, and do not start this one. If the other one is gone, this \
                 directory may lack what it acknowledged. ")
            }
            Mark::RolledBack { .. } | Mark::Unreadable => (
                Code::WrongIdentity,
                "If it has served since it was put back, the other members may have different \
                 states: first see \"When a directory is marked\" in docs/operations.md. ",
            ),
        };
        let message = format!(
            "the data directory {} is marked, and must not vote: {self}. {advice}{}. If a majority is lost for good, \
             `raftctl recover` accepts this directory",
            data.display(Path::new("")),
            Error::REPLACE_NODE
        );
        Error::rejected(code, message)
    }

    fn encode(self) -> String {
        match self {
            Mark::RolledBack { told_by } => format!("rolled-back {told_by}\n"),
            Mark::Copied { told_by } => format!("copied {told_by}\n"),
            Mark::Unreadable => String::new(),
        }
    }

    fn decode(text: &str) -> Option<Mark> {
        let (cause, told_by) = text.split_once('\n')?.0.split_once(' ')?;
        let told_by = told_by.parse().ok()?;
        match cause {
            "rolled-back" => Some(Mark::RolledBack { told_by }),
            "copied" => Some(Mark::Copied { told_by }),
            _ => None,
        }
    }
}

/// The content of the file; `None` if the directory is not marked.
fn read(data: &dyn Disk) -> Result<Option<String>> {
    let path = Path::new(FILE);
    let read = || {
        let file = data.open(path, OpenMode::Read)?;
        let mut bytes = vec![0; file.len()?.min(FILE_BYTES_MAX) as usize];
        let count = file.read_at(&mut bytes, 0)?;
        io::Result::Ok(String::from_utf8_lossy(&bytes[..count]).into_owned())
    };
    match read() {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::from_io("read", data.display(path), &error)),
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mark::RolledBack { told_by } => write!(
                f,
                "node {told_by} reported that it was rolled back: it is an older copy, or its \
                 disk lost what was written"
            ),
            Mark::Copied { told_by } => {
                write!(f, "node {told_by} reported that another process runs with a copy of it")
            }
            Mark::Unreadable => f.write_str("a member reported that it was rolled back or copied"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    #[test]
    fn a_mark_survives_a_power_cut_and_keeps_the_name_of_the_first_member() {
        for first in [Mark::RolledBack { told_by: 3 }, Mark::Copied { told_by: u64::MAX }] {
            for seed in 0..16 {
                let disk = MemoryDisk::new();
                first.store(&disk).unwrap();
                let disk = disk.crash(seed);
                Mark::RolledBack { told_by: 9 }.store(&disk).unwrap();
                assert_eq!(Mark::find(&disk).unwrap(), Some(first));
                Mark::lift(&disk).unwrap();
                assert_eq!(Mark::find(&disk.crash(seed)).unwrap(), None);
            }
        }
    }

    #[test]
    fn a_directory_on_a_full_disk_is_marked_too() {
        let disk = MemoryDisk::new();
        disk.set_capacity(Some(0));
        Mark::RolledBack { told_by: 3 }.store(&disk).unwrap();
        assert_eq!(Mark::find(&disk.crash(1)).unwrap(), Some(Mark::Unreadable));
    }
}
