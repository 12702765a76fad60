//! Messages between this node and its peers.
//!
//! Most are sent as soon as a replica produces them. *Commit updates* are deferred: raft-rs sends
//! every follower an empty append whenever the commit index advances. But a committed entry
//! completes a call, and the caller often makes its next call immediately, whose entries carry the
//! same commit index. So a commit update waits until the end of the turn. With one call in flight,
//! this saves half of all messages and their replies.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use raft::eraftpb::MessageType;

use super::super::calls::GroupKey;
use super::super::control::Origin;
use super::groups::Stage;
use super::EventLoop;
use crate::directory::Mark;
use crate::log::Admission;
use crate::replica::{DialFailures, Event, HeldGroup};
use crate::transport::Inbound;
use crate::types::error::Error;
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};
use crate::wire::handshake::wrong_incarnation;

/// The other members of a group, with their addresses.
pub(super) type Listing = Arc<[(PeerIdentity, String)]>;

/// What the event loop knows of the connections to peers.
#[derive(Default)]
pub(super) struct Peers {
    /// The members of some group have changed since the network was last told whom to connect to.
    pub(super) changed: bool,
    /// How many groups have each list of other members. Thousands of groups share a few lists.
    listings: BTreeMap<Listing, usize>,
    /// Peers whose lost connection has been logged, so that each is logged once.
    lost: BTreeSet<NodeId>,
    /// Connected nodes that are not members. Their connection is logged when they become members.
    strangers: BTreeSet<NodeId>,
    /// Nodes that respond at the address of a silent member, but with a different data directory.
    emptied: Vec<EmptiedNode>,
    /// The dial failures last reported to the replicas.
    pub(super) dial_failures: DialFailures,
}

impl Peers {
    /// A group has changed its list of other members. It gets the copy that all groups share.
    pub(super) fn replace_listing(
        &mut self,
        listing: &mut Listing,
        new: &[(PeerIdentity, String)],
    ) {
        let known = self.listings.get_key_value(new).map(|(shared, _)| shared.clone());
        let old = std::mem::replace(listing, known.unwrap_or_else(|| new.into()));
        if !new.is_empty() {
            let groups = self.listings.entry(listing.clone()).or_default();
            self.changed |= *groups == 0;
            *groups += 1;
        }
        match self.listings.get_mut(&old) {
            None => {}
            Some(1) => self.changed |= self.listings.remove(&old).is_some(),
            Some(groups) => *groups -= 1,
        }
    }

    /// The other members of all groups, some of them several times.
    fn listed(&self) -> impl Iterator<Item = &(PeerIdentity, String)> {
        self.listings.keys().flat_map(|listing| listing.iter())
    }
}

/// A node whose directory was emptied. A leader stays connected to it even if it does not take it
/// back: the node may have formed the group a second time, and only the leader's heartbeats reveal
/// that to it. While there is no leader, the other members stay connected for the same reason.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EmptiedNode {
    node_id: NodeId,
    /// The member's listed incarnation, and the node's actual one.
    listed: Uuid,
    actual: Uuid,
    address: String,
}

impl EmptiedNode {
    fn identity(&self) -> PeerIdentity {
        PeerIdentity { node_id: self.node_id, incarnation: self.actual }
    }
}

/// The deferred commit updates of one group: at most one per follower.
#[derive(Default)]
pub(super) struct CommitUpdates {
    waiting: Vec<(NodeId, Envelope)>,
}

impl CommitUpdates {
    /// Defers a commit update, and adds any other message to `leaving`. A deferred update for the
    /// same replica is sent first, because a replica that is asked to campaign drops messages of
    /// the old term. An append with entries replaces the update, since its commit index is at least
    /// as high.
    fn sort(&mut self, node_id: NodeId, envelope: Envelope, leaving: &mut Vec<(NodeId, Envelope)>) {
        let update = self.waiting.iter().position(|(_, update)| update.to == envelope.to);
        let update = update.map(|position| self.waiting.remove(position));
        match entries_appended(&envelope) {
            Some(0) => self.waiting.push((node_id, envelope)),
            Some(_) => leaving.push((node_id, envelope)),
            None => {
                leaving.extend(update);
                leaving.push((node_id, envelope));
            }
        }
    }
}

