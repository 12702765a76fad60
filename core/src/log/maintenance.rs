//! Schedules maintenance jobs and processes their results.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Log;
use super::checkpoint::CheckpointState;
use super::checkpointer::CheckpointPlan;
use super::journal::LiveSegment;
use super::maintenance_job::{
    Checkpointed, FinishedMaintenance, MaintenanceJob, MaintenanceResult, MaintenanceWork,
};
use super::reclaim::Reclaim;
use super::record::{EntryDeletion, Lsn};
use super::segment::SegmentFile;
use crate::deliberate::{Bug, is_on};
use crate::types::error::{Code, Error, Result};

/// The checkpoint is renewed when its excess bytes exceed this, or earlier if space is short.
const EXCESS_BYTES_MAX: u64 = 64 << 20;

/// The maintenance state of a log's files.
pub(super) struct MaintenanceState {
    pub state: CheckpointState,
    pub generation: u64,
    /// The size of the checkpoint on disk in bytes.
    pub disk_bytes: u64,
    /// What a renewal would free; 0 once one has been tried.
    excess_bytes: u64,
    /// Large buffers. The next job frees them, because freeing can be slow.
    pub garbage: Vec<Vec<u8>>,
    pub reclaim: Reclaim,
    surplus: Vec<SegmentFile>,
    is_under_way: bool,
    /// The next checkpoint, and the size of its entries in bytes. It waits until the records that
    /// it depends on are durable.
    plan: Option<(CheckpointPlan, u64)>,
    /// A checkpoint of the oldest segment was found not to pay, and no entries were deleted since.
    is_oldest_kept: bool,
    is_renewal_due: bool,
    /// As the last job found it. No job uses such a store, except the renewal: it would fail with
    /// the old error, or take a change that is not durable for one that is done.
    has_store_failed: bool,
    /// The free space is to be measured, even if no other job is due.
    is_measure_due: bool,
    /// Checkpoints and renewals since the last successful checkpoint that have found damage, and
    /// those in which a system call has failed.
    failures: u32,
    temporary_failures: u32,
}

impl MaintenanceState {
    pub fn new(
        store: Checkpointed,
        deletions: Vec<EntryDeletion>,
        surplus: Vec<SegmentFile>,
    ) -> MaintenanceState {
        MaintenanceState {
            state: store.state,
            generation: store.generation,
            disk_bytes: store.disk_bytes,
            excess_bytes: store.excess_bytes,
            garbage: Vec::new(),
            reclaim: Reclaim::new(deletions, &store),
            surplus,
            is_under_way: false,
            plan: None,
            is_oldest_kept: false,
            is_renewal_due: false,
            has_store_failed: false,
            is_measure_due: false,
            failures: 0,
            temporary_failures: 0,
        }
    }

    #[cfg(test)]
    pub fn renew(&mut self) {
        self.is_renewal_due = true;
    }

    /// Call this when entries were deleted or a segment was closed: the journal may now be sparse.
    pub fn reconsider_oldest(&mut self) {
        self.is_oldest_kept = false;
    }

    pub fn has_store_failed(&self) -> bool {
        self.has_store_failed
    }
}

impl Log {
    /// Returns the maintenance job that is due, if any. The caller runs it on a thread that
    /// may block, and passes the result to `finish_maintenance`. At most one job is in
    /// progress at a time.
    ///
    /// Call this after every barrier and every job, and once per tick. `idle` means that the node
    /// has no other work. The journal then shrinks and is sealed, which requests a barrier through
    /// `wants_barrier`.
    pub fn begin_maintenance(&mut self, idle: bool) -> Option<MaintenanceJob> {
        if self.maintenance.is_under_way || self.failed.is_some() {
            return None;
        }
        let Some(work) = self.reclaim_or(|log| log.due(idle)) else {
            if idle && !self.is_sealed && !self.pending.must_sync && self.writer.is_some() {
                self.put_seal();
            }
            return None;
        };
        self.assert_safe(&work);
        self.maintenance.is_under_way = true;
        // Every job measures the free space.
        self.maintenance.is_measure_due = false;
        let reserve_bytes = self.reserve_bytes_wanted();
        Some(MaintenanceJob {
            work,
            reserve_bytes: (reserve_bytes != self.space.reserved_bytes).then_some(reserve_bytes),
            files: Arc::clone(&self.files),
            checkpoint: Arc::clone(&self.checkpoint),
            garbage: std::mem::take(&mut self.maintenance.garbage),
        })
    }

