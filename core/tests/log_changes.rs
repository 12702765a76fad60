//! Tests that the log records changes of membership and keys.
//!
//! A process has only one log subscriber, so this is a separate program.

mod support;

use libraft::{Change, Credentials};
use support::log::{lines, write_down};
use support::membership::{add_voter, change_at_leader, waiting};
use support::{Behaviour, Folder, cluster, eventually, reopen};

fn wait_for(text: &str, count: usize) {
    let found = || lines().iter().filter(|line| line.contains(text)).count();
    eventually(&format!("{count} lines with '{text}'"), || (found() >= count).then_some(()));
}

#[test]
fn changes_of_members_and_keys_are_logged_with_node_ids_and_without_secrets() {
    write_down();
    let folder = Folder::with_key();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    // It gets the raft id 4.
    members.push(reopen(&folder, 9, waiting(), Behaviour::default()));
    change_at_leader(&members[..3], &[add_voter(&folder, 9)]);
    wait_for(&format!("node 9 was added as a learner, at {}", folder.address(9)), 3);
    wait_for("node 9 is a voter now", 3);
    wait_for("member=9", 6);
    wait_for("this node was added to the group node=9", 1);
    wait_for("a snapshot was sent group=1 peer=9", 1);
    change_at_leader(&members[..3], &[Change::remove(9)]);
    wait_for("node 9 was removed", 3);

    let key = libraft::generate_cluster_key().unwrap();
    members[3].node.set_credentials(&Credentials::ClusterKey(key.clone())).unwrap();
    wait_for("the cluster keys of this node were replaced node=9", 1);
    assert!(lines().iter().all(|line| !line.contains(&key)));
}
