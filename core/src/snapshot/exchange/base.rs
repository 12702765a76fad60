//! The *base* of a transfer: the blocks of the receiver in which it looks for the chunks of a
//! changed block. They are those of its newest snapshot, and those that interrupted transfers have
//! left. A block of a file is also compared with what such a transfer has left at its place.
//!
//! An index of all chunks would take 1% of the state's size in memory. So each block has only a
//! *sketch*, its smallest chunk hashes (Broder's MinHash), and a block is searched if the changed
//! one has a chunk of its sketch. That finds a chunk wherever it has moved in the stream.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::chunks::{self, Chunk, ChunkHash};
use crate::os::memory::Buffer;
use crate::snapshot::block::BlockHash;
use crate::snapshot::store::{SnapshotPin, SnapshotStore};
use crate::types::ids::GroupId;

/// The number of hashes in a sketch. A block that shares a tenth of its chunks is found four times
/// out of five.
const SKETCH_HASHES: usize = 16;
/// A sketch costs a read of its block, while the sender waits. So only this many are made for each
/// changed block, and this many more for the first.
const SKETCHES_PER_BLOCK: usize = 4;
const FIRST_SKETCHES: usize = 32;
/// A changed block is assembled from at most this many.
const SOURCES_MAX: usize = 4;
/// The position that stands for [`DeltaBase::in_place`].
const IN_PLACE: usize = usize::MAX;

pub(super) struct DeltaBase {
    store: SnapshotStore,
    /// The blocks of interrupted transfers are not pinned, since a snapshot may need their space.
    /// If one is deleted between its search and the assembly, the transfer fails and is repeated.
    _pin: Option<SnapshotPin>,
    /// In the order of their streams, as far as that is known. They are named by their position.
    blocks: Vec<BlockHash>,
    positions: BTreeMap<BlockHash, usize>,
    /// The first block that was found with each hash in its sketch.
    sketches: BTreeMap<ChunkHash, usize>,
    unsketched: BTreeSet<usize>,
    /// How many sketches may be made.
    credit: usize,
    /// Sketches are made from here on: the next changed block probably resembles this one.
    cursor: usize,
    /// The content of the block that was read last.
    content: Buffer,
    current: Option<usize>,
    in_place: Buffer,
}

/// Where the chunks of a changed block come from.
pub(super) struct Recipe(Vec<RecipePart>);

struct RecipePart {
    bytes: usize,
    /// The position of a block of the base, and the offset in it. `None` if the peer sends the
    /// chunk.
    source: Option<(usize, usize)>,
}

impl Recipe {
    /// The length of the chunks that the peer must send.
    pub fn missing_bytes(&self) -> usize {
        self.0.iter().filter(|part| part.source.is_none()).map(|part| part.bytes).sum()
    }

    /// For each chunk, whether the peer must send it.
    pub fn missing(&self) -> impl Iterator<Item = bool> + '_ {
        self.0.iter().map(|part| part.source.is_none())
    }
}

impl DeltaBase {
    /// `None` if the store has no blocks of the group, unless it `has_files` of a transfer.
    pub fn of(store: &SnapshotStore, group_id: GroupId, has_files: bool) -> Option<DeltaBase> {
        let newest = store.newest(group_id).ok().flatten();
        let pin = newest.and_then(|newest| store.pin(group_id, newest.point.snapshot).ok());
        let of_newest = pin.iter().flat_map(|pin| pin.manifest().stored_blocks());
        let mut blocks = store.registry().partial_blocks(group_id);
        blocks.extend(of_newest.map(|block| block.hash));
        let mut positions = BTreeMap::new();
        blocks.retain(|hash| {
            let next = positions.len();
            *positions.entry(*hash).or_insert(next) == next
        });
        (has_files || !blocks.is_empty()).then(|| DeltaBase {
            store: store.clone(),
            _pin: pin,
            unsketched: (0..blocks.len()).collect(),
            blocks,
            positions,
            sketches: BTreeMap::new(),
            credit: FIRST_SKETCHES,
            cursor: 0,
            content: Buffer::default(),
            current: None,
            in_place: Buffer::default(),
        })
    }

    /// What the files hold at the place of the next block. Change it only while no block is due.
    pub fn in_place(&mut self) -> &mut Buffer {
        &mut self.in_place
    }

