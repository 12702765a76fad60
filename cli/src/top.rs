//! `raftctl top`: a screen that refreshes itself.

use std::collections::VecDeque;
use std::io::{IsTerminal, Write};
use std::thread;
use std::time::Duration;

use serde::Serialize;
use serde_json::json;

use crate::metrics::Metrics;
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{print_json, print_table};
use crate::timeout::{NO_ANSWER, Timeout};
use crate::via::OF_QUESTIONS;
use crate::{members, status};

/// Moves to the upper left corner, and clears what is below.
const CLEAR: &str = "\x1b[H\x1b[J";

/// How many refresh intervals a latency covers. Few calls are timed, so one would often have none.
const LATENCY_INTERVALS: usize = 10;

pub fn run(
    target: &NodeTarget,
    pause: Duration,
    times: u64,
    timeout: Option<Duration>,
) -> CliResult<()> {
    let start_timeout = || Timeout::start(timeout.unwrap_or(OF_QUESTIONS), NO_ANSWER);
    let first = start_timeout().and_then(|_running| Metrics::of(&target.via))?;
    let mut earlier = VecDeque::from([first]);
    let mut shown = 0;
    loop {
        thread::sleep(pause);
        let screen = start_timeout()?;
        let now = Metrics::of(&target.via)?;
        show(
            target,
            &MetricsWindow { oldest: &earlier[0], last: &earlier[earlier.len() - 1], now: &now },
        )?;
        drop(screen);
        std::io::stdout().flush()?;
        shown += 1;
        if shown == times {
            return Ok(());
        }
        if earlier.len() == LATENCY_INTERVALS {
            earlier.pop_front();
        }
        earlier.push_back(now);
    }
}

fn show(target: &NodeTarget, window: &MetricsWindow<'_>) -> CliResult<()> {
    let found = status::status_of(target, target.json)?;
    if target.json {
        let mut screen = status::json_of(&found, window.now);
        screen["rates"] = json!(window.rates());
        print_json(screen);
        return Ok(());
    }
    let views = status::leader_views(&target.via, &found.groups);
    if std::io::stdout().is_terminal() {
        print!("{CLEAR}");
    }
    status::print(&found, window.now, &views, false);
    println!();
    print_rates(&window.rates());
    if status::lists_all(&found) {
        for group in &views {
            println!();
            members::print(group);
        }
    }
    Ok(())
}

fn print_rates(Rates { node, groups }: &Rates) {
    let figure = |value: Option<f64>| value.map_or("-".to_string(), |it| format!("{it:.2}"));
    let row = |name: String, commits_per_second: Option<f64>, calls: &CallRates| {
        vec![
            name,
            figure(commits_per_second),
            figure(Some(calls.calls_per_second)),
            figure(Some(calls.failures_per_second)),
            figure(calls.call_p50_ms),
            figure(calls.call_p99_ms),
            figure(calls.apply_p99_ms),
        ]
    };
    let names =
        ["GROUP", "COMMITS/S", "CALLS/S", "FAILED/S", "CALL P50 MS", "CALL P99 MS", "APPLY P99 MS"];
    let mut rows = vec![names.map(str::to_string).to_vec()];
    for group in groups {
        rows.push(row(group.group_id.to_string(), Some(group.commits_per_second), &group.calls));
    }
    rows.push(row("all".to_string(), None, &node.calls));
    print_table(&rows);
    let [p50, p99] = [node.sync_p50_ms, node.sync_p99_ms].map(figure);
    println!("disk: {:.2} syncs/s, p50 {p50} ms, p99 {p99} ms", node.syncs_per_second);
}

#[derive(Serialize)]
struct Rates {
    node: NodeRates,
    groups: Vec<GroupRates>,
}

#[derive(Serialize)]
struct NodeRates {
    #[serde(flatten)]
    calls: CallRates,
    syncs_per_second: f64,
    sync_p50_ms: Option<f64>,
    sync_p99_ms: Option<f64>,
}

#[derive(Serialize)]
struct GroupRates {
    #[serde(flatten)]
    calls: CallRates,
    commits_per_second: f64,
    group_id: u64,
}

#[derive(Serialize)]
struct CallRates {
    calls_per_second: f64,
    failures_per_second: f64,
    call_p50_ms: Option<f64>,
    call_p99_ms: Option<f64>,
    apply_p99_ms: Option<f64>,
}

/// The readings of the metrics whose differences a screen shows.
struct MetricsWindow<'a> {
    oldest: &'a Metrics,
    last: &'a Metrics,
    now: &'a Metrics,
}

