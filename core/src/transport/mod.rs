//! Connections to peers, driven by the event loop that owns them.
//!
//! Each node dials every peer and sends on the connection it dialed; it receives on the connections
//! it accepted. Two nodes therefore have two connections between them, and never have to agree on
//! which one to keep.
//!
//! An *unlisted peer* is a node that connects to us but was not passed to [`Transport::set_peers`].
//! While it stays connected, we dial it back at the address advertised in its handshake, so that
//! replicas can respond. Two kinds of nodes depend on this: one that waits to be added and does not
//! know its leader yet, and one that lags and does not know the current leader. A peer that itself
//! only dials back is not dialed: see `dial_back.rs`.
//!
//! A peer may also connect with an unlisted incarnation, because its data directory was wiped and
//! this node has not learned of the replacement yet. If that peer were the leader, refusing it
//! would keep us from ever catching up. It is therefore refused only while the listed incarnation
//! is connected; otherwise it is accepted and logged. It is dialed back only if no listed
//! incarnation answers at a listed address. Each message is delivered with its sender's identity,
//! and the replicas decide which messages a peer may send.
//!
//! Nothing here blocks, and a slow peer does not delay the others. Each peer's send queue is
//! bounded in bytes; excess messages are dropped, and Raft retransmits them. Sockets are read in
//! rounds of bounded size. Readiness is edge-triggered, so bytes left over from a round raise no
//! second event. Such a socket is kept in a list and read again at the next [`Transport::receive`],
//! which [`Transport::next_deadline_ms`] then requests immediately.
//!
//! **Time** advances only through `receive`. An operation that starts between two calls gets its
//! deadline at the next one; otherwise it could time out immediately after the event loop has slept
//! for a long time.
//!
//! **TLS** sits between the socket of a `Connection` and its frames: only `Connection::read` and
//! `Connection::write` touch a socket. The TLS handshake runs first, in
//! `ConnectionPhase::AwaitingAnswer` and `ConnectionPhase::AwaitingHello`, so no frame is read from
//! an unauthenticated peer. What such a peer can cost is bounded: its bytes, the paths through its
//! certificates, and the handshakes of one turn.
//!
//! Threads that need a blocking connection get it from the same connector: see `connector.rs`.
//!
//! The transport reaches the network only through [`Sockets`], so the simulator runs it too.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::directory::Mark;
use crate::log::Lsn;
use crate::os::stream::Stream;
use crate::types::ids::{FEATURE_LEVEL, NodeId};
use crate::types::message::{Envelope, PeerIdentity};
use crate::wire::PeerInfo;
use crate::wire::handshake::PLANS_MAX;

mod accept;
mod clients;
mod connection;
mod connector;
mod dial_back;
mod duplicate;
mod keepalive;
mod log_limit;
mod loopback;
mod options;
mod outgoing;
mod peer;
mod receive;
mod recovered;
mod refusal;
mod renewal;
mod resolver;
mod rollback;
mod sockets;
mod supplied;
mod tcp;
mod timers;

#[cfg(test)]
mod tests;

pub use crate::wire::ConnectionIntent;
pub use clients::AdmittedClient;
pub use connector::{CONNECTOR_CALLS_MAX, CallId, ConnectorCall, DialRequest, Dialed};
pub use options::{BACKOFF_MAX_MS, TransportOptions};
pub use resolver::resolve_on_thread;
pub(crate) use rollback::RollbackDetector;
pub use sockets::{Resolved, Socket, SocketEvent, Sockets};
pub use supplied::SuppliedSocket;
pub(crate) use tcp::POLL_AGAIN;
pub use tcp::{SocketPoll, TcpSockets};

use connection::{Connection, ConnectionPhase, DialId};
use connector::{ConnectionFailure, Dial, RunningConnectorCall};
use log_limit::LogLimit;
use peer::{ConnectionLoss, DialBackoff, Peer};
use refusal::RefusingPeer;
use renewal::ConnectionRenewal;

