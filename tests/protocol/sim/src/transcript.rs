//! Observations as readable lines, which `make sim` prints.

use std::fmt;

use libraft::GroupStatus;
use libraft::internals::ids::RaftId;
use libraft::internals::log::Record;
use raft::eraftpb::Entry;

use crate::network::Arrived;
use crate::observation::{Answer, Held, Observation, Operation, Place};

/// The node, and its directory if that is not its first one.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Place { node_id, incarnation } = self;
        if *self == Place::first(*node_id) {
            write!(f, "node {node_id}")
        } else {
            write!(f, "node {node_id} ({})", &incarnation.to_string()[..8])
        }
    }
}

impl fmt::Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let group = &self.group;
        let state = self.group.hard_state;
        write!(
            f,
            "group {} with {}..={}, term {}, vote {}, commit {}",
            group.group_id,
            group.compacted_index + 1,
            group.last_index,
            state.term,
            state.vote.raw(),
            state.commit
        )
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Swap { key, value } => write!(f, "swap {value} into register {key}"),
            Operation::Read { key } => write!(f, "read register {key}"),
            Operation::Other(what) => f.write_str(what),
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Value(value, done) => {
                write!(f, "{value} (index {}, term {})", done.index, done.term)
            }
            Answer::Routed(value) => write!(f, "{value}"),
            Answer::Done(done) => write!(f, "done (index {}, term {})", done.index, done.term),
            Answer::Failed(error) => write!(f, "{:?}, {:?}: {error}", error.code, error.outcome),
        }
    }
}

impl fmt::Display for Observation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Observation::Opened { place, held } if held.is_empty() => {
                write!(f, "{place} opens an empty log")
            }
            Observation::Opened { place, held } => {
                let held: Vec<String> = held.iter().map(Held::to_string).collect();
                write!(f, "{place} opens: {}", held.join("; "))
            }
            Observation::ToldOfRollback { place } => write!(f, "{place} is told of its rollback"),
            Observation::IsWitness { place } => write!(f, "{place} is a witness"),
            Observation::MarkLifted { place } => write!(f, "the mark of {place} is lifted"),
            Observation::Recovered { place, held, .. } => {
                write!(f, "{place} is made the only voter of {held}")
            }
            Observation::Planned { group_id, source, .. } => {
                write!(f, "group {group_id} is to continue from {source:?}")
            }
            Observation::Fenced { place, held } => write!(f, "{place} is fenced in {held}"),
            Observation::Returns { place } => write!(f, "{place} was named as lost, and returns"),
            Observation::Forgot { place, group_id, .. } => {
                write!(f, "{place} forgets group {group_id}")
            }
            Observation::LogDeleted { place, group_id, .. } => {
                write!(f, "{place} deletes its log of group {group_id}")
            }
            Observation::StateDeleted { place, group_id, .. } => {
                write!(f, "{place} deletes its state of group {group_id}")
            }
            Observation::FormsAnew { group_id, backup } => {
                write!(f, "group {group_id} is to form anew, from the backup {backup:?}")
            }
            Observation::Forced { group_id, node_id } => {
                write!(f, "a change of node {node_id} in group {group_id} is forced")
            }
            Observation::Appended { place, group_id, lsn, record } => {
                write!(f, "{place} appends {lsn} for group {group_id}: ")?;
                show_record(f, record)
            }
            Observation::Durable { place, lsn } => write!(f, "{place} has synced up to {lsn}"),
            Observation::Crashed { place } => write!(f, "{place} has crashed"),
            Observation::Closed { place } => write!(f, "{place} is closed"),
            Observation::Lost { place } => write!(f, "{place} has lost its directory"),
            Observation::Status { place, status, voters, .. } => {
                write!(f, "{place} of group {}: ", status.group_id)?;
                show_status(f, status, voters)
            }
            Observation::ConfirmsRead { place, group_id, to, .. } => {
                write!(f, "{place} asks member {} of group {group_id} to confirm reads", to.raw())
            }
            Observation::GrantsVote { place, group_id, term, to } => {
                write!(
                    f,
                    "{place} votes for member {} of group {group_id} in term {term}",
                    to.raw()
                )
            }
            Observation::TakesOver { place, group_id, term } => {
                write!(f, "{place} takes over group {group_id} in term {term}")
            }
            Observation::Saving { place, group_id, is_saving } => {
                let what = if *is_saving { "enters" } else { "leaves" };
                write!(f, "{place} {what} `save_snapshot` of group {group_id}")
            }
            Observation::Stopped { place, group_id, removed } => {
                let how = if *removed { "removes" } else { "stops" };
                write!(f, "{place} {how} group {group_id}")
            }
            Observation::MachineOpened { place, group_id, kind, applied } => {
                write!(f, "{place} opens a machine ({kind:?}) for group {group_id} at {applied}")
            }
            Observation::Applied { place, group_id, entry, result, hash } => write!(
                f,
                "{place} applies {} (term {}) of group {group_id}: {result}; state {hash:016x}",
                entry.index, entry.term
            ),
            Observation::Saved { place, group_id, applied, hash, .. } => {
                write!(f, "{place} saves {applied} of group {group_id}: state {hash:016x}")
            }
            Observation::Restored { place, group_id, applied, hash, .. } => {
                write!(f, "{place} restores {applied} of group {group_id}: state {hash:016x}")
            }
            Observation::BlockArrived { place, arrived, .. } => {
                let Arrived { group_id, snapshot, block, .. } = arrived;
                write!(f, "{place} receives block {block} of group {group_id}, snapshot {snapshot}")
            }
            Observation::BlocksMayBeLost { place } => {
                write!(f, "{place} may lose blocks of snapshots")
            }
            Observation::Called { call, client, place, group_id, operation } => {
                write!(
                    f,
                    "call {call} of client {client} at {place}, group {group_id}: {operation}"
                )
            }
            Observation::Routed { call, place, operation } => {
                write!(f, "call {call} through the client at {place}: {operation}")
            }
            Observation::Keyed { call, key, .. } => write!(f, "call {call} has the key {key}"),
            Observation::KeyGenerated { call, .. } => write!(f, "call {call} has a generated key"),
            Observation::Reached { call, group_id } => write!(f, "call {call} is for {group_id}"),
            Observation::Queried { call, place, group_id, applied, value } => {
                write!(f, "{place} answers query {call} of {group_id} at {applied} with {value}")
            }
            Observation::Refused { call, error } => {
                write!(f, "call {call} is refused: {:?}: {error}", error.code)
            }
            Observation::Completed { call, answer } => write!(f, "call {call} completes: {answer}"),
            Observation::Bound { place, what, used, limit } => {
                write!(f, "{place} has {used} {what}, of {limit}")
            }
            Observation::ClockJumped { place } => write!(f, "the clock of {place} jumps"),
            Observation::Connected { place, group_id, seen } => {
                write!(f, "client at {place}, store {group_id}: {seen}")
            }
            Observation::Store { place, group_id, seen } => {
                write!(f, "{place}, store {group_id}: {seen}")
            }
        }
    }
}

