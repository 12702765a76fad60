//! When a call is repeated, for clients, stores, members and the bindings alike.
//!
//! A call is repeated while that cannot apply it twice, its error may pass, and there is time. Once
//! an attempt has had an unknown outcome, the call never ends as rejected.

use std::time::{Duration, Instant};

use crate::deliberate::{Bug, is_on};
use crate::task::scheduler::{FOREVER, Scheduler};
use crate::types::error::{Code, Error, ErrorKind, Outcome, Result};

const FIRST_PAUSE: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// A member gives up earlier than its client, so that its reason arrives in time: by a quarter of
/// the timeout, up to this.
const ANSWER_MARGIN_MAX: Duration = Duration::from_secs(1);

/// The part of a timeout after which there is still time to answer.
pub fn shortly_before(timeout: Duration) -> Duration {
    timeout - (timeout / 4).min(ANSWER_MARGIN_MAX)
}

/// What a second attempt would do, and how a [`Router`](super::Router) sends one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    /// A second attempt is safe only if the first was rejected.
    Once,
    /// A second attempt is safe although the first may have had an effect.
    Repeatable,
    /// Repeatable, and overtakes the requests that wait to be sent.
    Urgent,
    /// It has no effect.
    Read,
    /// A read that may just be slow on every member. So its first attempt continues beside a second
    /// one.
    Query,
    /// A read that overtakes the requests that wait to be sent.
    UrgentRead,
    /// The same, and meant to take long, so that a late answer is no sign of trouble.
    LongPoll,
}

/// The trouble through which a call is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryScope {
    /// A change of the leader, or of the process that runs the node. The caller is told of an
    /// overload, since nothing else would limit its calls.
    Elections,
    /// Also an overload or a full disk, for a caller that waits for one member.
    Shortages,
    /// Also an overload, and whatever may ail one member and not another.
    Failovers,
}

impl RetryScope {
    /// Whether an attempt that follows this error may succeed.
    pub fn covers(self, error: &Error) -> bool {
        use Code::*;
        match error.code {
            _ if error.outcome == Outcome::Applied => false,
            NoLeader | NotLeader | Overwritten | Timeout | Unreachable => true,
            // A rejection says that the call's key may have expired.
            OutcomeLost => error.outcome == Outcome::Unknown,
            Busy if error.outcome == Outcome::Unknown => true,
            // The next attempt shows whether the group has stopped for good.
            Closed | Stopped | Removed if error.outcome == Outcome::Unknown => {
                self != RetryScope::Elections
            }
            Busy | Forming | MembershipBusy | ResourceExhausted => self != RetryScope::Elections,
            NoSpace | QuotaExceeded => self == RetryScope::Shortages,
            // Every member would answer alike.
            EvaluateFailed | QueryFailed | NewerFormat | PermissionDenied => false,
            Removed => self == RetryScope::Failovers,
            code => {
                let kind = Error::rejected(code, "").kind();
                self == RetryScope::Failovers
                    && matches!(kind, ErrorKind::StateMachine | ErrorKind::Operational)
            }
        }
    }
}

/// The attempts of one call.
#[derive(Debug)]
pub struct Attempts {
    kind: CallKind,
    scope: RetryScope,
    end: Instant,
    /// When the last attempt began.
    begun: Instant,
    backoff: RetryBackoff,
    may_have_effect: bool,
}

impl Attempts {
    /// The first attempt begins `now`.
    pub fn new(kind: CallKind, scope: RetryScope, now: Instant, timeout: Duration) -> Attempts {
        let end = now + timeout.min(FOREVER);
        let backoff = RetryBackoff::default();
        Attempts { kind, scope, end, begun: now, backoff, may_have_effect: false }
    }

    pub fn kind(&self) -> CallKind {
        self.kind
    }

    /// When the call times out.
    pub fn end(&self) -> Instant {
        self.end
    }

    /// Whether an attempt has had an unknown outcome.
    pub fn may_have_effect(&self) -> bool {
        self.may_have_effect
    }

    /// An attempt has failed. Waits until the next one is due, or returns the error of the call.
    pub async fn retry(&mut self, scheduler: &Scheduler, error: Error) -> Result<()> {
        let pause = self.pause_after(scheduler.now(), error)?;
        scheduler.sleep(pause).await.map_err(|closed| self.fail(closed))
    }

