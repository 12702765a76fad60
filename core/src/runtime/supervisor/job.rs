//! One row of the supervisor's table.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::lane::Lane;
use crate::os::lock::Mutex;
use crate::runtime::system::{Signal, System};
use crate::types::cancellation::Cancellation;

/// The limit of a job that has none of its own. It describes disks and storages, so it does not
/// depend on the election timeout.
pub(in crate::runtime) const HANGS_AFTER: Duration = Duration::from_secs(5);

/// A piece of blocking work. Clones refer to the same job, and may outlive it.
#[derive(Clone)]
pub(crate) struct Job(Arc<JobRecord>);

struct JobRecord {
    /// Its key in the table. Later jobs have higher ones.
    number: u64,
    lane: Lane,
    label: Cow<'static, str>,
    is_queued: AtomicBool,
    limit: Mutex<Duration>,
    progress: LastProgress,
    /// Of all jobs in the lane.
    lane_progress: Arc<LastProgress>,
    cancellation: Cancellation,
    ended: Signal,
    system: Arc<dyn System>,
}

/// The latest of a series of jobs.
#[derive(Default)]
pub(crate) struct LatestJob(Mutex<Option<Job>>);

impl LatestJob {
    /// A job may have run, and the next one begun, before the thread that submitted it gets here.
    pub(crate) fn set(&self, job: Job) {
        let mut latest = self.0.lock();
        if latest.as_ref().is_none_or(|latest| latest.number() < job.number()) {
            *latest = Some(job);
        }
    }

    /// `None` once it is over.
    pub(crate) fn get(&self) -> Option<Job> {
        let mut latest = self.0.lock();
        latest.take_if(|job| job.is_over());
        latest.clone()
    }
}

/// When something last made progress. A writer reports that for every few bytes, so it only sets a
/// flag, and the next reader notes the time. The supervisor reads at every tick.
pub(super) struct LastProgress {
    is_new: AtomicBool,
    noted_at: Mutex<Instant>,
}

impl LastProgress {
    pub(super) fn new(now: Instant) -> LastProgress {
        LastProgress { is_new: AtomicBool::new(false), noted_at: Mutex::new(now) }
    }

    pub(super) fn report(&self) {
        // Threads that share a lane would otherwise contend for the cache line.
        if !self.is_new.load(Ordering::Relaxed) {
            self.is_new.store(true, Ordering::Relaxed);
        }
    }

    fn idle(&self, now: Instant) -> Duration {
        let mut noted_at = self.noted_at.lock();
        if self.is_new.swap(false, Ordering::Relaxed) {
            *noted_at = now;
        }
        now.saturating_duration_since(*noted_at)
    }
}

impl Job {
    pub(super) fn new(
        number: u64,
        lane: Lane,
        label: Cow<'static, str>,
        lane_progress: Arc<LastProgress>,
        system: Arc<dyn System>,
    ) -> Job {
        Job(Arc::new(JobRecord {
            number,
            lane,
            label,
            is_queued: AtomicBool::new(true),
            limit: Mutex::new(HANGS_AFTER),
            progress: LastProgress::new(system.now()),
            lane_progress,
            cancellation: Cancellation::default(),
            ended: Signal::default(),
            system,
        }))
    }

    pub(super) fn begin(&self) {
        *self.0.progress.noted_at.lock() = self.0.system.now();
        self.0.is_queued.store(false, Ordering::Relaxed);
    }

    pub(super) fn end(&self) {
        self.0.lane_progress.report();
        self.0.ended.give();
    }

    pub(super) fn number(&self) -> u64 {
        self.0.number
    }

    pub(crate) fn lane(&self) -> Lane {
        self.0.lane
    }

    /// What it does, as a noun for messages.
    pub(crate) fn label(&self) -> &str {
        &self.0.label
    }

    /// Reports that the job has got further. It is cheap enough for every write.
    pub(crate) fn progress(&self) {
        self.0.progress.report();
        self.0.lane_progress.report();
    }

    /// For how long it has made no progress. While it may be waiting for a thread, the progress of
    /// its lane counts, which tells a busy lane from one that hangs.
    pub(crate) fn idle(&self) -> Duration {
        self.idle_at(self.0.system.now())
    }

    pub(super) fn idle_at(&self, now: Instant) -> Duration {
        let own = self.0.progress.idle(now);
        let of_lane = self.0.lane_progress.idle(now);
        if self.is_queued() || self.lane() == Lane::Restore { own.min(of_lane) } else { own }
    }

    /// Sets for how long it may make no progress, in place of [`HANGS_AFTER`].
    pub(crate) fn set_limit(&self, limit: Duration) {
        *self.0.limit.lock() = limit;
    }

    /// The one answer to "does it hang?".
    pub(crate) fn hangs(&self) -> bool {
        !self.is_over() && self.idle() >= *self.0.limit.lock()
    }

    /// Whether it waits for a thread.
    pub(crate) fn is_queued(&self) -> bool {
        self.0.is_queued.load(Ordering::Relaxed)
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.ended.is_set()
    }

    /// Blocks until it is over, for at most `most`. It may wake spuriously.
    pub(crate) fn wait(&self, most: Duration) {
        self.0.system.wait(&self.0.ended, most);
    }

    /// Its result is no longer needed. If it has not begun, it never does. Otherwise it should
    /// return soon, but nothing can interrupt it.
    pub(crate) fn cancel(&self) {
        self.0.cancellation.cancel();
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.0.cancellation.is_cancelled()
    }

    pub(crate) fn cancellation(&self) -> &Cancellation {
        &self.0.cancellation
    }
}