    /// Asserts that a job destroys nothing that a recovery could need.
    fn assert_safe(&self, work: &MaintenanceWork) {
        let has_store_failed = self.maintenance.has_store_failed;
        match work {
            MaintenanceWork::Checkpoint(plan, _) => {
                assert!(!has_store_failed, "a failed store is renewed before a checkpoint");
                assert!(self.is_of_oldest(plan), "segments are checkpointed in order");
                let is_durable = plan.durable_from <= self.durable_lsn;
                assert!(is_durable, "a checkpoint omits only what durable records have deleted");
            }
            MaintenanceWork::Reclaim(deletions) => {
                assert!(!has_store_failed, "a failed store is renewed before a deletion");
                let is_durable = deletions.last().is_none_or(|last| last.lsn <= self.durable_lsn);
                assert!(is_durable, "entries are deleted only for a durable record");
            }
            MaintenanceWork::Delete(files) => {
                assert!(!files.iter().any(|file| self.is_live(file)), "a live segment is kept");
            }
            MaintenanceWork::Prepare { .. }
            | MaintenanceWork::Renew
            | MaintenanceWork::Resume { .. }
            | MaintenanceWork::Measure => {}
        }
    }

    /// Whether a plan moves the oldest segment, and all of it.
    fn is_of_oldest(&self, plan: &CheckpointPlan) -> bool {
        self.live.front().zip(plan.segments.first()).is_some_and(|(oldest, planned)| {
            Arc::ptr_eq(&oldest.segment, &planned.segment) && oldest.end == planned.end
        })
    }

    /// Schedules a job that measures the free space. A log that writes little has no other jobs for
    /// a long time, and would not notice that its disk has been filled, or has space again.
    pub fn measure_free_space(&mut self) {
        self.maintenance.is_measure_due = true;
    }

    /// Gives back the space that only a busy log needs. Call it at every tick once nothing has been
    /// written for some seconds; maintenance does the work. Large segments are replaced by small
    /// ones, unless they hold many entries, and the checkpoint is renewed if that frees much.
    pub fn shrink(&mut self) {
        let is_troubled = self.backoff.is_some() || self.failed.is_some() || self.is_space_low();
        if is_troubled || self.maintenance.is_under_way || !self.is_at_rest() {
            return;
        }
        self.segment_bytes = self.options.first_bytes();
        if self.ready.iter().any(|file| self.is_large(file)) {
            self.release_segment(u64::MAX);
        } else {
            self.leave_large_segment();
            self.maintenance.is_renewal_due |=
                self.maintenance.excess_bytes > self.excess_bytes_min();
        }
    }

    fn due(&mut self, idle: bool) -> Option<MaintenanceWork> {
        if !self.backoff.as_ref().is_some_and(|backoff| backoff.is_waiting) {
            self.is_deferred = false;
            let has_excess = self.maintenance.excess_bytes > self.excess_bytes_max();
            self.maintenance.is_renewal_due |= has_excess || self.maintenance.has_store_failed;
            let work = if self.space.has_run_out {
                self.due_without_space()
            } else {
                self.due_with_space(idle)
            };
            if work.is_some() {
                return work;
            }
            // Whatever has failed is no longer due.
            self.backoff = None;
        }
        let has_garbage = !self.maintenance.garbage.is_empty();
        (self.maintenance.is_measure_due || has_garbage).then_some(MaintenanceWork::Measure)
    }

