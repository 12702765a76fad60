//! The health of the other members: when each was last heard from, and what it reports about itself.
//!
//! The leader needs it to decide which changes of the membership are safe, and who could take over.

use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};
use raft::ProgressState;

use super::core::Replica;
use crate::ids::{Index, RaftId};

/// A member counts as caught up if it lacks at most this many entries of the leader's log.
pub const CAUGHT_UP_ENTRIES: u64 = 1_000;

/// What a member reports about itself in each heartbeat response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Its state machine has applied everything up to here.
    pub applied_index: Index,
    /// Its log takes no entries now: the disk is full, or far behind.
    pub refuses_entries: bool,
    pub priority: i64,
    /// The feature level that it supports: see [`crate::ids::FEATURE_LEVEL`].
    pub feature_level: u32,
    /// The entry at which its state machine has failed; 0 if there is none, or if it is not known which.
    pub failed_index: Index,
}

impl Health {
    /// Writes the report into a heartbeat response, in fields that Raft does not use there.
    pub fn write(self, answer: &mut Message) {
        answer.index = self.applied_index;
        answer.reject = self.refuses_entries;
        answer.priority = self.priority;
        answer.log_term = u64::from(self.feature_level);
        answer.reject_hint = self.failed_index;
    }

    fn read(answer: &Message) -> Health {
        Health {
            applied_index: answer.index,
            refuses_entries: answer.reject,
            priority: answer.priority,
            feature_level: u32::try_from(answer.log_term).unwrap_or(0),
            failed_index: answer.reject_hint,
        }
    }
}

/// What is known of another member. The times are ticks of this replica.
#[derive(Clone, Copy, Debug)]
pub struct PeerHealth {
    /// When its last message arrived.
    pub heard_at: u64,
    /// When it last acknowledged entries, which it does once they are on its disk.
    pub acknowledged_at: Option<u64>,
    /// When it last answered a heartbeat.
    pub answered_at: Option<u64>,
    /// The connection to its node has ended, and no message has arrived since.
    pub is_disconnected: bool,
    /// Its last report about itself.
    pub reported: Health,
    /// The number of that report among those of all members: see [`PeerHealths::reports`].
    pub report: u64,
}

#[derive(Debug, Default)]
pub struct PeerHealths {
    peers: BTreeMap<RaftId, PeerHealth>,
    reports: u64,
}

impl PeerHealths {
    pub fn get(&self, raft_id: RaftId) -> Option<&PeerHealth> {
        self.peers.get(&raft_id)
    }

    /// How many heartbeat responses have arrived. Tells which reports are newer than a call in the same tick.
    pub fn reports(&self) -> u64 {
        self.reports
    }

    /// Whether some member has a higher priority than this.
    pub fn has_above(&self, priority: i64) -> bool {
        self.peers.values().any(|peer| peer.reported.priority > priority)
    }

    /// Takes note of a message that has passed the checks.
    pub fn heard(&mut self, from: RaftId, message: &Message, now: u64) {
        let unknown = PeerHealth {
            heard_at: now,
            acknowledged_at: None,
            answered_at: None,
            is_disconnected: false,
            reported: Health::default(),
            report: 0,
        };
        let peer = self.peers.entry(from).or_insert(unknown);
        peer.heard_at = now;
        peer.is_disconnected = false;
        match message.get_msg_type() {
            MessageType::MsgAppendResponse if !message.reject => peer.acknowledged_at = Some(now),
            MessageType::MsgHeartbeatResponse => {
                peer.answered_at = Some(now);
                peer.reported = Health::read(message);
                self.reports += 1;
                peer.report = self.reports;
            }
            // A leader reports only this.
            MessageType::MsgHeartbeat => {
                peer.reported.feature_level = Health::read(message).feature_level
            }
            _ => {}
        }
    }

    /// Takes note that the connection to a member's node has ended.
    pub fn disconnected(&mut self, raft_id: RaftId) {
        if let Some(peer) = self.peers.get_mut(&raft_id) {
            peer.is_disconnected = true;
        }
    }

    /// Forgets replicas that are no longer members.
    pub fn retain(&mut self, is_member: impl Fn(RaftId) -> bool) {
        self.peers.retain(|raft_id, _| is_member(*raft_id));
    }
}

/// The commit index of a while ago. A healthy member has that much, however fast the log grows.
#[derive(Debug, Default)]
pub struct PastCommit {
    /// One to two election timeouts old.
    index: Index,
    next_index: Index,
}

impl<C> Replica<C> {
    /// Called at every tick.
    pub(super) fn sample_commit_index(&mut self) {
        if self.now % self.options.node.election_ticks == 0 {
            let next_index = self.raft.as_ref().map_or(0, |raft| raft.raft.raft_log.committed);
            self.past_commit = PastCommit { index: self.past_commit.next_index, next_index };
        }
    }

    /// How many more voters may fail before the group stops committing. 0 if this replica does not lead.
    pub fn failures_tolerated(&self) -> u64 {
        if !self.leads() {
            return 0;
        }
        let beyond_majority = |voters: &Vec<RaftId>| {
            let storing = voters.iter().filter(|raft_id| self.stores_entries(**raft_id));
            storing.count().saturating_sub(voters.len() / 2 + 1) as u64
        };
        // A joint configuration needs both majorities.
        let halves = self.voters();
        halves.iter().filter(|voters| !voters.is_empty()).map(beyond_majority).min().unwrap_or(0)
    }

    /// Whether a member helps to commit. One that answers may still have a disk that is full or hangs, or wait for a snapshot.
    fn stores_entries(&self, raft_id: RaftId) -> bool {
        let takes_entries = if raft_id == self.meta.raft_id {
            !self.trouble.refuses_entries()
        } else {
            let peer = self.peer_health.get(raft_id);
            peer.is_some_and(|peer| !peer.is_disconnected && !peer.reported.refuses_entries)
        };
        let progress = self.raft.as_ref().and_then(|raft| raft.raft.prs().get(raft_id));
        let keeps_up = progress.is_some_and(|progress| progress.matched >= self.past_commit.index);
        self.answers(raft_id) && takes_entries && keeps_up
    }

    /// What this replica reports about itself.
    pub(super) fn health(&self) -> Health {
        Health {
            applied_index: self.apply.applied(),
            refuses_entries: self.trouble.refuses_entries(),
            priority: self.options.group.priority,
            feature_level: self.options.feature_level,
            failed_index: self.failed_entry().unwrap_or(0),
        }
    }

    /// Whether a message of a member has arrived within an election timeout.
    pub(super) fn answers(&self, raft_id: RaftId) -> bool {
        let since = |peer: &PeerHealth| self.now - peer.heard_at;
        let heard = self.peer_health.get(raft_id).map(since);
        raft_id == self.meta.raft_id
            || heard.is_some_and(|ticks| ticks <= self.options.node.election_ticks)
    }

    /// Whether a member is known to have all but the newest entries. The state `Probe` is no sign that it
    /// lags: in an idle group, raft-rs may keep probing a member that has everything.
    pub(super) fn has_caught_up(&self, raft_id: RaftId) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        let last_index = raft.raft.raft_log.last_index();
        raft.raft.prs().get(raft_id).is_some_and(|progress| {
            progress.state != ProgressState::Snapshot
                && progress.matched > 0
                && progress.matched + CAUGHT_UP_ENTRIES >= last_index
        })
    }

    /// Whether a member answers and has all but the newest entries.
    pub(super) fn is_in_step(&self, raft_id: RaftId) -> bool {
        raft_id == self.meta.raft_id || self.answers(raft_id) && self.has_caught_up(raft_id)
    }
}
