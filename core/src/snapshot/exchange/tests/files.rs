//! Tests of states that arrive as files.

use std::collections::BTreeMap;
use std::path::Path;

use super::*;
use crate::disk::OpenMode;
use crate::log::RecoveredGroup;
use crate::replica::{ConfiguredRole, MemberRecord, Membership};
use crate::types::message::PeerIdentity;

const SIZES: BlockSizes =
    BlockSizes { bytes_min: 4096, bytes_average: 8192, bytes_max: 32_768, chunk_bytes: 256 };
const KEYS: &[u8] = b"the idempotency keys";

/// The stream of a state machine, and the offset and length of each file in it.
#[derive(Clone, Default)]
struct State {
    stream: Vec<u8>,
    files: Vec<(usize, usize)>,
}

impl State {
    fn with_bytes(mut self, bytes: &[u8]) -> State {
        self.stream.extend(bytes);
        self
    }

    /// The content of a file depends on its name.
    fn with_folder(mut self, files: &[(&str, usize)]) -> State {
        self.stream.extend(b"lrfold\0\x01\x01\x03\0sub");
        for (name, bytes) in files {
            self.stream.push(2);
            self.stream.extend((name.len() as u16).to_le_bytes());
            self.stream.extend(name.as_bytes());
            self.stream.extend((*bytes as u64).to_le_bytes());
            let start = self.stream.len();
            self.files.push((start, *bytes));
            self.stream.resize(start + bytes, 0);
            let mut hasher = blake3::Hasher::new();
            hasher.update(name.as_bytes()).finalize_xof().fill(&mut self.stream[start..]);
        }
        self.with_bytes(&[0])
    }

    /// Two folders, with large, small and empty files, and other bytes around them.
    fn mixed() -> State {
        State::default()
            .with_bytes(&content(20_000))
            .with_folder(&[("a", 60_000), ("empty", 0), ("small", 100), ("sub/b", 17_000)])
            .with_bytes(b"between lrfo")
            .with_folder(&[("a", 20_000)])
            .with_bytes(b"tail")
    }

    fn of_files(files: &[(&str, usize)]) -> State {
        State::default().with_bytes(b"head").with_folder(files)
    }
}

fn id(number: u8) -> Uuid {
    Uuid([number; 16])
}

/// `unrestored` is the snapshot that the log records as installed.
fn open_with_log(disk: &MemoryDisk, unrestored: Option<u8>) -> SnapshotStore {
    let storage = DirectoryStorage::open_exclusively(Arc::new(disk.clone()), 0).unwrap();
    let files = Some(FileSetDisk { disk: Arc::new(disk.clone()), free_bytes_min: 0 });
    let mut log = RecoveredGroup::new(1, 3);
    log.unrestored = unrestored.map(|number| (id(number), number.into()));
    SnapshotStore::open_with_files(Arc::new(storage), files, &[log], SIZES).unwrap()
}

fn on_disk(feature_level: u32) -> Membership {
    let mut membership = Membership::new(RaftId::new(2));
    let node = PeerIdentity { node_id: 1, incarnation: id(1) };
    membership.members.push(MemberRecord::new(RaftId::new(1), node, "", ConfiguredRole::Voter));
    membership.last_user_index = Some(1);
    membership.feature_level = feature_level;
    membership
}

/// Sends the snapshot `number`. With `fails`, the sender gives up at the end of `stream`. Returns
/// whether it arrived, and how many bytes were sent.
fn send_as(
    membership: Membership,
    store: &SnapshotStore,
    number: u8,
    stream: &[u8],
    fails: bool,
) -> (Result<()>, usize) {
    let point = SnapshotPoint {
        snapshot: id(number),
        index: number.into(),
        membership: membership.to_bytes(),
        keys_bytes: KEYS.len() as u64,
        ..point()
    };
    let saver = Machine { content: stream.to_vec(), fails }.into_saver();
    let source = SnapshotSource::Live { saver, sizes: SIZES, keys: Bytes::from_static(KEYS) };
    let (sent_bytes, received) = against_receiver(store, |mut receiver| {
        let (ours, mut relay) = connection();
        let mut answers = (receiver.try_clone().unwrap(), relay.try_clone().unwrap());
        receiver.set_nodelay(true).unwrap();
        relay.set_nodelay(true).unwrap();
        thread::scope(|scope| {
            scope.spawn(move || {
                let _ = std::io::copy(&mut answers.0, &mut answers.1);
                let _ = answers.1.shutdown(Shutdown::Write);
            });
            let begin = Begin { point, stream_bytes: 0, ..begin() };
            scope.spawn(move || send_snapshot(ours, &begin, source, STALL_MAX, |_| {}));
            let sent_bytes = std::io::copy(&mut relay, &mut receiver).unwrap_or(0);
            let _ = receiver.shutdown(Shutdown::Write);
            sent_bytes as usize
        })
    });
    (received.map(drop), sent_bytes)
}

