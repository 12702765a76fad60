//! Backs up the groups that have `backup_to`, and prunes their archives.
//!
//! The leader of a group runs its schedule. The event loop takes no part in it: a timer thread,
//! which exists only while there is such a group, starts the jobs that are due (`job.rs`), and
//! publishes their outcome (`timetable.rs`). A new leader learns from the archive when the next
//! backup is due.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::background::{Background, Jobs, SCHEDULED_JOBS_MAX};
use super::super::calls::completions::Completions;
use super::super::calls::group_handle::GroupHandle;
use super::super::calls::GroupKey;
use super::back_up::{Backups, Running};
use super::program_storage::ProgramStorages;
use super::watched_storage::{StorageCalls, WatchedStorage};
use crate::backup::Place;
use crate::directory::Identity;
use crate::os::lock::Mutex;
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::order::Order;
use crate::types::storage::Storage;
use job::{Findings, Job};
use timetable::{Task, Timetable};

mod job;
mod known_archives;
mod repairs;
mod timetable;

/// How often the timer, and a job that waits, check whether there is something to do.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// How many backups run at a time. Those whose archive hangs do not count.
const BACKUPS_MAX: usize = 4;
/// An archive hangs while one of its calls has taken this long.
const HANGS_AFTER: Duration = Duration::from_secs(5);
/// A prune reads the manifests of all groups, and holds up their backups. So the next one waits
/// this many times as long as it took, up to the limit below.
const PRUNE_PAUSE_FACTOR: i64 = 9;
const PRUNE_PAUSE_MS_MAX: i64 = 600_000;

/// The schedules of a node's groups.
pub(in crate::runtime) struct BackupSchedule {
    cluster: String,
    node_id: NodeId,
    /// The data directory.
    directory: PathBuf,
    /// Differs between the openings of a node, so that the ids of their marks do.
    first_id: u128,
    backups: Arc<Backups>,
    completions: Arc<Completions>,
    timer: Arc<Jobs>,
    jobs: Arc<Jobs>,
    /// All times of a schedule are milliseconds since this instant, so they ignore the wall clock.
    epoch: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    groups: BTreeMap<GroupKey, ScheduledGroup>,
    has_timer: bool,
    job_count: u64,
    next_prune_ms: i64,
}

struct ScheduledGroup {
    group: Arc<GroupHandle>,
    archive: Arc<WatchedStorage>,
    timetable: Timetable,
    /// A running job has them.
    findings: Findings,
    running: Option<Task>,
}

impl ScheduledGroup {
    /// The method of the archive that hangs, and for how long.
    fn hang(&self, now: Instant) -> Option<(&'static str, Duration)> {
        self.archive.calls.oldest(now).filter(|(_, age)| *age >= HANGS_AFTER)
    }
}

impl BackupSchedule {
    pub(in crate::runtime) fn new(
        identity: &Identity,
        directory: &Path,
        backups: &Arc<Backups>,
        completions: &Arc<Completions>,
        background: &Background,
    ) -> Arc<BackupSchedule> {
        let opening = u128::from(identity.boot_counter) << 64;
        Arc::new(BackupSchedule {
            cluster: identity.cluster.clone(),
            node_id: identity.node_id,
            // The program may change the current directory.
            directory: std::path::absolute(directory).unwrap_or_else(|_| directory.into()),
            first_id: u128::from_be_bytes(identity.incarnation.0) ^ opening,
            backups: backups.clone(),
            completions: completions.clone(),
            timer: background.backup_timer.clone(),
            jobs: background.backup_schedule.clone(),
            epoch: backups.system.now(),
            state: Mutex::default(),
        })
    }

    /// Runs the schedule of a group, if it has one, until the group has ended.
    pub(in crate::runtime) fn add(
        self: &Arc<Self>,
        group: &Arc<GroupHandle>,
        storages: &ProgramStorages,
    ) {
        let Some(storage) = &group.options.backup_to else { return };
        let interval_ms = group.options.backup_interval_ms;
        group.metrics.backup_interval_ms.store(interval_ms, Ordering::Relaxed);
        let mut state = self.state.lock();
        let shares_it = |other: &&ScheduledGroup| {
            other.group.options.backup_to.as_ref().is_some_and(|it| Arc::ptr_eq(it, storage))
        };
        let archive = match state.groups.values().find(shares_it) {
            Some(other) => other.archive.clone(),
            None => Arc::new(WatchedStorage {
                storage: storages.add_scheduled(storage.clone()),
                calls: Arc::<StorageCalls>::default(),
                system: self.backups.system.clone(),
            }),
        };
        let (timetable, findings) = (Timetable::new(interval_ms), Findings::default());
        let scheduled =
            ScheduledGroup { group: group.clone(), archive, timetable, findings, running: None };
        state.groups.insert(group.key, scheduled);
        let had_timer = std::mem::replace(&mut state.has_timer, true);
        drop(state);
        if !had_timer {
            let schedule = self.clone();
            self.timer.run(move || {
                while schedule.poll() {
                    schedule.backups.system.sleep(POLL_EVERY);
                }
            });
        }
    }