/// How many entries an append has; `None` for any other message.
fn entries_appended(envelope: &Envelope) -> Option<usize> {
    match &envelope.body {
        PeerMessage::Raft(message) if message.get_msg_type() == MessageType::MsgAppend => {
            Some(message.entries.len())
        }
        _ => None,
    }
}

impl EventLoop {
    /// Passes received messages to the replicas.
    pub(super) fn receive(&mut self) {
        let mut inbound = std::mem::take(&mut self.inbound);
        self.network.receive(self.now_ms(), &mut inbound);
        for arrived in inbound.drain(..) {
            self.arrived(arrived);
        }
        self.inbound = inbound;
    }

    fn arrived(&mut self, arrived: Inbound) {
        match arrived {
            Inbound::Message {
                peer,
                envelope: Envelope { body: PeerMessage::NodeHeartbeat(heartbeat), .. },
            } => self.on_node_heartbeat(peer, &heartbeat),
            Inbound::Message { peer, envelope } => match self.admission_of(&envelope) {
                Admission::Admitted => match self.keys.get(&envelope.group_id).copied() {
                    Some(key) => self.step(key, Event::Message { peer, envelope }),
                    None if self.is_for_evicted(&envelope) => {}
                    None => self.missed_groups.heard(peer, &envelope, self.ticks.count()),
                },
                admission => self.refuse_for_space(peer, envelope, admission),
            },
            Inbound::Connected { peer } => {
                self.on_connected(peer);
                let (node, peer) = (self.node.identity.node_id, peer.node_id);
                match self.peers.lost.remove(&peer) {
                    // Log only at debug level: any node can get itself dialed arbitrarily often.
                    false if !self.is_member(peer) => {
                        self.peers.strangers.insert(peer);
                        tracing::debug!(node, peer, "connected");
                    }
                    true => tracing::info!(node, peer, "connected again"),
                    false => tracing::info!(node, peer, "connected"),
                }
            }
            Inbound::Disconnected { node_id: peer } => {
                let node = self.node.identity.node_id;
                self.peers.strangers.remove(&peer);
                if self.is_member(peer)
                    && self.peers.lost.insert(peer)
                    && !self.shutdown.has_begun()
                {
                    tracing::warn!(node, peer, "the connection is lost; reconnecting");
                }
                self.on_connection_lost(peer);
            }
            Inbound::Refused { node_id } => {
                for key in self.keys_of_groups_with(node_id) {
                    self.step(key, Event::ConnectionRefused { node_id });
                }
            }
            Inbound::Marked { mark } => self.mark_directory(mark),
            Inbound::Doubted { by, is_proven } => match is_proven && self.knows_as_member(by) {
                true => self.mark_directory(Mark::RolledBack { told_by: by.node_id }),
                false => self.node.record_rollback_claim(by.node_id),
            },
            Inbound::Snapshot { peer, stream } => self.receive_snapshot(peer, stream),
            Inbound::Control { peer, stream } => {
                self.node.control.serve(stream, Origin::Peer(peer))
            }
            Inbound::Connect(call) => {
                if let Some(calls) = &self.connector_calls {
                    calls.begin(call);
                }
            }
        }
    }

    /// Tells the replicas why nodes cannot be reached, so that their health and their errors name
    /// the cause.
    pub(super) fn report_dial_failures(&mut self) {
        let mut failures = self.network.status().dial_errors;
        let why = |node: &EmptiedNode| wrong_incarnation(node.identity(), node.listed).sentence;
        // A node that has rejoined one group can be dialed, even if it is still missing from
        // another.
        let emptied =
            self.peers.emptied.iter().filter(|node| !self.shares_group_with(node.identity()));
        failures.extend(emptied.map(|node| (node.node_id, why(node))));
        if failures[..] == self.peers.dial_failures[..] {
            return;
        }
        let nodes = |all: &[(NodeId, String)]| BTreeSet::from_iter(all.iter().map(|(id, _)| *id));
        for node_id in &nodes(&failures) ^ &nodes(&self.peers.dial_failures) {
            self.wake_for_dial_failure(node_id);
        }
        self.peers.dial_failures = failures.into();
        for key in self.keys_of_running_groups() {
            self.tell_of_dial_failures(key);
        }
    }

