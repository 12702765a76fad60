//! Receives a snapshot from a peer. Runs on a dedicated thread.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use super::base::{DeltaBase, Recipe};
use super::chunks::{Chunk, ChunkBits};
use super::framed_stream::{FramedStream, broken};
use super::message::{
    Accept, Begin, BlocksDigest, CONTROL_BYTES_MAX, DATA_BYTES_MAX, OFFER_BLOCKS_MAX,
    TransferMessage, Want,
};
use crate::machine::MachineKind;
use crate::os::memory::Buffer;
use crate::snapshot::block::Block;
use crate::snapshot::builder::{SnapshotBuilder, not_stored};
use crate::snapshot::compression::decompress;
use crate::snapshot::manifest::Manifest;
use crate::snapshot::store::SnapshotStore;
use crate::types::error::{Code, Error, Result};

/// Receives a snapshot, and stores it in `store`. On success, the snapshot is complete, verified
/// and durable. It is used only after [`SnapshotStore::installed`] is called; if the replica does
/// not use it, call [`SnapshotStore::remove`].
///
/// Blocks that the store already has are not sent, nor the chunks that it has of the others. After
/// an error, the store keeps the received blocks so that the next transfer can resume, unless the
/// disk is full.
///
/// `accept` checks the announced snapshot, and returns the kind of this node's state machine; if it
/// returns an error, the peer receives it. Streams of more than `bytes_max` bytes are refused.
/// `progress` is called after each block with the number of stream bytes that this node has.
///
/// **Threads**: blocks until the transfer ends.
/// **Memory**: three blocks, two more with compression, 36 bytes for each block of the snapshot,
/// and up to 1 KiB for each of the [`DeltaBase`].
/// **Errors**: those of [`FramedStream`]; the error of `accept`; the peer's reason if it aborted;
/// `TooLarge`; `NoSpace`, `Io` and other errors from the store.
pub fn receive_snapshot(
    mut framed: FramedStream,
    store: &SnapshotStore,
    accept: impl FnOnce(&Begin) -> Result<MachineKind>,
    bytes_max: u64,
    progress: impl FnMut(u64),
) -> Result<(Begin, Arc<Manifest>)> {
    let received = receive(&mut framed, store, accept, bytes_max, progress);
    let last_word = match &received {
        Ok(_) => TransferMessage::Done,
        Err(error) => TransferMessage::Refused(error.clone()),
    };
    framed.close_with(&last_word.encode());
    received
}

fn receive(
    framed: &mut FramedStream,
    store: &SnapshotStore,
    accept: impl FnOnce(&Begin) -> Result<MachineKind>,
    bytes_max: u64,
    progress: impl FnMut(u64),
) -> Result<(Begin, Arc<Manifest>)> {
    let begin = match TransferMessage::decode(framed.receive(CONTROL_BYTES_MAX)?)? {
        TransferMessage::Begin(begin) => begin,
        _ => return Err(broken("the peer did not begin")),
    };
    let kind = accept(&begin)?;
    store.check_not_failing().map_err(not_stored)?;
    if let Some(manifest) = store.complete(&begin.point) {
        return Ok((begin, manifest));
    }
    let mut builder = SnapshotBuilder::begin(store.clone(), begin.point.clone(), true)?;
    if kind == MachineKind::OnDisk {
        builder.keep_files();
    }
    let has_files = builder.has_earlier_files();
    let receiver = SnapshotReceiver {
        base: DeltaBase::of(store, begin.point.group_id, has_files),
        hint: None,
        wants_all: store.has_no_blocks() && !has_files,
        builder,
        bytes_max,
        progress,
        due: VecDeque::new(),
        due_bytes: 0,
        offered: 0,
        digest: BlocksDigest::default(),
    };
    let may_not_fit = |room_bytes| begin.stream_bytes == 0 || begin.stream_bytes > room_bytes;
    let wants_size = store.room_bytes().is_some_and(may_not_fit);
    let accept = Accept { wants_all: receiver.wants_all, reads_compressed: true, wants_size };
    let accept = TransferMessage::Accept(accept).encode();
    framed.send(&accept, &[])?;
    let manifest = receiver.run(framed, &accept)?;
    Ok((begin, manifest))
}

