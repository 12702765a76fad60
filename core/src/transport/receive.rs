//! Reading from connections: rounds of bounded size, frames, and both sides of the handshake.

use std::io;

use super::connection::{Connection, ConnectionPhase, ReadResult};
use super::connector::{ABANDONED, ConnectionFailure, DialPurpose};
use super::duplicate::ConnectedOpening;
use super::peer::{Advertised, ConnectionLoss, Peer};
use super::rollback::proves_rollback;
use super::{AdmittedClient, ConnectionIntent, Inbound, RefusingPeer, Transport, recovered};
use crate::deliberate::{Bug, is_on};
use crate::directory::{DirectoryOpening, Mark, Receipt};
use crate::os::stream::Stream;
use crate::security::{SessionError, TlsStream};
use crate::types::error::Code;
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::handshake::{self, Hello, PeerInfo, Refuse, Welcome};
use crate::wire::{FrameKind, PROTOCOL_MIN, WireError, WireFrame, frame, message};

/// How many bytes are read from one connection before the others get their turn.
// Tests use a limit below any socket buffer size, so that a round is certain to be cut short.
pub(super) const READ_ROUND_BYTES: usize = if cfg!(test) { 32 << 10 } else { 256 << 10 };
/// How many unlisted peers are dialed back at the same time.
const UNLISTED_DIALED_MAX: usize = 256;

/// A limit on the memory that all unlisted peers together may take for unfinished large frames, as
/// a multiple of the largest frame.
const UNLISTED_FRAMES_MAX: usize = 2;

/// The error text for dialing a plaintext node with TLS.
const ENDS_HANDSHAKE: &str = "it ended the TLS handshake without an answer, as a node without a cluster key does, one that is stopping, or a proxy whose node is down";

/// What to do with a connection after a frame.
enum AfterFrame {
    GoOn,
    Close(ConnectionFailure),
    /// The peer has read everything, so it can be redialed.
    DialAgain,
    /// The connection leaves the event loop, for a thread that blocks on it.
    HandOver(PeerIdentity, ConnectionIntent),
    HandOverClient(AdmittedClient),
}

impl Transport {
    /// Reads from a connection until its socket is empty or the round is over.
    pub(super) fn read_round(&mut self, slot: usize, inbound: &mut Vec<Inbound>) {
        // Take the connection out of its slot while it is read, so that handling a frame may change
        // the rest of `self`.
        let Some(mut connection) = self.slots[slot].take() else { return };
        if matches!(connection.phase, ConnectionPhase::Connecting { .. }) {
            self.slots[slot] = Some(connection);
            return;
        }
        let listed = std::mem::take(&mut connection.unread);
        connection.begin_round();
        let next = self.read_frames(slot, &mut connection, inbound);
        let unread = connection.unread;
        self.slots[slot] = Some(connection);
        match next {
            AfterFrame::GoOn if unread && !listed => self.unread.push(slot),
            AfterFrame::GoOn => {}
            AfterFrame::Close(why) => self.close(slot, why, inbound),
            AfterFrame::HandOver(peer, intent) => self.hand_over(slot, peer, intent, inbound),
            AfterFrame::HandOverClient(client) => {
                if let Some(Ok(stream)) = self.remove(slot).map(|it| self.stream_of(*it)) {
                    inbound.push(Inbound::Client { client, stream });
                }
            }
            AfterFrame::DialAgain if self.redial(slot) => {}
            AfterFrame::DialAgain => {
                self.close(slot, "the peer cannot be dialed again".into(), inbound)
            }
        }
    }

