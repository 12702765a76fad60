//! The snapshots that a node sends: when each begins, and what it waits for.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use super::super::groups::Groups;
use super::Transfers;
use crate::machine::MachineKind;
use crate::replica::{Event, SendSnapshot};
use crate::runtime::calls::GroupKey;
use crate::runtime::machine::queue::Work;
use crate::runtime::snapshots::progress::{Direction, Progress, TransferStage};
use crate::runtime::snapshots::send::SnapshotTransfer;
use crate::runtime::snapshots::turns::Urgency;
use crate::runtime::supervisor::Lane;
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, RaftId};
use crate::types::message::PeerIdentity;

/// A transfer to a peer that has been ordered, and may not have ended.
pub(super) struct Sending {
    key: GroupKey,
    peer: PeerIdentity,
    to: RaftId,
    progress: Weak<Progress>,
    is_replaced: Arc<AtomicBool>,
    /// As of the last tick.
    urgency: Urgency,
    turn: Turn,
}

enum Turn {
    /// It holds neither a thread nor a view of the state.
    Awaited(Box<SnapshotTransfer>),
    GivenAt(Instant),
}

impl Transfers {
    /// Looks after the outgoing transfers that make no progress. Called at every tick.
    pub(super) fn check_sendings(&mut self, groups: &mut Groups) {
        let mut sendings = std::mem::take(&mut self.sendings);
        let all = sendings.iter().filter_map(|sending| sending.progress.upgrade());
        let running: Vec<_> = all.filter(|it| it.stage() == TransferStage::Running).collect();
        let do_all_hang = !running.is_empty() && running.iter().all(|it| it.hangs());
        sendings.retain_mut(|sending| {
            let Some(progress) = sending.progress.upgrade() else { return false };
            // It is cancelled, but keeps its slot until its callback returns.
            if sending.is_replaced.load(Ordering::Acquire) {
                return true;
            }
            if groups.replica(sending.key).is_some_and(|it| it.has_removed(sending.to)) {
                progress.cancel("the peer is no longer a member");
            }
            let waits = matches!(sending.turn, Turn::Awaited(_));
            if waits {
                sending.urgency = urgency(groups, sending.key, sending.to);
            }
            // A job cannot report that it hangs. Who waits for a turn is as stuck as all others.
            if progress.hangs() || waits && do_all_hang {
                let message = "a state machine or the snapshot storage has supplied no data for \
                               `snapshot_transfer_timeout_ms`";
                let error = Error::rejected(Code::Timeout, message);
                groups.step(sending.key, Event::StreamFailed { error });
            }
            true
        });
        self.sendings.append(&mut sendings);
        self.drop_useless_sendings(groups);
    }

    /// Fails the waiting transfers that are cancelled, or whose term is over.
    fn drop_useless_sendings(&mut self, groups: &mut Groups) {
        let is_useless = |sending: &Sending| {
            let Turn::Awaited(transfer) = &sending.turn else { return false };
            let term = groups.get(sending.key).map(|hosted| hosted.handle().status().term);
            transfer.progress.is_cancelled() || term.is_none_or(|term| transfer.order.term < term)
        };
        let (useless, others): (Vec<_>, _) =
            std::mem::take(&mut self.sendings).into_iter().partition(is_useless);
        self.sendings = others;
        for Sending { key, to, .. } in useless {
            groups.step(key, Event::SnapshotSent { to, succeeded: false });
        }
        if self.sendings.is_empty() {
            self.turns.clear();
        }
    }

    /// The next waiting transfer whose turn has come. Ask at every tick, and when one ends.
    pub fn next_turn(&mut self) -> Option<SnapshotTransfer> {
        self.take_turn(0)
    }

    /// Begins a transfer that has waited. The effects of its replica must have been executed.
    pub fn begin_waiting(&self, groups: &mut Groups, transfer: SnapshotTransfer) {
        let (key, to) = (transfer.key, transfer.order.to);
        if !is_live(groups, key) {
            return self.begin_sending(groups, transfer, None);
        }
        // The state machine has moved on since the order.
        match groups.get_mut(key).and_then(|hosted| hosted.current_point()) {
            Some(point) => self.begin_sending(groups, transfer, Some(point)),
            None => groups.step(key, Event::SnapshotSent { to, succeeded: false }),
        }
    }

    /// Gives the turn to one of the transfers from position `first` on.
    fn take_turn(&mut self, first: usize) -> Option<SnapshotTransfer> {
        let (now, running) = (self.node.system().now(), self.peers_with_slots());
        let sendings = self.sendings.iter().enumerate().skip(first);
        let waiting = sendings.filter(|(_, sending)| matches!(sending.turn, Turn::Awaited(_)));
        let waiting = waiting.map(|(at, sending)| (at, sending.peer.node_id, sending.urgency));
        let at = self.turns.next(&running, waiting)?;
        match std::mem::replace(&mut self.sendings[at].turn, Turn::GivenAt(now)) {
            Turn::Awaited(transfer) => Some(*transfer),
            Turn::GivenAt(_) => None,
        }
    }

