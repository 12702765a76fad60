//! Backups of running groups: how a state gets into an archive, and back. `crate::backup` has the
//! archive's format, and knows nothing of a node.
//!
//! A backup is a `BackupCall` (`runtime/calls/backup_call.rs`), which `write.rs` passes between the
//! event loop and jobs:
//!
//! 1. `Group::backup` makes the call, or `schedule/` does when a leader needs a full backup.
//! 2. A job lists the group's backups in the archive. A linearizable read follows, so that a member
//!    that is cut off cannot displace newer backups with its own.
//! 3. If the replica's log continues the newest chain, a job adds the entries that it lacks. The
//!    call ends here, unless they outweigh the state.
//! 4. An in-memory state machine takes a snapshot, unless the newest one is current, and a job
//!    copies its blocks into a new chain. An on-disk state machine writes its state directly to the
//!    archive, so this node needs no space for a copy.
//! 5. The manifest is written last, and completes the backup. If another backup or a removal has
//!    come in between, the call begins again at step 2.
//!
//! The increments of `backup_to` need no call: `schedule/increments.rs` remembers where the chain
//! ends.
//!
//! The way back is `fetch.rs`. The replica of a group that has not formed emits `Fetch`, and
//! `runtime/event_loop/snapshots.rs` starts a job. That finds the backup, and copies it into the
//! snapshot store, with the entries that its state machine has to apply (`snapshot/replay.rs`). The
//! replica gets `Fetched`, and the group begins with that state.

mod fetch;
mod schedule;
mod waits;
mod write;

pub(crate) use fetch::Archives;
pub use schedule::BackupSchedule;
pub(crate) use waits::RestoreWaits;
pub use write::Backups;
