//! Tests of members that move to other addresses, and of connections to them,
//! through the public API.

use std::io::Read;
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use crate::support::membership::{change_at_leader, same_everywhere, waiting};
use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, await_problem, cluster_with, eventually,
    group_options, keeping_nothing, leader, node_options, propose, read, recorder, reopen, start,
    take_snapshot, transfer,
};
use libraft::{Change, GroupOptions, InitialMember, Node, NodeOptions, ProblemKind};

/// Reopens a node at another address.
fn reopen_elsewhere(folder: &Folder, node_id: u64, options: GroupOptions) -> Member {
    let listen_address = folder.address(node_id + 100);
    let node_options = NodeOptions { listen_address, ..node_options(folder, node_id) };
    let node = Node::open(node_options).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(options, machine).unwrap();
    Member { node, group, probe }
}

#[test]
fn a_member_that_moved_comes_back_by_itself_even_if_it_needs_a_snapshot() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose(&members[0].group, "before").unwrap();
    members.pop().unwrap().node.close().wait().unwrap();
    eventually("a leader of two", || propose(&members[0].group, "missed").ok());
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
    }
    // Another program listens at the old address, and never sends anything.
    let squatter = TcpListener::bind(folder.address(3)).unwrap();
    members.push(reopen_elsewhere(&folder, 3, waiting()));
    members[2].group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(members[2].probe.restores(), 1);
    propose(&members[2].group, "from the new place").unwrap();
    same_everywhere(&members);
    drop(squatter);
}

#[test]
fn a_changed_address_is_announced_to_all_members_and_used_after_restarts() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    members.pop().unwrap().node.close().wait().unwrap();
    let address = folder.address(103);
    change_at_leader(&members, &[Change::set_address(3, address.clone())]);
    for member in &members {
        eventually("the new address", || {
            (member.group.members().unwrap()[2].address == address).then_some(())
        });
    }
    members.push(reopen_elsewhere(&folder, 3, waiting()));
    members[2].group.wait_ready(TIMEOUT).wait().unwrap();
    // After a restart the other two know the new address only from the membership.
    for member in members.iter() {
        member.node.close().wait().unwrap();
    }
    folder.expect_elections();
    let members: Vec<Member> = [1, 2]
        .map(|node_id| reopen(&folder, node_id, waiting(), Behaviour::default()))
        .into_iter()
        .chain([reopen_elsewhere(&folder, 3, waiting())])
        .collect();
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        propose(&member.group, "found").unwrap();
    }
    same_everywhere(&members);
}

#[test]
fn two_members_that_moved_at_once_find_each_other_when_the_leader_is_notified() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose(&members[0].group, "before").unwrap();
    for member in &members[1..] {
        member.node.close().wait().unwrap();
    }
    let moved = [2, 3].map(|node_id| reopen_elsewhere(&folder, node_id, waiting()));
    let members: Vec<Member> = members.into_iter().take(1).chain(moved).collect();
    // Both have connected to the first member and advertised their addresses, so there is a leader.
    // But they may not know each other's.
    let steps = [2, 3].map(|node_id| {
        let address = folder.address(node_id + 100);
        Change::set_address(node_id, address)
    });
    change_at_leader(&members, &steps);
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        let addresses = member.group.members().unwrap().into_iter().map(|member| member.address);
        let expected = [1, 102, 103].map(|number| folder.address(number));
        assert_eq!(addresses.collect::<Vec<_>>(), expected);
        propose(&member.group, "found").unwrap();
    }
    for node_id in [1, 2, 3] {
        eventually("each can lead", || {
            transfer(&members[leader(&members)].group, node_id).ok()?;
            members.iter().all(|member| propose(&member.group, "led").is_ok()).then_some(())
        });
    }
    same_everywhere(&members);
}

#[test]
fn all_members_that_moved_at_once_find_each_other_by_a_new_list_of_the_same_initial_members() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    propose(&members[0].group, "before").unwrap();
    for member in members.iter() {
        member.node.close().wait().unwrap();
    }
    drop(members);
    folder.expect_elections();
    let moved = |node_id| InitialMember { node_id, address: folder.address(node_id + 100) };
    let options = GroupOptions { initial_members: [1, 2, 3].map(moved).to_vec(), ..waiting() };
    let members: Vec<Member> =
        [1, 2, 3].map(|id| reopen_elsewhere(&folder, id, options.clone())).into_iter().collect();
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        propose(&member.group, "found").unwrap();
    }
    same_everywhere(&members);
}

