//! Verifies the newest backup of a formation, and removes the older ones that are not retained.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Place};
use super::{BackupContext, BackupManifest};
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Result};
use crate::types::storage::Storage;

const DAY_SECONDS: u64 = 86_400;

/// Which backups are kept: see `retained_backups` and `retained_backup_days`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retention {
    pub(crate) backups: u64,
    pub(crate) days: u64,
}

impl Retention {
    pub(crate) fn keeps_all(self) -> bool {
        self.backups == 0 && self.days == 0
    }

    /// The backups to remove, among those of one formation. Both lists are oldest first. The newest
    /// backup is always kept.
    pub(crate) fn expired(
        self,
        storage: &dyn Storage,
        places: &[Place],
        now: u64,
    ) -> Result<Vec<Place>> {
        if self.keeps_all() {
            return Ok(Vec::new());
        }
        let (mut kept, mut states) = (BTreeSet::new(), BTreeSet::new());
        for (position, place) in places.iter().enumerate().rev() {
            if (kept.len() as u64) < self.backups.max(1) && states.insert(place.state()) {
                kept.insert(position);
            }
        }
        if self.days > 0 && kept.len() < places.len() {
            let mut last_of_day = BTreeMap::new();
            for (position, place) in places.iter().enumerate() {
                let made_at = match Archive::new(storage).read_manifest(place) {
                    Ok(manifest) => manifest.origin.made_at_seconds,
                    Err(error) if error.code == Code::Corrupted => continue,
                    Err(error) => return Err(error),
                };
                last_of_day.insert(made_at / DAY_SECONDS, position);
            }
            // Either their clock was wrong or this one is, so they are counted apart.
            let future = last_of_day.split_off(&(now / DAY_SECONDS + 1));
            kept.extend(self.daily(&last_of_day).chain(self.daily(&future)));
        }
        let expired = places.iter().enumerate().filter(|(position, _)| !kept.contains(position));
        Ok(expired.map(|(_, place)| place.clone()).collect())
    }

    /// Only days that have a backup count, so the passing of time alone removes none. The last day
    /// does not count if it follows a gap, because a clock that has jumped looks the same.
    fn daily(self, last_of_day: &BTreeMap<u64, usize>) -> impl Iterator<Item = usize> + '_ {
        let mut days = last_of_day.keys().rev();
        let follows_gap = days.next().zip(days.next()).is_some_and(|(last, day)| last - day > 1);
        last_of_day.values().rev().take(self.days as usize + usize::from(follows_gap)).copied()
    }
}

/// Removes backups durably. Their blocks stay until a prune.
pub(crate) fn remove_all(
    storage: &dyn Storage,
    places: &[Place],
    context: &dyn BackupContext,
) -> Result<()> {
    for place in places {
        context.check_not_cancelled()?;
        storage.remove(&place.name())?;
    }
    storage.sync()
}

/// Reads every block of a backup, and adds those that are damaged or missing to `damaged`.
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
            read => read?,
        }
    }
    result
}