fn send(store: &SnapshotStore, number: u8, state: &State) -> usize {
    let (received, sent_bytes) = send_as(on_disk(2), store, number, &state.stream, false);
    received.unwrap();
    sent_bytes
}

fn interrupt(store: &SnapshotStore, number: u8, stream: &[u8]) {
    assert_eq!(
        send_as(on_disk(2), store, number, stream, true).0.unwrap_err().code,
        Code::SaveFailed
    );
}

/// Restores a state as `read_folder` does, into `machine/<run>-<number of the file>`. Returns how
/// many files were linked.
fn restore(
    disk: &MemoryDisk,
    store: &SnapshotStore,
    number: u8,
    state: &State,
    run: u8,
) -> std::io::Result<usize> {
    store.installed(3, id(number));
    let mut reader = store.open_reader(3, id(number)).map_err(|it| snapshot::io_error(&it))?;
    reader.verify(|| false).map_err(|it| snapshot::io_error(&it))?;
    disk.create_dir(Path::new("machine"))?;
    let mut position = 0;
    let mut link_count = 0;
    for (file, &(start, bytes)) in state.files.iter().enumerate() {
        let mut before = vec![0; start - position];
        reader.read_exact(&mut before)?;
        assert!(before == state.stream[position..start]);
        let path = PathBuf::from(format!("machine/{run}-{file}"));
        if reader.link(0, bytes as u64, &path) {
            link_count += 1;
        } else {
            let mut content = vec![0; bytes];
            reader.read_exact(&mut content)?;
            let copy = disk.open(&path, OpenMode::CreateNew)?;
            copy.write_at(&content, 0)?;
            copy.sync()?;
        }
        position = start + bytes;
    }
    let mut rest = Vec::new();
    reader.read_to_end(&mut rest)?;
    assert!(rest == [&state.stream[position..], KEYS].concat());
    disk.sync_dir(Path::new("machine"))?;
    assert_restored(disk, state, run);
    Ok(link_count)
}

fn assert_restored(disk: &MemoryDisk, state: &State, run: u8) {
    let files = contents(disk, "machine");
    for (file, &(start, bytes)) in state.files.iter().enumerate() {
        let path = PathBuf::from(format!("machine/{run}-{file}"));
        assert!(files[&path] == state.stream[start..start + bytes], "{path:?}");
    }
}

/// The state machine writes to a file that it has restored.
fn change(disk: &MemoryDisk, path: &str, offset: u64) -> std::io::Result<()> {
    let file = disk.open(Path::new(path), OpenMode::ReadWrite)?;
    file.write_at(b"changed by the state machine", offset)?;
    file.sync()
}

fn contents(disk: &MemoryDisk, folder: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut contents = BTreeMap::new();
    for (path, bytes) in disk.files().into_iter().filter(|(path, _)| path.starts_with(folder)) {
        let mut content = vec![0; bytes as usize];
        disk.open(&path, OpenMode::Read).unwrap().read_at(&mut content, 0).unwrap();
        contents.insert(path, content);
    }
    contents
}

fn bytes_in(disk: &MemoryDisk, folder: &str) -> usize {
    contents(disk, folder).values().map(Vec::len).sum()
}

/// The state machine has its state durably, so the store must give all space back.
fn assert_freed(disk: &MemoryDisk, store: &SnapshotStore) {
    store.outdated(3, 255);
    store.collect().unwrap();
    assert_eq!(bytes_in(disk, ""), bytes_in(disk, "machine"), "{:?}", disk.files());
}

