//! The jobs of a schedule. Each blocks its thread, and ends early if its group stops.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::super::super::calls::backup_call::BackupCall;
use super::super::super::calls::closed;
use super::super::super::calls::completions::{Call, Callback};
use super::super::super::calls::inbox::Command;
use super::super::super::supervisor::{catch_panic, POLL_INTERVAL};
use super::super::super::system::Signal;
use super::super::back_up::Running;
use super::known_archives::KnownArchive;
use super::repairs::Repairs;
use super::timetable::{GoodBackup, Setback, Task};
use super::BackupSchedule;
use crate::backup::{
    is_damage, read_with_retry, recheck_blocks, remove_expired, verify_blocks, Archive,
    BackupContext, BackupManifest, Mark, Owner, Place, Retention, ScheduledBackup, Verdicts, Work,
};
use crate::os::lock::Mutex;
use crate::replica::Event;
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// What the jobs of a group have learned about its archive.
#[derive(Default)]
pub(super) struct Findings {
    /// Whether the archive has ever listed a backup of the group.
    pub(super) has_seen_backup: bool,
    /// The newest backup, if it was intact when it was last read.
    verified: Option<(Place, GoodBackup)>,
    /// The blocks of the newest backup that were not.
    damaged: BTreeSet<BlockHash>,
    /// When the last backup of this process began, even if it added nothing or is not verified.
    written_at_ms: Option<i64>,
    verdicts: Verdicts,
    repairs: Repairs,
}

impl Findings {
    pub(super) fn verified_place(&self) -> Option<Place> {
        self.verified.as_ref().map(|(place, _)| place.clone())
    }
}

pub(super) struct Job {
    pub(super) schedule: Arc<BackupSchedule>,
    /// The id of its mark.
    pub(super) id: Uuid,
    pub(super) context: Running,
    pub(super) archive: Arc<dyn Storage>,
    /// Empty for a prune.
    pub(super) findings: Findings,
}

/// What a backup job has achieved, even if it has failed.
#[derive(Default)]
struct Progress {
    good: Option<GoodBackup>,
    has_garbage: bool,
}

type Attempt = std::result::Result<(), Setback>;

/// The result of a call to the group.
struct Answer {
    result: Mutex<Option<Result<()>>>,
    arrived: Signal,
}

impl Job {
    pub(super) fn run(mut self, task: Task) {
        let (mut progress, key) = (Progress::default(), self.context.group.key);
        let attempt = catch_panic("the schedule", || {
            Ok(match task {
                Task::BackUp => self.back_up(&mut progress),
                Task::Prune => super::pruning::prune(&self).map_err(Setback::from),
                Task::Look => self.places().map(drop).map_err(Setback::from),
            })
        });
        let setback = attempt.unwrap_or_else(|error| Err(error.into())).err();
        let (group, prunes) = (&self.context.group, !self.retention().keeps_all());
        if let (Some(Setback::Failed(error)), Ok(())) = (&setback, group.check_in_service()) {
            let group = group.options.group_id;
            tracing::warn!(group, ?task, %error, "a job of the backup schedule has failed");
        }
        self.schedule.finish(key, task, self.findings, |timetable, now_ms| match task {
            Task::BackUp => {
                timetable.backed_up(progress.good, setback, now_ms);
                if prunes {
                    timetable.plan_prune(progress.has_garbage, now_ms);
                }
            }
            Task::Prune => setback.into_iter().for_each(|it| timetable.prune_failed(it, now_ms)),
            Task::Look => timetable.looked(now_ms),
        });
    }

