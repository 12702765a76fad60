//! `raftctl backup --all`, and `raftctl backups` through a running node.

use std::sync::Arc;

use libraft::DirectoryStorage;
use serde_json::Value;

use crate::cluster::Cluster;

fn with_archive(name: &str) -> Cluster {
    let mut cluster = Cluster::new(name);
    let archive = DirectoryStorage::at(cluster.directory(6)).expect("the path is valid");
    cluster.backup_to = Some(Arc::new(archive));
    cluster
}

fn group_ids(backups: &Value) -> Vec<u64> {
    let backups = backups.as_array().into_iter().flatten();
    backups.filter_map(|backup| backup["group_id"].as_u64()).collect()
}

#[test]
fn all_groups_of_a_catalog_are_backed_up_from_a_node_that_runs_none_of_them() {
    let mut cluster = Cluster::start_catalog(with_archive("backup-catalog"), 3);
    for (group_id, node_id) in [(10, 2), (11, 3)] {
        cluster.raftctl(1, &format!("create {group_id} {node_id} --data tenant-{group_id}"));
        cluster.write(node_id, group_id, "kept");
    }
    let made = cluster.json(1, "backup --all");
    assert_eq!(group_ids(&made["backups"]), [10, 11]);
    assert_eq!(made["backups"][1]["data"], "tenant-11");
    let name = made["backups"][0]["name"].as_str().expect("it has a name");
    assert!(cluster.raftctl(1, "backups list").contains(name));
    assert!(cluster.raftctl(1, "backups verify").contains("every backup can be restored"));
    assert!(cluster.refused(1, "backup").contains("a catalog needs no backup"));

    cluster.close(3);
    let output = cluster.until(1, "backup --all", "1 of 2 groups were not backed up");
    assert!(output.contains("the state of group 10") && output.contains("group 11 has failed"));
    cluster.raftctl(1, "backups remove 11 --yes --force");
    assert!(group_ids(&cluster.json(1, "backups list")).iter().all(|id| *id == 10));
}

#[test]
fn without_a_catalog_a_node_backs_up_its_own_groups_and_names_the_others() {
    let mut cluster = with_archive("backup-plain");
    for node_id in 1..=3 {
        cluster.open(node_id);
    }
    for (group_id, members) in [(7, &[1, 2][..]), (8, &[2, 3]), (9, &[3])] {
        for node_id in members.iter() {
            cluster.start_group(*node_id, group_id, members);
        }
        for node_id in members.iter() {
            cluster.write(*node_id, group_id, "kept");
        }
    }
    let output = cluster.refused(2, "backup --all");
    assert!(output.contains("the state of group 8"), "{output}");
    assert!(output.contains("1 of 3 groups were not backed up: 9"), "{output}");
    // Node 3 shares no group with node 1.
    assert!(cluster.refused(1, "backup --all").contains("node 3 has not named its groups"));
    let output = cluster.refused(2, &format!("backup --all {}", cluster.directory(5).display()));
    assert!(
        output.contains("the state of group 7") && output.contains("1 of 3 groups"),
        "{output}"
    );
}

#[test]
fn a_node_that_is_down_fails_the_backup_of_all_groups() {
    let mut cluster = with_archive("backup-silent");
    for node_id in 1..=3 {
        cluster.open(node_id);
    }
    for node_id in 1..=3 {
        cluster.start_group(node_id, 7, &[1, 2, 3]);
    }
    cluster.write(1, 7, "kept");
    cluster.close(3);
    cluster.until(1, "backup --all", "1 groups are backed up, but none that only the nodes 3 run");
}
