//! A blocking connection with TLS, for snapshots and control requests.
//!
//! It may last for hours, or wait for a thread while a key is revoked. So it checks the certificate of the other end again before it
//! passes on bytes: whenever the credentials have changed, and from time to time, because certificates expire.

use std::io::{self, ErrorKind, IoSlice};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::session::{Session, SessionError};
use super::{Security, Trust};
use crate::os::stream::Stream;

const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(1);

pub struct TlsStream {
    stream: TcpStream,
    session: Session,
    trust: Arc<Trust>,
    /// With which generation of the credentials, and when, the other end was last accepted.
    accepted: Option<(u64, Instant)>,
}

impl TlsStream {
    pub fn new(stream: TcpStream, session: Session, security: &Security) -> TlsStream {
        TlsStream { stream, session, trust: security.trust.clone(), accepted: None }
    }

    /// Fails if the other end would not be accepted any more.
    fn check_again(&mut self) -> io::Result<()> {
        let generation = self.trust.generation();
        let is_fresh =
            |(of, at): (u64, Instant)| of == generation && at.elapsed() < CHECK_AGAIN_AFTER;
        if !self.accepted.is_some_and(is_fresh) {
            self.trust.accepts(&self.session).map_err(|why| failed(SessionError(why)))?;
            self.accepted = Some((generation, Instant::now()));
        }
        Ok(())
    }

    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Goes on with the handshake until it is done.
    pub fn shake_hands(&mut self, timeout: Duration) -> io::Result<()> {
        let deadline = Instant::now() + timeout;
        while !self.session.is_established() {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(ErrorKind::TimedOut.into());
            }
            self.flush(left)?;
            match self.receive(left) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                // Even with all signals blocked, this happens when the process is stopped and continued.
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                received => received?,
            };
            // Nothing of the protocol comes before our own first message.
            let mut nothing: &mut [u8] = &mut [];
            let advanced = self.session.read(&mut nothing);
            self.flush(left)?;
            advanced.map_err(failed)?;
        }
        self.flush(timeout)
    }

    /// Sends what is encrypted already.
    fn flush(&mut self, timeout: Duration) -> io::Result<()> {
        while !self.session.to_send().is_empty() {
            let sent = Stream::write(&mut self.stream, self.session.to_send(), timeout)?;
            if sent == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
            self.session.sent(sent);
        }
        Ok(())
    }

    fn receive(&mut self, timeout: Duration) -> io::Result<usize> {
        let room = self.session.room().map_err(failed)?;
        let count = Stream::read(&mut self.stream, room, timeout)?;
        self.session.received(count);
        Ok(count)
    }
}

fn failed(error: SessionError) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error)
}

#[allow(clippy::disallowed_methods)] // A TCP connection uses the real clock.
impl Stream for TlsStream {
    fn prepare(&self) -> io::Result<()> {
        self.stream.prepare()
    }

    fn now(&self) -> Instant {
        Instant::now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> io::Result<usize> {
        self.flush(timeout)?;
        let wanted = buffer.len();
        let mut room = buffer;
        loop {
            let read = self.session.read(&mut room).map_err(failed)?;
            if read > 0 || wanted == 0 || self.session.is_closed() || self.receive(timeout)? == 0 {
                return self.check_again().map(|()| read);
            }
        }
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> io::Result<usize> {
        self.check_again()?;
        // Until this succeeds nothing of `bytes` is taken, so the caller may repeat the call.
        self.flush(timeout)?;
        let written = self.session.write(&[IoSlice::new(bytes)]).map_err(failed)?;
        match self.flush(timeout) {
            Err(error) if !is_late(&error) => Err(error),
            // What could not be sent in time is sent by the next call.
            _ => Ok(written),
        }
    }

    fn has_input(&self) -> bool {
        self.session.has_unread() || self.stream.has_input()
    }

    fn shut_down(&self, how: Shutdown) -> io::Result<()> {
        self.stream.shut_down(how)
    }

    /// The other handle can only end the connection.
    fn try_clone(&self) -> io::Result<Box<dyn Stream>> {
        Stream::try_clone(&self.stream)
    }
}

fn is_late(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}
