//! A replicated key-value store with etcd's data model, inside the program's own process:
//! revisions, transactions, watches, leases, and locks with fencing tokens.
//!
//! ```
//! use libraft::store::{KeyRange, LockOptions};
//! use libraft::{GroupOptions, NodeOptions, Store};
//!
//! # let directory = &std::env::temp_dir().join(format!("libraft-store-{}", std::process::id()));
//! let members = GroupOptions::new(1).with_initial_members([(1, "127.0.0.1:0")]);
//! let store = Store::open(NodeOptions::new("shop", 1, directory), members)?;
//!
//! let mut flags = store.watch(KeyRange::prefix("flags/")).wait()?;
//! store.put("flags/dark-mode", "on").wait()?;
//! assert_eq!(flags.next().unwrap()?.item.value, "on");
//!
//! let lock = store.lock("cron", LockOptions::default()).wait()?;
//! println!("this process runs the jobs, with the fencing token {}", lock.token());
//! lock.unlock().wait()?;
//! store.close().wait()?;
//! # std::fs::remove_dir_all(directory).unwrap();
//! # Ok::<(), libraft::Error>(())
//! ```
//!
//! `docs/guides/store.md` has the guarantees, their limits, and recipes.
//!
//! The store is an ordinary [`ConcurrentStateMachine`](crate::ConcurrentStateMachine), or with
//! `store_directory` an [`OnDiskStateMachine`](crate::OnDiskStateMachine).

// Time and threads come from the `Scheduler`, so the simulator runs this code unchanged.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

// From the top down: what a program holds; how its calls reach a member, in this process or
// another; what a member does besides applying entries; and the replicated state.
mod handle;
mod lease;
mod lock;
mod watch;

mod client;
mod member;
mod request;
mod state;

mod arguments;
pub(crate) mod command;
mod item;
mod range;
mod status;
mod txn;
pub(crate) mod waiting;

pub use command::{Command, Response};
pub use handle::Store;
pub use item::{Changes, Event, EventKind, Item, LeaseId, Page, Revision};
pub use lease::{Lease, Renewal};
pub use lock::{Lock, LockOptions};
pub use member::{StoreMachine, StoreSnapshot};
pub use range::{KEY_BYTES_MAX, KeyRange, Query};
pub use status::{LeaseInfo, LimitChanges, Limits, OPERATIONS_MAX, StoreStatus, TTL_MAX, TTL_MIN};
pub use txn::{
    Compare, Operation, OperationResult, RESULT_BYTES_MAX, Relation, TXN_BYTES_MAX, Target, Txn,
    TxnResult, VALUE_BYTES_MAX,
};
pub use watch::Watch;

pub(crate) use arguments::absolute;
pub(crate) use member::{NewMember, delete_file};

use arguments::{copied, invalid, quoted, without_effect};
use item::{Cursor, EventPage};
