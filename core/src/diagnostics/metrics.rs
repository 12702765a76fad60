//! A node's metrics and their Prometheus text format.
//!
//! Metrics must not show up in benchmarks. Durations are therefore sampled for one call in
//! `SAMPLED_EVERY`; everything else is an atomic counter, or is read from the status on request.
//!
//! Their number does not grow with that of the groups: see [`Overview`]. The first label of every
//! series is `cluster`, since group and node ids repeat among clusters.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::sync::atomic::Ordering;

use super::counters::{BOUNDS_US, Counters, Histogram};
use super::overview::{GroupCounts, GroupOverview, Overview};
use super::printable::printable;
use crate::types::error::Code;
use crate::types::ids::NodeId;
use crate::types::problem::ProblemKind;
use crate::types::status::{Health, Member, NodeStatus};

/// What a node measures.
pub struct NodeMetrics<'a> {
    /// Of all groups that have run since the node was opened.
    pub counters: &'a Counters,
    /// Time to write and sync the log.
    pub sync: &'a Histogram,
    /// Round-trip time to each peer.
    pub round_trips: &'a BTreeMap<NodeId, Histogram>,
}

/// A value that the program adds to the metrics of a node: see
/// [`Node::add_metrics_handler`](crate::Node::add_metrics_handler).
#[derive(Clone, Debug, PartialEq)]
pub struct Metric {
    name: &'static str,
    kind: &'static str,
    help: &'static str,
    labels: Vec<String>,
    value: f64,
}

impl Metric {
    /// A value that may rise and fall. `name` follows the rules of Prometheus, and `help` is one
    /// line.
    pub fn gauge(name: &'static str, help: &'static str, value: f64) -> Metric {
        Metric { name, kind: "gauge", help, labels: Vec::new(), value }
    }

    /// A value that only rises. Its name should end with `_total`.
    pub fn counter(name: &'static str, help: &'static str, value: f64) -> Metric {
        Metric { kind: "counter", ..Metric::gauge(name, help, value) }
    }

    /// Adds a label. Metrics of one name must differ in their labels. The node sets `cluster`, so
    /// a label of that name is ignored.
    pub fn with_label(mut self, name: &'static str, value: impl Display) -> Metric {
        if name != "cluster" {
            self.labels.push(format!("{name}=\"{}\"", escaped(&value.to_string())));
        }
        self
    }
}

/// Renders the program's metrics. The format requires that those of one name are adjacent.
pub fn text_of_program(node: &NodeStatus, mut metrics: Vec<Metric>) -> String {
    metrics.sort_by_key(|metric| metric.name);
    let mut text = MetricsText::new(node);
    for Metric { name, kind, help, labels, value } in metrics {
        if text.name != name {
            text.family(name, kind, help);
        }
        text.sample("", &labels.join(","), value);
    }
    text.text
}

/// Renders all metrics in the Prometheus text format, version 0.0.4.
pub fn text(
    node: &NodeStatus,
    health: &Health,
    now_seconds: u64,
    metrics: &NodeMetrics<'_>,
    overview: &Overview<'_>,
) -> String {
    let mut text = MetricsText::new(node);
    let groups = &overview.listed;
    node_metrics(&mut text, node, metrics);
    text.family("libraft_ready", "gauge", "1 if the node can serve in all of its groups.");
    text.sample("", "", u64::from(health.ready));
    text.family("libraft_healthy", "gauge", "1 if the node has no problem.");
    text.sample("", "", u64::from(health.healthy));
    text.family("libraft_problems", "gauge", "Current problems, by kind: see docs/problems.md.");
    let mut counts = BTreeMap::<ProblemKind, u64>::new();
    for problem in health.problems.iter() {
        *counts.entry(problem.kind).or_default() += 1;
    }
    for (kind, count) in counts {
        text.sample("", &format!("kind=\"{kind}\""), count);
    }
    group_counts(&mut text, &overview.counts);
    counter_metrics(&mut text, "libraft", &[(String::new(), metrics.counters)]);
    snapshot_ages(&mut text, now_seconds, groups);
    group_metrics(&mut text, groups);
    let counters: Vec<_> = groups.iter().map(|group| (labels(group), &group.metrics.own)).collect();
    counter_metrics(&mut text, "libraft_group", &counters);
    leader_metrics(&mut text, groups);
    backup_metrics(&mut text, groups);
    text.text
}