    fn read_frames(
        &mut self,
        slot: usize,
        connection: &mut Connection,
        inbound: &mut Vec<Inbound>,
    ) -> AfterFrame {
        let mut round = 0;
        loop {
            if self.is_crowded(connection) {
                self.refused(connection.remote, "nodes that are not listed send too much at once");
                return AfterFrame::Close("too much at once from nodes that are not listed".into());
            }
            let more = match connection.read() {
                Ok(ReadResult::Some { bytes, more }) => {
                    self.status.bytes_in += bytes as u64;
                    round += bytes;
                    more
                }
                Ok(ReadResult::Blocked) => return AfterFrame::GoOn,
                Ok(ReadResult::End)
                    if matches!(connection.phase, ConnectionPhase::Ending { .. }) =>
                {
                    return AfterFrame::DialAgain;
                }
                Ok(ReadResult::End) if connection.is_securing() => {
                    return AfterFrame::Close(ConnectionFailure::refusal(ENDS_HANDSHAKE));
                }
                Ok(ReadResult::End) => return AfterFrame::Close("the other end closed".into()),
                Err(error) => return self.read_failed(connection, &error),
            };
            loop {
                let next = match connection.reader.next_frame() {
                    Ok(None) => break,
                    Ok(Some(frame)) => self.frame(slot, connection, &frame, inbound),
                    Err(error) => Err(error),
                };
                match next {
                    Ok(AfterFrame::GoOn) => {}
                    Ok(other) => return other,
                    Err(error) => return self.bad_frame(connection, &error),
                }
            }
            if !more {
                return AfterFrame::GoOn;
            }
            if round >= READ_ROUND_BYTES {
                connection.unread = true;
                return AfterFrame::GoOn;
            }
        }
    }

    fn read_failed(&mut self, connection: &Connection, error: &io::Error) -> AfterFrame {
        let session_error = error.get_ref().and_then(|inner| inner.downcast_ref::<SessionError>());
        let Some(SessionError(why)) = session_error else {
            let is_refusal =
                connection.is_securing() && error.kind() == io::ErrorKind::ConnectionReset;
            let failure = if is_refusal {
                ConnectionFailure::refusal(ENDS_HANDSHAKE)
            } else {
                ConnectionFailure::new(Code::Unreachable, format!("reading failed: {error}"))
            };
            return AfterFrame::Close(failure);
        };
        if connection.phase.dialed().is_none() {
            self.refused(connection.remote, why);
        } else if self.log_limit.allows(self.now_ms, why) {
            tracing::warn!(remote = %connection.remote, why, "a connection to a peer failed");
        }
        AfterFrame::Close(ConnectionFailure::refusal(why))
    }

    /// Checks that the peer's claimed id matches its certificate. Without TLS there is nothing to
    /// check.
    fn check_proof(&self, connection: &Connection, claimed: NodeId) -> Result<(), Refuse> {
        match (&self.options.security, &connection.session) {
            (Some(security), Some(session)) => {
                // The session verified the peer against the credentials that were current when it
                // began.
                let is_old = connection.generation != security.generation();
                if is_old && !is_on(Bug::FinishAHandshakeWithARevokedKey) {
                    let refuse = |why| Refuse::new(Code::HandshakeRefused, why);
                    security.still_accepts(session).map_err(refuse)?;
                }
                handshake::check_proof(security.peer(session), claimed)
            }
            _ if !self.authenticates() => Ok(()),
            _ => handshake::check_proof(connection.socket.authenticated_peer(), claimed),
        }
    }

    /// Whether the unfinished large frames of all unlisted peers take too much memory together.
    /// Listed peers are not limited, since there are few.
    fn is_crowded(&self, connection: &Connection) -> bool {
        let own = connection.large_bytes();
        if own == 0 || self.comes_from_listed(connection) {
            return false;
        }
        let others = self.slots.iter().flatten().filter(|other| !self.comes_from_listed(other));
        let bytes: usize = others.map(|other| other.large_bytes()).sum();
        own + bytes > UNLISTED_FRAMES_MAX * self.options.frame_bytes_max
    }

    fn comes_from_listed(&self, connection: &Connection) -> bool {
        let ConnectionPhase::Receiving { peer } = connection.phase else { return false };
        self.peers.get(&peer.node_id).is_some_and(|known| known.lists(peer.incarnation))
    }

