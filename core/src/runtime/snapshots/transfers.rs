//! The state that snapshot transfers to and from peers share.

use std::sync::{Arc, Weak};

use super::super::calls::events::Events;
use super::super::calls::inbox::Inbox;
use super::super::calls::running_groups::RunningGroups;
use super::super::connections::BlockingConnections;
use super::super::system::System;
use super::progress::{Direction, Progress, TransferStage};
use super::rate_limit::RateLimit;
use super::scarcity::{Reading, Scarcity};
use crate::disk::Disk;
use crate::os;
use crate::os::lock::Mutex;
use crate::snapshot::{Begin, SnapshotStore};
use crate::types::error::{Code, Error};
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term};

pub(in crate::runtime) struct Transfers {
    pub(in crate::runtime) node_id: NodeId,
    pub(in crate::runtime) send_limit: Arc<RateLimit>,
    pub(in crate::runtime) receive_limit: Arc<RateLimit>,
    pub(in crate::runtime) store: Arc<SnapshotStore>,
    pub(in crate::runtime) groups: Arc<RunningGroups>,
    pub(in crate::runtime) connections: Arc<BlockingConnections>,
    pub(in crate::runtime) events: Arc<Events>,
    pub(in crate::runtime) inbox: Arc<Inbox>,
    pub(in crate::runtime) system: Arc<dyn System>,
    /// The shortage that a transfer has met.
    pub(in crate::runtime) shortage: Mutex<Option<Error>>,
    pub(in crate::runtime) incoming: IncomingTransfers,
    pub(in crate::runtime) scarcity: Scarcity,
    /// The disk of the store, unless that is a storage of the program.
    pub(in crate::runtime) snapshot_disk: Option<Arc<dyn Disk>>,
}

/// The incoming transfers.
#[derive(Default)]
pub(in crate::runtime) struct IncomingTransfers(Mutex<Vec<Incoming>>);

struct Incoming {
    recipient: (GroupId, RaftId),
    term: Term,
    index: Index,
    progress: Weak<Progress>,
}

impl IncomingTransfers {
    /// Returns the other transfers to the same replica. Of two from one sender, it aborts the
    /// earlier one. Of two terms, it aborts that of the earlier term, which Raft ignores, unless
    /// the state at its index `replaces_lost_state`.
    pub(super) fn add(
        &self,
        begin: &Begin,
        progress: &Arc<Progress>,
        replaces_lost_state: impl Fn(Index) -> bool,
    ) -> Vec<Arc<Progress>> {
        const STALE: &str = "a transfer of a later term has taken its place";
        let (recipient, term, index) =
            ((begin.point.group_id, begin.to), begin.leader_term, begin.point.index);
        let (mut running, mut others) = (self.0.lock(), Vec::new());
        running.retain(|old| old.progress.strong_count() > 0);
        for old in running.iter().filter(|old| old.recipient == recipient) {
            let Some(other) = old.progress.upgrade() else { continue };
            let is_running = !other.is_aborted() && other.stage() != TransferStage::Ended;
            if term < old.term && is_running && !replaces_lost_state(index) {
                progress.abort(STALE);
            } else if other.peer() == progress.peer() {
                other.abort("its sender has begun another transfer in its place");
            } else if old.term < term && !replaces_lost_state(old.index) {
                other.abort(STALE);
            }
            others.push(other);
        }
        running.push(Incoming { recipient, term, index, progress: Arc::downgrade(progress) });
        others
    }
}

impl Transfers {
    /// May block on the disk.
    pub(super) fn reading(&self) -> Reading {
        let free_bytes = self.snapshot_disk.as_ref().and_then(|disk| disk.available_bytes().ok());
        Reading { now: self.system.now(), free_bytes: free_bytes.unwrap_or(0) }
    }

    pub(super) fn note_failure(&self, direction: Direction, error: &Error) {
        if error.code == Code::ResourceExhausted {
            let verb = if direction == Direction::Out { "sent" } else { "received" };
            let message = format!("a snapshot could not be {verb}: {}", error.message);
            *self.shortage.lock() = Some(Error::rejected(error.code, message));
        }
    }

    /// A transfer needs three descriptors, so it may fail when no other work does. There may be no
    /// further attempt, so the error is kept until three can be opened.
    pub(in crate::runtime) fn shortage(&self) -> Option<Error> {
        let mut shortage = self.shortage.lock();
        shortage.take_if(|_| os::socket::pair().and_then(|pair| pair.0.try_clone()).is_ok());
        shortage.clone()
    }

    pub(in crate::runtime) fn progress(&self, peer: NodeId, direction: Direction) -> Arc<Progress> {
        let (events, inbox) = (self.events.clone(), self.inbox.clone());
        Arc::new(Progress::new(events, inbox, peer, direction, self.system.now()))
    }
}