fn node_metrics(text: &mut MetricsText, node: &NodeStatus, metrics: &NodeMetrics<'_>) {
    let labels = format!("node=\"{}\",version=\"{}\"", node.node_id, env!("CARGO_PKG_VERSION"));
    text.family("libraft_info", "gauge", "Which node this is, and its version. Always 1.");
    text.sample("", &labels, 1);
    for (name, kind, help, value) in [
        (
            "failed",
            "gauge",
            "1 if the whole node is out of service.",
            u64::from(node.failure.is_some()),
        ),
        ("connected_peers", "gauge", "Other nodes that are connected now.", node.connected_peers),
        ("connected_clients", "gauge", "Clients that are connected now.", node.connected_clients),
        (
            "refused_connections_total",
            "counter",
            "Connections that were refused.",
            node.refused_connections,
        ),
        (
            "refused_frames_total",
            "counter",
            "Messages between nodes that were refused.",
            node.refused_frames,
        ),
        (
            "log_bytes",
            "gauge",
            "Size of the log, with the checkpoint store.",
            node.journal_bytes + node.checkpoint_bytes,
        ),
        ("snapshot_bytes", "gauge", "Size of the snapshots.", node.snapshot_bytes),
        ("sending_snapshots", "gauge", "Snapshots that are being sent.", node.sending_snapshots),
        ("waiting_snapshots", "gauge", "Snapshots that wait to be sent.", node.waiting_snapshots),
        (
            "sleeping_groups",
            "gauge",
            "Groups that sleep because they are idle.",
            node.sleeping_groups,
        ),
        ("drained", "gauge", "1 if the node is drained of leadership.", u64::from(node.drained)),
        ("disk_free_bytes", "gauge", "Free space on the disk of the log.", node.free_bytes),
        (
            "disk_free_bytes_min",
            "gauge",
            "The log refuses entries if less space would stay free.",
            node.free_bytes_min,
        ),
        (
            "disk_full",
            "gauge",
            "1 if entries are refused because the disk is full.",
            u64::from(node.full),
        ),
        (
            "certificate_expiry_timestamp_seconds",
            "gauge",
            "When this node's certificate expires; 0 if it never does.",
            node.certificate_expires_seconds,
        ),
    ] {
        text.family(&format!("libraft_{name}"), kind, help);
        text.sample("", "", value);
    }
    text.family(
        "libraft_disk_wait_seconds",
        "gauge",
        "How long the disk has not answered; 0 if it does.",
    );
    text.sample("", "", seconds(node.disk_wait_ms));
    text.family(
        "libraft_disk_sync_seconds",
        "histogram",
        "How long writing and syncing the log takes.",
    );
    text.histogram("", metrics.sync);
    text.family(
        "libraft_peer_round_trip_seconds",
        "histogram",
        "How long a packet to another node and its acknowledgement take.",
    );
    for (node_id, histogram) in metrics.round_trips {
        text.histogram(&format!("peer=\"{node_id}\""), histogram);
    }
}