    /// Keeps segments ready: recycles the oldest if that pays or must be, or else creates one.
    fn due_with_space(&mut self, idle: bool) -> Option<MaintenanceWork> {
        let is_short = self.ready_bytes < self.ready_bytes_wanted();
        if self.can_plan() {
            if self.headroom_bytes() < self.options.segment_bytes {
                self.plan_checkpoint();
            } else if (is_short || idle) && !self.maintenance.is_oldest_kept {
                self.plan_if_it_pays(is_short);
            }
        }
        // The next barrier may need a file sooner than a long job could free one.
        let is_urgent = self.ready_bytes == 0
            && (self.maintenance.is_renewal_due || self.maintenance.is_oldest_kept);
        if let Some(prepare) = is_urgent.then(|| self.preparation()).flatten() {
            return Some(prepare);
        }
        if let Some(work) = self.work_on_store() {
            return Some(work);
        }
        if is_short && self.maintenance.plan.is_none() {
            if let Some(prepare) = self.preparation() {
                return Some(prepare);
            }
            if self.is_used_up() {
                self.run_out_of_space();
            }
        }
        while !self.ready.is_empty() && self.has_surplus(idle) {
            self.release_segment(0);
        }
        self.surplus()
    }

    /// Shrinks the journal to its last segment and the spare one, as far as there is room for the
    /// checkpoints, and then tries to reserve again.
    fn due_without_space(&mut self) -> Option<MaintenanceWork> {
        if self.is_at_rest() {
            while self.ready.len() > 1 {
                self.release_segment(u64::MAX);
            }
            self.leave_large_segment();
        }
        // A disk that has refused a write despite its free space is trusted only for what the log
        // has released. A checkpoint that fails halfway would take the room of the snapshots.
        let room_bytes = if self.disk_reports_space() {
            self.work_reserve_bytes()
        } else {
            self.space.available_bytes
        };
        if self.can_plan() && self.space_for(self.needed_bytes(1)) <= room_bytes {
            self.plan_checkpoint();
        }
        let work = self.surplus().or_else(|| self.work_on_store());
        if work.is_some() || self.maintenance.plan.is_some() {
            return work;
        }
        if self.disk_reports_space() {
            let bytes = self.whole_reserve_bytes();
            let margin_bytes = self.spare_bytes() + self.space_for(0);
            return Some(MaintenanceWork::Resume { bytes, margin_bytes });
        }
        self.small_segment(room_bytes)
    }

    /// Creates a small segment for a log without space: as its spare, or to replace a large one.
    fn small_segment(&self, room_bytes: u64) -> Option<MaintenanceWork> {
        let bytes = self.spare_bytes();
        // If entries keep the journal from shrinking, the released space is for their snapshots.
        let kept_bytes = if self.ready.is_empty() && self.room >= bytes / 2 {
            self.space_for(self.needed_bytes(self.live.len()))
        } else {
            self.space_for(0)
        };
        let lacks_small = self.ready.iter().all(|file| self.is_large(file)) && self.is_at_rest();
        (lacks_small && bytes + kept_bytes <= room_bytes)
            .then_some(MaintenanceWork::Prepare { bytes, zeroed_bytes: 0 })
    }

    /// The renewal or the planned checkpoint.
    fn work_on_store(&mut self) -> Option<MaintenanceWork> {
        if self.maintenance.is_renewal_due {
            self.maintenance.excess_bytes = 0;
            return Some(MaintenanceWork::Renew);
        }
        self.take_durable_plan().map(|(plan, bytes)| MaintenanceWork::Checkpoint(plan, bytes))
    }

    /// No barrier is running or requested, so none counts on the prepared segments.
    fn is_at_rest(&self) -> bool {
        self.writer.is_some() && !self.pending.must_sync
    }

    fn is_large(&self, file: &SegmentFile) -> bool {
        file.bytes > self.options.first_bytes()
    }

    /// Continues in a small segment if the last one is large, since the last cannot be recycled.
    fn leave_large_segment(&mut self) {
        let is_due = self.live.back().is_some_and(|last| self.is_large(&last.segment.file))
            && self.ready.front().is_some_and(|next| !self.is_large(next));
        if !is_due {
            return;
        }
        let Some(writer) = &mut self.writer else { return };
        writer.active = None;
        self.room = 0;
        self.put_seal();
    }

