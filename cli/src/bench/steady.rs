//! Short turns on clusters that are already warm: the steady rows, and what TLS costs.

use std::collections::btree_map::{BTreeMap, Entry};
use std::path::Path;

use super::cluster::{BenchTransport, Cluster, Measured, Setup};
use super::driver::{Load, Mode};
use super::figures::{
    CPU, DEVICE, FLOOR, Figure, OF_FLOOR, P50, P50_OF_PLAIN, P99, P999, PLAIN_P50, PLAIN_RATE,
    RATE, RATE_OF_PLAIN, REFUSED, TurnResult, WRITTEN,
};
use super::report::ResultTable;
use crate::result::CliResult;

const WARM_UP: Load = Load { bytes: 16, in_flight: 1024, mode: Mode::Callback };

pub const STEADY: ResultTable = ResultTable {
    kind: "steady",
    title: "steady: a warm cluster, once the load is steady\n\
            floor: the p50 of a bare replicator with one write in flight, in whole blocks of 4 KiB",
    figures: &[RATE, P50, P99, P999, CPU, WRITTEN, DEVICE, REFUSED, FLOOR, OF_FLOOR],
};

pub const TLS: ResultTable = ResultTable {
    kind: "tls",
    title: "tls: connections with TLS (`cluster_key`), in turn with plain ones",
    figures: &[RATE, PLAIN_RATE, RATE_OF_PLAIN, P50, PLAIN_P50, P50_OF_PLAIN, P99, P999, REFUSED],
};

/// A cluster for each setup. It is started for its first turn, and again after a
/// turn that failed.
pub struct WarmClusters<'a> {
    program: &'a Path,
    directory: &'a Path,
    /// The length of a turn.
    seconds: f64,
    running: BTreeMap<Setup, Cluster>,
}

impl<'a> WarmClusters<'a> {
    pub fn new(program: &'a Path, directory: &'a Path, seconds: f64) -> WarmClusters<'a> {
        WarmClusters { program, directory, seconds, running: BTreeMap::new() }
    }

    pub fn steady_turn(&mut self, load: &Load, floor_us: Option<f64>) -> CliResult<TurnResult> {
        let measured = self.measure(BenchTransport::Plain, load)?;
        let of_floor = floor_us.map(|floor_us| measured.answer.p50_us / floor_us);
        Ok(figures(&measured, [(FLOOR, floor_us), (OF_FLOOR, of_floor)]))
    }

    pub fn tls_turn(&mut self, load: &Load) -> CliResult<TurnResult> {
        let plain = self.measure(BenchTransport::Plain, load)?.answer;
        let tls = self.measure(BenchTransport::Tls, load)?;
        let relative = [
            (PLAIN_RATE, Some(plain.per_second())),
            (RATE_OF_PLAIN, Some(tls.answer.per_second() / plain.per_second())),
            (PLAIN_P50, Some(plain.p50_us)),
            (P50_OF_PLAIN, Some(tls.answer.p50_us / plain.p50_us)),
        ];
        Ok(figures(&tls, relative))
    }

    pub fn stop(self) -> CliResult<()> {
        self.running.into_values().try_for_each(Cluster::stop)
    }

    fn measure(&mut self, transport: BenchTransport, load: &Load) -> CliResult<Measured> {
        let setup = Setup::new(transport, load);
        let cluster = match self.running.entry(setup) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let mut cluster = Cluster::start(self.program, self.directory, setup)?;
                // The files of a new journal are still being created, and caches are cold.
                cluster.measure(&WARM_UP, self.seconds)?;
                entry.insert(cluster)
            }
        };
        cluster.measure(load, self.seconds).inspect_err(|_| {
            self.running.remove(&setup);
        })
    }
}

fn figures<const N: usize>(
    measured: &Measured,
    more: [(&'static Figure, Option<f64>); N],
) -> TurnResult {
    let Measured { answer, cpu_seconds_per_million, usage, payload_bytes } = measured;
    let mut turn = vec![
        (RATE, Some(answer.per_second())),
        (P50, Some(answer.p50_us)),
        (P99, Some(answer.p99_us)),
        (P999, Some(answer.p999_us)),
        (CPU, Some(*cpu_seconds_per_million)),
        (WRITTEN, usage.written_bytes.map(|bytes| bytes / payload_bytes)),
        (DEVICE, usage.device_bytes.map(|bytes| bytes / payload_bytes)),
        (REFUSED, Some(answer.refused)),
    ];
    turn.extend(more);
    turn
}