    /// Publishes the state of each schedule, and starts the jobs that are due. Returns whether any
    /// group is left.
    fn poll(self: &Arc<Self>) -> bool {
        let (now, now_ms) = (self.backups.system.now(), self.now_ms());
        let mut state = self.state.lock();
        let ended = state.groups.iter().filter(|(_, it)| it.group.has_ended());
        let ended: Vec<GroupKey> = ended.map(|(key, _)| *key).collect();
        let ended: Vec<_> = ended.iter().filter_map(|key| state.groups.remove(key)).collect();
        for scheduled in state.groups.values_mut() {
            let (hang, is_running) = (scheduled.hang(now), scheduled.running.is_some());
            let ScheduledGroup { group, timetable, .. } = scheduled;
            timetable.set_term(group.leader_term(), now_ms);
            group.publish_backups(timetable.report(now_ms, is_running, hang));
        }
        let jobs = self.take_due_jobs(&mut state, now, now_ms);
        state.has_timer = !state.groups.is_empty();
        let has_timer = state.has_timer;
        drop(state);
        // Dropping an archive runs the program's code.
        drop(ended);
        for (task, job) in jobs {
            self.jobs.run(move || job.run(task));
        }
        has_timer
    }

    fn take_due_jobs(
        self: &Arc<Self>,
        state: &mut State,
        now: Instant,
        now_ms: i64,
    ) -> Vec<(Task, Job)> {
        let (mut running, mut backups, mut prunes, mut due) = (0, 0, 0, Vec::new());
        for (key, scheduled) in &state.groups {
            running += usize::from(scheduled.running.is_some());
            match scheduled.running {
                _ if scheduled.hang(now).is_some() => {}
                Some(Task::Prune) => prunes += 1,
                Some(_) => backups += 1,
                None if scheduled.group.check_in_service().is_err() => {}
                None => {
                    let tasks = scheduled.timetable.due(now_ms, scheduled.findings.has_seen_backup);
                    due.extend(tasks.map(|(task, due_ms)| (task, due_ms, *key)));
                }
            }
        }
        due.order();
        let mut jobs = Vec::new();
        for (task, _, key) in due {
            let (count, has_room) = match task {
                Task::Prune => {
                    let has_room = prunes == 0 && now_ms >= state.next_prune_ms;
                    (&mut prunes, has_room)
                }
                Task::BackUp | Task::Look => {
                    let has_room = backups < BACKUPS_MAX;
                    (&mut backups, has_room)
                }
            };
            let Some(scheduled) = state.groups.get_mut(&key) else { continue };
            if !has_room || scheduled.running.is_some() || running == SCHEDULED_JOBS_MAX {
                continue;
            }
            (*count, running, scheduled.running) = (*count + 1, running + 1, Some(task));
            state.job_count += 1;
            let (system, group) = (self.backups.system.clone(), scheduled.group.clone());
            let job = Job {
                schedule: self.clone(),
                id: Uuid((self.first_id ^ u128::from(state.job_count)).to_be_bytes()),
                context: Running { system, group },
                archive: scheduled.archive.clone() as Arc<dyn Storage>,
                findings: std::mem::take(&mut scheduled.findings),
            };
            jobs.push((task, job));
        }
        jobs
    }

    /// Records what a group's running job has learned.
    fn update(&self, key: GroupKey, record: impl FnOnce(&mut Timetable)) {
        if let Some(scheduled) = self.state.lock().groups.get_mut(&key) {
            record(&mut scheduled.timetable);
        }
    }

    /// Records the end of a group's job.
    fn finish(&self, key: GroupKey, findings: Findings, record: impl FnOnce(&mut Timetable, i64)) {
        if let Some(scheduled) = self.state.lock().groups.get_mut(&key) {
            (scheduled.findings, scheduled.running) = (findings, None);
            record(&mut scheduled.timetable, self.now_ms());
        }
    }

    /// A prune frees the garbage of all groups in its archive. Those are recognised by their
    /// backups, because each may have its own object for the same archive.
    fn share_prune(&self, places: &[Place], begun_ms: i64) {
        let mut state = self.state.lock();
        let served = state.groups.values_mut().filter(|it| it.findings.is_backed_up_in(places));
        served.for_each(|scheduled| scheduled.timetable.pruned_by_another(begun_ms));
    }

    fn pause_prunes(&self, took_ms: i64, pause_ms_max: i64) {
        let until_ms = self.now_ms() + (took_ms * PRUNE_PAUSE_FACTOR).min(pause_ms_max);
        let mut state = self.state.lock();
        state.next_prune_ms = state.next_prune_ms.max(until_ms);
    }

    /// Whether a job of this group is running.
    fn is_busy(&self, group_id: GroupId) -> bool {
        let state = self.state.lock();
        state
            .groups
            .values()
            .any(|it| it.running.is_some() && it.group.options.group_id == group_id)
    }

    fn now_ms(&self) -> i64 {
        self.backups.system.now().saturating_duration_since(self.epoch).as_millis() as i64
    }
}
