//! One snapshot transfer, as its thread and the event loop share it. It reports its progress in
//! events and in the group's status, and can be cancelled.

use std::fmt::Display;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use super::rate_limit::RateLimit;
use crate::os::lock::Mutex;
use crate::runtime::calls::events::EventDispatcher;
use crate::runtime::calls::group_handle::{GroupHandle, TransferredBytes};
use crate::runtime::supervisor::Job;
use crate::runtime::system::System;
use crate::snapshot::{Begin, Pace, TransferLink, broken};
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::message::PeerIdentity;

/// An event is emitted each time this many bytes have been transferred.
const EVENT_EVERY_BYTES: u64 = 16 << 20;
/// A transfer that makes no progress for this long is reported as stalled.
const STALLED_AFTER: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Out,
    In,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TransferStage {
    /// It waits for a slot, or for a thread.
    Queued,
    /// It waits for `prepare_snapshot`.
    Preparing,
    Running,
    Ended,
}

/// What a transfer carries.
pub(super) struct TransferSubject {
    pub(super) group: Arc<GroupHandle>,
    pub(super) begin: Begin,
}

pub struct TransferProgress {
    events: Arc<EventDispatcher>,
    system: Arc<dyn System>,
    limit: Arc<RateLimit>,
    peer: PeerIdentity,
    direction: Direction,
    subject: OnceLock<TransferSubject>,
    job: OnceLock<Job>,
    link: OnceLock<Weak<TransferLink>>,
    cancellation: OnceLock<Error>,
    of_view: OnceLock<Cancellation>,
    state: Mutex<ProgressState>,
}

struct ProgressState {
    stage: TransferStage,
    /// When it last sent or received a part of a message; `None` once it is reported as stalled.
    moved_at: Option<Instant>,
    /// `Some` while its progress is reported.
    transferred: Option<TransferredBytes>,
    /// The byte count at which the next event is emitted.
    next_event_bytes: u64,
}

impl TransferProgress {
    pub(super) fn new(
        events: Arc<EventDispatcher>,
        system: Arc<dyn System>,
        limit: Arc<RateLimit>,
        peer: PeerIdentity,
        direction: Direction,
    ) -> TransferProgress {
        let state = Mutex::new(ProgressState {
            stage: TransferStage::Queued,
            moved_at: None,
            transferred: None,
            next_event_bytes: 0,
        });
        TransferProgress {
            events,
            system,
            limit,
            peer,
            direction,
            subject: Default::default(),
            job: Default::default(),
            link: Default::default(),
            cancellation: Default::default(),
            of_view: Default::default(),
            state,
        }
    }

    pub(super) fn peer(&self) -> PeerIdentity {
        self.peer
    }

    pub(super) fn direction(&self) -> Direction {
        self.direction
    }

    pub fn stage(&self) -> TransferStage {
        self.state.lock().stage
    }

    /// Never before it has a subject, whose group sets the limit.
    pub fn hangs(&self) -> bool {
        self.subject().is_some() && self.job.get().is_some_and(Job::hangs)
    }

    pub(super) fn run_as(&self, job: &Job) {
        self.job.get_or_init(|| job.clone());
        self.enter(TransferStage::Running);
    }

    pub(super) fn enter(&self, stage: TransferStage) {
        self.state.lock().stage = stage;
    }

    pub(super) fn subject(&self) -> Option<&TransferSubject> {
        self.subject.get()
    }

    pub(super) fn identify(&self, group: Arc<GroupHandle>, begin: &Begin) {
        if let Some(job) = self.job.get() {
            job.set_limit(Duration::from_millis(group.options.snapshot_transfer_timeout_ms));
        }
        self.subject.get_or_init(|| TransferSubject { group, begin: begin.clone() });
    }

    pub(super) fn on_connected(&self, link: &Arc<TransferLink>) {
        self.link.get_or_init(|| Arc::downgrade(link));
    }

    /// Ends the transfer at its next read or write. It sends no more pings, so the peer gives it up
    /// even if its thread hangs.
    pub fn cancel(&self, reason: impl Display) {
        self.cancellation.get_or_init(|| broken(&reason.to_string()));
    }

    /// Cancels it with the view that it sends, so that no restore waits for a slow peer.
    pub(super) fn cancel_with(&self, of_view: Cancellation) {
        self.of_view.get_or_init(|| of_view);
    }

