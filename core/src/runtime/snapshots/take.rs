//! Takes snapshots, with a method for each kind of state machine.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::atomic::Ordering;
use std::sync::Arc;

use super::super::calls::inbox::MachineAnswer;
use super::super::machine::queue::{describe, MachineQueue};
use super::{prepare, save_failed, MachineSnapshots};
use crate::machine::lent::{save_to, Lent};
use crate::machine::{
    MachineError, MachineKind, MachineResult, Reply, Request, Saved, SnapshotSaver, SnapshotWriter,
};
use crate::replica::SnapshotTaken;
use crate::snapshot::{Manifest, SnapshotPoint};
use crate::types::error::{Code, Error, Result};

impl MachineSnapshots {
    /// Takes a snapshot of the state described by `point`.
    pub(in crate::runtime) fn take(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        match queue.kind {
            MachineKind::InMemory => self.take_exclusively(queue, point),
            MachineKind::Concurrent => self.take_beside_apply(queue, point),
            MachineKind::OnDisk => self.take_metadata(queue, point),
        }
    }

    /// The state machine writes its state itself, and applies nothing meanwhile.
    fn take_exclusively(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        let writer = match self.store.begin(point) {
            Ok(writer) => Lent::new(writer.watched(queue.has_saved.clone())),
            Err(error) => {
                return queue.answered(Some(MachineAnswer::SnapshotTaken(Err(error))));
            }
        };
        let for_program = writer.share();
        let (jobs, queue_of_reply) = (self.saves.clone(), queue.clone());
        let reply = Reply::new(move |saved: MachineResult<Saved>| {
            let queue = queue_of_reply;
            let writer = writer.take_back();
            queue.answered(Some(MachineAnswer::SnapshotPauseEnded));
            queue.is_save_queued.store(true, Ordering::Relaxed);
            jobs.run(move || {
                queue.is_save_queued.store(false, Ordering::Relaxed);
                let saved =
                    saved.map(drop).map_err(|error| save_failed("save_snapshot", &queue, &error));
                let result = writer.and_then(|writer| writer.finish(saved));
                queue.notify_event_loop(taken(result));
            });
        });
        queue.call(Request::SaveSnapshot(for_program, reply));
    }

    /// The state machine returns a view of its state, which a background thread saves while it
    /// keeps applying entries.
    fn take_beside_apply(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        let (store, queued) = (self.store.clone(), queue.clone());
        prepare(
            queue,
            &self.saves,
            move || {
                queued.is_save_queued.store(true, Ordering::Relaxed);
                Some(MachineAnswer::SnapshotPauseEnded)
            },
            move |queue, prepared| {
                queue.is_save_queued.store(false, Ordering::Relaxed);
                let begin = || store.begin(point).map(|it| it.watched(queue.has_saved.clone()));
                let result = prepared
                    .and_then(|prepared| save(begin()?, queue, prepared))
                    .and_then(|(writer, saved)| writer.finish(saved));
                queue.notify_event_loop(taken(result));
            },
        );
    }

    /// The state machine makes its own state durable, so nothing is stored here. The log records
    /// the synced index, and is compacted.
    fn take_metadata(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        let (store, jobs, queue_of_reply) = (self.store.clone(), self.saves.clone(), queue.clone());
        let reply = Reply::new(move |synced: MachineResult<()>| {
            let queue = queue_of_reply;
            if let Err(error) = synced {
                let message = describe("sync", queue.group_id, &error);
                let error = Error::unknown(Code::SyncFailed, message);
                return queue.answered(Some(MachineAnswer::SyncFailed(error)));
            }
            let SnapshotPoint { group_id, snapshot, index, .. } = point;
            store.outdated(group_id, index);
            jobs.run(move || store.collect_quietly());
            queue.answered(None);
            queue.notify_event_loop(MachineAnswer::Synced(index));
            let taken = SnapshotTaken { snapshot, index, bytes: 0 };
            queue.notify_event_loop(MachineAnswer::SnapshotTaken(Ok(taken)));
        });
        queue.call(Request::Sync(reply));
    }
}

/// Saves a prepared snapshot to `writer`. Returns the writer and the result of the save.
pub(super) fn save<W: SnapshotWriter + 'static>(
    writer: W,
    queue: &MachineQueue,
    prepared: Box<dyn SnapshotSaver>,
) -> Result<(W, Result<()>)> {
    let failed = |error: MachineError| save_failed("save_snapshot", queue, &error);
    let saved = catch_unwind(AssertUnwindSafe(|| save_to(writer, prepared)));
    let saved = saved.map_err(|_| failed(MachineError::new("the callback panicked")))?;
    let (writer, saved) = saved?;
    Ok((writer, saved.map_err(failed)))
}

fn taken(result: Result<Arc<Manifest>>) -> MachineAnswer {
    MachineAnswer::SnapshotTaken(result.map(|manifest| SnapshotTaken {
        snapshot: manifest.point.snapshot,
        index: manifest.point.index,
        bytes: manifest.stream_bytes,
    }))
}
