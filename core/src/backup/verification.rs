//! Lists and verifies a whole archive.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::first_gap;
use super::listing::ArchiveListing;
use super::names::{BackupChain, BackupPath};
use super::point::ending_at;
use super::{Archive, Backup};
use crate::os::memory::Buffer;
use crate::snapshot::Block;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::Storage;

/// Like [`Archive::list`], without a key.
pub fn list(archive: &dyn Storage) -> Result<Vec<Result<Backup>>> {
    Archive::new(archive).list()
}

/// Like [`Archive::verify`], for an archive that needs no key.
pub fn verify(archive: &dyn Storage, progress: &mut dyn FnMut(u64, u64)) -> Result<Vec<Error>> {
    Archive::new(archive).verify(progress)
}

/// The blocks that a chain needs, each with the first backup that does.
type NeededBlocks = BTreeMap<(BlockHash, u32), BackupPath>;

impl Archive<'_> {
    /// Lists all backups, by group and oldest first. A manifest that is damaged, or has lost its
    /// name, is an error in the list.
    pub fn list(&self) -> Result<Vec<Result<Backup>>> {
        Ok(self.listings()?.values().flat_map(|listing| self.describe_all(listing)).collect())
    }

    /// Reads each block that a backup needs once, and verifies its hash. Returns an error for each
    /// gap, each damaged, renamed or missing object and each chain whose key is missing, and one if
    /// there is no backup. So an empty list means that there are backups, and that each can be
    /// restored. Calls `progress` with the bytes read and the total. Backups that are made or
    /// removed meanwhile are left out. An outage of the storage fails the call.
    pub fn verify(&self, progress: &mut dyn FnMut(u64, u64)) -> Result<Vec<Error>> {
        let listings = self.listings()?;
        let strays = listings.values().flat_map(ArchiveListing::strays);
        let mut damage: Vec<Error> = strays.map(|name| self.stray(name)).collect();
        let mut chains = BTreeMap::<BackupChain, (NeededBlocks, Vec<Error>)>::new();
        for listing in listings.values() {
            for chain in BTreeSet::from_iter(listing.paths().map(|path| path.chain)) {
                chains.insert(chain, self.read_manifests(listing, chain)?);
            }
        }
        if chains.is_empty() {
            damage.push(Error::rejected(Code::Corrupted, "the archive has no backup"));
        }
        let needed = chains.values().flat_map(|(blocks, _)| blocks.keys());
        let all = needed.map(|(_, bytes)| u64::from(*bytes)).sum();
        let mut content = Buffer::default();
        let mut read = 0;
        for (chain, (blocks, mut errors)) in chains {
            for ((hash, bytes), path) in blocks {
                let block = Block { hash, bytes };
                let objects = self.objects(chain)?;
                let mut get = || objects.read_stored_block(&block, None, &mut content);
                match get() {
                    Err(it) if objects.is_unusable(&it, &mut get) => {
                        errors.push(ending_before(it, path))
                    }
                    read => read?,
                }
                read += u64::from(bytes);
                progress(read, all);
            }
            // A chain that is being removed has lost its manifests before any block.
            if !errors.is_empty() && self.listing(chain)?.paths().next().is_some() {
                damage.append(&mut errors);
            }
        }
        Ok(damage)
    }

    fn read_manifests(
        &self,
        listing: &ArchiveListing,
        chain: BackupChain,
    ) -> Result<(NeededBlocks, Vec<Error>)> {
        let mut blocks = NeededBlocks::new();
        let objects = match self.objects(chain) {
            Ok(objects) => objects,
            Err(error) => return Ok((blocks, vec![error])),
        };
        let mut errors = Vec::from_iter(first_gap(listing, chain));
        for path in listing.manifests(chain) {
            let read = || objects.manifest(path);
            match read() {
                Ok(manifest) => {
                    for block in manifest.stored_blocks() {
                        blocks.entry((block.hash, block.bytes)).or_insert(path);
                    }
                }
                Err(error) if error.code == Code::NotFound => {}
                Err(error)
                    if error.code == Code::NewerFormat || objects.is_unusable(&error, read) =>
                {
                    errors.push(ending_before(error, path));
                }
                Err(error) => return Err(error),
            }
        }
        Ok((blocks, errors))
    }
}

fn ending_before(error: Error, path: BackupPath) -> Error {
    match path.after {
        Some(after) => ending_at(error, path.chain, after),
        None => error,
    }
}
