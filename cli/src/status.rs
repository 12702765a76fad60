//! `raftctl status`, `ready`, `health` and `metrics`.

use std::cmp::Reverse;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use libraft::internals::control::{ControlRequest, GroupDetails, NodeSummary};
use libraft::{MemberRole, ProblemKind, Role, Severity};
use serde::Serialize;
use serde_json::{Value, json};

use crate::ask::{ask, metrics_text, summary, view, whole_status};
use crate::members;
use crate::metrics::Metrics;
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{age, print_json, print_table, shown, size};
use crate::via::Via;

/// The total time limit for querying leaders. A node may have thousands of groups.
const LEADERS_TIME_MAX: Duration = Duration::from_secs(2);

/// How many problems are printed without `--all`.
const PROBLEMS_MAX: usize = 20;

/// How many stores are printed without `--all`.
const STORES_MAX: usize = 16;

pub fn status_of(target: &NodeTarget, all: bool) -> CliResult<NodeSummary> {
    if all { whole_status(&target.via) } else { summary(&target.via) }
}

pub fn show(target: &NodeTarget, all: bool) -> CliResult<()> {
    let status = status_of(target, all || target.json)?;
    let metrics = Metrics::of(&target.via)?;
    if target.json {
        print_json(json_of(&status, &metrics));
        return Ok(());
    }
    let views = leader_views(&target.via, &status.groups);
    print(&status, &metrics, &views, all);
    for group in &views {
        for line in members::remarks(group) {
            println!("* group {}: {line}", group.status.group_id);
        }
    }
    Ok(())
}

pub fn json_of(NodeSummary { node, health, groups, .. }: &NodeSummary, metrics: &Metrics) -> Value {
    json!({ "node": node, "health": health, "groups": groups, "stores": stores(metrics) })
}

/// The groups as seen by their leaders, which alone know the state of the members. A group whose
/// leader is unknown, or is not queried in time, is left unchanged.
pub fn leader_views<'a>(
    via: &Via,
    groups: impl IntoIterator<Item = &'a GroupDetails>,
) -> Vec<GroupDetails> {
    let begun = Instant::now();
    let leader_view = |group: &GroupDetails| {
        let GroupDetails { status, members, .. } = group;
        let is_led_elsewhere = status.role != Role::Leader && status.leader.is_some();
        if is_led_elsewhere
            && begun.elapsed() < LEADERS_TIME_MAX
            && let Ok(view) = view(via, status.group_id)
        {
            return view;
        }
        GroupDetails { status: status.clone(), members: members.clone(), ..*group }
    };
    groups.into_iter().map(leader_view).collect()
}

/// `views` are the listed groups as their leaders see them.
pub fn print(status: &NodeSummary, metrics: &Metrics, views: &[GroupDetails], all: bool) {
    print_node(status);
    print_groups(status);
    print_backups(status, views);
    print_stores(&stores(metrics), all);
    for problem in problem_lines(status, all) {
        println!("! {problem}");
    }
}

fn print_node(NodeSummary { node, counts, .. }: &NodeSummary) {
    println!(
        "node {} of cluster '{}' at {}, {} other nodes connected",
        node.node_id,
        shown(&node.cluster),
        shown(&node.address),
        node.connected_peers
    );
    println!(
        "disk: {} free, {} log, {} snapshots",
        size(node.free_bytes),
        size(node.journal_bytes + node.checkpoint_bytes),
        size(node.snapshot_bytes)
    );
    if counts.groups > 1 {
        println!(
            "groups: {}, of which {} sleep, and {} are led here",
            counts.groups, node.sleeping_groups, node.led_groups
        );
    }
    if node.drained {
        println!("drained: the node keeps leadership away until `raftctl undrain` or a restart");
    }
    let sending = node.sending_snapshots;
    let waiting = node.waiting_snapshots;
    if sending + waiting > 0 {
        println!("snapshots: {sending} being sent, {waiting} waiting for their turn");
    }
}

