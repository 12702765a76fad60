//! A blocking connection for snapshot transfers and `raftctl`.
//!
//! A node uses a TCP or Unix socket, and the simulator has its own implementation. As in
//! [`crate::disk`], each method is one system call and returns the OS error.

use std::fmt;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use socket2::{SockRef, TcpKeepalive};

use super::fork::CloseOnFork;

/// A state machine may send nothing while it is busy, so idle connections are not closed. Keepalive
/// detects a dead peer after about a minute.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(15);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// A blocking connection, closed on drop.
pub trait Stream: Send {
    /// Configures the connection for short request-response exchanges with long idle periods.
    fn prepare(&self) -> io::Result<()>;
    /// The current time, on the clock that this connection's deadlines use.
    fn now(&self) -> Instant;
    /// Reads the available bytes, up to the length of `buffer`. Waits up to `timeout` for the first
    /// byte. Returns 0 at the end of the stream.
    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize>;
    /// Like `read`, but returns `None` if bytes have arrived that cannot be read yet. On a slow
    /// link, a TLS record takes seconds.
    fn read_or_buffer(
        &mut self,
        buffer: &mut [u8],
        timeout: Duration,
    ) -> io::Result<Option<usize>> {
        self.read(buffer, timeout).map(Some)
    }
    /// Writes a prefix of `bytes` and returns its length. Waits up to `timeout` for buffer space.
    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize>;
    /// Like `read`, but the bytes count neither as progress nor against a rate limit.
    fn read_unmetered(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.read(buffer, timeout)
    }
    /// The same for `write`. It also works after a transfer was aborted.
    fn write_unmetered(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.write(bytes, timeout)
    }
    /// Whether a read would return immediately, with data or at the end of the stream.
    fn has_input(&self) -> bool;
    /// Shuts down one or both directions. A thread blocked in `read` or `write` returns
    /// immediately.
    fn shut_down(&self, how: Shutdown) -> io::Result<()>;
    /// Returns a second handle, with which another thread can shut the connection down.
    fn try_clone(&self) -> io::Result<Box<dyn Stream>>;
}

/// Whether a read or write is to be repeated: it was interrupted, or it timed out.
pub fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), Interrupted | TimedOut | WouldBlock)
}

/// A call that fails for another reason than a lost connection says nothing about the input. The
/// caller would wait for data that never comes.
fn has_input(socket: SockRef<'_>) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, NotConnected, TimedOut};
    let flags = libc::MSG_PEEK | libc::MSG_DONTWAIT;
    match socket.recv_with_flags(&mut [std::mem::MaybeUninit::uninit()], flags) {
        Ok(_) => true,
        Err(error) => {
            matches!(error.kind(), BrokenPipe | ConnectionReset | NotConnected | TimedOut)
        }
    }
}

impl fmt::Debug for dyn Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Stream")
    }
}

impl From<TcpStream> for Box<dyn Stream> {
    fn from(stream: TcpStream) -> Box<dyn Stream> {
        Box::new(CloseOnFork::adopt(stream))
    }
}

#[allow(clippy::disallowed_methods)] // A TCP connection uses the real clock.
impl Stream for CloseOnFork<TcpStream> {
    fn prepare(&self) -> io::Result<()> {
        let keepalive =
            TcpKeepalive::new().with_time(KEEPALIVE_AFTER).with_interval(KEEPALIVE_INTERVAL);
        self.set_nonblocking(false)?;
        self.set_nodelay(true)?;
        SockRef::from(self).set_tcp_keepalive(&keepalive)
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.set_read_timeout(Some(timeout))?;
        Read::read(self, buffer)
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.set_write_timeout(Some(timeout))?;
        Write::write(self, bytes)
    }

    fn has_input(&self) -> bool {
        has_input(SockRef::from(self))
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.shutdown(how)
    }

    fn try_clone(&self) -> io::Result<Box<dyn Stream>> {
        Ok(Box::new(CloseOnFork::create(|| TcpStream::try_clone(self))?))
    }
}

#[allow(clippy::disallowed_methods)] // As above.
impl Stream for CloseOnFork<UnixStream> {
    /// No keepalive is needed: the OS notices immediately when the other process exits.
    fn prepare(&self) -> io::Result<()> {
        Ok(())
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.set_read_timeout(Some(timeout))?;
        Read::read(self, buffer)
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.set_write_timeout(Some(timeout))?;
        // Older versions of the standard library raise SIGPIPE here if the peer is gone.
        SockRef::from(&*self).send_with_flags(bytes, libc::MSG_NOSIGNAL)
    }

    fn has_input(&self) -> bool {
        has_input(SockRef::from(self))
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.shutdown(how)
    }

    fn try_clone(&self) -> io::Result<Box<dyn Stream>> {
        Ok(Box::new(CloseOnFork::create(|| UnixStream::try_clone(self))?))
    }
}
