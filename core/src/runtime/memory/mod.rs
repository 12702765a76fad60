//! Divides `memory_bytes_max` among the groups of a node.
//!
//! Each kind of memory has a pool, and a group may hold half of what the other groups leave of it.
//! So n busy groups get a share of 1/(n + 1) each, and as much stays free for a quiet one. This is
//! the dynamic threshold of Choudhury and Hahne, with which switches share their buffers. Each
//! group also has room for a few small calls, whatever the others do.
//!
//! A call or an entry cannot be divided. A large one that does not fit into its group's share is
//! *oversized*, and waits for a turn in a pool of its own: see [`Turns`].

mod pending;
mod turns;

use std::sync::atomic::{AtomicU64, Ordering};

pub(crate) use self::pending::{PendingBytes, Refusal};
use self::turns::{Notify, Turns};
use crate::machine::ThreadPool;
use crate::replica::{Memory, MemoryShares, OversizedEntry, Replica, GROUP_BYTES_MIN};
use crate::types::ids::GroupKey;

/// An entry cache only spares reads of the log, so the caches get the least.
const CACHE_PARTS: u64 = 1;
const PENDING_PARTS: u64 = 8;
const BACKLOG_PARTS: u64 = 16;
const BATCH_PARTS: u64 = 2;
const COMMON_CALL_PARTS: u64 = 1;
const COMMON_ENTRY_PARTS: u64 = 2;
const RESERVED_CALL_PARTS: u64 = 1;
const RESERVED_ENTRY_PARTS: u64 = 1;
const PARTS: u64 = CACHE_PARTS
    + PENDING_PARTS
    + BACKLOG_PARTS
    + BATCH_PARTS
    + COMMON_CALL_PARTS
    + COMMON_ENTRY_PARTS
    + RESERVED_CALL_PARTS
    + RESERVED_ENTRY_PARTS;

/// The pools of a node. Callers' threads count what is pending, and the event loop the rest.
pub(crate) struct Budget {
    pending: Pool,
    cache: Pool,
    backlog: Pool,
    batches: Pool,
    common: Oversized,
    /// For the library's own state machines, which must not wait for those of the program.
    reserved: Oversized,
}

struct Oversized {
    calls: Turns,
    entries: Turns,
}

struct Pool {
    bytes_max: u64,
    used_bytes: AtomicU64,
}

/// What the budget counts for a replica.
pub(super) struct Account {
    key: GroupKey,
    threads: ThreadPool,
    counted: Memory,
    /// Whether a caller waited for a turn at the last drain.
    has_waiter: bool,
}

impl Account {
    pub(super) fn new(key: GroupKey, threads: ThreadPool) -> Account {
        Account { key, threads, counted: Memory::default(), has_waiter: false }
    }
}

impl Budget {
    /// `notify` is called, on any thread, for a group that may have got room. It must not block.
    pub(crate) fn new(bytes_max: u64, notify: Notify) -> Budget {
        let part_bytes = bytes_max / PARTS;
        let pool = |parts| Pool { bytes_max: part_bytes * parts, used_bytes: 0.into() };
        let turns = |parts| Turns::new(part_bytes * parts, notify.clone());
        Budget {
            pending: pool(PENDING_PARTS),
            cache: pool(CACHE_PARTS),
            backlog: pool(BACKLOG_PARTS),
            batches: pool(BATCH_PARTS),
            common: Oversized {
                calls: turns(COMMON_CALL_PARTS),
                entries: turns(COMMON_ENTRY_PARTS),
            },
            reserved: Oversized {
                calls: turns(RESERVED_CALL_PARTS),
                entries: turns(RESERVED_ENTRY_PARTS),
            },
        }
    }

    /// Gives a replica the limits of its next drain, which [`Budget::count`] must follow.
    ///
    /// Its group is queued while a caller waits for room for an oversized call, and no longer: a
    /// turn that nobody takes delays the others. A turn that is free is thus reserved before the
    /// drain tells the caller of it. A group that cannot progress is not queued.
    pub(super) fn prepare<C>(&self, account: &mut Account, replica: &mut Replica<C>) {
        let can_progress = !replica.has_stalled_waiter();
        replica.set_shares(self.shares(account, can_progress));
        let (turns, bytes) = (
            &self.oversized(account.threads).calls,
            replica.oversized_call_bytes().filter(|_| can_progress),
        );
        match (std::mem::replace(&mut account.has_waiter, bytes.is_some()), bytes) {
            (_, Some(bytes)) => turns.ask(account.key, bytes),
            (true, None) => turns.stop_waiting(account.key),
            (false, None) => {}
        }
    }

    fn shares(&self, account: &Account, can_progress: bool) -> MemoryShares {
        let (own, Oversized { calls, entries }) =
            (account.counted, self.oversized(account.threads));
        MemoryShares {
            cache_bytes: self.cache.share(own.cache_bytes),
            pending_bytes: self.pending.assured_share(own.pending_bytes),
            backlog_bytes: self.backlog.assured_share(own.backlog_bytes),
            batch_bytes: self.batches.assured_share(own.batch_bytes),
            admits_oversized_call: calls.admits(account.key, can_progress),
            admits_oversized_entry: match own.oversized_entry {
                // The turn ends with its entry, and the next entry may need another.
                Some(OversizedEntry::Held { .. }) => entries.is_free(),
                _ => entries.admits(account.key, true),
            },
        }
    }

    /// Replaces what a replica is counted with.
    pub(super) fn count(&self, account: &mut Account, used: Memory) {
        let counted = std::mem::replace(&mut account.counted, used);
        self.cache.replace(counted.cache_bytes, used.cache_bytes);
        self.backlog.replace(counted.backlog_bytes, used.backlog_bytes);
        self.batches.replace(counted.batch_bytes, used.batch_bytes);
        if counted.oversized_entry == used.oversized_entry {
            return;
        }
        let (key, turns) = (account.key, &self.oversized(account.threads).entries);
        let was_held = matches!(counted.oversized_entry, Some(OversizedEntry::Held { .. }));
        if was_held || used.oversized_entry.is_none() {
            turns.leave(key);
        }
        match used.oversized_entry {
            Some(OversizedEntry::Wanted { bytes }) => turns.ask(key, bytes),
            Some(OversizedEntry::Held { bytes, .. }) => {
                let has_turn = turns.take(key, bytes, true);
                debug_assert!(
                    has_turn,
                    "a replica takes an oversized entry only if it is admitted"
                );
            }
            None => {}
        }
    }

    /// Frees the turns of calls that were not repeated. Call it once per election timeout.
    pub(super) fn expire_turns(&self) {
        self.common.calls.expire();
        self.reserved.calls.expire();
    }

    fn oversized(&self, threads: ThreadPool) -> &Oversized {
        match threads {
            ThreadPool::Common => &self.common,
            ThreadPool::Reserved => &self.reserved,
        }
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
