//! Short turns on clusters that are already warm: the steady rows, and what TLS costs.

use std::collections::btree_map::{BTreeMap, Entry};

use super::cluster::{BenchTransport, Cluster, Measured, Setup};
use super::context::Bench;
use super::driver::{Load, Mode};
use super::figures::{
    CPU, DEVICE, FLOOR, Figure, OF_FLOOR, P50, P50_OF_PLAIN, P99, P999, PLAIN_P50, PLAIN_RATE,
    RATE, RATE_OF_PLAIN, REFUSED, TurnResult, WRITTEN,
};
use super::report::{Report, ResultTable};
use super::{floor, turns};
use crate::result::CliResult;

const WARM_UP: Load = Load { bytes: 16, in_flight: 1024, mode: Mode::Callback };

const STEADY: ResultTable = ResultTable {
    kind: "steady",
    title: "steady: a warm cluster, once the load is steady\n\
            floor: the p50 of a bare replicator with one write in flight, in whole blocks of 4 KiB",
    figures: &[RATE, P50, P99, P999, CPU, WRITTEN, DEVICE, REFUSED, FLOOR, OF_FLOOR],
};

const TLS: ResultTable = ResultTable {
    kind: "tls",
    title: "tls: connections with TLS (`cluster_key`), in turn with plain ones",
    figures: &[RATE, PLAIN_RATE, RATE_OF_PLAIN, P50, PLAIN_P50, P50_OF_PLAIN, P99, P999, REFUSED],
};

pub fn run(bench: &Bench, loads: &[Load], report: &mut Report) -> CliResult<()> {
    report.begin(&STEADY)?;
    let mut clusters = Clusters { bench, running: BTreeMap::new() };
    let is_single = |load: &Load| load.in_flight == 1;
    for loads in loads.chunk_by(|a, b| a.bytes == b.bytes && is_single(a) == is_single(b)) {
        let floor =
            || floor::measure_p50_us(bench.directory, loads[0].bytes, bench.options.seconds);
        let reference = || is_single(&loads[0]).then(floor).transpose();
        let rows = turns::measure(bench, loads, reference, |build, load, &floor_us| {
            let measured = clusters.measure(build, BenchTransport::Plain, load)?;
            let of_floor = floor_us.map(|floor_us| measured.row.p50_us / floor_us);
            Ok(figures(&measured, [(FLOOR, floor_us), (OF_FLOOR, of_floor)]))
        })?;
        report.add(&STEADY, &rows)?;
    }
    clusters.stop()
}

pub fn run_tls(bench: &Bench, loads: &[Load], report: &mut Report) -> CliResult<()> {
    report.begin(&TLS)?;
    let mut clusters = Clusters { bench, running: BTreeMap::new() };
    for loads in loads.chunks(1) {
        let turn = |build, load: &Load, _: &()| {
            let plain = clusters.measure(build, BenchTransport::Plain, load)?.row;
            let tls = clusters.measure(build, BenchTransport::Tls, load)?;
            let relative = [
                (PLAIN_RATE, Some(plain.per_second)),
                (RATE_OF_PLAIN, Some(tls.row.per_second / plain.per_second)),
                (PLAIN_P50, Some(plain.p50_us)),
                (P50_OF_PLAIN, Some(tls.row.p50_us / plain.p50_us)),
            ];
            Ok(figures(&tls, relative))
        };
        report.add(&TLS, &turns::measure(bench, loads, || Ok(()), turn)?)?;
    }
    clusters.stop()
}

fn figures<const N: usize>(
    measured: &Measured,
    more: [(&'static Figure, Option<f64>); N],
) -> TurnResult {
    let Measured { row, usage, payload_bytes } = measured;
    let mut turn = vec![
        (RATE, Some(row.per_second)),
        (P50, Some(row.p50_us)),
        (P99, Some(row.p99_us)),
        (P999, row.p999_us),
        (CPU, Some(row.cpu_seconds_per_million)),
        (WRITTEN, usage.written_bytes.map(|bytes| bytes / payload_bytes)),
        (DEVICE, usage.device_bytes.map(|bytes| bytes / payload_bytes)),
        (REFUSED, row.refused),
    ];
    turn.extend(more);
    turn
}

/// A cluster for each setup. It is started for its first turn, and again after a
/// turn that failed.
struct Clusters<'a> {
    bench: &'a Bench<'a>,
    running: BTreeMap<Setup, Cluster>,
}

impl Clusters<'_> {
    fn measure(
        &mut self,
        build: usize,
        transport: BenchTransport,
        load: &Load,
    ) -> CliResult<Measured> {
        let seconds = self.bench.options.seconds;
        let setup = Setup::new(build, transport, load);
        let cluster = match self.running.entry(setup) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let mut cluster = Cluster::start(self.bench, setup)?;
                // The files of a new journal are still being created, and caches are cold.
                cluster.measure(&WARM_UP, seconds)?;
                entry.insert(cluster)
            }
        };
        cluster.measure(load, seconds).inspect_err(|_| {
            self.running.remove(&setup);
        })
    }

    fn stop(self) -> CliResult<()> {
        self.running.into_values().try_for_each(Cluster::stop)
    }
}
