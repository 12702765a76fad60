//! The nodes that a client knows, and how it connects to one of them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::OnceLock;
use std::time::Duration;
use std::{fmt, io};

use socket2::{Domain, Socket, Type};

use crate::options::address::check_dialable;
use crate::os::fork::CloseOnFork;
use crate::os::lock::Mutex;
use crate::os::stream::{self, Stream};
use crate::security::{Security, SessionError, TlsStream};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;
use crate::wire::handshake::{decode_answer, HANDSHAKE_BYTES_MAX};
use crate::wire::{frame, FrameKind, FrameReader, Refuse, Welcome, WireError, PROTOCOL_MAX};

/// The addresses of some nodes of a cluster, and the key with which a client connects to them.
pub struct Endpoints {
    /// A file is read for each connection, so that a key can be replaced before it expires.
    client_key: String,
    given: Vec<String>,
    /// The given ones and the learned ones, the next to try first.
    addresses: Mutex<VecDeque<String>>,
    /// That of the first node that has answered. Without TLS, nothing else tells clusters apart.
    cluster: OnceLock<String>,
    /// A simulator replaces it.
    pub(super) connect: Connect,
}

/// Opens a stream to an address. It may block for about this long.
pub type Connect = Box<dyn Fn(&str, Duration) -> io::Result<Box<dyn Stream>> + Send + Sync>;

impl Endpoints {
    /// See [`Client::connect`](crate::Client::connect).
    pub fn new(addresses: Vec<String>, client_key: &str) -> Result<Endpoints> {
        if addresses.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "give the address of some node"));
        }
        addresses.iter().try_for_each(|address| check_dialable(address))?;
        let client_key = client_key.to_string();
        let endpoints = Endpoints { client_key, ..Endpoints::without_key(addresses) };
        endpoints.security().map(|_| endpoints)
    }

    pub(super) fn without_key(given: Vec<String>) -> Endpoints {
        let addresses = Mutex::new(given.iter().cloned().collect());
        let (client_key, cluster) = Default::default();
        Endpoints { client_key, addresses, given, cluster, connect: Box::new(connect_by_name) }
    }

    /// Replaces the addresses that were learned before. The given ones always stay.
    pub(super) fn learn(&self, nodes: &BTreeMap<NodeId, String>) {
        let mut addresses = self.addresses.lock();
        let mut new = BTreeSet::from_iter(nodes.values());
        addresses.retain(|known| new.remove(known) || self.given.contains(known));
        addresses.extend(new.into_iter().cloned());
    }

    /// What the file of the key has now. `None` without a file, or while that has no valid key.
    pub(super) fn key_in_file(&self) -> Option<Vec<u8>> {
        std::fs::read(&self.client_key).ok().filter(|_| self.security().is_ok())
    }

    /// All addresses, in the order in which to try them.
    pub fn addresses(&self) -> Vec<String> {
        self.addresses.lock().iter().cloned().collect()
    }

    /// Makes this address the last to try.
    pub fn avoid(&self, address: &str) {
        self.addresses.lock().make_contiguous().sort_by_key(|known| known == address);
    }

    /// Blocks. Each step may take `timeout`.
    ///
    /// **Errors**: `Unreachable` or `Busy` if another attempt may help; else `PermissionDenied`,
    /// `HandshakeRefused`, `WrongIdentity`, or `InvalidArgument` for the key.
    pub(super) fn dial(&self, address: &str, timeout: Duration) -> Result<Box<dyn Stream>> {
        let failed =
            |code, why: &dyn fmt::Display| Error::rejected(code, format!("{address}: {why}"));
        let security = self.security()?;
        let greeted = (self.connect)(address, timeout).and_then(|it| greet(it, security, timeout));
        let (stream, answer) = greeted.map_err(|error| {
            match error.get_ref().is_some_and(|it| it.is::<SessionError>() || it.is::<WireError>())
            {
                true => failed(Code::HandshakeRefused, &error),
                false if stream::is_transient(&error) => failed(Code::Unreachable, &"no answer"),
                false => failed(Code::Unreachable, &error),
            }
        })?;
        let cluster = answer.map_err(|it| failed(it.code, &it.sentence))?.peer_info.cluster;
        match self.cluster.get_or_init(|| cluster.clone()) {
            known if *known == cluster => Ok(stream),
            known => {
                let why = format!("it is of the cluster {cluster:?}, and not of {known:?}");
                Err(failed(Code::WrongIdentity, &why))
            }
        }
    }

    fn security(&self) -> Result<Option<Security>> {
        (!self.client_key.is_empty()).then(|| Security::of_client(&self.client_key)).transpose()
    }
}

fn greet(
    mut stream: Box<dyn Stream>,
    security: Option<Security>,
    timeout: Duration,
) -> io::Result<(Box<dyn Stream>, Greeting)> {
    if let Some(security) = &security {
        stream = Box::new(TlsStream::dialed(stream, security, timeout)?);
    }
    // It fits into the buffer of a new socket.
    let hello = frame::encode(FrameKind::ClientHello, &PROTOCOL_MAX.to_le_bytes());
    stream.write(&hello, timeout)?;
    let (mut reader, mut buffer) = (FrameReader::new(HANDSHAKE_BYTES_MAX), [0; 512]);
    loop {
        match stream.read(&mut buffer, timeout)? {
            0 => return Err(io::ErrorKind::ConnectionAborted.into()),
            count => reader.buffer_with_room().extend_from_slice(&buffer[..count]),
        }
        if let Some(answer) = reader.next_frame().map_err(io::Error::other)? {
            return Ok((stream, decode_answer(&answer).map_err(io::Error::other)?));
        }
    }
}

type Greeting = std::result::Result<Welcome, Refuse>;

/// The key must not appear in logs.
impl fmt::Debug for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Endpoints").field(&self.addresses()).finish()
    }
}

fn connect_by_name(address: &str, timeout: Duration) -> io::Result<Box<dyn Stream>> {
    let mut connected = Err(io::ErrorKind::AddrNotAvailable.into());
    for remote in address.to_socket_addrs()? {
        connected = connected.or_else(|_| connect(remote, timeout));
    }
    connected
}

fn connect(remote: SocketAddr, timeout: Duration) -> io::Result<Box<dyn Stream>> {
    let domain = Domain::for_address(remote);
    let socket = CloseOnFork::create(|| Socket::new(domain, Type::STREAM, None))?;
    socket.connect_timeout(&remote.into(), timeout)?;
    let stream = stream::of_socket(socket);
    stream.prepare().map(|()| stream)
}
