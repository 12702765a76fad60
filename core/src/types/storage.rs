//! The storage of snapshots and backups: a set of immutable objects.

use std::fmt;
use std::path::Path;

use crate::types::error::Result;

/// The maximum size of an object in bytes.
pub const OBJECT_BYTES_MAX: usize = 16 << 20;
const NAME_BYTES_MAX: usize = 200;

/// Waits for a `get` that has begun. Dropping it cancels that.
pub(crate) type BegunGet<'a> = Box<dyn FnOnce(&mut Vec<u8>) -> Result<bool> + 'a>;

/// Stores the objects of snapshots and backups: files, rows of a database, or objects in a bucket.
/// Implement it to use your own backend, and set `snapshot_storage` in
/// [`NodeOptions`](crate::NodeOptions).
///
/// Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects
/// have at most [`OBJECT_BYTES_MAX`] bytes, and may be empty.
///
/// **Threads**: every method may be called from several threads at once, and may block. A node
/// waits for a call for 30 s, and for `list` for 10 minutes. After that the call may keep running,
/// but its result is ignored: see `docs/guides/snapshot-storage.md`.
/// **Durability**: puts and removals must be durable when a later `sync` returns.
/// **Errors**: a storage that fails or blocks only delays snapshots. The library checks every
/// object that it reads, and tries again later or asks another member. But a snapshot is the only
/// durable copy of an in-memory state: if a shared storage loses objects, for example to an expiry
/// rule, all members lose it.
pub trait Storage: Send + Sync + 'static {
    /// Stores an object atomically: even after a crash, it is either complete or absent. The same
    /// object may be put again.
    fn put(&self, name: &str, content: &[u8]) -> Result<()>;

    /// Replaces `content` with the object's content. Returns false if there is no such object.
    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool>;

    /// Removes an object. It is not an error if there is none.
    fn remove(&self, name: &str) -> Result<()>;

    /// All names that begin with `prefix`, which ends with a `/`. Fetch every page, and fail rather
    /// than return a part: the library acts on what is missing from it.
    fn list(&self, prefix: &str) -> Result<Vec<String>>;

    /// Makes all earlier puts and removals durable. Omit it if they are already durable when `put`
    /// and `remove` return.
    fn sync(&self) -> Result<()> {
        Ok(())
    }

    /// Names an object in an error message, so that an operator can locate it.
    fn display(&self, name: &str) -> String {
        format!("{name} in the snapshot storage")
    }

    /// Begins a `get`. Only a node's wrapper runs it in the background.
    #[doc(hidden)]
    fn begin_get(&self, name: String) -> BegunGet<'_> {
        Box::new(move |content| self.get(&name, content))
    }

    /// Whether a removal of this object has timed out, and may still arrive. Only a node's wrapper
    /// knows.
    #[doc(hidden)]
    fn may_vanish(&self, _name: &str) -> bool {
        false
    }

    /// The folder of a storage in this host's file system.
    #[doc(hidden)]
    fn folder(&self) -> Option<&Path> {
        None
    }
}

/// Whether a [`Storage`] may be called with this name. No part between its slashes is empty.
pub(crate) fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    let is_part = |part: &str| !part.is_empty() && part.bytes().all(is_allowed);
    name.len() <= NAME_BYTES_MAX && name.split('/').all(is_part)
}

impl fmt::Debug for dyn Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Storage")
    }
}