    /// The stream has an unchanged block, which need not be searched. Returns the position that
    /// follows it in the base.
    pub fn pass(&mut self, hash: &BlockHash) -> Option<usize> {
        let position = self.positions.get(hash)?;
        self.unsketched.remove(position);
        Some(position + 1)
    }

    /// Looks for the chunks of a changed block. `hint` is what `pass` has returned for the block
    /// before it.
    pub fn search(&mut self, chunks: &[Chunk], hint: Option<usize>) -> Recipe {
        self.cursor = hint.unwrap_or(self.cursor);
        self.credit += SKETCHES_PER_BLOCK;
        while self.credit > 0 && self.sketch_next() {
            self.credit -= 1;
        }
        let part = |chunk: &Chunk| RecipePart { bytes: chunk.bytes.into(), source: None };
        let mut parts: Vec<RecipePart> = chunks.iter().map(part).collect();
        for position in [IN_PLACE].into_iter().chain(self.resembling(chunks)) {
            let mut offsets = BTreeMap::new();
            let mut offset = 0;
            for chunk in self.chunks_of(position) {
                offsets.insert((chunk.hash, chunk.bytes), offset);
                offset += usize::from(chunk.bytes);
            }
            for (part, chunk) in parts.iter_mut().zip(chunks) {
                let found = offsets.get(&(chunk.hash, chunk.bytes));
                part.source = part.source.or(found.map(|offset| (position, *offset)));
            }
        }
        Recipe(parts)
    }

    /// Assembles a block from the chunks that were sent and those of the base. `None` if `sent` has
    /// the wrong length, or the base has lost a block.
    pub fn assemble(&mut self, Recipe(parts): &Recipe, mut sent: &[u8]) -> Option<Buffer> {
        let mut content = Buffer::default();
        let mut copies = Vec::new();
        content.grow_to(parts.iter().map(|part| part.bytes).sum());
        for RecipePart { bytes, source } in parts {
            let at = content.len();
            if let Some(source) = source {
                copies.push((*source, at, *bytes));
                content.resize(at + bytes, 0);
            } else {
                let (own, rest) = sent.split_at_checked(*bytes)?;
                content.extend_from_slice(own);
                sent = rest;
            }
        }
        // So that each source is read once.
        copies.sort();
        for ((position, offset), at, bytes) in copies {
            content[at..][..bytes]
                .copy_from_slice(self.read(position)?.get(offset..offset + bytes)?);
        }
        sent.is_empty().then_some(content)
    }

    /// Returns `false` if every block has its sketch.
    fn sketch_next(&mut self) -> bool {
        let next = self.unsketched.range(self.cursor..).next().or(self.unsketched.first());
        let Some(position) = next.copied() else { return false };
        self.unsketched.remove(&position);
        let hashes = BTreeSet::from_iter(self.chunks_of(position).iter().map(|chunk| chunk.hash));
        for hash in hashes.into_iter().take(SKETCH_HASHES) {
            self.sketches.entry(hash).or_insert(position);
        }
        true
    }

    /// The blocks whose sketches have the most of these chunks. Moves the cursor to the first.
    fn resembling(&mut self, chunks: &[Chunk]) -> Vec<usize> {
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        for hash in BTreeSet::from_iter(chunks.iter().map(|chunk| chunk.hash)) {
            if let Some(position) = self.sketches.get(&hash) {
                *counts.entry(*position).or_default() += 1;
            }
        }
        let mut positions: Vec<usize> = counts.keys().copied().collect();
        positions.sort_by_key(|position| Reverse(counts.get(position).copied()));
        positions.truncate(SOURCES_MAX);
        self.cursor = positions.first().copied().unwrap_or(self.cursor);
        positions
    }

    /// A block that cannot be read has none, which only slows the transfer down.
    fn chunks_of(&mut self, position: usize) -> Vec<Chunk> {
        let bytes_average = self.store.block_sizes().chunk_bytes;
        self.read(position).map_or(Vec::new(), |content| chunks::cut(content, bytes_average))
    }

    fn read(&mut self, position: usize) -> Option<&[u8]> {
        if position == IN_PLACE {
            return Some(&self.in_place);
        }
        if self.current != Some(position) {
            let is_read = self.store.read_if_intact(self.blocks.get(position)?, &mut self.content);
            self.current = is_read.then_some(position);
        }
        self.current.map(|_| &self.content[..])
    }
}
