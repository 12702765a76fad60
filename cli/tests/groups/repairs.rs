//! The repairs with a catalog that `docs/operations.md` describes.

use std::sync::{Arc, RwLock};
use std::time::Duration;

use libraft::{DirectoryStorage, Result, Storage};
use libraft_rig::{poll, TIMEOUT};
use serde_json::json;

use crate::cluster::{eventually, Cluster, CATALOG, PENDING_COUNT_MAX};

#[test]
fn a_group_of_the_catalog_that_lost_its_majority_is_recovered_and_gets_its_members_back() {
    let mut cluster = Cluster::with_catalog("majority", 5);
    cluster.raftctl(1, "create 7 1 2 3 4 5");
    cluster.write(1, 7, "hello");
    [3, 4].into_iter().for_each(|node_id| cluster.lose(node_id));
    [5, 1].into_iter().for_each(|node_id| cluster.close(node_id));

    let said = cluster.raftctl(1, "recover --group 7 --yes");
    assert!(said.contains("`raftctl adopt 7`"), "{said}");
    cluster.open_with_catalog_timeout(1, Duration::from_secs(2));
    cluster.assert_awaits_adoption(1, 7);
    cluster.until(1, "health", "#unadopted");
    cluster.until(2, "adopt 7 --yes", "this replica does not await an adoption");
    cluster.until(1, "adopt 7", "nothing was changed");
    assert_eq!(cluster.json(1, "groups")["groups"][0]["members"], json!([1, 2, 3, 4, 5]));
    for _ in 0..2 {
        cluster.until(1, "adopt 7 --yes", "group 7 has the voters 1\n");
    }
    assert_eq!(cluster.read(1, 7), "hello");
    // Node 2 has survived with a replica of the old formation, and node 5 returns with one.
    cluster.until_deleted(2, &[7]);
    (3..=5).for_each(|node_id| cluster.open_with_catalog(node_id));
    (3..=5).for_each(|node_id| cluster.until_deleted(node_id, &[7]));
    (1..=5).for_each(|node_id| cluster.until_healthy(node_id));

    cluster.raftctl(2, "set-members 7 1 2 3 4 5");
    for node_id in 1..=5 {
        assert_eq!(cluster.read(node_id, 7), "hello");
        cluster.until_healthy(node_id);
    }
    let said = cluster.refused(1, "adopt 7 --yes");
    assert!(said.contains("nothing was changed: the replica of group 7 on node 1"), "{said}");
    assert_eq!(cluster.deleted_on(1), [0; 0]);
}

/// Reads of blocks wait while it is locked for writing.
struct Stalling(DirectoryStorage, RwLock<()>);

impl Storage for Stalling {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.0.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        drop(name.contains("/blocks/").then(|| self.1.read()));
        self.0.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.0.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.0.list(prefix)
    }
}

#[test]
fn an_adopted_group_serves_after_a_slow_restart_without_a_majority_of_the_catalog() {
    let mut cluster = Cluster::with_catalog("adopted-and-replayed", 3);
    let storage = DirectoryStorage::at(cluster.directory(6)).unwrap();
    let storage = Arc::new(Stalling(storage, RwLock::default()));
    cluster.snapshot_storage = Some(storage.clone());
    cluster.open_with_catalog(4);
    cluster.raftctl(1, &format!("add 4 {} --learner --group {CATALOG}", cluster.address(4)));
    cluster.raftctl(4, "create 7 4");
    cluster.raftctl(4, &format!("snapshot --group {CATALOG}"));
    cluster.close(4);
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    let latest = cluster.write(4, 7, "latest");
    (1..=4).for_each(|node_id| cluster.close(node_id));

    // The node stops waiting for the catalog before that has restored its snapshot.
    let stall = storage.1.write();
    cluster.open_with_catalog_timeout(4, Duration::from_secs(1));
    cluster.refused(4, "groups");
    cluster.refused(4, "groups");
    drop(stall);
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn the_recovery_of_a_removed_replica_is_refused_before_anything_is_announced() {
    let mut cluster = Cluster::new("removed");
    for node_id in [1, 2] {
        cluster.open(node_id);
        cluster.start_group(node_id, 7, &[1, 2]);
    }
    cluster.write(1, 7, "hello");
    cluster.until(1, "transfer 2", "node 2 ");
    cluster.raftctl(2, "remove 2");
    cluster.close(2);
    let said = cluster.refused(2, "recover --yes");
    assert!(said.starts_with("raftctl: this node was removed from the group"), "{said}");
}

/// Group 7 has moved to node 3 while node 4 was closed. Also returns the group's latest value.
fn moved_while_down(name: &str) -> (Cluster, String) {
    let mut cluster = Cluster::with_catalog(name, 4);
    cluster.raftctl(1, "create 7 2 3 4");
    cluster.write(4, 7, "outdated");
    cluster.close(4);
    cluster.raftctl(1, "set-members 7 3");
    let latest = cluster.write(3, 7, "latest");
    (cluster, latest)
}

#[test]
fn a_recovered_replica_that_was_moved_away_is_kept_and_does_not_displace_its_group() {
    let (mut cluster, latest) = moved_while_down("recovered-away");

    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "health", "group 7 was recovered, but the catalog has moved it off");
    cluster.until(4, "move 7 3 4", "has not settled yet: on this node, group 7 was recovered");
    cluster.until(4, "adopt 7 --yes", "the catalog runs no replica here");
    assert_eq!(cluster.read(3, 7), latest);

    cluster.start_group(4, 7, &[]);
    assert_eq!((cluster.read(4, 7), cluster.deleted_on(4)), ("outdated".into(), vec![]));
}

