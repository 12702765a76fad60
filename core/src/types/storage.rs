//! Where snapshots and backups lie: a storage keeps objects, each written once and never changed.

use std::fmt;

use crate::types::error::Result;

/// The longest object in bytes.
pub const OBJECT_BYTES_MAX: usize = 16 << 20;

/// Keeps the objects of snapshots and backups: files, rows of a database, or objects in a bucket. Implement it
/// to keep them where you like, and set `snapshot_storage` in [`NodeOptions`](crate::NodeOptions).
///
/// Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects have at most
/// [`OBJECT_BYTES_MAX`] bytes.
///
/// **Threads**: every method may be called from several threads at once, and may block. A node waits for a call for 30 s, and for
/// `list` for 10 minutes. After that the call may go on, but its result is ignored: `docs/snapshots.md` says more.
/// **Durability**: what was put and removed must be durable when a later `sync` returns.
/// **Errors**: a storage that fails, blocks, or loses objects costs snapshots, but nothing else: the library
/// checks every object that it reads, and tries again later or asks another member.
pub trait Storage: Send + Sync + 'static {
    /// Stores an object. It is there as a whole or not at all, even after a crash. The same object may be put
    /// again.
    fn put(&self, name: &str, content: &[u8]) -> Result<()>;

    /// Replaces `content` by that of an object. Returns false if there is no such object.
    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool>;

    /// Removes an object. It is no error if there is none.
    fn remove(&self, name: &str) -> Result<()>;

    /// The names that begin with `prefix`, which ends with a `/`.
    fn list(&self, prefix: &str) -> Result<Vec<String>>;

    /// Makes durable what was put and removed. Leave it out if that is so when `put` and `remove` return.
    fn sync(&self) -> Result<()> {
        Ok(())
    }

    /// Names an object in an error message, so that people find it.
    fn display(&self, name: &str) -> String {
        format!("{name} in the snapshot storage")
    }
}

impl fmt::Debug for dyn Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Storage")
    }
}
