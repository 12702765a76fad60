//! Backs up the groups that have `backup_to`, and prunes their archives.
//!
//! The leader of a group runs its schedule. The event loop takes no part in it: a timer job,
//! which runs only while there is such a group, starts the jobs that are due (`job.rs`), and
//! publishes their outcome (`timetable.rs`). A new leader learns from the archive when the next
//! backup is due.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Instant;

use super::super::calls::completions::Completions;
use super::super::calls::group_handle::GroupHandle;
use super::super::calls::GroupKey;
use super::super::supervisor::{Lane, POLL_INTERVAL, SCHEDULED_JOBS_MAX};
use super::back_up::{Backups, Running};
use super::program_storage::ProgramStorage;
use crate::backup::{Place, Work};
use crate::directory::Identity;
use crate::options::NodeOptions;
use crate::os::lock::Mutex;
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::storage::Storage;
use job::{Findings, Job};
use timetable::{Task, Timetable};

mod job;
mod known_archives;
mod pruning;
mod repairs;
mod timetable;

/// How many backups run at a time. Those whose archive hangs do not count.
const BACKUPS_MAX: usize = 4;
/// How many prunes run at a time, of which one may be `Pruning::Alone`.
const PRUNES_MAX: usize = 4;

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
    /// All times of a schedule are milliseconds since this instant, so they ignore the wall clock.
    epoch: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    groups: BTreeMap<GroupKey, Box<ScheduledGroup>>,
    has_timer: bool,
    job_count: u64,
}

struct ScheduledGroup {
    group: Arc<GroupHandle>,
    archive: Arc<ProgramStorage>,
    timetable: Timetable,
    /// A running job has them.
    findings: Findings,
    /// The group's last verified backup.
    verified: Option<Place>,
    /// Whether a job other than a prune is running.
    is_running: bool,
    pruning: Option<Pruning>,
}

/// The running prune of a group.
#[derive(Clone, Copy, PartialEq)]
enum Pruning {
    /// The group's next backup waits, so that it cannot make garbage faster than that is removed.
    Alone,
    /// It removes the garbage of other groups too, for which this one must not wait.
    Beside { since_ms: i64 },
}

impl ScheduledGroup {
    fn is_free_for(&self, task: Task) -> bool {
        !self.is_running
            && self.pruning.is_none_or(|it| it != Pruning::Alone && task != Task::Prune)
    }

    /// Whether the group's last verified backup is among `places`, which are ordered by group.
    fn is_backed_up_in(&self, places: &[Place]) -> bool {
        self.verified.as_ref().is_some_and(|own| {
            let first = places.partition_point(|it| it.group_id < own.group_id);
            places[first..].iter().take_while(|it| it.group_id == own.group_id).any(|it| it == own)
        })
    }
}

