//! The system on which a simulated node runs: its clock, its threads, and blocking connections.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use libraft::error::{Code, Error, Result};
use libraft::replica::PeerIdentity;
use libraft::runtime::{Dial, Signal, System, Wake};
use libraft::stream::Stream;
use libraft::wire::{handshake, Hello, PeerInfo};

use crate::event::Time;
use crate::hub::{instant, NodeRun};
use crate::machine::lock;
use crate::network::{node_at, parse, PipeEnd};
use crate::node::Spawned;
use crate::tasks::{self, Purpose};

type Body = Box<dyn FnOnce() + Send>;

/// How long a task waits for a signal before its first poll: slightly longer than a new
/// task takes to start.
const FIRST_LOOK: Duration = Duration::from_micros(400);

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
        let (run, spawned) = (run.clone(), spawned.clone());
        static PROCESSES: AtomicU64 = AtomicU64::new(1);
        let process = PROCESSES.fetch_add(1, Ordering::Relaxed);
        SimulatedSystem { run, process, spawned, slept_after_end: AtomicU64::new(0) }
    }
}

impl System for SimulatedSystem {
    fn process(&self) -> u64 {
        self.process
    }

    fn now(&self) -> Instant {
        let core = self.run.hub.core();
        let shown = core.nodes[self.run.node].shows(core.now);
        instant(shown + self.slept_after_end.load(Ordering::Relaxed))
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
        let (mut waited, mut pause) = (Duration::ZERO, FIRST_LOOK);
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

    /// Does not wait, because nothing else runs at the same time.
    fn spin(&self, _most: Duration, came: &dyn Fn() -> bool) -> bool {
        came()
    }

    fn dial(
        &self,
        own: &PeerInfo,
        dial: &Dial<'_>,
        connected: &mut dyn FnMut(&dyn Stream) -> Result<()>,
    ) -> Result<(Box<dyn Stream>, PeerIdentity)> {
        let expected = PeerIdentity { node_id: dial.node_id, incarnation: Default::default() };
        let hello = Hello::new(own.clone(), dial.intent, expected).encode();
        let (run, hub) = (&self.run, &self.run.hub);
        let mut core = hub.core();
        let nodes = core.nodes.len();
        let to = node_at(dial.address, nodes).ok_or_else(|| unreachable(dial, "no such node"))?;
        let pipe = core.add_pipe(run.node, to);
        let connection = core.dial(own, run, to, &hello, pipe);
        let deadline = core.now + core.nodes[run.node].in_world_time(dial.timeout);
        drop(core);
        let stream = PipeEnd::new(run.clone(), pipe, 0);
        connected(&stream)?;
        let answer = self.wait_for_answer(connection, &stream, deadline, dial)?;
        let refused = |error| Error::rejected(Code::HandshakeRefused, format!("{error}"));
        let answer = parse(&answer).and_then(|frame| handshake::decode_answer(&frame));
        let welcome = answer.map_err(refused)?.map_err(Error::from)?;
        welcome.check(own, expected).map_err(Error::from)?;
        Ok((Box::new(stream), welcome.peer_info.identity))
    }
}

impl SimulatedSystem {
    fn wait_for_answer(
        &self,
        connection: u64,
        stream: &PipeEnd,
        deadline: Time,
        dial: &Dial<'_>,
    ) -> Result<Vec<u8>> {
        loop {
            let mut core = self.run.hub.core();
            let now = core.now;
            let known = core.net.connections.get_mut(&connection);
            let known = known.ok_or_else(|| unreachable(dial, "the connection was lost"))?;
            if let Some(answer) = known.answer.take() {
                return Ok(answer);
            }
            known.waiting = tasks::next_pause();
            let (closed, next) = (known.pipe.is_none(), known.waiting);
            drop(core);
            let Some(next) = next.filter(|_| !closed && !stream.is_broken() && now < deadline)
            else {
                return Err(unreachable(dial, "nobody answered"));
            };
            self.run.hub.core().queue.push(deadline, next.event());
            tasks::pause();
        }
    }
}

fn unreachable(dial: &Dial<'_>, why: &str) -> Error {
    Error::rejected(
        Code::Unreachable,
        format!("no node could be reached at {}: {why}", dial.address),
    )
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