    /// The transport can only list the conditions for an emptied node's return. Here it is known
    /// which one applies.
    pub(super) fn tell_of_dial_failures(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get(&key) else { return };
        let by_hand = "so its member must be replaced by hand, which needs a leader. `raftctl \
                       replace` does that for a voter, and names the commands for a learner";
        let advice = || match () {
            () if hosted.group.options.refuse_emptied_nodes => {
                format!("The group has `refuse_emptied_nodes`, {by_hand}")
            }
            () if self.node.security.is_none() => {
                format!("It proves nothing without `cluster_key` or `certificate`, {by_hand}")
            }
            () => "The group takes it back by itself, but only with a leader: `raftctl health` on \
                   that node says what is missing"
                .to_string(),
        };
        let mut failures = self.peers.dial_failures.clone();
        if failures.iter().any(|(_, why)| why.contains(Error::TAKEN_BACK)) {
            let advised =
                |(id, why): &(_, String)| (*id, why.replace(Error::TAKEN_BACK, &advice()));
            failures = failures.iter().map(advised).collect();
        }
        self.step(key, Event::DialFailures { failures });
    }

    /// Whether this incarnation of a node is a member of some group that runs here.
    fn shares_group_with(&self, peer: PeerIdentity) -> bool {
        self.peers.listed().any(|(known, _)| *known == peer)
    }

    /// Like `shares_group_with`, but includes groups in the log that are not started yet.
    fn knows_as_member(&self, peer: PeerIdentity) -> bool {
        let stopped =
            self.stopped_groups.values().filter_map(|group| HeldGroup::of(&group.held).ok());
        let mut members = stopped.flat_map(|held| held.members);
        self.shares_group_with(peer)
            || members.any(|m| m.node_id == peer.node_id && m.incarnation == peer.incarnation)
    }

    /// Whether a node is a member of some group that runs here.
    fn is_member(&self, node_id: NodeId) -> bool {
        self.peers.listed().any(|(peer, _)| peer.node_id == node_id)
    }

    /// Finds silent members whose nodes respond with a different data directory, and notifies their
    /// leaders.
    pub(super) fn detect_returned_nodes(&mut self) {
        let (mut returned, mut emptied) = (Vec::new(), Vec::new());
        let is_candidate = |(listed, _): &(PeerIdentity, String)| {
            self.network.last_seen(listed.node_id).is_some_and(|it| it.0 != listed.incarnation)
        };
        // The few listings show whether thousands of groups need to be searched. A group that is
        // forming lists no incarnations, which must not unpack all leaders that sleep.
        let has_candidate = self.peers.listed().any(is_candidate);
        let groups = self.groups.iter().take_while(|_| has_candidate);
        // A catalog takes the node back into its groups, a few at a time: see `placement.rs`.
        let groups = groups.filter(|(_, hosted)| hosted.group.charter.is_none());
        // A replica that sleeps has a leader.
        let groups = groups.filter(|(key, it)| it.leads || self.sleepers.awake.contains(key));
        for (key, hosted) in groups.filter(|(_, it)| it.peers.iter().any(is_candidate)) {
            let Stage::Running(replica) = &hosted.stage else { continue };
            for member in replica.silent_members().chain(replica.members_without_leader()) {
                let PeerIdentity { node_id, incarnation: listed } = member;
                let met = self.network.last_seen(node_id).filter(|(actual, _)| *actual != listed);
                let Some((actual, address)) = met else { continue };
                let node = EmptiedNode { node_id, listed, actual, address: address.to_string() };
                if hosted.leads && self.network.proven(node_id).is_some() {
                    let (peer, address) = (node.identity(), node.address.clone());
                    returned.push((*key, Event::NodeReturned { peer, address }));
                }
                let is_member = hosted.peers.iter().any(|(peer, _)| *peer == node.identity());
                if !is_member && hosted.peers.contains(&(member, node.address.clone())) {
                    emptied.push(node);
                }
            }
        }
        emptied.sort();
        emptied.dedup();
        self.peers.changed |= emptied != self.peers.emptied;
        self.peers.emptied = emptied;
        for (key, event) in returned {
            self.step(key, event);
        }
    }