#[test]
fn a_deletion_keeps_a_recovered_replica_on_a_node_that_it_does_not_name() {
    let (mut cluster, _) = moved_while_down("deleted-elsewhere");
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.raftctl(1, "delete-group 7 --yes");

    cluster.open_with_catalog(4);
    cluster.until(4, "health", "Its data is kept");
    cluster.start_group(4, 7, &[]);
    assert_eq!((cluster.read(4, 7), cluster.deleted_on(4)), ("outdated".into(), vec![]));
}

#[test]
fn a_replica_that_was_not_adopted_is_kept_although_it_has_got_another_member() {
    let mut cluster = Cluster::with_catalog("recovered-and-grown", 5);
    cluster.raftctl(1, "create 7 4 5");
    cluster.write(4, 7, "common");
    cluster.read(5, 7);
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    // The second recovery gives the adoption a higher position than anything on node 4.
    for node_id in [4, 5, 5] {
        cluster.raftctl(node_id, "recover --group 7 --yes");
    }
    cluster.open_with_catalog_timeout(5, Duration::from_secs(2));
    cluster.until(5, "adopt 7 --yes", "group 7 has the voters 5\n");
    cluster.open(4);
    [3, 4].into_iter().for_each(|node_id| drop(cluster.start_group(node_id, 7, &[])));
    cluster.write(4, 7, "only on 4");
    cluster.raftctl(4, &format!("add 3 {} --learner --group 7", cluster.address(3)));
    cluster.close(4);

    cluster.open_with_catalog(4);
    cluster.until(4, "health", "Its data is kept");
    cluster.start_group(4, 7, &[]);
    assert_eq!((cluster.read(4, 7), cluster.deleted_on(4)), ("only on 4".into(), vec![]));
}

#[test]
fn a_move_deletes_an_adopted_replica_on_a_node_that_was_down_until_after_the_deletion() {
    let mut cluster = Cluster::with_catalog("adopted-and-moved", 4);
    cluster.raftctl(1, "create 7 4");
    cluster.close(4);
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    cluster.raftctl(1, "set-members 7 2 3 4");
    cluster.close(4);
    cluster.raftctl(1, "set-members 7 2 3");
    cluster.raftctl(1, "delete-group 7 --yes");

    cluster.open_with_catalog(4);
    cluster.until_deleted(4, &[7]);
    cluster.until_healthy(4);
}

/// Its second recovery has a higher position than the move, as if it had joined again.
#[test]
fn an_outdated_replica_that_was_recovered_twice_does_not_pass_for_a_later_one() {
    let (mut cluster, latest) = moved_while_down("recovered-again");
    let evicted = cluster.json(1, "groups --evicted --node 4");
    assert_eq!(evicted["evicted"][0]["group_id"], 7, "{evicted}");

    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open(4);
    cluster.start_group(4, 7, &[]);
    assert_eq!(cluster.read(4, 7), "outdated");
    cluster.close(4);
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "health", "group 7 was recovered, but the catalog has moved it off");
    cluster.until(4, "adopt 7 --yes", "the catalog runs no replica here");
    assert_eq!((cluster.read(3, 7), cluster.deleted_on(4)), (latest, vec![]));

    cluster.close(4);
    cluster.raftctl(4, "forget-group 7 --force");
    cluster.open_with_catalog(4);
    cluster.until(1, "groups --evicted", "no replica waits to be deleted");
}

