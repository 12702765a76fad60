//! How many entries a state machine gets at once.
//!
//! Its progress shows only when `apply` returns. One that needs long for a batch counts as stuck,
//! and a change that waits for it times out. So a batch should take less than an election timeout,
//! unless it takes as long however small it is.

use crate::replica::data::clock::Clock;

const ENTRIES_MAX: u64 = 4_096;
/// A quick batch allows one that is at most this many times as large.
const GROWTH_MAX: u64 = 4;

#[derive(Debug, Default)]
pub struct Pace {
    /// `None` until a batch is applied.
    entries_max: Option<u64>,
    /// The entries and ticks of a slow batch, until one of half its size has been applied.
    slow: Option<(u64, u64)>,
    /// How long a batch takes regardless of its size, if that is long.
    fixed_ticks: u64,
}

impl Pace {
    /// A new member begins with a backlog, and a change may be waiting for it.
    pub fn entries_max(&self, is_voter: bool) -> u64 {
        self.entries_max.unwrap_or(if is_voter { ENTRIES_MAX } else { 1 })
    }

    /// A batch of `entries` has taken `ticks`.
    pub fn on_applied(&mut self, clock: &Clock, is_voter: bool, entries: u64, ticks: u64) {
        // Any batch may span the boundary between two ticks.
        let usual_ticks = (clock.elections(3) / 4).max(2);
        if let Some((_, slow_ticks)) = self.slow.take_if(|(slow, _)| entries <= *slow / 2) {
            self.fixed_ticks = if 4 * ticks > 3 * slow_ticks { ticks } else { 0 };
        }
        self.fixed_ticks = self.fixed_ticks.min(ticks);
        let target_ticks = usual_ticks.max(2 * self.fixed_ticks);
        let fitting = entries * target_ticks / (ticks + 1);
        let entries_max = if ticks < target_ticks {
            let grown = fitting.clamp(entries + entries.div_ceil(4), GROWTH_MAX * entries);
            grown.max(self.entries_max(is_voter))
        } else {
            self.slow = self.slow.max(Some((entries.max(2), ticks)));
            fitting.min(entries / 2)
        };
        self.entries_max = Some(entries_max.clamp(1, ENTRIES_MAX));
    }
}
