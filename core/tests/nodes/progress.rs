//! Tests of progress reports: what the leader reports about each member, and the events during a
//! snapshot transfer.

use crate::support::file_machine::FileMachine;
use crate::support::membership::waiting;
use crate::support::proxy::Proxy;
use crate::support::{
    Behaviour, Folder, TIMEOUT, callback, change, cluster, cluster_to_grow, eventually, form_alone,
    freeze, group_options, hear, keeping_nothing, large, leader, listen, members_of, node_options,
    propose, propose_many, recorder, start, status, take_snapshot,
};
use libraft::internals::ids::FEATURE_LEVEL;
use libraft::machine::MachineKind;
use libraft::{Change, GroupEvent, GroupOptions, Node, NodeOptions, NodeStatus};

#[test]
fn both_sides_hear_how_far_a_snapshot_is_and_the_newcomer_when_it_is_installed() {
    let folder = Folder::new();
    let first = Node::open(node_options(&folder, 1)).unwrap();
    let options = form_alone(&first, group_options(&[]));
    let (machine, _probe) = recorder(Behaviour::default());
    let group = first.start_group(options, machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&group, &"x".repeat(1000)).unwrap();
    let at_leader = listen(&group);

    let second = Node::open(node_options(&folder, 2)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let waits = GroupOptions { group_id: 1, ..GroupOptions::default() };
    let joined = second.start_group(waits, machine).unwrap();
    let at_newcomer = listen(&joined);
    let address = second.status().unwrap().address;
    let (added, result) = callback();
    let change = Change::add_learner(2, address);
    group.change_membership(vec![change]).on_complete(added).unwrap();
    result.recv_timeout(TIMEOUT).unwrap().unwrap();

    let sent = hear(&at_leader, |group_event| match *group_event {
        GroupEvent::SnapshotSending { node_id: 2, index, bytes, total_bytes } => {
            Some((index, bytes, total_bytes))
        }
        _ => None,
    });
    let received = hear(&at_newcomer, |group_event| match *group_event {
        GroupEvent::SnapshotReceiving { node_id: 1, index, bytes, total_bytes } => {
            Some((index, bytes, total_bytes))
        }
        _ => None,
    });
    assert_eq!(sent, received);
    assert!(sent.1 > 1000, "the snapshot holds the entry");
    assert_eq!(sent.1, sent.2, "it is small, so the first event is the last one");
    hear(&at_newcomer, |group_event| match *group_event {
        GroupEvent::SnapshotInstalled { index } => {
            assert_eq!(index, sent.0);
            Some(())
        }
        _ => None,
    });
    assert_eq!(probe.texts().len(), 1);
}

#[test]
fn a_transfer_that_stands_still_is_reported_with_what_it_has_moved_and_then_resumes() {
    let folder = Folder::new();
    folder.expect_elections();
    let members = cluster_to_grow(&folder, Behaviour::default(), keeping_nothing);
    let group = &members[0].group;
    for seed in 0..40 {
        propose(group, &large(seed)).unwrap();
    }
    take_snapshot(group).unwrap();
    let at_leader = listen(group);

    let proxy = Proxy::holding(&folder.address(102), &folder.address(2), 25 << 20);
    let options =
        NodeOptions { advertised_address: proxy.address.clone(), ..node_options(&folder, 2) };
    let node = Node::open(options).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let joined = node.start_group(waiting(), machine).unwrap();
    change(group, vec![Change::add_learner(2, proxy.address.clone())]).unwrap();

    let (moved, total) = hear(&at_leader, |group_event| match *group_event {
        GroupEvent::SnapshotStalled { node_id: 2, bytes, total_bytes, .. } => {
            Some((bytes, total_bytes))
        }
        _ => None,
    });
    assert!(moved > 0 && moved < total && total > 38 << 20, "{moved} of {total}");
    let members_now = group.members().unwrap();
    let member = members_now.iter().find(|member| member.node_id == 2).unwrap();
    assert_eq!((member.sent_snapshot_bytes, member.sent_snapshot_total_bytes), (moved, total));
    let received = status(&joined);
    assert_eq!(received.received_snapshot_total_bytes, total);
    assert!(received.received_snapshot_bytes > 0);

    proxy.release();
    joined.wait_ready(TIMEOUT).wait().unwrap();
    assert!(probe.texts() == members[0].probe.texts(), "the state differs");
    assert_eq!(status(&joined).received_snapshot_total_bytes, 0);
}

#[test]
fn a_transfer_to_a_member_that_has_frozen_ends_long_before_its_timeout() {
    let folder = Folder::new();
    folder.expect_elections();
    let members = cluster_to_grow(&folder, Behaviour::default(), keeping_nothing);
    let group = &members[0].group;
    for seed in 0..4 {
        propose(group, &large(seed)).unwrap();
    }
    take_snapshot(group).unwrap();
    let at_leader = listen(group);
    let proxy = Proxy::holding(&folder.address(102), &folder.address(2), 2 << 20);
    let options =
        NodeOptions { advertised_address: proxy.address.clone(), ..node_options(&folder, 2) };
    let node = Node::open(options).unwrap();
    let joined = node.start_group(waiting(), recorder(Behaviour::default()).0).unwrap();
    change(group, vec![Change::add_learner(2, proxy.address.clone())]).unwrap();
    eventually("the transfer", || {
        (status(&joined).received_snapshot_total_bytes > 0).then_some(())
    });
    let _frozen = freeze(&node);
    hear(&at_leader, |event| matches!(event, GroupEvent::SnapshotInterrupted { .. }).then_some(()));
}

#[test]
fn a_receiver_ends_the_transfer_of_a_frozen_sender_although_no_other_leader_follows() {
    let folder = Folder::new();
    let sender = cluster_to_grow(&folder, Behaviour::default(), keeping_nothing).remove(0);
    for seed in 0..4 {
        propose(&sender.group, &large(seed)).unwrap();
    }
    take_snapshot(&sender.group).unwrap();
    let proxy = Proxy::holding(&folder.address(102), &folder.address(2), 2 << 20);
    let options =
        NodeOptions { advertised_address: proxy.address.clone(), ..node_options(&folder, 2) };
    let joined = start(Node::open(options).unwrap(), waiting(), Behaviour::default());
    let at_receiver = listen(&joined.group);
    change(&sender.group, vec![Change::add_learner(2, proxy.address.clone())]).unwrap();
    eventually("the transfer to stand still", || (proxy.cuts() > 0).then_some(()));
    let _frozen = freeze(&sender.node);
    hear(&at_receiver, |it| matches!(it, GroupEvent::SnapshotInterrupted { .. }).then_some(()));
}

#[test]
fn a_transfer_whose_connection_is_dropped_silently_is_repeated_long_before_its_timeout() {
    let folder = Folder::new();
    let patient = |options| GroupOptions {
        snapshot_transfer_timeout_ms: 3_600_000,
        ..keeping_nothing(options)
    };
    let members = cluster_to_grow(&folder, Behaviour::default(), patient);
    let group = &members[0].group;
    for seed in 0..4 {
        propose(group, &large(seed)).unwrap();
    }
    take_snapshot(group).unwrap();
    let proxy = Proxy::holding(&folder.address(102), &folder.address(2), 2 << 20);
    let options = NodeOptions {
        advertised_address: proxy.address.clone(),
        snapshot_transfers_max: 1,
        ..node_options(&folder, 2)
    };
    let joined = start(Node::open(options).unwrap(), patient(waiting()), Behaviour::default());
    change(group, vec![Change::add_learner(2, proxy.address.clone())]).unwrap();
    eventually("the state", || (joined.probe.restores() > 0).then_some(()));
    assert_eq!(proxy.cuts(), 1);
}

#[test]
fn a_transfer_that_makes_progress_ends_when_its_member_is_removed() {
    let folder = Folder::new();
    // It would take hours.
    let options = NodeOptions { snapshot_send_bytes_per_second: 100, ..node_options(&folder, 1) };
    let node = Node::open(options).unwrap();
    let options = form_alone(&node, keeping_nothing(group_options(&[])));
    let sender = start(node, options, Behaviour::default());
    sender.group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&sender.group, &large(1)).unwrap();
    take_snapshot(&sender.group).unwrap();
    let joined =
        start(Node::open(node_options(&folder, 2)).unwrap(), waiting(), Behaviour::default());
    let address = joined.node.status().unwrap().address;
    change(&sender.group, vec![Change::add_learner(2, address)]).unwrap();
    let await_transfers = |count| {
        let is_reached = || sender.node.status().unwrap().sending_snapshots == count;
        eventually("the number of transfers", || is_reached().then_some(()));
    };
    eventually("the transfer", || {
        (status(&joined.group).received_snapshot_total_bytes > 0).then_some(())
    });
    await_transfers(1);
    change(&sender.group, vec![Change::remove(2)]).unwrap();
    await_transfers(0);
}

