//! One TCP connection: its socket, the part of a frame read so far, and the frames waiting to be
//! written.

use std::io::{self, ErrorKind, IoSlice, Read as _};
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::BufMut;
use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use socket2::SockRef;

use super::outgoing::{Outgoing, Written};
use super::rival::ConnectedOpening;
use crate::security::Session;
use crate::types::ids::NodeId;
use crate::types::message::PeerIdentity;
use crate::wire::{FrameReader, PartReader};

/// The stage that a connection has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Dialed; TCP is connecting.
    Connecting { node_id: NodeId },
    /// Dialed; we sent our hello and wait for the answer.
    AwaitingAnswer { node_id: NodeId },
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

impl Phase {
    /// The peer that was dialed, if this connection was dialed.
    pub fn dialed(&self) -> Option<NodeId> {
        match self {
            Phase::Connecting { node_id } | Phase::AwaitingAnswer { node_id } => Some(*node_id),
            Phase::Sending { peer } | Phase::Ending { peer } => Some(peer.node_id),
            _ => None,
        }
    }

    /// Whether the handshake is still in progress.
    pub fn is_handshake(&self) -> bool {
        !matches!(self, Phase::Sending { .. } | Phase::Ending { .. } | Phase::Receiving { .. })
    }
}

/// The result of one read from the socket.
pub enum Read {
    /// This many bytes were read. `more` is set if the socket may have more.
    Some { bytes: usize, more: bool },
    /// Nothing has arrived yet.
    Blocked,
    /// The peer has closed the connection.
    End,
}

pub struct Connection {
    pub stream: TcpStream,
    pub remote: SocketAddr,
    /// Distinguishes this connection from earlier and later ones in the same slot.
    pub serial: u64,
    pub phase: Phase,
    /// The peer's opening of its data directory, known after its hello.
    pub opening: ConnectedOpening,
    pub reader: FrameReader,
    pub parts: PartReader,
    pub outgoing: Outgoing,
    /// Messages held until this connection, or the next one to the same peer, is ready. `None` if
    /// messages are dropped until then. See `renewal.rs`.
    pub held: Option<Outgoing>,
    /// The TLS session; `None` for plaintext connections.
    pub session: Option<Box<Session>>,
    /// The credentials generation at the start of the session: see
    /// [`crate::security::Security::generation`].
    pub generation: u64,
    /// Whether the node that dialed was sent a receipt: see `rollback.rs`.
    pub has_receipt: bool,
    /// The last read emptied the socket.
    pub drained: bool,
    /// The longest frame body that the peer accepts.
    pub peer_frame_bytes_max: usize,
    /// The socket's buffer is full: write nothing until the socket is writable.
    pub write_blocked: bool,
    /// The socket's registration; `None` until it is registered.
    pub watch: Option<Watch>,
    /// Something was queued since the last flush: the connection is in the transport's `dirty`
    /// list.
    pub dirty: bool,
    /// The socket may have more to read: the connection is in the transport's `unread` list.
    pub unread: bool,
    /// The OS reported that the peer closed the connection. Keep reading until the end of the
    /// stream: a short read no longer means that the socket is drained.
    pub read_closed: bool,
    /// At least one byte was read from the socket.
    pub has_received: bool,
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
}

/// Limit on unsent bytes in the kernel's socket buffer. More would delay heartbeats on a slow link,
/// because they cannot overtake data in that buffer.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 256 << 10;

/// A socket's registration with the system's event queue.
pub struct Watch {
    pub registry: Arc<Registry>,
    pub token: Token,
    /// Whether writability wakes the event loop. Set only while output is pending: the OS reports
    /// writability with every ACK from the peer, which would cause useless wakeups.
    pub writable: bool,
}

impl Watch {
    fn set_writable(&mut self, stream: &mut TcpStream, writable: bool) -> io::Result<()> {
        if self.writable == writable {
            return Ok(());
        }
        let interest = match writable {
            true => Interest::READABLE | Interest::WRITABLE,
            false => Interest::READABLE,
        };
        self.registry.reregister(stream, self.token, interest)?;
        self.writable = writable;
        Ok(())
    }
}

