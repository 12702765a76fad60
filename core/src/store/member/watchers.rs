//! The watchers that have read all of the history, and wait for more.
//!
//! A watcher has no queue. It is told the place up to which nothing in its range has changed,
//! and reads the history from there. So it spends no time on the changes of other keys, and their
//! compaction does not fail it.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::ops::Bound;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_channel::oneshot;

use crate::os::lock::Mutex;
use crate::store::range::common_prefix;
use crate::store::{Cursor, KeyRange, Revision};
use crate::{Code, Error, Result, Scheduler, Sleep};

const WATCHERS_MAX: u64 = 1 << 20;
/// Timers get a turn after this many watchers have run.
const WOKEN_PER_TURN: usize = 32;

pub(super) struct Watchers(Mutex<Table>);

#[derive(Default)]
struct Table {
    /// The watchers of single keys, which a change finds with one lookup.
    keys: Buckets,
    /// The others, which take a few lookups.
    ranges: Buckets,
    count: u64,
    last_number: u64,
    /// The changes up to here have been matched against all watchers.
    revision: Revision,
    /// Why this member may be missing changes.
    outage: Option<Error>,
    was_used: bool,
}

/// Watchers by the common prefix of their ranges, and then by their numbers. No bucket is empty.
type Buckets = BTreeMap<Box<[u8]>, BTreeMap<u64, Watcher>>;

#[derive(Clone, Copy)]
enum Kind {
    Key,
    Range,
}

impl Kind {
    fn of(range: &KeyRange) -> Kind {
        match range {
            KeyRange::Key(_) => Kind::Key,
            _ => Kind::Range,
        }
    }
}

struct Watcher {
    range: KeyRange,
    after: Revision,
    sender: Sender,
}

type Sender = oneshot::Sender<Cursor>;

/// A place among the watchers. Dropping it gives it up.
pub(super) struct Waiting<'a> {
    watchers: &'a Watchers,
    range: &'a KeyRange,
    number: u64,
    /// Yields the place from which to read the history.
    pub woken: oneshot::Receiver<Cursor>,
}

/// Watchers to wake.
#[must_use]
#[derive(Default)]
pub(super) struct Wakeups(VecDeque<(Sender, Cursor)>);

/// The waker of a timer. Unlike a task that awaits the timer, it never runs on the thread that set
/// it, however soon that fires.
struct Deferred(Mutex<Option<(Wakeups, Scheduler, Sleep)>>);

impl Wakeups {
    /// A task runs on the thread that wakes it. So this leaves that to the scheduler's thread.
    pub fn send(self, scheduler: &Scheduler) {
        if self.0.is_empty() {
            return;
        }
        let deferred = Arc::new(Deferred(Mutex::new(None)));
        let (waker, mut timer) = (Waker::from(deferred.clone()), scheduler.sleep(Duration::ZERO));
        let mut place = deferred.0.lock();
        match Pin::new(&mut timer).poll(&mut Context::from_waker(&waker)) {
            Poll::Pending => *place = Some((self, scheduler.clone(), timer)),
            // The scheduler has closed, which the watchers find out themselves.
            Poll::Ready(_) => self.0.into_iter().for_each(wake),
        }
    }
}

impl Wake for Deferred {
    fn wake(self: Arc<Self>) {
        let Some((mut wakeups, scheduler, _)) = self.0.lock().take() else { return };
        wakeups.0.drain(..wakeups.0.len().min(WOKEN_PER_TURN)).for_each(wake);
        wakeups.send(&scheduler);
    }
}

fn wake((sender, cursor): (Sender, Cursor)) {
    // The watcher may have just given up.
    let _ = sender.send(cursor);
}

impl Watchers {
    pub fn new(revision: Revision) -> Watchers {
        Watchers(Mutex::new(Table { revision, ..Table::default() }))
    }

    pub fn count(&self) -> u64 {
        self.0.lock().count
    }

    /// Waits for a change in `range` after the revision `after`. `None` if later revisions have
    /// already been applied: read those first. **Errors**: that of an outage; `Busy`.
    pub fn wait<'a>(&'a self, range: &'a KeyRange, after: Revision) -> Result<Option<Waiting<'a>>> {
        let mut table = self.0.lock();
        table.was_used = true;
        if after < table.revision {
            return Ok(None);
        }
        if let Some(error) = &table.outage {
            return Err(error.clone());
        }
        if table.count == WATCHERS_MAX {
            let message = format!("{WATCHERS_MAX} watchers are waiting: watch a prefix instead");
            return Err(Error::rejected(Code::Busy, message));
        }
        table.count += 1;
        table.last_number += 1;
        let (number, (sender, woken)) = (table.last_number, oneshot::channel());
        let bucket =
            table.buckets(Kind::of(range)).entry(range.common_prefix().into()).or_default();
        bucket.insert(number, Watcher { range: range.clone(), after, sender });
        Ok(Some(Waiting { watchers: self, range, number, woken }))
    }

