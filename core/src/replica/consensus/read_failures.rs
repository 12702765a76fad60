//! Reads of the log that have failed, and are repeated after a delay.

use crate::replica::data::clock::{Clock, Tick};
use crate::types::error::Error;
use crate::types::ids::Index;
use crate::types::shortage::retry_delay;

/// One for each reader that is stuck: the state machine, or a lagging member.
#[derive(Default)]
pub struct ReadFailures(Vec<FailedRead>);

struct FailedRead {
    low: Index,
    error: Error,
    count: u32,
    since: Tick,
    retry_at: Tick,
}

impl ReadFailures {
    /// The read from `low` has failed. It counts as running until [`ReadFailures::due`] returns it.
    pub fn on_failed(&mut self, clock: &Clock, low: Index, error: Error) {
        let before = self.0.iter().find(|read| read.low == low);
        let (count, since) = before.map_or((1, clock.now()), |read| (read.count + 1, read.since));
        let retry_at = clock.now() + clock.ticks(retry_delay(count).as_millis() as u64).max(1);
        let message = format!("the log cannot be read now, which is retried: {}", error.message);
        self.on_succeeded(low);
        let error = Error::rejected(error.code, message);
        self.0.push(FailedRead { low, error, count, since, retry_at });
    }

    pub fn on_succeeded(&mut self, low: Index) {
        self.0.retain(|read| read.low != low);
    }

    /// Returns the reads whose delay ends at this tick, and forgets those that were not repeated.
    /// Call it at every tick.
    pub fn due(&mut self, clock: &Clock) -> Vec<Index> {
        self.0.retain(|read| !clock.has_lasted(read.retry_at.min(clock.now())));
        self.0.iter().filter(|read| read.retry_at == clock.now()).map(|read| read.low).collect()
    }

    /// The error of the read that has been failing longest, and since when.
    pub fn oldest(&self) -> Option<(&Error, Tick)> {
        self.0.iter().min_by_key(|read| read.since).map(|read| (&read.error, read.since))
    }
}
