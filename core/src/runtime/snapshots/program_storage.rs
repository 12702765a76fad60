//! Calls a storage implemented by the program, which may block, panic, or return invalid results.
//!
//! Each call runs on a separate thread, and the caller waits with a timeout. After that the call is
//! abandoned: it may keep running, but its result is ignored. A hanging storage therefore prevents
//! snapshots, but blocks no library thread for long.

use std::collections::BTreeMap;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::super::background::Jobs;
use super::super::system::{Signal, System};
use crate::directory::Identity;
use crate::os::lock::Mutex;
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::{Storage, OBJECT_BYTES_MAX};

/// How long the library waits for a call.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// How long it waits for `list`. There may be hundreds of thousands of names, and only background
/// jobs wait for them.
const LIST_WAIT_MAX: Duration = Duration::from_secs(600);
/// The timeout while the storage responds to no call at all. This keeps `apply` of an in-memory
/// state machine from stalling repeatedly.
const SILENT_WAIT_MAX: Duration = Duration::from_secs(1);
/// Limit on abandoned calls that are still running: one for the snapshot storage, one for each
/// archive of a schedule, and one for all other archives together.
const ABANDONED_MAX: usize = 8;
/// Limit on concurrent calls. Further ones wait.
const THREADS_MAX: usize = 16;
/// How long closing a node waits for running calls.
const CLOSE_WAIT: Duration = Duration::from_secs(5);
/// How often a waiting thread checks whether the node is closing.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Maximum length of the cluster name within object names.
const CLUSTER_BYTES_MAX: usize = 48;

/// Creates the `System` for a storage's threads. It must not be the one that the node joins, since
/// a call may never return.
pub(in crate::runtime) type NewSystem = Box<dyn Fn() -> Arc<dyn System> + Send + Sync>;

/// The program's storages that a node uses: its snapshot storage, and archives.
pub(in crate::runtime) struct ProgramStorages {
    new_system: NewSystem,
    state: Mutex<InUse>,
}

#[derive(Default)]
struct InUse {
    storages: Vec<Weak<ProgramStorage>>,
    /// The abandoned calls of all archives. A program may pass a new object for each backup.
    abandoned_by_archives: Arc<AtomicUsize>,
    is_closing: bool,
}

impl ProgramStorages {
    pub(in crate::runtime) fn new(new_system: NewSystem) -> ProgramStorages {
        ProgramStorages { new_system, state: Mutex::default() }
    }

    pub(in crate::runtime) fn new_system(&self) -> Arc<dyn System> {
        (self.new_system)()
    }

    /// Wraps a storage so that its calls block only for a bounded time. An archive has no prefix.
    pub(in crate::runtime) fn add(
        &self,
        storage: Arc<dyn Storage>,
        prefix: String,
    ) -> Arc<ProgramStorage> {
        let is_archive = prefix.is_empty();
        let mut added = ProgramStorage::new(storage, prefix, (self.new_system)());
        if is_archive {
            let abandoned_count = self.state.lock().abandoned_by_archives.clone();
            added.calls = Arc::new(Mutex::new(Calls { abandoned_count, ..Calls::default() }));
        }
        self.register(added)
    }

    /// Wraps the archive of a schedule. Its abandoned calls do not count against other archives.
    pub(in crate::runtime) fn add_scheduled(
        &self,
        storage: Arc<dyn Storage>,
    ) -> Arc<ProgramStorage> {
        self.register(ProgramStorage::new(storage, String::new(), (self.new_system)()))
    }

    fn register(&self, added: ProgramStorage) -> Arc<ProgramStorage> {
        let (added, mut state) = (Arc::new(added), self.state.lock());
        state.storages.retain(|storage| storage.strong_count() > 0);
        state.storages.push(Arc::downgrade(&added));
        if state.is_closing {
            added.begin_close();
        }
        added
    }

    /// Begins to close: calls that do not return soon fail, and later ones too.
    pub(in crate::runtime) fn begin_close(&self) {
        self.state.lock().is_closing = true;
        self.in_use().iter().for_each(|storage| storage.begin_close());
    }

    /// Waits for the running calls, but no longer than `begin_close` allowed.
    pub(in crate::runtime) fn close(&self) {
        self.begin_close();
        self.in_use().iter().for_each(|storage| storage.close());
    }

    fn in_use(&self) -> Vec<Arc<ProgramStorage>> {
        self.state.lock().storages.iter().filter_map(Weak::upgrade).collect()
    }
}

