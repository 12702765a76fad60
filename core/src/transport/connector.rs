//! Dials other nodes: for Raft's messages, snapshots, identities and `raftctl` alike.
//!
//! A *dial* tries its addresses in turn, and each socket address of a name, with the one at which
//! the node was last reached first. Each attempt has the handshake timeout, and any failure leads
//! to the next. The dial ends with the first handshake that succeeds. Otherwise its error is the
//! first refusal, since that says more than a silence.
//!
//! A thread's request waits longer, because it may share a slow link with running transfers. But
//! unlike a peer's dial, which nobody waits for, it also limits the lookup of a name.
//!
//! If the program has a connector, an attempt is one call to it, with the address as it is listed.
//! The call has the handshake timeout, and then the handshake has it again.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use super::connection::{Connection, ConnectionPhase, DialId};
use super::loopback::is_loopback;
use super::peer::{ConnectionLoss, Peer};
use super::{Inbound, SuppliedSocket, Transport};
use crate::options::address::parse;
use crate::os::lock::{Mutex, Signal};
use crate::os::stream::Stream;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;
use crate::types::message::PeerIdentity;
use crate::wire::handshake::HANDSHAKE_BYTES_MAX;
use crate::wire::{ConnectionIntent, Hello};

/// How often to check for resolved names. The resolver cannot wake the event loop.
const RESOLVED_POLL_MS: u64 = 10;
/// Limit on the names that are resolved at a time. Requests may exceed it by as many, so that the
/// endless lookups for dead peers do not delay them.
pub(super) const LOOKUPS_MAX: usize = 4;
/// Limit on the running calls to the program's connector for one node, including overdue ones.
/// Otherwise one peer for which it hangs would take all of its threads.
const CALLS_PER_NODE_MAX: usize = 4;
/// Limit on all running calls to the program's connector. Each has a thread.
pub const CONNECTOR_CALLS_MAX: usize = 64;

pub type CallId = u64;

/// A call to the program's connector.
#[derive(Debug)]
pub struct ConnectorCall {
    pub id: CallId,
    pub node_id: NodeId,
    pub address: String,
}

pub(super) struct RunningConnectorCall {
    node_id: NodeId,
    /// When the call began. It may outlast the membership of its node.
    was_listed: bool,
}

fn is_listed(peers: &BTreeMap<NodeId, Peer>, node_id: NodeId) -> bool {
    peers.get(&node_id).is_some_and(Peer::is_listed)
}

/// A thread's request for a blocking connection. The dial ends early if the request is dropped.
pub struct DialRequest {
    /// A node id of 0 and a nil incarnation accept any.
    expected: PeerIdentity,
    intent: ConnectionIntent,
    addresses: Vec<String>,
    result: Mutex<Option<Result<Dialed>>>,
    done: Signal,
    task: Mutex<Option<Waker>>,
}

/// A connection whose handshake is done, and the node that answered.
pub type Dialed = (Box<dyn Stream>, PeerIdentity);

impl DialRequest {
    /// `addresses` are tried after those at which the transport knows the node. But a question for
    /// the node's identity goes only to them.
    pub fn new(
        expected: PeerIdentity,
        intent: ConnectionIntent,
        addresses: Vec<String>,
    ) -> Arc<DialRequest> {
        Arc::new(DialRequest {
            expected,
            intent,
            addresses,
            result: Default::default(),
            done: Default::default(),
            task: Default::default(),
        })
    }

    /// Given when there is a result.
    pub fn done(&self) -> &Signal {
        &self.done
    }

    /// **Errors**: `AddressInvalid`; `Unreachable`; `ResourceExhausted`; `HandshakeRefused`, or
    /// another code with which the node refused.
    pub fn take_result(&self) -> Option<Result<Dialed>> {
        self.result.lock().take()
    }

    /// Like `take_result`, for a task.
    pub fn poll_result(&self, context: &Context<'_>) -> Poll<Result<Dialed>> {
        *self.task.lock() = Some(context.waker().clone());
        self.take_result().map_or(Poll::Pending, Poll::Ready)
    }

    /// The error for a caller that has stopped waiting.
    pub fn timed_out(&self) -> Error {
        ConnectionFailure::from("it did not answer in time")
            .into_error(&self.addresses.join(" or "))
    }

