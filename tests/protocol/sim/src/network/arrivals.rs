//! Parses the bytes of a transfer to find the snapshot blocks that a node has received.

use libraft::internals::ids::{GroupId, Index, Uuid};
use libraft::internals::snapshot::block::BlockHash;
use libraft::internals::snapshot::exchange::{ObservedMessage, watch};
use libraft::internals::wire::frame::{HEADER_BYTES, read_header};

/// A completely received block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrived {
    pub group_id: GroupId,
    pub snapshot: Uuid,
    pub index: Index,
    pub block: BlockHash,
}

/// What one receiver has read.
#[derive(Default)]
pub struct Arrivals {
    /// An incomplete frame.
    bytes: Vec<u8>,
    snapshot: Option<(GroupId, Uuid, Index)>,
    offered: Vec<BlockHash>,
}

impl Arrivals {
    /// Consumes the bytes that the receiver has just read. Returns the blocks that they complete.
    pub fn take(&mut self, read: &[u8]) -> Vec<Arrived> {
        self.bytes.extend_from_slice(read);
        let mut arrived = Vec::new();
        while let Some(header) = self.bytes.first_chunk::<HEADER_BYTES>() {
            let Ok((_, length)) = read_header(header) else { break };
            let end = HEADER_BYTES + length;
            let Some(body) = self.bytes.get(HEADER_BYTES..end) else { break };
            let watched = watch(body);
            self.bytes.drain(..end);
            match watched {
                Ok(ObservedMessage::Begin(begin)) => {
                    self.snapshot =
                        Some((begin.point.group_id, begin.point.snapshot, begin.point.index));
                }
                Ok(ObservedMessage::Offer(blocks)) => {
                    self.offered.extend(blocks.iter().map(|block| block.hash));
                }
                Ok(ObservedMessage::Data { number }) => {
                    let block = self.offered.get(number as usize).copied();
                    let of_snapshot = self.snapshot.zip(block);
                    arrived.extend(of_snapshot.map(|((group_id, snapshot, index), block)| {
                        Arrived { index, group_id, snapshot, block }
                    }));
                }
                _ => {}
            }
        }
        arrived
    }
}
