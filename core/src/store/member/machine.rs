//! The store as a state machine, and what it shows to the rest of the member.

use std::fmt;
use std::sync::Arc;

use futures_channel::oneshot;

use super::watchers::Watchers;
use crate::deliberate::{Bug, is_on};
use crate::machine::{
    AppliedEntry, ConcurrentStateMachine, MachineError, MachineResult, OnDiskStateMachine,
    PreparedSnapshot, SnapshotReader, SnapshotWriter,
};
use crate::os::lock::{Mutex, RwLock};
use crate::store::state::{Grant, HistoryView, StateSnapshot, StateSummary};
use crate::store::state::{StoreFile, StoreState, UnsyncedCommit};
use crate::store::waiting::Latch;
use crate::store::{LeaseId, Response, Revision, StoreStatus};
use crate::{Bytes, Code, Error, Index, Machine, Registration, Result, Scheduler};

/// Readers get a turn after this many entries.
const STEP_ENTRIES: usize = 256;
/// A short transaction may read megabytes, and every member holds the results of a whole batch. So
/// beyond this many bytes, it keeps only the short ones.
const RESULTS_BYTES_MAX: usize = 64 << 20;
const SHORT_RESULT_BYTES_MAX: usize = 4 << 10;

/// The state machine of a store. Programs need this type only to wrap it: see
/// [`Store::start_with`](crate::Store::start_with). Its entries are [`Command`]s, and its results
/// [`Response`]s. With `store_directory` it is an [`OnDiskStateMachine`], and otherwise a
/// [`ConcurrentStateMachine`]. `apply` fails only if its file does.
///
/// [`Command`]: crate::store::Command
/// [`Response`]: crate::store::Response
pub struct StoreMachine {
    pub(super) applied: Arc<AppliedStore>,
    pub(super) scheduler: Scheduler,
    pub(super) file: Option<StoreFile>,
}

/// A view of a [`StoreMachine`], which is saved while entries are applied.
pub struct StoreSnapshot {
    snapshot: StateSnapshot,
    state: Arc<RwLock<StoreState>>,
}

/// What the state machine has applied.
///
/// No task waits for the lock of the state. One `apply` may hold it for a long time, and the tasks'
/// threads also serve other groups.
pub(super) struct AppliedStore {
    current: Mutex<CurrentState>,
    /// The tasks that have found the state locked.
    readers: Mutex<Vec<oneshot::Sender<()>>>,
    pub watchers: Watchers,
    /// Set when the state machine is dropped.
    pub ended: Latch,
    handlers: Mutex<Vec<Registration>>,
}

struct CurrentState {
    /// A restore replaces the whole lock, so that reads and saves in progress finish on the old
    /// state, if that is in memory.
    state: Arc<RwLock<StoreState>>,
    summary: StateSummary,
    leases: LeaseChanges,
}

/// What has happened to the leases since the member last looked.
#[derive(Default)]
pub(super) struct LeaseChanges {
    /// `None` for a lease that has ended.
    pub changed: Vec<(LeaseId, Option<Grant>)>,
    /// After a restore: all other leases have ended.
    pub is_complete: bool,
}

impl CurrentState {
    fn of(mut state: StoreState) -> CurrentState {
        let leases = LeaseChanges { changed: state.leases.take_changed(), is_complete: true };
        CurrentState { summary: state.summary(), leases, state: Arc::new(RwLock::new(state)) }
    }
}

impl AppliedStore {
    pub fn new() -> AppliedStore {
        let current = CurrentState::of(StoreState::default());
        let watchers = Watchers::new(current.summary.status.revision);
        AppliedStore {
            current: Mutex::new(current),
            readers: Default::default(),
            watchers,
            ended: Default::default(),
            handlers: Default::default(),
        }
    }

    pub fn state(&self) -> Arc<RwLock<StoreState>> {
        self.current.lock().state.clone()
    }

    /// For a state in memory. If it is locked, continues on the thread that unlocks it.
    pub async fn read<T>(
        &self,
        state: &RwLock<StoreState>,
        read: impl FnOnce(&StoreState) -> T,
    ) -> T {
        let mut unlocked = None;
        loop {
            if let Some(state) = state.try_read() {
                return read(&state);
            }
            match unlocked.take() {
                // The sender is dropped.
                Some(unlocked) => drop::<Result<(), _>>(unlocked.await),
                // It tries again before it waits, since the writer may just have finished.
                None => {
                    let (sender, receiver) = oneshot::channel();
                    self.readers.lock().push(sender);
                    unlocked = Some(receiver);
                }
            }
        }
    }

