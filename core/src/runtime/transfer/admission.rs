//! Admits incoming transfers after the snapshot storage was full.
//!
//! A transfer that runs out of space loses what it has received, since the log may need the room.
//! Snapshots that fit only one by one would keep evicting each other, and one that does not fit at
//! all would be sent again and again. So they take turns for a while, and a group that keeps
//! failing is refused, which costs its sender little. Both end early if space is freed.
//!
//! A snapshot that did not fit has also shown the least that it needs. It is refused until there is
//! that much room, or until the state has had time to shrink.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::os::lock::Mutex;
use crate::snapshot::Begin;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Uuid};

/// After a lack of space, transfers take turns for at least this long.
const TURNS_MIN: Duration = Duration::from_secs(5);
/// The pause after a failure is this many times as long as the attempt, and keeps the wasted data
/// below this rate. But it is no longer than the failures have lasted, nor than the limit.
const PAUSE_PER_ATTEMPT: u32 = 4;
const WASTED_BYTES_PER_SECOND: u64 = 1 << 20;
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// Smaller gains of free space happen all the time on a disk that the log uses too.
const FREED_BYTES_MIN: u64 = 8 << 20;

#[derive(Default)]
pub struct ReceiveAdmission(Mutex<AdmissionState>);

/// The time, and the free space of the storage. That is 0 if it is unknown.
#[derive(Clone, Copy)]
pub(super) struct SpaceSample {
    pub(super) now: Instant,
    pub(super) free_bytes: u64,
}

#[derive(Default)]
struct AdmissionState {
    /// The transfers that run or wait, numbered in the order of their arrival, each with the free
    /// space at its beginning.
    tickets: BTreeMap<u64, u64>,
    /// While this lasts, transfers run one at a time.
    serial_period: Option<Restriction>,
    backoffs: BTreeMap<GroupId, Box<GroupBackoff>>,
    needs: BTreeMap<GroupId, KnownNeed>,
}

struct KnownNeed {
    /// `None` for the stream of an on-disk state machine, which has a new id each time.
    snapshot: Option<Uuid>,
    bytes: u64,
    until: Instant,
}

fn stored_snapshot(begin: &Begin) -> Option<Uuid> {
    (begin.stream_bytes > 0).then_some(begin.point.snapshot)
}

#[derive(Clone, Copy)]
struct Restriction {
    until: Instant,
    /// This much was not enough.
    free_bytes: u64,
}

impl Restriction {
    fn lasts(self, space_sample: SpaceSample) -> bool {
        space_sample.now < self.until
            && space_sample.free_bytes < self.free_bytes.saturating_add(FREED_BYTES_MIN)
    }
}

struct GroupBackoff {
    first_failed_at: Instant,
    /// The free space that the last attempt had.
    room_bytes: u64,
    restriction: Restriction,
    error: Error,
}

/// A place among the transfers, until it is dropped.
pub(super) struct TransferPermit<'a> {
    admission: &'a ReceiveAdmission,
    ticket: u64,
    group_id: GroupId,
    /// When its turn came.
    began: SpaceSample,
}

impl ReceiveAdmission {
    pub(super) fn note_need(&self, begin: &Begin, bytes: u64, now: Instant) {
        let need = KnownNeed { snapshot: stored_snapshot(begin), bytes, until: now + PAUSE_MAX };
        self.0.lock().needs.insert(begin.point.group_id, need);
    }

    /// The least room that this snapshot is known to need.
    pub(super) fn needed_bytes(&self, begin: &Begin, now: Instant) -> u64 {
        let mut state = self.0.lock();
        state.needs.retain(|_, need| now < need.until);
        let need = state.needs.get(&begin.point.group_id);
        need.filter(|need| need.snapshot == stored_snapshot(begin)).map_or(0, |need| need.bytes)
    }

    /// **Errors**: `NoSpace` during the group's pause.
    pub(super) fn admit(
        &self,
        group_id: GroupId,
        space_sample: SpaceSample,
    ) -> Result<TransferPermit<'_>> {
        let mut state = self.0.lock();
        let now = space_sample.now;
        // A group that has not tried again for so long no longer needs the snapshot.
        state.backoffs.retain(|_, backoff| now < backoff.restriction.until + PAUSE_MAX);
        if let Some(backoff) =
            state.backoffs.get(&group_id).filter(|it| it.restriction.lasts(space_sample))
        {
            let seconds = (backoff.restriction.until - now).as_secs() + 1;
            let message =
                format!("{}. It is accepted again within {seconds} s", backoff.error.message);
            return Err(Error::rejected(Code::NoSpace, message));
        }
        let ticket = state.tickets.last_key_value().map_or(0, |(last, _)| last + 1);
        state.tickets.insert(ticket, space_sample.free_bytes);
        Ok(TransferPermit { admission: self, ticket, group_id, began: space_sample })
    }
}

