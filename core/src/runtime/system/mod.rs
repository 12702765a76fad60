//! What a node needs from the operating system, apart from disks and sockets: time and threads.
//!
//! Production uses [`OperatingSystem`] and mio's waker. The simulator has its own, and so runs
//! whole nodes in one thread, reproducibly.

pub(crate) mod random;
pub(super) mod spawn;

use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use crate::os::lock::Mutex;
pub use crate::os::lock::Signal;
use crate::os::process::SignalMask;
use crate::os::thread::STACK_BYTES_MIN;
use crate::types::error::Result;

/// Time and threads.
pub trait System: Send + Sync {
    fn now(&self) -> Instant;

    /// Unix time in seconds; 0 if unknown. It may jump, so safety never depends on it.
    fn unix_seconds(&self) -> u64 {
        0
    }

    /// The time since the Unix epoch; zero if unknown.
    fn unix_time(&self) -> Duration {
        Duration::ZERO
    }

    /// The same in milliseconds.
    fn unix_ms(&self) -> u64 {
        self.unix_time().as_millis() as u64
    }

    /// A monotonic time that also advances while the host is suspended; zero if unknown.
    fn uptime(&self) -> Duration {
        Duration::ZERO
    }

    /// Distinguishes the processes that a simulator runs in one address space.
    fn process(&self) -> u64 {
        0
    }

    /// A number that no other process draws. **Errors**: `Io`.
    fn random(&self) -> Result<u128> {
        let mut bytes = [0; 16];
        random::fill(&mut bytes)?;
        Ok(u128::from_le_bytes(bytes))
    }

    /// Runs `body` on a thread of its own. **Errors**: `ResourceExhausted`.
    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()>;

    fn sleep(&self, length: Duration);

    /// Blocks until the signal is given, for at most `most`. It may wake spuriously.
    fn wait(&self, signal: &Signal, most: Duration) {
        signal.wait(most);
    }

    /// How long a thread without work may wait for more, which saves starting another.
    fn idle_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Joins the threads that were started. Their bodies must have returned, or be about to.
    fn join(&self) {}
}

/// Interrupts the `wait` of an event loop. May be called from any thread.
pub trait Wake: Send + Sync {
    fn wake(&self);
}

impl Wake for mio::Waker {
    fn wake(&self) {
        if let Err(error) = mio::Waker::wake(self) {
            tracing::error!(%error, "the event loop could not be woken; it will notice at its next tick");
        }
    }
}

/// The real operating system.
pub(crate) struct OperatingSystem {
    /// Threads that are not joined yet.
    threads: Mutex<Vec<JoinHandle<()>>>,
    stack_bytes: u64,
    signal_mask: SignalMask,
}

impl OperatingSystem {
    /// Its threads take the signal mask of the calling thread, whichever thread starts them.
    pub(crate) fn new(stack_bytes: u64) -> OperatingSystem {
        let signal_mask = SignalMask::current();
        OperatingSystem { threads: Mutex::default(), stack_bytes, signal_mask }
    }
}

impl Default for OperatingSystem {
    fn default() -> OperatingSystem {
        OperatingSystem::new(STACK_BYTES_MIN)
    }
}

#[allow(clippy::disallowed_methods)] // Here, and only here, the runtime reads the clock.
impl System for OperatingSystem {
    fn now(&self) -> Instant {
        Instant::now()
    }

    fn unix_seconds(&self) -> u64 {
        self.unix_time().as_secs()
    }

    fn unix_time(&self) -> Duration {
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
    }

    fn uptime(&self) -> Duration {
        crate::os::process::uptime()
    }

    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        let thread = spawn::spawn(name, self.stack_bytes, self.signal_mask, body)?;
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        threads.push(thread);
        Ok(())
    }

    fn sleep(&self, length: Duration) {
        std::thread::sleep(length);
    }

    fn idle_time(&self) -> Duration {
        Duration::from_millis(10)
    }

    fn join(&self) {
        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in threads {
            // Panics are caught inside the bodies.
            let _ = thread.join();
        }
    }
}
