//! The observations that a world reports to its judges.
//!
//! The world does not know the rules, and the checks do not know how a world is made. These
//! observations connect the two, in the order in which they happened.

use bytes::Bytes;
use libraft::internals::ids::{GroupId, Index, NodeId, RaftId, Term, Uuid};
use libraft::internals::log::{Lsn, Record, RecoveredGroup};
use libraft::machine::{AppliedEntry, MachineKind};
use libraft::{Completion, GroupStatus};
use raft::eraftpb::Entry;

use crate::network::Arrived;
use crate::store::StoreObservation;

/// Milliseconds of simulated time, which no node can see.
pub type WorldTime = u64;

/// Numbers the calls of all clients of a world, from 0.
pub type CallId = u64;

/// A node's data directory. A wiped node gets a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub node_id: NodeId,
    pub incarnation: Uuid,
}

impl Place {
    /// The directory that a node has at first.
    pub fn first(node_id: NodeId) -> Place {
        let mut incarnation = [0; 16];
        incarnation[3] = node_id as u8;
        Place { node_id, incarnation: Uuid(incarnation) }
    }
}

/// A group's part of a log: its entries, its hard state and the rest.
#[derive(Clone, Debug)]
pub struct Held {
    pub group: RecoveredGroup,
    /// All entries after `group.compacted_index`.
    pub entries: Vec<Entry>,
}

impl Held {
    /// `read` returns the entries in `[low, high)`.
    pub fn read(
        group: &RecoveredGroup,
        read: impl FnOnce(Index, Index) -> libraft::Result<Vec<Entry>>,
    ) -> libraft::Result<Held> {
        let low = group.compacted_index + 1;
        let high = group.last_index + 1;
        let entries = if low < high { read(low, high)? } else { Vec::new() };
        Ok(Held { group: group.clone(), entries })
    }
}

/// A log that holds nothing but this meta record.
pub fn log_with_only(meta: &Bytes) -> RecoveredGroup {
    RecoveredGroup {
        log_id: 0,
        group_id: 0,
        hard_state: Default::default(),
        membership_index: 0,
        membership: Bytes::new(),
        meta: meta.clone(),
        compacted_index: 0,
        compacted_term: 0,
        last_index: 0,
        terms: Vec::new(),
        unrestored: None,
    }
}

/// What a client requests from a group. The state machine is a map of registers, which
/// are all 0 at first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Puts a value into a register, and returns the previous one. No other swap of the world
    /// uses the same value.
    Swap { key: u8, value: u64 },
    /// Requests a read index, and then reads the register on the same node.
    Read { key: u8 },
    /// A membership change, a transfer of leadership or a snapshot. It changes no register.
    Other(&'static str),
}

/// How a call ended, as the client saw it.
#[derive(Clone, Debug)]
pub enum Answer {
    /// The value that a swap replaced, or that a read saw.
    Value(u64, Completion),
    /// The same from a client that has chosen the member, and names no index.
    Routed(u64),
    /// The result of [`Operation::Other`].
    Done(Completion),
    Failed(libraft::Error),
}

