//! The messages of the exchange, and their encoding.

use bytes::Bytes;
use prost::Message as _;

use super::chunks::{Chunk, ChunkBits};
use super::framed_stream::broken;
use crate::diagnostics::printable::printable;
use crate::snapshot::block::{BLOCK_BYTES_MAX, Block, CHUNK_BYTES};
use crate::snapshot::manifest::{
    BLOCKS_MAX, MEMBERSHIP_BYTES_MAX, SnapshotPoint, decode_blocks, encode_blocks,
};
use crate::snapshot::room::SnapshotSize;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{NUMBER_LIMIT, RaftId, Term, Uuid};

/// The maximum length in bytes of any message except Data, Chunks and Size.
pub(super) const CONTROL_BYTES_MAX: usize = MEMBERSHIP_BYTES_MAX + 256;

// The chunks of an Offer fit into one message.
const _: () = assert!(
    OFFER_BLOCKS_MAX * (1 + 2 * BLOCK_BYTES_MAX / CHUNK_BYTES) as usize * Chunk::ENCODED_BYTES
        < DATA_BYTES_MAX
);
// So do the names and lengths of a Size.
const _: () = assert!(BLOCKS_MAX * (36 + 4) + 100 < DATA_BYTES_MAX);
/// The maximum number of blocks in one Offer.
pub(super) const OFFER_BLOCKS_MAX: usize = 64;
const REASON_BYTES_MAX: usize = 1024;

/// The first message, which identifies the snapshot, the sending replica and the receiving replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Begin {
    pub formation: Uuid,
    pub from: RaftId,
    pub to: RaftId,
    /// The term in which the sender is the leader.
    pub leader_term: Term,
    pub point: SnapshotPoint,
    /// The length of the stream; 0 if it is not known yet.
    pub stream_bytes: u64,
}

/// What the receiver asks of the sender.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(super) struct Accept {
    /// It has no blocks, and answers no offer.
    #[prost(bool, tag = "1")]
    pub(super) wants_all: bool,
    /// Always set: a sender of 1.0.0-rc.2 compresses only then.
    #[prost(bool, tag = "2")]
    pub(super) reads_compressed: bool,
    /// It may lack the room, and answers a Size.
    #[prost(bool, tag = "3")]
    pub(super) wants_size: bool,
}

/// One bit for each block of an offer, lowest first.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Want {
    #[prost(fixed64, tag = "1")]
    pub(super) blocks: u64,
    /// Of these blocks the receiver wants only the chunks that it lacks, so the sender must send
    /// their hashes first.
    #[prost(fixed64, tag = "2")]
    pub(super) changed: u64,
}

const _: () = assert!(OFFER_BLOCKS_MAX <= u64::BITS as usize);

impl Want {
    pub(super) const ALL: Want = Want { blocks: u64::MAX, changed: 0 };

    pub(super) fn includes(&self, position: usize) -> bool {
        self.blocks >> position & 1 == 1
    }

    /// Whether only some chunks of the block are wanted.
    pub(super) fn is_changed(&self, position: usize) -> bool {
        (self.blocks & self.changed) >> position & 1 == 1
    }
}

/// A message of the exchange. The content of a block is borrowed, not copied.
#[derive(Debug)]
pub(super) enum TransferMessage<'a> {
    Begin(Begin),
    Accept(Accept),
    Size(SnapshotSize),
    Offer(Vec<Block>),
    Want(Want),
    /// The chunks of all changed blocks of the offer, in order.
    Chunks(Vec<Chunk>),
    WantChunks(ChunkBits),
    Data {
        number: u64,
        /// Compressed if it is shorter than what was asked for.
        content: &'a [u8],
    },
    End {
        stream_bytes: u64,
        digest: [u8; 32],
    },
    Done,
    Refused(Error),
}

const BEGIN: u8 = 1;
const OFFER: u8 = 2;
const WANT: u8 = 3;
const DATA: u8 = 4;
const END: u8 = 5;
const DONE: u8 = 6;
const REFUSED: u8 = 7;
const ACCEPT: u8 = 8;
const WANT_CHUNKS: u8 = 9;
const CHUNKS: u8 = 10;
const SIZE: u8 = 11;

/// The maximum length of a Data message in bytes, including its 9-byte header.
pub(super) const DATA_BYTES_MAX: usize = 9 + BLOCK_BYTES_MAX as usize;

