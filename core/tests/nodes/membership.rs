//! Tests of adding, promoting and replacing members, and of transferring leadership,
//! through the public API.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::membership::{
    add_learner, add_voter, change_at_leader, restart_all, roles, same_everywhere, waiting,
};
use crate::support::{
    Behaviour, Folder, TIMEOUT, callback, change, cluster, cluster_to_grow, cluster_with,
    eventually, group_options, keeping_nothing, leader, members_of, node_options, propose,
    propose_many, recorder, reopen, start, status, take_snapshot, transfer,
};
use libraft::{Change, Code, MemberRole, Node, Outcome, Role};

#[test]
fn a_fourth_node_is_added_as_a_voter_catches_up_by_snapshot_and_survives_restarts_of_all() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    let leading = leader(&members);
    propose_many(&members[leading].group, "before", 20);
    take_snapshot(&members[leading].group).unwrap();
    members.push(reopen(&folder, 4, waiting(), Behaviour::default()));
    assert_eq!(status(&members[3].group).role, Role::Forming, "it waits to be added");
    change_at_leader(&members[..3], &[add_voter(&folder, 4)]);
    members[3].group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(members[3].probe.restores(), 1);
    let voters = [1, 2, 3, 4].map(|node_id| (node_id, MemberRole::Voter));
    eventually("the members at the joiner", || (roles(&members[3].group) == voters).then_some(()));
    propose(&members[3].group, "from the fourth").unwrap();
    same_everywhere(&members);

    let members = restart_all(&folder, members);
    assert_eq!(roles(&members[3].group), voters);
    propose(&members[3].group, "after the restart").unwrap();
    same_everywhere(&members);
    assert_eq!(members[3].probe.texts().len(), 22);
}

#[test]
fn a_learner_receives_everything_does_not_vote_and_is_promoted_once_it_has_caught_up() {
    let folder = Folder::new();
    let mut members = cluster_to_grow(&folder, Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "before", 10);
    members.push(reopen(&folder, 2, waiting(), Behaviour::default()));
    change(&members[0].group, vec![add_learner(&folder, 2)]).unwrap();
    members[1].group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(status(&members[1].group).role, Role::Learner);
    same_everywhere(&members);
    // A learner does not vote, so the group continues without it.
    members.pop().unwrap().node.close().wait().unwrap();
    propose(&members[0].group, "without the learner").unwrap();
    members.push(reopen(&folder, 2, waiting(), Behaviour::default()));
    members[1].group.wait_ready(TIMEOUT).wait().unwrap();
    change_at_leader(&members, &[Change::promote(2)]);
    let both = [(1, MemberRole::Voter), (2, MemberRole::Voter)];
    eventually("the promotion", || (roles(&members[1].group) == both).then_some(()));
    let refused = change(&members[leader(&members)].group, vec![Change::promote(2)]);
    assert_eq!(refused.unwrap_err().code, Code::MembershipInvalid);
    // Demote it again.
    let demote = Change::demote(2);
    transfer(&members[leader(&members)].group, 1).unwrap();
    change_at_leader(&members, &[demote]);
    eventually("the demotion", || (status(&members[1].group).role == Role::Learner).then_some(()));
    let members = restart_all(&folder, members);
    assert_eq!(roles(&members[0].group), [(1, MemberRole::Voter), (2, MemberRole::Learner)]);
    same_everywhere(&members);
}

