//! When leases, history and idempotency keys are old enough to go, on this member's clock.
//!
//! Every member keeps these times, so a change of leader does not start them again (etcd #9888). A
//! member notes an entry after it was proposed, so nothing expires early. A restart loses these
//! times, and leaves what the replicated clock has recorded: see `state/clock.rs`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::machine::LeaseChanges;
use crate::Index;
use crate::store::LeaseId;
use crate::store::state::{Grant, ReplicatedClock};

/// A timeline has about this many samples within its window.
const SAMPLES: u32 = 64;

/// The time at which each lease expires, unless it is renewed.
#[derive(Default)]
pub(super) struct LeaseDeadlines {
    now: Duration,
    clock: ReplicatedClock,
    /// The deadline is zero if the TTL has passed on the replicated clock.
    by_lease: BTreeMap<LeaseId, (Duration, Grant)>,
    by_deadline: BTreeSet<(Duration, LeaseId)>,
}

impl LeaseDeadlines {
    pub fn advance(&mut self, now: Duration, changes: LeaseChanges, clock: &ReplicatedClock) {
        let has_ticked = clock.last().index != self.clock.last().index;
        self.now = now;
        self.clock = clock.clone();
        if changes.is_complete {
            let existing: BTreeSet<_> = changes.changed.iter().map(|(id, _)| *id).collect();
            self.by_lease.retain(|id, _| existing.contains(id));
            self.by_deadline.retain(|(_, id)| existing.contains(id));
        }
        for (id, grant) in changes.changed {
            self.update(id, grant);
        }
        if has_ticked {
            let all = self.by_lease.iter();
            let earlier = all.filter(|(_, (deadline, grant))| self.deadline_of(grant) < *deadline);
            let earlier: Vec<_> = earlier.map(|(id, (_, grant))| (*id, *grant)).collect();
            for (id, grant) in earlier {
                self.replace(id, Some(grant));
            }
        }
    }

    fn update(&mut self, id: LeaseId, grant: Option<Grant>) {
        let known = self.by_lease.get(&id).map(|(_, known)| known.renewed_at);
        if known != grant.map(|grant| grant.renewed_at) {
            self.replace(id, grant);
        }
    }

    fn replace(&mut self, id: LeaseId, grant: Option<Grant>) {
        if let Some((deadline, _)) = self.by_lease.remove(&id) {
            self.by_deadline.remove(&(deadline, id));
        }
        if let Some(grant) = grant {
            let deadline = self.deadline_of(&grant);
            self.by_lease.insert(id, (deadline, grant));
            self.by_deadline.insert((deadline, id));
        }
    }

    /// For a lease of which this member knows only what is replicated.
    fn deadline_of(&self, grant: &Grant) -> Duration {
        match grant.ttl_ms.saturating_sub(self.clock.age_ms(grant.renewed_at)) {
            0 => Duration::ZERO,
            left_ms => self.now + Duration::from_millis(left_ms),
        }
    }

    /// The leases whose TTL had passed at `time`, with the index of their last renewal.
    pub fn due(&self, time: Duration) -> impl Iterator<Item = (LeaseId, Index)> + '_ {
        let due = self.by_deadline.iter().take_while(move |(deadline, _)| *deadline <= time);
        due.map(|(_, id)| (*id, self.by_lease[id].1.renewed_at))
    }

    pub fn remaining(&self, id: LeaseId, grant: Grant) -> Duration {
        let known = self.by_lease.get(&id).filter(|(_, it)| it.renewed_at == grant.renewed_at);
        known.map_or_else(|| self.deadline_of(&grant), |(at, _)| *at).saturating_sub(self.now)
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
