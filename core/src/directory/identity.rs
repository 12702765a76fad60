//! The file `identity`, which records the node that a data directory belongs to. See
//! `docs/internals/formats.md`.

use std::io;
use std::path::Path;

use crate::disk::{Disk, OpenMode};
use crate::log::{Lsn, StoreOwner};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};

/// The version of the directory, and of all its files, that this library writes and reads.
pub const FORMAT_VERSION: u32 = 2;
/// The maximum length of a cluster name in bytes.
pub const CLUSTER_BYTES_MAX: usize = 128;

pub(crate) const FILE: &str = "identity";
/// The name of a new identity while it is being written. A crash may leave this file behind.
pub(super) const NEW_FILE: &str = "identity.new";
const MAGIC: &[u8; 8] = b"raft-idn";
/// Magic, version, node id, boot counter, incarnation, length of the cluster's name.
const FIXED_BYTES: usize = 8 + 4 + 8 + 8 + 16 + 2;
const OPENING_BYTES: usize = 16;
/// The number of openings that an identity retains.
pub const OPENINGS_MAX: usize = 64;
const CRC_BYTES: usize = 4;
/// Larger than this version needs: a newer version may add fields, and its file should be reported
/// as newer rather than damaged.
const FILE_BYTES_MAX: usize = 4096;
/// The limit on a file that is read whole. The largest is a recovery plan.
const READ_BYTES_MAX: u64 = 1 << 30;

/// One opening of a data directory. Peers remember the newest one, which lets them detect a
/// directory that was rolled back to an older copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DirectoryOpening {
    /// A random number, so that two copies of a directory differ once both were opened.
    pub number: u64,
    /// The position in the journal at which the opening began.
    pub position: Lsn,
}

/// Which node a data directory belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryIdentity {
    pub cluster: String,
    pub node_id: NodeId,
    /// Identifies this directory. A node whose directory was wiped comes back with
    /// another incarnation.
    pub incarnation: Uuid,
    /// How many times the directory was opened, including this time; 0 while it is being created.
    pub boot_counter: u64,
    pub format_version: u32,
    /// The last [`OPENINGS_MAX`] openings, oldest first.
    pub openings: Vec<DirectoryOpening>,
}

impl DirectoryIdentity {
    /// Reads the identity of the data directory at the root of `disk`; `None` if there is none.
    pub fn find(disk: &dyn Disk) -> Result<Option<DirectoryIdentity>> {
        DirectoryIdentity::load(disk, Path::new(""))
    }

    /// Reads the identity in a folder; `None` if there is none.
    pub(super) fn load(disk: &dyn Disk, folder: &Path) -> Result<Option<DirectoryIdentity>> {
        let path = &folder.join(FILE);
        let place = disk.display(path);
        let failed = |error| Error::from_io("read", &place, &error);
        if !disk.exists(path).map_err(failed)? {
            return Ok(None);
        }
        let file = disk.open(path, OpenMode::Read).map_err(failed)?;
        let mut bytes = vec![0; FILE_BYTES_MAX + 1];
        let mut length = 0;
        while length < bytes.len() {
            match file.read_at(&mut bytes[length..], length as u64).map_err(failed)? {
                0 => break,
                count => length += count,
            }
        }
        DirectoryIdentity::decode(&bytes[..length], &place).map(Some)
    }

    /// This node, as a checkpoint store of the program records it.
    pub fn store_owner(&self) -> StoreOwner {
        let DirectoryIdentity { cluster, node_id, incarnation, .. } = self;
        StoreOwner { cluster: cluster.clone(), node_id: *node_id, incarnation: *incarnation }
    }

    /// Durably records an opening of the directory on `data`. Call it before communicating
    /// with any peer.
    pub fn begin_opening(&mut self, data: &dyn Disk, opening: DirectoryOpening) -> Result<()> {
        if self.openings.len() == OPENINGS_MAX {
            self.openings.remove(0);
        }
        self.openings.push(opening);
        self.store(data, Path::new(""))
    }

