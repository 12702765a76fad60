//! Tells a node that what it sends still arrives.
//!
//! A proxy or a firewall may drop a connection and keep accepting its data, so a successful write
//! proves nothing. The accepting end of a connection for messages therefore sends *keepalives*, and
//! the dialing end closes the connection when they cease.

use super::Transport;
use super::connection::{Connection, ConnectionPhase};
use crate::wire::frame::{self, FrameKind};

/// The keepalives that a dialed connection has received.
#[derive(Default)]
pub struct Keepalives {
    /// When the timers last found the peer alive; `None` if it has sent something since.
    heard_ms: Option<u64>,
}

impl Keepalives {
    pub fn on_received(&mut self) {
        self.heard_ms = None;
    }

    /// Since when none has arrived. Time before a pause of the event loop does not count.
    pub fn missed_since_ms(&mut self, now_ms: u64, paused: bool) -> u64 {
        if paused {
            self.heard_ms = None;
        }
        *self.heard_ms.get_or_insert(now_ms)
    }
}

impl Transport {
    /// Queues a keepalive. The first goes with the welcome, so that no later loss escapes notice.
    pub(super) fn queue_keepalive(connection: &mut Connection) {
        connection.outgoing.push_frame(frame::encode(FrameKind::Ping, &[]));
    }

    /// Sends a keepalive on an accepted connection, if one is due. Returns when to check again.
    pub(super) fn keep_alive(&mut self, slot: usize) -> u64 {
        let now_ms = self.now_ms;
        let interval_ms = self.ping_interval_ms();
        let Some(connection) = self.slots[slot].as_mut() else { return u64::MAX };
        let ConnectionPhase::Receiving { .. } = connection.phase else { return u64::MAX };
        if connection.keepalive_due_ms > now_ms {
            return connection.keepalive_due_ms;
        }
        connection.keepalive_due_ms = now_ms + interval_ms;
        if connection.has_sent_all() {
            Transport::queue_keepalive(connection);
            // It says nothing about the peer. If writing fails, the next read notices that.
            let moved = connection.moved;
            self.status.bytes_out += connection.write().unwrap_or(0) as u64;
            connection.moved = moved;
        }
        connection.keepalive_due_ms
    }
}