struct SnapshotReceiver<P> {
    builder: SnapshotBuilder,
    bytes_max: u64,
    progress: P,
    /// The store has no blocks, so all are wanted. The peer then need not wait for an answer
    /// to each offer.
    wants_all: bool,
    base: Option<DeltaBase>,
    /// The result of [`DeltaBase::pass`] for the last block that was offered.
    hint: Option<usize>,
    /// Blocks that the peer will send next.
    due: VecDeque<DueBlock>,
    due_bytes: u64,
    offered: u64,
    digest: BlocksDigest,
}

struct DueBlock {
    block: Block,
    /// Its number in the stream.
    number: u64,
    parts: WantedChunks,
}

enum WantedChunks {
    /// The whole block is sent.
    All,
    /// Only the chunks that this node lacks are sent. The peer has yet to send their hashes.
    Unknown {
        hint: Option<usize>,
    },
    Some(Recipe),
}

impl<P: FnMut(u64)> SnapshotReceiver<P> {
    fn run(mut self, framed: &mut FramedStream, accept: &[u8]) -> Result<Arc<Manifest>> {
        loop {
            match TransferMessage::decode(framed.receive(DATA_BYTES_MAX)?)? {
                TransferMessage::Size(size) => {
                    self.builder.check_room(&size).map_err(not_stored)?;
                    framed.send(accept, &[])?;
                }
                TransferMessage::Offer(blocks) => {
                    let want = self.take_offer(&blocks)?;
                    if !self.wants_all {
                        framed.send(&TransferMessage::Want(want).encode(), &[])?;
                    }
                }
                TransferMessage::Chunks(chunks) => {
                    let wanted = self.take_chunks(&chunks)?;
                    framed.send(&TransferMessage::WantChunks(wanted).encode(), &[])?;
                }
                TransferMessage::Data { number, content } => self.take_block(number, content)?,
                TransferMessage::End { stream_bytes, digest } => {
                    return self.end(stream_bytes, digest);
                }
                // This node would take the peer's shortage for its own.
                TransferMessage::Refused(reason) if reason.code == Code::ResourceExhausted => {
                    return Err(Error { code: Code::SaveFailed, ..reason });
                }
                TransferMessage::Refused(reason) => return Err(reason),
                _ => return Err(broken("the peer sent a message that only a receiver may send")),
            }
        }
    }

    fn take_offer(&mut self, blocks: &[Block]) -> Result<Want> {
        if self.due.len() + blocks.len() > OFFER_BLOCKS_MAX {
            return Err(broken("more blocks were offered than may be outstanding"));
        }
        self.digest.add(blocks);
        let mut wanted = 0;
        let mut changed = 0;
        let mut requested = BTreeSet::new();
        for (position, block) in blocks.iter().enumerate() {
            let number = self.offered;
            let hint = self.hint.take();
            self.offered += 1;
            if self.builder.stream_bytes() + u64::from(block.bytes) > self.bytes_max {
                let message =
                    format!("the snapshot has more than the {} bytes allowed", self.bytes_max);
                return Err(Error::rejected(Code::TooLarge, message));
            }
            let is_here = match self.builder.add(*block) {
                Err(error) if error.code == Code::Corrupted => return Err(broken(&error.message)),
                added => added?,
            };
            let is_wanted = if self.builder.has_files() {
                !self.reuse(is_here)?
            } else {
                // A stream may contain the same block several times.
                !is_here && requested.insert(block.hash)
            };
            if self.wants_all || is_wanted {
                wanted |= 1 << position;
                let has_base = self.base.is_some() && !self.wants_all;
                changed |= u64::from(has_base) << position;
                let parts =
                    if has_base { WantedChunks::Unknown { hint } } else { WantedChunks::All };
                self.due.push_back(DueBlock { block: *block, number, parts });
                self.due_bytes += u64::from(block.bytes);
            } else if let Some(base) = &mut self.base {
                self.hint = base.pass(&block.hash);
            }
        }
        if self.due.is_empty() {
            self.made_progress();
        }
        Ok(Want { blocks: wanted, changed })
    }

