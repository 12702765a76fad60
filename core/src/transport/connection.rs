//! One connection: its socket, the part of a frame read so far, and the frames waiting to be
//! written.

use std::io::{self, ErrorKind, IoSlice};
use std::net::{Shutdown, SocketAddr};

use bytes::BufMut;

use super::Socket;
use super::duplicate::ConnectedOpening;
use super::keepalive::Keepalives;
use super::outgoing::{SendQueue, WriteResult};
use super::rollback::KnownPositions;
use crate::os::socket::SHORT_READ_DRAINS;
use crate::security::{SessionError, TlsSession};
use crate::types::ids::NodeId;
use crate::types::message::PeerIdentity;
use crate::wire::{FrameReader, PartReader};

/// What a peer may send until its handshake is complete. A read round counts only plaintext, and
/// TLS can surround each byte of that with padding and updates of keys.
const HANDSHAKE_RECEIVED_BYTES_MAX: u64 = 32 << 10;

pub(super) type DialId = u64;

/// The stage that a connection has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionPhase {
    /// Dialed; TCP is connecting.
    Connecting { node_id: NodeId, dial: DialId },
    /// Dialed; we sent our hello and wait for the answer.
    AwaitingAnswer { node_id: NodeId, dial: DialId },
    /// Dialed, handshake done: we send envelopes on this connection.
    Sending { peer: PeerIdentity },
    /// Dialed and draining: we send nothing more, wait until the peer has read everything, and then
    /// redial.
    Ending { peer: PeerIdentity },
    /// Accepted; the peer has not sent its hello yet.
    AwaitingHello,
    /// Accepted, handshake done: we receive envelopes on this connection.
    Receiving { peer: PeerIdentity },
}

impl ConnectionPhase {
    /// The peer that was dialed, if this connection was dialed.
    pub fn dialed(&self) -> Option<NodeId> {
        match self {
            ConnectionPhase::Connecting { node_id, .. }
            | ConnectionPhase::AwaitingAnswer { node_id, .. } => Some(*node_id),
            ConnectionPhase::Sending { peer } | ConnectionPhase::Ending { peer } => {
                Some(peer.node_id)
            }
            _ => None,
        }
    }

    /// Whether the handshake is still in progress.
    pub fn is_handshake(&self) -> bool {
        !matches!(
            self,
            ConnectionPhase::Sending { .. }
                | ConnectionPhase::Ending { .. }
                | ConnectionPhase::Receiving { .. }
        )
    }
}

/// The result of one read from the socket.
pub enum ReadResult {
    /// This many bytes were read. `more` is set if the socket may have more.
    Some { bytes: usize, more: bool },
    /// Nothing has arrived yet.
    Blocked,
    /// The peer has closed the connection.
    End,
}

pub struct Connection {
    pub socket: Box<dyn Socket>,
    pub remote: SocketAddr,
    /// Distinguishes this connection from earlier and later ones in the same slot.
    pub serial: u64,
    pub phase: ConnectionPhase,
    /// The peer's opening of its data directory, known after its hello or its welcome.
    pub opening: ConnectedOpening,
    /// Set when the peer is asked for its position: see `rollback.rs`.
    pub known_when_asked: Option<KnownPositions>,
    pub reader: FrameReader,
    pub parts: PartReader,
    pub outgoing: SendQueue,
    /// Messages held until this connection, or the next one to the same peer, is ready. `None` if
    /// messages are dropped until then. See `renewal.rs`.
    pub held: Option<SendQueue>,
    /// The TLS session; `None` for plaintext connections.
    pub session: Option<Box<TlsSession>>,
    /// The credentials generation at the start of the session: see
    /// [`crate::security::Security::generation`].
    pub generation: u64,
    /// Whether the node that dialed was sent a receipt: see `rollback.rs`.
    pub has_receipt: bool,
    /// What we have last told the node that we dialed: see `dial_back.rs`.
    pub dials_back: bool,
    /// The last read emptied the socket.
    pub drained: bool,
    /// The longest frame body that the peer accepts.
    pub peer_frame_bytes_max: usize,
    /// The limit that the socket has for unsent bytes; 0 before the first write.
    unsent_bytes_max: usize,
    /// The socket's buffer is full: write nothing until the socket is writable.
    pub write_blocked: bool,
    /// Something was queued since the last flush: the connection is in the transport's `dirty`
    /// list.
    pub dirty: bool,
    /// The socket may have more to read: the connection is in the transport's `unread` list.
    pub unread: bool,
    /// The OS reported that the peer closed the connection. Keep reading until the end of the
    /// stream: a short read no longer means that the socket is drained.
    pub read_closed: bool,
    /// How much was read from the socket.
    pub received_bytes: u64,
    /// Bytes were received or sent since the last check of the timers, so the peer is alive.
    pub moved: bool,
    /// When the timers last found the peer alive; `None` before the first check.
    pub moved_ms: Option<u64>,
    /// The handshake deadline; `None` before the first timer check.
    pub deadline_ms: Option<u64>,
    /// Something was written since the last timer check. Only idle connections are pinged.
    pub wrote: bool,
    /// When the timers last found that something had been written.
    pub wrote_ms: u64,
    /// Of a dialed connection.
    pub keepalives: Keepalives,
    /// When an accepted connection sends its next keepalive.
    pub keepalive_due_ms: u64,
}