#[test]
fn a_replica_that_was_recovered_by_mistake_does_not_carry_out_a_pending_move() {
    let mut cluster = Cluster::with_catalog("recovered-leaving", 6);
    cluster.raftctl(1, "create 7 3 4 5");
    cluster.write(4, 7, "outdated");
    [4, 6].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.refused(1, "set-members 7 6");
    let latest = cluster.write(5, 7, "latest");
    [3, 5].into_iter().for_each(|node_id| cluster.close(node_id));

    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog(4);
    cluster.open_with_catalog_timeout(6, Duration::from_secs(2));
    cluster.until(4, "health", "group 7: the replica was recovered");
    cluster.until(6, "move 7 4 6", "has not settled yet");

    cluster.close(4);
    [3, 5].into_iter().for_each(|node_id| cluster.open_with_catalog(node_id));
    cluster.until_deleted(5, &[7]);
    assert_eq!(cluster.read(6, 7), latest);
}

#[test]
fn a_replica_that_was_recovered_beside_a_majority_is_not_adopted() {
    let mut cluster = Cluster::with_catalog("recovered-late", 5);
    cluster.raftctl(1, "create 7 2 3 4");
    cluster.write(4, 7, "outdated");
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.open_with_catalog_timeout(5, Duration::from_secs(2));
    cluster.until(5, "set-members 7 4", "has not settled yet");
    let latest = cluster.write(3, 7, "latest");

    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog(4);
    cluster.until(4, "health", "group 7: the replica was recovered");
    cluster.until(4, "groups", "unsettled");
    cluster.refused(5, "set-members 7 4");
    let said = cluster.refused(4, "adopt 7 --yes");
    assert!(said.contains("its other replicas may be a majority"), "{said}");
    assert_eq!((cluster.read(3, 7), cluster.deleted_on(3)), (latest, vec![]));
}

