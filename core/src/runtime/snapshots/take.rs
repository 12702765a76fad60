//! Takes snapshots, with a method for each kind of state machine.

use std::sync::Arc;

use super::saves::{WatchedWriter, save};
use super::{DELETION, MachineSnapshots, prepare, save_failed};
use crate::machine::lent::Lent;
use crate::machine::{MachineKind, MachineResult, Reply, Request, Saved};
use crate::replica::SnapshotTaken;
use crate::runtime::calls::inbox::MachineAnswer;
use crate::runtime::machine::queue::{MachineQueue, describe};
use crate::runtime::supervisor::Lane;
use crate::snapshot::{Manifest, SnapshotPoint, SnapshotStore, StatePoint, StoreWriter};
use crate::types::error::{Code, Error, Result};

impl MachineSnapshots {
    /// Takes a snapshot of the state described by `state`.
    pub(in crate::runtime) fn take(&self, queue: &Arc<MachineQueue>, state: StatePoint) {
        match queue.kind {
            MachineKind::InMemory => self.take_exclusively(queue, state),
            MachineKind::Concurrent => self.take_beside_apply(queue, state),
            MachineKind::OnDisk => self.take_metadata(queue, state),
        }
    }

    /// The state machine writes its state itself, and applies nothing meanwhile.
    fn take_exclusively(&self, queue: &Arc<MachineQueue>, state: StatePoint) {
        let watch = self.supervisor.watch(Lane::PausingSave, label(queue));
        queue.save.set(watch.job.clone());
        let writer = match begin(&self.store, state, queue) {
            Ok(writer) => Lent::new(WatchedWriter::new(writer, &watch.job)),
            Err(error) => {
                return queue.answered(Some(MachineAnswer::SnapshotTaken(Err(error))));
            }
        };
        let for_program = writer.share();
        let supervisor = self.supervisor.clone();
        let queue_of_reply = queue.clone();
        let reply = Reply::new(move |saved: MachineResult<Saved>| {
            let queue = queue_of_reply.clone();
            let _watch = watch;
            let writer = writer.take_back();
            queue.answered(Some(MachineAnswer::SnapshotPauseEnded));
            let job = supervisor.run(Lane::Save, label(&queue), move |_| {
                let saved =
                    saved.map(drop).map_err(|error| save_failed("save_snapshot", &queue, &error));
                let result = writer.and_then(|writer| writer.into_inner().finish(saved));
                queue.notify_event_loop(taken(result));
            });
            queue_of_reply.save.set(job);
        });
        queue.call(Request::SaveSnapshot(for_program, reply));
    }

    /// The state machine returns a view of its state, which a background thread saves while it
    /// keeps applying entries.
    fn take_beside_apply(&self, queue: &Arc<MachineQueue>, state: StatePoint) {
        let store = self.store.clone();
        let supervisor = self.supervisor.clone();
        let on_prepared = || Some(MachineAnswer::SnapshotPauseEnded);
        prepare(queue, on_prepared, move |submitter, prepared| {
            let queue = submitter.clone();
            let job = supervisor.run(Lane::Save, label(&queue), move |job| {
                let result = prepared
                    .and_then(|prepared| save(job, begin(&store, state, &queue)?, &queue, prepared))
                    .and_then(|(writer, saved)| writer.finish(saved));
                queue.notify_event_loop(taken(result));
            });
            submitter.save.set(job);
        });
    }

    /// The state machine makes its own state durable, so only its idempotency keys are stored here,
    /// if it has any. The log records the synced index, and is compacted.
    fn take_metadata(&self, queue: &Arc<MachineQueue>, state: StatePoint) {
        let store = self.store.clone();
        let supervisor = self.supervisor.clone();
        sync(queue, move |queue| {
            let SnapshotPoint { group_id, snapshot, index, .. } = state.point;
            if !state.keys.is_empty() {
                queue.notify_event_loop(MachineAnswer::Synced(index));
                let of_job = queue.clone();
                let job = supervisor.run(Lane::Save, label(queue), move |_| {
                    let result = begin(&store, state, &of_job).and_then(|it| it.finish(Ok(())));
                    of_job.notify_event_loop(taken(result));
                });
                return queue.save.set(job);
            }
            store.outdated(group_id, index);
            supervisor.run(Lane::Save, DELETION, move |_| store.collect_quietly());
            queue.notify_event_loop(MachineAnswer::Synced(index));
            let taken = SnapshotTaken { snapshot, index, bytes: 0 };
            queue.notify_event_loop(MachineAnswer::SnapshotTaken(Ok(taken)));
        });
    }
}

/// Has an on-disk state machine make its state durable. Unless that fails, calls `on_synced`
/// before the state machine gets its next request.
pub(in crate::runtime) fn sync(
    queue: &Arc<MachineQueue>,
    on_synced: impl FnOnce(&Arc<MachineQueue>) + Send + 'static,
) {
    let queue_of_reply = queue.clone();
    let reply = Reply::new(move |synced: MachineResult<()>| {
        let queue = queue_of_reply;
        if let Err(error) = synced {
            let message = describe("sync", queue.group_id, &error);
            let error = Error::unknown(Code::SyncFailed, message);
            return queue.answered(Some(MachineAnswer::SyncFailed(error)));
        }
        on_synced(&queue);
        queue.answered(None);
    });
    queue.call(Request::Sync(reply));
}

fn label(queue: &MachineQueue) -> String {
    format!("the snapshot of group {}", queue.group_id)
}

/// One large write stores many blocks, and each of them is progress.
fn begin(
    store: &SnapshotStore,
    state: StatePoint,
    queue: &Arc<MachineQueue>,
) -> Result<StoreWriter> {
    let queue = queue.clone();
    let (point, keys) = state.encode();
    let writer = store.begin(point)?.with_keys(keys);
    Ok(writer.reporting(move || {
        if let Some(job) = queue.save.get() {
            job.progress();
        }
    }))
}

fn taken(result: Result<Arc<Manifest>>) -> MachineAnswer {
    MachineAnswer::SnapshotTaken(result.map(|manifest| SnapshotTaken {
        snapshot: manifest.point.snapshot,
        index: manifest.point.index,
        bytes: manifest.stream_bytes,
    }))
}