    /// For a state in memory: frees compacted history, unless the state is in use. A file frees it
    /// as it is written, since only that needs the pages.
    pub fn sweep(&self, changes_max: usize) {
        if let Some(mut state) = self.state().try_write() {
            state.keyspace.sweep(changes_max, 0);
        }
        self.wake_readers();
    }

    /// Blocks.
    pub fn file_bytes(&self) -> Result<u64> {
        self.state().write().file_bytes()
    }

    /// Returns the size of the file afterwards. Blocks, but lets entries be applied in between.
    pub fn defragment(&self) -> Result<u64> {
        let bytes = self.file_bytes()?;
        tracing::info!(bytes, "the store's file is being defragmented, and calls wait meanwhile");
        let state = self.state();
        while !state.write().defragment_some()? {
            std::thread::yield_now();
        }
        let bytes = self.file_bytes()?;
        tracing::info!(bytes, "the store's file is defragmented");
        Ok(bytes)
    }

    pub fn summary(&self) -> StateSummary {
        self.current.lock().summary.clone()
    }

    /// Whether its file is known to have failed.
    pub fn has_failed(&self) -> bool {
        let state = self.state();
        let failure = state.try_read().and_then(|state| state.keyspace.check().err());
        failure.is_some_and(|error| matches!(error.code, Code::Io | Code::Corrupted))
    }

    /// `None` if the state is on disk.
    pub fn history(&self) -> Option<HistoryView> {
        self.current.lock().summary.history.clone()
    }

    pub fn revision(&self) -> Revision {
        self.current.lock().summary.status.revision
    }

    pub fn status(&self) -> StoreStatus {
        let status = self.current.lock().summary.status;
        StoreStatus { watchers: self.watchers.count(), ..status }
    }

    pub fn take_lease_changes(&self) -> LeaseChanges {
        std::mem::take(&mut self.current.lock().leases)
    }

    /// The handlers are removed before a stop of the group completes, so it can be started again.
    pub fn keep_until_end(&self, handlers: Vec<Registration>) {
        let mut kept = self.handlers.lock();
        if !self.ended.is_set() {
            *kept = handlers;
        }
    }

    fn wake_readers(&self) {
        let readers = std::mem::take(&mut *self.readers.lock());
        drop(readers);
    }
}

impl StoreMachine {
    /// The state machine of the kind that its options ask for.
    pub(in crate::store) fn into_machine(self) -> Machine {
        if self.file.is_some() { Machine::on_disk(self) } else { Machine::concurrent(self) }
    }

    fn apply_step(&self, entries: &[AppliedEntry], mut emit: impl FnMut(Bytes)) -> Result<()> {
        let applied = &self.applied;
        let lock = applied.state();
        let mut state = lock.write();
        let formation = state.formation();
        for entry in entries {
            emit(state.apply(entry));
        }
        let recent = state.keyspace.take_recent();
        let summary = state.summary();
        let mut leases = state.take_lease_changes();
        state.keyspace.check()?;

        let mut current = applied.current.lock();
        current.summary = summary;
        current.leases.changed.append(&mut leases);
        drop(current);

        let revision = state.keyspace.revision();
        let wakeups = match recent.keys().filter(|_keys| state.formation() == formation) {
            Some(keys) => applied.watchers.advance(keys, revision),
            None => applied.watchers.jump(revision),
        };
        let reports = applied.watchers.on_compacted(state.keyspace.compacted());
        state.keyspace.sweep(2 * recent.count.max(entries.len()), 2 * recent.bytes);
        let is_commit_due = state.is_commit_due();
        drop(state);
        wakeups.send(&self.scheduler);
        reports.send(&self.scheduler);
        applied.wake_readers();
        if is_commit_due {
            self.sync_file()?;
        }
        Ok(())
    }

    /// Reads go on during the sync.
    fn sync_file(&self) -> Result<()> {
        let commit = self.applied.state().write().commit_file()?;
        commit.map_or(Ok(()), UnsyncedCommit::sync)
    }

    fn replace_state(&self, state: StoreState) {
        let state = CurrentState::of(state);
        let revision = state.summary.status.revision;
        let replaced = std::mem::replace(&mut *self.applied.current.lock(), state);
        if !is_on(Bug::LetWatchersSleepThroughASnapshot) {
            self.applied.watchers.jump(revision).send(&self.scheduler);
        }
        drop(replaced);
    }

