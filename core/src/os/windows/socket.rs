//! TCP sockets. A `SOCKET` is a kernel handle, of which only 32 bits are significant.

use std::io::{self, Read};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::windows::io::{AsRawSocket, AsSocket, BorrowedSocket, FromRawSocket, IntoRawSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use socket2::{SockRef, Socket};
use windows_sys::Win32::Networking::WinSock::{POLLRDNORM, POLLWRNORM, WSAPOLLFD, WSAPoll};

use super::fork::CloseOnFork;
use crate::os::stream::{self, ReadinessWatch, Stream};

/// Whether a node can listen on a port that another socket is bound to, but does not listen on.
#[cfg(feature = "internals")]
pub const LISTENS_ON_BOUND_PORT: bool = false;

/// A socket that is closed on drop: `OwnedFd` on Unix, and `OwnedSocket` on Windows.
pub type OwnedSocket = std::os::windows::io::OwnedSocket;

pub const SEND_FLAGS: i32 = 0;

/// mio watches a socket again only after a call has failed with `WouldBlock`.
pub const SHORT_READ_DRAINS: bool = false;

/// A shutdown wakes no waiting thread, so that looks for one this often.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub fn number_of(socket: &impl AsSocket) -> i32 {
    socket.as_socket().as_raw_socket() as i32
}

pub fn into_number(socket: OwnedSocket) -> i32 {
    socket.into_raw_socket() as i32
}

/// # Safety
/// If the socket is open, nothing else may use or close it from now on.
pub unsafe fn from_number(number: i32) -> Option<OwnedSocket> {
    let raw = u64::try_from(number).ok()?;
    // SAFETY: Winsock refuses a number that is no socket. The caller gives up an open one.
    unsafe {
        SockRef::from(&BorrowedSocket::borrow_raw(raw)).r#type().ok()?;
        Some(OwnedSocket::from_raw_socket(raw))
    }
}

/// # Safety
/// Unless the number is negative, it stays open during the call.
pub unsafe fn duplicate(number: i32) -> io::Result<OwnedSocket> {
    let raw = u64::try_from(number).map_err(|_| io::Error::other("the socket is closed"))?;
    // SAFETY: the caller guarantees that it is open.
    unsafe { BorrowedSocket::borrow_raw(raw) }.try_clone_to_owned()
}

pub fn pair() -> io::Result<(Socket, Socket)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    near.set_nodelay(true)?;
    loop {
        // Another process may connect first.
        let (far, address) = listener.accept()?;
        if address == near.local_addr()? {
            far.set_nodelay(true)?;
            return Ok((near.into(), far.into()));
        }
    }
}

pub fn adopt(socket: &Socket) -> io::Result<()> {
    socket.set_no_inherit(true)
}

pub fn wait_readable(socket: &impl AsSocket, timeout: Duration) -> io::Result<bool> {
    wait(socket, POLLRDNORM, timeout)
}

pub fn wait_writable(socket: &impl AsSocket, timeout: Duration) -> io::Result<bool> {
    wait(socket, POLLWRNORM, timeout)
}

fn wait(socket: &impl AsSocket, events: i16, timeout: Duration) -> io::Result<bool> {
    let mut entry = WSAPOLLFD { fd: socket.as_socket().as_raw_socket() as _, events, revents: 0 };
    let timeout_ms = i32::try_from(timeout.as_micros().div_ceil(1000)).unwrap_or(-1);
    // SAFETY: `entry` is one valid `WSAPOLLFD`.
    match unsafe { WSAPoll(&mut entry, 1, timeout_ms) } {
        ..0 => Err(io::Error::last_os_error()),
        count => Ok(count > 0),
    }
}

pub fn limit_unacknowledged(_socket: &Socket, _timeout: Option<Duration>) -> io::Result<()> {
    Ok(())
}

pub fn limit_unsent(_socket: &Socket, _bytes: Option<u32>) -> io::Result<()> {
    Ok(())
}

pub fn round_trip(_socket: &Socket) -> Option<Duration> {
    None
}

/// The socket is non-blocking, because its state is undefined after a timeout of a blocking call.
pub(in crate::os) struct BlockingSocket(Arc<Shared>, Option<Watched>);

/// A second handle of the socket. mio reports only those whose calls it has seen fail.
type Watched = mio::net::TcpStream;

struct Shared {
    socket: CloseOnFork<Socket>,
    is_input_shut: AtomicBool,
}

#[allow(clippy::disallowed_methods)] // A socket uses the real clock.
impl BlockingSocket {
    pub(in crate::os) fn new(socket: CloseOnFork<Socket>) -> BlockingSocket {
        // This fails only for a socket that is not open, as every later call then does.
        let _ = socket.set_nonblocking(true);
        BlockingSocket(Arc::new(Shared { socket, is_input_shut: false.into() }), None)
    }

    fn repeat(
        &self,
        events: i16,
        timeout: Duration,
        mut call: impl FnMut(&Socket) -> io::Result<usize>,
    ) -> io::Result<usize> {
        if let Some(watched) = &self.1 {
            return watched.try_io(|| call(&self.0.socket));
        }
        let begun = Instant::now();
        loop {
            let left = timeout.saturating_sub(begun.elapsed());
            match call(&self.0.socket) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock && !left.is_zero() => {
                    wait(&self.0.socket, events, left.min(POLL_INTERVAL))?
                }
                result => return result,
            };
        }
    }
}

#[allow(clippy::disallowed_methods)] // As above.
impl Stream for BlockingSocket {
    fn prepare(&self) -> io::Result<()> {
        stream::prepare(&self.0.socket)
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.repeat(POLLRDNORM, timeout, |mut socket| {
            if self.0.is_input_shut.load(Ordering::SeqCst) { Ok(0) } else { socket.read(buffer) }
        })
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.repeat(POLLWRNORM, timeout, |socket| socket.send(bytes))
    }

    fn watch(&mut self, watch: &ReadinessWatch) -> io::Result<()> {
        let socket = TcpStream::from(self.0.socket.try_clone()?);
        watch.register(self.1.insert(Watched::from_std(socket)))
    }

    fn has_input(&self) -> bool {
        let peeked = self.0.socket.peek(&mut [MaybeUninit::uninit()]);
        peeked.map_or_else(|error| stream::is_lost(&error), |_| true)
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.0.is_input_shut.fetch_or(how != Shutdown::Write, Ordering::SeqCst);
        self.0.socket.shutdown(how)
    }
}
