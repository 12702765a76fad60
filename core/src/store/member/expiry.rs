//! When leases, history and idempotency keys are old enough to go, on this member's clock.
//!
//! Every member keeps these times, so a change of leader does not start them again (etcd #9888). A
//! member notes an entry after it was proposed, so nothing expires early. A restart starts them
//! anew.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::machine::LeaseChanges;
use crate::store::state::Grant;
use crate::store::LeaseId;
use crate::Index;

/// A timeline has about this many samples within its window.
const SAMPLES: u32 = 64;

/// The time at which each lease expires, unless it is renewed.
#[derive(Default)]
pub(super) struct LeaseDeadlines {
    now: Duration,
    by_lease: BTreeMap<LeaseId, (Duration, Index)>,
    by_deadline: BTreeSet<(Duration, LeaseId)>,
}

impl LeaseDeadlines {
    pub fn advance(&mut self, now: Duration, LeaseChanges { changed, is_complete }: LeaseChanges) {
        self.now = now;
        if is_complete {
            let existing: BTreeSet<_> = changed.iter().map(|(id, _)| *id).collect();
            self.by_lease.retain(|id, _| existing.contains(id));
            self.by_deadline.retain(|(_, id)| existing.contains(id));
        }
        changed.into_iter().for_each(|(id, grant)| self.update(id, grant));
    }

    fn update(&mut self, id: LeaseId, grant: Option<Grant>) {
        let known = self.by_lease.get(&id).copied();
        if known.map(|(_, index)| index) == grant.map(|grant| grant.renewed_at) {
            return;
        }
        if let Some((deadline, _)) = self.by_lease.remove(&id) {
            self.by_deadline.remove(&(deadline, id));
        }
        if let Some(Grant { ttl_ms, renewed_at, .. }) = grant {
            let deadline = self.now + Duration::from_millis(ttl_ms);
            self.by_lease.insert(id, (deadline, renewed_at));
            self.by_deadline.insert((deadline, id));
        }
    }

    /// The leases whose TTL has passed, with the index of the renewal since which it has.
    pub fn due(&self) -> impl Iterator<Item = (LeaseId, Index)> + '_ {
        let due = self.by_deadline.iter().take_while(|(deadline, _)| *deadline <= self.now);
        due.map(|(_, id)| (*id, self.by_lease[id].1))
    }

    pub fn remaining(&self, id: LeaseId, grant: Grant) -> Duration {
        match self.by_lease.get(&id) {
            Some((at, index)) if *index == grant.renewed_at => at.saturating_sub(self.now),
            _ => Duration::from_millis(grant.ttl_ms),
        }
    }
}

/// Samples of a number that only rises, such as the revision.
#[derive(Default)]
pub(super) struct Timeline {
    /// The number had reached this value by this time.
    samples: VecDeque<(Duration, u64)>,
    /// The value of the newest sample that has left the window.
    aged: u64,
}

impl Timeline {
    /// Records `value`, and returns one that was reached at least `window` ago.
    pub fn advance(&mut self, now: Duration, value: u64, window: Duration) -> u64 {
        let (sampled_at, newest) = self.samples.back().copied().unwrap_or((now, self.aged));
        if value > newest && (self.samples.is_empty() || now >= sampled_at + window / SAMPLES) {
            self.samples.push_back((now, value));
        }
        while let Some((_, value)) = self.samples.front().filter(|(at, _)| now >= *at + window) {
            self.aged = *value;
            self.samples.pop_front();
        }
        self.aged
    }
}
