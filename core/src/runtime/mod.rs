//! The threads of a node: they deliver events to the replicas, and execute their effects.
//!
//! | part | is |
//! |---|---|
//! | `open.rs` | opens a node, and starts its threads |
//! | `event_loop/` | calls and messages in; records, messages, machine work and completions out |
//! | `node/` | the handle of an open node, which owns the parts below, and its health |
//! | `storage.rs` | opens the log and the snapshots |
//! | `transfer/`, `backup/` | move states to and from other nodes, and archives |
//! | `group_access.rs` | what those two need of the event loop's groups |
//! | `snapshots/` | takes and restores snapshots |
//! | `control.rs` | admits control connections, from the socket in the directory and from peers |
//! | `poller.rs` | the thread that polls control connections |
//! | `machine/` | the queue of each state machine, and the threads that empty the queues |
//! | `dial.rs` | gets a blocking connection for a job |
//! | `connector_calls.rs` | calls the program's connector |
//! | `watched_store.rs` | watches the program's checkpoint store for reads that keep failing |
//! | `alarms.rs` | the timeouts of calls that do not watch the clock themselves |
//! | `timers.rs`, `handlers.rs` | the program's timers, and its control and metrics handlers |
//! | `calls/` | the handles of groups, the inbox of the event loop, completions and events |
//! | `supervisor/` | runs all work that may block, and knows which of it hangs |
//! | `system/` | time and threads: what a simulator replaces |
//!
//! A part imports only those below it in this table.
//!
//! `docs/internals/architecture.md` lists the threads, and follows a proposal through these files.

mod alarms;
mod backup;
mod calls;
mod connector_calls;
mod control;
mod dial;
mod event_loop;
mod group_access;
mod handlers;
mod machine;
mod memory;
mod node;
mod open;
mod poller;
mod snapshots;
mod storage;
mod supervisor;
mod system;
mod timers;
mod transfer;
mod watched_store;

pub(crate) use alarms::Alarm;
pub(crate) use calls::completions::{BatchCompletion, Call, Callback};
pub(crate) use calls::generated_keys::GeneratedKeys;
#[doc(hidden)]
pub use calls::group_handle::ClientFitness;
pub(crate) use calls::group_handle::{GroupHandle, ticks};
pub(crate) use calls::history::PastEvent;
pub(crate) use calls::inbox::LoopCommand;
pub(crate) use calls::query::PendingQuery;
pub(crate) use calls::shared_calls::WatchCalls;
pub(crate) use calls::subscriptions::Subscription;
pub(crate) use control::{ConnectionPermit, RequestOrigin};
#[doc(hidden)]
pub use event_loop::stepped::{Environment, SteppedNode};
#[doc(hidden)]
pub use event_loop::{Observer, TurnOutcome};
pub(crate) use handlers::{Cancel, HealthReport, ProgramHandler};
pub(crate) use node::NodeHandle;
pub(crate) use open::open;
pub(crate) use poller::{PollSource, Poller};
pub(crate) use supervisor::{Lane, catch_panic};
pub use system::spawn::is_library_thread;
#[doc(hidden)]
pub use system::{Signal, System, Wake};
pub(crate) use timers::{TimerId, Timers};
#[doc(hidden)]
pub use transfer::TRANSFER_SILENCE_MIN;
