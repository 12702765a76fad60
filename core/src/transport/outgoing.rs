//! The send queue of one connection.
//!
//! Short messages overtake long ones, because a heartbeat, vote or acknowledgement stuck behind
//! megabytes of entries causes an election. There are two lanes, each with complete (*sealed*)
//! frames and one *open* frame that still accepts envelopes. Large frames are sent in parts, so
//! that they can be overtaken too. Only the few frames in `next` have a fixed order.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use raft::eraftpb::MessageType;

use crate::log::Lsn;
use crate::types::chain::{Chain, SHARED_BYTES_MIN};
use crate::types::message::{Envelope, PeerMessage};
use crate::wire::frame::{self, FrameKind, HEADER_BYTES};
use crate::wire::message::{self, ENVELOPES_PER_FRAME_MAX, ITEMS_PER_FRAME_MAX};
use crate::wire::WireError;

/// A frame is sealed when it reaches this size: large enough to make its header and checksum cheap,
/// small enough for two to fit into the receiver's usual read buffer.
const FRAME_BYTES_TARGET: usize = 30 << 10;
/// How many buffers of sent frames are kept for reuse, and up to which size.
const SPARE_BUFFERS_MAX: usize = 4;
const SPARE_BYTES_MAX: usize = 64 << 10;
/// Maximum number of slices in one system call. A frame with one large entry has two.
const SLICES_MAX: usize = 64;
/// Longer frames are sent in parts of this size. A link of 100 Mbit/s needs 21 ms for one.
const PART_BYTES: usize = 256 << 10;
/// Frames are moved to `next` until it holds this many bytes.
const NEXT_BYTES: usize = 256 << 10;

/// The result of writing to the socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Written {
    /// Everything was written.
    All,
    /// The socket accepts no more for now.
    Blocked,
}

#[derive(Default)]
pub struct Outgoing {
    /// The frames that are sent next, in this order.
    next: VecDeque<Chain>,
    next_bytes: usize,
    /// How many bytes of the first frame in `next` were written.
    first_written: usize,
    /// The priority lane: heartbeats, votes and acknowledgements.
    short: Lane,
    /// Entries, proposals and all other messages, in FIFO order.
    long: Lane,
    /// Total number of unwritten bytes.
    pub(super) bytes: usize,
    /// This node's journal is durable up to this position. Every frame carries it.
    pub position: Lsn,
    spare: Vec<Chain>,
}

#[derive(Default)]
struct Lane {
    sealed: VecDeque<Chain>,
    /// The frame to which envelopes are being added, with room for its header; empty if there is
    /// none.
    open: Chain,
    open_items: usize,
    open_envelopes: usize,
}

/// Whether a message may overtake others to the same peer. All other messages keep their order: an
/// append may carry only a commit index, but a replica ignores it once it has been asked to
/// campaign (`PeerMessage::Offer`).
fn may_overtake(message: &PeerMessage) -> bool {
    use MessageType::{
        MsgAppendResponse, MsgRequestPreVote, MsgRequestPreVoteResponse, MsgRequestVote,
        MsgRequestVoteResponse,
    };
    match message {
        PeerMessage::Raft(message) => matches!(
            message.get_msg_type(),
            MsgAppendResponse
                | MsgRequestPreVote
                | MsgRequestPreVoteResponse
                | MsgRequestVote
                | MsgRequestVoteResponse
        ),
        PeerMessage::Heartbeat { .. }
        | PeerMessage::HeartbeatResponse { .. }
        | PeerMessage::Prompt { .. }
        | PeerMessage::Read { .. }
        | PeerMessage::ReadIndex { .. }
        | PeerMessage::NodeHeartbeat(_)
        | PeerMessage::ReadRefused { .. } => true,
        _ => false,
    }
}

impl Lane {
    fn seal(&mut self, position: Lsn) {
        if self.open.len() > HEADER_BYTES {
            frame::seal(&mut self.open, FrameKind::Messages, position);
            self.sealed.push_back(std::mem::take(&mut self.open));
        }
        self.open_items = 0;
        self.open_envelopes = 0;
    }
}

impl Outgoing {
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Queues an encoded handshake or ping frame.
    pub fn push_frame(&mut self, frame: Vec<u8>) {
        self.short.seal(self.position);
        self.bytes += frame.len();
        self.short.sealed.push_back(Chain::from(frame));
    }

    /// Encodes an envelope at the end of the queue. Returns `Ok(false)` if the queue would then
    /// exceed `queue_bytes_max`, and an error if the envelope cannot be sent on any connection. In
    /// both cases nothing of it is queued.
    pub fn push(
        &mut self,
        envelope: &Envelope,
        frame_bytes_max: usize,
        queue_bytes_max: usize,
    ) -> Result<bool, WireError> {
        let count = message::item_count(&envelope.body);
        let first = message::next_piece(envelope, 0, frame_bytes_max)?;
        if first.end == count && first.bytes + HEADER_BYTES <= PART_BYTES {
            if self.bytes + first.bytes + HEADER_BYTES > queue_bytes_max {
                return Ok(false);
            }
            self.push_piece(envelope, first)?;
            return Ok(true);
        }
        self.push_pieces(envelope, first, frame_bytes_max, queue_bytes_max)
    }

