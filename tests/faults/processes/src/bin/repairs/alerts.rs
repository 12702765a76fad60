//! Evaluates the conditions of `ops/alerts.yml` on the metrics of one node.
//! `cli/tests/groups/runbooks.rs` uses this file too.
//!
//! It understands only comparisons of current values, and takes the highest sample of a metric.
//! `make test-ops` tests the rules with the real Prometheus.

const RULES: &str = include_str!("../../../../../../ops/alerts.yml");

/// Whether the alert fires if the metrics stay as they are.
pub fn holds(alert: &str, metrics: &str) -> bool {
    let rule = RULES.split_once(&format!("- alert: {alert}\n"));
    let (_, rule) = rule.unwrap_or_else(|| panic!("ops/alerts.yml has no {alert}"));
    let (_, rest) = rule.split_once("expr: ").expect("a rule has a condition");
    let continues = |(number, line): &(usize, &str)| *number == 0 || !line.contains(": ");
    let lines = rest.lines().enumerate().take_while(continues).map(|(_, line)| line.trim());
    let condition = Vec::from_iter(lines.filter(|line| *line != ">-")).join(" ");
    // A sum exceeds 0 if its highest sample does.
    let condition = match condition.strip_prefix("sum by ").and_then(|it| it.split_once(") ")) {
        Some((_, summed)) if summed.ends_with(" > 0") => summed,
        _ => &condition,
    };
    condition.split(" or ").any(|all| all.split(" and ").all(|part| compare(part, metrics)))
}

fn compare(comparison: &str, metrics: &str) -> bool {
    let words = Vec::from_iter(comparison.split(' ').map(|word| word.trim_matches(['(', ')'])));
    let sign = words.iter().position(|word| ["==", "<", ">"].contains(word));
    let sign = sign.unwrap_or_else(|| panic!("cannot evaluate '{comparison}'"));
    let sides = [&words[..sign], &words[sign + 1..]].map(|side| calculate(side, metrics));
    // Some metrics exist only on the leader.
    let [Some(left), Some(right)] = sides else { return false };
    match words[sign] {
        "==" => left == right,
        "<" => left < right,
        _ => left > right,
    }
}

/// Calculates from left to right, which is how the rules place their parentheses.
fn calculate(words: &[&str], metrics: &str) -> Option<f64> {
    match words {
        [word] => value(word, metrics),
        [left @ .., "-", right] => Some(calculate(left, metrics)? - value(right, metrics)?),
        [left @ .., "*", right] => Some(calculate(left, metrics)? * value(right, metrics)?),
        [left @ .., "/", right] => Some(calculate(left, metrics)? / value(right, metrics)?),
        _ => panic!("cannot evaluate {words:?}"),
    }
}

/// The value of a number, or of the metric with this name.
fn value(word: &str, metrics: &str) -> Option<f64> {
    let samples = metrics.lines().filter(|line| line.split([' ', '{']).next() == Some(word));
    let values = samples.chain([word]).filter_map(|line| line.rsplit(' ').next()?.parse().ok());
    values.reduce(f64::max)
}
