//! Verifies the backups of a formation, and removes those that are not retained. In doubt, a backup
//! is kept and does not count.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Place};
use super::{BackupContext, BackupManifest};
use crate::os::memory::Buffer;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::Storage;

const DAY_SECONDS: u64 = 86_400;
/// How many backups are removed after each check that the retained ones still exist.
const REMOVALS_PER_LISTING: usize = 16;

/// Which backups are kept: see `retained_backups` and `retained_backup_days`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retention {
    pub(crate) backups: u64,
    pub(crate) days: u64,
}

/// Whether backups were intact when they were read, by the names of their manifests.
#[derive(Default)]
pub(crate) struct Verdicts(BTreeMap<String, bool>);

impl Verdicts {
    pub(crate) fn add_intact(&mut self, place: &Place) {
        self.0.insert(place.name(), true);
    }
}

/// What the retention knows of a backup.
struct Candidate<'a> {
    place: &'a Place,
    /// `None` if it was not read, or could not be.
    made_at_seconds: Option<u64>,
    is_damaged: bool,
}

impl Retention {
    pub(crate) fn keeps_all(self) -> bool {
        self.backups == 0 && self.days == 0
    }

    /// The backups to remove, among those of one formation. Both lists are oldest first. If there
    /// are any, each retained backup that has no verdict yet is verified.
    pub(crate) fn expired(
        self,
        storage: &dyn Storage,
        places: &[Place],
        context: &dyn BackupContext,
        verdicts: &mut Verdicts,
    ) -> Result<Vec<Place>> {
        let names: BTreeSet<String> = places.iter().map(Place::name).collect();
        verdicts.0.retain(|name, _| names.contains(name));
        if self.keeps_all() {
            return Ok(Vec::new());
        }
        let (archive, mut candidates) = (Archive::new(storage), Vec::new());
        for place in places {
            context.check_not_cancelled()?;
            let verdict = verdicts.0.get(&place.name()).copied();
            let mut is_damaged = verdict == Some(false);
            // A manifest may have been damaged since its verdict.
            let is_read = self.days > 0 || verdict == Some(true);
            let made_at_seconds = match is_read.then(|| archive.read_manifest(place)) {
                Some(Err(error)) if is_damage(&error) => {
                    tracing::warn!(%error, "the retention does not count an unreadable backup");
                    is_damaged = true;
                    None
                }
                read => read.transpose()?.map(|manifest| manifest.origin.made_at_seconds),
            };
            candidates.push(Candidate { place, made_at_seconds, is_damaged });
        }
        let mut intact_blocks = BTreeSet::new();
        loop {
            let (kept, mut is_settled) = (self.kept(&candidates), true);
            if kept.len() == places.len() {
                return Ok(Vec::new());
            }
            for position in &kept {
                let Candidate { place, is_damaged, .. } = &mut candidates[*position];
                if *is_damaged || verdicts.0.contains_key(&place.name()) {
                    continue;
                }
                match verify_retained(archive, place, context, &mut intact_blocks) {
                    Ok(()) => verdicts.add_intact(place),
                    Err(error) if is_damage(&error) => {
                        tracing::warn!(%error, "the retention does not count a damaged backup");
                        (*is_damaged, is_settled) = (true, false);
                        if error.code == Code::Corrupted {
                            verdicts.0.insert(place.name(), false);
                        }
                    }
                    Err(error) => return Err(error),
                }
            }
            if is_settled {
                let expired = places.iter().enumerate().filter(|(at, _)| !kept.contains(at));
                return Ok(expired.map(|(_, place)| place.clone()).collect());
            }
        }
    }

    /// The positions of the backups to keep. A damaged one stays as long as an intact one would,
    /// because the read may have been at fault.
    fn kept(self, candidates: &[Candidate]) -> BTreeSet<usize> {
        let (mut kept, mut states) = (BTreeSet::new(), BTreeSet::new());
        for (position, Candidate { place, is_damaged, .. }) in candidates.iter().enumerate().rev() {
            let has_room = (states.len() as u64) < self.backups.max(1);
            if has_room && (*is_damaged || states.insert(place.state())) {
                kept.insert(position);
            }
        }
        if self.days > 0 {
            let is_undated = |position: &usize| candidates[*position].made_at_seconds.is_none();
            kept.extend((0..candidates.len()).filter(is_undated));
            kept.extend(self.kept_dailies(&dailies(candidates)));
        }
        kept
    }

    /// The positions of the daily backups to keep: those of the last day and of `days` before it,
    /// or of twice as many if a wrong clock may have made some up. Dates only tell days apart.
    /// Which days are the most recent follows from the order of the backups.
    fn kept_dailies(self, dailies: &[Daily]) -> Vec<usize> {
        let wide = within_days(dailies, 2 * self.days + 1);
        let days: Vec<u64> = wide.iter().filter(|it| !it.is_damaged).map(|it| it.day).collect();
        let is_steady = days.windows(2).all(|it| matches!(it[0].checked_sub(it[1]), Some(0 | 1)));
        let recent = if is_steady { within_days(dailies, self.days + 1) } else { wide };
        let (mut kept, mut by_day) = (Vec::new(), BTreeMap::<u64, Vec<usize>>::new());
        for daily in recent {
            if daily.is_damaged {
                kept.push(daily.position);
            } else {
                by_day.entry(daily.day).or_default().push(daily.position);
            }
        }
        // A clock that keeps returning to one day must not fill the archive.
        for positions in by_day.values() {
            kept.extend(positions.iter().take(self.days as usize).chain(positions.last()));
        }
        kept
    }
}

