//! Receives the messages of peers. Checks that the sender is who it claims to be, that the message is
//! meant for this replica and this incarnation of its node, and that raft-rs can take it.
//!
//! raft-rs trusts its peers: without any of these checks, some message could make it panic, or worse. Such a
//! message need not be malicious. A peer that has lost its disk can send it.

use raft::eraftpb::{Entry, EntryType, Message, MessageType};
use raft::{RawNode, StateRole};

use super::comparison::asks_for_comparison;
use super::conf_change::ConfChange;
use super::core::{Phase, Replica};
use super::entry::ProposalId;
use super::initial_members;
use super::start;
use super::storage::ReplicaStorage;
use crate::deliberate::{is_on, Bug};
use crate::log::Admission;
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid, NUMBER_LIMIT, TERM_STEP_MAX};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// How many senders a replica remembers that are not in its membership yet.
const CONTACTS_MAX: usize = 16;

impl<C> Replica<C> {
    pub(super) fn on_message(&mut self, peer: PeerIdentity, envelope: Envelope) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        let Envelope { group_id, from, to, .. } = envelope;
        if group_id != self.options.group.group_id || peer.node_id == self.options.node.node_id {
            return self.drop_message("it is of another group or of this node itself");
        }
        if from >= NUMBER_LIMIT || to >= NUMBER_LIMIT {
            return self.drop_message("its raft ids are out of range");
        }
        if let PeerMessage::Formation { .. } = envelope.body {
            return self.on_formation(peer, &envelope);
        }
        let is_refusal = matches!(envelope.body, PeerMessage::Refused { .. });
        if self.raft.is_some() && envelope.formation != self.meta.formation && !is_refusal {
            return self.on_rival(peer, &envelope);
        }
        let is_stale = envelope.to_incarnation != self.options.incarnation;
        if is_stale && !is_on(Bug::IgnoreTheIncarnation) {
            return self.drop_message("it is addressed to another incarnation of this node");
        }
        if let PeerMessage::Refused { code, message } = &envelope.body {
            let member = self.membership.get(from).map(|member| member.identity());
            let stranger = member.is_some_and(|identity| identity != peer)
                || matches!(self.phase, Phase::Active | Phase::Removed(_))
                    && envelope.formation != self.meta.formation;
            // Anybody could say that this replica was removed. It sends only to nodes that it knows, so only those answer.
            let is_known = self.membership.members.is_empty()
                || self.membership.of_node(peer.node_id).next().is_some()
                || self.contacts.iter().any(|(_, known)| *known == peer)
                    && !self.follows_a_member();
            if to != self.meta.raft_id || stranger || !is_known {
                return self.drop_message("a refusal by someone who is not a member");
            }
            return self.on_refused(peer, from, *code, message);
        }
        let learns = self.raft.is_none() && self.learns_formation(envelope.formation);
        if self.raft.is_none() && !learns && !self.try_adopt(peer, &envelope) {
            return;
        }
        if self.is_added_again(peer, &envelope) {
            self.come_back(to);
        }
        if to != self.meta.raft_id {
            self.suspects_removal(peer, &envelope);
            return self.drop_message("it is addressed to another member of the group");
        }
        if !self.knows_sender(peer, from) {
            return;
        }
        if is_for_members(&envelope.body)
            && self.membership.get(from).is_none()
            && !is_on(Bug::ServeAnyRaftId)
        {
            return self.drop_message("its sender is no member, as far as this replica knows");
        }
        self.on_body(from, envelope.body);
    }

    /// Turns a replica that waits to be added into a member. It takes its raft id and the formation from
    /// the first message of a leader or a candidate that names its incarnation. Returns whether
    /// `envelope` was that message.
    ///
    /// A replica that is forming does the same: the sender's group is not the one that it would form, so its initial members are
    /// a leftover from before its directory was emptied.
    fn try_adopt(&mut self, peer: PeerIdentity, envelope: &Envelope) -> bool {
        if !names_a_member(envelope) || envelope.formation.is_nil() || envelope.to == 0 {
            return false;
        }
        if self.refuses_as_forgotten(peer, envelope) {
            return false;
        }
        if let Err(error) = initial_members::check_joining(&self.options.group) {
            self.fail(error);
            return false;
        }
        self.options.initial_state = None;
        self.meta.raft_id = envelope.to;
        tracing::info!(group = self.options.group.group_id, "this node was added to the group");
        self.meta.formation = envelope.formation;
        self.meta.initial_nodes.clear();
        self.meta.stored.clear();
        match start::adopt(self) {
            Ok(()) => true,
            Err(error) => {
                self.fail(error);
                false
            }
        }
    }

    /// Whether the raft id `from` belongs to the sender. A replica that lags may not know newer members
    /// yet. If its membership has never assigned the id, it remembers which peer used it first, and
    /// accepts it from no other. Any node of the cluster can claim such an id. So none is accepted while a known member leads:
    /// this replica does not lag then, or learns of the new member from that leader.
    pub(super) fn knows_sender(&mut self, peer: PeerIdentity, from: RaftId) -> bool {
        if let Some(member) = self.membership.get(from) {
            let identity = member.identity();
            let is_its_node = identity.node_id == peer.node_id;
            if identity == peer || is_its_node && is_on(Bug::IgnoreTheIncarnation) {
                return true;
            }
            self.drop_message("its raft id belongs to another node, or to another life of it");
            return false;
        }
        if from == 0 || from == self.meta.raft_id {
            self.drop_message("its raft id is this replica's own");
            return false;
        }
        if self.membership.is_dead(from) {
            self.confirm_removal(peer, from);
            return false;
        }
        if self.follows_a_member() && !is_on(Bug::FollowAnyRaftId) {
            self.drop_message("its sender is no member, and the group has a leader");
            return false;
        }
        match self.contacts.iter().find(|(raft_id, _)| *raft_id == from) {
            Some((_, known)) => *known == peer,
            None if self.contacts.len() < CONTACTS_MAX => {
                self.contacts.push((from, peer));
                true
            }
            None => false,
        }
    }

    /// Whether this replica leads, or has heard within an election timeout from a leader that it knows as a member.
    fn follows_a_member(&self) -> bool {
        let Some(raft) = self.raft.as_ref().map(|raft| &raft.raft) else { return false };
        self.membership.get(raft.leader_id).is_some()
            && raft.election_elapsed < raft.election_timeout()
    }

    fn on_body(&mut self, from: RaftId, body: PeerMessage) {
        match body {
            PeerMessage::Raft(message) => self.on_raft(from, message),
            PeerMessage::Propose { term, proposals } => self.on_forward(from, term, proposals),
            PeerMessage::ProposeRefused { boot, sequences, code } => {
                self.on_propose_refused(from, boot, &sequences, code);
            }
            PeerMessage::Read { boot, sequence } => self.on_read(from, boot, sequence),
            PeerMessage::ReadIndex { boot, sequence, index } => {
                if boot == self.read_boot() && index < NUMBER_LIMIT {
                    self.read_known(sequence, index);
                }
            }
            PeerMessage::ReadRefused { boot, sequence, .. } => {
                if boot == self.read_boot() {
                    self.reads.refused(sequence, self.now + 1);
                }
            }
            PeerMessage::StateWanted { index } => self.on_state_wanted(from, index),
            PeerMessage::NoState => self.on_no_state(from),
            PeerMessage::Introduction { text, machine_version } => {
                self.introduce(from, &text, machine_version);
            }
            PeerMessage::StateHash { index, hash, answer_wanted } => {
                self.on_state_hash(from, index, hash);
                if answer_wanted {
                    self.tell_hash(&[from], index, false);
                }
            }
            PeerMessage::Formation { .. } | PeerMessage::Refused { .. } => {}
        }
    }

    fn on_raft(&mut self, from: RaftId, message: Message) {
        let Some(raft) = self.raft.as_ref() else { return };
        if let Err(reason) = check_message(raft, from, &message) {
            return self.drop_message(reason);
        }
        if let Some(index) = conflict_with_committed(raft, &message) {
            self.warn_of_conflict(from, index);
            return self.drop_message("it conflicts with a committed entry");
        }
        let kind = message.get_msg_type();
        let is_superfluous =
            kind == MessageType::MsgHeartbeatResponse && self.is_superfluous(from, &message);
        self.peer_health.heard(from, &message, self.now);
        self.heard_leader(&message);
        if is_superfluous {
            return;
        }
        if kind == MessageType::MsgAppend
            && !message.entries.is_empty()
            && self.admission != Admission::Admitted
        {
            // Drop the append, since raft-rs cannot undo it. The leader sends it
            // again until the log has room.
            return;
        }
        if kind == MessageType::MsgTimeoutNow && !self.may_campaign() {
            return;
        }
        self.step_raft(message);
    }

    /// Whether a heartbeat response can be ignored: it is not the first of this tick, and no read waits for
    /// it. raft-rs answers every response of a lagging member with all the entries that the member lacks.
    /// After a pause, a member answers thousands of heartbeats at once, since every read causes some.
    fn is_superfluous(&self, from: RaftId, answer: &Message) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        let answered_at = self.peer_health.get(from).and_then(|peer| peer.answered_at);
        answered_at == Some(self.now)
            && !raft.raft.read_only.pending_read_index.contains_key(&answer.context[..])
            && !is_on(Bug::HeedEveryAnswer)
    }

    pub(super) fn step_raft(&mut self, message: Message) {
        let Some(raft) = self.raft.as_mut() else { return };
        if let Err(error) = raft.step(message) {
            tracing::debug!(
                group = self.options.group.group_id,
                "raft did not take a message: {error}"
            );
        }
    }

    /// Refuses a message. Only the 1st, 2nd, 4th, 8th... of them is logged, so that a
    /// hostile peer cannot fill a disk.
    pub(super) fn drop_message(&mut self, reason: &str) {
        self.refused_messages += 1;
        if self.refused_messages.is_power_of_two() {
            let count = self.refused_messages;
            tracing::warn!(
                group = self.options.group.group_id,
                count,
                "a message to this replica is refused: {reason}"
            );
        }
    }

    pub(super) fn node_of(&self, raft_id: RaftId) -> Option<NodeId> {
        self.route(raft_id).map(|(node, _)| node)
    }

    /// The node and incarnation under which a replica can be reached. `None` if nobody answers under this id.
    pub(super) fn route(&self, raft_id: RaftId) -> Option<(NodeId, Uuid)> {
        if raft_id == 0 {
            return None;
        }
        if let Some(member) = self.membership.get(raft_id) {
            let is_older = || self.membership.of_node(member.node_id).any(|m| m.raft_id > raft_id);
            if is_older() && is_on(Bug::IgnoreTheOlderMemberOfANode) {
                return None;
            }
            return Some((member.node_id, member.incarnation()));
        }
        let contact = self.contacts.iter().find(|(known, _)| *known == raft_id);
        contact.map(|(_, peer)| (peer.node_id, peer.incarnation))
    }

    /// Sends a message to a replica, if its node is known.
    pub(super) fn post(&mut self, to: RaftId, body: PeerMessage) {
        let Some((node, to_incarnation)) = self.route(to) else { return };
        let envelope = Envelope {
            group_id: self.options.group.group_id,
            formation: self.meta.formation,
            from: self.meta.raft_id,
            to,
            to_incarnation,
            body,
        };
        self.out.messages.push((node, envelope));
    }

    /// If this replica is the only member, it elects itself at once.
    pub(super) fn campaign_if_alone(&mut self) {
        let alone = self.membership.members.len() == 1;
        if alone && self.raft.as_ref().is_some_and(|raft| raft.raft.prs().is_singleton()) {
            self.campaign();
        }
    }

    /// Asks for votes without waiting for an election timeout.
    pub(super) fn campaign(&mut self) {
        let may = self.may_campaign();
        let Some(raft) = self.raft.as_mut() else { return };
        if may && raft.raft.promotable() && raft.raft.state == StateRole::Follower {
            if let Err(error) = raft.campaign() {
                tracing::debug!(
                    group = self.options.group.group_id,
                    "raft does not campaign: {error}"
                );
            }
        }
    }
}

