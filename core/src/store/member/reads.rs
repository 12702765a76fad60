//! Reads of ranges and of the history, beside `apply`.
//!
//! A read usually begins on the event loop, so its first step is short and does not wait for the
//! lock. Further steps run on the scheduler's thread, and let `apply` in between.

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
        if std::mem::take(&mut self.is_first) {
            if let Some(state) = state.try_read() {
                return Ok(step(&state, FIRST_STEP));
            }
        }
        self.scheduler.sleep(Duration::ZERO).await?;
        Ok(step(&state.read(), LATER_STEP))
    }
}

pub(super) async fn range(applied: &Applied, scheduler: &Scheduler, query: &Query) -> Result<Page> {
    query.range.check()?;
    let (state, mut steps) = (applied.state(), Steps { scheduler, is_first: true });
    let begin = |state: &State, keys_max| -> Result<_> {
        let mut scan = state.keyspace.begin_scan(query)?;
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

/// Waits until there are events, or until `deadline`.
pub(super) async fn changes(
    applied: &Applied,
    scheduler: &Scheduler,
    range: &KeyRange,
    mut after: Revision,
    deadline: Deadline<'_>,
) -> Result<Changes> {
    range.check()?;
    let mut steps = Steps { scheduler, is_first: true };
    // Even without a wait, an empty result covers what was applied before the call.
    let known = applied.status().revision;
    loop {
        let step = |state: &State, changes_max| state.keyspace.changes(range, after, changes_max);
        let changes = steps.next(&applied.state(), step).await??;
        if !changes.events.is_empty() {
            return Ok(changes);
        }
        after = changes.revision;
        let Some(mut waiting) = applied.watchers.wait(range, after)? else {
            if after >= known && deadline.has_passed() {
                return Ok(changes);
            }
            continue;
        };
        let woken = match deadline.limit(&mut waiting.woken).await? {
            Some(woken) => woken,
            None => match waiting.give_up() {
                Some(revision) => return Ok(Changes { events: Vec::new(), revision }),
                None => (&mut waiting.woken).await,
            },
        };
        after = woken.map_err(|_| Error::rejected(Code::Internal, "a watcher was dropped"))??;
        steps.is_first = true;
    }
}