    fn finish(&self, result: Result<Dialed>) {
        *self.result.lock() = Some(result);
        self.done.give();
        let task = self.task.lock().take();
        if let Some(waker) = task {
            waker.wake();
        }
    }
}

/// Why a connection ended.
#[derive(Clone, Debug)]
pub(super) struct ConnectionFailure {
    code: Code,
    pub why: String,
    /// The socket address at which nothing listens, if that is the cause.
    refused_at: Option<SocketAddr>,
}

impl ConnectionFailure {
    pub fn new(code: Code, why: impl Into<String>) -> ConnectionFailure {
        ConnectionFailure { code, why: why.into(), refused_at: None }
    }

    pub fn refusal(why: impl Into<String>) -> ConnectionFailure {
        ConnectionFailure::new(Code::HandshakeRefused, why)
    }

    pub fn of_connect(remote: SocketAddr, error: &io::Error) -> ConnectionFailure {
        let what = format!("connecting to {remote} failed");
        let shortage = Error::of_shortage(&what, error).map(ConnectionFailure::from);
        shortage.unwrap_or_else(|| ConnectionFailure {
            refused_at: (error.kind() == io::ErrorKind::ConnectionRefused).then_some(remote),
            ..ConnectionFailure::new(Code::Unreachable, format!("{what}: {error}"))
        })
    }

    fn into_error(self, address: &str) -> Error {
        let ConnectionFailure { code, why, .. } = self;
        let message = match code {
            Code::Unreachable => format!("no node could be reached at {address}: {why}"),
            Code::AddressInvalid | Code::ResourceExhausted => why,
            _ => format!("the handshake with the node at {address} failed: {why}"),
        };
        Error::rejected(code, message)
    }
}

impl From<&str> for ConnectionFailure {
    fn from(why: &str) -> ConnectionFailure {
        ConnectionFailure::new(Code::Unreachable, why)
    }
}

impl From<Error> for ConnectionFailure {
    fn from(error: Error) -> ConnectionFailure {
        ConnectionFailure::new(error.code, error.message)
    }
}

pub(super) struct Dial {
    node_id: NodeId,
    /// `None` for the connection that carries the peer's messages.
    request: Option<Weak<DialRequest>>,
    /// The address that is being tried, and those of its socket addresses that are left.
    address: String,
    remotes: VecDeque<SocketAddr>,
    later_addresses: VecDeque<String>,
    tried: Vec<SocketAddr>,
    /// Those of them at which nothing listens.
    refused: Vec<SocketAddr>,
    stage: DialStage,
    /// When a request stops waiting for its current name. The timers set it.
    lookup_deadline_ms: Option<u64>,
    /// With the address at which it happened.
    failure: Option<(String, ConnectionFailure)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum DialStage {
    /// The resolver is busy with other names.
    AwaitingResolver,
    Resolving,
    /// The program's connector is to be called, or has been. The timers set the deadline.
    AwaitingConnector {
        call: Option<CallId>,
        deadline_ms: Option<u64>,
    },
    Connecting,
}

impl DialStage {
    fn awaits_name(self) -> bool {
        matches!(self, DialStage::AwaitingResolver | DialStage::Resolving)
    }
}

impl Dial {
    fn new(node_id: NodeId, request: Option<Weak<DialRequest>>, addresses: Vec<String>) -> Dial {
        Dial {
            node_id,
            request,
            address: String::new(),
            remotes: VecDeque::new(),
            later_addresses: addresses.into(),
            tried: Vec::new(),
            refused: Vec::new(),
            stage: DialStage::Connecting,
            lookup_deadline_ms: None,
            failure: None,
        }
    }

