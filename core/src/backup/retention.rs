//! Verifies the backups of a formation, and removes those that are not retained. In doubt, a backup
//! is kept and does not count.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Place};
use super::{BackupContext, BackupManifest};
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Result};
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
            let mut is_damaged = verdicts.0.get(&place.name()) == Some(&false);
            let made_at_seconds = match (self.days > 0).then(|| archive.read_manifest(place)) {
                Some(Err(error)) if error.code == Code::Corrupted => {
                    tracing::warn!(%error, "the retention keeps a backup whose date is unknown");
                    is_damaged = true;
                    None
                }
                read => read.transpose()?.map(|manifest| manifest.origin.made_at_seconds),
            };
            candidates.push(Candidate { place, made_at_seconds, is_damaged });
        }
        let (today, mut intact_blocks) = (context.unix_seconds() / DAY_SECONDS, BTreeSet::new());
        loop {
            let (kept, mut is_settled) = (self.kept(&candidates, today), true);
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
                    Err(error) if matches!(error.code, Code::Corrupted | Code::Io) => {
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
    fn kept(self, candidates: &[Candidate], today: u64) -> BTreeSet<usize> {
        let (mut kept, mut states) = (BTreeSet::new(), BTreeSet::new());
        for (position, Candidate { place, is_damaged, .. }) in candidates.iter().enumerate().rev() {
            let has_room = (states.len() as u64) < self.backups.max(1);
            if has_room && (*is_damaged || states.insert(place.state())) {
                kept.insert(position);
            }
        }
        if self.days == 0 {
            return kept;
        }
        // Either the clock of the future ones was wrong or this one is, so they are counted apart.
        let (mut past, mut future) = (Days::default(), Days::default());
        for (position, candidate) in candidates.iter().enumerate() {
            let Some(made_at) = candidate.made_at_seconds else {
                kept.insert(position);
                continue;
            };
            // Only a backup that follows without a step of the clock back or into another day can
            // take the place of this one.
            let (day, mut previous) = (made_at / DAY_SECONDS, made_at);
            let follows = |next: &&Candidate| {
                next.made_at_seconds.is_some_and(|at| {
                    at / DAY_SECONDS == day && at >= std::mem::replace(&mut previous, at)
                })
            };
            if candidates[position + 1..].iter().take_while(follows).all(|next| next.is_damaged) {
                let days = if day > today { &mut future } else { &mut past };
                days.add(day, position, candidate.is_damaged);
            }
        }
        kept.extend(past.kept(self.days).into_iter().chain(future.kept(self.days)));
        kept
    }
}

/// The last backups of days. A day has several if a clock was set back into it.
#[derive(Default)]
struct Days {
    positions: BTreeMap<u64, Vec<usize>>,
    /// The days with an intact backup that was made before any of a later day.
    in_order: BTreeSet<u64>,
}

impl Days {
    /// Call this in the order in which the backups were made.
    fn add(&mut self, day: u64, position: usize, is_damaged: bool) {
        self.positions.entry(day).or_default().push(position);
        if !is_damaged && self.in_order.last().is_none_or(|last| *last < day) {
            self.in_order.insert(day);
        }
    }

    /// Only days that have a backup count, so the passing of time alone removes none. A clock that
    /// has jumped may have made up the last day, and any that follows a gap or is out of order. So
    /// the last one never counts, and neither do up to `count` of the others.
    fn kept(&self, count: u64) -> Vec<usize> {
        let (mut kept, mut counted, mut spared) = (Vec::new(), 0, 0);
        for (rank, (day, positions)) in self.positions.iter().rev().enumerate() {
            if counted == count {
                break;
            }
            kept.extend(positions);
            let follows_gap = self.in_order.range(..day).next_back().is_some_and(|it| day - it > 1);
            let is_doubtful = follows_gap || !self.in_order.contains(day);
            match rank {
                0 => {}
                _ if is_doubtful && spared < count => spared += 1,
                _ => counted += 1,
            }
        }
        kept
    }
}

/// Reads those blocks of a backup that are not in `intact` yet, and adds them.
fn verify_retained(
    archive: Archive,
    place: &Place,
    context: &dyn BackupContext,
    intact: &mut BTreeSet<(BlockHash, u32)>,
) -> Result<()> {
    let mut content = Vec::new();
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

/// Reads every block of a backup, and adds the damaged, missing or unreadable ones to `damaged`.
///
/// **Errors**: `Corrupted`, which names the first of them; any error from the archive.
pub(crate) fn verify_blocks(
    storage: &dyn Storage,
    manifest: &BackupManifest,
    context: &dyn BackupContext,
    damaged: &mut BTreeSet<BlockHash>,
) -> Result<()> {
    let (mut content, mut seen, mut result) = (Vec::new(), BTreeSet::new(), Ok(()));
    for block in manifest.snapshot.blocks.iter().filter(|block| seen.insert(block.hash)) {
        context.check_not_cancelled()?;
        match Archive::new(storage).read_block(block, &mut content) {
            Err(error) if error.code == Code::Corrupted => {
                damaged.insert(block.hash);
                result = result.and(Err(error));
            }
            // A bad sector is repaired by writing it. But the whole archive may be out of order.
            Err(error) if error.code == Code::Io => {
                damaged.insert(block.hash);
                return Err(error);
            }
            read => read?,
        }
    }
    result
}
