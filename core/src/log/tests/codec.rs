//! Tests of the encoding of records.

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType};

use super::{entries, entry};
use crate::log::Record;
use crate::log::batch::{BATCH_HEADER_BYTES, BatchHeader, JournalBatch, is_intact};
use crate::log::codec::*;
use crate::types::chain::ByteChain;

fn sample() -> Vec<Entry> {
    let mut entries = vec![
        entry(7, 3, Bytes::new()),
        entry(8, 3, vec![1; 5]),
        entry(9, 3, vec![2; 20_000]),
        entry(10, 3, vec![3; 16]),
    ];
    entries[1].entry_type = EntryType::EntryConfChange;
    entries[2].entry_type = EntryType::EntryConfChangeV2;
    entries[2].context = Bytes::from_static(b"why");
    entries
}

fn encoded(entries: &[Entry]) -> Vec<u8> {
    let mut chain = ByteChain::default();
    put_entries(&mut chain, entries);
    chain.flat().into_owned()
}

fn decoded(payload: &[u8], low: u64, high: u64) -> Option<Vec<Entry>> {
    let mut entries = Vec::new();
    let payload = Bytes::copy_from_slice(payload);
    take_entries(&payload, low, high, |entry| {
        entries.push(entry);
        true
    })?;
    Some(entries)
}

#[test]
fn entries_come_back_as_they_were_whole_or_in_part() {
    let payload = encoded(&sample());
    assert_eq!(decoded(&payload, 0, u64::MAX).unwrap(), sample());
    assert_eq!(decoded(&payload, 8, 9).unwrap(), sample()[1..3]);
    assert_eq!(decoded(&payload, 11, 20).unwrap(), []);
}

#[test]
fn entries_that_end_too_early_are_refused() {
    let payload = encoded(&sample());
    for length in (0..60).chain(20_000..payload.len()) {
        assert_eq!(decoded(&payload[..length], 0, u64::MAX), None, "{length}");
    }
}

#[test]
fn entries_of_different_terms_and_of_too_many_bytes_go_into_frames_of_their_own() {
    let mut list = sample();
    list[2].term = 4;
    assert_eq!(frame_of_entries(&list), 2);
    let Record::Entries(large) = entries(1, 100, 1, 100_000) else { unreachable!() };
    assert_eq!(frame_of_entries(&large), 2);
    let Record::Entries(larger) = entries(1, 2, 1, 1_000_000) else { unreachable!() };
    assert_eq!(frame_of_entries(&larger), 1);
}

#[test]
fn a_frame_with_any_bit_flipped_or_any_byte_missing_is_refused() {
    let mut chain = ByteChain::default();
    let of = (5, 6, RecordKind::Meta, FramePart::Whole);
    put_frame(&mut chain, of, |chain| chain.copied().extend([1, 2, 3]));
    let frame = chain.flat().into_owned();
    let parsed = check_frame(&frame).unwrap();
    assert_eq!((parsed.lsn, parsed.log_id, parsed.payload), (5, 6, &[1, 2, 3][..]));
    for bit in 0..frame.len() * 8 {
        let mut damaged = frame.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(check_frame(&damaged).is_none(), "bit {bit}");
    }
    for length in 0..frame.len() {
        assert!(check_frame(&frame[..length]).is_none(), "length {length}");
    }
}

/// A torn write may leave a frame of an earlier batch in its place, with a checksum that matches.
#[test]
fn a_batch_with_an_intact_frame_of_another_batch_is_refused() {
    let sealed = |bytes: [u8; 2]| {
        let [mut batch, later] = [(5, bytes[0]), (6, bytes[1])].map(|(lsn, byte)| {
            let mut batch = JournalBatch::new();
            batch.put((lsn, 6, RecordKind::Meta, FramePart::Whole), |chain| {
                chain.copied().push(byte)
            });
            batch
        });
        batch.extend(&later);
        let length = (batch.bytes.len() - BATCH_HEADER_BYTES) as u32;
        BatchHeader { salt: 1, sequence: 1, first_lsn: 5, durable_lsn: 4, length, frames: 2 }
            .seal(&mut batch);
        batch.bytes.flat().into_owned()
    };
    let one = sealed([1, 2]);
    let other = sealed([1, 3]);
    assert!(is_intact(&one) && is_intact(&other));
    assert!(!is_intact(&[&one[..BATCH_HEADER_BYTES], &other[BATCH_HEADER_BYTES..]].concat()));
}
