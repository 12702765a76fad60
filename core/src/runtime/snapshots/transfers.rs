//! The state that snapshot transfers to and from peers share.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::calls::events::Events;
use super::super::calls::inbox::Inbox;
use super::super::calls::running_groups::RunningGroups;
use super::super::connections::BlockingConnections;
use super::super::system::System;
use super::progress::{Direction, Progress};
use super::rate_limit::RateLimit;
use crate::os::lock::Mutex;
use crate::snapshot::SnapshotStore;
use crate::types::error::{Code, Error};
use crate::types::ids::NodeId;

/// The minimum timeout for connecting and the handshake.
pub(in crate::runtime) const DIAL_TIMEOUT_MIN: Duration = Duration::from_secs(5);

pub(in crate::runtime) struct Transfers {
    pub(in crate::runtime) node_id: NodeId,
    pub(in crate::runtime) dial_timeout: Duration,
    pub(in crate::runtime) send_limit: Arc<RateLimit>,
    pub(in crate::runtime) receive_limit: Arc<RateLimit>,
    pub(in crate::runtime) store: Arc<SnapshotStore>,
    pub(in crate::runtime) groups: Arc<RunningGroups>,
    pub(in crate::runtime) connections: Arc<BlockingConnections>,
    pub(in crate::runtime) events: Arc<Events>,
    pub(in crate::runtime) inbox: Arc<Inbox>,
    pub(in crate::runtime) system: Arc<dyn System>,
    /// The shortage that the last attempt to send a snapshot has met, and when.
    pub(in crate::runtime) send_shortage: Mutex<Option<(Error, Instant)>>,
}

impl Transfers {
    /// An attempt to send a snapshot has ended.
    pub(super) fn note_sent(&self, error: Option<&Error>) {
        let shortage = error.filter(|error| error.code == Code::ResourceExhausted).map(|error| {
            let message = format!("a snapshot could not be sent: {}", error.message);
            (Error::rejected(error.code, message), self.system.now())
        });
        *self.send_shortage.lock() = shortage;
    }

    /// A transfer needs several descriptors, so it may fail when no other work does. There may be
    /// no further attempt, so the error expires after `age_max`.
    pub(in crate::runtime) fn shortage(&self, age_max: Duration) -> Option<Error> {
        let (error, at) = self.send_shortage.lock().clone()?;
        (self.system.now().saturating_duration_since(at) < age_max).then_some(error)
    }

    pub(in crate::runtime) fn progress(&self, peer: NodeId, direction: Direction) -> Arc<Progress> {
        Arc::new(Progress::new(self.events.clone(), self.inbox.clone(), peer, direction))
    }
}
