//! The operating system's TCP sockets, and the poll that an event loop sleeps in.

use std::io::{self, ErrorKind, IoSlice, Read};
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use socket2::SockRef;

use super::TransportOptions;
use super::resolver::{self, Resolver};
use super::sockets::{Resolved, Socket, SocketEvent, Sockets};
use super::supplied::SuppliedSocket;
use crate::options::address::NO_ADDRESS;
use crate::os::fork::CloseOnFork;
use crate::os::lock::Mutex;
use crate::os::peer_user::{PeerUser, PeerUsers};
use crate::os::socket::{self, OwnedSocket, SEND_FLAGS};
use crate::os::spin::AdaptiveSpin;
use crate::os::stream::{self, Stream};
use crate::types::error::{Code, Error, Result};

const WAKER: Token = Token(0);
const LISTENER: Token = Token(1);
/// The token of slot 0.
const FIRST_SLOT: usize = 2;
const EVENTS_PER_POLL: usize = 256;

/// The maximum spin time. A peer whose disk is as fast as ours responds within it.
const MOST: Duration = Duration::from_micros(200);
const STREAK: u32 = 4;
/// After a turn this long the loop does not spin: sleeping costs little in comparison, and lets
/// more messages accumulate.
const BUSY: Duration = Duration::from_millis(1);
/// If yielding took this long, other threads need the processor: stop spinning.
const CONTENDED_AFTER: Duration = Duration::from_micros(20);
/// How long to sleep after a poll has failed, so that the loop does not spin.
pub(crate) const POLL_AGAIN: Duration = Duration::from_millis(10);

pub struct TcpSockets {
    poll: Arc<SocketPoll>,
    registry: Arc<Registry>,
    /// With its address. `None` if the program supplies all connections.
    listener: Option<(CloseOnFork<TcpListener>, SocketAddr)>,
    /// `None` if the system cannot tell them, or the node does not ask.
    users: Option<PeerUsers>,
    resolver: Resolver,
    /// Why the poll whose events were last taken has failed, if it has.
    poll_failure: Option<Error>,
}

/// What an event loop sleeps in. Meanwhile another thread may use the sockets.
pub struct SocketPoll(Mutex<PollState>);

struct PollState {
    poll: mio::Poll,
    events: mio::Events,
    spin: AdaptiveSpin,
    /// When the last wait ended.
    awake_since: Instant,
    /// Why the last poll failed, if it did.
    failure: Option<Error>,
}

impl TcpSockets {
    /// Starts to listen, and fills in `bound_address`, and `advertised_address` if that is empty.
    /// Also returns the waker that ends a wait.
    ///
    /// **Errors**: `AddressInUse`; `AddressInvalid`; `InsecureAddress` for a non-loopback address
    /// with neither `security` nor `insecure_transport`. A host name is resolved here, which may
    /// block.
    pub fn bind(options: &mut TransportOptions) -> Result<(TcpSockets, mio::Waker)> {
        let no_poll = |error| Error::of_system("the system has no event queue for sockets", &error);
        let poll = mio::Poll::new().map_err(no_poll)?;
        let waker = mio::Waker::new(poll.registry(), WAKER).map_err(no_poll)?;
        let registry = Arc::new(poll.registry().try_clone().map_err(no_poll)?);
        let is_listening = options.listen_address != NO_ADDRESS;
        let mut listener = is_listening.then(|| listen(options)).transpose()?;
        let mut users = None;
        if let Some((socket, local_address)) = &mut listener {
            options.bound_address = Some(*local_address);
            if options.advertised_address.is_empty() {
                options.advertised_address = advertise(*local_address)?;
            }
            registry
                .register(&mut **socket, LISTENER, Interest::READABLE)
                .map_err(|error| listen_error(&options.listen_address, &error))?;
            if options.is_for_own_user() {
                users = peer_users(*local_address)?;
            }
        }
        let poll = PollState {
            poll,
            events: mio::Events::with_capacity(EVENTS_PER_POLL),
            spin: AdaptiveSpin::new(MOST, STREAK),
            awake_since: Instant::now(),
            failure: None,
        };
        let sockets = TcpSockets {
            poll: Arc::new(SocketPoll(Mutex::new(poll))),
            registry,
            listener,
            users,
            resolver: Resolver::new(),
            poll_failure: None,
        };
        Ok((sockets, waker))
    }

    pub(crate) fn poll(&self) -> Arc<SocketPoll> {
        self.poll.clone()
    }

