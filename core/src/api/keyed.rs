//! A proposal with an idempotency key is repeated until it has a result, or its time is over. Once
//! an attempt has had an unknown outcome, the call never ends as rejected.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::canceller::CallLimits;
use super::group::Group;
use super::pending::Pending;
use super::scheduler::FOREVER;
use crate::runtime::{Callback, GeneratedKeys, System};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, Term};
use crate::types::message::Completion;
use crate::types::proposal::{EntryKey, ProposeOptions};

pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(2);
pub(super) const PAUSE_MAX: Duration = Duration::from_millis(100);

const BELOW_LEVEL: &str = "an idempotency key needs feature level 2, which the group has not \
    reached in time: all of its members must run, with a libraft newer than 1.0.0-rc.1";

/// What the attempts of one call share.
pub(super) struct KeyedCall {
    key: EntryKey,
    /// Where a generated key returns to.
    pool: Option<Arc<GeneratedKeys>>,
    /// An attempt has had an unknown outcome.
    is_unknown: bool,
    pause: Duration,
}

impl KeyedCall {
    /// **Errors**: `InvalidArgument` if the given key is empty.
    pub fn new(
        options: &ProposeOptions,
        pool: &Arc<GeneratedKeys>,
        system: &dyn System,
    ) -> Result<KeyedCall> {
        let call = |key, pool| KeyedCall { key, pool, is_unknown: false, pause: FIRST_PAUSE };
        let Some(given) = &options.idempotency_key else {
            return Ok(call(pool.take(system)?, Some(pool.clone())));
        };
        if given.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "`idempotency_key` is empty"));
        }
        Ok(call(EntryKey::given(u128::from_le_bytes(hash_start(given))), None))
    }

    pub fn is_unknown(&self) -> bool {
        self.is_unknown
    }

    /// Notes a committed index before an attempt. After an unknown outcome it is too late for that.
    pub fn begin_after(&mut self, index: Index) {
        assert!(!self.is_unknown, "the index precedes every attempt that may be applied");
        self.key.begun_after = index.max(1);
    }

    pub fn key(&self) -> EntryKey {
        self.key
    }

    /// An attempt has failed. Returns the pause before the next, unless the error is final.
    /// `may_pass` says so of the errors that have nothing to do with the key.
    pub fn on_failed(&mut self, error: &Error, may_pass: bool, left: Duration) -> Option<Duration> {
        self.is_unknown |= error.outcome == Outcome::Unknown;
        if let (Code::Unreachable | Code::ApplyFailed, Outcome::Unknown) =
            (error.code, error.outcome)
        {
            self.key.lost_members = self.key.lost_members.saturating_add(1);
        }
        let is_repeated = match (error.code, error.outcome) {
            (_, Outcome::Applied) | (Code::QuotaExceeded, _) => false,
            (Code::OutcomeLost, Outcome::Unknown) | (Code::NewerFormat, Outcome::Rejected) => true,
            // Its index was too old. Only a call that has had no effect can renew that.
            (Code::OutcomeLost, Outcome::Rejected) => !self.is_unknown,
            // A hurried last attempt could only make a certain outcome unknown.
            (Code::Timeout, _) => self.is_unknown && may_pass,
            _ => may_pass,
        };
        let pause = if left > 2 * self.pause { self.pause } else { left };
        self.pause = (2 * self.pause).min(PAUSE_MAX);
        is_repeated.then_some(pause)
    }

    /// The error of the call, from that of its last attempt.
    pub fn end(self, error: Error) -> Error {
        let mut error = match (error.code, error.outcome) {
            (Code::NewerFormat, Outcome::Rejected) => Error::rejected(Code::Timeout, BELOW_LEVEL),
            (Code::OutcomeLost, Outcome::Rejected) if !self.is_unknown => {
                Error { code: Code::Timeout, ..error }
            }
            _ => error,
        };
        if self.is_unknown && error.outcome == Outcome::Rejected {
            error = error.prefixed("an earlier attempt may have been applied");
            error.outcome = Outcome::Unknown;
        }
        error
    }
}

