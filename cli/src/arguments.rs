//! The command-line arguments and their help texts.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;

use crate::call::CallArguments;
use crate::catalog::CatalogSubcommand;
use crate::keys::ClientKeyArguments;
use crate::replace::ReplaceArguments;
use crate::restore::RestoreArguments;
use crate::store::StoreSubcommand;
use crate::target::{GroupTarget, NodeTarget, StoppedTarget};
use crate::text::positive_seconds;

/// Inspects and repairs libraft nodes, and benchmarks a host.
///
/// Most commands connect to a running node: specify its data directory with --directory after the
/// command, or once with the variable LIBRAFT_DIRECTORY. From another host, use --endpoints. Any
/// node of a group will do. Changes are forwarded to the leader. A duration or a size may have a
/// unit, as in 30s, 7d or 2GiB.
#[derive(Parser)]
#[command(name = "raftctl", version, infer_subcommands = true)]
#[command(after_help = "Examples:
  export LIBRAFT_DIRECTORY=/var/lib/orders/raft
  raftctl status                    what this node does, and whether something is wrong
  raftctl members                   who is in the group, and who lags
  raftctl add 4 10.0.0.4:4001       adds node 4 as a voter")]
pub struct Arguments {
    #[command(subcommand)]
    pub command: CliCommand,
    /// Give up after this many seconds, with exit code 1
    ///
    /// The default is 10 for status, health, members, metrics, events, and each screen of top. It
    /// is 60 for drain, groups, status --json, and with --all. Changes, moves, snapshots and
    /// backups run for as long as they make progress: the node applies its own timeouts. Except in
    /// calls of a catalog, raftctl gives up on a node that is silent for 30 s.
    #[arg(long, global = true, env = "LIBRAFT_TIMEOUT", value_name = "SECONDS", value_parser = positive_seconds)]
    pub timeout: Option<Duration>,
}

