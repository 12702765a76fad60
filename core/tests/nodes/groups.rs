//! Tests of many groups on one node. Each has its own data, but they share one log.

use std::net::TcpListener;
use std::sync::mpsc;
use std::time::Duration;

use crate::support::{
    Behaviour, Folder, Hook, Messages, Probe, TIMEOUT, callback, eventually, form_alone,
    group_options, keeping_nothing, members_of, node_options, propose, read, recorder, reopen,
    same_texts, status, take_snapshot,
};
use libraft::{Change, Code, Group, GroupOptions, InitialMember, Node, NodeOptions};

const GROUPS: u64 = 50;

pub fn start(node: &Node, members: &[InitialMember], group_id: u64) -> (Group, Probe) {
    let (machine, probe) = recorder(Behaviour::default());
    let options = GroupOptions { group_id, ..keeping_nothing(group_options(members)) };
    (node.start_group(options, machine).unwrap(), probe)
}

/// Starts a group whose only member is this node, and which may grow.
fn start_to_grow(node: &Node, group_id: u64) -> Group {
    form_alone(node, GroupOptions { group_id, ..group_options(&[]) });
    let (group, _) = start(node, &[], group_id);
    group.wait_ready(TIMEOUT).wait().unwrap();
    group
}

fn start_all(node: &Node, members: &[InitialMember]) -> Vec<(Group, Probe)> {
    let groups: Vec<_> = (1..=GROUPS).map(|group_id| start(node, members, group_id)).collect();
    for (group, _) in &groups {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    groups
}

/// Proposes one entry in every group at the same time, and waits for all of them.
fn propose_everywhere(groups: &[(Group, Probe)], name: &str) {
    let (sender, receiver) = mpsc::channel();
    for (group, _) in groups {
        let sender = sender.clone();
        let text = format!("{name} of {}", group.group_id());
        group
            .propose(text.as_bytes())
            .on_complete(move |result| sender.send(result.map(|_| ())).unwrap())
            .unwrap();
    }
    for _ in groups {
        receiver.recv_timeout(TIMEOUT).unwrap().unwrap();
    }
}

fn assert_own_data(group: &Group, probe: &Probe, names: &[&str]) {
    let own = |name: &&str| format!("{name} of {}", group.group_id());
    assert_eq!(probe.texts(), names.iter().map(own).collect::<Vec<_>>());
}

#[test]
fn fifty_groups_on_one_node_keep_their_data_apart_through_stops_and_restarts() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let groups = start_all(&node, &members);
    assert_eq!(node.status().unwrap().groups, GROUPS);
    propose_everywhere(&groups, "first");
    propose_everywhere(&groups, "second");
    // Some groups take a snapshot and compact, so that the shared log drops old entries of some
    // groups but not of others.
    for (group, _) in groups.iter().step_by(5) {
        take_snapshot(group).unwrap();
    }
    // Some are restarted, while the others continue.
    for (group, probe) in groups.iter().step_by(3) {
        group.stop().wait().unwrap();
        assert!(probe.is_dropped());
    }
    assert_eq!(node.status().unwrap().groups, GROUPS - GROUPS.div_ceil(3));
    let running: Vec<_> = groups.iter().enumerate().filter(|(at, _)| at % 3 != 0).collect();
    for (_, (group, _)) in &running {
        propose(group, &format!("third of {}", group.group_id())).unwrap();
    }
    for (group, _) in groups.iter().step_by(3) {
        let (again, probe) = start(&node, &[], group.group_id());
        again.wait_ready(TIMEOUT).wait().unwrap();
        assert_own_data(&again, &probe, &["first", "second"]);
        propose(&again, &format!("third of {}", group.group_id())).unwrap();
        assert_eq!(propose(group, "by the old handle").unwrap_err().code, Code::Stopped);
    }
    node.close().wait().unwrap();

    let node = Node::open(node_options(&folder, 1)).unwrap();
    // Start them in reverse order.
    let mut groups: Vec<_> =
        (1..=GROUPS).rev().map(|group_id| start(&node, &[], group_id)).collect();
    groups.reverse();
    for (group, probe) in &groups {
        group.wait_ready(TIMEOUT).wait().unwrap();
        assert_own_data(group, probe, &["first", "second", "third"]);
    }
    node.close().wait().unwrap();
}

#[test]
fn fifty_groups_of_three_nodes_survive_the_loss_of_one() {
    let folder = Folder::new();
    let mut nodes: Vec<Node> =
        (1..=3).map(|node_id| Node::open(node_options(&folder, node_id)).unwrap()).collect();
    let members = members_of(&nodes);
    let mut all: Vec<Vec<(Group, Probe)>> = nodes
        .iter()
        .map(|node| (1..=GROUPS).map(|group_id| start(node, &members, group_id)).collect())
        .collect();
    for groups in &all {
        for (group, _) in groups.iter() {
            group.wait_ready(TIMEOUT).wait().unwrap();
        }
        propose_everywhere(groups, "entry");
    }
    nodes.pop().unwrap().close().wait().unwrap();
    drop(all.pop());
    folder.expect_elections();
    for (group, _) in &all[0] {
        eventually("a proposal without the third", || propose(group, "without it").ok());
    }
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let back = start_all(&node, &[]);
    for ((group, probe), (_, ahead)) in back.iter().zip(&all[0]) {
        read(group).unwrap();
        same_texts(probe, ahead);
        assert!(probe.texts().len() >= 4);
    }
    for node in nodes.iter().chain([&node]) {
        node.close().wait().unwrap();
    }
}

