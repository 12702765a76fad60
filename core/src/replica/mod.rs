//! A Raft replica: one member of a group, as a deterministic state machine around `raft::RawNode`.
//!
//! A [`Replica`] does no I/O. It has no thread, clock, socket, file or random numbers, so the same events
//! always lead to the same effects. All of that is the job of its driver: in the library the event loop
//! (`runtime/event_loop`), in tests a simulated cluster.
//!
//! The driver passes each event to [`Replica::step`]. Then it calls [`Replica::drain`], which hands out
//! everything that follows from the events. It may step many events before it drains: proposals that are
//! stepped together go into the log together.
//!
//! # What the driver must do
//!
//! Carry out the [`Effects`] of every drain, in this order:
//!
//! 1. Append `records` to the log, in order. They need not be durable before the next steps. Once all of
//!    them are durable, step [`Event::Persisted`] with the `number` that came with them. If `must_sync` is
//!    false, the records may wait for the next sync.
//! 2. Send `messages`, without waiting for the disk. The replica holds back every message that must not
//!    leave before a record is durable, and hands it out after [`Event::Persisted`]. A leader's entries do
//!    not wait: they go to the followers while it writes them to its own disk (Raft thesis, section 10.2.1).
//! 3. Pass `work` to the state machine, strictly in order, and step one event with the answer to each piece:
//!    [`Event::Applied`], [`Event::SnapshotTaken`], [`Event::Restored`] or [`Event::SnapshotSent`].
//! 4. Deliver `completions` to the callers. Each call appears exactly once.
//! 5. Start `reads` and `send_snapshots`, and answer each with [`Event::EntriesRead`] or
//!    [`Event::SnapshotSent`]. Connect to `peers` if they changed. Report `group_events` to the listener.
//!
//! The driver must also step [`Event::Tick`] at a fixed interval, [`Event::MachineOpened`] once, when the
//! state machine is open, and [`Event::Message`] for every message of a peer. It should step
//! [`Event::NotSent`] for a message that it had to drop: the proposals in it can then be sent again. If the
//! log or the state machine fails, it steps [`Event::StorageFailed`] or [`Event::MachineFailed`].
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
//!         replica.step(Event::Persisted { number });
//!     }
//! }
//! ```
//!
//! The real event loop syncs the records of all groups at once, and keeps stepping events meanwhile.
//!
//! # The path of a proposal
//!
//! | file | what happens there |
//! |---|---|
//! | `core.rs` | [`Replica::step`] takes the event |
//! | `pending.rs` | the call waits here until it is done |
//! | `propose.rs` | the proposal leaves: into raft-rs, or to the leader |
//! | `entry.rs` | its payload becomes the data of an entry |
//! | `ready.rs` | the entry goes to the log and to the followers |
//! | `apply.rs` | the committed entry goes to the state machine, and its result to the call |

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod apply;
mod change;
mod comparison;
mod conf_change;
mod confirmation;
mod core;
mod effect;
mod entry;
mod entry_cache;
mod event;
mod formation;
mod handover;
mod health;
mod initial_members;
mod install;
mod links;
mod logging;
mod membership;
mod meta;
mod observe;
mod pending;
mod problems;
mod propose;
mod readiness;
mod reads;
mod ready;
mod receive;
mod recovery;
mod released_log;
mod removal;
mod report;
mod returning;
mod rivals;
mod skipping;
mod snapshots;
mod start;
mod state;
mod storage;
#[cfg(test)]
mod tests;
mod tombstone;

pub use self::core::{Replica, ReplicaOptions, ReplicaStatus};
pub use crate::types::message::{AppliedEntry, Completion, Envelope, PeerIdentity, PeerMessage};
pub use comparison::StateHash;
pub use conf_change::ConfChange;
pub use effect::{Effects, MachineWork, SendSnapshot};
pub use entry::{Payload, ProposalId, BLOCK_BYTES};
pub use event::{Event, InitialState, SnapshotMeta, SnapshotTaken};
pub use health::DialFailures;
pub use membership::{ConfiguredRole, Member, Membership};
pub(crate) use meta::restored_snapshot_id;
pub use problems::{Condition, ConditionKey};
pub use propose::Wanted;
pub use recovery::{recover_alone, HeldGroup};
pub use skipping::may_hold_skipped;
pub use tombstone::{has_forgotten, is_tombstone, tombstone};
