//! Writes a backup in this order: blocks, sync, manifest, sync. So a manifest never references a
//! block that could be lost in a power cut.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::archive::{block_name, Archive, Place};
use super::manifest::{BackupManifest, Origin};
use super::mark::{Mark, Work};
use super::Backup;
use crate::deliberate::{is_on, Bug};
use crate::snapshot::block::BlockHash;
use crate::snapshot::manifest::BLOCKS_MAX;
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{Block, Manifest, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// What a backup needs from the runtime.
pub(crate) trait BackupContext: Send {
    /// Fails if the backup has been cancelled. Called before each block.
    fn check_not_cancelled(&self) -> Result<()>;
    /// Seconds since the Unix epoch; 0 if unknown.
    fn unix_seconds(&self) -> u64;
}

/// A backup in progress. It keeps the hashes of all blocks in memory. If it is dropped unfinished,
/// its blocks stay in the archive, and the next backup reuses them.
pub(crate) struct BackupWriter {
    archive: Arc<dyn Storage>,
    origin: Origin,
    point: SnapshotPoint,
    /// The sequence number of this backup in the archive: see [`Place`].
    number: u64,
    context: Box<dyn BackupContext>,
    mark: Mark,
    /// The blocks that the archive has.
    present: BTreeSet<BlockHash>,
    blocks: Vec<Block>,
    stream_bytes: u64,
    written_bytes: u64,
}

impl BackupWriter {
    /// `id` identifies this call, because two backups of the same snapshot may run concurrently.
    pub(crate) fn begin(
        archive: Arc<dyn Storage>,
        id: Uuid,
        origin: Origin,
        point: SnapshotPoint,
        number: u64,
        context: Box<dyn BackupContext>,
    ) -> Result<BackupWriter> {
        Archive::new(&*archive).check_cluster(&origin.cluster)?;
        let now = context.unix_seconds();
        let mark =
            Mark::put(&*archive, Work::Backup, id, now).map_err(|error| not_written("", error))?;
        let (present, blocks, stream_bytes, written_bytes) = Default::default();
        let mut writer = BackupWriter {
            archive,
            origin,
            point,
            number,
            context,
            mark,
            present,
            blocks,
            stream_bytes,
            written_bytes,
        };
        // From here on, the mark keeps a prune from removing blocks.
        writer.present = Archive::new(&*writer.archive).blocks()?;
        Ok(writer)
    }

    /// Adds the next block of the state. Returns whether the archive has it. If not,
    /// `put` must follow.
    pub(crate) fn add(&mut self, block: Block) -> Result<bool> {
        self.context.check_not_cancelled()?;
        self.mark.renew(&*self.archive, self.context.unix_seconds())?;
        if self.blocks.len() == BLOCKS_MAX {
            let message =
                format!("a backup has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.blocks.push(block);
        self.stream_bytes += u64::from(block.bytes);
        Ok(self.present.contains(&block.hash))
    }

    /// Stores the content of a block that was added.
    pub(crate) fn put(&mut self, hash: BlockHash, content: &[u8]) -> Result<()> {
        self.put_object(&block_name(&hash), content)?;
        self.present.insert(hash);
        self.written_bytes += content.len() as u64;
        Ok(())
    }

    /// Completes the backup. It is durable on return.
    pub(crate) fn finish(mut self) -> Result<Backup> {
        if !is_on(Bug::NameBlocksBeforeTheyAreDurable) {
            self.sync()?;
        }
        let manifest = BackupManifest {
            number: self.number,
            written_bytes: self.written_bytes,
            snapshot: Manifest {
                point: self.point.clone(),
                stream_bytes: self.stream_bytes,
                blocks: Arc::new(std::mem::take(&mut self.blocks)),
            },
            origin: self.origin.clone(),
        };
        let place = Place::new(&self.origin, &self.point, self.number);
        self.check_not_overtaken(&place)?;
        Archive::new(&*self.archive).check_cluster(&self.origin.cluster)?;
        if self.mark.has_displaced_another() && !self.has_blocks_of(&manifest)? {
            let message = "a prune that was presumed dead has removed a block that the backup \
                           needs: try again";
            return Err(Error::rejected(Code::Busy, message));
        }
        self.mark.check(&*self.archive)?;
        let name = place.name();
        self.put_object(&name, &manifest.encode())?;
        self.sync()?;
        // A prune removes a stale mark before it lists the manifests. So either it has seen this
        // manifest, or the mark is gone. An overlapping backup may have returned the same manifest,
        // so it is removed only if a block is gone.
        if let Some(error) = self.mark.expiry(&*self.archive)? {
            if !self.has_blocks_of(&manifest)? {
                self.archive.remove(&name)?;
            }
            return Err(error);
        }
        Ok(manifest.backup())
    }

    fn has_blocks_of(&self, manifest: &BackupManifest) -> Result<bool> {
        let present = Archive::new(&*self.archive).blocks()?;
        Ok(manifest.snapshot.blocks.iter().all(|block| present.contains(&block.hash)))
    }

    /// Fails if another formation was backed up since the archive was listed. That one may be the
    /// successor of this one, and a restore could not tell which of the two backups is newer.
    fn check_not_overtaken(&self, own: &Place) -> Result<()> {
        let places = Archive::new(&*self.archive).places(own.group_id)?;
        if !places.iter().any(|place| place.overtakes(own)) {
            return Ok(());
        }
        let message = "another formation of the group was backed up into this archive in the \
                       meantime: try again, or use another archive";
        Err(Error::rejected(Code::Busy, message))
    }

    fn put_object(&self, name: &str, content: &[u8]) -> Result<()> {
        self.archive.put(name, content).map_err(|error| {
            let place = self.archive.display(name);
            let is_named = error.message.contains(&place);
            let place = if is_named { String::new() } else { format!("{place}: ") };
            not_written(&place, error)
        })
    }

    fn sync(&self) -> Result<()> {
        self.archive.sync().map_err(|error| not_written("the archive was not synced: ", error))
    }
}

impl Drop for BackupWriter {
    fn drop(&mut self) {
        self.mark.remove(&*self.archive);
    }
}

/// Adds the consequence and the remedy to an error from the archive.
fn not_written(place: &str, error: Error) -> Error {
    let message = format!(
        "{place}{}. There is no new backup; the next one resumes from what the archive has now",
        error.message
    );
    Error { message, ..error }
}

/// Adds the blocks that a state machine writes directly into the archive.
impl BlockSink for BackupWriter {
    fn take(&mut self, content: &[u8]) -> Result<()> {
        let block = Block::of(content);
        if !self.add(block)? {
            self.put(block.hash, content)?;
        }
        Ok(())
    }
}
