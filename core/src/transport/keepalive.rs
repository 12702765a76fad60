//! Tells a node that what it sends still arrives.
//!
//! A proxy or a firewall may drop a connection and keep accepting its data, so a successful write
//! proves nothing. The accepting end of a connection for messages therefore sends *keepalives*, and
//! the dialing end closes the connection when they cease.
//!
//! A snapshot connection cannot have keepalives of its own: its threads may block in a callback or
//! on a disk. So each keepalive also says whether its sender is working on a snapshot transfer
//! between the two nodes.

use std::collections::BTreeSet;

use super::connection::Phase;
use super::Transport;
use crate::types::ids::NodeId;
use crate::wire::frame::{self, FrameKind};

/// The length of a keepalive's body, which tells it from other pings.
pub const KEEPALIVE_BYTES: usize = 1;
const WORKS_ON_TRANSFER: u8 = 1;

/// The keepalives that a dialed connection has received.
#[derive(Default)]
pub struct Keepalives {
    /// `None` until the first arrives. An earlier libraft sends none.
    last: Option<u8>,
    /// When the timers last found the peer alive; `None` if it has sent something since.
    heard_ms: Option<u64>,
}

impl Keepalives {
    pub fn on_received(&mut self, flags: u8) {
        *self = Keepalives { last: Some(flags), heard_ms: None };
    }

    /// Since when none has arrived. Time before a pause of the event loop does not count.
    pub fn missed_since_ms(&mut self, now_ms: u64, paused: bool) -> u64 {
        self.heard_ms.take_if(|_| paused || self.last.is_none());
        *self.heard_ms.get_or_insert(now_ms)
    }
}

impl Transport {
    /// Sets the nodes with which this one is working on a snapshot transfer, in either direction.
    pub fn set_transfer_peers(&mut self, peers: BTreeSet<NodeId>) {
        self.transfer_peers = peers;
    }

    /// Whether a connected node has last said that it is working on no transfer with this one.
    pub fn works_on_no_transfer(&self, node_id: NodeId) -> bool {
        let slot = self.peers.get(&node_id).and_then(|peer| peer.connection);
        let last = slot.and_then(|slot| self.slots[slot].as_ref()?.keepalives.last);
        last.is_some_and(|flags| flags & WORKS_ON_TRANSFER == 0)
    }

    /// Sends a keepalive on an accepted connection, if one is due. Returns when to check again.
    pub(super) fn keep_alive(&mut self, slot: usize) -> u64 {
        let (now_ms, interval_ms) = (self.now_ms, self.ping_interval_ms());
        let Some(connection) = self.slots[slot].as_mut() else { return u64::MAX };
        let Phase::Receiving { peer } = connection.phase else { return u64::MAX };
        if connection.keepalive_due_ms > now_ms {
            return connection.keepalive_due_ms;
        }
        connection.keepalive_due_ms = now_ms + interval_ms;
        if connection.has_sent_all() {
            let works = self.transfer_peers.contains(&peer.node_id);
            let body: [u8; KEEPALIVE_BYTES] = [if works { WORKS_ON_TRANSFER } else { 0 }];
            connection.outgoing.push_frame(frame::encode(FrameKind::Ping, &body));
            // It says nothing about the peer. If writing fails, the next read notices that.
            let moved = connection.moved;
            self.status.bytes_out += connection.write().unwrap_or(0) as u64;
            connection.moved = moved;
        }
        connection.keepalive_due_ms
    }
}
