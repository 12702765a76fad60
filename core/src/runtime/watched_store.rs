//! Calls the program's checkpoint store for a running node. Temporary failures are retried here, so
//! the log and the replicas only see a slow store, and the node's health reports the cause.
//!
//! No call is abandoned. A late write could overtake those of the next opening.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raft::eraftpb::Entry;

use super::background::{catch_panic, Jobs};
use super::system::{Signal, System};
use crate::log::EntryReader;
use crate::os::lock::Mutex;
use crate::types::checkpoint_store::{guarded, CheckpointStore};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;

/// A call counts as hanging after this long.
const CALL_MAX: Duration = Duration::from_secs(5);
/// The pause before a retry doubles from the first of these to the second.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// How often the event loop checks whether the node is closing, while it waits for a read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(in crate::runtime) struct WatchedStore {
    store: Arc<dyn CheckpointStore>,
    system: Arc<dyn System>,
    /// Reads entries that are in the store, so that reads of the journal do not wait for it.
    pub(in crate::runtime) background_reads: Arc<Jobs>,
    /// Reads entries while the event loop waits.
    blocking_reads: Arc<Jobs>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    phase: Phase,
    /// The calls that are running or being retried, oldest first.
    calls: BTreeMap<u64, Call>,
}

/// Only a running node retries. Otherwise its caller is waiting, and gets the error.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Opening,
    Running,
    Closing,
}

struct Call {
    method: &'static str,
    /// When the current attempt began.
    since: Instant,
    /// The error of the previous attempt.
    failure: Option<String>,
}

impl WatchedStore {
    pub(in crate::runtime) fn new(
        store: Arc<dyn CheckpointStore>,
        system: Arc<dyn System>,
    ) -> WatchedStore {
        let background_reads = Jobs::new(&system, "libraft-store", 1);
        let blocking_reads = Jobs::new(&system, "libraft-store", 1);
        WatchedStore { store, system, background_reads, blocking_reads, state: Mutex::default() }
    }

    /// Call this when the log is open.
    pub(in crate::runtime) fn begin_running(&self) {
        self.state.lock().phase = Phase::Running;
    }

    /// Ends the retries, and frees an event loop that waits for the store.
    pub(in crate::runtime) fn begin_close(&self) {
        self.state.lock().phase = Phase::Closing;
    }

    /// Waits until no thread calls the store: neither its own nor those of `users`. If a call
    /// hangs, `on_hang` is told why, once, and the wait continues.
    pub(in crate::runtime) fn close(&self, users: [&Arc<Jobs>; 2], on_hang: impl FnOnce(String)) {
        self.begin_close();
        let all = [users[0], users[1], &self.background_reads, &self.blocking_reads];
        all.iter().for_each(|jobs| jobs.begin_stop());
        let mut on_hang = Some(on_hang);
        while !all.iter().all(|jobs| jobs.is_idle()) {
            if let Some((hang, on_hang)) =
                self.hang().and_then(|hang| Some((hang, on_hang.take()?)))
            {
                on_hang(hang);
            }
            self.system.sleep(PAUSE_MIN);
        }
        self.system.join();
    }

    /// Why the node is not healthy, if a call hangs or is being retried.
    pub(in crate::runtime) fn problem(&self) -> Option<String> {
        self.hang().or_else(|| {
            self.state.lock().calls.values().find_map(|Call { method, failure, .. }| {
                let failure = failure.as_ref()?;
                Some(format!("`{method}` of the checkpoint store fails, and is retried: {failure}"))
            })
        })
    }

    fn hang(&self) -> Option<String> {
        let now = self.system.now();
        self.state.lock().calls.values().find_map(|Call { method, since, .. }| {
            let age = Some(now.saturating_duration_since(*since)).filter(|age| *age >= CALL_MAX)?;
            let seconds = age.as_secs();
            Some(format!("the checkpoint store hangs: `{method}` has not returned for {seconds} s"))
        })
    }

    /// Wraps the reader of a replica, which uses it on the event loop for the few reads that cannot
    /// be asynchronous. The node can then be closed even if the store hangs.
    pub(in crate::runtime) fn interruptible(
        self: &Arc<WatchedStore>,
        reader: Arc<dyn EntryReader>,
    ) -> Arc<dyn EntryReader> {
        Arc::new(InterruptibleReader { store: self.clone(), reader })
    }

    /// Repeats `attempt` while it fails with an error that `is_temporary`.
    fn call<T>(
        &self,
        method: &'static str,
        is_temporary: fn(Code) -> bool,
        attempt: impl Fn() -> Result<T>,
    ) -> Result<T> {
        let call = |failure| Call { method, since: self.system.now(), failure };
        let mut state = self.state.lock();
        let number = state.calls.keys().next_back().map_or(0, |last| last + 1);
        state.calls.insert(number, call(None));
        drop(state);
        let mut pause = PAUSE_MIN;
        let result = loop {
            let error = match guarded(&attempt) {
                Err(error) if is_temporary(error.code) && self.phase() == Phase::Running => error,
                result => break result,
            };
            if pause == PAUSE_MIN {
                tracing::warn!(method, %error, "the checkpoint store has failed: retrying");
            }
            self.state.lock().calls.insert(number, call(Some(error.message)));
            self.system.sleep(pause);
            pause = PAUSE_MAX.min(2 * pause);
        };
        self.state.lock().calls.remove(&number);
        if pause > PAUSE_MIN && result.is_ok() {
            tracing::info!(method, "the checkpoint store works again");
        }
        result
    }

    fn phase(&self) -> Phase {
        self.state.lock().phase
    }
}

impl CheckpointStore for WatchedStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        self.call("first", |code| code != Code::Corrupted, || self.store.first(keys.clone()))
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        // A batch that was applied despite the error has the same effect a second time.
        self.call("write", |code| code == Code::NoSpace, || self.store.write(deleted, puts))
    }

    fn sync(&self) -> Result<()> {
        self.call("sync", |_| false, || self.store.sync())
    }
}

struct InterruptibleReader {
    store: Arc<WatchedStore>,
    reader: Arc<dyn EntryReader>,
}

impl EntryReader for InterruptibleReader {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        let answer = Arc::new((Mutex::new(None), Signal::default()));
        let (for_thread, reader) = (answer.clone(), self.reader.clone());
        self.store.blocking_reads.try_run(move || {
            let entries = catch_panic("reading the log", || reader.read(low, high, max_bytes));
            *for_thread.0.lock() = Some(entries);
            for_thread.1.give();
        })?;
        loop {
            self.store.system.wait(&answer.1, POLL_INTERVAL);
            if let Some(entries) = answer.0.lock().take() {
                return entries;
            }
            if self.store.phase() == Phase::Closing {
                return Err(Error::rejected(
                    Code::Closed,
                    "the node closed during a read of its log",
                ));
            }
            self.store.blocking_reads.start_missing_thread();
        }
    }
}
