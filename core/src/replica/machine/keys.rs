//! A replica's [`KeyTable`], and what it keeps beside it that may differ between members: the
//! results of keyed calls, and when it has seen the last key and the last tick.
//!
//! The table gets each entry when the state machine would, so both belong to one index. Only a
//! state on disk may open at another index than its stored table. The one that is behind then
//! catches up from the log.

use std::sync::Arc;

use raft::eraftpb::Entry;

use crate::deliberate::{Bug, is_on};
use crate::replica::context::Context;
use crate::replica::data::batch_entry::{BatchEntry, RequestAnswer};
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::entry::{KeyLimits, KeyTick};
use crate::replica::data::kept_results::{KeptResults, borrowed};
use crate::replica::data::key_table::{KeyPlace, KeyTable, KeyVerdict};
use crate::replica::data::stored_keys::{KeyedResults, SnapshotKeys, StoredKeys};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, Term};
use crate::types::message::Completion;
use crate::types::proposal::EntryKey;
use crate::types::refusal::EntryResult;

#[derive(Debug, Default)]
pub struct IdempotencyKeys {
    table: KeyTable,
    results: KeptResults,
    /// The table has got all entries up to here.
    index: Index,
    /// When it got its last new key, and its last tick. Both were committed by then.
    key_seen_at: Tick,
    tick_seen_at: Tick,
}

/// What a state machine that has opened with its own state knows of that state.
pub struct OwnState {
    /// It has the entries up to here.
    pub reported: Index,
    /// It lacks none up to here.
    pub applied: Index,
    /// No other member has a state, and so none can decide differently on a key.
    pub is_only_copy: bool,
}

impl IdempotencyKeys {
    /// Continues with the keys that the log up to `index` has made.
    pub fn new(stored: Option<Box<StoredKeys>>, index: Index, now: Tick) -> IdempotencyKeys {
        let StoredKeys { table, results, .. } = *stored.unwrap_or_default();
        IdempotencyKeys { table, results, index, key_seen_at: now, tick_seen_at: now }
    }

    /// The keys for a state, and the index up to which that lacks no entry. `None` if the keys are
    /// lost, and must come from another member.
    pub fn resume<C>(
        cx: &Context<C>,
        stored: Option<Box<StoredKeys>>,
        OwnState { reported, applied, is_only_copy }: OwnState,
        compacted_index: Index,
    ) -> Option<(IdempotencyKeys, Index)> {
        let resume = |stored, index: Index, applied: Index| {
            let is_hasty = index < applied && is_on(Bug::ForgetTheKeysSinceTheSnapshot);
            let index = if is_hasty { applied } else { index };
            Some((IdempotencyKeys::new(stored, index, cx.now()), applied))
        };
        let Some(keyless_index) = cx.meta.keyless_index else {
            return resume(stored, applied, applied);
        };
        let stored = stored.filter(|stored| stored.index >= compacted_index);
        if let Some(&StoredKeys { ref table, index, last_user_index, .. }) = stored.as_deref() {
            // A backup does not say. The meta does, but only for the snapshot that the log follows.
            let recorded = if index == compacted_index { cx.meta.last_user_index } else { None };
            if reported >= last_user_index.or(recorded).unwrap_or(index) {
                return resume(stored, index, applied.max(index));
            }
            let must_do = is_only_copy && keyless_index < compacted_index;
            if table.knows_withheld_after(applied) || must_do {
                return resume(stored, index, applied);
            }
        }
        if keyless_index >= compacted_index {
            return resume(None, keyless_index.min(applied), applied);
        }
        if !is_only_copy || applied < compacted_index {
            return None;
        }
        tracing::error!(
            group = cx.group_id(),
            "the idempotency keys up to index {compacted_index} are lost, and no other member has \
             them: a repetition of those calls is applied again"
        );
        let table = KeyTable::without_limits();
        resume(Some(Box::new(StoredKeys { table, ..Default::default() })), compacted_index, applied)
    }

    pub fn table(&self) -> &KeyTable {
        &self.table
    }

    pub fn index(&self) -> Index {
        self.index
    }

    pub fn memory_bytes(&self) -> u64 {
        self.table.memory_bytes() + self.results.memory_bytes()
    }

    /// Limits the memory for results.
    pub fn set_share(&mut self, share_bytes: u64) {
        self.results.set_share(share_bytes);
    }

    /// For a snapshot. `awaited` are the results that the state machine has yet to return.
    pub fn for_snapshot(&self, awaited: Vec<Arc<KeyedResults>>, level: u32) -> SnapshotKeys {
        SnapshotKeys::new(&self.table, &self.results, awaited, level)
    }

    /// Takes an entry without keys. Returns whether it is new to the table.
    pub fn pass(&mut self, index: Index) -> bool {
        let is_new = index > self.index;
        self.index = self.index.max(index);
        is_new
    }

