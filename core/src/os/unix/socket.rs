//! TCP and Unix stream sockets.

use std::io::{self, Read};
use std::mem::{ManuallyDrop, MaybeUninit};
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, IntoRawFd, OwnedFd};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, Socket, Type};

use super::fork::CloseOnFork;
use crate::os::stream::{self, ReadinessWatch, Stream};

/// Whether a node can listen on a port that another socket is bound to, but does not listen on.
#[cfg(feature = "internals")]
pub const LISTENS_ON_BOUND_PORT: bool = cfg!(target_os = "linux");

/// A socket that is closed on drop: `OwnedFd` on Unix, and `OwnedSocket` on Windows.
pub type OwnedSocket = OwnedFd;

/// Without it, sending to a peer that is gone raises SIGPIPE, which kills a host program that has
/// not disabled that. The standard library's `write_vectored` does.
pub const SEND_FLAGS: i32 = libc::MSG_NOSIGNAL;

/// Whether the poll reports a socket again after a read that has not filled its buffer.
pub const SHORT_READ_DRAINS: bool = true;

/// An urgent request of a control connection waits behind what the kernel holds.
const WATCHED_UNSENT_BYTES_MAX: u32 = 64 << 10;

/// The number by which other languages name a socket.
pub fn number_of(socket: &impl AsFd) -> i32 {
    socket.as_fd().as_raw_fd()
}

pub fn into_number(socket: OwnedSocket) -> i32 {
    socket.into_raw_fd()
}

/// Takes over a socket by its number; `None` if that is not open.
///
/// # Safety
/// If it is open, nothing else may use or close it from now on.
pub unsafe fn from_number(number: i32) -> Option<OwnedSocket> {
    // SAFETY: F_GETFD takes no argument, and accepts any number. The caller gives up an open one.
    unsafe { (libc::fcntl(number, libc::F_GETFD) >= 0).then(|| OwnedFd::from_raw_fd(number)) }
}

/// A second handle of a socket that stays the caller's.
///
/// # Safety
/// Unless the number is negative, it stays open during the call.
pub unsafe fn duplicate(number: i32) -> io::Result<OwnedSocket> {
    if number < 0 {
        return Err(io::Error::other("the socket is closed"));
    }
    // SAFETY: the caller guarantees that it is open.
    unsafe { BorrowedFd::borrow_raw(number) }.try_clone_to_owned()
}

/// Two blocking sockets that are connected to each other.
pub fn pair() -> io::Result<(Socket, Socket)> {
    Socket::pair(Domain::UNIX, Type::STREAM, None)
}

/// Gives a socket of the program the properties of those that the library creates.
pub fn adopt(socket: &Socket) -> io::Result<()> {
    #[cfg(target_vendor = "apple")]
    socket.set_nosigpipe(true)?;
    socket.set_cloexec(true)
}

/// Returns whether a read would not block. `Duration::MAX` waits without limit.
pub fn wait_readable(socket: &impl AsFd, timeout: Duration) -> io::Result<bool> {
    let timeout = Timespec::try_from(timeout).ok();
    Ok(poll(&mut [PollFd::new(socket, PollFlags::IN)], timeout.as_ref())? > 0)
}

/// Returns whether a write would not block, as when connecting has ended. A signal ends the wait.
pub fn wait_writable(socket: &impl AsFd, timeout: Duration) -> io::Result<bool> {
    let timeout = Timespec::try_from(timeout).ok();
    match poll(&mut [PollFd::new(socket, PollFlags::OUT)], timeout.as_ref()) {
        Err(rustix::io::Errno::INTR) => Ok(false),
        polled => Ok(polled? > 0),
    }
}

/// Has the event queue of `watch` report a non-blocking socket of any kind.
pub(super) fn register(socket: &Socket, watch: &ReadinessWatch) -> io::Result<()> {
    // SAFETY: the socket is open while it is borrowed, and this second owner never closes it.
    let source = unsafe { mio::net::UnixStream::from_raw_fd(socket.as_raw_fd()) };
    watch.register(&mut *ManuallyDrop::new(source))
}

/// Limits how long sent bytes may stay unacknowledged; `None` lifts the limit. Only Linux has one.
pub fn limit_unacknowledged(socket: &Socket, timeout: Option<Duration>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(timeout)?;
    let _ = (socket, timeout);
    Ok(())
}

