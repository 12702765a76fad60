//! Removes the chains of a formation that are older than a verified backup, and have no backup that
//! is retained. A damaged backup takes the place of no intact one.

use std::collections::{BTreeMap, BTreeSet};

use super::listing::ArchiveListing;
use super::names::{BackupChain, BackupPath};
use super::point::gap;
use super::time::dated_states;
use super::{Archive, Proceed};
use crate::types::error::Result;
use crate::types::ids::Index;

const DAY_SECONDS: u64 = 86_400;
/// The time between two backups counts for at most this part of the span.
const STEPS_MIN: u64 = 10;

/// Which backups are kept: see `retained_backups`, `retained_backup_days` and
/// `backup_retention_ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Retention {
    pub(crate) backups: u64,
    pub(crate) days: u64,
    pub(crate) span_ms: u64,
    /// Whether the first backup stays too. It tells a restore where the formation began.
    pub(crate) keeps_first: bool,
}

/// Whether backups were intact when they were last read.
#[derive(Default)]
pub(crate) struct VerificationCache {
    states: BTreeMap<BackupPath, bool>,
    /// Up to where the increments of a chain are intact; `None` if a part that they need is not.
    increments: BTreeMap<BackupChain, Option<Index>>,
    /// The backup whose reading has failed last, and how many of its blocks were intact.
    interrupted: Option<(BackupPath, usize)>,
}

impl VerificationCache {
    /// Reads what a restore of `path` needs and was not yet found intact, and fails unless it is.
    pub(crate) fn verify(
        &mut self,
        archive: Archive,
        listing: &ArchiveListing,
        path: BackupPath,
        proceed: Proceed,
    ) -> Result<()> {
        let chain = path.chain;
        let objects = archive.objects(chain)?;
        let steps = if path.is_increment() { listing.steps(chain, path.index) } else { vec![path] };
        let reached = steps.last().map(|last| last.index);
        if reached < Some(path.index) {
            self.increments.insert(chain, None);
            return Err(gap(chain, reached, path.index));
        }
        for step in steps {
            if self.verdict(step) == Some(true) {
                continue;
            }
            let interrupted = self.interrupted.take_if(|(path, _)| *path == step);
            let mut read_count = interrupted.map_or(0, |(_, count)| count);
            let mut verify = || objects.verify(step, &mut read_count, proceed);
            let verified = verify();
            match &verified {
                Ok(()) if step.is_increment() => {
                    self.increments.insert(chain, Some(step.index));
                }
                Ok(()) => {
                    self.states.insert(step, true);
                }
                Err(error) if objects.is_unusable(error, &mut verify) => {
                    // The other states of its chain may share the damage.
                    self.states.retain(|other, is_intact| other.chain != chain || !*is_intact);
                    self.states.extend((!step.is_increment()).then_some((step, false)));
                    self.increments.extend(path.is_increment().then_some((chain, None)));
                }
                Err(_) => self.interrupted = Some((step, read_count)),
            }
            verified?;
        }
        // A later state has made the increments before it needless.
        if path.is_increment() && self.verdict(path) != Some(true) {
            self.increments.insert(chain, Some(path.index));
        }
        Ok(())
    }

    /// Forgets what is intact of a chain, so that it is read again.
    pub(crate) fn expire(&mut self, chain: BackupChain) {
        self.states.retain(|path, _| path.chain != chain);
        self.increments.remove(&chain);
    }

    pub(crate) fn has_damage(&self, chain: BackupChain) -> bool {
        let is_damaged =
            |(path, is_intact): (&BackupPath, &bool)| path.chain == chain && !is_intact;
        self.increments.get(&chain) == Some(&None) || self.states.iter().any(is_damaged)
    }

    fn verdict(&self, path: BackupPath) -> Option<bool> {
        if !path.is_increment() {
            return self.states.get(&path).copied();
        }
        match *self.increments.get(&path.chain)? {
            Some(intact_index) => (path.index <= intact_index).then_some(true),
            None => Some(false),
        }
    }

    fn keep_only(&mut self, is_kept: impl Fn(BackupChain) -> bool) {
        self.states.retain(|path, _| is_kept(path.chain));
        self.increments.retain(|chain, _| is_kept(*chain));
    }
}

