//! The idempotency keys of swaps: generated ones, new given ones, and given ones that an earlier
//! call has had, in any group, on any node, before or after a restore.

use libraft::{GroupOptions, ProposeOptions};

use super::Caller;
use crate::hub::NodeRun;
use crate::machine::lock;
use crate::observation::{CallId, Observation};
use crate::random::Random;

/// The keys of a world that has them.
pub struct KeyLoad {
    window_ms: u64,
    /// How many keys were given so far.
    given_count: u64,
}

impl Caller {
    /// Gives keys to most swaps from now on, and limits to their groups.
    pub fn use_keys<'a>(
        &self,
        random: &mut Random,
        groups: impl Iterator<Item = &'a mut GroupOptions>,
    ) {
        let window_ms = *random.pick(&[1_000, 1_000, 3_000, 10_000, 600_000]).unwrap_or(&1_000);
        for options in groups {
            options.idempotency_window_ms = window_ms;
            options.idempotency_keys_max = random.skewed(8, 2_000);
        }
        lock(&self.table).keys = Some(KeyLoad { window_ms, given_count: 0 });
    }

    pub fn uses_keys(&self) -> bool {
        lock(&self.table).keys.is_some()
    }

    /// The options of a swap that has just begun.
    pub(super) fn drawn_options(&self, run: &NodeRun, call: CallId) -> ProposeOptions {
        let options = ProposeOptions::new();
        let known = lock(&self.table).keys.as_ref().map(|it| (it.window_ms, it.given_count));
        let Some((window_ms, count)) = known else { return options };
        let key = match self.draw(8) {
            0 => return options,
            1..=3 => {
                self.hub.count("keys: generated");
                run.observe(move |see| see(&Observation::KeyGenerated { call, window_ms }));
                return options.with_idempotent(true);
            }
            4 | 5 if count > 0 => count + 1 - self.hub.core().random.skewed(1, count),
            _ => count + 1,
        };
        self.hub.count(if key > count { "keys: given" } else { "keys: given again" });
        if let Some(keys) = &mut lock(&self.table).keys {
            keys.given_count = count.max(key);
        }
        run.observe(move |see| see(&Observation::Keyed { call, key, window_ms }));
        options.with_idempotency_key(key.to_le_bytes())
    }
}
