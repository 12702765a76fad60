//! Staggers the starts of many groups.
//!
//! A group without a leader repeats its messages at every tick. If thousands start at once, the
//! nodes spend their time on those repetitions. So only a limited number look for their leaders at
//! a time. The others wait unopened, and cost nothing. A message opens a group at once, so nodes
//! that start their groups in different orders do not wait for each other.

use std::collections::{BTreeMap, VecDeque};

use super::super::calls::GroupKey;
use super::groups::Stage;
use super::ticks::Ticks;
use super::EventLoop;
use crate::replica::{is_tombstone, NodeState};
use crate::types::charter::Site;

/// Enough to keep the nodes busy during a sync of the log.
const LEADERLESS_MAX: usize = 256;
/// After this many election timeouts a group gives way, even if all of its nodes run. Until then
/// they may only be overloaded, which more groups would make worse.
const PATIENCE_ELECTIONS: u64 = 10;

#[derive(Default)]
pub(super) struct Starts {
    /// May name a group twice, or one that has been opened or stopped since.
    queued: VecDeque<GroupKey>,
    /// The groups that have not had a leader yet, each with the tick at which it was opened.
    leaderless: BTreeMap<GroupKey, u64>,
    /// How many of those had looked for an election timeout at the last tick. They may be what
    /// crowds the node, and must not slow the queue for as long as they are stuck.
    overdue: usize,
}

impl Starts {
    /// Whether a group may open out of turn, because a call waits for it. A program may also wait
    /// for all of its groups at once.
    pub(super) fn has_reserve(&self) -> bool {
        self.leaderless.len() < 2 * LEADERLESS_MAX
    }

    /// A call waits for the group.
    pub(super) fn prefer(&mut self, key: GroupKey) {
        self.queued.push_front(key);
    }

    /// The group has a leader, or has ended.
    pub(super) fn finish(&mut self, key: GroupKey) {
        self.leaderless.remove(&key);
    }

    pub(super) fn has_queue(&self) -> bool {
        !self.queued.is_empty()
    }

    pub(super) fn is_due(&self, ticks: &Ticks) -> bool {
        let window = LEADERLESS_MAX.min(self.overdue + ticks.pace(LEADERLESS_MAX));
        self.has_queue() && self.leaderless.len() < window
    }
}

impl EventLoop {
    /// A group gives way after an election timeout if one of its nodes is down.
    pub(super) fn tick_starts(&mut self) {
        let (now, election_ticks) = (self.ticks.count(), self.node.options.election_ticks);
        let is_down = |node_id| self.sleepers.nodes.liveness(node_id).state == NodeState::Absent;
        let lacks_node = |key: &GroupKey| {
            let peers = self.groups.get(key).map_or(&[][..], |hosted| &hosted.peers[..]);
            peers.is_empty() || peers.iter().any(|(peer, _)| is_down(peer.node_id))
        };
        self.starts.leaderless.retain(|key, opened_at| match (now - *opened_at) / election_ticks {
            0 => true,
            elections => elections < PATIENCE_ELECTIONS && !lacks_node(key),
        });
        let is_overdue = |opened_at: &&u64| now - **opened_at >= election_ticks;
        self.starts.overdue = self.starts.leaderless.values().filter(is_overdue).count();
        if self.starts.queued.is_empty() {
            self.starts.queued.shrink_to_fit();
        }
    }

    /// Queues a group that has been started. One that a catalog has just created goes first, since
    /// `create_group` waits for it.
    pub(super) fn queue_start(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get(&key) else { return };
        let is_own = |site: &Site| site.incarnation == self.node.identity.incarnation.0;
        let is_founder = hosted.group.charter.iter().any(|it| it.founders.iter().any(is_own));
        let stopped = self.stopped_groups.get(&hosted.queue.group_id);
        match is_founder && stopped.is_none_or(|it| is_tombstone(&it.held)) {
            true if self.starts.has_reserve() => self.open_queued(key),
            true => self.starts.prefer(key),
            false => self.starts.queued.push_back(key),
        }
        self.open_due_groups();
    }

    pub(super) fn open_due_groups(&mut self) {
        while self.starts.is_due(&self.ticks) {
            self.starts.queued.pop_front().into_iter().for_each(|key| self.open_queued(key));
        }
    }

    pub(super) fn open_queued(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        if let Stage::Queued = hosted.stage {
            hosted.stage = Stage::WaitingForDisk;
            self.sleepers.awake.insert(key);
            self.starts.leaderless.insert(key, self.ticks.count());
            self.open_replica(key);
        }
    }
}
