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

/// The restore that has ended last on a node.
#[derive(Clone, Copy)]
pub(super) struct EndedRestore {
    queued_at: Instant,
    ended_at: Instant,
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
        last_ended: Option<EndedRestore>,
    ) -> Duration {
        if std::mem::replace(&mut self.steps, steps) != steps || steps.is_none() {
            (self.active_at, self.stalls_since) = (now, now);
        }
        // Only so many can be ahead of it, so later restores do not hide one that hangs.
        if let Some(ahead) = last_ended.filter(|ended| ended.queued_at <= self.active_at) {
            self.stalls_since = self.stalls_since.max(ahead.ended_at);
        }
        now.saturating_duration_since(self.stalls_since)
    }

    pub(super) fn end(self, now: Instant) -> EndedRestore {
        EndedRestore { queued_at: self.queued_at, ended_at: now }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_waits_for_those_ahead_of_it_but_not_for_later_ones() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let ended = |queued, ended| Some(RestoreWatch::new(at(queued)).end(at(ended)));
        let mut watch = RestoreWatch::new(at(0));
        let mut stall = |now, steps, last| watch.stall(at(now), steps, last).as_secs();
        assert_eq!([stall(10, None, None), stall(20, Some(1), None)], [0, 0]);
        assert_eq!([stall(30, Some(1), None), stall(40, Some(1), ended(20, 35))], [10, 5]);
        assert_eq!([stall(50, Some(1), ended(21, 45)), stall(60, Some(2), None)], [15, 0]);
    }
}