fn group_counts(text: &mut MetricsText, counts: &GroupCounts) {
    for (name, help, value) in [
        ("groups", "Groups that run on this node.", counts.groups),
        ("led_groups", "Groups that this node leads.", counts.led),
        ("unhealthy_groups", "Groups whose replica here has a problem.", counts.unhealthy),
        ("leaderless_groups", "Groups of which this node knows no leader.", counts.leaderless),
        ("failed_groups", "Groups that are out of service on this node.", counts.failed),
        (
            "at_risk_groups",
            "Groups led by this node that have three or more voters, and stop if one more fails.",
            counts.at_risk,
        ),
        ("backed_up_groups", "Groups that have backup_to on this node.", counts.backed_up),
        (
            "backup_failed_groups",
            "Groups whose last backup or look at the archive failed on this node.",
            counts.backup_failed,
        ),
        ("pending_calls", "Calls of this node that are pending.", counts.pending_calls),
        ("pending_bytes", "Bytes of the proposals that are pending.", counts.pending_bytes),
    ] {
        text.family(&format!("libraft_{name}"), "gauge", help);
        text.sample("", "", value);
    }
    let help = "The highest age of the last backup among the groups of this node.";
    text.family("libraft_backup_age_max_seconds", "gauge", help);
    text.sample("", "", seconds(counts.backup_age_ms_max));
    let help = "Members on the peer that have a problem, in the groups that this node leads.";
    text.family("libraft_unhealthy_members", "gauge", help);
    for (node_id, count) in &counts.unhealthy_members {
        text.sample("", &format!("peer=\"{node_id}\""), count);
    }
}