    /// Sends the messages of a replica, except for commit updates.
    pub(super) fn send_messages(&mut self, key: GroupKey, messages: &mut Vec<(NodeId, Envelope)>) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let had_updates = !hosted.commit_updates.waiting.is_empty();
        let mut leaving = Vec::with_capacity(messages.len());
        for (node_id, envelope) in messages.drain(..) {
            hosted.commit_updates.sort(node_id, envelope, &mut leaving);
        }
        leaving.retain(|(node_id, envelope)| !self.network.send(*node_id, envelope));
        if !had_updates && !hosted.commit_updates.waiting.is_empty() {
            self.with_commit_updates.push(key);
        }
        self.not_sent(key, leaving);
    }

    /// Sends the commit updates that no later message has replaced.
    pub(super) fn send_commit_updates(&mut self) {
        for key in std::mem::take(&mut self.with_commit_updates) {
            let Some(hosted) = self.groups.get_mut(&key) else { continue };
            let mut waiting = std::mem::take(&mut hosted.commit_updates.waiting);
            waiting.retain(|(node_id, envelope)| !self.network.send(*node_id, envelope));
            self.not_sent(key, waiting);
        }
    }

    /// Tells a replica which messages the network dropped. Otherwise raft-rs would consider them in
    /// flight.
    fn not_sent(&mut self, key: GroupKey, dropped: Vec<(NodeId, Envelope)>) {
        let mut unreachable = Vec::new();
        for (node_id, envelope) in dropped {
            if !unreachable.contains(&node_id) {
                unreachable.push(node_id);
            }
            if let PeerMessage::Propose { .. } = &envelope.body {
                self.step(key, Event::NotSent { envelope });
            }
        }
        for node_id in unreachable {
            self.step(key, Event::Unreachable { node_id });
        }
    }

    /// Sends the replicas' pending messages without reading the sockets first, since a peer is
    /// waiting for them.
    pub(super) fn send_replies(&mut self) {
        let has_messages = |key| match self.groups.get(key).map(|hosted| &hosted.stage) {
            Some(Stage::Running(replica)) => replica.has_messages(),
            _ => false,
        };
        if self.dirty.iter().any(has_messages) {
            self.execute_effects();
            self.network.flush();
        }
    }

    /// Ends a turn by sending all pending messages.
    pub(super) fn send(&mut self) {
        // Do this before the peers change: a leader that removed itself has no peers any more, but
        // must still send them the last commit index.
        self.send_commit_updates();
        if std::mem::take(&mut self.peers.changed) {
            self.update_peers();
        }
        self.network.flush();
    }

    /// Tells the network which peers to be connected to: those of all groups together.
    fn update_peers(&mut self) {
        let mut seen = HashSet::new();
        let mut peers: Vec<(PeerIdentity, String)> =
            self.peers.listed().filter(|listing| seen.insert(*listing)).cloned().collect();
        // A group that is forming does not know the incarnations of its peers. Another group may
        // know them.
        let known = peers.iter().filter(|(peer, _)| !peer.incarnation.is_nil());
        let known: HashSet<NodeId> = known.map(|(peer, _)| peer.node_id).collect();
        peers.retain(|(peer, _)| !peer.incarnation.is_nil() || !known.contains(&peer.node_id));
        self.missed_groups.set_members(peers.iter().map(|(peer, _)| *peer));
        peers.extend(self.peers.emptied.iter().map(|node| (node.identity(), node.address.clone())));
        for peer in peers.iter().map(|(peer, _)| peer.node_id) {
            if self.peers.strangers.remove(&peer) {
                tracing::info!(node = self.node.identity.node_id, peer, "connected");
            }
        }
        self.network.set_peers(&peers);
        let emptied = self.peers.emptied.iter().map(EmptiedNode::identity);
        let outsiders: Vec<PeerIdentity> =
            emptied.filter(|it| !self.shares_group_with(*it)).collect();
        self.network.set_emptied(&outsiders);
    }
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::{Entry, Message};

    use super::*;
    use crate::types::ids::RaftId;

    /// In these tests, a node's replica has the node id as its raft id.
    fn envelope(kind: MessageType, to: NodeId, commit: u64, entries: usize) -> Envelope {
        let mut message = Message { to, commit, ..Message::default() };
        message.set_msg_type(kind);
        message.set_entries(vec![Entry::default(); entries].into());
        Envelope {
            group_id: 1,
            formation: Uuid::NIL,
            from: RaftId::FIRST,
            to: RaftId::new(to),
            to_incarnation: Uuid::NIL,
            body: PeerMessage::Raft(message),
        }
    }

    fn append(to: NodeId, commit: u64, entries: usize) -> Envelope {
        envelope(MessageType::MsgAppend, to, commit, entries)
    }

    /// The followers with a deferred update, each with its commit index.
    fn waiting(updates: &CommitUpdates) -> Vec<(NodeId, u64)> {
        let commit = |envelope: &Envelope| match &envelope.body {
            PeerMessage::Raft(message) => message.commit,
            _ => 0,
        };
        updates.waiting.iter().map(|(node_id, envelope)| (*node_id, commit(envelope))).collect()
    }

    /// Returns the types of the messages that are sent because of `envelope`.
    fn sort(updates: &mut CommitUpdates, envelope: Envelope) -> Vec<MessageType> {
        let mut leaving = Vec::new();
        updates.sort(envelope.to.raw(), envelope, &mut leaving);
        let kind = |(_, envelope): &(NodeId, Envelope)| match &envelope.body {
            PeerMessage::Raft(message) => message.get_msg_type(),
            _ => MessageType::MsgHup,
        };
        leaving.iter().map(kind).collect()
    }

    #[test]
    fn only_appends_without_entries_wait() {
        let mut updates = CommitUpdates::default();
        for kind in [MessageType::MsgHeartbeat, MessageType::MsgAppendResponse] {
            assert_eq!(sort(&mut updates, envelope(kind, 2, 5, 0)), [kind]);
        }
        assert_eq!(sort(&mut updates, append(2, 5, 1)), [MessageType::MsgAppend]);
        assert!(waiting(&updates).is_empty());
        assert!(sort(&mut updates, append(2, 5, 0)).is_empty());
        assert_eq!(waiting(&updates), [(2, 5)]);
    }

    #[test]
    fn entries_replace_the_commit_update_of_their_receiver_alone() {
        let mut updates = CommitUpdates::default();
        sort(&mut updates, append(2, 5, 0));
        sort(&mut updates, append(3, 5, 0));
        assert_eq!(sort(&mut updates, append(2, 5, 1)), [MessageType::MsgAppend]);
        assert_eq!(waiting(&updates), [(3, 5)]);
    }

    #[test]
    fn the_latest_commit_update_waits() {
        let mut updates = CommitUpdates::default();
        sort(&mut updates, append(2, 5, 0));
        sort(&mut updates, append(2, 6, 0));
        assert_eq!(waiting(&updates), [(2, 6)]);
    }

    /// A replica that is first asked to campaign in a new term drops a commit update of the old
    /// one.
    #[test]
    fn no_other_message_overtakes_a_commit_update() {
        let mut updates = CommitUpdates::default();
        sort(&mut updates, append(2, 5, 0));
        sort(&mut updates, append(3, 5, 0));
        let transfer = envelope(MessageType::MsgTimeoutNow, 2, 0, 0);
        let order = [MessageType::MsgAppend, MessageType::MsgTimeoutNow];
        assert_eq!(sort(&mut updates, transfer), order);
        assert_eq!(waiting(&updates), [(3, 5)]);
    }
}
