//! Watches the calls of the program's checkpoint store, so that one that hangs or keeps failing
//! shows in the node's health. Errors pass through: the log and the replicas retry them as they do
//! those of a disk.
//!
//! No call is abandoned. A late write could overtake those of the next opening.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use super::supervisor::{HANGS_AFTER, Lane, Supervisor};
use crate::os::lock::Mutex;
use crate::types::checkpoint_store::{CheckpointStore, guarded};
use crate::types::error::{Code, Error, Result};
use crate::types::shortage::retry_delay;

pub(in crate::runtime) struct WatchedStore {
    store: Arc<dyn CheckpointStore>,
    supervisor: Arc<Supervisor>,
    bad_read: Mutex<Option<BadRead>>,
    is_closing: AtomicBool,
}

/// A call of `first` that has failed or hung. Only a prompt answer for the same keys ends it: other
/// keys may come from a cache, and a former leader no longer reads entries at all.
struct BadRead {
    keys: Range<Vec<u8>>,
    since: Instant,
    /// How its last repetition ended, worded to follow the name of the method.
    symptom: String,
    failures: u32,
    probe_at: Instant,
}

impl WatchedStore {
    pub(in crate::runtime) fn new(
        store: Arc<dyn CheckpointStore>,
        supervisor: Arc<Supervisor>,
    ) -> WatchedStore {
        WatchedStore { store, supervisor, bad_read: Mutex::default(), is_closing: false.into() }
    }

    /// Fails all further reads, so that the jobs that make them end.
    pub(in crate::runtime) fn close(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
    }

    /// Why the node is not healthy, if a call hangs.
    pub(in crate::runtime) fn hang(&self) -> Option<String> {
        let call = self.supervisor.hang(Lane::StoreCall)?;
        let method = call.label();
        let seconds = call.idle().as_secs();
        Some(format!("the checkpoint store hangs: `{method}` has not returned for {seconds} s"))
    }

    /// Why the node is not healthy, if some keys have been unreadable for a while.
    pub(in crate::runtime) fn lasting_failure(&self) -> Option<Error> {
        let now = self.supervisor.system().now();
        let bad_read = self.bad_read.lock();
        let lasts = |read: &&BadRead| now.saturating_duration_since(read.since) >= HANGS_AFTER;
        let BadRead { symptom, .. } = bad_read.as_ref().filter(lasts)?;
        Some(Error::rejected(Code::Io, format!("`first` of the checkpoint store {symptom}")))
    }

    /// Whether a member that needs entries from the store should get them from another node.
    pub(in crate::runtime) fn is_unreadable(&self) -> bool {
        let calls = self.supervisor.running(Lane::StoreCall);
        calls.iter().any(|call| call.label() == "first" && call.hangs())
            || self.lasting_failure().is_some()
    }

    /// Repeats the read that has failed or hung, in the background. Called at every tick.
    pub(in crate::runtime) fn probe(self: &Arc<WatchedStore>) {
        let now = self.supervisor.system().now();
        let mut bad_read = self.bad_read.lock();
        let Some(read) = bad_read.as_mut() else { return };
        if now < read.probe_at || !self.supervisor.running(Lane::StoreProbe).is_empty() {
            return;
        }
        read.probe_at = now + retry_delay(read.failures);
        let store = self.clone();
        let keys = read.keys.clone();
        drop(bad_read);
        // Without a thread, the next probe is tried as usual.
        let _ = self.supervisor.try_run(Lane::StoreProbe, "a probe of the store", move |_| {
            drop(store.first(&keys.start..&keys.end));
        });
    }

    /// Records how a call of `first` has ended.
    fn note_read(&self, keys: Range<&[u8]>, begun: Instant, error: Option<&Error>) {
        let now = self.supervisor.system().now();
        let took = now.saturating_duration_since(begun);
        let symptom = match error {
            Some(error) => Some(format!("keeps failing: {error}")),
            None => {
                (took >= HANGS_AFTER).then(|| format!("is slow: a call took {} s", took.as_secs()))
            }
        };
        let mut bad_read = self.bad_read.lock();
        if bad_read.as_ref().is_some_and(|it| (&it.keys.start[..]..&it.keys.end[..]) != keys) {
            return;
        }
        let (since, failures) =
            bad_read.as_ref().map_or((begun, 1), |it| (it.since, it.failures.saturating_add(1)));
        *bad_read = symptom.map(|symptom| {
            let keys = keys.start.to_vec()..keys.end.to_vec();
            BadRead { keys, since, symptom, failures, probe_at: now + retry_delay(failures) }
        });
    }

    fn watch<T>(&self, method: &'static str, call: impl FnOnce() -> Result<T>) -> Result<T> {
        let _watch = self.supervisor.watch(Lane::StoreCall, method);
        guarded(call)
    }
}

impl CheckpointStore for WatchedStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        if self.is_closing.load(Ordering::Relaxed) {
            return Err(Error::rejected(Code::Closed, "the node is closing"));
        }
        let begun = self.supervisor.system().now();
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