#[derive(Clone, PartialEq, prost::Message)]
struct WireBegin {
    #[prost(bytes = "bytes", tag = "1")]
    formation: Bytes,
    #[prost(uint64, tag = "2")]
    from: u64,
    #[prost(uint64, tag = "3")]
    to: u64,
    #[prost(uint64, tag = "4")]
    leader_term: u64,
    #[prost(uint64, tag = "5")]
    group_id: u64,
    #[prost(bytes = "bytes", tag = "6")]
    snapshot: Bytes,
    #[prost(uint64, tag = "7")]
    index: u64,
    #[prost(uint64, tag = "8")]
    term: u64,
    #[prost(bytes = "bytes", tag = "9")]
    membership: Bytes,
    #[prost(uint64, tag = "10")]
    stream_bytes: u64,
    #[prost(uint64, tag = "11")]
    keys_bytes: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireOffer {
    #[prost(bytes = "bytes", tag = "1")]
    blocks: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireSize {
    #[prost(bytes = "bytes", tag = "1")]
    blocks: Bytes,
    #[prost(fixed32, repeated, tag = "2")]
    compressed_bytes: Vec<u32>,
    #[prost(uint64, tag = "3")]
    file_bytes: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireChunks {
    #[prost(bytes = "bytes", tag = "1")]
    chunks: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireWantChunks {
    #[prost(bytes = "vec", tag = "1")]
    chunks: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireEnd {
    #[prost(uint64, tag = "1")]
    stream_bytes: u64,
    #[prost(bytes = "bytes", tag = "2")]
    digest: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct WireRefused {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    reason: String,
}

impl TransferMessage<'_> {
    /// Encodes the message. For Data this is only the part before the block.
    pub(super) fn encode(&self) -> Vec<u8> {
        let (kind, body) = match self {
            TransferMessage::Begin(begin) => (BEGIN, WireBegin::from(begin).encode_to_vec()),
            TransferMessage::Offer(blocks) => {
                (OFFER, WireOffer { blocks: encode_blocks(blocks) }.encode_to_vec())
            }
            TransferMessage::Accept(accept) => (ACCEPT, accept.encode_to_vec()),
            TransferMessage::Size(size) => {
                let blocks = encode_blocks(&size.blocks);
                let compressed_bytes = size.compressed_bytes.clone();
                let file_bytes = size.file_bytes;
                (SIZE, WireSize { blocks, compressed_bytes, file_bytes }.encode_to_vec())
            }
            TransferMessage::Want(want) => (WANT, want.encode_to_vec()),
            TransferMessage::Chunks(chunks) => {
                let chunks = chunks.iter().flat_map(Chunk::encode).collect();
                (CHUNKS, WireChunks { chunks }.encode_to_vec())
            }
            TransferMessage::WantChunks(bits) => {
                (WANT_CHUNKS, WireWantChunks { chunks: bits.bytes.clone() }.encode_to_vec())
            }
            TransferMessage::Data { number, .. } => (DATA, number.to_le_bytes().to_vec()),
            TransferMessage::End { stream_bytes, digest } => {
                let digest = Bytes::copy_from_slice(digest);
                (END, WireEnd { stream_bytes: *stream_bytes, digest }.encode_to_vec())
            }
            TransferMessage::Done => (DONE, Vec::new()),
            TransferMessage::Refused(error) => {
                let code = error.code.number();
                let reason = printable(&error.message, REASON_BYTES_MAX);
                (REFUSED, WireRefused { code, reason }.encode_to_vec())
            }
        };
        [&[kind], body.as_slice()].concat()
    }

    pub(super) fn decode(body: &[u8]) -> Result<TransferMessage<'_>> {
        decode(body).ok_or_else(|| broken("an unreadable message arrived"))
    }
}

impl From<&Begin> for WireBegin {
    fn from(begin: &Begin) -> WireBegin {
        let point = &begin.point;
        WireBegin {
            formation: Bytes::copy_from_slice(&begin.formation.0),
            from: begin.from.raw(),
            to: begin.to.raw(),
            leader_term: begin.leader_term,
            group_id: point.group_id,
            snapshot: Bytes::copy_from_slice(&point.snapshot.0),
            index: point.index,
            term: point.term,
            membership: point.membership.clone(),
            stream_bytes: begin.stream_bytes,
            keys_bytes: point.keys_bytes,
        }
    }
}

impl WireBegin {
    fn begin(self) -> Option<Begin> {
        let point = SnapshotPoint {
            group_id: self.group_id,
            snapshot: Uuid::from_slice(&self.snapshot)?,
            index: self.index,
            term: self.term,
            membership: self.membership,
            keys_bytes: self.keys_bytes,
        };
        let is_possible = point.check().is_ok()
            && self.from != 0
            && self.to != 0
            && self.leader_term < NUMBER_LIMIT;
        if !is_possible {
            return None;
        }
        let formation = Uuid::from_slice(&self.formation)?;
        let WireBegin { from, to, leader_term, stream_bytes, .. } = self;
        Some(Begin {
            formation,
            from: RaftId::new(from),
            to: RaftId::new(to),
            leader_term,
            point,
            stream_bytes,
        })
    }
}

fn decode(body: &[u8]) -> Option<TransferMessage<'_>> {
    let (kind, rest) = body.split_first()?;
    Some(match *kind {
        BEGIN => TransferMessage::Begin(WireBegin::decode(rest).ok()?.begin()?),
        OFFER => {
            let offer = WireOffer::decode(rest).ok()?;
            TransferMessage::Offer(decode_blocks(&offer.blocks, OFFER_BLOCKS_MAX)?)
        }
        ACCEPT => TransferMessage::Accept(Accept::decode(rest).ok()?),
        SIZE => {
            let WireSize { blocks, compressed_bytes, file_bytes } = WireSize::decode(rest).ok()?;
            let blocks = decode_blocks(&blocks, BLOCKS_MAX)?.into();
            TransferMessage::Size(SnapshotSize { blocks, compressed_bytes, file_bytes })
        }
        WANT => TransferMessage::Want(Want::decode(rest).ok()?),
        CHUNKS => {
            let WireChunks { chunks } = WireChunks::decode(rest).ok()?;
            let chunks = chunks.chunks(Chunk::ENCODED_BYTES).map(Chunk::decode);
            TransferMessage::Chunks(chunks.collect::<Option<_>>()?)
        }
        WANT_CHUNKS => {
            TransferMessage::WantChunks(ChunkBits::new(WireWantChunks::decode(rest).ok()?.chunks))
        }
        DATA => {
            let (number, content) = rest.split_first_chunk()?;
            TransferMessage::Data { number: u64::from_le_bytes(*number), content }
        }
        END => {
            let WireEnd { stream_bytes, digest } = WireEnd::decode(rest).ok()?;
            TransferMessage::End { stream_bytes, digest: digest.as_ref().try_into().ok()? }
        }
        DONE => TransferMessage::Done,
        REFUSED => {
            let WireRefused { code, reason } = WireRefused::decode(rest).ok()?;
            let code = Code::from_number(code).unwrap_or(Code::Internal);
            let message = format!(
                "the peer aborted the snapshot transfer: {}",
                printable(&reason, REASON_BYTES_MAX)
            );
            TransferMessage::Refused(Error::rejected(code, message))
        }
        _ => return None,
    })
}

/// A simulator's view of a transfer between two nodes.
#[derive(Debug)]
pub enum ObservedMessage {
    Begin(Begin),
    Offer(Vec<Block>),
    /// The content of a block, or the chunks of it that the receiver lacks. Blocks are numbered in
    /// the order in which they were offered.
    Data {
        number: u64,
    },
    Other,
}

/// Decodes the body of a frame for an observer of the transfer.
///
/// **Errors**: `Unreachable` if it is not a transfer message.
#[doc(hidden)]
pub fn watch(body: &[u8]) -> Result<ObservedMessage> {
    Ok(match TransferMessage::decode(body)? {
        TransferMessage::Begin(begin) => ObservedMessage::Begin(begin),
        TransferMessage::Offer(blocks) => ObservedMessage::Offer(blocks),
        TransferMessage::Data { number, .. } => ObservedMessage::Data { number },
        _ => ObservedMessage::Other,
    })
}

/// The digest in End: the BLAKE3 hash of the hashes and lengths of all blocks, in order.
#[derive(Clone, Default)]
pub(super) struct BlocksDigest(blake3::Hasher);

impl BlocksDigest {
    pub(super) fn add(&mut self, blocks: &[Block]) {
        self.0.update(&encode_blocks(blocks));
    }

    pub(super) fn finish(&self) -> [u8; 32] {
        self.0.finalize().into()
    }
}