/// What the transport reports to the event loop.
// Nearly all values are messages: boxing them would cost more than the space that the smaller
// variants waste.
#[allow(clippy::large_enum_variant)]
#[derive(Debug)]
pub enum Inbound {
    Message {
        peer: PeerIdentity,
        envelope: Envelope,
    },
    /// Envelopes to this peer can be sent from now on.
    Connected {
        peer: PeerIdentity,
    },
    /// A member reports, or any node proves, that this node's data directory must not vote. This
    /// node must stop.
    Marked {
        mark: Mark,
    },
    /// A node that dialed this one claims, without a valid receipt, that our data directory was
    /// rolled back or lost. This node stops only if the claim comes from an authenticated member.
    RollbackClaimed {
        by: PeerIdentity,
        mark: Mark,
        is_proven: bool,
    },
    /// A node of this cluster was refused, because it expects an earlier incarnation of this one.
    DialedEarlierDirectory {
        by: PeerIdentity,
    },
    /// Envelopes to this peer can no longer be sent.
    Disconnected {
        node_id: NodeId,
    },
    /// Follows `Disconnected` at most once: the peer's own connection has ended too, and its host
    /// refuses a new one. Never reported with the program's connector.
    Refused {
        node_id: NodeId,
    },
    /// A snapshot connection whose handshake is done. The stream blocks and has no timeouts; it
    /// belongs on a thread of its own.
    Snapshot {
        peer: PeerIdentity,
        stream: Box<dyn Stream>,
    },
    /// A listed peer forwards a `raftctl` request. The stream behaves like a snapshot stream.
    Control {
        peer: PeerIdentity,
        stream: Box<dyn Stream>,
    },
    /// The same for a client.
    Client {
        client: AdmittedClient,
        stream: Box<dyn Stream>,
    },
    /// A dial needs a socket from the program's connector. Each call must be answered with
    /// [`Transport::connector_returned`], however late.
    Connect(ConnectorCall),
}

/// Counters and connection problems of a transport.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransportStatus {
    /// The number of peers to which envelopes can be sent.
    pub connected_peers: u64,
    pub connected_clients: u64,
    /// Frames that were garbage, damaged, oversized or forged. Each of them closed its connection.
    pub refused_frames: u64,
    /// Handshakes that this node refused, that timed out, or that were dropped in a flood of
    /// connections.
    pub refused_connections: u64,
    /// Envelopes that were not sent because the peer was not connected or its queue was full.
    pub dropped_messages: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// Unreachable listed peers, by id, with a human-readable reason for the last dial failure.
    pub dial_errors: Vec<(NodeId, String)>,
}

/// The connections of one event loop.
///
/// **Threads**: one thread owns and drives it.
pub struct Transport {
    sockets: Box<dyn Sockets>,
    /// Reused from turn to turn.
    ready: Vec<SocketEvent>,
    options: TransportOptions,
    /// The journal of this node is durable up to this position.
    position: Lsn,
    slots: Vec<Option<Box<Connection>>>,
    free_slots: Vec<usize>,
    peers: BTreeMap<NodeId, Peer>,
    /// The slot of the connection on which a node sends to us.
    receiving: BTreeMap<NodeId, usize>,
    dials: BTreeMap<DialId, Dial>,
    /// The names that are being resolved.
    resolving: BTreeSet<String>,
    /// The calls to the program's connector that have not returned, with the node of each.
    connector_calls: BTreeMap<CallId, RunningConnectorCall>,
    backoff: DialBackoff,
    rollback: RollbackDetector,
    renewal: ConnectionRenewal,
    /// Slots for which something was queued since the last flush.
    dirty: Vec<usize>,
    /// Slots whose socket may have more to read.
    unread: Vec<usize>,
    /// Slots of accepted TLS handshakes that have input, in the order of its arrival.
    unread_handshakes: VecDeque<usize>,
    /// Slots to be closed at the next tick, with the serial number of their connection: the slot
    /// may be reused by then.
    broken: Vec<(usize, u64)>,
    /// The listener may have more connections to accept.
    accept_more: bool,
    /// After a failed `accept`: when to try again.
    accept_again_ms: Option<u64>,
    /// Why the last `accept` failed, if it did.
    accept_failure: Option<crate::types::error::Error>,
    /// Counts connections and dials. Distinguishes successive connections in one slot, and orders
    /// connections by age.
    serial: u64,
    now_ms: u64,
    timers_ms: u64,
    /// When to check the timers next; 0 means immediately.
    next_timers_ms: u64,
    log_limit: LogLimit,
    /// A separate limit for lines that unknown hosts can trigger, so that they cannot suppress
    /// lines about members.
    refusal_log_limit: LogLimit,
    /// Whether the log has said that the system cannot tell which user connects.
    has_warned_of_users: bool,
    /// Each connected client holds a clone.
    clients: std::sync::Arc<()>,
    status: TransportStatus,
    /// Why connections were refused.
    #[cfg(test)]
    refusals: Vec<String>,
}