impl Connection {
    pub fn new(
        socket: Box<dyn Socket>,
        remote: SocketAddr,
        phase: ConnectionPhase,
        body_bytes_max: usize,
    ) -> Connection {
        Connection {
            socket,
            remote,
            serial: 0,
            phase,
            opening: ConnectedOpening::default(),
            known_when_asked: None,
            reader: FrameReader::new(body_bytes_max),
            parts: PartReader::default(),
            outgoing: SendQueue::default(),
            held: None,
            session: None,
            generation: 0,
            has_receipt: false,
            dials_back: false,
            drained: false,
            peer_frame_bytes_max: 0,
            unsent_bytes_max: 0,
            write_blocked: false,
            dirty: false,
            unread: false,
            read_closed: false,
            received_bytes: 0,
            moved: true,
            moved_ms: None,
            deadline_ms: None,
            wrote: false,
            wrote_ms: 0,
            keepalives: Keepalives::default(),
            keepalive_due_ms: 0,
        }
    }

    pub fn begin_session(&mut self, session: TlsSession, generation: u64) {
        self.session = Some(Box::new(session));
        self.generation = generation;
    }

    /// Reads as much as the buffer has room for, with one system call. Call
    /// [`Connection::begin_round`] before the first of several reads.
    ///
    /// **Errors**: socket errors; `InvalidData` with a [`SessionError`] if TLS rejects the peer.
    pub fn read(&mut self) -> io::Result<ReadResult> {
        if self.session.is_some() {
            return self.read_session();
        }
        let buffer = self.reader.buffer_with_room();
        let asked = buffer.capacity() - buffer.len();
        match self.socket.receive_into(buffer) {
            Ok(0) => Ok(ReadResult::End),
            Ok(bytes) => {
                self.moved = true;
                self.received_bytes += bytes as u64;
                Ok(ReadResult::Some { bytes, more: !self.has_drained(bytes, asked) })
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(ReadResult::Blocked),
            Err(error) if error.kind() == ErrorKind::Interrupted => {
                Ok(ReadResult::Some { bytes: 0, more: true })
            }
            Err(error) => Err(error),
        }
    }

    /// Whether a read of `bytes` has emptied the socket, so that further input is an event.
    fn has_drained(&self, bytes: usize, asked: usize) -> bool {
        SHORT_READ_DRAINS && bytes < asked && !self.read_closed
    }

    /// Starts a read round: the socket may be readable again.
    pub fn begin_round(&mut self) {
        self.drained = false;
    }

    fn read_session(&mut self) -> io::Result<ReadResult> {
        loop {
            let Some(session) = self.session.as_mut() else { return Ok(ReadResult::End) };
            let was_established = session.is_established();
            let buffer = self.reader.buffer_with_room();
            let room = buffer.capacity() - buffer.len();
            let read = session.read(&mut BufMut::limit(buffer, room));
            let begins = session.is_established() && !was_established;
            let is_closed = session.is_closed();
            let has_unread = session.has_unread();
            if begins || !session.to_send().is_empty() {
                // Send the handshake response or the fatal alert. If that fails, the next read
                // detects the lost connection.
                let _ = self.write();
            }
            match read.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))? {
                0 if is_closed => return Ok(ReadResult::End),
                0 if self.drained => return Ok(ReadResult::Blocked),
                0 => {}
                bytes => return Ok(ReadResult::Some { bytes, more: has_unread || !self.drained }),
            }
            if let Some(end) = self.receive_encrypted()? {
                return Ok(end);
            }
        }
    }

    /// Returns `None` if data was received.
    fn receive_encrypted(&mut self) -> io::Result<Option<ReadResult>> {
        let Some(session) = self.session.as_mut() else { return Ok(Some(ReadResult::End)) };
        if self.phase.is_handshake() && self.received_bytes >= HANDSHAKE_RECEIVED_BYTES_MAX {
            return Err(io::Error::new(ErrorKind::InvalidData, SessionError::long_handshake()));
        }
        let room = session.room().map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        let asked = room.len();
        match self.socket.receive(room) {
            Ok(0) => Ok(Some(ReadResult::End)),
            Ok(bytes) => {
                session.received(bytes);
                self.moved = true;
                self.received_bytes += bytes as u64;
                self.drained = self.has_drained(bytes, asked);
                Ok(None)
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.drained = true;
                Ok(Some(ReadResult::Blocked))
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether the TLS handshake is in progress.
    pub fn is_securing(&self) -> bool {
        self.session.as_ref().is_some_and(|session| !session.is_established())
    }

    /// Memory held by incomplete large frames.
    pub fn large_bytes(&self) -> usize {
        self.reader.large_bytes() + self.parts.held_bytes()
    }

    /// Whether all queued output has been written.
    pub fn has_sent_all(&self) -> bool {
        let is_sent = |session: &TlsSession| session.to_send().is_empty();
        self.outgoing.is_empty() && self.session.as_deref().is_none_or(is_sent)
    }

    /// Writes what is queued, unless the socket's buffer is known to be full. Returns the number of
    /// bytes written.
    pub fn write(&mut self) -> io::Result<usize> {
        let written = self.write_queued()?;
        if matches!(self.phase, ConnectionPhase::Ending { .. }) && self.has_sent_all() {
            self.socket.shut_down(Shutdown::Write)?;
        }
        Ok(written)
    }

    fn write_queued(&mut self) -> io::Result<usize> {
        if self.write_blocked || self.has_sent_all() {
            return Ok(0);
        }
        let socket = &mut *self.socket;
        let burst_bytes = self.outgoing.burst_bytes();
        if std::mem::replace(&mut self.unsent_bytes_max, burst_bytes) != burst_bytes {
            socket.limit_unsent(burst_bytes)?;
        }
        let bytes = match self.session.as_mut() {
            None => {
                let (written, bytes) = self.outgoing.write_to(|slices| socket.send(slices))?;
                self.write_blocked = written == WriteResult::Blocked;
                bytes
            }
            Some(session) => {
                let mut bytes = 0;
                self.outgoing.write_to(|slices| {
                    bytes += flush(session, socket)?;
                    if !session.to_send().is_empty() {
                        return Err(ErrorKind::WouldBlock.into());
                    }
                    let taken = session.write(slices);
                    match taken.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))? {
                        0 => Err(ErrorKind::WouldBlock.into()), // The handshake is not done.
                        taken => Ok(taken),
                    }
                })?;
                bytes += flush(session, socket)?;
                self.write_blocked = !session.to_send().is_empty();
                bytes
            }
        };
        self.socket.watch_writable(self.write_blocked)?;
        // This includes the probes of `duplicate.rs`, so that no copy displaces a frozen original.
        self.moved |= bytes > 0;
        self.wrote |= bytes > 0;
        Ok(bytes)
    }

    /// Closes the connection in both directions. What was written before still arrives.
    pub fn shut_down(&self) {
        // This fails if the peer has closed the connection already.
        let _ = self.socket.shut_down(Shutdown::Both);
    }
}

/// Sends as much buffered ciphertext as the socket accepts.
fn flush(session: &mut TlsSession, socket: &mut dyn Socket) -> io::Result<usize> {
    let mut total = 0;
    while !session.to_send().is_empty() {
        match socket.send(&[IoSlice::new(session.to_send())]) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(bytes) => {
                session.sent(bytes);
                total += bytes;
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(total)
}
