//! The log lines of a replica: who leads, when there is no leader, how the membership changes, and what raft-rs
//! logs.
//!
//! raft-rs logs through `slog`; that goes on to `tracing`, with the ids of the group and the replica. What it logs
//! as `info` becomes `debug`: it helps to examine an election, but comes several times a second while there is no
//! leader.

use std::fmt;

use slog::{Drain, Key, Level, Logger, OwnedKVList, Record, Serializer, KV};
use tracing::{debug, enabled, error, trace, warn};

use super::core::Replica;
use super::membership::{ConfiguredRole, Member, Membership};
use crate::types::ids::{GroupId, Index, NodeId, RaftId};

/// What was logged last.
#[derive(Debug, Default)]
pub struct ReportedLeadership {
    leader: Option<NodeId>,
    /// The tick at which a leader was last known, if the loss of the leader was logged.
    lost_since: Option<u64>,
}

impl ReportedLeadership {
    /// The last leader that was known, even if it is lost by now.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }
}

impl<C> Replica<C> {
    /// Called at every tick. `led_at` is the last one at which a leader was known.
    pub(super) fn tell_leadership(&mut self, led_at: u64) {
        let group = self.options.group.group_id;
        let Some(leader) = self.leader() else {
            // An election takes up to two election timeouts.
            let is_lost = self.now - led_at > 2 * self.options.node.election_ticks;
            if self.raft.is_some() && is_lost && self.reported_leadership.lost_since.is_none() {
                self.reported_leadership.lost_since = Some(led_at);
                tracing::warn!(group, "{}", self.describe_missing_leader());
            }
            return;
        };
        let node = leader.node_id;
        let is_new = self.reported_leadership.leader.replace(node) != Some(node);
        if let Some(since) = self.reported_leadership.lost_since.take() {
            let seconds = self.seconds_since(since);
            tracing::info!(group, node, "the group has a leader again, after {seconds:.1} s");
        } else if is_new && node == self.options.node.node_id {
            tracing::info!(group, node, "this node leads the group");
        } else if is_new {
            tracing::info!(group, node, "the group has a new leader");
        }
    }

    /// Logs how `next`, which is in force since `index`, differs from the present membership.
    pub(super) fn log_membership(&self, next: &Membership, index: Index) {
        if self.membership.members.is_empty() {
            return;
        }
        let group = self.options.group.group_id;
        let is_in = |member: &&Member| member.role() != ConfiguredRole::Leaving;
        for member in next.members.iter().filter(is_in) {
            let (node, address) = (member.node_id, &member.address);
            let role = if member.role() == ConfiguredRole::Voter { "voter" } else { "learner" };
            let what = match self.membership.get(member.raft_id) {
                None => format!("was added as a {role}, at {address}"),
                Some(before) if before.role != member.role => format!("is a {role} now"),
                Some(before) if before.address != *address => format!("has moved to {address}"),
                Some(_) => continue,
            };
            tracing::info!(group, index, "node {node} {what}");
        }
        for member in
            self.membership.members.iter().filter(|member| next.get(member.raft_id).is_none())
        {
            let (node, incarnation) = (member.node_id, member.incarnation());
            match next.of_node(node).next() {
                None => tracing::info!(group, index, "node {node} was removed"),
                Some(_) => {
                    tracing::info!(group, index, %incarnation, "one of the two members of node {node} was removed")
                }
            }
        }
        for skipped in next.skipped.iter().filter(|entry| !self.membership.skipped.contains(entry))
        {
            tracing::warn!(group, index, "the group skips entry {skipped}");
        }
    }

    pub(super) fn seconds_since(&self, tick: u64) -> f64 {
        ((self.now - tick) * self.options.node.tick_ms) as f64 / 1000.0
    }
}

/// The logger for raft-rs.
pub fn logger(group_id: GroupId, raft_id: RaftId) -> Logger {
    Logger::root(ToTracing { group_id, raft_id }, slog::o!())
}

struct ToTracing {
    group_id: GroupId,
    raft_id: RaftId,
}

macro_rules! pass_on {
    ($self:ident, $record:ident, $level:ident, $emit:ident) => {
        // Check the level first: building the text costs far more.
        if enabled!(target: "libraft::raft", tracing::Level::$level) {
            let (group, raft_id) = ($self.group_id, $self.raft_id);
            let text = text($record);
            $emit!(target: "libraft::raft", group, raft_id, "raft-rs, which names members by raft id: {text}");
        }
    };
}

impl Drain for ToTracing {
    type Ok = ();
    type Err = slog::Never;

    fn log(&self, record: &Record<'_>, _values: &OwnedKVList) -> Result<(), slog::Never> {
        match record.level() {
            Level::Critical | Level::Error => pass_on!(self, record, ERROR, error),
            Level::Warning => pass_on!(self, record, WARN, warn),
            Level::Info | Level::Debug => pass_on!(self, record, DEBUG, debug),
            Level::Trace => pass_on!(self, record, TRACE, trace),
        }
        Ok(())
    }
}

fn text(record: &Record<'_>) -> String {
    let mut pairs = Pairs(record.msg().to_string());
    // Writing to a string does not fail; a value that cannot be written is missing from the line.
    let _ = record.kv().serialize(record, &mut pairs);
    pairs.0
}

struct Pairs(String);

impl Serializer for Pairs {
    fn emit_arguments(&mut self, key: Key, value: &fmt::Arguments<'_>) -> slog::Result {
        fmt::Write::write_fmt(&mut self.0, format_args!(", {key}: {value}"))?;
        Ok(())
    }
}