/// Whether the sender of a message counts the recipient as a member. Leaders and candidates do: they only
/// address members of a committed configuration. Candidates matter because the leader that added a voter may
/// fail before the voter hears of it, and the others may need its vote to elect the next leader.
pub(super) fn names_a_member(envelope: &Envelope) -> bool {
    use MessageType::{MsgAppend, MsgHeartbeat, MsgRequestPreVote, MsgRequestVote};
    let kinds = [MsgAppend, MsgHeartbeat, MsgRequestPreVote, MsgRequestVote];
    envelope.raft_type().is_some_and(|kind| kinds.contains(&kind))
}

/// Whether a message changes or reveals the state. Its sender repeats it, or asks another member, so a replica that lags need not take it
/// from a sender that it does not know.
fn is_for_members(body: &PeerMessage) -> bool {
    use PeerMessage::{Introduction, Propose, Read, StateHash, StateWanted};
    matches!(
        body,
        Propose { .. } | Read { .. } | StateWanted { .. } | StateHash { .. } | Introduction { .. }
    )
}

type Check = Result<(), &'static str>;

/// Checks a message of the replica `from`, which is known to be the sender.
fn check_message(raft: &RawNode<ReplicaStorage>, from: RaftId, message: &Message) -> Check {
    if message.from != from || message.to != raft.raft.id {
        return Err("its ids contradict its envelope");
    }
    check_numbers(message)?;
    check_term(raft, message.term)?;
    let last_index = raft.raft.raft_log.last_index();
    let is_current = message.term == raft.raft.term;
    match message.get_msg_type() {
        MessageType::MsgAppend => check_append(message),
        MessageType::MsgHeartbeat => {
            // raft-rs ignores the commit index in a heartbeat of an earlier term.
            let is_beyond = message.term >= raft.raft.term && message.commit > last_index;
            if is_beyond && !is_on(Bug::TrustACommitBeyondTheLog) {
                return Err("this log lacks entries that the leader has seen it acknowledge");
            }
            Ok(())
        }
        MessageType::MsgAppendResponse => {
            let leads = raft.raft.state == StateRole::Leader && is_current;
            if leads && !message.reject && message.index > last_index {
                return Err("it acknowledges entries that this leader does not have");
            }
            if message.request_snapshot != 0 {
                return Err("it asks for a snapshot in a way that no replica does");
            }
            Ok(())
        }
        MessageType::MsgHeartbeatResponse
        | MessageType::MsgRequestVote
        | MessageType::MsgRequestVoteResponse
        | MessageType::MsgRequestPreVote
        | MessageType::MsgRequestPreVoteResponse
        | MessageType::MsgTimeoutNow => Ok(()),
        // Snapshots are transferred separately. Replicas never send the other types to each other.
        _ => Err("its type is not one that replicas send to each other"),
    }
}

