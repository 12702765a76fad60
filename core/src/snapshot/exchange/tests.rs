//! Tests of transfers over real sockets.

#![allow(clippy::disallowed_methods)]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::chunks::{Chunk, ChunkBits};
use super::message::*;
use crate::disk::{Disk, MemoryDisk};
use crate::machine::{MachineError, MachineResult, PreparedSnapshot, SnapshotWriter};
use crate::os::stream::Stream;
use crate::replica::{ConfiguredRole, MemberRecord, Membership};
use crate::snapshot::FileSetDisk;
use crate::snapshot::compression::compress;
use crate::snapshot::writer::BlockSink;
use crate::snapshot::{
    self, Block, BlockSizes, DirectoryStorage, FramedStream, Manifest, Pace, SnapshotPoint,
    SnapshotSource, SnapshotStore, TransferLink, Unlimited,
};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{RaftId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::storage::Storage;
use crate::wire::frame::HEADER_BYTES;

mod files;

const SMALL: BlockSizes =
    BlockSizes { bytes_min: 64, bytes_average: 256, bytes_max: 1024, chunk_bytes: 256 };
const ACCEPT_ALL: TransferMessage<'_> =
    TransferMessage::Accept(Accept { wants_all: true, reads_compressed: true, wants_size: false });
const STALL_MAX: Duration = Duration::from_secs(60);

/// The two ends of a connection.
fn connection() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let dialed = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    (dialed, listener.accept().unwrap().0)
}

fn framed(stream: impl Into<Box<dyn Stream>>, silence_max: Duration) -> FramedStream {
    FramedStream::new(TransferLink::new(stream, silence_max).unwrap(), Arc::new(Unlimited))
}

fn send_snapshot(
    stream: impl Into<Box<dyn Stream>>,
    begin: &Begin,
    source: SnapshotSource,
    silence_max: Duration,
    progress: impl FnMut(u64) + Send + 'static,
) -> Result<()> {
    snapshot::send_snapshot(framed(stream, silence_max), begin, source, false, progress)
}

fn receive_snapshot(
    stream: TcpStream,
    store: &SnapshotStore,
    accept: impl FnOnce(&Begin) -> Result<()>,
    bytes_max: u64,
    silence_max: Duration,
    progress: impl FnMut(u64),
) -> Received {
    let accept = |begin: &Begin| accept(begin).map(|()| crate::machine::MachineKind::OnDisk);
    snapshot::receive_snapshot(framed(stream, silence_max), store, accept, bytes_max, progress)
}

fn point() -> SnapshotPoint {
    SnapshotPoint {
        group_id: 3,
        snapshot: Uuid([5; 16]),
        index: 100,
        term: 4,
        membership: Bytes::from_static(b"members"),
        keys_bytes: 0,
    }
}

fn begin() -> Begin {
    let formation = Uuid([8; 16]);
    let point = point();
    Begin {
        formation,
        from: RaftId::new(1),
        to: RaftId::new(2),
        leader_term: 6,
        point,
        stream_bytes: 9,
    }
}

/// Deterministic pseudo-random bytes.
fn content(length: usize) -> Vec<u8> {
    let mut random = random();
    (0..length).map(|_| random() as u8).collect()
}

/// A splitmix generator.
fn random() -> impl FnMut() -> u64 {
    let mut state = 7u64;
    move || {
        state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB) >> 31
    }
}

fn open(disk: &MemoryDisk) -> SnapshotStore {
    let storage = DirectoryStorage::open_exclusively(Arc::new(disk.clone()), 0).unwrap();
    SnapshotStore::open(Arc::new(storage), &[], SMALL).unwrap()
}

fn empty_store() -> (MemoryDisk, SnapshotStore) {
    let disk = MemoryDisk::new();
    let store = open(&disk);
    (disk, store)
}

/// A store that holds the snapshot with this content.
fn store_with(content: &[u8]) -> (MemoryDisk, SnapshotStore) {
    let (disk, store) = empty_store();
    let mut writer = store.begin(point()).unwrap();
    writer.write_all(content).unwrap();
    writer.finish(Ok(())).unwrap();
    (disk, store)
}

fn stored(store: &SnapshotStore) -> SnapshotSource {
    SnapshotSource::Stored(store.open_reader(3, point().snapshot).unwrap())
}

/// A state machine that writes a stream in pieces, and then fails if `fails` is set.
struct Machine {
    content: Vec<u8>,
    fails: bool,
}

impl PreparedSnapshot for Machine {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        for piece in self.content.chunks(333) {
            // A careless state machine ignores errors and continues.
            let _ = writer.write_all(piece);
        }
        if self.fails {
            return Err(MachineError::new("the backup is locked"));
        }
        Ok(())
    }
}

fn live_from(prepared: impl PreparedSnapshot) -> SnapshotSource {
    SnapshotSource::Live { saver: prepared.into_saver(), sizes: SMALL, keys: Bytes::new() }
}

fn live(content: &[u8], fails: bool) -> SnapshotSource {
    live_from(Machine { content: content.to_vec(), fails })
}

fn read(store: &SnapshotStore) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.open_reader(3, point().snapshot).unwrap().read_to_end(&mut bytes).unwrap();
    bytes
}

type Received = Result<(Begin, Arc<Manifest>)>;

/// Receives a snapshot on another thread, while `act` uses the other end of the connection.
fn against_receiver<T>(store: &SnapshotStore, act: impl FnOnce(TcpStream) -> T) -> (T, Received) {
    let (ours, theirs) = connection();
    let store = store.clone();
    let receiver = thread::spawn(move || {
        receive_snapshot(theirs, &store, |_| Ok(()), 1 << 30, STALL_MAX, |_| {})
    });
    let result = act(ours);
    (result, receiver.join().unwrap())
}

fn transfer(store: &SnapshotStore, source: SnapshotSource) -> (Result<()>, Received) {
    against_receiver(store, |stream| send_snapshot(stream, &begin(), source, STALL_MAX, |_| {}))
}