#[test]
fn a_group_that_is_stopped_under_load_completes_every_call_once_and_loses_nothing_acknowledged() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (neighbour, _beside) = start(&node, &members, 2);
    for round in 0..5 {
        let (group, probe) = start(&node, &members, 1);
        group.wait_ready(TIMEOUT).wait().unwrap();
        let (sender, receiver) = mpsc::channel();
        let mut accepted = 0;
        for batch in 0..50 {
            let sender = sender.clone();
            let data = format!("{round:02}{batch:02}").repeat(10);
            let offsets: Vec<usize> = (0..=10).map(|entry| entry * 4).collect();
            group
                .propose_packed(data.as_bytes(), &offsets)
                .on_complete(move |results| sender.send(results.unwrap()).unwrap())
                .unwrap();
            accepted += 10;
        }
        let (one, one_done) = callback();
        group.read_index().on_complete(one).unwrap();
        group.stop().wait().unwrap();
        drop(sender);
        let results: Vec<_> = receiver.iter().flatten().collect();
        assert_eq!(results.len(), accepted, "each completes, and none twice");
        let acknowledged = results.iter().filter(|result| result.is_ok()).count();
        for error in results.iter().filter_map(|result| result.as_ref().err()) {
            assert_eq!(error.code, Code::Stopped, "{error}");
        }
        if let Err(error) = one_done.recv_timeout(TIMEOUT).unwrap() {
            assert_eq!(error.code, Code::Stopped, "{error}");
        }
        assert!(probe.texts().len() >= acknowledged);
        propose(&neighbour, "not concerned").unwrap();

        let (again, probe) = start(&node, &[], 1);
        again.wait_ready(TIMEOUT).wait().unwrap();
        let own = format!("{round:02}");
        let kept = probe.texts().into_iter().filter(|text| text.starts_with(&own)).count();
        assert!((acknowledged..=accepted).contains(&kept), "{kept} of {acknowledged}");
        assert!(status(&again).failure.is_none());
        again.stop().wait().unwrap();
    }
    node.close().wait().unwrap();
}

#[test]
fn a_group_that_could_not_form_is_forgotten_and_formed_anew() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let mut members = members_of(std::slice::from_ref(&node));
    let alone = members.clone();
    members.push(InitialMember { node_id: 2, address: folder.address(2) });
    assert_eq!(node.forget_group(1).wait().unwrap_err().code, Code::GroupNotFound);
    let (group, _) = start(&node, &members, 1);
    let error = group.wait_ready(Duration::from_millis(300)).wait().unwrap_err();
    assert!(error.message.contains("forming: node 2 at"), "it says who is missing: {error}");
    assert_eq!(node.forget_group(1).wait().unwrap_err().code, Code::GroupExists);
    group.stop().wait().unwrap();
    node.forget_group(1).wait().unwrap();
    assert_eq!(node.forget_group(1).wait().unwrap_err().code, Code::GroupNotFound);

    let (group, _) = start(&node, &alone, 1);
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&group, "formed").unwrap();
    group.stop().wait().unwrap();
    node.close().wait().unwrap();
    let back = reopen(&folder, 1, group_options(&[]), Behaviour::default());
    back.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(back.probe.texts(), ["formed"]);
    assert_eq!(back.node.forget_group(2).wait().unwrap_err().code, Code::GroupNotFound);

    // No other member relies on it.
    back.group.take_snapshot().wait().unwrap();
    back.group.stop().wait().unwrap();
    back.node.forget_group(1).wait().unwrap();
    assert_eq!(back.node.status().unwrap().snapshot_bytes, 0);
    back.node.close().wait().unwrap();
}

#[test]
fn machines_that_block_hold_up_their_own_groups_only() {
    let folder = Folder::new();
    let node = Node::open(NodeOptions { apply_threads: 2, ..node_options(&folder, 1) }).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (blocked, is_blocked) = mpsc::channel();
    let mut gates = Vec::new();
    for group_id in 1..=5 {
        let (open, gate) = mpsc::channel::<()>();
        let blocked = blocked.clone();
        let hook: Hook = Box::new(move || {
            blocked.send(group_id).unwrap();
            let _ = gate.recv();
            Ok(())
        });
        let (machine, _) = recorder(Behaviour { before_apply: Some(hook), ..Behaviour::default() });
        let options = GroupOptions { group_id, ..group_options(&members) };
        let group = node.start_group(options, machine).unwrap();
        group.propose(b"blocks").on_complete(drop).unwrap();
        gates.push((group, open));
    }
    for _ in &gates {
        is_blocked.recv_timeout(TIMEOUT).expect("each of them has a thread of its own");
    }
    let (neighbour, _) = start(&node, &members, 6);
    neighbour.wait_ready(TIMEOUT).wait().unwrap();
    propose(&neighbour, "goes on").unwrap();
    drop(gates);
    node.close().wait().unwrap();
}