fn print_groups(status: &NodeSummary) {
    if !lists_all(status) {
        println!("{}", sum_up(status));
    }
    let names = [
        "GROUP",
        "ROLE",
        "LEADER",
        "TERM",
        "COMMITTED",
        "APPLIED",
        "SNAPSHOT",
        "MEMBERS",
        "MAY FAIL",
    ];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    for GroupDetails { status: group, members, .. } in &status.groups {
        let [leader, may_fail] = match &group.leader {
            Some(leader) => [leader.node_id, group.failures_tolerated].map(|it| it.to_string()),
            None => ["-", "-"].map(str::to_string),
        };
        rows.push(vec![
            group.group_id.to_string(),
            role_name(group.role).to_string(),
            leader,
            group.term.to_string(),
            group.commit_index.to_string(),
            group.applied_index.to_string(),
            group.snapshot_index.to_string(),
            members.len().to_string(),
            may_fail,
        ]);
    }
    match rows.len() {
        1 if lists_all(status) => println!("no group runs on this node"),
        1 => {}
        _ => print_table(&rows),
    }
    for group in &status.groups {
        let levels = if lists_all(status) { members::feature_levels(group) } else { None };
        for line in levels.into_iter().chain(members::pending_upgrades(group)) {
            println!("group {}: {line}", group.status.group_id);
        }
    }
}

pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Forming => "forming",
        Role::Follower => "follower",
        Role::PreCandidate => "pre_candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Learner => "learner",
        Role::Stopped => "stopped",
    }
}

fn print_backups(status: &NodeSummary, views: &[GroupDetails]) {
    let counts = &status.counts;
    if !lists_all(status) && counts.backed_up > 0 {
        println!(
            "backups of the {} groups here: the oldest was current {} ago; {} failed",
            counts.backed_up,
            age(counts.backup_age_ms_max / 1000),
            counts.backup_failed
        );
    }
    for view in views.iter().filter(|view| view.backup_interval_ms > 0) {
        let group = &view.status;
        let ago = age(group.backup_age_ms / 1000);
        let last = match group.backup_index {
            0 => "no backup was seen in `backup_to`".to_string(),
            index => format!("the last backup has index {index}, and was current {ago} ago"),
        };
        let failure = match &group.backup_failure {
            Some(error) => format!("; the last attempt failed: {}", shown(&error.message)),
            None => String::new(),
        };
        println!("group {}: {last}{failure}", group.group_id);
    }
}

#[derive(Serialize)]
struct StoreUsage {
    group_id: u64,
    keys: u64,
    used_bytes: u64,
    history_bytes: u64,
    quota_bytes: u64,
}

impl StoreUsage {
    fn used_percent(&self) -> u64 {
        self.used_bytes.saturating_mul(100) / self.quota_bytes.max(1)
    }
}

/// The usage of each store on the node, the fullest first.
fn stores(metrics: &Metrics) -> Vec<StoreUsage> {
    let usage = |group_id: u64| {
        let value = |name| metrics.sum(name, Some(group_id)) as u64;
        StoreUsage {
            group_id,
            keys: value("store_keys"),
            used_bytes: value("store_used_bytes"),
            history_bytes: value("store_history_bytes"),
            quota_bytes: value("store_quota_bytes"),
        }
    };
    let mut stores = Vec::from_iter(metrics.groups("store_keys").into_iter().map(usage));
    stores.sort_by_key(|store| Reverse(store.used_percent()));
    stores
}

fn print_stores(stores: &[StoreUsage], all: bool) {
    for store in stores.iter().take(if all { stores.len() } else { STORES_MAX }) {
        let [used, quota, history] =
            [store.used_bytes, store.quota_bytes, store.history_bytes].map(size);
        println!(
            "group {}: the store has {} keys, and uses {used} of {quota} ({}%), including \
             {history} of history",
            store.group_id,
            store.keys,
            store.used_percent()
        );
    }
    if !all && stores.len() > STORES_MAX {
        println!("and {} stores that are not fuller: --all lists them", stores.len() - STORES_MAX);
    }
}

/// What a summary says of the groups that it does not list.
fn sum_up(NodeSummary { counts, groups, .. }: &NodeSummary) -> String {
    let troubled = counts.troubled;
    if troubled == 0 {
        return "no running replica reports a problem; `raftctl status --all` lists them"
            .to_string();
    }
    let kinds = [
        (counts.failed, "out of service"),
        (counts.leaderless, "without a leader"),
        (counts.unhealthy, "not healthy here"),
        (counts.at_risk, "led here with no voter to spare"),
    ];
    let kinds = kinds.iter().filter(|(count, _)| *count > 0);
    let kinds: Vec<String> = kinds.map(|(count, what)| format!("{count} {what}")).collect();
    let kinds = if kinds.is_empty() { String::new() } else { format!(" ({})", kinds.join(", ")) };
    let listed = groups.len() as u64;
    let some = if listed < troubled { format!("; {listed} of them") } else { String::new() };
    format!("groups with a problem: {troubled}{kinds}{some}:")
}

/// Whether the answer has all groups of the node.
pub fn lists_all(status: &NodeSummary) -> bool {
    status.groups.len() as u64 >= status.counts.groups
}

