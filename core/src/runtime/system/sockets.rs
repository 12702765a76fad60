//! The sockets of an event loop, and the poll that it sleeps in.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use super::spin::AdaptiveSpin;
use super::{Network, Wake};
use crate::log::Lsn;
use crate::transport::{Inbound, Transport, TransportStatus};
use crate::types::error::{Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::{Envelope, PeerIdentity};

/// The token of the waker. The tokens of the transport follow it.
const WAKER: mio::Token = mio::Token(0);
pub(crate) const FIRST_TRANSPORT_TOKEN: usize = 1;
const EVENTS_PER_POLL: usize = 256;

/// The maximum spin time. A peer whose disk is as fast as ours responds within it.
const MOST: Duration = Duration::from_micros(200);
const STREAK: u32 = 4;
/// After a turn this long the loop does not spin: sleeping costs little in comparison, and lets
/// more messages accumulate.
const BUSY: Duration = Duration::from_millis(1);
/// If yielding took this long, other threads need the processor: stop spinning.
const CROWDED: Duration = Duration::from_micros(20);
/// How long to sleep after a poll has failed, so that the loop does not spin.
const POLL_AGAIN: Duration = Duration::from_millis(10);

pub(crate) struct Sockets {
    poll: mio::Poll,
    events: mio::Events,
    transport: Transport,
    spin: AdaptiveSpin,
    /// When the last wait ended.
    awake_since: Instant,
    /// Why the last poll failed, if it did.
    poll_failure: Option<Error>,
}

impl Sockets {
    /// Makes the poll that the loop sleeps in, and the waker that ends the sleep.
    pub(crate) fn poll() -> Result<(mio::Poll, mio::Waker)> {
        let poll = mio::Poll::new().map_err(|error| no_poll(&error))?;
        let waker = mio::Waker::new(poll.registry(), WAKER).map_err(|error| no_poll(&error))?;
        Ok((poll, waker))
    }

    /// `transport` is registered with `poll`.
    #[allow(clippy::disallowed_methods)] // The simulator does not use real sockets.
    pub(crate) fn new(poll: mio::Poll, transport: Transport) -> Sockets {
        let events = mio::Events::with_capacity(EVENTS_PER_POLL);
        let spin = AdaptiveSpin::new(MOST, STREAK);
        Sockets { poll, events, transport, spin, awake_since: Instant::now(), poll_failure: None }
    }

    /// Polls the sockets for up to `timeout`. Returns whether there are events.
    #[allow(clippy::disallowed_methods)]
    fn look(&mut self, timeout: Duration) -> bool {
        match self.poll.poll(&mut self.events, Some(timeout)) {
            Ok(()) => self.poll_failure = None,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => {
                self.poll_failure = Some(Error::of_system("cannot poll the sockets", &error));
                std::thread::sleep(timeout.min(POLL_AGAIN));
            }
        }
        !self.events.is_empty()
    }

    /// Polls without sleeping until there are events, but no longer than `most`, and not while
    /// other threads need the processor.
    #[allow(clippy::disallowed_methods)]
    fn spin(&mut self, most: Duration) -> bool {
        let begun = Instant::now();
        let mut looked = begun;
        while !self.look(Duration::ZERO) {
            if looked - begun >= most {
                return false;
            }
            std::thread::yield_now();
            let now = Instant::now();
            if now - looked >= CROWDED {
                return self.look(Duration::ZERO);
            }
            looked = now;
        }
        true
    }
}

pub(crate) fn no_poll(error: &std::io::Error) -> Error {
    Error::of_system("the system has no event queue for sockets", error)
}

impl Network for Sockets {
    #[allow(clippy::disallowed_methods)]
    fn wait(&mut self, timeout: Duration) {
        if timeout.is_zero() {
            self.look(timeout);
            return;
        }
        let begun = Instant::now();
        if begun - self.awake_since >= BUSY {
            self.spin.reset();
        }
        let spins = self.spin.is_worthwhile();
        let came = spins && self.spin(MOST.min(timeout)) || self.look(timeout);
        self.awake_since = Instant::now();
        match came {
            true => self.spin.waited(self.awake_since - begun),
            false => self.spin.reset(),
        }
    }

    fn receive(&mut self, now_ms: u64, inbound: &mut Vec<Inbound>) {
        for event in self.events.iter().filter(|event| event.token() != WAKER) {
            self.transport.handle(event, inbound);
        }
        self.transport.tick(now_ms, inbound);
    }

    fn next_deadline_ms(&self) -> u64 {
        self.transport.next_deadline_ms()
    }

    fn send(&mut self, to: NodeId, envelope: &Envelope) -> bool {
        self.transport.send(to, envelope)
    }

    fn flush(&mut self) {
        self.transport.flush();
    }

    fn set_peers(&mut self, peers: &[(PeerIdentity, String)]) {
        self.transport.set_peers(peers);
    }

    fn advertised_address(&self, peer: PeerIdentity) -> Option<&str> {
        self.transport.advertised_address(peer)
    }

    fn connected_address(&self, peer: PeerIdentity) -> Option<String> {
        self.transport.connected_address(peer).map(|remote| remote.to_string())
    }

    fn shortage(&self) -> Option<&Error> {
        self.poll_failure.as_ref().or(self.transport.accept_failure())
    }

    fn dialed_address(&self, node_id: NodeId) -> Option<&str> {
        self.transport.dialed_address(node_id)
    }

    fn round_trips(&self) -> Vec<(NodeId, Duration)> {
        self.transport.round_trips()
    }

    fn proven(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        self.transport.proven(node_id)
    }

    fn last_seen(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        self.transport.last_seen(node_id)
    }

    fn set_position(&mut self, lsn: Lsn) {
        self.transport.set_position(lsn);
    }

    fn restore_peer_records(&mut self, memory: &[u8]) {
        self.transport.restore_peer_records(memory);
    }

    fn take_peer_records(&mut self) -> Option<Vec<u8>> {
        self.transport.take_peer_records()
    }

    fn status(&self) -> TransportStatus {
        self.transport.status()
    }
}

impl Wake for mio::Waker {
    fn wake(&self) {
        if let Err(error) = mio::Waker::wake(self) {
            tracing::error!(%error, "the event loop could not be woken; it will notice at its next tick");
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use super::*;
    use crate::transport::TransportOptions;
    use crate::types::ids::Uuid;

    fn sockets() -> (Sockets, mio::Waker) {
        let (poll, waker) = Sockets::poll().unwrap();
        let identity = PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) };
        let registry = poll.registry().try_clone().unwrap();
        let options = TransportOptions::new("sockets", identity);
        let transport = Transport::bind(registry, FIRST_TRANSPORT_TOKEN, options).unwrap();
        (Sockets::new(poll, transport), waker)
    }

    /// Sockets in the state that follows a few short waits.
    fn expecting() -> (Sockets, mio::Waker) {
        let (mut sockets, waker) = sockets();
        (0..STREAK).for_each(|_| sockets.spin.waited(Duration::ZERO));
        (sockets, waker)
    }

    #[test]
    fn who_worked_for_long_sleeps() {
        let (mut sockets, waker) = expecting();
        sockets.awake_since -= BUSY;
        waker.wake().unwrap();
        sockets.wait(Duration::from_secs(60));
        assert!(!sockets.spin.is_worthwhile());
    }

    #[test]
    fn a_ready_event_ends_a_wait_whether_it_spins_or_sleeps() {
        for (mut sockets, waker) in [sockets(), expecting()] {
            waker.wake().unwrap();
            sockets.wait(Duration::from_secs(60));
            assert!(!sockets.events.is_empty());
        }
    }

    #[test]
    fn an_event_that_arrives_after_the_spin_ends_the_sleep() {
        let (mut sockets, waker) = expecting();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                std::thread::sleep(MOST * 50);
                waker.wake().unwrap();
            });
            sockets.wait(Duration::from_secs(60));
        });
        assert!(!sockets.events.is_empty());
    }

    #[test]
    fn a_wait_without_events_ends_with_its_time_and_lowers_the_expectation() {
        let (mut sockets, _waker) = expecting();
        let timeout = MOST * 2;
        let begun = Instant::now();
        sockets.wait(timeout);
        assert!(begun.elapsed() >= timeout);
        assert!(sockets.events.is_empty());
        assert!(!sockets.spin.is_worthwhile());
    }
}
