//! The store as a state machine, and what it shows to the rest of the member.

use std::fmt;
use std::sync::Arc;

use super::watchers::Watchers;
use crate::deliberate::{is_on, Bug};
use crate::machine::{
    AppliedEntry, ConcurrentStateMachine, MachineResult, PreparedSnapshot, SnapshotReader,
    SnapshotWriter,
};
use crate::os::lock::{Mutex, RwLock};
use crate::store::state::{restore, Snapshot, State};
use crate::store::waiting::Latch;
use crate::store::StoreStatus;
use crate::Bytes;

/// Readers get a turn after this many entries.
const STEP_ENTRIES: usize = 256;

/// The state machine of a store. Programs need this type only to wrap it: see
/// [`Store::start_with`](crate::Store::start_with). Its entries are [`Command`]s, and its results
/// [`Response`]s. `apply` never fails.
///
/// [`Command`]: crate::store::Command
/// [`Response`]: crate::store::Response
pub struct StoreMachine(pub(super) Arc<Applied>);

/// A view of a [`StoreMachine`], which is saved while entries are applied.
pub struct StoreSnapshot {
    snapshot: Snapshot,
    state: Arc<RwLock<State>>,
}

/// What the state machine has applied.
pub(super) struct Applied {
    current: Mutex<Current>,
    pub watchers: Watchers,
    /// Set when the state machine is dropped.
    pub ended: Latch,
}

struct Current {
    /// A restore replaces the whole lock, so that reads and saves in progress finish on the old
    /// state.
    state: Arc<RwLock<State>>,
    /// Copies, for those who must not wait for that lock.
    status: StoreStatus,
    formation: [u8; 16],
}

impl Current {
    fn of(state: State) -> Current {
        let (status, formation) = (state.status(), state.formation());
        Current { state: Arc::new(RwLock::new(state)), status, formation }
    }
}

impl Applied {
    pub fn new() -> Applied {
        let current = Current::of(State::default());
        let watchers = Watchers::new(current.status.revision);
        Applied { current: Mutex::new(current), watchers, ended: Latch::default() }
    }

    pub fn state(&self) -> Arc<RwLock<State>> {
        self.current.lock().state.clone()
    }

    pub fn status(&self) -> StoreStatus {
        let status = self.current.lock().status;
        StoreStatus { watchers: self.watchers.count(), ..status }
    }

    pub fn formation(&self) -> [u8; 16] {
        self.current.lock().formation
    }
}

impl ConcurrentStateMachine for StoreMachine {
    type Snapshot = StoreSnapshot;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let (applied, lock) = (&self.0, self.0.state());
        let mut results = Vec::with_capacity(entries.len());
        for step in entries.chunks(STEP_ENTRIES) {
            let mut state = lock.write();
            let (before, formation) = (state.keyspace.revision(), state.formation());
            results.extend(step.iter().map(|entry| state.apply(entry.index, &entry.data)));

            let (revision, mut changes) = (state.keyspace.revision(), 0);
            let wakeups = match state.formation() == formation {
                true => {
                    let all = state.keyspace.changes_after(before).inspect(|_| changes += 1);
                    let keys = all.map(|new| (new.record.mod_revision(), new.record.key()));
                    applied.watchers.advance(keys, revision)
                }
                false => applied.watchers.jump(revision),
            };
            state.keyspace.sweep(2 * changes.max(step.len()));
            let mut current = applied.current.lock();
            (current.status, current.formation) = (state.status(), state.formation());
            drop((current, state));
            wakeups.send();
        }
        Ok(results)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        let state = self.0.state();
        let snapshot = Snapshot::of(&state.read());
        Ok(StoreSnapshot { snapshot, state })
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let restored = Current::of(restore(reader)?);
        let revision = restored.status.revision;
        let replaced = std::mem::replace(&mut *self.0.current.lock(), restored);
        if !is_on(Bug::LetWatchersSleepThroughASnapshot) {
            self.0.watchers.jump(revision).send();
        }
        drop(replaced);
        Ok(())
    }
}

impl Drop for StoreMachine {
    fn drop(&mut self) {
        self.0.ended.set();
    }
}

impl PreparedSnapshot for StoreSnapshot {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(self.snapshot.write(&self.state, writer)?)
    }
}

impl fmt::Debug for StoreMachine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoreMachine").field(&self.0.status()).finish()
    }
}

impl fmt::Debug for StoreSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreSnapshot").finish_non_exhaustive()
    }
}
