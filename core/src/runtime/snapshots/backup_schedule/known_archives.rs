//! Remembers, in the data directory, which archives have held backups of which groups. A node that
//! starts before the disk of its archive is mounted could not tell it from a new archive otherwise.

use std::path::Path;
use std::sync::Arc;

use crate::disk::FileSystem;
use crate::snapshot::block::BlockHash;
use crate::snapshot::DirectoryStorage;
use crate::types::charter::Generation;
use crate::types::error::Result;
use crate::types::ids::GroupId;
use crate::types::storage::Storage;

/// The record of one group and one archive.
pub(super) struct KnownArchive {
    directory: DirectoryStorage,
    name: String,
    content: String,
}

impl KnownArchive {
    /// `place` is how the archive displays its manifests, so another folder is another archive.
    pub(super) fn new(
        directory: &Path,
        group_id: GroupId,
        generation: Option<Generation>,
        place: &str,
    ) -> Result<KnownArchive> {
        let directory = DirectoryStorage::open(Arc::new(FileSystem::new(directory.into())), 0)?;
        let name = format!("archives/{group_id}-{}", BlockHash::of(place.as_bytes()));
        // A catalog may give the id to a new group, which has had no backup.
        let content = generation.map_or(place.to_string(), |it| format!("{place}\n{it}"));
        Ok(KnownArchive { directory, name, content })
    }

    pub(super) fn is_recorded(&self) -> Result<bool> {
        let mut found = Vec::new();
        Ok(self.directory.get(&self.name, &mut found)? && found == self.content.as_bytes())
    }

    pub(super) fn record(&self) -> Result<()> {
        if self.is_recorded()? {
            return Ok(());
        }
        self.directory.put(&self.name, self.content.as_bytes())?;
        self.directory.sync()
    }
}