impl Connection {
    pub fn new(
        stream: TcpStream,
        remote: SocketAddr,
        phase: Phase,
        body_bytes_max: usize,
    ) -> Connection {
        Connection {
            stream,
            remote,
            serial: 0,
            phase,
            opening: ConnectedOpening::default(),
            reader: FrameReader::new(body_bytes_max),
            parts: PartReader::default(),
            outgoing: Outgoing::default(),
            held: None,
            session: None,
            generation: 0,
            has_receipt: false,
            drained: false,
            peer_frame_bytes_max: 0,
            write_blocked: false,
            watch: None,
            dirty: false,
            unread: false,
            read_closed: false,
            has_received: false,
            moved: true,
            moved_ms: None,
            deadline_ms: None,
            wrote: false,
            wrote_ms: 0,
        }
    }

    pub fn begin_session(&mut self, session: Session, generation: u64) {
        self.session = Some(Box::new(session));
        self.generation = generation;
    }

    /// Sets the socket options. Small writes are sent at once.
    ///
    /// A peer that vanished without closing the connection is noticed after about `dead_after`: by
    /// keep-alive when nothing is being sent, otherwise because sent bytes stay unacknowledged. By
    /// default TCP would retry at growing intervals for a quarter of an hour, even after the
    /// network is back.
    pub fn configure(&self, dead_after: Duration) -> io::Result<()> {
        let socket = SockRef::from(&self.stream);
        socket.set_tcp_nodelay(true)?;
        // Keep-alive times are whole seconds.
        let after = dead_after.max(Duration::from_secs(1));
        let keepalive = socket2::TcpKeepalive::new().with_time(after);
        socket.set_tcp_keepalive(&keepalive.with_interval(Duration::from_secs(1)))?;
        #[cfg(target_os = "linux")]
        {
            socket.set_tcp_user_timeout(Some(dead_after))?;
            socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
        }
        Ok(())
    }

    /// Reads as much as the buffer has room for, with one system call. Call
    /// [`Connection::begin_round`] before the first of several reads.
    ///
    /// **Errors**: socket errors; `InvalidData` with a [`SessionError`] if TLS rejects the peer.
    ///
    /// [`SessionError`]: crate::security::SessionError
    pub fn read(&mut self) -> io::Result<Read> {
        if self.session.is_some() {
            return self.read_session();
        }
        let buffer = self.reader.buffer_with_room();
        let room = buffer.spare_capacity_mut();
        let asked = room.len();
        match receive(&self.stream, room) {
            Ok(0) => Ok(Read::End),
            Ok(bytes) => {
                let length = buffer.len() + bytes;
                // SAFETY: recv has initialised the first `bytes` bytes of the spare capacity, which
                // follow `buffer.len()` initialised ones.
                unsafe { buffer.set_len(length) };
                (self.moved, self.has_received) = (true, true);
                Ok(Read::Some { bytes, more: bytes == asked || self.read_closed })
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Read::Blocked),
            Err(error) => Err(error),
        }
    }

    /// Starts a read round: the socket may be readable again.
    pub fn begin_round(&mut self) {
        self.drained = false;
    }

