//! The connections of one node's event loop. This replaces the sockets of the real transport.
//!
//! Each node dials every peer, and sends on the connection that it dialed. A node that dials
//! without being listed is an unlisted peer, and is dialed back; the real transport explains why.
//! The encoding of handshakes and messages, the checks at both ends, and the tracking of a peer's
//! directory are production code.

use std::collections::BTreeMap;
use std::time::Duration;

use libraft::chain::Chain;
use libraft::directory::Identity;
use libraft::error::Code;
use libraft::ids::{NodeId, Uuid, FEATURE_LEVEL};
use libraft::log::Lsn;
use libraft::replica::{Envelope, PeerIdentity, PeerMessage};
use libraft::runtime::Network;
use libraft::transport::{ConnectedOpening, Inbound, Refuser, RollbackDetector, TransportStatus};
use libraft::wire::handshake::{check_proof, decode_answer, wrong_incarnation};
use libraft::wire::{frame, message, Frame, FrameKind, Hello, Intent, PeerInfo, Refuse, WireError};
use raft::eraftpb::{EntryType, Message, MessageType};

use super::{address, node_at, parse, Arrival, ConnectionId, PipeEnd};
use crate::event::MS;
use crate::hub::{Core, NodeRun};
use crate::observation::{Observation, Violation};

/// The backoff between dials doubles, from the minimum to the maximum.
const WAIT_MIN_MS: u64 = 50;
const WAIT_MAX_MS: u64 = 1_000;

/// Once in this many connections, another node replays the hello as its own.
const REPLAYED_EVERY: ConnectionId = 8;

/// See the module.
pub struct Endpoint {
    run: NodeRun,
    own: PeerInfo,
    peers: BTreeMap<NodeId, Peer>,
    /// Connections on which others send to this node, with the newest opening of their directory.
    receiving: BTreeMap<ConnectionId, (PeerIdentity, ConnectedOpening)>,
    rollback: RollbackDetector,
    /// The journal is durable up to this position.
    position: Lsn,
    now_ms: u64,
    status: TransportStatus,
    /// Disconnected peers that have not been reported to the event loop yet.
    lost: Vec<NodeId>,
}

#[derive(Default)]
struct Peer {
    /// As listed: incarnations (nil for any) and addresses.
    listed: Vec<(Uuid, String)>,
    /// The identity and address that the peer reported on the connection that it dialed.
    advertised: Option<(Uuid, String, ConnectionId)>,
    connection: Option<ConnectionId>,
    /// The node that answered there.
    open: Option<PeerIdentity>,
    /// The peer's welcome on that connection, until it is passed to the rollback detector.
    welcome: Option<(ConnectionId, PeerInfo)>,
    /// The address that was last dialed.
    dialed: String,
    /// The node's last known incarnation and address.
    met: Option<(Uuid, String)>,
    failures: u32,
    dial_ms: u64,
}

impl Peer {
    fn lists(&self, incarnation: Uuid) -> bool {
        self.listed.iter().any(|(known, _)| known.is_nil() || *known == incarnation)
    }

    fn unlisted(&self) -> Option<Uuid> {
        let advertised = self.advertised.as_ref().map(|(incarnation, ..)| *incarnation);
        advertised.filter(|incarnation| !self.lists(*incarnation))
    }

    fn may_be(&self, incarnation: Uuid) -> bool {
        self.unlisted().map_or_else(|| self.lists(incarnation), |unlisted| unlisted == incarnation)
    }

    /// The address to dial, and the incarnation to expect there (nil for any).
    fn target(&self) -> Option<(&str, Uuid)> {
        if let Some((incarnation, address, _)) = &self.advertised {
            if self.unlisted().is_some() {
                return Some((address, *incarnation));
            }
        }
        let at = self.failures as usize % self.listed.len().max(1);
        let (_, address) = self.listed.get(at)?;
        let expected = if let [(only, _)] = self.listed[..] { only } else { Uuid::NIL };
        Some((address, expected))
    }
}

impl Endpoint {
    pub fn new(run: NodeRun, known: &Identity, frame_bytes_max: usize) -> Endpoint {
        let identity = PeerIdentity { node_id: known.node_id, incarnation: known.incarnation };
        let own = PeerInfo {
            cluster: known.cluster.clone(),
            identity,
            openings: known.openings.clone(),
            receipt: None,
            feature_level: FEATURE_LEVEL,
            advertised_address: address(run.node),
            frame_bytes_max,
        };
        Endpoint {
            run,
            own,
            peers: BTreeMap::new(),
            receiving: BTreeMap::new(),
            rollback: RollbackDetector::default(),
            position: 0,
            now_ms: 0,
            status: TransportStatus::default(),
            lost: Vec::new(),
        }
    }

