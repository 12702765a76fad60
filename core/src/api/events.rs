//! The events of a group, as an iterator or a stream.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_core::Stream;

use crate::runtime::{Subscription, is_library_thread};
use crate::types::event::GroupEvent;

/// The events of a group, in order: see [`Group::events`](crate::Group::events).
///
/// `next` blocks until there is an event, and returns `None` after `stop` or `close`. A failure of
/// the group is the event [`GroupEvent::Failed`], and does not end the iterator. On a thread of the
/// library, where blocking would deadlock, `next` returns `None` instead of blocking.
pub struct Events(pub(super) Arc<Subscription>);

impl Events {
    /// The same events, for asynchronous code.
    pub fn into_stream(self) -> EventStream {
        EventStream(self.0)
    }
}

impl Iterator for Events {
    type Item = GroupEvent;

    fn next(&mut self) -> Option<GroupEvent> {
        if is_library_thread() {
            return self.0.try_next();
        }
        self.0.wait_next()
    }
}

/// The events of a group as a [`Stream`], which ends once the group has stopped.
pub struct EventStream(Arc<Subscription>);

impl EventStream {
    /// The next event; `None` once the group has stopped. Dropping the future loses no event.
    pub async fn recv(&mut self) -> Option<GroupEvent> {
        poll_fn(|context| self.0.poll_next(context.waker())).await
    }
}

impl Stream for EventStream {
    type Item = GroupEvent;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<GroupEvent>> {
        self.0.poll_next(context.waker())
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Events").finish_non_exhaustive()
    }
}

impl fmt::Debug for EventStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EventStream").finish_non_exhaustive()
    }
}
