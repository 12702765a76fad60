//! Before a group stops, it transfers its leadership, so that it needs no election, finishes the
//! writes of other processes, and gives its vote to a standby. All get a bounded time.

use std::sync::Arc;

use super::groups::Groups;
use crate::os::lock::{Condvar, Mutex};
use crate::replica::ReplicaEvent;
use crate::runtime::calls::GroupKey;

/// The writes and the vote get this many election timeouts more than a transfer, which delays them.
const WRITE_ELECTIONS: u64 = 2;

#[derive(Default)]
pub struct Shutdown {
    /// Groups that are about to stop, and the tick at which a transfer of theirs has timed out.
    transferring: Vec<(GroupKey, u64)>,
    /// The node is to be closed.
    begun: bool,
    /// Opens once all state machines are dropped. Set when every group has stopped.
    machines: Option<Arc<CountdownLatch>>,
}

impl Shutdown {
    pub fn has_begun(&self) -> bool {
        self.begun
    }

    /// Begins to close the node.
    pub fn begin(&mut self, groups: &mut Groups, election_ticks: u64) {
        self.begun = true;
        for key in groups.keys_where(|hosted| hosted.replica().is_some()) {
            self.transfer_leadership(groups, key, election_ticks);
        }
    }

    /// Transfers the leadership of a group, if this node has it and another member is ready.
    /// Returns whether the stop has to wait.
    pub fn transfer_leadership(
        &mut self,
        groups: &mut Groups,
        key: GroupKey,
        election_ticks: u64,
    ) -> bool {
        groups.step(key, ReplicaEvent::PrepareToStop);
        if let Some(hosted) = groups.get(key) {
            hosted.handle().remote_writes.refuse_more();
        }
        let begun = is_transferring_leadership(groups, key) || is_needed(groups, key);
        if begun {
            self.transferring.push((key, groups.ticks().count() + election_ticks));
        }
        begun
    }

    /// Returns the groups to stop, since they are done or out of time. If the node
    /// closes, all groups stop together later.
    pub fn take_transferred(
        &mut self,
        groups: &Groups,
        has_failed: bool,
        election_ticks: u64,
    ) -> Vec<GroupKey> {
        let mut ended = Vec::new();
        self.transferring.retain(|&(key, until)| {
            let now = groups.ticks().count();
            let transfers = is_transferring_leadership(groups, key) && now < until;
            let serves = is_needed(groups, key) && now < until + WRITE_ELECTIONS * election_ticks;
            let goes_on = (transfers || serves) && !has_failed;
            if !goes_on && !self.begun {
                ended.push(key);
            }
            goes_on
        });
        ended
    }

    pub fn may_close(&self) -> bool {
        self.begun && self.transferring.is_empty()
    }

    /// The latch of the state machines, and whether it is new.
    pub fn machines(&mut self) -> (Arc<CountdownLatch>, bool) {
        let is_new = self.machines.is_none();
        (self.machines.get_or_insert_default().clone(), is_new)
    }
}

fn is_transferring_leadership(groups: &Groups, key: GroupKey) -> bool {
    groups.replica(key).is_some_and(|replica| replica.is_transferring_leadership())
}

fn is_needed(groups: &Groups, key: GroupKey) -> bool {
    groups.get(key).is_some_and(|hosted| hosted.handle().remote_writes.are_pending())
        || groups.replica(key).is_some_and(|replica| replica.is_handing_over_vote())
}

/// A countdown latch: opens once all added tasks have finished.
#[derive(Default)]
pub struct CountdownLatch {
    missing: Mutex<usize>,
    changed: Condvar,
}

impl CountdownLatch {
    /// Adds a task. Calling the returned function marks it as finished.
    pub fn add(self: &Arc<CountdownLatch>) -> Box<dyn FnOnce() + Send> {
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
