//! Admits incoming transfers after the snapshot storage was full.
//!
//! A transfer that runs out of space loses what it has received, since the log may need the room.
//! Snapshots that fit only one by one would keep evicting each other, and one that does not fit at
//! all would be sent again and again. A refused sender tries again, at little cost.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

/// A lack of space is forgotten when it has held up no transfer for this long.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
/// The pause after a failure is this many times as long as the attempt, and keeps the wasted data
/// below this rate. But it is no longer than the failures have lasted, nor than the limit.
const PAUSE_PER_ATTEMPT: u32 = 4;
const WASTED_BYTES_PER_SECOND: u64 = 1 << 20;
const PAUSE_MAX: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(in crate::runtime) struct Scarcity(Mutex<State>);

#[derive(Default)]
struct State {
    running: usize,
    /// Until then, transfers run one at a time.
    scarce_until: Option<Instant>,
    pauses: BTreeMap<GroupId, Pause>,
}

struct Pause {
    first_failed_at: Instant,
    until: Instant,
    error: Error,
}

/// Counts as a running transfer until it is dropped.
pub(super) struct Admitted<'a> {
    scarcity: &'a Scarcity,
    group_id: GroupId,
    at: Instant,
}

impl Scarcity {
    /// **Errors**: `NoSpace` during the group's pause; `Busy` if it must wait for another transfer.
    pub(super) fn admit(&self, group_id: GroupId, now: Instant) -> Result<Admitted<'_>> {
        let mut state = self.0.lock();
        state.pauses.retain(|_, pause| now < pause.until + REMEMBERED_FOR);
        if let Some(pause) = state.pauses.get(&group_id).filter(|pause| now < pause.until) {
            let seconds = (pause.until - now).as_secs() + 1;
            let message = format!("{}. It is accepted again in {seconds} s", pause.error.message);
            return Err(Error::rejected(Code::NoSpace, message));
        }
        if state.running > 0 && state.scarce_until.is_some_and(|until| now < until) {
            state.scarce_until = Some(now + REMEMBERED_FOR);
            let message = "the receiver is short of space, and takes one snapshot at a time";
            return Err(Error::rejected(Code::Busy, message));
        }
        state.running += 1;
        Ok(Admitted { scarcity: self, group_id, at: now })
    }
}

impl Admitted<'_> {
    /// The transfer has ended after `bytes` of its stream.
    pub(super) fn end(self, failure: Option<&Error>, bytes: u64, now: Instant) {
        let mut state = self.scarcity.0.lock();
        let Some(error) = failure else { return drop(state.pauses.remove(&self.group_id)) };
        if error.code != Code::NoSpace {
            return;
        }
        let first_failed_at = state.pauses.get(&self.group_id).map_or(now, |it| it.first_failed_at);
        let cost = Duration::from_secs(bytes / WASTED_BYTES_PER_SECOND)
            .max((now - self.at) * PAUSE_PER_ATTEMPT);
        let until = now + cost.min(now - first_failed_at).min(PAUSE_MAX);
        state.pauses.insert(self.group_id, Pause { first_failed_at, until, error: error.clone() });
        state.scarce_until = Some(now + REMEMBERED_FOR);
    }
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        self.scarcity.0.lock().running -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full() -> Error {
        Error::rejected(Code::NoSpace, "full")
    }

    #[test]
    fn a_snapshot_that_does_not_fit_is_sent_ever_less_often_until_it_has_arrived() {
        let (scarcity, start) = (Scarcity::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let attempt = |seconds: &u64| {
            let admitted = scarcity.admit(1, at(*seconds));
            admitted.map(|it| it.end(Some(&full()), 50 << 20, at(seconds + 1))).is_ok()
        };
        let attempts: Vec<u64> = (0..200).step_by(5).filter(attempt).collect();
        assert_eq!(attempts, [0, 5, 15, 35, 75, 130, 185]);
        assert!(scarcity.admit(2, at(200)).is_ok(), "other groups are not paused");

        scarcity.admit(1, at(240)).unwrap().end(None, 60 << 20, at(241));
        assert!([245, 250].iter().all(attempt));
    }

    #[test]
    fn transfers_run_one_at_a_time_from_a_lack_of_space_until_none_has_waited() {
        let (scarcity, start) = (Scarcity::default(), Instant::now());
        let admit =
            |group_id, seconds| scarcity.admit(group_id, start + Duration::from_secs(seconds));
        let (first, _second) = (admit(1, 0).unwrap(), admit(2, 0).unwrap());
        first.end(Some(&full()), 0, start);
        for seconds in [1, 50, 100] {
            assert_eq!(admit(1, seconds).err().map(|error| error.code), Some(Code::Busy));
        }
        assert!(admit(1, 161).is_ok());
    }
}
