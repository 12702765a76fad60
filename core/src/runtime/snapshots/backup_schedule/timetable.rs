//! When the jobs of one group are due, and what its status says of them. It has no clock: times are
//! milliseconds since the node was opened, and negative if they precede that.

use std::time::Duration;

use super::super::super::calls::group_handle::BackupReport;
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, Term};

/// The delay of the first retry, unless the interval is shorter. It doubles with each failure,
/// because each attempt may take a snapshot.
const FIRST_RETRY_MS: i64 = 10_000;
/// The delay grows to the interval, or to this if that is longer.
const LAST_RETRY_MS_MIN: i64 = 60_000;
/// The delay after the archive was in use, unless the interval is shorter.
const BLOCKED_RETRY_MS: i64 = 5000;
/// This many failures in a row make the group unhealthy.
const LASTING_FAILURES: u32 = 3;

/// The kinds of jobs, most urgent first. Backups that are always due would starve a prune.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Task {
    Prune,
    /// Backs up the group if that is due, verifies the backup, and applies the retention.
    BackUp,
    /// A follower learns that the archive has backups, so that it would notice their loss.
    Look,
}

/// Why a job has not done its work.
#[derive(Debug)]
pub(super) enum Setback {
    /// Another operation is using the archive. Trying again costs little.
    Blocked(Error),
    Failed(Error),
}

impl From<Error> for Setback {
    fn from(error: Error) -> Setback {
        Setback::Failed(error)
    }
}

/// A backup that was verified.
#[derive(Clone, Copy, Debug)]
pub(super) struct GoodBackup {
    pub(super) index: Index,
    /// When it last held the current state; `None` if its date cannot be right.
    pub(super) current_at_ms: Option<i64>,
}

pub(super) struct Timetable {
    interval_ms: i64,
    /// `None` unless this replica leads.
    term: Option<Term>,
    has_led: bool,
    index: Index,
    /// The time from which the age of the backup counts.
    current_at_ms: i64,
    /// Whether another leader may have made a backup since then.
    may_be_outdated: bool,
    backup: Attempts,
    /// `None` while there is nothing to prune.
    prune: Option<Attempts>,
    /// Whether a prune was planned in this term. An earlier leader may have left one undone.
    has_planned_prune: bool,
    /// When a prune was last planned.
    garbage_at_ms: i64,
    /// Until then garbage waits, so that the groups of an archive share the next prune too.
    shares_prune_until_ms: i64,
    /// When the last prune that has failed was to be repeated.
    prune_retry_ms: i64,
    look_at_ms: i64,
}

#[derive(Default)]
struct Attempts {
    due_ms: i64,
    failures: u32,
    failure: Option<Error>,
    blocked_since_ms: Option<i64>,
}

impl Timetable {
    pub(super) fn new(interval_ms: u64) -> Timetable {
        Timetable {
            interval_ms: interval_ms as i64,
            term: None,
            has_led: false,
            index: 0,
            current_at_ms: 0,
            may_be_outdated: false,
            backup: Attempts::default(),
            prune: None,
            has_planned_prune: false,
            garbage_at_ms: 0,
            shares_prune_until_ms: 0,
            prune_retry_ms: 0,
            look_at_ms: 0,
        }
    }

    /// A new leader examines the archive at once. But elections reset neither a backoff nor the
    /// age.
    pub(super) fn set_term(&mut self, term: Option<Term>, now_ms: i64) {
        if std::mem::replace(&mut self.term, term) == term || term.is_none() {
            return;
        }
        self.has_planned_prune = false;
        if !std::mem::replace(&mut self.has_led, true) {
            self.current_at_ms = now_ms;
        }
        if self.backup.failures == 0 {
            (self.backup, self.may_be_outdated) = (Attempts::due_at(now_ms), true);
        }
        for attempts in self.prune.iter_mut().chain([&mut self.backup]) {
            attempts.due_ms = attempts.due_ms.max(now_ms);
        }
    }

