//! The job with which a leader adds its applied entries to the archive.
//!
//! It reads the archive once in a term, and from then on remembers where its chains end. While a
//! full backup is written there are two: the entries go to the current chain, and to the next.

use super::job::ScheduledJob;
use super::timetable::Sighting;
use crate::backup::{Archive, BackupBaseline, BackupChain, ChainTip, Extension};
use crate::replica::AppliedLog;
use crate::types::error::Result;
use crate::types::ids::{Index, Term};

/// What other jobs and calls have done to the archive.
pub(super) enum ChainEvent {
    /// A full backup has begun.
    Begun(Box<ChainTip>),
    /// It has ended. If it has succeeded, with this chain and size, and it began at this time.
    Ended(Option<(String, u64, i64)>),
    /// The archive or the key is not as the leader remembers it.
    Outdated,
}

#[derive(Default)]
pub(super) struct OpenChains {
    /// The term in which the archive was read.
    term: Option<Term>,
    /// The oldest one that was current, until it has the entries up to the current one's state.
    previous: Option<ChainTip>,
    /// The chain from which the group can be restored.
    current: Option<ChainTip>,
    next: Option<ChainTip>,
}

/// What the other jobs need to know of them.
#[derive(Clone, Copy, Default)]
pub(super) struct ChainSummary {
    /// The current chain, its last index, and the size of its state.
    pub(super) current: Option<(BackupChain, Index, u64)>,
    /// Whether a chain can take entries.
    pub(super) is_open: bool,
    pub(super) needs_full: bool,
}

impl OpenChains {
    pub(super) fn summary(&self) -> ChainSummary {
        let needs_full = self.current.as_ref().is_none_or(ChainTip::is_outweighed);
        ChainSummary {
            current: self.current.as_ref().map(|it| (it.chain(), it.index(), it.state_bytes())),
            is_open: self.current.is_some() || self.next.is_some(),
            needs_full: self.term.is_some() && self.next.is_none() && needs_full,
        }
    }

    /// Whether they are those of the archive, in this term.
    pub(super) fn are_known(&self, term: Option<Term>) -> bool {
        self.term == term
    }

    /// The last entry that none of them needs.
    pub(super) fn archived_index(&self) -> Index {
        // The previous one is completed only once there is a current one.
        let previous = self.current.as_ref().and(self.previous.as_ref());
        let tips = previous.into_iter().chain(&self.current).chain(&self.next);
        tips.map(ChainTip::index).min().unwrap_or(Index::MAX)
    }

    fn retire_current(&mut self) {
        let current = self.current.take();
        self.previous = self.previous.take().or(current);
    }
}

impl ScheduledJob {
    /// Follows the `events`, and adds the entries if that `is_due`. Returns the newest backup, if
    /// there is news of it.
    pub(super) fn add_entries(
        &self,
        chains: &mut OpenChains,
        events: Vec<ChainEvent>,
        is_due: bool,
    ) -> Result<Option<Sighting>> {
        let keys = self.group.backup_keys();
        let archive = Archive::new(&*self.archive).with_keys(&keys);
        if !chains.are_known(self.term) {
            chains.term = None;
            chains.next = None;
        }
        let mut made_at_ms = None;
        for event in events {
            match event {
                ChainEvent::Begun(tip) => chains.next = Some(*tip),
                ChainEvent::Ended(None) => chains.next = None,
                ChainEvent::Ended(Some((chain, state_bytes, begun_ms))) => {
                    let Some(mut tip) =
                        chains.next.take().filter(|it| it.chain().to_string() == chain)
                    else {
                        chains.term = None;
                        continue;
                    };
                    tip.on_state_written(state_bytes);
                    chains.retire_current();
                    chains.current = Some(tip);
                    made_at_ms = Some(begun_ms);
                }
                ChainEvent::Outdated => chains.term = None,
            }
        }
        let log = self.applied_log()?;
        let mut index = None;
        if chains.term.is_none() {
            let Some(found) = self.resume(archive, chains, &log)? else { return Ok(None) };
            index = Some(found.index);
            made_at_ms = found.made_at_ms;
        }
        // In this order, the next chain is never ahead of one that can be restored.
        if is_due
            && let Some(current) = &mut chains.current
            && !self.extend(archive, current, &log, log.applied_index)?
        {
            chains.retire_current();
        }
        if is_due
            && let Some(next) = &mut chains.next
            && !self.extend(archive, next, &log, log.applied_index)?
        {
            chains.next = None;
        }
        let Some(current) = &chains.current else {
            return Ok(index.map(|index| Sighting { index, made_at_ms, covered_index: None }));
        };
        if let Some(previous) = &mut chains.previous {
            // Every index stays restorable.
            self.extend(archive, previous, &log, current.state_index().min(log.applied_index))?;
            chains.previous = None;
        }
        let index = current.index();
        let covered_index = (!log.has_changed_after(index)?).then_some(log.applied_index);
        Ok(Some(Sighting { index, made_at_ms, covered_index }))
    }

    /// Finds the chain that this log continues. `None` if it is too early to tell.
    fn resume(
        &self,
        archive: Archive,
        chains: &mut OpenChains,
        log: &AppliedLog,
    ) -> Result<Option<Sighting>> {
        chains.retire_current();
        let cluster = &self.schedule.backups.cluster;
        let baseline = BackupBaseline::read(archive, cluster, self.group.options.group_id, None)?;
        chains.previous.take_if(|tip| !baseline.listing().reaches(tip.chain(), tip.index()));
        if let Some((tip, _)) = baseline.tip(log.formation) {
            // Another member may have made a backup of entries that this one is about to apply.
            if tip.index() > log.applied_index && tip.index() <= self.applied_log()?.last_index {
                return Ok(None);
            }
            chains.current = tip.is_in(log)?.then_some(tip);
        }
        chains.term = self.term;
        Ok(Some(self.sighting(baseline.listing().newest_of(log.formation))))
    }

    /// Returns whether the chain can go on.
    fn extend(
        &self,
        archive: Archive,
        tip: &mut ChainTip,
        log: &AppliedLog,
        through: Index,
    ) -> Result<bool> {
        let now_seconds = self.schedule.backups.system.unix_seconds();
        let proceed = || self.group.check_in_service();
        let extension = tip.extend(archive, log, through, now_seconds, &proceed)?;
        Ok(matches!(extension, Extension::Complete(_)))
    }
}
