//! `raftctl bench`: measures three replicas on one host, and compares them with what the host can
//! do without Raft (the *floor*).

use libraft_rig::bench::{Folder, refuse_memory};

pub mod checksum;
pub mod cluster;
pub mod context;
pub mod driver;
pub mod figures;
pub mod floor;
pub mod loads;
pub mod member;
pub mod report;
pub mod steady;
pub mod sustained;
pub mod turns;

use crate::arguments::{BenchOptions, BenchRows, CliCommand};
use crate::program::own_program;
use crate::result::CliResult;
use context::Bench;
use report::Report;

/// Runs one of the commands whose names begin with `bench`.
pub fn run_command(command: CliCommand) -> CliResult<()> {
    match command {
        CliCommand::Bench(options) => run(&options),
        CliCommand::BenchMember { arguments } => member::run(&arguments),
        CliCommand::BenchFloorPeer { arguments } => floor::run_peer(&arguments),
        _ => Err("this command is no benchmark".into()),
    }
}

fn run(options: &BenchOptions) -> CliResult<()> {
    let mut programs = vec![own_program()?];
    if let Some(base) = &options.base {
        let missing = |error| format!("--base {}: {error}", base.display());
        programs.push(base.canonicalize().map_err(missing)?);
    }
    let tables: Vec<_> =
        loads::kinds(options).into_iter().map(|kind| (kind, loads::of(kind, options))).collect();
    if tables.iter().any(|(_, loads)| loads.is_empty()) {
        return Err("no row has these modes: `thread` needs 1 in flight, and `batch` 64".into());
    }
    let folder = Folder::create(&options.directory)
        .map_err(|error| format!("no folder in {}: {error}", options.directory.display()))?;
    refuse_memory(folder.path())?;
    let bench = Bench { options, directory: folder.path(), programs };
    let mut report = Report::start(&bench)?;
    for (kind, loads) in &tables {
        match kind {
            BenchRows::Steady => steady::run(&bench, loads, &mut report)?,
            BenchRows::Sustained => sustained::run(&bench, loads, &mut report)?,
            BenchRows::Tls => steady::run_tls(&bench, loads, &mut report)?,
        }
    }
    report.finish()
}
