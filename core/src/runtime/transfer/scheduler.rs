//! Starts transfers, on the event loop: an incoming one at once, an outgoing one when it gets a
//! slot.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use super::progress::{Direction, TransferProgress, TransferStage};
use super::receive::{may_send, receive};
use super::registry::TransferRegistry;
use super::send::SendJob;
use super::slots::{SendSlots, TransferUrgency};
use crate::machine::MachineKind;
use crate::os::stream::Stream;
use crate::replica::{ReplicaEvent, SendSnapshot};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::group_access::GroupAccess;
use crate::runtime::machine::queue::QueuedWork;
use crate::runtime::supervisor::Lane;
use crate::snapshot::StatePoint;
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, RaftId};
use crate::types::message::PeerIdentity;

pub struct TransferScheduler {
    registry: Arc<TransferRegistry>,
    outgoing: Vec<OutgoingTransfer>,
    slots: SendSlots,
}

/// A transfer to a peer that has been ordered, and may not have ended.
struct OutgoingTransfer {
    key: GroupKey,
    peer: PeerIdentity,
    to: RaftId,
    progress: Weak<TransferProgress>,
    is_replaced: Arc<AtomicBool>,
    /// As of the last tick.
    urgency: TransferUrgency,
    slot: SlotState,
}

enum SlotState {
    /// It holds neither a thread nor a view of the state.
    Awaited(Box<SendJob>),
    HeldSince(Instant),
}

impl TransferScheduler {
    pub fn new(registry: Arc<TransferRegistry>, slot_count: usize) -> TransferScheduler {
        TransferScheduler { registry, outgoing: Vec::new(), slots: SendSlots::new(slot_count) }
    }

    /// Sends a snapshot to a peer, when that has a slot: a stored one, or the state of an on-disk
    /// state machine, which is now at `point`.
    pub fn send(
        &mut self,
        groups: &dyn GroupAccess,
        key: GroupKey,
        order: SendSnapshot,
        point: Option<StatePoint>,
    ) {
        let Some(entry) = self.outgoing_transfer(groups, key, order) else { return };
        self.outgoing.retain(|other| {
            if (other.key, other.to) != (key, entry.to) {
                return true;
            }
            if let Some(progress) = other.progress.upgrade() {
                other.is_replaced.store(true, Ordering::Release);
                progress.cancel("a newer transfer has replaced it");
            }
            !matches!(other.slot, SlotState::Awaited(_))
        });
        // Otherwise it could overtake a transfer that has just got a slot.
        let is_first = !self.outgoing.iter().any(|other| {
            matches!(other.slot, SlotState::Awaited(_)) && other.peer.node_id == entry.peer.node_id
        });
        self.outgoing.push(entry);
        if !is_first {
            return;
        }
        if let Some(transfer) = self.take_slot(self.outgoing.len() - 1) {
            self.begin_sending(groups, transfer, point);
        }
    }

    fn outgoing_transfer(
        &self,
        groups: &dyn GroupAccess,
        key: GroupKey,
        order: SendSnapshot,
    ) -> Option<OutgoingTransfer> {
        let group = groups.group(key)?;
        let status = group.handle.status();
        let progress = self.registry.add(order.peer, Direction::Out);
        let is_replaced = Arc::<AtomicBool>::default();
        let peer = order.peer;
        let to = order.to;
        let weak = Arc::downgrade(&progress);
        let transfer = SendJob {
            transfers: self.registry.clone(),
            key,
            group_id: status.group_id,
            formation: status.formation,
            from: RaftId::new(status.raft_id),
            is_replaced: is_replaced.clone(),
            addresses: Vec::new(),
            order,
            progress,
        };
        Some(OutgoingTransfer {
            key,
            peer,
            to,
            progress: weak,
            is_replaced,
            urgency: urgency(groups, key, to),
            slot: SlotState::Awaited(Box::new(transfer)),
        })
    }

