//! Tests of nodes that lost their data directory, and of learners that stand by.

use crate::support::membership::{add_learner, change_at_leader, roles, same_everywhere, waiting};
use crate::support::{
    cluster, cluster_with, eventually, group_options, keeping_nothing, leader, members_of,
    node_options, propose, propose_many, reopen, start, take_snapshot, Behaviour, Folder, Member,
    TIMEOUT,
};
use libraft::{GroupOptions, MemberRole, Node};

/// Closes a node, deletes its directory, and starts it again as it was started the first time.
fn empty(folder: &Folder, members: &mut [Member], at: usize) {
    let nodes: Vec<Node> = members.iter().map(|member| member.node.clone()).collect();
    let first_options = group_options(&members_of(&nodes));
    let node_id = at as u64 + 1;
    members[at].node.close().unwrap();
    std::fs::remove_dir_all(folder.node(node_id)).unwrap();
    let node = Node::open(node_options(folder, node_id)).unwrap();
    members[at] = start(node, first_options, Behaviour::default());
}

#[test]
fn a_node_whose_directory_was_emptied_comes_back_by_itself_with_the_state_and_its_vote() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    let leading = leader(&members);
    propose_many(&members[leading].group, "before", 20);
    take_snapshot(&members[leading].group).unwrap();
    for _ in 0..2 {
        let at = (leader(&members) + 1) % 3;
        let old: Vec<_> = members[at].group.members().unwrap();
        empty(&folder, &mut members, at);
        members[at].group.wait_ready(TIMEOUT).unwrap();
        propose(&members[at].group, "from the one that came back").unwrap();
        let all_vote = [1, 2, 3].map(|node_id| (node_id, MemberRole::Voter));
        eventually("three voters, and nobody else", || {
            let mut now = roles(&members[at].group);
            now.sort_unstable_by_key(|(node_id, _)| *node_id);
            let raft_ids = members[at].group.members().unwrap();
            (now == all_vote && raft_ids != old).then_some(())
        });
        same_everywhere(&members);
    }
}

#[test]
fn a_learner_takes_the_vote_of_a_node_that_is_away_and_the_group_survives_the_next_loss() {
    let folder = Folder::new();
    folder.expect_elections();
    let standby = |options| GroupOptions { standby_after_ms: 500, ..options };
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), standby);
    members.push(reopen(&folder, 4, standby(waiting()), Behaviour::default()));
    change_at_leader(&members, &[add_learner(&folder, 4)]);
    for _ in 0..2 {
        let away = (leader(&members) + 1) % 3;
        let node_id = away as u64 + 1;
        members[away].node.close().unwrap();
        let leading = leader(&members);
        eventually("the exchange", || {
            let roles = roles(&members[leading].group);
            let gone = roles.contains(&(node_id, MemberRole::Learner));
            let voters = roles.iter().filter(|(_, role)| *role == MemberRole::Voter).count();
            (gone && voters == 3).then_some(())
        });
        propose(&members[leading].group, "the group goes on").unwrap();
        members[away] = reopen(&folder, node_id, standby(waiting()), Behaviour::default());
        members[away].group.wait_ready(TIMEOUT).unwrap();
    }
    same_everywhere(&members);
}

#[test]
fn a_node_that_proves_nothing_is_not_taken_back() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    let at = (leader(&members) + 1) % 3;
    empty(&folder, &mut members, at);
    let warning = eventually("a warning", || members[at].group.status().unwrap().warning);
    assert!(warning.message.contains("add the node as a new member"), "{warning}");
    assert_eq!(roles(&members[leader(&members)].group).len(), 3);
}
