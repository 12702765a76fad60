//! The sustained rows: a fresh cluster writes more than its journal holds, and is measured from its
//! first proposal on.
//!
//! Progress is read from the followers while the leader runs the load.

use std::time::{Duration, Instant};

use super::cluster::{Cluster, MEMBERS};
use super::driver::Load;
use super::figures::{
    CPU, DEVICE, DISK, FIRST, OF_DISK, P50, P99, P999, PAYLOAD, REFUSED, RESTORES, TurnResult,
    WORST, WRITTEN,
};
use super::member::TIMEOUT;
use super::report::ResultTable;
use crate::result::CliResult;

const MIB: usize = 1 << 20;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

pub const SUSTAINED: ResultTable = ResultTable {
    kind: "sustained",
    title: "sustained: a fresh cluster, from its first proposal on\n\
            MiB/s: the payload of the three members together, also in the first and the worst second",
    figures: &[
        PAYLOAD, FIRST, WORST, DISK, OF_DISK, P50, P99, P999, CPU, WRITTEN, DEVICE, REFUSED,
        RESTORES,
    ],
};

/// Runs the load until all members have applied `entries`. `disk` is the disk's rate in MiB/s.
pub fn measure(
    mut cluster: Cluster,
    load: &Load,
    entries: u64,
    disk: Option<f64>,
) -> CliResult<TurnResult> {
    let leader = cluster.leader()?;
    let first_index = cluster.wait_for_all(leader)?;
    let usage_before = cluster.usage()?;
    let begun = Instant::now();
    cluster.begin(leader, load)?;
    let mut samples = vec![Sample { seconds: 0.0, mib: 0.0 }];
    let mut slowest = 0;
    let mut advanced = begun;
    while slowest < entries {
        std::thread::sleep(SAMPLE_INTERVAL);
        let applied = cluster.applied_by_followers(leader)?.map(|index| index - first_index);
        let slower = applied[0].min(applied[1]);
        let faster = applied[0].max(applied[1]);
        // The leader has applied at least what the faster follower has.
        let mib = (slower + 2 * faster) as f64 * load.bytes as f64 / MIB as f64;
        samples.push(Sample { seconds: begun.elapsed().as_secs_f64(), mib });
        if slower > slowest {
            slowest = slower;
            advanced = Instant::now();
        } else if advanced.elapsed() > TIMEOUT {
            return Err(
                format!("a member has been stuck at entry {slowest} for {TIMEOUT:?}").into()
            );
        }
    }
    let usage = cluster.usage()?.since(&usage_before);
    let answer = cluster.end(leader)?;
    let Sample { seconds, mib } = samples[samples.len() - 1];
    let payload_bytes = mib * MIB as f64;
    let proposals = payload_bytes / (MEMBERS * load.bytes) as f64;
    let rates = rates_of_seconds(&samples);
    Ok(vec![
        (PAYLOAD, Some(mib / seconds)),
        (FIRST, rates.first().copied()),
        (WORST, rates.into_iter().reduce(f64::min)),
        (DISK, disk),
        (OF_DISK, disk.map(|disk| mib / seconds / disk)),
        (P50, Some(answer.p50_us)),
        (P99, Some(answer.p99_us)),
        (P999, Some(answer.p999_us)),
        (CPU, Some(usage.cpu_seconds / proposals * 1e6)),
        (WRITTEN, usage.written_bytes.map(|bytes| bytes / payload_bytes)),
        (DEVICE, usage.device_bytes.map(|bytes| bytes / payload_bytes)),
        (REFUSED, Some(answer.refused)),
        (RESTORES, Some(cluster.sum("restores")?)),
    ])
}

/// The payload that the members together had applied at a time.
#[derive(Clone, Copy)]
struct Sample {
    seconds: f64,
    mib: f64,
}

/// The MiB/s in the second that follows each sample. The seconds overlap, so that a stall is not
/// split between two of them.
fn rates_of_seconds(samples: &[Sample]) -> Vec<f64> {
    let rates = samples.iter().enumerate().filter_map(|(position, from)| {
        let to = samples[position..].iter().find(|to| to.seconds >= from.seconds + 1.0)?;
        Some((to.mib - from.mib) / (to.seconds - from.seconds))
    });
    rates.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_across_two_seconds_is_the_worst_second() {
        let mib = [0.0, 50.0, 100.0, 150.0, 150.0, 150.0, 200.0, 250.0];
        let samples: Vec<Sample> =
            (0..).zip(mib).map(|(half, mib)| Sample { seconds: half as f64 / 2.0, mib }).collect();
        assert_eq!(rates_of_seconds(&samples), [100.0, 100.0, 50.0, 0.0, 50.0, 100.0]);
        assert!(rates_of_seconds(&samples[..2]).is_empty(), "less than a second");
    }
}
