//! Snapshot transfers: how a state gets from one node to another.
//!
//! The replica decides that a member needs a snapshot, when to retry, and whether to install one
//! that has arrived. This folder does everything in between.
//!
//! On the sender:
//!
//! 1. The replica emits `SendSnapshot`, within `MachineWork::Stream` if its state is on disk.
//!    `scheduler.rs` queues it on the event loop, until `slots.rs` gives it a slot. It replaces an
//!    older transfer to that member, and is dropped if its term ends while it waits.
//! 2. `send.rs` opens the stored snapshot, or has an on-disk state machine prepare a view. Its job
//!    dials a connection of its own, and sends `Begin`.
//!
//! On the receiver:
//!
//! 3. `scheduler.rs` gets the connection from the transport, and starts a job of `receive.rs`.
//! 4. That reads `Begin`, and answers `Refused` if the replica could not use the snapshot. It
//!    replaces an older transfer (`registry.rs`), waits or refuses if disk space has run out
//!    before (`admission.rs`), and may save the old state, so that only the difference is sent
//!    (`reuse.rs`). Then it answers `Accept`. It still refuses if the sender's `Size` shows that
//!    the snapshot does not fit (`snapshot/room.rs`).
//! 5. The sender offers the hashes of its blocks, and sends those that the receiver lacks.
//!    `snapshot/exchange/` has these messages. After `End`, the receiver makes the snapshot
//!    durable, and answers `Done`.
//! 6. The receiver's replica gets `SnapshotReceived`. If it installs the snapshot, one record
//!    replaces its log, and `runtime/snapshots/restore.rs` restores the state machine. Otherwise
//!    the event loop deletes the snapshot.
//! 7. The sender's replica gets `SnapshotSent`, unless a newer transfer has replaced this one. The
//!    next transfer gets the slot.
//!
//! Throughout, a job and the event loop share the transfer's `progress.rs`, which reports it,
//! applies `rate_limit.rs`, and carries a cancellation. At every tick `registry.rs` keeps all
//! connections alive, and cancels the transfers that hang, or that the receiver can no longer use.

mod admission;
mod progress;
mod rate_limit;
mod receive;
mod registry;
mod reuse;
mod scheduler;
mod send;
mod slots;

pub use rate_limit::RateLimit;
pub use registry::{TRANSFER_SILENCE_MIN, TransferRegistry};
pub use reuse::begin_save;
pub use scheduler::TransferScheduler;
