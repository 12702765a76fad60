//! Snapshots: the state of a group at an index, stored on this node's disk and sent to peers.
//!
//! A state machine writes its state as one stream. The stream is split into [`Block`]s, each named
//! by the hash of its content, and a [`Manifest`] lists them. A [`SnapshotStore`] keeps both in a
//! [`Storage`](crate::Storage). Existing blocks are neither written nor sent again, so an
//! interrupted transfer resumes where it stopped. The large files of an on-disk state are kept as
//! files instead: see `files/`, and `docs/concepts/snapshots.md`.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use std::io;

use crate::types::error::{Code, Error};

mod audit;
pub mod block;
pub mod block_reader;
mod block_table;
mod builder;
pub mod compression;
mod deletion;
mod directory_storage;
pub mod exchange;
mod files;
mod invariants;
pub mod manifest;
mod opening;
mod registry;
pub(crate) mod replay;
mod room;
mod running_calls;
pub mod store;
pub mod writer;

pub use audit::Audit;
pub use block::{Block, BlockSizes};
pub use block_reader::BlockReader;
pub(crate) use builder::SnapshotBuilder;
pub use directory_storage::DirectoryStorage;
pub(crate) use exchange::broken;
pub use exchange::{
    Begin, FramedStream, Pace, SnapshotSource, TransferLink, Unlimited, receive_snapshot,
    send_snapshot,
};
pub use files::FileSetDisk;
pub use manifest::{Manifest, SnapshotPoint, StatePoint};
pub(crate) use room::SnapshotSize;
pub(crate) use store::MANIFESTS;
pub use store::{SnapshotPin, SnapshotStore};
pub(crate) use writer::StoreWriter;

/// Converts an error for `Read` and `Write`, preserving its message.
pub(crate) fn io_error(error: &Error) -> io::Error {
    let kind = match error.code {
        Code::NoSpace => io::ErrorKind::StorageFull,
        Code::PermissionDenied => io::ErrorKind::PermissionDenied,
        Code::Corrupted => io::ErrorKind::InvalidData,
        Code::Timeout => io::ErrorKind::TimedOut,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error.clone())
}
