//! The bytes of a group's pending calls, counted against its own limit and the node's budget.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::budget::MemoryBudget;
use crate::machine::ThreadPool;
use crate::os::lock::Mutex;
use crate::replica::GROUP_BYTES_MIN;
use crate::types::ids::GroupKey;

/// A bit of [`PendingBytes::shared`]: the budget no longer counts the group.
const CLOSED: u64 = 1 << 63;

/// Any thread may add and remove calls.
pub(crate) struct PendingBytes {
    pub(super) key: GroupKey,
    pub(super) needs_turns: bool,
    pub(super) budget: Arc<MemoryBudget>,
    /// The calls that are counted in the group's share.
    shared: AtomicU64,
    /// The call that holds the group's turn, or 0.
    oversized: AtomicU64,
    /// Held while the turn is taken or released.
    turn: Mutex<()>,
}

/// Why a call does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemoryRefusal {
    /// The group's own limit is reached.
    Limit,
    /// The group's share is full, and the call has no turn.
    Budget,
}

impl PendingBytes {
    pub(crate) fn new(
        key: GroupKey,
        threads: ThreadPool,
        budget: Arc<MemoryBudget>,
    ) -> PendingBytes {
        let needs_turns = threads == ThreadPool::Common;
        PendingBytes {
            key,
            needs_turns,
            budget,
            shared: 0.into(),
            oversized: 0.into(),
            turn: Mutex::default(),
        }
    }

    pub(crate) fn get(&self) -> u64 {
        (self.shared.load(Ordering::Relaxed) & !CLOSED) + self.oversized.load(Ordering::Relaxed)
    }

    /// Counts a call, unless it exceeds `bytes_max` or the budget.
    pub(crate) fn add(
        &self,
        bytes: u64,
        bytes_max: u64,
        can_progress: impl FnOnce() -> bool,
    ) -> Result<(), MemoryRefusal> {
        if bytes == 0 {
            return Ok(());
        }
        let before = self.shared.fetch_add(bytes, Ordering::Relaxed);
        if before & CLOSED != 0 {
            // The event loop refuses it, with the reason for which the group has stopped.
            return Ok(());
        }
        let own_bytes = before + bytes;
        let pool = &self.budget.pending;
        pool.replace(before, own_bytes);
        let share_bytes = pool.assured_share(own_bytes);
        let result = if own_bytes + self.oversized.load(Ordering::Relaxed) > bytes_max {
            Err(MemoryRefusal::Limit)
        } else if own_bytes <= share_bytes {
            return Ok(());
        } else if bytes > GROUP_BYTES_MIN && self.take_turn(bytes, can_progress()) {
            Ok(())
        } else {
            Err(MemoryRefusal::Budget)
        };
        self.remove_shared(bytes);
        result
    }

    pub(super) fn has_oversized(&self) -> bool {
        self.oversized.load(Ordering::Relaxed) != 0
    }

    /// A group that cannot progress may hold its turn until the call's timeout, so it gets one only
    /// while all are free.
    fn take_turn(&self, bytes: u64, can_progress: bool) -> bool {
        let _changing = self.turn.lock();
        let is_free = !self.has_oversized() && self.shared.load(Ordering::Relaxed) & CLOSED == 0;
        let turns = &self.budget.calls;
        let has_turn = is_free
            && (!self.needs_turns
                || (can_progress || turns.are_all_free()) && turns.take(self.key, bytes));
        if has_turn {
            self.oversized.store(bytes, Ordering::Relaxed);
        }
        has_turn
    }

    /// A call has completed. Calls of the same size are interchangeable.
    pub(crate) fn remove(&self, bytes: u64) {
        let changing = (bytes > GROUP_BYTES_MIN).then(|| self.turn.lock());
        if changing.is_none() || self.oversized.load(Ordering::Relaxed) != bytes {
            return self.remove_shared(bytes);
        }
        self.oversized.store(0, Ordering::Relaxed);
        self.budget.calls.release(self.key);
        // The group's next oversized call may wait for this one.
        self.budget.calls.notify(self.key);
    }

    fn remove_shared(&self, bytes: u64) {
        let before = self.shared.fetch_sub(bytes, Ordering::Relaxed);
        if before & CLOSED == 0 {
            self.budget.pending.replace(before, before - bytes);
        }
    }

    /// Returns everything to the budget. A call that races with the stop of its group completes
    /// without the group, and is never removed.
    pub(super) fn close(&self) {
        let _changing = self.turn.lock();
        let before = self.shared.fetch_or(CLOSED, Ordering::Relaxed);
        if before & CLOSED == 0 {
            self.budget.pending.replace(before, 0);
            self.budget.calls.stop_waiting(self.key);
            self.budget.calls.release(self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// 16 MiB are for the shares, and 4 MiB for oversized calls.
    fn groups<const COUNT: usize>() -> [PendingBytes; COUNT] {
        let budget = Arc::new(MemoryBudget::new(64 * MIB, Arc::new(drop)));
        std::array::from_fn(|key| {
            PendingBytes::new(key as GroupKey, ThreadPool::Common, budget.clone())
        })
    }

    fn add(group: &PendingBytes, bytes: u64) -> Result<(), MemoryRefusal> {
        group.add(bytes, u64::MAX, || true)
    }

    #[test]
    fn a_call_as_large_as_the_pool_passes_busy_groups_and_leaves_room_for_a_small_one() {
        let [quiet, busy @ ..] = groups::<20>();
        for group in busy.iter() {
            while add(group, 1 << 10).is_ok() {}
        }
        assert_eq!(add(&quiet, 16 * MIB), Ok(()));
        assert_eq!(add(&quiet, 16 * MIB), Err(MemoryRefusal::Budget));
        assert_eq!(add(&quiet, 4 << 10), Ok(()));
        assert_eq!(add(&quiet, 16 << 10), Err(MemoryRefusal::Budget));
        assert_eq!(quiet.add(1, 16 * MIB, || true), Err(MemoryRefusal::Limit));
        quiet.remove(16 * MIB);
        assert_eq!(quiet.get(), 4 << 10);
    }

    #[test]
    fn a_large_call_passes_the_small_ones_that_fill_the_share_of_its_own_group() {
        let [group] = groups();
        while add(&group, 8 << 10).is_ok() {}
        assert_eq!(
            [MIB, MIB].map(|bytes| add(&group, bytes)),
            [Ok(()), Err(MemoryRefusal::Budget)]
        );
    }

    #[test]
    fn many_groups_with_one_large_call_each_stay_within_the_pools() {
        let groups = groups::<100>();
        let admitted = groups.iter().filter(|group| add(group, MIB).is_ok()).count();
        assert_eq!(admitted, 15 + 4);
        assert_eq!(add(&groups[99], 1 << 10), Ok(()));
    }

    #[test]
    fn calls_that_race_with_the_stop_of_their_group_leave_nothing_in_the_budget() {
        let [last, stopped @ ..] = groups::<9>();
        for group in &stopped {
            for bytes in [MIB, 2 * MIB, 9 * MIB] {
                add(group, bytes).unwrap();
            }
            group.close();
            group.remove(MIB);
            for bytes in [MIB, 9 * MIB] {
                add(group, bytes).unwrap();
            }
        }
        assert_eq!(last.budget.pending.share(0), 8 * MIB);
        assert_eq!(add(&last, 9 * MIB), Ok(()));
    }
}
