//! Decides when a `restore_snapshot` has stalled.
//!
//! After a restart, thousands of restores wait for one another: for a thread of the library, and
//! then perhaps for the only thread of the program. Neither wait is a stall.

use std::time::{Duration, Instant};

/// A restore, from when it is queued until it has ended.
#[derive(Clone, Copy)]
pub(super) struct RestoreWatch {
    queued_at: Instant,
    /// When it was last seen to wait for the library, or to read.
    active_at: Instant,
    /// Not before `active_at`.
    stalls_since: Instant,
    steps: Option<u64>,
}

/// The restores that have ended on a node since its last tick.
#[derive(Clone, Copy, Default)]
pub(super) struct EndedRestores {
    first_queued_at: Option<Instant>,
}

impl EndedRestores {
    pub(super) fn add(&mut self, restore: RestoreWatch) {
        self.first_queued_at = self.first_queued_at.into_iter().chain([restore.queued_at]).min();
    }
}

impl RestoreWatch {
    pub(super) fn new(now: Instant) -> RestoreWatch {
        RestoreWatch { queued_at: now, active_at: now, stalls_since: now, steps: None }
    }

    /// For how long it has stalled. Call it at every tick. `steps` is `None` unless the program has
    /// the request, and otherwise changes whenever it reads.
    pub(super) fn stall(
        &mut self,
        now: Instant,
        steps: Option<u64>,
        ended: EndedRestores,
    ) -> Duration {
        if std::mem::replace(&mut self.steps, steps) != steps || steps.is_none() {
            (self.active_at, self.stalls_since) = (now, now);
        }
        // Only so many can be ahead of it, so later restores do not hide one that hangs.
        if ended.first_queued_at.is_some_and(|queued_at| queued_at <= self.active_at) {
            self.stalls_since = now;
        }
        now.saturating_duration_since(self.stalls_since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_waits_for_those_ahead_of_it_but_not_for_later_ones() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut watch = RestoreWatch::new(at(0));
        let mut stall = |now, steps, queued: &[u64]| {
            let mut ended = EndedRestores::default();
            queued.iter().for_each(|queued| ended.add(RestoreWatch::new(at(*queued))));
            watch.stall(at(now), steps, ended).as_secs()
        };
        assert_eq!([stall(10, None, &[]), stall(20, Some(1), &[])], [0, 0]);
        assert_eq!([stall(30, Some(1), &[]), stall(40, Some(1), &[20, 39])], [10, 0]);
        assert_eq!([stall(50, Some(1), &[21]), stall(60, Some(2), &[])], [10, 0]);
    }
}
