//! The metrics of a node as numbers, so that `status` and `top` show what a dashboard would.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::ask::metrics_text;
use crate::result::CliResult;
use crate::via::Via;

/// The values of all series at one moment.
pub struct Metrics {
    pub at: Instant,
    /// By name and group, and then by the other labels, except `cluster`.
    values: BTreeMap<(String, Option<u64>), BTreeMap<String, f64>>,
}

impl Metrics {
    pub fn of(via: &Via) -> CliResult<Metrics> {
        Ok(Metrics::parse(&metrics_text(via)?))
    }

    pub fn parse(text: &str) -> Metrics {
        let mut values = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (name, group_id, labels, value) in text.lines().filter_map(parse_line) {
            values.entry((name.to_string(), group_id)).or_default().insert(labels, value);
        }
        Metrics { at: Instant::now(), values }
    }

    /// The groups that have a series of this name, in the order of their ids.
    pub fn groups(&self, name: &str) -> Vec<u64> {
        self.values.keys().filter(|(it, _)| it == name).filter_map(|(_, id)| *id).collect()
    }

    /// The labels and values of the series of a group, or of the node.
    pub fn series(&self, name: &str, group_id: Option<u64>) -> Option<&BTreeMap<String, f64>> {
        self.values.get(&(name.to_string(), group_id))
    }

    /// The sum of those values; 0 if there is none.
    pub fn sum(&self, name: &str, group_id: Option<u64>) -> f64 {
        self.series(name, group_id).into_iter().flatten().fold(0.0, |sum, (_, value)| sum + value)
    }
}

/// Of the labels of libraft's own series, only the first, `cluster`, can contain a comma or an
/// escaped quote. So they are read from the right, up to that one.
fn parse_line(line: &str) -> Option<(&str, Option<u64>, String, f64)> {
    let (series, value) = line.strip_prefix("libraft_")?.rsplit_once("} ")?;
    let (name, labels) = series.split_once('{')?;
    let mut group_id = None;
    let mut others = String::new();
    for label in labels.rsplit(',') {
        match label.strip_suffix('"').and_then(|it| it.split_once("=\"")) {
            Some(("group", id)) => group_id = id.parse().ok(),
            Some(("cluster", _)) | None => break,
            Some(_) => others.insert_str(0, label),
        }
    }
    Some((name, group_id, others, value.parse().ok()?))
}
