//! The send queue of one connection.
//!
//! Bulk must not hold up other messages: a heartbeat behind megabytes of entries causes an
//! election. So messages wait in *lanes*, which are served in this order:
//!
//! 1. The *urgent* lane has heartbeats, votes and acknowledgements.
//! 2. The *shared* lane has all other messages, up to one burst.
//! 3. A group whose message does not fit there has a *backlog*: a lane of its own, until that is
//!    empty. Backlogs take turns, and their large frames travel in parts of one burst.
//!
//! Only the frames in `next`, and the bytes in the kernel, cannot be overtaken. Each holds about
//! one *burst*: a small fraction of what the connection has carried in the last second.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, IoSlice};
use std::iter::once;

use bytes::Bytes;
use raft::eraftpb::MessageType;

use crate::log::Lsn;
use crate::types::chain::{ByteChain, SHARED_BYTES_MIN};
use crate::types::ids::GroupId;
use crate::types::message::{Envelope, PeerMessage};
use crate::wire::WireError;
use crate::wire::frame::{self, FrameKind, HEADER_BYTES};
use crate::wire::message::{self, ENVELOPES_PER_FRAME_MAX, ITEMS_PER_FRAME_MAX, Piece};

/// A frame is sealed when it reaches this size: large enough to make its header and checksum cheap,
/// small enough for two to fit into the receiver's usual read buffer.
const FRAME_BYTES_TARGET: usize = 30 << 10;
/// How many buffers of sent frames are kept for reuse, and up to which size.
const SPARE_BUFFERS_MAX: usize = 4;
const SPARE_BYTES_MAX: usize = 64 << 10;
/// Maximum number of slices in one system call. A frame with one large entry has two.
const SLICES_MAX: usize = 64;
/// A link of 10 Mbit/s needs 26 ms for the smallest burst. Larger ones cost less processor time.
const BURST_BYTES_MIN: usize = 32 << 10;
const BURST_BYTES_MAX: usize = 256 << 10;
const BURSTS_PER_PERIOD: usize = 32;
const PERIOD_MS: u64 = 1_000;
/// Backlogs leave this fraction of the queue to the other lanes.
const RESERVED_DIVISOR: usize = 16;

/// The result of writing to the socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteResult {
    /// Everything was written.
    All,
    /// The socket accepts no more for now.
    Blocked,
}

#[derive(Default)]
pub struct SendQueue {
    /// The frames that are sent next, in this order.
    next: VecDeque<ByteChain>,
    next_bytes: usize,
    /// How many bytes of the first frame in `next` were written.
    first_written: usize,
    urgent: FrameQueue,
    shared: FrameQueue,
    backlogs: BTreeMap<GroupId, FrameQueue>,
    /// The first backlog from this id on is served next.
    turn: GroupId,
    /// The rest of a frame that travels in parts, and whose backlog it belongs to.
    unfinished: Option<(GroupId, VecDeque<Bytes>)>,
    /// Total number of unwritten bytes.
    pub(super) bytes: usize,
    /// This node's journal is durable up to this position. Every frame carries it.
    pub position: Lsn,
    spare: Vec<ByteChain>,
    /// The bytes written in the current period, and in the one before.
    written_bytes: [usize; 2],
    period_end_ms: u64,
}

/// Messages in FIFO order: complete (*sealed*) frames, and one *open* frame.
#[derive(Default)]
struct FrameQueue {
    sealed: VecDeque<ByteChain>,
    /// The frame to which envelopes are being added, with room for its header; empty if there is
    /// none.
    open: ByteChain,
    open_items: usize,
    open_envelopes: usize,
    bytes: usize,
}

/// Whether a message may overtake others of its group. All other messages keep their order: an
/// append may carry only a commit index, but a replica ignores it once it has been asked to
/// campaign (`PeerMessage::TimeoutNow`).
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
        | PeerMessage::WakeUp { .. }
        | PeerMessage::Read { .. }
        | PeerMessage::ReadIndex { .. }
        | PeerMessage::NodeHeartbeat(_)
        | PeerMessage::ReadRefused { .. } => true,
        _ => false,
    }
}