    fn bad_frame(&mut self, connection: &mut Connection, error: &WireError) -> AfterFrame {
        self.status.refused_frames += 1;
        if matches!(connection.phase, ConnectionPhase::AwaitingHello)
            && connection.reader.has_tls_hello()
        {
            self.send_frame(connection, frame::NO_TLS_ALERT.to_vec());
        }
        let what = format!("{}: {error}", connection.remote.ip());
        if self.refusal_log_limit.allows(self.now_ms, &what) {
            let remote = connection.remote;
            let phase = connection.phase;
            tracing::warn!(%remote, ?phase, %error, "refused a frame and dropped its connection");
        }
        AfterFrame::Close(ConnectionFailure::refusal(error.to_string()))
    }

    fn frame(
        &mut self,
        slot: usize,
        connection: &mut Connection,
        frame: &WireFrame,
        inbound: &mut Vec<Inbound>,
    ) -> Result<AfterFrame, WireError> {
        // A refusal before the hello is read could be lost in a reset.
        if connection.phase == ConnectionPhase::AwaitingHello
            && let Err(refuse) = self.check_user(connection.remote)
        {
            self.send_frame(connection, refuse.encode());
            return Ok(AfterFrame::Close(ConnectionFailure::refusal(refuse.sentence)));
        }
        match connection.phase {
            ConnectionPhase::Receiving { peer } => match frame.kind {
                FrameKind::Messages => {
                    self.rollback.heard(peer, connection.opening.number(), frame.position);
                    let visit = |envelope| inbound.push(Inbound::Message { peer, envelope });
                    message::decode_frame(frame, visit)?;
                    Ok(AfterFrame::GoOn)
                }
                FrameKind::Ping if frame.body.is_empty() => Ok(AfterFrame::GoOn),
                FrameKind::DialBack => {
                    self.on_dial_back(slot, peer.node_id, frame.fixed_body()? != [0]);
                    Ok(AfterFrame::GoOn)
                }
                FrameKind::ProbeAnswer => {
                    connection.opening.on_answer(u64::from_le_bytes(frame.fixed_body()?));
                    Ok(AfterFrame::GoOn)
                }
                FrameKind::Refuse => self.refused_by_dialer(peer, frame, inbound),
                FrameKind::Part => {
                    match connection.parts.add(&frame.body, self.options.frame_bytes_max)? {
                        Some(whole) => self.frame(slot, connection, &whole, inbound),
                        None => Ok(AfterFrame::GoOn),
                    }
                }
                kind => Err(format!("an unexpected {kind:?} frame").into()),
            },
            ConnectionPhase::AwaitingHello if frame.kind == FrameKind::ClientHello => {
                Ok(self.client_hello(connection, u32::from_le_bytes(frame.fixed_body()?)))
            }
            ConnectionPhase::AwaitingHello => {
                let hello = Hello::decode(frame)?;
                if self.is_for_earlier_directory(connection, &hello) {
                    inbound.push(Inbound::DialedEarlierDirectory { by: hello.peer_info.identity });
                }
                Ok(self.hello(slot, connection, &hello))
            }
            // The peer asks for our present position. It cannot do so before it has read our hello.
            ConnectionPhase::AwaitingAnswer { dial, .. }
                if frame.kind == FrameKind::RepeatHello && connection.has_sent_all() =>
            {
                let Some(hello) = self.hello_for(dial) else {
                    return Ok(AfterFrame::Close(ABANDONED.into()));
                };
                connection.dials_back = hello.dials_back;
                self.send_frame(connection, hello.encode());
                Ok(AfterFrame::GoOn)
            }
            ConnectionPhase::AwaitingAnswer { dial, .. } => {
                let answer = handshake::decode_answer(frame)?;
                if let Ok(welcome) = &answer {
                    connection.opening = ConnectedOpening::of(&welcome.peer_info);
                }
                match self.purpose_of(dial) {
                    None => Ok(AfterFrame::Close(ABANDONED.into())),
                    Some(DialPurpose::Messages(expected)) => {
                        self.answer(slot, expected, connection, answer, inbound)
                    }
                    Some(DialPurpose::Request(intent, expected)) => {
                        self.answer_to_request(intent, expected, connection, answer)
                    }
                }
            }
            ConnectionPhase::Sending { .. } if frame.kind == FrameKind::Redial => {
                self.renewal_wanted(connection);
                Ok(AfterFrame::GoOn)
            }
            ConnectionPhase::Sending { .. } if frame.kind == FrameKind::Ping => {
                connection.keepalives.on_received();
                Ok(AfterFrame::GoOn)
            }
            ConnectionPhase::Sending { peer } if frame.kind == FrameKind::Welcome => {
                let info = handshake::decode_answer(frame)?.ok().map(|welcome| welcome.peer_info);
                let known = self.peers.get_mut(&peer.node_id);
                if let Some(known) = known.filter(|known| known.connection == Some(slot)) {
                    known.welcome = info.filter(|info| info.identity == peer);
                }
                self.track_opening(peer.node_id);
                Ok(AfterFrame::GoOn)
            }
            // The peer's request can wait for the next connection.
            ConnectionPhase::Ending { .. } => Ok(AfterFrame::GoOn),
            // The peer is probing whether this process is alive: see `duplicate.rs`. If the
            // socket's buffer is full, drop the response instead of queueing it; the peer retries.
            ConnectionPhase::Sending { .. } if frame.kind == FrameKind::Probe => {
                let number: [u8; 8] = frame.fixed_body()?;
                if !connection.write_blocked {
                    self.send_frame(connection, frame::encode(FrameKind::ProbeAnswer, &number));
                }
                Ok(AfterFrame::GoOn)
            }
            ConnectionPhase::Connecting { .. } | ConnectionPhase::Sending { .. } => {
                Err(WireError::new("a frame on a connection that only sends"))
            }
        }
    }