/// One line for each problem, the gravest first, and one for those that are left out.
fn problem_lines(status: &NodeSummary, all: bool) -> Vec<String> {
    let count = status.problem_count as usize;
    let problems = status.health.problems.iter().take(if all { count } else { PROBLEMS_MAX });
    let mut lines: Vec<String> = problems.map(|it| shown(&it.message)).collect();
    if let more @ 1.. = count.saturating_sub(lines.len()) {
        lines.push(format!("and {more} more problems: `raftctl health --all` lists them"));
    }
    lines
}

/// Prints any problems. The exit code is 0 if there are none.
pub fn health(target: &NodeTarget, all: bool) -> CliResult<ExitCode> {
    let status = status_of(target, all || target.json)?;
    let is_healthy = status.health.healthy;
    if target.json {
        print_json(json!(status.health));
    } else if is_healthy {
        println!("the node and its groups work");
    } else {
        for line in problem_lines(&status, all) {
            println!("{line}");
        }
    }
    Ok(if is_healthy { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints the first problems that keep the node from being ready. The exit code is 0 if it is.
pub fn ready(target: &NodeTarget) -> CliResult<ExitCode> {
    let health = summary(&target.via)?.health;
    let reasons = health.problems.iter().filter(|it| it.severity == Severity::Unready);
    let reasons = Vec::from_iter(reasons.take(PROBLEMS_MAX));
    if target.json {
        print_json(json!({ "ready": health.ready, "problems": reasons }));
    } else if health.ready {
        println!("the node is ready");
    } else {
        for reason in reasons {
            println!("{}", shown(&reason.message));
        }
    }
    Ok(if health.ready { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints which groups need the node, and why. The exit code is 0 if none does.
pub fn can_stop(target: &NodeTarget, all: bool) -> CliResult<ExitCode> {
    ask(&target.via, ControlRequest::Refresh)?;
    let status = status_of(target, all)?;
    let can_stop = status.health.can_stop;
    let listed = if all { &status.groups } else { &status.needing };
    let needing = listed.iter().filter(|group| !group.status.can_stop);
    let views = leader_views(&target.via, needing.clone());
    let mut reasons: Vec<String> =
        needing.zip(views).map(|(own, view)| cannot_stop_reason(own, &view)).collect();
    if let more @ 1.. = status.needing_count.saturating_sub(listed.len() as u64) {
        reasons.push(format!("and {more} more groups need this node: --all lists them"));
    }
    if !can_stop {
        // Those of the node itself may be a reason too.
        let is_explained = !reasons.is_empty();
        let own = status.health.problems.iter().filter(|it| !is_explained || it.group_id.is_none());
        reasons.extend(own.take(PROBLEMS_MAX).map(|it| shown(&it.message)));
    }
    if target.json {
        println!("{}", json!({ "can_stop": can_stop, "reasons": reasons }));
    } else if can_stop {
        println!("no group needs this node");
    } else {
        for reason in &reasons {
            println!("{reason}");
        }
    }
    Ok(if can_stop { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// `own` is the group as this node reports it, and `group` as its leader does.
fn cannot_stop_reason(own: &GroupDetails, group: &GroupDetails) -> String {
    let status = &group.status;
    let voters = group.members.iter().filter(|member| member.role != MemberRole::Learner).count();
    let member_problems = members::member_problems(group);
    let why = if let Some(warning) = &own.status.warning
        && warning.problem.as_ref().is_some_and(|it| it.kind == ProblemKind::SnapshotLost)
    {
        shown(&warning.message)
    } else if voters == 0 {
        "it is still starting, so its members are not known".to_string()
    } else if status.leader.is_none() {
        "it has no leader that this node knows".to_string()
    } else if !status.pending_change.is_empty() {
        format!("its members are changing: {}", shown(&status.pending_change))
    } else if voters < 3 && own.status.role != Role::Learner {
        format!("a group of {voters} needs all of its voters")
    } else if !member_problems.is_empty() {
        member_problems.join("; ")
    } else {
        "its leader has not confirmed that the other voters are a working majority".to_string()
    };
    format!("group {} needs this node: {why}", status.group_id)
}

pub fn metrics(target: &NodeTarget) -> CliResult<()> {
    let metrics = metrics_text(&target.via)?;
    if target.json {
        println!("{}", json!(metrics));
    } else {
        print!("{metrics}");
    }
    Ok(())
}

/// The directory as an absolute path, for use by another process.
pub fn absolute(path: &Path) -> CliResult<String> {
    let path = std::path::absolute(path)?;
    Ok(path.to_str().ok_or("the path must be UTF-8")?.to_string())
}
