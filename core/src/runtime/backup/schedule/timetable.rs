//! When the jobs of one group are due, and what its status says of them. It has no clock: times are
//! milliseconds since the node was opened, and negative if they precede that.

use std::time::Duration;

use crate::runtime::calls::group_handle::{BackupProgress, BackupReport};
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, Term};
use crate::types::problem::ProblemKind;

/// The delay of a retry, unless the interval is shorter.
const RETRY_MS: i64 = 10_000;
/// For a full backup that delay doubles, because each attempt may take a snapshot. It grows to the
/// interval, or to this if that is longer.
const LAST_RETRY_MS_MIN: i64 = 60_000;
/// This many failures in a row make the group unhealthy.
const LASTING_FAILURES: u32 = 3;
/// A backup is overdue after two intervals and this.
const GRACE_MS: i64 = 10_000;
/// The archive of a group without news is looked at after this many intervals.
const IDLE_INTERVALS: i64 = 60;
/// A look pauses for an interval for each of this many names that the last one has listed, and for
/// at most a day of default intervals. A leader that adds backups pauses `IDLE_INTERVALS` at most.
const NAMES_PER_INTERVAL: usize = 16;
const PAUSE_INTERVALS_MAX: usize = 1440;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum JobKind {
    /// The leader adds entries to its chains: see `increments.rs`.
    Increment,
    /// The leader begins a chain.
    Full,
    /// Any member lists the group's backups. The leader also verifies and expires them.
    Look,
}

/// The newest backup that a job has found.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sighting {
    /// 0 if there is none.
    pub(super) index: Index,
    /// `None` if that is unknown, or its date cannot be right.
    pub(super) made_at_ms: Option<i64>,
    /// The applied index, if the backup has all changes up to there.
    pub(super) covered_index: Option<Index>,
}

#[derive(Default)]
struct Attempts {
    due_ms: i64,
    /// How many in a row have failed, and why the last one has.
    failures: u32,
    failure: Option<Error>,
}

#[derive(Default)]
pub(super) struct Timetable {
    interval_ms: i64,
    progress: BackupProgress,
    /// When the replica first had a state.
    started_at_ms: Option<i64>,
    /// Whether an increment job has ended in this term of leadership.
    keeps_track: bool,
    index: Index,
    /// The backup has all changes up to this index, and had the current state at this time.
    covered_index: Index,
    current_at_ms: i64,
    /// When the archive was first and last looked at, successfully or not.
    observed_ms: Option<(i64, i64)>,
    /// The replica as it was when the last job of each kind began.
    seen: [BackupProgress; 3],
    attempts: [Attempts; 3],
    looked_at_ms: Option<i64>,
    /// The pause that the size of that look's listing asks for, in intervals.
    pause_intervals: i64,
    /// The detail of [`ProblemKind::BackupAhead`].
    ahead: Option<String>,
}

impl Timetable {
    pub(super) fn new(interval_ms: u64) -> Timetable {
        Timetable { interval_ms: interval_ms as i64, ..Timetable::default() }
    }

    /// The term in which this replica leads.
    pub(super) fn term(&self) -> Option<Term> {
        Some(self.progress.leading_term).filter(|term| *term != 0)
    }

    pub(super) fn keeps_track(&self) -> bool {
        self.keeps_track
    }

    /// Takes the replica's status. Elections reset neither the age nor a backoff.
    pub(super) fn observe(&mut self, progress: BackupProgress, now_ms: i64) {
        if self.started_at_ms.is_none() {
            self.started_at_ms = Some(now_ms);
            self.current_at_ms = now_ms;
        }
        self.keeps_track &= progress.leading_term == self.progress.leading_term;
        self.progress = progress;
        if self.term().is_none() {
            self.attempts[JobKind::Increment as usize] = Attempts::default();
        }
        if self.keeps_track {
            self.note_observation(now_ms);
        }
        if progress.applied_index <= self.covered_index {
            self.current_at_ms = now_ms;
        }
    }