impl Transport {
    pub fn new(sockets: Box<dyn Sockets>, mut options: TransportOptions) -> Transport {
        let frame_bytes_min = crate::wire::message::FRAME_BYTES_MIN;
        options.frame_bytes_max = options.frame_bytes_max.clamp(frame_bytes_min, u32::MAX as usize);
        let backoff = DialBackoff {
            min_ms: options.backoff_min_ms,
            max_ms: options.backoff_max_ms,
            random: options.seed,
        };
        Transport {
            sockets,
            ready: Vec::new(),
            position: options.openings.last().map_or(0, |opening| opening.position),
            options,
            slots: Vec::new(),
            free_slots: Vec::new(),
            peers: BTreeMap::new(),
            receiving: BTreeMap::new(),
            dials: BTreeMap::new(),
            resolving: BTreeSet::new(),
            connector_calls: BTreeMap::new(),
            backoff,
            rollback: RollbackDetector::default(),
            renewal: ConnectionRenewal::default(),
            dirty: Vec::new(),
            unread: Vec::new(),
            unread_handshakes: VecDeque::new(),
            broken: Vec::new(),
            accept_more: false,
            accept_again_ms: None,
            accept_failure: None,
            serial: 0,
            now_ms: 0,
            timers_ms: 0,
            next_timers_ms: 0,
            log_limit: LogLimit::default(),
            refusal_log_limit: LogLimit::default(),
            has_warned_of_users: false,
            clients: Default::default(),
            status: TransportStatus::default(),
            #[cfg(test)]
            refusals: Vec::new(),
        }
    }

    /// How this node describes itself in a handshake.
    pub fn peer_info(&self) -> PeerInfo {
        PeerInfo {
            cluster: self.options.cluster.clone(),
            identity: self.options.identity,
            openings: self.options.openings.clone(),
            position: self.position,
            receipt: None,
            plans: self.options.recoveries.plans.iter().rev().take(PLANS_MAX).copied().collect(),
            feature_level: FEATURE_LEVEL,
            advertised_address: self.options.advertised_address.clone(),
            frame_bytes_max: self.options.frame_bytes_max,
        }
    }

    /// Sets the position up to which this node's journal is durable. Every frame carries it.
    pub fn set_position(&mut self, lsn: Lsn) {
        debug_assert!(lsn >= self.position, "peers would take this node for rolled back");
        self.position = lsn;
    }

    /// Restores the persisted state of the [`RollbackDetector`] after a restart.
    pub fn restore_peer_records(&mut self, memory: &[u8]) {
        self.rollback.restore_peer_records(memory);
    }

    /// The [`RollbackDetector`] state to persist, if it has changed since the last call.
    pub fn take_peer_records(&mut self) -> Option<Vec<u8>> {
        self.rollback.take_peer_records()
    }

    /// Queues an envelope; the next [`Transport::flush`] sends it. Returns `false` if the envelope
    /// was dropped: the peer is not connected, its queue is full, or the envelope cannot be
    /// encoded.
    pub fn send(&mut self, to: NodeId, envelope: &Envelope) -> bool {
        let sent = self.try_send(to, envelope);
        self.status.dropped_messages += u64::from(!sent);
        sent
    }

    fn try_send(&mut self, to: NodeId, envelope: &Envelope) -> bool {
        let Some(slot) = self.peers.get(&to).and_then(|peer| peer.connection) else {
            return false;
        };
        let Some(connection) = self.slots[slot].as_mut() else { return false };
        let is_ready = matches!(connection.phase, ConnectionPhase::Sending { .. });
        let queue = match connection.phase {
            ConnectionPhase::Sending { .. } => &mut connection.outgoing,
            ConnectionPhase::Ending { .. } => connection.held.get_or_insert_default(),
            _ => match connection.held.as_mut() {
                Some(held) => held,
                None => return false,
            },
        };
        let frame_bytes_max = connection.peer_frame_bytes_max;
        let queue_bytes_max = self.options.queue_bytes_max;
        match queue.push(envelope, frame_bytes_max, queue_bytes_max) {
            Ok(queued) => {
                if queued && is_ready && !connection.dirty {
                    connection.dirty = true;
                    self.dirty.push(slot);
                }
                queued
            }
            Err(error) => {
                if self.log_limit.allows(self.now_ms, &error.to_string()) {
                    let group_id = envelope.group_id;
                    tracing::error!(peer = to, group = group_id, %error, "an envelope cannot be sent");
                }
                false
            }
        }
    }

