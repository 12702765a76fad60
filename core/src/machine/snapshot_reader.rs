//! The stream from which a state machine restores its state.

use std::fmt;
use std::io::{self, Read};

use crate::types::ids::{Index, Term};

/// Yields the state that `restore_snapshot` reads, and its metadata.
///
/// A read fills its buffer unless the snapshot ends. After a read has failed, all further reads
/// fail. Return the error: the library repeats a synchronous restore with a new reader.
pub struct SnapshotReader {
    info: SnapshotInfo,
    stream: Box<dyn Read + Send>,
}

/// Metadata of a snapshot, available before it is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct SnapshotInfo {
    /// The index of the last entry that the snapshot includes. An on-disk state machine may store
    /// it as its applied index.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The length of the state in bytes.
    pub bytes: u64,
}

impl SnapshotInfo {
    /// For tests of a state machine.
    pub fn new(index: Index, term: Term, bytes: u64) -> SnapshotInfo {
        SnapshotInfo { index, term, bytes }
    }
}

impl SnapshotReader {
    /// For tests of a state machine: `stream` yields what `save_snapshot` has written.
    pub fn new(info: SnapshotInfo, stream: impl Read + Send + 'static) -> SnapshotReader {
        SnapshotReader { info, stream: Box::new(stream) }
    }

    /// The index, term and size of the snapshot.
    pub fn info(&self) -> SnapshotInfo {
        self.info
    }
}

impl Read for SnapshotReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.read(buffer)
    }
}

impl fmt::Debug for SnapshotReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotReader").field("info", &self.info).finish_non_exhaustive()
    }
}
