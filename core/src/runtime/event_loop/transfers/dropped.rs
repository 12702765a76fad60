//! Ends the transfers whose connection a proxy or a firewall has dropped without closing it.
//!
//! Silence alone proves nothing: the other end may be waiting for a callback, a disk or a rate
//! limit. So each node says in its keepalives for which groups it is *working* on a transfer with
//! the peer, that is, has not merely waited for the peer. A transfer that waits for a peer that is
//! not working on it, or sends to one, has lost its connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::Transfers;
use crate::deliberate::{is_on, Bug};
use crate::runtime::snapshots::progress::{Progress, Wait};
use crate::transport::{GroupFilter, Transport};

/// How long a transfer may be ignored while no other one is active.
const IGNORED_MAX: Duration = Duration::from_secs(10);
/// Other transfers may fill a slow link. TCP then backs off, by up to two minutes.
const IGNORED_AMONG_OTHERS_MAX: Duration = Duration::from_secs(130);

impl Transfers {
    /// Called at every tick.
    pub(super) fn check_dropped(&self, network: &mut Transport, now: Instant) {
        let dead_after = network.dead_after();
        let incoming = self.receptions.iter().filter_map(Weak::upgrade);
        let transfers: Vec<_> = incoming.chain(self.connected_sendings()).collect();
        let is_working =
            |it: &Progress| !matches!(it.wait(), (Wait::Peer, since) if now >= since + dead_after);
        let is_moving = |it: &&Arc<Progress>| is_working(it) && it.wait().0 != Wait::Thread;
        let moving = transfers.iter().filter(is_moving).count();
        let mut active = BTreeMap::<_, GroupFilter>::new();
        for progress in &transfers {
            let (peer, group_id) = (progress.peer(), progress.group_id());
            let at_peer = network.transfers_active_at(peer);
            let is_ignored = at_peer.zip(group_id).is_some_and(|(it, id)| !it.may_contain(id))
                && !is_on(Bug::WaitOnADroppedConnection);
            let is_alone = moving <= usize::from(is_moving(&progress))
                && at_peer.is_some_and(GroupFilter::is_empty);
            let ignored = progress.time_ignored(is_ignored, now);
            let ignored_alone = ignored.min(progress.alone.measure(is_alone, now));
            if ignored_alone >= IGNORED_MAX || ignored >= IGNORED_AMONG_OTHERS_MAX {
                progress.abort(
                    "its data does not arrive: the link is overloaded, or a proxy or a firewall \
                     has dropped the connection",
                );
            }
            if transfers.iter().filter(is_moving).any(|other| other.peer() != peer) {
                active.entry(peer).or_default().insert_other_peers();
            }
            if is_working(progress) {
                active.entry(peer).or_default().insert(group_id);
            }
        }
        network.set_active_transfers(active);
    }
}
