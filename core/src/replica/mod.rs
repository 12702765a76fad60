//! A Raft replica: one member of a group, as a deterministic state machine around raft-rs.
//!
//! A [`Replica`] does no I/O. It has no threads, clocks, sockets, files or random numbers, so the
//! same events always produce the same effects. Its driver provides all of those: the event loop
//! (`runtime/event_loop`) in the library, or a simulated cluster in tests.
//!
//! The driver passes each event to [`Replica::step`], and then calls [`Replica::drain`] to collect
//! the effects. It may step many events before it drains: proposals that are stepped together are
//! appended together.
//!
//! # What the driver must do
//!
//! Carry out the [`Effects`] of every drain, in this order:
//!
//! 1. Append `records` to the log, in order. They need not be durable before the next steps. Once
//!    all of them are durable, step [`ReplicaEvent::Persisted`] with the `number` that came with
//!    them. If `must_sync` is false, the records may wait for the next sync.
//! 2. Send `messages`, without waiting for the disk. The replica holds back every message that must
//!    not be sent before a record is durable, and releases it after [`ReplicaEvent::Persisted`]. A
//!    leader's entries do not wait: they go to the followers while it writes them to its own disk
//!    (Raft thesis, section 10.2.1).
//! 3. Pass `work` to the state machine, strictly in order, and step one event with the answer to
//!    each piece: [`ReplicaEvent::Applied`], [`ReplicaEvent::Evaluated`],
//!    [`ReplicaEvent::SnapshotTaken`], [`ReplicaEvent::Restored`] or
//!    [`ReplicaEvent::SnapshotSent`].
//! 4. Deliver `completions` to the callers. Each call appears exactly once.
//! 5. Start `reads` and `send_snapshots`, and answer each with [`ReplicaEvent::EntriesRead`] or
//!    [`ReplicaEvent::SnapshotSent`]. Connect to `peers` if they changed. Report `group_events` to
//!    the listener.
//!
//! The driver must also call [`Replica::set_time`] before each drain, and step
//! [`ReplicaEvent::Tick`] at a fixed interval,
//! [`ReplicaEvent::MachineOpened`] once, when the state machine is open, and
//! [`ReplicaEvent::Message`] for every message of a peer. It should step [`ReplicaEvent::NotSent`]
//! for a message that it had to drop: the proposals in it can then be sent again. If the log or the
//! state machine fails, it steps [`ReplicaEvent::StorageFailed`] or
//! [`ReplicaEvent::MachineFailed`].
//!
//! While [`Replica::withholds_commit`], the driver should step [`ReplicaEvent::AnnounceCommit`]
//! soon. Otherwise the followers learn of the commit only with the next heartbeat.
//!
//! A driver may let an idle replica sleep instead of ticking it: see [`Replica::try_sleep`].
//!
//! The loop of a driver looks like this:
//!
//! ```ignore
//! let mut replica = Replica::open(options, recovered.as_ref(), entry_reader)?;
//! let mut effects = Effects::new();
//! loop {
//!     // Ticks, messages, calls, and answers of the log and the state machine.
//!     for event in events.wait() {
//!         replica.step(event);
//!     }
//!     replica.drain(&mut effects);
//!
//!     let number = effects.number; // 0 if there are no records
//!     log.append(effects.records.drain(..));
//!     transport.send(effects.messages.drain(..));
//!     machine.submit(effects.work.drain(..));
//!     for (call, result) in effects.completions.drain(..) {
//!         call.complete(result);
//!     }
//!     // ... and likewise `reads`, `send_snapshots`, `peers` and `group_events`.
//!
//!     if number != 0 {
//!         log.sync()?;
//!         replica.step(ReplicaEvent::Persisted { number });
//!     }
//! }
//! ```
//!
//! The real event loop syncs the records of all groups at once, and keeps stepping events
//! meanwhile.
//!
//! # The parts
//!
//! Each part keeps its state private, and imports only those above it in this table. Anything meant
//! for a part further down is returned, and `core/` passes it on.
//!
//! | part | holds |
//! |---|---|
//! | `data/` | plain data: events, effects, entries, memberships |
//! | `outbox.rs` | effects on their way out, and tickets for the records that are durable |
//! | `context.rs` | what every part needs: options, clock, identity and the outbox |
//! | `consensus/` | the node of raft-rs, its view of the log, and the validation of its messages |
//! | `members/` | the phase, the members and their changes, formation, removal, returns, recovery |
//! | `machine/` | the state machine's status and queue, restores, skips and comparisons |
//! | `snapshots/` | when to take a snapshot, compaction, and transfers to other members |
//! | `calls/` | proposals, forwarding, evaluation, wake-ups, reads and backpressure |
//! | `health/` | problems, reports, the status, leadership transfer, failover, and sleep |
//! | `start.rs` | the first state of the parts, from the log or for a new group |
//! | `core/` | [`Replica`]: which part gets each event, and the order in which the parts run |
//!
//! The transcripts in `tests/transcripts/` show each part at work.
//!
//! # The path of a proposal
//!
//! | file | what happens there |
//! |---|---|
//! | `core/step.rs` | [`Replica::step`] takes the event |
//! | `calls/pending.rs` | the call waits until it completes |
//! | `calls/proposing.rs` | the proposal leaves: into raft-rs, or to the leader |
//! | `data/entry.rs` | its payload becomes the data of an entry |
//! | `calls/evaluation.rs` | or it is a request, and a batch of them becomes one entry |
//! | `consensus/ready.rs` | the entry goes to the log and to the followers |
//! | `machine/queue/` | the committed entry goes to the state machine |
//! | `calls/mod.rs` | its result completes the call |

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod calls;
mod consensus;
mod context;
mod core;
mod data;
mod health;
mod machine;
mod members;
mod outbox;
mod snapshots;
mod start;
#[cfg(test)]
mod tests;

