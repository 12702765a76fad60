//! The snapshot transfers to and from peers: when each begins, and when it is aborted. Each has its
//! own connection and background thread.

mod dropped;
mod sendings;

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use self::sendings::Sending;
use super::groups::Groups;
use crate::os::stream::Stream;
use crate::runtime::node::NodeHandle;
use crate::runtime::snapshots::progress::{Direction, Progress, Wait};
use crate::runtime::snapshots::receive;
use crate::runtime::snapshots::turns::Turns;
use crate::runtime::supervisor::Lane;
use crate::transport::Transport;
use crate::types::message::PeerIdentity;

/// A transfer is aborted when its peer has neither accepted data nor answered a heartbeat for this
/// many election timeouts, after the first. It would hold one of the few threads until its timeout.
const SILENT_ELECTIONS_MAX: u32 = 2;

/// How long a sender must have been absent to count as gone. A connection that is merely replaced
/// is back sooner.
const GONE_AFTER: Duration = Duration::from_millis(500);
/// How long the data of a transfer counts as a sign of life.
const MOVED_WITHIN: Duration = Duration::from_millis(2500);

const GROUP_STOPPED: &str = "the group has stopped";

pub struct Transfers {
    node: Arc<NodeHandle>,
    sendings: Vec<Sending>,
    turns: Turns,
    receptions: Vec<Weak<Progress>>,
}

impl Transfers {
    pub fn new(node: Arc<NodeHandle>) -> Transfers {
        let turns = Turns::new(node.options.snapshot_transfers_max as usize);
        Transfers { node, sendings: Vec::new(), turns, receptions: Vec::new() }
    }

    pub fn tick(&mut self, groups: &mut Groups, network: &mut Transport, now: Instant) {
        self.check_sendings(groups, network, now);
        self.check_receptions(groups, network, now);
        self.check_dropped(network, now);
    }

    /// Aborts the incoming transfers that wait for a sender which is gone, or has no further use:
    /// the term of its snapshot is over, or it has not even announced one. Called at every tick.
    fn check_receptions(&mut self, groups: &Groups, network: &Transport, now: Instant) {
        let election = self.node.options.election_timeout();
        let is_crowded = self.receptions.iter().any(waits_for_thread);
        // On a slow link, the other transfers of a peer may starve its pings.
        let is_moving = |it: &Arc<Progress>| matches!(it.wait(), (wait, since) if wait != Wait::Thread && now < since + MOVED_WITHIN);
        let running = self.receptions.iter().filter_map(Weak::upgrade);
        let sending_peers = Vec::from_iter(running.filter(is_moving).map(|it| it.peer()));
        self.receptions.retain(|progress| {
            let Some(progress) = progress.upgrade() else { return false };
            let (wait, since) = progress.wait();
            // A state that replaces a lost one is of use in any term, if it ends within the log.
            let has_lost_state = |key| groups.replica(key).is_some_and(|it| it.has_lost_state());
            let is_over = || match progress.group_and_staleness() {
                Some((key, is_stale)) => is_stale && (is_crowded || !has_lost_state(key)),
                None => now >= since + (1 + SILENT_ELECTIONS_MAX) * election,
            };
            if wait == Wait::Peer && now >= since + election && is_over() {
                progress.abort("its sender is silent, and does not lead in this term");
            }
            let is_absent =
                !network.hears(progress.peer()) && !sending_peers.contains(&progress.peer());
            let is_gone = progress.absent.measure(is_absent, now) >= GONE_AFTER;
            if wait == Wait::Peer && now >= since + SILENT_ELECTIONS_MAX * election && is_gone {
                progress.abort("its sender is silent on all its connections");
            }
            if progress.is_overtaken() {
                progress.abort("its receiver has been restored from the state of another member");
            }
            if progress.group_and_staleness().is_some_and(|(key, _)| groups.get(key).is_none()) {
                progress.abort(GROUP_STOPPED);
            }
            true
        });
    }

    /// A connection that is shut down still yields what it has buffered, at the rate of the limit.
    pub fn abort_receptions(&self) {
        self.receptions.iter().filter_map(Weak::upgrade).for_each(|it| it.abort(GROUP_STOPPED));
    }

    /// Receives a snapshot over a connection that a peer opened for it.
    pub fn receive(&mut self, groups: &Groups, peer: PeerIdentity, stream: Box<dyn Stream>) {
        // A silent non-member could otherwise hold one of the few threads until the timeout.
        if !groups.iter().any(|(_, hosted)| receive::may_send(hosted.handle(), peer)) {
            return tracing::debug!(
                peer = peer.node_id,
                "refused a snapshot of a node that is not a member"
            );
        }
        let options = groups.iter().map(|(_, hosted)| &hosted.handle().options);
        let timeout_ms = options.map(|it| it.snapshot_transfer_timeout_ms).max().unwrap_or(0);
        let stall_max = Duration::from_millis(timeout_ms);
        let transfers = self.node.transfers.clone();
        if self.node.supervisor.is_full(Lane::Receive) {
            let peer = peer.node_id;
            return tracing::warn!(peer, "a snapshot was refused: too many are already waiting");
        }
        let progress = transfers.progress(peer.node_id, Direction::In);
        self.receptions.push(Arc::downgrade(&progress));
        self.node.supervisor.run(Lane::Receive, "a transfer", move |_| {
            receive::receive(&transfers, peer, stream, stall_max, progress);
        });
    }
}

fn waits_for_thread(progress: &Weak<Progress>) -> bool {
    progress.upgrade().is_some_and(|progress| progress.wait().0 == Wait::Thread)
}
