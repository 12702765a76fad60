//! Runs the log's blocking work in the background, one job at a time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::directory::Presence;
use crate::log::{FinishedMaintenance, Log};
use crate::os::lock::Mutex;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{Lane, catch_panic};
use crate::types::error::{Error, Result};

/// The journal is sealed once the node has written nothing for this long.
const IDLE: Duration = Duration::from_secs(1);

/// After this long, the log gives back the space that it needed while it was busy.
const LONG_IDLE: Duration = Duration::from_secs(3);

/// How often, at least, the directories and the files of the log are checked for having been
/// replaced.
const PRESENCE_INTERVAL: Duration = Duration::from_secs(1);

pub struct MaintenanceRunner {
    node: Arc<NodeHandle>,
    presence: Presence,
    /// When the log's files were last checked. Every job checks `presence` first.
    presence_checked: Instant,
    /// When the last barrier began.
    last_busy: Instant,
    is_running: bool,
    /// Set after every barrier, job and tick, since only those can make new work due.
    may_be_due: bool,
    /// The running job puts its result here.
    finished: Arc<Mutex<Option<Result<FinishedMaintenance>>>>,
    /// When the log may repeat the work that has failed.
    retry_at: Option<Instant>,
}

impl MaintenanceRunner {
    pub fn new(node: Arc<NodeHandle>, presence: Presence) -> MaintenanceRunner {
        let now = node.system().now();
        MaintenanceRunner {
            node,
            presence,
            presence_checked: now,
            last_busy: now,
            is_running: false,
            may_be_due: true,
            finished: Arc::default(),
            retry_at: None,
        }
    }

    pub fn shortage(&self) -> Option<Error> {
        self.presence.shortage()
    }

    pub fn note_busy(&mut self, now: Instant) {
        self.last_busy = now;
    }

    pub fn is_node_idle(&self) -> bool {
        self.node.system().now() >= self.last_busy + IDLE
    }

    pub fn check_again(&mut self) {
        self.may_be_due = true;
    }

    pub fn may_be_due(&self) -> bool {
        self.may_be_due && !self.is_running
    }

    pub fn tick(&mut self, log: &mut Log, now: Instant) {
        self.retry_at = log.retry_delay().map(|delay| self.retry_at.unwrap_or(now + delay));
        if self.retry_at.take_if(|at| *at <= now).is_some() {
            log.retry();
        }
        if self.node.monitor().wants_free_space() || log.status().full {
            log.measure_free_space();
        }
        self.check_again();
    }

    /// Starts the next job, if the log has one.
    pub fn begin(&mut self, log: &mut Log) {
        assert!(!self.is_running, "the log has one job at a time");
        self.may_be_due = false;
        let now = self.node.system().now();
        // The replicas measure how long a shortage lasts, so its end must be noticed at once.
        let tick = Duration::from_millis(self.node.options().tick_ms);
        let interval = if self.shortage().is_some() { tick } else { PRESENCE_INTERVAL };
        let is_check_due = now >= self.presence_checked + interval;
        if is_check_due {
            // Request the cheapest job, just to run the presence check.
            log.measure_free_space();
        }
        if now >= self.last_busy + LONG_IDLE {
            log.shrink();
        }
        let Some(job) = log.begin_maintenance(self.is_node_idle()) else { return };
        self.is_running = true;
        let open_files = is_check_due.then(|| log.open_files());
        if is_check_due {
            self.presence_checked = now;
        }
        let presence = self.presence.clone();
        let finished = self.finished.clone();
        let inbox = self.node.inbox().clone();
        self.node.supervisor().run(Lane::Journal, "maintenance of the log", move |_| {
            let run = || {
                presence.check()?;
                open_files.map_or(Ok(()), |files| files.check())?;
                Ok(job.run())
            };
            let result = catch_panic("maintenance of the log", run);
            *finished.lock() = Some(result);
            inbox.wake_always();
        });
    }

    /// Gives the log the result of the job, if that has ended.
    pub fn finish(&mut self, log: &mut Log) -> Result<()> {
        let Some(finished) = self.finished.lock().take() else { return Ok(()) };
        self.is_running = false;
        self.may_be_due = true;
        log.finish_maintenance(finished?)
    }
}
