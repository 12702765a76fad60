//! A member's proposals with an idempotency key.

use std::time::Duration;

use bytes::Bytes;

use super::group::Group;
use crate::client::{Attempts, CallKind, KeyedCall, RetryScope, hash_start};
use crate::runtime::Callback;
use crate::task::canceller::CallLimits;
use crate::task::pending::Pending;
use crate::types::error::{Error, Result};
use crate::types::ids::Term;
use crate::types::message::Completion;
use crate::types::proposal::{EntryKey, ProposeOptions};

/// A keyed proposal of a member. Its replica already carries each attempt through failovers.
struct MemberCall {
    call: KeyedCall,
    group: Group,
    data: Bytes,
    expected_term: Option<Term>,
    attempts: Attempts,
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
        let now = system.now();
        let length = timeout.unwrap_or(default_timeout);
        let mut member_call = MemberCall {
            call: KeyedCall::new(options, &self.handle.generated_keys, system)?,
            group: self.clone(),
            data: Bytes::copy_from_slice(data),
            expected_term: options.expected_term,
            attempts: Attempts::new(CallKind::Repeatable, RetryScope::Elections, now, length),
        };
        let key = member_call.next_key();
        let on_attempt = move |result: Result<Completion>| {
            let Err(error) = result else {
                drop(member_call);
                return deliver(result);
            };
            let pause = match member_call.on_failed(error) {
                Ok(pause) => pause,
                Err(error) => {
                    drop(member_call);
                    return deliver(Err(error));
                }
            };
            let scheduler = member_call.group.scheduler();
            let task = scheduler.spawn(limits.unless_ended(member_call.repeat(pause)));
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
        if self.attempts.may_have_effect() {
            return self.call.key();
        }
        self.call.begin_after(self.group.handle.applied_index());
        EntryKey { begun_after: 0, ..self.call.key() }
    }

    /// Returns the pause before the next attempt, or the error of the call.
    fn on_failed(&mut self, error: Error) -> Result<Duration> {
        let error = self.call.on_failed(&self.attempts, error);
        self.attempts.pause_after(self.group.timers().system.now(), error)
    }

    async fn repeat(mut self, mut pause: Duration) -> Result<Completion> {
        loop {
            self.sleep(pause).await.map_err(|interruption| self.attempts.fail(interruption))?;
            let now = self.group.timers().system.now();
            let timeout = Some(self.attempts.end().saturating_duration_since(now));
            let key = Some(self.next_key());
            let MemberCall { group, data, expected_term, .. } = &self;
            let submit = |_, done| group.submit_proposal(data, timeout, *expected_term, key, done);
            pause = match Pending::timed(submit).await {
                Ok(completion) => return Ok(completion),
                Err(error) => self.on_failed(error)?,
            };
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
        self.0.handle.pending.release(1, self.1);
    }
}
