//! Assembles a node, both in production and in the simulator.

use std::sync::Arc;

use super::super::calls::inbox::Inbox;
use super::super::node::{self, NodeHandle};
use super::super::storage::Storage;
use super::super::system::random::Random;
use super::super::system::{Network, System, Wake};
use super::{EventLoop, Parts};
use crate::directory::Identity;
use crate::options::NodeOptions;
use crate::replica::HeldGroup;
use crate::security::Security;

/// What connects an event loop to the rest of the world.
pub(in crate::runtime) struct Connected {
    pub(in crate::runtime) address: String,
    pub(in crate::runtime) network: Box<dyn Network>,
    pub(in crate::runtime) waker: Box<dyn Wake>,
    pub(in crate::runtime) system: Arc<dyn System>,
    /// `None` without TLS.
    pub(in crate::runtime) security: Option<Arc<Security>>,
}

/// Creates an event loop. No thread runs it yet.
pub(in crate::runtime) fn make_event_loop(
    options: NodeOptions,
    identity: Identity,
    storage: Storage,
    connected: Connected,
    random: Random,
) -> EventLoop {
    let Storage { data, presence, log, checkpoint_store, own, recovered, .. } = storage;
    let Storage { snapshots, program_storages, storage_calls, .. } = storage;
    let Connected { address, mut network, waker, system, security } = connected;
    let node = Arc::new(NodeHandle::new(node::Parts {
        system,
        security,
        identity,
        address,
        inbox: Arc::new(Inbox::new(waker)),
        snapshots,
        program_storages,
        storage_calls,
        checkpoint_store,
        recovered_groups: recovered.iter().map(|group| group.group_id).collect(),
        awaited_groups: recovered
            .iter()
            .filter(|group| HeldGroup::of(group).is_ok_and(|held| held.votes_with_others()))
            .map(|group| group.group_id)
            .collect(),
        options,
    }));
    network.restore_peer_records(&own.meta);
    let own_records = own.log_id;
    EventLoop::new(Parts { node, network, data, presence, log, own_records, recovered, random })
}
