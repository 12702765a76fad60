//! A replica that was removed from its group.
//!
//! It serves no calls, and its machine gets no more entries. But it continues to vote and to acknowledge
//! entries: members that do not know yet that the removal is committed still count it as a voter. Otherwise,
//! in a group of two whose leader removed itself, the other member could never be elected. The replica asks
//! the others until a majority of the voters confirms that it has the removal on disk. Those can elect a leader without it.
//!
//! A voter that was only told of its removal may even campaign, as the last resort: it may have the longest log, and then refuses
//! its vote to all others. As the leader it commits its own removal, and steps down.
//!
//! If the node is added again, the replica returns under its new raft id. Like any member that was
//! away, it keeps its log and its vote. So it remembers everything it has promised, and only needs
//! the entries that it missed.

use std::collections::BTreeSet;

use raft::eraftpb::{Message, MessageType};
use raft::StateRole;

use super::core::{Phase, Replica};
use super::membership::ConfiguredRole;
use super::receive::names_a_member;
use super::start;
use crate::log::Record;
use crate::types::error::{Code, Error};
use crate::types::event::GroupEvent;
use crate::types::ids::RaftId;
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// Whether the others may still need a removed replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Only these members are known to have the removal on disk.
    Unconfirmed(BTreeSet<RaftId>),
    Confirmed,
}

impl Default for Removal {
    fn default() -> Removal {
        Removal::Unconfirmed(BTreeSet::new())
    }
}

impl<C> Replica<C> {
    pub(super) fn is_removed(&self) -> bool {
        matches!(self.phase, Phase::Removed(_))
    }

    /// Whether this replica is removed, and has applied the entry that says so, or is needed no more.
    pub(super) fn has_left(&self) -> bool {
        let is_listed = || self.membership.get(self.meta.raft_id).is_some();
        matches!(&self.phase, Phase::Removed(removal) if *removal == Removal::Confirmed || !is_listed())
    }

    /// A member says that it has the removal of this replica on its disk.
    pub(super) fn removal_confirmed_by(&mut self, from: RaftId) {
        let mut members = match &self.phase {
            Phase::Removed(Removal::Confirmed) => return,
            Phase::Removed(Removal::Unconfirmed(members)) => members.clone(),
            _ => BTreeSet::new(),
        };
        let own = self.meta.raft_id;
        // Any node can make up a raft id, so the set grows only by those of members.
        members.extend(self.membership.get(from).map(|member| member.raft_id));
        // A replica that has missed the whole change does not know the voters. It waits for the word of their leader.
        let is_leaving =
            self.membership.get(own).is_some_and(|own| own.role() == ConfiguredRole::Leaving);
        let knows_voters = is_leaving || self.membership.is_dead(own);
        match knows_voters && self.is_majority_of_others(own, |id| members.contains(&id)) {
            true => self.removed(Removal::Confirmed),
            false => self.removed(Removal::Unconfirmed(members)),
        }
    }

    /// Takes the replica out of service. It still votes and acknowledges entries for members that need it.
    pub(super) fn removed(&mut self, removal: Removal) {
        let is_news = !self.is_removed();
        if removal == Removal::Confirmed {
            // No member needs this one any more. A leader that adds the node again connects to it.
            self.out.peers = Some(Vec::new());
        }
        self.phase = Phase::Removed(removal);
        let steps_down = is_news || self.has_left();
        if let Some(raft) =
            self.raft.as_mut().filter(|raft| steps_down && raft.raft.state != StateRole::Follower)
        {
            let term = raft.raft.term;
            raft.raft.become_follower(term, 0);
        }
        if !is_news {
            return;
        }
        let error = removed();
        tracing::warn!(group = self.options.group.group_id, "{error}");
        self.complete_all_but_committed_changes(&error);
        self.failure = Some(error);
        self.out.group_events.push(GroupEvent::Failed);
    }