    /// The tasks that are due, and since when.
    pub(super) fn due(
        &self,
        now_ms: i64,
        has_seen_backup: bool,
    ) -> impl Iterator<Item = (Task, i64)> {
        let leads = self.term.is_some();
        // After a failure, the archive may be full.
        let may_prune = leads && (now_ms >= self.shares_prune_until_ms || self.backup.failures > 0);
        let tasks = [
            self.prune.as_ref().filter(|_| may_prune).map(|prune| (Task::Prune, prune.due_ms)),
            leads.then_some((Task::BackUp, self.backup.due_ms)),
            (!leads && !has_seen_backup).then_some((Task::Look, self.look_at_ms)),
        ];
        tasks.into_iter().flatten().filter(move |(_, due_ms)| *due_ms <= now_ms)
    }

    pub(super) fn looked(&mut self, now_ms: i64) {
        self.look_at_ms = now_ms + self.interval_ms;
    }

    /// The newest backup in the archive held the current state at `at_ms`. It is not verified yet,
    /// so it lowers the age only for a new leader, which knows no better.
    pub(super) fn found(&mut self, at_ms: i64) {
        if std::mem::take(&mut self.may_be_outdated) || at_ms < self.current_at_ms {
            self.current_at_ms = at_ms;
        }
    }

    /// A job may have a setback although there is a `good` backup, even a new one.
    pub(super) fn backed_up(
        &mut self,
        good: Option<GoodBackup>,
        setback: Option<Setback>,
        now_ms: i64,
    ) {
        self.may_be_outdated = false;
        let current_at_ms = good.and_then(|good| good.current_at_ms);
        self.index = good.map_or(self.index, |good| good.index);
        self.current_at_ms = current_at_ms.unwrap_or(self.current_at_ms);
        let next_ms = current_at_ms.unwrap_or(now_ms) + self.interval_ms;
        let Some(setback) = setback else {
            self.backup = Attempts::due_at(next_ms.max(now_ms));
            return;
        };
        self.backup.set_back(setback, now_ms, self.interval_ms);
        if current_at_ms.is_some() && next_ms > now_ms {
            // Only the retention has failed, which must not delay the next backup.
            self.backup.due_ms = self.backup.due_ms.min(next_ms);
        }
    }

    /// Plans a prune if `has_garbage`, or if the first backup of this term has succeeded. A prune
    /// after any failure would remove the blocks from which the next attempt resumes.
    pub(super) fn plan_prune(&mut self, has_garbage: bool, now_ms: i64) {
        if has_garbage || !self.has_planned_prune && self.backup.failure.is_none() {
            (self.has_planned_prune, self.garbage_at_ms) = (true, now_ms);
            self.prune.get_or_insert(Attempts::due_at(now_ms));
        }
    }

    /// A prune that began at `begun_ms` is complete. It may have been that of another group.
    pub(super) fn pruned(&mut self, begun_ms: i64, is_shared: bool) {
        let has_garbage = is_shared && self.prune.is_some() && self.garbage_at_ms >= begun_ms;
        self.prune = has_garbage.then(|| Attempts::due_at(self.garbage_at_ms));
        self.shares_prune_until_ms = if is_shared { begun_ms + self.interval_ms / 2 } else { 0 };
    }

    /// What a prune has left is pinned or being removed, so another one would not succeed at once.
    pub(super) fn pruned_partly(&mut self, now_ms: i64) {
        self.shares_prune_until_ms = now_ms + self.interval_ms / 2;
        self.prune.iter_mut().for_each(|prune| *prune = Attempts::due_at(now_ms));
        self.defer_prune(now_ms);
    }

    /// Another prune of the archive is in progress. That is no failure, however long it takes.
    pub(super) fn defer_prune(&mut self, now_ms: i64) {
        self.prune_continues(now_ms);
        let due_ms = now_ms + blocked_delay_ms(now_ms, self.interval_ms);
        self.shares_prune_until_ms = self.shares_prune_until_ms.max(due_ms);
        self.prune.iter_mut().for_each(|prune| prune.due_ms = prune.due_ms.max(due_ms));
    }

