//! The stream from which a state machine restores its state.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read};
use std::path::Path;

use super::cancellable::Cancellable;
use crate::types::cancellation::Cancellation;
use crate::types::ids::{Index, Term};

/// Yields the state that `restore_snapshot` reads, and its metadata.
///
/// A read fills its buffer unless the snapshot ends. After a read has failed, all further reads
/// fail. Return the error: the library repeats a synchronous restore with a new reader.
pub struct SnapshotReader {
    info: SnapshotInfo,
    /// Bytes that precede `stream`.
    unread: VecDeque<u8>,
    stream: Box<dyn Read + Send>,
    link: LinkFn,
}

/// See `BlockReader::link`.
type LinkFn = Box<dyn FnMut(u64, u64, &Path) -> bool + Send>;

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
        let link = Box::new(|_, _, _: &Path| false);
        SnapshotReader { info, unread: VecDeque::new(), stream: Box::new(stream), link }
    }

    /// The index, term and size of the snapshot.
    pub fn info(&self) -> SnapshotInfo {
        self.info
    }

    /// For a binding that reads ahead: takes back `bytes`, which must be the last that were read.
    #[doc(hidden)]
    pub fn unread(&mut self, bytes: &[u8]) {
        self.unread.extend(bytes);
        self.unread.rotate_right(bytes.len());
    }

    /// Creates `target` with the next `bytes` bytes by linking a stored file, and skips them.
    /// Returns false if they must be read and copied instead.
    #[doc(hidden)]
    pub fn link(&mut self, bytes: u64, target: &Path) -> bool {
        let unread_bytes = self.unread.len() as u64;
        let is_linked = (self.link)(unread_bytes, bytes, target);
        if is_linked {
            self.unread.drain(..unread_bytes.min(bytes) as usize);
        }
        is_linked
    }

    pub(crate) fn linking(
        self,
        link: impl FnMut(u64, u64, &Path) -> bool + Send + 'static,
    ) -> SnapshotReader {
        SnapshotReader { link: Box::new(link), ..self }
    }

    pub(super) fn cancelled_by(self, cancellation: &Cancellation) -> SnapshotReader {
        SnapshotReader { stream: Box::new(Cancellable::new(self.stream, cancellation)), ..self }
    }
}

impl Read for SnapshotReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.unread.len().min(buffer.len());
        let (first, rest) = buffer.split_at_mut(count);
        self.unread.read_exact(first)?;
        Ok(count + self.stream.read(rest)?)
    }
}

impl fmt::Debug for SnapshotReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnapshotReader").field("info", &self.info).finish_non_exhaustive()
    }
}