    /// The peer of each running transfer. One that waits for its state machine to return a view
    /// counts only for an election timeout: a callback that blocks delays only its own group.
    fn peers_with_slots(&self) -> Vec<NodeId> {
        let (now, election) = (self.node.system().now(), self.node.options().election_timeout());
        let has_slot = |sending: &&Sending| match (&sending.turn, sending.progress.upgrade()) {
            (Turn::GivenAt(at), Some(progress)) => match progress.stage() {
                TransferStage::Queued | TransferStage::Preparing => now < *at + election,
                TransferStage::Running => true,
                TransferStage::Ended => false,
            },
            _ => false,
        };
        self.sendings.iter().filter(has_slot).map(|sending| sending.peer.node_id).collect()
    }

    /// How many transfers are running, and how many wait for their turn.
    pub fn count_sendings(&self) -> (u64, u64) {
        let waiting = self.sendings.iter().filter(|it| matches!(it.turn, Turn::Awaited(_)));
        (self.peers_with_slots().len() as u64, waiting.count() as u64)
    }

    fn begin_sending(
        &self,
        groups: &Groups,
        mut transfer: SnapshotTransfer,
        point: Option<SnapshotPoint>,
    ) {
        transfer.addresses = addresses_of(groups, transfer.key, transfer.order.peer);
        let Some(point) = point else {
            self.node
                .supervisor()
                .run(Lane::Send, "a transfer", move |job| transfer.send_stored(job));
            return;
        };
        let Some(hosted) = groups.get(transfer.key) else { return };
        let snapshots = self.node.machine_snapshots().clone();
        hosted.queue().push(Work::task(move |queue| snapshots.stream(queue, transfer, point)));
    }

    /// Sends a snapshot to a peer, when that has its turn: a stored one, or the state of an on-disk
    /// state machine, which is now at `point`.
    pub fn send(
        &mut self,
        groups: &Groups,
        key: GroupKey,
        order: SendSnapshot,
        point: Option<SnapshotPoint>,
    ) {
        let Some(sending) = self.sending(groups, key, order) else { return };
        self.sendings.retain(|other| {
            let is_same = (other.key, other.to) == (key, sending.to);
            if let (true, Some(progress)) = (is_same, other.progress.upgrade()) {
                other.is_replaced.store(true, Ordering::Release);
                progress.cancel("a newer transfer has replaced it");
            }
            !(is_same && matches!(other.turn, Turn::Awaited(_)))
        });
        // Otherwise it could overtake a transfer whose turn has just come.
        let is_first = !self.sendings.iter().any(|other| {
            matches!(other.turn, Turn::Awaited(_)) && other.peer.node_id == sending.peer.node_id
        });
        self.sendings.push(sending);
        if let Some(transfer) = is_first.then(|| self.take_turn(self.sendings.len() - 1)).flatten()
        {
            self.begin_sending(groups, transfer, point);
        }
    }

    fn sending(&self, groups: &Groups, key: GroupKey, order: SendSnapshot) -> Option<Sending> {
        let hosted = groups.get(key)?;
        let status = hosted.handle().status();
        let progress = self.node.transfers().add(order.peer, Direction::Out);
        let is_replaced = Arc::<AtomicBool>::default();
        let (peer, to, weak) = (order.peer, order.to, Arc::downgrade(&progress));
        let transfer = SnapshotTransfer {
            transfers: self.node.transfers().clone(),
            key,
            group_id: status.group_id,
            formation: status.formation,
            from: RaftId::new(status.raft_id),
            is_replaced: is_replaced.clone(),
            addresses: Vec::new(),
            order,
            progress,
        };
        Some(Sending {
            key,
            peer,
            to,
            progress: weak,
            is_replaced,
            urgency: urgency(groups, key, to),
            turn: Turn::Awaited(Box::new(transfer)),
        })
    }
}

/// Whether a group sends its current state instead of a stored snapshot.
fn is_live(groups: &Groups, key: GroupKey) -> bool {
    groups.get(key).is_some_and(|hosted| hosted.queue().kind == MachineKind::OnDisk)
}

fn urgency(groups: &Groups, key: GroupKey, to: RaftId) -> Urgency {
    match groups.replica(key) {
        Some(replica) if replica.is_needed_for_quorum(to) => Urgency::Quorum,
        _ => Urgency::Routine,
    }
}

/// The addresses that a group lists for a peer.
fn addresses_of(groups: &Groups, key: GroupKey, peer: PeerIdentity) -> Vec<String> {
    let listed = groups.get(key).into_iter().flat_map(|hosted| hosted.peers().iter());
    listed.filter(|(it, _)| *it == peer).map(|(_, address)| address.clone()).collect()
}
