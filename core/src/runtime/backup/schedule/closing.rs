//! The last increments: a node that closes adds what the archive lacks of each group, unless
//! another member leads that. The close begins when they are written, or out of time.

use std::sync::Arc;
use std::time::Duration;

use super::BackupSchedule;
use super::job::ScheduledJob;
use crate::options::NodeOptions;
use crate::os::lock::Mutex;
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::snapshots::program_storage::ProgramStorage;
use crate::runtime::supervisor::Lane;
use crate::types::ids::NodeId;

/// For all groups of the node together.
const TIME_MAX: Duration = Duration::from_secs(5);
const JOBS_MAX: usize = 8;

/// The groups that are still due. The last job drops it, which lets the close begin.
struct LastBackups {
    schedule: Arc<BackupSchedule>,
    due: Mutex<Vec<(GroupKey, Arc<ProgramStorage>)>>,
}

impl Drop for LastBackups {
    fn drop(&mut self) {
        self.schedule.let_close();
    }
}

impl BackupSchedule {
    /// Writes the last increments, and then tells the event loop to close.
    pub fn close(self: &Arc<Self>, options: &NodeOptions) {
        let deadline = self.backups.system.now() + TIME_MAX;
        let supervisor = &self.backups.supervisor;
        let mut state = self.state.lock();
        state.close_at = Some(deadline);
        let mut due = Vec::new();
        for (key, scheduled) in &state.groups {
            if scheduled.group.is_last_to_back_up(options.node_id) {
                let archive = scheduled.archive.until(deadline, Lane::LastBackup);
                due.push((*key, Arc::new(archive)));
            }
        }
        drop(state);
        let job_count = due.len().min(JOBS_MAX);
        let last = Arc::new(LastBackups { schedule: self.clone(), due: Mutex::new(due) });
        for _ in 0..job_count {
            let last = last.clone();
            // Without a thread there is no backup, which `log_missing` reports.
            let _ = supervisor.try_run(Lane::Task, "the last backup", move |_| {
                let next = || last.due.lock().pop();
                while let Some((key, archive)) = next()
                    && last.schedule.backups.system.now() < deadline
                {
                    last.schedule.add_last_entries(key, archive);
                }
            });
        }
    }

    fn add_last_entries(self: &Arc<Self>, key: GroupKey, archive: Arc<ProgramStorage>) {
        let mut state = self.state.lock();
        let Some(scheduled) = state.groups.get_mut(&key) else { return };
        // A job that has the chains may hang. Two jobs may add the same entries.
        let mut chains = scheduled.chains.take().unwrap_or_default();
        let events = std::mem::take(&mut scheduled.events);
        let job = ScheduledJob {
            schedule: self.clone(),
            group: scheduled.group.clone(),
            archive,
            term: scheduled.timetable.term(),
            begun_ms: self.now_ms(),
        };
        drop(state);
        let covered = job.attempt(|| {
            let sighting = job.add_entries(&mut chains, events, true)?;
            let covered_index = sighting.and_then(|it| it.covered_index);
            // Only a leader can begin a chain.
            let leading = job.group.backup_progress().filter(|it| it.leading_term != 0);
            match (covered_index, leading) {
                (None, Some(now)) => job.back_up_state(None).map(|_| Some(now.applied_index)),
                _ => Ok(covered_index),
            }
        });
        self.update(key, |it| it.last_index = covered.ok().flatten().unwrap_or(0));
    }

    /// Only the first call after `close` has an effect.
    pub(super) fn let_close(&self) {
        if self.state.lock().close_at.take().is_some() {
            // Only the event loop closes the inbox, and it does that after this command.
            let _ = self.backups.inbox.command(LoopCommand::Close);
        }
    }

    /// Logs what no other member is left to back up. The groups are about to stop.
    pub fn log_missing(&self, node_id: NodeId) {
        for scheduled in self.state.lock().groups.values() {
            let applied_index = scheduled.group.backup_progress().map_or(0, |it| it.applied_index);
            let backup_index = scheduled.timetable.covered_index().max(scheduled.last_index);
            if applied_index > backup_index && scheduled.group.is_last_to_back_up(node_id) {
                let group = scheduled.group.options.group_id;
                let what = "the node closes, and its last entries may be in no backup";
                tracing::warn!(group, applied_index, backup_index, "{what}");
            }
        }
    }
}
