//! The jobs of a schedule. Each blocks its thread, and ends early if its group stops.

use std::sync::Arc;

use super::increments::{ChainEvent, OpenChains};
use super::timetable::{JobKind, Sighting};
use super::{BackupSchedule, ScheduledGroup};
use crate::backup::{
    Archive, ArchiveListing, BackupChain, BackupPath, Retention, VerificationCache,
};
use crate::os::lock::Mutex;
use crate::replica::{AppliedLog, FORMATION_INDEX};
use crate::runtime::backup::write::no_state;
use crate::runtime::calls::backup_call::BackupCall;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::supervisor::{POLL_INTERVAL, catch_panic};
use crate::runtime::system::Signal;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Term, Uuid};
use crate::types::storage::Storage;

/// A chain is read again after an interval for each of this many bytes of its state, and after this
/// many for each object of the group.
const READ_BYTES_PER_INTERVAL: u64 = 16 << 10;
const READ_INTERVALS_PER_OBJECT: u64 = 10;
/// With the default interval, eight hours and thirty days.
const READ_INTERVALS_MIN: u64 = 480;
const READ_INTERVALS_MAX: u64 = 43_200;

/// What a leader has read of its archive.
#[derive(Default)]
pub(super) struct Verifications {
    cache: VerificationCache,
    /// The chain whose reading has begun last, and when.
    last: Option<(BackupChain, i64)>,
    /// Whether that has yet to reach the chain's end.
    is_reading: bool,
}

/// A job, with the state that only it may use while it runs.
pub(super) enum JobWork {
    Increment { chains: Box<OpenChains>, events: Vec<ChainEvent>, is_due: bool },
    Full { damaged: Option<BackupChain> },
    Look { current: Option<(BackupChain, Index, u64)>, verifications: Box<Verifications> },
}

/// How a look has ended, if it has not failed.
enum Looked {
    Sound,
    /// The leader's chain is not the newest, so nothing was verified. That does not end a series of
    /// failures, or an archive that damages each new chain would never be reported.
    Outdated,
}

pub(super) struct ScheduledJob {
    pub(super) schedule: Arc<BackupSchedule>,
    pub(super) group: Arc<GroupHandle>,
    pub(super) archive: Arc<dyn Storage>,
    /// The term in which the replica led when the job began.
    pub(super) term: Option<Term>,
    pub(super) begun_ms: i64,
}

/// A replica that forms, or is being restored, has nothing to compare with the archive yet.
fn is_failure(error: &Error) -> bool {
    error.code != Code::Forming
}

impl ScheduledJob {
    pub(super) fn run(&self, work: JobWork) {
        match work {
            JobWork::Increment { mut chains, events, is_due } => {
                let result = self.attempt(|| self.add_entries(&mut chains, events, is_due));
                self.end(JobKind::Increment, result.as_ref().err(), is_due, |scheduled| {
                    let sighting = result.as_ref().ok().copied().flatten();
                    scheduled.on_entries_added(self, chains, sighting);
                });
            }
            JobWork::Full { damaged } => {
                let result = self.attempt(|| self.back_up_state(damaged));
                self.end(JobKind::Full, result.as_ref().err(), true, |scheduled| {
                    scheduled.on_full_ended(result.as_ref().ok().cloned());
                });
            }
            JobWork::Look { current, mut verifications } => {
                let result = self.attempt(|| self.look(current, &mut verifications));
                let damaged =
                    current.map(|it| it.0).filter(|it| verifications.cache.has_damage(*it));
                let record = |it: &mut ScheduledGroup| it.on_looked(*verifications, damaged);
                match result {
                    Ok(Looked::Outdated) => self.schedule.update(self.group.key, record),
                    result => self.end(JobKind::Look, result.as_ref().err(), true, record),
                }
            }
        }
    }