pub use self::core::Replica;
pub(crate) use self::data::applied_log::AppliedLog;
pub use self::data::batch_entry::{AnsweredRequest, BatchEntry, RequestAnswer};
pub(crate) use self::data::committed_log::CommittedLog;
pub use self::data::conf_change::ConfChange;
pub use self::data::effect::{
    ApplyWork, BATCH_ENTRIES_MAX, Effects, Fetch, MachineWork, SendSnapshot,
};
pub use self::data::entry::{
    BLOCK_BYTES, Command, EntryContent, KeyTick, Payload, ProposalId, key_of, payload_of,
};
pub use self::data::event::{
    ChangeRequest, DialFailures, ReplicaEvent, SilentNodes, StateHash, WantedRoom,
};
pub use self::data::held_log::{HeldLog, LogPart};
pub use self::data::key_table::KeyPlace;
pub use self::data::membership::{ConfiguredRole, MachineVersion, MemberRecord, Membership};
pub use self::data::memory::{GROUP_BYTES_MIN, MemoryShares, MemoryUsage, OversizedEntry};
pub(crate) use self::data::meta::{Meta, restored_snapshot_id};
pub use self::data::options::ReplicaOptions;
pub use self::data::sleep::{Liveness, NodeState, SleepTerms};
pub use self::data::snapshot::{
    FORMATION_INDEX, Fetched, InitialState, SnapshotMeta, SnapshotTaken,
};
pub use self::data::stored_keys::{KeyedResults, SnapshotKeys, StoredKeys};
pub use self::health::{ConditionKey, HealthCondition, StatusIndexes, StatusSummary};
pub(crate) use self::machine::Replay;
pub use self::machine::released_log::has_released_log;
pub use self::machine::skipping::SnapshotTrust;
pub use self::members::recovery::{
    FormerMember, HeldGroup, RECOVERY_TERMS, Succession, begin_with, continue_from, fence,
    may_keep_skipped, memberships,
};
pub use self::members::tombstone::{has_forgotten, is_tombstone, tombstone, undeleted_state};
pub(crate) use self::members::tombstone::{with_deletion, with_undeleted_state};
pub use crate::types::message::{AppliedEntry, Completion, Envelope, PeerIdentity, PeerMessage};
pub use crate::types::proposal::EntryKey;
pub use crate::types::status::GroupStatus as ReplicaStatus;
