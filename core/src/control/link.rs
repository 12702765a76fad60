//! Messages with ids on a byte stream that never blocks. A long message travels in several frames.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::os::lock::Mutex;
use crate::os::stream::{ReadinessWatch, Stream};
use crate::types::error::{Error, Result};

/// The id, the length of the body, and whether the frame is the last of its message.
const HEADER_BYTES: usize = 8 + 4 + 1;
/// Every frame but the last of its message has a body of this length.
const PART_BYTES: usize = 64 << 10;
/// After this many reads or writes, the other connections get their turn.
const CALLS_PER_TURN: usize = 16;
/// With this much unsent, a node reads no further requests, and a client refuses calls.
const UNSENT_BYTES_MAX: usize = 64 << 20;
/// About what an unsent message takes besides its bytes, of which the answer to a ping has two.
const OVERHEAD_BYTES: usize = 128;

pub(crate) type TaggedMessage = (u64, Bytes);

/// Whether a short message may be sent between the frames of a long one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Kept,
    Interleaved,
}

/// Urgent messages overtake the others. Each has at most one frame.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Priority {
    Urgent,
    Ordinary,
}

/// The place of a message in an outbox. Only one whose order is kept leaves it there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OutboxPosition(Priority, u64);

/// The messages that one end has yet to send. Any thread adds to it, and none waits for a socket.
pub(crate) struct LinkOutbox {
    unsent: Mutex<Unsent>,
    order: Order,
    link: Waker,
}

#[derive(Default)]
struct Unsent {
    messages: BTreeMap<OutboxPosition, OutgoingMessage>,
    last_number: u64,
    /// A message counts in full until its last part is sent, since only that frees its memory.
    bytes: usize,
    is_closed: bool,
}

struct OutgoingMessage {
    id: u64,
    message: Bytes,
    sent_bytes: usize,
}

impl Unsent {
    fn next_position(&mut self, priority: Priority) -> OutboxPosition {
        self.last_number += 1;
        OutboxPosition(priority, self.last_number)
    }
}

impl LinkOutbox {
    /// A message of several frames is never urgent.
    pub fn push(&self, id: u64, message: Bytes, priority: Priority) -> OutboxPosition {
        let priority = if message.len() > PART_BYTES { Priority::Ordinary } else { priority };
        let mut unsent = self.unsent.lock();
        let position = unsent.next_position(priority);
        unsent.bytes += OVERHEAD_BYTES + message.len();
        unsent.messages.insert(position, OutgoingMessage { id, message, sent_bytes: 0 });
        // Otherwise the link has been woken, or waits for room in its stream.
        if unsent.messages.len() == 1 {
            drop(unsent);
            self.link.wake_by_ref();
        }
        position
    }

    /// Removes a message, unless some of it has left. Returns whether it has done so.
    pub fn withdraw(&self, position: OutboxPosition) -> bool {
        let mut unsent = self.unsent.lock();
        let Some(OutgoingMessage { message, sent_bytes: 0, .. }) = unsent.messages.get(&position)
        else {
            return false;
        };
        unsent.bytes -= OVERHEAD_BYTES + message.len();
        unsent.messages.remove(&position).is_some()
    }

    /// Whether some of a message has yet to leave.
    pub fn holds(&self, position: OutboxPosition) -> bool {
        self.unsent.lock().messages.contains_key(&position)
    }

    pub fn ids(&self) -> Vec<u64> {
        self.unsent.lock().messages.values().map(|sending| sending.id).collect()
    }

    pub fn bytes(&self) -> usize {
        self.unsent.lock().bytes
    }

    pub fn is_full(&self) -> bool {
        self.bytes() >= UNSENT_BYTES_MAX
    }

    /// Ends the link, which sends nothing more.
    pub fn close(&self) {
        self.unsent.lock().is_closed = true;
        self.link.wake_by_ref();
    }

    /// Adds frames to `output`, until that is worth a write.
    fn take_frames(&self, output: &mut BytesMut) -> io::Result<()> {
        let mut unsent = self.unsent.lock();
        if unsent.is_closed {
            return Err(ErrorKind::NotConnected.into());
        }
        while output.len() < PART_BYTES {
            let Some((position, mut sending)) = unsent.messages.pop_first() else { break };
            let rest = &sending.message[sending.sent_bytes..];
            let part = &rest[..rest.len().min(PART_BYTES)];
            let is_last = part.len() == rest.len();
            output.put_u64_le(sending.id);
            output.put_u32_le(part.len() as u32);
            output.put_u8(is_last.into());
            output.put_slice(part);
            sending.sent_bytes += part.len();
            if is_last {
                unsent.bytes -= OVERHEAD_BYTES + sending.message.len();
            } else {
                let is_kept = self.order == Order::Kept;
                let position =
                    if is_kept { position } else { unsent.next_position(Priority::Ordinary) };
                unsent.messages.insert(position, sending);
            }
        }
        Ok(())
    }
}

