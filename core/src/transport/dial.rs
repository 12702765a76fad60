//! Blocking dial and handshake, for threads that send a snapshot or query a node's identity before
//! it is added to a group.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use super::resolver;
use crate::os::stream::Stream;
use crate::security::{Security, TlsStream};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::handshake::{self, HANDSHAKE_BYTES_MAX};
use crate::wire::{FrameReader, Hello, Intent, PeerInfo};

/// Dials `address` and performs the handshake. The peer must have the id `expected_node_id`; 0
/// accepts any. With `security` the connection uses TLS.
///
/// As for Raft's connections, the socket addresses of a name are tried in turn. Each has `timeout`
/// for connecting and the handshake, and any failure leads to the next.
///
/// `connected` is called with each connection before its handshake, so that another thread can
/// shut it down. Its error ends the call.
///
/// Returns the stream, which has no timeouts of its own, and the identity of the peer. After
/// [`Intent::Identity`] the peer closes the connection; after [`Intent::Snapshot`] the caller owns
/// the stream.
///
/// **Threads**: blocks, so never call it on the event loop. **Errors**:
/// `AddressInvalid`; `Unreachable`; `ResourceExhausted`; `HandshakeRefused` with the reason, from
/// either end.
pub fn dial_blocking(
    own: &PeerInfo,
    security: Option<&Security>,
    address: &str,
    intent: Intent,
    expected_node_id: NodeId,
    timeout: Duration,
    connected: impl FnMut(&TcpStream) -> Result<()>,
) -> Result<(Box<dyn Stream>, PeerIdentity)> {
    let expected = PeerIdentity { node_id: expected_node_id, incarnation: Uuid::NIL };
    let dialer = Dialer { own, security, address, intent, expected, timeout };
    dialer.dial(&resolver::resolve_within(address, timeout)?, connected)
}

pub(super) struct Dialer<'a> {
    pub own: &'a PeerInfo,
    pub security: Option<&'a Security>,
    /// As it was given, for messages.
    pub address: &'a str,
    pub intent: Intent,
    pub expected: PeerIdentity,
    pub timeout: Duration,
}

impl Dialer<'_> {
    pub fn dial(
        &self,
        remotes: &[SocketAddr],
        mut connected: impl FnMut(&TcpStream) -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)> {
        let mut failure = unreachable(self.address, &io::ErrorKind::AddrNotAvailable.into());
        for remote in remotes {
            let deadline = Instant::now() + self.timeout;
            let error = match TcpStream::connect_timeout(remote, self.timeout) {
                Ok(stream) => {
                    match connected(&stream).map(|()| self.shake_hands(stream, deadline))? {
                        Ok(dialed) => return Ok(dialed),
                        Err(error) => error,
                    }
                }
                Err(error) => unreachable(self.address, &error),
            };
            // A refusal says more than a silence.
            if failure.code == Code::Unreachable {
                failure = error;
            }
        }
        Err(failure)
    }

    fn shake_hands(
        &self,
        stream: TcpStream,
        deadline: Instant,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)> {
        let Dialer { own, security, address, intent, expected, .. } = *self;
        stream.set_nodelay(true).map_err(|error| unreachable(address, &error))?;
        let (mut stream, proven) = secure(stream, security, address, deadline)?;
        let hello = Hello::new(own.clone(), intent, expected);
        let welcome = introduce(&mut *stream, &hello, address, deadline)?;
        let peer = welcome.peer_info.identity;
        if security.is_some() {
            handshake::check_proof(proven, peer.node_id).map_err(Error::from)?;
        }
        welcome.check(own, expected).map_err(Error::from)?;
        Ok((stream, peer))
    }
}

/// The error text for dialing a plaintext node with TLS.
pub const ENDS_HANDSHAKE: &str =
    "it ended the TLS handshake without an answer, as a node without a cluster key does";

/// Also returns the peer's authenticated node id.
fn secure(
    stream: TcpStream,
    security: Option<&Security>,
    address: &str,
    deadline: Instant,
) -> Result<(Box<dyn Stream>, Option<NodeId>)> {
    let Some(security) = security else { return Ok((stream.into(), None)) };
    let refused = |error: &dyn std::fmt::Display| {
        let message = format!("there is no secure connection to the node at {address}: {error}");
        Error::rejected(Code::HandshakeRefused, message)
    };
    let session = security.dialed().map_err(|error| refused(&error))?;
    let mut stream = TlsStream::new(stream, session, security);
    let left = time_left(deadline).unwrap_or_default();
    stream.handshake(left).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => refused(&error),
        // The listener closed the connection during the handshake.
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => refused(&ENDS_HANDSHAKE),
        _ => unreachable(address, &error),
    })?;
    let proven = security.peer(stream.session());
    Ok((Box::new(stream), proven))
}

fn introduce(
    stream: &mut dyn Stream,
    hello: &Hello,
    address: &str,
    deadline: Instant,
) -> Result<handshake::Welcome> {
    let answer = exchange(stream, &hello.encode(), deadline).map_err(|error| {
        match error.kind() {
            // The peer has refused our certificate.
            io::ErrorKind::InvalidData => {
                let message = format!("the node at {address} does not trust this one: {error}");
                Error::rejected(Code::HandshakeRefused, message)
            }
            _ => unreachable(address, &error),
        }
    })?;
    let malformed = |error| {
        let message = format!("what listens at {address} does not speak this protocol: {error}");
        Error::rejected(Code::HandshakeRefused, message)
    };
    let answer = answer.and_then(|frame| handshake::decode_answer(&frame)).map_err(malformed)?;
    answer.map_err(Error::from)
}

type Answer = std::result::Result<crate::wire::Frame, crate::wire::WireError>;

fn exchange(stream: &mut dyn Stream, mut hello: &[u8], deadline: Instant) -> io::Result<Answer> {
    while !hello.is_empty() {
        let left = time_left(deadline).ok_or(io::ErrorKind::TimedOut)?;
        match stream.write(hello, left) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => hello = &hello[count..],
            Err(error) => repeat(error)?,
        }
    }
    let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
    let mut chunk = [0; 512];
    loop {
        match reader.next_frame() {
            Ok(Some(frame)) => return Ok(Ok(frame)),
            Ok(None) => {}
            Err(error) => return Ok(Err(error)),
        }
        let left = time_left(deadline).ok_or(io::ErrorKind::TimedOut)?;
        // Read nothing beyond the answer: the bytes after it are for the caller.
        let wanted = reader.missing_bytes().min(chunk.len());
        match stream.read(&mut chunk[..wanted], left) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(count) => reader.buffer_with_room().extend_from_slice(&chunk[..count]),
            Err(error) => repeat(error)?,
        }
    }
}

/// Returns `Ok` if the call was only interrupted.
fn repeat(error: io::Error) -> io::Result<()> {
    match error.kind() {
        io::ErrorKind::Interrupted => Ok(()),
        io::ErrorKind::WouldBlock => Err(io::ErrorKind::TimedOut.into()),
        _ => Err(error),
    }
}

fn time_left(deadline: Instant) -> Option<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    (!left.is_zero()).then_some(left)
}

fn unreachable(address: &str, error: &io::Error) -> Error {
    let message = format!("no node could be reached at {address}: {error}");
    let shortage = Error::of_shortage(format_args!("cannot connect to {address}"), error);
    // A timeout may be reported as EAGAIN.
    let shortage = shortage.filter(|_| error.kind() != io::ErrorKind::WouldBlock);
    shortage.unwrap_or_else(|| Error::rejected(Code::Unreachable, message))
}
