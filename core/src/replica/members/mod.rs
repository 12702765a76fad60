//! Who the members are, how they are reached, and how they change.
//!
//! [`Members`] holds the current membership and what was heard from each member; [`Roster`] and
//! [`Reports`] answer questions about them. [`ReplicaPhase`] tracks this replica's own membership,
//! and [`MembershipChanges`] holds the membership changes that it was asked for.

mod bootstrap;
mod changes;
pub mod formation;
pub mod founding;
pub mod initial_members;
mod pause;
mod peers;
mod phase;
mod readiness;
pub mod recovery;
pub mod removal;
mod returning;
mod roster;
pub mod standby;
mod step;
pub mod succession;
mod targets;
pub mod tombstone;
pub mod witness;

use std::collections::VecDeque;

use bytes::Bytes;

pub use self::changes::{ChangeHandler, MembershipChanges};
pub use self::peers::PeerStates;
pub use self::phase::ReplicaPhase;
pub use self::returning::needs_introduction;
pub use self::roster::{Reports, Roster};
use super::consensus::Consensus;
use super::context::Context;
use super::data::membership::{ConfiguredRole, MemberRecord, Membership};
use super::data::snapshot::SnapshotMeta;
use super::outbox::{Outbox, Ticket};
use crate::deliberate::{Bug, is_on};
use crate::log::Record;
use crate::options::InitialMember;
use crate::types::error::Result;
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, Index, NodeId, RaftId};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// The membership is recorded again after this many entries. A start searches all entries after the
/// last such record for newer configurations, so this bounds the time that it takes.
const REFRESH_ENTRIES: u64 = 65_536;
/// Limit on remembered senders that are not in the membership yet.
const CONTACTS_MAX: usize = 16;

#[derive(Default)]
pub struct Members {
    membership: Membership,
    /// Each membership since the last entry that was handed to the state machine, with the index
    /// from which it holds. A snapshot must contain the membership at its own index.
    history: VecDeque<(Index, Bytes)>,
    /// The record of the newest configuration.
    recorded_with: Ticket,
    /// The index as of which the membership was last recorded again.
    refreshed_at: Index,
    /// Members that are newer than this replica's membership, known only from their messages.
    contacts: Vec<(RaftId, PeerIdentity)>,
    peers: PeerStates,
}

/// The classification of a message's sender.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SenderKind {
    /// A member, or possibly one that was added while this replica lagged.
    Known,
    Removed,
    Unknown,
}

impl Members {
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    pub fn peers(&self) -> &PeerStates {
        &self.peers
    }

    pub fn peers_mut(&mut self) -> &mut PeerStates {
        &mut self.peers
    }

    /// Takes over the first membership of a new group, whose log begins at `index`.
    pub fn begin(&mut self, index: Index, membership: Membership, bytes: Bytes) {
        self.refreshed_at = index;
        self.load(index, membership, bytes);
    }

    /// Takes over a membership that is in the log already. `bytes` encode it.
    pub fn load(&mut self, index: Index, membership: Membership, bytes: Bytes) {
        assert!(self.history.back().is_none_or(|(last, _)| *last < index), "memberships ascend");
        self.membership = membership;
        self.membership.last_user_index = None;
        self.history.push_back((index, bytes));
    }

    /// Puts the membership of a committed configuration entry in force, and records it.
    pub fn advance<C>(
        &mut self,
        cx: &mut Context<C>,
        index: Index,
        next: Membership,
        bytes: Bytes,
    ) {
        log_differences(cx.group_id(), index, &self.membership, &next);
        self.load(index, next, bytes.clone());
        self.recorded_with = cx.outbox.record(Record::Membership { index, membership: bytes });
        if !self.membership.is_joint() {
            // The leader and removed replicas wait for this record.
            cx.outbox.request_sync();
        }
        let membership = &self.membership;
        self.peers.retain(|raft_id| membership.get(raft_id).is_some());
        self.announce(cx, index);
    }