#[test]
fn a_restarted_node_is_not_healthy_before_all_groups_in_which_it_votes_are_started() {
    let folder = Folder::new();
    folder.expect_elections();
    let open = |node_id| Node::open(node_options(&folder, node_id)).unwrap();
    let nodes = [open(1), open(2)];
    let members = members_of(&nodes);
    let start_both = |node| [1, 2].map(|group_id| start(node, &members, group_id).0);
    for group in nodes.iter().flat_map(start_both).collect::<Vec<Group>>() {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    nodes[1].close().wait().unwrap();
    let node = open(2);
    start(&node, &members, 1).0.wait_ready(TIMEOUT).wait().unwrap();
    let problems = node.health().unwrap().messages().join("; ");
    assert!(problems.contains("group 2: this node is listed as a member"), "{problems}");
    // A start that is refused does not count.
    let refused = start(&node, &members[1..], 2).0;
    refused.wait_ready(TIMEOUT).wait().unwrap_err();
    refused.stop().wait().unwrap();
    let problems = node.health().unwrap().messages().join("; ");
    assert!(problems.contains("group 2: this node is listed as a member"), "{problems}");
    start(&node, &members, 2);
    eventually("health", || node.health().unwrap().healthy.then_some(()));
}

#[test]
fn a_node_is_not_healthy_while_a_leader_addresses_it_for_a_group_that_does_not_run_there() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let open = |node_id| Node::open(node_options(&folder, node_id)).unwrap();
    let mut nodes = [1, 2, 3].map(open);
    let members = members_of(&nodes);
    let start_both = |node| [1, 2].map(|group_id| start(node, &members, group_id).0);
    let groups = nodes.each_ref().map(start_both);
    for group in groups.iter().flatten() {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    let misses_only_group_2 = |node: &Node| {
        eventually("the problem", || {
            let problems = node.health().unwrap().messages();
            matches!(&problems[..], [only] if only.starts_with("group 2: ") && only.contains("its leader")).then_some(())
        })
    };
    groups[2][1].stop().wait().unwrap();
    misses_only_group_2(&nodes[2]);

    nodes[2].close().wait().unwrap();
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    nodes[2] = open(3);
    start(&nodes[2], &members, 1).0.wait_ready(TIMEOUT).wait().unwrap();
    misses_only_group_2(&nodes[2]);

    for groups in &groups[..2] {
        groups[1].stop().wait().unwrap();
    }
    eventually("health", || nodes[2].health().unwrap().healthy.then_some(()));
}

#[test]
fn groups_whose_members_are_down_do_not_keep_later_ones_from_starting() {
    let folder = Folder::new();
    let options = NodeOptions { tick_ms: 100, election_ticks: 5, ..node_options(&folder, 1) };
    let node = Node::open(options).unwrap();
    let mut members = members_of(std::slice::from_ref(&node));
    members.push(InitialMember { node_id: 2, address: folder.address(2) });
    let _stuck: Vec<_> = (1..=300).map(|group_id| start(&node, &members, group_id)).collect();
    let (last, _) = start(&node, &members[..1], 301);
    eventually("its start", || status(&last).leader);
}

#[test]
fn a_node_that_hangs_does_not_delay_the_addition_of_another() {
    let folder = Folder::new();
    let [node, healthy] = [1, 2].map(|id| Node::open(node_options(&folder, id)).unwrap());
    let groups: Vec<Group> = (1..=GROUPS).map(|id| start_to_grow(&node, id)).collect();
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    let add = Change::add_learner(3, hanging.local_addr().unwrap().to_string());
    for group in &groups[1..] {
        group.change_membership([add.clone()]).on_complete_quick(drop).unwrap();
    }
    let _waiting = start(&healthy, &[], 1);
    let add = Change::add_learner(2, healthy.status().unwrap().address);
    groups[0].change_membership([add]).wait().unwrap();
}

#[test]
fn a_proposal_on_a_new_member_is_not_lost_in_its_first_snapshot() {
    for has_older_snapshot in [true, false] {
        let folder = Folder::new();
        let [node, new] = [1, 2].map(|id| Node::open(node_options(&folder, id)).unwrap());
        let group = start_to_grow(&node, 1);
        propose(&group, "old").unwrap();
        if has_older_snapshot {
            take_snapshot(&group).unwrap();
        }
        let (joining, probe) = start(&new, &[], 1);
        let early = joining.propose(b"early").submit().unwrap();
        let add = Change::add_learner(2, new.status().unwrap().address);
        group.change_membership([add]).wait().unwrap();
        early.wait().unwrap();
        assert_eq!(probe.texts(), ["old", "early"]);
    }
}
