//! The counters and histograms behind the metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Outcome};

/// One in this many calls is timed.
pub const SAMPLED_EVERY: u64 = 64;

/// Upper bounds of the buckets, in microseconds. etcd's start at a millisecond, which is too coarse
/// for a local disk.
pub(super) const BOUNDS_US: [u64; 14] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 5_000_000,
];

/// A histogram of durations. Any thread may add to it.
#[derive(Debug, Default)]
pub struct Histogram {
    /// The last bucket counts durations above the highest bound.
    pub(super) counts: [AtomicU64; BOUNDS_US.len() + 1],
    pub(super) sum_us: AtomicU64,
}

impl Histogram {
    pub fn observe(&self, length: Duration) {
        let length_us = length.as_micros() as u64;
        let bucket = BOUNDS_US.iter().position(|bound| length_us <= *bound);
        self.counts[bucket.unwrap_or(BOUNDS_US.len())].fetch_add(1, Ordering::Relaxed);
        self.sum_us.fetch_add(length_us, Ordering::Relaxed);
    }
}

/// The counters that both a group and its node have.
#[derive(Debug, Default)]
pub struct Counters {
    pub(super) succeeded: AtomicU64,
    pub(super) rejected: AtomicU64,
    pub(super) unknown: AtomicU64,
    /// Failure counts by error code.
    pub(super) failures: Mutex<BTreeMap<i32, u64>>,
    pub(super) leader_changes: AtomicU64,
    /// Latency from the program's call to its completion.
    pub(super) call_times: Histogram,
    /// Latency from an apply request to the state machine's response.
    pub(super) apply_times: Histogram,
}

/// The metrics of a group.
#[derive(Debug, Default)]
pub struct GroupMetrics {
    calls: AtomicU64,
    pub(super) own: Counters,
    /// Everything is counted here too, so that the node's sums do not fall when a group stops.
    of_node: Arc<Counters>,
    snapshot_index: AtomicU64,
    /// When the latest snapshot was first seen, in Unix seconds.
    pub(super) snapshot_at_seconds: AtomicU64,
    /// 0 unless the group has `backup_to`.
    pub backup_interval_ms: AtomicU64,
}

impl GroupMetrics {
    pub fn new(of_node: Arc<Counters>) -> GroupMetrics {
        GroupMetrics { of_node, ..GroupMetrics::default() }
    }

    /// Whether the current call should be timed.
    pub fn samples_call(&self) -> bool {
        self.calls.fetch_add(1, Ordering::Relaxed) % SAMPLED_EVERY == 0
    }

    /// Records the time at which the snapshot index changes. Cheap to call often: it usually only
    /// compares two numbers.
    pub fn note_snapshot(&self, index: u64, now_seconds: impl FnOnce() -> u64) {
        if self.snapshot_index.load(Ordering::Relaxed) != index {
            self.snapshot_index.store(index, Ordering::Relaxed);
            self.snapshot_at_seconds.store(now_seconds(), Ordering::Relaxed);
        }
    }

    /// Counts completed calls. A refusal is a result, and no failure of the group.
    pub fn count<'a, T: 'a>(&self, results: impl Iterator<Item = &'a Result<T, Error>>) {
        let mut succeeded = 0;
        for result in results {
            let Some(error) = result.as_ref().err().filter(|it| it.outcome != Outcome::Applied)
            else {
                succeeded += 1;
                continue;
            };
            for counters in self.counters() {
                match error.outcome {
                    Outcome::Unknown => counters.unknown.fetch_add(1, Ordering::Relaxed),
                    _ => counters.rejected.fetch_add(1, Ordering::Relaxed),
                };
            }
            self.count_failure(error.code);
        }
        if succeeded > 0 {
            for counters in self.counters() {
                counters.succeeded.fetch_add(succeeded, Ordering::Relaxed);
            }
        }
    }

    /// A store also counts the writes that its quota refuses, which its group has completed.
    pub fn count_failure(&self, code: Code) {
        for counters in self.counters() {
            *counters.failures.lock().entry(code.number()).or_default() += 1;
        }
    }

    pub fn count_leader_change(&self) {
        for counters in self.counters() {
            counters.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub fn observe_call(&self, length: Duration) {
        for counters in self.counters().iter() {
            counters.call_times.observe(length);
        }
    }

    pub fn observe_apply(&self, length: Duration) {
        for counters in self.counters().iter() {
            counters.apply_times.observe(length);
        }
    }

    fn counters(&self) -> [&Counters; 2] {
        [&self.own, &self.of_node]
    }
}
