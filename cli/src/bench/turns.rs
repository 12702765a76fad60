//! One turn of any kind of rows.
//!
//! The speed of a shared host and of its disk drifts within seconds, by more than the differences
//! to be measured. So loads are measured alternately, and each figure is the median of its turns.

use std::path::Path;

use super::cluster::{BenchTransport, Cluster, Setup};
use super::disk::disk_mib_per_second;
use super::driver::Load;
use super::figures::TurnResult;
use super::steady::WarmClusters;
use super::{floor, sustained};
use crate::arguments::{BenchOptions, BenchRows};
use crate::result::CliResult;

/// The turns of a row, or why one of them failed.
pub type Turns = Result<Vec<TurnResult>, String>;

/// Measures the rows of one kind, with the members of one `raftctl`.
pub struct Bench<'a> {
    kind: BenchRows,
    options: &'a BenchOptions,
    program: &'a Path,
    directory: &'a Path,
    warm: WarmClusters<'a>,
}

impl<'a> Bench<'a> {
    pub fn new(
        kind: BenchRows,
        options: &'a BenchOptions,
        program: &'a Path,
        directory: &'a Path,
    ) -> Bench<'a> {
        let warm = WarmClusters::new(program, directory, options.seconds);
        Bench { kind, options, program, directory, warm }
    }

    /// What the host does without Raft: the floor, or the disk's rate.
    pub fn reference(&self, load: &Load) -> CliResult<Option<f64>> {
        let Bench { options, program, directory, .. } = self;
        Ok(match self.kind {
            BenchRows::Steady if load.in_flight == 1 => {
                Some(floor::measure_p50_us(program, directory, load.bytes, options.seconds)?)
            }
            BenchRows::Sustained => Some(disk_mib_per_second(directory, self.sustained_bytes())?),
            BenchRows::Steady | BenchRows::Tls => None,
        })
    }

    /// A turn that fails ends only its own row.
    pub fn add_turn(&mut self, row: &mut Turns, load: &Load, reference: Option<f64>) {
        let Ok(turns) = row else { return };
        match self.turn(load, reference) {
            Ok(turn) => turns.push(turn),
            Err(error) => *row = Err(error.to_string()),
        }
    }

    pub fn stop(self) -> CliResult<()> {
        self.warm.stop()
    }

    fn turn(&mut self, load: &Load, reference: Option<f64>) -> CliResult<TurnResult> {
        match self.kind {
            BenchRows::Steady => self.warm.steady_turn(load, reference),
            BenchRows::Tls => self.warm.tls_turn(load),
            BenchRows::Sustained => {
                let setup = Setup::new(BenchTransport::Plain, load);
                let cluster = Cluster::start(self.program, self.directory, setup)?;
                let entries = self.sustained_bytes().div_ceil(load.bytes) as u64;
                sustained::measure(cluster, load, entries, reference)
            }
        }
    }

    fn sustained_bytes(&self) -> usize {
        (self.options.sustained_mib as usize) << 20
    }
}
