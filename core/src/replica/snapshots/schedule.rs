//! When a snapshot is taken, and the calls that wait for one.
//!
//! Every trigger is measured from the last snapshot that has succeeded, and survives a restart. A
//! limit that is at its default waits until the log is about as large as that snapshot, so that
//! snapshots cost in proportion to the log.

use std::ops::Range;

use super::log_size::LogSize;
use super::retry::{RETRY_ELECTIONS, is_recent};
use crate::log::LogAdmission;
use crate::machine::MachineKind;
use crate::options::{SNAPSHOT_ENTRIES_DEFAULT, SNAPSHOT_LOG_BYTES_DEFAULT};
use crate::replica::context::Context;
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::effect::MachineWork;
use crate::replica::data::meta::snapshot_id;
use crate::replica::data::snapshot::{SnapshotMeta, SnapshotTaken};
use crate::replica::data::stored_keys::SnapshotKeys;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, Uuid};
use crate::types::message::Completion;
use crate::types::problem::ProblemKind;

/// The least log for which a snapshot is taken at once because a large entry was refused.
const WORTHWHILE_BYTES: u64 = 1 << 20;

pub struct SnapshotSchedule<C> {
    /// The number of the next snapshot. Its id also contains the raft id and the boot counter.
    next_sequence: u64,
    taking: Option<Box<RunningSnapshot<C>>>,
    /// Calls for the next snapshot, and for how many ticks that could not begin.
    calls: Vec<C>,
    waited_ticks: u64,
    /// The index of the last snapshot, and when that is `snapshot_interval_ms` old.
    last_index: Index,
    expires_at: Tick,
    /// The size of the last snapshot; 0 if there is none.
    last_bytes: u64,
    /// A snapshot at this index or later is needed.
    wanted: Option<Index>,
    /// The node's budget needs the log that no snapshot covers.
    is_due_for_budget: bool,
    /// The store holds a state that an on-disk state machine has taken over. A snapshot with only
    /// metadata replaces it, which frees the space.
    has_redundant_state: bool,
    /// The last snapshot is damaged or gone. Only a save that begins afterwards replaces it, since
    /// the same cause may have hit one that is under way, or one that is being restored.
    is_lost: bool,
    /// Why the last snapshot that was due has failed. It is repeated until it succeeds.
    failure: Option<Error>,
    /// After a failure, no snapshot is due before this tick.
    retry_at: Tick,
    /// An in-memory state machine is blocked while it is saved. No routine snapshot is due in this
    /// period, so that saving takes at most a tenth of the time, if the log allows.
    cooldown: Range<Tick>,
    /// The entries that were applied in that period.
    cooldown_entries: u64,
    /// When the last attempt ended.
    ended_at: Option<Tick>,
}

/// How long a snapshot can be put off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotNeed {
    /// It may wait for a successor.
    Routine,
    /// It was requested, or the log is full, twice as long as the options allow, or over the budget
    /// of a short disk. It waits only for a leadership transfer.
    Pressing,
    /// A member needs it from this replica, or the store does.
    Immediate,
}

/// The snapshot that is being taken.
struct RunningSnapshot<C> {
    meta: SnapshotMeta,
    calls: Vec<C>,
    begun_at: Tick,
    /// When it began, or its job last made progress. It has no job while it waits for `apply`,
    /// `prepare_snapshot` or `sync`, so the limit is applied here.
    moved_at: Tick,
    /// It has been stuck for `snapshot_transfer_timeout_ms`.
    warning: Option<Error>,
    /// It was due, and not only requested.
    was_due: bool,
    /// The need that it is to satisfy, which remains if it fails.
    wanted: Option<Index>,
    /// The previous snapshot was found damaged meanwhile, which may be why this one fails.
    has_met_damage: bool,
    /// A restore has cancelled it.
    is_overtaken: bool,
}

pub enum SnapshotOutcome {
    Saved(SnapshotMeta),
    Failed,
}