/// Limits how many bytes the kernel holds unsent; `None` lifts the limit. Only Linux is told.
pub fn limit_unsent(socket: &Socket, bytes: Option<u32>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket.set_tcp_notsent_lowat(bytes.unwrap_or(0))?;
    let _ = (socket, bytes);
    Ok(())
}

/// The kernel's estimate for a TCP connection. Only Linux is asked.
#[cfg(target_os = "linux")]
pub fn round_trip(socket: &Socket) -> Option<Duration> {
    let mut found = MaybeUninit::<libc::tcp_info>::zeroed();
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    let socket = socket.as_raw_fd();
    let target = found.as_mut_ptr().cast();
    // SAFETY: `found` is valid for writing `length` bytes, and the socket is open while it is
    // borrowed.
    let result =
        unsafe { libc::getsockopt(socket, libc::IPPROTO_TCP, libc::TCP_INFO, target, &mut length) };
    // SAFETY: the struct has only integers, and each is either filled in or 0.
    let found = unsafe { found.assume_init() };
    (result == 0).then(|| Duration::from_micros(u64::from(found.tcpi_rtt)))
}

#[cfg(not(target_os = "linux"))]
pub fn round_trip(_socket: &Socket) -> Option<Duration> {
    None
}

/// A socket as a [`Stream`].
pub(in crate::os) struct BlockingSocket {
    socket: CloseOnFork<Socket>,
    is_watched: bool,
}

impl BlockingSocket {
    pub(in crate::os) fn new(socket: CloseOnFork<Socket>) -> BlockingSocket {
        // This fails only for a socket that is not open, as every later call then does.
        let _ = socket.set_nonblocking(false);
        BlockingSocket { socket, is_watched: false }
    }
}

/// macOS refuses to set an option once the peer has closed. No call blocks then, and its last bytes
/// are yet to be read.
fn unless_closed(set: io::Result<()>) -> io::Result<()> {
    match set {
        Err(error)
            if cfg!(target_vendor = "apple") && error.raw_os_error() == Some(libc::EINVAL) =>
        {
            Ok(())
        }
        set => set,
    }
}

/// Repeats an interrupted `call` with the time that is left. With the whole timeout each time, it
/// would never time out in a program that receives periodic signals.
#[allow(clippy::disallowed_methods)] // A socket uses the real clock.
fn resume_after_signals(
    timeout: Duration,
    mut call: impl FnMut(Duration) -> io::Result<usize>,
) -> io::Result<usize> {
    // A timeout of zero would mean none.
    let start = Instant::now();
    let mut left = timeout.max(Duration::from_micros(1));
    while left >= Duration::from_micros(1) {
        match call(left) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
        left = timeout.saturating_sub(start.elapsed());
    }
    Err(io::ErrorKind::WouldBlock.into())
}

#[allow(clippy::disallowed_methods)] // A socket uses the real clock.
impl Stream for BlockingSocket {
    fn prepare(&self) -> io::Result<()> {
        unless_closed(stream::prepare(&self.socket))
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        if self.is_watched {
            return self.socket.read(buffer);
        }
        resume_after_signals(timeout, |left| {
            unless_closed(self.socket.set_read_timeout(Some(left)))?;
            self.socket.read(buffer)
        })
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        if self.is_watched {
            return self.socket.send_with_flags(bytes, SEND_FLAGS);
        }
        // The system rounds a timeout up to its own tick.
        let flags = if timeout.is_zero() { SEND_FLAGS | libc::MSG_DONTWAIT } else { SEND_FLAGS };
        resume_after_signals(timeout, |left| {
            unless_closed(self.socket.set_write_timeout(Some(left)))?;
            self.socket.send_with_flags(bytes, flags)
        })
    }

    fn watch(&mut self, watch: &ReadinessWatch) -> io::Result<()> {
        self.socket.set_nonblocking(true)?;
        self.is_watched = true;
        // A Unix socket has no such option.
        let _ = limit_unsent(&self.socket, Some(WATCHED_UNSENT_BYTES_MAX));
        register(&self.socket, watch)
    }

    fn has_input(&self) -> bool {
        let flags = libc::MSG_PEEK | libc::MSG_DONTWAIT;
        let peeked = self.socket.recv_with_flags(&mut [MaybeUninit::uninit()], flags);
        peeked.map_or_else(|error| stream::is_lost(&error), |_| true)
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.socket.shutdown(how)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_is_interrupted_again_and_again_still_times_out() {
        let interrupted = |_| Err(io::ErrorKind::Interrupted.into());
        let error = resume_after_signals(Duration::from_millis(1), interrupted).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
    }
}