#[test]
fn large_files_are_stored_once_and_linked_whatever_surrounds_their_folders() {
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    let state = State::mixed();
    send(&store, 1, &state);
    assert_eq!(
        bytes_in(&disk, "files") + bytes_in(&disk, "blocks"),
        state.stream.len() + KEYS.len()
    );
    assert_eq!(restore(&disk, &store, 1, &state, 0).unwrap(), 3);

    // Neither the keys nor the audit depend on what the state machine does with its files.
    change(&disk, "machine/0-4", 19_990).unwrap();
    assert!(store.audit().unwrap().lost.is_empty());
    let mut reader = store.open_reader(3, id(1)).unwrap();
    reader.seek(reader.manifest().blocks.len() - 1);
    assert_eq!(reader.next_block().unwrap(), Some(KEYS));
    let begin = Begin { point: reader.manifest().point.clone(), ..begin() };
    let source = SnapshotSource::Stored(reader);
    let refusal = send_snapshot(connection().0, &begin, source, STALL_MAX, |_| {}).unwrap_err();
    assert!(refusal.message.contains("belongs to a state machine"), "{refusal}");
    assert_freed(&disk, &store);
}

#[test]
fn a_state_stays_in_blocks_below_feature_level_2_and_if_it_is_in_memory() {
    let mut in_memory = on_disk(2);
    in_memory.last_user_index = None;
    for membership in [on_disk(1), in_memory] {
        let disk = MemoryDisk::new();
        let store = open_with_log(&disk, None);
        send_as(membership, &store, 1, &State::mixed().stream, false).0.unwrap();
        assert!(contents(&disk, "manifests").values().all(|manifest| manifest[8] == 2));
        assert!(!disk.exists(Path::new("files")).unwrap());
        assert_eq!(restore(&disk, &store, 1, &State::mixed(), 0).unwrap(), 0);
    }
}

#[test]
fn bytes_that_only_look_like_a_folder_come_back_as_they_were() {
    let endless = [b"lrfold\0\x01\x02\x01\0a".as_slice(), &[255; 8], &content(50_000)].concat();
    let twice = State::of_files(&[("../a", 20_000), ("../a", 20_000), ("../a", 30_000)]).stream;
    let torn = State::mixed().stream[..50_000].to_vec();
    let equal = State::mixed().stream.repeat(3);
    for stream in [endless, twice, torn, equal, b"lrfold\0\x01\x02\xff\xff".repeat(9000)] {
        let disk = MemoryDisk::new();
        let store = open_with_log(&disk, None);
        let state = State { stream, files: Vec::new() };
        interrupt(&store, 1, &state.stream);
        send(&store, 2, &state);
        let disk = disk.crash(0);
        let store = open_with_log(&disk, Some(2));
        restore(&disk, &store, 2, &state, 0).unwrap();
        assert_freed(&disk, &store);
    }
}

#[test]
fn small_files_cost_no_file_of_their_own() {
    let names: Vec<String> = (0..2000).map(|number| number.to_string()).collect();
    let state = State::of_files(&Vec::from_iter(names.iter().map(|name| (name.as_str(), 100))));
    let disk = MemoryDisk::new();
    send(&open_with_log(&disk, None), 1, &state);
    assert!(disk.operations() < 250, "{}", disk.operations());
}

#[test]
fn an_interrupted_transfer_continues_in_its_files_although_the_state_has_changed() {
    let old = State::of_files(&[("1", 100_000), ("2", 400_000), ("3", 400_000), ("4", 100_000)]);
    let mut new = State::of_files(&[("2", 400_000), ("3", 400_000), ("4", 100_000)]);
    // Every block of the second file changes, as in a database.
    for offset in (410_000..790_000).step_by(4000) {
        new.stream[offset] ^= 1;
    }
    for restarts in [false, true] {
        let mut disk = MemoryDisk::new();
        let mut store = open_with_log(&disk, None);
        interrupt(&store, 1, &old.stream[..950_000]);
        if restarts {
            disk = disk.image();
            store = open_with_log(&disk, None);
        }
        let sent_bytes = send(&store, 2, &new);
        assert!(sent_bytes < 220_000, "{sent_bytes}");
        assert_eq!(bytes_in(&disk, "files"), new.stream.len());
        let disk = disk.crash(0);
        assert_eq!(restore(&disk, &open_with_log(&disk, Some(2)), 2, &new, 0).unwrap(), 3);
    }
}