    fn note_observation(&mut self, now_ms: i64) {
        self.observed_ms = Some((self.observed_ms.map_or(now_ms, |(first, _)| first), now_ms));
    }

    /// When the leader should add the entries that its chains lack. That is at once after a
    /// snapshot, since they keep the log from being compacted.
    pub(super) fn increment_due_ms(&self) -> Option<i64> {
        let Attempts { due_ms, failures, .. } = self.attempts[JobKind::Increment as usize];
        let seen = self.seen[JobKind::Increment as usize];
        let has_snapshot = self.progress.snapshot_index > seen.snapshot_index && failures == 0;
        let lacks_entries = self.progress.applied_index > self.covered_index;
        lacks_entries.then_some(if has_snapshot { i64::MIN } else { due_ms })
    }

    /// When the next attempt of a kind may follow a failed one.
    pub(super) fn retry_ms(&self, kind: JobKind) -> i64 {
        let attempts = &self.attempts[kind as usize];
        if attempts.failures > 0 { attempts.due_ms } else { i64::MIN }
    }

    /// Full backups are an interval apart.
    pub(super) fn full_due_ms(&self) -> i64 {
        self.attempts[JobKind::Full as usize].due_ms
    }

    pub(super) fn look_due_ms(&self) -> i64 {
        let seen = self.seen[JobKind::Look as usize];
        let applied_index = self.progress.applied_index;
        let Some(looked_at_ms) = self.looked_at_ms else { return i64::MIN };
        let has_snapshot = self.progress.snapshot_index > seen.snapshot_index;
        let failures = self.attempts[JobKind::Look as usize].failures;
        let retry_ms = self.interval_ms.min(RETRY_MS);
        let pause_ms = self.pause_intervals.max(1) * self.interval_ms;
        let idle_ms = IDLE_INTERVALS * self.interval_ms;
        let has_news = applied_index > self.covered_index.min(seen.applied_index);
        let delay_ms = if failures > 0 && self.pause_intervals > 0 {
            (retry_ms << (failures / LASTING_FAILURES).min(32)).min(pause_ms)
        } else if failures > 0 || self.ahead.is_some() {
            retry_ms
        } else if has_snapshot && self.term().is_none() {
            0
        } else if !has_news {
            pause_ms.max(idle_ms)
        } else if self.term().is_some() {
            pause_ms.min(idle_ms)
        } else if self.is_overdue(None) {
            self.interval_ms
        } else {
            pause_ms
        };
        looked_at_ms + delay_ms
    }

    pub(super) fn on_listed(&mut self, name_count: usize) {
        self.pause_intervals = (name_count / NAMES_PER_INTERVAL).min(PAUSE_INTERVALS_MAX) as i64;
    }

    /// The backups are known to have all changes up to this index.
    pub(super) fn covered_index(&self) -> Index {
        self.covered_index
    }

    pub(super) fn look_soon(&mut self) {
        self.looked_at_ms = None;
    }

    pub(super) fn on_begun(&mut self, kind: JobKind, now_ms: i64) {
        self.seen[kind as usize] = self.progress;
        if kind == JobKind::Look {
            self.looked_at_ms = Some(now_ms);
            self.pause_intervals = 0;
        }
    }

    /// A job that began at `begun_ms` has found the newest backup.
    pub(super) fn on_sighting(&mut self, sighting: Sighting, begun_ms: i64) {
        if sighting.covered_index.is_some() {
            self.current_at_ms = self.current_at_ms.max(begun_ms);
        } else if self.index == 0 && self.observed_ms.is_none() {
            self.current_at_ms = sighting.made_at_ms.unwrap_or(self.current_at_ms);
        } else if sighting.index > self.index {
            // Its date may be old because the group was idle since, or by another clock.
            let made_at_ms = sighting.made_at_ms.unwrap_or(i64::MIN);
            self.current_at_ms =
                self.current_at_ms.max(made_at_ms).max(begun_ms - self.interval_ms);
        }
        self.index = sighting.index;
        self.covered_index = sighting.covered_index.unwrap_or(sighting.index);
    }