    fn close_file(&self, code: Code, reason: &str) {
        if self.file.is_some() {
            self.applied.state().write().close_file(Error::rejected(code, reason));
        }
    }
}

impl ConcurrentStateMachine for StoreMachine {
    type Snapshot = StoreSnapshot;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut results = Vec::with_capacity(entries.len());
        let mut room = RESULTS_BYTES_MAX;
        for step in entries.chunks(STEP_ENTRIES) {
            self.apply_step(step, |result| results.push(keep_if_room(result, &mut room)))?;
        }
        Ok(results)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        let state = self.applied.state();
        let snapshot = StateSnapshot::of(&state.read());
        Ok(StoreSnapshot { snapshot, state })
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let index = reader.info().index;
        let close_old =
            || self.close_file(Code::Unreachable, "the store is replaced by a snapshot");
        let state = match &self.file {
            Some(file) => file.restore(reader, index, close_old),
            None => StoreState::restore(reader),
        };
        self.replace_state(state?);
        Ok(())
    }
}

impl OnDiskStateMachine for StoreMachine {
    type Snapshot = StoreSnapshot;

    fn open(&mut self) -> MachineResult<Index> {
        let file = self.file.as_ref().ok_or(MachineError::new("there is no `store_directory`"))?;
        let (state, index) = file.open()?;
        self.replace_state(state);
        Ok(index)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        ConcurrentStateMachine::apply(self, entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(self.sync_file()?)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        ConcurrentStateMachine::prepare_snapshot(self)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        ConcurrentStateMachine::restore_snapshot(self, reader)
    }
}

fn keep_if_room(result: Bytes, room: &mut usize) -> Bytes {
    if result.len() > SHORT_RESULT_BYTES_MAX.max(*room) {
        let message = "the transaction was applied, but its result was discarded: the transactions \
                       in flight read too much at once";
        return Response::encode(Err(Error::unknown(Code::Busy, message)));
    }
    *room = room.saturating_sub(result.len());
    result
}

impl Drop for StoreMachine {
    fn drop(&mut self) {
        self.close_file(Code::Stopped, "the store is closed");
        self.applied.ended.set();
        let handlers = std::mem::take(&mut *self.applied.handlers.lock());
        drop(handlers);
        // A panic may have unlocked the state.
        self.applied.wake_readers();
    }
}

impl PreparedSnapshot for StoreSnapshot {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(self.snapshot.write(&self.state, writer)?)
    }
}

impl fmt::Debug for StoreMachine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoreMachine").field(&self.applied.status()).finish()
    }
}

impl fmt::Debug for StoreSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreSnapshot").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn the_results_of_a_batch_are_bounded_and_a_discarded_one_has_an_unknown_outcome() {
        use crate::store::{Command, Operation, Txn, VALUE_BYTES_MAX};
        let scheduler = Scheduler::new().unwrap();
        let mut machine =
            StoreMachine { applied: Arc::new(AppliedStore::new()), scheduler, file: None };
        let mut operations = vec![Operation::put("large", vec![7; VALUE_BYTES_MAX])];
        operations.extend(vec![Operation::get("large"); 40]);
        operations.push(Operation::get("absent"));
        let entries = Vec::from_iter((1..).zip(operations).map(|(index, operation)| {
            let command = Command::Txn { txn: Txn::from(operation), applied_index: 0 };
            AppliedEntry::new(index, command.encode().unwrap())
        }));
        let results = ConcurrentStateMachine::apply(&mut machine, &entries).unwrap();
        assert!(results.iter().map(Bytes::len).sum::<usize>() <= RESULTS_BYTES_MAX);
        let outcome = |at: usize| Response::decode(&results[at]).err().map(|error| error.outcome);
        assert_eq!([1, 40, 41].map(outcome), [None, Some(crate::Outcome::Unknown), None]);
    }

    #[test]
    fn nothing_that_the_scheduler_runs_waits_for_a_long_apply() {
        let applied = AppliedStore::new();
        let state = applied.state();
        let mut context = Context::from_waker(Waker::noop());
        let applying = state.write();
        applied.sweep(1);
        let mut read = std::pin::pin!(applied.read(&state, |state| state.keyspace.revision()));
        assert_eq!(read.as_mut().poll(&mut context), Poll::Pending);
        drop(applying);
        applied.wake_readers();
        assert_eq!(read.poll(&mut context), Poll::Ready(1));
    }
}