/// A storage implemented by the program, which sees every object name with `prefix` prepended.
///
/// **Threads**: every call returns within the timeouts above, plus as long again if it must wait
/// for a free thread. **Errors**: `Timeout` if the storage does not respond in time; `Busy` if too
/// many calls have never returned; `Closed`; and the program's errors, as `Io` unless their code is
/// actionable.
pub(in crate::runtime) struct ProgramStorage {
    storage: Arc<dyn Storage>,
    prefix: String,
    system: Arc<dyn System>,
    threads: Arc<Jobs>,
    calls: Arc<Mutex<Calls>>,
}

#[derive(Default)]
struct Calls {
    next_number: u64,
    /// The abandoned calls, by number.
    abandoned: BTreeMap<u64, Box<Abandoned>>,
    /// The number of abandoned calls, including those of other archives.
    abandoned_count: Arc<AtomicUsize>,
    /// No call has returned since one was abandoned.
    is_silent: bool,
    /// Set when the node is closing: every call fails from this instant on.
    closes_at: Option<Instant>,
}

struct Abandoned {
    action: &'static str,
    name: String,
    since: Instant,
    cancellation: Cancellation,
}

/// The slot in which the calling thread leaves the result.
struct Answer<T> {
    result: Mutex<Option<Result<T>>>,
    arrived: Signal,
}

/// The prefix of a node's object names. Nodes may share a storage, and an operator should be able
/// to find each node's objects.
pub(in crate::runtime) fn prefix_of(identity: &Identity) -> String {
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let letters = identity.cluster.chars().map(|letter| letter.to_ascii_lowercase());
    let mut cluster = String::new();
    for letter in letters.take(CLUSTER_BYTES_MAX) {
        cluster.push(if is_allowed(letter) { letter } else { '-' });
    }
    format!("snapshots/{cluster}/{}-{}/", identity.node_id, identity.incarnation)
}

impl ProgramStorage {
    fn new(storage: Arc<dyn Storage>, prefix: String, system: Arc<dyn System>) -> ProgramStorage {
        let threads = Jobs::new(&system, "libraft-storage", THREADS_MAX);
        ProgramStorage { storage, prefix, system, threads, calls: Arc::default() }
    }

    fn begin_close(&self) {
        let closes_at = self.system.now() + CLOSE_WAIT;
        self.calls.lock().closes_at.get_or_insert(closes_at);
    }

    fn close(&self) {
        self.begin_close();
        self.threads.begin_stop();
        while !self.threads.is_idle() {
            let calls = self.calls.lock();
            let (running, closes_at) = (calls.describe(), calls.closes_at);
            drop(calls);
            if closes_at.is_some_and(|end| end <= self.system.now()) {
                tracing::warn!(running, "the node closes, although its storage does not answer");
                return;
            }
            self.system.sleep(Duration::from_millis(10));
        }
        self.system.join();
    }

    /// Runs `body` against the storage on another thread, and waits for the result.
    fn call<T: Send + 'static>(
        &self,
        action: &'static str,
        name: &str,
        body: impl FnOnce(&dyn Storage, &str) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let name = format!("{}{name}", self.prefix);
        let begun = self.system.now();
        let (number, wait_max) = self.calls.lock().begin(action, &name, begun)?;
        let answer = Arc::new(Answer { result: Mutex::new(None), arrived: Signal::default() });
        let (storage, calls) = (self.storage.clone(), self.calls.clone());
        let (for_thread, name_of_call) = (answer.clone(), name.clone());
        let cancellation = Cancellation::default();
        let of_thread = cancellation.clone();
        self.threads.try_run(move || {
            if calls.lock().is_abandoned(number) {
                // The call timed out while it waited for a thread.
                return;
            }
            let made = catch_unwind(AssertUnwindSafe(|| {
                let result = of_thread.during(|| body(&*storage, &name_of_call));
                result.map_err(|error| explain(action, &storage.display(&name_of_call), error))
            }));
            let panicked =
                |_| Err(invalid_answer(format!("`{action}` panicked for {name_of_call}")));
            let result = made.unwrap_or_else(panicked);
            let mut calls = calls.lock();
            calls.is_silent = false;
            if !calls.is_abandoned(number) {
                *for_thread.result.lock() = Some(result);
            }
            drop(calls);
            for_thread.arrived.give();
        })?;
        loop {
            let now = self.system.now();
            let mut calls = self.calls.lock();
            if let Some(result) = answer.result.lock().take() {
                return result;
            }
            let end = calls.closes_at.into_iter().fold(begun + wait_max, Instant::min);
            if now >= end {
                let call = Abandoned { action, name, since: begun, cancellation };
                return Err(calls.abandon(number, call, now));
            }
            drop(calls);
            self.threads.start_missing_thread();
            self.system.wait(&answer.arrived, LOOK_EVERY.min(end - now));
        }
    }
}

