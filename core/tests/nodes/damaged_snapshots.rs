//! Tests of a node whose own copy of a snapshot is damaged or lost: it fetches one from another
//! member, if there is one.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use crate::support::membership::{add_voter, change_at_leader, waiting};
use crate::support::{
    Behaviour, Folder, Hook, Member, Messages, TIMEOUT, cluster_with, eventually, form_alone,
    group_options, keeping_nothing, listen, propose, propose_many, read, recorder, reopen,
    same_texts, start, status, take_snapshot,
};
use libraft::machine::MachineKind;
use libraft::{Code, GroupEvent, GroupOptions, Health};

/// Three members, each of which starts from a snapshot.
fn with_snapshots(folder: &Folder, count: u64) -> Vec<Member> {
    let members = cluster_with(folder, count, |_| Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "entry", 20);
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
    }
    members
}

/// The files of the node's snapshot: its blocks, or its manifest.
fn files(folder: &Folder, node_id: u64, kind: &str) -> Vec<PathBuf> {
    let listed = fs::read_dir(folder.node(node_id).join("snapshots").join(kind)).unwrap();
    let files: Vec<PathBuf> = listed.map(|entry| entry.unwrap().path()).collect();
    assert!(!files.is_empty(), "the node has no {kind}");
    files
}

fn flip_a_bit(file: &PathBuf) {
    let mut content = fs::read(file).unwrap();
    let middle = content.len() / 2;
    content[middle] ^= 1;
    fs::write(file, content).unwrap();
}

#[test]
fn a_member_whose_snapshot_is_damaged_gets_the_state_from_another_one() {
    type Damage = fn(&PathBuf);
    let damages: [(&str, Damage); 3] = [
        ("blocks", flip_a_bit),
        ("blocks", |file| fs::remove_file(file).unwrap()),
        ("manifests", flip_a_bit),
    ];
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = with_snapshots(&folder, 3);
    for (kind, damage) in damages {
        let closed = members.pop().unwrap();
        closed.node.close().wait().unwrap();
        for path in files(&folder, 3, kind).iter() {
            damage(path);
        }
        let options = keeping_nothing(group_options(&[]));
        let again = reopen(&folder, 3, options, Behaviour::default());
        again.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(again.probe.texts(), members[0].probe.texts());
        assert!(status(&again.group).warning.is_none());
        propose(&again.group, "goes on").unwrap();
        same_texts(&members[0].probe, &again.probe);
        take_snapshot(&again.group).unwrap();
        members.push(again);
    }
    // Its snapshot is intact now: it restarts without the others.
    let last = members.pop().unwrap();
    last.node.close().wait().unwrap();
    let again = reopen(&folder, 3, keeping_nothing(group_options(&[])), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.restores(), 1);
}

#[test]
fn a_single_member_whose_snapshot_is_damaged_names_the_file_and_does_not_continue() {
    let folder = Folder::new();
    let members = with_snapshots(&folder, 1);
    members[0].node.close().wait().unwrap();
    let damaged = &files(&folder, 1, "blocks")[0];
    let whole = fs::read(damaged).unwrap();
    flip_a_bit(damaged);
    let again = reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    let error = again.group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code, Code::Corrupted);
    let with_slashes = |text: &str| text.replace('\\', "/");
    let name = with_slashes(&damaged.display().to_string());
    assert!(with_slashes(&error.message).contains(&name), "{error}");
    assert!(error.message.contains("no other member has the state"), "{error}");
    again.node.close().wait().unwrap();
    // Nothing was deleted: restoring the file from a copy of the disk brings the group back.
    fs::write(damaged, whole).unwrap();
    let third = reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    third.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(third.probe.texts().len(), 20);
}

#[test]
fn an_idle_member_replaces_a_snapshot_whose_block_is_missing() {
    let folder = Folder::new();
    let members = with_snapshots(&folder, 1);
    let lost = &files(&folder, 1, "blocks")[0];
    fs::remove_file(lost).unwrap();
    eventually("the block is written again", || lost.exists().then_some(()));
    // This one begins only when that one is durable.
    take_snapshot(&members[0].group).unwrap();
    members[0].node.close().wait().unwrap();
    let again = reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts().len(), 20);
}