    /// Writes the identity into a folder, replacing the old one atomically and durably.
    pub(super) fn store(&self, disk: &dyn Disk, folder: &Path) -> Result<()> {
        replace_file(disk, folder, FILE, &self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(FIXED_BYTES + self.cluster.len() + CRC_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&self.format_version.to_le_bytes());
        bytes.extend_from_slice(&self.node_id.to_le_bytes());
        bytes.extend_from_slice(&self.boot_counter.to_le_bytes());
        bytes.extend_from_slice(&self.incarnation.0);
        bytes.extend_from_slice(&(self.cluster.len() as u16).to_le_bytes());
        bytes.extend_from_slice(self.cluster.as_bytes());
        for opening in &self.openings {
            bytes.extend_from_slice(&opening.number.to_le_bytes());
            bytes.extend_from_slice(&opening.position.to_le_bytes());
        }
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8], place: &str) -> Result<DirectoryIdentity> {
        let damaged = |offset: usize, what: &str| {
            Error::rejected(
                Code::Corrupted,
                format!(
                    "{place} is damaged at offset {offset}: {what}. Without its identity a node \
                     must not vote. {}",
                    Error::REPLACE_NODE
                ),
            )
        };
        if bytes.len() < FIXED_BYTES + CRC_BYTES || bytes.len() > FILE_BYTES_MAX {
            return Err(damaged(bytes.len(), "it ends at the wrong place"));
        }
        if &bytes[..8] != MAGIC {
            return Err(damaged(0, "it does not begin with the header of an identity file"));
        }
        // The checksum is the last four bytes in every version, so that a newer file can be
        // distinguished from a damaged one.
        let (body, crc) = bytes.split_at(bytes.len() - CRC_BYTES);
        if crc != crc32c::crc32c(body).to_le_bytes() {
            return Err(damaged(body.len(), "the checksum does not match"));
        }
        let format_version = u32::from_le_bytes(array(body, 8));
        if format_version > FORMAT_VERSION {
            return Err(Error::rejected(
                Code::NewerFormat,
                format!(
                    "{place} has format version {format_version}, and this libraft reads up to \
                     {FORMAT_VERSION}: use the newer libraft that wrote it"
                ),
            ));
        }
        if format_version < FORMAT_VERSION {
            return Err(Error::rejected(
                Code::Unsupported,
                format!(
                    "{place} has the older format version {format_version}, and this libraft reads \
                     only {FORMAT_VERSION}: use the libraft that wrote it to copy the data into a \
                     new cluster"
                ),
            ));
        }
        let cluster_bytes = u16::from_le_bytes(array(body, FIXED_BYTES - 2)) as usize;
        let (cluster, openings) = body[FIXED_BYTES..]
            .split_at_checked(cluster_bytes)
            .filter(|(_, openings)| openings.len() % OPENING_BYTES == 0)
            .ok_or_else(|| damaged(FIXED_BYTES - 2, "the length of the cluster's name is wrong"))?;
        let cluster = std::str::from_utf8(cluster)
            .map_err(|_| damaged(FIXED_BYTES, "the cluster's name is not UTF-8"))?;
        let opening = |bytes: &[u8; OPENING_BYTES]| DirectoryOpening {
            number: u64::from_le_bytes(array(bytes, 0)),
            position: u64::from_le_bytes(array(bytes, 8)),
        };
        Ok(DirectoryIdentity {
            cluster: cluster.to_string(),
            node_id: u64::from_le_bytes(array(body, 12)),
            boot_counter: u64::from_le_bytes(array(body, 20)),
            incarnation: Uuid(array(body, 28)),
            format_version,
            openings: openings.as_chunks().0.iter().map(opening).collect(),
        })
    }
}