    fn socket(&self, stream: CloseOnFork<TcpStream>) -> TcpSocket {
        let registry = self.registry.clone();
        TcpSocket { stream, registry, token: WAKER, is_watched_writable: true }
    }
}

impl SocketPoll {
    /// As [`Sockets::wait`].
    pub(crate) fn wait(&self, timeout: Duration) {
        self.0.lock().wait(timeout);
    }
}

impl PollState {
    fn wait(&mut self, timeout: Duration) {
        if timeout.is_zero() {
            self.poll_sockets(timeout);
            return;
        }
        let begun = Instant::now();
        if begun - self.awake_since >= BUSY {
            self.spin.reset();
        }
        let spins = self.spin.is_worthwhile();
        let came = spins && self.spin(MOST.min(timeout)) || self.poll_sockets(timeout);
        self.awake_since = Instant::now();
        if came {
            self.spin.waited(self.awake_since - begun);
        } else {
            self.spin.reset();
        }
    }

    /// Polls the sockets for up to `timeout`. Returns whether there are events.
    fn poll_sockets(&mut self, timeout: Duration) -> bool {
        match self.poll.poll(&mut self.events, Some(timeout)) {
            Ok(()) => self.failure = None,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => {
                self.failure = Some(Error::of_system("cannot poll the sockets", &error));
                std::thread::sleep(timeout.min(POLL_AGAIN));
            }
        }
        !self.events.is_empty()
    }

    /// Polls without sleeping until there are events, but no longer than `most`, and not while
    /// other threads need the processor.
    fn spin(&mut self, most: Duration) -> bool {
        let begun = Instant::now();
        let mut looked = begun;
        while !self.poll_sockets(Duration::ZERO) {
            if looked - begun >= most {
                return false;
            }
            std::thread::yield_now();
            let now = Instant::now();
            if now - looked >= CONTENDED_AFTER {
                return self.poll_sockets(Duration::ZERO);
            }
            looked = now;
        }
        true
    }
}

impl Sockets for TcpSockets {
    fn wait(&mut self, timeout: Duration) {
        self.poll.wait(timeout);
    }

    fn take_ready(&mut self, ready: &mut Vec<SocketEvent>) {
        let poll = self.poll.0.lock();
        self.poll_failure.clone_from(&poll.failure);
        for event in poll.events.iter().filter(|event| event.token() != WAKER) {
            ready.push(match event.token().0.checked_sub(FIRST_SLOT) {
                None => SocketEvent::Listener,
                Some(slot) => SocketEvent::Socket {
                    slot,
                    is_readable: event.is_readable(),
                    is_writable: event.is_writable(),
                    is_closed: event.is_read_closed() || event.is_error(),
                },
            });
        }
    }

    fn wait_failure(&self) -> Option<&Error> {
        self.poll_failure.as_ref()
    }

    fn accept(&mut self) -> io::Result<(Box<dyn Socket>, SocketAddr)> {
        let (listener, local_address) = self.listener.as_ref().ok_or(ErrorKind::WouldBlock)?;
        let mut remote = *local_address;
        let stream = CloseOnFork::create(|| {
            let (stream, address) = listener.accept()?;
            remote = address;
            Ok(stream)
        })?;
        Ok((Box::new(self.socket(stream)), remote))
    }

    fn connect(&mut self, remote: SocketAddr) -> io::Result<Box<dyn Socket>> {
        Ok(Box::new(self.socket(CloseOnFork::create(|| TcpStream::connect(remote))?)))
    }

    fn adopt(&mut self, socket: SuppliedSocket) -> io::Result<Box<dyn Socket>> {
        Ok(socket.adopt(|descriptor| self.socket(descriptor.convert())))
    }

    fn resolve(&mut self, name: &str) {
        self.resolver.start(name);
    }

    fn next_resolved(&mut self) -> Option<Resolved> {
        self.resolver.next()
    }

    fn peer_user(&mut self, remote: SocketAddr) -> io::Result<PeerUser> {
        self.users.as_mut().map_or(Ok(PeerUser::Unknown), |users| users.of(remote))
    }
}

impl Drop for TcpSockets {
    /// Frees the port even if a child has a copy of the socket, as it does until it first runs.
    fn drop(&mut self) {
        if let Some((listener, _)) = &self.listener {
            let _ = SockRef::from(listener).shutdown(Shutdown::Both);
        }
    }
}

