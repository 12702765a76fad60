//! Evaluates the conditions of `ops/alerts.yml` on the metrics of a node that has one group.
//!
//! It understands only comparisons of current values. `make test-ops` tests the rules with the
//! real Prometheus.

const RULES: &str = include_str!("../../../../../../ops/alerts.yml");

/// Whether the alert fires if the metrics stay as they are.
pub fn holds(alert: &str, metrics: &str) -> bool {
    let rule = RULES.split_once(&format!("- alert: {alert}\n"));
    let (_, rule) = rule.unwrap_or_else(|| panic!("ops/alerts.yml has no {alert}"));
    let condition = rule.lines().find_map(|line| line.trim().strip_prefix("expr: "));
    condition.expect("a rule has a condition").split(" and ").all(|part| compare(part, metrics))
}

fn compare(comparison: &str, metrics: &str) -> bool {
    let (left, sign, factor, right) = match comparison.split(' ').collect::<Vec<_>>()[..] {
        [left, sign, right] => (left, sign, "1", right),
        [left, sign, factor, "*", right] => (left, sign, factor, right),
        _ => panic!("cannot evaluate '{comparison}'"),
    };
    let values = [left, factor, right].map(|word| value(word, metrics));
    // Some metrics exist only on the leader.
    let [Some(left), Some(factor), Some(right)] = values else { return false };
    match sign {
        "==" => left == factor * right,
        "<" => left < factor * right,
        ">" => left > factor * right,
        _ => panic!("cannot evaluate '{comparison}'"),
    }
}

/// The value of a number, or of the metric with this name.
fn value(word: &str, metrics: &str) -> Option<f64> {
    let sample = metrics.lines().find(|line| line.split([' ', '{']).next() == Some(word));
    sample.unwrap_or(word).rsplit(' ').next()?.parse().ok()
}
