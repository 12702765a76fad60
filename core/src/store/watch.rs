//! A cursor over the changes of a range.

use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use super::client::StoreClient;
use super::waiting::Deadline;
use super::{Cursor, Event, EventPage, KeyRange, Revision, Store};
use crate::{Canceller, InFlight, Result};

/// The changes of a range, in order, each exactly once. It is a blocking [`Iterator`] and a
/// [`Stream`](futures_core::Stream).
///
/// After an error that is [retriable](crate::Error::retriable), such as `NoLeader`, the watch can
/// be continued without a gap. After any other it ends. `Compacted` means that it fell too far
/// behind, or that the store was restored, recovered or emptied: read the range, and watch after
/// the revision of that read.
pub struct Watch {
    store: Store,
    /// Keeps it in one history.
    client: Arc<StoreClient>,
    range: KeyRange,
    /// The events up to here have been received.
    received: Cursor,
    events: VecDeque<Event>,
    /// The call in flight, the process that made it, and what ends it when the watch is dropped.
    waiting: Option<(InFlight<EventPage>, u32, Canceller)>,
    has_ended: bool,
}

impl Watch {
    pub(super) fn new(
        store: Store,
        client: Arc<StoreClient>,
        range: KeyRange,
        after: Revision,
    ) -> Watch {
        let received = Cursor::after(after);
        Watch {
            store,
            client,
            range,
            received,
            events: VecDeque::new(),
            waiting: None,
            has_ended: false,
        }
    }

    /// The revision through which all events have been returned. A watch after it, on any member,
    /// continues without a gap. It repeats the events of a revision that was returned in part.
    pub fn revision(&self) -> Revision {
        self.events.front().map_or(self.received.revision, |event| event.item.mod_revision - 1)
    }

    /// Like `next`, but returns `None` also if there is no event within `timeout`.
    pub fn next_timeout(&mut self, timeout: Duration) -> Option<Result<Event>> {
        let scheduler = self.store.scheduler();
        let deadline = Deadline::after(&scheduler, timeout);
        while self.events.is_empty() && !self.has_ended {
            let part = match self.wait() {
                Ok(waiting) => waiting.wait_timeout(deadline.left())?,
                Err(error) => Err(error),
            };
            if let Err(error) = self.receive(part) {
                return Some(Err(error));
            }
        }
        self.events.pop_front().map(Ok)
    }

    fn wait(&mut self) -> Result<&mut InFlight<EventPage>> {
        let process_id = std::process::id();
        let waiting = match self.waiting.take() {
            Some(waiting @ (_, caller, _)) if caller == process_id => waiting,
            inherited => {
                // In a forked child it would never complete.
                std::mem::forget(inherited);
                let part =
                    self.store.next_part(&mut self.client, self.range.clone(), self.received);
                let (part, canceller) = part.cancellable();
                (part.submit()?, process_id, canceller)
            }
        };
        Ok(&mut self.waiting.insert(waiting).0)
    }

    fn receive(&mut self, part: Result<EventPage>) -> Result<()> {
        self.cancel_wait();
        let part = part.inspect_err(|error| self.has_ended = !error.retriable())?;
        self.events = part.events.into();
        self.received = part.next;
        Ok(())
    }

    fn cancel_wait(&mut self) {
        if let Some((.., canceller)) = self.waiting.take() {
            canceller.cancel();
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.cancel_wait();
    }
}

impl Iterator for Watch {
    type Item = Result<Event>;

    fn next(&mut self) -> Option<Result<Event>> {
        self.next_timeout(Duration::MAX)
    }
}

impl futures_core::Stream for Watch {
    type Item = Result<Event>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        while self.events.is_empty() && !self.has_ended {
            let part = match self.wait() {
                Ok(waiting) => ready!(Pin::new(waiting).poll(context)),
                Err(error) => Err(error),
            };
            self.receive(part)?;
        }
        Poll::Ready(self.events.pop_front().map(Ok))
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("Watch");
        debug.field("range", &self.range).field("revision", &self.revision());
        debug.finish_non_exhaustive()
    }
}
