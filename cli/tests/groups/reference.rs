//! Renders `docs/reference/metrics.md` from what a node reports.

use std::sync::Arc;
use std::time::Duration;

use libraft::{DirectoryStorage, GroupOptions, InitialMember, Store};
use libraft_rig::TIMEOUT;

use crate::cluster::{Cluster, eventually};
use crate::generated;

const INTRODUCTION: &str = "# Metrics

This page lists the metrics that `raftctl metrics` and the call `metrics` return, in the Prometheus text format.
[Monitoring](../operations/monitoring.md) explains how to collect them, and what to alert on.

Every series has the label `cluster`, in addition to those in the tables. `group` is the id of a group, `peer` that of
another node, `kind` a [kind of problem](../problems.md), and `code` an [error code](errors.md). `outcome` is
`succeeded`, `rejected` or `unknown`.
";

/// The start of each section, and the prefix of its metrics. The longest prefix counts.
const SECTIONS: [(&str, &str); 5] = [
    ("The node\n\nCounts of groups and of calls cover all groups of the node.", "libraft_"),
    (
        "Groups\n\nA node with more than 16 groups reports these only for up to 16 with a problem.",
        "libraft_group_",
    ),
    ("Members\n\nThe leader reports these for the same groups.", "libraft_member_"),
    ("Stores", "libraft_store_"),
    ("Catalogs", "libraft_catalog_"),
];

#[test]
fn the_page_has_every_metric_with_its_labels() {
    // Only a sample shows the labels, and some metrics have none until something has happened.
    let mut cluster = Cluster::with_catalog("metrics-page", 3);
    let archive = DirectoryStorage::at(cluster.directory(6)).expect("the path is valid");
    let options = GroupOptions {
        initial_members: vec![InitialMember::new(1, cluster.address(1))],
        backup_to: Some(Arc::new(archive)),
        ..GroupOptions::new(7)
    };
    let store = Store::start(cluster.node(1), options).expect("the store starts");
    store.wait_ready(TIMEOUT).wait().expect("it forms");
    cluster.raftctl(1, "snapshot --group 7");
    // Node 1 leads group 8, which loses a member. Group 9 never forms.
    for node_id in 1..=3 {
        cluster.start_group(node_id, 8, &[1, 2, 3]);
    }
    cluster.write(1, 8, "a");
    let forming = cluster.start_group(1, 9, &[1, 4]);
    cluster.close(3);
    let rows = eventually(|| {
        cluster.run(1, "transfer 1 --group 8");
        forming.read_index().timeout(Duration::from_millis(10)).wait().expect_err("it fails");
        let metrics = cluster.raftctl(1, "metrics");
        metrics.split("# HELP ").skip(1).map(row).collect::<Result<Vec<_>, _>>()
    });
    let mut page = INTRODUCTION.to_string();
    let section_of = |row: &str| SECTIONS.iter().rfind(|it| row["| `".len()..].starts_with(it.1));
    for section in &SECTIONS {
        page += &format!("\n## {}\n\n| Name | Type | Labels | Meaning |\n", section.0);
        page += "|---|---|---|---|\n";
        let mut own = Vec::from_iter(rows.iter().filter(|row| section_of(row) == Some(section)));
        own.sort();
        page.extend(own.into_iter().cloned());
    }
    generated::check("metrics.md", &page);
}

/// `family` has the rest of the line `# HELP`, the line `# TYPE`, and the samples.
fn row(family: &str) -> Result<String, String> {
    let [help, kind, sample, ..] = Vec::from_iter(family.lines())[..] else {
        return Err(format!("there is no sample of {family}"));
    };
    let (name, help) = help.split_once(' ').expect("it has a help text");
    let (_, kind) = kind.rsplit_once(' ').expect("it has a type");
    let labels = sample.split(['{', ',']).filter_map(|label| Some(label.split_once('=')?.0));
    let labels = labels.filter(|it| !["cluster", "le"].contains(it)).map(|it| format!("`{it}`"));
    Ok(format!("| `{name}` | {kind} | {} | {help} |\n", Vec::from_iter(labels).join(", ")))
}