    /// Takes over the membership of a snapshot that replaces the log, and writes `record` for both.
    ///
    /// **Errors**: if this libraft, or this program, is too old for the group.
    pub fn reset<C>(
        &mut self,
        cx: &mut Context<C>,
        snapshot: &SnapshotMeta,
        record: Record,
    ) -> Result<Ticket> {
        let index = snapshot.index;
        let next = Membership::from_bytes(&snapshot.membership)?;
        let last_user_index = next.last_user_index;
        log_differences(cx.group_id(), index, &self.membership, &next);
        self.history.clear();
        self.load(index, next, snapshot.membership.clone());
        self.membership.check_level(cx.options.feature_level)?;
        let understood = self.membership.check_machine_version(cx.options.group.machine_version);
        if understood.is_err() && !is_on(Bug::IgnoreTheVersionOfASnapshot) {
            understood?;
        }
        cx.record_last_user_index(last_user_index, index);
        self.recorded_with = cx.outbox.record(record);
        self.refreshed_at = index;
        self.announce(cx, index);
        Ok(self.recorded_with)
    }

    fn announce<C>(&mut self, cx: &mut Context<C>, index: Index) {
        let next_raft_id = self.membership.next_raft_id();
        self.contacts.retain(|(raft_id, _)| *raft_id >= next_raft_id);
        self.connect(cx);
        cx.outbox.emit(GroupEvent::Membership { index });
    }

    /// Tells the driver to connect to the other members, both at their addresses in the membership
    /// and at those in this node's list of initial members. All members can therefore move at once,
    /// if each is restarted with a list of the new addresses.
    pub fn connect<C>(&self, cx: &mut Context<C>) {
        let mut peers = self.membership.peers(cx.node_id());
        for InitialMember { node_id, address } in &cx.options.group.initial_members {
            let member = peers.iter().find(|(peer, _)| peer.node_id == *node_id);
            if let Some((peer, _)) = member.filter(|(_, known)| known != address) {
                peers.push((*peer, address.clone()));
            }
        }
        let awaited = cx.meta.awaited.iter().map(|site| (site.identity(), site.address.clone()));
        let unlisted = Vec::from_iter(awaited.filter(|peer| !peers.contains(peer)));
        peers.extend(unlisted);
        cx.outbox.set_peers(peers);
    }

    /// Records the membership as of `index`, the last entry that raft-rs has handed out.
    pub fn record<C>(&mut self, outbox: &mut Outbox<C>, index: Index) {
        self.refreshed_at = index;
        outbox.record(Record::Membership { index, membership: self.membership.to_bytes() });
    }

    /// Like `record`, but only if a refresh is due and the log already has that index.
    pub fn refresh<C>(&mut self, outbox: &mut Outbox<C>, consensus: &Consensus, index: Index) {
        let is_due = index >= self.refreshed_at + REFRESH_ENTRIES;
        if is_due
            && index <= consensus.log().last_log_index()
            && !self.membership.members.is_empty()
        {
            self.record(outbox, index);
        }
    }

    /// Whether the membership in force would survive a power cut.
    pub fn is_durable<C>(&self, outbox: &Outbox<C>) -> bool {
        outbox.is_durable(self.recorded_with)
    }

    /// The index since which the membership is in force.
    pub fn changed_at(&self) -> Index {
        self.history.back().map_or(0, |(index, _)| *index)
    }

    /// The encoded membership at `index`. After a start, it is known only from the recorded one on.
    pub fn membership_at(&self, index: Index) -> Option<Bytes> {
        self.history.iter().rfind(|(since, _)| *since <= index).map(|(_, bytes)| bytes.clone())
    }

    /// No snapshot will be taken before `index` any more.
    pub fn trim_history(&mut self, index: Index) {
        while self.history.get(1).is_some_and(|(since, _)| *since <= index) {
            self.history.pop_front();
        }
    }

    /// Checks that the raft id `from` belongs to `peer`.
    ///
    /// A replica that lags may not know newer members. For an id that its membership has never
    /// assigned, it remembers which peer used it first, and accepts no other. Any node can claim
    /// such an id, so none is accepted while a known member leads.
    pub fn identify<C>(
        &mut self,
        cx: &mut Context<C>,
        consensus: &Consensus,
        peer: PeerIdentity,
        from: RaftId,
    ) -> SenderKind {
        let reason = match self.membership.get(from).map(MemberRecord::identity) {
            Some(member) => {
                let is_its_node = member.node_id == peer.node_id;
                if member == peer || is_its_node && is_on(Bug::IgnoreTheIncarnation) {
                    return SenderKind::Known;
                }
                "its raft id belongs to another node, or to another incarnation of it"
            }
            None if from == RaftId::NONE || from == cx.raft_id() => {
                "its raft id is this replica's own"
            }
            None if self.membership.is_dead(from) => return SenderKind::Removed,
            None if self.follows_a_member(consensus) && !is_on(Bug::FollowAnyRaftId) => {
                "its sender is not a member, and the group has a leader"
            }
            None => return self.identify_contact(peer, from),
        };
        cx.drop_message(reason);
        SenderKind::Unknown
    }

