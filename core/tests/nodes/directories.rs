//! Tests of copied data directories. A member must not forget what it has acknowledged, and
//! must not run twice.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::support::membership::{add_voter, change_at_leader, waiting};
use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, cluster, eventually, group_options,
    keeping_nothing, leader, members_of, node_options, propose, propose_many, recorder, recover,
    reopen, same_texts, start, status, take_snapshot, transfer,
};
use libraft::stopped::{self, StoppedNode};
use libraft::{Change, Code, Error, GroupOptions, Node, NodeOptions};

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let source = entry.path();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&source, &target);
        } else {
            fs::copy(&source, &target).unwrap();
        }
    }
}

/// Waits until a node is out of service.
fn failure_of(node: &Node) -> Error {
    eventually("the failure of the node", || node.status().unwrap().failure)
}

/// Nodes 1 and 3 acknowledge an entry while node 2 is down. Then the directory of node 3 is
/// replaced by an earlier copy, and node 1 reports the rollback to it. Returns when all are closed.
fn roll_back_node_3(folder: &Folder) {
    let first = put_node_3_back(folder);
    let old = reopen(folder, 3, group_options(&[]), Behaviour::default());
    let failure = failure_of(&old.node);
    assert_eq!(failure.code, Code::WrongIdentity, "{failure}");
    eventually("the end of its replica", || status(&old.group).failure);
    old.node.close().wait().unwrap_err();
    first.node.close().wait().unwrap();
}

/// The first half of `roll_back_node_3`. Returns node 1, which is still running.
fn put_node_3_back(folder: &Folder) -> Member {
    let mut members = cluster(folder, 3, |_| Behaviour::default());
    propose(&members[0].group, "old").unwrap();
    same_texts(&members[2].probe, &members[0].probe);
    if leader(&members) != 0 {
        transfer(&members[leader(&members)].group, 1).unwrap();
    }
    members.pop().unwrap().node.close().wait().unwrap();
    let backup = folder.node(3).with_extension("backup");
    copy(&folder.node(3), &backup);
    let third = reopen(folder, 3, group_options(&[]), Behaviour::default());
    third.group.wait_ready(TIMEOUT).wait().unwrap();
    members.pop().unwrap().node.close().wait().unwrap();
    propose(&members[0].group, "acknowledged").unwrap();
    third.node.close().wait().unwrap();

    put_back(folder, 3, &backup);
    members.remove(0)
}

#[test]
fn a_member_marks_an_older_copy_before_that_has_started_its_group() {
    let folder = Folder::with_key();
    let _first = put_node_3_back(&folder);
    let old = Node::open(node_options(&folder, 3)).unwrap();
    assert!(failure_of(&old).message.contains("node 1 reported that it was rolled back"));
}

#[test]
fn a_member_that_joined_after_the_copy_was_made_marks_it() {
    for folder in [Folder::with_key(), Folder::new()] {
        folder.expect_elections();
        let mut members = cluster(&folder, 3, |_| Behaviour::default());
        members.pop().unwrap().node.close().wait().unwrap();
        let backup = folder.node(3).with_extension("backup");
        copy(&folder.node(3), &backup);
        members.push(reopen(&folder, 3, waiting(), Behaviour::default()));
        members.push(reopen(&folder, 4, waiting(), Behaviour::default()));
        change_at_leader(&members, &[add_voter(&folder, 4)]);
        eventually("that node 4 leads", || transfer(&members[leader(&members)].group, 4).ok());
        propose(&members[3].group, "acknowledged").unwrap();
        same_texts(&members[2].probe, &members[3].probe);
        for member in &members[..3] {
            member.node.close().wait().unwrap();
        }

        put_back(&folder, 3, &backup);
        let old = Node::open(node_options(&folder, 3)).unwrap();
        assert!(failure_of(&old).message.contains("node 4 reported that it was rolled back"));
    }
}

#[test]
fn a_node_notices_that_a_second_start_has_claimed_its_emptied_directory() {
    let folder = Folder::new();
    let member = cluster(&folder, 1, |_| Behaviour::default()).remove(0);
    Node::open(node_options(&folder, 2)).unwrap().close().wait().unwrap();
    // Atomically, so that the node never finds the file missing.
    fs::rename(folder.node(2).join("identity"), folder.node(1).join("identity")).unwrap();
    assert!(failure_of(&member.node).message.contains("while the node was running"));
}

