//! The command line of `raftctl serve`, and its help.

use std::path::PathBuf;

use clap::Args;
use libraft::InitialMember;

use super::log::LogFormat;
use crate::keys::{BackupKeyArguments, ClusterKeyArguments};

/// Run a member of a store, a node of a catalog of stores, or a witness, until SIGTERM or SIGINT
///
/// It is the same member as that of a program that opens the store, for example the third voter
/// beside two such programs. The cluster key comes from --cluster-key-file, or else from the
/// variable LIBRAFT_CLUSTER_KEY. SIGHUP reads the files of all keys and certificates again, but
/// not --config. The log goes to the standard error. The exit code is 0 after a signal, and 1 if
/// the node cannot start or has failed.
#[derive(Args)]
#[command(after_help = "Example:
  raftctl serve --cluster shop --node-id 3 --directory /var/lib/shop --cluster-key-file shop.key \\
      --members 1=10.0.0.1:7001,2=10.0.0.2:7001,3=10.0.0.3:7001")]
pub struct ServeArguments {
    /// A file in TOML with any of these flags and of the options, such as `tick_ms = "50ms"`
    ///
    /// Its names have `_` in place of `-`, and `members` is a table. The command line overrides it.
    #[arg(short, long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// The name of the cluster
    #[arg(long, value_name = "NAME", required_unless_present = "config")]
    pub(super) cluster: Option<String>,
    /// The id of this node
    #[arg(long, value_name = "ID", required_unless_present = "config")]
    pub(super) node_id: Option<u64>,
    /// The data directory of the node
    #[arg(short, long, env = "LIBRAFT_DIRECTORY", value_name = "DIR")]
    #[arg(required_unless_present = "config")]
    pub(super) directory: Option<PathBuf>,
    /// The id of the group, or of the catalog; by default 1
    #[arg(short, long, value_name = "ID")]
    pub(super) group: Option<u64>,
    /// Experimental: keep the keys in this directory, instead of in memory
    #[arg(long, value_name = "DIR")]
    pub(super) store_directory: Option<PathBuf>,
    /// Experimental: run a catalog, whose groups are all stores
    ///
    /// `raftctl create` makes one. Each gets the options of this command, and a folder of its own
    /// in --store-directory. With `--data memory` it stays in memory.
    #[arg(long, conflicts_with = "restore_from")]
    pub(super) catalog: bool,
    /// Experimental: run a witness, for a store or for any program's state machine
    ///
    /// It votes and keeps the log, but has no state. Give it the `tick_ms` and `election_ticks` of
    /// the other members.
    #[arg(long, conflicts_with_all = ["catalog", "store_directory", "backup_to", "restore_from"])]
    pub(super) witness: bool,
    /// If this node is no member at its start, ask the members at these addresses to add it
    ///
    /// They need `clients_max`. The options `join_voters` and `join_key` apply.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(super) join: Vec<String>,
    /// The initial members, the same on each of them and at every start
    ///
    /// Without them and --join, a new node waits to be added.
    #[arg(long, alias = "member", value_name = "ID=ADDRESS", value_delimiter = ',')]
    #[arg(value_parser = member, required_unless_present_any = ["listen_address", "config"])]
    pub(super) members: Vec<InitialMember>,
    /// The address to listen on; by default, that of this node in --members
    #[arg(long, value_name = "ADDRESS")]
    pub(super) listen_address: Option<String>,
    /// The address that other nodes connect to, if it differs from --listen-address
    #[arg(long, value_name = "ADDRESS")]
    pub(super) advertised_address: Option<String>,
    #[command(flatten)]
    pub(super) cluster_keys: ClusterKeyArguments,
    /// Serve /metrics, /health and /ready on this address, without authentication
    #[arg(long, value_name = "ADDRESS")]
    pub(super) http_address: Option<String>,
    /// The archive for scheduled backups and for a restore: a directory, or s3://BUCKET/PREFIX
    ///
    /// Set the schedule and the retention with --option, such as `backup_interval_ms=10s`.
    #[arg(long, value_name = "ARCHIVE")]
    pub(super) backup_to: Option<String>,
    #[command(flatten)]
    pub(super) backup_keys: BackupKeyArguments,
    /// Rehearse a restore: a new group begins with the newest backup in this archive
    ///
    /// The archive is only read. It needs another --cluster than the backup's, and no --backup-to.
    #[arg(long, value_name = "ARCHIVE")]
    pub(super) restore_from: Option<String>,
    /// Any other option of the node or the group that is a number, a duration, a size, `true`,
    /// `false` or a text
    ///
    /// For example `priority=-1`, or `log_directory=/mnt/fast`. May be repeated.
    #[arg(short, long = "option", value_name = "NAME=VALUE")]
    pub(super) options: Vec<String>,
    /// The form of the log; by default text
    #[arg(long, value_name = "FORMAT")]
    pub(super) log_format: Option<LogFormat>,
    /// Also log the records for developers
    #[arg(short, long)]
    pub(super) verbose: bool,
}

fn member(text: &str) -> Result<InitialMember, &'static str> {
    let parse = |(id, address): (&str, &str)| Some(InitialMember::new(id.parse().ok()?, address));
    text.split_once('=').and_then(parse).ok_or("must be ID=ADDRESS, such as 1=10.0.0.1:7001")
}
