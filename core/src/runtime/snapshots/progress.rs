//! Reports the progress of a snapshot transfer, in events and in the group's status.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use super::super::calls::events::Events;
use super::super::calls::group_handle::{GroupHandle, Moved};
use super::super::calls::inbox::{Command, Inbox};
use super::super::calls::GroupKey;
use crate::os::lock::Mutex;
use crate::replica::{Event, Position};
use crate::snapshot::{Aborted, Begin};
use crate::types::error::{Code, Error};
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term};

/// An event is emitted each time this many bytes have been transferred.
const EVENT_EVERY_BYTES: u64 = 16 << 20;
/// A transfer that makes no progress for this long is reported as stalled.
pub(super) const STALLED_AFTER: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::runtime) enum Direction {
    Out,
    In,
}

/// What a transfer waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::runtime) enum Wait {
    Thread,
    /// This node's storage or state machine.
    Local,
    Peer,
    RateLimit,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::runtime) enum TransferStage {
    #[default]
    Ordered,
    /// The snapshot is identified.
    Begun,
    Ended,
}

/// See [`Progress::time_ignored`].
#[derive(Clone, Copy)]
enum Silence {
    /// The peer owed nothing at this time.
    BrokenAt(Instant),
    Since(Instant),
}

/// Measures how long a condition has held without interruption.
#[derive(Default)]
pub(in crate::runtime) struct Stopwatch(Mutex<Option<Instant>>);

impl Stopwatch {
    pub(in crate::runtime) fn measure(&self, holds: bool, now: Instant) -> Duration {
        let mut since = self.0.lock();
        *since = holds.then(|| since.unwrap_or(now));
        now.saturating_duration_since(since.unwrap_or(now))
    }
}

/// The progress of one transfer.
pub(in crate::runtime) struct Progress {
    events: Arc<Events>,
    inbox: Arc<Inbox>,
    peer: NodeId,
    direction: Direction,
    /// `None` until the snapshot is identified.
    transfer: Mutex<Option<Transfer>>,
    /// What it waits for, and since when.
    wait: Mutex<(Wait, Instant)>,
    silence: Mutex<Silence>,
    /// How long no other transfer may have filled its link.
    pub(in crate::runtime) alone: Stopwatch,
    /// How long the peer of an incoming transfer has been disconnected or silent.
    pub(in crate::runtime) absent: Stopwatch,
    /// Of an outgoing transfer.
    sent: Mutex<Position>,
    abort_reason: OnceLock<&'static str>,
    is_superseded: AtomicBool,
    /// The run of the peer that an outgoing transfer has reached.
    opening: OnceLock<u64>,
    stage: Mutex<TransferStage>,
}

struct Transfer {
    group: Arc<GroupHandle>,
    index: Index,
    /// The term of the sender.
    term: Term,
    /// The replica of this node had lost its state when the transfer began.
    had_lost_state: bool,
    moved: Moved,
    /// The byte count at which the next event is emitted.
    next_event_bytes: u64,
}

impl Progress {
    pub(super) fn new(
        events: Arc<Events>,
        inbox: Arc<Inbox>,
        peer: NodeId,
        direction: Direction,
        now: Instant,
    ) -> Progress {
        let (transfer, wait) = (Mutex::new(None), Mutex::new((Wait::Thread, now)));
        let (sent, abort_reason, opening, stage) = Default::default();
        Progress {
            events,
            inbox,
            peer,
            direction,
            transfer,
            wait,
            silence: Mutex::new(Silence::BrokenAt(now)),
            alone: Stopwatch::default(),
            absent: Stopwatch::default(),
            sent,
            abort_reason,
            is_superseded: AtomicBool::new(false),
            opening,
            stage,
        }
    }

    pub(in crate::runtime) fn peer(&self) -> NodeId {
        self.peer
    }

    pub(in crate::runtime) fn wait(&self) -> (Wait, Instant) {
        *self.wait.lock()
    }

    /// A wait of the same kind continues.
    pub(super) fn set_wait(&self, kind: Wait, now: Instant) {
        let mut wait = self.wait.lock();
        *wait = if wait.0 == kind { *wait } else { (kind, now) };
    }

    /// How long the peer has owed this transfer a sign of work, given whether it shows none now. It
    /// owes one while a receiver waits for it, and once a sender has used the connection.
    pub(in crate::runtime) fn time_ignored(&self, is_ignored: bool, now: Instant) -> Duration {
        let ((wait, since), mut silence) = (self.wait(), self.silence.lock());
        *silence = match (*silence, self.direction) {
            _ if !is_ignored => Silence::BrokenAt(now),
            (Silence::Since(at), Direction::Out) => Silence::Since(at),
            (Silence::Since(at), Direction::In) if wait == Wait::Peer => {
                Silence::Since(at.max(since))
            }
            (Silence::BrokenAt(at), Direction::Out) if since > at => Silence::Since(now),
            _ if wait == Wait::Peer => Silence::Since(now),
            _ => Silence::BrokenAt(now),
        };
        match *silence {
            Silence::Since(at) => now.saturating_duration_since(at),
            Silence::BrokenAt(_) => Duration::ZERO,
        }
    }

    /// `None` until the snapshot is identified.
    pub(in crate::runtime) fn group_id(&self) -> Option<GroupId> {
        self.transfer.lock().as_ref().map(|transfer| transfer.group.options.group_id)
    }

    /// Ends the transfer at its next read or write.
    pub(in crate::runtime) fn abort(&self, reason: &'static str) {
        self.abort_reason.get_or_init(|| reason);
    }

