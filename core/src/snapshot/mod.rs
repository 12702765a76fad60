//! Snapshots: the state of a group at an index, stored on this node's disk and sent to peers.
//!
//! A state machine writes its state as one stream. The stream is split into [`Block`]s, each named
//! by the hash of its content, and a [`Manifest`] lists them. A [`SnapshotStore`] keeps both in a
//! [`Storage`](crate::Storage). Existing blocks are neither written nor sent again, so an
//! interrupted transfer resumes where it stopped. See `docs/concepts/snapshots.md`.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use std::io;

use crate::types::error::{Code, Error};

mod audit;
mod base;
pub mod block;
pub mod block_reader;
mod block_table;
mod builder;
mod catalog;
mod chunks;
mod deletion;
mod directory_storage;
pub mod exchange;
mod framed_stream;
mod link;
pub mod manifest;
mod opening;
pub mod receiver;
mod running_calls;
pub mod sender;
pub mod store;
pub mod writer;

pub use audit::Audit;
pub use block::{Block, BlockSizes};
pub use block_reader::BlockReader;
pub use directory_storage::DirectoryStorage;
pub use exchange::Begin;
pub(crate) use framed_stream::broken;
pub use framed_stream::{FramedStream, Pace, Unlimited};
pub use link::Link;
pub use manifest::{Manifest, SnapshotPoint};
pub use receiver::receive_snapshot;
pub use sender::{send_snapshot, Source};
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
