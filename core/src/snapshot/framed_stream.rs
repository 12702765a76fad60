//! Sends and receives the frames of a snapshot transfer over a blocking connection. Times out only
//! if the connection stalls.
//!
//! While one end is in a callback, it can send nothing, and a proxy may close the connection as
//! idle. So the other end, which waits for it, sends *pings*. They never count as progress.

use std::fmt;
use std::io;
use std::net::Shutdown;
use std::time::{Duration, Instant};

use crate::os::stream::{is_transient, Stream};
use crate::types::error::{Code, Error, Result};
use crate::wire::frame::{check_body, encode, header, read_header, HEADER_BYTES};
use crate::wire::{FrameKind, WireError};

/// How long the end that sends the last message waits for the other end to read it.
const LINGER: Duration = Duration::from_secs(2);

const LINGER_BYTES: usize = 64 << 10;
/// How often a write that waits checks whether the peer has closed the connection.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long an end waits for input before it sends a ping.
const PING_INTERVAL: Duration = Duration::from_secs(2);
/// How long a frame that may be left out waits for buffer space.
const BRIEFLY: Duration = Duration::from_millis(1);

type Header = [u8; HEADER_BYTES];

/// What a read waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    /// The header of a frame, which may be a ping.
    Header,
    /// The same, while this end may be in the middle of sending a frame.
    HeaderOutOfTurn,
    Body,
}

pub(super) struct FramedStream {
    stream: Box<dyn Stream>,
    /// The transfer is aborted if no byte is sent or received for this long.
    stall_max: Duration,
    /// The body of the last frame received. The buffer only grows, so it may be longer
    /// than that body.
    body: Vec<u8>,
    sent_at: Instant,
    /// What [`FramedStream::has_input`] has read.
    next_header: Option<Result<Header>>,
    /// The peer is known to accept pings.
    sends_pings: bool,
    /// The rest of a frame for which the connection had no room.
    unsent: Vec<u8>,
}

impl FramedStream {
    pub(super) fn new(
        stream: impl Into<Box<dyn Stream>>,
        stall_max: Duration,
    ) -> Result<FramedStream> {
        let stream = stream.into();
        stream.prepare().map_err(|error| lost(&error))?;
        Ok(FramedStream {
            sent_at: stream.now(),
            stream,
            stall_max,
            body: Vec::new(),
            next_header: None,
            sends_pings: false,
            unsent: Vec::new(),
        })
    }

    /// The peer has said that it accepts pings. The first one tells it that this end does too.
    pub(super) fn begin_pings(&mut self) {
        self.sends_pings = true;
        self.send_if_possible(FrameKind::Ping, &[]);
    }

    /// Sends one frame, whose body is `head` followed by `payload`.
    ///
    /// **Errors**: `Timeout` if the connection stalls; `Unreachable` if it is lost.
    pub(super) fn send(&mut self, head: &[u8], payload: &[u8]) -> Result<()> {
        let header = header(FrameKind::Snapshot, 0, [head, payload].into_iter());
        let start = [&std::mem::take(&mut self.unsent), header.as_slice(), head].concat();
        self.write_all(&start)?;
        self.write_all(payload)?;
        self.sent_at = self.stream.now();
        Ok(())
    }

    /// Sends a small frame without waiting, even after an abort. The next read or write reports a
    /// lost connection.
    pub(super) fn send_if_possible(&mut self, kind: FrameKind, body: &[u8]) {
        if self.unsent.is_empty() {
            self.unsent = encode(kind, body);
        }
        let written = self.stream.write_unmetered(&self.unsent, BRIEFLY);
        self.unsent.drain(..written.unwrap_or(0));
    }

    /// The time since the last frame was sent.
    pub(super) fn idle_time(&self) -> Duration {
        self.stream.now().saturating_duration_since(self.sent_at)
    }

    /// Receives the next frame and returns its body of at most `body_bytes_max` bytes.
    ///
    /// **Errors**: `Timeout` if the connection stalls; `Unreachable` if it is lost or the peer
    /// violates the protocol.
    pub(super) fn receive(&mut self, body_bytes_max: usize) -> Result<&[u8]> {
        let deadline = self.deadline();
        let header = loop {
            let next = self.next_header.take();
            if let Some(header) = next.or_else(|| self.read_header(Awaited::Header, deadline)) {
                break header?;
            }
        };
        let (kind, length) = read_header(&header).map_err(refused)?;
        if kind != FrameKind::Snapshot {
            return Err(broken("a frame arrived that is not part of the snapshot exchange"));
        }
        if length > body_bytes_max {
            return Err(broken(&format!(
                "a frame of {length} bytes arrived where at most {body_bytes_max} are expected"
            )));
        }
        let mut body = std::mem::take(&mut self.body);
        if body.len() < length {
            body.reserve_exact(length - body.len());
            body.resize(length, 0);
        }
        let read = self.read_exact(&mut body[..length], Awaited::Body, self.deadline());
        self.body = body;
        read?;
        check_body(&header, &self.body[..length]).map_err(refused)?;
        Ok(&self.body[..length])
    }

