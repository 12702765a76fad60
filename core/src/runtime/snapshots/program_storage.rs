//! Calls a storage implemented by the program, which may block, panic, or return invalid results.
//!
//! Each call is a job, and its caller waits with a timeout. After that the job is cancelled: it may
//! keep running, but its result is ignored. A hanging storage therefore prevents snapshots, but
//! blocks no other thread for long.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::directory::DirectoryIdentity;
use crate::options::NodeOptions;
use crate::os::lock::Mutex;
use crate::os::memory::Buffer;
use crate::runtime::supervisor::{Job, Lane, POLL_INTERVAL, STORAGE_CALLS_MAX, Supervisor};
use crate::types::cancellation::StorageCall;
use crate::types::error::{Code, Error, Result};
use crate::types::storage::{BegunGet, OBJECT_BYTES_MAX, Storage};

/// How long the library waits for a call that reports no progress.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// How long it waits for `list`. There may be hundreds of thousands of names, and only background
/// jobs wait for them.
const LIST_WAIT_MAX: Duration = Duration::from_secs(600);
/// For this long a removal that has timed out may still arrive. S3 accepts no older request.
const REMOVAL_DELAY_MAX: Duration = Duration::from_secs(900);
/// Limit on the abandoned calls of a lane that are still running.
const ABANDONED_MAX: usize = STORAGE_CALLS_MAX / 2;
/// Maximum length of the cluster name within object names.
const CLUSTER_BYTES_MAX: usize = 48;

/// A storage implemented by the program, which sees every object name with `prefix` prepended.
///
/// **Errors**: `Timeout` if the storage does not respond in time; `Busy` if too many calls have
/// never returned; `Closed`; and the program's errors, as `Io` unless their code is actionable.
pub(in crate::runtime) struct ProgramStorage {
    storage: Arc<dyn Storage>,
    prefix: String,
    supervisor: Arc<Supervisor>,
    lane: Lane,
    /// The calls that have timed out, each with the name of its object.
    abandoned: Mutex<Vec<(Job, String)>>,
    /// No call has returned since one was abandoned.
    is_silent: Arc<AtomicBool>,
    /// The timeout meanwhile, so that `apply` of an in-memory state machine does not stall again.
    silent_wait_max: Duration,
    /// After this, no call is made or awaited.
    deadline: Option<Instant>,
    /// The objects whose removal has timed out, and when.
    unsure_removals: Arc<Mutex<BTreeMap<String, Instant>>>,
}

/// A call that has been given to its lane. It is cancelled if nobody waits for it.
struct BegunCall<T> {
    job: Job,
    name: String,
    answer: Arc<Mutex<Option<Result<T>>>>,
}

impl<T> Drop for BegunCall<T> {
    fn drop(&mut self) {
        if !self.job.is_over() {
            self.job.cancel();
        }
    }
}

/// The prefix of a node's object names. Nodes may share a storage, and an operator should be able
/// to find each node's objects.
pub(in crate::runtime) fn prefix_of(identity: &DirectoryIdentity) -> String {
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let letters = identity.cluster.chars().map(|letter| letter.to_ascii_lowercase());
    let mut cluster = String::new();
    for letter in letters.take(CLUSTER_BYTES_MAX) {
        cluster.push(if is_allowed(letter) { letter } else { '-' });
    }
    format!("snapshots/{cluster}/{}-{}/", identity.node_id, identity.incarnation)
}

impl ProgramStorage {
    /// An archive has no prefix.
    pub(in crate::runtime) fn new(
        storage: Arc<dyn Storage>,
        supervisor: &Arc<Supervisor>,
        lane: Lane,
        options: &NodeOptions,
    ) -> ProgramStorage {
        ProgramStorage {
            storage,
            prefix: String::new(),
            supervisor: supervisor.clone(),
            lane,
            abandoned: Mutex::default(),
            is_silent: Arc::default(),
            silent_wait_max: options.election_timeout().min(WAIT_MAX),
            deadline: None,
            unsure_removals: Arc::default(),
        }
    }

