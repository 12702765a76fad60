//! Transfers the leadership of groups before they stop, so that they need no election.

use std::sync::Arc;

use super::groups::Groups;
use crate::os::lock::{Condvar, Mutex};
use crate::replica::Event;
use crate::runtime::calls::GroupKey;

#[derive(Default)]
pub struct Shutdown {
    /// Groups whose leadership is being handed over before they stop, and the tick at which they
    /// stop in any case.
    handing_over: Vec<(GroupKey, u64)>,
    /// The node is to be closed.
    begun: bool,
    /// Opens once all state machines are dropped. Set when every group has stopped.
    machines: Option<Arc<Latch>>,
}

impl Shutdown {
    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// Begins to close the node.
    pub fn begin(&mut self, groups: &mut Groups, election_ticks: u64) {
        self.begun = true;
        for key in groups.keys_where(|hosted| hosted.replica().is_some()) {
            self.hand_over(groups, key, election_ticks);
        }
    }

    /// Transfers the leadership of a group, if this node has it and another member is ready.
    /// Returns whether a transfer has begun.
    pub fn hand_over(&mut self, groups: &mut Groups, key: GroupKey, election_ticks: u64) -> bool {
        groups.step(key, Event::HandOver);
        let begun = is_handing_over(groups, key);
        if begun {
            self.handing_over.push((key, groups.ticks().count() + election_ticks));
        }
        begun
    }

    /// Returns the groups to stop, since their transfer has finished or timed out. If the node
    /// closes, all groups stop together later.
    pub fn take_handed_over(&mut self, groups: &Groups, has_failed: bool) -> Vec<GroupKey> {
        let mut ended = Vec::new();
        self.handing_over.retain(|&(key, until)| {
            let goes_on =
                is_handing_over(groups, key) && groups.ticks().count() < until && !has_failed;
            if !goes_on && !self.begun {
                ended.push(key);
            }
            goes_on
        });
        ended
    }

    pub fn may_close(&self) -> bool {
        self.begun && self.handing_over.is_empty()
    }

    /// The latch of the state machines, and whether it is new.
    pub fn machines(&mut self) -> (Arc<Latch>, bool) {
        let is_new = self.machines.is_none();
        (self.machines.get_or_insert_default().clone(), is_new)
    }
}

fn is_handing_over(groups: &Groups, key: GroupKey) -> bool {
    groups.replica(key).is_some_and(|replica| replica.is_handing_over())
}

/// A countdown latch: opens once all added tasks have finished.
#[derive(Default)]
pub struct Latch {
    missing: Mutex<usize>,
    changed: Condvar,
}

impl Latch {
    /// Adds a task. Calling the returned function marks it as finished.
    pub fn add(self: &Arc<Latch>) -> Box<dyn FnOnce() + Send> {
        *self.missing.lock() += 1;
        let latch = self.clone();
        Box::new(move || {
            *latch.missing.lock() -= 1;
            latch.changed.notify_all();
        })
    }

    pub fn is_open(&self) -> bool {
        *self.missing.lock() == 0
    }

    pub fn wait(&self) {
        let mut missing = self.missing.lock();
        while *missing > 0 {
            missing = self.changed.wait(missing);
        }
    }
}
