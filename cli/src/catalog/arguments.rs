//! The arguments of the commands for a catalog, and their help texts.

use std::ffi::OsString;

use clap::{Args, Subcommand};

use crate::target::NodeTarget;

#[derive(Subcommand)]
pub enum CatalogSubcommand {
    /// List the groups of the cluster's catalog
    ///
    /// A majority of the catalog's voters must run. `status --all` lists the groups of one node.
    Groups {
        #[command(flatten)]
        target: NodeTarget,
        /// Only the groups that have a replica on this node
        #[arg(long, value_name = "ID")]
        node: Option<u64>,
        /// Only the groups that form or move
        #[arg(long)]
        unsettled: bool,
        /// Instead, the replicas that nodes have yet to delete, after a move or a deletion
        #[arg(long, conflicts_with = "unsettled")]
        evicted: bool,
    },
    /// Create a group through the catalog, empty or from a backup
    ///
    /// A majority of its nodes must run. The others start it when they return.
    #[command(
        after_help = "Examples:\n  raftctl create 17 --data lobby\n  raftctl create 18 1 2 3"
    )]
    Create {
        #[command(flatten)]
        target: NodeTarget,
        /// The id of the new group
        group: u64,
        /// The nodes of its voters; by default those that run and have the fewest replicas
        nodes: Vec<u64>,
        /// How many nodes the catalog chooses
        #[arg(long, default_value_t = 3, value_name = "COUNT", conflicts_with = "nodes")]
        voters: u64,
        /// What the application's `start` callback receives, such as the kind of the group
        ///
        /// In a catalog of stores, `memory` keeps this store in memory.
        #[arg(long, value_name = "TEXT")]
        data: Option<OsString>,
        /// The version of its state machine from the first entry on
        #[arg(long, default_value_t = 0, value_name = "VERSION")]
        machine_version: u64,
        /// Begin from this backup, which may be one of another group. `backups list` has the names
        #[arg(long, value_name = "NAME")]
        backup: Option<String>,
        /// Begin empty although the archive has backups of this id, which are then outdated
        #[arg(long, conflicts_with = "backup")]
        empty: bool,
    },
    /// Move a replica of a catalog's group to another node
    ///
    /// Returns when the new member has the state and votes. The old node then deletes its replica.
    /// The move continues if the command is interrupted: repeat the command to wait for it, or move
    /// the replica back.
    #[command(after_help = "Example:\n  raftctl move 17 3 4")]
    Move {
        #[command(flatten)]
        target: NodeTarget,
        group: u64,
        /// The node that has the replica
        from: u64,
        /// The node that gets it, a member of the catalog
        to: u64,
    },
    /// Give a catalog's group any set of voters
    ///
    /// The nodes that are not named delete their replicas, once the others have the state.
    #[command(after_help = "Example:\n  raftctl set-members 17 1 2 3 4 5")]
    SetMembers {
        #[command(flatten)]
        target: NodeTarget,
        group: u64,
        /// All nodes of its voters
        #[arg(required = true)]
        nodes: Vec<u64>,
    },
    /// Even out the number of replicas on the catalog's nodes
    ///
    /// Makes the fewest moves that bring the nodes within one replica of each other. Nodes that are
    /// away are left out. If the command fails or is interrupted, repeat it.
    Rebalance(MoveArguments),
    /// Move all replicas off a node, and remove it from the catalog
    ///
    /// The node may be down. The catalog no longer chooses it for new groups, and the other nodes
    /// are evened out as by `rebalance`. If it votes in the catalog, a learner gets its vote. If
    /// the command fails or is interrupted, repeat it.
    Retire {
        #[command(flatten)]
        moving: MoveArguments,
        /// The node that is to leave
        node: u64,
        /// Give up an unfinished retirement, so that the node takes replicas again
        #[arg(long)]
        cancel: bool,
    },
    /// Delete a catalog's group and its data for good, on all nodes
    ///
    /// Shows what is lost, and asks for confirmation before it changes anything.
    DeleteGroup {
        #[command(flatten)]
        target: NodeTarget,
        group: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct MoveArguments {
    #[command(flatten)]
    pub target: NodeTarget,
    /// How many groups are moved at a time
    #[arg(long, default_value_t = 8, value_name = "GROUPS")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=16))]
    pub concurrency: u8,
}
