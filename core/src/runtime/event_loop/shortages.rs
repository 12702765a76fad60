//! Retries the work that a shortage of descriptors, memory or threads has prevented, and reports
//! it in the node's health.
//!
//! Each part keeps the error of its last attempt, so a report never outlasts its cause.

use std::collections::BTreeMap;
use std::time::Instant;

use super::super::calls::GroupKey;
use super::super::node::health::STORAGE_CALL_MAX;
use super::super::watched_store::CALL_MAX;
use super::groups::Stage;
use super::EventLoop;
use crate::replica::Event;
use crate::types::error::{Code, Error};
use crate::types::ids::GroupId;
use crate::types::shortage::retry_delay;

#[derive(Default)]
pub(super) struct Shortages {
    /// The groups whose log could not be read when they started.
    starts: BTreeMap<GroupKey, Box<DelayedStart>>,
    /// When the log may repeat the work that has failed.
    log_retry_at: Option<Instant>,
    /// Whether the node lacks a resource, as the replicas were last told.
    is_short: bool,
    /// Whether a read of the log hangs, as they were last told.
    does_read_hang: bool,
    /// Whether the audit of the snapshot directory fails or hangs, as they were last told.
    does_audit_fail: bool,
}

struct DelayedStart {
    problem: String,
    failures: u32,
    retry_at: Instant,
}

impl EventLoop {
    /// Opens a group's replica again after a delay. Its calls wait meanwhile.
    pub(super) fn delay_start(&mut self, key: GroupKey, group_id: GroupId, error: Error) {
        let failures = self.shortages.starts.get(&key).map_or(0, |start| start.failures) + 1;
        let problem = format!("group {group_id} has not started yet: {}", error.message);
        let retry_at = self.now() + retry_delay(failures);
        self.shortages.starts.insert(key, Box::new(DelayedStart { problem, failures, retry_at }));
    }

    /// Called at every tick.
    pub(super) fn retry_after_shortages(&mut self, now: Instant) {
        self.retry_starts(now);
        self.retry_log(now);
        if self.ticks.count() % self.node.options.election_ticks == 0 {
            self.node.control.retry();
        }
        let mut errors = Vec::from_iter(self.node.machine_threads.relieve().err());
        let of_store = self.node.checkpoint_store.iter().map(|store| &store.background_reads);
        for jobs in self.node.background.all().into_iter().chain(of_store) {
            jobs.start_missing_thread();
            errors.extend(jobs.shortage());
        }
        errors.extend(self.log.temporary_failure().cloned());
        errors.extend(self.network.shortage().cloned());
        errors.extend(self.node.control.shortage());
        errors.extend(self.node.backups.delayed_fetches.lock().values().cloned());
        errors.extend(self.node.transfers.shortage());
        if let Some(store) = self.node.checkpoint_store.as_ref().filter(|_| self.failure.is_none())
        {
            store.probe();
            errors.extend(store.lasting_failure());
        }
        let lacks_resource = |error: &Error| error.code == Code::ResourceExhausted;
        // A node that is out of service no longer checks its files.
        if !errors.iter().any(lacks_resource) && self.failure.is_none() {
            errors.extend(self.disk.shortage());
        }
        self.tell_replicas(errors.iter().any(lacks_resource));
        let starts = self.shortages.starts.values().map(|start| start.problem.clone());
        self.report_shortages(
            errors.into_iter().map(|error| error.message).chain(starts).collect(),
        );
    }

    fn tell_replicas(&mut self, is_short: bool) {
        // A read that is slow, or waits for other reads, makes progress, and does not count.
        let does_read_hang = self.node.background.log_reads.running_for() >= CALL_MAX
            || self.node.checkpoint_store.as_ref().is_some_and(|it| it.is_unreadable());
        let oldest_call = || self.node.storage_calls.oldest(self.now()).map(|(_, age)| age);
        // Only if the node's health names a call that hangs.
        let does_audit_hang = self.node.background.snapshot_audit.running_for() >= STORAGE_CALL_MAX
            && oldest_call() >= Some(STORAGE_CALL_MAX);
        let does_audit_fail = does_audit_hang || self.node.audit_failure.lock().is_some();
        let (told, current) = (&mut self.shortages, (is_short, does_read_hang, does_audit_fail));
        if (told.is_short, told.does_read_hang, told.does_audit_fail) != current {
            (told.is_short, told.does_read_hang, told.does_audit_fail) = current;
            for key in self.keys_of_running_groups() {
                self.tell_of_shortages(key);
            }
        }
    }

    pub(super) fn tell_of_shortages(&mut self, key: GroupKey) {
        self.step(key, Event::Shortage { is_short: self.shortages.is_short });
        self.step(key, Event::ReadHangs { does_hang: self.shortages.does_read_hang });
        self.step(key, Event::AuditFails { does_fail: self.shortages.does_audit_fail });
    }

    fn retry_log(&mut self, now: Instant) {
        let retry_at = &mut self.shortages.log_retry_at;
        *retry_at = self.log.retry_delay().map(|delay| retry_at.unwrap_or(now + delay));
        if retry_at.take_if(|at| *at <= now).is_some() {
            self.log.retry();
        }
    }

    fn retry_starts(&mut self, now: Instant) {
        let starts = self.shortages.starts.iter();
        for (key, retry_at) in Vec::from_iter(starts.map(|(key, start)| (*key, start.retry_at))) {
            let stage = self.groups.get(&key).map(|hosted| &hosted.stage);
            if retry_at <= now && matches!(stage, Some(Stage::WaitingForDisk)) {
                self.open_replica(key);
            }
        }
        self.shortages.starts.retain(|key, _| {
            let stage = self.groups.get(key).map(|hosted| &hosted.stage);
            matches!(stage, Some(Stage::WaitingForDisk | Stage::Opening))
        });
    }

    /// Publishes the problems, and logs when they begin and end.
    fn report_shortages(&self, problems: Vec<String>) {
        let first = problems.first().cloned();
        let before = std::mem::replace(&mut *self.node.shortages.lock(), problems);
        match (before.is_empty(), first) {
            // Nothing is retried any more, and the failure has been logged.
            _ if self.failure.is_some() => {}
            (true, Some(problem)) => tracing::warn!("{problem}; this is retried until it succeeds"),
            (false, None) => tracing::info!("no failed work is left to retry"),
            _ => {}
        }
    }
}
