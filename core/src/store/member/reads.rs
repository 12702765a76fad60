//! Reads of ranges and of the history, beside `apply`.
//!
//! A read usually begins on the event loop, so its first step is short. Further steps run on the
//! scheduler's thread, as long reads. Those of a range need the state, and may run between two
//! steps of `apply`. A file is read only on threads that may block.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::StoreMember;
use crate::os::lock::RwLock;
use crate::store::state::{HistoryRead, Scan, StoreState};
use crate::store::waiting::Deadline;
use crate::store::{Cursor, Event, EventPage, Item, KeyRange, Page, Query, Revision, TxnResult};
use crate::{Bytes, ClientRole, Code, Error, Result};

/// How many keys or changes a step examines.
const FIRST_STEP: usize = 128;
const LATER_STEP: usize = 2048;
/// For another process: thousands of its reads may complete in one turn of the event loop.
const SHORT_STEP: usize = 8;
/// Copying this much takes about as long as the rest of a request.
const SHORT_BYTES_MAX: usize = 16 << 10;

/// Takes one step of a read.
pub(super) async fn read<T: Send + 'static>(
    member: &StoreMember,
    state: &Arc<RwLock<StoreState>>,
    end: Deadline<'_>,
    step: impl FnOnce(&StoreState) -> Result<T> + Send + 'static,
) -> Result<T> {
    if !member.is_on_disk {
        return member.applied.read(state, step).await;
    }
    let permit = member.permit_for_read(member.admission.admit_file_read(), end).await?;
    let state = state.clone();
    let blocking = member.scheduler.spawn_key_read(move || {
        let _permit = permit;
        let state = state.read();
        let result = step(&state);
        state.keyspace.check().and(result)
    });
    let slow = "the store's file was not read in time: give a large range a `limit`";
    let read = end.limit(pin!(blocking.submit()?)).await?;
    read.ok_or_else(|| Error::rejected(Code::Timeout, slow))?
}

/// `None` unless the first step completes the read, with an answer that is cheap to copy.
pub(super) async fn short_range(
    member: &StoreMember,
    query: &Query,
    end: Deadline<'_>,
) -> Result<Option<Page>> {
    query.range.check()?;
    let query = query.clone();
    let step = move |state: &StoreState| {
        let mut scan = state.keyspace.begin_scan(&query, SHORT_BYTES_MAX)?;
        let is_complete = state.keyspace.continue_scan(&mut scan, SHORT_STEP);
        Ok((is_complete && scan.bytes_left > 0).then_some(scan.page))
    };
    read(member, &member.applied.state(), end, step).await
}

/// Returns items of about `bytes_max`.
pub(super) async fn range(
    member: &StoreMember,
    query: &Query,
    bytes_max: usize,
    end: Deadline<'_>,
) -> Result<Page> {
    query.range.check()?;
    let query = query.clone();
    let begin = move |state: &StoreState| {
        let mut scan = state.keyspace.begin_scan(&query, bytes_max)?;
        let is_complete = state.keyspace.continue_scan(&mut scan, FIRST_STEP);
        Ok((scan, is_complete, (!is_complete).then(|| state.keyspace.pin())))
    };
    let state = member.applied.state();
    let (mut scan, mut is_complete, _pin) = read(member, &state, end, begin).await?;
    while !is_complete {
        member.scheduler.sleep(Duration::ZERO).await?;
        let step = move |state: &StoreState| -> Result<(bool, Scan)> {
            Ok((state.keyspace.continue_scan(&mut scan, LATER_STEP), scan))
        };
        (is_complete, scan) = read(member, &state, end, step).await?;
    }
    Ok(scan.page)
}

/// `command` is a transaction that only reads.
pub(super) async fn txn(
    member: &StoreMember,
    command: Bytes,
    end: Deadline<'_>,
) -> Result<TxnResult> {
    let state = member.applied.state();
    let mut txn = read(member, &state, end, move |state| state.begin_read(&command)).await?;
    while !txn.is_complete() {
        member.scheduler.sleep(Duration::ZERO).await?;
        txn = read(member, &state, end, |state| txn.step(&state.keyspace).map(|()| txn)).await?;
    }
    Ok(txn.result)
}

/// Also returns the revision at which the history ends.
async fn history(member: &StoreMember, part: HistoryRead) -> Result<(EventPage, Revision)> {
    if let Some(view) = member.applied.history() {
        return Ok((view.read(&part)?, view.revision()));
    }
    let step = move |state: &StoreState| {
        Ok((state.keyspace.read_history(&part)?, state.keyspace.revision()))
    };
    Box::pin(read(member, &member.applied.state(), member.deadline(), step)).await
}

/// Waits until there are events, the revision that `start` is within has ended, or `deadline` has
/// passed. Reports progress before it reports an error.
pub(super) async fn changes(
    member: &StoreMember,
    range: &KeyRange,
    start: Cursor,
    role: ClientRole,
    deadline: Deadline<'_>,
) -> Result<EventPage> {
    range.check()?;
    let applied = &member.applied;
    // A client in this process asks for the parts of a revision in one task, which has to yield.
    let mut cursor = start;
    let mut is_first_step = !start.is_within_revision();
    // Even without a wait, an empty result covers what was applied before the call.
    let known = applied.revision();
    let progress = |next| EventPage { events: Vec::new(), next };
    let error = loop {
        let mut permit = None;
        if !std::mem::take(&mut is_first_step) {
            let never = Deadline::after(&member.scheduler, Duration::MAX);
            match member.begin_long_read(role, never).await {
                Ok(admitted) => permit = Some(admitted),
                Err(error) => break error,
            }
        }
        let examined_max = if permit.is_some() { LATER_STEP } else { FIRST_STEP };
        let part = HistoryRead { range: range.clone(), from: cursor, examined_max };
        let (part, revision) = history(member, part).await?;
        if permit.take().is_none() && !is_short(&part.events) {
            continue;
        }
        cursor = part.next;
        if !part.events.is_empty()
            || (start.is_within_revision() && cursor.revision > start.revision)
        {
            return Ok(part);
        }
        let is_at_end = cursor.revision >= revision;
        let waiting = is_at_end.then(|| applied.watchers.wait(range, start, cursor.revision));
        let mut waiting = match waiting.unwrap_or(Ok(None)) {
            Ok(Some(waiting)) => waiting,
            Ok(None) if cursor.revision >= known && deadline.has_passed() => return Ok(part),
            Ok(None) if cursor > start && applied.watchers.is_progress_due(start) => {
                return Ok(part);
            }
            Ok(None) => continue,
            Err(error) => break error,
        };
        let woken = match deadline.limit(&mut waiting.woken).await {
            Ok(Some(woken)) => woken,
            ended => match waiting.give_up().map(|revision| cursor.max(Cursor::after(revision))) {
                Some(next) if next > start => return Ok(progress(next)),
                Some(next) => return ended.map(|_| progress(next)),
                None => (&mut waiting.woken).await,
            },
        };
        let woken = woken.map_err(|_| Error::rejected(Code::Internal, "a watcher was dropped"))?;
        cursor = cursor.max(woken);
        is_first_step = true;
    };
    (cursor > start).then(|| progress(cursor)).ok_or(error)
}

fn is_short(events: &[Event]) -> bool {
    let items = events.iter().flat_map(|event| event.previous.iter().chain([&event.item]));
    items.map(Item::size_bytes).sum::<usize>() <= SHORT_BYTES_MAX
}
