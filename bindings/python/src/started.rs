//! The groups that were started on a node, by the program or by its catalog.
//!
//! Groups are started, added and looked up only within `interpreter::exclusively`. So no lookup
//! comes between the start of a group by the program and its entry here.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use libraft::ids::GroupId;
use libraft::lock::Mutex;
use libraft::{Code, Error, Node, Result, Store};
use pyo3::prelude::*;
use pyo3::types::PyWeakrefReference;

use crate::event::EventHub;

/// What all Python objects of one start of a group share.
#[derive(Clone)]
pub struct StartedGroup {
    pub group: libraft::Group,
    pub events: Arc<EventHub>,
    pub state: Arc<GroupState>,
}

/// The state that all calls of a group share.
pub struct GroupState {
    /// The address of the event loop on which the group's callbacks run, or 0. A call that blocked
    /// this event loop would wait for itself.
    pub callback_loop: usize,
    /// The program's state machine, if the group has one that supports weak references.
    machine: Option<Py<PyWeakrefReference>>,
    /// Whether the program has got the failure of a callback, from a call or from `close`.
    failure_raised: AtomicBool,
}

impl GroupState {
    pub fn new(callback_loop: usize) -> Arc<GroupState> {
        Arc::new(GroupState { callback_loop, machine: None, failure_raised: false.into() })
    }

    pub fn with_machine(callback_loop: usize, machine: &Bound<'_, PyAny>) -> Arc<GroupState> {
        let machine = PyWeakrefReference::new(machine).ok().map(Bound::unbind);
        Arc::new(GroupState { callback_loop, machine, failure_raised: false.into() })
    }

    pub fn has_machine(&self, machine: &Bound<'_, PyAny>) -> bool {
        let own = self.machine.as_ref().and_then(|it| it.bind(machine.py()).upgrade());
        own.is_some_and(|own| own.is(machine))
    }

    /// Records that the program gets this error.
    pub fn mark_raised(&self, error: &Error) {
        if of_callback(error) {
            self.failure_raised.store(true, Ordering::Relaxed);
        }
    }
}

/// The last start of each group id, until the group is deleted or forgotten.
#[derive(Default)]
pub struct Started {
    table: Mutex<Table>,
    is_closing: AtomicBool,
}

#[derive(Default)]
struct Table {
    entries: BTreeMap<GroupId, Entry>,
    /// The addresses of the event loops that callbacks run on.
    callback_loops: HashSet<usize>,
}

/// Dropped without the table's lock, because that may release objects of the program.
struct Entry {
    state: Arc<GroupState>,
    /// None for a group of the catalog that has not been looked up yet.
    group: Option<StartedGroup>,
    is_of_catalog: bool,
    /// Like a group, a store runs on when the program drops it.
    _store: Option<Store>,
}

impl Started {
    /// Adds a group that the program has started.
    pub fn add(&self, group: libraft::Group, state: Arc<GroupState>) -> Result<StartedGroup> {
        self.add_with(group, state, None)
    }

    pub fn add_store(&self, store: &Store) -> Result<StartedGroup> {
        let state = GroupState::new(0);
        // The calls of the store report its failure, and `close` of the node does not.
        state.failure_raised.store(true, Ordering::Relaxed);
        self.add_with(store.group()?, state, Some(store.clone()))
    }

    fn add_with(
        &self,
        group: libraft::Group,
        state: Arc<GroupState>,
        store: Option<Store>,
    ) -> Result<StartedGroup> {
        let started = StartedGroup { events: EventHub::of(&group)?, group, state: state.clone() };
        let entry =
            Entry { state, group: Some(started.clone()), is_of_catalog: false, _store: store };
        self.insert(started.group.group_id(), entry);
        Ok(started)
    }

    /// Adds a group that the catalog is about to start. No group with this id runs, so the next one
    /// that does is this one.
    pub fn announce(&self, group_id: GroupId, state: Arc<GroupState>) {
        self.insert(group_id, Entry { state, group: None, is_of_catalog: true, _store: None });
    }

    fn insert(&self, group_id: GroupId, entry: Entry) {
        let mut table = self.table.lock();
        if entry.state.callback_loop != 0 {
            table.callback_loops.insert(entry.state.callback_loop);
        }
        let replaced = table.entries.insert(group_id, entry);
        drop(table);
        drop(replaced);
    }

    /// The group with this id, if it runs.
    pub fn find(&self, node: &Node, group_id: GroupId) -> Result<Option<StartedGroup>> {
        let Some(group) = node.group(group_id) else { return Ok(None) };
        let mut table = self.table.lock();
        let Some(entry) = table.entries.get_mut(&group_id) else { return Ok(None) };
        if entry.group.is_none() {
            let (events, state) = (EventHub::of(&group)?, entry.state.clone());
            entry.group = Some(StartedGroup { group, events, state });
        }
        Ok(entry.group.clone())
    }

    /// All groups that run, sorted by id.
    pub fn all(&self, node: &Node) -> Result<Vec<StartedGroup>> {
        let groups = node.groups()?;
        groups.iter().filter_map(|group| self.find(node, group.group_id()).transpose()).collect()
    }

    /// Removes a group that the catalog deletes.
    pub fn release(&self, group_id: GroupId) {
        self.remove_if(group_id, |entry| entry.is_of_catalog);
    }

    /// Returns what removes the present entry of a group, unless it is replaced before.
    pub fn remover(self: &Arc<Self>, group_id: GroupId) -> impl FnOnce() + Send + 'static {
        let state = self.table.lock().entries.get(&group_id).map(|entry| entry.state.clone());
        let is_same = move |entry: &Entry| state.is_some_and(|it| Arc::ptr_eq(&it, &entry.state));
        let started = self.clone();
        move || started.remove_if(group_id, is_same)
    }

    fn remove_if(&self, group_id: GroupId, is_meant: impl FnOnce(&Entry) -> bool) {
        let mut table = self.table.lock();
        let is_meant = table.entries.get(&group_id).is_some_and(is_meant);
        let removed = is_meant.then(|| table.entries.remove(&group_id));
        drop(table);
        drop(removed);
    }

    pub fn add_callback_loop(&self, address: usize) {
        self.table.lock().callback_loops.insert(address);
    }

    pub fn callback_loops(&self) -> HashSet<usize> {
        self.table.lock().callback_loops.clone()
    }

    /// Cancels the coroutines of the factory's `start`, for which the close would wait.
    pub fn begin_close(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
    }

    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Relaxed)
    }

    /// The failure of a callback that has stopped its group, unless a call has raised it.
    pub fn take_failure(&self) -> Result<()> {
        let table = self.table.lock();
        let groups = table.entries.values().filter_map(|entry| entry.group.as_ref());
        let unknown = groups.filter(|it| !it.state.failure_raised.swap(true, Ordering::Relaxed));
        // Visit all of them, so that a second close raises nothing.
        let statuses: Vec<_> = unknown.filter_map(|it| it.group.status().ok()).collect();
        let mut failures = statuses.into_iter().filter_map(|status| status.failure);
        failures.find(of_callback).map_or(Ok(()), Err)
    }
}

fn of_callback(failure: &Error) -> bool {
    matches!(
        failure.code,
        Code::ApplyFailed | Code::OpenFailed | Code::RestoreFailed | Code::SyncFailed
    )
}
