//! The job that prunes an archive, for all groups that use it.

use super::super::super::supervisor::POLL_INTERVAL;
use super::job::Job;
use super::Pruning;
use crate::backup::{prune_beside_backups, Archive, BackupContext, PruneSchedule, Pruned, Work};
use crate::types::error::Result;
use crate::types::ids::GroupId;

/// For how long a prune that holds up no backup waits for those in progress.
const SHARED_WAIT_MS: i64 = 4 * 3_600_000;
/// The pauses of a wait grow by one poll each, up to this many.
const PAUSE_POLLS_MAX: u32 = 20;

struct ScheduledPrune<'a> {
    job: &'a Job,
    /// Whether the archive has backups of other groups too.
    is_shared: bool,
    waits_since_ms: std::cell::Cell<i64>,
}

/// Unless it fails, it records its outcome in the timetables.
pub(super) fn prune(job: &Job) -> Result<()> {
    let Job { schedule, context, .. } = job;
    let (archive, group, begun_ms) =
        (Archive::new(&*job.archive), &context.group, schedule.now_ms());
    job.check_cluster()?;
    let is_shared = archive.all_places()?.iter().any(|it| it.group_id != group.options.group_id);
    let prune = ScheduledPrune { job, is_shared, waits_since_ms: begun_ms.into() };
    let pruned = match prune_beside_backups(&*job.archive, context, job.mark(Work::Prune), &prune) {
        // The next leader prunes again, and may have ended this prune.
        Err(_) if group.leader_term().is_none() => return Ok(()),
        pruned => pruned?,
    };
    // The groups have newer backups by now. Without the listing, each prunes for itself.
    let places = if is_shared { archive.all_places().unwrap_or_default() } else { Vec::new() };
    let now_ms = schedule.now_ms();
    schedule.update_users(group.key, &places, &|timetable| match pruned {
        Pruned::All => timetable.pruned(begun_ms, is_shared),
        Pruned::Partly => timetable.pruned_partly(now_ms),
        Pruned::Deferred => timetable.defer_prune(now_ms),
    });
    Ok(())
}

impl PruneSchedule for ScheduledPrune<'_> {
    fn is_busy(&self, group_id: GroupId, work: Work) -> bool {
        self.job.schedule.is_busy(group_id, work)
    }

    fn on_begun(&self) {
        let Job { schedule, context, .. } = self.job;
        if self.is_shared {
            let pruning = Some(Pruning::Beside { since_ms: schedule.now_ms() });
            schedule.update(context.group.key, |scheduled| scheduled.pruning = pruning);
        }
    }

    fn on_progress(&self) {
        let Job { schedule, context, .. } = self.job;
        schedule.update(context.group.key, |it| it.timetable.prune_continues(schedule.now_ms()));
    }

    fn pause(&self, count: u32) -> Result<bool> {
        let Job { schedule, context, .. } = self.job;
        if count == 0 {
            self.waits_since_ms.set(schedule.now_ms());
        }
        let wait_ms = match self.is_shared {
            true => SHARED_WAIT_MS,
            false => (self.job.interval_ms() / 2).clamp(5000, 900_000),
        };
        if schedule.now_ms() - self.waits_since_ms.get() >= wait_ms {
            return Ok(false);
        }
        for _ in 0..(count + 1).min(PAUSE_POLLS_MAX) {
            context.check_not_cancelled()?;
            context.system.sleep(POLL_INTERVAL);
        }
        // A former leader would take the backup of the next one for dead.
        Ok(context.group.leader_term().is_some())
    }
}