#[test]
fn a_wiped_node_is_refused_under_its_old_identity_and_replaced_in_one_change() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "before", 5);
    let initial = members.iter().map(|member| member.node.clone()).collect::<Vec<_>>();
    let initial = crate::support::members_of(&initial);
    let old_id = status(&members[2].group).raft_id;
    members.pop().unwrap().node.close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(3)).unwrap();

    // It restarts with an empty directory and the same configuration.
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(keeping_nothing(group_options(&initial)), machine).unwrap();
    // The advice differs while the others elect a leader.
    let has_cause = |warning: &libraft::Error| warning.message.contains("connections are plain");
    let failure = eventually("the refusal", || status(&group).warning.filter(has_cause));
    assert_eq!(failure.code, Code::InitialMembersConflict);
    propose(&members[0].group, "the others do not mind").unwrap();

    let steps = [Change::remove(3), add_voter(&folder, 3)];
    change_at_leader(&members, &steps);
    group.wait_ready(TIMEOUT).wait().unwrap();
    let raft_id = status(&group).raft_id;
    assert!(raft_id > old_id, "{raft_id} is a new id, never one that was used");
    assert!(status(&group).warning.is_none());
    eventually("one replica of it is left", || (roles(&group).len() == 3).then_some(()));
    propose(&group, "back").unwrap();
    assert_eq!(_probe.texts().len(), 7);
    node.close().wait().unwrap();
    // After a restart it is a normal member: everything it needs is in its directory.
    members.push(reopen(&folder, 3, waiting(), Behaviour::default()));
    members[2].group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(status(&members[2].group).raft_id, raft_id);
    same_everywhere(&members);
}

#[test]
fn a_wiped_node_that_is_started_without_initial_members_is_replaced_in_the_same_way() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "before", 5);
    members.pop().unwrap().node.close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    members.push(reopen(&folder, 3, waiting(), Behaviour::default()));
    let steps = [Change::remove(3), add_voter(&folder, 3)];
    change_at_leader(&members[..2], &steps);
    members[2].group.wait_ready(TIMEOUT).wait().unwrap();
    same_everywhere(&members);
    let members = restart_all(&folder, members);
    propose(&members[2].group, "after").unwrap();
    same_everywhere(&members);
}

#[test]
fn impossible_changes_have_a_code_each_and_change_nothing() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let leading = leader(&members);
    let group = &members[leading].group;
    let before = roles(group);
    let refused = |steps: Vec<Change>| {
        let error = change(group, steps).unwrap_err();
        assert_eq!(error.outcome, Outcome::Rejected, "{error}");
        assert!(!error.message.is_empty());
        error.code
    };
    let all = (1..=3).map(Change::remove).collect();
    assert_eq!(refused(vec![]), Code::InvalidArgument);
    assert_eq!(refused(vec![Change::remove(9)]), Code::UnknownMember);
    assert_eq!(refused(vec![Change::promote(9)]), Code::UnknownMember);
    assert_eq!(refused(all), Code::MembershipInvalid);
    assert_eq!(refused(vec![add_voter(&folder, 2)]), Code::MembershipInvalid);
    assert_eq!(refused(vec![add_voter(&folder, 4)]), Code::Unreachable);
    let nowhere = Change::add_voter(4, "no address".to_string());
    assert_eq!(refused(vec![nowhere]), Code::AddressInvalid);
    // A node answers at this address, but it is node 2.
    let other = Change::add_voter(4, folder.address(2));
    assert_eq!(refused(vec![other]), Code::HandshakeRefused);
    let twice = Node::open(node_options(&folder, 4)).unwrap();
    let double = vec![add_voter(&folder, 4), add_learner(&folder, 4)];
    assert_eq!(refused(double), Code::MembershipInvalid);
    twice.close().wait().unwrap();

    let follower = &members[(leading + 1) % 3].group;
    assert_eq!(change(follower, vec![Change::remove(9)]).unwrap_err().code, Code::UnknownMember);
    assert_eq!(roles(group), before);
    propose(group, "all is well").unwrap();
}

#[test]
fn a_second_change_waits_for_the_first_and_is_rejected_at_its_timeout() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let leading = leader(&members);
    let group = &members[leading].group;
    // Without a quorum the first change cannot complete.
    for follower in [(leading + 1) % 3, (leading + 2) % 3] {
        members[follower].node.close().wait().unwrap();
    }
    let step = Change::set_address(1, folder.address(1));
    let (first, first_done) = callback();
    group.change_membership(vec![step.clone()]).on_complete(first).unwrap();
    let second = group.change_membership(vec![step]).timeout(Duration::from_millis(1));
    let error = second.wait().unwrap_err();
    assert!(matches!(error.code, Code::Timeout | Code::NoLeader), "{error}");
    assert_eq!(error.outcome, Outcome::Rejected);
    assert!(error.retriable());
    members[leading].node.close().wait().unwrap();
    let error = first_done.recv_timeout(TIMEOUT).unwrap().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::Closed, Outcome::Unknown));
}