    /// Writes the queued data, with one system call per connection if the socket accepts all of it.
    pub fn flush(&mut self) {
        let mut dirty = std::mem::take(&mut self.dirty);
        for slot in dirty.drain(..) {
            if let Some(connection) = self.slots[slot].as_mut() {
                connection.dirty = false;
                connection.outgoing.position = self.position;
                match connection.write() {
                    Ok(bytes) => self.status.bytes_out += bytes as u64,
                    Err(_) => self.mark_broken(slot),
                }
            }
        }
        self.dirty = dirty;
    }

    /// Blocks until something arrives, the event loop is woken, or the timeout expires.
    pub fn wait(&mut self, timeout: Duration) {
        self.sockets.wait(timeout);
    }

    /// Adds what has arrived to `inbound`, and runs the work that is due at `now_ms`. Call it after
    /// each [`Transport::wait`].
    pub fn receive(&mut self, now_ms: u64, inbound: &mut Vec<Inbound>) {
        self.handle_ready(inbound);
        self.tick(now_ms, inbound);
    }

    /// Whether a connection had more input than the last call of `receive` has read.
    pub fn has_backlog(&self) -> bool {
        !self.unread.is_empty()
    }

    fn handle_ready(&mut self, inbound: &mut Vec<Inbound>) {
        let mut ready = std::mem::take(&mut self.ready);
        self.sockets.take_ready(&mut ready);
        for event in ready.drain(..) {
            self.handle(event, inbound);
        }
        self.ready = ready;
    }

    fn handle(&mut self, event: SocketEvent, inbound: &mut Vec<Inbound>) {
        self.notice_new_credentials(inbound);
        let SocketEvent::Socket { slot, is_readable, is_writable, is_closed } = event else {
            self.accept_more = true;
            return self.accept_some();
        };
        let Some(connection) = self.slots.get_mut(slot).and_then(Option::as_mut) else { return };
        connection.read_closed |= is_closed;
        let is_stranger =
            connection.phase == ConnectionPhase::AwaitingHello && connection.is_securing();
        if matches!(connection.phase, ConnectionPhase::Connecting { .. }) {
            self.connected(slot, inbound);
        } else if is_writable {
            self.writable(slot, inbound);
        }
        if !is_readable && !is_closed {
            return;
        }
        if !is_stranger {
            self.read_round(slot, inbound);
        } else if !self.unread_handshakes.contains(&slot) {
            self.unread_handshakes.push_back(slot);
        }
    }

    /// Runs pending work: resumes unfinished read rounds, collects resolved names, dials peers, and
    /// closes silent connections. It is cheap when there is nothing to do.
    fn tick(&mut self, now_ms: u64, inbound: &mut Vec<Inbound>) {
        self.now_ms = self.now_ms.max(now_ms);
        self.renew_connections(inbound);
        for (slot, serial) in std::mem::take(&mut self.broken) {
            let current = self.slots[slot].as_ref().map(|connection| connection.serial);
            if current == Some(serial) {
                self.close(slot, "the connection broke".into(), inbound);
            }
        }
        for slot in std::mem::take(&mut self.unread) {
            let Some(connection) = self.slots[slot].as_mut() else { continue };
            if std::mem::take(&mut connection.unread) {
                self.read_round(slot, inbound);
            }
        }
        self.continue_handshakes(inbound);
        if self.accept_again_ms.is_some_and(|again_ms| again_ms <= self.now_ms) {
            self.accept_again_ms = None;
            self.accept_more = true;
        }
        if self.accept_more {
            self.accept_some();
        }
        while let Some((name, result)) = self.sockets.next_resolved() {
            self.resolved(&name, &result);
        }
        if self.now_ms >= self.next_timers_ms {
            self.check_timers(inbound);
        }
    }

