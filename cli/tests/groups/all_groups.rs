//! The commands that work on all groups of a node, and its metrics.

use std::ops::Range;

use libraft::Group;
use libraft_rig::TIMEOUT;

use crate::cluster::{Cluster, eventually};

const GROUPS: Range<u64> = 1..21;

/// Three nodes with 20 groups, and no catalog.
fn twenty_groups(name: &str) -> Cluster {
    let mut cluster = Cluster::new(name);
    for node_id in 1..=3 {
        cluster.open(node_id);
        for group_id in GROUPS {
            cluster.start_group(node_id, group_id, &[1, 2, 3]);
        }
    }
    for node_id in 1..=3 {
        cluster.until_healthy(node_id);
    }
    cluster
}

/// `name` lacks the label `cluster`.
fn metric(metrics: &str, name: &str) -> u64 {
    let metrics = metrics.replace("{cluster=\"orders\"}", "").replace("cluster=\"orders\",", "");
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.and_then(|it| it.parse().ok()).unwrap_or_else(|| panic!("no {name} in:\n{metrics}"))
}

/// `LIBRAFT_GROUPS` sets another number than 400.
#[test]
fn status_health_and_metrics_stay_short_with_hundreds_of_groups_and_of_problems() {
    let count = std::env::var("LIBRAFT_GROUPS").map_or(400, |it| it.parse().expect("a number"));
    let mut cluster = Cluster::new("hundreds");
    let half = count / 2;
    cluster.open(1);
    let groups: Vec<Group> = (1..=half).map(|id| cluster.start_group(1, id, &[1])).collect();
    for group in &groups {
        group.wait_ready(TIMEOUT).wait().expect("it forms");
    }
    let status = cluster.until(1, "status", "no running replica reports a problem");
    assert_eq!(status.lines().count(), 4, "{status}");
    let quiet = cluster.raftctl(1, "metrics");
    assert!(!quiet.contains("group=\""), "{quiet}");
    assert_eq!(metric(&quiet, "libraft_led_groups"), half);
    let needed = cluster.refused(1, "health --can-stop");
    assert!(needed.contains(&format!("and {} more groups need this node", half - 16)), "{needed}");

    // These wait to be added.
    for group_id in half + 1..=count {
        cluster.start_group(1, group_id, &[]);
    }
    let status = cluster.until(1, "status", &format!("a problem: {half} ({half} without a leader"));
    assert!(status.lines().count() <= 42 && !status.contains("  leader  "), "{status}");
    let more = format!("and {} more problems", half - 20);
    assert_eq!(cluster.until(1, "health", &more).lines().count(), 21);
    assert_eq!(cluster.refused(1, "health --all").lines().count() as u64, half);
    let all = cluster.json(1, "status");
    assert_eq!(all["groups"].as_array().map(Vec::len), Some(count as usize));
    assert!(cluster.refused(1, "snapshot").contains(&format!("the node runs {count} groups")));

    let metrics = cluster.raftctl(1, "metrics");
    assert_eq!(metric(&metrics, "libraft_groups"), count);
    assert_eq!(metric(&metrics, "libraft_unhealthy_groups"), half);
    assert_eq!(metric(&metrics, &format!("libraft_group_leader{{group=\"{}\"}}", half + 1)), 0);
    assert_eq!(metrics.matches("libraft_group_leader{").count(), 16);
    assert!(metrics.lines().count() < 1200, "{metrics}");
}

#[test]
fn the_sums_of_a_node_do_not_fall_when_a_group_stops() {
    let mut cluster = Cluster::new("sums");
    cluster.open(1);
    let group = cluster.start_group(1, 7, &[1]);
    cluster.write(1, 7, "hello");
    group.stop().wait().expect("it stops");
    let metrics = cluster.raftctl(1, "metrics");
    assert_eq!(metric(&metrics, "libraft_groups"), 0);
    assert!(metric(&metrics, "libraft_calls_total{outcome=\"succeeded\"}") >= 1);
    assert!(metric(&metrics, "libraft_call_seconds_count") >= 1);
    assert!(metric(&metrics, "libraft_leader_changes_total") >= 1);
}

#[test]
fn a_drained_node_leads_nothing_until_it_is_undrained() {
    let cluster = twenty_groups("drain");
    let of_node = |name: &str| metric(&cluster.raftctl(1, "metrics"), name);
    let until_it_leads =
        || eventually(|| (of_node("libraft_led_groups") > 0).then_some(()).ok_or("none".into()));
    until_it_leads();
    cluster.raftctl(1, "drain");
    assert_eq!((of_node("libraft_drained"), of_node("libraft_led_groups")), (1, 0));
    assert!(cluster.raftctl(1, "status").contains("and 0 are led here\ndrained: "));
    cluster.raftctl(1, "undrain");
    until_it_leads();
    assert_eq!(of_node("libraft_drained"), 0);

    for node_id in &[1, 2] {
        cluster.raftctl(*node_id, "drain");
    }
    let refused = cluster.refused(3, "drain --timeout 1");
    assert!(refused.contains("the node is drained, but still leads "), "{refused}");
}

