//! Snapshots of state machines: taken, hashed and restored.
//!
//! Each operation starts in the state machine's queue, because it must not run concurrently with
//! `apply`. Slow work that may do so moves to a background thread. The state machine gets its next
//! request as soon as the program has answered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::calls::inbox::MachineAnswer;
use super::machine::queue::{MachineQueue, describe};
use super::supervisor::{Lane, POLL_INTERVAL, Supervisor};
use super::system::{Signal, System};
use crate::machine::{MachineError, MachineResult, Reply, Request, SnapshotSaver};
use crate::os::lock::Mutex;
use crate::snapshot::SnapshotStore;
use crate::types::error::{Code, Error, Result};
use opening::StorageWait;

mod hash;
mod opening;
pub(super) mod program_storage;
pub(super) mod restore;
pub(super) mod saves;
pub(super) mod take;
pub(super) mod watched_storage;

/// The label of the jobs that delete old snapshots.
const DELETION: &str = "the deletion of snapshots";

/// The snapshot facilities that the state machines of a node share.
pub(super) struct MachineSnapshots {
    store: Arc<SnapshotStore>,
    supervisor: Arc<Supervisor>,
    system: Arc<dyn System>,
    is_storage_of_program: bool,
    opening: Mutex<StorageWait>,
    /// Signalled once the storage has listed its snapshots.
    opened: Signal,
}

impl MachineSnapshots {
    pub(super) fn new(
        store: Arc<SnapshotStore>,
        supervisor: Arc<Supervisor>,
        is_storage_of_program: bool,
    ) -> MachineSnapshots {
        // A reader or writer may be dropped on a thread that must not wait for the storage.
        let jobs = supervisor.clone();
        let waits = Arc::new(AtomicBool::new(false));
        store.collect_with(move |store| {
            let waits = waits.clone();
            if !waits.swap(true, Ordering::Relaxed) {
                jobs.run(Lane::Save, DELETION, move |_| {
                    waits.store(false, Ordering::Relaxed);
                    store.collect_quietly();
                });
            }
        });
        let system = supervisor.system().clone();
        let for_store = system.clone();
        store.wait_with(move |signal| for_store.wait(signal, POLL_INTERVAL));
        MachineSnapshots {
            store,
            supervisor,
            system,
            is_storage_of_program,
            opening: Default::default(),
            opened: Default::default(),
        }
    }
}

/// Asks a state machine to prepare a view of its state. The event loop gets the result of
/// `on_prepared` as soon as the state machine is free again. `submit` then receives the view on the
/// program's thread, and passes it to a job.
pub(super) fn prepare(
    queue: &Arc<MachineQueue>,
    on_prepared: impl FnOnce() -> Option<MachineAnswer> + Send + 'static,
    submit: impl FnOnce(Arc<MachineQueue>, Result<Box<dyn SnapshotSaver>>) + Send + 'static,
) {
    let queue_of_reply = queue.clone();
    let reply = Reply::new(move |prepared: MachineResult<Box<dyn SnapshotSaver>>| {
        let queue = queue_of_reply;
        let prepared = prepared.map(|prepared| queue.prepared(prepared));
        queue.answered(on_prepared());
        let prepared = prepared.map_err(|error| save_failed("prepare_snapshot", &queue, &error));
        submit(queue, prepared);
    });
    queue.call(Request::PrepareSnapshot(reply));
}

pub(super) fn save_failed(what: &str, queue: &MachineQueue, error: &MachineError) -> Error {
    let is_for_restore = error.is_cancelled && !queue.is_stopped();
    let code = if is_for_restore { Code::Busy } else { Code::SaveFailed };
    Error::rejected(code, describe(what, queue.group_id, error))
}
