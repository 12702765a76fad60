//! Divides `memory_bytes_max` among the groups of a node.
//!
//! Each kind of memory has a pool, and a group may hold half of what the other groups leave of it.
//! So n busy groups get a share of 1/(n + 1) each, and as much stays free for a quiet one. This is
//! the dynamic threshold of Choudhury and Hahne, with which switches share their buffers.
//!
//! A group that exceeds half of a pool with one large call counts as half, so that it never takes
//! all room from the others. And each group has room for a few small calls, whatever the others do.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::replica::Memory;

/// An entry cache only spares reads of the log, so the caches get the least.
const CACHE_PARTS: u64 = 1;
const PENDING_PARTS: u64 = 8;
const BACKLOG_PARTS: u64 = 19;
const BATCH_PARTS: u64 = 4;
const PARTS: u64 = CACHE_PARTS + PENDING_PARTS + BACKLOG_PARTS + BATCH_PARTS;

/// What a group may always hold of each kind but the cache, also beside a large call: enough to
/// renew a store's leases. It is about the fixed cost of a group.
pub(crate) const GROUP_BYTES_MIN: u64 = 16 << 10;

/// The pools of a node. Callers' threads count what is pending, and the event loop the rest.
pub(crate) struct Budget {
    pub(crate) pending: Pool,
    cache: Pool,
    backlog: Pool,
    batches: Pool,
}

pub(crate) struct Pool {
    bytes_max: u64,
    used_bytes: AtomicU64,
}

impl Budget {
    pub(crate) fn new(bytes_max: u64) -> Budget {
        let pool = |parts| Pool { bytes_max: bytes_max / PARTS * parts, used_bytes: 0.into() };
        Budget {
            pending: pool(PENDING_PARTS),
            cache: pool(CACHE_PARTS),
            backlog: pool(BACKLOG_PARTS),
            batches: pool(BATCH_PARTS),
        }
    }

    /// Replaces what a replica is counted with.
    pub(super) fn count(&self, counted: &mut Memory, used: Memory) {
        self.cache.replace(counted.cache_bytes, used.cache_bytes);
        self.backlog.replace(counted.backlog_bytes, used.backlog_bytes);
        self.batches.replace(counted.batch_bytes, used.batch_bytes);
        *counted = used;
    }

    /// The limits of a group that is counted with `own`.
    pub(super) fn shares(&self, own: Memory) -> Memory {
        Memory {
            cache_bytes: self.cache.share(own.cache_bytes),
            pending_bytes: self.pending.call_limit(own.pending_bytes, own.pending_bytes == 0),
            backlog_bytes: self.backlog.share(own.backlog_bytes).max(GROUP_BYTES_MIN),
            batch_bytes: self.batches.share(own.batch_bytes).max(GROUP_BYTES_MIN),
        }
    }
}

impl Pool {
    fn counted(&self, own_bytes: u64) -> u64 {
        own_bytes.min(self.bytes_max / 2)
    }

    fn of_others(&self, own_bytes: u64) -> u64 {
        self.used_bytes.load(Ordering::Relaxed).saturating_sub(self.counted(own_bytes))
    }

    /// The limit of a group that holds `own_bytes`.
    fn share(&self, own_bytes: u64) -> u64 {
        self.bytes_max.saturating_sub(self.of_others(own_bytes)) / 2
    }

    /// A group's only call may exceed its share, or a large one could never be made. It waits until
    /// more than half of the pool is free.
    fn call_limit(&self, own_bytes: u64, is_only_call: bool) -> u64 {
        match is_only_call && self.of_others(own_bytes) < self.bytes_max / 2 {
            true => u64::MAX,
            false => self.share(own_bytes).max(GROUP_BYTES_MIN),
        }
    }

    /// Counts a call of a group that then holds `own_bytes`. Returns whether it fits; it is counted
    /// anyway.
    pub(crate) fn add(&self, bytes: u64, own_bytes: u64) -> bool {
        self.replace(own_bytes - bytes, own_bytes);
        own_bytes <= self.call_limit(own_bytes, own_bytes == bytes)
    }

    /// A group that held `old_bytes` now holds `new_bytes`.
    pub(crate) fn replace(&self, old_bytes: u64, new_bytes: u64) {
        let difference = self.counted(new_bytes).wrapping_sub(self.counted(old_bytes));
        if difference != 0 {
            self.used_bytes.fetch_add(difference, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Makes the only call of a group.
    fn admit(pool: &Pool, bytes: u64) -> bool {
        let fits = pool.add(bytes, bytes);
        pool.replace(bytes, if fits { bytes } else { 0 });
        fits
    }

    #[test]
    fn many_groups_with_one_large_call_each_leave_room_for_a_small_one() {
        let pool = Budget::new(128 * MIB).pending;
        let admitted = (0..100).filter(|_| admit(&pool, MIB)).count();
        assert!((24..32).contains(&admitted), "{admitted}");
        assert!(admit(&pool, 1 << 10));
    }

    #[test]
    fn a_call_as_large_as_the_pool_passes_a_busy_group_and_leaves_room_for_a_small_one() {
        let pool = Budget::new(128 * MIB).pending;
        assert!(pool.add(MIB, MIB) && pool.add(14 * MIB, 15 * MIB));
        assert!(admit(&pool, 32 * MIB));
        assert!(!admit(&pool, 32 * MIB));
        assert!(admit(&pool, 1 << 10));
    }

    #[test]
    fn the_replica_is_told_of_room_exactly_when_its_call_would_be_admitted() {
        for of_others in [0, 15 * MIB, 16 * MIB, 31 * MIB, 32 * MIB] {
            for wanted in [1, MIB, 8 * MIB, 64 * MIB] {
                let budget = Budget::new(128 * MIB);
                budget.pending.used_bytes.store(of_others, Ordering::Relaxed);
                let has_room = wanted <= budget.shares(Memory::default()).pending_bytes;
                assert_eq!(has_room, admit(&budget.pending, wanted), "{of_others} and {wanted}");
            }
        }
    }
}
