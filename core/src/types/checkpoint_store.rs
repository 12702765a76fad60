//! The store that the journal is checkpointed into: an ordered key-value store with atomic batches.

use std::fmt;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::types::error::{Code, Error, Result, panic_text};

/// Holds the part of a node's log that has outlived the journal: votes, memberships, and entries
/// that are not compacted yet. The default is sled. To use another ordered key-value store,
/// implement this trait and set `checkpoint_store` in [`NodeOptions`](crate::NodeOptions).
///
/// The store is as important as the log directory, and belongs to it from the first start: it must
/// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
/// keep it apart from the state machine's data, which a restore replaces. Proposals wait for it
/// only when the journal is full. See `docs/guides/checkpoint-store.md`.
///
/// **Order**: keys compare as unsigned bytes, and a key sorts before its extensions. A range
/// includes its start and excludes its end, which is greater.
///
/// **Sizes**: a key has 1 to 32 bytes. A value is never empty. It has at most 64 KiB, except for
/// one value per group, which grows with the group's members and with the terms in its log. A batch
/// usually has less than 5 MiB, and is larger if it holds a large entry or thousands of groups.
///
/// **Threads**: any thread may call any method, and the methods may block. `first` may run on
/// several threads at once, also during `write` and `sync`. Those two run one at a time. The
/// methods must not call the node.
///
/// **Errors**: a panic counts as an error. A running node tries again after a failed `first`, and
/// after a `write` that fails with [`Code::ResourceExhausted`]. It waits for a call without limit.
/// Meanwhile it is not healthy, and accepts entries until its journal is full. After
/// [`Code::NoSpace`] from `write` it behaves as on a full disk. Any other error of `write` or
/// `sync` takes the node out of service. [`Code::Corrupted`] from `first` means that data is lost.
/// An error that lasts while a node is being opened fails the opening.
pub trait CheckpointStore: Send + Sync + 'static {
    /// Returns the smallest key in `keys` with its value, or `None` if there is none. It sees every
    /// batch whose `write` has returned, and a concurrent batch either completely or not at all.
    ///
    /// The node also calls it every second, to learn of lost files: return [`Code::Corrupted`]
    /// then.
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>>;

    /// Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The
    /// ranges may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
    ///
    /// The batch is atomic, also if the call fails or the power does. A crash may lose batches that
    /// are not synced, but if one survives, all earlier ones must survive too.
    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()>;

    /// Makes everything that `first` can see survive a power cut, including the batches of a
    /// process that has crashed. The node then overwrites its only other copy.
    fn sync(&self) -> Result<()>;
}

impl fmt::Debug for dyn CheckpointStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CheckpointStore")
    }
}

/// Calls a method of the program's store, and converts a panic into an error.
pub(crate) fn guarded<T>(call: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|panic| {
        Err(Error::rejected(Code::Io, format!("it panicked: {}", panic_text(&*panic))))
    })
}
