//! Reads a snapshot block by block, and returns only verified data.

use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use super::block::BlockSizes;
use super::files::FileSetReader;
use super::io_error;
use super::manifest::Manifest;
use super::room::SnapshotSize;
use super::store::SnapshotPin;
use crate::os::memory::Buffer;
use crate::replica::StoredKeys;
use crate::types::error::{Code, Error, Result};

/// Reads one snapshot and pins it. It buffers one block, regardless of the stream's length.
pub struct BlockReader {
    pin: SnapshotPin,
    files: Option<FileSetReader>,
    /// Where each block begins in the stream.
    offsets: Vec<u64>,
    /// The position of `read` in the stream.
    offset: u64,
    next_block: usize,
    /// The current block.
    block: Buffer,
    /// How many bytes of the current block `read` has returned.
    position: usize,
    /// Why the next block could not be read.
    failure: Option<Error>,
}

impl BlockReader {
    pub(super) fn new(pin: SnapshotPin) -> BlockReader {
        let disk = pin.store().shared.file_set_disk.as_ref();
        let files = disk.and_then(|disk| FileSetReader::new(disk, pin.manifest()));
        let mut offsets = vec![0];
        for block in pin.manifest().blocks.iter() {
            offsets.push(offsets[offsets.len() - 1] + u64::from(block.bytes));
        }
        let block = Buffer::default();
        BlockReader {
            pin,
            files,
            offsets,
            offset: 0,
            next_block: 0,
            block,
            position: 0,
            failure: None,
        }
    }

    pub fn manifest(&self) -> &Arc<Manifest> {
        self.pin.manifest()
    }

    /// Returns the next block of the stream, verified; `None` at the end. Any part of the previous
    /// block that `read` has not returned is skipped.
    ///
    /// **Errors**: `Corrupted`, which names the damaged object; any error from the storage.
    pub fn next_block(&mut self) -> Result<Option<&[u8]>> {
        self.position = 0;
        if self.next_block >= self.manifest().blocks.len() {
            self.block.clear();
            return Ok(None);
        }
        if let Err(error) = self.read_block(self.next_block) {
            self.block.clear();
            self.failure = Some(error.clone());
            return Err(error);
        }
        self.failure = None;
        self.next_block += 1;
        Ok(Some(&self.block))
    }

    fn read_block(&mut self, number: usize) -> Result<()> {
        let blocks = &self.pin.manifest().blocks[..=number];
        if let Some(files) = &self.files
            && files.read(blocks, self.offsets[number], &mut self.block)?
        {
            return Ok(());
        }
        self.pin.store().read_block(&blocks[number], &mut self.block)
    }

    /// Links `target` to the file whose `bytes` bytes begin `unread_bytes` before the position of
    /// `read`, and skips the rest of them. Returns false if the caller must copy them instead, as
    /// it must unless `verify` has succeeded.
    pub(crate) fn link(&mut self, unread_bytes: u64, bytes: u64, target: &Path) -> bool {
        let Some(start) = self.offset.checked_sub(unread_bytes) else { return false };
        let is_in_state = bytes <= self.manifest().state_bytes().saturating_sub(start);
        if !is_in_state || !self.files.as_mut().is_some_and(|it| it.link(start, bytes, target)) {
            return false;
        }
        let skipped_bytes = bytes.saturating_sub(unread_bytes);
        self.offset += skipped_bytes;
        if skipped_bytes <= (self.block.len() - self.position) as u64 {
            self.position += skipped_bytes as usize;
        } else {
            self.next_block = self.offsets.partition_point(|start| *start <= self.offset) - 1;
            self.position = self.block.len();
        }
        true
    }

    /// How many bytes of the state machine's part `read` has yet to return.
    pub(crate) fn state_bytes_left(&self) -> u64 {
        self.manifest().state_bytes().saturating_sub(self.offset)
    }

    /// Reads and verifies all blocks, until `is_stopped`. Then rewinds.
    ///
    /// **Errors**: as `next_block`.
    pub(crate) fn verify(&mut self, is_stopped: impl Fn() -> bool) -> Result<()> {
        if let Some(files) = &mut self.files {
            files.find_free_files()?;
        }
        while !is_stopped() && self.next_block()?.is_some() {}
        self.next_block = 0;
        Ok(())
    }

    /// Reads the idempotency keys at the end of the stream, if there are any. Then rewinds.
    ///
    /// **Errors**: as `next_block`.
    pub(crate) fn read_keys(&mut self) -> Result<Option<Box<StoredKeys>>> {
        let manifest = self.manifest().clone();
        self.next_block = self.offsets.partition_point(|start| *start < manifest.keys_offset());
        let mut keys = Vec::new();
        while let Some(block) = self.next_block()? {
            keys.extend_from_slice(block);
        }
        self.next_block = 0;
        let point = &manifest.point;
        if keys.len() as u64 != point.keys_bytes {
            let message =
                format!("the keys of snapshot {} do not begin with a block", point.snapshot);
            return Err(Error::rejected(Code::Corrupted, message));
        }
        StoredKeys::decode(&keys, point.index, &point.membership)
    }

    /// Makes `read` continue with the block that begins at this offset of the stream.
    pub(super) fn seek_to_offset(&mut self, offset: u64) {
        self.next_block = self.offsets.partition_point(|start| *start < offset);
        self.offset = offset;
        self.position = self.block.len();
    }

    /// The position of `read` in the stream.
    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    /// The error from reading a block, if any. Code that reads through `Read` may swallow it.
    pub fn failure(&self) -> Option<&Error> {
        self.failure.as_ref()
    }

    pub(super) fn block_sizes(&self) -> BlockSizes {
        self.pin.store().block_sizes()
    }

    pub(super) fn size(&self) -> SnapshotSize {
        self.pin.store().size_of(&self.manifest().blocks)
    }

    /// Seeks to the block at this position.
    pub(super) fn seek(&mut self, position: usize) {
        self.next_block = position;
    }

    /// Skips the next block without reading it.
    pub(crate) fn skip_block(&mut self) {
        self.next_block += 1;
    }
}

#[cfg(test)]
impl BlockReader {
    /// The size of the buffer in bytes.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.block.capacity()
    }
}

impl Read for BlockReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position == self.block.len() && !buffer.is_empty() {
            let start = self.offsets.get(self.next_block).copied().unwrap_or(u64::MAX);
            self.next_block().map_err(|error| io_error(&error))?;
            // A linked file may end within the block.
            self.position = self.offset.saturating_sub(start) as usize;
        }
        let taken = buffer.len().min(self.block.len() - self.position);
        buffer[..taken].copy_from_slice(&self.block[self.position..self.position + taken]);
        self.position += taken;
        self.offset += taken as u64;
        Ok(taken)
    }
}
