//! Receipts: statements of how far a data directory's journal was durable, authenticated with the
//! file `secret`. See `docs/internals/formats.md`.
//!
//! A peer keeps a node's latest receipt, and presents it if the node returns with less data. An
//! old copy of a directory does not know the members that joined later, but it can verify its
//! own receipts.

use std::fmt;
use std::io;
use std::path::Path;

use super::identity::{DirectoryOpening, delete_file, replace_file};
use crate::disk::{Disk, OpenMode};
use crate::types::error::{Error, Result};

const FILE: &str = "secret";
const SECRET_BYTES: usize = blake3::KEY_LEN;
const TAG_BYTES: usize = 16;
/// The number of the opening, the position, and the tag.
const RECEIPT_BYTES: usize = 8 + 8 + TAG_BYTES;

/// Attests that the journal was durable up to a position during an opening.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt([u8; RECEIPT_BYTES]);

impl Receipt {
    /// `None` unless there are exactly 32 bytes.
    pub fn from_slice(bytes: &[u8]) -> Option<Receipt> {
        bytes.try_into().ok().map(Receipt)
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// The key of a directory's receipts. It never leaves the node.
#[derive(Clone)]
pub struct Secret([u8; SECRET_BYTES]);

impl Secret {
    /// `random` must come from the operating system.
    pub fn new(random: [u8; SECRET_BYTES]) -> Secret {
        Secret(random)
    }

    /// Reads the secret of the data directory at the root of `data`. If there is none, stores
    /// `fresh` durably and returns that.
    pub(crate) fn load_or_store(data: &dyn Disk, fresh: Secret) -> Result<Secret> {
        let path = Path::new(FILE);
        let mut bytes = [0; SECRET_BYTES];
        match data.open(path, OpenMode::Read).and_then(|file| file.read_at(&mut bytes, 0)) {
            Ok(SECRET_BYTES) => Ok(Secret(bytes)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(Error::from_io("read", data.display(path), &error))
            }
            _ => replace_file(data, Path::new(""), FILE, &fresh.0).map(|()| fresh),
        }
    }

    /// Durably invalidates all receipts of a directory. The caller has locked it.
    pub(crate) fn revoke(data: &dyn Disk) -> Result<()> {
        delete_file(data, FILE)
    }

    pub fn issue(&self, reached: DirectoryOpening) -> Receipt {
        let mut bytes = [0; RECEIPT_BYTES];
        let (statement, tag) = bytes.split_at_mut(RECEIPT_BYTES - TAG_BYTES);
        statement[..8].copy_from_slice(&reached.number.to_le_bytes());
        statement[8..].copy_from_slice(&reached.position.to_le_bytes());
        tag.copy_from_slice(&blake3::keyed_hash(&self.0, statement).as_bytes()[..TAG_BYTES]);
        Receipt(bytes)
    }

    /// The opening and position that a receipt states, if it was issued with this secret.
    pub fn verify(&self, receipt: &Receipt) -> Option<DirectoryOpening> {
        let (number, rest) = receipt.0.split_first_chunk()?;
        let number = *number;
        let position = *rest.first_chunk()?;
        let reached = DirectoryOpening {
            number: u64::from_le_bytes(number),
            position: u64::from_le_bytes(position),
        };
        // Hashes are compared in constant time.
        (blake3::Hash::from(self.issue(reached).0) == receipt.0).then_some(reached)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    const REACHED: DirectoryOpening = DirectoryOpening { number: 7, position: 500 };

    #[test]
    fn a_receipt_with_any_changed_bit_is_invalid() {
        let secret = Secret([1; SECRET_BYTES]);
        let receipt = secret.issue(REACHED);
        assert_eq!(secret.verify(&receipt), Some(REACHED));
        for bit in 0..RECEIPT_BYTES * 8 {
            let mut forged = receipt;
            forged.0[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(secret.verify(&forged), None, "bit {bit}");
        }
    }

    #[test]
    fn receipts_stay_valid_across_power_cuts_until_they_are_revoked() {
        let open = |disk: &MemoryDisk, fresh| {
            Secret::load_or_store(disk, Secret([fresh; SECRET_BYTES])).unwrap()
        };
        for seed in 0..16 {
            let disk = MemoryDisk::new();
            let receipt = open(&disk, 1).issue(REACHED);
            let disk = disk.crash(seed);
            assert_eq!(open(&disk, 2).verify(&receipt), Some(REACHED));
            Secret::revoke(&disk).unwrap();
            assert_eq!(open(&disk.crash(seed), 3).verify(&receipt), None);
        }
    }
}