impl<C> SnapshotSchedule<C> {
    pub fn new(first_sequence: u64) -> SnapshotSchedule<C> {
        SnapshotSchedule {
            next_sequence: first_sequence,
            taking: None,
            calls: Vec::new(),
            waited_ticks: 0,
            last_index: 0,
            expires_at: 0,
            last_bytes: 0,
            wanted: None,
            is_due_for_budget: false,
            has_redundant_state: false,
            is_lost: false,
            failure: None,
            retry_at: 0,
            cooldown: 0..0,
            cooldown_entries: 0,
            ended_at: None,
        }
    }

    /// The replica starts, and its last snapshot is at `index` or later. If the age of that is
    /// unknown, or the system's clock was set back, it counts as old.
    pub fn start(&mut self, cx: &Context<C>, index: Index) {
        let taken_at = cx.meta.snapshot_unix_seconds;
        let age_ms = match unix_seconds(cx).checked_sub(taken_at) {
            Some(age_seconds) if taken_at > 0 => age_seconds.saturating_mul(1000),
            _ => u64::MAX,
        };
        let remaining_ms = cx.options.group.snapshot_interval_ms.saturating_sub(age_ms);
        self.last_index = index;
        self.expires_at = cx.now() + cx.clock.ticks(remaining_ms);
    }

    /// A snapshot at `index` was taken or installed just now.
    pub fn restart_from(&mut self, cx: &mut Context<C>, index: Index) {
        let interval_ms = cx.options.group.snapshot_interval_ms;
        self.last_index = index;
        self.expires_at = cx.now() + cx.clock.ticks(interval_ms);
        self.is_due_for_budget = false;
        if interval_ms > 0 {
            cx.meta.snapshot_unix_seconds = unix_seconds(cx);
            cx.record_meta();
        }
    }

    pub fn last_index(&self) -> Index {
        self.last_index
    }

    pub fn set_last_index(&mut self, index: Index) {
        self.last_index = index;
    }

    pub fn set_last_bytes(&mut self, bytes: u64) {
        self.last_bytes = bytes;
    }

    /// The log that is worth another snapshot. It stays below the node's budget, which would make
    /// all voters save at the same entry.
    fn proportional_bytes(&self, cx: &Context<C>) -> u64 {
        if cx.outbox.space().is_low {
            return 0;
        }
        self.last_bytes.min(cx.options.log_bytes_max.saturating_add(self.last_bytes / 2))
    }

    /// The size of the log at which a snapshot is due; 0 if there is none.
    pub fn log_bytes_limit(&self, cx: &Context<C>) -> u64 {
        if cx.options.group.snapshot_log_bytes == SNAPSHOT_LOG_BYTES_DEFAULT {
            return cx.snapshot_log_bytes().max(self.proportional_bytes(cx));
        }
        cx.snapshot_log_bytes()
    }

    pub fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    pub fn failure(&self) -> Option<&Error> {
        self.taking.as_ref().and_then(|taking| taking.warning.as_ref()).or(self.failure.as_ref())
    }

    pub fn is_taking(&self) -> bool {
        self.taking.is_some()
    }

    pub fn on_observed(&mut self, clock: &Clock, idle_ms: u64) {
        if let Some(taking) = &mut self.taking {
            // It never moves back, so the time for which the process was paused does not count.
            let moved_at = clock.now().saturating_sub(idle_ms / clock.milliseconds(1));
            taking.moved_at = taking.moved_at.max(moved_at);
        }
    }

    /// A save that hangs cannot be interrupted, but it is reported, and its callers wait no longer.
    /// Called at every tick.
    pub fn check_progress(&mut self, cx: &mut Context<C>, applied: Index) {
        let Some(taking) = &mut self.taking else { return };
        let stuck_ms = cx.clock.milliseconds(cx.clock.since(taking.moved_at));
        if stuck_ms < cx.options.group.snapshot_transfer_timeout_ms {
            taking.warning = None;
            return;
        }
        let mut message =
            format!("the save of a snapshot has made no progress for {} s", stuck_ms / 1000);
        if applied < taking.meta.index {
            message.push_str(", because earlier entries are not applied yet");
        }
        if taking.warning.is_none() {
            tracing::warn!(group = cx.group_id(), "{message}");
        }
        for call in taking.calls.drain(..).chain(self.calls.drain(..)) {
            cx.outbox.fail(call, Error::unknown(Code::Timeout, message.clone()));
        }
        taking.warning = Some(Error::rejected(Code::Timeout, message));
    }

