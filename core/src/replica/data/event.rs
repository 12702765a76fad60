//! The events that a driver reports to a replica: the input of [`crate::replica::Replica::step`].

use std::sync::Arc;

use raft::eraftpb::MessageType::{MsgAppend, MsgAppendResponse};

use super::entry::Payload;
use super::held_log::LogPart;
use super::snapshot::{Fetched, SnapshotMeta, SnapshotTaken};
use super::stored_keys::StoredKeys;
use crate::log::LogAdmission;
use crate::machine::Evaluation;
use crate::types::cancellation::Cancellation;
use crate::types::change::Change;
use crate::types::error::{Error, Result};
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};
use crate::types::refusal::EntryResult;

/// An input to a replica. `C` is the caller's completion, which the replica returns with the
/// result.
pub enum ReplicaEvent<C> {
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
        /// The only term in which they may be appended.
        expected_term: Option<Term>,
    },
    /// A linearizable read: completes with an index once the state machine has applied up to it.
    ReadIndex {
        completion: C,
        timeout_ticks: u64,
    },
    /// Completes once the group accepts proposals again and has room for `wanted`.
    WaitForRoom {
        completion: C,
        timeout_ticks: u64,
        wanted: WantedRoom,
    },
    /// Changes the membership. Any member may be asked.
    ChangeMembership {
        request: ChangeRequest,
        completion: C,
    },
    /// Proposes to skip the entry at `index` on all members. Works even if this replica's state
    /// machine has failed.
    SkipEntry {
        index: Index,
        completion: C,
    },
    /// An operator has chosen how a group begins that has not formed: with the backup of this name,
    /// or empty if that is. Completes when the group has formed so, or the backup has turned out to
    /// be unusable. It has no timeout.
    Begin {
        backup: String,
        completion: C,
    },
    /// The answer to `Effects::fetch`.
    Fetched {
        result: Result<Fetched>,
    },
    /// An authenticated node responds at `address`, but its data directory was emptied or replaced.
    NodeReturned {
        peer: PeerIdentity,
        address: String,
    },
    TransferLeadership {
        to: NodeId,
        completion: C,
        timeout_ticks: u64,
    },
    /// This node is about to stop. If the replica leads, it transfers leadership to a member that
    /// is ready.
    PrepareToStop,
    /// No append has carried the commit index that this leader withholds, so it sends it now.
    AnnounceCommit,
    /// Every record of the effects numbered up to `number` is durable.
    Persisted {
        number: u64,
    },
    /// The answer to a request in `Effects::reads`.
    EntriesRead {
        low: Index,
        entries: Result<Vec<raft::eraftpb::Entry>>,
    },
    /// The state machine is open. Step this once, before any other event from the state machine.
    /// Its state covers the log up to `applied_index`: the index that an on-disk state machine's
    /// `open` returned, or the index of the local snapshot that any other was restored from; 0 if
    /// it has no state. `keys` are those of that snapshot. For an on-disk state machine they are
    /// those of the newest one, if the replica `has_keys_on_disk`.
    MachineOpened {
        applied_index: Index,
        keys: Option<Box<StoredKeys>>,
    },
    /// The snapshot being restored, at startup or by `MachineWork::Restore`, is damaged or lost.
    /// Unless `is_begun` is set, the state machine has read none of it and is unchanged.
    StateLost {
        error: Error,
        is_begun: bool,
    },
    /// The snapshot being restored is temporarily unreadable. The restore is retried.
    RestoreDelayed {
        error: Error,
    },
    /// The snapshot at `index` was not received, because a storage is full, fails or hangs. The
    /// sender retries.
    SnapshotNotStored {
        index: Index,
        error: Error,
    },
    /// The oldest outstanding `MachineWork::Apply` is done: one result for each of its entries, in
    /// order.
    Applied {
        results: Vec<EntryResult>,
    },
    /// The outstanding `MachineWork::Evaluate` is done. An error is `EvaluateFailed` with the
    /// program's message, or `NoSpace` if the log does not admit the effect.
    Evaluated {
        result: Result<Evaluation>,
    },
    /// The state machine is in `evaluate`. Repeated at every tick while it is.
    EvaluationObserved,
    /// The state machine failed. The replica goes out of service, but keeps voting if it can; its
    /// pending calls complete with this error's code.
    MachineFailed {
        error: Error,
    },
    /// The state machine applies entries again, while its snapshot is still being stored. Implied
    /// by [`ReplicaEvent::SnapshotTaken`].
    SnapshotPauseEnded,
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
    /// The oldest outstanding `MachineWork::Restore` is done. `keys` are those of its snapshot.
    Restored {
        snapshot: Uuid,
        keys: Option<Box<StoredKeys>>,
    },
    /// An on-disk state machine has made its state durable up to `index`.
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
    /// The stored snapshot is the backup that the group began with. It names no members, so it can
    /// be restored, but not sent.
    SnapshotUnsendable {
        snapshot: Uuid,
    },
    /// `MachineWork::Stream` failed in the state machine, rather than in the connection or the
    /// receiver. `SnapshotSent` follows. While the transfer hangs, it is repeated at every tick.
    StreamFailed {
        error: Error,
    },
    /// A member has no room for the snapshot that it was offered. `SnapshotSent` follows.
    SnapshotRefused {
        to: RaftId,
        error: Error,
    },
    /// The snapshot that is being taken has a job. Repeated at every tick while it does.
    SaveObserved {
        /// For how long neither the job nor the work that it waits for has made progress.
        idle_ms: u64,
    },
    /// An on-disk state machine has begun `prepare_snapshot` for a transfer, and applies nothing
    /// until `StreamPrepared`.
    StreamPreparing,
    StreamPrepared,
    /// The transfer that `Effects::send_snapshots` asked for has ended.
    SnapshotSent {
        to: RaftId,
        succeeded: bool,
    },
    /// The handshake with one of the [awaited nodes](crate::replica::Replica::awaited_nodes) has
    /// succeeded, so it has applied the same plan of a recovery as this node.
    Connected {
        peer: PeerIdentity,
    },
    /// A message could not be sent to a node.
    Unreachable {
        node_id: NodeId,
    },
    /// The connection to a node was lost, possibly with messages in flight.
    ConnectionLost {
        node_id: NodeId,
    },
    /// Both connections with a node have ended, and its host refuses a new one. Its process has
    /// probably exited.
    ConnectionRefused {
        node_id: NodeId,
    },
    /// The unreachable or the silent nodes, or the reasons, changed.
    DialFailures {
        failures: DialFailures,
        silent: SilentNodes,
    },
    /// A message was dropped before any part of it was sent, because there was no connection or no
    /// room.
    NotSent {
        envelope: Envelope,
    },
    /// The log's admission state has changed.
    Space {
        /// Whether the log admits any entry.
        admission: LogAdmission,
        /// Whether the log admits an entry as large as the largest one that it has refused.
        of_refused: LogAdmission,
        /// The disk has no room for more log than the options ask for.
        is_low: bool,
    },
    /// The most `snapshot_log_bytes` that fits the disk now.
    LogLimit {
        bytes: u64,
    },
    /// The logs of the node's groups exceed their budget, and this one is among the largest.
    FreeLog {
        part: LogPart,
    },
    /// `backup_to` needs no entry up to `index`. A replica with that option keeps the later ones,
    /// at first all, unless it is told to free its log.
    Archived {
        index: Index,
    },
    /// The node has begun or ceased to keep leadership away from itself.
    Drain {
        is_drained: bool,
    },
    /// Offer the leadership to a node that leads fewer groups, if nothing speaks against that.
    Balance {
        to: NodeId,
    },
    /// The node has begun or ceased to lack descriptors, threads or memory.
    Shortage {
        is_short: bool,
    },
    /// Whether the node's reads of its log hang, or have only failed for as long.
    ReadHangs {
        does_hang: bool,
    },
    /// The snapshot directory has become unavailable, or is available again.
    AuditFails {
        does_fail: bool,
    },
    /// Storage failed permanently: the replica no longer votes or acknowledges.
    StorageFailed {
        error: Error,
    },
    /// The group is stopped: every pending call completes (unknown or rejected) with `error`'s
    /// code.
    Stop {
        error: Error,
    },
}

