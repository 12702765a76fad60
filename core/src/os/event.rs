//! A flag that another event loop can poll: an eventfd on Linux, and elsewhere a pair of sockets.

use std::io;

/// Readable from `set` until `reset`. The two are not called at the same time.
pub struct PollableFlag(Inner);

#[cfg(target_os = "linux")]
type Inner = std::os::fd::OwnedFd;

#[cfg(target_os = "linux")]
impl PollableFlag {
    pub fn new() -> io::Result<PollableFlag> {
        use rustix::event::{EventfdFlags, eventfd};
        Ok(PollableFlag(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?))
    }

    pub fn set(&self) {
        // This fails only if the counter overflows.
        let _ = rustix::io::write(&self.0, &1u64.to_ne_bytes());
    }

    pub fn reset(&self) {
        // This fails only if the counter is 0 already.
        let _ = rustix::io::read(&self.0, &mut [0; 8]);
    }

    /// The descriptor, or on Windows the socket, that is polled.
    pub fn number(&self) -> i32 {
        super::socket::number_of(&self.0)
    }
}

#[cfg(not(target_os = "linux"))]
struct Inner {
    reader: socket2::Socket,
    writer: socket2::Socket,
    /// Whether the one byte is on its way, or has arrived.
    is_set: std::sync::atomic::AtomicBool,
}

#[cfg(not(target_os = "linux"))]
impl PollableFlag {
    pub fn new() -> io::Result<PollableFlag> {
        let (reader, writer) = super::socket::pair()?;
        Ok(PollableFlag(Inner { reader, writer, is_set: false.into() }))
    }

    pub fn set(&self) {
        if !self.0.is_set.swap(true, std::sync::atomic::Ordering::SeqCst) {
            // The buffer is empty, and the other end is open.
            let _ = self.0.writer.send(&[1]);
        }
    }

    pub fn reset(&self) {
        if self.0.is_set.swap(false, std::sync::atomic::Ordering::SeqCst) {
            // libuv and others make a socket that they poll non-blocking.
            let _ = super::socket::wait_readable(&self.0.reader, std::time::Duration::from_secs(1));
            let _ = self.0.reader.recv(&mut [std::mem::MaybeUninit::uninit()]);
        }
    }

    pub fn number(&self) -> i32 {
        super::socket::number_of(&self.0.reader)
    }
}

impl PollableFlag {
    /// What a poll would report now.
    pub fn is_readable(&self) -> bool {
        #[cfg(target_os = "linux")]
        let polled = &self.0;
        #[cfg(not(target_os = "linux"))]
        let polled = &self.0.reader;
        super::socket::wait_readable(polled, std::time::Duration::ZERO).unwrap_or(false)
    }
}
