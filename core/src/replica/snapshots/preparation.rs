//! How long a leader may apply nothing while it prepares the state that a member needs.
//!
//! A leader whose state machine is stuck hands over. But its successor must prepare the same state,
//! and would hand back, so that no transfer is ever finished. A slow `prepare_snapshot` cannot be
//! told from one that hangs, so the leader bears twice as long as its last one took.

use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::event::SAVE_WAIT_ELECTIONS_MAX;

#[derive(Default)]
pub struct Preparation {
    since: Option<Tick>,
    /// When the last one ended, and how long it took.
    last: Option<(Tick, u64)>,
}

impl Preparation {
    pub fn begin(&mut self, now: Tick) {
        self.since = Some(now);
    }

    pub fn end(&mut self, clock: &Clock) {
        self.last = self.since.take().map(|since| (clock.now(), clock.since(since)));
    }

    pub fn is_running(&self) -> bool {
        self.since.is_some()
    }

    /// Whether it is no reason to hand over that the state machine has applied nothing. The first
    /// batch after a preparation gets the usual election timeout.
    pub fn excuses_delay(&self, clock: &Clock) -> bool {
        let last_ticks = self.last.map_or(0, |(_, ticks)| ticks);
        let ticks_max = clock.elections(SAVE_WAIT_ELECTIONS_MAX.into()).max(2 * last_ticks);
        match self.since {
            Some(since) => clock.since(since) < ticks_max,
            None => self.last.is_some_and(|(ended_at, _)| !clock.has_lasted(ended_at)),
        }
    }
}
