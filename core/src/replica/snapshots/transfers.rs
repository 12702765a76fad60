//! The members that are being sent a snapshot, and the pauses between attempts.

use std::collections::{BTreeMap, BTreeSet};

use super::RETRY_ELECTIONS;
use crate::replica::context::Context;
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::event::StreamWait;
use crate::replica::data::membership::Membership;
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, RaftId, Term};

/// A replica counts as unable to send its state after this many failures in a row, if they span an
/// election timeout. The first pauses are so short that a brief shortage would otherwise suffice.
const STREAM_FAILURES_MIN: u32 = 3;
/// A slow state machine cannot be told from one that hangs. So each time that a wait has cost the
/// leadership, the next one may be this many times as long. Then any save with bounded pauses
/// finishes, and any that hangs is given up.
const WAIT_BACKOFF: u32 = 4;

#[derive(Default)]
pub struct Transfers {
    sending: BTreeSet<RaftId>,
    /// Without pauses, a member whose disk is full would be offered a snapshot at every heartbeat.
    pauses: BTreeMap<RaftId, Pause>,
    stream_failures: Option<StreamFailures>,
    waits: BTreeMap<RaftId, Wait>,
    stall: Option<Stall>,
}

/// The last report that the transfer to a member waits for this node.
struct Wait {
    error: Error,
    at: Tick,
    is_failure: bool,
}

/// How often a waiting transfer has held up the group at one commit index, counted once for each
/// term in which this replica led.
#[derive(Clone, Copy)]
struct Stall {
    commit_index: Index,
    last_term: Term,
    count: u32,
}

#[derive(Default)]
struct Pause {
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
    last: Failure,
    warning: Option<Error>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    Error,
    /// The transfer waits for this node, and may still succeed.
    Wait,
}

impl Transfers {
    pub fn recipients(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.sending.iter().copied()
    }

    pub fn is_idle(&self) -> bool {
        self.sending.is_empty() && self.stream_failures.is_none()
    }

    pub fn is_sending_to(&self, member: RaftId) -> bool {
        self.sending.contains(&member)
    }

    pub fn is_paused(&self, member: RaftId, now: Tick) -> bool {
        self.pauses.get(&member).is_some_and(|pause| now < pause.until)
    }

    pub fn warning(&self) -> Option<&Error> {
        self.stream_failures.as_ref()?.warning.as_ref()
    }

    /// What a transfer is waiting for on this node, if it has done so for long.
    pub fn wait(&self, clock: &Clock) -> Option<&Error> {
        self.waits.values().find(|wait| !clock.has_lasted(wait.at)).map(|wait| &wait.error)
    }

    /// Whether the transfer to a member waits for this node, and counts as failed.
    pub fn hangs(&self, clock: &Clock, member: RaftId) -> bool {
        self.waits.get(&member).is_some_and(|wait| wait.is_failure && !clock.has_lasted(wait.at))
    }

    /// `stall` is the commit index and the term, if this replica leads and commits nothing. A wait
    /// that counts as a failure keeps doing so until it ends, also after a handover.
    pub fn on_wait(&mut self, clock: &Clock, wait: StreamWait, stall: Option<(Index, Term)>) {
        let counts = stall.is_some_and(|stall| self.exceeds_limit(stall, wait.multiple));
        if counts || wait.is_late || self.warning().is_some() {
            self.on_stream_failed(clock, &wait.error, Failure::Wait);
        }
        let is_failure = counts || wait.is_late || self.hangs(clock, wait.to);
        self.waits.insert(wait.to, Wait { error: wait.error, at: clock.now(), is_failure });
    }

    fn exceeds_limit(&mut self, (commit_index, term): (Index, Term), multiple: u32) -> bool {
        let same = self.stall.filter(|stall| stall.commit_index == commit_index);
        let earlier = same.map_or(0, |stall| stall.count - u32::from(stall.last_term == term));
        let exceeds = multiple >= WAIT_BACKOFF.saturating_pow(earlier);
        if exceeds {
            self.stall = Some(Stall { commit_index, last_term: term, count: earlier + 1 });
        }
        exceeds
    }

    /// Whether the last transfer to a member has failed. True once for each failure.
    pub fn take_failure(&mut self, member: RaftId) -> bool {
        let failed = self.pauses.get_mut(&member).filter(|pause| pause.backoff_ticks > 0);
        failed.is_some_and(|pause| !std::mem::replace(&mut pause.is_referred, true))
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
        self.waits.remove(&to);
        self.pauses.retain(|member, _| membership.get(*member).is_some());
        let clock = cx.clock;
        if !succeeded {
            let pause = self.pauses.entry(to).or_default();
            let (ticks_min, ticks_max) =
                (clock.heartbeat_ticks(), clock.elections(RETRY_ELECTIONS));
            let backoff_ticks = (2 * pause.backoff_ticks).clamp(ticks_min, ticks_max);
            *pause =
                Pause { until: clock.now() + backoff_ticks, backoff_ticks, is_referred: false };
            return;
        }
        self.pauses.remove(&to);
        // A member drops the snapshot of a former leader. If that were healthy at once, it would
        // get the leadership back just before its successor has finished.
        self.stream_failures.take_if(|failures| failures.last == Failure::Error);
        if cx.has_on_disk_machine() {
            // The member rejects entries until its replica has processed the snapshot. Those
            // rejections must not trigger another stream.
            self.pauses
                .insert(to, Pause { until: clock.now() + clock.elections(1), ..Pause::default() });
        }
    }

    pub fn on_stream_failed(&mut self, clock: &Clock, error: &Error, last: Failure) {
        let (before, now) = (self.stream_failures.as_ref(), clock.now());
        let (count, first_at) =
            before.map_or((1, now), |it| (it.count.saturating_add(1), it.first_at));
        let message =
            format!("this node cannot send its state to a member that needs it: {}", error.message);
        let lasts = count >= STREAM_FAILURES_MIN && clock.has_lasted(first_at);
        let warning = lasts.then(|| Error::rejected(Code::SaveFailed, message));
        self.stream_failures =
            Some(StreamFailures { count, first_at, last_at: now, last, warning });
    }

    /// The state is sent only to a member that needs it. Once none does, no success could end the
    /// warning. That of a wait ends with the wait, if this replica still `leads`.
    pub fn expire_stream_failures(&mut self, clock: &Clock, leads: bool) {
        let is_old = |at| clock.since(at) > clock.elections(2 * RETRY_ELECTIONS);
        let expired = self.stream_failures.take_if(|failures| {
            self.sending.is_empty() && is_old(failures.last_at)
                || leads && failures.last == Failure::Wait && clock.has_lasted(failures.last_at)
        });
        // After long pauses, new failures would take many election timeouts to raise the warning.
        if expired.is_some_and(|failures| failures.last == Failure::Error) {
            self.pauses.retain(|_, pause| clock.now() < pause.until);
        }
    }
}
