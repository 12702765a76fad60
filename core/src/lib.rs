#![doc = include_str!("tutorial.md")]
// Parts of the internal modules serve only the other packages of this workspace.
#![cfg_attr(not(feature = "internals"), allow(dead_code, unused_imports))]
#![cfg_attr(not(feature = "internals"), warn(missing_docs, missing_debug_implementations))]

/// Defines a method that the store and the catalog need, and that is public only with the feature
/// `internals`.
macro_rules! internal {
    ($(#[$attribute:meta])* fn $($method:tt)*) => {
        $(#[$attribute])*
        #[cfg(feature = "internals")]
        #[doc(hidden)]
        pub fn $($method)*

        $(#[$attribute])*
        #[cfg(not(feature = "internals"))]
        pub(crate) fn $($method)*
    };
}

mod address;
mod api;
pub mod backup;
pub mod catalog;
mod client;
mod control;
mod deliberate;
mod diagnostics;
mod directory;
mod disk;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub mod internals;
mod log;
pub mod machine;
mod options;
mod os;
mod replica;
mod runtime;
mod s3;
mod security;
mod snapshot;
pub mod stopped;
pub mod store;
mod task;
mod transport;
mod types;
mod wire;

pub use address::open_storage;
pub use api::events::{EventStream, Events};
pub use api::group::Group;
pub use api::node::{Node, Registration};
pub use backup::Backup;
pub use bytes::Bytes;
pub use catalog::Catalog;
pub use client::{Client, QueryWatch};
pub use diagnostics::logging;
pub use diagnostics::metrics::Metric;
pub use disk::LogFileSystem;
pub use machine::{ConcurrentStateMachine, Machine, OnDiskStateMachine, StateMachine};
pub use options::{GroupOptions, InitialMember, NodeOptions};
pub use os::socket::OwnedSocket;
pub use security::{
    BackupKey, Credentials, generate_backup_key, generate_client_key, generate_cluster_key,
};
pub use snapshot::DirectoryStorage;
pub use store::Store;
pub use task::canceller::Canceller;
pub use task::pending::{InFlight, Pending, PendingFuture};
pub use types::cancellation::Cancellation;
pub use types::change::{Change, ChangeKind};
pub use types::checkpoint_store::CheckpointStore;
pub use types::client::ClientRole;
pub use types::connector::Connector;
pub use types::error::{Code, Error, ErrorKind, Leader, Outcome, Result};
pub use types::event::GroupEvent;
pub use types::file_system_adaptor::{FileMode, FileSystemAdaptor, RandomAccessAdaptor};
pub use types::ids::{GroupId, Index, NodeId, RawRaftId, Term, Uuid};
pub use types::message::Completion;
pub use types::problem::{Problem, ProblemKind, Severity};
pub use types::proposal::ProposeOptions;
pub use types::query::{QueryAnswer, QueryPosition};
pub use types::status::{GroupStatus, Health, Member, MemberRole, NodeStatus, Role};
pub use types::storage::{OBJECT_BYTES_MAX, Storage};

// The store takes these from here, like the public items, so that it compiles as another crate.
use client::{
    Attempts, CallKind, ControlClient, Endpoints, RetryBackoff, RetryScope, Router, shortly_before,
};
use task::canceller::CallLimits;
use task::scheduler::{Completer, Scheduler, SleepFuture};