/// The content of a file at the root of `disk`; `None` if it does not exist.
pub(super) fn read_file(disk: &dyn Disk, name: &str) -> Result<Option<Vec<u8>>> {
    let path = Path::new(name);
    let read = || {
        let file = disk.open(path, OpenMode::Read)?;
        let length = file.len()?;
        if length > READ_BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut bytes = vec![0; length as usize];
        let count = file.read_at(&mut bytes, 0)?;
        bytes.truncate(count);
        io::Result::Ok(bytes)
    };
    match read() {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::from_io("read", disk.display(path), &error)),
    }
}

/// Replaces a file atomically and durably, via `<name>.new`.
pub(super) fn replace_file(disk: &dyn Disk, folder: &Path, name: &str, bytes: &[u8]) -> Result<()> {
    let new = folder.join(format!("{name}.new"));
    let place = disk.display(&new);
    let failed = |error| Error::from_io("write", &place, &error);
    if disk.exists(&new).map_err(failed)? {
        disk.delete(&new).map_err(failed)?;
    }
    let file = disk.open(&new, OpenMode::CreateNew).map_err(failed)?;
    file.write_at(bytes, 0).map_err(failed)?;
    file.sync().map_err(failed)?;
    disk.rename(&new, &folder.join(name)).map_err(failed)?;
    disk.sync_dir(folder).map_err(failed)
}

/// Deletes a file at the root of `disk` durably, if it exists.
pub(super) fn delete_file(disk: &dyn Disk, name: &str) -> Result<()> {
    let path = Path::new(name);
    let failed = |error| Error::from_io("delete", disk.display(path), &error);
    if disk.exists(path).map_err(failed)? {
        disk.delete(path).map_err(failed)?;
    }
    disk.sync_dir(Path::new("")).map_err(failed)
}

/// The `N` bytes at `offset`. The caller has checked the bounds.
fn array<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[offset..offset + N]);
    array
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> DirectoryIdentity {
        DirectoryIdentity {
            cluster: "orders".to_string(),
            node_id: 7,
            incarnation: Uuid([9; 16]),
            boot_counter: 3,
            format_version: FORMAT_VERSION,
            openings: vec![
                DirectoryOpening { number: 5, position: 0 },
                DirectoryOpening { number: 6, position: 70 },
            ],
        }
    }

    #[test]
    fn an_identity_comes_back_as_it_was_written() {
        assert_eq!(
            DirectoryIdentity::decode(&identity().encode(), "identity").unwrap(),
            identity()
        );
    }

    #[test]
    fn a_flipped_bit_anywhere_in_an_identity_is_found() {
        let bytes = identity().encode();
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let error = DirectoryIdentity::decode(&damaged, "/data/identity").unwrap_err();
            assert_eq!(error.code, Code::Corrupted, "bit {bit}");
            assert!(error.message.contains("/data/identity is damaged at offset"), "{error}");
        }
    }

    #[test]
    fn a_cut_or_lengthened_identity_is_found() {
        let mut bytes = identity().encode();
        for length in 0..bytes.len() {
            assert_eq!(
                DirectoryIdentity::decode(&bytes[..length], "").unwrap_err().code,
                Code::Corrupted
            );
        }
        bytes.push(0);
        assert_eq!(DirectoryIdentity::decode(&bytes, "").unwrap_err().code, Code::Corrupted);
        bytes.resize(FILE_BYTES_MAX + 1, 0);
        assert_eq!(DirectoryIdentity::decode(&bytes, "").unwrap_err().code, Code::Corrupted);
    }

    #[test]
    fn an_identity_of_a_newer_format_is_recognised_whatever_it_holds() {
        let mut bytes = identity().encode();
        bytes[8] = FORMAT_VERSION as u8 + 1;
        bytes.truncate(bytes.len() - CRC_BYTES);
        bytes.extend_from_slice(b"fields of the future");
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        let error = DirectoryIdentity::decode(&bytes, "/data/identity").unwrap_err();
        assert_eq!(error.code, Code::NewerFormat);
        assert!(error.message.contains("format version 3"), "{error}");
    }
}
