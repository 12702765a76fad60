//! The status of nodes, groups and members, as words of the protocol.

use libraft::{Error, Group, GroupEvent, MemberRole, Node, Role};
use libraft_conformance::words::{Words, hex};

use crate::line::Answer;

pub fn of_node(node: &Node) -> Answer {
    let status = node.status()?;
    let mut words = Words::default();
    words.push("node_id", status.node_id);
    words.push("incarnation", hex(&status.incarnation.0));
    words.push("boot_counter", status.boot_counter);
    words.push("groups", status.groups);
    words.push("connected_peers", status.connected_peers);
    words.push("refused_frames", status.refused_frames);
    words.push("refused_connections", status.refused_connections);
    words.push("journal_bytes", status.journal_bytes);
    words.push("checkpoint_bytes", status.checkpoint_bytes);
    words.push("segments", status.segments);
    words.push("full", u8::from(status.full));
    words.push("cluster", status.cluster);
    words.push("address", hex(status.address.as_bytes()));
    push_error(&mut words, "failure", status.failure.as_ref());
    Ok(words)
}

pub fn of_group(group: &Group) -> Answer {
    let status = group.status()?;
    let mut words = Words::default();
    words.push("group_id", status.group_id);
    words.push("raft_id", status.raft_id);
    words.push("role", role(status.role));
    words.push("term", status.term);
    words.push("first_index", status.first_index);
    words.push("last_index", status.last_index);
    words.push("commit_index", status.commit_index);
    words.push("applied_index", status.applied_index);
    words.push("snapshot_index", status.snapshot_index);
    words.push("leading_term", status.leading_term);
    words.push("compared_index", status.compared_index);
    words.push("pending_proposals", status.pending_proposals);
    words.push("pending_bytes", status.pending_bytes);
    let leader = status.leader.as_ref();
    words.push("leader_node_id", leader.map_or(0, |leader| leader.node_id));
    let address = leader.map_or(&b""[..], |leader| leader.address.as_bytes());
    words.push("leader_address", hex(address));
    push_error(&mut words, "failure", status.failure.as_ref());
    push_error(&mut words, "warning", status.warning.as_ref());
    Ok(words)
}

pub fn of_members(group: &Group) -> Answer {
    let mut words = Words::default();
    for member in group.members()? {
        let role = match member.role {
            MemberRole::Voter => "voter",
            MemberRole::Learner => "learner",
            MemberRole::Outgoing => "outgoing",
            MemberRole::Witness => "witness",
        };
        let address = hex(member.address.as_bytes());
        words.push("m", format!("{}:{}:{role}:{address}", member.node_id, member.raft_id));
    }
    Ok(words)
}

/// The line of an event.
pub fn event(node_id: u64, group_id: u64, event: &GroupEvent) -> String {
    let rest = match event {
        GroupEvent::Role { role: to, term } => format!("role role={} term={term}", role(*to)),
        GroupEvent::Leader { node_id: leader, term } => {
            format!("leader node_id={} term={term}", leader.unwrap_or_default())
        }
        GroupEvent::Membership { index } => format!("membership index={index}"),
        GroupEvent::SnapshotTaken { index, bytes } => {
            format!("snapshot_taken index={index} bytes={bytes}")
        }
        GroupEvent::SnapshotInstalled { index } => format!("snapshot_installed index={index}"),
        GroupEvent::SnapshotSending { node_id: to, index, bytes, total_bytes } => {
            format!("snapshot_sending {}", transfer(*to, *index, *bytes, *total_bytes))
        }
        GroupEvent::SnapshotReceiving { node_id: from, index, bytes, total_bytes } => {
            format!("snapshot_receiving {}", transfer(*from, *index, *bytes, *total_bytes))
        }
        GroupEvent::SnapshotStalled { node_id: peer, index, bytes, total_bytes } => {
            format!("snapshot_stalled {}", transfer(*peer, *index, *bytes, *total_bytes))
        }
        GroupEvent::SnapshotInterrupted { node_id: peer, index, bytes, total_bytes, code } => {
            let moved = transfer(*peer, *index, *bytes, *total_bytes);
            format!("snapshot_interrupted {moved} code={code}")
        }
        GroupEvent::StateDiffers { node_id: member, index } => {
            format!("state_differs node_id={member} index={index}")
        }
        GroupEvent::LeaderStart { term } => format!("leader_start term={term}"),
        GroupEvent::LeaderStop { term } => format!("leader_stop term={term}"),
        GroupEvent::Failed => "failed".to_string(),
        GroupEvent::Warning => "warning".to_string(),
    };
    format!("! event node={node_id} group={group_id} kind={rest}")
}

fn transfer(node_id: u64, index: u64, bytes: u64, total_bytes: u64) -> String {
    format!("node_id={node_id} index={index} bytes={bytes} total_bytes={total_bytes}")
}

fn push_error(words: &mut Words, name: &str, error: Option<&Error>) {
    let code = error.map_or("OK".to_string(), |error| error.code.to_string());
    words.push(&format!("{name}_code"), code);
    words.push(name, hex(error.map_or(&b""[..], |error| error.message.as_bytes())));
}

fn role(role: Role) -> &'static str {
    match role {
        Role::Forming => "forming",
        Role::Follower => "follower",
        Role::PreCandidate => "pre_candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Learner => "learner",
        Role::Stopped => "stopped",
    }
}