    /// Queues an envelope that is too large for one frame, or for one part. All its frames are
    /// encoded first, so that either all of them are queued or none.
    fn push_pieces(
        &mut self,
        envelope: &Envelope,
        first: message::Piece,
        frame_bytes_max: usize,
        queue_bytes_max: usize,
    ) -> Result<bool, WireError> {
        let count = message::item_count(&envelope.body);
        let mut frames = Vec::new();
        let mut bytes = self.bytes;
        let mut piece = first;
        loop {
            bytes += piece.bytes + HEADER_BYTES;
            if bytes > queue_bytes_max {
                return Ok(false);
            }
            let mut frame = Chain::default();
            reserve(&mut frame, piece);
            frame::begin(&mut frame);
            message::encode(envelope, piece, &mut frame)?;
            frame::seal(&mut frame, FrameKind::Messages, self.position);
            if frame.len() > PART_BYTES {
                frames.extend(in_parts(&frame, self.position));
            } else {
                frames.push(frame);
            }
            if piece.end == count {
                break;
            }
            piece = message::next_piece(envelope, piece.end, frame_bytes_max)?;
        }
        // The parts of a frame must stay in order, so they all use the same lane.
        self.long.seal(self.position);
        self.bytes += frames.iter().map(Chain::len).sum::<usize>();
        self.long.sealed.extend(frames);
        Ok(true)
    }

    fn push_piece(&mut self, envelope: &Envelope, piece: message::Piece) -> Result<(), WireError> {
        let lane = if may_overtake(&envelope.body) { &mut self.short } else { &mut self.long };
        if lane.open.len() + piece.bytes > FRAME_BYTES_TARGET
            || lane.open_items + piece.items() > ITEMS_PER_FRAME_MAX
            || lane.open_envelopes == ENVELOPES_PER_FRAME_MAX
        {
            lane.seal(self.position);
        }
        if lane.open.is_empty() {
            lane.open = self.spare.pop().unwrap_or_default();
            reserve(&mut lane.open, piece);
            frame::begin(&mut lane.open);
            self.bytes += HEADER_BYTES;
        }
        let before = lane.open.len();
        message::encode(envelope, piece, &mut lane.open)?;
        self.bytes += lane.open.len() - before;
        lane.open_items += piece.items();
        lane.open_envelopes += 1;
        Ok(())
    }

    /// Moves frames to `next` until it is full, short lane first.
    fn order_next(&mut self) {
        while self.next_bytes < NEXT_BYTES {
            let short = self.short.sealed.pop_front();
            let Some(frame) = short.or_else(|| self.long.sealed.pop_front()) else { return };
            self.next_bytes += frame.len();
            self.next.push_back(frame);
        }
    }

    /// Writes as much as `send` accepts; `send` returns the number of bytes it wrote. Also returns
    /// the total.
    pub fn write_to(
        &mut self,
        mut send: impl FnMut(&[IoSlice<'_>]) -> io::Result<usize>,
    ) -> io::Result<(Written, usize)> {
        self.short.seal(self.position);
        self.long.seal(self.position);
        let mut total = 0;
        loop {
            self.order_next();
            if self.next.is_empty() {
                return Ok((Written::All, total));
            }
            match self.send_some(&mut send) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => {
                    total += count;
                    self.written(count);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Ok((Written::Blocked, total));
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn send_some(
        &self,
        send: &mut impl FnMut(&[IoSlice<'_>]) -> io::Result<usize>,
    ) -> io::Result<usize> {
        let mut slices = [IoSlice::new(&[]); SLICES_MAX];
        let mut skip = self.first_written;
        let mut count = 0;
        for piece in self.next.iter().flat_map(Chain::slices) {
            // The last write may have ended anywhere inside a frame.
            let skipped = skip.min(piece.len());
            skip -= skipped;
            if skipped < piece.len() {
                slices[count] = IoSlice::new(&piece[skipped..]);
                count += 1;
            }
            if count == SLICES_MAX {
                break;
            }
        }
        send(&slices[..count])
    }

    fn written(&mut self, mut count: usize) {
        self.bytes -= count;
        self.next_bytes -= count;
        while let Some(first) = self.next.front() {
            let left = first.len() - self.first_written;
            if count < left {
                self.first_written += count;
                return;
            }
            count -= left;
            self.first_written = 0;
            if let Some(mut frame) = self.next.pop_front() {
                if self.spare.len() < SPARE_BUFFERS_MAX && frame.capacity() <= SPARE_BYTES_MAX {
                    frame.clear();
                    self.spare.push(frame);
                }
            }
        }
    }
}

/// Reserves memory for a piece, but not for large entries, whose data is shared instead of copied.
fn reserve(frame: &mut Chain, piece: message::Piece) {
    let of_each = piece.bytes / piece.items().max(1);
    if of_each < SHARED_BYTES_MIN {
        frame.copied().reserve(piece.bytes + HEADER_BYTES);
    }
}

/// Splits a large frame into parts that can be overtaken individually. The receiver reassembles
/// them with [`crate::wire::PartReader`].
fn in_parts(frame: &Chain, position: Lsn) -> Vec<Chain> {
    let mut parts = Vec::new();
    let mut part = Chain::default();
    frame::begin(&mut part);
    for mut piece in frame.pieces() {
        while !piece.is_empty() {
            let room = PART_BYTES + HEADER_BYTES - part.len();
            part.push(&piece.split_to(room.min(piece.len())));
            if part.len() == PART_BYTES + HEADER_BYTES {
                frame::seal(&mut part, FrameKind::Part, position);
                parts.push(std::mem::take(&mut part));
                frame::begin(&mut part);
            }
        }
    }
    if part.len() > HEADER_BYTES {
        frame::seal(&mut part, FrameKind::Part, position);
        parts.push(part);
    }
    parts
}
