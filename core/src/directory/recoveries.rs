//! The files `recoveries` and `unfinished-plan`, which record the recovery plans that were applied
//! to a data directory. See `docs/internals/formats.md`.
//!
//! A directory that has applied a plan talks to no directory that the plan has lost, nor to one of
//! the plan that has not applied it: see `transport/recovered.rs`.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::identity::{delete_file, read_file, replace_file};
use crate::disk::Disk;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::message::PeerIdentity;

const FILE: &str = "recoveries";
const UNFINISHED_FILE: &str = "unfinished-plan";
const MAGIC: &[u8; 8] = b"raft-rcv";

/// What a data directory remembers of the plans that it has applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recoveries {
    /// The ids of the plans, oldest first.
    pub plans: Vec<Uuid>,
    /// The directories that were to apply the last plan. An earlier plan's are either among them,
    /// or lost, or share no group with this one.
    pub survivors: BTreeSet<PeerIdentity>,
    /// The directories that any of the plans has lost.
    pub lost: BTreeSet<PeerIdentity>,
}

impl Recoveries {
    /// Reads those of the data directory at the root of `data`.
    ///
    /// **Errors**: `Corrupted`; those of the disk.
    pub fn load(data: &dyn Disk) -> Result<Recoveries> {
        let Some(bytes) = read_file(data, FILE)? else { return Ok(Recoveries::default()) };
        Recoveries::decode(&bytes)
            .ok_or_else(|| Error::damaged(format!("{} is damaged", data.display(Path::new(FILE)))))
    }

    /// Replaces the file atomically and durably. The caller has locked the directory.
    pub(crate) fn store(&self, data: &dyn Disk) -> Result<()> {
        let mut bytes = MAGIC.to_vec();
        postcard::to_extend(self, &mut bytes)
            .map_err(|error| Error::rejected(Code::Internal, error.to_string()))?;
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        replace_file(data, Path::new(""), FILE, &bytes)
    }

    fn decode(bytes: &[u8]) -> Option<Recoveries> {
        let (body, crc) = bytes.split_last_chunk()?;
        if *crc != crc32c::crc32c(body).to_le_bytes() {
            return None;
        }
        postcard::from_bytes(body.strip_prefix(MAGIC)?).ok()
    }
}

/// The copy of a plan that a directory keeps while the plan is being applied. The node does not
/// start meanwhile, and the copy lets the operator finish even if the original is lost.
pub(crate) struct UnfinishedPlan<'a>(pub &'a dyn Disk);

impl UnfinishedPlan<'_> {
    pub(crate) fn read(&self) -> Result<Option<Vec<u8>>> {
        read_file(self.0, UNFINISHED_FILE)
    }

    /// Atomic, and durable on return.
    pub(crate) fn store(&self, plan: &[u8]) -> Result<()> {
        replace_file(self.0, Path::new(""), UNFINISHED_FILE, plan)
    }

    /// Durable on return.
    pub(crate) fn delete(&self) -> Result<()> {
        delete_file(self.0, UNFINISHED_FILE)
    }

    /// **Errors**: `InvalidArgument` if the directory has such a plan.
    pub(crate) fn check_absent(&self) -> Result<()> {
        let path = Path::new(UNFINISHED_FILE);
        let place = self.0.display(path);
        if !self.0.exists(path).map_err(|error| Error::from_io("read", &place, &error))? {
            return Ok(());
        }
        let message = format!(
            "the recovery of this directory was interrupted: finish it with `raftctl recover apply \
             {place}`"
        );
        Err(Error::rejected(Code::InvalidArgument, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    #[test]
    fn a_flipped_bit_is_reported_and_never_read_as_fewer_lost_directories() {
        let lost = [PeerIdentity { node_id: 2, incarnation: Uuid([2; 16]) }].into();
        let stored = Recoveries { plans: vec![Uuid([7; 16])], lost, ..Recoveries::default() };
        let disk = MemoryDisk::new();
        stored.store(&disk).unwrap();
        assert_eq!(Recoveries::load(&disk.crash(1)).unwrap(), stored);
        let disk = MemoryDisk::new();
        stored.store(&disk).unwrap();
        let bytes = read_file(&disk, FILE).unwrap().unwrap();
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            replace_file(&disk, Path::new(""), FILE, &damaged).unwrap();
            assert_eq!(Recoveries::load(&disk).unwrap_err().code, Code::Corrupted, "bit {bit}");
        }
    }
}