    /// Whether the peer has sent a message out of turn or closed the connection.
    pub(super) fn has_input(&mut self) -> bool {
        let deadline = self.deadline();
        while self.next_header.is_none() && self.stream.has_input() {
            self.next_header = self.read_header(Awaited::HeaderOutOfTurn, deadline);
        }
        self.next_header.is_some()
    }

    /// `None` if the frame is a ping.
    fn read_header(&mut self, awaited: Awaited, deadline: Instant) -> Option<Result<Header>> {
        let mut next = [0; HEADER_BYTES];
        let read = self.read_exact(&mut next, awaited, deadline);
        let is_ping = read.is_ok() && next == header(FrameKind::Ping, 0, std::iter::empty());
        self.sends_pings |= is_ping;
        (!is_ping).then(|| read.map(|()| next))
    }

    /// Closes the connection after the last message. If this end closed it while the peer was still
    /// sending, TCP would reset the connection and the message could be lost. So shut down sending,
    /// and read until the peer closes too.
    pub(super) fn wait_for_end(mut self) {
        let end = self.stream.now() + LINGER;
        if self.stream.shut_down(Shutdown::Write).is_err() {
            return;
        }
        self.body.resize(LINGER_BYTES, 0);
        loop {
            let remaining = end.saturating_duration_since(self.stream.now());
            if remaining.is_zero() {
                return;
            }
            match self.stream.read(&mut self.body, remaining) {
                Ok(0) => return,
                Ok(_) => {}
                Err(error) if is_transient(&error) => {}
                Err(_) => return,
            }
        }
    }

    fn write_all(&mut self, mut bytes: &[u8]) -> Result<()> {
        let mut deadline = self.deadline();
        while !bytes.is_empty() {
            let remaining = self.until(deadline)?;
            match self.stream.write(bytes, remaining.min(CLOSE_POLL_INTERVAL)) {
                Ok(0) => return Err(lost(&io::ErrorKind::WriteZero.into())),
                Ok(count) => {
                    bytes = &bytes[count..];
                    deadline = self.deadline();
                }
                Err(error) if !is_transient(&error) => return Err(lost(&error)),
                // A peer that closes with a full window may send no reset for a minute.
                Err(error) if error.kind() != io::ErrorKind::Interrupted && self.has_input() => {
                    return Err(lost(&io::ErrorKind::BrokenPipe.into()));
                }
                Err(_) => {}
            }
        }
        Ok(())
    }

    fn read_exact(
        &mut self,
        mut buffer: &mut [u8],
        awaited: Awaited,
        mut deadline: Instant,
    ) -> Result<()> {
        let mut ping_at = self.stream.now() + PING_INTERVAL;
        while !buffer.is_empty() {
            let until_ping = ping_at.saturating_duration_since(self.stream.now());
            let timeout = self.until(deadline)?.min(until_ping.max(BRIEFLY));
            let read = match awaited {
                Awaited::Body => self.stream.read(buffer, timeout),
                _ => self.stream.read_unmetered(buffer, timeout),
            };
            match read {
                Ok(0) => return Err(lost(&io::ErrorKind::UnexpectedEof.into())),
                Ok(count) => {
                    buffer = &mut buffer[count..];
                    deadline = self.deadline();
                    ping_at = self.stream.now() + PING_INTERVAL;
                }
                Err(error) if !is_transient(&error) => return Err(lost(&error)),
                Err(_) if self.stream.now() < ping_at => {}
                Err(_) => {
                    if self.sends_pings && awaited != Awaited::HeaderOutOfTurn {
                        self.send_if_possible(FrameKind::Ping, &[]);
                    }
                    ping_at = self.stream.now() + PING_INTERVAL;
                }
            }
        }
        Ok(())
    }

    /// The time at which to abort if there is no further progress.
    fn deadline(&self) -> Instant {
        self.stream.now() + self.stall_max
    }

    fn until(&self, deadline: Instant) -> Result<Duration> {
        let remaining = deadline.saturating_duration_since(self.stream.now());
        if remaining.is_zero() {
            let message = format!(
                "the transfer of a snapshot made no progress for {} s: check the other node, the \
                 network and the disks",
                self.stall_max.as_secs_f64()
            );
            return Err(Error::rejected(Code::Timeout, message));
        }
        Ok(remaining)
    }
}

#[cfg(test)]
impl FramedStream {
    /// The size of the frame buffer in bytes.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.body.capacity()
    }
}

/// The error with which a stream ends its transfer although the connection works.
#[derive(Debug)]
pub struct Aborted(pub &'static str);

impl fmt::Display for Aborted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for Aborted {}

fn lost(error: &io::Error) -> Error {
    if let Some(Aborted(reason)) = error.get_ref().and_then(|inner| inner.downcast_ref()) {
        return broken(reason);
    }
    Error::rejected(Code::Unreachable, format!("the connection for a snapshot was lost: {error}"))
}

fn refused(error: WireError) -> Error {
    broken(&error.0)
}

/// The error for a transfer that this end aborts, as when the peer violates the protocol.
pub(super) fn broken(what: &str) -> Error {
    Error::rejected(Code::Unreachable, format!("the transfer of a snapshot was aborted: {what}"))
}