#[test]
fn a_stored_snapshot_of_any_length_arrives_whole_and_durable() {
    for length in [0, 1, 999, 1000, 1001, 5000, 1_100_500] {
        let content = content(length);
        let (_, from) = store_with(&content);
        let (disk, to) = empty_store();
        let (sent, received) = transfer(&to, stored(&from));
        sent.unwrap();
        let (announced, manifest) = received.unwrap();
        assert_eq!(announced, begin());
        assert_eq!(Some(&manifest), from.list(3).first(), "{length} bytes");
        assert!(read(&to) == content, "{length} bytes");
        assert!(to.newest(3).unwrap().is_none(), "it counts only when it is installed");
        let reopened = open(&disk.crash(1));
        assert!(read(&reopened) == content, "{length} bytes, after a power cut");
    }
}

#[test]
fn the_state_of_a_machine_is_streamed_without_a_copy_on_the_senders_disk() {
    for length in [0, 1, 999, 1000, 1001, 12_345] {
        let content = content(length);
        let (_, to) = empty_store();
        let (sent, received) = transfer(&to, live(&content, false));
        sent.unwrap();
        let (_, manifest) = received.unwrap();
        assert_eq!(manifest.stream_bytes, length as u64);
        assert_eq!(manifest.point, point());
        assert!(read(&to) == content, "{length} bytes");
    }
}

#[test]
fn both_ends_see_progress_up_to_the_whole() {
    let (_, from) = store_with(&content(3500));
    let (_, to) = empty_store();
    let (ours, theirs) = connection();
    let receiver = thread::spawn(move || {
        let mut seen = Vec::new();
        let progress = |bytes| seen.push(bytes);
        receive_snapshot(theirs, &to, |_| Ok(()), 1 << 20, STALL_MAX, progress).unwrap();
        seen
    });
    let (sender, seen) = mpsc::channel();
    let progress = move |bytes| sender.send(bytes).unwrap();
    send_snapshot(ours, &begin(), stored(&from), STALL_MAX, progress).unwrap();
    for seen in [seen.iter().collect::<Vec<u64>>(), receiver.join().unwrap()] {
        assert!(seen.len() > 3 && seen.is_sorted(), "{seen:?}");
        assert_eq!(seen.last(), Some(&3500));
    }
}

#[test]
fn a_snapshot_that_is_here_already_is_not_sent_again() {
    let content = content(50_000);
    let (_, from) = store_with(&content);
    let (disk, to) = empty_store();
    transfer(&to, stored(&from)).1.unwrap();
    let operations = disk.operations();
    for source in [stored(&from), live(&content, false)] {
        let (sent, received) = transfer(&to, source);
        sent.unwrap();
        assert_eq!(received.unwrap().1.stream_bytes, 50_000);
    }
    assert_eq!(disk.operations(), operations);
}

#[test]
fn a_receiver_that_does_not_accept_sends_the_reason_to_the_sender() {
    let (_, from) = store_with(&content(50_000));
    let (disk, to) = empty_store();
    let (ours, theirs) = connection();
    let receiver = thread::spawn(move || {
        let refuse = |begin: &Begin| {
            let message = format!("replica {} is not here", begin.to.raw());
            Err(Error::rejected(Code::GroupNotFound, message))
        };
        receive_snapshot(theirs, &to, refuse, 1 << 20, STALL_MAX, |_| {})
    });
    let sent = send_snapshot(ours, &begin(), stored(&from), STALL_MAX, |_| {}).unwrap_err();
    assert_eq!(sent.code, Code::GroupNotFound);
    assert!(sent.message.contains("replica 2 is not here"), "{sent}");
    assert_eq!(receiver.join().unwrap().unwrap_err().code, Code::GroupNotFound);
    assert_eq!(disk.operations(), 0, "nothing was written");
}

#[test]
fn a_full_disk_at_the_receiver_breaks_off_and_the_sender_stops_and_learns_why() {
    let (disk, to) = empty_store();
    disk.set_capacity(Some(100_000));
    let total = 20_000_000;
    let source = live(&content(total), false);
    let (sent, received) = against_receiver(&to, |stream| {
        let (sender, moved) = mpsc::channel();
        let progress = move |bytes| sender.send(bytes).unwrap();
        let result = send_snapshot(stream, &begin(), source, STALL_MAX, progress);
        (result, moved.iter().last().unwrap_or(0))
    });
    assert_eq!(received.unwrap_err().code, Code::NoSpace);
    let (result, moved) = sent;
    let error = result.unwrap_err();
    assert_eq!(error.code, Code::NoSpace, "{error}");
    assert!(moved < total as u64, "everything was sent to a peer that had broken off");
    assert_eq!(disk.used_bytes(), 0, "what had arrived is given back");
}

#[test]
fn a_snapshot_beyond_the_limit_is_refused() {
    let (_, from) = store_with(&content(5000));
    let (_, to) = empty_store();
    let (ours, theirs) = connection();
    let receiver =
        thread::spawn(move || receive_snapshot(theirs, &to, |_| Ok(()), 4999, STALL_MAX, |_| {}));
    let sent = send_snapshot(ours, &begin(), stored(&from), STALL_MAX, |_| {});
    assert_eq!(sent.unwrap_err().code, Code::TooLarge);
    assert_eq!(receiver.join().unwrap().unwrap_err().code, Code::TooLarge);
}

#[test]
fn a_machine_that_fails_to_save_breaks_off_and_the_receiver_learns_why() {
    let (_, to) = empty_store();
    let (sent, received) = transfer(&to, live(&content(5500), true));
    assert_eq!(sent.unwrap_err().code, Code::SaveFailed);
    let received = received.unwrap_err();
    assert_eq!(received.code, Code::SaveFailed);
    assert!(received.message.contains("the backup is locked"), "{received}");
    assert!(to.list(3).is_empty());
}

#[test]
fn a_stored_snapshot_that_is_damaged_is_not_sent_on() {
    let (disk, from) = store_with(&content(5500));
    let block = from.list(3)[0].blocks[5];
    let path = PathBuf::from(format!("blocks/{}", block.hash));
    disk.damage(&path, 3, 0).unwrap();
    let (_, to) = empty_store();
    let (sent, received) = transfer(&to, stored(&from));
    let sent = sent.unwrap_err();
    assert_eq!(sent.code, Code::Corrupted);
    assert!(sent.message.contains(&disk.display(&path)), "{sent}");
    assert_eq!(received.unwrap_err().code, Code::Corrupted);
    assert!(to.list(3).is_empty());
}