    fn note(&mut self, failure: ConnectionFailure) {
        self.refused.extend(failure.refused_at);
        if self.failure.as_ref().is_none_or(|(_, first)| first.code == Code::Unreachable) {
            self.failure = Some((self.address.clone(), failure));
        }
    }
}

impl Transport {
    /// Begins to dial for another thread.
    pub fn dial(&mut self, request: &Arc<DialRequest>) {
        let DialRequest { expected, intent, .. } = **request;
        let known = if intent != ConnectionIntent::Identity {
            self.peers.get(&expected.node_id)
        } else {
            None
        };
        // What the peer advertises is newer than its listed address, if it has moved.
        let advertised = known.and_then(Peer::connected);
        let mut addresses = Vec::from_iter(advertised.map(|it| it.address.clone()));
        addresses.extend(request.addresses.iter().cloned());
        addresses.dedup();
        let mut dial = Dial::new(expected.node_id, Some(Arc::downgrade(request)), addresses);
        let connected = known.and_then(|peer| Some((peer, self.slots[peer.connection?].as_ref()?)));
        if let Some((peer, connection)) = connected.filter(|(_, it)| !it.phase.is_handshake()) {
            let address = peer.dialed_address.clone();
            if self.options.has_connector {
                dial.later_addresses.retain(|later| *later != address);
                dial.later_addresses.push_front(address);
            } else {
                dial.address = address;
                dial.remotes = [connection.remote].into();
            }
        }
        let id = self.add_dial(dial);
        self.advance(id);
    }

    /// Begins to dial the connection that carries a peer's messages.
    pub(super) fn dial_peer(&mut self, node_id: NodeId) {
        let Some(address) = self.peers.get(&node_id).and_then(Peer::next_address).cloned() else {
            return;
        };
        let id = self.add_dial(Dial::new(node_id, None, vec![address.clone()]));
        if let Some(peer) = self.peers.get_mut(&node_id) {
            peer.dial = Some(id);
            peer.dialed_address = address;
        }
        self.advance(id);
    }

    /// Dials a peer again at the socket address that it is connected at. Returns the new slot.
    pub(super) fn dial_again(&mut self, node_id: NodeId, remote: SocketAddr) -> Option<usize> {
        let id = self.add_dial(Dial::new(node_id, None, Vec::new()));
        let slot = self.connect(id, node_id, remote).ok();
        match self.peers.get_mut(&node_id) {
            Some(peer) if slot.is_some() => {
                peer.dial = Some(id);
                peer.connection = slot;
            }
            _ => {
                self.dials.remove(&id);
            }
        }
        slot
    }

    /// Like `dial_again`, through the program's connector. `slot` has the connection that has
    /// ended. Returns whether a dial is in progress.
    pub(super) fn call_connector_again(&mut self, node_id: NodeId, slot: usize) -> bool {
        let peer = self.peers.get(&node_id).filter(|peer| peer.connection == Some(slot));
        let Some(peer) = peer else { return false };
        if peer.dial.is_none() {
            let id = self.add_dial(Dial::new(node_id, None, vec![peer.dialed_address.clone()]));
            self.peers.entry(node_id).and_modify(|peer| peer.dial = Some(id));
            self.advance(id);
        }
        true
    }

    fn add_dial(&mut self, dial: Dial) -> DialId {
        self.serial += 1;
        self.dials.insert(self.serial, dial);
        self.serial
    }

    /// Begins the next attempt of a dial, or fails it if none is left.
    fn advance(&mut self, id: DialId) {
        self.next_timers_ms = 0;
        while let Some(dial) = self.dials.get_mut(&id) {
            if let Some(remote) = dial.remotes.pop_front() {
                if !dial.tried.contains(&remote) && self.attempt(id, remote) {
                    return;
                }
                continue;
            }
            let Some(address) = dial.later_addresses.pop_front() else { return self.give_up(id) };
            dial.address = address;
            dial.stage = DialStage::Connecting;
            dial.lookup_deadline_ms = None;
            if self.options.has_connector {
                dial.stage = DialStage::AwaitingConnector { call: None, deadline_ms: None };
                return;
            }
            match parse(&dial.address) {
                Ok(Some(remote)) => dial.remotes.push_back(remote),
                Ok(None) => return self.resolve(id),
                Err(error) => dial.note(error.into()),
            }
        }
    }

    /// Returns whether a socket is connecting.
    fn attempt(&mut self, id: DialId, remote: SocketAddr) -> bool {
        let Some(node_id) = self.dials.get(&id).map(|dial| dial.node_id) else { return false };
        let connecting = self.connect(id, node_id, remote);
        let Some(dial) = self.dials.get_mut(&id) else { return false };
        dial.tried.push(remote);
        if let Some(peer) = self.peers.get_mut(&node_id) {
            peer.is_remote = !dial.tried.iter().chain(&dial.remotes).any(is_loopback);
        }
        match (&connecting, self.peers.get_mut(&node_id)) {
            (Ok(slot), Some(peer)) if peer.dial == Some(id) => peer.connection = Some(*slot),
            (Ok(_), _) => {}
            (Err(error), _) => dial.note(ConnectionFailure::of_connect(remote, error)),
        }
        connecting.is_ok()
    }

