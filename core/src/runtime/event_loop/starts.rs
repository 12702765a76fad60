//! Staggers the starts of many groups.
//!
//! A group without a leader repeats its messages at every tick. If thousands start at once, the
//! nodes spend their time on those repetitions. So only a limited number look for their leaders at
//! a time. The others wait unopened, and cost nothing. A message opens a group at once, so nodes
//! that start their groups in different orders do not wait for each other.

use std::collections::{BTreeMap, VecDeque};

use super::super::calls::GroupKey;
use super::groups::Stage;
use super::EventLoop;

/// Enough to keep the nodes busy during a sync of the log.
const LEADERLESS_MAX: usize = 512;

#[derive(Default)]
pub(super) struct Starts {
    /// May name a group twice, or one that has been opened or stopped since.
    queued: VecDeque<GroupKey>,
    /// The groups that have not had a leader yet, each with the tick at which it was opened.
    leaderless: BTreeMap<GroupKey, u64>,
}

impl Starts {
    pub(super) fn push(&mut self, key: GroupKey) {
        self.queued.push_back(key);
    }

    /// A call waits for the group.
    pub(super) fn prefer(&mut self, key: GroupKey) {
        self.queued.push_front(key);
    }

    /// The group has a leader, or has ended.
    pub(super) fn finish(&mut self, key: GroupKey) {
        self.leaderless.remove(&key);
    }

    /// A group whose members are down gives way after an election timeout.
    pub(super) fn tick(&mut self, now: u64, election_ticks: u64) {
        self.leaderless.retain(|_, opened_at| now - *opened_at < election_ticks);
        if self.queued.is_empty() {
            self.queued.shrink_to_fit();
        }
    }

    pub(super) fn is_due(&self) -> bool {
        !self.queued.is_empty() && self.leaderless.len() < LEADERLESS_MAX
    }
}

impl EventLoop {
    pub(super) fn open_due_groups(&mut self) {
        while self.starts.is_due() {
            self.starts.queued.pop_front().into_iter().for_each(|key| self.open_queued(key));
        }
    }

    pub(super) fn open_queued(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if let Stage::Queued = hosted.stage {
            hosted.stage = Stage::WaitingForDisk;
            self.starts.leaderless.insert(key, self.ticks.count());
            self.open_replica(key);
        }
    }
}
