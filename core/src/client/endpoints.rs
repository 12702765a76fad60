//! What a client is given, and how it connects to one IP address.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;
use std::{fmt, io};

use socket2::Socket;

use crate::options::address::check_dialable;
use crate::os::fork::CloseOnFork;
use crate::os::lock::Mutex;
use crate::os::socket::wait_writable;
use crate::os::stream::{self, Stream};
use crate::security::{ClientKey, Security, SessionError, TlsStream};
use crate::transport::resolve_on_thread;
use crate::types::error::{Code, Error, Result};
use crate::wire::handshake::{HANDSHAKE_BYTES_MAX, PeerInfo, decode_answer};
use crate::wire::{FrameKind, FrameReader, PROTOCOL_MAX, Refuse, Welcome, WireError, frame};

/// A node hangs if it leaves a question, or a step of connecting, unanswered for this long.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// A step waits this many times, so that a client which closes need not wait for a dead address.
const WAITS_PER_STEP: u32 = 40;

/// The addresses of some nodes of a cluster, and the key with which a client connects to them.
#[derive(Clone)]
pub struct Endpoints {
    pub(super) addresses: Vec<String>,
    pub(super) key: ClientKey,
}

impl Endpoints {
    /// See [`Client::connect`](crate::Client::connect).
    ///
    /// **Errors**: `InvalidArgument`, `AddressInvalid`.
    pub fn new(
        addresses: impl IntoIterator<Item = impl Into<String>>,
        client_key: &str,
    ) -> Result<Endpoints> {
        let addresses = Vec::from_iter(addresses.into_iter().map(Into::into));
        if addresses.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "give the address of some node"));
        }
        for address in addresses.iter() {
            check_dialable(address)?;
        }
        Ok(Endpoints { addresses, key: ClientKey::new(client_key)? })
    }
}

/// The key must not appear in logs.
impl fmt::Debug for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Endpoints").field(&self.addresses).finish()
    }
}

/// What a client needs of the network. A simulator has its own.
pub trait Network: Send + Sync {
    /// Calls `done` with the IP addresses of a name, each with its port. Does not block.
    fn resolve(&self, name: &str, done: Box<dyn FnOnce(Result<Vec<SocketAddr>>) + Send>);

    /// Opens a stream. Blocks for `timeout` at a time, and gives up once `keeps_waiting` is false.
    fn connect(
        &self,
        remote: SocketAddr,
        timeout: Duration,
        keeps_waiting: &mut dyn FnMut() -> bool,
    ) -> io::Result<Box<dyn Stream>>;
}

pub(crate) struct Tcp;

impl Network for Tcp {
    fn resolve(&self, name: &str, done: Box<dyn FnOnce(Result<Vec<SocketAddr>>) + Send>) {
        resolve_on_thread(name, done);
    }

    fn connect(
        &self,
        remote: SocketAddr,
        timeout: Duration,
        keeps_waiting: &mut dyn FnMut() -> bool,
    ) -> io::Result<Box<dyn Stream>> {
        let begin = || mio::net::TcpStream::connect(remote).map(std::net::TcpStream::from);
        let socket = CloseOnFork::create(|| begin().map(Socket::from))?;
        while !wait_writable(&*socket, timeout)? {
            if !keeps_waiting() {
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
        if let Some(error) = socket.take_error()? {
            return Err(error);
        }
        let stream = stream::of_socket(socket);
        stream.prepare().map(|()| stream)
    }
}

/// Connects as a client.
pub(super) struct ClientDialer {
    pub network: Box<dyn Network>,
    key: Mutex<ClientKey>,
    /// That of the first node that has answered. Without TLS, nothing else tells clusters apart.
    cluster: OnceLock<String>,
}

impl ClientDialer {
    pub fn new(network: Box<dyn Network>, key: ClientKey) -> ClientDialer {
        ClientDialer { network, key: Mutex::new(key), cluster: OnceLock::new() }
    }

    /// Reads its file again, so that a key can be replaced before it expires.
    pub fn current_key(&self) -> ClientKey {
        let mut key = self.key.lock();
        key.reload();
        key.clone()
    }

    /// Blocks, but only briefly once `is_wanted` is false.
    ///
    /// **Errors**: `Unreachable` or `Busy` if another attempt may help; else `PermissionDenied`,
    /// `HandshakeRefused`, `WrongIdentity`, or `InvalidArgument` for the key.
    pub fn dial(
        &self,
        remote: SocketAddr,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<(Box<dyn Stream>, PeerInfo)> {
        let security = self.current_key().security()?;
        let (stream, answer) = self.greet(remote, security, is_wanted).map_err(describe)?;
        let node = answer.map_err(|it| Error::rejected(it.code, it.sentence))?.peer_info;
        let known = self.cluster.get_or_init(|| node.cluster.clone());
        if *known != node.cluster {
            let message = format!("it is of the cluster {:?}, and not of {known:?}", node.cluster);
            return Err(Error::rejected(Code::WrongIdentity, message));
        }
        Ok((stream, node))
    }

    fn greet(
        &self,
        remote: SocketAddr,
        security: Option<Security>,
        is_wanted: &dyn Fn() -> bool,
    ) -> io::Result<(Box<dyn Stream>, Greeting)> {
        let wait = ANSWER_TIMEOUT / WAITS_PER_STEP;
        let mut stream = self.network.connect(remote, wait, &mut step_timeout(is_wanted))?;
        if let Some(security) = &security {
            let mut secured = TlsStream::dialed(stream, security)?;
            with_timeout(is_wanted, || secured.handshake(wait))?;
            stream = Box::new(secured);
        }
        // It fits into the buffer of a new socket.
        let hello = frame::encode(FrameKind::ClientHello, &PROTOCOL_MAX.to_le_bytes());
        stream.write(&hello, ANSWER_TIMEOUT)?;
        let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
        let mut buffer = [0; 512];
        loop {
            match with_timeout(is_wanted, || stream.read(&mut buffer, wait))? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                count => reader.buffer_with_room().extend_from_slice(&buffer[..count]),
            }
            if let Some(answer) = reader.next_frame().map_err(io::Error::other)? {
                return Ok((stream, decode_answer(&answer).map_err(io::Error::other)?));
            }
        }
    }
}

type Greeting = std::result::Result<Welcome, Refuse>;

/// Says after each wait of a step whether it may wait again.
fn step_timeout(is_wanted: &dyn Fn() -> bool) -> impl FnMut() -> bool + '_ {
    let mut waits = 1..WAITS_PER_STEP;
    move || waits.next().is_some() && is_wanted()
}

fn with_timeout<T>(
    is_wanted: &dyn Fn() -> bool,
    mut step: impl FnMut() -> io::Result<T>,
) -> io::Result<T> {
    let mut keeps_waiting = step_timeout(is_wanted);
    loop {
        match step() {
            Err(error) if stream::is_transient(&error) && keeps_waiting() => {}
            result => return result,
        }
    }
}

fn describe(error: io::Error) -> Error {
    if error.get_ref().is_some_and(|it| it.is::<SessionError>() || it.is::<WireError>()) {
        return Error::rejected(Code::HandshakeRefused, error.to_string());
    }
    let message = match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            "it has closed the connection, as a balancer does whose nodes are down".to_string()
        }
        _ if stream::is_transient(&error) => "no answer".to_string(),
        _ => error.to_string(),
    };
    Error::rejected(Code::Unreachable, message)
}
