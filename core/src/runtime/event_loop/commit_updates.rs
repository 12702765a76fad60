//! Defers *commit updates*: the empty appends that raft-rs sends to every follower whenever the
//! commit index advances.
//!
//! A committed entry completes a call, and the caller often makes its next call immediately, whose
//! entries carry the same commit index. So a commit update waits until the end of the turn. With
//! one call in flight, this saves half of all messages and their replies.

use raft::eraftpb::MessageType;

use crate::types::ids::NodeId;
use crate::types::message::{Envelope, PeerMessage};

/// The deferred commit updates of one group: at most one per follower.
#[derive(Default)]
pub struct CommitUpdates {
    waiting: Vec<(NodeId, Envelope)>,
}

impl CommitUpdates {
    /// Defers a commit update, and adds any other message to `leaving`. A deferred update for the
    /// same replica is sent first, because a replica that is asked to campaign drops messages of
    /// the old term. An append with entries replaces the update, since its commit index is at least
    /// as high.
    pub fn sort(
        &mut self,
        node_id: NodeId,
        envelope: Envelope,
        leaving: &mut Vec<(NodeId, Envelope)>,
    ) {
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

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub fn into_messages(self) -> Vec<(NodeId, Envelope)> {
        self.waiting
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

#[cfg(test)]
mod tests {
    use raft::eraftpb::{Entry, Message};

    use super::*;
    use crate::types::ids::{RaftId, Uuid};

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
