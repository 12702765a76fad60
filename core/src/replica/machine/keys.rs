//! A replica's [`KeyTable`], and what it keeps beside it that may differ between members: the
//! results of keyed entries, and when it has seen the last key and the last tick.
//!
//! The table gets each entry when the state machine would, so both always belong to one index. Only
//! a state on disk may open ahead of its stored table, which then catches up from the log.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::eraftpb::Entry;

use crate::deliberate::{Bug, is_on};
use crate::replica::context::Context;
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::entry::{KeyLimits, KeyTick, key_of};
use crate::replica::data::key_table::{KeyTable, KeyVerdict, StoredKeys};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, Term};
use crate::types::message::Completion;
use crate::types::refusal::EntryResult;

/// The most memory for the results of one group.
const RESULTS_BYTES_MAX: u64 = 32 << 20;
/// About what a result takes besides its bytes.
const RESULT_OVERHEAD_BYTES: u64 = 128;

#[derive(Debug, Default)]
pub struct IdempotencyKeys {
    table: KeyTable,
    /// The table has got all entries up to here.
    index: Index,
    /// When it got its last new key, and its last tick. Both were committed by then.
    key_seen_at: Tick,
    tick_seen_at: Tick,
    results: BTreeMap<Index, (Term, EntryResult)>,
    results_bytes: u64,
}

impl IdempotencyKeys {
    /// Continues with the table that the log up to `index` has made.
    pub fn new(table: KeyTable, index: Index, now: Tick) -> IdempotencyKeys {
        let key_seen_at = now;
        let tick_seen_at = now;
        IdempotencyKeys { table, index, key_seen_at, tick_seen_at, ..IdempotencyKeys::default() }
    }

    /// The keys of a state machine that has opened with its own state. That has the entries up to
    /// `reported`, and lacks none up to `applied`. `None` if the keys are lost.
    pub fn resume<C>(
        cx: &Context<C>,
        stored: Option<Box<StoredKeys>>,
        (reported, applied): (Index, Index),
        compacted_index: Index,
    ) -> Option<IdempotencyKeys> {
        let Some(keyless_index) = cx.meta.keyless_index else {
            let table = stored.map(|stored| stored.table).unwrap_or_default();
            return Some(IdempotencyKeys::new(table, applied, cx.now()));
        };
        // The table could not tell which entries a state from before it still needs.
        let fits = |stored: &StoredKeys| {
            // A backup does not say. The meta does, but only for the snapshot that the log follows.
            let recorded =
                if stored.index == compacted_index { cx.meta.last_user_index } else { None };
            let last_user_index = stored.last_user_index.or(recorded);
            stored.index >= compacted_index && reported >= last_user_index.unwrap_or(stored.index)
        };
        let (table, index) = match stored {
            Some(stored) if fits(&stored) => (stored.table, stored.index),
            _ if keyless_index >= compacted_index => {
                (KeyTable::default(), keyless_index.min(applied))
            }
            _ => return None,
        };
        let is_hasty = index < applied && is_on(Bug::ForgetTheKeysSinceTheSnapshot);
        Some(IdempotencyKeys::new(table, if is_hasty { applied } else { index }, cx.now()))
    }

    pub fn table(&self) -> &KeyTable {
        &self.table
    }

    pub fn index(&self) -> Index {
        self.index
    }

    pub fn memory_bytes(&self) -> u64 {
        self.table.memory_bytes() + self.results_bytes
    }

    /// Takes the next entry. Returns what becomes of it, if it has a key.
    pub fn follow(&mut self, entry: &Entry, now: Tick) -> Option<KeyVerdict> {
        self.index = entry.index;
        if let Some(tick) = KeyTick::of(entry) {
            self.table.tick(entry.index, &tick);
            if self.table.tick_index() == entry.index {
                self.tick_seen_at = now;
            }
            return None;
        }
        let verdict = self.table.admit(entry.index, &key_of(entry)?);
        if let KeyVerdict::New { replaces } = verdict {
            self.key_seen_at = now;
            if let Some((_, result)) = replaces.and_then(|index| self.results.remove(&index)) {
                self.results_bytes -= memory_bytes(&result);
            }
        }
        Some(verdict)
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

    /// Keeps the result of an entry whose key was new, in place of the oldest ones if all would
    /// exceed `share_bytes`.
    pub fn keep_result(
        &mut self,
        index: Index,
        term: Term,
        result: &EntryResult,
        share_bytes: u64,
    ) {
        let bytes_max = share_bytes.min(RESULTS_BYTES_MAX);
        if memory_bytes(result) > bytes_max {
            return;
        }
        // The result may be a small part of a large buffer.
        let copy = result.as_deref().map(Bytes::copy_from_slice).map_err(Clone::clone);
        self.results_bytes += memory_bytes(result);
        if let Some((_, earlier)) = self.results.insert(index, (term, copy)) {
            self.results_bytes -= memory_bytes(&earlier);
        }
        while let Some(oldest) = self.results.first_entry() {
            if self.results_bytes <= bytes_max && *oldest.key() > self.table.expired_index() {
                break;
            }
            self.results_bytes -= memory_bytes(&oldest.remove().1);
        }
    }

    /// How the call of an entry ends that has not reached `apply`, once all before it have.
    pub fn answer(&self, verdict: KeyVerdict) -> Result<Completion> {
        match verdict {
            KeyVerdict::New { .. } => unreachable!("the state machine answers a new key"),
            KeyVerdict::Repeated { first_index } => self.first_result(first_index),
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

    fn first_result(&self, index: Index) -> Result<Completion> {
        let Some((term, result)) = self.results.get(&index).cloned() else {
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

fn memory_bytes(result: &EntryResult) -> u64 {
    let bytes = result.as_ref().map_or_else(|refusal| refusal.message().len(), Bytes::len);
    bytes as u64 + RESULT_OVERHEAD_BYTES
}