#[test]
fn a_voter_that_needs_long_stays_a_learner_and_a_repeated_call_on_a_follower_promotes_it() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "before", 5);
    let gate = Arc::new(Mutex::new(()));
    let closed = gate.lock().unwrap();
    let behind = gate.clone();
    let restore = move || {
        drop(behind.lock());
        Ok(())
    };
    let slow = Behaviour { before_restore: Some(Box::new(restore)), ..Behaviour::default() };
    let follower = members[(leader(&members) + 1) % 3].group.clone();
    members.push(reopen(&folder, 4, waiting(), slow));
    let add = || follower.change_membership([add_voter(&folder, 4)]);
    eventually("its restore", || {
        let error = add().timeout(Duration::from_millis(300)).wait().unwrap_err();
        assert!(matches!(error.code, Code::Timeout | Code::NoLeader), "{error}");
        error.message.contains("node 4 restores its state").then_some(())
    });
    assert_eq!(roles(&follower)[3], (4, MemberRole::Learner));

    let (cancelled, canceller) = add().timeout(Duration::MAX).cancellable();
    let cancelled = cancelled.submit().unwrap();
    eventually("its wait", || (status(&follower).pending_proposals == 1).then_some(()));
    canceller.cancel();
    assert_eq!(cancelled.wait().unwrap_err().code, Code::Cancelled);
    eventually("its end", || (status(&follower).pending_proposals == 0).then_some(()));

    let added = add().timeout(Duration::MAX).submit().unwrap();
    drop(closed);
    added.wait().unwrap();
    assert_eq!(members[3].probe.restores(), 1);
    same_everywhere(&members);
}

#[test]
fn leadership_is_handed_to_each_member_in_turn() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    for node_id in [1, 2, 3, 1, 3, 2] {
        eventually("the transfer", || {
            transfer(&members[leader(&members)].group, node_id).ok()?;
            let role = status(&members[node_id as usize - 1].group).role;
            (role == Role::Leader).then_some(())
        });
        propose(&members[0].group, &format!("under {node_id}")).unwrap();
    }
    let leading = leader(&members);
    let unknown = transfer(&members[leading].group, 9).unwrap_err();
    assert_eq!(unknown.code, Code::UnknownMember);
    let elsewhere = transfer(&members[(leading + 1) % 3].group, 1).unwrap_err();
    assert_eq!(elsewhere.code, Code::NotLeader);
    assert_eq!(elsewhere.leader.unwrap().node_id, leading as u64 + 1, "the leader is named");
    transfer(&members[leading].group, leading as u64 + 1).unwrap();
    same_everywhere(&members);
}

#[test]
fn a_node_that_formed_its_group_alone_adds_members_and_restarts_only_without_that_list() {
    let folder = Folder::new();
    let first = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing).remove(0);
    let alone = group_options(&members_of(std::slice::from_ref(&first.node)));
    propose(&first.group, "kept").unwrap();
    let second = reopen(&folder, 2, waiting(), Behaviour::default());
    let refused = change(&first.group, vec![add_voter(&folder, 2)]).unwrap_err();
    assert_eq!(refused.code, Code::InitialMembersConflict, "{refused}");

    first.group.stop().wait().unwrap();
    let first = start(first.node, waiting(), Behaviour::default());
    first.group.wait_ready(TIMEOUT).wait().unwrap();
    change(&first.group, vec![add_voter(&folder, 2)]).unwrap();
    assert_eq!(second.probe.texts(), ["kept"]);

    first.group.stop().wait().unwrap();
    let first = start(first.node, alone, Behaviour::default());
    let refused = first.group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert_eq!(refused.code, Code::InitialMembersConflict, "{refused}");

    // The refusal has lost no data.
    first.group.stop().wait().unwrap();
    let first = start(first.node, waiting(), Behaviour::default());
    eventually("its state", || (first.probe.texts() == ["kept"]).then_some(()));
}