    pub(super) fn set_ahead(&mut self, detail: Option<String>) {
        self.ahead = detail;
    }

    /// `done_at_ms` is when the job began, if it has done what is due once in an interval.
    pub(super) fn on_ended(
        &mut self,
        kind: JobKind,
        failure: Option<Error>,
        done_at_ms: Option<i64>,
        now_ms: i64,
    ) {
        if kind == JobKind::Increment
            && self.seen[kind as usize].leading_term != self.progress.leading_term
        {
            return;
        }
        self.note_observation(now_ms);
        let attempts = &mut self.attempts[kind as usize];
        let retry_ms = self.interval_ms.min(RETRY_MS);
        attempts.due_ms = match (&failure, kind) {
            (None, _) if self.keeps_track && done_at_ms.is_none() => attempts.due_ms,
            (None, _) => done_at_ms.unwrap_or(self.current_at_ms) + self.interval_ms,
            (Some(_), JobKind::Full) => {
                let delay_ms = retry_ms << attempts.failures.min(32);
                now_ms + delay_ms.min(self.interval_ms.max(LAST_RETRY_MS_MIN))
            }
            (Some(_), _) => now_ms + retry_ms,
        };
        attempts.failures = failure.as_ref().map_or(0, |_| attempts.failures.saturating_add(1));
        attempts.failure = failure;
        self.keeps_track |= kind == JobKind::Increment;
    }

    /// No full backup is needed any more, so the last failure of one no longer counts.
    pub(super) fn forget_full_failures(&mut self) {
        let attempts = &mut self.attempts[JobKind::Full as usize];
        attempts.failures = 0;
        attempts.failure = None;
    }

    /// Up to the last look, or to `now_ms` if it is given.
    fn age_ms(&self, now_ms: Option<i64>) -> i64 {
        let at_ms = now_ms.or(self.observed_ms.map(|(_, last)| last));
        at_ms.map_or(0, |at_ms| (at_ms - self.current_at_ms).max(0))
    }

    /// An old backup alone proves nothing after a start: the state may just have changed.
    fn is_overdue(&self, now_ms: Option<i64>) -> bool {
        let watched_ms = self.observed_ms.map_or(0, |(first, last)| now_ms.unwrap_or(last) - first);
        self.age_ms(now_ms).min(watched_ms) > 2 * self.interval_ms + GRACE_MS
    }