#[test]
fn four_slow_peers_stop_neither_saving_nor_the_compaction_of_another_group() {
    let folder = Folder::new();
    // Such a state machine is saved on a background thread.
    let concurrent = || Behaviour { kind: MachineKind::Concurrent, ..Behaviour::default() };
    let patient = |options| GroupOptions {
        snapshot_transfer_timeout_ms: 3_600_000,
        ..keeping_nothing(options)
    };
    let sender = cluster_to_grow(&folder, concurrent(), patient).remove(0);
    propose(&sender.group, &large(1)).unwrap();
    take_snapshot(&sender.group).unwrap();
    // Each occupies one of the sender threads until the test ends.
    let slow = [2, 3, 4, 5].map(|node_id| {
        let proxy =
            Proxy::holding(&folder.address(100 + node_id), &folder.address(node_id), 900 << 10);
        let advertised_address = proxy.address.clone();
        let options = NodeOptions { advertised_address, ..node_options(&folder, node_id) };
        let peer = start(Node::open(options).unwrap(), patient(waiting()), concurrent());
        change(&sender.group, vec![Change::add_learner(node_id, proxy.address.clone())]).unwrap();
        eventually("the transfer to stand still", || (proxy.cuts() > 0).then_some(()));
        (proxy, peer)
    });

    let alone = group_options(&members_of(std::slice::from_ref(&sender.node)));
    let options = GroupOptions { group_id: 2, ..keeping_nothing(alone) };
    let other = sender.node.start_group(options, recorder(concurrent()).0).unwrap();
    other.wait_ready(TIMEOUT).wait().unwrap();
    for group in [&sender.group, &other] {
        let index = propose(group, "meanwhile").unwrap().index;
        assert!(take_snapshot(group).unwrap() >= index);
    }
    let index = take_snapshot(&other).unwrap();
    eventually("the compaction", || (status(&other).first_index > index).then_some(()));
    assert!(slow.iter().all(|(_, peer)| peer.probe.restores() == 0), "a peer was not slow");
}

