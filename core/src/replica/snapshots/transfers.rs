//! The members that are being sent a snapshot, and the pauses between attempts.

use std::collections::{BTreeMap, BTreeSet};

use super::retry::RETRY_ELECTIONS;
use crate::replica::context::Context;
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::membership::Membership;
use crate::types::error::{Code, Error};
use crate::types::ids::RaftId;

/// A replica counts as unable to send its state after this many failures in a row, if they span an
/// election timeout. The first pauses are so short that a brief shortage would otherwise suffice.
const STREAM_FAILURES_MIN: u32 = 3;
#[derive(Default)]
pub struct TransferTracker {
    sending: BTreeSet<RaftId>,
    /// Without pauses, a member whose disk is full would be offered a snapshot at every heartbeat.
    delays: BTreeMap<RaftId, RetryDelay>,
    stream_failures: Option<StreamFailures>,
    /// When each member last had no room for the snapshot, and what it said.
    refusals: BTreeMap<RaftId, (Tick, Error)>,
}

#[derive(Default)]
struct RetryDelay {
    until: Tick,
    /// Its length, if it follows a failure; else 0.
    backoff_ticks: u64,
    /// The member has asked for the state since, and was referred to another.
    is_referred: bool,
}

/// The transfers that have failed on this node's side since it last sent its state.
struct StreamFailures {
    count: u32,
    first_at: Tick,
    last_at: Tick,
    warning: Option<Error>,
}

impl TransferTracker {
    pub fn recipients(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.sending.iter().copied()
    }

    pub fn is_idle(&self) -> bool {
        self.sending.is_empty() && self.stream_failures.is_none() && self.refusals.is_empty()
    }

    pub fn is_sending_to(&self, member: RaftId) -> bool {
        self.sending.contains(&member)
    }

    pub fn is_paused(&self, member: RaftId, now: Tick) -> bool {
        self.delays.get(&member).is_some_and(|delay| now < delay.until)
    }

    /// The members to which so many transfers in a row have failed that the pause is at its limit.
    pub fn failing_recipients(&self, clock: &Clock) -> Vec<RaftId> {
        let ticks_max = clock.elections(RETRY_ELECTIONS);
        let failing = self.delays.iter().filter(|(_, delay)| delay.backoff_ticks == ticks_max);
        failing.map(|(member, _)| *member).collect()
    }

    pub fn warning(&self) -> Option<&Error> {
        self.stream_failures.as_ref()?.warning.as_ref()
    }

    pub fn on_refused(&mut self, member: RaftId, error: Error, now: Tick) {
        self.refusals.insert(member, (now, error));
    }

    pub fn full_recipients(&self) -> impl Iterator<Item = (RaftId, &Error)> {
        self.refusals.iter().map(|(member, (_, error))| (*member, error))
    }

    /// Whether the last transfer to a member has failed. True once for each failure.
    pub fn take_failure(&mut self, member: RaftId) -> bool {
        let failed = self.delays.get_mut(&member).filter(|delay| delay.backoff_ticks > 0);
        failed.is_some_and(|delay| !std::mem::replace(&mut delay.is_referred, true))
    }

    pub fn begin(&mut self, member: RaftId) {
        self.sending.insert(member);
    }

    pub fn end<C>(
        &mut self,
        cx: &Context<C>,
        membership: &Membership,
        to: RaftId,
        succeeded: bool,
    ) {
        self.sending.remove(&to);
        self.delays.retain(|member, _| membership.get(*member).is_some());
        let clock = cx.clock;
        if !succeeded {
            let delay = self.delays.entry(to).or_default();
            let ticks_min = clock.heartbeat_ticks();
            let ticks_max = clock.elections(RETRY_ELECTIONS);
            let backoff_ticks = (2 * delay.backoff_ticks).clamp(ticks_min, ticks_max);
            *delay = RetryDelay {
                until: clock.now() + backoff_ticks,
                backoff_ticks,
                is_referred: false,
            };
            return;
        }
        self.delays.remove(&to);
        self.refusals.remove(&to);
        self.stream_failures = None;
        if cx.has_on_disk_machine() {
            // The member rejects entries until its replica has processed the snapshot. Those
            // rejections must not trigger another stream.
            self.delays.insert(
                to,
                RetryDelay { until: clock.now() + clock.elections(1), ..RetryDelay::default() },
            );
        }
    }

    pub fn on_stream_failed(&mut self, clock: &Clock, error: &Error) {
        let before = self.stream_failures.as_ref();
        let now = clock.now();
        let (count, first_at) =
            before.map_or((1, now), |it| (it.count.saturating_add(1), it.first_at));
        let message =
            format!("this node cannot send its state to a member that needs it: {}", error.message);
        let lasts = count >= STREAM_FAILURES_MIN && clock.has_lasted(first_at);
        let warning = lasts.then(|| Error::rejected(Code::SaveFailed, message));
        self.stream_failures = Some(StreamFailures { count, first_at, last_at: now, warning });
    }

    /// The state is sent only to a member that needs it. Once none does, no success could end the
    /// warning.
    pub fn expire_stream_failures(&mut self, clock: &Clock) {
        let is_old = |at| clock.since(at) > clock.elections(2 * RETRY_ELECTIONS);
        self.refusals.retain(|_, (at, _)| !is_old(*at));
        let has_expired = self.stream_failures.as_ref().is_some_and(|it| is_old(it.last_at));
        if has_expired && self.sending.is_empty() {
            self.stream_failures = None;
            // After long pauses, new failures would take long to raise the warning.
            self.delays.retain(|_, delay| clock.now() < delay.until);
        }
    }
}
