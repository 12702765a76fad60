//! The state that snapshot transfers to and from peers share.

use std::sync::Arc;
use std::time::Duration;

use super::super::calls::events::Events;
use super::super::calls::inbox::Inbox;
use super::super::calls::running_groups::RunningGroups;
use super::super::connections::BlockingConnections;
use super::super::system::System;
use super::progress::{Direction, Progress};
use super::rate_limit::RateLimit;
use crate::snapshot::SnapshotStore;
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
}

impl Transfers {
    pub(in crate::runtime) fn progress(&self, peer: NodeId, direction: Direction) -> Arc<Progress> {
        Arc::new(Progress::new(self.events.clone(), self.inbox.clone(), peer, direction))
    }
}
