//! The procedure of `docs/runbooks/majority-is-lost.md`, on real nodes, with a catalog and without
//! one.

use std::path::PathBuf;

use libraft::{Code, Node, NodeOptions};
use serde_json::json;

use crate::cluster::{CATALOG, Cluster, eventually};

const PAGE: &str = include_str!("../../../docs/runbooks/majority-is-lost.md");

/// A command that the page shows.
fn documented(command: &str) -> &str {
    assert!(PAGE.contains(&format!("raftctl {command}")), "the page lacks `{command}`");
    command
}

/// Runs a command, and redirects its output to a file. Returns that, and what went to stderr.
fn saved(cluster: &Cluster, node_id: u64, words: &str, name: &str) -> (String, String) {
    let output = cluster.output(node_id, words);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{words}: {said}");
    std::fs::write(file(cluster, name), output.stdout).expect("it is written");
    (name.to_string(), said)
}

fn file(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.directory(1).with_file_name(name)
}

/// Steps 3 and 4. Returns the description of the plan.
fn make_plan(cluster: &Cluster, survivors: &[u64], lost: &str, name: &str) -> String {
    let inventory = |node_id: &u64| {
        saved(cluster, *node_id, documented("recover inventory"), &format!("{node_id}.inventory")).0
    };
    let files = Vec::from_iter(survivors.iter().map(inventory)).join(" ");
    saved(cluster, 1, &format!("{} {lost} {files}", documented("recover plan --lost")), name).1
}

/// Steps 3 to 5.
fn recover(cluster: &Cluster, survivors: &[u64], lost: &str) -> String {
    let described = make_plan(cluster, survivors, lost, "recovery.plan");
    for node_id in survivors {
        cluster.raftctl(*node_id, &format!("{} --yes", documented("recover apply recovery.plan")));
    }
    described
}

/// Opens nodes whose program has no catalog, and starts group 7 with the same list every time.
fn start(cluster: &mut Cluster, nodes: &[u64], initial_members: &[u64]) {
    for node_id in nodes {
        cluster.open(*node_id);
        cluster.start_group(*node_id, 7, initial_members);
    }
}

fn close(cluster: &mut Cluster, nodes: &[u64]) {
    for node_id in nodes {
        cluster.close(*node_id);
    }
}

fn lose(cluster: &mut Cluster, nodes: &[u64]) {
    for node_id in nodes {
        cluster.lose(*node_id);
    }
}

fn until_voters(cluster: &Cluster, group_id: u64, voters: &[u64]) {
    for node_id in voters {
        cluster.until_healthy(*node_id);
    }
    eventually(|| match cluster.members(voters[0], group_id) {
        members if members == (voters.to_vec(), Vec::new()) => Ok(()),
        members => Err(format!("group {group_id} has {members:?}")),
    })
}

const FIVE: [u64; 5] = [1, 2, 3, 4, 5];

/// The stopped nodes 1 and 4 survive of five. Only node 4 has the write "later".
fn two_of_five(name: &str) -> Cluster {
    let mut cluster = Cluster::new(name);
    start(&mut cluster, &FIVE, &FIVE);
    cluster.write(1, 7, "earlier");
    cluster.close(1);
    cluster.write(4, 7, "later");
    cluster.close(4);
    cluster.write(2, 7, "lost");
    lose(&mut cluster, &[2, 3, 5]);
    cluster
}

#[test]
fn a_group_continues_from_its_latest_survivor_and_gets_all_its_voters_back() {
    let mut cluster = two_of_five("latest");
    let described = recover(&cluster, &[1, 4], "2,3,5");
    for part in ["From the log of node 4: group 7", "Overwritten", "On node 1: group 7"] {
        assert!(described.contains(part), "{described}");
    }
    start(&mut cluster, &[1, 4], &FIVE);
    assert_eq!([1, 4].map(|node_id| cluster.read(node_id, 7)), ["later"; 2]);
    for node_id in [2, 3, 5] {
        start(&mut cluster, &[node_id], &FIVE);
        assert_eq!(cluster.read(node_id, 7), "later");
    }
    until_voters(&cluster, 7, &FIVE);

    cluster.write(4, 7, "since");
    close(&mut cluster, &FIVE);
    assert!(cluster.raftctl(4, "recover apply recovery.plan").contains("has already applied"));
    start(&mut cluster, &[1, 2, 4], &FIVE);
    assert_eq!(cluster.read(4, 7), "since");
}