    /// The excess must not take the room that the renewal needs, nor keep the log full.
    fn excess_bytes_max(&self) -> u64 {
        if self.space.has_run_out {
            self.excess_bytes_min() / 8
        } else {
            (self.allocatable_bytes() / 2).clamp(self.excess_bytes_min(), EXCESS_BYTES_MAX)
        }
    }

    /// Half a segment of sled, which fills a whole one when it is opened.
    fn excess_bytes_min(&self) -> u64 {
        self.checkpoint.spare_bytes() / 8
    }

    /// How much is kept prepared: the next segment, and the spare space.
    fn ready_bytes_wanted(&self) -> u64 {
        self.segment_bytes + self.spare_bytes()
    }

    /// The job that creates the next segment, if the journal's size and the disk allow one.
    fn preparation(&self) -> Option<MaintenanceWork> {
        let allowed = self.options.journal_bytes_max().saturating_sub(self.journal_bytes());
        let bytes = self.segment_bytes.min(allowed).min(self.allocatable_bytes());
        // Zeros save each barrier an update of the file's metadata, but are a second write.
        let is_filled = self.journal_bytes() + bytes <= self.options.journal_bytes_min();
        let zeroed_bytes = if is_filled { bytes } else { 0 };
        (bytes >= self.options.first_bytes())
            .then_some(MaintenanceWork::Prepare { bytes, zeroed_bytes })
    }

    /// Whether the smallest prepared file is to be deleted. A busy log keeps its files, because
    /// overwriting one is faster than writing a new one.
    fn has_surplus(&self, idle: bool) -> bool {
        let smallest = self.ready.iter().map(|file| file.bytes).min().unwrap_or(0);
        let is_too_large = self.journal_bytes() > self.options.journal_bytes_max();
        is_too_large && self.ready.len() > 1
            || idle && self.ready_bytes - smallest >= self.ready_bytes_wanted()
    }

    fn surplus(&mut self) -> Option<MaintenanceWork> {
        let surplus = std::mem::take(&mut self.maintenance.surplus);
        (!surplus.is_empty()).then_some(MaintenanceWork::Delete(surplus))
    }

    /// Chooses the prepared file for deletion whose size is closest to `bytes`.
    fn release_segment(&mut self, bytes: u64) {
        let closest = (0..self.ready.len()).min_by_key(|at| self.ready[*at].bytes.abs_diff(bytes));
        if let Some(file) = closest.and_then(|at| self.ready.remove(at)) {
            assert!(file.bytes <= self.ready_bytes, "each prepared file is counted");
            self.ready_bytes -= file.bytes;
            self.maintenance.surplus.push(file);
        }
    }

    /// The last segment cannot be checkpointed.
    fn can_plan(&self) -> bool {
        self.maintenance.plan.is_none() && self.live.len() > 1
    }

    /// A checkpoint pays if the oldest segment is sparse, or the disk has no room for one that is
    /// needed. A dense segment must not keep all later ones, so they count as a whole too.
    fn plan_if_it_pays(&mut self, is_short: bool) {
        let is_sparse = |count| {
            let bytes_max = self.live.range(..count).map(LiveSegment::sparse_bytes).sum();
            self.needed_bytes(count) <= bytes_max
        };
        let pays = is_short && self.allocatable_bytes() == 0
            || is_sparse(1)
            || is_sparse(self.live.len() - 1);
        if pays && self.space_for(self.needed_bytes(1)) <= self.space.available_bytes {
            self.plan_checkpoint();
        } else {
            self.maintenance.is_oldest_kept = true;
        }
    }

    /// The size of the entries that are still needed in the oldest `count` segments.
    fn needed_bytes(&self, count: usize) -> u64 {
        let last_lsn = self.live.range(..count).next_back().map_or(0, |live| live.last_lsn);
        self.groups.values().map(|group| group.lock().bytes_up_to(last_lsn)).sum()
    }