/// The options with which the group of three was formed.
fn original_options(folder: &Folder) -> GroupOptions {
    let member = |node_id| InitialMember { node_id, address: folder.address(node_id) };
    group_options(&[1, 2, 3].map(member))
}

/// Opens a node with an empty directory, at another address.
fn open_empty(folder: &Folder, node_id: u64, options: GroupOptions) -> Member {
    let directory = folder.node(node_id + 100);
    let listen_address = folder.address(node_id + 100);
    let node =
        Node::open(NodeOptions { directory, listen_address, ..node_options(folder, node_id) });
    start(node.unwrap(), options, Behaviour::default())
}

#[test]
fn a_new_node_is_added_although_the_removed_one_with_its_id_still_runs() {
    let folder = Folder::with_key();
    folder.expect_elections();
    // Otherwise the old process would be readmitted whenever the new one is slow to answer.
    let options = |options| GroupOptions { refuse_emptied_nodes: true, ..options };
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), options);
    change_at_leader(&members, &[Change::remove(3)]);
    let removed = members.pop().unwrap();
    eventually("the end of all connections to the removed node", || {
        let connected = |member: &Member| member.node.status().unwrap().connected_peers;
        (connected(&removed) == 0 && members.iter().all(|it| connected(it) == 1)).then_some(())
    });
    // With an empty directory and its old list, it keeps dialing the members.
    removed.node.close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let emptied = start(node, original_options(&folder), Behaviour::default());
    eventually("its connections", || {
        members.iter().all(|it| it.node.status().unwrap().connected_peers == 2).then_some(())
    });
    let new = open_empty(&folder, 3, waiting());
    change_at_leader(&members, &[Change::add_voter(3, folder.address(103))]);
    let added = members[leader(&members)].group.members().unwrap().pop().unwrap();
    assert_eq!(added.address, folder.address(103));
    new.group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&new.group, "from the new node").unwrap();
    assert!(emptied.probe.texts().is_empty());
}

#[test]
fn a_handshake_may_take_as_long_as_the_election_timeout() {
    let folder = Folder::new();
    let options = NodeOptions { tick_ms: 100, election_ticks: 40, ..node_options(&folder, 1) };
    let _node = Node::open(options).expect("it opens");
    let begun = Instant::now();
    let mut slow = TcpStream::connect(folder.address(1)).expect("it listens");
    slow.set_read_timeout(Some(TIMEOUT)).expect("the timeout is set");
    slow.read_to_end(&mut Vec::new()).expect("the node ends the connection");
    // A busy host only makes it longer. With the default election timeout it is 2 s.
    assert!(begun.elapsed() > Duration::from_secs(3), "it was ended after {:?}", begun.elapsed());
}

#[test]
fn two_members_that_moved_one_after_the_other_are_ready_but_not_healthy_until_an_address_is_set() {
    let folder = Folder::new();
    let mut members = cluster_with(&folder, 3, |_| Behaviour::default(), keeping_nothing);
    eventually("a leader that stays", || transfer(&members[leader(&members)].group, 1).ok());
    for node_id in [2, 3] {
        let at = node_id as usize - 1;
        members[at].node.close().wait().unwrap();
        members[at] = reopen_elsewhere(&folder, node_id, waiting());
        members[at].group.wait_ready(TIMEOUT).wait().unwrap();
    }
    let problems = || members[2].node.health().unwrap().messages().join("; ");
    eventually("the cause", || problems().contains("cannot connect to node 2").then_some(()));
    assert_eq!(await_problem(&members[2].node, ProblemKind::Unlinked).node_id, Some(2));
    let are_ready = || members.iter().all(|member| member.node.ready().unwrap());
    eventually("three nodes that are ready", || are_ready().then_some(()));
    let tolerates = |count| {
        let is_so = || members[0].group.status().unwrap().failures_tolerated == count;
        eventually("the failures that are tolerated", || is_so().then_some(()));
    };
    tolerates(0);
    change_at_leader(&members, &[Change::set_address(2, folder.address(102))]);
    eventually("health", || problems().is_empty().then_some(()));
    tolerates(1);
}
