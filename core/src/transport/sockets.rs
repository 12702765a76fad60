//! What the transport needs from a network: non-blocking sockets, their readiness, and names.
//!
//! `tcp.rs` implements this with the operating system, and the simulator with its links. As in
//! [`crate::disk`], a method is about one system call, and returns its error. A call that would
//! block fails with `WouldBlock`.

use std::io::{self, IoSlice};
use std::net::{Shutdown, SocketAddr};
use std::time::Duration;

use bytes::BytesMut;

use super::supplied::SuppliedSocket;
use crate::os::peer_user::PeerUser;
use crate::os::stream::Stream;
use crate::types::error::{Error, Result};
use crate::types::ids::NodeId;

/// An edge-triggered event: it is repeated only after a call has failed with `WouldBlock`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SocketEvent {
    /// A connection can be accepted.
    Listener,
    /// Of the socket that is watched as `slot`. `is_closed`: the peer sends nothing more.
    Socket { slot: usize, is_readable: bool, is_writable: bool, is_closed: bool },
}

/// A name as it was given, and its socket addresses, of which there is at least one.
pub type Resolved = (String, Result<Vec<SocketAddr>>);

/// The listener and the event queue of one event loop. Only `wait` blocks.
pub trait Sockets: Send {
    /// Blocks until a socket is ready, the event loop is woken, or the timeout expires.
    fn wait(&mut self, timeout: Duration);
    /// Adds the events of the last `wait` to `ready`.
    fn take_ready(&mut self, ready: &mut Vec<SocketEvent>);
    /// Why the last `wait` failed, if it did.
    fn wait_failure(&self) -> Option<&Error> {
        None
    }
    fn accept(&mut self) -> io::Result<(Box<dyn Socket>, SocketAddr)>;
    /// Begins to connect. The socket becomes ready when that has succeeded or failed.
    fn connect(&mut self, remote: SocketAddr) -> io::Result<Box<dyn Socket>>;
    /// Takes over a socket of the program. It becomes writable at once when it is watched.
    fn adopt(&mut self, _socket: SuppliedSocket) -> io::Result<Box<dyn Socket>> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "this network takes no other sockets"))
    }
    /// Begins to resolve `host:port`.
    fn resolve(&mut self, name: &str);
    fn next_resolved(&mut self) -> Option<Resolved>;
    /// Whether the network itself proves who is at the other end of a socket, in place of TLS.
    fn authenticates(&self) -> bool {
        false
    }
    /// Who owns the other end of the connection that was accepted from `remote`.
    fn peer_user(&mut self, _remote: SocketAddr) -> io::Result<PeerUser> {
        Ok(PeerUser::Trusted)
    }
}

/// One end of a connection, closed on drop.
pub trait Socket: Send {
    /// Reports its events from now on, including that it is writable.
    fn watch(&mut self, slot: usize) -> io::Result<()>;
    /// Sets whether it is reported as writable.
    fn watch_writable(&mut self, is_wanted: bool) -> io::Result<()>;
    fn unwatch(&mut self);
    /// Whether a dialed socket is connected yet, or why it never will be.
    fn is_connected(&self) -> io::Result<bool>;
    /// Makes it send small writes at once, and fail after about `dead_after` if the peer vanishes.
    fn configure(&self, dead_after: Duration) -> io::Result<()>;
    /// Limits the bytes that the system accepts before it can send them, if it has such a limit.
    fn limit_unsent(&self, _bytes: usize) -> io::Result<()> {
        Ok(())
    }
    /// Returns 0 at the end of the stream.
    fn receive(&mut self, room: &mut [u8]) -> io::Result<usize>;
    /// Like `receive`, but appends to `buffer`, up to its capacity.
    fn receive_into(&mut self, buffer: &mut BytesMut) -> io::Result<usize>;
    fn send(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize>;
    /// Whether bytes have arrived that were not read yet.
    fn has_input(&self) -> bool;
    fn shut_down(&self, how: Shutdown) -> io::Result<()>;
    fn round_trip(&self) -> Option<Duration> {
        None
    }
    /// The node at the other end: see [`Sockets::authenticates`].
    fn authenticated_peer(&self) -> Option<NodeId> {
        None
    }
    /// Whether the other end is a client instead.
    fn is_of_client(&self) -> bool {
        false
    }
    /// Turns a socket that is not watched into a blocking one, without timeouts of its own.
    fn into_stream(self: Box<Self>) -> io::Result<Box<dyn Stream>>;
}
