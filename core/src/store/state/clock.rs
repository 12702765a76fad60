//! The replicated clock: a lower bound on the age of each entry, which survives restarts.
//!
//! A member's own timers start again when it does, so they expire nothing while all nodes restart
//! more often than a TTL. Therefore the leader records the time that passes, in *ticks*. It
//! measures a tick from when it had applied the previous one, and the tick counts only if that is
//! still the last. So no time counts twice, whoever proposes a tick and however late it arrives.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Index;
use crate::deliberate::{Bug, is_on};
use crate::store::Revision;

/// A tick is forgotten if that lowers no age by more than this fraction. So a few hundred remain.
const PRECISION: u64 = 8;

/// A clone shares the ticks.
#[derive(Clone, Default)]
pub(in crate::store) struct ReplicatedClock {
    /// Oldest first.
    ticks: Arc<[ClockSample]>,
}

/// The state when a tick was applied.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(in crate::store) struct ClockSample {
    pub index: Index,
    pub revision: Revision,
    time_ms: u64,
}

impl ReplicatedClock {
    /// `None` if the ticks are not in order.
    pub(super) fn restore(ticks: Vec<ClockSample>) -> Option<ReplicatedClock> {
        ticks.is_sorted_by_key(|tick| tick.time_ms).then(|| ReplicatedClock { ticks: ticks.into() })
    }

    pub(super) fn ticks(&self) -> &[ClockSample] {
        &self.ticks
    }

    /// All zeros before the first.
    pub fn last(&self) -> ClockSample {
        self.ticks.last().copied().unwrap_or_default()
    }

    /// At least this much time has passed since the entry at `index` was committed. It counts from
    /// the next tick, since that one includes time from before the entry.
    pub fn age_ms(&self, index: Index) -> u64 {
        let next = self.ticks.partition_point(|tick| tick.index < index);
        let next = next.saturating_sub(usize::from(is_on(Bug::CountTimeFromBeforeARenewal)));
        self.ticks.get(next).map_or(0, |tick| self.age_of(tick))
    }

    /// The newest tick that is at least `age_ms` old; all zeros if there is none.
    pub fn aged(&self, age_ms: u64) -> ClockSample {
        let count = self.ticks.partition_point(|tick| self.age_of(tick) >= age_ms);
        self.ticks[..count].last().copied().unwrap_or_default()
    }

    /// Applies the tick at `index`, if the one at `after` is still the last.
    pub(super) fn advance(&mut self, after: Index, elapsed_ms: u64, at: (Index, Revision)) {
        if after != self.last().index {
            return;
        }
        let time_ms = self.last().time_ms.saturating_add(elapsed_ms);
        let mut kept: Vec<ClockSample> = Vec::with_capacity(self.ticks.len() + 1);
        let (index, revision) = at;
        for tick in self.ticks.iter().copied().chain([ClockSample { index, revision, time_ms }]) {
            let earliest_ms = tick.time_ms.saturating_sub((time_ms - tick.time_ms) / PRECISION);
            if matches!(kept[..], [.., before, _] if before.time_ms >= earliest_ms) {
                kept.pop();
            }
            kept.push(tick);
        }
        self.ticks = kept.into();
    }

    fn age_of(&self, tick: &ClockSample) -> u64 {
        self.last().time_ms - tick.time_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_that_is_repeated_or_overtaken_does_not_count() {
        let mut clock = ReplicatedClock::default();
        clock.advance(0, 500, (10, 1));
        clock.advance(10, 100, (11, 1));
        clock.advance(10, 100, (12, 1));
        clock.advance(0, 900, (13, 1));
        assert_eq!([9, 10, 11, 12].map(|index| clock.age_ms(index)), [100, 100, 0, 0]);
    }

    #[test]
    fn few_ticks_are_kept_and_no_age_is_too_high_or_much_too_low() {
        const TICKS: u64 = 20_000;
        let mut clock = ReplicatedClock::default();
        for index in 1..=TICKS {
            clock.advance(index - 1, 10, (index, 2 * index));
        }
        assert!(clock.ticks().len() < 200, "{}", clock.ticks().len());
        for index in 1..=TICKS {
            let age_ms = clock.age_ms(index);
            let true_ms = 10 * (TICKS - index);
            assert!((true_ms - true_ms / PRECISION..=true_ms).contains(&age_ms), "{index}");
            assert!(clock.aged(true_ms).index <= index && clock.aged(age_ms).index >= index);
        }
    }
}