    /// The planned checkpoint, once the records that it depends on are durable.
    fn take_durable_plan(&mut self) -> Option<(CheckpointPlan, u64)> {
        let durable_lsn = self.durable_lsn;
        if self.maintenance.plan.as_ref().is_some_and(|(plan, _)| plan.durable_from > durable_lsn) {
            // Request a barrier here. Entries may be refused until this checkpoint is done, so no
            // append may arrive to trigger one.
            self.pending.must_sync |= !self.pending.is_empty();
        }
        self.maintenance.plan.take_if(|(plan, _)| {
            plan.durable_from <= durable_lsn || is_on(Bug::MoveBeforeTheRestIsDurable)
        })
    }

    fn plan_checkpoint(&mut self) {
        assert!(self.can_plan(), "one checkpoint is planned at a time, never of the last segment");
        let segments: Vec<_> = self.live.iter().cloned().collect();
        let last_lsn: Lsn = segments.first().map_or(0, |oldest| oldest.last_lsn);
        let mut needed = BTreeMap::new();
        let mut bytes = 0;
        for (log_id, group) in &self.groups {
            let (runs, run_bytes) = group.lock().runs_up_to(last_lsn);
            if !runs.is_empty() {
                needed.insert(*log_id, runs);
                bytes += run_bytes;
            }
        }
        let plan = CheckpointPlan { segments, needed, durable_from: self.appended_lsn };
        self.maintenance.plan = Some((plan, bytes));
    }

    /// Processes the result of a job. **Errors**: `StorageFailed` and `Corrupted`, which are
    /// permanent. After a temporary error the job becomes due again: see [`Log::retry`].
    pub fn finish_maintenance(&mut self, finished: FinishedMaintenance) -> Result<()> {
        assert!(self.maintenance.is_under_way, "only the running job finishes");
        self.maintenance.is_under_way = false;
        let had_store_failed =
            std::mem::replace(&mut self.maintenance.has_store_failed, finished.has_store_failed);
        // What cannot be measured is best estimated by the last measurement.
        let before = self.space;
        self.space.available_bytes = finished.available_bytes.unwrap_or(before.available_bytes);
        self.space.reserved_bytes = finished.reserved_bytes.unwrap_or(before.reserved_bytes);
        if self.space.total_bytes() > before.total_bytes() {
            self.retry_for_space();
        }
        match finished.done {
            MaintenanceResult::Prepared(Ok(file)) => self.add_ready(file),
            // None of these has changed the log, so no failure is final.
            MaintenanceResult::Prepared(Err(error))
            | MaintenanceResult::Resumed(Err(error))
            | MaintenanceResult::NoRoom(error) => {
                self.back_off(error);
            }
            MaintenanceResult::Resumed(Ok(())) => {
                assert!(self.space.has_run_out, "only a log without space resumes");
                self.space.has_run_out = false;
                // The margin may have no room for a large one.
                self.segment_bytes = self.options.first_bytes();
            }
            MaintenanceResult::Checkpointed(plan, Ok(checkpointed)) => {
                self.maintenance.state = checkpointed.state;
                self.on_written(checkpointed);
                // A successful renewal does not reset this: it does not repair a damaged segment.
                self.maintenance.failures = 0;
                self.maintenance.temporary_failures = 0;
                self.backoff = None;
                self.maintenance.is_renewal_due = false;
                self.recycle(plan);
            }
            MaintenanceResult::Reclaimed(Ok((lsn, checkpointed))) => {
                if !finished.has_store_failed {
                    self.maintenance.reclaim.forget_up_to(lsn);
                }
                self.on_written(checkpointed);
            }
            MaintenanceResult::Reclaimed(Err(error)) => {
                self.maintenance.reclaim.suspend();
                self.retry_checkpoint(error)?;
            }
            MaintenanceResult::Renewed(Ok(checkpointed)) => {
                self.backoff.take_if(|_| had_store_failed);
                self.maintenance.is_renewal_due = false;
                self.on_written(checkpointed);
            }
            // A store that works can do without, and a checkpoint needs less room.
            MaintenanceResult::Renewed(Err(error)) if error.code == Code::NoSpace => {
                self.maintenance.is_renewal_due = false;
                self.back_off(error);
            }
            MaintenanceResult::Checkpointed(_, Err(error))
            | MaintenanceResult::Renewed(Err(error)) => {
                self.retry_checkpoint(error)?;
            }
            MaintenanceResult::Deleted(left, Err(error)) => {
                self.maintenance.surplus.extend(left);
                self.back_off(error);
            }
            MaintenanceResult::Deleted(_, Ok(())) | MaintenanceResult::Measured => {}
        }
        // Any other failure to resize the reserve holds nothing up: the next job tries again.
        if let Some(error) = finished.resized.err().filter(|error| error.code == Code::NoSpace)
            && !before.has_run_out
        {
            self.back_off(error);
        }
        Ok(())
    }