    /// Asks the other members whether they know of a removal. Those that do refuse the message, and the refusal is the confirmation.
    /// A learner without a leader asks too. It never campaigns, so it would not hear of its removal, or of a recovery, otherwise.
    pub(super) fn ask_whether_removed(&mut self) {
        let is_learner = self.raft.as_ref().is_some_and(|raft| !raft.raft.promotable());
        let every_ticks = match &self.phase {
            // A caller waits for the answers.
            Phase::Removed(Removal::Unconfirmed(_)) if !self.changes.is_empty() => {
                self.options.node.heartbeat_ticks
            }
            Phase::Removed(Removal::Unconfirmed(_)) => self.options.node.election_ticks,
            Phase::Active if is_learner && !self.hears_leader() => self.options.node.election_ticks,
            _ => return,
        };
        if self.now % every_ticks != 0 {
            return;
        }
        let members = self.membership.members.iter().map(|member| member.raft_id);
        // A new member knows no other until it has its first snapshot.
        let known = members.chain(self.contacts.iter().map(|(raft_id, _)| *raft_id));
        let others: Vec<RaftId> = known.filter(|id| *id != self.meta.raft_id).collect();
        for to in others {
            if let Some(question) = self.question(to) {
                self.post(to, question);
            }
        }
    }

    /// Asks a member whether this replica was removed. The question is a heartbeat response: a member that
    /// knows of the removal refuses it, and it has no effect on others.
    fn question(&self, to: RaftId) -> Option<PeerMessage> {
        let term = self.raft.as_ref()?.raft.term;
        let mut message = Message { from: self.meta.raft_id, to, term, ..Message::default() };
        message.set_msg_type(MessageType::MsgHeartbeatResponse);
        self.own_report().write(&mut message);
        Some(PeerMessage::Raft(message))
    }

    /// Tells a replica that it was removed, if the record of that is durable here. A power
    /// cut could undo it before.
    pub(super) fn confirm_removal(&mut self, peer: PeerIdentity, from: RaftId) {
        if self.persist.is_durable(self.configuration_number) {
            self.refuse_peer(peer, from, Code::Removed, "this replica was removed from the group");
            // The removal of this replica is later than that of the other one.
            if self.is_membership_confirmed()
                || matches!(self.phase, Phase::Removed(Removal::Confirmed))
            {
                self.refuse_peer(
                    peer,
                    from,
                    Code::UnknownMember,
                    "the group no longer needs this replica",
                );
            }
        }
    }

    /// Whether this replica was removed and added again: a leader or a candidate addresses it under a
    /// newer raft id. It returns only when nothing is on its way to the disk, because raft-rs starts
    /// again from what is there.
    pub(super) fn is_added_again(&mut self, peer: PeerIdentity, envelope: &Envelope) -> bool {
        let is_newer = self.is_removed() && self.is_for_newer_member(envelope);
        let at_rest = self.persist.is_empty() && self.snapshots.installing.is_none();
        is_newer
            && at_rest
            && self.raft.as_ref().is_some_and(|raft| !raft.has_ready())
            && self.knows_sender(peer, envelope.from)
    }

    fn is_for_newer_member(&self, envelope: &Envelope) -> bool {
        names_a_member(envelope)
            && envelope.formation == self.meta.formation
            && envelope.to > self.meta.raft_id
    }

    /// Asks whether this replica was removed, if a message is meant for a newer member on this node. The
    /// message alone is no proof: only a member that has the removal on its disk confirms it.
    pub(super) fn suspects_removal(&mut self, peer: PeerIdentity, envelope: &Envelope) {
        let active = matches!(self.phase, Phase::Active);
        if !active || !self.is_for_newer_member(envelope) || !self.knows_sender(peer, envelope.from)
        {
            return;
        }
        if let Some(question) = self.question(envelope.from) {
            self.post(envelope.from, question);
        }
    }

    /// Returns to the group, as the member `raft_id`.
    pub(super) fn come_back(&mut self, raft_id: RaftId) {
        debug_assert!(self.persist.is_empty(), "raft-rs starts again from what is on the disk");
        let Some(raft) = self.raft.take() else { return };
        let hard_state = super::ready::hard_state_of(&raft.raft.hard_state());
        let storage = raft.raft.r.raft_log.store;
        self.meta.raft_id = raft_id;
        self.out.records.push(Record::Meta(self.meta.to_bytes()));
        self.out.must_sync = true;
        self.persist.requires_sync();
        self.phase = Phase::Active;
        self.failure = self.only_votes.then(|| {
            let message = "the state machine failed before this node was removed and added again: start the group again";
            Error::rejected(Code::ApplyFailed, message)
        });
        tracing::info!(group = self.options.group.group_id, raft_id, "added to the group again");
        self.out.peers = Some(self.peers());
        let applying = self.apply.applying();
        if let Err(error) = start::make_raft(self, storage, hard_state, applying) {
            self.fail(error);
        }
    }
}

fn removed() -> Error {
    Error::rejected(
        Code::Removed,
        "this replica was removed from the group; it takes part again when its node is added again",
    )
}
