//! Backs up the groups that have `backup_to`, applies their retention, and watches their archive.
//!
//! The leader of a group makes its backups, and every member looks whether they arrive. A timer
//! job, which runs only while there is such a group, starts the jobs that are due (`job.rs`), and
//! publishes their outcome (`timetable.rs`). A group's increments (`increments.rs`) run beside its
//! other jobs, which may take hours.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::write::Backups;
use crate::backup::BackupChain;
use crate::options::NodeOptions;
use crate::os::lock::Mutex;
use crate::replica::ReplicaEvent;
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::backup_call::BackupDone;
use crate::runtime::calls::completions::Completions;
use crate::runtime::calls::group_handle::{BackupProgress, GroupHandle};
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::snapshots::program_storage::ProgramStorage;
use crate::runtime::supervisor::{Lane, POLL_INTERVAL, SCHEDULED_JOBS_MAX};
use crate::security::BackupKey;
use crate::types::ids::Index;
use crate::types::storage::Storage;
use increments::{ChainEvent, ChainSummary, OpenChains};
use job::{JobWork, ScheduledJob, Verifications};
use timetable::{JobKind, Sighting, Timetable};

mod closing;
mod increments;
mod job;
mod timetable;

/// How many jobs of each [`JobKind`] run at a time. Those whose archive hangs do not count.
const JOBS_MAX: [usize; 3] = [8, 4, 4];
/// However many groups a node has, it takes one look in this time, and lists one name in each
/// millisecond. The groups take turns.
const LOOK_MS: i64 = 1000;
/// It may save up this much of that time.
const LOOKS_SAVED_MS: i64 = 16 * LOOK_MS;

/// The schedules of a node's groups.
pub struct BackupSchedule {
    backups: Arc<Backups>,
    completions: Arc<Completions>,
    /// All times of a schedule are milliseconds since this instant, so they ignore the wall clock.
    epoch: Instant,
    state: Mutex<ScheduleState>,
}

#[derive(Default)]
struct ScheduleState {
    groups: BTreeMap<GroupKey, Box<ScheduledGroup>>,
    has_timer: bool,
    /// The time that the looks have used up, less [`LOOKS_SAVED_MS`].
    looks_ms: i64,
    /// For each [`JobKind`], the groups that were due at the last poll and wait for a job to end.
    waiting: [VecDeque<GroupKey>; 3],
    /// While the last increments are written: when the node closes without them.
    close_at: Option<Instant>,
}

struct ScheduledGroup {
    group: Arc<GroupHandle>,
    archive: Arc<ProgramStorage>,
    timetable: Timetable,
    /// `None` while an increment job has them.
    chains: Option<Box<OpenChains>>,
    summary: ChainSummary,
    /// For the next increment job.
    events: Vec<ChainEvent>,
    /// The kind of the other job that runs.
    running: Option<JobKind>,
    verifications: Verifications,
    /// The current chain, if a look has found damage in it.
    damaged: Option<BackupChain>,
    /// A chain has begun. Its look verifies it and expires others, and so waits for no turn.
    has_new_chain: bool,
    /// The archive needs the entries after this index, and what the replica was told of that.
    archived_index: Index,
    told_index: Index,
    /// The last backup of a node that closes has all changes up to this index.
    last_index: Index,
}

impl BackupSchedule {
    pub fn new(backups: &Arc<Backups>, completions: &Arc<Completions>) -> Arc<BackupSchedule> {
        Arc::new(BackupSchedule {
            backups: backups.clone(),
            completions: completions.clone(),
            epoch: backups.system.now(),
            state: Mutex::default(),
        })
    }

