//! Tests of the rule that picks the leader.

use libraft::{Change, Code, GroupOptions, Node, Role};

use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, change, cluster, eventually, group_options, leader,
    members_of, node_options, propose, recorder, start, status, transfer,
};

fn wait_until_leading(member: &Member) {
    eventually("the leader", || (status(&member.group).role == Role::Leader).then_some(()));
}

fn wait_until_asleep(node: &Node) {
    let sleeps = || node.status().ok().filter(|it| it.sleeping_groups == it.groups).map(drop);
    eventually("the sleep of all groups", sleeps);
}

#[test]
fn a_requested_leader_outranks_priority_and_a_drained_node_gives_way_to_all() {
    let folder = Folder::new();
    let nodes = [1, 2, 3].map(|node_id| Node::open(node_options(&folder, node_id)).unwrap());
    let options = group_options(&members_of(&nodes));
    let ranked = |(priority, node)| {
        start(node, GroupOptions { priority, ..options.clone() }, Behaviour::default())
    };
    let members: Vec<Member> = (0..).zip(nodes).map(ranked).collect();
    wait_until_leading(&members[2]);
    transfer(&members[2].group, 1).unwrap();
    // A leader does not sleep while another one should take over.
    propose(&members[0].group, "chosen").unwrap();
    wait_until_asleep(&members[0].node);
    assert_eq!(leader(&members), 0);

    members[2].node.drain(TIMEOUT).wait().unwrap();
    members[0].node.drain(TIMEOUT).wait().unwrap();
    wait_until_leading(&members[1]);
    wait_until_asleep(&members[1].node);
    assert_eq!(transfer(&members[1].group, 3).unwrap_err().code, Code::MembershipInvalid);
    assert!(members[2].node.health().unwrap().healthy && members[2].node.status().unwrap().drained);
    members[2].node.undrain().unwrap();
    wait_until_leading(&members[2]);
}

#[test]
fn leaders_spread_evenly_over_the_nodes_and_then_stay() {
    const GROUPS: u64 = 30;
    let folder = Folder::new();
    folder.expect_elections();
    let nodes = [1, 2, 3].map(|node_id| Node::open(node_options(&folder, node_id)).unwrap());
    let options = group_options(&members_of(&nodes));
    for (node, group_id) in nodes.iter().flat_map(|node| (1..=GROUPS).map(move |id| (node, id))) {
        let options = GroupOptions { group_id, ..options.clone() };
        node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    }
    let led = || nodes.each_ref().map(|node| node.status().unwrap().led_groups);
    for node in &nodes[1..] {
        node.drain(std::time::Duration::ZERO).on_complete(drop).unwrap();
    }
    eventually("all leaders on one node", || (led() == [GROUPS, 0, 0]).then_some(()));

    for node in &nodes[1..] {
        node.undrain().unwrap();
    }
    let is_even = |led: [u64; 3]| {
        led.iter().sum::<u64>() == GROUPS
            && led.iter().all(|one| led.iter().all(|it| *one < it + 3))
    };
    eventually("an even spread", || is_even(led()).then_some(()));
    for node in nodes.iter() {
        wait_until_asleep(node);
    }
}

#[test]
fn a_follower_has_the_leader_change_the_members_and_a_removed_replica_can_be_forgotten() {
    let folder = Folder::new();
    folder.expect_elections();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let old = leader(&members);
    let removed = &members[old];
    let follower = &members[(old + 1) % 3];
    let unknown = change(&follower.group, vec![Change::remove(9)]).unwrap_err();
    assert_eq!((unknown.code, unknown.outcome), (Code::UnknownMember, libraft::Outcome::Rejected));
    let done = change(&follower.group, vec![Change::remove(old as u64 + 1)]).unwrap();
    assert!(done.index > 0);
    // It needs a confirmation from both others.
    let is_released = |it: libraft::GroupStatus| it.role != Role::Leader && it.can_stop;
    eventually("the release", || is_released(status(&removed.group)).then_some(()));

    follower.group.stop().wait().unwrap();
    assert_eq!(follower.node.forget_group(1).wait().unwrap_err().code, Code::MembershipInvalid);
    removed.group.stop().wait().unwrap();
    removed.node.forget_group(1).wait().unwrap();
    assert_eq!(removed.node.forget_group(1).wait().unwrap_err().code, Code::GroupNotFound);
}
