//! The connection of a snapshot transfer, which proves its own liveness: each end pings, and gives
//! the connection up when the other has been silent for one timeout.
//!
//! The thread of a transfer may block for long in a callback or on a disk. So it holds the socket
//! only while it sends or receives a frame. In between, the event loop keeps the link alive.

use std::io;
use std::net::Shutdown;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::deliberate::{Bug, is_on};
use crate::os::lock::{Mutex, MutexGuard};
use crate::os::stream::{Stream, is_transient};
use crate::types::error::{Code, Error, Result};
use crate::wire::FrameKind;
use crate::wire::frame::{HEADER_BYTES, encode};

/// How long an end sends nothing before it pings.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(2);

pub(super) type FrameHeader = [u8; HEADER_BYTES];

pub struct TransferLink(Mutex<LinkSocket>);

impl TransferLink {
    /// Takes a connection whose handshake is done.
    pub fn new(
        stream: impl Into<Box<dyn Stream>>,
        silence_max: Duration,
    ) -> Result<Arc<TransferLink>> {
        let stream = stream.into();
        stream.prepare().map_err(|error| lost(&error))?;
        let heard_at = stream.now();
        let sent_at = stream.now();
        let socket = LinkSocket {
            stream,
            silence_max,
            heard_at,
            sent_at,
            header: Default::default(),
            unsent: Default::default(),
        };
        Ok(Arc::new(TransferLink(Mutex::new(socket))))
    }

    /// Exchanges pings, unless the thread of the transfer is doing that. Never blocks.
    ///
    /// **Errors**: `Timeout` if the peer is silent; `Unreachable` if the connection is lost.
    pub fn keep_alive(&self) -> Result<()> {
        let Some(mut socket) = self.0.try_lock() else { return Ok(()) };
        socket.ping();
        socket.await_message(Duration::ZERO).map(drop)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, LinkSocket> {
        self.0.lock()
    }
}

pub(super) struct LinkSocket {
    stream: Box<dyn Stream>,
    silence_max: Duration,
    heard_at: Instant,
    sent_at: Instant,
    /// What has arrived of the next frame's header.
    header: Vec<u8>,
    /// Short frames for which the connection has had no room. They precede all others.
    unsent: Vec<u8>,
}

impl LinkSocket {
    pub(super) fn now(&self) -> Instant {
        self.stream.now()
    }

    /// Reads toward the header of the next message, and drops a ping. Returns whether the header is
    /// complete. From then on it is this end that keeps the other waiting, so silence is no error.
    pub(super) fn await_message(&mut self, timeout: Duration) -> Result<bool> {
        let missing = HEADER_BYTES - self.header.len();
        if missing > 0 {
            let mut arrived = [0; HEADER_BYTES];
            let count = self.read(&mut arrived[..missing], timeout)?;
            self.header.extend_from_slice(&arrived[..count]);
            if count == missing && self.header == ping() {
                self.header.clear();
            }
        }
        Ok(self.header.len() == HEADER_BYTES)
    }

    /// The header for which [`LinkSocket::await_message`] has returned true.
    pub(super) fn take_header(&mut self) -> FrameHeader {
        let header = std::mem::take(&mut self.header);
        header.try_into().expect("the header is complete")
    }

    /// Returns 0 if nothing can be read within `timeout`.
    pub(super) fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> Result<usize> {
        if !timeout.is_zero() || self.stream.has_input() {
            match self.stream.read_or_buffer(buffer, timeout) {
                Ok(Some(0)) => return Err(lost(&io::ErrorKind::UnexpectedEof.into())),
                Ok(count) => {
                    self.heard_at = self.now();
                    return Ok(count.unwrap_or(0));
                }
                Err(error) if is_transient(&error) => {}
                Err(error) => return Err(lost(&error)),
            }
        }
        if self.now() < self.heard_at + self.silence_max || is_on(Bug::WaitOnASilentConnection) {
            return Ok(0);
        }
        let message = format!(
            "nothing has arrived on the connection for a snapshot for {} s",
            self.silence_max.as_secs_f64()
        );
        Err(Error::rejected(Code::Timeout, message))
    }

    /// Returns 0 if the connection has no room within `timeout`.
    pub(super) fn write(&mut self, bytes: &[u8], timeout: Duration) -> Result<usize> {
        self.sent_at = self.now();
        match self.stream.write(bytes, timeout) {
            Ok(0) => Err(lost(&io::ErrorKind::WriteZero.into())),
            Ok(count) => Ok(count),
            Err(error) if is_transient(&error) => Ok(0),
            Err(error) => Err(lost(&error)),
        }
    }

    pub(super) fn is_ping_due(&self) -> bool {
        self.now() >= self.sent_at + PING_INTERVAL
    }

    /// Sends a ping if one is due. Call it only between frames.
    pub(super) fn ping(&mut self) {
        if self.is_ping_due() {
            let frame = if self.unsent.is_empty() { ping() } else { Vec::new() };
            self.send_without_waiting(&frame);
        }
    }

    /// Queues `frame`, and sends what fits. Returns whether all is sent. An error is left for a
    /// read to find, since the peer may have said why it closed the connection.
    pub(super) fn send_without_waiting(&mut self, frame: &[u8]) -> bool {
        let mut unsent = self.take_unsent();
        unsent.extend_from_slice(frame);
        let written = self.write(&unsent, Duration::ZERO).unwrap_or(0);
        self.unsent = unsent.split_off(written);
        self.unsent.is_empty()
    }

    pub(super) fn take_unsent(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.unsent)
    }

    /// Tells the peer that nothing follows.
    pub(super) fn stop_sending(&mut self) {
        // The connection may be lost already.
        let _ = self.stream.shut_down(Shutdown::Write);
    }
}

fn ping() -> Vec<u8> {
    encode(FrameKind::Ping, &[])
}

pub(super) fn lost(error: &io::Error) -> Error {
    Error::rejected(Code::Unreachable, format!("the connection for a snapshot was lost: {error}"))
}
