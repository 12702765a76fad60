//! Watches the calls of the program's checkpoint store, so that one that hangs shows in the node's
//! health and does not stop the event loop for good. Errors pass through: the log and the replicas
//! retry them as they do those of a disk.
//!
//! No call is abandoned. A late write could overtake those of the next opening.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raft::eraftpb::Entry;

use super::background::{catch_panic, Jobs};
use super::system::{Signal, System};
use crate::log::{EntryReader, LogId};
use crate::os::lock::Mutex;
use crate::types::checkpoint_store::{guarded, CheckpointStore};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;

/// A call counts as hanging after this long.
pub(in crate::runtime) const CALL_MAX: Duration = Duration::from_secs(5);
/// How often a thread that waits for the store checks whether a call hangs.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often `close` checks whether the calls have ended.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(in crate::runtime) struct WatchedStore {
    store: Arc<dyn CheckpointStore>,
    system: Arc<dyn System>,
    /// Reads entries that are in the store, so that reads of the journal do not wait for it.
    pub(in crate::runtime) background_reads: Arc<Jobs>,
    /// Reads entries while the event loop waits.
    blocking_reads: Arc<Jobs>,
    /// The running calls, oldest first.
    calls: Mutex<BTreeMap<u64, Call>>,
    /// When `first` last succeeded.
    read_at: Mutex<Instant>,
    /// The event loop has waited in vain since then. It waits for no other log meanwhile.
    is_silent: AtomicBool,
    /// Since when `first` has only failed, and its last error.
    failing: Mutex<Option<(Instant, Error)>>,
    /// The last `first` that has returned counted as hanging.
    has_read_hung: AtomicBool,
    is_closing: AtomicBool,
    /// The reads for which the event loop has waited in vain. It does not wait for the same log
    /// again until such a read has succeeded in the background.
    failed_reads: Mutex<BTreeMap<LogId, FailedRead>>,
}

/// The arguments of [`EntryReader::read`].
type ReadRange = (Index, Index, u64);

struct FailedRead {
    range: ReadRange,
    error: Error,
    is_running: bool,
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
        let background_reads = Jobs::new(&system, "libraft-store", 1);
        let blocking_reads = Jobs::new(&system, "libraft-store", 1);
        let (read_at, calls, failed_reads) =
            (Mutex::new(system.now()), Mutex::default(), Mutex::default());
        WatchedStore {
            store,
            system,
            background_reads,
            blocking_reads,
            calls,
            read_at,
            is_silent: AtomicBool::new(false),
            failing: Mutex::default(),
            has_read_hung: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            failed_reads,
        }
    }

    /// Waits until no thread calls the store: neither its own nor those of `users`. If a call
    /// hangs, `on_hang` is told why, once, and the wait continues.
    pub(in crate::runtime) fn close(&self, users: [&Arc<Jobs>; 2], on_hang: impl FnOnce(String)) {
        self.is_closing.store(true, Ordering::Relaxed);
        let all = [users[0], users[1], &self.background_reads, &self.blocking_reads];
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

    /// The error of `first`, if it has only failed for a while. An idle node would not notice.
    pub(in crate::runtime) fn lasting_failure(&self) -> Option<Error> {
        let (since, error) = self.failing.lock().clone()?;
        let message = format!("`first` of the checkpoint store keeps failing: {error}");
        let lasts = self.system.now().saturating_duration_since(since) >= CALL_MAX;
        lasts.then(|| Error::rejected(Code::Io, message))
    }

    /// Whether reads keep failing, or one hangs, or the last one did: the next may well hang too.
    pub(in crate::runtime) fn is_unreadable(&self) -> bool {
        self.has_read_hung.load(Ordering::Relaxed)
            || self.check_reads().is_err()
            || self.lasting_failure().is_some()
    }

    /// Fails with a temporary error while a read hangs.
    fn check_reads(&self) -> Result<()> {
        let hang = self.hang_of(|method| method == "first");
        hang.map_or(Ok(()), |hang| Err(Error::rejected(Code::Io, hang)))
    }

    /// Wraps the reader of a replica, which uses it on the event loop while its group starts. If
    /// the store hangs or keeps failing, the read fails, and the start is repeated later.
    pub(in crate::runtime) fn interruptible(
        self: &Arc<WatchedStore>,
        log_id: LogId,
        reader: Arc<dyn EntryReader>,
    ) -> Arc<dyn EntryReader> {
        Arc::new(InterruptibleReader { store: self.clone(), log_id, reader })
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
        let (begun, found) = (self.system.now(), self.watch("first", || self.store.first(keys)));
        let has_hung = self.system.now().saturating_duration_since(begun) >= CALL_MAX;
        self.has_read_hung.store(has_hung, Ordering::Relaxed);
        let found = found.inspect_err(|error| {
            let mut failing = self.failing.lock();
            let since = failing.take().map_or_else(|| self.system.now(), |(since, _)| since);
            *failing = Some((since, error.clone()));
        })?;
        *self.failing.lock() = None;
        *self.read_at.lock() = self.system.now();
        self.is_silent.store(false, Ordering::Relaxed);
        Ok(found)
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        self.watch("write", || self.store.write(deleted, puts))
    }

    fn sync(&self) -> Result<()> {
        self.watch("sync", || self.store.sync())
    }
}