#[test]
fn a_node_that_was_notified_of_its_rollback_stops_and_starts_again_only_by_force() {
    let folder = Folder::with_key();
    roll_back_node_3(&folder);
    // Together with node 2 it would elect a leader that lacks the entry.
    let refused = Node::open(node_options(&folder, 3)).expect_err("the node starts");
    assert_eq!(refused.code, Code::WrongIdentity);
    for part in ["node 1 reported that it was rolled back", "else delete nothing"] {
        assert!(refused.message.contains(part), "{refused}");
    }

    let mut stopped = StoppedNode::open(&node_options(&folder, 3)).unwrap();
    stopped.lift_mark().unwrap();
    stopped.close().unwrap();
    let old = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    let _first = reopen(&folder, 1, group_options(&[]), Behaviour::default());
    assert!(
        failure_of(&old.node).message.contains("node 1 reported"),
        "it remembers after a restart"
    );
}

#[test]
fn a_marked_directory_is_recovered_only_alone_and_then_outlasts_the_member_that_marked_it() {
    let folder = Folder::with_key();
    roll_back_node_3(&folder);
    let inventories = [1, 3].map(|id| stopped::inventory(&node_options(&folder, id)).unwrap());
    assert_eq!(stopped::plan(&inventories, &[2]).unwrap_err().code, Code::WrongIdentity);

    recover(&node_options(&folder, 3), &[1, 2]);
    let recovered = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    let lost = reopen(&folder, 1, group_options(&[]), Behaviour::default()).node;
    let failure = failure_of(&lost);
    assert!(failure.message.contains("a recovery has named it as lost"), "{failure}");
    lost.close().wait().unwrap_err();
    fs::remove_dir_all(folder.node(1)).unwrap();
    let first = reopen(&folder, 1, waiting(), Behaviour::default());
    eventually("a write", || propose(&recovered.group, "new").ok());
    same_texts(&first.probe, &recovered.probe);
    assert_eq!(first.probe.texts(), ["old", "new"]);
}

#[test]
fn a_directory_that_was_replaced_by_an_older_copy_is_refused_until_the_node_is_added_anew() {
    let folder = Folder::new();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    propose_many(&members[0].group, "early", 5);
    members.pop().unwrap().node.close().wait().unwrap();
    let backup = folder.node(3).with_extension("backup");
    copy(&folder.node(3), &backup);
    let back = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    back.group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&back.group, "the backup lacks this").unwrap();
    back.node.close().wait().unwrap();

    put_back(&folder, 3, &backup);
    let old = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    failure_of(&old.node);
    let refused = old.group.wait_ready(Duration::from_millis(100)).wait();
    assert!(refused.is_err(), "it has forgotten what others count on, and takes part");
    propose(&members[leader(&members)].group, "the others go on").unwrap();
    old.node.close().wait().unwrap_err();

    // Do what the others' logs advise: empty the directory, and replace the node.
    fs::remove_dir_all(folder.node(3)).unwrap();
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(waiting(), machine).unwrap();
    change_at_leader(&members, &[Change::remove(3)]);
    change_at_leader(&members, &[add_voter(&folder, 3)]);
    group.wait_ready(TIMEOUT).wait().unwrap();
    same_texts(&probe, &members[0].probe);
    node.close().wait().unwrap();
}

#[test]
fn a_copy_of_a_directory_that_runs_beside_its_original_takes_no_part() {
    let folder = Folder::new();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    members.pop().unwrap().node.close().wait().unwrap();
    let twin = folder.node(3).with_extension("twin");
    copy(&folder.node(3), &twin);
    let original = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    original.group.wait_ready(TIMEOUT).wait().unwrap();
    eventually("connections to both peers", || {
        (original.node.status().unwrap().connected_peers == 2).then_some(())
    });

    let options = NodeOptions {
        directory: twin,
        listen_address: folder.address(4),
        ..node_options(&folder, 3)
    };
    let copied = Node::open(options.clone()).unwrap();
    let (machine, _) = recorder(Behaviour::default());
    let group = copied.start_group(group_options(&[]), machine).unwrap();
    failure_of(&copied);
    let refused = group.wait_ready(Duration::from_millis(100)).wait();
    assert!(refused.is_err(), "the copy takes part beside its original");
    propose(&original.group, "the original goes on").unwrap();
    copied.close().wait().unwrap_err();
    original.node.close().wait().unwrap();
    let refused = Node::open(options).expect_err("the copy starts once its original is away");
    assert!(refused.message.contains("is marked"), "{refused}");
}