    /// Runs the schedule of a group, if it has one, until the group has ended.
    pub fn add(self: &Arc<Self>, group: &Arc<GroupHandle>, options: &NodeOptions) {
        let Some(storage) = &group.options.backup_to else { return };
        let interval_ms = group.options.backup_interval_ms;
        group.metrics.backup_interval_ms.store(interval_ms, Ordering::Relaxed);
        let mut state = self.state.lock();
        let shares_it = |other: &&ScheduledGroup| {
            other.group.options.backup_to.as_ref().is_some_and(|it| Arc::ptr_eq(it, storage))
        };
        let archive = match state.groups.values().map(Box::as_ref).find(shares_it) {
            Some(other) => other.archive.clone(),
            None => {
                let supervisor = &self.backups.supervisor;
                let lane = Lane::ScheduledArchive(group.key);
                Arc::new(ProgramStorage::new(storage.clone(), supervisor, lane, options))
            }
        };
        let scheduled = ScheduledGroup {
            group: group.clone(),
            archive,
            timetable: Timetable::new(interval_ms),
            chains: Some(Box::default()),
            summary: ChainSummary::default(),
            events: Vec::new(),
            running: None,
            verifications: Verifications::default(),
            damaged: None,
            has_new_chain: false,
            archived_index: 0,
            told_index: 0,
            last_index: 0,
        };
        state.groups.insert(group.key, Box::new(scheduled));
        let had_timer = std::mem::replace(&mut state.has_timer, true);
        drop(state);
        if !had_timer {
            let schedule = self.clone();
            self.backups.supervisor.run(Lane::Timetable, "the backup schedule", move |_| {
                while schedule.poll() {
                    schedule.backups.system.sleep(POLL_INTERVAL);
                }
            });
        }
    }

    /// Wraps the end of a backup by hand. If it goes to `backup_to`, the status then shows it.
    pub fn watch_manual(
        self: &Arc<Self>,
        group: &GroupHandle,
        archive: &Arc<dyn Storage>,
        done: BackupDone,
    ) -> BackupDone {
        if !group.options.backup_to.as_ref().is_some_and(|it| Arc::ptr_eq(it, archive)) {
            return done;
        }
        let schedule = self.clone();
        let key = group.key;
        Box::new(move |result| {
            if result.is_ok() {
                schedule.update(key, ScheduledGroup::on_outdated);
            }
            done(result);
        })
    }

    /// Replaces the keys of a group. If the first one differs, a new chain begins.
    pub fn set_keys(&self, group: &GroupHandle, keys: Vec<BackupKey>) {
        group.set_backup_keys(keys);
        self.update(group.key, ScheduledGroup::on_outdated);
    }

    /// Publishes the state of each schedule, and starts the jobs that are due. Returns whether any
    /// group is left.
    fn poll(self: &Arc<Self>) -> bool {
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        let ended = state.groups.iter().filter(|(_, it)| it.group.has_ended());
        let ended: Vec<GroupKey> = ended.map(|(key, _)| *key).collect();
        let ended: Vec<_> = ended.iter().filter_map(|key| state.groups.remove(key)).collect();
        let mut due = Vec::new();
        let mut working = [0; 3];
        let mut running = 0;
        let mut commands = Vec::new();
        for (key, scheduled) in &mut state.groups {
            let progress = scheduled.group.backup_progress();
            let stalled = progress.map(|it| scheduled.publish(it, now_ms, &mut commands));
            let may_work = |kind: &JobKind| !stalled.unwrap_or_default().contains(kind);
            let increment = scheduled.chains.is_none().then_some(JobKind::Increment);
            for kind in increment.into_iter().chain(scheduled.running) {
                running += 1;
                working[kind as usize] += usize::from(may_work(&kind));
            }
            if progress.is_some() {
                let jobs = scheduled.due_jobs();
                let jobs = jobs.filter(|(due_ms, kind)| *due_ms <= now_ms && may_work(kind));
                due.extend(jobs.map(|(due_ms, kind)| (kind, due_ms, *key)));
            }
        }
        due.sort();
        let mut jobs = Vec::new();
        state.waiting = Default::default();
        for (kind, _, key) in due {
            if running < SCHEDULED_JOBS_MAX && working[kind as usize] < JOBS_MAX[kind as usize] {
                let job = self.begin(&mut state, key, kind, now_ms);
                running += usize::from(job.is_some());
                working[kind as usize] += usize::from(job.is_some());
                jobs.extend(job.map(|job| (kind, job)));
            } else {
                state.waiting[kind as usize].push_back(key);
            }
        }
        state.has_timer = !state.groups.is_empty();
        let has_timer = state.has_timer;
        let is_close_due = state.close_at.is_some_and(|at| self.backups.system.now() >= at);
        drop(state);
        if is_close_due {
            self.let_close();
        }
        // Dropping an archive runs the program's code, whose panic must not stop the node.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(ended)));
        for command in commands {
            // A closed node compacts nothing.
            let _ = self.backups.inbox.command(command);
        }
        for (kind, first) in jobs {
            self.backups.supervisor.run(Lane::Schedule, "a scheduled backup", move |_| {
                let mut next = Some(first);
                while let Some((job, work)) = next {
                    job.run(work);
                    next = job.schedule.begin_waiting(kind);
                }
            });
        }
        has_timer
    }

