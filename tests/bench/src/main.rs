//! The benchmarks that only the project needs: see docs/internals/benchmarks.md.

mod compare;
mod groups;
mod member;
mod memory;
mod snapshots;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

use compare::CompareOptions;
use groups::GroupRows;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
enum Command {
    /// Measure the rows of `raftctl bench` with two builds, in alternating turns
    ///
    /// A difference is marked if it exceeds the spread of the turns of both builds, which needs at
    /// least 3 rounds. Differences do not affect the exit code.
    Compare(CompareOptions),
    /// Measure how quickly a state reaches a new member, and what a backup costs
    Snapshots {
        /// Where to put the data
        #[arg(long, default_value = "target/bench", value_name = "DIR")]
        directory: PathBuf,
        /// The size of the state
        #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
        state_mib: u64,
        /// Only time one transfer and one backup, beside a direct write
        #[arg(long)]
        brief: bool,
    },
    /// Measure what many idle groups cost, and how soon they serve after a failure
    Groups {
        /// Where to put the data
        #[arg(long, default_value = "target/bench", value_name = "DIR")]
        directory: PathBuf,
        /// How many groups each of the three nodes has
        #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
        groups: u64,
        /// Which kinds of rows to measure
        #[arg(
            long,
            value_delimiter = ',',
            default_value = "idle,busy,deleted",
            value_name = "KINDS"
        )]
        rows: Vec<GroupRows>,
    },
    #[command(hide = true)]
    GroupsNode { node_id: u64, listen_address: String, directory: PathBuf },
    #[command(hide = true)]
    Member(member::MemberOptions),
    /// Runs as raftctl, whose program the tests of this package cannot ask cargo for
    #[command(hide = true)]
    Raftctl {
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

fn main() -> Outcome<ExitCode> {
    match Command::parse() {
        Command::Compare(options) => compare::run(&options),
        Command::Snapshots { directory, state_mib, brief: true } => {
            snapshots::run_briefly(&directory, state_mib)
        }
        Command::Snapshots { directory, state_mib, .. } => snapshots::run(&directory, state_mib),
        Command::Groups { directory, groups, rows } => groups::run(&directory, groups, &rows),
        Command::GroupsNode { node_id, listen_address, directory } => {
            groups::node::run_node(node_id, listen_address, &directory)
        }
        Command::Member(options) => member::run(&options),
        Command::Raftctl { arguments } => {
            return Ok(raftctl::main(["raftctl".into()].into_iter().chain(arguments)));
        }
    }?;
    Ok(ExitCode::SUCCESS)
}
