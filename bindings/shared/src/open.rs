//! The open nodes, stores and clients. Each closes with its last reference, or with its runtime.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use libraft::internals::lock::{Condvar, Mutex};
use libraft::internals::process_local::ProcessLocal;
use libraft::{Catalog, Client, Code, Error, Group, GroupId, Node, Result, Store};

/// How long the end of a runtime waits for callbacks and disks. It then continues, as a crash does.
const EXIT_TIMEOUT: Duration = Duration::from_secs(3);

static REGISTRY: ProcessLocal<(Mutex<Registry>, Condvar)> = ProcessLocal::new();

#[derive(Default)]
struct Registry {
    /// By the number of their runtime, and their own.
    open: BTreeMap<(u64, u64), Resource>,
    ended_runtimes: BTreeSet<u64>,
}

#[derive(Clone)]
pub enum Resource {
    Node(Node),
    Store(Store),
    Client(Client),
}

/// Keeps a resource open. Its groups, clients, watches and leases all hold it.
pub struct Open {
    key: (u64, u64),
    pub failures: Failures,
    pub started: Arc<Mutex<Started>>,
}

/// What the program has started on a node.
#[derive(Default)]
pub struct Started {
    /// The last start of each id, for its failure. A store runs on if the program drops it.
    pub groups: BTreeMap<GroupId, (Group, Option<Store>)>,
    pub catalog: Option<Catalog>,
}

/// Unique also after a fork.
pub fn next_number() -> u64 {
    static LAST: AtomicU64 = AtomicU64::new(0);
    LAST.fetch_add(1, Ordering::Relaxed) + 1
}

impl Open {
    pub fn number(&self) -> u64 {
        self.key.1
    }

    pub fn runtime(&self) -> u64 {
        self.key.0
    }

    pub fn register(runtime: u64, resource: Resource) -> Result<Arc<Open>> {
        let mut registry = REGISTRY.get().0.lock();
        let key = (runtime, next_number());
        if registry.ended_runtimes.contains(&runtime) {
            return Err(Error::rejected(Code::Closed, "the program is ending"));
        }
        registry.open.insert(key, resource);
        Ok(Arc::new(Open { key, failures: Failures::default(), started: Arc::default() }))
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        begin_close(self.key);
    }
}

pub fn begin_close_all(runtime: u64) {
    let mut registry = REGISTRY.get().0.lock();
    registry.ended_runtimes.insert(runtime);
    let keys: Vec<_> = registry.open.keys().copied().filter(|key| key.0 == runtime).collect();
    drop(registry);
    for key in keys {
        begin_close(key);
    }
}

pub fn wait_all_closed(runtime: u64) {
    let (registry, closed) = REGISTRY.get();
    let deadline = Instant::now() + EXIT_TIMEOUT;
    let mut registry = registry.lock();
    while registry.open.keys().any(|key| key.0 == runtime) {
        let Some(left) = deadline.checked_duration_since(Instant::now()) else { return };
        registry = closed.wait_timeout(registry, left);
    }
}

fn begin_close(key: (u64, u64)) {
    let (registry, closed) = REGISTRY.get();
    let Some(resource) = registry.lock().open.get(&key).cloned() else { return };
    let closing = match &resource {
        Resource::Node(node) => node.close(),
        Resource::Store(store) => store.close(),
        Resource::Client(client) => client.close(),
    };
    // It is refused only in a forked child, which has a registry of its own.
    let _ = closing.on_complete_quick(move |_| {
        let _resource = registry.lock().open.remove(&key);
        closed.notify_all();
    });
}

/// The groups of a node whose failure the program knows of. `close` reports that of any other, so
/// that an exception in a callback is not missed. Holding this does not keep the node open.
#[derive(Clone, Default)]
pub struct Failures(Arc<Mutex<BTreeSet<GroupId>>>);

impl Failures {
    /// `close` will not report the failure of this start of the group.
    pub fn dismiss(&self, group_id: GroupId) {
        self.0.lock().insert(group_id);
    }

    /// Notes that the program gets this error. Returns whether it is the first news of a failure.
    pub fn report(&self, group_id: GroupId, error: &Error) -> bool {
        use Code::{ApplyFailed, OpenFailed, RestoreFailed, SyncFailed};
        matches!(error.code, ApplyFailed | OpenFailed | RestoreFailed | SyncFailed)
            && self.0.lock().insert(group_id)
    }

    pub(crate) fn reset(&self, group_id: GroupId) {
        self.0.lock().remove(&group_id);
    }
}