/// Listens on the first resolved address that can be bound.
fn listen(options: &TransportOptions) -> Result<(CloseOnFork<TcpListener>, SocketAddr)> {
    let given = &options.listen_address;
    let mut failure = None;
    for candidate in resolver::resolve(given)? {
        if !candidate.ip().is_loopback() && options.is_for_own_user() {
            let message = format!(
                "listening on {given} without protection lets anyone who can reach it read and \
                 change the data: set `cluster_key` to the same key on all nodes (`raftctl \
                 cluster-key` makes one), or set `insecure_transport` if every host in the \
                 network is trusted"
            );
            return Err(Error::rejected(Code::InsecureAddress, message));
        }
        let bound = CloseOnFork::create(|| TcpListener::bind(candidate))
            .and_then(|listener| listener.local_addr().map(|local| (listener, local)));
        match bound {
            Ok(bound) => return Ok(bound),
            Err(error) => failure = Some(listen_error(given, &error)),
        }
    }
    Err(failure.unwrap_or_else(|| listen_error(given, &io::ErrorKind::NotFound.into())))
}

/// A shortage is an error, because it must not open the node to every user.
fn peer_users(listener: SocketAddr) -> Result<Option<PeerUsers>> {
    PeerUsers::open(listener).map(Some).or_else(|error| {
        Error::of_shortage("cannot ask the kernel who connects", &error).map_or(Ok(None), Err)
    })
}

fn listen_error(given: &str, error: &io::Error) -> Error {
    if let Some(shortage) = Error::of_shortage(format!("cannot listen on {given}"), error) {
        return shortage;
    }
    let (code, advice) = match error.kind() {
        io::ErrorKind::AddrInUse => {
            (Code::AddressInUse, "another process listens there; stop it, or use port 0")
        }
        io::ErrorKind::PermissionDenied => {
            (Code::AddressInvalid, "ports below 1024 need privileges; use a higher one")
        }
        io::ErrorKind::AddrNotAvailable => {
            (Code::AddressInvalid, "no interface of this host has that address")
        }
        _ => (Code::AddressInvalid, "check `listen_address`"),
    };
    Error::rejected(code, format!("cannot listen on {given}: {error}; {advice}"))
}

/// The address to advertise if none is configured.
fn advertise(local: SocketAddr) -> Result<String> {
    if local.ip().is_unspecified() {
        let message = format!(
            "listening on {local}, all addresses of this host: set `advertised_address` to the \
             one that peers can reach"
        );
        return Err(Error::rejected(Code::AddressInvalid, message));
    }
    Ok(local.to_string())
}

pub(super) struct TcpSocket {
    stream: CloseOnFork<TcpStream>,
    registry: Arc<Registry>,
    token: Token,
    /// The system reports writability with every ACK from the peer, which causes useless wakeups
    /// unless output is pending.
    is_watched_writable: bool,
}

impl TcpSocket {
    pub(super) fn into_descriptor(self) -> CloseOnFork<OwnedSocket> {
        self.stream.convert()
    }
}

impl Socket for TcpSocket {
    fn watch(&mut self, slot: usize) -> io::Result<()> {
        self.token = Token(FIRST_SLOT + slot);
        self.registry.register(
            &mut *self.stream,
            self.token,
            Interest::READABLE | Interest::WRITABLE,
        )
    }

    fn watch_writable(&mut self, is_wanted: bool) -> io::Result<()> {
        if self.is_watched_writable == is_wanted {
            return Ok(());
        }
        let interest =
            if is_wanted { Interest::READABLE | Interest::WRITABLE } else { Interest::READABLE };
        self.registry.reregister(&mut *self.stream, self.token, interest)?;
        self.is_watched_writable = is_wanted;
        Ok(())
    }

    fn unwatch(&mut self) {
        // This fails only if the stream is not registered, and then there is nothing to undo.
        let _ = self.registry.deregister(&mut *self.stream);
    }

    fn is_connected(&self) -> io::Result<bool> {
        self.stream.take_error()?.map_or(Ok(()), Err)?;
        match self.stream.peer_addr() {
            Err(error) if error.kind() == ErrorKind::NotConnected => Ok(false),
            Err(error) => Err(error),
            // If nothing listens on a local port and the OS picks that same port for our end, TCP
            // connects the socket to itself. That would keep the peer from binding the port when it
            // restarts.
            Ok(remote) if remote == self.stream.local_addr()? => {
                Err(ErrorKind::ConnectionRefused.into())
            }
            Ok(_) => Ok(true),
        }
    }