#[test]
fn log_snapshots_and_data_may_each_be_on_a_disk_of_its_own() {
    let folder = Folder::new();
    let apart = |name: &str| Some(folder.node(1).join("../disks").join(name));
    let options = NodeOptions {
        log_directory: apart("log"),
        snapshot_directory: apart("snapshots"),
        ..node_options(&folder, 1)
    };
    for count in 1..=2 {
        let node = Node::open(options.clone()).unwrap();
        let (machine, probe) = recorder(Behaviour::default());
        let members = members_of(std::slice::from_ref(&node));
        let group = node.start_group(keeping_nothing(group_options(&members)), machine).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        propose(&group, "one more").unwrap();
        take_snapshot(&group).unwrap();
        assert_eq!(probe.texts().len(), count);
        node.close().wait().unwrap();
    }
    assert!(!folder.node(1).join("log").exists() && !folder.node(1).join("snapshots").exists());
}

#[test]
fn a_node_whose_data_or_log_directory_is_emptied_while_it_runs_stops_acknowledging() {
    for part in ["", "log"] {
        let folder = Folder::new();
        let member = cluster(&folder, 1, |_| Behaviour::default()).remove(0);
        propose(&member.group, "before").unwrap();
        // Without the other files, a new segment could fail first, by chance.
        fs::remove_file(folder.node(1).join(part).join("identity")).unwrap();
        let failure = failure_of(&member.node);
        assert!(failure.message.contains("while the node was running"), "{failure}");
        assert!(!member.node.health().unwrap().healthy);
        propose(&member.group, "after").unwrap_err();
        member.node.close().wait().unwrap_err();
    }
}

#[test]
fn a_node_whose_log_files_are_no_longer_the_ones_that_it_opened_stops_acknowledging() {
    type Change = fn(&std::path::Path);
    // The node may create a segment in the folder meanwhile.
    let delete: Change = |path| {
        eventually("the deletion", || fs::remove_file(path).or(fs::remove_dir_all(path)).ok());
    };
    let rename: Change = |path| fs::rename(path, path.with_file_name("moved")).unwrap();
    let truncate: Change = |path| fs::write(path, "").unwrap();
    let replace: Change = |path| {
        fs::copy(path, path.with_file_name("copy")).unwrap();
        fs::rename(path.with_file_name("copy"), path).unwrap();
    };
    let erase: Change = |path| {
        fs::write(path, vec![0; fs::metadata(path).unwrap().len() as usize]).unwrap();
    };
    let segment = "journal/00000001.segment";
    let mut cases = vec![(segment, erase)];
    for file in [segment, "journal/newest", "sled/00000001/db"] {
        cases.extend([delete, rename, truncate, replace].map(|change| (file, change)));
    }
    for folder in ["journal", "sled"] {
        cases.extend([delete, rename].map(|change| (folder, change)));
    }
    // All nodes run at once, since each needs up to a second to notice.
    let start = |(name, change): (&'static str, Change)| {
        let folder = Folder::new();
        let member = cluster(&folder, 1, |_| Behaviour::default()).remove(0);
        propose(&member.group, "before").unwrap();
        change(&folder.node(1).join("log").join(name));
        (name, member, folder)
    };
    for (name, member, _folder) in Vec::from_iter(cases.into_iter().map(start)) {
        let failure = failure_of(&member.node);
        assert!(failure.message.contains(&format!("log/{name}")), "{name}: {failure}");
        assert!(failure.message.contains("while the node was running"), "{name}: {failure}");
        propose(&member.group, "after").unwrap_err();
        member.node.close().wait().unwrap_err();
    }
}

