//! What a driver tells a replica: the input of [`crate::replica::Replica::step`].

use std::sync::Arc;

use bytes::Bytes;

use super::entry::Payload;
use super::snapshot::{InitialState, SnapshotMeta, SnapshotTaken};
use crate::log::Admission;
use crate::types::change::Change;
use crate::types::error::{Error, Result};
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::{Envelope, PeerIdentity};

/// Something that happened. `C` is the caller's completion, which the replica hands back with the result.
pub enum Event<C> {
    /// The clock moved by one tick. `jitter` is a fresh random number, from which the next election
    /// timeout is drawn.
    Tick {
        jitter: u64,
    },
    /// A message arrived from a peer whose handshake was checked.
    Message {
        peer: PeerIdentity,
        envelope: Envelope,
    },
    /// Proposals of this node, each a payload and the caller's completion.
    Propose {
        proposals: Vec<(Payload, C)>,
        timeout_ticks: u64,
    },
    /// A linearizable read: completes with an index once the state machine has applied up to it.
    ReadIndex {
        completion: C,
        timeout_ticks: u64,
    },
    /// Completes once the group takes proposals again, and has room for what the caller wants.
    WaitForRoom {
        completion: C,
        timeout_ticks: u64,
        wanted: Wanted,
    },
    /// Changes the membership. A step that adds a node must have the node's incarnation, which the caller
    /// gets by connecting to the node.
    ChangeMembership {
        change: Vec<Change>,
        completion: C,
        timeout_ticks: u64,
    },
    /// Ends the changes for whose completion `is_cancelled` is true, unless they are being made already.
    CancelChanges {
        is_cancelled: fn(&C) -> bool,
    },
    /// Has the group commit that no state machine applies the entry at `index`. Also works if this replica's machine has failed.
    SkipEntry {
        index: Index,
        completion: C,
    },
    /// The backup for which [`crate::replica::Replica::awaits_backup`] is in the snapshot store, or could not be fetched.
    BackupFetched {
        result: Result<InitialState>,
    },
    /// This node answers at `address`, but its data directory was emptied or replaced. It has proved which node it is.
    NodeReturned {
        peer: PeerIdentity,
        address: String,
    },
    TransferLeadership {
        to: NodeId,
        completion: C,
        timeout_ticks: u64,
    },
    /// This node is about to stop. If the replica leads, it transfers leadership to a member that is ready.
    HandOver,
    /// Every record of the effects numbered up to `number` is durable.
    Persisted {
        number: u64,
    },
    /// The answer to a request in `Effects::reads`.
    EntriesRead {
        low: Index,
        entries: Result<Vec<raft::eraftpb::Entry>>,
    },
    /// The state machine is open. Step this once, before all other answers of the machine. The machine has
    /// the state up to `applied_index`: the index that an on-disk machine's `open` returned, or the index of
    /// the local snapshot that another machine was restored from; 0 if it has no state.
    MachineOpened {
        applied_index: Index,
    },
    /// The snapshot from which the machine was being restored, at the start or by `MachineWork::Restore`, is damaged or lost.
    /// Without `is_begun`, the machine has read nothing of it, and is as it was.
    StateLost {
        error: Error,
        is_begun: bool,
    },
    /// The snapshot from which the machine is being restored cannot be read at the moment. This is tried again.
    RestoreDelayed {
        error: Error,
    },
    /// The snapshot at `index` was not received, because there is no space for it. The sender tries again.
    SnapshotDoesNotFit {
        index: Index,
        error: Error,
    },
    /// The oldest outstanding `MachineWork::Apply` is done: one result for each of its entries, in
    /// order.
    Applied {
        results: Vec<Bytes>,
    },
    /// The state machine failed. The replica stops; its pending calls complete with this error's
    /// code.
    MachineFailed {
        error: Error,
    },
    /// The oldest outstanding `MachineWork::TakeSnapshot` is done.
    SnapshotTaken {
        result: Result<SnapshotTaken>,
    },
    TakeSnapshot {
        completion: C,
    },
    /// The outstanding `MachineWork::HashState` is done.
    StateHashed {
        result: Result<StateHash>,
    },
    /// The oldest outstanding `MachineWork::Restore` is done.
    Restored {
        snapshot: Uuid,
    },
    /// The machine has made its state durable up to `index` (on-disk machines).
    MachineSynced {
        index: Index,
    },
    /// A snapshot sent by the leader is complete in the snapshot store and verified.
    SnapshotReceived {
        from: RaftId,
        peer: PeerIdentity,
        term: Term,
        snapshot: SnapshotMeta,
    },
    /// The stored snapshot can neither be sent nor restored, since it is damaged.
    SnapshotDamaged {
        snapshot: Uuid,
    },
    /// `MachineWork::Stream` has failed in the machine, and not in the connection or the receiver. `SnapshotSent` follows.
    StreamFailed {
        error: Error,
    },
    /// The transfer that `Effects::send_snapshots` asked for has ended.
    SnapshotSent {
        to: RaftId,
        succeeded: bool,
    },
    /// A message could not be sent to a node.
    Unreachable {
        node_id: NodeId,
    },
    /// The connection to a node was lost, perhaps with messages that were on their way.
    ConnectionLost {
        node_id: NodeId,
    },
    /// The nodes that cannot be reached have changed, or the reasons.
    DialFailures {
        failures: DialFailures,
    },
    /// A message was dropped before any part of it was sent, because there was no connection or no room.
    NotSent {
        envelope: Envelope,
    },
    /// Whether the log has room for entries has changed.
    Space {
        /// Whether the log admits any entry.
        admission: Admission,
        /// Whether the log admits an entry as large as the largest one that it has refused.
        of_refused: Admission,
        /// The disk has no room for more log than the options ask for.
        is_scarce: bool,
    },
    /// Storage failed for good: the replica neither votes nor acknowledges any more.
    StorageFailed {
        error: Error,
    },
    /// The group is stopped: every pending call completes (unknown or rejected) with `error`'s
    /// code.
    Stop {
        error: Error,
    },
}

/// What a caller wants to propose: usually what was refused last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    pub count: u64,
    pub bytes: u64,
}

/// The BLAKE3 hash of what a state machine has written.
pub type StateHash = [u8; 32];

/// For each node that cannot be reached, why the last attempt to connect has failed.
pub type DialFailures = Arc<[(NodeId, String)]>;