/// The index at which an append contradicts a committed entry. Raft rules that out for a leader
/// whose term is not over, unless a voter has lost votes or entries.
fn conflict_with_committed(raft: &RawNode<ReplicaStorage>, message: &Message) -> Option<Index> {
    if message.get_msg_type() != MessageType::MsgAppend || message.term < raft.raft.term {
        return None;
    }
    let entries = message.entries.iter().map(|entry| (entry.index, entry.term));
    std::iter::once((message.index, message.log_term))
        .chain(entries)
        .take_while(|(index, _)| *index <= raft.raft.raft_log.committed)
        // The store lacks what raft-rs has taken since the last drain.
        .find(|(index, term)| {
            raft.raft.raft_log.term(*index).is_ok_and(|own| own != 0 && own != *term)
        })
        .map(|(index, _)| index)
}

/// Checks the term that a peer says it is in.
pub fn check_term(raft: &RawNode<ReplicaStorage>, term: Term) -> Check {
    if term > raft.raft.term + TERM_STEP_MAX {
        return Err("its term is higher than elections can have brought it");
    }
    Ok(())
}

fn check_numbers(message: &Message) -> Check {
    if message.term == 0 {
        return Err("it has no term");
    }
    let numbers = [
        message.term,
        message.log_term,
        message.index,
        message.commit,
        message.commit_term,
        message.request_snapshot,
        message.reject_hint,
    ];
    if numbers.iter().any(|number| *number >= NUMBER_LIMIT) {
        return Err("a term or an index is out of range");
    }
    let is_append = message.get_msg_type() == MessageType::MsgAppend;
    if !message.entries.is_empty() && !is_append || message.snapshot.is_some() {
        return Err("it carries what its type does not");
    }
    Ok(())
}