    fn core(&self) -> std::sync::MutexGuard<'_, Core> {
        self.run.hub.core()
    }

    fn arrived(&mut self, arrival: Arrival, inbound: &mut Vec<Inbound>) -> Result<(), WireError> {
        match arrival {
            Arrival::Hello { connection, bytes } => {
                let hello = Hello::decode(&parse(&bytes)?)?;
                self.hello(connection, &hello, inbound);
            }
            Arrival::Answer { connection, bytes } => {
                let answer = decode_answer(&parse(&bytes)?)?;
                let sender = |(_, peer): &(&NodeId, &Peer)| peer.connection == Some(connection);
                let node_id = self.peers.iter().find(sender).map(|(node_id, _)| *node_id);
                let Some(node_id) = node_id else {
                    self.core().close(connection, MS);
                    return Ok(());
                };
                if let Err(refuse) = &answer {
                    let refuser = self.refuser(node_id);
                    if refuse.code == Code::WrongIdentity && refuser.is_at_listed_address {
                        self.on_rollback_reported();
                    }
                    let mark = refuser.verdict(refuse);
                    inbound.extend(mark.map(|mark| Inbound::Marked { mark }));
                }
                let welcome = answer.and_then(|welcome| self.check(node_id, welcome));
                self.answered(node_id, welcome, inbound);
            }
            Arrival::Frame { connection, bytes } => {
                self.frame(connection, &parse(&bytes)?, inbound)?;
            }
            Arrival::Closed { connection } => self.closed(connection, inbound),
        }
        Ok(())
    }

    fn frame(
        &mut self,
        connection: ConnectionId,
        frame: &Frame,
        inbound: &mut Vec<Inbound>,
    ) -> Result<(), WireError> {
        let is_ping = frame.kind == FrameKind::Ping;
        let Some((peer, opening)) = self.receiving.get_mut(&connection) else {
            // This is a connection that we dialed, and the peer asks whether we are alive.
            if is_ping {
                self.core().send(connection, frame::encode(FrameKind::Ping, &frame.body), true);
            }
            return Ok(());
        };
        if is_ping {
            opening.heard(&frame.body);
            return Ok(());
        }
        let peer = *peer;
        self.rollback.heard(peer, opening.number(), frame.position);
        self.core().net.heard(connection, frame.position);
        message::decode_frame(frame, |envelope| inbound.push(Inbound::Message { peer, envelope }))
    }

    /// Handles a peer's hello.
    fn hello(&mut self, connection: ConnectionId, hello: &Hello, inbound: &mut Vec<Inbound>) {
        let peer = hello.peer_info.identity;
        let proven = self.core().net.connections.get(&connection).map(|known| known.proven);
        let proof = check_proof(proven, peer.node_id);
        let welcome = proof.and_then(|()| hello.answer(&self.own)).and_then(|welcome| {
            self.admit(hello)?;
            Ok(welcome)
        });
        let welcome = match welcome {
            Ok(welcome) => welcome,
            Err(refuse) => {
                self.status.refused_connections += 1;
                self.run.hub.count("handshakes refused");
                self.run.hub.note(|| format!("refused: {}", refuse.sentence));
                let mut core = self.run.hub.core();
                core.answer(connection, refuse.encode());
                return;
            }
        };
        if proven != Some(peer.node_id) {
            let what = format!("node {proven:?} is believed to be node {}", peer.node_id);
            self.run.hub.break_rule(Violation { rule: "proof", what });
        }
        let mut core = self.run.hub.core();
        core.answer(connection, welcome.encode());
        let pipe = core.net.connections.get(&connection).and_then(|known| known.pipe);
        drop(core);
        match (hello.intent, pipe) {
            (Intent::Snapshot, Some(pipe)) => {
                let stream = Box::new(PipeEnd::new(self.run.clone(), pipe, 1));
                inbound.push(Inbound::Snapshot { peer, stream });
            }
            (Intent::Messages, _) => {
                if let Some(older) = self.connected(peer) {
                    self.core().close(older, MS);
                }
                let opening = ConnectedOpening::of(&hello.peer_info);
                self.receiving.insert(connection, (peer, opening));
                let advertised = &hello.peer_info.advertised_address;
                let known = self.peers.entry(peer.node_id).or_default();
                known.advertised = Some((peer.incarnation, advertised.clone(), connection));
                if known.connection.is_none() {
                    known.dial_ms = 0;
                }
                self.drop_unwanted(peer.node_id);
            }
            _ => {}
        }
    }

    fn admit(&mut self, hello: &Hello) -> Result<(), Refuse> {
        let identity = hello.peer_info.identity;
        let other = self.peers.get(&identity.node_id);
        let other =
            other.filter(|peer| !peer.listed.is_empty() && !peer.lists(identity.incarnation));
        if let Some(peer) = other {
            let listed = |told: &Uuid| peer.lists(*told);
            if peer.advertised.as_ref().map(|(incarnation, ..)| incarnation).is_some_and(listed) {
                return Err(wrong_incarnation(identity, peer.listed[0].0));
            }
        }
        self.rollback.check(&hello.peer_info)?;
        let connected = self.connected(identity).filter(|_| hello.intent == Intent::Messages);
        let Some(connection) = connected else { return Ok(()) };
        let ask = |question| self.core().ask(connection, question);
        let (_, opening) = &self.receiving[&connection];
        opening.check_displacement(&hello.peer_info, &connection, ask)
    }

    /// The newest connection on which a peer sends to us.
    fn connected(&self, peer: PeerIdentity) -> Option<ConnectionId> {
        let mut from_it = self.receiving.iter().filter(|(_, (from, _))| *from == peer);
        from_it.next_back().map(|(connection, _)| *connection)
    }

    fn check(
        &mut self,
        node_id: NodeId,
        welcome: libraft::wire::Welcome,
    ) -> Result<PeerIdentity, Refuse> {
        let Some(peer) = self.peers.get(&node_id) else {
            return Err(Refuse::new(Code::Closed, String::new()));
        };
        let incarnation = peer.target().map_or(Uuid::NIL, |(_, expected)| expected);
        welcome.check(&self.own, PeerIdentity { node_id, incarnation })?;
        let actual = welcome.peer_info.identity;
        if !peer.may_be(actual.incarnation) {
            return Err(wrong_incarnation(actual, incarnation));
        }
        self.rollback.check(&welcome.peer_info)?;
        let peer_connection = peer.connection;
        self.peers.entry(node_id).or_default().welcome =
            peer_connection.map(|on| (on, welcome.peer_info));
        self.track_opening(node_id);
        Ok(actual)
    }

    /// Gives the rollback detector the opening that a peer has named in its welcome, once
    /// the peer is listed.
    fn track_opening(&mut self, node_id: NodeId) {
        let Some(peer) = self.peers.get_mut(&node_id) else { return };
        let is_due = |(on, info): &(ConnectionId, PeerInfo)| {
            peer.connection == Some(*on) && peer.lists(info.identity.incarnation)
        };
        let is_due = peer.welcome.as_ref().is_some_and(is_due);
        if let Some((connection, info)) = peer.welcome.take_if(|_| is_due) {
            self.rollback.met(&info);
            self.core().net.met(connection);
        }
    }

    /// A message without its commit index, as if the leader had not received the acknowledgements
    /// yet. A configuration entry keeps it, because a leader proposes one only after committing
    /// the previous one.
    fn with_late_commit(&self, to: NodeId, envelope: &Envelope) -> Option<Envelope> {
        let PeerMessage::Raft(message) = &envelope.body else { return None };
        let kinds = [MessageType::MsgHeartbeat, MessageType::MsgAppend];
        let core = self.core();
        let is_late =
            core.net.late_commits.get(&(to as usize - 1)).is_some_and(|end| core.now < *end)
                && kinds.contains(&message.get_msg_type())
                && message.entries.iter().all(|entry| entry.entry_type == EntryType::EntryNormal);
        is_late.then(|| Envelope {
            body: PeerMessage::Raft(Message { commit: 0, ..message.clone() }),
            ..envelope.clone()
        })
    }

    fn observe_message(&self, envelope: &Envelope) {
        let PeerMessage::Raft(message) = &envelope.body else { return };
        let (place, group_id, to) = (self.run.place, envelope.group_id, envelope.to);
        if message.get_msg_type() == MessageType::MsgHeartbeat && !message.context.is_empty() {
            let (term, context) = (message.term, message.context.clone());
            let told = Observation::ConfirmsRead { place, group_id, term, to, context };
            self.run.observe(move |see| see(&told));
        } else if message.get_msg_type() == MessageType::MsgRequestVoteResponse && !message.reject {
            let told = Observation::GrantsVote { place, group_id, term: message.term, to };
            self.run.observe(move |see| see(&told));
        } else if message.get_msg_type() == MessageType::MsgRequestVote
            && message.context == raft::CAMPAIGN_TRANSFER
        {
            let told = Observation::TakesOver { place, group_id, term: message.term };
            self.run.observe(move |see| see(&told));
        }
    }

    /// From now on the node must not vote, unless it cannot write the mark to its disk.
    fn on_rollback_reported(&self) {
        let (mut core, place) = (self.core(), self.run.place);
        if !core.nodes[self.run.node].may_lose_blocks {
            core.counters.count("nodes told of their rollback");
            core.net.witnesses.remove(&self.run.node);
            drop(core);
            self.run.observe(move |see| see(&Observation::ToldOfRollback { place }));
        }
    }

    /// Identifies the node that refused a hello. The node at an address authenticates with the id
    /// that belongs to the address.
    fn refuser(&self, node_id: NodeId) -> Refuser {
        let peer = &self.peers[&node_id];
        Refuser {
            node_id,
            is_at_listed_address: peer.listed.iter().any(|(_, listed)| *listed == peer.dialed),
            is_proven: peer.dialed == address(node_id as usize - 1),
        }
    }

    fn answered(
        &mut self,
        node_id: NodeId,
        welcome: Result<PeerIdentity, Refuse>,
        inbound: &mut Vec<Inbound>,
    ) {
        let Some(peer) = self.peers.get_mut(&node_id) else { return };
        match welcome {
            Ok(actual) => {
                (peer.open, peer.failures) = (Some(actual), 0);
                peer.met = Some((actual.incarnation, peer.dialed.clone()));
                self.status.connected_peers += 1;
                inbound.push(Inbound::Connected { peer: actual });
            }
            Err(refuse) => {
                self.status.refused_connections += 1;
                self.run.hub.note(|| format!("refused an answer: {}", refuse.sentence));
                self.run.hub.count("handshakes refused");
                if !refuse.incarnation.is_nil() {
                    peer.met = Some((refuse.incarnation, peer.dialed.clone()));
                }
                self.disconnect(node_id);
            }
        }
    }

    /// Handles a closed connection.
    fn closed(&mut self, connection: ConnectionId, inbound: &mut Vec<Inbound>) {
        if let Some((peer, _)) = self.receiving.remove(&connection) {
            let known = self.peers.entry(peer.node_id).or_default();
            known.advertised.take_if(|(.., dialed_on)| *dialed_on == connection);
            self.drop_unwanted(peer.node_id);
        }
        let dialed = self.peers.iter().find(|(_, peer)| peer.connection == Some(connection));
        if let Some(node_id) = dialed.map(|(node_id, _)| *node_id) {
            self.disconnect(node_id);
        }
        self.report_lost(inbound);
    }

    /// Closes the connection to a peer. It is redialed later.
    fn disconnect(&mut self, node_id: NodeId) {
        let now_ms = self.now_ms;
        let Some(peer) = self.peers.get_mut(&node_id) else { return };
        let connection = peer.connection.take();
        if peer.open.take().is_some() {
            self.status.connected_peers -= 1;
            self.lost.push(node_id);
        } else {
            peer.failures += 1;
        }
        let full_ms = (WAIT_MIN_MS << peer.failures.min(10)).min(WAIT_MAX_MS);
        let mut core = self.run.hub.core();
        peer.dial_ms = now_ms + full_ms / 2 + core.random.below(full_ms / 2 + 1);
        if let Some(connection) = connection {
            core.close(connection, MS);
        }
    }

    fn report_lost(&mut self, inbound: &mut Vec<Inbound>) {
        let lost = self.lost.drain(..);
        inbound.extend(lost.map(|node_id| Inbound::Disconnected { node_id }));
    }

    /// Ends the connection to a peer that is no longer wanted, and forgets peers that are neither
    /// listed nor connected to us.
    fn drop_unwanted(&mut self, node_id: NodeId) {
        let Some(peer) = self.peers.get(&node_id) else { return };
        if peer.open.is_some_and(|open| !peer.may_be(open.incarnation)) {
            self.disconnect(node_id);
        }
        let Some(peer) = self.peers.get(&node_id) else { return };
        if peer.listed.is_empty() && peer.advertised.is_none() {
            self.disconnect(node_id);
            self.peers.remove(&node_id);
        }
    }

    fn dial_due_peers(&mut self) {
        for (node_id, peer) in &mut self.peers {
            if peer.connection.is_some() || peer.dial_ms > self.now_ms {
                continue;
            }
            let Some((address, incarnation)) = peer.target() else { continue };
            let dialed = address.to_string();
            let expected = PeerIdentity { node_id: *node_id, incarnation };
            let hello = Hello::new(self.own.clone(), Intent::Messages, expected).encode();
            let mut core = self.run.hub.core();
            let nodes = core.nodes.len();
            let Some(to) = node_at(address, nodes) else { continue };
            let from = (self.run.node, self.run.id);
            let connection = core.connect(self.own.identity.node_id, from, to, &hello, None);
            peer.dialed = dialed;
            peer.connection = Some(connection);
            if connection % REPLAYED_EVERY == 0 {
                core.replay(from.0, to, &hello);
            }
        }
    }
}