    /// Handles the refusal of a node that has dialed us, and has then read our welcome.
    fn refused_by_dialer(
        &self,
        peer: PeerIdentity,
        frame: &WireFrame,
        inbound: &mut Vec<Inbound>,
    ) -> Result<AfterFrame, WireError> {
        let told_by = peer.node_id;
        let (refuse, mark) = match handshake::decode_answer(frame)? {
            Err(it) if it.code == Code::WrongIdentity => (it, Mark::RolledBack { told_by }),
            Err(it) if it.code == Code::Removed => (it, Mark::Lost { told_by }),
            _ => return Err(WireError::new("a refusal after the handshake")),
        };
        inbound.push(match self.mark_by_receipt(told_by, &refuse) {
            Some(mark) => Inbound::Marked { mark },
            None => Inbound::RollbackClaimed { by: peer, mark, is_proven: self.authenticates() },
        });
        Ok(AfterFrame::Close("it refuses the directory of this node".into()))
    }

    /// If writing fails, the next read notices that the connection is lost.
    fn send_frame(&mut self, connection: &mut Connection, frame: Vec<u8>) {
        connection.outgoing.push_frame(frame);
        self.status.bytes_out += connection.write().unwrap_or(0) as u64;
    }

    fn client_hello(&mut self, connection: &mut Connection, protocol: u32) -> AfterFrame {
        match self.admit_client(connection, protocol) {
            Ok((welcome, client)) => {
                self.send_frame(connection, welcome.encode());
                hand_over_if_quiet(connection, AfterFrame::HandOverClient(client))
            }
            Err(refuse) => {
                self.refused(connection.remote, &refuse.sentence);
                self.send_frame(connection, refuse.encode());
                AfterFrame::Close("refused".into())
            }
        }
    }

    fn is_for_earlier_directory(&self, connection: &Connection, hello: &Hello) -> bool {
        let own = self.options.identity;
        hello.expected_node_id == own.node_id
            && hello.expected_incarnation.precedes(own.incarnation)
            && hello.peer_info.cluster == self.options.cluster
            && self.check_proof(connection, hello.peer_info.identity.node_id).is_ok()
    }

