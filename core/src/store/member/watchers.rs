//! The watchers that have read all of the history, and wait for more.
//!
//! A watcher has no queue. It is told the place up to which nothing in its range has changed,
//! and reads the history from there. So it spends no time on the changes of other keys, and their
//! compaction does not fail it. And `apply` spends no time on the watchers that a change does not
//! concern, however many a reader adds.
//!
//! A client continues on another member from the last place that it was told. So when a compaction
//! may have passed that place, all watchers report their progress.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_channel::oneshot;

use super::range_tree::RangeTree;
use crate::os::lock::Mutex;
use crate::store::{Cursor, KeyRange, Revision};
use crate::{Code, Error, Result, Scheduler, SleepFuture};

const WATCHERS_MAX: u64 = 1 << 20;
/// Timers get a turn after this many watchers have run.
const WOKEN_PER_TURN: usize = 32;

pub(super) struct Watchers(Mutex<WatcherTable>);

#[derive(Default)]
struct WatcherTable {
    /// The watchers that the next change in their range wakes.
    current: RangeTree<CursorSender>,
    /// Those that wait for changes after a later revision, by that and by their numbers.
    ahead: BTreeMap<(Revision, u64), (KeyRange, CursorSender)>,
    count: u64,
    last_number: u64,
    /// The changes up to here have been matched against all watchers.
    revision: Revision,
    /// Watchers that have begun before this revision report their progress, instead of waiting.
    reported: Revision,
    /// Why this member may be missing changes.
    outage: Option<Error>,
    was_used: bool,
}

type CursorSender = oneshot::Sender<Cursor>;

/// A place among the watchers. Dropping it gives it up.
pub(super) struct WatcherGuard<'a> {
    watchers: &'a Watchers,
    range: &'a KeyRange,
    after: Revision,
    number: u64,
    /// Yields the place from which to read the history.
    pub woken: oneshot::Receiver<Cursor>,
}

/// Watchers to wake.
#[must_use]
#[derive(Default)]
pub(super) struct Wakeups(VecDeque<(CursorSender, Cursor)>);

/// The waker of a timer. Unlike a task that awaits the timer, it never runs on the thread that set
/// it, however soon that fires.
struct Deferred(Mutex<Option<(Wakeups, Scheduler, SleepFuture)>>);

impl Wakeups {
    /// A task runs on the thread that wakes it. So this leaves that to the scheduler's thread.
    pub fn send(self, scheduler: &Scheduler) {
        if self.0.is_empty() {
            return;
        }
        let deferred = Arc::new(Deferred(Mutex::new(None)));
        let waker = Waker::from(deferred.clone());
        let mut timer = scheduler.sleep(Duration::ZERO);
        let mut place = deferred.0.lock();
        match Pin::new(&mut timer).poll(&mut Context::from_waker(&waker)) {
            Poll::Pending => *place = Some((self, scheduler.clone(), timer)),
            // The scheduler has closed, which the watchers find out themselves.
            Poll::Ready(_) => {
                for wakeup in self.0 {
                    wake(wakeup);
                }
            }
        }
    }
}

impl Wake for Deferred {
    fn wake(self: Arc<Self>) {
        let Some((mut wakeups, scheduler, _)) = self.0.lock().take() else { return };
        for wakeup in wakeups.0.drain(..wakeups.0.len().min(WOKEN_PER_TURN)) {
            wake(wakeup);
        }
        wakeups.send(&scheduler);
    }
}

fn wake((sender, cursor): (CursorSender, Cursor)) {
    // The watcher may have just given up.
    let _ = sender.send(cursor);
}

impl Watchers {
    pub fn new(revision: Revision) -> Watchers {
        Watchers(Mutex::new(WatcherTable { revision, ..WatcherTable::default() }))
    }

    pub fn count(&self) -> u64 {
        self.0.lock().count
    }

    pub fn is_progress_due(&self, start: Cursor) -> bool {
        start.revision < self.0.lock().reported
    }

    /// The history before this revision is gone.
    pub fn on_compacted(&self, compacted: Revision) -> Wakeups {
        let mut table = self.0.lock();
        if compacted <= table.reported {
            return Wakeups::default();
        }
        let revision = table.revision;
        table.reported = revision;
        table.remove_all(revision)
    }