    /// Some prune is at work. If none has failed here for long, the last failure is out of date.
    /// The count stays, since that prune may fail too.
    pub(super) fn prune_continues(&mut self, now_ms: i64) {
        if now_ms - self.prune_retry_ms > self.patience_ms() {
            self.prune.iter_mut().for_each(|prune| prune.failure = None);
        }
    }

    fn patience_ms(&self) -> i64 {
        (2 * self.interval_ms).clamp(30_000, 1_800_000)
    }

    pub(super) fn prune_failed(&mut self, setback: Setback, now_ms: i64) {
        let prune = self.prune.get_or_insert_default();
        prune.set_back(setback, now_ms, self.interval_ms);
        self.prune_retry_ms = prune.due_ms;
    }

    /// A warning about a prune that holds up no backup, and has run for `length_ms`.
    pub(super) fn slow_prune(&self, length_ms: i64) -> Option<Error> {
        (self.term.is_some() && length_ms > (2 * self.interval_ms).max(30_000)).then(|| {
            let message = "the prune of `backup_to` has run for more than two intervals, so garbage \
                           accumulates: it waits for a backup (see `backup-marks/`), or the archive \
                           is too slow for its groups";
            Error::rejected(Code::Timeout, message)
        })
    }

    /// `hang` is the method of the archive that hangs, and for how long.
    pub(super) fn report(
        &self,
        now_ms: i64,
        is_running: bool,
        hang: Option<(&str, Duration)>,
    ) -> BackupReport {
        let Some(term) = self.term else { return BackupReport::default() };
        let age_ms = (now_ms - self.current_at_ms).max(0);
        let patience_ms = self.patience_ms();
        let stall = match hang {
            Some((method, age)) if age_ms > 2 * self.interval_ms => {
                Some(format!("`{method}` has not returned for {} s", age.as_secs()))
            }
            None if !is_running && now_ms - self.backup.due_ms > patience_ms => {
                Some("those of other groups occupy all threads".to_string())
            }
            _ => None,
        };
        let stall = stall.map(|cause| {
            let message = format!("the backup to `backup_to` is overdue: {cause}");
            (true, Error::rejected(Code::Timeout, message))
        });
        let backup = self.backup.failure("the backup to", now_ms, patience_ms);
        let prune =
            self.prune.as_ref().and_then(|it| it.failure("the prune of", now_ms, patience_ms));
        // Of equals, this takes the last.
        let worst = [prune, backup, stall].into_iter().flatten().max_by_key(|(lasts, _)| *lasts);
        let is_lasting = worst.as_ref().is_some_and(|(lasts, _)| *lasts);
        let failure = worst.map(|(_, error)| error);
        BackupReport { term, index: self.index, age_ms: age_ms as u64, failure, is_lasting }
    }
}

/// The jitter separates two prunes that have blocked each other.
fn blocked_delay_ms(now_ms: i64, interval_ms: i64) -> i64 {
    let delay_ms = interval_ms.min(BLOCKED_RETRY_MS);
    delay_ms + now_ms * 37 % delay_ms.max(300)
}

impl Attempts {
    fn due_at(due_ms: i64) -> Attempts {
        Attempts { due_ms, ..Attempts::default() }
    }

    fn set_back(&mut self, setback: Setback, now_ms: i64, interval_ms: i64) {
        let (error, delay_ms) = match setback {
            Setback::Blocked(error) => {
                self.blocked_since_ms.get_or_insert(now_ms);
                (error, blocked_delay_ms(now_ms, interval_ms))
            }
            Setback::Failed(error) => {
                let delay_ms = interval_ms.min(FIRST_RETRY_MS) << self.failures.min(32);
                (self.failures, self.blocked_since_ms) = (self.failures.saturating_add(1), None);
                (error, delay_ms.min(interval_ms.max(LAST_RETRY_MS_MIN)))
            }
        };
        (self.failure, self.due_ms) = (Some(error), now_ms + delay_ms);
    }