    /// The index of the snapshot that is being taken.
    pub fn taking_index(&self) -> Option<Index> {
        self.taking.as_ref().map(|taking| taking.meta.index)
    }

    /// The same, unless it has made no progress of late.
    pub fn progressing_index(&self, cx: &Context<C>) -> Option<Index> {
        let taking = self.taking.as_ref().filter(|taking| is_recent(&cx.clock, taking.moved_at));
        taking.map(|taking| taking.meta.index)
    }

    pub fn is_requested(&self) -> bool {
        !self.calls.is_empty()
    }

    pub fn is_backing_off(&self, now: Tick) -> bool {
        now < self.retry_at
    }

    pub fn request(&mut self, call: C) {
        self.calls.push(call);
    }

    pub fn want(&mut self, index: Option<Index>) {
        self.wanted = self.wanted.max(index);
    }

    /// The node's budget makes a snapshot due. On a full disk, nothing else does.
    pub fn make_due(&mut self) {
        self.is_due_for_budget = true;
    }

    pub fn is_due_for_budget(&self) -> bool {
        self.is_due_for_budget
    }

    /// Whether that would lead to another snapshot, which is worth taking for `bytes` of log.
    pub fn may_be_made_due(&self, cx: &Context<C>, bytes: u64) -> bool {
        let group = &cx.options.group;
        let space = cx.outbox.space();
        let limits = [group.snapshot_entries, cx.snapshot_log_bytes(), group.snapshot_interval_ms];
        let is_automatic = limits.iter().any(|limit| *limit > 0);
        // While only large entries are refused, a snapshot after each small one would free nothing.
        let is_worthwhile = !space.is_full()
            || space.admission == LogAdmission::Full
            || bytes >= WORTHWHILE_BYTES
            || self.ended_at.is_none_or(|at| !is_recent(&cx.clock, at));
        let is_under_way =
            self.is_due_for_budget || self.is_taking() || self.is_backing_off(cx.now());
        is_automatic && is_worthwhile && !is_under_way
    }

    /// The store has a snapshot at `index`, so no earlier one is wanted any more.
    pub fn satisfy(&mut self, index: Index) {
        self.wanted.take_if(|wanted| *wanted <= index);
    }

    /// The state may exist only in memory now, so the next snapshot does not wait for the backoff.
    pub fn replace_damaged(&mut self) {
        self.want(Some(1));
        self.retry_at = 0;
        if let Some(taking) = &mut self.taking {
            taking.has_met_damage = true;
        }
    }

    pub fn on_overtaken(&mut self) {
        if let Some(taking) = &mut self.taking {
            taking.is_overtaken = true;
        }
    }

    pub fn on_lost(&mut self, cx: &Context<C>) {
        if !std::mem::replace(&mut self.is_lost, true) {
            tracing::warn!(group = cx.group_id(), "{}", ProblemKind::SnapshotLost.with(""));
        }
    }

    pub fn is_lost(&self) -> bool {
        self.is_lost
    }

    pub fn replace_stored_state(&mut self) {
        self.has_redundant_state = true;
    }

    pub fn next_id(&mut self, cx: &Context<C>) -> Uuid {
        self.next_sequence += 1;
        snapshot_id(
            cx.meta.formation,
            cx.raft_id(),
            cx.options.boot_counter,
            self.next_sequence - 1,
        )
    }

