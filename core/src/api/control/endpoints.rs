//! The nodes that a client knows, and how it connects to one of them.

use std::collections::VecDeque;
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
use crate::wire::handshake::{decode_answer, HANDSHAKE_BYTES_MAX};
use crate::wire::{frame, FrameKind, FrameReader, Refuse, Welcome, WireError, PROTOCOL_MAX};

/// The addresses of some nodes of a cluster, and the key with which a client connects to them: see
/// [`ControlClient::dial`](crate::ControlClient::dial).
///
/// **Threads**: it may be used from any thread.
pub struct Endpoints {
    security: Option<Security>,
    given: Vec<String>,
    /// The given ones and the learned ones, the next to try first.
    addresses: Mutex<VecDeque<String>>,
    /// That of the first node that has answered. Without TLS, nothing else tells clusters apart.
    cluster: OnceLock<String>,
}

impl Endpoints {
    /// `client_key` is one of these, or the path of a file that has it:
    ///
    /// - a text from [`generate_client_key`](crate::generate_client_key);
    /// - with your own authority, PEM: the client's certificate, then those of the authorities, and
    ///   its private key.
    ///
    /// It is empty for nodes whose connections are plain.
    ///
    /// **Errors**: `InvalidArgument`, also for a key that has expired; `AddressInvalid`.
    pub fn new(addresses: Vec<String>, client_key: &str) -> Result<Endpoints> {
        if addresses.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "give the address of some node"));
        }
        addresses.iter().try_for_each(|address| check_dialable(address))?;
        let security = (!client_key.is_empty()).then(|| Security::of_client(client_key));
        Ok(Endpoints {
            security: security.transpose()?,
            addresses: Mutex::new(addresses.iter().cloned().collect()),
            given: addresses,
            cluster: OnceLock::new(),
        })
    }

    /// Replaces the addresses that were learned before. The given ones always stay.
    pub fn learn(&self, members: &[String]) {
        let mut addresses = self.addresses.lock();
        addresses.retain(|known| members.contains(known) || self.given.contains(known));
        for address in members {
            if !addresses.contains(address) {
                addresses.push_back(address.clone());
            }
        }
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
    /// `HandshakeRefused` or `WrongIdentity`.
    pub(super) fn dial(&self, address: &str, timeout: Duration) -> Result<Box<dyn Stream>> {
        let failed =
            |code, why: &dyn fmt::Display| Error::rejected(code, format!("{address}: {why}"));
        let (stream, answer) = self.greet(address, timeout).map_err(|error| {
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

    fn greet(&self, address: &str, timeout: Duration) -> io::Result<(Box<dyn Stream>, Greeting)> {
        let mut connected = Err(io::ErrorKind::AddrNotAvailable.into());
        for remote in address.to_socket_addrs()? {
            connected = connected.or_else(|_| connect(remote, timeout));
        }
        let mut stream = connected?;
        if let Some(security) = &self.security {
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
}

type Greeting = std::result::Result<Welcome, Refuse>;

/// The key must not appear in logs.
impl fmt::Debug for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Endpoints").field(&self.addresses()).finish()
    }
}

fn connect(remote: SocketAddr, timeout: Duration) -> io::Result<Box<dyn Stream>> {
    let domain = Domain::for_address(remote);
    let socket = CloseOnFork::create(|| Socket::new(domain, Type::STREAM, None))?;
    socket.connect_timeout(&remote.into(), timeout)?;
    let stream = stream::of_socket(socket);
    stream.prepare().map(|()| stream)
}