    fn identify_contact(&mut self, peer: PeerIdentity, from: RaftId) -> SenderKind {
        if self.contact(from).is_none() && self.contacts.len() < CONTACTS_MAX {
            self.contacts.push((from, peer));
        }
        if self.contact(from) == Some(peer) { SenderKind::Known } else { SenderKind::Unknown }
    }

    fn contact(&self, raft_id: RaftId) -> Option<PeerIdentity> {
        self.contacts.iter().find(|(known, _)| *known == raft_id).map(|(_, peer)| *peer)
    }

    fn follows_a_member(&self, consensus: &Consensus) -> bool {
        self.membership.get(consensus.leader()).is_some() && consensus.is_in_lease()
    }

    /// Whether to trust a refusal. Any node could claim that this replica was removed, but only
    /// nodes that it knows can have received a message to refuse.
    pub fn trusts_refusal<C>(
        &self,
        cx: &Context<C>,
        consensus: Option<&Consensus>,
        peer: PeerIdentity,
        envelope: &Envelope,
    ) -> bool {
        let member = self.membership.get(envelope.from);
        let is_non_member = member.is_some_and(|member| member.identity() != peer)
            || consensus.is_some() && envelope.formation != cx.meta.formation;
        let is_contact = self.contacts.iter().any(|(_, known)| *known == peer)
            && !consensus.is_some_and(|consensus| self.follows_a_member(consensus));
        let is_known = self.membership.members.is_empty()
            || self.membership.of_node(peer.node_id).next().is_some()
            || is_contact;
        envelope.to == cx.raft_id() && is_known && !is_non_member
    }

    /// The node and incarnation behind a raft id, if they are known.
    pub fn route(&self, raft_id: RaftId) -> Option<PeerIdentity> {
        let Some(member) = self.membership.get(raft_id) else { return self.contact(raft_id) };
        let is_older = || self.membership.of_node(member.node_id).any(|m| m.raft_id() > raft_id);
        (!(is_older() && is_on(Bug::IgnoreTheOlderMemberOfANode))).then(|| member.identity())
    }

    pub fn node_of(&self, raft_id: RaftId) -> Option<NodeId> {
        self.route(raft_id).map(|peer| peer.node_id)
    }

    /// Sends a message to a replica, if its node is known.
    pub fn send<C>(&self, cx: &mut Context<C>, to: RaftId, body: PeerMessage) {
        if let Some(peer) = self.route(to) {
            cx.send(peer, to, body);
        }
    }

    /// The connection to a node was lost.
    pub fn on_disconnected<C>(&mut self, cx: &Context<C>, node_id: NodeId) {
        for member in self.membership.of_node(node_id) {
            self.peers.on_disconnected(member.raft_id(), cx.now());
        }
    }
}

fn log_differences(group: GroupId, index: Index, before: &Membership, next: &Membership) {
    if before.members.is_empty() {
        return;
    }
    for member in next.members.iter().filter(|member| member.role() != ConfiguredRole::Leaving) {
        let node = member.node_id;
        let address = &member.address;
        let role = if member.role() == ConfiguredRole::Voter { "voter" } else { "learner" };
        let what = match before.get(member.raft_id()) {
            None => format!("was added as a {role}, at {address}"),
            Some(before) if before.role != member.role => format!("is a {role} now"),
            Some(before) if before.is_witness != member.is_witness => "is a witness".to_string(),
            Some(before) if before.address != *address => format!("has moved to {address}"),
            Some(_) => continue,
        };
        tracing::info!(group, index, member = node, "node {node} {what}");
    }
    for member in before.members.iter().filter(|member| next.get(member.raft_id()).is_none()) {
        let node = member.node_id;
        let incarnation = member.incarnation();
        if next.of_node(node).next().is_none() {
            tracing::info!(group, index, member = node, "node {node} was removed");
        } else {
            tracing::info!(group, index, member = node, %incarnation, "one of the two members of node {node} was removed");
        }
    }
    for skipped in next.skipped.iter().filter(|entry| !before.skipped.contains(entry)) {
        tracing::warn!(group, index, "the group skips entry {skipped}");
    }
}