impl FrameQueue {
    fn push(
        &mut self,
        envelope: &Envelope,
        piece: Piece,
        position: Lsn,
        spare: &mut Vec<ByteChain>,
    ) -> Result<(), WireError> {
        if self.open.len() + piece.bytes > FRAME_BYTES_TARGET
            || self.open_items + piece.items() > ITEMS_PER_FRAME_MAX
            || self.open_envelopes == ENVELOPES_PER_FRAME_MAX
        {
            self.seal(position);
        }
        let before = self.open.len();
        let end = self.open.end();
        if before == 0 {
            self.open = spare.pop().unwrap_or_default();
            reserve(&mut self.open, piece);
            frame::begin(&mut self.open);
        }
        message::encode(envelope, piece, &mut self.open)
            .inspect_err(|_| self.open.truncate(end))?;
        self.bytes += self.open.len() - before;
        self.open_items += piece.items();
        self.open_envelopes += 1;
        Ok(())
    }

    fn seal(&mut self, position: Lsn) {
        let frame = self.take_open(position);
        self.sealed.extend(frame);
    }

    fn first_bytes(&self) -> usize {
        self.sealed.front().unwrap_or(&self.open).len()
    }

    fn pop(&mut self, position: Lsn) -> Option<ByteChain> {
        let frame = self.sealed.pop_front().or_else(|| self.take_open(position))?;
        self.bytes -= frame.len();
        Some(frame)
    }

    fn take_open(&mut self, position: Lsn) -> Option<ByteChain> {
        if self.open.is_empty() {
            return None;
        }
        frame::seal(&mut self.open, FrameKind::Messages, position);
        self.open_items = 0;
        self.open_envelopes = 0;
        Some(std::mem::take(&mut self.open))
    }
}

impl SendQueue {
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// How many bytes each queue may hold in which nothing can be overtaken.
    pub fn burst_bytes(&self) -> usize {
        let recent_bytes = self.written_bytes[0].max(self.written_bytes[1]);
        1 << (recent_bytes / BURSTS_PER_PERIOD).clamp(BURST_BYTES_MIN, BURST_BYTES_MAX).ilog2()
    }

    /// Forgets what was written long ago. Call it about once a second, or more often.
    pub fn advance(&mut self, now_ms: u64) {
        if now_ms >= self.period_end_ms {
            self.written_bytes = [0, self.written_bytes[0]];
            self.period_end_ms = now_ms + PERIOD_MS;
        }
    }

    /// Queues an encoded handshake or ping frame.
    pub fn push_frame(&mut self, frame: Vec<u8>) {
        self.urgent.seal(self.position);
        self.bytes += frame.len();
        self.urgent.bytes += frame.len();
        self.urgent.sealed.push_back(ByteChain::from(frame));
    }

    /// Encodes an envelope at the end of its lane. Returns `Ok(false)`, and queues nothing, if the
    /// queue has no room within `queue_bytes_max`. An error means that the envelope cannot be sent
    /// on any connection.
    pub fn push(
        &mut self,
        envelope: &Envelope,
        frame_bytes_max: usize,
        queue_bytes_max: usize,
    ) -> Result<bool, WireError> {
        let first = message::next_piece(envelope, 0, frame_bytes_max)?;
        let mut others = Vec::new();
        let mut end = first.end;
        let mut bytes = first.bytes + HEADER_BYTES;
        while end < message::item_count(&envelope.body) {
            let piece = message::next_piece(envelope, end, frame_bytes_max)?;
            end = piece.end;
            bytes = bytes + piece.bytes + HEADER_BYTES;
            others.push(piece);
        }
        let group_id = envelope.group_id;
        let total_bytes = self.bytes + bytes;
        let lane = if total_bytes > queue_bytes_max {
            return Ok(false);
        } else if may_overtake(&envelope.body) {
            &mut self.urgent
        } else if self.shared.bytes + bytes <= self.burst_bytes()
            && !self.backlogs.contains_key(&group_id)
        {
            &mut self.shared
        } else if total_bytes <= queue_bytes_max - queue_bytes_max / RESERVED_DIVISOR {
            self.backlogs.entry(group_id).or_default()
        } else {
            return Ok(false);
        };
        let before = lane.bytes;
        let push = |piece| lane.push(envelope, piece, self.position, &mut self.spare);
        let pushed = once(first).chain(others).try_for_each(push);
        self.bytes += lane.bytes - before;
        pushed.map(|()| true)
    }