/// A backup after which the clock went back or into another day, or only damaged ones were made
/// until it did. A day has several if a clock has returned to it.
struct Daily {
    position: usize,
    day: u64,
    is_damaged: bool,
}

/// The daily backups among `candidates`, newest first.
fn dailies(candidates: &[Candidate]) -> Vec<Daily> {
    let (mut dailies, mut next_at, mut is_superseded) = (Vec::new(), None, false);
    for (position, candidate) in candidates.iter().enumerate().rev() {
        let Candidate { made_at_seconds, is_damaged, .. } = *candidate;
        let next_at = std::mem::replace(&mut next_at, made_at_seconds);
        let Some(made_at) = made_at_seconds else { continue };
        let day = made_at / DAY_SECONDS;
        is_superseded &= next_at.is_some_and(|at| at >= made_at && at / DAY_SECONDS == day);
        if !is_superseded {
            dailies.push(Daily { position, day, is_damaged });
            is_superseded = !is_damaged;
        }
    }
    dailies
}

/// The longest beginning of `dailies` whose intact backups are of at most `count` days.
fn within_days(dailies: &[Daily], count: u64) -> &[Daily] {
    let mut days = BTreeSet::new();
    let is_beyond = |it: &Daily| !it.is_damaged && days.insert(it.day) && days.len() as u64 > count;
    &dailies[..dailies.iter().position(is_beyond).unwrap_or(dailies.len())]
}

/// Whether a failed read may be the fault of that one object, such as a bad sector.
pub(crate) fn is_damage(error: &Error) -> bool {
    matches!(error.code, Code::Corrupted | Code::Io)
}

/// Reads those blocks of a backup that are not in `intact` yet, and adds them.
fn verify_retained(
    archive: Archive,
    place: &Place,
    context: &dyn BackupContext,
    intact: &mut BTreeSet<(BlockHash, u32)>,
) -> Result<()> {
    let mut content = Buffer::default();
    for block in archive.read_manifest(place)?.snapshot.blocks.iter() {
        if !intact.contains(&(block.hash, block.bytes)) {
            context.check_not_cancelled()?;
            archive.read_block(block, &mut content)?;
            intact.insert((block.hash, block.bytes));
        }
    }
    Ok(())
}

/// Removes the `expired` ones of `places` durably. Their blocks stay until a prune. Stops if any of
/// the others is gone: somebody has removed it since the retention counted on it.
pub(crate) fn remove_expired(
    storage: &dyn Storage,
    places: &[Place],
    expired: &[Place],
    context: &dyn BackupContext,
) -> Result<()> {
    let retained: Vec<&Place> = places.iter().filter(|place| !expired.contains(place)).collect();
    for batch in expired.chunks(REMOVALS_PER_LISTING) {
        let listed = Archive::new(storage).all_places()?;
        if !retained.iter().all(|place| listed.contains(place)) {
            break;
        }
        for place in batch {
            context.check_not_cancelled()?;
            storage.remove(&place.name())?;
        }
    }
    storage.sync()
}

/// After this many, the whole archive may be out of order, and each further read may take long. The
/// remaining blocks count as unreadable, so that one repair covers them all.
const UNREADABLE_IN_A_ROW_MAX: u32 = 4;

/// Repeats a read that indicates damage. One bad read is no reason for a repair.
pub(crate) fn read_with_retry<T>(mut read: impl FnMut() -> Result<T>) -> Result<T> {
    read().or_else(|error| if is_damage(&error) { read() } else { Err(error) })
}

/// Empties `damaged` if none of its blocks in this backup is damaged any more. Reads only those,
/// and only up to the first that fails, so that it can be repeated often.
pub(crate) fn recheck_blocks(
    storage: &dyn Storage,
    manifest: &BackupManifest,
    context: &dyn BackupContext,
    damaged: &mut BTreeSet<BlockHash>,
) -> Result<()> {
    let mut content = Buffer::default();
    for block in manifest.snapshot.blocks.iter() {
        if damaged.contains(&block.hash) {
            context.check_not_cancelled()?;
            read_with_retry(|| Archive::new(storage).read_block(block, &mut content))?;
            damaged.remove(&block.hash);
        }
    }
    damaged.clear();
    Ok(())
}

/// Reads every block of a backup, and adds the damaged, missing or unreadable ones to `damaged`.
///
/// **Errors**: `Corrupted`, which names the first of them; any error from the archive.
pub(crate) fn verify_blocks(
    storage: &dyn Storage,
    manifest: &BackupManifest,
    context: &dyn BackupContext,
    damaged: &mut BTreeSet<BlockHash>,
) -> Result<()> {
    let (mut content, mut seen, mut result) = (Buffer::default(), BTreeSet::new(), Ok(()));
    let mut unreadable_count = 0;
    for block in manifest.snapshot.blocks.iter().filter(|block| seen.insert(block.hash)) {
        if unreadable_count >= UNREADABLE_IN_A_ROW_MAX {
            damaged.insert(block.hash);
            continue;
        }
        context.check_not_cancelled()?;
        match read_with_retry(|| Archive::new(storage).read_block(block, &mut content)) {
            Ok(()) => unreadable_count = 0,
            // A bad sector is repaired by writing it, too.
            Err(error) if is_damage(&error) => {
                unreadable_count = if error.code == Code::Io { unreadable_count + 1 } else { 0 };
                damaged.insert(block.hash);
                result = result.and(Err(error));
            }
            Err(error) => return Err(error),
        }
    }
    result
}
