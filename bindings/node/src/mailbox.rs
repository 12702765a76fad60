//! The queue of items from the library's threads to JavaScript.

use std::collections::VecDeque;

use libraft::lock::{Mutex, MutexGuard};
use libraft::logging::LogRecord;
use libraft::{Backup, Completion, Error, GroupEvent, Node, Result};
use napi::Env;

use crate::machine::HostId;
use crate::request::MachineRequest;
use crate::storage::{CallNumber, StorageCall, StorageId, StorageReply};
use crate::wake::Wake;

/// Identifies a call of JavaScript that waits for its result, which is a promise.
pub type CallId = u32;

/// An item for JavaScript.
pub enum Item {
    /// Calls that succeeded. Consecutive ones share an item.
    Completed(Vec<(CallId, Completion)>),
    Failed(CallId, Error),
    BatchCompleted(CallId, Vec<Result<Completion>>),
    /// A node, and its number among those of the environment.
    Opened(CallId, Node, u64),
    Done(CallId),
    /// A part of a snapshot that JavaScript reads. Empty at the end of the snapshot.
    Chunk(CallId, Vec<u8>),
    /// What a storage lists.
    Names(CallId, Vec<String>),
    Backup(CallId, Backup),
    Requested(HostId, MachineRequest),
    SnapshotReleased(HostId, u32),
    MachineDropped(HostId),
    StorageCalled(StorageId, CallNumber, StorageCall, StorageReply),
    StorageCallCancelled(StorageId, CallNumber),
    StorageDropped(StorageId),
    GroupEvent(HostId, GroupEvent),
    /// The listener with this number gets no more events.
    GroupEventsEnded(HostId, u32),
    Logged(LogRecord),
}

/// How many events may wait for JavaScript, and how many log records. Further ones are dropped. The
/// limits of the groups bound all other items: they are answers to calls, or requests, of which
/// each state machine gets one at a time, and storages one for each thread of the library.
const WAITING_MAX: usize = 1024;

/// The items of one environment, oldest first.
pub struct Mailbox(Mutex<State>);

struct State {
    items: VecDeque<Item>,
    events: usize,
    records: usize,
    /// The event loop was woken, and has not found the mailbox empty since.
    woken: bool,
    /// None once the environment is ending. From then on, items are dropped.
    wake: Option<Wake>,
}

impl Mailbox {
    pub fn new(wake: Wake) -> Mailbox {
        Mailbox(Mutex::new(State {
            items: VecDeque::new(),
            events: 0,
            records: 0,
            woken: false,
            wake: Some(wake),
        }))
    }

    /// Adds an item. Never blocks. Dropping an item fails the request in it.
    pub fn post(&self, item: Item) {
        let mut state = self.lock();
        if state.wake.is_none() {
            drop(state);
            return drop(item);
        }
        match &item {
            Item::GroupEvent(..) if state.events == WAITING_MAX => return,
            Item::GroupEvent(..) => state.events += 1,
            Item::Logged(..) if state.records == WAITING_MAX => return,
            Item::Logged(..) => state.records += 1,
            _ => (),
        }
        state.push(item);
    }

    /// Completes a call.
    pub fn complete(&self, call: CallId, result: Result<Completion>) {
        let completion = match result {
            Ok(completion) => completion,
            Err(error) => return self.post(Item::Failed(call, error)),
        };
        let mut state = self.lock();
        if let Some(Item::Completed(last)) = state.items.back_mut() {
            last.push((call, completion));
        } else if state.wake.is_some() {
            state.push(Item::Completed(vec![(call, completion)]));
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
        let mut state = self.lock();
        let item = state.items.pop_front();
        match &item {
            None => state.woken = false,
            Some(Item::GroupEvent(..)) => state.events -= 1,
            Some(Item::Logged(..)) => state.records -= 1,
            Some(_) => (),
        }
        item
    }

    /// Sets whether the mailbox keeps the process alive. Call this only on the environment's own
    /// thread.
    pub fn keep_alive(&self, env: &Env, on: bool) -> napi::Result<()> {
        self.lock().wake.as_ref().map_or(Ok(()), |wake| wake.keep_alive(env, on))
    }

    /// Stops waking the event loop, and returns the items that are left. Call this only on the
    /// environment's own thread.
    pub fn close(&self) -> VecDeque<Item> {
        let mut state = self.lock();
        state.wake = None;
        std::mem::take(&mut state.items)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    fn push(&mut self, item: Item) {
        self.items.push_back(item);
        if !self.woken {
            self.woken = true;
            self.wake.as_ref().inspect(|wake| wake.call());
        }
    }
}
