//! `libraft.h`: nodes, groups, clients, state machines, snapshots, storages and backups.

pub mod call;
mod client;
mod completion;
mod diagnostics;
pub mod error;
mod events;
mod forked;
mod generated;
mod group;
mod log_hook;
pub mod machine;
pub mod names;
pub mod node;
mod options;
mod query;
mod queue;
pub mod request;
mod results;
mod snapshot;
pub mod storage;
pub mod submit;

use std::ffi::{c_char, c_void};

pub use self::call::{Call, libraft_call};
pub(crate) use self::client::limits_of;
pub use self::client::{libraft_client, libraft_connect_options};
pub use self::storage::{StorageRequestObject, libraft_storage, storage_request};
pub use self::submit::{Answer, libraft_call_options};
pub use self::{completion::*, error::*, events::*, generated::*, group::*, log_hook::*};
pub use self::{names::*, node::*};
pub use self::{options::*, query::*, queue::*, request::*, results::*, snapshot::*};
use crate::arena::Arena;
use crate::boundary;

/// A time without limit.
pub const LIBRAFT_WAIT_FOREVER: u64 = 0xFFFF_FFFF_FFFF_FFFF;

/// Frees the `user_data` of callbacks: see OWNERSHIP. It may be NULL wherever it is passed.
pub type libraft_destroy_callback = Option<unsafe extern "C" fn(user_data: *mut c_void)>;

/// The version of the loaded library, such as "1.2.3". The string is static.
#[unsafe(no_mangle)]
pub extern "C" fn libraft_version() -> *const c_char {
    concat!(env!("CARGO_PKG_VERSION"), "\0").as_ptr().cast()
}

/// The LIBRAFT_VERSION_NUMBER of the loaded library.
#[unsafe(no_mangle)]
pub extern "C" fn libraft_version_number() -> i32 {
    LIBRAFT_VERSION_NUMBER
}

/// Frees a result whose function says so, and all that it points to. Ignores any other address.
#[unsafe(no_mangle)]
pub extern "C" fn libraft_free(result: *const c_void) {
    boundary::value((), || Arena::free(result));
}
