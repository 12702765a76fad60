//! Tests of nodes that lost their data directory, and of standby learners.

use crate::backups::{back_up, open_archive};
use crate::support::membership::{
    add_learner, add_voter, change_at_leader, roles, same_everywhere, waiting,
};
use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, cluster, cluster_with, eventually, group_options,
    keeping_nothing, leader, members_of, node_options, propose, propose_many, reopen, start,
    status, take_snapshot, transfer,
};
use libraft::stopped::StoppedNode;
use libraft::{Change, Code, GroupOptions, MemberRole, Node, NodeOptions};

/// Closes a node, deletes its directory, and restarts it with its original options.
fn empty(folder: &Folder, members: &mut [Member], at: usize) {
    empty_with(folder, members, at, |options| options);
}

fn empty_with(
    folder: &Folder,
    members: &mut [Member],
    at: usize,
    options: impl FnOnce(GroupOptions) -> GroupOptions,
) {
    let nodes: Vec<Node> = members.iter().map(|member| member.node.clone()).collect();
    let first_options = group_options(&members_of(&nodes));
    let node_id = at as u64 + 1;
    members[at].node.close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(node_id)).unwrap();
    let node = Node::open(node_options(folder, node_id)).unwrap();
    members[at] = start(node, options(first_options), Behaviour::default());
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
        members[at].group.wait_ready(TIMEOUT).wait().unwrap();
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
        members[away].node.close().wait().unwrap();
        let leading = leader(&members);
        eventually("the exchange", || {
            let roles = roles(&members[leading].group);
            let gone = roles.contains(&(node_id, MemberRole::Learner));
            let voters = roles.iter().filter(|(_, role)| *role == MemberRole::Voter).count();
            (gone && voters == 3).then_some(())
        });
        propose(&members[leading].group, "the group goes on").unwrap();
        members[away] = reopen(&folder, node_id, standby(waiting()), Behaviour::default());
        members[away].group.wait_ready(TIMEOUT).wait().unwrap();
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
    assert!(warning.message.contains("prove nothing without `cluster_key`"), "{warning}");
    assert_eq!(roles(&members[leader(&members)].group).len(), 3);
}

fn wait_for_three_voters(member: &Member) {
    let are_voters = |roles: &Vec<(u64, MemberRole)>| {
        roles.len() == 3 && roles.iter().all(|(_, role)| *role == MemberRole::Voter)
    };
    eventually("three voters", || {
        let own = status(&member.group).raft_id;
        Some(roles(&member.group)).filter(|roles| own > 3 && are_voters(roles))
    });
}

#[test]
fn two_voters_elect_a_leader_after_one_of_them_was_started_once_without_its_volume() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    members.pop().unwrap().node.close().wait().unwrap();
    std::fs::rename(folder.node(3), folder.node(33)).unwrap();
    let without_volume = Node::open(node_options(&folder, 3)).unwrap();
    eventually("the learner", || (roles(&members[1].group).len() == 4).then_some(()));
    without_volume.close().wait().unwrap();
    members[0].node.close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    std::fs::rename(folder.node(33), folder.node(3)).unwrap();

    let third = reopen(&folder, 3, waiting(), Behaviour::default());
    propose(&third.group, "goes on").unwrap();
    eventually("the learner is removed", || (roles(&third.group).len() == 3).then_some(()));
    assert_eq!(status(&third.group).raft_id, 3);
}

#[test]
fn an_emptied_node_returns_although_restore_from_is_left_in_its_options() {
    let old = Folder::new();
    let folder = Folder::with_key();
    folder.expect_elections();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    let archive = open_archive(&old.node(8));
    let vanished = open_archive(&old.node(9));
    for restore_from in [archive.clone(), vanished] {
        let leading = leader(&members);
        propose_many(&members[leading].group, "before", 20);
        // The backup is a copy of the same snapshot that the leader is going to send.
        back_up(&members[leading].group, &archive).unwrap();
        let at = (leading + 1) % 3;
        let restore_from = Some(restore_from);
        empty_with(&folder, &mut members, at, |options| GroupOptions { restore_from, ..options });
        members[at].group.wait_ready(TIMEOUT).wait().unwrap();
        wait_for_three_voters(&members[at]);
        same_everywhere(&members);
    }
}

#[test]
fn a_node_that_forms_its_group_a_second_time_stops_and_returns_once_it_has_forgotten_that() {
    for (folder, is_protected) in [(Folder::with_key(), true), (Folder::new(), false)] {
        folder.expect_elections();
        let mut members = cluster(&folder, 3, |_| Behaviour::default());
        propose(&members[0].group, "first").unwrap();
        let alone = |mut options: GroupOptions| {
            options.initial_members.truncate(1);
            options
        };
        empty_with(&folder, &mut members, 0, alone);
        let failure = eventually("it stops", || status(&members[0].group).failure);
        assert!(failure.message.contains("formed the group a second time"), "{failure}");
        assert!(!members[0].node.health().unwrap().healthy);

        // Follow the advice in the error.
        members[0].node.close().wait().unwrap();
        let mut stopped = StoppedNode::open(&node_options(&folder, 1)).unwrap();
        stopped.forget_group(1, true).unwrap();
        stopped.close().unwrap();
        members[0] = reopen(&folder, 1, waiting(), Behaviour::default());
        if !is_protected {
            change_at_leader(&members, &[Change::remove(1), add_voter(&folder, 1)]);
        }
        wait_for_three_voters(&members[0]);
        same_everywhere(&members);
        assert_eq!(members[0].probe.texts(), ["first"]);
    }
}

