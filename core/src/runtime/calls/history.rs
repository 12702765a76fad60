//! The recent events of all groups of a node, for operators who investigate after the fact.

use std::collections::VecDeque;
use std::time::Duration;

use crate::os::lock::{Condvar, Mutex};
use crate::types::event::GroupEvent;
use crate::types::ids::GroupId;

/// How many events are kept.
const EVENTS_MAX: usize = 256;

#[derive(Clone, Debug)]
pub(crate) struct PastEvent {
    /// The event's sequence number on this node, starting at 1.
    pub(crate) number: u64,
    /// Unix time in seconds.
    pub(crate) at_seconds: u64,
    pub(crate) group_id: GroupId,
    pub(crate) event: GroupEvent,
}

#[derive(Default)]
pub(crate) struct History {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    events: VecDeque<PastEvent>,
    last: u64,
    has_ended: bool,
    /// Threads that wait for an event. Without any, a notification would waste a system call.
    waiters: usize,
}

impl History {
    pub(in crate::runtime) fn add(&self, at_seconds: u64, group_id: GroupId, event: GroupEvent) {
        let mut state = self.state.lock();
        state.last += 1;
        let number = state.last;
        let previous = state.events.back();
        if previous
            .is_some_and(|past| past.group_id == group_id && is_same_transfer(&past.event, &event))
        {
            state.events.pop_back();
        }
        if state.events.len() == EVENTS_MAX {
            state.events.pop_front();
        }
        state.events.push_back(PastEvent { number, at_seconds, group_id, event });
        if state.waiters > 0 {
            self.changed.notify_all();
        }
    }

    /// The retained events after `number`. If there are none, waits up to `most` for one. `None`
    /// once the history has ended.
    pub(crate) fn after(&self, number: u64, most: Duration) -> Option<Vec<PastEvent>> {
        let mut state = self.state.lock();
        if state.last <= number && !state.has_ended && !most.is_zero() {
            state.waiters += 1;
            state = self.changed.wait_timeout(state, most);
            state.waiters -= 1;
        }
        let later: Vec<PastEvent> =
            state.events.iter().filter(|past| past.number > number).cloned().collect();
        (!later.is_empty() || !state.has_ended).then_some(later)
    }

    /// No more events will come.
    pub(in crate::runtime) fn end(&self) {
        self.state.lock().has_ended = true;
        self.changed.notify_all();
    }
}

/// Whether both events report progress of the same transfer. Only the later one is kept, since a
/// large snapshot produces thousands.
fn is_same_transfer(earlier: &GroupEvent, later: &GroupEvent) -> bool {
    use GroupEvent::{SnapshotReceiving, SnapshotSending};
    match (earlier, later) {
        (
            SnapshotSending { node_id, index, .. },
            SnapshotSending { node_id: to, index: same, .. },
        )
        | (
            SnapshotReceiving { node_id, index, .. },
            SnapshotReceiving { node_id: to, index: same, .. },
        ) => node_id == to && index == same,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_events_are_kept_and_the_end_is_reported() {
        let history = History::default();
        for at in 0..1000 {
            history.add(at, 1, GroupEvent::Warning);
        }
        let numbers = |after| -> Option<Vec<u64>> {
            let later = history.after(after, Duration::ZERO)?;
            Some(later.iter().map(|past| past.number).collect())
        };
        assert_eq!(numbers(0).map(|kept| (kept.len(), kept[0])), Some((EVENTS_MAX, 745)));
        assert_eq!(numbers(998), Some(vec![999, 1000]));
        assert_eq!(numbers(1000), Some(vec![]));
        let sent =
            |bytes| GroupEvent::SnapshotSending { node_id: 2, index: 7, bytes, total_bytes: 9 };
        (1..9).for_each(|bytes| history.add(0, 1, sent(bytes)));
        assert_eq!(numbers(998), Some(vec![999, 1000, 1008]));
        history.end();
        assert_eq!(numbers(1007), Some(vec![1008]));
        assert_eq!(numbers(1008), None);
    }
}