    /// Like [`Attempts::retry`], for a caller that waits by itself.
    pub fn pause_after(&mut self, now: Instant, mut error: Error) -> Result<Duration> {
        // An overload does not end a call whose outcome only another attempt can settle.
        let may_pass =
            self.scope.covers(&error) || self.may_have_effect && error.code == Code::Busy;
        if !matches!(self.kind, CallKind::Once | CallKind::Repeatable | CallKind::Urgent) {
            error.outcome = Outcome::Rejected;
        }
        self.may_have_effect |= error.outcome == Outcome::Unknown;
        // A hurried last attempt would only lose this one's reason, and its certain outcome.
        let left = self.end.saturating_duration_since(now);
        let is_hurried = (error.code, error.outcome) == (Code::Timeout, Outcome::Rejected)
            && left < now.saturating_duration_since(self.begun).min(ANSWER_MARGIN_MAX);
        let is_unsafe = self.may_have_effect && self.kind == CallKind::Once;
        if !may_pass || is_hurried || is_unsafe && !is_on(Bug::RepeatAWriteWithoutAKey) {
            return Err(self.fail(error));
        }
        let pause = self.backoff.next_pause(left).ok_or_else(|| self.fail(error))?;
        self.begun = now + pause;
        Ok(pause)
    }

    /// The error of a call whose last attempt has ended with `error`.
    pub fn fail(&self, error: Error) -> Error {
        let is_rejected = error.outcome == Outcome::Rejected;
        if !(self.may_have_effect && is_rejected) || is_on(Bug::RejectAfterAnUnknownAttempt) {
            return error;
        }
        let error = error.prefixed("an earlier attempt may have been applied");
        Error { outcome: Outcome::Unknown, ..error }
    }
}

/// The growing pauses between attempts.
#[derive(Debug)]
pub struct RetryBackoff(Duration);

impl Default for RetryBackoff {
    fn default() -> RetryBackoff {
        RetryBackoff(FIRST_PAUSE)
    }
}

impl RetryBackoff {
    /// `None` if too little time would be left for an attempt.
    fn next_pause(&mut self, left: Duration) -> Option<Duration> {
        let pause = self.0;
        self.0 = (2 * pause).min(PAUSE_MAX);
        (left > 2 * pause).then_some(pause)
    }

    /// Returns false if there is no time for another attempt, or the scheduler is closed.
    pub async fn wait(&mut self, scheduler: &Scheduler, left: Duration) -> bool {
        let Some(pause) = self.next_pause(left) else { return false };
        scheduler.sleep(pause).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RetryScope::{Elections, Failovers, Shortages};

    const TIMEOUT: Duration = Duration::from_secs(30);

    fn begin(kind: CallKind, scope: RetryScope) -> (Attempts, Instant) {
        let now = Instant::now();
        (Attempts::new(kind, scope, now, TIMEOUT), now)
    }

    #[test]
    fn each_scope_covers_its_own_trouble() {
        for (code, covering) in [
            (Code::NoLeader, &[Elections, Shortages, Failovers][..]),
            (Code::Busy, &[Shortages, Failovers]),
            (Code::NoSpace, &[Shortages]),
            (Code::SyncFailed, &[Failovers]),
            (Code::Closed, &[]),
            (Code::EvaluateFailed, &[]),
            (Code::OutcomeLost, &[]),
        ] {
            let mut scopes = vec![Elections, Shortages, Failovers];
            scopes.retain(|scope| scope.covers(&Error::rejected(code, "")));
            assert_eq!(scopes, covering, "{code}");
        }
    }

    #[test]
    fn after_an_unknown_outcome_a_call_is_never_rejected_and_repeated_only_if_that_is_safe() {
        for &code in Code::ALL {
            for scope in [Elections, Shortages, Failovers] {
                let (mut once, now) = begin(CallKind::Once, scope);
                let error = once.pause_after(now, Error::unknown(code, "")).unwrap_err();
                assert_eq!((error.code, error.outcome), (code, Outcome::Unknown));

                let (mut keyed, now) = begin(CallKind::Repeatable, scope);
                keyed.pause_after(now, Error::unknown(Code::Unreachable, "")).unwrap();
                let error = keyed.pause_after(now + TIMEOUT, Error::rejected(code, ""));
                assert_eq!(error.unwrap_err().outcome, Outcome::Unknown);

                let (mut read, now) = begin(CallKind::Read, scope);
                let error = read.pause_after(now + TIMEOUT, Error::unknown(code, ""));
                assert_eq!(error.unwrap_err().outcome, Outcome::Rejected);
            }
        }
    }

    #[test]
    fn an_attempt_that_times_out_is_the_last_only_if_it_had_all_the_time() {
        let timeout = || Error::rejected(Code::Timeout, "");
        let (mut attempts, now) = begin(CallKind::Once, Failovers);
        attempts.pause_after(now + TIMEOUT * 2 / 3, timeout()).unwrap();
        let answered_at = now + shortly_before(TIMEOUT) + FIRST_PAUSE;
        attempts.pause_after(answered_at, timeout()).unwrap_err();
    }
}
