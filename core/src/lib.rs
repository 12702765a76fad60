//! libraft: a library that makes a program a member of a Raft cluster.
//!
//! 1. Open a [`Node`]: an identity, an address and a data directory.
//! 2. Start a [`Group`] on it, with a [`StateMachine`] that you implement.
//! 3. Propose entries with [`Group::propose`]. Every member of the group applies them in the same order.
//!
//! `examples/rust/kv.rs` is a complete program. `docs/architecture.md` shows how the modules fit together.

mod api;
pub mod backup;
#[cfg(feature = "deliberate-bugs")]
pub mod deliberate;
#[cfg(not(feature = "deliberate-bugs"))]
mod deliberate;
mod diagnostics;
pub mod directory;
pub mod disk;
pub mod log;
pub mod machine;
pub mod options;
mod os;
pub mod replica;
pub mod runtime;
pub mod security;
pub mod snapshot;
pub mod stopped;
pub mod transport;
mod types;
pub mod wire;

pub use api::{control, group, node};
#[doc(hidden)] // raftctl uses it too.
pub use diagnostics::printable;
pub use diagnostics::{logging, metrics};
pub use machine::folder;
#[doc(hidden)]
pub use os::lock;
pub use os::stream;
pub use types::{cancellation, chain, error, event, ids, message, status, storage};

pub use backup::Backup;
/// The program on that page is compiled and run.
#[cfg(doctest)]
#[doc = include_str!("../../docs/coming-from.md")]
struct ComingFrom;

pub use cancellation::Cancellation;
pub use error::{Code, Error, ErrorKind, Leader, Outcome, Result};
pub use event::GroupEvent;
pub use group::{BatchCompleter, Completer, Completion, Group};
pub use machine::StateMachine;
pub use node::Node;
pub use options::{GroupOptions, InitialMember, NodeOptions};
pub use security::{generate_cluster_key, Credentials};
pub use status::{GroupStatus, Health, Member, MemberRole, NodeStatus, Role};
pub use storage::Storage;
pub use types::change::{Change, ChangeKind};