#[test]
fn a_plan_that_is_applied_halfway_serves_nothing_and_both_sides_say_why() {
    let mut cluster = two_of_five("halfway");
    make_plan(&cluster, &[1, 4], "2,3,5", "first.plan");
    cluster.raftctl(4, "recover apply first.plan --yes");
    start(&mut cluster, &[1, 4], &FIVE);
    for node_id in [1, 4] {
        cluster.until(node_id, "health", "node 1 has not applied the recovery plan");
        let group = cluster.node(node_id).group(7).expect("it runs");
        assert!(group.status().expect("it runs").leader.is_none());
    }

    // The node that was to continue is lost too, and the other one still has its state.
    cluster.lose(4);
    cluster.close(1);
    recover(&cluster, &[1], "2,3,4,5");
    assert!(cluster.refused(1, "recover apply first.plan --yes").contains("nothing was changed"));
    start(&mut cluster, &[1], &FIVE);
    assert_eq!(cluster.read(1, 7), "earlier");
}

#[test]
fn a_plan_that_does_not_fit_the_directory_changes_nothing() {
    let mut cluster = Cluster::new("misfit");
    start(&mut cluster, &[1, 2, 3], &[1, 2, 3]);
    cluster.write(1, 7, "earlier");
    close(&mut cluster, &[1, 2, 3]);
    let said = cluster.refused(1, "recover --lost 2 --yes");
    assert!(said.contains("node 3") && said.contains("--lost"), "{said}");
    make_plan(&cluster, &[1], "2,3", "old.plan");
    assert!(cluster.refused(1, "recover apply old.plan").ends_with("nothing was changed\n"));
    assert!(cluster.refused(2, "recover apply old.plan --yes").contains("as lost"));

    let mut bytes = std::fs::read(file(&cluster, "old.plan")).expect("it is there");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(file(&cluster, "damaged.plan"), bytes).expect("it is written");
    for name in ["damaged.plan", "1.inventory", "missing.plan"] {
        assert!(cluster.refused(1, &format!("recover apply {name} --yes")).contains(name));
    }
    let foreign = Node::open(NodeOptions::new("billing", 1, cluster.directory(6)));
    foreign.expect("it opens").close().wait().expect("it closes");
    assert!(cluster.refused(6, "recover apply old.plan --yes").contains("not for \"billing\""));

    start(&mut cluster, &[1, 2, 3], &[1, 2, 3]);
    cluster.write(1, 7, "later");
    cluster.close(1);
    let said = cluster.refused(1, "recover apply old.plan --yes");
    assert!(said.contains("has changed since its inventory"), "{said}");
    start(&mut cluster, &[1], &[1, 2, 3]);
    until_voters(&cluster, 7, &[1, 2, 3]);
}

#[test]
fn a_recovery_on_an_emptied_node_is_refused() {
    let mut cluster = Cluster::new("emptied");
    start(&mut cluster, &[1, 2, 3], &[1, 2, 3]);
    cluster.write(2, 7, "kept");
    lose(&mut cluster, &[1, 3]);
    start(&mut cluster, &[1], &[1, 2, 3]);
    cluster.until(1, "health", "problems.md#not_joined");
    close(&mut cluster, &[1, 2]);
    let said = cluster.refused(1, "recover --lost 2,3 --yes");
    assert!(said.contains("nothing to recover"), "{said}");
}

#[test]
fn a_node_does_not_start_until_an_interrupted_recovery_is_finished() {
    // A folder in the place of these files fails the first step, and one of the last.
    for obstacle in ["recoveries.new", "secret"] {
        let mut cluster = Cluster::with_catalog(obstacle, 3);
        cluster.raftctl(1, "create 7 1 2 3");
        cluster.write(1, 7, "hello");
        close(&mut cluster, &[1, 2, 3]);
        let obstacle = cluster.directory(1).join(obstacle);
        let _ = std::fs::remove_file(&obstacle);
        std::fs::create_dir(&obstacle).expect("it is made");
        cluster.refused(1, "recover --lost 2,3 --yes");
        std::fs::remove_dir(&obstacle).expect("it is removed");

        let refusal = Node::open(NodeOptions::new("orders", 1, cluster.directory(1)));
        let refusal = refusal.expect_err("it is half recovered").message;
        assert!(cluster.refused(1, "recover inventory").contains("was interrupted"));
        let advice = refusal.split('`').nth(1).and_then(|it| it.strip_prefix("raftctl "));
        cluster.raftctl(1, &format!("{} --yes", advice.expect("it names a command")));
        cluster.open_with_catalog(1);
        assert_eq!(cluster.read(1, 7), "hello");
    }
}