#[test]
fn a_slow_receiver_of_many_groups_does_not_delay_the_snapshot_of_another_node() {
    for kind in [MachineKind::InMemory, MachineKind::OnDisk] {
        let folder = Folder::new();
        let [sender, slow, healthy] = [1, 2, 3].map(|node_id| {
            let snapshot_receive_bytes_per_second = u64::from(node_id == 2);
            let options = node_options(&folder, node_id);
            Node::open(NodeOptions { snapshot_receive_bytes_per_second, ..options }).unwrap()
        });
        let start = |node: &Node, options: GroupOptions| match kind {
            MachineKind::OnDisk => {
                let name = format!("state-{}-{}", node.status().unwrap().node_id, options.group_id);
                node.start_group(options, FileMachine::open(&folder.node(9).with_file_name(name)).0)
            }
            _ => node.start_group(options, recorder(Behaviour::default()).0),
        };
        let add = |group_id, node: &Node| {
            let options = GroupOptions { group_id, ..keeping_nothing(group_options(&[])) };
            let group = start(&sender, form_alone(&sender, options)).unwrap();
            group.wait_ready(TIMEOUT).wait().unwrap();
            let joined = start(node, GroupOptions { group_id, ..waiting() }).unwrap();
            let NodeStatus { node_id, address, .. } = node.status().unwrap();
            change(&group, vec![Change::add_learner(node_id, address)]).unwrap();
            (group, joined)
        };
        let counts = || {
            let status = sender.status().unwrap();
            (status.sending_snapshots, status.waiting_snapshots)
        };
        let late = Vec::from_iter((1..=10).map(|group_id| add(group_id, &slow)));
        eventually("the slow peer to have its share", || (counts() == (4, 6)).then_some(()));
        add(11, &healthy).1.wait_ready(TIMEOUT).wait().unwrap();

        // The waiting transfers send the state as it is when their turn comes.
        let indexes = Vec::from_iter(late.iter().map(|it| propose(&it.0, "later").unwrap().index));
        slow.limit_snapshots(0, 0);
        for ((_, joined), index) in late.iter().zip(indexes) {
            eventually("the state", || (status(joined).applied_index >= index).then_some(()));
        }
        eventually("no transfer to be left", || (counts() == (0, 0)).then_some(()));
    }
}

