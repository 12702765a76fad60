//! Work on the log's files that has failed temporarily. The log has no clock, so its owner decides
//! when the work is retried.

use std::time::Duration;

use super::Log;
use crate::types::error::{Code, Error};
use crate::types::shortage::retry_delay;

/// Consecutive temporary failures of maintenance jobs and barriers.
pub(super) struct Setback {
    /// The last error.
    pub error: Error,
    failures: u32,
    /// No job starts until [`Log::retry`], except measurements.
    pub is_waiting: bool,
}

impl Log {
    /// Suspends maintenance after a temporary error.
    pub(super) fn set_back(&mut self, error: Error) {
        if error.code == Code::NoSpace {
            self.maintenance.starve();
            self.maintenance.refusal = Some(error.clone());
        }
        let failures = self.setback.as_ref().map_or(0, |setback| setback.failures);
        self.setback =
            Some(Setback { error, failures: failures.saturating_add(1), is_waiting: true });
    }

    /// The error of a write that the disk has refused although it reports free space. A quota,
    /// or a lack of inodes, can end without any change in the free space.
    pub(super) fn refusal_despite_space(&self) -> Option<&Error> {
        let is_starved = self.maintenance.starved_at.is_some();
        self.maintenance.refusal.as_ref().filter(|_| is_starved && self.disk_reports_space())
    }

    fn disk_reports_space(&self) -> bool {
        self.maintenance.available_bytes >= self.options.free_bytes_min + self.first_bytes
    }

    /// Whether a new file would probably fail for lack of descriptors or memory.
    pub(super) fn lacks_resources(&self) -> bool {
        self.setback.as_ref().is_some_and(|it| it.error.code == Code::ResourceExhausted)
    }

    /// Why work on the log's files is failing at present, unless the disk is simply full.
    pub fn temporary_failure(&self) -> Option<&Error> {
        let last = self.setback.as_ref().map(|setback| &setback.error);
        // The program's store may be full although the log's disk is not.
        let error = last.filter(|error| error.code != Code::NoSpace || self.disk_reports_space());
        error.or(self.refusal_despite_space()).filter(|_| self.failed.is_none())
    }

    /// Whether writes are refused for lack of space although the disk reports some, even if
    /// another error has occurred since.
    pub fn is_over_quota(&self) -> bool {
        let error = self.refusal_despite_space().or(self.temporary_failure());
        error.is_some_and(|error| error.code == Code::NoSpace)
    }

    /// If work has failed temporarily, how long to wait before calling [`Log::retry`].
    pub fn retry_delay(&self) -> Option<Duration> {
        let setback = self.setback.as_ref().filter(|setback| setback.is_waiting)?;
        Some(retry_delay(setback.failures))
    }

    /// Lets `begin_maintenance` repeat the work that has failed.
    pub fn retry(&mut self) {
        self.setback.iter_mut().for_each(|setback| setback.is_waiting = false);
        self.maintenance.reclaim.resume();
    }
}
