//! `raftctl top`: a screen that refreshes itself.

use std::collections::VecDeque;
use std::io::{IsTerminal, Write};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::ask::{groups, summary, whole_status};
use crate::metrics::Metrics;
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::print_table;
use crate::timeout::{NO_ANSWER, Timeout};
use crate::via::OF_QUESTIONS;
use crate::{members, status};

/// Moves to the upper left corner, and clears what is below.
const CLEAR: &str = "\x1b[H\x1b[J";

/// How many refresh intervals a latency covers. Few calls are timed, so one would often have none.
const LATENCY_INTERVALS: usize = 10;

/// The headings of the table of rates, and the names of their values in JSON.
const COLUMNS: [(&str, &str); 6] = [
    ("COMMITS/S", "commits_per_second"),
    ("CALLS/S", "calls_per_second"),
    ("FAILED/S", "failures_per_second"),
    ("CALL P50 MS", "call_p50_ms"),
    ("CALL P99 MS", "call_p99_ms"),
    ("APPLY P99 MS", "apply_p99_ms"),
];

pub fn run(
    target: &NodeTarget,
    seconds: f64,
    times: u64,
    timeout: Option<Duration>,
) -> CliResult<()> {
    let pause = Duration::try_from_secs_f64(seconds)?;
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
    let via = &target.via;
    let mut found = if target.json { whole_status(via)? } else { summary(via)? };
    found["stores"] = status::stores(window.now);
    found["rates"] = window.to_json();
    if target.json {
        println!("{found}");
        return Ok(());
    }
    let views: Vec<Value> = status::leader_views(via, groups(&found)).collect();
    if std::io::stdout().is_terminal() {
        print!("{CLEAR}");
    }
    status::print(&found, &views, false);
    println!();
    print_rates(&found["rates"]);
    if status::lists_all(&found) {
        for group in &views {
            println!();
            members::print(group);
        }
    }
    Ok(())
}

fn print_rates(rates: &Value) {
    let figure = |value: &Value| value.as_f64().map_or("-".to_string(), |it| format!("{it:.2}"));
    let row = |name: String, of: &Value| {
        [name].into_iter().chain(COLUMNS.map(|(_, name)| figure(&of[name]))).collect()
    };
    let headings = ["GROUP"].into_iter().chain(COLUMNS.map(|(heading, _)| heading));
    let mut rows = vec![headings.map(str::to_string).collect()];
    let groups = rates["groups"].as_array().into_iter().flatten();
    rows.extend(groups.map(|group| row(group["group_id"].to_string(), group)));
    rows.push(row("all".to_string(), &rates["node"]));
    print_table(&rows);
    let [syncs, p50, p99] =
        ["syncs_per_second", "sync_p50_ms", "sync_p99_ms"].map(|it| figure(&rates["node"][it]));
    println!("disk: {syncs} syncs/s, p50 {p50} ms, p99 {p99} ms");
}

/// The readings of the metrics whose differences a screen shows.
struct MetricsWindow<'a> {
    oldest: &'a Metrics,
    last: &'a Metrics,
    now: &'a Metrics,
}

impl MetricsWindow<'_> {
    fn to_json(&self) -> Value {
        let mut node = self.of_calls("", None);
        node["syncs_per_second"] = self.rate("disk_sync_seconds_count", None).into();
        node["sync_p50_ms"] = self.quantile_ms("disk_sync", None, 0.5).into();
        node["sync_p99_ms"] = self.quantile_ms("disk_sync", None, 0.99).into();
        // On a node with many groups, a group has series only while it has a problem.
        let name = "group_commit_index";
        let mut ids = self.now.groups(name);
        ids.retain(|id| self.last.series(name, Some(*id)).is_some());
        let of_group = |group_id| {
            let mut group = self.of_calls("group_", Some(group_id));
            group["commits_per_second"] = self.rate(name, Some(group_id)).into();
            group["group_id"] = group_id.into();
            group
        };
        json!({ "node": node, "groups": Vec::from_iter(ids.into_iter().map(of_group)) })
    }

    fn of_calls(&self, prefix: &str, group_id: Option<u64>) -> Value {
        json!({
            "calls_per_second": self.rate(&format!("{prefix}calls_total"), group_id),
            "failures_per_second": self.rate(&format!("{prefix}call_failures_total"), group_id),
            "call_p50_ms": self.quantile_ms(&format!("{prefix}call"), group_id, 0.5),
            "call_p99_ms": self.quantile_ms(&format!("{prefix}call"), group_id, 0.99),
            "apply_p99_ms": self.quantile_ms(&format!("{prefix}apply"), group_id, 0.99),
        })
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
        let group = &MetricsWindow { oldest: &last, last: &last, now: &now }.to_json()["groups"][0];
        let expected = json!({
            "calls_per_second": 50.0, "failures_per_second": 0.0, "commits_per_second": 0.0,
            "call_p50_ms": 6.625, "call_p99_ms": 10.0, "apply_p99_ms": null, "group_id": 7,
        });
        assert_eq!(*group, expected);
        let idle = MetricsWindow { oldest: &now, last: &last, now: &now };
        assert_eq!(idle.quantile_ms("group_call", Some(7), 0.5), None);
    }
}
