//! `raftctl status`, `ready`, `health`, `metrics` and `events`.

use std::cmp::Reverse;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use libraft::internals::control::{ControlRequest, GroupCommand};
use serde_json::{Value, json};

use crate::ask::{ask, ask_in, ask_leader, group_count, groups, summary, variant, whole_status};
use crate::members;
use crate::metrics::Metrics;
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{age, number, print_table, size, text, utc};
use crate::via::{Via, session};

/// The total time limit for querying leaders. A node may have thousands of groups.
const LEADERS_TIME_MAX: Duration = Duration::from_secs(2);

/// How many problems are printed without `--all`.
const PROBLEMS_MAX: usize = 20;

/// How many stores are printed without `--all`.
const STORES_MAX: usize = 16;

fn status_of(target: &NodeTarget, all: bool) -> CliResult<Value> {
    if all { whole_status(&target.via) } else { summary(&target.via) }
}

pub fn show(target: &NodeTarget, all: bool) -> CliResult<()> {
    let mut status = status_of(target, all || target.json)?;
    status["stores"] = stores(&Metrics::of(&target.via)?);
    if target.json {
        println!("{status}");
        return Ok(());
    }
    let views: Vec<Value> = leader_views(&target.via, groups(&status)).collect();
    print(&status, &views, all);
    for group in &views {
        for line in members::remarks(group) {
            println!("* group {}: {line}", group["status"]["group_id"]);
        }
    }
    Ok(())
}

/// The groups as seen by their leaders, which alone know the state of the members. A group whose
/// leader is unknown, or is not queried in time, is left unchanged.
pub fn leader_views<'a>(
    via: &'a Via,
    groups: impl IntoIterator<Item = &'a Value> + 'a,
) -> impl Iterator<Item = Value> + 'a {
    let begun = Instant::now();
    groups.into_iter().map(move |group| {
        let status = &group["status"];
        let is_led_elsewhere = status["role"] != "leader" && !status["leader"].is_null();
        let asked = (is_led_elsewhere && begun.elapsed() < LEADERS_TIME_MAX)
            .then(|| ask_leader(via, number(&status["group_id"]), GroupCommand::View));
        asked.and_then(Result::ok).unwrap_or_else(|| group.clone())
    })
}

/// `views` are the listed groups as their leaders see them.
pub fn print(status: &Value, views: &[Value], all: bool) {
    print_node(status);
    print_groups(status);
    print_backups(status, views);
    print_stores(status, all);
    for problem in problem_lines(status, all) {
        println!("! {problem}");
    }
}

fn print_node(status: &Value) {
    let node = &status["node"];
    println!(
        "node {} of cluster '{}' at {}, {} other nodes connected",
        node["node_id"],
        text(&node["cluster"]),
        text(&node["address"]),
        node["connected_peers"]
    );
    println!(
        "disk: {} free, {} log, {} snapshots",
        size(number(&node["free_bytes"])),
        size(number(&node["journal_bytes"]) + number(&node["checkpoint_bytes"])),
        size(number(&node["snapshot_bytes"]))
    );
    if group_count(status) > 1 {
        let sleeping = number(&node["sleeping_groups"]);
        let led = number(&node["led_groups"]);
        println!(
            "groups: {}, of which {sleeping} sleep, and {led} are led here",
            group_count(status)
        );
    }
    if node["drained"] == true {
        println!("drained: the node keeps leadership away until `raftctl undrain` or a restart");
    }
    let sending = number(&node["sending_snapshots"]);
    let waiting = number(&node["waiting_snapshots"]);
    if sending + waiting > 0 {
        println!("snapshots: {sending} being sent, {waiting} waiting for their turn");
    }
}

