//! The options with which a replica is opened.

use std::sync::Arc;

use super::snapshot::{InitialState, SnapshotMeta};
use crate::machine::MachineKind;
use crate::options::{GroupOptions, NodeOptions};
use crate::types::charter::Charter;
use crate::types::ids::Uuid;

/// The options of a replica.
#[derive(Clone, Debug)]
pub struct ReplicaOptions {
    pub group: Arc<GroupOptions>,
    /// The most `snapshot_log_bytes` that suits the node's log: see
    /// [`ReplicaEvent::LogLimit`](crate::replica::ReplicaEvent::LogLimit).
    pub log_bytes_max: u64,
    /// `None` unless a catalog has started the group.
    pub charter: Option<Arc<Charter>>,
    /// The group is the catalog itself.
    pub is_catalog: bool,
    /// The node runs with `join`, and takes a vote if one becomes free.
    pub is_joiner: bool,
    /// `advertised_address` is the one that other nodes dial, even if the program left it empty.
    pub node: Arc<NodeOptions>,
    /// Identifies the data directory. A directory that was emptied gets a new incarnation.
    pub incarnation: Uuid,
    /// How often the data directory was opened.
    pub boot_counter: u64,
    /// The feature level of this version: see [`crate::types::ids::FEATURE_LEVEL`].
    pub feature_level: u32,
    /// The level that all members support without saying so: that of the catalog whose nodes they
    /// are. 0 without one.
    pub catalog_feature_level: u32,
    pub machine_kind: MachineKind,
    /// See [`StateMachine::evaluates_from`](crate::StateMachine::evaluates_from).
    pub evaluates_from: Option<u64>,
    /// The state machine is the library's own, whose kind an option decides.
    pub is_built_in: bool,
    /// The newest snapshot of the group in this node's store, if it holds a state.
    pub stored_snapshot: Option<Box<SnapshotMeta>>,
    /// The backup with which a new group begins, once it is in the snapshot store.
    pub initial_state: Option<Box<InitialState>>,
    /// The first sequence number for ids. It must be above every number that this replica used
    /// earlier in this boot; 1 if there was none. See
    /// [`Replica::next_sequence`](crate::replica::Replica::next_sequence).
    pub first_sequence: u64,
    /// The Unix time at which the replica is opened; 0 if it is unknown. It only dates snapshots.
    pub unix_seconds: u64,
    /// A random number, from which the first election timeout is drawn.
    pub jitter: u64,
}

impl ReplicaOptions {
    /// Whether proposals are requests at this version of the state machine.
    pub fn evaluates_at(&self, machine_version: u64) -> bool {
        self.evaluates_from.is_some_and(|first| machine_version >= first)
    }
}
