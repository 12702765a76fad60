//! The threads of a node: they carry events to the replicas, and execute what the replicas want.
//!
//! | room | has |
//! |---|---|
//! | `api/` | what the program's threads use: handles, the inbox of the event loop, completions |
//! | `event_loop/` | one turn after another: calls and messages in; records, messages, machine work and completions out |
//! | `machine/` | the queue of each state machine, and the threads that empty the queues |
//! | `snapshots/` | taking, sending, receiving and restoring snapshots |
//! | `control.rs` | the socket through which `raftctl` reaches a running node |
//! | `threads/` | how threads start, background jobs, adaptive spinning |
//! | `system/` | time, sockets, connections: what a simulator replaces |
//!
//! `docs/architecture.md` lists the threads, and follows a proposal through these files.

mod api;
mod control;
mod event_loop;
mod machine;
mod open;
mod request_slots;
mod snapshots;
mod system;
mod threads;

pub(crate) use api::completions::{Batch, Call};
pub use api::completions::{BatchCompleter, Completer};
pub(crate) use api::group_handle::{ticks, GroupHandle};
pub(crate) use api::inbox::Command;
pub(crate) use api::node_handle::NodeHandle;
pub(crate) use control::Origin;
#[doc(hidden)]
pub use event_loop::stepped::{Environment, SteppedNode};
#[doc(hidden)]
pub use event_loop::{Observer, Turn};
pub(crate) use open::{open, start_group};
pub(crate) use snapshots::back_up::BackupCall;
#[doc(hidden)]
pub use system::{Dial, Network, Signal, System, Wake};
pub(crate) use threads::spawn::refuse_on_library_thread;
pub use threads::spawn::{is_library_thread, with_signals_blocked};