impl MetricsWindow<'_> {
    fn rates(&self) -> Rates {
        let node = NodeRates {
            calls: self.of_calls("", None),
            syncs_per_second: self.rate("disk_sync_seconds_count", None),
            sync_p50_ms: self.quantile_ms("disk_sync", None, 0.5),
            sync_p99_ms: self.quantile_ms("disk_sync", None, 0.99),
        };
        // On a node with many groups, a group has series only while it has a problem.
        let name = "group_commit_index";
        let mut ids = self.now.groups(name);
        ids.retain(|id| self.last.series(name, Some(*id)).is_some());
        let of_group = |group_id| GroupRates {
            calls: self.of_calls("group_", Some(group_id)),
            commits_per_second: self.rate(name, Some(group_id)),
            group_id,
        };
        Rates { node, groups: ids.into_iter().map(of_group).collect() }
    }

    fn of_calls(&self, prefix: &str, group_id: Option<u64>) -> CallRates {
        CallRates {
            calls_per_second: self.rate(&format!("{prefix}calls_total"), group_id),
            failures_per_second: self.rate(&format!("{prefix}call_failures_total"), group_id),
            call_p50_ms: self.quantile_ms(&format!("{prefix}call"), group_id, 0.5),
            call_p99_ms: self.quantile_ms(&format!("{prefix}call"), group_id, 0.99),
            apply_p99_ms: self.quantile_ms(&format!("{prefix}apply"), group_id, 0.99),
        }
    }

    /// A counter falls if its group or node has restarted. The rate is 0 then.
    fn rate(&self, name: &str, group_id: Option<u64>) -> f64 {
        let increase = self.now.sum(name, group_id) - self.last.sum(name, group_id);
        increase.max(0.0) / (self.now.at - self.last.at).as_secs_f64()
    }

    /// Interpolates within a bucket, as Prometheus does. `None` if nothing was timed.
    fn quantile_ms(&self, histogram: &str, group_id: Option<u64>, quantile: f64) -> Option<f64> {
        let name = format!("{histogram}_seconds_bucket");
        let before = self.oldest.series(&name, group_id)?;
        let bucket = |(label, count): (&String, &f64)| {
            let bound: f64 = label.strip_prefix("le=")?.trim_matches('"').parse().ok()?;
            Some((bound * 1e3, count - before.get(label)?))
        };
        let mut buckets: Vec<_> =
            self.now.series(&name, group_id)?.iter().filter_map(bucket).collect();
        buckets.sort_by(|(one, _), (other, _)| one.total_cmp(other));
        let rank = quantile * buckets.last().map(|(_, all)| *all).filter(|all| *all > 0.0)?;
        let at = buckets.iter().position(|(_, count)| *count >= rank)?;
        let (low_ms, below) = at.checked_sub(1).map_or((0.0, 0.0), |lower| buckets[lower]);
        let (high_ms, up_to) = buckets[at];
        let within = (high_ms - low_ms) * (rank - below) / (up_to - below);
        Some(if high_ms.is_finite() { low_ms + within } else { low_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The metrics of group 7, in a cluster whose name looks like further labels.
    fn metrics(calls: u64, buckets: [u64; 3]) -> Metrics {
        let labels = r#"cluster="a,group=\"8\"} 1,b",group="7""#;
        let mut text = format!("libraft_group_commit_index{{{labels}}} 5\n");
        for outcome in ["succeeded", "rejected"] {
            text +=
                &format!("libraft_group_calls_total{{{labels},outcome=\"{outcome}\"}} {calls}\n");
        }
        for (bound, count) in ["0.001", "0.01", "+Inf"].iter().zip(buckets) {
            text +=
                &format!("libraft_group_call_seconds_bucket{{{labels},le=\"{bound}\"}} {count}\n");
        }
        Metrics::parse(&text)
    }

    #[test]
    fn rates_and_latencies_are_those_of_the_window_and_not_of_the_whole_life_of_the_node() {
        let last = metrics(1000, [900, 900, 900]);
        let mut now = metrics(1050, [900, 904, 905]);
        now.at = last.at + Duration::from_secs(2);
        let rates = MetricsWindow { oldest: &last, last: &last, now: &now }.rates();
        let expected = json!({
            "calls_per_second": 50.0, "failures_per_second": 0.0, "commits_per_second": 0.0,
            "call_p50_ms": 6.625, "call_p99_ms": 10.0, "apply_p99_ms": null, "group_id": 7,
        });
        assert_eq!(json!(rates.groups[0]), expected);
        let idle = MetricsWindow { oldest: &now, last: &last, now: &now };
        assert_eq!(idle.quantile_ms("group_call", Some(7), 0.5), None);
    }
}
