//! Tests the log that an operator reads when something is wrong: each problem is one sentence, and
//! is not repeated endlessly.

mod support;

use std::net::TcpStream;

use libraft::internals::control::{ControlRequest, ControlSession, GroupCommand};
use libraft::{Node, NodeOptions};
use support::log::{lines, write_down};
use support::membership::waiting;
use support::{
    Behaviour, Folder, Member, cluster, eventually, freeze, node_options, propose, recorder,
    reopen, status, transfer,
};

/// Waits until at least `count` lines contain all these words. Returns those lines.
fn wait_for(words: &[&str], count: usize) -> Vec<String> {
    eventually(&format!("{count} lines with {words:?}"), || {
        let found = lines().into_iter().filter(|line| words.iter().all(|word| line.contains(word)));
        let found: Vec<String> = found.collect();
        (found.len() >= count).then_some(found)
    })
}

fn close(members: &mut Vec<Member>) {
    let last = members.pop().unwrap();
    last.node.close().wait().unwrap();
}

fn reopen_elsewhere(folder: &Folder, node_id: u64) -> Member {
    let listen_address = folder.address(node_id + 100);
    let options = NodeOptions { listen_address, ..node_options(folder, node_id) };
    let node = Node::open(options).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(waiting(), machine).unwrap();
    Member { node, group, probe }
}

#[test]
fn what_is_wrong_is_said_in_a_sentence_and_not_again_and_again() {
    write_down();
    let folder = Folder::new();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    propose(&members[0].group, "x").unwrap();
    wait_for(&["INFO the node is open"], 3);
    let term = format!("term={}", members[0].group.status().unwrap().term);
    wait_for(&["INFO this node starts an election", "since the replica has started"], 1);
    wait_for(&["INFO this node leads the group", "group=1", &term], 1);
    wait_for(&["INFO the group has a new leader", "group=1", &term], 2);

    // An operator sends a change to a follower, which forwards it.
    let leading = support::leader(&members) as u64 + 1;
    let follower = leading % 3 + 1;
    let request = ControlRequest::ToLeader(1, GroupCommand::Transfer(leading));
    drop(ControlSession::open(&folder.node(follower)).unwrap().ask(request));
    for asked_by in
        [format!("(process {})", std::process::id()), format!("asked_by=node {follower}")]
    {
        wait_for(
            &["INFO raftctl asks for a change", &asked_by, &format!("Transfer({leading})")],
            1,
        );
    }

    // Each election has its term and its reason.
    let term = format!("term={} ", status(&members[leading as usize - 1].group).term + 1);
    transfer(&members[leading as usize - 1].group, follower).unwrap();
    wait_for(
        &["INFO this node starts an election", &term, "the leader has transferred its leadership"],
        1,
    );

    // An unauthenticated client exceeds the limit of pending handshakes by one. The
    // oldest is dropped.
    let address = members[0].node.status().unwrap().address;
    let silent: Vec<_> = (0..=128).map(|_| TcpStream::connect(&address).unwrap()).collect();
    let oldest = format!("remote={}", silent[0].local_addr().unwrap());
    let dropped = wait_for(&["too many connections that have not sent a handshake"], 1);
    assert!(dropped[0].contains(&oldest), "{oldest} is the oldest: {dropped:?}");
    drop(silent);

    // A node stops and restarts.
    close(&mut members);
    wait_for(&["WARN the connection is lost", "peer=3"], 2);
    members.push(reopen(&folder, 3, waiting(), Behaviour::default()));
    wait_for(&["INFO the group is recovered from its log", "group=1"], 1);
    wait_for(&["INFO connected again", "peer=3"], 2);

    // A node whose directory was emptied is refused repeatedly, until an operator replaces it.
    close(&mut members);
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    members.push(reopen(&folder, 3, waiting(), Behaviour::default()));
    let refused = |member: &Member| member.node.status().unwrap().refused_connections;
    eventually("ten refusals", || (members.iter().map(refused).sum::<u64>() >= 10).then_some(()));
    let said = wait_for(&["its data directory was emptied", "problems.md#not_joined"], 1);
    assert!(said.len() <= 4, "three nodes say it {} times: {said:#?}", said.len());

    // All nodes have moved, and none knows the addresses of the others.
    folder.expect_elections();
    while !members.is_empty() {
        close(&mut members);
    }
    let _moved = [1, 2].map(|node_id| reopen_elsewhere(&folder, node_id));
    let lost = wait_for(&["WARN the group has no leader", "but advertises"], 2);
    assert_eq!(lost.len(), 2, "{lost:#?}");
    assert!(lines().len() < 60, "too much to read: {:#?}", lines());

    // A leader hangs.
    let folder = Folder::new();
    folder.expect_elections();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    propose(&members[0].group, "x").unwrap();
    let silent = ["INFO this node starts an election", "the leader was silent"];
    let before = wait_for(&silent, 0).len();
    let _frozen = freeze(&members[support::leader(&members)].node);
    wait_for(&silent, before + 1);
}
