//! Reads of ranges and of the history, beside `apply`.
//!
//! A read usually begins on the event loop, so its first step is short. Further steps run on the
//! scheduler's thread, or between two steps of `apply`.

use std::time::Duration;

use super::machine::Applied;
use crate::os::lock::RwLock;
use crate::store::state::State;
use crate::store::waiting::Deadline;
use crate::store::{Changes, KeyRange, Page, Query, Revision};
use crate::{Code, Error, Result, Scheduler};

/// How many keys or changes a step examines.
const FIRST_STEP: usize = 128;
const LATER_STEP: usize = 2048;

struct Steps<'a> {
    applied: &'a Applied,
    scheduler: &'a Scheduler,
    is_first: bool,
}

impl Steps<'_> {
    /// Calls `step` with the state and the number of things that it may examine.
    async fn next<T>(
        &mut self,
        state: &RwLock<State>,
        step: impl FnOnce(&State, usize) -> T,
    ) -> Result<T> {
        let mut size = FIRST_STEP;
        if !std::mem::take(&mut self.is_first) {
            self.scheduler.sleep(Duration::ZERO).await?;
            size = LATER_STEP;
        }
        Ok(self.applied.read(state, |state| step(state, size)).await)
    }
}

/// Returns items of about `bytes_max`.
pub(super) async fn range(
    applied: &Applied,
    scheduler: &Scheduler,
    query: &Query,
    bytes_max: usize,
) -> Result<Page> {
    query.range.check()?;
    let (state, mut steps) = (applied.state(), Steps { applied, scheduler, is_first: true });
    let begin = |state: &State, keys_max| -> Result<_> {
        let mut scan = state.keyspace.begin_scan(query)?;
        scan.bytes_left = bytes_max;
        let is_complete = state.keyspace.continue_scan(&mut scan, keys_max);
        Ok((scan, (!is_complete).then(|| state.keyspace.pin())))
    };
    let (mut scan, mut pin) = steps.next(&state, begin).await??;
    while pin.is_some() {
        let step = |state: &State, keys_max| state.keyspace.continue_scan(&mut scan, keys_max);
        if steps.next(&state, step).await? {
            pin = None;
        }
    }
    Ok(scan.page)
}

/// Waits until there are events, or until `deadline`. Reports progress before it reports an error.
pub(super) async fn changes(
    applied: &Applied,
    scheduler: &Scheduler,
    range: &KeyRange,
    start: Revision,
    deadline: Deadline<'_>,
) -> Result<Changes> {
    range.check()?;
    let (mut steps, mut after) = (Steps { applied, scheduler, is_first: true }, start);
    // Even without a wait, an empty result covers what was applied before the call.
    let known = applied.status().revision;
    let progress = |revision| Changes { events: Vec::new(), revision };
    let error = loop {
        let step = |state: &State, changes_max| state.keyspace.changes(range, after, changes_max);
        match steps.next(&applied.state(), step).await.and_then(|changes| changes) {
            Ok(changes) if changes.events.is_empty() => after = changes.revision,
            Ok(changes) => return Ok(changes),
            Err(error) if error.code == Code::Compacted => return Err(error),
            Err(error) => break error,
        }
        let mut waiting = match applied.watchers.wait(range, after) {
            Ok(Some(waiting)) => waiting,
            Ok(None) if after >= known && deadline.has_passed() => return Ok(progress(after)),
            Ok(None) => continue,
            Err(error) => break error,
        };
        let woken = match deadline.limit(&mut waiting.woken).await {
            Ok(Some(woken)) => woken,
            ended => match waiting.give_up() {
                Some(revision) if revision > start => return Ok(progress(revision)),
                Some(revision) => return ended.map(|_| progress(revision)),
                None => (&mut waiting.woken).await,
            },
        };
        after = woken.map_err(|_| Error::rejected(Code::Internal, "a watcher was dropped"))?;
        steps.is_first = true;
    };
    (after > start).then(|| progress(after)).ok_or(error)
}
