//! Sends a snapshot to a peer. Runs on a dedicated thread.

use bytes::Bytes;

use super::chunks::{self, Chunk, ChunkBits};
use super::framed_stream::{FramedStream, broken};
use super::message::{
    Accept, Begin, BlocksDigest, CONTROL_BYTES_MAX, OFFER_BLOCKS_MAX, TransferMessage, Want,
};
use crate::machine::SnapshotSaver;
use crate::machine::lent::save_to;
use crate::os::memory::Buffer;
use crate::snapshot::block::{Block, BlockSizes};
use crate::snapshot::block_reader::BlockReader;
use crate::snapshot::compression::compress;
use crate::snapshot::files::placed_bytes;
use crate::snapshot::manifest::BLOCKS_MAX;
use crate::snapshot::room::SnapshotSize;
use crate::snapshot::writer::{BlockSink, BlockWriter};
use crate::types::error::{Code, Error, Result};

/// The source of the snapshot to send.
pub enum SnapshotSource {
    /// The store. The reader pins it until the transfer ends.
    Stored(BlockReader),
    /// The state machine itself, which writes its state directly to the peer, without a copy on
    /// this node's disk. The idempotency `keys` follow.
    Live { saver: Box<dyn SnapshotSaver>, sizes: BlockSizes, keys: Bytes },
}

/// Sends a snapshot. On success, the peer has the whole snapshot, verified and durable. Nothing is
/// read from `source` before the peer has accepted it, and only the blocks that it lacks are sent.
/// They are compressed if the sender `compresses`.
///
/// `progress` is called after each block with the number of stream bytes that the peer has, or that
/// are in flight.
///
/// **Threads**: blocks until the transfer ends. The writes of a live source fail from then on, but
/// the state machine itself cannot be interrupted.
/// **Memory**: one block, the changed chunks of one, and either of them compressed.
/// **Errors**: those of [`FramedStream`]; the peer's reason if it refused; `Corrupted` or `Io` if
/// the stored snapshot cannot be read; `SaveFailed` if the state machine failed.
pub fn send_snapshot(
    framed: FramedStream,
    begin: &Begin,
    source: SnapshotSource,
    compresses: bool,
    progress: impl FnMut(u64) + Send + 'static,
) -> Result<()> {
    if let SnapshotSource::Stored(reader) = &source {
        check_stored(begin, reader)?;
    }
    let chunk_bytes = match &source {
        SnapshotSource::Stored(reader) => reader.block_sizes().chunk_bytes,
        SnapshotSource::Live { sizes, .. } => sizes.chunk_bytes,
    };
    let mut sender = SnapshotSender {
        chunk_bytes,
        selected: Buffer::default(),
        framed,
        progress,
        accept: Accept::default(),
        compresses,
        blocks: 0,
        stream_bytes: 0,
        digest: BlocksDigest::default(),
    };
    sender.send_message(&TransferMessage::Begin(begin.clone()))?;
    sender.accept = match sender.answer()? {
        TransferMessage::Accept(accept) => accept,
        TransferMessage::Done => return Ok(()),
        _ => return Err(broken("the peer did not say whether it accepts the snapshot")),
    };
    let sent = match source {
        SnapshotSource::Stored(reader) => sender.send_stored(reader),
        SnapshotSource::Live { saver, sizes, keys } => {
            let writer = BlockWriter::new(sender, sizes).with_keys(keys);
            let (mut writer, saved) = save_to(writer, saver)?;
            let sent = writer.end(saved.map_err(|error| {
                Error::rejected(Code::SaveFailed, format!("save_snapshot failed: {error}"))
            }));
            sender = writer.into_sink();
            sent
        }
    };
    if let Err(error) = sent {
        sender.framed.close_with(&TransferMessage::Refused(error.clone()).encode());
        return Err(error);
    }
    sender.end()
}

/// Tells a failure of this node's storage from one of the connection or the peer.
fn unreadable(error: Error) -> Error {
    match error.code {
        Code::Corrupted | Code::ResourceExhausted => error,
        _ => Error::rejected(Code::SaveFailed, format!("the snapshot cannot be read: {error}")),
    }
}

fn check_stored(begin: &Begin, reader: &BlockReader) -> Result<()> {
    let manifest = reader.manifest();
    if manifest.files.is_some() {
        let message = format!("snapshot {} belongs to a state machine", manifest.point.snapshot);
        return Err(Error::rejected(Code::Corrupted, message));
    }
    if manifest.point != begin.point {
        let message = format!("snapshot {} is announced as another one", manifest.point.snapshot);
        return Err(Error::rejected(Code::InvalidArgument, message));
    }
    Ok(())
}

struct SnapshotSender<P> {
    framed: FramedStream,
    progress: P,
    accept: Accept,
    compresses: bool,
    blocks: usize,
    stream_bytes: u64,
    digest: BlocksDigest,
    chunk_bytes: u32,
    /// The wanted chunks of the block that is being sent.
    selected: Buffer,
}

impl<P: FnMut(u64) + Send> SnapshotSender<P> {
    fn send_stored(&mut self, mut reader: BlockReader) -> Result<()> {
        let manifest = reader.manifest().clone();
        if self.accept.wants_size {
            self.ask_for_room(reader.size())?;
        }
        for offer in manifest.blocks.chunks(OFFER_BLOCKS_MAX) {
            let first = self.blocks as u64;
            let want = self.offer(offer)?;
            let mut chunks = vec![Vec::new(); offer.len()];
            for position in (0..offer.len()).filter(|position| want.is_changed(*position)) {
                self.framed.proceed()?;
                reader.seek(first as usize + position);
                let content = reader.next_block().map_err(unreadable)?.unwrap_or_default();
                chunks[position] = chunks::cut(content, self.chunk_bytes);
            }
            let mut wanted = self.ask_for_chunks(chunks.concat())?;
            reader.seek(first as usize);
            for (position, (block, chunks)) in offer.iter().zip(&chunks).enumerate() {
                if want.includes(position) {
                    let content = reader.next_block().map_err(unreadable)?.unwrap_or_default();
                    self.data(first + position as u64, content, chunks, &mut wanted)?;
                } else {
                    reader.skip_block();
                }
                self.moved(block);
            }
        }
        Ok(())
    }

