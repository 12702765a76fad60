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
    cluster.raftctl(1, "backups remove 11 --yes");
    assert!(group_ids(&cluster.json(1, "backups list")).iter().all(|id| *id == 10));
}

#[test]
fn without_a_catalog_the_groups_of_other_nodes_are_found_through_their_members() {
    let mut cluster = with_archive("backup-plain");
    (1..=3).for_each(|node_id| cluster.open(node_id));
    for (group_id, members) in [(7, &[1, 2][..]), (8, &[2, 3]), (9, &[3])] {
        members.iter().for_each(|node_id| drop(cluster.start_group(*node_id, group_id, members)));
        members.iter().for_each(|node_id| drop(cluster.write(*node_id, group_id, "kept")));
    }
    assert_eq!(group_ids(&cluster.json(2, "backup --all")["backups"]), [7, 8, 9]);
    // Node 3 shares no group with node 1.
    assert!(cluster.refused(1, "backup --all").contains("none that only the nodes 3 run"));
    let output = cluster.refused(2, &format!("backup --all {}", cluster.directory(5).display()));
    assert!(
        output.contains("the state of group 7") && output.contains("1 of 3 groups"),
        "{output}"
    );
}
