//! The limits of a store, its status, and that of a lease.

use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{LeaseId, Revision, invalid};
use crate::{Bytes, Index, Result};

/// The shortest TTL of a lease. Choose at least five election timeouts, or a change of leader may
/// cost the lease.
pub const TTL_MIN: Duration = Duration::from_millis(TTL_MS_MIN);
/// The longest TTL of a lease: one year.
pub const TTL_MAX: Duration = Duration::from_millis(YEAR_MS);
/// The highest [`Limits::operations_max`].
pub const OPERATIONS_MAX: usize = 65_536;

const TTL_MS_MIN: u64 = 100;
const YEAR_MS: u64 = 365 * 86_400_000;

/// The limits that decide results. They are replicated state, so that all members decide alike: see
/// [`Store::set_limits`](super::Store::set_limits).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Limits {
    /// Puts and new leases are refused if the keys, their history and the leases would take more
    /// than this, in memory or on disk. 1 GiB by default.
    pub quota_bytes: u64,
    /// History is compacted when it is older than this, or earlier if it takes more than half of
    /// the quota that the keys leave free. 0 means never by age. Five minutes by default.
    pub history_ms: u64,
    /// An idempotency key is kept for at least this long. Ten minutes by default.
    pub idempotency_window_ms: u64,
    /// New idempotency keys are refused if the keys and their results would take more memory than
    /// this. 256 MiB by default, in addition to the quota.
    pub idempotency_bytes_max: u64,
    /// The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
    /// 60 seconds by default.
    pub lock_ttl_ms_max: u64,
    /// How many comparisons a transaction may have, and how many operations in each branch. 128 by
    /// default, and at most 65,536.
    #[serde(skip_serializing_if = "operations_max::is_default")]
    #[serde(deserialize_with = "operations_max::or_default")]
    pub operations_max: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            quota_bytes: 1 << 30,
            history_ms: 300_000,
            idempotency_window_ms: 600_000,
            idempotency_bytes_max: 256 << 20,
            lock_ttl_ms_max: 60_000,
            operations_max: operations_max::DEFAULT,
        }
    }
}

/// The limits to change. Those that are not given keep their values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LimitChanges {
    /// The most bytes that the keys, their history and the leases may take.
    pub quota_bytes: Option<u64>,
    /// The age at which history is compacted. 0 means never by age.
    pub history_ms: Option<u64>,
    /// How long an idempotency key is kept.
    pub idempotency_window_ms: Option<u64>,
    /// The most memory that idempotency keys and their results may take.
    pub idempotency_bytes_max: Option<u64>,
    /// The longest TTL of a lock.
    pub lock_ttl_ms_max: Option<u64>,
    /// How many comparisons a transaction may have, and how many operations in each branch.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "operations_max::or_none")]
    pub operations_max: Option<u64>,
}

/// Replaces all limits.
impl From<Limits> for LimitChanges {
    fn from(limits: Limits) -> LimitChanges {
        LimitChanges {
            quota_bytes: Some(limits.quota_bytes),
            history_ms: Some(limits.history_ms),
            idempotency_window_ms: Some(limits.idempotency_window_ms),
            idempotency_bytes_max: Some(limits.idempotency_bytes_max),
            lock_ttl_ms_max: Some(limits.lock_ttl_ms_max),
            operations_max: Some(limits.operations_max),
        }
    }
}

impl Limits {
    /// These limits, with the changes applied.
    pub fn with(self, new: LimitChanges) -> Limits {
        Limits {
            quota_bytes: new.quota_bytes.unwrap_or(self.quota_bytes),
            history_ms: new.history_ms.unwrap_or(self.history_ms),
            idempotency_window_ms: new.idempotency_window_ms.unwrap_or(self.idempotency_window_ms),
            idempotency_bytes_max: new.idempotency_bytes_max.unwrap_or(self.idempotency_bytes_max),
            lock_ttl_ms_max: new.lock_ttl_ms_max.unwrap_or(self.lock_ttl_ms_max),
            operations_max: new.operations_max.unwrap_or(self.operations_max),
        }
    }

    pub(super) fn check(&self) -> Result<()> {
        check_range("`quota_bytes`", self.quota_bytes, 1 << 12..=1 << 46)?;
        check_range("`history_ms`", self.history_ms, 0..=YEAR_MS)?;
        check_range("`idempotency_window_ms`", self.idempotency_window_ms, TTL_MS_MIN..=YEAR_MS)?;
        check_range("`idempotency_bytes_max`", self.idempotency_bytes_max, 1 << 10..=1 << 46)?;
        check_range(
            "`operations_max`",
            self.operations_max,
            operations_max::DEFAULT..=OPERATIONS_MAX as u64,
        )?;
        check_range("`lock_ttl_ms_max`", self.lock_ttl_ms_max, TTL_MS_MIN..=YEAR_MS)
    }
}

/// The status of a store, as one member has applied it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoreStatus {
    /// The current revision.
    pub revision: Revision,
    /// The oldest revision that can be read; 0 if nothing was compacted.
    pub compacted_revision: Revision,
    /// The index of the last entry that the store has applied.
    pub applied_index: Index,
    /// How many keys exist.
    pub keys: u64,
    /// What the keys, their history and the leases count toward the quota.
    pub used_bytes: u64,
    /// The part of `used_bytes` that a compaction would free.
    pub history_bytes: u64,
    /// How many leases exist, including those of locks.
    pub leases: u64,
    /// How many watchers are waiting for a change on this member.
    pub watchers: u64,
    /// How many idempotency keys are kept.
    pub idempotency_keys: u64,
    /// What they count toward `idempotency_bytes_max`.
    pub idempotency_bytes: u64,
    /// The limits in force.
    pub limits: Limits,
}

/// The status of a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeaseInfo {
    /// The lease's id.
    pub id: LeaseId,
    /// The TTL that was granted.
    pub ttl: Duration,
    /// An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
    /// the holder must use [`Lease::valid_for`](super::Lease::valid_for).
    pub remaining: Duration,
    /// The keys that its end will delete, in order.
    pub keys: Vec<Bytes>,
}

/// This limit stands last wherever it is encoded, and is left out unless it was changed. Stored
/// data and the messages of 1.0.0-rc.2 have that form.
pub(super) mod operations_max {
    use serde::{Deserialize, Deserializer};

    pub const DEFAULT: u64 = 128;

    pub fn is_default(limit: &u64) -> bool {
        *limit == DEFAULT
    }

    pub fn or_default<'a, D: Deserializer<'a>>(rest: D) -> Result<u64, D::Error> {
        Ok(u64::deserialize(rest).unwrap_or(DEFAULT))
    }

    pub fn or_none<'a, D: Deserializer<'a>>(rest: D) -> Result<Option<u64>, D::Error> {
        Ok(Option::deserialize(rest).unwrap_or(None))
    }
}

pub(super) fn check_ttl(ttl_ms: u64) -> Result<()> {
    check_range("the TTL in milliseconds", ttl_ms, TTL_MS_MIN..=YEAR_MS)
}

fn check_range(name: &str, value: u64, range: RangeInclusive<u64>) -> Result<()> {
    if range.contains(&value) {
        return Ok(());
    }
    let (min, max) = range.into_inner();
    Err(invalid(format!("{name} is {value}, but must be from {min} to {max}")))
}