#[test]
fn a_resumed_transfer_writes_only_what_was_missing() {
    let state = State::of_files(&[("a", 2_000_000)]);
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    interrupt(&store, 1, &state.stream[..1_900_000]);
    let before = disk.operations();
    send(&store, 2, &state);
    assert!(disk.operations() - before < before / 3, "{before}, {}", disk.operations());
}

#[test]
fn failed_transfers_of_ever_new_files_do_not_pile_up() {
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    for number in 1..10 {
        interrupt(&store, number, &State::of_files(&[(&number.to_string(), 200_000)]).stream);
        assert!(bytes_in(&disk, "") < 420_000, "{:?}", disk.files());
    }
    store.free_partial();
    assert_eq!(bytes_in(&disk, ""), 0);
}

#[test]
fn the_old_state_in_the_store_is_not_sent_again() {
    let state = State::of_files(&[("a", 500_000)]);
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    let mut writer = store.begin(SnapshotPoint { index: 1, ..point() }).unwrap();
    writer.write_all(&state.stream).unwrap();
    writer.finish(Ok(())).unwrap();
    let mut new = state.clone();
    new.stream[250_000] ^= 1;
    let sent_bytes = send(&store, 2, &new);
    assert!(sent_bytes < 10_000, "{sent_bytes}");
    assert_eq!(restore(&disk, &store, 2, &new, 0).unwrap(), 1);
    assert_freed(&disk, &store);
}

#[test]
fn a_repeated_restore_copies_what_the_machine_holds_and_fetches_what_it_has_changed() {
    let state = State::of_files(&[("a", 500_000), ("b", 100_000)]);
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    send(&store, 1, &state);
    assert_eq!(restore(&disk, &store, 1, &state, 0).unwrap(), 2);
    disk.delete(Path::new("machine/0-1")).unwrap();
    let store = open_with_log(&disk, Some(1));
    assert_eq!(restore(&disk, &store, 1, &state, 1).unwrap(), 1);

    // An addition at the end changes no block.
    let appended = disk.image();
    change(&appended, "machine/0-0", 500_000).unwrap();
    let error = restore(&appended, &open_with_log(&appended, Some(1)), 1, &state, 2).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::InvalidData, "{error}");

    change(&disk, "machine/0-0", 250_000).unwrap();
    let error = restore(&disk, &store, 1, &state, 2).unwrap_err();
    assert!(error.to_string().contains("has changed its files"), "{error}");
    store.damaged(3, id(1), Error::rejected(Code::Corrupted, "changed"));
    let held = contents(&disk, "machine");
    let sent_bytes = send(&store, 2, &state);
    assert!(sent_bytes < 10_000, "{sent_bytes}");
    assert!(contents(&disk, "machine") == held);
    assert_eq!(restore(&disk, &store, 2, &state, 2).unwrap(), 2);
    assert_freed(&disk, &store);
}

#[test]
fn a_transfer_leaves_the_files_of_a_complete_snapshot_alone() {
    let old = State::mixed();
    let mut new = old.clone();
    new.stream[50_000] ^= 1;
    let disk = MemoryDisk::new();
    let store = open_with_log(&disk, None);
    send(&store, 1, &old);
    send(&store, 2, &new);
    assert_eq!(restore(&disk, &store, 1, &old, 0).unwrap(), 3);
    assert_eq!(restore(&disk, &store, 2, &new, 1).unwrap(), 3);
    store.remove_group(3).unwrap();
    assert_eq!(bytes_in(&disk, ""), bytes_in(&disk, "machine"));
}

#[test]
fn a_full_disk_ends_the_transfer_and_gets_its_space_back() {
    let disk = MemoryDisk::new();
    disk.set_capacity(Some(300_000));
    let store = open_with_log(&disk, None);
    let large = State::of_files(&[("a", 500_000)]);
    let error = send_as(on_disk(2), &store, 1, &large.stream, false).0.unwrap_err();
    assert_eq!(error.code, Code::NoSpace, "{error}");
    assert!(disk.used_bytes() < 100, "{:?}", disk.files());
}