    /// Answers the hello of a node that dialed us.
    fn hello(&mut self, slot: usize, connection: &mut Connection, hello: &Hello) -> AfterFrame {
        let identity = hello.peer_info.identity;
        let own = self.peer_info();
        let proof = self.check_proof(connection, identity.node_id);
        let answer = proof
            .and_then(|()| self.check_recoveries(&hello.peer_info))
            .and_then(|()| hello.answer(&own));
        let known = self.rollback.positions_of(identity.node_id);
        if answer.is_ok()
            && connection.known_when_asked.is_none()
            && known.are_ahead_of(&hello.peer_info)
        {
            // The hello may merely be old: see `rollback.rs`.
            connection.known_when_asked = Some(known);
            self.send_frame(connection, frame::encode(FrameKind::RepeatHello, &[]));
            return AfterFrame::GoOn;
        }
        let answer = answer.and_then(|welcome| self.admit(hello, connection).map(|()| welcome));
        let answer = match answer {
            Ok(mut welcome) => {
                welcome.peer_info.receipt = self.receipt_for(identity);
                connection.has_receipt = welcome.peer_info.receipt.is_some();
                welcome.encode()
            }
            Err(refuse) => {
                if refuse.code != Code::Busy {
                    self.refused(connection.remote, &refuse.sentence);
                }
                let refuse = Refuse { by: own.identity.incarnation, ..refuse };
                self.send_frame(connection, refuse.encode());
                return AfterFrame::Close("refused".into());
            }
        };
        connection.outgoing.push_frame(answer);
        if hello.intent == ConnectionIntent::Messages {
            Transport::queue_keepalive(connection);
        }
        match connection.write() {
            Ok(bytes) => self.status.bytes_out += bytes as u64,
            Err(_) => return AfterFrame::Close("writing failed".into()),
        }
        match hello.intent {
            ConnectionIntent::Identity => AfterFrame::Close("the question is answered".into()),
            ConnectionIntent::Snapshot | ConnectionIntent::Control => {
                hand_over_if_quiet(connection, AfterFrame::HandOver(identity, hello.intent))
            }
            ConnectionIntent::Messages => {
                connection.phase = ConnectionPhase::Receiving { peer: identity };
                connection.opening = ConnectedOpening::of(&hello.peer_info);
                connection.reader.set_body_bytes_max(self.options.frame_bytes_max);
                self.register_inbound(slot, identity.node_id, hello);
                AfterFrame::GoOn
            }
        }
    }

    /// Checks the hello against what this node knows: the listed incarnations, earlier openings of
    /// the peer's data directory, and whether another copy of it is connected.
    fn admit(&mut self, hello: &Hello, connection: &Connection) -> Result<(), Refuse> {
        let identity = hello.peer_info.identity;
        let remote = connection.remote;
        let node_id = identity.node_id;
        let peer = self.peers.get(&node_id);
        let connected = peer.and_then(|peer| peer.outranking(identity.incarnation));
        if let Some(connected) = connected {
            return Err(handshake::second_process(identity, connected));
        }
        let other = peer.filter(|peer| !peer.lists(identity.incarnation));
        if let Some(known) = other.and_then(|peer| peer.incarnations.first()) {
            let refuse = handshake::wrong_incarnation(identity, *known);
            if self.refusal_log_limit.allows(self.now_ms, &refuse.sentence) {
                tracing::warn!(peer = identity.node_id, %remote, "{}", refuse.sentence);
            }
        }
        self.rollback.check(&hello.peer_info, connection.known_when_asked.as_ref())?;
        let is_member =
            self.peers.get(&node_id).is_some_and(|peer| peer.lists(identity.incarnation));
        if hello.intent == ConnectionIntent::Control && !is_member {
            let sentence = format!(
                "node {node_id} is not a member of any group of node {}, and may not ask it \
                 anything: run raftctl on a member",
                self.options.identity.node_id
            );
            return Err(Refuse::new(Code::UnknownMember, sentence));
        }
        if hello.intent != ConnectionIntent::Messages {
            return Ok(());
        }
        let slot = self.receiving.get(&node_id);
        let connected = slot.and_then(|slot| self.slots[*slot].as_deref_mut());
        let is_same = |other: &&mut Connection| matches!(other.phase, ConnectionPhase::Receiving { peer } if peer == identity);
        let Some(connected) = connected.filter(is_same) else { return Ok(()) };
        let Connection { opening, remote, outgoing, .. } = connected;
        let admitted = opening
            .check_displacement(&hello.peer_info, remote, |question| outgoing.push_frame(question));
        // If writing fails, the next read notices that the connection is lost.
        self.status.bytes_out += connected.write().unwrap_or(0) as u64;
        admitted
    }