impl Core {
    /// Dials on behalf of a task, and keeps the answer for it.
    pub fn dial(
        &mut self,
        own: &PeerInfo,
        run: &NodeRun,
        to: usize,
        hello: &[u8],
        pipe: u64,
    ) -> ConnectionId {
        self.connect(own.identity.node_id, (run.node, run.id), to, hello, Some(pipe))
    }
}

impl Network for Endpoint {
    /// Does nothing: the world runs the event loop when something has happened.
    fn wait(&mut self, _timeout: Duration) {}

    fn receive(&mut self, now_ms: u64, inbound: &mut Vec<Inbound>) {
        self.now_ms = now_ms;
        self.report_lost(inbound);
        let arrived = std::mem::take(&mut self.core().net.arrived[self.run.node]);
        for arrival in arrived {
            if self.arrived(arrival, inbound).is_err() {
                self.status.refused_frames += 1;
                self.run.hub.count("frames refused");
            }
        }
        self.report_lost(inbound);
        self.dial_due_peers();
    }

    fn next_deadline_ms(&self) -> u64 {
        if !self.core().net.arrived[self.run.node].is_empty() {
            return 0;
        }
        let waiting = self.peers.values().filter(|peer| peer.connection.is_none());
        waiting.map(|peer| peer.dial_ms).min().unwrap_or(u64::MAX)
    }

