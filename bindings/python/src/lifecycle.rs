//! The open nodes and stores of this process, which are closed before the interpreter ends.
//!
//! No library thread may call the program after the interpreter has ended. So `atexit` closes all
//! nodes first. It releases the interpreter while it waits, because running callbacks need it to
//! finish.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use libraft::fork::fork_generation;
use libraft::lock::{Condvar, Mutex, MutexGuard};
use libraft::process_local::ProcessLocal;
use libraft::{Code, Error, GroupOptions, NodeOptions, Store};
use pyo3::prelude::*;

use crate::interpreter::{self, Detached, Process};
use crate::log;
use crate::started::{Started, StartedGroup};

/// How long the end of the interpreter waits for running callbacks. The process then ends without
/// those that take longer, as in a crash.
const GRACE_AT_EXIT: Duration = Duration::from_secs(3);

/// An open node. Its groups refer to it too. It begins to close when the last reference is dropped.
pub struct OpenNode {
    pub node: libraft::Node,
    pub process: Process,
    pub started: Arc<Started>,
    number: u64,
}

/// An open store. Its group, watches, leases and locks refer to it too. Unless it is on a node of
/// the program, it begins to close when the last reference is dropped.
pub struct OpenStore {
    store: Store,
    /// The node of the program that it is on, and its group there.
    node: Option<(Arc<OpenNode>, StartedGroup)>,
    /// The fork generation of the process that has registered it last.
    registered_in: AtomicU64,
}

static NODES: ProcessLocal<Mutex<Nodes>> = ProcessLocal::new();
static CLOSED: ProcessLocal<Condvar> = ProcessLocal::new();

#[derive(Default)]
struct Nodes {
    open: BTreeMap<u64, Weak<OpenNode>>,
    opened: u64,
    /// By their addresses. Stores on a node of the program close with that node.
    stores: BTreeMap<usize, Weak<OpenStore>>,
    /// The number of nodes and stores that are closing, because they were dropped or because the
    /// interpreter ends.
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
            return Err(shutting_down());
        }
        nodes.opened += 1;
        let number = nodes.opened;
        let process = Process::default();
        let open = Arc::new(OpenNode { node, process, number, started: Arc::default() });
        nodes.open.insert(number, Arc::downgrade(&open));
        Ok(open)
    }

    /// Begins to close, and calls `done` when the node is closed. If a failed callback has stopped
    /// a group and no call has raised the failure, the first close reports it.
    pub fn close_async(
        &self,
        done: impl FnOnce(Result<(), Error>) + Send + 'static,
    ) -> Result<(), Error> {
        let started = self.started.clone();
        // Only the failures of groups that were looked up can be read after the close.
        started.all(&self.node)?;
        started.begin_close();
        self.node.close().on_complete(move |closed| {
            done(closed.and_then(|()| started.take_failure()));
        })
    }
}

impl OpenStore {
    /// Takes a store from `Store::open` or `Store::attach`.
    pub fn new(store: Store) -> Result<Arc<OpenStore>, Error> {
        let open = Arc::new(OpenStore { store, node: None, registered_in: u64::MAX.into() });
        open.store()?;
        Ok(open)
    }

    pub fn start(node: &Arc<OpenNode>, options: GroupOptions) -> Result<Arc<OpenStore>, Error> {
        let store = Store::start(&node.node, options)?;
        let node = Some((node.clone(), node.started.add_store(&store)?));
        Ok(Arc::new(OpenStore { store, node, registered_in: u64::MAX.into() }))
    }

    /// Its group, if it is on a node of the program.
    pub fn group_on_node(&self) -> Option<StartedGroup> {
        self.node.as_ref().map(|(_, group)| group.clone())
    }

    /// The store, for a call. A forked child gets threads of its own with its first call, so from
    /// then on it must deliver their log records, and close the store at its end.
    pub fn store(self: &Arc<OpenStore>) -> Result<&Store, Error> {
        interpreter::freeze_at_exit();
        if let Some((node, _)) = &self.node {
            node.process.check()?;
        } else if !self.is_registered() {
            log::start();
            let mut nodes = lock();
            if nodes.ended {
                return Err(shutting_down());
            }
            nodes.stores.insert(Arc::as_ptr(self).addr(), Arc::downgrade(self));
            self.registered_in.store(fork_generation(), Ordering::Relaxed);
        }
        Ok(&self.store)
    }

    fn is_registered(&self) -> bool {
        self.registered_in.load(Ordering::Relaxed) == fork_generation()
    }
}

fn shutting_down() -> Error {
    Error::rejected(Code::Closed, "the interpreter is shutting down")
}

impl Drop for OpenNode {
    fn drop(&mut self) {
        // In a forked child there is nothing to close.
        if self.process.is_current() {
            lock().open.remove(&self.number);
            begin_close(self);
        }
    }
}

impl Drop for OpenStore {
    fn drop(&mut self) {
        if self.is_registered() {
            lock().stores.remove(&std::ptr::from_ref(self).addr());
            begin_close_store(&self.store);
        }
    }
}

fn begin_close(open: &OpenNode) {
    open.started.begin_close();
    lock().closing += 1;
    if let Err(error) = open.node.close().on_complete(on_closed) {
        on_closed(Err(error));
    }
}

fn begin_close_store(store: &Store) {
    lock().closing += 1;
    if let Err(error) = store.close().on_complete_quick(on_closed) {
        on_closed(Err(error));
    }
}

fn on_closed(_: Result<(), Error>) {
    lock().closing -= 1;
    CLOSED.get().notify_all();
}

/// Closes all open nodes and stores. Called by `atexit`.
#[pyfunction]
pub fn close_all_at_exit(py: Python<'_>) {
    py.detached(|| {
        let deadline = Instant::now() + GRACE_AT_EXIT;
        let mut nodes = lock();
        nodes.ended = true;
        let open: Vec<Arc<OpenNode>> = nodes.open.values().filter_map(Weak::upgrade).collect();
        let stores: Vec<Arc<OpenStore>> = nodes.stores.values().filter_map(Weak::upgrade).collect();
        drop(nodes);
        for open in &stores {
            begin_close_store(&open.store);
        }
        for node in &open {
            begin_close(node);
        }
        wait_closed(deadline);
        log::finish(deadline);
        interpreter::keep_out();
        // Dropping them would begin to close them again.
        std::mem::forget((open, stores));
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