#[derive(Subcommand)]
pub enum CliCommand {
    /// Show the node and its groups, with their last backups and the usage of stores
    ///
    /// More than 16 groups are summed up, and only some that have a problem are listed. With --json
    /// all are listed.
    Status {
        #[command(flatten)]
        target: NodeTarget,
        /// List all groups and all problems
        #[arg(long)]
        all: bool,
    },
    /// Exit with 0 if the node has no problem, and with 1 if it needs attention
    ///
    /// Prints any problems, also those in spite of which the node serves. Use it for alerts, and
    /// `ready` for traffic.
    Health {
        #[command(flatten)]
        target: NodeTarget,
        /// Exit with 0 if every group stays available without this node, whether or not the
        /// node itself works
        #[arg(long)]
        can_stop: bool,
        /// Print all problems, not only the first 20
        #[arg(long)]
        all: bool,
    },
    /// Exit with 0 if the node can serve in all of its groups
    ///
    /// Otherwise prints why not. Use it as the probe for traffic, not to decide whether to restart
    /// a node: a restart does not help a group without a majority.
    #[command(after_help = "Example, for each node of a rolling restart:
  raftctl health --can-stop && systemctl restart orders
  until raftctl ready; do sleep 1; done")]
    Ready(NodeTarget),
    /// Show the members of a group and their replication progress
    ///
    /// On a node with several groups and without --group, shows in how many of them each node votes
    /// and leads.
    Members(GroupTarget),
    /// Show the status with rates and latencies, again and again until Ctrl-C
    ///
    /// Rates cover the last refresh interval, and latencies the last ten. Calls are those that were
    /// made on this node, and one in 64 is timed.
    Top {
        #[command(flatten)]
        target: NodeTarget,
        /// The refresh interval
        #[arg(long, default_value = "1", value_parser = positive_seconds)]
        seconds: Duration,
        /// The number of refreshes; 0 means until Ctrl-C
        #[arg(long, default_value_t = 0)]
        times: u64,
    },
    /// Add a node to a group
    ///
    /// The node must be running, with the group started and without initial members. It receives
    /// the state and the log first, and becomes a voter once it has caught up.
    #[command(after_help = "Example:\n  raftctl add 4 10.0.0.4:4001")]
    Add {
        #[command(flatten)]
        group: GroupTarget,
        /// The id of the new node
        node: u64,
        /// The address at which the others reach it
        address: String,
        /// Add it as a learner, which receives all entries but does not vote
        #[arg(long)]
        learner: bool,
    },
    /// Promote a learner to voter
    Promote {
        #[command(flatten)]
        group: GroupTarget,
        /// The id of the learner's node
        node: u64,
    },
    /// Remove a node from a group
    #[command(after_help = "Example:\n  raftctl remove 3")]
    Remove {
        #[command(flatten)]
        group: GroupTarget,
        /// The id of the node to remove
        node: u64,
        /// The data directory whose members to remove, if the node was added again after it was
        /// emptied or had forgotten the group
        #[arg(long, value_name = "ID")]
        incarnation: Option<String>,
        /// Remove it even if fewer than a majority of the others respond. The group may
        /// stop permanently
        #[arg(long)]
        force: bool,
    },
    /// Replace a voter by another node in a single step
    ///
    /// The old node keeps its vote until the new one has caught up. So the group never has fewer
    /// working voters than before.
    ///
    /// Without --group, the node is replaced in all groups of this node, and in all groups of its
    /// catalog: the new node joins the catalog, gets the replicas of the old one, and then takes
    /// its place in the catalog. If that is interrupted, repeat the command.
    #[command(after_help = "Examples:
  raftctl replace 3 4 10.0.0.4:4001    node 4 takes the place of node 3
  raftctl replace 3 3 10.0.0.3:4001    node 3 comes back with an empty data directory")]
    Replace(ReplaceArguments),
    /// Record the new address of a member that has moved
    ///
    /// Start the node at its new address first. Afterwards the others use that address, even
    /// after they restart. Without `--group`, this changes all groups of the node that is asked:
    /// run it on the node that has moved, which has all of its groups.
    #[command(after_help = "Example:\n  raftctl set-address 3 10.0.1.3:4001")]
    SetAddress {
        #[command(flatten)]
        group: GroupTarget,
        /// The node that has moved
        node: u64,
        /// The address at which the others reach it now
        address: String,
    },
    /// Transfer the leadership of a group to another node
    ///
    /// That node keeps it, whatever its `priority`, while it is fit to lead and not drained.
    Transfer {
        #[command(flatten)]
        group: GroupTarget,
        /// The id of the node that is to lead
        node: u64,
    },
    /// Move the leadership of all groups away from the node, and keep it away
    ///
    /// The node keeps its votes, and leads a group only if no other member can. It stays drained
    /// until `undrain` or a restart, even if the command times out.
    Drain(NodeTarget),
    /// Let a drained node lead again
    Undrain(NodeTarget),
    #[command(flatten)]
    OnCatalog(CatalogSubcommand),
    /// Skip an entry that makes `apply` fail on all members of a group
    ///
    /// The group's error names the entry. Every member skips it from then on, even after restarts.
    /// Restart the applications afterwards. If a new version of the application can apply the
    /// entry, install that instead, so that nothing is lost. The effects of `evaluate` that were
    /// computed from the entry are lost too: the command first says how many.
    Skip {
        #[command(flatten)]
        group: GroupTarget,
        /// The index of the entry
        #[arg(long)]
        index: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Take a snapshot of the node's state
    Snapshot(GroupTarget),
    /// Back up a running group, or all groups; only the new entries are written
    #[command(after_help = "Examples:\n  raftctl backup --all\n  raftctl backup /mnt/backups")]
    Backup {
        #[command(flatten)]
        group: GroupTarget,
        /// Every group of the cluster, also those of other nodes. A catalog needs no backup
        #[arg(long, conflicts_with = "group")]
        all: bool,
        /// A directory or s3://BUCKET/PREFIX that the node can write to, in place of `backup_to`
        archive: Option<PathBuf>,
    },
    /// List, verify or remove the backups in an archive
    #[command(subcommand)]
    Backups(crate::backups::BackupsSubcommand),
    /// Bring groups back from their backups
    ///
    /// Start the application on all initial members, with empty data directories, and run this on
    /// one of them. The nodes read the backups from their `backup_to`. A group that exists is never
    /// changed, so repeat the command to continue it. A catalog spreads its groups over its nodes:
    /// add its learners first.
    #[command(after_help = "Examples:
  raftctl restore                                  the newest backup
  raftctl restore --all                            that of every group
  raftctl restore --before '2027-01-31 12:00:00'   the last one before a mistake")]
    Restore(RestoreArguments),
    /// Let a group that waits for a restore, or for its archive, begin without data
    StartEmpty {
        #[command(flatten)]
        group: GroupTarget,
        /// Begin although the old group has added a backup since this one began to wait
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Print the node's metrics in the Prometheus format
    Metrics(NodeTarget),
    /// Show the events of the node's groups
    Events {
        #[command(flatten)]
        target: NodeTarget,
        /// Keep printing new events, until Ctrl-C
        #[arg(short, long)]
        follow: bool,
    },
    #[command(flatten)]
    OnStore(StoreSubcommand),
    Serve(crate::serve::ServeArguments),
    /// Show the contents of a stopped node's directory
    Inspect(StoppedTarget),
    /// Read all entries and snapshots of a stopped node, and report any damage
    Verify(StoppedTarget),
    /// Continue after the permanent loss of a majority, of any number of groups or of the catalog
    ///
    /// Stop all surviving nodes. If there is only one, run `raftctl recover --lost 2,3` on it.
    /// Otherwise take an `inventory` of each, make a `plan` from those, and `apply` it on each.
    /// Then start them.
    ///
    /// Shows what may be lost, and asks for confirmation before it changes anything.
    Recover(crate::recover::RecoverArguments),
    /// Delete a group's data from a stopped node
    ///
    /// If the group has formed, this data directory never forms or restores it again: it can only
    /// be added by a member that still has the group. So this command cannot be used to restore one
    /// group from a backup. To delete a catalog's group, or one of its replicas, use `delete-group`
    /// or `set-members` on a running node.
    ///
    /// If `inspect` says that the program has yet to delete a group's state, this records that you
    /// have deleted it, and lets the id start again.
    ForgetGroup {
        #[command(flatten)]
        target: StoppedTarget,
        /// The id of the group
        group: u64,
        /// Delete it even if the group has formed. Use this only if the group no longer
        /// depends on this node
        #[arg(long)]
        force: bool,
    },
    /// Allow a node to start after a member has marked its directory as rolled back or copied
    ///
    /// If the directory really lacks votes or entries, its groups can lose acknowledged writes. It
    /// is safe to empty it instead, while its groups have a leader without it.
    LiftMark {
        #[command(flatten)]
        target: StoppedTarget,
        /// Lift the mark. Without this option, the command only shows what could be lost
        #[arg(long)]
        force: bool,
    },
    /// Measure a disk, and report whether it is suitable for a log
    #[command(after_help = "Example:\n  raftctl check-disk /var/lib/orders")]
    CheckDisk {
        /// A directory on the disk
        directory: PathBuf,
        /// Print machine-readable JSON
        #[arg(long)]
        json: bool,
    },
    /// Generate a new secret for the nodes of a cluster, for the option `cluster_key`
    ClusterKey,
    /// Generate a new secret that encrypts backups, for the option `backup_key`
    BackupKey,
    ClientKey(ClientKeyArguments),
    Call(CallArguments),
    /// Benchmark three replicas on this host, and compare with its disk and network without Raft
    #[command(after_help = "Examples:
  raftctl bench --sizes 16 --in-flight 1 --modes callback    one row
  raftctl bench --rows sustained --rounds 1                  the sustained rows, once
  raftctl bench --json > results.json                        all rows")]
    Bench(BenchOptions),
    #[command(hide = true)]
    BenchMember {
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    #[command(hide = true)]
    BenchFloorPeer {
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Print the completions for a shell
    #[command(after_help = "Example:\n  raftctl completions bash > /etc/bash_completion.d/raftctl")]
    Completions {
        /// The shell that is to read them
        shell: Shell,
    },
    /// Write the manual pages into a directory
    #[command(hide = true)]
    Man {
        directory: PathBuf,
    },
}

#[derive(Args)]
pub struct BenchOptions {
    /// Where to put the data
    #[arg(long, default_value = "target/bench", value_name = "DIR")]
    pub directory: PathBuf,
    /// Which kinds of rows to measure
    ///
    /// The default is all kinds, or only `steady` if --sizes, --in-flight or --modes is given.
    #[arg(long, value_delimiter = ',', value_name = "KINDS")]
    pub rows: Vec<BenchRows>,
    /// The proposal sizes in bytes, in place of those of each kind of rows
    #[arg(long, value_delimiter = ',', value_parser = proposal_bytes)]
    pub sizes: Vec<u64>,
    /// How many proposals are in flight, in place of the numbers of each kind of rows
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    pub in_flight: Vec<u64>,
    /// How proposals are made
    ///
    /// The default is all modes for the steady rows, and `callback` for the others.
    #[arg(long, value_delimiter = ',')]
    pub modes: Vec<BenchMode>,
    /// How often each row is measured
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=1000))]
    pub rounds: u64,
    /// How long a steady or TLS row is measured in each round
    #[arg(long, default_value_t = 1.0, value_parser = seconds)]
    pub seconds: f64,
    /// How much payload a sustained row proposes in each round. The default is three journals
    #[arg(long, default_value_t = three_journals_mib(), value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    pub sustained_mib: u64,
    /// Print machine-readable JSON at the end. The tables then go to standard error
    #[arg(long)]
    pub json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum BenchRows {
    /// Short turns on a warm cluster: 16 bytes to 16 KiB, with 1 to 8,192 in flight
    Steady,
    /// A fresh cluster writes large entries through its whole journal, beside the disk's own rate
    Sustained,
    /// Connections with TLS, beside plain ones
    Tls,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum BenchMode {
    /// Each completion makes the next call. The state machine and the completions are ordinary ones
    Default,
    /// The same, but the state machine evaluates, and its effect holds the requests
    Evaluate,
    /// Like default, but both are quick, as in the modes below
    Callback,
    /// One thread waits for each call. Only with 1 in flight
    Thread,
    /// Each call has 64 proposals. Only with at least 64 in flight
    Batch,
}

fn three_journals_mib() -> u64 {
    let options = libraft::NodeOptions::default();
    (3 * options.segment_bytes * options.segments_max) >> 20
}

fn proposal_bytes(text: &str) -> Result<u64, String> {
    let allowed = Some(crate::text::bytes(text)?).filter(|bytes| (1..=8 << 20).contains(bytes));
    allowed.ok_or_else(|| "must be from 1 to 8MiB".to_string())
}

fn seconds(text: &str) -> Result<f64, String> {
    let seconds = positive_seconds(text).ok().map(|length| length.as_secs_f64());
    let allowed = seconds.filter(|seconds| (0.01..=3600.0).contains(seconds));
    allowed.ok_or_else(|| "must be from 0.01 to 3600".to_string())
}
