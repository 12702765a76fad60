//! The idempotency keys that the library generates.
//!
//! A key serves one call after the other, like a slot of an NFSv4.1 session. Each call has a higher
//! sequence number, whose entry bars the attempts of those before it. So a group keeps as many keys
//! of a caller as that has had calls in flight at once, whatever their rate.

use crate::os::lock::Mutex;
use crate::runtime::system::System;
use crate::types::error::Result;
use crate::types::proposal::EntryKey;

#[derive(Default)]
pub(crate) struct GeneratedKeys(Mutex<KeyPool>);

#[derive(Default)]
struct KeyPool {
    /// The first is random.
    last_id: Option<u128>,
    /// The keys of the calls that have ended.
    free: Vec<EntryKey>,
}

impl GeneratedKeys {
    /// The key for a new call. **Errors**: `Io` if the system has no random numbers.
    pub(crate) fn take(&self, system: &dyn System) -> Result<EntryKey> {
        let mut pool = self.0.lock();
        if let Some(key) = pool.free.pop() {
            return Ok(EntryKey { sequence: key.sequence + 1, ..EntryKey::given(key.id) });
        }
        let id = match pool.last_id {
            Some(last_id) => last_id.wrapping_add(1),
            None => system.random()?,
        };
        pool.last_id = Some(id);
        Ok(EntryKey { sequence: 1, ..EntryKey::given(id) })
    }

    /// The call of `key` makes no further attempt.
    pub(crate) fn give_back(&self, key: EntryKey) {
        self.0.lock().free.push(key);
    }
}
