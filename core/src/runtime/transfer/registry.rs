//! The snapshot transfers of a node. A transfer lasts until it is done, its peer is silent, its
//! job hangs, it is of no more use, or a newer one replaces it.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::admission::{ReceiveAdmission, SpaceSample};
use super::progress::{Direction, TransferProgress, TransferStage, TransferSubject};
use super::rate_limit::RateLimit;
use super::receive::check_usable;
use crate::disk::Disk;
use crate::os;
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::events::EventDispatcher;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::Inbox;
use crate::runtime::calls::running_groups::RunningGroups;
use crate::runtime::supervisor::Supervisor;
use crate::runtime::system::System;
use crate::snapshot::{Begin, FramedStream, SnapshotStore, TransferLink};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;
use crate::types::message::PeerIdentity;

/// A transfer ends when its peer has been silent for this long, or for an election timeout if that
/// is longer. On a congested link, TCP needs 13 s for a segment that is lost six times.
pub const TRANSFER_SILENCE_MIN: Duration = Duration::from_secs(15);

pub struct TransferRegistry {
    pub node_id: NodeId,
    pub election_timeout: Duration,
    pub send_limit: Arc<RateLimit>,
    pub receive_limit: Arc<RateLimit>,
    pub store: Arc<SnapshotStore>,
    pub groups: Arc<RunningGroups>,
    pub events: Arc<EventDispatcher>,
    pub inbox: Arc<Inbox>,
    pub supervisor: Arc<Supervisor>,
    pub system: Arc<dyn System>,
    /// The shortage that a transfer has met.
    pub shortage: Mutex<Option<Error>>,
    pub all: AllTransfers,
    pub admission: ReceiveAdmission,
    /// The disk of the store, unless that is a storage of the program.
    pub snapshot_disk: Option<Arc<dyn Disk>>,
}

#[derive(Default)]
pub struct AllTransfers(Mutex<Vec<Weak<TransferProgress>>>);

impl TransferRegistry {
    pub fn add(&self, peer: PeerIdentity, direction: Direction) -> Arc<TransferProgress> {
        let limit = match direction {
            Direction::Out => self.send_limit.clone(),
            Direction::In => self.receive_limit.clone(),
        };
        let events = self.events.clone();
        let system = self.system.clone();
        let progress = Arc::new(TransferProgress::new(events, system, limit, peer, direction));
        self.all.0.lock().push(Arc::downgrade(&progress));
        progress
    }

    /// Gives a transfer its connection, which is kept alive from now on.
    pub fn connect(
        &self,
        progress: &Arc<TransferProgress>,
        stream: Box<dyn Stream>,
    ) -> Result<FramedStream> {
        let link = TransferLink::new(stream, self.silence_max())?;
        let framed = FramedStream::new(link.clone(), progress.clone());
        progress.on_connected(&link);
        Ok(framed)
    }

    pub(super) fn silence_max(&self) -> Duration {
        TRANSFER_SILENCE_MIN.max(self.election_timeout)
    }

    /// Keeps the transfers alive, or cancels them. `runs` tells whether a group still runs.
    pub fn tick(&self, now: Instant, runs: impl Fn(GroupKey) -> bool) {
        for progress in self.uncancelled() {
            progress.tick(now);
            let Some(TransferSubject { group, begin }) = progress.subject() else { continue };
            if !runs(group.key) {
                progress.cancel("the group has stopped");
            } else if progress.hangs() {
                progress.cancel("the state machine or the snapshot storage hangs");
            } else if progress.direction() == Direction::In
                && let Err(error) = check_usable(self.node_id, group, progress.peer(), begin)
            {
                progress.cancel(error.message);
            }
        }
    }

    pub fn cancel_all(&self) {
        for progress in self.uncancelled().iter() {
            progress.cancel("the node is closing");
        }
    }

    fn uncancelled(&self) -> Vec<Arc<TransferProgress>> {
        let mut all = self.all.0.lock();
        all.retain(|progress| progress.strong_count() > 0);
        all.iter().filter_map(Weak::upgrade).filter(|progress| !progress.is_cancelled()).collect()
    }

    /// A replica receives one snapshot at a time. Makes this transfer that one, and returns those
    /// that it replaces: of an earlier term, or of the same term and sender. If any sender could
    /// replace another, two would take turns for ever.
    ///
    /// **Errors**: `Busy` if another transfer stays.
    pub(super) fn replace_incoming(
        &self,
        progress: &TransferProgress,
        group: Arc<GroupHandle>,
        begin: &Begin,
    ) -> Result<Vec<Arc<TransferProgress>>> {
        let all = self.all.0.lock();
        let mut replaced = Vec::new();
        for other in all.iter().filter_map(Weak::upgrade) {
            let Some(subject) = other.subject() else { continue };
            let is_for_same_replica =
                other.direction() == Direction::In && subject.group.key == group.key;
            if !is_for_same_replica || other.stage() == TransferStage::Ended {
                continue;
            }
            let term = subject.begin.leader_term;
            let is_older = term < begin.leader_term
                || term == begin.leader_term && other.peer() == progress.peer();
            if !is_older && !other.is_cancelled() {
                let message = format!("it receives a snapshot from node {}", other.peer().node_id);
                return Err(Error::rejected(Code::Busy, message));
            }
            other.cancel("a newer transfer has replaced it");
            replaced.push(other);
        }
        progress.identify(group, begin);
        Ok(replaced)
    }

    /// May block on the disk.
    pub(super) fn space_sample(&self) -> SpaceSample {
        let free_bytes = self.snapshot_disk.as_ref().and_then(|disk| disk.available_bytes().ok());
        SpaceSample { now: self.system.now(), free_bytes: free_bytes.unwrap_or(0) }
    }

    pub(super) fn note_failure(&self, direction: Direction, error: &Error) {
        if error.code == Code::ResourceExhausted {
            let verb = if direction == Direction::Out { "sent" } else { "received" };
            let message = format!("a snapshot could not be {verb}: {}", error.message);
            *self.shortage.lock() = Some(Error::rejected(error.code, message));
        }
    }

    /// A transfer needs up to three descriptors, so it may fail when no other work does. There may
    /// be no further attempt, so the error is kept until three can be opened.
    pub fn shortage(&self) -> Option<Error> {
        let mut shortage = self.shortage.lock();
        shortage.take_if(|_| os::socket::pair().and_then(|pair| pair.0.try_clone()).is_ok());
        shortage.clone()
    }
}