/// Blocks of 64 chunks.
const CHUNKED: BlockSizes = BlockSizes {
    bytes_min: 4 << 10,
    bytes_average: 16 << 10,
    bytes_max: 64 << 10,
    chunk_bytes: 256,
};

fn open_chunked(disk: &MemoryDisk) -> SnapshotStore {
    let storage = DirectoryStorage::open_exclusively(Arc::new(disk.clone()), 0).unwrap();
    let files = FileSetDisk { disk: Arc::new(disk.clone()), free_bytes_min: 1000 };
    SnapshotStore::open_with_files(Arc::new(storage), Some(files), &[], CHUNKED).unwrap()
}

fn chunked(point: SnapshotPoint, content: &[u8]) -> (MemoryDisk, SnapshotStore, Arc<Manifest>) {
    let disk = MemoryDisk::new();
    let store = open_chunked(&disk);
    let mut writer = store.begin(point).unwrap();
    writer.write_all(content).unwrap();
    let manifest = writer.finish(Ok(())).unwrap();
    (disk, store, manifest)
}

fn older() -> SnapshotPoint {
    SnapshotPoint { snapshot: Uuid([4; 16]), index: 50, ..point() }
}

/// Inserts a byte after every 12 kB, so that nearly every block gets a new hash, and no chunk stays
/// at its offset.
fn with_insertions(content: &[u8]) -> Vec<u8> {
    Vec::from_iter(content.chunks(12_000)).join(&b'+')
}

#[test]
fn of_a_state_that_has_changed_in_many_places_only_the_changed_parts_are_sent() {
    let old = content(2_000_000);
    let mut updated = old.clone();
    for byte in updated.iter_mut().step_by(12_000) {
        *byte ^= 1;
    }
    let inserted = with_insertions(&old);
    let moved = [&inserted[400_000..], &inserted[..400_000]].concat();
    for (new, damages_the_base) in [(&updated, true), (&inserted, false), (&moved, false)] {
        let (_, from, kept) = chunked(point(), new);
        let (disk, to, manifest) = chunked(older(), &old);
        if damages_the_base {
            let changed = manifest.blocks.iter().find(|block| !kept.blocks.contains(block));
            let path = PathBuf::from(format!("blocks/{}", changed.unwrap().hash));
            disk.damage(&path, 3, 1).unwrap();
        }
        let (sent, has_arrived) = transfer_cut(&from, &to, usize::MAX);
        assert!(has_arrived && read(&to) == *new);
        // With such small chunks, their hashes are a third of this.
        assert!(sent < 330_000, "{sent} bytes were sent");
    }
}

#[test]
fn what_has_arrived_is_the_base_of_the_next_transfer_although_the_state_has_changed() {
    let first = content(1_000_000);
    let second = with_insertions(&first);
    let (_, before, _) = chunked(point(), &first);
    let (_, after, _) = chunked(point(), &second);
    for restarts in [false, true] {
        let disk = MemoryDisk::new();
        let to = open_chunked(&disk);
        assert!(!transfer_cut(&before, &to, 700_000).1);
        let to = if restarts { open_chunked(&disk.image()) } else { to };
        let (sent, has_arrived) = transfer_cut(&after, &to, usize::MAX);
        assert!(has_arrived && read(&to) == second);
        assert!(sent < 480_000, "{sent} bytes were sent");
    }
}

#[test]
fn a_sender_whose_chunks_are_not_those_of_its_block_is_refused() {
    let old = content(20_000);
    let new = &old[1..];
    let chunks = super::chunks::cut(new, CHUNKED.chunk_bytes);
    let unknown = Vec::from_iter(chunks.iter().map(|chunk| Chunk { hash: [0; 16], ..*chunk }));
    let cases = [
        ("do not add up", chunks[1..].to_vec(), new),
        ("cannot be assembled", chunks, new),
        ("not the one that was offered", unknown, &old[..new.len()]),
    ];
    for (reason, chunks, sent) in cases {
        let (_, to, _) = chunked(older(), &old[..]);
        let (_framed, received) = against_receiver(&to, |stream| {
            let mut framed = framed(stream, STALL_MAX);
            for message in
                [TransferMessage::Begin(begin()), offer(&[new]), TransferMessage::Chunks(chunks)]
            {
                framed.send(&message.encode(), &[]).unwrap();
            }
            framed.send(&data(0).encode(), sent).unwrap();
            framed
        });
        let error = received.unwrap_err();
        assert!(error.message.contains(reason), "{error} instead of {reason}");
    }
}

/// Sends the snapshot to `to`, and cuts the connection after about `bytes` bytes. Returns the
/// number of bytes sent, and whether the transfer succeeded.
fn transfer_cut(from: &SnapshotStore, to: &SnapshotStore, bytes: usize) -> (usize, bool) {
    let mut dialed = connection();
    let relayed = connection();
    let to = to.clone();
    let relay = relayed.0.try_clone().unwrap();
    let sender_end = dialed.1.try_clone().unwrap();
    let receiver = thread::spawn(move || {
        receive_snapshot(relayed.1, &to, |_| Ok(()), 1 << 30, STALL_MAX, |_| {}).is_ok()
    });
    let answers = thread::spawn(move || std::io::copy(&mut &relay, &mut &sender_end));
    let source = stored(from);
    let sender =
        thread::spawn(move || send_snapshot(dialed.0, &begin(), source, STALL_MAX, |_| {}).is_ok());
    let mut sent = 0;
    let mut buffer = [0; 512];
    while sent < bytes {
        match Read::read(&mut dialed.1, &mut buffer).unwrap_or(0) {
            0 => break,
            count => {
                sent += count;
                if (&relayed.0).write_all(&buffer[..count]).is_err() {
                    break;
                }
            }
        }
    }
    if sent >= bytes {
        let _ = dialed.1.shutdown(Shutdown::Both);
    }
    let _ = relayed.0.shutdown(Shutdown::Write);
    let succeeded = sender.join().unwrap();
    let _ = answers.join().unwrap();
    (sent, receiver.join().unwrap() && succeeded)
}

