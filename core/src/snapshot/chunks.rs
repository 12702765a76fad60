//! Chunks: the parts of a slightly changed block. A chunk is sent only if the receiver's own state
//! differs at the same offset.
//!
//! The pages of a database change throughout its file, so every block gets a new hash even though
//! most of its bytes are unchanged.

use super::block_reader::BlockReader;

/// A prefix of a chunk's BLAKE3 hash. The whole block is verified against its own hash afterwards.
pub(super) type ChunkHash = [u8; 16];

/// The hashes of a block's chunks. The last chunk may be shorter than `chunk_bytes`.
pub(super) fn hashes(content: &[u8], chunk_bytes: u32) -> impl Iterator<Item = ChunkHash> + '_ {
    content.chunks(chunk_bytes.max(1) as usize).map(hash)
}

fn hash(chunk: &[u8]) -> ChunkHash {
    blake3::hash(chunk).as_bytes().first_chunk().copied().unwrap_or_default()
}

/// A bitmap of the wanted chunks, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ChunkBits {
    /// Lowest bit first.
    pub(super) bytes: Vec<u8>,
    next: usize,
}

impl ChunkBits {
    pub(super) fn new(bytes: Vec<u8>) -> ChunkBits {
        ChunkBits { bytes, next: 0 }
    }

    pub(super) fn push(&mut self, is_wanted: bool) {
        if self.next % 8 == 0 {
            self.bytes.push(0);
        }
        self.bytes[self.next / 8] |= u8::from(is_wanted) << (self.next % 8);
        self.next += 1;
    }

    /// Whether the next chunk is wanted; `false` past the end.
    pub(super) fn take(&mut self) -> bool {
        let byte = self.bytes.get(self.next / 8).copied().unwrap_or(0);
        self.next += 1;
        byte >> ((self.next - 1) % 8) & 1 == 1
    }

    /// Returns the wanted chunks of a block, concatenated.
    pub(super) fn select(&mut self, content: &[u8], chunk_bytes: u32) -> Vec<u8> {
        let chunks = content.chunks(chunk_bytes.max(1) as usize);
        chunks.filter(|_| self.take()).flatten().copied().collect()
    }
}

/// The state in this node's newest snapshot. It buffers one block.
pub(super) struct OldState {
    reader: BlockReader,
    /// Where each block ends in the stream.
    ends: Vec<u64>,
    /// The block that `reader` has read.
    current: Option<usize>,
}

impl OldState {
    pub(super) fn new(reader: BlockReader) -> OldState {
        let mut end = 0;
        let ends = reader.manifest().blocks.iter().map(|block| {
            end += u64::from(block.bytes);
            end
        });
        OldState { ends: ends.collect(), reader, current: None }
    }

    /// Whether the state's stream extends beyond this offset.
    pub(super) fn reaches(&self, offset: u64) -> bool {
        self.ends.last().is_some_and(|end| *end > offset)
    }

    /// Fills `buffer` starting at `offset`. Returns whether it succeeded.
    pub(super) fn read(&mut self, mut offset: u64, mut buffer: &mut [u8]) -> bool {
        while !buffer.is_empty() {
            let position = self.ends.partition_point(|end| *end <= offset);
            if self.current != Some(position) {
                self.current = None;
                self.reader.seek(position);
                // A damaged old block only slows the transfer down.
                if !matches!(self.reader.next_block(), Ok(Some(_))) {
                    return false;
                }
                self.current = Some(position);
            }
            let block = self.reader.current();
            let Some(end) = self.ends.get(position) else { return false };
            let start = (offset + block.len() as u64).saturating_sub(*end) as usize;
            let count = buffer.len().min(block.len() - start);
            buffer[..count].copy_from_slice(&block[start..start + count]);
            buffer = &mut buffer[count..];
            offset += count as u64;
        }
        true
    }

    /// For each chunk of the block at `offset`, whether this state lacks it at that position.
    pub(super) fn missing(
        &mut self,
        offset: u64,
        block_bytes: u32,
        chunk_bytes: u32,
        hashes: &[ChunkHash],
    ) -> Vec<bool> {
        let (mut buffer, mut missing) = (Vec::new(), Vec::with_capacity(hashes.len()));
        for (chunk, wanted) in chunks(offset, block_bytes, chunk_bytes).zip(hashes) {
            buffer.resize(chunk.1, 0);
            missing.push(!self.read(chunk.0, &mut buffer) || hash(&buffer) != *wanted);
        }
        missing
    }

    /// Assembles a block from the chunks that were sent and those in this state. `None` on failure.
    pub(super) fn assemble(
        &mut self,
        offset: u64,
        block_bytes: u32,
        chunk_bytes: u32,
        missing: &[bool],
        mut sent: &[u8],
    ) -> Option<Vec<u8>> {
        let mut content = vec![0; block_bytes as usize];
        let mut rest = content.as_mut_slice();
        for ((offset, length), is_missing) in chunks(offset, block_bytes, chunk_bytes).zip(missing)
        {
            let (chunk, after) = rest.split_at_mut(length);
            rest = after;
            if *is_missing {
                let (own, others) = sent.split_at_checked(length)?;
                chunk.copy_from_slice(own);
                sent = others;
            } else if !self.read(offset, chunk) {
                return None;
            }
        }
        sent.is_empty().then_some(content)
    }
}

/// The stream offset and length of each chunk of a block.
fn chunks(offset: u64, block_bytes: u32, chunk_bytes: u32) -> impl Iterator<Item = (u64, usize)> {
    let starts = (0..block_bytes).step_by(chunk_bytes.max(1) as usize);
    starts.map(move |start| {
        (offset + u64::from(start), (block_bytes - start).min(chunk_bytes) as usize)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bits_come_out_as_they_went_in_and_none_is_wanted_after_the_end() {
        let pattern: Vec<bool> = (0..21).map(|number| number % 3 == 0).collect();
        let mut pushed = ChunkBits::default();
        pattern.iter().for_each(|is_wanted| pushed.push(*is_wanted));
        let mut taken = ChunkBits::new(pushed.bytes);
        assert!(pattern.iter().all(|is_wanted| taken.take() == *is_wanted));
        assert!((0..100).all(|_| !taken.take()));
    }
}
