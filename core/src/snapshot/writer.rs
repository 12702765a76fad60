//! Splits a state machine's output into blocks, which go to the store, a peer, or an archive.

use std::io::{self, Write};
use std::sync::Arc;

use bytes::{Buf, Bytes};

use super::block::{BlockSizes, BlockSplitter};
use super::builder::SnapshotBuilder;
use super::io_error;
use super::manifest::Manifest;
use crate::machine::SnapshotWriter;
use crate::types::error::{Error, Result};

/// Consumes the blocks of a stream in order.
pub trait BlockSink {
    /// Consumes the next block. Not called again after an error.
    fn take(&mut self, content: &[u8]) -> Result<()>;

    /// See [`SnapshotWriter::announce_files`].
    fn announce_files(&mut self, _lengths: &[u64]) -> Result<()> {
        Ok(())
    }

    /// Input has arrived, but has not completed a block.
    fn on_buffered(&mut self) -> Result<()> {
        Ok(())
    }
}

/// Splits its input into blocks for its sink. It buffers one block, regardless of the
/// stream's length.
///
/// If the sink fails, every later write fails too, and `end` reports the error, even if the state
/// machine ignored it.
pub struct BlockWriter<S> {
    sink: S,
    splitter: BlockSplitter,
    failure: Option<Error>,
    keys: Bytes,
    on_block: Box<dyn Fn() + Send>,
}

/// Writes one snapshot. Blocks that the store already has are not written again. If the writer is
/// dropped unfinished, the snapshot is deleted.
pub type StoreWriter = BlockWriter<SnapshotBuilder>;

impl<S: BlockSink> BlockWriter<S> {
    pub(crate) fn new(sink: S, sizes: BlockSizes) -> BlockWriter<S> {
        BlockWriter {
            sink,
            splitter: BlockSplitter::new(sizes),
            failure: None,
            keys: Bytes::new(),
            on_block: Box::new(|| {}),
        }
    }

    /// Calls `on_block` whenever the sink has taken a block. One write may complete several.
    pub(crate) fn reporting(self, on_block: impl Fn() + Send + 'static) -> BlockWriter<S> {
        BlockWriter { on_block: Box::new(on_block), ..self }
    }

    /// The stream ends with these idempotency keys, in blocks of their own.
    pub(crate) fn with_keys(self, keys: Bytes) -> BlockWriter<S> {
        BlockWriter { keys, ..self }
    }

    /// Passes the last blocks to the sink. `saved` is the result of the code that wrote the stream.
    ///
    /// **Errors**: the sink's error, because it caused any failure of the writing code; otherwise
    /// the error in `saved`.
    pub(crate) fn end(&mut self, saved: Result<()>) -> Result<()> {
        self.failure.take().map_or(Ok(()), Err)?;
        saved?;
        self.flush_blocks(true)?;
        let mut keys = std::mem::take(&mut self.keys);
        while !keys.is_empty() {
            keys.advance(self.splitter.push(&keys));
            self.flush_blocks(false)?;
        }
        self.flush_blocks(true)
    }

    pub(crate) fn into_sink(self) -> S {
        self.sink
    }

    fn flush_blocks(&mut self, is_end: bool) -> Result<()> {
        while let Some(content) = self.splitter.next(is_end) {
            self.sink.take(content)?;
            (self.on_block)();
        }
        Ok(())
    }
}

impl StoreWriter {
    /// Completes the snapshot. It is durable on return, and replaces older ones. `saved` is the
    /// result of the code that wrote the state.
    ///
    /// **Errors**: the first write error; the error in `saved`; any error from the storage;
    /// `Stopped` if the snapshot was removed in the meantime.
    pub fn finish(mut self, saved: Result<()>) -> Result<Arc<Manifest>> {
        self.end(saved)?;
        self.sink.finish()
    }
}

#[cfg(test)]
impl<S> BlockWriter<S> {
    /// The size of the buffer in bytes.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.splitter.buffered_bytes()
    }
}

impl<S: BlockSink + Send> SnapshotWriter for BlockWriter<S> {
    fn announce_files(&mut self, lengths: &[u64]) -> io::Result<()> {
        if self.failure.is_none() {
            self.failure = self.sink.announce_files(lengths).err();
        }
        self.failure.as_ref().map_or(Ok(()), |failure| Err(io_error(failure)))
    }
}

impl<S: BlockSink> Write for BlockWriter<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(failure) = &self.failure {
            return Err(io_error(failure));
        }
        let taken = self.splitter.push(bytes);
        let passed = if self.splitter.is_full() {
            self.flush_blocks(false)
        } else if taken > 0 {
            self.sink.on_buffered()
        } else {
            Ok(())
        };
        if let Err(error) = passed {
            return Err(io_error(self.failure.insert(error)));
        }
        Ok(taken)
    }

    /// Does nothing: the sink gets a block as soon as its boundary is known.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
