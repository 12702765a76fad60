//! The file `marked`, which records a member's report that this data directory must not vote. See
//! `docs/internals/formats.md`.
//!
//! Only some members may know that a directory has lost votes and entries. Without the mark, the
//! node could restart while they are unreachable, and help elect a leader that lacks
//! acknowledged entries.

use std::fmt;
use std::path::Path;

use super::identity::{delete_file, read_file};
use crate::disk::{Disk, OpenMode};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;

const FILE: &str = "marked";

/// Why a data directory must not vote, and which member reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The member has seen this node with data that the directory lacks.
    RolledBack { told_by: NodeId },
    /// The member was connected to another process with a copy of this directory.
    Copied { told_by: NodeId },
    /// The member has applied a recovery plan that names this directory as lost.
    Lost { told_by: NodeId },
    /// The file exists but gives no reason: the disk was full, or the power failed
    /// during the write.
    Unreadable,
}

impl Mark {
    /// Reads the mark of the data directory at the root of `data`; `None` if it has none.
    pub fn find(data: &dyn Disk) -> Result<Option<Mark>> {
        Ok(read_file(data, FILE)?.map(|bytes| Mark::decode(&bytes).unwrap_or(Mark::Unreadable)))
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
            Mark::Copied { .. } => (
                Code::DirectoryInUse,
                "Leave the other process running, and do not start this one. If the other one is gone, this \
                 directory may lack what it acknowledged. ",
            ),
            Mark::Lost { .. } => (
                Code::WrongIdentity,
                "It may have writes that the recovered groups lack: keep a copy. ",
            ),
            Mark::RolledBack { .. } | Mark::Unreadable => (
                Code::WrongIdentity,
                "If it has served since it was put back, the other members may have different \
                 states: first see docs/runbooks/node-is-refused.md. ",
            ),
        };
        let message = format!(
            "the data directory {} is marked, and must not vote: {self}. {advice}{}. If a majority is lost for good, \
             `raftctl recover` accepts this directory as the only survivor",
            data.display(Path::new("")),
            Error::REPLACE_NODE
        );
        Error::rejected(code, message)
    }

    fn encode(self) -> String {
        match self {
            Mark::RolledBack { told_by } => format!("rolled-back {told_by}\n"),
            Mark::Copied { told_by } => format!("copied {told_by}\n"),
            Mark::Lost { told_by } => format!("lost {told_by}\n"),
            Mark::Unreadable => String::new(),
        }
    }

    fn decode(bytes: &[u8]) -> Option<Mark> {
        let text = std::str::from_utf8(bytes).ok()?;
        let (cause, told_by) = text.split_once('\n')?.0.split_once(' ')?;
        let told_by = told_by.parse().ok()?;
        match cause {
            "rolled-back" => Some(Mark::RolledBack { told_by }),
            "copied" => Some(Mark::Copied { told_by }),
            "lost" => Some(Mark::Lost { told_by }),
            _ => None,
        }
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
            Mark::Lost { told_by } => {
                write!(f, "node {told_by} reported that a recovery has named it as lost")
            }
            Mark::Unreadable => {
                f.write_str("a member reported that it was rolled back, copied or named as lost")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    #[test]
    fn a_mark_survives_a_power_cut_and_keeps_the_name_of_the_first_member() {
        let told_by = u64::MAX;
        for first in
            [Mark::RolledBack { told_by }, Mark::Copied { told_by }, Mark::Lost { told_by }]
        {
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
