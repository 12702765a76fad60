//! Sends and receives the messages of a snapshot transfer, at the pace that its node allows. A call
//! blocks for as long as the [`TransferLink`] is alive.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::link::{LinkSocket, PING_INTERVAL, TransferLink, lost};
use crate::os::memory::Buffer;
use crate::types::cancellation::POLL_INTERVAL;
use crate::types::error::{Code, Error, Result};
use crate::wire::frame::{check_body, encode, header, read_header};
use crate::wire::{FrameKind, WireError};

const DISCARDED_BYTES: usize = 64 << 10;

/// How a node controls one of its transfers.
pub trait Pace: Send + Sync {
    /// Notes that the transfer is not hung. Fails once it is cancelled.
    fn proceed(&self) -> Result<()>;
    /// Limit on the bytes of one read or write.
    fn piece_bytes(&self) -> usize;
    /// Returns how long to pause after these bytes.
    fn pause_after(&self, bytes: usize) -> Duration;
    fn sleep(&self, length: Duration);
}

/// The pace of a transfer outside of a node: it is neither limited nor cancelled.
pub struct Unlimited;

impl Pace for Unlimited {
    fn proceed(&self) -> Result<()> {
        Ok(())
    }

    fn piece_bytes(&self) -> usize {
        usize::MAX
    }

    fn pause_after(&self, _bytes: usize) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _length: Duration) {}
}

/// The errors of its calls are those of [`TransferLink::keep_alive`] and [`Pace::proceed`], and
/// `Unreachable` if the peer violates the protocol.
pub struct FramedStream {
    link: Arc<TransferLink>,
    pacer: Pacer,
    /// The body of the last frame received. The buffer only grows, so it may be longer
    /// than that body.
    body: Buffer,
}

struct Pacer {
    pace: Arc<dyn Pace>,
    /// The end of the last pause.
    resume_at: Instant,
}

impl FramedStream {
    pub fn new(link: Arc<TransferLink>, pace: Arc<dyn Pace>) -> FramedStream {
        let resume_at = link.lock().now();
        FramedStream { link, pacer: Pacer { pace, resume_at }, body: Buffer::default() }
    }

    /// See [`Pace::proceed`].
    pub(super) fn proceed(&self) -> Result<()> {
        self.pacer.pace.proceed()
    }

    /// Sends one frame, whose body is `head` followed by `payload`.
    pub(super) fn send(&mut self, head: &[u8], payload: &[u8]) -> Result<()> {
        let header = header(FrameKind::Snapshot, 0, [head, payload].into_iter());
        let mut socket = self.link.lock();
        let start = [&socket.take_unsent(), header.as_slice(), head].concat();
        let sent =
            [&start, payload].iter().try_for_each(|part| self.pacer.write(&mut socket, part));
        if sent.is_err() {
            // The peer would take whatever follows for the rest of this frame.
            socket.stop_sending();
        }
        sent
    }

    /// Receives the next frame and returns its body of at most `body_bytes_max` bytes.
    pub(super) fn receive(&mut self, body_bytes_max: usize) -> Result<&[u8]> {
        let mut socket = self.link.lock();
        while !socket.await_message(POLL_INTERVAL)? {
            self.proceed()?;
            socket.ping();
        }
        let header = socket.take_header();
        let (kind, length) = read_header(&header).map_err(refused)?;
        if kind != FrameKind::Snapshot {
            return Err(broken("a frame arrived that is not part of the snapshot exchange"));
        }
        if length > body_bytes_max {
            return Err(broken(&format!(
                "a frame of {length} bytes arrived where at most {body_bytes_max} are expected"
            )));
        }
        if self.body.len() < length {
            self.body.reset(length);
            self.body.resize(length, 0);
        }
        self.pacer.read(&mut socket, &mut self.body[..length])?;
        drop(socket);
        check_body(&header, &self.body[..length]).map_err(refused)?;
        Ok(&self.body[..length])
    }

    /// Whether the peer has begun to send a message.
    pub(super) fn has_message(&self) -> Result<bool> {
        self.link.lock().await_message(Duration::ZERO)
    }

    /// Sends a last, short message if possible, and closes the connection. If this end closed it
    /// while the peer was still sending, TCP would reset the connection and the message could be
    /// lost. So it briefly reads until the peer closes too, unless the transfer is cancelled.
    pub(super) fn close_with(mut self, body: &[u8]) {
        let mut socket = self.link.lock();
        if !socket.send_without_waiting(&encode(FrameKind::Snapshot, body)) {
            return;
        }
        socket.stop_sending();
        let end = socket.now() + PING_INTERVAL;
        self.body.resize(DISCARDED_BYTES, 0);
        while socket.now() < end && self.pacer.pace.proceed().is_ok() {
            if socket.read(&mut self.body, POLL_INTERVAL).is_err() {
                return;
            }
        }
    }

    /// The size of the frame buffer in bytes.
    #[cfg(test)]
    pub(super) fn buffered_bytes(&self) -> usize {
        self.body.capacity()
    }
}

impl Pacer {
    fn read(&mut self, socket: &mut LinkSocket, mut buffer: &mut [u8]) -> Result<()> {
        while !buffer.is_empty() {
            self.pace.proceed()?;
            socket.ping();
            if self.pause(socket) {
                continue;
            }
            let piece = buffer.len().min(self.pace.piece_bytes());
            let count = socket.read(&mut buffer[..piece], POLL_INTERVAL)?;
            self.resume_at = socket.now() + self.pace.pause_after(count);
            buffer = &mut buffer[count..];
        }
        Ok(())
    }

    fn write(&mut self, socket: &mut LinkSocket, mut bytes: &[u8]) -> Result<()> {
        while !bytes.is_empty() {
            self.pace.proceed()?;
            let has_message = socket.await_message(Duration::ZERO)?;
            if self.pause(socket) {
                // No ping fits into a frame, so its next byte stands in for one.
                if socket.is_ping_due() {
                    bytes = &bytes[socket.write(&bytes[..1], POLL_INTERVAL)?..];
                }
                continue;
            }
            let piece = bytes.len().min(self.pace.piece_bytes());
            let count = socket.write(&bytes[..piece], POLL_INTERVAL)?;
            // A peer that closes with a full window may send no reset for a minute.
            if count == 0 && has_message {
                return Err(lost(&io::ErrorKind::BrokenPipe.into()));
            }
            self.resume_at = socket.now() + self.pace.pause_after(count);
            bytes = &bytes[count..];
        }
        Ok(())
    }

    /// Sleeps for a part of the pause. Returns false if that was over already.
    fn pause(&self, socket: &LinkSocket) -> bool {
        let left = self.resume_at.saturating_duration_since(socket.now());
        if !left.is_zero() {
            self.pace.sleep(left.min(POLL_INTERVAL));
        }
        !left.is_zero()
    }
}

fn refused(error: WireError) -> Error {
    broken(&error.0)
}

/// The error for a transfer that this end aborts, as when the peer violates the protocol.
pub(crate) fn broken(what: &str) -> Error {
    Error::rejected(Code::Unreachable, format!("the transfer of a snapshot was aborted: {what}"))
}