#[test]
fn a_transfer_resumes_where_it_was_interrupted_even_after_a_restart() {
    let content = content(60_000);
    let (_, from) = store_with(&content);
    for restarts in [false, true] {
        let (mut disk, mut to) = empty_store();
        let mut interruptions = 0;
        let mut sent = 0;
        loop {
            let (now, succeeded) = transfer_cut(&from, &to, 14_000);
            sent += now;
            if succeeded {
                break;
            }
            interruptions += 1;
            assert!(interruptions < 50, "it does not arrive");
            if restarts {
                disk = disk.image();
                to = open(&disk);
            }
        }
        assert!(interruptions > 3, "{interruptions}");
        assert!(read(&to) == content);
        // An interruption loses the block in flight. All block hashes are resent too, which matters
        // because the blocks are small here.
        let names = from.list(3)[0].blocks.len() * 40;
        let most = 60_000 + (interruptions + 1) * (names + 1024 + 500);
        assert!(sent < most, "{sent} bytes were sent in {interruptions} interruptions");
    }
}

#[test]
fn only_what_the_receiver_does_not_have_is_sent() {
    let state = content(100_000);
    for live_source in [false, true] {
        let (_, to) = empty_store();
        let mut writer =
            to.begin(SnapshotPoint { snapshot: Uuid([9; 16]), index: 50, ..point() }).unwrap();
        writer.write_all(&state).unwrap();
        writer.finish(Ok(())).unwrap();
        let mut changed = state.clone();
        changed.splice(50_000..50_000, *b"inserted");
        let (_, from) = store_with(&changed);
        let source = if live_source { live(&changed, false) } else { stored(&from) };
        let (ours, theirs) = connection();
        let receiving = to.clone();
        let counter = Counted { stream: ours.into(), sent: Arc::default() };
        let sent = counter.sent.clone();
        let receiver = thread::spawn(move || {
            receive_snapshot(theirs, &receiving, |_| Ok(()), 1 << 30, STALL_MAX, |_| {})
        });
        let counter: Box<dyn Stream> = Box::new(counter);
        send_snapshot(counter, &begin(), source, STALL_MAX, drop).unwrap();
        receiver.join().unwrap().unwrap();
        assert!(read(&to) == changed);
        // All block hashes are sent, which matters because the blocks are small here.
        let names = from.list(3)[0].blocks.len() as u64 * if live_source { 70 } else { 40 };
        let sent = sent.load(Ordering::Relaxed);
        assert!(sent < names + 4000, "{sent} bytes were sent, with {names} of names");
    }
}

/// Rows that compress well, and are all different.
fn rows(count: usize) -> Vec<u8> {
    let mut random = random();
    let mut row = |_| format!("<row><number>{}</number><note>none</note></row>", random() % 99_999);
    (0..count).flat_map(|number| row(number).into_bytes()).collect()
}

fn at_level(feature_level: u32, point: SnapshotPoint) -> SnapshotPoint {
    let node = PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) };
    let mut membership = Membership::new(RaftId::new(2));
    membership.members.push(MemberRecord::new(
        RaftId::FIRST,
        node,
        "host:1",
        ConfiguredRole::Voter,
    ));
    membership.feature_level = feature_level;
    SnapshotPoint { membership: membership.to_bytes(), ..point }
}

fn save(store: &SnapshotStore, point: SnapshotPoint, content: &[u8]) {
    let mut writer = store.begin(point).unwrap();
    writer.write_all(content).unwrap();
    writer.finish(Ok(())).unwrap();
}

fn compressing(disk: &MemoryDisk, has_compression: bool) -> SnapshotStore {
    let store = open_chunked(disk);
    store.set_compression(has_compression);
    store
}

/// Sends the newest snapshot as a node does. Returns the number of bytes sent, and the result.
fn transfer_counted(from: &SnapshotStore, to: &SnapshotStore) -> (u64, Result<()>) {
    let reader = from.open_newest(3).unwrap();
    let Manifest { point, stream_bytes, .. } = (**reader.manifest()).clone();
    let begin = Begin { point, stream_bytes, ..begin() };
    let sent = Arc::new(AtomicU64::new(0));
    let (result, _) = against_receiver(to, |stream| {
        let counted: Box<dyn Stream> =
            Box::new(Counted { stream: stream.into(), sent: sent.clone() });
        let source = SnapshotSource::Stored(reader);
        let framed = framed(counted, STALL_MAX);
        snapshot::send_snapshot(framed, &begin, source, from.has_compression(), drop)
    });
    (sent.load(Ordering::Relaxed), result)
}

#[test]
fn each_node_compresses_what_it_stores_and_sends_as_its_own_option_says_and_reads_both() {
    let state = rows(10_000);
    let is_compressed = |bytes: u64| bytes < state.len() as u64 / 3;
    for (sender_has, receiver_has) in [(false, false), (false, true), (true, false), (true, true)] {
        let disks = [MemoryDisk::new(), MemoryDisk::new()];
        let from = compressing(&disks[0], sender_has);
        save(&from, at_level(2, point()), &state);
        let (sent, result) = transfer_counted(&from, &compressing(&disks[1], receiver_has));
        result.unwrap();
        assert_eq!(is_compressed(sent), sender_has, "{sent} bytes were sent");
        for (disk, had) in disks.iter().zip([sender_has, receiver_has]) {
            assert_eq!(is_compressed(disk.used_bytes()), had);
            assert!(read(&compressing(&disk.crash(1), !had)) == state);
        }
    }
}

#[test]
fn a_group_at_feature_level_1_stores_its_snapshots_uncompressed() {
    let state = rows(2000);
    let disk = MemoryDisk::new();
    let from = compressing(&disk, true);
    save(&from, at_level(1, point()), &state);
    assert!(disk.used_bytes() > state.len() as u64);
}