impl Retention {
    /// Removes what `newest` has made needless, which `listing` has. Before a chain is removed,
    /// that backup is read, and each retained one that has no verdict yet.
    pub(crate) fn apply(
        self,
        archive: Archive,
        mut listing: ArchiveListing,
        newest: BackupPath,
        verifications: &mut VerificationCache,
        proceed: Proceed,
    ) -> Result<()> {
        if self.backups == 0 && self.days == 0 && self.span_ms == 0 {
            verifications.keep_only(|chain| chain == newest.chain);
            return Ok(());
        }
        let is_own = |chain: BackupChain| chain.formation == newest.chain.formation;
        loop {
            let (mut paths, later): (Vec<_>, Vec<_>) =
                listing.paths().filter(|path| is_own(path.chain)).partition(|path| *path <= newest);
            if paths.last() != Some(&newest) || verifications.verdict(newest) == Some(false) {
                return Ok(());
            }
            verifications.keep_only(|chain| listing.manifests(chain).next().is_some());
            // A damaged one stays as long as an intact one would: the reads may have been at fault.
            let mut kept = self.kept(&paths);
            paths.retain(|path| verifications.verdict(*path) != Some(false));
            kept.append(&mut self.kept(&paths));

            let needed = BTreeSet::from_iter(kept.iter().chain(&later).map(|path| path.chain));
            let older = listing.chains().filter(|chain| is_own(*chain) && *chain < newest.chain);
            let expired: Vec<BackupChain> = older.filter(|chain| !needed.contains(chain)).collect();
            // One whose key is gone is neither read nor relied on.
            kept.retain(|it| {
                verifications.verdict(*it).is_none() && archive.objects(it.chain).is_ok()
            });
            if expired.is_empty() || kept.is_empty() {
                return expired.into_iter().try_for_each(|it| archive.remove_chain(it, proceed));
            }
            for path in kept.into_iter().rev() {
                if verifications.verdict(path).is_some() {
                    continue;
                }
                match verifications.verify(archive, &listing, path, proceed) {
                    Err(error) if verifications.verdict(path) == Some(false) => {
                        tracing::warn!(%error, "the retention does not count a damaged backup");
                    }
                    verified => verified?,
                }
            }
            // Reading may take long, and a backup that has been removed meanwhile must not count.
            listing = archive.listing(newest.chain.group_id)?;
        }
    }

    /// The backups to keep among `paths`, which are ordered. Times count only from the newest, and
    /// which days are the most recent follows from the order. So age alone removes nothing.
    fn kept(self, paths: &[BackupPath]) -> BTreeSet<BackupPath> {
        let mut kept = BTreeSet::from_iter(self.span(paths).iter().copied());
        if self.keeps_first {
            kept.extend(paths.first());
        }
        kept.extend(paths.last());
        let mut indexes = BTreeSet::new();
        let mut days = BTreeSet::new();
        let mut next_day = None;
        let newest_day = paths.last().map_or(0, |path| path.made_at_seconds / DAY_SECONDS);
        for path in paths.iter().rev() {
            let is_recent = indexes.insert(path.index) && indexes.len() as u64 <= self.backups;
            let day = path.made_at_seconds / DAY_SECONDS;
            // A day to which a wrong clock returns ends more than once.
            let ends_day = next_day.replace(day) != Some(day);
            if day < newest_day {
                days.insert(day);
            }
            // One day more stays, since one of them may be that of a wrong clock.
            let is_in_days = self.days > 0 && days.len() as u64 <= self.days + 1;
            if is_recent || ends_day && is_in_days {
                kept.insert(*path);
            }
        }
        kept
    }

    /// Those within `span_ms`, and the one before, which has the state at its start. A pause and a
    /// jump of the clock look alike. So each counts for at most one step, and the span is a step
    /// longer.
    fn span(self, paths: &[BackupPath]) -> &[BackupPath] {
        if self.span_ms == 0 {
            return &[];
        }
        let span_seconds = self.span_ms.div_ceil(1000);
        let step_seconds = span_seconds.div_ceil(STEPS_MIN) as i64;
        let states = Vec::from_iter(dated_states(paths));
        let mut age_seconds = 0;
        let mut first = states.len().saturating_sub(1);
        for later in (1..states.len()).rev() {
            if age_seconds <= span_seconds as i64 + step_seconds {
                first = later - 1;
            }
            let step = states[later].seconds.wrapping_sub(states[later - 1].seconds) as i64;
            age_seconds += step.clamp(-step_seconds, step_seconds);
        }
        &paths[states[..first].iter().map(|state| state.paths.len()).sum()..]
    }
}
