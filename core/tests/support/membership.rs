//! Helpers for the tests of membership changes.

use libraft::{Change, Group, GroupOptions, MemberRole};

use super::{
    Behaviour, Folder, Member, TIMEOUT, change, eventually, group_options, keeping_nothing, leader,
    read, reopen, same_texts,
};

pub fn waiting() -> GroupOptions {
    keeping_nothing(group_options(&[]))
}

pub fn add_voter(folder: &Folder, node_id: u64) -> Change {
    Change::add_voter(node_id, folder.address(node_id))
}

pub fn add_learner(folder: &Folder, node_id: u64) -> Change {
    Change::add_learner(node_id, folder.address(node_id))
}

/// The node id and role of every member, as seen by this member.
pub fn roles(group: &Group) -> Vec<(u64, MemberRole)> {
    let members = group.members().unwrap();
    members.into_iter().map(|member| (member.node_id, member.role)).collect()
}

/// Retries a change at the current leader until it succeeds. It may fail because the leader changes
/// or a learner lags behind.
pub fn change_at_leader(members: &[Member], changes: &[Change]) {
    eventually("the change", || {
        let leading = leader(members);
        change(&members[leading].group, changes.to_vec()).ok()
    });
}

/// Restarts every node, and waits until all groups are ready.
pub fn restart_all(folder: &Folder, members: Vec<Member>) -> Vec<Member> {
    let ids: Vec<u64> =
        members.iter().map(|member| member.node.status().unwrap().node_id).collect();
    for member in &members {
        member.node.close().wait().unwrap();
    }
    drop(members);
    folder.expect_elections();
    let again = ids.iter().map(|id| reopen(folder, *id, waiting(), Behaviour::default()));
    let again: Vec<Member> = again.collect();
    for member in &again {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    again
}

pub fn same_everywhere(members: &[Member]) {
    let leading = leader(members);
    read(&members[leading].group).unwrap();
    for member in members {
        same_texts(&member.probe, &members[leading].probe);
    }
}