fn show_record(f: &mut fmt::Formatter<'_>, record: &Record) -> fmt::Result {
    match record {
        Record::Entries(entries) => {
            let mut terms: Vec<u64> = entries.iter().map(|entry| entry.term).collect();
            terms.dedup();
            let index = |entry: Option<&Entry>| entry.map_or(0, |entry| entry.index);
            let first = index(entries.first());
            let last = index(entries.last());
            write!(f, "entries {first}..={last}, terms {terms:?}")
        }
        Record::HardState(state) => {
            write!(f, "term {}, vote {}, commit {}", state.term, state.vote.raw(), state.commit)
        }
        Record::Membership { index, .. } => write!(f, "the membership as of {index}"),
        Record::Meta(_) => f.write_str("who this replica is"),
        Record::Compact { index, term } => write!(f, "compact to {index} (term {term})"),
        Record::Reset { index, term, snapshot, .. } => {
            write!(f, "snapshot {snapshot} replaces the log up to {index} (term {term})")
        }
        Record::Restored { snapshot } => write!(f, "the machine holds snapshot {snapshot}"),
        Record::Restoring { snapshot, index } => {
            write!(f, "the machine goes on from snapshot {snapshot}, of {index}")
        }
    }
}

fn show_status(
    f: &mut fmt::Formatter<'_>,
    status: &GroupStatus,
    [incoming, outgoing]: &[Vec<RaftId>; 2],
) -> fmt::Result {
    let GroupStatus { raft_id, role, term, first_index, last_index, .. } = status;
    write!(f, "raft id {raft_id}, {role:?} in term {term}")?;
    if let Some(leader) = &status.leader {
        write!(f, " of node {}", leader.node_id)?;
    }
    let commit = status.commit_index;
    let applied = status.applied_index;
    write!(f, ", log {first_index}..={last_index}, commit {commit}, applied {applied}")?;
    write!(f, ", voters {incoming:?}")?;
    if !outgoing.is_empty() {
        write!(f, " and {outgoing:?}")?;
    }
    if let Some(warning) = &status.warning {
        write!(f, ", warns: {warning}")?;
    }
    match &status.failure {
        Some(error) => write!(f, ", failed: {error}"),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use libraft::internals::ids::Uuid;

    use super::*;

    #[test]
    fn another_directory_of_a_node_is_distinguished_from_its_first() {
        let first = Place::first(3);
        assert_eq!(first.to_string(), "node 3");
        let second = Place { incarnation: Uuid([0x7d; 16]), ..first };
        assert_eq!(second.to_string(), "node 3 (7d7d7d7d)");
    }
}
