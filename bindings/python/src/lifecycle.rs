//! The open nodes of this process, which are closed before the interpreter ends.
//!
//! No library thread may call the program after the interpreter has ended. So `atexit` closes all
//! nodes first. It releases the interpreter while it waits, because running callbacks need it to
//! finish.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use libraft::ids::GroupId;
use libraft::lock::{Condvar, Mutex, MutexGuard};
use libraft::process_local::ProcessLocal;
use libraft::{Code, Error, NodeOptions};
use pyo3::prelude::*;

use crate::interpreter::{self, Process};
use crate::log;

/// How long the end of the interpreter waits for running callbacks. The process then ends without
/// those that take longer, as in a crash.
const GRACE_AT_EXIT: Duration = Duration::from_secs(3);

/// An open node. Its groups refer to it too. It begins to close when the last reference is dropped.
pub struct OpenNode {
    pub node: libraft::Node,
    pub process: Process,
    number: u64,
    started: Arc<Started>,
}

/// The groups that were started on a node.
#[derive(Default)]
struct Started(Mutex<StartedState>);

#[derive(Default)]
struct StartedState {
    groups: BTreeMap<GroupId, (libraft::Group, Arc<GroupState>)>,
    /// The addresses of the event loops that callbacks of its groups run on.
    callback_loops: HashSet<usize>,
}

/// The state that all calls of a group share.
pub struct GroupState {
    /// The address of the event loop on which the group's callbacks run, or 0. A call that blocked
    /// this event loop would wait for itself.
    pub callback_loop: usize,
    /// Whether the program has got the failure of a callback, from a call or from `close`.
    failure_raised: AtomicBool,
}

impl GroupState {
    pub fn new(callback_loop: usize) -> Arc<GroupState> {
        Arc::new(GroupState { callback_loop, failure_raised: AtomicBool::new(false) })
    }

    /// Records that the program gets this error.
    pub fn mark_raised(&self, error: &Error) {
        if of_callback(error) {
            self.failure_raised.store(true, Ordering::Relaxed);
        }
    }
}

static NODES: ProcessLocal<Mutex<Nodes>> = ProcessLocal::new();
static CLOSED: ProcessLocal<Condvar> = ProcessLocal::new();

#[derive(Default)]
struct Nodes {
    open: BTreeMap<u64, Weak<OpenNode>>,
    opened: u64,
    /// The number of nodes that are closing, because they were dropped or because the interpreter
    /// ends.
    closing: usize,
    ended: bool,
}

impl OpenNode {
    /// Blocks while the log is recovered.
    pub fn open(options: NodeOptions) -> Result<Arc<OpenNode>, Error> {
        let node = libraft::Node::open(options)?;
        let mut nodes = lock();
        if nodes.ended {
            drop(nodes);
            return Err(Error::rejected(Code::Closed, "the interpreter is shutting down"));
        }
        nodes.opened += 1;
        let number = nodes.opened;
        let process = Process::default();
        let open = Arc::new(OpenNode { node, process, number, started: Arc::default() });
        nodes.open.insert(number, Arc::downgrade(&open));
        Ok(open)
    }

    /// Remembers a group that was started. It replaces an earlier group with the same id.
    pub fn started(&self, group: libraft::Group, state: Arc<GroupState>) {
        let mut started = self.started.lock();
        if state.callback_loop != 0 {
            started.callback_loops.insert(state.callback_loop);
        }
        started.groups.insert(group.group_id(), (group, state));
    }

    pub fn callback_loops(&self) -> HashSet<usize> {
        self.started.lock().callback_loops.clone()
    }

    /// Begins to close, and calls `done` when the node is closed. If a failed callback has stopped
    /// a group and no call has raised the failure, the first close reports it.
    pub fn close_async(
        &self,
        done: impl FnOnce(Result<(), Error>) + Send + 'static,
    ) -> Result<(), Error> {
        let started = self.started.clone();
        self.node.close().on_complete(move |closed| {
            done(closed.and_then(|()| started.take_failure()));
        })
    }
}

impl Started {
    fn take_failure(&self) -> Result<(), Error> {
        let state = self.lock();
        let unknown = state.groups.values().filter(|(_, state)| {
            let raised = state.failure_raised.swap(true, Ordering::Relaxed);
            !raised
        });
        // Visit all of them, so that a second close raises nothing.
        let statuses: Vec<_> = unknown.filter_map(|(group, _)| group.status().ok()).collect();
        let mut failures = statuses.into_iter().filter_map(|status| status.failure);
        failures.find(of_callback).map_or(Ok(()), Err)
    }

    fn lock(&self) -> MutexGuard<'_, StartedState> {
        self.0.lock()
    }
}

fn of_callback(failure: &Error) -> bool {
    matches!(
        failure.code,
        Code::ApplyFailed | Code::OpenFailed | Code::RestoreFailed | Code::SyncFailed
    )
}

impl Drop for OpenNode {
    fn drop(&mut self) {
        // In a forked child there is nothing to close.
        if self.process.is_current() {
            lock().open.remove(&self.number);
            begin_close(&self.node);
        }
    }
}

fn begin_close(node: &libraft::Node) {
    lock().closing += 1;
    let closed = |_| {
        lock().closing -= 1;
        CLOSED.get().notify_all();
    };
    if let Err(error) = node.close().on_complete(closed) {
        closed(Err(error));
    }
}

/// Closes all open nodes. Called by `atexit`.
#[pyfunction]
pub fn close_all_at_exit(py: Python<'_>) {
    py.detach(|| {
        let deadline = Instant::now() + GRACE_AT_EXIT;
        let mut nodes = lock();
        nodes.ended = true;
        let open: Vec<Arc<OpenNode>> = nodes.open.values().filter_map(Weak::upgrade).collect();
        drop(nodes);
        for node in &open {
            begin_close(&node.node);
        }
        wait_closed(deadline);
        log::finish(deadline);
        interpreter::keep_out();
        // Dropping them would begin to close them again.
        std::mem::forget(open);
    });
}

fn wait_closed(deadline: Instant) {
    let mut nodes = lock();
    while nodes.closing > 0 {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return;
        }
        nodes = CLOSED.get().wait_timeout(nodes, left);
    }
}

fn lock() -> MutexGuard<'static, Nodes> {
    NODES.get().lock()
}
