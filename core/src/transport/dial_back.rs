//! Ends the connections between two nodes of which neither lists the other.
//!
//! A node dials an unlisted peer back for as long as that peer is connected. After a removal, two
//! nodes would keep each other connected that way forever. So each says whether it only dials back,
//! and such a connection is no reason to dial. The hello says it first, and a frame reports
//! changes.

use super::Transport;
use super::connection::ConnectionPhase;
use super::peer::Peer;
use crate::types::ids::NodeId;
use crate::wire::frame::{self, FrameKind};

impl Transport {
    pub(super) fn dials_back(&self, node_id: NodeId) -> bool {
        !self.peers.get(&node_id).is_some_and(Peer::is_listed)
    }

    /// Tells the peer on a connection that we dialed if we have begun or ceased to list it.
    pub(super) fn announce_dial_back(&mut self, slot: usize) {
        let phase = self.slots[slot].as_ref().map(|connection| connection.phase);
        let Some(ConnectionPhase::Sending { peer }) = phase else { return };
        let dials_back = self.dials_back(peer.node_id);
        let Some(connection) = self.slots[slot].as_mut() else { return };
        if std::mem::replace(&mut connection.dials_back, dials_back) != dials_back {
            connection
                .outgoing
                .push_frame(frame::encode(FrameKind::DialBack, &[u8::from(dials_back)]));
            match connection.write() {
                Ok(bytes) => self.status.bytes_out += bytes as u64,
                Err(_) => self.mark_broken(slot),
            }
        }
    }

    /// Handles that frame on the accepted connection in `slot`.
    pub(super) fn on_dial_back(&mut self, slot: usize, node_id: NodeId, dials_back: bool) {
        if self.receiving.get(&node_id) == Some(&slot) {
            self.change_peer(node_id, |peer| peer.dials_back = dials_back);
        }
    }
}