    fn register_inbound(&mut self, slot: usize, node_id: NodeId, hello: &Hello) {
        if let Some(older) = self.receiving.insert(node_id, slot) {
            self.mark_broken(older);
        }
        // A proxy may keep our connection to the peer's earlier process open.
        let peer = hello.peer_info.identity;
        let opening = ConnectedOpening::of(&hello.peer_info);
        let is_stale = |slot: &usize| {
            self.slots[*slot].as_ref().is_some_and(|sending| {
                matches!(sending.phase, ConnectionPhase::Sending { peer: reached }
                    if reached != peer || sending.opening.number() != opening.number())
            })
        };
        if let Some(stale) = self.peers.get(&node_id).and_then(|it| it.connection).filter(is_stale)
        {
            self.mark_broken(stale);
        }
        // Those that only dial back count too: they may ask to be dialed at any time.
        let is_unlisted =
            |peer: &&Peer| peer.advertised.as_ref().is_some_and(|it| !peer.lists(it.incarnation));
        let unlisted = self.peers.values().filter(is_unlisted).count();
        let address = hello.peer_info.advertised_address.clone();
        if address.is_empty()
            || (unlisted >= UNLISTED_DIALED_MAX && !self.peers.contains_key(&node_id))
        {
            return;
        }
        let incarnation = hello.peer_info.identity.incarnation;
        self.change_peer(node_id, |peer| {
            peer.advertised = Some(Advertised { incarnation, address });
            peer.dials_back = hello.dials_back;
            // A node that has just dialed us is running, so do not wait for the backoff.
            if peer.connection.is_none() {
                peer.dial_at_once();
            }
        });
    }

    /// Checks that the node that has answered is the expected one.
    fn check_welcome(
        &self,
        connection: &Connection,
        welcome: &Welcome,
        expected: PeerIdentity,
    ) -> Result<(), Refuse> {
        self.check_proof(connection, welcome.peer_info.identity.node_id)?;
        self.check_recoveries(&welcome.peer_info)?;
        welcome.check(&self.peer_info(), expected)
    }

    fn check_recoveries(&self, peer: &PeerInfo) -> Result<(), Refuse> {
        recovered::check(&self.options.recoveries, self.options.identity.node_id, peer)
    }

    /// Handles the answer to a hello that was sent for another thread.
    fn answer_to_request(
        &self,
        intent: ConnectionIntent,
        expected: PeerIdentity,
        connection: &Connection,
        answer: Result<Welcome, Refuse>,
    ) -> Result<AfterFrame, WireError> {
        let checked = answer.and_then(|welcome| {
            self.check_welcome(connection, &welcome, expected).map(|()| welcome.peer_info.identity)
        });
        // On a connection for messages, a keepalive follows.
        let has_more = !connection.reader.is_empty() && intent != ConnectionIntent::Messages;
        match checked {
            Ok(_) if has_more => Err(WireError::new("data after the answer")),
            Ok(peer) => Ok(AfterFrame::HandOver(peer, intent)),
            Err(refuse) => {
                Ok(AfterFrame::Close(ConnectionFailure::new(refuse.code, refuse.sentence)))
            }
        }
    }

