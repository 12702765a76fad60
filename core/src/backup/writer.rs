//! Writes a backup in this order: blocks, sync, manifest, sync. So a manifest never references a
//! block that could be lost in a power cut.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::archive::{block_name, Archive, Place};
use super::candidates::Candidates;
use super::claim::Claim;
use super::manifest::{BackupManifest, Origin};
use super::mark::{list_marks, Mark, Work};
use super::pending::{put_with_draft, Removal};
use super::Backup;
use crate::deliberate::{is_on, Bug};
use crate::os::lock::Mutex;
use crate::replica::Membership;
use crate::snapshot::block::BlockHash;
use crate::snapshot::manifest::BLOCKS_MAX;
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{Block, Manifest, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// How often a backup lists the marks while a prune is removing a block that it needs. The prune
/// makes four more calls for that.
const REMOVAL_LISTINGS_MAX: usize = 32;

/// What a backup or a prune needs from the runtime.
pub(crate) trait BackupContext: Send {
    /// Fails if the backup has been cancelled. Called before each block.
    fn check_not_cancelled(&self) -> Result<()>;
    /// Seconds since the Unix epoch; 0 if unknown.
    fn unix_seconds(&self) -> u64;
    /// Waits for some milliseconds.
    fn pause(&self) {}
    /// Whether the group has `backup_to`.
    fn has_schedule(&self) -> bool {
        false
    }
}

/// What the schedule has prepared for a backup.
#[derive(Clone)]
pub(crate) struct ScheduledBackup {
    /// Written before the state is saved, so that no prune can make that work useless.
    pub(crate) mark: Arc<Mutex<Mark>>,
    /// The blocks to write again, although the archive lists them.
    pub(crate) damaged: BTreeSet<BlockHash>,
    /// The group's newest backup, if it is of this formation.
    pub(crate) previous: Option<BackupManifest>,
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
    mark: Arc<Mutex<Mark>>,
    scheduled: Option<ScheduledBackup>,
    /// The blocks that may be removed at any moment.
    removals: Vec<Removal>,
    /// Those of the prunes in progress.
    candidates: Vec<Candidates>,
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
        scheduled: Option<ScheduledBackup>,
    ) -> Result<BackupWriter> {
        Archive::new(&*archive).check_cluster(&origin.cluster)?;
        let mark = match &scheduled {
            Some(scheduled) => scheduled.mark.clone(),
            None => {
                let mark = Mark::put(&*archive, Work::Backup, id, &|| context.unix_seconds());
                Arc::new(Mutex::new(mark.map_err(|error| not_written("", error))?))
            }
        };
        let (present, blocks, stream_bytes, written_bytes) = Default::default();
        let removals = mark.lock().take_removals();
        let candidates = mark.lock().take_candidates();
        let mut writer = BackupWriter {
            archive,
            origin,
            point,
            number,
            context,
            mark,
            scheduled,
            removals,
            candidates,
            present,
            blocks,
            stream_bytes,
            written_bytes,
        };
        // From here on, the mark keeps a prune from removing other blocks than its candidates.
        writer.present = Archive::new(&*writer.archive).blocks()?;
        if let Some(scheduled) = &writer.scheduled {
            writer.present.retain(|hash| !scheduled.damaged.contains(hash));
        }
        Ok(writer)
    }

    /// Adds the next block of the state. Returns whether the archive has it. If not,
    /// `put` must follow.
    pub(crate) fn add(&mut self, block: Block) -> Result<bool> {
        self.context.check_not_cancelled()?;
        self.mark.lock().renew(&*self.archive, self.context.unix_seconds())?;
        self.protect(block.hash)?;
        if self.blocks.len() == BLOCKS_MAX {
            let message =
                format!("a backup has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.blocks.push(block);
        self.stream_bytes += u64::from(block.bytes);
        Ok(self.present.contains(&block.hash))
    }

    /// Makes sure that no prune removes the block from now on.
    fn protect(&mut self, hash: BlockHash) -> Result<()> {
        let mut is_candidate = false;
        for candidates in &mut self.candidates {
            is_candidate |= candidates.pin(&*self.archive, &hash)?;
        }
        if is_candidate {
            self.present.remove(&hash);
            self.removals.retain(|removal| removal.hash != hash);
            self.removals.extend(self.lasting_removal(hash)?);
        }
        let removal = self.removals.iter().find(|removal| removal.hash == hash);
        removal.map_or(Ok(()), |removal| Err(removal.refusal(&*self.archive)))
    }

    /// The removal of a pinned block, if one is under way and does not end soon.
    fn lasting_removal(&self, hash: BlockHash) -> Result<Option<Removal>> {
        for listings in 1.. {
            let names = list_marks(&*self.archive)?;
            match names.iter().filter_map(|name| Removal::parse(name)).find(|it| it.hash == hash) {
                None => break,
                Some(it) if it.has_failed() || listings == REMOVAL_LISTINGS_MAX => {
                    return Ok(Some(it))
                }
                Some(_) => self.context.pause(),
            }
        }
        Ok(None)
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
        if let Some(previous) = self.previous_with_state_of(&manifest) {
            return Ok(Backup { written_bytes: self.written_bytes, ..previous.backup() });
        }
        let has_displaced_another = self.mark.lock().has_displaced_another();
        if has_displaced_another && !self.has_blocks_of(&manifest)? {
            let message = "a prune that was presumed dead has removed a block that the backup \
                           needs: try again";
            return Err(Error::rejected(Code::Busy, message));
        }
        let name = place.name();
        self.put_manifest(&name, &manifest.encode())?;
        self.sync()?;
        // A prune removes a stale mark before it lists the manifests. So either it has seen this
        // manifest, or the mark is gone. An overlapping backup may have returned the same manifest,
        // so it is removed only if a block is gone.
        let expiry = self.mark.lock().expiry(&*self.archive)?;
        if let Some(error) = expiry {
            if !self.has_blocks_of(&manifest)? {
                self.archive.remove(&name)?;
            }
            return Err(error);
        }
        Ok(manifest.backup())
    }

    /// Internal entries, such as that of a new leader, raise the index of an idle group. A second
    /// backup of its state would push an older state out of the retention.
    fn previous_with_state_of(&self, manifest: &BackupManifest) -> Option<&BackupManifest> {
        let version = |manifest: &BackupManifest| {
            let membership = Membership::from_bytes(&manifest.snapshot.point.membership);
            membership.ok().map(|membership| membership.machine_version())
        };
        self.scheduled.as_ref()?.previous.as_ref().filter(|previous| {
            previous.snapshot.blocks == manifest.snapshot.blocks
                && version(previous) == version(manifest)
        })
    }

    fn put_manifest(&self, name: &str, content: &[u8]) -> Result<()> {
        let (archive, mut claim) = (&*self.archive, None);
        let stamp = (self.mark.lock().id(), self.context.unix_seconds());
        let check = || {
            self.mark.lock().check(archive)?;
            let clock = || self.context.unix_seconds();
            Claim::take(archive, &self.origin.cluster, stamp.0, &clock).map(|taken| claim = taken)
        };
        let stored = put_with_draft(
            archive,
            stamp,
            (name, content),
            &|name, content| self.put_object(name, content),
            check,
        );
        let may_arrive = stored.as_ref().is_err_and(|error| error.code != Code::NoSpace);
        claim.filter(|_| !may_arrive).inspect(|claim| claim.release(archive));
        stored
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
        let place = || format!("{}: ", self.archive.display(name));
        self.archive.put(name, content).map_err(|error| not_written(&place(), error))
    }

    fn sync(&self) -> Result<()> {
        self.archive.sync().map_err(|error| not_written("the archive was not synced: ", error))
    }
}

impl Drop for BackupWriter {
    fn drop(&mut self) {
        // The schedule removes its own mark.
        if self.scheduled.is_none() {
            let removed = self.mark.lock().remove(&*self.archive, &*self.context);
            removed.unwrap_or_else(|error| tracing::warn!("{}", error.message));
        }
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
