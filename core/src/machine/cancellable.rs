//! The streams of snapshots fail once their request is cancelled.

use std::io::{self, Read, Write};

use super::{SnapshotWriter, CANCELLED};
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error};

/// A reader or writer that ends a long callback when its group stops. It also keeps a request that
/// is answered late from writing to a directory that the node has released.
pub(crate) struct Cancellable<S> {
    stream: S,
    cancellation: Cancellation,
}

impl<S> Cancellable<S> {
    pub(crate) fn new(stream: S, cancellation: &Cancellation) -> Cancellable<S> {
        Cancellable { stream, cancellation: cancellation.clone() }
    }

    fn stream(&mut self) -> io::Result<&mut S> {
        if self.cancellation.is_cancelled() {
            let error = Error::rejected(Code::Stopped, CANCELLED);
            return Err(io::Error::new(io::ErrorKind::BrokenPipe, error));
        }
        Ok(&mut self.stream)
    }
}

impl<R: Read> Read for Cancellable<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream()?.read(buffer)
    }
}

impl<W: Write> Write for Cancellable<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream()?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream()?.flush()
    }
}

impl SnapshotWriter for Cancellable<Box<dyn SnapshotWriter>> {
    fn is_comparison(&self) -> bool {
        self.stream.is_comparison()
    }
}