    fn connect(&mut self, id: DialId, node_id: NodeId, remote: SocketAddr) -> io::Result<usize> {
        let socket = self.sockets.connect(remote)?;
        let phase = ConnectionPhase::Connecting { node_id, dial: id };
        self.insert(Connection::new(socket, remote, phase, HANDSHAKE_BYTES_MAX))
    }

    /// Dials share the lookup of a name, so that a name server that hangs costs one thread.
    fn resolve(&mut self, id: DialId) {
        let Some(dial) = self.dials.get_mut(&id) else { return };
        let lookups_max = LOOKUPS_MAX * if dial.request.is_some() { 2 } else { 1 };
        if self.resolving.len() < lookups_max && self.resolving.insert(dial.address.clone()) {
            self.sockets.resolve(&dial.address);
        }
        let is_begun = self.resolving.contains(&dial.address);
        dial.stage = if is_begun { DialStage::Resolving } else { DialStage::AwaitingResolver };
    }

    /// The time limit for one attempt of a dial.
    pub(super) fn attempt_timeout_ms(&self, id: DialId) -> u64 {
        if self.dials.get(&id).is_some_and(|dial| dial.request.is_some()) {
            self.options.handshake_timeout_ms * 5 / 2
        } else {
            self.options.handshake_timeout_ms
        }
    }

    fn dials_where(&self, is_wanted: impl Fn(&Dial) -> bool) -> Vec<DialId> {
        self.dials.iter().filter(|(_, dial)| is_wanted(dial)).map(|(id, _)| *id).collect()
    }

    pub(super) fn resolved(&mut self, name: &str, result: &Result<Vec<SocketAddr>>) {
        self.resolving.remove(name);
        for id in self.dials_where(|dial| dial.stage.awaits_name() && dial.address == name) {
            let Some(dial) = self.dials.get_mut(&id) else { continue };
            dial.stage = DialStage::Connecting;
            match result.clone() {
                Ok(mut remotes) => {
                    let reached = self.peers.get(&dial.node_id).and_then(|peer| peer.reached_at);
                    remotes.sort_by_key(|remote| Some(*remote) != reached);
                    dial.remotes = remotes.into();
                }
                Err(error) => dial.note(error.into()),
            }
            self.advance(id);
        }
    }

    /// Drops abandoned dials, and begins the lookups that had to wait. Returns when to check again.
    pub(super) fn check_dials(&mut self) -> u64 {
        self.dials.retain(|_, dial| dial.request.as_ref().is_none_or(|it| it.strong_count() > 0));
        for id in self.dials_where(|dial| dial.stage == DialStage::AwaitingResolver) {
            self.resolve(id);
        }
        for id in self.dials_where(|dial| dial.stage.awaits_name() && dial.request.is_some()) {
            let timeout_ms = self.attempt_timeout_ms(id);
            let Some(dial) = self.dials.get_mut(&id) else { continue };
            if *dial.lookup_deadline_ms.get_or_insert(self.now_ms + timeout_ms) <= self.now_ms {
                let why = format!("its name was not resolved within {timeout_ms} ms");
                self.attempt_failed(id, why.as_str().into());
            }
        }
        let awaits_name = self.dials.values().any(|dial| dial.stage.awaits_name());
        if awaits_name { self.now_ms + RESOLVED_POLL_MS } else { u64::MAX }
    }

