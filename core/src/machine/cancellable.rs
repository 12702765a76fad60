//! The streams of snapshots fail once their request is cancelled.

use std::io::{self, Read, Write};

use super::{CANCELLED, SnapshotWriter};
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error};

/// How much is written between two checks for cancellation.
const PIECE_BYTES: usize = 1 << 20;

/// A reader or writer that ends a long callback that is cancelled. It also keeps a request that
/// is answered late from writing to a directory that the node has released.
///
/// It also takes and fills whole buffers. A program that makes a single call would otherwise work
/// until its state outgrows one block, and then lose the rest.
pub(crate) struct Cancellable<S> {
    stream: S,
    cancellation: Cancellation,
    /// A read has failed, possibly after it consumed data. Later reads fail too, or they would
    /// skip that data.
    failure: Option<(io::ErrorKind, String)>,
}

impl<S> Cancellable<S> {
    pub(crate) fn new(stream: S, cancellation: &Cancellation) -> Cancellable<S> {
        Cancellable { stream, cancellation: cancellation.clone(), failure: None }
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
        if let Some((kind, message)) = &self.failure {
            return Err(io::Error::new(*kind, message.clone()));
        }
        let mut filled = 0;
        loop {
            match self.stream().and_then(|stream| stream.read(&mut buffer[filled..])) {
                Ok(0) => return Ok(filled),
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.failure = Some((error.kind(), error.to_string()));
                    return Err(error);
                }
            }
        }
    }
}

impl<W: Write> Write for Cancellable<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for piece in bytes.chunks(PIECE_BYTES) {
            self.stream()?.write_all(piece)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream()?.flush()
    }
}

impl SnapshotWriter for Cancellable<Box<dyn SnapshotWriter>> {
    fn is_comparison(&self) -> bool {
        self.stream.is_comparison()
    }

    fn announce_files(&mut self, lengths: &[u64]) -> io::Result<()> {
        self.stream()?.announce_files(lengths)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_neither_a_short_read_nor_skipped() {
        struct FailsOnce(bool);
        impl Read for FailsOnce {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                if std::mem::take(&mut self.0) {
                    Err(io::Error::other("a block is missing"))
                } else {
                    Ok(0)
                }
            }
        }
        let stream = b"ab".chain(FailsOnce(true)).chain(&b"cd"[..]);
        let mut reader = Cancellable::new(stream, &Cancellation::default());
        for _ in 0..2 {
            assert_eq!(reader.read(&mut [0; 5]).unwrap_err().to_string(), "a block is missing");
        }
    }

    #[test]
    fn one_call_transfers_a_whole_buffer() {
        let cancellation = Cancellation::default();
        let mut reader = Cancellable::new(b"ab".chain(&b"cd"[..]), &cancellation);
        let mut buffer = [0; 5];
        assert_eq!(reader.read(&mut buffer).unwrap(), 4);

        struct ByteByByte(usize);
        impl Write for ByteByByte {
            fn write(&mut self, _: &[u8]) -> io::Result<usize> {
                self.0 += 1;
                Ok(1)
            }
            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        let mut writer = Cancellable::new(ByteByByte(0), &cancellation);
        assert_eq!((writer.write(b"abcd").unwrap(), writer.stream.0), (4, 4));
    }
}