    /// A vanished peer is noticed by keep-alive when nothing is being sent, otherwise because sent
    /// bytes stay unacknowledged. By default TCP would retry at growing intervals for a quarter of
    /// an hour, even after the network is back.
    fn configure(&self, dead_after: Duration) -> io::Result<()> {
        let socket = SockRef::from(&self.stream);
        socket.set_tcp_nodelay(true)?;
        // Keep-alive times are whole seconds.
        let after = dead_after.max(Duration::from_secs(1));
        let keepalive = socket2::TcpKeepalive::new().with_time(after);
        socket.set_tcp_keepalive(&keepalive.with_interval(Duration::from_secs(1)))?;
        socket::limit_unacknowledged(&socket, Some(dead_after))
    }

    fn limit_unsent(&self, bytes: usize) -> io::Result<()> {
        socket::limit_unsent(&SockRef::from(&self.stream), bytes.try_into().ok())
    }

    fn receive(&mut self, room: &mut [u8]) -> io::Result<usize> {
        self.stream.read(room)
    }

    fn receive_into(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        let stream = &self.stream;
        let room = buffer.spare_capacity_mut();
        let bytes = stream.try_io(|| SockRef::from(stream).recv(room))?;
        let length = buffer.len() + bytes;
        // SAFETY: recv has initialised the first `bytes` bytes of the spare capacity, which follow
        // `buffer.len()` initialised ones.
        unsafe { buffer.set_len(length) };
        Ok(bytes)
    }

    fn send(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.stream.try_io(|| {
            let socket = SockRef::from(&self.stream);
            match slices {
                [only] => socket.send_with_flags(only, SEND_FLAGS),
                _ => socket.send_vectored_with_flags(slices, SEND_FLAGS),
            }
        })
    }

    fn has_input(&self) -> bool {
        self.stream.peek(&mut [0]).is_ok_and(|bytes| bytes > 0)
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.stream.shutdown(how)
    }

    fn round_trip(&self) -> Option<Duration> {
        socket::round_trip(&SockRef::from(&self.stream))
    }

    fn into_stream(self: Box<Self>) -> io::Result<Box<dyn Stream>> {
        // Snapshot transfers have their own deadlines, and the application may take long to produce
        // or take the data.
        socket::limit_unacknowledged(&SockRef::from(&self.stream), None)?;
        socket::limit_unsent(&SockRef::from(&self.stream), None)?;
        Ok(stream::of_socket(self.stream.convert()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::Uuid;
    use crate::types::message::PeerIdentity;

    fn sockets() -> (TcpSockets, mio::Waker) {
        let identity = PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) };
        TcpSockets::bind(&mut TransportOptions::new("sockets", identity)).unwrap()
    }

    /// Sockets in the state that follows a few short waits.
    fn expecting() -> (TcpSockets, mio::Waker) {
        let (sockets, waker) = sockets();
        for _ in 0..STREAK {
            sockets.poll.0.lock().spin.waited(Duration::ZERO);
        }
        (sockets, waker)
    }

    #[test]
    fn who_worked_for_long_sleeps() {
        let (mut sockets, waker) = expecting();
        sockets.poll.0.lock().awake_since -= BUSY;
        waker.wake().unwrap();
        sockets.wait(Duration::from_secs(60));
        assert!(!sockets.poll.0.lock().spin.is_worthwhile());
    }

    #[test]
    fn a_ready_event_ends_a_wait_whether_it_spins_or_sleeps() {
        for (mut sockets, waker) in [sockets(), expecting()] {
            waker.wake().unwrap();
            sockets.wait(Duration::from_secs(60));
            assert!(!sockets.poll.0.lock().events.is_empty());
        }
    }

    #[test]
    fn an_event_that_arrives_after_the_spin_ends_the_sleep() {
        let (mut sockets, waker) = expecting();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                std::thread::sleep(MOST * 50);
                waker.wake().unwrap();
            });
            sockets.wait(Duration::from_secs(60));
        });
        assert!(!sockets.poll.0.lock().events.is_empty());
    }

    #[test]
    fn a_wait_without_events_ends_with_its_time_and_lowers_the_expectation() {
        let (mut sockets, _waker) = expecting();
        let timeout = MOST * 2;
        let begun = Instant::now();
        sockets.wait(timeout);
        assert!(begun.elapsed() >= timeout);
        assert!(sockets.poll.0.lock().events.is_empty());
        assert!(!sockets.poll.0.lock().spin.is_worthwhile());
    }
}