#[test]
fn compressed_blocks_are_the_base_of_a_transfer_whose_changed_chunks_are_compressed() {
    let old = rows(20_000);
    let new = Vec::from_iter(old.chunks(12_000)).join(&[b'+'; 3000][..]);
    let sent = [false, true].map(|has_compression| {
        let from = compressing(&MemoryDisk::new(), has_compression);
        let to = compressing(&MemoryDisk::new(), true);
        save(&from, at_level(2, point()), &new);
        save(&to, at_level(2, older()), &old);
        let (sent, result) = transfer_counted(&from, &to);
        result.unwrap();
        assert!(read(&to) == new);
        sent
    });
    assert!(sent[0] < new.len() as u64 / 2 && sent[1] < sent[0] / 2, "{sent:?}");
}

#[test]
fn compressed_blocks_that_were_not_synced_yet_survive_the_death_of_the_process() {
    let state = rows(5000);
    let from = compressing(&MemoryDisk::new(), true);
    save(&from, at_level(2, point()), &state);
    let disk = MemoryDisk::new();
    let mut builder = compressing(&disk, true).begin_received(at_level(2, point())).unwrap();
    let mut reader = from.open_newest(3).unwrap();
    while let Some(content) = reader.next_block().unwrap() {
        builder.take(content).unwrap();
    }
    let to = compressing(&disk.image(), false);
    let (sent, result) = transfer_counted(&from, &to);
    result.unwrap();
    assert!(read(&to) == state && sent < 2000, "{sent} bytes were sent");
}

#[test]
fn a_frame_that_is_damaged_or_longer_than_its_block_is_refused() {
    let block = rows(100);
    let frame = compress(&block).unwrap();
    let bomb = compress(&vec![0; 16 << 20]).unwrap();
    for sent in [&frame[..frame.len() - 1], &frame.repeat(2), &bomb] {
        assert!(sent.len() < block.len());
        let start = TransferMessage::Begin(begin());
        let error = refusal_of(&[(start, &[]), (offer(&[&block]), &[]), (data(0), sent)]);
        assert!(error.message.contains("not the one that was offered"), "{error}");
    }
}

/// Leaves this much room on the disk of a store, beside 1,000 bytes that must stay free.
fn leave_room(disk: &MemoryDisk, bytes: u64) {
    disk.set_capacity(Some(disk.used_bytes() + 1000 + bytes));
}

#[test]
fn a_snapshot_that_does_not_fit_is_refused_with_both_numbers_before_any_block() {
    let (_, from, _) = chunked(point(), &content(300_000));
    // As large as the new state, but of no use to it.
    let (disk, to, _) = chunked(older(), &rows(7000));
    leave_room(&disk, 200_000);
    let (sent, result) = transfer_counted(&from, &to);
    let error = result.unwrap_err();
    assert_eq!(error.code, Code::NoSpace);
    assert!(error.message.contains("at least 300000 bytes"), "{error}");
    assert!(error.message.contains("and 199992 are free"), "beside the mark: {error}");
    assert!(sent < 2000, "{sent} bytes were sent");
    leave_room(&disk, 300_100);
    transfer_counted(&from, &to).1.unwrap();
}

#[test]
fn blocks_that_are_there_or_repeated_need_no_room_and_leftovers_make_way() {
    let state = content(600_000);
    let (_, other, _) = chunked(point(), &rows(15_000));
    for case in ["incremental", "resumed", "repeated", "leftovers"] {
        let new = if case == "repeated" { vec![0; 600_000] } else { state.clone() };
        let (_, from, _) = chunked(point(), &new);
        let disk = MemoryDisk::new();
        let to = open_chunked(&disk);
        match case {
            "incremental" => save(&to, older(), &state[..500_000]),
            "resumed" => assert!(!transfer_cut(&from, &to, 500_000).1),
            "leftovers" => assert!(!transfer_cut(&other, &to, 500_000).1),
            _ => {}
        }
        leave_room(&disk, 200_000);
        let (sent, result) = transfer_counted(&from, &to);
        assert!(result.is_ok() && read(&to) == new, "{case}: {result:?}");
        assert!(
            sent < 200_000 || matches!(case, "repeated" | "leftovers"),
            "{case}: {sent} bytes were sent"
        );
    }
}

#[test]
fn a_receiver_that_compresses_refuses_only_what_is_known_to_stay_too_large() {
    let state = rows(20_000);
    for sender_has in [false, true] {
        let from = compressing(&MemoryDisk::new(), sender_has);
        save(&from, at_level(2, point()), &state);
        let disk = MemoryDisk::new();
        let to = compressing(&disk, true);
        leave_room(&disk, 40_000);
        let (sent, result) = transfer_counted(&from, &to);
        assert_eq!(result.unwrap_err().code, Code::NoSpace);
        assert_eq!(sent < 5000, sender_has, "{sent} bytes were sent");
        let needed_bytes = to.take_need(3).unwrap();
        leave_room(&disk, state.len() as u64 / 3);
        transfer_counted(&from, &to).1.unwrap();
        assert!((40_000..disk.used_bytes()).contains(&needed_bytes), "{needed_bytes}");
    }
}

/// Counts what is sent over a connection.
struct Counted {
    stream: Box<dyn Stream>,
    sent: Arc<AtomicU64>,
}

impl Stream for Counted {
    fn prepare(&self) -> std::io::Result<()> {
        self.stream.prepare()
    }