    /// The same archive for calls in `lane`, which end by `deadline`.
    pub(in crate::runtime) fn until(&self, deadline: Instant, lane: Lane) -> ProgramStorage {
        ProgramStorage {
            storage: self.storage.clone(),
            prefix: self.prefix.clone(),
            supervisor: self.supervisor.clone(),
            lane,
            abandoned: Mutex::default(),
            is_silent: self.is_silent.clone(),
            silent_wait_max: self.silent_wait_max,
            deadline: Some(deadline),
            unsure_removals: self.unsure_removals.clone(),
        }
    }

    pub(in crate::runtime) fn with_prefix(self, prefix: String) -> ProgramStorage {
        ProgramStorage { prefix, ..self }
    }

    /// The oldest call that hangs, labelled with its method.
    pub(in crate::runtime) fn hang(&self) -> Option<Job> {
        self.supervisor.hang(self.lane)
    }

    /// Whether a call other than `list` hangs. A listing takes as long as the storage is large.
    pub(in crate::runtime) fn hangs_on_an_object(&self) -> bool {
        self.supervisor.hanging(self.lane).any(|call| call.label() != "list")
    }

    /// Runs `body` against the storage as a job, and waits for the result.
    fn call<T: Send + 'static>(
        &self,
        method: &'static str,
        name: &str,
        body: impl FnOnce(&dyn Storage, &str) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.wait(self.begin(method, name, body)?)
    }

    fn begin<T: Send + 'static>(
        &self,
        method: &'static str,
        name: &str,
        body: impl FnOnce(&dyn Storage, &str) -> Result<T> + Send + 'static,
    ) -> Result<BegunCall<T>> {
        let name = format!("{}{name}", self.prefix);
        self.check_callable(method, &name)?;
        let answer = Arc::new(Mutex::new(None));
        let storage = self.storage.clone();
        let is_silent = self.is_silent.clone();
        let answer_of_job = answer.clone();
        let name_of_job = name.clone();
        let job = self.supervisor.try_run(self.lane, method, move |job| {
            let cancellation = job.cancellation().clone();
            let job = job.clone();
            let call =
                StorageCall { cancellation, on_progress: Some(Arc::new(move || job.progress())) };
            let result = call.during(|| body(&*storage, &name_of_job));
            let explain = |error| explain(method, &storage.display(&name_of_job), error);
            *answer_of_job.lock() = Some(result.map_err(explain));
            is_silent.store(false, Ordering::Relaxed);
        })?;
        Ok(BegunCall { job, name, answer })
    }

    fn wait<T>(&self, call: BegunCall<T>) -> Result<T> {
        let BegunCall { job, name, answer } = &call;
        let method = job.label();
        let wait_max = match method {
            _ if self.is_silent.load(Ordering::Relaxed) => self.silent_wait_max,
            "list" => LIST_WAIT_MAX,
            _ => WAIT_MAX,
        };
        while !job.is_over() {
            let waited = job.idle();
            if waited >= wait_max || self.is_out_of_time() {
                return Err(self.abandon(job.clone(), name.clone(), waited));
            }
            job.wait(POLL_INTERVAL);
        }
        let result = answer.lock().take();
        result.unwrap_or_else(|| Err(invalid_answer(format!("`{method}` panicked for {name}"))))
    }

    fn is_out_of_time(&self) -> bool {
        let is_late = self.deadline.is_some_and(|at| self.supervisor.system().now() >= at);
        is_late || self.supervisor.is_close_overdue()
    }

    fn get_into(&self, name: &str, mut buffer: Vec<u8>) -> BegunGet<'_> {
        let call = self.begin("get", name, move |storage, name| {
            buffer.clear();
            let found = storage.get(name, &mut buffer)?;
            if buffer.len() > OBJECT_BYTES_MAX {
                let length = buffer.len();
                return Err(invalid_answer(format!(
                    "it returned {length} bytes, more than any object has"
                )));
            }
            Ok((found, buffer))
        });
        Box::new(move |content| {
            let (found, buffer) = self.wait(call?)?;
            *content = buffer;
            Ok(found)
        })
    }

    fn check_callable(&self, method: &str, name: &str) -> Result<()> {
        if self.is_out_of_time() {
            return Err(Error::rejected(Code::Closed, "the node closes, and its storage with it"));
        }
        let running = self.supervisor.running(self.lane);
        let count = running.iter().filter(|job| job.is_cancelled()).count();
        if count >= ABANDONED_MAX {
            let message = format!(
                "the storage is not called, because {count} calls have not returned; if they never \
                 will, restart the process"
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        let mut abandoned = self.abandoned.lock();
        abandoned.retain(|(job, _)| !job.is_over());
        // Otherwise an object that was just put could be removed, or one that was removed could
        // come back.
        let earlier = abandoned.iter().filter(|(_, it)| it == name).map(|(job, _)| job.label());
        for earlier in earlier {
            if earlier == "remove" || earlier == "put" && method == "remove" {
                let message = format!("`{method}` must wait until `{earlier}` of {name} returns");
                return Err(Error::rejected(Code::Busy, message));
            }
        }
        Ok(())
    }

    fn abandon(&self, job: Job, name: String, waited: Duration) -> Error {
        let method = job.label();
        let ms = waited.as_millis();
        let message = format!(
            "the storage did not answer: `{method}` of {name} has not returned for {ms} ms"
        );
        self.is_silent.store(true, Ordering::Relaxed);
        job.cancel();
        // It gets time to notice that, before a close counts it as hanging.
        job.progress();
        self.abandoned.lock().push((job, name));
        Error::rejected(Code::Timeout, message)
    }
}

/// Adds the failed operation to the program's error. Other codes than these would mislead:
/// `Corrupted` would mean that the object is lost, and `Closed` that this node is closed.
fn explain(method: &str, place: &str, error: Error) -> Error {
    let code = match error.code {
        Code::NoSpace
        | Code::PermissionDenied
        | Code::Timeout
        | Code::Busy
        | Code::ResourceExhausted => error.code,
        _ => Code::Io,
    };
    let message = format!("`{method}` failed for {place}: {error}");
    Error::rejected(code, message)
}

fn invalid_answer(what: String) -> Error {
    Error::rejected(Code::Io, what)
}

impl Storage for ProgramStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        // The call may outlive the caller's buffer.
        let mut copy = Buffer::default();
        copy.extend_from_slice(content);
        self.call("put", name, move |storage, name| storage.put(name, &copy))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.get_into(name, std::mem::take(content))(content)
    }

    fn begin_get(&self, name: String) -> BegunGet<'_> {
        self.get_into(&name, Vec::new())
    }

    fn may_vanish(&self, name: &str) -> bool {
        let failed_at = self.unsure_removals.lock().get(name).copied();
        failed_at.is_some_and(|at| self.supervisor.system().now() < at + REMOVAL_DELAY_MAX)
    }

    fn remove(&self, name: &str) -> Result<()> {
        let unsure = self.unsure_removals.clone();
        let system = self.supervisor.system().clone();
        let own_name = name.to_string();
        self.call("remove", name, move |storage, name| {
            let removed = storage.remove(name);
            if removed.as_ref().is_err_and(|error| error.code == Code::Timeout) {
                let now = system.now();
                let mut unsure = unsure.lock();
                unsure.retain(|_, at| now < *at + REMOVAL_DELAY_MAX);
                unsure.insert(own_name, now);
            }
            removed
        })?;
        if self.lane == Lane::Storage {
            self.supervisor.report_progress(Lane::Save);
        }
        Ok(())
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
