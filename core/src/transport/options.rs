//! The options of a transport.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::directory::{DirectoryOpening, Recoveries, Secret};
use crate::security::Security;
use crate::types::message::PeerIdentity;

/// The longest pause between two dials of a peer.
pub const BACKOFF_MAX_MS: u64 = 2_000;

/// The options of a transport. [`TransportOptions::new`] sets the defaults.
#[derive(Clone, Debug)]
pub struct TransportOptions {
    pub cluster: String,
    pub identity: PeerIdentity,
    /// The openings of the data directory, the current one last.
    pub openings: Vec<DirectoryOpening>,
    /// The secret of the data directory. Without it, the node issues and accepts no receipts.
    pub secret: Option<Secret>,
    /// The recovery plans that the data directory has applied.
    pub recoveries: Recoveries,
    /// `host:port` or `[ipv6]:port`. With port 0 the system chooses a free port.
    pub listen_address: String,
    /// What the system has made of `listen_address`, once the node listens there.
    pub bound_address: Option<SocketAddr>,
    /// The address that peers are told to dial; empty for the address on which this node listens.
    pub advertised_address: String,
    /// If set, all connections use TLS; otherwise none does.
    pub security: Option<Arc<Security>>,
    /// Without `security`, allows listening beyond loopback, and admits every user.
    pub insecure_transport: bool,
    /// How many clients may be connected.
    pub clients_max: usize,
    /// Whether the program's connector opens the connections: see [`super::Inbound::Connect`].
    pub has_connector: bool,
    /// The longest frame body that this node accepts. An entry must fit into it, with a few bytes
    /// to spare.
    pub frame_bytes_max: usize,
    /// Limit on the bytes queued for one peer. Excess envelopes are dropped.
    pub queue_bytes_max: usize,
    /// The time limit for a handshake; for a dialed connection it includes connecting.
    pub handshake_timeout_ms: u64,
    /// A peer is disconnected after sending nothing, or accepting nothing, for this long. It must
    /// be the same on all nodes.
    pub idle_timeout_ms: u64,
    pub backoff_min_ms: u64,
    pub backoff_max_ms: u64,
    /// The seed of the backoff's jitter. It must differ between nodes.
    pub seed: u64,
}

impl TransportOptions {
    pub fn new(cluster: &str, identity: PeerIdentity) -> TransportOptions {
        TransportOptions {
            cluster: cluster.to_string(),
            identity,
            openings: Vec::new(),
            secret: None,
            recoveries: Recoveries::default(),
            listen_address: "127.0.0.1:0".to_string(),
            bound_address: None,
            advertised_address: String::new(),
            security: None,
            insecure_transport: false,
            clients_max: 0,
            has_connector: false,
            frame_bytes_max: 16 << 20,
            queue_bytes_max: 64 << 20,
            handshake_timeout_ms: 2_000,
            idle_timeout_ms: 5_000,
            backoff_min_ms: 20,
            backoff_max_ms: BACKOFF_MAX_MS,
            seed: identity.node_id,
        }
    }

    /// Whether the node listens only on loopback, and admits only its own user and root.
    pub(super) fn is_for_own_user(&self) -> bool {
        self.security.is_none() && !self.insecure_transport
    }
}