#[test]
fn one_node_of_five_that_is_down_is_counted_in_every_group_although_they_sleep() {
    let mut cluster = Cluster::new("one-of-five");
    for node_id in 1..=5 {
        cluster.open(node_id);
        for id in GROUPS {
            cluster.start_group(node_id, id, &[1, 2, 3, 4, 5]);
        }
    }
    let all = GROUPS.count() as u64;
    for node_id in 1..=5 {
        cluster.until_healthy(node_id);
    }
    cluster.until(1, "status", &format!("of which {all} sleep"));
    cluster.close(5);
    eventually(|| {
        let metrics = [1, 2, 3, 4].map(|node_id| cluster.raftctl(node_id, "metrics"));
        let leading = metrics.iter().filter(|it| metric(it, "libraft_led_groups") > 0);
        let of_peer = |peer: u64| -> u64 {
            let name = format!("libraft_unhealthy_members{{peer=\"{peer}\"}}");
            leading.clone().map(|it| metric(it, &name)).sum()
        };
        let counts = [1, 2, 3, 4, 5].map(of_peer);
        (counts == [0, 0, 0, 0, all]).then_some(()).ok_or(format!("{counts:?}"))
    });
}

#[test]
fn a_node_that_is_gone_is_reported_once_and_replaced_in_all_groups() {
    let mut cluster = twenty_groups("replace-all");
    cluster.lose(3);
    let members = cluster.until(1, "members", "node 3 does not answer");
    assert_eq!(members.matches("node 3 ").count(), 1, "{members}");
    cluster.until(1, "status", " led here with no voter to spare");
    let metrics = cluster.raftctl(1, "metrics");
    assert!(metric(&metrics, "libraft_at_risk_groups") > 0);
    let is_alert =
        |it: &str| it.starts_with("libraft_group_failures_tolerated{") && it.ends_with(" 0");
    assert!(metrics.lines().any(is_alert), "{metrics}");

    cluster.open(4);
    for group_id in GROUPS {
        cluster.start_group(4, group_id, &[]);
    }
    let address = cluster.address(4);
    assert!(cluster.refused(1, &format!("replace 3 2 {address}")).contains("Nothing was changed"));
    cluster.until(1, &format!("replace 3 4 {address} --group 5"), "has taken the place");
    // Node 1 may not have applied that yet.
    let voters_of = |group_id| cluster.node(1).group(group_id).and_then(|it| it.members().ok());
    eventually(|| {
        voters_of(5).filter(|all| all.iter().all(|it| it.node_id != 3)).ok_or("3".into())
    });
    let said = cluster.raftctl(1, &format!("replace 3 4 {address}"));
    assert_eq!(said, "node 4 has taken the place of node 3 in 19 groups\n");
    eventually(|| {
        let nodes = cluster.json(1, "members")["nodes"].take();
        let share = |it: &serde_json::Value| format!("{}: {}", it["node_id"], it["voter_in"]);
        let shares: Vec<String> = nodes.as_array().into_iter().flatten().map(share).collect();
        (shares == ["1: 20", "2: 20", "4: 20"]).then_some(()).ok_or(format!("{shares:?}"))
    });
}

#[test]
fn one_command_sets_an_address_in_all_groups() {
    let cluster = twenty_groups("address");
    let address = cluster.address(3).replace("127.0.0.1", "localhost");
    assert_ne!(address, cluster.address(3));
    cluster.until(3, &format!("set-address 3 {address}"), "in 20 groups");
    eventually(|| {
        let addresses = &cluster.json(1, "members")["nodes"][2]["addresses"];
        (*addresses == serde_json::json!([address])).then_some(()).ok_or(addresses.to_string())
    });
    assert!(cluster.refused(1, "set-address 9 localhost:1").contains("in none of"));
}

#[test]
fn setting_an_address_names_a_group_that_it_has_not_reached() {
    let cluster = Cluster::with_catalog("address-elsewhere", 3);
    cluster.raftctl(1, "create 7 2 3");
    cluster.until(1, &format!("set-address 3 {}", cluster.address(3)), "such as group 7");
}

#[test]
fn health_names_the_emptied_node_that_a_majority_lacks() {
    let mut cluster = Cluster::with_catalog("emptied-half", 3);
    cluster.raftctl(1, "create 7 1 2");
    cluster.lose(2);
    cluster.open_with_catalog(2);
    cluster.until(
        1,
        "health",
        "runs with another data directory: node 2 cannot answer for its member",
    );
}
