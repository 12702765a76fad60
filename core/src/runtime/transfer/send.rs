//! Sends snapshots to peers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::progress::{Direction, TransferProgress, TransferStage};
use super::registry::TransferRegistry;
use crate::replica::SendSnapshot;
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::group_handle::TransferredBytes;
use crate::runtime::calls::inbox::{LoopCommand, MachineAnswer};
use crate::runtime::dial::dial;
use crate::runtime::machine::queue::MachineQueue;
use crate::runtime::snapshots::prepare;
use crate::runtime::supervisor::{Job, Lane, catch_panic};
use crate::snapshot::{Begin, Pace, SnapshotPoint, SnapshotSource, StatePoint, send_snapshot};
use crate::transport::DialRequest;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, RaftId, Uuid};
use crate::wire::ConnectionIntent;

/// The transfer of one snapshot to one peer. It runs on a background thread, with a copy of
/// everything that it needs from the event loop.
pub struct SendJob {
    pub transfers: Arc<TransferRegistry>,
    pub key: GroupKey,
    pub group_id: GroupId,
    pub formation: Uuid,
    /// The raft id of this replica.
    pub from: RaftId,
    /// The addresses that the group lists for the peer.
    pub addresses: Vec<String>,
    pub order: SendSnapshot,
    pub progress: Arc<TransferProgress>,
    /// A newer transfer to the member has begun. The replica must not hear of this one's failure:
    /// it would take that for the newer one's, and restart it too, for ever.
    pub is_replaced: Arc<AtomicBool>,
}

impl SendJob {
    /// Sends a stored snapshot.
    pub fn send_stored(self, job: &Job) {
        self.progress.run_as(job);
        let reader = self.transfers.store.open_reader(self.group_id, self.order.snapshot);
        let mut names_members = true;
        let result = reader.and_then(|reader| {
            let manifest = reader.manifest().clone();
            let begin = self.begin(manifest.point.clone(), manifest.stream_bytes);
            names_members = !begin.point.membership.is_empty();
            if !names_members {
                let message =
                    "it is the backup that the group began with; a new one takes its place";
                return Err(Error::rejected(Code::Unsupported, message));
            }
            self.send(&begin, SnapshotSource::Stored(reader))
        });
        let group_id = self.group_id;
        let snapshot = self.order.snapshot;
        let is_damaged =
            result.is_err() && self.transfers.store.has_damaged_block(group_id, snapshot);
        if !names_members || is_damaged {
            let answer = if is_damaged {
                MachineAnswer::SnapshotDamaged { snapshot }
            } else {
                MachineAnswer::SnapshotUnsendable { snapshot }
            };
            // This fails only after close, when the result is no longer needed.
            let _ = self.transfers.inbox.command(LoopCommand::Machine { key: self.key, answer });
        }
        // A storage that returns wrong blocks damages the next snapshot too.
        let code = |error: &Error| if is_damaged { Code::SaveFailed } else { error.code };
        self.report(result.map_err(|error| Error { code: code(&error), ..error }));
    }

    /// Has an on-disk state machine prepare a view of its state, which `state` describes, and sends
    /// that without a local copy. Runs in the state machine's queue.
    pub fn prepare_live(self, queue: &Arc<MachineQueue>, state: StatePoint) {
        let (point, keys) = state.encode();
        let sizes = self.transfers.store.block_sizes();
        let progress = self.progress.clone();
        progress.enter(TransferStage::Preparing);
        progress.cancel_with(queue.view_cancellation());
        let on_prepared = move || {
            progress.enter(TransferStage::Queued);
            Some(MachineAnswer::StreamPrepared)
        };
        queue.notify_event_loop(MachineAnswer::StreamPreparing);
        let supervisor = self.transfers.supervisor.clone();
        prepare(queue, on_prepared, move |_, prepared| {
            let source = prepared.map(|saver| SnapshotSource::Live { saver, sizes, keys });
            supervisor.run(Lane::Send, "a transfer", move |job| self.send_live(job, point, source));
        });
    }

    /// Streams what an on-disk state machine has prepared, as its callback writes it.
    fn send_live(self, job: &Job, point: SnapshotPoint, source: Result<SnapshotSource>) {
        self.progress.run_as(job);
        let begin = self.begin(point, 0);
        let result = source.and_then(|source| self.send(&begin, source));
        // A callback fails when it is cancelled.
        let stop = self.transfers.groups.get(self.group_id).map_or_else(
            || Some(Error::rejected(Code::Stopped, "the group has stopped")),
            |group| {
                group
                    .check_in_service()
                    .err()
                    .filter(|it| matches!(it.code, Code::Stopped | Code::Closed))
            },
        );
        self.report(result.map_err(|error| stop.unwrap_or(error)));
    }

    fn begin(&self, point: SnapshotPoint, stream_bytes: u64) -> Begin {
        Begin {
            formation: self.formation,
            from: self.from,
            to: self.order.to,
            leader_term: self.order.term,
            point,
            stream_bytes,
        }
    }

    fn send(&self, begin: &Begin, source: SnapshotSource) -> Result<()> {
        if let Some(group) = self.transfers.groups.get(self.group_id) {
            self.progress.identify(group, begin);
            self.progress.begin_reports();
        }
        let transfers = &self.transfers;
        let progress = self.progress.clone();
        progress.proceed()?;
        let request =
            DialRequest::new(self.order.peer, ConnectionIntent::Snapshot, self.addresses.clone());
        let system = &*transfers.system;
        let timeout = transfers.silence_max();
        let (stream, _) = dial(&transfers.inbox, system, &request, timeout, || progress.proceed())?;
        let framed = transfers.connect(&progress, stream)?;
        let compresses = transfers.store.has_compression();
        // The source may be one of the program's callbacks.
        catch_panic("sending a snapshot", || {
            send_snapshot(framed, begin, source, compresses, move |bytes| progress.moved(bytes))
        })
    }

    fn report(self, result: Result<()>) {
        let to = self.order.to;
        let peer = self.order.peer.node_id;
        let group = self.group_id;
        let TransferredBytes { bytes, total_bytes } =
            self.progress.end(result.as_ref().err()).unwrap_or_default();
        match &result {
            Ok(()) => tracing::info!(group, peer, bytes, "a snapshot was sent"),
            Err(error) => {
                tracing::warn!(group, peer, bytes, total_bytes, %error, "a snapshot was not sent");
                self.transfers.note_failure(Direction::Out, error);
            }
        }
        if self.is_replaced.load(Ordering::Acquire) {
            return;
        }
        if let Err(error) = &result {
            // A failure of the connection or the receiver is not blamed on this replica.
            let answer = match error.code {
                Code::SaveFailed | Code::Panicked | Code::ResourceExhausted => {
                    Some(MachineAnswer::StreamFailed(error.clone()))
                }
                Code::NoSpace => Some(MachineAnswer::SnapshotRefused { to, error: error.clone() }),
                _ => None,
            };
            if let Some(answer) = answer {
                let _ =
                    self.transfers.inbox.command(LoopCommand::Machine { key: self.key, answer });
            }
        }
        let answer = MachineAnswer::SnapshotSent { to, succeeded: result.is_ok() };
        // This fails only after close, when the result is no longer needed.
        let _ = self.transfers.inbox.command(LoopCommand::Machine { key: self.key, answer });
    }
}