/// Files and remainders are synced in batches. With some number of files, the last batch begins
/// with a file.
#[test]
fn a_file_whose_sync_has_failed_is_not_resumed() {
    let names: Vec<String> = (0..20).map(|number| number.to_string()).collect();
    for count in 15..=20 {
        let mut files = vec![("first", 40_000), ("small", 15_000)];
        files.extend(names[2..count].iter().map(|name| (name.as_str(), 40_000)));
        let state = State::of_files(&files);
        let disk = MemoryDisk::new();
        let store = open_with_log(&disk, None);
        let point = SnapshotPoint { index: 1, membership: on_disk(2).to_bytes(), ..point() };
        let mut writer = snapshot::StoreWriter::new(store.begin_received(point).unwrap(), SIZES);
        writer.write_all(&state.stream).unwrap();
        disk.fail_syncs(true);
        writer.finish(Ok(())).unwrap_err();
        disk.fail_syncs(false);
        send(&store, 2, &state);
        let disk = disk.crash(0);
        restore(&disk, &open_with_log(&disk, Some(2)), 2, &state, 0).unwrap();
    }
}

/// Two rounds of a transfer, a restore, and a change by the state machine. The second follows a
/// repeated restore that has found that change.
#[test]
fn a_crash_at_any_operation_loses_no_snapshot_and_changes_no_file_of_the_machine() {
    let mut states = [State::mixed(), State::mixed(), State::mixed()];
    states[1].stream[40_000] ^= 1;
    states[2].stream[60_000] ^= 1;
    for operations in 0.. {
        let disk = MemoryDisk::new();
        let store = open_with_log(&disk, None);
        disk.stop_after(operations);
        let mut installed = None;
        let mut may_be_changed = false;
        let mut run = || {
            for number in [1, 2] {
                let state = &states[usize::from(number) - 1];
                send_as(on_disk(2), &store, number, &state.stream, false).0.ok()?;
                installed = Some(number);
                may_be_changed = false;
                restore(&disk, &store, number, state, number).ok()?;
                may_be_changed = true;
                change(&disk, &format!("machine/{number}-0"), 30_000).ok()?;
                store.damaged(3, id(number), Error::rejected(Code::Corrupted, "changed"));
            }
            store.outdated(3, 2);
            store.collect().ok()
        };
        let is_complete = run().is_some();
        for (seed, disk) in
            [disk.image(), disk.crash(operations), disk.crash(!operations)].iter().enumerate()
        {
            let what = format!("after {operations} operations, crash {seed}");
            let held = contents(disk, "machine");
            let store = open_with_log(disk, installed);
            if let Some(number) = installed {
                let restored = restore(disk, &store, number, &states[usize::from(number) - 1], 7);
                assert!(restored.is_ok() || may_be_changed, "{what}: {restored:?}");
                store.damaged(3, id(number), Error::rejected(Code::Corrupted, "changed"));
            }
            send(&store, 3, &states[2]);
            assert_eq!(restore(disk, &store, 3, &states[2], 8).unwrap(), 3, "{what}");
            assert_restored(&disk.crash(operations), &states[2], 8);
            for path in contents(disk, "machine").keys().filter(|path| !held.contains_key(*path)) {
                change(disk, path.to_str().unwrap(), 0).unwrap();
            }
            let now = contents(disk, "machine");
            assert!(held.iter().all(|(path, content)| now[path] == *content), "{what}");
            assert_freed(disk, &store);
        }
        if is_complete {
            return assert!(operations > 100, "{operations}");
        }
    }
}

#[test]
fn announced_files_need_room_only_for_what_an_interrupted_transfer_has_not_left() {
    let state = State::of_files(&[("a", 200_000), ("b", 200_000)]);
    let size = snapshot::SnapshotSize { file_bytes: 400_000, ..Default::default() };
    for (room_bytes, fits) in [(150_000, true), (50_000, false)] {
        let disk = MemoryDisk::new();
        let store = open_with_log(&disk, None);
        interrupt(&store, 1, &state.stream[..330_000]);
        disk.set_capacity(Some(disk.used_bytes() + room_bytes));
        let point = SnapshotPoint { membership: on_disk(2).to_bytes(), ..point() };
        let mut builder = store.begin_received(point).unwrap();
        builder.keep_files();
        let checked = builder.check_room(&size);
        assert_eq!(checked.err().map(|error| error.code), (!fits).then_some(Code::NoSpace));
    }
}
