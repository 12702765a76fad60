//! Measures several loads in turn, so that they can be compared.
//!
//! The speed of a shared host and of its disk drifts within seconds, by more than the differences
//! to be measured. So the loads are measured alternately in short slices, and each figure is the
//! median of its slices.

use super::cluster::{Cluster, Row};
use super::driver::Load;
use super::Outcome;

/// The number of rounds; odd, so that there is a median.
pub const ROUNDS: usize = 5;

/// Measures each load once per round. Calls `first` before each round.
pub fn measure(
    cluster: &mut Cluster,
    loads: &[Load],
    mut first: impl FnMut() -> Outcome<()>,
) -> Outcome<Vec<Row>> {
    let mut slices: Vec<Vec<Row>> = loads.iter().map(|_| Vec::new()).collect();
    for _ in 0..ROUNDS {
        first()?;
        for (load, rows) in loads.iter().zip(&mut slices) {
            rows.push(cluster.measure(load)?);
        }
    }
    Ok(slices.iter().map(|rows| median_row(rows)).collect())
}

fn median_row(rows: &[Row]) -> Row {
    let of = |field: fn(&Row) -> f64| median(rows.iter().map(field).collect());
    Row {
        per_second: of(|row| row.per_second),
        p50_us: of(|row| row.p50_us),
        p99_us: of(|row| row.p99_us),
        cpu_seconds_per_million: of(|row| row.cpu_seconds_per_million),
    }
}

/// The median of an odd number of values.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_one_however_far_the_others_are() {
        assert_eq!(median(vec![3.0, 1000.0, 1.0]), 3.0);
        assert_eq!(median(vec![7.0]), 7.0);
    }
}
