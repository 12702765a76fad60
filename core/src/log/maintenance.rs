//! Schedules maintenance jobs and processes their results.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::admission::Admission;
use super::checkpoint::CheckpointState;
use super::checkpointer::CheckpointPlan;
use super::index::GroupIndex;
use super::journal::LiveSegment;
use super::maintenance_job::{Checkpointed, Done, FinishedMaintenance, MaintenanceJob, Work};
use super::reclaim::Reclaim;
use super::segment::SegmentFile;
use super::{Log, Lsn};
use crate::deliberate::{is_on, Bug};
use crate::types::error::{Code, Error, Result};

/// New segments are zero-filled until the journal has the size of this many small ones. That saves
/// each barrier an update of the file's metadata, and tiny barriers never need more segments.
const FILLED_SEGMENTS: u64 = 3;
/// The checkpoint is renewed when its excess bytes exceed this, or earlier if space is short.
const EXCESS_BYTES_MAX: u64 = 64 << 20;

/// The maintenance state of a log's files.
pub(super) struct Maintenance {
    pub state: CheckpointState,
    pub generation: u64,
    /// The size of the checkpoint on disk in bytes.
    pub disk_bytes: u64,
    /// Free bytes on the disk, as last measured.
    pub available_bytes: u64,
    /// Large buffers. The next job frees them, because freeing can be slow.
    pub garbage: Vec<Vec<u8>>,
    pub reclaim: Reclaim,
    surplus: Vec<SegmentFile>,
    is_under_way: bool,
    /// The next checkpoint, and the size of its entries in bytes. It waits until the records that
    /// it depends on are durable.
    plan: Option<(CheckpointPlan, u64)>,
    /// The oldest segment was found not to be sparse, and no entries were deleted since.
    is_oldest_dense: bool,
    is_renewal_due: bool,
    /// As the last job found it. No job uses such a store, except the renewal: it would fail with
    /// the old error, or take a change that is not durable for one that is done.
    has_store_failed: bool,
    /// Space was freed for checkpointing the oldest segment, or for the renewal. Until that is
    /// done, no other job may use the space.
    is_space_reserved: bool,
    /// The free bytes at the time an operation failed on a full disk. It is not retried until
    /// more are free.
    pub starved_at: Option<u64>,
    /// The error, if the disk has refused that operation. Otherwise it was not even started.
    pub refusal: Option<Error>,
    /// The last job only measured the free space. The next call to `due` does not measure again;
    /// otherwise a full disk would be polled in a busy loop.
    was_measured: bool,
    /// The free space is to be measured, even if no other job is due.
    is_measure_due: bool,
    /// What a renewal would free.
    excess_bytes: u64,
    /// The free bytes when that last made a renewal due. It does again when more are free, or the
    /// store has been written to.
    renewal_tried_at: Option<u64>,
    /// Entries were deleted since the last checkpoint was planned, so a new plan may need less
    /// room.
    is_plan_outdated: bool,
    /// Checkpoints and renewals since the last successful checkpoint that have found damage, and
    /// those in which a system call has failed.
    failures: u32,
    temporary_failures: u32,
}

impl Maintenance {
    pub fn new(
        state: CheckpointState,
        generation: u64,
        disk_bytes: u64,
        excess_bytes: u64,
        surplus: Vec<SegmentFile>,
    ) -> Maintenance {
        Maintenance {
            state,
            generation,
            disk_bytes,
            available_bytes: 0,
            garbage: Vec::new(),
            reclaim: Reclaim::default(),
            surplus,
            is_under_way: false,
            plan: None,
            is_oldest_dense: false,
            is_renewal_due: false,
            has_store_failed: false,
            is_space_reserved: false,
            starved_at: None,
            refusal: None,
            was_measured: false,
            is_measure_due: false,
            excess_bytes,
            renewal_tried_at: None,
            is_plan_outdated: false,
            failures: 0,
            temporary_failures: 0,
        }
    }

    #[cfg(test)]
    pub fn renew(&mut self) {
        self.is_renewal_due = true;
    }

    /// Call this when entries were deleted: an operation that failed on a full disk may now
    /// succeed, and the oldest segment may be sparse.
    pub fn try_again(&mut self) {
        self.starved_at = None;
        self.is_oldest_dense = false;
        self.is_plan_outdated = true;
        self.reclaim.resume();
    }