#[test]
fn a_slow_transfer_ends_when_its_group_stops_on_either_node() {
    for stops_sender in [true, false] {
        let folder = Folder::new();
        let [sender, slow] = [1, 2].map(|node_id| {
            let snapshot_send_bytes_per_second = u64::from(stops_sender);
            let snapshot_receive_bytes_per_second = if stops_sender { 0 } else { 1000 };
            Node::open(NodeOptions {
                snapshot_send_bytes_per_second,
                snapshot_receive_bytes_per_second,
                ..node_options(&folder, node_id)
            })
            .unwrap()
        });
        let options = form_alone(&sender, keeping_nothing(group_options(&[])));
        let group = sender.start_group(options, recorder(Behaviour::default()).0).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        propose(&group, &"x".repeat(500_000)).unwrap();
        take_snapshot(&group).unwrap();
        let joined = slow.start_group(waiting(), recorder(Behaviour::default()).0).unwrap();
        change(&group, vec![Change::add_learner(2, slow.status().unwrap().address)]).unwrap();
        let sendings = || sender.status().unwrap().sending_snapshots;
        let has_begun = || stops_sender || status(&joined).received_snapshot_total_bytes > 0;
        eventually("the transfer", || (sendings() == 1 && has_begun()).then_some(()));
        if stops_sender { &group } else { &joined }.stop().wait().unwrap();
        eventually("its end", || (sendings() == 0).then_some(()));
    }
}

#[test]
fn the_leader_says_how_far_each_member_is_and_since_when_one_is_silent() {
    let folder = Folder::new();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    let leading = leader(&members);
    let away = members.remove((leading + 1) % 3);
    let away_id = away.node.status().unwrap().node_id;
    let leading = leader(&members);
    let group = members[leading].group.clone();
    propose_many(&group, "seen by all", 3);
    let last = status(&group).last_index;
    let progress = |node_id: u64| {
        let members = group.members().unwrap();
        members.into_iter().find(|member| member.node_id == node_id).unwrap()
    };
    eventually("all to have applied the same", || {
        let members = group.members().unwrap();
        let all = members.iter().all(|m| (m.match_index, m.applied_index) == (last, last));
        all.then_some(())
    });
    assert_eq!(status(&group).feature_level, 3, "a new group begins at the level of its members");
    let level = u64::from(FEATURE_LEVEL);
    assert!(group.members().unwrap().iter().all(|member| member.feature_level == level));
    away.node.close().wait().unwrap();
    propose_many(&group, "seen by two", 3);
    // 300 ms are thirty ticks. A running member sends something in each of them.
    let silent = eventually("silence", || {
        Some(progress(away_id)).filter(|member| member.last_contact_ms >= 300)
    });
    assert_eq!((silent.match_index, silent.applied_index), (last, last));
    for member in group.members().unwrap() {
        if member.node_id != away_id {
            assert_eq!(member.match_index, last + 3, "{member:?}");
        }
    }
}

#[test]
fn a_node_says_what_its_log_and_its_snapshots_take_and_what_is_free() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let before = members[0].node.status().unwrap();
    assert_eq!(before.snapshot_bytes, 0);
    assert!(before.journal_bytes > 0 && before.free_bytes > before.free_bytes_min, "{before:?}");
    propose(&members[0].group, &"x".repeat(100_000)).unwrap();
    take_snapshot(&members[0].group).unwrap();
    eventually("the snapshot to count", || {
        (members[0].node.status().unwrap().snapshot_bytes >= 100_000).then_some(())
    });
}
