//! The system on which a simulated node runs: its clock and its threads.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use libraft::internals::error::{Code, Error, Result};
use libraft::internals::runtime::{Signal, System, Wake};

use crate::event::Time;
use crate::hub::{NodeRun, instant};
use crate::machine::lock;
use crate::node::Spawned;
use crate::tasks::{self, Purpose};

type Body = Box<dyn FnOnce() + Send>;

/// How long a task waits for a signal before its first poll: slightly longer than a new
/// task takes to start.
const FIRST_LOOK: Duration = Duration::from_micros(400);
/// The Unix time at which every world begins.
pub const WORLD_BEGINS: Duration = Duration::from_secs(1_800_000_000);

/// See the module.
pub struct SimulatedSystem {
    run: NodeRun,
    process: u64,
    /// Functions that are waiting to be started as tasks.
    spawned: Spawned,
    /// How many microseconds its tasks have slept since the run ended. The world's clock does not
    /// advance for them.
    slept_after_end: AtomicU64,
}

impl SimulatedSystem {
    pub fn new(run: &NodeRun, spawned: &Spawned) -> SimulatedSystem {
        let run = run.clone();
        let spawned = spawned.clone();
        static PROCESSES: AtomicU64 = AtomicU64::new(1);
        let process = PROCESSES.fetch_add(1, Ordering::Relaxed);
        SimulatedSystem { run, process, spawned, slept_after_end: AtomicU64::new(0) }
    }

    fn shown(&self) -> Time {
        let core = self.run.hub.core();
        core.nodes[self.run.node].shows(core.now) + self.slept_after_end.load(Ordering::Relaxed)
    }
}

impl System for SimulatedSystem {
    fn process(&self) -> u64 {
        self.process
    }

    fn now(&self) -> Instant {
        instant(self.shown())
    }

    /// The same on all nodes. Fencing tokens rely on a wall clock that does not go back.
    fn unix_time(&self) -> Duration {
        WORLD_BEGINS + Duration::from_micros(self.run.hub.core().now)
    }

    /// The dates of backups. For a while now and then, they are an hour or a year off on one node.
    fn unix_seconds(&self) -> u64 {
        const ERRORS: [i64; 11] = [0, 0, 31_536_000, 0, 0, -3_600, 0, 0, -31_536_000, 0, 3_600];
        let seconds = self.unix_time().as_secs();
        let turn = seconds as usize / 7 + 4 * self.run.node;
        seconds.strict_add_signed(ERRORS[turn % ERRORS.len()])
    }

    /// The clock of a node keeps running while its process is paused, so one clock serves for both.
    fn uptime(&self) -> Duration {
        Duration::from_micros(self.shown())
    }

    fn random(&self) -> Result<u128> {
        Ok(u128::from(self.run.hub.core().random.next()) << 64)
    }

    fn spawn(&self, name: &'static str, body: Body) -> Result<()> {
        if self.run.is_over() {
            return Err(Error::rejected(Code::Io, "the process has ended"));
        }
        let purpose = if name == "libraft-storage" { Purpose::Storage } else { Purpose::Job };
        lock(&self.spawned).push((purpose, body));
        Ok(())
    }

    fn sleep(&self, length: Duration) {
        if self.run.is_over() {
            self.slept_after_end.fetch_add(length.as_micros() as u64, Ordering::Relaxed);
        }
        sleep(&self.run, length);
    }

    /// A signal cannot resume a task, so the task polls, with increasing intervals.
    fn wait(&self, signal: &Signal, most: Duration) {
        assert!(tasks::next_pause().is_some(), "only a task can wait");
        let mut waited = Duration::ZERO;
        let mut pause = FIRST_LOOK;
        while !signal.is_set() && waited < most {
            self.sleep(pause.min(most - waited));
            waited += pause;
            pause *= 2;
        }
        if self.run.is_over() {
            // Its sleeps do not yield to other tasks, and one of those may have to give the signal.
            tasks::pause();
        }
    }
}

/// Wakes a node's event loop.
pub struct Alarm(pub NodeRun);

impl Wake for Alarm {
    fn wake(&self) {
        let mut core = self.0.hub.core();
        if core.nodes[self.0.node].run == self.0.id {
            let delay = core.random.skewed(1, 128);
            let at = core.now + delay;
            core.turn_at(self.0.node, at);
        }
    }
}

/// Puts the current task to sleep, unless its node's run has ended.
pub fn sleep(run: &NodeRun, length: Duration) {
    if !run.is_over() {
        tasks::sleep(&run.hub, length.as_micros() as Time);
    }
}