    /// The job that takes the place of one that has ended.
    fn begin_waiting(self: &Arc<Self>, kind: JobKind) -> Option<(ScheduledJob, JobWork)> {
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        let key = state.waiting[kind as usize].pop_front()?;
        self.begin(&mut state, key, kind, now_ms)
    }

    /// `None` if the job has to wait.
    fn begin(
        self: &Arc<Self>,
        state: &mut ScheduleState,
        key: GroupKey,
        kind: JobKind,
        now_ms: i64,
    ) -> Option<(ScheduledJob, JobWork)> {
        // The last increments have taken the place of all jobs.
        if state.close_at.is_some() {
            return None;
        }
        let scheduled = state.groups.get_mut(&key)?;
        let term = scheduled.timetable.term();
        let work = match kind {
            JobKind::Increment => JobWork::Increment {
                chains: scheduled.chains.take()?,
                events: std::mem::take(&mut scheduled.events),
                is_due: scheduled.entries_due_ms().is_some_and(|due_ms| due_ms <= now_ms),
            },
            _ if scheduled.running.is_some() => return None,
            JobKind::Full => JobWork::Full { damaged: scheduled.damaged },
            JobKind::Look => {
                if !std::mem::take(&mut scheduled.has_new_chain) {
                    if state.looks_ms > now_ms + LOOKS_SAVED_MS {
                        return None;
                    }
                    state.looks_ms = state.looks_ms.max(now_ms) + LOOK_MS;
                }
                let verifications = Box::new(std::mem::take(&mut scheduled.verifications));
                JobWork::Look { current: scheduled.summary.current, verifications }
            }
        };
        if kind != JobKind::Increment {
            scheduled.running = Some(kind);
        }
        scheduled.timetable.on_begun(kind, now_ms);
        let job = ScheduledJob {
            schedule: self.clone(),
            group: scheduled.group.clone(),
            archive: scheduled.archive.clone(),
            term,
            begun_ms: now_ms,
        };
        Some((job, work))
    }

    fn on_listed(&self, key: GroupKey, object_count: usize) {
        self.update(key, |it| it.timetable.on_listed(object_count));
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        state.looks_ms = state.looks_ms.max(now_ms) + object_count as i64;
    }

    /// Records what a group's running job has learned.
    fn update(&self, key: GroupKey, record: impl FnOnce(&mut ScheduledGroup)) {
        if let Some(scheduled) = self.state.lock().groups.get_mut(&key) {
            record(scheduled);
        }
    }

    fn now_ms(&self) -> i64 {
        self.backups.system.now().saturating_duration_since(self.epoch).as_millis() as i64
    }
}