    pub(super) fn attempt<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let result = catch_panic("the backup schedule", work);
        let failure = result.as_ref().err().filter(|error| is_failure(error));
        if let (Some(error), Ok(())) = (failure, self.group.check_in_service()) {
            let group = self.group.options.group_id;
            tracing::warn!(group, %error, "a job of the backup schedule has failed");
        }
        result
    }

    fn end(
        &self,
        kind: JobKind,
        failure: Option<&Error>,
        was_due: bool,
        record: impl FnOnce(&mut ScheduledGroup),
    ) {
        let now_ms = self.schedule.now_ms();
        let failure = failure.filter(|error| is_failure(error)).cloned();
        self.schedule.update(self.group.key, |scheduled| {
            record(scheduled);
            scheduled.timetable.on_ended(kind, failure, was_due.then_some(self.begun_ms), now_ms);
        });
    }

    /// Returns what [`ChainEvent::Ended`] says of the backup.
    pub(super) fn back_up_state(&self, damaged: Option<BackupChain>) -> Result<(String, u64, i64)> {
        let BackupSchedule { backups, completions, .. } = &*self.schedule;
        let schedule = self.schedule.clone();
        let key = self.group.key;
        let on_begun =
            move |tip| schedule.update(key, |it| it.events.push(ChainEvent::Begun(Box::new(tip))));
        let backup = self.ask(|done| {
            self.group.pending.reserve_continuation();
            let archive = self.archive.clone();
            let mut call = BackupCall::new(self.group.clone(), completions.clone(), archive, done);
            call.set_scheduled(damaged, Box::new(on_begun));
            backups.attempt(Box::new(call));
        })??;
        Ok((backup.chain, backup.bytes, self.begun_ms))
    }

    /// `current` is the chain that the leader is adding to.
    fn look(
        &self,
        current: Option<(BackupChain, Index, u64)>,
        verifications: &mut Verifications,
    ) -> Result<Looked> {
        let keys = self.group.backup_keys();
        let archive = Archive::new(&*self.archive).with_keys(&keys);
        let log = self.applied_log()?;
        let listing = archive.listing(self.group.options.group_id)?;
        self.schedule.on_listed(self.group.key, listing.object_count());
        let ahead = self.backup_ahead(archive, &listing, &log)?;
        let newest = listing.newest_of(log.formation);
        let mut sighting = self.sighting(newest);
        if self.term.is_none() && !log.has_changed_after(sighting.index.max(FORMATION_INDEX))? {
            sighting.covered_index = Some(log.applied_index.max(sighting.index));
        }
        let options = &self.group.options;
        let retention = Retention {
            backups: options.retained_backups,
            days: options.retained_backup_days,
            span_ms: options.backup_retention_ms,
            keeps_first: ahead.is_some(),
        };
        self.schedule.update(self.group.key, |it| it.on_listed(self, sighting, ahead));
        let formation = log.formation;
        drop(log);
        if let Some(newest) = newest {
            // A member that lacks the key could neither continue the backups nor restore them.
            archive.objects(newest.chain)?;
        }
        match current {
            Some(current) => self.verify_and_retain(
                archive,
                listing,
                formation,
                current,
                retention,
                verifications,
            ),
            None => Ok(Looked::Sound),
        }
    }

    fn verify_and_retain(
        &self,
        archive: Archive,
        listing: ArchiveListing,
        formation: Uuid,
        (chain, index, state_bytes): (BackupChain, Index, u64),
        retention: Retention,
        Verifications { cache, last, is_reading }: &mut Verifications,
    ) -> Result<Looked> {
        let options = &self.group.options;
        let is_newest = listing.newest_state().is_some_and(|state| state.chain == chain);
        let newest = listing.paths().rfind(|path| path.chain == chain && path.index <= index);
        let (Some(newest), true) = (newest, is_newest && listing.reaches(chain, index)) else {
            if listing.newest_of(formation).is_none() {
                let group = options.group_id;
                tracing::warn!(group, "`backup_to` has lost the group's backups: is it mounted?");
            }
            self.schedule.update(self.group.key, |it| it.events.push(ChainEvent::Outdated));
            return Ok(Looked::Outdated);
        };
        let proceed = || self.group.check_in_service();
        let intervals = (state_bytes / READ_BYTES_PER_INTERVAL)
            .max(listing.object_count() as u64 * READ_INTERVALS_PER_OBJECT)
            .clamp(READ_INTERVALS_MIN, READ_INTERVALS_MAX);
        let pause_ms = (intervals * options.backup_interval_ms) as i64;
        if last.is_none_or(|(last, at_ms)| last != chain || self.begun_ms >= at_ms + pause_ms) {
            cache.expire(chain);
            *last = Some((chain, self.begun_ms));
            *is_reading = true;
        }
        if *is_reading {
            cache.verify(archive, &listing, newest, &proceed)?;
            *is_reading = false;
        }
        retention.apply(archive, listing, newest, cache, &proceed)?;
        Ok(Looked::Sound)
    }

    /// Describes a backup with entries that a recovery has lost.
    fn backup_ahead(
        &self,
        archive: Archive,
        listing: &ArchiveListing,
        log: &AppliedLog,
    ) -> Result<Option<String>> {
        for kept in log.membership.recovered_logs.iter().rev() {
            let formation = Uuid::from_slice(&kept.formation).unwrap_or_default();
            if let Some(backup) = archive.ahead_in(listing, formation, (kept.term, kept.index))? {
                return Ok(Some(format!(
                    "the recovery went on from index {}, but the archive has index {} in {}",
                    kept.index, backup.index, backup.name
                )));
            }
        }
        Ok(None)
    }

    pub(super) fn sighting(&self, newest: Option<BackupPath>) -> Sighting {
        let Some(newest) = newest else { return Sighting::default() };
        let now_seconds = self.schedule.backups.system.unix_seconds();
        let age = now_seconds.checked_sub(newest.made_at_seconds).and_then(|it| it.try_into().ok());
        let made_at_ms = age.map(|seconds: u32| self.schedule.now_ms() - i64::from(seconds) * 1000);
        Sighting { index: newest.index, made_at_ms, covered_index: None }
    }

    /// **Errors**: `Forming` if the replica has no state; why the group is out of service.
    pub(super) fn applied_log(&self) -> Result<AppliedLog> {
        let key = self.group.key;
        let log = self.ask(|done| {
            // A closed node has put the group out of service.
            let _ = self.schedule.backups.inbox.command(LoopCommand::ReadAppliedLog { key, done });
        });
        log?.ok_or_else(no_state)
    }

    /// Waits until another thread has called what `begin` gets.
    fn ask<T: Send + 'static>(&self, begin: impl FnOnce(Box<dyn FnOnce(T) + Send>)) -> Result<T> {
        let shared = Arc::new((Mutex::new(None), Signal::default()));
        let of_answer = shared.clone();
        begin(Box::new(move |answer| {
            *of_answer.0.lock() = Some(answer);
            of_answer.1.give();
        }));
        loop {
            self.schedule.backups.system.wait(&shared.1, POLL_INTERVAL);
            if let Some(answer) = shared.0.lock().take() {
                return Ok(answer);
            }
            self.group.check_in_service()?;
        }
    }
}