#[test]
fn a_majority_that_has_returned_and_stopped_for_a_recovery_prevents_its_adoption() {
    let mut cluster = Cluster::with_catalog("returned", 6);
    cluster.raftctl(1, "create 7 4 5 6");
    cluster.write(4, 7, "outdated");
    cluster.close(4);
    let latest = cluster.write(5, 7, "latest");
    [5, 6].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog(4);
    for node_id in [5, 6] {
        cluster.open_with_catalog(node_id);
        cluster.until(node_id, "health", "recovered without this member");
    }
    // Neither a replica that cannot start nor a move that cannot begin changes the majority.
    cluster.close(6);
    cluster.break_start(Some(6));
    cluster.open_with_catalog_timeout(6, Duration::from_secs(2));
    cluster.until(6, "move 7 5 1", "has not settled yet");
    let said = cluster.refused(4, "adopt 7 --yes");
    assert!(said.contains("its other replicas may be a majority"), "{said}");

    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(4, "forget-group 7 --force");
    cluster.raftctl(5, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(5, Duration::from_secs(2));
    cluster.until(5, "adopt 7 --yes", "group 7 has the voters 5\n");
    assert_eq!(cluster.read(5, 7), latest);
}

#[test]
fn of_two_recovered_replicas_one_is_adopted_and_the_other_is_kept() {
    let mut cluster = Cluster::with_catalog("recovered-twice", 5);
    cluster.raftctl(1, "create 7 4 5");
    cluster.write(4, 7, "common");
    cluster.read(5, 7);
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    for node_id in [4, 5] {
        cluster.raftctl(node_id, "recover --group 7 --yes");
        cluster.open_with_catalog_timeout(node_id, Duration::from_secs(2));
        cluster.until(node_id, "health", "#unadopted");
    }
    [4, 5].into_iter().for_each(|node_id| cluster.assert_awaits_adoption(node_id, 7));
    cluster.close(4);
    cluster.open_with_catalog(4);
    let said = cluster.refused(4, "adopt 7 --yes");
    assert!(said.contains("have just had a leader"), "{said}");

    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    let latest = cluster.write(4, 7, "latest");
    cluster.open_with_catalog_timeout(5, Duration::from_secs(2));
    cluster.refused(5, "adopt 7 --yes");
    cluster.until(5, "health", "Its data is kept");
    cluster.raftctl(1, "set-members 7 1 2 3");
    assert_eq!((cluster.read(1, 7), cluster.deleted_on(5)), (latest, vec![]));
}

#[test]
fn a_directory_that_returns_after_an_adoption_does_not_serve_its_old_replica() {
    let mut cluster = Cluster::with_catalog("superseded", 5);
    cluster.raftctl(1, "create 7 4 5");
    cluster.write(4, 7, "common");
    cluster.read(5, 7);
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    let volume = cluster.directory(6);
    std::fs::rename(cluster.directory(5), &volume).unwrap();
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    let latest = cluster.write(4, 7, "latest");
    // An empty directory carries out the eviction.
    cluster.open_with_catalog(5);
    cluster.until_deleted(5, &[7]);
    cluster.raftctl(1, "set-members 7 1 2 5");

    cluster.lose(5);
    std::fs::rename(&volume, cluster.directory(5)).unwrap();
    cluster.open_with_catalog(5);
    cluster.until(5, "health", "a recovered replica was adopted in the place of");
    assert!(cluster.node(5).group(7).is_none());
    cluster.close(5);
    cluster.raftctl(5, "forget-group 7 --force");
    cluster.open_with_catalog(5);
    assert_eq!(cluster.read(5, 7), latest);
}

#[test]
fn a_recovered_catalog_that_lacks_its_latest_decisions_loses_no_group() {
    let mut cluster = Cluster::with_catalog("catalog-lost", 5);
    cluster.raftctl(4, "create 7 4 5");
    cluster.write(4, 7, "known");
    [9, 10].iter().for_each(|id| drop(cluster.raftctl(4, &format!("create {id} 4"))));
    cluster.write(4, 9, "moved");
    cluster.raftctl(1, "groups");
    cluster.close(1);
    cluster.until(4, "groups", "settled");
    cluster.raftctl(4, "create 8 4 5");
    cluster.write(4, 8, "unknown");
    cluster.raftctl(4, "move 9 4 5");
    cluster.raftctl(4, "delete-group 10 --yes");
    cluster.until_deleted(4, &[9, 10]);
    [2, 3].into_iter().for_each(|node_id| cluster.lose(node_id));

    // Without a majority of the catalog, a node still restarts the groups that it holds.
    cluster.close(4);
    cluster.open_with_catalog(4);
    assert_eq!([cluster.read(4, 7), cluster.read(4, 8)], ["known", "unknown"]);

    // Node 1 lacks three decisions. The log of node 4 would be the better choice.
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(1, &format!("recover --group {CATALOG} --yes"));
    cluster.open_with_catalog(1);
    cluster.until_healthy(1);
    for node_id in [4, 5] {
        cluster.raftctl(node_id, &format!("forget-group {CATALOG} --force"));
        cluster.open_with_catalog(node_id);
        cluster
            .raftctl(1, &format!("add {node_id} {} --group {CATALOG}", cluster.address(node_id)));
    }
    assert_eq!(cluster.read(4, 7), "known");
    assert_eq!(cluster.json(4, "groups")["groups"].as_array().map(Vec::len), Some(3));
    cluster.until(4, "health", "this node was a voter when it last ran, but the catalog");

    [4, 5].into_iter().for_each(|node_id| drop(cluster.start_group(node_id, 8, &[])));
    assert_eq!(cluster.read(4, 8), "unknown");
    cluster.raftctl(4, "set-members 9 5");
    assert_eq!(cluster.read(5, 9), "moved");
    cluster.raftctl(4, "delete-group 10 --yes");
    [1, 4, 5].into_iter().for_each(|node_id| cluster.until_healthy(node_id));
    assert_eq!((cluster.deleted_on(4), cluster.deleted_on(5)), (vec![9, 10], vec![]));
}

/// Closes the `running` nodes, and recovers the catalog on node 1, which was closed earlier.
fn recover_the_catalog_on_node_1(cluster: &mut Cluster, running: &[u64]) {
    running.iter().for_each(|node_id| cluster.close(*node_id));
    cluster.raftctl(1, &format!("recover --group {CATALOG} --yes"));
    cluster.open_with_catalog(1);
}

fn add_to_the_recovered_catalog(cluster: &mut Cluster, nodes: &[u64]) {
    for &node_id in nodes {
        cluster.raftctl(node_id, &format!("forget-group {CATALOG} --force"));
        cluster.open_with_catalog_timeout(node_id, Duration::from_secs(3));
        let address = cluster.address(node_id);
        cluster.until(
            1,
            &format!("add {node_id} {address} --learner --group {CATALOG}"),
            "learner",
        );
    }
}

/// Creates group 7 on these nodes, which is the last decision that node 1 learns.
fn close_node_1_after_a_creation(name: &str, members: &str) -> Cluster {
    let mut cluster = Cluster::with_catalog(name, 5);
    cluster.raftctl(2, &format!("create 7 {members}"));
    cluster.write(2, 7, "old");
    cluster.until(1, "groups", " settled");
    cluster.close(1);
    cluster.until(2, "groups", " settled");
    cluster
}

#[test]
fn a_majority_that_a_recovered_catalog_does_not_list_prevents_an_adoption() {
    let mut cluster = close_node_1_after_a_creation("unlisted", "2");
    cluster.raftctl(2, "set-members 7 2 4 5");
    cluster.close(2);
    let latest = cluster.write(4, 7, "latest");
    cluster.raftctl(2, "recover --group 7 --yes");
    recover_the_catalog_on_node_1(&mut cluster, &[3, 4, 5]);
    add_to_the_recovered_catalog(&mut cluster, &[2, 4, 5]);
    [4, 5].iter().for_each(|id| {
        drop(cluster.until(*id, "health", "which the catalog lists on other nodes"))
    });

    let said = cluster.refused(2, "adopt 7 --yes");
    assert!(said.contains("its other replicas may be a majority"), "{said}");
    cluster.close(2);
    cluster.raftctl(2, "forget-group 7 --force");
    cluster.open_with_catalog(2);
    cluster.raftctl(1, "set-members 7 4 5");
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn health_tells_an_adoption_that_the_catalog_has_lost_from_a_move() {
    let mut cluster = close_node_1_after_a_creation("lost-adoption", "2");
    cluster.raftctl(2, "set-members 7 2 4");
    cluster.close(4);
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    let latest = cluster.write(4, 7, "latest");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4, 5]);
    add_to_the_recovered_catalog(&mut cluster, &[2, 4]);

    let said = cluster.until(4, "health", "the catalog has no record of its adoption");
    assert!(!said.contains("forget-group"), "{said}");
    cluster.until(4, "set-members 7 4", "has not settled yet");
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn a_former_member_does_not_revive_its_data_once_a_lost_adoption_was_repeated() {
    let mut cluster = close_node_1_after_a_creation("adopted-again", "2 4");
    cluster.raftctl(2, "set-members 7 2 5");
    cluster.until_deleted(4, &[7]);
    [2, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(2, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(2, Duration::from_secs(2));
    cluster.until(2, "adopt 7 --yes", "group 7 has the voters 2\n");
    cluster.raftctl(3, "set-members 7 2 4");
    let latest = cluster.write(4, 7, "latest");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4]);
    add_to_the_recovered_catalog(&mut cluster, &[2, 4]);

    // The catalog lists the right members, but has the formation that node 5 still holds.
    cluster.until(4, "health", "#unadopted");
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 2, 4\n");
    [2, 4].into_iter().for_each(|node_id| cluster.until_healthy(node_id));
    add_to_the_recovered_catalog(&mut cluster, &[5]);
    cluster.until(5, "health", "a recovered replica was adopted in the place of the one");
    cluster.refused(2, "set-members 7 2 4 5 --timeout 2");
    cluster.until(5, "groups", "2, 4, 5");
    assert!(cluster.node(5).group(7).is_none());
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn a_move_to_a_replica_whose_adoption_was_lost_does_not_split_the_group() {
    let mut cluster = close_node_1_after_a_creation("lost-and-moved", "2 5");
    cluster.raftctl(2, "set-members 7 4 5");
    [4, 5].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4]);
    cluster.raftctl(5, "recover --group 7 --yes");
    for node_id in [4, 5] {
        let held = &cluster.json(node_id, "inspect")["groups"][1];
        let table = cluster.raftctl(node_id, "inspect");
        assert!(table.contains(held["formation"].as_str().unwrap()), "{table}");
    }
    add_to_the_recovered_catalog(&mut cluster, &[5]);
    cluster.until(5, "adopt 7 --yes", "group 7 has the voters 5\n");
    add_to_the_recovered_catalog(&mut cluster, &[4]);

    cluster.refused(4, "set-members 7 4 5 --timeout 2");
    cluster.assert_awaits_adoption(4, 7);
    cluster.close(4);
    cluster.open_with_catalog(4);
    cluster.assert_awaits_adoption(4, 7);
    let latest = cluster.write(5, 7, "latest");

    cluster.close(4);
    cluster.raftctl(4, "forget-group 7 --force");
    cluster.open_with_catalog(4);
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn a_group_whose_creation_was_lost_gets_a_member_that_has_held_an_earlier_generation() {
    let mut cluster = close_node_1_after_a_creation("lost-successor", "2 4");
    cluster.raftctl(2, "delete-group 7 --yes");
    cluster.raftctl(2, "create 7 5");
    let latest = cluster.write(5, 7, "latest");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4, 5]);
    cluster.raftctl(1, "delete-group 7 --yes");
    add_to_the_recovered_catalog(&mut cluster, &[4, 5]);
    cluster.until(1, "groups --evicted --node 4", "no replica waits to be deleted");

    [4, 5].into_iter().for_each(|node_id| drop(cluster.start_group(node_id, 7, &[])));
    cluster.until(4, "health", "a catalog has deleted its replica of generation");
    cluster.until(5, &format!("add 4 {} --group 7", cluster.address(4)), "node 4 is a voter");
    assert_eq!(cluster.read(4, 7), latest);
}