    /// The segment that has just been closed may make the journal sparse.
    pub fn on_new_segment(&mut self) {
        self.is_oldest_dense = false;
    }

    pub fn has_store_failed(&self) -> bool {
        self.has_store_failed
    }

    pub fn starve(&mut self) {
        self.starved_at = Some(self.available_bytes);
        self.refusal = None;
    }

    fn is_starved(&mut self) -> bool {
        let available = self.available_bytes;
        self.starved_at.take_if(|at| available > *at);
        self.starved_at.is_some()
    }

    /// Call this after every job that wrote to the store. Only a checkpoint that succeeds advances
    /// `state`: the store's own position may be that of a failed one, and not durable.
    fn on_written(&mut self, checkpointed: Checkpointed) {
        self.reclaim.on_written(self.state.checkpointed_lsn, &checkpointed);
        self.disk_bytes = checkpointed.disk_bytes;
        self.generation = checkpointed.generation;
        (self.excess_bytes, self.renewal_tried_at) = (checkpointed.excess_bytes, None);
    }
}

impl Log {
    /// Returns the maintenance job that is due, if any. The caller runs it on a thread that
    /// may block, and passes the result to `finish_maintenance`. At most one job is in
    /// progress at a time.
    ///
    /// Call this after every barrier and every job, and once per tick, which detects that a full
    /// disk has space again. `idle` means that the node has no other work. The journal then shrinks
    /// and is sealed, which requests a barrier through `wants_barrier`.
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
        self.maintenance.is_under_way = true;
        // Every job measures the free space.
        self.maintenance.is_measure_due = false;
        Some(MaintenanceJob {
            work,
            files: Arc::clone(&self.files),
            checkpoint: Arc::clone(&self.checkpoint),
            garbage: std::mem::take(&mut self.maintenance.garbage),
        })
    }

    /// Schedules a job that measures the free space. A log that writes little has no other jobs for
    /// a long time, and would not notice another program filling its disk.
    pub fn measure_free_space(&mut self) {
        self.maintenance.is_measure_due = true;
    }

    /// Gives back the space that only a busy log needs. Call it at every tick once nothing has been
    /// written for some seconds; maintenance does the work. Large segments are replaced by small
    /// ones, unless they hold many entries, and the checkpoint is renewed if that frees much.
    pub fn shrink(&mut self) {
        let is_troubled = self.setback.is_some() || self.failed.is_some() || self.is_space_scarce();
        if is_troubled || self.maintenance.is_under_way || self.pending.must_sync {
            return;
        }
        let Some(writer) = self.writer.as_mut() else { return };
        self.segment_bytes = self.first_bytes;
        let bytes_max = self.options.first_bytes();
        let is_large = |file: &SegmentFile| file.bytes > bytes_max;
        if let Some(file) =
            self.ready.iter().position(is_large).and_then(|at| self.ready.remove(at))
        {
            self.ready_bytes -= file.bytes;
            self.maintenance.surplus.push(file);
        } else if self.live.back().is_some_and(|last| is_large(&last.segment.file))
            && self.ready_bytes > 0
        {
            // The last segment cannot be checkpointed.
            (writer.active, self.room) = (None, 0);
            self.put_seal();
        } else if self.maintenance.excess_bytes > self.excess_bytes_min() {
            let available = Some(self.maintenance.available_bytes);
            let tried_at = std::mem::replace(&mut self.maintenance.renewal_tried_at, available);
            self.maintenance.is_renewal_due |= tried_at.is_none();
        }
    }

    fn due(&mut self, idle: bool) -> Option<Work> {
        let was_measured = std::mem::take(&mut self.maintenance.was_measured);
        let measure = || (!was_measured).then_some(Work::Measure);
        let is_waiting = self.setback.as_ref().is_some_and(|setback| setback.is_waiting);
        // If the disk has refused a write of the store, more space may never come: only a renewed
        // store can free it. The renewal checks for room itself.
        let is_renewal_untried = self.maintenance.has_store_failed
            && self.maintenance.refusal.is_some()
            && self.refusal_despite_space().is_none();
        if is_renewal_untried && !is_waiting {
            self.maintenance.starved_at = None;
        }
        let available = Some(self.maintenance.available_bytes);
        let has_excess = self.maintenance.excess_bytes > self.excess_bytes_max();
        if has_excess && available > self.maintenance.renewal_tried_at && !is_waiting {
            self.maintenance.renewal_tried_at = available;
            self.maintenance.is_renewal_due = true;
            self.maintenance.starved_at = None;
        }
        if self.maintenance.is_starved() {
            return match !is_waiting && self.refusal_despite_space().is_some() {
                true => Some(Work::Probe { bytes: self.first_bytes }),
                false => measure(),
            };
        }
        // A full disk needs no delay, since it is no longer starved.
        if is_waiting && self.setback.as_ref().is_some_and(|it| it.error.code != Code::NoSpace) {
            return self.maintenance.is_measure_due.then_some(Work::Measure);
        }
        self.is_deferred = false;
        self.maintenance.is_renewal_due |= self.maintenance.has_store_failed;
        let is_short = self.ready_bytes < self.ready_bytes_wanted();
        self.leave_only_segment();
        self.plan_if_due(is_short, idle);
        if self.maintenance.is_space_reserved {
            // The freed space is reserved for one of these.
            if let Some(surplus) = self.surplus() {
                return Some(surplus);
            }
            if let Some((plan, bytes)) = self.take_durable_plan() {
                return Some(Work::Checkpoint(plan, bytes));
            }
            if self.maintenance.is_renewal_due {
                return Some(Work::Renew);
            }
        }
        // The next barrier may need a file sooner than a long job could free one.
        let is_urgent = self.ready_bytes == 0
            && (self.maintenance.is_renewal_due || self.maintenance.is_oldest_dense);
        if let Some(prepare) = self.preparation().filter(|_| is_urgent) {
            return Some(prepare);
        }
        if self.maintenance.is_renewal_due {
            return Some(Work::Renew);
        }
        if let Some((plan, bytes)) = self.take_durable_plan() {
            return Some(Work::Checkpoint(plan, bytes));
        }
        if let Some(prepare) =
            self.preparation().filter(|_| is_short && self.maintenance.plan.is_none())
        {
            return Some(prepare);
        }
        while self.has_surplus(idle) && self.release_one_segment() {}
        if let Some(surplus) = self.surplus() {
            return Some(surplus);
        }
        // Whatever has failed is no longer due.
        self.setback = None;
        let lacks_space = is_short && self.allocatable_bytes() == 0;
        if lacks_space
            || self.admission(0) == Admission::Full
            || self.maintenance.is_measure_due
            || !self.maintenance.garbage.is_empty()
        {
            measure()
        } else {
            None
        }
    }

    /// The excess must not take the room that the renewal needs.
    fn excess_bytes_max(&self) -> u64 {
        (self.allocatable_bytes() / 2).max(self.excess_bytes_min()).min(EXCESS_BYTES_MAX)
    }

    /// Half a segment of sled, which fills a whole one when it is opened.
    fn excess_bytes_min(&self) -> u64 {
        self.checkpoint.spare_bytes() / 8
    }

    /// Continues in the spare segment if the only other one is nearly full, and the disk has no
    /// room for a third. Entries may not use the spare space, and the last segment cannot be
    /// checkpointed, so the log would otherwise stay full however few entries it needs.
    fn leave_only_segment(&mut self) {
        let spare_bytes = self.spare_bytes();
        let is_stuck = self.live.len() == 1
            && self.allocatable_bytes() == 0
            && self.ready_bytes > 0
            && self.room < spare_bytes / 4
            && self.room + self.ready_bytes < spare_bytes + spare_bytes / 4;
        if let Some(writer) = self.writer.as_mut().filter(|_| is_stuck) {
            (writer.active, self.room) = (None, 0);
            if !self.pending.must_sync {
                self.put_seal();
            }
        }
    }

    /// How much is kept prepared: the next segment, and the spare space.
    fn ready_bytes_wanted(&self) -> u64 {
        self.segment_bytes + self.spare_bytes()
    }

    /// The job that creates the next segment, if the journal's size and the disk allow one.
    fn preparation(&self) -> Option<Work> {
        let allowed = self.options.journal_bytes_max().saturating_sub(self.journal_bytes());
        let bytes = self.segment_bytes.min(allowed).min(self.allocatable_bytes());
        let is_filled = self.journal_bytes() + bytes <= FILLED_SEGMENTS * self.first_bytes;
        let zeroed_bytes = if is_filled { bytes } else { 0 };
        (bytes >= self.first_bytes).then_some(Work::Prepare { bytes, zeroed_bytes })
    }

    /// Whether the smallest prepared file is to be deleted. A busy log keeps its files, because
    /// overwriting one is faster than writing a new one.
    fn has_surplus(&self, idle: bool) -> bool {
        let smallest = self.ready.iter().map(|file| file.bytes).min().unwrap_or(0);
        let is_too_large = self.journal_bytes() > self.options.journal_bytes_max();
        is_too_large && self.ready.len() > 1
            || idle && self.ready_bytes - smallest >= self.ready_bytes_wanted()
    }

    fn surplus(&mut self) -> Option<Work> {
        let surplus = std::mem::take(&mut self.maintenance.surplus);
        (!surplus.is_empty()).then_some(Work::Delete(surplus))
    }

    /// Chooses the smallest prepared file for deletion. Returns `false` if there is none.
    fn release_one_segment(&mut self) -> bool {
        let smallest = (0..self.ready.len()).min_by_key(|at| self.ready[*at].bytes);
        let Some(file) = smallest.and_then(|at| self.ready.remove(at)) else { return false };
        self.ready_bytes -= file.bytes;
        self.maintenance.surplus.push(file);
        true
    }

    /// Plans a checkpoint of the oldest segment if the journal cannot grow any more. A sparse one
    /// is also checkpointed in place of creating a file, and when the log is idle.
    fn plan_if_due(&mut self, is_short: bool, idle: bool) {
        let (Some(oldest), None, 2..) =
            (self.live.front(), &self.maintenance.plan, self.live.len())
        else {
            return;
        };
        let has_space = self.allocatable_bytes() > 0;
        let is_forced =
            self.headroom_bytes() < self.options.segment_bytes || is_short && !has_space;
        if is_forced || (is_short || idle) && has_space && !self.maintenance.is_oldest_dense {
            let (plan, bytes) = self.plan_checkpoint();
            let is_dense = bytes > oldest.sparse_bytes() && !self.is_journal_sparse();
            self.maintenance.is_oldest_dense = is_dense;
            self.maintenance.is_plan_outdated = false;
            self.maintenance.plan = (is_forced || !is_dense).then_some((plan, bytes));
        }
    }

    /// Whether the segments before the last one are sparse as a whole. A dense one must not keep
    /// all later ones.
    fn is_journal_sparse(&self) -> bool {
        let closed = self.live.range(..self.live.len().saturating_sub(1));
        let last_lsn = closed.clone().next_back().map_or(0, |live| live.last_lsn);
        let bytes_max = closed.map(LiveSegment::sparse_bytes).sum::<u64>();
        let add = |sum: u64, group: &Arc<GroupIndex>| {
            Some(sum + group.lock().bytes_up_to(last_lsn)).filter(|sum| *sum <= bytes_max)
        };
        self.groups.values().try_fold(0, add).is_some()
    }

    /// The planned checkpoint, once the records that it depends on are durable.
    fn take_durable_plan(&mut self) -> Option<(CheckpointPlan, u64)> {
        if self.maintenance.has_store_failed {
            return None;
        }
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

    fn plan_checkpoint(&self) -> (CheckpointPlan, u64) {
        let segments: Vec<_> = self.live.iter().cloned().collect();
        let last_lsn: Lsn = segments.first().map_or(0, |oldest| oldest.last_lsn);
        let (mut needed, mut bytes) = (BTreeMap::new(), 0);
        for (log_id, group) in &self.groups {
            let (runs, run_bytes) = group.lock().runs_up_to(last_lsn);
            if !runs.is_empty() {
                needed.insert(*log_id, runs);
                bytes += run_bytes;
            }
        }
        (CheckpointPlan { segments, needed, durable_from: self.appended_lsn }, bytes)
    }

    /// Processes the result of a job. **Errors**: `StorageFailed` and `Corrupted`, which are
    /// permanent. After a temporary error the job becomes due again: see [`Log::retry`].
    pub fn finish_maintenance(&mut self, finished: FinishedMaintenance) -> Result<()> {
        self.maintenance.is_under_way = false;
        let had_store_failed =
            std::mem::replace(&mut self.maintenance.has_store_failed, finished.has_store_failed);
        let available_before = self.maintenance.available_bytes;
        // If the free space cannot be measured, the last measurement is the best estimate.
        if let Ok(bytes) = finished.available_bytes {
            self.maintenance.available_bytes = bytes;
        }
        match finished.done {
            Done::Prepared(Ok(file)) => self.add_ready(file),
            // A new file is not part of the log yet, so no failure to create it is final.
            Done::Prepared(Err(error)) | Done::Probed(Err(error)) => self.set_back(error),
            Done::Probed(Ok(())) => self.maintenance.starved_at = None,
            Done::Checkpointed(plan, Ok(checkpointed)) => {
                self.maintenance.state = checkpointed.state;
                self.maintenance.on_written(checkpointed);
                // A successful renewal does not reset this: it does not repair a damaged segment.
                (self.maintenance.failures, self.maintenance.temporary_failures) = (0, 0);
                self.setback = None;
                self.maintenance.is_space_reserved = false;
                self.maintenance.is_renewal_due = false;
                self.recycle(plan);
            }
            Done::Reclaimed(Ok((lsn, checkpointed))) => {
                if !finished.has_store_failed {
                    self.maintenance.reclaim.forget_up_to(lsn);
                }
                self.maintenance.on_written(checkpointed);
            }
            Done::Reclaimed(Err(error)) => {
                self.maintenance.reclaim.suspend();
                return self.retry_checkpoint(error);
            }
            Done::Renewed(Ok(checkpointed)) => {
                self.setback.take_if(|_| had_store_failed);
                self.maintenance.is_renewal_due = false;
                self.maintenance.is_space_reserved = false;
                self.maintenance.on_written(checkpointed);
            }
            Done::Checkpointed(_, Err(error)) => return self.retry_checkpoint(error),
            Done::Renewed(Err(error)) => return self.retry_checkpoint(error),
            // A store that works can do without, and a checkpoint needs less room.
            Done::NoRoomToRenew if !finished.has_store_failed => {
                self.maintenance.is_renewal_due = false;
            }
            // The compaction that would end the wait for room has come already.
            Done::NoRoom if self.maintenance.is_plan_outdated && self.ready.is_empty() => {}
            // Delete a prepared file to make room, then retry the job.
            Done::NoRoom | Done::NoRoomToRenew => {
                self.maintenance.is_space_reserved = self.release_one_segment();
                if !self.maintenance.is_space_reserved {
                    self.maintenance.starve();
                    // Space may have returned since the job looked.
                    self.maintenance.starved_at =
                        self.maintenance.starved_at.min(Some(available_before));
                }
            }
            Done::Deleted(_, Ok(())) => {}
            Done::Deleted(left, Err(error)) => {
                self.maintenance.surplus.extend(left);
                self.set_back(error);
            }
            Done::Measured => self.maintenance.was_measured = true,
        }
        self.grow_with_disk();
        Ok(())
    }

    fn add_ready(&mut self, file: SegmentFile) {
        // A full disk has no room for a file to replace it.
        let is_needed = self.ready.is_empty() && self.allocatable_bytes() == 0;
        if self.options.suits(&file, self.first_bytes) || is_needed {
            self.first_bytes = self.first_bytes.min(file.bytes);
            self.ready_bytes += file.bytes;
            self.ready.push_back(file);
        } else {
            self.maintenance.surplus.push(file);
        }
    }

    /// Recycles the oldest segment, whose records are in the checkpoint now.
    fn recycle(&mut self, plan: CheckpointPlan) {
        for log_id in plan.needed.keys() {
            if let Some(group) = self.groups.get(log_id) {
                group.lock().checkpointed_up_to(plan.last_lsn());
            }
        }
        if let Some(oldest) = self.live.pop_front() {
            self.add_ready(oldest.segment.file.clone());
        }
        self.maintenance.is_oldest_dense = false;
        self.size_next_segment();
    }

    /// After a failed checkpoint, the store is renewed and the checkpoint retried. The
    /// third failure is permanent, as is the first `StorageFailed`. A temporary error does
    /// not count as a failure.
    fn retry_checkpoint(&mut self, error: Error) -> Result<()> {
        // Otherwise a checkpoint that keeps failing would always go before the renewal.
        self.maintenance.is_space_reserved = false;
        if error.code == Code::NoSpace {
            // sled keeps returning its first error, so only a new database works after the
            // disk was full.
            self.maintenance.is_renewal_due = true;
            self.set_back(error);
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
            self.set_back(error);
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