fn check_append(message: &Message) -> Check {
    // An append follows an entry or a snapshot, and those have an index and a term.
    if message.index == 0 || message.log_term == 0 || message.log_term > message.term {
        return Err("an append begins at an impossible position");
    }
    let mut index = message.index;
    let mut term = message.log_term;
    for entry in message.entries.iter() {
        index += 1;
        if entry.index != index {
            return Err("the entries of an append do not follow each other");
        }
        if entry.term < term || entry.term > message.term {
            return Err("the terms of an append's entries go back, or beyond the leader's");
        }
        term = entry.term;
        check_entry(entry)?;
    }
    Ok(())
}

fn check_entry(entry: &Entry) -> Check {
    if !entry.context.is_empty() {
        return Err("an entry has a context");
    }
    match entry.entry_type {
        EntryType::EntryNormal if entry.data.is_empty() || asks_for_comparison(entry) => Ok(()),
        EntryType::EntryNormal => match ProposalId::read(&entry.data) {
            Some(_) => Ok(()),
            None => Err("an entry does not begin with the id of its proposal"),
        },
        EntryType::EntryConfChangeV2 => match ConfChange::from_bytes(&entry.data) {
            Ok(_) => Ok(()),
            Err(_) => Err("a configuration entry cannot be read"),
        },
        EntryType::EntryConfChange => Err("a configuration entry is of the old kind"),
    }
}