    /// Handles a peer's answer on the connection that is to carry its messages.
    fn answer(
        &mut self,
        slot: usize,
        expected: PeerIdentity,
        connection: &mut Connection,
        answer: Result<Welcome, Refuse>,
        inbound: &mut Vec<Inbound>,
    ) -> Result<AfterFrame, WireError> {
        let node_id = expected.node_id;
        let remote = connection.remote;
        let Some(peer) = self.peers.get(&node_id) else {
            return Ok(AfterFrame::Close(ABANDONED.into()));
        };
        let welcome = match answer {
            Ok(welcome) => welcome,
            Err(refuse) => {
                let refusing_peer = RefusingPeer {
                    node_id,
                    is_at_listed_address: peer.was_dialed_at_listed_address(),
                    is_proven: self.check_proof(connection, node_id).is_ok(),
                };
                let mark =
                    refusing_peer.mark_for(&refuse).or(self.mark_by_receipt(node_id, &refuse));
                let by = PeerIdentity { node_id, incarnation: refuse.by };
                let is_lost = self.options.recoveries.lost.contains(&by);
                let mark = mark.filter(|mark| !is_lost || matches!(mark, Mark::Lost { .. }));
                inbound.extend(mark.map(|mark| Inbound::Marked { mark }));
                let is_news = refuse.code != Code::Busy;
                self.record_last_seen(connection, node_id, refuse.incarnation);
                let why = refuse.sentence;
                if is_news && self.log_limit.allows(self.now_ms, &why) {
                    tracing::warn!(peer = node_id, %remote, why, "a peer refused the connection");
                }
                return Ok(AfterFrame::Close(ConnectionFailure::refusal(format!(
                    "it refuses: {why}"
                ))));
            }
        };
        let actual = welcome.peer_info.identity;
        let checked = self.check_welcome(connection, &welcome, expected).and_then(|()| match self
            .peers
            .get(&node_id)
        {
            Some(peer) if !peer.may_be(actual.incarnation) => {
                let known = peer.incarnations.first().copied().unwrap_or_default();
                Err(handshake::wrong_incarnation(actual, known))
            }
            _ => Ok(()),
        });
        let when_asked = connection.known_when_asked.as_ref();
        let checked = checked.and_then(|()| self.rollback.check(&welcome.peer_info, when_asked));
        self.record_last_seen(connection, node_id, actual.incarnation);
        if let Err(refuse) = checked {
            // Send a refusal that marks, because the peer may never dial us: an old directory
            // lacks newer members and addresses.
            if matches!(refuse.code, Code::WrongIdentity | Code::Removed) {
                self.send_frame(connection, refuse.encode());
            }
            self.refused(remote, &refuse.sentence);
            let why = format!("it was refused: {}", refuse.sentence);
            return Ok(AfterFrame::Close(ConnectionFailure::refusal(why)));
        }
        let frame_bytes_max = welcome.peer_info.frame_bytes_max;
        if frame_bytes_max < message::FRAME_BYTES_MIN {
            return Err(WireError::new("a peer whose frame size limit is too small"));
        }
        connection.peer_frame_bytes_max = frame_bytes_max.min(self.options.frame_bytes_max);
        connection.phase = ConnectionPhase::Sending { peer: actual };
        connection.moved_ms = None;
        let is_renewed = connection.held.is_some();
        if let Some(held) = connection.held.take() {
            connection.outgoing = held;
            connection.dirty = true;
            self.dirty.push(slot);
        }
        if let Some(peer) = self.peers.get_mut(&node_id) {
            if let Some(dial) = peer.dial.take() {
                self.dials.remove(&dial);
            }
            peer.failures = 0;
            peer.dial_error = None;
            peer.reached_at = Some(remote);
            peer.welcome = Some(welcome.peer_info);
            peer.loss = ConnectionLoss::None;
        }
        self.track_opening(node_id);
        self.next_timers_ms = 0;
        if !is_renewed {
            self.status.connected_peers += 1;
            inbound.push(Inbound::Connected { peer: actual });
        }
        Ok(AfterFrame::GoOn)
    }

