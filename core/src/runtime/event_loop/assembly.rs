//! Assembles a node, both in production and in the simulator.

use std::sync::Arc;
use std::time::Duration;

use super::EventLoop;
use super::disk::LogDisk;
use crate::directory::{DirectoryIdentity, Secret};
use crate::options::NodeOptions;
use crate::runtime::calls::inbox::Inbox;
use crate::runtime::node::{self, FRAME_BYTES_MAX, GroupInventory, NodeHandle};
use crate::runtime::storage::NodeStorage;
use crate::runtime::system::random::Random;
use crate::runtime::system::{System, Wake};
use crate::security::Security;
use crate::transport::{Transport, TransportOptions};
use crate::types::message::PeerIdentity;

/// What connects an event loop to the rest of the world.
pub(in crate::runtime) struct LoopIo {
    pub(in crate::runtime) address: String,
    pub(in crate::runtime) network: Transport,
    pub(in crate::runtime) waker: Box<dyn Wake>,
    pub(in crate::runtime) system: Arc<dyn System>,
    /// `None` without TLS.
    pub(in crate::runtime) security: Option<Arc<Security>>,
}

/// Creates an event loop. No thread runs it yet.
pub(in crate::runtime) fn make_event_loop(
    options: NodeOptions,
    identity: DirectoryIdentity,
    storage: NodeStorage,
    io: LoopIo,
    random: Random,
) -> EventLoop {
    let NodeStorage { data, presence, log, checkpoint_store, own, recovered, .. } = storage;
    let NodeStorage { snapshots, snapshot_disk, supervisor, .. } = storage;
    let LoopIo { address, mut network, waker, system, security } = io;
    let node = Arc::new(NodeHandle::new(node::NodeParts {
        system,
        security,
        identity,
        address,
        inbox: Arc::new(Inbox::new(waker)),
        snapshots,
        snapshot_disk,
        supervisor,
        checkpoint_store,
        inventory: GroupInventory::new(&recovered),
        options,
    }));
    network.restore_peer_records(&own.meta);
    let disk = LogDisk::new(node.clone(), data, presence, log, own.log_id);
    EventLoop::new(node, network, disk, recovered, random)
}

pub(in crate::runtime) fn transport_options(
    options: &NodeOptions,
    identity: &DirectoryIdentity,
    storage: &NodeStorage,
    secret: Secret,
    security: Option<Arc<Security>>,
    seed: u64,
) -> TransportOptions {
    let peer = PeerIdentity { node_id: identity.node_id, incarnation: identity.incarnation };
    let mut transport = TransportOptions::new(&identity.cluster, peer);
    transport.openings = identity.openings.clone();
    transport.secret = Some(secret);
    transport.recoveries = storage.recoveries.clone();
    transport.advertised_address = options.advertised_address.clone();
    transport.listen_address = options.listen_address.clone();
    transport.security = security;
    transport.insecure_transport = options.insecure_transport;
    transport.clients_max = options.clients_max as usize;
    transport.has_connector = options.connector.is_some();
    transport.seed = seed;
    transport.frame_bytes_max = FRAME_BYTES_MAX;
    transport.queue_bytes_max = 2 * FRAME_BYTES_MAX;
    let min = Duration::from_millis(transport.handshake_timeout_ms);
    transport.handshake_timeout_ms = options.handshake_timeout(min).as_millis() as u64;
    transport
}
