//! A group may hold half of the memory that the other groups leave, and one more call and entry
//! when its turn has come.
//!
//! So n busy groups get a share of 1/(n + 1) each, and as much stays free for a quiet one. This is
//! the dynamic threshold of Choudhury and Hahne, with which switches share their buffers. It holds
//! for each kind of memory by itself: a call is freed only when its entry is applied, so calls must
//! not take the room or the turns of entries.
//!
//! A call or an entry cannot be divided. A large one that does not fit into its group's share is
//! *oversized*, and needs the turn. Stores and the catalog always have theirs, since they must not
//! wait for the program's state machines.

mod pending;
mod turns;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;

pub(crate) use self::pending::{PendingBytes, Refusal};
use self::turns::{Notify, Turns};
use crate::replica::{Memory, MemoryShares, OversizedEntry, Replica, GROUP_BYTES_MIN};

/// `memory_bytes_max`. Callers' threads count what is pending, and the event loop the rest.
pub(crate) struct Budget {
    pending: Pool,
    cache: Pool,
    backlog: Pool,
    batches: Pool,
    calls: Turns,
    entries: Turns,
}

struct Pool {
    bytes_max: u64,
    used_bytes: AtomicU64,
}

/// What the budget counts for a replica.
pub(super) struct Account {
    calls: Arc<PendingBytes>,
    counted: Memory,
    /// Whether a caller waited for a turn at the last drain.
    has_waiter: bool,
}

impl Budget {
    /// `notify` is called, on any thread, for a group that may have got room. It must not block.
    pub(crate) fn new(bytes_max: u64, notify: Notify) -> Budget {
        let pool = |parts| Pool { bytes_max: bytes_max / 32 * parts, used_bytes: 0.into() };
        let turns = |parts| Turns::new(bytes_max / 32 * parts, notify.clone());
        Budget {
            pending: pool(8),
            cache: pool(1),
            backlog: pool(16),
            batches: pool(2),
            calls: turns(2),
            entries: turns(3),
        }
    }

    /// A caller may never take its turn, so that lasts only until the next tick.
    pub(super) fn tick(&self) {
        self.calls.expire();
    }
}

impl Account {
    pub(super) fn new(calls: Arc<PendingBytes>) -> Account {
        Account { calls, counted: Memory::default(), has_waiter: false }
    }

    /// Gives a replica the limits of its next drain, which [`Account::count`] must follow.
    pub(super) fn prepare<C>(&mut self, replica: &mut Replica<C>) {
        let PendingBytes { key, needs_turns, ref budget, .. } = *self.calls;
        let mut shares = MemoryShares {
            cache_bytes: budget.cache.share(self.counted.cache_bytes),
            pending_bytes: budget.pending.assured_share(self.counted.pending_bytes),
            backlog_bytes: budget.backlog.assured_share(self.counted.backlog_bytes),
            batch_bytes: budget.batches.assured_share(self.counted.batch_bytes),
            admits_oversized_call: false,
            admits_oversized_entry: !needs_turns || budget.entries.admits(key),
        };
        replica.set_shares(shares);
        let wanted = replica.oversized_call_bytes().filter(|_| !self.calls.has_oversized());
        let had_waiter = std::mem::replace(&mut self.has_waiter, wanted.is_some());
        if let Some(bytes) = wanted {
            if needs_turns {
                budget.calls.ask(key, bytes);
            }
            shares.admits_oversized_call = !needs_turns || budget.calls.admits(key);
            replica.set_shares(shares);
        } else if had_waiter {
            budget.calls.stop_waiting(key);
        }
    }

    /// Replaces what the replica is counted with.
    pub(super) fn count(&mut self, used: Memory) {
        let PendingBytes { key, needs_turns, ref budget, .. } = *self.calls;
        let counted = std::mem::replace(&mut self.counted, used);
        budget.cache.replace(counted.cache_bytes, used.cache_bytes);
        budget.backlog.replace(counted.backlog_bytes, used.backlog_bytes);
        budget.batches.replace(counted.batch_bytes, used.batch_bytes);
        if !needs_turns || counted.oversized_entry == used.oversized_entry {
            return;
        }
        if let Some(OversizedEntry::Held { bytes, .. }) = used.oversized_entry {
            let has_turn = budget.entries.take(key, bytes);
            return debug_assert!(has_turn, "a replica takes an entry only if it is admitted");
        }
        budget.entries.stop_waiting(key);
        budget.entries.release(key);
        if let Some(OversizedEntry::Wanted { bytes }) = used.oversized_entry {
            budget.entries.ask(key, bytes);
        }
    }

    /// The group has stopped.
    pub(super) fn close(&mut self) {
        self.count(Memory::default());
        self.calls.close();
    }
}

impl Pool {
    /// A cache and a backlog can exceed their share. They count as half of the pool at most, so
    /// that one group never takes all room from the others.
    fn counted(&self, own_bytes: u64) -> u64 {
        own_bytes.min(self.bytes_max / 2)
    }

    /// The limit of a group that holds `own_bytes`.
    fn share(&self, own_bytes: u64) -> u64 {
        let used_bytes = self.used_bytes.load(Ordering::Relaxed);
        self.bytes_max.saturating_sub(used_bytes.saturating_sub(self.counted(own_bytes))) / 2
    }

    fn assured_share(&self, own_bytes: u64) -> u64 {
        self.share(own_bytes).max(GROUP_BYTES_MIN)
    }

    /// A group that held `old_bytes` now holds `new_bytes`.
    fn replace(&self, old_bytes: u64, new_bytes: u64) {
        let difference = self.counted(new_bytes).wrapping_sub(self.counted(old_bytes));
        if difference != 0 {
            self.used_bytes.fetch_add(difference, Ordering::Relaxed);
        }
    }
}
