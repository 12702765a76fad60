//! What a message waits for, on a link that takes a given number of bytes.

use std::io::{ErrorKind, IoSlice};

use super::*;
use crate::transport::outgoing::SendQueue;
use crate::wire::{FrameReader, PartReader, message};

const MIB: usize = 1 << 20;
const QUEUE_BYTES_MAX: usize = 32 * MIB;
/// A link of 10 Mbit/s needs a tenth of a second for it.
const SHORT_WAIT_BYTES: usize = 128 << 10;

struct Link {
    outgoing: SendQueue,
    reader: FrameReader,
    parts: PartReader,
    part_bytes_max: usize,
}

impl Link {
    fn new() -> Link {
        let (outgoing, parts) = Default::default();
        Link { outgoing, reader: FrameReader::new(2 * MIB), parts, part_bytes_max: 0 }
    }

    fn push(&mut self, envelope: &Envelope) -> bool {
        self.outgoing.push(envelope, 2 * MIB, QUEUE_BYTES_MAX).unwrap()
    }

    /// Carries up to `room` bytes. Returns the group and the index of each message that arrives.
    fn carry(&mut self, mut room: usize) -> Vec<(u64, u64)> {
        let mut arrived = Vec::new();
        let send = |slices: &[IoSlice<'_>]| {
            let count = slices[0].len().min(room);
            room -= count;
            self.reader.buffer_with_room().extend_from_slice(&slices[0][..count]);
            while let Some(frame) = self.reader.next_frame().unwrap() {
                let whole = match frame.kind {
                    FrameKind::Part => {
                        self.part_bytes_max = self.part_bytes_max.max(frame.body.len());
                        self.parts.add(&frame.body, 2 * MIB).unwrap()
                    }
                    _ => Some(frame),
                };
                let visit = |it: Envelope| arrived.push((it.group_id, index_of(&it)));
                whole.map_or(Ok(()), |whole| message::decode_frame(&whole, visit)).unwrap();
            }
            Some(count).filter(|count| *count > 0).ok_or(ErrorKind::WouldBlock.into())
        };
        self.outgoing.write_to(send).unwrap();
        arrived
    }
}

fn append(group_id: u64, index: u64, bytes: usize) -> Envelope {
    Envelope { group_id, ..envelope(index, &Bytes::from(vec![7; bytes]), 1) }
}

fn acknowledgement(group_id: u64, index: u64) -> Envelope {
    let mut response = Envelope { group_id, ..envelope(index, &Bytes::new(), 0) };
    let PeerMessage::Raft(message) = &mut response.body else { unreachable!() };
    message.set_msg_type(MessageType::MsgAppendResponse);
    response
}

#[test]
fn a_queue_full_of_bulk_holds_up_neither_urgent_messages_nor_other_groups() {
    for entry_bytes in [1_000, 200_000, MIB] {
        let mut link = Link::new();
        for bytes in [entry_bytes, 1_000, 1] {
            while link.push(&append(1, 0, bytes)) {}
        }
        link.carry(100_000);
        assert!(link.push(&acknowledgement(1, 1)) && link.push(&append(2, 2, 100)));
        let arrived = link.carry(SHORT_WAIT_BYTES);
        assert!(arrived.contains(&(1, 1)) && arrived.contains(&(2, 2)), "{entry_bytes}");
    }
}

#[test]
fn groups_take_turns_and_each_keeps_its_order() {
    let mut link = Link::new();
    let sizes = [10, MIB, 10, 20_000, 20_000, 64 << 10, 10, 300_000, 10];
    for group_id in [1, 2, u64::MAX] {
        for (at, bytes) in (0..).zip(sizes) {
            assert!(link.push(&append(group_id, at, bytes)));
        }
    }
    let mut arrived = link.carry(MIB / 2);
    assert!(link.push(&append(1, 9, 10)));
    arrived.extend(link.carry(usize::MAX));
    assert!(link.outgoing.is_empty());
    for (group_id, count) in [(1, 10), (2, 9), (u64::MAX, 9)] {
        let own = arrived.iter().filter(|(id, _)| *id == group_id).map(|(_, index)| *index);
        assert!(own.eq(0..count), "{arrived:?}");
    }
    let position = |message| arrived.iter().position(|it| *it == message);
    assert!(position((u64::MAX, 1)) < position((1, 7)), "{arrived:?}");
}

#[test]
fn parts_are_large_only_while_the_link_is_fast() {
    let mut link = Link::new();
    for index in 0..20 {
        assert!(link.push(&append(1, index, MIB)));
    }
    link.carry(10 * MIB);
    assert!(link.part_bytes_max >= 256 << 10);
    for second in 0..3 {
        link.outgoing.advance(1_000 * second);
        link.carry(MIB);
    }
    assert!(link.push(&acknowledgement(1, 100)));
    assert!(link.carry(SHORT_WAIT_BYTES).contains(&(1, 100)));
}
