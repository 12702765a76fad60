//! Tells a node that what it sends still arrives.
//!
//! A proxy or a firewall may drop a connection and keep accepting its data, so a successful write
//! proves nothing. The accepting end of a connection for messages therefore sends *keepalives*, and
//! the dialing end closes the connection when they cease.
//!
//! A snapshot connection cannot have keepalives of its own: its threads may block in a callback or
//! on a disk. So each keepalive also says for which groups its sender is working on a snapshot
//! transfer between the two nodes.

use std::collections::BTreeMap;

use super::connection::{Connection, Phase};
use super::Transport;
use crate::types::ids::{GroupId, NodeId};
use crate::wire::frame::{self, FrameKind};

/// The length of a keepalive's body, which tells it from other pings.
pub const KEEPALIVE_BYTES: usize = 7;

/// A set of groups that may seem to contain others too: each has one of 55 bits. The last bit
/// says that the node is busy with transfers of other peers, which may fill its link.
#[derive(Clone, Copy, Default)]
pub struct GroupFilter([u8; KEEPALIVE_BYTES]);

impl GroupFilter {
    /// `None` stands for a group that is not known yet, which may be any.
    pub fn insert(&mut self, group_id: Option<GroupId>) {
        match group_id.map(GroupFilter::bit_of) {
            Some((byte, mask)) => self.0[byte] |= mask,
            None => self.0.fill(u8::MAX),
        }
    }

    pub fn insert_other_peers(&mut self) {
        self.0[KEEPALIVE_BYTES - 1] |= 0x80;
    }

    pub fn is_empty(self) -> bool {
        self.0 == [0; KEEPALIVE_BYTES]
    }

    pub fn may_contain(self, group_id: GroupId) -> bool {
        let (byte, mask) = GroupFilter::bit_of(group_id);
        self.0[byte] & mask != 0
    }

    fn bit_of(group_id: GroupId) -> (usize, u8) {
        let bit = group_id % (8 * KEEPALIVE_BYTES as u64 - 1);
        ((bit / 8) as usize, 1 << (bit % 8))
    }
}

/// The keepalives that a dialed connection has received.
#[derive(Default)]
pub struct Keepalives {
    /// `None` until the first arrives. An earlier libraft sends none.
    last: Option<GroupFilter>,
    /// When the timers last found the peer alive; `None` if it has sent something since.
    heard_ms: Option<u64>,
}

impl Keepalives {
    pub fn on_received(&mut self, body: &[u8]) {
        *self = Keepalives { last: body.try_into().ok().map(GroupFilter), heard_ms: None };
    }

    /// Since when none has arrived. Time before a pause of the event loop does not count.
    pub fn missed_since_ms(&mut self, now_ms: u64, paused: bool) -> u64 {
        self.heard_ms.take_if(|_| paused || self.last.is_none());
        *self.heard_ms.get_or_insert(now_ms)
    }
}

impl Transport {
    /// Sets the groups for which this node is working on a snapshot transfer with each peer, in
    /// either direction.
    pub fn set_active_transfers(&mut self, transfers: BTreeMap<NodeId, GroupFilter>) {
        self.active_transfers = transfers;
    }

    /// What a connected node has last said of its transfers with this one.
    pub fn transfers_active_at(&self, node_id: NodeId) -> Option<GroupFilter> {
        self.slots[self.peers.get(&node_id)?.connection?].as_ref()?.keepalives.last
    }

    /// Queues a keepalive. The first goes with the welcome, so that no later loss escapes notice.
    pub(super) fn queue_keepalive(
        active_transfers: &BTreeMap<NodeId, GroupFilter>,
        node_id: NodeId,
        connection: &mut Connection,
    ) {
        let groups = active_transfers.get(&node_id).copied().unwrap_or_default();
        connection.outgoing.push_frame(frame::encode(FrameKind::Ping, &groups.0));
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
            Transport::queue_keepalive(&self.active_transfers, peer.node_id, connection);
            // It says nothing about the peer. If writing fails, the next read notices that.
            let moved = connection.moved;
            self.status.bytes_out += connection.write().unwrap_or(0) as u64;
            connection.moved = moved;
        }
        connection.keepalive_due_ms
    }
}