    /// When to call `receive` next, on the clock passed to it. A time in the past means
    /// immediately.
    pub fn next_deadline_ms(&self) -> u64 {
        let has_work = !self.unread.is_empty() || !self.broken.is_empty() || self.accept_more;
        if has_work || !self.unread_handshakes.is_empty() {
            return self.now_ms;
        }
        self.next_timers_ms.min(self.accept_again_ms.unwrap_or(u64::MAX))
    }

    pub fn status(&self) -> TransportStatus {
        let listed = self.peers.iter().filter(|(_, peer)| peer.is_listed());
        let mut dial_errors: Vec<(NodeId, String)> =
            listed.filter_map(|(id, peer)| Some((*id, peer.why_unreachable(*id)?))).collect();
        dial_errors.sort();
        let connected_clients = self.connected_clients() as u64;
        TransportStatus { dial_errors, connected_clients, ..self.status.clone() }
    }

    /// The current round-trip time to each connected peer, where the system reports it.
    pub fn round_trips(&self) -> impl Iterator<Item = (NodeId, Duration)> + '_ {
        self.slots.iter().flatten().filter_map(|connection| match connection.phase {
            ConnectionPhase::Sending { peer } => {
                Some((peer.node_id, connection.socket.round_trip()?))
            }
            _ => None,
        })
    }

    /// Whether peers prove their node ids.
    fn authenticates(&self) -> bool {
        self.options.security.is_some() || self.sockets.authenticates()
    }

    /// How long a connection may be silent before it counts as lost.
    fn dead_after(&self) -> Duration {
        Duration::from_millis(self.options.idle_timeout_ms)
    }

    /// Registers a connection and gives it a slot.
    fn insert(&mut self, mut connection: Connection) -> std::io::Result<usize> {
        let slot = self.free_slots.pop().unwrap_or(self.slots.len());
        let registered = connection.socket.watch(slot);
        self.serial += 1;
        connection.serial = self.serial;
        if slot == self.slots.len() {
            self.slots.push(None);
        }
        if let Err(error) = registered {
            self.free_slots.push(slot);
            return Err(error);
        }
        self.slots[slot] = Some(Box::new(connection));
        self.next_timers_ms = 0;
        Ok(slot)
    }

    /// Removes a connection from its slot and deregisters it.
    fn remove(&mut self, slot: usize) -> Option<Box<Connection>> {
        let mut connection = self.slots[slot].take()?;
        connection.socket.unwatch();
        self.free_slots.push(slot);
        self.next_timers_ms = 0;
        Some(connection)
    }

    fn mark_broken(&mut self, slot: usize) {
        if let Some(connection) = self.slots[slot].as_ref() {
            self.broken.push((slot, connection.serial));
        }
    }

    /// Closes a connection, reports it, and schedules the next dial if this node had dialed it.
    fn close(&mut self, slot: usize, failure: ConnectionFailure, inbound: &mut Vec<Inbound>) {
        let Some(connection) = self.remove(slot) else { return };
        connection.shut_down();
        let why = &failure.why;
        tracing::debug!(remote = %connection.remote, phase = ?connection.phase, why, "closed");
        let was_ready = matches!(
            connection.phase,
            ConnectionPhase::Sending { .. } | ConnectionPhase::Ending { .. }
        );
        if let Some(node_id) = connection.phase.dialed()
            && (was_ready || connection.held.is_some())
        {
            self.status.connected_peers -= 1;
            inbound.push(Inbound::Disconnected { node_id });
            self.peers.entry(node_id).and_modify(|peer| peer.loss = ConnectionLoss::Unexplained);
        }
        if let ConnectionPhase::Receiving { peer } = connection.phase {
            self.unregister_inbound(peer.node_id, slot);
        }
        let peer = connection.phase.dialed().and_then(|node_id| self.peers.get_mut(&node_id));
        if let Some(peer) = peer.filter(|peer| peer.connection == Some(slot)) {
            peer.connection = None;
            peer.welcome = None;
            peer.dial_after(self.backoff.wait_ms(peer.failures));
        }
        if let ConnectionPhase::Connecting { dial, .. }
        | ConnectionPhase::AwaitingAnswer { dial, .. } = connection.phase
        {
            self.attempt_failed(dial, failure);
        }
    }

    fn unregister_inbound(&mut self, node_id: NodeId, slot: usize) {
        if self.receiving.get(&node_id) == Some(&slot) {
            self.receiving.remove(&node_id);
            self.change_peer(node_id, |peer| peer.advertised = None);
        }
    }
}
