//! Watches the calls of the program's checkpoint store, so that one that hangs or keeps failing
//! shows in the node's health. Errors pass through: the log and the replicas retry them as they do
//! those of a disk.
//!
//! No call is abandoned. A late write could overtake those of the next opening.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::background::Jobs;
use super::system::System;
use crate::os::lock::Mutex;
use crate::types::checkpoint_store::{guarded, CheckpointStore};
use crate::types::error::{Code, Error, Result};

/// A call counts as hanging after this long.
pub(in crate::runtime) const CALL_MAX: Duration = Duration::from_secs(5);
/// The pause before a read that has failed or hung is repeated as a probe.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How often `close` checks whether the calls have ended.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(in crate::runtime) struct WatchedStore {
    store: Arc<dyn CheckpointStore>,
    system: Arc<dyn System>,
    /// Reads entries that are in the store, so that reads of the journal do not wait for it.
    pub(in crate::runtime) background_reads: Arc<Jobs>,
    probes: Arc<Jobs>,
    /// The running calls, oldest first.
    calls: Mutex<BTreeMap<u64, Call>>,
    bad_read: Mutex<Option<BadRead>>,
    is_closing: AtomicBool,
}

/// A call of `first` that has failed or hung. Only a prompt answer for the same keys ends it: other
/// keys may come from a cache, and a leader that has handed over no longer reads entries at all.
struct BadRead {
    keys: Range<Vec<u8>>,
    since: Instant,
    /// How its last repetition ended, worded to follow the name of the method.
    symptom: String,
    probe_at: Instant,
}

struct Call {
    method: &'static str,
    since: Instant,
}

impl WatchedStore {
    pub(in crate::runtime) fn new(
        store: Arc<dyn CheckpointStore>,
        system: Arc<dyn System>,
    ) -> WatchedStore {
        WatchedStore {
            store,
            background_reads: Jobs::new(&system, "libraft-store", 1),
            probes: Jobs::new(&system, "libraft-store", 1),
            system,
            calls: Mutex::default(),
            bad_read: Mutex::default(),
            is_closing: AtomicBool::new(false),
        }
    }

    /// Waits until no thread calls the store: neither its own nor those of `users`. If a call
    /// hangs, `on_hang` is told why, once, and the wait continues.
    pub(in crate::runtime) fn close(&self, users: &[&Arc<Jobs>], on_hang: impl FnOnce(String)) {
        self.is_closing.store(true, Ordering::Relaxed);
        let all = [users, &[&self.background_reads, &self.probes]].concat();
        all.iter().for_each(|jobs| jobs.begin_stop());
        let mut on_hang = Some(on_hang);
        while !all.iter().all(|jobs| jobs.is_idle()) {
            if let Some((hang, on_hang)) =
                self.hang().and_then(|hang| Some((hang, on_hang.take()?)))
            {
                on_hang(hang);
            }
            self.system.sleep(CLOSE_POLL_INTERVAL);
        }
        self.system.join();
    }

    /// Why the node is not healthy, if a call hangs.
    pub(in crate::runtime) fn hang(&self) -> Option<String> {
        self.hang_of(|_| true)
    }

    fn hang_of(&self, is_method: fn(&str) -> bool) -> Option<String> {
        let (now, calls) = (self.system.now(), self.calls.lock());
        let Call { method, since } = calls.values().find(|call| is_method(call.method))?;
        let age = Some(now.saturating_duration_since(*since)).filter(|age| *age >= CALL_MAX)?;
        let seconds = age.as_secs();
        Some(format!("the checkpoint store hangs: `{method}` has not returned for {seconds} s"))
    }

    /// Why the node is not healthy, if some keys have been unreadable for a while.
    pub(in crate::runtime) fn lasting_failure(&self) -> Option<Error> {
        let (now, bad_read) = (self.system.now(), self.bad_read.lock());
        let lasts = |read: &&BadRead| now.saturating_duration_since(read.since) >= CALL_MAX;
        let BadRead { symptom, .. } = bad_read.as_ref().filter(lasts)?;
        Some(Error::rejected(Code::Io, format!("`first` of the checkpoint store {symptom}")))
    }

    /// Whether a member that needs entries from the store should get them from another node.
    pub(in crate::runtime) fn is_unreadable(&self) -> bool {
        self.hang_of(|method| method == "first").is_some() || self.lasting_failure().is_some()
    }

    /// Repeats the read that has failed or hung, in the background. Called at every tick.
    pub(in crate::runtime) fn probe(self: &Arc<WatchedStore>) {
        let (now, mut bad_read) = (self.system.now(), self.bad_read.lock());
        let is_due = |read: &&mut BadRead| read.probe_at <= now && self.probes.is_idle();
        let Some(read) = bad_read.as_mut().filter(is_due) else { return };
        read.probe_at = now + PROBE_INTERVAL;
        let (store, keys) = (self.clone(), read.keys.clone());
        drop(bad_read);
        // Without a thread, the next probe is tried as usual.
        let _ = self.probes.try_run(move || drop(store.first(&keys.start..&keys.end)));
    }

    /// Records how a call of `first` has ended.
    fn note_read(&self, keys: Range<&[u8]>, begun: Instant, error: Option<&Error>) {
        let now = self.system.now();
        let took = now.saturating_duration_since(begun);
        let symptom = match error {
            Some(error) => Some(format!("keeps failing: {error}")),
            None => {
                (took >= CALL_MAX).then(|| format!("is slow: a call took {} s", took.as_secs()))
            }
        };
        let mut bad_read = self.bad_read.lock();
        if bad_read.as_ref().is_some_and(|it| (&it.keys.start[..]..&it.keys.end[..]) != keys) {
            return;
        }
        let since = bad_read.as_ref().map_or(begun, |read| read.since);
        *bad_read = symptom.map(|symptom| {
            let keys = keys.start.to_vec()..keys.end.to_vec();
            BadRead { keys, since, symptom, probe_at: now + PROBE_INTERVAL }
        });
    }

    fn watch<T>(&self, method: &'static str, call: impl FnOnce() -> Result<T>) -> Result<T> {
        let mut calls = self.calls.lock();
        let number = calls.keys().next_back().map_or(0, |last| last + 1);
        calls.insert(number, Call { method, since: self.system.now() });
        drop(calls);
        let result = guarded(call);
        self.calls.lock().remove(&number);
        result
    }
}

impl CheckpointStore for WatchedStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        if self.is_closing.load(Ordering::Relaxed) {
            return Err(Error::rejected(Code::Closed, "the node is closing"));
        }
        let begun = self.system.now();
        let found = self.watch("first", || self.store.first(keys.clone()));
        self.note_read(keys, begun, found.as_ref().err());
        found
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        self.watch("write", || self.store.write(deleted, puts))
    }

    fn sync(&self) -> Result<()> {
        self.watch("sync", || self.store.sync())
    }
}