    fn ask_for_room(&mut self, size: SnapshotSize) -> Result<()> {
        self.send_message(&TransferMessage::Size(size))?;
        match self.answer()? {
            TransferMessage::Accept(_) => Ok(()),
            _ => Err(broken("the peer did not say whether it has room")),
        }
    }

    /// Offers blocks to the peer. Returns which of them it wants.
    fn offer(&mut self, blocks: &[Block]) -> Result<Want> {
        if self.blocks + blocks.len() > BLOCKS_MAX {
            let message =
                format!("a snapshot has at most {BLOCKS_MAX} blocks, and this one has more");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        self.blocks += blocks.len();
        self.digest.add(blocks);
        self.send_message(&TransferMessage::Offer(blocks.to_vec()))?;
        if self.accept.wants_all {
            return Ok(Want::ALL);
        }
        match self.answer()? {
            TransferMessage::Want(want) => Ok(want),
            _ => Err(broken("the peer did not say which blocks it wants")),
        }
    }

    /// Sends the chunk hashes of the changed blocks, if there are any. Returns which chunks
    /// the peer wants.
    fn ask_for_chunks(&mut self, chunks: Vec<Chunk>) -> Result<ChunkBits> {
        if chunks.is_empty() {
            return Ok(ChunkBits::default());
        }
        self.send_message(&TransferMessage::Chunks(chunks))?;
        match self.answer()? {
            TransferMessage::WantChunks(wanted) => Ok(wanted),
            _ => Err(broken("the peer did not say which chunks it wants")),
        }
    }

    /// Sends the wanted chunks of a block, or all of it if it has no `chunks`.
    fn data(
        &mut self,
        number: u64,
        content: &[u8],
        chunks: &[Chunk],
        wanted: &mut ChunkBits,
    ) -> Result<()> {
        // A peer that cannot continue reports that immediately. Stop then instead of
        // sending the rest.
        if self.framed.has_message()? {
            self.answer()?;
            return Err(broken("the peer sent a message while blocks were being sent to it"));
        }
        if !chunks.is_empty() {
            wanted.select(content, chunks, &mut self.selected);
        }
        let content = if chunks.is_empty() { content } else { &self.selected[..] };
        let frame = if self.compresses { compress(content) } else { None };
        let content = frame.as_deref().map_or(content, Vec::as_slice);
        let head = TransferMessage::Data { number, content }.encode();
        let sent = self.framed.send(&head, content);
        sent.map_err(|error| self.underlying_refusal(error))
    }

    fn moved(&mut self, block: &Block) {
        self.stream_bytes += u64::from(block.bytes);
        (self.progress)(self.stream_bytes);
    }

    fn end(&mut self) -> Result<()> {
        let digest = self.digest.finish();
        self.send_message(&TransferMessage::End { stream_bytes: self.stream_bytes, digest })?;
        match self.answer()? {
            TransferMessage::Done => Ok(()),
            _ => Err(broken("the peer did not acknowledge the snapshot")),
        }
    }

    fn send_message(&mut self, message: &TransferMessage<'_>) -> Result<()> {
        let sent = self.framed.send(&message.encode(), &[]);
        sent.map_err(|error| self.underlying_refusal(error))
    }

    fn answer(&mut self) -> Result<TransferMessage<'_>> {
        match TransferMessage::decode(self.framed.receive(CONTROL_BYTES_MAX)?)? {
            // This node would take the peer's shortage for its own.
            TransferMessage::Refused(reason) if reason.code == Code::ResourceExhausted => {
                Err(Error { code: Code::Busy, ..reason })
            }
            TransferMessage::Refused(reason) => Err(reason),
            message => Ok(message),
        }
    }

    /// Replaces a connection error with the peer's reason, if there is one. A peer that refuses
    /// sends its reason before it closes the connection, so the reason may still be unread when
    /// our write fails.
    fn underlying_refusal(&mut self, error: Error) -> Error {
        match error.code {
            Code::Unreachable => self.answer().err().unwrap_or(error),
            _ => error,
        }
    }
}

/// Sends each block of a live state machine as soon as its boundary is known.
impl<P: FnMut(u64) + Send> BlockSink for SnapshotSender<P> {
    fn take(&mut self, content: &[u8]) -> Result<()> {
        let number = self.blocks as u64;
        let block = Block::of(content);
        let want = self.offer(&[block])?;
        let is_changed = want.is_changed(0);
        let chunks = if is_changed { chunks::cut(content, self.chunk_bytes) } else { Vec::new() };
        let mut wanted = self.ask_for_chunks(chunks.clone())?;
        if want.includes(0) {
            self.data(number, content, &chunks, &mut wanted)?;
        }
        self.moved(&block);
        Ok(())
    }

    fn announce_files(&mut self, lengths: &[u64]) -> Result<()> {
        let file_bytes = placed_bytes(lengths);
        if !self.accept.wants_size || file_bytes == 0 {
            return Ok(());
        }
        self.ask_for_room(SnapshotSize { file_bytes, ..SnapshotSize::default() })
    }

    fn on_buffered(&mut self) -> Result<()> {
        self.framed.proceed()
    }
}
