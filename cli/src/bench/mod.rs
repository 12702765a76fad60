//! `raftctl bench`: measures three replicas on one host, and compares them with what the host can
//! do without Raft (the *floor*).

use std::error::Error;
use std::path::Path;

pub mod checksum;
pub mod cluster;
pub mod driver;
pub mod floor;
pub mod folder;
pub mod histogram;
pub mod member;
pub mod snapshots;
pub mod tls;
pub mod turns;

use crate::arguments::BenchOptions;
use crate::disk::file_system;
use cluster::{Cluster, Row};
use driver::{Load, Mode};
use folder::Folder;

pub type Outcome<T> = Result<T, Box<dyn Error>>;

/// The number of proposals in each call of a batched row.
const BATCH: usize = 64;

pub fn run(options: &BenchOptions) -> Outcome<()> {
    let folder = Folder::create(&options.directory)
        .map_err(|error| format!("no folder in {}: {error}", options.directory.display()))?;
    let directory = folder.path();
    refuse_memory(directory)?;
    println!("directory {}", directory.display());

    println!(
        "floor: a bare replicator with one write of so many bytes in flight, in whole blocks of 4 KiB,"
    );
    println!("in turn with the rows with one in flight, and their p50 as a multiple of it");
    println!("Each row is the median of {} turns; a size takes about a minute.", turns::ROUNDS);
    println!();
    println!(
        "{:>7} {:>9} {:>9} {:>12} {:>10} {:>10} {:>13} {:>9} {:>7}",
        "bytes",
        "in flight",
        "mode",
        "proposals/s",
        "p50 us",
        "p99 us",
        "CPU s/million",
        "floor us",
        "floor x"
    );
    let mut cluster = Cluster::start(directory, None)?;
    // The first measurement is not printed: the files of a new journal are still being filled, and
    // caches are cold.
    let warm_up =
        Load { bytes: 16, in_flight: 1024, mode: Mode::Callback, seconds: options.seconds };
    cluster.measure(&warm_up)?;
    for bytes in options.sizes.iter().map(|&bytes| bytes as usize) {
        let in_flight = options.in_flight.iter().map(|&count| count as usize);
        let loads = in_flight.flat_map(|in_flight| {
            let load = move |&mode| Load { bytes, in_flight, mode, seconds: options.seconds };
            modes(in_flight).iter().map(load)
        });
        let (one, more): (Vec<Load>, Vec<Load>) = loads.partition(|load| load.in_flight == 1);
        if !one.is_empty() {
            beside_floor(directory, &mut cluster, bytes, &one)?;
        }
        let rows = turns::measure(&mut cluster, &more, || Ok(()))?;
        for (load, row) in more.iter().zip(&rows) {
            print_row(load, row, None);
        }
    }
    cluster.stop()?;
    tls::run(directory, options.seconds)
}

fn modes(in_flight: usize) -> &'static [Mode] {
    match in_flight {
        1 => &[Mode::Callback, Mode::Thread],
        n if n >= BATCH => &[Mode::Callback, Mode::Batch(BATCH)],
        _ => &[Mode::Callback],
    }
}

/// Measures the rows with one proposal in flight, and the floor before each of their rounds.
fn beside_floor(
    directory: &Path,
    cluster: &mut Cluster,
    bytes: usize,
    loads: &[Load],
) -> Outcome<()> {
    let mut floors_us = Vec::new();
    let rows = turns::measure(cluster, loads, || {
        floors_us.push(floor::measure_p50_us(directory, bytes, loads[0].seconds)?);
        Ok(())
    })?;
    let floor_us = turns::median(floors_us);
    for (load, row) in loads.iter().zip(&rows) {
        print_row(load, row, Some(floor_us));
    }
    Ok(())
}

fn print_row(load: &Load, row: &Row, floor_us: Option<f64>) {
    let (floor, multiple) = match floor_us {
        Some(floor) => (format!("{floor:.0}"), format!("{:.2}", row.p50_us / floor)),
        None => (String::from("-"), String::from("-")),
    };
    println!(
        "{:>7} {:>9} {:>9} {:>12.0} {:>10.0} {:>10.0} {:>13.2} {:>9} {:>7}",
        load.bytes,
        load.in_flight,
        load.mode.to_string(),
        row.per_second,
        row.p50_us,
        row.p99_us,
        row.cpu_seconds_per_million,
        floor,
        multiple
    );
}

/// Refuses an in-memory file system (tmpfs), where a sync costs nothing and the results
/// would be meaningless.
fn refuse_memory(directory: &Path) -> Outcome<()> {
    if file_system(directory)? == libc::TMPFS_MAGIC {
        return Err(format!(
            "{} lies in memory (tmpfs): name a folder on a disk with --directory",
            directory.display()
        )
        .into());
    }
    Ok(())
}
