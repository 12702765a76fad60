//! The snapshots that a node sends: when each begins, and when it is aborted.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::super::groups::Groups;
use super::{waits_for_thread, Transfers, GROUP_STOPPED, SILENT_ELECTIONS_MAX};
use crate::deliberate::{is_on, Bug};
use crate::machine::MachineKind;
use crate::replica::{Event, SendSnapshot, StreamWait, SAVE_WAIT_ELECTIONS_MAX};
use crate::runtime::calls::GroupKey;
use crate::runtime::machine::queue::Work;
use crate::runtime::snapshots::progress::{Direction, Progress, TransferStage, Wait};
use crate::runtime::snapshots::send::SnapshotTransfer;
use crate::runtime::snapshots::turns::Urgency;
use crate::runtime::supervisor::Lane;
use crate::snapshot::SnapshotPoint;
use crate::transport::Transport;
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, RaftId};
use crate::types::message::PeerIdentity;

/// How often a state machine that writes slowly shows that it is alive. At a shorter interval, a
/// receiver could not tell that a former leader supplies no data.
const KEEPALIVE_ELECTIONS: u32 = 2;

/// A transfer to a peer that has been ordered, and may not have ended.
pub(super) struct Sending {
    key: GroupKey,
    peer: PeerIdentity,
    to: RaftId,
    progress: Weak<Progress>,
    stall_max: Duration,
    local_wait_max: Duration,
    silent_since: Option<Instant>,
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
    pub(super) fn check_sendings(
        &mut self,
        groups: &mut Groups,
        network: &Transport,
        now: Instant,
    ) {
        let mut sendings = std::mem::take(&mut self.sendings);
        let running = sendings.iter().filter_map(|sending| sending.progress.upgrade());
        let moved_at = running.filter_map(|progress| match progress.wait() {
            (Wait::Thread, _) => None,
            (Wait::Local, since) => Some(since),
            (Wait::Peer | Wait::RateLimit, _) => Some(now),
        });
        let any_moved_at = moved_at.max();
        let is_crowded = sendings.iter().any(|sending| waits_for_thread(&sending.progress));
        sendings.retain_mut(|sending| {
            let Some(progress) = sending.progress.upgrade() else { return false };
            // It is aborted, but keeps its slot until its callback returns.
            if progress.is_superseded() {
                return true;
            }
            let (wait, since) = progress.wait();
            // A former leader cannot tell whether the peer is silent.
            let is_stale = || progress.group_and_staleness().is_some_and(|(_, is_stale)| is_stale);
            let is_useless =
                (wait == Wait::Peer || wait == Wait::Local && is_crowded) && is_stale();
            let waited = now.saturating_duration_since(since);
            let is_idle = match wait {
                // The peer may be back before the next block, unless others need the thread.
                Wait::Local => is_crowded,
                _ => waited >= self.node.options.election_timeout(),
            };
            // A proxy may keep the connection open although its process has ended.
            let opening = network.opening_of(sending.peer.node_id);
            let is_gone = progress.opening().is_some_and(|reached| opening != Some(reached))
                && !is_on(Bug::WaitForARestartedReceiver);
            let has_restarted = is_gone && opening.is_some();
            let is_removed = is_removed(groups, sending);
            let is_lost = has_restarted
                || is_removed
                || is_idle && (is_useless || is_gone || is_silent(groups, sending));
            sending.silent_since = is_lost.then(|| sending.silent_since.unwrap_or(now));
            let silence_max = SILENT_ELECTIONS_MAX * self.node.options.election_timeout();
            if sending.silent_since.is_some_and(|since| now >= since + silence_max) {
                progress.abort(match () {
                    () if has_restarted => "the peer has restarted",
                    () if is_removed => "the peer is no longer a member",
                    () if is_useless => "the term of the transfer is over, and it has stalled",
                    () => "the peer is silent",
                });
            }
            if groups.get(sending.key).is_none() {
                progress.abort(GROUP_STOPPED);
            }
            if matches!(sending.turn, Turn::Awaited(_)) {
                sending.urgency = urgency(groups, sending.key, sending.to);
            }
            if wait != Wait::Thread {
                groups.step(sending.key, progress.event(sending.to));
            }
            let local_since = match wait {
                // A transfer that is queued behind others is as stuck as they are.
                Wait::Thread => any_moved_at.map_or(since, |at| at.max(since)),
                Wait::Local => since,
                Wait::Peer | Wait::RateLimit => now,
            };
            let waited = now.saturating_duration_since(local_since);
            report_local_wait(groups, sending, waited, wait == Wait::Thread);
            true
        });
        self.sendings.append(&mut sendings);
        self.drop_useless_sendings(groups);
    }