/// See the module.
#[derive(Debug)]
pub enum Observation<'a> {
    /// A node has opened the log in its directory. `held` is everything that it found there.
    Opened { place: Place, held: Vec<Held> },
    /// The node runs its groups as a witness.
    IsWitness { place: Place },
    /// A node appends a record to its log, at a position. The record need not be durable.
    Appended { place: Place, group_id: GroupId, lsn: Lsn, record: &'a Record },
    /// A barrier has ended: everything appended below this position is durable.
    Durable { place: Place, lsn: Lsn },
    /// The node's process was killed, or its host lost power. Data that was not durable may be
    /// lost, and pending calls may never complete.
    Crashed { place: Place },
    /// The node was closed gracefully. All its calls have completed.
    Closed { place: Place },
    /// The directory is permanently lost, or was replaced by an older image. Its durable data no
    /// longer has to survive.
    Lost { place: Place },
    /// A member has told a node that its directory is an older image.
    ToldOfRollback { place: Place },
    /// The operator has lifted the mark of such a node by force, so it runs until it is told again.
    MarkLifted { place: Place },
    /// A plan for these directories does not keep the formation of a group. It continues from the
    /// log of `source`, or is lost.
    Planned { group_id: GroupId, survivors: Vec<Place>, source: Option<Place> },
    /// A plan has made a stopped node the only voter of a group. `held` is its log afterwards,
    /// which is a new one if the group `is_rebuilt`, as a catalog is.
    Recovered { place: Place, held: Held, is_rebuilt: bool },
    /// A plan has taken any other replica out of its formation.
    Fenced { place: Place, held: Held },
    /// A directory that was named as lost is about to start.
    Returns { place: Place },
    /// The operator has deleted a group on a stopped node. `held` is what is left of it.
    Forgot { place: Place, group_id: GroupId, held: Option<Held> },
    /// A catalog has evicted a replica, and its node deletes the log with the records up to `lsn`.
    /// `may_be_deleted` if the operator has asked to delete the whole group.
    LogDeleted { place: Place, group_id: GroupId, lsn: Lsn, may_be_deleted: bool },
    /// The program has then deleted the state.
    StateDeleted { place: Place, group_id: GroupId, may_be_deleted: bool },
    /// The operator wants the initial members to form a group again: empty, or from the backup of a
    /// formation at an index.
    FormsAnew { group_id: GroupId, backup: Option<(Uuid, Index)> },
    /// The operator forces a change of the membership that names this node.
    Forced { group_id: GroupId, node_id: NodeId },
    /// The status of a group after a turn of its node, and its voters there: the incoming and
    /// the outgoing half.
    Status { place: Place, group_id: GroupId, status: &'a GroupStatus, voters: [Vec<RaftId>; 2] },
    /// A leader asks a member to confirm its reads, with a heartbeat that has this context.
    ConfirmsRead { place: Place, group_id: GroupId, term: Term, to: RaftId, context: Bytes },
    /// A replica sends its vote to a candidate.
    GrantsVote { place: Place, group_id: GroupId, term: Term, to: RaftId },
    /// A replica asks for votes because its leader has transferred the leadership to it.
    TakesOver { place: Place, group_id: GroupId, term: Term },
    /// A group was stopped on a node, and its data deleted there if `removed`.
    Stopped { place: Place, group_id: GroupId, removed: bool },

    /// A state machine was opened, and reports the last entry that it has applied: always 0, except
    /// for an on-disk state machine.
    MachineOpened { place: Place, group_id: GroupId, kind: MachineKind, applied: Index },
    /// A state machine has applied an entry. `result` is its return value. `hash` is the hash of
    /// its state, which covers every entry since the beginning, in order.
    Applied { place: Place, group_id: GroupId, entry: &'a AppliedEntry, result: u64, hash: u64 },
    /// A state machine was saved. `hash` is the hash of its state, and `applied` is the last entry
    /// that it applied. `content` is the hash of all bytes that it writes.
    Saved { place: Place, group_id: GroupId, applied: Index, hash: u64, content: String },
    /// An in-memory state machine enters or leaves `save_snapshot`, other than for a comparison.
    Saving { place: Place, group_id: GroupId, is_saving: bool },
    /// A state machine's state was replaced by a saved one. `content` is the hash of all
    /// bytes that it read.
    Restored { place: Place, group_id: GroupId, applied: Index, hash: u64, content: String },
    /// A complete snapshot block has arrived in this transfer.
    BlockArrived { place: Place, transfer: u64, arrived: Arrived },
    /// A fault may have destroyed blocks that a node had received.
    BlocksMayBeLost { place: Place },

    /// A client makes a call. Each `client` makes one call at a time.
    Called { call: CallId, client: u64, place: Place, group_id: GroupId, operation: Operation },
    /// A call is made through a [`libraft::Client`], which may take it to any member.
    Routed { call: CallId, place: Place, operation: Operation },
    /// A swap that has just begun has this given idempotency key, which other calls may have too.
    Keyed { call: CallId, key: u64, window_ms: u64 },
    /// The library generates the idempotency key of a swap that has just begun.
    KeyGenerated { call: CallId, window_ms: u64 },
    /// A routed call names this group, or has reached it. No other may see the call.
    Reached { call: CallId, group_id: GroupId },
    /// A state machine answers the query of such a call with `value`, after the entry `applied`.
    Queried { call: CallId, place: Place, group_id: GroupId, applied: Index, value: u64 },
    /// The call was rejected immediately, so no completion follows.
    Refused { call: CallId, error: &'a libraft::Error },
    /// The completion of a call was delivered.
    Completed { call: CallId, answer: Answer },
    /// A limit of the library, and how much of it is in use.
    Bound { place: Place, what: &'static str, used: u64, limit: u64 },

    /// The monotonic clock of a node has jumped ahead.
    ClockJumped { place: Place },
    /// Something has happened in a store.
    Store { place: Place, group_id: GroupId, seen: &'a StoreObservation },
    /// The same for a connected store in the process at `place`, which may use any member.
    Connected { place: Place, group_id: GroupId, seen: &'a StoreObservation },
}

/// A violated rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The name of the rule, in one or two words, such as `leader completeness`.
    pub rule: &'static str,
    /// What happened and where, what was expected and what was found.
    pub what: String,
}

/// Judges a world.
pub trait Judge {
    /// **Errors**: the first rule that the observation violates. The world then ends.
    fn observe(&mut self, now: WorldTime, observation: &Observation<'_>) -> Result<(), Violation>;

    /// The world has ended and is healed. Every call must have completed, and the histories of the
    /// clients must be linearizable.
    fn finish(&mut self, now: WorldTime) -> Result<(), Violation>;
}