/// One end of a connection. It holds no buffer while it is idle. After an error, drop it.
pub(crate) struct ControlLink {
    stream: Box<dyn Stream>,
    outbox: Arc<LinkOutbox>,
    output: BytesMut,
    input: BytesMut,
    unfinished: BTreeMap<u64, BytesMut>,
    /// The sum of `unfinished`, and its limit.
    unfinished_bytes: usize,
    bytes_max: usize,
    /// The message whose further frames are ignored.
    discarded: Option<u64>,
}

impl ControlLink {
    /// `watch` is woken whenever there may be something to send or to receive. A message of more
    /// than `bytes_max` ends the link.
    pub fn new(
        mut stream: Box<dyn Stream>,
        watch: &ReadinessWatch,
        order: Order,
        bytes_max: usize,
    ) -> Result<ControlLink> {
        stream.watch(watch).map_err(|error| Error::of_system("cannot poll a socket", &error))?;
        let outbox = Arc::new(LinkOutbox { unsent: Mutex::default(), order, link: watch.waker() });
        Ok(ControlLink {
            stream,
            outbox,
            output: Default::default(),
            input: Default::default(),
            unfinished: Default::default(),
            unfinished_bytes: Default::default(),
            bytes_max,
            discarded: Default::default(),
        })
    }

    pub fn outbox(&self) -> &Arc<LinkOutbox> {
        &self.outbox
    }

    pub fn now(&self) -> Instant {
        self.stream.now()
    }

    /// Of the messages that have arrived in part.
    pub fn unfinished_bytes(&self) -> usize {
        self.unfinished_bytes
    }

    /// Gives up the message that is arriving, and returns its id. `None` if there are several,
    /// which a caller never sends.
    pub fn discard_unfinished(&mut self) -> Option<u64> {
        if self.unfinished.len() != 1 || self.discarded.is_some() {
            return None;
        }
        self.discarded = Some(self.unfinished.pop_first()?.0);
        self.unfinished_bytes = 0;
        self.discarded
    }