#[test]
fn a_block_that_one_group_finds_missing_is_written_again_by_another_that_shares_it() {
    let folder = Folder::new();
    let members = with_snapshots(&folder, 1);
    let options = GroupOptions { group_id: 2, ..keeping_nothing(group_options(&[])) };
    let options = form_alone(&members[0].node, options);
    let sibling = start(members[0].node.clone(), options, Behaviour::default());
    sibling.group.wait_ready(TIMEOUT).wait().unwrap();
    propose_many(&sibling.group, "entry", 20);
    let events = listen(&sibling.group);
    take_snapshot(&sibling.group).unwrap();
    let [shared] = &files(&folder, 1, "blocks")[..] else { panic!("the states differ") };
    fs::remove_file(shared).unwrap();
    // It fails, unless an audit has found the loss first.
    assert!(take_snapshot(&members[0].group).map_or_else(|error| error.retriable(), |_| true));
    // The listener also hears of the first snapshot.
    for _ in 0..2 {
        while !matches!(events.recv_timeout(TIMEOUT).unwrap(), GroupEvent::SnapshotTaken { .. }) {}
    }
    assert!(shared.exists());
}

#[test]
fn a_single_member_builds_its_state_from_the_log_if_that_has_all_entries() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), |options| options);
    propose_many(&members[0].group, "entry", 20);
    take_snapshot(&members[0].group).unwrap();
    members[0].node.close().wait().unwrap();
    for path in files(&folder, 1, "blocks").iter() {
        flip_a_bit(path);
    }
    let again = reopen(&folder, 1, group_options(&[]), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts(), members[0].probe.texts());
    assert_eq!(again.probe.restores(), 0);
}

#[test]
fn a_member_that_joined_with_an_older_snapshot_gets_that_state_again_in_a_quiet_group() {
    let folder = Folder::new();
    let members = with_snapshots(&folder, 2);
    let joined = reopen(&folder, 3, waiting(), Behaviour::default());
    change_at_leader(&members, &[add_voter(&folder, 3)]);
    joined.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(joined.probe.restores(), 1);
    joined.node.close().wait().unwrap();
    for path in files(&folder, 3, "blocks").iter() {
        flip_a_bit(path);
    }
    let again = reopen(&folder, 3, keeping_nothing(group_options(&[])), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts(), members[0].probe.texts());
}

#[test]
fn a_leader_whose_snapshot_is_damaged_takes_a_new_one_for_a_member_that_needs_it() {
    let folder = Folder::new();
    let mut members = with_snapshots(&folder, 3);
    members.pop().unwrap().node.close().wait().unwrap();
    eventually("a leader of two", || propose(&members[0].group, "missed").ok());
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
        let blocks = || files(&folder, member.node.status().unwrap().node_id, "blocks");
        let blocks = eventually("the end of the old snapshot", || {
            Some(blocks()).filter(|blocks| blocks.len() == 1)
        });
        flip_a_bit(&blocks[0]);
    }
    let back = reopen(&folder, 3, keeping_nothing(group_options(&[])), Behaviour::default());
    back.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(back.probe.texts(), members[0].probe.texts());
    assert_eq!(back.probe.restores(), 2, "its own old snapshot, and the new one");
}