    /// Begins the calls to the program's connector that have room, and fails the attempts that are
    /// overdue. Returns when to check again.
    pub(super) fn check_connector_calls(&mut self, inbound: &mut Vec<Inbound>) -> u64 {
        let timeout_ms = self.options.handshake_timeout_ms;
        let mut next_ms = u64::MAX;
        for id in self.dials_where(|dial| matches!(dial.stage, DialStage::AwaitingConnector { .. }))
        {
            let Some(room) = self.dials.get(&id).map(|it| self.check_room_for_call(it)) else {
                continue;
            };
            let Some(dial) = self.dials.get_mut(&id) else { continue };
            let DialStage::AwaitingConnector { call, deadline_ms } = &mut dial.stage else {
                continue;
            };
            let node_id = dial.node_id;
            let deadline_ms = *deadline_ms.get_or_insert(self.now_ms + timeout_ms);
            if deadline_ms <= self.now_ms {
                let why = match (call, room) {
                    (None, Err(calls)) => {
                        format!("the connector has not returned from {calls}; give it a timeout")
                    }
                    _ => format!("the connector did not return within {timeout_ms} ms"),
                };
                self.attempt_failed(id, why.as_str().into());
                continue;
            }
            if call.is_none() && room.is_ok() {
                self.serial += 1;
                *call = Some(self.serial);
                let was_listed = is_listed(&self.peers, node_id);
                self.connector_calls
                    .insert(self.serial, RunningConnectorCall { node_id, was_listed });
                let address = dial.address.clone();
                inbound.push(Inbound::Connect(ConnectorCall { id: self.serial, node_id, address }));
            }
            next_ms = next_ms.min(deadline_ms);
        }
        next_ms
    }

    /// Hung calls must not keep another node from being dialed. So further calls for one node leave
    /// half of the room, and unlisted nodes get a quarter. These include the members that a lagging
    /// replica does not know yet. **Errors**: the running calls that leave no room.
    fn check_room_for_call(&self, dial: &Dial) -> std::result::Result<(), String> {
        let calls = || self.connector_calls.values();
        let all = self.connector_calls.len();
        let own = calls().filter(|call| call.node_id == dial.node_id).count();
        let unlisted = calls().filter(|call| !call.was_listed).count();
        let all_max = if own == 0 { CONNECTOR_CALLS_MAX } else { CONNECTOR_CALLS_MAX / 2 };
        let unlisted_max = if is_listed(&self.peers, dial.node_id) {
            usize::MAX
        } else if dial.request.is_some() {
            all_max / 2
        } else {
            all_max / 4
        };
        if own >= CALLS_PER_NODE_MAX {
            Err(format!("{own} earlier calls for this node"))
        } else if all >= all_max {
            Err(format!("{all} earlier calls for this and other nodes"))
        } else if unlisted >= unlisted_max {
            Err(format!("{unlisted} earlier calls for nodes that are not members"))
        } else {
            Ok(())
        }
    }

    /// Continues the dial that waits for this call. If none does any more, the socket is closed.
    pub fn connector_returned(&mut self, call: CallId, socket: Result<SuppliedSocket>) {
        self.connector_calls.remove(&call);
        self.next_timers_ms = 0;
        let waiting = self.dials.iter_mut().find(|(_, dial)| {
            matches!(dial.stage, DialStage::AwaitingConnector { call: Some(it), .. } if it == call)
        });
        let Some((&id, dial)) = waiting else { return };
        dial.stage = DialStage::Connecting;
        let node_id = dial.node_id;
        let adopted = socket.map_err(|error| error.message).and_then(|socket| {
            let remote = socket.remote();
            let phase = ConnectionPhase::Connecting { node_id, dial: id };
            let socket = self.sockets.adopt(socket);
            socket
                .and_then(|it| self.insert(Connection::new(it, remote, phase, HANDSHAKE_BYTES_MAX)))
                .map(|slot| (slot, remote))
                .map_err(|error| format!("the connector's socket cannot be used: {error}"))
        });
        let (slot, remote) = match adopted {
            Ok(adopted) => adopted,
            Err(why) => return self.attempt_failed(id, why.as_str().into()),
        };
        if let Some(dial) = self.dials.get_mut(&id) {
            dial.tried.push(remote);
        }
        let peer = self.peers.get_mut(&node_id).filter(|peer| peer.dial == Some(id));
        if let Some(ended) = peer.and_then(|peer| peer.connection.replace(slot)) {
            self.replace_connection(ended, slot);
        }
    }

    /// The connection of an attempt was closed before its handshake was done.
    pub(super) fn attempt_failed(&mut self, id: DialId, failure: ConnectionFailure) {
        if let Some(dial) = self.dials.get_mut(&id) {
            dial.note(failure);
            self.advance(id);
        }
    }