impl ScheduledGroup {
    /// Publishes its report, and tells its replica what the archive needs. Returns the jobs for
    /// which the archive hangs.
    fn publish(
        &mut self,
        progress: BackupProgress,
        now_ms: i64,
        commands: &mut Vec<LoopCommand>,
    ) -> &'static [JobKind] {
        self.timetable.observe(progress, now_ms);
        if !self.timetable.keeps_track() {
            self.summary = ChainSummary::default();
            self.damaged = None;
        }
        if self.timetable.term().is_none() {
            // It may lead again in the same term, once a skip has replaced its state. It must then
            // forget the full backup that it had begun, and read the archive.
            self.events.clear();
            self.events.extend([ChainEvent::Ended(None), ChainEvent::Outdated]);
        }
        let hang = self.archive.hang();
        let hang = hang.as_ref().map(|call| (call.label(), call.idle()));
        self.group.publish_backups(self.timetable.report(now_ms, hang));
        // A leader that knows its chains adds to them without a listing.
        let stalled: &[JobKind] = match hang {
            None => &[],
            Some(_) if self.timetable.keeps_track() && !self.archive.hangs_on_an_object() => {
                &[JobKind::Full, JobKind::Look]
            }
            Some(_) => &[JobKind::Increment, JobKind::Full, JobKind::Look],
        };
        let index = self.archived_index;
        // The event wakes the group, so it waits until it allows a compaction.
        if index < self.told_index || index.min(progress.snapshot_index) > self.told_index {
            self.told_index = index;
            let event = ReplicaEvent::Archived { index };
            commands.push(LoopCommand::Event { key: self.group.key, event });
        }
        stalled
    }

    /// The jobs that it needs, each with the time from which it is due.
    fn due_jobs(&self) -> impl Iterator<Item = (i64, JobKind)> {
        let timetable = &self.timetable;
        let increment_ms = match (timetable.term(), &self.chains) {
            (None, _) | (_, None) => None,
            (term, Some(chains)) if !chains.are_known(term) || !self.events.is_empty() => {
                Some(timetable.retry_ms(JobKind::Increment))
            }
            _ => self.entries_due_ms(),
        };
        let needs_full = self.summary.needs_full || self.damaged.is_some();
        let is_full_due = needs_full && self.events.is_empty();
        let full_ms = is_full_due.then(|| timetable.full_due_ms());
        let is_resuming = timetable.term().is_some() && !timetable.keeps_track();
        let look_ms = (!is_resuming).then(|| timetable.look_due_ms());
        let times = [increment_ms, full_ms, look_ms].into_iter();
        let kinds = [JobKind::Increment, JobKind::Full, JobKind::Look];
        times.zip(kinds).filter_map(|(due_ms, kind)| Some((due_ms?, kind)))
    }

    fn entries_due_ms(&self) -> Option<i64> {
        self.timetable.increment_due_ms().filter(|_due| self.summary.is_open)
    }

    fn on_outdated(&mut self) {
        self.events.push(ChainEvent::Outdated);
        if self.timetable.term().is_none() {
            self.timetable.look_soon();
        }
    }

    fn on_entries_added(
        &mut self,
        job: &ScheduledJob,
        chains: Box<OpenChains>,
        sighting: Option<Sighting>,
    ) {
        if job.term == self.timetable.term() {
            let chain_of = |summary: ChainSummary| summary.current.map(|(chain, ..)| chain);
            let before = std::mem::replace(&mut self.summary, chains.summary());
            let current = chain_of(self.summary);
            self.damaged.take_if(|damaged| Some(*damaged) != current);
            if current.is_some() && current != chain_of(before) {
                self.has_new_chain = self.timetable.keeps_track();
                self.timetable.look_soon();
            }
            if current.is_some() && !self.summary.needs_full && self.damaged.is_none() {
                self.timetable.forget_full_failures();
            }
            if let Some(sighting) = sighting {
                self.timetable.on_sighting(sighting, job.begun_ms);
            }
            if chains.are_known(job.term) {
                self.archived_index = chains.archived_index();
            }
        }
        self.chains = Some(chains);
    }

    fn on_full_ended(&mut self, written: Option<(String, u64, i64)>) {
        self.running = None;
        if written.is_some() {
            self.summary.needs_full = false;
            self.damaged = None;
        }
        self.events.push(ChainEvent::Ended(written));
    }

    /// A look has listed the archive. A leader knows better from its increments.
    fn on_listed(&mut self, job: &ScheduledJob, sighting: Sighting, ahead: Option<String>) {
        self.timetable.set_ahead(ahead);
        if job.term.is_none() && self.timetable.term().is_none() {
            self.timetable.on_sighting(sighting, job.begun_ms);
            self.archived_index = sighting.index;
        }
    }

    fn on_looked(&mut self, verifications: Verifications, damaged: Option<BackupChain>) {
        self.running = None;
        self.verifications = verifications;
        self.damaged = damaged;
    }
}