    /// `hang` is the method of the archive that hangs, and for how long.
    pub(super) fn report(&self, now_ms: i64, hang: Option<(&str, Duration)>) -> BackupReport {
        let until_ms = hang.map(|_| now_ms);
        let age_ms = self.age_ms(until_ms);
        let counted = if self.term().is_some() { 0 } else { JobKind::Look as usize };
        let worst = self.attempts[counted..].iter().rev().max_by_key(|attempts| attempts.failures);
        let (failure, is_lasting) = match (hang, worst) {
            (Some((method, idle)), _) if age_ms > 2 * self.interval_ms => {
                let seconds = idle.as_secs();
                let message = format!(
                    "the backup to `backup_to` is overdue: `{method}` has not returned for {seconds} s"
                );
                (Some(Error::rejected(Code::Timeout, message)), true)
            }
            (_, Some(Attempts { failures, failure: Some(error), .. })) => {
                let what = if self.term().is_some() { "the backup to" } else { "a look at" };
                let message =
                    format!("{what} `backup_to` has failed, and is retried: {}", error.message);
                (Some(Error { message, ..error.clone() }), *failures >= LASTING_FAILURES)
            }
            _ => (None, false),
        };
        let mut problems = Vec::new();
        if let (Some(failure), true) = (&failure, is_lasting) {
            problems.push((ProblemKind::BackupsFail, failure.message.clone()));
        } else if self.is_overdue(until_ms) {
            let detail = match self.index {
                0 => "it has none".to_string(),
                index => format!("its newest ends at index {index}"),
            };
            problems.push((ProblemKind::BackupOverdue, detail));
        }
        problems.extend(self.ahead.clone().map(|detail| (ProblemKind::BackupAhead, detail)));
        BackupReport { index: self.index, age_ms: age_ms as u64, failure, problems }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    fn at(leading_term: Term, applied_index: Index) -> BackupProgress {
        BackupProgress { leading_term, applied_index, ..BackupProgress::default() }
    }

    /// A follower finds a backup at `index`, which lacks a change.
    fn look(timetable: &mut Timetable, index: Index, made_at_ms: i64, now_ms: i64) -> BackupReport {
        timetable.observe(at(0, 100), now_ms);
        timetable.on_begun(JobKind::Look, now_ms);
        let sighting = Sighting { index, made_at_ms: Some(made_at_ms), covered_index: None };
        timetable.on_sighting(sighting, now_ms);
        timetable.on_ended(JobKind::Look, None, Some(now_ms), now_ms);
        timetable.report(now_ms, None)
    }

    #[test]
    fn full_backups_back_off_to_the_interval_even_across_elections_and_the_third_failure_lasts() {
        let mut timetable = Timetable::new(HOUR_MS as u64);
        let mut now_ms = 0;
        let mut delays = Vec::new();
        for failures in 1..=11 {
            timetable.observe(at(failures, 5), now_ms);
            let failure = Some(Error::rejected(Code::NoSpace, "full"));
            timetable.on_ended(JobKind::Full, failure, Some(now_ms), now_ms);
            let report = timetable.report(now_ms, None);
            assert_eq!(
                (report.problems.len(), report.age_ms),
                ((failures >= 3).into(), now_ms as u64)
            );
            delays.push((timetable.full_due_ms() - now_ms) / 1000);
            now_ms = timetable.full_due_ms();
        }
        assert_eq!(delays, [10, 20, 40, 80, 160, 320, 640, 1280, 2560, 3600, 3600]);
    }

    #[test]
    fn an_old_backup_has_its_age_after_a_start_but_is_overdue_only_if_no_other_follows() {
        let mut timetable = Timetable::new(HOUR_MS as u64);
        let report = look(&mut timetable, 7, -9 * HOUR_MS, 0);
        assert_eq!((report.age_ms, report.problems.len()), (9 * HOUR_MS as u64, 0));
        assert!(look(&mut timetable, 7, -9 * HOUR_MS, 2 * HOUR_MS).problems.is_empty());
        let report = look(&mut timetable, 7, -9 * HOUR_MS, 3 * HOUR_MS);
        assert_eq!(report.problems[0].0, ProblemKind::BackupOverdue);
    }

    #[test]
    fn a_member_lists_as_many_names_in_an_interval_however_large_the_archive_is() {
        for (name_count, intervals) in [(3, 1), (160, 10), (16_000, 1000)] {
            let mut timetable = Timetable::new(60_000);
            look(&mut timetable, 7, 0, 0);
            timetable.on_listed(name_count);
            assert_eq!(timetable.look_due_ms(), intervals * 60_000);
        }
    }

    #[test]
    fn neither_a_wrong_clock_nor_rare_looks_make_new_backups_overdue() {
        let mut timetable = Timetable::new(60_000);
        for hours in 0..5 {
            let now_ms = hours * HOUR_MS;
            assert!(look(&mut timetable, 7 + hours as u64, -HOUR_MS, now_ms).problems.is_empty());
            assert!(timetable.report(now_ms + HOUR_MS - 1, None).problems.is_empty());
        }
    }
}
