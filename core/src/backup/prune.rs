//! Removes the blocks that no backup needs.
//!
//! A prune by hand excludes backups. A scheduled one runs beside them, because the groups of a
//! large archive cannot all wait for it:
//!
//! 1. It finds its candidates, and lists them in its mark.
//! 2. It waits for the backups that are in progress at that moment. Every later one sees the list,
//!    and pins what it needs of it: see `candidates.rs`.
//! 3. It reads the manifests that have arrived meanwhile.
//! 4. It removes the candidates that are neither in a manifest nor pinned.

use std::collections::BTreeSet;

use super::archive::{Archive, Place};
use super::candidates::{remove_obsolete_pins, CANDIDATES_MAX};
use super::mark::{Mark, Rival, Work};
use super::pending::{drafted_blocks, Removal};
use super::BackupContext;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Uuid};
use crate::types::storage::Storage;

/// How often the manifests are listed, while some of each listing vanish before they are read.
const LISTINGS_MAX: usize = 4;
/// This many failures in a row end a prune. It makes too many calls to start again after each one.
const FAILURES_MAX: usize = 3;

/// Removes unreferenced blocks, left over from removed or failed backups, and returns their number.
/// Calls `progress` with the blocks removed and the total to remove. It is safe to interrupt.
///
/// **Errors**: `Busy` if a backup or a scheduled prune of this archive is in progress; `Corrupted`
/// or `NewerFormat` if a manifest cannot be read, because its blocks are then unknown; any error
/// from the archive.
pub fn prune(archive: &dyn Storage, progress: &mut dyn FnMut(u64, u64)) -> Result<u64> {
    let mark = Mark::put(archive, Work::Prune, random_id()?, &|| ByHand.unix_seconds())?;
    let mut prune = Prune::new(archive, &ByHand, mark);
    prune.candidates = Archive::new(archive).blocks()?;
    prune.spare_needed()?;
    prune.remove_candidates(progress)?;
    prune.mark.remove(archive, &ByHand)?;
    prune.failure.take().map_or(Ok(prune.removed), Err)
}

/// What a scheduled prune needs from the schedule.
pub(crate) trait PruneSchedule {
    /// Whether the schedule of a group on this node runs such an operation.
    fn is_busy(&self, group_id: GroupId, work: Work) -> bool;
    /// No other prune is in progress, so this one proceeds.
    fn on_begun(&self);
    /// It has dealt with another candidate, without a failure.
    fn on_progress(&self);
    /// Waits a moment for a backup. Returns false to give up. `count` pauses for the same backups
    /// have preceded this one.
    fn pause(&self, count: u32) -> Result<bool>;
}

/// How a scheduled prune has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pruned {
    All,
    /// Some candidates are left for the next prune.
    Partly,
    /// Another prune is in progress.
    Deferred,
}

/// `mark` is not written yet. **Errors**: as [`prune()`].
pub(crate) fn prune_beside_backups(
    archive: &dyn Storage,
    context: &dyn BackupContext,
    mark: Mark,
    schedule: &dyn PruneSchedule,
) -> Result<Pruned> {
    let mut prune = Prune::new(archive, context, mark);
    prune.mark.write_with(archive, &prune.candidates, context)?;
    if prune.rivals(schedule)?.iter().any(|rival| rival.work == Work::Prune) {
        return Ok(Pruned::Deferred);
    }
    schedule.on_begun();
    let blocks = Archive::new(archive).blocks()?;
    // This wait is not for safety. Without it, the blocks of the backups in progress would become
    // candidates, and their successors would pin them and write them again.
    prune.await_backups(schedule)?;
    prune.candidates = blocks;
    prune.spare_needed()?;
    if prune.candidates.is_empty() {
        return Ok(Pruned::All);
    }
    let has_more = prune.candidates.len() > CANDIDATES_MAX;
    while prune.candidates.len() > CANDIDATES_MAX {
        prune.candidates.pop_last();
    }
    while !prune.candidates.is_empty() {
        prune.mark.announce(archive, &prune.candidates, context)?;
        prune.await_backups(schedule)?;
        prune.spare_needed()?;
        prune.remove_candidates(&mut |_, _| schedule.on_progress())?;
    }
    match prune.failure.take() {
        Some(error) if prune.removed == 0 => return Err(error),
        Some(error) => tracing::warn!(%error, "the prune has left a block for the next one"),
        None => {}
    }
    Ok(if has_more || prune.left > 0 { Pruned::Partly } else { Pruned::All })
}

