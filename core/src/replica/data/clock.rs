//! A replica's time and randomness. Both come only from
//! [`ReplicaEvent::Tick`](super::event::ReplicaEvent::Tick).

use super::options::ReplicaOptions;

/// Ticks since the replica was opened.
pub type Tick = u64;

#[derive(Clone, Copy, Debug)]
pub struct Clock {
    now: Tick,
    jitter: u64,
    tick_ms: u64,
    heartbeat_ticks: u64,
    election_ticks: u64,
}

impl Clock {
    pub fn new(options: &ReplicaOptions) -> Clock {
        Clock {
            now: 0,
            jitter: options.jitter,
            tick_ms: options.node.tick_ms,
            heartbeat_ticks: options.node.heartbeat_ticks,
            election_ticks: options.node.election_ticks,
        }
    }

    pub fn tick(&mut self, jitter: u64) {
        self.now += 1;
        self.jitter = self.jitter.rotate_left(17) ^ jitter;
    }

    /// Counts the ticks for which the replica has slept.
    pub fn skip(&mut self, ticks: u64) {
        self.now += ticks;
    }

    pub fn now(&self) -> Tick {
        self.now
    }

    /// The ticks that have passed since `then`.
    pub fn since(&self, then: Tick) -> u64 {
        self.now - then
    }

    /// The tick at which a call that begins now times out. It is never the current one.
    pub fn deadline(&self, timeout_ticks: u64) -> Tick {
        self.now.saturating_add(timeout_ticks.max(1))
    }

    pub fn heartbeat_ticks(&self) -> u64 {
        self.heartbeat_ticks
    }

    /// The length of `count` election timeouts, in ticks.
    pub fn elections(&self, count: u64) -> u64 {
        count * self.election_ticks
    }

    /// True once per election timeout.
    pub fn is_election_tick(&self) -> bool {
        self.now % self.election_ticks == 0
    }

    /// Whether a state that began at `then` has lasted for an election timeout or longer.
    pub fn has_lasted(&self, then: Tick) -> bool {
        self.since(then) >= self.election_ticks
    }

    /// Whether `then` is at most an election timeout ago.
    pub fn is_recent(&self, then: Tick) -> bool {
        self.since(then) <= self.election_ticks
    }

    /// Converts milliseconds to ticks, rounding up.
    pub fn ticks(&self, duration_ms: u64) -> u64 {
        duration_ms.div_ceil(self.tick_ms)
    }

    pub fn milliseconds(&self, ticks: u64) -> u64 {
        ticks * self.tick_ms
    }

    /// The least time that can have passed since `then`: that tick may have been about to end, and
    /// may have begun late.
    pub fn milliseconds_since_min(&self, then: Tick) -> u64 {
        self.milliseconds(self.since(then).saturating_sub(2))
    }

    /// The first tick at which [`Clock::milliseconds_since_min`] of `then` reaches a duration.
    pub fn after_at_least(&self, then: Tick, duration_ms: u64) -> Tick {
        then + self.ticks(duration_ms) + 2
    }

    pub fn seconds(&self, ticks: u64) -> f64 {
        self.milliseconds(ticks) as f64 / 1000.0
    }

    /// A random timeout between one and two election timeouts, in ticks.
    pub fn draw_election_timeout(&mut self) -> u64 {
        self.jitter = mix(self.jitter);
        self.election_ticks + self.jitter % self.election_ticks
    }
}

/// One step of SplitMix64. Members compare its results, so it must not change.
pub fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