    pub fn follow_tick(&mut self, index: Index, tick: &KeyTick, now: Tick) {
        if self.pass(index) {
            self.table.tick(index, tick);
            self.results.remove_through(self.table.expired_index());
            if self.table.tick_index() == index {
                self.tick_seen_at = now;
            }
        }
    }

    /// Takes a command with a key, and returns what becomes of it.
    pub fn follow_command(&mut self, index: Index, key: &EntryKey, now: Tick) -> KeyVerdict {
        if !self.pass(index) {
            // The command is from an earlier run of this node, so no caller learns the reason.
            let is_withheld =
                self.table.has_withheld(index, key) && !is_on(Bug::ApplyWhatTheKeysHaveWithheld);
            return if is_withheld { KeyVerdict::Barred } else { KeyVerdict::New };
        }
        let verdict = self.table.verdict(key, 0);
        match verdict {
            KeyVerdict::New => self.record(KeyPlace::of_command(index), key, now),
            _ => self.table.withhold(index),
        }
        verdict
    }

    /// Takes a batch. The results of one that `is_void` are not true of the state.
    pub fn follow_batch(
        &mut self,
        entry: &Entry,
        batch: &BatchEntry<'_>,
        is_void: bool,
        now: Tick,
    ) {
        // A group that has had no tick has had no key.
        if !self.pass(entry.index) || self.table.limits().keys_max == 0 {
            return;
        }
        for request in batch.requests() {
            let (key, result) = match (request.key, request.answer) {
                (Some(key), RequestAnswer::Result(result)) => (key, Ok(result)),
                (Some(key), RequestAnswer::Refusal(message)) => (key, Err(message)),
                _ => continue,
            };
            let place = KeyPlace { index: entry.index, position: request.position };
            self.record(place, &key, now);
            if !is_void {
                self.results.keep(place, entry.term, result);
            }
        }
    }

    fn record(&mut self, place: KeyPlace, key: &EntryKey, now: Tick) {
        self.key_seen_at = now;
        if let Some(previous) = self.table.record(place, key) {
            self.results.remove(previous);
        }
    }

    /// Keeps what `apply` has returned for a command whose key was new.
    pub fn keep_result(&mut self, index: Index, term: Term, result: &EntryResult) {
        let place = KeyPlace::of_command(index);
        if self.table.holds(place) {
            self.results.keep(place, term, borrowed(result));
        }
    }

    /// Called at every tick of the clock.
    pub fn free_some_expired(&mut self) {
        self.table.free_some_expired();
    }

    /// What a leader can vouch for now.
    pub fn next_tick(&self, clock: &Clock, limits: KeyLimits) -> KeyTick {
        KeyTick {
            limits,
            previous_index: self.table.tick_index(),
            elapsed_ms: clock.milliseconds_since_min(self.tick_seen_at),
            key_index: self.table.last_index(),
            key_age_ms: clock.milliseconds_since_min(self.key_seen_at),
        }
    }

    /// When a tick of the log would let the oldest keys expire, if there are any.
    pub fn expires_at(&self, clock: &Clock, window_ms: u64) -> Option<Tick> {
        if self.table.last_index() <= self.table.expired_index() {
            return None;
        }
        Some(match self.table.oldest_age_ms() {
            Some(age_ms) => {
                clock.after_at_least(self.tick_seen_at, window_ms.saturating_sub(age_ms))
            }
            None => clock.after_at_least(self.key_seen_at, window_ms),
        })
    }

    /// How a call ends that has not reached the state machine, once all before it have.
    pub fn answer(&self, verdict: KeyVerdict) -> Result<Completion> {
        match verdict {
            KeyVerdict::New => unreachable!("the state machine answers a new key"),
            KeyVerdict::Repeated { first } => self.first_result(first),
            KeyVerdict::Conflict => {
                let message = "the `idempotency_key` was already used for a call with other bytes: \
                               give each call its own key, and repeat a call unchanged";
                Err(Error::rejected(Code::IdempotencyConflict, message))
            }
            KeyVerdict::Barred => {
                let message = "the call has outlasted `idempotency_window_ms`, so the group may \
                               have forgotten its key, and does not apply it";
                Err(Error::rejected(Code::OutcomeLost, message))
            }
            KeyVerdict::Full => {
                let KeyLimits { window_ms, keys_max } = self.table.limits();
                let message = format!(
                    "the group holds {keys_max} idempotency keys (`idempotency_keys_max`), each \
                     for {window_ms} ms (`idempotency_window_ms`): wait for some to expire"
                );
                Err(Error::rejected(Code::QuotaExceeded, message))
            }
        }
    }

    fn first_result(&self, first: KeyPlace) -> Result<Completion> {
        let index = first.index;
        let Some((term, result)) = self.results.get(first).cloned() else {
            let message = format!(
                "entry {index} had this idempotency key and has reached `apply`, but this member \
                 no longer has its result"
            );
            let error = Error::rejected(Code::AlreadyApplied, message);
            return Err(Error { outcome: Outcome::Applied, ..error });
        };
        Ok(Completion { index, term, result: result? })
    }
}
