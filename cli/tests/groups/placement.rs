//! The catalog chooses the nodes of a group, evens them out, and retires one.

use std::time::Duration;

use libraft::catalog::GroupSpec;
use serde_json::json;

use crate::cluster::{CATALOG, Cluster, eventually};

/// How many replicas each of the nodes 1 to 5 has.
fn counts(cluster: &Cluster) -> [usize; 5] {
    let groups = cluster.catalog(1).list_groups().wait().expect("the catalog answers");
    let nodes = Vec::from_iter(groups.iter().flat_map(|it| it.members.iter().chain(&it.leaving)));
    [1, 2, 3, 4, 5].map(|node_id| nodes.iter().filter(|it| ***it == node_id).count())
}

fn until_away(cluster: &Cluster, node_id: u64) {
    let is_away =
        |line: &str| line.trim().starts_with(&node_id.to_string()) && line.contains("away");
    eventually(|| match cluster.run(1, "rebalance").1 {
        table if table.lines().any(is_away) => Ok(()),
        table => Err(table),
    });
}

#[test]
fn groups_that_are_created_at_once_spread_over_the_nodes_that_run() {
    let mut cluster = Cluster::with_catalog("chosen", 5);
    cluster.close(5);
    until_away(&cluster, 5);
    let create = |id| cluster.catalog(1).create_group(GroupSpec::new(id, [])).submit().unwrap();
    for creation in Vec::from_iter((10..22).map(create)) {
        assert_eq!(creation.wait().unwrap().members.len(), 3);
    }
    assert_eq!(counts(&cluster), [9, 9, 9, 9, 0]);
    assert_eq!(cluster.raftctl(1, "create 7 --voters 1"), "group 7 has the voters 1\n");
    assert_eq!(cluster.raftctl(1, "create 8"), "group 8 has the voters 2, 3, 4\n");
    assert!(cluster.refused(1, "create 8").contains("exists already"));
    assert!(cluster.refused(1, "create 9 --voters 6").contains("only 5 nodes"));
    assert!(cluster.refused(1, "create 9 --voters 0").contains("must be 1 to 15"));
}

#[test]
fn new_nodes_get_their_share_with_the_fewest_moves() {
    let cluster = Cluster::with_catalog("rebalance", 5);
    for group_id in 10..15 {
        cluster.raftctl(1, &format!("create {group_id} 1 2 3"));
        cluster.write(1, group_id, &format!("room {group_id}"));
    }
    assert_eq!(cluster.json(4, "rebalance")["moved"], 6);
    assert_eq!(counts(&cluster), [3; 5]);
    for group in cluster.catalog(1).list_groups().wait().unwrap() {
        let read = cluster.read(group.members[2], group.group_id);
        assert_eq!(read, format!("room {}", group.group_id));
    }
    assert_eq!(cluster.json(4, "rebalance")["moved"], 0);
}

#[test]
fn a_voter_retires_at_its_own_command_and_a_learner_gets_its_vote() {
    let cluster = Cluster::with_catalog("retire", 4);
    for group_id in 10..14 {
        cluster.raftctl(1, &format!("create {group_id}"));
    }
    let said = cluster.raftctl(3, "retire 3");
    assert!(said.contains("[3/3] group ") && said.contains("node 4 votes"), "{said}");
    assert_eq!(counts(&cluster), [4, 4, 0, 4, 0]);
    assert_eq!(cluster.deleted_on(3).len(), 3);
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 2, 4], vec![]));
    assert_eq!(cluster.json(1, "retire 3"), json!({ "moved": 0 }));
}

#[test]
fn a_group_that_cannot_leave_a_retiring_node_stops_no_other_and_no_new_group_arrives() {
    let cluster = Cluster::with_catalog("stranded", 4);
    cluster.raftctl(1, "create 7 1 2 3 4");
    cluster.raftctl(1, "create 8 4");
    let refused = cluster.refused(1, "retire 4 --concurrency 1");
    assert!(refused.contains("group 7: no available node can take"), "{refused}");
    assert_eq!(counts(&cluster), [2, 1, 1, 1, 0]);
    assert_eq!(cluster.json(2, "create 9")["members"], json!([1, 2, 3]));
    cluster.raftctl(1, "retire 4 --cancel");
    assert_eq!(cluster.json(2, "create 10 --voters 1")["members"], json!([4]));
    cluster.raftctl(1, "set-members 7 1 2 3");
    assert_eq!(cluster.json(1, "retire 4"), json!({ "moved": 1 }));
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 2, 3], vec![]));
}

#[test]
fn the_retirement_of_a_lost_node_is_finished_by_repeating_it() {
    let mut cluster = Cluster::with_catalog("repeated", 4);
    cluster.close(2);
    cluster.open_with_catalog_timeout(2, Duration::from_secs(2));
    cluster.raftctl(1, "create 7 1 2 4");
    cluster.write(1, 7, "hello");
    cluster.lose(4);
    cluster.break_start(Some(3));
    cluster.until(2, "retire 4", "the groups 7 have not moved");
    cluster.break_start(None);
    cluster.until(1, "retire 4", "node 4 has no replica, and is not in the catalog");
    assert_eq!(counts(&cluster), [1, 1, 1, 0, 0]);
    assert_eq!(cluster.read(3, 7), "hello");
}

#[test]
fn each_group_gets_one_voter_in_each_zone_and_health_names_those_that_do_not() {
    let mut cluster = Cluster::new("zones");
    cluster.zones = (1..).zip(["a", "a", "b", "b", "c"].map(String::from)).collect();
    let cluster = Cluster::start_catalog(cluster, 5);
    eventually(|| match cluster.run(1, "rebalance").1 {
        table if table.matches("available").count() == 5 => Ok(()),
        table => Err(table),
    });
    let zones = |group_id| {
        let voters = cluster.members(5, group_id).0;
        let mut zones = Vec::from_iter(voters.iter().map(|node| cluster.zones[node].as_str()));
        zones.sort_unstable();
        zones.concat()
    };
    cluster.raftctl(1, "create 10");
    cluster.raftctl(1, "create 11 1 2 5");
    cluster.until(3, "health", "in a: group 11");
    assert_eq!(cluster.json(4, "rebalance")["moved"], 1);
    cluster.until_healthy(3);
    cluster.raftctl(1, "retire 4");
    for group_id in [10, 11] {
        eventually(|| {
            Some(zones(group_id)).filter(|it| it == "abc").ok_or_else(|| zones(group_id))
        });
    }
}