impl BackupSchedule {
    pub(in crate::runtime) fn new(
        identity: &Identity,
        directory: &Path,
        backups: &Arc<Backups>,
        completions: &Arc<Completions>,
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
            epoch: backups.system.now(),
            state: Mutex::default(),
        })
    }

    /// Runs the schedule of a group, if it has one, until the group has ended.
    pub(in crate::runtime) fn add(
        self: &Arc<Self>,
        group: &Arc<GroupHandle>,
        options: &NodeOptions,
    ) {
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
                let (supervisor, lane) =
                    (&self.backups.supervisor, Lane::ScheduledArchive(group.key));
                Arc::new(ProgramStorage::new(storage.clone(), supervisor, lane, options))
            }
        };
        let (timetable, findings) = (Timetable::new(interval_ms), Findings::default());
        let scheduled = ScheduledGroup {
            group: group.clone(),
            archive,
            timetable,
            findings,
            verified: None,
            is_running: false,
            pruning: None,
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

    /// Publishes the state of each schedule, and starts the jobs that are due. Returns whether any
    /// group is left.
    fn poll(self: &Arc<Self>) -> bool {
        let now_ms = self.now_ms();
        let mut state = self.state.lock();
        let ended = state.groups.iter().filter(|(_, it)| it.group.has_ended());
        let ended: Vec<GroupKey> = ended.map(|(key, _)| *key).collect();
        let ended: Vec<_> = ended.iter().filter_map(|key| state.groups.remove(key)).collect();
        for scheduled in state.groups.values_mut() {
            let (hang, is_running) =
                (scheduled.archive.hang(), !scheduled.is_free_for(Task::BackUp));
            let ScheduledGroup { group, timetable, pruning, .. } = &mut **scheduled;
            timetable.set_term(group.leader_term(), now_ms);
            let hang = hang.as_ref().map(|call| (call.label(), call.idle()));
            let mut report = timetable.report(now_ms, is_running, hang);
            if let Some(Pruning::Beside { since_ms }) = *pruning {
                report.failure = report.failure.or_else(|| timetable.slow_prune(now_ms - since_ms));
            }
            group.publish_backups(report);
        }
        let jobs = self.take_due_jobs(&mut state, now_ms);
        state.has_timer = !state.groups.is_empty();
        let has_timer = state.has_timer;
        drop(state);
        // Dropping an archive runs the program's code.
        drop(ended);
        for (task, job) in jobs {
            self.backups
                .supervisor
                .run(Lane::Schedule, "a scheduled backup or prune", move |_| job.run(task));
        }
        has_timer
    }

    fn take_due_jobs(self: &Arc<Self>, state: &mut State, now_ms: i64) -> Vec<(Task, Job)> {
        let (mut running, mut backups, mut prunes, mut due) = (0, 0, 0, Vec::new());
        // Prunes begin one by one, since they may be those of the same archive.
        let mut prunes_alone = false;
        for (key, scheduled) in &state.groups {
            let ScheduledGroup { is_running, pruning, .. } = **scheduled;
            running += usize::from(is_running) + usize::from(pruning.is_some());
            if scheduled.archive.hang().is_some() {
                continue;
            }
            backups += usize::from(is_running);
            prunes += usize::from(pruning.is_some());
            prunes_alone |= pruning == Some(Pruning::Alone);
            if !is_running && scheduled.group.check_in_service().is_ok() {
                let tasks = scheduled.timetable.due(now_ms, scheduled.findings.has_seen_backup);
                due.extend(tasks.map(|(task, due_ms)| (task, due_ms, *key)));
            }
        }
        due.sort();
        let mut jobs = Vec::new();
        for (task, _, key) in due {
            let Some(scheduled) = state.groups.get_mut(&key) else { continue };
            let findings = match task {
                _ if !scheduled.is_free_for(task) || running == SCHEDULED_JOBS_MAX => continue,
                Task::Prune if !prunes_alone && prunes < PRUNES_MAX => {
                    (prunes_alone, scheduled.pruning) = (true, Some(Pruning::Alone));
                    Findings::default()
                }
                Task::BackUp | Task::Look if backups < BACKUPS_MAX => {
                    (backups, scheduled.is_running) = (backups + 1, true);
                    std::mem::take(&mut scheduled.findings)
                }
                _ => continue,
            };
            running += 1;
            state.job_count += 1;
            let (system, group) = (self.backups.system.clone(), scheduled.group.clone());
            let job = Job {
                schedule: self.clone(),
                id: Uuid((self.first_id ^ u128::from(state.job_count)).to_be_bytes()),
                context: Running { system, group },
                archive: scheduled.archive.clone() as Arc<dyn Storage>,
                findings,
            };
            jobs.push((task, job));
        }
        jobs
    }

    /// Records what a group's running job has learned.
    fn update(&self, key: GroupKey, record: impl FnOnce(&mut ScheduledGroup)) {
        self.state.lock().groups.get_mut(&key).map(Box::as_mut).map(record);
    }

    /// Records the end of a group's job.
    fn finish(
        &self,
        key: GroupKey,
        task: Task,
        findings: Findings,
        record: impl FnOnce(&mut Timetable, i64),
    ) {
        self.update(key, |scheduled| {
            if task == Task::Prune {
                scheduled.pruning = None;
            } else {
                scheduled.verified = findings.verified_place();
                (scheduled.findings, scheduled.is_running) = (findings, false);
            }
            record(&mut scheduled.timetable, self.now_ms());
        });
    }

    /// Records something for a group, and for the others that use the archive with these `places`.
    /// They are recognised by their backups, because each may have its own object for the archive.
    fn update_users(&self, key: GroupKey, places: &[Place], record: &dyn Fn(&mut Timetable)) {
        for scheduled in self.state.lock().groups.values_mut() {
            if scheduled.group.key == key || scheduled.is_backed_up_in(places) {
                record(&mut scheduled.timetable);
            }
        }
    }

    /// Whether such a job of this group is running.
    fn is_busy(&self, group_id: GroupId, work: Work) -> bool {
        let state = self.state.lock();
        let mut own = state.groups.values().filter(|it| it.group.options.group_id == group_id);
        own.any(|it| if work == Work::Prune { it.pruning.is_some() } else { it.is_running })
    }

    fn now_ms(&self) -> i64 {
        self.backups.system.now().saturating_duration_since(self.epoch).as_millis() as i64
    }
}
