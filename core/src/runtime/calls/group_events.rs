//! Passes the events of one group to the program: to its listener, and to its subscriptions.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::subscriptions::Subscriptions;
use crate::os::lock::Mutex;
use crate::types::event::GroupEvent;
use crate::types::ids::GroupId;

/// How many events may wait for a group's listener.
const EVENTS_MAX: usize = 1024;

type EventListener = Box<dyn FnMut(GroupEvent) + Send>;

#[derive(Default)]
pub(crate) struct GroupEvents {
    group_id: GroupId,
    pub(crate) subscriptions: Subscriptions,
    place: Mutex<ListenerPlace>,
    /// How many events are queued for the listener.
    queued_count: AtomicUsize,
    /// Whether the last `LeaderStart` was queued.
    has_admitted_start: AtomicBool,
}

#[derive(Default)]
struct ListenerPlace {
    listener: Option<EventListener>,
    /// The group has stopped, and the listener has received its last event. Any new listener is
    /// dropped immediately.
    over: bool,
    /// Counts the calls of `set_listener`: a listener may replace itself while it is being called.
    version: u64,
    /// This listener has got a `LeaderStart`, and not yet its `LeaderStop`.
    has_start: bool,
}

impl GroupEvents {
    pub(super) fn new(group_id: GroupId) -> GroupEvents {
        GroupEvents { group_id, ..GroupEvents::default() }
    }

    pub(crate) fn set_listener(&self, listener: Option<EventListener>) {
        let mut place = self.place.lock();
        let dropped = if place.over {
            listener
        } else {
            place.version += 1;
            place.has_start = false;
            std::mem::replace(&mut place.listener, listener)
        };
        // Release the lock first: dropping a listener runs the program's code, which may call this
        // group.
        drop(place);
        drop(dropped);
    }

    /// Drops the listener; later ones are dropped as soon as they are set. The drop signals to the
    /// program that no more events will come.
    pub(crate) fn end(&self) {
        self.subscriptions.end();
        let mut place = self.place.lock();
        place.over = true;
        place.version += 1;
        let last = place.listener.take();
        drop(place);
        drop(last);
    }

    /// Counts one more event for the listener, if the limit allows. A listener that blocks misses
    /// later events, but never the stop of a start; the status is always current.
    pub(crate) fn admits(&self, event: &GroupEvent) -> bool {
        let mut is_admitted = self.queued_count.fetch_add(1, Ordering::Relaxed) < EVENTS_MAX;
        let has_start = &self.has_admitted_start;
        match event {
            GroupEvent::LeaderStart { .. } => has_start.store(is_admitted, Ordering::Relaxed),
            GroupEvent::LeaderStop { .. } => is_admitted = has_start.load(Ordering::Relaxed),
            _ => {}
        }
        if !is_admitted {
            self.queued_count.fetch_sub(1, Ordering::Relaxed);
        }
        is_admitted
    }

    /// Delivers an event that was admitted, on the completion thread.
    pub(crate) fn deliver(&self, group_event: GroupEvent) {
        self.queued_count.fetch_sub(1, Ordering::Relaxed);
        self.subscriptions.publish(&group_event);
        self.call_listener(group_event);
    }

    /// Tells a new listener that this member leads already, on the completion thread.
    pub(crate) fn repeat_leader_start(&self) {
        if let Some(start) = self.subscriptions.leader_start() {
            self.call_listener(start);
        }
    }

    /// The lock is not held during the call, because the listener may replace itself.
    fn call_listener(&self, group_event: GroupEvent) {
        let mut place = self.place.lock();
        // A new listener may meet a start twice, or a stop before the start is repeated for it.
        let is_start = matches!(group_event, GroupEvent::LeaderStart { .. });
        if group_event.is_paired() && std::mem::replace(&mut place.has_start, is_start) == is_start
        {
            return;
        }
        let version = place.version;
        let Some(mut listener) = place.listener.take() else { return };
        drop(place);
        if catch_unwind(AssertUnwindSafe(|| listener(group_event))).is_err() {
            tracing::error!(group = self.group_id, "an event listener panicked");
        }
        let mut place = self.place.lock();
        if place.version == version {
            place.listener = Some(listener);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_listener_that_comes_after_the_end_is_dropped_at_once() {
        let events = GroupEvents::new(1);
        let listener = || {
            let token = Arc::new(());
            let held = Arc::downgrade(&token);
            (Box::new(move |_| drop(token.clone())), held)
        };
        let (first, held_by_first) = listener();
        events.set_listener(Some(first));
        assert_eq!(held_by_first.strong_count(), 1);
        events.end();
        assert_eq!(held_by_first.strong_count(), 0);
        let (late, held_by_late) = listener();
        events.set_listener(Some(late));
        assert_eq!(held_by_late.strong_count(), 0);
    }

    #[test]
    fn a_listener_that_does_not_listen_costs_no_more_than_its_limit() {
        let events = GroupEvents::new(1);
        for _ in 0..EVENTS_MAX {
            assert!(events.admits(&GroupEvent::Warning));
        }
        for _ in 0..EVENTS_MAX {
            assert!(!events.admits(&GroupEvent::Warning));
        }
        events.deliver(GroupEvent::Failed);
        assert!(
            events.admits(&GroupEvent::Warning),
            "there is room again for each event that was told"
        );
        assert!(!events.admits(&GroupEvent::Warning));
    }

    #[test]
    fn a_listener_that_lags_gets_a_stop_if_and_only_if_it_has_got_the_start() {
        let events = GroupEvents::new(1);
        assert!(events.admits(&GroupEvent::LeaderStart { term: 2 }));
        while events.admits(&GroupEvent::Warning) {}
        assert!(events.admits(&GroupEvent::LeaderStop { term: 2 }));
        assert!(!events.admits(&GroupEvent::LeaderStart { term: 3 }));
        for _ in 0..EVENTS_MAX {
            events.deliver(GroupEvent::Warning);
        }
        assert!(!events.admits(&GroupEvent::LeaderStop { term: 3 }));
    }
}
