//! Takes snapshots, with a method for each kind of state machine.

use std::sync::Arc;

use super::super::calls::inbox::MachineAnswer;
use super::super::machine::queue::{describe, MachineQueue};
use super::super::machine::save_activity::Activity;
use super::saves::{Purpose, Saves, Watched};
use super::{prepare, save_failed, MachineSnapshots};
use crate::machine::lent::Lent;
use crate::machine::{MachineKind, MachineResult, Reply, Request, Saved};
use crate::replica::SnapshotTaken;
use crate::snapshot::{Manifest, SnapshotPoint, StoreWriter};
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
            Ok(writer) => Lent::new(watched(writer, queue, &self.saves)),
            Err(error) => {
                return queue.answered(Some(MachineAnswer::SnapshotTaken(Err(error))));
            }
        };
        let for_program = writer.share();
        let (jobs, queue_of_reply) = (self.saves.jobs.clone(), queue.clone());
        let reply = Reply::new(move |saved: MachineResult<Saved>| {
            let queue = queue_of_reply;
            let writer = writer.take_back();
            queue.answered(Some(MachineAnswer::SnapshotPauseEnded));
            queue.save_activity.set(Activity::Queued);
            jobs.run(move || {
                queue.save_activity.set(Activity::Progressed);
                let saved =
                    saved.map(drop).map_err(|error| save_failed("save_snapshot", &queue, &error));
                let result = writer.and_then(|writer| writer.into_inner().finish(saved));
                queue.notify_event_loop(taken(result));
            });
        });
        queue.call(Request::SaveSnapshot(for_program, reply));
    }

    /// The state machine returns a view of its state, which a background thread saves while it
    /// keeps applying entries.
    fn take_beside_apply(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        let (store, saves, queued) = (self.store.clone(), self.saves.clone(), queue.clone());
        prepare(
            queue,
            &self.saves.jobs,
            move || {
                queued.save_activity.set(Activity::Queued);
                Some(MachineAnswer::SnapshotPauseEnded)
            },
            move |queue, prepared| {
                queue.save_activity.set(Activity::Progressed);
                let begin = || store.begin(point).map(|it| watched(it, queue, &saves));
                let result = prepared
                    .and_then(|prepared| saves.save(Purpose::Snapshot, begin()?, queue, prepared))
                    .and_then(|(writer, saved)| writer.into_inner().finish(saved));
                queue.notify_event_loop(taken(result));
            },
        );
    }

    /// The state machine makes its own state durable, so nothing is stored here. The log records
    /// the synced index, and is compacted.
    fn take_metadata(&self, queue: &Arc<MachineQueue>, point: SnapshotPoint) {
        let (store, jobs, queue_of_reply) =
            (self.store.clone(), self.saves.jobs.clone(), queue.clone());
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

fn watched(writer: StoreWriter, queue: &Arc<MachineQueue>, saves: &Saves) -> Watched<StoreWriter> {
    let (queue, report) = (queue.clone(), saves.reporter());
    let on_write = move || queue.save_activity.set(Activity::Progressed);
    let on_block = on_write.clone();
    let writer = writer.reporting(move || {
        on_block();
        report();
    });
    Watched::new(writer, on_write)
}

fn taken(result: Result<Arc<Manifest>>) -> MachineAnswer {
    MachineAnswer::SnapshotTaken(result.map(|manifest| SnapshotTaken {
        snapshot: manifest.point.snapshot,
        index: manifest.point.index,
        bytes: manifest.stream_bytes,
    }))
}
