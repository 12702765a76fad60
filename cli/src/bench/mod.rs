//! `raftctl bench`: measures three replicas on one host, and compares them with what the host can
//! do without Raft (the *floor*). The public modules also serve the project's other benchmarks.

mod cluster;
pub mod disk;
pub mod driver;
pub mod figures;
mod floor;
pub mod folder;
pub mod histogram;
pub mod loads;
pub mod member;
mod process;
pub mod report;
mod steady;
mod sustained;
pub mod turns;
pub mod usage;

pub use crate::arguments::BenchOptions;
use crate::arguments::CliCommand;
use crate::program::own_program;
use crate::result::CliResult;
use folder::Folder;
use report::{Report, ResultTable};
use turns::Bench;

/// Runs one of the commands whose names begin with `bench`.
pub(crate) fn run_command(command: CliCommand) -> CliResult<()> {
    match command {
        CliCommand::Bench(options) => run(&options),
        CliCommand::BenchMember { arguments } => member::run(&arguments),
        CliCommand::BenchFloorPeer { arguments } => floor::run_peer(&arguments),
        _ => Err("this command is no benchmark".into()),
    }
}

fn run(options: &BenchOptions) -> CliResult<()> {
    let program = own_program()?;
    let tables = loads::tables(options)?;
    let folder = Folder::on_disk(&options.directory)?;
    let mut report = Report::start(options, folder.path())?;
    for (kind, loads) in tables {
        let table = ResultTable::of(kind);
        report.begin(table)?;
        let mut bench = Bench::new(kind, options, &program, folder.path());
        for loads in loads::sets(kind, &loads) {
            let mut rows = vec![Ok(Vec::new()); loads.len()];
            for _ in 0..options.rounds {
                let reference = bench.reference(&loads[0])?;
                for (load, row) in loads.iter().zip(&mut rows) {
                    bench.add_turn(row, load, reference);
                }
            }
            for (load, row) in loads.iter().zip(&rows) {
                report.add(table, load, row)?;
            }
        }
        bench.stop()?;
    }
    report.finish()
}
