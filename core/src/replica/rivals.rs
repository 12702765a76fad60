//! Two formations of one group that meet.
//!
//! A second formation comes from `raftctl recover`, or from initial members that form the group again on empty directories. A replica
//! stops, and keeps its data, when it has proof that its own formation is the wrong one:
//!
//! - the leader of another formation lists this node under an earlier incarnation, and this replica has formed its own; or
//! - another formation has succeeded this one by a recovery, and this one has had no leader recently, nor since the two met.
//!
//! The log records that, so a restart changes nothing. Without proof, only a person can say which formation counts. While both have
//! a leader, all their members have a warning.

use raft::eraftpb::MessageType;

use super::core::{Phase, Replica};
use super::membership::Member;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, RaftId};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// A formation that has had a leader within so many election timeouts is alive. A warning lasts as long.
const RECENT_ELECTIONS: u64 = 10;

const ADVICE: &str = "This replica has stopped, and keeps its data. If the other side is to be kept: stop the node, copy its \
    directory if you may need it, run `raftctl forget-group --force`, start it without `initial_members`, and add it if the group \
    does not take it back. If this side is to be kept: stop all nodes of the other side for good, and only then run `raftctl recover` here";

impl<C> Replica<C> {
    /// Called at every tick.
    pub(super) fn note_leader(&mut self) {
        if self.hears_leader() {
            self.leader_seen_at = Some(self.now);
            let warned_until = self.trouble.second_group.as_ref().map_or(0, |(until, _)| *until);
            if self.now > warned_until.max(RECENT_ELECTIONS * self.options.node.election_ticks) {
                self.set_contested(false);
            }
        }
    }

    fn had_leader_recently(&mut self) -> bool {
        self.note_leader();
        let recent_ticks = RECENT_ELECTIONS * self.options.node.election_ticks;
        let is_recent = |at| self.now - at <= recent_ticks || is_on(Bug::TakeAnyPastLeaderForLife);
        self.leader_seen_at.is_some_and(is_recent)
    }

    /// Handles a message of another formation.
    pub(super) fn on_rival(&mut self, peer: PeerIdentity, envelope: &Envelope) {
        let is_leader = envelope.raft_type() == Some(MessageType::MsgHeartbeat);
        let (node, listed) = (peer.node_id, envelope.to_incarnation);
        if self.meta.former_formations.contains(&envelope.formation) {
            let reason = "the group was recovered without this member";
            self.refuse_sender(peer, envelope, Code::WrongIdentity, reason);
        } else {
            self.drop_message("it is of another formation of the group");
        }
        if !is_leader || !matches!(self.phase, Phase::Active) {
            return;
        }
        let is_founder = !self.meta.initial_nodes.is_empty();
        let is_earlier = listed.precedes(self.options.incarnation);
        if is_founder && is_earlier && !is_on(Bug::ServeASecondFormation) {
            return self.stop_for_good(format!(
                "this node has formed the group a second time, on an empty data directory: node {node} leads the group that an earlier \
                 directory of this node belonged to. Writes that were acknowledged here are not in that group. {ADVICE}"
            ));
        }
        if self.had_leader_recently() {
            let own = self.options.node.node_id;
            self.refuse_sender(peer, envelope, Code::GroupExists, &runs_twice(own, node));
            self.warn_of_rival(&runs_twice(own, node), None);
        }
    }

    /// A member says that the group was recovered without this one. That stops the members that come back. But if a node of a group
    /// that is alive was recovered by mistake, the others go on.
    pub(super) fn recovered_without(&mut self, peer: PeerIdentity) {
        let node = peer.node_id;
        if self.had_leader_recently() && !is_on(Bug::StopForAMistakenRecovery) {
            return self.warn_of_rival(&runs_twice(self.options.node.node_id, node), None);
        }
        if self.meta.is_contested {
            // This formation went on after the recovery, and may have acknowledged writes. It only lacks a leader at the moment.
            return;
        }
        self.stop_for_good(format!(
            "the group was recovered without this member, on node {node}. This member may hold entries that the group lacks. {ADVICE}"
        ));
    }

    /// Both formations have a leader. The warning goes to the own leader, and from there to all members, once per election timeout.
    /// `told_by` is the member that has passed it on.
    pub(super) fn warn_of_rival(&mut self, message: &str, told_by: Option<RaftId>) {
        let election_ticks = self.options.node.election_ticks;
        let until = self.now + RECENT_ELECTIONS * election_ticks;
        let before = self.trouble.second_group.as_ref().map_or(0, |(until, _)| *until);
        if until < before + election_ticks {
            return;
        }
        if before <= self.now {
            tracing::error!(group = self.options.group.group_id, "{message}");
        }
        self.trouble.second_group = Some((until, Error::rejected(Code::WrongIdentity, message)));
        // A leader that has just lost its majority does not count.
        let has_majority = !self.leads() || self.voters_beyond_majority(0).is_some();
        if before > self.now && self.hears_leader() && has_majority {
            self.set_contested(true);
        }
        let (own, leader) = (self.meta.raft_id, self.leader_id());
        let members = self.membership.members.iter().map(|member| member.raft_id);
        let is_told = |id: &RaftId| self.leads() || *id == leader && told_by.is_none();
        for to in members.filter(|id| *id != own).filter(is_told).collect::<Vec<_>>() {
            self.post(
                to,
                PeerMessage::Refused { code: Code::GroupExists, message: message.into() },
            );
        }
    }

    /// The leader `from` has another entry at `index` than the one that this replica has committed.
    pub(super) fn warn_of_conflict(&mut self, from: RaftId, index: Index) {
        let Some(Member { node_id, .. }) = self.membership.get(from) else { return };
        let message = format!(
            "node {} has committed another entry at index {index} than its leader, node {node_id}, \
             so a member has voted with an older copy of its directory. Both sides may have \
             acknowledged writes: stop the clients, delete nothing, and see \"When a directory is \
             marked\" in docs/operations.md",
            self.options.node.node_id
        );
        self.warn_of_rival(&message, None);
    }

    fn set_contested(&mut self, is_contested: bool) {
        if std::mem::replace(&mut self.meta.is_contested, is_contested) != is_contested {
            self.sync_meta();
        }
    }

    fn stop_for_good(&mut self, message: String) {
        self.meta.stop_reason.clone_from(&message);
        self.sync_meta();
        self.fail(Error::rejected(Code::WrongIdentity, message));
    }

    fn sync_meta(&mut self) {
        self.out.records.push(Record::Meta(self.meta.to_bytes()));
        self.out.must_sync = true;
        self.persist.requires_sync();
    }
}

fn runs_twice(one: u64, other: u64) -> String {
    format!(
        "the group runs twice: node {one} and node {other} belong to different formations of it, and each has a leader. Both may have \
         acknowledged writes: stop the clients, back up both sides, and decide which one to keep. If one of the two nodes was only just \
         added by mistake, `raftctl remove` it instead"
    )
}