    /// Waits for a change in `range` after the revision `after`, for a watcher that has begun at
    /// `start`. `None` if its progress is due, or later revisions have already been applied: read
    /// those first. **Errors**: that of an outage; `Busy`.
    pub fn wait<'a>(
        &'a self,
        range: &'a KeyRange,
        start: Cursor,
        after: Revision,
    ) -> Result<Option<WatcherGuard<'a>>> {
        let mut table = self.0.lock();
        table.was_used = true;
        if after < table.revision || start.revision < table.reported {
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
        let number = table.last_number;
        let (sender, woken) = oneshot::channel();
        if after == table.revision {
            table.current.insert(range.clone(), number, sender);
        } else {
            table.ahead.insert((after, number), (range.clone(), sender));
        }
        Ok(Some(WatcherGuard { watchers: self, range, after, number, woken }))
    }

    /// These keys have changed, in this order and at these places, and the store is at `revision`.
    pub fn advance<'a>(
        &self,
        changes: impl Iterator<Item = (Cursor, &'a [u8])>,
        revision: Revision,
    ) -> Wakeups {
        let mut table = self.0.lock();
        let mut wakeups = Wakeups::default();
        let mut found = Vec::new();
        for (cursor, key) in changes {
            table.reach(cursor.revision);
            table.current.remove_containing(key, &mut found);
            wakeups.0.extend(found.drain(..).map(|sender| (sender, cursor)));
        }
        table.count -= wakeups.0.len() as u64;
        table.revision = revision;
        wakeups
    }

    /// The store is at `revision`, and what has changed on the way is not known here.
    pub fn jump(&self, revision: Revision) -> Wakeups {
        let mut table = self.0.lock();
        let before = std::mem::replace(&mut table.revision, revision);
        table.reported = table.reported.min(revision);
        table.remove_all(before)
    }

    /// While there is an outage, every wait fails with its error.
    pub fn set_outage(&self, outage: Option<Error>) {
        let mut table = self.0.lock();
        let revision = table.revision;
        let wakeups = outage.is_some().then(|| table.remove_all(revision));
        table.outage = outage;
        drop(table);
        for wakeup in wakeups.unwrap_or_default().0 {
            wake(wakeup);
        }
    }

    /// Whether a watcher has depended on this member since the last call, or an outage lasts.
    pub fn take_demand(&self) -> bool {
        let mut table = self.0.lock();
        std::mem::take(&mut table.was_used) || table.count > 0 || table.outage.is_some()
    }
}

impl WatcherTable {
    /// The changes that follow concern the watchers that wait for those after `revision`.
    fn reach(&mut self, revision: Revision) {
        while let Some(first) = self.ahead.first_entry().filter(|it| it.key().0 <= revision) {
            let ((_, number), (range, sender)) = first.remove_entry();
            self.current.insert(range, number, sender);
        }
    }

    /// Nothing has changed for them through `revision`.
    fn remove_all(&mut self, revision: Revision) -> Wakeups {
        self.count = 0;
        let mut found = Vec::new();
        self.current.remove_all(&mut found);
        let current = found.into_iter().map(|sender| (sender, Cursor::after(revision)));
        let ahead = std::mem::take(&mut self.ahead).into_iter();
        let ahead = ahead.map(|((after, _), (_, it))| (it, Cursor::after(after.max(revision))));
        Wakeups(current.chain(ahead).collect())
    }
}

impl WatcherGuard<'_> {
    /// Stops waiting. Returns the revision through which the range has not changed; `None` if the
    /// watcher is being woken.
    pub fn give_up(&self) -> Option<Revision> {
        let mut table = self.watchers.0.lock();
        let ahead = table.ahead.remove(&(self.after, self.number)).map(|(_, sender)| sender);
        let sender = ahead.or_else(|| table.current.remove(self.range, self.number));
        table.count -= u64::from(sender.is_some());
        let revision = table.revision;
        // Dropping its sender wakes the task.
        drop(table);
        sender.map(|_| self.after.max(revision))
    }
}

impl Drop for WatcherGuard<'_> {
    fn drop(&mut self) {
        self.woken.close();
        self.give_up();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watcher_of_a_later_revision_is_not_examined_until_the_store_has_reached_that() {
        let watchers = Watchers::new(1);
        let range = KeyRange::all();
        let [_first, second, _third] =
            [3, 3, 9].map(|after| watchers.wait(&range, Cursor::after(after), after).unwrap());
        let woken_at = |revision: Revision| {
            let change = (Cursor::after(revision - 1), &b"key"[..]);
            watchers.advance([change].into_iter(), revision).0.len()
        };
        assert_eq!([2, 3].map(woken_at), [0, 0]);
        assert_eq!(watchers.0.lock().ahead.len(), 3);
        assert_eq!(second.unwrap().give_up(), Some(3));
        assert_eq!([4, 5].map(woken_at), [1, 0]);
        assert_eq!(watchers.count(), 1);
        assert_eq!(watchers.jump(7).0[0].1, Cursor::after(9));
    }

    #[test]
    fn quiet_watchers_report_their_progress_once_a_compaction_may_have_passed_them() {
        let watchers = Watchers::new(1);
        let range = KeyRange::Key("quiet".into());
        let start = Cursor::after(1);
        let _waiting = watchers.wait(&range, start, 1).unwrap().unwrap();
        assert!(watchers.advance([(start, &b"busy"[..])].into_iter(), 9).0.is_empty());
        assert_eq!(watchers.on_compacted(5).0[0].1, Cursor::after(9));
        assert!(
            watchers.is_progress_due(start) && watchers.wait(&range, start, 9).unwrap().is_none()
        );
        let _waiting = watchers.wait(&range, Cursor::after(9), 9).unwrap().unwrap();
        assert!(watchers.on_compacted(9).0.is_empty());
    }
}