fn hash_start<const N: usize>(bytes: &[u8]) -> [u8; N] {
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

/// A keyed proposal of a member. Its replica already carries each attempt through failovers.
struct MemberCall {
    call: KeyedCall,
    group: Group,
    data: Bytes,
    expected_term: Option<Term>,
    end: Instant,
}

/// Counts a call against the limits of its group between two attempts.
struct PausedCall<'a>(&'a Group, usize);

impl Group {
    /// Adds the digest of a call to the key that a program has given it. A generated key is never
    /// used for another call with the same sequence number, and so needs none.
    pub(super) fn with_digest(&self, key: EntryKey, data: &[u8]) -> EntryKey {
        if key.sequence != 0 {
            return key;
        }
        let identity = self.handle.call_identity.and_then(|identity| identity(data));
        let digest = u64::from_le_bytes(hash_start(identity.as_deref().unwrap_or(data)));
        key.with_digest(digest.max(1))
    }

    /// Most calls end with their first attempt, and so need no task.
    pub(super) fn submit_keyed(
        &self,
        data: &[u8],
        options: &ProposeOptions,
        limits: CallLimits,
        Callback { deliver, quick }: Callback,
    ) -> Result<()> {
        self.check_proposal(data)?;
        self.check_in_service()?;
        let system = &*self.timers().system;
        let timeout = limits.timeout;
        let default_timeout = Duration::from_millis(self.options().proposal_timeout_ms);
        let mut member_call = MemberCall {
            call: KeyedCall::new(options, &self.handle.generated_keys, system)?,
            group: self.clone(),
            data: Bytes::copy_from_slice(data),
            expected_term: options.expected_term,
            end: system.now() + timeout.unwrap_or(default_timeout).min(FOREVER),
        };
        let key = member_call.next_key();
        let on_attempt = move |result: Result<Completion>| {
            let Err(error) = result else {
                drop(member_call);
                return deliver(result);
            };
            let Some(pause) = member_call.on_failed(&error) else {
                return deliver(Err(member_call.call.end(error)));
            };
            let scheduler = member_call.group.scheduler();
            let task = scheduler.spawn(limits.unless_ended(member_call.repeat(error, pause)));
            // Only a forked child refuses it, and no call completes there.
            let _ = task.start(Callback { deliver, quick });
        };
        let callback = Callback { deliver: Box::new(on_attempt), quick };
        self.submit_proposal(data, timeout, options.expected_term, Some(key), callback)
    }
}

impl MemberCall {
    /// A member's proposals enter the log in their order, so no attempt precedes the first.
    fn next_key(&mut self) -> EntryKey {
        if self.call.is_unknown() {
            return self.call.key();
        }
        self.call.begin_after(self.group.handle.applied_index());
        EntryKey { begun_after: 0, ..self.call.key() }
    }

    fn left(&self) -> Duration {
        self.end.saturating_duration_since(self.group.timers().system.now())
    }

    fn on_failed(&mut self, error: &Error) -> Option<Duration> {
        // Otherwise the caller deals with an overload, as for any proposal.
        let may_pass = self.call.is_unknown() && error.code == Code::Busy;
        let left = self.left();
        self.call.on_failed(error, may_pass, left)
    }

    async fn repeat(mut self, mut error: Error, mut pause: Duration) -> Result<Completion> {
        loop {
            if let Err(interruption) = self.sleep(pause).await {
                return Err(self.call.end(interruption));
            }
            let timeout = Some(self.left());
            if timeout == Some(Duration::ZERO) {
                return Err(self.call.end(error));
            }
            let key = Some(self.next_key());
            let MemberCall { group, data, expected_term, .. } = &self;
            let submit = |_, done| group.submit_proposal(data, timeout, *expected_term, key, done);
            error = match Pending::timed(submit).await {
                Ok(completion) => return Ok(completion),
                Err(error) => error,
            };
            match self.on_failed(&error) {
                Some(next) => pause = next,
                None => return Err(self.call.end(error)),
            }
        }
    }

    async fn sleep(&self, pause: Duration) -> Result<()> {
        self.group.handle.reserve(1, self.data.len())?;
        let _counted = PausedCall(&self.group, self.data.len());
        self.group.timers().start()?;
        self.group.scheduler().sleep(pause).await
    }
}

impl Drop for PausedCall<'_> {
    fn drop(&mut self) {
        self.0.handle.release(1, self.1);
    }
}