    pub fn is_cancelled(&self) -> bool {
        self.cancellation.get().is_some()
    }

    /// Keeps the link alive, and reports a stall. Called at every tick until it is cancelled.
    pub(super) fn tick(&self, now: Instant) {
        let link = self.link.get().and_then(Weak::upgrade);
        if let Some(Err(error)) = link.map(|link| link.keep_alive()) {
            self.cancellation.get_or_init(|| error);
        }
        let mut state = self.state.lock();
        let (Some(TransferSubject { group, begin }), Some(transferred)) =
            (self.subject(), state.transferred)
        else {
            return;
        };
        if state.moved_at.take_if(|at| now >= *at + STALLED_AFTER).is_none() {
            return;
        }
        drop(state);
        let node_id = self.peer.node_id;
        let index = begin.point.index;
        let TransferredBytes { bytes, total_bytes } = transferred;
        tracing::warn!(
            group = begin.point.group_id,
            peer = node_id,
            bytes,
            total_bytes,
            "the transfer of a snapshot makes no progress"
        );
        self.events.emit(group, GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes });
    }

    /// Starts reporting at once: on a slow link the first block takes seconds.
    pub(super) fn begin_reports(&self) {
        let Some(TransferSubject { group, begin }) = self.subject() else { return };
        let transferred = Some(TransferredBytes { bytes: 0, total_bytes: begin.stream_bytes });
        self.publish(group, transferred);
        let mut state = self.state.lock();
        state.transferred = transferred;
        state.moved_at = Some(self.system.now());
    }

    /// Reports that the receiver now has this many bytes of the snapshot.
    pub(super) fn moved(&self, bytes: u64) {
        let Some(TransferSubject { group, begin }) = self.subject() else { return };
        let node_id = self.peer.node_id;
        let index = begin.point.index;
        let total_bytes = begin.stream_bytes;
        let transferred = Some(TransferredBytes { bytes, total_bytes });
        self.publish(group, transferred);
        let mut state = self.state.lock();
        state.transferred = transferred;
        let is_end = bytes > 0 && bytes == total_bytes;
        if bytes < state.next_event_bytes && !is_end {
            return;
        }
        state.next_event_bytes = bytes + EVENT_EVERY_BYTES;
        drop(state);
        let event = match self.direction {
            Direction::Out => GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes },
            Direction::In => GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes },
        };
        self.events.emit(group, event);
    }

    /// Ends the transfer. Returns its final progress, if that was reported.
    pub(super) fn end(&self, failure: Option<&Error>) -> Option<TransferredBytes> {
        let transferred = self.state.lock().transferred.take();
        if let (Some(TransferSubject { group, begin }), Some(transferred)) =
            (self.subject(), transferred)
        {
            self.publish(group, None);
            // `Busy` means that the receiver has not let it begin.
            if let Some(&Error { code, .. }) = failure.filter(|error| error.code != Code::Busy) {
                let node_id = self.peer.node_id;
                let index = begin.point.index;
                let TransferredBytes { bytes, total_bytes } = transferred;
                let event =
                    GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code };
                self.events.emit(group, event);
            }
        }
        self.enter(TransferStage::Ended);
        transferred
    }

    fn publish(&self, group: &GroupHandle, transferred: Option<TransferredBytes>) {
        match self.direction {
            Direction::Out => group.publish_sending(self.peer.node_id, transferred),
            Direction::In => group.publish_receiving(transferred),
        }
    }
}

impl Pace for TransferProgress {
    fn proceed(&self) -> Result<()> {
        if let Some(job) = self.job.get() {
            job.progress();
        }
        if self.of_view.get().is_some_and(Cancellation::is_cancelled) {
            self.cancel("the group has stopped, or a snapshot replaces its state");
        }
        self.cancellation.get().cloned().map_or(Ok(()), Err)
    }

    fn piece_bytes(&self) -> usize {
        self.limit.piece_bytes()
    }

    fn pause_after(&self, bytes: usize) -> Duration {
        if bytes == 0 {
            return Duration::ZERO;
        }
        let now = self.system.now();
        self.state.lock().moved_at = Some(now);
        self.limit.moved(bytes, now)
    }

    fn sleep(&self, length: Duration) {
        self.system.sleep(length);
    }
}