#[test]
fn lost_nodes_that_return_stop_and_keep_their_data() {
    let mut cluster = Cluster::new("return");
    start(&mut cluster, &[1, 2, 3], &[1, 2, 3]);
    cluster.write(1, 7, "earlier");
    cluster.close(1);
    cluster.write(2, 7, "only on the lost");
    close(&mut cluster, &[2, 3]);
    cluster.raftctl(1, &format!("{} --yes", documented("recover --lost 2,3")));
    start(&mut cluster, &[1], &[1, 2, 3]);
    assert_eq!(cluster.read(1, 7), "earlier");

    for node_id in [2, 3] {
        cluster.open(node_id);
        // The node may have stopped already.
        let _ = cluster.try_start_group(node_id, 7, &[1, 2, 3]);
        cluster.until(node_id, "health", "node 1 reported that a recovery has named it as lost");
        cluster.close_failed(node_id);
        let refusal = Node::open(NodeOptions::new("orders", node_id, cluster.directory(node_id)));
        assert_eq!(refusal.map(drop).map_err(|error| error.code), Err(Code::WrongIdentity));
    }
    assert_eq!(cluster.write(1, 7, "undisturbed"), "undisturbed");

    // The operator prefers their history after all.
    cluster.lose(1);
    cluster.raftctl(2, "recover --lost 1,3 --yes");
    start(&mut cluster, &[2], &[1, 2, 3]);
    assert_eq!(cluster.read(2, 7), "only on the lost");
}

#[test]
fn a_catalog_and_all_its_groups_are_recovered_with_one_command() {
    let mut cluster = Cluster::with_catalog("single", 3);
    let groups = 10..30;
    for group_id in groups.clone() {
        cluster.raftctl(1, &format!("create {group_id} 1 2 3 --data tenant"));
        cluster.write(1, group_id, &format!("of {group_id}"));
    }
    cluster.raftctl(1, "create 8 2 3");
    cluster.raftctl(1, "create 9 1 2 3");
    cluster.raftctl(1, "delete-group 9 --yes");
    cluster.raftctl(1, &format!("snapshot --group {CATALOG}"));
    cluster.close(1);
    lose(&mut cluster, &[2, 3]);

    cluster.raftctl(1, "recover --lost 2,3 --yes");
    for node_id in 1..=3 {
        cluster.open_with_catalog(node_id);
        for group_id in groups.clone() {
            assert_eq!(cluster.read(node_id, group_id), format!("of {group_id}"));
        }
    }
    let listed = cluster.json(2, "groups")["groups"].clone();
    assert_eq!((&listed[0]["group_id"], &listed[0]["lost"]), (&json!(8), &json!(true)));
    assert_eq!((&listed[1]["group_id"], &listed[1]["data"]), (&json!(10), &json!("tenant")));
    cluster.raftctl(2, "delete-group 8 --yes");
    for group_id in groups.chain([CATALOG]) {
        until_voters(&cluster, group_id, &[1, 2, 3]);
    }
    cluster.raftctl(3, "create 9 1 2 3");
}

#[test]
fn a_plan_keeps_the_groups_that_have_their_majority_and_new_nodes_take_the_lost_places() {
    let mut cluster = Cluster::with_catalog("mixed", 4);
    for (group_id, members) in [(7, "1 2 4"), (8, "2 3 4"), (9, "1 2 3")] {
        cluster.raftctl(1, &format!("create {group_id} {members}"));
    }
    // Node 1 has the only surviving copy of the catalog's voters, and it lacks group 10.
    cluster.write(1, 9, "of 9");
    cluster.close(1);
    cluster.raftctl(4, "create 10 2 3 4 --data late");
    for group_id in [7, 8, 10] {
        cluster.write(4, group_id, &format!("of {group_id}"));
    }
    cluster.close(4);
    lose(&mut cluster, &[2, 3]);

    let formation_of_7 =
        |cluster: &Cluster| cluster.json(4, "inspect")["groups"][1]["formation"].clone();
    let before = formation_of_7(&cluster);
    recover(&cluster, &[1, 4], "2,3");
    assert_eq!(formation_of_7(&cluster), before);
    for node_id in [1, 4] {
        cluster.open_with_catalog(node_id);
    }
    for (node_id, group_id) in [(1, 7), (4, 8), (1, 9), (4, 10)] {
        assert_eq!(cluster.read(node_id, group_id), format!("of {group_id}"));
    }
    for (old, new) in [(2, 5), (3, 6)] {
        cluster.open_with_catalog(new);
        cluster.raftctl(1, &format!("replace {old} {new} {}", cluster.address(new)));
    }
    until_voters(&cluster, 7, &[1, 4, 5]);
    until_voters(&cluster, 8, &[4, 5, 6]);
    until_voters(&cluster, 9, &[1, 5, 6]);
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 5, 6], vec![4]));
}

#[test]
fn a_catalog_is_rebuilt_from_the_replicas_if_no_copy_of_it_survives() {
    let mut cluster = Cluster::with_catalog("no-copy", 4);
    cluster.raftctl(1, "create 7 2 3 4 --data lobby");
    cluster.write(4, 7, "hello");
    cluster.close(4);
    lose(&mut cluster, &[1, 2, 3]);
    cluster.raftctl(4, &format!("forget-group {CATALOG} --force"));

    cluster.raftctl(4, "recover --lost 1,2,3 --yes");
    cluster.open_with_catalog(4);
    assert_eq!(cluster.read(4, 7), "hello");
    assert_eq!(cluster.json(4, "groups")["groups"][0]["data"], "lobby");
}
