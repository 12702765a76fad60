//! Nodes that ask to be added: the option `join`.

use libraft::{
    Change, Code, Credentials, GroupOptions, MemberRole, Node, NodeOptions, ProblemKind, Store,
};

use crate::support::membership::{change_at_leader, roles, waiting};
use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, eventually, group_options, members_of, node_options,
    propose, start, status,
};

use MemberRole::{Learner, Voter};

fn open(folder: &Folder, node_id: u64) -> Node {
    Node::open(NodeOptions { clients_max: 16, ..node_options(folder, node_id) }).unwrap()
}

fn founders(folder: &Folder, count: u64) -> Vec<Member> {
    folder.expect_elections();
    let nodes = Vec::from_iter((1..=count).map(|node_id| open(folder, node_id)));
    let options = group_options(&members_of(&nodes));
    let start = |node| start(node, options.clone(), Behaviour::default());
    let members = Vec::from_iter(nodes.into_iter().map(start));
    propose(&members[0].group, "first").unwrap();
    members
}

fn joining(folder: &Folder) -> GroupOptions {
    GroupOptions { join: vec![folder.address(1), folder.address(2)], ..waiting() }
}

fn join(folder: &Folder, node_id: u64) -> Member {
    let member = start(open(folder, node_id), joining(folder), Behaviour::default());
    member.group.wait_ready(TIMEOUT).wait().unwrap();
    member
}

fn await_roles(member: &Member, expected: &[(u64, MemberRole)]) {
    eventually("the roles", || (roles(&member.group) == expected).then_some(()));
}

fn await_refusal(node: &Node, part: &str) {
    eventually(part, || {
        let problems = node.health().unwrap().problems;
        let refusal = problems.iter().find(|problem| problem.kind == ProblemKind::JoinFails)?;
        refusal.detail.contains(part).then_some(())
    });
}

#[test]
fn of_nodes_that_join_at_once_only_as_many_get_a_vote_as_were_asked_for() {
    let folder = Folder::with_key();
    let members = founders(&folder, 2);
    let start = |node_id| start(open(&folder, node_id), joining(&folder), Behaviour::default());
    let newcomers = [3, 4, 5].map(start);
    for newcomer in &newcomers {
        newcomer.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(newcomer.probe.texts(), ["first"]);
    }
    let count = |role| roles(&members[0].group).iter().filter(|it| it.1 == role).count();
    eventually("the end of all requests", || {
        let clients = members.iter().map(|it| it.node.status().unwrap().connected_clients);
        (count(Voter) >= 3 && clients.sum::<u64>() == 0).then_some(())
    });
    assert_eq!((count(Voter), count(Learner)), (3, 2));
}

#[test]
fn servers_that_are_replaced_one_by_one_keep_their_majority_and_an_old_one_joins_again() {
    let folder = Folder::with_key();
    let mut members = founders(&folder, 3);
    let join = |node_id| {
        let others = (1..=6).filter(|it| *it != node_id).map(|it| folder.address(it));
        let options = GroupOptions { join: others.collect(), ..waiting() };
        let member = start(open(&folder, node_id), options, Behaviour::default());
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        member
    };
    for node_id in 4..=6 {
        members.push(join(node_id));
        members.remove(0).node.close().wait().unwrap();
    }
    propose(&members[0].group, "second").unwrap();
    await_roles(&members[0], &[(4, Voter), (5, Voter), (6, Voter)]);
    assert_eq!(join(1).probe.texts(), ["first", "second"]);
}

#[test]
fn a_joiner_that_waits_for_a_missing_voter_is_not_reported_as_ready() {
    let folder = Folder::new();
    let members = founders(&folder, 3);
    members[2].node.close().wait().unwrap();
    let fourth = start(open(&folder, 4), joining(&folder), Behaviour::default());
    eventually("its readiness", || fourth.group.wait_ready(TIMEOUT / 1_000).wait().ok());
    let is_voter = roles(&fourth.group).contains(&(4, Voter));
    assert!(is_voter, "{:?}", fourth.node.health());
}

