//! `make bench-compare`: the rows of `raftctl bench` for two builds, in alternating turns.

mod report;
mod trend;

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use libraft_rig::bench::Members;
use raftctl::bench::driver::{Load, Mode};
use raftctl::bench::folder::Folder;
use raftctl::bench::report::ResultTable;
use raftctl::bench::turns::{Bench, Turns};
use raftctl::bench::{BenchOptions, loads};

use crate::Outcome;
use report::Comparison;

/// The first version of the members' protocol that has all commands.
const VERSION_MIN: u32 = 3;
/// The first version that has the mode `evaluate`.
const VERSION_EVALUATE: u32 = 4;

#[derive(Args)]
pub struct CompareOptions {
    /// The raftctl to judge
    this: PathBuf,
    /// The raftctl of another build. Rows that it does not know are shown as `-`
    base: PathBuf,
    #[command(flatten)]
    bench: BenchOptions,
}

pub fn run(CompareOptions { this, base, bench: options }: &CompareOptions) -> Outcome<()> {
    let found = |path: &Path| path.canonicalize().map_err(|it| format!("{}: {it}", path.display()));
    let programs = [found(this)?, found(base)?];
    let tables = loads::tables(options)?;
    let folder = Folder::on_disk(&options.directory)?;
    let directories = ["this", "base"].map(|build| folder.path().join(build));
    for directory in &directories {
        std::fs::create_dir(directory)?;
    }
    // A base that does not run fails in each row, and the results of this build are still shown.
    let base_version = protocol_version(&programs[1], &directories[1]).unwrap_or(u32::MAX);
    if base_version < VERSION_MIN {
        return Err(format!("{} is too old for a comparison", base.display()).into());
    }
    let mut comparison = Comparison::start(options, folder.path(), base)?;
    for (kind, loads) in tables {
        let table = ResultTable::of(kind);
        comparison.begin(table)?;
        let mut builds =
            [0, 1].map(|it| Bench::new(kind, options, &programs[it], &directories[it]));
        for loads in loads::sets(kind, &loads) {
            let rows = measure(&mut builds, base_version, loads, options.rounds)?;
            for (load, row) in loads.iter().zip(&rows) {
                comparison.add(table, load, row)?;
            }
        }
        for build in builds {
            build.stop()?;
        }
    }
    comparison.finish()
}

/// Measures each load with each build once per round. Returns the turns of this build and of the
/// base for each load.
fn measure(
    builds: &mut [Bench; 2],
    base_version: u32,
    loads: &[Load],
    rounds: u64,
) -> Outcome<Vec<[Turns; 2]>> {
    let mut rows = vec![[Ok(Vec::new()), Ok(Vec::new())]; loads.len()];
    let mut order = [0, 1];
    for _ in 0..rounds {
        let reference = builds[0].reference(&loads[0])?;
        for (load, row) in loads.iter().zip(&mut rows) {
            let base_has_mode = load.mode != Mode::Evaluate || base_version >= VERSION_EVALUATE;
            for build in order.into_iter().filter(|build| *build == 0 || base_has_mode) {
                builds[build].add_turn(&mut row[build], load, reference);
            }
        }
        // A turn leaves work behind for the disk, so neither build may always come second.
        order.reverse();
    }
    Ok(rows)
}

/// A member tells its version when its group has started.
fn protocol_version(program: &Path, directory: &Path) -> Outcome<u32> {
    let folder = Folder::create(directory)?;
    let mut command = Command::new(program);
    command.args(["bench-member", "1"]).arg(folder.path().join("member"));
    let members = Members::start([command])?;
    let version = members.version;
    members.stop()?;
    Ok(version)
}