#[test]
fn no_snapshot_is_taken_in_place_of_a_snapshot_directory_that_has_vanished() {
    let folder = Folder::new();
    // A snapshot is repeated after five election timeouts.
    folder.expect_elections();
    let member = with_snapshots(&folder, 1).remove(0);
    let options = GroupOptions { group_id: 2, ..keeping_nothing(group_options(&[])) };
    let options = form_alone(&member.node, options);
    let idle = member.node.start_group(options.clone(), recorder(Behaviour::default()).0).unwrap();
    idle.wait_ready(TIMEOUT).wait().unwrap();
    propose(&idle, "idle").and_then(|_| take_snapshot(&idle)).unwrap();
    let snapshots = folder.node(1).join("snapshots");
    fs::rename(&snapshots, folder.node(9)).unwrap();
    fs::create_dir(&snapshots).unwrap();
    propose(&member.group, "later").unwrap();
    for _ in 0..2 {
        let error = take_snapshot(&member.group).unwrap_err();
        assert!(error.message.contains("identity has vanished"), "{error}");
    }
    assert_eq!(fs::read_dir(&snapshots).unwrap().count(), 0, "a later mount would hide these");
    let problems = || member.node.health().unwrap().messages().concat();
    eventually("bad health", || problems().contains("snapshots are unavailable").then_some(()));
    fs::copy(folder.node(1).join("identity"), snapshots.join("identity")).unwrap();
    eventually("new snapshots", || problems().is_empty().then_some(()));
    member.node.close().wait().unwrap();
    let again = reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts().len(), 21);
    let (machine, probe) = recorder(Behaviour::default());
    again.node.start_group(options, machine).unwrap().wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(probe.texts(), ["idle"]);
}

#[test]
fn a_member_is_not_healthy_and_may_not_stop_until_it_has_replaced_a_lost_snapshot() {
    let folder = Folder::new();
    let gate = Arc::new(Mutex::new(()));
    let behaviour = |_| {
        let gate = gate.clone();
        let hook: Hook = Box::new(move || {
            drop(gate.lock());
            Ok(())
        });
        let before_save = Some(Arc::new(Mutex::new(hook)));
        Behaviour { kind: MachineKind::Concurrent, before_save, ..Behaviour::default() }
    };
    let members = cluster_with(&folder, 3, behaviour, keeping_nothing);
    propose_many(&members[0].group, "entry", 20);
    let member = &members[2];
    read(&member.group).and_then(|_| take_snapshot(&member.group)).unwrap();
    let health = || member.node.health().unwrap();
    let await_health =
        || eventually("health", || Some(health()).filter(|it| it.can_stop && it.healthy));
    for kind in ["manifests", "blocks"] {
        await_health();
        let held = gate.lock().unwrap();
        fs::remove_dir_all(folder.node(3).join("snapshots").join(kind)).unwrap();
        let is_lost = |health: &Health| health.messages().concat().contains("is damaged or gone");
        assert!(!eventually("bad health", || Some(health()).filter(is_lost)).can_stop);
        drop(held);
    }
    await_health();
    for member in members.iter() {
        member.node.close().wait().unwrap();
    }
    let alone = reopen(&folder, 3, keeping_nothing(group_options(&[])), Behaviour::default());
    eventually("its state", || (alone.probe.texts().len() == 20).then_some(()));
}

#[test]
fn an_idle_member_says_that_its_snapshot_directory_is_unmounted_and_keeps_its_snapshot() {
    let folder = Folder::new();
    let members = with_snapshots(&folder, 3);
    let health = || members[2].node.health().unwrap();
    let manifests = || files(&folder, 3, "manifests");
    eventually("health", || health().can_stop.then_some(()));
    let before = manifests();
    let snapshots = folder.node(3).join("snapshots");
    fs::rename(&snapshots, folder.node(9)).unwrap();
    let is_missed = |health: &Health| health.messages().concat().contains("identity has vanished");
    eventually("bad health", || Some(health()).filter(|it| is_missed(it) && !it.can_stop));
    let is_marked =
        |it: &Member| it.group.members().unwrap()[2].problem.contains("no usable snapshot");
    eventually("the leader's diagnosis", || members.iter().any(is_marked).then_some(()));
    fs::create_dir(&snapshots).unwrap();
    fs::copy(folder.node(2).join("identity"), snapshots.join("identity")).unwrap();
    eventually("its cause", || {
        health().messages().concat().contains("belongs to node 2").then_some(())
    });
    take_snapshot(&members[2].group).unwrap_err();
    assert_eq!(fs::read_dir(&snapshots).unwrap().count(), 1, "it wrote into the wrong directory");
    fs::remove_dir_all(&snapshots).unwrap();
    fs::rename(folder.node(9), &snapshots).unwrap();
    eventually("health", || health().healthy.then_some(()));
    assert_eq!(manifests(), before);
}