    fn give_up(&mut self, id: DialId) {
        let Some(Dial { node_id, request, failure, tried, refused, .. }) = self.dials.remove(&id)
        else {
            return;
        };
        let (address, failure) =
            failure.unwrap_or_else(|| ("any address".to_string(), "none is known".into()));
        if let Some(request) = request {
            return request.upgrade().map_or((), |it| it.finish(Err(failure.into_error(&address))));
        }
        let why = failure.why;
        let is_local = tried.is_empty() || failure.code == Code::ResourceExhausted;
        if is_local && self.log_limit.allows(self.now_ms, &format!("dialing {node_id}: {why}")) {
            tracing::info!(peer = node_id, why, "cannot dial a peer");
        }
        if let Some(peer) = self.peers.get_mut(&node_id) {
            peer.dial_after(self.backoff.wait_ms(peer.failures));
            peer.dial_failed(why);
            if peer.loss != ConnectionLoss::None {
                let is_refused = peer.reached_at.is_some_and(|it| refused.contains(&it));
                peer.loss =
                    if is_refused { ConnectionLoss::Refused } else { ConnectionLoss::Unexplained };
            }
            // A connection that has waited to be replaced: see `call_connector_again`.
            if let Some(ended) = peer.connection.take_if(|_| self.options.has_connector) {
                self.mark_broken(ended);
            }
        }
    }

    /// Whom a dial wants, and what for. `None` if it was abandoned.
    pub(super) fn purpose_of(&self, id: DialId) -> Option<DialPurpose> {
        let dial = self.dials.get(&id)?;
        match &dial.request {
            Some(request) => {
                request.upgrade().map(|it| DialPurpose::Request(it.intent, it.expected))
            }
            None => {
                let incarnation = self.peers.get(&dial.node_id)?.expected_incarnation();
                Some(DialPurpose::Messages(PeerIdentity { node_id: dial.node_id, incarnation }))
            }
        }
    }

    /// Passes the connection of a dial to the thread that has asked for it.
    pub(super) fn finish_request(&mut self, id: DialId, dialed: Dialed) {
        let request = self.dials.remove(&id).and_then(|dial| dial.request?.upgrade());
        if let Some(request) = request {
            request.finish(Ok(dialed));
        }
    }

    /// Handles an event of a socket that is connecting. Once it is connected, our hello is sent.
    pub(super) fn connected(&mut self, slot: usize, inbound: &mut Vec<Inbound>) {
        if let Err(failure) = self.send_hello(slot) {
            self.close(slot, failure, inbound);
        }
    }

    /// `None` if the dial was abandoned.
    pub(super) fn hello_for(&self, dial: DialId) -> Option<Hello> {
        let (intent, expected, dials_back) = match self.purpose_of(dial)? {
            DialPurpose::Messages(peer) => {
                (ConnectionIntent::Messages, peer, self.dials_back(peer.node_id))
            }
            DialPurpose::Request(intent, expected) => (intent, expected, false),
        };
        Some(Hello { dials_back, ..Hello::new(self.peer_info(), intent, expected) })
    }

    fn send_hello(&mut self, slot: usize) -> std::result::Result<(), ConnectionFailure> {
        let phase = self.slots[slot].as_ref().map(|connection| connection.phase);
        let Some(ConnectionPhase::Connecting { node_id, dial }) = phase else { return Ok(()) };
        let hello = self.hello_for(dial).ok_or(ABANDONED)?;
        let dead_after = self.dead_after();
        let Some(connection) = self.slots[slot].as_mut() else { return Ok(()) };
        let remote = connection.remote;
        let failed = |error| ConnectionFailure::of_connect(remote, &error);
        if !connection.socket.is_connected().map_err(failed)? {
            return Ok(());
        }
        connection.phase = ConnectionPhase::AwaitingAnswer { node_id, dial };
        if let Some(security) = &self.options.security {
            // Read the generation first: if the credentials change in between, the session counts
            // as stale.
            let generation = security.generation();
            let session =
                security.dialed().map_err(|error| ConnectionFailure::refusal(error.to_string()))?;
            connection.begin_session(session, generation);
        }
        connection.outgoing.push_frame(hello.encode());
        connection.dials_back = hello.dials_back;
        connection.known_when_asked = Some(self.rollback.positions_of(node_id));
        connection.socket.configure(dead_after).map_err(failed)?;
        self.status.bytes_out += connection.write().map_err(failed)? as u64;
        Ok(())
    }
}

/// With the node that is expected.
pub(super) enum DialPurpose {
    Messages(PeerIdentity),
    Request(ConnectionIntent, PeerIdentity),
}

pub(super) const ABANDONED: &str = "the peer is no longer wanted at this address";