#[test]
fn voters_that_form_their_group_again_are_unhealthy_while_a_member_of_the_first_one_runs() {
    for (folder, is_voter) in [(Folder::with_key(), false), (Folder::new(), true)] {
        folder.expect_elections();
        let mut members = cluster(&folder, 3, |_| Behaviour::default());
        let mut survivor = reopen(&folder, 4, waiting(), Behaviour::default());
        let add = if is_voter { add_voter } else { add_learner };
        change_at_leader(&members, &[add(&folder, 4)]);
        eventually("a write", || propose(&survivor.group, "first").ok());
        survivor.node.close().wait().unwrap();

        for member in members.iter() {
            member.node.close().wait().unwrap();
        }
        for node_id in 1..=3 {
            std::fs::remove_dir_all(folder.node(node_id)).unwrap();
        }
        members = cluster(&folder, 3, |_| Behaviour::default());
        survivor = reopen(&folder, 4, waiting(), Behaviour::default());
        for member in &members {
            let names_survivor = |it: &String| it.contains("node 4 still has a replica");
            let problems = || member.node.health().unwrap().messages();
            eventually("the warning", || problems().iter().any(names_survivor).then_some(()));
        }
        // The second formation may be a restore, so it continues to serve.
        eventually("a write", || propose(&members[0].group, "second").ok());
        assert!(status(&survivor.group).failure.is_none());

        survivor.node.close().wait().unwrap();
        for member in &members {
            eventually("good health", || member.node.health().unwrap().healthy.then_some(()));
        }
    }
}

#[test]
fn an_empty_process_with_the_id_of_a_voter_does_not_keep_that_voter_from_electing_a_leader() {
    for folder in [Folder::with_key(), Folder::new()] {
        folder.expect_elections();
        let members = cluster(&folder, 3, |_| Behaviour::default());
        for member in &members[1..] {
            member.node.close().wait().unwrap();
        }
        eventually("no leader", || status(&members[0].group).leader.is_none().then_some(()));
        let empty = NodeOptions { directory: folder.node(9), ..node_options(&folder, 3) };
        let empty = start(Node::open(empty).unwrap(), waiting(), Behaviour::default());
        eventually("a connection in each direction", || {
            let is_connected = |member: &Member| member.node.status().unwrap().connected_peers > 0;
            (is_connected(&members[0]) && is_connected(&empty)).then_some(())
        });

        let moved = NodeOptions { listen_address: folder.address(9), ..node_options(&folder, 3) };
        let real = start(Node::open(moved).unwrap(), waiting(), Behaviour::default());
        eventually("a write", || propose(&real.group, "served").ok());
    }
}

#[test]
fn a_member_whose_group_was_forgotten_by_force_returns_as_a_new_member() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    propose(&members[2].group, "kept").unwrap();
    take_snapshot(&members[2].group).unwrap();
    let nodes: Vec<Node> = members.iter().map(|member| member.node.clone()).collect();
    let first_options = group_options(&members_of(&nodes));
    members[2].node.close().wait().unwrap();
    let mut stopped = StoppedNode::open(&node_options(&folder, 3)).unwrap();
    stopped.forget_group(1, true).unwrap();
    stopped.close().unwrap();

    // The program cannot delete the tombstone.
    let node = Node::open(node_options(&folder, 3)).unwrap();
    assert_eq!(node.forget_group(1).wait().unwrap_err().code, Code::GroupNotFound);
    members[2] = start(node, first_options, Behaviour::default());
    wait_for_three_voters(&members[2]);
    same_everywhere(&members);
}

#[test]
fn a_node_that_has_returned_to_one_of_two_groups_counts_as_connected_in_that_group() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    let nodes: Vec<Node> = members.iter().map(|member| member.node.clone()).collect();
    let options = GroupOptions { group_id: 2, ..group_options(&members_of(&nodes)) };
    let start_other = |node: &Node| start(node.clone(), options.clone(), Behaviour::default());
    let others: Vec<Member> = nodes.iter().map(start_other).collect();
    for (group, node_id) in [(&members, 1), (&others, 2)] {
        eventually("the transfer", || transfer(&group[leader(group)].group, node_id).ok());
    }
    empty(&folder, &mut members, 2);
    // A leader checks for emptied nodes once per election timeout.
    let timing = node_options(&folder, 2);
    eventually("that the leader of group 2 has missed node 3 for a while", || {
        let missed = others[1].group.members().unwrap().remove(2);
        (missed.last_contact_ms > 3 * timing.election_ticks * timing.tick_ms).then_some(())
    });
    change_at_leader(&members, &[Change::remove(3), add_voter(&folder, 3)]);
    wait_for_three_voters(&members[2]);
    let changed_at = status(&members[2].group).commit_index;
    eventually("reports from after the change that name no problem", || {
        let known = members[0].group.members().unwrap();
        known.iter().all(|m| m.applied_index >= changed_at && m.problem.is_empty()).then_some(())
    });
}