fn print_groups(status: &Value) {
    if !lists_all(status) {
        println!("{}", sum_up(status));
    }
    let mut rows = vec![
        [
            "GROUP",
            "ROLE",
            "LEADER",
            "TERM",
            "COMMITTED",
            "APPLIED",
            "SNAPSHOT",
            "MEMBERS",
            "MAY FAIL",
        ]
        .map(str::to_string)
        .to_vec(),
    ];
    for group in groups(status) {
        let members = group["members"].as_array().map_or(0, Vec::len);
        let group = &group["status"];
        rows.push(vec![
            group["group_id"].to_string(),
            text(&group["role"]).to_string(),
            group["leader"]["node_id"].as_u64().map_or("-".to_string(), |node| node.to_string()),
            group["term"].to_string(),
            group["commit_index"].to_string(),
            group["applied_index"].to_string(),
            group["snapshot_index"].to_string(),
            members.to_string(),
            members::failures_tolerated(group),
        ]);
    }
    match rows.len() {
        1 if lists_all(status) => println!("no group runs on this node"),
        1 => {}
        _ => print_table(&rows),
    }
    for group in groups(status) {
        let levels = if lists_all(status) { members::feature_levels(group) } else { None };
        for line in levels.into_iter().chain(members::pending_upgrades(group)) {
            println!("group {}: {line}", group["status"]["group_id"]);
        }
    }
}

fn print_backups(status: &Value, views: &[Value]) {
    let counts = &status["counts"];
    if !lists_all(status) && number(&counts["backed_up"]) > 0 {
        println!(
            "backups of the {} groups here: the oldest was current {} ago; {} failed",
            counts["backed_up"],
            age(number(&counts["backup_age_ms_max"]) / 1000),
            counts["backup_failed"]
        );
    }
    for view in views.iter().filter(|view| number(&view["backup_interval_ms"]) > 0) {
        let group = &view["status"];
        let ago = age(number(&group["backup_age_ms"]) / 1000);
        let last = match number(&group["backup_index"]) {
            0 => "no backup was seen in `backup_to`".to_string(),
            index => format!("the last backup has index {index}, and was current {ago} ago"),
        };
        let failure = group["backup_failure"]["message"].as_str();
        let failure =
            failure.map_or(String::new(), |it| format!("; the last attempt failed: {it}"));
        println!("group {}: {last}{failure}", group["group_id"]);
    }
}

/// The usage of each store on the node, the fullest first.
pub fn stores(metrics: &Metrics) -> Value {
    let usage = |group_id: u64| {
        let mut store = json!({ "group_id": group_id });
        for name in ["keys", "used_bytes", "history_bytes", "quota_bytes"] {
            store[name] = (metrics.sum(&format!("store_{name}"), Some(group_id)) as u64).into();
        }
        store
    };
    let mut stores: Vec<Value> = metrics.groups("store_keys").into_iter().map(usage).collect();
    stores.sort_by_key(|store| Reverse(used_percent(store)));
    stores.into()
}

fn used_percent(store: &Value) -> u64 {
    number(&store["used_bytes"]).saturating_mul(100) / number(&store["quota_bytes"]).max(1)
}

fn print_stores(status: &Value, all: bool) {
    let stores = status["stores"].as_array().map_or(&[][..], |stores| stores);
    for store in stores.iter().take(if all { stores.len() } else { STORES_MAX }) {
        let [used, quota, history] =
            ["used_bytes", "quota_bytes", "history_bytes"].map(|name| size(number(&store[name])));
        println!(
            "group {}: the store has {} keys, and uses {used} of {quota} ({}%), including \
             {history} of history",
            store["group_id"],
            store["keys"],
            used_percent(store)
        );
    }
    if !all && stores.len() > STORES_MAX {
        println!("and {} stores that are not fuller: --all lists them", stores.len() - STORES_MAX);
    }
}

