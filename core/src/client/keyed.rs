//! What the attempts of a proposal with an idempotency key tell the group about each other.

use std::sync::Arc;

use super::attempts::Attempts;
use crate::runtime::{GeneratedKeys, System};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::Index;
use crate::types::proposal::{EntryKey, ProposeOptions};

const BELOW_LEVEL: &str = "an idempotency key needs feature level 2, which the group has not \
    reached in time: all of its members must run";

/// What the attempts of one call share.
pub(crate) struct KeyedCall {
    key: EntryKey,
    /// Where a generated key returns to.
    pool: Option<Arc<GeneratedKeys>>,
}

impl KeyedCall {
    /// **Errors**: `InvalidArgument` if the given key is empty.
    pub fn new(
        options: &ProposeOptions,
        pool: &Arc<GeneratedKeys>,
        system: &dyn System,
    ) -> Result<KeyedCall> {
        let call = |key, pool| KeyedCall { key, pool };
        let Some(given) = &options.idempotency_key else {
            return Ok(call(pool.take(system)?, Some(pool.clone())));
        };
        if given.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "`idempotency_key` is empty"));
        }
        Ok(call(EntryKey::given(u128::from_le_bytes(hash_start(given))), None))
    }

    /// Notes a committed index before an attempt. After an unknown outcome it is too late for that.
    pub fn begin_after(&mut self, index: Index) {
        self.key.begun_after = index.max(1);
    }

    pub fn key(&self) -> EntryKey {
        self.key
    }

    /// An attempt has failed. Returns its error for [`Attempts`], to which a key that cannot be
    /// used yet is a matter of time.
    pub fn on_failed(&mut self, attempts: &Attempts, error: Error) -> Error {
        match (error.code, error.outcome) {
            (Code::Unreachable | Code::ApplyFailed, Outcome::Unknown) => {
                self.key.lost_members = self.key.lost_members.saturating_add(1);
                error
            }
            (Code::NewerFormat, Outcome::Rejected) => Error::rejected(Code::Timeout, BELOW_LEVEL),
            // The call's start index has expired. It takes a new one only if no attempt can have
            // been applied.
            (Code::OutcomeLost, Outcome::Rejected) if !attempts.may_have_effect() => {
                Error { code: Code::Timeout, ..error }
            }
            _ => error,
        }
    }
}

pub(crate) fn hash_start<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let hash = blake3::hash(bytes);
    std::array::from_fn(|position| hash.as_bytes()[position])
}

impl Drop for KeyedCall {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            pool.give_back(self.key);
        }
    }
}