#[test]
fn a_node_that_has_lost_its_journal_and_its_checkpoint_does_not_start_with_an_empty_log() {
    let folder = Folder::new();
    let behaviour = |_| Behaviour::default();
    let member = crate::support::cluster_with(&folder, 1, behaviour, |it| it).remove(0);
    propose(&member.group, "acknowledged").unwrap();
    member.node.close().wait().unwrap();
    let journal = folder.node(1).join("log/journal");
    let options = node_options(&folder, 1);
    let assert_refused = |cause| {
        for refused in [StoppedNode::open(&options).err(), Node::open(options.clone()).err()] {
            let refused = refused.expect("the directory is accepted");
            assert!(refused.message.replace('\\', "/").contains(cause), "{refused}");
        }
    };
    fs::remove_dir_all(folder.node(1).join("log/sled")).unwrap();
    fs::remove_dir_all(&journal).unwrap();
    assert_refused("log/journal is missing");
    fs::create_dir(&journal).expect("a refusal has created it");
    fs::write(journal.join("newest"), "").unwrap();
    assert_refused("log/journal has neither a used segment");
}

#[test]
fn a_member_that_has_lost_its_snapshot_directory_keeps_its_vote_by_the_advice_of_the_error() {
    let folder = Folder::new();
    let behaviour = |_| Behaviour::default();
    let mut members = crate::support::cluster_with(&folder, 3, behaviour, keeping_nothing);
    propose_many(&members[2].group, "kept", 5);
    take_snapshot(&members[2].group).unwrap();
    let raft_id = status(&members[2].group).raft_id;
    members.pop().unwrap().node.close().wait().unwrap();
    let snapshots = folder.node(3).join("snapshots");
    fs::remove_dir_all(&snapshots).unwrap();
    let refused = Node::open(node_options(&folder, 3)).expect_err("the node starts");
    assert!(refused.message.contains("copy the file 'identity'"), "{refused}");
    assert!(!refused.message.contains("lost its votes and entries"), "{refused}");

    fs::copy(folder.node(3).join("identity"), snapshots.join("identity")).unwrap();
    // It asks for the state once in each election timeout.
    folder.expect_elections();
    let back = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    propose(&members[0].group, "later").unwrap();
    eventually("the state", || (back.probe.texts().len() == 6).then_some(()));
    assert_eq!(status(&back.group).raft_id, raft_id);
}

fn put_back(folder: &Folder, node_id: u64, copy: &Path) {
    fs::remove_dir_all(folder.node(node_id)).unwrap();
    fs::rename(copy, folder.node(node_id)).unwrap();
}

/// Waits until a node was told that it is rolled back, and checks that it still serves.
fn assert_doubted_but_serving(member: &Member) {
    let says = |problem: &String| problem.contains("has seen more of this data directory");
    eventually("the refusal", || {
        assert!(member.node.status().unwrap().failure.is_none(), "it was stopped");
        member.node.health().unwrap().messages().into_iter().find(says)
    });
    propose(&member.group, "still serving").unwrap();
}

#[test]
fn a_stranger_that_has_met_a_copy_cannot_stop_the_original() {
    let folder = Folder::with_key();
    cluster(&folder, 1, |_| Behaviour::default()).remove(0).node.close().wait().unwrap();
    let original = folder.node(1).with_extension("original");
    copy(&folder.node(1), &original);
    let nodes = [1, 4].map(|node_id| Node::open(node_options(&folder, node_id)).unwrap());
    // Only node 4 starts this group, which makes it dial node 1.
    let options = GroupOptions { group_id: 2, ..group_options(&members_of(&nodes)) };
    let stranger = start(nodes[1].clone(), options, Behaviour::default());
    eventually("a handshake", || stranger.node.status().ok().filter(|s| s.connected_peers == 1));
    nodes[0].close().wait().unwrap();
    put_back(&folder, 1, &original);
    assert_doubted_but_serving(&reopen(&folder, 1, waiting(), Behaviour::default()));
}

#[test]
fn a_node_whose_directory_is_replaced_by_a_copy_while_it_runs_stops_acknowledging() {
    // The node uses these files to detect a copy of the data directory or of the log.
    for name in ["lock", "log/identity"] {
        let folder = Folder::new();
        let member = cluster(&folder, 1, |_| Behaviour::default()).remove(0);
        let file = folder.node(1).join(name);
        fs::copy(&file, file.with_extension("copy")).unwrap();
        fs::rename(file.with_extension("copy"), file).unwrap();
        assert!(failure_of(&member.node).message.contains("while the node was running"));
    }
}