    /// Receives a snapshot over a connection that a peer opened for it.
    pub fn receive<'a>(
        &self,
        mut groups: impl Iterator<Item = &'a Arc<GroupHandle>>,
        peer: PeerIdentity,
        stream: Box<dyn Stream>,
    ) {
        // A silent non-member could otherwise hold one of the few threads until the timeout.
        if !groups.any(|group| may_send(group, peer)) {
            let peer = peer.node_id;
            return tracing::debug!(peer, "refused a snapshot of a node that is not a member");
        }
        let registry = self.registry.clone();
        if registry.supervisor.is_full(Lane::Receive) {
            let peer = peer.node_id;
            return tracing::warn!(peer, "a snapshot was refused: too many are already waiting");
        }
        let progress = registry.add(peer, Direction::In);
        // If the connection is lost already, its sender repeats the transfer.
        let Ok(framed) = registry.connect(&progress, stream) else { return };
        self.registry.supervisor.run(Lane::Receive, "a transfer", move |job| {
            receive(job, &registry, framed, &progress);
        });
    }

    pub fn tick(&mut self, groups: &mut dyn GroupAccess, now: Instant) {
        self.check_outgoing(groups);
        self.registry.tick(now, |key| groups.group(key).is_some());
    }

    /// Cancels the outgoing transfers to removed members, and reports those that hang.
    fn check_outgoing(&mut self, groups: &mut dyn GroupAccess) {
        let mut outgoing = std::mem::take(&mut self.outgoing);
        let all = outgoing.iter().filter_map(|entry| entry.progress.upgrade());
        let running: Vec<_> = all.filter(|it| it.stage() == TransferStage::Running).collect();
        let do_all_hang = !running.is_empty() && running.iter().all(|it| it.hangs());
        outgoing.retain_mut(|entry| {
            let Some(progress) = entry.progress.upgrade() else { return false };
            // It is cancelled, but keeps its slot until its callback returns.
            if entry.is_replaced.load(Ordering::Acquire) {
                return true;
            }
            let replica = groups.group(entry.key).and_then(|group| group.replica);
            if replica.is_some_and(|it| it.has_removed(entry.to)) {
                progress.cancel("the peer is no longer a member");
            }
            let waits = matches!(entry.slot, SlotState::Awaited(_));
            if waits {
                entry.urgency = urgency(groups, entry.key, entry.to);
            }
            // A job cannot report that it hangs. One that waits for a slot is as stuck as all
            // others.
            if progress.hangs() || waits && do_all_hang {
                let message = "a state machine or the snapshot storage has supplied no data for \
                               `snapshot_transfer_timeout_ms`";
                let error = Error::rejected(Code::Timeout, message);
                groups.step(entry.key, ReplicaEvent::StreamFailed { error });
            }
            true
        });
        self.outgoing.append(&mut outgoing);
        self.drop_useless_outgoing(groups);
    }

    /// Fails the waiting transfers that are cancelled, or whose term is over.
    fn drop_useless_outgoing(&mut self, groups: &mut dyn GroupAccess) {
        let is_useless = |entry: &OutgoingTransfer| {
            let SlotState::Awaited(transfer) = &entry.slot else { return false };
            let term = groups.group(entry.key).map(|group| group.handle.status().term);
            transfer.progress.is_cancelled() || term.is_none_or(|term| transfer.order.term < term)
        };
        let (useless, others): (Vec<_>, _) =
            std::mem::take(&mut self.outgoing).into_iter().partition(is_useless);
        self.outgoing = others;
        for OutgoingTransfer { key, to, .. } in useless {
            groups.step(key, ReplicaEvent::SnapshotSent { to, succeeded: false });
        }
        if self.outgoing.is_empty() {
            self.slots.clear();
        }
    }

    /// The next waiting transfer that gets a slot. Ask at every tick, and when one ends.
    pub fn next_with_slot(&mut self) -> Option<SendJob> {
        self.take_slot(0)
    }

    /// Begins a transfer that has waited. The effects of its replica must have been executed.
    pub fn begin_waiting(&self, groups: &mut dyn GroupAccess, transfer: SendJob) {
        let key = transfer.key;
        let to = transfer.order.to;
        if !is_on_disk(groups, key) {
            return self.begin_sending(groups, transfer, None);
        }
        // The state machine has moved on since the order.
        match groups.current_point(key) {
            Some(point) => self.begin_sending(groups, transfer, Some(point)),
            None => groups.step(key, ReplicaEvent::SnapshotSent { to, succeeded: false }),
        }
    }

    /// Gives a slot to one of the transfers from position `first` on.
    fn take_slot(&mut self, first: usize) -> Option<SendJob> {
        let now = self.registry.system.now();
        let running = self.peers_with_slots();
        let outgoing = self.outgoing.iter().enumerate().skip(first);
        let waiting = outgoing.filter(|(_, entry)| matches!(entry.slot, SlotState::Awaited(_)));
        let waiting = waiting.map(|(at, entry)| (at, entry.peer.node_id, entry.urgency));
        let at = self.slots.next(&running, waiting)?;
        match std::mem::replace(&mut self.outgoing[at].slot, SlotState::HeldSince(now)) {
            SlotState::Awaited(transfer) => Some(*transfer),
            SlotState::HeldSince(_) => None,
        }
    }

    /// The peer of each running transfer. One that waits for its state machine to return a view
    /// counts only for an election timeout: a callback that blocks delays only its own group.
    fn peers_with_slots(&self) -> Vec<NodeId> {
        let now = self.registry.system.now();
        let election = self.registry.election_timeout;
        let has_slot = |entry: &&OutgoingTransfer| match (&entry.slot, entry.progress.upgrade()) {
            (SlotState::HeldSince(at), Some(progress)) => match progress.stage() {
                TransferStage::Queued | TransferStage::Preparing => now < *at + election,
                TransferStage::Running => true,
                TransferStage::Ended => false,
            },
            _ => false,
        };
        self.outgoing.iter().filter(has_slot).map(|entry| entry.peer.node_id).collect()
    }

    /// How many transfers are running, and how many wait for a slot.
    pub fn count_outgoing(&self) -> (u64, u64) {
        let waiting = self.outgoing.iter().filter(|it| matches!(it.slot, SlotState::Awaited(_)));
        (self.peers_with_slots().len() as u64, waiting.count() as u64)
    }

    fn begin_sending(
        &self,
        groups: &dyn GroupAccess,
        mut transfer: SendJob,
        point: Option<StatePoint>,
    ) {
        transfer.addresses = addresses_of(groups, transfer.key, transfer.order.peer);
        let Some(point) = point else {
            self.registry
                .supervisor
                .run(Lane::Send, "a transfer", move |job| transfer.send_stored(job));
            return;
        };
        let Some(group) = groups.group(transfer.key) else { return };
        group.queue.push(QueuedWork::task(move |queue| transfer.prepare_live(queue, point)));
    }
}

/// Whether a group sends its current state instead of a stored snapshot.
fn is_on_disk(groups: &dyn GroupAccess, key: GroupKey) -> bool {
    groups.group(key).is_some_and(|group| group.queue.kind == MachineKind::OnDisk)
}

fn urgency(groups: &dyn GroupAccess, key: GroupKey, to: RaftId) -> TransferUrgency {
    match groups.group(key).and_then(|group| group.replica) {
        Some(replica) if replica.is_needed_for_quorum(to) => TransferUrgency::Quorum,
        _ => TransferUrgency::Routine,
    }
}

/// The addresses that a group lists for a peer.
fn addresses_of(groups: &dyn GroupAccess, key: GroupKey, peer: PeerIdentity) -> Vec<String> {
    let listed = groups.group(key).into_iter().flat_map(|group| group.peers.iter());
    listed.filter(|(it, _)| *it == peer).map(|(_, address)| address.clone()).collect()
}