    /// Ends an outgoing transfer for a newer one to the same member, without a report to the
    /// replica. That would take the failure for the newer one's, and restart it too, for ever.
    pub(in crate::runtime) fn supersede(&self) {
        self.is_superseded.store(true, Ordering::Release);
        self.abort("a newer transfer to this member has taken its place");
    }

    pub(in crate::runtime) fn is_superseded(&self) -> bool {
        self.is_superseded.load(Ordering::Acquire)
    }

    pub(super) fn on_connected(&self, opening: u64) {
        self.opening.get_or_init(|| opening);
    }

    pub(in crate::runtime) fn opening(&self) -> Option<u64> {
        self.opening.get().copied()
    }

    pub(in crate::runtime) fn is_aborted(&self) -> bool {
        self.abort_reason.get().is_some()
    }

    pub(in crate::runtime) fn stage(&self) -> TransferStage {
        *self.stage.lock()
    }

    pub(super) fn check_not_aborted(&self) -> io::Result<()> {
        self.abort_reason.get().map_or(Ok(()), |reason| Err(io::Error::other(Aborted(reason))))
    }

    /// Tells the replica how far the transfer to a member has got.
    pub(in crate::runtime) fn event<C>(&self, to: RaftId) -> Event<C> {
        Event::SnapshotSending { to, position: *self.sent.lock() }
    }

    pub(super) fn on_sent(&self, sent: Position) {
        *self.sent.lock() = sent;
        if !sent.is_at_end {
            self.moved(sent.bytes);
        }
    }

    /// Its group, and whether the transfer is *stale*: the group has reached a later term than the
    /// sender had. `None` until the snapshot is identified.
    pub(in crate::runtime) fn group_and_staleness(&self) -> Option<(GroupKey, bool)> {
        let transfer = self.transfer.lock();
        transfer.as_ref().map(|it| (it.group.key, it.term < it.group.status().term))
    }

    /// Whether an incoming transfer was to replace a lost state, and another one has done that.
    pub(in crate::runtime) fn is_overtaken(&self) -> bool {
        let transfer = self.transfer.lock();
        transfer.as_ref().is_some_and(|it| it.had_lost_state && !it.group.has_lost_state())
    }

    /// Starts reporting, now that the snapshot is identified.
    pub(super) fn begin(&self, group: Arc<GroupHandle>, begin: &Begin) {
        let (index, term, total_bytes) = (begin.point.index, begin.leader_term, begin.stream_bytes);
        let moved = Moved { bytes: 0, total_bytes };
        let had_lost_state = group.has_lost_state();
        let transfer = Transfer { group, index, term, had_lost_state, moved, next_event_bytes: 0 };
        // Publish now: on a slow link the first block takes seconds.
        self.publish(&transfer, Some(moved));
        *self.transfer.lock() = Some(transfer);
        *self.stage.lock() = TransferStage::Begun;
    }

    /// Reports that the receiver now has this many bytes of the snapshot.
    pub(super) fn moved(&self, bytes: u64) {
        let mut transfer = self.transfer.lock();
        let Some(transfer) = transfer.as_mut() else { return };
        transfer.moved.bytes = bytes;
        self.publish(transfer, Some(transfer.moved));
        let is_end = bytes > 0 && bytes == transfer.moved.total_bytes;
        if bytes < transfer.next_event_bytes && !is_end {
            return;
        }
        transfer.next_event_bytes = bytes + EVENT_EVERY_BYTES;
        let Transfer { index, moved: Moved { total_bytes, .. }, .. } = *transfer;
        let node_id = self.peer;
        self.emit(
            transfer,
            match self.direction {
                Direction::Out => {
                    GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes }
                }
                Direction::In => {
                    GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes }
                }
            },
        );
    }

    /// Reports that nothing was transferred for [`STALLED_AFTER`].
    pub(super) fn stalled(&self) {
        let transfer = self.transfer.lock();
        let Some(transfer) = transfer.as_ref() else { return };
        let Transfer { index, moved: Moved { bytes, total_bytes }, .. } = *transfer;
        let (node_id, group) = (self.peer, transfer.group.options.group_id);
        tracing::warn!(
            group,
            peer = node_id,
            bytes,
            total_bytes,
            "the transfer of a snapshot makes no progress"
        );
        self.emit(transfer, GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes });
    }

    /// Ends the transfer, and returns its final progress.
    pub(super) fn ended(&self, failure: Option<&Error>) -> Moved {
        *self.stage.lock() = TransferStage::Ended;
        let Some(transfer) = self.transfer.lock().take() else { return Moved::default() };
        self.publish(&transfer, None);
        let Transfer { index, moved: Moved { bytes, total_bytes }, .. } = transfer;
        // The receiver takes a moment to notice an interruption, and refuses a new transfer with
        // `Busy` until then.
        if let Some(error) = failure.filter(|error| error.code != Code::Busy) {
            let (node_id, code) = (self.peer, error.code);
            self.emit(
                &transfer,
                GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code },
            );
            // A lost connection shows in the health as such, and the sender reports its own errors.
            let is_reported = matches!(
                code,
                Code::NoSpace | Code::Io | Code::PermissionDenied | Code::ResourceExhausted
            );
            if self.direction == Direction::In && is_reported {
                let event = Event::SnapshotNotStored { index, error: error.clone() };
                // A closing node needs no warning.
                let _ = self.inbox.command(Command::Event { key: transfer.group.key, event });
            }
        }
        transfer.moved
    }

    fn publish(&self, transfer: &Transfer, moved: Option<Moved>) {
        match self.direction {
            Direction::Out => transfer.group.publish_sending(self.peer, moved),
            Direction::In => transfer.group.publish_receiving(moved),
        }
    }

    fn emit(&self, transfer: &Transfer, event: GroupEvent) {
        self.events.emit(&transfer.group, event);
    }
}