    /// Returns whether any bytes have left.
    pub fn send(&mut self) -> io::Result<bool> {
        for calls in 0..CALLS_PER_TURN {
            self.outbox.take_frames(&mut self.output)?;
            if self.output.is_empty() {
                self.output = BytesMut::new();
                return Ok(calls > 0);
            }
            match self.stream.write(&self.output, Duration::ZERO) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => self.output.advance(count),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(calls > 0),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.poll_again();
        Ok(true)
    }

    /// Adds the messages that have arrived, also if the stream has ended after them. Returns
    /// whether any bytes have arrived.
    pub fn receive(&mut self, messages: &mut Vec<TaggedMessage>) -> io::Result<bool> {
        let has_arrived = self.read(usize::MAX);
        while let Some(message) = self.next_message()? {
            messages.push(message);
        }
        has_arrived
    }

    /// Reads input for [`ControlLink::next_message`]: once, and further while it has less than
    /// `bytes_max`. Returns whether any bytes have arrived.
    pub fn read(&mut self, bytes_max: usize) -> io::Result<bool> {
        let mut buffer = [0; PART_BYTES / 2];
        for calls in 0..CALLS_PER_TURN {
            match self.stream.read_or_buffer(&mut buffer, Duration::ZERO) {
                Ok(Some(0)) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(count) => self.input.put_slice(&buffer[..count.unwrap_or(0)]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(calls > 0),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
            if self.input.len() >= bytes_max {
                break;
            }
        }
        self.poll_again();
        Ok(true)
    }

    /// Has the link polled again, after the other connections.
    pub fn poll_again(&self) {
        self.outbox.link.wake_by_ref();
    }

    /// The next message that is complete in what was read.
    pub fn next_message(&mut self) -> io::Result<Option<TaggedMessage>> {
        while let Some(mut header) = self.input.get(..HEADER_BYTES) {
            let id = header.get_u64_le();
            let length = header.get_u32_le() as usize;
            let is_last = match (header.get_u8(), length) {
                (1, ..=PART_BYTES) => true,
                (0, PART_BYTES) => false,
                _ => return Err(ErrorKind::InvalidData.into()),
            };
            if self.unfinished_bytes + length > self.bytes_max {
                return Err(ErrorKind::InvalidData.into());
            }
            if self.input.len() < HEADER_BYTES + length {
                return Ok(None);
            }
            self.input.advance(HEADER_BYTES);
            if self.discarded == Some(id) {
                self.input.advance(length);
                self.discarded.take_if(|_| is_last);
                continue;
            }
            let mut message = self.unfinished.remove(&id).unwrap_or_default();
            self.unfinished_bytes -= message.len();
            message.unsplit(self.input.split_to(length));
            if is_last {
                return Ok(Some((id, message.freeze())));
            }
            self.unfinished_bytes += message.len();
            self.unfinished.insert(id, message);
        }
        if self.input.is_empty() {
            self.input = BytesMut::new();
        }
        Ok(None)
    }
}

impl Drop for ControlLink {
    fn drop(&mut self) {
        self.outbox.unsent.lock().is_closed = true;
        // A child that has not run yet holds a copy of the socket. The peer may have closed it.
        let _ = self.stream.shut_down(Shutdown::Both);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::{fork::CloseOnFork, socket, stream};

    fn links(order: Order, bytes_max: usize) -> (ControlLink, ControlLink, mio::Poll) {
        let poll = mio::Poll::new().unwrap();
        let (near, far) = socket::pair().unwrap();
        let registry = Some(Arc::new(poll.registry().try_clone().unwrap()));
        let watch = ReadinessWatch::new(1, Waker::noop().clone(), registry);
        let [sender, receiver] = [near, far].map(|socket| {
            let stream = stream::of_socket(CloseOnFork::adopt(socket));
            ControlLink::new(stream, &watch, order, bytes_max).unwrap()
        });
        (sender, receiver, poll)
    }

    /// The messages that arrive, until the receiver fails or has all of them.
    fn carry(order: Order, bytes_max: usize, lengths: &[usize]) -> Vec<(u64, usize)> {
        let (mut sender, mut receiver, _poll) = links(order, bytes_max);
        for (id, length) in (0..).zip(lengths) {
            sender.outbox().push(id, vec![id as u8; *length].into(), Priority::Ordinary);
        }
        let mut messages = Vec::new();
        while messages.len() < lengths.len() && receiver.receive(&mut messages).is_ok() {
            sender.send().unwrap();
        }
        assert!(messages.iter().all(|(id, bytes)| bytes.iter().all(|byte| *byte == *id as u8)));
        messages.iter().map(|(id, bytes)| (*id, bytes.len())).collect()
    }

    #[test]
    fn a_short_answer_overtakes_a_long_one_and_requests_keep_their_order() {
        let lengths = [3 * PART_BYTES, PART_BYTES + 1, 0];
        let [long, medium, empty] = [0, 1, 2].map(|id| (id as u64, lengths[id]));
        assert_eq!(carry(Order::Interleaved, usize::MAX, &lengths), [empty, medium, long]);
        assert_eq!(carry(Order::Kept, usize::MAX, &lengths), [long, medium, empty]);
    }

    #[test]
    fn a_link_continues_after_a_message_that_is_discarded() {
        let (mut sender, mut receiver, _poll) = links(Order::Kept, usize::MAX);
        sender.outbox().push(1, vec![0; 100 * PART_BYTES].into(), Priority::Ordinary);
        sender.outbox().push(2, Bytes::from("next"), Priority::Ordinary);
        let mut messages = Vec::new();
        let mut discarded = None;
        while messages.is_empty() {
            sender.send().and(receiver.receive(&mut messages)).unwrap();
            discarded = discarded.or_else(|| receiver.discard_unfinished());
        }
        assert_eq!((discarded, messages), (Some(1), vec![(2, Bytes::from("next"))]));
    }

    #[test]
    fn urgent_messages_overtake_a_long_one_that_has_begun_and_a_withdrawn_one_never_leaves() {
        let (mut sender, mut receiver, _poll) = links(Order::Kept, usize::MAX);
        let outbox = sender.outbox().clone();
        let long = outbox.push(1, vec![0; 100 * PART_BYTES].into(), Priority::Ordinary);
        let withdrawn = outbox.push(2, Bytes::from("withdrawn"), Priority::Ordinary);
        outbox.push(3, Bytes::from("last"), Priority::Ordinary);
        sender.send().unwrap();
        outbox.push(4, Bytes::from("urgent"), Priority::Urgent);
        outbox.push(5, Bytes::from("urgent"), Priority::Urgent);
        assert!(outbox.withdraw(withdrawn) && !outbox.withdraw(long));
        let mut messages = Vec::new();
        while messages.len() < 4 {
            sender.send().and(receiver.receive(&mut messages)).unwrap();
        }
        assert_eq!(Vec::from_iter(messages.iter().map(|(id, _)| *id)), [4, 5, 1, 3]);
        assert_eq!(outbox.bytes(), 0);
    }

    #[test]
    fn a_message_beyond_the_limit_ends_the_link() {
        let limit = 2 * PART_BYTES;
        assert_eq!(carry(Order::Kept, limit, &[limit, limit + 1, 1]), [(0, limit)]);
    }
}
