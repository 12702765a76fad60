//! When a leader appends a tick for the idempotency keys: ahead of an entry that has a key, and
//! when keys are due to expire. So a group without keys has no ticks, and they do not keep an idle
//! one awake.

use bytes::Bytes;

use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::entry::KeyLimits;
use crate::replica::data::key_table::WINDOW_PARTS;
use crate::replica::machine::IdempotencyKeys;
use crate::types::ids::Term;

/// Each tick loses a little time, and each restart all since the last tick.
const INTERVAL_MS_MIN: u64 = 1_000;
const INTERVAL_MS_MAX: u64 = 10_000;

/// The last tick that this replica has appended.
#[derive(Default)]
pub struct KeyTicker {
    term: Term,
    appended_at: Tick,
}

impl KeyTicker {
    /// The data of a tick, if one is due ahead of a key. The first one of a term puts this leader's
    /// limits in force.
    pub fn due<C>(&self, cx: &Context<C>, term: Term, keys: &IdempotencyKeys) -> Option<Bytes> {
        let window_ms = cx.options.group.idempotency_window_ms;
        let limits = KeyLimits { window_ms, keys_max: cx.options.group.idempotency_keys_max };
        let is_due = self.term != term || cx.now() >= self.interval_ends_at(cx);
        is_due.then(|| keys.next_tick(&cx.clock, limits).encode())
    }

    /// When a tick is due although no key follows it.
    pub fn expiry_at<C>(&self, cx: &Context<C>, keys: &IdempotencyKeys) -> Option<Tick> {
        let expires_at = keys.expires_at(&cx.clock, cx.options.group.idempotency_window_ms)?;
        Some(expires_at.max(self.interval_ends_at(cx)))
    }

    fn interval_ends_at<C>(&self, cx: &Context<C>) -> Tick {
        let window_ms = cx.options.group.idempotency_window_ms;
        let interval_ms = (window_ms / WINDOW_PARTS).clamp(INTERVAL_MS_MIN, INTERVAL_MS_MAX);
        cx.clock.after_at_least(self.appended_at, interval_ms)
    }

    pub fn on_appended(&mut self, term: Term, now: Tick) {
        *self = KeyTicker { term, appended_at: now };
    }
}
