//! The event loop of a node: it passes events to the replicas, and executes their effects.
//!
//! One turn takes everything that has arrived (messages, calls, a tick), executes the effects of
//! every replica that it touched, sends the messages, and returns the next barrier if the log needs
//! one. Whatever arrives while the barrier runs belongs to the next turn. So one sync serves all
//! groups.
//!
//! `core/` has the loop itself. Each other file or folder is a part with private state, to which
//! the loop lends the parts that it needs for one step.

pub(super) mod assembly;
mod budget;
mod core;
mod disk;
mod effect_count;
mod groups;
pub(super) mod lock;
mod maintenance;
mod missed_groups;
mod openings;
mod peers;
mod reads;
mod shortages;
mod shutdown;
mod snapshot_audit;
mod snapshots;
mod space;
pub(super) mod stepped;
mod stopped;
mod wakeups;

#[cfg(test)]
mod tests;

pub(super) use self::core::EventLoop;
use crate::log::{Barrier, Lsn, Record};
use crate::types::ids::GroupId;

/// What the thread that runs the loop must do after a turn.
pub enum TurnOutcome {
    Again,
    /// Run the barrier without the loop's lock, then call `barrier_done`.
    Barrier(Barrier),
    /// Close the node.
    Closing,
}

/// Observes every record that a loop appends to its log, with the position of its first byte.
pub type Observer = Box<dyn FnMut(GroupId, Lsn, &Record) + Send>;