    /// Fails the waiting transfers whose peer is lost, or whose term is over.
    fn drop_useless_sendings(&mut self, groups: &mut Groups) {
        let is_useless = |sending: &Sending| {
            let Turn::Awaited(transfer) = &sending.turn else { return false };
            let term = groups.get(sending.key).map(|hosted| hosted.handle().status().term);
            transfer.progress.is_aborted() || term.is_none_or(|term| transfer.order.term < term)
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
        let (now, running) = (self.node.system.now(), self.peers_with_slots());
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
        let (now, election) = (self.node.system.now(), self.node.options.election_timeout());
        let has_slot = |sending: &&Sending| match (&sending.turn, sending.progress.upgrade()) {
            (Turn::GivenAt(at), Some(progress)) => match progress.stage() {
                TransferStage::Ordered => now < *at + election,
                TransferStage::Begun => true,
                TransferStage::Ended => false,
            },
            _ => false,
        };
        self.sendings.iter().filter(has_slot).map(|sending| sending.peer.node_id).collect()
    }

    pub(super) fn connected_sendings(&self) -> impl Iterator<Item = Arc<Progress>> + '_ {
        let running = self.sendings.iter().filter_map(|sending| sending.progress.upgrade());
        running.filter(|progress| progress.opening().is_some())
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
            self.node.supervisor.run(Lane::Send, "a transfer", move |_| transfer.send_stored());
            return;
        };
        let Some(hosted) = groups.get(transfer.key) else { return };
        let snapshots = self.node.machine_snapshots.clone();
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
            other.progress.upgrade().filter(|_| is_same).inspect(|progress| progress.supersede());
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
        let progress = self.node.transfers.progress(order.peer.node_id, Direction::Out);
        let stall_max = Duration::from_millis(hosted.handle().options.snapshot_transfer_timeout_ms);
        let elections = if is_live(groups, key) { SAVE_WAIT_ELECTIONS_MAX } else { 1 };
        let election = self.node.options.election_timeout();
        let (peer, to, weak) = (order.peer, order.to, Arc::downgrade(&progress));
        let transfer = SnapshotTransfer {
            transfers: self.node.transfers.clone(),
            key,
            group_id: status.group_id,
            formation: status.formation,
            from: RaftId::new(status.raft_id),
            stall_max,
            keepalive: (KEEPALIVE_ELECTIONS * election).min(stall_max / 4),
            addresses: Vec::new(),
            order,
            progress,
        };
        Some(Sending {
            key,
            peer,
            to,
            progress: weak,
            stall_max,
            local_wait_max: elections * election,
            silent_since: None,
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

fn is_removed(groups: &Groups, sending: &Sending) -> bool {
    groups.replica(sending.key).is_some_and(|replica| replica.has_removed(sending.to))
}

/// Only a leader expects to hear from a member.
fn is_silent(groups: &Groups, sending: &Sending) -> bool {
    groups.replica(sending.key).is_some_and(|replica| {
        replica.silent_members().any(|member| member == sending.peer)
            && !is_on(Bug::WaitForASilentReceiver)
    })
}

/// The addresses that a group lists for a peer.
fn addresses_of(groups: &Groups, key: GroupKey, peer: PeerIdentity) -> Vec<String> {
    let listed = groups.get(key).into_iter().flat_map(|hosted| hosted.peers().iter());
    listed.filter(|(it, _)| *it == peer).map(|(_, address)| address.clone()).collect()
}

fn report_local_wait(groups: &mut Groups, sending: &Sending, waited: Duration, is_queued: bool) {
    if waited < sending.stall_max.min(sending.local_wait_max) {
        return;
    }
    let seconds = waited.as_secs();
    let source = if is_live(groups, sending.key) { "state machine" } else { "snapshot storage" };
    let message = match is_queued {
        true => format!(
            "the transfers ahead of this one have had no data for {seconds} s: they wait for a \
                 state machine or the snapshot storage of this node"
        ),
        false => format!("its {source} has supplied no data for {seconds} s"),
    };
    let wait = StreamWait {
        to: sending.to,
        error: Error::rejected(Code::Timeout, message),
        multiple: waited.div_duration_f64(sending.local_wait_max) as u32,
        is_late: waited >= sending.stall_max,
    };
    groups.step(sending.key, Event::StreamWaits(wait));
}