    /// Returns whether this node had the block that was offered last, and has placed it. The place
    /// of a block is known only when all earlier ones have arrived. They have if the sender is an
    /// on-disk state machine, which offers one at a time.
    fn reuse(&mut self, is_stored: bool) -> Result<bool> {
        if self.wants_all || !self.due.is_empty() {
            return Ok(false);
        }
        let mut own = Buffer::default();
        let content = self.base.as_mut().map_or(&mut own, DeltaBase::in_place);
        self.builder.reuse(is_stored, content).map_err(not_stored)
    }

    /// Determines which chunks of the changed blocks this node lacks.
    fn take_chunks(&mut self, mut chunks: &[Chunk]) -> Result<ChunkBits> {
        let mut wanted = ChunkBits::default();
        let Some(base) = &mut self.base else {
            return Err(broken("chunks were announced that were not requested"));
        };
        for due in &mut self.due {
            let WantedChunks::Unknown { hint } = due.parts else { continue };
            let mut end = 0;
            let last = chunks.iter().position(|chunk| {
                end += u64::from(chunk.bytes);
                end == u64::from(due.block.bytes)
            });
            let last = last.ok_or_else(|| broken("the chunks do not add up to their block"))?;
            let (own, others) = chunks.split_at(last + 1);
            chunks = others;
            let recipe = base.search(own, hint);
            for is_missing in recipe.missing() {
                wanted.push(is_missing);
            }
            due.parts = WantedChunks::Some(recipe);
        }
        Ok(wanted)
    }

    fn take_block(&mut self, number: u64, sent: &[u8]) -> Result<()> {
        let Some(due) = self.due.pop_front().filter(|due| due.number == number) else {
            return Err(broken(&format!("block {number} arrived, but was not expected")));
        };
        let DueBlock { block, parts, .. } = due;
        let wanted_bytes = match &parts {
            WantedChunks::Some(recipe) => recipe.missing_bytes(),
            _ => block.bytes as usize,
        };
        // A damaged frame fails below, like any other content that is too short.
        let plain = if sent.len() < wanted_bytes { decompress(sent, wanted_bytes) } else { None };
        let sent = plain.as_deref().map_or(sent, Vec::as_slice);
        let assembled = match (parts, &mut self.base) {
            (WantedChunks::Some(recipe), Some(base)) => {
                Some(base.assemble(&recipe, sent).ok_or_else(|| {
                    broken(&format!("block {number} cannot be assembled from its chunks"))
                })?)
            }
            _ => None,
        };
        let content = assembled.as_deref().map_or(sent, Vec::as_slice);
        if Block::of(content) != block {
            return Err(broken(&format!("block {number} is not the one that was offered")));
        }
        self.builder.put(&block.hash, content).map_err(not_stored)?;
        self.due_bytes -= u64::from(block.bytes);
        self.made_progress();
        Ok(())
    }

    fn made_progress(&mut self) {
        (self.progress)(self.builder.stream_bytes() - self.due_bytes);
    }

    fn end(self, stream_bytes: u64, digest: [u8; 32]) -> Result<Arc<Manifest>> {
        let is_complete = self.due.is_empty()
            && stream_bytes == self.builder.stream_bytes()
            && digest == self.digest.finish();
        if !is_complete {
            return Err(broken("the peer ended before everything had arrived"));
        }
        assert_eq!(self.due_bytes, 0, "no bytes are due without a block");
        self.builder.finish().map_err(not_stored)
    }
}
