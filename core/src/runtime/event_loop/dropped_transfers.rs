//! Ends the transfers whose connection a proxy or a firewall has dropped without closing it.
//!
//! Silence alone proves nothing: the other end may be waiting for a callback, a disk or a rate
//! limit. So each node says in its keepalives for which groups it is *working* on a transfer with
//! the peer, that is, has not merely waited for the peer. A transfer that waits for a peer that is
//! not working on it, or sends to one, has lost its connection.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Instant;

use super::super::snapshots::progress::Wait;
use super::EventLoop;
use crate::deliberate::{is_on, Bug};
use crate::transport::GroupFilter;

/// A congested link can starve one connection for longer than the others, and a transfer that is
/// aborted loses the block in flight.
const IGNORED_TIMEOUTS_MAX: u32 = 2;

impl EventLoop {
    /// Called at every tick.
    pub(super) fn check_dropped_transfers(&mut self, now: Instant) {
        let dead_after = self.network.dead_after();
        let incoming = self.receptions.iter().filter_map(Weak::upgrade);
        let transfers: Vec<_> = incoming.chain(self.connected_sendings()).collect();
        let mut active = BTreeMap::<_, GroupFilter>::new();
        for progress in &transfers {
            let (peer, group_id) = (progress.peer(), progress.group_id());
            let is_ignored = group_id.is_some_and(|id| self.network.works_on_no_transfer(peer, id))
                && !is_on(Bug::WaitOnADroppedConnection);
            if progress.time_ignored(is_ignored, now) >= IGNORED_TIMEOUTS_MAX * dead_after {
                progress.abort("its data does not arrive: check proxies and firewalls");
            }
            if !matches!(progress.wait(), (Wait::Peer, since) if now >= since + dead_after) {
                active.entry(peer).or_default().insert(group_id);
            }
        }
        self.network.set_active_transfers(active);
    }
}