    /// Only members get a receipt. A copy of this directory has the same secret, so a non-member
    /// that had connected to the copy could otherwise stop the original.
    fn receipt_for(&self, peer: PeerIdentity) -> Option<Receipt> {
        self.peers.get(&peer.node_id).filter(|known| known.lists(peer.incarnation))?;
        let (secret, opening) = self.options.secret.as_ref().zip(self.options.openings.last())?;
        Some(secret.issue(DirectoryOpening { position: self.position, ..*opening }))
    }

    /// Resends the welcome, with a receipt, to a node that connected before it became a member.
    pub(super) fn send_missing_receipt(&mut self, node_id: NodeId) {
        let Some(&slot) = self.receiving.get(&node_id) else { return };
        let lacking = self.slots[slot].as_ref().filter(|connection| !connection.has_receipt);
        let Some(ConnectionPhase::Receiving { peer }) = lacking.map(|connection| connection.phase)
        else {
            return;
        };
        let receipt = self.receipt_for(peer);
        if receipt.is_none() {
            return;
        }
        let peer_info = PeerInfo { receipt, ..self.peer_info() };
        let Some(connection) = &mut self.slots[slot] else { return };
        connection.has_receipt = true;
        connection.outgoing.push_frame(Welcome { protocol: PROTOCOL_MIN, peer_info }.encode());
        // If writing fails, the next read notices that the connection is lost.
        self.status.bytes_out += connection.write().unwrap_or(0) as u64;
    }

    /// The mark for a refusal whose receipt proves a rollback. It does not matter who presents it.
    fn mark_by_receipt(&self, told_by: NodeId, refuse: &Refuse) -> Option<Mark> {
        let (receipt, secret) = refuse.receipt.zip(self.options.secret.as_ref())?;
        proves_rollback(&receipt, secret, &self.peer_info()).then_some(Mark::RolledBack { told_by })
    }

    /// Records the incarnation of a dialed node, unless it is nil or the certificate names another
    /// node.
    fn record_last_seen(&mut self, connection: &Connection, node_id: NodeId, incarnation: Uuid) {
        let is_that_node = self.check_proof(connection, node_id).is_ok();
        let Some(peer) = self.peers.get_mut(&node_id) else { return };
        if is_that_node && !incarnation.is_nil() {
            let address = peer.dialed_address.clone();
            peer.record_opening = Some(Advertised { incarnation, address });
        }
    }

    fn hand_over(
        &mut self,
        slot: usize,
        peer: PeerIdentity,
        intent: ConnectionIntent,
        inbound: &mut Vec<Inbound>,
    ) {
        let Some(connection) = self.remove(slot) else { return };
        let remote = connection.remote;
        match (connection.phase, self.stream_of(*connection)) {
            (ConnectionPhase::AwaitingAnswer { dial, .. }, Ok(stream)) => {
                self.finish_request(dial, (stream, peer));
            }
            (ConnectionPhase::AwaitingAnswer { dial, .. }, Err(error)) => {
                self.attempt_failed(dial, ConnectionFailure::of_connect(remote, &error));
            }
            (_, Ok(stream)) if intent == ConnectionIntent::Control => {
                inbound.push(Inbound::Control { peer, stream });
            }
            (_, Ok(stream)) => inbound.push(Inbound::Snapshot { peer, stream }),
            (_, Err(error)) => self.refused(remote, &error.to_string()),
        }
    }

    fn stream_of(
        &self,
        Connection { socket, session, .. }: Connection,
    ) -> io::Result<Box<dyn Stream>> {
        let secure = |stream| match session.zip(self.options.security.as_ref()) {
            Some((session, security)) => Box::new(TlsStream::new(stream, *session, security)),
            None => stream,
        };
        socket.into_stream().map(secure)
    }
}

/// The peer must not send anything before it has read our answer, and the answer always fits into
/// the buffer of a new socket.
fn hand_over_if_quiet(connection: &Connection, hand_over: AfterFrame) -> AfterFrame {
    let has_unread = connection.session.as_ref().is_some_and(|session| session.has_unread());
    if connection.reader.is_empty() && !has_unread && connection.has_sent_all() {
        hand_over
    } else {
        AfterFrame::Close("a peer that did not wait for the answer".into())
    }
}