    fn send(&mut self, to: NodeId, envelope: &Envelope) -> bool {
        let Some(peer) = self.peers.get(&to) else { return false };
        let (Some(connection), Some(_)) = (peer.connection, peer.open) else { return false };
        let late = self.with_late_commit(to, envelope);
        let envelope = late.as_ref().unwrap_or(envelope);
        let Ok(piece) = message::next_piece(envelope, 0, self.own.frame_bytes_max) else {
            return false;
        };
        let mut bytes = Chain::default();
        frame::begin(&mut bytes);
        if message::encode(envelope, piece, &mut bytes).is_err() {
            return false;
        }
        frame::seal(&mut bytes, FrameKind::Messages, self.position);
        // A forwarded proposal is not a Raft message. It relies on the connection not to
        // deliver anything twice.
        let may_double = !matches!(envelope.body, PeerMessage::Propose { .. });
        self.observe_message(envelope);
        self.core().watch_message(self.run.node, to, envelope);
        self.core().send(connection, bytes.flat().into_owned(), may_double)
    }

    fn flush(&mut self) {}

    fn set_peers(&mut self, peers: &[(PeerIdentity, String)]) {
        self.peers.values_mut().for_each(|peer| peer.listed.clear());
        for (identity, address) in peers {
            if identity.node_id != self.own.identity.node_id {
                let listed = &mut self.peers.entry(identity.node_id).or_default().listed;
                listed.push((identity.incarnation, address.clone()));
            }
        }
        let all: Vec<NodeId> = self.peers.keys().copied().collect();
        for node_id in all {
            self.drop_unwanted(node_id);
            self.track_opening(node_id);
        }
    }

    fn advertised_address(&self, peer: PeerIdentity) -> Option<&str> {
        let (incarnation, address, _) = self.peers.get(&peer.node_id)?.advertised.as_ref()?;
        (*incarnation == peer.incarnation).then_some(address)
    }

    /// Every simulated node authenticates its identity.
    fn proven(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        let (incarnation, address) = self.peers.get(&node_id)?.met.as_ref()?;
        Some((*incarnation, address))
    }

    fn set_position(&mut self, lsn: Lsn) {
        self.position = lsn;
    }

    fn restore_peer_records(&mut self, memory: &[u8]) {
        self.rollback.restore_peer_records(memory);
    }

    fn take_peer_records(&mut self) -> Option<Vec<u8>> {
        self.rollback.take_peer_records()
    }

    fn status(&self) -> TransportStatus {
        self.status.clone()
    }
}