    /// Call this after every job that wrote to the store. Only a checkpoint that succeeds advances
    /// `state`: the store's own position may be that of a failed one, and not durable.
    fn on_written(&mut self, checkpointed: Checkpointed) {
        let maintenance = &mut self.maintenance;
        maintenance.reclaim.on_written(maintenance.state.checkpointed_lsn, &checkpointed);
        maintenance.disk_bytes = checkpointed.disk_bytes;
        maintenance.generation = checkpointed.generation;
        maintenance.excess_bytes = checkpointed.excess_bytes;
        self.space.start_bytes = checkpointed.start_bytes;
    }

    fn add_ready(&mut self, file: SegmentFile) {
        assert!(!self.is_live(&file), "a live segment is never overwritten");
        assert!(self.ready.iter().all(|it| it.path != file.path), "a file is prepared once");
        if self.options.suits(&file) {
            self.ready_bytes += file.bytes;
            self.ready.push_back(file);
        } else {
            self.maintenance.surplus.push(file);
        }
    }

    /// Recycles the oldest segment, whose records are in the checkpoint now.
    fn recycle(&mut self, plan: CheckpointPlan) {
        assert!(self.is_of_oldest(&plan), "segments are recycled in order");
        assert!(self.live.len() > 1, "the end of the journal is never recycled");
        let is_checkpointed = plan.last_lsn() <= self.maintenance.state.checkpointed_lsn;
        assert!(is_checkpointed, "a segment is recycled only after its checkpoint");
        for log_id in plan.needed.keys() {
            if let Some(group) = self.groups.get(log_id) {
                group.lock().checkpointed_up_to(plan.last_lsn());
            }
        }
        if let Some(oldest) = self.live.pop_front() {
            self.add_ready(oldest.segment.file.clone());
        }
        self.maintenance.reconsider_oldest();
        self.size_next_segment();
    }

    /// After a failed checkpoint, the store is renewed and the checkpoint retried. The
    /// third failure is permanent, as is the first `StorageFailed`. A temporary error does
    /// not count as a failure.
    fn retry_checkpoint(&mut self, error: Error) -> Result<()> {
        if error.code == Code::NoSpace {
            // sled keeps returning its first error, so only a new database works after the
            // disk was full.
            self.maintenance.is_renewal_due = true;
            self.back_off(error);
            return Ok(());
        }
        if error.is_temporary() {
            // A renewal helps only if a write to the store has failed, and may copy gigabytes. So
            // it follows the second failure, the fourth, the eighth, and so on.
            if !self.maintenance.is_renewal_due {
                self.maintenance.temporary_failures += 1;
                let failures = self.maintenance.temporary_failures;
                self.maintenance.is_renewal_due = failures > 1 && failures.is_power_of_two();
            }
            self.back_off(error);
            return Ok(());
        }
        self.maintenance.failures += 1;
        if self.maintenance.failures > 2 || error.code == Code::StorageFailed {
            return self.give_up(error);
        }
        self.maintenance.is_renewal_due = true;
        Ok(())
    }

    fn give_up(&mut self, error: Error) -> Result<()> {
        // Damage has the same code whether it is found now or when the log is opened.
        let code = if error.code == Code::Corrupted { error.code } else { Code::StorageFailed };
        self.fail(code, error.message);
        self.check().map(|_| ())
    }
}