/// A prune in progress. Its mark is removed when it is dropped.
struct Prune<'a> {
    storage: &'a dyn Storage,
    context: &'a dyn BackupContext,
    mark: Mark,
    /// The blocks that no backup is known to need.
    candidates: BTreeSet<BlockHash>,
    /// The names of the manifests that it has read.
    read: BTreeSet<String>,
    /// How many candidates it has removed, and how many it has left for the next prune.
    removed: u64,
    left: u64,
    /// The last failure that it has passed over, and how many have come in a row.
    failure: Option<Error>,
    failures: usize,
}

impl<'a> Prune<'a> {
    fn new(storage: &'a dyn Storage, context: &'a dyn BackupContext, mark: Mark) -> Prune<'a> {
        let (candidates, read, removed, left, failure, failures) = Default::default();
        Prune { storage, context, mark, candidates, read, removed, left, failure, failures }
    }

    fn proceed(&mut self) -> Result<()> {
        self.context.check_not_cancelled()?;
        self.mark.renew(self.storage, self.context.unix_seconds())
    }

    fn rivals(&mut self, schedule: &dyn PruneSchedule) -> Result<Vec<Rival>> {
        self.proceed()?;
        let is_busy = |group_id, work| schedule.is_busy(group_id, work);
        self.mark.find_rivals(self.storage, &|| self.context.unix_seconds(), &is_busy)
    }

    fn backups(&mut self, schedule: &dyn PruneSchedule) -> Result<Vec<Rival>> {
        Ok(self.rivals(schedule)?.into_iter().filter(|it| it.work == Work::Backup).collect())
    }

    /// Waits for the backups that are in progress now. That may take hours, so a mark that excludes
    /// the other backups is replaced once the archive accepts the candidates.
    fn await_backups(&mut self, schedule: &dyn PruneSchedule) -> Result<()> {
        let mut awaited = self.backups(schedule)?;
        let (mut pauses, mut since) = (0, self.context.unix_seconds());
        while let Some(backup) = awaited.first() {
            if !schedule.pause(pauses)? {
                return Err(self.mark.refusal(self.storage, backup));
            }
            pauses += 1;
            let is_replaced = self.mark.is_announcement_due(since, self.context.unix_seconds());
            if is_replaced {
                self.mark.announce(self.storage, &self.candidates, self.context)?;
                since = self.context.unix_seconds();
            }
            // A backup that began during the replacement may have missed both marks.
            let mut backups = self.backups(schedule)?;
            backups.retain(|backup| is_replaced || awaited.iter().any(|it| it.id() == backup.id()));
            awaited = backups;
        }
        Ok(())
    }

    /// Takes the blocks of all drafts and manifests out of the candidates. If a backup is removed
    /// after its manifest was read, the next prune removes its blocks.
    fn spare_needed(&mut self) -> Result<()> {
        let archive = Archive::new(self.storage);
        if let Some(error) = archive.strays()?.pop() {
            let message = format!("{}. Nothing was pruned", error.message);
            return Err(Error { message, ..error });
        }
        for hash in drafted_blocks(self.storage, &|| self.context.unix_seconds())? {
            self.candidates.remove(&hash);
        }
        let (mut places, mut is_empty) = (archive.all_places()?, true);
        for listings in 1..=LISTINGS_MAX {
            is_empty &= places.is_empty();
            let unread = self.read_new(places)?;
            // One incomplete listing must not cost the blocks of the backups that it leaves out.
            if unread.is_empty() && listings > 1 {
                break;
            }
            places = archive.all_places()?;
            for (place, error) in unread {
                // Otherwise a retention has just removed it.
                if places.contains(&place) || self.storage.get(&place.name(), &mut Vec::new())? {
                    return Err(self.unreadable(&place, error));
                }
            }
        }
        if is_empty && self.context.has_schedule() {
            // The retention never removes the last backup, so the archive is not to be trusted.
            self.candidates.clear();
        }
        Ok(())
    }

    /// Returns the manifests that are missing or damaged.
    fn read_new(&mut self, places: Vec<Place>) -> Result<Vec<(Place, Error)>> {
        let (archive, mut unread) = (Archive::new(self.storage), Vec::new());
        for place in places {
            if self.read.contains(&place.name()) {
                continue;
            }
            let mut read = archive.read_manifest(&place);
            for _ in 1..FAILURES_MAX {
                if read
                    .as_ref()
                    .is_err_and(|it| !matches!(it.code, Code::Corrupted | Code::Timeout))
                {
                    self.context.pause();
                    read = archive.read_manifest(&place);
                }
            }
            match read {
                Ok(manifest) => {
                    for block in manifest.snapshot.blocks.iter() {
                        self.candidates.remove(&block.hash);
                    }
                    self.read.insert(place.name());
                }
                Err(error) if matches!(error.code, Code::Corrupted | Code::NewerFormat) => {
                    unread.push((place, error));
                }
                Err(_) if archive.has_lost(&place)? => {}
                Err(error) => return Err(error),
            }
            self.proceed()?;
        }
        Ok(unread)
    }

    fn unreadable(&self, place: &Place, error: Error) -> Error {
        let message = format!(
            "{}. Nothing was pruned, because it is not known which blocks this backup needs: if \
             you can do without it, delete {}",
            error.message,
            self.storage.display(&place.name())
        );
        Error { message, ..error }
    }

    /// Returns early if the mark excludes backups, and the other candidates are to be announced.
    fn remove_candidates(&mut self, progress: &mut dyn FnMut(u64, u64)) -> Result<()> {
        // A power cut must not bring back a manifest whose blocks are gone.
        self.storage.sync()?;
        let (all, since) = (self.candidates.len() as u64, self.context.unix_seconds());
        while let Some(hash) = self.candidates.pop_first() {
            self.proceed()?;
            let removal = Removal::new(hash, self.mark.id(), self.context.unix_seconds());
            let outcome = removal.run(self.storage, self.context, &self.mark);
            self.failures = if outcome.is_ok() { 0 } else { self.failures + 1 };
            match outcome {
                Ok(true) => self.removed += 1,
                Ok(false) => self.left += 1,
                Err(error) if error.code == Code::Timeout || self.failures == FAILURES_MAX => {
                    return Err(error)
                }
                Err(error) => (self.failure, self.left) = (Some(error), self.left + 1),
            }
            if self.failures == 0 {
                progress(all - self.candidates.len() as u64, all);
            }
            if self.mark.is_announcement_due(since, self.context.unix_seconds()) {
                break;
            }
        }
        self.storage.sync()
    }
}

impl Drop for Prune<'_> {
    fn drop(&mut self) {
        // A second panic of the program's storage would abort the process.
        if !std::thread::panicking() {
            self.mark.discard(self.storage);
            // Those that stay are no obstacle, and the next prune tries again.
            let _ = remove_obsolete_pins(self.storage);
        }
    }
}

/// The context of a prune that runs without a node.
struct ByHand;

impl BackupContext for ByHand {
    fn check_not_cancelled(&self) -> Result<()> {
        Ok(())
    }

    #[allow(clippy::disallowed_methods)]
    fn pause(&self) {
        std::thread::sleep(std::time::Duration::from_millis(20));
    }

    #[allow(clippy::disallowed_methods)] // A node prunes with its own clock.
    fn unix_seconds(&self) -> u64 {
        let now = std::time::SystemTime::now().duration_since(std::time::SystemTime::UNIX_EPOCH);
        now.map_or(0, |since| since.as_secs())
    }
}

#[allow(clippy::disallowed_methods)]
fn random_id() -> Result<Uuid> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|error| {
        Error::rejected(Code::Io, format!("the system gave no random numbers: {error}"))
    })?;
    Ok(Uuid(id))
}
