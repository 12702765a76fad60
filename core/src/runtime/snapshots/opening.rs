//! Waits for an unresponsive snapshot storage, when the node opens or later.
//!
//! The node opens without it, and its groups vote. A state machine that needs a snapshot to start
//! waits until the storage has listed its snapshots. The others apply entries, but no snapshot is
//! taken or received. A restore that is interrupted by a storage failure is retried.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::restore::RestoreSource;
use super::{DELETION, MachineSnapshots};
use crate::deliberate::{Bug, is_on};
use crate::runtime::machine::queue::MachineQueue;
use crate::runtime::supervisor::{Lane, catch_panic};
use crate::types::shortage::retry_delay;

/// Failed listings and deletions are repeated at least this often. An idle group takes no new
/// snapshot that would repeat a deletion.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);
/// How long opening a node waits for the storage, so that a program normally finds its snapshots
/// available. A failed listing is repeated no sooner.
const OPEN_WAIT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct StorageWait {
    /// Waiting state machines, each with its pending restore.
    waiting: Vec<(Weak<MachineQueue>, RestoreSource)>,
    begun: Option<Instant>,
    next_attempt: Option<Instant>,
    /// An attempt is running.
    is_running: bool,
    /// Restores to retry, and when.
    interrupted: Vec<(Instant, Weak<MachineQueue>, RestoreSource)>,
    /// When to retry failed deletions.
    delete_at: Option<Instant>,
}

impl MachineSnapshots {
    /// Tries to list the storage's snapshots, on a background thread, until that succeeds. Then
    /// retries failed restores and deletions. Called at every tick.
    pub(in crate::runtime) fn tick(self: &Arc<MachineSnapshots>, now: Instant) {
        if self.store.is_open() {
            self.retry_deletion(now);
            return self.repeat_restores(now);
        }
        let mut opening = self.opening.lock();
        if opening.is_running || opening.next_attempt.is_some_and(|next| now < next) {
            return;
        }
        opening.is_running = true;
        opening.begun.get_or_insert(now);
        drop(opening);
        let snapshots = self.clone();
        self.supervisor
            .run(Lane::Save, "the listing of snapshots", move |_| snapshots.read_storage());
    }

    /// Waits briefly for the storage to list its snapshots.
    pub(in crate::runtime) fn wait_for_storage(&self) {
        let end = self.system.now() + OPEN_WAIT;
        while !self.store.is_open() {
            let remaining = end.saturating_duration_since(self.system.now());
            if remaining.is_zero() {
                tracing::warn!("the snapshot storage does not answer; the node opens without it");
                return;
            }
            self.system.wait(&self.opened, remaining);
        }
    }

    fn read_storage(self: &Arc<MachineSnapshots>) {
        let read = catch_panic("opening the snapshots", || self.store.read_storage());
        let now = self.system.now();
        let mut opening = self.opening.lock();
        opening.is_running = false;
        if let Err(error) = read {
            let waited = opening.begun.map_or(Duration::ZERO, |begun| now - begun);
            let retry_after = (waited / 2).clamp(OPEN_WAIT, RETRY_AFTER_MAX);
            opening.next_attempt = Some(now + retry_after);
            let waited_s = waited.as_secs();
            let machines = opening.waiting.len();
            tracing::warn!(
                %error, waited_s, machines,
                "the snapshot storage has not listed its snapshots yet: none is taken, and state \
                 machines wait to be restored"
            );
            return;
        }
        self.opened.give();
        let waiting = std::mem::take(&mut opening.waiting);
        drop(opening);
        for (queue, restore) in waiting {
            if let Some(queue) = queue.upgrade() {
                queue.resume_with(self.restore(restore));
            }
        }
        self.store.collect_quietly();
    }

    /// Returns true if a restore needs the storage, which has not responded yet. The restore is
    /// then resumed once it has.
    pub(super) fn defer_until_open(
        &self,
        queue: &Arc<MachineQueue>,
        restore: RestoreSource,
    ) -> bool {
        let needs_storage = match restore {
            RestoreSource::Newest { .. } | RestoreSource::Keys { .. } => {
                !self.store.has_whole_log(queue.group_id)
            }
            RestoreSource::Installed(_) => true,
        };
        // Hold the lock, so that the storage cannot finish opening between the check and the push.
        let mut opening = self.opening.lock();
        if !needs_storage || self.store.is_open() {
            return false;
        }
        opening.waiting.retain(|(queue, _)| queue.strong_count() > 0);
        opening.waiting.push((Arc::downgrade(queue), restore));
        true
    }

    /// Schedules a retry of a restore during which the storage could not be read. The state machine
    /// stays busy until then.
    pub(super) fn restore_later(
        &self,
        queue: &Arc<MachineQueue>,
        restore: RestoreSource,
        failures: u32,
    ) {
        let at = self.system.now() + retry_delay(failures);
        self.opening.lock().interrupted.push((at, Arc::downgrade(queue), restore));
    }

    fn retry_deletion(&self, now: Instant) {
        let mut opening = self.opening.lock();
        let delete_at = opening.delete_at.get_or_insert(now + RETRY_AFTER_MAX);
        if now < *delete_at {
            return;
        }
        *delete_at = now + RETRY_AFTER_MAX;
        drop(opening);
        if !self.store.is_clean() && !is_on(Bug::LeaveWhatCouldNotBeDeleted) {
            let store = self.store.clone();
            self.supervisor.run(Lane::Save, DELETION, move |_| store.collect_quietly());
        }
    }

    fn repeat_restores(self: &Arc<MachineSnapshots>, now: Instant) {
        let mut opening = self.opening.lock();
        let interrupted = std::mem::take(&mut opening.interrupted);
        let (due, later): (Vec<_>, _) = interrupted.into_iter().partition(|(at, ..)| *at <= now);
        opening.interrupted = later;
        drop(opening);
        for (_, queue, restore) in due {
            if let Some(queue) = queue.upgrade() {
                queue.resume_with(self.restore(restore));
            }
        }
    }
}