impl<C> ReplicaEvent<C> {
    /// Whether it is a step on the ordinary path of a proposal.
    pub(crate) fn is_routine(&self) -> bool {
        match self {
            ReplicaEvent::Message { envelope, .. } => match &envelope.body {
                PeerMessage::Raft(message) => {
                    matches!(message.msg_type, MsgAppend | MsgAppendResponse)
                }
                body => matches!(body, PeerMessage::Propose { .. }),
            },
            ReplicaEvent::Propose { .. }
            | ReplicaEvent::Persisted { .. }
            | ReplicaEvent::Applied { .. }
            | ReplicaEvent::Evaluated { .. }
            | ReplicaEvent::AnnounceCommit => true,
            _ => false,
        }
    }
}

/// What a caller wants to propose: usually what was refused last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WantedRoom {
    pub count: u64,
    pub bytes: u64,
}

/// The BLAKE3 hash of a state machine's saved state.
pub type StateHash = [u8; 32];

/// For each unreachable node, why the last connection attempt failed.
pub type DialFailures = Arc<[(NodeId, String)]>;
/// The nodes with which this one has not exchanged heartbeats for an election timeout. A cut link
/// shows here long before a dial fails.
pub type SilentNodes = Arc<[PeerIdentity]>;

/// A change of the members. At its timeout it fails with `MembershipBusy` if a new voter is still
/// catching up, with `NoLeader` if there is none, and otherwise with `Timeout`.
pub struct ChangeRequest {
    /// A step that adds a node has its incarnation, which the caller gets by connecting to the
    /// node. Without steps, the change succeeds when a majority of the voters has the current
    /// membership on disk.
    pub steps: Vec<Change>,
    pub timeout_ticks: u64,
    /// The timeout begins anew whenever the leader says that a new voter is catching up.
    pub extends_timeout: bool,
    /// If set, the change is made only while this replica leads in that term.
    pub term: Option<Term>,
    /// What the voters must have applied. By default, the commit index at the first try.
    pub ready_index: Option<Index>,
    /// The change is refused if the group has this many voters.
    pub voters_max: Option<u64>,
    /// Ends the tries.
    pub cancellation: Cancellation,
}

impl ChangeRequest {
    pub fn new(steps: Vec<Change>, timeout_ticks: u64) -> ChangeRequest {
        let cancellation = Cancellation::default();
        ChangeRequest {
            steps,
            timeout_ticks,
            extends_timeout: false,
            term: None,
            ready_index: None,
            voters_max: None,
            cancellation,
        }
    }
}
