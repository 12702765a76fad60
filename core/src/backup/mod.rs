//! Backups: copies of a group's state in an archive, which can be any [`Storage`](crate::Storage).
//!
//! [`Group::backup`](crate::Group::backup) makes one while the group runs, and the option
//! `backup_to` does so on a schedule. [`Archive`], [`list`] and [`verify`] work without a node.
//! See `docs/operations/backups.md` for usage.
//!
//! An archive consists of *chains*. A chain is a folder with one full backup of one group, and its
//! *increments*, which are the entries that followed. It needs nothing outside it, and is only ever
//! deleted whole. So those who write and those who delete need neither a lock nor a clock.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::types::ids::{GroupId, Index, Term, Uuid};

mod archive;
mod baseline;
mod compression;
mod increment;
mod listing;
mod manifest;
mod names;
mod objects;
mod point;
mod retention;
#[cfg(test)]
mod tests;
mod time;
mod verification;
mod writer;

pub use archive::{Archive, BackupSpan};
pub(crate) use baseline::BackupBaseline;
pub(crate) use increment::{ChainTip, Extension};
pub(crate) use listing::ArchiveListing;
pub(crate) use manifest::{BackupManifest, BackupOrigin};
pub(crate) use names::{BackupChain, BackupPath, ROOT, is_acknowledgement};
pub(crate) use objects::read_ahead;
pub(crate) use point::RestorePoint;
pub(crate) use retention::{Retention, VerificationCache};
pub use verification::{list, verify};
pub(crate) use writer::{BackupWriter, confirm};

/// Fails if the work has been cancelled. It is called before each block.
pub(crate) type Proceed<'a> = &'a dyn Fn() -> crate::types::error::Result<()>;

/// A backup of a group. If it is encrypted and was listed without its key, only the fields that its
/// name reveals are set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Backup {
    /// The group's id.
    pub group_id: GroupId,
    /// The index of the last entry that the state includes.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The `data` with which a catalog has created the group.
    pub data: Bytes,
    /// The length of the state in bytes, as of the full backup of its chain.
    pub bytes: u64,
    /// The bytes of the state or the entries that were written for it, after compression. 0 if
    /// nothing was applied since an earlier backup; [`Group::backup`](crate::Group::backup) then
    /// returns that backup.
    pub written_bytes: u64,
    /// Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the
    /// state after that entry. The folder is a group's id, or any longer part of a name.
    pub name: String,
    /// The folder of its chain: a full backup and its increments, which are removed together.
    pub chain: String,
    /// The name of the cluster.
    pub cluster: String,
    /// The formation of the group: see [`GroupStatus`](crate::GroupStatus).
    pub formation: Uuid,
    /// The group's generation; 0 unless a catalog has created it.
    pub generation: u64,
    /// How many voters the group had.
    pub voters: u64,
    /// The version of the state machine.
    pub machine_version: u64,
    /// When it was made, in seconds since the Unix epoch; 0 if unknown.
    pub made_at_seconds: u64,
    /// Whether a catalog has deleted this generation of the group since.
    pub is_deleted: bool,
}

impl Backup {
    /// What its name says.
    fn named(path: BackupPath) -> Backup {
        Backup {
            group_id: path.chain.group_id,
            index: path.index,
            term: 0,
            data: Bytes::new(),
            bytes: 0,
            written_bytes: 0,
            name: path.to_string(),
            chain: path.chain.to_string(),
            cluster: String::new(),
            formation: path.chain.formation,
            generation: path.chain.generation(),
            voters: 0,
            machine_version: 0,
            made_at_seconds: path.made_at_seconds,
            is_deleted: false,
        }
    }
}
