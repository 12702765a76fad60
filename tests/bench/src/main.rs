//! The benchmarks of groups and snapshots: see docs/internals/benchmarks.md.

mod groups;
mod snapshots;

use std::path::PathBuf;

use clap::Parser;

use groups::GroupRows;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
enum Command {
    /// Measure how quickly a state reaches a new member, and what a backup costs
    Snapshots {
        /// Where to put the data
        #[arg(long, default_value = "target/bench", value_name = "DIR")]
        directory: PathBuf,
        /// The size of the state
        #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
        state_mib: u64,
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
}

fn main() -> Outcome<()> {
    match Command::parse() {
        Command::Snapshots { directory, state_mib } => snapshots::run(&directory, state_mib),
        Command::Groups { directory, groups, rows } => groups::run(&directory, groups, &rows),
        Command::GroupsNode { node_id, listen_address, directory } => {
            groups::node::run_node(node_id, listen_address, &directory)
        }
    }
}
