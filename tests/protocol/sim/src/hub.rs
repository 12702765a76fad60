//! State shared by all parts of a world: time, the event queue, random numbers, and the
//! observations for the judge.
//!
//! A world runs in one thread. The mutex exists because the traits of the core require it. No
//! thread ever waits for it, because it is never held while code of the core or a judge runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use libraft::internals::ids::{GroupId, Index};

use crate::catalog::Ledger;
use crate::counters::Counters;
use crate::event::{Event, Queue, RunId, Time};
use crate::moments::Aim;
use crate::network::Net;
use crate::observation::{Judge, Observation, Place, Violation};
use crate::random::Random;
use crate::trace::Trace;

/// An observation not yet delivered to the judge. It is called with a function that receives
/// the observation.
pub type PendingObservation = Box<dyn FnOnce(&mut dyn FnMut(&Observation<'_>)) + Send>;

#[derive(Clone)]
pub struct Hub {
    core: Arc<Mutex<Core>>,
}

pub struct Core {
    pub now: Time,
    pub random: Random,
    pub queue: Queue,
    pub counters: Counters,
    pub trace: Trace,
    pub net: Net,
    pub nodes: Vec<NodeClock>,
    pub aim: Aim,
    /// When the leadership of a group was last offered to a node.
    pub offered_leadership: BTreeMap<(usize, GroupId), Time>,
    /// The poisoned entries at which a state machine has failed.
    pub poisoned: BTreeSet<(GroupId, Index)>,
    /// When each group may keep its poison, and whether it does: see `evaluation.rs`.
    pub poison_kept_from: BTreeMap<GroupId, (Time, bool)>,
    /// Set in a catalog world.
    pub ledger: Option<Ledger>,
    told: Vec<(Time, PendingObservation)>,
    /// The lines of the transcript, if enabled.
    lines: Option<Vec<String>>,
    pub violation: Option<Violation>,
}

/// A node as the rest of the world knows it.
pub struct NodeClock {
    /// The current run, or 0.
    pub run: RunId,
    /// When the next turn of its loop is due, and its number.
    turn_at: Time,
    turn_number: u64,
    /// The node's clock: its reading at a point in simulated time, and its rate in millionths.
    shown: Time,
    shown_at: Time,
    rate: u64,
    /// A fault may destroy snapshot blocks that arrive now.
    pub may_lose_blocks: bool,
    /// The node is closing, so it discards what it still reads.
    pub is_closing: bool,
    /// Its process is paused until then.
    pub paused_until: Time,
    /// The total length of its pauses, including the current one.
    paused_for: Time,
    /// Its next barrier contains a membership change.
    pub writes_change: bool,
    pub apply_fails: bool,
}

const EVEN_RATE: u64 = 1_000_000;

impl Hub {
    pub fn new(random: Random, nodes: usize, transcript: bool, trace: bool) -> Hub {
        let core = Core {
            now: 0,
            random,
            queue: Queue::default(),
            counters: Counters::default(),
            trace: if trace { Trace::new() } else { Trace::off() },
            net: Net::new(nodes),
            nodes: (0..nodes).map(|_| NodeClock::new(0)).collect(),
            aim: Aim::default(),
            offered_leadership: BTreeMap::new(),
            poisoned: BTreeSet::new(),
            poison_kept_from: BTreeMap::new(),
            ledger: None,
            told: Vec::new(),
            lines: transcript.then(Vec::new),
            violation: None,
        };
        Hub { core: Arc::new(Mutex::new(core)) }
    }

    pub fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    pub fn count(&self, what: &'static str) {
        self.core().counters.count(what);
    }

    /// Queues an observation, which the judge receives before the next event.
    pub fn observe(&self, told: impl FnOnce(&mut dyn FnMut(&Observation<'_>)) + Send + 'static) {
        let mut core = self.core();
        let now = core.now;
        core.told.push((now, Box::new(told)));
    }

    /// Writes a line of the transcript, if enabled.
    pub fn note(&self, line: impl FnOnce() -> String) {
        self.core().note(line);
    }

    /// Delivers the queued observations to the judge, and keeps the first violation.
    pub fn show(&self, judge: &mut dyn Judge) {
        loop {
            let told = std::mem::take(&mut self.core().told);
            if told.is_empty() {
                return;
            }
            for (at, told) in told {
                told(&mut |observation| self.show_one(judge, at, observation));
            }
        }
    }

    fn show_one(&self, judge: &mut dyn Judge, at: Time, observation: &Observation<'_>) {
        let mut core = self.core();
        core.trace.number(at);
        core.trace.debug(observation);
        core.note_observation(observation);
        if core.violation.is_some() {
            return;
        }
        drop(core);
        if let Err(violation) = judge.observe(at / 1000, observation) {
            self.break_rule(violation);
        }
    }

    /// Records a violation, which ends the world.
    pub fn break_rule(&self, violation: Violation) {
        let mut core = self.core();
        core.note(|| format!("BROKEN {}: {}", violation.rule, violation.what));
        core.violation.get_or_insert(violation);
    }
}

impl Core {
    pub fn after(&mut self, delay: Time, event: Event) {
        self.queue.push(self.now + delay, event);
    }

    pub fn note(&mut self, line: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(lines) = &mut self.lines {
            lines.push(format!("{:>5}.{:06} {}", now / 1_000_000, now % 1_000_000, line()));
        }
    }

    pub fn lines(&self) -> &[String] {
        self.lines.as_deref().unwrap_or_default()
    }

    fn note_observation(&mut self, observation: &Observation<'_>) {
        // Limits are of interest only when they are exceeded.
        if !matches!(observation, Observation::Bound { .. }) {
            self.note(|| observation.to_string());
        }
    }

    /// Schedules a turn of a node's event loop at a moment, unless an earlier one is scheduled.
    pub fn turn_at(&mut self, node: usize, at: Time) {
        let at = at.max(self.now);
        let clock = &mut self.nodes[node];
        if clock.run == 0 || clock.turn_at <= at {
            return;
        }
        clock.turn_at = at;
        clock.turn_number += 1;
        let run = clock.run;
        let number = clock.turn_number;
        self.queue.push(at, Event::Turn { node, run, number });
    }

    /// Whether this is the turn that is due. If so, no turn is due afterwards.
    pub fn take_turn(&mut self, node: usize, run: RunId, number: u64) -> bool {
        let clock = &mut self.nodes[node];
        let due = clock.run == run && clock.turn_number == number;
        if due {
            clock.turn_at = Time::MAX;
        }
        due
    }

    /// Begins a run of a node, with no turn due. 0 ends the run.
    pub fn set_run(&mut self, node: usize, run: RunId) {
        let clock = &mut self.nodes[node];
        clock.run = run;
        clock.is_closing = false;
        clock.turn_at = Time::MAX;
        clock.turn_number += 1;
    }
}

impl NodeClock {
    /// The clock of a stopped node. It reads 0.
    pub fn new(now: Time) -> NodeClock {
        NodeClock {
            run: 0,
            turn_at: Time::MAX,
            turn_number: 0,
            shown: 0,
            shown_at: now,
            rate: EVEN_RATE,
            may_lose_blocks: false,
            is_closing: false,
            paused_until: 0,
            paused_for: 0,
            writes_change: false,
            apply_fails: false,
        }
    }

    pub fn pause(&mut self, now: Time, length: Time) {
        self.paused_until = now + length;
        self.paused_for += length;
    }

    /// The simulated time, excluding the node's pauses.
    pub fn running_time(&self, now: Time) -> Time {
        now.max(self.paused_until).saturating_sub(self.paused_for)
    }

    pub fn shows(&self, now: Time) -> Time {
        self.shown + ((now - self.shown_at) as u128 * self.rate as u128 / EVEN_RATE as u128) as Time
    }

    /// Converts a duration on this clock to simulated time.
    pub fn in_world_time(&self, length: Duration) -> Time {
        let length = length.as_micros().min(1 << 40);
        (length * EVEN_RATE as u128).div_ceil(self.rate as u128) as Time
    }

    pub fn jump(&mut self, now: Time, by: Time) {
        self.shown = self.shows(now) + by;
        self.shown_at = now;
    }

    /// From now on, the clock runs at `rate` millionths of the normal speed.
    pub fn set_rate(&mut self, now: Time, rate: u64) {
        self.jump(now, 0);
        self.rate = rate;
    }
}

/// The instant at which all clocks showed 0. Only differences between instants matter, so the start
/// of the process will do.
#[allow(clippy::disallowed_methods)] // There is no other way to make an instant.
pub fn instant(shown: Time) -> Instant {
    static BASE: OnceLock<Instant> = OnceLock::new();
    *BASE.get_or_init(Instant::now) + Duration::from_micros(shown)
}

/// A handle to one run of a node. After the run ends, its observations no longer reach the judge.
#[derive(Clone)]
pub struct NodeRun {
    pub hub: Hub,
    pub node: usize,
    pub id: RunId,
    pub place: Place,
}

impl NodeRun {
    pub fn is_over(&self) -> bool {
        self.hub.core().nodes[self.node].run != self.id
    }

    /// Reports an observation from this run to the judge.
    pub fn observe(&self, told: impl FnOnce(&mut dyn FnMut(&Observation<'_>)) + Send + 'static) {
        if !self.is_over() {
            self.hub.observe(told);
        }
    }

    /// Runs `body` after a delay, unless this run of the node has ended by then.
    pub fn later(&self, delay: Time, body: impl FnOnce() + Send + 'static) {
        let node = self.node;
        let run = self.id;
        self.hub.core().after(delay, Event::Later { node, run, body: Box::new(body) });
    }
}
