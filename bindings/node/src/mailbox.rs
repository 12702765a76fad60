//! The queue of items from the library's threads to JavaScript.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

use libraft::backup::ArchivedBackup;
use libraft::catalog::CatalogGroup;
use libraft::lock::Mutex;
use libraft::machine::StateGuard;
use libraft::{Backup, Completion, Error, GroupEvent, NodeId, Pending, Result};
use libraft_shared::{Queue, Wake};
use napi::bindgen_prelude::{Object, ToNapiValue};
use napi::Env;

use crate::catalog::{FactoryId, FactoryReply};
use crate::connector::{ConnectorId, ConnectorReply};
use crate::machine::HostId;
use crate::request::MachineRequest;
use crate::storage::{CallNumber, StorageCall, StorageId, StorageReply};
use crate::wake::ThreadsafeFunction;

/// Identifies a call of JavaScript that waits for its result, which is a promise.
pub type CallId = u32;

/// An item for JavaScript.
pub enum Item {
    /// Calls that succeeded. Consecutive ones share an item.
    Completed(Vec<(CallId, Completion)>),
    Failed(CallId, Error),
    BatchCompleted(CallId, Vec<Result<Completion>>),
    Answered(CallId, SetValue),
    Done(CallId),
    /// A part of a snapshot that JavaScript reads. Empty at the end of the snapshot.
    Chunk(CallId, Vec<u8>),
    /// What a storage lists.
    Names(CallId, Vec<String>),
    Backup(CallId, Backup),
    /// The backups in an archive, and the manifests that cannot be read.
    BackupList(CallId, Vec<Result<ArchivedBackup>>),
    /// The number of blocks that a prune has removed.
    Pruned(CallId, u64),
    Requested(HostId, MachineRequest),
    SnapshotReleased(HostId, u32),
    MachineDropped(HostId),
    StorageCalled(StorageId, CallNumber, StorageCall, StorageReply),
    StorageCallCancelled(StorageId, CallNumber),
    StorageDropped(StorageId),
    ConnectorCalled {
        connector: ConnectorId,
        node_id: NodeId,
        address: String,
        reply: ConnectorReply,
    },
    ConnectorDropped(ConnectorId),
    FactoryCalled(FactoryId, CatalogGroup, FactoryReply, Option<StateGuard>),
    FactoryDropped(FactoryId),
    GroupEvent(HostId, GroupEvent),
    /// The listener with this number gets no more events.
    GroupEventsEnded(HostId, u32),
    /// The log queue has records.
    Logged,
}

/// Converts the result of a call on JavaScript's thread, and makes it the `value` of an object.
pub type SetValue = Box<dyn FnOnce(&mut Object<'_>) -> napi::Result<()> + Send>;

impl Item {
    /// The item that completes a call. `convert` runs on JavaScript's thread.
    pub fn answering<T: Send + 'static, N: ToNapiValue>(
        call: CallId,
        result: Result<T>,
        convert: impl FnOnce(T) -> N + Send + 'static,
    ) -> Item {
        match result {
            Ok(value) => Item::Answered(call, Box::new(|to| to.set("value", convert(value)))),
            Err(error) => Item::Failed(call, error),
        }
    }
}

/// How many events may wait for JavaScript. Further ones are dropped. The limits of the groups
/// bound all other items: they are answers to calls, or requests, of which each state machine gets
/// one at a time, and storages, connectors and factories one for each thread of the library.
const EVENTS_MAX: usize = 1024;

/// The items of one environment, oldest first.
pub struct Mailbox {
    items: Queue<Item, EventLoop>,
    events: AtomicUsize,
    /// Of the stopped state machines that are not destroyed yet. None once the environment is
    /// ending.
    guards: Mutex<Option<BTreeMap<HostId, StateGuard>>>,
}

/// Wakes the event loop. None once the environment is ending.
struct EventLoop(Mutex<Option<ThreadsafeFunction>>);

impl Wake for EventLoop {
    fn wake(&self) {
        self.0.lock().as_ref().inspect(|function| function.call());
    }
}

/// Tells JavaScript that log records wait.
pub struct LogNotice(pub Arc<Mailbox>);

impl Wake for LogNotice {
    fn wake(&self) {
        self.0.post(Item::Logged);
    }
}

impl Mailbox {
    pub fn new(wake: ThreadsafeFunction) -> Mailbox {
        let items = Queue::new(EventLoop(Mutex::new(Some(wake))));
        Mailbox { items, events: AtomicUsize::new(0), guards: Mutex::new(Some(BTreeMap::new())) }
    }

    pub fn keep_guard(&self, host: HostId, guard: StateGuard) {
        if let Some(guards) = &mut *self.guards.lock() {
            guards.insert(host, guard);
        }
    }

    pub fn take_guard(&self, host: HostId) -> Option<StateGuard> {
        self.guards.lock().as_mut()?.remove(&host)
    }

    /// Adds an item, or drops it if the environment is ending. Never blocks. Dropping an item fails
    /// the request in it.
    pub fn post(&self, item: Item) {
        let is_event = matches!(item, Item::GroupEvent(..));
        if is_event && self.events.fetch_add(1, Ordering::Relaxed) >= EVENTS_MAX {
            self.events.fetch_sub(1, Ordering::Relaxed);
            return;
        }
        let _ = self.items.push(item);
    }

    /// Completes a call.
    pub fn complete(&self, call: CallId, result: Result<Completion>) {
        let completion = match result {
            Ok(completion) => completion,
            Err(error) => return self.post(Item::Failed(call, error)),
        };
        self.items.merge(|newest| match newest {
            Some(Item::Completed(completions)) => {
                completions.push((call, completion));
                None
            }
            _ => Some(Item::Completed(vec![(call, completion)])),
        });
    }

    /// Submits `pending`, and completes the call with its result: see [`Item::answering`].
    pub fn answer<T: Send + 'static, N: ToNapiValue>(
        self: &Arc<Self>,
        call: CallId,
        pending: Result<Pending<'_, T>>,
        convert: impl FnOnce(T) -> N + Send + 'static,
    ) {
        let mailbox = self.clone();
        let complete = move |result| mailbox.post(Item::answering(call, result, convert));
        if let Err(error) = pending.and_then(|pending| pending.on_complete_quick(complete)) {
            self.post(Item::Failed(call, error));
        }
    }

    /// Completes a call that has no result.
    pub fn finish(&self, call: CallId, result: Result<()>) {
        self.post(match result {
            Ok(()) => Item::Done(call),
            Err(error) => Item::Failed(call, error),
        });
    }

    /// Takes the oldest item. Once this has returned `None`, the next item wakes the event loop
    /// again.
    pub fn take(&self) -> Option<Item> {
        let item = self.items.pop()?;
        if matches!(item, Item::GroupEvent(..)) {
            self.events.fetch_sub(1, Ordering::Relaxed);
        }
        Some(item)
    }

    /// Sets whether the mailbox keeps the process alive. Call this only on the environment's own
    /// thread.
    pub fn keep_alive(&self, env: &Env, on: bool) -> napi::Result<()> {
        self.items.waker().0.lock().as_ref().map_or(Ok(()), |wake| wake.keep_alive(env, on))
    }

    /// Stops waking the event loop, and drops the items that are left. Call this only on the
    /// environment's own thread.
    pub fn close(&self) {
        self.items.close();
        *self.items.waker().0.lock() = None;
        drop(self.items.take_all());
        let guards = self.guards.lock().take();
        drop(guards);
    }
}
