//! What a node needs from the operating system, apart from disks: time, threads and connections.
//!
//! These are three small traits. Production uses [`OperatingSystem`], [`sockets`] and mio's waker.
//! The simulator has its own, and so runs whole nodes in one thread, reproducibly.

pub(crate) mod random;
pub(crate) mod sockets;
pub(super) mod spawn;
pub(super) mod spin;

use std::net::TcpStream;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use crate::log::Lsn;
use crate::os::lock::Mutex;
pub use crate::os::lock::Signal;
use crate::os::stream::Stream;
use crate::security::Security;
use crate::transport::{dial_blocking, Inbound, TransportStatus};
use crate::types::error::{Error, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::{Envelope, PeerIdentity};
use crate::wire::{Intent, PeerInfo};

/// Time, threads, and blocking connections.
pub trait System: Send + Sync {
    fn now(&self) -> Instant;

    /// Unix time in seconds; 0 if unknown. It may jump, so safety never depends on it.
    fn unix_seconds(&self) -> u64 {
        0
    }

    /// Distinguishes the processes that a simulator runs in one address space.
    fn process(&self) -> u64 {
        0
    }

    /// Runs `body` on a thread of its own. **Errors**: `ResourceExhausted`.
    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()>;

    fn sleep(&self, length: Duration);

    /// Blocks until the signal is given, for at most `most`. It may wake spuriously.
    fn wait(&self, signal: &Signal, most: Duration) {
        signal.wait(most);
    }

    /// Spins until `came` returns true, but no longer than `most`. Returns whether it did.
    fn spin(&self, most: Duration, came: &dyn Fn() -> bool) -> bool;

    /// Joins the threads that were started. Their bodies must have returned, or be about to.
    fn join(&self) {}

    /// Dials another node and performs the handshake. Calls `connected` with the connection before
    /// the handshake; an error from it aborts the attempt. See [`dial_blocking`].
    fn dial(
        &self,
        own: &PeerInfo,
        dial: &Dial<'_>,
        connected: &mut dyn FnMut(&dyn Stream) -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)>;
}

/// Which node to dial, where, and why.
#[derive(Clone, Copy, Debug)]
pub struct Dial<'a> {
    pub address: &'a str,
    pub intent: Intent,
    pub node_id: NodeId,
    pub timeout: Duration,
}

/// The connections of an event loop. Only `wait` blocks.
pub trait Network: Send {
    /// Blocks until something arrives, this event loop's [`Wake`] is called, or the timeout
    /// expires.
    fn wait(&mut self, timeout: Duration);
    /// Adds what has arrived to `inbound`. `now_ms` counts from the start of the loop.
    fn receive(&mut self, now_ms: u64, inbound: &mut Vec<Inbound>);
    /// When `receive` must be called next, even if nothing arrives.
    fn next_deadline_ms(&self) -> u64;
    /// Queues an envelope. Returns false if it was dropped.
    fn send(&mut self, to: NodeId, envelope: &Envelope) -> bool;
    /// Sends the queued envelopes.
    fn flush(&mut self);
    /// Sets the peers to be connected to, with their addresses.
    fn set_peers(&mut self, peers: &[(PeerIdentity, String)]);
    /// The address that a connected peer advertised.
    fn advertised_address(&self, peer: PeerIdentity) -> Option<&str>;
    /// The socket address at which messages reach a peer at present, if that is known.
    fn connected_address(&self, _peer: PeerIdentity) -> Option<String> {
        None
    }
    /// A node's last seen incarnation and address, if it was authenticated.
    fn proven(&self, node_id: NodeId) -> Option<(Uuid, &str)>;
    /// Like `proven`, but also without TLS.
    fn last_seen(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        self.proven(node_id)
    }
    /// Sets the position up to which the journal is durable. Every frame carries it.
    fn set_position(&mut self, lsn: Lsn);
    /// Restores what the network saved about peers before a restart: see [`RollbackDetector`].
    ///
    /// [`RollbackDetector`]: crate::transport::RollbackDetector
    fn restore_peer_records(&mut self, memory: &[u8]);
    /// Returns what must be saved about peers, if it has changed.
    fn take_peer_records(&mut self) -> Option<Vec<u8>>;
    fn status(&self) -> TransportStatus;
    /// Why sockets cannot be polled or accepted at present.
    fn shortage(&self) -> Option<&Error> {
        None
    }
    /// The address at which a node was last dialed, if that is known.
    fn dialed_address(&self, _node_id: NodeId) -> Option<&str> {
        None
    }
    /// The current round-trip time to each connected peer, where known.
    fn round_trips(&self) -> Vec<(NodeId, Duration)> {
        Vec::new()
    }
}

/// Interrupts the `wait` of an event loop. May be called from any thread.
pub trait Wake: Send + Sync {
    fn wake(&self);
}

/// The real operating system.
#[derive(Default)]
pub(crate) struct OperatingSystem {
    /// Used for dialed connections.
    security: Option<Arc<Security>>,
    /// Threads that are not joined yet.
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl OperatingSystem {
    pub(crate) fn new(security: Option<Arc<Security>>) -> OperatingSystem {
        OperatingSystem { security, ..OperatingSystem::default() }
    }
}

#[allow(clippy::disallowed_methods)] // Here, and only here, the runtime reads the clock.
impl System for OperatingSystem {
    fn now(&self) -> Instant {
        Instant::now()
    }

    fn unix_seconds(&self) -> u64 {
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
    }

    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        let thread = spawn::spawn(name, body)?;
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        threads.push(thread);
        Ok(())
    }

    fn sleep(&self, length: Duration) {
        std::thread::sleep(length);
    }

    fn spin(&self, most: Duration, came: &dyn Fn() -> bool) -> bool {
        let end = Instant::now() + most;
        while !came() {
            if Instant::now() >= end {
                return came();
            }
            // The other thread may need this processor.
            std::thread::yield_now();
        }
        true
    }

    fn join(&self) {
        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in threads {
            // Panics are caught inside the bodies.
            let _ = thread.join();
        }
    }

    fn dial(
        &self,
        own: &PeerInfo,
        dial: &Dial<'_>,
        connected: &mut dyn FnMut(&dyn Stream) -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)> {
        let connected = |stream: &TcpStream| connected(stream);
        let Dial { address, intent, node_id, timeout } = *dial;
        let security = self.security.as_deref();
        dial_blocking(own, security, address, intent, node_id, timeout, connected)
    }
}