    /// The need for a snapshot at `index`, apart from requests. A voter with long pauses has a
    /// `stagger_percent` of its own, by which its log counts as longer, so that the voters do not
    /// all save at the same entry.
    pub fn need(
        &mut self,
        cx: &Context<C>,
        size: &LogSize,
        index: Index,
        stagger_percent: Option<u64>,
    ) -> Option<SnapshotNeed> {
        if self.is_backing_off(cx.now()) {
            return None;
        }
        if self.is_lost
            || self.has_redundant_state
            || self.wanted.is_some_and(|wanted| wanted <= index)
        {
            return Some(SnapshotNeed::Immediate);
        }
        // Snapshots that a full disk has room for one by one would all fail together.
        let space = cx.outbox.space();
        if space.is_full() && !self.is_due_for_budget {
            return None;
        }
        let entries = index.saturating_sub(self.last_index);
        let repeat = self.failure.as_ref().map(|_| SnapshotNeed::Routine);
        if entries == 0 {
            return repeat;
        }
        let group = &cx.options.group;
        let bytes = size.bytes_between(self.last_index, index);
        let reaches = |limit: u64, value: u64| limit > 0 && value >= limit;
        let bytes_limit = self.log_bytes_limit(cx);
        if self.is_due_for_budget && (space.is_low || space.is_full())
            || reaches(bytes_limit, bytes / 2)
        {
            return Some(SnapshotNeed::Pressing);
        }
        let staggered = |value: u64| value + value * stagger_percent.unwrap_or(0) / 100;
        let has_many_bytes = reaches(bytes_limit, staggered(bytes));
        // Voters that rested until the need is pressing would all save at once.
        if has_many_bytes && stagger_percent.is_some() {
            self.cooldown.end = self.cooldown.end.min(cx.now());
        }
        if self.cooldown.contains(&cx.now()) && repeat.is_none() && !self.is_due_for_budget {
            self.cooldown_entries = entries;
            return None;
        }
        let has_many_entries = |entries: u64, bytes: u64| {
            let waits = group.snapshot_entries == SNAPSHOT_ENTRIES_DEFAULT
                && bytes < self.proportional_bytes(cx);
            reaches(group.snapshot_entries, entries) && !waits
        };
        // A small snapshot may be less than the distance between two marks.
        let estimate = size.estimate_between(self.last_index, index);
        if has_many_entries(entries / 2, estimate / 2) && entries / 2 >= self.cooldown_entries {
            return Some(SnapshotNeed::Pressing);
        }
        let is_due = has_many_bytes
            || self.is_due_for_budget
            || has_many_entries(staggered(entries), staggered(estimate))
            || group.snapshot_interval_ms > 0 && cx.now() >= self.expires_at;
        is_due.then_some(SnapshotNeed::Routine).or(repeat)
    }

    pub fn is_idle(&self, now: Tick) -> bool {
        self.taking.is_none()
            && self.calls.is_empty()
            && self.wanted.is_none()
            && !self.has_redundant_state
            && !self.is_backing_off(now)
    }

    /// When `need` may change, although the log still ends at `index`.
    pub fn next_timer(&self, cx: &Context<C>, index: Index) -> Option<Tick> {
        if index <= self.last_index {
            return None;
        }
        let expires_at = (cx.options.group.snapshot_interval_ms > 0).then_some(self.expires_at);
        let rest_end = self.cooldown.contains(&cx.now()).then_some(self.cooldown.end);
        rest_end.or(expires_at)
    }

    pub fn begin(
        &mut self,
        cx: &mut Context<C>,
        meta: SnapshotMeta,
        keys: SnapshotKeys,
        was_due: bool,
    ) {
        assert!(self.taking.is_none(), "one snapshot is taken at a time");
        let SnapshotMeta { snapshot, index, term, membership } = meta.clone();
        cx.outbox.submit(MachineWork::TakeSnapshot { snapshot, index, term, membership, keys });
        let calls = std::mem::take(&mut self.calls);
        let wanted = self.wanted.take();
        self.is_due_for_budget = false;
        self.taking = Some(Box::new(RunningSnapshot {
            meta,
            calls,
            begun_at: cx.now(),
            moved_at: cx.now(),
            warning: None,
            was_due,
            wanted,
            has_met_damage: false,
            is_overtaken: false,
        }));
    }