#[test]
fn calls_that_wait_for_an_adoption_do_not_prevent_it() {
    let mut cluster = Cluster::with_catalog("adopted-under-load", 4);
    cluster.raftctl(1, "create 7 4");
    cluster.close(4);
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.assert_awaits_adoption(4, 7);
    let group = cluster.node(4).group(7).unwrap();
    let entries = vec!["waits"; PENDING_COUNT_MAX];
    let waiting = group.propose_batch(entries).submit().unwrap();
    cluster.raftctl(4, "adopt 7 --yes");
    assert!(waiting.wait().unwrap().iter().all(Result::is_ok));
}

#[test]
fn a_node_that_has_joined_the_former_members_stops_its_replica_at_an_adoption() {
    let mut cluster = Cluster::with_catalog("joined-former", 6);
    cluster.raftctl(2, "create 7 4 5 6");
    cluster.until(1, "groups", " settled");
    [1, 4, 5, 6].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(4, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");
    cluster.raftctl(2, "set-members 7 2 3 4");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4]);

    // Node 3 is emptied, and joins the former members.
    cluster.raftctl(3, "forget-group 7 --force");
    add_to_the_recovered_catalog(&mut cluster, &[3, 5, 6]);
    cluster.raftctl(1, "set-members 7 3 5 6");
    add_to_the_recovered_catalog(&mut cluster, &[2, 4]);
    cluster.refused(2, "set-members 7 2 3 4 --timeout 2");
    cluster.until(2, "health", "#unadopted");
    let said = cluster.refused(2, "adopt 7 --yes");
    assert!(said.contains("its other replicas may be a majority"), "{said}");

    [5, 6].into_iter().for_each(|node_id| cluster.close(node_id));
    // It is refused for twenty election timeouts after the former members have had a leader.
    let adopt =
        || Some(cluster.run(2, "adopt 7 --yes").1).filter(|it| it.contains("adopted already"));
    poll(3 * TIMEOUT, Duration::ZERO, || adopt().ok_or("it is not adopted".to_string())).unwrap();
    cluster.until(3, "health", "a recovered replica was adopted in the place of the one");
    assert!(cluster.node(3).group(7).is_none());
}