impl TransferPermit<'_> {
    /// Whether the transfer may begin. Ask until it may.
    pub(super) fn has_turn(&mut self, space_sample: SpaceSample) -> bool {
        let mut state = self.admission.0.lock();
        self.began = space_sample;
        state.tickets.insert(self.ticket, space_sample.free_bytes);
        state.serial_period.take_if(|serial_period| !serial_period.lasts(space_sample));
        state.serial_period.is_none() || state.tickets.keys().next() == Some(&self.ticket)
    }

    /// The transfer has ended after `bytes` of its stream. `space_sample` is from after the blocks
    /// of a failed one were deleted.
    pub(super) fn end(self, failure: Option<&Error>, bytes: u64, space_sample: SpaceSample) {
        let mut state = self.admission.0.lock();
        let now = space_sample.now;
        // What it has stored may count towards the next attempt.
        state.needs.remove(&self.group_id);
        let Some(error) = failure else { return drop(state.backoffs.remove(&self.group_id)) };
        if error.code != Code::NoSpace {
            return;
        }
        // Other files may have taken a part of the room that it began with.
        let room_bytes = match state.tickets.len() {
            1 => self.began.free_bytes.min(space_sample.free_bytes),
            _ => self.began.free_bytes,
        };
        state.tickets.insert(self.ticket, room_bytes);
        let earlier = state.backoffs.get(&self.group_id);
        let first_failed_at = earlier.map_or(now, |it| it.first_failed_at);
        // Space that comes and goes must not end each pause. But the first attempt may have begun
        // before the disk filled up.
        let repeated = earlier.filter(|it| it.restriction.until > it.first_failed_at);
        let free_bytes = repeated.map_or(0, |it| it.room_bytes).max(room_bytes);
        let time_cost = (now - self.began.now) * PAUSE_PER_ATTEMPT;
        let cost = Duration::from_secs(bytes / WASTED_BYTES_PER_SECOND).max(time_cost);
        let until = now + cost.min(now - first_failed_at).min(PAUSE_MAX);
        let restriction = Restriction { until, free_bytes };
        let backoff =
            GroupBackoff { first_failed_at, room_bytes, restriction, error: error.clone() };
        state.backoffs.insert(self.group_id, Box::new(backoff));
        // A snapshot that fits takes no longer alone, so several arrive before the next collision.
        let until = now + time_cost.max(TURNS_MIN);
        let free_bytes = state.tickets.values().copied().max().unwrap_or(0);
        let earlier = state.serial_period.unwrap_or(Restriction { until, free_bytes });
        let until = until.max(earlier.until);
        let free_bytes = free_bytes.max(earlier.free_bytes);
        state.serial_period = Some(Restriction { until, free_bytes });
    }
}

impl Drop for TransferPermit<'_> {
    fn drop(&mut self) {
        self.admission.0.lock().tickets.remove(&self.ticket);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full() -> Error {
        Error::rejected(Code::NoSpace, "full")
    }

    fn space_sample(start: Instant, seconds: u64, free_mib: u64) -> SpaceSample {
        SpaceSample { now: start + Duration::from_secs(seconds), free_bytes: free_mib << 20 }
    }

    #[test]
    fn a_snapshot_that_does_not_fit_is_sent_ever_less_often_until_space_is_freed() {
        let admission = ReceiveAdmission::default();
        let start = Instant::now();
        let at = |seconds| space_sample(start, seconds, 50);
        let attempt = |seconds: &u64| {
            let admitted = admission.admit(1, at(*seconds));
            admitted.map(|it| it.end(Some(&full()), 50 << 20, at(seconds + 1))).is_ok()
        };
        let attempts: Vec<u64> = (0..200).step_by(5).filter(attempt).collect();
        assert_eq!(attempts, [0, 5, 15, 35, 75, 130, 185]);
        assert!(admission.admit(2, at(200)).is_ok(), "other groups are not paused");

        admission.admit(1, space_sample(start, 200, 70)).unwrap().end(None, 60 << 20, at(201));
        assert!([205, 210].iter().all(attempt));
    }

    #[test]
    fn turns_end_when_a_file_that_filled_the_disk_during_the_transfer_is_gone() {
        let admission = ReceiveAdmission::default();
        let start = Instant::now();
        let failing = admission.admit(1, space_sample(start, 0, 400)).unwrap();
        failing.end(Some(&full()), 64 << 20, space_sample(start, 100, 99));
        let later = space_sample(start, 101, 120);
        let [_first, mut second] = [1, 2].map(|group_id| admission.admit(group_id, later).unwrap());
        assert!(second.has_turn(later));
    }

    #[test]
    fn transfers_take_turns_after_a_lack_of_space_for_a_while_or_until_space_is_freed() {
        let start = Instant::now();
        let scarce = space_sample(start, 0, 50);
        for relieved in [space_sample(start, 5, 50), space_sample(start, 1, 70)] {
            let admission = ReceiveAdmission::default();
            let [failing, mut first, mut second, mut third] =
                [1, 2, 3, 4].map(|group_id| admission.admit(group_id, scarce).unwrap());
            assert!(first.has_turn(scarce));
            failing.end(Some(&full()), 0, scarce);
            assert!(!second.has_turn(scarce));
            drop(first);
            assert!(second.has_turn(scarce) && !third.has_turn(scarce));
            assert!(third.has_turn(relieved));
        }
    }
}
