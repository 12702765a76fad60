//! The figures that the benchmark reports, and how their turns are summarised.

use serde::Serialize;

#[derive(Debug, PartialEq)]
pub struct Figure {
    /// The key in the JSON output.
    pub key: &'static str,
    pub heading: &'static str,
    pub decimals: usize,
    /// It counts events that should not happen. They are added up: a median would hide rare ones.
    pub is_sum: bool,
}

const fn figure(key: &'static str, heading: &'static str, decimals: usize) -> Figure {
    Figure { key, heading, decimals, is_sum: false }
}

pub const RATE: &Figure = &figure("proposals_per_second", "proposals/s", 0);
pub const P50: &Figure = &figure("p50_us", "p50 us", 0);
pub const P99: &Figure = &figure("p99_us", "p99 us", 0);
pub const P999: &Figure = &figure("p999_us", "p99.9 us", 0);
pub const CPU: &Figure = &figure("cpu_seconds_per_million", "CPU s/million", 2);
pub const WRITTEN: &Figure = &figure("written_per_byte", "written x", 2);
pub const DEVICE: &Figure = &figure("device_written_per_byte", "device x", 2);
pub const REFUSED: &Figure = &Figure { is_sum: true, ..figure("refused", "refused", 0) };
pub const RESTORES: &Figure = &Figure { is_sum: true, ..figure("restores", "restores", 0) };
pub const FLOOR: &Figure = &figure("floor_us", "floor us", 0);
pub const OF_FLOOR: &Figure = &figure("p50_of_floor", "floor x", 2);
pub const PAYLOAD: &Figure = &figure("payload_mib_per_second", "MiB/s", 0);
pub const FIRST: &Figure = &figure("first_second_mib", "first s", 0);
pub const WORST: &Figure = &figure("worst_second_mib", "worst s", 0);
pub const DISK: &Figure = &figure("disk_mib_per_second", "disk MiB/s", 0);
pub const OF_DISK: &Figure = &figure("payload_of_disk", "of disk", 2);
pub const PLAIN_RATE: &Figure = &figure("plain_proposals_per_second", "plain/s", 0);
pub const RATE_OF_PLAIN: &Figure = &figure("rate_of_plain", "rate x", 2);
pub const PLAIN_P50: &Figure = &figure("plain_p50_us", "plain p50", 0);
pub const P50_OF_PLAIN: &Figure = &figure("p50_of_plain", "p50 x", 2);

/// The results of one turn. A value is `None` if the host cannot report it.
pub type TurnResult = Vec<(&'static Figure, Option<f64>)>;

/// One figure, over all turns of a row.
#[derive(Serialize)]
pub struct FigureSummary {
    /// The median, or the sum of incidents.
    pub value: f64,
    /// The largest value minus the smallest.
    pub spread: f64,
    /// The values in the order of their measurement.
    pub turns: Vec<f64>,
}

impl Figure {
    /// Returns `None` if no turn has this figure.
    pub fn summarise(&self, turns: &[TurnResult]) -> Option<FigureSummary> {
        let own = turns.iter().flatten().filter(|(figure, _)| *figure == self);
        let turns: Vec<f64> =
            own.filter_map(|(_, value)| value.filter(|v| v.is_finite())).collect();
        let min = turns.iter().copied();
        let max = turns.iter().copied();
        let spread = max.reduce(f64::max)? - min.reduce(f64::min)?;
        let value = if self.is_sum { turns.iter().sum() } else { median(turns.clone()) };
        Some(FigureSummary { value, spread, turns })
    }
}

/// The median of at least one value.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    (values[(values.len() - 1) / 2] + values[values.len() / 2]) / 2.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_one_however_far_the_others_are() {
        assert_eq!(median(vec![3.0, 1000.0, 1.0]), 3.0);
        assert_eq!(median(vec![3.0, 1000.0, 1.0, 5.0]), 4.0);
        assert_eq!(median(vec![7.0]), 7.0);
    }
}