#[test]
fn a_repeated_adoption_drops_no_voter_that_the_catalog_does_not_list() {
    let mut cluster = close_node_1_after_a_creation("unlisted-voter", "2 4");
    [2, 4].into_iter().for_each(|node_id| cluster.close(node_id));
    cluster.raftctl(2, "recover --group 7 --yes");
    cluster.open_with_catalog_timeout(2, Duration::from_secs(2));
    cluster.until(2, "adopt 7 --yes", "group 7 has the voters 2\n");
    cluster.raftctl(3, "set-members 7 2 3 5");
    let latest = cluster.write(5, 7, "latest");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 5]);
    add_to_the_recovered_catalog(&mut cluster, &[2, 3, 5]);

    cluster.until(2, "set-members 7 2 3", "has not settled yet");
    cluster.until(2, "adopt 7 --yes", "the catalog does not list its voters [5]");
    cluster.until(2, "set-members 7 2 3 5", "has not settled yet");
    cluster.until(2, "adopt 7 --yes", "group 7 has the voters 2, 3, 5\n");
    assert_eq!(cluster.read(5, 7), latest);
}

/// The node that makes the second recovery has left the group when its adoption is repeated.
#[test]
fn an_adoption_supersedes_the_earlier_recoveries_that_the_catalog_has_lost() {
    let mut cluster = close_node_1_after_a_creation("recovered-often", "2 5");
    let recover = |cluster: &mut Cluster, node_id: u64, next_members: &str| {
        [node_id, 5].into_iter().for_each(|node_id| cluster.close(node_id));
        cluster.raftctl(node_id, "recover --group 7 --yes");
        cluster.open_with_catalog_timeout(node_id, Duration::from_secs(2));
        cluster.until(node_id, "adopt 7 --yes", &format!("group 7 has the voters {node_id}\n"));
        if next_members.contains('5') {
            cluster.open_with_catalog(5);
        }
        cluster.raftctl(3, &format!("set-members 7 {next_members}"));
    };
    recover(&mut cluster, 2, "2 5");
    recover(&mut cluster, 2, "4");
    let latest = cluster.write(4, 7, "latest");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 4]);
    add_to_the_recovered_catalog(&mut cluster, &[4]);
    cluster.until(4, "set-members 7 4", "has not settled yet");
    cluster.until(4, "adopt 7 --yes", "group 7 has the voters 4\n");

    add_to_the_recovered_catalog(&mut cluster, &[5]);
    cluster.until_deleted(5, &[7]);
    cluster.raftctl(1, "set-members 7 4 5");
    assert_eq!(cluster.read(5, 7), latest);
}

