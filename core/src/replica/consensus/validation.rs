//! Validates messages before they are passed to raft-rs.
//!
//! raft-rs trusts its peers: without any one of these checks, some message could make it panic or
//! corrupt its state. Such a message need not be malicious. A peer that has lost its disk can send
//! it.

use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::Consensus;
use crate::deliberate::{Bug, is_on};
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::entry::EntryContent;
use crate::replica::data::snapshot::SnapshotMeta;
use crate::types::ids::{Index, NUMBER_LIMIT, RaftId, TERM_STEP_MAX, Term};

/// The error is the reason, for the log.
type Check = Result<(), &'static str>;

impl Consensus {
    /// Checks a message of the replica `from`, which is known to be the sender.
    pub fn validate(&self, from: RaftId, message: &Message) -> Check {
        if message.from != from.raw() || message.to != self.node.raft.id {
            return Err("its ids contradict its envelope");
        }
        check_numbers(message)?;
        self.check_term(message.term)?;
        match message.get_msg_type() {
            MessageType::MsgAppend => check_append(message),
            MessageType::MsgHeartbeat => {
                // raft-rs ignores the commit index in a heartbeat of an earlier term.
                let is_beyond = message.term >= self.term() && message.commit > self.last_index();
                if is_beyond && !is_on(Bug::TrustACommitBeyondTheLog) {
                    return Err("this log lacks entries that the leader has seen it acknowledge");
                }
                Ok(())
            }
            MessageType::MsgAppendResponse => {
                let leads = self.leads() && message.term == self.term();
                if leads && !message.reject && message.index > self.last_index() {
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
            // Snapshots are transferred separately.
            _ => Err("its type is not one that replicas send to each other"),
        }
    }

    /// Checks a snapshot whose sender is in `term`.
    pub fn validate_snapshot(&self, term: Term, snapshot: &SnapshotMeta) -> Check {
        if !snapshot.is_in_range(term) {
            return Err("a snapshot's index or term is out of range");
        }
        self.check_term(term)
    }

    /// The index at which an append contradicts a committed entry. Raft rules that out for a leader
    /// whose term is not over, unless a voter has lost votes or entries.
    pub fn conflict_with_committed(&self, message: &Message) -> Option<Index> {
        if message.get_msg_type() != MessageType::MsgAppend || message.term < self.term() {
            return None;
        }
        // Use the raft-rs log: the storage lacks entries accepted since the last drain.
        let log = &self.node.raft.raft_log;
        let entries = message.entries.iter().map(|entry| (entry.index, entry.term));
        std::iter::once((message.index, message.log_term))
            .chain(entries)
            .take_while(|(index, _)| *index <= self.commit_index())
            .find(|(index, term)| log.term(*index).is_ok_and(|own| own != 0 && own != *term))
            .map(|(index, _)| index)
    }

    fn check_term(&self, term: Term) -> Check {
        if term > self.term() + TERM_STEP_MAX {
            return Err("its term is higher than elections can have brought it");
        }
        Ok(())
    }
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
        EntryType::EntryNormal => match EntryContent::of(entry) {
            EntryContent::Unknown => Err("an entry does not begin with the id of its proposal"),
            EntryContent::Batch(batch) if !batch.is_whole() => Err("a batch cannot be read"),
            _ => Ok(()),
        },
        EntryType::EntryConfChangeV2 => match ConfChange::from_bytes(&entry.data) {
            Ok(_) => Ok(()),
            Err(_) => Err("a configuration entry cannot be read"),
        },
        EntryType::EntryConfChange => Err("a configuration entry is of the old kind"),
    }
}