    fn back_up(&mut self, progress: &mut Progress) -> Attempt {
        let (begun_ms, status) = (self.schedule.now_ms(), self.context.group.status());
        let formation = status.formation;
        let newest = self.places()?.pop().filter(|place| place.formation == formation);
        let archive = Archive::new(&*self.archive);
        let read = newest.as_ref().map(|it| read_with_retry(|| archive.read_manifest(it)));
        let has_damaged_blocks = !self.findings.damaged.is_empty();
        let (interval_ms, repairs) = (self.interval_ms(), &mut self.findings.repairs);
        let is_unreadable = matches!(&read, Some(Err(error)) if is_damage(error));
        if let Some(place) = newest.as_ref().filter(|_| is_unreadable) {
            repairs.on_unreadable_manifest((place.number, status.term), begun_ms, interval_ms);
        } else if has_damaged_blocks {
            repairs.on_damaged_blocks(begun_ms, interval_ms);
        }
        let may_repair = repairs.is_allowed(begun_ms);
        let is_replaced = is_unreadable && may_repair;
        let previous = read.filter(|_| !is_replaced).transpose()?;
        let known = newest.as_ref().zip(previous.as_ref());
        let current_at_ms = known.and_then(|(place, manifest)| self.current_at_ms(place, manifest));
        if let Some(at_ms) = current_at_ms {
            // The rest of this job may take long, or never end.
            self.schedule.update(self.context.group.key, |it| it.timetable.found(at_ms));
        }
        if let Some((_, manifest)) = known {
            // The fault may have ended. If not, the next backup writes these blocks again.
            let damaged = &mut self.findings.damaged;
            drop(recheck_blocks(&*self.archive, manifest, &self.context, damaged));
        }
        let is_repair = is_replaced || may_repair && !self.findings.damaged.is_empty();
        // Any backup writes the damaged blocks again, so a retry must not count as a due one.
        let written_at_ms =
            self.findings.written_at_ms.filter(|_| !self.findings.damaged.is_empty());
        let last_ms = current_at_ms.max(written_at_ms);
        let is_due = is_repair || last_ms.is_none_or(|at_ms| begun_ms >= at_ms + interval_ms);
        let written = if is_due { self.write(previous) } else { Ok(()) };
        match &written {
            Err(Setback::Blocked(rival)) if is_repair => {
                let message =
                    format!("the newest backup is damaged or unreadable, and {}", rival.message);
                return Err(Setback::Blocked(Error { message, ..rival.clone() }));
            }
            Err(Setback::Blocked(_)) => return written,
            Err(Setback::Failed(error)) => progress.has_garbage = error.code == Code::NoSpace,
            Ok(()) if is_repair => self.findings.repairs.on_written(begun_ms, interval_ms),
            Ok(()) => {}
        }
        // The retention also follows a failure, which may be that of a full archive.
        let confirmed_at_ms = (is_due && written.is_ok()).then_some(begun_ms);
        self.findings.written_at_ms = confirmed_at_ms.or(self.findings.written_at_ms);
        let retained = self.verify_and_retain(formation, confirmed_at_ms, progress);
        written.and(retained.map_err(Setback::from))
    }

    /// Lists the group's backups of all formations, oldest first.
    fn places(&mut self) -> Result<Vec<Place>> {
        let group = self.context.group.options.group_id;
        let places = Archive::new(&*self.archive).places(group)?;
        if self.findings.has_seen_backup && !places.is_empty() {
            return Ok(places);
        }
        let place = self.archive.display("backups");
        let generation = self.context.group.charter.as_ref().map(|charter| charter.generation);
        let known = KnownArchive::new(&self.schedule.directory, group, generation, &place)?;
        if !places.is_empty() {
            self.findings.has_seen_backup = true;
            // A node whose own disk is full needs its backups most.
            if let Err(error) = known.record() {
                tracing::warn!(group, %error, "the archive of `backup_to` was not recorded");
            }
        } else if self.findings.has_seen_backup || known.is_recorded()? {
            let message = format!(
                "{place} has lost all backups of the group, so its disk may not be mounted: mount \
                 it. To continue with an empty archive, make one backup into it by hand"
            );
            return Err(Error::rejected(Code::NotFound, message));
        }
        Ok(places)
    }

    /// When a backup was last known to hold the current state; `None` if it is dated in the future.
    fn current_at_ms(&self, place: &Place, manifest: &BackupManifest) -> Option<i64> {
        if let Some((_, good)) = self.findings.verified.as_ref().filter(|(it, _)| it == place) {
            return good.current_at_ms;
        }
        let age = self.context.unix_seconds().checked_sub(manifest.origin.made_at_seconds)?;
        Some(self.schedule.now_ms() - i64::from(u32::try_from(age).ok()?) * 1000)
    }

    fn write(&self, previous: Option<BackupManifest>) -> Attempt {
        self.check_cluster()?;
        let mark = Arc::new(Mutex::new(self.mark(Work::Backup)));
        let damaged = self.findings.damaged.clone();
        let written = self.write_marked(ScheduledBackup { mark: mark.clone(), damaged, previous });
        mark.lock().discard(&*self.archive);
        written
    }

    /// An archive that is in use or refuses writes is noticed before a snapshot is taken for it.
    fn write_marked(&self, scheduled: ScheduledBackup) -> Attempt {
        let (mark, group) = (scheduled.mark.clone(), &self.context.group);
        mark.lock().write(&*self.archive)?;
        let (clock, is_busy) =
            (|| self.context.unix_seconds(), |id, work| self.schedule.is_busy(id, work));
        if let Some(refusal) = mark.lock().find_rival(&*self.archive, &clock, &is_busy)? {
            return Err(Setback::Blocked(refusal));
        }
        let inbox = &self.schedule.backups.inbox;
        // The linearizable read shows that this replica has the current state.
        self.call(&mark, |done| {
            let callback = Callback::quick(move |read| done(read.map(drop)));
            let (completion, timeout_ticks) =
                (Call::One { callback, bytes: 0 }, group.proposal_timeout_ticks);
            let event = Event::ReadIndex { completion, timeout_ticks };
            let sent = inbox.command(Command::Event { key: group.key, event });
            sent.map_err(|_| closed()).inspect_err(|_| group.release(1, 0))
        })?;
        Ok(self.call(&mark, |done| {
            let (completions, archive) = (self.schedule.completions.clone(), self.archive.clone());
            let done = Box::new(move |backup: Result<_>| done(backup.map(drop)));
            let mut call = Box::new(BackupCall::new(group.clone(), completions, archive, done));
            call.set_scheduled(scheduled);
            call.read_archive()?;
            inbox.command(Command::BackUp { key: group.key, call }).map_err(|_| closed())
        })?)
    }