#[test]
fn a_removed_replica_fails_the_health_if_a_recovered_catalog_lacks_its_removal() {
    let mut cluster = close_node_1_after_a_creation("lost-removal", "2 4 5");
    cluster.close(4);
    cluster.raftctl(2, "set-members 7 2 5");
    recover_the_catalog_on_node_1(&mut cluster, &[2, 3, 5]);
    add_to_the_recovered_catalog(&mut cluster, &[2, 4, 5]);

    cluster.until(4, "health", "the catalog lists this node, but the group has removed it");
    cluster.raftctl(1, "set-members 7 2 5");
    cluster.until_healthy(4);
}

#[test]
fn a_stale_eviction_spares_a_later_replica_of_a_group_that_was_recovered() {
    for is_recovered_again in [false, true] {
        let mut cluster = Cluster::with_catalog(&format!("stale-{is_recovered_again}"), 3);
        cluster.raftctl(1, "create 7 1");
        cluster.close(1);
        cluster.raftctl(1, "recover --group 7 --yes");
        cluster.open_with_catalog_timeout(1, Duration::from_secs(2));
        cluster.until(1, "adopt 7 --yes", "group 7 has the voters 1\n");
        cluster.refuse_deletions(true);
        cluster.until(3, "set-members 7 2", "group 7 has the voters 2\n");
        cluster.close(3);
        cluster.refuse_deletions(false);
        cluster.until(1, "set-members 7 1", "group 7 has the voters 1\n");
        cluster.write(1, 7, "the only copy");

        [1, 2].into_iter().for_each(|node_id| cluster.close(node_id));
        cluster.raftctl(3, &format!("recover --group {CATALOG} --yes"));
        cluster.raftctl(1, &format!("forget-group {CATALOG} --force"));
        is_recovered_again.then(|| cluster.raftctl(1, "recover --group 7 --yes"));
        cluster.open_with_catalog_timeout(1, Duration::from_secs(2));
        cluster.open_with_catalog(3);
        let add = format!("add 1 {} --learner --group {CATALOG}", cluster.address(1));
        eventually(|| Some(cluster.run(3, &add)).filter(|run| run.0).ok_or("no learner".into()));
        cluster.until(1, "health", "a replica that the catalog has not given it");
        // After a recovery, the group settles only when it is adopted.
        eventually(|| {
            cluster.run(1, "set-members 7 1");
            let members = &cluster.json(3, "groups")["groups"][0]["members"];
            (*members == json!([1])).then_some(()).ok_or(format!("its members are {members}"))
        });
        let last = if is_recovered_again { "adopt 7 --yes" } else { "set-members 7 1" };
        cluster.until(1, last, "group 7 has the voters 1\n");
        assert_eq!(cluster.read(1, 7), "the only copy");
    }
}
