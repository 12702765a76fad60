//! Ends the transfers whose connection a proxy or a firewall has dropped without closing it.
//!
//! Silence alone proves nothing: the other end may be waiting for a callback, a disk or a rate
//! limit. So each node says in its keepalives whether it is *working* on a transfer with the peer,
//! that is, whether one has not merely waited for the peer. A transfer that waits for a peer that is
//! working on none has lost its connection.

use std::sync::{Arc, Weak};
use std::time::Instant;

use super::super::snapshots::progress::{Progress, Wait};
use super::EventLoop;
use crate::deliberate::{is_on, Bug};

/// A congested link can starve one connection for longer than the others, and a transfer that is
/// aborted loses the block in flight.
const IGNORED_TIMEOUTS_MAX: u32 = 2;

impl EventLoop {
    /// Called at every tick.
    pub(super) fn check_dropped_transfers(&mut self, now: Instant) {
        let dead_after = self.network.dead_after();
        let incoming = self.receptions.iter().filter_map(Weak::upgrade);
        let transfers: Vec<_> = incoming.chain(self.connected_sendings()).collect();
        for progress in &transfers {
            let is_ignored = self.network.works_on_no_transfer(progress.peer())
                && !is_on(Bug::WaitOnADroppedConnection);
            if progress.time_ignored(is_ignored, now) >= IGNORED_TIMEOUTS_MAX * dead_after {
                progress.abort(
                    "it carries no data although both ends wait: check proxies and firewalls",
                );
            }
        }
        let is_working = |progress: &&Arc<Progress>| match progress.wait() {
            (Wait::Peer, since) => now < since + dead_after,
            _ => true,
        };
        let peers = transfers.iter().filter(is_working).map(|progress| progress.peer());
        self.network.set_transfer_peers(peers.collect());
    }
}