    fn now(&self) -> std::time::Instant {
        self.stream.now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> std::io::Result<usize> {
        self.stream.read(buffer, timeout)
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> std::io::Result<usize> {
        let written = self.stream.write(bytes, timeout)?;
        self.sent.fetch_add(written as u64, Ordering::Relaxed);
        Ok(written)
    }

    fn has_input(&self) -> bool {
        self.stream.has_input()
    }

    fn shut_down(&self, how: Shutdown) -> std::io::Result<()> {
        self.stream.shut_down(how)
    }
}

#[test]
fn a_connection_cut_anywhere_is_an_error_and_the_next_transfer_succeeds() {
    let content = content(4500);
    let (_, to) = empty_store();
    // Record what a sender sends, then send only the first part of it.
    let (ours, theirs) = connection();
    let recorder = thread::spawn(move || record_sender(theirs));
    let (_, from) = store_with(&content);
    send_snapshot(ours, &begin(), stored(&from), STALL_MAX, |_| {}).unwrap();
    let said = recorder.join().unwrap();
    for length in (0..said.len()).step_by(97) {
        let (_, received) = against_receiver(&to, |mut stream| {
            stream.write_all(&said[..length]).unwrap();
            stream.shutdown(Shutdown::Write).unwrap();
            let _ = stream.read_to_end(&mut Vec::new());
        });
        // The recorded sender sends blocks that need not be sent again.
        let code = received.unwrap_err().code;
        assert_eq!(code, Code::Unreachable, "cut after {length} bytes");
        assert!(to.list(3).is_empty());
    }
    transfer(&to, stored(&from)).1.unwrap();
    assert!(read(&to) == content);
}

/// Acts as a receiver. Returns every byte that the sender sent.
fn record_sender(stream: TcpStream) -> Vec<u8> {
    let mut answers = framed(stream.try_clone().unwrap(), STALL_MAX);
    let mut said = Vec::new();
    let mut input = stream;
    loop {
        let mut header = [0; HEADER_BYTES];
        input.read_exact(&mut header).unwrap();
        let mut body = vec![0; u32::from_le_bytes(header[8..12].try_into().unwrap()) as usize];
        input.read_exact(&mut body).unwrap();
        said.extend_from_slice(&header);
        said.extend_from_slice(&body);
        // A ping has no body.
        match TransferMessage::decode(&body).unwrap_or(TransferMessage::Done) {
            TransferMessage::Begin(_) => answers.send(&ACCEPT_ALL.encode(), &[]).unwrap(),
            TransferMessage::End { .. } => {
                answers.send(&TransferMessage::Done.encode(), &[]).unwrap();
                return said;
            }
            _ => {}
        }
    }
}

/// A message, and its content if it is Data.
type Said<'a> = (TransferMessage<'a>, &'a [u8]);

/// Sends the messages to a receiver, and returns its reason for refusing.
fn refusal_of(messages: &[Said<'_>]) -> Error {
    let (_, to) = empty_store();
    let (reason, received) = against_receiver(&to, |stream| {
        let mut framed = framed(stream, STALL_MAX);
        for (message, payload) in messages {
            framed.send(&message.encode(), payload).unwrap();
        }
        loop {
            match TransferMessage::decode(framed.receive(CONTROL_BYTES_MAX).unwrap()).unwrap() {
                TransferMessage::Refused(reason) => return reason,
                TransferMessage::Accept(_) => {}
                other => panic!("the receiver said {other:?}"),
            }
        }
    });
    let received = received.unwrap_err();
    assert_eq!(received.code, reason.code);
    assert!(to.list(3).is_empty());
    received
}

fn offer(blocks: &[&[u8]]) -> TransferMessage<'static> {
    TransferMessage::Offer(blocks.iter().map(|content| Block::of(content)).collect())
}

fn data(number: u64) -> TransferMessage<'static> {
    TransferMessage::Data { number, content: &[] }
}

#[test]
fn a_sender_that_does_not_keep_to_what_it_offered_is_refused() {
    let full = content(1000);
    let short = content(10);
    let mut other = full.clone();
    other[500] ^= 1;
    let start = || (TransferMessage::Begin(begin()), &[][..]);
    let offer = |blocks: &[&[u8]]| (offer(blocks), &[][..]);
    let end = || (TransferMessage::End { stream_bytes: 1000, digest: [0; 32] }, &[][..]);

    // The same hash with a different length.
    let renamed =
        || (TransferMessage::Offer(vec![Block { bytes: 10, ..Block::of(&full) }]), &[][..]);

    let cases: &[(&str, &[Said<'_>])] = &[
        ("did not begin", &[offer(&[&full])]),
        ("was not expected", &[start(), (data(0), &full)]),
        ("was not expected", &[start(), offer(&[&full]), (data(1), &full)]),
        ("not the one that was offered", &[start(), offer(&[&full]), (data(0), &other)]),
        ("not the one that was offered", &[start(), offer(&[&full]), (data(0), &short)]),
        ("unreadable message", &[start(), offer(&[&[]])]),
        ("unreadable message", &[start(), offer(&[full.as_slice(); 65])]),
        (
            "may be outstanding",
            &[start(), offer(&[full.as_slice(); 60]), offer(&[full.as_slice(); 5])],
        ),
        ("before everything", &[start(), offer(&[&full]), end()]),
        ("before everything", &[start(), offer(&[&full]), (data(0), &full), end()]),
        ("does not have 10 bytes", &[start(), offer(&[&full]), (data(0), &full), renamed()]),
        ("only a receiver may send", &[start(), (TransferMessage::Done, &[])]),
        ("only a receiver may send", &[start(), start()]),
    ];
    for (reason, messages) in cases {
        let error = refusal_of(messages);
        assert!(error.message.contains(reason), "{error} instead of {reason}");
        assert_eq!(error.code, Code::Unreachable);
    }
}

#[test]
fn an_oversized_frame_is_refused_before_memory_is_taken_for_it() {
    let (ours, theirs) = connection();
    let mut out = framed(ours, STALL_MAX);
    let mut framed = framed(theirs, STALL_MAX);
    out.send(&[1], &content(5000)).unwrap();
    let error = framed.receive(5000).unwrap_err();
    assert!(error.message.contains("5001 bytes"), "{error}");
    assert_eq!(framed.buffered_bytes(), 0);
}

#[test]
fn a_line_needs_the_memory_of_its_longest_frame_however_many_there_are() {
    let (ours, theirs) = connection();
    let sender = thread::spawn(move || {
        let mut framed = framed(ours, STALL_MAX);
        for number in 0..500 {
            framed.send(&[], &content(number * 7 % 3001)).unwrap();
        }
    });
    let mut framed = framed(theirs, STALL_MAX);
    for number in 0..500 {
        assert!(framed.receive(3000).unwrap() == content(number * 7 % 3001));
        assert!(framed.buffered_bytes() <= 3000);
    }
    sender.join().unwrap();
}

#[test]
fn any_damaged_bit_of_a_frame_is_found() {
    let body = b"some content";
    let (ours, mut theirs) = connection();
    framed(ours, STALL_MAX).send(&[], body).unwrap();
    let mut frame = Vec::new();
    theirs.read_to_end(&mut frame).unwrap();
    for bit in 0..frame.len() * 8 {
        let mut damaged = frame.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        let (mut ours, theirs) = connection();
        ours.write_all(&damaged).unwrap();
        drop(ours);
        let mut framed = framed(theirs, STALL_MAX);
        assert_eq!(framed.receive(1 << 20).unwrap_err().code, Code::Unreachable, "bit {bit}");
    }
}

#[test]
fn messages_cut_or_made_of_noise_are_errors_and_nothing_worse() {
    let chunk = content(100);
    let messages = [
        TransferMessage::Begin(begin()),
        offer(&[&chunk, &chunk]),
        ACCEPT_ALL,
        TransferMessage::Want(Want { blocks: 5, changed: 4 }),
        TransferMessage::Chunks(vec![
            Chunk { hash: [7; 16], bytes: 9 },
            Chunk { hash: [8; 16], bytes: 1 },
        ]),
        TransferMessage::WantChunks(ChunkBits::new(vec![3])),
        TransferMessage::End { stream_bytes: 7, digest: [1; 32] },
        TransferMessage::Done,
    ];
    for message in messages {
        let bytes = message.encode();
        assert_eq!(
            format!("{:?}", TransferMessage::decode(&bytes).unwrap()),
            format!("{message:?}")
        );
        for length in 0..bytes.len() {
            // A truncated message may still be valid, but never equals the original.
            if let Ok(other) = TransferMessage::decode(&bytes[..length]) {
                assert_ne!(format!("{other:?}"), format!("{message:?}"), "cut to {length}");
            }
        }
    }
    let mut random = random();
    for _ in 0..20_000 {
        let length = random() as usize % 150;
        let mut noise: Vec<u8> = (0..length).map(|_| random() as u8).collect();
        if let Some(kind) = noise.first_mut() {
            *kind %= 11;
        }
        if let Ok(TransferMessage::Begin(begin)) = TransferMessage::decode(&noise) {
            begin.point.check().unwrap();
        }
    }
}

#[test]
fn a_transfer_ends_when_its_connection_is_shut_down() {
    /// Writes until a write fails because the connection was shut down.
    struct Endless(TcpStream);
    impl PreparedSnapshot for Endless {
        fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
            let mut written = 0u64;
            loop {
                writer.write_all(&[7; 500])?;
                written += 500;
                if written == 50_000 {
                    self.0.shutdown(Shutdown::Both)?;
                }
            }
        }
    }
    let (_, to) = empty_store();
    let (sent, received) = against_receiver(&to, |stream| {
        let source = live_from(Endless(stream.try_clone().unwrap()));
        send_snapshot(stream, &begin(), source, STALL_MAX, |_| {})
    });
    assert_eq!(sent.unwrap_err().code, Code::Unreachable);
    assert_eq!(received.unwrap_err().code, Code::Unreachable);
}

#[test]
fn a_peer_that_says_nothing_is_given_up() {
    let soon = Duration::from_millis(100);
    let (_, from) = store_with(&content(50_000));
    let (ours, theirs) = connection();
    let error = send_snapshot(ours, &begin(), stored(&from), soon, |_| {}).unwrap_err();
    assert_eq!(error.code, Code::Timeout);
    assert!(error.message.contains("for 0.1 s"), "{error}");
    drop(theirs);

    let (_, to) = empty_store();
    let (ours, theirs) = connection();
    let error = receive_snapshot(theirs, &to, |_| Ok(()), 1, soon, |_| {}).unwrap_err();
    assert_eq!(error.code, Code::Timeout);
    drop(ours);
}

#[test]
fn a_peer_that_stops_reading_is_given_up() {
    let (ours, theirs) = connection();
    let reader = thread::spawn(move || {
        let mut framed = framed(theirs, STALL_MAX);
        framed.receive(CONTROL_BYTES_MAX)?;
        framed.send(&ACCEPT_ALL.encode(), &[])?;
        Ok::<_, Error>(framed)
    });
    // More than the kernel's socket buffers hold.
    let source = live(&content(50_000_000), false);
    let error = send_snapshot(ours, &begin(), source, Duration::from_secs(2), |_| {}).unwrap_err();
    assert_eq!(error.code, Code::Timeout);
    reader.join().unwrap().unwrap();
}

#[test]
fn a_peer_that_has_closed_without_a_reset_is_not_waited_for() {
    let (ours, theirs) = connection();
    theirs.shutdown(Shutdown::Write).unwrap();
    let mut framed = framed(ours, STALL_MAX);
    // More than the kernel's socket buffers hold.
    let error = (0..50).find_map(|_| framed.send(&[], &vec![0; 1 << 20]).err());
    assert_eq!(error.unwrap().code, Code::Unreachable);
}

#[test]
fn a_sender_leaves_out_the_blocks_that_a_receiver_does_not_want() {
    for live_source in [false, true] {
        let content = content(3500);
        let (_, from) = store_with(&content);
        let (ours, theirs) = connection();
        let receiver = thread::spawn(move || {
            let mut framed = framed(theirs, STALL_MAX);
            let mut offered = 0;
            let mut arrived = Vec::new();
            loop {
                match TransferMessage::decode(framed.receive(1 << 20).unwrap()).unwrap() {
                    TransferMessage::Begin(_) => {
                        framed
                            .send(&TransferMessage::Accept(Accept::default()).encode(), &[])
                            .unwrap();
                    }
                    TransferMessage::Offer(blocks) => {
                        let odd =
                            (0..blocks.len()).filter(|position| (offered + position) % 2 == 1);
                        let bits = odd.fold(0, |bits, position| bits | 1 << position);
                        offered += blocks.len();
                        framed
                            .send(
                                &TransferMessage::Want(Want { blocks: bits, changed: 0 }).encode(),
                                &[],
                            )
                            .unwrap();
                    }
                    TransferMessage::Data { number, content } => {
                        arrived.push((number, Block::of(content)))
                    }
                    TransferMessage::End { stream_bytes, .. } => {
                        framed.send(&TransferMessage::Done.encode(), &[]).unwrap();
                        return (stream_bytes, arrived);
                    }
                    _ => {}
                }
            }
        });
        let source = if live_source { live(&content, false) } else { stored(&from) };
        send_snapshot(ours, &begin(), source, STALL_MAX, |_| {}).unwrap();
        let (stream_bytes, arrived) = receiver.join().unwrap();
        assert_eq!(stream_bytes, 3500);
        let blocks = from.list(3)[0].blocks.clone();
        let odd = (0u64..).zip(blocks.iter().copied()).filter(|(number, _)| number % 2 == 1);
        assert_eq!(arrived, odd.collect::<Vec<_>>(), "live: {live_source}");
    }
}

/// Keeps the names of the blocks, and discards their content.
#[derive(Default)]
struct Forgetful {
    blocks: std::sync::Mutex<Vec<String>>,
}

impl Storage for Forgetful {
    fn put(&self, name: &str, _: &[u8]) -> Result<()> {
        self.blocks.lock().unwrap().extend(name.starts_with("blocks/").then(|| name.to_string()));
        Ok(())
    }

    fn get(&self, _: &str, _: &mut Vec<u8>) -> Result<bool> {
        Ok(false)
    }

    fn remove(&self, _: &str) -> Result<()> {
        Ok(())
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        Ok(self
            .blocks
            .lock()
            .unwrap()
            .iter()
            .filter(|it| it.starts_with(prefix))
            .cloned()
            .collect())
    }
}

/// Writes a state of any length in which no part repeats.
struct Endless {
    bytes: u64,
}

impl PreparedSnapshot for Endless {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let mut part = vec![7; 1 << 20];
        for number in 0..self.bytes / part.len() as u64 {
            part[..8].copy_from_slice(&number.to_le_bytes());
            writer.write_all(&part)?;
        }
        Ok(())
    }
}

/// The blocks are small enough for more than one offer.
#[test]
fn a_state_of_any_length_arrives() {
    let mib = 100;
    let storage = Arc::new(Forgetful::default());
    let bytes_min = 256 << 10;
    let bytes_average = 512 << 10;
    let bytes_max = 1 << 20;
    let sizes = BlockSizes { bytes_min, bytes_average, bytes_max, ..BlockSizes::default() };
    let store = SnapshotStore::open(storage.clone(), &[], sizes).unwrap();
    let saver = Endless { bytes: mib << 20 }.into_saver();
    let source = SnapshotSource::Live { saver, sizes, keys: Bytes::new() };
    let (ours, theirs) = connection();
    let sender = thread::spawn(move || send_snapshot(ours, &begin(), source, STALL_MAX, |_| {}));
    let accept = |_: &Begin| Ok(());
    let (_, manifest) =
        receive_snapshot(theirs, &store, accept, 1 << 50, STALL_MAX, |_| {}).unwrap();
    sender.join().unwrap().unwrap();
    assert_eq!(manifest.stream_bytes, mib << 20);
    assert_eq!(storage.blocks.lock().unwrap().len(), manifest.blocks.len());
}

/// A clock that only the test advances. As a pace, it pauses for an hour after every byte.
struct Clock(std::sync::Mutex<Instant>);

impl Clock {
    fn new() -> Arc<Clock> {
        Arc::new(Clock(Instant::now().into()))
    }