#[derive(Clone)]
struct InterruptibleReader {
    store: Arc<WatchedStore>,
    log_id: LogId,
    reader: Arc<dyn EntryReader>,
}

impl EntryReader for InterruptibleReader {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        self.store.check_reads()?;
        self.check_failed_read()?;
        if self.store.is_silent.load(Ordering::Relaxed) {
            return Err(silence());
        }
        self.store.lasting_failure().map_or(Ok(()), Err)?;
        let range = (low, high, max_bytes);
        self.wait_for(range).inspect_err(|error| self.note(range, Some(error)))
    }
}

impl InterruptibleReader {
    fn run(&self, (low, high, bytes_max): ReadRange) -> Result<Vec<Entry>> {
        catch_panic("reading the log", || self.reader.read(low, high, bytes_max))
    }

    /// Records how a read has ended.
    fn note(&self, range: ReadRange, error: Option<&Error>) {
        let mut failed_reads = self.store.failed_reads.lock();
        match error.filter(|error| error.is_temporary()).cloned() {
            Some(error) => {
                failed_reads.insert(self.log_id, FailedRead { range, error, is_running: false })
            }
            None => failed_reads.remove(&self.log_id),
        };
    }

    /// Fails with the error of the failed read, if there is one, and repeats it in the background.
    fn check_failed_read(&self) -> Result<()> {
        let mut failed_reads = self.store.failed_reads.lock();
        let Some(failed) = failed_reads.get_mut(&self.log_id) else { return Ok(()) };
        let (range, error) = (failed.range, failed.error.clone());
        let was_running = std::mem::replace(&mut failed.is_running, true);
        drop(failed_reads);
        if !was_running {
            let this = self.clone();
            let repeat = move || this.note(range, this.run(range).err().as_ref());
            self.store.background_reads.run(repeat);
        }
        Err(error)
    }

    /// Reads on another thread, and waits for as long as the store answers.
    fn wait_for(&self, range: ReadRange) -> Result<Vec<Entry>> {
        let (store, begun) = (&self.store, self.store.system.now());
        let answer = Arc::new((Mutex::new(None), Signal::default()));
        let (for_thread, this) = (answer.clone(), self.clone());
        store.blocking_reads.try_run(move || {
            let entries = this.run(range);
            *for_thread.0.lock() = Some(entries);
            for_thread.1.give();
        })?;
        loop {
            store.system.wait(&answer.1, POLL_INTERVAL);
            if let Some(entries) = answer.0.lock().take() {
                return entries;
            }
            store.check_reads()?;
            let silent_since = begun.max(*store.read_at.lock());
            if store.system.now().saturating_duration_since(silent_since) >= CALL_MAX {
                store.is_silent.store(true, Ordering::Relaxed);
                return Err(silence());
            }
            store.blocking_reads.start_missing_thread();
        }
    }
}

fn silence() -> Error {
    Error::rejected(Code::Io, "no read of the checkpoint store has succeeded for 5 s")
}
