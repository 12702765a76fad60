//! Tests of groups that sleep. The simulator has their faults.

use std::time::Duration;

use crate::support::{
    Behaviour, Folder, Member, cluster, cluster_with, eventually, freeze, group_options, leader,
    propose, read, reopen, same_texts, status,
};
use libraft::{GroupOptions, Role};

fn wait_until_asleep<'a>(members: impl IntoIterator<Item = &'a Member>) {
    for member in members {
        let sleeps = || (member.node.status().unwrap().sleeping_groups == 1).then_some(());
        eventually("the sleep of an idle group", sleeps);
    }
}

#[test]
fn a_sleeping_group_is_healthy_and_serves_on_each_member_without_an_election() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let term = status(&members[leader(&members)].group).term;
    for member in &members {
        wait_until_asleep(&members);
        assert!(status(&member.group).healthy && status(&member.group).can_stop);
        let written = propose(&member.group, "entry").unwrap();
        wait_until_asleep(&members);
        assert_eq!(read(&member.group).unwrap().index, written.index);
        assert_eq!(written.term, term);
    }
}

#[test]
fn a_group_sleeps_without_a_member_that_is_down_and_updates_it_when_it_returns() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    members.pop().unwrap().node.close().wait().unwrap();
    eventually("a write", || propose(&members[0].group, "missed").ok());
    wait_until_asleep(&members);
    assert!(members.iter().all(|member| !status(&member.group).can_stop));
    let returned = reopen(&folder, 3, group_options(&[]), Behaviour::default());
    same_texts(&returned.probe, &members[0].probe);
    wait_until_asleep(members.iter().chain([&returned]));
}

#[test]
fn a_leader_does_not_count_on_a_follower_that_has_stopped_the_group() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    wait_until_asleep(&members);
    let stopped = members.remove((leader(&members) + 1) % 3);
    stopped.group.stop().wait().unwrap();
    let is_needed = |member: &Member| !status(&member.group).can_stop;
    eventually("the news of the stop", || members.iter().all(is_needed).then_some(()));
}

#[test]
fn sleeping_followers_replace_a_leader_whose_node_falls_silent() {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3, |_| Behaviour::default());
    wait_until_asleep(&members);
    let frozen = members.remove(leader(&members));
    let _thaw = freeze(&frozen.node);
    let leads = |member: &Member| status(&member.group).role == Role::Leader;
    eventually("a new leader", || members.iter().any(leads).then_some(()));
}

#[test]
fn a_sleeping_group_takes_its_snapshot_on_time() {
    let folder = Folder::new();
    let timed = |options| GroupOptions { snapshot_interval_ms: 1_000, ..options };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), timed);
    let index = propose(&members[0].group, "entry").unwrap().index;
    for member in &members {
        eventually("a snapshot", || (status(&member.group).snapshot_index >= index).then_some(()));
    }
}

#[test]
fn the_nodes_of_a_sleeping_group_stop_writing_to_their_disks() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let syncs = |member: &Member| -> u64 {
        let metrics = member.node.metrics().unwrap();
        let name = "libraft_disk_sync_seconds_count{cluster=\"tests\"} ";
        let count = |line: &str| line.strip_prefix(name)?.parse().ok();
        metrics.lines().find_map(count).unwrap()
    };
    let all_syncs = || members.iter().map(syncs).sum::<u64>();
    wait_until_asleep(&members);
    let before = all_syncs();
    std::thread::sleep(Duration::from_secs(5));
    let count = all_syncs() - before;
    assert!(count <= 2 * 3, "{count} syncs: each node only has to seal its log");
}
