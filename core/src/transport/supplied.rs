//! Sockets that the program has connected or accepted.

use std::io::{self, ErrorKind, IoSlice};
use std::net::{Ipv4Addr, Shutdown, SocketAddr};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};

use super::sockets::Socket;
use super::tcp::TcpSocket;
use crate::os::fork::CloseOnFork;
use crate::os::socket::{self, OwnedSocket};
use crate::os::stream::{self, Stream};

/// Limit on the bytes that the program has read from a socket before it hands the socket over.
const ALREADY_READ_BYTES_MAX: usize = 64 << 10;

/// A connected, non-blocking TCP or Unix stream socket on its way to the event loop.
pub struct SuppliedSocket {
    socket: CloseOnFork<OwnedSocket>,
    /// `None` for a Unix socket.
    remote: Option<SocketAddr>,
    already_read: Bytes,
}

impl SuppliedSocket {
    /// **Errors**: why the socket cannot be used. It is closed then.
    pub fn new(socket: OwnedSocket, already_read: &[u8]) -> Result<SuppliedSocket, String> {
        const EXPECTED: &str = "expected a connected TCP or Unix stream socket";
        if already_read.len() > ALREADY_READ_BYTES_MAX {
            return Err(format!(
                "`already_read` has {} bytes, but may have {ALREADY_READ_BYTES_MAX}",
                already_read.len()
            ));
        }
        let socket = CloseOnFork::adopt(socket2::Socket::from(socket));
        let failed = |error| format!("{error}; {EXPECTED}");
        if socket.r#type().map_err(failed)? != socket2::Type::STREAM {
            return Err(format!("it is not a stream socket; {EXPECTED}"));
        }
        let peer = socket.peer_addr().map_err(failed)?;
        let remote = peer.as_socket();
        if remote.is_none() && !peer.is_unix() {
            return Err(format!("it has the address family {}; {EXPECTED}", peer.family()));
        }
        socket.set_nonblocking(true).and_then(|()| socket::adopt(&socket)).map_err(failed)?;
        let already_read = Bytes::copy_from_slice(already_read);
        Ok(SuppliedSocket { socket: socket.convert(), remote, already_read })
    }

    /// The address of the other end; `0.0.0.0:0` for a Unix socket.
    pub(super) fn remote(&self) -> SocketAddr {
        self.remote.unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into())
    }

    /// `attach` ties the descriptor to an event queue.
    pub(super) fn adopt(
        self,
        attach: impl FnOnce(CloseOnFork<OwnedSocket>) -> TcpSocket,
    ) -> Box<dyn Socket> {
        let SuppliedSocket { socket, remote, already_read } = self;
        Box::new(AdoptedSocket { inner: attach(socket), is_tcp: remote.is_some(), already_read })
    }
}

struct AdoptedSocket {
    /// Polling, reading and writing are the same system calls for a Unix socket.
    inner: TcpSocket,
    is_tcp: bool,
    /// Received before anything from `inner`.
    already_read: Bytes,
}

/// Adds a read from the socket to `served` bytes of `already_read`. Both belong in one call: the
/// caller takes a short read for a drained socket, and no further event would come.
fn continued(served: usize, received: io::Result<usize>) -> io::Result<usize> {
    match received {
        Err(error) if served > 0 && error.kind() == ErrorKind::WouldBlock => Ok(served),
        received => received.map(|bytes| served + bytes),
    }
}

impl Socket for AdoptedSocket {
    fn watch(&mut self, slot: usize) -> io::Result<()> {
        self.inner.watch(slot)
    }

    fn watch_writable(&mut self, is_wanted: bool) -> io::Result<()> {
        self.inner.watch_writable(is_wanted)
    }

    fn unwatch(&mut self) {
        self.inner.unwatch();
    }

    fn is_connected(&self) -> io::Result<bool> {
        Ok(true)
    }

    fn configure(&self, dead_after: Duration) -> io::Result<()> {
        if self.is_tcp { self.inner.configure(dead_after) } else { Ok(()) }
    }

    fn limit_unsent(&self, bytes: usize) -> io::Result<()> {
        if self.is_tcp { self.inner.limit_unsent(bytes) } else { Ok(()) }
    }

    fn receive(&mut self, room: &mut [u8]) -> io::Result<usize> {
        let served = self.already_read.len().min(room.len());
        self.already_read.copy_to_slice(&mut room[..served]);
        if served == room.len() {
            return Ok(served);
        }
        continued(served, self.inner.receive(&mut room[served..]))
    }

    fn receive_into(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        let room = buffer.capacity() - buffer.len();
        let served = self.already_read.len().min(room);
        buffer.extend_from_slice(&self.already_read.split_to(served));
        if served == room {
            return Ok(served);
        }
        continued(served, self.inner.receive_into(buffer))
    }

    fn send(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.inner.send(slices)
    }

    fn has_input(&self) -> bool {
        !self.already_read.is_empty() || self.inner.has_input()
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.inner.shut_down(how)
    }

    fn round_trip(&self) -> Option<Duration> {
        self.is_tcp.then(|| self.inner.round_trip()).flatten()
    }

    /// `already_read` is empty by now: a peer cannot finish TLS before it has our answer.
    fn into_stream(self: Box<Self>) -> io::Result<Box<dyn Stream>> {
        if self.is_tcp {
            return Box::new(self.inner).into_stream();
        }
        Ok(stream::of_socket(self.inner.into_descriptor().convert()))
    }
}