impl Calls {
    /// Returns the number of a new call, and how long to wait for it.
    fn begin(&mut self, action: &str, name: &str, now: Instant) -> Result<(u64, Duration)> {
        if self.closes_at.is_some_and(|end| end <= now) {
            return Err(Error::rejected(Code::Closed, "the node closes, and its storage with it"));
        }
        if self.abandoned_count.load(Ordering::Relaxed) >= ABANDONED_MAX {
            let own = self.describe();
            let calls = if own.is_empty() { "those of other archives" } else { own.as_str() };
            let message = format!(
                "the storage is not called, because too many calls have not returned: {calls}; if they never will, \
                 restart the process"
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        // Otherwise an object that was just put could be removed, or one that was removed could
        // come back.
        let conflicts = |call: &&Abandoned| {
            call.name == name
                && (call.action == "remove" || call.action == "put" && action == "remove")
        };
        if let Some(call) = self.abandoned.values().map(Box::as_ref).find(conflicts) {
            let message = format!("`{action}` must wait until `{}` of {name} returns", call.action);
            return Err(Error::rejected(Code::Busy, message));
        }
        self.next_number += 1;
        let wait_max = match action {
            _ if self.is_silent => SILENT_WAIT_MAX,
            "list" => LIST_WAIT_MAX,
            _ => WAIT_MAX,
        };
        Ok((self.next_number, wait_max))
    }

    /// Abandons a call that has timed out.
    fn abandon(&mut self, number: u64, call: Abandoned, now: Instant) -> Error {
        let message = format!(
            "the storage did not answer: `{}` of {} has not returned for {} ms",
            call.action,
            call.name,
            now.saturating_duration_since(call.since).as_millis()
        );
        call.cancellation.cancel();
        self.abandoned.insert(number, Box::new(call));
        self.abandoned_count.fetch_add(1, Ordering::Relaxed);
        self.is_silent = true;
        Error::rejected(Code::Timeout, message)
    }

    /// Returns whether a call was abandoned, and stops counting it, since it has now returned.
    fn is_abandoned(&mut self, number: u64) -> bool {
        let is_abandoned = self.abandoned.remove(&number).is_some();
        if is_abandoned {
            self.abandoned_count.fetch_sub(1, Ordering::Relaxed);
        }
        is_abandoned
    }

    /// Lists the abandoned calls.
    fn describe(&self) -> String {
        let name = |call: &Abandoned| format!("`{}` of {}", call.action, call.name);
        self.abandoned.values().map(|call| name(call)).collect::<Vec<_>>().join(", ")
    }
}

/// Adds the failed operation to the program's error. Other codes than these would mislead:
/// `Corrupted` would mean that the object is lost, and `Closed` that this node is closed.
fn explain(action: &str, place: &str, error: Error) -> Error {
    let code = match error.code {
        Code::NoSpace
        | Code::PermissionDenied
        | Code::Timeout
        | Code::Busy
        | Code::ResourceExhausted => error.code,
        _ => Code::Io,
    };
    let message = format!("`{action}` failed for {place}: {error}");
    Error::rejected(code, message)
}

fn invalid_answer(what: String) -> Error {
    Error::rejected(Code::Io, what)
}

impl Storage for ProgramStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        // The call may outlive the caller's buffer.
        let content = content.to_vec();
        self.call("put", name, move |storage, name| storage.put(name, &content))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let mut buffer = std::mem::take(content);
        let (found, buffer) = self.call("get", name, move |storage, name| {
            buffer.clear();
            let found = storage.get(name, &mut buffer)?;
            if buffer.len() > OBJECT_BYTES_MAX {
                let length = buffer.len();
                return Err(invalid_answer(format!(
                    "it returned {length} bytes, more than any object has"
                )));
            }
            Ok((found, buffer))
        })?;
        *content = buffer;
        Ok(found)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.call("remove", name, |storage, name| storage.remove(name))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let own_prefix_bytes = self.prefix.len();
        self.call("list", prefix, move |storage, prefix| {
            let mut names = storage.list(prefix)?;
            for name in &mut names {
                if !name.starts_with(prefix) {
                    let name: String = name.chars().take(200).collect();
                    return Err(invalid_answer(format!(
                        "it returned {name:?}, which does not begin with that prefix"
                    )));
                }
                name.drain(..own_prefix_bytes);
            }
            Ok(names)
        })
    }

    fn sync(&self) -> Result<()> {
        self.call("sync", "", |storage, _| storage.sync())
    }

    fn display(&self, name: &str) -> String {
        let displayed = self.call("display", name, |storage, name| Ok(storage.display(name)));
        displayed.unwrap_or_else(|_| format!("{}{name} in the storage", self.prefix))
    }
}

#[cfg(test)]
mod tests;