    /// Submits a call, which counts as pending in the group, and renews the mark until it ends.
    fn call(
        &self,
        mark: &Mutex<Mark>,
        submit: impl FnOnce(Box<dyn FnOnce(Result<()>) + Send>) -> Result<()>,
    ) -> Result<()> {
        let answer = Arc::new(Answer { result: Mutex::new(None), arrived: Signal::default() });
        let for_call = answer.clone();
        self.context.group.reserve_continuation();
        submit(Box::new(move |result| {
            *for_call.result.lock() = Some(result);
            for_call.arrived.give();
        }))?;
        let mut renews = true;
        loop {
            self.context.system.wait(&answer.arrived, POLL_INTERVAL);
            if let Some(result) = answer.result.lock().take() {
                return result;
            }
            self.context.check_not_cancelled()?;
            // After a failure, the writer renews the mark or reports why it cannot.
            renews =
                renews && mark.lock().renew(&*self.archive, self.context.unix_seconds()).is_ok();
        }
    }

    /// Reads the newest backup if it is new, if its age starts again, or if others are to be
    /// removed in its favour. `confirmed_at_ms` is when it was found to hold the current state, if
    /// it just was.
    fn verify_and_retain(
        &mut self,
        formation: Uuid,
        confirmed_at_ms: Option<i64>,
        progress: &mut Progress,
    ) -> Result<()> {
        let mut places = self.places()?;
        places.retain(|place| place.formation == formation);
        let Some(newest) = places.last() else {
            return Err(Error::rejected(Code::NotFound, "the archive does not list the backup"));
        };
        let manifest = Archive::new(&*self.archive).read_manifest(newest)?;
        let current_at_ms = confirmed_at_ms.or_else(|| self.current_at_ms(newest, &manifest));
        let was_verified = self.findings.verified.take().is_some_and(|(place, _)| place == *newest);
        let is_read_first = !was_verified || confirmed_at_ms.is_some();
        if is_read_first {
            self.verify(newest, &manifest)?;
        }
        let (retention, verdicts) = (self.retention(), &mut self.findings.verdicts);
        let expired = retention.expired(&*self.archive, &places, &self.context, verdicts);
        if !is_read_first && expired.as_ref().is_ok_and(|expired| !expired.is_empty()) {
            self.verify(newest, &manifest)?;
        }
        let good = GoodBackup { index: newest.index, current_at_ms };
        (self.findings.verified, progress.good) = (Some((newest.clone(), good)), Some(good));
        self.findings.repairs.on_verified();
        let expired = expired?;
        if expired.is_empty() {
            return Ok(());
        }
        progress.has_garbage = true;
        remove_expired(&*self.archive, &places, &expired, &self.context)
    }

    fn verify(&mut self, newest: &Place, manifest: &BackupManifest) -> Result<()> {
        let Findings { damaged, verdicts, .. } = &mut self.findings;
        let mut known = std::mem::take(damaged);
        let verified = verify_blocks(&*self.archive, manifest, &self.context, damaged);
        if verified.as_ref().is_err_and(|error| !is_damage(error)) {
            // It has not read every block.
            damaged.append(&mut known);
        }
        match verified {
            Ok(()) => verdicts.add_intact(newest),
            // Older backups may share the damaged blocks.
            Err(_) => *verdicts = Verdicts::default(),
        }
        verified
    }

    /// Must precede any mark: owners are told apart only by ids, which another cluster has too.
    pub(super) fn check_cluster(&self) -> Result<()> {
        Archive::new(&*self.archive).check_cluster(&self.schedule.cluster).map(drop)
    }

    pub(super) fn mark(&self, work: Work) -> Mark {
        let group_id = self.context.group.options.group_id;
        let owner = Owner::new(&self.schedule.cluster, self.schedule.node_id, group_id);
        Mark::new(work, self.id, Some(owner), self.context.unix_seconds())
    }

    fn retention(&self) -> Retention {
        let options = &self.context.group.options;
        Retention { backups: options.retained_backups, days: options.retained_backup_days }
    }

    pub(super) fn interval_ms(&self) -> i64 {
        self.context.group.options.backup_interval_ms as i64
    }
}