/// What a summary says of the groups that it does not list.
fn sum_up(status: &Value) -> String {
    let counts = &status["counts"];
    if counts["troubled"] == 0 {
        return "no running replica reports a problem; `raftctl status --all` lists them"
            .to_string();
    }
    let kinds = [
        ("failed", "out of service"),
        ("leaderless", "without a leader"),
        ("unhealthy", "not healthy here"),
        ("at_risk", "led here with no voter to spare"),
    ];
    let kinds = kinds.iter().filter(|(name, _)| number(&counts[name]) > 0);
    let kinds: Vec<String> = kinds.map(|(name, what)| format!("{} {what}", counts[name])).collect();
    let kinds = if kinds.is_empty() { String::new() } else { format!(" ({})", kinds.join(", ")) };
    let troubled = number(&counts["troubled"]);
    let listed = groups(status).len() as u64;
    let some = if listed < troubled { format!("; {listed} of them") } else { String::new() };
    format!("groups with a problem: {troubled}{kinds}{some}:")
}

/// Whether the answer has all groups of the node.
pub fn lists_all(status: &Value) -> bool {
    groups(status).len() as u64 >= group_count(status)
}

/// The problems of the node and its groups, the gravest first.
fn problems(status: &Value) -> &[Value] {
    status["health"]["problems"].as_array().map_or(&[], |problems| problems)
}

/// One line for each problem, and one for those that are left out.
fn problem_lines(status: &Value, all: bool) -> Vec<String> {
    let problems = problems(status);
    let count = status["problem_count"].as_u64().map_or(problems.len(), |count| count as usize);
    let shown = problems.iter().take(if all { count } else { PROBLEMS_MAX });
    let mut lines: Vec<String> = shown.map(|it| text(&it["message"]).to_string()).collect();
    if let more @ 1.. = count.saturating_sub(lines.len()) {
        lines.push(format!("and {more} more problems: `raftctl health --all` lists them"));
    }
    lines
}