    /// These keys have changed, in this order and at these places, and the store is at `revision`.
    pub fn advance<'a>(
        &self,
        changes: impl Iterator<Item = (Cursor, &'a [u8])>,
        revision: Revision,
    ) -> Wakeups {
        let (mut table, mut wakeups) = (self.0.lock(), Wakeups::default());
        for (cursor, key) in changes {
            for (kind, prefix, number) in table.matching(cursor.revision + 1, key) {
                let watcher = table.remove(kind, prefix, number);
                wakeups.0.extend(watcher.map(|watcher| (watcher.sender, cursor)));
            }
        }
        table.revision = revision;
        wakeups
    }

    /// The store is at `revision`, and what has changed on the way is not known here.
    pub fn jump(&self, revision: Revision) -> Wakeups {
        let mut table = self.0.lock();
        let before = std::mem::replace(&mut table.revision, revision);
        table.remove_all(before)
    }

    /// While there is an outage, every wait fails with its error.
    pub fn set_outage(&self, outage: Option<Error>) {
        let mut table = self.0.lock();
        let revision = table.revision;
        let wakeups = outage.is_some().then(|| table.remove_all(revision));
        table.outage = outage;
        drop(table);
        wakeups.unwrap_or_default().0.into_iter().for_each(wake);
    }

    /// Whether a watcher has depended on this member since the last call, or an outage lasts.
    pub fn take_demand(&self) -> bool {
        let mut table = self.0.lock();
        std::mem::take(&mut table.was_used) || table.count > 0 || table.outage.is_some()
    }
}

impl Table {
    /// The buckets and numbers of the watchers that a change concerns. Each step finds a bucket
    /// that is a prefix of the key, or shortens the longest prefix that can be one.
    fn matching<'a>(&self, revision: Revision, key: &'a [u8]) -> Vec<(Kind, &'a [u8], u64)> {
        let (mut found, mut longest) = (Vec::new(), key);
        let mut add = |kind, prefix, bucket: &BTreeMap<u64, Watcher>| {
            let concerned = |it: &Watcher| revision > it.after && it.range.contains(key);
            let numbers = bucket.iter().filter(|(_, watcher)| concerned(watcher));
            found.extend(numbers.map(|(number, _)| (kind, prefix, *number)));
        };
        if let Some(bucket) = self.keys.get(key) {
            add(Kind::Key, key, bucket);
        }
        let up_to = |prefix| (Bound::Unbounded, Bound::Included(prefix));
        while let Some((name, bucket)) = self.ranges.range::<[u8], _>(up_to(longest)).next_back() {
            longest = common_prefix(key, name);
            if longest.len() == name.len() {
                add(Kind::Range, longest, bucket);
                let Some((_, shorter)) = longest.split_last() else { break };
                longest = shorter;
            }
        }
        found
    }

    fn buckets(&mut self, kind: Kind) -> &mut Buckets {
        match kind {
            Kind::Key => &mut self.keys,
            Kind::Range => &mut self.ranges,
        }
    }

    fn remove(&mut self, kind: Kind, prefix: &[u8], number: u64) -> Option<Watcher> {
        let bucket = self.buckets(kind).get_mut(prefix)?;
        let watcher = bucket.remove(&number)?;
        if bucket.is_empty() {
            self.buckets(kind).remove(prefix);
        }
        self.count -= 1;
        Some(watcher)
    }

    /// Nothing has changed for them through `revision`.
    fn remove_all(&mut self, revision: Revision) -> Wakeups {
        self.count = 0;
        let buckets = [std::mem::take(&mut self.keys), std::mem::take(&mut self.ranges)];
        let all =
            buckets.into_iter().flat_map(Buckets::into_values).flat_map(BTreeMap::into_values);
        Wakeups(all.map(|it| (it.sender, Cursor::after(it.after.max(revision)))).collect())
    }
}

impl Waiting<'_> {
    /// Stops waiting. Returns the revision through which the range has not changed; `None` if the
    /// watcher is being woken.
    pub fn give_up(&self) -> Option<Revision> {
        let mut table = self.watchers.0.lock();
        let watcher = table.remove(Kind::of(self.range), self.range.common_prefix(), self.number);
        let revision = table.revision;
        // Dropping its sender wakes the task.
        drop(table);
        watcher.map(|watcher| watcher.after.max(revision))
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.woken.close();
        self.give_up();
    }
}
