//! Snapshots of state machines: taken, sent, received, restored, backed up.
//!
//! Each operation starts in the state machine's queue, because it must not run concurrently with
//! `apply`. Slow work that may do so moves to a background thread. The state machine gets its next
//! request as soon as the program has answered.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use super::background::Jobs;
use super::calls::inbox::MachineAnswer;
use super::machine::queue::{describe, MachineQueue};
use super::system::{Signal, System};
use crate::machine::{MachineError, MachineResult, Reply, Request, SnapshotSaver};
use crate::os::lock::Mutex;
use crate::replica::SaveQueue;
use crate::snapshot::SnapshotStore;
use crate::types::error::{Code, Error, Result};
use opening::Opening;
use saves::Saves;
use watched_storage::StorageCalls;

pub(super) mod back_up;
pub(super) mod backup_schedule;
pub(super) mod fetch;
mod hash;
mod opening;
pub(super) mod program_storage;
pub(super) mod progress;
pub(crate) mod rate_limit;
pub(super) mod receive;
pub(super) mod restore;
mod reuse;
mod saves;
mod scarcity;
pub(super) mod send;
mod take;
pub(super) mod transfers;
pub(super) mod turns;
pub(super) mod watched_storage;

/// The snapshot facilities that the state machines of a node share.
pub(super) struct MachineSnapshots {
    store: Arc<SnapshotStore>,
    saves: Arc<Saves>,
    sends: Arc<Jobs>,
    system: Arc<dyn System>,
    is_storage_of_program: bool,
    opening: Mutex<Opening>,
    /// Signalled once the storage has listed its snapshots.
    opened: Signal,
}

impl MachineSnapshots {
    pub(super) fn new(
        store: Arc<SnapshotStore>,
        saves: Arc<Jobs>,
        sends: Arc<Jobs>,
        system: Arc<dyn System>,
        is_storage_of_program: bool,
    ) -> MachineSnapshots {
        // A reader or writer may be dropped on a thread that must not wait for the storage.
        let (jobs, waits) = (saves.clone(), Arc::new(AtomicBool::new(false)));
        store.collect_with(move |store| {
            let waits = waits.clone();
            if !waits.swap(true, Ordering::Relaxed) {
                jobs.run(move || {
                    waits.store(false, Ordering::Relaxed);
                    store.collect_quietly();
                });
            }
        });
        let for_store = system.clone();
        store.wait_with(move |signal, most| for_store.wait(signal, most));
        let (opening, opened) = Default::default();
        let saves = Arc::new(Saves::new(saves));
        MachineSnapshots { store, saves, sends, system, is_storage_of_program, opening, opened }
    }

    /// What the saving threads have done since the last call. Called at every tick while a snapshot
    /// waits for one.
    pub(super) fn poll_saves(&self, storage: &StorageCalls) -> SaveQueue {
        self.saves.poll(storage)
    }
}

/// Asks a state machine to prepare a view of its state. `work` receives it on a background thread,
/// while the state machine continues.
/// The event loop gets the result of `on_prepared` as soon as the state machine is free again.
fn prepare(
    queue: &Arc<MachineQueue>,
    jobs: &Arc<Jobs>,
    on_prepared: impl FnOnce() -> Option<MachineAnswer> + Send + 'static,
    work: impl FnOnce(&Arc<MachineQueue>, Result<Box<dyn SnapshotSaver>>) + Send + 'static,
) {
    let (jobs, queue_of_reply) = (jobs.clone(), queue.clone());
    let reply = Reply::new(move |prepared: MachineResult<Box<dyn SnapshotSaver>>| {
        let queue = queue_of_reply;
        let prepared = prepared.map(|prepared| queue.prepared(prepared));
        queue.answered(on_prepared());
        jobs.run(move || {
            let failed = |error| save_failed("prepare_snapshot", &queue, &error);
            work(&queue, prepared.map_err(failed));
        });
    });
    queue.call(Request::PrepareSnapshot(reply));
}

fn save_failed(what: &str, queue: &MachineQueue, error: &MachineError) -> Error {
    Error::rejected(Code::SaveFailed, describe(what, queue.group_id, error))
}