/// Prints any problems. The exit code is 0 if there are none.
pub fn health(target: &NodeTarget, all: bool) -> CliResult<ExitCode> {
    let status = status_of(target, all || target.json)?;
    let is_healthy = status["health"]["healthy"] == true;
    if target.json {
        println!("{}", status["health"]);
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
    let status = status_of(target, false)?;
    let is_ready = status["health"]["ready"] == true;
    let reasons = problems(&status).iter().filter(|it| it["severity"] == "unready");
    let reasons: Vec<&Value> = reasons.take(PROBLEMS_MAX).collect();
    if target.json {
        println!("{}", json!({ "ready": is_ready, "problems": reasons }));
    } else if is_ready {
        println!("the node is ready");
    } else {
        for reason in reasons {
            println!("{}", text(&reason["message"]));
        }
    }
    Ok(if is_ready { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints which groups need the node, and why. The exit code is 0 if none does.
pub fn can_stop(target: &NodeTarget, all: bool) -> CliResult<ExitCode> {
    ask(&target.via, ControlRequest::Refresh)?;
    let status = status_of(target, all)?;
    let can_stop = status["health"]["can_stop"] == true;
    let listed = status["needing"].as_array().map_or(groups(&status), |needing| needing);
    let needing = listed.iter().filter(|group| group["status"]["can_stop"] == false);
    let views = leader_views(&target.via, needing.clone());
    let mut reasons: Vec<String> =
        needing.zip(views).map(|(own, view)| cannot_stop_reason(own, &view)).collect();
    if let more @ 1.. = number(&status["needing_count"]).saturating_sub(listed.len() as u64) {
        reasons.push(format!("and {more} more groups need this node: --all lists them"));
    }
    if !can_stop {
        // Those of the node itself may be a reason too.
        let is_explained = !reasons.is_empty();
        let own = problems(&status).iter().filter(|it| !is_explained || it["group_id"].is_null());
        reasons.extend(own.take(PROBLEMS_MAX).map(|it| text(&it["message"]).to_string()));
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
fn cannot_stop_reason(own: &Value, group: &Value) -> String {
    let warning = &own["status"]["warning"];
    let status = &group["status"];
    let members = group["members"].as_array();
    let voters = members.into_iter().flatten().filter(|member| member["role"] != "learner").count();
    let mut member_problems = members::member_problems(group);
    member_problems.dedup();
    let why = if warning["problem"]["kind"] == "snapshot_lost" {
        text(&warning["message"]).to_string()
    } else if voters == 0 {
        "it is still starting, so its members are not known".to_string()
    } else if status["leader"].is_null() {
        "it has no leader that this node knows".to_string()
    } else if !text(&status["pending_change"]).is_empty() {
        format!("its members are changing: {}", text(&status["pending_change"]))
    } else if voters < 3 && own["status"]["role"] != "learner" {
        format!("a group of {voters} needs all of its voters")
    } else if !member_problems.is_empty() {
        member_problems.join("; ")
    } else {
        "its leader has not confirmed that the other voters are a working majority".to_string()
    };
    format!("group {} needs this node: {why}", status["group_id"])
}

pub fn metrics(target: &NodeTarget) -> CliResult<()> {
    let metrics = ask(&target.via, ControlRequest::Metrics)?;
    if target.json {
        println!("{metrics}");
    } else {
        print!("{}", text(&metrics));
    }
    Ok(())
}

pub fn events(target: &NodeTarget, follow: bool) -> CliResult<()> {
    let session = session(&target.via)?;
    let mut after = 0;
    loop {
        let mut events = ask_in(&session, ControlRequest::Events { after, wait: follow })?;
        for event in events.as_array_mut().into_iter().flatten() {
            after = number(&event["number"]);
            print_event(event, target.json);
        }
        if !follow {
            return Ok(());
        }
    }
}

fn print_event(event: &mut Value, is_json: bool) {
    let (name, fields) = variant(event["what"].take());
    event["what"] = json!({ "event": name });
    for (field, value) in fields.as_object().into_iter().flatten() {
        event["what"][field] = value.clone();
    }
    if is_json {
        return println!("{event}");
    }
    let what = &event["what"];
    let at = utc(number(&event["at_seconds"]));
    println!("{at}  group {}: {}", event["group_id"], describe_event(what));
}

/// A human-readable description of an event. An event that this version does not know
/// is shown verbatim.
fn describe_event(what: &Value) -> String {
    let moved = || {
        let bytes = number(&what["bytes"]);
        let total = number(&what["total_bytes"]);
        let of = if total == 0 { String::new() } else { format!(" of {}", size(total)) };
        format!("the snapshot at index {} ({}{of})", what["index"], size(bytes))
    };
    let node = &what["node_id"];
    let index = &what["index"];
    match text(&what["event"]) {
        "role" => format!("this node is a {} in term {}", text(&what["role"]), what["term"]),
        "leader" if node.is_null() => format!("there is no leader in term {}", what["term"]),
        "leader" => format!("node {node} leads in term {}", what["term"]),
        "membership" => format!("the membership changed at index {index}"),
        "snapshot_taken" => format!("took {}", moved()),
        "snapshot_installed" => format!("restored the state from a snapshot at index {index}"),
        "failed" => "out of service on this node; `raftctl status` says why".to_string(),
        "snapshot_sending" => format!("sends node {node} {}", moved()),
        "snapshot_receiving" => format!("receives from node {node} {}", moved()),
        "snapshot_stalled" => {
            format!("no progress with node {node} in the transfer of {}", moved())
        }
        "snapshot_interrupted" => {
            format!(
                "the connection to node {node} was lost during {}: {}",
                moved(),
                text(&what["code"])
            )
        }
        "warning" => "a warning was raised, changed or cleared; see `raftctl status`".to_string(),
        "state_differs" => {
            format!("node {node} has a different state from the others at index {index}")
        }
        _ => what.to_string(),
    }
}

/// The directory as an absolute path, for use by another process.
pub fn absolute(path: &Path) -> CliResult<String> {
    let path = std::path::absolute(path)?;
    Ok(path.to_str().ok_or("the path must be UTF-8")?.to_string())
}