    /// Completes the calls for the snapshot that was being taken.
    pub fn finish(
        &mut self,
        cx: &mut Context<C>,
        result: Result<SnapshotTaken>,
    ) -> Option<SnapshotOutcome> {
        let taking = *self.taking.take()?;
        // Nothing has gone wrong, and its calls get a snapshot of the restored state.
        if taking.is_overtaken && result.is_err() {
            self.calls.extend(taking.calls);
            self.want(taking.wanted);
            return None;
        }
        let RunningSnapshot { meta, calls, begun_at, was_due, wanted, has_met_damage, .. } = taking;
        let group = cx.group_id();
        let now = cx.now();
        let duration_ticks = cx.clock.since(begun_at);
        self.ended_at = Some(now);
        if cx.options.machine_kind == MachineKind::InMemory {
            self.cooldown = now..now + 9 * duration_ticks;
            self.cooldown_entries = 0;
        }
        let completion =
            |taken: SnapshotTaken| Completion { index: taken.index, ..Completion::default() };
        for call in calls {
            cx.outbox.complete(call, result.clone().map(completion));
        }
        let error = match result {
            Ok(taken) => {
                self.last_bytes = taken.bytes;
                if self.failure.take().is_some() {
                    tracing::info!(group, "snapshots succeed again");
                }
                if !has_met_damage && std::mem::take(&mut self.is_lost) {
                    tracing::info!(group, "the lost snapshot has been replaced");
                }
                cx.outbox.emit(GroupEvent::SnapshotTaken { index: meta.index, bytes: taken.bytes });
                return Some(SnapshotOutcome::Saved(meta));
            }
            Err(error) => error,
        };
        if self.failure.as_ref().is_none_or(|last| last.code != error.code) {
            tracing::warn!(group, "a snapshot could not be taken: {error}");
        }
        self.want(wanted);
        // The first replacement of a lost snapshot may find further damage, which the next repairs.
        let has_met_damage =
            has_met_damage || self.is_lost && self.failure.is_none() && error.code == Code::Busy;
        if was_due || wanted.is_some() {
            let message = format!("the log is not compacted: {}", error.message);
            self.failure = Some(Error::rejected(error.code, message));
        }
        // An in-memory state machine must not spend most of its time on attempts that fail late.
        if !has_met_damage {
            self.retry_at = now + cx.clock.elections(RETRY_ELECTIONS).max(duration_ticks);
        }
        Some(SnapshotOutcome::Failed)
    }

    /// The snapshot at `index` has become the newest one.
    pub fn on_adopted(&mut self, cx: &mut Context<C>, index: Index) {
        self.has_redundant_state = false;
        self.restart_from(cx, index);
    }

    /// Time does not count while a snapshot is saved or restored, which has limits of its own.
    pub fn take_expired_calls(&mut self, cx: &Context<C>, is_restoring: bool) -> Vec<C> {
        let waits = self.is_requested() && !self.is_taking() && !is_restoring;
        self.waited_ticks = if waits { self.waited_ticks + 1 } else { 0 };
        let waited_ms = cx.clock.milliseconds(self.waited_ticks);
        if !waits || waited_ms < cx.options.group.proposal_timeout_ms {
            return Vec::new();
        }
        self.waited_ticks = 0;
        std::mem::take(&mut self.calls)
    }

    pub fn take_calls(&mut self) -> Vec<C> {
        let running = self.taking.iter_mut().flat_map(|taking| taking.calls.drain(..));
        running.chain(self.calls.drain(..)).collect()
    }
}

/// The Unix time; 0 if it is unknown. It is early if ticks were missed.
fn unix_seconds<C>(cx: &Context<C>) -> u64 {
    match cx.options.unix_seconds {
        0 => 0,
        opened_at => opened_at + cx.clock.milliseconds(cx.now()) / 1000,
    }
}
