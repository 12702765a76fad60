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
            && left < now.saturating_duration_since(self.begun);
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
