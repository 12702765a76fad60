//! Connections between the processes that may read a file: TCP on the loopback interface.
//!
//! The file has the port and two secrets. The client sends the first, followed by its process id.
//! The listener answers with the second, since another program may have got a stale file's port.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use super::socket::{wait_readable, LOOK_EVERY};
use crate::os::stream::Stream;

const SECRET_BYTES: usize = 16;
/// How long a client may keep others waiting before it has sent its secret.
const GREETING_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client {
    pub user_id: Option<u32>,
    pub process_id: i32,
}

pub struct Listener {
    socket: TcpListener,
    secrets: [u8; 2 * SECRET_BYTES],
}

impl Listener {
    pub fn bind(folder: &Path, name: &str, temporary: &Path) -> io::Result<Listener> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_nonblocking(true)?;
        let mut secrets = [0; 2 * SECRET_BYTES];
        getrandom::fill(&mut secrets).map_err(|error| io::Error::other(error.to_string()))?;
        let port = socket.local_addr()?.port().to_le_bytes();
        fs::write(temporary.join(name), [&port[..], &secrets].concat())?;
        fs::rename(temporary.join(name), folder.join(name))?;
        Ok(Listener { socket, secrets })
    }

    pub fn accept(&self) -> io::Result<(Box<dyn Stream>, Client)> {
        if !wait_readable(&self.socket, LOOK_EVERY)? {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let (mut socket, _) = self.socket.accept()?;
        let process_id = self.greet(&mut socket).map_err(|_| io::ErrorKind::Interrupted)?;
        Ok((socket.into(), Client { user_id: None, process_id }))
    }

    /// Returns the client's process id.
    fn greet(&self, socket: &mut TcpStream) -> io::Result<i32> {
        let (expected, answer) = self.secrets.split_at(SECRET_BYTES);
        socket.set_nonblocking(false)?;
        expect(socket, expected, GREETING_TIMEOUT)?;
        let mut process_id = [0; 4];
        socket.read_exact(&mut process_id)?;
        socket.write_all(answer)?;
        Ok(i32::from_le_bytes(process_id))
    }

    pub fn close(&self) {}
}

pub fn connect(folder: &Path, name: &str, timeout: Duration) -> io::Result<Box<dyn Stream>> {
    let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
    let content = fs::read(folder.join(name))?;
    let (port, secrets) = content.split_first_chunk().ok_or_else(refused)?;
    let (secret, expected) = secrets.split_at_checked(SECRET_BYTES).ok_or_else(refused)?;
    let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, u16::from_le_bytes(*port)))?;
    socket.set_nodelay(true)?;
    socket.write_all(&[secret, &std::process::id().to_le_bytes()].concat())?;
    match expect(&mut socket, expected, timeout) {
        Ok(()) => Ok(socket.into()),
        Err(error) if error.kind() == io::ErrorKind::TimedOut => {
            Err(io::ErrorKind::WouldBlock.into())
        }
        Err(_) => Err(refused()),
    }
}

fn expect(socket: &mut TcpStream, secret: &[u8], timeout: Duration) -> io::Result<()> {
    let mut received = [0; SECRET_BYTES];
    socket.set_read_timeout(Some(timeout))?;
    socket.read_exact(&mut received)?;
    // Hashes are compared in constant time.
    match blake3::hash(&received) == blake3::hash(secret) {
        true => Ok(()),
        false => Err(io::ErrorKind::PermissionDenied.into()),
    }
}
