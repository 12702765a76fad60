//! libraft: a library that makes a program a member of a Raft cluster.
//!
//! 1. Open a [`Node`]: an identity, an address and a data directory.
//! 2. Start a [`Group`] on it, with a [`StateMachine`] that you implement.
//! 3. Propose entries with [`Group::propose`]. Every member of the group applies them in the same order.
//!
//! `examples/rust/kv.rs` is a complete program. `docs/architecture.md` shows how the modules fit together.

mod address;
pub mod backup;
pub mod cancellation;
pub mod chain;
mod change;
pub mod control;
mod control_socket;
#[cfg(feature = "deliberate-bugs")]
pub mod deliberate;
#[cfg(not(feature = "deliberate-bugs"))]
mod deliberate;
pub mod directory;
pub mod disk;
pub mod error;
pub mod event;
pub mod folder;
pub mod group;
pub mod ids;
mod injected_faults;
#[doc(hidden)]
pub mod lock;
pub mod log;
pub mod logging;
pub mod machine;
pub mod message;
pub mod metrics;
pub mod node;
pub mod options;
#[doc(hidden)] // raftctl uses it too.
pub mod printable;
pub mod replica;
pub mod runtime;
pub mod security;
pub mod snapshot;
pub mod status;
pub mod stopped;
pub mod storage;
pub mod stream;
pub mod transport;
pub mod wire;

pub use backup::Backup;
/// The program on that page is compiled and run.
#[cfg(doctest)]
#[doc = include_str!("../../docs/coming-from.md")]
struct ComingFrom;

pub use cancellation::Cancellation;
pub use change::{Change, ChangeKind};
pub use error::{Code, Error, Leader, Outcome, Result};
pub use event::GroupEvent;
pub use group::{BatchCompleter, Completer, Completion, Group};
pub use machine::StateMachine;
pub use node::Node;
pub use options::{GroupOptions, InitialMember, NodeOptions};
pub use security::{generate_cluster_key, Credentials};
pub use status::{GroupStatus, Health, Member, MemberRole, NodeStatus, Role};
pub use storage::Storage;
