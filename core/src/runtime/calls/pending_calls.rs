//! Counts the pending calls of one group against its limits.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::options::GroupOptions;
use crate::replica::WantedRoom;
use crate::runtime::memory::{MemoryAccount, MemoryRefusal, PendingBytes};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

/// As many calls may wait for room as may be pending, but at least this many.
const ROOM_WAITERS_MIN: u64 = 1024;

/// The limits on pending calls are this many times those on queries. The rest stays for proposals.
/// The queries that wait for a change have a share of that size too, so all can run when it comes.
const QUERY_SHARE_DIVISOR: u64 = 4;

pub(crate) struct PendingCalls {
    group_id: GroupId,
    count_max: u64,
    bytes_max: u64,
    count: AtomicUsize,
    bytes: Arc<PendingBytes>,
    /// The part of both that queries take.
    query_count: AtomicUsize,
    query_bytes: AtomicUsize,
    /// The size of the last call that was refused because the limits were reached.
    refused_count: AtomicUsize,
    refused_bytes: AtomicUsize,
    room_waiters: AtomicUsize,
}

impl PendingCalls {
    pub(super) fn new(options: &GroupOptions, bytes: PendingBytes) -> PendingCalls {
        PendingCalls {
            group_id: options.group_id,
            count_max: options.pending_count_max,
            bytes_max: options.pending_bytes_max,
            count: AtomicUsize::new(0),
            bytes: Arc::new(bytes),
            query_count: AtomicUsize::new(0),
            query_bytes: AtomicUsize::new(0),
            refused_count: AtomicUsize::new(0),
            refused_bytes: AtomicUsize::new(0),
            room_waiters: AtomicUsize::new(0),
        }
    }

    /// Counts `count` calls with a total of `bytes` against the group's limits, or refuses them
    /// with `Busy`, or with `TooLarge` if they can never fit.
    pub(super) fn reserve(
        &self,
        count: usize,
        bytes: usize,
        can_progress: impl FnOnce() -> bool,
    ) -> Result<()> {
        let counted = self.count.fetch_add(count, Ordering::Relaxed) + count;
        let PendingCalls { group_id, count_max, bytes_max, .. } = *self;
        let added = if counted as u64 <= count_max {
            self.bytes.add(bytes as u64, bytes_max, can_progress)
        } else {
            Err(MemoryRefusal::Limit)
        };
        let Err(refusal) = added else { return Ok(()) };
        self.count.fetch_sub(count, Ordering::Relaxed);
        if count as u64 > count_max || bytes as u64 > bytes_max {
            let message = format!(
                "a batch of {count} entries with {bytes} bytes exceeds the limits of {count_max} \
                 (`pending_count_max`) and {bytes_max} (`pending_bytes_max`): split it"
            );
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.refused_count.store(count, Ordering::Relaxed);
        self.refused_bytes.store(bytes, Ordering::Relaxed);
        let pending_bytes = self.bytes.get();
        let message = match refusal {
            MemoryRefusal::Limit => format!(
                "{} calls with {pending_bytes} bytes are pending in group {group_id} (limits: \
                 {count_max} and {bytes_max}): wait for completions",
                counted - count
            ),
            MemoryRefusal::Budget => format!(
                "group {group_id} has {pending_bytes} bytes pending, and no room for {bytes} more \
                 in its share of this node's `memory_bytes_max`: wait for room"
            ),
        };
        Err(Error::rejected(Code::Busy, message))
    }

    /// Like `reserve`, for a query. A single one may exceed the share of queries.
    pub(super) fn reserve_query(
        &self,
        bytes: usize,
        can_progress: impl FnOnce() -> bool,
    ) -> Result<()> {
        let others = self.query_count.fetch_add(1, Ordering::Relaxed) as u64;
        let all_bytes = (self.query_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes) as u64;
        let reserved = if self.has_room_for_query(others, all_bytes) {
            self.reserve(1, bytes, can_progress)
        } else {
            let group_id = self.group_id;
            let message = format!("{others} queries are pending in group {group_id}: try later");
            Err(Error::rejected(Code::Busy, message))
        };
        reserved.inspect_err(|_| self.release_query(bytes))
    }

    /// Frees only its part of the share of queries.
    pub(crate) fn release_query(&self, bytes: usize) {
        self.query_count.fetch_sub(1, Ordering::Relaxed);
        self.query_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    pub(super) fn has_room_for_query(&self, others: u64, all_bytes: u64) -> bool {
        others == 0
            || others < self.count_max / QUERY_SHARE_DIVISOR
                && all_bytes <= self.bytes_max / QUERY_SHARE_DIVISOR
    }

    /// Counts the next step of a call that was accepted already, and so cannot be refused.
    pub(crate) fn reserve_continuation(&self) {
        self.count.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a call that waits for room. It has a limit of its own, because it must not use the
    /// room that it waits for. Takes the size of the last call that was refused: its caller may
    /// never repeat it, so it delays only one waiter.
    pub(crate) fn reserve_waiter(&self) -> Result<WantedRoom> {
        let waiters_max = self.count_max.max(ROOM_WAITERS_MIN);
        if self.room_waiters.fetch_add(1, Ordering::Relaxed) as u64 >= waiters_max {
            self.release_waiter();
            let message = format!(
                "{waiters_max} calls are already waiting for room: make fewer calls at a time, or \
                 raise `pending_count_max`"
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(WantedRoom {
            count: self.refused_count.swap(0, Ordering::Relaxed) as u64,
            bytes: self.refused_bytes.swap(0, Ordering::Relaxed) as u64,
        })
    }

    pub(crate) fn release_waiter(&self) {
        self.room_waiters.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn release(&self, count: usize, bytes: usize) {
        self.count.fetch_sub(count, Ordering::Relaxed);
        self.bytes.remove(bytes as u64);
    }

    pub(in crate::runtime) fn memory_account(&self) -> MemoryAccount {
        MemoryAccount::new(self.bytes.clone())
    }

    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed) as u64
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.get()
    }
}