    fn now(&self) -> Instant {
        *self.0.lock().unwrap()
    }

    fn link(self: &Arc<Clock>, stream: TcpStream, silence_max: Duration) -> Arc<TransferLink> {
        let clocked: Box<dyn Stream> = Box::new(Clocked(stream.into(), self.clone()));
        TransferLink::new(clocked, silence_max).unwrap()
    }
}

impl Pace for Clock {
    fn proceed(&self) -> Result<()> {
        Ok(())
    }

    fn piece_bytes(&self) -> usize {
        1
    }

    fn pause_after(&self, _: usize) -> Duration {
        Duration::from_secs(3600)
    }

    fn sleep(&self, length: Duration) {
        *self.0.lock().unwrap() += length;
    }
}

struct Clocked(Box<dyn Stream>, Arc<Clock>);

impl Stream for Clocked {
    fn prepare(&self) -> std::io::Result<()> {
        self.0.prepare()
    }

    fn now(&self) -> Instant {
        self.1.now()
    }

    fn read(&mut self, buffer: &mut [u8], timeout: Duration) -> std::io::Result<usize> {
        self.0.read(buffer, timeout)
    }

    fn write(&mut self, bytes: &[u8], timeout: Duration) -> std::io::Result<usize> {
        self.0.write(bytes, timeout)
    }