fn snapshot_ages(text: &mut MetricsText, now_seconds: u64, groups: &[GroupOverview<'_>]) {
    text.family(
        "libraft_group_snapshot_age_seconds",
        "gauge",
        "The age of the newest snapshot, or the time since the node opened if that is less.",
    );
    for group in groups.iter().filter(|group| group.status.snapshot_index > 0) {
        let taken = group.metrics.snapshot_at_seconds.load(Ordering::Relaxed);
        text.sample("", &labels(group), now_seconds.saturating_sub(taken));
    }
}

fn group_metrics(text: &mut MetricsText, groups: &[GroupOverview<'_>]) {
    type Value = fn(&GroupOverview<'_>) -> u64;
    let values: [(&str, &str, &str, Value); 15] = [
        ("healthy", "gauge", "1 if the replica has no problem.", |g| u64::from(g.status.healthy)),
        ("leader", "gauge", "The node that leads the group; 0 if this node knows of none.", |g| {
            g.status.leader.as_ref().map_or(0, |leader| leader.node_id)
        }),
        ("is_leader", "gauge", "1 if this node leads the group.", |g| u64::from(g.leads())),
        ("failed", "gauge", "1 if the group is out of service on this node.", |g| {
            u64::from(g.status.failure.is_some())
        }),
        (
            "warning",
            "gauge",
            "1 if something keeps the replica from working normally. The status says what.",
            |g| u64::from(g.status.warning.is_some()),
        ),
        ("term", "gauge", "The current term.", |g| g.status.term),
        ("first_index", "gauge", "The first entry in the log.", |g| g.status.first_index),
        ("last_index", "gauge", "The last entry in the log.", |g| g.status.last_index),
        (
            "log_entries",
            "gauge",
            "The entries in the log. On a witness, they grow while a full member is away.",
            |g| (g.status.last_index + 1).saturating_sub(g.status.first_index.max(1)),
        ),
        ("commit_index", "gauge", "The last committed entry.", |g| g.status.commit_index),
        ("applied_index", "gauge", "The last entry that the state machine has applied.", |g| {
            g.status.applied_index
        }),
        ("snapshot_index", "gauge", "The index of the newest snapshot.", |g| {
            g.status.snapshot_index
        }),
        ("pending_calls", "gauge", "Calls of this node that are pending.", |g| {
            g.status.pending_proposals
        }),
        ("pending_bytes", "gauge", "Bytes of the proposals that are pending.", |g| {
            g.status.pending_bytes
        }),
        (
            "received_snapshot_bytes",
            "gauge",
            "How much of an incoming snapshot has arrived.",
            |g| g.status.received_snapshot_bytes,
        ),
    ];
    for (name, kind, help, value) in values {
        text.family(&format!("libraft_group_{name}"), kind, help);
        for group in groups {
            text.sample("", &labels(group), value(group));
        }
    }
}

/// Each of `sources` has its labels.
fn counter_metrics(text: &mut MetricsText, prefix: &str, sources: &[(String, &Counters)]) {
    let and = |labels: &str, label: String| match labels {
        "" => label,
        _ => format!("{labels},{label}"),
    };
    let help = "How often a group changed or lost its leader.";
    text.family(&format!("{prefix}_leader_changes_total"), "counter", help);
    for (labels, counters) in sources {
        text.sample("", labels, counters.leader_changes.load(Ordering::Relaxed));
    }
    let help = "Completed proposals, reads and other calls, by outcome.";
    text.family(&format!("{prefix}_calls_total"), "counter", help);
    for (labels, counters) in sources {
        for (outcome, count) in [
            ("succeeded", &counters.succeeded),
            ("rejected", &counters.rejected),
            ("unknown", &counters.unknown),
        ] {
            let labels = and(labels, format!("outcome=\"{outcome}\""));
            text.sample("", &labels, count.load(Ordering::Relaxed));
        }
    }
    let help = "Calls that failed, by error code.";
    text.family(&format!("{prefix}_call_failures_total"), "counter", help);
    for (labels, counters) in sources {
        for (number, count) in counters.failures.lock().iter() {
            if let Some(code) = Code::from_number(*number) {
                text.sample("", &and(labels, format!("code=\"{code}\"")), count);
            }
        }
    }
    let help = "How long proposals and batches take. One in 64 is measured.";
    text.family(&format!("{prefix}_call_seconds"), "histogram", help);
    for (labels, counters) in sources {
        text.histogram(labels, &counters.call_times);
    }
    let help = "How long a state machine takes for a batch of entries.";
    text.family(&format!("{prefix}_apply_seconds"), "histogram", help);
    for (labels, counters) in sources {
        text.histogram(labels, &counters.apply_times);
    }
}

/// Metrics that only leaders report.
fn leader_metrics(text: &mut MetricsText, groups: &[GroupOverview<'_>]) {
    let led = || groups.iter().filter(|group| group.leads());
    text.family(
        "libraft_group_failures_tolerated",
        "gauge",
        "How many more voters may fail before the group stops. Only the leader reports it.",
    );
    for group in led() {
        text.sample("", &labels(group), group.status.failures_tolerated);
    }
    text.family("libraft_group_voters", "gauge", "Members that vote. Only the leader reports it.");
    for group in led() {
        text.sample("", &labels(group), group.voters());
    }
    type Value = fn(&GroupOverview<'_>, &Member) -> u64;
    let values: [(&str, &str, Value); 3] = [
        ("lag_entries", "How many entries of the log a member lacks.", |group, member| {
            group.status.last_index.saturating_sub(member.match_index)
        }),
        (
            "unapplied_entries",
            "How many committed entries a member's state machine has not applied.",
            |group, member| group.status.commit_index.saturating_sub(member.applied_index),
        ),
        (
            "sent_snapshot_bytes",
            "How much of a snapshot was sent to a member; 0 if it gets none.",
            |_, member| member.sent_snapshot_bytes,
        ),
    ];
    for (name, help, value) in values {
        text.family(&format!("libraft_member_{name}"), "gauge", help);
        for group in led() {
            for member in newest_members(group) {
                text.sample("", &of_member(group, member), value(group, member));
            }
        }
    }
    text.family(
        "libraft_member_last_contact_seconds",
        "gauge",
        "How long ago the leader last heard from a member.",
    );
    for group in led() {
        for member in newest_members(group) {
            text.sample("", &of_member(group, member), seconds(member.last_contact_ms));
        }
    }
}

/// Each member reports what it sees in its own `backup_to`.
fn backup_metrics(text: &mut MetricsText, groups: &[GroupOverview<'_>]) {
    type Value = fn(&GroupOverview<'_>) -> f64;
    let values: [(&str, &str, Value); 3] = [
        ("age_seconds", "For how long the newest backup has lacked a change.", |group| {
            seconds(group.status.backup_age_ms)
        }),
        ("interval_seconds", "How often a backup is due.", |group| {
            seconds(group.backup_interval_ms())
        }),
        (
            "failed",
            "1 if the last backup or look at the archive failed. The status says why.",
            |group| f64::from(group.status.backup_failure.is_some()),
        ),
    ];
    for (name, help, value) in values {
        text.family(&format!("libraft_group_backup_{name}"), "gauge", help);
        for group in groups.iter().filter(|it| it.backup_interval_ms() > 0) {
            text.sample("", &labels(group), value(group));
        }
    }
}

/// The newest member of each node. A node that rejoins with an empty directory temporarily has two
/// members, but Prometheus accepts only one sample per label set.
fn newest_members<'a>(group: &'a GroupOverview<'_>) -> impl Iterator<Item = &'a Member> {
    group.members.iter().filter(|member| {
        let mut of_node = group.members.iter().filter(|other| other.node_id == member.node_id);
        of_node.all(|other| other.raft_id <= member.raft_id)
    })
}

fn labels(group: &GroupOverview<'_>) -> String {
    format!("group=\"{}\"", group.status.group_id)
}

fn of_member(group: &GroupOverview<'_>, member: &Member) -> String {
    format!("{},peer=\"{}\"", labels(group), member.node_id)
}

fn seconds(milliseconds: u64) -> f64 {
    milliseconds as f64 / 1e3
}

/// A label value. People read metrics in terminals, so it has no control characters.
fn escaped(value: &str) -> String {
    printable(value, usize::MAX).replace('\\', "\\\\").replace('"', "\\\"")
}

/// The output and the name of the current metric. Writing to a string cannot fail.
struct MetricsText {
    text: String,
    name: String,
    cluster: String,
}

impl MetricsText {
    fn new(node: &NodeStatus) -> MetricsText {
        MetricsText { text: String::new(), name: String::new(), cluster: escaped(&node.cluster) }
    }

    fn family(&mut self, name: &str, kind: &str, help: &str) {
        self.name = name.to_string();
        let _ = write!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
    }

    fn sample(&mut self, suffix: &str, labels: &str, value: impl Display) {
        let MetricsText { text, name, cluster } = self;
        let comma = if labels.is_empty() { "" } else { "," };
        let _ = writeln!(text, "{name}{suffix}{{cluster=\"{cluster}\"{comma}{labels}}} {value}");
    }

    fn histogram(&mut self, labels: &str, histogram: &Histogram) {
        let comma = if labels.is_empty() { "" } else { "," };
        let mut count = 0;
        for (position, bucket) in histogram.counts.iter().enumerate() {
            count += bucket.load(Ordering::Relaxed);
            let bound = BOUNDS_US.get(position).map(|bound| (*bound as f64 / 1e6).to_string());
            let bound = bound.unwrap_or_else(|| "+Inf".to_string());
            self.sample("_bucket", &format!("{labels}{comma}le=\"{bound}\""), count);
        }
        self.sample("_sum", labels, histogram.sum_us.load(Ordering::Relaxed) as f64 / 1e6);
        self.sample("_count", labels, count);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::diagnostics::counters::GroupMetrics;
    use crate::types::status::{GroupStatus, MemberRole, Role};

    fn text_of(group: GroupOverview<'_>) -> String {
        let counters = &Counters::default();
        let sync = &Histogram::default();
        let metrics = NodeMetrics { counters, sync, round_trips: &BTreeMap::new() };
        let node = NodeStatus { cluster: "c".to_string(), ..Default::default() };
        text(&node, &Health::default(), 0, &metrics, &Overview::of([group]))
    }

    fn member(node_id: u64, role: MemberRole, last_contact_ms: u64) -> Member {
        Member {
            raft_id: node_id,
            node_id,
            incarnation: Default::default(),
            address: String::new(),
            role,
            match_index: 90,
            applied_index: 80,
            last_contact_ms,
            sent_snapshot_bytes: 0,
            sent_snapshot_total_bytes: 0,
            different_at_index: 0,
            text: String::new(),
            machine_version: 0,
            feature_level: 0,
            problem: String::new(),
            awaits_vote: false,
        }
    }

    #[test]
    fn only_a_leader_says_how_many_voters_may_still_fail() {
        let metrics = GroupMetrics::default();
        for role in [Role::Leader, Role::Follower] {
            let status =
                GroupStatus { group_id: 7, role, failures_tolerated: 2, ..Default::default() };
            let group = GroupOverview { status, members: Vec::new(), metrics: &metrics };
            let text = text_of(group);
            let says_it =
                text.contains("libraft_group_failures_tolerated{cluster=\"c\",group=\"7\"} 2\n");
            assert_eq!(says_it, role == Role::Leader, "{text}");
        }
    }

    #[test]
    fn a_node_that_returns_with_an_empty_directory_has_each_metric_once() {
        let returning =
            Member { raft_id: 4, match_index: 30, ..member(3, MemberRole::Learner, 10) };
        let members = vec![member(3, MemberRole::Voter, 5000), returning];
        let status =
            GroupStatus { group_id: 7, last_index: 100, role: Role::Leader, ..Default::default() };
        let group = GroupOverview { status, members, metrics: &Default::default() };
        let text = text_of(group);
        assert_eq!(text.matches("peer=\"3\"").count(), 5, "{text}");
        assert!(
            text.contains("libraft_member_lag_entries{cluster=\"c\",group=\"7\",peer=\"3\"} 70\n"),
            "{text}"
        );
    }

    #[test]
    fn control_characters_in_a_label_are_spelled_out() {
        let metric = Metric::gauge("jobs", "Jobs.", 1.0).with_label("queue", "\u{1b}\r\n\u{202e}");
        assert_eq!(metric.labels, [r#"queue="\\u{1b}\\r\\n\\u{202e}""#]);
    }

    #[test]
    fn buckets_add_up_and_every_line_has_the_form_that_prometheus_reads() {
        let sync = Histogram::default();
        for length_us in [50, 200, 200, 9_000_000] {
            sync.observe(Duration::from_micros(length_us));
        }
        let trip = Histogram::default();
        trip.observe(Duration::from_micros(300));
        let round_trips = &BTreeMap::from([(3, trip)]);
        let of_node = NodeMetrics { counters: &Counters::default(), sync: &sync, round_trips };
        let node = NodeStatus { cluster: "a \"b\"".to_string(), ..Default::default() };
        let metrics = GroupMetrics::default();
        metrics.note_snapshot(40, || 1_000);
        metrics.note_snapshot(40, || 1_900);
        let status = GroupStatus { group_id: 7, snapshot_index: 40, ..Default::default() };
        let group = GroupOverview { status, members: Vec::new(), metrics: &metrics };
        let text = text(&node, &Health::default(), 2_000, &of_node, &Overview::of([group]));
        for line in [
            "libraft_disk_sync_seconds_bucket{le=\"0.0001\"} 1",
            "libraft_disk_sync_seconds_bucket{le=\"0.00025\"} 3",
            "libraft_disk_sync_seconds_bucket{le=\"5\"} 3",
            "libraft_disk_sync_seconds_bucket{le=\"+Inf\"} 4",
            "libraft_disk_sync_seconds_sum{} 9.00045",
            "libraft_peer_round_trip_seconds_count{peer=\"3\"} 1",
            "libraft_group_snapshot_age_seconds{group=\"7\"} 1000",
        ] {
            let line = line.replace('{', r#"{cluster="a \"b\"","#).replace(",}", "}");
            assert!(text.lines().any(|found| found == line), "{line} is missing in:\n{text}");
        }
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (name, value) = line.rsplit_once(' ').unwrap();
            assert!(name.starts_with("libraft_") && value.parse::<f64>().is_ok(), "{line}");
            assert!(name.contains("{cluster="), "{line}");
        }
    }
}