#[test]
fn a_removed_node_stays_out_until_it_starts_again_with_or_without_its_data() {
    let folder = Folder::with_key();
    let members = founders(&folder, 2);
    let mut third = join(&folder, 3);
    for is_emptied in [false, true] {
        await_roles(&members[0], &[(1, Voter), (2, Voter), (3, Voter)]);
        change_at_leader(&members, &[Change::remove(3)]);
        eventually("it hears of its removal", || status(&third.group).failure);
        assert_eq!(third.group.wait_ready(TIMEOUT).wait().unwrap_err().code, Code::Removed);
        third.node.close().wait().unwrap();
        if is_emptied {
            std::fs::remove_dir_all(folder.node(3)).unwrap();
        }
        third = join(&folder, 3);
        assert_eq!(third.probe.texts(), ["first"]);
    }
}

#[test]
fn an_emptied_node_at_a_new_address_takes_the_place_of_its_member_only_when_that_is_dead() {
    let folder = Folder::new();
    let members = founders(&folder, 3);
    let elsewhere = NodeOptions { node_id: 3, ..node_options(&folder, 4) };
    let open = || Node::open(elsewhere.clone()).unwrap();
    let twin = start(open(), joining(&folder), Behaviour::default());
    await_refusal(&twin.node, "asks again at its next start");
    assert_eq!(roles(&members[0].group).len(), 3);
    twin.node.close().wait().unwrap();
    members[2].node.close().wait().unwrap();
    let twin = start(open(), joining(&folder), Behaviour::default());
    await_roles(&twin, &[(1, Voter), (2, Voter), (3, Voter)]);
    assert_eq!(twin.group.members().unwrap()[2].address, folder.address(4));
}

#[test]
fn a_directory_with_another_group_of_that_id_does_not_join() {
    let folder = Folder::new();
    let members = founders(&folder, 2);
    let others = [3, 4].map(|node_id| open(&folder, node_id));
    let options = group_options(&members_of(&others));
    let others = others.map(|node| start(node, options.clone(), Behaviour::default()));
    propose(&others[0].group, "other").unwrap();
    for other in others {
        other.node.close().wait().unwrap();
    }
    let stranger = start(open(&folder, 3), joining(&folder), Behaviour::default());
    await_refusal(&stranger.node, "holds another group");
    assert_eq!(roles(&members[0].group).len(), 2);
}

#[test]
fn a_node_needs_the_key_of_an_admin() {
    let folder = Folder::with_key();
    let members = founders(&folder, 2);
    let node = open(&folder, 3);
    let Some(Credentials::ClusterKey(key)) = node_options(&folder, 3).credentials().unwrap() else {
        panic!("the folder has a key");
    };
    let role = libraft::ClientRole::Write;
    let join_key = libraft::generate_client_key(&key, "tests", "w", role, 10 * TIMEOUT).unwrap();
    let writer = start(node, GroupOptions { join_key, ..joining(&folder) }, Behaviour::default());
    await_refusal(&writer.node, "admin");
    assert_eq!(roles(&members[0].group).len(), 2);
}

#[test]
fn a_store_that_was_removed_waits_until_it_has_joined_again() {
    let folder = Folder::new();
    folder.expect_elections();
    let nodes = [1, 2, 3].map(|node_id| open(&folder, node_id));
    let options = GroupOptions { initial_members: members_of(&nodes), ..joining(&folder) };
    let stores = nodes.each_ref().map(|node| Store::start(node, options.clone()).unwrap());
    stores[2].put("key", "value").timeout(TIMEOUT).wait().unwrap();
    let group = nodes[0].group(options.group_id).unwrap();
    group.change_membership([Change::remove(3)]).timeout(TIMEOUT).wait().unwrap();
    nodes[2].close().wait().unwrap();
    let node = open(&folder, 3);
    let store = Store::start(&node, options).unwrap();
    store.wait_ready(TIMEOUT).wait().unwrap();
    assert!(store.get("key").wait().unwrap().is_some());
}