    /// Moves frames to `next` until it holds a burst.
    fn order_next(&mut self) {
        let burst_bytes = self.burst_bytes();
        let position = self.position;
        while self.next_bytes < burst_bytes.min(self.bytes) {
            let frame = self.urgent.pop(position).or_else(|| self.shared.pop(position));
            let Some(frame) = frame.or_else(|| self.pop_backlog(burst_bytes)) else { return };
            self.next_bytes += frame.len();
            self.next.push_back(frame);
        }
    }

    /// The next frame or part of the backlog whose turn it is.
    fn pop_backlog(&mut self, burst_bytes: usize) -> Option<ByteChain> {
        loop {
            // The receiver reassembles one frame at a time.
            let owner = self.unfinished.as_ref().map(|(group_id, _)| *group_id);
            let is_ready = |(group_id, lane): &(&GroupId, &FrameQueue)| {
                owner.is_none_or(|owner| owner == **group_id) || lane.first_bytes() <= burst_bytes
            };
            let group_id =
                *self.backlogs.range(self.turn..).chain(&self.backlogs).find(is_ready)?.0;
            self.turn = group_id.wrapping_add(1);
            let lane = self.backlogs.get_mut(&group_id)?;
            let whole = if owner == Some(group_id) { None } else { lane.pop(self.position) };
            let is_drained = lane.bytes == 0;
            let frame = match whole {
                Some(whole) if whole.len() > burst_bytes => {
                    self.unfinished = Some((group_id, whole.pieces().collect()));
                    self.cut_part(burst_bytes)
                }
                None if owner == Some(group_id) => self.cut_part(burst_bytes),
                whole => whole,
            };
            if is_drained && self.unfinished.as_ref().is_none_or(|(owner, _)| *owner != group_id) {
                self.backlogs.remove(&group_id);
            }
            // A backlog is empty if its only envelope could not be encoded.
            if frame.is_some() {
                return frame;
            }
        }
    }

    /// The next part of the unfinished frame: see [`crate::wire::PartReader`].
    fn cut_part(&mut self, part_bytes: usize) -> Option<ByteChain> {
        let (_, rest) = self.unfinished.as_mut()?;
        let mut part = ByteChain::default();
        frame::begin(&mut part);
        while let Some(piece) = rest.front_mut() {
            part.push(&piece.split_to(piece.len().min(HEADER_BYTES + part_bytes - part.len())));
            if !piece.is_empty() {
                break;
            }
            rest.pop_front();
        }
        if rest.is_empty() {
            self.unfinished = None;
        }
        frame::seal(&mut part, FrameKind::Part, self.position);
        self.bytes += HEADER_BYTES;
        Some(part)
    }

    /// Writes as much as `send` accepts; `send` returns the number of bytes it wrote. Also returns
    /// the total.
    pub fn write_to(
        &mut self,
        mut send: impl FnMut(&[IoSlice<'_>]) -> io::Result<usize>,
    ) -> io::Result<(WriteResult, usize)> {
        let mut total = 0;
        loop {
            self.order_next();
            if self.next.is_empty() {
                return Ok((WriteResult::All, total));
            }
            match self.send_some(&mut send) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => {
                    total += count;
                    self.written(count);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Ok((WriteResult::Blocked, total));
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
        for piece in self.next.iter().flat_map(ByteChain::slices) {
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
        self.written_bytes[0] = self.written_bytes[0].saturating_add(count);
        while let Some(first) = self.next.front() {
            let left = first.len() - self.first_written;
            if count < left {
                self.first_written += count;
                return;
            }
            count -= left;
            self.first_written = 0;
            if let Some(mut frame) = self.next.pop_front()
                && self.spare.len() < SPARE_BUFFERS_MAX
                && frame.capacity() <= SPARE_BYTES_MAX
            {
                frame.clear();
                self.spare.push(frame);
            }
        }
    }
}

/// Reserves memory for a piece, but not for large entries, whose data is shared instead of copied.
fn reserve(frame: &mut ByteChain, piece: Piece) {
    let of_each = piece.bytes / piece.items().max(1);
    if of_each < SHARED_BYTES_MIN {
        frame.copied().reserve(piece.bytes + HEADER_BYTES);
    }
}
