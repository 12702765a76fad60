//! The snapshot transfers to and from peers: when each begins. Each has its own connection and
//! background thread.

mod sendings;

use std::sync::Arc;
use std::time::Instant;

use self::sendings::Sending;
use super::groups::Groups;
use crate::os::stream::Stream;
use crate::runtime::node::NodeHandle;
use crate::runtime::snapshots::progress::Direction;
use crate::runtime::snapshots::receive;
use crate::runtime::snapshots::turns::Turns;
use crate::runtime::supervisor::Lane;
use crate::types::message::PeerIdentity;

pub struct Transfers {
    node: Arc<NodeHandle>,
    sendings: Vec<Sending>,
    turns: Turns,
}

impl Transfers {
    pub fn new(node: Arc<NodeHandle>) -> Transfers {
        let turns = Turns::new(node.options().snapshot_transfers_max as usize);
        Transfers { node, sendings: Vec::new(), turns }
    }

    pub fn tick(&mut self, groups: &mut Groups, now: Instant) {
        self.check_sendings(groups);
        self.node.transfers().tick(now, |key| groups.get(key).is_some());
    }

    /// Receives a snapshot over a connection that a peer opened for it.
    pub fn receive(&self, groups: &Groups, peer: PeerIdentity, stream: Box<dyn Stream>) {
        // A silent non-member could otherwise hold one of the few threads until the timeout.
        if !groups.iter().any(|(_, hosted)| receive::may_send(hosted.handle(), peer)) {
            return tracing::debug!(
                peer = peer.node_id,
                "refused a snapshot of a node that is not a member"
            );
        }
        let transfers = self.node.transfers().clone();
        if self.node.supervisor().is_full(Lane::Receive) {
            let peer = peer.node_id;
            return tracing::warn!(peer, "a snapshot was refused: too many are already waiting");
        }
        let progress = transfers.add(peer, Direction::In);
        // If the connection is lost already, its sender repeats the transfer.
        let Ok(framed) = transfers.connect(&progress, stream) else { return };
        self.node.supervisor().run(Lane::Receive, "a transfer", move |job| {
            receive::receive(job, &transfers, framed, &progress);
        });
    }
}