    /// The failure, and whether it is a lasting one. A short wait for the archive is none at all.
    fn failure(&self, work: &str, now_ms: i64, patience_ms: i64) -> Option<(bool, Error)> {
        let is_starved = self.blocked_since_ms.is_some_and(|since| now_ms - since > patience_ms);
        let error = self.failure.as_ref().filter(|_| is_starved || self.failures > 0)?;
        let message = format!("{work} `backup_to` has failed, and is retried: {}", error.message);
        Some((is_starved || self.failures >= LASTING_FAILURES, Error { message, ..error.clone() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    fn leading() -> Timetable {
        let mut timetable = Timetable::new(HOUR_MS as u64);
        timetable.set_term(Some(1), 0);
        timetable
    }

    #[test]
    fn retries_back_off_to_the_interval_even_across_elections_and_the_third_failure_lasts() {
        let (mut timetable, mut now_ms, mut delays) = (leading(), 0, Vec::new());
        for failures in 1..=11 {
            timetable.backed_up(None, Some(Error::rejected(Code::NoSpace, "full").into()), now_ms);
            timetable.set_term(Some(1 + failures), now_ms);
            let report = timetable.report(now_ms, false, None);
            assert_eq!((report.is_lasting, report.age_ms), (failures >= 3, now_ms as u64));
            let (_, due_ms) = timetable.due(i64::MAX, true).next().unwrap();
            delays.push((due_ms - now_ms) / 1000);
            now_ms = due_ms;
        }
        assert_eq!(delays, [10, 20, 40, 80, 160, 320, 640, 1280, 2560, 3600, 3600]);
    }

    #[test]
    fn the_age_survives_elections_and_restarts_and_an_unverified_backup_does_not_renew_it() {
        let mut timetable = leading();
        let age_ms = |timetable: &Timetable| timetable.report(HOUR_MS, true, None).age_ms as i64;
        timetable.set_term(Some(2), HOUR_MS);
        assert_eq!(age_ms(&timetable), HOUR_MS);
        timetable.found(-9 * HOUR_MS);
        assert_eq!(age_ms(&timetable), 10 * HOUR_MS, "it was made before the node was opened");
        timetable.found(HOUR_MS);
        assert_eq!(age_ms(&timetable), 10 * HOUR_MS);
        timetable.set_term(Some(4), HOUR_MS);
        timetable.found(HOUR_MS - 5);
        assert_eq!(age_ms(&timetable), 5, "another leader has made it");
    }

    #[test]
    fn the_failures_of_a_prune_expire_while_a_later_one_runs_on_any_node() {
        let mut timetable = leading();
        (0..3).for_each(|_| timetable.prune_failed(Error::rejected(Code::Io, "403").into(), 0));
        timetable.defer_prune(60_000);
        assert!(timetable.report(HOUR_MS, true, None).is_lasting, "time alone repairs nothing");
        timetable.defer_prune(HOUR_MS);
        assert!(timetable.report(HOUR_MS, true, None).failure.is_none());
        timetable.prune_failed(Error::rejected(Code::Io, "403").into(), HOUR_MS);
        assert!(timetable.report(HOUR_MS, true, None).is_lasting);
    }

    #[test]
    fn waiting_for_the_archive_or_for_a_thread_is_a_failure_only_if_it_lasts() {
        let mut timetable = leading();
        assert!(timetable.report(1000, false, None).failure.is_none());
        assert!(timetable.report(HOUR_MS, false, None).is_lasting, "it has not even begun");
        timetable.plan_prune(true, 0);
        timetable.defer_prune(0);
        assert!(timetable.report(HOUR_MS, true, None).failure.is_none(), "another node prunes");
        timetable.backed_up(None, Some(Setback::Blocked(Error::rejected(Code::Busy, "in use"))), 0);
        assert!(timetable.report(1000, true, None).failure.is_none());
        let report = timetable.report(HOUR_MS, true, None);
        assert!(report.is_lasting && report.failure.unwrap().message.contains("in use"));
    }
}
