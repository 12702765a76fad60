//! The event loop's interface: calls and commands in, results and events out.
//!
//! Any thread may use these types. They do not depend on the parts that do the work.

pub(crate) mod backup_call;
pub(crate) mod completions;
pub(crate) mod events;
pub(crate) mod generated_keys;
mod group_events;
pub(crate) mod group_handle;
pub(crate) mod history;
pub(crate) mod inbox;
mod pending_calls;
pub(crate) mod query;
pub(crate) mod remote_writes;
pub(crate) mod running_groups;
pub(crate) mod saving_state;
pub(crate) mod shared_calls;
pub(crate) mod subscriptions;
mod waiting_queries;

use crate::types::error::{Code, Error, Result};

pub(crate) use crate::types::ids::GroupKey;

/// Called once, with the result of an asynchronous operation.
pub(crate) type DoneCallback = Box<dyn FnOnce(Result<()>) + Send>;

/// The error for calls on a closed node.
pub(crate) fn closed() -> Error {
    Error::rejected(Code::Closed, "the node is closed: open it again to continue")
}