    fn read_session(&mut self) -> io::Result<Read> {
        loop {
            let Some(session) = self.session.as_mut() else { return Ok(Read::End) };
            let was_established = session.is_established();
            let buffer = self.reader.buffer_with_room();
            let room = buffer.capacity() - buffer.len();
            let read = session.read(&mut BufMut::limit(buffer, room));
            let begins = session.is_established() && !was_established;
            let (is_closed, has_unread) = (session.is_closed(), session.has_unread());
            if begins || !session.to_send().is_empty() {
                // Send the handshake response or the fatal alert. If that fails, the next read
                // detects the lost connection.
                let _ = self.write();
            }
            match read.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))? {
                0 if is_closed => return Ok(Read::End),
                0 if self.drained => return Ok(Read::Blocked),
                0 => {}
                bytes => return Ok(Read::Some { bytes, more: has_unread || !self.drained }),
            }
            if let Some(end) = self.receive_encrypted()? {
                return Ok(end);
            }
        }
    }

    /// Returns `None` if data was received.
    fn receive_encrypted(&mut self) -> io::Result<Option<Read>> {
        let Some(session) = self.session.as_mut() else { return Ok(Some(Read::End)) };
        let room = session.room().map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        let asked = room.len();
        match (&self.stream).read(room) {
            Ok(0) => Ok(Some(Read::End)),
            Ok(bytes) => {
                session.received(bytes);
                (self.moved, self.has_received) = (true, true);
                self.drained = bytes < asked && !self.read_closed;
                Ok(None)
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.drained = true;
                Ok(Some(Read::Blocked))
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether the socket has bytes that were not read yet.
    pub fn has_input(&self) -> bool {
        self.stream.peek(&mut [0]).is_ok_and(|bytes| bytes > 0)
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
        let is_sent = |session: &Session| session.to_send().is_empty();
        self.outgoing.is_empty() && self.session.as_deref().is_none_or(is_sent)
    }

    /// Writes what is queued, unless the socket's buffer is known to be full. Returns the number of
    /// bytes written.
    pub fn write(&mut self) -> io::Result<usize> {
        let written = self.write_queued()?;
        if matches!(self.phase, Phase::Ending { .. }) && self.has_sent_all() {
            self.stream.shutdown(Shutdown::Write)?;
        }
        Ok(written)
    }

    fn write_queued(&mut self) -> io::Result<usize> {
        if self.write_blocked || self.has_sent_all() {
            return Ok(0);
        }
        let stream = &self.stream;
        let bytes = match self.session.as_mut() {
            None => {
                let (written, bytes) = self.outgoing.write_to(|slices| send(stream, slices))?;
                self.write_blocked = written == Written::Blocked;
                bytes
            }
            Some(session) => {
                let mut bytes = 0;
                self.outgoing.write_to(|slices| {
                    bytes += flush(session, stream)?;
                    if !session.to_send().is_empty() {
                        return Err(ErrorKind::WouldBlock.into());
                    }
                    let taken = session.write(slices);
                    match taken.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))? {
                        0 => Err(ErrorKind::WouldBlock.into()), // The handshake is not done.
                        taken => Ok(taken),
                    }
                })?;
                bytes += flush(session, stream)?;
                self.write_blocked = !session.to_send().is_empty();
                bytes
            }
        };
        if let Some(watch) = self.watch.as_mut() {
            watch.set_writable(&mut self.stream, self.write_blocked)?;
        }
        self.moved |= bytes > 0;
        self.wrote |= bytes > 0;
        Ok(bytes)
    }

    /// Closes the connection in both directions. What was written before still arrives.
    pub fn shut_down(&self) {
        // This fails if the peer has closed the connection already.
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

fn receive(stream: &TcpStream, room: &mut [MaybeUninit<u8>]) -> io::Result<usize> {
    loop {
        match stream.try_io(|| SockRef::from(stream).recv(room)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            received => return received,
        }
    }
}

/// Makes one system call. The standard library's `write_vectored` is a `writev`: if the peer is
/// gone, that raises SIGPIPE, which kills a host program that has not disabled it. `send` and
/// `sendmsg` with MSG_NOSIGNAL do not raise it.
fn send(stream: &TcpStream, slices: &[IoSlice<'_>]) -> io::Result<usize> {
    stream.try_io(|| {
        let socket = SockRef::from(stream);
        match slices {
            [only] => socket.send_with_flags(only, libc::MSG_NOSIGNAL),
            _ => socket.send_vectored_with_flags(slices, libc::MSG_NOSIGNAL),
        }
    })
}

/// Sends as much buffered ciphertext as the socket accepts.
fn flush(session: &mut Session, stream: &TcpStream) -> io::Result<usize> {
    let mut total = 0;
    while !session.to_send().is_empty() {
        match send(stream, &[IoSlice::new(session.to_send())]) {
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