    fn has_input(&self) -> bool {
        self.0.has_input()
    }

    fn shut_down(&self, how: Shutdown) -> std::io::Result<()> {
        self.0.shut_down(how)
    }
}

#[test]
fn a_link_lives_while_both_threads_are_away_and_ends_when_the_pings_cease() {
    for has_unread_message in [false, true] {
        let clock = Clock::new();
        let (ours, theirs) = connection();
        let watched = ours.try_clone().unwrap();
        let [sender, receiver] = [ours, theirs].map(|stream| clock.link(stream, STALL_MAX));
        if has_unread_message {
            FramedStream::new(sender.clone(), Arc::new(Unlimited)).send(&[], b"data").unwrap();
        }
        for _ in 0..100 {
            clock.sleep(STALL_MAX / 8);
            receiver.keep_alive().unwrap();
            watched.set_read_timeout(Some(STALL_MAX)).unwrap();
            watched.peek(&mut [0]).expect("a ping arrives");
            sender.keep_alive().unwrap();
        }
        clock.sleep(STALL_MAX - Duration::from_millis(1));
        sender.keep_alive().unwrap();
        clock.sleep(Duration::from_millis(1));
        assert_eq!(sender.keep_alive().unwrap_err().code, Code::Timeout);
    }
}

#[test]
fn a_sender_that_waits_for_its_rate_limit_within_a_frame_is_not_silent() {
    let clock = Clock::new();
    let (ours, theirs) = connection();
    let link = clock.link(ours, 100 * STALL_MAX);
    let begun_at = clock.now();
    FramedStream::new(link, clock.clone()).send(&[], b"data").unwrap();
    assert_eq!(framed(theirs, STALL_MAX).receive(4).unwrap(), b"data");
    let per_byte = (clock.now() - begun_at) / (HEADER_BYTES as u32 + 3);
    assert_eq!(per_byte, super::link::PING_INTERVAL);
}
