//! Chooses the rows of a run from the command line.

use clap::ValueEnum as _;

use super::driver::{Load, Mode};
use crate::arguments::{BenchMode, BenchOptions, BenchRows};
use crate::result::CliResult;

/// The number of proposals in each call of a batched row.
const BATCH: usize = 64;

/// Each kind of rows to measure, with its loads.
pub fn tables(options: &BenchOptions) -> CliResult<Vec<(BenchRows, Vec<Load>)>> {
    let tables = Vec::from_iter(kinds(options).into_iter().map(|kind| (kind, of(kind, options))));
    if tables.iter().any(|(_, loads)| loads.is_empty()) {
        return Err("no row has these modes: `thread` needs 1 in flight, and `batch` 64".into());
    }
    Ok(tables)
}

/// The sets of loads that take turns with each other, and share their reference.
pub fn sets(kind: BenchRows, loads: &[Load]) -> impl Iterator<Item = &[Load]> {
    let is_steady = matches!(kind, BenchRows::Steady);
    let is_single = |load: &Load| load.in_flight == 1;
    loads.chunk_by(move |a, b| is_steady && a.bytes == b.bytes && is_single(a) == is_single(b))
}

/// The kinds of rows to measure. Whoever names a load wants a short run, so then the default is
/// only the steady rows.
fn kinds(options: &BenchOptions) -> Vec<BenchRows> {
    if !options.rows.is_empty() {
        options.rows.clone()
    } else if names_loads(options) || !options.modes.is_empty() {
        vec![BenchRows::Steady]
    } else {
        vec![BenchRows::Steady, BenchRows::Sustained, BenchRows::Tls]
    }
}

/// The loads of one kind of rows, grouped by size.
fn of(kind: BenchRows, options: &BenchOptions) -> Vec<Load> {
    let default_modes: &[BenchMode] = match kind {
        BenchRows::Steady => BenchMode::value_variants(),
        BenchRows::Sustained | BenchRows::Tls => &[BenchMode::Callback],
    };
    let modes = if options.modes.is_empty() { default_modes } else { &options.modes };
    let mut loads = Vec::new();
    for (bytes, in_flight) in sizes_and_counts(kind, options) {
        let bytes = bytes as usize;
        let in_flight = in_flight as usize;
        let possible = modes.iter().filter_map(|mode| match mode {
            BenchMode::Default => Some(Mode::Default),
            BenchMode::Evaluate => Some(Mode::Evaluate),
            BenchMode::Callback => Some(Mode::Callback),
            BenchMode::Thread => (in_flight == 1).then_some(Mode::Thread),
            BenchMode::Batch => (in_flight >= BATCH).then_some(Mode::Batch(BATCH)),
        });
        loads.extend(possible.map(|mode| Load { bytes, in_flight, mode }));
    }
    loads
}

/// Pairs of the size of a proposal in bytes and the number in flight.
fn sizes_and_counts(kind: BenchRows, options: &BenchOptions) -> Vec<(u64, u64)> {
    let defaults = match kind {
        BenchRows::Steady => product(&[16, 128, 1024, 16_384], &[1, 64, 1024, 8192]),
        BenchRows::Sustained => vec![(1024, 8192), (16_384, 1024)],
        BenchRows::Tls => vec![(16, 1), (16, 8192), (16_384, 1), (16_384, 1024)],
    };
    if !names_loads(options) {
        return defaults;
    }
    let choose = |given: &[u64], defaults: Vec<u64>| {
        let mut values = if given.is_empty() { defaults } else { given.to_vec() };
        values.sort_unstable();
        values.dedup();
        values
    };
    let (sizes, counts) = defaults.into_iter().unzip();
    product(&choose(&options.sizes, sizes), &choose(&options.in_flight, counts))
}

fn names_loads(options: &BenchOptions) -> bool {
    !options.sizes.is_empty() || !options.in_flight.is_empty()
}

fn product(sizes: &[u64], counts: &[u64]) -> Vec<(u64, u64)> {
    sizes.iter().flat_map(|&size| counts.iter().map(move |&count| (size, count))).collect()
}
